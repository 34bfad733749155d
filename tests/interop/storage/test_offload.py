"""Tiered storage in a folder: ledgers move there, leave the bookies, and are read back."""

import os
import re
import shutil
import subprocess
import tempfile
import time
import unittest
import urllib.request
import uuid
from pathlib import Path

import pulsar
from kazoo.client import KazooClient

from tests.interop.support.servers import program
from tests.interop.admin.test_admin import AdminCase
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS, Standalone

MESSAGES = 31  # the last one is alone in the current ledger
PER_LEDGER = 3


def on_bookies(meta, ledgers):
    """Those of the ledgers that the bookies still have."""
    client = KazooClient(meta)
    client.start()
    try:
        paths = [f"/ledgers/{f'{ledger:010d}'[:2]}/{f'{ledger:010d}'[2:6]}/L{f'{ledger:010d}'[6:]}"
                 for ledger in ledgers]
        return [ledger for ledger, path in zip(ledgers, paths) if client.exists(path)]
    finally:
        client.stop()
        client.close()


class OffloadCase(AdminCase):
    @classmethod
    def serve(cls, *config, per_ledger=PER_LEDGER):
        """Starts a server with this store, whose ledgers have so many entries."""
        cls.server = Standalone((
            "retentionCheckIntervalInSeconds=1", f"managedLedgerMaxEntriesPerLedger={per_ledger}",
            "managedLedgerMinLedgerRolloverTimeMinutes=0", "defaultRetentionTimeInMinutes=-1",
            "defaultRetentionSizeInMB=-1", "managedLedgerOffloadDeletionLagMs=0",
            "geminga.deletedTopicRetentionSeconds=0", *config))
        cls.server.start()
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.client = pulsar.Client(cls.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        cls.addClassCleanup(cls.client.close)

    def setUp(self):
        self.topic = f"public/default/t{uuid.uuid4().hex[:8]}"

    def wait(self, what, condition):
        deadline = time.monotonic() + PATIENCE_MS / 1000
        while not condition():
            self.assertLess(time.monotonic(), deadline, what)
            time.sleep(0.05)

    def ledgers(self):
        return self.check(200, "GET", f"persistent/{self.topic}/internalStats")["ledgers"]

    def objects(self):
        """The ledgers that have an object in the store, and those that have both."""
        data = {int(name.rsplit("-", 1)[1]) for name in self.names() if not name.endswith("-index")}
        index = {int(name.rsplit("-", 2)[1]) for name in self.names() if name.endswith("-index")}
        return data | index, data & index

    def wait_for_room(self):
        """On a busy machine a full ledger takes more entries until the next one is there."""
        path = f"persistent/{self.topic}/internalStats"
        self.wait("there is no new ledger", lambda: self.check(200, "GET", path)["currentLedgerEntries"] < PER_LEDGER)

    def publish(self, count=MESSAGES):
        producer = self.client.create_producer(f"persistent://{self.topic}")
        for i in range(count):
            producer.send(f"message {i}".encode())
            self.wait_for_room()
        producer.close()

    def expect_messages(self, first=0, last=MESSAGES):
        reader = self.client.create_reader(f"persistent://{self.topic}", pulsar.MessageId.earliest)
        found = [reader.read_next(PATIENCE_MS).data().decode() for _ in range(first, last)]
        self.assertEqual(found, [f"message {i}" for i in range(first, last)])
        reader.close()

    def on_bookies(self, ledgers):
        return on_bookies(self.server.meta, ledgers)

    def offload(self, status=204):
        last = self.ledgers()[-1]["ledgerId"]
        self.check(status, "PUT", f"persistent/{self.topic}/offload", {"ledgerId": last, "entryId": 0})
        return last

    def status(self):
        return self.check(200, "GET", f"persistent/{self.topic}/offload")

    def geminga(self, *words, status=0):
        """The lines that `geminga admin` prints."""
        command = [program(), "admin", f"--admin-url=http://127.0.0.1:{self.server.http_port}", *words]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_MS / 1000, check=False)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout

    def move_and_read_back(self):
        self.publish()
        self.assertEqual(self.status()["status"], "NOT_RUN")
        last = self.offload()
        self.wait("the offload does not end", lambda: self.status()["status"] != "RUNNING")
        self.assertEqual(self.status(), {"status": "SUCCESS", "lastError": "", "firstUnoffloadedMessage": {
            "ledgerId": last, "entryId": 0, "partitionIndex": -1, "batchIndex": -1, "batchSize": 0}})
        ledgers = self.ledgers()
        moved = [ledger["ledgerId"] for ledger in ledgers if ledger["ledgerId"] < last]
        self.assertGreater(len(moved), 5)
        self.assertEqual([ledger["ledgerId"] for ledger in ledgers if ledger["offloaded"]], moved)
        self.assertLessEqual(set(moved), self.objects()[1])
        self.wait("the ledgers stay on the bookies", lambda: not self.on_bookies(moved))
        self.check(204, "PUT", f"persistent/{self.topic}/unload")  # forgets what is in memory
        self.expect_messages()
        self.check(204, "DELETE", f"persistent/{self.topic}")
        self.wait("the objects stay", lambda: not set(moved) & self.objects()[0])


