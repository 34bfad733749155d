"""A queue counts what its consumers will get, since limits and `if_empty` remove messages by that count."""

import contextlib
import signal
import time

import pulsar

from tests.interop.amqp.test_amqp_regions import RegionsCase, numbered
from tests.interop.support.amqp_wire import Closed
from tests.interop.support.region_pair import QUIET
from tests.interop.support.servers import wait_until

LIMIT = 300
SIZE = 10


def padded(count, first=0):
    return [body.zfill(SIZE) for body in numbered(count, first)]


class CountsCase(RegionsCase):
    def assert_not_empty(self):
        with self.assertRaisesRegex(Closed, "not empty"):
            self.channel(self.east).call("queue.delete", queue=self.queue, if_empty=True)


class HiddenMessages(CountsCase):
    def test_letters_that_were_sent_back_to_another_subscription_push_nothing_out(self):
        topic = f"persistent://{self.new_vhost()}/amqp.{self.queue}"
        channel = self.channel(self.east)
        channel.declare(self.queue, {"x-max-length": LIMIT})
        self.publish(channel, padded(LIMIT))
        with contextlib.closing(pulsar.Client(self.east.url, logger=QUIET)) as client:
            producer = client.create_producer(topic, f"first geminga.sentBack:{topic}", batching_enabled=False)
            for _ in range(10):
                producer.send(b"letter", {"queue.onlyFor": "other"})
        self.await_count(self.east, LIMIT)
        self.assertEqual(self.bodies(self.east), padded(LIMIT))


class HeldMessages(CountsCase):
    def await_backlog(self, count):
        """Unlike the queue's count, the backlog shows the acknowledgements of held messages."""
        path = f"persistent/public/default/amqp.{self.queue}/stats"
        wait_until("the acknowledgements arrive",
                   lambda: self.east.ask("GET", path)["subscriptions"]["amqp"]["msgBacklog"] == count)

    def test_a_queue_is_not_empty_because_another_region_has_acknowledged_what_a_client_holds(self):
        east, west = self.channel(self.east), self.channel(self.west)
        east.declare(self.queue)
        self.publish(east, numbered(27))
        self.await_count(self.west, 27)
        for _ in range(20):
            east.get(self.queue)
        for tag in [west.get(self.queue).tag for _ in range(20)][5:]:
            west.ack(tag)
        self.await_backlog(12)
        self.await_count(self.east, 7)
        self.assert_not_empty()

    def test_requeued_messages_that_another_region_has_acknowledged_push_nothing_out(self):
        east, west = self.channel(self.east), self.channel(self.west)
        east.declare(self.queue, {"x-max-length": 20})
        self.publish(east, numbered(20))
        self.await_count(self.west, 20)
        tags = [east.get(self.queue).tag for _ in range(20)]
        east.nack(tags[11], multiple=True)
        for tag in [west.get(self.queue).tag for _ in range(20)][5:]:
            west.ack(tag)
        self.await_backlog(5)
        self.await_count(self.east, 5)
        east.nack(tags[-1], multiple=True)
        self.publish(east, numbered(15, 20))
        self.assertEqual(self.bodies(self.east), numbered(5) + numbered(15, 20))


