"""Fetch, ListOffsets and DeleteRecords with real clients."""

import asyncio
import contextlib
import random
import signal
import socket
import tempfile
import unittest
import urllib.error
import uuid
from concurrent.futures import ThreadPoolExecutor

import aiokafka
import kafka
import pulsar
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition, admin

from tests.interop.kafka.test_kafka_security import GUARDED, READ, GuardedCase, acls_of, results
from tests.interop.support import pulsar_wire as wire
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, wait_until

SHORT_LEDGERS = ("managedLedgerMaxEntriesPerLedger=20", "managedLedgerMinLedgerRolloverTimeMinutes=0",
                 "retentionCheckIntervalInSeconds=1", "numIOThreads=2")
KEEPS_ALL = ("defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")
PRODUCER, SEND_RECEIPT, SEND_ERROR, PRODUCER_SUCCESS = 5, 7, 8, 17
CHUNK_DISTANCE_MAX = 100_000


class OffsetsCase(unittest.TestCase):
    def setUp(self):
        self.topic = f"t-{uuid.uuid4()}"
        self.path = f"persistent/public/default/{self.topic}"
        self.admin = None
        self.addCleanup(delattr, self, "admin")

    def settings(self):
        return {"bootstrap.servers": self.server.bootstrap, "log_level": 0}

    def manage(self, call, argument):
        if self.admin is None:
            self.admin = admin.AdminClient(self.settings())
        future, = getattr(self.admin, call)(argument).values()
        return future.result(START_TIMEOUT_S)

    def create(self, partitions=1, **configs):
        configs = {key.replace("_", "."): value for key, value in configs.items()}
        self.manage("create_topics", [admin.NewTopic(self.topic, partitions, config=configs)])

    def produce(self, records, batch_size=3):
        """Each record is a dictionary with arguments of `produce`."""
        producer = Producer(self.settings() | {"batch.num.messages": batch_size, "enable.idempotence": True})
        for record in records:
            producer.produce(self.topic, **record)
        self.assertEqual(producer.flush(START_TIMEOUT_S), 0)

    def offset_of(self, spec):
        found = self.manage("list_offsets", {TopicPartition(self.topic, 0): spec})
        return found.offset, found.timestamp

    def read(self, offset, topic=None):
        """Returns (offset, value) of the records from there to the end."""
        own = {"group.id": "g", "enable.partition.eof": True, "auto.offset.reset": "error", "fetch.wait.max.ms": 10,
               "enable.auto.commit": False, "fetch.queue.backoff.ms": 10}
        records = []
        with contextlib.closing(Consumer(self.settings() | own)) as consumer:
            consumer.assign([TopicPartition(topic or self.topic, 0, offset)])
            while not (message := consumer.poll(START_TIMEOUT_S)).error():
                records.append((message.offset(), message.value()))
        if message.error().code() != KafkaError._PARTITION_EOF:
            raise KafkaException(message.error())
        return records

    def pulsar(self):
        return contextlib.closing(pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error)))


