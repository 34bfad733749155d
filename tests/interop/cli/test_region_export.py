"""`geminga region export` saves what a killed primary has stored after its standby's last cut."""

import contextlib
import hashlib
import hmac
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path
from unittest import mock

import pulsar
from confluent_kafka import Producer

from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.half_wire import SEND_RECEIPT, BatchProducer
from tests.interop.support.memory_bucket import MemoryBucket
from tests.interop.support.protocol_clients import (AmqpClient, KafkaClient, Message, MqttClient, PulsarClient,
                                                    RocketMqClient)
from tests.interop.support.pulsar_wire import fields
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until

SPACE = "public/default"
ODD_NAMES = ("Odd", "odd", "...", "a b*ü%2F", "x" * 300, "x" * 301)
FRAGILE = b"this entry is going to be damaged"


class Member(AllListeners):
    def start(self):
        """A cluster that does not serve names no port of a broker."""
        self.launch()
        line = self.process.stdout.readline()
        assert line, self.whole_log()[-4000:]
        self.meta = line.split("meta=")[1].split()[0]


def run(*words):
    return subprocess.run([program(), *map(str, words)], capture_output=True, text=True, timeout=START_TIMEOUT_S,
                          check=False)


def messages(*texts):
    return [Message(text.encode(), b"key", ((b"name", b"value"),), 1700000000000) for text in texts]


def lines_of(text):
    return [json.loads(line) for line in text.splitlines()]


def contents(lines):
    return [line["content"] for line in lines]


class PairCase(unittest.TestCase):
    SETTINGS = ("defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")
    NAMESPACES = (SPACE,)

    @classmethod
    def east_create(cls, config):
        return Member(config, namespaces=cls.NAMESPACES)

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.folder / "bucket").mkdir()
        cls.key = cls.folder / "key"
        cls.key.write_text("k" * 40)
        config = [f"geminga.standbyKeyFile={cls.key}", "geminga.standbyIntervalMs=100",
                  f"geminga.secretFolder={cls.folder}",
                  "transactionCoordinatorEnabled=true", *cls.SETTINGS, "managedLedgerOffloadDriver=filesystem",
                  f"fileSystemURI=file://{cls.folder}/bucket", "managedLedgerOffloadDeletionLagMs=0",
                  "retentionCheckIntervalInSeconds=1"]
        cls.west = cls.enterClassContext(Member([*config, "geminga.regionName=west"]))
        cls.east = cls.enterClassContext(
            cls.east_create([*config, "geminga.regionName=east", "geminga.startAsStandby=true"]))
        with PulsarClient(cls.west, f"{SPACE}/quiet") as client:
            client.send(*messages("old"))
        cls.order(cls.east, "pair", {"activeUrl": cls.west.http, "url": cls.east.http})
        cls.order(cls.west, "switch", {})  # so east also has copied ledgers, and nodes with foreign zxids
        wait_until("east serves", lambda: cls.order(cls.east, "status")["serves"])

    @classmethod
    def order(cls, server, route, body=None):
        token = hmac.new(hashlib.sha256(cls.key.read_bytes()).digest(), b"standbyrequest", "sha256").hexdigest()
        request = urllib.request.Request(f"{server.http}/admin/v2/standby/{route}",
                                         None if body is None else json.dumps(body).encode(),
                                         {"X-Geminga-Standby-Token": token})

        def ask():
            try:
                with urllib.request.urlopen(request, timeout=START_TIMEOUT_S) as answer:
                    return json.load(answer)
            except urllib.error.HTTPError as error:
                with error:
                    assert error.code == 503, error.read()
                return None
        return wait_until(route, ask)

    @classmethod
    def export(cls, folder, server=None):
        return run("region", "export", "--to", folder, "--url", (server or cls.east).http, "--standby-key-file",
                   cls.key)

    @classmethod
    def unload(cls, topic, space=SPACE):
        cls.east.ask("PUT", f"persistent/{space}/{topic}/unload")

    @classmethod
    def ledgers(cls, topic, space=SPACE):
        return [row["ledgerId"] for row in cls.east.ask("GET", f"persistent/{space}/{topic}/internalStats")["ledgers"]]

    @classmethod
    def deletion_await(cls, ledger):
        wait_until("the bookie's copy is deleted",
                   lambda: run("zk", "--server", cls.east.meta, "stat", f"/ledgers/00/0000/L{ledger:04}").returncode)

    @classmethod
    def offload(cls, topic):
        *closed, last = cls.ledgers(topic)
        cls.east.ask("PUT", f"persistent/{SPACE}/{topic}/offload", {"ledgerId": last, "entryId": 0})
        for ledger in closed:
            cls.deletion_await(ledger)
        return closed

    @classmethod
    def fork(cls):
        now_ms = time.time() * 1000
        wait_until("a cut", lambda: (cls.order(cls.west, "status").get("cut") or {}).get("timeMs", 0) > now_ms)
        cls.west.end(signal.SIGTERM)

    @classmethod
    def fail_over(cls):
        cls.east.end(signal.SIGKILL)
        cls.west.start()
        cls.order(cls.west, "promote", {})
        wait_until("west serves", lambda: cls.order(cls.west, "status")["serves"])
        cls.east.start()
        wait_until("east is fenced", lambda: cls.order(cls.east, "status").get("role") == "fenced")
        cls.out = cls.folder / "out"

        def export_is_accepted():
            cls.done = cls.export(cls.out)
            return "its session not expired" not in cls.done.stderr
        wait_until("the sessions of the killed brokers expire", export_is_accepted)


