"""A region dies, is restored from a backup or is installed anew while another one replicates with it."""

import unittest

import pulsar

from tests.interop.support.region_pair import RegionPair, consume, numbers
from tests.interop.support.regions import replicate
from tests.interop.support.servers import wait_until


def publish_in_ledgers(site, topic, start, count):
    """Five numbers in each of so many ledgers."""
    for first in range(start, start + 5 * count, 5):
        site.publish(topic, range(first, first + 5))
        site.wait_sent(topic)
        site.topic("PUT", topic, "/unload")


def snapshot_count(site, topic):
    """A snapshot's own marker is the only entry that the site does not send. The counters begin when the topic is
    loaded, so a marker from before that is sent only now lowers the count."""
    counts = []

    def is_settled():
        stats = site.stats(topic)
        shown = next(iter(stats["replication"].values()), None)
        if not shown or shown["replicationBacklog"]:
            return False
        counts.append(stats["msgInCounter"] - shown["msgInCount"] - shown["msgOutCount"])
        return True
    wait_until("all markers are sent", is_settled)
    return counts[-1]


def wait_for_snapshot(site, topic, before=0):
    wait_until("a snapshot is complete", lambda: snapshot_count(site, topic) > before)


class Sender(RegionPair):
    def test_new_messages_arrive_once_after_a_restore_and_after_a_new_installation(self):
        self.west.subscribe("t").close()
        publish_in_ledgers(self.east, "t", 0, 1)
        self.east.back_up()
        publish_in_ledgers(self.east, "t", 5, 3)
        self.east.restore()
        publish_in_ledgers(self.east, "t", 20, 2)
        self.east.install_anew(self.west)
        publish_in_ledgers(self.east, "t", 30, 1)
        self.assertEqual(self.west.content("t"), list(range(35)))

    def test_backlog_is_shown_and_sent_without_a_client_after_a_kill_and_an_unload(self):
        topics = [self.namespace(name, is_two_way=False) for name in ("killed", "unloaded")]
        for topic in topics:
            self.west.subscribe(topic).close()
            self.east.publish(topic, [0])
            self.east.wait_sent(topic)
        self.west.kill()
        for topic in topics:
            self.east.publish(topic, [1])
            wait_until("it is logged", lambda topic=topic: self.east.logged(f"is held up topic=persistent://{topic} "))
            self.assertFalse(self.east.replication(topic)["connected"])
            self.assertEqual(self.east.metric("pulsar_replication_connected_count", topic), [0])
        self.east.kill()
        self.east.start()
        self.east.wait_held_up(topics[1], "does not answer")
        wait_until("the other topic is loaded", lambda: self.east.metric("pulsar_replication_backlog", topics[0]))
        self.east.topic("PUT", topics[1], "/unload")
        self.west.start()
        for topic in topics:
            self.assertEqual(numbers(self.west.subscribe(topic), 2), [0, 1])


