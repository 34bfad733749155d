"""group.protocol=consumer and share groups, with confluent-kafka."""

import contextlib
import os
import unittest

import pulsar
from confluent_kafka import (
    AcknowledgeType,
    Consumer,
    ConsumerGroupState,
    ConsumerGroupTopicPartitions,
    ConsumerGroupType,
    KafkaError,
    KafkaException,
    Producer,
    ShareConsumer,
    TopicPartition,
    admin,
)

from tests.interop.listeners.test_pulsar_access import token
from tests.interop.support.kafka_servers import QUICK, KafkaStandalone
from tests.interop.support.limit_peers import Teams
from tests.interop.support.servers import free_ports, wait_until

PATIENCE_S = 120
HEARTBEAT = "geminga.kafkaHeartbeatIntervalMs=100"
CLIENT = {"log_level": 0, "reconnect.backoff.max.ms": 200}
# A commit fails with _NO_OFFSET if an automatic one has just sent the same offsets.
COMMITS_ITSELF = {"enable.auto.commit": False}


def results(futures):
    return [future.result(PATIENCE_S) for future in futures.values()]


def values(first, end):
    return [b"%03d" % number for number in range(first, end)]


class Member:
    def __init__(self, config, topic):
        self.consumer = Consumer({"group.protocol": "consumer", "auto.offset.reset": "earliest", **config})
        self.values, self.revoked, self.errors = [], [], []
        self.consumer.subscribe([topic], on_revoke=lambda _, lost: self.revoked.extend(lost))

    def poll(self):
        """Returns the member's partitions."""
        for message in self.consumer.consume(100, 0.01):
            if message.error():
                self.errors.append(message.error())
            else:
                self.values.append(message.value())
        return {(item.topic, item.partition) for item in self.consumer.assignment()}

    def read(self, count):
        wait_until(f"{count} records are read", lambda: self.poll() and len(self.values) >= count, PATIENCE_S)
        return sorted(self.values)

    def commit(self):
        """None after a time-out. With the short interval of these tests, librdkafka waits only a second for answers."""
        try:
            return self.consumer.commit(asynchronous=False)
        except KafkaException as error:
            # The epoch is stale if the heartbeat that has raised it has timed out.
            if error.args[0].code() not in (KafkaError._TIMED_OUT, KafkaError.STALE_MEMBER_EPOCH):
                raise
            return None

    def await_error(self):
        wait_until("an error is reported", lambda: self.poll() is not None and self.errors, PATIENCE_S)
        return self.errors[0]


class Case(unittest.TestCase):
    """Each test has a topic and a group with its own name."""

    def connect(self, config):
        self.name = self.id().rpartition(".")[2]
        self.config = CLIENT | config
        self.in_group = self.config | {"group.id": self.name, "fetch.wait.max.ms": 50}
        # If librdkafka bootstraps again while the only broker is away, its admin calls about a known group time out:
        # it waits for the broker object that it has cached as the coordinator and then dropped (librdkafka#5511).
        # It does the same after a restart of Apache Kafka 4.4.
        self.admin = admin.AdminClient(self.config | {"metadata.recovery.strategy": "none"})
        self.addCleanup(delattr, self, "admin")

    def create(self, partitions, suffix=""):
        results(self.admin.create_topics([admin.NewTopic(self.name + suffix, partitions)]))

    def produce(self, items, partitions=1):
        producer = Producer(self.config | {"enable.idempotence": True, "compression.type": "lz4"})
        producer.list_topics(self.name)
        for number, value in enumerate(items):
            producer.produce(self.name, value, partition=number % partitions, headers=[("a", b"\xff"), ("a", None)])
        self.assertEqual(producer.flush(PATIENCE_S), 0)

    def member(self, config=None, topic=None):
        member = Member(self.in_group | (config or {}), topic or self.name)
        self.addCleanup(member.consumer.close)
        return member

    def settle(self, members, sizes):
        def is_settled():
            shares = [member.poll() for member in members]
            self.assertEqual(sum(map(len, shares)), len(set().union(*shares)), "a partition has two owners")
            return sorted(map(len, shares)) == sizes
        wait_until(f"the members have {sizes} partitions", is_settled, PATIENCE_S)

    def configure(self, key, value):
        entry = admin.ConfigEntry(key, value, incremental_operation=admin.AlterConfigOpType.SET)
        group = admin.ConfigResource("group", self.name, incremental_configs=[entry])
        results(self.admin.incremental_alter_configs([group]))

    def sharer(self, config=None):
        consumer = ShareConsumer(self.in_group | {"share.acknowledgement.mode": "explicit"} | (config or {}))
        self.addCleanup(consumer.close)
        consumer.subscribe([self.name])
        return consumer

    def share(self, consumer, count, verdict=lambda _: AcknowledgeType.ACCEPT):
        taken = []

        def has_all():
            for message in consumer.poll(0.1):
                self.assertIsNone(message.error())
                consumer.acknowledge(message, verdict(message))
                taken.append(message)
            self.assertFalse(any(consumer.commit_sync().values()))
            return len(taken) >= count
        wait_until(f"{count} records are shared", has_all, PATIENCE_S)
        return taken


