"""Each alert has a finding of `geminga status`, or a reason why it has none, and a test causes that finding."""

import re
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from tests.interop.support.alerts import ALERTS, NoFinding  # noqa: E402

RULES = dict(re.findall(r"- alert: (\w+)\n\s+expr: (.*)", (ROOT / "k8s/chart/files/geminga.rules.yaml").read_text()))
MACROS = {"ANY": "GemingaProblem", "UNKNOWN": "GemingaHealthUnknown"}
ENTRIES = {kind: MACROS.get(entry, entry) for kind, entry in
           re.findall(r'^    \{"(\w+)", "?(\w+)', (ROOT / "broker/health/kinds.c").read_text(), re.MULTILINE)}


def of_sort(sort):
    return [alert for alert, row in ALERTS.items() if isinstance(row, NoFinding) and row.sort == sort]


class Alerts(unittest.TestCase):
    def test_the_table_has_each_alert(self):
        text = (ROOT / "k8s/chart/files/geminga.rules.yaml").read_text()
        self.assertCountEqual(ALERTS, re.findall(r"\balert: (\w+)", text))

    def test_each_finding_exists(self):
        for alert, row in ALERTS.items():
            with self.subTest(alert):
                self.assertTrue(all(row) if isinstance(row, NoFinding) else row and set(row) <= set(ENTRIES), row)

    def test_the_entry_of_each_finding_is_an_alert_that_lists_it(self):
        for kind, entry in ENTRIES.items():
            self.assertIn(kind, ALERTS[entry])

    def test_only_alerts_of_a_trend_or_of_outside_lack_a_finding(self):
        for alert in of_sort("trend"):
            self.assertRegex(RULES[alert], r"\b(deriv|increase)\(")
        for alert in of_sort("outside"):
            self.assertRegex(RULES[alert], "geminga_canary_|metrics_withheld")

    def test_a_condition_of_the_tables_causes_a_finding_of_each_alert(self):
        """The tables are read as text, since their modules need the clients of all protocols."""
        tables = "".join(path.read_text() for path in (ROOT / "tests/interop/support").glob("*ailments.py"))
        caused = set(re.findall(r'^    \("(\w+)", "Geminga\w+", ', tables, re.MULTILINE))
        self.assertEqual([alert for alert, row in ALERTS.items()
                          if not isinstance(row, NoFinding) and not caused & set(row)], [])


if __name__ == "__main__":
    unittest.main()
