"""Servers with an MQTT listener on loopback. All are context managers, and keep their ports over restarts.

    with MqttStandalone(["key=value"]) as server:    # lines of broker.conf
        server.connect("device-1", version=4); server.mqtt_port; pulsar.Client(server.url); server.restart()

Tests that derive from MqttCase ask Mosquitto instead of Geminga if $MQTT_SERVER is mosquitto.
"""

import contextlib
import getpass
import os
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.listener_servers import ONE_COPY, ListenerBrokers, ListenerStandalone
from tests.interop.support.mqtt_wire import Client, Connection, Refused, unique
from tests.interop.support.registries import conda_forge
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, wait_until

UNAVAILABLE = (0x03, 0x88, 0x89)  # codes of CONNACK after which a device tries again
ASKS_MOSQUITTO = os.environ.get("MQTT_SERVER") == "mosquitto"


def connect_patiently(port, client_id=None, **options):
    """A Client. It tries again while the server says that it is unavailable, as it may after a start."""
    def attempt():
        try:
            return Client(port, client_id, **options)
        except Refused as refusal:
            if refusal.code not in UNAVAILABLE:
                raise
            return None
    return wait_until("the server is available", attempt)


class MqttServer:
    mqtt_port: int

    def connect(self, client_id=None, **options):
        return connect_patiently(self.mqtt_port, client_id, **options)


class MqttStandalone(MqttServer, ListenerStandalone):
    """`geminga standalone`. With `listens` false, the next start has no --mqtt-port. `flags` are added."""

    def __init__(self, config=(), name="standalone", listens=True, flags=()):
        super().__init__(name, config)
        self.mqtt_port, = free_ports(1)
        self.listens, self.flags = listens, flags

    def command(self):
        return [*super().command(), *self.flags, *(("--mqtt-port", str(self.mqtt_port)) if self.listens else ())]


class MqttBroker(MqttServer, Broker):
    def __init__(self, cluster, config=(), balances=False):
        self.mqtt_port, = free_ports(1)
        super().__init__(cluster, Address(), [f"mqttListeners=mqtt://127.0.0.1:{self.mqtt_port}", *config], balances)


class MqttBrokers(ListenerBrokers):
    """Brokers on one bookie and one metadata server. Each of `brokers` is an MqttBroker."""

    def __init__(self, count, config=(), balances=False):
        cluster = Cluster(1)
        super().__init__(cluster, [MqttBroker(cluster, [*ONE_COPY, *config], balances) for _ in range(count)])
        self.mqtt_ports = [broker.mqtt_port for broker in self.brokers]


def mosquitto_program(name):
    """From conda-forge, because Debian's package starts a daemon."""
    return str(next(conda_forge("mosquitto", "mosquitto=2").glob(f"*bin/{name}")))


class OtherServer(MqttServer):
    """A process of another project. A subclass has command()."""

    def __init__(self, parent=None):
        self.own = tempfile.TemporaryDirectory(prefix="mqtt-", dir=parent)
        self.folder, self.process, self.environment = Path(self.own.name), None, {}
        self.mqtt_port, = free_ports(1)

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
        with contextlib.suppress(ConnectionError), Client(self.mqtt_port, version=4):
            return True
        return False

    def whole_log(self):
        return (self.folder / "log").read_text(errors="replace")

    def end(self, number):
        if self.process:
            self.process.send_signal(number)
            self.process.wait(START_TIMEOUT_S)
            self.process = None


class Mosquitto(OtherServer):
    def __init__(self, config=(), parent=None):
        """config: lines of mosquitto.conf."""
        super().__init__(parent)
        lines = [f"user {getpass.getuser()}", "allow_anonymous true", "set_tcp_nodelay true", "max_queued_messages 0",
                 f"listener {self.mqtt_port} 127.0.0.1", *config]
        (self.folder / "mosquitto.conf").write_text("".join(f"{line}\n" for line in lines))

    def command(self):
        return [mosquitto_program("mosquitto"), "-c", str(self.folder / "mosquitto.conf")]


class MqttCase(unittest.TestCase):
    """The tests of a class share one server. Each has a topic of its own, and its clients are closed after it."""

    config: tuple = ()  # lines of broker.conf
    version = 5

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Mosquitto() if ASKS_MOSQUITTO else MqttStandalone(cls.config))

    def setUp(self):
        self.topic = unique()

    def connect(self, client_id=None, **options):
        return self.enterContext(self.server.connect(client_id, **{"version": self.version} | options))

    def resume(self, client_id=None, **options):
        """Connects with a session that outlives the connection."""
        return self.connect(client_id, **{"clean": False, "session_expiry": 3600} | options)

    def dial(self):
        """A connection that has not sent CONNECT."""
        return self.enterContext(Connection(self.server.mqtt_port, self.version))
