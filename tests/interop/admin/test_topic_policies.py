"""Policies of single topics in the system topic __change_events, and those that earlier releases stored elsewhere."""

import base64
import http.client
import json
import select
import signal
import subprocess
import unittest
from pathlib import Path

import pulsar
from kazoo.client import KazooClient

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.regions import Region, introduce, replicate
from tests.interop.support.servers import program, wait_until
from tests.interop.admin.test_admin import AdminCase
from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS, Standalone

OLD = "/admin/topic-policies/local/public/default/persistent"


class TopicPolicies(AdminCase):
    def restart(self, number=signal.SIGTERM):
        self.server.end(number)
        self.server.start()

    def events(self, space):
        """The keys and values of __change_events, as clients of other languages read them."""
        client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        reader = client.create_reader(f"persistent://{space}/__change_events", pulsar.MessageId.earliest)
        found = []
        while reader.has_message_available():
            message = reader.read_next(PATIENCE_MS)
            found.append((message.partition_key(), message.data()))
        return found

    def test_policies_are_events_and_outlive_a_kill(self):
        self.check(204, "PUT", "namespaces/public/events")
        topic = "persistent/public/events/t"
        self.check(204, "PUT", topic)
        self.check(204, "POST", f"{topic}/maxProducers", 3)
        self.check(204, "POST", f"{topic}/maxConsumers?isGlobal=true", 4)
        self.check(204, "DELETE", f"{topic}/retention")  # changes nothing, so there is no event
        keys = [key for key, value in self.events("public/events")]
        self.assertEqual(keys, ["persistent://public/events/t", "__G__persistent://public/events/t"])
        self.restart(signal.SIGKILL)
        self.assertEqual(self.check(200, "GET", f"{topic}/maxProducers"), 3)
        self.assertEqual(self.check(200, "GET", f"{topic}/maxConsumers?isGlobal=true"), 4)
        self.check(204, "GET", f"{topic}/maxConsumers")

    def test_a_deleted_topic_leaves_no_policies_and_no_namespace(self):
        self.check(204, "PUT", "namespaces/public/gone")
        topic = "persistent/public/gone/t"
        self.check(204, "PUT", topic)
        self.check(204, "POST", f"{topic}/maxProducers", 3)
        self.assertEqual(self.check(200, "GET", "persistent/public/gone"), ["persistent://public/gone/t"])
        self.check(409, "DELETE", "namespaces/public/gone")
        self.check(204, "DELETE", topic)
        self.assertEqual(self.events("public/gone")[-1], ("persistent://public/gone/t", b""))
        self.check(204, "PUT", topic)
        self.check(204, "GET", f"{topic}/maxProducers")
        self.check(204, "DELETE", topic)
        self.check(204, "DELETE", "namespaces/public/gone")

    def test_records_of_earlier_releases_are_moved(self):
        meta = KazooClient(self.server.meta)
        meta.start()
        self.addCleanup(meta.stop)
        for name in ("a", "b%3Ac", "without"):
            self.check(204, "PUT", f"persistent/public/default/{name.replace('%', '%25')}")
        for i, name in enumerate(("a", "b%3Ac")):
            meta.create(f"{OLD}/{name}", json.dumps({"maxProducerPerTopic": i + 1}).encode(), makepath=True)
        self.assertEqual(self.check(200, "GET", "persistent/public/default/a/maxProducers"), 1)  # not moved yet
        meta.stop()
        self.restart(signal.SIGKILL)
        meta = KazooClient(self.server.meta)
        meta.start()
        self.addCleanup(meta.stop)
        for name in ("a", "b%3Ac"):
            wait_until("the policies are moved", lambda name=name: b"movedAtVersion" in meta.get(f"{OLD}/{name}")[0])
        self.assertEqual(len(self.events("public/default")), 2)
        self.assertEqual(self.check(200, "GET", "persistent/public/default/a/maxProducers"), 1)
        self.check(204, "POST", "persistent/public/default/a/maxProducers", 5)
        # Only the mark stays. Without a record, a broker that is still moving it would remove the policies.
        record, stat = meta.get(f"{OLD}/a")
        self.assertEqual(json.loads(record), {"movedAtVersion": stat.version})
        self.assertEqual(self.check(200, "GET", "persistent/public/default/a/maxProducers"), 5)
        # A broker without a shared login changes the record, which then counts.
        meta.set(f"{OLD}/a", json.dumps({**json.loads(record), "maxProducerPerTopic": 6}).encode())
        self.assertEqual(self.check(200, "GET", "persistent/public/default/a/maxProducers"), 6)


