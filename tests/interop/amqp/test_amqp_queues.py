"""What a queue decides: order, consumers, TTL, limits, dead letters and its own end."""

import contextlib
import unittest

from tests.interop.support.amqp_servers import AmqpCase, rabbitmq_differs
from tests.interop.support.amqp_wire import Closed, unique
from tests.interop.support.servers import wait_until

QUORUM = {"x-queue-type": "quorum"}
AT_LEAST_ONCE = QUORUM | {"x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish"}
TEN_YEARS_MS = 315_360_000_000


def text_of(messages):
    """The bodies, which are single letters; those of redelivered messages in capitals."""
    return "".join(m.body.decode().upper() if m.redelivered else m.body.decode() for m in messages)


def deaths_of(message):
    return [(death["queue"], death["reason"], death["count"]) for death in message.headers["x-death"]]


def receive(channel, count):
    return [channel.receive() for _ in range(count)]


class QueueCase(AmqpCase):
    config: tuple = ("geminga.amqpTtlAllowanceMs=60000",)
    in_memory = False

    def setUp(self):
        super().setUp()
        self.client = self.connect()
        self.main = self.client.channel(confirms=True)

    def declare(self, arguments=None, queue=None, **flags):
        return self.main.declare(queue or self.queue, arguments, exclusive=self.in_memory, **flags).queue

    def publish(self, letters, queue=None, **properties):
        """Returns the letters that were refused."""
        sent = {self.main.publish("", queue or self.queue, letter.encode(), **properties): letter for letter in letters}
        return "".join(sent[number] for number in sorted(self.main.wait_confirms()))

    def consumer(self, prefetch=0, queue=None, **fields):
        channel = self.client.channel()
        channel.qos(prefetch)
        channel.consume(queue or self.queue, consumer="c", **fields)
        return channel

    def declare_with_dead_letters(self, arguments, **flags):
        """Returns a channel that consumes the dead letters."""
        target = self.declare(queue=unique())
        self.declare({"x-dead-letter-exchange": "", "x-dead-letter-routing-key": target} | arguments, **flags)
        return self.consumer(queue=target)

    def drained(self):
        return text_of(self.main.drain(self.queue))


