"""RocketMQ's groups in metrics, why-blocked and `geminga status`, and after a restore."""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import unittest
import urllib.error
from pathlib import Path

import pulsar

from tests.interop.rocketmq.test_rocketmq_pop import Group
from tests.interop.rocketmq.test_rocketmq_pulls import BY_ID, locator_of
from tests.interop.rocketmq.test_rocketmq_topics import ends_of, statistics_of
from tests.interop.support.laggards import findings, samples
from tests.interop.support.region_pair import QUIET
from tests.interop.support.rocketmq_servers import RocketBrokers, RocketStandalone
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import ROOT, START_TIMEOUT_S, program, wait_until

sys.path.insert(0, str(ROOT / "tools"))

import check_dashboards  # noqa: E402

NO_MESSAGE, ALL_FILTERED, SEND_BACK = 19, 20, 36
LAG = "geminga_rocketmq_group_lag_messages"
SILENCE_PATIENCE_S = 120


def geminga(*words):
    done = subprocess.run([program(), *map(str, words)], capture_output=True, text=True, timeout=START_TIMEOUT_S,
                          check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def bodies(first, end):
    return [b"%d" % number for number in range(first, end)]


def fill(wire, topic, first, end, queue=0):
    return [wire.send(topic, body, queue).ok().number("queueOffset") for body in bodies(first, end)]


def resume(wire, group, topic, queue=0):
    """Reads from the group's offset to the end of the queue, as a consumer that starts."""
    offset, found = wire.committed(group, topic, queue).ok().number("offset"), []
    while (answer := wire.pull(group, topic, offset, queue)).code != NO_MESSAGE:
        assert answer.code in (0, ALL_FILTERED), answer
        found += answer.messages()
        offset = answer.number("nextBeginOffset")
    return found


def rest(wire, group, topic, queue=0):
    return [message.body for message in resume(wire, group, topic, queue)]


def subscription(server, partition, name):
    with contextlib.suppress(urllib.error.HTTPError):
        return server.ask("GET", f"persistent/public/default/{partition}/stats")["subscriptions"].get(name, {})
    return {}


def setUpModule():
    """The group `dead` falls silent while the other classes run."""
    server = Stalls.server = unittest.enterModuleContext(RocketStandalone())
    with Wire(server.rocketmq_port) as wire:
        wire.create("clicks", 2).ok()
        fill(wire, "clicks", 0, 50, queue=1)
        wire.commit("dead", "clicks", 8, queue=1).ok()


class Brokers(unittest.TestCase):
    def test_the_lag_is_shown_by_the_owners_of_the_queues(self):
        cluster = self.enterContext(RocketBrokers(2))
        wire = self.enterContext(Wire(cluster.brokers[0].rocketmq_port))
        wire.create("a%b|c-partition-1", 4).ok()
        for queue in range(4):
            fill(wire, "a%b|c-partition-1", 0, 5, queue)
            wire.commit("g%|", "a%b|c-partition-1", queue, queue).ok()
        wait_until("all queues have a lag", lambda: [2, 3, 4, 5] == sorted(
            lag for broker in cluster.brokers
            for lag in samples(broker.address.http, LAG, group="g%|", topic="a%b|c-partition-1")))


class Restore(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (folder / "key").write_text(os.urandom(32).hex())
        (folder / "backups").mkdir()
        with RocketStandalone() as lost, Wire(lost.rocketmq_port) as wire:
            for topic in "orders", "parcels":
                wire.create(topic).ok()
                fill(wire, topic, 0, 10)
            wire.commit("billing", "orders", 6).ok()
            wire.create("ids").ok()
            cls.locator = locator_of(wire.send("ids", b"old"))
            geminga("backup", "--to", folder / "backups", "--key-file", folder / "key", "--admin-url", lost.http)
        cls.server = RocketStandalone()
        geminga("restore", "--from", folder / "backups", "--key-file", folder / "key",
                "--data-dir", f"{cls.server.folder.name}/data")
        cls.enterClassContext(cls.server)

    def setUp(self):
        self.wire = self.enterContext(Wire(self.server.rocketmq_port))

    def test_a_group_goes_on_at_its_offset_of_the_backup(self):
        wire, http = self.wire, self.server.http
        leapt = fill(wire, "orders", 10, 13)
        self.assertGreater(leapt[0], 1 << 31)
        self.assertEqual(rest(wire, "billing", "orders"), bodies(6, 13))
        self.assertEqual(rest(wire, "new", "orders"), bodies(0, 13))
        wait_until("it has its metrics", lambda: samples(http, "geminga_rocketmq_group_offset", group="billing") == [6])
        for message in resume(wire, "billing", "orders")[3:5]:
            wire.ask(SEND_BACK, {"group": "billing", "offset": message.locator, "delayLevel": 1,
                                 "maxReconsumeTimes": 16, "originTopic": "orders",
                                 "originMsgId": message.properties["UNIQ_KEY"]}).ok()
        wait_until("messages from both sides of the leap are retried",
                   lambda: rest(wire, "billing", "%RETRY%billing") == bodies(9, 11))
        wire.commit("billing", "orders", leapt[1]).ok()
        self.assertEqual(rest(wire, "billing", "orders"), bodies(11, 13))
        wait_until("the lag has no leap", lambda: samples(http, LAG, topic="orders") == [2])

    def test_the_leap_of_offsets_is_not_counted_as_messages(self):
        fill(self.wire, "parcels", 10, 11)
        self.assertGreater(ends_of(self.wire, "parcels")[0][1], 1 << 31)
        self.assertIn("leapt", statistics_of(self.wire, "parcels").remark)
        self.assertEqual(self.wire.committed("pulls", "parcels").ok().number("offset"), 0)
        popped = Group(self.wire, "popping", "parcels").pop(initMode=1, queueId=0)
        self.assertEqual([loan.message.body for loan in popped][:1], bodies(0, 1))

    def test_pulls_and_ids_pass_the_gap(self):
        receipt = self.wire.send("ids", b"new").ok()
        offset = receipt.number("queueOffset")
        for start in 1, 7, offset // 2:
            self.assertEqual([m.offset for m in self.wire.pull("g", "ids", start).messages()], [offset])
        for locator, body in (self.locator, b"old"), (locator_of(receipt), b"new"):
            self.assertEqual([m.body for m in self.wire.ask(BY_ID, {"offset": locator}).ok().messages()], [body])
        self.assertEqual(self.wire.ask(BY_ID, {"offset": self.locator + 1}).remark, "No message has this id")


class Stalls(unittest.TestCase):
    def setUp(self):
        self.wire = self.enterContext(Wire(self.server.rocketmq_port))

    def why(self, name):
        return json.loads(geminga("admin", "--admin-url", self.server.http, "topics", "why-blocked", "clicks",
                                  "-s", name))

    def test_a_group_whose_consumers_are_silent_is_named(self):
        text = "noConsumers: RocketMQ group 'dead' on public/default/clicks has no member: 42 messages wait"
        wait_until("status names it", lambda: text in findings(self.server.http), SILENCE_PATIENCE_S)
        self.assertEqual(samples(self.server.http, LAG, group="dead", topic="clicks", queue=1), [42])
        self.assertEqual(samples(self.server.http, "geminga_rocketmq_group_empty", group="dead"), [1])
        self.assertEqual(samples(self.server.http, "geminga_kafka_group_lag_records"), [])
        reason = self.why("dead")
        self.assertEqual((reason["reason"], reason["count"], reason["offset"]), ("noConsumers", 42, 8))
        without = {query.metric for query in check_dashboards.missing([f"{self.server.http}/metrics"])}
        self.assertEqual([name for name in without if "rocketmq" in name], [])

    def test_a_group_that_runs_and_does_not_advance_has_its_own_reason(self):
        def is_shown():
            self.wire.commit("stuck", "clicks", 20, queue=1).ok()
            return subscription(self.server, "clicks-partition-1", "rocketmq.stuck").get("groupBacklog") == 30
        wait_until("the group has a subscription", is_shown)
        reason = self.why("rocketmq.stuck")
        self.assertEqual(reason["reason"], "rocketmqGroup")
        self.assertIn("RocketMQ group 'stuck' has not committed 30 messages from offset 20 on", reason["text"])
        self.assertEqual(samples(self.server.http, "geminga_rocketmq_group_empty", group="stuck"), [0])

    def test_a_subscription_of_pulsar_may_have_the_name_of_a_mirror(self):
        self.wire.create("own").ok()
        client = pulsar.Client(self.server.url, logger=QUIET)
        self.addCleanup(client.close)
        consumer = client.subscribe("own", "rocketmq.x")
        fill(self.wire, "own", 0, 3)
        for group in "x", "y":
            self.wire.commit(group, "own", 2).ok()
        wait_until("the other group has a mirror", lambda: samples(self.server.http, LAG, topic="own") == [1])
        self.assertEqual([consumer.receive(START_TIMEOUT_S * 1000).data() for _ in range(3)], bodies(0, 3))
        stats = self.server.ask("GET", "persistent/public/default/own/partitioned-stats")["subscriptions"]
        self.assertEqual((stats["rocketmq.x"]["msgBacklog"], "rocketmqOffset" in stats["rocketmq.x"]), (3, False))
        self.assertEqual(rest(self.wire, "x", "own"), bodies(2, 3))

    def test_the_log_of_the_groups_is_protected(self):
        log = "persistent/pulsar/system/__rocketmq_groups"
        for path in f"{log}/partitions", f"{log}/truncate":
            with self.assertRaises(urllib.error.HTTPError) as refusal:
                self.server.ask("DELETE", path)
            with refusal.exception as answer:
                self.assertIn(b"log of a state machine", answer.read())


if __name__ == "__main__":
    unittest.main()
