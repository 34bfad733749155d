"""RabbitMQ's management API, the import of definitions, `geminga admin amqp` and the metrics of queues."""

import base64
import contextlib
import http.client
import json
import re
import signal
import ssl
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import quote
from urllib.request import urlopen

from tests.interop.support.amqp_servers import AmqpBrokers, AmqpCase, AmqpStandalone
from tests.interop.support.amqp_wire import Closed
from tests.interop.support.certificates import Certificates
from tests.interop.support.mqtt_admin import GUARDED, Operator, login
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, wait_until

DEFINITIONS = Path(__file__).with_name("definitions.json")
ALERTS = Path(__file__).parents[3] / "k8s/chart/files/geminga.rules.yaml"
DURABLE = {"durable": True}
PEEK = {"count": 9, "ackmode": "ack_requeue_true", "encoding": "auto"}


def message(key, payload="x", **properties):
    return {"routing_key": key, "payload": payload, "payload_encoding": "string", "properties": properties}


def names(rows):
    return [row["name"] for row in rows]


class Api:
    def __init__(self, port, password="guest", tls=None):
        self.port, self.tls = port, tls
        self.headers = {"Authorization": "Basic " + base64.b64encode(f"guest:{password}".encode()).decode()}

    def __call__(self, status, method, path, body=None, headers=()):
        """Asserts the status, and returns the decoded answer."""
        if self.tls:
            connection = http.client.HTTPSConnection("localhost", self.port, timeout=START_TIMEOUT_S, context=self.tls)
        else:
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=START_TIMEOUT_S)
        with contextlib.closing(connection):
            text = json.dumps(body) if isinstance(body, dict) else body
            connection.request(method, f"/api/{path}", text, self.headers | dict(headers))
            answer = connection.getresponse()
            text = answer.read()
        assert answer.status == status, f"{method} {path}: {answer.status} {text!r}"
        return json.loads(text or "null")

    def get(self, path):
        return self(200, "GET", path)


