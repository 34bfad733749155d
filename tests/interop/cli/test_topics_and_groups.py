"""`geminga topics`, `geminga groups` and the searches of `geminga read`, beside the clients of each protocol."""

import datetime
import json
import os
import signal
import socket
import subprocess
import tempfile
import time
import unittest
import uuid
from unittest import mock

import pika
import pulsar
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer, TopicPartition, admin

from tests.interop.rocketmq import test_rocketmq_pop
from tests.interop.support import rocketmq_wire
from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.kafka_servers import KafkaBrokers, KafkaStandalone
from tests.interop.support.mqtt_admin import GUARDED, Operator
from tests.interop.support.pulsar_wire import CONNECT, fields, frame, message_frame, read_command
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, freeze, program, wait_until

FULL = "persistent://public/default/"
HOUR_MS = 3_600_000


def iso(ms):
    return datetime.datetime.fromtimestamp(ms / 1000, datetime.UTC).isoformat(timespec="milliseconds")


class Commands(unittest.TestCase):
    """Subclasses set `server`, `http`, `url` and `bootstrap`."""

    def setUp(self):
        self.name = f"t{uuid.uuid4().hex[:8]}"

    def run_program(self, *words, status=0, stdin=None):
        url = self.url if words[0] in ("produce", "consume", "read") else self.http
        done = subprocess.run([program(), *map(str, words), "--url", url], input=stdin, capture_output=True, text=True,
                              timeout=START_TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, status, f"{words}: {done.stdout} {done.stderr}")
        return done

    def text(self, *words, **options):
        return self.run_program(*words, **options).stdout

    def json(self, *words, **options):
        return json.loads(self.text(*words, "--json", **options))

    def refusal(self, *words, status=1):
        return self.run_program(*words, status=status).stderr

    def topics(self, *words, **options):
        rows = self.json("topics", "list", *words, **options)["topics"]
        return {row["topic"].removeprefix(FULL): row for row in rows if self.name in row["topic"]}

    def groups(self, *words, **options):
        return [row for row in self.json("groups", "list", *words, **options)["groups"] if self.name in row["name"]]

    def lags(self, *words, **options):
        return {(row["kind"], row["name"]): row.get("lag") for row in self.groups(*words, **options)}

    def backlog(self, topic, subscription, *contents):
        self.server.ask("PUT", f"persistent/public/default/{topic}/subscription/{subscription}")
        for content in contents:
            self.text("produce", topic, "-m", content)

    def kafka_send(self, topic, records):
        """Each record has the arguments of Producer.produce()."""
        producer = Producer({"bootstrap.servers": self.bootstrap, "linger.ms": 1000, "log_level": 0})
        producer.list_topics(topic, START_TIMEOUT_S)
        for record in records:
            producer.produce(topic, **record)
        self.assertEqual(producer.flush(START_TIMEOUT_S), 0)

    def kafka_commit(self, group, topic, *offsets):
        client = admin.AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 0})
        places = [TopicPartition(topic, partition, offset) for partition, offset in enumerate(offsets)]
        client.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, places)])[group].result()


