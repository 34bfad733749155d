"""Topics of RocketMQ's listener: routes, creation, retention, and mqadmin's requests."""

import json
import re
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path
from urllib.parse import quote

from tests.interop.listeners.test_pulsar_access import token
from tests.interop.rocketmq.test_rocketmq_halves import (
    AT_ONCE,
    COMMIT,
    NEVER,
    await_bodies,
    decide,
    next_check,
    prepare,
)
from tests.interop.support import teams
from tests.interop.support.brokers import CLUSTER as CLUSTER_NAME
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.rocketmq_servers import RocketBrokers, RocketStandalone
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import program, wait_until

UPDATE, CONFIG, STATUS, ROUTE, CLUSTER, QUEUES, LIST = 17, 26, 28, 105, 106, 202, 206
DELETE, DELETE_ROUTE, STATISTICS, TOPIC = 215, 216, 315, 351
ERROR, UNAVAILABLE, NOT_PERMITTED, NO_TOPIC, NO_MESSAGES, BAD_ARGUMENT = 1, 14, 16, 17, 19, 29
HOUR_MS = 3600 * 1000


def path_of(topic, space="public/default"):
    return f"persistent/{space}/{quote(topic, safe='')}"


def queues_of(wire, topic):
    queues, = wire.ask(ROUTE, {"topic": topic}).json()["queueDatas"]
    return queues["readQueueNums"], queues["writeQueueNums"], queues["perm"]


def update(wire, topic, read, write, perm=6, **more):
    return wire.ask(UPDATE, {"topic": topic, "readQueueNums": read, "writeQueueNums": write, "perm": perm} | more)


def statistics_of(wire, topic):
    return wire.ask(STATISTICS, {"statsName": "TOPIC_PUT_NUMS", "statsKey": topic})


def ends_of(wire, topic):
    body = wire.ask(QUEUES, {"topic": topic}).ok().body.decode()
    rows = [(json.loads(key), json.loads(row)) for key, row in re.findall(r"(\{[^{}]*\}):(\{[^{}]*\})", body)]
    return {key["queueId"]: (row["minOffset"], row["maxOffset"], row["lastUpdateTimestamp"] > 0) for key, row in rows}


class TopicsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.server = cls.enterClassContext(RocketStandalone([
            "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{cls.store}"]))

    def setUp(self):
        self.wire = self.enterContext(Wire(self.server.rocketmq_port))

    def test_a_route_names_one_broker_without_spaces(self):
        self.assertEqual(self.wire.ask(ROUTE, {"topic": "routed"}).code, NO_TOPIC)
        self.wire.create("routed", 3).ok()
        answer = self.wire.ask(ROUTE, {"topic": "routed"})
        self.assertNotIn(b" ", answer.body)
        self.assertEqual(answer.json()["brokerDatas"], [{
            "brokerAddrs": {"0": f"127.0.0.1:{self.server.rocketmq_port}"}, "brokerName": "geminga",
            "cluster": "DefaultCluster"}])
        self.assertEqual(queues_of(self.wire, "routed"), (3, 3, 6))

    def test_expected_topics_have_routes_that_create_nothing(self):
        before = self.server.ask("GET", "persistent/public/default/partitioned")
        self.assertEqual(queues_of(self.wire, "TBW102"), (8, 8, 7))
        for topic in ("%RETRY%nobody", "DefaultCluster", "DefaultCluster_REPLY_TOPIC", "RMQ_SYS_TRACE_TOPIC",
                      "geminga"):
            self.assertEqual(queues_of(self.wire, topic), (1, 1, 6), topic)
        for topic in ("%DLQ%nobody", "%RETRY%", "a/b", "", "__change_events"):
            self.assertEqual(self.wire.ask(ROUTE, {"topic": topic}).code, NO_TOPIC, topic)
        self.assertEqual(self.server.ask("GET", "persistent/public/default/partitioned"), before)

    def test_a_topic_grows_and_only_its_route_shrinks(self):
        for wanted, partitions in (((2, 2, 6), 2), ((5, 3, 4), 5), ((1, 0, 2), 5), ((5, 5, 6), 5)):
            update(self.wire, "sized", *wanted).ok()
            self.assertEqual(queues_of(self.wire, "sized"), wanted)
            self.assertEqual(self.server.ask("GET", f"{path_of('sized')}/partitions")["partitions"], partitions)

    def test_invalid_topics_are_refused(self):
        for arguments in (("a.b", 1, 1), ("x" * 128, 1, 1), ("TBW102", 1, 1), ("DefaultCluster", 1, 1), ("t", -1, 1),
                          ("t", 1, 10 ** 6), ("t", 1, 1, 16)):
            self.assertEqual(update(self.wire, *arguments).code, BAD_ARGUMENT, arguments)
        self.assertEqual(update(self.wire, "t", 1, 1, attributes="+cleanup.policy=COMPACTION").code, BAD_ARGUMENT)
        self.assertEqual(self.wire.ask(ROUTE, {"topic": "t"}).code, NO_TOPIC)

    def test_a_topic_without_partitions_has_one_queue(self):
        self.server.ask("PUT", path_of("plain"))
        self.assertEqual(queues_of(self.wire, "plain"), (1, 1, 6))
        self.assertEqual(update(self.wire, "plain", 2, 2).code, BAD_ARGUMENT)
        update(self.wire, "plain", 1, 1, 4).ok()
        self.assertEqual(queues_of(self.wire, "plain"), (1, 1, 4))

    def retention_of(self, topic):
        stats = self.server.ask("GET", f"{path_of(topic)}/stats")
        return stats["kafkaRetentionLimitMs"], stats["kafkaCompacts"]

    def set_policy(self, policy, value):
        self.server.ask("POST", f"namespaces/public/default/{policy}", value)
        self.addCleanup(self.server.ask, "DELETE", f"namespaces/public/default/{policy}")

    def test_messages_are_kept_for_72_hours_unless_a_policy_says_otherwise(self):
        self.wire.create("kept").ok()
        self.assertEqual(self.retention_of("kept-partition-0"), (72 * HOUR_MS, False))
        self.wire.create("%DLQ%kept").ok()
        self.assertEqual(self.retention_of("%DLQ%kept-partition-0"), (-1, False))
        self.set_policy("retention", {"retentionTimeInMinutes": 60, "retentionSizeInMB": -1})
        for queue in "kept-partition-0", "%DLQ%kept-partition-0":
            wait_until("the policy holds", lambda queue=queue: self.retention_of(queue) == (HOUR_MS, False))

    def test_using_a_topic_of_pulsar_does_not_bring_it_under_kafkas_shorter_defaults(self):
        self.set_policy("retention", {"retentionTimeInMinutes": 6000, "retentionSizeInMB": -1})
        self.server.ask("PUT", "namespaces/public/default/properties",
                        {"kafka.default.retention.ms": "1000", "kafka.default.cleanup.policy": "compact"})
        self.addCleanup(self.server.ask, "DELETE", "namespaces/public/default/properties")
        self.wire.create("native").ok()
        wait_until("the defaults hold", lambda: self.retention_of("native-partition-0") == (1000, False))
        self.server.ask("PUT", path_of("foreign"))
        self.server.ask("PUT", f"{path_of('parted')}/partitions", 2)
        for topic, queue in (("foreign", "foreign"), ("parted", "parted-partition-1")):
            ends_of(self.wire, topic)
            self.assertEqual(self.retention_of(queue), (100 * HOUR_MS, False))

    def test_first_sends_create_one_topic_and_keep_their_order(self):
        sends = [self.wire.start_send("first", b"x", queue=3) for _ in range(50)]
        self.assertEqual([self.wire.answer(send).ok().number("queueOffset") for send in sends], list(range(50)))
        self.assertEqual(queues_of(self.wire, "first"), (4, 4, 6))

    def test_the_namespace_decides_on_creation_on_first_use(self):
        policy = {"allowAutoTopicCreation": True, "topicType": "partitioned", "defaultNumPartitions": 2}
        self.set_policy("autoTopicCreation", policy)
        wait_until("the policy holds", lambda: queues_of(self.wire, "TBW102") == (2, 2, 7))
        self.wire.send("two", b"x").ok()
        self.assertEqual(queues_of(self.wire, "two"), (2, 2, 6))
        self.set_policy("autoTopicCreation", {"allowAutoTopicCreation": False})
        wait_until("the policy holds", lambda: self.wire.ask(ROUTE, {"topic": "TBW102"}).code == NO_TOPIC)
        self.assertEqual(self.wire.send("none", b"x").code, NO_TOPIC)
        self.assertEqual(self.wire.pull("anyway", "%RETRY%anyway").code, NO_MESSAGES)
        self.assertEqual(self.server.ask("GET", f"{path_of('%RETRY%anyway')}/partitions")["partitions"], 1)
        self.assertIn(b"autoCreateTopicEnable=false\n", self.wire.ask(CONFIG).ok().body)

    def test_the_type_of_messages_is_kept_until_it_is_removed(self):
        for attributes, kept in (("+message.type=FIFO", {"message.type": "FIFO"}), ("", {"message.type": "FIFO"}),
                                 ("-message.type", {})):
            update(self.wire, "typed", 2, 1, attributes=attributes).ok()
            self.assertEqual(self.wire.ask(TOPIC, {"topic": "typed"}).json(), {
                "topicName": "typed", "readQueueNums": 2, "writeQueueNums": 1, "perm": 6, "topicSysFlag": 0,
                "attributes": kept})

    def test_the_cluster_is_one_broker_with_the_topics_that_clients_can_name(self):
        self.assertEqual(self.wire.ask(CLUSTER).json()["clusterAddrTable"], {"DefaultCluster": ["geminga"]})
        self.assertLess(float(self.wire.ask(STATUS).json()["table"]["commitLogDiskRatio"]), 1)
        self.wire.create("listed-partition-1", 2).ok()
        self.server.ask("PUT", path_of("listed.not"))
        names = self.wire.ask(LIST).json()["topicList"]
        self.assertEqual([name for name in names if name.startswith("listed")], ["listed-partition-1"])

    def test_statistics_give_no_offsets_to_a_topic_of_pulsar(self):
        self.server.ask("PUT", path_of("untouched"))
        self.assertEqual(statistics_of(self.wire, "untouched").code, ERROR)
        self.assertNotIn("kafkaRetentionLimitMs", self.server.ask("GET", f"{path_of('untouched')}/stats"))

    def test_half_messages_are_deleted_with_their_topic_and_no_others(self):
        halves = {}
        for topic in ("gone", "gone2"):
            self.wire.create(topic).ok()
            halves[topic] = prepare(self.wire, "shop", topic, b"old", **NEVER)
        self.wire.ask(DELETE, {"topic": "gone"}).ok()
        self.wire.create("gone").ok()
        for topic, bodies in (("gone", [b"new"]), ("gone2", [b"old", b"new"])):
            decide(self.wire, halves[topic], COMMIT)
            decide(self.wire, prepare(self.wire, "shop", topic, b"new", **NEVER), COMMIT).ok()
            self.assertEqual(await_bodies(self.wire, topic, len(bodies)), bodies)

    def test_neither_a_producer_nor_its_late_verdict_brings_a_deleted_companion_back(self):
        def companions():
            return {name.rpartition(".")[2] for name in self.server.ask("GET", "persistent/public/default")
                    if "/__half.late." in name}
        self.wire.create("dropped").ok()
        half = prepare(self.wire, "late", "dropped", b"x", **AT_ONCE)
        next_check(self.wire)
        self.wire.ask(DELETE, {"topic": "dropped"}).ok()
        self.assertNotEqual(decide(self.wire, half, COMMIT).code, 0)
        self.wire.create("other").ok()
        prepare(self.wire, "late", "other", b"x", **AT_ONCE)
        while next_check(self.wire)[1].topic != "other":  # its round has also renewed the other checker
            pass
        self.assertEqual(companions(), {"other"})

    def test_the_limit_of_a_namespace_holds_for_both_ways_of_creating(self):
        self.wire.create("last").ok()
        self.set_policy("maxTopicsPerNamespace", 1)
        self.assertEqual(self.wire.create("beyond").code, ERROR)
        self.assertEqual(self.wire.send("beyond", b"x").code, NO_TOPIC)

    def admin(self, *arguments):
        return subprocess.run([program(), "admin", "--admin-url", self.server.http, *arguments], check=True,
                              capture_output=True, text=True).stdout

    def test_percent_and_bar_stay_text_in_commands_metrics_and_tiered_storage(self):
        topic, queue = "%41|x%2F", "persistent://public/default/%41|x%2F-partition-0"
        self.wire.create(topic).ok()
        self.wire.send(topic, b"old").ok()
        self.assertIn(queue, self.admin("topics", "list", "public/default"))
        self.admin("topics", "unload", queue)
        self.wire.send(topic, b"new").ok()
        self.admin("topics", "offload", "--size-threshold", "0", queue)
        wait_until("the ledger is offloaded",
                   lambda: json.loads(self.admin("topics", "stats-internal", queue))["ledgers"][0]["offloaded"])
        self.assertEqual(self.wire.pull("g", topic).messages()[0].body, b"old")
        with urllib.request.urlopen(f"{self.server.http}/metrics") as answer:
            self.assertIn(f'topic="{queue}"', answer.read().decode())


