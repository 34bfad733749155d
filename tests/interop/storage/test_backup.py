"""`geminga backup` to a folder: its commands, the schedule, and offloaded ledgers."""

import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import urllib.request
from pathlib import Path

import pulsar
from kazoo.client import KazooClient

from tests.interop.restore_drill import PATIENCE_S, Server, flip_middle, geminga, pulsar_client
from tests.interop.storage.test_offload import MESSAGES, OffloadCase
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.servers import START_TIMEOUT_S, program


class BackupCase(OffloadCase):
    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.key, cls.store, cls.place = cls.root / "key", cls.root / "offload", cls.root / "backups"
        cls.key.write_text(os.urandom(32).hex())
        cls.store.mkdir()
        cls.place.mkdir()
        cls.serve("numIOThreads=2", *cls.settings())

    def names(self):
        return [path.name for path in self.store.glob("[!.]*-ledger-*")]

    def command(self, *words):
        at_broker = [] if "--from" in words else ["--admin-url", f"http://127.0.0.1:{self.server.http_port}"]
        return [program(), "backup", *map(str, words), *at_broker]

    def backup(self, *words, status=0):
        done = subprocess.run(self.command(*words), capture_output=True, text=True, timeout=START_TIMEOUT_S)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def verify(self, *flags, status=0):
        return self.backup("verify", "--from", self.place, "--key-file", self.key, *flags, status=status)

    def stored(self, kind):
        return sorted(self.place.glob(f"{kind}/*/[!.]*"))

    def expect_restored(self, count, *flags):
        """No pack shows a message, and a restored server without the key has them all."""
        self.assertEqual([path for path in self.stored("packs") if b"message " in path.read_bytes()], [])
        server = Server(["defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1"])
        geminga("restore", "--from", self.place, "--key-file", self.key, "--data-dir", server.data_dir, *flags)
        with server, pulsar_client(server) as client:
            reader = client.create_reader(f"persistent://{self.topic}", pulsar.MessageId.earliest)
            found = [reader.read_next(PATIENCE_S * 1000).data() for _ in range(count)]
        self.assertEqual(found, [b"message %d" % i for i in range(count)])

    def metric(self, name):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.server.http_port}/metrics") as answer:
            return int(re.search(rf"(?m)^geminga_backup_{name}\S* (\d+)", answer.read().decode())[1])

    def state(self):
        return self.check(200, "GET", "backups")


