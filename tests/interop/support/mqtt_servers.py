"""Servers with an MQTT listener on loopback. All are context managers, and keep their ports over restarts.

    with MqttStandalone(["key=value"]) as server:    # lines of broker.conf
        server.connect("device-1", version=4); server.mqtt_port; pulsar.Client(server.url); server.restart()

Tests that derive from MqttCase ask Mosquitto instead of Geminga if $MQTT_SERVER is mosquitto. If it is
cluster, those without a `config` ask three brokers in turn.
"""

import itertools
import os
import unittest

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.listener_servers import ONE_COPY, ListenerBrokers, ListenerStandalone
from tests.interop.support.mqtt_processes import Mosquitto, MqttServer
from tests.interop.support.mqtt_processes import connect_patiently as connect_patiently
from tests.interop.support.mqtt_wire import Connection, unique
from tests.interop.support.servers import free_ports

ASKS_MOSQUITTO = os.environ.get("MQTT_SERVER") == "mosquitto"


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


class MqttBrokers(MqttServer, ListenerBrokers):
    """Brokers on one bookie and one metadata server. Each of `brokers` is an MqttBroker."""

    def __init__(self, count, config=(), balances=False):
        cluster = Cluster(1)
        super().__init__(cluster, [MqttBroker(cluster, [*ONE_COPY, *config], balances) for _ in range(count)])
        self.mqtt_ports = [broker.mqtt_port for broker in self.brokers]
        self.turns = itertools.cycle(self.mqtt_ports)

    @property
    def mqtt_port(self):
        """That of each broker in turn."""
        return next(self.turns)


def mosquitto_differs(how):
    return unittest.skipIf(ASKS_MOSQUITTO, f"Mosquitto differs: {how}")


class MqttCase(unittest.TestCase):
    """The tests of a class share one server. Each has a topic of its own, and its clients are closed after it."""

    config: tuple = ()  # lines of broker.conf
    version = 5

    @classmethod
    def setUpClass(cls):
        if os.environ.get("MQTT_SERVER") == "cluster" and not cls.config:
            cls.server = cls.enterClassContext(MqttBrokers(3))
        else:
            cls.server = cls.enterClassContext(Mosquitto() if ASKS_MOSQUITTO else MqttStandalone(cls.config))

    def setUp(self):
        self.topic = unique()

    def connect(self, client_id=None, **options):
        return self.enterContext(self.server.connect(client_id, **{"version": self.version} | options))

    def resume(self, client_id=None, **options):
        """Connects with a session that outlives the connection."""
        return self.connect(client_id, **{"clean": False, "session_expiry": 3600} | options)

    def subscriber(self, topic_filter, qos=1, **options):
        client = self.connect(**options)
        self.assertEqual(client.subscribe(topic_filter, qos), qos)
        return client

    def dial(self):
        """A connection that has not sent CONNECT."""
        return self.enterContext(Connection(self.server.mqtt_port, self.version))
