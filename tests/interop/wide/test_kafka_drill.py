"""A short run of tests/interop/kafka_drill.py."""

import unittest

from tests.interop.kafka_drill import faults_of


class DrillTest(unittest.TestCase):
    def test_unloads_and_kills_cost_no_record_no_copy_and_no_rebalance(self):
        self.assertEqual(faults_of(["--kills", "3", "--partitions", "24", "--rest", "4"]), [])
