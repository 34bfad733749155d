"""GET TOPIC/search, with which the console searches and follows messages."""

import base64
import concurrent.futures
import http.client
import json
import random
import signal
import socket
import subprocess
import tempfile
import threading
import unittest
import urllib.error
import urllib.parse
import zlib
from pathlib import Path

import pulsar

from tests.interop.admin.test_console import fetch
from tests.interop.listeners.test_pulsar_access import token
from tests.interop.listeners.test_pulsar_two import TwoBrokers
from tests.interop.storage.test_offload import on_bookies
from tests.interop.support import teams
from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.protocol_clients import CLIENTS, PATIENCE_S, Message
from tests.interop.support.pulsar_wire import fields, frame, message_frame, read_frame
from tests.interop.support.servers import freeze, program, wait_until

ROOT = token({"sub": "root"})
ORDERS = {"oldest": 1, "newest": -1}


def payloads(steps):
    return [message.get("payload") and base64.b64decode(message["payload"])
            for step in steps for message in step["messages"]]


def unjudged(steps):
    return sum(step.get("unjudged", {}).get("count", 0) for step in steps)


def numbered(count, size=0):
    return [Message(b"<%d>" % i + bytes(size), b"M\xc3\xbcller+%d" % (i % 3), ((b"n", b"%d" % i),))
            for i in range(count)]


