"""The form of MQTT's packets, and what a server does with faulty ones."""

from tests.interop.support import mqtt_wire as wire
from tests.interop.support.mqtt_servers import ASKS_MOSQUITTO, MqttCase, mosquitto_differs
from tests.interop.support.mqtt_wire import (Will, connect_packet, packet, publish_packet, subscribe_packet, text, u16,
                                             unique, unsubscribe_packet)

MALFORMED, PROTOCOL_ERROR, BAD_FILTER, BAD_NAME, BAD_ALIAS = 0x81, 0x82, 0x8F, 0x90, 0x94
EITHER = (MALFORMED, PROTOCOL_ERROR)  # where the standard does not say which
BAD_STRINGS = (b"a\0", b"a\xff", b"a\xc0\x80", b"a\xed\xa0\x80", b"a\xf4\x90\x80\x80", b"a\xe2\x82")


class Version3(MqttCase):
    version = 4

    def assert_ends(self, open_connection, codes, packets):
        for data in packets:
            with self.subTest(data[:60].hex(" ")), open_connection() as connection:
                connection.send(data)
                code = connection.wait_closed()
                if self.version < 5:
                    self.assertEqual(connection.passed, [])
                elif not ASKS_MOSQUITTO:  # it often closes without a code, which the standard allows
                    self.assertIn(code, codes)
                    kind = wire.DISCONNECT if connection.connack else wire.CONNACK
                    self.assertEqual([found.kind for found in connection.passed], [kind])

    def assert_disconnects(self, codes, *packets):
        self.assert_ends(self.connect, codes, packets)

    def assert_refuses(self, codes, *options):
        """Each of `options` has the arguments of a CONNECT."""
        self.assert_ends(self.dial, codes, [
            connect_packet(self.version, **{"client_id": unique()} | given) for given in options])

    def test_packets_may_arrive_in_pieces_or_together(self):
        for step in (1, 1000):
            connection, topic = self.dial(), unique()
            data = (connect_packet(self.version, unique()) + subscribe_packet(self.version, [(topic, 0)]) +
                    publish_packet(self.version, topic, b"x" * 200) + packet(wire.PINGREQ))
            for start in range(0, len(data), step):
                connection.send(data[start:start + step])
            first = connection.read()
            self.assertEqual((first.kind, first.code), (wire.CONNACK, 0))
            self.assertEqual(connection.expect(wire.SUBACK).codes, [0])
            self.assertEqual(connection.payloads(1), [b"x" * 200])
            connection.expect(wire.PINGRESP)

    def test_lengths_around_the_steps_of_a_varint(self):
        client = self.subscriber(self.topic, 0)
        for size in (0, *range(108, 116), *range(16364, 16372), 500_000):
            client.publish(self.topic, bytes(size))
            self.assertEqual(client.payloads(1), [bytes(size)])

    def test_bad_strings_close(self):
        for bad in BAD_STRINGS:
            self.assert_refuses([MALFORMED], {"client_id": bad}, {"username": bad}, {"will": Will(bad)})
            self.assert_disconnects([MALFORMED], publish_packet(self.version, bad),
                                    subscribe_packet(self.version, [(bad, 0)]), unsubscribe_packet(self.version, [bad]))

    def test_wrong_flags_close(self):
        packets = [wire.ack_packet(kind, 1) for kind in (wire.PUBACK, wire.PUBREC, wire.PUBREL, wire.PUBCOMP)]
        packets += [subscribe_packet(self.version, [("a", 0)]), unsubscribe_packet(self.version, ["a"]),
                    packet(wire.PINGREQ), packet(wire.DISCONNECT), packet(wire.AUTH)]
        self.assert_disconnects([MALFORMED], *(
            bytes([data[0] ^ bit]) + data[1:] for data in packets for bit in (1, 2, 4, 8)))

    def test_lengths_that_do_not_add_up_close(self):
        self.assert_disconnects(
            [MALFORMED], b"\x30\xff\xff\xff\xff\x01", packet(wire.PUBLISH), packet(wire.PUBLISH, u16(9) + b"a"),
            packet(wire.PUBLISH, text("a"), flags=2), packet(wire.PUBACK, b"\1"), packet(wire.PINGREQ, b"\0"),
            packet(wire.SUBSCRIBE, subscribe_packet(self.version, [("a", 0)])[2:-1]))

    def test_packets_that_only_servers_send_close(self):
        self.assert_disconnects(EITHER, packet(0), packet(wire.CONNACK, bytes(3)),
                                packet(wire.SUBACK, u16(1) + bytes(2)), packet(wire.UNSUBACK, u16(1) + bytes(2)))

    def test_the_packet_id_zero_closes(self):
        self.assert_disconnects(
            EITHER, *(publish_packet(self.version, "a", qos=qos, packet_id=0) for qos in (1, 2)),
            subscribe_packet(self.version, [("a", 0)], 0), unsubscribe_packet(self.version, ["a"], 0))

    def test_impossible_flags_of_a_publish_close(self):
        self.assert_disconnects([MALFORMED], publish_packet(self.version, "a", qos=3))
        self.assert_disconnects(EITHER, publish_packet(self.version, "a", dup=True))

    def test_invalid_names_close(self):
        for name in ("", "#", "a/+", "a+b"):
            self.assert_disconnects((*EITHER, BAD_NAME), publish_packet(self.version, name))
            self.assert_refuses((*EITHER, BAD_NAME), {"will": Will(name)})

    def test_invalid_filters_close(self):
        self.assert_disconnects((*EITHER, BAD_FILTER), *(
            subscribe_packet(self.version, [(name, 0)]) for name in ("", "a#", "#/a", "a/#/", "a+", "+a/b", "++")))

    def test_missing_filters_and_reserved_options_close(self):
        self.assert_disconnects([PROTOCOL_ERROR], subscribe_packet(self.version, []),
                                unsubscribe_packet(self.version, []))
        reserved = (0x40, 0x80) if self.version == 5 else (0x04, 0x08, 0x10, 0x20, 0x40, 0x80)
        for codes, options in (([MALFORMED], reserved), (EITHER, (0x03, 0x30))):
            self.assert_disconnects(codes, *(subscribe_packet(self.version, [("a", byte)]) for byte in options))

    def test_connect_comes_first_and_once(self):
        for data in (packet(wire.PINGREQ), publish_packet(self.version, "a", qos=1)):
            connection = self.dial()
            connection.send(data)
            connection.wait_closed()
            self.assertEqual(connection.passed, [])
        self.assert_disconnects([PROTOCOL_ERROR], connect_packet(self.version, unique()))

    def test_other_protocols_are_refused(self):
        for level, name in ((self.version, "MQTX"), (2 if self.version < 5 else 6, "MQTT")):
            connection = self.dial()
            connection.send(connect_packet(level, unique(), protocol=name))
            with connection.sock.makefile("rb") as stream:
                answer = stream.read()
            if answer or name == "MQTT":
                self.assertEqual(answer[0], 0x20)
                self.assertIn(answer[3], (0x01,) if self.version < 5 else (0x01, 0x84))

    def test_impossible_flags_of_a_connect_close(self):
        self.assert_refuses([MALFORMED], {"flags": 0x01}, {"will": Will("a", qos=3)})
        self.assert_refuses(EITHER, {"flags": 0x08}, {"flags": 0x10}, {"flags": 0x20})

    def test_fields_of_a_connect_follow_its_flags(self):
        self.connect(will=Will(self.topic, b"\xff"), username="user", password=b"\0\xff").ping()
        self.assert_refuses(EITHER, {"flags": 0x04}, {"flags": 0x80}, {"flags": 0x40, "username": "user"})
        plain, named = (connect_packet(self.version, "id", username=name)[2:] for name in (None, "user"))
        self.assert_ends(self.dial, EITHER, [
            packet(wire.CONNECT, body) for body in (plain + text("user"), named + text("password"), plain[:-4])])
        if self.version < 5:
            self.assert_refuses((), {"password": "alone"})
        else:
            self.connect(password="alone").ping()

    def test_version_3_1_is_served(self):
        old = self.subscriber(self.topic, 2, version=3)
        self.connect().publish(self.topic, "x", 2)
        self.assertEqual(old.payloads(1), [b"x"])


