"""Kafka's clients list, create, configure and delete topics. Rules of time are in tests/sim/kafka/test_cleanup.c."""

import base64
import contextlib
import signal
import unittest
import urllib.error
import uuid

import pulsar
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicCollection, TopicPartition, admin

from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.support.kafka_servers import KafkaBrokers, KafkaStandalone
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

PATH = "persistent/public/default"
OPERATION = admin.AlterConfigOpType


def result(futures):
    future, = futures.values()
    return future.result(START_TIMEOUT_S)


class TopicCase(unittest.TestCase):
    """Each test has a name of its own for a topic."""

    def setUp(self):
        self.topic = f"t-{uuid.uuid4()}"
        self.admin = admin.AdminClient(self.settings())
        self.addCleanup(delattr, self, "admin")

    def settings(self):
        return {"bootstrap.servers": self.server.bootstrap, "log_level": 0}

    def create(self, partitions=1, config=None, name=None, **options):
        wish = admin.NewTopic(name or self.topic, partitions, config=config or {})
        result(self.admin.create_topics([wish], **options))

    def grow(self, count, **options):
        result(self.admin.create_partitions([admin.NewPartitions(self.topic, count)], **options))

    def delete(self):
        result(self.admin.delete_topics([self.topic]))

    def describe(self):
        return result(self.admin.describe_topics(TopicCollection([self.topic]), include_authorized_operations=True))

    def listed(self):
        return self.admin.list_topics(timeout=START_TIMEOUT_S).topics

    def configs(self):
        return result(self.admin.describe_configs([admin.ConfigResource("topic", self.topic)]))

    def own_configs(self):
        return {name: entry.value for name, entry in self.configs().items() if not entry.is_default}

    def alter(self, changes, operation=OPERATION.SET, **options):
        entries = [admin.ConfigEntry(name, value, incremental_operation=operation) for name, value in changes.items()]
        resource = admin.ConfigResource("topic", self.topic, incremental_configs=entries)
        result(self.admin.incremental_alter_configs([resource], **options))

    def assert_fails(self, code, action, *arguments, **options):
        with self.assertRaises(KafkaException) as caught:
            action(*arguments, **options)
        self.assertEqual(caught.exception.args[0].code(), code, caught.exception)

    def produce(self, pairs, codec="none"):
        producer, errors = Producer(self.settings() | {"compression.type": codec, "enable.idempotence": False}), []
        producer.list_topics(self.topic, START_TIMEOUT_S)
        for key, value in pairs:
            producer.produce(self.topic, value, key, 0, on_delivery=lambda error, _: errors.append(error))
        producer.flush(START_TIMEOUT_S)
        self.assertEqual(errors, [None] * len(pairs))

    def read(self, offset=-2, reset="error"):
        """Returns offset, key and value of each record of the first partition."""
        consumer = Consumer(self.settings() | {
            "group.id": "none", "enable.partition.eof": True, "enable.auto.commit": False, "fetch.wait.max.ms": 5,
            "auto.offset.reset": reset, "check.crcs": True})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition(self.topic, 0, offset)])
        records = []
        while not (message := consumer.poll(START_TIMEOUT_S)).error():
            records.append((message.offset(), message.key(), message.value()))
        self.assertEqual(message.error().name(), "_PARTITION_EOF")
        return records


