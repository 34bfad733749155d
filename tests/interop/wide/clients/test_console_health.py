"""The console's first page shows each condition of the broker's judgement while it lasts."""

import signal
import tempfile
import unittest
from contextlib import ExitStack
from pathlib import Path

from tests.interop.support.ailments import AILMENTS, IGNORED, cluster, go_through
from tests.interop.support.browser import Browser
from tests.interop.support.more_ailments import QUICK
from tests.interop.support.servers import START_TIMEOUT_S, freeze, wait_until

PATIENCE_S = 3 * START_TIMEOUT_S
HAS_TOPICS = "(origin) => location.origin === origin && Boolean(document.querySelector('.halves'))"


class ConsoleHealth(unittest.TestCase):
    def setUp(self):
        self.browser = self.enterContext(Browser())
        self.shown = None

    def kinds(self):
        return set(self.browser.run("() => [...document.querySelectorAll('.faults p')].map((p) => p.dataset.kind)"))

    def wait_healthy(self, http):
        if self.shown != http:
            self.browser.open(f"{http}/console/#/overview")
        self.shown = http
        wait_until("no finding", lambda: self.browser.run(HAS_TOPICS, http) and self.kinds() <= IGNORED, PATIENCE_S)

    def wait_ill(self, kind):
        wait_until(kind, lambda: kind in self.kinds(), PATIENCE_S)

    def test_each_condition_comes_and_goes(self):
        for kind, _, _, ailment in AILMENTS + QUICK:
            with self.subTest(kind):
                go_through(ailment, self.wait_healthy, lambda _, own=kind: self.wait_ill(own))

    def test_a_stopped_broker_is_named_and_a_hung_judge_is_not_green(self):
        tiers = cluster(self.enterContext(ExitStack()), Path(self.enterContext(tempfile.TemporaryDirectory())))
        first, second = tiers.brokers
        self.wait_healthy(first.http)
        second.stop()
        self.browser.wait_text("Stopped: " + second.http.removeprefix("http://"))
        freeze(first.process)
        self.browser.wait_text("Health is unknown")
        first.process.send_signal(signal.SIGCONT)
        self.wait_healthy(first.http)
        self.browser.open(f"{first.http}/console/#/cluster")
        self.browser.wait_text("Absent broker")
        self.assertEqual(self.browser.faults, [])


if __name__ == "__main__":
    unittest.main()
