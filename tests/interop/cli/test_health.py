"""One judgement of health: each condition comes and goes in `geminga status` and in the metric."""

import contextlib
import json
import re
import signal
import tempfile
import threading
import unittest
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from http.client import HTTPConnection
from pathlib import Path

from tests.interop.listeners.test_pulsar_access import Guarded, token
from tests.interop.support.ailments import (AILMENTS, IGNORED, cluster, findings, go_through, run, status,
                                            wait_enlisted)
from tests.interop.support.more_ailments import QUICK
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, freeze, wait_until
from tests.interop.support.tier_ailments import linked_cluster

PATIENCE_S = 3 * START_TIMEOUT_S
ROSTER = "/loadbalance/geminga-brokers"
CLOSE_WAIT = "08"  # in /proc/net/tcp


def counted(http):
    """The entries of the kinds that the metric counts. None: the broker does not have the metric."""
    with urllib.request.urlopen(f"{http}/metrics", timeout=START_TIMEOUT_S) as answer:
        rows = re.findall(r'^geminga_health_findings\{.*kind="(\w+)".*entry="(\w+)"\} (\d+)$', answer.read().decode(),
                          re.MULTILINE)
    return {kind: entry for kind, entry, count in rows if count != "0" and kind not in IGNORED} if rows else None


def check(case, kind, entry, text, ailment):
    def on_healthy(http):
        with contextlib.suppress(TimeoutError):
            return wait_until("no finding", lambda: not findings(http) and counted(http) == {}, PATIENCE_S)
        return case.fail((findings(http), counted(http)))

    def on_ill(http):
        def shown():
            found = findings(http).get(kind)
            return found if found and text in found["text"] else None
        try:
            found = wait_until(kind, shown, PATIENCE_S)
        except TimeoutError:
            case.fail(findings(http))
        case.assertEqual((found["entry"], found["runbook"].split("#")[0]), (entry, "docs/run-book.md"))
        if kind != "standby":  # a cluster that serves no clients has only the metrics of its pair
            wait_until(f"{kind} in the metric", lambda: (counted(http) or {}).get(kind) == entry, PATIENCE_S)
    go_through(ailment, on_healthy, on_ill)


def check_all(case, rows, check_one=check, at_once=6):
    with ThreadPoolExecutor(at_once) as pool:  # they mostly wait
        for row, result in [(row, pool.submit(check_one, case, *row)) for row in rows]:
            with case.subTest(row[0], text=row[2]):
                result.result()


class Conditions(unittest.TestCase):
    def test_each_condition_comes_and_goes(self):
        check_all(self, AILMENTS[::-1] + QUICK)


