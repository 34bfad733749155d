"""Search, live tail, decoding, sending and skipping in the console, in headless Chromium. GEMINGA_PICTURES=FOLDER
keeps pictures."""

import base64
import json
import os
import random
import signal
import struct
import subprocess
import tempfile
import unittest
from pathlib import Path

import pulsar

from tests.interop.support.browser import Browser
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.protocol_clients import PATIENCE_S, Message, PulsarClient
from tests.interop.support.pulsar_wire import fields, varint
from tests.interop.support.schema_registry import Registry
from tests.interop.support.servers import JAVA_SHORT, fetch_jars, free_ports, wait_until

JAVA_FOLDER = Path(__file__).resolve().parents[2] / "java_pulsar"
HARD = "<img src=x> Müller+&=заказы"
# Holds back the searches of one partition, or lets them fail, while window.trouble says so.
TROUBLE = """(kind) => {
    const plain = window.plainFetch ??= window.fetch;
    window.trouble = kind;
    window.fetch = async (address, options) => {
        while (window.trouble && String(address).includes("partition-1/search")) {
            if (window.trouble === "fails") return new Response('{"reason": "No bookie answers"}', { status: 503 });
            await new Promise((resolve) => setTimeout(resolve, 20));
        }
        return plain(address, options);
    };
}"""

TOPICS = "persistent/public/default"
# Answers the requests whose address matches with an error, also before the page has started.
FAIL = """(pattern, status, reason) => {
    const plain = window.plainFetch ??= window.fetch;
    window.fetch = async (address, options) => (pattern && new RegExp(pattern).test(address)
        ? new Response(JSON.stringify({ reason }), { status }) : plain(address, options));
}"""


def orders(numbers):
    return [Message(json.dumps({"order": i, "note": HARD if i == 7 else "two books"}, ensure_ascii=False).encode(),
                    (HARD if i == 7 else f"customer-{i}").encode(), ((b"n", b"%d" % i),)) for i in numbers]


def native_schema(*descriptors):
    """The message shop.Order with these fields."""
    message = fields(f1=b"Order") + b"".join(fields(f2=descriptor) for descriptor in descriptors)
    files = base64.b64encode(fields(f1=fields(f2=b"shop", f4=message))).decode()
    return {"type": "PROTOBUF_NATIVE",
            "data": json.dumps({"fileDescriptorSet": files, "rootMessageTypeName": "shop.Order"})}


def mutated(data, chance):
    """The bytes with up to two short ranges replaced."""
    for _ in range(chance.randrange(3)):
        at = chance.randrange(len(data) + 1)
        new = chance.choice((b"", chance.randbytes(1), bytes([chance.randrange(20)]), data[at:at + 9]))
        data = data[:at] + new + data[at + 1:]
    return data


