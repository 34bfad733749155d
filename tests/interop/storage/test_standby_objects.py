"""Offloaded objects and backups of a primary and its standby cluster, which share one store."""

import contextlib
import hashlib
import hmac
import json
import re
import signal
import socket
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

from tests.interop.storage import test_copies
from tests.interop.storage.test_copies import (DEFERRED, KEEPS_ALL, TOPICS, copy_problems, geminga, metadata_of,
                                               offload, publish, texts_of)
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program, wait_until
from tests.interop.support.tiers import Tiers

KEY = "k" * 64
TOKEN = hmac.new(hashlib.sha256(KEY.encode()).digest(), b"standbyrequest", "sha256").hexdigest()
SCAN = ("admin", "namespaces", "scan-offloaded-ledgers", "public/default", "--delete-orphans", "--older-than-metadata")
ROLE = "/admin/backup/standby/role"
INTENTS = "/admin/offload-deletions"


def ask(server, route, body=None):
    """Returns the status of the pair, or {} if the request is to be repeated."""
    request = urllib.request.Request(f"{server.http}/admin/v2/standby/{route}",
                                     headers={"X-Geminga-Standby-Token": TOKEN},
                                     data=None if body is None else json.dumps(body).encode())
    try:
        with urllib.request.urlopen(request, timeout=START_TIMEOUT_S) as answer:
            return json.load(answer)
    except urllib.error.HTTPError as error:
        with error:
            assert error.code == 503, error.read()
        return {}


def order(server, route, **body):
    wait_until(f"{route} is accepted", lambda: ask(server, route, body))


def await_serving(server):
    wait_until("the cluster serves", lambda: ask(server, "status").get("serves"))


def await_cut(standby):
    """Waits for a cut that has all that was confirmed so far."""
    now_ms = time.time() * 1000
    wait_until("a cut is complete", lambda: (ask(standby, "status").get("cut") or {}).get("timeMs", 0) > now_ms)


def await_deferrals(server, count):
    before = server.metric(DEFERRED)
    wait_until("deletions are put off", lambda: server.metric(DEFERRED) >= before + count)


def intents_of(server):
    with metadata_of(server) as meta:
        return [name for folder in meta.get_children(INTENTS) for name in meta.get_children(f"{INTENTS}/{folder}")]


def await_release(server, topic):
    """Waits until the first ledger has left the bookies."""
    first = server.ask("GET", f"{TOPICS}/{topic}/internalStats")["ledgers"][0]["ledgerId"]
    assert first < 10000
    with metadata_of(server) as meta:
        wait_until("the ledger is deleted", lambda: not meta.exists(f"/ledgers/00/0000/L{first:04}"))


def await_backup(server):
    def runs():
        return {run["run"] for run in server.ask("GET", "backups").get("runs", []) if "id" in run}
    before = runs()
    wait_until("backups are taken", lambda: len(runs() - before) >= 2)