class Version5(Version3):
    version = 5

    def test_malformed_properties_close(self):
        self.assert_disconnects([MALFORMED], *(publish_packet(5, "a", **given) for given in (
            {"user": (b"\xff", "v")}, {"user": ("k", b"\0")}, {"content_type": b"\xff"}, {"response_topic": b"\xff"},
            {"raw": b"\x7f\0"}, {"raw": b"\x02\0"}, {"session_expiry": 1}, {"will_delay": 1})))
        self.assert_refuses([MALFORMED], {"alias": 1}, {"will": Will("a", alias=1)})

    @mosquitto_differs("it accepts an identifier")
    def test_forbidden_properties_of_a_publish_close(self):
        self.assert_disconnects([PROTOCOL_ERROR], *(publish_packet(5, "a", **given) for given in (
            {"identifier": 1}, {"format": 2}, {"expiry": [1, 1]})))
        self.assert_disconnects((*EITHER, BAD_NAME), publish_packet(5, "a", response_topic="a/#"))

    @mosquitto_differs("it accepts data without a method")
    def test_forbidden_values_of_properties_close(self):
        self.assert_refuses([PROTOCOL_ERROR], {"receive_maximum": 0}, {"maximum_size": 0}, {"request_problem": 2},
                            {"request_response": 2}, {"session_expiry": [1, 1]}, {"auth_data": b"x"})
        self.assert_disconnects([PROTOCOL_ERROR], *(
            subscribe_packet(5, [("a", 0)], identifier=value) for value in (0, [1, 2])))

    def test_aliases_out_of_range_close(self):
        maximum = self.connect().connack.properties["alias_maximum"]
        self.assert_disconnects([BAD_ALIAS], *(publish_packet(5, "a", alias=alias) for alias in (0, maximum + 1)))

    @mosquitto_differs("it accepts any name of a group")
    def test_invalid_shared_filters_close(self):
        self.assert_disconnects([PROTOCOL_ERROR], subscribe_packet(5, [("$share/g/a", wire.NO_LOCAL)]))
        self.assert_disconnects((*EITHER, BAD_FILTER), *(
            subscribe_packet(5, [(name, 0)]) for name in ("$share//a", "$share/g", "$share/g/", "$share/+/a")))

    @mosquitto_differs("it takes a few bytes more")
    def test_a_packet_above_the_maximum_closes(self):
        client = self.connect()
        size = client.connack.properties["maximum_size"]
        payload = bytes(2 * size - len(publish_packet(5, "a", bytes(size), 1)))
        self.assertEqual(client.publish("a", payload, 1), 0)
        self.assert_disconnects([0x95], publish_packet(5, "a", payload + b"x", 1)[:100])

    def test_auth_needs_a_known_method(self):
        self.assert_refuses([0x8C], {"auth_method": "unknown"})
        self.assertNotIn("auth_method", self.connect().connack.properties)
        self.assert_disconnects([PROTOCOL_ERROR], wire.reason_packet(wire.AUTH, 0x19, auth_method="token"))

    def test_the_server_withholds_no_feature(self):
        properties = self.connect(will=Will(self.topic, "x", 2, True)).connack.properties
        self.assertFalse({"maximum_qos", "response_information"} & properties.keys())
        for feature in ("retain", "wildcards", "identifiers", "shared"):
            self.assertEqual(properties.get(f"{feature}_available", 1), 1)
