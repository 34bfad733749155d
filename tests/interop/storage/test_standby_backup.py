"""`geminga backup` of a standby cluster, and the rehearsal that is restored from it."""

import contextlib
import hashlib
import hmac
import json
import os
import signal
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

import pulsar
from kazoo.client import KazooClient

from tests.interop.restore_drill import PATIENCE_S, geminga, pulsar_client
from tests.interop.storage.test_offload import on_bookies
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.servers import wait_until

TOPIC, RECORDS = "public/default/orders", "/admin/backup/standby"


@contextlib.contextmanager
def metadata(server):
    client = KazooClient(server.meta)
    client.start()
    try:
        yield client
    finally:
        client.stop()
        client.close()


def nodes_below(client, path):
    for name in client.get_children(path):
        yield f"{path}/{name}"
        yield from nodes_below(client, f"{path}/{name}")


def files_in(folder, pattern="*"):
    return {path: path.read_bytes() for path in folder.rglob(pattern) if path.is_file()}


class StandbyBackup(unittest.TestCase):
    def setUp(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.key, self.pair_key, self.place, self.store = (root / name for name in ("key", "pair", "place", "store"))
        for key in self.key, self.pair_key:
            key.write_text(os.urandom(32).hex())
        self.place.mkdir()
        self.store.mkdir()
        self.config = [f"geminga.standbyKeyFile={self.pair_key}", "geminga.standbyIntervalMs=100", "numIOThreads=1",
                       "managedLedgerMaxEntriesPerLedger=10", "managedLedgerMinLedgerRolloverTimeMinutes=0",
                       "defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1",
                       "managedLedgerOffloadDriver=filesystem", f"fileSystemURI={self.store}",
                       "managedLedgerOffloadDeletionLagMs=0", "retentionCheckIntervalInSeconds=1",
                       "geminga.restoreDiskUsagePercent=100", "geminga.backupsKept=1", "geminga.backupDaysKept=0"]
        self.sent = []

    def start(self, *config):
        self.east = ListenerStandalone("c", self.config)
        self.east.start()
        self.addCleanup(self.east.folder.cleanup)
        self.addCleanup(lambda: self.east.process.poll() is None and self.east.end(signal.SIGKILL))
        self.west = self.enterContext(ListenerStandalone("c", [*self.config, "geminga.startAsStandby=true", *config]))

    def ask(self, route, body=None):
        token = hmac.new(hashlib.sha256(self.pair_key.read_bytes()).digest(), b"standbyrequest", "sha256")
        request = urllib.request.Request(f"{self.west.http}/admin/v2/standby/{route}",
                                         data=None if body is None else json.dumps(body).encode(),
                                         headers={"X-Geminga-Standby-Token": token.hexdigest()})

        def answer():
            try:
                with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
                    return json.load(response)
            except urllib.error.HTTPError as error:
                with error:
                    self.assertEqual(error.code, 503, error.read())
                return None
        return wait_until("an answer of the leader", answer)

    def pair(self):
        self.ask("pair", {"activeUrl": self.east.http, "url": self.west.http})
        self.catch_up()

    def catch_up(self):
        now_ms = time.time() * 1000
        wait_until("a new cut", lambda: (self.ask("status")["cut"] or {}).get("timeMs", 0) > now_ms)

    def publish(self, count, size=0):
        with pulsar_client(self.east) as client:
            producer = client.create_producer(f"persistent://{TOPIC}")
            for _ in range(count):
                data = b"%d" % len(self.sent) + os.urandom(size)
                self.sent.append((str(producer.send(data)), data))

    def backup(self, server, *flags, check=True):
        return geminga("backup", "--to", self.place, "--key-file", self.key, "--admin-url", server.http, "--json",
                       *flags, check=check)

    def drill(self, server=None, check=True):
        return self.backup(server or self.west, "--standby-key-file", self.pair_key, check=check)

    def instance(self, server):
        with metadata(server) as client:
            return client.get("/ledgers/INSTANCEID")[0].decode()

    @contextlib.contextmanager
    def rehearsal(self):
        """A restored server, which has exactly the messages of `sent`, with their ids."""
        server = ListenerStandalone("c", [*self.config, "geminga.startAsStandby=true"])
        geminga("restore", "--from", self.place, "--key-file", self.key, "--instance", self.instance(self.west),
                "--data-dir", Path(server.folder.name, "data"))
        with server, pulsar_client(server) as client:
            reader, found = client.create_reader(f"persistent://{TOPIC}", pulsar.MessageId.earliest), []
            while reader.has_message_available():
                message = reader.read_next(PATIENCE_S * 1000)
                found.append((str(message.message_id()), message.data()))
            reader.close()
            self.assertEqual(found, self.sent)
            yield server

    def test_a_rehearsal_has_the_cut_and_leaves_the_real_clusters_alone(self):
        self.start()
        self.ask("status")
        self.assertIn("the seed is not finished", self.drill(check=False).stderr)
        self.publish(25)
        stats = self.east.ask("GET", f"persistent/{TOPIC}/internalStats")
        ledgers = [ledger["ledgerId"] for ledger in stats["ledgers"]]
        self.east.ask("PUT", f"persistent/{TOPIC}/offload", {"ledgerId": ledgers[-1], "entryId": 0})
        wait_until("the offload", lambda: not on_bookies(self.east.meta, ledgers[:-1]))
        self.pair()
        self.assertIn("not that of", self.backup(self.west, "--standby-key-file", self.key, check=False).stderr)
        self.drill(self.east)  # an ordinary backup, since east serves
        east = self.instance(self.east)
        backups = {path: data for path, data in files_in(self.place).items() if east in str(path)}
        objects = files_in(self.store, "*-ledger-*")
        claims = files_in(self.place, "geminga-claim-*")
        self.assertTrue(backups and objects and claims)
        for _ in range(2):  # the second backup builds on the first, and prunes it
            self.publish(12)
            self.catch_up()
            result = json.loads(self.drill().stdout)
        self.assertEqual(result["deletedBackups"], 1)
        with self.rehearsal() as server, metadata(server) as client:
            self.assertIsNone(client.exists(f"{RECORDS}/role"))
            self.assertIn("copy", json.loads(client.get("/admin/custody")[0]))
            nodes = nodes_below(client, "/ledgers/00")
            self.assertEqual([path for path in nodes if b"geminga/copy" in (client.get(path)[0] or b"")], [])
            server.ask("DELETE", f"persistent/{TOPIC}?force=true")
        self.assertLessEqual(backups.items(), files_in(self.place).items())
        self.assertEqual(files_in(self.store, "*-ledger-*"), objects)
        self.assertEqual(files_in(self.place, "geminga-claim-*").keys(), claims.keys())
        self.backup(self.east)  # it still has the custody
        self.catch_up()

    def test_without_the_primary_the_backup_is_of_the_stored_role_and_journal(self):
        """The standby is set back to a cut that is committed and not applied. Its bookies have later entries."""
        self.start()
        self.pair()
        self.publish(3)
        self.east.ask("PUT", "tenants/late", {"adminRoles": [], "allowedClusters": ["c"]})
        self.catch_up()
        with metadata(self.west) as client:
            role = json.loads(client.get(f"{RECORDS}/role")[0])
            self.publish(1)
            self.sent.pop()
            geminga("produce", "later", "--url", self.east.url, stdin="later\n")
            self.catch_up()
            self.east.end(signal.SIGKILL)
            wait_until("the loss of the primary", lambda: self.ask("status")["problem"])
            role["journalLast"] = next(part for part in range(role["journalFirst"], role["journalNext"])
                                       if b"/admin/policies/late" in client.get(f"{RECORDS}/journal/{part}")[0])
            client.set(f"{RECORDS}/role", json.dumps(role).encode())
            client.delete("/admin/policies/late")
            client.delete("/managed-ledgers/public/default/persistent/later", recursive=True)
        self.assertEqual(json.loads(self.drill().stdout)["cutMs"], role["cutMs"])
        with self.rehearsal() as server, metadata(server) as client:
            self.assertIn("late", server.ask("GET", "tenants"))
            self.assertEqual([path for path in nodes_below(client, "/ledgers/00")
                              if b"persistent/later" in (client.get(path)[0] or b"")], [])

    def test_a_kill_or_a_promotion_ends_a_backup_and_the_standby_follows_during_it(self):
        def upload_begin():
            self.ask("backups", {"to": str(self.place)})
            wait_until("the upload", lambda: self.ask("backups")["running"]["phase"] == "uploading")
        self.start("geminga.backupBytesPerSecond=1000", f"geminga.backupKeyFile={self.key}")
        self.publish(100, size=20000)
        self.pair()
        upload_begin()
        self.assertIn("another backup is running", self.drill(check=False).stderr)
        self.west.restart()
        upload_begin()
        self.catch_up()
        self.ask("promote", {"force": True})
        wait_until("the promotion", lambda: self.ask("status")["serves"])
        wait_until("the end of the backup", lambda: "running" not in self.ask("backups"))
        self.assertIn("a standby no more", self.ask("backups")["runs"][0]["error"])
        self.assertEqual(list(self.place.glob("manifests/*/[!.]*")), [])
        wait_until("the fencing", lambda: "fenced cluster" in self.drill(self.east, check=False).stderr)
        self.assertEqual(self.west.ask("POST", "backups", {"to": str(self.place)})["phase"], "preparing")
