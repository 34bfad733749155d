"""Definitions travel between two regions. Kills, clocks and a third region are in tests/sim/test_definitions.c."""

import contextlib
import http.server
import json
import shutil
import signal
import subprocess
import threading
import urllib.error

import pika
import pulsar
from confluent_kafka import Consumer, TopicPartition, admin
from kazoo.client import KazooClient

from tests.interop.kafka.test_kafka_topics import PATH, TopicCase, result
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.region_pair import QUIET
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program, wait_until

SPACE = "namespaces/public/default"
CONFIG = ["numIOThreads=2", "mqttListeners=mqtt://127.0.0.1:0", "replicatedSubscriptionsSnapshotFrequencyMillis=100"]


def get(region, path):
    """Returns None for 404."""
    try:
        return region.ask("GET", path)
    except urllib.error.HTTPError as error:
        error.close()
        if error.code not in (404, 503):
            raise
        return None


class OpenRegion(KafkaStandalone):
    """Has ports for AMQP and for its metadata."""

    def __init__(self, name, *lines):
        self.amqp_port, self.meta_port = free_ports(2)
        super().__init__([*CONFIG, *lines, f"amqpListeners=amqp://127.0.0.1:{self.amqp_port}"], name)

    def command(self):
        command = super().command()
        command[command.index("--meta-port") + 1] = str(self.meta_port)
        return command


class Inherited(TopicCase):
    @classmethod
    def setUpClass(cls):
        cls.east, cls.west = cls.regions = [cls.enterClassContext(OpenRegion(name)) for name in ("east", "west")]
        cls.server = cls.east
        introduce(cls.regions)
        for region in cls.regions:  # the record as 0.3 leaves it
            meta, path = KazooClient(f"127.0.0.1:{region.meta_port}"), "/admin/policies/public/default"
            meta.start(START_TIMEOUT_S)
            record = json.loads(meta.get(path)[0]) | {"replication_clusters": ["east", "west"]}
            meta.set(path, json.dumps(record).encode())
            meta.stop()
            meta.close()
        replicate(cls.regions)  # the same list again changes nothing

    def channel(self, region):
        connection = pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", region.amqp_port))
        self.addCleanup(connection.close)
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare("jobs", durable=True)
        return channel

    def group(self, region):
        consumer = Consumer({"bootstrap.servers": region.bootstrap, "group.id": "g", "log_level": 0})
        self.addCleanup(consumer.close)
        return consumer

    def create_everywhere(self, name):
        self.topic = name
        self.create(1, {"retention.ms": "-1"})
        self.produce([(b"k", b"v")] * 2)
        wait_until("west has the messages",
                   lambda: (get(self.west, f"{PATH}/{name}-partition-0/stats") or {}).get("msgInCounter", 0) >= 2)

    def pass_a_position(self):
        """Returns when the positions that east has sent before have arrived."""
        client = pulsar.Client(f"pulsar://127.0.0.1:{self.east.port}", logger=QUIET)
        self.addCleanup(client.close)
        consumer = client.subscribe(self.topic, "marker", replicate_subscription_state_enabled=True)

        def has_arrived():
            self.produce([(b"k", b"v")])
            consumer.acknowledge(consumer.receive(START_TIMEOUT_S * 1000))
            return "marker" in (get(self.west, f"{PATH}/{self.topic}-partition-0/subscriptions") or [])
        wait_until("west has the subscription", has_arrived)

    def test_queues_groups_and_deletions_stay_local_until_the_operator_asks(self):
        sender, receiver = map(self.channel, self.regions)
        here, there = map(self.group, self.regions)

        def waiting():
            return receiver.queue_declare("jobs", passive=True).method.message_count

        def offset():
            return there.committed([TopicPartition("read", 0)], START_TIMEOUT_S)[0].offset

        sender.basic_publish("", "jobs", b"local", pika.BasicProperties(delivery_mode=2))
        self.create_everywhere("kept")
        self.delete()
        self.create_everywhere("read")
        here.commit(offsets=[TopicPartition("read", 0, 1)], asynchronous=False)
        self.pass_a_position()
        self.assertEqual(waiting(), 0)
        self.assertLess(offset(), 0)
        for region in self.regions:
            self.assertFalse(any(region.ask("GET", f"{SPACE}/replicatedDefinitions").values()))
            region.ask("POST", f"{SPACE}/replicatedDefinitions", {})

        sender.basic_publish("", "jobs", b"shared", pika.BasicProperties(delivery_mode=2))
        wait_until("the queue is replicated", waiting)
        here.commit(offsets=[TopicPartition("read", 0, 2)], asynchronous=False)
        wait_until("the group is replicated", lambda: offset() >= 2)
        self.create_everywhere("gone")
        self.delete()
        wait_until("the deletion is replicated",
                   lambda: not (get(self.west, f"{PATH}/gone/partitions") or {}).get("partitions"))
        self.assertEqual(get(self.west, f"{PATH}/kept/partitions")["partitions"], 1)


