"""The console says what its buttons do to the messages of each protocol, in headless Chromium."""

import confluent_kafka

from tests.interop.support.amqp_servers import AmqpCase, AmqpStandalone
from tests.interop.support.amqp_wire import PATIENCE_S
from tests.interop.support.browser import Browser
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import free_ports, wait_until

TOPIC = "topic?name=persistent://public/default/"
STALL_PATIENCE_S = 120
CHOOSE = """(selector, value) =>
    Object.assign(document.querySelector(selector), { value }).dispatchEvent(new Event("change"))"""


class ConsoleProtocols(AmqpCase):
    @classmethod
    def setUpClass(cls):
        port, cls.rocketmq_port = free_ports(2)
        cls.kafka = {"bootstrap.servers": f"127.0.0.1:{port}", "log_level": 0}
        cls.server = cls.enterClassContext(AmqpStandalone(
            flags=[f"--kafka-port={port}", f"--rocketmq-port={cls.rocketmq_port}"]))
        cls.amqp = cls.enterClassContext(cls.server.connect()).channel()
        for queue in ("unread", "stuck"):
            cls.amqp.declare(queue)
            cls.amqp.publish("", queue)
        wait_until("a client holds a message", lambda: cls.amqp.get("stuck"))
        cls.server.ask("PUT", "persistent/public/default/clicks/partitions", 2)
        producer = confluent_kafka.Producer(cls.kafka)
        for partition in (0, 1):
            producer.produce("clicks", b"x", partition=partition)
        producer.flush(PATIENCE_S)
        gone = confluent_kafka.Consumer(cls.kafka | {"group.id": "gone", "enable.auto.commit": False})
        gone.subscribe(["clicks"])
        wait_until("the group has a member", lambda: (gone.poll(0.1), gone.assignment())[1])
        gone.commit(offsets=[confluent_kafka.TopicPartition("clicks", 1, 0)], asynchronous=False)
        gone.close()
        cls.browser = cls.enterClassContext(Browser())

    def tearDown(self):
        self.assertEqual(self.browser.faults, [])

    def open(self, page, text):
        self.browser.open("about:blank")
        self.browser.open(f"{self.server.http}/console/#/{page}")
        self.browser.wait_text(text)

    def texts(self, selector):
        return self.browser.run("(wanted) => [...document.querySelectorAll(wanted)].map((one) => one.textContent)",
                                selector)

    def test_a_dialog_closes_with_its_page(self):
        self.open(f"{TOPIC}amqp.unread", "Backlog")
        self.browser.click("button", "Skip…")
        self.browser.run("(page) => { location.hash = page; }", f"#/{TOPIC}amqp.stuck")
        self.browser.wait_text("amqp.stuck")
        self.assertEqual(self.texts("dialog[open]"), [])

    def test_retention_is_that_of_kafka_and_one_click_does_not_end_it(self):
        self.open(f"{TOPIC}clicks&tab=policies", "Change a policy")
        self.browser.run(CHOOSE, "#policy", "Retention")
        self.browser.wait_text("Retention of clicks")
        self.assertEqual(self.texts("dialog button:enabled"), ["Cancel"])
        self.browser.wait_text("Retention in effect: 7 days, any size")
        self.open(f"{TOPIC}amqp.unread&tab=policies", "Retention in effect: none")

    def test_a_reset_warns_if_it_skips_messages(self):
        self.open(f"{TOPIC}amqp.unread", "Oldest message")
        self.browser.click("button", "Reset…")
        for time, dangers in (("2001-01-01T00:00", []), ("2201-01-01T00:00", ["Reset"])):
            self.browser.run(CHOOSE, "dialog [type=datetime-local]", time)
            self.assertEqual(self.texts("dialog .danger"), dangers)

    def test_groups_and_queues_have_only_buttons_that_work(self):
        consumer = confluent_kafka.Consumer(self.kafka | {"group.id": "analytics"})
        self.addCleanup(consumer.close)
        consumer.commit(offsets=[confluent_kafka.TopicPartition("clicks", 0, 1)], asynchronous=False)
        self.open(f"{TOPIC}clicks", "Members and lag")
        self.assertEqual(self.texts("section.card button"), [])
        self.open(f"{TOPIC}amqp.unread", "AMQP queue")
        self.assertEqual(self.texts("section.card button"), ["Reset…", "Skip…"])
        self.browser.click("button", "Delete…")
        self.browser.wait_text("These lose their waiting messages: AMQP queue.")

    def test_a_group_of_rocketmq_has_its_lag_and_no_buttons(self):
        wire = self.enterContext(Wire(self.rocketmq_port))
        wire.create("parcels", 2).ok()
        for queue in 0, 1:
            for _ in range(3):
                wire.send("parcels", b"x", queue).ok()
            wire.commit("billing", "parcels", 1, queue).ok()
        self.open(f"{TOPIC}parcels", "RocketMQ group")
        wait_until("it has the lag of both queues", lambda: self.texts("section.card dd")[:1] == ["4"])
        self.assertEqual((self.texts("section.card h3"), self.texts("section.card button")), (["billing"], []))

    def test_a_phone_shows_the_button_that_aborts_a_transaction(self):
        producer = confluent_kafka.Producer(self.kafka | {"transactional.id": "pay"})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce("payments", b"x")
        producer.flush(PATIENCE_S)
        self.browser.screen(400)
        self.open("transactions", "Abort…")
        edge = self.browser.run("() => document.querySelector('td button').getBoundingClientRect().right")
        self.assertLessEqual(edge, 400)

    def test_without_consumers_a_growing_queue_is_not_blocked(self):
        def reason(queue):
            self.amqp.publish("", queue)
            self.amqp.count(queue)
            stats = self.server.ask("GET", f"persistent/public/default/amqp.{queue}/stats")
            return stats["subscriptions"]["amqp"].get("blockedReason")
        wait_until("both queues have a verdict", lambda: reason("unread") and reason("stuck"), STALL_PATIENCE_S)
        self.assertEqual({reason("unread") for _ in range(5)}, {"noConsumers"})
        self.assertNotEqual(reason("stuck"), "noConsumers")

    def test_a_queue_whose_consumer_has_left_is_idle(self):
        def stats():
            return self.server.ask("GET", "persistent/public/default/amqp.left/stats")
        channel = self.channel(confirms=True)
        channel.declare("left")
        for _ in range(5):
            channel.publish("", "left")
        channel.wait_confirms()
        channel.qos(2)
        channel.consume("left")
        for _ in range(2):
            channel.receive()
        channel.close()
        wait_until("the messages are back", lambda: self.amqp.count("left") == 5)
        self.assertEqual((stats()["msgOutCounter"], stats()["subscriptions"]["amqp"]["unackedMessages"]), (2, 0))
        wait_until("it has a verdict", lambda: stats()["subscriptions"]["amqp"].get("blockedReason"), STALL_PATIENCE_S)
        self.open("topics?search=amqp.left", "amqp.left")
        self.assertEqual(self.texts("tbody .tag.warn, tbody .tag.bad"), ["No consumer"])

    def test_without_members_a_group_is_said_to_keep_no_data(self):
        def reason():
            stats = self.server.ask("GET", "persistent/public/default/clicks-partition-1/stats")
            return stats["subscriptions"].get("kafka.gone", {}).get("blockedReason")
        wait_until("the group has a verdict", reason, STALL_PATIENCE_S)
        self.open(f"{TOPIC}clicks", "Retention does not wait for it")
        self.assertNotIn("keeps room", self.browser.text())
