"""`geminga restore topics` from a backup into the running server that has written it."""

import concurrent.futures
import contextlib
import http.server
import itertools
import math
import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import unittest
import urllib.error
import urllib.parse
from unittest import mock

import confluent_kafka
import pulsar
from confluent_kafka import ConsumerGroupTopicPartitions, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from kazoo.exceptions import NoNodeError
from pulsar.schema import JsonSchema

from tests.interop.restore_drill import (PATIENCE_S, SMALL_LEDGERS, SPACE, Order, Place, Server, amqp_channel,
                                         kafka_settings, pulsar_client, restored_standalone)
from tests.interop.rocketmq.test_rocketmq_groups import commit, stored
from tests.interop.storage import test_deleted_topics
from tests.interop.storage.test_copies import metadata_of
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import EXACT_LEDGERS, program, wait_until

PATIENCE_MS = PATIENCE_S * 1000


class FolderHandler(http.server.BaseHTTPRequestHandler):
    """Serves the folder of the backups by S3's protocol. Counts the bytes, and lets a test change those of packs."""

    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def log_message(self, *_):
        pass

    def listing(self, query):
        folder = self.server.folder
        keys = sorted(str(path.relative_to(folder)) for path in folder.glob("*/*/[!.]*"))
        rows = "".join(
            f"<Contents><Key>{key}</Key><Size>{(folder / key).stat().st_size}</Size>"
            "<LastModified>2027-01-01T00:00:00.000Z</LastModified></Contents>"
            for key in keys if key.startswith(query.get("prefix", [""])[0]))
        return f"<ListBucketResult><IsTruncated>false</IsTruncated>{rows}</ListBucketResult>"

    def carry_out(self, key, query, body):
        path = self.server.folder / key
        if not key:
            return 200, {}, self.listing(query).encode()
        if self.command == "PUT":
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(body)
        if self.command == "DELETE":
            path.unlink(missing_ok=True)
        if self.command != "GET":
            return 200, {}, b""
        if not path.exists():
            return 404, {}, b"<Error><Code>NoSuchKey</Code></Error>"
        data = path.read_bytes()
        low, high = map(int, re.findall(r"\d+", self.headers["Range"]))
        part = data[low:high + 1]
        fields = {"Content-Range": f"bytes {low}-{low + len(part) - 1}/{len(data)}"}
        return 206, fields, self.server.on_piece(part) if key.startswith("packs/") else part

    def respond(self):
        url = urllib.parse.urlsplit(self.path)
        status, fields, data = self.carry_out(url.path.partition("/bucket")[2].lstrip("/"),
                                              urllib.parse.parse_qs(url.query),
                                              self.rfile.read(int(self.headers.get("Content-Length", 0))))
        self.server.sent += len(data)
        self.send_response(status)
        for name, value in {**fields, "Content-Length": len(data)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_PUT = do_DELETE = respond


class RestoreTopics(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(mock.patch.dict(os.environ, AWS_ACCESS_KEY_ID="made-up", AWS_SECRET_ACCESS_KEY="made-up",
                                              AWS_EC2_METADATA_DISABLED="true"))
        cls.place = Place(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.bucket = cls.enterClassContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), FolderHandler))
        cls.bucket.folder, cls.bucket.sent = cls.place.folder, 0
        threading.Thread(target=cls.bucket.serve_forever, args=(0.02,), daemon=True).start()
        cls.addClassCleanup(cls.bucket.shutdown)
        cls.url = f"s3://bucket?endpoint=http://127.0.0.1:{cls.bucket.server_port}&region=us-east-1"
        cls.server = cls.enterClassContext(Server([
            *cls.place.config, *SMALL_LEDGERS, EXACT_LEDGERS, "geminga.mqttShards=1", "kafkaTxnLogTopicNumPartitions=1",
            "geminga.orphanSweepIntervalSeconds=1", "forceDeleteNamespaceAllowed=true", "managedLedgerPageLedgers=2",
            "managedLedgerOffloadDriver=filesystem", "retentionCheckIntervalInSeconds=1",
            f"fileSystemURI={cls.enterClassContext(tempfile.TemporaryDirectory())}"]))

    def setUp(self):
        self.bucket.on_piece = lambda piece: piece
        self.client = self.enterContext(pulsar_client(self.server))

    def words(self, *words):
        return ["restore", "topics", "--from", self.url, "--key-file", str(self.place.key), *words]

    def restore(self, *words, status=0):
        done = self.server.run(*self.words(*words), check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def back_up(self):
        self.server.run("backup")

    def await_mirror(self, topic, mirror):
        """A mirror's first offset goes into its record at once. Most later ones are stored once a minute."""
        path = f"/managed-ledgers/public/default/persistent/{topic}/{mirror}"
        with metadata_of(self.server) as meta:
            wait_until("the mirror is stored", lambda: meta.exists(path) and b"mirrorIsIdle" in meta.get(path)[0])

    def fill(self, topic, count, size=0):
        self.client.subscribe(topic, "s").close()
        producer = self.client.create_producer(topic, batching_enabled=False, block_if_queue_full=True)
        for number in range(count):
            producer.send_async(b"%d " % number + os.urandom(size), lambda *_: None)
        producer.flush()
        producer.close()

    def expect(self, topic, numbers):
        with contextlib.closing(self.client.subscribe(topic, "s")) as consumer:
            found = [int(consumer.receive(PATIENCE_MS).data().split()[0]) for _ in numbers]
        self.assertEqual(sorted(found), list(numbers))

    def expect_unserved(self, topic, server=None):
        with self.assertRaises(urllib.error.HTTPError) as refusal:
            (server or self.server).ask("GET", f"{SPACE}/{topic}/internalStats")
        self.assertIn("being restored", refusal.exception.read().decode())
        refusal.exception.close()

    def kafka_topic(self, name, partitions=1, **config):
        admin = AdminClient(kafka_settings(self.server))
        admin.create_topics([NewTopic(name, partitions, config=config)])[name].result(PATIENCE_S)
        return lambda: admin.delete_topics([name])[name].result(PATIENCE_S)

    def kafka_consumer(self, group):
        return self.enterContext(contextlib.closing(confluent_kafka.Consumer(kafka_settings(
            self.server, **{"group.id": group, "enable.auto.commit": False, "auto.offset.reset": "error"}))))

    def kafka_send(self, topic, values, producer=None, key=lambda _: None):
        producer = confluent_kafka.Producer(kafka_settings(self.server)) if producer is None else producer
        for value in values:
            producer.produce(topic, value, key(value), partition=0)
        self.assertEqual(producer.flush(PATIENCE_S), 0)

    def kafka_read(self, group, topic, offset):
        """Sends one more record, and returns values and offsets up to it."""
        self.kafka_send(topic, [b"new"], key=bytes)
        consumer, found = self.kafka_consumer(group), {}
        consumer.assign([TopicPartition(topic, 0, offset)])
        while b"new" not in found:
            got = consumer.poll(PATIENCE_S)
            self.assertTrue(got is not None and not got.error(), f"{got and got.error()} after {found}")
            found[got.value()] = got.offset()
        return found

    def test_a_subscription_goes_on_with_its_gaps_and_schema_and_policies(self):
        schema = JsonSchema(Order)
        consumer = self.client.subscribe("orders", "s", schema=schema, consumer_type=pulsar.ConsumerType.Shared)
        producer = self.client.create_producer("orders", schema=schema)
        for number in range(120):
            producer.send(Order(number=number))
        for number in range(120):
            message = consumer.receive(PATIENCE_MS)
            if number < 60 or number % 3 == 0:
                consumer.acknowledge(message)
        producer.close()
        retention = {"retentionTimeInMinutes": 77, "retentionSizeInMB": -1}
        self.server.ask("POST", f"{SPACE}/orders/retention", retention)
        consumer.close()
        self.server.ask("PUT", f"{SPACE}/orders/unload")
        consumer = self.client.subscribe("orders", "s", schema=schema)
        consumer.acknowledge(consumer.receive(PATIENCE_MS))
        wait_until("the cursor's ledger has this state", lambda: self.server.ask(
            "GET", f"{SPACE}/orders/internalStats")["cursors"]["s"]["cursorLedger"] >= 0)
        self.back_up()
        consumer.close()
        self.assertIn("exists, and is left alone", self.restore("orders", status=1))
        self.server.ask("DELETE", f"{SPACE}/orders")
        self.assertIn("to be restored", self.restore("orders", "--dry-run"))
        self.assertNotIn("persistent://public/default/orders", self.server.ask("GET", SPACE))
        self.restore("orders")
        self.assertIn("was restored before", self.restore("orders"))
        self.restore("orders", "--as", "orders2")
        for topic in "orders", "orders2":
            self.assertEqual(self.server.ask("GET", f"schemas/public/default/{topic}/schema")["type"], "JSON")
            self.assertEqual(self.server.ask("GET", f"{SPACE}/{topic}/retention"), retention)
            self.client.create_producer(topic, schema=schema).send(Order(number=-1))
            consumer = self.client.subscribe(topic, "s", schema=schema)
            wanted = [number for number in range(62, 120) if number % 3] + [-1]
            self.assertEqual([consumer.receive(PATIENCE_MS).value().number for _ in wanted], wanted)

    def test_a_kafka_group_goes_on_and_no_offset_is_used_again(self):
        delete = self.kafka_topic("clicks", 2, **{"retention.ms": "777000000"})
        self.kafka_send("clicks", [b"%d" % number for number in range(100)])
        self.kafka_consumer("g").commit(offsets=[TopicPartition("clicks", 0, 37)], asynchronous=False)
        self.await_mirror("clicks-partition-0", "kafka.g")
        self.back_up()
        self.kafka_send("clicks", [b"lost"] * 10)
        self.kafka_consumer("g").commit(offsets=[TopicPartition("clicks", 0, 105)], asynchronous=False)
        delete()
        self.restore("clicks")
        self.assertIn("777000000", str(self.server.ask("GET", "/admin/v3/kafka/public/default/configs?topic=clicks")))
        found = self.kafka_read("g", "clicks", confluent_kafka.OFFSET_STORED)
        self.assertGreater(found.pop(b"new"), 110)
        self.assertEqual(found, {b"%d" % number: number for number in range(37, 100)})
        consumer = self.kafka_consumer("g")
        consumer.commit(offsets=[TopicPartition("clicks", 0, 50)], asynchronous=False)
        self.assertEqual(consumer.committed([TopicPartition("clicks", 0)], PATIENCE_S)[0].offset, 50)

    def test_a_group_returns_with_its_commit_and_not_with_the_stored_mirror(self):
        self.kafka_topic("moves")
        self.kafka_send("moves", [b"%d" % number for number in range(10)])
        commits = {"back": (9, 2), "forth": (1, 6), "erased": (9, 9)}
        consumers = {group: self.kafka_consumer(group) for group in commits}
        for group, (first, _) in commits.items():
            consumers[group].commit(offsets=[TopicPartition("moves", 0, first)], asynchronous=False)
            self.await_mirror("moves-partition-0", f"kafka.{group}")
        for group, (_, last) in commits.items():
            consumers[group].commit(offsets=[TopicPartition("moves", 0, last)], asynchronous=False)
        admin = AdminClient(kafka_settings(self.server))
        admin.delete_consumer_groups(["erased"])["erased"].result(PATIENCE_S)
        self.back_up()
        self.restore("moves", "--as", "moves2")
        self.assertEqual({group: consumer.committed([TopicPartition("moves2", 0)], PATIENCE_S)[0].offset
                          for group, consumer in consumers.items()},
                         {"back": 2, "forth": 6, "erased": confluent_kafka.OFFSET_INVALID})
        path = f"{SPACE}/moves2-partition-0/stats"
        wait_until("the mirror has the position of the commit",
                   lambda: self.server.ask("GET", path)["subscriptions"]["kafka.back"]["msgBacklog"])

    def test_a_group_of_another_namespace_goes_on(self):
        topic, path = "public/far/prices", "persistent/public/far/prices"
        self.server.ask("PUT", "namespaces/public/far")
        self.server.ask("PUT", f"{path}/partitions", 1)
        self.kafka_send(topic, [b"%d" % number for number in range(5)])
        consumer = self.kafka_consumer("guest")
        consumer.commit(offsets=[TopicPartition(topic, 0, 3)], asynchronous=False)
        mirror = "/managed-ledgers/public/far/persistent/prices-partition-0/kafka.public%2Fdefault%2Fguest"
        with metadata_of(self.server) as meta:
            wait_until("the mirror is stored", lambda: meta.exists(mirror) and b"mirrorIsIdle" in meta.get(mirror)[0])
        self.back_up()
        self.restore(topic, "--as", f"{topic}2")
        self.assertEqual(consumer.committed([TopicPartition(f"{topic}2", 0)], PATIENCE_S)[0].offset, 3)
        self.server.ask("DELETE", f"{path}2/partitions?force=true")
        self.server.run("restore", "topics", "--deleted", f"{topic}2")
        self.assertNotIn("guest", self.server.run("admin", "kafka", "list-groups", "--namespace", "public/far").stdout)
        self.assertEqual(consumer.committed([TopicPartition(f"{topic}2", 0)], PATIENCE_S)[0].offset, 3)

    def test_a_restored_group_is_listed_and_stays_deleted(self):
        delete, admin = self.kafka_topic("views"), AdminClient(kafka_settings(self.server))
        self.kafka_topic("likes")
        self.kafka_send("views", [b"view"] * 10)
        consumer = self.kafka_consumer("gone")
        consumer.commit(offsets=[TopicPartition("views", 0, 7), TopicPartition("likes", 0, 0)], asynchronous=False)
        self.await_mirror("views-partition-0", "kafka.gone")
        self.back_up()
        delete()
        self.restore("views")
        (listing,) = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions("gone")]).values()
        self.assertEqual({each.topic: each.offset for each in listing.result(PATIENCE_S).topic_partitions},
                         {"views": 7, "likes": 0})
        admin.delete_consumer_groups(["gone"])["gone"].result(PATIENCE_S)
        wait_until("the offset is gone",
                   lambda: consumer.committed([TopicPartition("views", 0)], PATIENCE_S)[0].offset < 0)

    def test_a_group_that_has_members_during_the_restore_goes_on_and_stays_deleted(self):
        self.kafka_topic("busy")
        self.kafka_send("busy", [b"%d" % number for number in range(10)])
        consumer = self.kafka_consumer("members")
        consumer.commit(offsets=[TopicPartition("busy", 0, 7)], asynchronous=False)
        self.await_mirror("busy-partition-0", "kafka.members")
        self.back_up()
        consumer.subscribe(["busy"])
        self.assertEqual(consumer.poll(PATIENCE_S).value(), b"7")
        self.restore("busy", "--as", "busy2")
        self.assertEqual(consumer.committed([TopicPartition("busy2", 0)], PATIENCE_S)[0].offset, 7)
        consumer.close()
        admin, later = AdminClient(kafka_settings(self.server)), self.kafka_consumer("members")
        admin.delete_consumer_groups(["members"])["members"].result(PATIENCE_S)
        wait_until("the offset is gone",
                   lambda: later.committed([TopicPartition("busy2", 0)], PATIENCE_S)[0].offset < 0)

    def test_the_limits_of_a_namespace_and_of_a_tenant_hold(self):
        server = self.server
        server.ask("PUT", f"{SPACE}/pair/partitions", 2)
        self.back_up()
        server.ask("PUT", "tenants/small", {"allowedClusters": ["standalone"]})
        server.ask("PUT", "namespaces/small/tight")
        server.ask("PUT", "persistent/small/tight/other")
        server.ask("POST", "namespaces/small/tight/maxTopicsPerNamespace", 2)
        for more in ["--dry-run"], []:
            self.assertIn("maxTopicsPerNamespace", self.restore("pair", "--as", "small/tight/pair", *more, status=1))
        self.assertEqual(server.ask("GET", "persistent/small/tight"), ["persistent://small/tight/other"])
        server.ask("DELETE", "persistent/small/tight/other")
        self.restore("pair", "--as", "small/tight/pair")
        server.ask("DELETE", "namespaces/small/tight/maxTopicsPerNamespace")
        server.ask("POST", "tenants/small/limits", {"topics": 1})
        names = (f"small/tight/t{number}" for number in itertools.count())
        wait_until("the tenant's limit holds", lambda: "(HTTP 412)" in server.run(
            *self.words("pair", "--as", next(names)), check=False).stdout)

    def test_a_restore_does_not_fill_the_bookies(self):
        self.fill("large", 1)
        self.back_up()
        with Server(["geminga.restoreDiskUsagePercent=1"]) as full:
            done = full.run(*self.words("large"), check=False)
        self.assertRegex(done.stdout, "NOT restored.*geminga.restoreDiskUsagePercent")

    def test_open_and_aborted_transactions_stay_hidden(self):
        self.kafka_topic("bank")
        producer = confluent_kafka.Producer(kafka_settings(self.server, **{"transactional.id": "bank"}))
        producer.init_transactions(PATIENCE_S)
        for value, end in ((b"aborted", producer.abort_transaction), (b"committed", producer.commit_transaction),
                           (b"open", lambda _: self.back_up())):
            producer.begin_transaction()
            self.kafka_send("bank", [value], producer)
            end(PATIENCE_S)
        self.restore("bank", "--as", "bank2")
        producer.commit_transaction(PATIENCE_S)
        self.assertEqual(list(self.kafka_read("b", "bank2", 0)), [b"committed", b"new"])
        self.server.ask("PUT", f"{SPACE}/bank2-partition-0/unload")
        self.assertEqual(list(self.kafka_read("b", "bank2", 0)), [b"committed", b"new"])

    def test_a_transaction_whose_commit_had_reached_only_some_topics_returns_whole(self):
        producer = confluent_kafka.Producer(kafka_settings(self.server, **{"transactional.id": "transfer"}))
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        for topic in "debit", "credit":
            self.kafka_topic(topic)
            self.kafka_send(topic, [b"paid"], producer)
        # With this damaged cursor, which no restore copies, the topic does not load and so gets no marker.
        cursor = "/managed-ledgers/public/default/persistent/credit-partition-0/pulsar.repl.far"
        with metadata_of(self.server) as meta, concurrent.futures.ThreadPoolExecutor() as pool:
            meta.create(cursor, b"\xff")
            self.server.ask("PUT", f"{SPACE}/credit-partition-0/unload")
            committing = pool.submit(producer.commit_transaction, PATIENCE_S)
            wait_until("one topic has the marker", lambda: self.server.ask(
                "GET", f"{SPACE}/debit-partition-0/internalStats")["numberOfEntries"] == 2)
            self.back_up()
            meta.delete(cursor)
            committing.result()
        for topic, entries in ("debit", 2), ("credit", 1):
            self.assertIn(f"entries: {entries},", self.restore(topic, "--as", f"{topic}2"))
            self.assertEqual(list(self.kafka_read("t", f"{topic}2", 0)), [b"paid", b"new"])
        self.server.ask("PUT", f"{SPACE}/credit2-partition-0/unload")
        self.assertEqual(list(self.kafka_read("t", "credit2", 0)), [b"paid", b"new"])

    def test_a_compacted_topic_has_the_records_that_only_compaction_has_kept(self):
        self.kafka_topic("table", **{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"})
        producer = confluent_kafka.Producer(kafka_settings(self.server, **{"linger.ms": 0}))
        for number in range(130):
            self.kafka_send("table", [b"%d" % number], producer, key=bytes)
        log = f"{SPACE}/table-partition-0"
        self.server.ask("PUT", f"{log}/compaction")

        def is_replaced():
            self.server.ask("POST", f"{log}/trim")
            return self.server.ask("GET", f"{log}/internalStats")["numberOfEntries"] < 130
        wait_until("the compacted ledger has replaced a part of the log", is_replaced)
        self.back_up()
        self.restore("table", "--as", "table2")
        found = self.kafka_read("t", "table2", 0)
        del found[b"new"]
        self.assertEqual(found, {b"%d" % number: number for number in range(130)})

    def test_a_rocketmq_group_goes_on(self):
        with Wire(self.server.rocketmq_ports["public/default"]) as wire:
            self.server.ask("PUT", f"{SPACE}/parcels/partitions", 1)
            for number in range(10):
                wire.send("parcels", b"%d" % number).ok()
            commit(wire, "post", "parcels", 1)
            self.await_mirror("parcels-partition-0", "rocketmq.post")
            commit(wire, "post", "parcels", 4)
            self.assertEqual(stored(wire, "post", "parcels"), 4)
            self.back_up()
            self.server.ask("DELETE", f"{SPACE}/parcels/partitions?force=true")
            self.restore("parcels")
            offset = wire.committed("post", "parcels").ok().number("offset")
            self.assertEqual([message.body for message in wire.pull("post", "parcels", offset).messages()],
                             [b"%d" % number for number in range(4, 10)])
            commit(wire, "post", "parcels", 10)
            self.assertEqual(stored(wire, "post", "parcels"), 10)

    def test_a_data_topic_of_mqtt_needs_another_name_and_devices_get_nothing_again(self):
        test_deleted_topics.devices_fill(self.server)
        self.back_up()
        self.assertRegex(self.restore("mqtt", status=1), "MQTT devices .* --as")  # before a user deletes it in vain
        self.server.ask("DELETE", f"{SPACE}/mqtt/partitions?force=true")
        for more in ["--dry-run"], [], ["--as", "public/default/mqtt"]:
            self.assertRegex(self.restore("mqtt", *more, status=1), "MQTT devices .* --as")
        self.assertIn("entries: 3,", self.restore("mqtt", "--as", "old-mqtt"))
        self.assertEqual(test_deleted_topics.devices_backlogs(self.server), [[b"0", b"1", b"2"], []])

    def test_a_queue_that_is_declared_again_has_its_backlog(self):
        with amqp_channel(self.server) as channel:
            channel.queue_declare("jobs", durable=True)
            for number in range(70):
                channel.basic_publish("", "jobs", b"%d" % number)
            for _ in range(55):
                channel.basic_ack(channel.basic_get("jobs")[0].delivery_tag)
            wait_until("the acknowledgements have arrived", lambda: self.server.ask(
                "GET", f"{SPACE}/amqp.jobs/stats")["subscriptions"]["amqp"]["msgBacklog"] == 15)
            self.server.ask("PUT", f"{SPACE}/amqp.jobs/unload")
            self.back_up()
            channel.queue_delete("jobs")
            wait_until("the queue's topic is deleted", lambda: "amqp.jobs" not in str(self.server.ask("GET", SPACE)))
            self.assertIn("Declare its AMQP queue", self.restore("amqp.jobs"))
            channel.queue_declare("jobs", durable=True)
            channel.basic_publish("", "jobs", b"70")
            messages = channel.consume("jobs", auto_ack=True, inactivity_timeout=PATIENCE_S)
            self.assertEqual([next(messages)[2] for _ in range(16)], [b"%d" % number for number in range(55, 71)])

    def test_the_deletion_of_a_restored_queue_or_stream_can_be_undone(self):
        for kind in "classic", "stream":
            with self.subTest(kind), amqp_channel(self.server) as channel:
                copy, arguments = f"{kind}2", {"x-queue-type": kind}
                channel.queue_declare(kind, durable=True, arguments=arguments)
                channel.basic_publish("", kind, b"0")
                self.back_up()
                self.restore(f"amqp.{kind}", "--as", f"amqp.{copy}")
                channel.queue_declare(copy, durable=True, arguments=arguments)
                channel.basic_publish("", copy, b"1")
                channel.queue_delete(copy)
                wait_until("it is kept", lambda copy=copy: test_deleted_topics.rows_of(self.server, f"amqp.{copy}"))
                self.server.run("restore", "topics", "--deleted", f"amqp.{copy}")
                channel.basic_qos(prefetch_count=10)
                messages = channel.consume(copy, arguments={"x-stream-offset": "first"} if kind == "stream" else {},
                                           inactivity_timeout=PATIENCE_S)
                self.assertEqual([next(messages)[2] for _ in range(2)], [b"0", b"1"])

    def test_status_shows_why_the_last_backup_has_failed(self):
        def status():
            return subprocess.run([program(), "status", "--admin-url", self.server.http], capture_output=True,
                                  text=True, timeout=PATIENCE_S, check=False).stdout

        self.back_up()
        away = self.place.folder.rename(self.place.folder.with_name("away"))
        try:
            subprocess.run([program(), "backup", "--admin-url", self.server.http], capture_output=True,
                           timeout=PATIENCE_S, check=False)
            self.assertRegex(status(), r"the last attempt FAILED: \S")
        finally:
            away.rename(self.place.folder)
        self.back_up()
        self.assertNotIn("FAILED", status())

    def test_a_stream_that_is_declared_again_has_its_offsets(self):
        with amqp_channel(self.server) as channel:
            channel.queue_declare("feed", durable=True, arguments={"x-queue-type": "stream"})
            for number in range(10):
                channel.basic_publish("", "feed", b"%d" % number)
            self.back_up()
            self.restore("amqp.feed", "--as", "amqp.feed2")
            channel.queue_declare("feed2", durable=True, arguments={"x-queue-type": "stream"})
            channel.basic_qos(prefetch_count=10)
            messages = channel.consume("feed2", arguments={"x-stream-offset": 7}, inactivity_timeout=PATIENCE_S)
            self.assertEqual([next(messages)[2] for _ in range(3)], [b"7", b"8", b"9"])

    def test_a_deleted_namespace_comes_back_and_little_else_is_read(self):
        self.server.ask("PUT", "namespaces/public/shop")
        self.server.ask("POST", "namespaces/public/shop/messageTTL", 7777)
        self.server.ask("PUT", "persistent/public/shop/b/partitions", 2)
        for topic, count in ("public/shop/a", 60), ("bystander", 1000), ("public/shop/b", 40):
            self.fill(f"persistent://{topic}" if "/" in topic else topic, count, 10000)
        self.back_up()
        self.server.ask("DELETE", "namespaces/public/shop?force=true")
        self.bucket.sent, live = 0, self.client.create_producer("bystander")
        self.bucket.on_piece = lambda piece: live.send(b"live") and piece
        self.assertIn("Topics: 2 restored", self.restore("public/shop"))
        self.assertTrue(1_000_000 < self.bucket.sent < 1_100_000, self.bucket.sent)
        self.assertEqual(list(self.place.folder.glob("holds/*/[!.]*")), [])
        self.assertEqual(self.server.ask("GET", "namespaces/public/shop/messageTTL"), 7777)
        self.expect("persistent://public/shop/a", range(60))
        self.expect("persistent://public/shop/b", range(40))

    def test_offloaded_ledgers_in_pages_come_from_the_backup(self):
        self.server.ask("PUT", "namespaces/public/cold")
        self.server.ask("PUT", "namespaces/public/cold/offloadThreshold", 0)
        self.server.ask("PUT", "namespaces/public/cold/offloadDeletionLagMs", 0)
        topic = "persistent://public/cold/t"
        self.fill(topic, 400)

        def has_pages():
            self.server.ask("POST", "persistent/public/cold/t/trim")
            return meta.get("/managed-ledgers/public/cold/persistent/t")[0].startswith(b"GP")
        with metadata_of(self.server) as meta:
            wait_until("the record has pages", has_pages)
        self.back_up()
        self.server.ask("DELETE", "persistent/public/cold/t")
        self.restore("public/cold", "--as", "public/warm")
        self.expect("persistent://public/warm/t", range(400))

    def ledger_count(self):
        with metadata_of(self.server) as meta, contextlib.suppress(NoNodeError):
            return sum(b"persistent/halves2" in meta.get(f"/ledgers/00/0000/{name}")[0]
                       for name in meta.get_children("/ledgers/00/0000"))
        return math.inf

    def test_after_a_kill_or_damage_nothing_is_served_and_a_repeat_completes(self):
        self.server.ask("PUT", f"{SPACE}/halves/partitions", 2)
        self.fill("halves", 240, 1000)
        self.back_up()
        words, pieces = ("halves", "--as", "halves2"), []

        def in_the_second_partition(act):
            def on_piece(piece):
                pieces.extend([piece] * (len(piece) > 10000))
                return act(piece) if len(pieces) == 5 else piece
            pieces.clear()
            self.bucket.on_piece = on_piece

        in_the_second_partition(lambda piece: piece[:-99] + bytes([piece[-99] ^ 1]) + piece[-98:])
        self.assertRegex(self.restore(*words, status=1), "NOT restored.*packs/.* is damaged")
        self.expect_unserved("halves2-partition-0")
        in_the_second_partition(lambda piece: command.kill() or piece)
        with subprocess.Popen([program(), *self.words(*words), "--admin-url", self.server.http],
                              stdout=subprocess.DEVNULL) as command:
            self.assertEqual(command.wait(PATIENCE_S), -signal.SIGKILL)
        for hold in self.place.folder.glob("holds/*/[!.]*"):
            hold.unlink()
        self.server.restart()
        self.expect_unserved("halves2-partition-0")
        self.expect_unserved("halves2-partition-1")
        self.bucket.on_piece = lambda piece: piece
        self.restore(*words)
        self.expect("halves2", range(240))
        logs = [self.server.ask("GET", f"{SPACE}/halves2-partition-{i}/internalStats") for i in (0, 1)]
        named = sum(len(stats["ledgers"]) + sum(each["cursorLedger"] >= 0 for each in stats["cursors"].values())
                    for stats in logs)
        wait_until("the ledgers of the failed attempts are deleted", lambda: self.ledger_count() <= named)
        self.expect("halves2", range(240))

    def test_an_unfinished_topic_can_be_deleted(self):
        self.unfinished_make("spoiled", "spoiled2")
        self.server.ask("DELETE", f"{SPACE}/spoiled2?force=true")
        self.fill("spoiled2", 1)
        self.expect("spoiled2", range(1))

    def unfinished_make(self, source, target):
        self.fill(source, 20, 1000)
        self.back_up()
        self.bucket.on_piece = lambda piece: piece[::-1] if len(piece) > 10000 else piece
        self.assertIn("serves no client", self.restore(source, "--as", target, status=1))
        self.bucket.on_piece = lambda piece: piece

    def test_an_unfinished_topic_stays_so_in_a_restored_cluster(self):
        self.unfinished_make("torn", "torn2")
        self.back_up()
        place = Place(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(self.place.folder, place.folder, dirs_exist_ok=True)
        place.key = self.place.key
        with restored_standalone(place, []) as copy:
            self.expect_unserved("torn2", copy)

    def test_a_claim_that_an_older_broker_has_filled_is_left_alone(self):
        self.fill("used", 3)
        self.back_up()
        self.server.ask("PUT", f"{SPACE}/used/unload")
        path, key = "/managed-ledgers/public/default/persistent/used", b"geminga.claimedByRestore"
        mark = b"\x0a%c%s\x12\x01x" % (len(key), key)
        with metadata_of(self.server) as meta:
            meta.set(path, meta.get(path)[0] + b"\x1a%c%s" % (len(mark), mark))
        self.assertIn("exists, and is left alone", self.restore("used", status=1))
        self.expect("used", range(3))

    def test_bad_arguments_change_nothing(self):
        self.fill("kept", 1)
        self.server.ask("PUT", f"{SPACE}/shadow", {"PULSAR.SHADOW_SOURCE": "persistent://public/default/kept"})
        self.server.ask("PUT", "clusters/far", {"serviceUrl": self.server.http, "brokerServiceUrl": self.server.url})
        self.server.ask("PUT", "tenants/geo", {"allowedClusters": ["standalone", "far"]})
        self.server.ask("PUT", "namespaces/geo/both", {"replication_clusters": ["standalone", "far"]})
        self.back_up()
        before = self.server.ask("GET", SPACE)
        for words, status, text in (((), 2, "name the topics"),
                                    (("kept", "absent"), 1, "has no topic or namespace absent"),
                                    (("kept", "--at", "noon"), 2, "--at is a time"),
                                    (("kept", "--at", "2020-01-01T00:00:00Z"), 1, "no backup is that old"),
                                    (("kept", "--as", "public/other"), 2, "one topic to a topic"),
                                    (("shadow", "--as", "shadow2"), 1, "is a shadow topic"),
                                    (("kept", "--as", "geo/both/kept"), 1, "namespace is replicated"),
                                    (("kept", "--as", "x-partition-0"), 1, "partition"),
                                    (("kept", "--as", "__change_events"), 1, "broker's own topics")):
            self.assertIn(text, self.restore(*words, status=status))
        self.assertEqual(self.server.ask("GET", SPACE), before)
