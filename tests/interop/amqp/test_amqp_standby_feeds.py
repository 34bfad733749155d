"""Queues with x-pulsar-topic in a standby namespace."""

import contextlib
import signal
import urllib.error
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pulsar

from tests.interop.amqp.test_amqp_regions import RegionsCase, numbered
from tests.interop.support.region_pair import PATIENCE_MS, QUIET
from tests.interop.support.regions import STANDSTILL, replicate
from tests.interop.support.servers import wait_until


class FeedsCase(RegionsCase):
    def setUp(self):
        super().setUp()
        self.space, self.sent, self.topics = self.new_vhost(), 0, ["t"]
        for region in self.both:
            region.ask("POST", f"namespaces/{self.space}/retention",
                       {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1})

    def command(self, region, what):
        region.ask("POST", f"namespaces/{self.space}/standby/{what}")

    def turn_on(self):
        replicate(self.both, self.space)
        self.command(self.east, "enable?to=east")

    def declare(self, region):
        with region.connect(vhost=self.vhost) as connection:
            connection.channel().declare(self.queue, {"x-pulsar-topic": "t"})

    def send(self, region, count=4):
        with contextlib.closing(pulsar.Client(region.url, logger=QUIET)) as client:
            producer = client.create_producer(f"{self.space}/t", batching_enabled=False)
            for body in numbered(count, self.sent):
                producer.send(body)
        self.sent += count

    @contextlib.contextmanager
    def stalled_feed(self, region):
        path = f"persistent/{self.space}/t/subscriptionDispatchRate"
        region.ask("POST", path, STANDSTILL)
        self.send(region)
        yield
        region.ask("DELETE", path)
        region.ask("PUT", f"persistent/{self.space}/t/unload")

    def stats(self, region, kind):
        return [row for topic in self.topics
                for row in region.ask("GET", f"persistent/{self.space}/{topic}/stats")[kind].values()]

    def await_replication(self, region):
        wait_until("the topic is replicated",
                   lambda: not any(row["replicationBacklog"] for row in self.stats(region, "replication")))

    def await_feed(self, region):
        """The backlog in the stats also counts markers."""
        def has_passed(topic):
            reader = client.create_reader(f"{self.space}/{topic}", pulsar.MessageId.earliest)
            cursors = region.ask("GET", f"persistent/{self.space}/{topic}/internalStats")["cursors"]
            done = min((tuple(map(int, cursor["markDeletePosition"].split(":")))
                        for name, cursor in cursors.items() if name.startswith("amqp.")), default=(-1, -1))
            last = [reader.read_next(PATIENCE_MS) for _ in range(self.sent // len(self.topics))][-1].message_id()
            reader.close()
            return done >= (last.ledger_id(), last.entry_id())
        with contextlib.closing(pulsar.Client(region.url, logger=QUIET)) as client:
            wait_until(f"the feed of {region.name} has no backlog", lambda: all(map(has_passed, self.topics)))

    def send_and_settle(self, sender):
        self.send(sender)
        self.await_replication(sender)
        for region in self.both:
            self.await_count(region, self.sent)
            self.await_feed(region)

    def assert_each_once(self, region):
        self.assertEqual(sorted(self.bodies(region), key=int), numbered(self.sent))

    def await_all(self, region):
        missing, channel = set(numbered(self.sent)), self.channel(region)

        def has_all():
            missing.difference_update(message.body for message in channel.drain(self.queue))
            return not missing
        wait_until("the queue has had all messages", has_all)

    def promote_before_the_copies_arrive(self):
        self.await_count(self.west, 0)
        self.send_and_settle(self.east)
        self.east.ask("POST", f"persistent/{self.space}/amqp.{self.queue}/replicatorDispatchRate", STANDSTILL)
        for _ in range(3):
            self.send(self.east)
            self.await_feed(self.east)
        self.await_replication(self.east)
        for number in range(3):  # the standby hears of later subscriptions, one after another
            path = f"persistent/{self.space}/{self.topics[0]}/subscription"
            self.east.ask("PUT", f"{path}/witness{number}")
            wait_until("it arrives", lambda: f"witness{number}" in self.west.ask("GET", f"{path}s"))  # noqa: B023
        self.assertLess(self.count(self.west), self.sent)
        self.command(self.west, "promote?force=true")
        self.await_all(self.west)


class SmallProperties(FeedsCase):
    config = (*FeedsCase.config, "maxConsumerMetadataSize=40")

    def test_a_queue_is_awaited_although_its_feed_cannot_name_it(self):
        self.turn_on()
        self.declare(self.east)
        self.promote_before_the_copies_arrive()


class WithoutTicks(FeedsCase):
    """Positions travel only in a handover."""
    config = ("replicatedSubscriptionsSnapshotFrequencyMillis=600000", *FeedsCase.config[1:])

    def test_a_switch_tells_positions_again_that_a_crash_of_the_standby_has_lost(self):
        topic, queue = f"persistent/{self.space}/t", f"persistent/{self.space}/amqp.{self.queue}"

        def position():
            return self.west.ask("GET", f"{topic}/internalStats")["cursors"]["s"]["markDeletePosition"]
        replicate(self.both, self.space)
        self.declare(self.east)
        self.await_count(self.west, 0)
        self.east.ask("PUT", f"{topic}/subscription/s")
        self.turn_on()
        self.east.ask("POST", f"{queue}/replicatorDispatchRate", STANDSTILL)  # holds the handover's request back
        for _ in range(3):
            self.send(self.east)
            self.await_feed(self.east)
        before = position()
        self.east.ask("POST", f"{topic}/subscription/s/skip_all")
        switch = self.enterContext(ThreadPoolExecutor()).submit(self.command, self.east, "switch?to=west")
        wait_until("the position arrives", lambda: position() != before)
        self.east.ask("GET", f"namespaces/{self.space}/standby/check?check=settled")  # ends the telling
        self.west.end(signal.SIGKILL)
        self.west.start()
        self.east.ask("DELETE", f"{queue}/replicatorDispatchRate")
        switch.result()
        self.assertNotEqual(position(), before)


class Feeds(FeedsCase):
    def test_a_promoted_region_moves_what_had_arrived_only_in_the_topic(self):
        self.turn_on()
        self.declare(self.east)
        self.promote_before_the_copies_arrive()

    def test_the_same_from_partitions_into_a_queue_that_is_older_than_the_mode(self):
        replicate(self.both, self.space)
        self.east.ask("PUT", f"persistent/{self.space}/t/partitions", 2)
        self.topics = ["t-partition-0", "t-partition-1"]
        self.declare(self.east)
        self.await_count(self.west, 0)
        self.turn_on()
        self.promote_before_the_copies_arrive()

    def test_planned_changes_repeat_nothing_and_leave_no_backlog_or_conflict(self):
        replicate(self.both, self.space)
        self.declare(self.east)
        self.await_count(self.west, 0)
        self.send_and_settle(self.west)
        for what, active in (("enable?to=east", self.east), ("switch?to=west", self.west),
                             ("switch?to=east", self.east), ("disable", self.west),
                             ("enable?to=west", self.west), ("switch?to=east", self.east)):
            self.command(self.east, what)
            self.send_and_settle(active)
            self.send(active)
        self.send_and_settle(self.east)
        self.assert_each_once(self.east)
        for region in self.both:
            self.assertEqual([gap for space in region.ask("GET", "region/status")["namespaces"]
                              for gap in space["gaps"] if (space["name"], gap["kind"]) == (self.space, "conflicts")],
                             [])

    def test_a_new_queue_gets_what_was_published_in_the_present_standby(self):
        self.turn_on()
        self.send(self.east)
        self.command(self.east, "switch?to=west")
        self.declare(self.west)
        self.send_and_settle(self.west)
        self.assert_each_once(self.west)

    def test_a_region_goes_on_standby_only_after_its_queue_has_taken_its_messages(self):
        replicate(self.both, self.space)
        self.declare(self.east)
        self.await_count(self.west, 0)
        self.send_and_settle(self.west)
        with self.stalled_feed(self.west), self.assertRaises(urllib.error.HTTPError) as refused:
            self.command(self.east, "enable?to=east&timeout=2")
        refused.exception.close()
        self.await_all(self.west)
        self.turn_on()

    def test_turning_the_mode_on_repeats_nothing_behind_a_slow_feed_of_the_active_region(self):
        replicate(self.both, self.space)
        self.declare(self.east)
        self.await_count(self.west, 0)
        self.send_and_settle(self.east)
        with self.stalled_feed(self.east):
            self.send(self.west, 12)
            self.await_feed(self.west)
            with self.assertRaises(urllib.error.HTTPError) as refused:
                self.command(self.east, "enable?to=east&timeout=1")
            refused.exception.close()
        self.turn_on()
        self.send_and_settle(self.east)
        self.assert_each_once(self.east)

    def test_turning_the_mode_on_waits_for_no_later_message_of_the_active_region(self):
        replicate(self.both, self.space)
        self.declare(self.east)
        self.await_count(self.west, 0)
        self.send_and_settle(self.east)
        rate, check = f"persistent/{self.space}/t/replicatorDispatchRate", f"namespaces/{self.space}/standby/check"
        self.west.ask("POST", rate, STANDSTILL)
        self.send(self.west, 12)
        enabling = self.enterContext(ThreadPoolExecutor()).submit(self.command, self.east, "enable?to=east")
        wait_until("it waits for the topic", lambda: "/t: its messages have not all arrived"
                   in self.west.ask("GET", f"{check}?check=sent").get("objection", ""))
        with contextlib.closing(pulsar.Client(self.east.url, logger=QUIET)) as client:
            client.create_producer(f"{self.space}/t").send(b"in the backlog", deliver_after=timedelta(hours=1))
        self.await_replication(self.east)
        self.west.ask("DELETE", rate)
        enabling.result()
        self.assertEqual(self.west.ask("GET", f"namespaces/{self.space}/standby")["active"], "east")

    def test_turning_the_mode_on_searches_a_backlog_that_exceeds_the_cache_of_origins(self):
        replicate(self.both, self.space)
        self.declare(self.east)
        self.await_count(self.west, 0)
        clients = [self.enterContext(contextlib.closing(pulsar.Client(at.url, logger=QUIET))) for at in self.both]
        east, west = (client.create_producer(f"{self.space}/t", block_if_queue_full=True) for client in clients)
        for _ in range(5000):
            east.send_async(b"in the backlog", None, deliver_after=timedelta(hours=1), disable_replication=True)
            west.send(b"between them")
        self.command(self.east, "enable?to=east")

    def test_a_promotion_before_the_first_position_repeats_no_history(self):
        replicate(self.both, self.space)
        self.declare(self.east)
        self.await_count(self.west, 0)
        self.send_and_settle(self.east)
        self.east.ask("POST", f"persistent/{self.space}/amqp.{self.queue}/replicatorDispatchRate", STANDSTILL)
        for _ in range(3):
            self.send(self.east)
            self.await_feed(self.east)
        self.await_replication(self.east)

        def is_on():
            with contextlib.suppress(urllib.error.HTTPError):
                self.command(self.east, "enable?to=east&timeout=4")
                return True
        wait_until("the mode is on", is_on)
        self.command(self.west, "promote?force=true")
        self.send(self.west)
        self.await_feed(self.west)
        self.assertEqual(self.bodies(self.west).count(b"0"), 1)

    def test_the_mode_begins_after_a_restart_and_loses_nothing(self):
        replicate(self.both, self.space)
        self.declare(self.east)
        self.await_count(self.west, 0)
        for region in self.both:
            region.end(signal.SIGTERM)
            region.start()
        for region in self.both:
            self.send(region)
        self.turn_on()
        self.await_all(self.east)

    def test_a_former_region_repeats_nothing_after_a_switch_back(self):
        self.turn_on()
        self.declare(self.east)
        self.await_count(self.west, 0)
        self.send_and_settle(self.east)
        self.east.end(signal.SIGKILL)
        try:
            self.command(self.west, "promote")
            self.send(self.west)
        finally:
            self.east.start()
        self.send_and_settle(self.west)
        self.command(self.west, "switch?to=east")
        self.send_and_settle(self.east)
        self.assert_each_once(self.east)

    def test_a_message_waits_for_a_slow_feed_after_the_mode_is_off(self):
        self.turn_on()
        self.declare(self.east)
        self.await_count(self.west, 0)
        self.send_and_settle(self.east)
        self.command(self.east, "disable")
        with self.stalled_feed(self.east):
            for _ in range(3):
                self.send(self.east)
                self.await_feed(self.west)
            self.assertLess(self.count(self.east), self.sent)
        self.await_all(self.east)

    def test_a_switch_does_not_wait_for_a_queue_that_has_become_local(self):
        self.turn_on()
        self.declare(self.east)
        self.send_and_settle(self.east)
        for region in self.both:
            region.ask("PUT", f"namespaces/{self.space}/property/geminga.amqpQueues/local")
        path = f"persistent/{self.space}/amqp.{self.queue}/stats"
        wait_until("it is local", lambda: not any(region.ask("GET", path)["replication"] for region in self.both))
        self.send(self.east)
        self.command(self.east, "switch?to=west")
        self.await_all(self.west)

    def test_merged_queues_leave_no_backlog(self):
        for region in self.both:
            self.declare(region)
        self.turn_on()
        self.send_and_settle(self.east)
        for active in self.west, self.east:
            self.command(self.east, f"switch?to={active.name}")
            self.send_and_settle(active)
        self.assert_each_once(self.east)
