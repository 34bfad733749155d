"""The console's dialogs and figures for Kafka and AMQP, in headless Chromium. GEMINGA_PICTURES=FOLDER keeps a picture
of each."""

import json
import os
import urllib.parse

import confluent_kafka
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient

from tests.interop.support.amqp_servers import AmqpCase, AmqpStandalone
from tests.interop.support.amqp_wire import PATIENCE_S
from tests.interop.support.browser import Browser
from tests.interop.support.kafka_servers import QUICK
from tests.interop.support.mqtt_admin import GUARDED, Operator
from tests.interop.support.schema_registry import Registry, RegistryStandalone
from tests.interop.support.servers import free_ports, wait_until

HARD = "<img src=x> &amp; 50%/a?b=заказы" + "x" * 20
TOPIC = "topic?name=persistent://public/default/"
LONG = (1 << 63) - 1
SET = """(selector, value) =>
    Object.assign(document.querySelector(selector), { value })
    .dispatchEvent(new Event("input", { bubbles: true }))"""
ATTACH = """(text) => {
    const input = document.querySelector("#field-file"), chosen = new DataTransfer();
    chosen.items.add(new File([text], "definitions.json"));
    input.files = chosen.files;
    input.dispatchEvent(new Event("input"));
}"""
IN_ROW = """(text, verb) => {
    const row = [...document.querySelectorAll("tbody tr")].find((one) => one.innerText.includes(text));
    const button = [...(row?.querySelectorAll("button") ?? [])].find((one) => one.textContent === verb);
    button?.click();
    return Boolean(button);
}"""
OVERFLOWING = """() => [document.documentElement, ...document.querySelectorAll("dialog[open], .scroll")]
    .filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.innerText)"""


