"""The markers of replication take offsets, and Kafka's consumers pass them."""

from confluent_kafka import Consumer, KafkaError, TopicPartition

from tests.interop.kafka.test_kafka_topics import TopicCase
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import START_TIMEOUT_S


class Gaps(TopicCase):
    @classmethod
    def setUpClass(cls):
        regions = [cls.enterClassContext(KafkaStandalone(name=name)) for name in ("east", "west")]
        cls.server = regions[0]
        introduce(regions)
        replicate(regions)

    def next_event(self, consumer):
        event = consumer.poll(START_TIMEOUT_S)
        self.assertIsNotNone(event)
        self.assertTrue(not event.error() or event.error().code() == KafkaError._PARTITION_EOF, event.error())
        return event

    def test_librdkafka_does_not_take_gaps_for_records_that_are_too_large(self):
        """It would double its fetch size at each gap until it gives up, so the test begins with the largest."""
        self.create()
        consumer = Consumer(self.settings() | {"group.id": "g", "enable.partition.eof": True,
                                               "enable.auto.commit": False, "max.partition.fetch.bytes": 10 ** 9})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition(self.topic, 0, 0)])
        for value in (b"a", b"b", b"c"):
            self.produce([(b"k", value)])
            while (record := self.next_event(consumer)).error():
                pass
            self.assertEqual(record.value(), value)
            consumer.commit(record, asynchronous=False)  # travels in a marker
            while self.next_event(consumer).offset() <= record.offset() + 1:
                pass