class Brokers(unittest.TestCase):
    def start(self, **options):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tiers = cluster(self.enterContext(ExitStack()), folder, **options)
        self.first, self.second = self.tiers.brokers
        self.second_id = self.second.http.removeprefix("http://")

    def restart_watched(self, broker, judge):
        """Returns all findings that the judge has had meanwhile."""
        ended = threading.Event()

        def watch():
            seen = {}
            while not ended.is_set():
                seen |= findings(judge.http)
            return seen
        with ThreadPoolExecutor(1) as pool:
            result = pool.submit(watch)
            try:
                broker.restart()
                wait_enlisted(self.tiers)
            finally:
                ended.set()
            return result.result()

    def test_a_rolling_restart_and_scaling_in_cause_no_finding(self):
        self.start()
        for number in range(8):
            run("produce", f"t{number}", "-m", "x", "--url", self.first.url)
        self.assertEqual(self.restart_watched(self.second, self.first), {})
        self.assertEqual(self.restart_watched(self.first, self.second), {})
        self.second.stop()
        self.assertEqual(findings(self.first.http), {})
        self.assertRegex(run("status", "--url", self.first.http, check=False).stdout, rf"{self.second_id} +stopped\n")

    def test_a_missing_broker_is_replaced_by_a_new_one_or_forgotten(self):
        self.start(session_ms=6000)
        self.assertIn("is registered", run("status", "--url", self.first.http, "--forget-broker", self.second_id,
                                           check=False).stderr)
        self.second.stop(signal.SIGKILL)
        wait_until("it is missing", lambda: "brokerMissing" in findings(self.first.http), PATIENCE_S)
        self.second.restart({"webServicePort": free_ports(1)[0]})
        wait_enlisted(self.tiers)
        self.assertEqual(status(self.first.http)["absentBrokers"], [])
        self.second.stop(signal.SIGKILL)
        found = wait_until("it is missing", lambda: findings(self.first.http).get("brokerMissing"), PATIENCE_S)
        run(*found["command"].replace("'", "").split()[1:], "--url", self.first.http, check=False)
        self.assertEqual(findings(self.first.http), {})

    def test_a_broker_that_was_forgotten_while_cut_off_enlists_again_in_no_other_place(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        tiers, links = linked_cluster(self.enterContext(ExitStack()), folder, session_ms=6000)
        judge, lost_id = tiers.brokers[0].http, tiers.brokers[1].http.removeprefix("http://")
        run("zk", "--server", tiers.hosts, "create", f"{ROSTER}/other", "{}")
        links["metadata"].cut()
        wait_until("it is missing", lambda: len(status(judge)["absentBrokers"] or []) == 2, PATIENCE_S)
        run("status", "--url", judge, "--forget-broker", lost_id, check=False)
        self.assertEqual([row["id"] for row in status(judge)["absentBrokers"]], ["other"])
        links["metadata"].join()
        wait_enlisted(tiers)
        self.assertEqual([row["id"] for row in status(judge)["absentBrokers"]], ["other"])

    def test_a_new_broker_replaces_a_stopped_one_and_a_failure_is_no_shutdown(self):
        self.start()

        def zk(*words):
            return run("zk", "--server", self.tiers.hosts, *words).stdout
        missing = ["0a", "0b", "ya", "yb", "yc"]
        for name in missing:
            zk("create", f"{ROSTER}/{name}", "{}")
        self.second.restart({"webServicePort": free_ports(1)[0]})
        wait_enlisted(self.tiers)
        self.assertEqual(sorted(row["id"] for row in status(self.first.http)["absentBrokers"]), missing)
        for path in ("", "/t", "/t/n", "/t/n/s"):  # a scalable topic ends the brokers
            zk("create", f"/topics{path}", '{"segments":{}}')
        self.assertEqual(self.second.process.wait(PATIENCE_S), 1)
        self.assertEqual(zk("get", f"{ROSTER}/" + self.second.http.removeprefix("http://").replace(":", "%3A")).strip(),
                         "{}")

    def test_many_callers_share_a_few_surveys(self):
        self.start()
        freeze(self.second.process)
        self.addCleanup(self.second.process.send_signal, signal.SIGCONT)
        callers = [HTTPConnection(self.first.http.removeprefix("http://"), timeout=PATIENCE_S) for _ in range(40)]
        for caller in callers:
            self.addCleanup(caller.close)
            caller.request("GET", "/admin/v2/health")
        reports = [caller.getresponse().read() for caller in callers]
        for report in reports:
            self.assertIn("brokerSilent", [found["kind"] for found in json.loads(report)["problems"]])
        # The frozen broker has accepted none of them.
        port = f":{int(self.second_id.rpartition(':')[2]):04X}"
        rows = [line.split() for table in Path("/proc/net").glob("tcp*") for line in table.read_text().splitlines()]
        self.assertLess(sum(row[1].endswith(port) and row[3] == CLOSE_WAIT for row in rows), len(callers))

    def test_without_a_broker_the_state_is_unknown(self):
        url = f"http://127.0.0.1:{free_ports(1)[0]}"
        done = run("status", "--url", url, check=False)
        self.assertEqual((done.returncode, status(url)["state"]), (1, "unknown"))
        self.assertIn("Check the address", done.stdout)


class ReadOnlyRole(Guarded):
    options = ("metricsRoles=watcher",)

    def code(self, method, path):
        request = urllib.request.Request(f"{self.web}/admin/v2/{path}", method=method,
                                         headers={"Authorization": "Bearer " + token({"sub": "watcher"})})
        try:
            with urllib.request.urlopen(request, timeout=START_TIMEOUT_S) as answer:
                return answer.status
        except urllib.error.HTTPError as error:
            with error:
                return error.code

    def test_it_sees_what_a_superuser_sees_and_changes_nothing(self):
        seen, whole = (status(self.web, "--token", token({"sub": role})) for role in ("watcher", "admin"))
        self.assertEqual((seen["problems"], seen["notes"], seen["cluster"]),
                         (whole["problems"], whole["notes"], "standalone"))
        self.assertEqual(len(seen["bookies"]), 1)
        self.assertIn("metricsRoles", json.dumps(status(self.web, "--token", token({"sub": "writer"}))["problems"]))
        for method, path in (("DELETE", "health/absent-brokers/b"), ("POST", "bookies/damage/acknowledge"),
                             ("GET", "brokers/configuration/runtime")):
            self.assertEqual(self.code(method, path), 401, path)


if __name__ == "__main__":
    unittest.main()