class Receiver(RegionPair):
    def test_reset_fills_a_restored_region_without_copies_although_later_messages_have_arrived(self):
        for site in (self.east, self.west):
            site.subscribe("filled").close()
        publish_in_ledgers(self.east, "filled", 0, 1)
        self.west.back_up()
        publish_in_ledgers(self.east, "filled", 5, 2)
        self.west.restore()
        publish_in_ledgers(self.east, "filled", 15, 1)
        for _ in range(2):
            self.east.topic("POST", "filled", "/subscription/pulsar.repl.west/resetcursor/0")
            self.east.wait_sent("filled")
        self.assertEqual(self.west.content("filled"), [*range(5), *range(15, 20), *range(5, 15)])

    def test_kill_before_the_first_snapshot_of_deduplication_leaves_no_copies(self):
        for site in (self.east, self.west):
            site.subscribe("young").close()
        self.east.publish("young", range(5))
        self.east.wait_sent("young")
        self.west.kill()
        self.west.start()
        self.east.topic("POST", "young", "/subscription/pulsar.repl.west/resetcursor/0")
        self.east.wait_sent("young")
        self.assertEqual(self.west.content("young"), list(range(5)))

    def test_shadow_topic_is_not_replicated_but_has_what_its_source_receives(self):
        for site in (self.east, self.west):
            site.subscribe("source").close()
            site.topic("PUT", "shadow", body={"PULSAR.SHADOW_SOURCE": "persistent://public/default/source"})
            site.topic("PUT", "source", "/shadowTopics", ["persistent://public/default/shadow"])
        consumer = self.west.subscribe("shadow")
        self.east.publish("source", range(5))
        self.assertEqual(numbers(consumer, 5), list(range(5)))
        self.assertEqual(self.west.stats("shadow")["replication"], {})

    def test_partitions_of_a_shadow_topic_are_not_passed_on(self):
        self.east.topic("PUT", "parts", "/partitions", 2)
        properties = {"PULSAR.SHADOW_SOURCE": "persistent://public/default/parts"}
        for site in (self.east, self.west):
            site.topic("PUT", "shade", "/partitions", {"partitions": 2, "properties": properties})
        for topic in ("parts", "shade"):
            self.east.topic("POST", topic, "/partitions", 3)
        counts = [self.west.topic("GET", topic, "/partitions")["partitions"] for topic in ("parts", "shade")]
        self.assertEqual(counts, [3, 2])

    def test_full_backlog_quota_is_named_and_replication_goes_on_when_it_is_lifted(self):
        topic = self.namespace("quota")
        self.west.subscribe(topic).close()
        self.east.publish(topic, range(100))
        self.east.wait_sent(topic)
        quota = {"limitSize": 100, "policy": "producer_request_hold"}
        self.west.ask("POST", "namespaces/public/quota/backlogQuota", quota)
        self.west.topic("PUT", topic, "/unload")
        self.east.wait_held_up(topic, "quota")
        self.east.publish(topic, [100])
        self.west.ask("DELETE", "namespaces/public/quota/backlogQuota")
        self.assertEqual(numbers(self.west.subscribe(topic), 101), list(range(101)))


class Following(RegionPair):
    def follow(self, topic, consumer, first, left):
        """West consumes new messages until a snapshot has travelled, and east has so many left."""
        for number in range(first, first + 3):
            before = snapshot_count(self.west, topic)
            self.west.publish(topic, [number])
            self.assertEqual(numbers(consumer, 1), [number])
            wait_for_snapshot(self.west, topic, before)
        wait_until("the position arrives", lambda: self.east.unacknowledged(topic) <= left)
        consumer.close()


