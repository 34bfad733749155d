"""`geminga region export` saves messages that their topic has deleted, and that a consumer is still owed."""

import contextlib
import itertools
import re
import signal
import subprocess
import time
import unittest
from pathlib import Path

from tests.interop.cli import test_region_export as base
from tests.interop.cli.test_region_export import SPACE, contents, lines_of, messages, run
from tests.interop.storage.test_memory_limit import is_sanitized
from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.half_wire import SEND_RECEIPT, BatchProducer
from tests.interop.support.listener_servers import ONE_COPY, ListenerBrokers
from tests.interop.support.protocol_clients import KafkaClient, Message, MqttClient, PulsarClient
from tests.interop.support.pulsar_wire import fields
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program, wait_until

LARGE = "several entries of a shard's log " * 2000
FRAGILE = b"q~z^x|j#k@w"  # is like no other text, so the bookie's LZ4 leaves it as it is


class CopiesCase(base.PairCase):
    SETTINGS = ()  # no retention

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.write_history()
        cls.fail_over()

    @classmethod
    def sessions_create(cls, name, *subscriptions):
        for subscription in subscriptions:
            with MqttClient(cls.east, f"{SPACE}/{name}") as device:
                device.subscribe(subscription)

    @classmethod
    def publish(cls, name, *texts, **options):
        with MqttClient(cls.east, f"{SPACE}/{name}", **options) as device:
            device.send(*(Message(text.encode(), f"{name}/a".encode(), ((b"name", b"value"),)) for text in texts))

    @classmethod
    def publish_with_old_time(cls, text):
        with contextlib.closing(BatchProducer(cls.east.port, f"persistent://{SPACE}/mqtt-partition-0")) as producer:
            metadata = fields(f4=fields(f1=b"name", f2=b"value"), f6=b"plant/a")
            assert producer.send_entry(metadata, text.encode()) == SEND_RECEIPT

    @classmethod
    def routing_await(cls):
        wait_until("the messages are routed", lambda: not cls.east.ask(
            "GET", f"persistent/{SPACE}/mqtt-partition-0/stats?getPreciseBacklog=true")["backlogSize"])

    @classmethod
    def trim(cls, topic, space=SPACE):
        ledgers = cls.ledgers(topic, space)
        cls.unload(topic, space)
        wait_until("the topic is trimmed", lambda: not set(ledgers) & set(cls.ledgers(topic, space)))
        for ledger in ledgers:
            cls.deletion_await(ledger)

    def saved(self, topic, key=None, folder="messages", space="public.default"):
        path = self.out / folder / f"{space}.{topic}.json"
        lines = lines_of(path.read_text()) if path.exists() else []
        return [line for line in lines if key in (None, line.get("key"))]

    def setUp(self):
        self.assertEqual((self.done.returncode, self.done.stderr), (0, ""))


class MqttCopies(CopiesCase):
    TRIMMED = (*(f"trimmed {n}" for n in range(80)), LARGE, FRAGILE.decode(), *("equal",) * 20, "with an old time")

    @classmethod
    def write_history(cls):
        cls.east.ask("PUT", f"/admin/v3/mqtt/{SPACE}/rules", [{"filter": "ruled/#", "topic": "ruled"}])
        cls.sessions_create("plant", "first", "second", "third")
        cls.sessions_create("ruled", "first")
        cls.publish("plant", "copied")
        cls.publish("calm", "retained before", retain=True)
        cls.routing_await()
        cls.fork()
        cls.publish("plant", *cls.TRIMMED[:-1])
        cls.publish_with_old_time(cls.TRIMMED[-1])
        cls.publish("state", "replaced", "retained", retain=True)
        cls.publish("ruled", "by a rule")
        cls.trim("mqtt-partition-0")
        cls.trim("ruled-partition-0")
        cls.publish("plant", "still in the topic", "equal")

    def test_each_waiting_message_is_saved_once_and_in_order(self):
        self.assertEqual(contents(self.saved("mqtt", "plant/a")), [*self.TRIMMED, "still in the topic", "equal"])
        self.assertEqual(contents(self.saved("ruled")), ["by a rule"])

    def test_only_a_retained_message_from_after_the_cut_is_saved(self):
        [line] = self.saved("mqtt", "state/a")
        self.assertEqual((line["content"], line["properties"]["mqtt.retain"]), ("retained", "true"))
        self.assertEqual((self.saved("mqtt", "calm/a"), (self.out / "older").exists()), ([], False))

    def test_an_offline_session_gets_all_that_was_acknowledged(self):
        done = run("produce", "mqtt", "--json", "--partitioning", "keep", "-f",
                   self.out / "messages/public.default.mqtt.json", "--url", self.west.url)
        self.assertEqual(done.returncode, 0, done.stderr)
        texts = ["copied", *self.TRIMMED, "still in the topic", "equal"]
        with MqttClient(self.west, f"{SPACE}/plant") as device:
            device.consumer = device._connect("plant-second", 0)
            for text in texts:
                self.assertEqual(device.receive(), Message(text.encode(), b"plant/a", ((b"name", b"value"),)))

    def test_an_unreadable_log_of_a_shard_is_reported(self):
        def replace(old, new):
            self.east.end(signal.SIGTERM)
            paths = [path for path in Path(self.east.folder.name, "data").rglob("*")
                     if path.is_file() and "journal" not in str(path) and old in path.read_bytes()]
            for path in paths:
                path.write_bytes(path.read_bytes().replace(old, new))
            self.east.start()
            self.assertTrue(paths)
            wait_until("east leads", lambda: self.order(self.east, "status").get("role") == "fenced")
        replace(FRAGILE, FRAGILE.upper())
        self.addCleanup(replace, FRAGILE.upper(), FRAGILE)
        folder = self.folder / "partial"
        self.assertEqual(self.export(folder).returncode, 1)
        self.assertIn("for MQTT sessions", (folder / "not-exported.txt").read_text())
        self.assertEqual(list(folder.glob("messages/*.json")), [])


