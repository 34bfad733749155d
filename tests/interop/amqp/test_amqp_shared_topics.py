"""Creations and deletions by one protocol take no messages from the other users of a queue's topic."""

import json
import urllib.error
import urllib.parse
import urllib.request

import confluent_kafka
import pulsar
from confluent_kafka.admin import AdminClient
from paho.mqtt import publish

from tests.interop.support.amqp_servers import AmqpCase, AmqpStandalone
from tests.interop.support.amqp_wire import PATIENCE_S, unique
from tests.interop.support.servers import free_ports, wait_until

SPACE = "persistent/public/default"


class SharedTopics(AmqpCase):
    @classmethod
    def setUpClass(cls):
        kafka_port, cls.mqtt_port = free_ports(2)
        cls.kafka = {"bootstrap.servers": f"127.0.0.1:{kafka_port}", "log_level": 0, "retry.backoff.ms": 10}
        cls.server = cls.enterClassContext(AmqpStandalone(
            ["allowAutoTopicCreationType=partitioned"], management=True,
            flags=[f"--kafka-port={kafka_port}", f"--mqtt-port={cls.mqtt_port}"]))

    def setUp(self):
        super().setUp()
        self.topic = f"amqp.{self.queue}"
        self.amqp = self.channel(confirms=True)
        self.pulsar = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(self.pulsar.close)

    def publish(self, body):
        self.amqp.publish("", self.queue, body)
        self.assertEqual(self.amqp.wait_confirms(), [])

    def produce(self, producer, body):
        producer.list_topics(self.topic, PATIENCE_S)
        producer.produce(self.topic, body)
        self.assertEqual(producer.flush(PATIENCE_S), 0)

    def assert_queue_has(self, *bodies):
        wait_until("the messages are ready", lambda: self.amqp.count(self.queue) == len(bodies))
        self.assertEqual(tuple(message.body for message in self.amqp.drain(self.queue)), bodies)

    def test_a_queue_with_messages_behind_an_open_transaction_is_not_empty(self):
        self.amqp.declare(self.queue)
        producer = confluent_kafka.Producer(self.kafka | {"transactional.id": unique()})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        self.produce(producer, b"aborted")
        self.publish(b"confirmed")
        with self.refused(406, "not empty"):
            self.channel().call("queue.delete", queue=self.queue, if_empty=True)
        producer.abort_transaction(PATIENCE_S)
        self.assert_queue_has(b"confirmed")

    def test_a_subscription_outlives_the_queue_and_reads_its_successor(self):
        self.amqp.declare(self.queue)
        self.pulsar.subscribe(self.topic, "audit").close()
        self.publish(b"first")
        self.amqp.call("queue.delete", queue=self.queue)
        self.amqp.declare(self.queue)
        self.publish(b"second")
        self.assert_queue_has(b"second")
        audit = self.pulsar.subscribe(self.topic, "audit", initial_position=pulsar.InitialPosition.Earliest)
        for body in (b"first", b"second"):
            self.assertEqual(audit.receive(PATIENCE_S * 1000).data(), body)

    def test_a_vhost_is_not_deleted_with_a_subscription_of_pulsar(self):
        subscription = f"persistent/public/shop/{self.topic}/subscription/audit"
        self.server.manage("PUT", "vhosts/shop", {})
        channel = self.channel(vhost="shop")
        channel.declare(self.queue)
        self.server.ask("PUT", subscription)
        with self.assertRaises(urllib.error.HTTPError) as caught:
            self.server.manage("DELETE", "vhosts/shop")
        self.assertIn(b"has subscriptions besides its queue", caught.exception.read())
        self.assertEqual(channel.count(self.queue), 0)
        self.server.ask("DELETE", subscription)
        self.server.manage("DELETE", "vhosts/shop")

    def test_kafka_cannot_delete_the_topic_of_a_queue(self):
        self.amqp.declare(self.queue)
        self.publish(b"kept")
        admin = AdminClient(self.kafka)
        with self.assertRaisesRegex(confluent_kafka.KafkaException, "POLICY_VIOLATION"):
            admin.delete_topics([self.topic])[self.topic].result(PATIENCE_S)
        self.assert_queue_has(b"kept")

    def test_a_queue_gets_the_first_message_after_a_forced_deletion_of_its_topic(self):
        self.amqp.declare(self.queue)
        for send in (lambda body: self.produce(confluent_kafka.Producer(self.kafka), body),
                     lambda body: self.pulsar.create_producer(self.topic).send(body)):
            self.server.ask("DELETE", f"{SPACE}/{self.topic}?force=true")
            send(b"task")
            self.assertEqual(self.server.ask("GET", f"{SPACE}/{self.topic}/subscriptions"), ["amqp"])
            self.assert_queue_has(b"task")

    def test_a_deleted_topic_with_an_escaped_name_finds_its_queue(self):
        self.queue += "/a"
        self.topic += "%2Fa"
        self.amqp.declare(self.queue)
        self.server.ask("DELETE", f"{SPACE}/{urllib.parse.quote(self.topic)}?force=true")
        self.pulsar.create_producer(self.topic).send(b"task")
        self.assert_queue_has(b"task")

    def test_a_source_that_is_created_again_keeps_its_first_message_for_the_queue(self):
        source = unique("t")
        path = f"{SPACE}/{source}"
        self.server.ask("PUT", f"{path}/partitions", 1)
        self.amqp.declare(self.queue, {"x-pulsar-topic": source})
        self.server.ask("DELETE", f"{path}/partitions?force=true")
        try:
            self.server.ask("PUT", f"{path}/partitions", 2)
        except urllib.error.HTTPError:  # The queue was faster, and has created it with one partition.
            self.server.ask("POST", f"{path}/partitions", 2)
        self.pulsar.create_producer(f"{source}-partition-1").send(b"task")
        self.assertEqual(len(self.server.ask("GET", f"{path}-partition-1/subscriptions")), 1)
        self.server.ask("PUT", f"{SPACE}/{self.topic}/unload")  # The queue looks for new partitions at once.
        self.assert_queue_has(b"task")

    def test_a_queue_is_not_declared_behind_a_partitioned_topic(self):
        self.server.ask("PUT", f"{SPACE}/{self.topic}/partitions", 2)
        with self.refused(406, "partitioned topic"):
            self.channel().declare(self.queue)
        with self.refused(404, "no queue"):
            self.channel().count(self.queue)

    def test_a_partitioned_topic_that_hides_a_queue_refuses_producers(self):
        self.amqp.declare(self.queue)
        self.server.ask("DELETE", f"{SPACE}/{self.topic}?force=true")
        self.server.ask("PUT", f"{SPACE}/{self.topic}/partitions", 1)
        with self.assertRaises(pulsar.NotAllowedError):
            self.pulsar.create_producer(self.topic)
        self.amqp.call("queue.delete", queue=self.queue)
        self.pulsar.create_producer(self.topic).send(b"not for a queue")

    def test_an_import_subscribes_to_existing_topics_and_creates_no_others(self):
        source, fed, idle = unique("t"), unique(), unique()
        producer = self.pulsar.create_producer(self.topic)
        self.server.ask("PUT", f"{SPACE}/{source}/partitions", 1)
        queues = {self.queue: {}, fed: {"x-pulsar-topic": source}, idle: {}}
        self.server.manage("POST", "definitions/%2F", {"queues": [
            {"name": name, "durable": True, "arguments": arguments} for name, arguments in queues.items()]})
        topics = [name.rsplit("/", 1)[1] for name in self.server.ask("GET", SPACE)]
        producer.send(b"task")
        self.assertEqual(self.server.ask("GET", f"{SPACE}/{self.topic}/subscriptions"), ["amqp"])
        self.assert_queue_has(b"task")
        self.assertIn(f"amqp.{fed}", topics)
        self.assertNotIn(f"amqp.{idle}", topics)

    def assert_reaches_later_queue(self, send):
        send(b"before the queue")
        self.assertEqual(self.server.ask("GET", f"{SPACE}/{self.topic}/partitions")["partitions"], 0)
        self.amqp.declare(self.queue)
        send(b"task")
        self.assert_queue_has(b"task")

    def test_a_producer_of_kafka_may_start_before_the_queue(self):
        producer = confluent_kafka.Producer(self.kafka)
        self.assert_reaches_later_queue(lambda body: self.produce(producer, body))

    def test_a_producer_of_pulsar_may_start_before_the_queue(self):
        self.assert_reaches_later_queue(self.pulsar.create_producer(self.topic).send)

    def test_a_device_may_start_before_the_queue(self):
        rules = json.dumps([{"filter": "tasks", "topic": self.topic}]).encode()
        request = urllib.request.Request(f"{self.server.http}/admin/v3/mqtt/public/default/rules", rules,
                                         {"Content-Type": "application/json"}, method="PUT")
        urllib.request.urlopen(request, timeout=PATIENCE_S).close()
        self.assert_reaches_later_queue(
            lambda body: publish.single("tasks", body, qos=1, hostname="127.0.0.1", port=self.mqtt_port))


