"""A tenant's limits of topics, connections and stored bytes hold for the clients of all protocols."""

import concurrent.futures
import contextlib
import json
import os
import signal
import subprocess
import types
import unittest

import confluent_kafka.admin
import kazoo.client
import paho.mqtt.client as paho
import pika
import pulsar

from tests.interop.listeners.test_pulsar_access import token
from tests.interop.support import teams
from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.protocol_clients import CLIENTS, PATIENCE_S, Message, Refused
from tests.interop.support.secured_brokers import SecuredBrokers
from tests.interop.support.servers import free_ports, program, wait_until

ROOT, OWNER = token({"sub": "root"}), token({"sub": "owner"})
TENANTS = ("many", "busy", "full", "inbox", "kept", "brief")
NONE = {"topics": -1, "connections": -1, "storedBytes": -1}
PROTOCOLS = ("pulsar", "kafka", "mqtt", "amqp")


class OneBroker(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        spaces = [f"{tenant}/space" for tenant in TENANTS[:-1]]
        config = [*teams.TOKENS, "numIOThreads=2"]
        cls.server = cls.enterClassContext(AllListeners(config, token=ROOT, namespaces=spaces))
        for tenant in TENANTS:
            cls.put_tenant("PUT", tenant)
        for space in spaces:
            cls.server.ask("PUT", f"namespaces/{space}")
            cls.server.open_topic(f"{space}/a")

    @classmethod
    def put_tenant(cls, method, tenant):
        cls.server.ask(method, f"tenants/{tenant}", {"adminRoles": ["owner"], "allowedClusters": ["standalone"]})

    def command(self, *words):
        return subprocess.check_output([program(), "admin", "--admin-url", self.server.http, "--token", ROOT, "tenants",
                                        *words], timeout=PATIENCE_S)

    def view(self, tenant):
        return self.server.ask("GET", f"tenants/{tenant}/limits")

    def status(self, method, path, body=None, role="owner"):
        return teams.request(self.server.http_port, method, f"/admin/v2/{path}", body, role)[0]

    def client(self, protocol, topic):
        return self.enterContext(CLIENTS[protocol](self.server, topic, OWNER))

    def test_only_a_superuser_changes_limits_and_they_last_as_long_as_the_tenant(self):
        self.command("set-limits", "brief", "--topics", "7", "--stored-bytes", "1K")
        self.command("set-limits", "brief", "--topics", "-1", "--connections", "3")
        self.assertEqual([self.status(method, "tenants/brief/limits", {"topics": 9}) for method in ("GET", "POST")],
                         [200, 401])
        for body in ({"topics": -2}, {"topics": "1"}, {"bytes": 1}, []):
            self.assertEqual(self.status("POST", "tenants/brief/limits", body, "root"), 400)
        self.put_tenant("POST", "brief")
        self.assertEqual(json.loads(self.command("get-limits", "brief"))["limits"],
                         {"topics": -1, "connections": 3, "storedBytes": 1024})
        self.server.ask("DELETE", "tenants/brief")
        self.assertEqual(self.status("GET", "tenants/brief/limits", role="root"), 404)
        self.put_tenant("PUT", "brief")
        self.assertEqual(self.view("brief")["limits"], NONE)

    # A refusal waits for a new count, which each request for the use brings about.
    def refusal(self, action, *arguments):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            result = pool.submit(action, *arguments)
            wait_until("the client has its answer", lambda: self.view("many") and result.done())
            return repr(result.exception())

    def test_topics(self):
        with CLIENTS["mqtt"](self.server, "many/space/b", OWNER) as device:
            device.send(Message(b""))  # creates the topic mqtt
        self.server.ask("DELETE", "persistent/many/space/mqtt/partitions?force=true")  # The next publish needs it.
        count = self.view("many")["used"]["topics"]
        self.server.ask("POST", "tenants/many/limits", {"topics": count + 3})
        self.assertEqual(self.status("PUT", "persistent/many/space/three/partitions", 3), 204)
        kafka = confluent_kafka.admin.AdminClient(self.client("kafka", "many/space/a")._settings())
        new_topic = confluent_kafka.admin.NewTopic("b", 1)
        amqp = self.client("amqp", "many/space/a")
        for action, word in ((lambda: self.server.ask("PUT", "persistent/many/space/b"), "412"),
                             (lambda: self.server.ask("POST", "persistent/many/space/three/partitions", 4), "412"),
                             (lambda: self.client("pulsar", "many/space/b").send(Message(b"")), "NotAllowed"),
                             (kafka.create_topics([new_topic])["b"].result, "tenant's limit"),
                             (lambda: self.client("mqtt", "many/space/b").send(Message(b"")), "Quota exceeded"),
                             (lambda: amqp.channel.queue_declare("b", durable=True), "tenant's limit")):
            self.assertIn(word, self.refusal(action))
        self.assertEqual(self.status("PUT", "persistent/many/space/a"), 409)
        for protocol in PROTOCOLS:
            self.client(protocol, "many/space/a").send(Message(b"", b"a/"))
        self.assertEqual(self.view("many")["used"]["topics"], count + 3)
        self.assertEqual(self.status("DELETE", "persistent/many/space/three/partitions"), 204)
        self.assertEqual(self.refusal(self.client("pulsar", "many/space/b").send, Message(b"")), "None")

    def test_connections(self):
        with CLIENTS["pulsar"](self.server, "busy/space/a", OWNER) as first:
            for number in range(4):  # on both loops
                first.client.create_producer(f"busy/space/{number}")
            self.server.ask("POST", "tenants/busy/limits", {"connections": 1})
            self.assertEqual(self.view("busy")["used"]["connections"], 1)
            for protocol, word in (("pulsar", "NotAllowed"), ("mqtt", "Quota exceeded"),
                                   ("amqp", "limit of connections"), ("websocket", "429")):
                with self.assertRaisesRegex(Refused, word):
                    self.client(protocol, "busy/space/a").send(Message(b""))
            kafka = self.client("kafka", "busy/space/a")
            reports = []
            kafka.producer.produce("a", b"", on_delivery=lambda error, _: reports.append(error))
            wait_until("Kafka's client is refused", lambda: "limit of connections" in self.server.whole_log())
            self.assertGreaterEqual(kafka.producer.flush(0), 1)  # it counts the client's error events, too
            self.assertEqual(reports, [])
            kafka.close()
            first.send(Message(b""))
            with CLIENTS["amqp"](self.server, "busy/space/a", ROOT) as operator:
                operator.send(Message(b""))
        for protocol in ("mqtt", "amqp", "websocket", "pulsar"):
            wait_until("no client is left", lambda: not self.view("busy")["used"]["connections"])
            with CLIENTS[protocol](self.server, "busy/space/a", OWNER) as client:
                client.send(Message(b""))

    def test_stored_bytes(self):
        self.server.ask("POST", "namespaces/full/space/deduplication", True)  # which keeps entries until a snapshot
        senders = [self.client(protocol, "full/space/a") for protocol in PROTOCOLS]
        for sender in senders:
            sender.send(Message(b"small", b"a/"))
        senders[3].channel.queue_declare("own", durable=True)
        self.server.ask("POST", "tenants/full/limits", {"storedBytes": 50000})
        bulk = self.client("pulsar", "full/space/bulk")
        bulk.subscribe()
        bulk.send(Message(os.urandom(60000)))
        stats = "persistent/full/space/a/stats"
        wait_until("the producers are sent away, but for MQTT's shard", lambda: self.view("full") and all(
            "own.mqtt/" in item["producerName"] for item in self.server.ask("GET", stats)["publishers"]))
        for sender, word in zip(senders, ("Quota", "POLICY_VIOLATION", "Quota exceeded", "Nack"), strict=True):
            with self.assertRaisesRegex(Refused, word):
                sender.send(Message(b"refused", b"a/"))
        with self.assertRaisesRegex(Refused, "Quota"):  # only the brokers' own health checks have no limits
            self.client("pulsar", "full/space/__healthcheck-a").send(Message(b"refused"))
        with self.assertRaises(pika.exceptions.NackError):
            senders[3].channel.basic_publish("", "own", b"refused")
        for protocol in ("pulsar", "kafka", "amqp"):
            reader = self.client(protocol, "full/space/a")
            reader.subscribe()
            self.assertEqual(reader.receive().payload, b"small")
        fed = self.client("amqp", "full/space/bulk")
        fed.subscribe("fed")
        self.assertEqual(len(fed.receive().payload), 60000)
        fed.channel.queue_delete("bulk-fed")
        self.assertEqual(len(bulk.receive().payload), 60000)
        wait_until("the consumed message is deleted", lambda: self.view("full")["used"]["storedBytes"] < 50000)
        for protocol in PROTOCOLS:
            self.client(protocol, "full/space/a").send(Message(b"again", b"a/"))

    def stored(self, tenant):
        return self.view(tenant)["used"]["storedBytes"]

    def fill_by_mqtt(self, tenant, **options):
        """Sends a message that fills the tenant's limit, and waits until only a shard has it."""
        self.client("amqp", f"{tenant}/space/a").channel.queue_delete("a")  # It would keep a copy.
        self.server.ask("POST", f"tenants/{tenant}/limits", {"storedBytes": 50000})
        sender = self.enterContext(CLIENTS["mqtt"](self.server, f"{tenant}/space/a", OWNER, **options))
        sender.send(Message(os.urandom(60000), b"a/large"))
        wait_until("the data topic is trimmed", lambda: self.view(tenant) and self.server.ask(
            "GET", f"persistent/{tenant}/space/a/stats")["storageSize"] < 1000)
        self.assertEqual(self.stored(tenant) // 10000, 6)
        for protocol in ("mqtt", "pulsar"):
            with self.assertRaisesRegex(Refused, "Quota"):
                self.client(protocol, f"{tenant}/space/a").send(Message(b"refused", b"a/"))
        return sender

    def await_room(self, tenant):
        wait_until("the tenant has room", lambda: self.stored(tenant) < 10000)
        self.client("mqtt", f"{tenant}/space/a").send(Message(b"again", b"a/"))

    def test_the_messages_of_an_offline_session_count_until_it_takes_them_or_ends(self):
        with CLIENTS["mqtt"](self.server, "inbox/space/a", OWNER) as device:
            device.subscribe("s")
        self.fill_by_mqtt("inbox")
        self.assertLess(self.stored("busy"), 10000)

        # MQTT 3.1.1 would be disconnected for a refused publish, before it has acknowledged anything.
        old = paho.Client(paho.CallbackAPIVersion.VERSION2, "a-s", clean_session=False, protocol=paho.MQTTv311)
        self.addCleanup(old._reset_sockets)
        old.username_pw_set("device", OWNER)
        old.connect("127.0.0.1", self.server.mqtt_ports["inbox/space"])
        old.manual_ack_set(True)
        arrived = []
        old.on_message = lambda _, __, message: arrived.append(message)
        repeated = old.publish("a/repeated", b"", 1)
        wait_until("the device is served", lambda: old.loop(0.02) or (repeated.is_published() and arrived))
        self.assertTrue(repeated.is_published())
        self.assertEqual(len(arrived[0].payload), 60000)
        old.ack(arrived[0].mid, 1)
        old.disconnect()
        self.await_room("inbox")

        self.fill_by_mqtt("inbox")
        session = "/admin/v3/mqtt/inbox/space/session?clientId=a-s"
        self.assertEqual(teams.request(self.server.http_port, "DELETE", session, None, "owner")[0], 204)
        self.await_room("inbox")

    def test_a_retained_message_counts_until_a_device_deletes_it(self):
        sender = self.fill_by_mqtt("kept", retain=True)

        self.server.ask("POST", "tenants/kept/limits", {"storedBytes": 20000})
        self.assertEqual(self.stored("kept") // 10000, 6)
        with self.assertRaisesRegex(Refused, "Quota exceeded"):  # beyond twice the limit
            sender.send(Message(b"", b"a/large"))
        waiting = self.client("mqtt", "kept/space/a")
        waiting.subscribe("waits")
        passing = self.client("mqtt", "kept/space/a")
        passing.producer.subscribe("a/#", 0)  # needs no copy in the session
        wait_until("the message comes at QoS 0", lambda: passing.producer.loop(0.02) or passing.arrived)
        self.assertEqual([len(message.payload) for message in passing.arrived], [60000])
        self.assertEqual(self.stored("kept") // 10000, 6)

        self.server.ask("POST", "tenants/kept/limits", {"storedBytes": 50000})
        self.assertEqual(len(waiting.receive().payload), 60000)
        wait_until("its copy is gone", lambda: self.stored("kept") < 70000)
        sender.send(Message(b"", b"a/large"))
        self.await_room("kept")

    def test_what_shards_have_stored_counts_after_a_crash(self):
        with AllListeners() as server:
            def stored():
                return server.ask("GET", "tenants/public/limits")["used"]["storedBytes"] // 10000

            with CLIENTS["mqtt"](server, "public/default/a") as device:
                device.subscribe()
            with CLIENTS["mqtt"](server, "public/default/a", retain=True) as sender:
                sender.send(Message(os.urandom(60000)))
            wait_until("topic, session and retained message count", lambda: stored() == 18)
            server.restart()
            wait_until("they count again", lambda: stored() == 18)


class TwoBrokers(unittest.TestCase):
    def test_the_use_of_both_brokers_and_of_unloaded_topics_counts(self):
        cluster = SecuredBrokers(self)
        first, second = cluster.add(), cluster.add()
        cluster.ask(first, "PUT", "tenants/shop",
                    {"adminRoles": ["owner"], "allowedClusters": cluster.ask(first, "GET", "clusters")})
        cluster.ask(first, "PUT", "namespaces/shop/space", {"bundles": {"numBundles": 1}})
        cluster.ask(first, "POST", "tenants/shop/limits", {"connections": 1, "storedBytes": 1000})

        def used(name):
            return [cluster.ask(broker, "GET", "tenants/shop/limits")["used"][name] for broker in (first, second)]

        with contextlib.closing(pulsar.Client(first.url, pulsar.AuthenticationToken(OWNER), PATIENCE_S,
                                              tls_trust_certs_file_path=cluster.authority,
                                              logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))) as client:
            client.subscribe("shop/space/a", "s")
            client.create_producer("shop/space/a").send(os.urandom(5000))
            wait_until("both know", lambda: used("connections") == [1, 1] and min(used("storedBytes")) > 5000)
            self.assertRaises(pulsar.ProducerBlockedQuotaExceededException, client.create_producer, "shop/space/b")
        cluster.ask(first, "PUT", "namespaces/shop/space/unload")
        wait_until("the client has left", lambda: used("connections") == [0, 0])
        self.assertEqual([count // 1000 for count in used("storedBytes")], [5, 5])

    def test_the_connections_of_a_killed_broker_stop_counting_before_its_session_ends(self):
        cluster = SecuredBrokers(self)

        def add(amqp_port):
            broker = cluster.add(f"amqpListeners=amqp://127.0.0.1:{amqp_port}")
            broker.amqp_port = amqp_port
            return broker

        judge, living, killed = (add(*free_ports(1)) for _ in range(3))
        clusters = cluster.ask(judge, "GET", "clusters")
        cluster.ask(judge, "PUT", "tenants/shop", {"adminRoles": ["owner"], "allowedClusters": clusters})
        cluster.ask(judge, "PUT", "namespaces/shop/space", {"bundles": {"numBundles": 1}})
        cluster.ask(judge, "POST", "tenants/shop/limits", {"connections": 3})

        def connect(broker):
            self.assertTrue(self.enterContext(CLIENTS["amqp"](broker, "shop/space/a", OWNER)).channel.is_open)

        def await_count(count):
            wait_until(f"{count} connections count",
                       lambda: cluster.ask(judge, "GET", "tenants/shop/limits")["used"]["connections"] == count)

        # The figures of the living broker are the older ones, so they would be stale first.
        connect(living)
        await_count(1)
        connect(killed)
        connect(killed)
        await_count(3)
        killed.end(signal.SIGKILL)
        await_count(1)
        connect(judge)
        self.assertIn(killed.name, cluster.ask(judge, "GET", f"brokers/{clusters[0]}"))

    def test_the_sessions_of_a_killed_broker_count_once_before_its_session_ends(self):
        cluster = SecuredBrokers(self)

        def add(mqtt_port):
            broker = cluster.add(f"mqttListeners=mqtt://127.0.0.1:{mqtt_port}/shop/space",
                                 "metadataStoreSessionTimeoutMillis=60000")
            broker.mqtt_ports = {"shop/space": mqtt_port}
            return broker

        def await_copies(broker):
            wait_until("topic and session count",
                       lambda: cluster.ask(broker, "GET", "tenants/shop/limits")["used"]["storedBytes"] // 10000 == 12)

        killed = add(*free_ports(1))
        clusters = cluster.ask(killed, "GET", "clusters")
        cluster.ask(killed, "PUT", "tenants/shop", {"adminRoles": ["owner"], "allowedClusters": clusters})
        cluster.ask(killed, "PUT", "namespaces/shop/space", {"bundles": {"numBundles": 1}})
        cluster.ask(killed, "POST", "tenants/shop/limits", {"storedBytes": 1000000})
        cluster.ask(killed, "POST", "namespaces/shop/space/retention",
                    {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1})
        with CLIENTS["mqtt"](killed, "shop/space/a", OWNER) as device:
            device.subscribe("s")
        with CLIENTS["mqtt"](killed, "shop/space/a", OWNER) as sender:
            sender.send(Message(os.urandom(60000)))
        judge = add(*free_ports(1))
        await_copies(judge)
        killed.end(signal.SIGKILL)
        session = "/admin/v3/mqtt/shop/space/session?clientId=a-s"
        wait_until("the shard has moved",
                   lambda: teams.request(judge.address.http_port, "GET", session, None, "owner")[0] == 200)
        await_copies(judge)
        metadata = kazoo.client.KazooClient(cluster.cluster.meta.hosts)
        self.addCleanup(metadata.close)
        self.addCleanup(metadata.stop)
        metadata.start()
        self.assertIn(killed.name, metadata.get_children("/loadbalance/geminga-tenants"))

    def test_a_standalone_and_a_second_broker_count_together(self):
        server = self.enterContext(AllListeners())
        metadata = types.SimpleNamespace(meta=types.SimpleNamespace(hosts=server.meta))
        second = Broker(metadata, Address(), ["clusterName=standalone"])
        self.addCleanup(second.close)
        second.start()
        server.ask("POST", "tenants/public/limits", {"connections": 5})
        self.assertTrue(self.enterContext(CLIENTS["amqp"](server, "public/default/a")).channel.is_open)
        wait_until("the second broker counts the standalone's connection",
                   lambda: second.address.ask("GET", "tenants/public/limits")["used"]["connections"] == 1)
