"""The console's pages for MQTT in headless Chromium. GEMINGA_PICTURES=FOLDER keeps a picture of each."""

import os
import unittest

from tests.interop.support.browser import Browser
from tests.interop.support.mqtt_admin import GUARDED, Operator, login
from tests.interop.support.mqtt_servers import MqttStandalone
from tests.interop.support.mqtt_wire import Refused, Will

HARD = "<img src=x> &amp; 50%/a?b=заказы" + "x" * 40
RULES = [{"filter": "fleet/+/telemetry/#", "topic": "telemetry", "orderBy": [2], "direction": "to-pulsar"}]
PATTERNS = [{"role": "truck-*", "clientId": "${role}", "publish": ["fleet/${clientid}/telemetry/#"],
             "subscribe": ["fleet/${clientid}/cmd/#", "alerts/all"]}]


class ConsoleMqtt(unittest.TestCase):
    def check_page(self, name, text):
        """The page has the text, no element that a device has made, and fits a wide and a narrow screen."""
        self.browser.wait_text(text)
        self.assertEqual(self.browser.run("() => document.querySelectorAll('img').length"), 0)
        for width in (400, 1400):
            self.browser.screen(width)
            if folder := os.environ.get("GEMINGA_PICTURES"):
                self.browser.picture(f"{folder}/mqtt-{name}-{width}.png")
            self.assertLessEqual(self.browser.run("() => document.documentElement.scrollWidth"), width, name)

    def test_the_explanation_of_a_device_names_the_cause(self):
        def explain(query, *texts):
            browser.open(f"{server.http}/console/#/device?namespace=public/default&{query}")
            for text in texts:
                browser.wait_text(text)

        server = self.enterContext(MqttStandalone(GUARDED))
        operator = Operator(server.http_port)
        lines = [{"access": "read", "topic": "fleet/#"}, {"access": "deny", "topic": "fleet/secret"}]
        operator.pulsar("POST", "namespaces/public/default/rules",
                        [{"principal": "User:van", "add": {"mosquitto": lines}}])
        sender = self.enterContext(server.connect("sender", **login("admin")))
        silent = self.enterContext(server.connect("silent", **login("van")))
        silent.subscribe("fleet/cmd", 1)
        for _ in range(3):
            sender.publish("fleet/cmd", b"x", 1)
        sender.publish("$own/state", b"x", 1, retain=True)
        away = server.connect("away", session_expiry=3600, **login("van"))
        away.subscribe("fleet/cmd", 0)
        away.disconnect()
        with self.assertRaises(Refused):
            server.connect("mistyped", username="any", password="wrong")

        browser = self.enterContext(Browser())
        browser.open(f"{server.http}/console/#/mqtt?tab=retained")
        browser.type("#token", operator.token)
        browser.click("button", "Sign in")
        browser.wait_text("$own/state")
        explain("name=away", "It has subscribed with QoS 0, so no message waits for it.")
        explain("name=silent&topic=fleet/cdm", "It has 'fleet/cmd'.")
        self.assertEqual(browser.run("() => document.querySelector('td.name').textContent"), "fleet/cmd")
        explain("name=silent&topic=fleet/secret", 'Mosquitto ACL: User:van deny "fleet/secret"')
        explain("name=mistyped&role=stranger", "not permitted to connect")
        explain("name=mistyped&role=van", "Its role may connect.", "refused a connection")
        self.assertRegex(server.whole_log(), "refused a connection .* client=mistyped")
        explain("name=silent", "has not acknowledged")
        for _ in range(3):
            silent.receive()
        browser.wait_text("up to date")
        self.assertEqual(browser.faults, [])

    def test_an_operator_finds_a_device_and_cleans_up(self):
        server = self.enterContext(MqttStandalone(GUARDED))
        operator = Operator(server.http_port)
        operator.mqtt("PUT", "rules", RULES)
        operator.mqtt("PUT", "permissions", PATTERNS)
        for number in range(5):
            server.connect(f"truck-{number}", session_expiry=3600, **login("admin")).disconnect()
        device = self.enterContext(server.connect(HARD, receive_maximum=1, will=Will(HARD), **login("admin")))
        device.subscribe(HARD, 1)
        for _ in range(3):
            device.publish(HARD, f'{{"state":"{HARD}"}}'.encode(), 1, retain=True)

        browser = self.browser = self.enterContext(Browser())
        browser.open(f"{server.http}/console/#/mqtt")
        browser.type("#token", operator.token)
        browser.click("button", "Sign in")
        self.check_page("sessions", HARD)
        for tab, text in (("Rules", "fleet/${clientid}/cmd/#"), ("Shards", "pulsar://"), ("Retained", HARD)):
            browser.click(".tabs a", tab)
            self.check_page(tab.lower(), text)
        browser.click("button", "Payload")
        self.check_page("payload", f'"state": "{HARD}"')
        browser.click("dialog button", "Close")
        browser.click("button", "Delete…")
        browser.click("dialog button.danger")
        browser.wait_text("No retained message was found.")

        browser.click(".tabs a", "Sessions")
        browser.click("td a", HARD)
        self.check_page("device", "has not acknowledged")
        browser.type("input[type=search]", "fleet/7/telemetry")
        browser.press("Enter", 13)
        browser.wait_text("Rule 1 has the direction to-pulsar")
        browser.click("button", "End session…")
        self.check_page("dialog", "This cannot be undone.")
        browser.click("dialog button.danger")
        self.assertEqual(device.wait_closed(), 0x98)
        browser.wait_text("no session with this client id")
        self.assertEqual(browser.faults, [])