class OnStandalone(Commands):
    @classmethod
    def setUpClass(cls):
        store = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.server = cls.enterClassContext(AllListeners(
            ["managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{store}",
             "managedLedgerOffloadDeletionLagMs=0", "retentionCheckIntervalInSeconds=1"]))
        cls.http, cls.url, cls.bootstrap = cls.server.http, cls.server.url, f"127.0.0.1:{cls.server.kafka_port}"

    def read(self, *words, **options):
        return [json.loads(line) for line in self.text("read", *words, "--json", **options).splitlines()]

    def contents(self, *words):
        return sorted(line["content"] for line in self.read(*words))

    def test_a_partitioned_topic_is_one_row_that_names_what_holds_its_bytes(self):
        wide, plain, unused = (self.name + suffix for suffix in "wpu")
        self.text("topics", "create", wide, "-p", 3, "--retention", "30d")
        self.text("topics", "create", unused, "-p", 2)
        self.backlog(wide, "slow", "x" * 5000, "y" * 5000)
        self.text("produce", plain, "-m", "z")
        rows = self.topics("--sort", "size")
        self.assertEqual([(name, row["partitions"]) for name, row in rows.items()],
                         [(wide, 3), (plain, 0), (unused, 2)])
        size = self.server.ask("GET", f"persistent/public/default/{wide}/partitioned-stats")["storageSize"]
        self.assertEqual((rows[wide]["bookieBytes"], rows[wide]["bucketBytes"], rows[unused]["bytes"]), (size, 0, 0))
        self.assertEqual(rows[wide]["heldBy"], [{"kind": "subscription", "name": "slow", "bytes": size},
                                                {"kind": "retention", "limitMs": 720 * HOUR_MS, "limitBytes": -1}])
        self.assertEqual(rows[plain]["heldBy"], [{"kind": "unread"}])
        self.assertRegex(self.text("topics", "list"), rf"\n{wide} +3 .* subscription slow \(.*\), retention 30d\n")
        described = self.json("topics", "describe", wide)
        self.assertEqual(sum(part["bytes"] for part in described["byPartition"]), size)
        self.assertEqual([(group["name"], group["lag"]) for group in described["groups"]], [("slow", 2)])
        self.assertIn("there is no topic", self.refusal("topics", "describe", self.name))

    def test_partitions_count_before_they_are_used(self):
        space = f"public/{self.name}"
        self.server.ask("PUT", f"namespaces/{space}")
        self.server.ask("POST", f"namespaces/{space}/autoTopicCreation",
                        {"allowAutoTopicCreation": True, "topicType": "partitioned", "defaultNumPartitions": 5})
        for name in ("unused", "used"):
            self.server.ask("GET", f"persistent/{space}/{name}/partitions?checkAllowAutoCreation=true")
        self.text("produce", f"{space}/used-partition-1", "-m", "x")
        self.assertEqual([(row["partitions"], row["bytes"] > 0) for row in self.topics("-n", space).values()],
                         [(5, False), (5, True)])

    def test_topics_that_are_not_loaded_yet_have_their_figures(self):
        space = f"public/{self.name}"
        self.server.ask("PUT", f"namespaces/{space}")
        names = [f"{self.name}-{number}" for number in range(3)]
        for name in names:
            self.server.ask("PUT", f"persistent/{space}/{name}/subscription/{name}")
            self.text("produce", f"{space}/{name}", "-m", "x")
        self.server.ask("PUT", f"namespaces/{space}/unload")
        self.assertEqual(self.lags("-n", space), {("subscription", name): 1 for name in names})
        self.server.ask("PUT", f"namespaces/{space}/unload")
        self.assertEqual([row["bytes"] > 0 for row in self.topics("-n", space).values()], [True] * 3)

    def test_a_replicator_holds_bytes_but_is_no_group(self):
        space, (closed_port,) = f"{self.name}/copied", free_ports(1)
        self.server.ask("PUT", "clusters/west", {"brokerServiceUrl": f"pulsar://127.0.0.1:{closed_port}"})
        self.server.ask("PUT", f"tenants/{self.name}", {"allowedClusters": ["standalone", "west"]})
        self.server.ask("PUT", f"namespaces/{space}", {"replication_clusters": ["standalone", "west"]})
        self.text("produce", f"{space}/t", "-m", "x")
        holder = self.json("topics", "describe", f"{space}/t")["heldBy"][0]
        self.assertEqual((holder["kind"], holder["name"]), ("broker", "pulsar.repl.west"))
        self.assertEqual(self.json("groups", "list", "-n", space)["groups"], [])

    def test_offloaded_bytes_move_from_the_bookies_to_the_bucket(self):
        path = f"persistent/public/default/{self.name}"
        self.backlog(self.name, "s", "x" * 9000)
        size = self.topics()[self.name]["bookieBytes"]
        self.server.ask("PUT", f"{path}/unload")
        self.text("produce", self.name, "-m", "y")
        self.text("admin", "topics", "offload", self.name, "--size-threshold", "0")

        def is_moved():
            row = self.topics()[self.name]
            return (row["bucketBytes"], row["bookieBytes"]) == (size, row["bytes"] - size)

        wait_until("the first ledger is only in the bucket", is_moved)

    def test_set_changes_only_what_it_is_given(self):
        path = f"persistent/public/default/{self.name}"
        self.text("topics", "create", self.name, "-p", 2, "--retention", "2h", "--config", "segment.ms=600000")
        self.text("topics", "set", self.name, "-p", 4, "--retention-size", "1G", "--ttl", "1h",
                  "--config", "cleanup.policy=compact,delete,max.message.bytes=4096")
        self.assertEqual(self.server.ask("GET", f"{path}/retention"),
                         {"retentionTimeInMinutes": 120, "retentionSizeInMB": 1024})
        described = self.json("topics", "describe", self.name)
        self.assertEqual((described["partitions"], described["ttlSeconds"]), (4, 3600))
        wanted = {"segment.ms": "600000", "cleanup.policy": "compact,delete", "max.message.bytes": "4096"}
        configs = self.json("admin", "kafka", "get-configs", self.name)["configs"]
        self.assertEqual({one["name"]: one["value"] for one in configs if one["name"] in wanted}, wanted)
        self.assertIn("can only rise", self.refusal("topics", "set", self.name, "-p", 3, "--ttl", "1m"))
        self.assertIn("retention.ms", self.refusal("topics", "set", self.name, "--config", "retention.ms=soon",
                                                   status=2))
        self.assertEqual(self.server.ask("GET", f"{path}/messageTTL"), 3600)

    def test_a_wrong_flag_creates_nothing(self):
        for flags in (("-p", "-1"), ("--retention", "7"), ("--ttl", "soon"), ("--config", "compact"),
                      ("--config", "a=b"), ("--retention", "0", "--retention-size", "1G"), ("-n", "shop")):
            self.refusal("topics", "create", self.name, *flags, status=2)
        self.assertEqual(self.topics(), {})

    def test_a_dry_run_names_what_a_pattern_would_delete(self):
        first, second, kept = (self.name + suffix for suffix in ("-1", "-2 +%", "-kept"))
        self.text("topics", "create", first, "-p", 2)
        for name in (second, kept):
            self.text("topics", "create", name)
        pattern = rf"{self.name}-\d.*"
        self.assertEqual(self.text("topics", "delete", "--regex", pattern, "--dry-run"),
                         f"would delete {first}\nwould delete {second}\n")
        self.assertIn(f"would delete {FULL}{second}\n",
                      self.text("admin", "topics", "delete", "--regex", f"public/default/{pattern}", "--dry-run"))
        self.assertIn("is a partition", self.refusal("topics", "delete", f"{first}-partition-1"))
        self.refusal("topics", "delete", kept, f"{self.name}-missing")
        self.assertEqual(list(self.topics()), [first, second, kept])
        self.assertEqual(self.json("topics", "delete", "--regex", pattern)["deleted"], [FULL + first, FULL + second])
        self.assertEqual(list(self.topics()), [kept])

    def test_a_dry_run_is_refused_where_the_deletion_would_be(self):
        plain, wide, free = (f"{self.name}-{kind}" for kind in ("plain", "wide", "free"))
        self.text("topics", "create", wide, "-p", 2)
        self.text("topics", "create", free, "-p", 2, "--ttl", "1h")
        client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        producers = [client.create_producer(name) for name in (plain, f"{wide}-partition-1")]
        for command in (("topics", "delete", plain), ("topics", "delete", wide),
                        ("admin", "topics", "delete", "--regex", f"public/default/{plain}")):
            with self.subTest(command):
                self.assertIn("active producers", self.refusal(*command, "--dry-run"))
                self.assertIn("active producers", self.refusal(*command))
                self.assertIn("would delete", self.text(*command, "--dry-run", "--force"))
        self.assertEqual(self.text("topics", "delete", free, "--dry-run"), f"would delete {free}\n")
        self.assertEqual(self.server.ask("GET", f"persistent/public/default/{free}/messageTTL"), 3600)
        self.assertEqual(list(self.topics()), [free, plain, wide])
        for producer in producers:
            producer.send(b"x")

    def test_a_subscription_is_reset_only_when_told_to(self):
        group = f"{self.name} /ü+%\x1b[2J"
        self.text("topics", "create", self.name, "-p", 2, "--retention", "1h")
        self.text("produce", self.name, "-m", "old", "--initial-subscription", group)
        time.sleep(0.01)
        between = iso(time.time() * 1000)
        self.text("produce", self.name, "-m", "new")
        self.assertEqual({one["reason"] for one in self.json("groups", "describe", group)["reasons"]}, {"noConsumers"})
        self.assertNotIn("\x1b", self.text("groups", "list") + self.text("groups", "describe", group)
                         + self.text("topics", "describe", self.name))
        self.assertRegex(self.text("groups", "reset", group, "--to", "latest"),
                         "Skipped: about .*\nNothing was changed")
        self.assertEqual(self.lags(), {("subscription", group): 2})
        for target, lag in (("latest", 0), (between, 1), ("earliest", 2)):
            preview = self.json("groups", "reset", group, "--to", target, "--execute")["partitions"]
            described = self.json("groups", "describe", group)
            self.assertEqual(described["lag"], lag)
            self.assertEqual({one["topic"]: one["bytes"] for one in described["partitions"]},
                             {one["topic"]: one["newBytes"] for one in preview})
        self.assertIn("for Kafka's groups", self.refusal("groups", "reset", group, "--to-offset", 1, "--execute"))

    def test_neither_a_variable_nor_an_empty_value_widens_a_change(self):
        self.backlog(self.name, self.name, "x")
        with mock.patch.dict(os.environ, GEMINGA_EXECUTE="true", GEMINGA_force="true"):
            self.assertIn("Nothing was changed", self.text("groups", "reset", self.name, "--to", "latest"))
            self.assertIn("it has a backlog", self.refusal("groups", "delete", self.name))
        for words in (("topics", "delete", "--regex", self.name, "-n", ""),
                      ("groups", "delete", self.name, "--force", "--topic="),
                      ("groups", "reset", self.name, "--to", "latest", "--execute", "-p", ""),
                      ("read", self.name, "--since", "1h", "--key", "")):
            self.assertIn("has an empty value", self.refusal(*words, status=2))
        self.assertEqual(self.lags(), {("subscription", self.name): 1})

    def test_a_lag_that_counts_batches_says_so(self):
        self.backlog(self.name, self.name)
        self.kafka_send(self.name, [{"value": "v"}] * 5)
        self.kafka_commit(f"{self.name}k", self.name, 0)
        wait_until("the lag", lambda: self.lags().get(("kafka", f"{self.name}k")) == 5)
        subscription, of_kafka = self.groups()
        self.assertEqual((subscription["lagUnit"], of_kafka["lagUnit"]), ("entries", "messages"))
        self.assertRegex(self.text("groups", "describe", self.name),
                         rf"(?s) idle +{subscription['lag']} entr.*\n{self.name} +{subscription['lag']} entr")

    def test_a_preview_tells_of_partitions_without_an_offset(self):
        self.text("topics", "create", self.name, "-p", 2)
        self.kafka_send(self.name, [{"value": "v", "partition": number % 2} for number in range(6)])
        self.kafka_commit(self.name, self.name, 1)
        wait_until("the lag", lambda: self.lags() == {("kafka", self.name): 2})
        self.assertRegex(self.text("groups", "reset", self.name, "-t", self.name, "--to", "latest"),
                         r"Skipped: up to 2 records\nNot counted: .* \(1\)\n")

    def test_deleting_a_subscription_needs_a_unique_name_and_no_backlog(self):
        self.backlog(f"{self.name}a", self.name, "x")
        self.backlog(f"{self.name}b", self.name)
        self.assertIn("2 groups are called", self.refusal("groups", "delete", self.name, "--force"))
        self.assertIn("it has a backlog", self.refusal("groups", "delete", self.name, "-t", f"{self.name}a"))
        dry_run = self.json("groups", "delete", "--regex", self.name, "--force", "--dry-run")
        self.assertEqual(len(dry_run["wouldDelete"]), 2)
        self.assertEqual(len(self.groups()), 2)
        self.text("groups", "delete", self.name, "-t", f"{self.name}b")
        self.assertEqual([group["topics"] for group in self.groups()], [[f"{FULL}{self.name}a"]])
        self.text("groups", "delete", self.name, "--force")
        self.assertEqual(self.groups(), [])

    def test_a_kafka_group_counts_records_on_the_topics_of_all_namespaces(self):
        group, other = f"{self.name} &?", f"public/{self.name}/far"
        self.server.ask("PUT", f"namespaces/public/{self.name}")
        self.text("topics", "create", self.name, "-p", 2)
        self.kafka_send(self.name, [{"value": "v", "partition": number % 2} for number in range(20)])
        self.kafka_send(other, [{"value": "v"}] * 5)
        self.kafka_commit(group, self.name, 3, 10)
        self.kafka_commit(group, other, 1)
        wait_until("the lag", lambda: self.lags() == {("kafka", group): 11})
        self.assertEqual([one.get("blocked") for one in self.groups()], ["noConsumers"])
        self.assertRegex(self.text("groups", "describe", group), rf"\n{self.name} +0 +3 +10 +7 ")
        self.assertEqual([(one["topic"], one["count"]) for one in self.json("groups", "describe", group)["reasons"]],
                         [(FULL + self.name, 7), (f"persistent://{other}", 4)])
        reset = ("groups", "reset", group, "-t", self.name, "--shift-by", "-2")
        self.assertIn("Delivered again: up to 4 records", self.text(*reset))
        self.assertEqual(self.json("groups", "describe", group)["lag"], 11)
        self.text(*reset, "--execute")
        self.assertEqual(self.json("groups", "describe", group)["lag"], 15)
        self.assertIn("all its topics", self.refusal("groups", "delete", group, "-t", self.name))
        self.text("groups", "delete", group)
        wait_until("the group is gone", lambda: not self.groups())

    def test_a_kafka_group_is_described_and_reset_on_partitions_without_a_commit(self):
        self.text("topics", "create", self.name, "-p", 2)
        self.kafka_send(self.name, [{"value": "v", "partition": number % 2} for number in range(10)])
        self.kafka_commit(self.name, self.name, 5)

        def rows():
            return [(row["partition"], row.get("offset"), row["endOffset"])
                    for row in self.json("groups", "describe", self.name)["partitions"]]

        self.assertEqual(rows(), [(0, 5, 5), (1, None, 5)])
        self.text("groups", "reset", self.name, "--shift-by", "-1", "--execute")
        self.assertEqual(rows(), [(0, 4, 5), (1, None, 5)])
        self.text("groups", "reset", self.name, "--to", "latest", "--execute")
        self.assertEqual(rows(), [(0, 5, 5), (1, 5, 5)])

    def test_a_kafka_group_that_has_just_committed_all_records_is_not_blocked(self):
        self.text("topics", "create", self.name, "-p", 1)
        self.kafka_send(self.name, [{"value": "v"}] * 5)
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": self.name, "log_level": 0,
                             "enable.auto.commit": False, "auto.offset.reset": "earliest"})
        self.addCleanup(consumer.close)
        consumer.subscribe([self.name])
        consumer.commit(consumer.poll(START_TIMEOUT_S), asynchronous=False)
        wait_until("the lag", lambda: self.lags() == {("kafka", self.name): 4})
        consumer.commit(offsets=[TopicPartition(self.name, 0, 5)], asynchronous=False)
        self.assertNotIn("has not committed", self.text("groups", "describe", self.name))

    def test_a_queue_is_a_group(self):
        queue, empty = f"{self.name} a/b", f"{self.name}-empty"
        with pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", self.server.amqp_port)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            for name in (queue, empty):
                channel.queue_declare(name, durable=True)
            for _ in range(3):
                channel.basic_publish("", queue, b"job", pika.BasicProperties(delivery_mode=2))
        wait_until("the lag", lambda: self.lags() == {("queue", queue): 3, ("queue", empty): 0})
        self.assertIn("has no consumer for 3 messages", self.text("groups", "describe", queue))
        self.assertIn("it has a backlog", self.refusal("groups", "delete", queue))
        self.text("groups", "delete", empty)
        self.text("groups", "reset", queue, "--to", "latest", "--execute")
        wait_until("the queue is empty", lambda: self.lags() == {("queue", queue): 0})
        self.text("groups", "delete", queue)
        self.assertEqual(self.groups(), [])

    def test_a_stream_has_no_lag_and_is_deleted_only_by_force(self):
        self.server.ask("PUT", f"/admin/v3/amqp/public/default/queue?name={self.name}",
                        {"durable": True, "arguments": {"x-queue-type": "stream"}})
        self.assertEqual(self.lags(), {("queue", self.name): None})
        self.assertIn("--force", self.refusal("groups", "delete", self.name))
        self.text("groups", "delete", self.name, "--force")
        self.assertEqual(self.groups(), [])

    def test_a_rocketmq_group_is_shown_and_left_to_its_own_tools(self):
        with rocketmq_wire.Wire(self.server.rocketmq_ports["public/default"]) as wire:
            wire.create(self.name)
            for _ in range(4):
                wire.send(self.name, b"m")
            wire.commit(self.name, self.name, 1)
        wait_until("the lag", lambda: self.lags() == {("rocketmq", self.name): 3})
        self.assertIn("from offset 1 on", self.text("groups", "describe", self.name))
        for words in (("reset", "--to", "latest", "--execute"), ("delete", "--force")):
            self.assertIn("mqadmin", self.refusal("groups", *words, self.name))

    def test_a_group_that_pops_counts_the_messages_of_a_batch_and_is_reset(self):
        with rocketmq_wire.Wire(self.server.rocketmq_ports["public/default"]) as wire:
            wire.create(self.name).ok()
            wire.send(self.name, rocketmq_wire.encode_batch([(b"x", {})] * 5), code=320).ok()
            group = test_rocketmq_pop.Group(wire, self.name, self.name)
            group.acknowledge(*group.take(2))
            wait_until("the lag", lambda: [(row["kind"], row["lag"], row["lagUnit"]) for row in self.groups()]
                       == [("rocketmq-pop", 3, "messages")])
            self.text("groups", "reset", self.name, "--to", "earliest", "--execute")
            self.assertEqual(len(group.take(5)), 5)

    def test_read_searches_by_key_text_and_offset_within_batches(self):
        self.text("topics", "create", self.name, "-p", 2)
        self.kafka_send(self.name, [{"key": f"k{n % 3}", "value": f"v{n}", "partition": n % 2} for n in range(10)])
        self.assertEqual(self.contents(self.name, "--key", "k1"), ["v1", "v4", "v7"])
        self.assertEqual(self.contents(self.name, "--key", "k1", "--contains", "7"), ["v7"])
        self.assertEqual(self.contents(self.name, "--key", "k"), [])
        with mock.patch.dict(os.environ, GEMINGA_KEY="meant for produce"):
            self.assertEqual(self.contents(self.name, "--contains", "v3"), ["v3"])
        self.assertEqual(self.contents(self.name, "--offset", 4), ["v8", "v9"])
        lines = self.read(f"{self.name}-partition-1", "--offset", 2, "-n", 2)
        self.assertEqual([(line["offset"], line["content"]) for line in lines], [(2, "v5"), (3, "v7")])
        self.text("produce", f"{self.name}-copy", "--json", "-f", "-", stdin="\n".join(map(json.dumps, lines)))
        copies = self.read(f"{self.name}-copy", "--since", "1h")
        self.assertEqual([(line.get("offset"), line["key"]) for line in copies], [(None, "k2"), (None, "k1")])
        self.assertIn("offsets are not stored", self.refusal("read", f"{self.name}-copy", "--offset", 1))

    def aged_send(self, now, *partitions):
        """Each partition has the ages of its messages, in hours."""
        self.text("topics", "create", self.name, "-p", 2)
        with socket.create_connection(("127.0.0.1", self.server.port), START_TIMEOUT_S) as peer:
            peer.sendall(CONNECT)
            read_command(peer, 3)
            for partition, ages in enumerate(partitions):
                topic = f"{FULL}{self.name}-partition-{partition}"
                peer.sendall(frame(5, f1=topic.encode(), f2=partition, f3=partition))
                read_command(peer, 17)
                for sequence, hours in enumerate(ages):
                    peer.sendall(message_frame(partition, sequence, b"%dh" % hours, fields(f3=now - hours * HOUR_MS)))
                    read_command(peer, 7)

    def test_read_finds_a_message_in_front_of_older_ones(self):
        self.aged_send(int(time.time() * 1000), (1, 5, 5, 5, 5))
        self.assertEqual(self.contents(self.name, "--since", "2h"), ["1h"])

    def test_read_searches_by_time(self):
        now = int(time.time() * 1000)
        self.aged_send(now, (5, 3, 1), (5, 3))
        self.assertEqual(self.contents(self.name, "-m", "4h", "--contains", "h"), ["1h", "3h", "3h"])
        self.assertEqual(self.contents(self.name, "-m", iso(now), "--contains", "h"), [])
        self.assertEqual(self.contents(self.name, "--since", "4h"), ["1h", "3h", "3h"])
        self.assertEqual(self.contents(self.name, "--since", "2h"), ["1h"])
        self.assertEqual(self.contents(self.name, "--since", "1m"), [])
        self.assertEqual(self.contents(self.name, "--since", iso(now - 3 * HOUR_MS), "--until", iso(now - HOUR_MS)),
                         ["3h", "3h"])
        for flags in (("--since", "yesterday"), ("--until", "5"), ("--since", "1h", "--until", "2h"),
                      ("--offset", "-1")):
            self.assertIn(flags[0], self.refusal("read", self.name, *flags, status=2))

    def test_read_finds_what_only_the_compacted_ledger_has(self):
        path = f"persistent/public/default/{self.name}"
        self.text("topics", "create", self.name, "--config", "cleanup.policy=compact")
        self.kafka_send(self.name, [{"key": key, "value": f"v{n}"} for n, key in enumerate("abab")])
        self.text("admin", "topics", "compact", self.name)
        self.text("admin", "topics", "compaction-status", self.name, "-w")
        self.server.ask("PUT", f"{path}/unload")
        self.kafka_send(self.name, [{"key": "c", "value": "v4"}])
        self.server.ask("POST", f"{path}/trim")
        self.assertEqual([(line["offset"], line["content"]) for line in self.read(self.name, "--since", "1h")],
                         [(2, "v2"), (3, "v3"), (4, "v4")])

    def test_summaries_come_in_pages(self):
        names = [f"{FULL}{self.name}{letter}" for letter in "abcdefg"]
        for name in reversed(names):
            self.text("produce", name, "-m", "x")
        rows, after = [], ""
        while page := self.server.ask(
                "GET", f"broker-stats/topic-summaries?details=true&limit=2&search={self.name}&after={after}")["topics"]:
            rows, after = rows + page, page[-1]["topic"]
        self.assertEqual([(row["topic"], row["details"]["bookieSize"] > 0) for row in rows], [(n, True) for n in names])


