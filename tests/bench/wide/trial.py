"""One measurement: a new standalone, payloads, and the clock. A load is a function of a Trial and a size."""

import contextlib
import functools
import json
import random
import resource
import signal
import socket
import string
import subprocess
import time
import urllib.request
from pathlib import Path

from tests.bench.compare import cpu_s
from tests.interop.support.amqp_processes import AmqpServer
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.servers import free_ports, program

SPACE = "persistent/public/default"
PATIENCE_S = 120
EVENTS = 5000
CALLS = 10
# The server is quiet when it takes less CPU time than QUIET_S within STEP_S.
STEP_S, QUIET_S, STEPS_MAX = 0.04, 0.001, 50


@functools.cache
def events_of(seed):
    """JSON documents of about 500 bytes, which compress about as well as real events."""
    chance = random.Random(seed)
    words = ["".join(chance.choices(string.ascii_lowercase, k=chance.randint(2, 10))) for _ in range(3000)]
    length = chance.randint(45, 70)
    return [json.dumps({"id": chance.randbytes(12).hex(), "price": chance.randrange(10 ** 6) / 100,
                        "note": " ".join(chance.choices(words, k=length + chance.randint(-20, 20)))}).encode()
            for _ in range(EVENTS)]


@contextlib.contextmanager
def corked(connection):
    """Sends small writes together. Python is so slow that each would wake the server and get a sync of its own."""
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    yield
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)


class Server(AmqpServer, ListenerStandalone):
    def __init__(self, name="standalone"):
        self.kafka_port, self.mqtt_port, self.amqp_port, self.management_port, self.rocketmq_port, \
            self.registry_port, self.nng_port = free_ports(7)
        super().__init__(name, ["groupInitialRebalanceDelayMs=1000", "forceDeleteNamespaceAllowed=true"])

    def command(self):
        return [*super().command(), f"--kafka-port={self.kafka_port}", f"--mqtt-port={self.mqtt_port}",
                f"--amqp-port={self.amqp_port}", f"--amqp-management-port={self.management_port}",
                f"--rocketmq-port={self.rocketmq_port}", f"--schema-registry-port={self.registry_port}",
                f"--nng-url=tcp://127.0.0.1:{self.nng_port}"]


class Trial(contextlib.ExitStack):
    """Closes the clients that are given to it, and then the server."""

    def __init__(self, seed):
        super().__init__()
        self.chance, self.events = random.Random(seed), events_of(seed)
        self.server = self.enter_context(Server())
        self.folder, self.ask = Path(self.server.folder.name), self.server.ask

    def payloads(self, count):
        return self.chance.choices(self.events, k=count)

    def documents(self, size):
        """Some JSON arrays of `size` bytes."""
        return [(b"[" + b",".join(self.payloads(size // 200 + 1)))[:size - 1] + b"]" for _ in range(50)]

    def write(self, name, lines):
        (self.folder / name).write_bytes(b"\n".join(lines) + b"\n")
        return self.folder / name

    def run(self, *words, url=None, statuses=(0,)):
        """Runs a command of geminga, by default with Pulsar's port, and returns its output."""
        done = subprocess.run([program(), *map(str, words), *(url or ("--url", self.server.url))], check=False,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE_S)
        assert done.returncode in statuses, (words, done.stdout[-1000:], done.stderr[-1000:])
        return done.stdout

    def manage(self, *words, **options):
        return self.run(*words, url=("--url", self.server.http), **options)

    def get(self, path):
        with urllib.request.urlopen(self.server.http + path, timeout=PATIENCE_S) as answer:
            return answer.read()

    def keep(self, topic="t"):
        """Creates the topic with the subscription `s`, which keeps its messages."""
        self.ask("PUT", f"{SPACE}/{topic}/subscription/s")

    def stats(self, topic="t"):
        return self.ask("GET", f"{SPACE}/{topic}/stats")

    def empty_caches(self):
        """Restarts the server and loads its topics. Otherwise only a large backlog would be read from its files."""
        self.server.restart(signal.SIGTERM)
        for name in self.ask("GET", SPACE):
            self.stats(name.rsplit("/", 1)[1])

    def wait_quiet(self):
        """Returns the server's CPU time at the start of the first quiet step."""
        for _ in range(STEPS_MAX):
            before = cpu_s(self.server.process)
            time.sleep(STEP_S)
            if cpu_s(self.server.process) - before < QUIET_S:
                break
        return before

    @contextlib.contextmanager
    def measured(self, units, with_commands=False):
        def commands_s():
            return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) if with_commands else 0
        self.wait_quiet()
        before = cpu_s(self.server.process) + commands_s()
        yield
        self.cost_us = (self.wait_quiet() + commands_s() - before) * 1e6 / units

    def repeat(self, call, units=1, calls=CALLS):
        """Measures a call that changes nothing, after a first one. It must return whether its answer is right."""
        assert call()
        with self.measured(calls * units):
            assert all(call() for _ in range(calls))
