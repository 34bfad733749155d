"""A distributed Connect worker, and MirrorMaker 2 from Apache's Kafka, while the brokers are killed."""

import contextlib
import json
import re
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

from tests.interop.support.kafka_java import PATIENCE_S, ApacheKafka, jars, java_command
from tests.interop.support.kafka_servers import KafkaBrokers
from tests.interop.support.servers import free_ports, wait_until

MANUAL = Path(__file__).resolve().parents[3] / "docs/from-kafka.md"
BROKERS, PARTITIONS, STEP = 2, 3, 6000


class Connect(unittest.TestCase):
    def setUp(self):
        self.classpath = jars("connect")
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="connect-")))
        self.servers = self.enterContext(KafkaBrokers(BROKERS))

    def start(self, main, file, more):
        """Runs a program with the manual's file, and with further lines that replace addresses and intervals."""
        manual = re.search(rf"# {file}\n(.*?)```", MANUAL.read_text(), re.DOTALL)[1]
        (self.folder / file).write_text(manual + "".join(f"{key}={value}\n" for key, value in more.items()))
        command = java_command(f"org.apache.kafka.connect.{main}", self.folder / file, classpath=self.classpath)
        with open(self.folder / "log", "ab") as log:
            self.process = self.enterContext(subprocess.Popen(command, stdout=log, stderr=subprocess.STDOUT))
        self.addCleanup(self.process.kill)

    def until(self, what, condition):
        errors = []

        def holds():
            try:
                return self.process.poll() is not None or condition()
            except (OSError, KafkaException) as error:
                errors.append(error)
                return False
        with contextlib.suppress(TimeoutError):
            if wait_until(what, holds, PATIENCE_S) and self.process.poll() is None:
                return
        log = (self.folder / "log").read_text(errors="replace")
        self.fail(f"not so: {what}; {len(errors)} errors, the last: {errors[-1:]}\n{log[-8000:]}")

    def consumer(self, bootstrap, group):
        config = {"bootstrap.servers": bootstrap, "group.id": group, "enable.auto.commit": False, "log_level": 0}
        return self.enterContext(contextlib.closing(Consumer(config)))

    def start_worker(self, port):
        self.start("cli.ConnectDistributed", "worker.properties", {
            "bootstrap.servers": self.servers.bootstrap, "listeners": f"http://127.0.0.1:{port}",
            "plugin.discovery": "service_load", "offset.flush.interval.ms": 500,
            "scheduled.rebalance.max.delay.ms": 0})

    def test_a_worker_copies_each_line_once(self):
        port, = free_ports(1)
        source, sink, lines = self.folder / "in", self.folder / "out", []

        def configure(name, config):
            request = urllib.request.Request(
                f"http://127.0.0.1:{port}/connectors/{name}/config", json.dumps(config).encode(),
                {"Content-Type": "application/json"}, method="PUT")
            with urllib.request.urlopen(request, timeout=PATIENCE_S):
                return True

        def append():
            lines.extend(f"line {number}\n" for number in range(len(lines), len(lines) + STEP))
            with source.open("a") as file:
                file.writelines(lines[-STEP:])

        def await_line(line):
            self.until(f"the sink has {line}", lambda: line in sink.read_text())
        append()
        self.start_worker(port)
        self.until("the source exists", lambda: configure(
            "in", {"connector.class": "FileStreamSource", "file": str(source), "topic": "lines", "batch.size": 100}))
        self.until("the sink exists", lambda: configure(
            "out", {"connector.class": "FileStreamSink", "file": str(sink), "topics": "lines"}))
        for broker in range(BROKERS):
            await_line(lines[-STEP])
            self.servers.restart(broker)
            append()
        await_line(lines[-1])
        # The next worker has only the three topics and the group to go by.
        self.process.terminate()
        self.process.wait(PATIENCE_S)
        append()
        self.start_worker(port)
        await_line(lines[-1])
        # A sink gets records at least once.
        self.assertTrue(list(dict.fromkeys(sink.read_text().splitlines(keepends=True))) == lines)
        copies = self.read("lines", 1, lambda found: found and found[-1].value().decode() == lines[-1].strip())
        self.assertTrue([f"{message.value().decode()}\n" for message in copies] == lines)

    def read(self, topic, partitions, is_complete):
        consumer, found = self.consumer(self.servers.bootstrap, "check"), []
        consumer.assign([TopicPartition(topic, number, OFFSET_BEGINNING) for number in range(partitions)])

        def has_read():
            found.extend(message for message in consumer.consume(STEP, 0.1) if not message.error())
            return is_complete(found)
        self.until(f"{topic} is read", has_read)
        consumer.unassign()
        return found

    def test_mirror_maker_moves_records_configs_and_a_group(self):
        old = self.enterContext(ApacheKafka())
        admin = AdminClient({"bootstrap.servers": old.bootstrap})
        admin.create_topics([NewTopic("orders", PARTITIONS, config={"retention.ms": "-1"})])["orders"].result()
        producer = Producer({"bootstrap.servers": old.bootstrap, "enable.idempotence": True})

        def produce(step):
            for number in range(step * STEP, (step + 1) * STEP):
                producer.produce("orders", b"%d" % number, b"key", number % PARTITIONS, timestamp=number + 1,
                                 headers={"h": b"\xff"})
            self.assertEqual(producer.flush(PATIENCE_S), 0)

        def places(offset):
            return [TopicPartition("orders", number, offset) for number in range(PARTITIONS)]
        # The first records are deleted, so that the two sides have different offsets.
        produce(0)
        for deletion in admin.delete_records(places(STEP // PARTITIONS)).values():
            deletion.result()
        produce(1)
        old_group, new_group = self.consumer(old.bootstrap, "billing"), self.consumer(self.servers.bootstrap, "billing")
        self.start("mirror.MirrorMaker", "mm2.properties", {
            "old.bootstrap.servers": old.bootstrap, "new.bootstrap.servers": self.servers.bootstrap,
            "old.plugin.discovery": "service_load", "new.plugin.discovery": "service_load",
            "new.scheduled.rebalance.max.delay.ms": 0, "emit.checkpoints.interval.seconds": 1,
            "sync.group.offsets.interval.seconds": 1, "refresh.groups.interval.seconds": 2,
            "new.offset.flush.interval.ms": 1000})
        self.until("the old group commits", lambda: old_group.commit(
            offsets=places(STEP // PARTITIONS), asynchronous=False))
        self.until("the topic is created", lambda: "orders" in new_group.list_topics(timeout=5).topics)
        for broker in range(BROKERS):
            self.read("orders", PARTITIONS, lambda found, least=broker * STEP: len(found) > least)
            produce(2 + broker)
            self.servers.restart(broker)
        numbers = range(STEP, (BROKERS + 2) * STEP)
        copies = self.read("orders", PARTITIONS, lambda found: len({one.value() for one in found}) == len(numbers))
        for partition in range(PARTITIONS):
            found = dict.fromkeys((int(one.value()), one.key(), one.timestamp()[1], *one.headers())
                                  for one in copies if one.partition() == partition)
            self.assertTrue(list(found) == [(n, b"key", n + 1, ("h", b"\xff")) for n in numbers[partition::PARTITIONS]])
        old_group.commit(offsets=places(numbers.stop // PARTITIONS), asynchronous=False)

        def has_no_lag():
            # For watermarks librdkafka relies on the leaders in its cache, even if their broker has left since.
            new_group.list_topics("orders", 5)
            return all(place.offset == new_group.get_watermark_offsets(place, 5)[1]
                       for place in new_group.committed(places(0), 5))
        self.until("the group's offsets are translated", has_no_lag)
        admin = AdminClient({"bootstrap.servers": self.servers.bootstrap})
        configs, = admin.describe_configs([ConfigResource("topic", "orders")]).values()
        self.assertEqual(configs.result()["retention.ms"].value, "-1")