class Management(AmqpCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(
            AmqpStandalone(["geminga.amqpStatisticsIntervalMs=200"], flags=["--loops=2"], management=True))
        cls.api = Api(cls.server.management_port)

    def test_celery_finds_the_product_that_it_needs_for_a_global_prefetch(self):
        properties = self.connect().start.peer
        self.assertEqual((properties["product"], self.api.get("overview")["product_name"]), ("RabbitMQ", "Geminga"))
        self.assertIn("geminga_version", properties)

    def test_nservicebus_finds_what_it_checks_at_its_start(self):
        overview = self.api.get("overview")
        self.assertEqual((overview["disable_stats"], overview["rabbitmq_version"]), (False, self.api.get("version")))
        self.assertLessEqual({"quorum_queue", "stream_queue"},
                             {flag["name"] for flag in self.api.get("feature-flags") if flag["state"] == "enabled"})
        path = f"queues/%2F/{self.queue}"
        self.api(201, "PUT", path, DURABLE | {"arguments": {"x-queue-type": "quorum"}})
        self.assertEqual(self.api.get(path)["delivery_limit"], 20)
        self.api(201, "PUT", f"policies/%2F/{self.queue}",
                 {"pattern": self.queue, "apply-to": "quorum_queues", "definition": {"delivery-limit": -1}})
        self.addCleanup(self.api, 204, "DELETE", f"policies/%2F/{self.queue}")
        self.assertEqual(self.api.get(path)["delivery_limit"], "unlimited")

    def test_probes_find_the_listeners_that_are_open(self):
        ports = [self.server.amqp_port, self.server.management_port]
        for port in ports:
            self.assertEqual(self.api.get(f"health/checks/port-listener/{port}"), {"status": "ok", "port": port})
        self.assertEqual(self.api(503, "GET", "health/checks/port-listener/1")["ports"], ports)
        self.api(400, "GET", "health/checks/port-listener/x")
        self.assertEqual(self.api.get("health/checks/protocol-listener/AMQP091,http")["protocols"], ["amqp", "http"])
        self.assertEqual(self.api(503, "GET", "health/checks/protocol-listener/amqp,amqps,mqtt")["missing"],
                         ["amqp/ssl", "mqtt"])
        self.assertEqual(self.api.get("health/checks/node-is-quorum-critical")["status"], "ok")
        self.assertEqual(self.api.get("global-parameters")[0]["value"], self.api.get("cluster-name")["name"])
        self.assertEqual(self.api.get("vhost-limits") + self.api.get("vhost-limits/%2F"), [])
        self.api(404, "GET", "vhost-limits/none")

    def test_policies_exclude_names_by_lookarounds(self):
        queues = ["orders.new", "orders.dead", "Orders.dlq.1", "reorders"]
        self.api(201, "PUT", "vhosts/patterns")
        for queue in queues:
            self.api(201, "PUT", f"queues/patterns/{queue}", DURABLE)
        for pattern in (r"^((?!dlq).)*$", r"^orders\.(?!dead).*", "(?i)^orders", r"\borders\b"):
            self.server.manage("PUT", "policies/patterns/p", {"pattern": pattern, "definition": {"max-length": 9}})
            self.assertCountEqual(names(row for row in self.api.get("queues/patterns") if row["policy"]),
                                  [queue for queue in queues if re.search(pattern, queue)])

    def test_exchanges_that_choose_are_checked_imported_and_exported(self):
        def binding(source, queue, key):
            return {"source": source, "destination": queue, "destination_type": "queue", "routing_key": key,
                    "arguments": {}}

        exchanges = [{"name": "h", "type": "x-consistent-hash", "arguments": {"hash-header": "user"}},
                     {"name": "r", "type": "x-local-random", "arguments": {}}]
        good = [binding("h", "classic", "1"), binding("h", "quorum", "2"), binding("r", "classic", "")]
        bad = [binding("h", "classic", "key"), binding("r", "quorum", ""),
               binding("amq.match", "classic", "") | {"arguments": {"x-match": "some"}}]
        file = {"exchanges": exchanges,
                "queues": [DURABLE | {"name": kind, "type": kind} for kind in ("classic", "quorum")]}
        self.api(201, "PUT", "vhosts/choosing")
        for ends in (file, {}):
            reason = self.api(400, "POST", "definitions/choosing", ends | {"bindings": good + bad})["reason"]
            self.assertRegex(reason, r"(?s)^nothing was imported.*an integer.*rabbit_quorum_queue.*x-match")
            self.api(204, "POST", "definitions/choosing", ends | {"bindings": good})
        exported = self.api.get("definitions/choosing")
        self.assertCountEqual(exported["bindings"], good)
        self.assertCountEqual([{key: row[key] for key in exchanges[0]} for row in exported["exchanges"]], exchanges)

    def test_vhosts_may_have_the_names_of_tenants_and_of_functions(self):
        self.api(201, "PUT", "vhosts/team%2Fprod")
        self.api(204, "POST", "definitions", {"vhosts": [{"name": name} for name in ("functions", "crew/a", "crew/b")]})
        for vhost in ("team/prod", "functions", "crew/a", "crew/b"):
            self.assertIn(vhost, names(self.api.get("vhosts")))
            self.assertEqual(self.channel(vhost=vhost).declare("q").queue, "q")
        self.api(204, "DELETE", "vhosts/functions")

    def test_dead_letters_that_a_policy_keeps_are_counted(self):
        definition = {"dead-letter-strategy": "at-least-once", "overflow": "reject-publish",
                      "dead-letter-exchange": self.exchange, "message-ttl": 0}
        self.api(201, "PUT", f"policies/%2F/{self.queue}", {"pattern": self.queue, "definition": definition})
        self.addCleanup(self.api, 204, "DELETE", f"policies/%2F/{self.queue}")
        path = f"queues/%2F/{self.queue}"
        self.api(201, "PUT", path, DURABLE | {"arguments": {"x-queue-type": "quorum"}})
        self.api(200, "POST", "exchanges/%2F//publish", message(self.queue))
        wait_until("it has expired", lambda: not self.api.get(path)["messages_ready"])
        self.assertIn("not empty", self.api(400, "DELETE", f"{path}?if-empty=true")["reason"])
        self.assertEqual([self.api.get(path)[key] for key in ("messages", "messages_dlx")], [1, 1])
        self.api(204, "DELETE", path)

    def test_a_queue_is_declared_counted_purged_and_deleted(self):
        name = self.queue + " /ä%+"
        path = f"queues/%2F/{quote(name, safe='')}"
        self.api(201, "PUT", path, DURABLE)
        self.api(204, "PUT", path, {"durable": "true", "arguments": []})
        self.assertIn("inequivalent arg 'durable'", self.api(400, "PUT", path, {})["reason"])
        for _ in range(3):
            self.api(200, "POST", "exchanges/%2F//publish", message(name))
        channel = self.channel()
        channel.qos(1)
        tag = channel.consume(name)
        channel.receive()
        queue = self.api.get(path)
        self.assertEqual([queue[key] for key in ("messages", "messages_ready", "messages_unacknowledged", "consumers")],
                         [3, 2, 1, 1])
        self.assertEqual(queue["consumer_details"][0]["consumer_tag"], tag)
        self.assertIn(name, names(self.api.get("queues//")))
        self.assertIn("not empty", self.api(400, "DELETE", f"{path}?if-empty=true")["reason"])
        self.api(204, "DELETE", f"{path}/contents")
        self.assertEqual(self.api.get(f"{path}?columns=messages,message_stats.publish"),
                         {"messages": 1, "message_stats": {"publish": 3}})
        self.api(204, "DELETE", path)
        self.api(404, "GET", path)

    def test_messages_follow_bindings_and_keep_their_properties(self):
        queue, exchange = f"queues/%2F/{self.queue}", f"exchanges/%2F/{self.exchange}"
        binding = f"bindings/%2F/e/{self.exchange}/q/{self.queue}"
        self.api(201, "PUT", exchange, {"type": "topic"})
        self.api(404, "POST", binding, {})
        self.api(201, "PUT", queue, DURABLE)
        for arguments in ({}, {"a": 1}):
            self.api(201, "POST", binding, {"routing_key": "a.*", "arguments": arguments})
        sent = message("a.b", "/wA=", headers={"a": [1, 2.5, {"b": True}]}, priority=3, type="t")
        sent["payload_encoding"] = "base64"
        self.assertEqual(self.api(200, "POST", f"{exchange}/publish", sent), {"routed": True})
        for mode, redelivered in (("ack_requeue_true", False), ("ack_requeue_false", True)):
            self.assertEqual(self.api(200, "POST", f"{queue}/get", PEEK | {"ackmode": mode}), [
                sent | {"exchange": self.exchange, "redelivered": redelivered, "payload_bytes": 2, "message_count": 0}])
        self.assertEqual(self.api(200, "POST", f"{queue}/get", PEEK), [])
        keys = [row["properties_key"] for row in self.api.get(f"{queue}/bindings")]
        self.assertEqual(keys[:2], [self.queue, "a.%2A"])
        for key in keys[1:]:
            self.api(204, "DELETE", f"{binding}/{quote(key)}")
        self.assertEqual(self.api(200, "POST", f"{exchange}/publish", sent), {"routed": False})
        self.assertEqual(self.api.get(exchange)["message_stats"]["publish_in"], 2)

    def test_an_autoscaler_gets_pages_rates_and_metrics(self):
        channel = self.channel(confirms=True)
        for suffix in ("a1", "A2", "a3", "b"):
            channel.declare(f"scaled.{suffix}")
        path = "queues/%2F?use_regex=true&pagination=false&page_size=2&name=" + quote(r"^scaled\.a\d$")
        page = self.api.get(f"{path}&page=2")
        self.assertEqual((names(page["items"]), page["page_count"], page["filtered_count"]), (["scaled.a3"], 2, 3))
        self.api(400, "GET", f"{path}&page=3")

        def rate():
            return self.api.get(f"{path}&page=2")["items"][0]["message_stats"]["publish_details"]["rate"]

        wait_until("the rate rises", lambda: channel.publish("", "scaled.a3") and rate() > 0)
        channel.wait_confirms()
        wait_until("the rate falls", lambda: rate() == 0)
        metric = 'geminga_amqp_queue_messages_ready.namespace="public/default",queue="scaled.a3'
        wait_until("the metric has all", lambda: self.server.metric(metric) == channel.published)
        self.assertGreater(self.server.metric("geminga_amqp_exchange_published_total"), 0)

    def test_a_list_of_several_pages_has_each_row_once(self):
        connection = self.connect()
        queues = [f"{self.queue}.{number}" for number in range(700)]
        for queue in queues:
            channel = connection.channel()
            channel.consume(channel.declare(queue, exclusive=True).queue)
        consumed = [row["queue"]["name"] for row in self.api.get("consumers")]
        self.assertEqual([name for name in consumed if name.startswith(f"{self.queue}.")], queues)
        self.assertEqual([row["consumers"] for row in self.api.get("queues") if row["name"] in queues], [1] * 700)
        connection.close()

    def test_connections_that_end_during_a_list_hide_no_others(self):
        leaving = [self.connect() for _ in range(100)]
        for _ in range(200):
            self.connect(peer={"connection_name": self.queue, "padding": "\1" * 3000})
        with ThreadPoolExecutor(1) as pool:
            while leaving:
                rows = pool.submit(self.api.get, "connections?columns=user_provided_name")
                while leaving and not rows.done():
                    leaving.pop().close()
                self.assertEqual(rows.result().count({"user_provided_name": self.queue}), 200)

    def test_bad_requests_are_refused_with_a_reason(self):
        publish, deep = "exchanges/%2F/amq.topic/publish", '{"arguments":' * 100 + "1" + "}" * 100
        for status, method, path, body, words in (
                (400, "PUT", "queues/%2F/bad", "{", "line 1"), (400, "PUT", "queues/%2F/bad", deep, "64 levels"),
                (400, "PUT", "queues/%2F/bad", {"durable": 1}, "true or false"),
                (400, "PUT", "queues/%2F/" + "x" * 256, {}, "255"), (400, "GET", "queues/%2F/%FF", None, "UTF-8"),
                (404, "DELETE", "queues/%2F/" + "x" * 999, None, "no queue"),
                (401, "PUT", "queues/%2F/amq.x", {}, "amq."), (404, "GET", "queues/none", None, "no vhost"),
                (400, "GET", "queues?page=0", None, "'page'"), (404, "GET", "shovels", None, "does not serve"),
                (400, "GET", "queues?page=1&use_regex=true&name=(", None, "regular expression"),
                (400, "POST", publish, message("k", user_id="other"), "user_id"),
                (400, "POST", publish, message("k", expiration="soon"), "expiration"),
                (400, "PUT", "policies/%2F/p", {"pattern": "", "definition": {"colour": 1}}, "colour"),
                (400, "POST", "definitions", {"queue": []}, "no list")):
            with self.subTest(words):
                self.assertIn(words, self.api(status, method, path, body)["reason"])
        self.api(403, "POST", publish, message("k"), {"Origin": "https://other.example"})

    def test_a_vhost_is_deleted_with_its_queues_but_not_with_other_topics(self):
        operator = Operator(self.server.http_port)
        self.api(201, "PUT", "vhosts/brief")
        self.api(201, "PUT", "exchanges/brief/x", DURABLE)
        self.api(201, "PUT", "queues/brief/q", DURABLE)
        operator.pulsar("PUT", "persistent/public/brief/other")
        self.api(409, "DELETE", "vhosts/brief")
        self.api.get("queues/brief/q")
        operator.pulsar("DELETE", "persistent/public/brief/other")
        self.api(204, "DELETE", "vhosts/brief")
        self.api(404, "GET", "vhosts/brief")
        self.api(201, "PUT", "vhosts/brief")
        exported = self.api.get("definitions/brief")
        self.assertEqual(exported["queues"] + exported["exchanges"], [])

    def test_a_refused_deletion_of_a_vhost_changes_nothing(self):
        pulsar = Operator(self.server.http_port).pulsar
        self.api(201, "PUT", "vhosts/kept")
        channel = self.channel(confirms=True, vhost="kept")
        channel.publish("", channel.declare("q /ä%").queue)
        channel.wait_confirms()

        def refused(status, words):
            self.assertIn(words, self.api(status, "DELETE", "vhosts/kept")["reason"])
            self.assertEqual(channel.count("q /ä%"), 1)

        topic = "persistent/public/kept/amqp.mine"
        for path in (f"{topic}/partitions", f"non-{topic}/partitions"):
            pulsar("PUT", path, 1)
            refused(409, "amqp.mine")
            pulsar("DELETE", path)
        pulsar("PUT", f"{topic}/subscription/s")
        refused(409, "amqp.mine")
        channel.declare("mine")  # The queue adopts the topic.
        refused(409, "amqp.mine")
        self.api(204, "DELETE", "queues/kept/mine")
        pulsar("DELETE", f"{topic}?force=true")

        closed, = free_ports(1)
        pulsar("PUT", "clusters/west", {"serviceUrl": f"http://127.0.0.1:{closed}",
                                        "brokerServiceUrl": f"pulsar://127.0.0.1:{closed}"})
        pulsar("POST", "tenants/public", {"allowedClusters": ["standalone", "west"]})
        pulsar("POST", "namespaces/public/kept/replication", ["standalone", "west"])
        refused(412, "replication clusters")
        pulsar("POST", "namespaces/public/kept/replication", ["standalone"])
        self.api(204, "DELETE", "vhosts/kept")

    def test_the_default_namespace_is_not_deleted(self):
        for vhost in ("%2F", "default", "public%2Fdefault"):
            self.assertIn("cannot be deleted", self.api(409, "DELETE", f"vhosts/{vhost}")["reason"])

    def test_deleting_an_empty_vhost_closes_its_connections(self):
        self.api(201, "PUT", "vhosts/empty")
        channel = self.channel(vhost="empty")
        self.api(204, "DELETE", "vhosts/empty")
        with self.refused(320):
            channel.receive()

    def queue_types(self, vhost):
        return {row["name"]: row["type"] for row in self.api.get(f"queues/{vhost}?disable_stats=true")}

    def test_new_queues_get_the_default_type_of_their_vhost(self):
        self.api(400, "PUT", "vhosts/safe", {"default_queue_type": "other"})
        self.api(201, "PUT", "vhosts/safe")
        channel = self.channel(vhost="safe")
        channel.declare("old")
        self.api(204, "PUT", "vhosts/safe", {"default_queue_type": "quorum"})
        self.api(204, "PUT", "vhosts/safe")
        self.assertEqual(self.api.get("vhosts/safe")["default_queue_type"], "quorum")
        for _ in range(2):
            channel.declare("new", {"x-delivery-limit": 3})
            channel.declare("old")
            channel.declare("typed", {"x-queue-type": "classic"})
            channel.declare("own", exclusive=True)
        with self.refused(406, "rabbit_quorum_queue"):
            channel.declare("ranked", {"x-max-priority": 3})
        self.api(204, "PUT", "vhosts/safe", {"default_queue_type": "stream"})
        self.api(201, "PUT", "queues/safe/log", DURABLE)
        self.api(204, "PUT", "vhosts/safe", {"default_queue_type": "classic"})
        self.api(201, "PUT", "queues/safe/late", DURABLE)
        self.assertEqual(self.queue_types("safe"),
                         {"new": "quorum", "log": "stream"} | dict.fromkeys(("old", "typed", "own", "late"), "classic"))

    def test_queue_types_are_imported_and_exported(self):
        queue = DURABLE | {"vhost": "moved"}
        self.api(204, "POST", "definitions", {
            "vhosts": [{"name": "moved", "metadata": {"default_queue_type": "quorum"}}],
            "queues": [queue | {"name": "a", "arguments": {"x-delivery-limit": 3}},
                       queue | {"name": "b", "type": "classic", "arguments": []}]})
        self.api(201, "PUT", "vhosts/again")
        self.api(204, "POST", "definitions/again", self.api.get("definitions/moved"))
        self.api(201, "PUT", "queues/again/c", DURABLE)
        self.assertEqual(self.queue_types("again"), {"a": "quorum", "b": "classic", "c": "quorum"})

    def test_an_import_does_not_merge_two_vhosts(self):
        file = {"vhosts": [{"name": "/"}, {"name": "default"}]}
        self.assertIn("share its namespace", self.api(400, "POST", "definitions", file)["reason"])

    def test_an_imported_policy_that_is_overridden_drops_no_message(self):
        self.api(201, "PUT", "vhosts/ruled")
        self.api(201, "PUT", "queues/ruled/q", DURABLE)
        self.api(200, "POST", "exchanges/ruled//publish", message("q"))
        self.api(204, "POST", "definitions/ruled", {"policies": [
            {"name": f"p{rank}", "pattern": "", "priority": rank, "definition": {"max-length": rank // 300}}
            for rank in range(301)]})
        self.assertEqual(self.api.get("queues/ruled/q")["messages"], 1)

    def test_a_misspelt_condition_deletes_nothing(self):
        path = f"queues/%2F/{self.queue}"
        self.api(201, "PUT", path, DURABLE)
        self.api(400, "DELETE", f"{path}?if-empty=True")
        self.api(400, "POST", "definitions?dry-run=1", {"queues": []})
        self.api.get(path)

    def test_queues_that_were_not_counted_are_not_summed_as_empty(self):
        self.api(201, "PUT", f"queues/%2F/{self.queue}", DURABLE)
        self.assertEqual(self.api.get("overview?disable_stats=true")["queue_totals"], {})

    def test_nodes_have_the_members_that_rabbitmqadmin_requires(self):
        self.assertLessEqual({"name", "being_drained"}, set(self.api.get("nodes")[0]))

    def test_alerts_name_metrics_that_are_served(self):
        def served():
            with urlopen(f"http://127.0.0.1:{self.server.http_port}/metrics", timeout=START_TIMEOUT_S) as answer:
                return set(re.findall(r"geminga_amqp_\w+", answer.read().decode()))

        wanted = set(re.findall(r"geminga_amqp_\w+", ALERTS.read_text()))
        self.assertTrue(wanted)
        self.channel().declare(self.queue)
        wait_until("the metrics of all alerts are served", lambda: wanted <= served())

    def test_definitions_are_checked_whole_imported_and_exported(self):
        text = DEFINITIONS.read_text(encoding="utf-8")
        faulty = text.replace('{}, "type": "quorum"', '{"x-queue-type": "unknown"}').encode()
        self.assertIn("queues[0] 'orders'", self.api(400, "POST", "definitions", faulty)["reason"])
        self.assertEqual(self.api(200, "POST", "definitions?dry-run=true&skip-invalid=true", faulty)["queues"], 2)
        self.api(404, "GET", "vhosts/shop")

        hidden = '{"a": "\u2200", "b": [' + "0," * 100_000 + "0]}"  # in UTF-16 that letter has a byte like a quote
        self.assertIn("JSON values", self.api(400, "PUT", "queues/%2F/hidden", hidden.encode("utf-16"))["reason"])
        report = self.api(200, "POST", "definitions", text.encode("utf-16"))
        self.assertEqual(report["changed"], 10)
        self.assertEqual([note.split()[0] for note in report["notes"]],
                         ["users[0]", "parameters[0]", "policies[0]", "queues[2]", "bindings[2]"])
        self.assertEqual(self.api(200, "POST", "definitions", text.encode("utf-8-sig"))["changed"], 0)
        report = self.api(200, "POST", "definitions", text.replace("60000", "5").encode())
        self.assertIn("it exists and was not changed", report["notes"][-1])
        narrow = text.replace('"read": ".*"', '"read": "^a$"').encode()
        self.assertIn("Authorization is not enabled", self.api(200, "POST", "definitions", narrow)["notes"][-1])
        self.api(400, "PUT", "permissions/shop/shop", {"configure": "", "write": "", "read": ".*"})
        self.assertEqual(self.api.get("permissions/shop/shop")["read"], ".*")
        self.assertEqual(names(self.api.get("queues/" + quote("/büro", safe=""))), ["post 📮"])
        for number in range(3):
            self.api(200, "POST", "exchanges/shop/amq.topic/publish", message("order.new", str(number)))
        wait_until("both policies act", lambda: self.api.get("queues/shop/dead")["messages"] == 1)

        self.api(201, "PUT", "vhosts/copy")
        self.api(200, "POST", "definitions/copy", original := self.api.get("definitions/shop"))
        for section, items in self.api.get("definitions/copy").items():
            self.assertCountEqual(items, original[section])

    def test_the_command_line_changes_and_lists(self):
        operator = Operator(self.server.http_port)
        operator.pulsar("PUT", "namespaces/public/typed")

        def run(name, *words, status=0):
            return operator.run("admin", "amqp", name, "public/typed", *words, status=status)

        run("create-queue", "-n", "a \x1b[2J")
        run("create-exchange", "-n", "x", "--type", "topic")
        run("set-policy", "-n", "short", "--pattern", "^a", "--definition", '{"max-length":1}')
        self.assertRegex(run("list-queues"), r"\na [^\x1b]+ classic +0 +0 +0 +short\n")
        binding = ("--source", "amq.topic", "--exchange", "x", "--key", "k.#")
        run("bind", *binding)
        with tempfile.NamedTemporaryFile("w") as file:
            print(run("export"), file=file, flush=True)
            run("unbind", *binding)
            self.assertIn("Created or replaced: 1.", run("import", "-f", file.name))
        self.assertRegex(run("list-bindings"), r"amq.topic +k.# +exchange +x")
        self.assertIn("no queue 'b'", run("purge-queue", "-n", "b", status=1))

    def test_the_command_line_takes_vhosts(self):
        operator = Operator(self.server.http_port)
        operator.run("admin", "amqp", "create-queue", "-n", "in-default-vhost")
        for vhost in ((), ("/",), ("public/default",)):
            self.assertIn("in-default-vhost", operator.run("admin", "amqp", "list-queues", *vhost))
        operator.pulsar("PUT", "namespaces/public/named")
        self.assertNotIn("in-default-vhost", operator.run("admin", "amqp", "list-queues", "named"))
        self.assertIn("no vhost 'none'", operator.run("admin", "amqp", "list-queues", "none", status=1))


class Deployments(unittest.TestCase):
    def test_each_tenant_sees_only_its_own_over_tls(self):
        files = Certificates(self.enterContext(tempfile.TemporaryDirectory()))
        port, = free_ports(1)
        server = self.enterContext(AmqpStandalone([
            *GUARDED, f"geminga.amqpAdminPortTls={port}", f"tlsCertificateFilePath={files.path('server.pem')}",
            f"tlsKeyFilePath={files.path('server.key')}"]))
        tls, operator = ssl.create_default_context(cafile=files.path("ca.pem")), Operator(server.http_port)
        admin, owner, writer = (Api(port, login(role)["password"], tls) for role in ("admin", "owner", "writer"))
        operator.pulsar("PUT", "tenants/acme", {"adminRoles": ["owner"],
                                                "allowedClusters": operator.pulsar("GET", "clusters")})
        Api(port, "wrong", tls)(401, "GET", "overview")
        admin(201, "PUT", "queues/%2F/secret", DURABLE)
        self.enterContext(server.connect(password=operator.token))
        owner(201, "PUT", "vhosts/acme%2Fa", {"default_queue_type": "quorum"})
        owner(201, "PUT", "queues/acme%2Fa/own", DURABLE)
        self.assertEqual(names(owner.get("queues")), ["own"])
        self.assertEqual(names(owner.get("definitions")["vhosts"]), ["acme/a"])
        self.assertEqual(owner.get("connections"), [])
        owner(404, "DELETE", "connections/" + quote(admin.get("connections")[0]["name"]))
        owner(401, "GET", "queues/%2F/secret")
        owner(401, "PUT", "vhosts/new")
        owner(401, "PUT", "vhosts/other%2Fnew")
        self.assertNotIn("other", operator.pulsar("GET", "tenants"))
        admin(201, "PUT", "vhosts/other%2Fnew")
        owner(401, "POST", "definitions", {"queues": [{"name": "q", "vhost": "/"}]})
        owner(401, "PUT", "operator-policies/acme%2Fa/p", {"pattern": "", "definition": {"max-length": 1}})
        owner(400, "PUT", "queues/acme%2Fa/tap", DURABLE | {"arguments": {"x-pulsar-topic": "public/default/t"}})

        self.assertEqual(writer.get("vhosts"), [])
        operator.pulsar("POST", "namespaces/acme/a/permissions/writer", ["produce"])
        writer(200, "POST", "exchanges/acme%2Fa/amq.default/publish", message("own"))
        writer(401, "POST", "queues/acme%2Fa/own/get", PEEK)
        writer(401, "DELETE", "queues/acme%2Fa/own")
        writer(401, "DELETE", "vhosts/acme%2Fa")

        tap = DURABLE | {"arguments": {"x-pulsar-topic": "t"}}
        operator.pulsar("PUT", "persistent/acme/a/t")
        operator.pulsar("POST", "namespaces/acme/a/permissions/writer", ["produce", "consume"])
        writer(401, "PUT", "queues/acme%2Fa/tap", tap)
        owner(201, "PUT", "queues/acme%2Fa/tap", tap)
        writer(401, "POST", "queues/acme%2Fa/tap/get", PEEK)
        owner(204, "DELETE", "queues/acme%2Fa/tap")

        server.restart(signal.SIGTERM)
        self.assertEqual([(row["name"], row["messages"]) for row in writer.get("queues")], [("own", 1)])
        self.assertEqual(owner.get("vhosts")[0]["default_queue_type"], "quorum")
        operator.pulsar("DELETE", "persistent/acme/a/t?force=true")
        owner(204, "DELETE", "vhosts/acme%2Fa")

    def test_an_import_that_a_stop_has_interrupted_can_be_repeated(self):
        server = self.enterContext(AmqpStandalone(flags=["--loops=2"], management=True))
        api = Api(server.management_port)
        file = {"queues": [{"name": f"q{number}"} | DURABLE for number in range(20)], "bindings": [
            {"source": "amq.direct", "destination": "q0", "destination_type": "queue", "routing_key": str(number)}
            for number in range(3000)]}

        def begin(*request):
            connection = http.client.HTTPConnection("127.0.0.1", server.management_port, timeout=START_TIMEOUT_S)
            self.enterContext(contextlib.closing(connection)).request(*request)

        begin("POST", "/api/definitions/%2F", json.dumps(file))
        wait_until("the import has begun", lambda: api.get("queues?disable_stats=true"))
        for path in ("overview", "queues", "connections", "definitions"):
            begin("GET", f"/api/{path}")
        self.assertEqual(server.end(signal.SIGTERM), 0, server.whole_log()[-4000:])
        server.start()
        api(204, "POST", "definitions/%2F", file)
        self.assertEqual(len(api.get("definitions")["bindings"]), 3000)

    def test_a_page_counts_only_its_queues_and_a_sum_counts_all(self):
        server = self.enterContext(AmqpStandalone(flags=["--loops=2"], management=True))
        api = Api(server.management_port)
        api(204, "POST", "definitions", {"vhosts": [{"name": "other"}], "queues": [
            DURABLE | {"name": f"q{number * 7 % 12}", "vhost": vhost}
            for number in range(12) for vhost in ("other", "/")]})
        for number in range(12):
            api(200, "POST", "exchanges/other/amq.default/publish", message(f"q{number}"))
        self.assertEqual(server.end(signal.SIGTERM), 0)
        server.start()

        def loaded():
            with urlopen(f"{server.http}/admin/v2/broker-stats/load-report", timeout=START_TIMEOUT_S) as answer:
                return json.load(answer)["numTopics"]

        before = loaded()
        self.assertEqual([row["messages"] for row in api.get("queues/other?page=2&page_size=3")["items"]], [1] * 3)
        self.assertLessEqual(loaded() - before, 3)
        for _ in range(2):  # with idle queues, then with all running
            overview = api.get("overview")
            self.assertEqual((overview["queue_totals"]["messages"], overview["object_totals"]["queues"]), (12, 24))
            self.assertEqual({row["name"]: row["messages"] for row in api.get("vhosts")}, {"/": 0, "other": 12})
        for kind in ("queues", "exchanges"):
            for order in ("", "sort=name", "sort=name&sort_reverse=true", "sort_reverse=true", "sort=messages"):
                whole = [(row["vhost"], row["name"]) for row in api.get(f"{kind}?{order}")]
                pages = [api.get(f"{kind}?{order}&page_size=5&page={1 + at // 5}") for at in range(0, len(whole), 5)]
                self.assertEqual([(row["vhost"], row["name"]) for page in pages for row in page["items"]], whole)
                self.assertEqual({(page["filtered_count"], page["page_count"]) for page in pages},
                                 {(len(whole), len(pages))})

    def test_the_vhost_default_can_have_its_own_namespace(self):
        server = self.enterContext(AmqpStandalone(["geminga.amqpVhosts=default=public/other"], management=True))
        api = Api(server.management_port)
        vhosts = ["/", "default"]
        api(204, "POST", "definitions", {"queues": [DURABLE | {"name": "q", "vhost": vhost} for vhost in vhosts]})
        self.assertCountEqual([row["vhost"] for row in api.get("queues")], vhosts)

    def test_a_hash_is_the_same_on_all_brokers_and_chance_stays_on_one(self):
        cluster = self.enterContext(AmqpBrokers(2))
        channels = [self.enterContext(broker.connect()).channel(confirms=True) for broker in cluster.brokers]
        first = channels[0]
        first.declare_exchange("hash", "x-consistent-hash")
        for queue in "abc":
            first.bind(first.declare(queue).queue, "hash", "2")

        def spread(channel):
            for key in range(30):
                channel.publish("hash", str(key), b"%d" % key)
            self.assertFalse(channel.wait_confirms())
            return [[each.body for each in channel.drain(queue)] for queue in "abc"]

        expected = spread(first)
        self.assertTrue(all(expected))
        self.assertEqual(spread(channels[1]), expected)

        first.declare_exchange("random", "x-local-random")
        for number, channel in enumerate(channels):
            channel.bind(channel.declare(f"own{number}", exclusive=True).queue, "random")
        for number, channel in enumerate(channels):
            for _ in range(20):
                channel.publish("random", "")
            channel.wait_confirms()
            self.assertEqual(channel.count(f"own{number}"), 20)

        # The first broker may not know of the deletion yet. What it confirms has to be in the other queue.
        first.declare_exchange("pair", "x-consistent-hash")
        first.bind(first.declare("stays").queue, "pair", "1")
        for _ in range(5):
            channels[1].bind(channels[1].declare("leaves", exclusive=True).queue, "pair", "9")
            channels[1].call("queue.delete", queue="leaves")
            for key in range(10):
                first.publish("pair", str(key))
            self.assertEqual(len(first.wait_confirms()) + len(first.drain("stays")), 10)

        cluster.brokers[1].end(signal.SIGTERM)
        cluster.brokers[1].start()
        self.assertEqual(spread(self.enterContext(cluster.brokers[1].connect()).channel(confirms=True)), expected)

    def test_one_broker_answers_for_the_cluster(self):
        cluster = self.enterContext(AmqpBrokers(2, management=True))
        api = Api(cluster.management_port)
        wait_until("both brokers are known", lambda: len(api.get("nodes")) == 2)
        client = self.enterContext(cluster.brokers[1].connect())
        channel = client.channel(confirms=True)
        for number in range(4):
            channel.declare(f"q{number}", exclusive=number == 0)
            channel.publish("", f"q{number}")
        channel.wait_confirms()
        queues, (connection,), overview = api.get("queues"), api.get("connections"), api.get("overview")
        self.assertEqual([queue["messages"] for queue in queues], [1] * 4)
        self.assertEqual(queues[0]["node"], connection["node"])
        self.assertNotEqual(overview["node"], connection["node"])
        self.assertEqual((overview["queue_totals"]["messages"], overview["object_totals"]["channels"]), (4, 1))

        for _ in range(700):  # more than one page of a survey
            client.channel()
        self.assertEqual(sorted(row["number"] for row in api.get("channels")), list(range(1, 702)))
        api(204, "DELETE", "connections/" + quote(connection["name"]), headers={"X-Reason": "enough"})
        with self.assertRaisesRegex(Closed, "CONNECTION_FORCED - enough"):
            channel.receive()
