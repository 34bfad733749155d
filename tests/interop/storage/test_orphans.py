"""The leader deletes ledgers that no record refers to, and none about which there is a doubt."""

import re
import unittest
from contextlib import suppress
from datetime import timedelta

import pulsar
from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

from tests.interop.listeners.test_pulsar_two import SINGLE
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.servers import wait_until

RECORD = "/managed-ledgers/public/default/persistent/"
ORIGIN = re.compile(rb"([0-9a-f]+-[0-9a-f]+) (\d) /managed-ledgers/")


def path_of(ledger):
    return f"/ledgers/00/0000/L{ledger:04d}"


class Orphans(unittest.TestCase):
    def start(self, is_remote=False):
        cluster, self.address = self.enterContext(Cluster(1)), Address()
        remote = [f"bookkeeperMetadataServiceUri=zk+hierarchical://localhost:{cluster.meta.port}/ledgers"]
        self.broker = Broker(cluster, self.address, (
            *SINGLE, "geminga.orphanSweepIntervalSeconds=1", "delayedDeliveryMinIndexCountPerBucket=3",
            *(remote if is_remote else ())))
        self.addCleanup(self.broker.close)
        self.broker.start()
        self.meta = KazooClient(f"127.0.0.1:{cluster.meta.port}")
        self.meta.start()
        self.addCleanup(self.meta.stop)

    def topic_make(self, name):
        """Returns the only ledger of a topic that is not loaded."""
        client = pulsar.Client(self.address.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        ledger = client.create_producer(name).send(b"0").ledger_id()
        client.close()
        self.address.ask("PUT", f"persistent/public/default/{name}/unload")
        return ledger

    def metadata_edit(self, ledger, old, new):
        data = self.meta.get(path_of(ledger))[0]
        self.assertIn(old, data)
        self.meta.set(path_of(ledger), data.replace(old, new))

    def test_only_certain_orphans_are_deleted(self):
        self.start()
        names = "named", "damaged", "pending", "foreign", "older", "dropped", "deleted"
        ledgers = {name: self.topic_make(name) for name in names}
        store, version = ORIGIN.search(self.meta.get(path_of(ledgers["pending"]))[0]).groups()
        self.meta.set(RECORD + "damaged", b"\x0a\xff")
        # As if the write that names the ledger were still in flight.
        self.assertEqual(version, b"0")
        change = self.meta.transaction()
        change.delete(RECORD + "pending")
        change.create(RECORD + "pending")
        change.commit()
        self.metadata_edit(ledgers["foreign"], store, b"0" * len(store))
        self.metadata_edit(ledgers["older"], b"geminga/origin", b"another/origin")
        self.meta.set(RECORD + "dropped", b"")
        for name in "foreign", "older", "deleted":
            self.meta.delete(RECORD + name)
        # A sweep ascends, so it has passed all others twice by then.
        wait_until("the last orphan is deleted", lambda: not self.meta.exists(path_of(ledgers["deleted"])))
        gone = [name for name in names if not self.meta.exists(path_of(ledgers[name]))]
        # The broker may still be loading the topics of a new bundle. After its write the one in flight cannot succeed.
        if self.meta.exists(RECORD + "pending").version and "pending" in gone:
            gone.remove("pending")
        self.assertEqual(gone, ["dropped", "deleted"])
        self.assertEqual(self.broker.end(), 0, self.broker.log())

    def ledger_find(self, *texts):
        """Returns the path of the ledger whose metadata have all these texts, or None."""
        for name in self.meta.get_children("/ledgers/00/0000"):
            with suppress(NoNodeError):
                data = self.meta.get(f"/ledgers/00/0000/{name}")[0]
                if all(text.encode() in data for text in texts):
                    return f"/ledgers/00/0000/{name}"
        return None

    def side_ledgers_make(self, client, name):
        """Returns the compacted ledger and the index of delays of a topic that is not loaded."""
        topic = f"persistent/public/default/{name}"
        consumer = client.subscribe(name, "later", consumer_type=pulsar.ConsumerType.Shared)
        producer = client.create_producer(name, batching_enabled=False)
        for _ in range(8):
            producer.send(b"0", partition_key="key", deliver_after=timedelta(hours=1))
        wait_until("delays are stored", lambda: b"geminga.delayed" in self.meta.get(RECORD + name)[0])
        self.address.ask("PUT", f"{topic}/compaction")
        wait_until("the compaction ends", lambda: self.meta.exists(f"{RECORD}{name}/__compaction")
                   and self.ledger_find("compacted-ledger", name)
                   and b"geminga.compaction" not in self.meta.get(RECORD + name)[0])
        producer.close()
        consumer.close()
        self.address.ask("PUT", f"{topic}/unload")
        return self.ledger_find("compacted-ledger", name), self.ledger_find("delayed-index-bucket", name)

    def test_ledgers_of_compaction_and_delays_go_while_their_topic_stays(self):
        self.start()
        client = pulsar.Client(self.address.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        named, leaked = self.side_ledgers_make(client, "named"), self.side_ledgers_make(client, "leaked")
        self.meta.delete(RECORD + "leaked/__compaction")
        self.meta.set(RECORD + "leaked", b"")
        wait_until("the orphans are deleted", lambda: not any(map(self.meta.exists, leaked)))
        self.assertTrue(all(map(self.meta.exists, named)))

    def test_a_schema_goes_only_if_nothing_is_left_of_its_namespace(self):
        self.start()
        for space in "whole", "used", "gone":
            self.address.ask("PUT", f"namespaces/public/{space}")
            self.address.ask("POST", f"schemas/public/{space}/t/schema", {"type": "STRING", "schema": ""})
        self.meta.ensure_path("/managed-ledgers/public/used")
        for path in "/admin/policies/public/used", "/admin/policies/public/gone", "/managed-ledgers/public/gone":
            self.meta.delete(path, recursive=True)
        wait_until("the last ledger is deleted", lambda: not self.ledger_find("/schemas/public/gone/t"))
        self.assertIsNone(self.meta.exists("/schemas/public/gone"))
        for space in "whole", "used":
            self.assertTrue(self.meta.exists(f"/schemas/public/{space}/t"))
            self.assertTrue(self.ledger_find(f"/schemas/public/{space}/t"))

    def test_a_side_log_goes_if_its_topic_does_not_name_it(self):
        self.start()
        self.address.ask("PUT", "persistent/public/default/t", {"any": "1-a"})
        self.meta.create(RECORD + "damaged", b"\x0a\xff")
        for name in "default/t:1-a", "default/t:2-b", "default/damaged:3-c", "default/gone:4-d", "gone/t:1-a":
            self.meta.ensure_path(f"/side-logs/public/{name}")
        wait_until("the empty folder is deleted", lambda: not self.meta.exists("/side-logs/public/gone"))
        self.assertCountEqual(self.meta.get_children("/side-logs/public/default"), ["t:1-a", "damaged:3-c"])

    def test_an_orphan_on_other_servers_is_only_logged(self):
        self.start(is_remote=True)
        ledger = self.topic_make("deleted")
        self.meta.delete(RECORD + "deleted")
        wait_until("the orphan is logged", lambda: "an orphaned ledger stays" in self.broker.whole_log())
        # A broker that uses these servers for everything must not take the ledger for its own.
        self.assertRegex(self.meta.get(path_of(ledger))[0], rb"[0-9a-f]-remote 0 /managed-ledgers/")


if __name__ == "__main__":
    unittest.main()
