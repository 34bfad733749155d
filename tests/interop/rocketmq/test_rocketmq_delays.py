"""Delay levels, timers, retries and dead letters of RocketMQ's listener, with requests that are made by hand."""

import base64
import json
import os
import signal
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

import pulsar
from kazoo.client import KazooClient

from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.support.region_pair import QUIET
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.rocketmq_servers import RocketBrokers, RocketStandalone
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until

SEND_BACK, LOCK = 36, 41
ERROR, ILLEGAL, NOT_PERMITTED = 1, 13, 16
DAY_S = 24 * 3600
PATIENCE_S = 120
SPACE = "persistent/public/default"


def geminga(*words):
    done = subprocess.run([program(), *map(str, words)], capture_output=True, text=True, timeout=PATIENCE_S,
                          check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def content(wire, topic, queue=0, group="g"):
    """All messages of a queue, or those in front of an error."""
    found, offset = [], 0
    while (answer := wire.pull(group, topic, offset, queue)).code in (0, 20, 21):
        found += answer.messages()
        offset = answer.number("nextBeginOffset")
    return found


def arrived(wire, topic, count, **options):
    return wait_until(f"{topic} has {count} messages",
                      lambda: len(found := content(wire, topic, **options)) >= count and found, PATIENCE_S)


def bodies(messages):
    return [message.body for message in messages]


def send_back(wire, group, message, level=0, most=16, **fields):
    return wire.ask(SEND_BACK, {
        "group": group, "offset": message.locator, "delayLevel": level, "maxReconsumeTimes": most,
        "originTopic": message.properties["RETRY_TOPIC"] if message.retries else message.topic,
        "originMsgId": message.properties.get("UNIQ_KEY", "")} | fields)


def companions(ask, topic):
    names = (name.rsplit("/", 1)[1] for name in ask("GET", SPACE))
    return [name for name in names if name.startswith(f"__delay.{topic}.")]


def path(topic):
    return f"{SPACE}/{topic.replace('%', '%25')}"


def waiting(server, topic):
    """None while a companion is being loaded."""
    try:
        return sum(server.ask("GET", f"{path(name)}/stats")["scheduledWaiting"]
                   for name in companions(server.ask, topic))
    except urllib.error.HTTPError as error:
        return error.close()


def in_ms(milliseconds):
    return int(time.time() * 1000) + milliseconds


class OneBrokerTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(RocketStandalone(
            ["allowAutoTopicCreation=false", "brokerDeleteInactiveTopicsMaxInactiveDurationSeconds=3"]))

    def setUp(self):
        self.wire = self.enterContext(Wire(self.server.rocketmq_port))

    def stored(self, topic, **properties):
        self.wire.create(topic).ok()
        self.wire.send(topic, b"body", fields={"h": 7}, **properties).ok()
        return arrived(self.wire, topic, 1)[0]

    def test_messages_arrive_in_their_queue_by_time_and_then_by_arrival(self):
        self.wire.create("__a|b-partition-0", 2).ok()
        self.wire.send("__a|b-partition-0", b"never", 1, TIMER_DELAY_SEC=3 * DAY_S).ok()  # creates the companion
        due = in_ms(2500)
        sends = [(b"c", due + 1), (b"a", due), (b"b", due)]
        for opaque in [self.wire.start_send("__a|b-partition-0", body, 1, TIMER_DELIVER_MS=at) for body, at in sends]:
            self.wire.answer(opaque).ok()
        found = arrived(self.wire, "__a|b-partition-0", 3, queue=1)
        self.assertEqual(bodies(found), [b"a", b"b", b"c"])
        self.assertGreaterEqual(found[0].stored_ms, due)
        self.assertEqual(content(self.wire, "__a|b-partition-0", 0), [])

    def test_each_kind_of_delay_is_kept_and_a_level_precedes_a_timer(self):
        self.wire.create("kinds").ok()
        began = in_ms(0)
        for timer in ({"DELAY": 1, "TIMER_DELAY_SEC": DAY_S}, {"TIMER_DELAY_SEC": 1}, {"TIMER_DELAY_MS": 1000},
                      {"DELAY": 99}):
            self.wire.send("kinds", b"later", **timer).ok()
        self.assertGreaterEqual(min(message.stored_ms for message in arrived(self.wire, "kinds", 3)), began + 999)
        wait_until("one message waits", lambda: waiting(self.server, "kinds") == 1)
        for timer in {"DELAY": 0}, {"DELAY": -1}, {"TIMER_DELIVER_MS": began}, {"TIMER_DELAY_MS": -5}:
            self.wire.send("kinds", b"now", **timer).ok()
        self.assertEqual(bodies(content(self.wire, "kinds")), [b"later"] * 3 + [b"now"] * 4)

    def test_wrong_delays_are_refused(self):
        self.wire.create("wrong").ok()
        for timer in ({"DELAY": "x"}, {"TIMER_DELAY_SEC": 3 * DAY_S + 1}, {"TIMER_DELAY_SEC": 2 ** 63 - 1},
                      {"TIMER_DELIVER_MS": in_ms(4000 * DAY_S)}, {"TIMER_DELAY_MS": "1.5"},
                      {"TIMER_DELAY_SEC": 5, "TIMER_DEL_UNIQKEY": "A"}):
            self.assertEqual(self.wire.send("wrong", b"x", **timer).code, ILLEGAL, timer)
        self.assertEqual(companions(self.server.ask, "wrong"), [])

    def test_the_successor_of_a_topic_gets_only_its_own_messages(self):
        self.wire.create("again").ok()
        self.wire.send("again", b"old", TIMER_DELAY_MS=1500).ok()
        self.wire.send("again", b"old", TIMER_DELAY_SEC=DAY_S).ok()
        old, = companions(self.server.ask, "again")
        self.server.ask("DELETE", f"{SPACE}/again/partitions?force=true")
        self.wire.create("again").ok()
        wait_until("it is sent", lambda: not self.wire.send("again", b"new", TIMER_DELAY_MS=2000).code)
        self.assertEqual(bodies(arrived(self.wire, "again", 1)), [b"new"])
        wait_until("the old messages are gone", lambda: old not in companions(self.server.ask, "again"), PATIENCE_S)

    def test_clearing_a_namespace_or_truncating_drops_no_waiting_message(self):
        self.wire.create("kept").ok()
        self.wire.send("kept", b"x", TIMER_DELAY_SEC=DAY_S).ok()
        name, = companions(self.server.ask, "kept")
        for path in "clearBacklog", "clearBacklog/geminga.delays", "unsubscribe/geminga.delays":
            self.server.ask("POST", f"namespaces/public/default/{path}")
            self.assertEqual(waiting(self.server, "kept"), 1, path)
        for method, path, status in ("DELETE", "truncate", 409), ("POST", "terminate", 405):
            with self.assertRaises(urllib.error.HTTPError) as caught:
                self.server.ask(method, f"{SPACE}/{name}/{path}")
            with caught.exception:
                self.assertEqual(caught.exception.code, status)
        self.assertEqual(waiting(self.server, "kept"), 1)
        self.server.ask("POST", f"{SPACE}/{name}/subscription/geminga.delays/skip_all")
        self.assertEqual(waiting(self.server, "kept"), 0)

    def test_a_message_is_retried_until_the_limit_and_then_a_dead_letter(self):
        first = self.stored("orders", TAGS="eu", KEYS="k", own="value", RETRY_TOPIC="forged")
        send_back(self.wire, "billing", first, level=1, most=2).ok()
        for retries in 1, 2:
            retry = arrived(self.wire, "%RETRY%billing", retries, group="billing")[-1]
            self.assertEqual((retry.retries, retry.body, retry.flag, retry.born_ms),
                             (retries, b"body", 7, first.born_ms))
            self.assertEqual(retry.properties, first.properties | {
                "DELAY": "1", "RETRY_TOPIC": "orders", "ORIGIN_MESSAGE_ID": retry.properties["ORIGIN_MESSAGE_ID"]})
            self.assertEqual(int(retry.properties["ORIGIN_MESSAGE_ID"][16:], 16), first.locator)
            send_back(self.wire, "billing", retry, level=1, most=2).ok()
        letter, = content(self.wire, "%DLQ%billing", group="billing")
        self.assertEqual((letter.retries, letter.properties), (3, retry.properties | {"DELAY": "0"}))

    def test_the_level_follows_the_retries_and_a_negative_one_makes_a_dead_letter(self):
        message = self.stored("levels", TIMER_DELAY_MS=1)
        send_back(self.wire, "slow", message).ok()
        self.assertEqual(waiting(self.server, "%RETRY%slow"), 1)
        name, = companions(self.server.ask, "%RETRY%slow")
        with urllib.request.urlopen(f"{self.server.http}/admin/v2/{SPACE}/{name.replace('%', '%25')}"
                                    "/subscription/geminga.delays/position/1", timeout=START_TIMEOUT_S) as answer:
            self.assertEqual(json.loads(answer.headers["X-Pulsar-PROPERTY"])["DELAY"], "3")
        send_back(self.wire, "slow", message, level=-1).ok()
        self.assertEqual([letter.retries for letter in content(self.wire, "%DLQ%slow", group="slow")], [1])

    def test_a_locator_that_leads_to_no_message_or_to_another_one_is_an_error(self):
        message = self.stored("lost")
        for wrong in {"offset": message.locator + 1}, {"originMsgId": "AB"}, {"originTopic": ""}, {"offset": 5}:
            self.assertEqual(send_back(self.wire, "seeker", message, level=-1, **wrong).code, ERROR, wrong)
        self.assertEqual(content(self.wire, "%DLQ%seeker", group="seeker"), [])

    def test_a_client_that_may_not_read_the_code_gets_an_answer_only_if_the_copy_is_stored(self):
        message = self.stored("unread")
        self.wire.create("%RETRY%closed").ok()
        self.wire.ask(17, {"topic": "%RETRY%closed", "readQueueNums": 1, "writeQueueNums": 1, "perm": 4}).ok()
        fields = {"group": "closed", "offset": message.locator, "delayLevel": 1, "maxReconsumeTimes": 16,
                  "originTopic": "unread"}
        refused = ({}, {"originMsgId": "AB"}, {"offset": "x"}, {"originTopic": "missing"})
        with Wire(self.server.rocketmq_port, version=317, language="GO") as go:
            for wrong in refused:
                self.assertNotEqual(self.wire.ask(SEND_BACK, fields | wrong).code, 0, wrong)
                go.start(SEND_BACK, fields | wrong)
            wait_until("the refusals are logged", lambda: self.server.whole_log().count("unanswered") == len(refused))
            send_back(go, "open", message, level=-1).ok()
            self.assertEqual(go.answers, {})
        self.assertEqual(bodies(content(self.wire, "%DLQ%open", group="open")), [b"body"])

    def test_a_message_of_pulsar_is_retried_and_its_clients_cannot_consume_a_companion(self):
        self.wire.create("mixed").ok()
        self.wire.pull("g", "mixed")
        client = pulsar.Client(self.server.url, logger=QUIET)
        self.addCleanup(client.close)
        client.create_producer("mixed").send(b"theirs", partition_key="key", properties={"a": "b"})
        send_back(self.wire, "both", arrived(self.wire, "mixed", 1)[0], level=1).ok()
        retry, = arrived(self.wire, "%RETRY%both", 1, group="both")
        self.assertEqual((retry.body, retry.properties["KEYS"], retry.properties["a"]), (b"theirs", "key", "b"))
        with self.assertRaises(pulsar.NotAllowedError):
            client.subscribe(companions(self.server.ask, "%RETRY%both")[0], "s")

    def test_consumers_send_retries_themselves(self):
        def retry(group, retries, **fields):
            self.wire.send(f"%RETRY%{group}", b"%d" % retries, fields={"j": retries} | fields, DELAY=1,
                           RETRY_TOPIC="own", TRAN_MSG="true", PGROUP="producers").ok()
        self.wire.create("own").ok()
        for retries, fields in (2, {"l": 2}), (3, {"l": 2}), (16, {}), (17, {}):
            retry("plain", retries, **fields)
        self.assertEqual(bodies(content(self.wire, "%DLQ%plain", group="plain")), [b"3", b"17"])
        self.assertEqual(bodies(arrived(self.wire, "%RETRY%plain", 2, group="plain")), [b"2", b"16"])
        queue = {"brokerName": "geminga", "topic": "own", "queueId": 0}
        self.wire.heartbeat("c", {"ordered": {"own": "*"}}).ok()
        wait_until("it has the lock", lambda: self.wire.ask(
            LOCK, None, {"consumerGroup": "ordered", "clientId": "c", "mqSet": [queue]}).json()["lockOKMQSet"])
        retry("ordered", 1)
        letter, = content(self.wire, "%DLQ%ordered", group="ordered")
        self.assertEqual((letter.body, letter.properties["DELAY"]), (b"1", "-1"))


class RightsTest(unittest.TestCase):
    def ask(self, method, path, body=None, role="admin"):
        request = urllib.request.Request(
            f"{self.server.http}/admin/v2/{path}", method=method, data=body and json.dumps(body).encode(),
            headers={"Content-Type": "application/json", "Authorization": f"Bearer {token({'sub': role})}"})
        with urllib.request.urlopen(request, timeout=START_TIMEOUT_S) as answer:
            return json.loads(answer.read() or "null")

    def test_rights_are_those_of_the_topic_and_companions_are_closed(self):
        self.server = self.enterContext(RocketStandalone((
            "authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin",
            "authenticationProviders=AuthenticationProviderToken",
            f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}")))
        admin, ann = (self.enterContext(Wire(self.server.rocketmq_port, token({"sub": role})))
                      for role in ("admin", "ann"))
        for topic in "open", "secret":
            admin.create(topic).ok()
        self.ask("POST", f"{SPACE}/open/permissions/ann", ["produce", "consume"])
        self.ask("POST", "namespaces/public/default/permissions/bob", ["produce", "consume"])
        admin.send("secret", b"x").ok()
        wait_until("she may send", lambda: not ann.send("open", b"hers", TIMER_DELAY_MS=100).code)
        send_back(ann, "g", arrived(ann, "open", 1)[0], level=1).ok()
        self.assertEqual(send_back(ann, "g", content(admin, "secret")[0], level=1).code, NOT_PERMITTED)
        self.assertEqual(ann.send("%RETRY%g", b"forged", RETRY_TOPIC="secret").code, NOT_PERMITTED)
        self.assertEqual(bodies(arrived(ann, "%RETRY%g", 1)), [b"hers"])
        name, = companions(self.ask, "open")
        client = pulsar.Client(self.server.url, pulsar.AuthenticationToken(token({"sub": "bob"})), logger=QUIET)
        self.addCleanup(client.close)
        client.create_producer("open")
        with self.assertRaises(pulsar.AuthorizationError):
            client.create_producer(name)
        for path in "subscription/geminga.delays/position/1", "examinemessage":
            with self.assertRaises(urllib.error.HTTPError) as caught:
                self.ask("GET", f"{SPACE}/{name}/{path}", role="bob")
            with caught.exception:
                self.assertIn(caught.exception.code, (401, 403))


class BrokersTest(unittest.TestCase):
    def test_messages_and_retries_arrive_once_through_a_move_and_a_kill(self):
        cluster = self.enterContext(RocketBrokers(3, ["metadataStoreSessionTimeoutMillis=4000"]))
        wires = [self.enterContext(Wire(broker.rocketmq_port)) for broker in cluster.brokers]
        wires[0].create("t", 4).ok()
        due = in_ms(4000)
        for number in range(12):
            wires[number % 3].send("t", b"%d" % number, number % 4, TIMER_DELIVER_MS=due + 100 * number).ok()
        cluster.ask("PUT", "namespaces/public/default/unload")
        cluster.brokers[0].end(signal.SIGKILL)
        for queue in range(4):
            found = arrived(wires[1], "t", 3, queue=queue)
            self.assertEqual(sorted(map(int, bodies(found))), list(range(queue, 12, 4)))
            wait_until("it is sent back", lambda found=found: not send_back(wires[2], "g", found[0], level=1).code)
        self.assertEqual({message.queue for message in arrived(wires[1], "%RETRY%g", 4)}, {0})


class RegionsTest(unittest.TestCase):
    def setUp(self):
        self.east, self.west = both = [self.enterContext(RocketStandalone(name=name)) for name in ("east", "west")]
        introduce(both)
        replicate(both)
        self.here, self.there = (self.enterContext(Wire(server.rocketmq_port)) for server in both)

    def test_each_region_gets_a_message_once(self):
        self.here.create("t").ok()
        self.here.send("t", b"first", TIMER_DELAY_MS=200).ok()
        self.here.send("t", b"last", TIMER_DELAY_MS=1200).ok()
        for wire in self.there, self.here:
            self.assertEqual(bodies(arrived(wire, "t", 2)), [b"first", b"last"])
        self.assertEqual(companions(self.west.ask, "t"), [])


class RestoreTest(unittest.TestCase):
    def test_messages_outlast_a_new_record_of_their_partitioned_topic(self):
        with RocketBrokers(1) as servers:
            broker, = servers.brokers
            store, path = KazooClient(servers.cluster.meta.hosts), "/admin/partitioned-topics/public/default/persistent"
            store.start(START_TIMEOUT_S)
            servers.ask("PUT", f"{SPACE}/copied/partitions", 1)
            store.create(f"{path}/lazy", b'{"partitions":1}')  # as on first use: its log comes after the companion
            with Wire(broker.rocketmq_port) as wire:
                for topic in "copied", "lazy":
                    wire.send(topic, b"waited", TIMER_DELAY_SEC=4).ok()
                wire.send("lazy", b"plain").ok()
            broker.end()
            time.sleep(2.1)  # more than the clocks of two stores may differ
            for topic in "copied", "lazy":
                record, _ = store.get(f"{path}/{topic}")
                store.delete(f"{path}/{topic}")
                store.create(f"{path}/{topic}", record)
            store.stop()
            store.close()
            broker.start()
            with Wire(broker.rocketmq_port) as wire:
                self.assertEqual(bodies(arrived(wire, "copied", 1)), [b"waited"])
                self.assertCountEqual(bodies(arrived(wire, "lazy", 2)), [b"plain", b"waited"])

    def test_messages_outlast_a_new_record_also_while_their_companion_is_loaded(self):
        with (RocketBrokers(1, ["brokerDeleteInactiveTopicsMaxInactiveDurationSeconds=3"]) as servers,
              Wire(servers.brokers[0].rocketmq_port) as wire):
            store = KazooClient(servers.cluster.meta.hosts)
            path = "/admin/partitioned-topics/public/default/persistent/t"
            store.start(START_TIMEOUT_S)
            servers.ask("PUT", f"{SPACE}/t/partitions", 1)
            sent = [b"%d" % number for number in range(20)]
            for number, body in enumerate(sent):
                wire.send("t", body, TIMER_DELAY_MS=200 * (number + 1)).ok()
            arrived(wire, "t", 1)
            change = store.transaction()
            change.delete(path)
            change.create(path, store.get(path)[0])
            self.assertEqual(change.commit(), [True, path])
            store.stop()
            store.close()
            wait_until("none waits", lambda: waiting(servers, "t") == 0)
            self.assertEqual(bodies(arrived(wire, "t", len(sent))), sent)

    def test_a_restored_cluster_delivers_what_waited_also_for_a_topic_of_pulsar(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "key").write_text(os.urandom(32).hex())
        (folder / "backups").mkdir()
        with RocketStandalone() as lost, Wire(lost.rocketmq_port) as wire:
            wire.create("own").ok()
            lost.ask("PUT", f"{SPACE}/theirs")
            for topic in "own", "theirs":
                wire.pull("g", topic)
                wire.send(topic, b"waited", TIMER_DELAY_SEC=4).ok()
            geminga("backup", "--to", folder / "backups", "--key-file", folder / "key", "--admin-url", lost.http)
        server = RocketStandalone()
        geminga("restore", "--from", folder / "backups", "--key-file", folder / "key",
                "--data-dir", f"{server.folder.name}/data")
        with server, Wire(server.rocketmq_port) as wire:
            for topic in "own", "theirs":
                self.assertEqual(bodies(arrived(wire, topic, 1)), [b"waited"])


if __name__ == "__main__":
    unittest.main()
