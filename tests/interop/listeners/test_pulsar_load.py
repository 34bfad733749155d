"""The load manager with real brokers: one joins, one is killed."""

import signal
import unittest
import urllib.request

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import CLUSTER, Address, Broker
from tests.interop.support.servers import START_TIMEOUT_S, freeze, wait_until
from tests.interop.listeners.test_pulsar_two import SINGLE, Following

SESSION_S = 40  # the longest that the metadata service allows
SESSION = f"metadataStoreSessionTimeoutMillis={SESSION_S * 1000}"


class Load(unittest.TestCase):
    def setUp(self):
        self.cluster = cluster = Cluster(1)
        self.addCleanup(cluster.close)
        self.brokers = [Broker(cluster, Address(), (SESSION, f"advertisedAddress={host}", *SINGLE), balances=True)
                        for host in ("127.0.0.1", "localhost")]
        for broker in self.brokers:
            self.addCleanup(broker.close)
        self.brokers[0].start()
        addresses = ",".join(broker.address.url.removeprefix("pulsar://") for broker in self.brokers)
        self.work = Following(f"pulsar://{addresses}")
        self.addCleanup(self.work.client.close)
        self.work.send(5)

    def bundles(self, number):
        """The bundles of public/default that a broker reports."""
        report = self.brokers[0].address.ask("GET", "brokers/load-report")
        host = ("127.0.0.1", "localhost")[number]
        broker = f"{host}:{self.brokers[number].address.http_port}"
        names = report["brokers"].get(broker, {}).get("bundles", [])
        return [name for name in names if name.startswith("public/default/")]

    def join(self):
        self.assertEqual(len(self.bundles(0)), 4)
        self.brokers[1].start()
        wait_until("both have bundles", lambda: len(self.bundles(0)) + len(self.bundles(1)) == 4
                   and self.bundles(1), START_TIMEOUT_S)

    def test_a_broker_that_joins_gets_its_share(self):
        self.join()
        manager = self.brokers[0].address.ask("GET", "brokers/load-report")["loadManager"]
        self.assertTrue(manager["isLeader"])
        self.assertEqual(len(manager["decisions"]), len(self.bundles(1)))
        self.assertIn("reason=has ", manager["decisions"][0]["decision"])
        with urllib.request.urlopen(f"{self.brokers[0].address.http}/metrics/", timeout=START_TIMEOUT_S) as answer:
            metrics = answer.read().decode()
        self.assertIn(f'pulsar_lb_unload_bundle_total{{cluster="{CLUSTER}",metric="bundleUnloading"}} '
                      f"{len(self.bundles(1))}\n", metrics)
        labels = f'cluster="{CLUSTER}",broker="127.0.0.1",metric="loadBalancing"'
        self.assertRegex(metrics, f"pulsar_lb_cpu_usage{{{labels}}} [0-9.]+\n")
        own = self.brokers[1].address.measured_load()
        self.assertEqual(own["loadReportType"], "LocalBrokerData")
        self.assertGreater(own["cpu"]["limit"], 0)
        self.work.send(5)
        self.work.check()

    def test_an_isolation_policy_moves_its_namespaces_at_once(self):
        self.join()
        policy = {"namespaces": ["public/.*"], "primary": ["localhost"], "secondary": [],
                  "auto_failover_policy": {"policy_type": "min_available",
                                           "parameters": {"min_limit": "1", "usage_threshold": "80"}}}
        self.brokers[0].address.ask("POST", f"clusters/{CLUSTER}/namespaceIsolationPolicies/p", policy)
        self.work.send(5)
        self.work.check()
        wait_until("the primary broker has all bundles", lambda: len(self.bundles(1)) == 4, START_TIMEOUT_S)

    def test_topics_of_a_killed_broker_move_before_its_session_ends(self):
        self.join()
        self.brokers[1].end(signal.SIGKILL)
        wait_until("the other one has all bundles", lambda: len(self.bundles(0)) == 4, SESSION_S - 10)
        self.work.send(5)
        self.work.check()

    def test_bundles_are_given_up_although_their_topics_hang(self):
        address = self.brokers[0].address
        address.ask("POST", "brokers/configuration/namespaceBundleUnloadingTimeoutMs/300")
        bookie = self.cluster.bookies[0].process
        freeze(bookie)
        try:
            for producer in self.work.producers:
                producer.send_async(str(self.work.sent).encode(), None)
            self.work.sent += 1
            wait_until("the topics of all bundles hang", self.gives_up, START_TIMEOUT_S)
        finally:
            bookie.send_signal(signal.SIGCONT)
        self.assertIn("a topic takes long to close topic=persistent://public/default/spread-",
                      self.brokers[0].whole_log())
        self.work.send(5)
        self.work.check()

    def gives_up(self):
        self.brokers[0].address.ask("PUT", "namespaces/public/default/unload")
        return self.brokers[0].whole_log().count("gives up a bundle before all its topics are closed") >= 4


if __name__ == "__main__":
    unittest.main()
