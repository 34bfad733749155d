"""Compares `geminga standalone` with Apache Pulsar's standalone server on this machine.

    ./bench pulsar [--short | --quick] [--rounds N] [--seconds N] [--plot FILE] [--data DIRECTORY] [--apache DIRECTORY]

Both servers are one node, keep one copy and sync their journal before they acknowledge a message. The same program,
`geminga perf`, loads them in turn. While one server is measured, Apache's Java process is stopped (SIGSTOP) if it is
not the one, and the disk has become quiet before. Each row is the median of the rounds. Rounds follow a warm-up, in
which the JVM compiles its code.

After each load the topic is read back, or consumers have received it meanwhile. If a message is missing, doubled or out
of order, the benchmark ends with an error. The last output are the tables for docs/performance.md. Run it on an idle
machine.
"""

import argparse
import os
import signal
import statistics
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT))

from tests.bench.plot import Bars, plot  # noqa: E402
from tests.bench.pulsar_catch_up import catch_up  # noqa: E402
from tests.bench.pulsar_deliveries import DELIVERIES, RATE, deliver, fail_over  # noqa: E402
from tests.bench.pulsar_limits import LARGE, LARGE_BYTES, LIMITS, print_disk, print_loopback, print_loops  # noqa: E402
from tests.bench.pulsar_publish import publish  # noqa: E402
from tests.bench.pulsar_servers import Geminga, Pulsar, apache_pulsar  # noqa: E402

QUIET_S = 60
QUIET_SECTORS = 2048  # written in a second: 1 MiB
LOADS = {
    "1 KiB, batched, flat out": ("-s", "1024", "-r", "0"),
    "100 B, batched, flat out": ("-s", "100", "-r", "0", "-o", "10000"),
    "1 KiB, unbatched, flat out": ("-s", "1024", "-r", "0", "-db"),
    "16 KiB, unbatched, flat out": ("-s", "16384", "-r", "0", "-db"),
    "1 KiB, 2,000/s over 20 topics": ("-s", "1024", "-r", "2000", "-db", "-t", "20"),
}
# Creating the topics takes Apache's server longer than the load, so this one runs in the first round only.
MANY = "1 KiB, 10,000 topics at 1/s each"
MANY_TOPICS = ("-s", "1024", "-r", "10000", "-db", "-t", "10000", "--operation-timeout", "300s")
HEAD = ("| load | messages/s, ours : Pulsar | server CPU s per million messages | p99 ms | read back: messages/s "
        "| CPU s per million |\n| --- | --- | --- | --- | --- | --- |")
CATCH_UP_HEAD = (f"| a reader catches up while {RATE:,}/s are published | read: messages/s | server CPU s per million "
                 "| p99 of publishing before, ms | meanwhile |\n| --- | --- | --- | --- | --- |")
DELIVERY_HEAD = (f"| 1 KiB, {RATE:,}/s | publish to receive, median ms | p99 ms | server CPU s per million deliveries |"
                 "\n| --- | --- | --- | --- |")
LIMITS_HEAD = ("| load | messages/s | server CPU s per million messages | p99 ms | p99.9 ms |"
               "\n| --- | --- | --- | --- | --- |")


def sectors_written():
    return sum(int(line.split()[9]) for line in Path("/proc/diskstats").read_text().splitlines())


def wait_quiet(longest_s=QUIET_S):
    """Waits until little is written to the disks, so that no server pays for what another one has left."""
    os.sync()
    until, before = time.monotonic() + longest_s, sectors_written()
    while time.monotonic() < until:
        time.sleep(1)
        now = sectors_written()
        if now - before < QUIET_SECTORS:
            return
        before = now


def measure(server, load, seconds, topic):
    if load in LIMITS:
        return LIMITS[load](server, seconds, topic)
    if load in DELIVERIES:
        return deliver(server, load, seconds, topic)
    return publish(server, topic, seconds, *(MANY_TOPICS if load == MANY else LOADS[load]))


def run_round(servers, number, seconds, results):
    """Measures every load on each server, and begins with another server in each round."""
    theirs = servers[1]
    loads = [*LOADS, *([MANY] if number == 1 else []), *DELIVERIES, *LIMITS]
    for at, load in enumerate(loads):
        for server in servers if number % 2 else reversed(servers):
            theirs.process.send_signal(signal.SIGCONT if server is theirs else signal.SIGSTOP)
            wait_quiet()
            row = measure(server, load, seconds, f"bench-{number}-{at}")
            results.setdefault((load, server.name), []).append(row)
            print(f"round {number}, {load}, {server.name}: "
                  f"{', '.join(f'{key} {value:,.2f}' for key, value in row.items())}", flush=True)
    theirs.process.send_signal(signal.SIGCONT)


def each_alone(servers):
    """Yields one server after the other, while Apache's is stopped if it is not the one."""
    theirs = servers[1]
    for server in servers:
        theirs.process.send_signal(signal.SIGCONT if server is theirs else signal.SIGSTOP)
        wait_quiet()
        yield server


def run_catch_up(servers, seconds, mib, results):
    for server in each_alone(servers):
        row = catch_up(server, seconds, "bench-catch-up", mib)
        results["catch-up", server.name] = [row]
        print(f"catching up, {server.name}: {', '.join(f'{key} {value:,.2f}' for key, value in row.items())}",
              flush=True)


