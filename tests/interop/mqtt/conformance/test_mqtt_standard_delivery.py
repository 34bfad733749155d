"""MQTT's levels of QoS, order, repetition, flow control, aliases and the properties of messages."""

from tests.interop.support import mqtt_wire as wire
from tests.interop.support.mqtt_servers import MqttCase, mosquitto_differs
from tests.interop.support.mqtt_wire import PUBACK, PUBCOMP, PUBLISH, PUBREC, PUBREL, ack_packet, unique


def payloads(messages):
    return [message.payload for message in messages]


class Version3(MqttCase):
    version = 4

    def unacknowledged(self, levels):
        """A lasting session that has got one message for each QoS in `levels`, and these messages."""
        device, publisher = self.resume(), self.connect()
        device.subscribe(self.topic, 2)
        for number, qos in enumerate(levels):
            publisher.publish(self.topic, str(number), qos)
        return device, [device.receive(acknowledge=False) for _ in levels]

    def test_a_message_arrives_with_the_lower_qos(self):
        devices, publisher = [self.subscriber(self.topic, qos) for qos in range(3)], self.connect()
        for qos in range(3):
            publisher.publish(self.topic, b"\0\xff", qos, dup=qos > 0)
            for granted, device in enumerate(devices):
                message = device.receive()
                self.assertEqual((message.payload, message.qos, message.dup), (b"\0\xff", min(qos, granted), False))

    def test_answers_keep_the_order_of_their_publishes(self):
        ids = [65535, 1, 300, 7, 32768, 2]
        for qos, kind in ((1, PUBACK), (2, PUBREC)):
            publisher = self.connect()
            publisher.publish(self.topic)
            publisher.send(*(wire.publish_packet(self.version, unique(), qos=qos, packet_id=each) for each in ids))
            answers = [publisher.read() for _ in ids]
            self.assertEqual([(found.kind, found.packet_id) for found in answers], [(kind, each) for each in ids])

    def test_messages_keep_their_order(self):
        device, publisher = self.subscriber(self.topic, 2), self.connect()
        sent = [b"%d" % number for number in range(60)]
        for qos in range(3):
            for start in range(0, len(sent), 15):
                for each in [publisher.start_publish(self.topic, data, qos) for data in sent[start:start + 15]]:
                    if qos:
                        publisher.expect(PUBACK if qos == 1 else PUBREC, each)
                    if qos == 2:
                        publisher.release(each)
            self.assertEqual(device.payloads(len(sent)), sent)

    def test_an_id_is_free_after_its_last_answer(self):
        device, publisher = self.subscriber(self.topic), self.connect()
        for qos in (1, 1, 2, 2, 1):
            publisher.publish(self.topic, "x", qos, packet_id=5, dup=True)
        self.assertEqual(payloads(device.drain()), [b"x"] * 5)

    def test_a_repeated_publish_of_qos_2_is_forwarded_once(self):
        device, publisher = self.subscriber(self.topic, 2), self.resume()
        for repeats in ((False, True), (True,)):
            for dup in repeats:
                publisher.start_publish(self.topic, "x", 2, packet_id=9, dup=dup)
            self.assertEqual([publisher.expect(PUBREC, 9).code for _ in repeats], [0] * len(repeats))
            publisher = self.resume(publisher.client_id)
        self.assertEqual(publisher.release(9), 0)
        self.assertEqual(payloads(device.drain()), [b"x"])

    @mosquitto_differs("its code is 0")
    def test_an_unknown_release_is_completed(self):
        self.assertEqual(self.connect().release(9), 0x92 if self.version == 5 else 0)

    def test_a_resumed_session_gets_its_open_deliveries_again(self):
        device, messages = self.unacknowledged([1, 2, 1, 1, 2])
        self.assertEqual(len({message.packet_id for message in messages}), 5)
        device.acknowledge(messages.pop(0))
        device.disconnect()
        self.assertEqual(device.passed, [])
        device = self.resume(device.client_id)
        self.assertEqual([(again.packet_id, again.payload, again.qos, again.dup) for again in device.drain()],
                         [(first.packet_id, first.payload, first.qos, True) for first in messages])
        device.disconnect()
        self.assertEqual(self.resume(device.client_id).drain(), [])

    def test_after_pubrec_only_pubrel_is_repeated(self):
        device, messages = self.unacknowledged([2, 2, 2])
        ids = [message.packet_id for message in messages]
        device.send(*(ack_packet(PUBREC, each) for each in ids))
        while ids:
            found = [device.read() for _ in ids]
            self.assertEqual([(each.kind, each.packet_id) for each in found], [(PUBREL, each) for each in ids])
            device.send(ack_packet(PUBCOMP, ids.pop(0)))
            device.disconnect()
            device = self.resume(device.client_id)
        self.assertEqual((device.drain(), device.passed), ([], []))

    def test_unsubscribing_leaves_open_deliveries(self):
        device, _ = self.unacknowledged([1, 2])
        device.unsubscribe(self.topic)
        self.assertEqual(payloads(self.resume(device.client_id).drain()), [b"0", b"1"])

    def test_the_two_directions_have_their_own_ids(self):
        device, (message,) = self.unacknowledged([2])
        self.assertEqual(device.publish(self.topic, "own", 2, packet_id=message.packet_id), 0)
        device.acknowledge(message)
        self.assertEqual(payloads(device.drain()), [b"own"])


