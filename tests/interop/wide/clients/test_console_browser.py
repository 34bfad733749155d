"""The console in headless Chromium. Set GEMINGA_PICTURES=FOLDER to keep a picture of each page, wide and narrow, light
and dark, and GEMINGA_TOPICS=10000 to find the blocked subscription among so many topics."""

import base64
import contextlib
import io
import json
import os
import signal
import subprocess
import tempfile
import time
import unittest
import urllib.request
from decimal import Decimal
from pathlib import Path

import fastavro
import pulsar
from pulsar.schema import AvroSchema, Integer, Record, String

from tests.interop.support.browser import Browser
from tests.interop.support.issuers import AUDIENCE, OPENID, Issuer
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until
from tests.interop.support.teams import request
from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.listeners.test_pulsar_python import Standalone

HOUR_S = 3600
HARD = "50% off <b>&amp; ümlaut заказы"
TOPICS = int(os.environ.get("GEMINGA_TOPICS", "110"))  # beside it


class Order(Record):
    number = Integer()
    note = String()


class SamePort(Standalone):
    """Has the same HTTP port after a restart."""

    def command(self):
        words = super().command()
        words[words.index("--http-port") + 1] = str(self.http_port)
        return words


class Console(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        own = token({"sub": "admin"})  # with which the broker ends transactions
        cls.server = SamePort((
            "authenticationEnabled=true", "authorizationEnabled=true", "transactionCoordinatorEnabled=true",
            "brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
            f"brokerClientAuthenticationParameters=token:{own}", "maxNumPartitionsPerPartitionedTopic=0",
            "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken,"
            "AuthenticationProviderBasic",
            f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}", "superUserRoles=admin"))
        cls.server.start()
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.addClassCleanup(lambda: cls.server.end(signal.SIGTERM))
        cls.token = token({"sub": "admin", "exp": int(time.time()) + HOUR_S})
        cls.client = pulsar.Client(cls.server.url, authentication=pulsar.AuthenticationToken(cls.token),
                                   logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        cls.addClassCleanup(cls.client.close)
        cls.client.subscribe(HARD, "nobody").close()
        producer = cls.client.create_producer(HARD)
        for _ in range(2):
            producer.send(b"x")
        cls.ask("PUT", "many/partitions", 3)
        cls.ask("PUT", "many/subscription/s")  # loads the partitions
        for number in range(TOPICS):
            cls.ask("PUT", f"single-{number}/subscription/s")  # without one it would be deleted as inactive
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.close)

    @classmethod
    def ask(cls, method, path, body=None, root="persistent/public/default"):
        request = urllib.request.Request(
            f"http://127.0.0.1:{cls.server.http_port}/admin/v2/{root}/{path}", method=method,
            data=json.dumps(body).encode(),
            headers={"Content-Type": "application/json", "Authorization": f"Bearer {cls.token}"})
        urllib.request.urlopen(request, timeout=START_TIMEOUT_S).close()

    def setUp(self):
        """Opens the console in a new tab, so nobody is signed in."""
        self.browser.new_tab()
        self.browser.screen(1400)
        self.browser.open(f"http://127.0.0.1:{self.server.http_port}/console/#/topics")
        self.browser.wait_text("Create one with")

    def pictures(self, name):
        folder = os.environ.get("GEMINGA_PICTURES")
        for width in (1400, 400) if folder else ():
            for is_dark in (False, True):
                self.browser.screen(width, is_dark)
                self.browser.picture(f"{folder}/{name}-{width}-{'dark' if is_dark else 'light'}.png")
        self.browser.screen(1400)

    def sign_in(self, words):
        self.browser.type("#token", words)
        self.browser.click("button", "Sign in")

    def open(self, address):
        """Signs in and opens a page."""
        self.browser.run("(address) => { location.hash = address; }", address)
        self.sign_in(self.token)

    def check_faults(self):
        """The browser itself reports answers with status 401."""
        self.assertEqual([fault for fault in self.browser.faults if "401" not in fault], [])

    def test_a_blocked_subscription_is_found_explained_and_reset(self):
        browser = self.browser
        self.pictures("sign-in")
        self.sign_in("no token")
        browser.wait("reason of the refusal", "() => document.querySelector('.fault')?.textContent")
        self.sign_in(self.token)
        browser.wait_text(f"100 of {TOPICS + 2:,} topics")
        browser.type("#search", "OFF <B>")
        browser.click("#blocked")
        browser.wait("the one topic", "() => document.querySelectorAll('tbody tr').length === 1")
        browser.wait_text("No consumer\nnobody")
        self.pictures("topics")
        browser.click("a", HARD)
        browser.wait_text("No consumer is connected; 2 entries wait")
        browser.click("button", "Skip…")
        browser.click("dialog button", "Skip")
        browser.wait_text("nobody has skipped 1 message.")
        browser.wait_text("No consumer is connected; 1 entry waits")
        browser.click("button", "Reset…")
        browser.wait_text("will be delivered")
        self.pictures("reset")
        browser.click("dialog button", "Reset")
        browser.wait_text("nobody continues with the oldest message.")
        browser.wait_text("No consumer is connected; 2 entries wait")
        self.pictures("topic")
        browser.click("button", "Sign out")
        browser.wait_text("Create one with")
        self.check_faults()

    def test_a_message_is_traced_by_its_key_and_its_texts_are_never_markup(self):
        browser, key = self.browser, "<img src=x onerror=alert(1)> & more"
        self.ask("PUT", "traced", {"queue.index": "true", "queue.trace": "true"})
        consumer = self.client.subscribe("traced", "<b>billing", consumer_name="<i>worker")
        self.addCleanup(consumer.close)
        producer = self.client.create_producer("traced", producer_name="<u>shop")
        sent = producer.send(b"x", partition_key=key)
        consumer.receive(1000 * START_TIMEOUT_S)
        self.open("#/topic?name=persistent%3A%2F%2Fpublic%2Fdefault%2Ftraced&tab=trace")
        browser.wait_text("A key is that of a message")
        browser.type("#traced", key)
        browser.click("button", "Find")
        browser.wait_text("1 message. The search has reached the end of the topic.")
        for text in (key, "<b>billing", "sent to consumer '<i>worker'", "stored from producer '<u>shop'"):
            browser.wait_text(text)
        self.assertEqual(browser.run("() => document.querySelectorAll('.card :is(img, b, i, u)').length"), 0)
        self.pictures("trace")
        # Entries of a new ledger make the index store its first run, which is a figure of the topic.
        self.ask("PUT", "traced/unload")
        producer.send(b"y")
        browser.wait_text("Key index runs")
        browser.click("nav a", "Messages")
        browser.click("summary", "onerror")
        browser.click("a", "Where is it?")
        browser.wait_text("stored from producer '<u>shop'")
        browser.wait_text(f"{sent.ledger_id()}:{sent.entry_id()}")
        self.check_faults()

    def test_a_subscription_shows_its_backlog_by_priority(self):
        self.ask("PUT", "ranked", {"queue.priority.max": "9"})
        self.client.subscribe("ranked", "s", consumer_type=pulsar.ConsumerType.Shared).close()
        self.client.create_producer("ranked").send(b"x", properties={"queue.priority": "7"})
        self.open("#/topic?name=persistent%3A%2F%2Fpublic%2Fdefault%2Franked")
        self.browser.wait_text("Priority 7")
        self.check_faults()

    def test_messages_are_decoded_by_their_schema_and_never_markup(self):
        producer = self.client.create_producer("typed", schema=AvroSchema(Order), batching_enabled=True,
                                               batching_max_publish_delay_ms=60000)
        for number in range(3):
            producer.send_async(Order(number=number, note="<img src=x onerror=alert(1)>"), None,
                                partition_key="<i>key", properties={"<b>name": "<b>värde"})
        producer.flush()
        self.open("#/topic?name=persistent%3A%2F%2Fpublic%2Fdefault%2Ftyped&tab=messages")
        self.browser.wait_text('"number": 2, "note": "<img src=x onerror=alert(1)>"')
        self.browser.click("summary", '"number": 1,')
        self.browser.wait_text("AVRO, version 0")
        self.browser.wait_text("<b>värde")
        self.pictures("messages")
        self.browser.click("nav a", "Ledgers")
        self.browser.wait_text("open")
        self.browser.wait_text("127.0.0.1:")
        self.pictures("ledgers")
        self.browser.click("nav a", "Schema")
        self.browser.wait_text('"name": "Order"')
        self.pictures("schema")
        self.browser.click("button", "Send…")
        self.browser.type("#field-payload", '{"number": {"int": 77}, "note": {"string": "by hand"}}')
        self.pictures("send")
        self.browser.click("dialog button", "Send")
        self.browser.wait_text("The message was stored as")
        self.browser.click("nav a", "Messages")
        self.browser.wait_text('"number": 77, "note": "by hand"')
        self.assertEqual(self.browser.run("() => document.querySelectorAll('main img, main b b, main i').length"), 0)
        self.check_faults()

    def test_avro_is_decoded_as_another_library_encodes_it(self):
        node = {"type": "record", "name": "a.Node", "fields": [
            {"name": "long", "type": "long"}, {"name": "double", "type": "double"}, {"name": "yes", "type": "boolean"},
            {"name": "text", "type": ["null", "string"]}, {"name": "raw", "type": "bytes"},
            {"name": "kind", "type": {"type": "enum", "name": "Kind", "symbols": ["A", "B"]}},
            {"name": "hash", "type": {"type": "fixed", "name": "Hash", "size": 2}},
            {"name": "map", "type": {"type": "map", "values": {"type": "array", "items": "int"}}},
            {"name": "time", "type": {"type": "long", "logicalType": "timestamp-millis"}},
            {"name": "next", "type": ["null", "Node"]}, {"name": "last", "type": ["null", "Kind"]}]}
        last = {"long": -(2**40), "double": -0.25, "yes": False, "text": None, "raw": b"", "kind": "A", "hash": b"\0\1",
                "map": {}, "time": 0, "next": None, "last": "B"}
        value = {"long": 2**63 - 1, "double": 1.5, "yes": True, "text": "ümlaut <b>", "raw": b"\xff\0", "kind": "B",
                 "hash": b"\xab\xcd", "map": {"__proto__": [1, -2, 300000], "x": []}, "time": 5, "next": last,
                 "last": None}
        out = io.BytesIO()
        fastavro.schemaless_writer(out, fastavro.parse_schema(node), value)
        found = self.browser.run("""async (bytes, schema) => {
            const { decodeAvro } = await import("/console/avro.js");
            return JSON.stringify(decodeAvro(Uint8Array.from(bytes), schema),
                (_, item) => typeof item === "bigint" ? String(item) : item);
        }""", list(out.getvalue()), node)

        def shown(item):
            if isinstance(item, dict):
                return {name: shown(one) for name, one in item.items()}
            return item.hex() if isinstance(item, bytes) else str(item) if item == 2**63 - 1 else item
        self.assertEqual(json.loads(found), shown(value))
        fault = self.browser.run("""async () => {
            const { decodeAvro } = await import("/console/avro.js");
            const bytes = Uint8Array.from([0x80, 0x80, 0x80, 0x80, 2, 0]);
            try {
                return decodeAvro(bytes, { type: "array", items: "null" }).length;
            } catch (error) {
                return error.message;
            }
        }""")
        self.assertEqual(fault, "it has too many values for its size")

    def test_avro_decimals_and_floats_are_shown_as_they_were_written(self):
        money = {"logicalType": "decimal", "precision": 38, "scale": 2}
        schema = {"type": "record", "name": "Bill", "fields": [
            {"name": "sums", "type": {"type": "array", "items": {"type": "bytes", **money}}},
            {"name": "fixed", "type": {"type": "fixed", "name": "Money", "size": 16, **money}},
            {"name": "share", "type": "float"}]}
        sums, out = ["-12.34", "0.05", "-1.28", "90071992547409.93"], io.BytesIO()
        fastavro.schemaless_writer(out, fastavro.parse_schema(schema),
                                   {"sums": list(map(Decimal, sums)), "fixed": Decimal("-0.01"), "share": 0.1})
        found = self.browser.run("""async (bytes, schema) =>
            (await import("/console/avro.js")).decodeAvro(Uint8Array.from(bytes), schema)""",
                                 list(out.getvalue()), schema)
        self.assertEqual(found, {"sums": sums, "fixed": "-0.01", "share": 0.1})

    def test_a_role_of_one_namespace_begins_with_the_topics(self):
        self.browser.run("() => { location.hash = '#/'; }")
        self.sign_in(token({"sub": "guest"}))
        self.browser.wait_text("Choose a namespace above.")
        self.assertNotIn("super-user", self.browser.text())
        self.check_faults()

    def test_cluster_and_namespaces(self):
        self.open("#/cluster")
        self.browser.wait_text("No ledger is marked as lacking copies.")
        self.browser.wait_text("writable")
        self.assertIn("leader", self.browser.text())
        self.pictures("cluster")
        self.browser.click("nav a", "Namespaces")
        self.browser.wait_text("public/default")
        self.pictures("namespaces")
        self.browser.click("a", "public/default")
        self.browser.wait_text("Replicates to")
        self.pictures("namespace")
        self.check_faults()

    def test_the_region_names_what_is_not_replicated(self):
        self.open("#/region")
        self.browser.wait_text("Lost if standalone fails now")
        self.assertRegex(self.browser.text(), r"public/default\s+\d+\s+–\s+all\s+all")
        self.pictures("region")
        self.check_faults()

    def choose_policy(self, title):
        self.browser.wait("the list of policies", """(title) => {
            const list = document.querySelector("#policy");
            if (list) list.value = title;
            list?.dispatchEvent(new Event("change"));
            return Boolean(list);
        }""", title)

    def test_two_people_change_one_policy(self):
        browser = self.browser
        self.open("#/namespace?name=public%2Fdefault")
        self.choose_policy("Time to live")
        browser.type("dialog input[type=number]", "3600")
        self.ask("POST", "messageTTL", 77, "namespaces/public/default")  # another operator
        browser.click("dialog button", "Change")
        browser.wait_text("Another person has changed this")
        browser.wait("the new value", "() => document.querySelector('dialog input[type=number]').value === '77'")
        self.pictures("policy")
        browser.type("dialog input[type=number]", "7200")
        browser.click("dialog button", "Change")
        browser.wait_text("Time to live of public/default: Seconds: 7200")
        browser.wait_text("2 h")
        browser.click("button", "Change Time to live")
        browser.click("dialog label", "Use the default of the brokers")
        browser.click("dialog button", "Change")
        browser.wait_text("Time to live of public/default: default")
        browser.run("(address) => { location.hash = address; }",
                    "#/topic?name=persistent%3A%2F%2Fpublic%2Fdefault%2Fmany&tab=policies")
        browser.wait_text("The topic has no policies of its own")
        self.choose_policy("Producers of a topic")
        browser.type("dialog input[type=number]", "5")
        browser.click("dialog button", "Change")
        browser.wait_text("Producers: 5")
        self.pictures("topic-policies")
        self.check_faults()

    def test_permissions_are_granted_and_revoked(self):
        browser = self.browser
        self.open("#/namespace?name=public%2Fdefault")
        browser.click("button", "Grant…")
        browser.type("#role", "b/ob <i>")
        browser.click("dialog input[data-action=consume]")
        browser.click("dialog button", "Grant")
        browser.wait_text("b/ob <i> may now: consume.")
        browser.wait("the role", "() => document.querySelector('td.name')?.textContent === 'b/ob <i>'")
        self.pictures("permissions")
        browser.click("td button", "Change…")
        browser.click("dialog input[data-action=consume]")
        browser.click("dialog button", "Revoke all")
        browser.wait_text("No role has a permission here.")
        self.check_faults()

    def test_an_open_transaction_is_found_and_aborted(self):
        with subprocess.Popen([program(), "produce", "in-transaction", "-m", "x", "-n", "1000", "-r", "1",
                               "--transaction-timeout", "1h", "--url", self.server.url, "--token", self.token],
                              stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as process, contextlib.ExitStack() as ending:
            ending.callback(process.kill)  # after a failure it would go on sending
            self.open("#/transactions")
            self.browser.wait_text("OPEN")
            self.browser.wait_text("Ready")
            self.pictures("transactions")
            self.browser.click("button", "Abort…")
            self.browser.click("dialog button", "Abort")
            self.browser.wait_text("was aborted.")
            self.browser.wait_text("No transaction is open.")
            self.assertEqual(process.wait(START_TIMEOUT_S), 1)
        self.check_faults()

    def test_a_user_is_added_gets_a_rule_signs_in_and_is_removed(self):
        browser, name = self.browser, "<b>ann&amp;"
        self.open("#/users")
        browser.click("button", "Add a user…")
        for field, text in (("name", name), ("password", "geheim ü"), ("again", "geheim ü")):
            browser.type(f"#new-{field}", text)
        self.pictures("add-user")
        browser.click("dialog button", "Add")
        browser.wait_text(f"{name} was added.")
        browser.wait_text("Password…")
        self.pictures("users")
        browser.run("() => { location.hash = '#/rules?namespace=public/default'; }")
        browser.click("button", "Add a rule…")
        browser.type("#rule-user", name)
        browser.type("#rule-name", "<i>orders")
        self.pictures("add-rule")
        browser.click("dialog button", "Add")
        browser.wait_text('Allow Read on Topic LITERAL "<i>orders" from *')
        self.pictures("rules")
        browser.click("button", "Remove…")
        browser.click("dialog button", "Remove")
        browser.wait_text("The namespace has no rules.")
        browser.open(f"http://127.0.0.1:{self.server.http_port}/console/#/users")
        browser.click("button", "Sign out")
        browser.type("#user", name)
        browser.type("#password", "geheim ü")
        browser.click("button", "Sign in")
        browser.wait_text("Only superusers see the other users.")
        browser.click("button", "Password…")
        for field in ("password", "again"):
            browser.type(f"#new-{field}", "another")
        browser.click("dialog button", "Change")
        browser.wait_text(f"The password of {name} was changed.")
        browser.click("button", "Sign out")
        self.sign_in(self.token)
        browser.click("button", "Remove…")
        browser.type("#confirm", name)
        browser.click("dialog button", "Remove")
        browser.wait_text("The cluster has no users.")
        self.check_faults()

    def test_a_late_refusal_does_not_undo_a_sign_in(self):
        self.sign_in(self.token)
        self.browser.wait_text("System topics")
        self.assertFalse(self.browser.run("""async (valid) => {
            const session = await import('./session.js'), api = await import('./api.js'), send = window.fetch;
            window.fetch = (address, options) => {
                if (address.pathname.endsWith('/clusters')) session.signInWithToken(valid);
                return send(address, options);
            };
            session.signInWithToken('invalid');
            await api.getIfAllowed('tenants');
            return Boolean(document.querySelector('#token'));
        }""", self.token))

    def test_a_token_that_ends_and_a_broker_that_goes_away(self):
        self.sign_in(self.token)
        self.browser.wait_text("System topics")
        # The token is replaced behind the open page, since one that ends by itself could end before the page opens.
        self.browser.run("async (ended) => (await import('./session.js')).signInWithToken(ended)",
                         token({"sub": "admin", "exp": int(time.time()) - HOUR_S}))
        self.browser.wait_text("Your token has ended. Sign in with a new one.")
        self.sign_in(self.token)
        self.browser.wait_text("Show more")
        self.server.end(signal.SIGTERM)
        self.browser.wait_text("does not answer")
        self.assertIn("single-1", self.browser.text())
        self.pictures("away")
        self.server.start()
        self.browser.wait("recovery", "() => !document.body.innerText.includes('does not answer')")


class Access(unittest.TestCase):
    """Stored users and tokens of OpenID. The user root is the only superuser."""

    @classmethod
    def setUpClass(cls):
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.issuer = cls.enterClassContext(contextlib.closing(Issuer(folder)))
        (folder / "users").write_text(json.dumps({"root": {"password": "secret", "superuser": True}}))
        (folder / "secret").write_text(os.urandom(32).hex())
        cls.server = Standalone((
            "authenticationEnabled=true", f"authenticationProviders={OPENID},AuthenticationProviderBasic",
            f"openIDAllowedTokenIssuers={cls.issuer.url}", f"openIDAllowedAudiences={AUDIENCE}",
            "openIDRequireIssuersUseHttps=false", f"geminga.firstUsersFile={folder}/users",
            f"geminga.brokerSecretFile={folder}/secret"))
        cls.server.start()
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.addClassCleanup(cls.server.end, signal.SIGTERM)
        wait_until("the keys are fetched", lambda: cls.attempt("GET", "tenants")[0] == 200)
        cls.browser = cls.enterClassContext(Browser())

    @classmethod
    def attempt(cls, method, path, body=None, role="root"):
        return request(cls.server.http_port, method, f"/admin/v2/{path}", body,
                       headers={"Authorization": f"Bearer {cls.issuer.token(role)}"})

    def ask(self, *words, **options):
        status, text = self.attempt(*words, **options)
        self.assertLess(status, 300, text)
        return json.loads(text or "null")

    def setUp(self):
        self.browser.new_tab()

    def tearDown(self):
        self.assertEqual(self.browser.faults, [])

    def sign_in(self, words):
        self.browser.type("#token", words)
        self.browser.click("button", "Sign in")

    def open(self, page, role="root"):
        self.browser.open(f"http://127.0.0.1:{self.server.http_port}/console/#/{page}")
        self.sign_in(self.issuer.token(role))

    def test_a_token_signs_in_unless_it_has_expired_or_is_garbled(self):
        self.browser.open(f"http://127.0.0.1:{self.server.http_port}/console/#/users")
        self.sign_in(self.issuer.token("root", -HOUR_S))
        self.browser.wait_text("Your token has ended. Sign in with a new one.")
        valid = self.issuer.token("root")
        self.sign_in(f"{valid[:40]}…")
        self.browser.wait_text("This is no token")
        self.sign_in(f"{valid[:40]}\n{valid[40:]}")
        self.browser.wait_text("Add a user…")

    def test_a_new_user_begins_in_its_namespace(self):
        for tenant, administrators in (("shop", ["boss"]), ("bank", [])):
            self.ask("PUT", f"tenants/{tenant}", {"adminRoles": administrators, "allowedClusters": ["standalone"]})
        for space in ("shop/eu", "shop/us", "bank/vault"):
            self.ask("PUT", f"namespaces/{space}")
        self.ask("PUT", "persistent/shop/us/orders/subscription/s")
        self.ask("POST", "namespaces/shop/us/permissions/ann", ["consume"])
        for role, spaces in (("ann", ["shop/us"]), ("boss", ["shop/eu", "shop/us"]), ("stranger", [])):
            self.assertEqual(self.ask("GET", "own-namespaces", role=role), {"namespaces": spaces, "complete": True})
        self.open("", "ann")
        self.browser.wait_text("orders")
        self.assertNotIn("super-user", self.browser.text())
        self.browser.click("nav a", "Namespaces")
        self.browser.wait_text("1 namespace")
        self.browser.click("nav a", "Kafka")
        self.browser.wait("the namespace", "() => document.querySelector('[data-key=namespace]')?.value === 'shop/us'")

    def test_a_further_action_is_added_to_a_grant(self):
        self.ask("POST", "namespaces/public/default/permissions/dora", ["consume"])
        self.open("namespace?name=public/default")
        self.browser.click("button", "Grant…")
        self.browser.click("dialog input[data-action=produce]")
        self.browser.type("#role", "dora")
        self.browser.click("dialog button", "Grant")
        self.browser.wait_text("dora may now: consume, produce. No user is named “dora”")
        self.assertCountEqual(self.ask("GET", "namespaces/public/default/permissions")["dora"], ["consume", "produce"])

    def test_a_rule_that_cannot_act_is_refused_or_gets_a_hint(self):
        self.open("rules")
        self.browser.click("button", "Add a rule…")
        for user, name, text in (("carl ", "pub", "The user's name begins or ends with a blank"),
                                 ("carl", "pub ", "The name of the resource begins or ends with a blank"),
                                 ("carl", "persistent://public/default/pub", "names a topic without"),
                                 ("carl", "pub", "The rule was added. No user is named “carl”")):
            self.browser.type("#rule-user", user)
            self.browser.type("#rule-name", name)
            self.browser.click("dialog button", "Add")
            self.browser.wait_text(text)

    def test_a_superuser_removes_itself_only_if_another_remains(self):
        self.open("users?search=root")
        self.browser.click("button", "Remove…")
        self.browser.wait_text("You are signed in as this user")
        self.browser.type("#confirm", "root")
        self.browser.click("dialog button", "Remove")
        self.browser.wait_text("This is the last superuser")
        self.assertEqual(self.attempt("PUT", "users/root", {"superuser": False})[0], 400)
        self.ask("PUT", "users/second", {"password": "secret", "superuser": True})
        removals = [{"name": name, "action": "remove"} for name in ("second", "root")]
        results = self.ask("POST", "users?dryRun=true", removals)
        self.assertEqual([one["result"] for one in results], ["invalid", "invalid"])  # neither may rely on the other

        self.browser.new_tab()
        self.browser.open(f"http://127.0.0.1:{self.server.http_port}/console/#/users?search=second")
        self.browser.type("#user", "second")
        self.browser.type("#password", "secret")
        self.browser.click("button", "Sign in")
        self.browser.click("button", "Remove…")
        self.browser.type("#confirm", "second")
        self.browser.click("dialog button", "Remove")
        self.browser.wait_text("Create one with")
        wait_until("it is removed", lambda: self.attempt("GET", "users/second")[0] == 404)
        self.sign_in(self.issuer.token("root"))
        self.browser.wait_text("No user has this name.")
        self.assertNotIn("was removed", self.browser.text())


if __name__ == "__main__":
    unittest.main()
