"""The HTTP port while the metadata service or the bookies are away: probes stay well, and calls that need
them are refused instead of waiting."""

import json
import signal
import unittest
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.servers import freeze, wait_until

SINGLE = tuple(f"managedLedgerDefault{what}=1" for what in ("EnsembleSize", "WriteQuorum", "AckQuorum"))


class Outage(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(1)
        self.addCleanup(self.cluster.close)
        self.address = Address()
        broker = Broker(self.cluster, self.address, SINGLE)
        self.addCleanup(broker.close)
        broker.start()

    def get(self, path, method="GET"):
        request = urllib.request.Request(self.address.http + path, method=method)
        try:
            with urllib.request.urlopen(request, timeout=60) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, json.loads(error.read())["reason"]

    def test_probes_stay_well_and_the_health_check_fails(self):
        self.assertEqual(self.get("/admin/v2/brokers/health"), (200, "ok"))
        self.cluster.meta.kill(0)
        wait_until("the broker notices", lambda: self.get("/admin/v2/brokers/health")[0] == 503)
        status, reason = self.get("/admin/v2/brokers/health")
        self.assertEqual(status, 503)
        self.assertIn(self.cluster.meta.hosts, reason)
        for probe in ("/status.html", "/ready", "/health", "/metrics", "/admin/v2/brokers/ready"):
            self.assertEqual(self.get(probe)[0], 200, probe)
        status, reason = self.get("/admin/v2/namespaces/public")  # neither 404 nor an empty list
        self.assertEqual(status, 503)
        self.assertIn("does not answer", reason)
        self.cluster.meta.start_one(0)
        wait_until("it is well again", lambda: self.get("/admin/v2/brokers/health") == (200, "ok"))

    def test_a_health_check_without_bookies_is_answered(self):
        self.assertEqual(self.get("/admin/v2/brokers/health"), (200, "ok"))
        bookie = self.cluster.bookies[0].process
        freeze(bookie)
        try:
            status, reason = self.get("/admin/v2/brokers/health")
        finally:
            bookie.send_signal(signal.SIGCONT)
        self.assertIn(status, (500, 503))
        self.assertIn("message", reason)
        wait_until("it is well again", lambda: self.get("/admin/v2/brokers/health") == (200, "ok"))

    def test_calls_that_load_a_topic_or_read_schemas_are_refused(self):
        topic = "persistent/public/default/t-partition-0"
        self.address.ask("PUT", "persistent/public/default/t/partitions", 1)
        self.address.ask("PUT", f"{topic}/subscription/s")
        loaded, unloaded = f"/admin/v2/{topic}", "/admin/v2/persistent/public/default/u"
        self.address.ask("PUT", "persistent/public/default/u")
        self.cluster.meta.kill(0)
        wait_until("the broker notices", lambda: self.get("/admin/v2/brokers/health")[0] == 503)
        calls = [("GET", f"{unloaded}/{what}") for what in ("stats", "internalStats", "internal-info", "subscriptions")]
        calls += [("PUT", f"{loaded}/unload"), ("DELETE", f"{loaded}/subscription/s"), ("DELETE", loaded)]
        calls += [(method, "/admin/v2/schemas/public/default/u/schema") for method in ("GET", "DELETE")]
        with ThreadPoolExecutor(len(calls)) as pool:
            answers = pool.map(lambda call: self.get(call[1], call[0]), calls)
            for call, (status, reason) in zip(calls, answers):
                self.assertEqual(status, 503, call)
                self.assertIn("does not answer", reason, call)
        self.assertIn("s", json.loads(self.get(f"{loaded}/stats")[1])["subscriptions"])


if __name__ == "__main__":
    unittest.main()
