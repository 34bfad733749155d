"""Any server as a process with a folder of its own, and RabbitMQ. Needs only Python's own modules."""

import contextlib
import os
import signal
import subprocess
import tempfile
from pathlib import Path

from tests.interop.support.registries import conda_forge
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program, wait_until


class ServerProcess:
    """A context manager. A subclass has command(), and probe(), which returns a connected client."""

    def __init__(self, parent=None):
        self.own = tempfile.TemporaryDirectory(prefix="server-", dir=parent)
        self.folder, self.process, self.environment = Path(self.own.name), None, {}

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.end(signal.SIGKILL)
        self.own.cleanup()

    def start(self):
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=log, cwd=self.folder,
                                            stderr=subprocess.STDOUT, env=os.environ | self.environment)
        wait_until("the server accepts a client", self.serves)

    def serves(self):
        if self.process.poll() is not None:
            raise RuntimeError(f"the server ended with {self.process.returncode}:\n{self.whole_log()[-4000:]}")
        with contextlib.suppress(ConnectionError), self.probe():
            return True
        return False

    def whole_log(self):
        return (self.folder / "log").read_text(errors="replace")

    def end(self, number):
        if self.process:
            self.process.send_signal(number)
            self.process.wait(START_TIMEOUT_S)
            self.process = None


class RabbitMqProcess(ServerProcess):
    """A subclass has `plugins` and config(). Erlang's port mapper is a child of ours, so that no daemon stays."""

    mapper = None

    @staticmethod
    def install():
        return conda_forge("rabbitmq", "rabbitmq-server=4.2")

    def command(self):
        prefix = self.install()
        mapper_port, node_port = free_ports(2)
        (self.folder / "enabled_plugins").write_text(f"[{self.plugins}].\n")
        (self.folder / "rabbitmq.conf").write_text("".join(f"{line}\n" for line in (
            *self.config(), "distribution.listener.interface = 127.0.0.1", "log.console.level = warning")))
        self.environment = {
            "PATH": f"{prefix}/bin:{os.environ['PATH']}", "HOME": str(self.folder),
            "ERL_EPMD_ADDRESS": "127.0.0.1", "ERL_EPMD_PORT": str(mapper_port),
            "ERL_FLAGS": "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
            "RABBITMQ_NODENAME": "bench@localhost", "RABBITMQ_DIST_PORT": str(node_port), "RABBITMQ_LOGS": "-",
            "RUNNING_UNDER_SYSTEMD": "true",  # the start script then becomes the server
            **{f"RABBITMQ_{key}": str(self.folder / name) for key, name in (
                ("CONFIG_FILE", "rabbitmq.conf"), ("ENABLED_PLUGINS_FILE", "enabled_plugins"),
                ("MNESIA_BASE", "data"), ("LOG_BASE", "logs"))}}
        self.mapper = subprocess.Popen([prefix / "bin/epmd"], env=self.environment, stdin=subprocess.DEVNULL)
        return [prefix / "lib/rabbitmq/sbin/rabbitmq-server"]

    def end(self, number):
        super().end(number)
        if self.mapper:
            self.mapper.kill()
            self.mapper.wait()


def standalone_command(*flags):
    """`geminga standalone` with its defaults, for a ServerProcess."""
    return [os.path.abspath(program()), "standalone", "--data-dir=data", "--bind-address=127.0.0.1", *flags,
            *(f"--{name}-port=0" for name in ("broker", "http", "meta", "bookie"))]
