"""MQTT over WebSocket, logins, and the answers to what a client may not do."""

import signal
import unittest

import websocket

from tests.interop.listeners.test_pulsar_access import token
from tests.interop.support import mqtt_wire as wire
from tests.interop.support.mqtt_admin import GUARDED, Operator
from tests.interop.support.mqtt_servers import MqttCase, MqttStandalone, mosquitto_differs
from tests.interop.support.mqtt_wire import AUTH, Will, unique
from tests.interop.support.servers import free_ports

ADMIN, STRANGER, FORGED = token({"sub": "admin"}), token({"sub": "stranger"}), token({"sub": "admin"}, bytes(32))
BAD_LOGIN, NOT_AUTHORIZED, REAUTHENTICATE = 0x86, 0x87, 0x19


class Frames(websocket.WebSocket):
    """Stands for the socket of a Connection."""

    def sendall(self, data):
        self.send_binary(data)

    def recv(self, _size):
        try:
            kind, data = self.recv_data()
        except (websocket.WebSocketConnectionClosedException, BrokenPipeError):
            return b""
        assert kind != websocket.ABNF.OPCODE_TEXT
        return data if kind == websocket.ABNF.OPCODE_BINARY else b""

    def close(self):
        self.shutdown()


@mosquitto_differs("its WebSocket listener is an option of its build")
class WebSockets(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.port, = free_ports(1)
        cls.enterClassContext(MqttStandalone(flags=["--mqtt-websocket-port", str(cls.port)]))

    def dial(self, version):
        frames = Frames()
        frames.connect(f"ws://127.0.0.1:{self.port}/mqtt", subprotocols=["other", "mqtt"], suppress_origin=True)
        return self.enterContext(wire.Connection(frames, version))

    def test_packets_are_independent_of_frames(self):
        for version, step in ((4, 1), (5, 7), (5, 1000)):
            connection, topic = self.dial(version), unique()
            self.assertEqual(connection.sock.subprotocol, "mqtt")
            data = (wire.connect_packet(version, unique()) + wire.subscribe_packet(version, [(topic, 0)]) +
                    wire.publish_packet(version, topic, "x") * 2)
            for start in range(0, len(data), step):
                connection.send(data[start:start + step])
            self.assertEqual(connection.payloads(2), [b"x", b"x"])

    def test_a_text_frame_closes(self):
        for version in (4, 5):
            connection = self.dial(version)
            self.assertEqual(connection.connect().code, 0)
            connection.sock.send(wire.publish_packet(version, "a", qos=1).decode())
            connection.wait_closed()
            self.assertNotIn(wire.PUBACK, [found.kind for found in connection.passed])


@mosquitto_differs("it has no tokens")
class Logins(MqttCase):
    config = (*GUARDED, "geminga.mqttCloseOnDeniedPublish=true")

    @classmethod
    def setUpClass(cls):
        """The role `stranger` may connect, and use one topic that no test has."""
        super().setUpClass()
        Operator(cls.server.http_port).mqtt("PUT", "permissions", [{"role": "stranger", "publish": ["other"]}])
        cls.server.restart(signal.SIGTERM)  # now every loop knows the pattern

    def connect(self, client_id=None, **options):
        login = {} if "auth_method" in options else {"username": "any", "password": ADMIN}
        return super().connect(client_id, **login | options)

    def test_a_refused_connect_has_no_effect(self):
        device = self.resume()
        device.subscribe(self.topic, 1)
        for version, codes in ((4, (4, 5)), (5, (BAD_LOGIN, NOT_AUTHORIZED))):
            with wire.Connection(self.server.mqtt_port, version) as connection:
                connection.send(wire.connect_packet(version, device.client_id, False, 0, Will(self.topic), "a", FORGED),
                                wire.publish_packet(version, self.topic, qos=1))
                self.assertIn(connection.wait_closed(), codes)
        self.assertEqual(device.drain(), [])

    def test_the_id_of_another_role_is_refused(self):
        device, connection = self.resume(), self.dial()
        connection.send(wire.connect_packet(5, device.client_id, username="any", password=STRANGER))
        self.assertEqual(connection.wait_closed(), NOT_AUTHORIZED)
        self.assertEqual(device.drain(), [])

    def test_version_3_closes_at_a_forbidden_publish(self):
        device = self.connect(version=4, password=STRANGER)
        self.assertEqual(device.subscribe(self.topic), 0x80)
        device.start_publish(self.topic, qos=1)
        self.assertEqual((device.wait_closed(), device.passed), (None, []))

    def test_a_refused_publish_frees_its_id(self):
        device = self.subscriber(self.topic)
        for qos in (1, 2):
            self.assertIn(device.publish("$SYS/a", qos=qos, packet_id=3), (NOT_AUTHORIZED, 0x90))
            self.assertEqual(device.publish(self.topic, "x", qos, packet_id=3), 0)
            self.assertEqual(device.payloads(1), [b"x"])

    def failures(self, device):
        """Provokes a negative answer of each type that has a packet id."""
        device.send(*(wire.publish_packet(5, self.topic, qos=qos, packet_id=qos) for qos in (1, 2)),
                    wire.ack_packet(wire.PUBREL, 3), wire.ack_packet(wire.PUBREC, 4),
                    wire.subscribe_packet(5, [(self.topic, 0)], 5), wire.unsubscribe_packet(5, [self.topic], 6))
        answers = [device.read() for _ in range(6)]
        self.assertTrue(all(found.code or found.codes[0] for found in answers), answers)
        return answers

    def test_problem_information_can_be_declined(self):
        answers = self.failures(self.connect(password=STRANGER, request_problem=0))
        self.assertEqual([found.properties for found in answers], [{}] * 6)

    def test_explanations_stay_within_the_size_of_the_client(self):
        """The client checks the size of each packet."""
        self.assertGreaterEqual(self.dial().connect(password=FORGED, maximum_size=5).code, wire.FAILURE)
        login = {"auth_method": "token", "auth_data": STRANGER}
        device = self.connect(maximum_size=self.connect(**login).connack.size, **login)
        self.failures(device)
        device.send(wire.reason_packet(AUTH, REAUTHENTICATE, **login))
        self.assertEqual(device.expect(AUTH).code, 0)
        device.publish("a", alias=0)
        self.assertEqual(device.wait_closed(), 0x94)

    def test_auth_renews_a_token(self):
        device = self.connect(auth_method="token", auth_data=ADMIN)
        device.send(wire.reason_packet(AUTH, REAUTHENTICATE, auth_method="token", auth_data=ADMIN))
        for answer in (device.connack, device.expect(AUTH)):
            self.assertEqual((answer.code, answer.properties["auth_method"]), (0, "token"))
        self.assertEqual(device.drain(), [])

    def test_a_failed_auth_closes(self):
        connection = self.dial()
        connection.send(wire.connect_packet(5, unique(), auth_method="token", auth_data=FORGED))
        self.assertIn(connection.wait_closed(), (BAD_LOGIN, NOT_AUTHORIZED))
        for method, data, codes in (("token", FORGED, [NOT_AUTHORIZED]), ("other", ADMIN, [0x82, 0x8C])):
            device = self.connect(auth_method="token", auth_data=ADMIN)
            device.send(wire.reason_packet(AUTH, REAUTHENTICATE, auth_method=method, auth_data=data))
            self.assertIn(device.wait_closed(), codes)