class RereadBatches(AmqpCase):
    @classmethod
    def setUpClass(cls):
        (port,) = free_ports(1)
        cls.kafka = {"bootstrap.servers": f"127.0.0.1:{port}", "log_level": 0, "retry.backoff.ms": 10}
        cls.server = cls.enterClassContext(AmqpStandalone(flags=["--loops=1", f"--kafka-port={port}"]))

    def test_the_queues_of_a_loop_share_one_limit(self):
        """Each queue expands a batch of 4 MB again for its first message. Together that is twice the limit."""
        producer = confluent_kafka.Producer(self.kafka | {
            "enable.idempotence": True, "compression.type": "lz4", "linger.ms": 10000, "batch.size": 5 << 20,
            "message.max.bytes": 5 << 20})
        amqp, queues = self.channel(), [unique() for _ in range(32)]
        for queue in queues:
            amqp.declare(queue)
            producer.list_topics(f"amqp.{queue}", PATIENCE_S)
            for body in (queue.encode(), bytes(4_000_000)):
                producer.produce(f"amqp.{queue}", body)
            self.assertEqual(producer.flush(PATIENCE_S), 0)
            wait_until("the batch is ready", lambda queue=queue: amqp.count(queue) == 2)
            amqp.get(queue)
            amqp.call("queue.purge", queue=queue)
        before = self.server.metric("geminga_slab_in_use_bytes")
        for _ in range(2):
            amqp.nack(0, multiple=True)
            self.assertEqual([amqp.get(queue).body.decode() for queue in queues], queues)
            self.assertLess(self.server.metric("geminga_slab_in_use_bytes") - before, 80 << 20)