class ConsoleDialogs(AmqpCase):
    @classmethod
    def setUpClass(cls):
        (port,) = free_ports(1)
        cls.kafka = {"bootstrap.servers": f"127.0.0.1:{port}", "log_level": 0}
        cls.server = cls.enterClassContext(AmqpStandalone(QUICK, flags=[f"--kafka-port={port}"], management=True))
        cls.browser = cls.enterClassContext(Browser())

    def tearDown(self):
        self.assertEqual(self.browser.faults, [])

    def open(self, page):
        self.browser.open("about:blank")
        self.browser.open(f"{self.server.http}/console/#/{page}")

    def look(self, name, text):
        """The page has the text, no element that a client has made, and fits a narrow and a wide screen."""
        self.browser.wait_text(text)
        self.assertEqual(self.browser.run("() => document.querySelectorAll('img').length"), 0)
        for width in (400, 1400):
            self.browser.screen(width)
            if folder := os.environ.get("GEMINGA_PICTURES"):
                self.browser.picture(f"{folder}/{name}-{width}.png")
            self.assertEqual(self.browser.run(OVERFLOWING), [], f"{name} at {width}")

    def wait_cells(self, selector, *cells):
        self.browser.wait(f"{selector} with {cells}", """(selector, cells) => [...document.querySelectorAll(selector)]
            .some((one) => one.innerText.trim().split(/\\s*[\\t\\n]\\s*/).join("|").includes(cells.join("|")))""",
                          selector, cells)

    def wait_element(self, selector):
        self.browser.wait(selector, "(selector) => Boolean(document.querySelector(selector))", selector)

    def open_tab(self, title):
        """Returns when the rows and buttons of the former tab are gone."""
        self.browser.click(".tabs a", title)
        self.wait_cells(".tabs a[aria-current]", title)

    def fill(self, **values):
        """A closed dialog, which may have fields of the same names, stays in the page until the next frame."""
        for key, value in values.items():
            self.wait_element(field := f"dialog[open] #field-{key}")
            self.browser.run(SET, field, value)

    def submit(self, text):
        self.browser.click("dialog .buttons button:last-child:enabled")
        self.browser.wait_text(text)

    def act(self, row, verb):
        self.browser.wait(f"{verb} of {row}", IN_ROW, row, verb)

    # KAFKA

    def group_with_lag(self, topic, group, stored_as=None):
        """Each of two partitions has 1,000 records in a few batches. Returns a consumer that is no member."""
        self.server.ask("PUT", f"persistent/public/default/{stored_as or topic}/partitions", 2)
        producer = confluent_kafka.Producer(self.kafka | {"linger.ms": 50})
        for number in range(2000):
            producer.produce(topic, f"record {number // 2} of {number % 2};", partition=number % 2)
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        consumer = confluent_kafka.Consumer(self.kafka | {"group.id": group, "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        consumer.commit(offsets=[TopicPartition(topic, 0, 123), TopicPartition(topic, 1, 990)], asynchronous=False)
        return consumer

    def test_the_lag_leads_to_the_record_at_which_a_group_is_stuck(self):
        self.group_with_lag("clicks", "reports")
        self.open(f"{TOPIC}clicks")
        self.wait_cells("section.card .figures", "Lag", "887")
        self.wait_cells(".tiles", "Backlog", "887")
        self.look("topic-lag", "Kafka group")
        self.browser.click("a", "Members and lag")
        self.look("group", "Reset offsets…")
        self.browser.click("td a", "123")
        self.wait_cells(".found details:first-of-type summary", "0 · 123", "record 123 of 0;")
        self.look("offset", "Partition · offset")
        self.browser.type("#search-partition", "1")
        self.browser.type("#search-offset", "998")
        self.browser.click("button", "Search")
        self.browser.wait_text("The search is complete: 2 messages read, 2 matches.")
        self.wait_cells(".found details:first-of-type summary", "1 · 998", "record 998 of 1;")
        self.browser.click(".tabs a", "Kafka")
        self.wait_cells("tr", "1", "0", "1,000", "1,000")
        self.look("topic-kafka", "cleanup.policy")

    def test_a_topic_with_the_name_of_a_partition_has_its_lag_links_and_offsets(self):
        self.group_with_lag("taps-partition-0", "tapping", "taps-partition=0")
        self.open("kafka?search=tapping")
        self.wait_cells("tr", "taps-partition-0", "0", "887")
        self.browser.click("a", "tapping")
        self.browser.click("td a", "123")
        self.wait_cells(".found details:first-of-type summary", "0 · 123", "record 123 of 0;")
        self.browser.click(".tabs a", "Kafka")
        self.wait_cells("tr", "1", "0", "1,000", "1,000")
        self.browser.wait_text("cleanup.policy")

    def test_a_group_is_reset_and_deleted_once_its_members_have_left(self):
        def committed():
            places = [TopicPartition("views", partition) for partition in (0, 1)]
            return [one.offset for one in consumer.committed(places, PATIENCE_S)]

        consumer = self.group_with_lag("views", HARD)
        member = confluent_kafka.Consumer(self.kafka | {"group.id": HARD, "enable.auto.commit": False})
        member.subscribe(["views"])
        wait_until("the assignment", lambda: (member.poll(0.1), member.assignment())[1])
        self.open("kafka")
        self.browser.click("a", HARD)
        self.browser.wait_text("A group with members cannot be reset or deleted.")
        self.assertEqual(self.browser.run("() => document.querySelectorAll('.actions button:enabled').length"), 0)
        member.close()
        self.browser.click("button:enabled", "Reset offsets…")
        self.browser.wait_text("The group gets up to 1,113 records again.")
        self.fill(to="time", time="2201-01-01T00:00")
        self.look("reset-time", "The group skips up to 887 records.")
        self.fill(topic="views", partitions="7")
        self.browser.wait_text("The topic or partition does not exist")
        self.fill(partitions="0", to="shift", shift="-23")
        self.look("reset-shift", "The group gets up to 23 records again.")
        self.assertEqual(committed(), [123, 990])
        self.submit("The offsets of 1 partition were reset.")
        self.assertEqual(committed(), [100, 990])

        self.browser.click("button", "Delete…")
        self.browser.type("#confirm", HARD)
        self.look("delete-group", "This cannot be undone.")
        self.browser.click("dialog button.danger:enabled")
        wait_until("the group is gone", lambda: committed() == [confluent_kafka.OFFSET_INVALID] * 2)

    def test_the_preview_of_a_reset_counts_stored_records_of_all_partitions(self):
        self.group_with_lag("steps", "walkers")
        consumer = confluent_kafka.Consumer(self.kafka | {"group.id": "runners"})
        self.addCleanup(consumer.close)
        consumer.commit(offsets=[TopicPartition("steps", 0, 100)], asynchronous=False)
        client = AdminClient(self.kafka)
        (deletion,) = client.delete_records([TopicPartition("steps", 0, 400)]).values()
        deletion.result(PATIENCE_S)
        self.open("group?name=runners")
        self.browser.click("button:enabled", "Reset offsets…")
        self.wait_cells("dialog tr", "steps · 0", "100", "400")
        self.assertNotIn("skips", self.browser.text())
        self.fill(topic="steps", to="latest")
        self.browser.wait_text("The group skips up to 1,600 records.")

    def test_a_record_with_an_unknown_schema_id_says_so(self):
        server = self.enterContext(RegistryStandalone())
        server.produce("odd", [(None, b"\0\0\0\0\7strange")])
        self.browser.open(f"{server.http}/console/#/{TOPIC}odd&tab=messages")
        self.browser.click(".found summary")
        self.browser.wait_text("the id 7, which the namespace's schema registry lacks")
        self.browser.open("about:blank")

    def test_an_open_transaction_has_its_transactional_id(self):
        producer = confluent_kafka.Producer(self.kafka | {"transactional.id": HARD})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce("payments", b"x")
        producer.flush(PATIENCE_S)
        self.open("transactions")
        self.browser.click("button", "Abort…")
        self.browser.wait_text(f"Abort the transaction of {HARD}")
        producer.abort_transaction(PATIENCE_S)

    def test_a_consumer_sees_the_subjects_and_its_own_group(self):
        server = self.enterContext(RegistryStandalone([*GUARDED, "anonymousUserRole=ann"]))
        root, ann = Operator(server.http_port), Operator(server.http_port, role="ann")
        registry = Registry(server.registry.url, f"Bearer {root.token}")
        registry.register("money", {"type": "fixed", "name": "Money", "size": 8})
        fields = [{"name": "price", "type": "Money", "doc": HARD}, {"name": "count", "type": "long", "default": LONG}]
        for count in (1, 2):
            order = {"type": "record", "name": "Order", "fields": fields[:count]}
            registry.register(urllib.parse.quote(HARD, ""), order,
                              references=[{"name": "Money", "subject": "money", "version": 1}])
        root.pulsar("PUT", "persistent/public/default/orders")
        root.pulsar("PUT", "persistent/public/default/orders/properties", {"kafka.retention.ms": "-1"})
        root.run("admin", "kafka", "reset-offsets", "billing", "--topic", "orders", "--to-latest", "--execute")
        self.assertEqual(ann.request("GET", "v3/registry/public/default/subjects")[0], 403)
        root.pulsar("POST", "persistent/public/default/orders/permissions/ann", ["consume"])
        wait_until("the grant holds", lambda: ann.request("GET", "v3/registry/public/default/subjects")[0] == 200)

        self.browser.open(f"{server.http}/console/#/kafka")
        self.wait_cells("tr", "billing", "empty", "classic")
        self.browser.click(".tabs a", "Schema registry")
        self.look("subjects", "money")
        self.browser.click("td a", HARD)
        self.wait_cells(".tiles", "Type", "AVRO", "Id", "3", "Versions", "2", "Compatibility", "BACKWARD")
        self.look("subject", f'"default": {LONG}')
        self.browser.click(".tabs a", "v1")
        self.wait_cells(".tiles", "Id", "2")
        self.browser.click("td a", "money")
        self.browser.wait_text('"size": 8')
        self.browser.open("about:blank")

    # AMQP

    def test_a_message_takes_the_way_that_an_operator_has_declared(self):
        self.open("amqp")
        self.browser.click("button", "Add a vhost…")
        self.fill(name="shop")
        self.look("vhost", "A vhost is a namespace")
        self.browser.click("dialog button.main:enabled")
        self.wait_element(".tabs a[href*=shop]")
        self.browser.wait_text("No queue was found.")
        self.browser.click("button", "Declare a queue…")
        self.fill(name=HARD, type="quorum", arguments="[1]")
        self.submit("The arguments must be a JSON object.")
        self.fill(arguments='{"x-max-length": 5}')
        self.look("queue", "Declare a queue")
        self.submit("The queue was declared.")
        self.look("queues", "x-max-length: 5")

        self.open_tab("Exchanges")
        self.browser.click("button", "Declare an exchange…")
        self.fill(name="orders", type="topic")
        self.look("exchange", "Declare an exchange")
        self.submit("The exchange was declared.")
        self.open_tab("Bindings")
        self.browser.click("button", "Add a binding…")
        self.fill(source="orders", key="eu.#", destination=HARD)
        self.look("binding", "Add a binding")
        self.submit("The binding was added.")
        self.look("bindings", "eu.#")

        self.open_tab("Exchanges")
        self.act("orders", "Publish…")
        self.fill(key="us.1", payload=HARD, headers='{"region": "eu"}')
        self.submit("No queue is bound for this message")
        self.fill(key="eu.1")
        self.look("publish", "Publish to orders")
        self.submit("The message was published.")
        self.look("exchanges", "amq.topic")
        self.assertEqual(self.channel(vhost="shop").get(HARD).body, HARD.encode())
        self.open_tab("Channels")
        self.wait_cells("tr", "0", "0", "1", "0")
        self.look("channels", "(1)")

        self.open_tab("Bindings")
        self.act("eu.#", "Delete…")
        self.look("unbind", "New messages no longer take this way.")
        self.submit("The binding was deleted.")
        self.assertEqual(self.server.manage("GET", "exchanges/shop/orders/bindings/source"), [])
        self.open_tab("Exchanges")
        self.act("orders", "Delete…")
        self.browser.type("#confirm", "orders")
        self.look("delete-exchange", "Its bindings are deleted.")
        self.submit("The exchange was deleted.")
        self.assertNotIn("orders", [one["name"] for one in self.server.manage("GET", "exchanges/shop")])

    def test_long_numbers_keep_their_digits(self):
        channel, odd = self.channel(), (1 << 53) + 1
        channel.declare("exact")
        self.open("amqp?tab=bindings&name=exact")
        self.browser.click("button", "Add a binding…")
        self.fill(source="amq.match", destination="exact", arguments=f'{{"id": {odd}}}')
        self.submit(f"id: {odd}")
        self.act("amq.match", "Delete…")
        self.browser.wait_text(f'amq.match → exact {{"id":{odd}}}')
        self.open("amqp?tab=exchanges")
        self.act("amq.match", "Publish…")
        self.fill(headers=f'{{"id": {odd}, "share": 1.0}}')
        self.submit("The message was published.")
        self.open("amqp?name=exact")
        self.act("exact", "Messages")
        self.browser.click("dialog summary")
        self.browser.wait_text(str(odd))
        headers = wait_until("the message is ready", lambda: channel.get("exact")).headers
        self.assertEqual((headers["id"], repr(headers["share"])), (odd, "1.0"))

    def test_names_that_look_like_others_are_told_apart(self):
        self.channel().declare("south ")
        self.server.manage("PUT", "vhosts/depot", {})
        self.open("amqp?name=south")
        self.browser.wait_text("“south ”")
        self.browser.click("button", "Declare a queue…")
        self.fill(name="north ")
        self.submit("The name begins or ends with a blank")
        self.browser.click("dialog button", "Cancel")
        self.browser.type("[data-key=namespace]", "depot")
        self.browser.press("Enter", 13)
        self.wait_element(".tabs a[href*='public%2Fdepot']")
        self.open("kafka?namespace=depot")
        self.browser.wait_text("Write it as tenant/namespace.")

    def test_definitions_are_checked_before_they_are_imported(self):
        self.open("amqp")
        self.browser.click("button", "Import…")
        self.browser.run(ATTACH, json.dumps({
            "vhosts": [{"name": "moved"}],
            "queues": [{"vhost": "moved", "name": "jobs", "durable": True, "arguments": {"x-own": LONG}}],
            "exchanges": [{"vhost": "moved", "name": HARD, "type": "x-unknown", "durable": True}]}))
        self.look("import-refused", "x-unknown")
        self.assertEqual(self.browser.run("() => document.querySelector('dialog button.main').disabled"), True)
        self.browser.click("#field-skips")
        self.look("import", "The file has 1 vhost, 1 queue")
        self.assertNotIn("moved", [one["name"] for one in self.server.manage("GET", "vhosts")])
        self.submit("The definitions were imported.")
        self.assertEqual(self.server.manage("GET", "queues/moved/jobs")["arguments"]["x-own"], LONG)

    def test_looking_at_dead_letters_does_not_use_up_their_deliveries(self):
        channel = self.channel(confirms=True)
        channel.declare("failed", {"x-queue-type": "quorum", "x-delivery-limit": 0})
        channel.declare("unrelated")
        channel.bind("failed", "amq.topic", "#.dead.*")
        channel.bind("unrelated", "amq.topic", "live.#")
        channel.declare("work", {"x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": "dead.work"})
        channel.publish("", "work", json.dumps({"order": 7, "note": HARD}, ensure_ascii=False).encode())
        channel.wait_confirms()
        channel.reject(channel.get("work").tag, requeue=False)
        self.open("dead-letters")
        self.wait_cells("tr", "failed", "public/default", "work", "1")
        self.look("dead-letters", "AMQP queues")
        self.assertNotIn("unrelated", self.browser.text())
        for _ in range(2):
            self.act("failed", "Show messages")
            self.browser.click("dialog summary", "rejected")
            self.look("letters", f'"note": "{HARD}"')
            self.browser.click("dialog button", "Close")
            self.browser.wait("the end of the dialog", "() => !document.querySelector('dialog')")
        self.assertFalse(channel.get("failed").redelivered)

    def test_the_topic_of_a_queue_shows_the_queues_own_consumers(self):
        channel = self.channel(confirms=True)
        channel.declare("hung")
        for _ in range(40):
            channel.publish("", "hung")
        channel.wait_confirms()
        self.open(f"{TOPIC}amqp.hung")
        self.wait_cells("section.card .figures", "Ready", "40", "Unacked", "0")
        self.assertEqual(self.browser.run("() => document.querySelectorAll('section.card table').length"), 0)
        channel.qos(5)
        channel.consume("hung", consumer=HARD)
        self.wait_cells("section.card .figures", "Ready", "35", "Unacked", "5")
        self.wait_cells("section.card tr", "guest", "5", "5")
        self.look("topic-queue", HARD)
