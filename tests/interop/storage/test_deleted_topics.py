"""Deleted topics, queues and namespaces come back with their consumers' positions, until they are purged."""

import base64
import concurrent.futures
import contextlib
import json
import re
import signal
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.error
from pathlib import Path

import pika
import pulsar
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicCollection, TopicPartition, admin
from pulsar.schema import AvroSchema, Record, String

from tests.interop.storage import test_standby_objects
from tests.interop.storage.test_copies import (KEEPS_ALL, TOPICS, client_of, geminga, metadata_of, offload, publish,
                                               texts_of)
from tests.interop.support import mqtt_wire, teams
from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until

KEPT = "/deleted-topics"
KEEPS_DELETED = "geminga.deletedTopicRetentionSeconds=86400"
TIME_KEY = "brokers/configuration/geminga.deletedTopicRetentionSeconds"


class First(Record):
    name = String()


class Second(Record):
    name = String()
    town = String()


def deleted(server, *words, status=0):
    return geminga(server, "restore", "topics", "--deleted", *words, status=status)


def rows_of(server, topic):
    return [row for row in server.ask("GET", "deletedTopics") if row["topic"].endswith(f"/{topic}")]


def ledger_path(ledger):
    return f"/ledgers/00/0000/L{ledger:04}"


def ledger_of(server, topic):
    return ledger_path(server.ask("GET", f"{TOPICS}/{topic}/internalStats")["ledgers"][0]["ledgerId"])


def await_sweeps(server):
    """Leaves an orphan with a later id than all ledgers so far, and waits for its deletion."""
    topic = f"orphan{time.monotonic_ns()}"
    publish(server, topic, ["0"])
    ledger = ledger_of(server, topic)
    server.ask("PUT", f"{TOPICS}/{topic}/unload")
    with metadata_of(server) as meta:
        meta.delete(f"/managed-ledgers/public/default/persistent/{topic}", recursive=True)
        wait_until("the orphan is deleted", lambda: not meta.exists(ledger))


def backlog_make(server, topic):
    """Of the messages 0 to 4, the subscription `s` has acknowledged 0, 1 and 3."""
    with client_of(server) as client:
        consumer = client.subscribe(topic, "s", consumer_type=pulsar.ConsumerType.Shared)
        publish(server, topic, map(str, range(5)))
        for message in [consumer.receive(START_TIMEOUT_S * 1000) for _ in range(5)]:
            if message.data() in b"013":
                consumer.acknowledge(message)
        consumer.close()


def backlog_of(server, topic):
    with client_of(server) as client:
        consumer = client.subscribe(topic, "s", consumer_type=pulsar.ConsumerType.Shared)
        publish(server, topic, ["end"])
        return list(iter(lambda: consumer.receive(START_TIMEOUT_S * 1000).data().decode(), "end"))


def claim_leave(server, topic):
    """As a restore does whose broker dies after its first step."""
    row, = rows_of(server, topic)
    key, value = b"geminga.claimedByRestore", f"deleted {row['id']}".encode()
    mark = b"\x0a%c%s\x12%c%s" % (len(key), key, len(value), value)
    with metadata_of(server) as meta:
        meta.create(f"/managed-ledgers/public/default/persistent/{topic}", b"\x1a%c%s" % (len(mark), mark))


def device(server, name):
    return mqtt_wire.Client(server.mqtt_ports["public/default"], name, clean=False, session_expiry=mqtt_wire.NEVER)


def devices_fill(server):
    """The messages 0 to 2 wait for the session `own`. The shared subscription of `member` has acknowledged 0."""
    for name, topic_filter in ("own", "a/#"), ("member", "$share/g/a/#"):
        with device(server, name) as client:
            client.subscribe(topic_filter, 1)
            if name == "member":
                client.publish("a/x", b"0", 1)
                client.receive()
            client.disconnect()
    with device(server, "own") as client:
        for payload in b"1", b"2":
            client.publish("a/x", payload, 1)
        for _ in range(3):
            client.receive(acknowledge=False)
        client.disconnect()


def devices_backlogs(server):
    """Publishes 3, and returns what `own` and `member` get in front of it."""
    with device(server, "sender") as client:
        client.publish("a/x", b"3", 1)
    with device(server, "own") as own, device(server, "member") as member:
        return [list(iter(lambda client=client: client.receive().payload, b"3")) for client in (own, member)]


