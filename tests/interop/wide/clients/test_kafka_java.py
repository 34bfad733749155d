"""Kafka's Java clients and Kafka Streams, through kills."""

import subprocess
import tempfile
import threading
import unittest

from tests.interop.kafka_counting import drill
from tests.interop.support.kafka_java import PATIENCE_S, program_command
from tests.interop.support.kafka_servers import KafkaStandalone


class JavaTest(unittest.TestCase):
    def check_client(self, release):
        server = self.enterContext(KafkaStandalone())
        log = self.enterContext(tempfile.TemporaryFile("w+"))
        command = program_command("ClientChecks", server.bootstrap, release, release=release)
        client = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log))
        limit = threading.Timer(PATIENCE_S, client.kill)
        limit.start()
        self.addCleanup(limit.cancel)
        self.addCleanup(client.kill)
        if client.stdout.readline() == b"kill\n":
            server.restart()
        client.communicate(b"\n")
        log.seek(0)
        self.assertEqual(client.returncode, 0, log.read()[-6000:])

    def test_client_3_9(self):
        self.check_client("3.9")

    def test_client_4_4(self):
        self.check_client("4.4")

    def test_streams_counts_exactly_once_and_restores_its_store(self):
        _, restored = drill("streams", kills=2, broker_count=2)
        self.assertGreater(restored, 0)
