"""Queues of the type stream. With AMQP_SERVER=rabbitmq the class Reading asks RabbitMQ."""

import random
import signal
import tempfile
import time
import unittest
import urllib.error
from pathlib import Path

import confluent_kafka
import pulsar
from confluent_kafka import admin

from tests.interop.amqp.test_amqp_regions import RegionsCase
from tests.interop.amqp.test_amqp_topics import TopicCase, numbered
from tests.interop.storage.test_offload import on_bookies
from tests.interop.support.amqp_frames import Typed
from tests.interop.support.amqp_servers import AmqpBrokers, AmqpCase, rabbitmq_differs
from tests.interop.support.amqp_wire import PATIENCE_S, unique
from tests.interop.support.laggards import samples
from tests.interop.support.regions import replicate
from tests.interop.support.servers import wait_until

STREAM = {"x-queue-type": "stream"}
OFFSET, FILTER, VALUE = "x-stream-offset", "x-stream-filter", "x-stream-filter-value"


def fill(channel, queue, bodies, **properties):
    for body in bodies:
        channel.publish("", queue, body, **properties)
    assert channel.wait_confirms() == []


def follow(channel, queue, start=None, prefetch=100, arguments=None):
    channel.qos(prefetch)
    channel.consume(queue, arguments=({} if start is None else {OFFSET: start}) | (arguments or {}))
    return channel


def take(channel, count):
    """The offsets and bodies of the next messages, which it acknowledges."""
    taken = []
    for _ in range(count):
        message = channel.receive()
        channel.ack(message.tag)
        taken.append((message.headers[OFFSET], message.body))
    return taken


def in_order(count, first=0):
    return list(enumerate(numbered(count, first), first))


