"""An export and its import keep Kafka's partitions, and leave out what an AMQP queue has acknowledged."""

import json
import subprocess
import unittest

import pika
from confluent_kafka import Producer

from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until


class Export(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(AllListeners())

    def geminga(self, *words, stdin="", status=0):
        done = subprocess.run([program(), *words, "--url", self.server.url], input=stdin, capture_output=True,
                              text=True, timeout=START_TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, status, done.stderr)
        return done

    def export(self, topic, *flags, status=0):
        return self.geminga("read", topic, "-m", "earliest", "-n", "0", "--stop-at-end", "--json", *flags,
                            status=status)

    def places(self, topic):
        return {line["key"]: line["topic"][-1] for line in map(json.loads, self.export(topic).stdout.splitlines())}

    def test_keys_stay_in_the_partitions_that_kafka_chose(self):
        for topic, partitions in (("prices", 3), ("equal", 3), ("wider", 4), ("kept", 4), ("narrow", 2)):
            self.server.ask("PUT", f"persistent/public/default/{topic}/partitions", partitions)
        producer = Producer({"bootstrap.servers": f"127.0.0.1:{self.server.kafka_port}",
                             "partitioner": "murmur2_random"})
        for number in range(50):
            producer.produce("prices", b"v", f"item-{number}")
        self.assertEqual(producer.flush(START_TIMEOUT_S), 0)
        lines, places = self.export("prices").stdout, self.places("prices")
        self.assertEqual(len(places), 50)

        def load(topic, *flags, status=0):
            return self.geminga("produce", topic, "--json", "-f", "-", "--initial-subscription", "s", *flags,
                                stdin=lines, status=status).stderr
        self.assertEqual((load("equal"), self.places("equal")), ("", places))
        self.assertEqual((load("kept", "--partitioning", "keep"), self.places("kept")), ("", places))
        self.assertIn("keys are hashed", load("wider"))
        self.assertEqual(set(self.places("wider").values()), set("0123"))
        self.assertIn("nothing was sent", load("narrow", "--partitioning", "keep", status=1))
        self.assertEqual(self.places("narrow"), {})

    def test_an_import_batches_the_messages_of_one_key_and_keeps_their_order(self):
        # The lines cross the blocks in which a file is read, and the last one has no line feed.
        given = [(f"k{number // 40 % 3}", f"{number} " + "é\"" * number) for number in range(400)]
        lines = "\r\n".join(json.dumps({"key": key, "content": content}) for key, content in given)
        self.geminga("produce", "batched", "--json", "-f", "-", "--initial-subscription", "s", stdin=lines)
        stored = [json.loads(line) for line in self.export("batched").stdout.splitlines()]
        self.assertEqual([(line["key"], line["content"]) for line in stored], given)
        entries = [tuple(line["messageId"].split(":")[:2]) for line in stored]
        self.assertLess(len(set(entries)), 100)
        self.assertEqual(len(set(zip(entries, (key for key, _ in given)))), len(set(entries)))

    def test_the_backlog_of_a_queue_lacks_its_acknowledged_messages(self):
        def backlog():
            lines = self.export("amqp.jobs", "--backlog-of", "amqp").stdout.splitlines()
            return [json.loads(line)["content"] for line in lines]
        with pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", self.server.amqp_port)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare("jobs", durable=True)
            for number in range(6):
                channel.basic_publish("", "jobs", str(number), pika.BasicProperties(delivery_mode=2))
            tags = [channel.basic_get("jobs")[0].delivery_tag for _ in range(6)]
            for number in (0, 2, 3, 5):
                channel.basic_ack(tags[number])
            wait_until("two messages are left", lambda: backlog() == ["1", "4"])
            self.assertIn("--backlog-of amqp", self.export("amqp.jobs").stderr)
            channel.basic_ack(tags[1])
            channel.basic_ack(tags[4])
            wait_until("no message is left", lambda: backlog() == [])
        self.assertIn("does not exist", self.export("amqp.jobs", "--backlog-of", "absent", status=1).stderr)


if __name__ == "__main__":
    unittest.main()
