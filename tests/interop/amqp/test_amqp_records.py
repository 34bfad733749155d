"""The records of a vhost with several brokers, crashes, and a metadata service that goes away."""

import base64
import contextlib
import hashlib
import signal
import struct
import time
import unittest

from kazoo.client import KazooClient

from tests.interop.support.amqp_servers import AmqpBroker, AmqpBrokers
from tests.interop.support.amqp_wire import Closed, unique
from tests.interop.support.listener_servers import ONE_COPY
from tests.interop.support.servers import freeze, wait_until


def record_key(letter, identity):
    return f"amqp.{letter}" + base64.urlsafe_b64encode(hashlib.sha256(identity).digest()[:16]).decode().rstrip("=")


@contextlib.contextmanager
def paused(broker):
    freeze(broker.process)
    try:
        yield
    finally:
        broker.process.send_signal(signal.SIGCONT)


class Records(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(AmqpBrokers(2, ["numIOThreads=2", "forceDeleteNamespaceAllowed=true"]))
        cls.first, cls.second = cls.servers.brokers

    def setUp(self):
        self.vhost = unique("v")
        self.space, self.folder = f"namespaces/public/{self.vhost}", f"/admin/listener-records/public/{self.vhost}"
        self.servers.ask("PUT", self.space)

    def channel(self, broker):
        return self.enterContext(broker.connect(vhost=self.vhost)).channel(confirms=True)

    def metadata(self):
        client = KazooClient(self.servers.cluster.meta.hosts)
        client.start()
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        return client

    def topics(self):
        return [name for name in self.servers.ask("GET", f"persistent/public/{self.vhost}") if "/amqp." in name]

    def test_a_broker_never_answers_from_before_a_change_of_another(self):
        here, there = self.channel(self.first), self.channel(self.second)
        for number in range(15):
            queue, exchange = here.declare(auto_delete=True).queue, here.declare_exchange(f"e{number}")
            there.bind(queue, exchange)
            # The paused broker finds the request and the news of the unbind at the same time.
            with paused(self.second):
                here.call("queue.unbind", queue=queue, exchange=exchange)
                there.send("queue.bind", queue=queue, exchange=exchange)
            there.expect("queue.bind-ok")
            here.publish(exchange, "", b"x")
            self.assertEqual(len(here.drain(queue)), 1)

    def test_an_auto_delete_exchange_stays_if_a_concurrent_bind_succeeds(self):
        here, client = self.channel(self.first), self.enterContext(self.second.connect(vhost=self.vhost))
        queue = here.declare(auto_delete=True).queue
        for number in range(20):
            exchange, there = here.declare_exchange(f"e{number}", auto_delete=True), client.channel()
            here.bind(queue, exchange, "old")
            here.send("queue.unbind", queue=queue, exchange=exchange, key="old")
            try:
                for _ in range(number % 4):
                    there.declare_exchange(exchange, passive=True)
                there.bind(queue, exchange, "new")
            except Closed as refusal:
                self.assertEqual(refusal.code, 404)
            else:
                here.publish(exchange, "new")
                self.assertEqual(len(here.drain(queue)), 1)
            here.expect("queue.unbind-ok")

    def test_no_broker_chooses_a_queue_whose_deletion_was_answered(self):
        here, there = self.channel(self.first), self.enterContext(self.second.connect(vhost=self.vhost)).channel()
        exchange = here.declare_exchange("hash", "x-consistent-hash")
        kept = here.declare(exclusive=True).queue
        here.bind(kept, exchange, "1")
        here.consume(kept, no_ack=True)
        was_patient = True
        for _ in range(5):
            chosen = here.declare(exclusive=True).queue
            began, answer = time.monotonic(), None
            here.bind(chosen, exchange, "1000000")
            there.declare_exchange(exchange, passive=True)
            with paused(self.second), contextlib.suppress(TimeoutError):
                here.send("queue.delete", queue=chosen)
                answer = here.expect("queue.delete-ok", timeout=0.2)
                there.publish(exchange, "k", b"hashed")
            if answer is None:
                here.expect("queue.delete-ok")
                there.publish(exchange, "k", b"hashed")
            # After a second an answer leaves a broker out, and so do later answers until it has caught up.
            was_patient &= time.monotonic() - began < 1
            there.publish("", kept, b"end")
            bodies = list(iter(lambda: here.receive().body, b"end"))
            self.assertTrue(bodies == [b"hashed"] or not was_patient, bodies)

    def test_changes_are_found_that_were_made_while_a_broker_was_disconnected(self):
        here, there, meta = self.channel(self.first), self.channel(self.second), self.servers.cluster.meta
        here.declare_exchange("old")
        there.declare_exchange("old", passive=True)
        with paused(self.second):
            meta.kill(0)
            here.declare_exchange("old")
            meta.start_one(0)
            meta.wait_serving()
            here.call("exchange.delete", exchange="old")
            here.declare_exchange("new")
        there.declare_exchange("new", passive=True)
        with self.assertRaisesRegex(Closed, "no exchange 'old'"):
            there.declare_exchange("old", passive=True)

    def test_queues_in_memory_end_with_their_broker_or_its_metadata_session(self):
        broker = AmqpBroker(self.servers.cluster, [*ONE_COPY, "metadataStoreSessionTimeoutMillis=6000"])
        self.addCleanup(broker.close)
        broker.start()
        self.channel(broker).declare("mine", exclusive=True)
        broker.end(signal.SIGKILL)
        broker.start()
        owner, other, metadata = self.channel(broker), self.channel(self.first), self.metadata()
        owner.bind(owner.declare("mine", exclusive=True).queue, other.declare_exchange("events", auto_delete=True))
        other.bind(owner.declare(auto_delete=True).queue, "events")
        with paused(broker):
            wait_until("no record is left", lambda: not metadata.get_children(self.folder))
        self.assertEqual(owner.connection.wait_closed().code, 320)
        self.assertEqual(broker.end(), 0)

    def test_a_crash_between_record_and_topic_is_made_good(self):
        channel, metadata = self.channel(self.first), self.metadata()
        channel.declare("q")
        path = f"{self.folder}/" + record_key("q", b"\1q")
        data = metadata.get(path)[0]
        number = data[-24:-16]
        for broker in self.servers.brokers:
            self.assertEqual(broker.end(), 0)
        # "q" is deleted but still has its topic, and "r" is declared but has none yet.
        metadata.delete(path)
        metadata.delete(f"{self.folder}/amqp-{number.hex()}")
        tombstone = metadata.create(f"{self.folder}/" + record_key("t", b"\1q" + number), b"\1t" + data[2:])
        metadata.create(f"{self.folder}/" + record_key("q", b"\1r"), b"\1q\1\1r" + struct.pack(">IQ16x", 0, 999))
        metadata.create(f"{self.folder}/amqp-{999:016x}")
        for broker in self.servers.brokers:
            broker.start()
        wait_until("the tombstone is gone", lambda: not metadata.exists(tombstone))
        self.assertEqual(self.topics(), [])
        channel = self.channel(self.second)
        channel.publish("", "r", b"x")
        self.assertEqual(channel.get("r").body, b"x")

    def test_timers_run_after_a_restart_without_a_client(self):
        channel = self.channel(self.first)
        channel.declare("due")
        channel.declare("later", {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "due"})
        channel.publish("", "later", expiration="1500")
        self.assertFalse(channel.wait_confirms())
        for broker in self.servers.brokers:
            self.assertEqual(broker.end(), 0)
        for broker in self.servers.brokers:
            broker.start()
        stats = f"persistent/public/{self.vhost}/amqp.due/stats"
        wait_until("the message is due", lambda: self.servers.ask("GET", stats)["subscriptions"]["amqp"]["msgBacklog"])

    def test_a_deleted_namespace_takes_its_records_and_connections(self):
        channels = [self.channel(broker) for broker in self.servers.brokers * 2]
        for channel in channels:
            channel.bind(channel.declare(exclusive=True).queue, channel.declare_exchange("e"))
            channel.consume(channel.declare("q").queue)
        self.servers.ask("DELETE", self.space + "?force=true")
        for channel in channels:
            self.assertEqual(channel.connection.wait_closed().code, 320)
        self.assertIsNone(self.metadata().exists(self.folder))
        with self.assertRaisesRegex(Closed, "NOT_ALLOWED"):
            self.channel(self.second)
        self.servers.ask("PUT", self.space)
        self.channel(self.second).declare_exchange("e", "topic")
