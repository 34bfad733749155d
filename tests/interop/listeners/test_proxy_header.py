"""The PROXY protocol on a broker's ports, with one loop and with several: docs/networking.md, "Load balancers"."""

import contextlib
import itertools
import json
import signal
import socket
import ssl
import struct
import subprocess
import tempfile
import unittest
import urllib.request
import uuid
from pathlib import Path

from tests.interop.listeners.test_pulsar_python import Standalone
from tests.interop.support.certificates import Certificates
from tests.interop.support.pulsar_wire import CONNECT, frame, read_command
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program, wait_until

CONNECTED, PRODUCER, ERROR, PRODUCER_SUCCESS = 3, 5, 14, 17
SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"
HEALTH_CHECK = SIGNATURE + b"\x20\0\0\0"
BALANCER, STRANGER, INNER_PROXY = "127.0.0.1", "127.0.0.2", "10.9.0.1"
PER_ADDRESS_MAX = 20


def text_header(source):
    family, destination = ("TCP6", "::1") if ":" in source else ("TCP4", "127.0.0.1")
    return f"PROXY {family} {source} {destination} 4711 6650\r\n".encode()


def binary_header(source, extensions=b""):
    family, kind = (socket.AF_INET6, 0x21) if ":" in source else (socket.AF_INET, 0x11)
    rest = 2 * socket.inet_pton(family, source) + struct.pack(">HH", 4711, 6650) + extensions
    return SIGNATURE + struct.pack(">BBH", 0x21, kind, len(rest)) + rest


