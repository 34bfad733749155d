"""POP of RocketMQ's listener: single messages that are hidden for a time."""

import contextlib
import re
import signal
import time
import unittest
from dataclasses import dataclass

import pulsar
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient

from tests.interop.listeners.test_pulsar_access import token
from tests.interop.rocketmq.test_rocketmq_clients import SECURED, permit
from tests.interop.support.laggards import samples
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.rocketmq_servers import RocketBrokers, RocketStandalone
from tests.interop.support.rocketmq_wire import Message, Wire, encode_batch
from tests.interop.support.servers import free_ports, wait_until

POP, ACKNOWLEDGE, CHANGE, ASSIGNMENT, SET_MODE, UPDATE_GROUP = 200050, 200051, 200053, 400, 401, 200
DELETE_GROUP, PROGRESS, RESET = 207, 208, 222
NOT_PERMITTED, NO_TOPIC, BAD_FILTER, BAD_ARGUMENT, NO_MESSAGE, NONE = 16, 17, 23, 29, 208, 210
HOUR_MS, PATIENCE_MS = 3600_000, 30_000
TOPICS = "persistent/public/default"


@dataclass
class Loan:
    message: Message
    handle: dict


class Group:
    def __init__(self, wire, name, topic):
        self.wire, self.names = wire, {"consumerGroup": name, "topic": topic}

    def start(self, most=32, hide_ms=HOUR_MS, wait_ms=0, **fields):
        return self.wire.start(POP, self.names | {"queueId": -1, "maxMsgNums": most, "invisibleTime": hide_ms,
                                                  "pollTime": wait_ms, "initMode": 1} | fields)

    def code(self, **options):
        return self.wire.answer(self.start(**options)).code

    def loans(self, opaque):
        answer = self.wire.answer(opaque)
        assert answer.code in (0, NONE), answer
        messages, listed = answer.messages(), answer.fields["msgOffsetInfo"].split(";")
        queues = [item.split() for item in listed if item]
        assert [(each.queue, each.offset) for each in messages] == \
            [(int(queue), int(offset)) for _, queue, offsets in queues for offset in offsets.split(",")], answer
        assert len(queues) == len({each.queue for each in messages}), answer
        info = "0 {popTime} {invisibleTime} {reviveQid} 0 geminga".format(**answer.fields)
        return [Loan(each, {"queueId": each.queue, "offset": each.offset,
                            "extraInfo": f"{info} {each.queue} {each.offset}"}) for each in messages]

    def pop(self, *arguments, **options):
        return self.loans(self.start(*arguments, **options))

    def take(self, count, **options):
        loans = []
        while len(loans) < count:
            more = self.pop(min(32, count - len(loans)), wait_ms=PATIENCE_MS, **options)
            assert more, f"only {len(loans)} of {count} messages have come"
            loans += more
        return loans

    def acknowledge(self, *loans):
        for opaque in [self.wire.start(ACKNOWLEDGE, self.names | loan.handle) for loan in loans]:
            self.wire.answer(opaque).ok()

    def hide(self, loan, hide_ms):
        return self.wire.ask(CHANGE, self.names | loan.handle | {"invisibleTime": hide_ms})

    def configure(self, **settings):
        self.wire.ask(UPDATE_GROUP, None, {"groupName": self.names["consumerGroup"], **settings}).ok()


def bodies(loans):
    return [loan.message.body for loan in loans]


def seen(loans):
    return [(loan.message.body, loan.message.retries) for loan in loans]


def fill(wire, topic, count, queues=1):
    wire.create(topic, queues).ok()
    sent = [b"%03d" % number for number in range(count)]
    for number, body in enumerate(sent):  # one by one, since a backlog counts entries
        wire.send(topic, body, number % queues).ok()
    return sent


def backlog(server, topic, group):
    stats = server.ask("GET", f"{TOPICS}/{topic}/partitioned-stats")
    return stats["subscriptions"][f"rocketmq-pop.{group}"]["msgBacklog"]


def next_millisecond():
    """Two holders differ only by the time at which they have popped."""
    time.sleep(0.002)


class PopTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(RocketStandalone(["numIOThreads=2"]))

    def setUp(self):
        self.wire = self.enterContext(Wire(self.server.rocketmq_port))
        self.topic = self.id()[-40:].replace(".", "")
        self.group = Group(self.wire, self.topic, self.topic)

    def test_a_message_is_hidden_until_it_is_acknowledged_or_its_time_ends(self):
        sent = fill(self.wire, self.topic, 6, queues=3)
        loans = self.group.take(6)
        self.assertEqual((sorted(bodies(loans)), self.group.pop()), (sent, []))
        self.group.acknowledge(*loans[1:], loans[1])
        changed = self.group.hide(loans[0], 1).ok()
        self.assertAlmostEqual(changed.number("popTime") + changed.number("invisibleTime"), time.time() * 1000,
                               delta=PATIENCE_MS)
        self.assertEqual(seen(self.group.take(1, hide_ms=1)), [(loans[0].message.body, 1)])
        last = self.group.take(1)
        self.assertEqual(seen(last), [(loans[0].message.body, 2)])
        self.group.acknowledge(*last)
        self.assertEqual((backlog(self.server, self.topic, self.topic), self.group.pop()), (0, []))

    def test_a_late_holder_does_not_touch_the_lease_of_the_next(self):
        fill(self.wire, self.topic, 1)
        late, = self.group.take(1, hide_ms=5)
        next_millisecond()
        current, = self.group.take(1)
        self.group.acknowledge(late)
        self.assertEqual((self.group.hide(late, 0).code, self.group.pop(wait_ms=100)), (NO_MESSAGE, []))
        self.group.hide(current, 0).ok()
        self.assertEqual(seen(self.group.take(1)), [(b"000", 2)])

    def test_a_handle_of_another_topic_or_group_acknowledges_nothing(self):
        other = Group(self.wire, self.topic, f"{self.topic}-other")
        fill(self.wire, self.topic, 1)
        fill(self.wire, f"{self.topic}-other", 1)
        own, = self.group.take(1)
        next_millisecond()
        self.group.acknowledge(*other.take(1), *Group(self.wire, "strangers", self.topic).take(1))
        self.group.hide(own, 0).ok()
        self.assertEqual(bodies(self.group.take(1)), [b"000"])

    def test_a_poll_waits_for_any_queue_and_none_starves(self):
        self.wire.create(self.topic, 4).ok()
        waiting = self.group.start(wait_ms=PATIENCE_MS)
        self.assertEqual(self.group.pop(wait_ms=200), [])
        self.wire.send(self.topic, b"late", 3).ok()
        self.assertEqual(bodies(self.group.loans(waiting)), [b"late"])
        self.wire.send(self.topic, encode_batch([(b"many", {})] * 200), 0, code=320).ok()
        self.wire.send(self.topic, b"one", 1).ok()
        self.assertIn(b"one", [self.group.take(1)[0].message.body for _ in range(150)])
        self.assertEqual(self.group.pop(queueId=2), [])

    def test_filters_pass_over_single_messages_of_a_batch(self):
        self.wire.create(self.topic).ok()
        batch = [(b"%d" % n, {"TAGS": "abc"[n % 3], "n": n, "POP_CK": "forged"}) for n in range(600)]
        self.wire.send(self.topic, encode_batch(batch), code=320).ok()
        loans = self.group.take(4, exp="a |||| c ||", expType="TAG")
        self.assertEqual((bodies(loans), loans[0].message.properties.get("POP_CK")), ([b"0", b"2", b"3", b"5"], None))
        loans += self.group.take(1, exp="n > 597 AND TAGS = 'b'", expType="SQL92")
        self.assertEqual((loans[-1].message.offset, self.group.pop(exp="none")), (598, []))
        self.group.acknowledge(*loans)
        self.assertEqual(backlog(self.server, self.topic, self.topic), 0)

    def test_in_order_a_queue_has_one_holder_and_a_retry_comes_first(self):
        fill(self.wire, self.topic, 5)
        first, second = self.group.take(1, order=True)[0], self.group.pop(order=True)
        self.assertEqual((first.message.body, second), (b"000", []))
        self.group.hide(first, 0).ok()
        loans = self.group.pop(1, wait_ms=PATIENCE_MS, order=True)
        self.assertEqual(seen(loans), [(b"000", 1)])
        rest = []
        while len(rest) < 4:
            self.group.acknowledge(*loans)
            loans = self.group.pop(2, wait_ms=PATIENCE_MS, order=True)
            rest += bodies(loans)
        self.assertEqual(rest, [b"001", b"002", b"003", b"004"])

    def test_a_message_becomes_a_dead_letter_after_the_retries_of_its_group(self):
        self.group.configure(retryMaxTimes=2)
        self.wire.create(self.topic).ok()
        self.wire.send(self.topic, b"poison", TAGS="t", UNIQ_KEY="ID", RETRY_TOPIC="forged").ok()
        self.assertEqual([self.group.take(1, hide_ms=1)[0].message.retries for _ in range(3)], [0, 1, 2])
        wait_until("it has left", lambda: not self.group.pop() and not backlog(self.server, self.topic, self.topic))
        letters = Group(self.wire, "reader", f"%DLQ%{self.topic}")
        letter, = letters.take(1)
        properties = [letter.message.properties[name] for name in ("TAGS", "UNIQ_KEY", "RETRY_TOPIC")]
        self.assertEqual((letter.message.body, properties, letters.pop()), (b"poison", ["t", "ID", self.topic], []))

    def test_a_message_stays_while_its_dead_letter_cannot_be_stored(self):
        self.group.configure(retryMaxTimes=0)
        fill(self.wire, self.topic, 1)
        self.wire.create(f"%DLQ%{self.topic}").ok()
        self.wire.send(f"%DLQ%{self.topic}", b"first").ok()
        self.server.ask("POST", f"{TOPICS}/%25DLQ%25{self.topic}-partition-0/terminate")
        self.group.take(1, hide_ms=1)
        self.assertIn("stays in its queue", self.wire.answer(self.group.start(wait_ms=PATIENCE_MS)).remark)
        self.assertEqual(backlog(self.server, self.topic, self.topic), 1)

    def test_a_new_group_starts_at_the_last_message_of_a_large_queue(self):
        self.wire.create(self.topic).ok()
        batch = encode_batch([(b"x", {})] * 10000)
        for _ in range(101):
            self.wire.send(self.topic, batch, code=320).ok()
        self.assertEqual(self.group.take(1)[0].message.offset, 1009999)
        self.assertEqual(Group(self.wire, "early", self.topic).take(1, initMode=0)[0].message.offset, 0)

    def test_a_group_that_has_pulled_goes_on_at_its_offset(self):
        self.wire.create(self.topic).ok()
        self.wire.send(self.topic, encode_batch([(b"%03d" % number, {}) for number in range(5)]), code=320).ok()
        self.wire.commit(self.topic, self.topic, 3).ok()

        def is_shown():
            stats = self.server.ask("GET", f"{TOPICS}/{self.topic}-partition-0/stats")
            return stats["subscriptions"].get(f"rocketmq.{self.topic}", {}).get("rocketmqOffset") == 3
        wait_until("the offset shows in the topic", is_shown)
        self.assertEqual(bodies(self.group.take(2)), [b"003", b"004"])

    def test_an_operator_sees_resets_and_deletes_a_group_that_pops(self):
        def progress():
            body = self.wire.ask(PROGRESS, {"consumerGroup": self.topic}).ok().body
            return list(map(int, re.findall(rb'"consumerOffset":(\d+)', body)))

        def subscriptions():
            return list(self.server.ask("GET", f"{TOPICS}/{self.topic}/partitioned-stats")["subscriptions"])
        sent = fill(self.wire, self.topic, 6, queues=2)
        loans = sorted(self.group.take(6), key=lambda loan: loan.message.body)
        self.group.acknowledge(*loans[:3], loans[5])
        self.assertEqual((progress(), self.wire.committed(self.topic, self.topic).number("offset")), ([2, 1], 2))
        self.wire.ask(RESET, {"group": self.topic, "topic": self.topic, "timestamp": 0, "isForce": True}).ok()
        self.group.acknowledge(*loans)
        self.assertEqual((progress(), sorted(seen(self.group.take(6)))), ([0, 0], [(body, 0) for body in sent]))
        self.assertEqual(subscriptions(), [f"rocketmq-pop.{self.topic}"])
        self.wire.ask(DELETE_GROUP, {"groupName": self.topic, "cleanOffset": True}).ok()
        self.assertEqual(subscriptions(), [])

    def test_the_lag_of_a_group_counts_the_messages_of_a_batch(self):
        self.wire.create(self.topic).ok()
        self.wire.send(self.topic, encode_batch([(b"x", {})] * 5), code=320).ok()
        self.group.acknowledge(*self.group.take(2))
        series = f'geminga_rocketmq_group_lag_messages(?=.*type="pop",group="{self.topic}")'

        def is_shown():
            with contextlib.suppress(AssertionError):  # there is no series before the first sample
                return self.server.metric(series) == 3
        wait_until("it shows", is_shown)

    def test_pulsar_s_batches_and_chunks_are_lent_singly(self):
        self.wire.create(self.topic).ok()
        batching = self.producer(batching_enabled=True, compression_type=pulsar.CompressionType.LZ4)
        for number in range(3):
            batching.send_async(b"%d" % number, lambda *_: None, properties={"n": str(number)})
        batching.flush()
        large = bytes(range(256)) * 24000
        self.producer(chunking_enabled=True).send(large)
        loans = self.group.take(4)
        self.assertTrue(bodies(loans) == [b"0", b"1", b"2", large])
        self.assertEqual(loans[2].message.properties["n"], "2")
        self.group.acknowledge(*loans)
        self.assertEqual(backlog(self.server, self.topic, self.topic), 0)

    def producer(self, **options):
        client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        return client.create_producer(self.topic, **options)

    def test_a_filter_sees_the_producer(self):
        self.wire.create(self.topic).ok()
        for name in ("ann", "bob"):
            self.producer(producer_name=name).send(name.encode())
        self.assertEqual(bodies(self.group.take(1, exp="$producer = 'bob'", expType="SQL92")), [b"bob"])

    def test_a_message_that_is_too_large_is_neither_filtered_out_nor_given_or_buried_empty(self):
        self.group.configure(retryMaxTimes=0)
        self.wire.create(self.topic).ok()
        self.producer(chunking_enabled=True).send(bytes(16 << 20), properties={"TAGS": "a"})
        answer = self.wire.answer(self.group.start(hide_ms=100, wait_ms=PATIENCE_MS, exp="a", expType="TAG"))
        self.assertIn("is too large for POP", answer.remark)
        self.assertIn("cannot be moved", self.wire.answer(self.group.start(wait_ms=PATIENCE_MS)).remark)
        self.wire.send(self.topic, b"next", TAGS="a").ok()
        following, = self.group.take(1, exp="a", expType="TAG")
        self.assertEqual(following.message.body, b"next")
        self.group.acknowledge(following)
        self.assertGreater(backlog(self.server, self.topic, self.topic), 0)

    def test_ordered_messages_wait_behind_one_that_is_too_large(self):
        self.group.configure(retryMaxTimes=1)
        self.wire.create(self.topic).ok()
        self.producer(chunking_enabled=True).send(bytes(16 << 20))
        self.wire.send(self.topic, b"next").ok()
        backlogs = set()
        for _ in range(3):
            answer = self.wire.answer(self.group.start(hide_ms=100, wait_ms=PATIENCE_MS, order="true"))
            self.assertIn("stays in its queue", answer.remark)
            backlogs.add(backlog(self.server, self.topic, self.topic))
        self.assertEqual(len(backlogs), 1)  # none has gone to the dead letters

    def test_bad_requests_are_refused(self):
        self.assertEqual(self.group.code(), NO_TOPIC)
        fill(self.wire, self.topic, 1)
        for options in ({"most": 33}, {"most": 0}, {"hide_ms": -1}, {"hide_ms": 73 * HOUR_MS}, {"queueId": 1},
                        {"consumerGroup": "a b"}, {"topic": "%RETRY%g"}):
            self.assertEqual(self.group.code(**options), BAD_ARGUMENT, options)
        for kind in ("SQL92", "CLASS"):
            self.assertEqual(self.group.code(exp="a >", expType=kind), BAD_FILTER)
        loan, = self.group.take(1)
        for info in ("", "0", "0 x 1 0", "0 -1 1 0"):
            self.assertEqual(self.group.hide(Loan(None, loan.handle | {"extraInfo": info}), 0).code, BAD_ARGUMENT)
        Group(self.wire, "off", self.topic).configure(consumeEnable=False)
        self.assertEqual(self.group.code(consumerGroup="off"), NOT_PERMITTED)

    def test_the_broker_divides_queues_unless_the_group_pops(self):
        def assigned(client, strategy="AVG"):
            body = self.group.names | {"clientId": client, "strategyName": strategy, "messageModel": "CLUSTERING"}
            answer = self.wire.ask(ASSIGNMENT, None, body)
            return answer.code or [(each["messageQueue"]["queueId"], each["mode"])
                                   for each in answer.json()["messageQueueAssignments"]]
        self.wire.create(self.topic, 3).ok()
        for client in "ab":
            self.enterContext(Wire(self.server.rocketmq_port)).heartbeat(client, {self.topic: {}}).ok()
        self.assertEqual([assigned("a"), assigned("b"), assigned("a", "AVG_BY_CIRCLE"), assigned("a", "OTHER")],
                         [[(0, "PULL"), (1, "PULL")], [(2, "PULL")], [(0, "PULL"), (2, "PULL")], BAD_ARGUMENT])
        self.assertIsInstance(assigned("stranger"), int)
        self.wire.ask(SET_MODE, None, self.group.names | {"mode": "POP", "popShareQueueNum": 0}).ok()
        self.assertEqual(assigned("a"), [(-1, "POP")])


class ClusterTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(RocketBrokers(3, ["numIOThreads=2"]))

    def group(self, index, topic):
        return Group(self.enterContext(Wire(self.cluster.brokers[index].rocketmq_port)), "workers", topic)

    def test_members_on_all_brokers_share_all_queues(self):
        members = [self.group(index, "shared") for index in range(3)]
        sent = fill(members[0].wire, "shared", 60, queues=6)
        loans = []
        while len(loans) < len(sent):
            for member, opaque in [(member, member.start(7)) for member in members]:
                loans += member.loans(opaque)
        self.assertEqual(sorted(bodies(loans)), sent)
        members[1].acknowledge(*loans)
        self.assertEqual(backlog(self.cluster, "shared", "workers"), 0)

    def test_leases_and_their_handles_outlive_a_move(self):
        group = self.group(0, "moved")
        group.wire.create("moved").ok()
        group.wire.send("moved", encode_batch([(b"%03d" % number, {}) for number in range(2)]), code=320).ok()
        for number in range(2, 5):
            group.wire.send("moved", b"%03d" % number).ok()
        loans = group.take(4)
        for index, loan in enumerate((loans[3], loans[0])):
            self.cluster.ask("PUT", "namespaces/public/default/unload")
            self.group(index + 1, "moved").acknowledge(loan)
        self.assertEqual((seen(group.take(1)), group.pop()), ([(b"004", 0)], []))
        self.cluster.ask("PUT", "namespaces/public/default/unload")
        for loan in loans:
            group.hide(loan, 0).ok()
        self.assertEqual((seen(group.take(2)), group.pop(wait_ms=100)), ([(b"001", 1), (b"002", 1)], []))


