"""Frames, ApiVersions, limits and settings of Kafka's listener, with requests that are made by hand."""

import contextlib
import re
import socket
import struct
import subprocess
import tempfile
import unittest
from pathlib import Path

from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.servers import ROOT, START_TIMEOUT_S, program

METADATA, SASL_HANDSHAKE, API_VERSIONS = 3, 17, 18
UNSUPPORTED_VERSION = 35


def framed(data):
    return struct.pack(">i", len(data)) + data


def request(key, version, number=1, body=b""):
    return framed(struct.pack(">hhih", key, version, number, -1) + body)


class Wire:
    def __init__(self, test, port):
        self.socket = test.enterContext(socket.create_connection(("127.0.0.1", port), START_TIMEOUT_S))
        self.input = test.enterContext(self.socket.makefile("rb"))

    def ask(self, data=b""):
        """Returns the next frame, or None if the broker closes the connection."""
        with contextlib.suppress(ConnectionError):
            self.socket.sendall(data)
            if length := self.input.read(4):
                return self.input.read(*struct.unpack(">i", length))
        return None

    def log_in(self, user, token):
        self.ask(request(SASL_HANDSHAKE, 0, body=b"\0\5PLAIN"))
        self.ask(framed(f"\0{user}\0token:{token}".encode()))


class ConnectionsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(KafkaStandalone())

    def ask(self, data):
        return Wire(self, self.server.kafka_port).ask(data)

    def test_the_manual_lists_exactly_the_offered_versions(self):
        offered = set(struct.iter_unpack(">hhh", self.ask(request(API_VERSIONS, 0))[10:]))
        listed = re.findall(r"[A-Z]\w+ \((\d+)\) (\d+)(?:–(\d+))?", (ROOT / "docs/kafka.md").read_text())
        self.assertEqual({(int(key), int(low), int(high or low)) for key, low, high in listed}, offered)

    def test_a_future_version_of_api_versions_learns_the_range(self):
        answer = self.ask(request(API_VERSIONS, 99, 7, b"anything"))
        self.assertEqual(struct.unpack(">ihihhh", answer), (7, UNSUPPORTED_VERSION, 1, API_VERSIONS, 0, 4))

    def test_answers_keep_the_order_of_their_requests(self):
        wire = Wire(self, self.server.kafka_port)
        all_topics = struct.pack(">i", -1)
        wire.socket.sendall(b"".join(request(METADATA, 1, i, all_topics) + request(API_VERSIONS, 0, i + 1)
                                     for i in range(0, 600, 2)))
        self.assertEqual([int.from_bytes(wire.ask()[:4]) for _ in range(600)], list(range(600)))

    def test_what_cannot_be_understood_closes_only_its_connection(self):
        other = Wire(self, self.server.kafka_port)
        for data in (framed(b""), framed(b"\0"), request(-1, 0), request(27, 1), request(METADATA, 99),
                     request(METADATA, 1, body=b"\x7f\xff\xff\xff"), b"GET / HTTP/1.1\r\n\r\n", b"\xff" * 8):
            with self.subTest(data=data):
                self.assertIsNone(self.ask(data))
        self.assertTrue(other.ask(request(API_VERSIONS, 0)))


class LimitsTest(unittest.TestCase):
    def test_an_idle_connection_is_closed(self):
        server = self.enterContext(KafkaStandalone(["connectionMaxIdleMs=100"]))
        self.assertIsNone(Wire(self, server.kafka_port).ask())


class SettingsTest(unittest.TestCase):
    def test_settings_that_cannot_work_are_named(self):
        file = Path(self.enterContext(tempfile.TemporaryDirectory()), "broker.conf")
        for lines, said in (("localhost:9092", "NAME://HOST:PORT"),
                            ("SASL_PLAINTEXT://:9092", "authenticationEnabled"), ("OUT://:9092", "kafkaProtocolMap"),
                            ("PLAINTEXT://:9092\nkafkaAdvertisedListeners=SSL://a:1", "has no listener SSL"),
                            ("PLAINTEXT://:9092\nsaslAllowedMechanisms=GSSAPI", "GSSAPI"),
                            ("PLAINTEXT://:9092\nkafkaNamespace=a/b", "kafkaNamespace")):
            with self.subTest(lines):
                file.write_text(f"clusterName=c\nmetadataStoreUrl=zk:127.0.0.1:1\nkafkaListeners={lines}\n")
                run = subprocess.run([program(), "config", "check", "broker", file], capture_output=True, text=True)
                self.assertNotEqual(run.returncode, 0)
                self.assertIn(said, run.stdout + run.stderr)


if __name__ == "__main__":
    unittest.main()
