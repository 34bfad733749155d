"""The offload store and the backups as dynamic options: their trial, their secrets, and what they leave behind."""

import json
import os
import signal
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import pulsar
from kazoo.client import KazooClient

from tests.interop.listeners.test_pulsar_two import SINGLE
from tests.interop.restore_drill import Server, geminga, pulsar_client
from tests.interop.storage import test_offload_places
from tests.interop.storage.test_offload import OffloadCase
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.memory_bucket import Handler, MemoryBucket
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until

BUCKET, ENDPOINT = "s3ManagedLedgerOffloadBucket", "s3ManagedLedgerOffloadServiceEndpoint"
ID, SECRET = "s3ManagedLedgerOffloadCredentialId", "s3ManagedLedgerOffloadCredentialSecret"
URL, KEY, INTERVAL = "geminga.backupUrl", "geminga.backupKeyFile", "geminga.backupIntervalSeconds"
LOOPS = 2
COUNT = 7  # two closed ledgers


def key_in(folder, name):
    (folder / name).write_text(os.urandom(32).hex())
    return folder / name


def manifests(place):
    return sorted(place.glob("manifests/*/[!.]*"))


def credentials(name):
    return mock.patch.dict(os.environ, AWS_ACCESS_KEY_ID=name, AWS_SECRET_ACCESS_KEY="made-up")


class ListingHandler(Handler):
    def respond(self):
        url = urllib.parse.urlsplit(self.path)
        self.prefix = urllib.parse.parse_qs(url.query).get("prefix", [None])[0]
        if self.prefix:
            self.path = f"/bucket/?{url.query}"
        super().respond()

    def carry_out(self, key, body):
        if not self.prefix:
            return super().carry_out(key, body)
        rows = "".join(f"<Contents><Key>{name}</Key><Size>{len(data)}</Size></Contents>"
                       for name, (data, _) in sorted(self.server.objects.items()) if name.startswith(self.prefix))
        return 200, {}, f"<ListBucketResult><IsTruncated>false</IsTruncated>{rows}</ListBucketResult>".encode()

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = respond


class StandaloneCase(OffloadCase):
    @classmethod
    def serve(cls, *config, **options):
        cls.secrets = Path(cls.enterClassContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))) / "secrets"
        cls.secrets.mkdir()
        cls.folder_option = f"geminga.secretFolder={cls.secrets}/"
        super().serve(cls.folder_option, *config, **options)

    def setUp(self):
        super().setUp()
        self.root = Path(tempfile.mkdtemp(dir=self.secrets))
        self.addCleanup(self.reset)

    def values(self):
        return self.check(200, "GET", "brokers/configuration/values")

    def runtime(self):
        return self.check(200, "GET", "brokers/configuration/runtime")

    def reset(self):
        if names := self.values():
            self.geminga("brokers", "delete-dynamic-config", "--config", ",".join(names))

    def change(self, values):
        flags = [word for name, value in values.items() for word in ("--set", f"{name}={value}")]
        return self.geminga("brokers", "update-dynamic-config", *flags)

    def expect_refused(self, values, reason):
        before = self.values()
        status, answer = self.ask("POST", "/admin/v2/brokers/configuration", values)[:2]
        self.assertEqual(status, 412, answer)
        self.assertIn(reason, answer["reason"])
        self.assertEqual(self.values(), before)
        return answer["reason"]

    def restart(self):
        self.assertEqual(self.server.end(signal.SIGTERM), 0)
        self.server.start()
        self.client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(self.client.close)


