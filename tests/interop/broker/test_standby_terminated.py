"""Terminated topics of standby namespaces: long backlogs, cursors of Geminga 0.3, and a third cluster."""

import contextlib
import subprocess
import unittest
import urllib.error

import pulsar
from kazoo.client import KazooClient

from tests.interop.support.amqp_wire import unique
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.region_pair import QUIET
from tests.interop.support.regions import STANDSTILL, introduce, replicate
from tests.interop.support.servers import program, wait_until

CONFIG = ["replicatedSubscriptionsSnapshotFrequencyMillis=100"]
REPEATED_MAX = 100000  # of broker/parts/replication/positions/travellers.c


class TerminatedTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.east, cls.west = cls.both = [cls.enterClassContext(ListenerStandalone(name, CONFIG))
                                         for name in ("east", "west")]
        introduce(cls.both)

    def setUp(self):
        self.space = f"public/{unique('n')}"
        self.path = f"persistent/{self.space}/t"
        for region in self.both:
            region.ask("PUT", f"namespaces/{self.space}", {"replication_clusters": ["east", "west"]})
            region.ask("POST", f"namespaces/{self.space}/retention",
                       {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1})

    def change(self, request):
        try:
            return self.east.ask("POST", f"namespaces/{self.space}/standby/{request}")
        except urllib.error.HTTPError as refusal:
            with refusal:
                return self.fail(refusal.read())

    def publish(self, count):
        subprocess.run([program(), "perf", "produce", f"{self.space}/t", "--service-url", self.east.url, "--rate", "0",
                        "--size", "1", "--disable-batching", "--num-messages", str(count)],
                       check=True, capture_output=True)

    def await_replication(self):
        wait_until("they have arrived", lambda: not self.east.ask(
            "GET", f"{self.path}/stats")["replication"]["west"]["replicationBacklog"])

    def cursors(self):
        return self.east.ask("GET", f"{self.path}/internalStats")["cursors"]

    def has_told_all(self):
        cursor = self.cursors()["s"]
        told = (cursor["properties"].get(f"geminga.told.{part}") for part in ("ledger", "entry"))
        return ":".join(map(str, told)) == cursor["markDeletePosition"]

    def test_positions_from_the_time_of_a_replication_backlog_all_arrive(self):
        self.change("enable?to=east")
        self.east.ask("PUT", f"{self.path}/subscription/s")
        self.east.ask("POST", f"{self.path}/replicatorDispatchRate", STANDSTILL)
        self.publish(REPEATED_MAX + 5000)
        self.east.ask("POST", f"{self.path}/terminate")
        self.east.ask("POST", f"{self.path}/subscription/s/skip_all")
        with contextlib.closing(pulsar.Client(self.east.url, logger=QUIET)) as client:
            client.subscribe(f"{self.space}/t", "s")  # a skip is told once there is a consumer
            wait_until("the report is dropped", self.has_told_all)
        self.east.ask("DELETE", f"{self.path}/replicatorDispatchRate")
        self.await_replication()
        self.west.ask("POST", f"{self.path}/terminate")
        self.change("switch?to=west")
        backlog = self.west.ask("GET", f"{self.path}/stats")["subscriptions"]["s"]["msgBacklog"]
        self.assertLess(backlog, 100)  # markers count, too

    def test_terminated_standby_says_whether_it_has_the_oldest_messages(self):
        self.publish(1)
        self.await_replication()
        with contextlib.closing(KazooClient(self.east.meta)) as meta:
            meta.start()
            node = f"/managed-ledgers/{self.space}/persistent/t/pulsar.repl.west"
            self.east.ask("PUT", f"{self.path}/unload")
            record = meta.get(node)[0]
            self.assertIn(b"geminga.hasStart", record)
            meta.set(node, record.replace(b"geminga.hasStart", b"ignored.hasStart"))  # as Geminga 0.3 left it
            meta.stop()
        for region in self.both:
            region.ask("POST", f"{self.path}/terminate")
        self.change("enable?to=east")
        self.change("switch?to=west")

    def test_topic_that_is_replicated_only_to_a_third_cluster_holds_no_switch_up(self):
        north = self.enterContext(ListenerStandalone("north", CONFIG))
        self.east.ask("PUT", "clusters/north", north.addresses())
        self.east.ask("POST", "tenants/public", {"adminRoles": [], "allowedClusters": ["east", "west", "north"]})
        self.space = f"public/{unique('n')}"
        self.path = f"persistent/{self.space}/t"
        for region in (north, *self.both):
            region.ask("PUT", f"namespaces/{self.space}", {"replication_clusters": [region.name]})
        self.east.ask("PUT", f"{self.path}/subscription/s")
        self.east.ask("POST", f"{self.path}/replication", ["east", "north"])
        wait_until("it is replicated", lambda: "pulsar.repl.north" in self.cursors())
        self.east.ask("POST", f"{self.path}/terminate")
        replicate(self.both, self.space)
        self.change("enable?to=east")
        self.change("switch?to=west")
