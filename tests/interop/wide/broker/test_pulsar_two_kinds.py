"""Apache Pulsar's broker and ours together in one cluster. They agree on the leader and on the owners of topics, and
each takes over the topics of the other."""

import signal
import unittest

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, ApacheBroker, Broker, found
from tests.interop.support.servers import START_TIMEOUT_S, wait_until
from tests.interop.listeners.test_pulsar_two import SESSION, SINGLE, Following, TwoBrokers


# Java uses all processors while it starts. A leader gives no bundles to a broker that reports this.
ANY_USAGE = "loadBalancerBrokerOverloadedThresholdPercentage=100"


class TwoKinds(TwoBrokers):
    """What a case begins with."""

    def setUp(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.close)
        ours, theirs = Address(), Address()
        found(cluster, ours)
        self.brokers = [Broker(cluster, ours, (SESSION, ANY_USAGE, *SINGLE, *self.config)),
                        ApacheBroker(cluster, theirs, ("metadataStoreSessionTimeoutMillis=10000",
                                                       ANY_USAGE, *SINGLE, *self.config))]
        for broker in self.brokers:
            self.addCleanup(broker.close)
            broker.start()
        for broker in self.brokers:
            wait_until("both brokers are registered", lambda address=broker.address: len(
                address.ask("GET", "brokers")) == 2, START_TIMEOUT_S)
        self.work = Following(f"{ours.url},{theirs.url.removeprefix('pulsar://')}")
        self.addCleanup(self.work.client.close)


class Kinds(TwoKinds, unittest.TestCase):
    def check_growth(self, name):
        """Apache's broker loads no partition beyond the stored number."""
        ours, theirs = (broker.address for broker in self.brokers)
        topic = f"persistent/public/default/{name}"
        ours.ask("PUT", f"{topic}/partitions", 1)
        ours.ask("PUT", f"{topic}/subscription/s", {"ledgerId": -1, "entryId": -1, "properties": {"a": "1"}})
        ours.ask("POST", f"{topic}/partitions", 16)
        self.assertEqual(ours.ask("GET", f"{topic}/partitions")["partitions"], 16)
        added = [ours.ask("GET", f"{topic}-partition-{index}/stats") for index in range(1, 16)]
        self.assertIn(f"127.0.0.1:{theirs.http_port}", [stats["ownerBroker"] for stats in added])
        for stats in added:
            self.assertEqual(stats["subscriptions"]["s"]["subscriptionProperties"], {"a": "1"})

    def test_both_brokers_agree_on_owners_and_take_over_from_each_other(self):
        self.work.send(10)
        self.work.check()
        owners = self.owners()
        self.assertEqual(set(owners.values()), {0, 1})
        self.assertEqual(self.owners(1), owners)
        leaders = [broker.address.ask("GET", "brokers/leaderBroker") for broker in self.brokers]
        self.assertEqual(leaders[0], leaders[1])
        self.check_growth("grown")
        for end in (0, 1):  # our broker is killed first, then Apache's
            self.brokers[end].end(signal.SIGKILL)
            self.work.send(10)
            self.work.check()
            self.assertEqual(set(self.owners(1 - end).values()), {1 - end})
            if end == 0:
                self.brokers[end].start()


if __name__ == "__main__":
    unittest.main()
