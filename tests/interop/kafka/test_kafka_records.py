"""What a Kafka client writes, Pulsar's readers get, and the reverse."""

import base64
import json
import socket
import subprocess
import tempfile
import unittest
import urllib.request
import uuid

import confluent_kafka
import pulsar
import websocket
from kafka.record.default_records import DefaultRecordBatchBuilder

from tests.interop.queues.test_split import BATCHED, send_batch
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.nng_clients import Requester
from tests.interop.support.pulsar_wire import CONNECT, fields, frame, message_frame, read_command
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import program, wait_until

PATIENCE_S, PATIENCE_MS = 60, 60000
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
CONNECTED, PRODUCER, SEND_ERROR, PRODUCER_SUCCESS = 3, 5, 8, 17
SHARED = pulsar.ConsumerType.Shared
LONG = b"compressible " * 8000  # more than one block of each codec

# Key, value, headers and timestamp, and how a Pulsar client sees them.
RECORDS = [("käse".encode(), LONG, [("colour", b"red")], 3000),
           (None, None, [], 1000),
           (b"", b"", [("", b"")], 2000),
           (b"\xff\0", b"\0\xfe", [("twice", b"1"), ("raw", b"\xfe"), ("null", None), ("twice", b"2")], 4000)]
MESSAGES = [("käse", LONG, {"colour": "red"}, 3000),
            ("", b"", {}, 1000),
            ("", b"", {"": ""}, 2000),
            ("/wA=", b"\0\xfe", {"twice": "2", "raw.base64": "/g==", "null": ""}, 4000)]


def record(value, key=None, **headers):
    return key, value, [(name.replace("_", "."), text.encode()) for name, text in headers.items()], 1000


def described(message):
    return message.partition_key(), message.data(), message.properties(), message.event_timestamp()


def take(consumer, count):
    return [consumer.receive(PATIENCE_MS) for _ in range(count)]


def values(messages):
    return [message.data() for message in messages]


class RecordsCase(unittest.TestCase):
    """Each test has a topic without partitions, which Kafka's clients see as one partition."""

    @classmethod
    def serve(cls, *config, name="standalone"):
        keeps_all = ("defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")
        server = cls.enterClassContext(KafkaStandalone([*keeps_all, *config], name))
        client = pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        cls.addClassCleanup(client.close)
        return server, client

    def setUp(self):
        self.topic = f"t{uuid.uuid4().hex[:8]}"
        self.path = f"persistent/public/default/{self.topic}"
        self.server.ask("PUT", self.path)

    def produce(self, *batches, codec="none", idempotent=True):
        """Returns the offsets of the receipts."""
        results = []
        producer = confluent_kafka.Producer({"bootstrap.servers": self.server.bootstrap, "compression.type": codec,
                                             "enable.idempotence": idempotent, "linger.ms": PATIENCE_MS,
                                             "message.max.bytes": 10 << 20})
        producer.list_topics(self.topic, PATIENCE_S)  # else the first batch may leave in parts
        for batch in batches:
            for key, value, headers, timestamp in batch:
                producer.produce(self.topic, value, key, partition=0, headers=headers, timestamp=timestamp,
                                 on_delivery=lambda error, message: results.append((error, message.offset())))
            self.assertEqual(producer.flush(PATIENCE_S), 0)
        self.assertEqual([error for error, _ in results if error], [])
        return [offset for _, offset in results]

    def fetch(self, count, server=None, topic=None):
        consumer = confluent_kafka.Consumer({"bootstrap.servers": (server or self.server).bootstrap, "group.id": "none",
                                             "enable.auto.commit": False, "check.crcs": True, "fetch.wait.max.ms": 20})
        try:
            consumer.assign([confluent_kafka.TopicPartition(topic or self.topic, 0, confluent_kafka.OFFSET_BEGINNING)])
            got = consumer.consume(count, PATIENCE_S)
            self.assertEqual([each.error() for each in got], [None] * count)
            return [(each.key(), each.value(), each.headers() or [], each.timestamp()[1]) for each in got]
        finally:
            consumer.close()

    def subscribe(self, name="s", topic=None, client=None, **options):
        return (client or self.client).subscribe(topic or self.topic, name,
                                                 initial_position=pulsar.InitialPosition.Earliest, **options)

    def expect_in_both_protocols(self, times=1, server=None, client=None, topic=None):
        messages = take(self.subscribe("both", topic, client), len(MESSAGES) * times)
        self.assertEqual([described(each) for each in messages], MESSAGES * times)
        self.assertEqual(self.fetch(len(RECORDS) * times, server, topic), RECORDS * times)

    def admin(self, *words):
        return subprocess.check_output([program(), "admin", "--admin-url", self.server.http, *words],
                                       timeout=PATIENCE_S).decode(errors="replace")

    def check_dead_letters(self):
        consumer = self.subscribe(consumer_type=SHARED, negative_ack_redelivery_delay_ms=1)
        self.server.ask("PUT", f"{self.path}/subscription/s/properties", {"queue.retry.max": "0"})
        self.produce([record(b"poison", b"k", colour="red")], codec="zstd")
        consumer.negative_acknowledge(consumer.receive(PATIENCE_MS))
        letter = self.subscribe("dead-letters", f"{self.topic}-s-DLQ", consumer_type=SHARED).receive(PATIENCE_MS)
        self.assertEqual((letter.data(), letter.partition_key()), (b"poison", "k"))
        headers = dict(self.fetch(1, topic=f"{self.topic}-s-DLQ")[0][2])
        self.assertEqual((headers["colour"], headers["REAL_SUBSCRIPTION"]), (b"red", b"s"))