class Definitions(TopicCase):
    @classmethod
    def setUpClass(cls):
        # With this setting, a region can have records that the other one never gets.
        cls.east, cls.west = cls.regions = [cls.enterClassContext(OpenRegion(name, "replicationStartAt=latest"))
                                            for name in ("east", "west")]
        cls.server = cls.east
        introduce(cls.regions)
        replicate(cls.regions)

    def await_value(self, region, path, value):
        wait_until(f"{path} is {value} in {region.name}", lambda: get(region, path) == value)

    def await_config(self, region, value, topic=None):
        path = f"persistent/{topic}/properties" if topic else f"{PATH}/{self.topic}/properties"
        wait_until(f"the retention is {value} in {region.name}",
                   lambda: (get(region, path) or {}).get("kafka.retention.ms") == value)

    def digests(self, region, sender):
        return (get(region, f"{SPACE}/definitions/{sender}") or {}).get("buckets", region.name)

    def partitions(self, region):
        return (get(region, f"{PATH}/{self.topic}/partitions") or {}).get("partitions")

    def namespace(self, listing):
        for region in self.regions:
            region.ask("PUT", f"namespaces/public/{self.topic}",
                       {"replication_clusters": ["east", "west"] if region in listing else [region.name]})
        return f"public/{self.topic}"

    def pass_a_change(self, space):
        """Returns when what east has sent before has arrived."""
        self.create(1, {"retention.ms": "1"}, f"{space}/marker")
        self.east.ask("PUT", f"persistent/{space}/marker/properties", {"kafka.retention.ms": "2"})
        self.await_config(self.west, "2", f"{space}/marker")

    def assert_refused(self, status, *request):
        with self.assertRaises(urllib.error.HTTPError) as caught:
            self.west.ask(*request)
        caught.exception.close()
        self.assertEqual(caught.exception.code, status, request)

    def test_configs_and_settings_travel_both_ways(self):
        self.create(2, {"retention.ms": "3000"})
        self.alter({"retention.ms": "-1"})
        self.await_config(self.west, "-1")
        self.west.ask("PUT", f"{PATH}/{self.topic}/properties", {"queue.ttl": "1h", "owner": "west"})
        self.await_value(self.east, f"{PATH}/{self.topic}/properties", {"kafka.retention.ms": "-1", "queue.ttl": "1h"})
        self.east.ask("DELETE", f"{PATH}/{self.topic}/properties?key=queue.ttl")
        self.await_value(self.west, f"{PATH}/{self.topic}/properties", {"kafka.retention.ms": "-1", "owner": "west"})

    def test_a_topic_with_the_name_of_a_partition_travels_with_its_configs_groups_and_deletion(self):
        self.create(1)
        whole, self.topic = self.topic, f"{self.topic}-partition-0"
        stored = f"public/default/{whole}-partition=0"
        self.create(1)
        self.alter({"retention.ms": "-1"})
        self.await_config(self.west, "-1", stored)
        self.produce([(b"k", b"v")] * 2)
        here, there = (Consumer({"bootstrap.servers": region.bootstrap, "group.id": whole, "log_level": 0})
                       for region in self.regions)
        self.addCleanup(here.close)
        self.addCleanup(there.close)
        here.commit(offsets=[TopicPartition(self.topic, 0, 2)], asynchronous=False)
        wait_until("the group is replicated",
                   lambda: there.committed([TopicPartition(self.topic, 0)], START_TIMEOUT_S)[0].offset >= 2)
        self.server = self.west
        self.assertEqual([value for _, _, value in self.read()], [b"v", b"v"])
        self.delete()
        wait_until("the deletion is replicated",
                   lambda: not (get(self.west, f"persistent/{stored}/partitions") or {}).get("partitions"))
        self.assertEqual(get(self.east, f"{PATH}/{whole}/partitions")["partitions"], 1)

    def test_one_direction_carries_configs_until_the_receiver_sets_its_own_and_no_deletions(self):
        space = self.namespace([self.east])
        topic = self.topic = f"{space}/t"
        self.create(1, {"retention.ms": "5000"})
        self.alter({"retention.ms": "-1"})
        self.await_config(self.west, "-1", topic)
        self.west.ask("PUT", f"persistent/{topic}/properties", {"kafka.retention.ms": "7"})
        self.alter({"retention.ms": "8"})
        wait_until("the difference is logged", lambda: f"left alone namespace={space}" in self.west.whole_log())
        self.delete()
        self.pass_a_change(space)
        self.await_config(self.west, "7", topic)

    def test_configs_that_differed_before_are_left_alone(self):
        space = self.namespace([])
        for region in self.regions:
            region.ask("PUT", f"persistent/{space}/t", {"kafka.retention.ms": str(region.port)})
        replicate(self.regions, space)
        wait_until("the difference is logged",
                   lambda: any(f"left alone namespace={space}" in region.whole_log() for region in self.regions))
        self.pass_a_change(space)
        for region in self.regions:
            self.await_config(region, str(region.port), f"{space}/t")

    def test_a_deleted_topic_goes_everywhere_and_its_successor_has_its_own_partitions(self):
        self.create(3, {"retention.ms": "-1"})
        self.produce([(b"k", b"old")])
        self.server = self.west
        self.produce([(b"k", b"old")])
        self.delete()
        self.create(1)
        self.server = self.east
        self.produce([(b"k", b"new")])
        wait_until("west has the successor", lambda: self.partitions(self.west) == 1)
        self.server = self.west
        wait_until("the new record has arrived", self.read)
        self.assertEqual([value for _, _, value in self.read()], [b"new"])
        self.assertEqual((self.partitions(self.east), self.own_configs()), (1, {}))

    def test_kafka_deletes_a_topic_of_pulsar_everywhere_and_pulsars_api_only_here(self):
        self.east.ask("PUT", f"{PATH}/{self.topic}/partitions", 2)
        self.west.ask("DELETE", f"{PATH}/{self.topic}/partitions?force=true")
        self.pass_a_change(self.namespace(self.regions))
        self.assertEqual(self.partitions(self.east), 2)
        self.produce([(b"k", b"v")])
        wait_until("the replicator has created the topic", lambda: self.partitions(self.west) == 2)
        other = admin.AdminClient({"bootstrap.servers": self.west.bootstrap, "log_level": 0})
        result(other.delete_topics([self.topic]))
        wait_until("it is gone", lambda: not any(self.partitions(region) for region in self.regions))

    def keys(self, region):
        self.server = region
        try:
            # A deletion may arrive between the consumer's question for the log start and its fetch.
            return b"".join(key for _, key, _ in self.read(reset="earliest"))
        finally:
            self.server = self.east

    def deleted_ranges(self, region):
        cursors = get(region, f"persistent/{self.topic}-partition-0/internalStats")["cursors"]
        return cursors.get("geminga.logStart", {}).get("individuallyDeletedMessages", "[]")

    def delete_below(self, offset):
        result(self.admin.delete_records([TopicPartition(self.topic, 0, offset)]))

    def test_deleted_records_go_everywhere_although_offsets_differ(self):
        self.create(1, {"segment.ms": "1"})
        self.produce([(b"a", b"v")])
        wait_until("it has arrived", lambda: self.keys(self.west) == b"a")
        self.server = self.west
        self.produce([(b"b", b"v")])
        self.server = self.east
        wait_until("it has arrived", lambda: self.keys(self.east) == b"ab")
        self.produce([(key, b"v") for key in (b"c", b"d", b"e")])
        self.delete_below(self.read()[3][0])
        wait_until("west has followed", lambda: self.keys(self.west) == b"de")
        self.delete_below(-1)
        self.produce([(b"f", b"v")])
        wait_until("west has followed", lambda: self.keys(self.west) == b"f")

    def test_records_that_the_deleting_region_never_had_stay(self):
        space = self.namespace([])
        self.topic, self.server = f"{space}/t", self.west
        self.produce([(b"w", b"v")])
        self.server = self.east
        self.produce([(b"e", b"v")])
        replicate(self.regions, space)
        stats = f"persistent/{self.topic}-partition-0/stats"
        for region in self.regions:
            wait_until("it replicates", lambda region=region: any(
                item["connected"] for item in get(region, stats)["replication"].values()))
        # The later reports also have the position of a snapshot.
        told = None
        for key in (b"a", b"b", b"c", b"d"):
            self.produce([(key, b"v")])
            self.delete_below(-1)
            wait_until("west has heard of it", lambda told=told: self.deleted_ranges(self.west) not in (told, "[]"))
            told = self.deleted_ranges(self.west)
        self.assertEqual((self.keys(self.east), self.keys(self.west)), (b"", b"wabcd"))

    def test_the_filter_of_a_replicated_subscription_travels(self):
        client = pulsar.Client(self.east.url, logger=QUIET)
        self.addCleanup(client.close)
        self.east.ask("PUT", f"{PATH}/{self.topic}/partitions", 2)
        client.subscribe(self.topic, "a b", replicate_subscription_state_enabled=True).close()
        path = f"{PATH}/{self.topic}/subscription/a%2520b/properties"
        self.east.ask("PUT", path, {"queue.tags": "red", "owner": "east"})
        self.await_value(self.west, path, {"queue.tags": "red"})
        self.west.ask("PUT", path, {})
        self.await_value(self.east, path, {"owner": "east"})

    def test_settings_of_a_namespace_and_mqtt_rules_travel(self):
        space = self.namespace(self.regions)
        rules, path = [{"filter": "cars/#", "topic": "cars"}], f"/admin/v3/mqtt/{space}/rules"
        self.east.ask("PUT", f"namespaces/{space}/properties", {"queue.retry.max": "3", "owner": "east"})
        self.east.ask("PUT", path, rules)
        self.await_value(self.west, f"namespaces/{space}/properties", {"queue.retry.max": "3"})
        self.await_value(self.west, path, rules)
        self.west.ask("DELETE", f"namespaces/{space}/property/queue.retry.max")
        self.west.ask("DELETE", path)
        self.await_value(self.east, f"namespaces/{space}/properties", {"owner": "east"})
        self.await_value(self.east, path, [])

    def test_users_rules_and_grants_travel_only_when_both_regions_ask(self):
        space = self.namespace(self.regions)
        grants, rules = f"namespaces/{space}/permissions", f"namespaces/{space}/rules"
        self.east.ask("PUT", "users/ann", {"password": "a long password", "tags": ["monitoring"]})
        self.east.ask("POST", f"{grants}/ann", ["consume"])
        self.east.ask("POST", f"{SPACE}/permissions/ann", ["consume"])
        rule = {"rabbitmq": [dict.fromkeys(("configure", "write", "read"), ".*")]}  # what a server without logins takes
        self.assertEqual(self.east.ask("POST", rules, [{"principal": "User:ann", "add": rule}]),
                         [{"result": "created"}])
        self.pass_a_change(space)
        user = {"format": 1, "kind": "users", "key": "eve", "form": "set", "value": {}, "version": 1, "origin": "east"}
        self.assertIn("users", self.west.ask("POST", f"namespaces/{space}/definitions/east", [user])["refused"])
        for region in (self.west, self.east):
            self.assertEqual((get(self.west, "users/ann"), get(self.west, grants)), (None, {}))
            subprocess.run([program(), "admin", "--admin-url", region.http, "namespaces", "set-replicated-definitions",
                            space, "--include", "users,rules,grants"], check=True)
        for path in ("users/ann", grants, rules):
            self.await_value(self.west, path, get(self.east, path))
        self.west.ask("DELETE", "users/ann")
        unshared = f"{SPACE}/permissions"
        for path, value in (("users/ann", None), (grants, {}), (unshared, {}), (rules, get(self.west, rules))):
            self.await_value(self.east, path, value)

    def test_a_removal_that_was_interrupted_ends_before_the_namesake_arrives(self):
        space = self.namespace(self.regions)
        for region in self.regions:
            subprocess.run([program(), "admin", "--admin-url", region.http, "namespaces", "set-replicated-definitions",
                            space, "--include", "users"], check=True)
            self.addCleanup(region.ask, "POST", f"namespaces/{space}/replicatedDefinitions", {})
        self.east.ask("PUT", "users/cut", {"password": "a long password", "tags": ["monitoring"]})
        first = get(self.east, "users/cut")
        self.await_value(self.west, "users/cut", first)
        self.west.ask("POST", f"{SPACE}/permissions/cut", ["consume"])
        meta, freeze = KazooClient(f"127.0.0.1:{self.west.meta_port}"), "/admin/flags/policies-readonly"
        meta.start(START_TIMEOUT_S)
        self.addCleanup(meta.close)
        self.addCleanup(meta.stop)
        meta.create(freeze, makepath=True)  # so the grant cannot be removed
        try:
            self.east.ask("DELETE", "users/cut")
            wait_until("the removal has begun", lambda: get(self.west, "users/cut") != first)
            self.east.ask("PUT", "users/cut", {"password": "another password", "tags": ["management"]})
            second = get(self.east, "users/cut")
            self.pass_a_change(space)
        finally:
            meta.delete(freeze)
        self.await_value(self.west, "users/cut", second)
        self.assertNotIn("cut", get(self.west, f"{SPACE}/permissions"))
        self.assertEqual(get(self.east, "users/cut"), second)
        self.east.ask("DELETE", "users/cut")
        self.await_value(self.west, "users/cut", None)

    def share_rights(self):
        space = self.namespace(self.regions)
        for region in self.regions:
            region.ask("POST", f"namespaces/{space}/replicatedDefinitions",
                       {"include": ["users", "rules", "grants", "mqtt-permissions"]})
            self.addCleanup(region.ask, "POST", f"namespaces/{space}/replicatedDefinitions", {})
        return space

    @contextlib.contextmanager
    def cut_off(self, space):
        """Each region takes a server that refuses everything for the other one."""
        paths = set()

        class Refusing(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                paths.add(self.path)
                self.send_error(503)

            def log_message(self, *_):
                pass

        with contextlib.ExitStack() as stack:
            server = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Refusing))
            threading.Thread(target=server.serve_forever, args=(0.02,)).start()
            stack.callback(server.shutdown)
            for region, other in (self.regions, self.regions[::-1]):
                record = region.ask("GET", path := f"clusters/{other.name}")
                stack.callback(region.ask, "POST", path, record)
                region.ask("POST", path, record | {"serviceUrl": f"http://127.0.0.1:{server.server_port}"})
            wait_until("the regions are cut off", lambda: all(
                f"/admin/v2/namespaces/{space}/definitions/{region.name}" in paths for region in self.regions))
            yield

    def grant_and_rule(self, region, space, name, action):
        rule = {"rabbitmq": [dict.fromkeys(("configure", "write", "read"), ".*")]}
        region.ask("POST", f"namespaces/{space}/permissions/{name}", [action])
        region.ask("POST", f"namespaces/{space}/rules", [{"principal": f"User:{name}", "add": rule}])

    def rights(self, region, space):
        return [get(region, f"namespaces/{space}/{part}") for part in ("permissions", "rules")]

    def expect_namesake(self, space, name, rights):
        self.await_value(self.west, f"users/{name}?hashes=true", get(self.east, f"users/{name}?hashes=true"))
        self.assertNotIn(name, get(self.west, f"{SPACE}/permissions"))
        wait_until("the regions agree", lambda: get(self.east, f"namespaces/{space}/definitions/west")["buckets"]
                   == get(self.west, f"namespaces/{space}/definitions/east")["buckets"])
        wait_until("both have the rights of the namesake",
                   lambda: [self.rights(region, space) for region in self.regions] == [rights] * 2)

    def test_a_namesake_from_a_cut_off_region_has_its_own_rights_and_no_others(self):
        space, user = self.share_rights(), "users/again?hashes=true"
        reserved, mqtt = f"namespaces/{space}/permissions/subscription", f"/admin/v3/mqtt/{space}/permissions"
        patterns = [{"role": role, "publish": ["#"]} for role in ("again", "other")]
        self.east.ask("PUT", "users/again", {"password": "a long password"})
        self.grant_and_rule(self.east, space, "again", "consume")
        self.await_value(self.west, user, get(self.east, user))
        wait_until("west has the rights", lambda: self.rights(self.west, space) == self.rights(self.east, space))
        self.west.ask("POST", f"{SPACE}/permissions/again", ["consume"])
        with self.cut_off(space):
            self.east.ask("DELETE", "users/again")
            self.west.ask("POST", f"namespaces/{space}/permissions/again", ["consume", "produce"])
            self.west.ask("POST", f"{reserved}/own", ["again"])
            self.west.ask("POST", f"namespaces/{space}/definitions/east", [  # no other route takes them without logins
                {"format": 1, "kind": "mqtt-permissions", "key": "permissions", "form": "set", "version": 1,
                 "origin": "west", "value": {"permissions": patterns}}])
            self.await_value(self.west, mqtt, patterns)
            self.east.ask("PUT", "users/again", {"password": "another password"})
            self.grant_and_rule(self.east, space, "again", "consume")
            rights, namesake = self.rights(self.east, space), get(self.east, user)
            self.west.ask("PUT", "users/again", {"password": "the later password of the removed user"})
        self.await_value(self.west, user, namesake)
        self.expect_namesake(space, "again", rights)
        self.assertEqual(get(self.west, reserved), {"own": ["geminga:broker"]})
        for region in self.regions:
            self.await_value(region, mqtt, patterns[1:])
        self.west.ask("POST", f"{SPACE}/permissions/again", ["produce"])
        self.east.ask("PUT", "users/again", {"password": "a third password"})
        self.await_value(self.west, user, get(self.east, user))
        self.assertEqual(get(self.west, f"{SPACE}/permissions")["again"], ["produce"])

    def test_rights_that_follow_a_removal_outlast_it_in_a_slower_region(self):
        space = self.share_rights()
        self.east.ask("PUT", "users/soon", {"password": "a long password"})
        self.grant_and_rule(self.east, space, "soon", "consume")
        self.await_value(self.west, "users/soon", get(self.east, "users/soon"))
        wait_until("west has the rights", lambda: self.rights(self.west, space) == self.rights(self.east, space))
        self.west.ask("POST", f"{SPACE}/permissions/soon", ["consume"])
        with self.cut_off(space):
            self.east.ask("DELETE", "users/soon")
            self.grant_and_rule(self.east, space, "soon", "produce")
            rights = self.rights(self.east, space)
        self.await_value(self.west, "users/soon", None)
        self.east.ask("PUT", "users/soon", {"password": "another password"})
        self.expect_namesake(space, "soon", rights)

    def test_a_namesake_outlasts_a_kill_during_the_removal_of_its_predecessor(self):
        space = self.share_rights()
        self.east.ask("PUT", "users/killed", {"password": "a long password"})
        self.grant_and_rule(self.east, space, "killed", "consume")
        self.await_value(self.west, "users/killed", get(self.east, "users/killed"))
        self.grant_and_rule(self.west, "public/default", "killed", "consume")  # so the removal takes 2 s
        with self.cut_off(space):
            self.east.ask("DELETE", "users/killed")
            self.east.ask("PUT", "users/killed", {"password": "another password"})
            self.grant_and_rule(self.east, space, "killed", "consume")
            rights, namesake = self.rights(self.east, space), get(self.east, "users/killed?hashes=true")
        wait_until("the removal has begun", lambda: (get(self.west, "users/killed?hashes=true") or {}).get("hash")
                   in (None, namesake["hash"]))
        self.west.end(signal.SIGKILL)
        self.west.start()
        self.expect_namesake(space, "killed", rights)
        self.assertEqual(get(self.east, "users/killed?hashes=true"), namesake)

    def test_bad_requests_are_refused(self):
        self.assert_refused(412, "POST", f"{SPACE}/replicatedDefinitions", {"include": ["everything"]})
        self.assert_refused(400, "POST", f"{SPACE}/replicatedDefinitions", {"with": ["users"]})
        self.assert_refused(400, "POST", f"{SPACE}/definitions/east", {"format": 1})
        self.assertIn("unknown", self.west.ask("POST", f"{SPACE}/definitions/east", [{"format": 2}])["refused"])
        self.assert_refused(404, "POST", "namespaces/public/missing/definitions/east", [])

    def test_a_restored_region_gets_what_it_has_missed_also_its_own_changes_but_no_deletion(self):
        data, backup = (f"{self.west.folder.name}/{name}" for name in ("data", "backup"))
        self.create(1, {"retention.ms": "1000"})
        self.create(1, name="deleted")
        self.create(1, name="replaced")
        self.produce([(b"a", b"v"), (b"b", b"v")])
        wait_until("they have arrived", lambda: self.keys(self.west) == b"ab")
        self.west.end(signal.SIGKILL)
        shutil.copytree(data, backup)
        self.west.start()
        self.west.ask("PUT", f"{PATH}/{self.topic}/properties", {"kafka.retention.ms": "-1"})
        for name in ("deleted", "replaced"):
            result(self.admin.delete_topics([name]))
        self.create(2, name="replaced")
        self.delete_below(-1)
        wait_until("west has followed", lambda: not self.keys(self.west))
        self.await_config(self.east, "-1")
        self.await_value(self.west, f"{PATH}/deleted/partitions", None)
        self.west.end(signal.SIGKILL)
        shutil.rmtree(data)
        shutil.move(backup, data)
        self.west.start()
        wait_until("it has the records", lambda: self.digests(self.west, "east") == self.digests(self.east, "west"))
        self.assertIsNotNone(get(self.west, f"{PATH}/deleted/partitions"))
        self.west.ask("POST", "restore/adopt?force=true")
        self.await_config(self.west, "-1")
        wait_until("the topic is back", lambda: get(self.east, f"{PATH}/deleted/partitions"))
        wait_until("the other one is reported", lambda: "deletions replaced" in str(get(self.west, "region/status")))
        self.assertEqual([get(region, f"{PATH}/replaced/partitions")["partitions"] for region in self.regions], [2, 1])
        self.assertEqual(self.keys(self.west), b"ab")
        self.west.ask("DELETE", f"{PATH}/replaced/partitions?force=true")
        self.topic = "replaced"
        self.produce([(b"k", b"v")])
        wait_until("its successor arrives",
                   lambda: (get(self.west, f"{PATH}/replaced/partitions") or {}).get("partitions") == 2)