class LoginsTurnedOn(unittest.TestCase):
    """A server gets token logins as in docs/security.md, and no shared login of the brokers."""

    LOGINS = ("authenticationEnabled=true", "superUserRoles=admin",
              "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
              f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}")
    TOKEN = token({"sub": "admin"})
    FOR_EVER = {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1}

    def send(self, server, method, path, body=None):
        connection = http.client.HTTPConnection("127.0.0.1", server.http_port, timeout=PATIENCE_MS / 1000)
        self.addCleanup(connection.close)
        connection.request(method, f"/admin/v2/{path}", None if body is None else json.dumps(body),
                           {"Content-Type": "application/json", "Authorization": f"Bearer {self.TOKEN}"})
        return connection

    def ask(self, server, method, path, body=None):
        reply = self.send(server, method, path, body).getresponse()
        text = reply.read()
        self.assertIn(reply.status, (200, 204), f"{method} {path}: {text}")
        return json.loads(text) if text else None

    def restart(self, server, *lines):
        self.assertEqual(server.end(signal.SIGTERM), 0)
        folder = server.folder if isinstance(server, Broker) else Path(server.folder.name)
        with open(folder / "broker.conf", "a") as file:
            file.writelines(f"{line}\n" for line in lines)
        server.start()

    def standalone(self, *config):
        server = Standalone(config)
        self.addCleanup(server.folder.cleanup)
        server.start()
        self.addCleanup(server.end, signal.SIGTERM)
        return server

    def client(self, server):
        return pulsar.Client(server.url, authentication=pulsar.AuthenticationToken(self.TOKEN),
                             logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))

    def test_a_standalone_keeps_what_a_retention_policy_retains(self):
        server, topic = self.standalone(), "persistent/public/default/kept"
        self.ask(server, "PUT", topic)
        self.ask(server, "PUT", f"{topic}/subscription/s")
        self.ask(server, "POST", f"{topic}/retention", self.FOR_EVER)
        client = self.client(server)
        client.create_producer("kept").send(b"retained")
        client.close()
        self.ask(server, "POST", f"{topic}/subscription/s/skip_all")
        self.restart(server, *self.LOGINS)

        client = self.client(server)
        client.create_producer("kept").send(b"later")
        self.ask(server, "POST", f"{topic}/trim")
        reader = client.create_reader("kept", pulsar.MessageId.earliest)
        first = reader.read_next(PATIENCE_MS).data()
        client.close()
        self.assertEqual(first, b"retained")

        self.ask(server, "POST", f"{topic}/maxProducers", 3)
        self.restart(server)
        self.assertEqual(self.ask(server, "GET", f"{topic}/retention"), self.FOR_EVER)
        self.assertEqual(self.ask(server, "GET", f"{topic}/maxProducers"), 3)
        self.ask(server, "DELETE", f"{topic}?force=true")
        self.ask(server, "PUT", topic)
        self.assertIsNone(self.ask(server, "GET", f"{topic}/retention"))

    def with_record_over_event(self, record):
        """Returns a server with logins, whose topic got `record` from a release that did not read __change_events."""
        server, topic = self.standalone(), "persistent/public/default/kept"
        self.ask(server, "PUT", topic)
        self.ask(server, "PUT", f"{topic}/subscription/s")
        self.ask(server, "POST", f"{topic}/retention", self.FOR_EVER)
        self.ask(server, "POST", f"{topic}/maxProducers", 1)
        self.ask(server, "POST", f"{topic}/maxConsumers", 7)
        client = self.client(server)
        client.create_producer("kept").send(b"retained")
        client.close()
        self.ask(server, "POST", f"{topic}/subscription/s/skip_all")
        meta = KazooClient(server.meta)
        meta.start()
        meta.create(f"{OLD}/kept", json.dumps(record).encode(), makepath=True)
        meta.stop()
        self.restart(server, *self.LOGINS)
        return server, topic

    def test_a_record_hides_no_other_policy_of_an_event(self):
        for record in ({"maxProducerPerTopic": 3}, {}):
            with self.subTest(record=record):
                server, topic = self.with_record_over_event(record)
                client = self.client(server)
                client.create_producer("kept").send(b"later")
                self.ask(server, "POST", f"{topic}/trim")
                first = client.create_reader("kept", pulsar.MessageId.earliest).read_next(PATIENCE_MS).data()
                client.close()
                self.assertEqual(first, b"retained")
                self.assertEqual(self.ask(server, "GET", f"{topic}/retention"), self.FOR_EVER)
                self.assertEqual(self.ask(server, "GET", f"{topic}/maxProducers"), 3 if record else 1)

    def test_a_policy_of_an_event_below_a_record_can_be_removed(self):
        server, topic = self.with_record_over_event({"maxProducerPerTopic": 3})

        def policies():
            names = ("retention", "maxProducers", "maxConsumers")
            return [self.ask(server, "GET", f"{topic}/{name}") for name in names]
        self.ask(server, "DELETE", f"{topic}/maxProducers")
        self.assertEqual(policies(), [self.FOR_EVER, None, 7])
        self.ask(server, "DELETE", f"{topic}/maxConsumers")
        self.restart(server, "authenticationEnabled=false")
        meta = KazooClient(server.meta)
        meta.start()
        self.addCleanup(meta.stop)
        wait_until("the policies are moved", lambda: b"movedAtVersion" in meta.get(f"{OLD}/kept")[0])
        self.assertEqual(policies(), [self.FOR_EVER, None, None])

    def test_a_topic_with_a_damaged_record_is_not_loaded_until_its_policies_are_removed(self):
        server, topic = self.with_record_over_event("damaged")
        for method, rest, body in (("GET", "/stats", None), ("GET", "/retention", None), ("POST", "/maxProducers", 2),
                                   ("DELETE", "/maxProducers", None), ("DELETE", "?force=true", None)):
            with self.subTest(method=method, rest=rest):
                reply = self.send(server, method, topic + rest, body).getresponse()
                self.assertRegex(reply.read().decode(), "is damaged.*`geminga admin topicPolicies delete TOPIC`")
                self.assertEqual(reply.status // 100, 5)
        subprocess.run([program(), "admin", "--admin-url", f"http://127.0.0.1:{server.http_port}", "--token",
                        self.TOKEN, "topicPolicies", "delete", "kept"], timeout=PATIENCE_MS / 1000, check=True)
        self.assertIsNone(self.ask(server, "GET", f"{topic}/maxConsumers"))
        self.ask(server, "POST", f"{topic}/retention", self.FOR_EVER)
        client = self.client(server)
        self.addCleanup(client.close)
        reader = client.create_reader("kept", pulsar.MessageId.earliest)
        self.assertEqual(reader.read_next(PATIENCE_MS).data(), b"retained")

    def test_a_global_policy_below_a_record_can_be_removed(self):
        server, topic = self.standalone(), "persistent/public/default/both"
        self.ask(server, "PUT", topic)
        self.ask(server, "POST", f"{topic}/maxProducers?isGlobal=true", 1)
        meta = KazooClient(server.meta)
        meta.start()
        meta.create(f"{OLD.replace('local', 'global')}/both", b'{"maxConsumerPerTopic":3}', makepath=True)
        meta.stop()
        self.restart(server, *self.LOGINS)
        self.ask(server, "DELETE", f"{topic}/maxProducers?isGlobal=true")
        client = self.client(server)
        self.addCleanup(client.close)
        self.assertTrue(all(producer.is_connected() for producer in [client.create_producer("both") for _ in range(2)]))

    def test_new_policies_are_records_as_in_the_previous_release(self):
        server, topic = self.standalone(*self.LOGINS), "persistent/public/default/new"
        self.ask(server, "PUT", topic)
        self.ask(server, "POST", f"{topic}/retention", self.FOR_EVER)
        self.restart(server)
        self.assertEqual(self.ask(server, "GET", f"{topic}/retention"), self.FOR_EVER)
        self.assertEqual(self.ask(server, "GET", "persistent/public/default?includeSystemTopic=true"),
                         ["persistent://public/default/new"])

    def test_a_global_policy_that_would_have_no_effect_is_refused(self):
        server, topic = self.standalone(*self.LOGINS), "persistent/public/default/new"
        self.ask(server, "PUT", topic)
        reply = self.send(server, "POST", f"{topic}/retention?isGlobal=true", self.FOR_EVER).getresponse()
        self.assertIn(b"geminga.brokerSecretFile", reply.read())
        self.assertEqual(reply.status // 100, 4)
        self.assertIsNone(self.ask(server, "GET", f"{topic}/retention?isGlobal=true"))

    def test_a_broker_that_is_refused_the_policies_loads_no_topic(self):
        cluster = self.enterContext(Cluster(1))
        copies = [f"managedLedgerDefault{key}=1" for key in ("EnsembleSize", "WriteQuorum", "AckQuorum")]
        first, second = Broker(cluster, Address(), copies), Broker(cluster, Address(), [*copies, *self.LOGINS])
        self.addCleanup(first.close)
        self.addCleanup(second.close)
        first.start()
        self.ask(first.address, "PUT", "namespaces/public/many", {"bundles": {"numBundles": 64}})
        topics = [f"persistent/public/many/t{i}" for i in range(8)]
        for topic in topics:
            self.ask(first.address, "PUT", topic)
            self.ask(first.address, "POST", f"{topic}/retention", self.FOR_EVER)
        self.restart(first, *self.LOGINS)
        self.assertEqual(self.ask(first.address, "GET", f"{topics[0]}/retention"), self.FOR_EVER)

        second.start()  # the first broker has __change_events
        waiting = [self.send(second.address, "GET", f"{topic}/stats?authoritative=true") for topic in topics]
        wait_until("the log names the remedy", lambda: any(
            "topic policies cannot be read" in line and "geminga.brokerSecretFile" in line
            for line in second.whole_log().splitlines()))
        for connection in waiting:
            if select.select([connection.sock], [], [], 0)[0]:
                self.assertNotEqual(connection.getresponse().status, 200)
        self.assertEqual(second.end(), 0)


class Global(unittest.TestCase):
    def setUp(self):
        self.regions = [Region("a"), Region("b")]
        for region in self.regions:
            region.start()
            self.addCleanup(region.folder.cleanup)
            self.addCleanup(region.end, signal.SIGTERM)
        introduce(self.regions)
        replicate(self.regions)

    def test_policies_for_all_clusters_reach_the_other_cluster(self):
        topic = "persistent/public/default/t"
        here, there = self.regions
        for region in self.regions:
            region.ask("PUT", topic)
        here.ask("POST", f"{topic}/maxConsumers", 3)
        here.ask("POST", f"{topic}/maxProducers?isGlobal=true", 1)
        wait_until("the policy arrives", lambda: there.ask("GET", f"{topic}/maxProducers?isGlobal=true") == 1)
        self.assertIsNone(there.ask("GET", f"{topic}/maxConsumers"))
        client = pulsar.Client(there.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        client.create_producer("persistent://public/default/t")
        with self.assertRaises(pulsar.ProducerBusy):
            client.create_producer("persistent://public/default/t")
        there.ask("DELETE", f"{topic}/maxProducers?isGlobal=true")
        wait_until("its removal arrives", lambda: here.ask("GET", f"{topic}/maxProducers?isGlobal=true") is None)


if __name__ == "__main__":
    unittest.main()