class RightsTest(unittest.TestCase):
    def test_each_request_needs_its_right_and_changes_are_audited(self):
        audit = Path(self.enterContext(tempfile.TemporaryDirectory()), "audit")
        server = self.enterContext(RocketStandalone([*teams.TOKENS, f"geminga.auditLog={audit}"]))
        root, reader, writer = (self.enterContext(Wire(server.rocketmq_port, token({"sub": role})))
                                for role in ("root", "reader", "writer"))
        root.create("open").ok()
        root.create("secret").ok()
        for path, action in ((f"{path_of('open')}/permissions/reader", "consume"),
                             ("namespaces/public/default/permissions/writer", "produce")):
            self.assertLess(teams.request(server.http_port, "POST", f"/admin/v2/{path}", [action], "root")[0], 300)
        self.assertEqual(queues_of(reader, "open"), (1, 1, 6))
        self.assertEqual(reader.ask(LIST).json()["topicList"], ["open"])
        for code in (ROUTE, TOPIC, QUEUES):
            for topic in ("secret", "missing"):
                self.assertEqual(reader.ask(code, {"topic": topic}).code, NOT_PERMITTED, (code, topic))
        for answer in (writer.create("open", 2), writer.create("new"), writer.ask(DELETE, {"topic": "open"}),
                       reader.send("new", b"x")):
            self.assertEqual(answer.code, NOT_PERMITTED)
        writer.send("new", b"x").ok()
        root.ask(DELETE, {"topic": "secret"}).ok()
        for words in (("root", "updateTopic", "open"), ("writer", "first use", "new"),
                      ("root", "deleteTopic", "secret")):
            wait_until(f"the audit log has {words}", lambda words=words: any(
                all(word in line for word in words) for line in audit.read_text().splitlines()))


