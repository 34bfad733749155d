"""Transactional messages of RocketMQ's producers: verdicts and checks, with rights, kills, brokers and regions."""

import base64
import json
import signal
import unittest
import urllib.request

from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.rocketmq.test_rocketmq_sends import locators_of, read_all
from tests.interop.support.brokers import Redirects
from tests.interop.support.rocketmq_servers import RocketBrokers, RocketStandalone
from tests.interop.support.rocketmq_wire import IS_ONE_WAY, Wire
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

VERDICT, CHECK = 37, 39
UNKNOWN, COMMIT, ROLLBACK = 0, 8, 12
ERROR, ILLEGAL, NOT_PERMITTED, BAD_ARGUMENT = 1, 13, 16, 29
SPACE = "persistent/public/default"
AT_ONCE = {"CHECK_IMMUNITY_TIME_IN_SECONDS": "0"}
NEVER = {"CHECK_IMMUNITY_TIME_IN_SECONDS": "3600"}


def prepare(wire, group, topic, body, queue=0, **properties):
    """Returns the fields by which a verdict names the message."""
    receipt = wire.send(topic, body, queue, {"a": group, "f": 4}, TRAN_MSG="true", PGROUP=group, **properties)
    return {"producerGroup": group, "commitLogOffset": locators_of(receipt)[0],
            "tranStateTableOffset": receipt.number("queueOffset")}


def next_check(wire):
    """Returns the same fields, and the message."""
    check = wire.request(CHECK)
    message, = check.messages()
    return {"producerGroup": message.properties["PGROUP"], "commitLogOffset": check.number("commitLogOffset"),
            "tranStateTableOffset": check.number("tranStateTableOffset")}, message


def decide(wire, half, outcome):
    return wire.ask(VERDICT, half | {"commitOrRollback": outcome})


def await_bodies(wire, topic, count, queue=0):
    wait_until("the messages are committed", lambda: len(read_all(wire, topic, queue)) >= count)
    return [message.body for message in read_all(wire, topic, queue)]


def check_often(server):
    server.ask("PUT", "namespaces/public/default/property/queue.half.checkInterval/200ms")


class HalvesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(RocketStandalone(["allowAutoTopicCreation=false"]))
        check_often(cls.server)

    def connect(self):
        return self.enterContext(Wire(self.server.rocketmq_port))

    def setUp(self):
        self.wire = self.connect()

    def test_only_a_commit_reaches_the_named_queue_once(self):
        for topic in ("a|b%c", "other-partition-1"):
            self.wire.create(topic, 4).ok()
            halves = [prepare(self.wire, "shop|eu", topic, body, 3, KEYS="k", UNIQ_KEY="SAME", **NEVER)
                      for body in (b"dropped", b"first", b"open", b"last")]
            self.assertEqual(read_all(self.wire, topic, 3), [])
            for index, outcome in ((0, ROLLBACK), (0, COMMIT), (1, COMMIT), (1, COMMIT), (2, UNKNOWN), (3, COMMIT)):
                self.wire.start(VERDICT, halves[index] | {"commitOrRollback": outcome}, flag=IS_ONE_WAY)
            self.assertEqual(await_bodies(self.wire, topic, 2, 3), [b"first", b"last"])
        message = read_all(self.wire, topic, 3)[0]
        self.assertEqual((message.system_flags, message.properties["KEYS"]), (COMMIT, "k"))
        self.assertEqual([name for name in message.properties if name.startswith("half.")], [])

    def test_a_commit_reaches_a_queue_that_was_just_added(self):
        for queue in (1, 2):
            self.wire.create("grown", queue + 1).ok()
            decide(self.wire, prepare(self.wire, "growers", "grown", b"%d" % queue, queue, **NEVER), COMMIT).ok()
            wait_until("it is moved",
                       lambda n=queue: sum(len(read_all(self.wire, "grown", i)) for i in range(n + 1)) == n)
            self.assertEqual(len(read_all(self.wire, "grown", queue)), 1)

    def test_a_verdict_passes_messages_that_wait_for_room(self):
        self.wire.create("crowded").ok()
        first = prepare(self.wire, "crowd", "crowded", b"first", **NEVER)
        self.server.ask("PUT", f"{SPACE}/__half.crowd.crowded/properties", {"queue.half.maxOpen": "1"})
        self.server.ask("PUT", f"{SPACE}/__half.crowd.crowded/unload")
        waiting = self.wire.start_send("crowded", b"second", TRAN_MSG="true", PGROUP="crowd", **NEVER)
        decide(self.wire, first, COMMIT).ok()
        self.wire.answer(waiting).ok()
        self.assertEqual(await_bodies(self.wire, "crowded", 1), [b"first"])

    def test_topics_whose_names_have_one_crc_get_their_own_verdicts(self):
        for topic in ("5a142a5546", "5f9e54009d"):
            self.wire.create(topic).ok()
            decide(self.wire, prepare(self.wire, "twins", topic, topic.encode(), **NEVER), COMMIT).ok()
            self.assertEqual(await_bodies(self.wire, topic, 1), [topic.encode()])

    def test_a_check_goes_to_another_producer_of_the_group_until_it_decides(self):
        self.wire.create("checked", 2).ok()
        half = prepare(self.wire, "heirs", "checked", b"orphan", 1, UNIQ_KEY="U", **AT_ONCE)
        self.wire.close()
        heir = self.connect()
        heir.heartbeat("heir", producers=["heirs"]).ok()
        first, second = heir.request(CHECK), next_check(heir)
        self.assertEqual((first.flag, first.fields["transactionId"], second[0]), (IS_ONE_WAY, "U", half))
        self.assertEqual((second[1].topic, second[1].queue, second[1].body), ("checked", 1, b"orphan"))
        decide(heir, second[0], COMMIT).ok()
        self.assertEqual(await_bodies(heir, "checked", 1, 1), [b"orphan"])

    def test_a_group_without_producers_has_no_checker(self):
        self.wire.create("left").ok()
        prepare(self.wire, "leavers", "left", b"", **AT_ONCE)
        next_check(self.wire)
        self.wire.ask(35, {"clientID": "c", "producerGroup": "leavers"}).ok()
        wait_until("the checker has gone", lambda: not self.server.ask(
            "GET", f"{SPACE}/__half.leavers.left/stats")["subscriptions"]["check"]["consumers"])

    def test_a_verdict_finds_its_topic_after_a_kill(self):
        for topic in ("killed", "beside"):
            self.wire.create(topic).ok()
        decided = prepare(self.wire, "survivors", "killed", b"decided", **NEVER)
        prepare(self.wire, "survivors", "beside", b"checked", **AT_ONCE)
        self.server.restart()
        wire = self.connect()
        decide(wire, decided, COMMIT).ok()
        wire.heartbeat("again", producers=["survivors"]).ok()
        decide(wire, next_check(wire)[0], COMMIT).ok()
        self.assertEqual(await_bodies(wire, "killed", 1) + await_bodies(wire, "beside", 1), [b"decided", b"checked"])

    def test_a_copy_with_retries_is_no_half_message(self):
        self.wire.create("copied").ok()
        self.wire.send("copied", b"again", fields={"j": 1}, TRAN_MSG="true", PGROUP="g").ok()
        self.assertEqual([message.body for message in read_all(self.wire, "copied")], [b"again"])

    def test_what_cannot_be_a_transaction_is_refused(self):
        for topic in ("plain", "x-DLQ"):
            self.wire.create(topic).ok()
        half = prepare(self.wire, "strict", "plain", b"", **NEVER)
        self.assertEqual([self.wire.send("x-DLQ", b"", TRAN_MSG="true").code,
                          self.wire.send("plain", b"", TRAN_MSG="true", PGROUP="a.b").code,
                          decide(self.wire, half, 4).code,
                          decide(self.wire, half | {"commitLogOffset": -1}, COMMIT).code,
                          decide(self.wire, half | {"producerGroup": "other"}, COMMIT).code],
                         [ILLEGAL, BAD_ARGUMENT, BAD_ARGUMENT, BAD_ARGUMENT, ERROR])