class DeletedLedgers(PairCase):
    FILLING = ("after",) * 10001  # so many entries let the ledgers of an ended transaction leave the bookies

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        with contextlib.ExitStack() as clients:
            cls.write_history(clients)
        cls.objects = cls.bucket()
        cls.fail_over()

    @classmethod
    def write_history(cls, clients):
        def transaction_begin(topic):
            options = {"transactional.id": topic, "message.timeout.ms": 60000}
            kafka = clients.enter_context(KafkaClient(cls.east, f"{SPACE}/{topic}", **options))
            kafka.producer.init_transactions(START_TIMEOUT_S)
            kafka.producer.begin_transaction()
            kafka.send(*messages("first half"))
            cls.unload(f"{topic}-partition-0")
            return kafka

        def send(topic, *texts):
            with PulsarClient(cls.east, f"{SPACE}/{topic}", block_if_queue_full=True) as client:
                client.send(*messages(*texts))

        trimmed, archived = transaction_begin("trimmed"), transaction_begin("archived")
        send("old", "offloaded before")
        cls.unload("old")
        send("old", "copied")
        cls.offload("old")
        send("cold", "copied")
        cls.unload("cold")
        with PulsarClient(cls.east, f"{SPACE}/cold") as client:
            client.send(*messages("copied, too"))
            cls.fork()
            client.send(*messages("forked"))
        cls.unload("cold")
        cls.cold = ["forked", *(f"{n}" + " " * 2000 for n in range(3000)), "on the bookie"]
        send("cold", *cls.cold[1:-1])
        cls.unload("cold")
        send("cold", cls.cold[-1])
        cls.forked = cls.offload("cold")[1]
        for kafka in (trimmed, archived):
            kafka.send(*messages("second half"))
            kafka.producer.commit_transaction(START_TIMEOUT_S)
        send("old", "later")
        send("archived", *cls.FILLING)
        cls.offload("archived-partition-0")
        first, second = cls.ledgers("trimmed-partition-0")
        cls.east.ask("PUT", f"persistent/{SPACE}/trimmed-partition-0/subscription/keeper",
                     {"ledgerId": second, "entryId": 0})
        cls.east.ask("POST", f"persistent/{SPACE}/trimmed/retention",
                     {"retentionTimeInMinutes": 0, "retentionSizeInMB": 0})
        cls.deletion_await(first)

    @classmethod
    def bucket(cls):
        return {path: (path.stat().st_mtime_ns, hashlib.sha256(path.read_bytes()).digest())
                for path in (cls.folder / "bucket").rglob("*-ledger-*")}

    def saved(self, name, folder=None):
        return contents(lines_of(((folder or self.out) / f"messages/public.default.{name}").read_text()))

    def test_offloaded_ledgers_are_read_from_the_fork_on_and_stay_as_they_are(self):
        self.assertEqual(self.saved("cold.json"), self.cold)
        self.assertEqual(self.saved("old.json"), ["later"])
        self.assertTrue(self.objects)
        self.assertEqual(self.bucket(), self.objects)

    def test_a_transaction_whose_start_was_offloaded_is_whole(self):
        self.assertEqual(self.saved("archived.json"), ["first half", "second half", *self.FILLING])

    def test_the_trimmed_start_of_a_transaction_is_reported(self):
        self.assertEqual(self.done.returncode, 1)
        self.assertRegex((self.out / "not-exported.txt").read_text(),
                         rf"\Apersistent://{SPACE}/trimmed-partition-0: a transaction .* may have begun.*\n\Z")
        self.assertEqual(self.saved("trimmed.json.incomplete"), ["second half"])

    def test_a_missing_object_is_reported(self):
        [path] = [path for path in self.objects if path.name.endswith(f"-ledger-{self.forked}")]
        self.addCleanup(path.rename(self.folder / "aside").rename, path)
        folder = self.folder / "partial"
        self.assertEqual(self.export(folder).returncode, 1)
        self.assertRegex((folder / "not-exported.txt").read_text(),
                         rf"\Apersistent://{SPACE}/cold, ledger {self.forked} from entry 1 on: .*object storage")
        self.assertEqual(self.saved("cold.json.incomplete", folder), self.cold[1:])


