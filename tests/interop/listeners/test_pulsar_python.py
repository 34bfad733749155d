"""Pulsar's official Python client (the C++ client below it) against `geminga standalone`."""

import random
import re
import signal
import socket
import struct
import subprocess
import tempfile
import time
import unittest
import uuid
from pathlib import Path

import pulsar

from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program

READY = "geminga standalone is ready "
BROKER_READY = "geminga broker is ready "
PATIENCE_MS = 60000
SILENCE_MS = 500  # in which nothing is to come


class Standalone:
    cluster = None  # a bookies.Cluster: one broker on that takes the place of `geminga standalone`
    quorums = (1, 1, 1)  # there: ensemble, write quorum, ack quorum

    def __init__(self, config=()):
        """config: lines of broker.conf."""
        self.folder = tempfile.TemporaryDirectory(prefix="pulsar-")
        with open(f"{self.folder.name}/broker.conf", "w") as file:
            file.writelines(f"{line}\n" for line in config)
            # What is offloaded must not depend on how full this machine's disk is.
            if any(line.startswith("managedLedgerOffloadDriver=") for line in config):
                file.write("geminga.offloadDiskUsagePercent=100\n")
        self.port, self.http_port = free_ports(2)  # they stay reserved while the server is down
        self.data = "data"
        self.process = None

    def command(self):
        config = f"{self.folder.name}/broker.conf"
        if self.cluster:
            ensemble, write, ack = self.quorums
            return [program(), "broker", "--config", config, "--cluster-name", "standalone",
                    "--metadata-store-url", f"zk:{self.cluster.meta.hosts}",
                    "--bind-address", "127.0.0.1", "--broker-service-port", str(self.port),
                    # What a killed one had is its own again; others wait for the end of its session.
                    "--web-service-port", str(self.http_port),
                    "--metadataStoreSessionTimeoutMillis=10000", f"--managedLedgerDefaultEnsembleSize={ensemble}",
                    f"--managedLedgerDefaultWriteQuorum={write}",
                    f"--managedLedgerDefaultAckQuorum={ack}"]
        return [program(), "standalone", "--data-dir", f"{self.folder.name}/{self.data}",
                "--config", config, "--bind-address", "127.0.0.1", "--meta-port", "0",
                "--bookie-port", "0", "--broker-port", str(self.port), "--http-port", "0"]

    def launch(self):
        self.log = open(f"{self.folder.name}/log", "ab")
        self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL,
                                        stdout=subprocess.PIPE, stderr=self.log, text=True)

    def start(self):
        self.launch()
        line = self.process.stdout.readline()
        ready = BROKER_READY if self.cluster else READY
        if not line.startswith(ready):
            with open(f"{self.folder.name}/log", errors="replace") as log:
                raise RuntimeError(f"it did not start:\n{log.read()[-4000:]}")
        facts = dict(word.split("=", 1) for word in line.removeprefix(ready).split())
        if "role" not in facts:  # a standby serves no clients
            self.port = int(facts["broker"].rsplit(":", 1)[1])
        self.meta = self.cluster.meta.hosts if self.cluster else facts["meta"]
        self.http_port = int(facts["http"].rsplit(":", 1)[1])

    def end(self, number):
        self.process.send_signal(number)
        status = self.process.wait(START_TIMEOUT_S)
        self.process.stdout.close()
        self.log.close()
        return status

    @property
    def url(self):
        return f"pulsar://127.0.0.1:{self.port}"


class PulsarCase(unittest.TestCase):
    config = ()  # of the server

    @classmethod
    def setUpClass(cls):
        cls.server = Standalone(cls.config)
        cls.server.start()
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.client = pulsar.Client(cls.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))

    @classmethod
    def tearDownClass(cls):
        cls.client.close()
        status = cls.server.end(signal.SIGTERM)
        assert status == 0, f"standalone ended with {status}"

    def setUp(self):
        self.topic = f"topic-{uuid.uuid4()}"

    def produce(self, count, first=0, **options):
        producer = self.client.create_producer(self.topic, **options)
        ids = [producer.send(str(i).encode()) for i in range(first, first + count)]
        producer.close()
        return ids

    def subscribe(self, kind=pulsar.ConsumerType.Exclusive, name="s", **options):
        options.setdefault("initial_position", pulsar.InitialPosition.Earliest)
        consumer = self.client.subscribe(self.topic, name, consumer_type=kind, **options)
        self.addCleanup(self.close, consumer)
        return consumer

    @staticmethod
    def close(consumer):
        try:
            consumer.close()
        except (pulsar.AlreadyClosed, ValueError):  # closed by the test
            pass

    def numbers(self, consumer, count, acknowledges=True):
        found = []
        for _ in range(count):
            message = consumer.receive(PATIENCE_MS)
            found.append(int(message.data()))
            if acknowledges:
                consumer.acknowledge(message)
        return found

    def silent(self, consumer):
        with self.assertRaises(pulsar.Timeout):
            consumer.receive(SILENCE_MS)


