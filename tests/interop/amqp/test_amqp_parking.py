"""A stored queue parks what it gives up and no other queue takes, and an administrator sends it back."""

import os
import socket
import subprocess
import unittest

import confluent_kafka
import pulsar

from tests.interop.amqp.test_amqp_topics import SPACE, TopicCase, bodies_of, dead_letters_to, numbered
from tests.interop.support import pulsar_wire as wire
from tests.interop.support.amqp_servers import AmqpStandalone
from tests.interop.support.amqp_wire import PATIENCE_S, Client, Closed, unique
from tests.interop.support.mosquitto_files import WITH_USERS
from tests.interop.support.mqtt_admin import Operator
from tests.interop.support.servers import program, wait_until

QUORUM = {"x-queue-type": "quorum"}
ONCE = QUORUM | {"x-delivery-limit": 0}


class Parking(TopicCase):
    def send(self, *bodies, **properties):
        for body in bodies:
            self.amqp.publish("", self.queue, body, **properties)
        self.assertFalse(self.amqp.wait_confirms())

    def stats(self):
        return self.server.ask("GET", f"{SPACE}/{self.topic}/stats")["subscriptions"]["amqp"]

    def await_no_backlog(self):
        wait_until("the queue has acknowledged all", lambda: self.stats()["msgBacklog"] == 0)

    def letters(self):
        route = f"{self.topic}-amqp-DLQ/subscription/dead-letters/deadLetters"
        return self.server.ask("GET", f"{SPACE}/{route}?origin={self.topic}&originSubscription=amqp")["letters"]

    def send_back(self, count):
        subprocess.run([program(), "admin", "--admin-url", self.server.http, "queues", "send-back", self.topic,
                        "-s", "amqp"], check=True, capture_output=True, timeout=PATIENCE_S)
        self.amqp.consume(self.queue, no_ack=True)
        return [self.amqp.receive() for _ in range(count)]

    def has_no_letters(self):
        return f"{self.topic}-amqp-DLQ" not in str(self.server.ask("GET", SPACE))

    def test_a_message_at_the_default_limit_outlasts_a_kill_and_returns_as_it_was(self):
        self.amqp.declare(self.queue, QUORUM)
        self.send(b"invoice", headers={"n": 7}, content_type="text/plain")
        for _ in range(21):
            self.amqp.reject(self.amqp.get(self.queue).tag)
        self.await_no_backlog()
        self.assertEqual(self.stats()["msgDeadLettered"], 1)
        self.amqp.close()
        self.server.restart()
        self.amqp = self.channel()
        self.assertEqual({(one["preview"], one["reason"], one["attempts"]) for one in self.letters()},
                         {("invoice", "delivery_limit", "21")})
        message, = self.send_back(1)
        self.assertEqual((message.body, message.headers), (b"invoice", {"n": 7}))
        self.assertEqual(self.letters(), [])

    def test_dead_letters_that_no_queue_takes_are_parked(self):
        fanout = self.amqp.declare_exchange(unique(), "fanout")
        for reason, arguments in (("rejected", {"x-dead-letter-exchange": unique()}),
                                  ("maxlen", {"x-dead-letter-exchange": fanout, "x-max-length": 0}),
                                  ("expired", None)):
            with self.subTest(reason):
                self.queue = unique()
                self.topic = f"amqp.{self.queue}"
                self.amqp.declare(self.queue, arguments or dead_letters_to(self.queue) | {"x-message-ttl": 1})
                self.send(b"a")
                if reason == "rejected":
                    self.amqp.reject(self.amqp.get(self.queue).tag, requeue=False)
                self.await_no_backlog()
                self.assertEqual([(one["preview"], one["reason"]) for one in self.letters()], [("a", reason)])

    def test_a_routed_letter_and_a_plain_rejection_are_not_parked(self):
        target = self.amqp.declare(unique(), QUORUM).queue
        self.amqp.declare(self.queue, ONCE | dead_letters_to(target))
        self.send(b"a")
        self.amqp.reject(self.amqp.get(self.queue).tag)
        self.await_no_backlog()
        self.assertTrue(self.has_no_letters())
        self.topic = f"amqp.{target}"
        self.amqp.reject(self.amqp.get(target).tag, requeue=False)
        self.await_no_backlog()
        self.assertTrue(self.has_no_letters())

    def test_no_queue_can_take_the_topic_of_parked_messages(self):
        with self.assertRaisesRegex(Closed, "reserved for parked messages"):
            self.amqp.declare(f"{self.queue}-amqp-DLQ")

    def test_a_namespace_can_choose_to_drop(self):
        route = "namespaces/public/default/properties"
        self.server.ask("PUT", route, {"queue.undeliverable": "drop"})
        self.addCleanup(self.server.ask, "DELETE", route)
        self.amqp.declare(self.queue, ONCE)
        self.send(b"a")
        self.amqp.reject(self.amqp.get(self.queue).tag)
        self.await_no_backlog()
        self.assertTrue(self.has_no_letters())

    def test_a_message_stays_while_its_copy_cannot_be_stored(self):
        letters = f"{SPACE}/{self.topic}-amqp-DLQ"
        self.server.ask("PUT", letters)
        self.server.ask("POST", f"{letters}/terminate")
        self.amqp.declare(self.queue, ONCE)
        self.send(b"a", b"b")
        self.amqp.reject(self.amqp.get(self.queue).tag)
        wait_until("an attempt has failed", lambda: self.stats().get("deadLetterFailures"))
        self.assertEqual(bodies_of(self.amqp.drain(self.queue)), [b"b"])
        self.server.ask("PUT", f"{SPACE}/{self.topic}/unload")
        wait_until("it waits again",
                   lambda: self.amqp.get(self.queue) is None and self.stats().get("deadLettersWaiting"))
        self.server.ask("DELETE", f"{letters}?force=true")
        self.await_no_backlog()
        self.assertEqual(bodies_of(self.send_back(1)), [b"a"])

    def test_large_chunked_and_batched_messages_are_parked_whole_and_alone(self):
        self.amqp.declare(self.queue, ONCE)
        large, chunked = os.urandom(9 << 20), os.urandom(6 << 20)
        self.send(large)
        self.pulsar.create_producer(self.topic, chunking_enabled=True).send(chunked)
        producer = confluent_kafka.Producer(self.kafka | {"enable.idempotence": True, "linger.ms": 1000})
        producer.list_topics(self.topic)
        for body in numbered(5):
            producer.produce(self.topic, body)
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        failing = [numbered(5)[3], chunked, large]
        for _ in range(7):
            message = wait_until("a message comes", lambda: self.amqp.get(self.queue))
            (self.amqp.reject if message.body in failing else self.amqp.ack)(message.tag)
        self.await_no_backlog()
        self.assertEqual(len(self.letters()), len(failing))
        self.assertTrue(sorted(bodies_of(self.send_back(3)), key=len) == failing)

    def test_a_chunked_message_that_the_queue_could_not_deliver_is_refused(self):
        self.amqp.declare(self.queue)
        producer = self.pulsar.create_producer(self.topic, chunking_enabled=True,
                                               compression_type=pulsar.CompressionType.ZSTD)
        with self.assertRaises(pulsar.PulsarException):
            producer.send(os.urandom(6 << 20) + bytes(251 << 20))
        producer.send(b"small")
        self.assertEqual(self.amqp.get(self.queue).body, b"small")

    def test_a_replicated_chunked_message_above_the_memory_is_delivered(self):
        producer, send_receipt, producer_success = 5, 7, 17
        chunks = [os.urandom(1 << 20) for _ in range(80)]
        with (AmqpStandalone(flags=("--memory", "16M")) as server, server.connect() as client,
              socket.create_connection(("127.0.0.1", server.port), PATIENCE_S) as peer):
            channel = client.channel()
            channel.declare(self.queue)
            name = f"persistent://public/default/{self.topic}".encode()
            peer.sendall(wire.CONNECT + wire.frame(producer, f1=name, f2=1, f3=1, f4=b"pulsar.repl.west"))
            wire.read_command(peer, producer_success)

            def replicate(uuid, announced):
                for index, chunk in enumerate(chunks):
                    metadata = wire.fields(f5=b"west", f9=announced, f26=uuid, f27=80, f28=announced, f29=index)
                    peer.sendall(wire.message_frame(1, 0, chunk, metadata))
                    self.assertEqual(wire.read_any_frame(peer)[0], send_receipt)

            replicate(b"u", 80 << 20)
            replicate(b"above what a queue reserves", 300 << 20)
            server.ask("PUT", f"{SPACE}/{self.topic}/unload")
            channel.consume(self.queue, no_ack=True)
            self.assertTrue(channel.receive().body == b"".join(chunks))
            why = f"{SPACE}/{self.topic}/subscription/amqp/why-blocked"
            wait_until("the cause is named", lambda: "memoryFull" in str(server.ask("GET", why)))

    def test_a_queue_parks_in_the_dead_letter_topic_that_its_topic_names(self):
        target = unique()
        self.amqp.declare(self.queue, ONCE)
        self.admin("PUT", "/properties", {"queue.deadLetterTopic": target})
        self.publish([b"a"])
        self.amqp.reject(self.amqp.get(self.queue).tag)
        wait_until("the target is created", lambda: self.exists(target))
        letters = self.pulsar.subscribe(target, "dead-letters", initial_position=pulsar.InitialPosition.Earliest)
        self.assertEqual(letters.receive(PATIENCE_S * 1000).data(), b"a")


