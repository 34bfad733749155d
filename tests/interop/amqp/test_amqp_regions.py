"""Stored queues and their topology in two regions that replicate to each other."""

import signal
import tempfile
import time
import unittest
import urllib.error

import pulsar

from tests.interop.storage.test_offload import on_bookies
from tests.interop.support.amqp_servers import AmqpStandalone
from tests.interop.support.amqp_wire import Closed, unique
from tests.interop.support.region_pair import QUIET
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import wait_until

CONFIG = ["replicatedSubscriptionsSnapshotFrequencyMillis=100", "geminga.amqpGraceMs=1000"]


def numbered(count, first=0):
    return [b"%d" % number for number in range(first, first + count)]


class RegionsCase(unittest.TestCase):
    config = tuple(CONFIG)

    @classmethod
    def setUpClass(cls):
        cls.east, cls.west = cls.both = [cls.enterClassContext(AmqpStandalone(cls.config, name, management=True))
                                         for name in ("east", "west")]
        introduce(cls.both)
        replicate(cls.both)

    def setUp(self):
        self.queue, self.exchange, self.vhost = unique(), unique("x"), "/"

    def new_vhost(self):
        self.vhost = unique("n")
        for region in self.both:
            region.ask("PUT", f"namespaces/public/{self.vhost}", {"replication_clusters": [region.name]})
        return f"public/{self.vhost}"

    def channel(self, region):
        return self.enterContext(region.connect(vhost=self.vhost)).channel(confirms=True)

    def publish(self, channel, bodies, exchange="", key=None, **properties):
        for body in bodies:
            channel.publish(exchange, self.queue if key is None else key, body, **properties)
        self.assertEqual(channel.wait_confirms(), [])

    def count(self, region, queue=None):
        """None if the queue is missing."""
        with region.connect(vhost=self.vhost) as connection:
            try:
                return connection.channel().count(queue or self.queue)
            except Closed as closed:
                self.assertEqual(closed.code, 404)
                return None

    def await_count(self, region, count, queue=None):
        wait_until(f"{region.name} has {count} messages", lambda: self.count(region, queue) == count)

    def bodies(self, region, queue=None):
        return [message.body for message in self.channel(region).drain(queue or self.queue)]

    def names(self, region, what):
        try:
            return [row["name"] for row in region.manage("GET", f"{what}/%2F")]
        except urllib.error.HTTPError as error:
            error.close()
            return []