class Groups(Case):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(KafkaStandalone([HEARTBEAT]))

    def setUp(self):
        self.connect({"bootstrap.servers": self.server.bootstrap})
        self.path = f"persistent/public/default/{self.name}-partition-0"

    def stable(self, members=()):
        def description():
            for member in members:
                member.poll()
            with contextlib.suppress(KafkaException):
                group, = results(self.admin.describe_consumer_groups([self.name]))
                return group.state == ConsumerGroupState.STABLE and group
        return wait_until("the group is stable", description, PATIENCE_S)

    def test_members_keep_their_partitions_through_a_kill(self):
        self.create(6)
        first = self.member()
        self.settle([first], [6])
        second = self.member()
        self.settle([first, second], [3, 3])
        group = self.stable()
        self.assertEqual((group.type, group.partition_assignor), (ConsumerGroupType.CONSUMER, "uniform"))
        self.server.restart()
        self.produce(values(0, 60), 6)
        self.assertEqual(sorted(first.read(30) + second.read(30)), values(0, 60))
        self.assertEqual({one.member_id for one in self.stable().members}, {one.member_id for one in group.members})
        results(self.admin.create_partitions([admin.NewPartitions(self.name, 8)]))
        self.settle([first, second], [4, 4])
        self.assertEqual((len(first.revoked), second.revoked), (3, []))

    def test_a_static_member_returns_to_its_range(self):
        self.create(4)
        first, second = (self.member({"group.instance.id": name, "group.remote.assignor": "range"}) for name in "ab")
        self.settle([first, second], [2, 2])
        first.revoked.clear()
        second.consumer.close()
        second = self.member({"group.instance.id": "b"})
        self.settle([first, second], [2, 2])
        self.assertEqual((second.poll(), first.revoked), ({(self.name, 2), (self.name, 3)}, []))

    def test_a_pattern_follows_topics(self):
        self.create(1, "-1")
        self.create(5, "-x")
        member = self.member(topic=rf"^{self.name}-\d")
        self.settle([member], [1])
        self.create(2, "-2")
        self.settle([member], [3])
        results(self.admin.delete_topics([f"{self.name}-1"]))
        self.settle([member], [2])

    def test_an_empty_group_changes_its_protocol(self):
        self.create(1)
        for number, protocol in enumerate(("classic", "consumer", "classic")):
            self.produce(values(number, number + 1))
            member = self.member(COMMITS_ITSELF | {"group.protocol": protocol})
            self.assertEqual(member.read(1), values(number, number + 1))
            member.consumer.commit(asynchronous=False)
            member.consumer.close()

    def read_and_commit(self, member, offset):
        """Returns a record of each of the member's two partitions. The group is stable, so nothing is revoked."""
        member.revoked.clear()
        wait_until("2 records are read", lambda: member.poll() and (len(member.values) >= 2 or member.errors),
                   PATIENCE_S)
        self.assertEqual((member.errors, member.revoked), ([], []))
        committed = wait_until("the commit is answered", member.commit, PATIENCE_S)
        self.assertEqual([(one.offset, one.error) for one in committed], [(offset, None)] * 2)
        taken, member.values = member.values, []
        return taken

    def roll(self, assignor):
        """Replaces two members one by one, and back. Each record is read once."""
        # The group begins with offsets, so no member resets one. If librdkafka 2.16 gives a partition up and takes it
        # again while its ListOffsets is under way, the outdated answer makes it repeat the reset 500 ms later.
        modern = COMMITS_ITSELF | {"auto.offset.reset": "error"}
        classic = modern | {"group.protocol": "classic", "partition.assignment.strategy": assignor,
                            "heartbeat.interval.ms": 100}
        self.create(6)
        starts = [TopicPartition(self.name, partition, 0) for partition in range(6)]
        stored, = results(self.admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(self.name, starts)]))
        self.assertEqual([one.error for one in stored.topic_partitions], [None] * 6)
        members = [self.member(classic), self.member(classic)]
        self.settle(members, [3, 3])
        for step, config in enumerate((modern, modern, classic, classic)):
            members.append(self.member(config))
            self.settle(members, [2, 2, 2])
            self.assertEqual(self.stable(members).type, ConsumerGroupType.CONSUMER)
            self.produce(values(6 * step, 6 * step + 6), 6)
            self.assertEqual(sorted(value for member in members for value in self.read_and_commit(member, step + 1)),
                             values(6 * step, 6 * step + 6))
            members.pop(0).consumer.close()
            self.settle(members, [3, 3])
        group = self.stable(members)
        self.assertEqual((group.type, group.partition_assignor), (ConsumerGroupType.CLASSIC, assignor))

    def test_eager_members_change_the_protocol_one_by_one(self):
        self.roll("range")

    def test_cooperative_members_change_the_protocol_one_by_one(self):
        self.roll("cooperative-sticky")

    def test_configs_are_checked_and_kept(self):
        self.configure("consumer.session.timeout.ms", "50000")
        for key, value in ("consumer.heartbeat.interval.ms", "50000"), ("share.isolation.level", "x"), ("x", "1"):
            with self.assertRaises(KafkaException) as caught:
                self.configure(key, value)
            self.assertEqual(caught.exception.args[0].code(), KafkaError.INVALID_CONFIG)
        configs, = results(self.admin.describe_configs([admin.ConfigResource("group", self.name)]))
        self.assertEqual({key: one.value for key, one in configs.items() if not one.is_default},
                         {"consumer.session.timeout.ms": "50000"})

    def await_no_backlog(self):
        def stats():
            return self.server.ask("GET", f"{self.path}/stats")["subscriptions"][f"kafka-share.{self.name}"]
        wait_until("all records are finished", lambda: (stats()["type"], stats()["msgBacklog"]) == ("Shared", 0))

    def letters(self, method):
        """Lists the group's dead letters, or sends them back."""
        topic, group = f"public/default/{self.name}", f"kafka-share.{self.name}"
        action = "deadLetters" if method == "GET" else "sendBack"
        return self.server.ask(method, f"persistent/{topic}-{group}-DLQ/subscription/dead-letters/{action}"
                                       f"?origin={topic}&originSubscription={group}")

    def give_up(self, count):
        self.configure("share.auto.offset.reset", "earliest")
        self.configure("share.delivery.count.limit", "2")
        consumer = self.sharer()
        self.share(consumer, 2 * count, lambda _: AcknowledgeType.RELEASE)
        return consumer

    def test_chunked_and_compacted_records_are_parked_whole(self):
        results(self.admin.create_topics([admin.NewTopic(self.name, 1, config={"cleanup.policy": "compact"})]))
        sent = [b"compacted", os.urandom(6 << 20), os.urandom(7 << 20)]
        quiet = pulsar.ConsoleLogger(pulsar.LoggerLevel.Error)
        with contextlib.closing(pulsar.Client(self.server.url, logger=quiet)) as client:
            producer = client.create_producer(self.name, chunking_enabled=True)
            for key, value in ("a", b"old"), ("a", sent[0]), ("b", sent[1]):
                producer.send(value, partition_key=key)
            wait_until("the topic is compacted", self.is_compacted, PATIENCE_S)
            producer.send(sent[2], partition_key="c")
            self.give_up(len(sent))
            reader = client.subscribe(f"{self.name}-kafka-share.{self.name}-DLQ", "dead-letters")
            self.assertTrue(sorted((reader.receive(PATIENCE_S * 1000).data() for _ in sent), key=len) == sent)

    def test_a_topic_can_choose_to_drop_records_at_the_limit(self):
        self.create(1)
        self.server.ask("PUT", f"persistent/public/default/{self.name}/properties", {"queue.undeliverable": "drop"})
        self.produce(values(0, 3))
        self.give_up(3)
        self.await_no_backlog()
        self.assertNotIn(f"{self.name}-DLQ", str(self.server.ask("GET", "persistent/public/default")))

    def is_compacted(self):
        with contextlib.suppress(OSError):  # one is under way
            self.server.ask("PUT", f"{self.path}/compaction")
        stats = self.server.ask("GET", f"{self.path}/internalStats")
        return stats["cursors"].get("__compaction", {}).get("markDeletePosition") == stats["lastConfirmedEntry"]

    def test_a_released_record_returns_until_the_limit(self):
        self.create(1)
        self.produce(values(0, 10))
        self.configure("share.auto.offset.reset", "by_duration:PT1H")
        verdicts = {3: AcknowledgeType.RELEASE, 4: AcknowledgeType.REJECT}
        consumer = self.sharer()
        taken = self.share(consumer, 14, lambda message: verdicts.get(message.offset(), AcknowledgeType.ACCEPT))
        self.assertEqual(sorted((one.delivery_count(), one.offset()) for one in taken),
                         [(1, offset) for offset in range(10)] + [(count, 3) for count in range(2, 6)])
        self.assertEqual(taken[0].headers(), [("a", b"\xff"), ("a", None)])
        self.await_no_backlog()
        self.server.restart()
        self.assertEqual([(one["preview"], one["reason"], one["attempts"]) for one in self.letters("GET")["letters"]],
                         [("003", "delivery_limit", "5")])
        self.assertEqual(self.letters("POST")["sent"], 1)
        again, = self.share(consumer, 1)
        self.assertEqual((again.value(), again.delivery_count(), again.headers()[:2]), (b"003", 1, taken[0].headers()))
        self.produce(values(10, 11))
        self.assertEqual([one.value() for one in self.share(consumer, 1)], values(10, 11))
        consumer.close()
        results(self.admin.delete_consumer_groups([self.name]))
        self.assertEqual(self.server.ask("GET", f"{self.path}/subscriptions"), [])

    def test_chunks_and_delays_of_pulsar_producers_are_shared(self):
        self.create(1)
        self.configure("share.auto.offset.reset", "earliest")
        large = os.urandom(6 << 20)
        quiet = pulsar.ConsoleLogger(pulsar.LoggerLevel.Error)
        with contextlib.closing(pulsar.Client(self.server.url, logger=quiet)) as client:
            producer = client.create_producer(self.name, chunking_enabled=True)
            producer.send(b"in the year 2109", deliver_at=1 << 42)
            producer.send(large)
            producer.send(b"small")
        self.assertTrue([one.value() for one in self.share(self.sharer(), 2)] == [large, b"small"])
        subscription, = self.server.ask("GET", f"{self.path}/stats")["subscriptions"].values()
        self.assertEqual(subscription["msgBacklog"], 1)

    def test_a_compacted_message_that_is_too_large_for_a_fetch_is_shared_whole(self):
        results(self.admin.create_topics([admin.NewTopic(self.name, 1, config={"cleanup.policy": "compact"})]))
        self.configure("share.auto.offset.reset", "earliest")
        large = bytes((64 << 20) + 1)
        quiet = pulsar.ConsoleLogger(pulsar.LoggerLevel.Error)
        with contextlib.closing(pulsar.Client(self.server.url, logger=quiet)) as client:
            producer = client.create_producer(self.name, chunking_enabled=True)
            for key, value in ("a", b"old"), ("b", large), ("a", b"new"):
                producer.send(value, partition_key=key)
        wait_until("the topic is compacted", self.is_compacted, PATIENCE_S)
        self.assertEqual([len(one.value()) for one in self.share(self.sharer(), 2)], [len(large), len(b"new")])


