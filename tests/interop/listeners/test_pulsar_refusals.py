"""Errors for requests that are invalid, repeated or beyond a limit. Codes and texts are those of Apache's
broker."""

import concurrent.futures
import signal
import socket
import subprocess
import sys
import unittest
import urllib.request

from tests.interop.support.pulsar_wire import (CONNECT, fields, frame, message_frame, read_any_frame, read_command,
                                               read_frame)
from tests.interop.listeners.test_pulsar_python import PulsarCase, Standalone

CONNECTED, SUBSCRIBE, PRODUCER, RECEIPT, MESSAGE, FLOW, SUCCESS, ERROR = 3, 4, 5, 7, 9, 11, 13, 14
SEND_ERROR, CLOSE_CONSUMER, PRODUCER_SUCCESS, PARTITIONS, PARTITIONS_RESPONSE = 8, 16, 17, 21, 22
PRODUCER_BUSY, NOT_ALLOWED, TOPIC_NOT_FOUND = 16, 22, 11
EXCLUSIVE, SHARED = 0, 1
NOBODY = (1 << 64) - 1  # no request


def dial(port, greeting=CONNECT):
    peer = socket.create_connection(("127.0.0.1", port), 60)
    peer.sendall(greeting)
    return peer


class Wire(PulsarCase):
    def connect(self, greeting=CONNECT):
        peer = dial(self.server.port, greeting)
        self.addCleanup(peer.close)
        self.connected = read_command(peer, CONNECTED)
        return peer

    def publish(self, peer, topic, count):
        peer.sendall(frame(PRODUCER, f1=topic, f2=1, f3=1))
        read_command(peer, PRODUCER_SUCCESS)
        for sequence in range(count):
            peer.sendall(message_frame(1, sequence, b"%d" % sequence))
            read_command(peer, RECEIPT)


