"""`geminga perf mqtt` against the broker, and against a server of the test that breaks its promises."""

import json
import signal
import socket
import subprocess
import tempfile
import unittest

from tests.interop.support import mqtt_wire as wire
from tests.interop.support.certificates import Certificates
from tests.interop.support.mqtt_servers import MqttCase, MqttStandalone, mosquitto_differs
from tests.interop.support.servers import free_ports, program


class Load:
    def __init__(self, test, port, flags, scheme="mqtt"):
        self.process = test.enterContext(subprocess.Popen(
            [program(), "perf", "mqtt", "-u", f"{scheme}://127.0.0.1:{port}", "--json", *flags.split()],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        test.addCleanup(self.process.kill)

    def counts(self, status=0):
        """Waits for the end. Returns the counts that are not 0, except that of retries."""
        output, self.errors = self.process.communicate(timeout=wire.PATIENCE_S)
        assert self.process.returncode == status, f"exit status {self.process.returncode}: {output}{self.errors}"
        self.whole = json.loads(output.splitlines()[-1]) if output else {}
        counts = {key: value["count"] if isinstance(value, dict) else value for key, value in self.whole.items()}
        return {key: count for key, count in counts.items() if count and key not in ("kind", "retries")}


class RealServer(MqttCase):
    def load(self, flags):
        return Load(self, self.server.mqtt_port, f"{flags} --prefix {self.topic}")

    def test_each_subscriber_gets_the_messages_of_its_group(self):
        for flags in ("-q 0 --protocol 3.1 --max-ahead 5", "-q 1 --persistent", "-q 2 --protocol 5 -o 1000"):
            load = self.load(f"--publishers 3 --subscribers 4 --groups 2 -r 0 -m 600 {flags}")
            self.assertEqual(load.counts(), {"connected": 7, "published": 600, "received": 1200})

    def test_a_shared_subscription_gets_each_message_once(self):
        self.assertEqual(self.load("--subscribers 3 --shared -r 0 -m 100").counts(),
                         {"connected": 4, "published": 100, "received": 100})

    def test_qos_0_goes_on_when_the_socket_has_room(self):
        self.assertEqual(self.load("-q 0 -r 0 -m 50 -s 50K").counts(), {"connected": 1, "published": 50})

    def test_the_rate_is_not_exceeded(self):
        load = self.load("-r 200 -m 21")
        self.assertEqual(load.counts()["published"], 21)
        self.assertGreaterEqual(load.whole["published"]["seconds"], 0.1)

    def test_stored_sessions_return_for_their_messages(self):
        self.assertEqual(self.load("sessions --devices 50 --wave 7").counts(), {"connected": 50})
        self.assertEqual(self.load("fill --devices 50 --publishers 3 -m 4 -r 0").counts()["published"], 200)
        self.assertEqual(self.load("return --devices 51 -m 4").counts(status=1),
                         {"connected": 51, "resumed": 50, "received": 200, "lost": 4})

    def test_idle_devices_stay_until_an_interrupt(self):
        load = self.load("idle --devices 20 --subscribers 5 --report-interval 1000")
        self.assertEqual(json.loads(load.process.stdout.readline())["kind"], "connected")
        load.process.send_signal(signal.SIGINT)
        self.assertEqual(load.counts(), {"connected": 20})

    @mosquitto_differs("the test starts Geminga")
    def test_tls_checks_the_certificate(self):
        files, (port,) = Certificates(self.enterContext(tempfile.TemporaryDirectory())), free_ports(1)
        self.enterContext(MqttStandalone([
            f"mqttListeners=mqtt+ssl://127.0.0.1:{port}", f"tlsCertificateFilePath={files.path('server.pem')}",
            f"tlsKeyFilePath={files.path('server.key')}"], listens=False))
        for authority, status, counts in (("ca.pem", 0, {"connected": 1, "published": 1}), ("other.pem", 1, {})):
            load = Load(self, port, f"-m 1 --trust-cert-file {files.path(authority)}", "mqtt+ssl")
            self.assertEqual(load.counts(status), counts)


def take(stream):
    """Reads a packet of less than 130 bytes."""
    head = stream.read(2)
    return head + stream.read(head[1])


class FaultyServer(unittest.TestCase):
    def setUp(self):
        self.listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.listener.settimeout(wire.PATIENCE_S)
        self.port = self.listener.getsockname()[1]

    def accept(self, code=0):
        sock, (self.source, _) = self.listener.accept()
        self.enterContext(sock).settimeout(wire.PATIENCE_S)
        stream = self.enterContext(sock.makefile("rb"))
        self.connect = take(stream)
        sock.sendall(wire.packet(wire.CONNACK, bytes([0, code])))
        return sock, stream

    def test_lost_and_repeated_messages_are_counted(self):
        load = Load(self, self.port, "--subscribers 1 --wave 1 -r 0 -m 4 -s 30 --timeout 2")
        (publisher, published), (subscriber, subscribed) = self.accept(), self.accept()
        subscriber.sendall(wire.packet(wire.SUBACK, take(subscribed)[2:4] + b"\1"))
        messages = [take(published) for _ in range(4)]
        publisher.sendall(b"".join(wire.ack_packet(wire.PUBACK, wire.decode(4, each).packet_id) for each in messages))
        subscriber.sendall(b"".join(messages[at] for at in (0, 3, 0, 2, 3)))
        self.assertEqual(take(published), wire.packet(wire.DISCONNECT))
        for sock in (publisher, subscriber):
            sock.shutdown(socket.SHUT_WR)
        self.assertEqual(load.counts(1), {"connected": 2, "published": 4, "received": 3, "lost": 1, "repeated": 2})

    def test_an_unavailable_server_is_asked_again_and_a_refusal_is_final(self):
        load = Load(self, self.port, "--username name --password secret --source-addresses 127.0.0.2")
        self.accept(code=3)
        self.accept(code=5)
        self.assertEqual(self.connect, wire.connect_packet(4, "perf-p0", True, 60, None, "name", "secret"))
        self.assertEqual((self.source, load.counts(1)), ("127.0.0.2", {}))
        self.assertIn("was refused: not authorized", load.errors)

    def test_a_closed_port_is_reported(self):
        load = Load(self, free_ports(1)[0], "idle")
        load.counts(1)
        self.assertRegex(load.errors, r"\A[^\n]*could not connect[^\n]*\n\Z")

    def test_bad_flags_are_explained(self):
        for flags, text in (("walk", "expected one of"), ("fill", "--num-messages"), ("--prefix a/#", "--prefix"),
                            ("--source-addresses here", "no IP address"), ("-q 3", "qos"), ("-s 1", "size"),
                            ("--publishers 9000 --subscribers 9000", "--groups")):
            load = Load(self, self.port, flags)
            load.counts(2)
            self.assertIn(text, load.errors)
