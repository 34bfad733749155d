"""Each kind of a session's state survives kill -9 and a move of its shard. Heavy traffic and limits."""

import itertools
import re
import unittest
import urllib.request

from tests.interop.support import mqtt_wire as wire
from tests.interop.support.mqtt_admin import Operator
from tests.interop.support.mqtt_servers import MqttCase, MqttStandalone, connect_patiently
from tests.interop.support.mqtt_wire import NO_LOCAL, RETAIN_AS_PUBLISHED, Refused, Will, unique
from tests.interop.support.servers import free_ports, wait_until

SHARDS = "persistent/pulsar/system/__mqtt_sessions"


def metric(server, name):
    with urllib.request.urlopen(f"{server.http}/metrics", timeout=30) as answer:
        return int(re.findall(rf"^geminga_mqtt_{name}\b\S* (\d+)", answer.read().decode(), re.M)[0])


def publish_all(client, messages, qos=1, **options):
    """`messages` has pairs of a topic and a payload."""
    for start in range(0, len(messages), 50):
        ids = [client.start_publish(*message, qos, **options) for message in messages[start:start + 50]]
        assert not qos or all(client.expect(wire.PUBACK, packet_id).code < 0x80 for packet_id in ids)


def payloads(messages):
    return [message.payload for message in messages]


def numbers(*bounds):
    return [b"%d" % number for number in range(*bounds)]


