"""Messages between MQTT's, Pulsar's and Kafka's clients, by default and by rules."""

import queue
import unittest

import confluent_kafka
import paho.mqtt.client as paho
import pulsar
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

from tests.interop.support.mqtt_admin import Operator
from tests.interop.support.mqtt_servers import MqttStandalone
from tests.interop.support.mqtt_wire import PATIENCE_S, PUBREC, RETAIN_AS_PUBLISHED, publish_packet, unique
from tests.interop.support.servers import free_ports, wait_until

NOT_AUTHORIZED, BAD_NAME, QUOTA_EXCEEDED = 0x87, 0x90, 0x97
PAYLOAD = "Grüße".encode()
STORED = {"mqtt.qos": "2", "mqtt.retain": "true", "mqtt.expiry": "3600", "mqtt.format": "1",
          "mqtt.contentType": "text/plain", "mqtt.responseTopic": "answers/1", "mqtt.correlation": "AP8="}
FORWARDED = {"format": 1, "content_type": "text/plain", "response_topic": "answers/1", "correlation": b"\0\xff"}


class Mapping(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        kafka_port, = free_ports(1)
        cls.kafka = {"bootstrap.servers": f"127.0.0.1:{kafka_port}", "log_level": 0}
        cls.server = cls.enterClassContext(
            MqttStandalone(["geminga.mqttShards=2"], flags=("--kafka-port", str(kafka_port))))
        cls.operator = Operator(cls.server.http_port)
        cls.operator.pulsar("POST", "namespaces/public/default/retention",
                            {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1})
        cls.pulsar = pulsar.Client(cls.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        cls.addClassCleanup(cls.pulsar.close)

    def setUp(self):
        self.name, self.device = unique(), self.enterContext(self.server.connect())

    def set_rules(self, *rules):
        """Returns when the device's shard has them: only a shard knows that the probe's topic is missing."""
        probe = unique()
        self.operator.mqtt("PUT", "rules", [*rules, {"filter": probe, "topic": "{1}", "direction": "to-pulsar"}])
        wait_until("the rules hold", lambda: self.device.publish(probe, qos=1) == BAD_NAME)

    def read(self, topic, key):
        reader = self.pulsar.create_reader(topic, pulsar.MessageId.earliest)
        self.addCleanup(reader.close)
        while (message := reader.read_next(PATIENCE_S * 1000)).partition_key() != key:
            pass
        return message

    def publish_with_paho(self, user):
        properties, connected = Properties(PacketTypes.PUBLISH), queue.Queue()
        properties.PayloadFormatIndicator, properties.MessageExpiryInterval = 1, 3600
        properties.ContentType, properties.ResponseTopic = "text/plain", "answers/1"
        properties.CorrelationData, properties.UserProperty = b"\0\xff", user
        client = paho.Client(paho.CallbackAPIVersion.VERSION2, "sensor", protocol=paho.MQTTv5)
        client.on_connect = lambda _client, _data, _flags, code, _properties: connected.put(code)
        client.connect("127.0.0.1", self.server.mqtt_port)
        client.loop_start()
        self.addCleanup(client.loop_stop)
        self.addCleanup(client.disconnect)
        while connected.get(timeout=PATIENCE_S).is_failure:
            pass
        client.publish(self.name, PAYLOAD, 2, True, properties).wait_for_publish(PATIENCE_S)

    def check_every_field(self, message, user):
        self.assertIn(message.properties.pop("expiry"), range(3000, 3601))
        self.assertEqual((message.topic, message.payload, message.qos, message.retain, message.properties),
                         (self.name, PAYLOAD, 2, True, FORWARDED | {"user": user}))

    def test_every_field_of_a_device_reaches_pulsar_kafka_and_other_devices(self):
        user = [("k", "1"), ("mqtt.role", "admin"), ("entry.format", "kafka"), ("k", "1")]
        escaped = [("k", "1"), ("mqtt.user.mqtt.role", "admin"), ("mqtt.user.entry.format", "kafka"), ("k", "1")]
        expected = STORED | dict(escaped) | {"mqtt.client": "sensor"}
        self.device.subscribe(self.name, 2, RETAIN_AS_PUBLISHED)
        self.publish_with_paho(user)
        self.check_every_field(self.device.receive(), user)
        message = self.read("mqtt", self.name)
        self.assertEqual((message.data(), message.properties()), (PAYLOAD, expected))
        consumer = confluent_kafka.Consumer(self.kafka | {"group.id": self.name, "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition("mqtt", 0, confluent_kafka.OFFSET_BEGINNING)])
        while (record := consumer.poll(PATIENCE_S)).key() != self.name.encode():
            pass
        headers = [(key, value.decode()) for key, value in record.headers()]
        self.assertEqual((record.value(), dict(headers), headers[-4:]), (PAYLOAD, expected, escaped))

    def test_every_field_of_pulsar_and_kafka_reaches_a_device(self):
        self.device.subscribe(self.name, 2, RETAIN_AS_PUBLISHED)
        self.pulsar.create_producer("mqtt").send(PAYLOAD, STORED | {"k": "v"}, self.name)
        self.check_every_field(self.device.receive(), [("k", "v")])
        producer = confluent_kafka.Producer(self.kafka | {"compression.type": "zstd"})
        producer.produce("mqtt", PAYLOAD, self.name, headers=STORED | {"k": "v"})
        producer.produce("mqtt", None, self.name)
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        self.check_every_field(self.device.receive(), [("k", "v")])
        plain = self.device.receive()
        self.assertEqual((plain.payload, plain.qos, plain.retain, plain.properties), (b"", 1, False, {}))

    def test_very_many_user_properties_come_back_or_are_refused(self):
        user = [("", str(number)) for number in range(10000)]
        self.device.subscribe(self.name, 1)
        self.assertEqual(self.device.publish(self.name, qos=1, user=user), 0)
        self.assertEqual(self.device.receive().properties["user"], user)
        self.assertEqual(self.device.publish(self.name, qos=1, user=user, format=0), QUOTA_EXCEEDED)

    def test_a_rule_orders_by_a_level_and_its_topic_carries_only_its_names(self):
        self.operator.pulsar("PUT", f"persistent/public/default/{self.name}/partitions", 4)
        self.set_rules({"filter": f"{self.name}/+/+", "topic": self.name, "orderBy": [2]})
        self.device.subscribe(f"{self.name}/#", 1)
        names = [f"{self.name}/7/{number}" for number in range(6)]
        for name in names:
            self.device.start_publish(name, qos=1)
        self.assertEqual([self.device.receive().topic for _ in names], names)
        stored = [self.read(self.name, name) for name in names]
        self.assertEqual({(one.ordering_key(), one.topic_name()) for one in stored}, {("7", stored[0].topic_name())})
        for topic, key in ((self.name, self.name), ("mqtt", names[0]), (self.name, None), (self.name, names[1])):
            self.pulsar.create_producer(topic).send(b"", partition_key=key)
        self.assertEqual((self.device.receive().topic, self.device.drain()), (names[1], []))

    def test_batches_keep_the_name_and_properties_of_each_message(self):
        self.set_rules({"filter": f"{self.name}/+", "topic": self.name, "batches": True})
        self.device.subscribe(f"{self.name}/+", 1)
        sent = [(f"{self.name}/{number}", {"content_type": str(number)}) for number in range(50)]
        sent[25][1]["user"] = [("k", "v" * 60000)] * 10  # too much for a message in a batch
        self.device.send(*(publish_packet(5, name, qos=1, packet_id=self.device.next_id(), **properties)
                           for name, properties in sent))
        got = [self.device.receive() for _ in sent]
        self.assertEqual([(message.topic, message.properties) for message in got], sent)
        self.assertLess(self.read(self.name, sent[-1][0]).message_id().entry_id(), len(sent) - 1)

    def test_to_pulsar_reaches_existing_topics_and_no_device(self):
        self.operator.pulsar("PUT", f"persistent/public/default/{self.name}-north")
        self.set_rules({"filter": f"{self.name}/+", "topic": self.name + "-{2}", "direction": "to-pulsar"})
        self.device.subscribe(f"{self.name}/+", 1)
        codes = [self.device.publish(f"{self.name}/{site}", b"x", 1) for site in ("north", "south", "a b")]
        self.assertEqual((codes, self.device.drain()), ([0, BAD_NAME, BAD_NAME], []))
        self.assertEqual(self.read(f"{self.name}-north", f"{self.name}/north").data(), b"x")
        self.assertEqual(self.operator.why(self.device.client_id), ["toPulsarOnly"])

    def test_from_pulsar_names_the_messages_of_an_existing_topic(self):
        producer = self.pulsar.create_producer(self.name)
        self.set_rules({"filter": self.name, "topic": self.name, "direction": "from-pulsar", "name": self.name})
        self.device.subscribe(self.name, 1)
        producer.send(b"1")
        producer.send(b"2", partition_key="order-17")
        self.assertEqual(self.device.payloads(2), [b"1", b"2"])
        self.assertEqual(self.device.publish(self.name, qos=1), NOT_AUTHORIZED)

    def test_the_packet_id_of_a_refused_repetition_is_free_for_the_next_message(self):
        closed, session = unique(), {"clean": False, "session_expiry": 3600}
        self.device.subscribe(self.name, 1)
        with self.server.connect(self.name, **session) as sender:
            sender.expect(PUBREC, sender.start_publish(closed, qos=2, packet_id=7))
        self.set_rules({"filter": closed, "topic": closed, "direction": "from-pulsar"})
        with self.server.connect(self.name, **session) as sender:
            wait_until("the repetition is refused", lambda: sender.expect(
                PUBREC, sender.start_publish(closed, qos=2, packet_id=7, dup=True)).code == NOT_AUTHORIZED)
            self.assertEqual(sender.publish(self.name, b"next", 2, packet_id=7), 0)
            self.assertEqual(sender.publish(self.name, b"last", 2), 0)
        self.assertEqual(self.device.receive().payload, b"next")

    def test_no_message_is_lost_while_the_rules_change(self):
        subscribers = [self.enterContext(self.server.connect(f"subscriber-{number}")) for number in range(4)]
        for subscriber in subscribers:
            subscriber.subscribe(self.name, 1)
        for number in range(90):
            if number % 10 == 5:
                topic = ("mqtt", f"{self.name}-a", f"{self.name}-b")[number % 3]
                self.operator.mqtt("PUT", "rules", [{"filter": self.name, "topic": topic}])
            self.assertEqual(self.device.publish(self.name, str(number), 1), 0)
        for subscriber in subscribers:
            self.assertEqual(sorted(map(int, subscriber.payloads(90))), list(range(90)))
