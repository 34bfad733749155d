"""Delayed messages with Pulsar's official Python client."""

import random
import re
import signal
import subprocess
import time
import unittest
import urllib.request
import uuid

import pulsar

from tests.interop.listeners.test_pulsar_python import PATIENCE_MS, PulsarCase, Standalone
from tests.interop.support.servers import program

MANY = 50100  # more than are kept in memory
SOON = 50


def now_ms():
    return int(time.time() * 1000)


class Delayed(PulsarCase):
    def test_only_shared_subscriptions_delay_messages(self):
        shared = self.subscribe(pulsar.ConsumerType.Shared)
        keyed = self.subscribe(pulsar.ConsumerType.KeyShared, name="k")
        alone = self.subscribe(name="e")
        producer = self.client.create_producer(self.topic)
        due = now_ms() + 1500
        producer.send(b"0", deliver_at=due)
        producer.send(b"1")
        self.assertEqual(self.numbers(alone, 2), [0, 1])
        for consumer in (shared, keyed):
            self.assertEqual(set(self.numbers(consumer, 2)), {0, 1})
            self.assertGreater(now_ms(), due - 500)  # clocks are set now and then
        producer.close()


class OwnServerCase(unittest.TestCase):
    def setUp(self):
        # On a cluster (Standalone.cluster), a new server still has the topics of earlier tests.
        self.topic = f"delays-{uuid.uuid4()}"


class Scattered(OwnServerCase):
    def test_messages_that_are_due_in_random_order_share_reads_from_the_disk(self):
        count = 8000
        server = Standalone(["dbStorage_readAheadCacheMaxSizeMb=1"])
        self.addCleanup(server.folder.cleanup)
        server.start()
        self.addCleanup(server.end, signal.SIGTERM)
        client = pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        client.subscribe(self.topic, "s", consumer_type=pulsar.ConsumerType.Shared).close()
        producer = client.create_producer(self.topic, block_if_queue_full=True, batching_enabled=False)
        draws, start = random.Random(1), now_ms() + 3000
        for i in range(count):
            producer.send_async(b"%d " % i + draws.randbytes(100).hex().encode() * 3, None,
                                deliver_at=start + draws.randrange(2000))
        producer.flush()
        producer.close()
        server.end(signal.SIGTERM)  # empties the caches
        server.start()
        consumer = client.subscribe(self.topic, "s", consumer_type=pulsar.ConsumerType.Shared)
        messages = [consumer.receive(PATIENCE_MS) for _ in range(count)]
        self.assertEqual(len({str(message.message_id()) for message in messages}), count, "an entry came twice")
        self.assertEqual(sorted(int(message.data().split()[0]) for message in messages), list(range(count)))
        if server.cluster:  # its bookies keep their caches, and have the metric
            return
        with urllib.request.urlopen(f"http://127.0.0.1:{server.http_port}/metrics") as answer:
            reads = re.search(r"^bookie_read_cache_misses_count\S* (\d+)", answer.read().decode(), re.M)
        self.assertLess(int(reads[1]), count / 4)


class Restarting(OwnServerCase):
    """What is delayed is known after a restart, without reading the messages."""

    def wait_for_log(self, server, words):
        end = time.monotonic() + 3 * PATIENCE_MS / 1000
        while time.monotonic() < end:
            with open(f"{server.folder.name}/log", errors="replace") as log:
                if found := re.search(words, log.read()):
                    return found
            time.sleep(0.05)
        self.fail(f"the log never says '{words}'")

    def test_delayed_messages_survive_a_restart(self):
        server = Standalone()
        server.start()
        self.addCleanup(server.folder.cleanup)
        client = pulsar.Client(server.url, operation_timeout_seconds=60,
                               logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        consumer = client.subscribe(self.topic, "s", consumer_type=pulsar.ConsumerType.Shared)
        producer = client.create_producer(self.topic, block_if_queue_full=True, batching_enabled=False,
                                          send_timeout_millis=PATIENCE_MS)
        soon, late = now_ms() + 8000, now_ms() + 3600000
        for i in range(MANY):
            is_soon = i % (MANY // SOON) == 0
            producer.send_async(str(i).encode(), None, deliver_at=soon + i % 100 if is_soon else late + i)
        producer.flush()
        self.wait_for_log(server, "delays put away")
        server.end(signal.SIGTERM)
        server.start()
        self.wait_for_log(server, "delays loaded")
        found = set()
        expected = set(range(0, MANY, MANY // SOON))
        while found != expected:
            message = consumer.receive(PATIENCE_MS)
            found.add(int(message.data()))
            self.assertLessEqual(found, expected)
            consumer.acknowledge(message)
        client.close()
        self.assertEqual(server.end(signal.SIGTERM), 0)

    def test_delivery_times_are_read_from_the_topic_if_their_ledger_is_lost(self):
        server = Standalone(["delayedDeliveryMinIndexCountPerBucket=100"])
        server.start()
        self.addCleanup(server.folder.cleanup)
        self.addCleanup(server.end, signal.SIGTERM)
        client = pulsar.Client(server.url, operation_timeout_seconds=60,
                               logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        consumer = client.subscribe(self.topic, "s", consumer_type=pulsar.ConsumerType.Shared)
        producer = client.create_producer(self.topic)
        expected = set(range(0, 250, 10))
        for i in range(250):
            producer.send_async(str(i).encode(), None, deliver_at=now_ms() + (3000 if i in expected else 3600000))
        producer.flush()
        ledger = int(self.wait_for_log(server, r"delays put away .* ledger=(\d+)\n")[1])
        consumer.close()
        producer.close()
        subprocess.run([program(), "zk", "--server", server.meta, "delete", f"/ledgers/00/0000/L{ledger:04}"],
                       check=True)
        server.end(signal.SIGKILL)
        server.start()
        consumer = client.subscribe(self.topic, "s", consumer_type=pulsar.ConsumerType.Shared)
        self.assertEqual({int(consumer.receive(PATIENCE_MS).data()) for _ in expected}, expected)
        self.wait_for_log(server, "delays cannot be read")


if __name__ == "__main__":
    unittest.main()