class Survival(MqttCase):
    """A story runs up to its `yield`. Then the shards lose their memory, once for all stories, and it goes on."""

    config = ("geminga.mqttShards=2", "geminga.mqttCheckpointBytes=1K")

    def tell(self, interrupt, *more):
        stories = [story(unique()) for story in (self.subscriptions, self.inbox, self.deliveries_in_flight,
                                                 self.received_ids, self.retained_scan, self.shared_subscription,
                                                 self.ended_sessions, self.delayed_will, self.will, *more)]
        for story in stories:
            next(story)
        interrupt()
        for story in stories:
            with self.subTest(story.__name__):
                next(story, None)

    def again(self, client, **options):
        client = self.resume(client.client_id, **options)
        self.assertTrue(client.connack.session_present)
        return client

    def absent_subscriber(self, topic, qos=2):
        client = self.resume()
        client.subscribe(topic, qos)
        client.disconnect()
        return client

    def subscriptions(self, topic):
        device = self.resume()
        device.subscribe(f"{topic}/+", 1, NO_LOCAL | RETAIN_AS_PUBLISHED, identifier=5)
        device.subscribe(f"{topic}/a", 0, NO_LOCAL, identifier=6)
        device.subscribe(f"{topic}/#", 2)
        device.unsubscribe(f"{topic}/#")
        yield
        device = self.again(device)
        device.publish(f"{topic}/a", "own", 1)
        self.connect().publish(f"{topic}/a", "other", 2, retain=True)
        message, = device.drain()
        self.assertEqual((message.payload, message.qos, message.retain), (b"other", 1, True))
        self.assertCountEqual(message.properties["identifier"], [5, 6])

    def inbox(self, topic):
        device = self.absent_subscriber(topic)
        publish_all(self.connect(), [(topic, number) for number in numbers(300)], content_type="n")
        yield
        messages = self.again(device, receive_maximum=10).drain()
        self.assertEqual(payloads(messages), numbers(300))
        self.assertEqual({(m.dup, m.properties["content_type"]) for m in messages}, {(False, "n")})

    def deliveries_in_flight(self, topic):
        device, publisher = self.resume(receive_maximum=3), self.connect()
        device.subscribe(topic, 2)
        for number, qos in zip(numbers(5), (1, 2, 1, 2, 2), strict=True):
            publisher.publish(topic, number, qos)
        device.receive()
        released, *unanswered = (device.receive(acknowledge=False) for _ in range(3))
        device.send(wire.ack_packet(wire.PUBREC, released.packet_id))
        device.expect(wire.PUBREL)
        yield
        device = self.again(device)
        first, *repeated, last = (device.read() for _ in range(4))
        self.assertEqual((first.kind, first.packet_id), (wire.PUBREL, released.packet_id))
        self.assertEqual([(m.packet_id, m.payload, m.dup) for m in repeated],
                         [(m.packet_id, m.payload, True) for m in unanswered])
        self.assertEqual((last.payload, last.dup), (b"4", False))

    def received_ids(self, topic):
        subscriber, device = self.absent_subscriber(topic), self.resume()
        device.expect(wire.PUBREC, device.start_publish(topic, "open", 2, packet_id=7))
        device.publish(topic, "released", 2, packet_id=8)
        yield
        device = self.again(device)
        device.publish(topic, "open", 2, packet_id=7, dup=True)
        device.publish(topic, "next", 2, packet_id=8)
        self.assertEqual(payloads(self.again(subscriber).drain()), [b"open", b"released", b"next"])

    def retained_scan(self, topic):
        publish_all(self.connect(), [(f"{topic}/{int(number)}", number) for number in numbers(700)], retain=True)
        device = self.resume(receive_maximum=1)
        device.subscribe(f"{topic}/+", 1)
        yield
        self.assertCountEqual(self.again(device).payloads(700), numbers(700))

    def shared_subscription(self, topic):
        member = self.absent_subscriber(f"$share/g/{topic}")
        self.connect().publish(topic, "job", 1)
        yield
        self.assertEqual(self.again(member).receive().payload, b"job")

    def ended_sessions(self, topic):
        discarded, transient = self.absent_subscriber(topic), self.connect()
        self.connect(discarded.client_id).subscribe(topic)
        yield
        for device in (discarded, transient):
            self.assertFalse(self.resume(device.client_id).connack.session_present)

    def delayed_will(self, topic):
        watcher = self.absent_subscriber(topic)
        self.resume(will=Will(topic, "delay", 2, will_delay=1)).close()
        self.resume(will=Will(topic, "expiry", 2, will_delay=3000), session_expiry=1).close()
        waiting = self.resume(will=Will(topic, "too early", 2, will_delay=3000))
        waiting.close()
        yield
        watcher = self.again(watcher)
        self.assertCountEqual(watcher.payloads(2), [b"delay", b"expiry"])
        self.again(waiting).publish(topic, "back", 1)
        self.assertEqual(payloads(watcher.drain()), [b"back"])

    def will(self, topic):
        watcher, device = self.absent_subscriber(topic), self.connect(will=Will(topic, "offline", 2))
        yield
        self.connect(device.client_id).publish(topic, "online", 1)
        self.assertEqual(payloads(self.again(watcher).drain()), [b"offline", b"online"])

    def open_connection(self, topic):
        device = self.connect(will=Will(topic, "offline", 1))
        device.subscribe(topic, 2)
        device.publish(topic, "before", 2)
        message = device.receive(acknowledge=False)
        yield
        device.acknowledge(message)
        device.publish(topic, "after", 2)
        self.assertEqual(payloads(device.drain()), [b"after"])

    def force_checkpoints(self):
        """Both shards write images, since each has some of the subscribers."""
        publisher, passes = self.connect(), metric(self.server, "checkpoints_total")
        for index in range(8):
            self.connect(f"filler-{index}").subscribe(self.topic, 1)

        def grow():
            publisher.publish(self.topic, bytes(100_000), 1)
            return metric(self.server, "checkpoints_total") >= passes + 6
        wait_until("the shards have made checkpoints", grow)

    def test_state_survives_a_kill(self):
        self.tell(self.server.restart)

    def test_state_and_connections_survive_checkpoints_and_a_move(self):
        def move():
            self.force_checkpoints()
            self.server.ask("PUT", f"{SHARDS}/unload")
        self.tell(move, self.open_connection)