class Reading(AmqpCase):
    def setUp(self):
        super().setUp()
        self.amqp = self.channel(confirms=True)
        self.amqp.declare(self.queue, STREAM)

    def follow(self, *start, **options):
        return follow(self.channel(), self.queue, *start, **options)

    def fill(self, count, first=0, **properties):
        for body in numbered(count, first):  # RabbitMQ's `last` is the last chunk
            fill(self.amqp, self.queue, [body], **properties)

    def test_each_consumer_begins_where_it_asks(self):
        early = self.follow("last")
        self.fill(3)
        starts = [("first", 0), ("last", 2), ("next", 3), (None, 3), (1, 1), (Typed("b", 2), 2), (-5, 0), (3, 3),
                  (5, 5), ("1D", 0), ("90Y", 0), (Typed("T", 5), 0), (Typed("T", 1 << 33), 3)]
        readers = [(self.follow(start), start, first) for start, first in starts]
        self.fill(4, 3)
        for reader, start, first in [*readers, (early, "last of none", 0)]:
            self.assertEqual(take(reader, 7 - first), in_order(7 - first, first), start)

    def test_a_time_is_that_of_the_broker_and_not_of_the_publisher(self):
        self.fill(1, timestamp=1 << 34)
        border = int(time.time()) + 1
        wait_until("the next second has begun", lambda: time.time() > border)
        self.fill(2, 1, timestamp=5)
        message = self.follow(Typed("T", border)).receive()
        self.assertEqual((message.headers[OFFSET], message.properties["timestamp"]), (1, 5))

    def test_a_message_keeps_its_properties_and_its_place(self):
        self.amqp.bind(self.queue, self.amqp.declare_exchange(self.exchange, "fanout"))
        properties = {"priority": 9, "expiration": "0", "delivery_mode": 2, "message_id": "m"}
        self.fill(1)
        self.amqp.publish(self.exchange, "k", headers={OFFSET: 77, "h": "v"}, **properties)
        self.amqp.wait_confirms()
        reader = self.follow("first")
        self.assertEqual(take(reader, 1), in_order(1))
        message = reader.receive()
        self.assertFalse(message.redelivered)
        self.assertEqual((message.exchange, message.key, message.properties),
                         (self.exchange, "k", properties | {"headers": {OFFSET: 1, "h": "v"}}))

    def test_each_settlement_is_credit_and_removes_or_returns_nothing(self):
        self.fill(8)
        reader = self.follow(0, prefetch=2)
        offsets = [reader.receive().headers[OFFSET] for _ in range(2)]
        for settle in (lambda: reader.ack(1), lambda: reader.nack(2), lambda: reader.reject(3),
                       lambda: reader.reject(4, requeue=False)):
            reader.count(self.queue)  # the answer comes behind the deliveries
            self.assertFalse(reader.inbox)
            settle()
            offsets.append(reader.receive().headers[OFFSET])
        self.assertEqual(offsets, list(range(6)))
        reader.close()
        self.assertEqual(take(self.follow("first"), 8), in_order(8))

    @rabbitmq_differs("its filter passes some other values")
    def test_a_filter_passes_only_its_values(self):
        for body in numbered(200):
            fill(self.amqp, self.queue, [body], headers={VALUE: body.decode()})
        self.fill(1, 200)
        self.fill(1, 201, headers={VALUE: "000007"})
        for arguments, offsets in (({FILTER: "000007"}, [7, 201]), ({FILTER: ["000150", 5, "000007"]}, [7, 150, 201]),
                                   ({FILTER: "000007", "x-stream-match-unfiltered": True}, [7, 200, 201])):
            reader = self.follow("first", prefetch=1, arguments=arguments)
            taken = [offset for offset, _ in take(reader, len(offsets))]
            self.assertEqual(taken, offsets)

    @rabbitmq_differs("its limit of the channel does not act on a stream's consumer")
    def test_what_the_channel_had_no_room_for_comes_again_in_order(self):
        other = unique()
        self.amqp.declare(other, STREAM)
        for queue in self.queue, other:
            fill(self.amqp, queue, numbered(300))
        reader = self.follow(0, prefetch=50)
        reader.consume(other, consumer="other", arguments={OFFSET: 0})
        reader.qos(3, is_global=True)
        offsets = ([], [])
        for _ in range(600):
            message = reader.receive()
            offsets[message.consumer == "other"].append(message.headers[OFFSET])
            reader.ack(message.tag)
        self.assertEqual(offsets, (list(range(300)),) * 2)

    def test_a_deleted_stream_cancels_its_consumers_and_its_successor_begins_at_0(self):
        self.fill(2)
        reader = self.follow()
        self.amqp.call("queue.delete", queue=self.queue)
        reader.expect("basic.cancel")
        self.amqp.declare(self.queue, STREAM)
        fill(self.amqp, self.queue, [b"new"])
        self.assertEqual(take(self.follow("first"), 1), [(0, b"new")])

    def test_dead_letters_reach_a_stream(self):
        source = self.amqp.declare(unique(), {"x-max-length": 0, "x-dead-letter-exchange": "",
                                              "x-dead-letter-routing-key": self.queue}).queue
        fill(self.amqp, source, numbered(3))
        self.assertEqual(take(self.follow("first"), 3), in_order(3))

    def test_declarations_that_are_refused(self):
        foreign = {"x-max-length": 1, "x-message-ttl": 1, "x-expires": 1000, "x-dead-letter-exchange": "x",
                   "x-overflow": "drop-head", "x-single-active-consumer": True, "x-max-priority": 1}
        rows = [*(({name: value}, {}, "of queue type rabbit_stream_queue") for name, value in foreign.items()),
                *(({"x-max-age": age}, {}, "invalid_max_age") for age in ("0s", "1d", "5", "1h30m")),
                ({"x-max-age": 5}, {}, "unacceptable_type"), ({"x-initial-cluster-size": 0}, {}, "value_zero"),
                ({"x-stream-max-segment-size-bytes": 3_000_000_001}, {}, "Exceeded max value"),
                *(({"x-stream-filter-size-bytes": size}, {}, "Invalid value") for size in (15, 256, "16")),
                ({}, {"durable": False}, "non-durable"), ({}, {"exclusive": True}, "exclusive-owner"),
                ({}, {"auto_delete": True}, "auto-delete"),
                ({"x-queue-type": "classic", "x-max-age": "1D"}, {}, "rabbit_classic_queue")]
        for arguments, flags, words in rows:
            with self.subTest(arguments=arguments, flags=flags), self.refused(406, words):
                self.channel().declare(unique(), STREAM | arguments, **flags)
        with self.refused(406, "server-named"):
            self.channel().declare("", STREAM, durable=True)
        for arguments in {}, STREAM | {"x-max-age": "1D"}:
            with self.refused(406, "inequivalent arg"):
                self.channel().declare(self.queue, arguments)

    def test_methods_that_are_refused(self):
        def consume(*limits, **fields):
            return lambda channel: ([channel.qos(*limit) for limit in limits], channel.consume(self.queue, **fields))

        queue = self.amqp.declare(unique()).queue
        for code, words, act in (
                (406, "prefetch count is not set", consume()), (406, "prefetch count is not set", consume((1, True))),
                (540, "automatic acknowledgement", consume((1,), no_ack=True)),
                (540, "global qos", consume((1,), (1, True))),
                (406, "invalid arg 'x-priority'", consume((1,), arguments={"x-priority": 1})),
                (406, f"invalid arg '{OFFSET}'", consume((1,), arguments={OFFSET: "2"})),
                (406, "rabbit_classic_queue", lambda channel: channel.consume(queue, arguments={FILTER: "a"})),
                (540, "basic.get not supported", lambda channel: channel.get(self.queue)),
                (540, "queue.purge not supported", lambda channel: channel.call("queue.purge", queue=self.queue))):
            with self.subTest(words), self.refused(code, words):
                act(self.channel())

    @rabbitmq_differs("it has no delayed exchange, and ignores the conditions of a delete")
    def test_a_delayed_message_and_a_conditional_delete_are_refused(self):
        self.amqp.bind(self.queue, self.amqp.declare_exchange(self.exchange, "x-delayed-message",
                                                              {"x-delayed-type": "fanout"}))
        delayed = self.amqp.publish(self.exchange, "", headers={"x-delay": 1000})
        self.amqp.publish(self.exchange, "")
        self.assertEqual(self.amqp.wait_confirms(), [delayed])
        self.assertEqual(self.amqp.count(self.queue), 1)
        with self.refused(406, "not empty"):
            self.amqp.call("queue.delete", queue=self.queue, if_empty=True)


