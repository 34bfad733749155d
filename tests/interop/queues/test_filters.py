"""Filters of subscriptions and consumers, as users of Pulsar's Python client and of WebSockets see them."""

import contextlib
import json
import socket
import unittest
import urllib.parse
import zlib

import pulsar
import websocket

from tests.interop.admin.test_admin import TIMEOUT_S
from tests.interop.admin.test_admin_topics import TopicCase
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS
from tests.interop.support.pulsar_wire import (CONNECT, fields, frame, message_frame, read_any_frame, read_command,
                                               read_frame)
from tests.interop.support.servers import wait_until

COLOURS = ("red", "green", "blue")
RED = {"queue.filter": "colour = 'red'"}
SHARED = pulsar.ConsumerType.Shared
CODECS = (pulsar.CompressionType.NONE, pulsar.CompressionType.LZ4, pulsar.CompressionType.ZLib,
          pulsar.CompressionType.ZSTD, pulsar.CompressionType.SNAPPY)


class FilterCase(TopicCase):
    def create(self, properties=None, name="s"):
        self.check(204, "PUT", f"{self.path}/subscription/{name}", {"properties": properties or {}})

    def send(self, numbers, batch=0, key=str, **options):
        """Message n has the colour n modulo 3. With `batch`, they are sent in batches of that size."""
        if batch:
            options |= {"batching_enabled": True, "batching_max_messages": batch,
                        "batching_max_publish_delay_ms": 600000}
        producer = self.client.create_producer(self.topic, **options)
        for n in numbers:
            properties = {"n": str(n), "colour": COLOURS[n % 3], "TAGS": COLOURS[n % 3]}
            producer.send_async(str(n).encode(), None, properties=properties, partition_key=key(n))
        producer.flush()
        producer.close()

    def subscribe(self, name="s", topic=None, **options):
        consumer = super().subscribe(name, topic, **options)
        self.addCleanup(lambda: consumer.is_connected() and consumer.close())
        return consumer

    def expect(self, consumer, numbers, acknowledges=True):
        messages = [consumer.receive(PATIENCE_MS) for _ in numbers]
        self.assertEqual([int(message.data()) for message in messages], list(numbers))
        self.assertEqual([int(message.properties()["n"]) for message in messages], list(numbers))
        for message in messages if acknowledges else ():
            consumer.acknowledge(message)
        return messages

    def figures(self, name="s"):
        return self.check(200, "GET", f"{self.path}/stats")["subscriptions"][name]

    def await_figure(self, figure, value, name="s"):
        wait_until(f"{figure} {value}", lambda: self.figures(name).get(figure) == value)


