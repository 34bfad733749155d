"""The sessions of a removed user end, and a new user with its name gets nothing of them."""

import contextlib
import json
import unittest

from kazoo.client import KazooClient

from tests.interop.mqtt.test_mqtt_acls import LASTING, topics_of
from tests.interop.support.damage import crc32c
from tests.interop.support.mosquitto_files import WITH_USERS, password_login
from tests.interop.support.mqtt_admin import Operator, login
from tests.interop.support.mqtt_servers import MqttStandalone, connect_patiently
from tests.interop.support.mqtt_wire import Client, Refused, Will
from tests.interop.support.servers import wait_until


def neighbours_of(key, count):
    """Keys of the same bucket. A CRC is linear, so an ending changes that of each key in the same way."""
    endings = {(crc32c(b"%04d" % number) ^ crc32c(b"0000")) % 256: number for number in range(10000)}
    return [f"user {number}.{endings[(crc32c(b'user %d.0000' % number) ^ crc32c(key)) % 256]:04}"
            for number in range(count)]


class Namesakes(unittest.TestCase):
    config = WITH_USERS

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(MqttStandalone([*cls.config, "geminga.mqttShards=2"]))
        cls.root = Operator(cls.server.http_port, "public/default")

    def add(self, name):
        self.root.pulsar("PUT", f"users/{name}", {"password": password_login(name)["password"], "superuser": True})

    def connect(self, name, **options):
        credentials = login(name) if name == "admin" else password_login(name)
        return self.enterContext(connect_patiently(self.server.mqtt_port, name, **credentials, **options))

    def leave_session(self, name):
        """It has a subscription, a waiting message and a will."""
        device = self.connect(name, will=Will(f"wills/{name}", qos=1, will_delay=3600), **LASTING)
        device.subscribe(name, 1)
        device.close()
        wait_until("it has left", lambda: not self.root.mqtt("GET", "session", clientId=name)["connected"])
        self.connect("admin").publish(name, qos=1)
        wait_until("the message waits", lambda: self.root.mqtt("GET", "session", clientId=name)["waiting"])

    def expect_fresh_session(self, name):
        device, watcher = self.connect(name, **LASTING), self.connect("admin")
        self.assertFalse(device.connack.session_present)
        watcher.subscribe("#", 1)
        watcher.publish(name, qos=1)
        self.assertEqual(watcher.receive().topic, name)
        self.assertEqual(topics_of(device), [])
        device.disconnect()

    def expect_kept_session(self, name):
        device = self.connect(name, **LASTING)
        self.assertTrue(device.connack.session_present)
        self.assertEqual(device.receive().topic, name)

    @contextlib.contextmanager
    def bucket_of(self, name):
        """The notes of removals beside that of this user. They are stored again."""
        meta = KazooClient(self.server.meta)
        meta.start()
        try:
            path = f"/admin/access/ends.{crc32c(f'user {name}'.encode()) % 256:03x}"
            notes = json.loads(meta.get(path)[0])
            yield notes
            meta.set(path, json.dumps(notes).encode())
        finally:
            meta.stop()
            meta.close()

    def shift_removal(self, name, ms):
        """As if a broker with another clock had removed the user."""
        with self.bucket_of(name) as notes:
            notes[f"user {name}"]["ms"] += ms

    def test_a_crowded_bucket_forgets_only_old_removals(self):
        def remove():
            self.add("fay")
            self.root.pulsar("DELETE", "users/fay")

        remove()
        crowd = neighbours_of(b"user fay", 1100)
        with self.bucket_of("fay") as notes:
            notes |= dict.fromkeys(crowd, notes["user fay"])
        remove()
        with self.bucket_of("fay") as notes:
            self.assertLessEqual(set(crowd), set(notes))
            notes |= {key: {"ms": 1, "generation": 1} for key in crowd}
        remove()
        with self.bucket_of("fay") as notes:
            self.assertTrue(set(crowd) - set(notes))
            self.assertEqual(notes["user fay"]["generation"], 3)

    def test_a_damaged_removal_ends_no_session_and_refuses_only_its_name(self):
        self.add("gus")
        self.root.pulsar("DELETE", "users/gus")
        self.add("gus")
        self.leave_session("gus")
        with self.bucket_of("gus") as notes:
            note, notes["user gus"] = notes["user gus"], "damaged"
        self.add("hal")  # which waits for the broker's copy
        with self.assertRaisesRegex(Refused, "CONNACK 0x88"):
            Client(self.server.mqtt_port, "gus", **password_login("gus"), **LASTING)
        self.connect("hal")
        with self.bucket_of("gus") as notes:
            notes["user gus"] = note
        self.expect_kept_session("gus")

    def test_a_will_waits_while_the_removal_of_its_user_is_damaged(self):
        watcher = self.connect("admin")
        watcher.subscribe("wills/#", 1)
        self.add("ivy")
        self.root.pulsar("DELETE", "users/ivy")
        self.add("ivy")
        for is_removed in (False, True):
            device = self.connect("ivy", will=Will("wills/ivy", qos=1), **LASTING)
            with self.bucket_of("ivy") as notes:
                note, notes["user ivy"] = notes["user ivy"], "damaged"
            self.add("hal")  # which waits for the broker's copy
            device.close()
            wait_until("it has left", lambda: not self.root.mqtt("GET", "session", clientId="ivy")["connected"])
            watcher.publish("wills/first", qos=1)
            self.assertEqual(watcher.receive().topic, "wills/first")
            with self.bucket_of("ivy") as notes:
                notes["user ivy"] = note | {"ms": note["ms"] + is_removed}
            if not is_removed:
                self.assertEqual(watcher.receive().topic, "wills/ivy")
        wait_until("it has ended", lambda: self.root.attempt("GET", "session", clientId="ivy")[0] == 404)
        watcher.publish("wills/last", qos=1)
        self.assertEqual(watcher.receive().topic, "wills/last")

    def test_a_removal_by_a_clock_that_is_behind_ends_the_session(self):
        self.add("eve")
        self.root.pulsar("DELETE", "users/eve")
        self.add("eve")
        self.leave_session("eve")
        self.shift_removal("eve", 1)
        wait_until("it has ended", lambda: self.root.attempt("GET", "session", clientId="eve")[0] == 404)

    def test_the_session_ends_with_its_user_and_without_its_will(self):
        for name in ("ann", "bob"):
            self.add(name)
            self.leave_session(name)
        watcher = self.enterContext(connect_patiently(self.server.mqtt_port, "watcher", **login("admin")))
        watcher.subscribe("wills/#", 1)
        self.root.pulsar("PUT", "users/bob", {"password": "another one for a while"})
        self.add("bob")
        self.root.pulsar("DELETE", "users/ann")
        self.add("ann")
        wait_until("it has ended", lambda: self.root.attempt("GET", "session", clientId="ann")[0] == 404)
        self.expect_fresh_session("ann")
        self.expect_kept_session("bob")
        watcher.publish("wills/last", qos=1)
        self.assertEqual(watcher.receive().topic, "wills/last")

    def test_a_shard_that_was_not_loaded_tells_the_removed_user_from_a_namesake(self):
        for name in ("cat", "dan"):
            self.add(name)
        self.root.pulsar("DELETE", "users/dan")
        self.shift_removal("dan", 3600_000)
        self.add("dan")
        for name in ("cat", "dan"):
            self.leave_session(name)
        self.server.listens = False
        self.server.restart()
        self.root.pulsar("DELETE", "users/cat")
        self.shift_removal("cat", -3600_000)
        self.add("cat")
        self.shift_removal("dan", -7200_000)  # as in a copy that lacks the last removal
        self.server.listens = True
        self.server.restart()
        self.expect_fresh_session("cat")
        wait_until("it is loaded", lambda: self.root.attempt("GET", "session", clientId="dan")[0] == 200)
        self.shift_removal("dan", 7200_000)
        self.add("dan")  # which waits for the broker's copy
        self.expect_kept_session("dan")


class WithoutAuthorization(Namesakes):
    config = tuple(line.replace("authorizationEnabled=true", "authorizationEnabled=false") for line in WITH_USERS)
    # These take seconds, and do not depend on authorization.
    test_a_shard_that_was_not_loaded_tells_the_removed_user_from_a_namesake = None
    test_a_crowded_bucket_forgets_only_old_removals = None
    test_a_damaged_removal_ends_no_session_and_refuses_only_its_name = None


if __name__ == "__main__":
    unittest.main()
