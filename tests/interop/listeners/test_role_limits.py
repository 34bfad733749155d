"""What one role can make a broker hold or compute is limited, and others go on."""

import base64
import contextlib
import json
import resource
import socket
import unittest
import urllib.parse
import zlib

import websocket

from tests.interop.support.limit_peers import (ACK, ACK_RESPONSE, CLOSE_CONSUMER, ERROR, FAILOVER, FLOW, KEY_SHARED,
                                               MESSAGE, PATIENCE_S, PRODUCER, PRODUCER_SUCCESS, SHARED, SUCCESS, TOPICS,
                                               WATCH, WATCH_SUCCESS, WATCH_UPDATE, ZLIB, Peer, Teams, avro, command,
                                               costly_defaults, pairs, record, wait_for,)
from tests.interop.support.pulsar_wire import fields, frame
from tests.interop.listeners.test_pulsar_access import token

SOCKETS_MAX, EXPANDED_MAX = 8, 1 << 20


class Limits(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Teams((
            "geminga.roleMemoryBytes=2M", f"geminga.maxWebSockets={SOCKETS_MAX}", "numIOThreads=1",
            f"geminga.maxExpandedMessageSize={EXPANDED_MAX}", "maxConsumerMetadataSize=2000")))

    def setUp(self):
        self.name = f"persistent/red/space/{self.id().rsplit('.', 1)[-1]}"
        self.topic = self.name.replace("/", "://", 1)
        self.peer = self.connect("red")

    def connect(self, role):
        return self.enterContext(contextlib.closing(Peer(self.server.port, role)))

    def stats(self):
        return self.server.ask("GET", f"/admin/v2/{self.name}/stats")

    def check_refused(self, data, text):
        kind, answer = self.peer.ask(data)
        self.assertEqual(kind, ERROR)
        self.assertIn(text, answer[3][0].decode())

    def open_socket(self, path):
        peer = websocket.create_connection(f"ws://127.0.0.1:{self.server.http_port}/ws/v2/{path}", timeout=PATIENCE_S,
                                           header=[f"Authorization: Bearer {token({'sub': 'red'})}"],
                                           suppress_origin=True)
        self.addCleanup(peer.close)
        return peer

    def test_metadata_are_kept_whole_or_refused(self):
        self.peer.subscribe(self.topic, "s", more=pairs("f10", 3, b"v" * 600))
        self.check_refused(self.peer.subscribing(self.topic, "t", more=pairs("f10", 4, b"v" * 600)), "2000 bytes")
        producer = fields(f1=self.topic.encode(), f2=1, f3=99)
        self.check_refused(command(PRODUCER, producer + pairs("f6", 200, b"v" * 600)), "64 KiB")
        self.assertEqual(self.peer.ask(command(PRODUCER, producer + pairs("f6", 50, b"v" * 600)))[0], PRODUCER_SUCCESS)
        stats = self.stats()
        self.assertEqual(len(stats["subscriptions"]["s"]["consumers"][0]["metadata"]), 3)
        self.assertEqual(len(stats["publishers"][0]["metadata"]), 50)

    def test_a_role_that_has_used_up_its_memory_is_refused_alone_and_until_it_frees_some(self):
        def subscribing(peer):
            return peer.subscribing(self.topic, "s", SHARED, fields(f6=b"n" * 4000))

        first = self.peer.subscribe(self.topic, "s", SHARED, fields(f6=b"n" * 4000))
        while self.peer.ask(subscribing(self.peer))[0] == SUCCESS:
            self.assertLess(self.peer.number, 600)
        self.check_refused(subscribing(self.peer), "geminga.roleMemoryBytes")
        other = self.connect("red")
        self.assertEqual(other.ask(subscribing(other))[0], ERROR)
        self.connect("blue").subscribe("persistent://blue/space/t", "s")
        self.connect("admin").subscribe(self.topic, "s", SHARED)
        self.peer.ask(frame(CLOSE_CONSUMER, f1=first, f2=0))
        self.assertEqual(other.ask(subscribing(other))[0], SUCCESS)

    def test_unacknowledged_messages_count_towards_the_memory_of_a_role(self):
        ids = self.peer.publish(self.topic, [b""] * 2000)
        consumers = [self.peer.subscribe(self.topic, f"s{i}", SHARED) for i in range(15)]
        self.peer.socket.sendall(b"".join(frame(FLOW, f1=one, f2=len(ids)) for one in consumers))

        def unacknowledged():
            return sum(one["unackedMessages"] for one in self.stats()["subscriptions"].values())

        wait_for(lambda: unacknowledged() > 15000)
        self.assertLess(unacknowledged(), 25000)
        for _ in range(len(ids) * len(consumers)):
            kind, message = self.peer.read()
            self.assertEqual(kind, MESSAGE)
            self.peer.socket.sendall(frame(ACK, f1=message[1][0], f2=0, f3=message[2][0]))

    def test_ranges_and_consumers_of_failover_are_limited(self):
        ranges = b"".join(fields(f3=fields(f1=i, f2=i)) for i in range(10001))
        self.check_refused(self.peer.subscribing(self.topic, "k", KEY_SHARED, fields(f17=fields(f1=1) + ranges)),
                           "10000 ranges")
        peer = self.connect("admin")
        peer.socket.sendall(b"".join(peer.subscribing(self.topic, "f", FAILOVER) for _ in range(1001)))
        kinds = []
        while len(kinds) < 1001:
            kinds += [kind for kind in peer.read()[:1] if kind in (SUCCESS, ERROR)]
        self.assertEqual(kinds.count(ERROR), 1)

    def test_huge_statistics_are_for_superusers(self):
        peer = self.connect("admin")
        metadata = pairs("f10", 350)
        for _ in range(300):
            peer.subscribe(self.topic, "s", SHARED, metadata)
        self.assertEqual(self.server.call("GET", f"/admin/v2/{self.name}/stats", role="red")[0], 412)
        self.server.ask("GET", f"/admin/v2/{self.name}/stats?excludeConsumers=true", role="red")
        self.assertEqual(len(self.stats()["subscriptions"]["s"]["consumers"]), 300)

    def test_large_ack_sets_and_long_lists_are_limited(self):
        ids = self.peer.publish(self.topic, [b""] * 1025)
        consumer = self.peer.subscribe(self.topic, "s")

        def is_refused(chosen, more):
            body = fields(f1=consumer, f2=0, f8=1) + b"".join(fields(f3=one + more) for one in chosen)
            kind, answer = self.peer.ask(command(ACK, body))
            self.assertEqual(kind, ACK_RESPONSE)
            return 4 in answer

        large = fields(f5=b"\x01" * 17)
        self.assertFalse(is_refused(ids[:-1], large))
        self.assertTrue(is_refused(ids[-1:], large))
        self.assertFalse(is_refused(ids[-1:], b""))
        with self.assertRaises((EOFError, ConnectionError)):
            self.peer.ask(command(ACK, fields(f1=consumer, f2=0, f8=1) + fields(f3=fields(f1=0, f2=0)) * 200000))

    def test_costly_patterns_are_left_to_the_client(self):
        self.server.ask("PUT", "/admin/v2/namespaces/red/lists", {})
        names = [f"persistent://red/lists/{i}" + "a" * 200 for i in range(41)]
        peer = self.connect("admin")
        for name in names[:-1]:
            peer.publish(name, [b""])

        def listed(pattern):
            answer = peer.ask(frame(TOPICS, f1=1, f2=b"red/lists", f4=pattern))[1]
            return answer[3], len(answer.get(2, ()))

        self.assertEqual(listed(b"red/lists/1.*"), ([1], 11))
        self.assertEqual(listed(b"((((){1000}){1000}){1000}){1000}"), ([0], 40))
        self.assertEqual(listed(b"(.*){660}b"), ([0], 40))
        self.assertEqual(peer.ask(frame(WATCH, f1=2, f2=1, f3=b"red/lists", f4=b"(.*){660}b"))[0], ERROR)
        kind, answer = peer.ask(frame(WATCH, f1=3, f2=1, f3=b"red/lists", f4=b"red/lists/4.*"))
        self.assertEqual((kind, answer[3]), (WATCH_SUCCESS, [names[4].encode()]))
        self.connect("admin").publish(names[-1], [b""])
        kind, answer = peer.read()
        self.assertEqual((kind, answer[2]), (WATCH_UPDATE, [names[-1].encode()]))

    def test_a_schema_that_takes_too_many_steps_is_refused(self):
        self.peer.subscribe(self.topic, "s", more=avro(record()))
        self.peer.subscribe(self.topic, "t", more=avro(costly_defaults(100)))
        self.assertEqual(self.peer.ask(self.peer.subscribing(self.topic, "u", more=avro(costly_defaults(5000))))[0],
                         ERROR)

    def test_bodies_and_properties_of_subscriptions_are_limited(self):
        path = f"/admin/v2/{self.name}/subscription/s"
        self.assertEqual(self.server.call("PUT", path, [[]] * 100000, role="red")[0], 413)
        self.assertEqual(self.server.call("PUT", path, {"properties": {"k": "v" * 70000}}, role="red")[0], 413)
        self.server.ask("PUT", path, {"properties": {"k": "v" * 60000}}, role="red")
        self.assertEqual(self.server.call("PUT", f"{path}/properties", {"k": "v" * 70000}, role="red")[0], 413)

    def test_a_message_that_expands_too_much_is_neither_expanded_nor_lost(self):
        for size in EXPANDED_MAX + 1, EXPANDED_MAX:
            self.peer.publish(self.topic, [zlib.compress(bytes(size))], fields(f8=ZLIB, f9=size))
        self.peer.subscribe(self.topic, "s")
        self.peer.ask(frame(CLOSE_CONSUMER, f1=self.peer.number, f2=0))
        consumer = self.open_socket(f"consumer/{self.name}/s")
        message = json.loads(consumer.recv())
        self.assertEqual(len(base64.b64decode(message["payload"])), EXPANDED_MAX)
        consumer.send(json.dumps({"messageId": message["messageId"]}))
        wait_for(lambda: self.stats()["subscriptions"]["s"]["msgBacklog"] == 1)
        self.assertEqual(self.server.call("GET", f"/admin/v2/{self.name}/subscription/s/position/1")[0], 500)
        closing = self.open_socket(f"reader/{self.name}?messageId=earliest").recv_data()[1]
        self.assertEqual(int.from_bytes(closing[:2], "big"), 1009)
        reader = self.open_socket(f"reader/{self.name}?messageId={urllib.parse.quote(closing.split()[-1], safe='')}")
        self.assertEqual(json.loads(reader.recv())["messageId"], message["messageId"])

    def test_websockets_and_idle_connections_keep_nobody_out(self):
        def status_of(role):
            status, peer = self.server.websocket(f"producer/persistent/{role}/space/sockets", role)
            self.addCleanup(peer.close)
            return status

        for _ in range(SOCKETS_MAX // 2):
            wait_for(lambda: status_of("red") == 101)  # those of other tests may still be closing
        self.assertEqual((status_of("red"), status_of("blue")), (503, 101))
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 4096), hard))
        idle = [self.enterContext(socket.create_connection(("127.0.0.1", self.server.http_port), PATIENCE_S))
                for _ in range(1030)]
        for path in "/", "/status.html", "/health", "/metrics", "/admin/v2/tenants":
            self.assertEqual(self.server.call("GET", path)[0], 200)
        self.assertEqual(idle[0].recv(1), b"")


class StateLimit(unittest.TestCase):
    def test_a_tenant_that_has_filled_the_configured_state_leaves_room_for_another(self):
        with Teams(("geminga.stateBytes=1M",)) as server, contextlib.closing(Peer(server.port, "red")) as red:
            name = fields(f6=b"n" * 4000)
            while red.ask(red.subscribing("persistent://red/space/t", "s", SHARED, name))[0] == SUCCESS:
                self.assertLess(red.number, 300)
            self.assertGreater(red.number, 100)
            with contextlib.closing(Peer(server.port, "blue")) as blue:
                blue.subscribe("persistent://blue/space/t", "s")


if __name__ == "__main__":
    unittest.main()
