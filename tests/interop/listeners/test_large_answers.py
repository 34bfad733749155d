"""One large message ends many long polls, and each answer is a copy."""

import os
import select
import socket
import struct
import time
import unittest

import pulsar

from tests.interop.support import mqtt_wire
from tests.interop.support.heavy_loads import FETCH, MIB, kafka_send
from tests.interop.support.rocketmq_servers import RocketStandalone
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, wait_until

READERS, WAIT_MS, NONE, AGAIN, AT_TIME = 40, 20_000, 19, 20, 29


class SmallServer(RocketStandalone):
    def __init__(self):
        self.kafka_port, = free_ports(1)
        super().__init__([f"kafkaListeners=PLAINTEXT://127.0.0.1:{self.kafka_port}"])

    def command(self):
        return [*super().command(), "--memory", str(16 * MIB), "--loops", "1"]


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


class LargeAnswersTest(unittest.TestCase):
    def check(self, kind, payload, **options):
        server = self.enterContext(SmallServer())
        wire = self.enterContext(Wire(server.rocketmq_port))
        wire.send("t", b"old").ok()
        wait_until("the group is served", lambda: wire.pull("g", "t", 1).code == NONE)
        readers = {self.enterContext(reader.socket): reader for reader in (kind(server) for _ in range(READERS))}
        for reader in readers.values():
            reader.ask(0)
            self.assertEqual(reader.records(), b"")
            reader.ask(WAIT_MS)
        client = pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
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
        self.assertLess(server.metric("geminga_memory_budget_peak_bytes"), 48 * MIB)

    def test_pulls_take_turns(self):
        self.check(Puller, os.urandom(4 * MIB))

    def test_pulls_of_a_compressed_message_take_turns(self):
        self.check(Puller, b"x" * 4 * MIB, compression_type=pulsar.CompressionType.ZSTD)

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
        self.assertLess(server.metric("geminga_memory_budget_peak_bytes"), 48 * MIB)


if __name__ == "__main__":
    unittest.main()
