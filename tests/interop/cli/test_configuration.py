"""Configuration files of Apache's distributions, the reference of all keys, and how servers stop.

Apache's files come from Maven Central and are kept below build/interop. Without them their tests are skipped.
"""

import re
import signal
import subprocess
import tempfile
import time
import unittest
import zipfile
from pathlib import Path

from tests.interop.support import registries
from tests.interop.support.bookies import Cluster
from tests.interop.support.own_network import in_own_network
from tests.interop.support.servers import ROOT, free_ports, program, wait_until

MAVEN = "https://repo.maven.apache.org/maven2/org/apache/pulsar"
VERSIONS = ("4.0.4", "4.0.8")  # versions whose configuration files are tested
CLASSES = ("4.2.4", "5.0.2")  # versions whose keys are read from the broker's classes
STOP_S = 45


def apache_files(version):
    """Returns the folder with broker.conf and the other configuration files of this version."""
    name = f"pulsar-server-distribution-{version}-bin.tar.gz"

    def make(folder):
        registries.fetch("curl", "-fsSL", "-o", str(folder / name),
                         f"{MAVEN}/pulsar-server-distribution/{version}/{name}")
        subprocess.run(["tar", "-xzf", name, "--wildcards", "--strip-components=2", "*/conf/*.conf"],
                       cwd=folder, check=True)
        (folder / name).unlink()
    return registries.kept(f"pulsar-conf-{version}", version, make)


def apache_keys(version):
    """Returns every key of a broker of this version, with a capital first letter. The keys are the setters of its
    class."""
    name = f"pulsar-broker-common-{version}.jar"

    def make(folder):
        registries.fetch("curl", "-fsSL", "-o", str(folder / name),
                         f"{MAVEN}/pulsar-broker-common/{version}/{name}")
    folder = registries.kept(f"pulsar-keys-{version}", version, make)
    with zipfile.ZipFile(folder / name) as jar:
        code = jar.read("org/apache/pulsar/broker/ServiceConfiguration.class").decode("latin-1")
    # A key `bindAddress` has a method setBindAddress, `isRunningStandalone` has setRunningStandalone.
    return set(re.findall(r"(?<![A-Za-z])set([A-Z]\w+)", code)) - {"Properties"}


def reference(*pages):
    return subprocess.run([program(), "config", "reference", *pages], check=True,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True).stdout


class Reference(unittest.TestCase):
    def test_configuration_page_in_docs_is_up_to_date(self):
        page = (ROOT / "docs/configuration.md").read_text(encoding="utf-8")
        self.assertEqual(page, reference(), "stale: build/geminga config reference >docs/configuration.md")

    def test_the_maximum_of_partitions_names_its_cap(self):
        row, = re.findall(r"^\| `maxNumPartitionsPerPartitionedTopic` .*", reference("broker"), re.M)
        self.assertIn("100,000", row)
        self.assertNotIn("no limit", row)

    def test_reference_has_every_key_of_later_brokers(self):
        names = re.findall(r"(?:^\| |Also called |Formerly )`(?:is(?=[A-Z]))?(\w+)`", reference("broker"), re.M)
        rows = {name[0].upper() + name[1:] for name in names}
        for version in CLASSES:
            with self.subTest(version):
                keys = apache_keys(version)
                self.assertGreater(len(keys), 400)
                self.assertEqual(sorted(keys - rows), [])