class Traffic(MqttCase):
    config = ("geminga.mqttShards=1",)

    def test_the_window_of_mqtt_3_grows_while_a_backlog_is_acknowledged(self):
        device = self.connect(version=4)
        device.subscribe(self.topic, 1)
        publish_all(self.connect(), [(self.topic, number) for number in numbers(600)])
        for window in (32, 64, 128):
            messages = [device.receive(acknowledge=False) for _ in range(window)]
            device.unsubscribe(unique())
            self.assertEqual(device.passed, [])
            for message in messages:
                device.acknowledge(message)

    def test_mqtt_3_has_at_most_20_messages_of_qos_2_without_pubcomp(self):
        def take(count):
            messages = [device.receive(acknowledge=False) for _ in range(count)]
            device.unsubscribe(unique())  # its answer follows what the window allows
            self.assertEqual([found for found in device.passed if found.kind == wire.PUBLISH], [])
            return messages

        device, sender = self.connect(version=4, clean=False), self.connect()
        device.subscribe(self.topic, 2)
        for number in numbers(50):
            sender.publish(self.topic, number, qos=1 if number in (b"3", b"21") else 2)
        first = take(22)
        for message in first[:3]:
            device.send(wire.ack_packet(wire.PUBREC, message.packet_id))
            device.expect(wire.PUBREL, message.packet_id)
        take(0)

        device.close()
        device = self.connect(device.client_id, version=4, clean=False)
        repeated = take(19)
        self.assertEqual(payloads(repeated), numbers(3, 22))
        for message in first[:3]:
            device.expect(wire.PUBREL, message.packet_id)
            device.send(wire.ack_packet(wire.PUBCOMP, message.packet_id))
        for message in repeated + take(3):
            device.acknowledge(message)
        self.assertEqual(device.payloads(25), numbers(25, 50))

    def test_a_broadcast_gives_each_session_one_copy_in_order(self):
        """More than 4,096 filters match, so the shard routes these messages in steps."""
        filters = ["/".join(levels) for levels in itertools.product("b+", repeat=9)]
        devices, bystander = [self.connect() for _ in range(18)], self.connect()
        for index, device in enumerate(devices):
            device.subscribe_all([(name, index % 3) for name in filters], identifier=9)
            device.subscribe(self.topic, 1)
        publish_all(bystander, [(filters[0], "0"), (self.topic, "1"), (filters[0], "2")])
        for device in devices:
            self.assertEqual([(m.payload, len(m.properties.get("identifier", ()))) for m in device.drain()],
                             [(b"0", 512), (b"1", 0), (b"2", 512)])
        self.assertEqual(bystander.drain(), [])

    def test_a_refused_message_of_qos_2_is_refused_again_when_it_is_repeated(self):
        rule = {"filter": "site/+", "topic": "missing-{2}", "direction": "to-pulsar"}
        Operator(self.server.http_port).mqtt("PUT", "rules", [rule])
        device = self.resume()
        wait_until("the rule applies", lambda: device.publish("site/a", qos=1) == 0x90)
        device.send(wire.publish_packet(5, "site/b", qos=2, packet_id=7), wire.reason_packet(wire.DISCONNECT))
        device.wait_closed()
        self.assertEqual(self.resume(device.client_id).publish("site/b", qos=2, packet_id=7, dup=True), 0x90)


class Neighbours(unittest.TestCase):
    def test_the_filters_of_one_tenant_keep_no_device_of_another_out(self):
        own, other = free_ports(2)
        config = ["geminga.mqttShards=1", "geminga.mqttMaxShardSessionBytes=1M",
                  f"mqttListeners=mqtt://127.0.0.1:{own},mqtt://127.0.0.1:{other}/other/n"]
        with MqttStandalone(config, listens=False) as server, connect_patiently(own) as greedy:
            server.ask("PUT", "tenants/other", {"allowedClusters": ["standalone"]})
            server.ask("PUT", "namespaces/other/n")
            codes = greedy.subscribe_all([(f"{number}" + "/" * 127, 1) for number in range(200)])
            self.assertEqual((codes[0], codes[-1]), (1, 0x97))
            with connect_patiently(other) as device:
                self.assertEqual(device.subscribe("t", 1), 1)