class KillTest(unittest.TestCase):
    def test_answered_changes_and_counts_survive_a_kill(self):
        with RocketStandalone() as server:
            with Wire(server.rocketmq_port) as wire:
                group = Group(wire, "g", "t")
                fill(wire, "t", 5)
                done, hidden, held, failed = group.take(4)
                group.acknowledge(done)
                group.hide(failed, 0).ok()
                next_millisecond()
                failed, unstored = sorted(group.take(2), key=lambda loan: loan.message.offset)
                group.hide(hidden, 2 * HOUR_MS).ok()
                group.hide(failed, 0).ok()
            server.restart(signal.SIGKILL)
            with Wire(server.rocketmq_port) as group.wire:
                group.acknowledge(held, unstored)
                self.assertEqual((seen(group.take(1)), group.pop(), backlog(server, "t", "g")), ([(b"003", 2)], [], 2))
                group.hide(hidden, 0).ok()
                self.assertEqual(seen(group.take(1)), [(b"001", 1)])
                group.start(wait_ms=PATIENCE_MS)
                group.pop()
                self.assertEqual(server.end(signal.SIGTERM), 0, "it stops cleanly under a poll")
            server.start()


class DeletedRecordsTest(unittest.TestCase):
    def test_the_lag_leaves_out_the_messages_below_the_log_start(self):
        port, = free_ports(1)
        server = self.enterContext(RocketStandalone([f"kafkaListeners=PLAINTEXT://127.0.0.1:{port}"]))
        group = Group(self.enterContext(Wire(server.rocketmq_port)), "g", "t")
        fill(group.wire, "t", 8)
        group.acknowledge(*group.take(8)[5:7])
        admin = AdminClient({"bootstrap.servers": f"127.0.0.1:{port}"})
        for result in admin.delete_records([TopicPartition("t", 0, 4)]).values():
            result.result()
        wait_until("it shows", lambda: samples(server.http, "geminga_rocketmq_group_lag_messages", type="pop") == [2])


