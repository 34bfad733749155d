"""`geminga init --hosts`: the files that it writes, those that it leaves alone, and a cluster that runs with them."""

import contextlib
import itertools
import os
import shutil
import socketserver
import subprocess
import tempfile
import threading
import time
import unittest
from pathlib import Path

from tests.interop.support import jute
from tests.interop.support.host_cluster import FILES, HOSTS, HostCluster, geminga
from tests.interop.support.own_network import in_own_network
from tests.interop.support.servers import ROOT, Ensemble

THREE = "10.0.0.1,10.0.0.2,10.0.0.3"


class InitHosts(unittest.TestCase):
    def setUp(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.config, self.data = folder / "config", folder / "data"

    def init(self, hosts, *flags, status=0):
        done = geminga("init", "--hosts", hosts, "--config-dir", self.config, "--data-dir", self.data, *flags)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stderr if status else done.stdout

    def files(self):
        return {path.name: path.read_text() for path in self.config.glob("*")}

    @in_own_network
    def test_the_cluster_keeps_messages_over_the_loss_of_a_machine(self):
        with HostCluster() as cluster:
            cluster.start()
            url = f"--url=pulsar://{','.join(f'{host}:6650' for host in HOSTS)}"
            sent = geminga("produce", "t", "-m", "before", "--initial-subscription", "s", url)
            self.assertEqual(sent.returncode, 0, sent.stderr)
            owner = geminga("admin", f"--url=http://{HOSTS[0]}:8080", "topics", "lookup", "t").stdout
            cluster.kill(next(host for host in HOSTS if host in owner))
            url = (url, "--operation-timeout=60s")
            self.assertEqual(geminga("produce", "t", "-m", "after", *url).returncode, 0)
            self.assertRegex(geminga("consume", "t", "-s", "s", "-n", "2", *url).stdout, "(?s)before.*after")

    @in_own_network
    def test_it_finds_this_machine_by_its_address(self):
        self.assertIn("none of --hosts", self.init(THREE, status=2))
        self.assertIn("more than one", self.init(",".join(HOSTS), status=2))
        self.assertIn("localhost is a loopback address", self.init("10.0.0.1,localhost,10.0.0.3", status=2))
        if not shutil.which("ip"):
            return
        subprocess.run(["ip", "address", "add", "10.0.0.2/32", "dev", "lo"], check=True)
        self.init(THREE)
        self.assertIn("geminga.myid=2\n", self.files()["zoo.cfg"])

    def test_it_replaces_the_samples_and_can_be_repeated(self):
        shutil.copytree(ROOT / "packaging/conf", self.config)
        self.assertIn("enable --now geminga-meta", self.init(THREE, "--host", "10.0.0.1"))
        self.assertIn("advertisedAddress=10.0.0.1\n", self.files()["broker.conf"])
        (self.data / "meta/log").mkdir(parents=True)
        self.assertIn("up to date", self.init(THREE + ",10.0.0.4", "--host", "10.0.0.1"))

    def test_it_writes_nothing_if_one_file_was_edited(self):
        shutil.copytree(ROOT / "packaging/conf", self.config)
        with open(self.config / "broker.conf", "a") as file:
            file.write("authenticationEnabled=true\n")
        before = self.files()
        self.assertIn("broker.conf exists", self.init(THREE, "--host", "10.0.0.1", status=1))
        self.assertEqual(self.files(), before)

    def test_it_gives_no_new_identity_to_existing_data(self):
        (self.data / "bookie/journal").mkdir(parents=True)
        self.assertIn("has data", self.init(THREE, "--host", "10.0.0.1", status=1))
        self.assertEqual(self.files(), {})

    def test_an_empty_disk_has_no_data(self):
        (self.data / "bookie/lost+found").mkdir(parents=True)
        self.assertIn("wrote", self.init(THREE, "--host", "10.0.0.1"))

    def test_the_services_can_read_the_files_whatever_the_umask_is(self):
        self.addCleanup(os.umask, os.umask(0o077))
        self.init(THREE, "--host", "10.0.0.1")
        self.assertEqual(self.config.stat().st_mode & 0o777, 0o755)
        self.assertEqual({path.stat().st_mode & 0o777 for path in self.config.iterdir()}, {0o644})

    def test_a_fourth_machine_has_no_metadata_server(self):
        self.assertNotIn("geminga-meta", self.init("a,b,c,d", "--host", "d"))
        self.assertEqual(set(self.files()), {"bookkeeper.conf", "broker.conf"})
        self.assertIn("metadataStoreUrl=zk:a:2181,b:2181,c:2181\n", self.files()["broker.conf"])

    def test_the_servers_accept_files_with_ipv6_addresses(self):
        self.init("::1,[fd00::2],fd00::3", "--host", "::1", "--all-protocols")
        for server, name in FILES.items():
            done = geminga("config", "check", server, self.config / name)
            self.assertEqual((done.returncode, done.stderr), (0, ""), done.stdout)

    def test_wrong_flags_are_refused_with_a_reason(self):
        for words, flags in (("three machines", ["a,b"]), ("twice", ["a,b,A"]), ("without port", ["a:2181,b,c"]),
                             ("0.0.0.0", ["0.0.0.0,b,c"]), ("not the name", ["a\nb=1,b,c"]),
                             ("not one of", ["a,b,c", "--host=d"]), ("absolute", ["a,b,c", "--data-dir=data"]),
                             ("--cluster-name", ["a,b,c", "--cluster-name=a/b"]),
                             ("cannot be used with", ["a,b,c", "--if-missing"])):
            with self.subTest(words):
                self.assertIn(words, self.init(*flags, status=2))
        self.assertEqual(self.files(), {})


class InitMetadata(unittest.TestCase):
    def test_a_lost_connection_is_no_failure(self):
        """A relay closes the first connection instead of passing on the reply to its first request."""
        replies = itertools.count()

        class Relay(socketserver.BaseRequestHandler):
            def handle(self):
                with contextlib.closing(jute.Connection(meta.servers[0].port)) as server:
                    while request := self.request.recv(65536):
                        server.send(request)
                        reply = server.receive()
                        if reply is None or next(replies) == 1:
                            return
                        self.request.sendall(jute.frame(reply))

        with Ensemble("geminga") as meta, socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as relay:
            threading.Thread(target=relay.serve_forever, daemon=True).start()
            port = relay.server_address[1]
            done = geminga("init", f"--metadataServiceUri=zk+hierarchical://127.0.0.1:{port}/ledgers")
            relay.shutdown()
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertGreater(next(replies), 2)

    def test_it_waits_for_an_election_as_long_as_its_timeout(self):
        """A relay closes all connections, like a server without a leader, for longer than other commands try."""
        class Relay(socketserver.BaseRequestHandler):
            def handle(self):
                if time.monotonic() < elected:
                    return
                with contextlib.closing(jute.Connection(meta.servers[0].port)) as server:
                    while request := self.request.recv(65536):
                        server.send(request)
                        if (reply := server.receive()) is None:
                            return
                        self.request.sendall(jute.frame(reply))

        with Ensemble("geminga") as meta, socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as relay:
            elected = time.monotonic() + 5
            threading.Thread(target=relay.serve_forever, daemon=True).start()
            done = geminga("init", "--if-missing", "--timeout=30s",
                           f"--metadataServiceUri=zk+hierarchical://127.0.0.1:{relay.server_address[1]}/ledgers")
            relay.shutdown()
        self.assertEqual(done.returncode, 0, done.stderr)


if __name__ == "__main__":
    unittest.main()
