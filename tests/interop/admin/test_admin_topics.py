"""Topics, partitions, subscriptions and statistics over the admin API, with Pulsar's Python client
beside it. The codes are those that the test suites of the official clients compare."""

import http.client
import json
import time
import unittest
import uuid

import pulsar

from tests.interop.admin.test_admin import TIMEOUT_S, AdminCase
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS

EARLIEST = {"ledgerId": -1, "entryId": -1, "partitionIndex": -1}
LATEST = {"ledgerId": 2**63 - 1, "entryId": 2**63 - 1, "partitionIndex": -1}


class TopicCase(AdminCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.client = pulsar.Client(cls.server.url,
                                   logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))

    @classmethod
    def tearDownClass(cls):
        cls.client.close()
        super().tearDownClass()

    def setUp(self):
        self.topic = f"topic-{uuid.uuid4()}"
        self.full = f"persistent://public/default/{self.topic}"
        self.path = f"persistent/public/default/{self.topic}"

    def produce(self, count, topic=None, **options):
        producer = self.client.create_producer(topic or self.topic, **options)
        ids = [producer.send(str(i).encode(), properties={"n": str(i)}) for i in range(count)]
        producer.close()
        return ids

    def subscribe(self, name="s", topic=None, **options):
        options.setdefault("initial_position", pulsar.InitialPosition.Earliest)
        return self.client.subscribe(topic or self.topic, name, **options)

    def backlog(self, name="s"):
        return self.check(200, "GET", f"{self.path}/stats")["subscriptions"][name]["msgBacklog"]

    def first(self, name="s"):
        """What a consumer that comes now gets first."""
        consumer = self.subscribe(name)
        message = consumer.receive(PATIENCE_MS)
        consumer.close()
        return int(message.data())