class OutageTest(unittest.TestCase):
    def test_a_topic_in_use_is_served_by_every_broker_while_the_metadata_service_is_away(self):
        servers = self.enterContext(RocketBrokers(2, ["numIOThreads=2"]))
        first, second = servers.brokers
        here, *others = (self.enterContext(Wire(broker.rocketmq_port)) for broker in (first, first, second, second))
        wait_until("it is created", lambda: not update(here, "used", 2, 1, attributes="+message.type=FIFO").code)
        wait_until("it is used", lambda: not here.send("used", b"before").code)
        wait_until("the second broker knows the namespace", lambda: not others[-1].send("another", b"x").code)
        config = here.ask(TOPIC, {"topic": "used"}).json()
        paths = [f"brokers/{CLUSTER_NAME}/127.0.0.1:{broker.address.http_port}/ownedNamespaces"
                 for broker in servers.brokers]
        wait_until("both have the load report that names the owner", lambda: all(
            first.address.ask("GET", path).keys() == second.address.ask("GET", path).keys() for path in paths))
        servers.cluster.meta.kill(0)
        try:
            for wire in others:
                wait_until("it has a route", lambda wire=wire: not wire.ask(ROUTE, {"topic": "used"}).code)
                self.assertEqual(wire.ask(TOPIC, {"topic": "used"}).json(), config)
                wait_until("it is sent", lambda wire=wire: not wire.send("used", b"during").code)
                wait_until("it is read", lambda wire=wire: wire.pull("g", "used").messages())
                for answer in (wire.ask(ROUTE, {"topic": "unknown"}), wire.send("used", b"x", queue=2),
                               wire.ask(DELETE, {"topic": "used"})):
                    self.assertEqual(answer.code, UNAVAILABLE, answer)
        finally:
            servers.cluster.meta.start_one(0)
        wait_until("it is changed", lambda: not update(here, "used", 2, 2).code)
        wait_until("all know", lambda: all(b'"writeQueueNums":2' in wire.ask(ROUTE, {"topic": "used"}).body
                                           for wire in others))