class SubscriptionFilters(FilterCase):
    def test_every_kind_of_consumer_gets_only_matching_messages_and_empties_the_backlog(self):
        kinds = (pulsar.ConsumerType.Exclusive, pulsar.ConsumerType.Failover, SHARED, pulsar.ConsumerType.KeyShared)
        for number in range(len(kinds)):
            self.create({"queue.tags": "red || blue", "queue.filter": "n % 2 = 0"}, f"s{number}")
        self.send(range(20))
        for number, codec in enumerate(CODECS, 1):
            self.send(range(20 * number, 20 * number + 20), batch=10, compression_type=codec)
        wanted = [n for n in range(120) if n % 3 != 1 and n % 2 == 0]
        for number, kind in enumerate(kinds):
            self.expect(self.subscribe(f"s{number}", consumer_type=kind), wanted)
            self.await_figure("msgBacklog", 0, f"s{number}")
        figures = self.figures("s0")
        self.assertEqual([figures[f"filter{name}MsgCount"] for name in ("Processed", "Accepted", "Rejected")],
                         [120, 40, 80])
        self.assertEqual(figures["msgOutCounter"], 40)
        metrics = self.ask("GET", "/metrics")[1]
        self.assertRegex(metrics, f'pulsar_subscription_filter_rejected_msg_count{{.*{self.topic}.*"s0".*}} 80')

    def test_the_backlog_counts_only_wanted_entries_without_consumers(self):
        self.create(RED)
        self.send(range(30))
        self.send(range(30, 36), batch=2)
        self.await_figure("msgBacklog", 12)
        self.await_figure("filterUnexaminedEntries", 0)
        analysis = self.check(200, "POST", f"{self.path}/subscription/s/analyzeBacklog")
        self.assertEqual([analysis[name] for name in ("messages", "filterAcceptedMessages", "filterRejectedMessages")],
                         [14, 12, 2])

    def test_an_acknowledged_index_removes_only_its_own_message(self):
        self.create(RED)
        self.send(range(1, 13), batch=12)
        consumer = self.subscribe(consumer_type=SHARED, batch_index_ack_enabled=True)
        consumer.acknowledge(self.expect(consumer, [3, 6, 9, 12], acknowledges=False)[1])
        self.await_figure("unackedMessages", 3)
        consumer.close()
        self.check(204, "PUT", f"{self.path}/unload")
        self.expect(self.subscribe(consumer_type=SHARED, batch_index_ack_enabled=True), [3, 9, 12])
        self.await_figure("msgBacklog", 0)

    def test_a_late_index_removes_no_other_message_after_a_change_and_an_unload(self):
        self.create({"queue.filter": "n IN (1, 2, 63)"})
        self.send(range(64), batch=64)
        options = {"consumer_type": SHARED, "batch_index_ack_enabled": True}
        consumer = self.subscribe(**options)
        late = self.expect(consumer, [1, 2, 63], acknowledges=False)[1]
        consumer.close()
        self.check(204, "PUT", f"{self.path}/subscription/s/properties", {"queue.filter": "n IN (2, 3, 63)"})
        self.check(204, "PUT", f"{self.path}/unload")
        for numbers, index in (([2, 3, 63], None), ([2, 3, 63], 2), ([2, 3], 0), ([3], 0)):
            consumer = self.subscribe(**options)
            messages = self.expect(consumer, numbers, acknowledges=False)
            consumer.acknowledge(late if index is None else messages[index])
            consumer.close()
        self.await_figure("msgBacklog", 0)

    def test_a_consumer_can_have_the_indexes_of_the_producer(self):
        self.create(RED)
        self.send(range(70), batch=7)
        consumer = self.subscribe(batch_index_ack_enabled=True, receiver_queue_size=2,
                                  properties={"queue.indexes": "stored"})
        indexes = [message.message_id().batch_index() for message in self.expect(consumer, range(0, 70, 3))]
        self.assertEqual(indexes, [n % 7 for n in range(0, 70, 3)])
        self.await_figure("msgBacklog", 0)
        with self.assertRaises(pulsar.NotAllowedError):
            self.subscribe("other", properties={"queue.indexes": "mine"})

    def test_a_change_applies_to_what_is_left_and_a_seek_brings_back_the_rest(self):
        self.create(RED)
        self.send(range(6))
        self.await_figure("msgBacklog", 2)
        self.check(204, "PUT", f"{self.path}/subscription/s/properties", {"queue.filter": "n > 2"})
        self.send([6])
        consumer = self.subscribe()
        self.expect(consumer, [3, 6], acknowledges=False)
        consumer.close()
        self.check(204, "POST", f"{self.path}/subscription/s/resetcursor/0")
        self.expect(self.subscribe(), [3, 4, 5, 6])

    def test_a_compacted_read_is_filtered(self):
        self.create(RED)
        self.send(range(12), batch=6, key=lambda n: str(n % 9))
        self.check(204, "PUT", f"{self.path}/compaction")
        wait_until("the compaction", lambda: self.check(200, "GET", f"{self.path}/compaction")["status"] == "SUCCESS")
        self.send(range(12, 16), batch=4)
        self.expect(self.subscribe(is_read_compacted=True), [3, 6, 9, 12, 15])

    def test_a_filter_that_takes_more_than_a_turn_for_a_batch_goes_on(self):
        self.create({"queue.filter": "x=1 OR " * 5000 + "n % 100 = 99"})
        self.send(range(200), batch=100)
        self.expect(self.subscribe(), [99, 199])

    def test_a_wrong_filter_is_refused(self):
        self.create()
        for properties in ({"queue.filter": "a = = 1"}, {"queue.tags": "a ||"}, {"jms.selector": "(" * 100}):
            reason = self.check(412, "PUT", f"{self.path}/subscription/s/properties", properties)["reason"]
            self.assertRegex(reason, f"^{next(iter(properties))}: at column [0-9]+: ")
            self.check(412, "PUT", f"{self.path}/subscription/t", {"properties": properties})
        self.check(412, "PUT", f"{self.path}/properties", RED)

    def test_the_entry_filter_of_pulsar_jms_may_be_named(self):
        self.create()
        self.check(204, "POST", f"{self.path}/entryFilters", {"entryFilterNames": "jms"})


