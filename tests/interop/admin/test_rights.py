"""Each command and route of `geminga config rights`, tried by each kind of role against another tenant."""

import json
import re
import signal
import socket
import subprocess
import unittest

from tests.interop.support.bookies import Cluster
from tests.interop.support.pulsar_wire import fields, frame, message_frame, read_command, read_fields
from tests.interop.support.servers import program
from tests.interop.support.teams import TIMEOUT_S, UPGRADE, Teams, request
from tests.interop.listeners.test_pulsar_access import token

# What each role has in the tenant red. None has anything in blue.
RIGHTS = {"stranger": (), "red-produce": ("lookup", "produce"), "red-consume": ("lookup", "consume"),
          "red-admin": ("lookup", "produce", "consume", "packages", "manage")}
VALUES = {"domain": "persistent", "namespace": "space", "topic": "orders", "subscription": "billing",
          "cluster": "standalone", "bundle": "0x00000000_0xffffffff", "policy": "retention", "role": "red-admin"}
TOPIC = b"persistent://blue/space/orders"
TOPIC_PATH = "/admin/v2/persistent/blue/space/orders"
COORDINATOR_LOOKUP = "/lookup/v2/topic/persistent/pulsar/system/transaction_coordinator_assign-partition-0"
CONNECTED, SUCCESS, ERROR, PRODUCER_SUCCESS, PING, PONG = 3, 13, 14, 17, 18, 19
AUTHORIZATION_ERROR, NOT_ALLOWED, TRANSACTION_NOT_FOUND = 4, 22, 24
ID = 7  # of blue's producer and consumer, on blue's connection
LATEST = fields(f1=2 ** 63 - 1, f2=2 ** 63 - 1)


def table():
    text = subprocess.run([program(), "config", "rights"], check=True, capture_output=True, text=True).stdout
    return re.findall(r"^\| `(.+)` \| (.+) \|$", text, re.M)


def connect(server, role):
    peer = socket.create_connection(("127.0.0.1", server.port), TIMEOUT_S)
    peer.sendall(frame(2, f1=b"test", f3=token({"sub": role}).encode(), f4=21, f5=b"token"))
    read_command(peer, CONNECTED)
    return peer


def path_of(pattern, tenant):
    return re.sub(r":(\w+)|\*", lambda name: (VALUES | {"tenant": tenant}).get(name[1], "1"), pattern)


def refused_commands(transaction):
    """For each command that names blue's things: its frame, the type of the answer, and the field with the error."""
    return {
        "LOOKUP": (frame(23, f1=TOPIC, f2=1), 24, 6),
        "PARTITIONED_METADATA": (frame(21, f1=TOPIC, f2=1), 22, 4),
        "GET_TOPICS_OF_NAMESPACE": (frame(32, f1=1, f2=b"blue/space"), ERROR, 2),
        "WATCH_TOPIC_LIST": (frame(64, f1=1, f2=1, f3=b"blue/space", f4=b"blue/space/.*"), ERROR, 2),
        "SCALABLE_TOPIC_LOOKUP": (frame(70, f1=1, f2=TOPIC), 71, 3),
        "GET_SCHEMA": (frame(34, f1=1, f2=TOPIC), 35, 2),
        "GET_OR_CREATE_SCHEMA": (frame(39, f1=1, f2=TOPIC, f3=fields(f1=b"s", f3=b"", f4=1)), 40, 2),
        "PRODUCER": (frame(5, f1=TOPIC, f2=1, f3=1), ERROR, 2),
        "SUBSCRIBE": (frame(4, f1=TOPIC, f2=b"billing", f3=1, f4=1, f5=1), ERROR, 2),
        "ADD_PARTITION_TO_TXN": (frame(52, f1=1, f2=transaction, f3=0, f4=TOPIC), 53, 4),
        "ADD_SUBSCRIPTION_TO_TXN": (frame(54, f1=1, f2=transaction, f3=0, f4=fields(f1=TOPIC, f2=b"billing")), 55, 4),
        "END_TXN": (frame(56, f1=1, f2=transaction, f3=0, f4=1), 57, 4),
        "END_TXN_ON_PARTITION": (frame(58, f1=1, f2=transaction, f3=0, f4=TOPIC, f5=1), 59, 4),
        "END_TXN_ON_SUBSCRIPTION":
            (frame(60, f1=1, f2=transaction, f3=0, f4=fields(f1=TOPIC, f2=b"billing"), f5=1), 61, 4)}


