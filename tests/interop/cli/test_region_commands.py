"""`geminga region standby`, `status`, `switch` and `promote` with real servers, and the metrics of a pair."""

import base64
import contextlib
import datetime
import hashlib
import hmac
import http.client
import json
import math
import os
import re
import signal
import subprocess
import tempfile
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import CLUSTER, Address, Broker
from tests.interop.support.certificates import Certificates
from tests.interop.support.kafka_servers import ONE_COPY
from tests.interop.support.listener_servers import ListenerBrokers, ListenerStandalone
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program, wait_until
from tests.interop.support.tiers import Tiers


class Side(ListenerStandalone):
    """Its ready line names a role in place of the broker's address while it serves no clients."""

    def start(self):
        self.launch()
        line = self.process.stdout.readline()
        assert " is ready " in line, self.whole_log()[-4000:]
        self.meta = re.search(r" meta=(\S+)", line)[1]


def pair_metrics(url):
    """The values by the end of their names; `role` is the label."""
    with urllib.request.urlopen(f"{url}/metrics", timeout=START_TIMEOUT_S) as answer:
        page = answer.read().decode()
    found = {name: float(value) for name, value in re.findall(r"^geminga_standby_(\w+){.*} (\S+)$", page, re.MULTILINE)}
    if found:
        found["role"] = re.search(r'geminga_standby_role{cluster="[^"]+",standby_role="(\w+)"} 1\n', page)[1]
    return found