class Batches(CountsCase):
    config = (*RegionsCase.config, "acknowledgmentAtBatchIndexLevelEnabled=true")

    def fill(self, count, singles=0, arguments=None):
        """One batch of `count` messages, and then some that have their own entries."""
        channel = self.channel(self.east)
        channel.declare(self.queue, arguments or {})
        for region in self.both:
            self.await_count(region, 0)
            region.ask("PUT", f"persistent/public/default/amqp.{self.queue}/properties", {"queue.mode": "false"})
        with contextlib.closing(pulsar.Client(self.east.url, logger=QUIET)) as client:
            producer = client.create_producer(f"amqp.{self.queue}", batching_enabled=True, block_if_queue_full=True,
                                              batching_max_publish_delay_ms=600_000)
            for body in numbered(count):
                producer.send_async(body, None)
            producer.flush()
        self.publish(channel, numbered(singles, count))
        for region in self.both:
            self.await_count(region, count + singles)

    def take(self, region, count):
        channel = self.channel(region)
        return channel, [channel.get(self.queue).tag for _ in range(count)]

    def acknowledge_in_west(self, first, end):
        """Part of a batch travels only when a region repeats its position, as it does after a load."""
        west, tags = self.take(self.west, end)
        for tag in tags[first:]:
            west.ack(tag)
        west.close()
        left = self.count(self.west)
        self.west.ask("PUT", f"persistent/public/default/amqp.{self.queue}/unload")
        self.await_count(self.west, left)

    def acknowledge_by_pulsar(self, count):
        with contextlib.closing(pulsar.Client(self.east.url, logger=QUIET)) as client:
            consumer = client.subscribe(f"amqp.{self.queue}", "amqp", pulsar.ConsumerType.Shared,
                                        batch_index_ack_enabled=True)
            for _ in range(count):
                consumer.acknowledge(consumer.receive(60_000))
            consumer.close()

    def restart_east(self, listens):
        self.east.end(signal.SIGTERM)
        self.east.listens = listens
        self.east.start()

    def test_messages_that_another_region_has_acknowledged_push_nothing_out(self):
        self.fill(100, arguments={"x-max-length": 100})
        self.acknowledge_in_west(0, 98)
        self.await_count(self.east, 2)
        self.publish(self.channel(self.east), numbered(98, 100))
        self.assertEqual(self.bodies(self.east), numbered(100, 98))

    def test_held_messages_that_another_region_has_acknowledged_hide_no_ready_ones(self):
        self.fill(77)
        east, held = self.take(self.east, 70)
        self.acknowledge_in_west(5, 72)
        self.await_count(self.east, 5)
        self.assert_not_empty()
        east.nack(held[-1], multiple=True)
        east.sync()
        self.assertEqual(self.bodies(self.east), numbered(5) + numbered(5, 72))

    def test_a_queue_is_not_empty_while_it_counts_a_batch_again(self):
        self.fill(100, singles=5)
        self.take(self.east, 20)
        west, tags = self.take(self.west, 105)
        path = f"persistent/public/default/amqp.{self.queue}/internalStats"

        def acknowledged():
            return self.east.ask("GET", path)["cursors"]["amqp"]["individuallyDeletedMessages"]
        for tag in tags[100:]:
            before = acknowledged()
            west.ack(tag)
            wait_until("the acknowledgement arrives", lambda before=before: acknowledged() != before)
            self.assert_not_empty()
        self.await_count(self.east, 80)
        self.assertEqual(self.bodies(self.east), numbered(80, 20))

    def test_messages_that_were_acknowledged_while_the_queue_was_closed_push_nothing_out(self):
        self.fill(100, arguments={"x-max-length": 100})
        self.restart_east(listens=False)
        self.acknowledge_by_pulsar(98)
        self.restart_east(listens=True)
        self.publish(self.channel(self.east), numbered(98, 100))
        self.assertEqual(self.bodies(self.east), numbered(100, 98))

    def test_a_queue_without_a_limit_does_not_count_such_messages_either(self):
        self.fill(100)
        self.restart_east(listens=False)
        self.acknowledge_by_pulsar(98)
        self.restart_east(listens=True)
        self.assertEqual(self.count(self.east), 2)

    def test_messages_that_a_pulsar_consumer_has_acknowledged_push_nothing_out(self):
        self.fill(100, arguments={"x-max-length": 100})
        time.sleep(2)  # an idle queue gives back what it has read ahead
        self.acknowledge_by_pulsar(98)
        self.publish(self.channel(self.east), numbered(98, 100))
        self.assertEqual(self.bodies(self.east), numbered(100, 98))
