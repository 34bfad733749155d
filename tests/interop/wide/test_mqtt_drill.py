"""A short run of tests/interop/mqtt_drill.py."""

import unittest

from tests.interop.mqtt_drill import faults_of


class Drill(unittest.TestCase):
    def test_nothing_acknowledged_is_lost_over_kills_unloads_and_an_outage_of_storage(self):
        self.assertEqual(faults_of(["--kills", "2", "--rest", "2", "--rate", "100", "--storage-away", "2"]), [])