class Version5(Version3):
    version = 5

    def assert_held_back(self, device):
        """The device gets answers, but no message."""
        device.subscribe(unique())
        device.publish(unique(), qos=2)
        device.ping()
        self.assertEqual(device.passed, [])

    def test_properties_are_forwarded_unchanged(self):
        device, old, publisher = self.subscriber(self.topic), self.subscriber(self.topic, version=4), self.connect()
        full = {"format": 1, "content_type": "text/ü", "response_topic": "a//b", "correlation": bytes(range(256)),
                "user": [("b", "2"), ("a", ""), ("b", "1"), ("b", "1"), ("", "x"), ("mqtt.qos", "0"),
                         ("mqtt.user.a", "b")]}
        for properties in (full, {"format": 0, "content_type": "", "correlation": b""}, {}):
            publisher.publish(self.topic, "x", 1, True, **properties)
            self.assertEqual(device.receive().properties, properties)
            self.assertEqual(self.subscriber(self.topic).receive().properties, properties)
            self.assertEqual(old.payloads(1), [b"x"])

    def test_the_window_of_the_client_holds(self):
        device, publisher = self.subscriber(self.topic, 2, receive_maximum=2), self.connect()
        for number in range(4):
            publisher.publish(self.topic, str(number), 2)
        first, _ = device.expect(PUBLISH), device.expect(PUBLISH)
        device.send(ack_packet(PUBREC, first.packet_id))
        device.expect(PUBREL)
        self.assert_held_back(device)
        device.send(ack_packet(PUBCOMP, first.packet_id))
        self.assertEqual(device.expect(PUBLISH).payload, b"2")
        self.assert_held_back(device)

    @mosquitto_differs("it repeats all at once")
    def test_repeated_messages_obey_a_smaller_window(self):
        device, messages = self.unacknowledged([1, 1, 1])
        device = self.resume(device.client_id, receive_maximum=1)
        for message in messages:
            self.assertEqual(device.expect(PUBLISH).packet_id, message.packet_id)
            self.assert_held_back(device)
            device.acknowledge(message)

    @mosquitto_differs("it closes without a code")
    def test_the_window_of_the_server_holds(self):
        client = self.connect()
        ids = [client.start_publish(self.topic, qos=2) for _ in range(client.connack.properties["receive_maximum"])]
        self.assertEqual([client.expect(PUBREC).packet_id for _ in ids], ids)
        client.start_publish(self.topic, qos=2)
        self.assertEqual(client.wait_closed(), 0x93)

    def test_a_refused_message_is_not_repeated(self):
        device, (one, two) = self.unacknowledged([1, 2])
        device.send(ack_packet(PUBACK, one.packet_id, 0x80), ack_packet(PUBREC, two.packet_id, 0x80))
        self.assert_held_back(device)
        device = self.resume(device.client_id, receive_maximum=1)
        self.assertEqual((device.drain(), device.passed), ([], []))

    @mosquitto_differs("it sends one byte more than allowed")
    def test_a_message_that_is_too_large_is_skipped(self):
        device, publisher = self.resume(maximum_size=100, receive_maximum=1), self.connect()
        device.subscribe(self.topic, 2)
        for qos in range(3):
            fitting = bytes(100 - len(wire.publish_packet(5, self.topic, qos=qos)))
            publisher.publish(self.topic, fitting + b"x", qos)
            publisher.publish(self.topic, fitting, qos)
            self.assertEqual(device.payloads(1), [fitting])
        device.disconnect()
        self.assertEqual(self.resume(device.client_id).drain(), [])

    def test_aliases_stand_for_names(self):
        devices = [self.subscriber(f"{self.topic}/#", alias_maximum=maximum) for maximum in (0, 2)]
        publisher, expected = self.connect(), []
        aliases = range(1, publisher.connack.properties["alias_maximum"] + 1)
        for level in ("old", "new"):
            for is_named in (True, False):
                for alias in aliases:
                    expected.append(f"{self.topic}/{level}/{alias}")
                    publisher.publish(expected[-1] if is_named else "", alias=alias)
        for device in devices:
            self.assertEqual([device.receive().topic for _ in expected], expected)

    def test_aliases_end_with_the_connection(self):
        device = self.resume(alias_maximum=5)
        device.subscribe(self.topic, 1)
        for name in (self.topic, ""):
            device.publish(name, qos=1, alias=1)
            device.receive(acknowledge=bool(name))
        device = self.resume(device.client_id, alias_maximum=5)
        self.assertEqual(device.receive().topic, self.topic)
        device.publish("", alias=1)
        self.assertEqual(device.wait_closed(), 0x82)
