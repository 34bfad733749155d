"""`geminga admin kafka` and its routes, on three brokers with permissions, compared with what Kafka's clients see."""

import base64
import datetime
import json
import signal
import time
import unittest
import urllib.parse
import uuid

from confluent_kafka import (AcknowledgeType, Consumer, ConsumerGroupTopicPartitions, Producer, ShareConsumer,
                             TopicPartition, admin)

from tests.interop.kafka.test_kafka_security import GROUP, READ, TOPIC, acl, results
from tests.interop.listeners.test_pulsar_access import token
from tests.interop.support.kafka_servers import KafkaBrokers
from tests.interop.support.mqtt_admin import GUARDED, Operator
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

PARTITIONS, RECORDS, SECOND_MS = 4, 50, 1000
DESCRIBE, DELETE = admin.AclOperation.DESCRIBE, admin.AclOperation.DELETE


class Operating(unittest.TestCase):
    """Each test has a topic with 50 records in each partition, a second apart, and a group with a hard name."""

    @classmethod
    def setUpClass(cls):
        config = (*GUARDED, "numIOThreads=2",
                  "brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
                  f"brokerClientAuthenticationParameters=token:{token({'sub': 'admin'})}")
        cls.servers = cls.enterClassContext(KafkaBrokers(3, config, protocol="SASL_PLAINTEXT"))
        cls.login = {"bootstrap.servers": cls.servers.bootstrap, "security.protocol": "SASL_PLAINTEXT", "log_level": 0,
                     "sasl.mechanism": "PLAIN", "sasl.username": "public/default",
                     "sasl.password": "token:" + token({"sub": "admin"})}

    def setUp(self):
        self.topic, self.group = f"t-{uuid.uuid4()}", f"g/ü &?%\x1b[2J{uuid.uuid4()}"
        self.admin = admin.AdminClient(self.login)
        self.addCleanup(delattr, self, "admin")
        results(self.admin.create_topics([admin.NewTopic(self.topic, PARTITIONS, config={"retention.ms": "86400000"})]))
        self.began_ms = (int(time.time()) - RECORDS) * SECOND_MS
        producer = Producer(self.login | {"linger.ms": 50, "batch.num.messages": 20, "enable.idempotence": True})
        for partition in range(PARTITIONS):
            for number in range(RECORDS):
                producer.produce(self.topic, b"v%d" % number, partition=partition,
                                 timestamp=self.began_ms + number * SECOND_MS)
        self.assertEqual(producer.flush(START_TIMEOUT_S), 0)

    def operator(self, role="admin", broker=0):
        return Operator(self.servers.brokers[broker].address.http_port, role=role)

    def run_kafka(self, *words, status=0, **who):
        return self.operator(**who).run("admin", "kafka", *words, status=status)

    def json(self, *words, **who):
        return json.loads(self.run_kafka(*words, "--json", **who))

    def status(self, method, last, role="admin", **query):
        return self.operator(role).request(method, f"v3/kafka/public/default/{last}?{urllib.parse.urlencode(query)}")[0]

    def commit(self, *offsets):
        places = [TopicPartition(self.topic, partition, offset) for partition, offset in enumerate(offsets)]
        results(self.admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(self.group, places)]))

    def committed(self):
        found, = results(self.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(self.group)]))
        return [one.offset for one in sorted(found.topic_partitions, key=lambda one: one.partition)]

    def cut(self, partition, offset):
        results(self.admin.delete_records([TopicPartition(self.topic, partition, offset)]))

    def test_each_broker_describes_a_group_and_refuses_to_change_it_while_it_has_members(self):
        self.commit(7, 20, 50)
        for protocol in ("classic", "consumer"):
            consumer = Consumer(self.login | {"group.id": self.group, "group.protocol": protocol, "client.id": "c1",
                                              "enable.auto.commit": False})
            consumer.subscribe([self.topic])
            wait_until("the assignment", lambda own=consumer: (own.poll(0.1), len(own.assignment()))[1] == PARTITIONS)
            wait_until("the group is stable", lambda: self.json("describe-group", self.group)["state"] == "Stable")
            for broker in range(3):
                group = self.json("describe-group", self.group, broker=broker)
                self.assertEqual((group["type"], group["lag"]), (protocol, 73))
                self.assertEqual([(one["clientId"], one["partitions"]) for one in group["members"]], [("c1", 4)])
                self.assertEqual([(one.get("offset"), one["endOffset"], one.get("lag"), one["clientId"])
                                  for one in group["partitions"]],
                                 [(7, 50, 43, "c1"), (20, 50, 30, "c1"), (50, 50, 0, "c1"), (None, 50, None, "c1")])
                self.assertIn({"name": self.group, "type": protocol, "state": "Stable"},
                              self.json("list-groups", broker=broker)["groups"])
            for words in (("delete-group",), ("reset-offsets", "--all-topics", "--to-latest", "--execute")):
                self.assertIn("The group has members", self.run_kafka(*words, self.group, status=1))
            consumer.close()
            wait_until("the member has left", lambda: self.json("describe-group", self.group)["state"] == "Empty")
        self.assertEqual(self.committed(), [7, 20, 50])
        text = self.run_kafka("describe-group", self.group)
        self.assertRegex(text, rf"\n{self.topic} +0 +7 +50 +43 +-\n")
        self.assertNotIn("\x1b", text + self.run_kafka("list-groups"))
        self.run_kafka("delete-group", self.group, broker=1)
        self.assertEqual(self.committed(), [])
        for words in (("describe-group",), ("delete-group",), ("reset-offsets", "--all-topics", "--to-latest")):
            self.assertIn("The group does not exist", self.run_kafka(*words, self.group, status=1))

    def test_a_group_has_no_lag_before_its_first_commit(self):
        consumer = Consumer(self.login | {"group.id": self.group, "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        consumer.subscribe([self.topic])
        wait_until("the assignment", lambda: (consumer.poll(0.1), len(consumer.assignment()))[1] == PARTITIONS)
        self.assertIsNone(self.json("describe-group", self.group)["lag"])
        self.assertRegex(self.run_kafka("describe-group", self.group), r" classic +\w+ +-\n")

    def test_each_broker_shows_all_partitions_of_the_topic_of_offsets(self):
        name = "__consumer_offsets"
        self.commit(7)
        numbers = sorted(self.admin.list_topics(name, START_TIMEOUT_S).topics[name].partitions)
        self.assertGreater(len(numbers), 1)
        for broker in range(3):
            shown = self.json("get-offsets", name, broker=broker)["partitions"]
            self.assertEqual([one["partition"] for one in shown], numbers)
            self.assertTrue(any(one["endOffset"] > one["startOffset"] for one in shown))
        planned = self.json("reset-offsets", self.group, "--topic", name, "--to-earliest")["partitions"]
        self.assertEqual([one["partition"] for one in planned], numbers)

    def test_a_reset_follows_the_rules_of_kafkas_tool(self):
        def at(seconds):
            return datetime.datetime.fromtimestamp(self.began_ms / SECOND_MS + seconds, datetime.UTC).isoformat()

        self.commit(7, 20, 48)
        self.cut(0, 5)
        every, whole = ("--all-topics",), ("--topic", self.topic)
        self.assertIn("no offset to shift", self.run_kafka("reset-offsets", self.group, *whole, "--shift-by", "1",
                                                           "--execute", status=1))
        for number, (words, offsets) in enumerate((
                ((*every, "--shift-by", "5"), [12, 25, 50]), ((*every, "--shift-by", "-20"), [5, 5, 30]),
                ((*every, "--to-earliest"), [5, 0, 0, 0]), ((*whole, "--to-offset", "3"), [5, 3, 3, 3]),
                ((*whole, "--to-datetime", at(31)), [31] * 4), ((*whole, "--to-datetime", at(999)), [50] * 4),
                ((*whole, "--to-offset", "9"), [9] * 4), ((*every, "--to-offset", "999"), [50] * 4))):
            before = self.committed()
            planned = self.json("reset-offsets", self.group, *words, broker=number % 3)
            self.assertEqual([one["newOffset"] for one in planned["partitions"]], offsets, words)
            self.assertEqual(self.committed(), before)
            self.run_kafka("reset-offsets", self.group, *words, "--execute", broker=number % 3)
            self.assertEqual(self.committed(), offsets, words)
        self.run_kafka("reset-offsets", self.group, *whole, "--partitions", "1,3", "--to-earliest", "--execute")
        self.assertEqual(self.committed(), [50, 0, 50, 0])
        for words, fault in (((*whole, "--partitions", "0,4", "--to-earliest"), "does not exist"),
                             (("--topic", "absent", "--to-earliest"), "does not exist"),
                             (("--to-earliest",), "--topic or --all-topics"), (every, "give one of"),
                             ((*every, "--to-earliest", "--to-latest"), "give one of"),
                             ((*every, "--to-earliest", "--dry-run"), "--dry-run or --execute"),
                             ((*every, "--partitions", "0", "--to-earliest"), "needs a topic"),
                             ((*whole, "--partitions", "0,", "--to-earliest"), "numbers with commas"),
                             ((*every, "--to-offset", "-1"), "negative")):
            self.assertIn(fault, self.run_kafka("reset-offsets", self.group, *words, "--execute", status=1))
        for query in ({"to": "offset", "value": "9" * 19}, {"to": "earliest", "dry-run": "yes"}, {"to": "start"}):
            self.assertEqual(self.status("POST", "group-offsets", group=self.group, **query), 400)
        self.assertEqual(self.committed(), [50, 0, 50, 0])

    def test_a_reset_outlasts_the_kill_of_all_brokers(self):
        self.run_kafka("reset-offsets", self.group, "--topic", self.topic, "--to-offset", "40", "--execute")
        for broker in self.servers.brokers:
            broker.end(signal.SIGKILL)
        for broker in self.servers.brokers:
            broker.start()
        wait_until("all partitions answer", lambda: self.status("GET", "offsets", topic=self.topic) == 200 and
                   self.status("GET", "group", group=self.group) == 200, 4 * START_TIMEOUT_S)
        self.assertEqual(self.json("describe-group", self.group)["lag"], 40)

    def test_a_share_group_is_described_and_reset(self):
        self.group = self.topic
        entry = admin.ConfigEntry("share.auto.offset.reset", "earliest",
                                  incremental_operation=admin.AlterConfigOpType.SET)
        results(self.admin.incremental_alter_configs([admin.ConfigResource("group", self.group,
                                                                           incremental_configs=[entry])]))
        consumer = ShareConsumer(self.login | {"group.id": self.group, "share.acknowledgement.mode": "explicit"})
        consumer.subscribe([self.topic])
        taken = set()

        def has_all():
            for message in consumer.poll(0.1):
                consumer.acknowledge(message, AcknowledgeType.ACCEPT)
                taken.add((message.partition(), message.offset()))
            consumer.commit_sync()
            return len(taken) == PARTITIONS * RECORDS
        wait_until("all records have come", has_all)
        consumer.close()
        wait_until("the member has left", lambda: self.json("describe-group", self.group)["state"] == "Empty")
        self.run_kafka("reset-offsets", self.group, "--all-topics", "--to-offset", "45", "--execute")
        group = self.json("describe-group", self.group)
        self.assertEqual((group["type"], group["lag"]), ("share", 20))
        self.assertEqual([one["offset"] for one in group["partitions"]], [45] * 4)

    def test_a_topic_shows_its_offsets_and_configs_and_the_record_at_an_offset(self):
        self.cut(2, 13)
        self.assertEqual([(one["startOffset"], one["endOffset"]) for one in self.json("get-offsets", self.topic)[
            "partitions"]], [(0, 50), (0, 50), (13, 50), (0, 50)])
        known, = results(self.admin.describe_configs([admin.ConfigResource("topic", self.topic)]))
        self.assertEqual({one["name"]: one["value"] for one in self.json("get-configs", self.topic)["configs"]},
                         {name: entry.value for name, entry in known.items()})
        self.assertRegex(self.run_kafka("get-configs", self.topic), r"\nretention.ms +86400000 +topic\n")
        for command in ("get-configs", "get-offsets"):
            self.assertIn("does not exist", self.run_kafka(command, "absent", status=1))

        def search(query):
            answer = self.operator().pulsar("GET", f"persistent/public/default/{self.topic}-partition-2/search?{query}")
            return [(one["offset"], base64.b64decode(one["payload"])) for one in answer["messages"]]
        for offset, first in ((0, 13), (19, 19), (20, 20), (27, 27), (49, 49), (50, 50), (1 << 60, 50)):
            wanted = [(number, b"v%d" % number) for number in range(first, RECORDS)]
            self.assertEqual(search(f"offset={offset}"), wanted)
            self.assertEqual(search(f"offset={offset}&order=newest"), wanted[::-1])

    def test_looking_at_a_topic_of_pulsar_does_not_give_it_kafkas_retention(self):
        name, operator = f"p-{uuid.uuid4()}", self.operator()
        path = f"persistent/public/default/{name}"
        operator.pulsar("PUT", path)
        for words in (("get-offsets", name), ("reset-offsets", self.group, "--topic", name, "--to-latest")):
            self.assertIn("The topic has no offsets", self.run_kafka(*words, status=1))
        self.run_kafka("get-configs", name)
        self.assertNotIn("kafkaRetentionLimitMs", operator.pulsar("GET", f"{path}/stats"))
        results(self.admin.list_offsets({TopicPartition(name, 0): admin.OffsetSpec.latest()}))
        self.assertEqual([one["endOffset"] for one in self.json("get-offsets", name)["partitions"]], [0])
        results(self.admin.create_topics([admin.NewTopic(f"{name}-unused", 2)]))
        self.assertEqual([one["endOffset"] for one in self.json("get-offsets", f"{name}-unused")["partitions"]], [0, 0])

    def test_the_administrator_of_a_tenant_reaches_no_other_tenant(self):
        tenant, group, operator = f"t{uuid.uuid4().hex}", {"group": self.group}, self.operator()
        operator.pulsar("PUT", f"tenants/{tenant}",
                        {"adminRoles": [tenant], "allowedClusters": operator.pulsar("GET", "clusters")})
        operator.pulsar("PUT", f"namespaces/{tenant}/own")
        self.commit(7)
        for method, last, query in (("GET", "group", group), ("DELETE", "group", group),
                                    ("POST", "group-offsets", group | {"to": "latest"})):
            self.assertEqual(self.status(method, last, tenant, **query), 403, last)
        self.assertEqual(self.json("list-groups", role=tenant)["groups"], [])
        own, foreign = ("--namespace", f"{tenant}/own"), f"public/default/{self.topic}"
        wait_until("the own namespace answers", lambda: "The group does not exist" in self.run_kafka(
            "describe-group", self.group, *own, role=tenant, status=1))
        for words in (("get-offsets", foreign), ("get-configs", foreign),
                      ("reset-offsets", self.group, "--topic", foreign, "--to-latest", "--execute")):
            self.assertIn("not permitted for the topic", self.run_kafka(*words, *own, role=tenant, status=1))
        self.assertEqual(self.committed(), [7])

    def test_only_an_administrator_of_the_tenant_learns_that_a_namespace_is_missing(self):
        tenant, operator = f"t{uuid.uuid4().hex}", self.operator()
        operator.pulsar("PUT", f"tenants/{tenant}",
                        {"adminRoles": [tenant], "allowedClusters": operator.pulsar("GET", "clusters")})
        operator.pulsar("PUT", f"namespaces/{tenant}/here")
        for method, path in (
                ("GET", "v2/namespaces/{}/topics"), ("GET", "v3/amqp/{}/queues"), ("GET", "v3/mqtt/{}/stats"),
                ("GET", "v3/registry/{}/subjects"), ("GET", "v3/kafka/{}/groups"), ("GET", "v3/kafka/{}/group-list"),
                ("GET", "v3/kafka/{}/group?group=g"), ("DELETE", "v3/kafka/{}/group?group=g"),
                ("POST", "v3/kafka/{}/group-offsets?group=g&to=latest"),
                ("POST", "v3/kafka/{}/group-offsets?group=g&to=latest&topic=t"), ("GET", "v3/kafka/{}/group"),
                ("GET", "v3/kafka/{}/offsets?topic=t"), ("GET", "v3/kafka/{}/configs?topic=t")):
            with self.subTest(method=method, path=path):
                here, gone = (repr(self.operator("stranger").request(method, path.format(f"{tenant}/{name}")))
                              for name in ("here", "gone"))
                self.assertEqual(gone.replace("/gone", "/here"), here)
                for role, space in ((tenant, f"{tenant}/gone"), ("admin", f"{tenant}/gone"), ("stranger", "no/gone")):
                    self.assertEqual(self.operator(role).request(method, path.format(space))[0], 404, role)

    def test_the_permissions_are_those_of_kafkas_requests(self):
        self.group = self.group.replace("\x1b", "")  # No ACL has an invisible character.
        role, group = f"r-{uuid.uuid4()}", {"group": self.group}
        reset = group | {"to": "earliest", "topic": self.topic}

        def allow(operation, name, kind):
            results(self.admin.create_acls([acl(role, operation, name, kind)]))

        def becomes(status, method, last, query):
            wait_until(f"{method} {last} answers {status}", lambda: self.status(method, last, role, **query) == status)

        self.commit(7, 20)
        for method, last, query in (
                ("GET", "group", group), ("GET", "group", {"group": "absent"}), ("DELETE", "group", group),
                ("POST", "group-offsets", reset), ("GET", "offsets", {"topic": self.topic}),
                ("GET", "offsets", {"topic": "absent"}), ("GET", "configs", {"topic": self.topic})):
            self.assertEqual(self.status(method, last, role, **query), 403, last)
        self.assertEqual(self.json("list-groups", role=role)["groups"], [])
        allow(DESCRIBE, self.group, GROUP)
        becomes(200, "GET", "group", group)
        self.assertEqual(self.json("describe-group", self.group, role=role)["partitions"], [])
        self.assertEqual([one["name"] for one in self.json("list-groups", role=role)["groups"]], [self.group])
        allow(READ, self.topic, TOPIC)
        becomes(200, "POST", "group-offsets", reset | {"dry-run": "true"})
        wait_until("the topic is shown", lambda: self.json("describe-group", self.group, role=role)["lag"] == 73)
        self.assertEqual(self.status("POST", "group-offsets", role, **reset), 403)
        self.assertEqual(self.committed(), [7, 20])
        allow(READ, self.group, GROUP)
        becomes(200, "POST", "group-offsets", reset)
        self.assertEqual(self.status("DELETE", "group", role, **group), 403)
        self.assertEqual(self.committed(), [0] * 4)
        allow(DELETE, self.group, GROUP)
        becomes(204, "DELETE", "group", group)