class Refusals(Wire):
    def test_invalid_subscriptions_are_refused(self):
        peer, topic, other = self.connect(), b"persistent://public/default/r", b"non-persistent://public/default/r"
        for values, error, text in (
                ({"f1": topic, "f2": b""}, PRODUCER_BUSY, b"Empty subscription name"),
                ({"f1": topic, "f2": b"pulsar.dedup"}, PRODUCER_BUSY,
                 b"Subscription with reserved subscription name attempted"),
                ({"f1": topic, "f2": b"s", "f3": SHARED, "f11": 1}, NOT_ALLOWED,
                 b"readCompacted only allowed on failover or exclusive subscriptions"),
                ({"f1": other, "f2": b"s", "f11": 1}, NOT_ALLOWED,
                 b"readCompacted only valid on persistent topics")):
            with self.subTest(text):
                peer.sendall(frame(SUBSCRIBE, **{"f3": EXCLUSIVE, **values}, f4=1, f5=7))
                refused = read_command(peer, ERROR)
                self.assertEqual((refused[1], refused[2], refused[3]), ([7], [error], [text]))

    def test_a_name_that_is_too_long_is_not_allowed(self):
        """Clients in C++ try again after InvalidTopicName until their time is up."""
        peer = self.connect()
        peer.sendall(frame(PARTITIONS, f1=b"persistent://public/default/" + b"a" * 5000, f2=3))
        refused = read_command(peer, PARTITIONS_RESPONSE)
        self.assertEqual((refused[2], refused[4]), ([3], [NOT_ALLOWED]))

    def test_partition_requests_without_auto_creation_create_nothing(self):
        peer = self.connect()
        self.assertEqual(self.connected[4], [fields(f4=1, f5=1, f6=1, f8=1)])  # what the broker supports
        self.publish(peer, b"persistent://public/default/there", 1)
        peer.sendall(frame(PRODUCER, f1=b"non-persistent://public/default/there", f2=2, f3=2))
        read_command(peer, PRODUCER_SUCCESS)
        for domain in (b"persistent", b"non-persistent"):
            for name, error in ((b"there", None), (b"missing", [TOPIC_NOT_FOUND])):
                with self.subTest(domain=domain, name=name):
                    topic = domain + b"://public/default/" + name
                    peer.sendall(frame(PARTITIONS, f1=topic, f2=3, f6=0))
                    answer = read_command(peer, PARTITIONS_RESPONSE)
                    self.assertEqual((answer[2], answer.get(4)), ([3], error))

    def test_a_consumer_that_subscribes_twice_gets_everything_again(self):
        peer, topic = self.connect(), b"persistent://public/default/twice"
        subscribe = {"f1": topic, "f2": b"s", "f3": SHARED, "f4": 1}
        peer.sendall(frame(SUBSCRIBE, **subscribe, f5=1))
        read_command(peer, SUCCESS)
        self.publish(peer, topic, 3)
        peer.sendall(frame(FLOW, f1=1, f2=2))
        first = [read_command(peer, MESSAGE)[2] for _ in range(2)]
        peer.sendall(frame(SUBSCRIBE, **subscribe, f5=2))
        self.assertEqual(read_command(peer, SUCCESS)[1], [2])
        peer.sendall(frame(FLOW, f1=1, f2=3))
        again = [read_command(peer, MESSAGE)[2] for _ in range(3)]
        self.assertEqual(sorted(again)[:2], sorted(first))
        self.assertEqual(len({tuple(each) for each in again}), 3)

    def test_a_consumer_may_ask_for_no_new_topic_and_gets_its_epoch_back(self):
        peer, topic = self.connect(), b"persistent://public/default/epoch"
        subscribe = {"f1": topic, "f2": b"s", "f3": EXCLUSIVE, "f4": 1, "f13": 1, "f15": 0, "f19": 7}
        peer.sendall(frame(SUBSCRIBE, **subscribe, f5=1))
        self.assertEqual(read_command(peer, ERROR)[2], [TOPIC_NOT_FOUND])
        self.publish(peer, topic, 1)
        peer.sendall(frame(SUBSCRIBE, **subscribe, f5=2))
        read_command(peer, SUCCESS)
        peer.sendall(frame(FLOW, f1=1, f2=1))
        self.assertEqual(read_command(peer, MESSAGE)[5], [7])

    def test_a_delay_beyond_the_policy_is_refused(self):
        space = f"http://127.0.0.1:{self.server.http_port}/admin/v2/namespaces/public/soon"
        for method, path, body in (("PUT", "", b"{}"),
                                   ("POST", "/delayedDelivery", b'{"active":true,"maxDeliveryDelayInMillis":1000}')):
            urllib.request.urlopen(urllib.request.Request(space + path, body, {"Content-Type": "application/json"},
                                                          method=method), timeout=60).close()
        peer = self.connect()
        self.publish(peer, b"persistent://public/soon/t", 0)
        peer.sendall(message_frame(1, 0, b"x", fields(f19=1001)))  # its publish time is 1
        read_command(peer, RECEIPT)
        peer.sendall(message_frame(1, 1, b"x", fields(f19=1002)))
        self.assertEqual(read_command(peer, SEND_ERROR)[3], [NOT_ALLOWED])


class RefusedConsumers(Wire):
    """Newer clients in C++ subscribe again only if the refused consumer is closed."""

    config = ("allowAutoSubscriptionCreation=false",)

    def test_a_refused_consumer_tries_until_its_subscription_exists(self):
        self.produce(1)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            subscribing = pool.submit(self.subscribe)
            self.assertFalse(concurrent.futures.wait([subscribing], 1).done)
            url = f"http://127.0.0.1:{self.server.http_port}/admin/v2/persistent/public/default/{self.topic}"
            request = urllib.request.Request(f"{url}/subscription/s", b'{"ledgerId":-1,"entryId":-1}',
                                             {"Content-Type": "application/json"}, method="PUT")
            urllib.request.urlopen(request, timeout=60).close()
        self.assertEqual(self.numbers(subscribing.result(), 1), [0])

    def test_only_those_clients_get_a_close(self):
        for client, answer in ((b"Pulsar-CPP-v4.0.1", CLOSE_CONSUMER), (b"Pulsar-CPP-v4.2.0", CLOSE_CONSUMER),
                               (b"Pulsar-CPP-v4.0.0", ERROR), (b"Pulsar-CPP-v3.7.2", ERROR),
                               (b"Pulsar-Java-v4.1.0", ERROR)):
            with self.subTest(client):
                peer = self.connect(frame(2, f1=client, f4=20))
                for request in 1, 2:
                    peer.sendall(frame(SUBSCRIBE, f1=self.topic.encode(), f2=b"s", f3=SHARED, f4=7, f5=request))
                    kind, _, _ = read_any_frame(peer)
                    self.assertEqual(kind, ERROR if request == 1 else answer)


