"""MQTT's filters, the options of subscriptions, retained messages and shared subscriptions."""

import contextlib

from tests.interop.support import mqtt_wire as wire
from tests.interop.support.mqtt_servers import MqttCase, mosquitto_differs
from tests.interop.support.mqtt_wire import unique
from tests.interop.support.servers import wait_until

NAMES = ("", "/", "/a", "/a/", "/a/b", "//b", "/a/b/c", "/$a")  # each follows the test's topic
MATCHES = {"": [""], "/#": NAMES, "/+": ["/", "/a", "/$a"], "/a/#": ["/a", "/a/", "/a/b", "/a/b/c"],
           "/a/+": ["/a/", "/a/b"], "/+/b": ["/a/b", "//b"], "/+/+/#": ["/a/", "/a/b", "//b", "/a/b/c"], "/b": []}


class Version3(MqttCase):
    version = 4

    def exactly(self, device, count):
        """Receives `count` messages, and checks that no other follows."""
        messages = [device.receive() for _ in range(count)]
        self.assertEqual(device.drain(), [])
        return messages

    def assert_matches(self, names, matches):
        """Checks live and retained messages. `matches` has the expected names for each filter."""
        devices, publisher = {each: self.subscriber(each) for each in matches}, self.connect()
        for name in names:
            publisher.publish(name, "x", 1, True)
        for each, expected in matches.items():
            for device in (devices[each], self.subscriber(each)):
                self.assertCountEqual([found.topic for found in self.exactly(device, len(expected))], expected, each)

    def test_wildcards_match_levels(self):
        self.assert_matches([self.topic + name for name in NAMES], {
            self.topic + each: [self.topic + name for name in names] for each, names in MATCHES.items()})

    def test_a_leading_wildcard_skips_names_with_a_dollar(self):
        hidden, plain = f"${self.topic}/{self.topic}", f"/{self.topic}"
        everything = self.subscriber("#", 0)
        self.assert_matches([hidden, plain], {f"+/{self.topic}": [plain], f"${self.topic}/#": [hidden]})
        self.assertEqual({found.topic for found in everything.drain()} & {hidden, plain}, {plain})

    def test_names_are_compared_as_bytes(self):
        starts = ("", "\ufeff", " ", "\u00e9", "e\u0301", "\u00c9", "%20", "\U0001f600")
        names = [*(start + self.topic for start in starts), self.topic.ljust(65535, "x")]
        self.assert_matches(names, {name: [name] for name in names})

    def test_one_subscribe_takes_several_filters(self):
        device = self.connect()
        device.last_id = 40000
        filters = [(f"{self.topic}/{level}", qos) for level, qos in zip("abca", (2, 0, 2, 1))]
        self.assertEqual(device.subscribe_all(filters), [2, 0, 2, 1])
        for name, qos in filters[1:]:
            device.publish(name, qos=2)
            self.assertEqual(self.exactly(device, 1)[0].qos, qos)

    def test_a_subscription_gets_no_earlier_message(self):
        publisher, device = self.connect(), self.connect()
        for _ in range(10):
            topic = unique()
            publisher.publish(topic, qos=1)
            device.publish(topic)
            device.subscribe(topic, 1)
        self.assertEqual(device.drain(), [])

    def test_subscribing_again_replaces_without_a_gap(self):
        device, publisher = self.subscriber(self.topic, 2), self.connect()
        for number in range(15):
            publisher.start_publish(self.topic, bytes([number]), 1)
            device.subscribe(self.topic, 1)
        self.assertEqual(b"".join(device.payloads(15)), bytes(range(15)))
        publisher.publish(self.topic, "kept", 2, True)
        self.assertEqual(device.receive().qos, 1)
        device.subscribe(self.topic, 2)
        self.assertEqual([(found.qos, found.retain) for found in self.exactly(device, 1)], [(2, True)])

    @mosquitto_differs("in 3.1.1 the QoS is not the highest")
    def test_overlapping_filters_give_the_highest_qos(self):
        device = self.connect()
        for level, qos, identifier in (("#", 0, 1), ("+", 2, 268_435_455), ("a", 1, None), ("b", 1, 3)):
            device.subscribe(f"{self.topic}/{level}", qos, identifier=identifier)
        device.publish(f"{self.topic}/a", qos=2)
        copies = device.drain()
        self.assertEqual(max(copy.qos for copy in copies), 2)
        self.assertCountEqual([each for copy in copies for each in copy.properties.get("identifier", ())],
                              [1, 268_435_455] if self.version == 5 else [])

    def test_unsubscribe_removes_equal_filters(self):
        device, (a, b, c) = self.connect(), (f"{self.topic}/{level}" for level in "abc")
        device.subscribe_all([(a, 1), (b, 1), (c, 1)])
        codes = device.unsubscribe(f"{self.topic}/#") + device.unsubscribe(a, a, c)
        self.assertEqual(codes, [0x11, 0, 0x11, 0] if self.version == 5 else [])
        for name in (a, b, c):
            device.publish(name, qos=1)
        self.assertEqual([found.topic for found in device.drain()], [b])

    def test_the_last_retained_message_is_kept(self):
        live = self.subscriber(self.topic, 2)
        for qos in (2, 0, 1):
            publisher = self.connect()
            publisher.publish(self.topic, bytes([qos]), qos, True)
            publisher.publish(self.topic, "passing", 1)
            publisher.disconnect()
            self.assertEqual([found.retain for found in self.exactly(live, 2)], [False, False])
            kept, = self.exactly(self.subscriber(self.topic, 1), 1)
            self.assertEqual((kept.payload, kept.qos, kept.retain), (bytes([qos]), min(qos, 1), True))

    def test_an_empty_retained_message_deletes(self):
        live = self.subscriber(f"{self.topic}/+")
        for level, payload in (("a", "x"), ("a", ""), ("b", "y")):
            live.publish(f"{self.topic}/{level}", payload, 1, True)
        self.assertEqual(live.payloads(3), [b"x", b"", b"y"])
        self.assertEqual(self.exactly(self.subscriber(f"{self.topic}/+"), 1)[0].payload, b"y")

    def test_all_retained_messages_arrive_and_none_at_a_return(self):
        device, names = self.resume(), {f"{self.topic}/{number}" for number in range(1100)}
        device.send(*(wire.publish_packet(self.version, name, "x", retain=True) for name in names))
        device.subscribe(f"{self.topic}/#")
        self.assertEqual({found.topic for found in self.exactly(device, len(names))}, names)
        device.disconnect()
        self.assertEqual(self.resume(device.client_id).drain(), [])

    def test_each_group_gets_a_message_once(self):
        publisher, sent, found = self.connect(), [b"%d" % number for number in range(20)], []
        publisher.publish(self.topic, "retained", 1, True)
        members = [self.subscriber(f"$share/a/{self.topic}", qos) for qos in (0, 1)]
        other = self.subscriber(f"$share/b/{self.topic}")
        for payload in sent:
            publisher.publish(self.topic, payload, 1)

        def collect():
            for qos, member in enumerate(members):
                with contextlib.suppress(TimeoutError):
                    while message := member.receive(timeout=0.01):
                        self.assertEqual((message.topic, message.qos), (self.topic, qos))
                        found.append(message.payload)
            return len(found) >= len(sent)
        wait_until("the group has every message", collect)
        self.assertCountEqual(found, sent)
        self.assertCountEqual(other.payloads(len(sent)), sent)

    @mosquitto_differs("it grants QoS 2")
    def test_a_group_grants_qos_1_and_keeps_messages_for_its_member(self):
        member = self.resume()
        self.assertEqual(member.subscribe(f"$share/g/{self.topic}", 2), 1)
        member.publish(self.topic, "open", 2)
        self.assertEqual(member.receive(acknowledge=False).qos, 1)
        member.disconnect()
        self.connect().publish(self.topic, "later", 1)
        self.assertCountEqual(self.resume(member.client_id).payloads(2), [b"open", b"later"])