class PairCase(test_copies.StoreCase):
    def pair(self, *config):
        self.key = Path(self.enterContext(tempfile.TemporaryDirectory()), "key")
        self.key.write_text(KEY)
        config = (*KEEPS_ALL, f"geminga.standbyKeyFile={self.key}", f"geminga.backupKeyFile={self.key}",
                  "geminga.standbyIntervalMs=100", "geminga.claimIntervalSeconds=1", *config)
        east = self.enterContext(self.server("geminga.regionName=east", *config))
        west = self.enterContext(self.server("geminga.regionName=west", "geminga.startAsStandby=true", *config))
        self.follow(west, east)
        return east, west

    def follow(self, standby, primary, **more):
        order(standby, "pair", activeUrl=primary.http, url=standby.http, **more)
        await_cut(standby)

    def switch(self, primary, standby):
        order(primary, "switch")
        await_serving(standby)

    def part(self, *servers):
        """Starts the clusters at addresses that the partner does not know, and lets each serve."""
        for server in servers:
            server.end(signal.SIGKILL)
        for server in servers:
            server.http_port, = free_ports(1)
            server.start()
            order(server, "promote")
            await_serving(server)

    def offloaded(self, server, topic):
        """Makes a topic of two offloaded ledgers, and returns its objects."""
        publish(server, topic, [topic])
        offload(server, topic)
        publish(server, topic, ["last"])  # the ledger with the last entry stays on the bookies
        offload(server, topic)
        return self.objects_of(topic)

    def objects_of(self, topic):
        names = set()
        for name in self.objects():
            with contextlib.suppress(FileNotFoundError):
                if f"/persistent/{topic}\n" in (self.store / f".{name}.metadata").read_text():
                    names.add(name)
        self.assertTrue(names)
        return names

    def assert_readable(self, server, *topics):
        for topic in topics:
            self.assertEqual(texts_of(server, topic, 2), [topic, "last"])

    def assert_kept(self, objects):
        self.assertLessEqual(objects, set(self.objects()))

    def await_deletion(self, objects):
        wait_until("the objects are deleted", lambda: not objects & set(self.objects()))


