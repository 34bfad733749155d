"""What Pulsar's clients do on the topic of a queue must not make its limits or `if_empty` remove messages."""

import concurrent.futures
import signal
import socket
import struct
import threading
import time
import unittest

from tests.interop.broker import test_transactions as commands
from tests.interop.support.amqp_servers import AmqpStandalone
from tests.interop.support.amqp_wire import Closed, unique
from tests.interop.support.pulsar_wire import CONNECT, fields, frame, read_any_frame, read_fields
from tests.interop.support.servers import wait_until

CONFIG = (
    "acknowledgmentAtBatchIndexLevelEnabled=true",
    "transactionCoordinatorEnabled=true",
    "geminga.amqpGraceMs=1000",
    "managedLedgerMaxEntriesPerLedger=5",
    "managedLedgerMinLedgerRolloverTimeMinutes=0",
)
SEND, REDELIVER, CLOSE_CONSUMER, PING = 6, 20, 16, 18
EXCLUSIVE, SHARED = 0, 1
SIZE = 10
LIMITS = {"length": {"x-max-length": 10}, "bytes": {"x-max-length-bytes": 10 * SIZE}}


def bodies(first, end):
    return [b"%0*d" % (SIZE, number) for number in range(first, end)]


class Rival:
    """A connection with Pulsar's protocol, and at most one producer and one consumer."""

    def __init__(self, peer, topic):
        self.peer, self.topic, self.received, self.sequence = peer, topic.encode(), [], 0
        peer.sendall(CONNECT)
        self.read(commands.CONNECTED)

    def read(self, wanted):
        while True:
            kind, command, _ = read_any_frame(self.peer)
            assert kind != commands.ERROR, command
            if kind == commands.MESSAGE:
                entry = read_fields(command[2][0])
                self.received.append(fields(f1=entry[1][0], f2=entry[2][0]))
            if kind == wanted:
                return command

    def ask(self, kind, answer=None, **values):
        self.peer.sendall(frame(kind, **values))
        return self.read(answer or kind + 1)

    def send(self, payload, more_metadata, count=1):
        if not self.sequence:
            self.ask(commands.PRODUCER, commands.PRODUCER_SUCCESS, f1=self.topic, f2=1, f3=1)
        self.sequence += 1
        command = fields(f1=SEND, f6=fields(f1=1, f2=self.sequence, f3=count))
        metadata = fields(f1=b"rival", f2=self.sequence, f3=int(time.time() * 1000)) + more_metadata
        whole = b"".join(struct.pack(">I", len(part)) + part for part in (command, metadata)) + payload
        self.peer.sendall(struct.pack(">I", len(whole)) + whole)
        self.read(commands.RECEIPT)

    def send_batch(self, items, **more):
        head = fields(f3=SIZE)
        payload = b"".join(struct.pack(">I", len(head)) + head + body for body in items)
        self.send(payload, fields(f9=len(payload), f11=len(items), **more), len(items))

    def send_halves(self, body, *indexes):
        for index in indexes:
            half = body[index * SIZE // 2 :][: SIZE // 2]
            self.send(half, fields(f9=SIZE, f26=body, f27=2, f28=SIZE, f29=index))

    def subscribe(self, kind=SHARED):
        self.ask(commands.SUBSCRIBE, commands.SUCCESS, f1=self.topic, f2=b"amqp", f3=kind, f4=1, f5=1)

    def take(self, entries, permits=None):
        self.peer.sendall(frame(commands.FLOW, f1=1, f2=permits or entries))
        while len(self.received) < entries:
            self.read(commands.MESSAGE)
        taken, self.received = self.received, []
        return taken

    def ack(self, entry, kind=0, **more):
        answer = self.ask(commands.ACK, commands.ACK_RESPONSE, f1=1, f2=kind, f3=entry, f8=1, **more)
        assert 4 not in answer, answer

    def coordinator_ask(self, kind, **values):
        self.ask(commands.LOOKUP, f1=commands.ASSIGNMENT + b"-partition-0", f2=1, f3=0)
        self.ask(commands.TC_CONNECT, f1=1, f2=0)
        answer = self.ask(kind, f1=1, f3=0, **values)
        assert 4 not in answer, answer
        return answer

    def ack_in_transaction(self, entries, kind=0):
        """Returns the open transaction."""
        (number,) = self.coordinator_ask(commands.NEW_TXN, f2=commands.HOUR_MS)[2]
        self.coordinator_ask(commands.ADD_SUBSCRIPTION, f2=number, f4=fields(f1=self.topic, f2=b"amqp"))
        for entry in entries:
            self.ack(entry, kind, f6=number, f7=0)
        return number

    def end(self, number, action):
        self.coordinator_ask(commands.END_TXN, f2=number, f4=action)


def part(entry, first, end):
    """The id of some messages of a batch of ten."""
    return entry + fields(f5=(1 << 10) - 1 - (1 << end) + (1 << first), f6=10)


class Rivals(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(AmqpStandalone(CONFIG))

    def declare(self, arguments):
        """Returns a rival on a new queue."""
        self.queue = unique()
        self.path = f"persistent/public/default/amqp.{self.queue}"
        self.channel().declare(self.queue, arguments)
        self.await_count(0)
        self.server.ask("PUT", f"{self.path}/properties", {"queue.mode": "false"})
        return self.rival()

    def rival(self):
        peer = self.enterContext(socket.create_connection(("127.0.0.1", self.server.port), 60))
        return Rival(peer, f"persistent://public/default/amqp.{self.queue}")

    def channel(self):
        return self.enterContext(self.server.connect()).channel(confirms=True)

    def publish(self, items):
        channel = self.channel()
        for body in items:
            channel.publish("", self.queue, body)
        self.assertEqual(channel.wait_confirms(), [])

    def await_count(self, count):
        channel = self.channel()
        wait_until(f"the queue counts {count}", lambda: channel.count(self.queue) == count)

    def settle(self):
        """Lets the queue count, and drop what it takes for too much. A shorter time only hides faults."""
        self.channel().count(self.queue)
        time.sleep(1.5)

    def restart(self, listens, number=signal.SIGTERM):
        self.server.end(number)
        self.server.listens = listens
        self.server.start()

    def assert_bodies(self, expected):
        self.assertEqual([message.body for message in self.channel().drain(self.queue)], expected)

    def assert_not_empty(self):
        with self.assertRaisesRegex(Closed, "not empty"):
            self.channel().call("queue.delete", queue=self.queue, if_empty=True)

    def test_a_get_finds_a_message_while_the_queue_counts_again(self):
        rival = self.declare({})
        rival.send_batch(bodies(0, 10))
        self.publish(bodies(10, 15))
        holder = self.channel()
        self.assertEqual([holder.get(self.queue).body for _ in range(10)], bodies(0, 10))
        rival.subscribe()
        for entry in rival.take(3):
            rival.ack(entry)
            holder.count(self.queue)
        time.sleep(0.2)  # the queue gives back what it has read ahead
        self.assertEqual(len(holder.drain(self.queue)), 2)

    def test_a_publish_is_not_refused_while_the_queue_counts_again(self):
        rival = self.declare({"x-max-length": 3, "x-overflow": "reject-publish"})
        self.publish(bodies(0, 3))
        for body in bodies(3, 5):
            rival.send_halves(body, 0, 1)
        self.await_count(5)
        channel = self.channel()
        for _ in range(3):
            self.server.ask("POST", f"{self.path}/subscription/amqp/skip/1")
            channel.count(self.queue)
        channel.publish("", self.queue, b"fits")
        refused = channel.publish("", self.queue, b"too many")
        self.assertEqual(channel.wait_confirms(), [refused])

    def assert_room(self, channel, fitting):
        for body in fitting:
            channel.publish("", self.queue, body)
        refused = channel.publish("", self.queue, b"x" * SIZE)
        self.assertEqual(channel.wait_confirms(), [refused])

    def test_a_full_queue_refuses_while_a_rival_keeps_acknowledging(self):
        for name, limit in LIMITS.items():
            with self.subTest(name):
                rival, channel = self.declare({**limit, "x-overflow": "reject-publish"}), self.channel()
                for first in range(0, 10, 2):
                    rival.send_batch(bodies(first, first + 2))
                self.await_count(10)
                rival.subscribe()
                for first in range(10, 18, 2):
                    rival.ack(*rival.take(1, permits=2))
                    self.assert_room(channel, bodies(first, first + 2))
                self.assert_bodies(bodies(8, 18))

    def test_the_count_follows_each_kind_of_acknowledgement_at_once(self):
        rival, channel = self.declare({"x-max-length-bytes": 1000}), self.channel()
        for first in 0, 10, 20:
            rival.send_batch(bodies(first, first + 10))
        rival.send_halves(*bodies(30, 31), 0, 1)
        self.await_count(31)
        rival.subscribe()
        (batch,) = rival.take(1, permits=10)
        self.await_count(21)
        rival.ack(part(batch, 0, 3))
        self.assertEqual(channel.count(self.queue), 21)
        number = rival.ack_in_transaction([part(batch, 3, 5)])
        rival.ask(CLOSE_CONSUMER, commands.SUCCESS, f1=1, f2=1)
        self.assertEqual(channel.count(self.queue), 26)
        rival.end(number, commands.ABORT)
        self.assertEqual(channel.count(self.queue), 28)
        for left in 21, 11, 1:
            self.server.ask("POST", f"{self.path}/subscription/amqp/skip/1")
            self.assertEqual(channel.count(self.queue), left)
        self.assert_bodies(bodies(30, 31))

    def test_the_head_is_dropped_while_a_rival_keeps_acknowledging(self):
        rival, channel = self.declare({"x-max-length": 990}), self.channel()
        rival.subscribe()
        rival.send_batch(bodies(0, 10))
        (batch,) = rival.take(1, permits=10)
        for first in range(10, 1000, 10):
            rival.send_batch(bodies(first, first + 10))
        self.await_count(990)

        def acknowledge():
            while not done.is_set():
                rival.ack(part(batch, 0, 1))

        def is_at_limit():
            count = channel.count(self.queue)
            self.assertGreaterEqual(count, 990)
            return count == 990

        done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            acknowledging = pool.submit(acknowledge)
            try:
                self.publish(bodies(1000, 1005))
                wait_until("five messages are dropped", is_at_limit)
                self.assertEqual(channel.get(self.queue).body, *bodies(15, 16))
            finally:
                done.set()
        acknowledging.result()

    def test_a_full_queue_refuses_after_a_load_with_a_partly_acknowledged_batch(self):
        rival = self.declare({"x-max-length": 2997, "x-overflow": "reject-publish"})
        for first in range(0, 3000, 10):
            rival.send_batch(bodies(first, first + 10))
        rival.subscribe()
        rival.ack(part(*rival.take(1, permits=10), 0, 4))
        rival.ask(CLOSE_CONSUMER, commands.SUCCESS, f1=1, f2=1)
        self.server.ask("PUT", f"{self.path}/unload")
        self.assert_room(self.channel(), bodies(0, 1))

    def test_messages_that_an_open_transaction_has_acknowledged_push_nothing_out(self):
        for name, limit in LIMITS.items():
            with self.subTest(name):
                rival = self.declare(limit)
                self.publish(bodies(0, 10))
                rival.subscribe()
                number = rival.ack_in_transaction(rival.take(5))
                self.publish(bodies(10, 15))
                self.settle()
                rival.end(number, commands.COMMIT)
                self.assert_bodies(bodies(5, 15))

    def test_nor_does_the_part_of_a_batch_that_it_has_acknowledged(self):
        for name, limit in LIMITS.items():
            with self.subTest(name):
                rival = self.declare(limit)
                rival.send_batch(bodies(0, 10))
                rival.subscribe()
                number = rival.ack_in_transaction([part(*rival.take(1), 2, 10)])
                rival.ask(CLOSE_CONSUMER, commands.SUCCESS, f1=1, f2=1)
                self.publish(bodies(10, 18))
                self.settle()
                rival.end(number, commands.COMMIT)
                self.assert_bodies(bodies(0, 2) + bodies(10, 18))

    def test_nor_does_a_cumulative_acknowledgement_from_before_the_queue_was_opened(self):
        self.declare(LIMITS["length"]).send_batch(bodies(0, 10))
        self.await_count(10)
        self.restart(listens=False)
        try:
            rival = self.rival()
            rival.subscribe(EXCLUSIVE)
            number = rival.ack_in_transaction([part(*rival.take(1), 0, 8)], commands.CUMULATIVE)
        finally:
            self.restart(listens=True)
        self.settle()
        self.rival().end(number, commands.COMMIT)
        self.publish(bodies(10, 18))
        self.assert_bodies(bodies(8, 18))

    def test_such_messages_are_not_ready_and_come_back_after_an_abort(self):
        for is_closed in False, True:
            with self.subTest(is_closed=is_closed):
                rival = self.declare({})
                self.publish(bodies(0, 3))
                rival.subscribe()
                number = rival.ack_in_transaction(rival.take(3))
                self.assertIsNone(self.channel().get(self.queue))
                self.assert_not_empty()
                if is_closed:
                    self.restart(listens=False)
                self.rival().end(number, commands.ABORT)
                if is_closed:
                    self.restart(listens=False)
                    self.restart(listens=True)
                self.await_count(3)
                self.assert_bodies(bodies(0, 3))

    def test_a_repeated_last_chunk_pushes_nothing_out(self):
        for name, limit in LIMITS.items():
            with self.subTest(name):
                rival = self.declare(limit)
                self.publish(bodies(0, 3))
                rival.send_halves(*bodies(3, 4), 0, 1, 1)
                self.publish(bodies(4, 10))
                self.settle()
                self.assert_bodies(bodies(0, 10))

    def test_nor_does_the_rest_of_a_message_whose_first_chunk_was_skipped(self):
        self.declare(LIMITS["length"]).send_halves(*bodies(0, 1), 0, 1)
        self.await_count(1)
        self.server.ask("POST", f"{self.path}/subscription/amqp/skip/1")
        self.restart(listens=True)
        self.publish(bodies(1, 11))
        self.settle()
        self.assert_bodies(bodies(1, 11))

    def test_interleaved_chunks_count_across_an_unload_and_the_limit_holds(self):
        rival = self.declare(LIMITS["length"])
        self.publish(bodies(0, 10))
        for body in bodies(10, 13):
            rival.send_halves(body, 0)
        self.settle()
        self.server.ask("PUT", f"{self.path}/unload")
        rival = self.rival()
        for body in bodies(10, 13):
            rival.send_halves(body, 1)
        self.settle()
        self.await_count(10)
        wait_until(
            "three messages are dropped",
            lambda: self.server.ask("GET", f"{self.path}/stats")["subscriptions"]["amqp"]["msgBacklog"] == 13,
        )
        self.assert_bodies(bodies(3, 13))

    def test_acknowledged_entries_do_not_make_up_for_messages_that_a_rival_no_longer_holds(self):
        rival = self.declare(LIMITS["length"])
        rival.send_batch(bodies(0, 2))
        rival.send_batch(bodies(2, 4))
        self.publish(bodies(4, 10))
        rival.subscribe()
        (first,) = rival.take(1, permits=2)
        self.settle()
        rival.ack(first)
        rival.ack(*rival.take(1, permits=2))
        self.publish(bodies(10, 14))
        self.assert_bodies(bodies(4, 14))

    def test_a_rival_that_swaps_a_small_message_for_a_large_one_pushes_nothing_out(self):
        rival = self.declare(LIMITS["bytes"])
        self.publish([b"s", b"l" * 9 * SIZE])
        rival.subscribe()
        (small,) = rival.take(1)
        self.settle()
        rival.take(1)
        rival.peer.sendall(frame(REDELIVER, f1=1, f2=small))
        rival.ask(PING)
        self.publish(bodies(0, 9))
        self.assert_bodies([b"s", *bodies(0, 9)])

    def test_chunks_that_a_rival_holds_hide_no_ready_message(self):
        rival = self.declare({})
        rival.send_halves(*bodies(0, 1), 0, 1)
        rival.subscribe()
        rival.take(2, permits=1)
        self.publish(bodies(1, 2))
        self.settle()
        self.assert_not_empty()
        self.await_count(1)
        self.restart(listens=True)
        self.await_count(2)
        self.assert_bodies(bodies(0, 2))

    def test_a_message_with_a_repeated_chunk_takes_no_room_while_a_rival_holds_it(self):
        """The second delivery of the message ends with the second copy of its last chunk."""
        rival = self.declare(LIMITS["bytes"])
        rival.subscribe()
        rival.send_halves(*bodies(0, 1), 0, 1, 1)
        self.settle()
        rival.take(2, permits=3)
        rival.peer.sendall(frame(REDELIVER, f1=1))
        rival.take(2, permits=1)
        self.settle()
        self.publish(bodies(1, 11))
        self.settle()
        self.assert_bodies(bodies(1, 11))

    def test_nor_do_the_copies_of_its_first_and_last_chunk(self):
        rival = self.declare(LIMITS["length"])
        rival.subscribe()
        rival.send_halves(*bodies(0, 1), 0, 0, 1, 1)
        self.settle()
        rival.take(2, permits=1)
        self.settle()
        self.publish(bodies(1, 11))
        self.settle()
        # In another order of dispatch they form a duplicate.
        self.assertIn([message.body for message in self.channel().drain(self.queue)], (bodies(1, 11), bodies(0, 11)))

    def test_nor_do_they_when_a_transaction_has_acknowledged_the_message(self):
        for name, limit in LIMITS.items():
            with self.subTest(name):
                rival = self.declare(limit)
                rival.subscribe()
                rival.send_halves(*bodies(0, 1), 0, 0, 1)
                self.settle()
                number = rival.ack_in_transaction(rival.take(2, permits=1))
                rival.send_halves(*bodies(0, 1), 1)
                self.publish(bodies(1, 11))
                self.settle()
                rival.end(number, commands.COMMIT)
                self.settle()
                self.assert_bodies(bodies(1, 11))

    def test_a_delayed_batch_pushes_nothing_out_and_counts_when_it_is_due(self):
        rival = self.declare(LIMITS["length"])
        self.publish(bodies(0, 10))
        rival.send_batch(bodies(10, 16), f19=int(time.time() * 1000) + commands.HOUR_MS)
        self.settle()
        self.assert_bodies(bodies(0, 10))
        rival.send_batch(bodies(16, 20), f19=int(time.time() * 1000) + 1500)
        self.await_count(4)
        self.assert_bodies(bodies(16, 20))

    def test_a_get_is_answered_while_a_rival_keeps_acknowledging_in_a_transaction(self):
        rival = self.declare({})
        self.publish(bodies(0, 300))
        rival.subscribe()
        held = rival.take(300)
        number, channel = rival.ack_in_transaction([held.pop()]), self.channel()
        channel.count(self.queue)
        rival.ack(held.pop(), f6=number, f7=0)  # so soon after a count, the next one pauses
        with concurrent.futures.ThreadPoolExecutor() as pool:
            answer = pool.submit(channel.get, self.queue)
            while not concurrent.futures.wait([answer], 0.3).done:
                rival.ack(held.pop(), f6=number, f7=0)
        self.assertIsNone(answer.result())

    def test_a_trim_behind_a_batch_that_a_rival_has_held_is_not_taken_for_a_seek(self):
        rival, channel = self.declare({}), self.channel()
        rival.subscribe()
        rival.send_batch(bodies(0, 2))
        (batch,) = rival.take(1)
        self.settle()
        self.publish(bodies(2, 42))
        for _ in range(40):
            channel.ack(channel.get(self.queue).tag)
        self.settle()
        self.publish(bodies(42, 43))
        channel.get(self.queue)
        self.settle()
        rival.ack(batch)
        self.settle()
        self.server.ask("POST", f"{self.path}/trim")
        self.restart(listens=True, number=signal.SIGKILL)
        self.settle()
        numbers = self.server.ask("GET", f"{self.path}/internalStats")["cursors"]["amqp"]["properties"]
        self.assertEqual(numbers["geminga.backlog.rewinds"], 0)