class Topics(TopicCase):
    def test_text_that_only_begins_with_a_number_is_refused(self):
        self.check(406, "PUT", f"{self.path}/partitions", "1O")
        self.check(204, "PUT", f"{self.path}/partitions", "10")
        self.check(400, "PUT", "namespaces/public/default/0x00000000_0x40000000/unload?attempts=1x")

    def test_a_topic_is_created_unloaded_and_deleted(self):
        self.check(404, "GET", f"{self.path}/stats")
        self.check(204, "PUT", self.path)
        self.check(409, "PUT", self.path)
        self.assertIn(self.full, self.check(200, "GET", "persistent/public/default"))
        self.assertEqual(self.check(200, "GET", f"{self.path}/partitions")["partitions"], 0)
        self.produce(3)
        self.check(204, "PUT", f"{self.path}/unload")
        self.produce(1)
        consumer = self.subscribe()
        self.check(412, "DELETE", self.path)
        consumer.close()
        self.check(204, "DELETE", self.path)
        self.check(404, "DELETE", self.path)
        self.assertNotIn(self.full, self.check(200, "GET", "persistent/public/default"))
        self.check(204, "PUT", self.path, {"color": "blue"})
        self.assertEqual(self.check(200, "GET", f"{self.path}/stats")["msgInCounter"], 0)

    def test_clients_change_only_their_own_properties(self):
        self.check(412, "PUT", self.path, {"geminga.delayed": "1"})
        self.check(204, "PUT", self.path, {"a": "1", "b": "2"})
        path = f"{self.path}/properties"
        self.client.create_producer(self.topic, access_mode=pulsar.ProducerAccessMode.Exclusive).close()
        before = self.check(200, "GET", path)
        self.assertEqual(before, {"a": "1", "b": "2", "pulsar.topic.epoch": "0"})
        for key in ("pulsar.topic.epoch", "geminga.delayed"):
            self.check(412, "PUT", path, {"c": "3", key: "7"})
            self.check(412, "DELETE", f"{path}?key={key}")
        self.assertEqual(self.check(200, "GET", path), before)
        self.check(204, "PUT", path, before | {"b": "", "c": "3"})
        self.check(204, "DELETE", f"{path}?key=a")
        self.assertEqual(self.check(200, "GET", path), {"b": "", "c": "3", "pulsar.topic.epoch": "0"})

    def test_an_unused_topic_is_deleted(self):
        self.check(204, "PUT", self.path)
        self.check(204, "DELETE", self.path)
        self.check(404, "DELETE", self.path)

    def test_missing_topics_and_subscriptions_answer_404(self):
        self.check(404, "PUT", "persistent/public/none/a")
        self.check(404, "GET", "persistent/public/none")
        self.check(404, "GET", f"{self.path}/partitions")
        found = self.check(200, "GET", f"{self.path}/partitions?checkAllowAutoCreation=true")
        self.assertEqual(found["partitions"], 0)
        self.check(404, "GET", f"elsewhere/public/default/{self.topic}/stats")
        self.check(412, "PUT", f"{self.path}-partition-0")
        self.check(400, "PUT", self.path, b"{")

    def test_unloading_loses_nothing(self):
        consumer = self.subscribe()
        producer = self.client.create_producer(self.topic)
        for i in range(200):
            producer.send_async(str(i).encode(), lambda result, _: None)
            if i % 50 == 25:
                self.check(204, "PUT", f"{self.path}/unload")
        producer.flush()
        seen = set()
        while len(seen) < 200:
            message = consumer.receive(PATIENCE_MS)
            seen.add(int(message.data()))
            consumer.acknowledge(message)
        producer.close()
        consumer.close()

    def test_a_deleted_topic_is_created_again_empty(self):
        for _ in range(5):
            self.check(204, "PUT", self.path)
            self.check(204, "POST", f"{self.path}/deduplicationEnabled", True)
            self.produce(1)
            for _ in range(3):
                self.check(204, "PUT", f"{self.path}/subscription/s", EARLIEST)
                self.assertEqual(self.first(), 0)
                self.check(204, "DELETE", f"{self.path}/subscription/s")
            self.check(204, "DELETE", self.path)
        self.check(404, "GET", f"{self.path}/stats")

    def test_non_persistent_topics(self):
        full, path = f"non-{self.full}", f"non-{self.path}"
        self.check(404, "GET", f"{path}/stats")
        consumer = self.client.subscribe(full, "s")
        self.produce(2, full)
        self.assertEqual(self.check(200, "GET", f"{path}/stats")["msgInCounter"], 2)
        self.assertIn(full, self.check(200, "GET", "non-persistent/public/default"))
        self.assertEqual(list(self.check(200, "GET", f"{path}/internalStats")["cursors"]), ["s"])
        bundle = self.ask("GET", f"/lookup/v2/topic/{path}/bundle")[1]
        self.assertIn(full, self.check(200, "GET", f"non-persistent/public/default/{bundle}"))
        self.check(412, "GET", "non-persistent/public/default/0x00000000_0x00000001")
        self.assertEqual(self.check(200, "GET", "non-persistent/public/default/partitioned"), [])
        self.check(405, "POST", f"{path}/terminate")
        self.check(412, "DELETE", path)
        consumer.close()

    def test_non_persistent_topics_can_be_created(self):
        path = f"non-{self.path}"
        self.check(204, "PUT", path)
        self.assertIn(f"non-{self.full}", self.check(200, "GET", "non-persistent/public/default"))
        self.check(200, "GET", f"{path}/stats")
        self.check(409, "PUT", path)
        self.check(204, "DELETE", path)

    def test_force_disconnects_clients(self):
        consumer = self.subscribe()
        self.check(204, "DELETE", f"{self.path}?force=true")
        consumer.close()

    def test_a_terminated_topic_refuses_messages(self):
        ids = self.produce(2)
        producer = self.client.create_producer(self.topic)
        found = self.check(200, "POST", f"{self.path}/terminate")
        self.assertEqual((found["ledgerId"], found["entryId"], found["partitionIndex"]),
                         (ids[1].ledger_id(), ids[1].entry_id(), -1))
        with self.assertRaises(pulsar.PulsarException):
            producer.send(b"late")
        with self.assertRaises(pulsar.TopicTerminated):
            self.client.create_producer(self.topic)


