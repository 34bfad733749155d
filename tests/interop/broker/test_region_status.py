"""`geminga region status`: the messages that only this cluster has, and what is not protected."""

import json
import math
import re
import signal
import subprocess
import unittest
import urllib.request

import pulsar
from confluent_kafka import Consumer, Producer, TopicPartition
from kazoo.client import KazooClient

from tests.interop.storage.test_copies import client_of, geminga, publish
from tests.interop.support.kafka_servers import KafkaBrokers
from tests.interop.support.ledger_pages import paged_record, rows_of, summary_of
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program, wait_until

TOPICS = "persistent/public/default"


def namespace_of(status, name="public/default"):
    return next(space for space in status["namespaces"] if space["name"] == name)


def batches_send(server, topic, count, size):
    with client_of(server) as client:
        producer = client.create_producer(topic, batching_enabled=True, batching_max_messages=size,
                                          block_if_queue_full=True, batching_max_publish_delay_ms=60000)
        for _ in range(count * size):
            producer.send_async(b"x", None)
        producer.flush()


class TwoRegions(unittest.TestCase):
    def test_only_own_unsent_messages_count_and_each_gap_is_named(self):
        east = self.enterContext(ListenerStandalone("east", ["numIOThreads=2"]))
        west = self.enterContext(ListenerStandalone("west", []))
        introduce([east, west])
        replicate([east, west])
        east.ask("PUT", "namespaces/public/local", {"replication_clusters": ["east"]})
        east.ask("PUT", "persistent/public/local/t")
        east.ask("PUT", f"{TOPICS}/private")
        east.ask("POST", f"{TOPICS}/private/replication", ["east"])
        east.ask("PUT", f"{TOPICS}/orders/subscription/audit%1B")
        east.ask("PUT", f"{TOPICS}/orders/subscription/safe?replicated=true")
        publish(east, "orders", "abc")

        def status():
            return json.loads(geminga(east, "region", "status", "--json"))

        def gaps():
            return {gap["kind"]: gap["examples"] for gap in namespace_of(status())["gaps"]}
        wait_until("all is replicated", lambda: namespace_of(status())["loss"]["messages"] == 0)
        wait_until("the topic's own list holds",
                   lambda: gaps().get("topics") == ["persistent://public/default/private"])
        self.assertEqual(gaps()["subscriptions"], ["audit\x1b on persistent://public/default/orders"])
        self.assertEqual(namespace_of(status(), "public/local")["loss"], None)

        closed, = free_ports(1)
        east.ask("POST", "clusters/west", {"brokerServiceUrl": f"pulsar://127.0.0.1:{closed}"})
        wait_until("the link is cut", lambda: namespace_of(status())["heldUp"])
        publish(west, "orders", "de")
        wait_until("west's messages are in the backlog",
                   lambda: east.ask("GET", f"{TOPICS}/orders/stats")["msgInCounter"] >= 5)
        batches_send(east, "orders", 5, 5)
        loss = namespace_of(status())["loss"]
        self.assertEqual((loss["messages"], loss["isEstimate"]), (25, False))
        self.assertGreater(loss["seconds"], 0)
        screen = geminga(east, "region", "status")
        self.assertRegex(screen, r"public/default +2 +west +25 +\d+\npublic/local +1 +- +all +all\n")
        self.assertIn("such as audit\\u001b on", screen)
        self.assertIn("There is no backup", screen)
        self.assertEqual(east.metric("geminga_region_loss_messages"), 25)
        with urllib.request.urlopen(f"{east.http}/metrics", timeout=START_TIMEOUT_S) as answer:
            page = answer.read().decode()
        for name in "loss_messages", "unprotected":
            self.assertRegex(page, f"# HELP geminga_region_{name} .*geo-replicat.*standby")

        batches_send(east, "many", 1500, 2)
        loss = namespace_of(status())["loss"]
        self.assertEqual((loss["messages"], loss["isEstimate"]), (3025, True))

    def test_message_that_is_restricted_to_a_slower_cluster_counts(self):
        east, west = (self.enterContext(ListenerStandalone(name, [])) for name in ("east", "west"))
        introduce([east, west])
        replicate([east, west])
        closed, = free_ports(1)
        east.ask("PUT", "clusters/north", {"brokerServiceUrl": f"pulsar://127.0.0.1:{closed}"})
        east.ask("POST", "tenants/public", {"adminRoles": [], "allowedClusters": ["east", "west", "north"]})
        east.ask("POST", "namespaces/public/default/replication", ["east", "west", "north"])
        with client_of(east) as client:
            producer = client.create_producer("orders")
            for clusters in (None, ["north"], ["north", "west"], ["east"], None):
                producer.send(b"x", replication_clusters=clusters)
        wait_until("west has its messages", lambda: not east.ask(
            "GET", f"{TOPICS}/orders/stats")["replication"]["west"]["replicationBacklog"])
        for _ in range(2):
            self.assertEqual(namespace_of(east.ask("GET", "region/status"))["loss"]["messages"], 1)
            east.ask("PUT", f"{TOPICS}/orders/unload")
            east.ask("GET", f"{TOPICS}/orders/stats")


