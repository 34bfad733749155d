"""Chunked messages on Shared subscriptions, with Pulsar's Python client."""

import signal
import subprocess
import sys
import unittest

from tests.interop.listeners.test_pulsar_python import PATIENCE_MS
from tests.interop.queues.test_retries import RetryCase
from tests.interop.support.servers import wait_until

SIZE = 6 << 20  # two chunks

# Acknowledges all it gets, and dies of one message.
DYING_CONSUMER = """
import os, signal, sys, pulsar
client = pulsar.Client(sys.argv[1], logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
consumer = client.subscribe(sys.argv[2], "s", consumer_type=pulsar.ConsumerType.Shared)
while (message := consumer.receive()).data()[:1] != b"p":
    consumer.acknowledge(message)
os.kill(os.getpid(), signal.SIGKILL)
"""


class Chunks(RetryCase):
    def send_large(self, letters, **properties):
        producer = self.client.create_producer(self.topic, chunking_enabled=True)
        for letter in letters:
            producer.send(letter.encode() * SIZE, properties=properties)
        producer.close()

    def expect_large(self, consumer, letter):
        message = consumer.receive(PATIENCE_MS)
        self.assertTrue(message.data() == letter.encode() * SIZE, message.data()[:10])
        return message

    def test_each_message_reaches_one_of_several_consumers_whole(self):
        got = []

        def listen(consumer, message):
            got.append((message.data()[:1], len(message.data())))
            consumer.acknowledge(message)

        for _ in range(2):
            self.subscribe(receiver_queue_size=1, message_listener=listen)
        wait_until("both have permits", lambda: all(
            consumer["availablePermits"] for consumer in self.figures()["consumers"]))
        self.send_large("abc")
        wait_until("all are acknowledged", lambda: len(got) == 3 and not self.backlog())
        self.assertEqual(sorted(got), [(b"a", SIZE), (b"b", SIZE), (b"c", SIZE)])

    def test_a_filter_passes_or_drops_all_chunks_of_a_message(self):
        self.check(204, "PUT", f"{self.path}/subscription/s", {"properties": {"queue.filter": "colour = 'red'"}})
        consumer = self.subscribe()
        self.send_large("a", colour="blue")
        self.send_large("b", colour="red")
        consumer.acknowledge(self.expect_large(consumer, "b"))
        wait_until("all are acknowledged", lambda: not self.backlog())
        self.assertEqual(self.figures()["filterAcceptedMsgCount"], 2)

    def test_the_message_that_kills_its_consumers_is_the_only_dead_letter_and_can_be_sent_back(self):
        self.create("--max", "0")
        self.send_large("pb")
        for _ in range(10):
            with subprocess.Popen([sys.executable, "-c", DYING_CONSUMER, self.server.url, self.topic]) as process:
                try:
                    wait_until("it dies or is done", lambda: process.poll() is not None or not self.backlog())
                finally:
                    process.send_signal(signal.SIGKILL)
            wait_until("the broker has noticed", lambda: not self.figures()["consumers"])
            if not self.backlog():
                break
        self.assertEqual([letter["reason"] for letter in self.letters()], ["crashed"])
        self.assertEqual(self.figures()["msgCrashedConsumer"], 1)
        self.read_and_send_back("p")

    def test_an_expired_message_is_a_whole_dead_letter(self):
        self.check(204, "PUT", f"{self.path}/subscription/s")
        self.queues("set-ttl", "--expired", "deadLetter")
        self.send_large("e", **{"queue.expiresAt": "1"})
        wait_until("it has expired", lambda: not self.backlog())
        self.assertEqual([letter["reason"] for letter in self.letters()], ["expired"])
        self.read_and_send_back("e")

    def read_and_send_back(self, letter):
        holder = self.subscribe("dead-letters", f"{self.topic}-s-DLQ")
        self.expect_large(holder, letter)
        holder.close()
        self.assertEqual(self.queues("send-back", "-s", "s"), "Sent 1 dead letter back.\n")
        self.expect_large(self.subscribe(), letter)


if __name__ == "__main__":
    unittest.main()
