"""Copies of a cluster that share its object storage, and topics that are restored from offloaded objects alone."""

import contextlib
import json
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

import pulsar
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition, admin
from kazoo.client import KazooClient

from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.pulsar_wire import fields
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until

TOPICS = "persistent/public/default"
CUSTODY = "/admin/custody"
KEEPS_ALL = ("defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")
SWEEPS = ("retentionCheckIntervalInSeconds=1", "geminga.orphanSweepIntervalSeconds=1",
          "geminga.deletedTopicRetentionSeconds=0")
DEFERRED = 'brk_ledgeroffloader_delete_offload_ops_total{cluster="east",status="deferred'


def geminga(server, *words, status=0):
    done = subprocess.run([program(), *words, "--admin-url", server.http], capture_output=True, text=True,
                          timeout=START_TIMEOUT_S, check=False)
    assert status is None or done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def copy_problems(server):
    problems = json.loads(geminga(server, "status", "--json", status=None))["problems"]
    return [problem["text"] for problem in problems if problem["kind"] == "copy"]


def client_of(server):
    return contextlib.closing(pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error)))


@contextlib.contextmanager
def metadata_of(server):
    meta = KazooClient(server.meta)
    meta.start()
    try:
        yield meta
    finally:
        meta.stop()
        meta.close()


def texts_of(server, topic, count):
    with client_of(server) as client:
        reader = client.create_reader(topic, pulsar.MessageId.earliest)
        return [reader.read_next(START_TIMEOUT_S * 1000).data().decode() for _ in range(count)]


def publish(server, topic, texts):
    with client_of(server) as client:
        producer = client.create_producer(topic)
        for text in texts:
            producer.send(text.encode())


def offload(server, topic):
    """Closes the last ledger, and waits until all are in the store."""
    server.ask("PUT", f"{TOPICS}/{topic}/unload")
    wait_until("the ledgers are offloaded", lambda: all(
        ledger["offloaded"] for ledger in server.ask("GET", f"{TOPICS}/{topic}/internalStats")["ledgers"]))


class StoreCase(unittest.TestCase):
    def setUp(self):
        self.store = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def server(self, *config):
        return KafkaStandalone(["managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{self.store}",
                                "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0",
                                "managedLedgerOffloadDeletionLagMs=0", *SWEEPS, *config], "east")

    def objects(self):
        return sorted(path.name for path in self.store.glob("[!.]*-ledger-*"))


