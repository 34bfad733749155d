"""Measures what backups into MinIO cost a standalone. `./bench restore` measures the way back.

    ./bench backup [--mib N] [--topics N] [--rate N] [--rounds N]

upload  The first backup has --mib in four topics, and --topics idle ones with a message and a subscription each. The
        second follows a tenth of --mib. Its ratio is all uploaded bytes to the new payload.
pause   `geminga perf` publishes --rate messages of 1 KiB a second, and a probe one message after the other. The figure
        is the probe's longest wait for a receipt, in turns without and with a backup.
"""

import argparse
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_BACKUP")

import pulsar  # noqa: E402

from tests.interop.listeners.test_pulsar_python import Standalone  # noqa: E402
from tests.interop.support import object_stores  # noqa: E402
from tests.interop.support.servers import program  # noqa: E402

SIZE, BUSY_TOPICS, TURN_S = 1024, 4, 2
RATIO_GOAL, PAUSE_GOAL_MS = 1.2, 250


@contextlib.contextmanager
def standalone():
    with object_stores.minio() as endpoint, tempfile.NamedTemporaryFile("w") as key:
        print(os.urandom(32).hex(), file=key, flush=True)
        server = Standalone((
            f"geminga.backupUrl=s3://bucket/backups?endpoint={endpoint}", f"geminga.backupKeyFile={key.name}",
            f"geminga.backupCredentialId={object_stores.KEY}", f"geminga.backupCredentialSecret={object_stores.SECRET}",
            "geminga.backupIntervalSeconds=0", "defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1"))
        with server.folder:
            server.start()
            try:
                yield server
            finally:
                server.end(signal.SIGKILL)


def perf(server, *flags):
    return [program(), "perf", "produce", "busy", f"--url={server.url}", f"--size={SIZE}",
            f"--num-topics={BUSY_TOPICS}", *flags]


def publish(server, size):
    subprocess.run(perf(server, "--rate=0", f"--num-messages={size // SIZE}"), check=True, capture_output=True)


def back_up(server):
    command = [program(), "backup", "--json", f"--admin-url=http://127.0.0.1:{server.http_port}"]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)


def upload_measure(server, client, options):
    for number in range(options.topics):
        client.subscribe(f"idle-{number}", "s").close()
        with contextlib.closing(client.create_producer(f"idle-{number}")) as producer:
            producer.send(b"idle")
    publish(server, options.mib << 20)
    began = time.monotonic()
    first = back_up(server)
    print(f"first backup: {first['uploadedBytes'] / 2**20:.1f} MiB of {first['ledgers']} ledgers "
          f"in {time.monotonic() - began:.1f} s", flush=True)
    new = (options.mib << 20) // 10
    publish(server, new)
    ratio = back_up(server)["uploadedBytes"] / new
    print(f"second backup: {ratio:.3f} times the new {new / 2**20:.1f} MiB; the goal is {RATIO_GOAL}")
    print(f"without new messages: {back_up(server)['uploadedBytes'] / 1024:.1f} KiB", flush=True)


def longest_wait_ms(producer, action):
    worker = threading.Thread(target=action)
    worker.start()
    longest = 0.0
    while worker.is_alive():
        began = time.monotonic()
        producer.send(b"probe")
        longest = max(longest, time.monotonic() - began)
    return longest * 1000


def pause_measure(server, client, options):
    producer = client.create_producer("probe")
    quiet, busy, runs = [], [], []
    with subprocess.Popen(perf(server, f"--rate={options.rate}"), stdout=subprocess.DEVNULL) as load:
        try:
            for _ in range(options.rounds):
                quiet.append(longest_wait_ms(producer, lambda: time.sleep(TURN_S)))
                busy.append(longest_wait_ms(producer, lambda: runs.append(back_up(server))))
        finally:
            load.kill()
    assert len(runs) == options.rounds, "a backup has failed"
    print(f"longest wait for a receipt: {max(quiet):.0f} ms without a backup, {max(busy):.0f} ms with one; "
          f"the goal is {PAUSE_GOAL_MS}")
    print(f"longest cut, by the broker's clock: {max(run['pauseMs'] for run in runs)} ms")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--mib", type=int, default=1000)
    parser.add_argument("--topics", type=int, default=2000)
    parser.add_argument("--rate", type=int, default=20000)
    parser.add_argument("--rounds", type=int, default=10)
    options = parser.parse_args()
    with standalone() as server, contextlib.closing(
            pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))) as client:
        upload_measure(server, client, options)
        pause_measure(server, client, options)


if __name__ == "__main__":
    main()
