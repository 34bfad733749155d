"""The conditions that take too long for interop/health come and go in `geminga status` and in the metric."""

import unittest

from tests.interop.cli.test_health import check_all
from tests.interop.support.more_ailments import SLOW
from tests.interop.support.tier_ailments import TIERS


class SlowConditions(unittest.TestCase):
    def test_each_condition_comes_and_goes(self):
        check_all(self, TIERS + SLOW)


if __name__ == "__main__":
    unittest.main()
