"""Short runs of the drills in tests/interop that have no suite of their own."""

import subprocess
import sys
import unittest


class ShortDrillsTest(unittest.TestCase):
    def drill(self, words):
        module, *arguments = words.split()
        subprocess.run([sys.executable, "-m", f"tests.interop.{module}", *arguments], check=True)

    def test_amqp_loses_nothing_over_unloads_and_a_kill(self):
        self.drill("amqp_drill --unloads 2 --stops 0 --kills 1 --pauses 0 --storage-away 0 --rate 100 --rest 1")

    def test_regions_get_each_message_once_over_kills(self):
        self.drill("geo_chaos --regions 2 --topics 2 --kills 3")

    def test_offload_and_compaction_lose_nothing_over_kills(self):
        self.drill("offload_kills 2")

    def test_a_backup_in_minio_is_restored_to_a_cluster_for_four_protocols(self):
        self.drill("restore_drill --seconds 2 --cluster --minio")

    def test_transactions_keep_the_sum_of_accounts_over_kills(self):
        self.drill("transfers --transfers 2000 --accounts 100 --running 10 --rest 1")
