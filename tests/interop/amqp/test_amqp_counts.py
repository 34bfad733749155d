"""A queue counts what its consumers will get, since limits and `if_empty` remove messages by that count."""

import contextlib
import signal
import time

import pulsar

from tests.interop.amqp.test_amqp_regions import RegionsCase, numbered
from tests.interop.support.amqp_wire import Closed
from tests.interop.support.region_pair import QUIET
from tests.interop.support.regions import STANDSTILL, replicate
from tests.interop.support.servers import freeze, wait_until

LIMIT, SENT, UNSENT = 300, 100, 150
SIZE = 10


def padded(count, first=0):
    return [body.zfill(SIZE) for body in numbered(count, first)]


class CountsCase(RegionsCase):
    def assert_not_empty(self):
        with self.assertRaisesRegex(Closed, "not empty"):
            self.channel(self.east).call("queue.delete", queue=self.queue, if_empty=True)


class HiddenMessages(CountsCase):
    def setUp(self):
        super().setUp()
        self.space = self.new_vhost()
        self.queues = {f"{self.queue}-{name}": arguments for name, arguments in {
            "length": {"x-max-length": LIMIT},
            "quorum": {"x-max-length": LIMIT, "x-queue-type": "quorum"},
            "bytes": {"x-max-length-bytes": LIMIT * SIZE},
            # It also refuses messages for markers of replication that it has not read yet.
            "reject": {"x-max-length": LIMIT + UNSENT // 2, "x-overflow": "reject-publish"}}.items()}

    def publish_to_all(self, bodies, **properties):
        with self.east.connect(vhost=self.vhost) as connection:
            channel = connection.channel(confirms=True)
            channel.declare_exchange(self.exchange, "x-delayed-message", {"x-delayed-type": "direct"})
            for queue, arguments in self.queues.items():
                channel.declare(queue, arguments)
                channel.bind(queue, self.exchange, queue)
                self.publish(channel, bodies, self.exchange, queue, **properties)

    def replicate_some(self):
        replicate(self.both, self.space)
        self.east.ask("POST", f"namespaces/{self.space}/standby/enable?to=east")
        self.publish_to_all(padded(SENT))
        for queue in self.queues:
            self.await_count(self.west, SENT, queue)

    def leave_unsent(self, **properties):
        self.replicate_some()
        self.west.end(signal.SIGTERM)
        self.publish_to_all([b"u" * SIZE] * UNSENT, **properties)

    def promote(self):
        self.west.start()
        self.west.ask("POST", f"namespaces/{self.space}/standby/promote?force=true")

    def promote_while_frozen(self):
        freeze(self.east.process)
        try:
            self.promote()
        finally:
            self.east.process.send_signal(signal.SIGCONT)

    def await_set_aside(self):
        def are_set_aside():
            topics = self.west.ask("GET", f"persistent/{self.space}")
            return all(f"persistent://{self.space}/amqp.{queue}-unsent" in topics for queue in self.queues)
        wait_until("the unsent messages are set aside", are_set_aside)

    def switch_back_and_fill(self):
        self.await_set_aside()
        self.west.ask("POST", f"namespaces/{self.space}/standby/switch?to=east")
        self.publish_to_all([])
        self.await_count(self.east, SENT, f"{self.queue}-reject")
        self.publish_to_all(padded(LIMIT - SENT, SENT))
        for queue in self.queues:
            self.assertEqual(self.bodies(self.east, queue), padded(LIMIT), queue)

    def test_unsent_messages_of_a_running_queue_push_nothing_out(self):
        self.leave_unsent()
        self.promote_while_frozen()
        self.switch_back_and_fill()

    def test_delayed_unsent_messages_leave_the_count_alone(self):
        self.leave_unsent(headers={"x-delay": 3_600_000})
        self.promote_while_frozen()
        self.switch_back_and_fill()

    def test_unsent_messages_that_a_consumer_holds_hide_no_ready_ones(self):
        """Replication stands still until the queue has its new role, so that the tail is found under the consumer."""
        self.queues = {self.queue: {}}
        rate = f"persistent/{self.space}/amqp.{self.queue}/replicatorDispatchRate"
        self.replicate_some()
        self.east.ask("POST", rate, STANDSTILL)
        self.publish_to_all([b"u"] * UNSENT)
        channel = self.channel(self.east)
        consumer = channel.consume(self.queue)
        for _ in range(SENT + UNSENT):
            channel.receive()
        self.west.ask("POST", f"namespaces/{self.space}/standby/promote?force=true")
        self.publish(self.channel(self.west), [b"new"])
        while channel.receive().body != b"new":
            pass
        self.east.ask("DELETE", rate)
        self.await_set_aside()
        channel.cancel(consumer)
        self.publish(self.channel(self.west), padded(7, SENT))
        wait_until("the queue counts the new messages", lambda: self.count(self.east) >= 7)
        channel.close()
        self.west.ask("POST", f"namespaces/{self.space}/standby/switch?to=east")
        self.assertEqual(sorted(body for body in self.bodies(self.east) if body.isdigit()), padded(SENT + 7))

    def test_unsent_messages_that_a_stopped_queue_had_counted_push_nothing_out(self):
        self.leave_unsent()
        self.east.end(signal.SIGTERM)
        try:
            self.promote()
        finally:
            self.east.start()
        self.switch_back_and_fill()

    def test_a_queue_is_not_empty_while_its_unsent_messages_have_no_copy(self):
        self.queues = {self.queue: {}}
        self.replicate_some()
        copies = f"persistent/{self.space}/amqp.{self.queue}-unsent"
        self.west.end(signal.SIGTERM)
        self.east.ask("PUT", copies)
        self.east.ask("POST", f"{copies}/terminate")
        self.publish_to_all([b"u"] * UNSENT)
        self.promote_while_frozen()
        self.assertEqual(self.bodies(self.west), padded(SENT))
        self.await_count(self.east, 0)
        self.assert_not_empty()

    def test_letters_that_were_sent_back_to_another_subscription_push_nothing_out(self):
        topic = f"persistent://{self.space}/amqp.{self.queue}"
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
    def test_a_queue_is_not_empty_because_another_region_has_acknowledged_what_a_client_holds(self):
        east, west = self.channel(self.east), self.channel(self.west)
        east.declare(self.queue)
        self.publish(east, numbered(27))
        self.await_count(self.west, 27)
        for _ in range(20):
            east.get(self.queue)
        for tag in [west.get(self.queue).tag for _ in range(20)][5:]:
            west.ack(tag)
        path = f"persistent/public/default/amqp.{self.queue}/stats"
        wait_until("the acknowledgements arrive",
                   lambda: self.east.ask("GET", path)["subscriptions"]["amqp"]["msgBacklog"] == 12)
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

    def test_messages_that_a_pulsar_consumer_has_acknowledged_push_nothing_out(self):
        self.fill(100, arguments={"x-max-length": 100})
        time.sleep(2)  # an idle queue gives back what it has read ahead
        self.acknowledge_by_pulsar(98)
        self.publish(self.channel(self.east), numbered(98, 100))
        self.assertEqual(self.bodies(self.east), numbered(100, 98))