class Partitions(TopicCase):
    def names(self, count):
        return {f"{self.full}-partition-{i}" for i in range(count)}

    def test_a_partitioned_topic_is_created_extended_and_deleted(self):
        self.check(406, "PUT", f"{self.path}/partitions", 0)
        self.check(204, "PUT", f"{self.path}/partitions", 3)
        self.check(409, "PUT", f"{self.path}/partitions", 3)
        self.check(409, "PUT", self.path)
        self.assertEqual(self.check(200, "GET", f"{self.path}/partitions")["partitions"], 3)
        self.assertEqual(set(self.client.get_topic_partitions(self.topic)), self.names(3))
        self.assertLessEqual(self.names(3), set(self.check(200, "GET", "persistent/public/default")))
        self.assertIn(self.full, self.check(200, "GET", "persistent/public/default/partitioned"))
        consumer = self.subscribe()
        self.produce(9)
        for _ in range(9):
            consumer.acknowledge(consumer.receive(PATIENCE_MS))
        self.check(412, "DELETE", f"{self.path}/partitions")
        consumer.close()
        self.check(409, "DELETE", self.path)
        self.check(204, "DELETE", f"{self.path}/partitions")
        self.check(404, "DELETE", f"{self.path}/partitions")
        self.assertFalse(self.names(3) & set(self.check(200, "GET", "persistent/public/default")))
        self.assertEqual(self.client.get_topic_partitions(self.topic), [self.full])

    def test_added_partitions_have_the_subscriptions(self):
        self.check(409, "POST", f"{self.path}/partitions", 4)
        self.check(204, "PUT", f"{self.path}/partitions", {"partitions": 1, "properties": {"a": "b"}})
        self.subscribe().close()
        self.check(204, "PUT", f"{self.path}/subscription/s/properties", {"team": "a b"})
        self.check(204, "POST", f"{self.path}/partitions", 3)
        self.check(422, "POST", f"{self.path}/partitions", 2)
        self.assertEqual(self.check(200, "GET", f"{self.path}-partition-2/subscription/s/properties"), {"team": "a b"})
        self.assertEqual(self.check(200, "GET", f"{self.path}/partitions"),
                         {"partitions": 3, "deleted": False, "properties": {"a": "b"}})
        self.assertEqual(self.check(200, "GET", f"{self.path}-partition-2/subscriptions"), ["s"])

    def test_partitions_beyond_the_number_are_not_created(self):
        self.check(204, "PUT", f"{self.path}/partitions", 1)
        with self.assertRaises(pulsar.PulsarException):
            self.client.create_producer(f"{self.topic}-partition-1")

    def test_statistics_of_all_partitions(self):
        self.check(404, "GET", f"{self.path}/partitioned-stats")
        self.check(204, "PUT", f"{self.path}/partitions", 2)
        consumer = self.subscribe()
        self.produce(10)
        stats = self.check(200, "GET", f"{self.path}/partitioned-stats")
        self.assertEqual(stats["msgInCounter"], 10)
        self.assertEqual(stats["metadata"]["partitions"], 2)
        self.assertEqual(set(stats["partitions"]), self.names(2))
        self.assertEqual(stats["subscriptions"]["s"]["msgBacklog"], 10)
        self.assertEqual(len(stats["subscriptions"]["s"]["consumers"]), 1)
        short = self.check(200, "GET", f"{self.path}/partitioned-stats?perPartition=false")
        self.assertEqual(short["partitions"], {})
        inner = self.check(200, "GET", f"{self.path}/partitioned-internalStats")
        self.assertEqual(sum(part["numberOfEntries"] for part in inner["partitions"].values()), 10)
        consumer.close()


