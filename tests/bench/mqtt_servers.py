"""The servers of ./bench mqtt. Each is one node with one copy of its data, and listens on loopback only."""

from tests.bench import bench_nats
from tests.interop.support.mqtt_processes import Mosquitto, MqttProcess
from tests.interop.support.processes import RabbitMqProcess, standalone_command
from tests.interop.support.servers import free_ports


class Geminga(MqttProcess):
    def command(self):
        return standalone_command(f"--mqtt-port={self.mqtt_port}")


class Nats(MqttProcess):
    def command(self):
        (self.folder / "nats.conf").write_text(f"""
            server_name: bench
            listen: "127.0.0.1:{free_ports(1)[0]}"
            jetstream {{ store_dir: data, sync_interval: always }}
            mqtt {{ listen: "127.0.0.1:{self.mqtt_port}", js_api_timeout: "60s" }}\n""")
        return [bench_nats.programs() / "nats-server", "-c", "nats.conf"]


class RabbitMq(MqttProcess, RabbitMqProcess):
    """Persistent sessions get quorum queues."""

    plugins = "rabbitmq_mqtt"

    def config(self):
        return ["listeners.tcp = none", f"mqtt.listeners.tcp.1 = 127.0.0.1:{self.mqtt_port}",
                "mqtt.durable_queue_type = quorum", "mqtt.tcp_listen_options.backlog = 4096",
                "mqtt.tcp_listen_options.nodelay = true", "mqtt.prefetch = 32"]


def mosquitto(parent):
    """Its default, Nagle's algorithm, joins small packets and so gives it the higher rate."""
    return Mosquitto(["set_tcp_nodelay false", "max_inflight_messages 32", "connection_messages false"], parent)


SERVERS = {"Geminga": Geminga, "NATS": Nats, "RabbitMQ": RabbitMq, "Mosquitto": mosquitto}
