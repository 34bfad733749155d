"""A queue that counts its messages again shows no partial count, and locks no application out.

Each test holds the count up by taking an offloaded ledger out of the store for a while."""

import contextlib
import signal
import socket
import tempfile
import time
import urllib.error
from pathlib import Path
from urllib.request import urlopen

from tests.interop.amqp.test_amqp_rivals import SIZE, Rival, bodies
from tests.interop.storage.test_offload import on_bookies
from tests.interop.support.amqp_servers import AmqpCase
from tests.interop.support.amqp_wire import PATIENCE_S
from tests.interop.support.servers import wait_until

TOTAL = 21
PARTIAL_COUNTS = {"messages", "messages_ready", "messages_delayed", "message_bytes", "message_bytes_ready"}


class Recounts(AmqpCase):
    management = True

    @classmethod
    def setUpClass(cls):
        cls.store = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="offloaded-")))
        cls.config = ("managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{cls.store}",
                      "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "managedLedgerOffloadDeletionLagMs=0",
                      "retentionCheckIntervalInSeconds=1", "geminga.amqpGraceMs=1000",
                      "geminga.amqpStatisticsIntervalMs=200")
        super().setUpClass()

    def admin(self, method, path, body=None):
        return self.server.ask(method, f"persistent/public/default/amqp.{self.queue}/{path}", body)

    def batch_send(self, items):
        with socket.create_connection(("127.0.0.1", self.server.port), PATIENCE_S) as peer:
            Rival(peer, f"persistent://public/default/amqp.{self.queue}").send_batch(items)

    def fill(self, arguments):
        """Two offloaded ledgers with a batch of ten each, and then one message."""
        channel = self.channel()
        channel.declare(self.queue, arguments)
        self.admin("PUT", "properties", {"queue.mode": "false"})
        for first, end in (0, 10), (10, 20), (20, TOTAL):
            self.batch_send(bodies(first, end))
            wait_until("the batch is counted", lambda end=end: channel.count(self.queue) == end)
            if end < TOTAL:
                self.admin("PUT", "unload")
        self.ledgers = [ledger["ledgerId"] for ledger in self.admin("GET", "internalStats")["ledgers"]]
        wait_until("only the store has the batches", lambda: not on_bookies(self.server.meta, self.ledgers[:2]))

    @contextlib.contextmanager
    def second_batch_unreadable(self):
        """Renames, so that the broker never reads half an object."""
        aside = Path(self.enterContext(tempfile.TemporaryDirectory()))
        objects = list(self.store.rglob(f"*-ledger-{self.ledgers[1]}"))
        self.assertTrue(objects)
        for path in objects:
            path.rename(aside / path.name)
        try:
            yield
        finally:
            for path in objects:
                (aside / path.name).rename(path)

    def await_answer(self, path):
        """The management API answers 503 while it does not know its brokers, or a queue's count."""
        def answer():
            try:
                return [self.server.manage("GET", path)]
            except urllib.error.HTTPError as error:
                with error:
                    self.assertEqual(error.code, 503)
                return None
        return wait_until(f"{path} is answered", answer)[0]

    def crash(self):
        self.server.restart(signal.SIGKILL)
        self.await_answer("connections")

    def linger(self):
        """Lets the grace time pass, and the wait for a calm queue. A shorter time only hides faults."""
        time.sleep(3.5)

    def answer_after_crash(self, name, **fields):
        self.fill({"x-max-length": 100})
        with self.second_batch_unreadable():
            self.crash()
            channel = self.channel()
            channel.send(name, queue=self.queue, **fields)
            self.linger()
        return channel.expect(f"{name}-ok")

    def test_a_declare_has_the_whole_count(self):
        self.assertEqual(self.answer_after_crash("queue.declare", passive=True).messages, TOTAL)

    def test_a_get_has_the_whole_count(self):
        self.assertEqual(self.answer_after_crash("basic.get").messages, TOTAL - 1)

    def test_a_purge_has_the_whole_count(self):
        self.assertEqual(self.answer_after_crash("queue.purge").messages, TOTAL)

    def test_a_delete_has_the_whole_count(self):
        self.assertEqual(self.answer_after_crash("queue.delete").messages, TOTAL)

    def hold(self, count):
        holder = self.channel()
        self.assertEqual([holder.get(self.queue).body for _ in range(count)], bodies(0, count))

    def test_held_messages_of_an_uncounted_batch_do_not_make_the_queue_look_empty(self):
        self.fill({"x-max-length-bytes": 100 * SIZE})
        self.hold(15)
        channel = self.channel()
        with self.second_batch_unreadable():
            self.admin("PUT", "unload")
            channel.send("queue.declare", queue=self.queue, passive=True)
            self.linger()
        self.assertEqual(channel.expect("queue.declare-ok").messages, TOTAL - 15)

    def test_an_estimate_for_offloaded_batches_is_marked_and_is_not_zero(self):
        self.fill({})
        self.crash()
        channel = self.channel()
        self.assertIs(self.await_answer(f"queues/%2F/{self.queue}").get("messages_estimated"), True)
        for _ in range(TOTAL - 1):
            self.assertGreater(channel.get(self.queue).messages, 0)
            self.assertGreater(channel.count(self.queue), 0)

    def test_a_consumer_gets_nothing_that_the_limit_drops(self):
        self.fill({"x-max-length": 100})
        self.server.manage("PUT", f"policies/%2F/{self.queue}",
                           {"pattern": self.queue, "definition": {"max-length-bytes": 100 * SIZE}})
        with self.second_batch_unreadable():
            self.crash()
            channel = self.channel(confirms=True)
            for body in bodies(TOTAL, 105):
                channel.publish("", self.queue, body)
            self.assertEqual(channel.wait_confirms(), [])
            channel.consume(self.queue, no_ack=True)
            self.linger()
        self.assertEqual(channel.receive().body, *bodies(5, 6))

    def gauge(self, name):
        with urlopen(f"http://127.0.0.1:{self.server.http_port}/metrics", timeout=PATIENCE_S) as answer:
            lines = answer.read().decode().splitlines()
        return next((int(line.split()[-1]) for line in lines
                     if line.startswith(f"geminga_amqp_queue_{name}{{") and self.queue in line), None)

    def test_lists_sums_and_metrics_omit_the_count_until_it_is_an_estimate(self):
        def shows_the_estimate():
            (row,) = [row for row in self.server.manage("GET", "queues") if row["name"] == self.queue]
            if row["state"] == "counting":
                self.assertEqual(PARTIAL_COUNTS & set(row), set())
            else:
                self.assertEqual((row["messages"], row["message_bytes"], row["messages_estimated"]),
                                 (TOTAL, TOTAL * SIZE, True))
            for sums in self.server.manage("GET", "overview")["queue_totals"], self.server.manage("GET", "vhosts/%2F"):
                self.assertIn(sums.get("messages"), (None, TOTAL))
            self.assertIn(self.gauge("messages_ready"), (None, TOTAL))
            try:
                self.assertEqual(self.server.manage("GET", path)["messages"], TOTAL)
                found = self.server.manage("GET", f"queues/%2F?page=1&use_regex=true&name={self.queue}")
                self.assertEqual([item["messages"] for item in found["items"]], [TOTAL])
            except urllib.error.HTTPError as error:
                with error:
                    self.assertEqual(error.code, 503)
            return row["state"] == "running"

        path = f"queues/%2F/{self.queue}"
        for other in self.server.manage("GET", "queues"):
            self.channel().call("queue.delete", queue=other["name"])
        self.fill({"x-max-length": 100})
        with self.second_batch_unreadable():
            self.crash()
            wait_until("the queue shows an estimate", shows_the_estimate)
            wait_until("the metric is back", lambda: self.gauge("messages_ready") == TOTAL)
        wait_until("the count is exact", lambda: "messages_estimated" not in self.server.manage("GET", path))
        self.assertEqual(self.server.manage("GET", path)["messages"], TOTAL)

    def test_an_application_starts_on_a_queue_that_cannot_be_counted(self):
        self.fill({"x-max-length": 100})
        with self.second_batch_unreadable():
            self.crash()
            channel = self.channel()
            channel.send("queue.declare", queue=self.queue, passive=True, nowait=True)
            self.assertEqual(channel.declare(self.queue, {"x-max-length": 100}).messages, TOTAL)
            first = channel.get(self.queue)
            self.assertEqual((first.body, first.messages), (*bodies(0, 1), TOTAL - 1))
            channel.consume(self.queue)
            self.assertEqual([channel.receive().body for _ in range(9)], bodies(1, 10))
            self.assertEqual(self.channel().call("queue.delete", queue=self.queue).messages, TOTAL - 10)
        with self.refused(404):
            self.channel().count(self.queue)