class Subscriptions(TopicCase):
    def test_a_subscription_is_created_and_deleted(self):
        ids = self.produce(5)
        at = {"ledgerId": ids[3].ledger_id(), "entryId": ids[3].entry_id(), "partitionIndex": -1}
        for name, body, backlog in (("early", EARLIEST, 5), ("late", LATEST, 0), ("none", None, 0),
                                    ("a b/c", at, 2)):
            path = f"{self.path}/subscription/{name.replace(' ', '%20').replace('/', '%2F')}"
            self.check(204, "PUT", path, body)
            self.check(409, "PUT", path, body)
            self.assertEqual(self.backlog(name), backlog, name)
        self.assertEqual(set(self.check(200, "GET", f"{self.path}/subscriptions")),
                         {"early", "late", "none", "a b/c"})
        consumer = self.subscribe("early")
        self.check(412, "DELETE", f"{self.path}/subscription/early")
        self.check(204, "DELETE", f"{self.path}/subscription/early?force=true")
        self.check(404, "DELETE", f"{self.path}/subscription/early?force=false")
        consumer.close()

    def test_subscription_properties(self):
        self.check(204, "PUT", f"{self.path}/subscription/s", EARLIEST | {"properties": {"a": "1"}})
        path = f"{self.path}/subscription/s/properties"
        self.assertEqual(self.check(200, "GET", path), {"a": "1"})
        self.check(204, "PUT", path, {"b": "2"})
        self.assertEqual(self.check(200, "GET", path), {"b": "2"})

    def test_subscriptions_are_reset_and_skip_messages(self):
        self.produce(4)
        time.sleep(0.01)
        between = int(time.time() * 1000)
        time.sleep(0.01)
        ids = self.produce(6)
        path = f"{self.path}/subscription/s"
        self.check(204, "PUT", path, EARLIEST)
        self.check(204, "POST", f"{path}/skip/3")
        self.assertEqual(self.backlog(), 7)
        self.assertEqual(self.first(), 3)
        self.check(204, "POST", f"{path}/skip_all")
        self.assertEqual(self.backlog(), 0)
        self.check(204, "POST", f"{path}/resetcursor/{between}")
        self.assertEqual(self.backlog(), 6)
        at = {"ledgerId": ids[4].ledger_id(), "entryId": ids[4].entry_id(), "partitionIndex": -1}
        self.check(204, "POST", f"{path}/resetcursor", at)
        self.assertEqual(self.first(), 4)
        self.check(204, "POST", f"{path}/resetcursor", at | {"isExcluded": True})
        self.assertEqual(self.first(), 5)
        self.check(204, "POST", f"{path}/resetcursor/0")
        self.assertEqual(self.backlog(), 10)
        self.check(204, "POST", f"{path}/expireMessages/100000")
        self.assertEqual(self.backlog(), 10)
        self.check(204, "POST", f"{path}/expireMessages", at)
        self.assertEqual(self.backlog(), 1)
        self.check(204, "POST", f"{self.path}/all_subscription/expireMessages/0")
        self.assertEqual(self.backlog(), 0)
        for which in (path, f"{self.path}/all_subscription"):
            self.assertIn("almost catch up", self.check(409, "POST", f"{which}/expireMessages/0")["reason"])
        self.check(404, "POST", f"{self.path}/subscription/none/skip_all")

    def test_a_skip_passes_the_acknowledged_messages_of_batches(self):
        route = f"{self.path}/subscription/s"
        options = {"consumer_type": pulsar.ConsumerType.Shared, "batch_index_ack_enabled": True}
        consumer = self.subscribe(**options)
        producer = self.client.create_producer(self.topic, batching_enabled=True, batching_max_messages=70,
                                               batching_max_publish_delay_ms=PATIENCE_MS)
        for number in range(210):
            producer.send_async(b"%d" % number, None)
        for message in [consumer.receive(PATIENCE_MS) for _ in range(210)]:
            if int(message.data()) % 3 == 0:
                consumer.acknowledge(message)
        consumer.close()
        waiting = [number for number in range(210) if number % 3]
        self.assertEqual(self.check(200, "GET", f"{route}/countMessages")["messages"], len(waiting))
        for count in (1, 43, 50):
            self.assertEqual(self.check(200, "POST", f"{route}/skipMessages/{count}")["messages"], count)
            del waiting[:count]
        consumer = self.subscribe(**options)
        self.assertEqual([int(consumer.receive(PATIENCE_MS).data()) for _ in waiting], waiting)

    def test_a_backlog_is_analyzed(self):
        ids = self.produce(5)
        path = f"{self.path}/subscription/s"
        self.check(204, "PUT", path, EARLIEST)
        consumer = self.subscribe()
        for i in range(5):
            message = consumer.receive(PATIENCE_MS)
            if i in (0, 2):
                consumer.acknowledge(message)
        consumer.close()
        found = self.check(200, "POST", f"{path}/analyzeBacklog")
        self.assertEqual((found["entries"], found["messages"], found["aborted"]), (3, 3, False))
        self.assertEqual(found["firstMessageId"], f"{ids[1].ledger_id()}:{ids[1].entry_id()}")
        at = {"ledgerId": ids[4].ledger_id(), "entryId": ids[4].entry_id(), "partitionIndex": -1}
        self.assertEqual(self.check(200, "POST", f"{path}/analyzeBacklog", at)["entries"], 1)
        self.check(404, "POST", f"{self.path}/subscription/none/analyzeBacklog")