class Protocols(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(AllListeners(["geminga.orphanSweepIntervalSeconds=1",
                                                         "forceDeleteNamespaceAllowed=true"]))
        cls.kafka = {"bootstrap.servers": f"127.0.0.1:{cls.server.kafka_port}"}

    def test_a_subscription_goes_on_where_it_was_with_policies_and_schemas(self):
        server, retention = self.server, {"retentionTimeInMinutes": 77, "retentionSizeInMB": 5}
        backlog_make(server, "orders")
        server.ask("POST", f"{TOPICS}/orders/retention", retention)
        for record in First, Second:
            server.ask("POST", "schemas/public/default/orders/schema",
                       {"type": "AVRO", "schema": AvroSchema(record).schema_info().schema()})
            if record is First:
                server.ask("DELETE", "schemas/public/default/orders/schema")
        schema = server.ask("GET", "schemas/public/default/orders/schema")
        self.assertEqual(schema["version"], 2)
        server.ask("DELETE", f"{TOPICS}/orders")
        self.assertNotIn("persistent://public/default/orders", server.ask("GET", TOPICS))
        self.assertIn("persistent://public/default/orders\n", deleted(server))
        await_sweeps(server)
        server.restart()
        self.assertIn("orders: restored", deleted(server, "orders"))
        self.assertEqual(server.ask("GET", f"{TOPICS}/orders/retention"), retention)
        self.assertEqual(server.ask("GET", "schemas/public/default/orders/schema") | {"timestamp": 0},
                         schema | {"timestamp": 0})
        self.assertEqual(backlog_of(server, "orders"), ["2", "4"])
        self.assertIn("no such deleted topic", deleted(server, "orders", status=1))

    def test_a_successor_is_not_overwritten_and_another_name_outlasts_the_sweeps(self):
        server = self.server
        backlog_make(server, "taken")
        server.ask("DELETE", f"{TOPICS}/taken")
        publish(server, "taken", ["successor"])
        self.assertIn("never overwritten", deleted(server, "taken", status=1))
        server.ask("DELETE", f"{TOPICS}/taken")
        self.assertIn("add --id", deleted(server, "taken", status=1))
        first = min(rows_of(server, "taken"), key=lambda row: row["deletedMs"])
        deleted(server, "taken", "--id", first["id"], "--as", "former")
        deleted(server, "taken")
        await_sweeps(server)
        server.ask("PUT", f"{TOPICS}/former/unload")
        with metadata_of(server) as meta:  # reports of damage take the topic from there
            self.assertIn(b"persistent/former", meta.get(ledger_of(server, "former"))[0])
        self.assertEqual(backlog_of(server, "former"), ["2", "4"])
        self.assertEqual(texts_of(server, "taken", 1), ["successor"])

    def test_the_ledgers_of_a_renamed_topic_are_collected_once_no_record_has_them(self):
        server, records = self.server, "/managed-ledgers/public/default/persistent"
        backlog_make(server, "name0")
        ledger = ledger_of(server, "name0")
        for former, name in ("name0", "name1"), ("name1", "name2"):
            server.ask("DELETE", f"{TOPICS}/{former}")
            deleted(server, former, "--as", name)
        await_sweeps(server)
        self.assertEqual(backlog_of(server, "name2"), ["2", "4"])
        server.ask("PUT", f"{TOPICS}/name2/unload")
        with metadata_of(server) as meta:
            meta.delete(f"{records}/name2", recursive=True)  # as if the broker had died before deleting the ledger
            wait_until("the orphan is deleted", lambda: not meta.exists(ledger))

    def test_a_restore_under_another_name_that_never_commits_costs_no_ledger(self):
        server = self.server
        backlog_make(server, "stayed")
        server.ask("DELETE", f"{TOPICS}/stayed")
        row, = rows_of(server, "stayed")
        with metadata_of(server) as meta:
            path, = (f"{KEPT}/{name}" for name in meta.get_children(KEPT) if f".{int(row['id'], 16):x}." in name)
            record = meta.get(path)[0]
            deleted(server, "stayed", "--as", "unreached")
            meta.create(path, record)  # undoes the commit, but not the changes to the ledgers
            meta.delete("/managed-ledgers/public/default/persistent/unreached", recursive=True)
        await_sweeps(server)
        deleted(server, "stayed")
        await_sweeps(server)
        self.assertEqual(backlog_of(server, "stayed"), ["2", "4"])

    def test_an_interrupted_restore_is_completed_but_not_for_a_successor(self):
        server = self.server
        publish(server, "resumed", ["0"])
        server.ask("DELETE", f"{TOPICS}/resumed")
        row, = rows_of(server, "resumed")
        with metadata_of(server) as meta:
            path, = (f"{KEPT}/{name}" for name in meta.get_children(KEPT) if f".{int(row['id'], 16):x}." in name)
            record = {key: value for key, value in json.loads(meta.get(path)[0]).items()
                      if key not in ("log", "cursors")}
            record["returnedAs"] = base64.b64encode(row["topic"].encode()).decode()
            deleted(server, "resumed")
            meta.create(path, json.dumps(record).encode())  # as if the broker had died before its last step
            self.assertIn("resumed: restored", deleted(server, "resumed"))
            meta.create(path, json.dumps(record).encode())
        server.ask("DELETE", f"{TOPICS}/resumed")
        self.assertIn("deleted again", deleted(server, "resumed", "--id", row["id"], status=1))
        publish(server, "resumed", ["successor"])
        self.assertIn("deleted again", deleted(server, "resumed", "--id", row["id"], status=1))
        deleted(server, "resumed", "--purge")
        self.assertEqual(texts_of(server, "resumed", 1), ["successor"])

    def schemas_put(self, topic, count):
        self.server.ask("PUT", f"{TOPICS}/{topic}/schemaCompatibilityStrategy", "ALWAYS_COMPATIBLE")
        for number in range(count):
            self.server.ask("POST", f"schemas/public/default/{topic}/schema", {"type": "AVRO", "schema": json.dumps(
                {"type": "record", "name": f"R{number}", "fields": []})})

    def test_no_client_can_create_a_name_that_has_got_the_former_schemas(self):
        server = self.server
        for topic, own, other in ("raced", "", "/partitions"), ("raced-parted", "/partitions", ""):
            with self.subTest(topic), metadata_of(server) as meta, concurrent.futures.ThreadPoolExecutor() as pool:
                server.ask("PUT", f"{TOPICS}/{topic}{own}", 1 if own else None)
                backlog_make(server, topic)
                self.schemas_put(topic, 30)  # they return one by one
                server.ask("DELETE", f"{TOPICS}/{topic}{own}")
                row, = rows_of(server, topic)
                has_schema = threading.Event()
                meta.exists(f"/schemas/public/default/{topic}", lambda _, event=has_schema: event.set())
                restore = pool.submit(server.ask, "POST", f"deletedTopics/public/default/{row['id']}")
                self.assertTrue(has_schema.wait(START_TIMEOUT_S))
                for kind in own, other:
                    with self.assertRaises(urllib.error.HTTPError) as refusal:
                        server.ask("PUT", f"{TOPICS}/{topic}{kind}", 1 if kind else None)
                    refusal.exception.close()
                restore.result()
                self.assertEqual(backlog_of(server, topic), ["2", "4"])

    def test_a_restore_that_another_one_overtakes_leaves_it_the_partitioned_topic(self):
        server = self.server
        for topic in (f"overtaken{number}" for number in range(3)):
            server.ask("PUT", f"{TOPICS}/{topic}/partitions", 20)  # a request reads their records one by one
            backlog_make(server, f"{topic}-partition-0")
            server.ask("DELETE", f"{TOPICS}/{topic}/partitions")
            row, = rows_of(server, topic)

            def restore(_, row=row):
                try:
                    server.ask("POST", f"deletedTopics/public/default/{row['id']}")
                except urllib.error.HTTPError as refusal:
                    refusal.close()

            with concurrent.futures.ThreadPoolExecutor(16) as pool:
                list(pool.map(restore, range(32)))
            self.assertIn(f"persistent://public/default/{topic}", server.ask("GET", f"{TOPICS}/partitioned"))
            self.assertEqual(backlog_of(server, f"{topic}-partition-0"), ["2", "4"])

    def test_a_restore_that_is_refused_for_other_schemas_leaves_the_name_free(self):
        server = self.server
        for topic, kind in ("typed", ""), ("typed-parted", "/partitions"):
            server.ask("PUT", f"{TOPICS}/{topic}{kind}", 1 if kind else None)
            backlog_make(server, topic)
            self.schemas_put(topic, 1)
            server.ask("DELETE", f"{TOPICS}/{topic}{kind}")
            server.ask("POST", f"schemas/public/default/{topic}/schema", {"type": "STRING", "schema": ""})
            self.assertIn("other schemas", deleted(server, topic, status=1))
            server.ask("PUT", f"{TOPICS}/{topic}")

    def test_the_limit_of_a_namespace_holds(self):
        server, space = self.server, "persistent/public/tight"
        server.ask("PUT", "namespaces/public/tight")
        server.ask("PUT", f"{space}/pair/partitions", 2)
        backlog_make(server, "public/tight/pair")
        server.ask("DELETE", f"{space}/pair/partitions")
        server.ask("PUT", f"{space}/other")
        server.ask("POST", "namespaces/public/tight/maxTopicsPerNamespace", 2)
        self.assertIn("maxTopicsPerNamespace", deleted(server, "public/tight/pair", status=1))
        self.assertEqual(server.ask("GET", f"{space}/partitioned"), [])
        server.ask("DELETE", f"{space}/other")
        deleted(server, "public/tight/pair")

    def kafka_fill(self, topic):
        """Partition 0 gets five records, of which the group `g` commits three. Partition 1 stays empty."""
        producer = Producer(self.kafka)
        for number in range(5):
            producer.produce(topic, str(number), partition=0)
        self.assertEqual(producer.flush(START_TIMEOUT_S), 0)
        with contextlib.closing(Consumer(self.kafka | {"group.id": "g"})) as consumer:
            consumer.commit(offsets=[TopicPartition(topic, 0, 3)], asynchronous=False)
        stats = f"{TOPICS}/{topic}-partition-0/stats"
        wait_until("the group has its mirror", lambda: "kafka.g" in self.server.ask("GET", stats)["subscriptions"])

    def kafka_next(self, topic):
        with contextlib.closing(Consumer(self.kafka | {"group.id": "g", "enable.auto.commit": False})) as consumer:
            consumer.assign([TopicPartition(topic, 0)])
            record = consumer.poll(START_TIMEOUT_S)
            return record.offset(), record.value()

    def test_a_group_of_kafka_goes_on_where_it_was_also_under_another_name(self):
        client = admin.AdminClient(self.kafka)

        def id_of(topic):
            return str(client.describe_topics(TopicCollection([topic]))[topic].result().topic_id)

        client.create_topics([admin.NewTopic("log", 2, config={"retention.ms": "7777777"})])["log"].result()
        self.kafka_fill("log")
        first_id = id_of("log")
        for name in "log", "renamed":
            client.delete_topics(["log"])["log"].result()
            deleted(self.server, "log", "--as", name)
            self.assertEqual(self.kafka_next(name), (3, b"3"))
            self.assertEqual(id_of(name) == first_id, name == "log")
            resource = admin.ConfigResource("topic", name)
            self.assertEqual(client.describe_configs([resource])[resource].result()["retention.ms"].value, "7777777")

    def test_a_group_of_kafka_returns_with_a_reset_that_its_mirror_has_missed(self):
        server, client = self.server, admin.AdminClient(self.kafka)
        client.create_topics([admin.NewTopic("rewound", 1)])["rewound"].result()
        self.kafka_fill("rewound")
        server.ask("DELETE", f"{TOPICS}/rewound/partitions?force=true")
        with metadata_of(server) as meta:
            for path in (f"{KEPT}/{name}" for name in meta.get_children(KEPT)):
                kept = json.loads(meta.get(path)[0])
                if kept["name"].endswith("/rewound-partition-0"):
                    self.assertEqual(kept["groups"], {"kafka.g": 3})
                    meta.set(path, json.dumps(kept | {"groups": {"kafka.g": 4}}).encode())
                    break
            else:
                self.fail("the topic is not kept")
        deleted(server, "rewound", "--as", "rewound2")
        self.assertEqual(self.kafka_next("rewound2"), (3, b"3"))

    def test_groups_of_kafka_return_to_their_own_namespaces_and_ignore_a_successor(self):
        server = self.server
        server.ask("PUT", "namespaces/public/far")

        def fill(topic, group, offset):
            path = "persistent/" + (topic if "/" in topic else f"public/default/{topic}")
            server.ask("PUT", f"{path}/partitions", 1)
            producer = Producer(self.kafka)
            for number in range(5):
                producer.produce(topic, str(number))
            self.assertEqual(producer.flush(START_TIMEOUT_S), 0)
            with contextlib.closing(Consumer(self.kafka | {"group.id": group})) as consumer:
                consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)
            wait_until("the mirror", lambda: server.ask("GET", f"{path}-partition-0/stats")["subscriptions"])
            return path

        for topic, group in ("public/far/abroad", "guest"), ("home", "team/app/worker"):
            with self.subTest(group):
                server.ask("DELETE", f"{fill(topic, group, 3)}/partitions?force=true")
                fill(topic, group, 1)
                self.assertNotIn("did not take", deleted(server, topic, "--as", f"{topic}2"))
                with contextlib.closing(Consumer(self.kafka | {"group.id": group})) as consumer:
                    self.assertEqual(consumer.committed([TopicPartition(f"{topic}2", 0)], START_TIMEOUT_S)[0].offset, 3)

    def test_aborted_and_open_transactions_stay_hidden_and_hold_up_no_reader(self):
        client = admin.AdminClient(self.kafka)
        client.create_topics([admin.NewTopic("paid", 1)])["paid"].result()
        producer = Producer(self.kafka | {"transactional.id": "payer"})
        producer.init_transactions(START_TIMEOUT_S)

        def send(topic, value):
            producer.begin_transaction()
            producer.produce(topic, value)
            self.assertEqual(producer.flush(START_TIMEOUT_S), 0)

        send("paid", "committed")
        producer.commit_transaction(START_TIMEOUT_S)
        send("paid", "aborted")
        producer.abort_transaction(START_TIMEOUT_S)
        send("paid", "open")
        client.delete_topics(["paid"])["paid"].result()
        producer.abort_transaction(START_TIMEOUT_S)
        deleted(self.server, "paid", "--as", "repaid")
        send("repaid", "later")
        producer.commit_transaction(START_TIMEOUT_S)
        with contextlib.closing(Consumer(self.kafka | {"group.id": "auditors"})) as consumer:
            consumer.assign([TopicPartition("repaid", 0, OFFSET_BEGINNING)])
            self.assertEqual([consumer.poll(START_TIMEOUT_S).value() for _ in range(2)], [b"committed", b"later"])

    def test_the_namespace_that_exceeds_the_budget_of_records_gives_way_alone(self):
        server = self.server
        publish(server, "oldest", ["0"])
        server.ask("DELETE", f"{TOPICS}/oldest")
        now_ms = time.time_ns() // 10 ** 6
        # Time, id, path, namespace, bytes of the log, bytes of the record, and content. The latest has no messages.
        names = [f"{KEPT}/{now_ms + number:x}.{number}.0.1.0.{50 << 20:x}.{content}"
                 for number, content in enumerate("llle")]
        with metadata_of(server) as meta:
            creation = meta.transaction()
            for name in names:
                creation.create(name)
            creation.commit()
            server.ask("POST", f"{TIME_KEY}/86401")  # begins a round
            wait_until("two are purged", lambda: sum(bool(meta.exists(name)) for name in names) <= 2)
            self.assertEqual([name for name in names if meta.exists(name)], names[1:3])
        self.assertIn("oldest: restored", deleted(server, "oldest"))

    def test_a_group_of_rocketmq_goes_on_where_it_was(self):
        with Wire(self.server.rocketmq_ports["public/default"]) as wire:
            wire.create("parcels").ok()
            for number in range(3):
                wire.send("parcels", b"%d" % number).ok()
            wire.commit("carriers", "parcels", 2).ok()
            wire.ask(215, {"topic": "parcels"}).ok()
            deleted(self.server, "parcels")
            wait_until("the topic is known", lambda: wire.committed("carriers", "parcels").code == 0)
            self.assertEqual(wire.committed("carriers", "parcels").number("offset"), 2)
            self.assertEqual([message.body for message in wire.pull("carriers", "parcels", 2).messages()], [b"2"])

    def test_a_session_and_a_shared_subscription_of_mqtt_go_on_where_they_were(self):
        devices_fill(self.server)
        self.server.ask("DELETE", f"{TOPICS}/mqtt/partitions?force=true")
        deleted(self.server, "mqtt")
        self.assertEqual(devices_backlogs(self.server), [[b"0", b"1", b"2"], [b"1", b"2"]])

    def test_a_queue_returns_with_its_backlog_and_arguments_unless_it_is_temporary(self):
        arguments = {"x-max-priority": 5, "x-max-length": 100}
        with pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", self.server.amqp_port)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            for queue, own, count in ("expiring", {"x-expires": 900000}, 1), ("drained", {}, 1), ("jobs", arguments, 4):
                channel.queue_declare(queue, durable=True, arguments=own)
                for number in range(count):
                    channel.basic_publish("", queue, str(number), pika.BasicProperties(priority=number))
                if queue != "expiring":
                    channel.basic_ack(channel.basic_get(queue)[0].delivery_tag)
                channel.queue_delete(queue)
            wait_until("the queue is kept", lambda: rows_of(self.server, "amqp.jobs"))
            deleted(self.server, "amqp.jobs", "--as", "amqp.tasks")
            self.assertEqual(channel.queue_declare("tasks", passive=True).method.message_count, 3)
            channel.queue_declare("tasks", durable=True, arguments=arguments)
            self.assertEqual([channel.basic_get("tasks", True)[2] for _ in range(3)], [b"2", b"1", b"0"])
        self.assertEqual(rows_of(self.server, "amqp.expiring") + rows_of(self.server, "amqp.drained"), [])

    def test_a_queue_returns_only_as_a_queue(self):
        server = self.server
        with pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", server.amqp_port)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare("late", durable=True)
            channel.basic_publish("", "late", "queued")
            channel.queue_delete("late")
            wait_until("the queue is kept", lambda: rows_of(server, "amqp.late"))
            self.assertIn("amqp.NAME", deleted(server, "amqp.late", "--as", "late", status=1))
            deleted(server, "amqp.late")
            self.assertEqual(channel.basic_get("late", True)[2], b"queued")

    def test_the_topics_of_a_deleted_tenant_return_together_and_a_dry_run_tells_the_outcome(self):
        server, tenant = self.server, {"allowedClusters": self.server.ask("GET", "clusters")}
        server.ask("PUT", "tenants/firm", tenant)
        server.ask("PUT", "namespaces/firm/main")
        for topic in "ab":
            backlog_make(server, f"firm/main/{topic}")
        server.ask("DELETE", "namespaces/firm/main?force=true")
        server.ask("DELETE", "tenants/firm")
        self.assertIn("a: would NOT be restored", deleted(server, "firm/main", "--dry-run", status=1))
        self.assertIn("a: would be purged", deleted(server, "firm/main", "--purge", "--dry-run"))
        server.ask("PUT", "tenants/firm", tenant)
        server.ask("PUT", "namespaces/firm/main")
        self.assertIn("a: would be restored", deleted(server, "firm/main", "--as", "firm/main", "--dry-run"))
        self.assertEqual(server.ask("GET", "persistent/firm/main"), [])
        deleted(server, "firm/main", "--as", "firm/main")
        for topic in "ab":
            self.assertEqual(backlog_of(server, f"firm/main/{topic}"), ["2", "4"])
        self.assertIn("restored or purged before", deleted(server, "firm/main", status=1))

    def test_a_queue_returns_with_its_bindings_and_names_those_that_it_lacks(self):
        server, keys = self.server, [f"key{number}" for number in range(20)]
        with pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", server.amqp_port)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare("bound", durable=True)
            for exchange in "stays", "goes":
                channel.exchange_declare(exchange, durable=True)
            for exchange, key in [("stays", key) for key in keys] + [("goes", "lost")]:
                channel.queue_bind("bound", exchange, key)
            channel.queue_bind("bound", "amq.match", arguments={"kind": "a"})
            channel.basic_publish("stays", "key0", "before")

            def delete():
                channel.queue_delete("bound")
                wait_until("the queue is kept", lambda: rows_of(server, "amqp.bound"))

            delete()
            channel.exchange_delete("goes")
            printed = deleted(server, "amqp.bound")
            self.assertEqual(re.findall("binding to (.*) did not return", printed), ["'goes' with the key 'lost'"])
            channel.queue_declare("bound", passive=True)
            for key in keys:
                channel.basic_publish("stays", key, key, mandatory=True)
            for kind in "ba":
                channel.basic_publish("amq.match", "", kind, pika.BasicProperties(headers={"kind": kind}))
            self.assertEqual([channel.basic_get("bound", True)[2].decode() for _ in range(22)], ["before", *keys, "a"])

            channel.basic_publish("", "bound", "backlog")
            delete()
            self.assertEqual(deleted(server, "amqp.bound", "--as", "amqp.copy").count("did not return"), 21)
            channel.queue_declare("copy", passive=True)
            with self.assertRaises(pika.exceptions.UnroutableError):
                channel.basic_publish("stays", "key0", "live", mandatory=True)

    def test_a_compacted_topic_keeps_the_values_that_only_its_compacted_ledger_has(self):
        server = self.server
        with client_of(server) as client:
            producer = client.create_producer("table", batching_enabled=False)
            for text in "old", "new":
                producer.send(text.encode(), partition_key="key")
        server.ask("PUT", f"{TOPICS}/table/compaction")
        wait_until("it is compacted", lambda: server.ask("GET", f"{TOPICS}/table/compaction")["status"] == "SUCCESS")
        server.ask("DELETE", f"{TOPICS}/table")
        await_sweeps(server)
        deleted(server, "table")
        with client_of(server) as client:
            reader = client.create_reader("table", pulsar.MessageId.earliest, is_read_compacted=True)
            self.assertEqual(reader.read_next(START_TIMEOUT_S * 1000).data(), b"new")

    def test_a_namespace_returns_with_its_policies_and_its_topics(self):
        server = self.server
        server.ask("PUT", "namespaces/public/shop")
        server.ask("POST", "namespaces/public/shop/messageTTL", 7777)
        server.ask("PUT", "persistent/public/shop/parted/partitions", 1)
        server.ask("PUT", "persistent/public/shop/empty")
        for topic in "plain", "parted":
            backlog_make(server, f"public/shop/{topic}")
        server.ask("DELETE", "namespaces/public/shop?force=true")
        self.assertEqual(deleted(server, "public/shop").count(": restored"), 2)
        self.assertEqual(server.ask("GET", "namespaces/public/shop/messageTTL"), 7777)
        for topic in "plain", "parted":
            self.assertEqual(backlog_of(server, f"public/shop/{topic}"), ["2", "4"])

    def test_a_topic_with_a_hole_does_not_return(self):
        server = self.server
        publish(server, "holed", ["0"])
        server.ask("PUT", f"{TOPICS}/holed/unload")
        ledger = ledger_of(server, "holed")
        server.ask("DELETE", f"{TOPICS}/holed")
        with metadata_of(server) as meta:
            meta.delete(ledger)  # as a collector without the guard would
        self.assertIn("are gone", deleted(server, "holed", status=1))
        self.assertNotIn("persistent://public/default/holed", server.ask("GET", TOPICS))

    def test_a_purge_and_the_end_of_the_time_delete_the_ledgers(self):
        server, ledgers = self.server, []
        for topic in "purged", "expired":
            publish(server, topic, ["0"])
            ledgers.append(ledger_of(server, topic))
            server.ask("DELETE", f"{TOPICS}/{topic}")
        deleted(server, "--purge", status=2)
        deleted(server, "purged", "--purge", "--dry-run")
        with metadata_of(server) as meta:
            self.assertTrue(all(map(meta.exists, ledgers)))
            deleted(server, "purged", "--purge")
            self.assertEqual([bool(meta.exists(ledger)) for ledger in ledgers], [False, True])
            server.ask("POST", f"{TIME_KEY}/1")
            wait_until("all is purged", lambda: not meta.exists(ledgers[1]) and not meta.get_children(KEPT))
        server.ask("POST", f"{TIME_KEY}/86400")
        wait_until("the time is back", lambda: server.ask(
            "GET", "brokers/configuration/runtime")["geminga.deletedTopicRetentionSeconds"] == "86400")


