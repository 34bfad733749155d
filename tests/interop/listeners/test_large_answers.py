"""One large message ends many long polls, and each answer is a copy."""

import os
import re
import select
import socket
import struct
import time
import unittest
import urllib.request

import pulsar

from tests.interop.storage.test_memory_limit import is_sanitized
from tests.interop.support import mqtt_wire
from tests.interop.support.heavy_loads import FETCH, MIB, kafka_send
from tests.interop.support.memory_groups import MemoryGroup
from tests.interop.support.rocketmq_servers import RocketBrokers, RocketStandalone
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, wait_until

READERS, WAIT_MS, NONE, AGAIN, AT_TIME = 40, 20_000, 19, 20, 29


class SmallServer(RocketStandalone):
    def __init__(self, loops=1):
        self.loops = loops
        self.kafka_port, = free_ports(1)
        super().__init__([f"kafkaListeners=PLAINTEXT://127.0.0.1:{self.kafka_port}"])

    def command(self):
        return [*super().command(), "--memory", str(16 * MIB), "--loops", str(self.loops)]


def narrow_socket(port):
    """The kernel takes little of what the client does not read."""
    peer = socket.socket()
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
    peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    peer.settimeout(START_TIMEOUT_S)
    peer.connect(("127.0.0.1", port))
    return peer


class Puller:
    def __init__(self, server):
        self.wire = Wire(server.rocketmq_port)
        self.socket = self.wire.socket

    def ask(self, wait_ms):
        self.opaque = self.wire.start_pull("g", "t", 1, wait_ms=wait_ms)

    def records(self):
        answer = self.wire.answer(self.opaque)
        assert answer.code in (0, NONE, AGAIN) and answer.number("nextBeginOffset") == 1 + bool(answer.body), answer
        return answer.body


class Fetcher:
    def __init__(self, server):
        self.socket = socket.create_connection(("127.0.0.1", server.kafka_port), START_TIMEOUT_S)

    def ask(self, wait_ms):
        kafka_send(self.socket, FETCH, 4, struct.pack(">iiiibi", -1, wait_ms, 1, 50 * MIB, 0, 1) + mqtt_wire.text("t")
                   + struct.pack(">iiqi", 1, 0, 1, MIB))

    def records(self):
        head = struct.Struct(">23xh24x")
        with self.socket.makefile("rb") as stream:
            answer = stream.read(int.from_bytes(stream.read(4)))
        assert head.unpack_from(answer) == (0,), answer[:head.size]
        return answer[head.size:]


def peak_mib(http):
    with urllib.request.urlopen(f"{http}/metrics", timeout=START_TIMEOUT_S) as answer:
        return int(re.search(rb"^geminga_memory_budget_peak_bytes (\d+)", answer.read(), re.M)[1]) // MIB


class LargeAnswersTest(unittest.TestCase):
    def setUp(self):
        if is_sanitized():
            self.skipTest("sanitizers need much more memory and time for these copies")

    def deliver(self, server, url, kind, payload, **options):
        wire = self.enterContext(Wire(server.rocketmq_port))
        wire.send("t", b"old").ok()
        wait_until("the group is served", lambda: wire.pull("g", "t", 1).code == NONE)
        readers = {self.enterContext(reader.socket): reader for reader in (kind(server) for _ in range(READERS))}
        for reader in readers.values():
            reader.ask(0)
            self.assertEqual(reader.records(), b"")
            reader.ask(WAIT_MS)
        client = pulsar.Client(url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        client.create_producer("t-partition-0", **options).send(payload)
        time.sleep(1.5)  # longer than an answer waits for memory
        while readers:
            ready = select.select(readers, [], [], START_TIMEOUT_S)[0]
            self.assertTrue(ready)
            for peer in ready:
                if records := readers[peer].records():
                    self.assertTrue(payload in records)
                    del readers[peer]
                else:
                    readers[peer].ask(WAIT_MS)

    def check(self, kind, payload, **options):
        server = self.enterContext(SmallServer())
        self.deliver(server, server.url, kind, payload, **options)
        self.assertLess(peak_mib(server.http), 48)

    def test_pulls_take_turns(self):
        self.check(Puller, os.urandom(4 * MIB))

    def test_pulls_of_a_compressed_message_take_turns(self):
        self.check(Puller, b"x" * 4 * MIB, compression_type=pulsar.CompressionType.ZSTD)

    def test_pulls_through_another_broker_take_turns(self):
        try:
            group = MemoryGroup("answers", 192)
        except OSError as error:
            self.skipTest(f"no control group can be made: {error}")
        self.addCleanup(group.remove)
        cluster = self.enterContext(RocketBrokers(2, ["numIOThreads=1"]))
        owner, other = cluster.brokers
        other.end()
        wire = self.enterContext(Wire(owner.rocketmq_port))
        wire.create("t").ok()
        wait_until("the topic has its owner", lambda: wire.pull("g", "t").code == NONE)
        command = ["sh", "-c", f'{group.entering} && exec "$@"', "sh", *other.command()]
        other.command = lambda: command
        other.start()
        self.deliver(other, cluster.url, Puller, os.urandom(4 * MIB))
        self.assertLess(peak_mib(other.address.http), 96)

    def test_fetches_take_turns(self):
        self.check(Fetcher, os.urandom(4 * MIB))

    def test_fetches_of_a_compressed_message_take_turns(self):
        self.check(Fetcher, b"x" * 4 * MIB, compression_type=pulsar.CompressionType.ZSTD)

    def test_searches_reserve_no_memory_beyond_the_budget(self):
        server = self.enterContext(SmallServer())
        wire = self.enterContext(Wire(server.rocketmq_port))
        wire.send("t", os.urandom(4 * MIB)).ok()
        question = {"topic": "t", "queueId": 0, "timestamp": wire.pull("g", "t").messages()[0].stored_ms}
        for opaque in [wire.start(AT_TIME, question) for _ in range(READERS)]:
            self.assertEqual(wire.answer(opaque).ok().number("offset"), 0)
        self.assertLess(peak_mib(server.http), 48)

    def test_the_admin_api_refuses_messages_while_its_answers_are_not_read(self):
        server, payload = self.enterContext(SmallServer(2)), os.urandom(4 * MIB)
        self.enterContext(Wire(server.rocketmq_port)).send("t", payload).ok()
        path = "/admin/v2/persistent/public/default/t-partition-0/examinemessage"
        peers = [self.enterContext(narrow_socket(server.http_port)) for _ in range(READERS)]
        for peer in peers:
            peer.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        self.assertEqual({peer.recv(12, socket.MSG_WAITALL)[-3:] for peer in peers}, {b"200", b"503"})
        for peer in peers:
            peer.close()
        wait_until("the answers are dropped", lambda: server.metric("geminga_memory_budget_used_bytes") < 16 * MIB)
        with urllib.request.urlopen(server.http + path, timeout=START_TIMEOUT_S) as answer:
            self.assertTrue(answer.read() == payload)
        self.assertLess(peak_mib(server.http), 80)


if __name__ == "__main__":
    unittest.main()
