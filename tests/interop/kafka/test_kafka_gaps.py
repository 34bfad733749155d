"""Consumers pass offsets without a record, also if a response has nothing else."""

import asyncio
import socket

import aiokafka
import kafka
from confluent_kafka import Consumer, KafkaError, TopicPartition, admin

from tests.interop.kafka.test_kafka_offsets import PRODUCER, PRODUCER_SUCCESS, SEND_RECEIPT, OffsetsCase
from tests.interop.support import pulsar_wire as wire
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

LEVELS = ("read_uncommitted", "read_committed")


class Gaps(OffsetsCase):
    """The first of a message's two chunks is a gap, and the second is its record."""

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(KafkaStandalone())

    def setUp(self):
        super().setUp()
        self.create()
        self.offset_of(admin.OffsetSpec.latest())
        self.peer = self.enterContext(socket.create_connection(("127.0.0.1", self.server.port), START_TIMEOUT_S))
        name = f"persistent://public/default/{self.topic}-partition-0".encode()
        self.peer.sendall(wire.CONNECT + wire.frame(PRODUCER, f1=name, f2=1, f3=1))
        wire.read_command(self.peer, PRODUCER_SUCCESS)

    def check(self, consumers):
        """Each consumer is a function that polls, and returns its position and the values that it has got."""
        for offset in range(4):
            message, index = divmod(offset, 2)
            metadata = wire.fields(f26=b"%d" % message, f27=2, f28=2, f29=index)
            self.peer.sendall(wire.message_frame(1, message, b"%d" % offset, metadata))
            wire.read_command(self.peer, SEND_RECEIPT)
            for poll in consumers:
                values = []

                def is_at_end(poll=poll, values=values, end=offset + 1):
                    position, got = poll()
                    values.extend(got)
                    return position == end
                wait_until("the consumer is at the end", is_at_end)
                self.assertEqual(values, [b"%d%d" % (offset - 1, offset)] if index else [])

    def test_librdkafka_does_not_take_a_gap_for_a_record_that_is_too_large(self):
        """It would double its fetch size at each gap until it gives up, so the test begins with the largest."""
        def open_consumer(level):
            consumer = Consumer(self.settings() | {
                "group.id": "g", "enable.partition.eof": True, "enable.auto.commit": False, "isolation.level": level,
                "max.partition.fetch.bytes": 10 ** 9, "fetch.wait.max.ms": 10})
            self.addCleanup(consumer.close)
            consumer.assign([TopicPartition(self.topic, 0, 0)])

            def poll():
                event = consumer.poll(START_TIMEOUT_S)
                if not event.error():
                    return None, [event.value()]
                self.assertEqual(event.error().code(), KafkaError._PARTITION_EOF, event.error())
                return event.offset(), []
            return poll
        self.check([open_consumer(level) for level in LEVELS])

    def test_kafka_python(self):
        def open_consumer(level):
            consumer = kafka.KafkaConsumer(bootstrap_servers=self.server.bootstrap, isolation_level=level)
            self.addCleanup(consumer.close)
            consumer.assign([partition := kafka.TopicPartition(self.topic, 0)])
            consumer.seek(partition, 0)

            def poll():
                records = consumer.poll(50).get(partition, [])
                return consumer.position(partition), [record.value for record in records]
            return poll
        self.check([open_consumer(level) for level in LEVELS])

    def test_aiokafka(self):
        runner, partition = self.enterContext(asyncio.Runner()), aiokafka.TopicPartition(self.topic, 0)

        async def open_consumer(level):
            consumer = aiokafka.AIOKafkaConsumer(bootstrap_servers=self.server.bootstrap, isolation_level=level)
            await consumer.start()
            self.addCleanup(lambda: runner.run(consumer.stop()))
            consumer.assign([partition])
            consumer.seek(partition, 0)

            async def poll():
                records = (await consumer.getmany(timeout_ms=50)).get(partition, [])
                return await consumer.position(partition), [record.value for record in records]
            return lambda: runner.run(poll())
        self.check([runner.run(open_consumer(level)) for level in LEVELS])