class NamespacePolicies(TopicCase):
    config = ("backlogQuotaCheckIntervalInSeconds=1",)

    def backlog(self, topic, subscription):
        return self.server.ask("GET", f"{SPACE}/{topic}/stats")["subscriptions"][subscription]["msgBacklog"]

    def await_expiry(self, topic):
        """Returns when the policies have removed a message that is sent now."""
        self.server.ask("PUT", f"{SPACE}/{topic}/subscription/s")
        self.pulsar.create_producer(topic).send(b"witness")
        wait_until("the witness is gone", lambda: self.backlog(topic, "s") == 0)

    def test_parked_messages_outlast_what_spares_their_queue(self):
        space, parked = "namespaces/public/default", f"{self.topic}-amqp-DLQ"
        self.server.ask("PUT", f"{space}/properties", {"queue.ttl": "1ms"})
        self.amqp.declare(self.queue, ONCE)
        self.publish([b"a"])
        self.amqp.reject(self.amqp.get(self.queue).tag)
        wait_until("it is parked", lambda: self.backlog(self.topic, "amqp") == 0)
        self.server.ask("DELETE", f"{space}/properties")
        self.server.ask("POST", f"{space}/backlogQuota?backlogQuotaType=message_age",
                        {"limitTime": 1, "limitSize": -1, "policy": "consumer_backlog_eviction"})
        self.server.ask("POST", f"{space}/messageTTL", 1)
        self.await_expiry(unique())
        letter = self.pulsar.subscribe(parked, "dead-letters").receive(PATIENCE_S * 1000)
        self.assertEqual((letter.data(), letter.properties().get("queue.expiresAt")), (b"a", None))
        self.server.ask("POST", f"{SPACE}/{parked}/messageTTL?messageTTL=1")
        wait_until("its own time to live applies", lambda: self.backlog(parked, "dead-letters") == 0)


