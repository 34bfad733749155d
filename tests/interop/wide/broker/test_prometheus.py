"""The dashboard and the alert rules in a real Prometheus, which scrapes three machines as the manual configures it."""

import contextlib
import json
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
import urllib.parse
import urllib.request
from pathlib import Path

import confluent_kafka

from tests.interop.support.all_listeners import AllListeners, RunningListeners
from tests.interop.support.host_cluster import HostCluster
from tests.interop.support.laggards import CONFIG, HANGS, INBOX_MAX, Laggards, findings
from tests.interop.support.own_network import in_own_network
from tests.interop.support.protocol_clients import CLIENTS, Message
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.registries import conda_forge
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import ROOT, START_TIMEOUT_S, wait_until

sys.path.insert(0, str(ROOT / "tools"))

from check_dashboards import panel_targets  # noqa: E402

RULES = ROOT / "k8s/chart/files/geminga.rules.yaml"
ADDRESS = "127.0.0.1:9090"
TOPIC = "public/default/orders"
PROTOCOLS = ("pulsar", "kafka", "mqtt", "amqp")
SERVER_COUNT = 9
ROCKETMQ_PORT = 9876
# The two depend on the disk and the load of the computer that runs the test.
OF_GEMINGA = 'alertname!~"GemingaBookieDiskFull|GemingaSlowStorage"'


def hurried_rules():
    """The rules about stalls, with seconds in place of minutes, and with Hurried in front of their names."""
    rules = re.findall(r"^      - alert: .*\n(?:        .*\n)+", RULES.read_text(), re.MULTILINE)
    chosen = "".join(rule for rule in rules if re.search(r"(stalled|unacked)_seconds > 300", rule))
    chosen = re.sub(r"for: \w+", "for: 2s", chosen.replace("_seconds > 300", "_seconds > 20"))
    return "groups:\n  - name: hurried\n    rules:\n" + chosen.replace("alert: ", "alert: Hurried")