def run_outages(servers, seconds, results):
    """Kills each server and starts it again. Runs last, because deduplication stays enabled."""
    for server in each_alone(servers):
        results["outage", server.name] = [fail_over(server, seconds, "bench-outage")]
        print(f"kill -9 and start, {server.name}: {results['outage', server.name][0]['outage']:.1f} s", flush=True)


def warm_up(server, seconds):
    for at, load in enumerate(LOADS):
        measure(server, load, seconds, f"warm-{at}")


def pair(results, load, key, form, other="Pulsar"):
    ours, theirs = (statistics.median(row[key] for row in results[load, name]) for name in ("geminga", other))
    return ours, theirs, f"{form.format(ours)} : {form.format(theirs)}"


def print_rows(results, loads, columns, other="Pulsar"):
    for load in loads:
        cells = []
        for key, form in columns.items():
            ours, theirs, text = pair(results, load, key, form, other)
            cells.append(text + (f" = {theirs / ours:.1f} times" if key not in ("rate", "read") and ours else ""))
        print(f"| {' | '.join((load, *cells))} |")


def print_tables(results, disk_mb):
    print(f"\n{HEAD}")
    print_rows(results, (*LOADS, MANY),
               {"rate": "{:,.0f}", "cpu": "{:.2f}", "p99": "{:.1f}", "read": "{:,.0f}", "read_cpu": "{:.2f}"})
    print(f"\n{DELIVERY_HEAD}")
    print_rows(results, DELIVERIES, {"p50": "{:.1f}", "p99": "{:.1f}", "cpu": "{:.2f}"})
    print(f"\n{CATCH_UP_HEAD}")
    print_rows(results, ("catch-up",), {"read": "{:,.0f}", "read_cpu": "{:.2f}", "alone": "{:.1f}", "p99": "{:.1f}"})
    print(f"\n{LIMITS_HEAD}")
    print_rows(results, LIMITS, {"rate": "{:,.0f}", "cpu": "{:.2f}", "p99": "{:.1f}", "p99.9": "{:.1f}"})
    written_mb = 2 * pair(results, LARGE, "rate", "")[0] * LARGE_BYTES / 1e6  # to the journal and to a ledger file
    print(f"\n{LARGE}: Geminga writes {written_mb:.0f} MB/s, {written_mb / disk_mb:.0%} of the disk's rate")


def save_plot(results, path):
    """Draws CPU time and latency of each load."""
    def bars(key, title):
        rows = [(load, *pair(results, load, key, "")[:2]) for load in (*LOADS, MANY, *DELIVERIES)]
        return Bars(title, rows)
    path.write_text(plot((bars("cpu", "Server CPU seconds per million messages"), bars("p99", "p99 latency, ms")),
                         ("Geminga", "Apache Pulsar")), encoding="utf-8")


def arguments():
    parser = argparse.ArgumentParser(prog="./bench pulsar", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--short", action="store_true", help="one round of 10 seconds for each load")
    parser.add_argument("--quick", action="store_true", help="one round of 3 seconds for each load")
    parser.add_argument("--rounds", type=int, help="3; --short, --quick: 1")
    parser.add_argument("--seconds", type=int, help="length of each load: 10, --quick: 3")
    parser.add_argument("--backlog", type=int, metavar="MIB",
                        help="what a reader catches up with: 5120, --short: 1024, --quick: 64")
    parser.add_argument("--plot", type=Path, help="also draw the results into this SVG file")
    parser.add_argument("--data", help="directory of the servers' data; /tmp by default")
    parser.add_argument("--apache", type=Path, help="an unpacked distribution of Apache Pulsar; downloaded by default")
    options = parser.parse_args()
    options.rounds = options.rounds or (1 if options.quick or options.short else 3)
    options.backlog = options.backlog or (64 if options.quick else 1024 if options.short else 5120)
    options.seconds = options.seconds or (3 if options.quick else 10)
    return options


def main():
    options = arguments()
    home = options.apache or apache_pulsar()
    begun = time.monotonic()
    results, servers = {}, []
    with tempfile.TemporaryDirectory(prefix="bench-", dir=options.data) as own:
        folders = [Path(own, name) for name in ("geminga", "pulsar")]
        for folder in folders:
            folder.mkdir()
        disk_mb = print_disk(own, options.seconds)
        print_loopback()
        print_loops(Path(own), options.seconds)
        try:
            servers.append(Geminga(folders[0]))
            servers.append(Pulsar(folders[1], home.resolve()))
            for server in servers:
                warm_up(server, max(2, options.seconds * 2 // 3))
            for number in range(1, options.rounds + 1):
                run_round(servers, number, options.seconds, results)
            run_catch_up(servers, options.seconds, options.backlog, results)
            print_tables(results, disk_mb)
            if options.plot:
                save_plot(results, options.plot)
            run_outages(servers, 30, results)
        finally:
            for server in servers:
                server.end()
    print(f"\n`kill -9` and start, longest publish: {pair(results, 'outage', 'outage', '{:.1f}')[2]} s")
    print(f"took {(time.monotonic() - begun) / 60:.0f} minutes")


if __name__ == "__main__":
    main()
