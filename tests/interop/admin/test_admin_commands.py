"""Requests of single pulsar-admin commands, with the paths, bodies and answers of pulsar-admin 4.0.4."""

import unittest
import urllib.error
import urllib.request
from urllib.parse import quote

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.servers import START_TIMEOUT_S
from tests.interop.listeners.test_pulsar_outage import SINGLE


class Commands(unittest.TestCase):
    def setUp(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.close)
        self.address = Address()
        self.broker = Broker(cluster, self.address, SINGLE)
        self.addCleanup(self.broker.close)
        self.broker.start()
        self.ask = self.address.ask

    def status(self, *request):
        with self.assertRaises(urllib.error.HTTPError) as refused:
            self.ask(*request)
        with refused.exception as error:
            return error.code

    def test_replicated_subscription_status(self):
        """topics get-replicated-subscription-status, set-replicated-subscription-status"""
        self.ask("PUT", "persistent/public/default/p/partitions", 2)
        full = "persistent://public/default/p-partition-"
        subscription = "persistent/public/default/p/subscription/s"
        self.ask("PUT", subscription)
        for value in False, True, False, True:
            self.ask("POST", f"{subscription}/replicatedSubscriptionStatus", value)
            self.assertEqual(self.ask("GET", f"{subscription}/replicatedSubscriptionStatus"),
                             {f"{full}0": value, f"{full}1": value})
        self.ask("PUT", "persistent/public/default/p/unload")
        stats = self.ask("GET", "persistent/public/default/p-partition-1/stats")
        self.assertTrue(stats["subscriptions"]["s"]["isReplicated"])
        self.assertEqual(self.status("POST", f"{subscription}/replicatedSubscriptionStatus", 1), 400)
        missing = "persistent/public/default/p-partition-0/subscription/x/replicatedSubscriptionStatus"
        self.assertEqual(self.status("GET", missing), 404)

    def test_shutdown(self):
        """brokers shutdown"""
        process = self.broker.process
        self.assertIsNone(self.ask("POST", "brokers/shutdown?maxConcurrentUnloadPerSec=0&forcedTerminateTopic=true"))
        self.assertEqual(process.wait(START_TIMEOUT_S), 0)

    def test_transactions_while_they_are_off(self):
        """transactions transaction-in-pending-ack-stats, position-stats-in-pending-ack"""
        self.ask("PUT", "persistent/public/default/t/subscription/s")
        for path in ("transactionBufferStats", "transactionInBufferStats/0/1", "pendingAckStats/s",
                     "transactionInPendingAckStats/s/0/1", "positionStatsInPendingAck/s/0/1"):
            name, _, rest = path.partition("/")
            path = f"{self.address.http}/admin/v3/transactions/{name}/public/default/t/{rest}".rstrip("/")
            with self.subTest(name), self.assertRaises(urllib.error.HTTPError) as refused:
                urllib.request.urlopen(path, timeout=START_TIMEOUT_S)
            with refused.exception as error:
                self.assertEqual(error.code, 503)

    def test_schema_metadata(self):
        """schemas metadata"""
        path = "schemas/public/default/t"
        self.assertIsNone(self.ask("GET", f"{path}/metadata"))
        self.ask("POST", f"{path}/schema", {"type": "STRING", "schema": "", "properties": {}})
        metadata = self.ask("GET", f"{path}/metadata")
        self.assertEqual([entry["version"] for entry in metadata["index"]], [0])
        self.assertEqual(metadata["info"], metadata["index"][-1])
        self.assertGreaterEqual(metadata["info"]["ledgerId"], 0)

    def test_topic_positions(self):
        """namespaces get-topic-positions"""
        names = {f"persistent://public/default/t{i}" for i in range(8)}
        for name in names:
            self.ask("PUT", name.replace("://", "/"))
        bounds = self.ask("GET", "namespaces/public/default/bundles")["boundaries"]
        found = {}
        for low, high in zip(bounds, bounds[1:]):
            path = f"namespaces/public/default/{low}_{high}/topicHashPositions"
            answer = self.ask("GET", path)
            self.assertEqual((answer["namespace"], answer["bundle"]), ("public/default", f"{low}_{high}"))
            for name, position in answer["topicHashPositions"].items():
                self.assertTrue(int(low, 16) <= position <= int(high, 16))
                found[name] = position
                one = self.ask("GET", f"{path}?topics={quote(quote(name, safe=''))}")
                self.assertEqual(one["topicHashPositions"], {name: position})
        self.assertEqual(set(found), names)

    def test_bundles_are_split_by_topics_and_at_positions(self):
        """namespaces split-bundle --split-algorithm-name"""
        self.ask("PUT", "namespaces/public/one", {"bundles": {"numBundles": 1}})
        whole = "namespaces/public/one/0x00000000_0xffffffff"
        split = f"{whole}/split?splitAlgorithmName="
        self.assertEqual(self.status("PUT", f"{split}neither"), 412)
        self.assertEqual(self.status("PUT", f"{split}specified_positions_divide", []), 412)
        self.assertEqual(self.status("PUT", f"{split}specified_positions_divide", ["0x20000000"]), 400)
        self.ask("PUT", f"{split}topic_count_equally_divide")  # there is no topic
        self.assertEqual(len(self.ask("GET", "namespaces/public/one/bundles")["boundaries"]), 2)
        for i in range(6):
            self.ask("PUT", f"persistent/public/one/t{i}")
        hashes = sorted(self.ask("GET", f"{whole}/topicHashPositions")["topicHashPositions"].values())
        self.ask("PUT", f"{split}topic_count_equally_divide")
        low, middle, high = self.ask("GET", "namespaces/public/one/bundles")["boundaries"]
        self.assertTrue(hashes[2] <= int(middle, 16) <= hashes[3])
        at = [int(middle, 16) + 2, hashes[4], hashes[5]]
        self.ask("PUT", f"namespaces/public/one/{middle}_{high}/split?splitAlgorithmName=specified_positions_divide",
                 [5, *reversed(at)])
        self.assertEqual([int(bound, 16) for bound in self.ask("GET", "namespaces/public/one/bundles")["boundaries"]],
                         [0, int(middle, 16), *at, 0xffffffff])
        self.assertEqual(int(low, 16), 0)

    def test_unsupported_features_are_named(self):
        """transactions coordinators-list"""
        with self.assertRaises(urllib.error.HTTPError) as refused:
            urllib.request.urlopen(f"{self.address.http}/admin/v3/transactions/coordinators")
        with refused.exception as error:
            self.assertEqual(error.code, 503)


if __name__ == "__main__":
    unittest.main()
