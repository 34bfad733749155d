"""Sends of RocketMQ's producers: receipts, batches, compression, properties, refusals, and several brokers."""

import signal
import socket
import struct
import unittest
import zlib

import pulsar

from tests.interop.support.half_wire import PRODUCER, PRODUCER_SUCCESS, SEND_RECEIPT
from tests.interop.support.pulsar_wire import CONNECT, fields, frame, read_command, read_fields
from tests.interop.support.rocketmq_servers import RocketBrokers, RocketStandalone
from tests.interop.support.rocketmq_wire import IS_ONE_WAY, Wire, encode_batch, encode_frame
from tests.interop.support.servers import START_TIMEOUT_S, freeze, wait_until

SEND, BATCH = 10, 320
ERROR, ILLEGAL, NO_TOPIC, BAD_ARGUMENT = 1, 13, 17, 29
SPACE = "persistent/public/default"
# "abc" as lz4 and zstd write it.
LZ4 = bytes.fromhex("04224d18604082" "03000080616263" "00000000")
ZSTD = bytes.fromhex("28b52ffd2003" "190000616263")


def read_all(wire, topic, queue=0):
    found, offset = [], 0
    while (answer := wire.pull("readers", topic, offset, queue)).code != 19:
        found += answer.ok().messages()
        offset = answer.number("nextBeginOffset")
    return found


def locators_of(receipt):
    return [int(text[16:], 16) for text in receipt.ok().fields["msgId"].split(",")]


def send_together(wire, topic, bodies, **properties):
    """Sends all in one write, and returns the receipts."""
    text = "".join(f"{name}\x01{value}\x02" for name, value in properties.items())
    opaques = [next(wire.opaques) for _ in bodies]
    wire.socket.sendall(b"".join(
        encode_frame(310, {"a": "p", "b": topic, "c": "TBW102", "d": 1, "e": 0, "i": text}, body, opaque)
        for body, opaque in zip(bodies, opaques, strict=True)))
    return [wire.answer(opaque) for opaque in opaques]


class SendsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(RocketStandalone())
        cls.client = pulsar.Client(cls.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        cls.addClassCleanup(cls.client.close)

    def setUp(self):
        self.wire = self.enterContext(Wire(self.server.rocketmq_port))

    def as_pulsar(self, topic, count):
        reader = self.client.create_reader(f"{topic}-partition-0", pulsar.MessageId.earliest)
        self.addCleanup(reader.close)
        return [reader.read_next(int(START_TIMEOUT_S * 1000)) for _ in range(count)]

    def set_policy(self, topic, name, value):
        self.wire.create(topic).ok()
        self.server.ask("POST", f"{SPACE}/{topic}/{name}", value)

    def test_a_receipt_has_the_offset_and_the_locator_that_a_pull_shows(self):
        receipts = [self.wire.send("plain", b"first", 2, {"h": 7, "g": 1234}, TAGS="a", UNIQ_KEY="SAME"),
                    self.wire.ask(SEND, {"producerGroup": "p", "topic": "plain", "queueId": 2, "flag": 0,
                                         "properties": "UNIQ_KEY\x01SAME"}, b"second")]
        first, second = read_all(self.wire, "plain", 2)
        self.assertEqual([(r.number("queueId"), r.number("queueOffset"), *locators_of(r), r.fields["transactionId"])
                          for r in receipts], [(2, 0, first.locator, "SAME"), (2, 1, second.locator, "SAME")])
        self.assertEqual((first.body, first.flag, first.born_ms, first.properties["TAGS"], second.body),
                         (b"first", 7, 1234, "a", b"second"))
        self.assertIn(self.wire.send("plain", b"", -1).ok().number("queueId"), range(4))
        self.assertEqual(self.wire.send("plain", b"", 4).code, BAD_ARGUMENT)
        self.assertEqual(self.wire.send("missing", b"", fields={"c": ""}).code, NO_TOPIC)
        producer, = self.server.ask("GET", f"{SPACE}/plain-partition-2/stats")["publishers"]
        self.assertEqual(producer["metadata"]["protocol"], "rocketmq")

    def test_offsets_count_the_messages_of_other_protocols(self):
        producer = self.client.create_producer("mixed")
        self.addCleanup(producer.close)
        producer.send(b"pulsar")
        self.assertEqual(self.wire.send("mixed", b"rocket").ok().number("queueOffset"), 1)

    def test_sends_keep_their_order_while_their_topic_is_created_and_share_entries_unless_they_have_keys(self):
        bodies = [b"%d" % i for i in range(300)]
        for topic, properties in (("shared", {}), ("keyed", {"KEYS": "k"})):
            receipts = send_together(self.wire, topic, bodies, **properties)
            self.assertEqual([receipt.ok().number("queueOffset") for receipt in receipts], list(range(300)))
            self.assertEqual([message.body for message in read_all(self.wire, topic)], bodies)
            entries = self.server.ask("GET", f"{SPACE}/{topic}-partition-0/internalStats")["numberOfEntries"]
            self.assertEqual(entries == 300, bool(properties), entries)
        self.assertEqual([message.data() for message in self.as_pulsar("shared", 300)], bodies)

    def test_messages_that_fit_only_alone_are_stored(self):
        self.set_policy("small", "maxMessageSize", 1000)
        wait_until("the limit applies", lambda: self.wire.send("small", bytes(2000)).code == ERROR)
        bodies = [bytes([i]) * 600 for i in range(20)]
        first = [receipt.ok().number("queueOffset") for receipt in send_together(self.wire, "small", bodies)][0]
        self.assertCountEqual([message.body for message in read_all(self.wire, "small")[first:]], bodies)

    def test_a_one_way_send_is_stored(self):
        self.wire.create("one-way").ok()
        self.wire.start(310, {"b": "one-way", "e": 0}, b"quiet", IS_ONE_WAY)
        self.assertEqual((self.wire.send("one-way", b"").ok().number("queueOffset"), self.wire.answers), (1, {}))

    def test_a_batch_is_one_entry(self):
        self.wire.send("batched", b"before").ok()
        members = [(bytes([i]) * 100_000, {"KEYS": f"k{i}"}) for i in range(30)]
        receipt = self.wire.send("batched", encode_batch(members), code=BATCH)
        stored = read_all(self.wire, "batched")[1:]
        self.assertEqual((receipt.number("queueOffset"), locators_of(receipt)), (1, [m.locator for m in stored]))
        self.assertEqual([(m.body, {"KEYS": m.properties["KEYS"]}) for m in stored], members)
        self.assertEqual(self.server.ask("GET", f"{SPACE}/batched-partition-0/internalStats")["numberOfEntries"], 2)

    def test_a_split_batch_of_which_a_part_was_stored_before_gets_no_offset(self):
        """As a writer sends it again after a crash."""
        self.set_policy("halved", "deduplicationEnabled", True)
        self.server.ask("PUT", f"{SPACE}/halved/properties", {"queue.mode": "true"})
        self.server.ask("PUT", f"{SPACE}/halved/unload")
        peer = self.enterContext(socket.create_connection(("127.0.0.1", int(self.server.url.split(":")[-1])),
                                                          START_TIMEOUT_S))
        peer.sendall(CONNECT)
        read_command(peer, 3)
        peer.sendall(frame(PRODUCER, f1=b"persistent://public/default/halved-partition-0", f2=1, f3=1, f4=b"x",
                           f6=fields(f1=b"geminga.receiptOffset", f2=b"true")))
        read_command(peer, PRODUCER_SUCCESS)

        def last_offset(count):
            parts = [fields(f1=6, f6=fields(f1=1, f2=0, f3=count, f6=count - 1)),
                     fields(f1=b"x", f2=0, f3=1, f11=count, f24=count - 1), *(fields(f3=0, f8=i) for i in range(count))]
            body = b"".join(struct.pack(">I", len(part)) + part for part in parts)
            peer.sendall(struct.pack(">I", len(body)) + body)
            return read_fields(read_command(peer, SEND_RECEIPT)[3][0]).get(5)

        self.assertEqual((last_offset(2), last_offset(4), len(read_all(self.wire, "halved"))), ([1], None, 4))

    def test_compressed_bodies_are_stored_expanded(self):
        for codec, body in ((0, zlib.compress(b"abc")), (3, zlib.compress(b"abc")), (1, LZ4), (2, ZSTD)):
            self.wire.send("packed", body, fields={"f": codec << 8 | 1}).ok()
        self.assertEqual([(m.body, m.system_flags) for m in read_all(self.wire, "packed")], [(b"abc", 0)] * 4)
        self.assertEqual([message.data() for message in self.as_pulsar("packed", 4)], [b"abc"] * 4)

    def test_the_key_and_names_on_which_brokers_act(self):
        forged = {"queue.ttl": "1", "half.id": "1", "rocketmq.retries": "9", "__MSG_PROP_REPL_SOURCE_POSITION": "1:1"}
        self.wire.send("named", b"", KEYS=" one two", **forged).ok()
        self.wire.send("named", b"", KEYS="one", **{"__SHARDINGKEY": "shard"}).ok()
        first, second = self.as_pulsar("named", 2)
        self.assertEqual((first.partition_key(), second.partition_key()), ("one", "shard"))
        self.assertFalse(forged.keys() & first.properties().keys())
        pulled = read_all(self.wire, "named")[0]
        self.assertEqual((pulled.retries, pulled.properties), (0, pulled.properties | forged))

    def test_illegal_messages_are_refused_and_nothing_is_stored(self):
        self.wire.create("strict").ok()
        member = (b"x", {})
        for name, body, options in (
                ("4 MiB", bytes((4 << 20) + 1), {}),
                ("32,767", b"", {"LONG": "x" * 32767}),
                ("expands", zlib.compress(bytes(6 << 20)), {"fields": {"f": 1}}),
                ("damaged", zlib.compress(b"abc")[:-1], {"fields": {"f": 1}}),
                ("codec", b"abc", {"fields": {"f": 4 << 8 | 1}}),
                ("malformed", encode_batch([member])[:-1], {"code": BATCH}),
                ("65,536", b"", {"code": BATCH}),
                ("65,536", encode_batch([member] * 65537), {"code": BATCH}),
                ("compressed", encode_batch([member]), {"code": BATCH, "fields": {"f": 1}}),
                ("delayed", encode_batch([member, (b"", {"DELAY": "1"})]), {"code": BATCH}),
                ("delayed", b"", {"TRAN_MSG": "TRUE", "DELAY": "1"}),
                ("transactional", encode_batch([member, (b"", {"TRAN_MSG": "true"})]), {"code": BATCH})):
            with self.subTest(name):
                answer = self.wire.send("strict", body, **options)
                self.assertEqual(answer.code, ILLEGAL)
                self.assertIn(name, answer.remark)
        self.assertEqual(self.wire.send("strict", bytes(4 << 20)).ok().number("queueOffset"), 0)

    def test_a_topic_refuses_as_for_other_protocols(self):
        self.wire.send("ended", b"", fields={"d": 1}).ok()
        self.server.ask("POST", f"{SPACE}/ended/terminate/partitions")
        self.assertRegex(self.wire.send("ended", b"").remark, "(?i)terminated")
        self.set_policy("typed", "schemaValidationEnforced", True)
        self.server.ask("POST", "schemas/public/default/typed/schema", {"type": "STRING", "schema": ""})
        self.assertEqual(self.wire.send("typed", b"").code, ILLEGAL)
        self.set_policy("full", "backlogQuota", {"limitSize": 1, "policy": "producer_exception"})
        self.server.ask("PUT", f"{SPACE}/full/subscription/slow")
        self.wire.send("full", bytes(100))
        self.server.ask("PUT", f"{SPACE}/full/unload")
        wait_until("the quota applies", lambda: "quota" in self.wire.send("full", bytes(100)).remark)

    def test_a_quota_that_holds_producers_refuses_the_sends_that_are_under_way(self):
        server = self.enterContext(RocketStandalone(["backlogQuotaCheckIntervalInSeconds=1",
                                                     "maxPublishRatePerTopicInMessages=50"]))
        wire = self.enterContext(Wire(server.rocketmq_port))
        wire.create("t").ok()
        server.ask("PUT", f"{SPACE}/t/subscription/slow")
        server.ask("POST", f"{SPACE}/t/backlogQuota", {"limitSize": 100_000, "policy": "producer_request_hold"})
        bodies = [b"%1000d" % number for number in range(2000)]
        answers = send_together(wire, "t", bodies)
        self.assertEqual({(answer.code, "quota" in answer.remark) for answer in answers}, {(0, False), (ERROR, True)})
        self.assertEqual({answer.remark for answer in answers if answer.code}, {wire.send("t", b"later").remark})
        self.assertLessEqual({body for body, answer in zip(bodies, answers, strict=True) if not answer.code},
                             {message.body for message in read_all(wire, "t")})

    def test_a_namespace_that_requires_encryption_takes_no_sends(self):
        self.wire.create("secret").ok()
        self.server.ask("POST", "namespaces/public/default/encryptionRequired", True)
        try:
            wait_until("it applies", lambda: "ncrypt" in self.wire.send("secret", b"").remark)
        finally:
            self.server.ask("POST", "namespaces/public/default/encryptionRequired", False)
        wait_until("it applies no more", lambda: self.wire.send("secret", b"").code == 0)

    def test_a_publish_rate_holds_sends_back_and_fails_none(self):
        self.set_policy("paced", "publishRate", {"publishThrottlingRateInMsg": 200, "publishThrottlingRateInByte": -1})
        receipts = send_together(self.wire, "paced", [bytes(1000)] * 400)
        self.assertEqual([receipt.ok().number("queueOffset") for receipt in receipts], list(range(400)))
        self.assertGreater(self.server.ask("GET", f"{SPACE}/paced-partition-0/stats")["publishRateLimitedTimes"], 0)

    def test_a_deleted_topic_is_not_brought_back_by_its_writer(self):
        self.wire.send("gone", b"", fields={"d": 1}).ok()
        self.server.ask("DELETE", f"{SPACE}/gone/partitions?force=true")
        self.assertNotEqual(self.wire.send("gone", b"", fields={"c": ""}).code, 0)
        self.assertEqual([name for name in self.server.ask("GET", SPACE) if "gone" in name], [])


class BrokersTest(unittest.TestCase):
    def test_any_broker_gives_true_receipts_while_partitions_move(self):
        cluster = self.enterContext(RocketBrokers(2))
        wires = [self.enterContext(Wire(broker.rocketmq_port)) for broker in cluster.brokers]
        wires[0].create("spread", 4).ok()
        receipts = {}

        def send_round(name, some, act=lambda: None):
            started = [(wire, queue, body, wire.start_send("spread", body, queue))
                       for index, wire in enumerate(some) for queue in range(4)
                       for body in (f"{name} {index} {i}".encode() for i in range(20))]
            act()
            for wire, queue, body, opaque in started:
                receipts[queue, wire.answer(opaque).ok().number("queueOffset")] = body

        send_round("first", wires)
        send_round("second", wires, lambda: cluster.ask("PUT", "namespaces/public/default/unload"))
        send_round("third", wires[:1], lambda: cluster.brokers[1].end(signal.SIGTERM))
        stored = {(queue, m.offset): m.body for queue in range(4) for m in read_all(wires[0], "spread", queue)}
        self.assertEqual((len(receipts), stored | receipts), (400, stored))

    def test_sends_that_wait_for_storage_neither_block_others_nor_the_stop(self):
        cluster = self.enterContext(RocketBrokers(1))
        broker, = cluster.brokers
        wire = self.enterContext(Wire(broker.rocketmq_port))
        wire.send("stuck", b"").ok()
        bookie = cluster.cluster.bookies[0].process
        freeze(bookie)
        try:
            waiting = wire.start_send("stuck", b"")
            wire.ask(105, {"topic": "stuck"}).ok()
            broker.process.send_signal(signal.SIGTERM)
            self.assertNotEqual(wire.answer(waiting).code, 0)
        finally:
            bookie.send_signal(signal.SIGCONT)
        self.assertEqual(broker.process.wait(START_TIMEOUT_S), 0)
        broker.end(signal.SIGTERM)


if __name__ == "__main__":
    unittest.main()
