"""A queue with the counts that 0.3 has stored. Its program is built from the history."""

import contextlib
import os
import signal
import socket
import subprocess
import time
import unittest
from pathlib import Path
from unittest import mock

import pulsar

from tests.interop.amqp.test_amqp_rivals import Rival, bodies
from tests.interop.broker.test_transactions import HOUR_MS
from tests.interop.support.amqp_servers import AmqpStandalone
from tests.interop.support.region_pair import QUIET
from tests.interop.support.servers import wait_until

ROOT = Path(__file__).resolve().parents[4]
COMMIT = "292d6dc4"
TOPIC = "persistent://public/default/amqp.q"
PATH = TOPIC.replace("://", "/")
LIMIT, EARLIER, LETTERS = 300, 200, 10
BODIES = [b"%d" % number for number in range(LIMIT)]


class UpgradedQueue(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if subprocess.run(["git", "cat-file", "-e", COMMIT], cwd=ROOT, check=False).returncode:
            raise unittest.SkipTest("the history lacks release 0.3")
        subprocess.run([ROOT / "tools/build_release.sh", COMMIT], check=True)

    def publish(self, channel, bodies):
        for body in bodies:
            channel.publish("", "q", body)
        self.assertEqual(channel.wait_confirms(), [])

    def upgraded(self, arguments):
        """A server of this tree, with a queue in which 0.3 has counted letters for another subscription."""
        with mock.patch.dict(os.environ, GEMINGA=str(ROOT / "build/releases" / COMMIT / "geminga")):
            server = self.enterContext(AmqpStandalone(management=True))
        with server.connect() as connection, contextlib.closing(pulsar.Client(server.url, logger=QUIET)) as client:
            channel = connection.channel(confirms=True)
            channel.declare("q", arguments)
            self.publish(channel, BODIES[:EARLIER])
            producer = client.create_producer(TOPIC, f"first geminga.sentBack:{TOPIC}", batching_enabled=False)
            for _ in range(LETTERS):
                producer.send(b"letter", {"queue.onlyFor": "other"})
            wait_until("0.3 counts the letters", lambda: channel.count("q") == EARLIER + LETTERS)
        server.end(signal.SIGTERM)
        server.start()
        return server

    def fill_and_check(self, channel):
        self.publish(channel, BODIES[EARLIER:])
        self.assertEqual([message.body for message in channel.drain("q")], BODIES)

    def test_letters_that_were_counted_push_nothing_out(self):
        with self.upgraded({"x-max-length": LIMIT}).connect() as connection:
            self.fill_and_check(connection.channel(confirms=True))

    def test_nor_do_they_under_a_later_limit(self):
        server = self.upgraded({})
        with server.connect() as connection:
            connection.channel().count("q")
        server.end(signal.SIGTERM)
        server.start()
        with server.connect() as connection:
            channel = connection.channel(confirms=True)
            channel.count("q")
            server.manage("PUT", "policies/%2F/limit", {"pattern": "q", "definition": {"max-length": LIMIT}})
            wait_until("the queue counts again", lambda: channel.count("q") == EARLIER)
            self.fill_and_check(channel)

    def test_a_seek_by_the_former_release_is_noticed_although_a_delayed_batch_was_waiting(self):
        server = self.enterContext(AmqpStandalone())
        with server.connect() as connection, socket.create_connection(("127.0.0.1", server.port), 60) as peer:
            channel = connection.channel(confirms=True)
            channel.declare("q", {})
            self.publish(channel, BODIES[:3])
            channel.get("q")
            channel.ack(channel.get("q").tag)
            server.ask("PUT", f"{PATH}/properties", {"queue.mode": "false"})  # or the batch would be split
            Rival(peer, TOPIC).send_batch(bodies(0, 2), f19=int(time.time() * 1000) + HOUR_MS)
            self.publish(channel, BODIES[3:4])
            wait_until("the batch is counted", lambda: channel.count("q") == 2)
        server.end(signal.SIGTERM)
        server.listens = False
        with mock.patch.dict(os.environ, GEMINGA=str(ROOT / "build/releases" / COMMIT / "geminga")):
            server.start()
        server.ask("POST", f"{PATH}/subscription/amqp/resetcursor/0")
        server.end(signal.SIGTERM)
        server.listens = True
        server.start()
        with server.connect() as connection:
            delivered = connection.channel().drain("q")
        self.assertEqual([message.body for message in delivered], BODIES[:4])
        self.assertTrue(all(message.redelivered for message in delivered))
