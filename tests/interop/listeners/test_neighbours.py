"""A short run of tests/interop/neighbours.py. It judges what is stored and read; `./bench neighbours` has the times."""

import unittest

from tests.interop import neighbours
from tests.interop.storage.test_memory_limit import is_sanitized
from tests.interop.support.heavy_loads import LOADS
from tests.interop.support.memory_groups import MemoryGroup


class NeighboursTest(unittest.TestCase):
    def test_a_tenant_publishes_and_reads_beside_the_heaviest_loads_in_256_mib(self):
        try:
            group = MemoryGroup("neighbours", 4096 if is_sanitized() else 256)
        except OSError as error:
            self.skipTest(f"no control group can be made: {error}")
        self.addCleanup(group.remove)
        _, _, steps, _ = neighbours.run(group, seconds=10, backlog_mib=20, names=list(LOADS))
        self.assertTrue(any(steps.values()))


if __name__ == "__main__":
    unittest.main()