class MqttCheckpoints(CopiesCase):
    """The shard has copied the waiting messages forward, and has deleted its ledger of the cut."""

    SETTINGS = ("geminga.mqttShards=1", "geminga.mqttCheckpointBytes=4K")

    @classmethod
    def write_history(cls):
        shard = "persistent/pulsar/system/__mqtt_sessions-partition-0/internalStats"
        cls.sessions_create("plant", "first")
        cls.publish_with_old_time("copied")
        cls.routing_await()
        cls.fork()
        cls.publish("plant", "waits", LARGE)
        with PulsarClient(cls.east, f"{SPACE}/mqtt") as client:
            client.send(Message(b"of Pulsar", b"plant/a"))
        cls.publish("state", "retained", retain=True)
        with MqttClient(cls.east, f"{SPACE}/busy") as busy:
            busy.subscribe("reader")
            ledgers = {row["ledgerId"] for row in cls.east.ask("GET", shard)["ledgers"]}

            def has_moved():
                busy.send(Message(b"x" * 30000, b"busy/a"))
                assert busy.receive()
                return not ledgers & {row["ledgerId"] for row in cls.east.ask("GET", shard)["ledgers"]}
            wait_until("the shard has deleted its ledgers", has_moved)
        cls.publish("plant", "after the checkpoint")
        cls.trim("mqtt-partition-0")

    def test_messages_that_were_moved_are_saved(self):
        self.assertEqual(contents(self.saved("mqtt", "plant/a")), ["waits", LARGE, "of Pulsar", "after the checkpoint"])
        self.assertEqual(contents(self.saved("mqtt", "state/a")), ["retained"])

    def test_a_moved_message_with_an_old_time_is_saved_apart(self):
        self.assertEqual(contents(self.saved("mqtt", folder="older")), ["copied"])