def configuration(servers=()):
    """Prometheus also scrapes itself, as a program whose process metrics must stay out of the panels."""
    manual = re.search(r"^scrape_configs:\n(?: .*\n)+", (ROOT / "docs/monitoring.md").read_text(), re.MULTILINE)[0]
    if servers:
        targets = [{"targets": [f"127.0.0.1:{one.http_port}"], "labels": {"cluster": one.name}} for one in servers]
        manual = f"scrape_configs:\n  - {json.dumps({'job_name': 'geminga', 'static_configs': targets})}\n"
    return (f"global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [{RULES}, hurried.yml]\n"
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

    def start_prometheus(self, folder, servers=()):
        (folder / "prometheus.yml").write_text(configuration(servers))
        (folder / "hurried.yml").write_text(hurried_rules())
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
        end = confluent_kafka.TopicPartition("orders", 0, len(clients))
        clients["kafka"].consumer.commit(offsets=[end], asynchronous=False)
        self.enterContext(CLIENTS["mqtt"](server, TOPIC)).subscribe("workers", shared=True)
        with Wire(ROCKETMQ_PORT) as wire:
            wire.create("parcels").ok()
            wire.send("parcels", b"x").ok()
            wire.commit("silent", "parcels", 1).ok()

    def check_that_laggards_are_named(self):
        server = RunningListeners()
        clients = self.enterContext(Laggards(server))
        clients.produce("clicks", 5000)
        clients.member("dead", "clicks", 123).close()
        clients.member("stuck", "clicks", 4000)
        clients.member("hung", "clicks", settings=HANGS)
        clients.member("latest", "clicks")
        clients.hung_worker("jobs", 100, 5)
        clients.absent_device("truck", INBOX_MAX + 10)
        with Wire(ROCKETMQ_PORT) as wire:
            wire.send("parcels", b"y").ok()
        wanted = {("HurriedGemingaRocketmqGroupDead", "silent"), ("HurriedGemingaKafkaGroupDead", "dead"),
                  ("HurriedGemingaKafkaGroupStuck", "stuck"), ("HurriedGemingaKafkaGroupStuck", "hung"),
                  ("HurriedGemingaAmqpConsumerStuck", "jobs"), ("GemingaMqttMessagesDropped", None)}

        def firing():
            alerts = ask("query", query=f'ALERTS{{{OF_GEMINGA},alertstate="firing"}}')["result"]
            return {(alert["metric"]["alertname"], alert["metric"].get("group") or alert["metric"].get("queue"))
                    for alert in alerts}
        with contextlib.suppress(TimeoutError):
            wait_until("the alerts fire", lambda: firing() == wanted, 2 * START_TIMEOUT_S)
        self.assertEqual(firing(), wanted)
        self.assertEqual(values('geminga_kafka_group_lag_records{group="dead"}'), [4877])
        names = ("Kafka group 'dead'", "Kafka group 'stuck'", "AMQP consumer 'hung-1'", "MQTT session 'truck-gone'")
        with contextlib.suppress(TimeoutError):
            wait_until("status names them", lambda: all(map(findings(server.http).count, names)))
        for name in names:
            self.assertIn(name, findings(server.http))

    @in_own_network
    def test_every_panel_has_data_and_only_faults_raise_alerts(self):
        cluster = self.enterContext(HostCluster())
        self.start_prometheus(cluster.folder)
        cluster.start(settings=[*CONFIG, "geminga.mqttDropWhenFull=true",
                                f"rocketmqListeners=rocketmq://:{ROCKETMQ_PORT}"])
        self.use_all_protocols()
        wait_until("Prometheus scrapes all servers", scrapes_all)
        queries = {(title, target["legendFormat"]): target["expr"] for title, target in panel_targets()}
        for name, expression in queries.items():
            wait_until(f"{name} has data", lambda expression=expression: values(expression))
        self.assertEqual(len(values(queries["Memory", "{{instance}}"])), SERVER_COUNT)
        self.assertEqual(len(values(queries["Topics by broker", "{{instance}}"])), 3)
        wait_until("all bookies are writable", lambda: values(queries["Writable bookies", "writable"]) == [3])

        rules = [rule for group in ask("rules")["groups"] for rule in group["rules"]]
        self.assertEqual([rule["name"] for rule in rules if rule["health"] == "err"], [])
        with contextlib.suppress(TimeoutError):
            wait_until("no alert is pending", lambda: not values(f"ALERTS{{{OF_GEMINGA}}}"))
        self.assertEqual(ask("query", query=f"ALERTS{{{OF_GEMINGA}}}")["result"], [])
        self.check_that_laggards_are_named()

    @in_own_network
    def test_a_disconnected_replicator_raises_an_alert_only_if_messages_wait(self):
        idles = ("brokerReplicationInactiveThresholdSeconds=3", "brokerDeleteInactiveTopicsFrequencySeconds=1",
                 "backlogQuotaCheckIntervalInSeconds=1", "retentionCheckIntervalInSeconds=1")
        east, west = both = [self.enterContext(AllListeners(idles, name)) for name in ("east", "west")]
        introduce(both)
        replicate(both)
        for topic in ("public/default/idle", TOPIC):
            east.ask("PUT", f"persistent/{topic}")
            east.ask("PUT", f"persistent/{topic}/subscription/billing")
        self.start_prometheus(Path(self.enterContext(tempfile.TemporaryDirectory())), [east])

        def topics(expression):
            with contextlib.suppress(OSError):
                return {one["metric"]["topic"].split("/")[-1] for one in ask("query", query=expression)["result"]}
            return set()
        wait_until("the idle replicator closes", lambda: "idle" in topics("pulsar_replication_connected_count == 0"))
        west.end(signal.SIGTERM)
        east.ask("POST", f"/topics/persistent/{TOPIC}", {"messages": [{"payload": "book"}]})
        alerts = 'ALERTS{alertname="GemingaReplicationDisconnected"}'
        wait_until("the alert is pending", lambda: "orders" in topics(alerts))
        self.assertNotIn("idle", topics(alerts))


if __name__ == "__main__":
    unittest.main()