class Regions(RegionsCase):
    def limit(self, queue, definition):
        """Sets a short time once the test is ready for it. As an argument it could pass before the next request."""
        vhost = self.vhost.replace("/", "%2F")
        self.east.manage("PUT", f"policies/{vhost}/{queue}", {"pattern": queue, "definition": definition})
        for region in self.both:
            wait_until(f"the policy applies in {region.name}",
                       lambda region=region: region.manage("GET", f"queues/{vhost}/{queue}").get("policy") == queue)

    def test_a_queue_goes_on_in_the_other_region_with_its_bindings_and_acknowledgements(self):
        east = self.channel(self.east)
        east.declare(self.queue)
        east.bind(self.queue, east.declare_exchange(self.exchange, "topic"), "a.#")
        self.east.manage("PUT", f"policies/%2F/{self.queue}",
                         {"pattern": self.queue, "definition": {"max-length": 1000}})
        self.publish(east, numbered(100), self.exchange, "a.b")
        self.await_count(self.west, 100)
        held = [east.get(self.queue) for _ in range(60)]
        for message in held[1:]:
            east.ack(message.tag)
        self.await_count(self.west, 41)
        wait_until("the policy arrives", lambda: self.queue in self.names(self.west, "policies"))
        wait_until("the binding arrives",
                   lambda: len(self.west.manage("GET", f"queues/%2F/{self.queue}/bindings")) == 2)
        self.east.end(signal.SIGKILL)
        west = self.channel(self.west)
        self.publish(west, [b"later"], self.exchange, "a.c")
        messages = west.drain(self.queue)
        self.east.start()
        self.assertEqual([message.body for message in messages], [b"0", *numbered(40, 60), b"later"])
        self.assertEqual([message.redelivered for message in messages], [True] * 41 + [False])
        self.await_count(self.east, 0)

    def test_queues_of_one_name_are_merged_with_their_waiting_messages(self):
        space = self.new_vhost()
        for region, first in (self.east, 0), (self.west, 100):
            channel = self.channel(region)
            channel.declare(self.queue)
            self.publish(channel, numbered(20, first))
            self.assertEqual(channel.get(self.queue, no_ack=True).body, b"%d" % first)
            channel.close()
        replicate(self.both, space)
        for region in self.both:
            self.await_count(region, 38)
        self.assertEqual(self.bodies(self.east), numbered(19, 1) + numbered(19, 101))
        self.await_count(self.west, 0)
        self.channel(self.west).call("queue.delete", queue=self.queue)
        self.await_count(self.east, None)

    def test_a_queue_that_is_declared_again_has_only_its_own_messages(self):
        east = self.channel(self.east)
        for round_number, arguments in enumerate((None, None, {"x-max-priority": 3})):
            east.call("queue.delete", queue=self.queue)
            east.declare(self.queue, arguments)
            self.publish(east, numbered(5 + round_number, 100 * round_number))
            self.await_count(self.west, 5 + round_number)
        self.assertEqual(self.bodies(self.west), numbered(7, 200))
        self.publish(east, numbered(3))
        self.await_count(self.west, 3)
        east.call("queue.purge", queue=self.queue)
        self.await_count(self.west, 0)
        east.call("queue.delete", queue=self.queue)
        for region in self.both:
            wait_until("no topic is left", lambda region=region: not any(
                self.queue in name for name in region.ask("GET", "persistent/public/default")))

    def test_only_the_region_of_a_message_makes_its_dead_letter(self):
        dead, east = unique(), self.channel(self.east)
        route = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead}
        east.declare(dead)
        east.declare(self.queue, {"x-max-length": 5, **route})
        self.await_count(self.west, 0)
        self.await_count(self.west, 0, dead)
        self.publish(east, [b"held"])
        held = east.get(self.queue)
        self.limit(self.queue, {"message-ttl": 1000})
        self.publish(east, numbered(10))
        self.publish(self.channel(self.west), numbered(10, 10))
        for region in self.both:
            self.await_count(region, 20, dead)
        east.ack(held.tag)
        wait_until("west lets go", lambda: not self.west.manage("GET", f"queues/%2F/{self.queue}")["messages"])
        self.assertEqual(sorted(self.bodies(self.west, dead), key=int), numbered(20))

    def test_a_delayed_message_waits_in_both_regions(self):
        east = self.channel(self.east)
        east.declare(self.queue)
        east.declare_exchange(self.exchange, "x-delayed-message", {"x-delayed-type": "fanout"})
        east.bind(self.queue, self.exchange)
        self.publish(east, [b"late"], self.exchange, headers={"x-delay": 3600000})
        self.publish(east, [b"soon"], self.exchange, headers={"x-delay": 200})
        self.await_count(self.west, 1)
        self.assertEqual(self.bodies(self.west), [b"soon"])
        self.await_count(self.east, 0)

    def test_a_key_has_the_same_queue_in_both_regions(self):
        east, queues = self.channel(self.east), (self.queue, unique())
        east.declare_exchange(self.exchange, "x-consistent-hash")
        for queue in queues:
            east.bind(east.declare(queue).queue, self.exchange, "1")
        wait_until("west has the bindings", lambda: 2 == sum(
            row["source"] == self.exchange for row in self.west.manage("GET", "bindings/%2F")))
        for region in self.both:
            channel = self.channel(region)
            for key in numbered(20):
                self.publish(channel, [key], self.exchange, key.decode())
        wait_until("east has all", lambda: sum(self.count(self.east, queue) for queue in queues) == 40)
        self.assertFalse(set(self.bodies(self.east, queues[0])) & set(self.bodies(self.east, queues[1])))

    def test_a_queue_deletes_itself_only_when_no_region_uses_it(self):
        east, expiring = self.channel(self.east), unique()
        east.declare(self.queue, auto_delete=True)
        east.declare(expiring)
        consumers = [east.consume(queue) for queue in (self.queue, expiring)]
        self.await_count(self.west, 0)
        self.await_count(self.west, 0, expiring)
        self.limit(expiring, {"expires": 200})
        west = self.channel(self.west)
        west.cancel(west.consume(self.queue))
        time.sleep(1)
        for region in self.both:
            self.assertLessEqual({self.queue, expiring}, set(self.names(region, "queues")))
        for consumer in consumers:
            east.cancel(consumer)
        for region in self.both:
            wait_until("both are gone",
                       lambda region=region: not {self.queue, expiring} & set(self.names(region, "queues")))

    def test_a_queue_takes_each_message_of_its_pulsar_topic_once(self):
        topic, east = unique("t"), self.channel(self.east)
        east.declare(self.queue, {"x-pulsar-topic": topic})
        self.await_count(self.west, 0)
        for region, first in (self.east, 0), (self.west, 10):
            client = pulsar.Client(region.url, logger=QUIET)
            self.addCleanup(client.close)
            producer = client.create_producer(topic, batching_enabled=False)
            for body in numbered(10, first):
                producer.send(body)
        self.publish(east, numbered(10, 20))
        for region in self.both:
            wait_until("the feed has read all", lambda region=region: [
                (stats["msgInCounter"] >= 30, feed["msgBacklog"])
                for stats in [region.ask("GET", f"persistent/public/default/{topic}/stats")]
                for feed in stats["subscriptions"].values()] == [(True, 0)])
            self.await_count(region, 30)
        self.assertEqual(sorted(self.bodies(self.east), key=int), numbered(30))
        self.await_count(self.west, 0)

    def test_what_stays_local_is_refused_or_reported(self):
        east, passing = self.channel(self.east), unique()
        east.declare(passing, durable=False, auto_delete=True)
        east.declare(self.queue)
        path = f"persistent/public/default/amqp.{self.queue}/replication"
        self.east.ask("POST", path, ["east", "west"])
        with self.assertRaises(urllib.error.HTTPError) as refused:
            self.east.ask("POST", path, ["east"])
        with refused.exception as error:
            self.assertIn(b"geminga.amqpQueues", error.read())
        self.await_count(self.west, 0)
        self.assertIsNone(self.count(self.west, passing))