class SeveralTopics(PulsarCase):
    """Consumers of several topics in C++ crash if the answers to UNSUBSCRIBE come too early."""

    program = """
import sys, pulsar
client = pulsar.Client(sys.argv[1], logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
for i in range(400):
    client.subscribe([f"non-persistent://public/default/{i}-{j}" for j in range(4)], "s").unsubscribe()
client.close()
"""

    def test_unsubscribing_from_several_topics_does_not_crash_the_client(self):
        done = subprocess.run([sys.executable, "-c", self.program, self.server.url], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False, timeout=300)
        self.assertEqual(done.returncode, 0, done.stderr[-2000:])


class EntryMetadata(Wire):
    package = "org.apache.pulsar.common.intercept.Append"
    config = (f"brokerEntryMetadataInterceptors={package}IndexMetadataInterceptor",
              "exposingBrokerEntryMetadataToClientEnabled=true")

    def test_clients_that_ask_get_broker_entry_metadata(self):
        asking = frame(2, f1=b"test", f4=21, f10=fields(f2=1))
        for number, (greeting, begins) in enumerate(((asking, b"\x0e\x02"), (CONNECT, b"\x0e\x01"))):
            with self.subTest(begins):
                peer, topic = self.connect(greeting), b"persistent://public/default/stamped-%d" % number
                peer.sendall(frame(SUBSCRIBE, f1=topic, f2=b"s", f3=EXCLUSIVE, f4=1, f5=1))
                read_command(peer, SUCCESS)
                self.publish(peer, topic, 2)
                peer.sendall(frame(FLOW, f1=1, f2=2))
                behind = [read_frame(peer, MESSAGE)[1] for _ in range(2)]
                self.assertEqual({each[:2] for each in behind}, {begins})
                self.assertTrue(behind[1].endswith(b"1"))
                if begins == b"\x0e\x02":  # the index is field 2; a checksum follows
                    self.assertEqual(behind[1][2:10], b"\0\0\0\x02" + fields(f2=1) + b"\x0e\x01")


class ConnectionLimits(unittest.TestCase):
    def check_limit(self, *config):
        server = Standalone(config)
        self.addCleanup(server.folder.cleanup)
        server.start()
        peers = []
        for _ in range(3):
            peers.append(dial(server.port))
            self.addCleanup(peers[-1].close)
            if len(peers) < 3:  # the broker's loops may accept connections in another order than they came
                read_command(peers[-1], CONNECTED)
        refused = read_command(peers[2], ERROR)
        self.assertEqual((refused[1], refused[2]), ([NOBODY], [NOT_ALLOWED]))
        self.assertIn(b"Reached the maximum number of connections", refused[3][0])
        with self.assertRaises((EOFError, ConnectionError)):
            read_command(peers[2], CONNECTED)
        with urllib.request.urlopen(f"http://127.0.0.1:{server.http_port}/metrics") as answer:
            metrics = answer.read().decode()
        self.assertIn('\ngeminga_listener_connections{listener="pulsar"} 2\n', metrics)
        self.assertRegex(metrics, r'\ngeminga_listener_connections_refused_total\{listener="pulsar"\} [1-9]')
        peers[0].close()
        while True:  # until the broker has seen both ends
            with dial(server.port) as peer:
                try:
                    read_command(peer, CONNECTED)
                    break
                except (EOFError, ConnectionError):
                    continue
        self.assertEqual(server.end(signal.SIGTERM), 0)

    def test_the_total_limit_holds_on_one_and_several_loops(self):
        for loops in (1, 3):
            with self.subTest(loops=loops):
                self.check_limit("brokerMaxConnections=2", f"numIOThreads={loops}")

    def test_the_limit_for_one_address(self):
        self.check_limit("brokerMaxConnectionsPerIp=2", "numIOThreads=2")


if __name__ == "__main__":
    unittest.main()
