"""Tiered storage in moto's S3 store, which is installed into an environment of its own."""

import re
import unittest

from tests.interop.storage.test_offload import OffloadCase
from tests.interop.support.object_stores import KEY, LOCAL, SECRET, moto


class S3(OffloadCase):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(moto())
        cls.serve("managedLedgerOffloadDriver=aws-s3", "s3ManagedLedgerOffloadBucket=bucket",
                  f"s3ManagedLedgerOffloadServiceEndpoint={cls.store}",
                  f"s3ManagedLedgerOffloadCredentialId={KEY}", f"s3ManagedLedgerOffloadCredentialSecret={SECRET}")

    def names(self):
        with LOCAL.open(f"{self.store}/bucket?list-type=2") as answer:
            return re.findall("<Key>(?!geminga-claim-)([^<]*)</Key>", answer.read().decode())

    def test_offloaded_ledgers_leave_the_bookies_and_are_read_back(self):
        self.move_and_read_back()


if __name__ == "__main__":
    unittest.main()
