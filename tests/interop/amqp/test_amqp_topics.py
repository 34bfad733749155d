"""Stored queues as topics: Pulsar's and Kafka's clients, policies and tools, unloads and restarts."""

import contextlib
import datetime
import os
import random
import signal
import tempfile
import urllib.error
from pathlib import Path

import confluent_kafka
import pulsar

from tests.interop.storage.test_offload import on_bookies
from tests.interop.support.amqp_frames import content_frames, method_frame
from tests.interop.support.amqp_servers import AmqpCase, AmqpStandalone
from tests.interop.support.amqp_wire import PATIENCE_S, Closed, unique
from tests.interop.support.servers import free_ports, wait_until

SPACE = "persistent/public/default"
EARLIEST = pulsar.InitialPosition.Earliest
PATIENCE_MS = PATIENCE_S * 1000


def numbered(count, first=0):
    return [b"%06d" % number for number in range(first, first + count)]


def bodies_of(messages):
    return [message.body for message in messages]


def dead_letters_to(queue):
    return {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": queue}


class TopicCase(AmqpCase):
    @classmethod
    def setUpClass(cls):
        (port,) = free_ports(1)
        cls.kafka = {"bootstrap.servers": f"127.0.0.1:{port}", "log_level": 0, "retry.backoff.ms": 10}
        cls.server = cls.enterClassContext(AmqpStandalone(cls.config, flags=[f"--kafka-port={port}"],
                                                          management=cls.management))

    def setUp(self):
        super().setUp()
        self.topic = f"amqp.{self.queue}"
        self.amqp = self.channel(confirms=True)
        self.pulsar = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(self.pulsar.close)

    def admin(self, method, path="", body=None):
        return self.server.ask(method, f"{SPACE}/{self.topic}{path}", body)

    def exists(self, topic):
        return f"persistent://public/default/{topic}" in self.server.ask("GET", SPACE)

    def publish(self, bodies, **properties):
        for body in bodies:
            self.amqp.publish("", self.queue, body, **properties)
        self.assertEqual(self.amqp.wait_confirms(), [])

    def send_by_pulsar(self, topic, bodies, **options):
        producer = self.pulsar.create_producer(topic, batching_enabled=True, block_if_queue_full=True, **options)
        for body in bodies:
            producer.send_async(body, None)
        producer.flush()
        producer.close()

    def kafka_producer(self, **options):
        """The batches of an idempotent producer are stored whole."""
        options |= {"enable.idempotence": True, "compression.type": "lz4"}
        producer = confluent_kafka.Producer(self.kafka | options)
        producer.list_topics(self.topic, PATIENCE_S)
        return producer

    def send_by_kafka(self, producer, bodies):
        errors = []
        for body in bodies:
            producer.produce(self.topic, body, on_delivery=lambda error, _: errors.append(error))
        producer.flush(PATIENCE_S)
        self.assertEqual(errors, [None] * len(bodies))

    def await_count(self, count):
        wait_until(f"the queue has {count} messages", lambda: self.amqp.count(self.queue) == count)

    def drain(self):
        return bodies_of(self.amqp.drain(self.queue))


class OtherClients(TopicCase):
    config = ("transactionCoordinatorEnabled=true",)

    def test_pulsar_and_kafka_read_copies(self):
        self.amqp.declare(self.queue)
        self.publish([b"body"], headers={"color": "red"})
        copy = self.pulsar.subscribe(self.topic, "audit", initial_position=EARLIEST).receive(PATIENCE_MS)
        self.assertEqual((copy.data(), copy.partition_key(), copy.properties()["color"]), (b"body", self.queue, "red"))
        reader = confluent_kafka.Consumer(self.kafka | {"group.id": unique(), "enable.auto.commit": False})
        self.addCleanup(reader.close)
        reader.assign([confluent_kafka.TopicPartition(self.topic, 0, 0)])
        self.assertEqual(reader.poll(PATIENCE_S).value(), b"body")
        self.assertEqual(self.drain(), [b"body"])

    def test_a_pulsar_consumer_competes_and_cannot_unsubscribe(self):
        self.amqp.declare(self.queue)
        self.publish(numbered(100))
        held = self.amqp.get(self.queue)
        rival = self.pulsar.subscribe(self.topic, "amqp", pulsar.ConsumerType.Shared)
        taken = [rival.receive(PATIENCE_MS) for _ in range(99)]
        self.assertEqual(sorted([held.body, *(message.data() for message in taken)]), numbered(100))
        self.assertIsNone(self.amqp.get(self.queue))
        self.assertRaises(pulsar.PulsarException, rival.unsubscribe)
        rival.close()
        self.await_count(99)

    def test_compressed_batches_and_chunks_are_single_messages(self):
        self.amqp.declare(self.queue)
        large = os.urandom(6 << 20)
        self.send_by_pulsar(self.topic, numbered(50), compression_type=pulsar.CompressionType.ZSTD)
        self.pulsar.create_producer(self.topic, chunking_enabled=True).send(large)
        self.await_count(51)
        messages = [self.amqp.get(self.queue) for _ in range(51)]
        self.assertTrue(bodies_of(messages) == [*numbered(50), large])
        self.amqp.nack(messages[-1].tag, multiple=True)
        self.assertTrue(self.drain() == [*numbered(50), large])
        wait_until("all entries are acknowledged",
                   lambda: self.admin("GET", "/stats")["subscriptions"]["amqp"]["msgBacklog"] == 0)

    def test_only_committed_messages_count(self):
        self.amqp.declare(self.queue)
        producer = self.kafka_producer(**{"transactional.id": unique()})
        producer.init_transactions(PATIENCE_S)
        for first, end in ((0, producer.abort_transaction), (10, producer.commit_transaction)):
            producer.begin_transaction()
            self.send_by_kafka(producer, numbered(5, first))
            self.assertIsNone(self.amqp.get(self.queue))
            end(PATIENCE_S)
        self.await_count(5)
        self.assertEqual(self.drain(), numbered(5, 10))

    def test_a_delayed_message_is_neither_ready_nor_purged(self):
        self.amqp.declare(self.queue)
        self.publish(numbered(100))
        producer = self.pulsar.create_producer(self.topic)
        producer.send(b"later", deliver_after=datetime.timedelta(hours=1))
        producer.close()
        self.admin("PUT", "/unload")
        self.await_count(100)
        self.assertEqual(self.amqp.call("queue.purge", queue=self.queue).messages, 100)
        self.assertEqual(self.admin("GET", "/stats")["subscriptions"]["amqp"]["msgBacklog"], 1)
        self.pulsar.create_producer(self.topic).send(b"soon", deliver_after=datetime.timedelta(milliseconds=50))
        self.amqp.consume(self.queue)
        self.assertEqual(self.amqp.receive().body, b"soon")

    def test_a_purge_keeps_all_chunks_of_a_delayed_message(self):
        self.amqp.declare(self.queue)
        self.publish(numbered(100))
        producer = self.pulsar.create_producer(self.topic, chunking_enabled=True)
        producer.send(bytes(6 << 20), deliver_after=datetime.timedelta(hours=1))
        self.amqp.call("queue.purge", queue=self.queue)
        self.assertEqual(self.admin("GET", "/stats")["subscriptions"]["amqp"]["msgBacklog"], 2)

    def test_a_requeued_batch_is_not_decoded_for_each_of_its_messages(self):
        """A delivery takes two slabs, and each expansion of the batch a further one."""
        bodies = numbered(2000)
        self.amqp.declare(self.queue, {"x-queue-type": "quorum"}, durable=True)
        producer = self.kafka_producer(**{"batch.num.messages": len(bodies), "linger.ms": 10000,
                                          "compression.type": "lz4"})
        for body in bodies:
            producer.produce(self.topic, body, headers={"n": body})
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        consumer = self.amqp.consume(self.queue)
        messages = [self.amqp.receive() for _ in bodies]
        self.amqp.cancel(consumer)
        random.Random(1).shuffle(messages)
        for message in messages:
            self.amqp.reject(message.tag)
        wait_until("all are back", lambda: self.amqp.count(self.queue) == len(bodies))
        slabs = self.server.metric("geminga_slab_taken_total")
        self.amqp.consume(self.queue, no_ack=True)
        for message in messages:
            again = self.amqp.receive()
            self.assertEqual((again.body, again.headers["n"]), (message.body, message.headers["n"]))
        self.assertLess(self.server.metric("geminga_slab_taken_total") - slabs, 3 * len(bodies))

    def test_aborted_entries_push_no_message_out(self):
        self.amqp.declare(self.queue, {"x-max-length": 3})
        self.publish(numbered(3))
        producer = self.kafka_producer(**{"transactional.id": unique()})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        self.send_by_kafka(producer, [os.urandom(600_000) for _ in range(12)])  # Counting them takes several reads.
        self.await_count(3)
        producer.abort_transaction(PATIENCE_S)
        self.await_count(3)
        self.assertEqual(self.drain(), numbered(3))

    def test_dropping_keeps_up_with_a_flood(self):
        count, target = 60000, self.amqp.declare(unique()).queue
        self.amqp.declare(self.queue, {"x-max-length": 10, "x-dead-letter-exchange": "",
                                       "x-dead-letter-routing-key": target})
        # Publishes never wait for dead letters, so the flood would pile up while the target creates its first ledger.
        self.amqp.publish("", target)
        self.assertEqual((self.amqp.wait_confirms(), len(self.amqp.drain(target))), ([], 1))
        channel = self.channel()
        frames = (method_frame(channel.number, "basic.publish", exchange="", key=self.queue)
                  + content_frames(channel.number, b"x", channel.connection.frame_max))
        channel.connection.send(frames * count)

        def count_stored():
            stats = self.admin("GET", "/stats")
            self.assertLess(stats["subscriptions"]["amqp"]["msgBacklog"], count // 3)
            return stats["msgInCounter"]
        for part in range(5000, count + 1, 5000):  # one deadline for all would demand a speed
            wait_until(f"{part} messages are stored", lambda part=part: count_stored() >= part)
        self.assertEqual(count_stored(), count)
        wait_until("all dead letters are stored", lambda: self.amqp.count(target) == count - 10)

    def test_a_topic_that_was_in_use_outlives_the_queue(self):
        self.send_by_pulsar(self.topic, [b"earlier"])
        self.assertEqual(self.amqp.declare(self.queue).messages, 0)
        self.publish([b"x"])
        self.amqp.call("queue.delete", queue=self.queue)
        wait_until("the subscription is gone", lambda: self.admin("GET", "/subscriptions") == [])
        reader = self.pulsar.create_reader(self.topic, pulsar.MessageId.earliest)
        self.assertEqual(reader.read_next(PATIENCE_MS).data(), b"earlier")

    def test_a_successor_inherits_no_schema_policy_or_grant(self):
        schema = f"schemas/public/default/{self.topic}/schema"
        self.amqp.declare(self.queue)
        self.server.ask("POST", schema, {"type": "STRING", "schema": "", "properties": {}})
        self.admin("POST", "/permissions/reader", ["consume"])
        self.admin("POST", "/maxProducers", 7)
        self.amqp.call("queue.delete", queue=self.queue)
        self.amqp.declare(self.queue)
        self.assertEqual(self.admin("GET", "/permissions"), {})
        wait_until("the policy is gone", lambda: not self.admin("GET", "/maxProducers"))
        self.assertRaisesRegex(urllib.error.HTTPError, "404", self.server.ask, "GET", schema)

    def test_a_queue_that_cannot_open_its_topic_can_be_deleted(self):
        source = unique("t")
        self.server.ask("PUT", f"{SPACE}/{source}")
        self.admin("PUT", body={"PULSAR.SHADOW_SOURCE": f"persistent://public/default/{source}"})
        self.channel().send("queue.declare", queue=self.queue, durable=True)
        wait_until("the queue has a record", self.is_declared)
        self.server.restart(signal.SIGTERM)  # The waiting declare would create the queue again.
        self.channel().call("queue.delete", queue=self.queue)
        self.assertFalse(self.is_declared())
        self.assertTrue(self.exists(self.topic))

    def is_declared(self):
        with contextlib.suppress(Closed):
            self.channel().bind(self.queue, "amq.direct", self.queue)
            return True
        return False

    def test_a_queue_consumes_and_feeds_a_partitioned_topic(self):
        source = unique("t")
        self.server.ask("PUT", f"{SPACE}/{source}/partitions", 3)
        self.send_by_pulsar(source, numbered(2000), batching_max_messages=70)
        self.amqp.declare(self.queue, {"x-pulsar-topic": source})
        self.await_count(2000)
        self.admin("PUT", "/unload")
        watcher = self.pulsar.subscribe(source, "watcher")
        self.publish(numbered(1, 2000))
        self.assertEqual(watcher.receive(PATIENCE_MS).data(), b"002000")
        self.send_by_pulsar(source, numbered(9, 2001))
        self.await_count(2010)
        self.amqp.consume(self.queue, no_ack=True)
        self.assertEqual(sorted(self.amqp.receive().body for _ in range(2010)), numbered(2010))
        self.amqp.call("queue.delete", queue=self.queue)
        wait_until("the queue's subscription is gone",
                   lambda: self.server.ask("GET", f"{SPACE}/{source}/subscriptions") == ["watcher"])
        self.assertFalse(self.exists(self.topic))

    def run_model(self, seed, add):
        """Random steps on the queue and on a sorted list. `add` publishes, and returns pairs of rank and body."""
        dice, ready, held = random.Random(seed), [], {}
        for step in range(150):
            act = dice.choices(["add", "get", "ack", "requeue", "purge", "unload"], [12, 16, 8, 5, 1, 1])[0]
            if act == "add":
                ready += add(dice, numbered(dice.choice([1, 3, 70]), step * 100))
            elif act == "get":
                for _ in range(min(len(ready), dice.choice([1, 5, 40]))):
                    message = self.amqp.get(self.queue)
                    self.assertEqual(message.body, ready[0][1], f"step {step}")
                    held[message.tag] = ready.pop(0)
            elif act == "purge":
                self.assertEqual(self.amqp.call("queue.purge", queue=self.queue).messages, len(ready))
                ready.clear()
            elif act == "unload":
                self.admin("PUT", "/unload")
            for tag in dice.sample(list(held), len(held) // 2) if act in ("ack", "requeue") else ():
                (self.amqp.ack if act == "ack" else self.amqp.nack)(tag)
                item = held.pop(tag)
                ready += [item] if act == "requeue" else []
            ready.sort()
            self.await_count(len(ready))

    def run_priorities(self, highest):
        def add(dice, bodies):
            items = [(-dice.randrange(highest + 1), body) for body in bodies]
            for rank, body in items:
                self.amqp.publish("", self.queue, body, priority=-rank)
            self.assertEqual(self.amqp.wait_confirms(), [])
            return items
        self.amqp.declare(self.queue, {"x-max-priority": highest})
        self.run_model(int(os.environ.get("SEED", 1)), add)

    def test_priorities_are_strict_in_random_use(self):
        self.run_priorities(5)

    def test_all_256_priorities_are_strict_in_random_use(self):
        self.run_priorities(255)

    def test_many_priorities_hold_for_pulsar_producers_and_after_a_move(self):
        self.amqp.declare(self.queue, {"x-max-priority": 100})
        for body, priority in (b"a", 98), (b"b", 100), (b"c", 255):
            self.publish([body], priority=priority)
        self.pulsar.create_producer(self.topic).send(b"d", {"queue.priority": "99"})
        self.publish([bytes(4 << 20)] * 8, priority=40)  # so that the side log gets a record
        levels = self.admin("GET", "/stats")["subscriptions"]["amqp"]["msgBacklogByPriority"]
        self.assertEqual({level: count for level, count in levels.items() if count},
                         {"40": 8, "98": 1, "99": 1, "100": 2})
        self.admin("PUT", "/unload")
        self.assertEqual([self.amqp.get(self.queue).body for _ in range(4)], [b"b", b"c", b"d", b"a"])

    def test_a_running_queue_follows_its_topic_to_few_priorities_and_back(self):
        self.amqp.declare(self.queue, {"x-max-priority": 255})
        for highest, order in ("5", [b"a", b"b"]), ("31", [b"b", b"a"]):
            self.publish([b"a"], priority=200)
            self.admin("PUT", "/properties", {"queue.priority.max": highest})
            self.publish([b"b"], priority=201)
            self.await_count(2)
            self.assertEqual(self.drain(), order)
            self.await_count(0)

    def test_whole_batches_keep_order_and_count_in_random_use(self):
        def add(dice, bodies):
            if dice.random() < 0.5:
                self.publish(bodies)
            else:
                self.send_by_kafka(producer, bodies)
            return [(0, body) for body in bodies]
        self.amqp.declare(self.queue)
        producer = self.kafka_producer()
        self.run_model(int(os.environ.get("SEED", 2)), add)


class Offloaded(TopicCase):
    @classmethod
    def setUpClass(cls):
        cls.store = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="offloaded-")))
        cls.config = ("managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{cls.store}",
                      "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "managedLedgerOffloadDeletionLagMs=0",
                      "retentionCheckIntervalInSeconds=1")
        super().setUpClass()

    def test_a_purge_after_a_move_keeps_a_delayed_message_that_cannot_be_read(self):
        self.amqp.declare(self.queue)
        self.publish(numbered(3))
        producer = self.pulsar.create_producer(self.topic)
        producer.send(b"later", deliver_after=datetime.timedelta(hours=1))
        producer.close()
        self.admin("PUT", "/unload")
        self.publish([b"last"])
        first = self.admin("GET", "/internalStats")["ledgers"][0]["ledgerId"]
        wait_until("only the store has the first ledger", lambda: not on_bookies(self.server.meta, [first]))
        objects = {path: path.read_bytes() for path in self.store.rglob("*ledger*") if path.is_file()}
        for path in objects:
            path.unlink()
        self.admin("PUT", "/unload")
        self.assertEqual(self.amqp.count(self.queue), 5)
        self.amqp.send("queue.purge", queue=self.queue)
        self.assertRaises(TimeoutError, self.amqp.expect, timeout=1.5)
        for path, content in objects.items():
            path.write_bytes(content)
        self.assertEqual(self.amqp.expect("queue.purge-ok").messages, 4)
        self.assertEqual(self.admin("GET", "/stats")["subscriptions"]["amqp"]["msgBacklog"], 1)