class StoredQueues(QueueCase):
    def test_requeued_messages_return_to_their_places(self):
        self.declare()
        self.publish("abcde")
        taken = [self.main.get(self.queue) for _ in range(4)]
        self.assertEqual([m.messages for m in taken], [4, 3, 2, 1])
        for at in (3, 0, 2):
            self.main.reject(taken[at].tag)
        self.assertEqual(self.drained(), "ACDe")

    def test_a_closed_channel_returns_many_messages_in_order(self):
        self.declare()
        letters = "abcdefg" * 300
        self.publish(letters)
        first = self.consumer()
        self.assertEqual(text_of(receive(first, len(letters))), letters)
        first.close()
        self.assertEqual(text_of(receive(self.consumer(), len(letters))), letters.upper())

    def test_consumers_take_turns_by_priority(self):
        self.declare()
        consumers = [self.consumer(), self.consumer(), self.consumer(2, arguments={"x-priority": 5})]
        self.publish("abcdef")
        self.assertEqual([text_of(receive(channel, 2)) for channel in consumers], ["ce", "df", "ab"])

    def test_a_cancelled_consumer_keeps_its_messages(self):
        self.declare()
        self.publish("abc")
        channel = self.consumer(2)
        first, second = receive(channel, 2)
        channel.cancel("c")
        counts = channel.declare(self.queue, passive=True)
        self.assertEqual((counts.messages, counts.consumers), (1, 0))
        channel.ack(first.tag)
        channel.nack(second.tag)
        self.assertEqual(text_of(channel.drain(self.queue)), "Bc")

    def test_an_exclusive_consumer_is_alone(self):
        self.declare()
        for first in (False, True):
            channel = self.consumer(exclusive=first)
            with self.refused(403, "in exclusive use"):
                self.consumer(exclusive=not first)
            channel.cancel("c")

    def test_the_single_active_consumer_stays_and_is_succeeded_by_priority(self):
        self.declare({"x-single-active-consumer": True})
        with self.refused(403, "in exclusive use"):
            self.consumer(exclusive=True)
        first, _, second = self.consumer(1), self.consumer(), self.consumer(arguments={"x-priority": 9})
        self.publish("abc")
        self.assertEqual((first.receive().body, self.main.count(self.queue)), (b"a", 2))
        first.close()
        self.assertEqual(text_of(receive(second, 3)), "Abc")

    def test_priorities_also_order_requeued_messages(self):
        self.declare({"x-max-priority": 5})
        self.publish("ab", priority=1)
        taken = self.main.get(self.queue)
        self.publish("c")
        self.publish("d", priority=5)
        self.publish("e", priority=200)
        self.main.nack(taken.tag)
        self.assertEqual(self.drained(), "deAbc")

    def test_a_purge_spares_unacknowledged_messages(self):
        self.declare()
        self.publish("abcd")
        held, returned = self.main.get(self.queue), self.main.get(self.queue)
        self.main.nack(returned.tag)
        self.assertEqual(self.main.call("queue.purge", queue=self.queue).messages, 3)
        self.main.nack(held.tag)
        self.publish("e")
        self.assertEqual(self.drained(), "Ae")

    def test_a_delete_checks_its_conditions_and_cancels_consumers(self):
        self.declare()
        self.publish("abc")
        channel = self.consumer(1)
        channel.receive()
        with self.refused(406, "in use"):
            self.client.channel().call("queue.delete", queue=self.queue, if_unused=True)
        with self.refused(406, "not empty"):
            self.client.channel().call("queue.delete", queue=self.queue, if_unused=True, if_empty=True)
        self.assertEqual(self.main.call("queue.delete", queue=self.queue).messages, 2)
        channel.expect("basic.cancel")
        self.declare()
        self.assertEqual(self.drained(), "")

    def test_an_auto_delete_queue_ends_with_its_last_consumer(self):
        dead = self.declare_with_dead_letters({}, auto_delete=True)
        self.assertEqual(self.drained(), "")
        first, last = self.consumer(), self.consumer()
        first.cancel("c")
        self.publish("a")
        last.reject(last.receive().tag, requeue=False)
        last.cancel("c")
        with self.refused(404):
            last.count(self.queue)
        self.assertEqual(dead.receive().body, b"a")

    def test_publishes_do_not_keep_a_queue_from_expiring(self):
        self.declare({"x-expires": 100})
        wait_until("a return", lambda: self.publish("a", mandatory=True) or self.main.inbox)
        self.assertEqual(self.main.expect().name, "basic.return")

    def test_messages_expire_only_at_the_head(self):
        dead = self.declare_with_dead_letters({"x-message-ttl": TEN_YEARS_MS})
        self.publish("a", expiration="20")
        self.publish("b")
        self.publish("c", expiration="1")
        letter = dead.receive()
        self.assertEqual(deaths_of(letter), [(self.queue, "expired", 1)])
        self.assertEqual(self.main.count(self.queue), 2)
        self.assertEqual((self.main.get(self.queue).body, dead.receive().body), (b"b", b"c"))

    def test_with_a_ttl_of_zero_only_a_waiting_consumer_gets_a_message(self):
        dead = self.declare_with_dead_letters({"x-message-ttl": 0})
        channel = self.consumer(1)
        self.publish("ab")
        self.assertEqual(dead.receive().body, b"b")
        message = channel.receive()
        self.assertEqual(message.body, b"a")
        channel.nack(message.tag)
        self.assertEqual(dead.receive().body, b"a")

    def test_many_expired_messages_keep_their_order(self):
        dead = self.declare_with_dead_letters({"x-message-ttl": 10})
        letters = "abcdefg" * 300
        self.publish(letters)
        self.assertEqual(text_of(receive(dead, len(letters))), letters)

    def test_a_length_limit_drops_the_head_also_after_a_requeue(self):
        dead = self.declare_with_dead_letters({"x-max-length": 2})
        self.publish("abc")
        taken = self.main.get(self.queue)
        self.publish("d")
        self.main.nack(taken.tag)
        self.assertEqual(self.drained(), "cd")
        letters = receive(dead, 2)
        self.assertEqual((text_of(letters), deaths_of(letters[1])), ("ab", [(self.queue, "maxlen", 1)]))

    def test_a_limit_of_bytes_counts_bodies(self):
        self.declare({"x-max-length-bytes": 5})
        self.publish(["aa", "bb", "ccc"], headers={"long": "x" * 50})
        self.assertEqual(self.drained(), "bbccc")

    def test_limits_spare_messages_that_a_consumer_takes_at_once(self):
        for arguments in ({"x-max-length": 0}, {"x-max-length": 3, "x-overflow": "reject-publish"}):
            queue = self.declare(arguments, unique())
            channel = self.consumer(queue=queue)
            self.assertEqual(self.publish("abcdefghij", queue), "")
            self.assertEqual(text_of(receive(channel, 10)), "abcdefghij")

    def test_a_full_queue_refuses_publishes(self):
        dead = self.declare_with_dead_letters({"x-max-length": 2, "x-overflow": "reject-publish-dlx"})
        self.assertEqual(self.publish("abcd"), "cd")
        self.main.get(self.queue)
        self.assertEqual(self.publish("ef"), "f")
        self.assertEqual((self.drained(), text_of(receive(dead, 3))), ("be", "cdf"))

    def test_a_retry_loop_goes_on(self):
        back = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": self.queue}
        pause = self.declare(back | {"x-message-ttl": 1}, unique())
        self.declare(back | {"x-dead-letter-routing-key": pause})
        self.publish("a")
        channel = self.consumer()
        for _ in range(5):
            channel.reject(channel.receive().tag, requeue=False)
        self.assertEqual(deaths_of(channel.receive()), [(pause, "expired", 5), (self.queue, "rejected", 5)])

    def test_a_cycle_is_cut_only_for_the_queue_that_closes_it(self):
        self.main.declare_exchange(self.exchange, "fanout")
        other = self.declare(queue=unique())
        self.declare({"x-dead-letter-exchange": self.exchange, "x-max-length": 1})
        for queue in (self.queue, other):
            self.main.bind(queue, self.exchange)
        self.publish("abc")
        self.assertEqual((text_of(receive(self.consumer(queue=other), 2)), self.drained()), ("ab", "c"))

    @rabbitmq_differs("a classic queue drops a dead letter that its target refuses")
    def test_a_dead_letter_waits_for_a_full_target(self):
        full = self.declare({"x-max-length": 1, "x-overflow": "reject-publish"}, unique())
        self.declare({"x-dead-letter-exchange": "", "x-dead-letter-routing-key": full, "x-max-length": 1})
        self.publish("abc")
        wait_until("the count", lambda: self.main.count(full))
        self.assertEqual((self.drained(), text_of(receive(self.consumer(queue=full), 2))), ("c", "ab"))

    @rabbitmq_differs("it needs a plug-in")
    def test_a_delayed_message_is_not_ready_before_its_time(self):
        self.main.declare_exchange(self.exchange, "x-delayed-message", {"x-delayed-type": "fanout"})
        self.main.bind(self.declare(), self.exchange)
        for body, delay_ms in ((b"a", 3_600_000), (b"b", 50)):
            self.main.publish(self.exchange, "", body, headers={"x-delay": delay_ms})
        self.assertEqual((self.consumer().receive().body, self.main.count(self.queue)), (b"b", 0))


