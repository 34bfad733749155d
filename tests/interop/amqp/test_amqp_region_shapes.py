"""A queue or an MQTT rule names a topic that only the other region has so far."""

import signal
import unittest
import urllib.error

from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.amqp_wire import unique
from tests.interop.support.protocol_clients import AmqpClient, Message, MqttClient, PulsarClient
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

SPACE = "public/default"
RULES = f"/admin/v3/mqtt/{SPACE}/rules"


class Shapes(unittest.TestCase):
    def setUp(self):
        # East's replicators are never the first to create the topic in west.
        self.east = self.enterContext(AllListeners(["createTopicToRemoteClusterForReplication=false"], "east"))
        self.west = self.enterContext(AllListeners(name="west"))
        both = self.east, self.west
        introduce(both)
        replicate(both)
        self.name = unique("t")
        self.topic = f"{SPACE}/{self.name}"

    def create_in_east(self, partitions):
        self.east.ask("PUT", f"persistent/{self.topic}{'/partitions' if partitions else ''}", partitions or None)

    def partitions(self, region):
        """None if the topic is missing."""
        try:
            return region.ask("GET", f"persistent/{self.topic}/partitions")["partitions"]
        except urllib.error.HTTPError as error:
            with error:
                self.assertEqual(error.code, 404)
            return None

    def client(self, kind, region):
        return self.enterContext(kind(region, self.topic))

    def rule_set(self, region=None):
        rules = [{"filter": f"{self.name}/#", "topic": self.name}]
        (region or self.east).ask("PUT", RULES, rules)
        wait_until("west has the rule", lambda: self.west.ask("GET", RULES))

    def assert_replicates(self, partitions, sender):
        """`sender` is a client of west."""
        sender.send(Message(b"sent"))
        self.assertEqual(self.partitions(self.west), partitions)
        self.assert_arrives_in_east()

    def assert_arrives_in_east(self):
        reader = self.client(PulsarClient, self.east)
        reader.subscribe()
        self.assertEqual(reader.receive(START_TIMEOUT_S).payload, b"sent")

    def test_a_rule_and_a_queue_of_the_other_region(self):
        self.client(MqttClient, self.west).subscribe()
        self.east.open_topic(self.topic)
        wait_until("west has the topic", lambda: self.partitions(self.west) is not None)
        self.assertEqual(self.partitions(self.west), 0)

    def test_a_rule_creates_no_partition_for_a_topic_without_any(self):
        self.create_in_east(0)
        self.rule_set()
        self.assert_replicates(0, self.client(MqttClient, self.west))

    def test_a_rule_creates_all_partitions(self):
        self.create_in_east(3)
        self.rule_set()
        self.assert_replicates(3, self.client(MqttClient, self.west))

    def queue_check(self, partitions):
        self.create_in_east(partitions)
        client = self.client(AmqpClient, self.west)
        client.declare_route()
        self.assert_replicates(partitions, client)

    def test_a_queue_creates_all_partitions(self):
        self.queue_check(3)

    def test_a_queue_ignores_the_policy_for_new_topics(self):
        self.west.ask("POST", f"namespaces/{SPACE}/autoTopicCreation",
                      {"allowAutoTopicCreation": True, "topicType": "partitioned", "defaultNumPartitions": 1})
        self.queue_check(0)

    def test_a_queue_creates_a_topic_that_no_region_has(self):
        self.client(AmqpClient, self.west).declare_route()
        wait_until("west has the topic", lambda: self.partitions(self.west) == 0)

    def test_readers_wait_for_a_region_that_is_down(self):
        self.create_in_east(3)
        self.east.end(signal.SIGTERM)
        self.rule_set(self.west)
        queue = self.client(AmqpClient, self.west)
        queue.declare_route()
        self.client(MqttClient, self.west).subscribe()
        self.assertIsNone(self.partitions(self.west))
        self.east.start()
        wait_until("west has the topic", lambda: self.partitions(self.west) == 3)
        self.client(PulsarClient, self.east).send(Message(b"sent"))
        queue.subscribe()
        self.assertEqual(queue.receive(START_TIMEOUT_S).payload, b"sent")

    def test_a_device_publishes_while_the_other_region_is_down(self):
        self.rule_set()
        self.east.end(signal.SIGTERM)
        self.client(MqttClient, self.west).send(Message(b"sent"))
        self.east.start()
        wait_until("east has the topic", lambda: self.partitions(self.east) == 1)
        self.assert_arrives_in_east()
