"""Sessions of a standby namespace, over planned switches and the loss of a region."""

import json
import shutil
import signal
import time
import unittest
from urllib.error import HTTPError
from urllib.request import urlopen

from tests.interop.restore_drill import Place, geminga
from tests.interop.support.mqtt_servers import MqttStandalone
from tests.interop.support.mqtt_wire import (DISCONNECT, PUBCOMP, PUBLISH, PUBREC, PUBREL, Client, Refused, Will,
                                             ack_packet, unique)
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import wait_until

STANDBY = "namespaces/public/default/standby"
STATS = "persistent/public/default/mqtt/partitioned-stats"
USE_ANOTHER_SERVER = 0x9C


def numbered(count, first=0):
    return [b"%d" % number for number in range(first, first + count)]


class Standby(unittest.TestCase):
    """The regions have different numbers of shards. Each test leaves the other one active."""

    @classmethod
    def setUpClass(cls):
        both = [cls.enterClassContext(MqttStandalone([f"geminga.mqttShards={shards}"], name))
                for name, shards in (("east", 2), ("west", 3))]
        for region in both:
            with region.connect() as device:
                device.publish(f"older/{region.name}", b"x", 1, retain=True)
                device.subscribe("older/#", 1)
                device.receive()
            region.ask("DELETE", "persistent/public/default/mqtt/partitions?force=true")
        introduce(both)
        replicate(both)
        both[0].ask("POST", f"{STANDBY}/enable?to=east")
        cls.order = both

    def setUp(self):
        self.active, self.standby = self.order
        self.topic = unique()

    def resume(self, client_id, **options):
        return self.enterContext(self.active.connect(client_id, **{"clean": False, "session_expiry": 3600} | options))

    def subscribe(self, client_id, qos, **options):
        device = self.resume(client_id, **options)
        self.assertEqual(device.subscribe(self.topic, qos), qos)
        return device

    def publish(self, payloads, qos=2):
        with self.active.connect() as publisher:
            for payload in payloads:
                self.assertEqual(publisher.publish(self.topic, payload, qos), 0)

    def turn(self):
        self.order.reverse()
        self.active, self.standby = self.order

    def switch(self):
        self.active.ask("POST", f"{STANDBY}/switch?to={self.standby.name}")
        self.turn()

    def await_copies(self):
        wait_until("the standby has the same sessions", lambda: all(
            self.active.metric(name) == self.standby.metric(name)
            for name in ("geminga_mqtt_sessions", "geminga_mqtt_inbox_messages")))

    def waiting(self, client_id):
        device = self.resume(client_id)
        self.assertTrue(device.connack.session_present)
        payloads = [message.payload for message in device.drain()]
        device.disconnect()
        return payloads

    def test_a_new_standby_gets_retained_messages_from_before_the_replication(self):
        def topics():
            with urlopen(f"{self.standby.http}/admin/v3/mqtt/public/default/retained") as answer:
                return {row["topic"] for row in json.load(answer)["retained"]}

        wait_until("the standby has them", lambda: "older/east" in topics())
        self.assertEqual(topics(), {"older/east", "older/west"})

    def test_a_planned_switch_loses_and_repeats_nothing(self):
        sleeper, worker, sender, gone = (unique("c") for _ in range(4))
        self.subscribe(sleeper, 1).disconnect()
        self.subscribe(gone, 1).disconnect()
        device = self.subscribe(worker, 2, receive_maximum=2)
        self.publish([*numbered(99), bytes(300000)])
        self.assertEqual(device.payloads(40), numbered(40))
        released, open_message = device.receive(acknowledge=False), device.receive(acknowledge=False)
        device.send(ack_packet(PUBREC, released.packet_id))
        device.expect(PUBREL)
        publisher = self.resume(sender)
        publisher.expect(PUBREC, publisher.start_publish(self.topic, b"once", 2, packet_id=7))
        self.await_copies()
        with self.assertRaises(Refused) as refused:
            Client(self.standby.mqtt_port, sleeper)
        self.assertEqual(refused.exception.connack.code, USE_ANOTHER_SERVER)

        self.switch()
        self.assertEqual(device.expect(DISCONNECT).code, USE_ANOTHER_SERVER)
        publisher = self.resume(sender)
        publisher.expect(PUBREC, publisher.start_publish(self.topic, b"once", 2, packet_id=7, dup=True))
        publisher.release(7)
        device = self.resume(worker)
        device.send(ack_packet(PUBCOMP, device.expect(PUBREL, released.packet_id).packet_id))
        again = device.receive()
        self.assertEqual((again.packet_id, again.payload, again.dup), (open_message.packet_id, b"41", True))
        rest = [*numbered(57, 42), bytes(300000), b"once"]
        self.assertEqual([message.payload for message in device.drain()], rest)
        device.disconnect()
        self.assertEqual(self.waiting(sleeper), numbered(42) + rest)
        self.active.connect(gone).disconnect()
        self.publish([b"back"])

        self.switch()
        self.assertEqual(self.waiting(sleeper), [b"back"])
        self.assertEqual(self.waiting(worker), [b"back"])
        self.assertFalse(self.resume(gone).connack.session_present)

    def test_a_restored_standby_gets_the_changes_of_sessions_that_are_idle_since(self):
        old, late, data = unique("c"), unique("c"), f"{self.standby.folder.name}/data"
        self.resume(old).disconnect()
        self.switch()
        self.switch()
        self.standby.end(signal.SIGKILL)
        shutil.copytree(data, f"{data}.backup")
        self.standby.start()
        for client_id in (old, late):
            self.subscribe(client_id, 1).disconnect()
        self.publish([b"waits"])
        self.await_copies()
        self.standby.end(signal.SIGKILL)
        shutil.rmtree(data)
        shutil.move(f"{data}.backup", data)
        self.standby.start()
        self.standby.ask("POST", "restore/adopt")
        self.await_copies()
        self.switch()
        self.assertEqual([self.waiting(old), self.waiting(late)], [[b"waits"]] * 2)

    def test_a_restored_active_region_waits_for_the_promotion_of_its_standby(self):
        sleeper, lost = unique("c"), self.active
        place, data = Place(lost.folder.name), f"{lost.folder.name}/data"
        self.subscribe(sleeper, 1).disconnect()
        geminga("backup", "--to", place.url, "--key-file", place.key, "--admin-url", lost.http)
        self.publish([b"later"])
        self.await_copies()
        lost.end(signal.SIGKILL)
        shutil.rmtree(data)
        place.restore("--data-dir", data)
        lost.start()
        lost.ask("POST", "restore/adopt?force=true")
        with self.assertRaises(HTTPError) as refused:
            self.switch()
        with refused.exception as answer:
            self.assertIn(b"was restored", answer.read())
        self.standby.ask("POST", f"{STANDBY}/promote")
        self.turn()
        self.switch()
        self.assertEqual(set(self.waiting(sleeper)), {b"later"})

    def test_a_switch_to_a_region_without_the_listener_is_refused(self):
        def objection():
            with self.assertRaises(HTTPError) as refused:
                self.active.ask("POST", f"{STANDBY}/switch?to={self.standby.name}&timeout=1")
            with refused.exception as answer:
                return answer.read()

        sleeper = unique("c")
        self.subscribe(sleeper, 1).disconnect()
        self.standby.listens = False
        self.standby.restart()
        try:
            advice = ("Start one, or give up the sessions, wills, waiting and retained messages of all namespaces by "
                      f"deleting the topic pulsar/system/__mqtt_sessions in cluster {self.standby.name}").encode()
            wait_until("no other objection is left", lambda: advice in objection())
            self.publish([b"goes on"])
        finally:
            self.standby.listens = True
            self.standby.restart()
        self.switch()
        self.assertEqual(self.waiting(sleeper), [b"goes on"])

    def test_a_promoted_region_releases_each_packet_id_once_before_its_first_use(self):
        def take(count):
            device, payloads = self.resume(worker, receive_maximum=10), []
            open_ids = set()
            while len(payloads) < count or open_ids:
                found = device.read()
                if found.kind == PUBLISH:
                    self.assertIn(found.packet_id, released)
                    open_ids.add(found.packet_id)
                    payloads.append(found.payload)
                elif found.packet_id not in open_ids:
                    released.append(found.packet_id)
                else:
                    open_ids.remove(found.packet_id)
                device.send(ack_packet(PUBREC if found.kind == PUBLISH else PUBCOMP, found.packet_id))
            device.disconnect()
            return payloads

        def publish_at_once(payloads):
            with self.active.connect() as publisher:
                for packet_id in [publisher.start_publish(self.topic, payload, 2) for payload in payloads]:
                    publisher.expect(PUBREC, packet_id)

        worker, released = unique("c"), []
        lost = self.subscribe(worker, 2)
        self.publish([b"held"])
        held = lost.receive(acknowledge=False)
        self.await_copies()
        self.standby.ask("POST", f"{STANDBY}/promote?force=true")
        self.turn()
        self.assertEqual(lost.wait_closed(), USE_ANOTHER_SERVER)
        self.assertEqual(set(take(1)), {b"held"})
        self.assertIn(held.packet_id, released)
        for first in (0, 100):
            publish_at_once(numbered(100, first))
            self.assertEqual(take(100), numbered(100, first))
            self.switch()
        self.assertEqual(len(released), len(set(released)))

    def test_a_session_with_a_shared_subscription_waits_in_its_region(self):
        member = unique("c")
        device = self.subscribe(member, 1)
        device.subscribe(f"$share/g/{unique()}", 1)
        device.disconnect()
        self.publish([b"waits"])
        self.switch()
        self.switch()
        self.assertEqual(self.waiting(member), [b"waits"])
        self.active.connect(member).disconnect()

    def test_a_promotion_misses_nothing_and_the_lost_region_delivers_nothing_again(self):
        sleeper, dying, watcher = (unique("c") for _ in range(3))
        self.subscribe(sleeper, 2).disconnect()
        self.publish(numbered(50))
        self.await_copies()
        self.standby.restart()
        device = self.resume(watcher)
        device.subscribe(self.topic + "/will", 1)
        device.disconnect()
        self.resume(dying, will=Will(self.topic + "/will", b"dead", 1, will_delay=1))
        wait_until("the standby serves", lambda: self.standby.metric("geminga_mqtt_sessions"))
        self.await_copies()
        self.publish(numbered(50, 50))
        wait_until("all has arrived", lambda: not any(
            stats["replication"][self.standby.name]["replicationBacklog"]
            for stats in self.active.ask("GET", STATS)["partitions"].values()))
        self.active.end(signal.SIGKILL)
        time.sleep(1.2)
        self.standby.ask("POST", f"{STANDBY}/promote?force=true")
        self.turn()
        payloads = self.waiting(sleeper)
        self.assertEqual(payloads[:50], numbered(50))
        self.assertEqual(sorted(set(payloads[50:]), key=int), numbered(50, 50))
        self.resume(dying).disconnect()
        self.assertEqual(self.waiting(watcher), [], "the device has returned within the delay of its will")

        self.standby.start()
        self.publish([b"back"])
        wait_until("the lost region follows", lambda: self.standby.ask("GET", STANDBY)["active"] == self.active.name)
        self.switch()
        self.assertEqual(self.waiting(sleeper), [b"back"])