class Subscriptions(Following):
    def test_positions_in_a_former_log_with_the_same_ids_acknowledge_nothing(self):
        consumer = self.east.subscribe("t", replicate_subscription_state_enabled=True)
        self.east.publish("t", range(20))
        wait_for_snapshot(self.east, "t")
        self.west.install_anew(self.east)
        self.east.publish("t", range(20, 100))
        self.east.wait_sent("t")
        consume(consumer, 20)
        wait_until("the position arrives", lambda: self.west.logged("position of a former log"))
        self.assertEqual(numbers(self.west.subscribe("t"), 80), list(range(20, 100)))

    def test_subscription_is_there_at_once_and_follows_a_backlog_across_an_unload(self):
        topic = self.namespace("behind")
        consumer = self.east.subscribe(topic, replicate_subscription_state_enabled=True)
        wait_until("the subscription is there", lambda: self.west.subscription(topic))
        self.east.publish(topic, range(300))
        self.east.wait_sent(topic)  # wait_for_snapshot counts from the unload on
        self.east.topic("PUT", topic, "/unload")  # the next snapshot has all these messages
        before = snapshot_count(self.east, topic)
        self.east.publish(topic, [300])
        wait_for_snapshot(self.east, topic, before)
        self.east.publish(topic, range(301, 320))
        self.east.wait_sent(topic)
        consumer.close()
        self.east.topic("PUT", topic, "/unload")
        consume(self.east.subscribe(topic), 310)
        wait_until("the position arrives", lambda: self.west.subscription(topic)["msgBacklog"] < 100)
        moved = self.west.subscribe(topic, initial_position=pulsar.InitialPosition.Latest)
        first = numbers(moved, 1)[0]
        self.assertLessEqual(first, 310)
        self.assertEqual(numbers(moved, 319 - first), list(range(first + 1, 320)))

    def test_restored_region_acknowledges_nothing_that_it_lacks_until_it_is_filled(self):
        topic = self.namespace("refilled")
        self.east.subscribe(topic, replicate_subscription_state_enabled=True).close()
        wait_until("the subscription is there", lambda: self.west.subscription(topic))
        publish_in_ledgers(self.east, topic, 0, 1)
        self.west.back_up()
        publish_in_ledgers(self.east, topic, 5, 1)
        self.west.restore()
        publish_in_ledgers(self.east, topic, 10, 8)  # more new connections than there is room for gaps
        consumer = self.west.subscribe(topic, replicate_subscription_state_enabled=True)
        self.assertEqual(numbers(consumer, 45), [*range(5), *range(10, 50)])
        self.assertTrue(self.west.logged(f"until its cursor is reset topic=persistent://{topic} "))
        for number in range(50, 55):  # each one is an occasion for a snapshot
            received = self.east.replication(topic)["msgInCount"]
            self.west.publish(topic, [number], disable_replication=True)
            consume(consumer, 1)
            wait_until("west asks", lambda received=received: self.east.replication(topic)["msgInCount"] > received)
        wait_until("the rest is acknowledged", lambda: self.east.unacknowledged(topic) <= 5)
        self.assertEqual(self.east.unacknowledged(topic), 5)
        self.east.topic("POST", topic, "/subscription/pulsar.repl.west/resetcursor/0")
        self.assertEqual(numbers(consumer, 5), list(range(5, 10)))
        consumer.close()
        self.west.kill()
        self.west.start()
        consumer = self.west.subscribe(topic, replicate_subscription_state_enabled=True)

        def has_travelled():
            self.east.publish(topic, [99])
            while numbers(consumer, 1) != [99]:
                pass
            return self.east.unacknowledged(topic) < 5
        wait_until("positions travel again", has_travelled)

    def test_messages_that_a_restored_region_has_lost_stay_in_the_other_one(self):
        topic = self.namespace("own")
        self.west.subscribe(topic, replicate_subscription_state_enabled=True).close()
        publish_in_ledgers(self.west, topic, 0, 1)
        self.west.back_up()
        publish_in_ledgers(self.west, topic, 5, 2)
        self.west.restore()
        self.west.publish(topic, [15])
        self.west.wait_sent(topic)
        self.east.kill()
        self.east.start()
        consumer = self.west.subscribe(topic, replicate_subscription_state_enabled=True)
        self.assertEqual(numbers(consumer, 6), [*range(5), 15])
        self.follow(topic, consumer, 16, 10)
        self.assertEqual(self.east.unacknowledged(topic), 10)
        self.assertEqual(numbers(self.east.subscribe(topic), 10), list(range(5, 15)))

    def test_cleared_backlog_stays_in_the_other_region(self):
        topic = self.namespace("cleared")
        self.east.subscribe(topic, replicate_subscription_state_enabled=True).close()
        for first in (0, 5):
            self.east.publish(topic, range(first, first + 5))
            wait_for_snapshot(self.east, topic)
            self.east.topic("POST", topic, "/subscription/s/skip_all")
        received = self.west.replication(topic)["msgOutCount"]
        self.east.publish(topic, [10])
        wait_until("the next snapshot is asked for", lambda: self.west.replication(topic)["msgOutCount"] > received)
        self.assertEqual(numbers(self.west.subscribe(topic), 11), list(range(11)))


class StartAtLatest(Following):
    config = (*RegionPair.config, "replicationStartAt=latest")

    def test_messages_from_before_the_replication_stay_where_they_are(self):
        topic = "public/older/t"
        for site in (self.east, self.west):
            site.ask("PUT", "namespaces/public/older", {"replication_clusters": [site.name]})
        self.east.subscribe(topic, replicate_subscription_state_enabled=True).close()
        self.east.publish(topic, range(5))
        replicate([self.east, self.west], "public/older")
        wait_until("the subscription is there", lambda: self.west.subscription(topic))
        self.follow(topic, self.west.subscribe(topic, replicate_subscription_state_enabled=True), 5, 5)
        self.assertEqual(self.east.unacknowledged(topic), 5)


if __name__ == "__main__":
    unittest.main()