class Keeping(TopicCase):
    management = True

    @classmethod
    def setUpClass(cls):
        cls.store = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.config = ("retentionCheckIntervalInSeconds=1", "ttlDurationDefaultInSeconds=1",
                      "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{cls.store}",
                      "managedLedgerOffloadDeletionLagMs=0", "numIOThreads=2")
        super().setUpClass()

    def follow(self, *start, **options):
        return follow(self.channel(), self.queue, *start, **options)

    def fill_ledgers(self, queue, count):
        """Ten messages in each."""
        for first in range(0, 10 * count, 10):
            fill(self.amqp, queue, numbered(10, first))
            self.server.ask("PUT", f"persistent/public/default/amqp.{queue}/unload")

    def set_policy(self, name, definition, **fields):
        self.server.manage("PUT", f"policies/%2F/{name}", {"pattern": self.queue, "definition": definition} | fields)

    def test_only_its_own_limits_remove_messages_and_offsets_stay(self):
        aged, sized = f"{self.queue}-aged", f"{self.queue}-sized"
        self.set_policy(self.queue, {"max-length-bytes": 1, "expires": 1})  # is meant for queues
        for queue, limit in (self.queue, {}), (aged, {"x-max-age": "1s"}), (sized, {"x-max-length-bytes": 1000}):
            self.amqp.declare(queue, STREAM | limit)
            if queue == self.queue:
                self.admin("POST", "/retention", {"retentionTimeInMinutes": 0, "retentionSizeInMB": 0})
            self.fill_ledgers(queue, 3)
        wait_until("all is too old", lambda: self.amqp.count(aged) == 0)
        wait_until("the last ledger is enough", lambda: self.amqp.count(sized) == 10)
        self.server.restart(signal.SIGKILL)
        self.amqp = self.channel(confirms=True)
        self.assertEqual(take(self.follow("first"), 30), in_order(30))
        for start in "first", 3:
            self.assertEqual(take(follow(self.channel(), sized, start), 10), in_order(10, 20))
        reader = follow(self.channel(), aged, "first")
        fill(self.amqp, aged, numbered(1, 30))
        self.assertEqual(take(reader, 1), in_order(1, 30))

    def test_compaction_removes_nothing_and_kafka_has_the_same_offsets(self):
        self.amqp.declare(self.queue, STREAM)
        self.admin("PUT", "/properties", {"kafka.cleanup.policy": "compact,delete", "kafka.retention.ms": "0"})
        self.fill_ledgers(self.queue, 2)  # all have one key
        self.admin("PUT", "/compaction")
        wait_until("it is compacted", lambda: self.admin("GET", "/compaction")["status"] == "SUCCESS")
        self.admin("POST", "/trim")
        self.assertEqual(take(self.follow("first"), 20), in_order(20))
        consumer = confluent_kafka.Consumer(self.kafka | {"group.id": self.queue, "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition(self.topic, 0, 5)])
        self.assertEqual([(record.offset(), record.value()) for record in consumer.consume(15, PATIENCE_S)],
                         in_order(15, 5))

    def test_kafka_shows_its_limits_as_the_retention_and_cannot_alter_them(self):
        client = admin.AdminClient(self.kafka)
        self.amqp.declare(self.queue, STREAM | {"x-max-age": "1h"})
        self.admin("POST", "/retention", {"retentionTimeInMinutes": 5, "retentionSizeInMB": 5})
        answer, = client.describe_configs([admin.ConfigResource("topic", self.topic)]).values()
        self.assertEqual([answer.result(PATIENCE_S)[name].value for name in ("retention.ms", "retention.bytes")],
                         ["3600000", "-1"])
        entry = admin.ConfigEntry("retention.ms", "1", incremental_operation=admin.AlterConfigOpType.SET)
        answer, = client.incremental_alter_configs(
            [admin.ConfigResource("topic", self.topic, incremental_configs=[entry])]).values()
        self.assertIn("is an AMQP stream", str(answer.exception(PATIENCE_S)))

    def test_messages_that_kafka_has_deleted_do_not_count(self):
        client = admin.AdminClient(self.kafka)
        self.amqp.declare(self.queue, STREAM)
        self.fill_ledgers(self.queue, 2)
        fill(self.amqp, self.queue, numbered(10, 20))
        for start in 5, 10, 13, 29, 30:
            answer, = client.delete_records([confluent_kafka.TopicPartition(self.topic, 0, start)]).values()
            answer.result(PATIENCE_S)
            self.assertEqual(self.amqp.count(self.queue), 30 - start)
        fill(self.amqp, self.queue, numbered(2, 30))
        self.server.restart(signal.SIGKILL)
        self.amqp = self.channel(confirms=True)
        self.assertEqual(take(self.follow("first"), 2), in_order(2, 30))
        self.assertEqual(self.amqp.count(self.queue), 2)

    def test_deleted_messages_in_front_of_a_batch_do_not_count(self):
        client = admin.AdminClient(self.kafka)
        self.amqp.declare(self.queue, STREAM)
        fill(self.amqp, self.queue, numbered(10))
        self.send_by_kafka(self.kafka_producer(**{"linger.ms": 1000}), numbered(50, 10))
        entries = self.amqp.count(self.queue)
        self.assertLess(entries, 60)
        for start in 4, 10:
            answer, = client.delete_records([confluent_kafka.TopicPartition(self.topic, 0, start)]).values()
            answer.result(PATIENCE_S)
            self.await_count(entries - start)
        self.admin("PUT", "/unload")
        self.await_count(entries - 10)

    def test_the_endless_retention_that_0_4_has_stored_ends_with_the_stream(self):
        key = "kafka.source.retention.ms"
        self.amqp.declare(self.queue, STREAM)
        self.assertNotIn(key, self.admin("GET", "/properties"))
        self.admin("PUT", "/properties", {key: "-1"})
        self.admin("PUT", "/subscription/other")
        self.amqp.call("queue.delete", queue=self.queue)
        wait_until("the topic is an ordinary one", lambda: key not in self.admin("GET", "/properties"))
        self.admin("PUT", "/properties", {key: "5"})
        self.amqp.declare(self.queue, STREAM)
        self.assertEqual(self.admin("GET", "/properties")[key], "5")

    def test_a_topic_with_the_messages_of_others_is_refused(self):
        def refused():
            with self.refused(406, "already has messages"):
                self.channel().declare(self.queue, STREAM | {"x-max-age": "1s"})

        self.admin("PUT")
        self.admin("POST", "/retention", {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1})
        self.send_by_pulsar(self.topic, [b"older"])
        refused()
        self.amqp.declare(self.queue, {"x-message-ttl": 0})  # A queue begins behind them, and leaves them.
        self.amqp.call("queue.delete", queue=self.queue)
        refused()
        self.admin("PUT", "/unload")
        refused()
        self.assertEqual(self.admin("GET", "/internalStats")["numberOfEntries"], 1)

    def test_an_empty_topic_and_one_that_has_outlived_its_queue_are_taken(self):
        for queue, arguments in (self.queue, STREAM), (f"{self.queue}-classic", {}):
            topic = f"persistent/public/default/amqp.{queue}"
            if arguments:
                self.server.ask("PUT", f"{topic}/subscription/other")
            self.amqp.declare(queue, arguments)
            if not arguments:
                self.server.ask("PUT", f"{topic}/subscription/other")
            self.server.ask("POST", f"{topic}/messageTTL?messageTTL=0")  # Between two queues the TTL would act.
            fill(self.amqp, queue, numbered(3))
            for _ in range(2):
                self.amqp.call("queue.delete", queue=queue)
                self.server.ask("PUT", f"{topic}/unload")
                self.amqp.declare(queue, STREAM)
            self.assertEqual([body for _, body in take(follow(self.channel(), queue, "first"), 3)], numbered(3))

    def test_a_policy_replaces_the_argument_and_acts_without_a_client(self):
        self.set_policy(self.queue, {"max-length-bytes": 1 << 30}, **{"apply-to": "streams"})
        self.amqp.declare(self.queue, STREAM | {"x-max-length-bytes": 1})
        self.fill_ledgers(self.queue, 2)
        self.admin("POST", "/trim")
        self.assertEqual(take(self.follow("first"), 20), in_order(20))
        self.server.restart(signal.SIGTERM)
        self.set_policy(self.queue, {"max-length-bytes": 1 << 30, "max-age": "1s"})
        wait_until("all is too old", lambda: not self.admin("GET", "/internalStats")["numberOfEntries"])
        with self.assertRaisesRegex(OSError, "400"):
            self.set_policy(self.queue, {"max-age": "soon"})

    def test_a_full_segment_ends_its_ledger(self):
        self.amqp.declare(self.queue, STREAM | {"x-stream-max-segment-size-bytes": 100})
        wait_until("there are three ledgers", lambda: self.publish([bytes(100)])
                   or len(self.admin("GET", "/internalStats")["ledgers"]) >= 3)

    def test_offloaded_messages_are_waited_for_and_keep_their_offsets(self):
        self.amqp.declare(self.queue, STREAM)
        self.fill_ledgers(self.queue, 2)
        self.publish(numbered(10, 20))
        *old, last = (row["ledgerId"] for row in self.admin("GET", "/internalStats")["ledgers"])
        self.admin("PUT", "/offload", {"ledgerId": last, "entryId": 0})
        wait_until("only the store has them", lambda: not on_bookies(self.server.meta, old))
        hidden = {path: path.rename(self.store / unique()) for path in list(self.store.rglob("*ledger*"))
                  if path.is_file()}
        self.admin("PUT", "/unload")
        reader = self.follow(5)
        self.publish(numbered(1, 30))
        self.assertRaises(TimeoutError, reader.receive, timeout=1.5)
        for path, place in hidden.items():
            place.rename(path)
        self.assertEqual(take(reader, 26), in_order(26, 5))

    def test_batches_and_chunks_of_other_protocols_are_single_messages(self):
        self.amqp.declare(self.queue, STREAM)
        self.publish(numbered(1))
        self.send_by_pulsar(self.topic, numbered(20, 1), compression_type=pulsar.CompressionType.LZ4)
        self.send_by_kafka(self.kafka_producer(), numbered(20, 21))
        large = random.Random(1).randbytes(6 << 20)
        self.pulsar.create_producer(self.topic, chunking_enabled=True).send(large)
        self.publish([b"last"])
        for first in 0, 7, 30:
            reader = self.follow(first, prefetch=3)
            self.assertEqual(take(reader, 41 - first), in_order(41 - first, first))
            self.assertTrue(take(reader, 2) == [(42, large), (43, b"last")])

    def test_a_chunked_message_above_the_limit_of_entries_is_whole(self):
        self.amqp.declare(self.queue, STREAM)
        large = random.Random(1).randbytes(1 << 20) * 65
        self.pulsar.create_producer(self.topic, chunking_enabled=True, send_timeout_millis=0).send(large)
        self.publish([b"last"])
        self.assertTrue([body for _, body in take(self.follow("first"), 1)] == [large])

    def test_a_consumer_that_has_paused_goes_on_within_a_batch(self):
        self.amqp.declare(self.queue, STREAM)
        self.send_by_pulsar(self.topic, numbered(20))
        reader = self.follow("first", prefetch=1)
        self.assertEqual(take(reader, 5), in_order(5))
        time.sleep(2.5)  # the stream gives back what it has read ahead
        self.assertEqual(take(reader, 15), in_order(15, 5))

    def test_a_consumer_of_a_replaced_topic_misses_nothing(self):
        self.amqp.declare(self.queue, STREAM)
        reader = self.follow()
        self.publish(numbered(5))
        take(reader, 5)
        self.admin("DELETE", "?force=true")
        self.publish([b"new"])
        self.assertEqual(take(reader, 1), [(0, b"new")])

    def test_the_metrics_show_a_stuck_consumer_and_no_backlog(self):
        def figure(name):
            return [*samples(self.server.http, f"geminga_amqp_queue_{name}", queue=self.queue), -1][0]

        self.amqp.declare(self.queue, STREAM)
        self.publish(numbered(3))
        self.follow("first", prefetch=1).receive()
        wait_until("the consumer is silent", lambda: figure("unacked_seconds") > 0)
        self.assertEqual(figure("messages_ready"), 0)

    def test_the_management_api_imports_shows_and_exports_a_stream(self):
        arguments = STREAM | {"x-max-age": "7D", "x-stream-max-segment-size-bytes": 100_000_000}
        row = {"name": self.queue, "vhost": "/", "durable": True, "auto_delete": False, "arguments": arguments}
        self.server.manage("POST", "definitions", {"queues": [row]})
        self.assertIn(row, self.server.manage("GET", "definitions")["queues"])
        self.publish(numbered(3))
        take(self.follow("first"), 3)
        path = f"queues/%2F/{self.queue}"
        shown = self.server.manage("GET", path)
        self.assertEqual([shown[name] for name in ("type", "messages", "consumers")], ["stream", 3, 1])
        self.assertTrue(shown["messages_estimated"])
        for request in ("DELETE", f"{path}/contents"), ("POST", f"{path}/get", {"count": 1,
                                                                                "ackmode": "ack_requeue_true"}):
            with self.assertRaisesRegex(urllib.error.HTTPError, "400"):
                self.server.manage(*request)
        self.server.manage("DELETE", path)
        self.assertFalse(self.exists(self.topic))


class Moving(unittest.TestCase):
    def test_consumers_at_any_broker_get_each_message_once_through_moves_and_a_kill(self):
        queue = unique()
        servers = self.enterContext(AmqpBrokers(3, ("numIOThreads=2",)))
        topic = f"persistent/public/default/amqp.{queue}"
        channels = [self.enterContext(broker.connect()).channel(confirms=True) for broker in servers.brokers]
        channels[0].declare(queue, STREAM)
        for channel, prefetch in zip(channels, (1, 7, 1000)):
            follow(channel, queue, prefetch=prefetch)
        taken = [[] for _ in channels]
        for first in range(0, 300, 100):  # the first move comes before any delivery
            servers.ask("PUT", "namespaces/public/default/unload")
            for body in numbered(100, first):
                channels[0].publish("", queue, body)
            for channel, so_far in zip(channels, taken):
                so_far += take(channel, 60)
        self.assertEqual(channels[0].wait_confirms(), [])
        owner = servers.ask("GET", f"{topic}/stats")["ownerBroker"]
        (victim,) = (at for at, broker in enumerate(servers.brokers) if owner.endswith(f":{broker.address.http_port}"))
        del channels[victim], taken[victim]
        for body in numbered(100, 300):
            channels[0].publish("", queue, body)
        servers.restart(victim, signal.SIGKILL)
        for channel, so_far in zip(channels, taken):
            self.assertEqual(so_far + take(channel, 220), in_order(400))


class Regions(RegionsCase):
    config = (*RegionsCase.config, "retentionCheckIntervalInSeconds=1")

    def test_a_region_that_does_not_take_a_stream_does_not_suspend_its_limits(self):
        space = self.new_vhost()
        self.channel(self.west).declare(self.queue)
        east = self.channel(self.east)
        east.declare(self.queue, STREAM | {"x-max-age": "1s"})
        replicate(self.both, space)
        wait_until("it has a replicator",
                   lambda: self.east.ask("GET", f"persistent/{space}/amqp.{self.queue}/stats")["replication"])
        self.publish(east, numbered(3))
        self.await_count(self.east, 0)
        self.assertEqual(self.count(self.west), 0)
