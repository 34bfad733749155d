"""Stores that move, hang or lose objects for a while, and places that tenants choose."""

import base64
import concurrent.futures
import os
import re
import signal
import socket
import subprocess
import tempfile
import unittest
import urllib.parse
import uuid
from pathlib import Path

import pulsar

from tests.interop.support.memory_bucket import MemoryBucket
from tests.interop.support.ledger_pages import folder_of, page_of, page_path, paged_record, rows_of, summary_of
from tests.interop.support.servers import program
from tests.interop.storage.test_copies import SWEEPS, metadata_of
from tests.interop.storage.test_offload import PER_LEDGER, OffloadCase
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS, Standalone

COUNT = 7  # two closed ledgers


class PlacesCase(OffloadCase):
    config = ()

    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(MemoryBucket())
        cls.serve("managedLedgerOffloadDriver=aws-s3", "s3ManagedLedgerOffloadBucket=bucket",
                  f"s3ManagedLedgerOffloadServiceEndpoint={cls.store.url}", "s3ManagedLedgerOffloadCredentialId=broker",
                  "s3ManagedLedgerOffloadCredentialSecret=secret", "forceDeleteNamespaceAllowed=true", *cls.config)

    def setUp(self):
        self.space = f"public/n{uuid.uuid4().hex[:8]}"
        self.topic = f"{self.space}/t"
        self.check(204, "PUT", f"namespaces/{self.space}")

    def choose(self, policy, status=204):
        return self.check(status, "POST", f"namespaces/{self.space}/offloadPolicies", policy)

    def folder(self):
        # The server outlives the test, and may still repeat an upload while the folder is removed.
        parent = self.enterContext(tempfile.TemporaryDirectory(prefix="offload-", ignore_cleanup_errors=True))
        path = Path(parent) / "share"
        path.mkdir()
        return path, {"managedLedgerOffloadDriver": "filesystem", "fileSystemURI": f"file://{path}"}

    def unload(self):
        self.check(204, "PUT", f"persistent/{self.topic}/unload")

    def offloaded(self):
        self.offload()
        self.wait("the offload does not end", lambda: self.status()["status"] != "RUNNING")
        return self.status()

    def fill(self):
        """Returns the ledgers that are only in tiered storage."""
        self.publish(COUNT)
        self.assertEqual(self.offloaded()["lastError"], "")
        moved = [ledger["ledgerId"] for ledger in self.ledgers()[:2]]
        self.wait("the ledgers stay on the bookies", lambda: not self.on_bookies(moved))
        self.unload()
        return moved

    def time_inside(self):
        """A time within the first ledger. For other times a search needs only the topic's record."""
        reader = self.client.create_reader(f"persistent://{self.topic}", pulsar.MessageId.earliest)
        first = reader.read_next(PATIENCE_MS).publish_timestamp()
        reader.close()
        self.unload()
        return first + 1

    def awaited(self):
        return self.check(200, "GET", f"persistent/{self.topic}/stats").get("awaitedEntry", "")