class DynamicStore(PairCase):
    """Only the dynamic options have the credentials of the offload store."""

    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(mock.patch.dict(os.environ, AWS_ACCESS_KEY_ID="stranger", AWS_SECRET_ACCESS_KEY="none"))
        super().setUpClass()
        cls.store_fill("first")
        cls.store_fill("second")
        now_ms = time.time() * 1000
        wait_until("a cut", lambda: cls.order(cls.west, "status")["cut"]["timeMs"] > now_ms)
        (cls.folder / "drill").mkdir()
        cls.drill = run("backup", "--to", cls.folder / "drill", "--key-file", cls.key, "--admin-url", cls.west.http,
                        "--standby-key-file", cls.key)
        cls.fork()
        cls.store_fill("third")
        cls.store_fill("fourth")
        cls.fail_over()

    @classmethod
    def store_fill(cls, name):
        bucket = cls.enterClassContext(MemoryBucket(name))
        (cls.folder / name).write_text("made-up")
        cls.east.ask("POST", "brokers/configuration",
                     {**bucket.policy(), "s3ManagedLedgerOffloadCredentialSecret": f"file:{cls.folder / name}"})
        wait_until("the change", lambda: cls.east.ask("GET", "brokers/configuration/runtime")
                   .get("s3ManagedLedgerOffloadCredentialId") == name)
        for text in "offloaded", "on the bookie":
            with PulsarClient(cls.east, f"{SPACE}/{name}") as client:
                client.send(*messages(text))
            if text == "offloaded":
                cls.unload(name)
        cls.offload(name)
        assert bucket.objects

    def test_a_backup_of_the_standby_reads_the_current_and_the_former_store(self):
        self.assertEqual(self.drill.returncode, 0, self.drill.stderr)

    def test_the_export_reads_them(self):
        self.assertEqual((self.done.returncode, self.done.stderr), (0, ""))
        for name in "third", "fourth":
            saved = lines_of((self.out / f"messages/public.default.{name}.json").read_text())
            self.assertEqual(contents(saved), ["offloaded", "on the bookie"])

    def test_the_promoted_cluster_reads_them(self):
        for name in "first", "second":
            self.assertEqual(contents(RegionExport.read(self.west, name)), ["offloaded", "on the bookie"])