class DefaultAllowance(QueueCase):
    config = ()

    def test_a_waiting_consumer_gets_a_message_with_a_ttl_of_zero(self):
        dead = self.declare_with_dead_letters({"x-message-ttl": 0})
        consumer = self.consumer()
        wait_until("a delivery", lambda: self.publish("a") or consumer.sync() or consumer.inbox)
        consumer.close()
        self.publish("b")
        wait_until("its letter", lambda: dead.receive().body == b"b")


class MemoryQueues(StoredQueues):
    in_memory = True
    config = (*QueueCase.config, "geminga.amqpMaxMemoryQueueBytes=4M")

    def test_a_get_does_not_count_the_expired_messages_that_it_uncovers(self):
        self.declare()
        self.publish("a")
        self.publish("bc", expiration="0")
        self.assertEqual(self.main.get(self.queue).messages, 0)

    @rabbitmq_differs("it has no such limit")
    def test_a_full_queue_lets_its_publisher_wait(self):
        self.declare()
        publisher = self.channel(confirms=True)
        for _ in range(5):
            publisher.publish("", self.queue, bytes(1 << 20))
        while len(publisher.unconfirmed) > 1:
            publisher.wait()
        self.assertEqual(self.main.get(self.queue, no_ack=True).messages, 3)
        self.assertEqual((publisher.wait_confirms(), self.main.count(self.queue)), ([], 4))