class Administration(TopicCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(KafkaStandalone(["numIOThreads=2", "geminga.kafkaShareLockMs=15000"]))

    def test_a_topic_that_is_created_again_is_new(self):
        self.create(2, {"retention.ms": "-1"})
        self.assert_fails(KafkaError.TOPIC_ALREADY_EXISTS, self.create)
        self.produce([(b"k", b"old")])
        first = str(self.describe().topic_id)
        self.delete()
        self.assertNotIn(self.topic, self.listed())
        for action in (self.delete, self.describe, self.configs, lambda: self.grow(3)):
            self.assert_fails(KafkaError.UNKNOWN_TOPIC_OR_PART, action)
        self.create()
        self.produce([(b"k", b"new")])
        self.assertNotEqual(str(self.describe().topic_id), first)
        self.assertEqual((self.own_configs(), self.read()), ({}, [(0, b"k", b"new")]))

    def test_invalid_and_merely_validated_topics_are_not_created(self):
        for name in ("a b", "..", "x" * 250, "x-partition=1", "__change_events", "__change_events-partition-0"):
            self.assert_fails(KafkaError.TOPIC_EXCEPTION, self.create, name=name)
        self.assert_fails(KafkaError.INVALID_PARTITIONS, self.create, 0)
        for config in ({"retention": "1"}, {"retention.ms": "soon"}, {"remote.storage.enable": "true"}):
            self.assert_fails(KafkaError.INVALID_CONFIG, self.create, config=config)
        self.create(validate_only=True)
        self.assertNotIn(self.topic, self.listed())

    def test_partitions_are_only_added(self):
        self.create(2)
        self.grow(9, validate_only=True)
        self.assert_fails(KafkaError.INVALID_PARTITIONS, self.grow, 2)
        self.grow(150)
        self.assertEqual([item.id for item in self.describe().partitions], list(range(150)))
        self.assertCountEqual([name for name in self.server.ask("GET", PATH) if self.topic in name],
                              [f"persistent://public/default/{self.topic}-partition-{i}" for i in range(150)])

    def test_configs_change_all_together_or_not_at_all(self):
        self.create(config={"segment.ms": "5000"})
        self.alter({"cleanup.policy": "compact"}, OPERATION.APPEND)
        self.alter({"segment.ms": "1"}, validate_only=True)
        self.assert_fails(KafkaError.INVALID_CONFIG, self.alter, {"segment.ms": "2", "retention.ms": "-5"})
        self.assertEqual(self.own_configs(), {"segment.ms": "5000", "cleanup.policy": "delete,compact"})
        self.alter({"cleanup.policy": "delete"}, OPERATION.SUBTRACT)
        self.alter({"segment.ms": None}, OPERATION.DELETE)
        self.assertEqual(self.server.ask("GET", f"{PATH}/{self.topic}/properties"), {"kafka.cleanup.policy": "compact"})
        with self.assertWarns(DeprecationWarning):
            result(self.admin.alter_configs([admin.ConfigResource("topic", self.topic, {"retention.ms": "7"})]))
        self.assertEqual(self.own_configs(), {"retention.ms": "7"})

    def test_batches_get_the_codec_of_their_topic_unless_they_would_grow_too_large(self):
        self.create(1, {"max.message.bytes": "2000"})
        sent = []
        for stored, codec, size in (("gzip", "none", 900), ("snappy", "zstd", 900), ("lz4", "gzip", 900),
                                    ("zstd", "lz4", 900), ("uncompressed", "gzip", 900),
                                    ("uncompressed", "gzip", 9000)):
            self.alter({"compression.type": stored})
            sent.append((stored.encode(), b"v" * size))
            self.produce(sent[-1:], codec)
        self.assertEqual([record[1:] for record in self.read()], sent)

    def test_the_codec_of_a_topic_saves_space(self):
        self.create(1, {"compression.type": "zstd"})
        self.produce([(None, b"some text " * 100)] * 1000)
        self.assertLess(self.server.ask("GET", f"{PATH}/{self.topic}-partition-0/stats")["storageSize"], 200000)

    def test_retention_is_described_as_it_holds(self):
        self.server.ask("PUT", "namespaces/public/kept")
        self.topic = "public/kept/t"
        self.create()
        self.assertEqual(self.configs()["retention.ms"].value, "604800000")
        self.server.ask("POST", "namespaces/public/kept/retention",
                        {"retentionTimeInMinutes": 2, "retentionSizeInMB": -1})
        wait_until("the namespace counts", lambda: self.configs()["retention.ms"].value == "120000")
        self.alter({"retention.ms": "5"})
        self.server.ask("POST", "persistent/public/kept/t/retention",
                        {"retentionTimeInMinutes": 3, "retentionSizeInMB": -1})
        wait_until("the topic's policy counts", lambda: self.configs()["retention.ms"].value == "180000")
        self.assert_fails(KafkaError.POLICY_VIOLATION, self.alter, {"retention.ms": "-1"})

    def test_first_use_creates_a_topic_where_the_namespace_permits_it(self):
        self.assert_fails(KafkaError.UNKNOWN_TOPIC_OR_PART, self.describe)
        self.produce([(None, b"v")])
        self.assertEqual(self.server.ask("GET", f"{PATH}/{self.topic}/partitions")["partitions"], 1)
        self.server.ask("PUT", "namespaces/public/closed",
                        {"autoTopicCreationOverride": {"allowAutoTopicCreation": False}})
        found = Producer(self.settings()).list_topics("public/closed/t", START_TIMEOUT_S).topics["public/closed/t"]
        self.assertEqual(found.error.code(), KafkaError.UNKNOWN_TOPIC_OR_PART)

    def test_a_topic_of_pulsar_has_one_partition(self):
        for name in (self.topic, "with:colon"):
            self.server.ask("PUT", f"{PATH}/{name}")
        self.assertEqual(len(self.listed()[self.topic].partitions), 1)
        self.assertEqual([name for name in self.listed() if not name.startswith("t-") or "-partition-" in name],
                         ["__consumer_offsets"])
        self.assert_fails(KafkaError.INVALID_PARTITIONS, self.grow, 2)

    def test_the_broker_describes_itself(self):
        cluster = self.admin.describe_cluster().result(START_TIMEOUT_S)
        self.assertEqual((cluster.cluster_id, cluster.controller.port), ("standalone", self.server.kafka_port))
        configs = result(self.admin.describe_configs([admin.ConfigResource("broker", "0")]))
        self.assertEqual([configs[name].value for name in ("log.retention.ms", "num.partitions")], ["604800000", "1"])
        self.assertEqual([configs[name].value for name in ("log.retention.hours", "log.dirs")], ["168", "/ledgers"])
        self.assertIn(f":{self.server.kafka_port}", configs["listeners"].value)
        group = result(self.admin.describe_configs([admin.ConfigResource("group", self.topic)]))
        self.assertEqual([configs["group.share.record.lock.duration.ms"].value,
                          group["share.record.lock.duration.ms"].value], ["15000"] * 2)


class Compaction(TopicCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(KafkaStandalone(
            ["transactionCoordinatorEnabled=true", "retentionCheckIntervalInSeconds=1", "maxMessageSize=100000"]))
        cls.pulsar = pulsar.Client(cls.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        cls.addClassCleanup(cls.pulsar.close)

    def compact(self, suffix=""):
        path = f"{PATH}/{self.topic}{suffix}/compaction"

        def has_started():
            with contextlib.suppress(urllib.error.HTTPError):  # the policy may have started a run
                return self.server.ask("PUT", path) is None

        wait_until("the compaction has started", has_started)
        wait_until("the compaction has succeeded", lambda: self.server.ask("GET", path)["status"] == "SUCCESS")

    def test_the_last_record_of_each_key_keeps_its_offset(self):
        self.create(config={"cleanup.policy": "compact", "delete.retention.ms": "3600000"})
        for codec in ("gzip", "snappy", "lz4", "zstd"):
            self.produce([(b"\xff", b"x" * 500), (codec.encode(), b""), (b"gone", b"v")], codec)
        self.produce([(b"gone", None)])
        self.compact("-partition-0")
        last = [(1, b"gzip", b""), (4, b"snappy", b""), (7, b"lz4", b""), (9, b"\xff", b"x" * 500), (10, b"zstd", b"")]
        self.assertEqual(self.read(), [*last, (12, b"gone", None)])
        self.server.ask("PUT", f"{PATH}/{self.topic}/unload")
        self.assertEqual(self.read(5), [*last[2:], (12, b"gone", None)])

    def test_messages_of_pulsar_from_before_the_offsets_are_compacted(self):
        batches = self.pulsar.create_producer(self.topic, batching_enabled=True)
        for key in ("a", "b", "c", "a"):
            batches.send_async(b"pulsar", lambda *_: None, partition_key=key)
        batches.flush()
        batches.send(b"no key")
        chunks = self.pulsar.create_producer(self.topic, chunking_enabled=True)
        for value in (b"1", b"2"):
            chunks.send(value * 250000, partition_key="large")
        self.produce([(b"b", b"kafka")])
        before = self.read()
        self.alter({"cleanup.policy": "compact"})
        self.compact()
        self.assertEqual(self.read(), [before[i] for i in (2, 3, 4, 6, 7)])
        reader = self.pulsar.create_reader(self.topic, pulsar.MessageId.earliest, is_read_compacted=True)
        values = []
        while b"kafka" not in values:
            values.append(reader.read_next(START_TIMEOUT_S * 1000).data()[:6])
        self.assertEqual([value for value in values if value], [b"pulsar", b"pulsar", b"no key", b"222222", b"kafka"])

    def test_a_compaction_by_pulsars_rules_hides_nothing_from_kafka(self):
        self.server.ask("PUT", f"{PATH}/{self.topic}")
        self.produce([(b"k", b"1"), (b"k", b"2"), (b"empty", b"")])
        self.compact()
        self.assertEqual(len(self.read()), 3)
        self.alter({"cleanup.policy": "compact"})
        self.compact()
        self.assertEqual(self.read(), [(1, b"k", b"2"), (2, b"empty", b"")])

    def test_keys_that_only_pulsars_compacted_ledger_has_get_offsets(self):
        producer, path = self.pulsar.create_producer(self.topic), f"{PATH}/{self.topic}"
        for key in ("a", "b"):
            producer.send(b"old", partition_key=key)
        self.compact()
        self.server.ask("PUT", f"{path}/unload")
        producer.send(b"new", partition_key="b")
        wait_until("the log is trimmed", lambda: len(self.server.ask("GET", f"{path}/internalStats")["ledgers"]) == 1)
        logged = self.read()
        self.alter({"cleanup.policy": "compact"})
        self.compact()
        self.assertEqual(self.read(), [(0, b"a", b"old"), logged[-1]])

    def test_aborted_and_open_records_replace_nothing(self):
        self.create(config={"cleanup.policy": "compact"})
        self.produce([(b"k", b"old"), (b"k", b"committed")])
        producer = Producer(self.settings() | {"transactional.id": self.topic})
        producer.init_transactions(START_TIMEOUT_S)
        for _ in range(2):
            producer.begin_transaction()
            producer.produce(self.topic, b"aborted", b"k")
            producer.flush(START_TIMEOUT_S)
            self.compact("-partition-0")
            producer.abort_transaction(START_TIMEOUT_S)
        self.assertEqual(self.read(), [(1, b"k", b"committed")])


class Permissions(TopicCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(KafkaStandalone([
            "authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin",
            "authenticationProviders=AuthenticationProviderToken",
            f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}"]))

    def settings(self, role="admin"):
        return super().settings() | {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                                     "sasl.username": "public/default", "sasl.password": token({"sub": role})}

    def test_a_role_sees_its_topics_and_changes_none(self):
        self.create()
        self.create(name="hidden")
        for operation in ("write", "describe_configs"):
            result(self.admin.create_acls([admin.AclBinding(
                "topic", self.topic, "literal", "User:app", "*", operation, "allow")]))
        self.admin = admin.AdminClient(self.settings("app"))
        self.assertEqual(list(wait_until("the ACL counts", self.listed)), [self.topic])
        self.assertEqual({operation.name for operation in self.describe().authorized_operations},
                         {"WRITE", "DESCRIBE", "DESCRIBE_CONFIGS"})
        self.assertEqual(self.own_configs(), {})
        for action in (self.create, self.delete, lambda: self.grow(2), lambda: self.alter({"retention.ms": "1"})):
            self.assert_fails(KafkaError.TOPIC_AUTHORIZATION_FAILED, action)
        for name in ("hidden", "absent", "other/tenant/t"):
            self.topic = name
            self.assert_fails(KafkaError.TOPIC_AUTHORIZATION_FAILED, self.describe)
            self.assert_fails(KafkaError.TOPIC_AUTHORIZATION_FAILED, self.configs)


class TwoBrokers(TopicCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(KafkaBrokers(2))

    def view_of(self, broker):
        """Returns the ports by node id, and the leaders; None while one is missing."""
        found = Producer({"bootstrap.servers": broker.bootstrap}).list_topics(self.topic, START_TIMEOUT_S)
        leaders = [partition.leader for _, partition in sorted(found.topics[self.topic].partitions.items())]
        ports = {node.id: node.port for node in found.brokers.values()}
        return (ports, leaders) if len(ports) == 2 and leaders and -1 not in leaders else None

    def test_brokers_agree_on_leaders_and_keep_their_ids(self):
        first, second = self.server.brokers
        self.create(40)
        ports, leaders = wait_until("all have a leader", lambda: self.view_of(first))
        self.assertEqual(wait_until("all have a leader", lambda: self.view_of(second)), (ports, leaders))
        self.assertEqual(set(ports), {0, 1})
        self.grow(44)
        self.delete()
        self.assertEqual([name for name in self.server.ask("GET", PATH) if self.topic in name], [])
        self.server.restart(0, signal.SIGTERM)
        self.assertEqual(wait_until("it is back", lambda: self.view_of(first))[0], ports)

    def test_any_broker_configures_a_topic_that_is_not_partitioned(self):
        for index in range(8):
            self.topic = f"plain-{index}"
            self.server.ask("PUT", f"{PATH}/{self.topic}")
            self.alter({"retention.ms": "5", "segment.ms": "6"})
            self.alter({"segment.ms": None}, OPERATION.DELETE)
            self.assertEqual(self.own_configs(), {"retention.ms": "5"})


class TwoClusters(TopicCase):
    @classmethod
    def setUpClass(cls):
        cls.server, cls.other = (cls.enterClassContext(KafkaStandalone(name=name)) for name in ("east", "west"))

    def test_the_copy_of_a_new_topic_gets_its_configs(self):
        for region, peer in ((self.server, self.other), (self.other, self.server)):
            region.ask("PUT", f"clusters/{peer.name}", peer.addresses())
            region.ask("PUT", "tenants/both", {"allowedClusters": ["east", "west"]})
            region.ask("PUT", "namespaces/both/copied", {"replication_clusters": ["east", "west"]})
        self.create(2, {"retention.ms": "-1"}, "both/copied/t")
        self.assertEqual(self.other.ask("GET", "persistent/both/copied/t/properties"), {"kafka.retention.ms": "-1"})
        for value in ({"kafka.default.retention.ms": "-1"}, None):
            self.server.ask("PUT" if value else "DELETE", "namespaces/both/copied/properties", value)
            wait_until("the defaults have travelled", lambda wanted=value or {}: wanted == self.other.ask(
                "GET", "namespaces/both/copied/properties"))