class OneLoop(unittest.TestCase):
    loops = 1

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory(prefix="certificates-")
        cls.addClassCleanup(folder.cleanup)
        cls.certificates = Certificates(folder.name)
        cls.tls_port, cls.https_port, cls.registry_port, cls.management_port = free_ports(4)
        cls.server = Standalone([
            f"numIOThreads={cls.loops}", "haProxyProtocolEnabled=true", "webServiceHaProxyProtocolEnabled=true",
            "webServiceTrustXForwardedFor=true", f"geminga.trustedProxyNetworks={BALANCER},10.9.0.0/16",
            f"brokerMaxConnectionsPerIp={PER_ADDRESS_MAX}", f"brokerServicePortTls={cls.tls_port}",
            f"webServicePortTls={cls.https_port}", f"tlsKeyFilePath={cls.certificates.path('server.key')}",
            "kafkaListeners=PLAINTEXT://127.0.0.1:0", f"geminga.schemaRegistryPort={cls.registry_port}",
            "amqpListeners=amqp://127.0.0.1:0", f"amqpAdminPort={cls.management_port}",
            f"tlsCertificateFilePath={cls.certificates.path('server.pem')}"])
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.server.start()

    @classmethod
    def tearDownClass(cls):
        status = cls.server.end(signal.SIGTERM)
        assert status == 0, f"standalone ended with {status}"

    def dial(self, header=b"", port=None, source=BALANCER):
        peer = socket.create_connection(("127.0.0.1", port or self.server.port), START_TIMEOUT_S, (source, 0))
        self.addCleanup(peer.close)
        peer.sendall(header)
        return peer

    def dial_tls(self, outer=b"", inner=b"", port=None):
        context = ssl.create_default_context(cafile=self.certificates.path("ca.pem"))
        peer = context.wrap_socket(self.dial(outer, port or self.tls_port), server_hostname="localhost")
        self.addCleanup(peer.close)
        peer.sendall(inner)
        return peer

    def address_seen(self, peer):
        """The address that the statistics show for a producer of this connection."""
        topic = f"public/default/{uuid.uuid4()}"
        peer.sendall(CONNECT + frame(PRODUCER, f1=f"persistent://{topic}".encode(), f2=1, f3=1))
        read_command(peer, PRODUCER_SUCCESS)
        url = f"http://127.0.0.1:{self.server.http_port}/admin/v2/persistent/{topic}/stats"
        with urllib.request.urlopen(url, timeout=START_TIMEOUT_S) as answer:
            return json.load(answer)["publishers"][0]["address"].removeprefix("/")

    def wait_for_log(self, text):
        wait_until(text, lambda: text in Path(self.server.folder.name, "log").read_text(errors="replace"))

    def assert_closed(self, peer):
        with self.assertRaises((EOFError, OSError)) as caught:
            peer.sendall(CONNECT)
            read_command(peer, CONNECTED)
        self.assertNotIsInstance(caught.exception, TimeoutError)

    def test_both_versions_name_the_client(self):
        for header in (text_header, binary_header):
            self.assertEqual(self.address_seen(self.dial(header("192.0.2.7"))), "192.0.2.7:4711")
            self.assertEqual(self.address_seen(self.dial(header("2001:db8::7"))), "[2001:db8::7]:4711")

    def test_a_header_may_arrive_in_pieces_and_have_long_extensions(self):
        peer = self.dial()
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        header = binary_header("192.0.2.8", b"\x04" + struct.pack(">H", 60000) + bytes(60000))
        for at in range(40):
            peer.sendall(header[at:at + 1])
        peer.sendall(header[40:])
        self.assertEqual(self.address_seen(peer), "192.0.2.8:4711")

    def test_without_a_named_client_the_address_is_that_of_the_socket(self):
        for peer in (self.dial(), self.dial(HEALTH_CHECK), self.dial(b"PROXY UNKNOWN\r\n"), self.dial_tls(),
                     self.dial(source=STRANGER)):
            self.assertEqual(self.address_seen(peer), "{}:{}".format(*peer.getsockname()))

    def test_a_header_is_read_before_tls_and_within_it(self):
        client = "192.0.2.9"
        for outer, inner in ((binary_header(client), b""), (b"", text_header(client)),
                             (binary_header(INNER_PROXY), text_header(client))):
            self.assertEqual(self.address_seen(self.dial_tls(outer, inner)), f"{client}:4711")

    def test_a_forged_header_closes_the_connection(self):
        self.assert_closed(self.dial(text_header(BALANCER), source=STRANGER))
        self.wait_for_log(f"PROXY header refused: its sender is not in geminga.trustedProxyNetworks peer={STRANGER}")
        for outer in (binary_header("192.0.2.10"), b"PROXY UNKNOWN\r\n"):
            self.assert_closed(self.dial_tls(outer, text_header(BALANCER)))
        self.assert_closed(self.dial(binary_header("192.0.2.10") + text_header(BALANCER)))

    def test_a_malformed_header_closes_the_connection(self):
        self.assert_closed(self.dial(b"PROXY TCP4 192.0.2.1\r\n"))
        self.wait_for_log("connection closed for an invalid PROXY header")

    def test_the_limit_for_an_address_counts_the_named_client(self):
        def connect(source):
            peer = self.dial(binary_header(source) + CONNECT)
            read_command(peer, CONNECTED)

        for _ in range(PER_ADDRESS_MAX):
            connect("192.0.2.11")
        for peer in (self.dial(text_header("192.0.2.11")), self.dial_tls(binary_header("::ffff:192.0.2.11"))):
            self.assertIn(b"maximum number of connections on address", read_command(peer, ERROR)[3][0])
        connect("192.0.2.12")

    def http_status(self, peer, request):
        peer.sendall(f"{request}\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n".encode())
        with contextlib.suppress(ConnectionError), peer.makefile("rb") as answer:
            return int((answer.readline() or b"closed 0").split()[1])
        return 0

    def test_http_ports_read_the_header(self):
        request, port = "GET /admin/v2/clusters HTTP/1.1", self.server.http_port
        for peer in (self.dial(port=port), self.dial(text_header("192.0.2.1"), port),
                     self.dial_tls(binary_header("192.0.2.1"), port=self.https_port)):
            self.assertEqual(self.http_status(peer, request), 200)
        self.assertEqual(self.http_status(self.dial(text_header("192.0.2.1"), port, STRANGER), request), 0)

    def test_the_http_ports_of_other_protocols_read_the_header(self):
        for path, port in (("/subjects", self.registry_port), ("/api/overview", self.management_port)):
            with self.subTest(path):
                request, header = f"GET {path} HTTP/1.1", text_header("192.0.2.1")
                self.assertEqual(self.http_status(self.dial(port=port), request), 200)
                self.assertEqual(self.http_status(self.dial(header, port), request), 200)
                self.assertEqual(self.http_status(self.dial(header, port, STRANGER), request), 0)

    def test_a_header_never_makes_a_request_local(self):
        """Only programs on the bookie's computer may change it."""
        request, port = "PUT /api/v1/bookie/gc HTTP/1.1", self.server.http_port
        self.assertEqual(self.http_status(self.dial(port=port), request), 200)
        for header in (text_header("127.0.0.1"), binary_header("::1"), HEALTH_CHECK, b"PROXY UNKNOWN\r\n"):
            self.assertEqual(self.http_status(self.dial(header, port), request), 403, header)
            self.assertEqual(self.http_status(self.dial_tls(header, port=self.https_port), request), 403, header)


