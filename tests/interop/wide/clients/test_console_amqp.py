"""The console's page for AMQP in headless Chromium. GEMINGA_PICTURES=FOLDER keeps a picture of each tab."""

import os

from tests.interop.support.amqp_servers import AmqpCase
from tests.interop.support.browser import Browser

HARD = "<img src=x> &amp; 50%/a?b=заказы" + "x" * 40


class ConsoleAmqp(AmqpCase):
    management = True

    def check_tab(self, name, text):
        """The tab has the text, no element that a client has made, and fits a wide and a narrow screen."""
        self.browser.click(".tabs a", name)
        self.browser.wait_text(text)
        self.assertEqual(self.browser.run("() => document.querySelectorAll('img').length"), 0)
        for width in (400, 1400):
            self.browser.screen(width)
            if folder := os.environ.get("GEMINGA_PICTURES"):
                self.browser.picture(f"{folder}/amqp-{name}-{width}.png")
            self.assertLessEqual(self.browser.run("() => document.documentElement.scrollWidth"), width, name)

    def test_an_operator_purges_a_queue_and_closes_a_connection(self):
        channel = self.channel(confirms=True)
        channel.declare(HARD)
        channel.declare("orders", {"x-dead-letter-exchange": "amq.fanout"})
        channel.declare(exclusive=True)
        channel.bind("orders", "amq.topic", "order.#")
        channel.publish("", HARD)
        channel.wait_confirms()
        self.server.manage("PUT", "policies/%2F/limits", {"pattern": "^orders", "definition": {"max-length": 9}})

        browser = self.browser = self.enterContext(Browser())
        browser.open(f"{self.server.http}/console/#/amqp")
        for tab, text in (("Exchanges", "amq.match"), ("Bindings", "order.#"), ("Policies", "max-length: 9"),
                          ("Queues", HARD)):
            self.check_tab(tab, text)
        browser.click("button", "Purge…")
        browser.type("#confirm", HARD)
        browser.click("dialog button.danger")
        browser.wait_text("The queue was purged.")
        self.assertEqual(channel.count(HARD), 0)

        self.check_tab("Connections", "running")
        browser.click("button", "Close…")
        browser.click("dialog button.danger")
        with self.refused(320):
            channel.receive()
        self.assertEqual(browser.faults, [])