class TwoBrokers(unittest.TestCase):
    def test_all_brokers_count_and_the_topics_of_a_silent_one_are_unknown(self):
        cluster = self.enterContext(KafkaBrokers(2))
        closed, = free_ports(1)
        own, = cluster.ask("GET", "clusters")
        cluster.ask("PUT", "clusters/west", {"brokerServiceUrl": f"pulsar://127.0.0.1:{closed}"})
        cluster.ask("POST", "tenants/public", {"adminRoles": [], "allowedClusters": [own, "west"]})
        cluster.ask("PUT", "namespaces/public/wide", {"replication_clusters": [own, "west"],
                                                      "bundles": {"numBundles": 8}})
        with client_of(cluster) as client:
            for number in range(12):
                client.create_producer(f"public/wide/t{number}").send(b"x")

        def loss(broker):
            return namespace_of(broker.address.ask("GET", "region/status"), "public/wide")["loss"]
        for broker in cluster.brokers:
            self.assertTrue(broker.address.ask("GET", "region/share")["public/wide"]["loaded"])
            self.assertEqual((loss(broker)["messages"], loss(broker)["isEstimate"]), (12, False))

        kept, killed = cluster.brokers
        killed.end(signal.SIGKILL)
        unknown = loss(kept)
        self.assertEqual((unknown["messages"], unknown["seconds"]), (None, None))
        self.assertEqual(unknown["knownMessages"] + unknown["unknownTopics"], 12)
        url = f"http://127.0.0.1:{kept.address.http_port}"
        screen = subprocess.run([program(), "region", "status", "--url", url], capture_output=True, text=True,
                                timeout=START_TIMEOUT_S, check=True).stdout
        self.assertRegex(screen, r"public/wide +12 +west +unknown, \d+ or more")
        with urllib.request.urlopen(f"{url}/metrics", timeout=START_TIMEOUT_S) as answer:
            value, = re.findall(r"^geminga_region_loss_messages\{.*\} (\S+)$", answer.read().decode(), re.MULTILINE)
        self.assertTrue(math.isnan(float(value)))

    def test_topics_that_no_broker_has_loaded_count_by_their_records(self):
        cluster = self.enterContext(KafkaBrokers(1))
        closed, = free_ports(1)
        own, = cluster.ask("GET", "clusters")
        cluster.ask("PUT", "clusters/west", {"brokerServiceUrl": f"pulsar://127.0.0.1:{closed}"})
        cluster.ask("POST", "tenants/public", {"adminRoles": [], "allowedClusters": [own, "west"]})
        cluster.ask("PUT", "namespaces/public/wide", {"replication_clusters": [own, "west"]})
        with client_of(cluster) as client:
            client.subscribe("public/wide/t", "s", initial_position=pulsar.InitialPosition.Earliest)
        publish(cluster, "public/wide/t", "abc")
        cluster.ask("POST", "namespaces/public/default/replication", [own, "west"])
        producer = Producer({"bootstrap.servers": cluster.bootstrap})
        producer.produce("k", b"x", partition=0)
        self.assertEqual(producer.flush(START_TIMEOUT_S), 0)
        del producer
        group = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g"})
        group.commit(offsets=[TopicPartition("k", 0, 0)], asynchronous=False)
        group.close()
        wait_until("the group has a cursor", lambda: cluster.ask("GET", f"{TOPICS}/k-partition-0/subscriptions"))

        def staying(name):
            gaps = namespace_of(cluster.ask("GET", "region/status"), name)["gaps"]
            return sum(gap["count"] for gap in gaps if gap["kind"] == "subscriptions")
        self.assertEqual((staying("public/wide"), staying("public/default")), (1, 0))
        cluster.restart(0, signal.SIGTERM)
        self.assertEqual((staying("public/wide"), staying("public/default")), (1, 0))
        space = namespace_of(cluster.ask("GET", "region/status"), "public/wide")
        self.assertEqual((space["loss"]["messages"], space["loss"]["isEstimate"]), (3, True))
        self.assertGreater(space["loss"]["seconds"], 0)
        self.assertIn("no broker has reported", space["heldUp"][0])

        meta = KazooClient(cluster.cluster.meta.hosts)
        meta.start()
        self.addCleanup(meta.stop)
        path = "/managed-ledgers/public/wide/persistent/t"
        meta.set(path, paged_record([summary_of(1, 1, rows_of(meta.get(path)[0]))], b""))
        loss = namespace_of(cluster.ask("GET", "region/status"), "public/wide")["loss"]
        self.assertEqual((loss["knownMessages"], loss["unknownTopics"]), (3, 1))


if __name__ == "__main__":
    unittest.main()
