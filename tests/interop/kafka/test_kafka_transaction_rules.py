"""The answers of the coordinator of transactional ids. With KAFKA_SERVER=apache the same tests ask Apache Kafka."""

import os
import struct
import unittest
import uuid

from confluent_kafka import Producer

from tests.interop.kafka.test_kafka_connections import Wire, request
from tests.interop.support.kafka_java import ApacheKafka
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

FIND_COORDINATOR, INIT_PRODUCER_ID, ADD_PARTITIONS, END_TXN, DESCRIBE = 10, 22, 24, 26, 65
UNKNOWN_PARTITION, INVALID_REQUEST, INVALID_EPOCH, INVALID_STATE, UNKNOWN_PRODUCER = 3, 42, 47, 48, 49
INVALID_TIMEOUT, NOT_ATTEMPTED, FENCED = 50, 55, 90
RETRIABLE = (14, 15, 16, 51)


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def compact(value):
    return b"\0" if value is None else bytes([len(value) + 1]) + value.encode()


class RulesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        is_apache = os.environ.get("KAFKA_SERVER") == "apache"
        prompt = {"transaction.abort.timed.out.transaction.cleanup.interval.ms": 200}
        cls.server = cls.enterClassContext(ApacheKafka(prompt) if is_apache else KafkaStandalone())
        client = Producer({"bootstrap.servers": cls.server.bootstrap})
        wait_until("the topic exists", lambda: client.list_topics("t", START_TIMEOUT_S).topics["t"].partitions)

    def setUp(self):
        self.id = str(uuid.uuid4())
        self.wire = Wire(self, int(self.server.bootstrap.rpartition(":")[2]))
        self.ask(FIND_COORDINATOR, 1, text(self.id) + b"\1", ">8xh")

    def ask(self, key, version, body, layout):
        """Returns the fields of the first final answer; the first field is an error."""
        def attempt():
            fields = struct.unpack_from(layout, self.wire.ask(request(key, version, body=body)))
            return fields[0] not in RETRIABLE and fields
        return wait_until("a final answer", attempt)

    def init(self, producer=(-1, -1), timeout_ms=600000, version=4):
        """Returns the producer's id and epoch, or an error."""
        body = b"\0" + compact(self.id) + struct.pack(">iqhx", timeout_ms, *producer)
        error, *result = self.ask(INIT_PRODUCER_ID, version, body, ">9xhqh")
        return error or tuple(result)

    def add(self, producer, partitions=(0,)):
        count = len(partitions)
        body = text(self.id) + struct.pack(f">qhi3si{count}i", *producer, 1, text("t"), count, *partitions)
        return sorted(self.ask(ADD_PARTITIONS, 2, body, ">19x" + "4xh" * count))

    def end(self, producer, commits, version=2):
        return self.ask(END_TXN, version, text(self.id) + struct.pack(">qh?", *producer, commits), ">8xh")[0]

    def test_a_producer_without_a_transactional_id_always_gets_a_new_id(self):
        self.id = None
        first = self.init()
        second = self.init(first)
        self.assertNotEqual(first[0], second[0])
        self.assertEqual((first[1], second[1]), (0, 0))

    def test_a_new_producer_fences_the_former(self):
        former = self.init()
        self.assertEqual(self.add(former), [0])
        self.assertEqual(self.init(), (former[0], 2))
        self.assertEqual([*self.add(former), self.end(former, True), self.init(former)], [FENCED] * 3)
        self.assertEqual([self.end(former, True, version=1), self.init(former, version=3)], [INVALID_EPOCH] * 2)

    def test_a_producer_may_repeat_its_request_for_the_next_epoch(self):
        first = self.init()
        self.assertEqual([self.init(first), self.init(first)], [(first[0], 1)] * 2)
        self.assertEqual(self.init((first[0] + 1, 1)), FENCED)

    def test_only_the_same_end_may_be_repeated(self):
        producer = self.init()
        self.assertEqual([self.end(producer, True), self.end(producer, False)], [INVALID_STATE] * 2)
        for commits in (True, False):
            self.assertEqual(self.add(producer), [0])
            self.assertEqual([self.end(producer, each) for each in (commits, commits, not commits)],
                             [0, 0, INVALID_STATE])

    def test_a_missing_partition_keeps_the_others_out(self):
        producer = self.init()
        self.assertEqual(self.add(producer, (0, 2, -1)), [UNKNOWN_PARTITION, UNKNOWN_PARTITION, NOT_ATTEMPTED])
        self.assertEqual(self.end(producer, True), INVALID_STATE)

    def test_a_time_out_fences_the_producer_until_it_asks_for_the_next_epoch(self):
        producer = self.init(timeout_ms=1)
        self.assertEqual(self.add(producer), [0])
        describe = request(DESCRIBE, 0, body=b"\0\2" + compact(self.id) + b"\0")
        wait_until("the abort", lambda: b"CompleteAbort" in self.wire.ask(describe))
        self.assertEqual([*self.add(producer), self.end(producer, True), self.end(producer, False)], [FENCED] * 3)
        self.assertEqual(self.init(producer), (producer[0], 1))

    def test_invalid_requests_are_refused(self):
        self.assertEqual([*self.add((1, 0)), self.end((1, 0), True)], [UNKNOWN_PRODUCER] * 2)
        self.assertEqual([self.init(timeout_ms=ms) for ms in (0, -1, 3600001)], [INVALID_TIMEOUT] * 3)
        self.assertEqual(self.init((1, -1)), INVALID_REQUEST)
        self.id = ""
        self.assertEqual(self.init(), INVALID_REQUEST)
