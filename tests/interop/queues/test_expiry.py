"""Time to live of single messages, and their dead letters, as users of Pulsar's Python client see them."""

import json
import time
import unittest

import pulsar
from kazoo.client import KazooClient
from pulsar.schema import JsonSchema, Record, String

from tests.interop.admin.test_admin_topics import TopicCase
from tests.interop.broker import test_geo_replication
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS
from tests.interop.support.secured_brokers import ADMIN, SecuredBrokers
from tests.interop.support.servers import wait_until

PAST = {"queue.expiresAt": "1"}
TYPES = (pulsar.ConsumerType.Exclusive, pulsar.ConsumerType.Failover, pulsar.ConsumerType.Shared,
         pulsar.ConsumerType.KeyShared)


class Order(Record):
    item = String()


class ExpiryCase(TopicCase):
    def create(self, **settings):
        self.check(204, "PUT", self.path, {f"queue.{key}": value for key, value in settings.items()})
        self.check(204, "PUT", f"{self.path}/subscription/s")

    def send(self, *messages, **options):
        """Each message is its text, which is also its key, and its properties."""
        producer = self.client.create_producer(self.topic, **options)
        for text, properties in messages:
            producer.send_async(text.encode(), None, properties=properties, partition_key=text[:10])
        producer.flush()
        producer.close()

    def subscribe(self, name="s", topic=None, **options):
        consumer = super().subscribe(name, topic, **options)
        self.addCleanup(consumer.close)
        return consumer

    def figures(self):
        return self.check(200, "GET", f"{self.path}/stats")["subscriptions"]["s"]

    def await_backlog(self, count):
        wait_until(f"a backlog of {count}", lambda: self.backlog() == count)


class Deliveries(ExpiryCase):
    def test_no_kind_of_consumer_gets_an_expired_message(self):
        self.create(mode="true")
        for number, kind in enumerate(TYPES):
            consumer = self.subscribe(f"c{number}", consumer_type=kind, initial_position=pulsar.InitialPosition.Latest)
            self.send(("absolute", PAST), ("jms", {"JMSExpiration": "1"}), ("live", {"queue.ttl": "1h"}),
                      batching_enabled=number % 2 == 0, batching_max_publish_delay_ms=60000)
            message = consumer.receive(PATIENCE_MS)
            self.assertEqual(message.data(), b"live")
            self.assertGreater(int(message.properties()["queue.expiresAt"]), time.time() * 1000)
        reader = self.client.create_reader(self.topic, pulsar.MessageId.earliest)
        self.addCleanup(reader.close)
        self.assertEqual({reader.read_next(PATIENCE_MS).data() for _ in TYPES}, {b"live"})

    def test_a_topic_without_settings_ignores_the_properties(self):
        self.create()
        self.send(("kept", PAST | {"queue.ttl": "1"}))
        self.assertEqual(self.subscribe().receive(PATIENCE_MS).properties(), PAST | {"queue.ttl": "1"})

    def test_the_topics_limit_empties_a_backlog_without_consumers(self):
        self.create()
        self.send(("before", {}))
        self.check(204, "PUT", f"{self.path}/properties", {"queue.ttl": "10ms"})
        self.send(*[("after", {"queue.ttl": "1h"})] * 50, batching_enabled=True)
        self.await_backlog(1)
        self.assertEqual(self.subscribe().receive(PATIENCE_MS).data(), b"before")
        self.assertEqual(self.figures()["msgTtlExpired"], self.figures()["totalMsgExpired"])

    def test_a_compacted_reader_gets_neither_an_expired_value_nor_the_one_before_it(self):
        self.create(mode="true")
        self.send(("key", {}), ("key", PAST), ("live", {}))
        self.check(204, "PUT", f"{self.path}/compaction")
        wait_until("compacted", lambda: self.check(200, "GET", f"{self.path}/compaction")["status"] == "SUCCESS")
        reader = self.client.create_reader(self.topic, pulsar.MessageId.earliest, is_read_compacted=True)
        self.addCleanup(reader.close)
        self.assertEqual(reader.read_next(PATIENCE_MS).data(), b"live")

    def test_a_wrong_value_is_counted_and_the_message_is_delivered(self):
        self.create(mode="true")
        self.send(("a", {"queue.ttl": "soon"}), ("b", {"JMSExpiration": "-5"}))
        consumer = self.subscribe()
        self.assertEqual([consumer.receive(PATIENCE_MS).data() for _ in range(2)], [b"a", b"b"])
        self.assertEqual(self.check(200, "GET", f"{self.path}/stats")["wrongTtlMessages"], 2)
        for key, value in (("ttl", "soon"), ("expired", "keep"), ("deadLetterTopic", "non-persistent://a/b/c")):
            self.check(412, "PUT", f"{self.path}/properties", {f"queue.{key}": value})


