"""TLS and logins between brokers, bookies, auto-recovery, commands and metadata servers."""

import json
import shutil
import signal
import tempfile
import unittest
import urllib.request
from pathlib import Path

import pulsar

from tests.interop.support.bookie_wire import Refused, Wire
from tests.interop.support.numbered import Numbered, client_of
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, word
from tests.interop.support.tiers import LOOPBACK, ROLES_FACTORY, Recovery, Tiers

UNAUTHORIZED = 102
DIGEST_MODULE = "org.apache.zookeeper.server.auth.DigestLoginModule required"


class TiersCase(unittest.TestCase):
    def tiers(self, **counts):
        folder = tempfile.TemporaryDirectory(prefix="tiers-")
        self.addCleanup(folder.cleanup)
        tiers = Tiers(folder.name, **counts)
        self.addCleanup(tiers.close)
        return tiers

    def traffic(self, broker, url=None, **options):
        client = client_of(url or broker.url, **options)
        self.addCleanup(client.close)
        traffic = Numbered(client, "numbers")
        self.addCleanup(traffic.stopping.set)
        traffic.wait_for_more()
        return traffic

    def output(self, server, *words):
        done = server.run(*words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def assert_fails(self, done, text):
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertIn(text, done.stderr)

    def assert_plain_refused(self, bookie):
        with Wire(bookie.keys["bookiePort"]) as wire:
            for request in (lambda: wire.add(1 << 40, 0, b"x"), lambda: wire.read(0, 0, fence=True)):
                with self.assertRaises(Refused) as caught:
                    request()
                self.assertEqual(caught.exception.code, UNAUTHORIZED)


class Closed(TiersCase):
    def test_commands_auto_recovery_and_repairs_work_without_any_plain_port(self):
        tiers = self.tiers(bookies=3)
        tiers.secure()
        tiers.start()
        broker, first = tiers.brokers[0], tiers.bookies[0]
        recovery = Recovery(tiers.folder / "recovery", first.keys | {"openLedgerRereplicationGracePeriod": 100})
        recovery.properties = first.properties
        tiers.others.append(recovery)
        recovery.start()
        traffic = self.traffic(broker)
        self.assert_plain_refused(first)
        self.assertIn("ledgers", self.output(first, "zk", "--server", tiers.secure_hosts, "ls", "/"))
        self.assertIn(first.address, self.output(first, "bookie", "info", "--config", str(first.file)))
        servers = f"{broker.http}/admin/v2/brokers/metadata-servers"
        with urllib.request.urlopen(servers, None, START_TIMEOUT_S) as answer:
            self.assertTrue(json.load(answer)[0]["isServing"])
        # Whichever two bookies have the first ledger, one of them gives it up, and the other loses its disks.
        self.output(first, "bookie", "drain", first.address, "--wait", "--config", str(first.file))
        second, third = tiers.bookies[1:]
        traffic.stop()
        self.output(broker, "admin", "--admin-url", broker.http, "topics", "unload", "numbers")
        second.stop()
        for name in ("journal", "ledgers"):
            shutil.rmtree(second.folder / name)
        second.restart({"dataIntegrityStampMissingCookies": "true"})
        second.wait_logged("all ledgers were checked for lost entries")
        first.stop()
        third.stop()
        traffic.check_backlog()


class Rolling(TiersCase):
    def roll(self, traffic, servers, keys_of):
        for server in servers:
            server.restart(keys_of(server))
            traffic.wait_for_more()

    def test_tls_is_turned_on_and_plain_ports_are_closed_under_traffic(self):
        tiers = self.tiers(metas=3, bookies=3)
        tiers.start()
        broker = tiers.brokers[0]
        traffic = self.traffic(broker)
        self.roll(traffic, tiers.metas, lambda meta: tiers.secure_port(meta) | tiers.meta_tls("ssl.quorum") |
                  {"portUnification": "true"})
        self.roll(traffic, tiers.metas, lambda _: {"sslQuorum": "true"})
        for bookie in tiers.bookies:
            tiers.secure_bookie(bookie)
        tiers.secure_broker(broker)
        self.roll(traffic, [*tiers.bookies, broker], lambda _: {})
        self.roll(traffic, tiers.metas, lambda _: {"portUnification": "false", "geminga.requireTls": "true"})
        self.roll(traffic, tiers.bookies, lambda _: {"geminga.requireTls": "true"})
        self.assertEqual([word(meta.keys["clientPort"], "srvr") for meta in tiers.metas], [""] * 3)
        self.assert_plain_refused(tiers.bookies[0])
        traffic.check_backlog()


class BadCertificates(TiersCase):
    def test_a_command_says_why_tls_has_failed_and_never_goes_on_without(self):
        tiers = self.tiers(brokers=0)
        meta, bookie = tiers.metas[0], tiers.bookies[0]
        meta.keys |= tiers.secure_port(meta)
        tiers.start()
        tiers.issue("old", "old", LOOPBACK, days=-1)
        good = tiers.meta_client("bookie")
        for properties, hosts, reason in (
                (good | {"zookeeper.ssl.trustStore.location": tiers.path("other.pem")}, tiers.secure_hosts,
                 "certificate"),
                (tiers.meta_client("old"), tiers.secure_hosts, "certificate has expired"),
                (good, tiers.hosts, "TLS on this port"),
                (good | {"zookeeper.client.secur": "true"}, tiers.hosts, "nearly zookeeper.client.secure")):
            with self.subTest(reason):
                bookie.properties = properties
                self.assert_fails(bookie.run("zk", "--server", hosts, "ls", "/"), reason)
        bookie.properties = {}
        bookie.keys |= tiers.bookie_tls()
        self.assert_fails(bookie.run("bookie", "info", "--config", bookie.write()), "the bookie has no TLS")
        bookie.restart({"bookieAuthProviderFactoryClass": ROLES_FACTORY, "authorizedRoles": "other, bookie"})
        self.output(bookie, "bookie", "info", "--config", bookie.write())
        for name in ("broker", "client"):  # the first has the role `other`, but not in the first place
            bookie.keys["clientKeyStore"], bookie.keys["clientKeyStoreType"] = tiers.path(f"{name}.p12"), "PKCS12"
            tiers.certificates.pkcs12(name, "")
            self.assert_fails(bookie.run("bookie", "info", "--config", bookie.write()), "the bookie answered")
        bookie.wait_logged("has none of authorizedRoles")

    def test_a_broker_recovers_when_its_expired_certificate_is_renewed(self):
        tiers = self.tiers()
        tiers.secure()
        tiers.start()
        broker = tiers.brokers[0]
        traffic = self.traffic(broker)
        tiers.issue("broker", "broker/OU=0:broker", LOOPBACK)  # a renewal in time
        tiers.metas[0].restart()
        tiers.bookies[0].restart()
        traffic.wait_for_more()
        tiers.issue("broker", "broker/OU=0:broker", LOOPBACK, days=-1)
        broker.stop()
        broker.launch()
        broker.wait_logged("the certificate has expired, so peers will refuse it")
        broker.wait_logged("metadata service does not answer")
        self.assertRegex(broker.log(), r'does not answer.*reason=".*certificate')
        tiers.issue("broker", "broker/OU=0:broker", LOOPBACK)
        traffic.wait_for_more()
        traffic.check_backlog()

    def test_a_member_with_the_certificate_of_another_host_is_refused(self):
        tiers = self.tiers(metas=3)
        tiers.secure()
        tiers.issue("stranger", "stranger", "DNS:broker.example")
        third = tiers.metas[2]
        third.keys["ssl.quorum.keyStore.location"] = tiers.path("stranger-combined.pem")
        (tiers.metas[0].folder / "data/initialize").touch()  # or the new cluster would wait for the third
        third.launch()
        tiers.start_together(tiers.metas[:2])
        tiers.metas[0].wait_logged("refused a peer whose certificate does not name the host")
        self.assertNotIn("connected to a peer", third.log())
        third.restart(tiers.meta_tls("ssl.quorum"))

    def test_check_and_start_refuse_the_same_files(self):
        tiers = self.tiers(metas=3)
        tiers.secure()
        broker, bookie, meta = tiers.brokers[0], tiers.bookies[0], tiers.metas[0]
        missing, file = tiers.path("missing"), tiers.folder / "zookeeper.properties"
        file.write_text(f"zookeeper.ssl.keyStore.location={missing}\n")
        for server, keys, reason in (
                (broker, {"bookkeeperTLSTrustCertsFilePath": None}, "needs bookkeeperTLSTrustCertsFilePath"),
                (broker, {"bookkeeperTLSKeyFilePath": tiers.path("bookie.key")}, "is not the private key"),
                (broker, {"metadataStoreConfigPath": missing}, "metadataStoreConfigPath"),
                (broker, {"configurationStoreConfigPath": file}, f"cannot open {missing}"),
                (broker, {"brokerClientTlsEnabledWithKeyStore": "true", "brokerClientTlsKeyStore": missing}, missing),
                (broker, {"bookkeeperTlsClientAuthentication": "true"}, "nearly bookkeeperTLSClientAuthentication"),
                (bookie, {"authorizedRoles": None}, "needs authorizedRoles"),
                (bookie, {"clientTrustStore": missing}, f"cannot open {missing}"),
                (bookie, {"tlsKeyStore": None}, "needs a tlsKeyStore"),
                (bookie, {"geminga.metadataLoginFile": file}, "is not USER:PASSWORD"),
                (meta, {"geminga.requireTls": "true", "portUnification": "true"}, "without portUnification")):
            with self.subTest(reason):
                good = server.keys
                server.keys = good | keys
                path, server.keys = server.write(), good
                self.assert_fails(server.run("config", "check", server.command, path), reason)
                self.assert_fails(server.run(server.command, "--config", path), reason)
        for server in (broker, bookie, meta):
            done = server.run("config", "check", server.command, server.write())
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertNotIn("has no effect", done.stderr)


class Logins(TiersCase):
    def check_protected(self, tiers, keys, scheme):
        """The broker has its keys in the file of metadataStoreConfigPath."""
        file = tiers.folder / "zookeeper.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in keys.items()))
        broker, bookie = tiers.brokers[0], tiers.bookies[0]
        broker.keys |= {"metadataStoreConfigPath": file, "bookkeeper_zkEnableSecurity": "true"}
        bookie.keys["zkEnableSecurity"] = "true"
        bookie.properties = keys
        tiers.start()
        traffic = self.traffic(broker)
        tiers.metas[0].stop(signal.SIGKILL)
        tiers.metas[0].start()
        broker.restart()
        traffic.wait_for_more()
        traffic.check_backlog()
        shell = ("zk", "--server", tiers.hosts)
        for path in ("/ledgers/INSTANCEID", f"/ledgers/available/{bookie.address}", "/ledgers/00/0000"):
            self.assertIn(scheme, self.output(bookie, *shell, "getAcl", path))
            self.assertNotEqual(broker.run(*shell, "get", path).returncode, 0)
        self.assertIn("world", self.output(bookie, *shell, "getAcl", "/admin"))

    def test_a_digest_login_protects_the_ledgers(self):
        tiers = self.tiers()
        Path(tiers.path("login")).write_text("pulsar:secret\n", encoding="ascii")
        self.check_protected(tiers, {"geminga.metadataLoginFile": tiers.path("login")}, "digest")

    def test_sasl_opens_a_server_that_requires_it(self):
        tiers = self.tiers()
        jaas = tiers.folder / "jaas.conf"
        jaas.write_text(f'Server {{ {DIGEST_MODULE} user_pulsar="sécret"; }};\n'
                        f'Client {{ {DIGEST_MODULE} username="pulsar" password="sécret"; }};\n'
                        f'Wrong {{ {DIGEST_MODULE} username="pulsar" password="other"; }};\n', encoding="utf-8")
        keys = {"java.security.auth.login.config": jaas}
        tiers.metas[0].keys |= keys | {"sessionRequireClientSASLAuth": "true"}
        self.check_protected(tiers, keys, "sasl")
        tiers.bookies[0].properties = keys | {"zookeeper.sasl.clientconfig": "Wrong"}
        self.assert_fails(tiers.bookies[0].run("zk", "--server", tiers.hosts, "ls", "/"), "refuses the username")


class KeyStores(TiersCase):
    def test_brokers_serve_clients_and_call_each_other_with_key_stores_and_no_plain_port(self):
        tiers = self.tiers(brokers=2)
        tiers.certificates.pkcs12("broker", "changeit")
        store, trust = tiers.path("broker.p12"), tiers.path("trust.p12")
        plugin = "org.apache.pulsar.client.impl.auth.AuthenticationKeyStoreTls"
        for broker in tiers.brokers:
            broker.keys |= dict(zip(("brokerServicePortTls", "webServicePortTls"), free_ports(2), strict=True)) | {
                "brokerServicePort": "", "webServicePort": "",
                "tlsEnabledWithKeyStore": "true", "tlsKeyStore": store, "tlsKeyStorePassword": "changeit",
                "tlsTrustStore": trust, "tlsTrustStorePassword": "changeit", "authenticationEnabled": "true",
                "authorizationEnabled": "false",
                "authenticationProviders": "org.apache.pulsar.broker.authentication.AuthenticationProviderTls",
                "brokerClientTlsEnabled": "true", "brokerClientTlsEnabledWithKeyStore": "true",
                "brokerClientTlsTrustStore": trust, "brokerClientTlsTrustStorePassword": "changeit",
                "brokerClientAuthenticationPlugin": plugin}
        first, second = tiers.brokers
        parameters = f"keyStoreType:PKCS12,keyStorePath:{store},keyStorePassword:changeit"
        first.keys["brokerClientAuthenticationParameters"] = parameters
        second.keys |= {"brokerClientTlsKeyStore": store, "brokerClientTlsKeyStorePassword": "changeit"}
        tiers.start()
        self.traffic(first, f"pulsar+ssl://localhost:{first.keys['brokerServicePortTls']}",
                     tls_trust_certs_file_path=tiers.path("ca.pem"),
                     authentication=pulsar.AuthenticationTLS(tiers.path("client.pem"), tiers.path("client.key"))
                     ).check_backlog()
        # Policies of single topics pass through a system topic, which a broker uses as a client.
        for number, broker in enumerate(tiers.brokers):
            admin = ("admin", "--admin-url", f"https://localhost:{broker.keys['webServicePortTls']}",
                     "--tls-trust-cert-path", tiers.path("ca.pem"), "--auth-plugin", plugin,
                     "--auth-params", parameters)
            self.assertIn(f"127.0.0.1:{first.keys['webServicePortTls']}",
                          self.output(broker, *admin, "brokers", "list", "c"))
            self.output(broker, *admin, "topics", "create-partitioned-topic", f"wide{number}", "-p", "8")
            self.output(broker, *admin, "topics", "create-subscription", f"wide{number}", "-s", "all")
            self.output(broker, *admin, "topicPolicies", "set-max-producers", f"wide{number}", "-p", "7")
            self.assertIn("7", self.output(broker, *admin, "topicPolicies", "get-max-producers", f"wide{number}"))