class RegionExport(PairCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.east.end(signal.SIGTERM)
        shutil.copytree(Path(cls.east.folder.name, "data"), Path(cls.east.folder.name, "older"))
        cls.east.start()
        wait_until("east serves", lambda: cls.order(cls.east, "status")["serves"])
        with contextlib.ExitStack() as clients:
            cls.write_history(clients)
        cls.seen = {topic: cls.read(cls.east, topic) for topic in ("mixed", "parts", "chunked")}
        cls.fail_over()

    @classmethod
    def write_history(cls, clients):
        east = cls.east

        def client(kind, topic, **options):
            return clients.enter_context(kind(east, f"{SPACE}/{topic}", **options))

        def transactional(name):
            kafka = client(KafkaClient, "paid", **{"transactional.id": name, "message.timeout.ms": 60000})
            kafka.producer.init_transactions(START_TIMEOUT_S)
            kafka.producer.begin_transaction()
            return kafka

        def chunk_send(number):
            metadata = fields(f26=b"uuid", f27=2, f28=8, f29=number)
            assert chunks.send_entry(metadata, (b"head", b"tail")[number]) == SEND_RECEIPT

        east.open_topic(f"{SPACE}/mixed")
        east.ask("PUT", f"persistent/{SPACE}/parts/partitions", 3)
        plain = client(PulsarClient, "mixed", batching_enabled=True, compression_type=pulsar.CompressionType.ZSTD)
        plain.send(*messages("old-1", "old-2"))
        earlier, spanning = transactional("earlier"), transactional("spanning")
        earlier.send(*messages("committed before"))
        earlier.producer.commit_transaction(START_TIMEOUT_S)
        spanning.send(*messages("first half"))
        east.ask("PUT", f"persistent/{SPACE}/paid-partition-0/unload")
        chunks = clients.enter_context(contextlib.closing(BatchProducer(east.port, f"persistent://{SPACE}/chunked")))
        chunk_send(0)
        cls.fork()

        plain.send(*messages("pulsar-1", "pulsar-2"), Message(b"\xff\x00"))
        east.ask("PUT", f"persistent/{SPACE}/mixed/unload")
        client(KafkaClient, "mixed", **{"compression.type": "lz4"}).send(*messages("kafka-1", "kafka-2"),
                                                                         Message(None, b"gone"))
        client(MqttClient, "mixed").send(Message(b"mqtt", b"mixed/a"))
        client(AmqpClient, "mixed").send(*messages("amqp"))
        rocket = client(RocketMqClient, "mixed")
        rocket.send(*messages("rocketmq"))
        rocket.wire.send("mixed", b"half", 0, {"a": "shop", "f": 4}, TRAN_MSG="true", PGROUP="shop").ok()
        client(KafkaClient, "parts").send(*(Message(b"%d" % n, b"key-%d" % n) for n in range(3000)))
        chunk_send(1)
        spanning.send(*messages("second half"))
        spanning.producer.commit_transaction(START_TIMEOUT_S)
        aborted = transactional("aborted")
        aborted.send(*messages("aborted"))
        aborted.producer.abort_transaction(START_TIMEOUT_S)
        wait_until("the markers", lambda: east.ask("GET", f"persistent/{SPACE}/paid-partition-0/internalStats")
                   ["currentLedgerEntries"] >= 4)
        cls.unfinished = Producer({"bootstrap.servers": f"127.0.0.1:{east.kafka_port}", "log_level": 0,
                                   "transactional.id": "open"})  # closing it would abort
        cls.addClassCleanup(delattr, cls, "unfinished")
        cls.unfinished.init_transactions(START_TIMEOUT_S)
        cls.unfinished.begin_transaction()
        cls.unfinished.produce("paid", b"open")
        assert cls.unfinished.flush(START_TIMEOUT_S) == 0
        for name in ODD_NAMES:
            client(PulsarClient, name).send(*messages(name))
        # Each large entry is in an extent of its own, and so is damaged alone.
        client(PulsarClient, "fragile").send(*(Message(text + b" " * (2 << 20)) for text in (b"a", FRAGILE, b"z")))
        east.ask("PUT", "namespaces/public/later")

    @staticmethod
    def read(server, topic):
        done = run("read", topic, "-m", "earliest", "-n", "0", "--stop-at-end", "--json", "--url", server.url)
        assert done.returncode == 0, done.stderr
        return lines_of(done.stdout)

    def saved(self, topic, folder="messages"):
        return lines_of((self.out / folder / f"public.default.{topic}.json").read_text())

    def files(self):
        return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in self.out.rglob("*") if path.is_file()}

    def setUp(self):
        self.assertEqual((self.done.returncode, self.done.stderr), (0, ""))

    def test_the_messages_of_all_protocols_are_as_read_shows_them(self):
        self.assertEqual(contents(self.seen["mixed"][:2]), ["old-1", "old-2"])
        self.assertEqual(len(self.seen["mixed"]), 11)
        self.assertEqual(self.saved("mixed"), self.seen["mixed"][2:])
        self.assertEqual(list(self.out.glob("*/*quiet*")), [])

    def test_a_file_has_all_partitions_and_can_be_published_again(self):
        def places(lines):
            return sorted((line["topic"], line["key"], line["content"]) for line in lines)
        self.assertEqual(self.saved("parts"), sorted(self.seen["parts"], key=lambda line: line["topic"]))
        self.assertEqual((len(self.seen["parts"]), self.read(self.west, "parts")), (3000, []))
        done = run("produce", "parts", "--json", "-f", self.out / "messages/public.default.parts.json", "--url",
                   self.west.url)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(places(self.read(self.west, "parts")), places(self.seen["parts"]))

    def test_a_transaction_is_whole_or_apart(self):
        self.assertEqual([contents(self.saved("paid", folder)) for folder in ("messages", "aborted", "uncommitted")],
                         [["first half", "second half"], ["aborted"], ["open"]])
        [halves] = self.out.glob("*/*__half*")
        self.assertEqual((halves.parent.name, contents(lines_of(halves.read_text()))), ("uncommitted", ["half"]))

    def test_a_chunked_message_that_began_before_the_fork_is_whole(self):
        self.assertEqual(contents(self.saved("chunked")), ["headtail"])
        self.assertEqual(self.saved("chunked"), self.seen["chunked"])

    def test_each_name_gets_a_file_of_its_own(self):
        paths = list((self.out / "messages").iterdir())
        self.assertEqual(len({path.name.lower() for path in paths}), len(paths))
        found = [lines_of(path.read_text()) for path in paths]
        for name in ODD_NAMES:
            self.assertIn([(f"persistent://{SPACE}/{name}", name)],
                          [[(line["topic"], line.get("content")) for line in lines] for lines in found])

    def test_changed_metadata_are_listed(self):
        changed = (self.out / "changed.txt").read_text().splitlines()
        self.assertLessEqual({"/admin/policies/public/later", "/admin/policies/public/*"}, set(changed))
        self.assertEqual({"/admin/policies/public/default", f"persistent://{SPACE}/quiet"} & set(changed), set())

    def test_a_second_run_changes_nothing(self):
        before = self.files()
        self.assertEqual((self.export(self.out).returncode, self.files()), (0, before))

    def test_other_clusters_and_folders_are_refused(self):
        done = self.export(self.folder / "none", self.west)
        self.assertEqual((done.returncode, (self.folder / "none").exists()), (1, False))
        self.assertIn("needs a fenced one", done.stderr)
        done = self.export(self.folder)
        self.assertEqual(done.returncode, 1)
        self.assertIn("no export of this fork", done.stderr)

    def test_without_the_promoted_cluster_nothing_is_guessed(self):
        self.west.end(signal.SIGTERM)
        self.addCleanup(self.west.start)
        done = self.export(self.folder / "none")
        self.assertEqual((done.returncode, (self.folder / "none").exists()), (1, False))
        self.assertIn("asking the promoted cluster", done.stderr)

    def test_a_cluster_that_has_not_taken_the_cut_is_refused(self):
        def swap():
            self.east.end(signal.SIGTERM)
            for old, new in (("data", "aside"), ("older", "data"), ("aside", "older")):
                Path(self.east.folder.name, old).rename(Path(self.east.folder.name, new))
            self.east.start()
            wait_until("east is fenced", lambda: self.order(self.east, "status").get("role") == "fenced")
        swap()
        self.addCleanup(swap)
        done = self.export(self.folder / "none")
        self.assertEqual((done.returncode, (self.folder / "none").exists()), (1, False))
        self.assertIn("not from this cluster's data", done.stderr)

    def test_an_unreadable_entry_is_reported(self):
        def replace(old, new):
            self.east.end(signal.SIGTERM)
            paths = [path for path in Path(self.east.folder.name, "data").rglob("*")
                     if path.is_file() and "journal" not in str(path) and old in path.read_bytes()]
            for path in paths:
                path.write_bytes(path.read_bytes().replace(old, new))
            self.east.start()
            self.assertTrue(paths)
            wait_until("east leads", lambda: self.order(self.east, "status").get("role") == "fenced")
        whole = self.files()
        replace(FRAGILE, FRAGILE.upper())
        done = self.export(self.out)
        rest = lines_of((self.out / "messages/public.default.fragile.json.incomplete").read_text())
        gaps = (self.out / "not-exported.txt").read_text()
        self.assertEqual((done.returncode, [text.strip() for text in contents(rest)]), (1, ["a", "z"]))
        self.assertRegex(gaps, rf"\Apersistent://{SPACE}/fragile, entry \d+:1: .*\n\Z")
        self.assertIn(gaps, done.stderr)
        self.assertLessEqual(whole.items(), self.files().items())
        replace(FRAGILE.upper(), FRAGILE)
        self.assertEqual((self.export(self.out).returncode, self.files()), (0, whole))


if __name__ == "__main__":
    unittest.main()
