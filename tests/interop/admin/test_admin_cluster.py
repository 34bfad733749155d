"""The admin API of two brokers that authenticate each other by certificates or tokens: calls about partitions
and bundles that both brokers own."""

import base64
import http.client
import json
import signal
import ssl
import tempfile
import unittest
import urllib.parse

from kazoo.client import KazooClient

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.certificates import Certificates
from tests.interop.support.servers import free_ports, freeze
from tests.interop.listeners.test_pulsar_access import SECRET, token

PARTITIONS = 16
AUTHENTICATION = "org.apache.pulsar.client.impl.auth.Authentication"
PROVIDER = "org.apache.pulsar.broker.authentication.AuthenticationProvider"


class Pair:
    """Two brokers and what to ask them."""

    headers = {}

    @classmethod
    def access(cls, files):
        """How the brokers verify clients, and each other."""
        certificate, key = files.path("client.pem"), files.path("client.key")
        return (f"authenticationProviders={PROVIDER}Tls", f"tlsTrustCertsFilePath={files.path('ca.pem')}",
                f"brokerClientTrustCertsFilePath={files.path('ca.pem')}",
                f"brokerClientAuthenticationPlugin={AUTHENTICATION}Tls",
                f"brokerClientAuthenticationParameters=tlsCertFile:{certificate},tlsKeyFile:{key}")

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory(prefix="certificates-")
        cls.addClassCleanup(folder.cleanup)
        files = Certificates(folder.name)
        cls.cluster = Cluster(1)
        cls.addClassCleanup(cls.cluster.close)
        cls.context = ssl.create_default_context(cafile=files.path("ca.pem"))
        cls.context.check_hostname = False
        cls.context.load_cert_chain(files.path("client.pem"), files.path("client.key"))
        cls.ports = free_ports(2)
        cls.brokers = []
        for port in cls.ports:
            broker = Broker(cls.cluster, Address(), (
                "authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=client",
                f"webServicePortTls={port}", f"tlsCertificateFilePath={files.path('server.pem')}",
                f"tlsKeyFilePath={files.path('server.key')}", "brokerClientTlsEnabled=true", *cls.access(files),
                "forceDeleteNamespaceAllowed=true", "managedLedgerDefaultEnsembleSize=1",
                "managedLedgerDefaultWriteQuorum=1", "managedLedgerDefaultAckQuorum=1"))
            cls.addClassCleanup(broker.close)
            broker.start()
            cls.brokers.append(broker)

    def ask(self, method, path, body=None, broker=0):
        connection = http.client.HTTPSConnection("127.0.0.1", self.ports[broker], timeout=60, context=self.context)
        try:
            connection.request(method, f"/admin/v2/{path}", None if body is None else json.dumps(body),
                               {"Content-Type": "application/json", **self.headers})
            reply = connection.getresponse()
            text = reply.read()
        finally:
            connection.close()
        return reply.status, text

    def check(self, status, method, path, body=None):
        found, text = self.ask(method, path, body)
        self.assertEqual(found, status, text)
        return json.loads(text) if text else None

    def load(self, space):
        """A partitioned topic of which each broker has some."""
        self.check(204, "PUT", f"namespaces/public/{space}", {"bundles": {"numBundles": 16}})
        topic = f"persistent/public/{space}/topic"
        self.check(204, "PUT", f"{topic}/partitions", PARTITIONS)
        self.ask("GET", f"{topic}-partition-0/stats?authoritative=true", broker=0)
        for number in range(1, PARTITIONS):  # it takes the bundle, unless the other broker has that
            self.ask("GET", f"{topic}-partition-{number}/stats?authoritative=true", broker=1)
        return topic

    def spread(self, space):
        topic = self.load(space)
        found = self.check(200, "GET", f"{topic}/partitioned-stats")["partitions"]
        self.assertEqual(len(found), PARTITIONS)
        self.assertEqual(len({one["ownerBroker"] for one in found.values()}), 2)
        return topic


