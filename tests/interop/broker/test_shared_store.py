"""Two clusters with one configuration store, and a cluster whose ledgers have their metadata on other servers."""

import logging
import signal
import subprocess
import types
import unittest
import urllib.error

import pulsar
from confluent_kafka import KafkaException, admin

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.servers import START_TIMEOUT_S, Ensemble, free_ports, program, wait_until

PATIENCE_MS = 60000
ONE_COPY = tuple(f"managedLedgerDefault{key}=1" for key in ("EnsembleSize", "WriteQuorum", "AckQuorum"))
QUIET = logging.getLogger("shared_store")
QUIET.setLevel(logging.CRITICAL)


def zk(ensemble, *words):
    return subprocess.run([program(), "zk", "--server", ensemble.hosts, *words], capture_output=True, text=True)


def status_of(broker, method, path, body=None):
    try:
        broker.address.ask(method, path, body)
        return 200
    except urllib.error.HTTPError as error:
        error.close()
        return error.code


class Case(unittest.TestCase):
    def client(self, broker, **options):
        client = pulsar.Client(broker.address.url, logger=QUIET, **options)
        self.addCleanup(client.close)
        return client

    def publish(self, broker, topic, numbers, properties=None):
        producer = self.client(broker).create_producer(topic, batching_enabled=False)
        for number in numbers:
            producer.send(str(number).encode(), properties)
        producer.close()

    def receive(self, broker, topic, count):
        consumer = self.client(broker).subscribe(topic, "s", initial_position=pulsar.InitialPosition.Earliest)
        numbers = sorted(int(consumer.receive(PATIENCE_MS).data()) for _ in range(count))
        consumer.close()
        return numbers

    def refusal(self, cluster, *config):
        """What a broker says that does not start."""
        broker = Broker(cluster, Address(), (*ONE_COPY, *config))
        self.addCleanup(broker.close)
        ended = subprocess.run(broker.command(), capture_output=True, text=True, timeout=START_TIMEOUT_S)
        self.assertEqual((ended.returncode, ended.stdout), (1, ""))
        return ended.stderr


