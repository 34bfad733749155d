"""The way back to 0.2, which does not know direct writes. Its program is built from the history."""

import os
import signal
import subprocess
import unittest
from pathlib import Path
from unittest import mock

from tests.interop.storage.test_direct_writes import DirectWrites

ROOT = Path(__file__).resolve().parents[4]
COMMIT = "ccb5162"


class DowngradeTest(DirectWrites):
    @classmethod
    def setUpClass(cls):
        if subprocess.run(f"git cat-file -e {COMMIT}", shell=True, cwd=ROOT, check=False).returncode:
            raise unittest.SkipTest("the history lacks release 0.2")
        subprocess.run([ROOT / "tools/build_release.sh", COMMIT], check=True)

    def start_earlier(self):
        with mock.patch.dict(os.environ, GEMINGA=str(ROOT / "build/releases" / COMMIT / "geminga")):
            self.bookie.start()

    def test_an_earlier_release_refuses_a_killed_bookie_and_opens_a_stopped_one(self):
        self.fill()
        self.bookie.end()
        with self.assertRaisesRegex(RuntimeError, "later version of geminga"):
            self.start_earlier()
        self.bookie.end()
        self.bookie.start()
        self.fill()
        self.bookie.end(signal.SIGTERM)
        self.start_earlier()
        self.check()
        self.add()
        self.bookie.end(signal.SIGTERM)
        self.bookie.start()
        self.check()