class KafkaForm(RecordsCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.server, cls.client = cls.serve(
            "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{cls.folder}",
            "managedLedgerOffloadDeletionLagMs=0", "acknowledgmentAtBatchIndexLevelEnabled=true",
            f"nngUrl=ipc://{cls.folder}/nng")

    def test_each_type_of_subscription_gets_each_codec(self):
        consumers = [self.subscribe(kind, consumer_type=getattr(pulsar.ConsumerType, kind))
                     for kind in ("Exclusive", "Failover", "Shared", "KeyShared")]
        for codec in CODECS:
            self.produce(RECORDS, codec=codec, idempotent=False)
            for consumer in consumers:
                messages = take(consumer, len(MESSAGES))
                self.assertEqual([described(each) for each in messages], MESSAGES)
                self.assertEqual([(each.message_id().batch_index(), each.ordering_key()) for each in messages],
                                 [(index, "") for index in range(len(MESSAGES))])
        self.assertEqual(self.fetch(len(RECORDS) * len(CODECS)), RECORDS * len(CODECS))

    def test_kafka_gets_pulsars_messages_with_each_codec(self):
        described_as = [{"partition_key": "k", "ordering_key": "o", "properties": {"a": "ä"}, "event_timestamp": 5},
                        {"ordering_key": "o", "event_timestamp": 3}, {"event_timestamp": 4}]
        for codec in ("NONE", "LZ4", "ZLib", "ZSTD", "SNAPPY"):
            for batching in ({}, BATCHED):
                producer = self.client.create_producer(
                    self.topic, compression_type=getattr(pulsar.CompressionType, codec), **batching)
                send_batch(producer, [LONG, b"", b"\0\xff"], described_as.__getitem__)
        expected = [(b"k", LONG, [("a", "ä".encode())], 5), (b"o", b"", [], 3), (None, b"\0\xff", [], 4)]
        self.assertEqual(self.fetch(30), expected * 10)

    def test_single_records_of_a_batch_are_acknowledged(self):
        self.produce([record(b"a"), record(b"b"), record(b"c")])
        consumer = self.subscribe(consumer_type=SHARED, batch_index_ack_enabled=True)
        consumer.acknowledge(take(consumer, 3)[1])
        consumer.close()
        self.assertEqual(values(take(self.subscribe(consumer_type=SHARED), 2)), [b"a", b"c"])

    def test_key_shared_gives_a_partition_to_one_consumer(self):
        got = []
        for name in "abcd":
            self.subscribe(consumer_type=pulsar.ConsumerType.KeyShared, consumer_name=name,
                           message_listener=lambda _, message, name=name: got.append((name, message.data())))
        sent = [b"%d" % number for number in range(20)]
        self.produce(*([record(value, value)] for value in sent))
        wait_until("all messages", lambda: len(got) == len(sent))
        self.assertEqual(got, [(got[0][0], value) for value in sent])

    def test_a_reader_of_the_compacted_topic_ends_at_the_last_record_that_is_left(self):
        self.produce([record(b"old", b"a"), record(b"kept" * 99, b"b"), record(b"deleted", b"c")],
                     [record(b"new", b"a"), record(None, b"c")], codec="gzip")
        self.server.ask("PUT", f"{self.path}/compaction")
        wait_until("the compaction", lambda: self.server.ask("GET", f"{self.path}/compaction")["status"] == "SUCCESS")
        reader = self.client.create_reader(self.topic, pulsar.MessageId.earliest, is_read_compacted=True)
        got = []
        while reader.has_message_available():
            got.append(reader.read_next(PATIENCE_MS).data())
        self.assertEqual(got, [b"kept" * 99, b"new"])

    def test_offloaded_records_are_read(self):
        self.produce(RECORDS, codec="lz4")
        self.server.ask("PUT", f"{self.path}/unload")
        self.produce(RECORDS)
        last = self.server.ask("GET", f"{self.path}/internalStats")["ledgers"][-1]["ledgerId"]
        self.server.ask("PUT", f"{self.path}/offload", {"ledgerId": last, "entryId": 0})
        wait_until("the offload", lambda: self.server.ask("GET", f"{self.path}/offload")["status"] != "RUNNING")
        self.assertEqual(self.server.ask("GET", f"{self.path}/offload")["lastError"], "")
        self.server.ask("PUT", f"{self.path}/unload")
        self.assertTrue(self.server.ask("GET", f"{self.path}/internalStats")["ledgers"][0]["offloaded"])
        self.expect_in_both_protocols(times=2)

    def test_a_shadow_topic_has_the_records(self):
        source = f"persistent://public/default/{self.topic}"
        self.produce(RECORDS)
        self.admin("topics", "create-shadow-topic", f"{source}-shadow", "--source", source)
        self.admin("topics", "set-shadow-topics", source, "--topics", f"{source}-shadow")
        self.produce(RECORDS, codec="snappy")
        self.expect_in_both_protocols(times=2, topic=f"{self.topic}-shadow")

    def test_websocket_nng_and_the_admin_api_show_the_records(self):
        value = b"hello " * 50
        self.server.ask("PUT", f"{self.path}/subscription/s")
        self.produce([record(value, b"order-7", colour="red")], codec="zstd")
        self.assertIn("colour", self.admin("topics", "peek-messages", self.topic, "-s", "s"))
        self.assertIn("subscription s: waits", self.admin("topics", "trace", self.topic, "--key", "order-7"))
        with urllib.request.urlopen(f"{self.server.http}/admin/v2/{self.path}/examinemessage") as answer:
            self.assertTrue(answer.read().endswith(value))
        reader = websocket.create_connection(
            f"ws://127.0.0.1:{self.server.http_port}/ws/v2/reader/{self.path}?messageId=earliest", PATIENCE_S)
        self.addCleanup(reader.close)
        message = json.loads(reader.recv())
        self.assertEqual((base64.b64decode(message["payload"]), message["key"], message["properties"]),
                         (value, "order-7", {"colour": "red"}))
        with Requester(f"ipc://{self.folder}/nng") as requester:
            self.assertEqual(requester.receive(self.topic).payload, value)

    def test_a_filter_selects_records_by_their_headers(self):
        self.server.ask("PUT", f"{self.path}/subscription/s")
        self.server.ask("PUT", f"{self.path}/subscription/s/properties", {"queue.filter": "colour = 'red'"})
        self.produce([record(LONG, colour="blue"), record(b"a", colour="red"), record(b"b")], [record(b"c")],
                     [record(b"d", colour="red")], codec="lz4")
        self.assertEqual(values(take(self.subscribe(), 2)), [b"a", b"d"])

    def test_headers_give_a_deadline_and_a_priority(self):
        self.server.ask("PUT", f"{self.path}/subscription/s")
        self.server.ask("PUT", f"{self.path}/properties", {"queue.ttl": "1h", "queue.priority.max": "9"})
        self.produce([record(b"expired", queue_expiresAt="1", queue_priority="9")],
                     [record(b"low", queue_priority="1")], [record(b"high", queue_priority="8")])
        self.assertEqual(values(take(self.subscribe(consumer_type=SHARED), 2)), [b"high", b"low"])
        self.assertEqual(self.fetch(2), [record(b"low", queue_priority="1"), record(b"high", queue_priority="8")])

    def test_a_refused_record_becomes_a_dead_letter(self):
        self.check_dead_letters()

    def test_a_topic_splits_batches_unless_their_producer_is_idempotent(self):
        self.server.ask("PUT", f"{self.path}/properties", {"queue.mode": "true"})
        offsets = self.produce(RECORDS, RECORDS, idempotent=False, codec="gzip") + self.produce(RECORDS)
        self.assertEqual(offsets, list(range(12)))
        indexes = [message.message_id().batch_index() for message in take(self.subscribe(), 12)]
        self.assertEqual(indexes, [-1] * 8 + [0, 1, 2, 3])
        self.expect_in_both_protocols(times=3)

    def test_an_application_may_use_the_property_of_the_form(self):
        sent = [idempotent_batch()] * 2
        for batching in ({}, BATCHED):
            send_batch(self.client.create_producer(self.topic, **batching), sent,
                       lambda _: {"properties": {"entry.format": "kafka"}, "event_timestamp": 1000})
        self.assertEqual(values(take(self.subscribe(), 4)), sent * 2)
        self.assertEqual(self.fetch(4), [record(sent[0], entry_format="kafka")] * 4)

    def test_a_pulsar_client_cannot_name_a_kafka_producer(self):
        batch = idempotent_batch()
        with socket.create_connection(("127.0.0.1", self.server.port), PATIENCE_S) as peer:
            peer.sendall(CONNECT)
            read_command(peer, CONNECTED)
            peer.sendall(frame(PRODUCER, f1=f"persistent://public/default/{self.topic}".encode(), f2=1, f3=1))
            read_command(peer, PRODUCER_SUCCESS)
            for metadata in (fields(f4=fields(f1=b"entry.format", f2=b"kafka"), f11=1), fields(f1001=batch)):
                peer.sendall(message_frame(1, 0, batch, metadata))
                self.assertIn(b"Kafka's protocol", read_command(peer, SEND_ERROR)[4][0])


def idempotent_batch():
    builder = DefaultRecordBatchBuilder(2, 0, False, producer_id=7, producer_epoch=0, base_sequence=0, batch_size=1000)
    builder.append(0, 1000, b"key", b"value", [])
    return bytes(builder.build())


class PulsarForm(RecordsCase):
    @classmethod
    def setUpClass(cls):
        cls.server, cls.client = cls.serve("entryFormat=pulsar")

    def test_both_protocols_get_the_same_as_from_kafkas_form(self):
        for codec in CODECS:
            self.produce(RECORDS, codec=codec, idempotent=codec == "zstd")
        self.expect_in_both_protocols(times=len(CODECS))

    def test_a_refused_record_becomes_a_dead_letter(self):
        self.check_dead_letters()


class Replicated(RecordsCase):
    @classmethod
    def setUpClass(cls):
        cls.server, cls.client = cls.serve(name="a")
        cls.far, cls.far_client = cls.serve("brokerDeduplicationEnabled=true", name="b")
        introduce([cls.server, cls.far])
        replicate([cls.server, cls.far])

    def test_the_other_cluster_has_the_exact_records(self):
        for codec in CODECS:
            self.produce(RECORDS, codec=codec, idempotent=codec == "zstd")
        self.expect_in_both_protocols(len(CODECS), self.far, self.far_client)

    def test_batches_that_expand_beyond_the_size_of_a_message_are_delivered_in_both_clusters(self):
        sent = [bytes([number]) * (9 << 20) for number in range(4)]  # enough to make the conversion pause
        self.produce(*([record(value)] for value in sent), codec="zstd")
        for client in (self.client, self.far_client):
            self.assertTrue(values(take(self.subscribe(client=client), len(sent))) == sent)

    def test_a_replicators_property_is_no_header(self):
        self.client.create_producer(self.topic).send(b"a", properties={"colour": "red"}, event_timestamp=1000)
        self.subscribe(client=self.far_client).receive(PATIENCE_MS)
        self.assertEqual(self.fetch(1, self.far), [record(b"a", colour="red")])