class Closing(unittest.TestCase):
    def test_a_read_that_waits_for_the_metadata_service_does_not_delay_the_end_of_a_standby(self):
        """The route `fork` reads a record like the probe of the offload store, and needs no interval to pass."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "key").write_text(KEY)
        tiers = Tiers(folder)
        self.addCleanup(tiers.close)
        broker, = tiers.brokers
        broker.keys |= {"geminga.standbyKeyFile": folder / "key", "geminga.startAsStandby": "true"}
        tiers.brokers.clear()
        tiers.start()
        tiers.brokers.append(broker)
        broker.launch()

        def is_standby():
            with contextlib.suppress(OSError):
                return ask(broker, "status").get("role") == "standby"
        wait_until("the broker is a standby", is_standby)
        tiers.metas[0].stop()
        with socket.create_connection(("127.0.0.1", broker.keys["webServicePort"])) as connection:
            connection.sendall(b"POST /admin/v2/standby/fork HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n"
                               + f"X-Geminga-Standby-Token: {TOKEN}\r\n\r\n".encode())
            ask(broker, "status")  # the broker has taken the earlier request
            broker.stop()
        self.assertRegex(broker.log(), r"(?m)broker: stopped$")  # not "stopped before everything was closed"


class Deletions(PairCase):
    def test_only_the_second_cut_after_the_last_offered_one_permits_a_deletion(self):
        east = self.enterContext(self.server(*KEEPS_ALL, "geminga.claimIntervalSeconds=1"))
        objects = self.offloaded(east, "t")
        meta = self.enterContext(metadata_of(east))
        role = dict.fromkeys(("cutMs", "cutLocalMs", "cutZxid", "cutNextLedger", "deadlineMs", "journalFirst",
                              "journalLast", "journalNext", "handoverCut", "forkMs", "forkZxid", "forkLedger"), 0)
        role |= dict.fromkeys(("cutHoldsCustody", "isPartnerAway", "isForced", "isPrepared"), False)
        role |= {"state": "primary", "pair": 1, "epoch": 1, "partnerUrl": "", "cutInstance": "", "lastCut": 5, "cut": 0}
        # The role is that of a seed. This broker has no standby key, so it only reads the role.
        meta.create(ROLE, json.dumps(role).encode(), makepath=True)
        east.ask("DELETE", f"{TOPICS}/t?force=true")
        await_deferrals(east, 4)  # the sweep has asked, too
        for text in (json.dumps(role | {"lastCut": 7, "cut": 6}), "damaged",
                     json.dumps(role | {"lastCut": 7, "cut": 7, "state": "fenced"})):
            meta.set(ROLE, text.encode())
            await_deferrals(east, 3)
            self.assert_kept(objects)
        meta.set(ROLE, json.dumps(role | {"lastCut": 7, "cut": 7}).encode())
        self.await_deletion(objects)

    def test_a_primary_keeps_objects_and_goes_on_offloading_until_its_standby_is_back(self):
        east, west = self.pair()
        objects = self.offloaded(east, "deleted") | self.offloaded(east, "truncated")
        await_cut(west)
        west.end(signal.SIGKILL)
        east.ask("DELETE", f"{TOPICS}/deleted?force=true")
        east.ask("DELETE", f"{TOPICS}/truncated/truncate")
        await_deferrals(east, 8)
        self.assert_kept(objects)

        publish(east, "repeated", ["a"])
        offload(east, "repeated")
        attempt = self.objects_of("repeated")
        with metadata_of(east) as meta:  # the attempt becomes an unfinished one
            path = "/managed-ledgers/public/default/persistent/repeated"
            record, count = re.subn(rb"\x18\x01(?=\x28)", b"\x18\x00", meta.get(path)[0])
            self.assertEqual(count, 1)
            meta.set(path, record)
        offload(east, "repeated")
        self.await_deletion(attempt)

        self.assertEqual(east.end(signal.SIGTERM), 0)
        self.assertNotIn("by hand", east.whole_log())
        self.assert_kept(objects)
        east.start()
        west.start()
        self.await_deletion(objects)
        wait_until("the intents are carried out", lambda: not intents_of(east))

    def test_orphans_are_deleted_only_with_the_standby(self):
        east, west = self.pair()
        objects = self.offloaded(east, "t")
        wait_until("the cluster is proven", lambda: "0 deleted" in geminga(east, *SCAN, status=None))
        await_cut(west)
        west.end(signal.SIGKILL)
        east.ask("PUT", f"{TOPICS}/t/unload")
        with metadata_of(east) as meta:
            meta.delete("/managed-ledgers/public/default/persistent/t", recursive=True)
        for name in objects:
            fields = self.store / f".{name}.metadata"
            fields.write_text(re.sub("^created .*", "created 1", fields.read_text()))
        self.assertIn("the standby may still name it", geminga(east, *SCAN, status=1))
        self.assert_kept(objects)
        west.start()
        wait_until("the orphans are deleted", lambda: geminga(east, *SCAN, status=None) and not self.objects())


class Takeover(PairCase):
    def pair(self, *config):
        self.place = self.enterContext(tempfile.TemporaryDirectory())
        return super().pair(f"geminga.backupUrl={self.place}", "geminga.backupIntervalSeconds=1", *config)

    def check_holder(self, server, inherited, objects):
        """The cluster reads and deletes the topic of the former primary and a new one, and takes backups."""
        objects = objects | self.offloaded(server, "own")
        self.assert_readable(server, inherited, "own")
        for topic in (inherited, "own"):
            server.ask("DELETE", f"{TOPICS}/{topic}/truncate")
        self.await_deletion(objects)
        server.ask("DELETE", f"{TOPICS}/own?force=true")
        await_backup(server)
        self.assertEqual(copy_problems(server), [])

    def check_restore(self, server, topic, texts):
        """The place has backups of both clusters, each under its instance id."""
        publish(server, topic, ["newest"])
        await_backup(server)
        with metadata_of(server) as meta:
            instance = meta.get("/ledgers/INSTANCEID")[0].decode()
        copy = self.server(*KEEPS_ALL, "geminga.restoreDiskUsagePercent=100")
        done = subprocess.run([program(), "restore", "--from", self.place, "--key-file", self.key, "--instance",
                               instance, "--data-dir", f"{copy.folder.name}/data"], capture_output=True, text=True,
                              timeout=START_TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        with copy:
            self.assertEqual(texts_of(copy, topic, len(texts) + 1), [*texts, "newest"])

    def test_each_switch_passes_the_objects_on(self):
        east, west = self.pair()
        first = self.offloaded(east, "first")
        self.offloaded(east, "kept")
        await_release(east, "first")
        await_backup(east)
        self.switch(east, west)
        self.check_holder(west, "first", first)
        self.check_restore(west, "kept", ["kept", "last"])
        second = self.offloaded(west, "second")
        self.switch(west, east)
        self.check_holder(east, "second", second)
        self.assert_readable(east, "kept")

    def test_a_primary_that_is_cut_off_spares_the_promoted_one_and_takes_over_again(self):
        east, west = self.pair()
        first = self.offloaded(east, "first")
        await_release(east, "first")
        publish(east, "forked", ["before"])
        await_cut(west)
        west.end(signal.SIGKILL)
        publish(east, "forked", ["lost"])  # east offloads and releases a ledger that is open in the cut
        await_backup(east)
        offload(east, "forked")
        publish(east, "forked", ["lost"])
        offload(east, "forked")
        await_release(east, "forked")
        known_port = east.http_port
        self.part(east, west)
        east.ask("DELETE", f"{TOPICS}/first?force=true")
        wait_until("the former primary stands back", lambda: copy_problems(east))
        self.assert_readable(west, "first")
        second = self.offloaded(west, "second")
        publish(west, "forked", ["after"])
        offload(west, "forked")

        east.end(signal.SIGTERM)
        east.http_port = known_port
        east.start()
        wait_until("the former primary is fenced", lambda: ask(east, "status").get("role") == "fenced")
        self.follow(east, west, discard=True)
        self.check_holder(west, "first", first)
        self.switch(west, east)
        self.check_holder(east, "second", second)
        self.assertEqual(texts_of(east, "forked", 2), ["before", "after"])
        self.check_restore(east, "forked", ["before", "after"])

    def test_a_claim_from_after_the_last_cut_does_not_make_the_promoted_cluster_a_copy(self):
        east, west = PairCase.pair(self)
        west.end(signal.SIGKILL)
        self.offloaded(east, "lost")
        east.end(signal.SIGKILL)
        west.start()
        order(west, "promote")
        await_serving(west)
        objects = self.offloaded(west, "own")
        self.assertEqual(copy_problems(west), [])
        west.ask("DELETE", f"{TOPICS}/own?force=true")
        order(west, "off")
        self.await_deletion(objects)
        east.start()

    def test_replication_with_a_third_region_goes_on(self):
        east, west = PairCase.pair(self)
        north = self.enterContext(KafkaStandalone(KEEPS_ALL, "north"))
        introduce([east, north])
        replicate([east, north])
        sent = []

        def exchange(primary):
            north.ask("POST", "clusters/east", primary.addresses())
            for sender, receiver in ((primary, north), (north, primary)):
                sent.append(f"message {len(sent)}")
                publish(sender, "t", sent[-1:])
                self.assertEqual(texts_of(receiver, "t", len(sent)), sent)

        exchange(east)
        self.switch(east, west)
        exchange(west)
        await_cut(east)
        east.end(signal.SIGKILL)
        publish(west, "t", ["after the cut"])
        publish(north, "t", ["sent again"])
        self.assertCountEqual(texts_of(north, "t", 6)[4:], ["after the cut", "sent again"])
        wait_until("north has sent all", lambda: not north.ask(
            "GET", f"{TOPICS}/t/stats")["replication"]["east"]["replicationBacklog"])
        west.end(signal.SIGKILL)
        east.start()
        order(east, "promote")
        await_serving(east)
        north.ask("POST", "clusters/east", east.addresses())
        publish(east, "t", ["promoted"])
        self.assertEqual(texts_of(north, "t", 7)[6], "promoted")
        geminga(north, "admin", "topics", "reset-cursor", "t", "-s", "pulsar.repl.east", "--time", "1d")
        self.assertCountEqual(texts_of(east, "t", 6), [*sent, "promoted", "sent again"])
        self.assertEqual(copy_problems(east), [])
        west.start()
