"""Measures what reads of offloaded ledgers cost on `geminga standalone` with its default memory.

    ./bench store [--mebibytes N] [--partitions N ...] [--size N] [--batch N] [--delay-ms N]

The store has the S3 protocol, keeps its objects in memory and delays each read. For each number of partitions a topic
is filled by Kafka's client and offloaded, then read from its start by one consumer of each protocol. The topic with
one partition is also sought in, each time with empty caches, and until the first message has arrived.

The goals: at most 1.2 bytes fetched for a byte read; a seek with at most 4 requests and 4 MiB; 100 MiB/s for one
partition.
"""

import argparse
import os
import re
import sys
import threading
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_STORE")

import confluent_kafka as kafka  # noqa: E402
import pulsar  # noqa: E402
from confluent_kafka import admin  # noqa: E402

from tests.interop.support.kafka_servers import KafkaStandalone  # noqa: E402
from tests.interop.support.memory_bucket import Handler, MemoryBucket  # noqa: E402

MIB = 1 << 20
PATIENCE_S = 300
LEDGER_MIB = 100
RATIO_MAX, SEEK_REQUESTS_MAX, SEEK_BYTES_MAX, RATE_MIN = 1.2, 4, 4 * MIB, 100


class SlowHandler(Handler):
    """Adds uploads in parts, and delays and counts the reads of ledgers."""

    disable_nagle_algorithm = True

    def is_denied(self, query):
        return self.command == "GET" and "uploads" in query

    def carry_out(self, key, body):
        store, part = self.server, re.search(r"partNumber=(\d+)", self.path)
        if self.command == "POST" and "uploadId=" not in self.path:
            store.uploads[key] = {}, {name: value for name, value in self.headers.items() if "-meta-" in name}
            return 200, {}, b"<Result><UploadId>1</UploadId></Result>"
        if self.command == "POST":
            parts, fields = store.uploads.pop(key)
            store.objects[key] = memoryview(b"".join(parts[number] for number in sorted(parts))), fields
            return 200, {}, b"<CompleteMultipartUploadResult><Key>k</Key></CompleteMultipartUploadResult>"
        if part:
            store.uploads[key][0][int(part[1])] = body
            return 200, {"ETag": '"part"'}, b""
        answer = super().carry_out(key, body)
        if self.command in ("GET", "HEAD") and "-ledger-" in key:
            with store.lock:
                store.requests += 1
                store.bytes += len(answer[2])
            time.sleep(store.delay_s)
        return answer


class SlowBucket(MemoryBucket):
    request_queue_size = 128

    def __init__(self, delay_s):
        self.delay_s, self.uploads, self.lock = delay_s, {}, threading.Lock()
        self.requests = self.bytes = 0
        super().__init__("made-up", SlowHandler)


def wait(what, holds):
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > deadline:
            raise RuntimeError(f"void: {what}")
        time.sleep(0.3)