class Messages(TopicCase):
    def message(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.server.http_port, timeout=TIMEOUT_S)
        connection.request("GET", f"/admin/v2/{self.path}/{path}")
        reply = connection.getresponse()
        body = reply.read()
        connection.close()
        return reply.status, body, reply

    def test_messages_are_peeked_and_examined(self):
        self.subscribe().close()
        ids = self.produce(3, compression_type=pulsar.CompressionType.ZLib)
        status, body, reply = self.message("subscription/s/position/2")
        self.assertEqual((status, body), (200, b"1"))
        self.assertEqual(reply.getheader("X-Pulsar-Message-ID"),
                         f"{ids[1].ledger_id()}:{ids[1].entry_id()}")
        self.assertEqual(json.loads(reply.getheader("X-Pulsar-PROPERTY")), {"n": "1"})
        self.assertRegex(reply.getheader("X-Pulsar-publish-time"), r"^20\d\d-\d\d-\d\dT.*Z$")
        self.assertEqual(self.message("subscription/s/position/4")[0], 404)
        self.assertEqual(self.message("subscription/new/position/1")[0], 200)
        self.assertEqual(self.message(f"ledger/{ids[2].ledger_id()}/entry/2")[:2], (200, b"2"))
        self.assertEqual(self.message(f"ledger/{ids[2].ledger_id()}/entry/9")[0], 404)
        self.assertEqual(self.message("examinemessage?initialPosition=earliest")[1], b"0")
        self.assertEqual(self.message("examinemessage?messagePosition=2")[1], b"1")
        self.assertEqual(self.message("examinemessage?messagePosition=-1")[1], b"2")
        self.assertEqual(self.message("examinemessage?messagePosition=second")[0], 400)
        last = self.check(200, "GET", f"{self.path}/lastMessageId")
        self.assertEqual((last["ledgerId"], last["entryId"]), (ids[2].ledger_id(), 2))
        found = self.check(200, "GET", f"{self.path}/messageid/0")
        self.assertEqual((found["ledgerId"], found["entryId"]), (ids[0].ledger_id(), 0))
        self.assertGreater(self.check(200, "PUT", f"{self.path}/backlogSize", EARLIEST), 0)


