"""Compaction as users of Pulsar's Python client see it: readers and consumers of compacted topics, TableView."""

import signal
import socket
import time
import unittest
import uuid

import pulsar

from tests.interop.admin.test_admin import AdminCase
from tests.interop.support.pulsar_wire import CONNECT, fields, frame, read_command
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS, Standalone
from tests.interop.support.servers import EXACT_LEDGERS

SUBSCRIBE, ACK, SUCCESS, ACK_RESPONSE = 4, 10, 13, 38

CODECS = (pulsar.CompressionType.NONE, pulsar.CompressionType.LZ4, pulsar.CompressionType.ZLib,
          pulsar.CompressionType.ZSTD, pulsar.CompressionType.SNAPPY)


class Compaction(AdminCase):
    config = ("managedLedgerMaxEntriesPerLedger=10", "managedLedgerMinLedgerRolloverTimeMinutes=0", EXACT_LEDGERS,
              # With a threshold, messages that no compaction has seen stay.
              "brokerServiceCompactionThresholdInBytes=1G", "brokerServiceCompactionMonitorIntervalInSeconds=1",
              "retentionCheckIntervalInSeconds=1")

    @classmethod
    def setUpClass(cls):
        cls.server = Standalone(cls.config)
        cls.server.start()
        cls.addClassCleanup(cls.server.folder.cleanup)

    def setUp(self):
        self.name = f"c{uuid.uuid4().hex[:10]}"
        self.topic = f"persistent://public/default/{self.name}"
        self.path = f"persistent/public/default/{self.name}"
        self.connect()

    def connect(self):
        self.client = client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.shutdown)

    def wait(self, is_so, what):
        deadline = time.monotonic() + PATIENCE_MS / 1000
        while not is_so():
            self.assertLess(time.monotonic(), deadline, what)
            time.sleep(0.05)

    def try_to_compact(self):
        self.check(204, "PUT", f"{self.path}/compaction")
        self.wait(lambda: self.check(200, "GET", f"{self.path}/compaction")["status"] != "RUNNING",
                  "it compacts for ever")
        return self.check(200, "GET", f"{self.path}/compaction")

    def compact(self):
        self.assertEqual(self.try_to_compact(), {"status": "SUCCESS", "lastError": ""})

    def publish(self, pairs, **options):
        producer = self.client.create_producer(self.topic, **options)
        for key, value in pairs:
            producer.send_async(value.encode(), None, partition_key=key)
        producer.flush()
        producer.close()

    def read(self, is_compacted=True, start=pulsar.MessageId.earliest):
        """All pairs that a reader gets."""
        reader = self.client.create_reader(self.topic, start, is_read_compacted=is_compacted)
        pairs = []
        while reader.has_message_available():
            message = reader.read_next(PATIENCE_MS)
            pairs.append((message.partition_key(), message.data().decode()))
        reader.close()
        return pairs

    def test_readers_get_the_last_value_of_each_key(self):
        self.publish([("a", "1"), ("b", "1"), ("a", "2"), ("c", "1"), ("b", "")])
        self.compact()
        self.assertEqual(self.read(), [("a", "2"), ("c", "1")])
        self.assertEqual(len(self.read(is_compacted=False)), 5)
        self.publish([("c", "2"), ("d", "1")])
        self.assertEqual(self.read(), [("a", "2"), ("c", "1"), ("c", "2"), ("d", "1")])
        self.compact()
        self.assertEqual(self.read(), [("a", "2"), ("c", "2"), ("d", "1")])

    def test_batches_of_all_codecs_are_compacted_by_message(self):
        for codec in CODECS:
            with self.subTest(codec=codec):
                self.setUp()
                pairs = [(f"k{i % 7}", f"value {i} " * 20) for i in range(50)]
                self.publish(pairs, batching_enabled=True, batching_max_publish_delay_ms=1000,
                             batching_max_messages=20, compression_type=codec)
                self.compact()
                self.assertEqual(dict(self.read()), dict(pairs))
                self.assertEqual(len(self.read()), 7)

    def test_keys_outlive_the_log(self):
        self.publish([(f"k{i % 25}", str(i)) for i in range(100)])
        self.compact()
        self.check(204, "DELETE", f"{self.path}/truncate")
        expected = [(f"k{i % 25}", str(i)) for i in range(75, 100)]
        self.assertEqual(self.read(), expected)
        self.client.close()
        self.assertEqual(self.server.end(signal.SIGTERM), 0)
        self.server.start()
        self.connect()
        self.assertEqual(self.read(), expected)
        self.publish([("k3", "new")])
        self.compact()
        self.assertEqual(self.read(), [pair for pair in expected if pair[0] != "k3"] + [("k3", "new")])

    def test_a_durable_consumer_goes_on_where_it_was(self):
        self.publish([(f"k{i % 10}", str(i)) for i in range(40)])
        self.compact()
        self.check(204, "DELETE", f"{self.path}/truncate")
        seen = []
        for count in (4, 6):
            consumer = self.client.subscribe(self.topic, "s", is_read_compacted=True,
                                             initial_position=pulsar.InitialPosition.Earliest)
            for _ in range(count):
                message = consumer.receive(PATIENCE_MS)
                seen.append(message.partition_key())
                consumer.acknowledge_cumulative(message)
            consumer.close()
        self.assertEqual(seen, [f"k{i}" for i in range(10)])

    def test_table_view(self):
        self.publish([("a", "1"), ("b", "1"), ("a", "2"), ("c", "3")])
        self.compact()
        self.publish([("b", "")])
        self.compact()
        view = self.client.create_table_view(self.topic)
        self.assertEqual({key: value.decode() for key, value in ((key, view.get(key)) for key in "abc") if value},
                         {"a": "2", "c": "3"})
        self.publish([("d", "4")])
        self.wait(lambda: view.get("d") == b"4", "the view does not follow the topic")
        # The view ends with the client: its own close() races with the client's thread, and can crash the process.

    def test_a_topic_whose_keys_are_all_deleted(self):
        self.publish([("a", "1"), ("b", "2"), ("a", ""), ("b", "")])
        self.compact()
        self.assertEqual(self.read(), [])
        self.publish([("c", "3")])
        self.assertEqual(self.read(), [("c", "3")])

    def test_a_subscription_that_began_at_the_end_gets_compacted_messages(self):
        self.client.subscribe(self.topic, "s", is_read_compacted=True).close()
        self.publish([("a", "1"), ("b", "1"), ("b", "2")], batching_enabled=False)
        self.compact()
        consumer = self.client.subscribe(self.topic, "s", is_read_compacted=True)
        self.assertEqual([consumer.receive(PATIENCE_MS).data() for _ in range(2)], [b"1", b"2"])

    def test_ids_that_an_empty_topic_has_not_issued_acknowledge_nothing(self):
        """A client may hold such ids from another cluster, or from before a restore."""
        newest = self.client.create_producer(self.topic + "-other").send(b"").ledger_id()
        options = {"is_read_compacted": True, "initial_position": pulsar.InitialPosition.Earliest}
        for name in ("acknowledge", "acknowledge_cumulative"):
            consumer = self.client.subscribe(self.topic, name, **options)
            for ledger in range(newest, newest + 100):
                getattr(consumer, name)(pulsar.MessageId(-1, ledger, 0))
            consumer.close()
        self.publish([("a", "1")])
        self.compact()
        self.publish([("b", "2")])
        for name in ("acknowledge", "acknowledge_cumulative"):
            with self.subTest(name):
                self.assertEqual(self.client.subscribe(self.topic, name, **options).receive(PATIENCE_MS).data(), b"1")

    def test_skipping_a_message_does_not_discard_the_compacted_ledger(self):
        self.publish([(key, "1") for key in "abc"], batching_enabled=False)
        self.compact()
        self.check(204, "DELETE", f"{self.path}/truncate")
        self.publish([("d", "1"), ("e", "1")], batching_enabled=False)
        route = f"{self.path}/subscription/s"
        options = {"is_read_compacted": True, "initial_position": pulsar.InitialPosition.Earliest}
        self.client.subscribe(self.topic, "s", **options).close()
        self.assertIn("compacted ledger", self.check(412, "POST", f"{route}/skipMessages/1")["reason"])
        self.assertFalse(self.check(200, "GET", f"{route}/countMessages")["complete"])
        consumer = self.client.subscribe(self.topic, "s", **options)
        messages = [consumer.receive(PATIENCE_MS) for _ in range(4)]
        self.assertEqual([message.partition_key() for message in messages], list("abcd"))
        consumer.acknowledge_cumulative(messages[-1])
        consumer.close()
        self.wait(lambda: self.check(200, "GET", f"{route}/countMessages")["complete"], "it has not reached the log")
        self.assertEqual(self.check(200, "POST", f"{route}/skipMessages/2"), {"messages": 1, "complete": True})

    def acknowledge(self, ledger, message):
        """Acknowledges on __compaction as `pulsar compact-topic` does after it has written the ledger."""
        host, port = self.server.url.removeprefix("pulsar://").split(":")
        with socket.create_connection((host, int(port))) as peer:
            peer.sendall(CONNECT + frame(SUBSCRIBE, f1=self.topic.encode(), f2=b"__compaction", f3=0, f4=1, f5=1, f8=1,
                                         f11=1, f13=1))
            read_command(peer, SUCCESS)
            peer.sendall(frame(ACK, f1=1, f2=1, f3=fields(f1=message.ledger_id(), f2=message.entry_id()),
                               f5=fields(f1=b"CompactedTopicLedger", f2=ledger), f8=2))
            return read_command(peer, ACK_RESPONSE)

    def compacted_ledger(self):
        return self.check(200, "GET", f"{self.path}/internalStats")["compactedLedger"]["ledgerId"]

    def test_the_ledger_of_an_external_compactor_is_used(self):
        self.publish([("a", "1"), ("b", "1"), ("a", "2")])
        self.compact()
        expected = self.read()
        last = self.client.create_producer(self.topic).send(b"", partition_key="y")
        self.assertNotIn(4, self.acknowledge(self.compacted_ledger(), last))
        self.assertEqual(self.read(), expected)

    def test_a_ledger_of_another_topic_is_neither_read_nor_closed_nor_deleted(self):
        writer = self.client.create_producer(self.topic)
        written = writer.send(b"1", partition_key="a").ledger_id()
        self.compact()
        compacted, other = self.compacted_ledger(), (self.topic, self.path)
        self.setUp()
        last = self.client.create_producer(self.topic).send(b"2", partition_key="x")
        for ledger in (compacted, written):
            self.assertIn(4, self.acknowledge(ledger, last))
            self.assertEqual(self.read(), [("x", "2")])
        self.check(204, "DELETE", f"{self.path}/subscription/__compaction?force=true")
        self.assertEqual(writer.send(b"3", partition_key="b").ledger_id(), written)
        self.topic, self.path = other
        self.check(204, "PUT", f"{self.path}/unload")
        self.assertEqual(self.compacted_ledger(), compacted)

    def test_nothing_is_lost_with_an_external_ledger_that_does_not_exist(self):
        producer = self.client.create_producer(self.topic)
        last = producer.send(b"1", partition_key="x")
        self.acknowledge(1 << 40, last)
        self.wait(lambda: self.check(200, "GET", f"{self.path}/compaction")["status"] == "ERROR", "it does not fail")
        cursor = self.check(200, "GET", f"{self.path}/internalStats")["cursors"]["__compaction"]
        self.assertEqual(cursor["numberOfEntriesSinceFirstNotAckedMessage"], 1)
        self.assertEqual(self.read(), [("x", "1")])

    def ledgers(self):
        return [ledger["ledgerId"] for ledger in self.check(200, "GET", f"{self.path}/internalStats")["ledgers"]]

    def test_no_replaced_value_comes_back_from_before_deleted_ledgers(self):
        self.check(204, "PUT", f"namespaces/public/{self.name}")
        self.check(204, "PUT", f"namespaces/public/{self.name}/compactionThreshold", 0)
        self.topic, self.path = f"persistent://public/{self.name}/t", f"persistent/public/{self.name}/t"
        consumer = self.client.subscribe(self.topic, "s", pulsar.ConsumerType.Shared)
        pairs = [("job", "old"), ("price", "1"), *[("x", "-")] * 8, ("price", "2"), *[("x", "-")] * 24]
        self.publish(pairs)
        old, *others = [consumer.receive(PATIENCE_MS) for _ in pairs]
        for message in others:
            consumer.acknowledge(message)
        self.wait(lambda: len(self.ledgers()) == 3, "the second ledger stays")
        self.check(204, "PUT", f"{self.path}/unload")

        self.assertIn("Acknowledge or skip", self.try_to_compact()["lastError"])
        self.assertEqual(consumer.receive(PATIENCE_MS).message_id(), old.message_id())
        self.check(204, "POST", f"{self.path}/retention", {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1})
        consumer.acknowledge(old)
        self.wait(lambda: self.try_to_compact()["status"] == "SUCCESS", "it fails for ever")
        self.assertEqual(self.read(), [("x", "-")])

    def test_the_threshold_starts_it(self):
        self.publish([("a", "0")])
        self.check(204, "POST", f"{self.path}/compactionThreshold", 1000)
        self.publish([("a", f"{i} " * 100) for i in range(20)])
        self.wait(lambda: self.check(200, "GET", f"{self.path}/stats")["compaction"]["lastCompactionSucceedTimestamp"],
                  "the threshold does nothing")
        self.assertLess(len(self.read()), 21)
        _, metrics = self.ask("GET", "/metrics")
        self.assertRegex(metrics, rf'pulsar_compaction_succeed_count{{[^}}]*{self.name}"}} [1-9]')
        ledger = self.check(200, "GET", f"{self.path}/internalStats")["compactedLedger"]
        self.assertGreater(ledger["entries"], 0)
        self.assertGreater(ledger["size"], 0)


if __name__ == "__main__":
    unittest.main()