class StandaloneTest(OffsetsCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(KafkaStandalone([*SHORT_LEDGERS, *KEEPS_ALL, "maxMessageSize=50000"]))

    def test_times_are_those_of_the_records_in_any_order(self):
        self.create()
        draw = random.Random(1)
        times = [1000 + 10 * number + draw.randrange(300) for number in range(200)]
        times[40] = 9000
        self.produce({"value": b"v", "timestamp": time} for time in times)
        for start in (0, 41):
            self.manage("delete_records", [TopicPartition(self.topic, 0, start)])
            kept = list(enumerate(times))[start:]
            for time in (0, 9000, 9001, *draw.sample(range(1000, 3300), 30)):
                first = next((each for each in kept if each[1] >= time), (-1, -1))
                self.assertEqual(self.offset_of(admin.OffsetSpec.for_timestamp(time)), first)
            self.assertEqual(self.offset_of(admin.OffsetSpec.max_timestamp()), max(kept, key=lambda each: each[1]))

    def test_records_below_the_log_start_are_out_of_range(self):
        self.create()
        self.produce({"value": b"%d" % number} for number in range(6))
        self.assertEqual(self.manage("delete_records", [TopicPartition(self.topic, 0, 4)]).low_watermark, 4)
        self.assertEqual(self.read(4), [(4, b"4"), (5, b"5")])
        for offset in (3, 7):
            with self.assertRaisesRegex(KafkaException, "out of range"):
                self.read(offset)

    def test_a_reader_waits_for_no_deleted_record(self):
        self.create()
        self.produce({"value": b"%d" % number} for number in range(3))
        self.manage("delete_records", [TopicPartition(self.topic, 0, 3)])
        with self.pulsar() as client:
            self.assertFalse(client.create_reader(self.topic, pulsar.MessageId.earliest).has_message_available())
        self.assertEqual(self.server.ask("GET", f"{self.path}-partition-0/lastMessageId")["entryId"], -1)

    def test_a_chunked_message_is_one_record_at_its_last_chunk(self):
        self.create()
        large = [random.Random(seed).randbytes(400_000) for seed in range(3)]
        with self.pulsar() as client:
            producers = [client.create_producer(self.topic, chunking_enabled=True) for _ in large]
            for producer, value in zip(producers, large):
                producer.send_async(value, lambda *_: None)
            for producer in producers:
                producer.flush()
        records = self.read(0)
        self.assertEqual(sorted(value for _, value in records), sorted(large))
        self.assertEqual(records[-1][0] + 1, self.offset_of(admin.OffsetSpec.latest())[0])
        self.assertEqual(self.read(records[1][0]), records[1:])

    def test_a_chunked_message_that_is_too_large_is_an_error_at_its_offset(self):
        self.server = self.enterContext(KafkaStandalone())  # with chunks of the usual size
        self.create()
        with self.pulsar() as client:
            producer = client.create_producer(self.topic, chunking_enabled=True)
            for value in b"before", bytes((64 << 20) + 1), b"behind":
                producer.send(value)
        last = self.offset_of(admin.OffsetSpec.latest())[0] - 1
        with contextlib.closing(Consumer(self.settings() | {"group.id": "g", "enable.auto.commit": False})) as consumer:
            consumer.assign([TopicPartition(self.topic, 0, OFFSET_BEGINNING)])
            self.assertEqual(consumer.poll(START_TIMEOUT_S).value(), b"before")
            for _ in range(2):
                refusal = consumer.poll(START_TIMEOUT_S)
                self.assertEqual((refusal.error() and refusal.error().code(), refusal.offset()),
                                 (KafkaError.MSG_SIZE_TOO_LARGE, last - 1))
        self.assertEqual(self.read(last), [(last, b"behind")])

    def test_chunks_that_lie_too_far_apart_are_refused_unless_they_are_replicated(self):
        self.server = self.enterContext(KafkaStandalone())
        self.create()
        self.offset_of(admin.OffsetSpec.latest())
        peer = self.enterContext(socket.create_connection(("127.0.0.1", self.server.port), START_TIMEOUT_S))
        name = f"persistent://public/default/{self.topic}-partition-0".encode()
        peer.sendall(wire.CONNECT + wire.frame(PRODUCER, f1=name, f2=1, f3=1))
        wire.read_command(peer, PRODUCER_SUCCESS)
        peer.sendall(wire.frame(PRODUCER, f1=name, f2=2, f3=2, f4=b"pulsar.repl.west"))
        wire.read_command(peer, PRODUCER_SUCCESS)

        def chunk(message, index, producer=1, **origin):
            metadata = wire.fields(**origin, f26=message, f27=2, f28=4, f29=index)
            return wire.message_frame(producer, 0, b"%s%d" % (message, index), metadata)

        def answers(*frames):
            peer.sendall(b"".join(frames))
            return {wire.read_any_frame(peer)[0] for _ in frames} & {SEND_RECEIPT, SEND_ERROR}

        self.assertEqual(answers(chunk(b"r", 0, 2, f5=b"west")), {SEND_RECEIPT})
        self.assertEqual(answers(chunk(b"a", 0), chunk(b"b", 0)), {SEND_RECEIPT})
        between = CHUNK_DISTANCE_MAX - 2
        for sent in range(0, between, 500):
            self.assertEqual(answers(*[wire.message_frame(1, 0, b"x")] * min(500, between - sent)), {SEND_RECEIPT})
        self.assertEqual(answers(chunk(b"a", 1)), {SEND_ERROR})
        self.assertEqual(answers(chunk(b"b", 1)), {SEND_RECEIPT})
        self.assertEqual(answers(chunk(b"a", 0), chunk(b"a", 1)), {SEND_RECEIPT})
        self.assertEqual(answers(chunk(b"r", 1, 2, f5=b"west")), {SEND_RECEIPT})
        self.assertEqual([value for _, value in self.read(CHUNK_DISTANCE_MAX + 1)], [b"b0b1", b"a0a1", b"r0r1"])

    def test_a_compacted_topic_keeps_the_offsets_of_its_records(self):
        self.create(cleanup_policy="compact")
        keys = [number % 7 if number % 5 else 100 + number for number in range(150)]
        self.produce({"key": b"%d" % key, "value": b"%d" % number, "timestamp": 1 + number}
                     for number, key in enumerate(keys))
        kept = [(number, b"%d" % number) for number, key in enumerate(keys) if key not in keys[number + 1:]]

        def is_compacted():
            with contextlib.suppress(OSError):  # one is under way
                self.server.ask("PUT", f"{self.path}/compaction")
            return self.read(0) == kept

        wait_until("the topic is compacted", is_compacted)
        self.produce([{"key": b"new", "value": b"150", "timestamp": 2}])
        kept.append((150, b"150"))
        for offset in (1, 75, 76, 149, 150):
            self.assertEqual(self.read(offset), [record for record in kept if record[0] >= offset])
        self.assertEqual(self.offset_of(admin.OffsetSpec.earliest())[0], 0)
        self.assertEqual(self.offset_of(admin.OffsetSpec.for_timestamp(72)), (75, 76))
        self.assertEqual(self.offset_of(admin.OffsetSpec.max_timestamp()), (149, 150))

    def test_a_topic_of_another_namespace_is_read_by_its_whole_name(self):
        self.server.ask("PUT", "namespaces/public/other")
        self.topic = f"public/other/{self.topic}"
        self.create()
        self.produce([{"value": b"a"}])
        self.assertEqual(self.read(0), [(0, b"a")])

    def start_if_known(self):
        """The broker waits only 5 s for its count, and this admin client does not ask again by itself."""
        try:
            return self.offset_of(admin.OffsetSpec.earliest())
        except KafkaException as error:
            if error.args[0].code() != KafkaError.OFFSET_NOT_AVAILABLE:
                raise
            return None

    def test_a_topic_gets_offsets_while_a_pulsar_producer_is_at_work(self):
        with self.pulsar() as client, ThreadPoolExecutor() as pool:
            producer = client.create_producer(self.topic, block_if_queue_full=True, batching_enabled=True,
                                              batching_max_messages=7, compression_type=pulsar.CompressionType.ZSTD)
            producer.send(b"0")
            count, asking = 1, pool.submit(wait_until, "the messages are counted", self.start_if_known)
            while count < 2000 or (count < 20_000 and not asking.done()):
                producer.send_async(b"%d" % count, lambda *_: None)
                count += 1
            producer.flush()
        self.assertEqual(asking.result()[0], 0)
        self.server.ask("PUT", f"{self.path}/unload")
        self.assertTrue(self.read(0) == [(number, b"%d" % number) for number in range(count)])

    def test_keys_that_only_an_old_compacted_ledger_has_get_offsets(self):
        with self.pulsar() as client:
            producer = client.create_producer(self.topic)
            for number in range(30):
                producer.send(b"%d" % number, partition_key=str(min(number, 2)))
            self.server.ask("PUT", f"{self.path}/compaction")
            wait_until("it is compacted",
                       lambda: self.server.ask("GET", f"{self.path}/compaction")["status"] == "SUCCESS")
            producer.send(b"30", partition_key="last")
        self.server.ask("PUT", f"{self.path}/properties", {"kafka.cleanup.policy": "compact"})

        def is_compacted():
            with contextlib.suppress(OSError):  # one is under way
                self.server.ask("PUT", f"{self.path}/compaction")
            return [value for _, value in self.read(OFFSET_BEGINNING)] == [b"0", b"1", b"29", b"30"]

        wait_until("the topic is compacted again", is_compacted)
        self.assertEqual(self.read(2**40 - 1), [(2**40 - 1, b"30")])

    def test_a_shadow_topic_has_the_offsets_of_its_source(self):
        shadow = f"{self.topic}-shadow"
        self.server.ask("PUT", self.path)
        self.produce([{"value": b"a"}, {"value": b"b"}])
        self.server.ask("PUT", f"{self.path}-shadow",
                        {"PULSAR.SHADOW_SOURCE": f"persistent://public/default/{self.topic}"})
        self.server.ask("PUT", f"{self.path}/shadowTopics", [f"persistent://public/default/{shadow}"])
        wait_until("the shadow is fed", lambda: self.produce([{"value": b"c"}]) or len(self.read(1, shadow)) > 1)
        wait_until("the shadow has caught up", lambda: self.read(1, shadow) == self.read(1))

    def last_entry(self, path):
        try:
            answer = self.server.ask("GET", f"{path}/lastMessageId")
        except urllib.error.HTTPError as refusal:
            with refusal:
                self.assertEqual(refusal.code, 503)
            return None
        return answer["ledgerId"], answer["entryId"]

    def test_a_shadow_topic_shows_only_committed_transactions(self):
        shadow = f"{self.topic}-shadow"
        self.server.ask("PUT", self.path)
        self.server.ask("PUT", f"{self.path}-shadow",
                        {"PULSAR.SHADOW_SOURCE": f"persistent://public/default/{self.topic}"})
        self.server.ask("PUT", f"{self.path}/shadowTopics", [f"persistent://public/default/{shadow}"])
        producers = [Producer(self.settings() | {"transactional.id": f"{self.topic}-{n}", "batch.num.messages": 1})
                     for n in range(2)]
        for producer in producers:
            producer.init_transactions(START_TIMEOUT_S)

        def interleave(count):
            for producer in producers:
                producer.begin_transaction()
            for _ in range(count):
                for producer, value in zip(producers, (b"aborted", b"committed"), strict=True):
                    producer.produce(self.topic, value)
                    producer.flush(START_TIMEOUT_S)
            producers[1].commit_transaction(START_TIMEOUT_S)

        def values(consumer, count):
            return [consumer.receive(START_TIMEOUT_S * 1000).data() for _ in range(count)]

        with self.pulsar() as client:
            live = client.subscribe(shadow, "live", initial_position=pulsar.InitialPosition.Earliest)
            interleave(120)  # more than one read of the scan
            producers[0].abort_transaction(START_TIMEOUT_S)
            self.assertEqual(values(live, 120), [b"committed"] * 120)  # no later message is needed
            live.close()
            producers[0].begin_transaction()
            producers[0].produce(self.topic, b"aborted")
            producers[0].flush(START_TIMEOUT_S)
            producers[0].abort_transaction(START_TIMEOUT_S)
            wait_until("the shadow's last message is the source's",
                       lambda: self.last_entry(f"{self.path}-shadow") == self.last_entry(self.path))
            interleave(1)
            self.server.ask("PUT", f"{self.path}-shadow/unload")  # it finds the open transaction on the bookies
            self.server.ask("POST", f"{self.path}/terminate")  # the outcome goes into the record
            late = client.subscribe(shadow, "late", initial_position=pulsar.InitialPosition.Earliest)
            self.assertEqual(values(late, 120), [b"committed"] * 120)
            producers[0].abort_transaction(START_TIMEOUT_S)
            self.assertEqual(values(late, 1), [b"committed"])
        self.assertEqual([value for _, value in self.read(0, shadow)], [b"committed"] * 121)

    def test_other_clients_read_many_partitions_through_small_limits(self):
        self.create(12)
        values = [b"%0300d" % number for number in range(360)]
        self.produce({"value": value, "partition": number % 12} for number, value in enumerate(values))
        expected = sorted((number % 12, number // 12, value) for number, value in enumerate(values))
        limits = {"bootstrap_servers": self.server.bootstrap, "auto_offset_reset": "earliest", "fetch_max_bytes": 5000,
                  "max_partition_fetch_bytes": 2500, "fetch_max_wait_ms": 20}

        async def read_async():
            async with aiokafka.AIOKafkaConsumer(self.topic, **limits) as consumer:
                return [await consumer.getone() for _ in values]

        consumer = kafka.KafkaConsumer(self.topic, consumer_timeout_ms=START_TIMEOUT_S * 1000, **limits)
        self.addCleanup(consumer.close)
        for records in ([next(consumer) for _ in values], asyncio.run(asyncio.wait_for(read_async(), START_TIMEOUT_S))):
            self.assertEqual(sorted((record.partition, record.offset, record.value) for record in records), expected)


class PermissionTest(GuardedCase):
    @classmethod
    def setUpClass(cls):
        port, = free_ports(1)
        cls.server = cls.enterClassContext(KafkaStandalone([
            *GUARDED, "authenticationProviders=AuthenticationProviderToken",
            f"kafkaListeners=SASL_PLAINTEXT://127.0.0.1:{port}"], listens=False))
        cls.server.bootstrap = f"127.0.0.1:{port}"

    def test_a_revocation_ends_a_waiting_fetch(self):
        self.grant(self.role, "consume")
        self.assertIsNone(self.send(Producer(self.as_role("admin"))))
        consumer = Consumer(self.as_role(self.role) | {"group.id": "g", "enable.auto.commit": False,
                                                       "fetch.wait.max.ms": 280_000, "socket.timeout.ms": 300_000})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition(self.topic, 0, 0)])
        self.assertEqual(consumer.poll(START_TIMEOUT_S).value(), b"v")
        results(self.admin.delete_acls([acls_of(self.role)]))
        code = consumer.poll(START_TIMEOUT_S).error().code()
        if code == KafkaError.GROUP_AUTHORIZATION_FAILED:  # librdkafka looks for its coordinator at times of its own
            code = consumer.poll(START_TIMEOUT_S).error().code()
        self.assertEqual(code, KafkaError.TOPIC_AUTHORIZATION_FAILED)

    def test_a_consumer_may_not_delete_records(self):
        self.allow(self.role, READ)
        client = admin.AdminClient(self.as_role(self.role))
        self.assert_fails(KafkaError.TOPIC_AUTHORIZATION_FAILED,
                          lambda: results(client.delete_records([TopicPartition(self.topic, 0, 0)])))


class OldTopicTest(OffsetsCase):
    def test_a_large_offloaded_topic_from_before_the_listener_has_dense_offsets(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="offloaded-"))
        self.server = self.enterContext(KafkaStandalone([
            *SHORT_LEDGERS, *KEEPS_ALL, "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{folder}",
            "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "managedLedgerOffloadDeletionLagMs=0",
        ], listens=False))
        values = [b"%4d" % number * 125_000 for number in range(140)]
        with self.pulsar() as client:
            producer = client.create_producer(self.topic, batching_enabled=True, batching_max_messages=3,
                                              batching_max_allowed_size_in_bytes=2 << 20, block_if_queue_full=True)
            for number, value in enumerate(values):
                producer.send_async(value, lambda *_: None, event_timestamp=1000 + number)
            producer.flush()
        wait_until("it is offloaded",
                   lambda: self.server.ask("GET", f"{self.path}/internalStats")["ledgers"][0]["offloaded"])
        self.server.listens = True
        self.server.restart(signal.SIGTERM)
        self.produce([{"value": b"new"}])
        start = 2**40 - len(values)
        expected = list(enumerate([*values, b"new"], start))
        self.assertTrue(self.read(start) == expected)
        self.server.restart()
        self.assertTrue(self.read(start + 100) == expected[100:])
        self.assertEqual(self.offset_of(admin.OffsetSpec.earliest())[0], start)
        self.assertEqual(self.offset_of(admin.OffsetSpec.for_timestamp(1031)), (start + 31, 1031))