class Offload(StandaloneCase):
    @classmethod
    def setUpClass(cls):
        cls.first = cls.enterClassContext(MemoryBucket("first"))
        cls.serve("managedLedgerOffloadDriver=aws-s3", f"{BUCKET}=bucket", f"{ENDPOINT}={cls.first.url}", f"{ID}=first",
                  f"{SECRET}=of-the-file", f"numIOThreads={LOOPS}", "geminga.claimIntervalSeconds=1",
                  *test_offload_places.Guarded.config)

    def store(self, name):
        """A bucket with credentials of its own, and the options for it."""
        bucket = self.enterContext(MemoryBucket(name))
        (self.root / name).write_text(f"hidden-{name}\r\n")
        return bucket, {ENDPOINT: bucket.url, ID: name, SECRET: f"file:{self.root / name}"}

    def fill(self, bucket):
        self.publish(COUNT)
        self.offload()
        self.wait("the offload does not end", lambda: self.status()["status"] != "RUNNING")
        self.assertEqual(self.status()["lastError"], "")
        moved = [ledger["ledgerId"] for ledger in self.ledgers()[:-2]]
        self.wait("the ledgers stay on the bookies", lambda: not self.on_bookies(moved))
        self.assertTrue(bucket.objects)
        self.assertTrue(bucket.claims)

    def test_ledgers_of_former_stores_are_read_and_deleted_with_their_own_credentials(self):
        (second, to_second), (third, to_third) = self.store("second"), self.store("third")
        self.fill(self.first)
        for bucket, values in (second, to_second), (third, to_third):
            self.change(values)
            self.assertEqual(bucket.objects, {})
            self.wait("the change has no effect", lambda name=values[ID]: self.runtime()[ID] == name)
            self.fill(bucket)
        self.assertEqual(self.values(), to_third)
        for bucket, status in (second, 403), (third, 204):  # policies may name only the current store
            policy = {"managedLedgerOffloadDriver": "aws-s3", BUCKET: "bucket", ENDPOINT: bucket.url}
            self.check(204, "PUT", f"namespaces/public/{bucket.key_id}")
            self.check(status, "POST", f"namespaces/public/{bucket.key_id}/offloadPolicies", policy)
        meta = KazooClient(self.server.meta)
        meta.start()
        shown = meta.get("/admin/configuration")[0].decode() + json.dumps(self.runtime())
        shown += Path(self.server.log.name).read_text()
        meta.stop()
        meta.close()
        self.assertNotIn("hidden-", shown)

        self.restart()
        self.assertEqual(self.runtime()[ID], "third")
        self.reset()
        self.wait("the file does not count again", lambda: self.runtime()[ID] == "first")
        reader = self.client.create_reader(f"persistent://{self.topic}", pulsar.MessageId.earliest)
        self.assertEqual([reader.read_next(START_TIMEOUT_S * 1000).data() for _ in range(3 * COUNT)],
                         3 * [b"message %d" % i for i in range(COUNT)])
        reader.close()
        self.check(204, "DELETE", f"persistent/{self.topic}")
        self.wait("objects stay", lambda: not (self.first.objects or second.objects or third.objects))

    def move(self, values):
        self.change(values)
        self.wait("the change has no effect", lambda: self.runtime()[ID] == values[ID])

    def expect_read_and_deleted(self, bucket):
        self.check(204, "PUT", f"persistent/{self.topic}/unload")
        self.expect_messages(last=COUNT)
        self.check(204, "DELETE", f"persistent/{self.topic}")
        self.wait("objects stay", lambda: not bucket.objects)

    def logged(self, text):
        return Path(self.server.log.name).read_text().count(text)

    def test_another_driver_leaves_the_former_store_its_credentials(self):
        second, values = self.store("second")
        self.fill(self.first)
        self.move({"managedLedgerOffloadDriver": "S3", "managedLedgerOffloadBucket": "bucket",
                   "managedLedgerOffloadServiceEndpoint": second.url, ID: "second", SECRET: values[SECRET]})
        self.expect_read_and_deleted(self.first)

    def test_a_policys_bucket_keeps_the_credentials_of_the_former_store(self):
        places = "brokers/configuration/managedLedgerOffloadOperatorPlaces"
        self.check(200, "POST", f"{places}/{urllib.parse.quote(f'{self.first.url}/own', safe='')}")
        self.addCleanup(self.check, 200, "DELETE", places)
        self.check(204, "PUT", "namespaces/public/own")
        policy = {"managedLedgerOffloadDriver": "aws-s3", BUCKET: "own", "managedLedgerOffloadDeletionLagInMillis": 0}
        self.wait("the place is not listed",
                  lambda: self.admin("POST", "namespaces/public/own/offloadPolicies", policy)[0] == 204)
        self.topic = "public/own/topic"
        self.fill(self.first)
        self.move(self.store("second")[1])
        self.expect_read_and_deleted(self.first)

    def test_a_new_store_cannot_take_over_the_file_of_the_former_secret(self):
        (_, to_second), (_, to_third) = self.store("second"), self.store("third")
        self.move(to_second)
        answer = self.check(409, "POST", "brokers/configuration", {**to_third, SECRET: to_second[SECRET]})
        self.assertIn("into another file", answer["reason"])
        self.assertEqual(self.values(), to_second)
        changes = self.logged(f"changed name={SECRET}")
        (self.root / "second").write_text("rotated")
        self.change({SECRET: to_second[SECRET]})
        self.wait("the file is not read again", lambda: self.logged(f"changed name={SECRET}") > changes)

    def test_a_secret_that_is_missing_at_the_start_is_read_later(self):
        self.change(self.store("late")[1])
        (self.root / "late").rename(self.root / "away")
        self.restart()
        self.wait("the file is not missed", lambda: self.logged(f"a dynamic option is not usable: {SECRET}"))
        self.assertEqual(self.runtime()[ID], "late")
        changes = self.logged(f"changed name={SECRET}")
        (self.root / "away").rename(self.root / "late")
        self.wait("the file is not read again", lambda: self.logged(f"changed name={SECRET}") > changes)

    def test_the_missing_secret_of_a_former_store_is_read_later(self):
        self.move(self.store("former")[1])
        (self.root / "former").write_text("two words")
        self.reset()
        self.wait("a loop does not miss the file", lambda: self.logged(f"{self.root}/former must have only") >= LOOPS)
        (self.root / "former").write_text("")
        self.wait("the file is not read again", lambda: self.logged(f"{self.root}/former is empty"))

    def test_of_two_concurrent_changes_one_is_refused(self):
        (slow, to_slow), (_, to_fast) = self.store("slow"), self.store("fast")
        slow.is_awake.clear()
        with ThreadPoolExecutor() as pool:
            answer = pool.submit(self.check, 409, "POST", "brokers/configuration", to_slow)
            self.wait("the trial does not begin", lambda: slow.signers)
            self.check(200, "POST", "brokers/configuration", to_fast)
            slow.is_awake.set()
            self.assertIn("another change of the stores came first", answer.result()["reason"])
        self.assertEqual((self.values(), slow.objects), (to_fast, {}))

    def test_a_store_that_hangs_is_refused_and_delays_no_stop(self):
        bucket, values = self.store("hung")
        bucket.is_awake.clear()
        self.expect_refused(values, "the offload store, writing")
        requests = len(bucket.signers)
        with ThreadPoolExecutor() as pool:
            pool.submit(self.admin, "POST", "brokers/configuration", values)
            self.wait("the trial does not begin", lambda: len(bucket.signers) > requests)
            self.restart()
        self.assertEqual(self.values(), {})

    def test_the_trial_does_not_mark_a_share_that_is_not_mounted(self):
        share = self.root / "share"
        share.mkdir()
        values = {"managedLedgerOffloadDriver": "filesystem", "fileSystemURI": str(share)}
        self.change(values)
        self.wait("the change has no effect", lambda: self.runtime().get("fileSystemURI") == str(share))
        self.publish(COUNT)
        self.offload()
        self.wait("nothing is offloaded", lambda: self.status()["status"] == "SUCCESS")
        self.assertTrue(list(share.rglob("*-ledger-*")))
        self.reset()
        share.rename(self.root / "away")
        share.mkdir()
        self.expect_refused(values, "not mounted")
        self.assertEqual(list(share.iterdir()), [])
        (self.root / "away").rename(share)
        self.change(values)

    def test_googles_tokens_go_to_no_dynamic_endpoint(self):
        (self.root / "account").write_text("{}")  # with a key file, no other credentials are looked for
        self.expect_refused({"managedLedgerOffloadDriver": "google-cloud-storage", "managedLedgerOffloadBucket": "b",
                             "managedLedgerOffloadServiceEndpoint": self.first.url,
                             "gcsManagedLedgerOffloadServiceAccountKeyFile": str(self.root / "account")},
                            "only broker.conf can name an endpoint")

    def test_a_store_that_fails_its_trial_is_refused(self):
        bucket, values = self.store("second")
        self.expect_refused({ENDPOINT: bucket.url}, "the offload store, writing")  # with the former credentials
        for method, deed in ("GET", "reading"), ("DELETE", "deleting"):
            self.assertEqual(bucket.objects, {})
            bucket.denied = (method,)
            self.expect_refused(values, f"the offload store, {deed}")

    def test_only_files_in_the_folder_of_secrets_may_be_named(self):
        beside = self.secrets.with_name("secrets-beside")
        beside.mkdir()
        outside = key_in(beside, "key")
        for path in outside, f"{self.secrets}/../{beside.name}/key":
            for name, value in ((SECRET, f"file:{path}"), ("geminga.backupCredentialSecret", f"file://{path}"),
                                (KEY, str(path)), ("gcsManagedLedgerOffloadServiceAccountKeyFile", str(path))):
                with self.subTest(value, name=name):
                    self.expect_refused({name: value}, "must be in geminga.secretFolder")
        self.assertEqual(self.ask("POST", "/admin/v2/brokers/configuration/geminga.secretFolder/x")[0], 412)

        _, values = self.store("mounted")  # as Kubernetes does it
        (self.root / "..2027").mkdir()
        (self.root / "mounted").rename(self.root / "..2027/mounted")
        (self.root / "..data").symlink_to("..2027")
        (self.root / "mounted").symlink_to("..data/mounted")
        self.change(values)
        self.assertEqual(self.values(), values)

    def test_bad_values_are_refused_with_the_reason(self):
        (self.root / "empty").touch()
        (self.root / "pair").write_text("id hidden")
        for values, reason in (
                ({SECRET: "hidden"}, "name the file"), ({SECRET: "file:relative"}, "name the file"),
                ({SECRET: f"file:{self.root}/absent"}, "absent"), ({SECRET: f"file:{self.root}/empty"}, "is empty"),
                ({SECRET: f"file://{self.root}/pair"}, "one word"),
                ({ENDPOINT: "http://id:hidden@127.0.0.1:1"}, "no credentials"),
                ({"managedLedgerOffloadBucket": "other"}, "would have no effect"),
                ({"managedLedgerOffloadDriver": "tape"}, "managedLedgerOffloadDriver"),
                ({"managedLedgerOffloadDriver": "S3"}, "needs managedLedgerOffloadBucket"),
                ({"managedLedgerOffloadMaxThreads": "3"}, "no dynamic key"),
                ({"geminga.formerOffloadStores": "[]"}, "no dynamic key"),
                ({BUCKET: 1}, "takes a text"), ({}, "give an object"), ([], "give an object")):
            with self.subTest(values):
                self.assertNotIn("hidden", self.expect_refused(values, reason))
        self.check(412, "POST", f"brokers/configuration/{SECRET}/hidden")
        self.check(412, "DELETE", f"brokers/configuration/{SECRET},%ff,")
        self.check(400, "POST", "brokers/configuration-trial", {})

    def test_a_threshold_offloads_topics_that_are_open(self):
        self.publish(COUNT)
        self.check(200, "POST", "brokers/configuration/managedLedgerOffloadThresholdInBytes/0")
        self.assertEqual(self.values(), {"managedLedgerOffloadAutoTriggerSizeThresholdBytes": "0"})
        self.publish(COUNT)
        self.wait("nothing is offloaded", lambda: self.ledgers()[0]["offloaded"])
        self.check(204, "DELETE", f"persistent/{self.topic}")
        self.wait("objects stay", lambda: not self.first.objects)