class Policies(TopicCase):
    RATE = {"dispatchThrottlingRateInMsg": 10, "dispatchThrottlingRateInByte": -1,
            "relativeToPublishRate": False, "ratePeriodInSecond": 2}

    def test_topic_policies_are_set_read_and_removed(self):
        self.check(404, "GET", f"{self.path}/retention")
        self.check(204, "PUT", f"{self.path}/partitions", 1)
        retention = {"retentionTimeInMinutes": 10, "retentionSizeInMB": -1}
        for name, value in (("retention", retention), ("maxProducers", 3), ("dispatchRate", self.RATE),
                            ("deduplicationEnabled", True), ("compactionThreshold", 2**40),
                            ("subscriptionTypesEnabled", ["Shared"]), ("s/dispatchRate", self.RATE),
                            ("delayedDelivery", {"active": True, "tickTime": 5,
                                                 "maxDeliveryDelayInMillis": 9})):
            path = f"{self.path}/{name}"
            self.assertIsNone(self.check(204, "GET", path))
            self.check(204, "POST", path, value)
            self.assertEqual(self.check(200, "GET", path), value, name)
            self.assertIsNone(self.check(204, "GET", f"{path}?isGlobal=true"))
            self.check(204, "DELETE", path)
            self.assertIsNone(self.check(204, "GET", path))

    def test_topic_policies_are_applied_and_deleted_with_the_topic(self):
        self.check(204, "PUT", self.path)
        producer = self.client.create_producer(self.topic)
        self.check(204, "POST", f"{self.path}/maxProducers", 1)
        deadline = time.monotonic() + TIMEOUT_S
        while True:  # the topic reads them again after the answer
            try:
                self.client.create_producer(self.topic).close()
                self.assertLess(time.monotonic(), deadline)
            except pulsar.ProducerBusy:
                break
        producer.close()
        self.check(204, "PUT", f"{self.path}/unload")
        producer = self.client.create_producer(self.topic)
        with self.assertRaises(pulsar.ProducerBusy):
            self.client.create_producer(self.topic)
        producer.close()
        self.check(204, "DELETE", self.path)
        self.check(204, "PUT", self.path)
        self.assertIsNone(self.check(204, "GET", f"{self.path}/maxProducers"))

    def test_policies_with_special_requests(self):
        self.check(204, "PUT", self.path)
        self.check(204, "POST", f"{self.path}/messageTTL?messageTTL=60")
        self.assertEqual(self.check(200, "GET", f"{self.path}/messageTTL"), 60)
        self.check(204, "DELETE", f"{self.path}/messageTTL?messageTTL=0")
        self.check(204, "PUT", f"{self.path}/schemaCompatibilityStrategy", "BACKWARD")
        self.assertEqual(self.check(200, "GET", f"{self.path}/schemaCompatibilityStrategy"), "BACKWARD")
        self.check(204, "POST", f"{self.path}/backlogQuota", {"limit": "10240", "policy": "producer_exception"})
        quota = self.check(200, "GET", f"{self.path}/backlogQuotaMap")["destination_storage"]
        self.assertEqual((quota["limitSize"], quota["limitTime"]), (10240, -1))
        self.check(204, "DELETE", f"{self.path}/backlogQuota")
        self.assertEqual(self.check(200, "GET", f"{self.path}/backlogQuotaMap"), {})
        self.check(412, "POST", f"{self.path}/maxProducers", -1)
        self.check(404, "GET", f"{self.path}/nonsense")
        self.check(204, "POST", "namespaces/public/default/maxConsumersPerTopic", 7)
        self.assertEqual(self.check(200, "GET", f"{self.path}/maxConsumers?applied=true"), 7)
        self.check(204, "DELETE", "namespaces/public/default/maxConsumersPerTopic")


