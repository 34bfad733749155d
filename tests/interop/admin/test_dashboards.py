"""Every query of dashboards and alert rules finds data (tools/check_dashboards.py), and each alert is explained."""

import re
import sys
import unittest
import urllib.request
from pathlib import Path

import pulsar

from tests.interop.admin.test_admin import AdminCase

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools"))

import check_dashboards  # noqa: E402

# A standalone has no auto-recovery, and no other brokers.
OF_CLUSTERS = {"replication_auditor_NUM_UNDER_REPLICATED_LEDGERS_GUAGE",
               "replication_auditor_NUM_LEDGERS_NOT_ADHERING_TO_PLACEMENT_POLICY",
               "geminga_broker_stepped_aside", "geminga_broker_unreachable_brokers"}


class Dashboards(AdminCase):
    def test_every_query_has_data(self):
        self.check(204, "PUT", "clusters/west", {"serviceUrl": "http://127.0.0.1:1", "brokerServiceUrl": "pulsar://127.0.0.1:1"})
        self.check(204, "POST", "tenants/public", {"allowedClusters": ["standalone", "west"]})
        self.check(204, "PUT", "namespaces/public/shared", {"replication_clusters": ["standalone", "west"]})
        self.check(204, "PUT", "persistent/public/shared/orders", {"queue.expired": "deadLetter"})
        client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        topic = "public/shared/orders"
        client.subscribe(topic, "s")
        client.create_producer(topic).send(b"x")
        client.create_producer("__half.shop.orders").send(b"x", properties={"half.id": "a"})
        url = f"http://127.0.0.1:{self.server.http_port}/metrics"
        self.check(200, "GET", "region/status")  # the first scrape would only begin the survey
        without = {query.metric for query in check_dashboards.missing([url])}
        # tests/interop/cli/test_canary.py looks for the metrics of the canary,
        # tests/interop/mqtt/test_mqtt_operating.py for MQTT's, and
        # tests/interop/amqp/test_amqp_management.py for AMQP's, and wide/broker/test_prometheus.py for Kafka's.
        # tests/interop/rocketmq/test_rocketmq_operating.py looks for RocketMQ's.
        # tests/interop/cli/test_network_defaults.py looks for those of TLS.
        # tests/interop/cli/test_region_commands.py looks for those of a standby.
        elsewhere = ("geminga_canary_", "geminga_kafka_", "geminga_mqtt_", "geminga_amqp_", "geminga_rocketmq_",
                     "geminga_tls_", "geminga_standby_")
        self.assertEqual({name for name in without - OF_CLUSTERS if not name.startswith(elsewhere)}, set())

    def test_names_are_escaped(self):
        self.check(204, "PUT", "persistent/public/default/a%22b%5C%C3%BC/subscription/s%22%0A")
        with urllib.request.urlopen(f"http://127.0.0.1:{self.server.http_port}/metrics") as answer:
            lines = answer.read().decode().splitlines()
        labels = 'cluster="standalone",namespace="public/default",topic="persistent://public/default/a\\"b\\\\ü"'
        self.assertIn(f"pulsar_subscriptions_count{{{labels}}} 1", lines)
        self.assertIn(f'pulsar_subscription_back_log{{{labels},subscription="s\\"\\n"}} 0', lines)

    def test_every_alert_has_a_line_in_the_documentation(self):
        rules = (ROOT / "k8s/chart/files/geminga.rules.yaml").read_text()
        page = (ROOT / "docs/run-book.md").read_text()
        alerts = re.findall(r"- alert: (\w+)", rules)
        self.assertGreater(len(alerts), 10)
        self.assertEqual(set(alerts), set(re.findall(r"^- `(Geminga\w+)`: ", page, re.MULTILINE)))

    def test_alerts_and_findings_link_to_their_sections_of_the_run_book(self):
        sections = {entry: part.split("\n")[0].lower().replace(" ", "-")
                    for part in (ROOT / "docs/run-book.md").read_text().split("\n## ")
                    for entry in re.findall(r"^- `(Geminga\w+)`: ", part, re.MULTILINE)}
        rules = (ROOT / "k8s/chart/files/geminga.rules.yaml").read_text()
        self.assertEqual(dict(re.findall(r'- alert: (\w+).*?runbook_url: "docs/run-book.md#([\w-]+)"', rules, re.S)),
                         sections)
        kinds = (ROOT / "broker/health/kinds.c").read_text()
        anchors = dict(re.findall(r'#define (\w+) "([a-z-]+)"', kinds))
        entries = {(entry, anchors[section]) for entry, section in re.findall(r'"(Geminga\w+)", ([A-Z]+)', kinds)}
        self.assertGreater(len(entries), 10)
        self.assertLessEqual(entries, set(sections.items()))

    def test_a_missing_metric_or_label_is_found(self):
        metrics = {"a": [{"topic": "t", "success": "true"}]}
        for expression, has_data in (('sum by (topic) (rate(a{success="true"}[5m])) > 0.5', True), ("b", False),
                                     ('a{success="false"}', False), ("sum by (other) (a)", False),
                                     ('a{cluster="$cluster", topic=~"$topic"}', True), ("a > 3 and up == 1", True)):
            queries = check_dashboards.selectors("", expression)
            found = all(check_dashboards.has_data(query, metrics) for query in queries)
            self.assertEqual(found, has_data, expression)


if __name__ == "__main__":
    unittest.main()
