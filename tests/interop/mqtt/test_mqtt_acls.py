"""Mosquitto's ACLs: the import, changes, their combination with other rights, and stored copies."""

import base64
import signal
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from kazoo.client import KazooClient

from tests.interop.listeners.test_pulsar_access import token
from tests.interop.support.mosquitto_files import WITH_USERS, password_line, password_login
from tests.interop.support.mqtt_admin import GUARDED, Operator, login
from tests.interop.support.mqtt_fronts import MqttFront
from tests.interop.support.mqtt_servers import MqttStandalone, connect_patiently
from tests.interop.support.mqtt_wire import PUBLISH, Refused, Will
from tests.interop.support.servers import free_ports, freeze, program, wait_until

UNSPECIFIED, NOT_AUTHORIZED = 0x80, 0x87
LASTING = {"clean": False, "session_expiry": 3600}


def topics_of(device):
    """The answer to UNSUBSCRIBE follows all that was published before."""
    device.unsubscribe("barrier")
    return [device.receive().topic for found in list(device.passed) if found.kind == PUBLISH]


class Acls(unittest.TestCase):
    """Each test has a namespace and a port of its own."""

    @classmethod
    def setUpClass(cls):
        cls.ports = free_ports(len(unittest.defaultTestLoader.getTestCaseNames(cls)))
        listeners = ",".join(f"mqtt://127.0.0.1:{port}/public/n{port}" for port in cls.ports)
        cls.server = cls.enterClassContext(
            MqttStandalone([*WITH_USERS, f"mqttListeners={listeners}", "geminga.mqttShards=2"], listens=False))

    def setUp(self):
        self.port = self.ports.pop()
        self.root = Operator(self.server.http_port, f"public/n{self.port}")
        self.root.pulsar("PUT", f"namespaces/{self.root.space}")
        self.admin = self.connect(**login("admin"))
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="mosquitto-")))

    def connect(self, client_id=None, port=None, **options):
        return self.enterContext(connect_patiently(port or self.port, client_id, **options))

    def code_of(self, **options):
        try:
            self.connect(**options).disconnect()
        except Refused as refusal:
            return refusal.code
        return 0

    def edit(self, role, **edit):
        edit["principal"] = f"User:{role}"
        result, = self.root.pulsar("POST", f"namespaces/{self.root.space}/rules", [edit])
        self.assertIn(result["result"], ("created", "changed", "removed"))

    def set_lines(self, role, *lines):
        self.edit(role, clear=["mosquitto"],
                  add={"mosquitto": [dict(zip(("access", "topic"), line.split(), strict=True)) for line in lines]})

    def deny_topic(self, role, operation, topic):
        self.edit(role, add={"kafka": [{"permission": "Deny", "operation": operation, "resourceType": "Topic",
                                        "patternType": "LITERAL", "name": topic, "host": "*"}]})

    def await_end(self, *clients):
        wait_until("the sessions have ended",
                   lambda: all(self.root.attempt("GET", "session", clientId=name)[0] == 404 for name in clients))

    def take_over(self, files, *flags, status=0):
        for name, text in files.items():
            (self.folder / name).parent.mkdir(exist_ok=True)
            (self.folder / name).write_bytes(text.encode() if isinstance(text, str) else text)
        done = subprocess.run([program(), "users", "import", "mosquitto", self.folder / "mosquitto.conf", "-n",
                               self.root.space, "--url", self.root.url, "--token", self.root.token, *flags],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout

    def test_an_import_takes_users_and_acls(self):
        files = {"mosquitto.conf": "listener 8883\ncertfile c.pem\ninclude_dir /no/such/conf.d\nconnection up\n"
                                   "remote_password s3cret\nmax_queued_messages 9\n",
                 "conf.d/a.conf": "password_file /no/such/passwd\r\nacl_file acl\r\n".encode("utf-16"),
                 "passwd": password_line("ann") + password_line("bob"),
                 "acl": "topic #\nuser ann\ntopic read p/+/temp\ntopic p/ann/own\npattern deny p/%u/own\n"
                        "pattern write p/%u/#\n"}
        report = self.take_over(files, "--dry-run")
        for text in ("user ann", f"mqttListeners=mqtt+ssl://:8883/{self.root.space}", "bridge", "mqttMaxInboxMessages",
                     "mqttDropWhenFull=true"):
            self.assertIn(text, report)
        self.assertNotIn("s3cret", report)
        self.assertNotEqual(self.code_of(**password_login("ann")), 0)
        self.take_over(files)
        self.assertEqual(self.code_of(), NOT_AUTHORIZED)
        ann = self.connect(**password_login("ann"))
        bob = self.connect("bob", will=Will("p/ann/temp", qos=1), **password_login("bob"))
        self.assertEqual([ann.subscribe("#", 1), ann.subscribe("$SYS/#")], [1, 0])
        self.assertEqual([bob.publish(f"p/{name}", qos=1) for name in ("bob/key", "bob/temp", "bob/own", "ann/temp")],
                         [0, 0, NOT_AUTHORIZED, NOT_AUTHORIZED])
        self.assertEqual(ann.publish("p/ann/own", qos=2), 0)
        self.connect("bob", **password_login("bob")).publish("p/bob/behind/the/will", qos=1)
        self.assertEqual(topics_of(ann), ["p/bob/temp", "p/ann/own"])

    def test_what_would_widen_rights_stops_an_import(self):
        conf = "per_listener_settings true\nlistener 1883\nallow_anonymous true\nlistener 1884\npassword_file passwd\n"
        self.assertIn("--listener", self.take_over({"mosquitto.conf": conf, "passwd": password_line("cy")}, status=1))
        self.assertIn("dynamic security", self.take_over({"mosquitto.conf": "plugin dynsec.so"}, "--skip-invalid"))
        self.assertEqual(self.code_of(**login("cy")), NOT_AUTHORIZED)
        report = self.take_over({"mosquitto.conf": "acl_file acl", "acl": "user *\ntopic #\ntopic a/#/b"}, status=1)
        self.assertEqual(report.count("left out    "), 3)
        self.take_over({"mosquitto.conf": conf}, "--listener", "1884")
        self.assertEqual(self.connect(**password_login("cy")).publish("$any/x", qos=1), 0)
        self.assertEqual(self.code_of(), NOT_AUTHORIZED)

    def test_a_user_whose_denial_is_left_out_is_left_out(self):
        files = {"mosquitto.conf": "password_file passwd\nacl_file acl",
                 "passwd": "\n".join(map(password_line, ("dora", "emil"))),
                 "acl": "user dora\ntopic #\ntopic deny a/#/b\nuser emil\ntopic #\ntopic read a/#/b"}
        self.assertEqual(self.take_over(files, "--skip-invalid").count("a denial that holds for it"), 2)
        self.assertEqual([self.code_of(**how(name)) == 0 for name in ("dora", "emil")
                          for how in (password_login, login)], [False, False, True, True])

    def start_front(self, config):
        port, = free_ports(1)
        return self.enterContext(MqttFront(self.server.url, [
            *(line for line in config if line.startswith(("authentication", "token", "basic"))),
            f"mqttListeners=mqtt://:{port}/{self.root.space}",
            "brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
            f"brokerClientAuthenticationParameters=token:{token({'sub': 'admin'})}"], port))

    def test_a_change_reaches_a_device_at_a_front_that_runs_alone(self):
        port = self.start_front(GUARDED).mqtt_port
        self.assertEqual(self.code_of(port=port, **login("d")), NOT_AUTHORIZED)
        self.set_lines("d", "readwrite a")
        device = self.connect(port=port, version=4, **login("d"))
        self.assertEqual(device.subscribe("#", 1), 1)
        for lines, name in ((["readwrite a", "read c"], "a"), (["readwrite b"], "b")):
            self.set_lines("d", *lines)
            self.assertEqual([device.publish(one, qos=1) for one in "abc"], [0] * 3)
            self.assertEqual(topics_of(device), [name])

    def test_own_lines_replace_grants_and_a_denied_topic_stays_closed(self):
        self.root.pulsar("POST", f"namespaces/{self.root.space}/permissions/d", ["produce", "consume"])
        wait_until("the grant holds", lambda: self.code_of(**login("d")) == 0)
        device = self.connect(**login("d"))
        self.set_lines("*", "deny closed")
        self.assertEqual([device.publish(name, qos=1) for name in ("a", "b", "closed")], [0, 0, NOT_AUTHORIZED])
        self.set_lines("d", "readwrite a")
        self.assertEqual([device.publish(name, qos=1) for name in ("a", "b")], [0, NOT_AUTHORIZED])
        can = f"namespaces/{self.root.space}/can?role=d&action=publish&resource=mqtt&name=a"
        self.assertEqual(self.root.pulsar("GET", can)["rule"], {"access": "readwrite", "topic": "a"})
        self.deny_topic("d", "Write", "mqtt")
        self.assertEqual([self.root.pulsar("GET", can)[key] for key in ("allowed", "kind")], [False, "kafka"])
        self.assertEqual(device.publish("a", qos=1), NOT_AUTHORIZED)
        wait_until("the audit log names the rule", lambda: "Deny User:d Write" in self.server.whole_log())

    def test_a_deny_hides_retained_payloads_from_the_tenants_administrator(self):
        self.root.pulsar("POST", "tenants/public", self.root.pulsar("GET", "tenants/public") | {"adminRoles": ["boss"]})
        boss = Operator(self.server.http_port, self.root.space, "boss")
        self.admin.publish("state", b"on" * 200_000, 1, retain=True)
        wait_until("it is retained", lambda: boss.attempt("GET", "retained-message", topic="state")[0] == 200)
        message = boss.mqtt("GET", "retained-message", topic="state")
        self.assertEqual((message["size"], base64.b64decode(message["payload"])), (400_000, b"on" * (128 << 10)))
        self.assertEqual(boss.attempt("GET", "retained-message", topic="other")[0], 404)
        self.deny_topic("boss", "Read", "mqtt")
        wait_until("it is hidden", lambda: boss.attempt("GET", "retained-message", topic="state")[0] == 403)

    def test_a_removed_user_is_closed_before_it_loses_its_rules(self):
        """Its grant permits what its rules refuse, and the reverse."""
        self.root.pulsar("PUT", "users/leaving", {"password": password_login("leaving")["password"]})
        self.root.pulsar("POST", f"namespaces/{self.root.space}/permissions/leaving", ["consume"])
        self.set_lines("leaving", "write own")
        device = self.connect(version=4, **password_login("leaving"))
        device.subscribe("#", 1)
        self.admin.subscribe("own", 1)
        with ThreadPoolExecutor(1) as pool:
            removal = pool.submit(self.root.pulsar, "DELETE", "users/leaving")
            with self.assertRaises(ConnectionError):
                while True:
                    self.admin.publish("secret", qos=1)
                    device.publish("own", qos=1)
                    self.assertEqual(self.admin.receive().topic, "own")
            self.assertEqual(removal.result(), {"result": "removed"})
        self.assertEqual([found.topic for found in device.passed if found.kind == PUBLISH], [])

    def test_a_front_that_lags_gets_nothing_judged_without_the_rules_of_a_removed_user(self):
        def add(name, *lines):
            self.root.pulsar("PUT", f"users/{name}", {"password": password_login(name)["password"]})
            self.set_lines(name, *lines)

        add("granted", "read other")
        add("entitled", "read news")
        self.set_lines("filed", "read news")
        # A grant would end with its user. This right stays, and only the user's lines keep it from counting.
        for_all = {"kafka": [{"permission": "Allow", "operation": "All", "resourceType": "Topic", "name": "*"}]}
        self.edit("*", add=for_all)
        self.addCleanup(self.edit, "*", remove=for_all)
        (self.folder / "passwd").write_text(password_line("filed"))
        front = self.start_front([*WITH_USERS, f"basicAuthConf={self.folder / 'passwd'}"])
        wait_until("the front has the users", front.is_ready)
        granted, entitled, filed = devices = [
            self.connect(name, front.mqtt_port, will=Will("will", qos=1), **password_login(name), **LASTING)
            for name in ("granted", "entitled", "filed")]
        for device in (*devices, self.admin):
            device.subscribe("#", 1)
        freeze(front.process)
        try:
            self.root.pulsar("POST", "users", [{"name": name, "action": "remove"} for name in ("granted", "entitled")])
            self.admin.publish("news", qos=1)
            self.assertEqual(self.admin.receive().topic, "news")
            self.await_end("granted", "entitled")
        finally:
            front.process.send_signal(signal.SIGCONT)
        codes = [granted.wait_closed(), entitled.wait_closed()]
        self.assertEqual([found.topic for found in (*granted.passed, *entitled.passed) if found.kind == PUBLISH], [])
        self.assertEqual(codes, [NOT_AUTHORIZED] * 2)
        self.assertEqual(filed.receive().topic, "news")
        self.assertEqual(topics_of(self.admin), [])

    def test_the_will_of_a_removed_user_is_not_published_after_its_session_has_moved(self):
        for name in ("leaver", "stayer"):
            self.root.pulsar("PUT", f"users/{name}", {"password": password_login(name)["password"]})
            self.root.pulsar("POST", f"namespaces/{self.root.space}/permissions/{name}", ["produce", "consume"])
        wait_until("the grants hold", lambda: not self.code_of(**password_login("stayer")))
        for name in ("leaver", "stayer"):
            will = Will(name, qos=1, will_delay=3600)
            self.connect(name, will=will, **password_login(name), **LASTING).close()
        self.root.pulsar("PUT", "namespaces/pulsar/system/unload")
        self.root.pulsar("POST", "users", [{"name": "leaver", "action": "remove"}])
        self.root.pulsar("POST", f"namespaces/{self.root.space}/permissions/leaver", ["produce", "consume"])
        watcher = self.connect(**login("admin"))
        watcher.subscribe("#", 1)
        self.await_end("leaver")
        self.root.mqtt("DELETE", "session", clientId="stayer")
        self.assertEqual(watcher.receive().topic, "stayer")
        self.assertEqual(topics_of(watcher), [])

    def test_messages_and_wills_wait_for_rules_that_cannot_be_read(self):
        self.set_lines("d", "readwrite a/#")
        device = self.connect(**login("d"))
        dying = self.connect("dying", will=Will("a/will", qos=1), **login("d"))
        device.subscribe("#", 1)
        meta, folder = KazooClient(self.server.meta), f"/admin/access/{self.root.space.replace('/', '%2F')}"
        meta.start()
        self.addCleanup(meta.close)
        self.addCleanup(meta.stop)
        bucket, = (f"{folder}/{name}" for name in meta.get_children(folder))
        rules, _ = meta.get(bucket)
        meta.set(bucket, b"damaged")
        for client in (device, dying):
            wait_until("the rules are unknown", lambda client=client: client.publish("b", qos=1) == UNSPECIFIED)
        dying.close()
        for name, qos in (("a/0", 0), ("closed", 0), ("closed", 1), ("a/1", 1)):
            self.admin.publish(name, qos=qos)
        self.assertEqual(topics_of(device), [])
        meta.set(bucket, rules)
        self.assertEqual(sorted(device.receive().topic for _ in range(3)), ["a/0", "a/1", "a/will"])
        self.assertEqual(topics_of(device), [])

    def test_a_stored_copy_is_judged_by_the_topic_that_it_came_from(self):
        self.root.mqtt("PUT", "rules", [{"filter": "s/#", "topic": "secrets"}])
        self.set_lines("d", "read #")
        self.root.pulsar("POST", f"persistent/{self.root.space}/mqtt/permissions/g", ["consume"])
        sleeper = self.connect("sleeper", **login("d"), **LASTING)
        sleeper.subscribe("#", 1)
        sleeper.disconnect()
        for name in ("s/key", "open"):
            self.admin.publish(name, b"x", 1, retain=True)
        wait_until("both wait", lambda: self.root.mqtt("GET", "session", clientId="sleeper")["waiting"] == 2)
        self.root.mqtt("PUT", "rules", [])
        self.deny_topic("d", "Read", "secrets")
        self.assertEqual(topics_of(self.connect("sleeper", **login("d"), **LASTING)), ["open"])
        for role, expected in (("d", ["open"]), ("g", ["open"]), ("admin", ["open", "s/key"])):
            device = self.connect(f"reader-{role}", **login(role))
            device.subscribe("#", 1)
            wait_until("the retained messages are sent", lambda device=device: not self.root.mqtt(
                "GET", "session", clientId=device.client_id)["subscriptions"][0]["sendingRetained"])
            self.assertEqual(sorted(topics_of(device)), expected)

    def test_a_stored_copy_outlasts_the_list_of_rules_that_read_it(self):
        def rules_of(topic, size):
            return [{"filter": f"{index}/{'x' * size}", "topic": topic} for index in range(100)]

        self.root.pulsar("PUT", "tenants/far", {"allowedClusters": ["standalone"]})
        topics = {"far": "far/n/open", "near": "public/near/open", "closed": "far/n/closed"}
        for space in ("far/n", "public/near"):
            self.root.pulsar("PUT", f"namespaces/{space}")
            self.root.pulsar("POST", f"namespaces/{space}/permissions/g", ["consume"])
        for topic in topics.values():
            self.root.pulsar("PUT", f"persistent/{topic}")
        self.root.pulsar("POST", f"namespaces/{self.root.space}/permissions/g", ["consume"])
        self.root.mqtt("PUT", "rules", [*({"filter": name, "topic": topic} for name, topic in topics.items()),
                                        *rules_of("far/n/open", 1000)])
        wait_until("the grant holds", lambda: self.code_of(**login("g")) == 0)
        sleeper = self.connect("sleeper", **login("g"), **LASTING)
        sleeper.subscribe("#", 1)
        sleeper.disconnect()
        for name in topics:
            self.assertEqual(self.admin.publish(name, b"x", 1), 0)
        wait_until("all wait", lambda: self.root.mqtt("GET", "session", clientId="sleeper")["waiting"] == 3)
        self.root.pulsar("POST", "namespaces/far/n/rules", [{"principal": "User:g", "add": {"kafka": [
            {"permission": "Deny", "operation": "Read", "resourceType": "Topic", "patternType": "LITERAL",
             "name": "closed", "host": "*"}]}}])
        self.root.mqtt("PUT", "rules", rules_of("mqtt", 800) + rules_of("mqtt", 900))
        self.assertIn(f"forgets the oldest former rules namespace={self.root.space}", self.server.whole_log())
        self.assertEqual(sorted(topics_of(self.connect("sleeper", **login("g"), **LASTING))), ["far", "near"])


if __name__ == "__main__":
    unittest.main()
