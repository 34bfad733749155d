"""What reads a topic's record without loading the topic also finds the ledgers in its pages."""

import json
import os
import shutil
import signal
import tempfile
import unittest
from pathlib import Path
from urllib.error import HTTPError

from confluent_kafka import Consumer, Producer, TopicPartition
from kazoo.client import KazooClient

from tests.interop import restore_drill
from tests.interop.listeners.test_pulsar_two import SINGLE
from tests.interop.storage.test_copies import (
    KEEPS_ALL,
    SWEEPS,
    TOPICS,
    geminga,
    metadata_of,
    offload,
    publish,
    texts_of,
)
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.ledger_pages import folder_of, page_of, page_path, paged_record, rows_of, summary_of
from tests.interop.support.pulsar_wire import fields, read_fields
from tests.interop.support.servers import EXACT_LEDGERS, START_TIMEOUT_S, wait_until

TEXTS = [str(number) for number in range(7)]
ONE_ENTRY = ("managedLedgerMaxEntriesPerLedger=1", "managedLedgerMinLedgerRolloverTimeMinutes=0", EXACT_LEDGERS)


def id_of(row):
    return read_fields(row)[1][0]


def is_released(row):
    return read_fields(read_fields(row).get(5, [b""])[0]).get(4) == [1]


class Topic:
    """An unloaded topic with two pages of three ledgers, and one ledger in its record."""

    def __init__(self, case, name, is_offloaded=True, space="public/default"):
        self.meta, self.store = case.meta, case.store
        self.name, self.path = f"{space}/{name}", f"/managed-ledgers/{space}/persistent/{name}"
        publish(case.server, self.name, TEXTS)
        if is_offloaded:
            offload(case.server, name)
            wait_until("the ledgers leave the bookies", lambda: all(map(is_released, self.stored_rows()[:6])))
        case.server.ask("PUT", f"persistent/{self.name}/unload")
        self.rows, self.version = self.stored_rows(), self.meta.exists(self.path).version
        self.pages = [self.rows[:3], self.rows[3:6]]
        self.write(0, 1)

    def stored_rows(self):
        return rows_of(self.meta.get(self.path)[0])

    def page(self, number):
        return page_path(self.path, self.version, number)

    def write(self, *numbers):
        """Writes the record with these pages."""
        change = self.meta.transaction()
        self.meta.create(folder_of(self.path) + "/x", makepath=True)  # keeps the folder from being swept
        for number in numbers:
            if not self.meta.exists(self.page(number)):
                change.create(self.page(number), page_of(self.pages[number]))
        summaries = [summary_of(self.version, number, self.pages[number]) for number in numbers]
        change.set_data(self.path, paged_record(summaries, page_of(self.rows[6:])))
        change.delete(folder_of(self.path) + "/x")
        assert not any(isinstance(result, Exception) for result in change.commit())

    def have_objects(self, rows):
        return [any(self.store.glob(f"[!.]*-ledger-{id_of(row)}")) for row in rows]


