"""`geminga apply`: round trips, mistakes, pruning, and failures on the way."""

import base64
import http.server
import json
import os
import subprocess
import tempfile
import threading
import unittest
import urllib.error
import urllib.request
from pathlib import Path

import pulsar

from tests.interop.support.amqp_servers import AmqpBrokers, AmqpStandalone
from tests.interop.support.mosquitto_files import WITH_USERS
from tests.interop.support.mqtt_admin import Operator
from tests.interop.support.servers import START_TIMEOUT_S, program
from tests.interop.support.transcripts import blocks

PASSWORDS = {"ann": "secret of ann", "root": "secret of root"}
RATE = "{dispatchThrottlingRateInMsg: 5}"
SHARED_POLICIES = f"""
maxConsumersPerSubscription: 3
maxSubscriptionsPerTopic: 4
publishRate: {{publishThrottlingRateInMsg: 100}}
dispatchRate: {RATE}
subscriptionDispatchRate: {RATE}
replicatorDispatchRate: {RATE}
subscribeRate: {{subscribeThrottlingRatePerConsumer: 9}}
messageTTL: 60
retention: {{retentionTimeInMinutes: 60, retentionSizeInMB: 100}}
backlogQuota: {{limitSize: 1000000, policy: producer_exception}}
backlogAgeQuota: {{limitTime: 60}}
inactiveTopicPolicies: {{maxInactiveDurationSeconds: 99}}
persistence: {{bookkeeperEnsemble: 1, bookkeeperWriteQuorum: 1, bookkeeperAckQuorum: 1}}
compactionThreshold: 1000
deduplicationSnapshotInterval: 7
schemaCompatibilityStrategy: FULL
schemaValidationEnforced: true
autoSubscriptionCreation: {{allowAutoSubscriptionCreation: true}}
subscriptionTypesEnabled: [Shared, Failover]
delayedDelivery: {{active: true, tickTime: 50}}
dispatcherPauseOnAckStatePersistent: true
entryFilters: {{entryFilterNames: jms}}""".strip().replace("\n", ", ")
WHOLE = f"""
users:
  ann: {{passwordEnv: ANN, tags: [monitoring]}}
  root: {{superuser: true, passwordFile: root.password}}
  "1":
tenants:
  shop: {{adminRoles: [root, ann], limits: {{topics: 500, storedBytes: 10000000000}}}}
namespaces:
  shop/eu:
    policies: {{{SHARED_POLICIES}, maxProducersPerTopic: 1, maxConsumersPerTopic: 2, maxUnackedMessagesPerConsumer: 5,
      maxUnackedMessagesPerSubscription: 6, subscriptionExpirationTime: 8, offloadThreshold: 9,
      offloadThresholdInSeconds: 10, offloadDeletionLagMs: 11, deduplication: true, isAllowAutoUpdateSchema: false,
      schemaAutoUpdateCompatibilityStrategy: Forward, subscriptionAuthMode: Prefix, encryptionRequired: true,
      autoTopicCreation: {{allowAutoTopicCreation: false}}, maxTopicsPerNamespace: 99, allowedClusters: [standalone]}}
    properties: {{kafka.default.retention.ms: 1000, "a/b c+%": "no", empty: ""}}
    grants: {{ann: [produce, consume], "a b+c": [consume]}}
    rules:
      User:ann:
        kafka:
        - {{permission: allow, operation: read, resourceType: group, patternType: prefixed, name: g, host: "*"}}
        rabbitmq: [{{configure: "^a", write: ".*", read: ""}}]
        mosquitto: [{{access: read, topic: "b/#"}}, {{access: deny, topic: a}}]
    topics:
      paid:
        partitions: 3
        protocol: kafka
        properties: {{kafka.retention.ms: 86400000, owner: "ü\\e[31m\\n"}}
        grants: {{ann: [consume]}}
        policies: {{{SHARED_POLICIES}, maxProducers: 1, maxConsumers: 2, maxUnackedMessagesOnConsumer: 5,
          maxUnackedMessagesOnSubscription: 6, maxMessageSize: 1000, deduplicationEnabled: false,
          replication: [standalone]}}
      "plain +%ü": {{properties: {{"010": 010, "k +&": v}}, policies: {{schemaValidationEnforced: false}}}}
      bare:
  shop/amqp:
    exchanges: {{orders: {{type: topic}}, inner: {{internal: true}}}}
    queues:
      work: {{arguments: {{x-queue-type: quorum, x-max-length: 10}}}}
      a/b:
      log: {{arguments: {{x-queue-type: stream}}}}
    bindings:
    - {{source: orders, destination: work, routing_key: "eu.#"}}
    - {{source: amq.headers, destination: a/b, arguments: {{x-match: any, n: 1}}}}
    - {{source: orders, destination: inner, destination_type: exchange}}
    amqpPolicies: {{ttl: {{pattern: "^w", definition: {{message-ttl: 5000}}, priority: 2}}}}
    amqpOperatorPolicies: {{cap: {{pattern: "^a", apply-to: queues, definition: {{max-length: 9}}}}}}
"""
EMPTIED = """
tenants: {shop: {limits: {}}}
namespaces:
  shop/eu:
    {policies: {}, properties: {}, grants: {}, rules: {},
     topics: {paid: {policies: {}, properties: {}, grants: {}}, "plain +%ü": {properties: {}, policies: {}}}}
  shop/amqp: {exchanges: {}, queues: {}, bindings: [], amqpPolicies: {}, amqpOperatorPolicies: {}}
"""
LEFT = """namespaces:
  public/default: {}
  shop/amqp: {}
  shop/eu:
    policies:
      allowedClusters: [standalone]
      isAllowAutoUpdateSchema: false
      schemaAutoUpdateCompatibilityStrategy: Forward
    topics:
      paid:
        partitions: 3
        protocol: kafka
      "plain +%ü": {}
tenants:
  public: {}
  shop: {}
"""


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="apply-")))
        (self.folder / "root.password").write_text(PASSWORDS["root"] + "\n")

    def use(self, server):
        self.operator = Operator(server.http_port)
        self.url, self.server = self.operator.url, server

    def run_apply(self, *words, status=0, ann=PASSWORDS["ann"]):
        done = subprocess.run([program(), "apply", *words, "--url", self.url, "--token", self.operator.token],
                              capture_output=True, text=True, timeout=START_TIMEOUT_S, check=False,
                              env=os.environ | {"ANN": ann})
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.assertNotIn("secret of", done.stdout + done.stderr)
        return done.stdout + (done.stderr if status else "")

    def apply(self, text, *words, encoding="utf-8", newline="\n", **options):
        (self.folder / "cluster.yaml").write_text(text, encoding, newline=newline)
        return self.run_apply(self.folder / "cluster.yaml", *words, **options)

    def export(self):
        return self.run_apply("--export")

    def produce(self, url, topic):
        subprocess.run([program(), "produce", topic, "-m", "x", "--service-url", url],
                       check=True, capture_output=True, timeout=START_TIMEOUT_S)

    def refuse(self, text, cause, *words):
        before = self.export()
        self.assertIn(cause, self.apply(text, *words, status=2))
        self.assertEqual(self.export(), before)


