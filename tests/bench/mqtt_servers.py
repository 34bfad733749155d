"""The servers of ./bench mqtt. Each is one node with one copy of its data, and listens on loopback only."""

import os
import subprocess

from tests.bench import bench_nats
from tests.interop.support.mqtt_processes import Mosquitto, MqttProcess
from tests.interop.support.registries import conda_forge
from tests.interop.support.servers import free_ports, program


class Geminga(MqttProcess):
    def command(self):
        return [os.path.abspath(program()), "standalone", "--data-dir=data", "--bind-address=127.0.0.1",
                f"--mqtt-port={self.mqtt_port}", *(f"--{name}-port=0" for name in ("broker", "http", "meta", "bookie"))]


class Nats(MqttProcess):
    def command(self):
        (self.folder / "nats.conf").write_text(f"""
            server_name: bench
            listen: "127.0.0.1:{free_ports(1)[0]}"
            jetstream {{ store_dir: data, sync_interval: always }}
            mqtt {{ listen: "127.0.0.1:{self.mqtt_port}", js_api_timeout: "60s" }}\n""")
        return [bench_nats.programs() / "nats-server", "-c", "nats.conf"]


class RabbitMq(MqttProcess):
    """Persistent sessions get quorum queues. Erlang's port mapper is a child of ours, so that no daemon stays."""

    mapper = None

    def command(self):
        prefix = conda_forge("rabbitmq", "rabbitmq-server=4.2")
        mapper_port, node_port = free_ports(2)
        (self.folder / "enabled_plugins").write_text("[rabbitmq_mqtt].\n")
        (self.folder / "rabbitmq.conf").write_text("".join(f"{line}\n" for line in (
            "listeners.tcp = none", f"mqtt.listeners.tcp.1 = 127.0.0.1:{self.mqtt_port}",
            "mqtt.durable_queue_type = quorum", "mqtt.tcp_listen_options.backlog = 4096",
            "mqtt.tcp_listen_options.nodelay = true", "mqtt.prefetch = 32",
            "distribution.listener.interface = 127.0.0.1", "log.console.level = warning")))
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


def mosquitto(parent):
    """Its default, Nagle's algorithm, joins small packets and so gives it the higher rate."""
    return Mosquitto(["set_tcp_nodelay false", "max_inflight_messages 32", "connection_messages false"], parent)


SERVERS = {"Geminga": Geminga, "NATS": Nats, "RabbitMQ": RabbitMq, "Mosquitto": mosquitto}