class Checking(unittest.TestCase):
    def check(self, kind, text):
        with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
            file.write(text)
            file.flush()
            return subprocess.run([program(), "config", "check", kind, file.name], env={},
                                  stdin=subprocess.DEVNULL, capture_output=True, text=True)

    def test_check_prints_the_settings_of_a_file_without_passwords(self):
        result = self.check("broker", "clusterName=a\nbrokerServicePort=6650\nmanagedLedgerPassword=x\n"
                            "defaultRetentionSizeInMB=2G\ndefaultRetentionTimeInMinutes=-1\n"
                            "numHttpServerThreads=3\nmetadataStoreUrl=zk:127.0.0.1:1\n")
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        ports, *settings, verdict = result.stdout.splitlines()
        self.assertEqual(ports, "# Ports that need no login: brokerServicePort 6650, webServicePort 8080")
        self.assertEqual(sorted(settings), ["clusterName=a", "defaultRetentionSizeInMB=2048",
                                            "defaultRetentionTimeInMinutes=-1",
                                            "managedLedgerPassword=***", "metadataStoreUrl=zk:127.0.0.1:1"])
        self.assertEqual(verdict, "# OK: geminga broker can start with this configuration")

    def test_check_warns_of_a_retention_with_one_limit(self):
        result = self.check("standalone", "defaultRetentionTimeInMinutes=60\n")
        self.assertEqual(result.returncode, 0)
        self.assertIn("also set defaultRetentionSizeInMB", result.stderr)

    def test_check_names_the_port_of_the_schema_registry_and_needs_a_whole_namespace(self):
        text = "clusterName=a\nmetadataStoreUrl=zk:127.0.0.1:1\ngeminga.schemaRegistryPort=8081\n"
        self.assertIn("geminga.schemaRegistryPort 8081", self.check("broker", text).stdout.splitlines()[0])
        for space in "public", "public/", "a/b/c":
            result = self.check("broker", f"{text}geminga.schemaRegistryNamespace={space}\n")
            self.assertIn("must be TENANT/NAMESPACE", result.stderr)

    def test_check_warns_that_the_auditor_reads_no_sample_of_entries(self):
        warning = "only the first and the last entry"
        text = "listeningInterface=lo\njournalDirectories=j\nledgerDirectories=l\nauditorLedgerVerificationPercentage="
        self.assertIn(warning, self.check("bookie", text + "10\n").stderr)
        self.assertNotIn(warning, self.check("bookie", text + "0\n").stderr)

    def test_check_fails_for_a_file_that_a_server_would_refuse(self):
        result = self.check("standalone", "clusterName=a\nstrictAuthMethod=true\n")
        self.assertEqual(result.returncode, 1)
        self.assertIn(":2: error: strictAuthMethod=true is not supported", result.stderr)

    def test_check_does_not_ignore_a_demand_for_certificates_of_clients(self):
        self.assertEqual(self.check("standalone", "clusterName=a\ntlsClientAuthMode=OPTIONAL\n").returncode, 0)
        result = self.check("standalone", "clusterName=a\ntlsClientAuthMode=REQUIRE\n")
        self.assertEqual(result.returncode, 1)
        self.assertIn(":2: error: tlsClientAuthMode=REQUIRE is not supported", result.stderr)

    def test_autorecovery_accepts_minus_one_as_the_interval_of_a_check_that_is_off(self):
        result = subprocess.run([program(), "autorecovery", "--auditorPeriodicPlacementPolicyCheckInterval=-1",
                                 "--zkTimeout=invalid"],  # so that it does not start
                                stdin=subprocess.DEVNULL, capture_output=True, text=True)
        self.assertIn("zkTimeout=invalid", result.stderr)
        self.assertNotIn("auditorPeriodicPlacementPolicyCheckInterval", result.stderr)


class Case(unittest.TestCase):
    def setUp(self):
        own = tempfile.TemporaryDirectory(prefix="geminga-configuration-")
        self.addCleanup(own.cleanup)
        self.folder = Path(own.name)

    def start(self, command, *arguments):
        """Starts a server and returns its process once it is ready."""
        log = open(self.folder / f"{command}.log", "wb")
        self.addCleanup(log.close)
        process = subprocess.Popen([program(), command, *map(str, arguments)], stdin=subprocess.DEVNULL,
                                   stdout=subprocess.PIPE, stderr=log, text=True)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        process.line = line = process.stdout.readline()
        self.assertTrue(line.startswith(f"geminga {command} is ready "), self.log(command))
        return process

    def log(self, command):
        return (self.folder / f"{command}.log").read_text(errors="replace")

    def start_silently(self, command, *arguments):
        self.start(command, *arguments)
        said = [line for line in self.log(command).splitlines() if " config: " in line]
        self.assertEqual(said, [])


class ApacheFiles(Case):
    def test_standalone_accepts_every_line_of_standalone_conf(self):
        for version in VERSIONS:
            with self.subTest(version):
                self.start_silently(
                    "standalone", "--config", apache_files(version) / "standalone.conf", "--data-dir",
                    self.folder / version, "--http-port=0", "--meta-port=0", "--bookie-port=0",
                    "--broker-port=0", "--bind-address=127.0.0.1")

    def test_broker_and_bookie_accept_every_line_of_their_files(self):
        with Cluster(1) as cluster:
            servers = re.search(r"//(.*?)/", cluster.uri).group(1).replace(";", ",")
            for version in VERSIONS:
                with self.subTest(version):
                    files = apache_files(version)
                    self.start_silently(
                        "bookie", "--config", files / "bookkeeper.conf", "--bookiePort=0",
                        f"--zkServers={servers}", f"--journalDirectories={self.folder}/{version}/journal",
                        f"--ledgerDirectories={self.folder}/{version}/ledgers", "--allowLoopback=true",
                        "--advertisedAddress=127.0.0.1", f"--bookieId=b{version}", "--httpServerPort=0",
                        "--listeningInterface=127.0.0.1", "--httpServerHost=127.0.0.1",
                        "--prometheusStatsHttpAddress=127.0.0.1")
                    self.start_silently(
                        "broker", "--config", files / "broker.conf", "--clusterName=c",
                        f"--metadataStoreUrl=zk:{servers}", "--brokerServicePort=0",
                        "--webServicePort=0", "--bindAddress=127.0.0.1")

    def test_meta_accepts_every_line_of_zookeeper_conf(self):
        for version in VERSIONS:
            with self.subTest(version):
                port, admin, metrics = free_ports(3)
                self.start_silently(
                    "meta", "--config", apache_files(version) / "zookeeper.conf",
                    f"--dataDir={self.folder}/{version}", f"--clientPort={port}",
                    f"--admin.serverPort={admin}", f"--metricsProvider.httpPort={metrics}",
                    "--clientPortAddress=127.0.0.1", "--admin.serverAddress=127.0.0.1",
                    "--metricsProvider.httpHost=127.0.0.1")