class ClusterTest(unittest.TestCase):
    def test_any_broker_changes_counts_and_deletes_a_topic(self):
        cluster, topic = self.enterContext(RocketBrokers(3)), "%41|x%2F"
        one, two, three = (self.enterContext(Wire(broker.rocketmq_port)) for broker in cluster.brokers)
        sends = [(wire, wire.start_send(topic, b"x")) for wire in (one, two, three)]
        self.assertEqual(sorted(wire.answer(send).ok().number("queueOffset") for wire, send in sends), [0, 1, 2])
        two.create(topic, 12).ok()
        one.send(topic, b"x", queue=11).ok()
        wait_until("the topic has grown", lambda: queues_of(three, topic) == (12, 12, 6))
        self.assertEqual(ends_of(three, topic),
                         dict.fromkeys(range(12), (0, 0, False)) | {0: (0, 3, True), 11: (0, 1, True)})
        self.assertEqual(statistics_of(two, topic).json()["statsDay"]["sum"], 4)
        for broker in cluster.brokers:  # two of them redirect
            self.assertEqual(broker.address.ask("GET", f"{path_of(topic + '-partition-0')}/stats")["msgInCounter"], 3)
        self.assertEqual(three.ask(DELETE_ROUTE, {"topic": topic}).code, ERROR)
        for code in (DELETE, DELETE_ROUTE, DELETE):
            three.ask(code, {"topic": topic}).ok()
        self.assertEqual([name for name in cluster.ask("GET", "persistent/public/default") if topic in name], [])
        wait_until("the route has gone", lambda: one.ask(ROUTE, {"topic": topic}).code == NO_TOPIC)
        one.create(topic).ok()
        self.assertEqual(one.send(topic, b"x").ok().number("queueOffset"), 0)


class RegionsTest(unittest.TestCase):
    def test_a_topic_with_percent_and_bar_is_replicated_with_its_retention(self):
        regions, topic = [self.enterContext(RocketStandalone(name=name)) for name in ("east", "west")], "%41|x%2F"
        introduce(regions)
        replicate(regions)
        east, west = (self.enterContext(Wire(region.rocketmq_port)) for region in regions)
        east.create(topic, 2).ok()
        east.send(topic, b"far", queue=1).ok()
        wait_until("the message is in the west",
                   lambda: [message.body for message in west.pull("g", topic, queue=1).messages()] == [b"far"])
        stats = regions[1].ask("GET", f"{path_of(topic + '-partition-1')}/stats")
        self.assertEqual(stats["kafkaRetentionLimitMs"], 72 * HOUR_MS)

    def test_a_copy_that_the_replicator_creates_keeps_72_hours(self):
        east, west = regions = [self.enterContext(RocketStandalone(name=name)) for name in ("east", "west")]
        here, there = (self.enterContext(Wire(region.rocketmq_port)) for region in regions)
        here.create("t").ok()
        here.send("t", b"early").ok()
        introduce(regions)
        replicate(regions)
        wait_until("west has a message", lambda: not here.send("t", b"x").code and there.pull("g", "t").messages())
        for region in (east, west):
            stats = region.ask("GET", f"{path_of('t-partition-0')}/stats")
            self.assertEqual(stats["kafkaRetentionLimitMs"], 72 * HOUR_MS)


if __name__ == "__main__":
    unittest.main()