class LastCommits(unittest.TestCase):
    """The group `g` belongs to public/default, and ends with it."""

    SPACE = "namespaces/public/default?force=true"
    GROUPS = "/admin/partitioned-topics/pulsar/system/persistent/__kafka_groups"
    BALLAST = 150

    def setUp(self):
        self.server = self.enterContext(AllListeners(["forceDeleteNamespaceAllowed=true"]))
        self.kafka = {"bootstrap.servers": f"127.0.0.1:{self.server.kafka_port}", "group.id": "g", "log_level": 0}

    def fill(self, topic):
        self.server.ask("PUT", f"{TOPICS}/{topic}/partitions", 1)
        publish(self.server, topic, map(str, range(5)))

    def commit_and_await_mirror(self, consumer, topic, ballast=()):
        consumer.commit(offsets=[*ballast, TopicPartition(topic, 0, 3)], asynchronous=False)
        stats = f"{TOPICS}/{topic}-partition-0/stats"
        wait_until("the group has its mirror", lambda: "kafka.g" in self.server.ask("GET", stats)["subscriptions"])

    def committed(self, topic):
        with contextlib.closing(Consumer(self.kafka)) as consumer:
            return consumer.committed([TopicPartition(topic, 0)], START_TIMEOUT_S)[0].offset

    def test_a_reset_just_before_the_deletion_returns(self):
        server = self.server
        server.ask("PUT", "namespaces/public/other")
        server.ask("PUT", "persistent/public/other/ballast/partitions", self.BALLAST)
        # Mirrors rest after a round of many moves, so the deletion overtakes the move of the reset.
        ballast = [TopicPartition("public/other/ballast", number, 0) for number in range(self.BALLAST)]
        for topic, offset, paths in (("back", 1, [self.SPACE]), ("ahead", 4, [self.SPACE]),
                                     ("apart", 1, [f"{TOPICS}/apart/partitions?force=true", self.SPACE])):
            with self.subTest(topic):
                self.fill(topic)
                with contextlib.closing(Consumer(self.kafka)) as consumer:
                    self.commit_and_await_mirror(consumer, topic, ballast)
                    consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)
                    for path in paths:
                        server.ask("DELETE", path)
                self.assertNotIn("Check the offset", deleted(server, topic))
                self.assertEqual(self.committed(topic), offset)

    def test_a_silent_coordinator_holds_up_no_deletion_and_the_restore_says_so(self):
        server = self.server
        self.fill("log")
        with contextlib.closing(Consumer(self.kafka)) as consumer:
            self.commit_and_await_mirror(consumer, "log")
        with metadata_of(server) as meta:
            record = meta.get(self.GROUPS)[0]
            meta.set(self.GROUPS, json.dumps(json.loads(record) | {"deleted": True}).encode())
        server.restart(signal.SIGTERM)
        server.ask("DELETE", self.SPACE)
        with metadata_of(server) as meta:
            meta.set(self.GROUPS, record)
        server.ask("PUT", "namespaces/public/default")
        self.assertLess(self.committed("log"), 0)
        self.assertIn("Check the offset 3 of the group kafka.g", deleted(server, "log", "--as", "public/default/log"))
        self.assertEqual(self.committed("log"), 3)