class ConsoleMessages(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        port, = free_ports(1)
        cls.server = cls.enterClassContext(ListenerStandalone(
            "standalone", ["defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1",
                           "retentionCheckIntervalInSeconds=1", f"geminga.schemaRegistryPort={port}"]))
        cls.registry = Registry(f"http://127.0.0.1:{port}")
        cls.browser = cls.enterClassContext(Browser())
        cls.server.ask("PUT", "persistent/public/default/orders/partitions", 3)
        for first in range(0, 120, 40):
            cls.send("orders", orders(range(first, first + 40)), batching_enabled=True)

    @classmethod
    def send(cls, topic, messages, **options):
        with PulsarClient(cls.server, f"public/default/{topic}", **options) as client:
            client.send(*messages)

    def tearDown(self):
        self.assertEqual(self.browser.run("() => document.querySelectorAll('main img').length"), 0)
        self.assertEqual(self.browser.faults, [])

    def open(self, topic, text, query=""):
        self.browser.open("about:blank")
        self.browser.open(f"{self.server.http}/console/#/topic?name=persistent://public/default/{topic}"
                          f"&tab=messages{query}")
        self.browser.wait_text(text)

    def search(self, field, value, text):
        self.browser.type(f"#search-{field}", value)
        self.browser.press("Enter", 13)
        self.browser.wait_text(text)

    def texts(self, selector):
        return self.browser.run("(wanted) => [...document.querySelectorAll(wanted)].map((one) => one.textContent)",
                                selector)

    def shown_orders(self):
        self.browser.wait("payloads", "() => !document.querySelector('.found').textContent.includes('…')")
        return [json.loads(text)["order"] for text in self.texts(".preview")]

    def check_widths(self, name):
        for width in (400, 1400):
            self.browser.screen(width)
            if folder := os.environ.get("GEMINGA_PICTURES"):
                self.browser.run("() => document.querySelector('.search').scrollIntoView()")
                self.browser.picture(f"{folder}/messages-{name}-{width}.png")
            self.assertLessEqual(self.browser.run("() => document.documentElement.scrollWidth"), width, name)

    def decode(self, payload, schema):
        return self.browser.run("""async (bytes, schema) =>
            (await import("/console/decode.js")).payloadText(Uint8Array.from(bytes), schema)""", list(payload), schema)

    def test_pages_of_all_partitions_are_merged_by_time(self):
        for order in ("oldest", "newest"):
            self.open("orders", "50 matches so far", f"&order={order}")
            for text in ("100 matches so far", "complete: 120 messages read, 120 matches"):
                self.browser.click("button", "Find more")
                self.browser.wait_text(text)
            self.assertCountEqual(self.shown_orders(), range(120))
            times = self.texts(".found summary > :first-child")
            self.assertEqual(times, sorted(times, reverse=order == "newest"))
        self.check_widths("list")

    def test_messages_are_found_by_filter_key_text_and_time(self):
        self.open("orders", "50 matches")
        self.search("filter", "n <", "The filter is not valid")
        self.search("filter", "n < 10", "complete: 120 messages read, 10 matches")
        self.search("key", HARD, "complete: 120 messages read, 1 match.")
        self.assertEqual(self.shown_orders(), [7])
        self.browser.click("summary", HARD)
        self.browser.wait_text("Property n")
        self.check_widths("found")
        self.search("text", "books", "Nothing found in 120 messages")
        self.open("orders", "Nothing found", self.browser.run("() => location.hash").split("tab=messages")[1])
        self.browser.run("""() => {
            const field = Object.assign(document.querySelector("#search-until"), { value: "2001-01-01T00:00" });
            field.dispatchEvent(new Event("input"));
        }""")
        self.search("text", "order", "No stored message was published in this time")

    def test_a_search_that_is_stopped_or_fails_never_says_nothing_found(self):
        self.open("orders", "50 matches")
        self.browser.run(TROUBLE, "waits")
        self.search("text", "absent", "Searching")
        self.browser.click("button", "Stop")
        self.browser.wait_text("Find more")
        self.assertNotIn("Nothing found", self.browser.text())
        self.browser.run(TROUBLE, "fails")
        self.browser.click("button", "Find more")
        self.browser.wait_text("The search is incomplete")
        self.browser.wait_text("Reading partition 1 has failed. No bookie answers")
        self.check_widths("failed")
        self.browser.run(TROUBLE, None)
        self.browser.click("button", "Try again")
        self.browser.wait_text("Nothing found in 120 messages")

    def test_a_tail_misses_nothing_over_a_pause_a_restart_and_new_partitions(self):
        self.server.ask("PUT", "persistent/public/default/live/partitions", 2)
        self.send("live-partition-0", orders([0]))
        self.open("live", "complete: 1 message read")
        self.browser.type("#search-filter", "n % 2 = 0")
        self.browser.click("button", "Live tail")
        self.browser.wait_text("Live: 0 new messages")
        self.send("live", orders(range(10, 20)))
        self.browser.wait_text("Live: 5 new messages")
        self.browser.click("button", "Pause")
        self.server.ask("POST", "persistent/public/default/live/partitions", 3)
        self.send("live-partition-2", orders(range(20, 30)))
        self.browser.click("button", "Resume")
        self.server.end(signal.SIGTERM)
        self.browser.wait_text("Interrupted")
        self.server.start()
        self.send("live", orders(range(30, 40)))
        self.browser.wait_text("Live: 15 new messages")
        self.assertCountEqual(self.shown_orders(), range(10, 40, 2))
        self.check_widths("tail")
        self.send("live-partition-0", orders(range(100, 1000)), batching_enabled=True)
        self.browser.wait_text('"order": 998')
        self.assertEqual(self.shown_orders(), list(range(998, 598, -2)))
        self.assertEqual(self.server.ask("GET", "persistent/public/default/live/subscriptions"), [])

    def test_a_search_goes_on_in_the_compacted_ledger(self):
        topic, ask = "persistent/public/default/table", self.server.ask
        self.send("table", orders([1, 2, 1]))
        ask("PUT", f"{topic}/unload")
        self.send("table", orders([3]))
        ask("PUT", f"{topic}/compaction")
        wait_until("the compaction ends", lambda: ask("GET", f"{topic}/compaction")["status"] == "SUCCESS")
        ask("POST", f"{topic}/retention", {"retentionTimeInMinutes": 0, "retentionSizeInMB": 0})
        wait_until("the log is trimmed", lambda: len(ask("GET", f"{topic}/internalStats")["ledgers"]) == 1)
        self.open("table", "complete: 3 messages read")
        self.assertEqual(self.shown_orders(), [3, 1, 2])

    def test_both_halves_of_a_key_value_payload_are_decoded(self):
        self.open("orders", "50 matches")
        value = native_schema(fields(f1=b"n", f3=1, f5=5))
        schema = {"type": "KEY_VALUE", "data": json.dumps({"key": "", "value": json.loads(value["data"])}),
                  "properties": {"key.schema.type": "INT16", "value.schema.type": value["type"]}}
        found = self.decode(struct.pack(">ihi", 2, -5, 2) + fields(f1=7), schema)
        self.assertEqual(found["text"], 'key: -5\nvalue: {\n  "n": 7\n}')
        self.assertEqual(self.decode(struct.pack(">ii", -1, -1), schema)["text"], "key: null\nvalue: null")

    def test_records_of_the_schema_registry_are_decoded(self):
        number = self.registry.register("typed-value", "message M { optional string note = 1; optional int64 n = 2; }",
                                        schemaType="PROTOBUF")
        head = struct.pack(">bib", 0, number, 0)
        self.send("typed", [Message(head + fields(f1=HARD.encode(), f2=2 ** 62 + 1), head + fields(f2=5)),
                            Message(head + fields(f1=b"long" * 5000 + b"END")), Message(head + b"\n\x7f")])
        self.open("typed", f'"note": "{HARD}", "n": {2 ** 62 + 1}')
        self.browser.wait_text("not decoded")
        self.assertIn('{"n":5}', self.texts(".message .key"))
        self.browser.click("summary", HARD)
        self.browser.wait_text(f"PROTOBUF, id {number} in the schema registry")
        self.check_widths("registry")
        self.browser.click("summary", "open to decode")
        self.browser.wait_text('longEND"')

    def test_a_large_payload_is_read_when_it_is_opened(self):
        self.send("large", [Message(b'{"id": 12345678901234567891, "text": "' + "ü".encode() * 30000 + b'END"}')])
        self.open("large", "üüü")
        self.browser.click("summary", "üüü")
        self.browser.wait_text("üEND")
        self.assertIn('\n  "id": 12345678901234567891,\n', self.texts("pre")[0])

    def test_protobuf_of_the_java_client_is_decoded(self):
        self.server.ask("PUT", "persistent/public/default/native/partitions", 2)
        subprocess.run(["java", *JAVA_SHORT, "-cp", fetch_jars(JAVA_FOLDER / "pom.xml", "pulsar-client"),
                        JAVA_FOLDER / "ProtobufSchemas.java", self.server.url], check=True,
                       capture_output=True, timeout=3 * PATIENCE_S)
        for topic, inner, syntax in (
                ("listed", {"#1": 18, "#3": -7, "#4": "price"}, 1),
                ("native", {"kind": "TYPE_SINT64", "number": -7, "name": "price"}, "SYNTAX_PROTO3")):
            self.open(topic, "Müller", "&text=price")
            self.browser.click("summary", "Müller")
            self.browser.wait_text("version 0")
            self.assertEqual(json.loads(self.texts("pre")[0]),
                             {"name": "<img src=x> Müller", "fields": [inner], "syntax": syntax})

    def test_each_scalar_of_protobuf_is_decoded_alone_and_packed(self):
        self.open("orders", "50 matches")
        for kind, wire, data, value in (
                (1, 1, struct.pack("<d", float("-inf")), "-Infinity"), (2, 5, struct.pack("<f", 0.1), 0.1),
                (3, 0, varint(2**63), str(-2**63)), (4, 0, varint(2**64 - 1), str(2**64 - 1)),
                (5, 0, varint(2**64 - 2), -2), (6, 1, b"\xff" * 8, str(2**64 - 1)), (7, 5, b"\xff" * 4, 2**32 - 1),
                (8, 0, b"\1", True), (13, 0, varint(2**32 - 1), 2**32 - 1), (15, 5, b"\xff" * 4, -1),
                (16, 1, b"\xff" * 8, -1), (17, 0, b"\5", -3), (18, 0, varint(2**64 - 2), str(2**63 - 1))):
            schema = native_schema(fields(f1=b"__proto__", f3=1, f4=3, f5=kind))
            found = self.decode(bytes([8 | wire]) + data + fields(f1=data * 2, f9=b"new"), schema)
            self.assertEqual(json.loads(found["text"]), {"__proto__": [value] * 3, "#9": "new"}, kind)

    def test_deep_and_damaged_payloads_are_refused(self):
        self.open("orders", "50 matches")
        schema, payload = native_schema(fields(f1=b"next", f3=1, f5=11, f6=b"Order")), b""
        for _ in range(63):
            payload = fields(f1=payload)
        self.assertEqual(self.decode(payload, schema)["text"].count("next"), 63)
        self.assertIn("64 levels", self.decode(fields(f1=payload), schema)["fault"])
        self.assertIn("64 levels", self.decode(b"\x13" * 9999, schema)["fault"])
        self.assertIn("ends within a field", self.decode(payload[:-1], schema)["fault"])
        chain = {"type": "record", "name": "Node", "fields": [{"name": "next", "type": ["null", "Node"]}]}
        self.assertIn("64 levels", self.decode(b"\2" * 99, {"type": "AVRO", "data": json.dumps(chain)})["fault"])
        self.assertEqual(self.decode(b"[" * 999 + b"]" * 999, None)["kind"], "text")

    def test_mutated_descriptors_and_payloads_are_decoded_or_refused(self):
        self.open("orders", "50 matches")
        chance, cases = random.Random(1), []
        for _ in range(2000):
            members = (b"__proto__", 1, 11), (b"n", 2, chance.randrange(20))
            schema = native_schema(*(fields(f1=name, f3=number, f4=chance.randint(1, 3), f5=kind, f6=b".shop.Order")
                                     for name, number, kind in members))
            data = json.loads(schema["data"])
            files = mutated(base64.b64decode(data["fileDescriptorSet"]), chance)
            schema["data"] = json.dumps(data | {"fileDescriptorSet": base64.b64encode(files).decode()})
            cases.append((list(mutated(fields(f1=fields(f2=7), f2=b"12345678"), chance)), schema))
        results = self.browser.run("""async (cases) => {
            const { payloadText } = await import("/console/decode.js");
            return cases.map(([bytes, schema]) => payloadText(Uint8Array.from(bytes), schema));
        }""", cases)
        decoded = [json.loads(result["text"]) for result in results if "fault" not in result]
        self.assertTrue(100 < len(decoded) < len(cases) - 100, len(decoded))
        self.assertEqual(self.browser.run("() => Object.keys(Object.prototype)"), [])

    def test_avro_knows_a_type_from_a_branch_that_the_message_does_not_take(self):
        self.open("orders", "50 matches")
        trip = {"type": "record", "name": "a.Trip", "fields": [
            {"name": "from", "type": ["null", {"type": "enum", "name": "Town", "symbols": ["Ulm", "Graz"]}]},
            {"name": "to", "type": "Town"}]}
        found = self.decode(b"\0\2", {"type": "AVRO", "data": json.dumps(trip)})
        self.assertEqual(json.loads(found["text"]), {"from": None, "to": "Graz"})

    def test_long_names_of_a_schema_cannot_freeze_the_page(self):
        self.open("orders", "50 matches")
        space = "a." * 3000 + "b"
        files = fields(f1=fields(f2=space.encode(), f4=fields(f1=b"Order", f2=fields(f1=b"n", f3=1, f6=b"Absent"))))
        native = {"fileDescriptorSet": base64.b64encode(files).decode(), "rootMessageTypeName": f"{space}.Order"}
        avro = {"type": "record", "name": "Order", "namespace": space, "fields": []}
        for kind, data in (("PROTOBUF_NATIVE", native), ("AVRO", avro)):
            self.assertIn("name of more than", self.decode(b"", {"type": kind, "data": json.dumps(data)})["fault"])


class ConsoleTopics(unittest.TestCase):
    """What the pages of topics say and do is true."""

    @classmethod
    def setUpClass(cls):
        cls.store = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.server = cls.enterClassContext(ListenerStandalone("standalone", [
            "transactionCoordinatorEnabled=true", "managedLedgerOffloadDriver=filesystem",
            f"fileSystemURI=file://{cls.store}", "managedLedgerOffloadDeletionLagMs=0",
            "retentionCheckIntervalInSeconds=1"]))
        cls.client = pulsar.Client(cls.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        cls.addClassCleanup(cls.client.close)
        cls.browser = cls.enterClassContext(Browser())

    def tearDown(self):
        faults = self.browser.faults.copy()
        self.browser.faults.clear()
        self.assertEqual(faults, [])

    def ask(self, method, path, body=None):
        return self.server.ask(method, f"{TOPICS}/{path}", body)

    def open(self, page, *texts):
        self.browser.open("about:blank")
        self.browser.open(f"{self.server.http}/console/#/{page}")
        self.see(*texts)

    def open_topic(self, local, *texts):
        self.open(f"topic?name=persistent://public/default/{local}", *texts)

    def see(self, *texts):
        for text in texts:
            self.browser.wait_text(text)

    def submit(self, *texts):
        self.browser.click("dialog[open] .buttons button:last-child:enabled")
        self.see(*texts)

    def subscribe(self, topic, name, **options):
        consumer = self.client.subscribe(topic, name, consumer_type=pulsar.ConsumerType.Shared, **options)
        self.addCleanup(consumer.close)
        return consumer

    def send_batches(self, topic, count):
        """Batches of ten numbers, from 0 on."""
        producer = self.client.create_producer(topic, batching_enabled=True, batching_max_messages=10,
                                               batching_max_publish_delay_ms=1000 * PATIENCE_S)
        for number in range(10 * count):
            producer.send_async(b"%d" % number, None, partition_key=str(number // 10))
        producer.flush()
        producer.close()

    def skip(self, count, outcome):
        self.browser.click("button", "Skip…")
        self.browser.type("dialog[open] [type=number]", str(count))
        self.submit(outcome)

    def test_a_skip_counts_messages(self):
        self.ask("PUT", "batched/subscription/s")
        self.send_batches("batched", 10)
        self.open_topic("batched", "Backlog")
        self.skip(1, "s has skipped 1 message.")
        self.assertEqual(self.ask("GET", "batched/stats")["subscriptions"]["s"]["msgBacklog"], 10)
        self.skip(24, "s has skipped 24 messages.")
        self.ask("PUT", "batched/unload")
        self.assertEqual(self.subscribe("batched", "s").receive(1000 * PATIENCE_S).data(), b"25")
        self.see("Backlog\n8 entries", "Unacked\n75 messages", "a batch of messages is one entry")
        self.assertEqual(self.browser.text().count("8 entries"), 2)
        self.browser.click("button", "Skip…")
        self.browser.click("dialog[open] label", "the whole backlog")
        self.see("The 75 messages that wait now")
        self.browser.click("dialog[open] button", "Cancel")
        self.open("topics", "a batch of messages is one entry")
        self.open_topic("batched", "Backlog")
        self.skip(1000, "s has skipped 75 messages. No more were waiting.")

    def test_a_chunked_message_is_skipped_as_one(self):
        self.ask("PUT", "chunked/subscription/s")
        producer = self.client.create_producer("chunked", chunking_enabled=True)
        for payload in (bytes(6 << 20), b"small"):
            producer.send(payload)
        self.assertEqual(self.ask("GET", "chunked/subscription/s/countMessages"), {"messages": 2, "complete": True})
        self.assertEqual(self.ask("POST", "chunked/subscription/s/skipMessages/1"), {"messages": 1, "complete": True})
        self.assertEqual(self.ask("GET", "chunked/stats")["subscriptions"]["s"]["msgBacklog"], 1)

    def test_an_offloaded_backlog_is_counted_and_a_failure_of_the_store_is_an_error(self):
        self.ask("PUT", "cold/subscription/s")
        for _ in range(2):
            self.ask("PUT", "cold/unload")
            self.send_batches("cold", 2)
        last = self.ask("GET", "cold/internalStats")["ledgers"][-1]["ledgerId"]
        self.ask("PUT", "cold/offload", {"ledgerId": last, "entryId": 0})
        wait_until("the ledger leaves the bookies", lambda: any(
            ledger["offloaded"] and not ledger.get("ensembles")
            for ledger in self.ask("GET", "cold/internalStats?metadata=true")["ledgers"]))
        self.open_topic("cold&tab=ledgers", "in tiered storage only", "Offloaded")
        self.open_topic("cold", "Backlog")
        self.skip(3, "s has skipped 3 messages.")
        self.ask("PUT", "cold/unload")
        for path in list(self.store.rglob("*-ledger-*")):
            path.unlink()
        self.open_topic("cold", "Backlog")
        self.browser.click("button", "Skip…")
        self.see("The messages cannot be counted: Failed to read the backlog")
        self.browser.click("dialog[open] label", "messages")
        self.submit()
        self.browser.wait("the refusal", "() => document.querySelector('dialog[open]').innerText"
                                         ".split('Failed to read the backlog').length === 3")
        self.assertEqual(self.ask("GET", "cold/stats")["subscriptions"]["s"]["msgBacklog"], 4)

    def test_a_region_that_is_away_is_shown_with_what_it_lacks(self):
        (closed_port,) = free_ports(1)
        self.server.ask("PUT", "clusters/west", {"brokerServiceUrl": f"pulsar://127.0.0.1:{closed_port}"})
        self.server.ask("PUT", "tenants/wide", {"allowedClusters": ["standalone", "west"]})
        self.server.ask("PUT", "namespaces/wide/space", {"replication_clusters": ["standalone", "west"]})
        self.send_batches("wide/space/copied", 3)
        self.open("topic?name=persistent://wide/space/copied&tab=replication", "not connected", "3 entries")
        self.open("overview", "3 entries behind")

    def test_the_dialogs_of_a_partitioned_topic_count_and_reset(self):
        self.ask("PUT", "parts/partitions", 3)
        self.ask("PUT", "parts/subscription/s")
        self.send_batches("parts", 7)
        self.open_topic("parts", "Backlog")
        self.browser.click("button", "Reset…")
        self.submit("s continues with the oldest message.")
        self.browser.click("section.card button", "Delete…")
        self.see("The 70 messages that wait for it may be deleted")

    def send(self, outcome, **fields):
        self.browser.click("button", "Send…")
        for name, text in fields.items():
            self.browser.type(f"dialog[open] #field-{name}", text)
        self.submit(outcome)

    def test_a_message_is_sent_with_key_and_properties_and_without_a_schema(self):
        self.ask("PUT", "plain/partitions", 3)
        consumer = self.subscribe("plain", "s")
        self.open_topic("plain")
        for key in "ab":
            self.send(f"in partition {ord(key) % 3}.", key=key, properties="n=1=2\ncolor=red", payload=HARD)
            message = consumer.receive(1000 * PATIENCE_S)
            self.assertEqual((message.partition_key(), message.properties(), message.data().decode()),
                             (key, {"n": "1=2", "color": "red"}, HARD))
        self.send("Write the property “red” as name=value.", properties="red")
        self.open_topic("plain&tab=schema", "This topic has no schema")

    def test_a_json_schema_is_checked(self):
        kinds = [{"name": "a", "type": "string"}, {"name": "n", "type": "int"},
                 {"name": "tags", "type": ["null", {"type": "array", "items": "string"}]},
                 {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}, "default": 0}]
        self.ask("PUT", "typed/subscription/s")
        self.server.ask("POST", "schemas/public/default/typed/schema", {
            "type": "JSON", "schema": json.dumps({"type": "record", "name": "R", "fields": kinds})})
        for payload, outcome in (('{"a":5,"n":"x"}', "the field a does not have"), ('{"a":""}', "field n is missing"),
                                 ('{"a":"","n":1,"tags":[1]}', "the field tags"), ("[]", "does not fit"),
                                 ('{"a":"","n":1}', "was stored"),
                                 ('{"a":"","n":1,"tags":["x"],"at":"2020-01-01","more":1}', "was stored")):
            self.open_topic("typed")
            self.send(outcome, payload=payload)
        self.assertEqual(self.ask("GET", "typed/stats")["msgInCounter"], 2)

    def refuse(self, topic, count, **options):
        consumer = self.subscribe(topic, "w", negative_ack_redelivery_delay_ms=100, **options)
        producer = self.client.create_producer(topic)
        for _ in range(count):
            producer.send(topic.encode())
        for message in [consumer.receive(1000 * PATIENCE_S) for _ in range(count)]:
            consumer.negative_acknowledge(message)
        return consumer

    def test_a_shared_dead_letter_topic_shows_and_sends_back_all_letters(self):
        self.server.ask("PUT", "namespaces/public/shared")
        space, consumers = "persistent/public/shared", {}
        self.server.ask("PUT", f"{space}/failed/partitions", 4)
        for local, count in (("left", 3), ("right", 2)):
            self.server.ask("PUT", f"{space}/{local}", {"queue.retry.max": "0", "queue.deadLetterTopic": "failed"})
            consumers[self.refuse(f"public/shared/{local}", count)] = [f"public/shared/{local}".encode()] * count
        self.open("topics?namespace=public/shared")
        self.browser.click("td a.tag", "Dead letters")
        self.open("topic?name=persistent://public/shared/failed", "It keeps dead letters.", "Show letters")
        self.open("letters?name=persistent://public/shared/right&subscription=w", "2 letters in", "other subscriptions")
        self.open("dead-letters?namespace=public/shared")
        self.browser.click("a", "Show letters")
        self.see("5 letters in")
        self.browser.click("button", "Send all back…")
        self.submit("5 dead letters were sent back.", "No dead letter is waiting.")
        for consumer, payloads in consumers.items():
            self.assertEqual([consumer.receive(1000 * PATIENCE_S).data() for _ in payloads], payloads)

    def test_the_letters_of_a_clients_policy_are_not_denied(self):
        self.ask("PUT", "cli/subscription/w")
        page = "letters?name=persistent://public/default/cli&subscription=w"
        self.open(page, "No dead letter is waiting.")
        producer = self.client.create_producer("cli-w-DLQ")
        for _ in range(3):
            producer.send(b"given up", properties={"REAL_TOPIC": "persistent://public/default/cli"})
        self.open(page, "cli-w-DLQ may have letters of a client's own policy")
        self.browser.click("a", "Show messages")
        self.see("given up")
        self.subscribe("cli-w-DLQ", "kept", initial_position=pulsar.InitialPosition.Earliest)
        self.open(page)
        self.browser.click("a", "Show letters")
        self.see("3 letters in", "cannot be sent back")

    def test_a_failed_request_is_an_error_with_a_retry(self):
        self.ask("PUT", "shaky/subscription/s")
        self.client.create_producer("shaky").send(b"x")
        topic = "topic?name=persistent://public/default/shaky"
        for page, pattern, status, truth in ((f"{topic}&tab=schema", "/schemas$", 500, "This topic has no schema"),
                                             (f"{topic}&tab=policies", "/retention", 500, "Retention in effect"),
                                             (f"{topic}&tab=ledgers", "/internalStats", 500, "Copies on"),
                                             (topic, "/why-blocked", 500, "1 entry waits"),
                                             ("transactions", "/coordinatorStats", 503, "No transaction is open"),
                                             ("namespaces", "/tenants", 429, "public/default"),
                                             ("topics", "/topic-summaries", 500, "shaky")):
            with self.subTest(pattern):
                self.open("users", "Users")
                self.browser.run(FAIL, pattern, status, "It has failed")
                self.browser.run("(page) => { location.hash = `#/${page}`; }", page)
                self.browser.wait("error", "() => document.querySelector('main').innerText.includes('It has failed')")
                self.assertNotIn(truth, self.browser.text())
                self.browser.run(FAIL, "", 0, "")
                # The page may have tried again by itself.
                self.browser.run("() => document.querySelector('#notice button')?.click()")
                self.see(truth)
        self.open(topic, "Send…")
        self.browser.run(FAIL, "/schema$", 500, "It has failed")
        self.browser.click("button", "Send…")
        self.see("It has failed")
        self.browser.run(FAIL, "", 0, "")
        self.browser.click("button", "Try again")
        self.see("Send a message to shaky")
        self.open("topics?namespace=public/absent", "Namespace does not exist")
        self.assertNotIn("No topics yet", self.browser.text())

    def test_lists_say_that_topics_are_still_being_loaded(self):
        self.server.ask("PUT", "namespaces/public/moving")
        self.server.ask("PUT", "persistent/public/moving/t/subscription/s")
        self.open("topics", "Create topic…")

        def hint():
            return self.browser.run("""async () => (await import("/console/widgets.js")).gapsDraw(
                await (await import("/console/summaries.js")).summariesLoad({ sort: "topic", limit: 1 })).innerText""")

        def hint_after_move():
            self.server.ask("PUT", "namespaces/public/moving/unload")
            self.server.ask("GET", "persistent/public/moving/t/stats")
            return hint()
        wait_until("the hint is there", lambda: "still loading topics" in hint_after_move())
        wait_until("the hint is gone", lambda: not hint())
        self.browser.run("""() => {
            const plain = window.fetch;
            window.fetch = async (address, options) => {
                const answer = await plain(address, options);
                if (!/topic-summaries/.test(address)) return answer;
                return Response.json({ ...await answer.json(), loading: true });
            };
        }""")
        self.browser.click("nav a", "Overview")
        self.see("Busiest topics", "still loading topics")

    def test_policies_are_exact_and_current(self):
        space = "namespaces/public/exact"
        self.server.ask("PUT", space)
        self.server.ask("POST", f"{space}/retention", {"retentionTimeInMinutes": 3600, "retentionSizeInMB": 1500})
        self.server.ask("POST", f"{space}/messageTTL", 0)
        self.open("namespace?name=public/exact", "2 days 12 h, up to 1,500 MiB", "messages do not expire")
        self.server.ask("PUT", "persistent/public/exact/t/subscription/s")
        self.open("topic?name=persistent://public/exact/t&tab=policies", "Time to live in effect: none")
        self.server.ask("POST", f"{space}/messageTTL", 150)
        self.see("Time to live in effect: 2 min 30 s")

    def test_the_notices_of_a_topics_life_stay_until_the_page_is_left(self):
        self.open("topics", "Create topic…")
        for local, failing, outcome in (("half", "/subscription/", "half was created, but may lack"),
                                        ("whole", "", "whole was created.")):
            self.browser.run(FAIL, failing, 500, "It has failed")
            self.browser.click("button", "Create topic…")
            self.browser.type("dialog[open] #new-local", local)
            self.browser.type("dialog[open] #new-subscription", "s")
            self.submit("Unload…", outcome)
            self.browser.click("nav a", "Topics")
            self.browser.wait("end of the notice", "() => !document.querySelector('#notice').innerText")
        self.open_topic("whole")
        for button, outcomes in (("Terminate…", ("whole\nterminated",)), ("Delete…", ("Create topic…", "is deleted."))):
            self.browser.click(".head button", button)
            self.browser.type("dialog[open] #confirm", "whole")
            self.submit(*outcomes)
            self.assertNotIn("Send…", self.browser.text())
