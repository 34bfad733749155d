"""`geminga status` on a cluster whose servers are frozen or have reported damage, or that has deleted a topic."""

import contextlib
import http.server
import json
import re
import signal
import subprocess
import tempfile
import threading
import unittest
import urllib.error
import urllib.request

from tests.interop.support.own_network import in_own_network
from tests.interop.support.servers import START_TIMEOUT_S, freeze, program, wait_until
from tests.interop.support.tiers import Tiers

TOPIC = "persistent://public/default/a b"


def fetch(url):
    with urllib.request.urlopen(url, timeout=START_TIMEOUT_S) as answer:
        return answer.read().decode()


@contextlib.contextmanager
def frozen(server):
    freeze(server.process)
    try:
        yield
    finally:
        server.process.send_signal(signal.SIGCONT)


class Status(unittest.TestCase):
    def start(self, brokers, bookies=1, **keys):
        self.tiers = Tiers(self.enterContext(tempfile.TemporaryDirectory()), brokers=brokers, bookies=bookies)
        self.addCleanup(self.tiers.close)
        for broker in self.tiers.brokers:  # one that is frozen stays registered
            broker.keys["metadataStoreSessionTimeoutMillis"] = 120_000
            broker.keys.update(keys)
        self.tiers.start()
        self.broker, self.bookie, self.meta = self.tiers.brokers[0], self.tiers.bookies[0], self.tiers.metas[0]
        self.assertEqual(self.broker.run("produce", TOPIC, "-m", "x", "--url", self.broker.url).returncode, 0)

    def status(self, *flags):
        return self.broker.run("status", "--url", self.broker.http, *flags)

    def problems(self):
        """The disk of the machine that runs this test may really be full."""
        found = json.loads(self.status("--json").stdout)["problems"]
        return {problem["kind"]: problem["text"] for problem in found if problem["kind"] != "diskFull"}

    def reports_counted(self):
        return dict(re.findall(r'^geminga_damage_reports\{kind="(\w+)"\} (\d+)$', fetch(f"{self.broker.http}/metrics"),
                               re.MULTILINE))

    def test_a_frozen_broker_is_a_problem_at_another_one(self):
        self.start(brokers=2)
        other = self.tiers.brokers[1]
        wait_until("nothing is wrong", lambda: len(json.loads(self.status("--json").stdout)["brokers"]) == 2
                   and not self.problems())
        with frozen(other):
            problems = self.problems()
        self.assertIn(other.http.removeprefix("http://"), problems.get("brokerSilent", ""),
                      f"{problems}\n{self.broker.log()}\n{other.log()}")

    def status_with(self, ending, answers):
        """The report if the broker does not judge, and the first requests for a path get these statuses and bodies."""
        broker = self.broker.http

        class Relay(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                is_replaced = self.path.endswith(ending) and answers
                path = "/none" if self.path.startswith("/admin/v2/health") else self.path
                try:
                    status, body = answers.pop() if is_replaced else (200, fetch(broker + path).encode())
                except urllib.error.HTTPError as error:
                    status, body = error.code, error.read()
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        relay = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay))
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        self.addCleanup(relay.shutdown)
        return self.broker.run("status", "--json", "--url", f"http://127.0.0.1:{relay.server_port}").stdout

    def test_an_election_that_is_under_way_is_no_problem(self):
        self.start(brokers=1)
        refusals = [(404, b"")] * 2
        report = self.status_with("/leaderBroker", refusals)
        self.assertEqual(refusals, [])
        self.assertNotIn("noLeaderBroker", report)

    def test_an_empty_list_of_brokers_is_a_problem_if_it_lasts(self):
        self.start(brokers=1)
        empty = [(200, b'{"brokers": {}, "loadManager": {}}')]
        with self.subTest("it ends"):
            report = self.status_with("/load-report", empty * 2)
            self.assertEqual(len(json.loads(report)["brokers"]), 1)
            self.assertNotIn("brokersUnknown", report)
        with self.subTest("it lasts"):
            self.assertIn("brokersUnknown", self.status_with("/load-report", empty * 1000))

    def test_a_topic_that_stores_nothing_is_a_problem(self):
        self.start(brokers=1)
        with frozen(self.bookie), subprocess.Popen([program(), "produce", TOPIC, "-m", "x", "--url", self.broker.url],
                                                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as producer:
            try:
                view = f"{self.broker.http}/admin/v2/brokers/reachability"
                wait_until("the topic stalls", lambda: json.loads(fetch(view))["stalledTopicCount"])
                self.assertRegex(fetch(f"{self.broker.http}/metrics"), r"geminga_broker_stalled_topics\S* 1\n")
                self.assertIn(TOPIC, self.problems()["topicsStalled"])
            finally:
                producer.kill()

    def test_a_bookie_is_a_problem_while_it_is_in_doubt(self):
        self.start(brokers=1, bookies=2)
        other = self.tiers.bookies[1]
        self.assertNotIn("bookieInDoubt", self.problems())
        other.stop()
        self.bookie.stop()
        (self.bookie.folder / "ledgers/JOURNAL.watermark").unlink()
        self.bookie.start()
        wait_until("the doubt is shown", lambda: "bookieInDoubt" in self.problems())
        self.assertEqual(self.status().returncode, 1)
        other.start()
        wait_until("the doubt has ended", lambda: not {"bookieInDoubt", "bookieDown"} & set(self.problems()))

    def test_damage_is_a_problem_until_it_is_acknowledged(self):
        self.start(brokers=1)
        stats = json.loads(fetch(f"{self.broker.http}/admin/v2/persistent/public/default/a%20b/internalStats"))
        ledger = stats["ledgers"][0]["ledgerId"]
        (self.bookie.folder / "journal/DAMAGE").write_text(f"report 1 1 1000 lost {ledger} 3 7\tbookie b\tno replica\n")
        (self.meta.folder / "data/DAMAGE").write_text("report 2 1 1000 repaired -1 -1 -1\tmetadata server 1\ta log\n")
        self.meta.restart()
        self.bookie.restart()
        wait_until("both reports are shown", lambda: set(self.problems()) == {"dataLost", "dataRepaired"})
        self.assertEqual(self.reports_counted(), {"lost": "1", "found": "0", "repaired": "1"})

        self.assertEqual(self.broker.run("admin", "--admin-url", self.broker.http, "topics", "delete", "-f",
                                         TOPIC).returncode, 0)
        acknowledged = self.status("--acknowledge")
        self.assertEqual(acknowledged.returncode, 0, acknowledged.stderr)
        self.assertIn(f"Data is lost in {TOPIC}, ledger {ledger}, entries from 3 to 7: no replica (bookie b, 1970-",
                      acknowledged.stdout)
        self.assertEqual(set(self.reports_counted().values()), {"0"})
        self.bookie.restart()
        wait_until("nothing is wrong", lambda: not self.problems())

    def admin(self, *words, status=0):
        done = self.broker.run(*words, "--admin-url", self.broker.http)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def produce(self, topic):
        self.assertEqual(self.broker.run("produce", topic, "-m", "x", "--url", self.broker.url).returncode, 0)

    def deletions(self):
        return [note for note in json.loads(self.status("--json").stdout)["notes"] if note["kind"] == "topicDeleted"]

    def test_the_topic_that_was_deleted_last_is_a_note_while_it_is_kept(self):
        self.start(brokers=1)
        self.assertEqual(self.deletions(), [])
        names = [f"t{number}" for number in range(5)]  # their ids are in no order
        self.admin("topics", "create", names[-1], "-p", "3")
        for name in names:
            self.produce(name)
            self.admin("topics", "delete", name)
        self.admin("topics", "create", "empty", "-p", "2")
        self.admin("topics", "delete", "empty")
        for name in reversed(names):
            note, = self.deletions()
            self.assertIn(f"persistent://public/default/{name} was deleted", note["text"])
            self.assertIn(name, self.admin(*note["command"].split()[1:]))
            self.assertEqual(self.problems(), {})
            self.admin("restore", "topics", "--deleted", name)
        self.assertEqual(self.deletions(), [])

    def test_a_deleted_topic_that_cannot_be_renamed_is_not_advised_another_name(self):
        store = self.enterContext(tempfile.TemporaryDirectory())
        self.start(brokers=1, managedLedgerOffloadDriver="filesystem", fileSystemURI=f"file://{store}")
        self.admin("admin", "topics", "unload", TOPIC)
        self.produce(TOPIC)
        self.admin("admin", "topics", "offload", TOPIC, "--size-threshold", "0")
        self.admin("admin", "topics", "offload-status", TOPIC, "--wait-complete")
        self.admin("topics", "delete", TOPIC)
        self.produce(TOPIC)
        refusal = self.admin("restore", "topics", "--deleted", TOPIC, status=1)
        self.assertNotIn("--as", refusal)
        self.assertIn("Stop the clients", refusal)

    @in_own_network
    def test_an_address_with_a_blackhole_route_is_unreachable(self):
        subprocess.run(["ip", "route", "add", "blackhole", "10.0.0.0/24"], check=True)
        done = subprocess.run([program(), "status", "--url", "http://10.0.0.1:8080"], capture_output=True, text=True,
                              timeout=START_TIMEOUT_S, check=False)
        self.assertRegex(done.stderr, "10.0.0.1:8080: address cannot be reached")


if __name__ == "__main__":
    unittest.main()
