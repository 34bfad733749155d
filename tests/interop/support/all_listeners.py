"""A standalone with the listeners of all protocols, for the clients of protocol_clients.py.

    with AllListeners(teams.TOKENS, token=token({"sub": "root"})) as server:    # both arguments are optional
        server.open_topic("public/default/orders")
"""

import json
import urllib.request

from tests.interop.support.brokers import Redirects
from tests.interop.support.kafka_servers import QUICK
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.protocol_clients import AmqpClient
from tests.interop.support.servers import START_TIMEOUT_S, free_ports


class AllListeners(ListenerStandalone):
    """`token` is a superuser's. A port of MQTT or RocketMQ serves one namespace, so each of `namespaces` gets one."""

    def __init__(self, config=(), name="standalone", token=None, namespaces=("public/default",)):
        self.kafka_port, self.amqp_port, self.nng_port, self.bookie_port = free_ports(4)
        self.mqtt_ports, self.rocketmq_ports = (dict(zip(namespaces, free_ports(len(namespaces)))) for _ in range(2))
        self.token, self.mqtt_rules = token, {namespace: [] for namespace in namespaces}
        mqtt_urls, rocketmq_urls = (
            ",".join(f"{scheme}://127.0.0.1:{port}/{namespace}" for namespace, port in ports.items())
            for scheme, ports in (("mqtt", self.mqtt_ports), ("rocketmq", self.rocketmq_ports)))
        super().__init__(name, [f"kafkaListeners={'SASL_' if token else ''}PLAINTEXT://127.0.0.1:{self.kafka_port}",
                                f"mqttListeners={mqtt_urls}", f"amqpListeners=amqp://127.0.0.1:{self.amqp_port}",
                                f"rocketmqListeners={rocketmq_urls}",
                                f"geminga.nngUrl=tcp://127.0.0.1:{self.nng_port}", *QUICK, *config])

    def command(self):
        words = super().command()
        words[words.index("--bookie-port") + 1] = str(self.bookie_port)
        return words

    def ask(self, method, path, body=None):
        """A path without a leading slash is below /admin/v2."""
        headers = {"Content-Type": "application/json"}
        if self.token:
            headers["Authorization"] = f"Bearer {self.token}"
        request = urllib.request.Request(self.http + (path if path.startswith("/") else f"/admin/v2/{path}"),
                                         None if body is None else json.dumps(body).encode(), headers, method=method)
        with urllib.request.build_opener(Redirects).open(request, timeout=START_TIMEOUT_S) as answer:
            return json.loads(answer.read() or "null")

    def open_topic(self, topic):
        """Creates TENANT/NAMESPACE/NAME, and leads MQTT's topics NAME/# and AMQP's exchange and queue NAME to it.
        MQTT gets a message with any other key as NAME. Rules hold at once only before a namespace's first device."""
        namespace, name = topic.rsplit("/", 1)
        self.ask("PUT", f"persistent/{topic}")
        self.mqtt_rules[namespace] += [{"filter": name, "topic": name, "direction": "from-pulsar", "name": name},
                                       {"filter": f"{name}/#", "topic": name}]
        self.ask("PUT", f"/admin/v3/mqtt/{namespace}/rules", self.mqtt_rules[namespace])
        with AmqpClient(self, topic, self.token) as client:
            client.declare_route()


class RunningListeners:
    """The same interface for a broker that something else has started. Its ports are on 127.0.0.1."""

    ask, open_topic = AllListeners.ask, AllListeners.open_topic

    def __init__(self, pulsar=6650, http=8080, kafka=9092, mqtt=1883, amqp=5672):
        self.url, self.http = f"pulsar://127.0.0.1:{pulsar}", f"http://127.0.0.1:{http}"
        self.kafka_port, self.amqp_port, self.mqtt_ports = kafka, amqp, {"public/default": mqtt}
        self.token, self.mqtt_rules = None, {"public/default": []}
