"""Large entries are written once: into a ledger file, and not into the journal."""

import os
import unittest

from tests.interop.support.bookie_wire import HEAD, Wire
from tests.interop.support.bookies import Cluster
from tests.interop.support.servers import wait_until

ENTRIES = 20


class DirectWrites(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(1, options=("--serverNumIOThreads=1", "--flushInterval=3600000"))
        self.addCleanup(self.cluster.close)
        self.bookie = self.cluster.bookies[0]
        self.payloads = []

    def add(self):
        self.payloads.append(os.urandom(100_000))
        with Wire(self.bookie.port) as wire:
            wire.add(1, len(self.payloads) - 1, self.payloads[-1])

    def stored(self, pattern):
        return b"".join(path.read_bytes() for path in self.bookie.folder.glob(pattern))

    def fill(self):
        def is_written_directly():
            self.add()
            return self.payloads[-1] in self.stored("ledgers/current/*.gel")

        wait_until("the bookie has a file for direct writes", is_written_directly)
        for _ in range(ENTRIES):
            self.add()

    def check(self):
        with Wire(self.bookie.port) as wire:
            for entry, payload in enumerate(self.payloads):
                self.assertEqual(wire.read(1, entry)[HEAD:], payload)


class DirectWritesTest(DirectWrites):
    def test_large_entries_are_not_in_the_journal_and_survive_a_kill(self):
        self.fill()
        self.bookie.end()
        journal, files = self.stored("journal/current/*.journal"), self.stored("ledgers/current/*.gel")
        for payload in self.payloads[-ENTRIES:]:
            self.assertEqual((journal.count(payload), files.count(payload)), (0, 1))
        self.bookie.start()
        self.check()


if __name__ == "__main__":
    unittest.main()
