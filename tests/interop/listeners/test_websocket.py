"""Pulsar's WebSocket API with websocket-client, the package that Pulsar's manual uses for Python."""

import base64
import http.client
import json
import signal
import socket as sockets
import time
import unittest
import urllib.request
import uuid

import pulsar
import websocket

from tests.interop.support import pulsar_wire as wire
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.servers import START_TIMEOUT_S, wait_until
from tests.interop.listeners.test_pulsar_access import Guarded, token
from tests.interop.listeners.test_pulsar_outage import SINGLE
from tests.interop.listeners.test_pulsar_python import Standalone

MESSAGE_MAX = 1 << 20
CONNECT, CONNECTED, SUBSCRIBE, PRODUCER, SEND_RECEIPT, FLOW, SUCCESS = 2, 3, 4, 5, 7, 11, 13
PRODUCER_SUCCESS, PING, PONG, REACHED_END_OF_TOPIC = 17, 18, 19, 27


def payload(text):
    return base64.b64encode(text.encode()).decode()


def text_of(message):
    return base64.b64decode(message["payload"]).decode()


class WebSocketTest(unittest.TestCase):
    server = Standalone()

    @classmethod
    def setUpClass(cls):
        cls.server.start()

    @classmethod
    def tearDownClass(cls):
        status = cls.server.end(signal.SIGTERM)
        cls.server.folder.cleanup()
        assert status == 0, f"the server ended with {status}"

    def setUp(self):
        self.topic = f"{self.id().rsplit('.', 1)[-1]}-{uuid.uuid4().hex[:6]}"

    def connect(self, kind, rest="", version="v2/", topic=None):
        path = f"ws/{version}{kind}/persistent/public/default/{topic or self.topic}{rest}"
        if not version:
            path = path.replace("/default/", "/standalone/default/")
        socket = websocket.create_connection(f"ws://127.0.0.1:{self.server.http_port}/{path}",
                                             timeout=START_TIMEOUT_S)
        self.addCleanup(socket.close)
        return socket

    def call(self, method, path):
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.server.http_port}/admin/v2/persistent/public/default/{path}", method=method)
        with urllib.request.urlopen(request, timeout=START_TIMEOUT_S) as answer:
            text = answer.read()
        return json.loads(text) if text else None

    def refused(self, path):
        with self.assertRaises(websocket.WebSocketBadStatusException) as caught:
            websocket.create_connection(f"ws://127.0.0.1:{self.server.http_port}/{path}", timeout=START_TIMEOUT_S)
        return caught.exception.status_code, json.loads(caught.exception.resp_body)["reason"]

    def publish(self, socket, *texts):
        for text in texts:
            socket.send(json.dumps({"payload": payload(text)}))
        for _ in texts:
            self.assertEqual(json.loads(socket.recv())["result"], "ok")

    def receive(self, socket, count=1, acknowledge=True):
        messages = [json.loads(socket.recv()) for _ in range(count)]
        for message in messages if acknowledge else ():
            socket.send(json.dumps({"messageId": message["messageId"]}))
        return messages

    def refuse(self, socket, message):
        socket.send(json.dumps({"type": "negativeAcknowledge", "messageId": message["messageId"]}))

    def with_dead_letters(self, more=""):
        """Returns a consumer, and one of its dead letters."""
        dead = self.connect("consumer", "/dead", topic=f"{self.topic}-mine-DLQ")
        return self.connect("consumer", "/mine?subscriptionType=Shared&negativeAckRedeliveryDelay=10"
                                        f"&maxRedeliverCount=1{more}"), dead

    def pulsar_producer(self, **options):
        client = pulsar.Client(f"pulsar://127.0.0.1:{self.server.port}",
                               logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        return client.create_producer(self.topic, **options)

    def publish_batch(self, texts):
        producer = self.pulsar_producer(batching_enabled=True, batching_max_publish_delay_ms=60_000)
        for text in texts:
            producer.send_async(text.encode(), lambda *_: None)
        producer.flush()

    def test_the_manuals_example(self):
        consumer = self.connect("consumer", "/mine")
        producer = self.connect("producer")
        producer.send(json.dumps({"payload": payload("Hello World"), "context": 5, "key": "k",
                                  "properties": {"key1": "value1", "key2": "value2"},
                                  "eventTime": "2026-12-24T11:00:00.5+01:00"}))
        answer = json.loads(producer.recv())
        self.assertEqual((answer["result"], answer["context"]), ("ok", "5"))
        message, = self.receive(consumer)
        self.assertEqual(message["messageId"], answer["messageId"])
        self.assertEqual((text_of(message), message["properties"], message["key"], message["redeliveryCount"]),
                         ("Hello World", {"key1": "value1", "key2": "value2"}, "k", 0))
        self.assertEqual(message["eventTime"], "2026-12-24T10:00:00.500Z")
        reader = self.connect("reader", "?messageId=earliest")
        self.assertEqual(text_of(self.receive(reader)[0]), "Hello World")

    def test_acknowledged_messages_are_not_delivered_again(self):
        consumer = self.connect("consumer", "/mine")
        self.publish(self.connect("producer", "?batchingEnabled=true&batchingMaxPublishDelay=10"), *"abc")
        self.assertEqual([text_of(message) for message in self.receive(consumer, 3)], list("abc"))
        consumer.close()
        self.publish(self.connect("producer"), "d")
        consumer = self.connect("consumer", "/mine")
        self.assertEqual(text_of(self.receive(consumer)[0]), "d")

    def test_the_queue_size_limits_messages_without_acknowledgement(self):
        consumer = self.connect("consumer", "/mine?receiverQueueSize=2&subscriptionType=Shared")
        self.publish(self.connect("producer"), *"abc")
        first, _ = self.receive(consumer, 2, acknowledge=False)
        consumer.send('{"type": "isEndOfTopic"}')
        self.assertEqual(json.loads(consumer.recv()), {"endOfTopic": False})  # and not the message c
        consumer.send(json.dumps({"messageId": first["messageId"]}))
        self.assertEqual(text_of(self.receive(consumer)[0]), "c")

    def test_permits_in_pull_mode(self):
        consumer = self.connect("consumer", "/mine?pullMode=true")
        self.publish(self.connect("producer"), *"abc")
        consumer.send('{"type": "permit", "permitMessages": 2}')
        self.assertEqual([text_of(message) for message in self.receive(consumer, 2)], ["a", "b"])
        consumer.send('{"type": "isEndOfTopic"}')
        self.assertEqual(json.loads(consumer.recv()), {"endOfTopic": False})
        consumer.send('{"type": "permit", "permitMessages": 1}')
        self.assertEqual(text_of(self.receive(consumer)[0]), "c")

    def test_negative_acknowledgements_and_dead_letters(self):
        consumer, dead = self.with_dead_letters()
        self.publish(self.connect("producer"), "a")
        for count in range(2):
            message, = self.receive(consumer, acknowledge=False)
            self.assertEqual(message["redeliveryCount"], count)
            self.refuse(consumer, message)
        self.assertEqual(text_of(self.receive(dead)[0]), "a")

    def test_a_chunked_message_becomes_a_dead_letter(self):
        consumer, dead = self.with_dead_letters()
        text = uuid.uuid4().hex * 170_000  # above maxMessageSize
        self.pulsar_producer(chunking_enabled=True).send(text.encode())
        for socket in consumer, dead:
            socket.frame_buffer.skip_utf8_validation = socket.cont_frame.skip_utf8_validation = True  # it is slow
        for _ in range(2):
            self.refuse(consumer, self.receive(consumer, acknowledge=False)[0])
        self.assertTrue(text_of(self.receive(dead)[0]) == text)

    def test_only_the_refused_message_of_a_batch_comes_again(self):
        consumer, dead = self.with_dead_letters()
        self.publish_batch("abc")
        self.receive(consumer, 2)
        for count in range(2):
            message, = self.receive(consumer, acknowledge=False)
            self.assertEqual((text_of(message), message["redeliveryCount"]), ("c", count))
            self.refuse(consumer, message)
        self.assertEqual(text_of(self.receive(dead)[0]), "c")

    def test_the_copy_of_an_acknowledged_message_is_neither_delivered_nor_dead_lettered(self):
        consumer, dead = self.with_dead_letters("&pullMode=true")
        self.publish_batch("abc")
        consumer.send('{"type": "permit", "permitMessages": 4}')
        first, late, _ = self.receive(consumer, 3, acknowledge=False)
        self.refuse(consumer, first)
        self.assertEqual(text_of(self.receive(consumer)[0]), "a")  # so the copies of b and c wait
        consumer.send(json.dumps({"messageId": late["messageId"]}))
        consumer.send('{"type": "permit", "permitMessages": 2}')
        message, = self.receive(consumer, acknowledge=False)
        self.assertEqual(text_of(message), "c")
        self.refuse(consumer, message)
        self.assertEqual(text_of(self.receive(dead)[0]), "c")

    def test_the_copy_of_an_acknowledged_batch_is_neither_delivered_nor_dead_lettered(self):
        consumer, dead = self.with_dead_letters("&pullMode=true")
        self.publish_batch("ab")
        consumer.send('{"type": "permit", "permitMessages": 3}')
        first, late = self.receive(consumer, 2, acknowledge=False)
        self.refuse(consumer, first)
        self.receive(consumer)
        consumer.send(json.dumps({"messageId": late["messageId"]}))
        while self.call("GET", f"{self.topic}/stats")["subscriptions"]["mine"]["msgBacklog"]:
            time.sleep(0.02)
        self.publish(self.connect("producer"), "c")
        consumer.send('{"type": "permit", "permitMessages": 3}')
        for text in "cc":
            message, = self.receive(consumer, acknowledge=False)
            self.assertEqual(text_of(message), text)
            self.refuse(consumer, message)
        self.assertEqual(text_of(self.receive(dead)[0]), "c")

    def test_unacknowledged_messages_return_after_the_timeout_and_then_become_dead_letters(self):
        consumer, dead = self.with_dead_letters("&ackTimeoutMillis=1000")
        self.publish(self.connect("producer"), "a")
        first, again = self.receive(consumer, 2, acknowledge=False)
        self.assertEqual(first["messageId"], again["messageId"])
        self.assertEqual((first["redeliveryCount"], again["redeliveryCount"]), (0, 1))
        self.assertEqual(text_of(self.receive(dead)[0]), "a")

    def test_the_end_of_a_terminated_topic(self):
        consumer = self.connect("consumer", "/mine")
        self.publish(self.connect("producer"), "a")
        self.receive(consumer)
        self.call("POST", f"{self.topic}/terminate")
        while True:  # the broker sends the notice after its answer
            consumer.send('{"type": "isEndOfTopic"}')
            if json.loads(consumer.recv()) == {"endOfTopic": True}:
                break
        status, reason = self.refused(f"ws/v2/producer/persistent/public/default/{self.topic}")
        self.assertEqual(status, 503, reason)

    def wire_peer(self, version):
        peer = self.enterContext(sockets.create_connection(("127.0.0.1", self.server.port), START_TIMEOUT_S))
        peer.sendall(wire.frame(CONNECT, f1=version, f4=21))
        wire.read_command(peer, CONNECTED)
        return peer

    def test_a_reader_learns_of_the_end_behind_an_incomplete_chunked_message(self):
        self.publish(self.connect("producer"), "a")
        peer = self.wire_peer(b"test")
        peer.sendall(wire.frame(PRODUCER, f1=f"persistent://public/default/{self.topic}".encode(), f2=1, f3=1))
        wire.read_command(peer, PRODUCER_SUCCESS)
        peer.sendall(wire.message_frame(1, 0, b"half", wire.fields(f26=b"u", f27=2, f28=8, f29=0)))
        wire.read_command(peer, SEND_RECEIPT)
        self.call("POST", f"{self.topic}/terminate")
        reader = self.connect("reader", "?messageId=earliest")
        self.assertEqual(text_of(self.receive(reader)[0]), "a")

        def is_at_end():
            reader.send('{"type": "isEndOfTopic"}')
            return json.loads(reader.recv()) == {"endOfTopic": True}
        wait_until("the reader knows of the end", is_at_end)

    def test_the_end_is_not_sent_to_libraries_that_would_reconnect(self):
        self.publish(self.connect("producer"), "a")
        self.call("POST", f"{self.topic}/terminate")
        peers = [self.wire_peer(version)
                 for version in (b"Pulsar-CPP-v3.7.0", b"Pulsar Go v0.15.0", b"Pulsar-Java-v4.0.0")]
        for peer in peers:
            peer.sendall(wire.frame(SUBSCRIBE, f1=f"persistent://public/default/{self.topic}".encode(),
                                    f2=b"s", f3=1, f4=1, f5=1))
            wire.read_command(peer, SUCCESS)
            peer.sendall(wire.frame(FLOW, f1=1, f2=10))
        wire.read_command(peers.pop(), REACHED_END_OF_TOPIC)  # all consumers of a subscription are told at once
        for peer in peers:
            peer.sendall(wire.frame(PING))
            self.assertEqual(wire.read_any_frame(peer)[0], PONG)

    def test_partitions_and_several_topics(self):
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.server.http_port}/admin/v2/persistent/public/default/{self.topic}/partitions",
            b"3", {"Content-Type": "application/json"}, method="PUT")
        urllib.request.urlopen(request, timeout=START_TIMEOUT_S).close()
        other = f"{self.topic}-other"
        socket = websocket.create_connection(
            f"ws://127.0.0.1:{self.server.http_port}/ws/v3/consumer/mine?topics="
            f"persistent://public/default/{self.topic},persistent://public/default/{other}", timeout=START_TIMEOUT_S)
        self.addCleanup(socket.close)
        producer = self.connect("producer")
        for number in range(9):
            producer.send(json.dumps({"payload": payload(str(number)), "key": str(number)}))
            producer.recv()
        self.publish(self.connect("producer", topic=other), "x")
        self.assertEqual(sorted(text_of(message) for message in self.receive(socket, 10)), [*"012345678", "x"])
        socket.close()
        for name in (*(f"{self.topic}-partition-{number}" for number in range(3)), other):
            self.assertEqual(self.call("GET", f"{name}/stats")["subscriptions"]["mine"]["msgBacklog"], 0)

    def test_the_routing_mode_chooses_partitions(self):
        for mode, used in ("", 1), ("?messageRoutingMode=RoundRobinPartition", 3):
            topic = f"{self.topic}-{used}"
            request = urllib.request.Request(
                f"http://127.0.0.1:{self.server.http_port}/admin/v2/persistent/public/default/{topic}/partitions",
                b"3", {"Content-Type": "application/json"}, method="PUT")
            urllib.request.urlopen(request, timeout=START_TIMEOUT_S).close()
            self.publish(self.connect("producer", mode, topic=topic), *"012345678")
            counts = [self.call("GET", f"{topic}-partition-{number}/stats")["msgInCounter"] for number in range(3)]
            self.assertEqual(sorted(counts), [0, 0, 9] if used == 1 else [3, 3, 3])

    def test_the_codes_of_invalid_commands(self):
        for command, status in (("{", 1007), ('{"messageId": "AAAA"}', 1007), ('{"type": "permit"}', 1007),
                                ("{}", 1011), ('{"messageId": "!!"}', 1011)):
            consumer = self.connect("consumer", "/s")
            consumer.send(command)
            _, frame = consumer.recv_data_frame()
            self.assertEqual(int.from_bytes(frame.data[:2]), status, command)
            consumer.close()
        reader = self.connect("reader", "?messageId=earliest")
        for command in '{"messageId": "!!"}', '{"type": "permit"}', '{"type": "isEndOfTopic"}':
            reader.send(command)
        self.assertEqual(json.loads(reader.recv()), {"endOfTopic": False})

    def test_a_delay_may_be_in_quotes_or_have_a_fraction(self):
        consumer, producer = self.connect("consumer", "/s?subscriptionType=Shared"), self.connect("producer")
        for delay in ({"deliverAfterMs": "3600000"}, {"deliverAt": 9e12}):
            producer.send(json.dumps({"payload": payload("later"), **delay}))
            producer.recv()
        self.publish(producer, "now")
        self.assertEqual(text_of(self.receive(consumer)[0]), "now")

    def test_errors_of_single_messages(self):
        producer = self.connect("producer")
        for message, result in (("{", "send-error:3"), ('{"payload": "%"}', "send-error:7"),
                                ('{"payload": "", "deliverAt": "soon"}', "send-error:3"),
                                ('{"payload": "", "deliverAt": "2099-06-01"}', "send-error:3"),
                                ("[]", "send-error:3"), ('{"context": "c"}', "send-error:7")):
            producer.send(message)
            answer = json.loads(producer.recv())
            self.assertEqual(answer["result"], result, answer)
        self.assertEqual(answer["context"], "c")
        self.publish(producer, "still open")

    def test_refused_connections(self):
        base = f"persistent/public/default/{self.topic}"
        for path, status, reason in (
                (f"ws/v2/consumer/{base}/mine?subscriptionType=Any", 400, "Invalid subscriptionType Any"),
                (f"ws/v2/consumer/{base}/mine?receiverQueueSize=x", 400, "Invalid receiverQueueSize x"),
                (f"ws/v2/producer/{base}?compressionType=RAR", 400, "Invalid compressionType RAR"),
                (f"ws/v2/producer/{base}?producerName={'n' * 4097}", 400, "Invalid producerName"),
                (f"ws/v2/consumer/{base}/mine?subscriptionType=Shared&readCompacted=true", 409, "readCompacted"),
                (f"ws/v2/reader/{base}?messageId=%25", 400, "Invalid messageId"),
                (f"ws/v3/consumer/mine?topics={'t,' * 1000}t", 400, "At most 1000 topics"),
                ("ws/v2/producer/persistent/public/absent/t", 404, "Namespace")):
            got = self.refused(path)
            self.assertEqual((got[0], reason in got[1]), (status, True), got)
        self.connect("consumer", "/mine")
        self.assertEqual(self.refused(f"ws/v2/consumer/{base}/mine")[0], 409)
        plain = http.client.HTTPConnection("127.0.0.1", self.server.http_port, timeout=START_TIMEOUT_S)
        self.addCleanup(plain.close)
        plain.request("GET", f"/ws/v2/producer/{base}")
        self.assertEqual(plain.getresponse().status, 400)

    def test_large_messages(self):
        producer, reader = self.connect("producer"), self.connect("reader")
        text = "x" * (MESSAGE_MAX * 3 // 4 - 100)
        self.publish(producer, text)
        self.assertEqual(text_of(self.receive(reader)[0]), text)
        producer.send("x" * (MESSAGE_MAX + 1))
        _, frame = producer.recv_data_frame()
        self.assertEqual((frame.opcode, int.from_bytes(frame.data[:2])), (websocket.ABNF.OPCODE_CLOSE, 1009))

    def test_a_large_message_comes_in_fragments_that_no_answer_interrupts(self):
        producer, reader = self.connect("producer"), self.connect("reader")
        texts = [uuid.uuid4().hex * 20_000 + "x" * extra for extra in range(3)]
        self.publish(producer, *texts)
        for _ in range(20):
            reader.send(json.dumps({"type": "isEndOfTopic"}))
        first, fragments, messages = websocket.ABNF.OPCODE_TEXT, [], []
        while len(messages) < 23:
            frame = reader.recv_frame()
            self.assertEqual(frame.opcode, websocket.ABNF.OPCODE_CONT if fragments else first)
            self.assertLess(len(frame.data), 300_000)
            fragments.append(frame.data)
            if frame.fin:
                messages.append(json.loads(b"".join(fragments)))
                fragments.clear()
        self.assertEqual([text_of(message) for message in messages if "payload" in message], texts)

    def test_the_old_path(self):
        reader = self.connect("reader", version="")
        self.publish(self.connect("producer", version=""), "old")
        self.assertEqual(text_of(self.receive(reader)[0]), "old")


class TwoBrokersTest(unittest.TestCase):
    def test_topics_of_the_other_broker_and_a_broker_that_stops(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.close)
        brokers = [Broker(cluster, Address(), (*SINGLE, "webSocketServiceEnabled=true")) for _ in range(2)]
        for broker in brokers:
            self.addCleanup(broker.close)
            broker.start()
        topic = "persistent/public/default/shared"
        consumer, reader = (websocket.create_connection(
            f"ws://127.0.0.1:{broker.address.http_port}/ws/v2/{kind}", timeout=START_TIMEOUT_S)
            for broker, kind in zip(brokers, (f"consumer/{topic}/s", f"reader/{topic}")))  # one of them is no owner
        self.addCleanup(reader.close)
        for broker in brokers:
            producer = websocket.create_connection(
                f"ws://127.0.0.1:{broker.address.http_port}/ws/v2/producer/{topic}", timeout=START_TIMEOUT_S)
            producer.send(json.dumps({"payload": payload("x")}))
            self.assertEqual(json.loads(producer.recv())["result"], "ok")
            producer.close()
        for socket in consumer, reader:
            self.assertEqual([text_of(json.loads(socket.recv())) for _ in range(2)], ["x", "x"])
        self.assertEqual(brokers[0].end(), 0)
        _, frame = consumer.recv_data_frame()
        self.assertEqual((frame.opcode, int.from_bytes(frame.data[:2])), (websocket.ABNF.OPCODE_CLOSE, 1001))


class GuardedWebSocketTest(Guarded):
    def status(self, kind, query="", **options):
        path = f"{self.web.replace('http', 'ws', 1)}/ws/v2/{kind}{query}"
        try:
            websocket.create_connection(path, timeout=START_TIMEOUT_S, **options).close()
            return 101
        except websocket.WebSocketBadStatusException as error:
            return error.status_code

    def test_permissions_and_the_two_ways_to_send_a_token(self):
        topic = "persistent/team/space/guarded"
        writer, reader = token({"sub": "writer"}), token({"sub": "reader"})
        password = base64.b64encode(b"writer:123456").decode()
        self.assertEqual(self.status(f"producer/{topic}", f"?token={writer}"), 101)
        self.assertEqual(self.status(f"producer/{topic}", header=[f"Authorization: Bearer {writer}"]), 101)
        self.assertEqual(self.status(f"producer/{topic}", header=[f"Authorization: Basic {password}"]), 101)
        self.assertEqual(self.status(f"consumer/{topic}/mine", f"?token={reader}"), 101)
        self.assertEqual(self.status(f"producer/{topic}", f"?token={reader}"), 403)
        self.assertEqual(self.status(f"reader/{topic}", f"?token={writer}"), 403)
        self.assertEqual(self.status(f"producer/{topic}"), 403)  # the anonymous role
        self.assertEqual(self.status(f"producer/{topic}", "?token=wrong"), 401)

    def test_a_socket_is_closed_when_the_permission_is_revoked(self):
        grants = "/admin/v2/namespaces/team/space/permissions/second"
        topic, query = "persistent/team/space/revoked", f"?token={token({'sub': 'second'})}"
        self.ask("POST", grants, ["produce", "consume"])
        sockets = [websocket.create_connection(f"{self.web.replace('http', 'ws', 1)}/ws/v2/{kind}{query}",
                                               timeout=START_TIMEOUT_S)
                   for kind in (f"producer/{topic}", f"consumer/{topic}/second")]
        self.ask("DELETE", grants)
        for socket in sockets:
            _, frame = socket.recv_data_frame()
            self.assertEqual((frame.opcode, int.from_bytes(frame.data[:2])), (websocket.ABNF.OPCODE_CLOSE, 1008))
            socket.close()

    def test_each_of_several_topics_needs_a_permission(self):
        path = f"{self.web.replace('http', 'ws', 1)}/ws/v3/consumer/mine?token={token({'sub': 'reader'})}&topics="
        websocket.create_connection(f"{path}persistent://team/space/a", timeout=START_TIMEOUT_S).close()
        with self.assertRaises(websocket.WebSocketBadStatusException) as caught:
            websocket.create_connection(f"{path}persistent://team/space/a,persistent://public/default/b",
                                        timeout=START_TIMEOUT_S)
        self.assertEqual(caught.exception.status_code, 403)


if __name__ == "__main__":
    unittest.main()
