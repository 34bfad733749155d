"""Three machines as `geminga init --hosts` sets them up, on loopback addresses and the usual ports. A test that starts
them runs @in_own_network."""

import contextlib
import subprocess
import tempfile
from pathlib import Path

from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until

HOSTS = ("127.0.0.1", "127.0.0.2", "127.0.0.3")
FILES = {"meta": "zoo.cfg", "bookie": "bookkeeper.conf", "broker": "broker.conf"}


def geminga(*words):
    return subprocess.run([program(), *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=2 * START_TIMEOUT_S, check=False)


class HostCluster(contextlib.ExitStack):
    """`counts` says on how many of the first hosts a kind of server runs, if not on all."""

    def __init__(self, hosts=HOSTS, **counts):
        super().__init__()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.hosts, self.processes = hosts, {}
        self.servers = [(host, server) for server in FILES for host in hosts[:counts.get(server)]]

    def start(self, *flags, settings=()):
        """`flags` go to `geminga init`, and `settings` are further lines of broker.conf."""
        for host in self.hosts:
            done = geminga("init", "--hosts", ",".join(self.hosts), "--host", host, "--all-protocols",
                           "--config-dir", self.folder / host, "--data-dir", self.folder / host / "data", *flags)
            assert done.returncode == 0, done.stderr
            with open(self.folder / host / FILES["broker"], "a") as file:
                file.writelines(f"{line}\n" for line in settings)
        self.launch_all()
        wait_until("the metadata service has a leader", lambda: self._is_ready(self.hosts[0], "meta"))
        done = geminga("init", "--if-missing", "--config", self.folder / self.hosts[0] / FILES["bookie"],
                       f"--timeout={START_TIMEOUT_S}s")
        assert done.returncode == 0, done.stderr
        self.wait_ready()

    def launch_all(self):
        for host, server in self.servers:
            self._launch(host, server)

    def wait_ready(self):
        for host, server in self.servers:
            wait_until(f"{server} on {host} is ready", lambda host=host, server=server: self._is_ready(host, server))

    def log(self, host, server):
        return (self.folder / host / f"{server}.log").read_text(errors="replace")

    def _launch(self, host, server):
        with open(self.folder / host / f"{server}.log", "wb") as log:
            process = subprocess.Popen([program(), server, "--config", self.folder / host / FILES[server]],
                                       stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)
        self.processes[host, server] = self.enter_context(process)
        self.callback(process.kill)

    def _is_ready(self, host, server):
        log = self.log(host, server)
        assert self.processes[host, server].poll() is None, log
        return f"geminga {server} is ready" in log

    def restart(self, host, server):
        self.processes[host, server].terminate()
        self.processes[host, server].wait(START_TIMEOUT_S)
        self._launch(host, server)
        wait_until(f"{server} on {host} is ready", lambda: self._is_ready(host, server))

    def kill(self, host):
        for server in FILES:
            self.processes[host, server].kill()
