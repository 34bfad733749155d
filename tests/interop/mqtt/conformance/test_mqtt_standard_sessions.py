"""MQTT's sessions, client ids, take-over and wills."""

import string

from tests.interop.support import mqtt_wire as wire
from tests.interop.support.mqtt_servers import MqttCase, mosquitto_differs
from tests.interop.support.mqtt_wire import Will, unique


class Version3(MqttCase):
    version = 4

    def test_session_present_tells_whether_a_session_was_resumed(self):
        first = self.resume()
        self.assertFalse(first.connack.session_present)
        first.disconnect()
        self.assertTrue(self.resume(first.client_id).connack.session_present)

    def test_messages_wait_for_a_session(self):
        device, publisher = self.resume(), self.connect()
        device.subscribe(self.topic, 2)
        device.disconnect()
        for qos in (1, 2):
            publisher.publish(self.topic, str(qos), qos)
        self.assertEqual(self.resume(device.client_id.upper()).drain(), [])
        found = [(message.payload, message.qos, message.dup) for message in self.resume(device.client_id).drain()]
        self.assertEqual(found, [(b"1", 1, False), (b"2", 2, False)])

    def test_a_clean_start_discards_the_session(self):
        device, publisher = self.resume(), self.connect()
        device.subscribe(self.topic, 1)
        device.disconnect()
        publisher.publish(self.topic, "before", 1)
        clean = self.connect(device.client_id)
        publisher.publish(self.topic, "after", 1)
        self.assertEqual((clean.connack.session_present, clean.drain()), (False, []))
        clean.disconnect()
        self.assertFalse(self.resume(device.client_id).connack.session_present)

    def test_a_session_is_resumed_in_the_other_version(self):
        device = self.resume()
        device.subscribe(self.topic, 1)
        device.disconnect()
        self.connect(version=5).publish(self.topic, "x", 1, content_type="text")
        self.assertEqual(self.resume(device.client_id, version=4 if self.version == 5 else 5).payloads(1), [b"x"])

    def test_usual_and_unusual_ids_are_accepted(self):
        signs = string.ascii_letters + string.digits
        for name in ("0", signs[:23], signs[23:46], signs[46:], "ü /+#$", "x" * 200):
            self.assertEqual(self.connect(name).connack.code, 0)

    def test_clients_without_an_id_get_one_each(self):
        clients = [self.connect("") for _ in range(3)]
        self.assertEqual([client.drain() for client in clients], [[]] * 3)
        if self.version == 5:
            name = self.resume("").connack.properties["assigned_id"]
            self.assertEqual(len({name, *(client.connack.properties["assigned_id"] for client in clients)}), 4)
            self.assertTrue(self.resume(name).connack.session_present)

    def test_version_3_has_no_lasting_session_without_an_id(self):
        with wire.Connection(self.server.mqtt_port, 4) as connection:
            connection.send(wire.connect_packet(4, "", clean=False))
            self.assertEqual(connection.wait_closed(), 2)

    def test_a_second_connection_takes_over(self):
        first = self.resume()
        first.subscribe(self.topic, 1)
        second = self.resume(first.client_id)
        self.assertEqual(first.wait_closed(), 0x8E if self.version == 5 else None)
        self.connect().publish(self.topic, "x", 1)
        self.assertEqual(second.payloads(1), [b"x"])

    def test_a_session_without_expiry_ends_at_a_take_over(self):
        second = self.resume(self.subscriber(self.topic).client_id)
        second.publish(self.topic, "x", 1)
        self.assertEqual((second.connack.session_present, second.drain()), (False, []))

    def test_a_publish_directly_before_the_end_arrives(self):
        watcher = self.subscriber(self.topic)
        for end in (wire.packet(wire.DISCONNECT), b""):
            with self.connect() as device:
                device.send(wire.publish_packet(self.version, self.topic, "x") * 50, end)
            self.assertEqual(watcher.payloads(50), [b"x"] * 50)

    def test_a_lost_connection_publishes_its_will(self):
        watcher = self.subscriber(self.topic, 2)
        for qos, retain in ((0, False), (2, True), (1, False)):
            self.connect(will=Will(self.topic, bytes([qos]), qos, retain)).close()
            will = watcher.receive()
            self.assertEqual((will.payload, will.qos, will.retain), (bytes([qos]), qos, False))
        self.assertEqual(self.subscriber(self.topic).payloads(1), [b"\2"])

    def test_a_faulty_packet_publishes_the_will(self):
        watcher = self.subscriber(self.topic)
        for data in (wire.packet(0), wire.packet(wire.DISCONNECT, flags=1)):
            self.connect(will=Will(self.topic, data, 1)).send(data)
            self.assertEqual(watcher.payloads(1), [data])

    def test_a_will_belongs_to_one_connection(self):
        watcher, name = self.subscriber(self.topic), unique()
        self.resume(name, will=Will(self.topic, "withdrawn", 1)).disconnect()
        self.resume(name).close()
        self.resume(name, will=Will(self.topic, "due", 1)).close()
        self.assertEqual(watcher.payloads(1), [b"due"])
        self.resume(name).close()
        self.connect(name).publish(self.topic, "end", 1)
        self.assertEqual(watcher.payloads(1), [b"end"])

    @mosquitto_differs("a take-over of a lasting session drops the will")
    def test_the_will_precedes_the_messages_of_a_successor(self):
        watcher = self.subscriber(self.topic)
        for connect in (self.connect, self.resume):
            first = connect(will=Will(self.topic, "offline", 1))
            connect(first.client_id).publish(self.topic, "online", 1)
            self.assertEqual(watcher.payloads(2), [b"offline", b"online"])


class Version5(Version3):
    version = 5

    @mosquitto_differs("the delay of a will outlasts a session without expiry")
    def test_disconnect_can_ask_for_the_will(self):
        watcher = self.subscriber(self.topic)
        properties = {"user": [("b", "1"), ("a", "2"), ("b", "0")], "format": 1, "content_type": "text",
                      "response_topic": "answers", "correlation": b"\0\xff"}
        self.connect(will=Will(self.topic, "x", 1, will_delay=3600, **properties)).disconnect(0x04)
        self.assertEqual(watcher.receive().properties, properties)

    @mosquitto_differs("a clean start drops the delayed will")
    def test_resuming_cancels_a_delayed_will_and_a_clean_start_publishes_it(self):
        watcher, name = self.subscriber(self.topic), unique()
        self.resume(name, will=Will(self.topic, "lost", 1, will_delay=600)).close()
        self.resume(name, will=Will(self.topic, "taken over", 1, will_delay=600))
        self.resume(name, will=Will(self.topic, "discarded", 1, will_delay=600)).close()
        self.connect(name).publish(self.topic, "end", 1)
        self.assertEqual(watcher.payloads(1), [b"discarded"])
        self.assertEqual(watcher.payloads(1), [b"end"])

    def test_disconnect_can_end_a_session_but_not_make_it_last(self):
        name = unique()
        self.resume(name).disconnect(session_expiry=0)
        device = self.resume(name, session_expiry=0)
        self.assertFalse(device.connack.session_present)
        self.assertEqual(device.disconnect(session_expiry=60), 0x82)
        self.assertFalse(self.resume(name).connack.session_present)