class SeveralLoops(OneLoop):
    loops = 3


class Settings(unittest.TestCase):
    def test_invalid_settings_are_refused_with_their_key(self):
        listeners = "advertisedListeners=in:pulsar://a:1,out:pulsar://b:2"
        for line, text in (("geminga.trustedProxyNetworks=10.0.0.0/33", "'10.0.0.0/33' is no IP address"),
                           ("bindAddresses=0.0.0.0:6652", "is not name:pulsar://host:port"),
                           ("bindAddresses=far:pulsar://0.0.0.0:6652", "not in advertisedListeners"),
                           ("bindAddresses=in:pulsar://[::]:7,out:http://0.0.0.0:7", "address of another entry"),
                           ("bindAddresses=out:pulsar+ssl://0.0.0.0:6652", "certificate")):
            with self.subTest(line), tempfile.NamedTemporaryFile("w") as file:
                file.write(f"clusterName=c\nmetadataStoreUrl=zk:127.0.0.1:1\n{listeners}\n{line}\n")
                file.flush()
                done = subprocess.run([program(), "config", "check", "broker", file.name],
                                      capture_output=True, text=True, check=False)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(line.split("=")[0], done.stderr)
                self.assertIn(text, done.stderr)

    def test_no_server_reads_the_addresses_of_clients_without_a_list_of_senders(self):
        keys = ("haProxyProtocolEnabled", "webServiceHaProxyProtocolEnabled", "webServiceTrustXForwardedFor")
        urls = "brokerServiceURL=pulsar://127.0.0.1:1\nbrokerWebServiceURL=http://127.0.0.1:1\n"
        for role, lines, own_keys in (
                ("broker", "clusterName=c\nmetadataStoreUrl=zk:127.0.0.1:1\n", keys), ("standalone", "", keys),
                ("proxy", urls, keys),
                ("mqtt-front", "brokerServiceURL=pulsar://127.0.0.1:1\nmqttListeners=mqtt://:1883\n", keys[:1])):
            for key, senders in itertools.product(own_keys, ("", BALANCER)):
                with self.subTest(role, key=key, senders=senders), tempfile.NamedTemporaryFile("w") as file:
                    file.write(f"{lines}{key}=true\ngeminga.trustedProxyNetworks={senders}\n")
                    file.flush()
                    done = subprocess.run([program(), "config", "check", role, file.name],
                                          capture_output=True, text=True, check=False)
                    self.assertEqual(done.returncode == 0, senders == BALANCER, done.stderr)
                    self.assertEqual("geminga.trustedProxyNetworks" in done.stderr, senders != BALANCER)


if __name__ == "__main__":
    unittest.main()
