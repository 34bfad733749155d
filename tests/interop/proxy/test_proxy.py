"""`geminga proxy` in front of `geminga standalone`, with Pulsar's Python client, and its configuration."""

import base64
import json
import os
import re
import signal
import subprocess
import tempfile
import unittest
import uuid

import pulsar
import websocket

from tests.interop.listeners.test_pulsar_python import PATIENCE_MS, Standalone
from tests.interop.support.proxies import CONNECTED, PING, PONG, PRODUCER, PRODUCER_SUCCESS, Peer, Proxy, started
from tests.interop.support.servers import ROOT, START_TIMEOUT_S, program, wait_until


def client_of(case, url, **options):
    client = pulsar.Client(url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error),
                           operation_timeout_seconds=START_TIMEOUT_S, **options)
    case.addCleanup(client.close)
    return client


def round_trip(case, client, topic, payload=b"through the proxy"):
    consumer = client.subscribe(topic, "s")
    client.create_producer(topic).send(payload)
    message = consumer.receive(PATIENCE_MS)
    consumer.acknowledge(message)
    consumer.close()
    case.assertEqual(message.data(), payload)


class ProxyTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = Standalone()
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.server.start()
        cls.addClassCleanup(cls.server.end, signal.SIGTERM)
        cls.proxy = cls.proxy_with(cls, "webSocketServiceEnabled=true")

    @classmethod
    def proxy_with(cls, owner, *config):
        # The service URL has another name than the one in lookups, as a load balancer would.
        return started(owner, Proxy(f"pulsar://localhost:{cls.server.port}",
                                    f"http://127.0.0.1:{cls.server.http_port}", config))

    def setUp(self):
        self.name = f"t-{uuid.uuid4().hex[:8]}"
        self.topic = f"persistent://public/default/{self.name}"

    def test_messages_of_every_size_pass_through_a_tunnel(self):
        before = self.proxy.metric("binary_bytes_total")
        client = client_of(self, self.proxy.url)
        for size in (1, 70000, 5000000):
            round_trip(self, client, self.topic, os.urandom(size))
        self.assertGreater(self.proxy.metric("binary_bytes_total") - before, 10000000)
        self.assertGreater(self.proxy.metric("lookup_requests_total"), 0)
        self.assertIn(f"127.0.0.1:{self.server.port}", [tunnel["brokerAddress"] for tunnel in self.proxy.tunnels()])

    def test_partitions_patterns_and_schemas_are_looked_up(self):
        status = self.proxy.ask("PUT", f"/admin/v2/persistent/public/default/{self.name}/partitions", "3",
                                {"Content-Type": "application/json"})[0]
        self.assertEqual(status, 204)
        client = client_of(self, self.proxy.url)
        self.assertEqual(len(client.get_topic_partitions(self.topic)), 3)

        class Point(pulsar.schema.Record):
            x = pulsar.schema.Integer()
        schema = pulsar.schema.AvroSchema(Point)
        producer = client.create_producer(self.topic, schema=schema)
        consumer = client.subscribe(re.compile(f"{self.topic}.*"), "s", schema=schema)
        producer.send(Point(x=7))
        self.assertEqual(consumer.receive(PATIENCE_MS).value().x, 7)
        self.assertGreater(self.proxy.metric("get_topics_of_namespace_requests_total"), 0)

    def test_a_new_proxy_asks_the_cluster_whether_a_target_is_a_broker(self):
        proxy = self.proxy_with(self)
        peer = Peer.dial(self, proxy.port)
        self.assertEqual(peer.connect(f"127.0.0.1:{self.server.port}")[0], CONNECTED)
        self.assertEqual(len(proxy.tunnels()), 1)

    def test_an_empty_target_leads_to_any_broker(self):
        peer = Peer.dial(self, self.proxy.port)
        self.assertEqual(peer.connect("")[0], CONNECTED)
        peer.send(PRODUCER, f1=self.topic.encode(), f2=1, f3=5)
        self.assertEqual(peer.receive()[0], PRODUCER_SUCCESS)

    def test_a_client_continues_after_the_proxy_was_stopped_or_killed(self):
        proxy = self.proxy_with(self)
        client = client_of(self, proxy.url)
        consumer = client.subscribe(self.topic, "s")
        producer = client.create_producer(self.topic, send_timeout_millis=0)
        for number, status in ((signal.SIGTERM, 0), (signal.SIGKILL, -signal.SIGKILL)):
            self.assertEqual(proxy.end(number), status)
            proxy.start()
            producer.send(number.name.encode())
        received = set()
        while len(received) < 2:
            received.add(consumer.receive(PATIENCE_MS).data())

    def test_the_broker_learns_the_address_of_the_client_from_a_proxy_header(self):
        reads_headers = ["haProxyProtocolEnabled=true", "geminga.trustedProxyNetworks=127.0.0.1"]
        server = Standalone(reads_headers)
        self.addCleanup(server.folder.cleanup)
        server.start()
        self.addCleanup(server.end, signal.SIGTERM)
        proxy = started(self, Proxy(server.url, f"http://127.0.0.1:{server.http_port}",
                                    [*reads_headers, "maxConcurrentInboundConnectionsPerIp=1"]))
        for address in ("192.0.2.7", "192.0.2.8"):
            peer = Peer.dial(self, proxy.port)
            peer.sock.sendall(f"PROXY TCP4 {address} 127.0.0.1 4711 6650\r\n".encode())
            self.assertEqual(peer.connect(f"127.0.0.1:{server.port}")[0], CONNECTED)
            peer.send(PRODUCER, f1=self.topic.encode(), f2=1, f3=5)
            self.assertEqual(peer.receive()[0], PRODUCER_SUCCESS)
        stats = json.loads(proxy.ask("GET", f"/admin/v2/persistent/public/default/{self.name}/stats")[2])
        self.assertEqual(sorted(publisher["address"].lstrip("/") for publisher in stats["publishers"]),
                         ["192.0.2.7:4711", "192.0.2.8:4711"])

    def test_websockets_pass(self):
        def connect(kind, rest=""):
            sock = websocket.create_connection(
                f"ws://127.0.0.1:{self.proxy.http_port}/ws/v2/{kind}/persistent/public/default/{self.name}{rest}",
                timeout=START_TIMEOUT_S, suppress_origin=True)
            self.addCleanup(sock.close)
            return sock
        consumer, producer = connect("consumer", "/s"), connect("producer")
        payload = base64.b64encode(os.urandom(500000)).decode()
        producer.send(json.dumps({"payload": payload}))
        self.assertEqual(json.loads(producer.recv())["result"], "ok")
        self.assertEqual(json.loads(consumer.recv())["payload"], payload)
        self.assertEqual(self.proxy_with(self).ask("GET", "/ws/v2/producer/persistent/public/default/t")[0], 404)

    def test_connections_are_limited_in_total_and_for_each_address(self):
        proxy = self.proxy_with(self, "maxConcurrentInboundConnections=3", "maxConcurrentInboundConnectionsPerIp=2")

        def is_admitted(source):
            peer = Peer.dial(self, proxy.port, source)
            try:
                return peer if peer.connect()[0] == CONNECTED else None
            except ConnectionError:
                return None
        first = is_admitted("127.0.0.1")
        self.assertTrue(first and is_admitted("127.0.0.1"))
        self.assertFalse(is_admitted("127.0.0.1"))
        wait_until("the refused connection is gone", lambda: proxy.metric("active_connections") == 2)
        self.assertTrue(is_admitted("127.0.0.2"))
        self.assertFalse(is_admitted("127.0.0.3"))
        self.assertEqual(proxy.metric("rejected_connections_total"), 2)
        first.send(PING)
        self.assertEqual(first.receive()[0], PONG)
        first.sock.close()
        wait_until("the place is free again", lambda: is_admitted("127.0.0.1"))

    def test_the_status_follows_its_file(self):
        self.assertEqual(self.proxy.ask("GET", "/status.html")[::2], (200, b"OK"))
        with tempfile.NamedTemporaryFile() as file:
            proxy = self.proxy_with(self, f"statusFilePath={file.name}", "enableProxyStatsEndpoints=false")
            self.assertEqual(proxy.ask("GET", "/status.html")[0], 200)
        self.assertEqual(proxy.ask("GET", "/status.html")[0], 404)
        self.assertEqual(proxy.ask("GET", "/metrics")[0], 404)


