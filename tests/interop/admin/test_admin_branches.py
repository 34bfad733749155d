"""Calls on many topics run side by side, on several loops. They share syncs, and answer as if they
had gone through the topics in order."""

import os
import re
import signal
import unittest

import pulsar

from tests.interop.admin.test_admin import AdminCase
from tests.interop.listeners.test_pulsar_python import Standalone
from tests.interop.support.servers import wait_until

PARTITIONS = 150  # more than run at once


class ThreeLoops(Standalone):
    def command(self):
        return [*super().command(), "--loops=3"]


class Branches(AdminCase):
    @classmethod
    def setUpClass(cls):
        cls.server = ThreeLoops()
        cls.server.start()
        cls.addClassCleanup(cls.server.folder.cleanup)

    def setUp(self):
        self.client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(self.client.close)

    def topic(self, space, partitions=PARTITIONS):
        """The path of a new topic with the subscription s, in a namespace of its own."""
        path = f"persistent/public/{space}/t"
        self.check(204, "PUT", f"namespaces/public/{space}")
        self.check(204, "PUT", f"{path}/partitions", partitions)
        self.check(204, "PUT", f"{path}/subscription/s")
        return path

    def fill(self, space, **options):
        """Publishes one message to each partition."""
        producer = self.client.create_producer(
            f"public/{space}/t", batching_enabled=False,
            message_routing_mode=pulsar.PartitionsRoutingMode.RoundRobinDistribution, **options)
        for _ in range(PARTITIONS):
            producer.send_async(b"x", None)
        producer.flush()
        return producer

    def metric(self, name):
        text = self.ask("GET", "/metrics")[1]
        return sum(map(float, re.findall(rf"^{name}\b.* (\S+)$", text, re.MULTILINE)))

    def syncs(self):
        """The metrics are sampled at intervals. A large message shows when they are current."""
        size, before = 1 << 20, self.metric("bookie_WRITE_BYTES")
        self.client.create_producer("marker").send(os.urandom(size))
        wait_until("the metrics have the message", lambda: self.metric("bookie_WRITE_BYTES") >= before + size)
        return self.metric("bookie_journal_JOURNAL_SYNC_count")

    def backlog(self, path):
        sums = self.check(200, "GET", f"{path}/partitioned-stats?perPartition=false")
        return sums["subscriptions"]["s"]["msgBacklog"]

    def test_cleared_backlogs_share_syncs_and_are_stored(self):
        path = self.topic("cleared")
        for call in ("namespaces/public/cleared/clearBacklog", f"{path}/subscription/s/skip_all"):
            self.fill("cleared").close()
            self.assertEqual(self.backlog(path), PARTITIONS)
            before = self.syncs()
            self.check(204, "POST", call)
            self.assertLess(self.syncs() - before, PARTITIONS / 2, call)
        self.server.end(signal.SIGKILL)
        self.server.start()
        self.assertEqual(self.backlog(path), 0)

    def test_added_partitions_get_the_subscriptions(self):
        path = self.topic("grown", 1)
        self.check(204, "PUT", f"{path}/subscription/s/properties", {"team": "billing"})
        self.check(204, "POST", f"{path}/partitions", PARTITIONS)
        parts = self.check(200, "GET", f"{path}/partitioned-stats")["partitions"].values()
        self.assertEqual([part["subscriptions"]["s"]["subscriptionProperties"] for part in parts],
                         [{"team": "billing"}] * PARTITIONS)

    def test_the_first_refusal_is_the_answer(self):
        path = self.topic("refused")
        for number in (9, 7, 8, 40):
            self.check(204, "DELETE", f"{path}-partition-{number}/subscription/s")
        self.assertRegex(self.check(404, "POST", f"{path}/subscription/s/skip_all")["reason"], "t-partition-7$")
        self.check(204, "DELETE", f"{path}/subscription/s")
        self.check(404, "DELETE", f"{path}/subscription/s")

    def test_a_refusal_of_the_first_partition_changes_no_other(self):
        path = self.topic("busy", 5)
        self.client.subscribe("public/busy/t-partition-0", "s")
        self.check(412, "DELETE", f"{path}/subscription/s")
        self.assertEqual(len(self.check(200, "GET", f"{path}/subscription/s/replicatedSubscriptionStatus")), 5)

    def test_sums_are_those_of_the_partitions_which_are_listed_in_order(self):
        path, odd = self.topic("summed"), 'a "b"\\\té'
        self.check(204, "PUT", f"{path}-partition-3/subscription/only")
        self.fill("summed", producer_name="p", properties={odd: odd})
        self.client.subscribe("public/summed/t", "s", consumer_name=odd)
        stats = self.check(200, "GET", f"{path}/partitioned-stats")
        parts = stats["partitions"]
        self.assertEqual(list(parts), [f"persistent://public/summed/t-partition-{n}" for n in range(PARTITIONS)])
        for name in ("msgInCounter", "bytesInCounter", "storageSize"):
            self.assertEqual(stats[name], sum(part[name] for part in parts.values()), name)
        self.assertEqual(stats["lastPublishTimeStamp"], max(part["lastPublishTimeStamp"] for part in parts.values()))
        self.assertEqual({name: one["msgBacklog"] for name, one in stats["subscriptions"].items()},
                         {"s": PARTITIONS, "only": 1})
        self.assertEqual([(one["producerName"], one["metadata"]) for one in stats["publishers"]], [("p", {odd: odd})])
        self.assertEqual([one["consumerName"] for one in stats["subscriptions"]["s"]["consumers"]], [odd])
        sums = self.check(200, "GET", f"{path}/partitioned-stats?perPartition=false")
        self.assertEqual((list(sums), sums["partitions"], sums["msgInCounter"]), (list(stats), {}, PARTITIONS))


if __name__ == "__main__":
    unittest.main()