class Offloaded(RegionsCase):
    @classmethod
    def setUpClass(cls):
        store = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="offloaded-"))
        cls.config = (*CONFIG, "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{store}",
                      "managedLedgerOffloadDeletionLagMs=0", "retentionCheckIntervalInSeconds=1")
        super().setUpClass()

    def admin(self, method, verb, *body):
        return self.east.ask(method, f"persistent/public/default/amqp.{self.queue}/{verb}", *body)

    def stats(self):
        return self.admin("GET", "internalStats")

    def offload(self, east, count):
        """Offloads the queue's `count` messages, behind which it publishes one more."""
        self.admin("PUT", "unload")
        self.publish(east, numbered(1, count))
        self.await_count(self.west, count + 1)
        ledgers = [row["ledgerId"] for row in self.stats()["ledgers"]]
        self.admin("PUT", "offload", {"ledgerId": ledgers[-1], "entryId": 0})
        wait_until("only the store has the first ledger", lambda: not on_bookies(self.east.meta, ledgers[:1]))
        self.admin("PUT", "unload")

    def test_markers_behind_offloaded_messages_are_not_counted(self):
        east = self.channel(self.east)
        east.declare(self.queue)
        east.declare_exchange(self.exchange, "x-delayed-message", {"x-delayed-type": "fanout"})
        east.bind(self.queue, self.exchange)
        # With a delayed message each load counts from the start.
        self.publish(east, [b"late"], self.exchange, headers={"x-delay": 3600000})
        self.publish(east, numbered(100))
        self.offload(east, 100)
        entries = self.stats()["numberOfEntries"]
        self.publish(east, [b"101"])
        wait_until("markers follow", lambda: self.stats()["numberOfEntries"] > entries + 2)
        self.assertEqual(east.get(self.queue, no_ack=True).body, b"0")
        self.await_count(self.east, 101)
        self.assertEqual(self.bodies(self.east), numbered(101, 1))

    def test_a_large_backlog_is_not_downloaded_for_its_count(self):
        east = self.channel(self.east)
        east.declare(self.queue)
        self.publish(east, [body.ljust(80 << 10) for body in numbered(1000)])
        self.offload(east, 1000)
        self.assertIsNotNone(east.get(self.queue, no_ack=True))
        self.await_count(self.west, 1000)
        metric = "brk_ledgeroffloader_read_bytes_total"
        before = self.east.metric(metric)
        self.admin("POST", "subscription/amqp/resetcursor/0")
        self.publish(east, [b"1001"])
        ledger = self.stats()["ledgers"][-1]["ledgerId"]
        wait_until("a new marker is acknowledged",
                   lambda: f"..{ledger}:" in self.stats()["cursors"]["amqp"]["individuallyDeletedMessages"])
        self.assertLess(self.east.metric(metric) - before, 32 << 20)
        # The first message was consumed, and west's position may undo its return.
        self.assertIn([body.rstrip() for body in self.bodies(self.east)], (numbered(1002), numbered(1001, 1)))
        self.await_count(self.east, 0)
