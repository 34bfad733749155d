"""`geminga admin mqtt`, its routes, and `geminga status`."""

import json
import re
import tempfile
import unittest
import urllib.request
from pathlib import Path

from tests.interop.support.mqtt_admin import Operator
from tests.interop.support.mqtt_servers import MqttBrokers, MqttCase, MqttStandalone
from tests.interop.support.mqtt_wire import Will
from tests.interop.support.servers import wait_until

ROOT = Path(__file__).resolve().parents[3]
BY_ADMINISTRATOR = 0x98


def listed(operator, command, key, *flags):
    lines = operator.command(command, "--json", "--limit", "0", *flags).splitlines()
    return sorted(json.loads(line)[key] for line in lines)


class Operating(MqttCase):
    config = ("geminga.mqttShards=4",)

    def setUp(self):
        super().setUp()
        self.operator, self.device = Operator(self.server.http_port), self.connect()

    def test_pages_give_each_session_once(self):
        names, found, page = [f"{self.topic}-{number:02}" for number in range(30)], [], {"next": ""}
        for name in names:
            self.resume(name).disconnect()
        while "next" in page:
            page = self.operator.mqtt("GET", "sessions", prefix=self.topic, limit=4, after=page["next"])
            self.assertLessEqual(len(page["sessions"]), 4)
            found += [session["clientId"] for session in page["sessions"]]
        self.assertEqual(sorted(found), names)
        self.resume(names[3])
        flags = ("--prefix", self.topic, "--connected")
        wait_until("one is connected", lambda: listed(self.operator, "list-sessions", "clientId", *flags) == [names[3]])

    def test_the_longest_names_are_listed(self):
        names = [f"{self.topic}/{number:02}".ljust(65535, "\x01") for number in range(24)]
        for name in names:
            self.device.publish(name, b"x", 1, retain=True)
        flags = ("--filter", f"{self.topic}/+")
        wait_until("all are listed", lambda: listed(self.operator, "list-retained", "topic", *flags) == names)
        self.operator.command("delete-retained", "-t", names[0])

    def test_a_session_with_any_id_is_shown_and_ended(self):
        name = f"{self.topic}/../a+b &c=%41#ü\x1b[2J\n"
        odd = self.resume(name, will=Will(self.topic, b"gone", 1))
        odd.subscribe("a/+", 2, identifier=7)
        self.device.subscribe(self.topic, 1)
        table = self.operator.command("list-sessions", "--prefix", self.topic)
        self.assertEqual((table.count("\n"), "\x1b" in table), (2, False))
        session = json.loads(self.operator.command("get-session", "-c", name))
        self.assertEqual([session[key] for key in ("clientId", "connected", "expirySeconds", "willTopic")],
                         [name, True, 3600, self.topic])
        self.assertEqual([(one["filter"], one["qos"], one["identifier"]) for one in session["subscriptions"]],
                         [("a/+", 2, 7)])
        self.operator.command("end-session", "-c", name)
        self.assertEqual((odd.wait_closed(), self.device.receive().payload), (BY_ADMINISTRATOR, b"gone"))
        self.assertIn("no session with this client id", self.operator.command("end-session", "-c", name, status=1))

    def test_why_follows_a_device_through_its_troubles(self):
        def expect(*kinds, **query):
            wait_until(f"the findings are {kinds}", lambda: self.operator.why(self.topic, **query) == list(kinds))
        expect("noSession")
        slow = self.resume(self.topic, receive_maximum=1, maximum_size=200)
        expect("noSubscription")
        slow.subscribe(self.topic, 1)
        expect("noMatch", topic="other")
        self.assertIn("persistent://public/default/mqtt",
                      self.operator.command("why", "-c", self.topic, "-t", self.topic))
        for payload in (bytes(300), b"1", b"2"):
            self.device.publish(self.topic, payload, 1)
        expect("notAcknowledging", "tooLarge")
        slow.close()
        expect("offline", "tooLarge")
        self.assertIn("The device is not connected", self.operator.command("why", "-c", self.topic))

    def test_messages_of_qos_0_that_are_too_large_are_counted(self):
        before = self.server.metric("geminga_mqtt_dropped_too_large_total")
        small = self.resume(self.topic, maximum_size=200)
        self.device.publish(f"{self.topic}/retained", bytes(300), 1, retain=True)
        for name in (f"{self.topic}/retained", self.topic, f"$share/group/{self.topic}/shared"):
            small.subscribe(name, 0)
        for name in (self.topic, f"{self.topic}/shared"):
            for payload in (bytes(300), b"fits"):
                self.device.publish(name, payload, 1)
            self.assertEqual(small.receive().payload, b"fits")
        wait_until("all three are counted",  # the retained one comes from another shard
                   lambda: self.operator.mqtt("GET", "session", clientId=self.topic)["dropped"]["tooLarge"] == 3)
        self.assertEqual(self.server.metric("geminga_mqtt_dropped_too_large_total"), before + 3)
        self.assertIn("tooLarge", self.operator.why(self.topic))
        self.device.publish(f"{self.topic}/retained", b"", 1, retain=True)

    def test_rules_and_deletions_outlast_a_kill(self):
        lists = {"rules": [{"filter": "r/#", "topic": "r", "orderBy": [2]}]}
        status, answer = self.operator.attempt("PUT", "permissions", [{"role": "a"}])
        self.assertEqual(status, 412)
        self.assertIn("Authorization is not enabled", str(answer))
        for kind, value in lists.items():
            with tempfile.NamedTemporaryFile("w") as file:
                print(json.dumps(value), file=file, flush=True)
                self.operator.command(f"set-{kind}", "-f", file.name)
        names, flags = [f"{self.topic}/{last}" for last in "ab"], ("--filter", f"{self.topic}/#")
        for name in names:
            self.device.publish(name, b"x", 1, retain=True)
        wait_until("both are retained", lambda: listed(self.operator, "list-retained", "topic", *flags) == names)
        self.resume(self.topic)
        self.operator.command("end-session", "-c", self.topic)
        self.operator.command("delete-retained", "-t", names[0])
        self.server.restart()
        self.assertFalse(self.resume(self.topic).connack.session_present)
        self.assertEqual(listed(self.operator, "list-retained", "topic", *flags), names[1:])
        for kind, value in lists.items():
            self.assertEqual(json.loads(self.operator.command(f"get-{kind}")), value)
            self.operator.command(f"remove-{kind}")
        self.assertEqual([self.operator.mqtt("GET", kind) for kind in ("rules", "permissions")], [[], None])

    def test_bad_requests_are_refused_with_a_reason(self):
        for method, last, body, query, reason in (
                ("PUT", "rules", None, {}, "must be a JSON array"),
                ("PUT", "rules", [{"x" + "ü" * 99: 1}], {}, "rule 1: the member"),
                ("PUT", "permissions", [{"role": "a"}] * 257, {}, "at most 256"),
                ("GET", "sessions", None, {"limit": "-1"}, "from 1 to 1000"),
                ("GET", "sessions", None, {"after": "4."}, "earlier page"),
                ("GET", "sessions", None, {"prefix": b"\xff"}, "UTF-8"),
                ("GET", "retained", None, {"filter": "a#"}, "topic filter"),
                ("DELETE", "retained", None, {"topic": "#"}, "without wildcards"),
                ("DELETE", "session", None, {}, "clientId is missing")):
            status, answer = self.operator.attempt(method, last, body, **query)
            self.assertIn(status, (400, 412), reason)
            self.assertIn(reason, json.loads(answer)["reason"])

    def test_the_manual_and_the_alerts_name_the_metrics_that_exist(self):
        def names(text):
            return set(re.findall(r"geminga_mqtt_\w+", text))
        with urllib.request.urlopen(f"{self.server.http}/metrics") as answer:
            served = names(answer.read().decode())
        self.assertEqual(names((ROOT / "docs/metrics.md").read_text()), served)
        self.assertLess(names((ROOT / "k8s/chart/files/geminga.rules.yaml").read_text()), served)


class OtherServers(unittest.TestCase):
    def test_a_broker_without_the_listener_says_so(self):
        with MqttStandalone(listens=False) as server:
            self.assertIn("no MQTT listener", Operator(server.http_port).command("stats", status=1))

    def test_any_broker_answers_for_all_shards(self):
        with MqttBrokers(2, ["geminga.mqttShards=4"]) as cluster:
            names = [f"device-{number}" for number in range(8)]
            for name in names:
                cluster.brokers[0].connect(name, clean=False, session_expiry=3600).disconnect()
            for broker in cluster.brokers:
                operator = Operator(broker.address.http_port)
                self.assertEqual(listed(operator, "list-sessions", "clientId"), names)
                self.assertEqual(operator.run("admin", "mqtt", "shards").count("pulsar://"), 4)
                self.assertIn(f"shards 4  sessions {len(names)} ", operator.run("status", status=None))
                operator.command("end-session", "-c", names.pop())