class Objects(test_standby_objects.PairCase):
    def test_objects_and_pages_outlast_sweeps_and_scans_and_go_with_a_purge(self):
        server = self.enterContext(self.server(*KEEPS_ALL, KEEPS_DELETED, "managedLedgerPageLedgers=2"))
        texts = list(map(str, range(7)))
        for text in texts:
            publish(server, "archive", [text])
            offload(server, "archive")
        record = "/managed-ledgers/public/default/persistent/archive"
        with metadata_of(server) as meta:
            wait_until("it has pages", lambda: meta.get(record)[0][:2] == b"GP")
        objects = self.objects()
        server.ask("DELETE", f"{TOPICS}/archive")
        await_sweeps(server)
        await_sweeps(server)
        self.assertIn("a deleted topic that is kept may need it",
                      geminga(server, *test_standby_objects.SCAN, "--all", status=None))
        self.assertLessEqual(set(objects), set(self.objects()))
        self.assertIn("may still have these objects",
                      geminga(server, "restore", "topics", "--from", f"file://{self.store}", status=1))
        self.assertIn("former name", deleted(server, "archive", "--as", "other", status=1))
        claim_leave(server, "archive")
        server.ask("DELETE", f"{TOPICS}/archive?force=true")
        claim_leave(server, "archive")
        await_sweeps(server)
        deleted(server, "archive")
        self.assertEqual(texts_of(server, "archive", len(texts)), texts)
        server.ask("DELETE", f"{TOPICS}/archive?force=true")
        deleted(server, "archive", "--purge")
        wait_until("the objects are deleted", lambda: not set(objects) & set(self.objects()))

    def test_a_promoted_standby_brings_back_what_the_primary_has_deleted(self):
        east, west = self.pair(KEEPS_DELETED)
        backlog_make(east, "orders")
        offload(east, "orders")
        east.ask("DELETE", f"{TOPICS}/orders")
        test_standby_objects.await_cut(west)
        self.switch(east, west)
        await_sweeps(west)
        deleted(west, "orders")
        self.assertEqual(backlog_of(west, "orders"), ["2", "4"])

    def test_a_standby_that_is_promoted_by_force_does_so_too_and_spares_what_has_returned(self):
        east, west = self.pair(KEEPS_DELETED)
        for topic in "kept", "returned":
            backlog_make(east, topic)
            offload(east, topic)
            publish(east, topic, ["5"])
            east.ask("DELETE", f"{TOPICS}/{topic}")
        backlog_make(east, "named")
        publish(east, "named", ["5"])
        east.ask("DELETE", f"{TOPICS}/named")
        test_standby_objects.await_cut(west)
        deleted(east, "returned")
        deleted(east, "named", "--as", "renamed")
        test_standby_objects.await_cut(west)
        east.end(signal.SIGKILL)
        self.addCleanup(east.start)
        test_standby_objects.order(west, "promote")
        test_standby_objects.await_serving(west)
        await_sweeps(west)
        self.assertIn("no such deleted topic", deleted(west, "returned", "--purge", status=1))
        deleted(west, "kept")
        for topic in "kept", "returned", "renamed":
            self.assertEqual(backlog_of(west, topic), ["2", "4", "5"])


