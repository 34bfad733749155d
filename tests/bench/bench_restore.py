"""Measures how the time until a restored standalone serves depends on the size of its backup in MinIO.

    ./bench restore [--mib N] [--rounds N]

The backups have --mib and ten times as much, in four topics. `serves` is the time from the start of `geminga restore`
until each topic has delivered its oldest message and stored a new one. `copied` ends when no ledger is left in the
backup. The figures are medians.
"""

import argparse
import os
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_RESTORE")

from tests.interop.restore_drill import Place, Server, geminga, pulsar_client, restored_standalone  # noqa: E402
from tests.interop.support import object_stores  # noqa: E402

TOPICS = ("a", "b", "c", "d")
SIZE = 16 << 10
GOAL = 2


def back_up(place, mib):
    with Server([*place.config, "geminga.backupBytesPerSecond=0"]) as server, pulsar_client(server) as client:
        for topic in TOPICS:
            client.subscribe(topic, "s").close()
            geminga("perf", "produce", topic, "--url", server.url, "--size", SIZE, "--rate", 10**6,
                    "--num-messages", (mib << 20) // SIZE // len(TOPICS))
        server.run("backup")


def restore(place):
    began = time.monotonic()
    with restored_standalone(place, ["geminga.restoreBytesPerSecond=0"]) as server, pulsar_client(server) as client:
        for topic in TOPICS:
            assert len(client.subscribe(topic, "s", receiver_queue_size=1).receive(60_000).data()) == SIZE
            client.create_producer(topic).send(b"new")
        serves = time.monotonic() - began
        server.run("restore", "status", "--wait")
        return serves, time.monotonic() - began


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--mib", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    os.environ.update(AWS_ACCESS_KEY_ID=object_stores.KEY, AWS_SECRET_ACCESS_KEY=object_stores.SECRET)
    times = []
    with object_stores.minio() as endpoint:
        for mib in options.mib, 10 * options.mib:
            with tempfile.TemporaryDirectory() as folder:
                place = Place(folder, f"s3://bucket/{mib}?endpoint={endpoint}")
                back_up(place, mib)
                serves, copied = map(statistics.median, zip(*(restore(place) for _ in range(options.rounds))))
            times.append(serves)
            print(f"{mib:6} MiB: serves after {serves:.2f} s, copied after {copied:.1f} s", flush=True)
    print(f"ten times the data takes {times[1] / times[0]:.2f} times as long; the goal is {GOAL}")


if __name__ == "__main__":
    main()
