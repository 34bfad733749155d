"""The image and the compose files under containerd. Needs root; 'k8s/test/cluster install' installs the tools."""

import json
import os
import re
import shutil
import unittest
import urllib.request

from tests.interop.support.all_listeners import RunningListeners
from tests.interop.support.containers import Engine, in_own_machine, run
from tests.interop.support.protocol_clients import CLIENTS, Message
from tests.interop.support.registries import conda_forge
from tests.interop.support.servers import ROOT, START_TIMEOUT_S

TOPIC = "public/default/orders"
PROTOCOLS = ("pulsar", "kafka", "mqtt", "amqp")


def fetch(url):
    with urllib.request.urlopen(url, timeout=START_TIMEOUT_S) as answer:
        return answer.read()


class Containers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if os.geteuid() or not all(map(shutil.which, ("containerd", "runc", "iptables", "ip", "busybox"))):
            raise unittest.SkipTest("needs root, containerd, runc, iptables, ip and busybox")
        cls.compose = shutil.which("docker-compose") or conda_forge("compose", "docker-compose") / "bin/docker-compose"

    def project(self, path, **variables):
        return json.loads(run("env", *(f"{name}={value}" for name, value in variables.items()),
                              self.compose, "-f", ROOT / path, "config", "--format", "json"))

    def up(self, project):
        engine = self.enterContext(Engine(project))
        engine.prepare()
        engine.up()
        return engine

    def send_in_each_protocol(self, server):
        server.open_topic(TOPIC)
        for name in PROTOCOLS:
            with CLIENTS[name](server, TOPIC) as client:
                client.subscribe("kept" if name in ("pulsar", "mqtt") else None)
        for name in PROTOCOLS:
            with CLIENTS[name](server, TOPIC) as client:
                client.send(Message(name.encode(), b"orders/1"))

    def check_each_protocol_gets_all(self, server):
        for name in PROTOCOLS:
            with self.subTest(name), CLIENTS[name](server, TOPIC) as client:
                client.subscribe("kept" if name in ("pulsar", "mqtt") else None)
                received = [client.receive() for _ in PROTOCOLS]
                self.assertCountEqual([message and message.payload.decode() for message in received], PROTOCOLS)

    @in_own_machine
    def test_the_default_command_keeps_messages_over_a_kill(self):
        ports = [{"host_ip": "127.0.0.1", "published": port, "target": port} for port in (6650, 8080, 9092, 1883, 5672)]
        service = {"image": "geminga", "ports": ports, "volumes": [{"source": "data", "target": "/data"}]}
        engine = self.up({"services": {"geminga": service}})
        self.assertRegex(engine.execute("geminga", "cat", "/proc/1/status").stdout, r"Uid:\s+10000\s")
        self.send_in_each_protocol(RunningListeners())
        engine.stop("geminga", "SIGKILL")
        engine.up()
        self.check_each_protocol_gets_all(RunningListeners())
        self.assertEqual(engine.stop("geminga", "SIGTERM"), 0)

    @in_own_machine
    def test_the_standalone_works_through_ports_with_other_numbers(self):
        ports = {"pulsar": 16650, "http": 18080, "kafka": 19092, "mqtt": 11883, "amqp": 25672}
        self.up(self.project("compose.yaml", **{f"{name.upper()}_PORT": port for name, port in ports.items()}))
        self.send_in_each_protocol(RunningListeners(**ports))
        self.check_each_protocol_gets_all(RunningListeners(**ports))

    @in_own_machine
    def test_the_cluster_serves_clients_and_prometheus(self):
        project = self.project("packaging/compose/compose.yaml")
        self.assertTrue(all(os.path.isfile(config["file"]) for config in project["configs"].values()))
        engine = self.up(project)
        self.send_in_each_protocol(RunningListeners())
        self.check_each_protocol_gets_all(RunningListeners(kafka=9093, mqtt=1884, amqp=5673))
        targets = dict(re.findall(r"(\w+):(\d+)\b", (ROOT / "packaging/compose/prometheus.yml").read_text()))
        self.assertEqual(set(targets), set(engine.services))
        for name, port in targets.items():
            self.assertIn(b"geminga_build_info", fetch(f"http://{engine.addresses[name]}:{port}/metrics"))
        self.assertIn(b"<title>", fetch("http://127.0.0.1:8081/console/"))


if __name__ == "__main__":
    unittest.main()