class Operating(TopicCase):
    config = ("allowAutoTopicCreation=false", "allowAutoSubscriptionCreation=false", "ttlDurationDefaultInSeconds=1",
              "backlogQuotaCheckIntervalInSeconds=1", "retentionCheckIntervalInSeconds=1",
              "brokerDeleteInactiveTopicsFrequencySeconds=1",
              "brokerDeleteInactiveTopicsMode=delete_when_subscriptions_caught_up",
              "maxUnackedMessagesPerConsumer=10", "geminga.amqpGraceMs=1000")

    def restart(self, number):
        self.server.restart(number)
        self.amqp = self.channel(confirms=True)

    def cursor(self):
        return self.admin("GET", "/internalStats")["cursors"]["amqp"]

    def make_witness(self):
        """Fails if the broker deletes the unused topic in between."""
        with contextlib.suppress(urllib.error.HTTPError, pulsar.PulsarException):
            self.server.ask("PUT", f"{SPACE}/witness")
            self.server.ask("PUT", f"{SPACE}/witness/subscription/s")
            self.send_by_pulsar("witness", [b"x"])
            return True
        return False

    def make_source(self):
        """A consumer keeps the topic from being deleted."""
        def subscribe():
            with contextlib.suppress(urllib.error.HTTPError):
                self.server.ask("PUT", f"{SPACE}/source")
            with contextlib.suppress(pulsar.PulsarException):
                self.keeper = self.pulsar.subscribe("source", "amqp.of.user")
                return True
            return False
        policy = "namespaces/public/default/autoSubscriptionCreation"
        self.server.ask("POST", policy, {"allowAutoSubscriptionCreation": True})
        self.addCleanup(self.server.ask, "DELETE", policy)
        wait_until("the source has a consumer", subscribe)
        return "source"

    def test_defaults_and_tools_spare_a_queue_also_without_the_listener(self):
        self.amqp.declare(self.queue)
        self.publish(numbered(3))
        fed = unique()
        self.amqp.declare(fed, {"x-pulsar-topic": self.make_source()})
        wait_until("the queue has subscribed",
                   lambda: len(self.server.ask("GET", f"{SPACE}/source/subscriptions")) == 2)
        self.keeper.close()
        self.server.listens = False
        self.server.restart(signal.SIGTERM)
        self.server.listens = True
        for path in ("", "/subscription/amqp?force=true"):
            with self.assertRaises(urllib.error.HTTPError) as caught:
                self.admin("DELETE", path)
            self.assertIn(b"AMQP queue", caught.exception.read())
        self.send_by_pulsar("source", numbered(4))
        wait_until("the TTL has emptied a user's subscription", lambda: not self.server.ask(
            "GET", f"{SPACE}/source/stats")["subscriptions"]["amqp.of.user"]["msgBacklog"])
        wait_until("an ordinary topic has a backlog", self.make_witness)
        wait_until("that topic has expired", lambda: not self.exists("witness"))
        self.restart(signal.SIGTERM)
        self.assertEqual(self.drain(), numbered(3))
        wait_until("the source's messages are copied", lambda: self.amqp.count(fed) == 4)

    def test_a_quota_refuses_instead_of_evicting(self):
        self.amqp.declare(self.queue)
        self.publish([bytes(5000)] * 4)
        self.admin("POST", "/backlogQuota", {"limitSize": 1000, "policy": "consumer_backlog_eviction"})
        wait_until("a publish is refused", lambda: self.amqp.publish("", self.queue) and self.amqp.wait_confirms())
        without_confirms = self.amqp.connection.channel()
        with self.refused(406, "backlog quota"):
            without_confirms.publish("", self.queue)
            without_confirms.count(self.queue)
        self.assertEqual(len(self.drain()), self.amqp.published - 1)
        wait_until("a publish is stored", lambda: self.amqp.publish("", self.queue) and not self.amqp.wait_confirms())

    def test_redelivered_is_exact_after_a_stop_and_cautious_after_a_crash(self):
        self.amqp.declare(self.queue, {"x-queue-type": "quorum"})
        self.publish(numbered(30))
        self.amqp.reject([self.amqp.get(self.queue) for _ in range(20)][0].tag)
        self.amqp.close()
        self.restart(signal.SIGTERM)
        messages = [self.amqp.get(self.queue) for _ in range(30)]
        self.assertEqual([message.redelivered for message in messages], [True] * 20 + [False] * 10)
        self.assertEqual(messages[0].headers["x-delivery-count"], 1)
        self.restart(signal.SIGKILL)
        self.assertEqual([message.redelivered for message in self.amqp.drain(self.queue)], [True] * 30)

    def test_a_quorum_queue_knows_after_a_crash_what_it_has_never_delivered(self):
        self.amqp.declare(self.queue, {"x-queue-type": "quorum"})
        self.publish(numbered(30))
        first, *_ = [self.amqp.get(self.queue) for _ in range(11)]
        wait_until("the horizon is drawn back",
                   lambda: self.cursor()["properties"].get("geminga.backlog.deliveredEntry") == 10)
        self.amqp.ack(first.tag)
        self.amqp.close()  # stores the cursor
        self.restart(signal.SIGKILL)
        self.assertEqual([message.redelivered for message in self.amqp.drain(self.queue)], [True] * 10 + [False] * 19)

    def test_dead_letters_are_stored_once_through_a_crash(self):
        target = self.amqp.declare(unique()).queue
        self.amqp.declare(self.queue, {"x-message-ttl": 0, **dead_letters_to(target)})
        self.publish(numbered(50))
        wait_until("the letters are stored", lambda: self.amqp.count(target) == 50)
        self.restart(signal.SIGKILL)
        self.publish([b"last"])
        self.amqp.consume(target)
        self.assertEqual([self.amqp.receive().body for _ in range(51)], [*numbered(50), b"last"])

    def test_a_message_that_an_operator_brings_back_dies_again(self):
        target = self.amqp.declare(unique()).queue
        self.amqp.declare(self.queue, {"x-message-ttl": 0, **dead_letters_to(target)})
        self.publish([b"a"])
        wait_until("the letter is stored", lambda: self.cursor()["messagesConsumedCounter"])
        self.admin("POST", "/subscription/amqp/resetcursor/0")
        wait_until("the second letter is stored", lambda: self.amqp.count(target) == 2)

    def test_a_crash_does_not_let_an_auto_delete_take_waiting_letters(self):
        target = self.amqp.declare(unique(), {"x-max-length": 1, "x-overflow": "reject-publish"}).queue
        self.amqp.publish("", target, b"filler")
        self.amqp.declare(self.queue, dead_letters_to(target), durable=True, auto_delete=True)
        self.publish([b"letter"])
        self.amqp.consume(self.queue)
        self.amqp.reject(self.amqp.receive().tag, requeue=False)
        wait_until("the death is noted", lambda: any(".mark." in name for name in self.cursor()["properties"]))
        self.amqp.close()
        self.restart(signal.SIGKILL)
        self.amqp.consume(target, no_ack=True)
        self.assertEqual([self.amqp.receive().body for _ in range(2)], [b"filler", b"letter"])

    def test_the_limit_of_bytes_holds_after_an_unload_with_a_running_task(self):
        self.amqp.declare(self.queue, {"x-max-length-bytes": 60})
        self.publish([bytes(50)])
        running = self.amqp.get(self.queue)
        self.publish(numbered(10))
        self.admin("PUT", "/unload")
        self.amqp.ack(running.tag)
        self.publish(numbered(2, 10))
        self.await_count(10)
        self.assertEqual(self.drain(), numbered(10, 2))

    def test_a_namespace_may_keep_its_queues_local(self):
        (port,) = free_ports(1)
        clusters = ["standalone", "far"]
        self.server.ask("PUT", "clusters/far", {"serviceUrl": f"http://127.0.0.1:{port}",
                                                "brokerServiceUrl": f"pulsar://127.0.0.1:{port}"})
        self.server.ask("PUT", "tenants/both", {"allowedClusters": clusters})
        self.server.ask("PUT", "namespaces/both/n",
                        {"replication_clusters": clusters, "properties": {"geminga.amqpQueues": "local"}})
        self.channel(vhost="both/n").declare(self.queue)
        path = f"persistent/both/n/{self.topic}/internalStats"
        wait_until("no replicator is left", lambda: list(self.server.ask("GET", path)["cursors"]) == ["amqp"])

    def test_publishes_during_unloads_are_stored_once(self):
        self.amqp.declare(self.queue)
        for first in range(0, 1500, 500):
            for body in numbered(500, first):
                self.amqp.publish("", self.queue, body)
            self.admin("PUT", "/unload")
            self.assertEqual(self.amqp.wait_confirms(), [])
        self.assertEqual(self.amqp.count(self.queue), 1500)

    def test_high_priorities_of_a_quorum_queue_overtake_after_an_unload(self):
        self.amqp.declare(self.queue, {"x-queue-type": "quorum"})
        self.publish(numbered(600))
        self.publish(numbered(300, 600), priority=5)
        self.admin("PUT", "/unload")
        self.amqp.consume(self.queue, no_ack=True)
        bodies = [self.amqp.receive().body for _ in range(900)]
        self.assertEqual(sorted(bodies, key=lambda body: int(body) >= 600), numbered(900))
        self.assertEqual(bodies[-1], b"000599")

    def test_the_largest_body(self):
        body = os.urandom(5 << 20)
        self.amqp.declare(self.queue)
        self.publish([body])
        self.admin("PUT", "/unload")
        self.assertTrue(self.drain() == [body])

    def test_an_operator_empties_a_queue(self):
        self.amqp.declare(self.queue)
        for method, path in (("POST", "/subscription/amqp/skip_all"), ("DELETE", "?force=true")):
            self.publish(numbered(50))
            running = self.amqp.get(self.queue)
            self.admin(method, path)
            self.amqp.nack(running.tag)
            self.publish([b"new"])
            self.assertEqual(self.drain(), [b"new"])