class Search(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.server = cls.enterClassContext(AllListeners((
            *teams.TOKENS, "managedLedgerMaxEntriesPerLedger=20", "managedLedgerMinLedgerRolloverTimeMinutes=0",
            "defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1", "retentionCheckIntervalInSeconds=1",
            "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{cls.store}", "maxMessageSize=500000",
            "managedLedgerOffloadDeletionLagMs=0", "transactionCoordinatorEnabled=true", "memory=64M"), token=ROOT))

    def setUp(self):
        self.topic = f"public/default/{self.id().rsplit('.', 1)[1]}"

    def ask(self, method, path, body=None):
        return self.server.ask(method, f"persistent/{self.topic}/{path}", body)

    def restart(self):
        self.assertEqual(self.server.end(signal.SIGTERM), 0)
        self.server.start()

    def send(self, messages, protocol="pulsar", **options):
        with CLIENTS[protocol](self.server, self.topic, ROOT, **options) as client:
            client.send(*messages)

    def send_entries(self, entries):
        """Takes pairs of a payload and fields of the metadata."""
        with socket.create_connection(("127.0.0.1", self.server.port), PATIENCE_S) as peer:
            peer.sendall(frame(2, f1=b"test", f3=ROOT.encode(), f4=21, f5=b"token"))
            read_frame(peer, 3)
            peer.sendall(frame(5, f1=f"persistent://{self.topic}".encode(), f2=1, f3=1))
            read_frame(peer, 17)
            for sequence, (payload, metadata) in enumerate(entries):
                peer.sendall(message_frame(1, sequence, payload, metadata))
                read_frame(peer, 7)

    def step(self, **query):
        return self.ask("GET", f"search?{urllib.parse.urlencode(query, quote_via=urllib.parse.quote)}")

    def steps(self, **query):
        steps = [self.step(**query)]
        while steps[-1]["remainingEntries"]:
            steps.append(self.step(**query | {name: steps[-1][name] for name in ("from", "to")}))
        return steps

    def expect(self, messages, **query):
        for order, direction in ORDERS.items():
            self.assertEqual(payloads(self.steps(order=order, **query)),
                             [message.payload for message in messages[::direction]], (order, query))

    def expect_refusal(self, status, reason, **query):
        with self.assertRaises(urllib.error.HTTPError) as caught:
            self.steps(**query)
        with caught.exception as answer:
            self.assertEqual(answer.code, status)
            self.assertIn(reason, answer.read().decode())

    def test_steps_find_each_message_once_in_compressed_batches(self):
        sent = numbered(250)
        for i, codec in enumerate(("NONE", "LZ4", "ZLib", "ZSTD", "SNAPPY")):
            compression = getattr(pulsar.CompressionType, codec)
            self.send(sent[50 * i:50 * i + 40], batching_enabled=True, batching_max_messages=9,
                      compression_type=compression)
            self.send(sent[50 * i + 40:50 * i + 50], compression_type=compression)
        for limit in (7, 1000):
            self.expect(sent, limit=limit)
        self.expect(sent[1::3], key="Müller+1", limit=4)
        self.expect([sent[17], *sent[170:180]], text="<17")
        self.expect(sent[102:120:3], filter="n BETWEEN 100 AND 119 AND $key LIKE '%0'")
        self.expect([], key="Müller")
        stats = self.ask("GET", "stats")
        self.assertEqual((stats["subscriptions"], stats["msgOutCounter"]), ({}, 0))

    def test_messages_of_other_protocols_are_found(self):
        self.topic = "public/default/mixed"
        self.server.open_topic(self.topic)
        for protocol in ("kafka", "mqtt", "amqp"):
            sent = [Message(f"{protocol} {i}".encode(), f"mixed/{protocol}/ü".encode(), ((b"by", protocol.encode()),))
                    for i in range(5)]
            self.send(sent, protocol, **{"compression.type": "gzip"} if protocol == "kafka" else {})
            for query in ({"key": sent[0].key}, {"text": protocol}, {"filter": f"by = '{protocol}'"}):
                self.expect(sent, limit=2, **query)
        binary = [Message(None, b"\xff\0")]
        self.send(binary, "kafka")
        self.expect(binary, key="/wA=")

    def test_a_step_is_bounded_and_payloads_are_cut(self):
        self.send(numbered(60, 400000))
        for order in ORDERS:
            steps = self.steps(text="absent", order=order)
            self.assertGreater(len(steps), 1)
            self.assertEqual(sum(step["searchedMessages"] for step in steps), 60)
        self.assertEqual(payloads(self.steps(text="<7>", payloadBytes=2)), [b"<7"])
        self.assertEqual(len(self.step(payloadBytes=1 << 20)["messages"]), 1)

    def test_expanded_batches_count_towards_the_memory_limit(self):
        count, size = 60000, 250
        plain = (len(fields(f3=size)).to_bytes(4) + fields(f3=size) + bytes(size)) * count
        self.send_entries([(zlib.compress(plain), fields(f8=2, f9=len(plain), f11=count))])
        peers = [http.client.HTTPConnection(self.server.http.removeprefix("http://"), timeout=PATIENCE_S)
                 for _ in range(12)]

        def statuses_of_simultaneous_steps():
            freeze(self.server.process)
            try:
                for peer in peers:
                    peer.request("GET", f"/admin/v2/persistent/{self.topic}/search?key=absent",
                                 headers={"Authorization": f"Bearer {ROOT}", "Connection": "close"})
            finally:
                self.server.process.send_signal(signal.SIGCONT)
            return {self.enterContext(peer.getresponse()).status for peer in peers}

        wait_until("some steps are refused", lambda: statuses_of_simultaneous_steps() == {200, 503})
        self.assertEqual(sum(step["searchedMessages"] for step in self.steps(key="absent")), count)

    def test_chunks_are_put_together(self):
        large = Message(random.Random(1).randbytes(1200000) + b"needle", b"large")
        self.send([large], chunking_enabled=True, compression_type=pulsar.CompressionType.LZ4)
        self.expect([large], text="needle", payloadBytes=2 << 20)
        chunks = [(b"a", 0, b"ab"), (b"b", 0, b"AB"), (b"a", 1, b"cd"), (b"a", 1, b"cd"), (b"b", 1, b"CD"),
                  (b"b", 2, b"EF"), (b"a", 2, b"ef"), (b"c", 2, b"??")]
        self.send_entries([(data, fields(f6=b"k", f26=uuid, f27=3, f28=6, f29=i)) for uuid, i, data in chunks])
        self.expect([Message(b"ABCDEF"), Message(b"abcdef"), Message(None)], key="k")
        steps = self.steps(key="k", text="bcde")
        self.assertEqual(payloads(steps), [b"abcdef"])
        self.assertEqual(steps[-1]["unjudged"]["reason"], "some of its chunks are not stored")

    def test_messages_that_cannot_be_judged_are_counted(self):
        encrypted = fields(f13=fields(f1=b"name", f2=b"key"))
        self.send_entries([(b"x", encrypted), (b"x", encrypted + fields(f11=2)), (b"x", fields(f11=2)),
                           (b"x", fields(f8=1, f9=1 << 30))])
        self.assertEqual(["fault" in message for step in self.steps() for message in step["messages"]], [True] * 4)
        for query, count in (({"text": "x"}, 4), ({"key": "k"}, 2)):
            steps = self.steps(**query)
            self.assertEqual(payloads(steps), [])
            self.assertEqual(unjudged(steps), count)

    def test_a_range_of_time_is_found_without_reading_the_rest(self):
        seconds = [*range(100, 300, 5), 305, 299, *range(310, 500, 5)]  # one producer's clock is late
        self.send_entries([(b"%d" % second, fields(f3=1000 * second)) for second in seconds])
        self.expect([Message(b"290"), Message(b"295"), Message(b"299")], since=290000, until=300000, limit=1)
        self.assertLess(sum(step["searchedEntries"] for step in self.steps(since=290000, until=300000)), 10)
        self.expect([], since=900000)
        self.expect([], since=400000, until=200000)

    def test_a_tail_goes_on_after_an_unload(self):
        self.send(numbered(3))
        start = self.step(**{"from": "latest"})
        self.assertEqual(start["messages"], [])
        self.ask("PUT", "unload")
        self.send(numbered(30))
        self.expect(numbered(30), **{"from": start["end"]})

    def test_offloaded_ledgers_are_read_and_their_absence_is_an_error(self):
        sent = numbered(50)
        for first in (0, 20):  # a full ledger takes more entries if the metadata service is slow
            self.send(sent[first:first + 20])
            self.ask("PUT", "unload")
        self.send(sent[40:])
        *old, last = [ledger["ledgerId"] for ledger in self.ask("GET", "internalStats")["ledgers"]]
        self.ask("PUT", "offload", {"ledgerId": last, "entryId": 0})
        wait_until("the ledgers leave the bookies", lambda: not on_bookies(self.server.meta, old))
        self.ask("PUT", "unload")
        self.expect(sent, limit=7)
        self.ask("PUT", "unload")
        for path in list(self.store.rglob(f"*-ledger-{old[1]}*")):
            path.unlink()
        for order in ORDERS:
            self.expect_refusal(503, "cannot be read now", text="absent", order=order)
        with open(f"{self.server.folder.name}/broker.conf", "a") as config:
            config.write("autoSkipNonRecoverableData=true\n")
        self.restart()
        self.expect(sent[:20] + sent[40:], limit=7)
        for order in ORDERS:
            self.assertEqual(unjudged(self.steps(order=order)), 20)

    def test_the_compacted_ledger_has_what_retention_has_removed(self):
        sent = [Message(b"%d" % i, b"%d" % (i // 2)) for i in range(50)]
        self.send(sent[:40])
        self.ask("PUT", "unload")  # ends the ledger also if the metadata service is slow
        self.send(sent[40:])
        begun = self.step(limit=1)
        self.ask("PUT", "compaction")
        wait_until("the compaction ends", lambda: self.ask("GET", "compaction")["status"] == "SUCCESS")
        self.expect([], source="compacted")
        self.ask("POST", "retention", {"retentionTimeInMinutes": 0, "retentionSizeInMB": 0})
        wait_until("the log is trimmed", lambda: len(self.ask("GET", "internalStats")["ledgers"]) == 1)
        trimmed = len(sent) - len(payloads(self.steps()))
        self.assertGreater(trimmed, 0)
        self.expect(sent[1:trimmed:2], source="compacted", limit=3)
        resumed = self.step(**{"from": begun["from"]})
        self.assertEqual((resumed["hasCompacted"], resumed["wasTrimmed"], begun["wasTrimmed"]), (True, True, False))

    def test_messages_have_the_outcome_of_their_transaction(self):
        def outcomes():
            return [message["transaction"] for step in self.steps() for message in step["messages"]][:2]

        command = [program(), "produce", self.topic, "-m", "x", "--transaction-timeout", "1h",
                   "--url", self.server.url, "--token", ROOT]
        subprocess.run(command, check=True, capture_output=True, timeout=PATIENCE_S)
        with subprocess.Popen([*command, "-n", "1000", "-r", "1"], stdin=subprocess.DEVNULL) as process:
            try:
                wait_until("the transaction is open", lambda: outcomes() == ["committed", "pending"])
            finally:
                process.kill()
        (transaction,) = self.server.ask("GET", "/admin/v3/transactions/slowTransactions/0")
        self.server.ask("POST", "/admin/v3/transactions/abortTransaction/" + transaction[1:-1].replace(",", "/"))
        self.ask("PUT", "unload")
        wait_until("the outcomes are known", lambda: outcomes() == ["committed", "aborted"])

    def test_it_needs_the_permission_to_consume(self):
        self.send(numbered(1))
        path = f"/admin/v2/persistent/{self.topic}/search"
        for action, statuses in (("consume", {200}), ("produce", {401, 403})):
            self.server.ask("POST", "namespaces/public/default/permissions/ann", [action])
            wait_until(f"the grant of {action} holds", lambda statuses=statuses: teams.request(
                self.server.http_port, "GET", path, role="ann")[0] in statuses)

    def test_unloads_and_a_stop_in_the_middle_of_steps_lose_no_match(self):
        self.send(numbered(40, 100000))
        ended, results = threading.Event(), []

        def search(order):
            while not ended.is_set():
                try:
                    results.append(len(payloads(self.steps(text="<1", order=order, payloadBytes=1))))
                except (OSError, http.client.HTTPException):
                    ended.wait(0.02)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            searches = [pool.submit(search, order) for order in ORDERS]
            try:
                for disturb in [lambda: self.ask("PUT", "unload")] * 5 + [self.restart]:
                    count = len(results)
                    wait_until("a search ends", lambda count=count: len(results) > count)
                    disturb()
            finally:
                ended.set()
        self.assertEqual(([one.exception() for one in searches], set(results)), ([None, None], {11}))

    def test_wrong_requests_are_refused(self):
        self.expect_refusal(404, "not found")
        self.send(numbered(1))
        for name, values in {"from": ("1", "1:", "-1:0", "1:2:3:4", "9" * 19 + ":0"), "to": ("latest",),
                             "limit": (0, 1001, ""), "since": (-1, "today"), "order": ("up",), "source": ("",),
                             "filter": ("a ==", "(" * 99), "text": ("x" * 2049,)}.items():
            for value in values:
                self.expect_refusal(400, name, **{name: value})
        self.expect([], **{"from": "99999:0", "to": "0:0"})


class Relayed(TwoBrokers, unittest.TestCase):
    def test_any_broker_answers_for_the_owner(self):
        self.work.send(3)
        for topic, owner in self.owners().items():
            path = f"/admin/v2/persistent/public/default/{topic}/search?limit=1&filter=%27%26%27%20%3D%20%27%26%27"
            status, _, body = fetch(self.brokers[1 - owner].address.http_port, path, {"X-Geminga-Relay": "true"})
            self.assertEqual((status, len(json.loads(body)["messages"])), (200, 1))
