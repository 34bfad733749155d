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
from tests.interop.support.regions import STANDSTILL, introduce, replicate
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


class PromotionCase(RegionsCase):
    def promote_before_a_letter_arrives(self, earlier_targets):
        space, dead, witness = self.new_vhost(), unique(), unique()
        replicate(self.both, space)
        self.east.ask("POST", f"namespaces/{space}/standby/enable?to=east")
        east = self.channel(self.east)
        east.declare(dead)
        east.declare(witness)
        east.declare_exchange(self.exchange, "direct")
        east.declare(self.queue, {"x-dead-letter-exchange": self.exchange})
        east.bind(self.queue, "amq.direct", "earlier")
        east.bind(dead, self.exchange, self.queue)
        for number in range(earlier_targets):
            east.declare(f"earlier{number}")
            east.bind(f"earlier{number}", self.exchange, "earlier")
        self.publish(east, [b"earlier"], "amq.direct", "earlier")
        east.reject(east.get(self.queue).tag, requeue=False)
        for number in range(earlier_targets):
            self.await_count(self.west, 1, f"earlier{number}")
        self.await_count(self.west, 0)
        self.east.ask("POST", f"persistent/{space}/amqp.{dead}/replicatorDispatchRate", STANDSTILL)
        self.publish(east, [b"first"], key=dead)
        self.publish(east, [b"dies"])
        self.publish(east, numbered(10), key=witness)
        for queue, count in (self.queue, 1), (witness, 10):
            self.await_count(self.west, count, queue)
        east.reject(east.get(self.queue).tag, requeue=False)
        self.await_count(self.east, 2, dead)
        for left in reversed(range(10)):
            east.ack(east.get(witness).tag)
            self.await_count(self.west, left, witness)
        self.west.ask("POST", f"namespaces/{space}/standby/promote?force=true")
        wait_until("it is in a queue", lambda: b"dies" in self.bodies(self.west) or (
            self.count(self.west, dead) and b"dies" in self.bodies(self.west, dead)))


class Regions(PromotionCase):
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

    def test_the_active_region_keeps_a_queue_that_the_other_one_has_deleted(self):
        space = self.new_vhost()
        replicate(self.both, space)
        self.east.ask("POST", f"namespaces/{space}/standby/enable?to=east")
        east = self.channel(self.east)
        east.declare(self.queue)
        self.publish(east, numbered(2))
        self.await_count(self.west, 2)
        self.channel(self.west).call("queue.delete", queue=self.queue)
        wait_until("the queue is back", lambda: self.count(self.west) is not None)
        self.publish(east, [b"later"])
        wait_until("it gets messages again", lambda: self.count(self.west))
        self.assertEqual(self.count(self.east), 3)

    def test_a_promoted_region_has_a_message_whose_dead_letter_had_not_arrived(self):
        self.promote_before_a_letter_arrives(0)

    def make_unreplicated_dead_letter(self, arguments, **flags):
        """Then the queue's only consumer leaves. Returns the path of the target's topic."""
        space, dead = self.new_vhost(), unique()
        replicate(self.both, space)
        self.east.ask("POST", f"namespaces/{space}/standby/enable?to=east")
        east, target = self.channel(self.east), f"persistent/{space}/amqp.{dead}"
        east.declare(dead)
        east.declare(self.queue, {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead, **arguments},
                     **flags)
        consumer = east.consume(self.queue)
        self.east.ask("POST", f"{target}/replicatorDispatchRate", STANDSTILL)
        self.publish(east, [b"first"], key=dead)
        self.publish(east, [b"dies"])
        self.await_count(self.west, 1)
        east.reject(east.receive().tag, requeue=False)
        self.await_count(self.east, 2, dead)
        east.cancel(consumer)
        return target

    def has_queue(self, region, queue):
        """Unlike a passive declare, this does not count as a use."""
        return any(row["name"] == queue for row in region.manage("GET", f"queues/{self.vhost}"))

    def test_a_queue_expires_only_after_the_standby_has_its_dead_letters(self):
        self.make_unreplicated_dead_letter({"x-expires": 2000})
        self.channel(self.east).declare("witness", {"x-expires": 4000})
        wait_until("a later queue expires", lambda: not self.has_queue(self.east, "witness"))
        self.assertTrue(self.has_queue(self.east, self.queue))
        self.assertEqual(self.bodies(self.west), [b"dies"])
        self.channel(self.east).call("queue.delete", queue=self.queue)
        self.await_count(self.west, None)

    def test_an_auto_delete_follows_when_the_standby_has_the_dead_letters(self):
        target = self.make_unreplicated_dead_letter({}, auto_delete=True)
        self.assertTrue(self.has_queue(self.east, self.queue))
        self.east.ask("DELETE", f"{target}/replicatorDispatchRate")
        self.east.ask("PUT", f"{target}/unload")
        wait_until("it is deleted", lambda: not any(self.has_queue(region, self.queue) for region in self.both))

    def test_a_queue_that_the_standby_has_never_seen_expires_while_that_is_away(self):
        self.make_unreplicated_dead_letter({})
        self.west.end(signal.SIGKILL)
        self.addCleanup(self.west.start)
        east = self.channel(self.east)
        east.declare("delay", {"x-expires": 2000, "x-message-ttl": 1, "x-dead-letter-exchange": "",
                               "x-dead-letter-routing-key": self.queue})
        self.publish(east, [b"due"], key="delay")
        self.await_count(self.east, 1)
        wait_until("it expires", lambda: not self.has_queue(self.east, "delay"))

    def test_a_standby_refuses_publishes_and_acts_only_when_it_is_active(self):
        space, dead = self.new_vhost(), unique()
        replicate(self.both, space)
        self.east.ask("POST", f"namespaces/{space}/standby/enable?to=east")
        east = self.channel(self.east)
        east.declare(dead)
        east.declare(self.queue, {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead})
        self.publish(east, numbered(3), key=dead)
        self.publish(east, [b"held"])
        east.get(self.queue)
        east.ack(east.get(dead).tag)
        self.await_count(self.west, 1)
        self.limit(self.queue, {"message-ttl": 300})
        with self.assertRaises(Closed) as refused:
            self.publish(self.channel(self.west), [b"refused"])
        self.assertEqual(refused.exception.code, 320)
        self.assertIn("publish in cluster 'east'", refused.exception.text)
        time.sleep(0.5)
        self.assertEqual(self.count(self.west), 1)
        self.east.ask("POST", f"namespaces/{space}/standby/switch?to=west")
        self.await_count(self.west, 0)
        self.await_count(self.west, 3, dead)
        self.assertEqual(self.bodies(self.west, dead), [b"1", b"2", b"held"])


class ManyTargets(PromotionCase):
    """Each replicated queue has work at every snapshot interval, even when it is idle. At CONFIG's interval these
    queues would saturate a server under ThreadSanitizer."""

    config = ()

    def test_a_promoted_region_has_a_message_whose_dead_letter_went_to_the_101st_queue(self):
        self.promote_before_a_letter_arrives(100)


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