class ConfigTest(unittest.TestCase):
    URLS = ("brokerServiceURL=pulsar://broker:6650", "brokerWebServiceURL=http://broker:8080")

    def check(self, *lines, environment=None):
        with tempfile.NamedTemporaryFile("w") as file:
            file.write("".join(f"{line}\n" for line in lines))
            file.flush()
            return subprocess.run([program(), "config", "check", "proxy", file.name], capture_output=True, text=True,
                                  check=False, env=environment or {})

    def test_every_key_of_pulsars_proxy_is_known_and_its_default_is_silent(self):
        lines = (ROOT / "tests/interop/proxy/keys.txt").read_text().splitlines()
        done = self.check(*lines, environment=dict(url.split("=") for url in self.URLS))
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_the_variables_of_the_official_chart_and_the_sample_file_are_accepted(self):
        variables = dict(url.split("=") for url in self.URLS) | {
            "clusterName": "pulsar", "statusFilePath": "/pulsar/logs/status", "webServicePort": "8080",
            "servicePort": "6650", "httpNumThreads": "8", "PULSAR_MEM": "-Xms64m", "authenticationEnabled": "true",
            "authorizationEnabled": "false", "forwardAuthorizationCredentials": "true", "superUserRoles": "a,b",
            "authenticationProviders": "org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
            "tokenSecretKey": "data:;base64," + base64.b64encode(bytes(32)).decode(),
            "brokerClientAuthenticationPlugin": "org.apache.pulsar.client.impl.auth.AuthenticationToken",
            "brokerClientAuthenticationParameters": "token:a.b.c", "PULSAR_PREFIX_authenticateMetricsEndpoint": "false",
            "PULSAR_PREFIX_httpReverseProxy.ui.path": "/ui", "PULSAR_PREFIX_httpReverseProxy.ui.proxyTo": "http://ui"}
        done = self.check(environment=variables)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertIn("authenticateMetricsEndpoint=false", done.stdout)
        self.assertEqual(self.check((ROOT / "packaging/conf/proxy.conf").read_text()).returncode, 0)

    def test_what_cannot_work_is_refused_by_name(self):
        for *lines, name in (
                ("brokerServiceURL=", "metadataStoreUrl=zk:zk:2181", "brokerServiceURL is missing"),
                ("authorizationEnabled=true", "authorizationEnabled=true is not supported"),
                ("tlsEnabledWithBroker=true", "brokerServiceURLTLS is missing"),
                ("brokerServiceURL=http://broker", "is not pulsar://HOST:PORT"),
                ("brokerWebServiceURL=broker:8080", "is not http://HOST:PORT"),
                ("servicePortTls=6651", "need tlsCertificateFilePath"),
                ("servicePort=8080", "servicePort and webServicePort are both 8080"),
                ("brokerProxyAllowedIPAddresses=10.0.0.0/33", "brokerProxyAllowedIPAddresses"),
                ("brokerProxyAllowedTargetPorts=66x", "brokerProxyAllowedTargetPorts"),
                ("brokerProxyAllowedHostName=a", "nearly brokerProxyAllowedHostNames"),
                ("brokerClientAuthenticationPlugin=org.example.Kerberos", "brokerClientAuthenticationPlugin"),
                ("httpReverseProxy.ui.path=/ui", "needs both"),
                ('proxyHttpResponseHeadersJson={"Content-Length": "1"}', "cannot be set")):
            done = self.check(*self.URLS, *lines)
            self.assertEqual(done.returncode, 1, lines)
            self.assertIn(name, done.stderr)


if __name__ == "__main__":
    unittest.main()