class SubscribeCommands(FilterCase):
    """The Python client cannot set the properties of a subscription."""

    def ask_to_subscribe(self, properties, name="s", durable=True):
        """Returns the connection, and the text of the refusal or None."""
        peer = self.enterContext(socket.create_connection(("127.0.0.1", self.server.port), TIMEOUT_S))
        peer.sendall(CONNECT)
        read_command(peer, 3)
        pairs = {f"f{'0' * i}18": fields(f1=key.encode(), f2=value.encode())
                 for i, (key, value) in enumerate(properties.items())}
        peer.sendall(frame(4, f1=self.full.encode(), f2=name.encode(), f3=1, f4=1, f5=1, f8=int(durable), **pairs))
        kind, answer, _ = read_any_frame(peer)
        return peer, None if kind == 13 else answer[3][0].decode()

    def stored(self):
        return self.check(200, "GET", f"{self.path}/subscription/s/properties")

    def test_properties_are_stored_with_a_new_subscription_only(self):
        self.assertIsNone(self.ask_to_subscribe({"a": "1", "#pulsar.internal.x": "2"})[1])
        self.assertIsNone(self.ask_to_subscribe({"a": "2"})[1])
        self.check(204, "PUT", f"{self.path}/unload")
        self.assertEqual(self.stored(), {"a": "1"})

    def test_another_filter_than_the_stored_one_is_refused(self):
        self.assertIsNone(self.ask_to_subscribe(RED)[1])
        self.assertIsNone(self.ask_to_subscribe(RED)[1])
        self.assertIsNone(self.ask_to_subscribe({})[1])
        self.assertIn("has another filter", self.ask_to_subscribe({"queue.tags": "red"})[1])
        self.assertEqual(self.stored(), RED)

    def test_a_subscription_without_properties_and_consumers_takes_the_filter(self):
        self.create()
        self.assertIsNone(self.ask_to_subscribe(RED)[1])
        self.assertEqual(self.stored(), RED)

    def test_wrong_properties_leave_no_subscription(self):
        self.check(204, "PUT", self.path)
        self.assertEqual(self.ask_to_subscribe({"queue.filter": "a >"})[1],
                         "queue.filter: at column 4: a name or a value is expected")
        self.assertIn("at most 64 KiB", self.ask_to_subscribe({"a": "x" * 70000})[1])
        self.assertEqual(self.check(200, "GET", f"{self.path}/subscriptions"), [])

    def test_a_seek_into_a_cut_batch_is_mapped(self):
        self.create(RED)
        self.send(range(1, 13), batch=12)
        consumer = self.subscribe()
        position = self.expect(consumer, [3, 6, 9, 12])[0].message_id()
        consumer.close()
        peer, _ = self.ask_to_subscribe({})
        peer.sendall(frame(28, f1=1, f2=2, f3=fields(f1=position.ledger_id(), f2=position.entry_id(), f5=0b1100)))
        read_command(peer, 13)
        self.expect(self.subscribe(), [9, 12])

    def test_batches_that_cannot_be_opened_are_delivered_and_counted(self):
        peer, _ = self.ask_to_subscribe(RED)
        peer.sendall(frame(5, f1=self.full.encode(), f2=1, f3=2))
        read_command(peer, 17)
        batches = ((fields(f11=2, f13=fields(f1=b"key", f2=b"secret")), b"encrypted"),
                   (fields(f8=2, f9=64 << 20, f11=2), zlib.compress(bytes(64 << 20))), (fields(f11=2), b"damaged!"))
        for sequence, (metadata, payload) in enumerate(batches):
            peer.sendall(message_frame(1, sequence, payload, metadata))
            read_command(peer, 7)
        peer.sendall(frame(11, f1=1, f2=10))
        for _, payload in batches:
            self.assertTrue(read_frame(peer, 9)[1].endswith(payload))
        self.assertEqual(self.check(200, "GET", f"{self.path}/stats")["opaqueEntries"], 3)

    def test_a_subscription_that_is_not_durable_has_a_filter(self):
        peer, refusal = self.ask_to_subscribe(RED, durable=False)
        self.assertIsNone(refusal)
        self.send(range(1, 4))
        peer.sendall(frame(11, f1=1, f2=1))
        self.assertTrue(read_any_frame(peer)[2].endswith(b"3"))