class Permissions(Case):
    def test_members_get_only_permitted_topics(self):
        port, = free_ports(1)
        server = self.enterContext(Teams([f"kafkaListeners=SASL_PLAINTEXT://127.0.0.1:{port}", HEARTBEAT, *QUICK]))
        self.connect({"bootstrap.servers": f"127.0.0.1:{port}", "security.protocol": "SASL_PLAINTEXT",
                      "sasl.mechanism": "PLAIN", "sasl.username": "red/space",
                      "sasl.password": f"token:{token({'sub': 'admin'})}"})
        guest = {"sasl.password": f"token:{token({'sub': 'guest'})}"}
        grant = f"/admin/v2/persistent/red/space/{self.name}{{}}/permissions/guest"
        for partitions, suffix in (1, ""), (2, "-open"), (4, "-closed"):
            self.create(partitions, suffix)
        for suffix in "", "-open":
            server.ask("POST", grant.format(suffix), ["consume"])
        refused = self.member(guest | {"group.id": "named"}, f"{self.name}-closed")
        self.assertEqual(refused.await_error().code(), KafkaError.TOPIC_AUTHORIZATION_FAILED)
        member = self.member(guest | {"group.id": "matched"}, "^test.*")
        self.settle([member], [3])
        self.configure("share.auto.offset.reset", "earliest")
        self.produce(values(0, 1))
        sharer = self.sharer(guest)
        self.share(sharer, 1)
        server.ask("DELETE", grant.format(""))
        self.settle([member], [2])
        with self.assertRaises(KafkaException) as caught:
            self.share(sharer, 1)
        self.assertEqual(caught.exception.args[0].code(), KafkaError.TOPIC_AUTHORIZATION_FAILED)