class WithoutRetention(OffloadCase):
    @classmethod
    def setUpClass(cls):
        cls.serve("defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0")

    def cached_bytes(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.server.http_port}/metrics") as answer:
            return int(re.search(rb"(?m)^pulsar_ml_cache_used_size\S* (\d+)", answer.read())[1])

    def test_a_topic_whose_last_ledger_is_deleted_frees_the_entries_that_it_has_read(self):
        self.client.subscribe(f"persistent://{self.topic}", "s").close()
        self.publish()
        self.check(204, "PUT", f"persistent/{self.topic}/unload")
        consumer = self.client.subscribe(f"persistent://{self.topic}", "s")
        for _ in range(MESSAGES):
            consumer.acknowledge(consumer.receive(PATIENCE_MS))
        consumer.close()
        self.wait("the ledgers stay", lambda: not self.ledgers())
        self.wait("the entries stay in memory", lambda: not self.cached_bytes())


class Folder(OffloadCase):
    @classmethod
    def setUpClass(cls):
        cls.store = tempfile.TemporaryDirectory(prefix="offload-")
        cls.addClassCleanup(cls.store.cleanup)
        cls.serve("managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{cls.store.name}")

    def names(self):
        return [name for _, _, names in os.walk(self.store.name) for name in names
                if not name.startswith((".", "geminga-claim-"))]

    def test_offloaded_ledgers_leave_the_bookies_and_are_read_back(self):
        self.move_and_read_back()

    def test_the_newest_ledgers_stay_up_to_a_threshold(self):
        self.publish()
        sizes = [ledger["size"] for ledger in self.ledgers()]
        self.assertIn("Nothing", self.geminga("topics", "offload", self.topic, "--size-threshold", "1G"))
        self.geminga("topics", "offload", self.topic, "--size-threshold", str(sum(sizes) - sizes[0] // 2))
        self.assertIn("Offload was a success", self.geminga("topics", "offload-status", self.topic, "-w"))
        flags = [ledger["offloaded"] for ledger in self.ledgers()]
        self.assertEqual(flags, [True] + [False] * (len(sizes) - 1))

    def test_a_policy_offloads_each_ledger_when_it_is_closed(self):
        space = f"public/o{uuid.uuid4().hex[:8]}"
        self.topic = f"{space}/t"
        self.check(204, "PUT", f"namespaces/{space}")
        self.geminga("namespaces", "set-offload-policies", space, "--driver", "filesystem",
                     "--offloadAfterThreshold", "1G", "--offloadAfterElapsed", "-1")
        self.geminga("namespaces", "set-offload-threshold", space, "--size", "0")
        self.assertEqual(self.geminga("namespaces", "get-offload-threshold", space), "0\n")
        self.publish()
        self.wait("the ledgers are not offloaded",
                  lambda: all(ledger["offloaded"] for ledger in self.ledgers()[:-1]))
        self.expect_messages()
        self.assertEqual(self.on_bookies([self.ledgers()[0]["ledgerId"]]), [self.ledgers()[0]["ledgerId"]])

    def offload_only_ledger(self, closing_command):
        space = f"public/o{uuid.uuid4().hex[:8]}"
        self.topic = f"{space}/t"
        self.check(204, "PUT", f"namespaces/{space}")
        self.geminga("namespaces", "set-offload-threshold", space, "--size", "0")
        self.publish(1)
        self.geminga("topics", closing_command, self.topic)
        self.wait("the ledger is not offloaded", lambda: self.ledgers()[0]["offloaded"])
        self.geminga("topics", "unload", self.topic)
        self.expect_messages(last=1)

    def test_the_only_ledger_of_an_idle_topic_is_offloaded_after_an_unload(self):
        self.offload_only_ledger("unload")

    def test_the_only_ledger_of_a_terminated_topic_is_offloaded(self):
        self.offload_only_ledger("terminate")

    def copy_objects(self, ledger, uuid, cluster=None):
        """Copies the objects of a ledger, as if another attempt had left them two days ago."""
        for name in [name for name in self.names() if f"-ledger-{ledger}" in name]:
            other = f"{uuid}{name[36:]}"
            shutil.copy(f"{self.store.name}/{name}", f"{self.store.name}/{other}")
            fields = Path(f"{self.store.name}/.{name}.metadata").read_text()
            fields = re.sub("^created .*", f"created {int((time.time() - 2 * 86400) * 1000)}", fields)
            if cluster:
                fields = re.sub("(?m)^pulsarclustername: .*", f"pulsarclustername: {cluster}", fields)
            Path(f"{self.store.name}/.{other}.metadata").write_text(fields)

    def test_objects_that_no_topic_has_are_found_and_deleted(self):
        self.publish()
        self.offload()
        self.wait("the offload does not end", lambda: self.status()["status"] == "SUCCESS")
        first = self.ledgers()[0]["ledgerId"]
        before = set(self.names())
        own, foreign = (str(uuid.uuid4()) for _ in range(2))
        self.copy_objects(first, own)
        self.copy_objects(first, foreign, "another-cluster")
        scan = "namespaces", "scan-offloaded-ledgers", "public/default"
        lines = self.geminga(*scan).splitlines()
        self.assertEqual([line.split()[0] for line in lines if own in line], ["BAD-UUID"] * 2, lines)
        self.assertFalse([line for line in lines[:-1] if own not in line], lines)
        self.assertRegex(lines[-1], r"objects: 2 orphans with \d+ bytes, 0 deleted, 2 unknown$")
        self.assertIn("it belongs to the cluster another-cluster", self.geminga(*scan, "--all"))
        self.assertRegex(self.geminga(*scan, "--delete-orphans", "--older-than", "3d"), " 0 deleted, ")
        kept = self.geminga(*scan, "--delete-orphans", status=1)
        self.assertRegex(kept, "BAD-UUID .*: it is older than the metadata of this cluster\n")
        self.assertRegex(kept, " 0 deleted, ")
        self.assertRegex(self.geminga(*scan, "--delete-orphans", "--older-than-metadata"), " 2 deleted, ")
        left = set(self.names())
        self.assertLessEqual(before, left)
        self.assertEqual({name[:36] for name in left - before}, {foreign})
        self.check(412, "DELETE", "namespaces/public/default/scanOffloadedLedgers?olderThanSeconds=60")
        for name in left - before:
            os.remove(f"{self.store.name}/{name}")

    def test_a_ledger_that_is_lost_everywhere_stops_its_readers_until_it_is_back(self):
        self.publish()
        self.offload()
        self.wait("the offload does not end", lambda: self.status()["status"] == "SUCCESS")
        moved = [ledger["ledgerId"] for ledger in self.ledgers()[:-2]]
        self.wait("the ledgers stay on the bookies", lambda: not self.on_bookies(moved))
        lost = [name for name in self.names() if f"-ledger-{moved[1]}" in name]
        for name in lost:
            os.rename(f"{self.store.name}/{name}", f"{self.store.name}/.{name}.away")
        self.check(204, "PUT", f"persistent/{self.topic}/unload")
        consumer = self.client.subscribe(f"persistent://{self.topic}", "s",
                                         initial_position=pulsar.InitialPosition.Earliest)
        found = [consumer.receive(PATIENCE_MS) for _ in range(PER_LEDGER)]
        path = f"persistent/{self.topic}/subscription/s/why-blocked"
        self.wait("the subscription is not blocked",
                  lambda: "lostEntries" in [reason["reason"] for reason in self.check(200, "GET", path)])
        line = f"lost for good topic=persistent://{self.topic} "
        self.wait("the log does not name the topic", lambda: line in Path(self.server.log.name).read_text())
        with self.assertRaises(pulsar.Timeout):
            consumer.receive(200)
        for name in lost:
            os.rename(f"{self.store.name}/.{name}.away", f"{self.store.name}/{name}")
        found += [consumer.receive(PATIENCE_MS) for _ in range(PER_LEDGER, MESSAGES)]
        self.assertEqual([message.data().decode() for message in found], [f"message {i}" for i in range(MESSAGES)])
        consumer.close()

    def test_a_policy_without_a_known_driver_or_bucket_is_refused(self):
        path = "namespaces/public/default/offloadPolicies"
        self.check(412, "POST", path, {"managedLedgerOffloadDriver": "tape"})
        self.check(412, "POST", path, {"managedLedgerOffloadDriver": "aws-s3"})


if __name__ == "__main__":
    unittest.main()
