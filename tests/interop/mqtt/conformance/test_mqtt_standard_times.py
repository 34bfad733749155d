"""MQTT's keep-alive, delays and expiry. A slow machine only makes these times longer, so no test has an upper limit."""

import time

from tests.interop.support import mqtt_wire as wire
from tests.interop.support.mqtt_servers import ASKS_MOSQUITTO, MqttCase
from tests.interop.support.mqtt_wire import Will

ROUNDING_S = 1 if ASKS_MOSQUITTO else 0.05  # Mosquitto counts whole seconds


class Times(MqttCase):
    def test_a_silent_client_is_closed(self):
        watcher, began = self.subscriber(self.topic, keep_alive=0), time.monotonic()
        devices = [self.connect(version=version, keep_alive=1, will=Will(self.topic, "x", 1)) for version in (4, 5)]
        self.assertNotIn("server_keep_alive", devices[1].connack.properties)
        self.assertEqual([device.wait_closed() for device in devices], [None, None if ASKS_MOSQUITTO else 0x8D])
        self.assertGreater(time.monotonic() - began, 1.5 - ROUNDING_S)
        self.assertEqual(watcher.payloads(2), [b"x", b"x"])

    def test_a_will_waits_for_its_delay_or_the_end_of_its_session(self):
        watcher = self.subscriber(self.topic, session_expiry=1)
        delayed = self.resume(will=Will(self.topic, "delay", 1, will_delay=1))
        expiring = self.resume(session_expiry=1, will=Will(self.topic, "expiry", 1, will_delay=3600))
        began = time.monotonic()
        delayed.close()
        expiring.close()
        first = watcher.payloads(1)
        self.assertGreater(time.monotonic() - began, 1 - ROUNDING_S)
        self.assertCountEqual(first + watcher.payloads(1), [b"delay", b"expiry"])
        self.assertTrue(self.resume(delayed.client_id).connack.session_present)
        self.assertFalse(self.resume(expiring.client_id).connack.session_present)

    def test_messages_expire_unless_their_delivery_has_begun(self):
        away, slow, publisher = self.resume(), self.resume(), self.connect()
        for device in (away, slow):
            device.subscribe(f"{self.topic}/+", 2)
        away.disconnect()
        unreleased = publisher.start_publish(f"{self.topic}/a", "short", 2, True, expiry=2)
        publisher.expect(wire.PUBREC, unreleased)
        publisher.publish(f"{self.topic}/b", "long", 2, True, expiry=1000)
        begun = slow.receive(acknowledge=False)
        slow.disconnect()
        time.sleep(2 + ROUNDING_S)
        self.assertEqual(publisher.release(unreleased), 0)
        again = self.resume(slow.client_id).receive()
        self.assertEqual((again.packet_id, again.payload), (begun.packet_id, begun.payload))
        for device in (self.resume(away.client_id), self.subscriber(f"{self.topic}/+")):
            message = device.receive()
            self.assertEqual((message.payload, device.drain()), (b"long", []))
            self.assertIn(message.properties["expiry"], range(500, 999))