class TwoBrokers(Pair, unittest.TestCase):
    def test_statistics_of_partitions_on_both_brokers(self):
        topic = self.spread("both")
        self.check(204, "PUT", f"{topic}/unload")
        self.check(204, "DELETE", f"{topic}/partitions")
        self.assertEqual(self.check(200, "GET", "persistent/public/both"), [])

    def test_added_partitions_on_both_brokers_have_the_subscriptions(self):
        names = ["plain", "with space/slash+plus%"]
        topic = self.spread("more")
        for name in names:
            self.check(204, "PUT", f"{topic}/subscription/{urllib.parse.quote(name, safe='')}")
        for broker, count in enumerate((2 * PARTITIONS, 3 * PARTITIONS)):  # one of them has the first partition
            status, text = self.ask("POST", f"{topic}/partitions", count, broker)
            self.assertEqual(status, 204, text)
            found = self.check(200, "GET", f"{topic}/partitioned-stats")["partitions"]
            self.assertEqual(len(found), count)
            self.assertEqual(len({one["ownerBroker"] for one in found.values()}), 2)
            for name, one in found.items():
                self.assertEqual(sorted(one["subscriptions"]), names, name)

    def test_subscriptions_that_reach_added_partitions_first_get_the_properties(self):
        """The record is lowered by hand, so that the new partitions have their subscriptions before the growth."""
        topic, properties = self.spread("early"), {"team": "billing"}
        self.check(204, "PUT", f"{topic}/subscription/s")
        self.check(204, "PUT", f"{topic}-partition-0/subscription/s/properties", properties)
        meta = KazooClient(f"127.0.0.1:{self.cluster.meta.port}")
        meta.start(60)
        self.addCleanup(meta.close)
        self.addCleanup(meta.stop)
        meta.set("/admin/partitioned-topics/public/early/persistent/topic", b'{"partitions":1}')
        self.check(204, "POST", f"{topic}/partitions", PARTITIONS)
        found = self.check(200, "GET", f"{topic}/partitioned-stats")["partitions"].values()
        self.assertEqual([one["subscriptions"]["s"]["subscriptionProperties"] for one in found],
                         [properties] * PARTITIONS)

    def test_namespace_calls_reach_bundles_of_both_brokers(self):
        self.spread("gone")
        self.check(204, "PUT", "namespaces/public/gone/unload")
        self.check(204, "DELETE", "namespaces/public/gone?force=true")
        self.spread("gone")
        self.check(204, "DELETE", "namespaces/public/gone?force=true")
        self.check(404, "GET", "namespaces/public/gone")


class AbsentBroker(Pair, unittest.TestCase):
    def test_a_failed_deletion_of_partitions_changes_nothing(self):
        topic = self.spread("left")
        freeze(self.brokers[1].process)  # it keeps its bundles until its session ends
        self.addCleanup(self.brokers[1].process.send_signal, signal.SIGCONT)
        for query in ("", "?force=true"):
            self.check(503, "DELETE", f"{topic}/partitions{query}")
            found = self.check(200, "GET", f"{topic}/partitions")
            self.assertEqual((found["partitions"], found["deleted"]), (PARTITIONS, False))


class TokenPair(Pair):
    """The brokers know each other by a token in a file."""

    headers = {"Authorization": "Bearer " + token({"sub": "client"})}
    trust = ()

    @classmethod
    def write(cls, text):
        with open(cls.token_file, "w", encoding="ascii") as file:
            file.write(text)

    @classmethod
    def access(cls, files):
        cls.token_file = files.path("token")
        cls.write(token({"sub": "client"}))
        return (f"authenticationProviders={PROVIDER}Token",
                f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}",
                f"brokerClientAuthenticationPlugin={AUTHENTICATION}Token",
                f"brokerClientAuthenticationParameters=file://{cls.token_file}",
                *(f"{key}={files.path('ca.pem')}" for key in cls.trust))


class ReplacedToken(TokenPair, unittest.TestCase):
    trust = ("tlsTrustCertsFilePath",)

    def test_a_replaced_token_is_used_without_a_restart(self):
        topic = self.spread("replaced")
        self.write(token({"sub": "client"}, bytes(32)))
        self.check(401, "PUT", f"{topic}/unload")
        self.write(token({"sub": "client"}))
        self.check(204, "PUT", f"{topic}/unload")


class UnknownAuthority(TokenPair, unittest.TestCase):
    def test_no_token_is_sent_to_a_broker_whose_certificate_is_not_trusted(self):
        topic = self.load("unknown")
        self.check(503, "PUT", f"{topic}/unload")
        self.assertIn("no secure connection to another broker", self.brokers[0].log())


if __name__ == "__main__":
    unittest.main()
