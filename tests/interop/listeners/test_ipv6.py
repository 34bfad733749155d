"""IPv6 and dual stack, in network namespaces of their own: docs/networking.md, "IPv6"."""

import contextlib
import fcntl
import json
import re
import socket
import struct
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path

from tests.interop.support.brokers import Redirects
from tests.interop.support.certificates import Certificates
from tests.interop.support.own_network import in_own_network
from tests.interop.support.pulsar_wire import CONNECT, frame, read_command
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until

SIOCSIFADDR = 0x8916
PRODUCER, PRODUCER_SUCCESS = 5, 17
HOSTS = ("fd00::1", "fd00::2", "fd00::3")
PUBLIC = "2001:db8::9"
TOPICS = 8


def ask(url, method="GET", body=None):
    request = urllib.request.Request(url, method=method, data=None if body is None else json.dumps(body).encode(),
                                     headers={"Content-Type": "application/json"})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), Redirects)
    with opener.open(request, timeout=START_TIMEOUT_S) as answer:
        return answer.read().decode()


def is_open(host, port):
    with contextlib.suppress(OSError), socket.create_connection((host, port), START_TIMEOUT_S):
        return True
    return False


class OwnNetwork(unittest.TestCase):
    """The ports are fixed, since each test is alone in its namespace."""

    def prepare(self, *addresses):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="ipv6-")))
        try:
            with socket.socket(socket.AF_INET6) as sock:
                for address in addresses:
                    fcntl.ioctl(sock, SIOCSIFADDR, socket.inet_pton(socket.AF_INET6, address) +
                                struct.pack("Ii", 128, socket.if_nametoindex("lo")))
        except OSError as error:
            self.skipTest(f"this kernel has no IPv6: {error}")

    def launch(self, name, *words):
        with open(self.folder / f"{name}.log", "wb") as log:
            process = subprocess.Popen([program(), *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def log(self, name):
        return (self.folder / f"{name}.log").read_text(errors="replace")

    def wait_ready(self, name, process):
        def is_ready():
            self.assertIsNone(process.poll(), self.log(name))
            return re.search(r"^geminga \w+ is ready ", self.log(name), re.MULTILINE)
        wait_until(f"{name} is ready", is_ready)

    def start(self, name, *words):
        process = self.launch(name, *words)
        self.wait_ready(name, process)
        return process

    def command(self, *words):
        done = subprocess.run([program(), *words], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=START_TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr}")
        return done.stdout


class OnlyIpv6(OwnNetwork):
    servers = ",".join(f"[{host}]:{2181 + i}" for i, host in enumerate(HOSTS))
    ledgers = f"--metadataServiceUri=zk+hierarchical://{servers.replace(',', ';')}/ledgers"

    def start_metadata(self):
        members = [f"server.{i + 1}=[{host}]:{2888 + i}:{3888 + i}" for i, host in enumerate(HOSTS)]
        processes = []
        for i in range(len(HOSTS)):
            data = self.folder / f"meta{i}"
            data.mkdir()
            (data / "myid").write_text(f"{i + 1}\n")
            lines = [f"dataDir={data}", f"clientPort={2181 + i}", f"admin.serverPort={9990 + i}", "forceSync=no",
                     "clientPortAddress=0.0.0.0", f"quorumListenOnAllIPs={str(i == 0).lower()}", *members]
            (data / "zoo.cfg").write_text("".join(f"{line}\n" for line in lines))
            processes.append(self.launch(f"meta{i}", "meta", "--config", str(data / "zoo.cfg")))
        for i, process in enumerate(processes):
            self.wait_ready(f"meta{i}", process)

    def start_bookies(self):
        """Each bookie has another way to give its address."""
        self.command("init", self.ledgers)
        ways = ([f"--advertisedAddress={HOSTS[0]}", "--listeningInterface=0.0.0.0", "--httpServerHost=0.0.0.0"],
                [f"--listeningInterface=[{HOSTS[1]}]", "--httpServerHost=0.0.0.0"],
                [f"--advertisedAddress=[{HOSTS[2]}]", "--listeningInterface=::", "--httpServerHost=::"])
        for i, way in enumerate(ways):
            self.start(f"bookie{i}", "bookie", self.ledgers, f"--bookiePort={3181 + i}", "--httpServerEnabled=true",
                       f"--httpServerPort={8000 + i}", f"--journalDirectories={self.folder}/journal{i}",
                       f"--ledgerDirectories={self.folder}/ledgers{i}", "--geminga.journalSegmentMB=4",
                       "--geminga.reserve=0", *way)
        self.launch("recovery", "autorecovery", self.ledgers, "--httpServerEnabled=true", "--httpServerHost=::",
                   "--httpServerPort=8009")
        wait_until("auto-recovery listens", lambda: is_open("::1", 8009))

    def start_broker(self, i, certificates):
        return self.start(
            f"broker{i}", "broker", "--clusterName=c", f"--metadataStoreUrl=zk:{self.servers}",
            f"--advertisedAddress={HOSTS[i]}", f"--bindAddress={('0.0.0.0', '::')[i]}", f"--numIOThreads={i + 1}",
            f"--brokerServicePort={6650 + 10 * i}", f"--brokerServicePortTls={6651 + 10 * i}",
            f"--webServicePort={8080 + i}", "--managedLedgerDefaultEnsembleSize=3",
            "--managedLedgerDefaultWriteQuorum=3", "--managedLedgerDefaultAckQuorum=3",
            f"--tlsCertificateFilePath={certificates.path('v6.pem')}",
            f"--tlsKeyFilePath={certificates.path('v6.key')}",
            "--loadBalancerSheddingEnabled=false")

    def check_admin_calls(self, topics):
        ids = [f"{HOSTS[0]}:8080", f"{HOSTS[1]}:8081"]
        web = [f"http://[{HOSTS[0]}]:8080", f"http://[{HOSTS[1]}]:8081"]
        wait_until("both brokers are listed", lambda: sorted(json.loads(ask(f"{web[0]}/admin/v2/brokers/c"))) == ids)
        for url in web:
            self.assertEqual(ask(f"{url}/admin/v2/brokers/health"), "ok")
            for topic in topics:  # one of the two is redirected
                stats = json.loads(self.command("admin", "--admin-url", url, "topics", "stats", topic))
                self.assertEqual(stats["msgInCounter"], 1)
                self.assertIn(stats["ownerBroker"], ids)
        for url in ("http://[::1]:8000/heartbeat", "http://[::1]:8002/heartbeat", "http://[::1]:8009/heartbeat",
                    "http://[::1]:9990/commands/ruok"):
            ask(url)

    @in_own_network
    def test_a_whole_cluster_works_without_any_ipv4_address(self):
        self.prepare(*HOSTS)
        with socket.socket() as sock:
            fcntl.ioctl(sock, SIOCSIFADDR, struct.pack("16sH22x", b"lo", socket.AF_INET))
            self.assertRaises(OSError, sock.connect, ("127.0.0.1", 1))
        certificates = Certificates(self.folder)
        certificates.vouch("v6", "broker", f"IP:{HOSTS[0]},IP:{HOSTS[1]}")
        self.start_metadata()
        self.start_bookies()
        brokers = [self.start_broker(i, certificates) for i in range(2)]
        self.assertIn(f"broker=[{HOSTS[0]}]:6650 http=http://[{HOSTS[0]}]:8080 ", self.log("broker0"))
        secure = ("--trust-cert-file", certificates.path("ca.pem"), "--tls-enable-hostname-verification")
        topics = [f"persistent://public/default/six-{i}" for i in range(TOPICS)]
        for topic in topics:
            self.command("admin", "--admin-url", "http://[::1]:8080", "topics", "create-subscription", "-s", "s", topic)
            self.command("produce", "--url", f"pulsar+ssl://[{HOSTS[0]}]:6651", *secure, "-m", topic, topic)
        self.check_admin_calls(topics[:2])
        self.assertIn(f"{HOSTS[0]}:3181", self.command("bookie", "list", self.ledgers))
        self.assertEqual(self.command("bookie", "info", self.ledgers).count("fd00::"), 3)
        self.assertIn("ledgers", self.command("zk", "--server", self.servers, "ls", "/"))
        brokers[0].terminate()
        self.assertEqual(brokers[0].wait(START_TIMEOUT_S), 0)
        for topic in topics:
            self.assertIn(topic, self.command("consume", "--url", f"pulsar://[{HOSTS[1]}]:6660", "-s", "s", "-n", "1",
                                              topic))


class BothFamilies(OwnNetwork):
    def start_standalone(self, bind_address, *more):
        return self.start("standalone", "standalone", "--data-dir", f"{self.folder}/data", "--bind-address",
                          bind_address, *more)

    def address_seen(self, host, source, header=b""):
        with socket.create_connection((host, 6650), START_TIMEOUT_S, (source, 0)) as peer:
            topic = f"public/default/from-{peer.getsockname()[1]}"
            peer.sendall(header + CONNECT + frame(PRODUCER, f1=f"persistent://{topic}".encode(), f2=1, f3=1))
            read_command(peer, PRODUCER_SUCCESS)
            stats = json.loads(ask(f"http://127.0.0.1:8080/admin/v2/persistent/{topic}/stats"))
            return stats["publishers"][0]["address"].removeprefix("/").rsplit(":", 1)[0]

    @in_own_network
    def test_the_wildcard_serves_both_families_and_ipv4_peers_keep_their_form(self):
        self.prepare(PUBLIC)
        (self.folder / "broker.conf").write_text("haProxyProtocolEnabled=true\nclientPortAddress=0.0.0.0\n"
                                                 "listeningInterface=0.0.0.0\n"
                                                 "geminga.trustedProxyNetworks=127.0.0.1,::1\n")
        self.start_standalone("0.0.0.0", "--config", str(self.folder / "broker.conf"))
        for port in (2181, 3181, 6650, 8080):
            for host in ("127.0.0.1", "::1"):
                self.assertTrue(is_open(host, port), (host, port))
        self.assertEqual(self.address_seen("127.0.0.1", "127.0.0.2"), "127.0.0.2")
        header = b"PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n"
        self.assertEqual(self.address_seen("::1", "::1", header), "192.0.2.1")
        self.assertEqual(self.address_seen("::1", PUBLIC), f"[{PUBLIC}]")

    @in_own_network
    def test_the_wildcard_works_where_ipv6_is_turned_off(self):
        self.prepare(PUBLIC)
        Path("/proc/sys/net/ipv6/conf/all/disable_ipv6").write_text("1", encoding="ascii")
        self.start_standalone("0.0.0.0")
        self.assertEqual(self.address_seen("127.0.0.1", "127.0.0.1"), "127.0.0.1")

    @in_own_network
    def test_a_standalone_takes_the_ipv6_wildcard(self):
        self.prepare(PUBLIC)
        self.start_standalone("::")
        self.assertIn("broker=[::1]:6650 ", self.log("standalone"))
        self.command("produce", "--url", "pulsar://[::1]", "-m", "over IPv6", "six")
        stats = json.loads(ask("http://[::1]:8080/admin/v2/persistent/public/default/six/stats"))
        self.assertEqual(stats["msgInCounter"], 1)


if __name__ == "__main__":
    unittest.main()
