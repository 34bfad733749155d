"""Pulls, filters, bounds and queries of RocketMQ's listener."""

import base64
import json
import os
import signal
import socket
import subprocess
import tempfile
import time
import unittest
import urllib.request
from urllib.parse import quote

import pulsar
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.rocketmq.test_rocketmq_pop import Group
from tests.interop.storage.test_memory_limit import is_sanitized
from tests.interop.support import pulsar_wire
from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.protocol_clients import CLIENTS, Message
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.rocketmq_servers import RocketBrokers, RocketStandalone
from tests.interop.support.rocketmq_wire import Wire, encode_batch
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, freeze, wait_until

PULL, BY_KEY, AT_TIME, END, START, EARLIEST, BY_ID, CHECK, BATCH = 11, 12, 29, 30, 31, 32, 33, 46, 320
RESET = 222
ERROR, UNAVAILABLE, NOT_PERMITTED, NO_TOPIC, NONE, AGAIN, MOVED, NOT_FOUND = 1, 14, 16, 17, 19, 20, 21, 22
BAD_FILTER, NO_SUBSCRIPTION, OLD_SUBSCRIPTION, BAD_ARGUMENT = 23, 24, 25, 29
LONG_MS = 2000 * START_TIMEOUT_S
SECURED = ("authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin",
           "authenticationProviders=AuthenticationProviderToken",
           f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}")


def send_batch(wire, topic, messages, queue=0):
    wire.send(topic, encode_batch(messages), queue, code=BATCH).ok()


def send_apart(wire, topic, born_ms=1):
    """No other message is stored in the same millisecond."""
    time.sleep(0.003)
    return wire.send(topic, b"x", fields={"g": born_ms}).ok()


def read_all(wire, topic, offset=0, **options):
    """Pulls up to the end, as a client does."""
    found = []
    while (answer := wire.pull("g", topic, offset, **options)).code != NONE:
        assert answer.code in (0, AGAIN, UNAVAILABLE), answer
        found += answer.messages()
        offset = int(answer.fields.get("nextBeginOffset", offset))
    return found


def bodies(messages):
    return [message.body for message in messages]


def result_of(answer):
    return answer.code, answer.number("nextBeginOffset")


def bound(wire, code, topic, queue=0, **more):
    return wire.ask(code, {"topic": topic, "queueId": queue} | more).ok().number("offset")


def by_key(wire, topic, key, **more):
    return wire.ask(BY_KEY, {"topic": topic, "key": key, "maxNum": 32, "beginTimestamp": 0,
                             "endTimestamp": 2**63 - 1} | more)


def locator_of(receipt):
    return int(receipt.ok().fields["msgId"][16:], 16)


class PullsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        port, = free_ports(1)
        cls.kafka = {"bootstrap.servers": f"127.0.0.1:{port}"}
        cls.server = cls.enterClassContext(RocketStandalone([f"kafkaListeners=PLAINTEXT://127.0.0.1:{port}"]))

    def setUp(self):
        self.wire = self.enterContext(Wire(self.server.rocketmq_port))
        self.topic = self.id().rpartition(".")[2]
        self.wire.create(self.topic, 2).ok()

    def producer(self, **options):
        client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        return client.create_producer(f"{self.topic}-partition-0", **options)

    def test_a_message_arrives_as_it_was_sent(self):
        properties = {"TAGS": "eu", "KEYS": "a b", "UNIQ_KEY": "U1", "queue.priority": "7", "größe": "ü"}
        receipt = self.wire.send(self.topic, b"paid", 1, {"g": 1234, "h": -5}, **properties)
        answer = self.wire.pull("g", self.topic, queue=1).ok()
        message, = answer.messages()
        self.assertEqual((message.topic, message.queue, message.offset, message.locator, message.flag, message.born_ms,
                          message.body), (self.topic, 1, 0, locator_of(receipt), -5, 1234, b"paid"))
        self.assertEqual(message.properties, properties | {"CLUSTER": "DefaultCluster"})
        self.assertEqual(answer.fields, {"nextBeginOffset": "1", "minOffset": "0", "maxOffset": "1",
                                         "suggestWhichBrokerId": "0"})

    def test_a_batch_is_cut_at_the_offset_the_count_and_the_size(self):
        send_batch(self.wire, self.topic, [(b"%d" % i * 1000, {}) for i in range(10)])
        for offset, most, wanted in ((3, 4, [3, 4, 5, 6]), (7, 2, [7, 8]), (2, 1, [2]), (4, 0, [4]), (9, 32, [9])):
            answer = self.wire.pull("g", self.topic, offset, most=most)
            self.assertEqual([(m.offset, m.body) for m in answer.messages()], [(i, b"%d" % i * 1000) for i in wanted])
            self.assertEqual(result_of(answer), (0, wanted[-1] + 1))
        for size, count in ((1, 1), (2600, 2)):
            answer = self.wire.ask(361, {"consumerGroup": "g", "topic": self.topic, "queueId": 0, "queueOffset": 0,
                                         "maxMsgNums": 32, "maxMsgBytes": size, "sysFlag": 4, "subscription": "*"})
            self.assertEqual(len(answer.messages()), count)

    def test_a_pull_returns_at_most_32_messages(self):
        send_batch(self.wire, self.topic, [(b"x", {})] * 40)
        answer = self.wire.pull("g", self.topic, most=1000)
        self.assertEqual((len(answer.messages()), result_of(answer)), (32, (0, 32)))

    def test_empty_parts_of_tags_are_skipped_and_the_rest_is_literal(self):
        send_batch(self.wire, self.topic, [(tag.encode(), {"TAGS": tag}) for tag in ("x", "y", "x|y", "|y", "*")])
        for text, wanted in (("x||||y", b"x y"), ("||y|| ||", b"y"), ("x|y", b"x|y"), ("x|||y", b"x |y"),
                             ("x || *", b"x *")):
            self.assertEqual(bodies(self.wire.pull("g", self.topic, expression=text).messages()), wanted.split(), text)
        for text in "||", " || ":
            self.assertEqual(self.wire.pull("g", self.topic, expression=text).code, BAD_FILTER, text)

    def test_a_pull_waits_over_rejected_messages(self):
        self.assertEqual(result_of(self.wire.pull("g", self.topic, wait_ms=50)), (NONE, 0))
        waiting = self.wire.start_pull("g", self.topic, expression="eu || us", wait_ms=LONG_MS)
        for tag in ("asia", "africa", "us"):
            self.wire.send(self.topic, tag.encode(), TAGS=tag).ok()
        answer = self.wire.answer(waiting)
        self.assertEqual((bodies(answer.messages()), result_of(answer)), ([b"us"], (0, 3)))
        self.assertEqual(result_of(self.wire.pull("g", self.topic, expression="none", wait_ms=50)), (AGAIN, 3))

    def test_a_scan_over_rejected_messages_is_bounded(self):
        for _ in range(3):
            send_batch(self.wire, self.topic, [(b"x" * 1000, {"n": 1})] * 3000)
        self.wire.send(self.topic, b"wanted", n=12).ok()
        sql = {"expression": "n > 9 AND missing IS NULL", "kind": "SQL92"}
        code, offset = result_of(self.wire.pull("g", self.topic, wait_ms=LONG_MS, **sql))
        self.assertTrue(code == AGAIN and 0 < offset < 9000, (code, offset))
        self.assertEqual(bodies(read_all(self.wire, self.topic, offset, **sql)), [b"wanted"])

    def test_a_pull_without_a_filter_takes_that_of_the_heartbeat(self):
        def pull(version):
            return self.wire.ask(PULL, {"consumerGroup": "g", "topic": self.topic, "queueId": 0, "queueOffset": 0,
                                        "maxMsgNums": 32, "sysFlag": 0, "subVersion": version})
        send_batch(self.wire, self.topic, [(tag.encode(), {"TAGS": tag}) for tag in "abab"])
        self.assertEqual(pull(1).code, NO_SUBSCRIPTION)
        for tag in "ab":
            self.wire.heartbeat("c", {"g": {self.topic: tag}}).ok()
            self.assertEqual(bodies(pull(1).messages()), [tag.encode()] * 2)
        self.assertEqual(pull(2).code, OLD_SUBSCRIPTION)

    def test_invalid_requests_are_refused(self):
        for kind, text, code in (("SQL92", "a = 1", 0), ("TAG", "a || b", 0), ("SQL92", "a = ", BAD_FILTER),
                                 ("SQL92", "(" * 1000, BAD_FILTER), ("CLASS", "a", BAD_FILTER)):
            body = {"subscriptionData": {"expressionType": kind, "subString": text}}
            self.assertEqual(self.wire.ask(CHECK, None, body).code, code, text)
            self.assertEqual(self.wire.pull("g", self.topic, expression=text, kind=kind).code, code or NONE, text)
        for options in ({"offset": -1}, {"queue": 2}, {"queue": -1}, {"most": -1}, {"offset": "x"}):
            self.assertEqual(self.wire.pull("g", self.topic, **options).code, BAD_ARGUMENT, options)
        self.assertEqual(self.wire.pull("g", "missing").code, NO_TOPIC)
        self.assertEqual(self.wire.pull("new", "%RETRY%new").code, NONE)
        self.wire.ask(17, {"topic": self.topic, "readQueueNums": 2, "writeQueueNums": 2, "perm": 2}).ok()
        self.assertEqual(self.wire.pull("g", self.topic).code, NOT_PERMITTED)

    def test_bounds_and_offsets_outside_of_them(self):
        self.assertEqual([bound(self.wire, code, self.topic, timestamp=5) for code in (START, END, AT_TIME)], [0] * 3)
        receipts = [send_apart(self.wire, self.topic, born_ms) for born_ms in (1, 2 * 10**12, 5, 4, 3)]
        times = [message.stored_ms for message in read_all(self.wire, self.topic)]
        admin = AdminClient(self.kafka)
        for result in admin.delete_records([TopicPartition(self.topic, 0, 2)]).values():
            result.result()
        self.assertEqual([bound(self.wire, code, self.topic) for code in (START, END)], [2, 5])
        self.assertEqual([bound(self.wire, AT_TIME, self.topic, timestamp=time_ms)
                          for time_ms in (0, times[0], times[2] + 1, times[3], times[4] + 1)], [2, 2, 3, 3, 5])
        answer = self.wire.ask(RESET, {"group": "back", "topic": self.topic, "queueId": 0, "timestamp": times[3]}).ok()
        self.assertEqual(self.wire.committed("back", self.topic).number("offset"), 3, answer)
        self.assertEqual(bound(self.wire, AT_TIME, self.topic, timestamp=times[4] - 1, boundaryType="UPPER"), 3)
        self.assertEqual(self.wire.ask(EARLIEST, {"topic": self.topic, "queueId": 0}).number("timestamp"), times[2])
        self.assertEqual([result_of(self.wire.pull("g", self.topic, offset)) for offset in (1, 2, 5, 6, 2**63 - 1)],
                         [(MOVED, 2), (0, 5), (NONE, 5), (MOVED, 5), (MOVED, 5)])
        self.assertEqual([self.wire.ask(BY_ID, {"offset": locator_of(r)}).code for r in receipts[1:3]], [ERROR, 0])

    def test_only_committed_records_of_kafka_are_read(self):
        producer = Producer(self.kafka | {"transactional.id": "t", "compression.type": "zstd"})
        producer.init_transactions()
        for word, end in (("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)):
            producer.begin_transaction()
            for i in range(2):
                producer.produce(self.topic, word, f"k{i}", 0, headers={"TAGS": "eu", "bad": "a\x01b"})
            producer.flush()
            self.assertEqual(read_all(self.wire, self.topic), [])
            end()
        wait_until("the commit has arrived", lambda: bound(self.wire, END, self.topic) == 6)
        found = read_all(self.wire, self.topic, expression="eu")
        self.assertEqual([(m.offset, m.body, m.properties) for m in found], [
            (3 + i, b"committed", {"TAGS": "eu", "KEYS": f"k{i}", "CLUSTER": "DefaultCluster"}) for i in range(2)])
        self.assertEqual([m.offset for m in by_key(self.wire, self.topic, "k1").messages()], [4])

    def test_batches_and_chunks_of_pulsar_are_read(self):
        producer = self.producer(compression_type=pulsar.CompressionType.LZ4, batching_enabled=True,
                                 batching_max_publish_delay_ms=LONG_MS)
        for i in range(3):
            producer.send_async(b"%d" % i, None, {"n": str(i), "long": "x" * 40000})
        producer.flush()
        large = os.urandom(6 << 20)
        self.producer(chunking_enabled=True, compression_type=pulsar.CompressionType.LZ4).send(large, {"n": "3"})
        found = read_all(self.wire, self.topic, expression="n > 0", kind="SQL92")
        self.assertEqual([(m.offset, sorted(m.properties)) for m in found], [(i, ["CLUSTER", "n"]) for i in (1, 2, 4)])
        self.assertTrue(bodies(found) == [b"1", b"2", large])

    def test_what_cannot_be_given_is_never_skipped(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        private, public = f"{folder}/private.pem", f"{folder}/public.pem"
        subprocess.run(["openssl", "genrsa", "-out", private, "2048"], check=True, capture_output=True)
        subprocess.run(["openssl", "rsa", "-in", private, "-pubout", "-out", public], check=True, capture_output=True)
        self.producer(encryption_key="k", crypto_key_reader=pulsar.CryptoKeyReader(public, private)).send(b"secret")
        producer = Producer(self.kafka | {"compression.type": "zstd", "message.max.bytes": 32 << 20})
        producer.produce(self.topic, bytes(16 << 20), partition=0)
        producer.flush()
        self.wire.send(self.topic, b"last").ok()
        message, = self.wire.pull("g", self.topic).messages()
        self.assertEqual(message.properties["pulsar.entry"], "encrypted")
        answer = self.wire.pull("g", self.topic, 1)
        self.assertEqual(answer.code, ERROR)
        self.assertIn("offset 1 is larger", answer.remark)
        self.assertEqual(bodies(read_all(self.wire, self.topic, 2)), [b"last"])

    def test_a_chunked_message_that_is_too_large_is_not_given_in_part(self):
        self.producer(chunking_enabled=True).send(bytes(16 << 20))
        last = self.wire.send(self.topic, b"last").number("queueOffset")
        answer = self.wire.pull("g", self.topic)
        self.assertEqual(answer.code, ERROR)
        self.assertIn(f"offset {last - 1} is larger", answer.remark)
        self.assertEqual(bodies(read_all(self.wire, self.topic, last)), [b"last"])

    def test_a_client_that_does_not_read_gets_few_messages(self):
        self.wire.send(self.topic, bytes(1 << 20)).ok()
        idle = self.enterContext(Wire(self.server.rocketmq_port))
        self.assertEqual(idle.pull("g", self.topic, 1).code, NONE)
        pulls = [idle.start_pull(f"g{i}", self.topic, 1, wait_ms=LONG_MS) for i in range(300)]
        idle.pull("g", self.topic, 1)
        self.wire.send(self.topic, bytes(1 << 20)).ok()
        self.assertEqual(len(read_all(self.wire, self.topic)), 2)
        results = [result_of(idle.answer(pull)) for pull in pulls]
        self.assertEqual(set(results), {(0, 2), (AGAIN, 1)})

    def test_the_dispatch_rate_holds(self):
        self.server.ask("POST", f"persistent/public/default/{self.topic}/dispatchRate", {
            "dispatchThrottlingRateInMsg": 5, "dispatchThrottlingRateInByte": -1, "ratePeriodInSecond": 3600})
        for _ in range(20):
            self.wire.send(self.topic, b"x").ok()
        wait_until("pulls get less", lambda: len(self.wire.pull("g", self.topic).messages()) < 20)

    def test_keys_are_found_with_and_without_the_index(self):
        for i in range(70):
            self.wire.send(self.topic, b"%d" % i, i % 2, KEYS=f"all k{i}", UNIQ_KEY=f"U{i}").ok()
        send_batch(self.wire, self.topic, [(b"other", {"KEYS": "x"}), (b"second", {"KEYS": "k7"})])
        for is_indexed in (False, True):
            if is_indexed:
                self.server.ask("PUT", f"persistent/public/default/{self.topic}/properties",
                                {"queue.index": "true", "queue.index.properties": "UNIQ_KEY"})
            self.assertEqual(sorted(bodies(by_key(self.wire, self.topic, "k7").messages())), [b"7", b"second"])
            message, = by_key(self.wire, self.topic, "U9", _UNIQUE_KEY_QUERY=True).messages()
            self.assertEqual((message.body, message.queue, message.offset), (b"9", 1, 4))
            for most, count in ((3, 3), (1000, 64)):
                self.assertEqual(len(by_key(self.wire, self.topic, "all", maxNum=most).messages()), count)
            for key, more in (("k", {}), ("k9", {"endTimestamp": message.stored_ms - 1}),
                              ("k9", {"beginTimestamp": message.stored_ms + 1})):
                self.assertEqual(by_key(self.wire, self.topic, key, **more).code, NOT_FOUND, more)

    def test_an_id_is_found_with_and_without_its_topic(self):
        self.wire.create("odd-partition-3").ok()
        self.wire.send(self.topic, b"first", 1).ok()
        for topic, queue in ((self.topic, 1), ("odd-partition-3", 0)):
            locator = locator_of(self.wire.send(topic, b"wanted", queue))
            for more in ({}, {"topic": self.topic}):
                message, = self.wire.ask(BY_ID, {"offset": locator} | more).ok().messages()
                self.assertEqual((message.topic, message.body), (topic, b"wanted"))
                for wrong in (locator + 1, locator + 2, locator ^ 1 << 60):
                    self.assertEqual(self.wire.ask(BY_ID, {"offset": wrong} | more).remark, "No message has this id")


class StoresTest(unittest.TestCase):
    PATH = "persistent/public/default/t"

    def run_job(self, job, body=None):
        self.server.ask("PUT", f"{self.PATH}/{job}", body)
        wait_until(f"the {job} ends", lambda: self.server.ask("GET", f"{self.PATH}/{job}")["status"] != "RUNNING")
        self.assertEqual(self.server.ask("GET", f"{self.PATH}/{job}")["status"], "SUCCESS")

    def check(self, wire, wanted):
        self.assertEqual(read_all(wire, "t"), wanted)
        self.assertEqual(read_all(wire, "t", expression="amqp"), [m for m in wanted if m.properties["TAGS"] == "amqp"])
        for message in wanted:
            self.assertEqual(bound(wire, AT_TIME, "t", timestamp=message.stored_ms), message.offset)
            self.assertEqual(wire.ask(BY_ID, {"offset": message.locator}).messages(), [message])

    def test_waiting_pulls_share_the_read_of_a_message_that_no_cache_has(self):
        server = self.enterContext(RocketStandalone(["numIOThreads=1"]))
        wire, large = self.enterContext(Wire(server.rocketmq_port)), os.urandom(2 << 20)
        wire.send("t", b"old").ok()
        groups = [f"g{number}" for number in range(12)]
        for group in groups:
            wait_until("the group is served", lambda group=group: wire.pull(group, "t", 1).code == NONE)
        pulls = [wire.start_pull(group, "t", 1, wait_ms=LONG_MS) for group in groups]
        self.assertEqual(wire.pull("g", "t", 1, wait_ms=200).code, NONE)
        wire.send("t", large).ok()
        self.assertLessEqual({result_of(wire.answer(pull)) for pull in pulls}, {(0, 2), (AGAIN, 1)})
        reads = wait_until("the bookie has counted", lambda: server.metric("bookie_READ_BYTES") // len(large))
        self.assertEqual(reads, 1)

    def test_pulls_that_seek_one_offset_share_their_reads(self):
        server = self.enterContext(RocketStandalone(["numIOThreads=1"]))
        wire, large = self.enterContext(Wire(server.rocketmq_port)), os.urandom(2 << 20)
        for body in b"old", large:
            wire.send("t", body).ok()
        wait_until("the group is served", lambda: wire.pull("g", "t", 2).code == NONE)
        freeze(server.process)  # only pulls that arrive together share a read
        try:
            pulls = [wire.start_pull("g", "t", 1) for _ in range(24)]
        finally:
            server.process.send_signal(signal.SIGCONT)
        self.assertLessEqual({result_of(wire.answer(pull)) for pull in pulls}, {(0, 2), (AGAIN, 1)})
        reads = wait_until("the bookie has counted", lambda: server.metric("bookie_READ_BYTES") // len(large))
        self.assertLess(reads, 6)

    def test_the_brokers_time_replaces_that_of_a_producer_with_a_wrong_clock(self):
        server = self.enterContext(RocketStandalone())
        self.enterContext(Wire(server.rocketmq_port)).create("t").ok()
        self.check_wrong_clock(server)

    def test_pulsars_interceptor_does_that_on_a_topic_of_pulsar(self):
        server = self.enterContext(RocketStandalone([
            "brokerEntryMetadataInterceptors=org.apache.pulsar.common.intercept."
            "AppendBrokerTimestampMetadataInterceptor"]))
        server.ask("PUT", f"{self.PATH}/partitions", 1)
        self.check_wrong_clock(server)

    def test_a_copy_that_the_replicator_has_created_gets_the_brokers_time_too(self):
        east, west = regions = [self.enterContext(RocketStandalone(name=name)) for name in ("east", "west")]
        wire = self.enterContext(Wire(east.rocketmq_port))
        wire.create("t").ok()
        wire.pull("g", "t")  # loads it
        introduce(regions)
        replicate(regions)
        wait_until("west has the topic", lambda: "persistent://public/default/t" in west.ask(
            "GET", "persistent/public/default/partitioned"))
        self.check_wrong_clock(west)

    def check_wrong_clock(self, server):
        wire = self.enterContext(Wire(server.rocketmq_port))
        with socket.create_connection(("127.0.0.1", server.port), START_TIMEOUT_S) as peer:
            peer.sendall(pulsar_wire.CONNECT)
            pulsar_wire.read_frame(peer, 3)
            peer.sendall(pulsar_wire.frame(5, f1=b"persistent://public/default/t-partition-0", f2=1, f3=1))
            pulsar_wire.read_frame(peer, 17)
            for sequence in range(3):
                send_apart(wire, "t")
                time.sleep(0.003)
                peer.sendall(pulsar_wire.message_frame(1, sequence, b"of 1970", pulsar_wire.fields(f6=b"old")))
                pulsar_wire.read_frame(peer, 7)
        times = [message.stored_ms for message in read_all(wire, "t")]
        self.assertEqual([bound(wire, AT_TIME, "t", timestamp=stored_ms) for stored_ms in times], list(range(6)))
        found = by_key(wire, "t", "old", beginTimestamp=times[2]).messages()
        self.assertCountEqual([message.offset for message in found], [3, 5])
        self.assertEqual([loan.message.stored_ms for loan in Group(wire, "p", "t").take(6, initMode=0)], times)

    def test_entries_of_mqtt_and_amqp_are_read_after_offload_and_a_kill(self):
        store, (port,) = self.enterContext(tempfile.TemporaryDirectory()), free_ports(1)
        self.server = self.enterContext(AllListeners([
            f"rocketmqListeners=rocketmq://127.0.0.1:{port}", "managedLedgerOffloadDriver=filesystem",
            f"fileSystemURI=file://{store}", "managedLedgerOffloadDeletionLagMs=0"]))
        self.server.open_topic("public/default/t")
        sent = [(protocol, f"t/{protocol}{i}") for i in range(2) for protocol in ("mqtt", "amqp")]
        for protocol, key in sent:
            with CLIENTS[protocol](self.server, "public/default/t") as client:
                time.sleep(0.003)
                client.send(Message(b"\xff" + key.encode(), key.encode(), ((b"TAGS", protocol.encode()),)))
            self.server.ask("PUT", f"{self.PATH}/unload")
        with Wire(port) as wire:
            found = read_all(wire, "t")
            self.assertEqual([(m.body, m.properties["TAGS"], m.properties["KEYS"]) for m in found],
                             [(b"\xff" + key.encode(), protocol, key) for protocol, key in sent])
            self.check(wire, found)
        self.run_job("offload", self.server.ask("GET", f"{self.PATH}/lastMessageId"))
        self.server.restart()
        self.assertTrue(self.server.ask("GET", f"{self.PATH}/internalStats")["ledgers"][0]["offloaded"])
        with Wire(port) as wire:
            self.check(wire, found)
            self.assertEqual(by_key(wire, "t", "t/amqp0").messages(), [found[1]])


class ClusterTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(RocketBrokers(3, ["numIOThreads=2"]))

    def wires(self):
        return [self.enterContext(Wire(broker.rocketmq_port)) for broker in self.cluster.brokers]

    def owner_of(self, topic):
        url = f"{self.cluster.brokers[0].address.http}/lookup/v2/topic/persistent/public/default/{topic}-partition-0"
        with urllib.request.urlopen(url, timeout=START_TIMEOUT_S) as answer:
            port = int(json.load(answer)["brokerUrl"].rpartition(":")[2])
        return [broker.address.port for broker in self.cluster.brokers].index(port)

    def test_any_broker_reads_and_searches_any_queue(self):
        wires, large = self.wires(), os.urandom(4 << 20)
        wires[0].create("spread", 4).ok()
        for queue in range(4):
            send_batch(wires[0], "spread", [(b"%d" % i * 300, {"KEYS": f"k{i}"}) for i in range(500)], queue)
        time.sleep(0.003)
        locator = locator_of(wires[0].send("spread", large, 3, {"g": 1}))
        for wire in wires:
            for queue in range(4):
                found = read_all(wire, "spread", 7, queue=queue)
                self.assertTrue(bodies(found) == [b"%d" % i * 300 for i in range(7, 500)] + [large] * (queue == 3))
                self.assertEqual(bound(wire, END, "spread", queue), 500 + (queue == 3))
            self.assertEqual(result_of(wire.pull("g", "spread", 900)), (MOVED, 500))
            self.assertEqual(bound(wire, AT_TIME, "spread", 3, timestamp=found[-1].stored_ms), 500)
            self.assertEqual(sorted((m.queue, m.offset) for m in by_key(wire, "spread", "k42").messages()),
                             [(queue, 42) for queue in range(4)])
            self.assertTrue(bodies(wire.ask(BY_ID, {"offset": locator}).messages()) == [large])

    def test_thousands_of_waiting_pulls_hold_up_nothing(self):
        wires = self.wires()
        wires[0].create("crowded").ok()
        wires[0].send("crowded", b"old").ok()
        for wire in wires:
            pulls = [wire.start_pull(f"g{i}", "crowded", 1, wait_ms=LONG_MS) for i in range(1200)]
            self.assertEqual(bodies(read_all(wire, "crowded")), [b"old"])
            self.assertEqual(set(pulls) & set(wire.answers), set())

    def test_one_large_message_ends_many_waits_at_another_broker(self):
        wires = self.wires()
        wires[0].create("heavy").ok()
        wires[0].send("heavy", b"old").ok()
        wire = wires[self.owner_of("heavy") - 1]
        count = 12 if is_sanitized() else 120  # a sanitizer copies 120 MiB more slowly than brokers wait for a PONG
        pulls = [wire.start_pull(f"g{i}", "heavy", 1, wait_ms=LONG_MS) for i in range(count)]
        self.assertEqual(wire.pull("g", "heavy", 1, wait_ms=200).code, NONE)
        wire.send("heavy", bytes(1 << 20)).ok()
        self.assertLessEqual({result_of(wire.answer(pull)) for pull in pulls}, {(0, 2), (AGAIN, 1)})

    def test_a_waiting_pull_follows_a_move_and_a_kill(self):
        wires = self.wires()
        wires[0].create("moving").ok()
        wires[0].send("moving", b"0").ok()
        pulls = [wire.start_pull("g", "moving", 1, wait_ms=LONG_MS) for wire in wires]
        self.cluster.ask("PUT", "namespaces/public/default/unload")
        wait_until("it is stored", lambda: not wires[0].send("moving", b"1").code)
        for wire, pull in zip(wires, pulls, strict=True):
            self.assertEqual(wire.answer(pull).messages()[0].body, b"1")
        index = self.owner_of("moving")
        wire = wires[index - 1]
        end = bound(wire, END, "moving")
        pull = wire.start_pull("g", "moving", end, wait_ms=LONG_MS)
        self.cluster.restart(index)
        wait_until("it is stored", lambda: not wire.send("moving", b"2").code)
        self.assertEqual(wire.answer(pull).messages()[0].body, b"2")


class RightsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(RocketStandalone(SECURED))

    def wire(self, role):
        return self.enterContext(Wire(self.server.rocketmq_port, token({"sub": role})))

    def permit(self, role, topic):
        request = urllib.request.Request(
            f"{self.server.http}/admin/v2/persistent/public/default/{quote(topic)}/permissions/{role}",
            json.dumps(["consume"]).encode(),
            {"Content-Type": "application/json", "Authorization": f"Bearer {token({'sub': 'admin'})}"})
        urllib.request.urlopen(request, timeout=START_TIMEOUT_S).close()

    def test_a_message_needs_the_right_to_the_topic_that_it_came_from(self):
        admin, ann = self.wire("admin"), self.wire("ann")
        for topic in ("open", "closed", "%DLQ%g"):
            admin.create(topic).ok()
        self.permit("ann", "open")
        secret = locator_of(admin.send("closed", b"secret", KEYS="k"))
        letters = [locator_of(admin.send("%DLQ%g", topic.encode(), RETRY_TOPIC=topic, KEYS=topic))
                   for topic in ("open", "closed", "open")]
        wait_until("she may read", lambda: not ann.pull("g", "%DLQ%g").code)
        self.assertEqual(result_of(ann.pull("g", "%DLQ%g")), (0, 1))
        self.assertEqual(len(by_key(ann, "%DLQ%g", "open").messages()), 2)
        for answer in (ann.pull("g", "%DLQ%g", 1), ann.pull("g", "closed"), by_key(ann, "closed", "k"),
                       by_key(ann, "%DLQ%g", "closed"), ann.ask(END, {"topic": "closed", "queueId": 0}),
                       ann.ask(BY_ID, {"offset": secret, "topic": "open"}), ann.ask(BY_ID, {"offset": letters[1]})):
            self.assertEqual((answer.code, answer.body), (NOT_PERMITTED, b""))
        for answer in (ann.pull("g", "%DLQ%g", 1), *(ann.ask(BY_ID, {"offset": at}) for at in (secret, letters[1]))):
            self.assertEqual(answer.remark, "The permission consume is missing for the message's topic in "
                                            "public/default")
        self.assertEqual(bodies(ann.ask(BY_ID, {"offset": letters[0]}).messages()), [b"open"])
        self.permit("ann", "closed")
        wait_until("she may read on", lambda: not ann.pull("g", "%DLQ%g", 1).code)
        self.assertEqual(bodies(read_all(ann, "%DLQ%g")), [b"open", b"closed", b"open"])


if __name__ == "__main__":
    unittest.main()
