"""The console of two brokers in headless Chromium: the first page, history, partitioned topics, Kafka's groups, dead
letters, and which subscriptions count as blocked."""

import os
import signal
import threading
import unittest
import urllib.parse

import pika
import pulsar
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.interop.support.browser import Browser
from tests.interop.support.kafka_servers import KafkaBrokers
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

HARD = "<img src=x> &amp; 50%+заказы" + "x" * 60
TOPICS = "persistent/public/default"
STALL_PATIENCE_S = 120
ROWS = "() => [...document.querySelectorAll('tbody tr')].map((row) => [...row.cells].map((cell) => cell.textContent))"


def topic_page(local):
    return f"topic?name={urllib.parse.quote(f'persistent://public/default/{local}', safe='')}"


class ConsoleCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.browser = cls.enterClassContext(Browser())
        cls.servers = cls.enterClassContext(KafkaBrokers(2, ("numIOThreads=2", "amqpListeners=amqp://127.0.0.1:0")))
        cls.addClassCleanup(cls.stop_brokers)
        cls.client = pulsar.Client(cls.servers.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        cls.addClassCleanup(cls.client.close)
        cls.fill_unread_queue()
        cls.start_consumers()
        cls.servers.ask("PUT", f"{TOPICS}/spread/partitions", 16)
        cls.servers.ask("PUT", f"{TOPICS}/spread/subscription/s")
        producer = cls.client.create_producer("spread")
        for _ in range(48):
            producer.send(b"x")

    @classmethod
    def stop_brokers(cls):
        for broker in cls.servers.brokers:
            assert broker.end() == 0, broker.log()

    @classmethod
    def fill_unread_queue(cls):
        report = next(iter(cls.servers.ask("GET", "brokers/load-report")["brokers"].values()))
        with pika.BlockingConnection(pika.URLParameters(report["protocols"]["amqp"])) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare("unread", durable=True)
            channel.basic_publish("", "unread", b"x")

    @classmethod
    def subscribe(cls, topic, name, **options):
        return cls.client.subscribe(topic, name, consumer_type=pulsar.ConsumerType.Shared, **options)

    @classmethod
    def start_consumers(cls):
        """Two consumers take a message each second, and only one acknowledges it. A third has only a delayed one."""
        waiting = cls.subscribe("later", "s")
        cls.addClassCleanup(waiting.close)
        cls.client.create_producer("later").send(b"x", deliver_at=2**42)
        slow, forgetful = (cls.subscribe("work", name, receiver_queue_size=2) for name in ("slow", HARD))
        producer, ended = cls.client.create_producer("work"), threading.Event()
        for _ in range(900):
            producer.send_async(b"x", None)
        producer.flush()

        def consume():
            while not ended.wait(1):
                slow.acknowledge(slow.receive(1000 * START_TIMEOUT_S))
                forgetful.receive(1000 * START_TIMEOUT_S)
        thread = threading.Thread(target=consume)
        thread.start()
        cls.addClassCleanup(thread.join)
        cls.addClassCleanup(ended.set)

    def open(self, page, servers=None):
        self.browser.screen(1400)
        self.browser.open(f"{(servers or self.servers).brokers[0].address.http}/console/#/{page}")

    def check_page(self, *texts):
        """The page has the texts, no element that a client has made, and fits a wide and a narrow screen."""
        for text in texts:
            self.browser.wait_text(text)
        self.assertEqual(self.browser.run("() => document.querySelectorAll('img').length"), 0)
        for width in (400, 1400):
            self.browser.screen(width)
            self.assertLessEqual(self.browser.run("() => document.documentElement.scrollWidth"), width)
        self.assertEqual(self.browser.faults, [])

    def texts(self, selector):
        return self.browser.run("(all) => [...document.querySelectorAll(all)].map((one) => one.textContent)", selector)

    def wait_row(self, *cells):
        self.browser.wait(f"row with {cells}", f"(cells) => ({ROWS})().some((row) => "
                          "cells.every((cell) => row.includes(cell)))", cells)

    def test_a_partitioned_topic_is_one_row(self):
        self.open("topics?search=spread")
        self.wait_row("48")
        self.check_page("× 16", "No consumer")
        self.assertEqual(len(self.browser.run(ROWS)), 1)
        self.open("topics?search=spread&blocked=1")
        self.browser.wait("the filter", "() => document.querySelector('#blocked').checked")
        self.wait_row("48")

    def test_the_messages_of_all_brokers_are_counted(self):
        self.open(topic_page("spread"))
        self.browser.click("button", "Skip…")
        self.check_page("The 48 messages that wait now")
        self.browser.click("dialog button", "Cancel")

    def test_a_topic_is_created_and_its_name_is_then_refused(self):
        for outcome in ("No producer is connected.", "already exists"):
            self.open("topics")
            self.browser.click("button", "Create topic…")
            for field, text in (("local", HARD), ("partitions", "3"), ("subscription", "first")):
                self.browser.type(f"#new-{field}", text)
            self.browser.run("""() => Object.assign(document.querySelector("#new-retention"), { value: "1440" })
                .dispatchEvent(new Event("input"))""")
            self.browser.click("dialog button", "Create")
            if "producer" in outcome:
                self.browser.click(".tabs a", "Producers")
            self.check_page(outcome)
        self.browser.click("dialog button", "Cancel")
        path = f"{TOPICS}/{urllib.parse.quote(HARD, safe='')}"
        self.assertEqual(self.servers.ask("GET", f"{path}/partitions")["partitions"], 3)
        self.assertEqual(self.servers.ask("GET", f"{path}/subscriptions"), ["first"])
        self.assertEqual(self.servers.ask("GET", f"{path}/retention")["retentionTimeInMinutes"], 1440)

    def test_dead_letters_are_found_and_sent_back(self):
        self.servers.ask("PUT", f"{TOPICS}/jobs", {"queue.retry.max": "0"})
        consumer = self.subscribe("jobs", "mail-out", negative_ack_redelivery_delay_ms=100)
        self.addCleanup(consumer.close)
        producer = self.client.create_producer("jobs")
        for _ in range(3):
            producer.send(HARD.encode(), partition_key=HARD)
            consumer.negative_acknowledge(consumer.receive(1000 * START_TIMEOUT_S))
        self.open("dead-letters")
        self.wait_row("jobs-mail-out-DLQ", "3 entries")
        self.browser.click("a", "Show letters")
        self.check_page("3 letters in", "<img src=x>", "refused")
        self.browser.screen(400)
        self.assertGreater(self.browser.run("() => document.querySelector('.letter').offsetWidth"), 300)
        if folder := os.environ.get("GEMINGA_PICTURES"):
            self.browser.picture(f"{folder}/letters-of-a-subscription-400.png")
        for button, outcome in (("Send back…", "1 dead letter was"), ("Send all back…", "2 dead letters were")):
            self.browser.click("button", button)
            self.browser.click("dialog button", "Send back")
            self.browser.wait_text(outcome)
        self.check_page("No dead letter is waiting.")
        self.assertEqual([consumer.receive(1000 * START_TIMEOUT_S).data() for _ in range(3)], [HARD.encode()] * 3)

    def test_groups_have_members_and_a_lag_in_messages(self):
        self.servers.ask("PUT", f"{TOPICS}/clicks/partitions", 2)
        producer = Producer({"bootstrap.servers": self.servers.bootstrap})
        for number in range(100):
            producer.produce("clicks", b"x", partition=number % 2)
        self.assertEqual(producer.flush(START_TIMEOUT_S), 0)
        for protocol in ("classic", "consumer"):
            consumer = Consumer({"bootstrap.servers": self.servers.bootstrap, "group.id": f"{protocol} {HARD}",
                                 "group.protocol": protocol, "client.id": "<img>", "enable.auto.commit": False})
            self.addCleanup(consumer.close)
            consumer.subscribe(["clicks"])
            wait_until("the assignment", lambda own=consumer: not own.poll(0.1) and len(own.assignment()) == 2)
            consumer.commit(offsets=[TopicPartition("clicks", 0, 7), TopicPartition("clicks", 1, 20)],
                            asynchronous=False)
            self.open("kafka")
            self.wait_row(protocol, "stable", "clicks", "1", "73")
            self.check_page()
            self.browser.click("a", f"{protocol} <img")
            self.wait_row("0", "<img>", "7", "50", "43")
            self.check_page()
        self.servers.ask("PUT", "namespaces/public/other")
        self.open("kafka?namespace=public/other")
        self.check_page("No group was found.")

    def test_the_first_page_names_a_bookie_that_has_stopped(self):
        with KafkaBrokers(1) as own:
            self.open("", own)
            self.check_page("writable · disk")
            faults = self.texts(".faults > p")
            self.assertEqual([one for one in faults if "% full" not in one], [])  # the test machine's disk
            self.assertNotIn("Sign in", self.browser.text())
            self.assertEqual(self.texts(".listeners b"), ["Pulsar", "Kafka", "HTTP"])
            own.cluster.bookies[0].end(signal.SIGTERM)
            self.check_page("Topics cannot be written: 0 bookies accept writes")
            self.browser.wait("the red bookie", "() => Boolean(document.querySelector('.bookies .node.bad'))")

    def test_the_history_of_all_brokers_is_there_when_the_page_opens(self):
        def shares(figure):
            return [one.address.ask("GET", f"{TOPICS}/spread/rateHistory")[figure] for one in self.servers.brokers]
        wait_until("a sample", lambda: sum(sum(share[-1:]) for share in shares("msgBacklog")) == 48)
        self.assertGreater(sum(map(sum, shares("msgRateIn"))), 0)
        self.open(topic_page("spread"))
        self.check_page("Partition ", "Messages/s")
        self.assertEqual(self.texts(".chart:last-child :is(b, .scale text)"), ["48", "0", "20", "40", "60"])
        self.browser.run("""() => {
            const plot = document.querySelector(".plot");
            plot.dispatchEvent(new PointerEvent("pointermove", { clientX: plot.getBoundingClientRect().right }));
        }""")
        self.assertRegex(self.texts(".chart h3")[0], r"^\d\d:\d\d:\d\d$")

    def test_without_acknowledgements_a_subscription_is_blocked_and_a_slow_one_is_not(self):
        def reason(topic, name):
            return self.servers.ask("GET", f"{TOPICS}/{topic}/stats")["subscriptions"][name].get("blockedReason")
        wait_until("it is blocked", lambda: reason("work", HARD), STALL_PATIENCE_S)
        self.assertEqual([reason("work", "slow"), reason("later", "s")], [None, None])
        wait_until("the queue lacks consumers", lambda: reason("amqp.unread", "amqp") == "noConsumers")
        self.open("overview")
        self.browser.click("a.tag", "blocked")
        self.check_page("System topics", HARD)
        self.browser.click("td a", "work")
        self.check_page("has a backlog")
        self.assertEqual(self.texts(".card:has(.why) h3"), [HARD])


if __name__ == "__main__":
    unittest.main()