class SharedStore(Case):
    """`west` has two loops."""

    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(Ensemble())
        cls.clusters = {name: cls.enterClassContext(Cluster(1)) for name in ("east", "west")}
        cls.kafka = f"127.0.0.1:{free_ports(1)[0]}"
        cls.east = cls.start_broker("east", f"kafkaListeners=PLAINTEXT://{cls.kafka}")
        cls.west = cls.start_broker("west", "numIOThreads=2")
        for name, broker in (("east", cls.east), ("west", cls.west)):
            urls = {"serviceUrl": broker.address.http, "brokerServiceUrl": broker.address.url}
            broker.address.ask("POST", f"clusters/{name}", urls)
        wait_until("east knows west", lambda: "west" in cls.east.address.ask("GET", "clusters"))
        cls.east.address.ask("PUT", "tenants/shop", {"adminRoles": [], "allowedClusters": ["east", "west"]})

    @classmethod
    def start_broker(cls, name, *config):
        broker = Broker(cls.clusters[name], Address(), (
            *ONE_COPY, f"clusterName={name}", f"configurationMetadataStoreUrl=zk:{cls.store.hosts}", *config))
        cls.addClassCleanup(broker.close)
        broker.start()
        return broker

    def namespace(self, name, clusters):
        self.east.address.ask("PUT", f"namespaces/shop/{name}", {"replication_clusters": clusters})
        wait_until("west knows it", lambda: f"shop/{name}" in self.west.address.ask("GET", "namespaces/shop"))
        return f"shop/{name}"

    def test_records_are_where_pulsar_has_them(self):
        space = self.namespace("places", ["east"])
        self.east.address.ask("PUT", f"persistent/{space}/t/partitions", 2)
        self.publish(self.east, f"{space}/t", [1])
        local = self.clusters["east"].meta
        for path, is_shared in ((f"/admin/policies/{space}", True), ("/admin/clusters/east", True),
                                (f"/admin/partitioned-topics/{space}/persistent/t", True),
                                (f"/admin/local-policies/{space}", False), (f"/managed-ledgers/{space}", False)):
            found = [zk(ensemble, "stat", path).returncode == 0 for ensemble in (self.store, local)]
            self.assertEqual(found, [is_shared, not is_shared], path)
        reported = self.east.address.ask("GET", "brokers/internal-configuration")
        self.assertEqual((reported["configurationMetadataStoreUrl"], reported["metadataStoreUrl"]),
                         (self.store.hosts, local.hosts))

    def test_second_cluster_leaves_the_records_of_the_first_alone(self):
        self.assertEqual(self.west.address.ask("GET", "namespaces/public/default/replication"), ["east"])
        self.assertEqual(self.west.address.ask("GET", "tenants/public")["allowedClusters"], ["east"])

    def test_partitions_of_one_cluster_are_created_in_the_other(self):
        space = self.namespace("both", ["east", "west"])
        self.east.address.ask("POST", f"namespaces/{space}/autoTopicCreation", {"allowAutoTopicCreation": False})
        self.east.address.ask("PUT", f"persistent/{space}/t/partitions", 2)
        self.west.address.ask("PUT", f"persistent/{space}/t/subscription/s", {"ledgerId": -1, "entryId": -1})
        self.east.address.ask("POST", f"persistent/{space}/t/partitions", 4)
        self.publish(self.east, f"{space}/t", range(40))
        self.assertEqual(self.receive(self.west, f"{space}/t", 40), list(range(40)))

    def test_kafka_deletes_the_partitions_in_all_clusters_or_says_which_one_is_away(self):
        space = self.namespace("deleting", ["east", "west"])
        kafka = admin.AdminClient({"bootstrap.servers": self.kafka, "log_level": 0})
        self.east.address.ask("PUT", f"persistent/{space}/t/partitions", 2)
        self.publish(self.west, f"{space}/t", range(4))
        self.west.end(signal.SIGTERM)
        try:
            with self.assertRaises(KafkaException):
                kafka.delete_topics([f"{space}/t"])[f"{space}/t"].result(START_TIMEOUT_S)
        finally:
            self.west.start()
        kafka.delete_topics([f"{space}/t"])[f"{space}/t"].result(START_TIMEOUT_S)
        for broker in (self.east, self.west):
            topics = broker.address.ask("GET", f"persistent/{space}")
            self.assertEqual([name for name in topics if "/t-" in name], [])

    def test_cluster_off_the_list_refuses_clients_and_keeps_its_messages(self):
        space = self.namespace("leaving", ["west"])
        with self.assertRaises(pulsar.NotAllowedError):
            self.publish(self.east, f"{space}/t", [0])
        self.west.address.ask("PUT", f"persistent/{space}/t")
        self.west.address.ask("PUT", f"persistent/{space}/t/subscription/s", {"ledgerId": -1, "entryId": -1})
        self.publish(self.west, f"{space}/t", range(5))
        consumer = self.client(self.west).subscribe(f"{space}/t", "other")
        self.east.address.ask("POST", f"namespaces/{space}/replication", ["east"])
        wait_until("west has closed the consumer", lambda: not consumer.is_connected())
        with self.assertRaises(pulsar.NotAllowedError):
            self.publish(self.west, f"{space}/t", [5])
        self.west.address.ask("POST", f"namespaces/{space}/replication", ["west"])
        self.assertEqual(self.receive(self.west, f"{space}/t", 5), list(range(5)))

    def test_topics_are_served_while_the_store_is_away(self):
        space = self.namespace("outage", ["east", "west"])
        self.east.address.ask("PUT", f"persistent/{space}/parts/partitions", 3)
        self.east.address.ask("PUT", f"persistent/{space}/plain")
        self.west.address.ask("PUT", f"persistent/{space}/plain")
        self.east.address.ask("POST", f"namespaces/{space}/retention",
                              {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1})
        wait_until("west knows the retention", lambda: self.west.address.ask("GET", f"namespaces/{space}/retention"))
        self.store.kill(0)
        try:
            self.assertEqual(status_of(self.east, "PUT", "namespaces/shop/new"), 503)
            self.assertEqual(status_of(self.east, "PUT", f"persistent/{space}/new"), 503)
            back = f"persistent/{space}/plain/subscription/s/sendBack?origin={space}/new&originSubscription=s"
            self.assertEqual(status_of(self.east, "POST", back), 503)
            with self.assertRaises(pulsar.PulsarException):
                self.client(self.east, operation_timeout_seconds=1).create_producer(f"{space}/new")
            for topic in ("parts", "plain"):
                self.publish(self.east, f"{space}/{topic}", range(10))
                self.east.address.ask("PUT", f"namespaces/{space}/unload")
                self.publish(self.east, f"{space}/{topic}", range(10, 20))
                self.assertEqual(self.receive(self.west, f"{space}/{topic}", 20), list(range(20)))
        finally:
            self.store.start_one(0)
            self.store.wait_serving()
        wait_until("east changes records again", lambda: status_of(self.east, "PUT", "namespaces/shop/new") == 200)
        wait_until("west sees them", lambda: "shop/new" in self.west.address.ask("GET", "namespaces/shop"))
        self.publish(self.east, f"{space}/new", [1])

    def test_dead_letters_are_moved_and_replicated_while_the_store_is_away(self):
        space = self.namespace("letters", ["east", "west"])
        source = f"persistent/{space}/source"
        self.east.address.ask("PUT", source, {"queue.expired": "deadLetter"})
        for broker in (self.east, self.west):
            for path in (f"{source}/subscription/s", *(f"persistent/{space}/graves/subscription/{name}"
                                                       for name in ("s", "dead-letters"))):
                self.assertIn(status_of(broker, "PUT", path), (200, 409))
        self.store.kill(0)
        try:
            self.east.address.ask("PUT", f"{source}/properties", {"queue.deadLetterTopic": "graves"})
            self.publish(self.east, f"{space}/source", [7], {"queue.expiresAt": "1"})
            self.client(self.east).subscribe(f"{space}/source", "s")
            self.assertEqual(self.receive(self.west, f"{space}/graves", 1), [7])
        finally:
            self.store.start_one(0)
            self.store.wait_serving()
        wait_until("east changes records again", lambda: status_of(self.east, "PUT", "namespaces/shop/after") == 200)
        wait_until("west sees them", lambda: "shop/after" in self.west.address.ask("GET", "namespaces/shop"))

    def test_flag_freezes_policies(self):
        space = self.namespace("frozen", ["east"])
        both = self.namespace("frozen-letters", ["east", "west"])
        zk(self.store, "create", "/admin/flags")
        zk(self.store, "create", "/admin/flags/policies-readonly")
        try:
            wait_until("policies are frozen",
                       lambda: status_of(self.east, "POST", f"namespaces/{space}/messageTTL", 5) == 403)
            self.assertEqual(status_of(self.east, "DELETE", f"namespaces/{space}"), 403)
            self.publish(self.east, f"{space}/t", [1])
            self.publish(self.east, f"{both}/t", [1], {"REAL_TOPIC": f"persistent://{both}/source"})
            self.assertEqual(self.receive(self.west, f"{both}/t", 1), [1])
        finally:
            zk(self.store, "delete", "/admin/flags/policies-readonly")
        wait_until("policies change again",
                   lambda: status_of(self.east, "POST", f"namespaces/{space}/messageTTL", 6) == 200)

    def test_broker_with_another_store_than_its_topics_does_not_start(self):
        self.publish(self.east, "public/default/t", [1])
        east = self.clusters["east"]
        self.assertIn("set configurationMetadataStoreUrl", self.refusal(east, "clusterName=east"))
        self.assertIn("does not know it", self.refusal(
            east, "clusterName=east", f"configurationMetadataStoreUrl={self.clusters['west'].meta.hosts}"))

    def test_missing_path_of_the_store_is_named(self):
        with Cluster(0) as new:
            said = self.refusal(new, f"configurationMetadataStoreUrl={self.store.hosts}/missing")
        self.assertIn("geminga zk create", said)


