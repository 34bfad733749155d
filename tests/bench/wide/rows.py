"""The table of `./bench wide`. A row without a reference is a plain path, or has none: only its growth is judged."""

from collections.abc import Callable
from functools import partial as given
from typing import NamedTuple

from tests.bench.wide import admin_loads as admin
from tests.bench.wide import amqp_loads as amqp
from tests.bench.wide import kafka_loads as kafka
from tests.bench.wide import mqtt_loads as mqtt
from tests.bench.wide import pulsar_loads as pulsar
from tests.bench.wide import rocketmq_loads as rocketmq
from tests.bench.wide import web_loads as web


class Row(NamedTuple):
    interface: str
    name: str
    size: int  # the usual one
    load: Callable
    reference: Callable | None = None
    necessary: str = ""  # why the row may be above a bound

    @property
    def title(self):
        return f"{self.interface}: {self.name}"


def at(load, size):
    """A reference for a row whose size counts something else."""
    return lambda trial, _: load(trial, size)


UNBATCHED = given(pulsar.publish, flags=("-db",))
ONE_IN_FLIGHT = given(pulsar.publish, flags=("-db", "-o", 1))
WINDOWED = given(pulsar.publish, flags=("-db", "-o", 100))
SINGLES = given(pulsar.backlog, written=("-db",), read=("-st", "Shared"))
SINGLES_BY_KAFKA = given(kafka.backlog_of_pulsar, flags=("-db",))
ZSTD = {"compression.type": "zstd"}
CONVERSION = "each batch is unpacked and converted, while those of the same protocol go out as stored"
STEPS = "a transaction stores its start, its decision, a marker and its end, each after the step before"
KEYS = ("-db", "-mk", "random", "--num-keys", 1000)

