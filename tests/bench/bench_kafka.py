"""Compares `geminga standalone` with one broker of Apache Kafka 4.4, under Kafka's own load tools.

    ./bench kafka [--quick | --all] [--only ROW,...] [--servers NAME,...] [--mib N] [--partitions N] [--no-read]

Servers: geminga, which syncs before it confirms; kafka, which never syncs; synced, a Kafka with
log.flush.interval.messages=1. Each keeps one copy, and starts empty for each row.

Rows: default, tuned, many-default, many-tuned, small. The tuned client has batches of 256 KiB, requests of 8 MiB
and a send buffer of 4 MiB. Java's producer looks at every partition each time that it has filled its send buffer, which
limits many-default with any server. Without --all, which takes about three times as long, the rows many-... run only
on Geminga and are not read back, and small is left out.

One idempotent producer with acks=all sends random bytes as fast as it can, after a warm-up. Its rate counts the time
until all is on the disk. Then a consumer reads the topic, with an empty page cache. A missing or surplus record ends
the benchmark. CPU time and memory are those of the server's process, without the kernel's write-back and page cache,
and without Java's compiler. A further line adds the kernel's threads, which write Kafka's pages to the disk.

The exit status is 1 if a goal is not met. Run it on an idle machine with twice --mib of free disk space.
"""

import argparse
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT))

from tests.bench.compare import MIB, Report, add_options, allow_all_files, parse, wait_quiet  # noqa: E402
from tests.bench.kafka_loads import (  # noqa: E402
    SERVERS, Load, consume, create, peak_mib, produce, started, stored_count, touch)

ROWS = ("default", "tuned", "many-default", "many-tuned", "small")
FULL, QUICK = {"mib": 4000, "partitions": 10000}, {"mib": 500, "partitions": 1000}
WARM_UP_SHARE = 0.1
SYNCED_SHARE = 0.1  # a Kafka that syncs is slow, and the page cache hides nothing of it
QUIET_S = 5
TUNED = ("batch.size=262144", "max.request.size=8388608", "send.buffer.bytes=4194304")


def loads(options):
    many = options.partitions
    every = {"default": Load("1 KiB, the client's defaults, 100 partitions", 1024, 100, 1),
             "tuned": Load("1 KiB, tuned client, 100 partitions", 1024, 100, 1, TUNED),
             "many-default": Load(f"1 KiB, the client's defaults, {many:,} partitions", 1024, many, 0.5),
             "many-tuned": Load(f"1 KiB, tuned client, {many:,} partitions", 1024, many, 1, TUNED),
             "small": Load("100 bytes, the client's defaults, 100 partitions", 100, 100, 0.3)}
    return {row: load for row, load in every.items() if row in options.only}


def measure(server, row, load, mib, reads):
    count = int(mib * MIB * load.share / load.size)
    warm_up = int(count * WARM_UP_SHARE)
    create(server, row, load)
    sent = warm_up + count + (touch(server, row, load.partitions) if row.startswith("many-") else 0)
    produce(server, row, load, warm_up)
    wait_quiet(QUIET_S)
    figures = produce(server, row, load, count)
    stored = stored_count(server, row)
    if stored != sent:
        raise RuntimeError(f"{sent} records were sent, and {stored} are stored")
    return figures | (consume(server, row, stored) if reads else {}) | {"memory": peak_mib(server)}


def measure_server(name, options):
    is_synced, results = name == "synced", {}
    for row, load in loads(options).items():
        is_whole = not row.startswith("many-") or (options.all and not is_synced)
        if not is_whole and name != "geminga":
            continue
        with started(name, options.data) as server:
            results[row] = measure(server, row, load, options.mib * (SYNCED_SHARE if is_synced else 1),
                                   is_whole and not is_synced and not options.no_read)
        print(name, row, *(f"{key}={value:.2f}" for key, value in results[row].items()), flush=True)
    return results


def print_row(report, row, results):
    ours, theirs, synced = (results.get(name, {}).get(row, {}) for name in SERVERS)

    def line(title, key, other, form="{:,.0f}", least=None, most=None):
        goal = f"at least {least}x" if least else f"at most {most}x" if most else ""
        if key not in ours:
            return
        ratio = ours[key] / other[key] if other.get(key) else None
        met = None if ratio is None or not goal else ratio >= least if least else ratio <= most
        report.row(title, ours[key], other.get(key), form, goal, met)

    line("messages/s, until on the disk", "rate", theirs, least=0.8)
    if row.startswith("many-"):
        line("  beside ours with 100", "rate", results["geminga"].get(row.removeprefix("many-"), {}), least=0.8)
    else:
        line("  beside a Kafka that syncs", "rate", synced, least=2)
    line("messages/s, until confirmed", "confirmed", theirs)
    line("p99 at that rate, ms", "p99", theirs)
    line("CPU s per million", "cpu", theirs, "{:.2f}", most=0.5)
    line("  with the kernel's threads", "whole_cpu", theirs, "{:.2f}")
    is_default = row == "default"
    line("read back: messages/s", "read_rate", theirs, least=1 if is_default else None)
    line("read back: CPU s per million", "read_cpu", theirs, "{:.2f}", most=1.5 if is_default else None)
    line("most memory, MiB", "memory", theirs, most=0.2)


def main():
    parser = argparse.ArgumentParser(prog="./bench kafka", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add_options(parser, ROWS, FULL, QUICK)
    parser.add_argument("--servers", default=",".join(SERVERS), metavar="NAME,...")
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--no-read", action="store_true", help="reads no topic back")
    parser.set_defaults(only=",".join(ROWS if "--all" in sys.argv else ROWS[:-1]))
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