class FullSessions(MqttCase):
    config = ("geminga.mqttShards=1", "geminga.mqttMaxInboxMessages=20", "geminga.mqttMaxInboxBytes=100K",
              "geminga.mqttMaxShardMessages=50", "geminga.mqttInboxQuotaBytes=1M")

    def resume(self, name):
        return self.connect(name, clean=False, session_expiry=600, receive_maximum=10)

    def absent(self, topic_filter):
        device = self.resume(unique())
        device.subscribe(topic_filter, 1)
        device.disconnect()
        return device.client_id

    def test_a_full_session_and_a_shared_subscription_keep_all_through_a_kill(self):
        names = [self.absent(self.topic), self.absent(f"$share/g/{self.topic}")]
        sent = [number * 500 for number in numbers(300)]
        publish_all(self.connect(), [(self.topic, payload) for payload in sent])
        self.server.restart()
        self.assertEqual(self.resume(names[0]).payloads(len(sent)), sent)
        self.assertCountEqual(self.resume(names[1]).payloads(len(sent)), sent)

    def test_a_session_at_its_quota_ends_and_its_device_is_told(self):
        gone, spared = self.absent(self.topic), self.absent(f"{self.topic}/few")
        slow, publisher = self.resume(unique()), self.connect()
        slow.subscribe(self.topic, 1)
        publish_all(publisher, [(f"{self.topic}/few", number) for number in numbers(100)])
        publish_all(publisher, [(self.topic, number) for number in numbers(1100)])
        wait_until("both have ended", lambda: self.server.whole_log().count("full session was ended") == 2)
        self.assertEqual(slow.wait_closed(), 0x97)
        self.assertEqual([self.resume(name).connack.session_present for name in (gone, slow.client_id)],
                         [False, False])
        self.assertEqual(self.resume(spared).payloads(100), numbers(100))


class OnlyALowerLimit(MqttCase):
    config = ("geminga.mqttShards=1", "geminga.mqttMaxInboxMessages=20")

    def test_the_log_says_what_bounds_a_session(self):
        self.assertIn("lower geminga.mqttInboxQuotaBytes to end it sooner", self.server.whole_log())
        slow = self.connect(receive_maximum=1)
        slow.subscribe(self.topic, 1)
        publish_all(self.connect(), [(self.topic, number) for number in numbers(50)])
        wait_until("the session is named", lambda: any(
            "a session is full" in line and slow.client_id in line for line in self.server.whole_log().splitlines()))
        self.assertEqual(slow.payloads(50), numbers(50))


