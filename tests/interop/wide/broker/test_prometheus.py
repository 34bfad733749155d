"""The dashboard and the alert rules in a real Prometheus, which scrapes three machines as the manual configures it."""

import contextlib
import json
import re
import shutil
import subprocess
import sys
import unittest
import urllib.parse
import urllib.request

import confluent_kafka

from tests.interop.support.all_listeners import RunningListeners
from tests.interop.support.host_cluster import HostCluster
from tests.interop.support.own_network import in_own_network
from tests.interop.support.protocol_clients import CLIENTS, Message
from tests.interop.support.registries import conda_forge
from tests.interop.support.servers import ROOT, START_TIMEOUT_S, wait_until

sys.path.insert(0, str(ROOT / "tools"))

from check_dashboards import panel_targets  # noqa: E402

RULES = ROOT / "k8s/chart/files/geminga.rules.yaml"
ADDRESS = "127.0.0.1:9090"
TOPIC = "public/default/orders"
PROTOCOLS = ("pulsar", "kafka", "mqtt", "amqp")
SERVER_COUNT = 9


def configuration():
    """Prometheus also scrapes itself, as a program whose process metrics must stay out of the panels."""
    manual = re.search(r"^scrape_configs:\n(?: .*\n)+", (ROOT / "docs/monitoring.md").read_text(), re.MULTILINE)[0]
    return (f"global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [{RULES}]\n"
            f"{manual.replace('10.0.0.', '127.0.0.')}"
            f"  - {{job_name: other, static_configs: [{{targets: ['{ADDRESS}']}}]}}\n")


def ask(path, **arguments):
    url = f"http://{ADDRESS}/api/v1/{path}?{urllib.parse.urlencode(arguments)}"
    with urllib.request.urlopen(url, timeout=START_TIMEOUT_S) as answer:
        return json.load(answer)["data"]


def values(expression):
    """The variable has the value that Grafana gives it for All."""
    return [float(series["value"][1]) for series in ask("query", query=expression.replace("$cluster", ".*"))["result"]]


def scrapes_all():
    with contextlib.suppress(OSError):
        return values('sum(up{job="geminga"})') == [SERVER_COUNT]
    return False


class Prometheus(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.program = shutil.which("prometheus") or conda_forge("prometheus", "prometheus") / "bin/prometheus"

    def start_prometheus(self, folder):
        (folder / "prometheus.yml").write_text(configuration())
        process = self.enterContext(subprocess.Popen(
            [self.program, "--config.file=prometheus.yml", "--storage.tsdb.path=series", "--log.level=error",
             f"--web.listen-address={ADDRESS}"], cwd=folder))
        self.addCleanup(process.kill)

    def use_all_protocols(self):
        server = RunningListeners()
        server.open_topic(TOPIC)
        clients = {name: self.enterContext(CLIENTS[name](server, TOPIC)) for name in PROTOCOLS}
        for client in clients.values():
            client.subscribe()
        for client in clients.values():
            client.send(Message(b"x", b"orders/1"))
        for client in clients.values():
            for _ in clients:
                self.assertIsNotNone(client.receive())
        clients["kafka"].consumer.commit(offsets=[confluent_kafka.TopicPartition("orders", 0, 1)], asynchronous=False)

    @in_own_network
    def test_every_panel_has_data_and_a_healthy_cluster_has_no_alert(self):
        cluster = self.enterContext(HostCluster())
        self.start_prometheus(cluster.folder)
        cluster.start()
        self.use_all_protocols()
        wait_until("Prometheus scrapes all servers", scrapes_all)
        queries = {(title, target["legendFormat"]): target["expr"] for title, target in panel_targets()}
        for name, expression in queries.items():
            wait_until(f"{name} has data", lambda expression=expression: values(expression))
        self.assertEqual(len(values(queries["Memory", "{{instance}}"])), SERVER_COUNT)
        self.assertEqual(len(values(queries["Topics by broker", "{{instance}}"])), 3)
        wait_until("all bookies are writable", lambda: values(queries["Writable bookies", "writable"]) == [3])

        rules = ask("rules")["groups"][0]["rules"]
        self.assertEqual([rule["name"] for rule in rules if rule["health"] == "err"], [])
        # These depend on the disk and the load of the computer that runs the test.
        of_computer = 'alertname!~"GemingaBookieDiskFull|GemingaSlowStorage"'
        with contextlib.suppress(TimeoutError):
            wait_until("no alert is pending", lambda: not values(f"ALERTS{{{of_computer}}}"))
        self.assertEqual(ask("query", query=f"ALERTS{{{of_computer}}}")["result"], [])


if __name__ == "__main__":
    unittest.main()