class OpenPorts(Case):
    @in_own_network
    def test_meta_warns_about_a_client_port_on_all_addresses(self):
        port, = free_ports(1)
        process = self.start("meta", f"--dataDir={self.folder}/data", f"--clientPort={port}",
                             "--clientPortAddress=0.0.0.0", "--admin.enableServer=false")
        process.terminate()
        self.assertEqual(process.wait(STOP_S), 0)
        line, = [line for line in self.log("meta").splitlines() if "without authentication" in line]
        self.assertIn(f"clientPort {port}; set clientPortAddress", line)
        self.assertNotIn("enforce.auth", line)  # this setting would lock out brokers and bookies


class LogRotation(Case):
    def check(self, last_line, command, *arguments):
        log = self.folder / "own.log"
        with subprocess.Popen([program(), command, *arguments, "--log-file", log],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as process:
            try:
                self.assertIn("is running", process.stdout.readline())
                log.rename(self.folder / "own.log.1")
                process.send_signal(signal.SIGHUP)
                wait_until("the log file is opened again", log.exists)
                process.terminate()
                self.assertEqual(process.wait(STOP_S), 0)
                self.assertIn(last_line, log.read_text())
            finally:
                process.kill()

    def test_autorecovery_opens_its_log_file_again_after_sighup(self):
        with Cluster(1) as cluster:
            self.check("stopping signal=15", "autorecovery", f"--metadataServiceUri={cluster.uri}")

    def test_keeper_opens_its_log_file_again_after_sighup(self):
        port, = free_ports(1)  # a keeper without StatefulSets sends no request
        self.check("stopped signal=15", "keeper", f"--apiServer=127.0.0.1:{port}", "--namespace=n",
                   f"--accountDir={self.folder}")


class Stopping(Case):
    def broker(self, cluster, *arguments):
        servers = re.search(r"//(.*?)/", cluster.uri).group(1).replace(";", ",")
        return self.start("broker", "--clusterName=c", f"--metadataStoreUrl=zk:{servers}",
                          "--brokerServicePort=0", "--webServicePort=0", "--bindAddress=127.0.0.1",
                          "--managedLedgerDefaultEnsembleSize=1", "--managedLedgerDefaultWriteQuorum=1",
                          "--managedLedgerDefaultAckQuorum=1", *arguments)

    def publish(self, process, topic="t"):
        """Publishes a message, so that the broker has a topic to close when it stops."""
        broker = re.search(r"broker=(\S+)", process.line).group(1)
        subprocess.run([program(), "produce", topic, "-m", "a", "--url", f"pulsar://{broker}"], check=True,
                       stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, timeout=STOP_S)

    def test_broker_stops_without_metadata_service_and_bookies(self):
        with Cluster(1) as cluster:
            process = self.broker(cluster)
            self.publish(process)
            cluster.kill(0)
            cluster.meta.kill(0)
            process.send_signal(signal.SIGTERM)
            self.assertEqual(process.wait(STOP_S), 0)
            self.assertIn("metadata or bookies do not answer", self.log("broker"))

    def test_broker_shutdown_timeout_limits_the_time_to_stop(self):
        with Cluster(1) as cluster:
            process = self.broker(cluster, "--brokerShutdownTimeoutMs=500")
            self.publish(process)
            cluster.meta.kill(0)
            process.send_signal(signal.SIGTERM)
            self.assertEqual(process.wait(STOP_S), 0)
            self.assertIn("reason=brokerShutdownTimeoutMs", self.log("broker"))

    def test_stopping_broker_counts_the_open_topics_of_all_loops(self):
        with Cluster(1) as cluster:
            process = self.broker(cluster, "--brokerShutdownTimeoutMs=500", "--numIOThreads=3")
            for number in range(6):
                self.publish(process, f"t{number}")
            cluster.meta.kill(0)
            process.send_signal(signal.SIGTERM)
            self.assertEqual(process.wait(STOP_S), 0)
            self.assertIn("reason=brokerShutdownTimeoutMs topics=6 ", self.log("broker"))


class Unreachable(Case):
    def test_broker_names_the_metadata_service_that_does_not_answer(self):
        port, = free_ports(1)
        with open(self.folder / "broker.log", "wb") as log:
            process = subprocess.Popen(
                [program(), "broker", "--clusterName=c", f"--metadataStoreUrl=127.0.0.1:{port}",
                 "--brokerServicePort=0", "--webServicePort=0", "--bindAddress=127.0.0.1"],
                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=log)
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
            end = time.monotonic() + STOP_S
            while "does not answer" not in self.log("broker") and time.monotonic() < end:
                time.sleep(0.05)
        self.assertRegex(self.log("broker"), rf"does not answer.*127\.0\.0\.1:{port}")


if __name__ == "__main__":
    unittest.main()