class OnRequest(BackupCase):
    @classmethod
    def settings(cls):
        return ("managedLedgerOffloadDriver=filesystem", f"fileSystemURI={cls.store}",
                "geminga.orphanSweepIntervalSeconds=1", "geminga.backupBytesPerSecond=1000")

    def setUp(self):
        super().setUp()
        self.place = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.take = ("--to", self.place, "--key-file", self.key)

    def test_bad_arguments_are_refused_with_the_reason(self):
        (self.root / "short").write_text("short")
        for words, status, text in (
                ((), 1, "geminga.backupUrl is not set"),
                (("--to", self.place), 1, "geminga.backupKeyFile is not set"),
                (("--to", "backups", "--key-file", self.key), 1, "the absolute path of a folder"),
                (("--to", self.place / "absent", "--key-file", self.key), 1, "absent"),
                (("--to", self.place, "--key-file", self.root / "short"), 1, "at least 32"),
                ((self.place,), 2, "follows --to"),
                (("list", "--from", self.place), 1, str(self.place)),
                (("verify", "--from", self.place), 2, "--key-file")):
            self.assertIn(text, self.backup(*words, status=status))
        for body in {"to": 1}, {"place": "/"}, {"keySha256": "AAAA"}, []:
            self.check(400, "POST", "backups", body)
        self.assertEqual(list(self.place.iterdir()), [])

    def test_a_backup_is_refused_while_a_broker_of_apache_is_registered(self):
        def is_refused():
            return self.ask("POST", "/admin/v2/backups", {})[1]["reason"].startswith("a backup needs Geminga on")
        meta = KazooClient(self.server.meta)
        meta.start()
        try:
            meta.create("/loadbalance/brokers/127.0.0.1:1", b'{"brokerVersionString": "4.0.4"}', ephemeral=True,
                        makepath=True)
            self.wait("the backup is not refused", is_refused)
        finally:
            meta.stop()
            meta.close()
        self.wait("the backup is still refused", lambda: not is_refused())

    def test_verify_names_damage_and_the_next_backup_is_whole(self):
        self.publish(2)
        first = json.loads(self.backup(*self.take, "--json"))
        self.assertEqual(self.state()["lastMs"], first["cutMs"])
        self.assertIn("is whole", self.verify())
        (self.root / "other").write_text("x" * 32)
        self.assertIn("another key", self.verify("--key-file", self.root / "other", status=1))
        self.assertIn("no such backup", self.verify("--at", "2020-01-01T00:00:00Z", status=1))
        pack, snapshot = self.stored("packs")[0], self.stored("snapshots")[0]
        flip_middle(pack)
        snapshot.write_bytes(snapshot.read_bytes()[:-1])
        said = self.verify(status=1)
        self.assertRegex(said, rf"packs/.*{pack.name}: ledger \d+ is damaged")
        self.assertRegex(said, f"snapshots/.*{snapshot.name}: ")
        self.assertRegex(self.backup(*self.take), rf"warning: .*{pack.name}: ledger \d+ is damaged")
        self.wait("no metric shows the warning", lambda: self.metric("warning") == 1)
        self.assertIn("is whole", self.verify())
        pack.unlink()
        self.assertIn("it does not exist", self.verify("--all", status=1))
        self.assertEqual(len(self.backup("list", "--from", self.place).splitlines()), 3)
        self.check(204, "DELETE", f"persistent/{self.topic}")

    def test_the_list_is_newest_first_across_instances(self):
        other = self.enterContext(ListenerStandalone("other", []))
        for http in self.server.http_port, other.http_port, self.server.http_port:
            subprocess.run([program(), "backup", *self.take, "--admin-url", f"http://127.0.0.1:{http}"], check=True,
                           capture_output=True, timeout=START_TIMEOUT_S)
        times = [row.split()[0] for row in self.backup("list", "--from", self.place).splitlines()[1:]]
        self.assertEqual((len(times), times), (3, sorted(times, reverse=True)))
        self.assertEqual(self.verify().count("is whole"), 2)

    def test_a_lost_ledger_makes_the_backup_incomplete_and_its_restore_has_to_be_allowed(self):
        self.publish()
        last = self.offload()
        lost = self.ledgers()[0]["ledgerId"]
        self.wait("the ledgers stay on the bookies",
                  lambda: not self.on_bookies({ledger["ledgerId"] for ledger in self.ledgers()} - {last}))
        for path in self.store.glob(f"[!.]*-ledger-{lost}*"):
            if path.name.removesuffix("-index").endswith(f"-{lost}"):
                path.unlink()
        before = self.state().get("lastMs")
        self.assertIn(f"1 of its ledgers lack entries: ledger {lost} ", self.backup(*self.take, status=1))
        self.assertEqual((self.state().get("lastMs"), self.state()["failures"]), (before, 1))
        self.assertIn("(incomplete)", self.backup("list", "--from", self.place))
        self.assertIn(f"such as ledger {lost} from entry 0", self.verify(status=1))
        restore = [program(), "restore", "--from", self.place, "--key-file", self.key, "--data-dir", self.root / "new"]
        for flags, status, text in (((), 1, "is incomplete"), (("--allow-missing",), 0, "1 ledgers lack entries")):
            done = subprocess.run([*restore, *flags], capture_output=True, text=True, timeout=START_TIMEOUT_S)
            self.assertEqual((done.returncode, text in done.stderr), (status, True), done.stderr)
        self.check(204, "DELETE", f"persistent/{self.topic}")

    def test_damaged_or_missing_metadata_of_a_ledger_keeps_no_other_topic_from_being_saved(self):
        self.publish(4)
        damaged, ledger = self.topic, self.ledgers()[0]["ledgerId"]
        self.topic += "-other"
        self.publish(2)
        digits = f"{ledger:010d}"
        path = f"/ledgers/{digits[:2]}/{digits[2:6]}/L{digits[6:]}"
        meta = KazooClient(self.server.meta)
        meta.start()
        self.addCleanup(meta.close)
        self.addCleanup(meta.stop)
        whole = meta.get(path)[0]
        meta.set(path, b"damaged")
        said = self.backup(*self.take, status=1)
        meta.delete(path)
        self.assertRegex(self.backup(*self.take, status=1), f"1 of its ledgers .*ledger {ledger} .*no metadata")
        meta.create(path, whole)
        self.assertRegex(said, f"the backup is stored, but 1 of its ledgers .*ledger {ledger} at {path}")
        self.expect_restored(2, "--allow-missing")
        self.backup(*self.take)
        self.check(204, "DELETE", f"persistent/{self.topic}")
        self.topic = damaged
        self.expect_restored(4)
        self.check(204, "DELETE", f"persistent/{self.topic}")

    def test_a_backup_without_the_ledger_of_a_schema_cursor_or_compaction_is_incomplete(self):
        meta = KazooClient(self.server.meta)
        meta.start()
        self.addCleanup(meta.close)
        self.addCleanup(meta.stop)
        topic = f"persistent/{self.topic}"
        consumer = self.client.subscribe(f"persistent://{self.topic}", "s")
        producer = self.client.create_producer(f"persistent://{self.topic}")
        for _ in range(2):
            producer.send(b"value", partition_key="key")
            self.check(204, "PUT", f"{topic}/compaction")
            self.wait("no compaction", lambda: self.check(200, "GET", f"{topic}/compaction")["status"] == "SUCCESS")
        consumer.acknowledge(consumer.receive(PATIENCE_S * 1000))
        self.wait("the cursor has no ledger",
                  lambda: self.check(200, "GET", f"{topic}/internalStats")["cursors"]["s"]["cursorLedger"] >= 0)
        schema = {"type": "STRING", "schema": "", "properties": {}}
        self.assertLess(self.ask("POST", f"/admin/v2/schemas/{self.topic}/schema", schema)[0], 300)
        self.backup(*self.take)
        stats = self.check(200, "GET", f"{topic}/internalStats")
        of_schema, = (int(name[1:]) for name in meta.get_children("/ledgers/00/0000")
                      if f"/schemas/{self.topic}".encode() in meta.get(f"/ledgers/00/0000/{name}")[0])
        for ledger, owner in ((of_schema, f"/schemas/{self.topic}"),
                              (stats["cursors"]["s"]["cursorLedger"], "/managed-ledgers/.*/s"),
                              (stats["compactedLedger"]["ledgerId"], "/managed-ledgers/.*/__compaction")):
            with self.subTest(owner):
                digits = f"{ledger:010d}"
                path = f"/ledgers/{digits[:2]}/{digits[2:6]}/L{digits[6:]}"
                whole = meta.get(path)[0]
                meta.delete(path)
                try:
                    self.assertRegex(self.backup(*self.take, status=1), f"of {owner} has no metadata")
                finally:
                    meta.create(path, whole)
        producer.close()
        consumer.close()
        self.check(204, "DELETE", f"{topic}?force=true")
        self.backup(*self.take)

    def test_offloaded_ledgers_are_copied_although_their_topic_is_deleted_meanwhile(self):
        self.publish()
        last = self.offload()
        moved = {ledger["ledgerId"] for ledger in self.ledgers()} - {last}
        self.wait("the ledgers stay on the bookies", lambda: not self.on_bookies(moved))
        with subprocess.Popen(self.command(*self.take), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as run:
            self.wait("no upload", lambda: self.state().get("running", {}).get("phase") == "uploading")
            self.check(204, "DELETE", f"persistent/{self.topic}")
            kept = self.objects()[1]
            if "running" in self.state():
                self.assertLessEqual(moved, kept)
            self.assertEqual(run.wait(START_TIMEOUT_S), 0, run.stderr.read())
        self.wait("the objects stay", lambda: not moved & self.objects()[0])
        self.expect_restored(MESSAGES)
        self.assertIn("is whole", self.verify())


class Compacted(BackupCase):
    """No sweep of orphans runs, since it would delete the ledgers that the test leaves unnamed."""

    @classmethod
    def settings(cls):
        return ()

    def test_a_backup_needs_the_compacted_ledger_that_the_cursor_names(self):
        meta = KazooClient(self.server.meta)
        meta.start()
        self.addCleanup(meta.close)
        self.addCleanup(meta.stop)
        take = ("--to", self.place, "--key-file", self.key)
        topic = f"persistent/{self.topic}"
        record = "/managed-ledgers/{}/persistent/{}".format(*self.topic.rsplit("/", 1))
        cursor = f"{record}/__compaction"

        def compact():
            producer = self.client.create_producer(f"persistent://{self.topic}")
            producer.send(b"value", partition_key="key")
            producer.close()
            self.check(204, "PUT", f"{topic}/compaction")
            self.wait("no compaction", lambda: self.check(200, "GET", f"{topic}/compaction")["status"] == "SUCCESS")
            ledger = self.check(200, "GET", f"{topic}/internalStats")["compactedLedger"]["ledgerId"]
            self.wait("the former ledger stays", lambda: b"geminga.compaction" not in meta.get(record)[0])
            self.check(204, "PUT", f"{topic}/unload")
            self.check(200, "GET", f"{topic}/stats")  # a later load would act on the records that the test forges
            digits = f"{ledger:010d}"
            path = f"/ledgers/{digits[:2]}/{digits[2:6]}/L{digits[6:]}"
            return ledger, path, meta.get(path)[0]

        _, old_path, old_metadata = compact()
        new, new_path, _ = compact()
        self.backup(*take)
        meta.delete(new_path)
        meta.create(old_path, old_metadata)
        self.assertIn(f"ledger {new} of {cursor} has no metadata", self.backup(*take, status=1))


class Scheduled(BackupCase):
    @classmethod
    def settings(cls):
        return (f"geminga.backupUrl={cls.place}", f"geminga.backupKeyFile={cls.key}",
                "geminga.backupIntervalSeconds=1", "geminga.backupsKept=1", "geminga.backupDaysKept=0",
                "geminga.claimIntervalSeconds=1")

    def await_backup(self):
        before = [run["run"] for run in self.state().get("runs", [])]
        self.wait("no backup", lambda: sum(
            "id" in run and run["run"] not in before for run in self.state().get("runs", [])) >= 2)

    def test_backups_go_on_after_a_kill_and_not_into_a_folder_that_is_not_mounted(self):
        self.publish(4)
        self.server.end(signal.SIGKILL)
        self.server.start()
        self.await_backup()
        self.assertLessEqual(len(self.stored("manifests")), 2)
        self.assertEqual((self.metric("interval_seconds"), self.metric("failures")), (1, 0))
        self.server.end(signal.SIGTERM)
        self.expect_restored(4)
        shutil.move(self.place, self.root / "unmounted")
        self.place.mkdir()
        self.server.start()
        self.wait("the backup does not age", lambda: self.metric("age_seconds") >= 2)
        self.wait("no backup begins", lambda: "running" in self.state())
        self.assertEqual(self.state()["running"]["phase"], "preparing")
        self.assertEqual(list(self.place.iterdir()), [])
