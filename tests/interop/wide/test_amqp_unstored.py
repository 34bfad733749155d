"""A publisher learns of each message that is not stored. A full queue in memory refuses only after 30 s."""

import contextlib
import signal
from concurrent.futures import ThreadPoolExecutor

from tests.interop.support.amqp_servers import AmqpBrokers, AmqpCase, AmqpStandalone
from tests.interop.support.amqp_wire import unique

QUEUE_BYTES = 4096
CONFIG = (f"geminga.amqpMaxMemoryQueueBytes={QUEUE_BYTES}",)
BODY_MAX = 16 << 20


class UnstoredTest(AmqpCase):
    """Connections go to two brokers in turn."""

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(AmqpBrokers(2, CONFIG))

    def start_moving(self, source):
        """Sends a commit that moves a message to the queue of the test."""
        channel = self.channel()
        channel.publish("", source, b"moved")
        message = channel.get(source)
        channel.call("tx.select")
        channel.publish("", self.queue, message.body)
        channel.ack(message.tag)
        channel.send("tx.commit")
        return channel

    def test_every_publisher_to_a_queue_that_stays_full_is_told(self):
        owner = self.channel(confirms=True)
        owner.declare(self.queue, exclusive=True)
        owner.publish("", self.queue, bytes(QUEUE_BYTES))
        sources = [owner.declare(unique(), durable=durable, auto_delete=True).queue for durable in (True, False)]
        far, near, closed, leaving = (self.channel() for _ in range(4))
        for channel in (owner, far, near, closed, leaving):
            channel.publish("", self.queue)
        closed.close()
        leaving.connection.control.send("connection.close", code=200)
        movers = {source: self.start_moving(source) for source in sources}
        self.assertEqual(owner.wait_confirms(), [2])

        for name, channel, code in (("far", far, 406), ("near", near, 406), ("closed", closed, 506),
                                    ("leaving", leaving.connection.control, 506)):
            with self.subTest(name), self.refused(code, "was not stored"):
                channel.expect(timeout=10)
        for source, mover in movers.items():
            with self.subTest("commit"):
                with self.refused(406, "partial tx completion"):
                    mover.expect("tx.commit-ok")
                owner.consume(source)
                self.assertEqual(owner.receive().body, b"moved")

    def test_a_connection_closes_in_order_although_its_exclusive_queue_is_full(self):
        channel = self.channel()
        channel.declare(self.queue, exclusive=True)
        for _ in range(3):
            channel.publish("", self.queue, bytes(QUEUE_BYTES))
        channel.connection.close()
        self.assertIsNone(channel.connection.control.closed)

    def test_a_stopping_broker_that_ignores_a_publish_reports_no_orderly_close(self):
        with AmqpStandalone([*CONFIG, "numIOThreads=1"]) as server, ThreadPoolExecutor() as pool:
            idle, client = self.enterContext(server.connect()), self.enterContext(server.connect())
            waiting, late = client.channel(confirms=True), client.channel()
            waiting.declare(self.queue, exclusive=True)
            for _ in range(2):  # The second publish delays the end of the connection.
                waiting.publish("", self.queue, bytes(QUEUE_BYTES))
            late.sync()
            pool.submit(server.end, signal.SIGTERM)
            idle.wait_closed()
            with contextlib.suppress(ConnectionError):
                late.publish("", self.queue)
                client.control.send("connection.close", code=200)
            with self.refused(320):
                client.control.expect("connection.close-ok")

    def test_no_message_counts_as_unroutable_while_the_metadata_service_is_away(self):
        with AmqpBrokers(1, ["metadataStoreOperationTimeoutSeconds=5"]) as servers, servers.connect() as client:
            channel = client.channel()
            servers.cluster.meta.kill(0)
            with self.refused(541):
                channel.publish("", self.queue)
                channel.sync()

    def test_a_length_limit_closes_no_channel(self):
        channel = self.channel()
        channel.declare(self.queue, {"x-max-length": 1, "x-overflow": "reject-publish"})
        for _ in range(3):
            channel.publish("", self.queue)
        self.assertEqual(channel.count(self.queue), 1)

    def test_the_largest_body_passes_between_brokers_and_a_larger_one_names_the_key(self):
        body = bytes(range(256)) * (BODY_MAX // 256)
        for channel in (self.channel(), self.channel()):
            channel.declare(self.queue)
            channel.publish("", self.queue, body, headers={"name": "x" * 200})
            self.assertTrue([message.body for message in channel.drain(self.queue)] == [body])
            with self.refused(406, "geminga.amqpMaxMessageBytes"):
                channel.publish("", self.queue, body + b"x")
                channel.sync()
