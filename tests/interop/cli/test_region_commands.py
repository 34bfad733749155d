"""`geminga region standby`, `status`, `switch` and `promote` on two standalones."""

import datetime
import json
import os
import re
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until


class Side(ListenerStandalone):
    """Its ready line names a role in place of the broker's address while it serves no clients."""

    def start(self):
        self.launch()
        line = self.process.stdout.readline()
        assert " is ready " in line, self.whole_log()[-4000:]
        self.meta = re.search(r" meta=(\S+)", line)[1]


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

    def pair_of(self, server):
        return self.region(server, "status", "--json", status=None)["pair"]

    def publish(self, server, *payloads):
        self.run_tool("produce", "t", "--url", server.url, text="\n".join(payloads))

    def read(self, server):
        done = self.run_tool("read", "t", "-m", "earliest", "-n", "0", "--stop-at-end", "--url", server.url)
        return re.findall(r"content:(.*)", done.stdout)

    def test_a_pair_switches_fails_over_and_fails_back(self):
        east, west = self.cluster("east"), self.cluster("west", "geminga.startAsStandby=true")
        self.publish(east, "a")
        self.assertIn("has no primary", self.region(west, "status", status=1))
        self.assertIn("seed is not finished", self.region(west, "promote", status=1))
        self.assertIn("has everything that was confirmed before", self.region(west, "standby", "--active", east.http))
        self.assertRegex(self.region(west, "standby"), r"west, standby, serves no clients\n.* east, primary")
        self.assertRegex(self.region(west, "status"), r"(?s)Last cut: +[\d.]+ s old.*Behind:.*non-persistent topics")
        wait_until("the primary knows of the cut", lambda: not self.pair_of(east)["problem"])
        self.assertNotIn("were lost now", self.region(east, "status"))

        problem, = json.loads(self.run_tool("status", "--json", "--url", west.http, status=1).stdout)["problems"]
        self.assertIn("its state is: standby", problem["text"])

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
        self.assertIn("since it is the primary", self.region(east, "switch", "--to", "west", "--abort", status=1))
        self.assertTrue(self.region(west, "switch", "--to", "east", "--json")["serves"])

        self.publish(east, "c")
        confirmed = datetime.datetime.now(datetime.UTC)
        wait_until("west has it", lambda: self.pair_of(west)["cut"]["timeMs"] > confirmed.timestamp() * 1000 + 1)
        east.end(signal.SIGKILL)
        self.assertIn(east.http, self.region(west, "switch", "--to", "west", status=1))
        said = self.region(west, "promote")
        cut = re.search(r"everything confirmed before (.*) \(UTC\) is there", said)[1]
        self.assertLess(confirmed, datetime.datetime.fromisoformat(cut))
        self.assertIn(f"region standby --active {west.http} --url {east.http} --discard", said)
        self.assertEqual(self.read(west), ["a", "b", "c"])
        self.assertIn(cut, self.region(west, "promote"))
        self.assertIn("Last cut:      none", self.region(west, "status", status=1))

        east.start()
        wait_until("east is fenced", lambda: self.pair_of(east)["role"] == "fenced")
        self.assertIn("geminga region export", self.region(east, "status", status=1))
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
        self.assertIn("until its standby answers", self.region(east, "status", status=1))
        self.assertIn("Its data are unchanged", self.region(east, "promote"))
        self.publish(east, "a")
        west.start()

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