class OnBrokers(Commands):
    def test_partitions_of_all_brokers_add_up_and_those_of_a_hung_one_are_unknown(self):
        self.server = self.enterContext(KafkaBrokers(2))
        first, second = self.server.brokers
        self.http, self.url = f"http://127.0.0.1:{first.address.http_port}", self.server.url
        self.text("topics", "create", self.name, "-p", 16)
        self.backlog(self.name, self.name, "a", "b", "c")
        self.assertEqual(self.lags(), {("subscription", self.name): 3})
        stats = self.server.ask("GET", f"persistent/public/default/{self.name}/partitioned-stats")
        self.assertEqual(self.topics()[self.name]["bytes"], stats["storageSize"])
        quick = ("--request-timeout", 2, "--kind", "subscription")
        freeze(second.process)
        try:
            row = self.topics(*quick[:2], status=1)[self.name]
            self.assertEqual((row["partitions"], row["bytes"], row["heldBy"]), (16, None, None))
            done = self.run_program("groups", "list", *quick, status=1)
            self.assertRegex(done.stdout, rf"\n{self.name} +subscription +public/default +unknown +unknown ")
            self.assertIn("unknown: the topics of broker", done.stderr)
            self.assertIn("nothing was changed", self.refusal("groups", "delete", self.name, "--force", *quick))
        finally:
            second.process.send_signal(signal.SIGCONT)


class WithRoles(unittest.TestCase):
    def test_a_tenant_sees_only_its_own_namespace(self):
        server = self.enterContext(KafkaStandalone(GUARDED, listens=False))
        root, shop = Operator(server.http_port), Operator(server.http_port, role="shop")
        root.pulsar("PUT", "tenants/shop", {"adminRoles": ["shop"], "allowedClusters": ["standalone"]})
        root.pulsar("PUT", "namespaces/shop/eu")
        root.run("topics", "create", "secret")
        shop.run("topics", "create", "orders", "-n", "shop/eu")
        shop.pulsar("PUT", "persistent/shop/eu/orders/subscription/billing")
        self.assertRegex(shop.run("topics", "list", "-n", "shop/eu"), r"HELD BY\nshop/eu/orders .*\n$")
        self.assertRegex(shop.run("groups", "list", "-n", "shop/eu"), r"TOPICS\nbilling .*\n$")
        self.assertIn("--namespace", shop.run("topics", "list", status=1))
        for words in (("topics", "describe", "secret"), ("groups", "list", "-n", "public/default")):
            self.assertIn("Unauthorized", shop.run(*words, status=1))


if __name__ == "__main__":
    unittest.main()