class RegionsTest(unittest.TestCase):
    def test_what_a_group_has_acknowledged_travels(self):
        regions = [self.enterContext(RocketStandalone(name=name)) for name in ("east", "west")]
        introduce(regions)
        replicate(regions)
        here, there = [Group(self.enterContext(Wire(region.rocketmq_port)), "g", "t") for region in regions]
        there.wire.create("t").ok()
        fill(here.wire, "t", 4)
        here.acknowledge(*here.take(4)[:3])

        def has_arrived():
            copies = there.wire.pull("other", "t").messages()
            return len(copies) == 4 and there.wire.committed("g", "t").number("offset") > copies[2].offset
        wait_until("the position has arrived", has_arrived)
        self.assertEqual((bodies(there.take(1)), there.pop()), ([b"003"], []))
        fill(here.wire, "t", 1)  # behind the markers that have told the position
        offsets = wait_until("the copy has arrived", lambda: [
            message.offset for message in there.wire.pull("other", "t").messages()][4:])
        self.assertEqual(offsets, [4])
        there.take(1)

        def sampled(name):
            return samples(regions[1].http, f"geminga_rocketmq_group_{name}", type="pop")
        wait_until("the position is sampled", lambda: sampled("offset") == [3])
        self.assertEqual(sampled("lag_messages"), [2], "the passed markers do not count as acknowledged messages")

        for region in regions:
            region.ask("POST", "namespaces/public/default/replication", [region.name])
        stats = f"{TOPICS}/t-partition-0/stats"
        wait_until("replication is off", lambda: not regions[1].ask("GET", stats)["replication"])
        fill(there.wire, "t", 1)
        there.acknowledge(*there.take(1))
        fill(there.wire, "t", 10)
        there.take(10)
        wait_until("the markers still do not count", lambda: sampled("lag_messages") == [12])


class RightsTest(unittest.TestCase):
    def test_each_request_needs_the_topic_and_a_letter_needs_its_origin(self):
        server = self.enterContext(RocketStandalone(SECURED))
        admin, ann = [Group(self.enterContext(Wire(server.rocketmq_port, token({"sub": role}))), "g", "secret")
                      for role in ("admin", "ann")]
        admin.configure(retryMaxTimes=0)
        fill(admin.wire, "secret", 1)
        fill(admin.wire, "open", 1)
        permit(server, "ann", ["consume"], f"{TOPICS}/open")
        wait_until("she may pop", lambda: not ann.code(topic="open"))
        loan, = admin.take(1)
        self.assertEqual((ann.code(), ann.hide(loan, 0).code, ann.wire.ask(ACKNOWLEDGE, ann.names | loan.handle).code),
                         (NOT_PERMITTED,) * 3)
        admin.hide(loan, 0).ok()
        wait_until("it is a letter", lambda: not admin.pop() and not admin.code(topic="%DLQ%g", consumerGroup="a"))
        self.assertEqual(ann.code(topic="%DLQ%g", wait_ms=PATIENCE_MS), NOT_PERMITTED)


if __name__ == "__main__":
    unittest.main()