class MqttHolders(CopiesCase):
    SETTINGS = ("geminga.mqttShards=1",)
    NAMESPACES = (SPACE, "public/other", "public/groups")

    @classmethod
    def wide_sessions_create(cls):
        """They have so many subscriptions to wide/a/a/a/a/a/a that a message becomes a broadcast."""
        filters = [("/".join(("wide", *levels)), 1) for levels in itertools.product("a+", repeat=6)]
        for number in range(70):
            with MqttClient(cls.east, f"{SPACE}/wide") as device:
                client = device._connect(f"wide-{number}", 0xffffffff)
                client.subscribe(filters)
                device._await_answers(client, len(filters))

    @classmethod
    def retain_with_old_time(cls, name, text):
        with contextlib.closing(BatchProducer(cls.east.port, f"persistent://{SPACE}/mqtt-partition-0")) as producer:
            properties = fields(f4=fields(f1=b"mqtt.retain", f2=b"true")) + fields(f4=fields(f1=b"mqtt.qos", f2=b"0"))
            assert producer.send_entry(properties + fields(f6=name.encode()), text.encode()) == SEND_RECEIPT

    @classmethod
    def write_history(cls):
        for space in cls.NAMESPACES[1:]:
            cls.east.ask("PUT", f"namespaces/{space}", {})
        cls.east.ask("PUT", f"persistent/{SPACE}/parted/partitions", 4)
        rule = {"filter": "parted/#", "topic": "parted", "orderBy": [1]}
        cls.east.ask("PUT", f"/admin/v3/mqtt/{SPACE}/rules", [rule])
        for name in "plant", "state", "parted":
            cls.sessions_create(name, "first")
        cls.wide_sessions_create()
        with MqttClient(cls.east, "public/groups/a") as member, MqttClient(cls.east, "public/other/plant") as other:
            member.subscribe("first", shared=True)
            other.subscribe("first")
        cls.fork()
        with MqttClient(cls.east, f"{SPACE}/wide") as device:
            device.send(*(Message(text, b"wide/a/a/a/a/a/a") for text in (b"to all", b"to all again")))
        with MqttClient(cls.east, "public/other/plant") as other:
            other.send(Message(b"of another namespace", b"plant/a"))
        with MqttClient(cls.east, "public/groups/a") as device:
            device.send(Message(b"for the group"))
        cls.publish("parted", "first")
        cls.publish("state", "replaced", "", retain=True)
        cls.retain_with_old_time("state/a", "newest")
        cls.unload("mqtt-partition-0", "public/groups")
        cls.trim("mqtt-partition-0", "public/other")
        cls.trim("mqtt-partition-0")
        partitions = cls.east.ask("GET", f"persistent/{SPACE}/parted/partitioned-stats")["partitions"]
        [cls.partition] = (name for name, stats in partitions.items() if stats["msgInCounter"])
        cls.trim(cls.partition.rpartition("/")[2])
        cls.publish("parted", "second")
        with contextlib.closing(BatchProducer(cls.east.port, f"persistent://{SPACE}/mqtt-partition-0")) as producer:
            assert producer.send_entry(fields(f6=b"cGxhbnQvYQ==", f17=1), b"with a key of bytes") == SEND_RECEIPT
        cls.routing_await()

    def test_a_broadcast_is_saved_once(self):
        self.assertEqual(contents(self.saved("mqtt", "wide/a/a/a/a/a/a")), ["to all", "to all again"])

    def test_a_shared_subscription_keeps_its_messages_in_the_topic(self):
        self.assertEqual(contents(self.saved("mqtt", space="public.groups")), ["for the group"])

    def test_each_namespace_has_its_own_file(self):
        self.assertEqual(contents(self.saved("mqtt", space="public.other")), ["of another namespace"])
        self.assertNotIn("of another namespace", contents(self.saved("mqtt")))

    def test_only_the_last_value_of_a_name_is_retained(self):
        lines = self.saved("mqtt", "state/a", "older") + self.saved("mqtt", "state/a")
        self.assertCountEqual(contents(lines), ["replaced", "", "newest"])
        self.assertEqual(contents(line for line in lines if "mqtt.retain" in line["properties"]), ["newest"])

    def test_a_copy_names_the_partition_of_its_successors(self):
        self.assertEqual([(line["content"], line["topic"]) for line in self.saved("parted")],
                         [("first", self.partition), ("second", self.partition)])

    def test_a_message_with_a_key_of_bytes_is_saved_once(self):
        self.assertEqual(contents(self.saved("mqtt")).count("with a key of bytes"), 1)


