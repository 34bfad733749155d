"""The load of bench_cut.py and bench_standby.py: `geminga perf` on busy topics among idle ones."""

import argparse
import contextlib
import json
import subprocess
from collections.abc import Iterator

from tests.interop.support.servers import program
from tests.interop.support.tiers import Tiers

WARM_UP_S, FILL_TOPICS = 2, 10000
# The keys with which tests make their servers small.
SMALL = ("managedLedgerCacheSizeMB", "maxMessagePublishBufferSizeInMB", "journalPreAllocSizeMB",
         "geminga.journalSegmentMB", "bookkeeperNumberOfChannelsPerBookie")


def full_size(tiers: Tiers) -> Tiers:
    for server in tiers.bookies + tiers.brokers:
        server.keys |= dict.fromkeys(SMALL)
    return tiers


def perf(tiers: Tiers, *words: object) -> list[str]:
    url = "pulsar://" + ",".join(broker.url.removeprefix("pulsar://") for broker in tiers.brokers)
    return [program(), "perf", *map(str, words), f"--url={url}", "--json", "--report-interval=3600"]


@contextlib.contextmanager
def running(command: list[str]) -> Iterator[None]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.kill()


def publish(tiers: Tiers, topic: str, *flags: str) -> dict:
    command = perf(tiers, "produce", topic, "--payload-kind=random", *flags)
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout.splitlines()[-1])


def touch(tiers: Tiers, topic: str, count: int) -> None:
    """Publishes one message to each of `count` topics."""
    publish(tiers, topic, f"--num-topics={count}", f"--num-messages={count}", "--rate=0", "--warmup-time=0")


def fill(tiers: Tiers, count: int) -> None:
    for first in range(0, count, FILL_TOPICS):
        touch(tiers, f"idle{first}", min(FILL_TOPICS, count - first))


def paced(tiers: Tiers, options: argparse.Namespace) -> float:
    """Publishes to the busy topics for one turn. Returns the p99 in ms."""
    return publish(tiers, "busy", f"--num-topics={options.busy}", f"--warmup-time={WARM_UP_S}",
                   f"--rate={options.rate}", f"--test-duration={options.seconds + WARM_UP_S}")["latencyMs"]["p99"]


def verdict(is_met: bool) -> str:
    return "met" if is_met else "NOT MET"