class WholeClusters(Case):
    """Each test has servers of its own."""

    def start(self, *config):
        self.use(self.enterContext(AmqpStandalone((*WITH_USERS, *config))))

    def logs_in(self, user, password):
        login = base64.b64encode(f"{user}:{password}".encode()).decode()
        request = urllib.request.Request(f"{self.url}/admin/v2/users/{user}", None, {"Authorization": f"Basic {login}"})
        try:
            with urllib.request.urlopen(request, timeout=START_TIMEOUT_S):
                return True
        except urllib.error.HTTPError as error:
            error.close()
            return False

    def test_an_export_makes_an_empty_cluster_equal_and_pruning_empties_it(self):
        self.start()
        empty = self.export()
        self.assertIn('+ topic shop/eu/paid: {"partitions": 3', self.apply(WHOLE, "--dry-run", status=1))
        self.assertEqual(self.export(), empty)
        self.apply(WHOLE)
        for encoding, newline in (("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n")):
            self.assertEqual(self.apply(WHOLE, "--prune", encoding=encoding, newline=newline), "No changes.\n")
        ask = self.operator.pulsar
        self.assertEqual(ask("GET", "persistent/shop/eu/paid/messageTTL"), 60)
        self.assertEqual(ask("GET", "namespaces/shop/eu/backlogQuotaMap")["message_age"]["limitTime"], 60)
        self.assertEqual(ask("GET", "persistent/shop/eu/plain%20%2B%25%C3%BC/properties"), {"010": "010", "k +&": "v"})
        self.assertTrue(all(self.logs_in(*login) for login in PASSWORDS.items()))
        first = self.export()
        self.assertNotRegex(first, r"(?i)password|hash|scram|ratePeriodInSecond|\x1b")

        self.start()
        self.apply(first)
        self.assertEqual(self.export(), first)
        self.assertEqual(self.apply(first, "--prune", "--dry-run"), "No changes.\n")
        self.assertEqual(self.apply(EMPTIED), "No changes.\n")
        superuser, self.operator = self.operator, Operator(self.server.http_port, role="ann")
        own = "namespaces: {shop/own: {topics: {t: {policies: {messageTTL: 1}}}, queues: {q: }}}"
        self.apply(own)
        self.assertEqual(self.apply(own), "No changes.\n")
        self.assertIn("cannot read", self.apply("namespaces: {public/default: }", status=2))
        self.operator = Operator(self.server.http_port, role="stranger")
        self.assertIn(self.operator.request("GET", "v2/namespaces/shop/own/topicSettings")[0], (401, 403))
        self.operator = superuser
        self.apply(EMPTIED, "--prune")
        self.assertEqual(self.export().split("users:")[0], LEFT)
        self.refuse("tenants: {}\nnamespaces: {}", "the file names no topics", "--prune")
        self.refuse("tenants: {}", "the file names no namespaces", "--prune")
        self.apply("tenants: {}\nnamespaces: {public/default: {topics: {}}}", "--prune")
        self.assertEqual(self.export().split("users:")[0], empty)

    def test_passwords_change_and_the_last_superuser_stays(self):
        self.start()
        users = "users: {ann: {passwordEnv: ANN}, root: {superuser: true, passwordFile: root.password}}"
        self.apply(users)
        self.assertEqual(self.apply(users, ann="secret of others"), "~ user ann (new password)\n1 change made.\n")
        self.assertTrue(self.logs_in("ann", "secret of others"))
        self.assertEqual(self.apply("users: {root: }"), "No changes.\n")
        for text in ("users: {}", "users: {root: }", "users: {new: {superuser: true}}"):
            self.refuse(text, "no superuser", "--prune")
        self.refuse("users: {root: {superuser: false}}", "cluster.yaml:1: no superuser")
        self.refuse("users: {root: {superuser: true}}\nnamespaces: {public/default: {grants: {ann: [produce]}}}",
                    ":2: grant ann of public/default: the user ann would be pruned", "--prune")
        self.apply("users: {admin: {passwordEnv: ANN}}", "--prune")  # in superUserRoles
        self.assertEqual(self.export().split("users:")[1], "\n  admin: {}\n")
        self.refuse("users: {}", "no superuser", "--prune")

    def test_the_settings_of_topics_show_no_credentials_and_nothing_that_is_denied(self):
        self.start("managedLedgerOffloadTenantPlaces=shop=http://127.0.0.1:1/b")
        deny = "{permission: deny, operation: all, resourceType: topic, patternType: literal, host: '*', name: unseen}"
        self.apply("tenants: {shop: {adminRoles: [ann]}}\nnamespaces: {shop/eu: {topics: {open: , unseen: },"
                   f" rules: {{'User:ann': {{kafka: [{deny}]}}}}}}}}")
        self.operator.pulsar("POST", "persistent/shop/eu/open/offloadPolicies", {
            "managedLedgerOffloadDriver": "aws-s3", "s3ManagedLedgerOffloadBucket": "b",
            "s3ManagedLedgerOffloadServiceEndpoint": "http://127.0.0.1:1", "s3ManagedLedgerOffloadRegion": "r",
            "s3ManagedLedgerOffloadCredentialId": "id", "s3ManagedLedgerOffloadCredentialSecret": "secret of s3"})
        self.operator.pulsar("POST", "persistent/shop/eu/open/group/dispatchRate", {"dispatchThrottlingRateInMsg": 5})
        superuser, self.operator = self.operator, Operator(self.server.http_port, role="ann")
        topics = self.operator.pulsar("GET", "namespaces/shop/eu/topicSettings")["topics"]
        self.assertNotRegex(json.dumps(topics), 'secret of|"group"')
        self.assertEqual(list(topics), ["open"])
        self.assertEqual(self.operator.request("DELETE", "v2/persistent/shop/eu/unseen/ifEmpty")[0], 403)
        self.assertEqual(self.apply("namespaces: {shop/eu: {topics: {open: }}}", "--prune"), "No changes.\n")
        self.assertEqual(len(superuser.pulsar("GET", "namespaces/shop/eu/topicSettings")["topics"]), 2)

    def test_any_broker_of_a_cluster_serves(self):
        brokers = self.enterContext(AmqpBrokers(2))
        topics = {f"t{i}": {"partitions": i % 2, "policies": {"messageTTL": i + 1}} for i in range(8)}
        text = {"namespaces": {"public/two": {"topics": topics, "queues": {"q": {}}}}}
        first, second = (Operator(broker.address.http_port) for broker in brokers.brokers)
        for team in ("a", "b"):
            for topic in topics.values():
                topic["properties"] = {"team": team}
            self.operator, self.url = first, first.url
            self.apply(json.dumps(text, indent="\t"))
            self.url = second.url
            self.assertEqual(self.apply(json.dumps(text), "--prune"), "No changes.\n")
        self.assertIn("9 changes made", self.apply("namespaces: {public/two: {topics: {}, queues: {}}}", "--prune"))

        self.apply("namespaces: {public/two: {topics: {wide: &p {partitions: 12}, idle0: *p, idle1: *p},"
                   " policies: {retention: {retentionSizeInMB: -1, retentionTimeInMinutes: -1}}}}")
        self.produce(brokers.url, "public/two/wide-partition-11")
        for i, operator in enumerate((first, second)):  # for each partition, one of them has to ask the owner
            self.assertIn("has messages", operator.request("DELETE", "v2/persistent/public/two/wide/ifEmpty")[1])
            for partition in range(6):
                path = f"v2/persistent/public/two/idle{i}-partition-{partition}"
                self.assertIn(204, [asked.request("DELETE", path)[0] for asked in (first, second)])
            operator.pulsar("DELETE", f"persistent/public/two/idle{i}/ifEmpty")
        self.assertCountEqual(second.pulsar("GET", "persistent/public/two"),
                              [f"persistent://public/two/wide-partition-{i}" for i in range(12)])


