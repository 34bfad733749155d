"""What waiting messages outlast: new rules, changes of topics while MQTT is off, quotas, and a lack of memory."""

import json
import re
import socket
import unittest
import urllib.request

import pulsar

from tests.interop.mqtt.test_mqtt_data_topics import HOLD, PARTITION, SEND_RECEIPT, TOPIC, pulsar_client
from tests.interop.support import mqtt_wire as wire
from tests.interop.support import pulsar_wire
from tests.interop.support.mqtt_admin import Operator
from tests.interop.support.mqtt_servers import MqttBrokers, MqttStandalone
from tests.interop.support.servers import wait_until

SPACE, OTHER = "namespaces/public/default", "persistent/public/default/other"
GROUP = "$share/g/a/#"
MIB = 1 << 20


class Changes(unittest.TestCase):
    def start(self, *config):
        self.server = self.enterContext(MqttStandalone(["geminga.mqttShards=2", *config]))
        self.operator = Operator(self.server.http_port)

    def restart(self, listens):
        self.server.listens = listens
        self.server.restart()

    def resume(self, name, **options):
        return self.enterContext(self.server.connect(name, clean=False, session_expiry=3600, **options))

    def subscribe_and_leave(self, topic_filter):
        device = self.resume(topic_filter)
        self.assertEqual(device.subscribe(topic_filter, 1), 1)
        device.disconnect()

    def produce(self, topic, payload, key="a/1", published_ms=1):
        with socket.create_connection(("127.0.0.1", self.server.port), wire.PATIENCE_S) as peer:
            name = f"persistent://public/default/{topic}".encode()
            peer.sendall(pulsar_wire.CONNECT + pulsar_wire.frame(5, f1=name, f2=1, f3=1))
            pulsar_wire.read_command(peer, 3)
            pulsar_wire.read_command(peer, 17)
            peer.sendall(pulsar_wire.message_frame(1, 0, payload, pulsar_wire.fields(f3=published_ms, f6=key.encode())))
            pulsar_wire.read_command(peer, SEND_RECEIPT)

    def findings(self):
        return {one["kind"]: one["text"] for one in self.operator.mqtt("GET", "stats")["findings"]}

    def test_a_backlog_keeps_the_names_of_its_time_whatever_the_clocks_of_producers_say(self):
        self.start()
        self.server.ask("PUT", f"{OTHER}/partitions", 2)
        self.subscribe_and_leave(GROUP)
        self.produce("mqtt-partition-0", b"1", published_ms=1 << 50)
        self.operator.mqtt("PUT", "rules", [
            {"filter": "a/+", "topic": "other", "direction": "from-pulsar", "name": "a/named"}])
        wait_until("the group follows", lambda: len(self.server.ask("GET", f"{OTHER}-partition-1/subscriptions")) == 2)
        self.produce("other-partition-1", b"2", key="order-17")
        self.operator.mqtt("PUT", "rules", [{"filter": "a/+", "topic": "third"}])
        self.server.ask("POST", f"{OTHER}/partitions", 3)
        self.produce("mqtt-partition-0", b"too late")
        self.produce("mqtt-partition-0", b"3", key="a")
        self.server.restart()
        member = self.resume(GROUP)
        self.assertEqual(sorted((one.payload, one.topic) for one in (member.receive() for _ in range(3))),
                         [(b"1", "a/1"), (b"2", "a/named"), (b"3", "a")])
        wait_until("no partition has a hold", lambda: not self.server.ask("GET", f"{OTHER}/subscriptions"))

    def test_partitions_that_are_added_while_mqtt_is_off_keep_their_messages(self):
        self.start()
        for name in (GROUP, "a/#"):
            self.subscribe_and_leave(name)
        self.restart(listens=False)
        self.server.ask("POST", f"{TOPIC}/partitions", 2)
        self.produce("mqtt-partition-1", b"kept")
        self.assertIn(HOLD, self.server.ask("GET", f"{TOPIC}-partition-1/subscriptions"))
        self.server.ask("PUT", f"{SPACE}/unload")
        self.server.ask("POST", f"{TOPIC}-partition-1/trim")
        self.restart(listens=True)
        self.assertEqual([self.resume(name).receive().payload for name in (GROUP, "a/#")], [b"kept"] * 2)

    def test_new_partitions_of_other_brokers_get_the_hold(self):
        cluster = self.enterContext(MqttBrokers(2, ["geminga.mqttShards=1"]))
        operators, hold = [Operator(one.address.http_port) for one in cluster.brokers], "geminga.own.absent"
        operators[0].pulsar("PUT", f"{OTHER}/partitions", 1)
        operators[0].run("admin", "topics", "create-subscription", "other", "-s", hold)
        for operator, count in zip(operators, (6, 12)):
            operator.run("admin", "topics", "update-partitioned-topic", "other", "-p", str(count))
        for number in range(12):
            self.assertEqual(operators[0].pulsar("GET", f"{OTHER}-partition-{number}/subscriptions"), [hold])

    def test_only_force_deletes_a_data_topic_while_mqtt_is_off(self):
        self.start()
        self.subscribe_and_leave("a/#")
        self.restart(listens=False)
        for path in (f"{TOPIC}/partitions", PARTITION):
            self.assertIn("keeps messages for MQTT", str(self.operator.request("DELETE", f"v2/{path}")))
        self.server.ask("DELETE", f"{TOPIC}/partitions?force=true")

    def test_an_unreadable_data_topic_is_no_problem_of_the_cluster(self):
        self.start()
        self.operator.mqtt("PUT", "rules", [{"filter": "a", "topic": "public/missing/t"}])
        self.resume("device")
        wait_until("it is found", lambda: "topicUnreadable" in self.findings())
        status = json.loads(self.operator.run("status", "--json", status=None))
        self.assertEqual([part for part in ("problems", "notes") if "topicUnreadable" in str(status[part])], ["notes"])

    def test_a_backlog_quota_that_blocks_is_a_finding(self):
        self.start()
        self.subscribe_and_leave(GROUP)
        device = self.resume("device")
        device.publish("a/1", bytes(2000), 1)
        for policy in ("producer_exception", "producer_request_hold"):
            self.server.ask("POST", f"{SPACE}/backlogQuota", {"limitSize": 1000, "policy": policy})
            wait_until("the policy applies",
                       lambda: self.server.ask("GET", f"{PARTITION}/stats")["backlogQuotaLimitSize"] == 1000)
            self.server.ask("PUT", f"{PARTITION}/unload")
            packet_id = device.start_publish("a/1", b"waits", 1)
            wait_until("it is found", lambda: "quota" in self.findings().get("topicBlocked", ""))
            self.server.ask("DELETE", f"{SPACE}/backlogQuota")
            self.assertEqual(device.expect(wire.PUBACK, packet_id).code, 0)
            self.assertNotIn("topicBlocked", self.findings())

    def peak_bytes(self):
        with urllib.request.urlopen(f"{self.operator.url}/metrics", timeout=wire.PATIENCE_S) as answer:
            return float(re.findall(r"^geminga_memory_budget_peak_bytes\S* (\S+)", answer.read().decode(), re.M)[0])

    def test_stuck_members_stay_within_the_budget_and_lose_nothing(self):
        self.start("geminga.mqttSharedGroupBytes=8M", "numIOThreads=1")
        members = [self.resume(f"member-{number}", receive_maximum=1) for number in range(24)]
        for number, member in enumerate(members):
            member.subscribe(f"$share/{number}/a", 1)
        producer = pulsar_client(self, self.server.url).create_producer(
            "mqtt", batching_enabled=True, batching_max_publish_delay_ms=60000,
            batching_max_allowed_size_in_bytes=4 * MIB, compression_type=pulsar.CompressionType.ZSTD)
        before = self.peak_bytes()
        for key, payload in (("a", b"1"), ("a", b"2"), ("other", bytes(2 * MIB)), ("a", b"3")):
            producer.send_async(payload, lambda *_: None, partition_key=key)
        producer.flush()
        firsts = [member.receive(acknowledge=False) for member in members]
        self.assertLess(self.peak_bytes() - before, 24 * MIB)
        for member, first in zip(members, firsts):
            member.acknowledge(first)
            got = {first.payload}
            while got != {b"1", b"2", b"3"}:
                got.add(member.receive().payload)
        wait_until("no backlog is left", lambda: not any(
            one["msgBacklog"] for one in self.server.ask("GET", f"{PARTITION}/stats")["subscriptions"].values()))

    def test_the_budget_limits_the_consumers_and_lets_a_larger_message_pass(self):
        self.start("geminga.mqttSharedGroupBytes=1M", "numIOThreads=1")
        self.resume("first").subscribe("x", 1)
        self.server.ask("POST", f"{TOPIC}/partitions", 16)
        members = [self.resume(f"member-{number}") for number in range(9)]
        self.assertEqual([one.subscribe(f"$share/{number}/a/#", 1) for number, one in enumerate(members[:2])], [1, 1])
        self.assertEqual([one.subscribe("$share/g/b", 1) for one in members[2:8]], [1] * 6)
        wait_until("all consume", lambda: sum(len(one["consumers"]) for number in range(16) for one in self.server.ask(
            "GET", f"{TOPIC}-partition-{number}/stats")["subscriptions"].values()) == 128)
        self.assertEqual(members[8].subscribe(GROUP, 1), 0x97)
        self.produce("mqtt-partition-0", bytes(2 * MIB))
        self.assertEqual([len(one.receive().payload) for one in members[:2]], [2 * MIB] * 2)
        members[0].disconnect()
        wait_until("there is room", lambda: members[8].subscribe(GROUP, 1) == 1)
        for number in range(4):
            self.produce(f"mqtt-partition-{number}", b"%d" % number * 2 * MIB)
        members[8].close()
        returned, got = self.resume("member-0"), set()
        while not got >= {b"0", b"1", b"2", b"3"}:
            got.add(returned.receive().payload[:1])