class Producing(PulsarCase):
    def test_messages_arrive_in_order_with_their_metadata(self):
        consumer = self.subscribe()
        producer = self.client.create_producer(self.topic, producer_name="me")
        self.assertEqual(producer.producer_name(), "me")
        producer.send(b"body", properties={"a": "1"}, partition_key="key", event_timestamp=77)
        producer.send(b"")
        message = consumer.receive(PATIENCE_MS)
        self.assertEqual(message.data(), b"body")
        self.assertEqual(message.properties(), {"a": "1"})
        self.assertEqual(message.partition_key(), "key")
        self.assertEqual(message.event_timestamp(), 77)
        self.assertEqual(message.redelivery_count(), 0)
        self.assertEqual(consumer.receive(PATIENCE_MS).data(), b"")
        producer.close()

    def test_batches_and_compression_pass_through(self):
        consumer = self.subscribe()
        producer = self.client.create_producer(
            self.topic, batching_enabled=True, batching_max_publish_delay_ms=20,
            compression_type=pulsar.CompressionType.LZ4)
        results = []
        for i in range(1000):
            producer.send_async(str(i).encode(), lambda result, _: results.append(result))
        producer.flush()
        self.assertEqual(self.numbers(consumer, 1000), list(range(1000)))
        self.assertEqual(set(results), {pulsar.Result.Ok})
        producer.close()

    def test_large_messages(self):
        consumer = self.subscribe()
        body = bytes(range(256)) * 16 * 1024
        producer = self.client.create_producer(self.topic)
        producer.send(body)
        self.assertEqual(consumer.receive(PATIENCE_MS).data(), body)
        producer.close()
        chunked = self.client.create_producer(self.topic, chunking_enabled=True,
                                              batching_enabled=False)
        chunked.send(body * 3)
        self.assertEqual(consumer.receive(PATIENCE_MS).data(), body * 3)
        chunked.close()

    def test_producer_names_are_unique(self):
        first = self.client.create_producer(self.topic, producer_name="p")
        with self.assertRaises(pulsar.ProducerBusy):
            self.client.create_producer(self.topic, producer_name="p")
        first.close()
        self.client.create_producer(self.topic, producer_name="p").close()

    def test_topics_in_missing_namespaces_are_refused(self):
        with self.assertRaises(pulsar.PulsarException):
            self.client.create_producer("persistent://public/none/topic")