class Backups(StandaloneCase):
    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(credentials("stranger"))
        cls.serve("geminga.claimIntervalSeconds=1")

    def backup(self, *words, status=0):
        command = [program(), "backup", *map(str, words), "--admin-url", f"http://127.0.0.1:{self.server.http_port}"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=START_TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def schedule(self, name, **more):
        place, key = self.root / name, key_in(self.root, f"{name}.key")
        place.mkdir()
        note = self.change({URL: place, KEY: key, INTERVAL: 3600, **more})
        self.wait("no backup is taken", lambda: manifests(place) and "running" not in self.check(200, "GET", "backups"))
        return place, key, note

    def test_a_new_key_needs_a_new_place_and_the_former_backups_stay(self):
        self.assertIn("give --from", self.backup("list", status=1))
        self.expect_refused({URL: str(self.root)}, "it needs geminga.backupKeyFile")
        old, old_key, _ = self.schedule("old")
        self.assertIn("standalone", self.backup("list"))
        self.assertIn("is whole", self.backup("verify", "--key-file", old_key))
        self.expect_refused({KEY: str(key_in(self.root, "other"))}, "made with another key")
        self.expect_refused({URL: str(self.root / "absent")}, "absent")

        new, new_key, note = self.schedule("new", **{"geminga.backupsKept": 1, "geminga.backupDaysKept": 0})
        self.assertIn(f"The backups in {old} are no longer pruned", note)
        self.backup()
        self.wait("nothing is pruned", lambda: self.backup() and len(manifests(new)) == 1)
        self.assertIn("is whole", self.backup("verify", "--key-file", new_key))
        self.assertIn("is whole", self.backup("verify", "--from", old, "--key-file", old_key))
        self.assertEqual([path.name for path in self.root.rglob("*trial*")], [])
        self.reset()
        self.wait("the place stays", lambda: not self.check(200, "GET", "backups")["url"])

    def test_the_trial_does_not_mark_a_share_that_is_not_mounted(self):
        place, key, _ = self.schedule("share")
        place.rename(self.root / "away")
        place.mkdir()
        self.expect_refused({KEY: str(key)}, "not mounted")
        self.check(200, "POST", f"brokers/configuration/{INTERVAL}/0")  # the schedule needs no place
        self.assertEqual(list(place.iterdir()), [])

    def test_a_restored_cluster_reads_its_backup_with_the_dynamic_credentials(self):
        bucket, key = self.enterContext(MemoryBucket("backups", ListingHandler)), key_in(self.root, "key")
        url = f"s3://bucket/prefix?endpoint={bucket.url}&region=here"
        self.publish(2)
        self.expect_refused({URL: url, KEY: str(key)}, "the place of backups, writing")
        self.change({URL: url, KEY: key, INTERVAL: 0, "geminga.backupCredentialId": "backups",
                     "geminga.backupCredentialSecret": f"file:{key_in(self.root, 'secret')}"})
        self.wait("the change has no effect", lambda: self.check(200, "GET", "backups")["url"] == url)
        self.backup()
        restored = Server(["defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1", self.folder_option])
        with credentials("backups"):
            geminga("restore", "--from", url, "--key-file", key, "--data-dir", restored.data_dir)
        with restored, pulsar_client(restored) as client:
            reader = client.create_reader(f"persistent://{self.topic}", pulsar.MessageId.earliest)
            self.assertEqual(reader.read_next(START_TIMEOUT_S * 1000).data(), b"message 0")

    def test_a_restored_cluster_has_the_options_and_starts_without_their_files(self):
        self.publish(2)
        place, key, _ = self.schedule("place")
        restored = Server([self.folder_option])
        moved = key.rename(self.root / "moved")
        geminga("restore", "--from", place, "--key-file", moved, "--data-dir", restored.data_dir)
        with restored:
            command = [program(), "backup", "--admin-url", f"http://127.0.0.1:{restored.http_port}"]
            done = subprocess.run(command, capture_output=True, text=True, timeout=START_TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn(str(key), done.stderr)
        self.assertEqual(len(manifests(place)), 1)

    def test_a_copy_leaves_the_originals_place_alone(self):
        bucket, key = self.enterContext(MemoryBucket(None, ListingHandler)), key_in(self.root, "key")
        url = f"s3://bucket/prefix?endpoint={bucket.url}&region=here"
        self.change({URL: url, KEY: key, INTERVAL: 0})
        self.wait("the change has no effect", lambda: self.check(200, "GET", "backups")["url"] == url)
        self.backup()
        restored = Server(["geminga.claimIntervalSeconds=1", self.folder_option])
        geminga("restore", "--from", url, "--key-file", key, "--data-dir", restored.data_dir)
        backups = {name for name in bucket.objects if "/holds/" not in name}
        with restored:
            self.assertIn("this cluster is a copy", restored.run("backup", check=False).stderr)
            self.assertEqual({name for name in bucket.objects if "/holds/" not in name}, backups)
            bucket.denied = ("PUT", "DELETE")
            change = "admin", "brokers", "update-dynamic-config", "--set"
            self.assertIn("is a copy", restored.run(*change, f"{KEY}={key}").stdout)
            self.assertIn("absent", restored.run(*change, f"{KEY}={self.root}/absent", check=False).stderr)


class TwoBrokers(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1))
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        self.first, self.second = Address(), Address()
        self.folders = [self.root / "first", self.root / "second"]
        for address, folder in zip((self.first, self.second), self.folders):
            folder.mkdir()
            broker = Broker(self.cluster, address, (
                *SINGLE, "numIOThreads=1", "geminga.claimIntervalSeconds=1", f"fileSystemURI={folder}",
                f"{KEY}={key_in(folder, 'key')}", f"geminga.secretFolder={self.root}"))
            self.addCleanup(broker.close)
            broker.start()
        self.wait_for_brokers(2)

    def wait_for_brokers(self, count):
        wait_until("the brokers are known", lambda: len(self.first.ask("GET", "brokers")) == count)

    def refusal(self, values):
        with self.assertRaises(urllib.error.HTTPError) as caught:
            self.first.ask("POST", "brokers/configuration", values)
        with caught.exception as answer:
            self.assertEqual((answer.code, self.first.ask("GET", "brokers/configuration/values")), (412, {}))
            return json.load(answer)["reason"]

    def test_every_broker_must_pass_and_all_follow(self):
        place, second = self.root / "backups", f"on the broker 127.0.0.1:{self.second.http_port}: "
        place.mkdir()
        self.assertRegex(self.refusal({"managedLedgerOffloadDriver": "filesystem"}), second + ".*must share the place")
        self.assertEqual([path.name for path in self.folders[1].iterdir()], ["key"])
        self.assertIn(second + "it has another backup key", self.refusal({URL: str(place)}))

        values = {URL: str(place), KEY: str(key_in(self.root, "key"))}
        meta = KazooClient(self.cluster.meta.hosts)
        meta.start()
        silent = Address()
        record = {"webServiceUrl": silent.http, "pulsarServiceUrl": silent.url, "brokerVersionString": "4.0.4"}
        meta.create(f"/loadbalance/brokers/127.0.0.1:{silent.http_port}", json.dumps(record).encode(), ephemeral=True)
        self.wait_for_brokers(3)
        self.assertIn(f"on the broker 127.0.0.1:{silent.http_port}: it cannot be asked", self.refusal(values))
        meta.stop()
        meta.close()
        self.wait_for_brokers(2)

        self.second.ask("POST", "brokers/configuration", values)
        wait_until("the leader takes a backup", lambda: manifests(place))
        for address in self.first, self.second:
            wait_until("the broker has the place", lambda at=address: at.ask("GET", "backups")["url"] == str(place))


if __name__ == "__main__":
    unittest.main()