class QuorumQueues(QueueCase):
    def test_returned_messages_come_first_in_the_order_of_their_return(self):
        self.declare(QUORUM)
        self.publish("abcd")
        taken = [self.main.get(self.queue) for _ in range(3)]
        for at in (2, 0):
            self.main.reject(taken[at].tag)
        wait_until("the count", lambda: self.main.count(self.queue) == 3)
        self.assertEqual(self.drained(), "CAd")

    def test_without_a_delivery_limit_a_requeued_message_goes_to_the_end(self):
        self.declare(QUORUM | {"x-delivery-limit": -1})
        self.publish("abc")
        channel = self.consumer(prefetch=1)
        for expected, settle in (("a", channel.nack), ("b", channel.reject), ("c", channel.ack)):
            message = channel.receive()
            self.assertEqual(text_of([message]), expected)
            settle(message.tag)
        self.assertEqual(text_of([channel.receive()]), "A")
        self.publish("d")
        channel.close()
        wait_until("the count", lambda: self.main.count(self.queue) == 3)
        self.assertEqual(self.drained(), "ABd")

    @rabbitmq_differs("it tries again only after three minutes")
    def test_at_least_once_keeps_dead_letters_until_they_have_a_route(self):
        self.declare(AT_LEAST_ONCE | {"x-dead-letter-exchange": self.exchange, "x-max-length": 1})
        self.assertEqual(self.publish("ab"), "")
        for _ in "ab":
            self.main.reject(self.main.get(self.queue).tag, requeue=False)
        self.assert_letters_wait()
        self.assertEqual(self.publish("c"), "c")
        self.main.declare_exchange(self.exchange, "fanout")
        self.assert_letters_wait()
        target = self.declare(queue=unique())
        self.main.bind(target, self.exchange)
        self.assertCountEqual(text_of(receive(self.consumer(queue=target), 2)), "ab")
        wait_until("there is room", lambda: not self.publish("d"))

    @rabbitmq_differs("it has no if-empty for quorum queues")
    def test_at_least_once_keeps_a_dead_letter_that_would_cycle(self):
        self.declare(AT_LEAST_ONCE | {"x-dead-letter-exchange": "", "x-message-ttl": 0})
        self.publish("a")
        wait_until("it has expired", lambda: not self.main.count(self.queue))
        self.assert_letters_wait()

    def assert_letters_wait(self):
        """The delete waits a second for them."""
        with self.refused(406):
            self.client.channel().call("queue.delete", queue=self.queue, if_empty=True)

    def test_a_length_limit_is_less_strict(self):
        refusing = self.declare(QUORUM | {"x-max-length": 2, "x-overflow": "reject-publish"}, unique())
        self.assertEqual(self.publish("abc", refusing), "")
        self.assertEqual(wait_until("a refusal", lambda: self.publish("d", refusing)), "d")
        self.declare(QUORUM | {"x-max-length": 1})
        channel = self.consumer()
        self.publish("abc")
        channel.nack(receive(channel, 3)[-1].tag, multiple=True)
        self.assertEqual(text_of(receive(channel, 3)), "ABC")

    def test_a_delivery_limit_allows_one_more_delivery(self):
        dead = self.declare_with_dead_letters(QUORUM | {"x-delivery-limit": 2})
        self.publish("a")
        for count in (None, 1, 2):
            channel = self.consumer()
            self.assertEqual(channel.receive().headers.get("x-delivery-count"), count)
            channel.close()
        self.assertEqual(deaths_of(dead.receive()), [(self.queue, "delivery_limit", 1)])

    @rabbitmq_differs("it drops dead letters for a full queue")
    def test_waiting_dead_letters_keep_their_queue(self):
        target = self.declare({"x-max-length": 1, "x-overflow": "reject-publish"}, unique())
        self.publish("a", target)
        arguments = QUORUM | {"x-expires": 700, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": target}
        worker = None
        for _ in range(10):  # After a stall the queue expires before it has its consumer.
            with contextlib.suppress(Closed):
                worker = worker or self.consumer(queue=self.declare(arguments))
        assert worker
        self.publish("b")
        worker.reject(worker.receive().tag, requeue=False)
        worker.close()
        with self.refused(406, "not empty"):  # The answer takes longer than x-expires.
            self.client.channel().call("queue.delete", queue=self.queue, if_empty=True)
        self.assertEqual(text_of(receive(self.consumer(queue=target), 2)), "ab")

    def test_high_priorities_get_two_of_three_turns(self):
        self.declare(QUORUM)
        for letters, priority in (("ab", 0), ("cde", 4), ("tuv", 5), ("wxyz", 9)):
            self.publish(letters, priority=priority)
        messages = self.main.drain(self.queue)
        self.assertEqual(text_of(messages), "tuavwbxyczde")
        self.assertNotIn("geminga.urgent", messages[0].headers)

    def test_a_higher_priority_becomes_active_when_all_is_settled(self):
        self.declare(QUORUM | {"x-single-active-consumer": True})
        low = self.consumer()
        self.publish("a")
        message = low.receive()
        high = self.consumer(arguments={"x-priority": 1})
        self.publish("b")
        self.assertEqual(self.main.count(self.queue), 1)
        low.ack(message.tag)
        self.assertEqual(high.receive().body, b"b")


if __name__ == "__main__":
    unittest.main()
