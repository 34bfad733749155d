"""A standalone becomes a cluster as docs/install.md says. That cluster is restored as docs/backup.md
says, and `geminga status` names the loss of its metadata majority."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from tests.interop.support.bookies import Bookie
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.servers import START_TIMEOUT_S, Ensemble, free_ports, program, unpack_release, wait_until

QUORUMS = ("managedLedgerDefaultEnsembleSize=2", "managedLedgerDefaultWriteQuorum=2", "managedLedgerDefaultAckQuorum=2")


def geminga(*words):
    return subprocess.run([program(), *words], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=START_TIMEOUT_S)


class Growing(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="growing-")
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.address = Address()

    def produce(self, text):
        done = geminga("produce", "t", "-m", text, "--url", self.address.url)
        self.assertEqual(done.returncode, 0, done.stderr)

    def read(self, topic):
        done = geminga("read", topic, "-m", "earliest", "-n", "0", "--stop-at-end", "--json", "--url", self.address.url)
        self.assertEqual(done.returncode, 0, done.stderr)
        return [json.loads(line).get("content") for line in done.stdout.splitlines()]

    @contextlib.contextmanager
    def standalone(self, *flags):
        with subprocess.Popen([os.path.abspath(program()), "standalone", "--broker-port", str(self.address.port),
                               "--http-port", str(self.address.http_port), "--meta-port", "0", "--bookie-port", "0",
                               *flags], cwd=self.folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, text=True) as process:
            try:
                self.assertIn("is ready", process.stdout.readline())
                yield
            finally:
                process.terminate()

    def grow(self, data):
        self.meta = Ensemble("geminga", count=3, start=False)
        self.addCleanup(self.meta.close)
        shutil.copytree(data / "meta", self.meta.servers[0].folder / "data", dirs_exist_ok=True)
        uri = f"zk+hierarchical://{self.meta.hosts.replace(',', ';')}/ledgers"
        first, second = free_ports(2)
        self.bookies = [Bookie(data / "bookie", first, uri, ("--bookieId=standalone",)),
                        Bookie(self.folder / "second", second, uri)]
        self.broker = Broker(self, self.address, ("clusterName=standalone", *QUORUMS))
        for bookie in self.bookies:
            self.addCleanup(bookie.end)
        self.addCleanup(self.broker.close)
        self.start()

    def start(self):
        self.meta.start()
        for bookie in self.bookies:
            bookie.start()
        (self.broker.folder / "log").unlink(missing_ok=True)
        self.broker.start()

    def stop(self):
        self.broker.end()
        for bookie in self.bookies:
            bookie.end(signal.SIGTERM)
        for index in range(3):
            self.meta.stop(index)

    def status(self):
        return json.loads(geminga("status", "--json", "--url", self.address.http).stdout)

    def test_the_default_directory_becomes_a_cluster_that_can_be_restored(self):
        with self.standalone():
            self.address.ask("PUT", "persistent/public/default/t/subscription/s")
            self.produce("old")
        self.grow(self.folder / "data")
        self.produce("new")
        self.assertEqual(self.read("t"), ["old", "new"])
        self.assertIn(str(self.folder), (self.folder / "data/bookie/journal/current/VERSION").read_text())

        self.stop()
        directories = [server.folder for server in self.meta.servers] + [bookie.folder for bookie in self.bookies]
        for number, directory in enumerate(directories):
            shutil.copytree(directory, self.folder / f"backup-{number}")
        self.start()
        self.produce("after the backup")
        self.stop()
        for number, directory in enumerate(directories):
            shutil.rmtree(directory)
            shutil.copytree(self.folder / f"backup-{number}", directory)
        self.start()
        self.produce("restored")
        self.assertEqual(self.read("t"), ["old", "new", "restored"])

        self.meta.kill(0)
        self.meta.kill(1)
        wait_until("the last server gives up", lambda: not self.meta.servers[2].mode())
        state = self.status()
        self.assertEqual([problem["kind"] for problem in state["problems"]], ["metadataMajorityLost"])
        self.assertEqual([(server["isRunning"], server["isServing"]) for server in state["metadataServers"]],
                         [(False, False), (False, False), (True, False)])
        screen = geminga("status", "--url", self.address.http)
        self.assertEqual(screen.returncode, 1)
        self.assertIn("  1. The metadata service has lost its majority", screen.stdout)
        self.assertNotIn("?", screen.stdout)

    def test_the_directory_of_an_earlier_release_becomes_a_cluster(self):
        unpack_release("c26d964", self.folder)
        cookie = self.folder / "d/bookie/ledgers/current/VERSION"
        written = cookie.read_text()
        # The archive was killed. A stop in order spares the wait for the session of its broker.
        with self.standalone("--data-dir", "d"):
            self.assertEqual(len(self.read("shop/orders/plain")), 200)
        self.assertEqual(cookie.read_text(), written)
        self.grow(self.folder / "d")
        self.assertEqual(len(self.read("shop/orders/plain")), 200)


if __name__ == "__main__":
    unittest.main()
