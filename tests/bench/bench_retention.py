"""Measures how the cost of a topic depends on the number of its offloaded ledgers.

    ./bench retention [--ledgers N] [--rounds N]

A standalone has one topic with 1,000 ledgers, and another one with --ledgers. The records are fabricated: each ledger
stands for ten minutes, and only the one in the middle has objects. `load` ends with the first answer about the topic.
`write` is a message with its share of the rollovers, one for every five. `seek` finds a time in the middle ledger,
right after a load. `trim` drops the ten oldest ledgers. The figures are medians.
"""

import argparse
import base64
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_RETENTION")

from tests.interop.storage.test_copies import KEEPS_ALL, TOPICS, client_of, metadata_of, offload, publish  # noqa: E402
from tests.interop.storage.test_paged_records import id_of, is_released  # noqa: E402
from tests.interop.support.ledger_pages import rows_of  # noqa: E402
from tests.interop.support.listener_servers import ListenerStandalone  # noqa: E402
from tests.interop.support.servers import wait_until  # noqa: E402

FEW, GOAL = 1000, 3
LEDGER_MINUTES, ENTRIES, MESSAGES, TRIMMED = 10, 5, 100, 10
NAME = "public/default/persistent/t"
RECORD, TOPIC = f"/managed-ledgers/{NAME}", f"{TOPICS}/t"


def ids_jump(server, high):
    """New ledgers get ids from high * 2³² on, which leaves room for the fabricated ones."""
    with metadata_of(server) as meta:
        meta.create(f"/ledgers/idgen-long/HOB-{high:010d}", makepath=True)
    server.restart(signal.SIGTERM)


def fabricate(server, count):
    """Returns the id of the middle ledger, and a time just before its entries."""
    ids_jump(server, 1)
    publish(server, "t", ["real"] * (ENTRIES + 1))  # the last ledger would stay on the bookies
    time_ms = int(time.time() * 1000) - 10_000
    offload(server, "t")
    with metadata_of(server) as meta:
        wait_until("the ledger leaves the bookies", lambda: is_released(rows_of(meta.get(RECORD)[0])[0]))
        server.ask("PUT", f"{TOPIC}/unload")
        real = meta.get(RECORD)[0]
        lines = subprocess.run([os.environ["BENCH_RETENTION"], "--fabricate", NAME, str(count)], input=real,
                               stdout=subprocess.PIPE, check=True).stdout.decode().splitlines()
        for path, data in map(str.split, lines[:-1]):
            meta.create(path, base64.b64decode(data), makepath=True)
        meta.set(RECORD, base64.b64decode(lines[-1].split()[1]))
    ids_jump(server, 2)
    return id_of(rows_of(real)[0]), time_ms


def timed(action):
    began = time.perf_counter()
    action()
    return time.perf_counter() - began


def load_and_seek(server, middle, time_ms):
    def seek():
        found = server.ask("GET", f"{TOPIC}/messageid/{time_ms}")
        assert (found["ledgerId"], found["entryId"]) == (middle, 0), found

    server.ask("PUT", f"{TOPIC}/unload")
    return timed(lambda: server.ask("GET", f"{TOPIC}/subscriptions")), timed(seek)


def write(server):
    with client_of(server) as client:
        producer = client.create_producer("t", batching_enabled=False)
        return timed(lambda: [producer.send(b"new") for _ in range(MESSAGES)]) / MESSAGES


def trim(server, meta, kept):
    """Keeps `kept` ledgers in front of the middle one."""
    def action():
        server.ask("POST", "namespaces/public/default/retention", retention)
        while meta.exists(RECORD).version == version:
            server.ask("POST", f"{TOPIC}/trim")

    retention = {"retentionTimeInMinutes": kept * LEDGER_MINUTES + LEDGER_MINUTES // 2, "retentionSizeInMB": -1}
    size, version = server.ask("GET", f"{TOPIC}/stats")["storageSize"], meta.exists(RECORD).version
    seconds = timed(action)
    assert server.ask("GET", f"{TOPIC}/stats")["storageSize"] < size
    return seconds


def measure(count, rounds):
    with tempfile.TemporaryDirectory() as store, ListenerStandalone("standalone", [
            "managedLedgerOffloadDriver=filesystem", f"fileSystemURI=file://{store}", *KEEPS_ALL,
            "retentionCheckIntervalInSeconds=1",
            "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0", "managedLedgerOffloadDeletionLagMs=0",
            f"managedLedgerMaxEntriesPerLedger={ENTRIES}", "managedLedgerMinLedgerRolloverTimeMinutes=0"]) as server:
        middle, time_ms = fabricate(server, count)
        server.ask("GET", f"{TOPIC}/subscriptions")
        loads, seeks = zip(*(load_and_seek(server, middle, time_ms) for _ in range(rounds)))
        with metadata_of(server) as meta:
            trims = [trim(server, meta, count // 2 - TRIMMED * (number + 1)) for number in range(rounds)]
            size = meta.exists(RECORD).data_length
        writes = [write(server) for _ in range(rounds)]
    times = dict(zip(("load", "write", "seek", "trim"), map(statistics.median, (loads, writes, seeks, trims))))
    print(f"{count:9,} ledgers: " + ", ".join(f"{name} {seconds * 1000:.2f} ms" for name, seconds in times.items())
          + f"; the record has {size:,} bytes", flush=True)
    return times


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--ledgers", type=int, default=1_000_000, choices=range(FEW, 2_000_001), metavar="N")
    parser.add_argument("--rounds", type=int, default=9, choices=range(1, 41), metavar="N")
    options = parser.parse_args()
    few, many = measure(FEW, options.rounds), measure(options.ledgers, options.rounds)
    print("ratios: " + ", ".join(f"{name} {many[name] / few[name]:.2f}" for name in few) + f"; the goal is {GOAL}")


if __name__ == "__main__":
    main()