class LargeBacklog(CopiesCase):
    COUNT, SIZE = 400, 256 << 10

    @classmethod
    def write_history(cls):
        cls.fork()
        with MqttClient(cls.east, f"{SPACE}/state", retain=True) as device:
            for number in range(cls.COUNT):
                device.send(Message(b"%*d" % (cls.SIZE, number), b"state/%d" % number))
        cls.trim("mqtt-partition-0")

    def test_each_message_is_saved_whole(self):
        saved = {line["key"]: (len(line["content"]), int(line["content"])) for line in self.saved("mqtt")}
        self.assertEqual(saved, {f"state/{number}": (self.SIZE, number) for number in range(self.COUNT)})
        self.assertEqual(list(self.out.glob(".*")), [])

    def test_the_messages_are_not_kept_in_memory(self):
        if is_sanitized():
            self.skipTest("sanitizers need much more memory")
        words = ["region", "export", "--to", self.out, "--url", self.east.http, "--standby-key-file", self.key]
        peaks_kib = []
        with subprocess.Popen([program(), *words], stdout=subprocess.DEVNULL) as export:
            while export.poll() is None:
                peaks_kib += re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{export.pid}/status").read_text())
                time.sleep(0.01)
        self.assertEqual(export.returncode, 0)
        self.assertLess(int(peaks_kib[-1]) << 10, self.COUNT * self.SIZE * 2 // 3)


class TwoBrokers(ListenerBrokers):
    """In place of a Member. Clients begin at the first broker."""

    ask, token = AllListeners.ask, None

    def __init__(self, config):
        storage = Cluster(1, meta_options={"DigestAuthenticationProvider.superDigest": None})
        ports = free_ports(2)
        config = [*config, *ONE_COPY, "clusterName=standalone"]
        super().__init__(storage, [Broker(storage, Address(), [*config, f"mqttListeners=mqtt://127.0.0.1:{port}"])
                                   for port in ports])
        self.http = f"http://127.0.0.1:{self.brokers[0].address.http_port}"
        self.mqtt_ports, self.meta = {SPACE: ports[0]}, storage.meta.hosts

    def start(self):
        for broker in self.brokers:
            broker.start()

    def end(self, number):
        for broker in self.brokers:
            broker.end(number)


class SeveralBrokers(CopiesCase):
    SETTINGS = ("geminga.mqttShards=8", "metadataStoreSessionTimeoutMillis=6000")
    NAMES = tuple(f"plant{number}" for number in range(16))

    @classmethod
    def east_create(cls, config):
        return TwoBrokers(config)

    @classmethod
    def write_history(cls):
        for name in cls.NAMES:
            cls.sessions_create(name, "first", "second")
        cls.fork()
        for name in cls.NAMES:
            cls.publish(name, "before the shards move")
        cls.east.ask("PUT", "namespaces/pulsar/system/unload")
        for name in cls.NAMES:
            cls.publish(name, "after it")
        cls.trim("mqtt-partition-0")

    def test_the_messages_of_all_shards_are_saved(self):
        for name in self.NAMES:
            self.assertEqual(contents(self.saved("mqtt", f"{name}/a")), ["before the shards move", "after it"])


class CompactedLedgers(CopiesCase):
    SETTINGS = ("defaultRetentionTimeInMinutes=0", "defaultRetentionSizeInMB=0")

    @classmethod
    def compact(cls, topic):
        cls.east.ask("PUT", f"persistent/{SPACE}/{topic}/compaction")
        wait_until("the compaction",
                   lambda: cls.east.ask("GET", f"persistent/{SPACE}/{topic}/compaction")["status"] == "SUCCESS")
        cls.trim(topic)

    @classmethod
    def write_history(cls):
        def pairs(*texts):
            return [Message(text.encode(), text[:1].encode()) for text in texts]

        with contextlib.ExitStack() as clients:
            prices = clients.enter_context(PulsarClient(cls.east, f"{SPACE}/prices", batching_enabled=True))
            done = run("topics", "create", "stock", "-p", 1, "--config", "cleanup.policy=compact",
                       "--admin-url", cls.east.http)
            assert done.returncode == 0, done.stderr
            stock = clients.enter_context(KafkaClient(cls.east, f"{SPACE}/stock", **{"transactional.id": "stock"}))
            stock.producer.init_transactions(START_TIMEOUT_S)
            stock.producer.begin_transaction()
            stock.send(*pairs("a before"))
            prices.send(*pairs("a before", "b before"))
            cls.fork()
            prices.send(*pairs("b replaced", "c new", "b new"))
            stock.send(*pairs("b replaced", "c new", "b new"))
            stock.producer.commit_transaction(START_TIMEOUT_S)
            with PulsarClient(cls.east, f"{SPACE}/idle") as idle:
                idle.send(*messages("only compacted"))
            for topic in "prices", "idle", "stock-partition-0":
                cls.compact(topic)
            prices.send(*pairs("c newer"))

    def test_the_compacted_messages_beyond_the_fork_precede_the_log(self):
        self.assertEqual(contents(self.saved("prices")), ["c new", "b new", "c newer"])
        self.assertEqual(contents(self.saved("idle")), ["only compacted"])

    def test_a_compacted_transaction_is_saved_with_its_start_apart(self):
        self.assertEqual(contents(self.saved("stock")), ["c new", "b new"])
        self.assertEqual(contents(self.saved("stock", folder="older")), ["a before"])


if __name__ == "__main__":
    unittest.main()