class Version5(Version3):
    version = 5

    def test_retain_handling_decides_on_retained_messages(self):
        device = self.connect()
        device.publish(self.topic, "x", 1, True)
        device.subscribe(f"{self.topic}/#", 1, wire.NO_RETAINED, identifier=1)
        for identifier, option, count in ((2, wire.RETAINED_IF_NEW, 1), (3, wire.RETAINED_IF_NEW, 0), (4, 0, 1)):
            device.subscribe(self.topic, 1, option, identifier=identifier)
            self.assertEqual([found.properties for found in self.exactly(device, count)],
                             [{"identifier": [identifier]}] * count)

    def test_retain_as_published_keeps_the_flag(self):
        device = self.connect()
        device.subscribe(self.topic, 1, wire.RETAIN_AS_PUBLISHED)
        for retain in (True, False):
            device.publish(self.topic, "x", 1, retain)
            self.assertEqual(device.receive().retain, retain)

    def test_no_local_hides_own_messages(self):
        device = self.resume()
        device.subscribe(self.topic, 1, wire.NO_LOCAL)
        device = self.resume(device.client_id)
        device.publish(self.topic, "own", 1)
        self.connect().publish(self.topic, "other", 1)
        self.assertEqual([found.payload for found in device.drain()], [b"other"])

    def test_an_identifier_lasts_until_the_subscription_is_replaced(self):
        device = self.resume()
        device.subscribe(self.topic, 1, identifier=7)
        device.disconnect()
        self.connect().publish(self.topic, qos=1)
        device = self.resume(device.client_id)
        self.assertEqual(device.receive().properties, {"identifier": [7]})
        device.subscribe(self.topic, 1)
        device.publish(self.topic, qos=1)
        self.assertEqual(device.receive().properties, {})

    def test_a_shared_subscription_has_a_copy_of_its_own(self):
        device = self.connect()
        device.subscribe(self.topic, 1, identifier=1)
        device.subscribe(f"$share/g/{self.topic}", 1, identifier=2)
        device.publish(self.topic, qos=1)
        self.assertCountEqual([found.properties["identifier"] for found in self.exactly(device, 2)], [[1], [2]])

    def test_a_refused_message_goes_to_no_other_member(self):
        shared = f"$share/g/{self.topic}"
        first = self.subscriber(shared)
        first.publish(self.topic, "refused", 1)
        message, second = first.receive(acknowledge=False), self.subscriber(shared)
        first.send(wire.ack_packet(wire.PUBACK, message.packet_id, 0x80))
        first.unsubscribe(shared)
        first.publish(self.topic, "next", 1)
        self.assertEqual(self.exactly(second, 1)[0].payload, b"next")
