"""A raised maxMessageSize, and what is stored once it is lowered again."""

import os
import signal
import socket
import unittest
from pathlib import Path

import pulsar

from tests.interop.support.pulsar_wire import frame, read_any_frame, read_command
from tests.interop.support.regions import Region
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

CONNECT, CONNECTED, SUBSCRIBE, MESSAGE, FLOW, SUCCESS, PING, PONG = 2, 3, 4, 9, 11, 13, 18, 19
TOPIC, PATH = "persistent://public/default/large", "persistent/public/default/large"


def client_of(server):
    return pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))


class LargeMessages(unittest.TestCase):
    def test_a_stored_message_outlasts_its_limit(self):
        server = Region("standalone", ["numIOThreads=2", "maxMessageSize=12M"])
        self.addCleanup(server.folder.cleanup)
        server.start()
        self.addCleanup(server.end, signal.SIGKILL)
        large = os.urandom(11 << 20)
        client = client_of(server)
        client.subscribe(TOPIC, "java").close()
        producer = client.create_producer(TOPIC)
        for payload in (large, b"small"):
            producer.send(payload)
        client.close()
        server.end(signal.SIGKILL)
        Path(server.folder.name, "broker.conf").write_text("clusterName=standalone\nnettyMaxFrameSizeBytes=5253120\n")
        server.start()
        client = client_of(server)
        self.addCleanup(client.close)
        reader = client.create_reader(TOPIC, pulsar.MessageId.earliest)
        self.assertTrue(reader.read_next(START_TIMEOUT_S * 1000).data() == large)

        # Java's client would close its connection, so its consumer waits until the entry is skipped.
        peer = self.enterContext(socket.create_connection(("127.0.0.1", server.port), START_TIMEOUT_S))
        peer.sendall(frame(CONNECT, f1=b"Pulsar-Java-v4.0.0", f4=21))
        read_command(peer, CONNECTED)
        peer.sendall(frame(SUBSCRIBE, f1=TOPIC.encode(), f2=b"java", f3=0, f4=1, f5=1))
        read_command(peer, SUCCESS)
        peer.sendall(frame(FLOW, f1=1, f2=10))
        wait_until("the reason is shown",
                   lambda: "entryTooLarge" in str(server.ask("GET", f"{PATH}/subscription/java/why-blocked")))
        peer.sendall(frame(PING))
        self.assertEqual(read_any_frame(peer)[0], PONG)
        server.ask("POST", f"{PATH}/subscription/java/skip/1")
        kind, _, entry = read_any_frame(peer)
        self.assertEqual((kind, entry[-5:]), (MESSAGE, b"small"))

    def test_a_message_that_a_bookie_cannot_take_fails_alone(self):
        server = Region("standalone", ["maxMessageSize=12M", "nettyMaxFrameSizeBytes=5253120"])
        self.addCleanup(server.folder.cleanup)
        server.start()
        self.addCleanup(server.end, signal.SIGKILL)
        client = client_of(server)
        self.addCleanup(client.close)
        reader = client.create_reader(TOPIC, pulsar.MessageId.earliest)
        producer = client.create_producer(TOPIC, send_timeout_millis=10_000)
        results = []
        for payload in (b"before", os.urandom(6 << 20), b"behind"):
            producer.send_async(payload, lambda result, _: results.append(result))
        wait_until("all sends have ended", lambda: len(results) == 3)
        self.assertEqual(results, [pulsar.Result.Ok, pulsar.Result.ChecksumError, pulsar.Result.Ok])
        self.assertEqual([reader.read_next(START_TIMEOUT_S * 1000).data() for _ in range(2)], [b"before", b"behind"])
