"""`geminga migrate plan` on a cluster whose metadata have what a Pulsar cluster may have."""

import json
import subprocess
import tempfile
import unittest
from pathlib import Path

from kazoo.client import KazooClient

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.ledger_pages import page_of, paged_record, summary_of
from tests.interop.support.pulsar_wire import fields
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program

ONE_COPY = tuple(f"managedLedgerDefault{key}=1" for key in ("EnsembleSize", "WriteQuorum", "AckQuorum"))
# A ManagedLedgerInfo with ledger 7, whose offload with the driver "filesystem" is complete.
IN_HADOOP = bytes.fromhex("0a14 0807 2a10 1801 320c 0a0a") + b"filesystem"


class PlanCase(unittest.TestCase):
    kind = Broker
    settings = ()

    @classmethod
    def prepare(cls):
        """Runs before the broker starts."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.address = Address()
        cls.prepare()
        cls.broker = cls.kind(cls.cluster, cls.address, (*ONE_COPY, *cls.settings))
        cls.addClassCleanup(cls.broker.close)
        cls.broker.start()
        cls.zk = KazooClient(cls.cluster.meta.hosts, timeout=30)
        cls.zk.start(START_TIMEOUT_S)
        cls.addClassCleanup(cls.zk.close)
        cls.addClassCleanup(cls.zk.stop)

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="migrate-")))
        self.write("broker.conf", (self.broker.folder / "broker.conf").read_text())
        self.write("bookkeeper.conf", f"metadataServiceUri={self.cluster.uri}\njournalDirectories=journal\n"
                                      "ledgerDirectories=ledgers\nallowLoopback=true\nlisteningInterface=127.0.0.1\n")
        self.write("zookeeper.conf", "dataDir=zookeeper\nclientPort=2181\nclientPortAddress=127.0.0.1\n")

    def write(self, name, text):
        with open(self.folder / name, "a") as file:
            file.write(text)

    def run_plan(self, *flags, url=None):
        return subprocess.run([program(), "migrate", "plan", "--admin-url", url or self.address.http, *flags],
                              cwd=self.folder, capture_output=True, text=True, timeout=START_TIMEOUT_S)

    def plan(self, *flags):
        ended = self.run_plan("--json", *flags)
        plan = json.loads(ended.stdout)
        self.assertEqual(ended.returncode, int(bool(plan["obstacles"] or plan["unchecked"])), ended.stderr)
        return plan

    def assert_findings(self, findings, *words):
        """Each finding has one of the words, and each word a finding."""
        texts = [f"{finding['subject']}: {finding['text']}" for finding in findings]
        self.assertEqual([word for word in words if not any(word in text for text in texts)], [], texts)
        self.assertEqual([text for text in texts if not any(word in text for word in words)], [])


class Plan(PlanCase):
    def node(self, path, data=b""):
        top = path
        while not self.zk.exists(top.rpartition("/")[0] or "/"):
            top = top.rpartition("/")[0]
        self.zk.create(path, data, makepath=True)
        self.addCleanup(self.zk.delete, top, recursive=True)

    def tree(self, path):
        return {path: self.zk.get(path)[1].mzxid, **{
            name: zxid for child in self.zk.get_children(path) for name, zxid in self.tree(f"{path}/{child}").items()}}

    def test_clear_cluster_gets_its_steps_and_is_not_changed(self):
        self.node("/managed-ledgers/public/default/persistent/t")
        self.node("/loadbalance/brokers/apache:8080", b'{"brokerVersionString":"4.0.4"}')
        self.write("proxy.conf", f"brokerServiceURL={self.address.url}\nbrokerWebServiceURL={self.address.http}\n")
        before = self.tree("/managed-ledgers/public"), self.tree("/admin/policies"), sorted(self.folder.iterdir())
        plan = self.plan("--conf-dir", ".", "--proxy-conf", "proxy.conf")
        self.assertEqual((plan["obstacles"], plan["unchecked"]), ([], []))
        self.assertEqual((self.tree("/managed-ledgers/public"), self.tree("/admin/policies"),
                          sorted(self.folder.iterdir())), before)
        self.assertEqual((plan["apacheBrokers"], len(plan["gemingaBrokers"]), plan["namespaces"]),
                         (["apache:8080"], 1, 2))
        commands = [command for step in plan["steps"] for command in step["commands"]]
        bookie = f"127.0.0.1:{self.cluster.bookies[0].port}"
        for command in ("geminga proxy --config proxy.conf", "geminga broker --config ./broker.conf",
                        f"geminga bookie drain {bookie} --wait --config ./bookkeeper.conf",
                        "geminga meta import --config ./zookeeper.conf --check"):
            self.assertIn(command, commands)
        self.assertIn("IN THE WAY\n  nothing was found\n", self.run_plan("--conf-dir", ".").stdout)

    def test_obstacles_in_the_metadata_are_named(self):
        self.node("/managed-ledgers/shop/old/persistent/archive", IN_HADOOP)
        self.node("/managed-ledgers/shop/c/v1/persistent/broken", b"\xff\xff")
        self.node("/admin/policies/shop/filtered", b'{"entryFilters":{"entryFilterNames":"jms,own"}}')
        self.node("/admin/policies/shop/selected", b'{"entryFilters":{"entryFilterNames":"jms"}}')
        self.node("/ledgers/underreplication/ledgers/0000/0000/0000/0007/urL0000000007")
        self.node("/ledgers/underreplication/disable")
        self.node("/loadbalance/brokers/old:8080", b'{"brokerVersionString":"2.11.4"}')
        plan = self.plan("--conf-dir", ".")
        self.assert_findings(plan["obstacles"], "persistent/archive", "persistent/broken", "shop/filtered",
                             "urL0000000007", "auto-recovery is switched off")
        self.assertNotIn("shop/selected", str(plan["obstacles"]))
        self.assertTrue(any("Pulsar 2.11.4" in note["text"] for note in plan["notes"]), plan["notes"])

    def test_topics_that_cannot_go_back_to_apache_are_named(self):
        rows = [fields(f1=number, f2=1, f3=1, f4=1) for number in range(2049)]
        in_hadoop = rows[0] + fields(f5=fields(f3=1, f6=fields(f1=b"filesystem")))
        self.node("/managed-ledgers/shop/old/persistent/long", page_of(rows))
        self.node("/managed-ledgers/shop/old/persistent/paged", paged_record([summary_of(1, 1, rows[:9])], b""))
        plan = self.plan("--conf-dir", ".")
        self.assertEqual(plan["obstacles"], [])
        self.assert_findings([note for note in plan["notes"] if "go back" in note["text"]], "/long", "/paged")
        self.node("/managed-ledgers/shop/old/persistent/z", paged_record([summary_of(1, 1, [in_hadoop])], b""))
        self.node("/loadbalance/brokers/apache:8080", b'{"brokerVersionString":"4.0.4"}')
        self.assert_findings(self.plan("--conf-dir", ".")["obstacles"], "persistent/paged", "persistent/z")

    def test_each_file_is_checked_as_by_its_server(self):
        self.write("broker.conf", "entryFilterNames=own\nexposeBundlesMetricsInPrometheus=true\n")
        self.write("bookkeeper.conf", "tlsProviderFactoryClass=Other\n")
        plan = self.plan("--conf-dir", ".", "--zookeeper-conf", "missing.conf")
        self.assert_findings(plan["obstacles"], "entryFilterNames", "tlsProviderFactoryClass", "missing.conf")
        self.assertTrue(any("exposeBundlesMetricsInPrometheus" in note["text"] for note in plan["notes"]))
        self.assertEqual(plan["unchecked"], [])

    def test_what_cannot_be_read_does_not_pass(self):
        closed = f"127.0.0.1:{free_ports(1)[0]}"
        plan = self.plan("--metadata-store-url", closed)
        self.assert_findings(plan["unchecked"], "metadata: ", "broker.conf", "bookkeeper.conf", "zookeeper.conf")
        ended = self.run_plan(url=f"http://{closed}")
        self.assertEqual((ended.returncode, ended.stdout), (1, ""))
        self.assertIn(closed, ended.stderr)


if __name__ == "__main__":
    unittest.main()