class LedgersElsewhere(Case):
    @classmethod
    def setUpClass(cls):
        cls.storage = cls.enterClassContext(Cluster(1))
        cls.cluster = types.SimpleNamespace(meta=cls.enterClassContext(Ensemble()))
        cls.broker = Broker(cls.cluster, Address(), (*ONE_COPY, f"bookkeeperMetadataServiceUri={cls.storage.uri}"))
        cls.addClassCleanup(cls.broker.close)
        cls.broker.start()

    def test_messages_outlast_kills_of_the_broker_and_of_the_ledgers_metadata(self):
        self.broker.address.ask("PUT", "persistent/public/default/t")
        self.broker.address.ask("PUT", "persistent/public/default/t/subscription/s", {"ledgerId": -1, "entryId": -1})
        self.publish(self.broker, "t", range(10))
        self.storage.meta.kill(0)
        self.publish(self.broker, "t", range(10, 20))
        self.storage.meta.start_one(0)
        self.broker.end(signal.SIGKILL)
        self.broker.start()
        self.assertEqual(self.receive(self.broker, "t", 20), list(range(20)))
        self.assertEqual(len(self.broker.address.ask("GET", "bookies/all")["bookies"]), 1)
        self.assertNotEqual(zk(self.cluster.meta, "stat", "/ledgers").returncode, 0)
        reported = self.broker.address.ask("GET", "brokers/internal-configuration")
        self.assertEqual(reported["bookkeeperMetadataServiceUri"], self.storage.uri)

    def test_broker_with_other_ledgers_does_not_start(self):
        other = f"zk+hierarchical://{self.storage.meta.hosts}/other"
        subprocess.run([program(), "init", f"--metadataServiceUri={other}"], check=True, stdout=subprocess.DEVNULL)
        for uri in ("", other, f"{other}-missing"):
            self.assertIn("another BookKeeper cluster",
                          self.refusal(self.cluster, f"bookkeeperMetadataServiceUri={uri}"))

    def test_cluster_with_topics_does_not_leave_its_own_ledgers(self):
        with Cluster(0) as own:
            zk(own.meta, "create", "/managed-ledgers")
            zk(own.meta, "create", "/managed-ledgers/public")
            self.assertIn("another BookKeeper cluster",
                          self.refusal(own, f"bookkeeperMetadataServiceUri={self.storage.uri}"))
            self.assertIn("has no BookKeeper cluster",
                          self.refusal(own, f"bookkeeperMetadataServiceUri={self.storage.uri}-missing"))


if __name__ == "__main__":
    unittest.main()