class Schemas(TopicCase):
    def test_schema_versions(self):
        path = f"schemas/public/default/{self.topic}"
        definition = json.dumps({"type": "record", "name": "R", "fields": []})
        self.check(404, "GET", f"{path}/schema")
        self.assertEqual(self.check(200, "GET", f"{path}/schemas"), {"getSchemaResponses": []})
        first = {"type": "AVRO", "schema": definition, "properties": {"a": "1"}}
        self.assertEqual(self.check(200, "POST", f"{path}/schema", first), {"version": {"version": 0}})
        self.assertEqual(self.check(200, "POST", f"{path}/schema", first), {"version": {"version": 0}})
        found = self.check(200, "GET", f"{path}/schema")
        self.assertGreater(found.pop("timestamp"), 0)
        self.assertEqual(found, {"version": 0, "type": "AVRO", "data": definition,
                                 "properties": {"a": "1"}})
        self.assertEqual(self.check(200, "GET", f"{path}/schema/0")["data"], definition)
        self.check(404, "GET", f"{path}/schema/7")
        self.assertEqual(self.check(200, "POST", f"{path}/version", first), {"version": 0})
        text = {"type": "STRING", "schema": "", "properties": {}}
        self.check(202, "POST", f"{path}/compatibility", first)
        for status, call in ((500, "compatibility"), (409, "schema")):
            reason = self.check(status, "POST", f"{path}/{call}", text)["reason"]
            self.assertIn("Incompatible schema: exists schema type AVRO, new schema type STRING", reason)
        self.assertIn("HTTP 409", reason)
        self.check(422, "POST", f"{path}/schema", {"type": "NOTHING"})
        self.assertEqual(len(self.check(200, "GET", f"{path}/schemas")["getSchemaResponses"]), 1)
        self.assertEqual(self.check(200, "DELETE", f"{path}/schema"), {"version": 1})
        self.check(404, "GET", f"{path}/schema")

    def test_deleting_a_schema_succeeds_if_there_is_none(self):
        path = f"schemas/public/default/{self.topic}/schema"
        self.produce(1)
        self.check(204, "DELETE", self.path)
        for rest in ("", "?force=true"):
            self.assertEqual(self.check(200, "DELETE", path + rest), {"version": -1})
            self.check(404, "DELETE", f"schemas/public/missing/t/schema{rest}")

    def test_a_topic_can_have_the_schema_of_plain_bytes(self):
        for kind in ("BYTES", "NONE"):
            path = f"schemas/public/default/{self.topic}-{kind}/schema"
            self.check(200, "POST", path, {"type": kind, "schema": "", "properties": {}})
            self.assertEqual(self.check(200, "GET", path)["type"], "NONE")
        self.check(422, "POST", path, {"type": "AUTO_CONSUME", "schema": ""})

    def test_json_is_checked_as_javas_client_writes_it(self):
        kinds = {"list": {"type": "array", "items": "string", "java-class": "java.util.List"},
                 "any": {"type": "map", "values": {"type": "record", "name": "Object", "namespace": "java.lang",
                                                   "fields": []}}}
        record = {"type": "record", "name": "R",
                  "fields": [{"name": name, "type": ["null", kind]} for name, kind in kinds.items()]}
        schema = json.dumps({"type": "JSON", "schema": json.dumps(record)})
        self.check(204, "PUT", self.path)
        for value, fits in (({"list": ["a"], "any": {"n": 1, "s": "x", "o": {}}}, True), ({"list": 5}, False),
                            ({"list": [5]}, False), ({"any": 5}, False)):
            with self.subTest(value):
                _, answer = self.ask("POST", f"/topics/{self.path}",
                                     {"valueSchema": schema, "messages": [{"payload": json.dumps(value)}]})
                self.assertEqual("does not have the type" not in str(answer), fits, answer)
        self.assertEqual(self.check(200, "GET", f"{self.path}/stats")["msgInCounter"], 1)

    def test_key_value_schemas(self):
        path = f"schemas/public/default/{self.topic}/schema"
        both = {"key": {"type": "record", "name": "K", "fields": []}, "value": ""}
        self.check(200, "POST", path, {"type": "KEY_VALUE", "schema": json.dumps(both), "properties": {}})
        self.assertEqual(json.loads(self.check(200, "GET", path)["data"]), both)