class Thinned(TopicCase):
    config = ("managedLedgerMaxEntriesPerLedger=5", "managedLedgerMinLedgerRolloverTimeMinutes=0")

    def ledger_count(self):
        self.admin("POST", "/trim")
        return len(self.admin("GET", "/internalStats")["ledgers"])

    def churn(self):
        """Fills eight ledgers with messages that are acknowledged."""
        count = len(self.admin("GET", "/internalStats")["ledgers"])
        while len(self.admin("GET", "/internalStats")["ledgers"]) < count + 8:
            self.publish(numbered(5))
        self.drain()

    def thin_behind_a_held_message(self):
        self.amqp.declare(self.queue)
        self.publish([b"old"])
        self.channel().get(self.queue)
        self.churn()
        wait_until("the consumed ledgers are dropped", lambda: self.ledger_count() <= 3)

    def test_readers_seeks_and_the_next_owner_pass_the_dropped_ledgers(self):
        self.thin_behind_a_held_message()
        self.publish([b"new"])
        reader = self.pulsar.create_reader(self.topic, pulsar.MessageId.earliest)
        kept = list(iter(lambda: reader.read_next(PATIENCE_S * 1000).data(), b"new"))
        self.assertEqual(kept[0], b"old")
        consumer = self.pulsar.subscribe(self.topic, "late", initial_position=pulsar.InitialPosition.Earliest)
        self.assertEqual([consumer.receive(PATIENCE_S * 1000).data() for _ in kept], kept)
        self.server.restart(signal.SIGKILL)
        self.amqp = self.channel()
        self.amqp.consume(self.queue)
        self.assertEqual(self.amqp.receive().body, b"old")
        list(iter(lambda: self.amqp.receive().body, b"new"))

    def hold_up_a_letter_for(self, target):
        """Returns the source of a letter that the target has delivered, and a full queue that keeps it waiting."""
        source, full = unique(), unique()
        self.amqp.declare(full, {"x-max-length": 1, "x-overflow": "reject-publish"})
        self.amqp.declare_exchange(self.exchange, "fanout")
        for queue in (target, full):
            self.amqp.bind(queue, self.exchange)
        self.amqp.declare(source, {"x-message-ttl": 0, "x-dead-letter-exchange": self.exchange})
        self.amqp.publish("", full, b"filler")
        self.amqp.wait_confirms()
        self.amqp.publish("", source, b"letter")
        self.amqp.ack(wait_until("the letter", lambda: self.amqp.get(target)).tag)
        return source, full

    def assert_no_second_letter(self, source, full, target):
        self.amqp.consume(full, no_ack=True)
        self.assertEqual([self.amqp.receive().body for _ in range(2)], [b"filler", b"letter"])
        self.amqp.publish("", source, b"last")
        self.assertEqual(self.amqp.receive().body, b"last")
        self.assertEqual(wait_until("a letter", lambda: self.amqp.get(target)).body, b"last")

    def test_a_target_recognises_a_consumed_dead_letter_after_a_trim_and_a_crash(self):
        source, full = self.hold_up_a_letter_for(self.amqp.declare(self.queue).queue)
        self.churn()
        self.amqp.close()  # stores the cursor
        self.ledger_count()
        self.admin("PUT", "/unload")  # waits for the trim
        self.server.restart(signal.SIGKILL)
        self.amqp = self.channel()
        self.assert_no_second_letter(source, full, self.queue)

    def test_a_target_in_memory_recognises_a_dead_letter_of_the_next_owner(self):
        target = self.amqp.declare(exclusive=True).queue
        source, full = self.hold_up_a_letter_for(target)
        self.server.ask("PUT", f"{SPACE}/amqp.{source}/unload")
        self.assert_no_second_letter(source, full, target)

    def test_offsets_that_begin_after_the_drop_outlast_a_move(self):
        def offsets():
            consumer = confluent_kafka.Consumer(self.kafka | {"group.id": "g"})
            self.addCleanup(consumer.close)
            consumer.assign([confluent_kafka.TopicPartition(self.topic, 0, confluent_kafka.OFFSET_BEGINNING)])
            records = []
            while not records or records[-1][1] != b"new":
                record = consumer.poll(PATIENCE_S)
                records.append((record.offset(), record.value()))
            return records
        self.thin_behind_a_held_message()
        self.publish([b"new"])
        before = offsets()
        self.assertEqual([offset for offset, _ in before], list(range(len(before))))
        self.admin("PUT", "/unload")
        self.assertEqual(offsets(), before)