class PagedRecords(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.server = cls.enterClassContext(KafkaStandalone([
            "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{cls.store}",
            "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "managedLedgerOffloadDeletionLagMs=0",
            *SWEEPS, *KEEPS_ALL, *ONE_ENTRY]))
        cls.meta = cls.enterClassContext(metadata_of(cls.server))

    def unoffloaded_space(self, space):
        self.server.ask("PUT", f"namespaces/{space}")
        self.server.ask("PUT", f"namespaces/{space}/offloadThreshold", -1)

    def sweeps_pass(self):
        """Returns once two sweeps have gone over everything that exists now."""
        witness = f"/ledger-pages/no,such,persistent,topic/t{int.from_bytes(os.urandom(4)):016x}"
        self.meta.create(witness, makepath=True)
        wait_until("the empty folder is deleted", lambda: not self.meta.exists(witness.rpartition("/")[0]))

    def test_a_scan_finds_objects_in_pages_and_knows_nothing_of_a_missing_page(self):
        def statuses():
            found = self.server.ask("GET", "namespaces/public/default/scanOffloadedLedgers")["objects"]
            by_ledger = {item.get("ledger"): item["status"] for item in found}
            return [by_ledger[id_of(row)] for row in topic.rows[:6]]

        topic = Topic(self, "scanned")
        self.assertEqual(statuses(), ["OK"] * 6)
        self.meta.delete(topic.page(1))
        self.assertEqual(statuses(), ["OK"] * 3 + ["UNKNOWN"] * 3)
        topic.write(1)
        self.assertEqual(statuses()[3:], ["OK"] * 3)

    def test_the_collector_deletes_only_objects_that_neither_record_nor_page_names(self):
        def intend(topic):
            record = fields(f3=fields(f1=b"record", f2=topic.path.encode()))
            return self.meta.create("/admin/offload-deletions/0/", page_of(topic.rows) + record,
                                    sequence=True, makepath=True)

        whole, damaged, trimmed, deleted, salvaged = (
            Topic(self, name) for name in ("whole", "damaged", "trimmed", "deleted", "salvaged"))
        self.meta.set(damaged.page(0), b"\x0a\xff")
        intents = intend(whole), intend(damaged)
        unwritten = self.meta.create(page_path(whole.path, whole.version, 7), page_of(whole.pages[0]))
        pending = self.meta.create(page_path(whole.path, whole.version + 1, 8), page_of(whole.pages[0]))
        trimmed.write(1)
        self.meta.delete(deleted.path, recursive=True)
        change = self.meta.transaction()
        change.create(page_path(salvaged.path, 0, 1), page_of(salvaged.pages[0]))
        for path in salvaged.page(0), salvaged.page(1), salvaged.path:
            change.delete(path)
        change.commit()

        gone = intents[0], unwritten, trimmed.page(0), folder_of(deleted.path), folder_of(salvaged.path)
        wait_until("what is left behind is deleted", lambda: not any(map(self.meta.exists, gone)))
        self.assertTrue(all(map(self.meta.exists, (intents[1], pending, whole.page(0), trimmed.page(1)))))
        for topic in whole, damaged, salvaged:
            self.assertEqual(topic.have_objects(topic.rows[:6]), [True] * 6, topic.name)
        self.assertEqual(trimmed.have_objects(trimmed.rows[:6]), [False] * 3 + [True] * 3)
        self.assertEqual(deleted.have_objects(deleted.rows[:6]), [False] * 6)
        self.meta.set(damaged.page(0), page_of(damaged.pages[0]))

    def test_the_pages_of_a_restored_topic_are_intents_once_a_record_has_dropped_them(self):
        topic = Topic(self, "restored")
        change = self.meta.transaction()
        for number, rows in enumerate(topic.pages):
            change.create(page_path(topic.path, 0, number), page_of(rows))
            change.delete(topic.page(number))
        topic.version = 0
        change.set_data(topic.path, paged_record([summary_of(0, *page) for page in enumerate(topic.pages)],
                                                 page_of(topic.rows[6:])))
        change.commit()
        self.server.ask("GET", f"persistent/{topic.name}/stats")
        self.meta.set(topic.page(1), b"\x0a\xff")  # so the deletion of the topic leaves this page
        self.server.ask("DELETE", f"persistent/{topic.name}?force=true")
        wait_until("the first page is deleted", lambda: not self.meta.exists(topic.page(0)))
        self.meta.set(topic.page(1), page_of(topic.pages[1]))
        wait_until("the pages are deleted", lambda: not self.meta.exists(folder_of(topic.path)))
        self.assertEqual(topic.have_objects(topic.rows[:6]), [False] * 6)

    def test_force_deletes_a_topic_whose_record_or_page_is_damaged(self):
        for name in "record", "page":
            topic = Topic(self, f"forced-{name}")
            damaged = topic.path if name == "record" else topic.page(1)
            self.meta.set(damaged, b"GP")
            with self.assertRaises(HTTPError) as refused:
                self.server.ask("DELETE", f"persistent/{topic.name}")
            refused.exception.close()
            record = self.meta.get(topic.path)
            for _ in range(2):  # The second dry run waits until the topic is closed.
                self.server.ask("GET", f"persistent/{topic.name}/deletable?force=true")
            self.assertEqual(self.meta.get(topic.path), record)
            self.assertEqual(self.meta.get(damaged)[0], b"GP")
            self.server.ask("DELETE", f"persistent/{topic.name}?force=true")
            self.assertIsNone(self.meta.exists(topic.path))
            wait_until("the objects are deleted", lambda topic=topic: not any(topic.have_objects(topic.pages[0])))

    def test_the_collector_keeps_ledgers_on_bookies_that_a_page_names_or_may_name(self):
        def exist(topic):
            return [bool(self.meta.exists(f"/ledgers/00/0000/L{id_of(row):04d}")) for row in topic.rows[:6]]

        self.unoffloaded_space("public/bookies")
        thinned, lacking = (Topic(self, name, False, "public/bookies") for name in ("thinned", "lacking"))
        self.meta.delete(lacking.page(0))
        thinned.pages.append([thinned.rows[3], thinned.rows[5]])
        thinned.write(0, 2)
        self.sweeps_pass()
        self.assertEqual(exist(thinned), [True] * 4 + [False, True])
        self.assertEqual(exist(lacking), [True] * 6)
        lacking.write(0, 1)

    def test_the_bytes_in_pages_count_for_their_tenant(self):
        self.server.ask("PUT", "tenants/metered", {"adminRoles": [], "allowedClusters": ["standalone"]})
        self.unoffloaded_space("metered/space")
        topic = Topic(self, "t", False, "metered/space")
        size = sum(read_fields(row).get(3, [0])[0] for row in topic.rows)
        self.server.ask("POST", "tenants/metered/limits", {"storedBytes": 1 << 30})
        wait_until("all bytes are counted",
                   lambda: self.server.ask("GET", "tenants/metered/limits")["used"]["storedBytes"] == size)

    def test_a_topic_is_restored_from_its_objects_in_parts(self):
        Topic(self, "lost")
        with KafkaStandalone([*SWEEPS, "managedLedgerPageLedgers=2"]) as new, metadata_of(new) as meta:
            found = [item for item in new.ask("GET", f"restore/objects?from={self.store}")["objects"]
                     if "/lost" in json.dumps(item) and not item["key"].endswith("-index")]
            ledgers = [item | new.ask("GET", f"restore/objects/{item['key']}?from={self.store}")
                       for item in sorted(found, key=lambda item: item["ledger"])]
            path, request = f"{TOPICS}/lost/restoredLedgers?from={self.store}", {"instance": ledgers[0]["instance"]}
            first = new.ask("PUT", path, request | {"ledgers": ledgers[:6], "isPartial": True})
            self.assertEqual(first["state"], "partial")
            self.assertTrue(meta.get_children("/ledger-pages/public,default,persistent,lost"))
            last = new.ask("PUT", path, request | {"ledgers": ledgers[6:], "earlier": first["earlier"]})
            self.assertEqual(last["state"], "restored")
            self.assertEqual(texts_of(new, "lost", len(TEXTS)), TEXTS)


class UnfinishedUploads(unittest.TestCase):
    def test_files_that_the_next_attempt_could_not_delete_are_swept_after_a_kill(self):
        store = Path(self.enterContext(tempfile.TemporaryDirectory()))
        server = self.enterContext(KafkaStandalone([
            "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{store}",
            "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", *SWEEPS, *KEEPS_ALL, *ONE_ENTRY]))
        path = "/managed-ledgers/public/default/persistent/t"
        publish(server, "t", TEXTS[:2])
        offload(server, "t")
        server.ask("PUT", f"{TOPICS}/t/unload")
        with metadata_of(server) as meta:
            first, *others = rows_of(meta.get(path)[0])
            row = read_fields(first)
            attempt = fields(f1=1, f2=2, f6=read_fields(row[5][0])[6][0])
            first = fields(f1=row[1][0], f2=row[2][0], f3=row[3][0], f4=row[4][0], f5=attempt)
            meta.set(path, page_of([first, *others]))
        left = store / f".00000000-0000-0001-0000-000000000002-ledger-{id_of(first)}.unfinished"
        (left / "cannot be deleted").mkdir(parents=True)
        offload(server, "t")
        server.end(signal.SIGKILL)
        shutil.rmtree(left)
        left.write_text("part")
        server.start()
        wait_until("the file is deleted", lambda: not left.exists())


class DamagedPages(unittest.TestCase):
    def test_kafka_clients_fail_only_where_they_need_the_page(self):
        def end():
            return consumer.get_watermark_offsets(TopicPartition("t", 0), START_TIMEOUT_S)

        def text_at(offset):
            consumer.assign([TopicPartition("t", 0, offset)])
            return consumer.poll(START_TIMEOUT_S).value().decode()

        def pages():
            return sorted(name for name in meta.get_children(folder) if name[0] == "p") if meta.exists(folder) else []

        store = self.enterContext(tempfile.TemporaryDirectory())
        server = self.enterContext(KafkaStandalone([
            "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{store}", "managedLedgerPageLedgers=2",
            "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "managedLedgerOffloadDeletionLagMs=0",
            *SWEEPS, *KEEPS_ALL, *ONE_ENTRY]))
        meta, folder = self.enterContext(metadata_of(server)), "/ledger-pages/public,default,persistent,t"
        consumer = Consumer({"bootstrap.servers": server.bootstrap, "group.id": "g", "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        publish(server, "t", TEXTS[:2])
        self.assertEqual(end(), (0, 2))
        publish(server, "t", TEXTS[2:])
        offload(server, "t")
        wait_until("there are pages", lambda: len(pages()) == 2)
        path = f"{folder}/{pages()[0]}"
        whole = meta.get(path)[0]
        meta.set(path, b"damaged")
        server.ask("PUT", f"{TOPICS}/t/unload")

        self.assertEqual(end(), (0, len(TEXTS)))
        producer = Producer({"bootstrap.servers": server.bootstrap, "enable.idempotence": True})
        producer.produce("t", b"new")
        self.assertEqual(producer.flush(START_TIMEOUT_S), 0)
        self.assertEqual([text_at(2), text_at(len(TEXTS))], [TEXTS[2], "new"])
        meta.set(path, whole)
        self.assertEqual(text_at(1), TEXTS[1])


class Backups(unittest.TestCase):
    def setUp(self):
        self.store = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.place = restore_drill.Place(self.enterContext(tempfile.TemporaryDirectory()))
        self.server = self.enterContext(KafkaStandalone([
            "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{self.store}",
            "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "managedLedgerOffloadDeletionLagMs=0",
            "geminga.backupsKept=1", "geminga.backupDaysKept=0", *SWEEPS, *KEEPS_ALL, *ONE_ENTRY]))
        self.meta = self.enterContext(metadata_of(self.server))

    def take(self, status=0):
        return geminga(self.server, "backup", "--to", self.place.url, "--key-file", str(self.place.key), status=status)

    def are_whole(self):
        """Of each backup, the newest first."""
        lines = restore_drill.geminga("backup", "list", "--from", self.place.url).stdout.splitlines()[1:]
        return ["(incomplete)" not in line for line in lines]

    def test_a_backup_has_the_ledgers_of_pages(self):
        Topic(self, "saved")
        self.take()
        with restore_drill.restored_standalone(self.place, KEEPS_ALL) as restored:
            self.assertEqual(texts_of(restored, "saved", len(TEXTS)), TEXTS)

    def test_a_backup_without_a_page_saves_all_else_and_displaces_no_complete_one(self):
        topic = Topic(self, "lacking")
        self.take()
        publish(self.server, "later", TEXTS)
        self.meta.delete(topic.page(1))
        self.assertIn(f"{topic.page(1)} is missing", self.take(status=1))
        self.meta.create(topic.page(1), b"damaged")
        self.assertIn(f"{topic.page(1)} is damaged", self.take(status=1))
        self.assertEqual(self.are_whole(), [False, True])

        checked = restore_drill.geminga("backup", "verify", "--from", self.place.url, "--key-file", self.place.key,
                                        check=False)
        refused = self.place.restore("--data-dir", self.enterContext(tempfile.TemporaryDirectory()), check=False)
        for done in checked, refused:
            self.assertEqual(done.returncode, 1)
            self.assertIn("missing or damaged lists of ledgers", done.stderr)
        restored = restore_drill.Server(KEEPS_ALL)
        self.assertIn(f"{topic.path} lacks 3 entries",
                      self.place.restore("--data-dir", restored.data_dir, "--allow-missing").stderr)
        with restored:
            self.assertEqual(texts_of(restored, "later", len(TEXTS)), TEXTS)
            self.assertEqual(texts_of(restored, "lacking", 4), TEXTS[:3] + TEXTS[6:])

        self.meta.delete(topic.page(1))
        topic.write(0, 1)
        self.take()
        self.assertIn(self.are_whole(), ([True], [True, False]))  # the restore may have left its hold

    def test_a_damaged_record_of_a_topic_makes_a_backup_incomplete(self):
        topic = Topic(self, "damaged")
        self.take()
        self.meta.set(topic.path, b"GP")
        self.assertIn(f"{topic.path} is damaged", self.take(status=1))
        self.assertEqual(self.are_whole(), [False, True])


class SmallRecords(unittest.TestCase):
    """The metadata server takes 8 KiB, and the broker makes no pages."""

    def setUp(self):
        cluster = self.enterContext(Cluster(1, meta_kind="geminga", meta_options={"jute.maxbuffer": 8192}))
        self.address = Address()
        self.broker = Broker(cluster, self.address, (*SINGLE, *KEEPS_ALL, *ONE_ENTRY, "managedLedgerPageLedgers=0"))
        self.addCleanup(self.broker.close)
        self.broker.start()
        self.meta = KazooClient(cluster.meta.hosts)
        self.meta.start()
        self.addCleanup(self.meta.stop)

    def test_a_full_record_is_reported_and_harms_neither_readers_nor_other_topics(self):
        def problems():
            status = json.loads(geminga(self.address, "status", "--json", status=None))
            return [item["kind"] for item in status["problems"]]

        self.address.ask("PUT", f"{TOPICS}/full")
        self.address.ask("PUT", f"{TOPICS}/full/properties", {"a": "x" * 600})
        for path in "full/properties", "new":
            with self.assertRaisesRegex(HTTPError, "412"):
                self.address.ask("PUT", f"{TOPICS}/{path}", {"b": "x" * (600 if "/" in path else 1200)})
        self.address.ask("PUT", f"{TOPICS}/full/unload")
        # As an earlier release may have left it.
        self.meta.set("/managed-ledgers/public/default/persistent/full",
                      fields(f3=fields(f1=b"padding", f2=os.urandom(7050))))
        texts = [str(number) for number in range(30)]
        publish(self.address, "full", texts)
        self.assertIn("recordFull", problems())
        self.assertIn("the record of a topic is filling up", self.broker.whole_log())
        self.address.ask("PUT", f"{TOPICS}/full/unload")
        self.assertEqual(texts_of(self.address, "full", len(texts)), texts)
        self.address.ask("DELETE", f"{TOPICS}/full/truncate")
        for topic in "full", "other":
            publish(self.address, topic, ["more"])
        self.assertNotIn("connection lost", self.broker.whole_log())


if __name__ == "__main__":
    unittest.main()
