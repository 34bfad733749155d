"""Queues with x-pulsar-topic in a replicated namespace."""

import contextlib

import pulsar

from tests.interop.amqp.test_amqp_regions import RegionsCase, numbered
from tests.interop.support.region_pair import PATIENCE_MS, QUIET
from tests.interop.support.regions import STANDSTILL, replicate
from tests.interop.support.servers import wait_until


class Feeds(RegionsCase):
    def setUp(self):
        super().setUp()
        self.space, self.sent, self.topics = self.new_vhost(), 0, ["t"]
        for region in self.both:
            region.ask("POST", f"namespaces/{self.space}/retention",
                       {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1})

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

    def test_a_message_waits_for_the_slow_feed_of_its_region(self):
        replicate(self.both, self.space)
        self.declare(self.east)
        self.await_count(self.west, 0)
        self.send_and_settle(self.east)
        with self.stalled_feed(self.east):
            for _ in range(3):
                self.send(self.east)
                self.await_feed(self.west)
            self.assertLess(self.count(self.east), self.sent)
        self.await_all(self.east)

    def test_messages_of_both_regions_enter_the_queue_once(self):
        replicate(self.both, self.space)
        self.declare(self.east)
        self.await_count(self.west, 0)
        for region in self.both:
            self.send_and_settle(region)
        self.assert_each_once(self.east)
