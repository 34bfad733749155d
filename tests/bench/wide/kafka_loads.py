"""Loads of Kafka's protocol, and of the schema registry."""

import contextlib
import itertools
import json
import time
from concurrent.futures import ThreadPoolExecutor

import kafka
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer, ShareConsumer, TopicPartition, admin

from tests.bench.wide import pulsar_loads
from tests.bench.wide.trial import PATIENCE_S
from tests.interop.support.schema_registry import Registry
from tests.interop.support.servers import wait_until


def settings(trial, more=None):
    return {"bootstrap.servers": f"127.0.0.1:{trial.server.kafka_port}", "log_level": 0} | (more or {})


def results(futures):
    return [future.result(PATIENCE_S) for future in futures.values()]


def create(trial, names=("t",), partitions=1):
    client = admin.AdminClient(settings(trial))
    results(client.create_topics([admin.NewTopic(name, partitions) for name in names], operation_timeout=PATIENCE_S))
    return client


def consumer_of(trial):
    consumer = Consumer(settings(trial, {"group.id": "g", "auto.offset.reset": "earliest", "fetch.wait.max.ms": 50,
                                         "fetch.queue.backoff.ms": 10}))
    trial.callback(consumer.close)
    return consumer


def send(producer, payloads):
    for first in range(0, len(payloads), 20_000):
        for payload in payloads[first:first + 20_000]:
            producer.produce("t", payload)
        assert producer.flush(PATIENCE_S) == 0


def end_offset(trial):
    with contextlib.closing(Consumer(settings(trial, {"group.id": "g"}))) as consumer:
        return consumer.get_watermark_offsets(TopicPartition("t", 0), PATIENCE_S)[1]


def publish(trial, count, more=None):
    client = create(trial)
    payloads, producer = trial.payloads(count), Producer(settings(trial, more))
    send(producer, payloads[:1])
    with trial.measured(count):
        send(producer, payloads)
    assert end_offset(trial) == count + 1
    return client


def rounds_of_ten(trial, count, in_transactions=False):
    """The unit is a round."""
    create(trial)
    producer = Producer(settings(trial, {"transactional.id": "p"} if in_transactions else None))
    if in_transactions:
        producer.init_transactions(PATIENCE_S)
    producer.list_topics("t", PATIENCE_S)
    with trial.measured(count):
        for _ in range(count):
            if in_transactions:
                producer.begin_transaction()
            send(producer, trial.payloads(10))
            if in_transactions:
                producer.commit_transaction(PATIENCE_S)
    assert end_offset(trial) >= 10 * count


def take(poll, count):
    deadline = time.monotonic() + PATIENCE_S
    while count > 0:
        records = poll(count)
        assert time.monotonic() < deadline and not any(record.error() for record in records), f"{count} are missing"
        count -= len(records)


def drain(trial, count, topic="t"):
    trial.empty_caches()
    consumer = consumer_of(trial)
    consumer.list_topics(topic, PATIENCE_S)
    with trial.measured(count):
        consumer.assign([TopicPartition(topic, 0, 0)])
        take(lambda left: consumer.consume(min(left, 1000), 1), count)


def backlog(trial, count, more=None):
    publish(trial, count, more)
    drain(trial, count)


def read_by_pulsar(trial, count, more=None):
    publish(trial, count, more)
    trial.empty_caches()
    pulsar_loads.drain(trial, count)


def backlog_of_pulsar(trial, count, flags=()):
    create(trial)
    pulsar_loads.send(trial, count, *flags)
    drain(trial, count)


