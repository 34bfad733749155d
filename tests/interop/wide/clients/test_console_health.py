"""The console's first page shows each condition of the broker's judgement while it lasts."""

import contextlib
import signal
import tempfile
import unittest
from contextlib import ExitStack
from pathlib import Path

from tests.interop.cli.test_health import check_all
from tests.interop.support.ailments import AILMENTS, IGNORED, cluster, go_through
from tests.interop.support.browser import Browser
from tests.interop.support.more_ailments import QUICK, SLOW
from tests.interop.support.servers import START_TIMEOUT_S, freeze, wait_until
from tests.interop.support.tier_ailments import TIERS

PATIENCE_S = 3 * START_TIMEOUT_S
HAS_TOPICS = "(origin) => location.origin === origin && Boolean(document.querySelector('.halves'))"


class Overview(Browser):
    shown = None

    def findings(self):
        return self.run("() => [...document.querySelectorAll('.faults p')].map((p) => [p.dataset.kind, p.textContent])")

    def wait_healthy(self, http):
        if self.shown != http:
            self.open(f"{http}/console/#/overview")
        self.shown = http
        wait_until("no finding", lambda: self.run(HAS_TOPICS, http) and dict(self.findings()).keys() <= IGNORED,
                   PATIENCE_S)

    def wait_ill(self, kind, text):
        with contextlib.suppress(TimeoutError):
            return wait_until(kind, lambda: any(own == kind and text in said for own, said in self.findings()),
                              PATIENCE_S)
        raise AssertionError(self.findings())


def check(_, kind, __, text, ailment):
    if kind == "standby":  # a cluster that serves no clients refuses the question, and names its state
        kind, text = "noAnswer", f"serves no clients ({text})"
    with Overview() as page:
        go_through(ailment, page.wait_healthy, lambda _: page.wait_ill(kind, text))


class ConsoleHealth(unittest.TestCase):
    def test_each_condition_comes_and_goes(self):
        check_all(self, TIERS + SLOW + AILMENTS + QUICK, check, at_once=4)

    def test_a_stopped_broker_is_named_and_a_hung_judge_is_not_green(self):
        page = self.enterContext(Overview())
        tiers = cluster(self.enterContext(ExitStack()), Path(self.enterContext(tempfile.TemporaryDirectory())))
        first, second = tiers.brokers
        page.wait_healthy(first.http)
        second.stop()
        page.wait_text("Stopped: " + second.http.removeprefix("http://"))
        freeze(first.process)
        page.wait_text("Health is unknown")
        first.process.send_signal(signal.SIGCONT)
        page.wait_healthy(first.http)
        page.open(f"{first.http}/console/#/cluster")
        page.wait_text("Absent broker")
        self.assertEqual(page.faults, [])


if __name__ == "__main__":
    unittest.main()