class DeadLetters(ExpiryCase):
    def letters(self, count, topic=None, **options):
        consumer = self.subscribe("dead-letters", topic or f"{self.topic}-s-DLQ", **options)
        return [consumer.receive(PATIENCE_MS) for _ in range(count)]

    def test_a_letter_names_its_origin_and_outlives_the_limit_of_its_topic(self):
        self.create(expired="deadLetter")
        self.check(204, "PUT", f"{self.path}-s-DLQ", {"queue.ttl": "1ms"})
        producer = self.client.create_producer(self.topic)
        sent = producer.send(b"late", properties={"queue.ttl": "1", "own": "x"}, partition_key="k", event_timestamp=5)
        producer.close()
        self.await_backlog(0)
        letter, = self.letters(1)
        self.assertEqual((letter.data(), letter.partition_key(), letter.event_timestamp()), (b"late", "k", 5))
        self.assertEqual(letter.properties(), {
            "own": "x", "queue.reason": "expired", "REAL_TOPIC": self.full, "REAL_SUBSCRIPTION": "s",
            "ORIGIN_MESSAGE_ID": f"{sent.ledger_id()}:{sent.entry_id()}:-1"})
        self.assertEqual(self.figures()["msgDeadLettered"], 1)

    def test_batches_and_chunks_arrive_whole(self):
        self.create(expired="deadLetter", mode="false")
        self.send(("a", PAST), ("b", PAST), batching_enabled=True, batching_max_publish_delay_ms=60000,
                  compression_type=pulsar.CompressionType.ZSTD)
        large = "x" * (6 << 20)
        self.send((large, PAST), chunking_enabled=True)
        self.await_backlog(0)
        letters = self.letters(3)
        self.assertTrue([letter.data().decode() for letter in letters] == ["a", "b", large])
        self.assertEqual({letter.properties()["queue.reason"] for letter in letters}, {"expired"})

    def test_a_letter_has_its_schema_in_a_partitioned_topic(self):
        self.check(204, "PUT", f"{self.path}-dead/partitions", 2)
        self.create(expired="deadLetter", deadLetterTopic=f"{self.topic}-dead")
        producer = self.client.create_producer(self.topic, schema=JsonSchema(Order))
        for item in "abcd":
            producer.send(Order(item=item), properties=PAST)
        producer.close()
        self.await_backlog(0)
        self.assertEqual(self.check(200, "GET", f"schemas/public/default/{self.topic}-dead/schema")["type"], "JSON")
        letters = self.letters(4, f"{self.topic}-dead", schema=JsonSchema(Order))
        self.assertEqual(sorted(letter.value().item for letter in letters), list("abcd"))
        self.assertEqual(len({letter.topic_name() for letter in letters}), 2)

    def test_a_letter_whose_schema_was_deleted_has_none(self):
        self.create()
        producer = self.client.create_producer(self.topic, schema=JsonSchema(Order))
        producer.send(Order(item="a"), properties=PAST)
        producer.close()
        self.check(200, "DELETE", f"schemas/public/default/{self.topic}/schema?force=true")
        self.check(204, "PUT", f"{self.path}/properties", {"queue.expired": "deadLetter"})
        letter, = self.letters(1)
        self.assertEqual((json.loads(letter.data()), letter.schema_version()), ({"item": "a"}, ""))

    def test_another_tenants_topic_gets_nothing(self):
        self.check(204, "PUT", f"tenants/{self.topic}", {"allowedClusters": ["standalone"]})
        self.check(204, "PUT", f"namespaces/{self.topic}/n", {})
        foreign = {"queue.deadLetterTopic": f"{self.topic}/n/dead"}
        self.check(412, "PUT", self.path, foreign)
        self.check(412, "PUT", "namespaces/public/default/properties", foreign)
        self.check(412, "PUT", f"namespaces/public/default/property/queue.deadLetterTopic/{self.topic}%2Fn%2Fdead")
        self.check(412, "PUT", f"namespaces/public/{self.topic}", {"properties": foreign})
        # Apache's brokers store any property.
        meta = KazooClient(self.server.meta)
        meta.start(PATIENCE_MS / 1000)
        self.addCleanup(meta.close)
        self.addCleanup(meta.stop)
        record = json.loads(meta.get("/admin/policies/public/default")[0]) | {"properties": foreign}
        meta.create(f"/admin/policies/public/{self.topic}", json.dumps(record).encode())
        wait_until("the namespace is known", lambda: self.admin("GET", f"namespaces/public/{self.topic}")[0] == 200)
        self.path, tenant, self.topic = f"persistent/public/{self.topic}/t", self.topic, f"public/{self.topic}/t"
        self.create(expired="deadLetter")
        self.assertIn("another tenant", self.check(412, "PUT", f"{self.path}/properties", foreign)["reason"])
        self.check(412, "PUT", f"{self.path}/subscription/s/properties", {"queue.deadLetterTopic": "orders"})
        self.send(("late", PAST))
        self.assertEqual(self.letters(1)[0].data(), b"late")
        self.assertEqual(self.check(200, "GET", f"persistent/{tenant}/n"), [])
        self.assertGreaterEqual(self.figures()["deadLetterFailures"], 1)

    def test_letters_stay_while_their_topic_refuses_them(self):
        self.create(expired="deadLetter")
        self.check(204, "PUT", f"{self.path}-s-DLQ")
        self.check(200, "POST", f"{self.path}-s-DLQ/terminate")
        self.send(("a", PAST), ("b", PAST))

        def is_explained():
            first = self.check(200, "GET", f"{self.path}/subscription/s/why-blocked")[0]
            return first["reason"] == "targetUnavailable" and first["count"] == 2 and "terminated" in first["text"]

        wait_until("why-blocked names the refusal", is_explained)
        self.assertEqual(self.backlog(), 2)
        self.check(204, "PUT", f"{self.path}/properties", {"queue.deadLetterTopic": f"{self.topic}-dead"})
        self.assertEqual([letter.data() for letter in self.letters(2, f"{self.topic}-dead")], [b"a", b"b"])
        self.await_backlog(0)