class Copies(StoreCase):
    def server(self, *config):
        return super().server(*KEEPS_ALL, *config)

    def test_a_copy_changes_nothing_whenever_its_original_starts_and_catches_up_after_an_adoption(self):
        original, copy = self.enterContext(self.server()), self.server()
        publish(original, "kept", ["a", "b"])
        offload(original, "kept")
        publish(original, "other", ["c"])
        original.end(signal.SIGTERM)
        shutil.copytree(f"{original.folder.name}/data", f"{copy.folder.name}/data")
        before = {path.name: path.read_bytes() for path in self.store.iterdir()}

        self.enterContext(copy)
        wait_until("the copy is in doubt", lambda: copy_problems(copy))
        self.assertIn("may be a copy", copy_problems(copy)[0])
        self.assertEqual(texts_of(copy, "other", 1), ["c"])
        copy.ask("DELETE", f"{TOPICS}/kept?force=true")
        wait_until("the deletion is put off", lambda: copy.metric(DEFERRED))
        self.assertIn("may be a copy", geminga(copy, "admin", "namespaces", "scan-offloaded-ledgers", "public/default",
                                               "--delete-orphans", status=1))
        self.assertEqual({path.name: path.read_bytes() for path in self.store.iterdir()}, before)

        claim, = self.store.glob("geminga-claim-*")
        original.start()
        wait_until("the original renews its claim", lambda: claim.read_bytes() != before[claim.name])
        self.assertEqual(texts_of(original, "kept", 2), ["a", "b"])
        self.assertEqual((copy_problems(original), original.metric("geminga_cluster_is_copy")), ([], 0))
        # It has stayed on its disk, so it may delete at once.
        geminga(original, "admin", "namespaces", "scan-offloaded-ledgers", "public/default", "--delete-orphans")
        copy.restart()
        wait_until("the copy is known", lambda: "is a copy" in "".join(copy_problems(copy)))
        self.assertEqual(copy.metric("geminga_cluster_is_copy"), 1)
        self.assertIn("geminga restore adopt", copy.whole_log())

        self.assertIn("may be running", geminga(copy, "restore", "adopt", status=1))
        kept = [name for name in before if "-ledger-" in name]
        self.assertLessEqual(set(kept), {path.name for path in self.store.iterdir()})
        self.assertIn("has not been adopted", geminga(copy, "restore", "finish", status=1))
        geminga(copy, "restore", "adopt", "--force")
        self.assertIn("not held back", geminga(copy, "restore", "finish"))
        wait_until("the objects are deleted", lambda: not set(kept) & set(self.objects()))
        self.assertEqual(copy_problems(copy), [])
        offload(copy, "other")
        original.restart()
        wait_until("the former original stands back", lambda: copy_problems(original))

    def test_an_original_renews_its_claim_also_in_a_store_that_only_its_older_ledgers_name(self):
        original = self.enterContext(self.server())
        publish(original, "kept", ["a"])
        offload(original, "kept")
        later = self.enterContext(tempfile.TemporaryDirectory())
        config = Path(original.folder.name, "broker.conf")
        config.write_text(config.read_text().replace(str(self.store), later))
        original.restart()
        publish(original, "kept", ["b"])
        offload(original, "kept")
        original.end(signal.SIGTERM)
        claim, = self.store.glob("geminga-claim-*")
        before = claim.read_bytes()
        original.start()
        original.ask("GET", f"{TOPICS}/kept/stats")  # otherwise it is loaded some seconds later
        wait_until("the original renews its claim", lambda: claim.read_bytes() != before)

    def test_an_original_renews_its_claim_in_the_store_of_a_topic_that_it_does_not_load(self):
        original = self.enterContext(self.server())
        publish(original, "kept", ["a"])
        offload(original, "kept")
        with metadata_of(original) as meta:  # no broker loads the topics of a namespace that has no bundles
            meta.create("/managed-ledgers/idle/space/persistent/kept",
                        meta.get("/managed-ledgers/public/default/persistent/kept")[0], makepath=True)
            original.ask("PUT", f"{TOPICS}/kept/unload")
            meta.delete("/managed-ledgers/public/default/persistent/kept", recursive=True)
        original.end(signal.SIGTERM)
        config = Path(original.folder.name, "broker.conf")
        config.write_text(config.read_text().replace(str(self.store), self.enterContext(tempfile.TemporaryDirectory())))
        claim, = self.store.glob("geminga-claim-*")
        before = claim.read_bytes()
        original.start()
        wait_until("the original renews its claim", lambda: claim.read_bytes() != before)

    def test_a_rehearsal_looks_for_its_original_at_the_place_of_the_backup(self):
        original = self.enterContext(KafkaStandalone([], "east"))
        copy = KafkaStandalone(["geminga.restoreDiskUsagePercent=100"], "east")
        place, key = self.store / "backups", self.store / "key"
        place.mkdir()
        key.write_text("k" * 64)
        geminga(original, "backup", "--to", place, "--key-file", key)
        subprocess.run([program(), "restore", "--from", place, "--key-file", key, "--data-dir",
                        f"{copy.folder.name}/data"], capture_output=True, timeout=START_TIMEOUT_S, check=True)
        self.enterContext(copy)
        geminga(copy, "restore", "status", "--wait")
        self.assertIn("may be running", geminga(copy, "restore", "adopt", status=1))
        original.end(signal.SIGTERM)
        claim, = place.glob("geminga-claim-*")
        claim.write_text(json.dumps(json.loads(claim.read_text()) | {"time": 1}))
        place.rename(self.store / "away")
        copy.restart()
        self.assertIn("the place of the backup", geminga(copy, "restore", "adopt", status=1))
        (self.store / "away").rename(place)
        geminga(copy, "restore", "adopt")

    def test_disks_that_are_put_back_in_place_replicate_only_after_an_adoption(self):
        east = self.enterContext(self.server())
        west = self.enterContext(KafkaStandalone(KEEPS_ALL, "west"))
        introduce([east, west])
        replicate([east, west])
        publish(east, "t", ["old"])
        offload(east, "t")
        east.end(signal.SIGTERM)
        data, snapshot = Path(east.folder.name, "data"), Path(east.folder.name, "snapshot")
        shutil.copytree(data, snapshot)
        claim, = self.store.glob("geminga-claim-east-*")
        before = claim.read_bytes()
        east.start()
        wait_until("the original renews its claim", lambda: claim.read_bytes() != before)
        east.end(signal.SIGTERM)
        for path in data.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        shutil.copytree(snapshot, data, dirs_exist_ok=True)

        east.start()
        publish(east, "t", ["new"])

        def replicator():
            return east.ask("GET", f"{TOPICS}/t/stats")["replication"]["west"]
        wait_until("replication is held up", lambda: "is a copy" in replicator().get("heldUpBy", ""))
        self.assertEqual((replicator()["connected"], replicator()["msgOutCount"]), (False, 0))
        geminga(east, "restore", "adopt", "--force")
        self.assertEqual(texts_of(west, "t", 2), ["old", "new"])
        self.assertEqual(copy_problems(west), [])

        # West offloads nothing, but replicates. Its record follows a home that changes in steps.
        with metadata_of(west) as meta:
            home = json.loads(meta.get(CUSTODY)[0])["home"]
            meta.set(CUSTODY, json.dumps({"home": f"former:2181,{home}"}).encode())
        west.restart()
        with metadata_of(west) as meta:
            wait_until("the home is noted", lambda: json.loads(meta.get(CUSTODY)[0]) == {"home": home})
        west.end(signal.SIGTERM)
        data = Path(west.folder.name, "data")
        shutil.copytree(data.rename(data.with_name("former")), data)
        west.start()
        wait_until("the copy is in doubt", lambda: "may be a copy" in "".join(copy_problems(west)))
        west.ask("PUT", f"{TOPICS}/tried/partitions", 2)
        self.assertEqual(east.ask("GET", f"{TOPICS}/partitioned"), [])


