"""Shared subscriptions: who gets a message, and what outlasts a restart."""

import contextlib
import urllib.parse

import pulsar

from tests.interop.support import mqtt_wire as wire
from tests.interop.support.mqtt_servers import MqttCase
from tests.interop.support.servers import wait_until

PARTITION = "persistent/public/default/mqtt-partition-0"
GROUPS_MAX = 20


def gather(members, count):
    """Returns the numbers that each member has got when together they have `count` different ones."""
    got = [[] for _ in members]

    def have_all():
        for member, numbers in zip(members, got):
            with contextlib.suppress(TimeoutError):
                while True:
                    numbers.append(int(member.receive(timeout=0.005).payload))
        return len({number for numbers in got for number in numbers}) >= count
    wait_until("the members have all messages", have_all)
    return got


class Shared(MqttCase):
    config = ("geminga.mqttShards=4", "numIOThreads=2", f"geminga.mqttMaxSharedGroups={GROUPS_MAX}")

    def setUp(self):
        super().setUp()
        self.filter = f"$share/g/{self.topic}/+"

    def publish(self, numbers, level="a"):
        sender = self.connect(version=4)
        for packet_id in [sender.start_publish(f"{self.topic}/{level}", str(number), 1) for number in numbers]:
            sender.expect(wire.PUBACK, packet_id)

    def groups(self):
        subscriptions = self.server.ask("GET", f"{PARTITION}/stats")["subscriptions"]
        return {name: stats for name, stats in subscriptions.items() if self.topic in name}

    def wait_consumers(self, count):
        wait_until("the members consume", lambda: sum(len(one["consumers"]) for one in self.groups().values()) == count)

    def wait_no_backlog(self):
        wait_until("the backlog is empty", lambda: [one["msgBacklog"] for one in self.groups().values()] == [0])

    def sleeper(self):
        client_id = wire.unique()
        self.subscriber(self.filter, client_id=client_id, clean=False, session_expiry=3600).disconnect()
        return client_id

    def test_connected_members_share_the_messages(self):
        self.sleeper()
        members = [self.subscriber(self.filter, version=version) for version in (4, 5, 5)]
        other = self.subscriber(f"$share/h/{self.topic}/+")
        self.wait_consumers(4)
        self.publish([999], level="a/b")
        self.publish(range(300))
        got = gather(members, 300)
        self.assertEqual(sorted(number for numbers in got for number in numbers), list(range(300)))
        self.assertTrue(all(got))
        self.assertEqual(sorted(gather([other], 300)[0]), list(range(300)))

    def test_an_idle_group_skips_other_messages_unread_and_misses_no_match(self):
        client_id = wire.unique()
        member = self.subscriber(self.filter, client_id=client_id, clean=False, session_expiry=3600)
        self.wait_no_backlog()
        member.disconnect()
        self.wait_consumers(0)  # from here on, dispatch reads nothing for this group
        self.publish(range(200), level="a/b")
        self.wait_no_backlog()
        for number in range(3):
            self.publish(range(50), level="a/b")
            self.publish([number])
        self.publish(range(50), level="a/b")
        member = self.resume(client_id)
        self.assertEqual(sorted(gather([member], 3)[0]), [0, 1, 2])
        for number in range(3, 20):
            self.publish(range(100, 100 + number), level="a/b")
            self.publish([number])
            self.assertEqual(int(member.receive().payload), number)
        self.publish(range(50), level="a/b")
        self.wait_no_backlog()

    def test_an_idle_group_without_a_member_keeps_no_other_messages_after_an_unload(self):
        client_id = wire.unique()
        member = self.subscriber(self.filter, client_id=client_id, clean=False, session_expiry=3600)
        self.publish([0])
        self.assertEqual(member.receive().payload, b"0")
        self.wait_no_backlog()
        member.disconnect()
        self.wait_consumers(0)
        self.server.ask("PUT", f"{PARTITION}/unload")
        self.publish(range(20), level="a/b")
        self.wait_no_backlog()
        self.publish([1])
        self.assertEqual(self.resume(client_id).receive().payload, b"1")

    def test_a_stuck_member_keeps_only_its_window_and_only_while_it_is_connected(self):
        stuck = self.subscriber(self.filter, receive_maximum=1)
        self.publish(range(50))
        self.assertEqual(stuck.receive(acknowledge=False).payload, b"0")
        other = self.subscriber(self.filter)
        self.assertEqual(sorted(gather([other], 49)[0]), list(range(1, 50)))
        stuck.close()
        self.assertEqual(other.receive().payload, b"0")

    def test_a_member_goes_on_after_it_was_stuck(self):
        member = self.subscriber(self.filter, receive_maximum=1)
        self.publish(range(30))
        first = member.receive(acknowledge=False)
        wait_until("the rest is given back", lambda: [one["unackedMessages"] for one in self.groups().values()] == [1])
        member.acknowledge(first)
        self.assertEqual(sorted(gather([member], 29)[0]), list(range(1, 30)))

    def test_the_backlog_waits_through_a_kill_for_a_member_that_does_not_subscribe_again(self):
        client_id = self.sleeper()
        self.publish(range(20))
        self.server.restart()
        self.publish(range(20, 40))
        self.assertEqual(sorted(gather([self.resume(client_id)], 40)[0]), list(range(40)))

    def test_members_go_on_after_unloads(self):
        member = self.subscriber(self.filter)
        for number, path in enumerate((PARTITION, "namespaces/pulsar/system")):
            self.server.ask("PUT", f"{path}/unload")
            self.publish([number])
            self.assertEqual(int(member.receive().payload), number)
            self.wait_no_backlog()

    def test_the_backlog_ends_with_the_last_session(self):
        client_id = self.sleeper()
        self.publish([1])
        member = self.subscriber(self.filter, client_id=client_id)
        self.publish([2])
        self.assertEqual(member.receive().payload, b"2")
        member.unsubscribe(self.filter)
        wait_until("the subscription is deleted", lambda: not self.groups())

    def test_an_operator_clears_the_backlog(self):
        client_id = self.sleeper()
        self.publish([1])
        name, = (urllib.parse.quote_plus(urllib.parse.quote_plus(name)) for name in self.groups())
        self.server.ask("POST", f"{PARTITION}/subscription/{name}/skip_all")
        self.publish([2])
        self.assertEqual(self.resume(client_id).receive().payload, b"2")

    def test_a_batch_is_filtered_and_acknowledged_message_by_message(self):
        first = self.subscriber(self.filter, receive_maximum=1)
        client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        producer = client.create_producer("mqtt", batching_enabled=True, batching_max_publish_delay_ms=60000)
        for number in range(8):
            producer.send_async(b"%d" % number, lambda *_: None, partition_key=f"{self.topic}/a" if number % 2 else "x")
        producer.flush()
        self.assertEqual([first.receive().payload, first.receive(acknowledge=False).payload], [b"1", b"3"])
        second = self.subscriber(self.filter)
        first.disconnect()
        self.assertEqual(second.payloads(3), [b"3", b"5", b"7"])
        self.wait_no_backlog()

    def test_groups_are_limited_in_number_and_length(self):
        client = self.subscriber(self.filter)
        self.assertEqual(client.subscribe(f"{self.filter}/{'x' * 1024}", 1), 0x97)
        codes = client.subscribe_all([(f"$share/{number}/{self.topic}", 1) for number in range(GROUPS_MAX)])
        self.assertEqual(set(codes), {1, 0x97})
        self.subscriber(self.filter).disconnect()
        client.disconnect()
        wait_until("the subscriptions are deleted", lambda: not self.groups())