# Commands on a producer, consumer or watcher, with the ids that blue's connection uses.
OWN_OBJECT_COMMANDS = {
    "SEND": message_frame(ID, 99, b"forged"),
    "ACK": frame(10, f1=ID, f2=1, f3=LATEST),
    "FLOW": frame(11, f1=ID, f2=100),
    "UNSUBSCRIBE": frame(12, f1=ID, f2=1, f3=1),
    "CLOSE_PRODUCER": frame(15, f1=ID, f2=1),
    "CLOSE_CONSUMER": frame(16, f1=ID, f2=1),
    "REDELIVER_UNACKNOWLEDGED_MESSAGES": frame(20, f1=ID),
    "CONSUMER_STATS": frame(25, f1=1, f4=ID),
    "SEEK": frame(28, f1=ID, f2=1, f3=LATEST),
    "GET_LAST_MESSAGE_ID": frame(29, f1=ID, f2=1),
    "SCALABLE_TOPIC_CLOSE": frame(72, f1=ID),
    "WATCH_TOPIC_LIST_CLOSE": frame(67, f1=1, f2=ID)}


class Rights(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = Teams(("transactionCoordinatorEnabled=true",))
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.server.start()
        cls.addClassCleanup(cls.server.end, signal.SIGTERM)
        cls.server.found_tenants()
        cls.server.call("POST", "/admin/v2/namespaces/blue/space/retention",
                        {"retentionTimeInMinutes": 5, "retentionSizeInMB": 5})
        cls.blue = cls.enterClassContext(connect(cls.server, "blue-admin"))
        cls.server.call("GET", COORDINATOR_LOOKUP)
        steps = ((frame(23, f1=TOPIC, f2=1), 24), (frame(4, f1=TOPIC, f2=b"billing", f3=1, f4=ID, f5=2), SUCCESS),
                 (frame(5, f1=TOPIC, f2=ID, f3=3), PRODUCER_SUCCESS), (message_frame(ID, 0, b"secret"), 7),
                 (frame(62, f1=5, f2=0), 63), (frame(50, f1=6, f2=600000, f3=0), 51))
        for sent, answer in steps:
            cls.blue.sendall(sent)
            found = read_command(cls.blue, answer)
        assert 4 not in found, found
        cls.transaction = found[2][0]
        cls.before = cls.state_of_blue()

    @classmethod
    def state_of_blue(cls):
        stats = cls.server.call("GET", f"{TOPIC_PATH}/stats")
        billing = stats["subscriptions"]["billing"]
        transaction = cls.server.call("GET", f"/admin/v3/transactions/transactionMetadata/0/{cls.transaction}")
        return (stats["msgInCounter"], len(stats["publishers"]), billing["msgBacklog"], billing["msgOutCounter"],
                len(billing["consumers"]), transaction["status"], transaction["producedPartitions"],
                *(cls.server.call("GET", f"/admin/v2/{path}") for path in
                  ("tenants/blue", "namespaces/blue", "namespaces/blue/space", "persistent/blue/space")))

    def tearDown(self):
        self.assertEqual(self.state_of_blue(), self.before)

    def try_route(self, route, tenant, role, headers=None):
        method, pattern = route.split()
        upgrade = UPGRADE if pattern.startswith("/ws/") else {}
        return request(self.server.http_port, "POST" if method == "*" else method, path_of(pattern, tenant),
                       None, role, upgrade | (headers or {}))

    def routes(self, *rights):
        found = [(name, right) for name, right in table() if " " in name and right in rights]
        self.assertTrue(found)
        return found

    def test_every_read_that_needs_a_superuser_answers_one(self):
        answers = {route: self.try_route(route, "red", "root")[0]
                   for route, _ in self.routes("monitor", "superuser") if route.startswith("GET ")}
        self.assertNotIn(401, answers.values())
        self.assertEqual(answers["GET /admin/v2/restore/objects"], 412)

    def test_no_route_serves_a_role_of_another_tenant(self):
        for route, _ in self.routes("lookup", "produce", "consume", "packages", "manage", "monitor", "superuser"):
            self.assertEqual(self.try_route(route, "blue", None)[0], 401, route)
            as_root = {"X-Original-Principal": "root"}
            self.assertEqual(self.try_route(route, "blue", "red-admin", as_root)[0], 401, route)
            for role in RIGHTS:
                self.assertIn(self.try_route(route, "blue", role)[0], (401, 403), f"{role}: {route}")

    def test_in_its_own_tenant_a_role_has_the_declared_rights_and_no_others(self):
        for route, right in self.routes("lookup", "produce", "consume", "packages", "manage", "monitor", "superuser"):
            if "/:cluster/:namespace" in route:  # the grants are on another namespace
                continue
            for role, rights in RIGHTS.items():
                if right not in rights:
                    self.assertIn(self.try_route(route, "red", role)[0], (401, 403), f"{role}: {route}")
                elif route.startswith("GET"):
                    self.assertNotIn(self.try_route(route, "red", role)[0], (401, 403), f"{role}: {route}")

    def test_routes_without_a_permission_tell_nothing_about_another_tenant(self):
        for route, right in self.routes("authenticated", "anybody"):
            self.assertEqual(self.try_route(route, "blue", None)[0] == 401, right == "authenticated", route)
            route = route.replace(":most/:least", f"0/{self.transaction}").replace(":milliseconds", "0")
            for role in RIGHTS:
                self.assertNotRegex(self.try_route(route, "blue", role)[1], "blue[-/]", f"{role}: {route}")

    def test_no_command_serves_a_role_of_another_tenant(self):
        commands = refused_commands(self.transaction)
        self.assertEqual({name for name, right in table() if " " not in name and right not in
                          ("anybody", "authenticated", "own object")}, set(commands))
        for role in RIGHTS:
            with connect(self.server, role) as peer:
                for name, (sent, answer, field) in commands.items():
                    peer.sendall(sent)
                    self.assertIn(read_command(peer, answer).get(field),
                                  ([AUTHORIZATION_ERROR], [NOT_ALLOWED], [TRANSACTION_NOT_FOUND]), f"{role}: {name}")

    def test_ids_of_another_connection_name_nothing(self):
        self.assertEqual({name for name, right in table() if right == "own object"}, set(OWN_OBJECT_COMMANDS))
        for role in RIGHTS:
            for name, sent in OWN_OBJECT_COMMANDS.items():
                with connect(self.server, role) as peer, peer.makefile("rb") as answers:
                    peer.sendall(sent + frame(PING))
                    while (size := answers.read(4)):
                        body = answers.read(int.from_bytes(size, "big"))
                        kind = read_fields(body[4:4 + int.from_bytes(body[:4], "big")])[1][0]
                        if kind == PONG:
                            break
                        self.assertNotIn(kind, (7, 9, 30), f"{role}: {name}")  # a receipt, a message, an id
                        self.assertNotIn(b"blue", body)

    def test_only_the_first_command_needs_no_token(self):
        self.assertEqual([name for name, right in table() if " " not in name and right == "anybody"], ["CONNECT"])
        for sent in (frame(2, f1=b"test", f4=21) + frame(50, f1=1, f2=1000, f3=0), frame(50, f1=1, f2=1000, f3=0)):
            with socket.create_connection(("127.0.0.1", self.server.port), TIMEOUT_S) as peer:
                peer.sendall(sent)
                with self.assertRaises((EOFError, ConnectionResetError)):
                    read_command(peer, 51)

    def test_a_changed_grant_counts_at_the_next_check(self):
        space, topics = "/admin/v2/namespaces/red/brief", "/admin/v2/persistent/red/brief"
        for grants in ({"stranger": ["consume"]}, {}):  # both records have the same version
            self.server.call("PUT", space, {"auth_policies": {"namespace_auth": grants}})
            self.assertEqual(request(self.server.http_port, "GET", topics, role="stranger")[0], 200 if grants else 403)
            self.server.call("DELETE", space)
        self.server.call("PUT", space)
        for method, body, status in (("POST", ["produce"], 200), ("DELETE", None, 403)) * 2:
            self.server.call(method, f"{space}/permissions/stranger", body)
            self.assertEqual(request(self.server.http_port, "GET", topics, role="stranger")[0], status)


class TwoBrokers(unittest.TestCase):
    def test_a_broker_asks_another_one_with_the_rights_of_its_client(self):
        cluster = self.enterContext(Cluster(1))
        brokers = [Teams(("transactionCoordinatorEnabled=true",)) for _ in range(2)]
        for broker in brokers:
            broker.cluster = cluster
            self.addCleanup(broker.folder.cleanup)
            broker.start()
            self.addCleanup(broker.end, signal.SIGTERM)
            if broker is brokers[0]:  # so that it has the coordinator
                broker.call("GET", COORDINATOR_LOOKUP)
        with connect(brokers[0], "blue-admin") as peer:
            peer.sendall(frame(62, f1=1, f2=0))
            self.assertNotIn(2, read_command(peer, 63))
            peer.sendall(frame(50, f1=2, f2=600000, f3=0))
            self.assertNotIn(4, read_command(peer, 51))
        for broker in brokers:
            for role, count in (("root", 1), ("blue-admin", 1), ("red-admin", 0)):
                status, text = request(broker.http_port, "GET", "/admin/v3/transactions/slowTransactions/0", role=role)
                self.assertEqual((status, len(json.loads(text))), (200, count), role)
        as_root = {"X-Geminga-Client-Role": "root"}
        self.assertEqual(request(brokers[0].http_port, "GET", "/admin/v2/tenants", None, "red-admin", as_root)[0], 401)


if __name__ == "__main__":
    unittest.main()
