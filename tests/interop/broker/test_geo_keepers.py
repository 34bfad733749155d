"""Definitions travel between a cluster of two brokers and a standalone, both with tokens."""

import base64
import json
import socket
import unittest
import urllib.error
import urllib.request

import pulsar

from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.storage.test_copies import metadata_of
from tests.interop.support import pulsar_wire
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import CLUSTER, Address, Broker, Redirects
from tests.interop.support.listener_servers import ONE_COPY, ListenerBrokers, ListenerStandalone
from tests.interop.support.region_pair import QUIET
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

SECURE = ["authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin,broker",
          "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
          f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}", "geminga.replicatorRoles=copier",
          "brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
          f"brokerClientAuthenticationParameters=token:{token({'sub': 'broker'})}", "numIOThreads=2"]
SPACE, TOPIC = "namespaces/shop/orders", "persistent/shop/orders/t"


def ask(site, method, path, body=None, role="admin"):
    """Returns the answer, or the status of a refusal."""
    request = urllib.request.Request(
        f"{site.http}/admin/v2/{path}", method=method, data=None if body is None else json.dumps(body).encode(),
        headers={"Content-Type": "application/json", "Authorization": f"Bearer {token({'sub': role})}"})
    try:
        with urllib.request.build_opener(Redirects).open(request, timeout=START_TIMEOUT_S) as answer:
            return json.loads(answer.read() or "null")
    except urllib.error.HTTPError as error:
        error.close()
        return error.code