class Backups(unittest.TestCase):
    def test_a_restored_cluster_has_the_topics_that_have_returned_and_no_kept_ones(self):
        original = self.enterContext(KafkaStandalone([], "east"))
        copy = KafkaStandalone(["geminga.restoreDiskUsagePercent=100"], "east")
        place = Path(self.enterContext(tempfile.TemporaryDirectory()))
        key = Path(original.folder.name, "key")
        key.write_text("k" * 64)
        for topic in "kept", "named":
            backlog_make(original, topic)
            original.ask("DELETE", f"{TOPICS}/{topic}")
        geminga(original, "backup", "--to", place, "--key-file", key)
        deleted(original, "named", "--as", "renamed")
        geminga(original, "backup", "--to", place, "--key-file", key)
        subprocess.run([program(), "restore", "--from", place, "--key-file", key, "--data-dir",
                        f"{copy.folder.name}/data"], capture_output=True, timeout=START_TIMEOUT_S, check=True)
        self.enterContext(copy)
        geminga(copy, "restore", "status", "--wait")
        self.assertEqual(copy.ask("GET", "deletedTopics"), [])
        self.assertEqual(backlog_of(copy, "renamed"), ["2", "4"])


class Regions(unittest.TestCase):
    def test_a_topic_of_a_replicated_namespace_returns_only_into_a_local_one(self):
        east, west = (self.enterContext(KafkaStandalone([], name)) for name in ("east", "west"))
        backlog_make(east, "orders")
        east.ask("DELETE", f"{TOPICS}/orders")
        east.ask("PUT", "namespaces/public/local")
        introduce([east, west])
        replicate([east, west])
        self.assertIn("is replicated", deleted(east, "orders", status=1))
        deleted(east, "orders", "--as", "public/local/orders")
        self.assertEqual(backlog_of(east, "public/local/orders"), ["2", "4"])


