"""Compares `geminga standalone` with one broker of Apache Kafka 4.4, under Kafka's own load tools.

    ./bench kafka [--quick] [--only ROW,...] [--servers NAME,...] [--mib N] [--partitions N] [--data DIRECTORY]

Rows: default, large, small, many. Servers: geminga, which syncs before it confirms; kafka, which never syncs; synced,
a Kafka with log.flush.interval.messages=1. They run one after the other, and each keeps one copy.

One idempotent producer with acks=all sends random bytes as fast as it can, after a warm-up. Its rate counts the time
until all is on the disk. Then a consumer reads the topic, with an empty page cache. A missing or surplus record ends
the benchmark. CPU time and memory are those of the server's process, without the kernel's write-back and page cache.

The exit status is 1 if a goal is not met. Run it on an idle machine with four times --mib of free disk space.
"""

import argparse
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT))

from tests.bench.compare import MIB, Report, add_options, allow_all_files, parse, wait_quiet  # noqa: E402
from tests.bench.kafka_loads import SERVERS, Load, consume, create, peak_mib, produce, started, stored_count  # noqa: E402

ROWS = ("default", "large", "small", "many")
FULL, QUICK = {"mib": 5000, "partitions": 10000}, {"mib": 500, "partitions": 1000}
WARM_UP_SHARE = 0.1
SYNCED_SHARE = 0.4  # a Kafka that syncs is slow, and the page cache hides nothing of it
QUIET_S = 5


def loads(options):
    every = {"default": Load("1 KiB, the client's defaults, 100 partitions", 1024, 100, 1),
             "large": Load("1 KiB, batches of 256 KiB, 100 partitions", 1024, 100, 1, ("batch.size=262144",)),
             "small": Load("100 bytes, the client's defaults, 100 partitions", 100, 100, 0.2),
             "many": Load(f"1 KiB, the client's defaults, {options.partitions:,} partitions", 1024,
                          options.partitions, 1)}
    return {row: load for row, load in every.items() if row in options.only}


def measure(server, topic, load, mib, reads):
    count = int(mib * MIB * load.share / load.size)
    warm_up = int(count * WARM_UP_SHARE)
    create(server, topic, load)
    before = stored_count(server, topic)
    produce(server, topic, load, warm_up)
    wait_quiet(QUIET_S)
    figures = produce(server, topic, load, count)
    stored = stored_count(server, topic) - before
    if stored != warm_up + count:
        raise RuntimeError(f"{warm_up + count} records were sent, and {stored} are stored")
    return figures | (consume(server, topic, stored) if reads else {}) | {"memory": peak_mib(server)}


def measure_server(name, options):
    is_synced, results = name == "synced", {}
    with started(name, options.data) as server:
        for row, load in loads(options).items():
            if is_synced and row == "many":
                continue
            results[row] = measure(server, row, load, options.mib * (SYNCED_SHARE if is_synced else 1), not is_synced)
            print(name, row, *(f"{key}={value:.2f}" for key, value in results[row].items()), flush=True)
    return results


def print_row(report, row, results):
    ours, theirs, synced = (results.get(name, {}).get(row, {}) for name in SERVERS)

    def line(title, key, other, form="{:,.0f}", least=None, most=None):
        goal = f"at least {least}x" if least else f"at most {most}x" if most else ""
        ratio = ours[key] / other[key] if other.get(key) else None
        met = None if ratio is None or not goal else ratio >= least if least else ratio <= most
        report.row(title, ours[key], other.get(key), form, goal, met)

    line("messages/s, until on the disk", "rate", theirs, least=0.8)
    if row == "many":
        line("  beside ours with 100", "rate", results["geminga"].get("default", {}), least=0.8)
    else:
        line("  beside a Kafka that syncs", "rate", synced, least=2)
    line("messages/s, until confirmed", "confirmed", theirs)
    line("p99 at that rate, ms", "p99", theirs)
    line("CPU s per million", "cpu", theirs, "{:.2f}", most=0.5)
    line("read back: messages/s", "read_rate", theirs)
    line("read back: CPU s per million", "read_cpu", theirs, "{:.2f}")
    line("most memory so far, MiB", "memory", theirs, most=0.2)


def main():
    parser = argparse.ArgumentParser(prog="./bench kafka", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add_options(parser, ROWS, FULL, QUICK)
    parser.add_argument("--servers", default=",".join(SERVERS), metavar="NAME,...")
    options, begun = parse(parser, ROWS, FULL, QUICK), time.monotonic()
    names = options.servers.split(",")
    if not set(names) <= set(SERVERS):
        parser.error(f"the servers are {', '.join(SERVERS)}")
    if options.mib < 1 or options.partitions < 1:
        parser.error("--mib and --partitions must be at least 1")
    allow_all_files()
    results = {name: measure_server(name, options) for name in names}
    report = Report("Kafka")
    for row in results.get("geminga", ()):
        report.head(loads(options)[row].title)
        print_row(report, row, results)
    report.end()
    print(f"took {(time.monotonic() - begun) / 60:.1f} minutes")
    return 1 if report.missed else 0


if __name__ == "__main__":
    sys.exit(main())