class BrokersTest(unittest.TestCase):
    """Three brokers that demand tokens."""

    def admin(self, broker, method, path, body=None):
        request = urllib.request.Request(
            f"{broker.address.http}/admin/v2/{path}", json.dumps(body).encode() if body else None, method=method,
            headers={"Content-Type": "application/json", "Authorization": f"Bearer {token({'sub': 'admin'})}"})
        with urllib.request.build_opener(Redirects).open(request, timeout=START_TIMEOUT_S) as answer:
            return json.loads(answer.read() or "null")

    def test_any_broker_checks_and_decides_but_only_for_the_role_of_the_group(self):
        brokers = self.enterContext(RocketBrokers(3, [
            "authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin",
            "authenticationProviders=AuthenticationProviderToken",
            f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}",
            "brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
            f"brokerClientAuthenticationParameters=token:{token({'sub': 'admin'})}"])).brokers

        def connect(index, role):
            return self.enterContext(Wire(brokers[index].rocketmq_port, token({"sub": role})))

        def checkers():
            stats = self.admin(brokers[1], "GET", f"{SPACE}/__half.shop.orders/stats")
            return len(stats["subscriptions"]["check"]["consumers"])

        admin = connect(1, "admin")
        for topic, role in (("orders", "writer"), ("elsewhere", "stranger")):
            admin.create(topic, 2).ok()
            self.admin(brokers[1], "POST", f"{SPACE}/{topic}/permissions/{role}", ["produce"])
        self.admin(brokers[1], "PUT", "namespaces/public/default/property/queue.half.checkInterval/200ms")
        self.admin(brokers[1], "POST", f"{SPACE}/orders/permissions/rival", ["produce"])
        stranger, first = connect(2, "stranger"), connect(0, "writer")
        stranger.heartbeat("stranger", producers=["shop"]).ok()
        wait_until("the grant has arrived", lambda: first.send("orders", b"plain").code == 0)
        decided = prepare(first, "shop", "orders", b"decided", 1, **NEVER)
        prepare(first, "shop", "orders", b"checked", 1, **AT_ONCE)
        self.assertEqual([stranger.send("orders", b"").code, decide(stranger, decided, ROLLBACK).code],
                         [NOT_PERMITTED] * 2)
        rival = connect(0, "rival")
        prepare(rival, "own", "orders", b"", **NEVER)
        self.assertEqual([rival.send("orders", b"", TRAN_MSG="true", PGROUP="shop").code,
                          decide(rival, decided, ROLLBACK).code], [NOT_PERMITTED] * 2)
        connect(2, "rival").heartbeat("rival", producers=["shop"]).ok()
        brokers[0].end(signal.SIGTERM)
        decide(connect(1, "writer"), decided, COMMIT).ok()
        heir = connect(2, "writer")
        heir.heartbeat("heir", producers=["shop"]).ok()
        checked = next_check(heir)[0]
        self.assertEqual(checkers(), 1)
        decide(heir, checked, COMMIT).ok()
        self.assertEqual(await_bodies(admin, "orders", 2, 1), [b"decided", b"checked"])
        self.admin(brokers[1], "DELETE", f"{SPACE}/orders/permissions/writer")
        wait_until("the checker has gone", lambda: checkers() == 0)
        stranger.heartbeat("stranger", producers=["shop"]).ok()
        self.assertEqual([frame for frame in stranger.requests if frame.code == CHECK], [])


if __name__ == "__main__":
    unittest.main()