class Tenants(unittest.TestCase):
    def setUp(self):
        self.server = server = teams.Teams(["forceDeleteNamespaceAllowed=true"])
        self.addCleanup(server.folder.cleanup)
        server.start()
        self.addCleanup(server.end, signal.SIGTERM)
        server.http = f"http://127.0.0.1:{server.http_port}"
        server.found_tenants()
        self.fill_and_delete("secret")

    def fill_and_delete(self, topic):
        self.server.call("PUT", f"/admin/v2/persistent/red/space/{topic}")
        self.server.call("POST", f"/topics/persistent/red/space/{topic}", {"messages": [{"payload": "0"}]})
        self.server.call("DELETE", f"/admin/v2/persistent/red/space/{topic}?force=true")

    def ask(self, role, method, path):
        status, text = teams.request(self.server.http_port, method, f"/admin/v2/deletedTopics{path}", None, role)
        return json.loads(text) if status == 200 else status

    def test_a_deny_holds_for_an_administrator(self):
        row, = self.ask("red-admin", "GET", "/red/space")
        path = f"/red/space/{row['id']}"
        for operation, topic in ("create", "closed"), ("delete", "secret"), ("read", "secret"):
            geminga(self.server, "users", "add-rule", "red-admin", "kafka", "deny", operation, f"topic:{topic}",
                    "--namespace", "red/space", "--token", teams.token({"sub": "root"}))
            request = {"create": ("POST", f"{path}?as=red/space/closed"), "delete": ("DELETE", path),
                       "read": ("POST", f"{path}?as=red/space/open")}[operation]
            with self.subTest(operation):
                self.assertEqual(self.ask("red-admin", *request), 403)

    def test_the_limits_of_a_tenant_hold(self):
        server = self.server
        row, = self.ask("red-admin", "GET", "/red/space")
        server.call("POST", "/admin/v2/tenants/red/limits", {"topics": 1, "storedBytes": 1 << 30})
        wait_until("the limits hold", lambda: teams.request(
            server.http_port, "PUT", f"/admin/v2/persistent/red/space/t{time.monotonic_ns()}", None, "root")[0] == 412)
        self.assertEqual(self.ask("red-admin", "POST", f"/red/space/{row['id']}"), 412)
        server.call("POST", "/admin/v2/tenants/red/limits", {"topics": 1000, "storedBytes": 1 << 30})
        wait_until("it has room", lambda: self.ask("red-admin", "POST", f"/red/space/{row['id']}") != 412)
        server.call("DELETE", "/admin/v2/persistent/red/space/secret?force=true")
        self.assertEqual(self.ask("red-admin", "GET", "/red/space"), [])

    def test_only_those_who_managed_the_namespace_get_at_its_deleted_topics(self):
        server, ask = self.server, self.ask
        row, = ask("red-admin", "GET", "/red/space")
        path = f"/red/space/{row['id']}"
        self.assertIn(ask("red-admin", "GET", ""), (401, 403))
        self.assertEqual(ask("red-admin", "POST", f"{path}?as=blue/space/secret"), 403)
        self.assertEqual(ask("blue-admin", "POST", f"/blue/space/{row['id']}"), 404)
        for role in "red-consume", "blue-admin":
            for method, target in ("GET", "/red/space"), ("POST", path), ("DELETE", path):
                self.assertIn(ask(role, method, target), (401, 403))

        server.call("DELETE", "/admin/v2/namespaces/red/space?force=true")
        self.assertEqual(ask("red-admin", "GET", "/red/space"), [row])
        server.call("DELETE", "/admin/v2/tenants/red")
        server.call("PUT", "/admin/v2/tenants/red", {"adminRoles": ["heir"], "allowedClusters": ["standalone"]})
        for _ in "without the namespace", "with it":
            self.assertEqual([ask("heir", "GET", "/red/space"), ask("heir", "POST", f"{path}?as=red/space/t"),
                              ask("heir", "DELETE", path), ask("root", "POST", path)], [[], 404, 404, 409])
            teams.request(server.http_port, "PUT", "/admin/v2/namespaces/red/space", None, "heir")
        self.assertEqual(ask("root", "POST", f"{path}?as=blue/space/t")["topic"], "persistent://blue/space/t")


if __name__ == "__main__":
    unittest.main()