def backlog_of_rounds(trial, count, in_transactions=False):
    rounds_of_ten(trial, count // 10, in_transactions)
    drain(trial, count // 10 * 10)


def share_group(trial, count):
    entry = admin.ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=admin.AlterConfigOpType.SET)
    client = publish(trial, count)
    results(client.incremental_alter_configs([admin.ConfigResource("group", "g", incremental_configs=[entry])]))
    trial.empty_caches()
    consumer = ShareConsumer(settings(trial, {"group.id": "g"}))
    trial.callback(consumer.close)
    with trial.measured(count):
        consumer.subscribe(["t"])
        take(lambda _: consumer.poll(1), count)
        consumer.commit_sync()


def single_records(trial, partitions, has_session=True, count=50):
    client = create(trial, partitions=partitions)
    producer = Producer(settings(trial, {"linger.ms": 0}))
    consumer = kafka.KafkaConsumer(bootstrap_servers=settings(trial)["bootstrap.servers"],
                                   auto_offset_reset="earliest", enable_incremental_fetch_sessions=has_session)
    trial.callback(consumer.close)
    consumer.assign([kafka.TopicPartition("t", number) for number in client.list_topics("t").topics["t"].partitions])

    def passes():
        producer.produce("t", trial.events[0], partition=0)
        return wait_until("the record arrives", lambda: consumer.poll(1000))
    trial.repeat(passes, calls=count)


def offset_for_time(trial, count, batch=1000):
    """One call for each batch, in random order. With more, only a small log would answer most from a cache."""
    create(trial)
    producer = Producer(settings(trial, {"linger.ms": 10_000, "batch.num.messages": batch}))
    first_ms = int(time.time() * 1000) - count
    for offset, payload in enumerate(trial.payloads(count)):
        producer.produce("t", payload, timestamp=first_ms + offset)
        if (offset + 1) % batch == 0 or offset + 1 == count:
            assert producer.flush(PATIENCE_S) == 0
    trial.empty_caches()
    consumer = consumer_of(trial)
    assert consumer.get_watermark_offsets(TopicPartition("t", 0), PATIENCE_S) == (0, count)
    offsets = [trial.chance.randrange(first, min(first + batch, count)) for first in range(0, count, batch)]
    trial.chance.shuffle(offsets)
    with trial.measured(len(offsets)):
        for offset in offsets:
            [found] = consumer.offsets_for_times([TopicPartition("t", 0, first_ms + offset)], PATIENCE_S)
            assert found.offset == offset


def create_topics(trial, count):
    with trial.measured(count):
        return create(trial, [f"t{i}" for i in range(count)], 3)


def delete_topics(trial, count):
    client = create_topics(trial, count)
    with trial.measured(count):
        results(client.delete_topics([f"t{i}" for i in range(count)], operation_timeout=PATIENCE_S))


def metadata(trial, count):
    client = create_topics(trial, count)
    trial.repeat(lambda: len(client.list_topics(timeout=PATIENCE_S).topics) >= count, count)


def describe_groups(trial, count):
    client, names = create(trial), [f"g{i}" for i in range(count)]
    commits = (ConsumerGroupTopicPartitions(name, [TopicPartition("t", 0, 0)]) for name in names)
    for futures in [client.alter_consumer_group_offsets([commit]) for commit in commits]:
        results(futures)
    trial.repeat(lambda: len(results(client.describe_consumer_groups(names))) == count, count, calls=3)


def rebalance(trial, count):
    """The unit is a member."""
    create(trial, partitions=count)
    members = [Consumer(settings(trial, {"group.id": "g", "heartbeat.interval.ms": 500})) for _ in range(count)]
    # One at a time, each would wait for a rebalance.
    trial.callback(trial.enter_context(ThreadPoolExecutor(count)).map, Consumer.close, members)
    with trial.measured(count):
        for member in members:
            member.subscribe(["t"])
        wait_until("each member has a partition", lambda: all(
            [member.poll(0) is None and len(member.assignment()) == 1 for member in members]))


def register(trial, versions, level="BACKWARD", count=10):
    """Registers further versions of a subject. Each adds an optional field to the first one."""
    registry, numbers = Registry(f"http://127.0.0.1:{trial.server.registry_port}"), itertools.count()
    fields = [{"name": f"f{i}", "type": trial.chance.choice(["string", "long", "double"])} for i in range(30)]

    def add():
        added = {"name": f"added{next(numbers)}", "type": ["null", "string"], "default": None}
        schema = json.dumps({"type": "record", "name": "Order", "fields": [*fields, added]})
        return registry.ask("POST", "subjects/orders/versions", {"schema": schema})["id"]
    for _ in range(versions):
        add()
    registry.ask("PUT", "config/orders", {"compatibility": level})
    trial.repeat(add, calls=count)
    assert len(registry.ask("GET", "subjects/orders/versions")) == versions + count + 1
