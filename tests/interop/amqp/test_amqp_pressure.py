"""AMQP connections that are too fast, too slow, too many or silent, and the stop of the broker."""

import signal
import unittest
from concurrent.futures import ThreadPoolExecutor

from tests.interop.support.amqp_frames import method_frame
from tests.interop.support.amqp_servers import AmqpCase, AmqpStandalone
from tests.interop.support.servers import wait_until

KIB = 1024


class MemoryTest(AmqpCase):
    config = ("geminga.amqpMemoryQueuesBytes=1M",)

    def test_a_queue_in_memory_goes_to_storage_and_keeps_priorities_and_order(self):
        channel = self.channel(confirms=True)
        channel.declare(self.queue, {"x-max-priority": 1}, exclusive=True)
        bodies = [number.to_bytes(2, "big") * (100 * KIB if number % 50 == 7 else KIB) for number in range(1500)]
        for number, body in enumerate(bodies):
            channel.publish("", self.queue, body, priority=number % 2)
        self.assertEqual((channel.wait_confirms(), channel.count(self.queue)), ([], len(bodies)))
        channel.consume(self.queue)
        expected = bodies[1::2] + bodies[::2]
        self.assertTrue([channel.receive().body for _ in bodies] == expected)
        channel.call("basic.recover", requeue=True)
        self.assertTrue([channel.receive().body for _ in bodies] == expected)


class OversizedTest(unittest.TestCase):
    def test_a_message_that_fills_the_memory_is_delivered_and_redelivered(self):
        with AmqpStandalone(flags=("--memory", "16M")) as server, server.connect() as client:
            channel, bodies = client.channel(confirms=True), [bytes([n]) * 16 * KIB * KIB for n in range(3)]
            channel.declare("large")
            for body in bodies:
                channel.publish("", "large", body)
            self.assertEqual(channel.wait_confirms(), [])
            for count in (1, len(bodies)):
                with server.connect() as other:
                    reader = other.channel()
                    reader.qos(count)
                    reader.consume("large")
                    self.assertTrue([reader.receive().body for _ in range(count)] == bodies[:count])
                wait_until("the return of the messages", lambda: channel.count("large") == len(bodies))


class PressureTest(AmqpCase):
    config = ("geminga.amqpMaxMemoryQueueBytes=4096", "geminga.amqpMaxPendingPublishBytes=4096",
              "geminga.amqpMaxTransactionBytes=4096", "geminga.amqpDeadlockTimeoutMs=0")

    def flood(self, channel):
        """It fits into the buffers of the socket."""
        channel.declare(self.queue, durable=False, auto_delete=True)
        for number in range(20):
            channel.publish("", self.queue, [number] * KIB)

    def test_a_full_queue_blocks_its_publisher_until_it_is_consumed(self):
        channel, reader = self.channel(confirms=True), self.channel()
        self.flood(channel)
        channel.connection.control.expect("connection.blocked")
        self.assertTrue(channel.unconfirmed)
        reader.consume(self.queue, no_ack=True)
        self.assertEqual([reader.receive().body[0] for _ in range(20)], list(range(20)))
        channel.connection.control.expect("connection.unblocked")
        self.assertEqual(channel.wait_confirms(), [])

    def test_a_connection_that_fills_its_own_queue_is_not_deadlocked(self):
        channel = self.channel(confirms=True)
        channel.declare(self.queue, durable=False, auto_delete=True)
        channel.qos(1)
        channel.consume(self.queue)
        self.flood(channel)
        bodies = []
        while channel.unconfirmed or len(bodies) + len(channel.nacked) < 20:
            channel.wait()
            while channel.inbox:
                message = channel.receive()
                bodies.append(message.body[0])
                channel.ack(message.tag)
        self.assertTrue(channel.nacked)
        self.assertEqual(bodies, [number for number in range(20) if number + 1 not in channel.nacked])

    def test_a_consumer_that_does_not_read_leaves_the_backlog_in_the_queue(self):
        channel, slow = self.channel(), self.channel()
        channel.declare(self.queue)
        slow.consume(self.queue, no_ack=True)
        sent = 0
        while channel.count(self.queue) < 8:
            channel.publish("", self.queue, bytes([sent]) * 512 * KIB)
            sent += 1
            self.assertLess(sent, 200)
        self.assertEqual([slow.receive().body[0] for _ in range(sent)], list(range(sent)))

    def test_a_commit_may_make_the_room_that_it_needs(self):
        channel = self.channel()
        channel.declare(self.queue, exclusive=True)
        channel.publish("", self.queue, bytes(5 * KIB))
        channel.call("tx.select")
        channel.ack(channel.get(self.queue).tag)
        channel.publish("", self.queue, b"next")
        channel.call("tx.commit")
        channel.consume(self.queue)
        self.assertEqual(channel.receive().body, b"next")

    def test_a_transaction_has_a_limit(self):
        channel = self.channel()
        channel.call("tx.select")
        with self.refused(406, "amqpMaxTransactionBytes"):
            self.flood(channel)
            channel.call("tx.commit")

    def test_closed_channels_leave_nothing(self):
        client = self.connect()
        for _ in range(5):
            client.send(b"".join(method_frame(number, name) for number in range(1, 1001)
                                 for name in ("channel.open", "channel.close")))
            for _ in range(2000):
                client.pump()
        self.assertEqual([method.name for method in client.channels[1000].inbox],
                         ["channel.open-ok", "channel.close-ok"] * 5)
        wait_until("no channel is counted", lambda: not self.server.metric("geminga_amqp_channels"))

    def test_a_silent_client_gets_heartbeats_and_is_dropped(self):
        client = self.connect(heartbeat=2)
        self.assertIsNone(client.wait_closed())
        self.assertTrue(client.heartbeats)

    def test_connections_are_limited_and_a_stop_closes_them_with_320(self):
        with AmqpStandalone(["brokerMaxConnections=1"]) as server, ThreadPoolExecutor() as pool:
            channel = self.enterContext(server.connect()).channel(confirms=True)
            with self.refused(530, "connection refused"):
                server.connect()
            channel.declare(self.queue)
            for _ in range(300):
                channel.publish("", self.queue)
            channel.wait()
            status = pool.submit(server.end, signal.SIGTERM)
            self.assertEqual((channel.connection.wait_closed().code, status.result(), channel.nacked), (320, 0, []))
            server.start()
            with server.connect() as client:
                self.assertGreaterEqual(client.channel().count(self.queue), 300 - len(channel.unconfirmed))