class RestoredTopics(StoreCase):
    @staticmethod
    def settings(server, **more):
        return {"bootstrap.servers": server.bootstrap, "log_level": 0, **more}

    def records(self, server, partition):
        """(offset, value) of the committed records."""
        own = {"group.id": "g", "enable.partition.eof": True, "enable.auto.commit": False, "fetch.wait.max.ms": 10}
        found = []
        with contextlib.closing(Consumer(self.settings(server, **own))) as consumer:
            consumer.assign([TopicPartition("log", partition, OFFSET_BEGINNING)])
            while not (message := consumer.poll(START_TIMEOUT_S)).error():
                found.append((message.offset(), message.value().decode()))
        self.assertEqual(message.error().code(), KafkaError._PARTITION_EOF)
        return found

    def produce(self, server, partition, values):
        producer = Producer(self.settings(server, **{"enable.idempotence": True}))
        for value in values:
            producer.produce("log", value, partition=partition)
        self.assertEqual(producer.flush(START_TIMEOUT_S), 0)

    def transact(self, server, *endings):
        """Each ending is commit, abort or open, and the value of the transaction's record."""
        producer = Producer(self.settings(server, **{"transactional.id": "x"}))
        producer.list_topics("log", START_TIMEOUT_S)
        producer.init_transactions(START_TIMEOUT_S)
        for ending in endings:
            producer.begin_transaction()
            producer.produce("log", ending, partition=2)
            producer.flush(START_TIMEOUT_S)
            if ending != "open":
                getattr(producer, f"{ending}_transaction")(START_TIMEOUT_S)

    def lose_cluster(self):
        with self.server() as lost:
            tool = admin.AdminClient(self.settings(lost))
            tool.create_topics([admin.NewTopic("log", 3)])["log"].result(START_TIMEOUT_S)
            for values in ("ab", "cde", "f"):
                self.produce(lost, 0, values)
                offload(lost, "log-partition-0")
            self.transact(lost, "abort", "commit", "open")  # no ledger has the end of the last one
            offload(lost, "log-partition-2")
            for topic in ("plain ü", "taken"):
                path = topic.replace(" ü", "%20%C3%BC")
                lost.ask("PUT", f"{TOPICS}/{path}/subscription/s")
                publish(lost, topic, ["p", "q"])
                offload(lost, path)
            return lost.ask("GET", f"{TOPICS}/log-partition-0/internalStats")["ledgers"][1]["ledgerId"]

    def test_damage_at_an_end_of_a_ledger_costs_only_that_entry_and_half_an_object_is_left_out(self):
        values = [[f"<{partition}-{number}>" * 16000 for number in range(3)] for partition in range(3)]
        with self.server() as lost:
            tool = admin.AdminClient(self.settings(lost))
            tool.create_topics([admin.NewTopic("log", 3)])["log"].result(START_TIMEOUT_S)
            for partition in range(3):
                for value in values[partition]:
                    self.produce(lost, partition, [value])
                offload(lost, f"log-partition-{partition}")
        for path in self.store.glob("[!.]*-ledger-*"):
            data = path.read_bytes().replace(b"<0-0>", b"<0-X>", 1).replace(b"<1-2>", b"<1-X>", 1)
            path.write_bytes(data[:len(data) // 2] if b"<2-0>" in data else data)
        new = self.enterContext(KafkaStandalone([*SWEEPS, "autoSkipNonRecoverableData=true"], "east"))
        output = geminga(new, "restore", "topics", "--from", str(self.store))
        self.assertEqual(output.count("its first or last entry is damaged"), 2)
        self.assertEqual(output.count("offsets from 3 on"), 2)
        self.assertEqual(output.count("its objects are damaged"), 1)
        self.produce(new, 1, "g")
        self.assertEqual(self.records(new, 0), [(1, values[0][1]), (2, values[0][2])])
        self.assertEqual(self.records(new, 1), [(0, values[1][0]), (1, values[1][1]), (2 ** 40 + 3, "g")])

    def test_a_broker_that_loads_a_bundle_leaves_an_interrupted_restore_to_be_completed(self):
        new = self.enterContext(self.server())
        new.ask("PUT", "namespaces/public/one", {"bundles": {"numBundles": 1}})
        folder = "/managed-ledgers/public/one/persistent"
        record = fields(f3=fields(f1=b"geminga.restoring", f2=b"lost"))
        with metadata_of(new) as meta:
            for topic in ("begun", "used"):
                meta.create(f"{folder}/{topic}", record, makepath=True)
            meta.set(f"{folder}/used", record)  # as if a client had loaded it
            # Loading writes the record. The first round has ended when the second one begins.
            for _ in range(2):
                new.ask("PUT", "namespaces/public/one/unload")
                version = meta.exists(f"{folder}/used").version
                new.ask("PUT", f"persistent/public/one/other/subscription/s{version}")  # takes the bundle
                wait_until("the bundle is loaded", lambda old=version: meta.exists(f"{folder}/used").version > old)
        for topic, state in (("begun", "restored"), ("used", "exists")):
            path = f"persistent/public/one/{topic}/restoredLedgers?from={self.store}"
            self.assertEqual(new.ask("PUT", path, {"instance": "lost", "ledgers": []})["state"], state)

    def test_topics_come_back_with_their_offsets_and_each_gap_is_named(self):
        middle = self.lose_cluster()
        next(self.store.glob(f"[!.]*-ledger-{middle}-index")).unlink()
        objects = self.objects()
        new = self.enterContext(KafkaStandalone(SWEEPS, "east"))
        new.ask("PUT", f"{TOPICS}/taken/subscription/s")
        for number in range(8):  # these ledgers have the ids of the lost ones
            publish(new, "taken", [str(number)])
            new.ask("PUT", f"{TOPICS}/taken/unload")
        command = ("restore", "topics", "--from", str(self.store))
        self.assertIn("to be restored", geminga(new, *command, "log", "--dry-run"))
        self.assertEqual(new.ask("GET", f"{TOPICS}/partitioned"), [])
        self.assertIn("no offloaded ledger", geminga(new, *command, "other/space", status=1))

        output = geminga(new, *command, status=1)
        for line in (f"ledger {middle}: one of its two objects is missing", "offsets 2 to 4", "offsets from 6 on",
                     "all messages: the store has no ledger", "partitions from 3 on",
                     "taken: NOT restored: a topic of this name", "4 restored, 0 restored before, 1 not restored"):
            self.assertIn(line, output)
        self.assertEqual(self.records(new, 0), [(0, "a"), (1, "b"), (5, "f")])
        self.assertEqual(self.records(new, 2), [(2, "commit")])
        self.produce(new, 0, "g")
        self.transact(new, "commit", "commit", "commit")
        self.assertIn("0 restored, 4 restored before", geminga(new, *command, "log", "plain ü"))
        new.restart()
        self.assertEqual(self.records(new, 0), [(0, "a"), (1, "b"), (5, "f"), (2 ** 40 + 6, "g")])
        self.assertEqual([value for _, value in self.records(new, 2)], ["commit"] * 4)
        self.assertEqual(texts_of(new, "plain ü", 2), ["p", "q"])
        self.assertEqual(new.ask("GET", f"{TOPICS}/plain%20%C3%BC/stats")["subscriptions"]["restored"]["msgBacklog"], 2)

        new.ask("DELETE", f"{TOPICS}/plain%20%C3%BC?force=true")
        new.ask("DELETE", f"{TOPICS}/log/partitions?force=true")
        wait_until("the deletions are put off", lambda: new.metric(DEFERRED) >= 4)
        self.assertEqual(self.objects(), objects)
        # What a broker leaves that is killed after its first step.
        meta = self.enterContext(metadata_of(new))
        instance = new.ask("GET", f"restore/objects?from={self.store}")["objects"][0]["instance"]
        meta.create("/managed-ledgers/public/default/persistent/plain+%C3%BC",
                    fields(f3=fields(f1=b"geminga.restoring", f2=instance.encode())))
        self.assertIn("1 restored", geminga(new, *command, "plain ü"))
        self.assertIn("cannot be told", geminga(new, "restore", "adopt", status=1))
        geminga(new, "restore", "adopt", "--force")
        wait_until("the objects of the three ledgers are deleted", lambda: len(self.objects()) == len(objects) - 6)
        self.assertEqual(texts_of(new, "plain ü", 2), ["p", "q"])
        self.assertEqual(texts_of(new, "taken", 8), list("01234567"))


if __name__ == "__main__":
    unittest.main()