class Limits(MqttCase):
    config = ("geminga.mqttShards=1", "geminga.mqttMaxInboxMessages=20", "geminga.mqttMaxInboxBytes=100K",
              "geminga.mqttDropWhenFull=true",
              "geminga.mqttMaxShardMessages=50", "geminga.mqttMaxSubscriptions=3",
              "geminga.mqttMaxShardSessionBytes=50K",
              "geminga.mqttMaxTakeoversPerSecond=1", "geminga.mqttMaxSessionExpirySeconds=5000")

    def tearDown(self):
        self.doCleanups()
        wait_until("all sessions have ended", lambda: metric(self.server, "sessions") == 0)

    def subscriber(self, topic=None, **options):
        """It acknowledges nothing until it is read, so one message is in flight."""
        device = self.connect(receive_maximum=1, **options)
        device.subscribe(topic or self.topic, 1)
        return device

    def route(self, contents, topic=None):
        publisher = self.connect()
        publish_all(publisher, [(topic or self.topic, content) for content in contents])
        publisher.subscribe(unique())  # answered when the shard has routed the messages

    def test_a_full_inbox_drops_its_oldest_unsent_messages_and_says_so(self):
        device, dropped = self.subscriber(), metric(self.server, "dropped_full_total")
        self.route(numbers(30))
        self.assertEqual(device.payloads(21), [b"0", *numbers(10, 30)])
        self.assertEqual(metric(self.server, "dropped_full_total"), dropped + 9)
        self.assertIn("full inbox began to drop", self.server.whole_log())

    def test_bytes_fill_an_inbox_too(self):
        device = self.subscriber()
        self.route([number * 30_000 for number in numbers(6)])
        self.assertEqual([payload[:1] for payload in device.payloads(3)], [b"0", b"4", b"5"])

    def test_a_full_shard_spares_short_inboxes(self):
        short, long = self.subscriber("short"), [self.subscriber() for _ in range(5)]
        self.route(numbers(20))
        self.route(numbers(5), "short")
        self.assertEqual(short.payloads(5), numbers(5))
        for device in long:
            self.assertEqual(device.payloads(11), [b"0", *numbers(10, 20)])

    def test_retained_messages_do_not_overflow_an_inbox(self):
        publish_all(self.connect(), [(f"{self.topic}/{int(number)}", number) for number in numbers(60)], retain=True)
        self.assertCountEqual(self.subscriber(f"{self.topic}/#").payloads(60), numbers(60))

    def test_qos_0_waits_behind_a_full_window_up_to_a_limit(self):
        device, publisher = self.subscriber(client_id=self.topic), self.connect()
        self.route(["a", "b"])
        publish_all(publisher, [(self.topic, number * 300_000) for number in numbers(6)], qos=0)
        publisher.subscribe(unique())
        self.assertEqual([message.payload[:1] for message in device.drain()], [b"a", b"b", *numbers(4)])
        self.assertEqual(metric(self.server, "dropped_slow_total"), 2)
        operator = Operator(self.server.http_port)
        self.assertEqual(operator.mqtt("GET", "session", clientId=self.topic)["dropped"],
                         {"inboxFull": 0, "slow": 2, "expired": 0, "tooLarge": 0, "denied": 0})
        self.assertIn("slow", operator.why(self.topic))

    def test_further_filters_are_refused_and_present_ones_replaced(self):
        device = self.connect()
        device.subscribe_all([("a", 0), ("b", 0)])
        self.assertEqual(device.subscribe_all([(name, 1) for name in "cda"]), [1, 0x97, 1])
        self.assertEqual(device.subscribe("$share/g/d"), 0x97)
        device.unsubscribe("b")
        self.assertEqual(device.subscribe("d", 2), 2)

    def test_a_packet_with_very_many_filters_ends_the_connection(self):
        device = self.connect()
        device.send(wire.unsubscribe_packet(5, ["a"] * 10_001))
        self.assertEqual(device.wait_closed(), 0x97)

    def test_a_full_shard_refuses_only_new_sessions_and_filters(self):
        small, large = self.connect(), self.connect(will=Will(self.topic, bytes(60_000)))
        self.assertEqual(small.subscribe(self.topic), 0x97)
        with self.assertRaises(Refused) as refusal:
            self.connect()
        self.assertEqual(refusal.exception.code, 0x97)
        self.connect(small.client_id).ping()
        self.connect(large.client_id)
        self.assertEqual(self.connect().subscribe(self.topic), 0)

    def test_devices_with_one_id_do_not_replace_each_other_for_ever(self):
        with self.assertRaises(Refused) as refusal:
            for _ in range(200):
                holder = self.connect("twin")
        self.assertEqual(refusal.exception.code, 0x9F)
        self.assertEqual(holder.publish(self.topic, qos=1), 0)

    def test_disconnect_changes_the_session_expiry_only_up_to_the_maximum(self):
        operator = Operator(self.server.http_port)
        for asked, granted in ((4999, 4999), (5001, 5000), (0xFFFFFFFF, 5000)):
            device = self.connect(session_expiry=1000)
            device.disconnect(session_expiry=asked)

            def expiry(name=device.client_id):
                return operator.mqtt("GET", "session", clientId=name).get("expirySeconds")

            wait_until("the session has its new expiry", lambda: expiry() != 1000)
            self.assertEqual(expiry(), granted)
            operator.mqtt("DELETE", "session", clientId=device.client_id)

    def test_a_long_session_expiry_is_shortened(self):
        device = self.connect(session_expiry=0xFFFFFFFF)
        self.assertEqual(device.connack.properties["session_expiry"], 5000)
        device.disconnect(session_expiry=0)


if __name__ == "__main__":
    unittest.main()