class Relay(http.server.BaseHTTPRequestHandler):
    """Passes requests to the broker. `server.fault(method, path)` may return a status, or 0 to drop the answer."""

    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = self.server.fault(self.command, self.path)
        status, answer = fault, '{"reason": "there is no such path"}'
        if not fault:
            status, answer = self.server.operator.request(self.command, self.path.removeprefix("/admin/"),
                                                          json.loads(body or "null"))
        if fault == 0:
            return
        text = (answer if status >= 300 else json.dumps(answer)).encode()
        self.send_response(200 if status < 300 else status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_PUT = do_POST = do_DELETE = relay  # noqa: N815

    def log_message(self, *_):
        pass


class OneServer(Case):
    @classmethod
    def setUpClass(cls):
        cls.shared = cls.enterClassContext(AmqpStandalone())

    def setUp(self):
        super().setUp()
        self.use(self.shared)

    def relay(self, fault):
        """Returns the URL of a relay."""
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay)
        server.socket.listen(64)
        server.fault = lambda method, path: 503 if path.endswith("/version") else fault(method, path)
        server.operator = self.operator
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def relay_before_deletions(self, act):
        def fault(method, _):
            if method == "DELETE":
                act()
        return self.relay(fault)

    def test_a_mistake_changes_nothing_and_names_its_line(self):
        self.apply("namespaces: {public/old: {topics: {four: {partitions: 4}, plain: }, queues: {q: }}}")
        self.server.ask("PUT", "/admin/v3/amqp/public/old/exchange?name=brief", {"durable": False})
        before = self.export()
        self.assertNotIn("brief", before)
        bomb = ", ".join(f"a{i}: &a{i} [{', '.join([f'*a{i - 1}' if i else 'x'] * 10)}]" for i in range(9))
        for mistake, cause in (
                ("topcs: {}", "unknown key 'topcs'; did you mean 'topics'?"),
                ("topics: {a: , a: }", "the key 'a' is already in line 5"),
                ("topics:", "'topics' must be a map"),
                ("topics: {a: {partitions: '4'}}", "'partitions' must be a whole number"),
                ("topics: {a: {partitions: 010}}", "'partitions' must be a whole number"),
                ("topics: {a: {partitions: 1000000}}", "at most 100000 partitions"),
                ("topics: {a-partition-0: }", "that of a partition"),
                ("topics: {__change_events: }", "themselves"),
                ("topics: {four: {partitions: 3}}", "it has 4 partitions, and cannot lose any"),
                ("topics: {plain: {partitions: 3}}", "cannot get any"),
                ("topics: {plain: {protocol: kafka}}", "protocol cannot change"),
                ("topics: {a: {properties: {kafka.retention.ms: 7d}}}", "retention.ms"),
                ("topics: {a: {properties: {kafka.retension.ms: 7}}}", "Unknown topic config"),
                ("topics: {a: {properties: {geminga.x: y}}}", "only the broker sets it"),
                ("topics: {a: {partitions: 1e3}}", "'partitions' must be a whole number"),
                ("queues: {r: {arguments: {x-max-length: 010}}}", "x-max-length"),
                ("queues: {r: {arguments: {x-single-active-consumer: no}}}", "x-single-active-consumer"),
                ("topics: &loop {a: *loop}", "no anchor"), ("topics: {a: , 'a': }", "already in line 5"),
                ("policies: {deduplication: yes}", "must be true or false"),
                ("policies: {retention: {minutes: 5}}", "unknown key 'minutes'"),
                ("policies: {retention: {retentionSizeInMB: 5}}", "Invalid retention policy"),
                ("policies: {retention: {retentionSizeInMB: 1, retentionTimeInMinutes: 1}, "
                 "backlogQuota: {limitSize: 9999999}}", "must exceed"),
                ("policies: {replication: [mars]}", "the cluster 'mars' does not exist"),
                ("policies: {offloadPolicies: {}}", "may hold credentials"),
                ("grants: {ann: [eat]}", "must be one of produce, consume"),
                ("rules: {User:ann: {mosquitto: [{access: eat}]}}", "rules User:ann of public/old"),
                ("rules: {User:ann: {mosquitto: [{access: read, topic: a}]}}", "authoriz"),
                ("queues: {q: {arguments: {x-max-length: 1}}}", "AMQP cannot change that"),
                ("queues: {r: {arguments: {x-max-length: many}}}", "x-max-length"),
                ("exchanges: {brief: }", '"durable": false'),
                ("exchanges: {x: {type: square}}", "square"),
                ("bindings: [{source: none, destination: q}]", "source or destination is missing"),
                ("bindings: [{source: amq.topic, destination: q}, {destination: q, source: amq.topic}]", "already"),
                ("topics: *none", "no anchor"), ("<<: {}", "merge key"), ("topics: !!map {}", "tags"),
                ('topics: {"a\\0": }', "NUL"), ("topics: {a: b: c}", "did not find"), ("topics: \x01", "control"),
                ("topics: " + "[" * 100000, "nested more than 32"), (f"topics: {{{bomb}}}", "aliases expanded")):
            with self.subTest(mistake[:60]):
                said = self.apply(f"tenants: {{new: }}\nnamespaces:\n  new/new:\n  public/old:\n    {mistake}\n",
                                  status=2)
                self.assertIn(f"{self.folder}/cluster.yaml:5: ", said)
                self.assertIn(cause, said)
        for text, cause in (("", ":1: the file is empty"), ("[]", ":1: the file must be a map"),
                            ("tenants: {a: }\n---\n{}", ":2: a second document"), ("#" * (17 << 20), "cluster.yaml"),
                            ("namespaces: {none/a: }", "its tenant is neither"), ("namespaces: {a: }", "TENANT/"),
                            ("tenants: {../a: }", "may only have"), ("tenants: {pulsar: }", "belongs to the brokers"),
                            ("users: {a: {password: secret of a}}", "unknown key 'password'"),
                            ("users: {a: {password=secret of a}}", "unknown key 'password='"),
                            ("users: {a: {passwordEnv: secret of a}}", "not set"),
                            ("users: {a: {passwordFile: secret of a}}", "cannot be used"),
                            ("users: {'a:b': }", "no colon")):
            with self.subTest(text[:60]):
                self.assertIn(cause, self.apply(text, status=2))
        self.assertEqual(self.export(), before)

    def test_the_example_of_the_manual_applies(self):
        example, = (text for language, text in blocks("docs/commands.md") if language == "yaml")
        (self.folder / "billing.password").write_text("secret of billing")
        self.apply(example)
        self.assertEqual(self.apply(example), "No changes.\n")

    def test_values_that_limit_each_other_change_in_either_direction(self):
        for size, partitions in ((10, 2), (100, 3), (1, 3)):
            text = (f"namespaces: {{public/sizes: {{policies: &p {{backlogQuota: {{limitSize: {size * 500000}}}, "
                    f"retention: {{retentionSizeInMB: {size}, retentionTimeInMinutes: -1}}}}, "
                    f"topics: {{t: {{partitions: {partitions}, policies: *p}}}}}}}}")
            self.apply(text)
            self.assertEqual(self.apply(text), "No changes.\n")

    def test_pruning_spares_messages_and_what_the_file_does_not_name(self):
        self.apply("namespaces: {public/full: {topics: {plain: , parts: {partitions: 3}, empty: }, properties: {a: b},"
                   " queues: {q: , log: {arguments: {x-queue-type: stream}}}, policies: {retention:"
                   " {retentionSizeInMB: -1, retentionTimeInMinutes: -1}}}}\n")
        for topic in ("plain", "parts-partition-2"):
            self.produce(self.server.url, f"public/full/{topic}")
        for queue in ("q", "log"):
            self.server.ask("POST", "/admin/v3/amqp/public/full/publish?name=amq.default",
                            {"routing_key": queue, "payload": "x", "payload_encoding": "string", "properties": {}})
        others = "".join(f", {name}: " for name in self.server.ask("GET", "namespaces/public") if name != "public/full")
        self.refuse(f"namespaces: {{public/more: {{topics: {{}}, queues: {{}}}}{others}}}", "has messages", "--prune")
        text = f"namespaces: {{public/full: {{topics: {{}}, queues: {{}}}}{others}}}"
        for name in ("topic public/full/plain", "topic public/full/parts", "queue q of public/full",
                     "queue log of public/full"):
            self.refuse(text, f"{name} has messages", "--prune")
        self.assertIn("5 changes made", self.apply(text, "--prune", "--delete-messages"))
        self.assertEqual(self.server.ask("GET", "persistent/public/full"), [])
        self.assertEqual(self.server.ask("GET", "namespaces/public/full/properties"), {"a": "b"})

    def test_a_message_that_arrives_just_before_the_deletion_stays(self):
        direct, server = self.url, self.server
        client = pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)

        def half():
            producer = client.create_producer("public/half/__half.shop.t")
            producer.send(b"x", properties={"half.id": "a"})
            producer.close()

        def publish(space):
            server.ask("POST", f"/admin/v3/amqp/public/{space}/publish?name=amq.default",
                       {"routing_key": "q", "payload": "x", "payload_encoding": "string", "properties": {}})

        def get():
            publish("got")
            self.assertIsNotNone(self.enterContext(server.connect(vhost="public/got")).channel().get("q"))

        for space, content, arrive, cause in (
                ("plain", "topics: {t: }", lambda: self.produce(server.url, "public/plain/t"), "has messages"),
                ("parts", "topics: {t: {partitions: 3}}",
                 lambda: self.produce(server.url, "public/parts/t-partition-2"), "has messages"),
                ("half", "topics: {t: }", half, "half messages"),
                ("halves", "topics: {t: {partitions: 2}}",
                 lambda: client.create_producer("public/halves/__half.shop.t"), "half messages"),
                ("queue", "queues: {q: }", lambda: publish("queue"), "not empty"),
                ("stream", "queues: {q: {arguments: {x-queue-type: stream}}}", lambda: publish("stream"), "not empty"),
                ("got", "queues: {q: }", get, "not empty")):
            with self.subTest(space):
                self.url = direct
                text = f"namespaces: {{public/{space}: {{{content}}}}}"
                self.apply(text)
                others = "".join(f", {name}: " for name in server.ask("GET", "namespaces/public")
                                 if name != f"public/{space}")
                self.url = self.relay_before_deletions(arrive)
                said = self.apply(f"namespaces: {{public/{space}: {{topics: {{}}, queues: {{}}}}{others}}}", "--prune",
                                  status=1)
                self.assertIn(cause, said)
                self.url = direct
                self.assertEqual(self.apply(text), "No changes.\n")
        self.assertEqual(len(server.ask("GET", "persistent/public/parts")), 3)

        self.apply("tenants: {late: }\nnamespaces: {late/a: , late/b: }")
        self.url = self.relay_before_deletions(lambda: self.produce(server.url, "late/a/t"))
        self.assertIn("apply again", self.apply("namespaces: {late/b: }", "--prune", status=1))
        self.assertEqual(server.ask("GET", "persistent/late/a/t/internalStats")["numberOfEntries"], 1)

    def test_a_failed_read_is_not_taken_for_absence(self):
        self.apply("tenants: {read: }\nnamespaces: {read/a: {topics: {t: }, queues: {q: }}}")
        before, direct = self.export(), self.url
        text = "namespaces: {read/a: {topics: {}, queues: {}, rules: {}}}"
        for part in ("namespaces/read", "read/a", "topicSettings?after=", "rules?after=", "definitions",
                     "internalStats", "queue?name=q"):
            for fault in (404, 503, 0):
                with self.subTest(part=part, fault=fault):
                    self.url = self.relay(
                        lambda _, path, part=part, fault=fault: fault if path.endswith(part) else None)
                    self.assertIn("cannot read", self.apply(text, "--prune", status=2))
        self.url = self.relay(lambda _, path: 503 if "topicSettings" in path else None)
        self.assertNotIn("tenants:", self.run_apply("--export", status=2))
        self.url = direct
        self.assertEqual(self.export(), before)

    def test_a_run_that_ends_at_any_change_can_be_repeated(self):
        direct = self.url
        for cut in range(7):
            text = (f"tenants: {{cut{cut}: }}\nnamespaces: {{cut{cut}/a: {{policies: {{messageTTL: 5}},"
                    " queues: {q: },"
                    " topics: {t: {partitions: 2, properties: {a: b}, policies: {messageTTL: 6}}, u: }}}")
            answered = iter([None] * cut)
            self.url = self.relay(lambda method, _, answered=answered: None if method == "GET" else next(answered, 0))
            self.assertIn("apply again", self.apply(text, status=1))
            self.url = direct
            self.apply(text)
            self.assertEqual(self.apply(text, "--dry-run"), "No changes.\n")

    def test_topics_beyond_the_first_page_are_seen(self):
        text = json.dumps({"namespaces": {"public/pages": {"topics": {f"t{i}": {} for i in range(2001)}}}})
        with AmqpStandalone() as server:
            self.use(server)
            self.assertIn("2002 changes made", self.apply(text))
            self.assertEqual(self.apply(text), "No changes.\n")


if __name__ == "__main__":
    unittest.main()
