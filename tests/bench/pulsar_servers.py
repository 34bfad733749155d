"""The two servers that ./bench pulsar and ./bench transactions compare. Each keeps its ports and its data when it
starts again. `settings` are keys and values of standalone.conf.
"""

import os
import re
import shutil
import signal
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

from tests.bench.compare import QUIET_S, cpu_s, wait_quiet
from tests.interop.support import registries
from tests.interop.support.servers import free_ports, maven_command, program

VERSION = "4.0.8"  # of Pulsar 4.0, the release that Geminga replaces
NEWEST = "5.0.2"  # the release that the benchmarks compare with
MAVEN = "https://repo.maven.apache.org/maven2/org/apache/pulsar"
START_S = 600  # needs 20 s on an idle machine


def apache_pulsar():
    """Returns the folder of Apache's distribution, which is downloaded once."""
    name = f"pulsar-server-distribution-{VERSION}-bin.tar.gz"

    def make(folder):
        registries.fetch("curl", "-fsSL", "-o", str(folder / name),
                         f"{MAVEN}/pulsar-server-distribution/{VERSION}/{name}")
        subprocess.run(["tar", "-xzf", name, "--strip-components=1"], cwd=folder, check=True)
        (folder / name).unlink()
    return registries.kept(f"pulsar-{VERSION}", VERSION, make)


def newest_pulsar():
    """Returns a folder like a distribution, with the jars of pom.xml. Only the jars of that release come from Maven
    Central, so scripts and configuration files are those of apache_pulsar(), and newer keys have their defaults."""
    pom = Path(__file__).with_name("pom.xml")

    def make(folder):
        registries.fetch(*maven_command(pom, folder / "lib", f"-Dpulsar.version={NEWEST}"))
        for name in ("bin", "conf"):
            shutil.copytree(apache_pulsar() / name, folder / name)
    return registries.kept(f"pulsar-jars-{NEWEST}", VERSION + pom.read_text(), make)


def add_apache_option(parser):
    parser.add_argument("--apache", type=Path, metavar="DIRECTORY",
                        help=f"an unpacked distribution of Apache Pulsar; by default {NEWEST} is downloaded")


def compared_pulsar(options):
    home = (options.apache or newest_pulsar()).resolve()
    print(f"Apache Pulsar is {home}", flush=True)
    return home


class Server:
    """A server whose `process` is the one that does the work, `url` for clients and `admin` for its REST API."""

    def tls_settings(self, certificates):
        """Returns the settings for a port with TLS, and sets `tls_flags`, with which `geminga perf` uses it."""
        if not certificates:
            return {}
        port, = free_ports(1)
        self.tls_flags = ("--service-url", f"pulsar+ssl://127.0.0.1:{port}",
                          "--tls-trust-certs-file-path", certificates.path("ca.pem"))
        return {"brokerServicePortTls": port, "tlsCertificateFilePath": certificates.path("server.pem"),
                "tlsKeyFilePath": certificates.path("server.key")}

    def cpu_s(self):
        return cpu_s(self.process)

    def restart_after_kill(self):
        self.process.kill()
        self.process.wait()
        self.start()

    def end(self):
        self.process.send_signal(signal.SIGCONT)
        self.process.terminate()
        try:
            self.process.wait(60)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()


class Geminga(Server):
    name = "geminga"

    def __init__(self, folder, settings=None, certificates=None, command=None):
        """`command`: the words that stand in the place of the program."""
        self.folder, self.command = folder, command or [program()]
        settings = self.tls_settings(certificates) | (settings or {})
        lines = [f"{key}={value}\n" for key, value in settings.items()]
        (folder / "standalone.conf").write_text("".join(lines), encoding="utf-8")
        self.ports = dict(zip(("broker", "http", "meta", "bookie"), free_ports(4)))
        self.url = f"pulsar://127.0.0.1:{self.ports['broker']}"
        self.admin = f"http://127.0.0.1:{self.ports['http']}/admin/v2"
        self.start()
        if "is ready" not in self.process.stdout.readline():
            raise RuntimeError(f"geminga did not start:\n{(folder / 'log').read_text()[-2000:]}")

    def start(self):
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(
                [*self.command, "standalone", "--data-dir", str(self.folder / "data"),
                 "--config", str(self.folder / "standalone.conf"),
                 *(f"--{name}-port={port}" for name, port in self.ports.items())],
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, text=True)


class Pulsar(Server):
    name = "Pulsar"

    def __init__(self, folder, home, settings=None, certificates=None):
        settings = self.tls_settings(certificates) | (settings or {})
        broker, http, self.bookie = free_ports(3)
        self.folder, self.home = folder, home
        self.url = f"pulsar://127.0.0.1:{broker}"
        self.admin = f"http://127.0.0.1:{http}/admin/v2"
        text = (home / "conf/standalone.conf").read_text(encoding="utf-8")
        for key, value in {"brokerServicePort": broker, "webServicePort": http, "bookiePort": self.bookie,
                           "bindAddress": "127.0.0.1", "advertisedAddress": "127.0.0.1", "listeningInterface": "lo",
                           "journalSyncData": "true", **settings}.items():
            text, found = re.subn(rf"^#? ?{key}=.*$", f"{key}={value}", text, flags=re.MULTILINE)
            text += "" if found else f"\n{key}={value}\n"
        (folder / "standalone.conf").write_text(text, encoding="utf-8")
        (folder / "logs").mkdir()
        self.start()
        self.wait_ready()

    def start(self):
        folder = self.folder
        env = os.environ | {"PULSAR_STANDALONE_CONF": str(folder / "standalone.conf"),
                            "PULSAR_LOG_DIR": str(folder / "logs")}
        with open(folder / "log", "ab") as log:
            self.process = subprocess.Popen(
                [self.home / "bin/pulsar", "standalone", "--no-functions-worker", "--no-stream-storage",
                 "--metadata-dir", folder / "metadata", "--bookkeeper-dir", folder / "bookkeeper",
                 "--bookkeeper-port", str(self.bookie)],
                cwd=folder, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def wait_ready(self):
        until = time.monotonic() + START_S
        while time.monotonic() < until and self.process.poll() is None:
            try:
                with urllib.request.urlopen(f"{self.admin}/namespaces/public/default", timeout=5):
                    return
            except (urllib.error.URLError, OSError):
                time.sleep(0.5)
        self.end()
        raise RuntimeError(f"Apache Pulsar did not start:\n{(self.folder / 'log').read_text(errors='replace')[-2000:]}")


def each_alone(servers, quiet_s=QUIET_S, is_reversed=False):
    """Yields Geminga and Pulsar, each when the disk is quiet. Apache's process is stopped while it is not the one."""
    theirs = servers[1]
    for server in reversed(servers) if is_reversed else servers:
        theirs.process.send_signal(signal.SIGCONT if server is theirs else signal.SIGSTOP)
        wait_quiet(quiet_s)
        yield server
    theirs.process.send_signal(signal.SIGCONT)