class Subscribing(PulsarCase):
    def test_a_consumer_with_too_many_properties_gets_a_final_refusal(self):
        with self.assertRaises(pulsar.NotAllowedError):
            self.subscribe(properties={"note": "x" * 2000})

    def test_an_exclusive_subscription_has_one_consumer(self):
        self.subscribe()
        with self.assertRaises(pulsar.ConsumerBusy):
            self.subscribe()

    def test_a_subscription_continues_after_the_last_acknowledgement(self):
        self.produce(10)
        consumer = self.subscribe()
        self.assertEqual(self.numbers(consumer, 4), [0, 1, 2, 3])
        consumer.close()
        self.assertEqual(self.numbers(self.subscribe(), 6), [4, 5, 6, 7, 8, 9])

    def test_a_subscription_at_latest_gets_new_messages_only(self):
        self.produce(3)
        consumer = self.subscribe(initial_position=pulsar.InitialPosition.Latest)
        self.silent(consumer)
        self.produce(2, first=3)
        self.assertEqual(self.numbers(consumer, 2), [3, 4])

    def test_shared_subscriptions_distribute_and_redeliver(self):
        consumers = [self.subscribe(pulsar.ConsumerType.Shared, receiver_queue_size=10)
                     for _ in range(2)]
        self.produce(100)
        first = self.numbers(consumers[0], 30)
        consumers[0].close()  # with messages that it had and did not acknowledge
        rest = self.numbers(consumers[1], 70)
        self.assertEqual(sorted(first + rest), list(range(100)))
        self.silent(consumers[1])

    def test_negative_acknowledgements_redeliver_and_count(self):
        consumer = self.subscribe(pulsar.ConsumerType.Shared, negative_ack_redelivery_delay_ms=100)
        self.produce(3)
        messages = [consumer.receive(PATIENCE_MS) for _ in range(3)]
        consumer.acknowledge(messages[0])
        consumer.acknowledge(messages[2])
        consumer.negative_acknowledge(messages[1])
        again = consumer.receive(PATIENCE_MS)
        self.assertEqual((again.data(), again.redelivery_count()), (b"1", 1))
        consumer.acknowledge(again)

    def test_failover_activates_the_next_consumer(self):
        consumers = [self.subscribe(pulsar.ConsumerType.Failover, consumer_name=name) for name in "ab"]
        self.produce(10)
        message = None
        while not message:  # the hashes of their names and of the topic's say which one is active
            consumers.reverse()
            try:
                message = consumers[0].receive(100)
            except pulsar.Timeout:
                pass
        first, second = consumers
        first.acknowledge(message)
        self.assertEqual((message.data(), self.numbers(first, 4)), (b"0", [1, 2, 3, 4]))
        self.silent(second)
        first.close()
        self.assertEqual(self.numbers(second, 5), [5, 6, 7, 8, 9])

    def test_cumulative_acknowledgement(self):
        self.produce(10)
        consumer = self.subscribe()
        messages = [consumer.receive(PATIENCE_MS) for _ in range(10)]
        consumer.acknowledge_cumulative(messages[6])
        consumer.close()
        self.assertEqual(self.numbers(self.subscribe(), 3), [7, 8, 9])

    def test_unsubscribing_deletes_the_position(self):
        self.produce(2)
        consumer = self.subscribe()
        self.assertEqual(self.numbers(consumer, 2), [0, 1])
        consumer.unsubscribe()
        self.assertEqual(self.numbers(self.subscribe(), 2), [0, 1])

    def test_seek_by_id_and_by_time(self):
        ids = self.produce(5)
        time.sleep(0.01)
        then = int(time.time() * 1000)
        time.sleep(0.01)
        self.produce(5, first=5)
        consumer = self.subscribe()
        self.assertEqual(self.numbers(consumer, 10), list(range(10)))
        consumer.seek(ids[2])
        self.assertIn(self.numbers(consumer, 1)[0], (2, 3))  # clients differ in whether it is in
        consumer.seek(then)
        self.assertEqual(self.numbers(consumer, 5), [5, 6, 7, 8, 9])

    def test_a_pattern_finds_topics(self):
        prefix = f"pattern-{uuid.uuid4()}"
        for name in "ab":
            self.topic = f"{prefix}-{name}"
            self.produce(1)
        consumer = self.client.subscribe(re.compile(f"persistent://public/default/{prefix}-.*"), "s",
                                         initial_position=pulsar.InitialPosition.Earliest)
        self.assertEqual(self.numbers(consumer, 2), [0, 0])
        consumer.close()


class Reading(PulsarCase):
    def read(self, reader):
        found = []
        while reader.has_message_available():
            found.append(int(reader.read_next(PATIENCE_MS).data()))
        return found

    def test_readers_start_at_any_message(self):
        ids = self.produce(10)
        reader = self.client.create_reader(self.topic, pulsar.MessageId.earliest)
        self.assertEqual(self.read(reader), list(range(10)))
        reader.close()
        reader = self.client.create_reader(self.topic, ids[6])
        self.assertEqual(self.read(reader), [7, 8, 9])
        reader.close()
        reader = self.client.create_reader(self.topic, pulsar.MessageId.latest)
        self.assertFalse(reader.has_message_available())
        reader.close()

    def test_the_last_message_of_a_batch(self):
        producer = self.client.create_producer(self.topic, batching_enabled=True,
                                               batching_max_publish_delay_ms=50)
        for i in range(20):
            producer.send_async(str(i).encode(), None)
        producer.flush()
        reader = self.client.create_reader(self.topic, pulsar.MessageId.earliest)
        self.assertEqual(self.read(reader), list(range(20)))
        reader.close()
        producer.close()


