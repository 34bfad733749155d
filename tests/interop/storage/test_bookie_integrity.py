"""Bookies that lose entries, by a kill without a journal or by corruption, and copy them from other bookies. Afterwards
the repaired bookie must have all entries, so the tests stop the others."""

import contextlib
import json
import shutil
import signal
import unittest
import urllib.error
import urllib.request

from tests.interop.support.bookie_wire import Refused, Wire
from tests.interop.support.bookies import Cluster, LedgerClient
from tests.interop.support.servers import wait_until

ENTRIES = 200


class IntegrityTest(unittest.TestCase):
    def start(self, *options):
        self.cluster = Cluster(3, options=options)
        self.addCleanup(self.cluster.close)
        self.client = LedgerClient(self.cluster)
        self.addCleanup(self.client.close)

    def write(self, closes=True):
        ledger = self.client.ask(f"write CRC32C 3 3 2 {ENTRIES}")
        self.assertTrue(ledger.isdigit(), ledger)
        if closes:
            self.assertEqual(self.client.ask("close"), "ok")
        return ledger

    def details(self, bookie):
        url = f"http://127.0.0.1:{bookie.facts['http']}/api/v1/bookie/gc_details"
        with urllib.request.urlopen(url, timeout=10) as answer:
            return json.load(answer)[0]

    def status(self, bookie, path):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{bookie.facts['http']}{path}", timeout=60) as answer:
                return answer.status
        except urllib.error.HTTPError as error:
            error.close()
            return error.code

    def only(self, index):
        """Stops all other bookies."""
        for other, bookie in enumerate(self.cluster.bookies):
            if other != index:
                bookie.end()

    def test_bookie_gets_its_entries_back_after_a_crash_without_a_journal(self):
        self.start("--journalWriteData=false", "--flushInterval=1h")
        ledgers = [self.write() for _ in range(3)] + [self.write(closes=False)]
        bookie = self.cluster.bookies[0]
        bookie.end(signal.SIGKILL)
        bookie.start()
        wait_until("no ledger is in doubt", lambda: not self.details(bookie)["inDoubt"])
        # Entries after the last confirmed one of the open ledger are copied when the ledger is recovered.
        self.assertGreaterEqual(self.details(bookie)["fetchedEntries"], 3 * ENTRIES)
        self.assertNotEqual(self.client.ask("more 1"), "ok", "the open ledger was not recovered")
        self.only(0)
        for ledger in ledgers:
            self.assertEqual(self.client.ask(f"follow {ledger}"), str(ENTRIES), bookie.log())

    def test_bookie_gets_its_entries_back_after_its_disks_are_lost(self):
        self.start()
        ledgers = [self.write() for _ in range(2)]
        bookie = self.cluster.bookies[0]
        bookie.end(signal.SIGKILL)
        shutil.rmtree(bookie.folder / "journal")
        shutil.rmtree(bookie.folder / "ledgers")
        with self.assertRaisesRegex(RuntimeError, "dataIntegrityStampMissingCookies"):
            bookie.start()
        bookie.end()
        bookie.options = ("--dataIntegrityStampMissingCookies=true",)
        bookie.start()
        wait_until("no ledger is in doubt", lambda: not self.details(bookie)["inDoubt"])
        self.only(0)
        for ledger in ledgers:
            self.assertEqual(self.client.ask(f"follow {ledger}"), str(ENTRIES), bookie.log())

    def test_bookie_is_not_whole_until_it_has_its_entries_back(self):
        self.start("--dataIntegrityStampMissingCookies=true")
        ledger = self.write()
        bookie, *others = self.cluster.bookies
        self.assertEqual(self.status(bookie, "/ready?whole=true"), 200)
        for one in self.cluster.bookies:
            one.end(signal.SIGTERM)
        shutil.rmtree(bookie.folder / "journal")
        shutil.rmtree(bookie.folder / "ledgers")
        bookie.start()
        self.assertEqual(self.status(bookie, "/ready?whole=true"), 503)
        self.assertEqual(self.status(bookie, "/ready"), 200)
        self.assertEqual(self.status(bookie, "/api/v1/bookie/is_ready"), 200)
        bookie.end(signal.SIGTERM)
        for other in others:
            other.start()
            self.assertEqual(self.status(other, "/ready?whole=true"), 200)
        bookie.start()
        wait_until("the bookie is whole", lambda: self.status(bookie, "/ready?whole=true") == 200)
        self.only(0)
        self.assertEqual(self.client.ask(f"follow {ledger}"), str(ENTRIES), bookie.log())

    def test_the_accepted_loss_of_all_replicas_names_an_open_ledger(self):
        self.start("--dataIntegrityStampMissingCookies=true")
        ledger = self.write(closes=False)
        for bookie in self.cluster.bookies:
            bookie.end(signal.SIGKILL)
            shutil.rmtree(bookie.folder / "journal")
            shutil.rmtree(bookie.folder / "ledgers")
        bookie = self.cluster.bookies[0]
        bookie.start()
        url = f"http://127.0.0.1:{bookie.facts['http']}/api/v1/bookie/state/accept_loss"
        urllib.request.urlopen(urllib.request.Request(url, method="PUT"), timeout=10).close()
        wait_until("no ledger is in doubt", lambda: not self.details(bookie)["inDoubt"])
        self.assertIn(f"the end of a ledger may be lost ledger={ledger} first=0", bookie.log())

    def test_corrupt_entries_are_repaired_after_a_read_finds_them(self):
        self.start("--serverNumIOThreads=1", "--geminga.compress=false")
        ledger = self.write()
        bookie = self.cluster.bookies[0]
        bookie.end(signal.SIGTERM)
        path, = (bookie.folder / "ledgers/current").glob("*.gel")
        data = bytearray(path.read_bytes())
        data[len(data) // 2] ^= 1
        path.write_bytes(data)
        bookie.start()
        self.assertEqual(self.client.ask(f"follow {ledger}"), str(ENTRIES))
        # Geminga's client may read from another bookie, so this reads from the damaged one.
        with Wire(bookie.port) as wire:
            for entry in range(ENTRIES):
                with contextlib.suppress(Refused):
                    wire.read(int(ledger), entry)
        wait_until("the corrupt range is repaired",
                   lambda: self.details(bookie)["mendedRanges"] == 1)
        self.only(0)
        self.assertEqual(self.client.ask(f"follow {ledger}"), str(ENTRIES), bookie.log())


if __name__ == "__main__":
    unittest.main()