class UnnamedReplicators(unittest.TestCase):
    """Without geminga.replicatorRoles, only superusers may call themselves a replicator."""

    def replicate(self, site, role, marker):
        """Returns whether the broker offers its additions, and whether it stores a marker of this type."""
        producer_success, send_receipt, replication_level = 17, 7, 1001
        with socket.create_connection(("127.0.0.1", site.port), START_TIMEOUT_S) as peer:
            peer.sendall(pulsar_wire.frame(2, f1=b"test", f3=token({"sub": role}).encode(), f4=21, f5=b"token"))
            pulsar_wire.read_any_frame(peer)
            peer.sendall(pulsar_wire.frame(5, f1=b"persistent://public/default/t", f2=1, f3=1,
                                           f4=f"pulsar.repl.{role}{marker}".encode()))
            offers = replication_level in pulsar_wire.read_command(peer, producer_success)
            peer.sendall(pulsar_wire.message_frame(1, 0, b"", pulsar_wire.fields(f7=b"east", f20=marker)))
            return offers, pulsar_wire.read_any_frame(peer)[0] == send_receipt

    def test_only_a_superuser_takes_the_name_of_a_replicator_and_sends_markers(self):
        with ListenerStandalone("west", [line for line in SECURE if "replicatorRoles" not in line]) as west:
            self.assertIsNone(ask(west, "POST", "namespaces/public/default/permissions/writer", ["produce"]))
            client = pulsar.Client(west.url, pulsar.AuthenticationToken(token({"sub": "writer"})),
                                   logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
            self.addCleanup(client.close)
            client.create_producer("t", producer_name="plain").send(b"")
            for name in ("pulsar.repl.east", "pulsar.repl.east-->west", "copy.east-->west"):
                self.assertRaises(pulsar.AuthorizationError, client.create_producer, "t", producer_name=name)
            self.assertIn("add it to geminga.replicatorRoles", west.whole_log())
            for marker in (10, 14, 30, 31):
                self.assertEqual(self.replicate(west, "broker", marker), (True, True))


class Keepers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = Cluster(1)
        cls.brokers = [Broker(cluster, Address(), [*ONE_COPY, *SECURE]) for _ in range(2)]
        cls.enterClassContext(ListenerBrokers(cluster, cls.brokers))
        cls.west = cls.enterClassContext(ListenerStandalone("west", SECURE))
        cls.sites = first, second = [broker.address for broker in cls.brokers]
        east = {"serviceUrl": f"{first.http},127.0.0.1:{second.http_port}",
                "brokerServiceUrl": f"{first.url},127.0.0.1:{second.port}"}
        for site, name, record in ((first, "west", cls.west.addresses()), (cls.west, CLUSTER, east)):
            assert not ask(site, "PUT", f"clusters/{name}", record)
            assert not ask(site, "PUT", "tenants/shop", {"adminRoles": ["owner"], "allowedClusters": [CLUSTER, "west"]})
            assert not ask(site, "PUT", SPACE, {"replication_clusters": [CLUSTER, "west"]})

    def travels(self, source, target, path, value):
        wait_until(f"{path} is set", lambda: ask(source, "PUT", path, value) is None)
        wait_until(f"{path} is {value}", lambda: ask(target, "GET", path) == value)

    def test_changes_at_either_broker_travel_also_when_the_keeper_has_stopped(self):
        first, second = self.sites
        self.assertIsNone(ask(first, "PUT", f"{TOPIC}/partitions", 4))
        for site in (first, self.west):
            self.assertIn(ask(site, "PUT", f"{TOPIC}/subscription/s?replicated=true"), (None, 409))
        settings, filters = f"{TOPIC}/properties", f"{TOPIC}/subscription/s/properties"
        for number, (source, target) in enumerate(((first, self.west), (second, self.west), (self.west, first))):
            self.travels(source, target, settings, {"queue.retry.max": str(number)})
            self.travels(source, target, filters, {"queue.tags": f"tag{number}"})
        for stopped, other in ((0, second), (1, first)):
            self.assertEqual(self.brokers[stopped].end(), 0)
            self.travels(self.west, other, settings, {"queue.retry.max": f"1{stopped}"})
            self.travels(other, self.west, filters, {"queue.tags": f"other{stopped}"})
            self.brokers[stopped].start()

    def test_a_denial_closes_the_dead_letters_that_another_cluster_has_sent(self):
        graves = "persistent/shop/orders/graves"
        self.assertIsNone(ask(self.west, "PUT", f"{graves}/subscription/keep"))
        client = pulsar.Client(self.sites[0].url, pulsar.AuthenticationToken(token({"sub": "admin"})), logger=QUIET)
        self.addCleanup(client.close)
        producer = client.create_producer("persistent://shop/orders/graves")
        made_up = [{"REAL_TOPIC": f"persistent://other/{number:04000}/t"} for number in range(200)]
        for properties in (*made_up, {"REAL_TOPIC": "persistent://shop/staff/salaries-partition-1"}, {}):
            producer.send(b"x", properties)
        wait_until("all have arrived, once",
                   lambda: ask(self.west, "GET", f"{graves}/stats")["subscriptions"]["keep"]["msgBacklog"] == 202)
        denial = {"permission": "Deny", "operation": "Read", "resourceType": "Topic", "name": "salaries"}
        self.assertIsNone(ask(self.west, "PUT", "namespaces/shop/staff"))
        ask(self.west, "POST", "namespaces/shop/staff/rules",
            [{"principal": "User:intern", "add": {"kafka": [denial]}}])
        for role, refusals in (("clerk", [None]), ("intern", [401, 403])):
            self.assertIsNone(ask(self.west, "POST", f"{SPACE}/permissions/{role}", ["consume"]))
            self.assertIn(ask(self.west, "PUT", f"{graves}/subscription/{role}", role=role), refusals)

    def test_made_up_sources_cannot_fill_the_memory_that_replicated_letters_wait_for(self):
        topic = "persistent/shop/orders/forged"
        self.assertIsNone(ask(self.west, "PUT", f"{topic}/subscription/keep"))
        client = pulsar.Client(self.sites[0].url, pulsar.AuthenticationToken(token({"sub": "admin"})), logger=QUIET)
        self.addCleanup(client.close)
        producer = client.create_producer("persistent://shop/orders/forged", batching_enabled=False,
                                          block_if_queue_full=True)
        for number in range(200):
            producer.send_async(b"x", lambda *_: None, {"REAL_TOPIC": f"persistent://shop/orders/{number:0200}"})
        producer.flush()
        wait_until("all have arrived, once",
                   lambda: ask(self.west, "GET", f"{topic}/stats")["subscriptions"]["keep"]["msgBacklog"] == 200)
        folder = "/admin/access/shop%2Forders"
        with metadata_of(self.west) as meta:
            records = [meta.get(f"{folder}/{name}")[0] for name in meta.get_children(folder)]
        record, = (record for record in records if b'"forged"' in record)
        self.assertLess(len(record), 4096)

    def test_only_superusers_send_definitions_and_choose_the_kinds(self):
        for role in ("copier", "owner"):
            self.assertIn(ask(self.west, "POST", f"{SPACE}/definitions/{CLUSTER}", [], role), (401, 403))
        self.assertIn(ask(self.west, "POST", f"{SPACE}/replicatedDefinitions", {"include": ["users"]}, "owner"),
                      (401, 403))
        self.assertFalse(ask(self.west, "GET", f"{SPACE}/replicatedDefinitions", role="owner")["users"])

    def test_a_namespace_is_deleted_with_its_definitions(self):
        space, first = "namespaces/shop/brief", self.sites[0]
        for site in (first, self.west):
            self.assertIsNone(ask(site, "PUT", space, {"replication_clusters": [CLUSTER, "west"]}))
        self.travels(first, self.west, f"{space}/properties", {"queue.ttl": "1h"})
        for site, name in ((self.west, "west"), (first, CLUSTER)):
            self.assertIsNone(ask(site, "POST", f"{space}/replication", [name]))
            self.assertIsNone(ask(site, "DELETE", space))
        for site in (first, self.west):
            self.assertIsNone(ask(site, "PUT", space, {"replication_clusters": [CLUSTER, "west"]}))
        self.travels(self.west, first, f"{space}/properties", {"queue.retry.max": "1"})