def frame(command, entry=b""):
    return struct.pack(">II", 4 + len(command) + len(entry), len(command)) + command + entry


CONNECT = frame(bytes.fromhex("0802 1205 0a01 61 2015".replace(" ", "")))
PING = frame(bytes.fromhex("0812920100"))


class Hostile(PulsarCase):
    """What makes no sense ends the connection that it came on, and nothing else."""

    def talk(self, *frames):
        with socket.create_connection(("127.0.0.1", self.server.port), timeout=60) as peer:
            for one in frames:
                peer.sendall(one)
            peer.shutdown(socket.SHUT_WR)
            answer = b""
            try:
                while piece := peer.recv(65536):
                    answer += piece
            except ConnectionResetError:
                pass
            return answer

    def test_commands_before_connect_are_refused(self):
        self.assertEqual(self.talk(PING), b"")
        self.assertTrue(self.talk(CONNECT, PING).endswith(PING[:8] + bytes.fromhex("0813 9a0100")))

    def test_invalid_frames_do_not_disturb_other_clients(self):
        chance = random.Random(1)
        consumer = self.subscribe()
        bodies = [bytes.fromhex(text) for text in (
            "0806320408631001",                # SEND of a producer that is not there
            "080b5a0408631000",                # FLOW of nothing
            "0846b20400", "0863", "08", "",    # commands that are none
            "0804220c0a01741201731800200128ff",  # a SUBSCRIBE that is cut off
        )]
        for body in bodies:
            self.talk(CONNECT, frame(body))
        self.talk(struct.pack(">I", 1 << 31))
        self.talk(CONNECT, struct.pack(">II", 8, 99) + b"\0\0\0\0")
        for _ in range(200):
            self.talk(CONNECT, frame(chance.randbytes(chance.randrange(60)), chance.randbytes(9)))
        self.produce(1)
        self.assertEqual(self.numbers(consumer, 1), [0])


class Restarting(unittest.TestCase):
    """kill -9 at any time: what was acknowledged to a producer is there, and clients go on."""

    def test_nothing_is_lost_over_a_restart(self):
        server = Standalone()
        server.start()
        self.addCleanup(server.folder.cleanup)
        client = pulsar.Client(server.url, operation_timeout_seconds=60,
                               logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        producer = client.create_producer("restarts", send_timeout_millis=PATIENCE_MS)
        consumer = client.subscribe("restarts", "s", initial_position=pulsar.InitialPosition.Earliest)
        acknowledged = []
        for i in range(3):
            for j in range(200):
                number = 1000 * i + j
                producer.send(str(number).encode())
                acknowledged.append(number)
            server.end(signal.SIGKILL)
            server.start()
        found = []
        while acknowledged[-1] not in found:
            message = consumer.receive(PATIENCE_MS)
            found.append(int(message.data()))
            consumer.acknowledge(message)
        self.assertEqual(sorted(set(found)), acknowledged)
        client.close()
        self.assertEqual(server.end(signal.SIGTERM), 0)

    def test_a_moved_data_directory_opens(self):
        if Standalone.cluster:
            self.skipTest("the data are with the bookies")
        server = Standalone()
        self.addCleanup(server.folder.cleanup)
        for name in "data", "./data", "moved":
            if name == "moved":
                Path(server.folder.name, "data").rename(Path(server.folder.name, name))
            server.data = name
            server.start()
            client = pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
            client.create_producer("moves").send(name.encode())
            reader = client.create_reader("moves", pulsar.MessageId.earliest)
            self.assertEqual(reader.read_next(PATIENCE_MS).data(), b"data")
            client.close()
            self.assertEqual(server.end(signal.SIGTERM), 0)

    def test_data_opens_under_another_address(self):
        server = Standalone()
        self.addCleanup(server.folder.cleanup)
        for round in range(2):
            server.port, server.http_port = free_ports(2)
            server.start()
            # Of several brokers, others wait for the end of a session; one alone does not.
            client = pulsar.Client(server.url, operation_timeout_seconds=60 if server.cluster else 25,
                                   logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
            for i in range(4):
                client.create_producer(f"moves-{i}").send(str(round).encode())
            server.end(signal.SIGKILL)


if __name__ == "__main__":
    unittest.main()