class Replicated(test_geo_replication.RegionsCase):
    def test_the_other_cluster_gets_expired_messages_and_keeps_their_deadlines(self):
        for region in self.regions:
            region.ask("POST", "namespaces/public/default/replicatedDefinitions", {"exclude": ["settings"]})
        for region, fate in zip(self.regions, ("drop", "deadLetter"), strict=True):
            region.ask("PUT", f"namespaces/public/default/property/queue.expired/{fate}")
            region.ask("PUT", "persistent/public/default/t/subscription/s")
            wait_until("the setting", lambda region=region: "wrongTtlMessages" in region.ask(
                "GET", "persistent/public/default/t/stats"))
        producer = self.clients[0].create_producer("t")
        producer.send(b"late", properties=PAST)
        producer.send(b"live", properties={"queue.ttl": "1h"})
        here, there = (each.receive(PATIENCE_MS) for each in test_geo_replication.subscribe_all(self.clients, "t"))
        self.assertEqual((here.data(), there.data()), (b"live", b"live"))
        self.assertEqual(here.properties()["queue.expiresAt"], there.properties()["queue.expiresAt"])
        for letters in test_geo_replication.subscribe_all(self.clients[1:], "t-s-DLQ"):
            self.assertEqual(letters.receive(PATIENCE_MS).data(), b"late")


class Secured(unittest.TestCase):
    def test_a_broker_writes_letters_with_tls_and_its_own_token(self):
        brokers = SecuredBrokers(self)
        broker = brokers.add()
        brokers.ask(broker, "PUT", "persistent/public/default/t", {"queue.expired": "deadLetter"})
        brokers.ask(broker, "PUT", "persistent/public/default/t/subscription/s")
        client = pulsar.Client(broker.url, pulsar.AuthenticationToken(ADMIN),
                               tls_trust_certs_file_path=brokers.authority,
                               logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        client.create_producer("t").send(b"late", properties=PAST)
        letters = client.subscribe("t-s-DLQ", "dead-letters", initial_position=pulsar.InitialPosition.Earliest)
        self.assertEqual(letters.receive(PATIENCE_MS).data(), b"late")


if __name__ == "__main__":
    unittest.main()