class Topic:
    def __init__(self, server, store, partitions, options):
        self.server, self.store, self.partitions, self.size = server, store, partitions, options.size
        self.name = f"t{partitions}"
        self.each = options.mebibytes * MIB // options.size // partitions
        self.config = {"bootstrap.servers": server.bootstrap, "log_level": 0}
        client = admin.AdminClient(self.config)
        client.create_topics([admin.NewTopic(self.name, partitions)])[self.name].result(PATIENCE_S)
        self.fill(options.batch)
        self.offload()

    def path(self, partition):
        return f"persistent/public/default/{self.name}-partition-{partition}"

    def fill(self, batch):
        producer = kafka.Producer({**self.config, "batch.size": batch, "enable.idempotence": False})
        value = os.urandom(self.size)
        for partition in range(self.partitions):
            for number in range(self.each):
                producer.produce(self.name, value, partition=partition)
                if number % (MIB // self.size + 1) == 0:
                    producer.flush(PATIENCE_S)
        if producer.flush(PATIENCE_S):
            raise RuntimeError("void: records were not stored")

    def offload(self):
        def is_offloaded(partition):
            ledgers = self.server.ask("GET", f"{self.path(partition)}/internalStats")["ledgers"]
            return all(ledger["offloaded"] for ledger in ledgers if ledger["entries"])
        self.reload()
        for partition in range(self.partitions):
            wait("a ledger is not offloaded", lambda partition=partition: is_offloaded(partition))
        time.sleep(3)  # for the checks that precede the deletion from the bookies

    def reload(self):
        """Empties the caches, and begins to count."""
        self.server.ask("PUT", "namespaces/public/default/unload")
        for partition in range(self.partitions):
            self.server.ask("GET", f"{self.path(partition)}/internalStats")
        time.sleep(1)
        self.store.requests = self.store.bytes = 0

    def kafka_consumer(self, offset, **more):
        consumer = kafka.Consumer({**self.config, "group.id": "g", "enable.auto.commit": False,
                                   "fetch.queue.backoff.ms": 5, **more})
        if offset is not None:
            consumer.assign([kafka.TopicPartition(self.name, number, offset) for number in range(self.partitions)])
        return consumer

    def pulsar_client(self):
        return pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))

    def read_by_kafka(self):
        consumer, nexts = self.kafka_consumer(0), [0] * self.partitions
        while (left := self.each * self.partitions - sum(nexts)) > 0:
            records = consumer.consume(min(left, 256), PATIENCE_S)
            if not records:
                raise RuntimeError("void: records are missing")
            for record in records:
                if record.error() or record.offset() != nexts[record.partition()]:
                    raise RuntimeError("void: a record came out of its turn")
                nexts[record.partition()] += 1
        consumer.close()

    def read_by_pulsar(self):
        client = self.pulsar_client()
        reader = client.create_reader(self.name, pulsar.MessageId.earliest)
        for _ in range(self.each * self.partitions):
            reader.read_next(PATIENCE_S * 1000)
        client.close()

    def read(self, name, consume):
        self.reload()
        began = time.monotonic()
        consume()
        size = self.each * self.partitions * self.size
        rate, ratio = size / MIB / (time.monotonic() - began), self.store.bytes / size
        print(f"{self.partitions:4} partitions by {name:6}: {size / MIB:.0f} MiB at {rate:.0f} MiB/s, "
              f"{ratio:.2f} bytes fetched for one, {self.store.requests:,} requests", flush=True)
        return ratio <= RATIO_MAX and (self.partitions > 1 or rate >= RATE_MIN)

    def seek_offset(self, message):
        # Its queue is full with the first answer, so it sends one Fetch.
        consumer = self.kafka_consumer(message["offset"], **{"queued.min.messages": 1, "fetch.queue.backoff.ms": 1000})
        is_right = consumer.poll(PATIENCE_S).offset() == message["offset"]
        consumer.close()
        return is_right, (self.store.requests, self.store.bytes)

    def seek_timestamp(self, message):
        consumer = self.kafka_consumer(None)
        found, = consumer.offsets_for_times([kafka.TopicPartition(self.name, 0, message["timestamp"])], PATIENCE_S)
        consumer.close()
        return 0 <= found.offset <= message["offset"], (self.store.requests, self.store.bytes)

    def seek_by_pulsar(self, target, holds):
        client = self.pulsar_client()
        reader = client.create_reader(f"{self.name}-partition-0", pulsar.MessageId.latest, receiver_queue_size=1,
                                      start_message_id_inclusive=True)
        reader.seek(target)
        is_right = holds(reader.read_next(PATIENCE_S * 1000))
        client.close()
        return is_right, (self.store.requests, self.store.bytes)

    def seek_id(self, message):
        return self.seek_by_pulsar(message["id"], lambda found: found.publish_timestamp() == message["published"])

    def seek_publish_time(self, message):
        return self.seek_by_pulsar(message["published"],
                                   lambda found: found.publish_timestamp() >= message["published"])

    def message_at(self, share):
        """A record at this share of the partition, and an entry at this share of the first ledger."""
        consumer = self.kafka_consumer(int(share * self.each))
        record = consumer.poll(PATIENCE_S)
        consumer.close()
        ledger = self.server.ask("GET", f"{self.path(0)}/internalStats")["ledgers"][0]
        entry = pulsar.MessageId(-1, ledger["ledgerId"], int(share * ledger["entries"]), -1)
        client = self.pulsar_client()
        reader = client.create_reader(f"{self.name}-partition-0", entry, start_message_id_inclusive=True)
        published = reader.read_next(PATIENCE_S * 1000).publish_timestamp()
        client.close()
        return {"offset": record.offset(), "timestamp": record.timestamp()[1], "id": entry, "published": published}

    def seek(self):
        messages, is_met = [self.message_at(share) for share in (0.13, 0.58, 0.91)], True
        for name, seek in (("offset", self.seek_offset), ("timestamp", self.seek_timestamp),
                           ("message id", self.seek_id), ("publish time", self.seek_publish_time)):
            costs = []
            for message in messages:
                self.reload()
                is_right, cost = seek(message)
                if not is_right:
                    raise RuntimeError(f"void: a seek by {name} has found another message")
                costs.append(cost)
            requests, size = map(max, zip(*costs))
            print(f"seek by {name}: at most {requests} requests and {size / MIB:.2f} MiB", flush=True)
            is_met &= requests <= SEEK_REQUESTS_MAX and size <= SEEK_BYTES_MAX
        return is_met


def measure(partitions, options):
    with SlowBucket(options.delay_ms / 1000) as store:
        settings = store.policy() | {
            "managedLedgerOffloadAutoTriggerSizeThresholdBytes": 0, "managedLedgerOffloadDeletionLagMs": 0,
            "managedLedgerDataReadPriority": "tiered-storage-first", "retentionCheckIntervalInSeconds": 1,
            "managedLedgerMaxSizePerLedgerMbytes": LEDGER_MIB, "managedLedgerMinLedgerRolloverTimeMinutes": 0,
            "managedLedgerOffloadMaxThreads": 8, "defaultRetentionTimeInMinutes": -1, "defaultRetentionSizeInMB": -1}
        with KafkaStandalone([f"{key}={value}" for key, value in settings.items()]) as server:
            topic = Topic(server, store, partitions, options)
            is_met = topic.read("Kafka", topic.read_by_kafka) & topic.read("Pulsar", topic.read_by_pulsar)
            return is_met & (partitions > 1 or topic.seek())


def main():
    parser = argparse.ArgumentParser(prog="./bench store", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mebibytes", type=int, default=960, help="of each topic: 960")
    parser.add_argument("--partitions", type=int, nargs="+", default=[1, 32, 320], help="1 32 320")
    parser.add_argument("--size", type=int, default=16384, help="bytes of a record: 16384")
    parser.add_argument("--batch", type=int, default=17000, help="bytes of a batch, at most: 17000")
    parser.add_argument("--delay-ms", type=int, default=50, help="of each read from the store: 50")
    options = parser.parse_args()
    if min(options.partitions) < 1 or options.size < 1 or \
            options.mebibytes * MIB // options.size < 10 * max(options.partitions):
        parser.error("each partition needs at least ten records")
    results = [measure(partitions, options) for partitions in options.partitions]
    print(f"goals: {'met' if all(results) else 'NOT MET'}")
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(main())