ROWS = [Row(*cells) for cells in (
    ("Pulsar", "publish in batches", 20_000, pulsar.publish),
    ("Pulsar", "publish single messages", 10_000, UNBATCHED),
    ("Pulsar", "publish with TLS", 20_000, pulsar.publish_tls, pulsar.publish),
    ("Pulsar", "publish with deduplication", 10_000, pulsar.publish_deduplicated, UNBATCHED),
    ("Pulsar", "publish with geo-replication", 10_000, pulsar.publish_replicated, UNBATCHED),
    ("Pulsar", "transactions of 10 messages", 1000, given(pulsar.publish, flags=("-nmt", 10, "-o", 10)),
     given(pulsar.publish, flags=("-bm", 10, "-o", 10)), STEPS),
    ("Pulsar", "backlog of single messages", 10_000, SINGLES),
    ("Pulsar", "backlog of interleaved topics (topics)", 100, pulsar.interleaved, at(SINGLES, 100_000)),
    ("Pulsar", "Key_Shared with 100 consumers", 10_000,
     given(pulsar.backlog, written=KEYS, read=("-st", "Key_Shared", "-n", 100)), SINGLES),
    ("Pulsar", "redelivery of 1 in 150 (backlog)", 10_000, pulsar.redelivery, SINGLES),
    ("Pulsar", "negative acknowledgement of 1 in 10", 10_000, pulsar.negative_acks, SINGLES),
    ("Pulsar", "SQL filter", 10_000, pulsar.filtered, SINGLES),
    ("Pulsar", "delayed, in random order", 8000, given(pulsar.delayed, is_shuffled=True), pulsar.delayed),
    ("Pulsar", "zstd batches of Kafka", 10_000, given(kafka.read_by_pulsar, more=ZSTD),
     given(pulsar.backlog, written=("-z", "ZSTD")), CONVERSION),

    ("Kafka", "publish", 20_000, kafka.publish, pulsar.publish),
    ("Kafka", "idempotent publish", 20_000, given(kafka.publish, more={"enable.idempotence": True}), kafka.publish),
    ("Kafka", "transaction of 10 records", 50, given(kafka.rounds_of_ten, in_transactions=True), kafka.rounds_of_ten,
     STEPS),
    ("Kafka", "backlog", 20_000, kafka.backlog, pulsar.backlog),
    ("Kafka", "read_committed", 500, given(kafka.backlog_of_rounds, in_transactions=True), kafka.backlog_of_rounds),
    ("Kafka", "share group", 20_000, kafka.share_group, kafka.backlog),
    ("Kafka", "zstd batches of Pulsar", 10_000, given(kafka.backlog_of_pulsar, flags=("-z", "ZSTD")),
     given(kafka.backlog, more=ZSTD), CONVERSION),
    ("Kafka", "messages of MQTT", 5000, mqtt.read_by_kafka, SINGLES_BY_KAFKA),
    ("Kafka", "messages of AMQP", 2000, amqp.read_by_kafka, SINGLES_BY_KAFKA),
    ("Kafka", "one record with a fetch session (partitions)", 100, kafka.single_records),
    ("Kafka", "one record without a session (partitions)", 100, given(kafka.single_records, has_session=False), None,
     "each request and each answer names all partitions"),
    ("Kafka", "offset for a time (records)", 20_000, kafka.offset_for_time),
    ("Kafka", "create topics of 3 partitions", 50, kafka.create_topics),
    ("Kafka", "delete topics of 3 partitions", 50, kafka.delete_topics, kafka.create_topics),
    ("Kafka", "metadata of topics", 50, kafka.metadata, admin.listing),
    ("Kafka", "describe groups", 50, kafka.describe_groups),
    ("Kafka", "rebalance (members)", 10, kafka.rebalance),
    ("registry", "register, BACKWARD (versions)", 30, kafka.register),
    ("registry", "register, FULL_TRANSITIVE (versions)", 30, given(kafka.register, level="FULL_TRANSITIVE"),
     kafka.register, "the schema is compared with every version"),

    ("MQTT", "publish", 5000, mqtt.publish, WINDOWED),
    ("MQTT", "publish retained", 5000, given(mqtt.publish, retain=True), mqtt.publish),
    ("MQTT", "publish beside unrelated shared groups (groups)", 10, mqtt.beside_groups, at(mqtt.publish, 20_000)),
    ("MQTT", "QoS 2", 2000, given(mqtt.traffic, flags=("-q", 2)), mqtt.traffic),
    ("MQTT", "persistent session", 2000, given(mqtt.traffic, flags=("--persistent",)), mqtt.traffic),
    ("MQTT", "shared subscription", 2000, given(mqtt.traffic, flags=("--shared",)), mqtt.traffic),
    ("MQTT", "resume with 1 in 1,000 messages (backlog)", 10_000, given(mqtt.resume, is_scattered=True), mqtt.resume),
    ("MQTT", "retained values by #", 5000, mqtt.all_retained, SINGLES),
    ("MQTT", "one retained value by + (stored)", 5000, given(mqtt.one_retained, pattern="+/{}/+"), mqtt.one_retained),

    ("AMQP", "publish with confirms", 2000, amqp.publish, WINDOWED),
    ("AMQP", "publish without confirms", 2000, given(amqp.publish, confirms=False), amqp.publish),
    ("AMQP", "traffic over 20 queues", 5000,
     given(amqp.traffic, flags=("--queues", 20, "--publishers", 20, "--consumers", 20)), amqp.traffic),
    ("AMQP", "topic exchange (bindings)", 200, amqp.topic_exchange, at(amqp.publish, 5000)),
    ("AMQP", "basic.get with ack (backlog)", 2000, given(amqp.one_by_one, polls=True), amqp.one_by_one),
    ("AMQP", "transaction", 100, amqp.transactions, given(amqp.publish, window=1)),
    ("AMQP", "declare queues", 120, amqp.declare),
    ("AMQP", "management: page of 100 queues (queues)", 130, amqp.queue_page),
    ("AMQP", "management: overview (queues)", 120, amqp.overview, admin.listing),

    ("RocketMQ", "send", 2000, rocketmq.publish, WINDOWED),
    ("RocketMQ", "send batches of 32", 3000, rocketmq.batches, given(pulsar.publish, flags=("-bm", 32, "-o", 32))),
    ("RocketMQ", "pull", 2000, rocketmq.backlog, SINGLES),
    ("RocketMQ", "pull by tag", 2000, given(rocketmq.backlog, tags="c3"), rocketmq.backlog),
    ("RocketMQ", "POP with acknowledgements", 1000, rocketmq.pop, rocketmq.backlog,
     "leases are stored, and each message has an acknowledgement that is answered when it is stored"),
    ("RocketMQ", "delayed, from send to pull", 1000, given(rocketmq.end_to_end, properties={"TIMER_DELAY_MS": 500}),
     rocketmq.end_to_end),
    ("RocketMQ", "transaction", 100, rocketmq.transactions, given(rocketmq.publish, window=1),
     "the half message, its copy in the topic and its end are stored in turn"),

    ("WebSocket", "publish, for each KB (bytes)", 4800, web.websocket_publish, pulsar.publish_large),
    ("WebSocket", "consume, for each KB (bytes)", 4800, web.websocket_consume, pulsar.backlog_large),
    ("REST", "publish, for each KB (bytes)", 4800, web.rest_publish, pulsar.publish_large),
    ("nng", "publish", 100, web.nng_publish, ONE_IN_FLIGHT),

    ("admin", "compaction", 10_000, pulsar.compaction, SINGLES),
    ("admin", "search for a text", 10_000, pulsar.search, SINGLES),
    ("admin", "/metrics (topics)", 200, admin.listing),
    ("admin", "broker-stats/topics", 200,
     given(admin.listing, path="/admin/v2/broker-stats/topics", word=b"/default/t-"), admin.listing),
    ("admin", "names of topics", 200, given(admin.listing, path="/admin/v2/persistent/public/default", word=b"/t-"),
     admin.listing),
    ("admin", "the console's list of topics", 200, admin.console_list, admin.listing),
    ("admin", "sums of a topic (partitions)", 200, admin.sums, admin.listing),
    ("admin", "clear a namespace's backlog (topics)", 200, admin.clear_backlog, admin.subscribe_again),
    ("admin", "delete a namespace (topics)", 200, admin.delete_namespace, admin.subscribe),
    ("admin", "an idle second (topics)", 200, admin.idle),

    ("CLI", "read --json", 10_000, given(pulsar.export_lines, flags=("--json",)), pulsar.export_lines),
    ("CLI", "produce --json", 10_000, given(pulsar.import_lines, as_json=True), pulsar.import_lines),
    ("CLI", "status (topics)", 200, admin.status, admin.listing),
    ("CLI", "topics list", 200, given(admin.command, words=("topics", "list")), admin.listing),
    ("CLI", "groups list (topics)", 200, given(admin.command, words=("groups", "list", "--json")), admin.listing),
    ("CLI", "apply that creates topics", 200, admin.apply, admin.create),
    ("CLI", "apply that changes nothing (topics)", 200, admin.apply_again, admin.listing),
    ("CLI", "topics delete", 100, admin.delete, admin.subscribe),
    ("CLI", "undo of a deletion (topics)", 100, admin.undo_deletion, admin.delete),
    ("CLI", "restart to the first message (messages)", 50_000, pulsar.restart),
)]
