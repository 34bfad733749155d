"""A short run of tests/interop/cut_drill.py."""

import shutil
import unittest

from tests.interop.cut_drill import faults_of
from tests.interop.support.own_network import in_own_network


@unittest.skipUnless(shutil.which("ip"), "there is no ip command")
class DrillTest(unittest.TestCase):
    @in_own_network
    def test_all_protocols_go_on_while_links_are_cut(self):
        cuts = ["broker-bookies", "broker-meta", "meta-split"]
        self.assertEqual(faults_of(["--hold=0", "--pause=inf", "--session=6", *cuts]), [])
