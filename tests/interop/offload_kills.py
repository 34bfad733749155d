"""Kills a broker 50 times while it offloads ledgers and compacts a topic, and checks every message.

    PYTHONPATH=. build/venv/bin/python -m tests.interop.offload_kills [KILLS [SEED]]

The kills are spread evenly over the time that the work takes: over the upload, the changes of the topic's record, the
deletion from the bookies, and the runs of a compaction. At the end both topics are deleted and purged: then no object
may be left in tiered storage. Ledgers that were made just before a kill and are in no record stay, as with Pulsar;
their number is printed."""

import collections
import contextlib
import random
import signal
import sys
import tempfile
import time
from pathlib import Path

import pulsar
from kazoo.client import KazooClient

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.servers import wait_until
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS

PER_ROUND, KEYS, SPAN_S = 60, 40, 1.5
LOG, TABLE = "public/default/log", "public/default/table"
END_S = 120


class Work:
    """What was published, and a client that outlives the broker."""

    def __init__(self, broker):
        self.broker, self.address = broker, broker.address
        self.sent, self.table = [], {}
        self.client = pulsar.Client(self.address.url, operation_timeout_seconds=60,
                                    logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))

    def publish(self, term):
        producer = self.client.create_producer(f"persistent://{LOG}")
        for i in range(PER_ROUND):
            producer.send(b"%d-%d" % (term, i) + b"x" * 2000)
            self.sent.append(b"%d-%d" % (term, i))
        producer.close()
        producer = self.client.create_producer(f"persistent://{TABLE}")
        for i in range(term % 3, KEYS, 3):
            value = "" if (i + term) % 11 == 0 else f"{term}-{i}"
            producer.send(value.encode(), partition_key=f"k{i}")
            self.table.pop(f"k{i}", None)
            if value:
                self.table[f"k{i}"] = value
        producer.close()

    def read(self, topic, is_compacted):
        reader = self.client.create_reader(f"persistent://{topic}", pulsar.MessageId.earliest,
                                           is_read_compacted=is_compacted)
        messages = []
        while reader.has_message_available():
            message = reader.read_next(PATIENCE_MS)
            messages.append((message.partition_key(), message.data()))
        reader.close()
        return messages

    def check(self):
        found = [data.rstrip(b"x") for _, data in self.read(LOG, False)]
        assert found == self.sent, f"{len(found)} messages in place of {len(self.sent)}"
        table = {}
        for key, data in self.read(TABLE, True):
            table.pop(key, None)
            if data:
                table[key] = data.decode()
        assert table == self.table, f"another table: {set(table.items()) ^ set(self.table.items())}"

    def ask(self, method, path, body=None):
        return self.address.ask(method, f"persistent/{path}", body)


def ledgers(meta, path="/ledgers"):
    """The ledgers in the metadata of the bookies: what each is for."""
    found = []
    for name in meta.get_children(path):
        if name.startswith("L") and name[1:].isdigit():
            data = meta.get(f"{path}/{name}")[0]
            found.append(next((kind for kind in ("compacted-ledger", "managed-ledger", "schema", "cursor")
                               if kind.encode() in data), "other"))
        elif name.isdigit():
            found += ledgers(meta, f"{path}/{name}")
    return found


CONFIG = ("managedLedgerDefaultEnsembleSize=1", "managedLedgerDefaultWriteQuorum=1", "managedLedgerDefaultAckQuorum=1",
          "managedLedgerMaxEntriesPerLedger=10", "managedLedgerMinLedgerRolloverTimeMinutes=0",
          "managedLedgerOffloadDriver=filesystem", "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0",
          "managedLedgerOffloadDeletionLagMs=0", "retentionCheckIntervalInSeconds=1",
          "defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1",
          "brokerServiceCompactionThresholdInBytes=1", "brokerServiceCompactionMonitorIntervalInSeconds=1",
          "brokerDeleteInactiveTopicsEnabled=false", "metadataStoreSessionTimeoutMillis=4000",
          "geminga.claimIntervalSeconds=1")


def run(kills, seed):
    chance = random.Random(seed)
    with contextlib.ExitStack() as stack:
        cluster = Cluster(1)
        stack.callback(cluster.close)
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="offload-"))
        broker = Broker(cluster, Address(), (*CONFIG, f"fileSystemURI=file://{folder}"))
        stack.callback(broker.close)
        broker.start()
        work = Work(broker)
        stack.callback(work.client.close)
        begin = time.monotonic()
        for term in range(kills):
            work.publish(term)
            time.sleep(SPAN_S * (term + chance.random()) / kills)
            broker.end(signal.SIGKILL)
            broker.start()
            if term % 5 == 4 or term + 1 == kills:
                work.check()
                print(f"{term + 1} kills, {len(work.sent)} messages, {time.monotonic() - begin:.0f} s", flush=True)
        clean_up(work, cluster, Path(folder))


def clean_up(work, cluster, folder):
    def moved():
        held = work.ask("GET", f"{LOG}/internalStats")["ledgers"]
        return sum(ledger.get("offloaded", False) for ledger in held) >= len(held) - 2

    def objects():
        return [path for path in folder.rglob("*") if path.is_file() and path.name != ".objects"
                and "geminga-claim-" not in path.name]

    wait_until("the ledgers are offloaded", moved, END_S)
    work.check()
    meta = KazooClient(cluster.meta.hosts)
    meta.start()
    print(f"{len(objects())} objects, {len(ledgers(meta))} ledgers before the end")
    for topic in (LOG, TABLE):
        work.ask("DELETE", f"{topic}?force=true")
    for kept in work.address.ask("GET", "deletedTopics/public/default"):
        work.address.ask("DELETE", f"deletedTopics/public/default/{kept['id']}")
    wait_until("no object is left", lambda: not objects(), END_S)
    time.sleep(SPAN_S)
    print(f"nothing lost, no objects left, ledgers left: {dict(collections.Counter(ledgers(meta)))}")
    meta.stop()


if __name__ == "__main__":
    run(int(sys.argv[1]) if len(sys.argv) > 1 else 50, int(sys.argv[2]) if len(sys.argv) > 2 else 1)