class FullTargets(TopicCase):
    """The dead letters of the queue go to a full one, which passes them on to an exchange."""

    def setUp(self):
        super().setUp()
        self.fanout = self.amqp.declare_exchange(unique(), "fanout")
        self.full = self.amqp.declare(unique(), {"x-max-length": 0, "x-overflow": "reject-publish-dlx",
                                                 "x-dead-letter-exchange": self.fanout}).queue
        self.amqp.declare(self.queue, dead_letters_to(self.full))

    def target(self, arguments=None):
        queue = self.amqp.declare(unique(), arguments).queue
        self.amqp.bind(queue, self.fanout, "")
        return queue

    def kill(self, bodies):
        self.publish(bodies)
        for _ in bodies:
            self.amqp.reject(self.amqp.get(self.queue).tag, requeue=False)

    def backlog(self):
        return self.admin("GET", "/stats")["subscriptions"]["amqp"]["msgBacklog"]

    def await_refusal(self):
        wait_until("the letter waits or is gone", lambda: not self.backlog() or any(
            "dead letters wait" in line and self.queue in line for line in self.server.whole_log().splitlines()))
        self.assertEqual(self.backlog(), 1)

    def test_a_letter_without_a_further_route_waits_through_a_kill(self):
        self.kill([b"a"])
        self.await_refusal()
        self.amqp.close()
        self.server.restart()
        self.amqp = self.channel()
        self.amqp.consume(self.target(), no_ack=True)
        if message := self.amqp.get(self.queue):  # the kill may have undone the rejection
            self.amqp.reject(message.tag, requeue=False)
        self.assertEqual(self.amqp.receive().body, b"a")

    def test_each_further_target_gets_a_letter_once(self):
        free, narrow = self.target(), self.target({"x-max-length": 1, "x-overflow": "reject-publish"})
        self.kill(numbered(20))
        wait_until("the free queue has all", lambda: self.amqp.count(free) >= 20)
        self.assertGreaterEqual(self.backlog(), 19)
        self.amqp.consume(narrow, no_ack=True)
        self.assertCountEqual([self.amqp.receive().body for _ in range(20)], numbered(20))
        wait_until("all have left their queue", lambda: self.backlog() == 0)
        self.assertEqual(bodies_of(self.amqp.drain(free)), numbered(20))

    def test_two_full_queues_that_pass_letters_to_each_other_go_on(self):
        passing = {"x-max-length": 1, "x-overflow": "reject-publish-dlx", "x-dead-letter-exchange": self.fanout}
        got = {self.target(passing): set() for _ in range(2)}
        self.kill(numbered(6))

        def have_all():
            for queue, bodies in got.items():
                bodies.update(bodies_of(self.amqp.drain(queue)))
            return not self.backlog() and set.union(*got.values()) == set(numbered(6))
        wait_until("each letter has reached one of them", have_all)


class WithLogins(unittest.TestCase):
    def test_a_standalone_parks_without_further_settings(self):
        server = self.enterContext(AmqpStandalone(WITH_USERS))
        root = Operator(server.http_port)
        channel = self.enterContext(Client(server.amqp_port, user="", password=root.token)).channel(confirms=True)
        channel.declare("jobs", ONCE)
        channel.publish("", "jobs", b"a")
        self.assertFalse(channel.wait_confirms())
        channel.reject(channel.get("jobs").tag)
        wait_until("it is parked", lambda: root.pulsar("GET", f"{SPACE}/amqp.jobs/stats")["subscriptions"]["amqp"].get(
            "msgDeadLettered"))