class ConsumerFilters(FilterCase):
    def join(self, colour, **properties):
        return self.subscribe(consumer_type=SHARED, properties={"queue.tags": colour} | properties)

    def test_unmatched_messages_are_kept_for_a_later_consumer(self):
        self.create()
        red, green = self.join("red"), self.join("green")
        self.send(range(30))
        self.assertEqual(self.drain(red, 10), list(range(0, 30, 3)))
        self.assertEqual(self.drain(green, 10), list(range(1, 30, 3)))
        self.await_figure("filterUnmatchedEntries", 10)
        reasons = self.check(200, "GET", f"{self.path}/subscription/s/why-blocked")
        self.assertIn("noMatchingConsumer", json.dumps(reasons))
        self.assertEqual(self.drain(self.join("*"), 10), list(range(2, 30, 3)))
        self.await_figure("msgBacklog", 0)

    def drain(self, consumer, count):
        messages = [consumer.receive(PATIENCE_MS) for _ in range(count)]
        for message in messages:
            self.assertEqual(message.redelivery_count(), 0)
            consumer.acknowledge(message)
        return sorted(int(message.data()) for message in messages)

    def test_consumers_divide_a_batch(self):
        self.create()
        self.send(range(20), batch=10)
        self.send(range(20, 30), batch=10, compression_type=pulsar.CompressionType.LZ4)
        self.assertEqual(self.drain(self.join("red"), 10), list(range(0, 30, 3)))
        self.await_figure("filterUnmatchedEntries", 3)
        self.assertEqual(self.drain(self.join("green"), 10), list(range(1, 30, 3)))
        self.assertEqual(self.drain(self.join("*"), 10), list(range(2, 30, 3)))
        self.await_figure("msgBacklog", 0)

    def test_a_consumer_without_permits_keeps_no_other_waiting(self):
        self.create()
        slow = self.subscribe(consumer_type=SHARED, properties=RED, receiver_queue_size=1)
        rare = self.subscribe(consumer_type=SHARED, properties={"queue.filter": "n = 899"})
        self.send([*range(0, 899, 3), 899])
        self.expect(rare, [899])
        self.expect(slow, range(0, 899, 3))

    def test_unmatched_messages_are_dropped_if_all_consumers_say_so(self):
        self.create()
        red = self.join("red", **{"queue.unmatched": "drop"})
        self.send(range(9))
        self.send(range(9, 19), batch=5)
        self.expect(red, range(0, 19, 3))
        self.await_figure("msgBacklog", 0)

    def test_filters_that_take_more_than_a_turn_together_go_on(self):
        consumers = [self.subscribe(consumer_type=SHARED, properties={"queue.filter": "x=1 OR " * 140 + f"n = {n}"})
                     for n in range(4)]
        self.send(range(1000), batch=1000, batching_max_allowed_size_in_bytes=1 << 20)
        taken = []
        wait_until("all parts", lambda: self.take_parts(consumers, taken))
        self.assertEqual(self.figures()["filterAcceptedMsgCount"], len(consumers))

    def take_parts(self, consumers, taken):
        """The consumers get their parts of a batch one after the other, in any order."""
        for n, consumer in enumerate(consumers):
            with contextlib.suppress(pulsar.Timeout):
                message = consumer.receive(10)
                self.assertEqual(int(message.data()), n)
                consumer.acknowledge(message)
                taken.append(n)
        return len(taken) == len(consumers)

    def test_an_exclusive_consumer_acknowledges_cumulatively(self):
        consumer = self.subscribe(properties=RED)
        self.send(range(10), batch=10)
        self.send(range(10, 20), batch=10, compression_type=pulsar.CompressionType.ZSTD)
        consumer.acknowledge_cumulative(self.expect(consumer, range(0, 20, 3), acknowledges=False)[-1])
        self.await_figure("msgBacklog", 0)

    def test_a_topic_that_is_not_persistent_is_filtered(self):
        self.topic = f"non-persistent://public/default/{self.topic}"
        self.path = self.topic.replace("://", "/")
        red, green = self.join("red"), self.join("green")
        wait_until("permits", lambda: all(one["availablePermits"] for one in self.figures()["consumers"]))
        self.send(range(6))
        self.send(range(6, 12), batch=6)
        self.expect(red, [0, 3, 6, 9])
        self.expect(green, [1, 4, 7, 10])

    def test_wrong_and_conflicting_filters_are_refused(self):
        self.subscribe(consumer_type=pulsar.ConsumerType.Failover, properties=RED)
        for name, kind, properties in (("s", pulsar.ConsumerType.Failover, {}),
                                       ("t", SHARED, {"queue.filter": "colour ="}),
                                       ("t", SHARED, {"queue.filter": " OR ".join(["n = 1"] * 200)}),
                                       ("t", SHARED, RED | {"queue.unmatched": "later"}),
                                       ("t", pulsar.ConsumerType.Exclusive, RED | {"queue.unmatched": "keep"})):
            with self.assertRaises(pulsar.NotAllowedError):
                self.subscribe(name, consumer_type=kind, properties=properties)
        self.assertEqual(self.check(200, "GET", f"{self.path}/subscriptions"), ["s"])

    def test_a_late_id_of_a_websocket_removes_no_other_message(self):
        self.create({"queue.filter": "n IN (1, 2)"})
        self.send(range(4), batch=4)
        consumer = websocket.create_connection(
            f"ws://127.0.0.1:{self.server.http_port}/ws/v2/consumer/{self.path}/s?pullMode=true", timeout=TIMEOUT_S)
        self.addCleanup(consumer.close)

        def take(numbers):
            consumer.send(json.dumps({"type": "permit", "permitMessages": len(numbers)}))
            messages = [json.loads(consumer.recv()) for _ in numbers]
            self.assertEqual([int(message["properties"]["n"]) for message in messages], numbers)
            return [message["messageId"] for message in messages]

        late = take([1, 2])[1]
        self.check(204, "PUT", f"{self.path}/subscription/s/properties", {"queue.filter": "n IN (0, 1, 9)"})
        self.send([9])
        zero, one = take([0, 1])
        for own in late, zero, *take([9]):
            consumer.send(json.dumps({"messageId": own}))
        wait_until("the acknowledgements", lambda: self.figures()["msgBacklog"] < 2)
        self.assertEqual(self.figures()["msgBacklog"], 1)
        consumer.send(json.dumps({"messageId": one}))
        self.await_figure("msgBacklog", 0)
        self.check(204, "POST", f"{self.path}/subscription/s/resetcursor/0")
        for own in take([0, 1]):  # the fillers behind them go without another permit
            consumer.send(json.dumps({"messageId": own}))
        self.await_figure("msgBacklog", 1)

    def test_a_websocket_gets_no_acknowledged_message_of_a_compacted_batch_again(self):
        self.create()
        self.send(range(4), batch=4, key=lambda n: str(n % 3))
        self.check(204, "PUT", f"{self.path}/compaction")
        wait_until("the compaction", lambda: self.check(200, "GET", f"{self.path}/compaction")["status"] == "SUCCESS")
        consumer = websocket.create_connection(
            f"ws://127.0.0.1:{self.server.http_port}/ws/v2/consumer/{self.path}/s"
            "?pullMode=true&readCompacted=true&negativeAckRedeliveryDelay=1", timeout=TIMEOUT_S)
        self.addCleanup(consumer.close)

        def take(numbers):
            consumer.send(json.dumps({"type": "permit", "permitMessages": len(numbers)}))
            messages = [json.loads(consumer.recv()) for _ in numbers]
            self.assertEqual([int(message["properties"]["n"]) for message in messages], numbers)
            return [message["messageId"] for message in messages]

        one, two, three = take([1, 2, 3])
        consumer.send(json.dumps({"type": "negativeAcknowledge", "messageId": two}))
        wait_until("the batch is sent again", lambda: self.figures()["msgOutCounter"] > 4)
        for own in one, three:
            consumer.send(json.dumps({"messageId": own}))
        self.send([9])
        for own in take([2, 9]):
            consumer.send(json.dumps({"messageId": own}))
        self.await_figure("msgBacklog", 0)

    def test_a_websocket_reader_goes_on_behind_the_id_of_a_consumer_with_its_filter(self):
        def take(place, query, numbers):
            query = urllib.parse.urlencode(query | {"queue.filter": "n > 1"})
            peer = websocket.create_connection(f"ws://127.0.0.1:{self.server.http_port}/ws/v2/{place}?{query}",
                                               timeout=TIMEOUT_S)
            self.addCleanup(peer.close)
            messages = [json.loads(peer.recv()) for _ in numbers]
            self.assertEqual([int(message["properties"]["n"]) for message in messages], numbers)
            return messages[-1]["messageId"]

        self.create()
        self.send(range(5), batch=5)
        self.send([8, 9])
        take(f"reader/{self.path}", {"messageId": take(f"consumer/{self.path}/s", {}, [2])}, [3, 4])

    def test_a_websocket_names_a_filter(self):
        self.send(range(8), batch=4)
        address = f"ws://127.0.0.1:{self.server.http_port}/ws/v2/reader/{self.path}?"
        reader = websocket.create_connection(address + urllib.parse.urlencode(RED | {"messageId": "earliest"}),
                                             timeout=TIMEOUT_S)
        self.addCleanup(reader.close)
        self.assertEqual([json.loads(reader.recv())["properties"]["n"] for _ in range(3)], ["0", "3", "6"])
        with self.assertRaises(websocket.WebSocketBadStatusException) as caught:
            websocket.create_connection(address + "queue.filter=a%3D", timeout=TIMEOUT_S)
        self.assertIn("at column 3", json.loads(caught.exception.resp_body)["reason"])


if __name__ == "__main__":
    unittest.main()