class Properties(TopicCase):
    def test_topic_properties(self):
        self.check(404, "GET", f"{self.path}/properties")
        for path, made in ((self.path, None), (f"{self.path}-parts/partitions", 2)):
            self.check(204, "PUT", path, made)
            path = f"{path.removesuffix('/partitions')}/properties"
            self.assertEqual(self.check(200, "GET", path), {})
            self.check(204, "PUT", path, {"a": "1", "b": "2"})
            self.check(204, "PUT", path, {"b": "3"})
            self.assertEqual(self.check(200, "GET", path), {"a": "1", "b": "3"})
            self.check(204, "DELETE", f"{path}?key=a")
            self.assertEqual(self.check(200, "GET", path), {"b": "3"})


class Statistics(TopicCase):
    def test_statistics_name_producers_and_consumers(self):
        consumer = self.subscribe("s", consumer_type=pulsar.ConsumerType.Shared, consumer_name="c")
        producer = self.client.create_producer(self.topic, producer_name="p")
        for i in range(10):
            producer.send(str(i).encode())
        for _ in range(4):
            consumer.acknowledge(consumer.receive(PATIENCE_MS))
        deadline = time.monotonic() + TIMEOUT_S
        while (stats := self.check(200, "GET", f"{self.path}/stats"))["subscriptions"]["s"]["msgBacklog"] > 6:
            self.assertLess(time.monotonic(), deadline)
        self.assertEqual(stats["msgInCounter"], 10)
        self.assertGreater(stats["bytesInCounter"], 10)
        self.assertGreater(stats["msgRateIn"], 0)
        self.assertGreater(stats["storageSize"], 0)
        self.assertGreater(stats["topicCreationTimeStamp"], 0)
        publisher, = stats["publishers"]
        self.assertEqual((publisher["producerName"], publisher["accessMode"]), ("p", "Shared"))
        self.assertRegex(publisher["address"], r"127\.0\.0\.1:\d+")
        sub = stats["subscriptions"]["s"]
        self.assertEqual((sub["type"], sub["isDurable"], sub["isReplicated"], sub["msgOutCounter"],
                          sub["unackedMessages"]), ("Shared", True, False, 10, 6))
        self.assertGreater(sub["lastConsumedFlowTimestamp"], 0)
        self.assertEqual(sub["consumersAfterMarkDeletePosition"], {})
        self.assertEqual([c["consumerName"] for c in sub["consumers"]], ["c"])
        inner = self.check(200, "GET", f"{self.path}/internalStats")
        self.assertEqual((inner["numberOfEntries"], inner["state"]), (10, "LedgerOpened"))
        self.assertEqual(list(inner["cursors"]), ["s"])
        info = self.check(200, "GET", f"{self.path}/internal-info")
        self.assertEqual([ledger["ledgerId"] for ledger in info["ledgers"]],
                         [ledger["ledgerId"] for ledger in inner["ledgers"]])
        self.assertEqual(info["cursors"]["s"]["markDelete"]["ledgerId"], info["ledgers"][0]["ledgerId"])
        short = self.check(200, "GET", f"{self.path}/stats?excludePublishers=true&excludeConsumers=true")
        self.assertEqual((short["publishers"], short["subscriptions"]["s"]["consumers"]), ([], []))
        why, = self.check(200, "GET", f"{self.path}/subscription/s/why-blocked")
        self.assertEqual((why["reason"], why["count"]), ("notAcknowledged", 6))
        producer.close()
        consumer.close()

    def test_metrics(self):
        self.subscribe().close()
        self.produce(3)
        status, text = self.ask("GET", "/metrics")
        self.assertEqual(status, 200)
        families = [line.split()[2] for line in text.splitlines() if line.startswith("# TYPE")]
        self.assertEqual(len(families), len(set(families)))
        labels = f'cluster="standalone",namespace="public/default",topic="{self.full}"'
        for line in (f"pulsar_in_messages_total{{{labels}}} 3",
                     f'pulsar_subscription_back_log{{{labels},subscription="s"}} 3'):
            self.assertIn(line, text.splitlines())
        self.assertIn("process_open_fds", families)
        self.assertIn("pulsar_broker_topics_count", families)


if __name__ == "__main__":
    unittest.main()