class Pair(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.key = self.folder / "key"
        self.key.write_text("k" * 40)

    def cluster(self, region, *config):
        return self.enterContext(Side("c", [
            f"geminga.standbyKeyFile={self.key}", f"geminga.regionName={region}",
            "geminga.standbyIntervalMs=100", *config]))

    def run_tool(self, *words, status=0, text=None, **variables):
        done = subprocess.run([program(), *map(str, words)], input=text, capture_output=True, text=True, check=False,
                              timeout=3 * START_TIMEOUT_S,
                              env={**os.environ, "XDG_CONFIG_HOME": str(self.folder), **variables})
        if status is not None:
            self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done

    def region(self, server, *words, status=0):
        done = self.run_tool("region", *words, "--url", server.http, "--standby-key-file", self.key, status=status)
        return json.loads(done.stdout) if "--json" in words else done.stdout + done.stderr

    def request(self, server, route, body=None, greeting=None):
        proof = hmac.new(hashlib.sha256(self.key.read_bytes()).digest(), b"standbyrequest", "sha256").hexdigest()
        with contextlib.closing(http.client.HTTPConnection(server.http.removeprefix("http://"),
                                                           timeout=START_TIMEOUT_S)) as peer:
            peer.request("POST" if body else "GET", f"/admin/v2/standby/{route}", body and json.dumps(body),
                         {"X-Geminga-Standby-Token": proof, "X-Geminga-Standby": greeting or "null"})
            answer = peer.getresponse()
            self.greeting = answer.getheader("X-Geminga-Standby")
            return answer.status, answer.read().decode()

    def pair_of(self, server):
        return self.region(server, "status", "--json", status=None)["pair"]

    def problem_of(self, server):
        """The one problem that `geminga status` shows without the key."""
        found = json.loads(self.run_tool("status", "--json", "--url", server.http, status=1).stdout)["problems"]
        problem, = (one for one in found if one["kind"] != "diskFull")
        return problem

    def check_metrics(self, server, role, has_problem, has_cut):
        found = pair_metrics(server.http)
        self.assertEqual((found["role"], found["problem"], math.isfinite(found["cut_age_seconds"])),
                         (role, has_problem, has_cut))
        return found

    def publish(self, server, *payloads):
        self.run_tool("produce", "t", "--url", server.url, text="\n".join(payloads))

    def read(self, server):
        done = self.run_tool("read", "t", "-m", "earliest", "-n", "0", "--stop-at-end", "--url", server.url)
        return re.findall(r"content:(.*)", done.stdout)

    def test_a_pair_switches_fails_over_and_fails_back(self):
        east, west = self.cluster("east"), self.cluster("west", "geminga.startAsStandby=true")
        self.publish(east, "a")
        self.assertIn("has no primary", self.region(west, "status", status=1))
        self.assertEqual(pair_metrics(east.http), {})
        self.assertTrue(math.isnan(self.check_metrics(west, "standby", True, False)["behind_bytes"]))
        self.assertIn("no complete cut", self.problem_of(west)["text"])
        self.assertIn("seed is not finished", self.region(west, "promote", status=1))
        self.assertIn("has everything that was confirmed before", self.region(west, "standby", "--active", east.http))
        self.assertRegex(self.region(west, "standby"), r"west, standby, serves no clients\n.* east, primary")
        self.assertRegex(self.region(west, "status"), r"(?s)Last cut: +[\d.]+ s old.*Behind:.*non-persistent topics")
        wait_until("the primary knows of the cut", lambda: not self.pair_of(east)["problem"])
        self.assertNotIn("were lost now", self.region(east, "status"))

        self.check_metrics(east, "primary", False, True)
        self.assertGreaterEqual(self.check_metrics(west, "standby", False, True)["behind_bytes"], 0)
        self.assertIn("west, standby", self.run_tool("region", "status", "--url", east.http).stdout)
        with urllib.request.urlopen(f"{east.http}/admin/v2/region/pair") as answer:
            self.assertEqual([name for name in answer.headers if "Standby" in name], [])
        self.assertIn("--standby-key-file", self.run_tool("region", "status", "--url", west.http, status=1).stderr)
        problem = self.problem_of(west)
        self.assertEqual((problem["kind"], problem.get("isUnknown")), ("standby", True))
        self.assertIn("follows its primary", problem["text"])

        self.assertIn("'west' and 'east'", self.region(west, "switch", "--to", "north", status=1))
        self.assertIn("the primary already", self.region(west, "switch", "--to", "east"))
        self.assertIn(f"give --url {west.http}", self.region(east, "promote", status=1))
        self.assertIn("--force", self.region(west, "promote", status=1))
        self.assertIn("No switch is under way", self.region(west, "switch", "--abort"))
        for words in (["promote", "public/default", "--force"], ["promote", "--force", "public/default"],
                      ["switch", "public/default", "--to", "west"], ["standby", "public/default", "--off"],
                      ["standby", "public/default", "--off", "--force"]):
            for server in (east, west):
                self.assertIn("docs/failover.md", self.region(server, *words, status=2))
        self.assertEqual([self.pair_of(server)["role"] for server in (east, west)], ["primary", "standby"])

        self.publish(east, "b")
        self.assertIn("Now west is the primary", self.region(west, "switch", "--to", "west"))
        self.assertEqual(self.read(west), ["a", "b"])
        wait_until("east follows", lambda: not self.pair_of(east)["problem"])
        self.check_metrics(east, "standby", False, True)
        self.assertIn("since it is the primary", self.region(east, "switch", "--to", "west", "--abort", status=1))
        self.assertTrue(self.region(west, "switch", "--to", "east", "--json")["serves"])

        self.publish(east, "c")
        confirmed = datetime.datetime.now(datetime.UTC)
        wait_until("west has it", lambda: self.pair_of(west)["cut"]["timeMs"] > confirmed.timestamp() * 1000 + 1)
        east.end(signal.SIGKILL)
        self.assertIn(east.http, self.region(west, "switch", "--to", "west", status=1))
        wait_until("status names the loss", lambda: self.problem_of(west)["kind"] == "standbyProblem")
        west.restart(signal.SIGTERM)  # spares the wait until the primary counts as silent
        wait_until("west has read its role", lambda: pair_metrics(west.http))
        self.assertRegex(self.problem_of(west)["text"], r"primary, which may be lost.* cut is \d+ s old")
        said = self.region(west, "promote")
        cut = re.search(r"everything confirmed before (.*) \(UTC\) is there", said)[1]
        self.assertLess(confirmed, datetime.datetime.fromisoformat(cut))
        self.assertIn(f"region standby --active {west.http} --url {east.http} --discard", said)
        self.assertEqual(self.read(west), ["a", "b", "c"])
        self.assertIn(cut, self.region(west, "promote"))
        self.assertIn("Last cut:      none", self.region(west, "status", status=1))
        self.check_metrics(west, "primary", True, False)
        wait_until("the link has failed", lambda: "refused" in self.problem_of(west)["text"])
        self.assertIn("since the promotion", self.problem_of(west)["text"])

        east.start()
        wait_until("east is fenced", lambda: self.pair_of(east)["role"] == "fenced")
        self.assertIn("geminga region export", self.region(east, "status", status=1))
        self.check_metrics(east, "fenced", True, False)
        self.assertIn("is fenced", self.region(west, "switch", "--to", "east", status=1))
        self.assertIn("--discard", self.region(east, "standby", "--active", west.http, status=1))
        self.assertEqual(self.region(east, "standby", "--active", west.http, "--discard", "--json")["role"], "standby")
        self.region(east, "standby", "--off", status=1)
        self.assertIn("has no standby", self.region(west, "standby", "--off"))
        self.assertIn("If cluster c were lost now", self.region(west, "status"))

    def test_a_switch_that_cannot_finish_is_given_up_and_a_waiting_primary_is_released(self):
        east, west = self.cluster("east"), self.cluster("west\\u001b[2J", "geminga.startAsStandby=true")
        self.region(west, "standby", "--active", east.http, "--no-wait")
        wait_until("the seed is finished", lambda: self.pair_of(east)["cut"])
        self.assertIn("west\\u001b[2J, standby", self.region(east, "standby"))

        # A marker of a serving broker that never closes.
        marker = "/admin/backup/standby/serving/stuck"
        self.run_tool("zk", "--server", east.meta, "create", marker, "x")
        self.assertIn("was given up; east stays the primary",
                      self.region(east, "switch", "--to", "west\x1b[2J", "--timeout", "1", status=1))
        with subprocess.Popen([program(), "region", "switch", "--to", "west\x1b[2J", "--url", west.http,
                               "--standby-key-file", self.key], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True) as switch:
            wait_until("the switch has begun", lambda: self.pair_of(east)["role"] == "stopping")
            self.assertIn("is given up", self.region(west, "switch", "--abort"))
            self.assertIn("was given up", switch.communicate(timeout=START_TIMEOUT_S)[1])
        self.assertEqual(switch.returncode, 1)

        east.end(signal.SIGTERM)
        west.end(signal.SIGTERM)
        east.start()
        # The standby's URL may have become an alias of the primary.
        self.request(east, "status")
        self.assertEqual(self.request(east, "hello", {"a": 1}, self.greeting)[0], 200)
        self.assertIn("until its standby answers", self.region(east, "status", status=1))
        self.check_metrics(east, "waiting", True, True)
        self.assertIn("Its data are unchanged", self.region(east, "promote"))
        self.publish(east, "a")
        west.start()

    def pair_with_tiers(self):
        """A standalone, and the tiers of its standby."""
        east = self.enterContext(Side(CLUSTER, [f"geminga.standbyKeyFile={self.key}", "geminga.standbyIntervalMs=100"]))
        tiers = self.enterContext(contextlib.closing(Tiers(self.folder, bookies=2)))
        west, = tiers.brokers
        west.keys |= dict(line.split("=") for line in ONE_COPY) | {
            "geminga.standbyKeyFile": self.key, "geminga.regionName": "west", "geminga.startAsStandby": "true"}
        tiers.bookies[1].keys["zkTimeout"] = 4000
        tiers.start()
        self.region(west, "standby", "--active", east.http)
        wait_until("the pair is healthy", lambda: not self.pair_of(east)["problem"])
        return east, tiers

    def test_a_standby_keeps_the_parent_of_nodes_that_are_not_copied(self):
        """`geminga init` creates /pulsar/migration-coordinator, and a standalone has no /pulsar."""
        east, tiers = self.pair_with_tiers()
        for words in ("create", "/pulsar", "x"), ("delete", "/pulsar"):
            self.run_tool("zk", "--server", east.meta, *words)
            for _ in range(3):  # one cut may be under way, and the next is applied after it is complete
                number = self.pair_of(east)["cut"]["number"]
                wait_until("a further cut", lambda last=number: self.pair_of(east)["cut"]["number"] > last)
        east.end(signal.SIGTERM)
        self.region(tiers.brokers[0], "promote")

    def test_a_killed_bookie_of_the_standby_is_a_problem_of_both_clusters(self):
        east, tiers = self.pair_with_tiers()
        west, victim = tiers.brokers[0], tiers.bookies[1]
        victim.stop(signal.SIGKILL)
        named = f"down: 1 of 2, such as {victim.address}"
        wait_until("the primary knows", lambda: named in self.pair_of(east)["problem"])
        self.assertIn(named, self.problem_of(east)["text"])
        self.assertIn(named, self.region(west, "status", status=1))
        self.assertIn("does not fully protect its primary", self.problem_of(west)["text"])
        victim.start()
        wait_until("both are healthy", lambda: not any(self.pair_of(side)["problem"] for side in (east, west)))

        victim.stop()
        wait_until("the primary knows again", lambda: named in self.pair_of(east)["problem"])
        self.region(west, "switch", "--to", "west")
        wait_until("the new standby lacks no bookie", lambda: not self.pair_of(west)["problem"])

    def test_a_standby_that_its_primary_cannot_reach_is_not_paired(self):
        east, west = self.cluster("east"), self.cluster("west", "geminga.startAsStandby=true")
        for url, reason in (f"http://127.0.0.1:{free_ports(1)[0]}", "refused"), (east.http, "another cluster"):
            status, text = self.request(west, "pair", {"activeUrl": east.http, "url": url})
            self.assertEqual(status, 409, text)
            self.assertIn(reason, text)
            self.assertIn("has no standby", self.region(east, "standby"))
        self.region(west, "standby", "--active", east.http)
        self.assertEqual(self.request(west, "pair", {"activeUrl": east.http, "url": east.http})[0], 409)
        self.assertEqual(self.pair_of(east)["partnerUrl"], west.http)

    def test_a_server_that_starts_or_stops_does_not_deny_its_key(self):
        east, statuses = self.cluster("east"), set()
        with ThreadPoolExecutor(1) as pool:
            restarts = pool.submit(lambda: [east.restart(signal.SIGTERM) for _ in range(3)])
            while not restarts.done():
                with contextlib.suppress(OSError, http.client.HTTPException):
                    statuses.add(self.request(east, "status")[0])
            restarts.result()
        self.assertLessEqual(statuses, {200, 503})

    def test_each_broker_of_a_secure_primary_tells_a_superuser_and_one_exports_metrics(self):
        files = Certificates(self.folder)
        ports = free_ports(3)
        *east_urls, west_url = (f"https://127.0.0.1:{port}" for port in ports)
        secure = ["authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin",
                  "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
                  f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}",
                  "brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
                  f"brokerClientAuthenticationParameters=token:{token({'sub': 'admin'})}",
                  f"tlsCertificateFilePath={files.path('server.pem')}", f"tlsKeyFilePath={files.path('server.key')}",
                  f"brokerClientTrustCertsFilePath={files.path('ca.pem')}", f"geminga.standbyKeyFile={self.key}"]
        storage = Cluster(1)
        brokers = [Broker(storage, Address(), [*secure, *ONE_COPY, f"webServicePortTls={port}"]) for port in ports[:2]]
        self.enterContext(ListenerBrokers(storage, brokers))
        west = self.enterContext(Side(CLUSTER, [*secure, f"webServicePortTls={ports[2]}", "geminga.startAsStandby=true",
                                                "authenticateMetricsEndpoint=true"]))
        trust = ["--tls-trust-certs-file-path", files.path("ca.pem")]
        pairing = ["region", "standby", "--active", east_urls[1], "--url", west_url, "--standby-key-file", self.key]
        self.assertIn("certificate is refused", self.run_tool(*pairing, status=1).stderr)
        self.assertIn("https", self.region(west, "standby", status=1))
        self.run_tool(*pairing, *trust)

        for url in east_urls:
            command = ["region", "status", "--json", "--url", url, *trust]
            login = ["--token", token({"sub": "admin"})]
            wait_until("it is healthy", lambda words=command + login: not self.run_tool(*words, status=None).returncode)
            pair = json.loads(self.run_tool(*command, *login, status=None).stdout)["pair"]
            self.assertEqual((pair["role"], pair["partner"]["role"]), ("primary", "standby"))
            for words in ([], ["--token", token({"sub": "other"})]):
                self.assertEqual(self.run_tool(*command, *words, status=1).stdout, "")
            with_key = self.run_tool(*command, "--standby-key-file", self.key, status=None)
            self.assertEqual(list(json.loads(with_key.stdout)), ["pair"])
        found = [pair_metrics(f"http://127.0.0.1:{broker.address.http_port}").get("role") for broker in brokers]
        self.assertCountEqual(found, ["primary", None])
        self.assertEqual(pair_metrics(west.http)["role"], "standby")
        with urllib.request.urlopen(f"{west.http}/metrics") as answer:
            self.assertEqual([line for line in answer if b"geminga_standby_" not in line], [])

    def test_keys_and_clusters_that_do_not_fit_are_refused(self):
        east, used = self.cluster("east"), self.cluster("west")
        self.publish(used, "own")
        self.assertIn("data of its own", self.region(used, "standby", "--active", east.http, status=1))
        self.assertEqual(self.read(used), ["own"])
        self.assertIn("no partner", self.region(east, "switch", "--to", "west", status=1))
        for words in (["--active", "east"], ["--active", used.http], ["--discard"], ["--off", "--active", east.http]):
            self.region(used, "standby", *words, status=2)

        wrong, short = self.folder / "wrong", self.folder / "short"
        wrong.write_text("w" * 40)
        short.write_text("w")
        for words in (["standby"], ["switch", "--to", "west"], ["promote"], ["status"]):
            command = ["region", *words, "--url", east.http]
            self.assertIn("The key is not", self.run_tool(*command, "--standby-key-file", wrong, status=1).stderr)
            for path in (short, self.folder / "absent"):
                self.run_tool(*command, "--standby-key-file", path, status=2)
            if words != ["status"]:
                self.assertIn("--standby-key-file is needed", self.run_tool(*command, status=2).stderr)

        self.assertNotIn("pair", json.loads(self.run_tool("region", "status", "--json", "--url", east.http).stdout))
        self.run_tool("region", "standby", "--url", east.http, GEMINGA_STANDBY_KEY_FILE=str(self.key))
        self.run_tool("context", "save", "east", "--admin-url", east.http, "--standby-key-file", self.key)
        self.assertIn("has no standby", self.run_tool("region", "standby", GEMINGA_CONTEXT="east").stdout)


if __name__ == "__main__":
    unittest.main()