class Stores(PlacesCase):
    def test_ledgers_are_read_and_deleted_at_their_place_after_a_policy_names_another(self):
        moved = self.fill()
        self.choose(self.enterContext(MemoryBucket("new")).policy())
        self.expect_messages(last=COUNT)
        self.check(204, "DELETE", f"persistent/{self.topic}?force=true")
        self.wait("the objects stay", lambda: not [key for key in list(self.store.objects)
                                                   if int(re.search(r"-ledger-(\d+)", key)[1]) in moved])

    def test_a_clean_up_that_is_denied_does_not_stop_the_next_attempt(self):
        store = self.enterContext(MemoryBucket())
        self.choose(store.policy())
        self.publish(COUNT)
        store.denied = "PUT", "DELETE"
        self.assertEqual(self.offloaded()["status"], "ERROR")
        store.denied = ("DELETE",)
        self.assertEqual(self.offloaded()["status"], "SUCCESS")

    def test_the_policy_of_a_topic_serves_its_shadow_and_the_deletion_of_its_namespace(self):
        store = self.enterContext(MemoryBucket("own"))
        source = self.topic
        self.check(204, "PUT", f"persistent/{source}")
        self.check(204, "POST", f"persistent/{source}/offloadPolicies", store.policy())
        self.unload()
        self.fill()
        self.topic = f"public/default/s{uuid.uuid4().hex[:8]}"
        self.check(204, "PUT", f"persistent/{self.topic}", {"PULSAR.SHADOW_SOURCE": f"persistent://{source}"})
        self.expect_messages(last=COUNT - 1)
        self.check(204, "PUT", f"persistent/{source}/unload")
        self.check(204, "DELETE", f"namespaces/{self.space}?force=true")
        self.wait("the objects stay", lambda: not store.objects)

    def test_a_namespace_keeps_its_credentials_until_its_objects_are_deleted(self):
        store = self.enterContext(MemoryBucket("own"))
        self.choose(store.policy())
        self.fill()
        store.is_awake.clear()
        self.addCleanup(store.is_awake.set)
        path = f"namespaces/{self.space}?force=true"
        self.assertIn("are not deleted yet", self.check(503, "DELETE", path)["reason"])
        other = f"namespaces/{self.space}-other"
        self.check(204, "PUT", other)
        self.check(204, "POST", f"{other}/offloadPolicies", store.policy())
        self.check(204, "DELETE", other)
        store.is_awake.set()
        self.wait("the namespace stays", lambda: self.ask("DELETE", f"/admin/v2/{path}")[0] == 204)
        self.assertEqual(store.objects, {})

    def test_the_credentials_of_deleted_pages_do_not_keep_their_namespace(self):
        self.choose(self.enterContext(MemoryBucket("own")).policy())
        folder = folder_of(f"/managed-ledgers/{self.space}/persistent/t")
        with metadata_of(self.server) as meta:
            meta.create(f"{folder}/policy", b"{}", makepath=True)
        self.check(204, "DELETE", f"namespaces/{self.space}?force=true")

    def test_a_namespace_whose_objects_cannot_be_deleted_goes_without_its_policy(self):
        store = self.enterContext(MemoryBucket("own"))
        self.choose(store.policy())
        self.fill()
        store.denied = ("DELETE",)
        self.check(204, "DELETE", f"persistent/{self.topic}?force=true")
        self.assertIn("remove that policy", self.check(503, "DELETE", f"namespaces/{self.space}")["reason"])
        self.check(204, "DELETE", f"namespaces/{self.space}/removeOffloadPolicies")
        self.check(204, "DELETE", f"namespaces/{self.space}")

    def test_searches_and_peeks_fail_while_an_object_is_away(self):
        store = self.enterContext(MemoryBucket())
        self.choose(store.policy())
        moved = self.fill()
        search = f"persistent/{self.topic}/messageid/{self.time_inside()}"
        objects, store.objects = store.objects, {}
        self.check(500, "GET", search)
        self.check(500, "GET", f"persistent/{self.topic}/ledger/{moved[0]}/entry/0")
        self.assertIn("neither a bookie nor tiered storage", self.awaited())
        store.objects = objects
        self.assertEqual(self.check(200, "GET", search)["ledgerId"], moved[0])
        self.expect_messages(last=COUNT)
        self.assertEqual(self.awaited(), "")

    def test_a_replicator_waits_for_an_object_that_is_away(self):
        store = self.enterContext(MemoryBucket())
        far = Standalone(("clusterName=far",))
        far.start()
        self.addCleanup(far.folder.cleanup)
        self.addCleanup(far.end, signal.SIGTERM)
        self.check(204, "PUT", "clusters/far", {"brokerServiceUrl": "pulsar://127.0.0.1:1"})
        self.check(204, "POST", "tenants/public", {"allowedClusters": ["standalone", "far"]})
        self.space, self.topic = "public/default", f"public/default/{self.space[7:]}"
        self.check(204, "PUT", f"persistent/{self.topic}")
        self.check(204, "POST", f"persistent/{self.topic}/offloadPolicies", store.policy())
        self.check(204, "POST", f"persistent/{self.topic}/replication", ["standalone", "far"])
        self.unload()
        self.fill()
        objects, store.objects = store.objects, {}
        client = pulsar.Client(far.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        consumer = client.subscribe(f"persistent://{self.topic}", "s")
        self.check(204, "POST", "clusters/far", {"brokerServiceUrl": far.url,
                                                 "serviceUrl": f"http://127.0.0.1:{far.http_port}"})
        self.wait("the replicator does not wait", self.awaited)
        store.objects = objects
        self.assertEqual([consumer.receive(PATIENCE_MS).data().decode() for _ in range(COUNT)],
                         [f"message {i}" for i in range(COUNT)])

    def test_publishing_to_a_replicated_topic_does_not_need_the_store(self):
        store = self.enterContext(MemoryBucket())
        unserved = self.enterContext(socket.socket())
        unserved.bind(("127.0.0.1", 0))
        self.check(204, "PUT", "clusters/away", {"brokerServiceUrl": f"pulsar://127.0.0.1:{unserved.getsockname()[1]}"})
        self.check(204, "PUT", "tenants/both", {"allowedClusters": ["standalone", "away"]})
        self.space, self.topic = "both/n", "both/n/t"
        self.check(204, "PUT", f"namespaces/{self.space}", {"replication_clusters": ["standalone", "away"]})
        self.choose(store.policy())
        self.publish(2 * PER_LEDGER)
        self.assertEqual(self.offloaded()["lastError"], "")
        moved = [ledger["ledgerId"] for ledger in self.ledgers() if ledger["offloaded"]]
        self.assertEqual(len(moved), 2)
        self.wait("the first ledger stays on the bookies", lambda: not self.on_bookies(moved[:1]))
        self.assertEqual(self.on_bookies(moved), moved[1:])
        store.denied = "GET", "HEAD"
        self.unload()
        self.publish(1)

    def test_a_reset_that_waits_for_the_store_is_refused_when_its_topic_is_unloaded(self):
        store = self.enterContext(MemoryBucket())
        self.choose(store.policy())
        self.fill()
        path, inside = f"persistent/{self.topic}/subscription/s", self.time_inside()
        self.check(204, "PUT", path)
        store.is_awake.clear()
        asked = len(store.signers)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            reset = pool.submit(self.admin, "POST", f"{path}/resetcursor/{inside}")
            self.wait("the store is not asked", lambda: len(store.signers) > asked)
            self.unload()
            self.assertGreaterEqual(reset.result()[0], 400)

    def test_a_topic_moves_and_is_deleted_while_its_store_hangs(self):
        store = self.enterContext(MemoryBucket())
        self.choose(store.policy())
        self.check(204, "POST", f"namespaces/{self.space}/deduplication", True)
        self.fill()
        store.is_awake.clear()
        asked = len(store.signers)
        reader = self.client.create_reader(f"persistent://{self.topic}", pulsar.MessageId.earliest)
        self.wait("the store is not asked", lambda: len(store.signers) > asked)
        self.unload()
        self.publish(1)
        reader.close()
        self.check(204, "PUT", f"namespaces/{self.space}/unload")
        self.publish(1)
        self.check(204, "DELETE", f"persistent/{self.topic}?force=true")
        self.publish(1)
        self.assertNotIn(f"readers wait for an entry topic={self.space}", Path(self.server.log.name).read_text())
        store.is_awake.set()
        self.wait("the objects stay", lambda: not store.objects)


class OwnCredentials(PlacesCase):
    config = (*SWEEPS, "geminga.claimIntervalSeconds=1")

    def test_the_sweep_has_the_credentials_of_a_deleted_topic(self):
        stores = {name: self.enterContext(MemoryBucket(name)) for name in ("plain", "paged")}
        for name, store in stores.items():
            self.topic = f"{self.space}/{name}"
            self.check(204, "PUT", f"persistent/{self.topic}")
            self.check(204, "POST", f"persistent/{self.topic}/offloadPolicies", store.policy())
            self.unload()
            self.fill()
            store.denied = ("DELETE",)
        self.unload()
        path = f"/managed-ledgers/{self.space}/persistent/paged"
        with metadata_of(self.server) as meta:
            data, stat = meta.get(path)
            rows = rows_of(data)
            meta.create(page_path(path, stat.version, 0), page_of(rows[:2]), makepath=True)
            meta.set(path, paged_record([summary_of(stat.version, 0, rows[:2])], page_of(rows[2:])))
        self.check(204, "DELETE", f"namespaces/{self.space}?force=true")
        self.assertEqual(self.server.end(signal.SIGTERM), 0)
        for store in stores.values():
            self.assertTrue(store.objects)
            store.denied = ()
        self.server.start()
        for name, store in stores.items():
            self.wait(f"the objects of {name} stay", lambda s=store: not s.objects)
        with metadata_of(self.server) as meta:
            self.wait("the credentials stay", lambda: not meta.exists(folder_of(path)))


class Guarded(PlacesCase):
    config = ("authenticationEnabled=true", "authorizationEnabled=true", "anonymousUserRole=root",
              "superUserRoles=root",
              "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
              f"tokenSecretKey=data:;base64,{base64.b64encode(os.urandom(32)).decode()}")

    def permit(self, places):
        value = urllib.parse.quote(places, safe="")
        self.check(200, "POST", f"brokers/configuration/managedLedgerOffloadTenantPlaces/{value}")

    def is_accepted(self, policy):
        return self.admin("POST", f"namespaces/{self.space}/offloadPolicies", policy)[0] == 204

    def test_a_place_needs_an_entry_when_it_is_chosen_and_when_it_is_written_to(self):
        store = self.enterContext(MemoryBucket("own"))
        self.assertIn(f"{store.url}/bucket", str(self.choose(store.policy(), 403)))
        self.choose(self.folder()[1], 403)
        self.permit(f"public={store.url}/bucket")
        self.wait("the entry does not count", lambda: self.is_accepted(store.policy()))
        self.choose({**store.policy(), "s3ManagedLedgerOffloadCredentialSecret": None}, 403)
        self.fill()
        inside = self.time_inside()
        self.permit(f"other={store.url}/bucket")
        self.wait("the entry still counts", lambda: not self.is_accepted(store.policy()))
        self.assertEqual(self.server.end(signal.SIGTERM), 0)
        self.server.start()
        self.publish(COUNT)
        self.assertIn("managedLedgerOffloadTenantPlaces", self.offloaded()["lastError"])
        self.expect_messages(last=COUNT)
        self.check(204, "DELETE", f"namespaces/{self.space}/removeOffloadPolicies")
        self.unload()
        self.check(500, "GET", f"persistent/{self.topic}/messageid/{inside}")
        self.assertEqual(set(store.signers), {"own", "anonymous"})


class PoliciesInRecords(PlacesCase):
    """With logins but no shared login, the policies of a topic are in a record of the metadata."""

    @classmethod
    def setUpClass(cls):
        root = Path(cls.enterClassContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        (root / "backups").mkdir()
        (root / "key").write_text(os.urandom(32).hex())
        cls.own = cls.enterClassContext(MemoryBucket("own"))
        cls.config = (*Guarded.config, f"managedLedgerOffloadTenantPlaces=public={cls.own.url}/bucket",
                      f"geminga.backupUrl={root}/backups", f"geminga.backupKeyFile={root}/key",
                      "geminga.backupIntervalSeconds=0")
        super().setUpClass()

    def setUp(self):
        super().setUp()
        self.check(204, "PUT", f"persistent/{self.topic}")
        self.check(204, "POST", f"persistent/{self.topic}/offloadPolicies", self.own.policy())
        with metadata_of(self.server) as meta:
            self.assertIn(b"offloadPolicies", meta.get(f"/admin/topic-policies/local/{self.space}/persistent/t")[0])
        self.unload()
        self.fill()

    def test_a_shadow_reads_with_the_credentials_of_its_source(self):
        source, self.topic = self.topic, f"{self.space}/shadow"
        self.check(204, "PUT", f"persistent/{self.topic}", {"PULSAR.SHADOW_SOURCE": f"persistent://{source}"})
        self.expect_messages(last=COUNT - 1)

    def test_a_backup_reads_with_the_credentials_of_the_topic(self):
        asked = len(self.own.signers)
        done = subprocess.run([program(), "backup", "--admin-url", f"http://127.0.0.1:{self.server.http_port}"],
                              capture_output=True, text=True, timeout=PATIENCE_MS / 1000, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(set(self.own.signers[asked:]), {"own"})


if __name__ == "__main__":
    unittest.main()
