"""Compares `geminga standalone` with Apache Pulsar's standalone server on this machine.

    ./bench pulsar [--short | --quick] [--rounds N] [--seconds N] [--plot FILE] [--data DIRECTORY] [--apache DIRECTORY]
    ./bench pulsar --targets [--only ROW,...] [--rounds N] [--seconds N] [--topics N]
    ./bench pulsar --load {many,json,websocket} [--rounds N] [--seconds N] [--warm-up N]

Both servers are one node, keep one copy and sync their journal before they acknowledge a message. The same program,
`geminga perf`, loads them in turn. While one server is measured, Apache's Java process is stopped (SIGSTOP) if it is
not the one, and the disk has become quiet before. Each row is the median of the rounds. Rounds follow a warm-up, in
which the JVM compiles its code.

After each load the topic is read back, or consumers have received it meanwhile. If a message is missing, doubled or out
of order, the benchmark ends with an error. The last output are the tables for docs/performance.md. Run it on an idle
machine.

Payloads are distinct and random, like compressed or encrypted data, except in rows that say JSON.

--load measures only the row of 10,000 topics, that of JSON, or those of WebSocket, whose client is pulsar_websocket.py.
A topic of Geminga gets its ledger with its first message, one of Pulsar when it is opened. The latencies of `geminga
perf` leave that out.

--targets measures only the performance targets, and prints for each what is required, the aim and the result. Its exit
status is 1 if a requirement is not met. Its rows: waiting, steady, burst, written, tail, throughput, cpu, threads,
scattered, topics.
"""

import argparse
import itertools
import statistics
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT))

from tests.bench.compare import chosen, wait_quiet  # noqa: E402
from tests.bench.plot import Bars, plot  # noqa: E402
from tests.bench.pulsar_catch_up import catch_up  # noqa: E402
from tests.bench.pulsar_costs import two_copies, written_per_byte  # noqa: E402
from tests.bench.pulsar_deliveries import DELIVERIES, RATE, deliver, fail_over  # noqa: E402
from tests.bench.pulsar_limits import LARGE, LARGE_BYTES, LIMITS, print_disk, print_loopback, print_loops  # noqa: E402
from tests.bench.pulsar_publish import BATCHED, JSON, LOADS, RANDOM, STEADY, publish  # noqa: E402
from tests.bench.pulsar_servers import Geminga, Pulsar, add_apache_option, compared_pulsar, each_alone  # noqa: E402
from tests.bench.pulsar_targets import ROWS, run_targets  # noqa: E402
from tests.bench.pulsar_websocket import WEBSOCKET, publish_websocket  # noqa: E402
from tests.interop.support.certificates import Certificates  # noqa: E402

# Creating the topics takes Apache's server longer than the load, so this one runs in the first round only.
MANY = "1 KiB, 10,000 topics at 1/s each"
MANY_TOPICS = ("-s", "1024", "-r", "10000", "-db", "-t", "10000", "--operation-timeout", "300s")
OF_JSON, OVER_TLS = "1 KiB of JSON, batched, flat out", "1 KiB, batched, flat out, TLS"
PUBLISHING = (*LOADS, OF_JSON, OVER_TLS, *WEBSOCKET)
SINGLE_LOADS = {"many": [MANY], "json": [OF_JSON], "websocket": list(WEBSOCKET)}
WARM_COMPILER_SHARE = 0.1  # of the CPU time of the other threads
MANY_MIN_S = 6  # gives a warm-up of 2 s, which covers the first message of each topic
PUBLISHING_COLUMNS = {"rate": "{:,.0f}", "cpu": "{:.2f}", "p99": "{:.1f}", "read": "{:,.0f}", "read_cpu": "{:.2f}"}
HEAD = ("| load (random payloads unless JSON) | messages/s, ours : Pulsar | server CPU s per million messages "
        "| p99 ms of each round | read back: messages/s | CPU s per million |\n| --- | --- | --- | --- | --- | --- |")
CATCH_UP_HEAD = (f"| a reader catches up with random payloads while {RATE:,}/s are published "
                 "| read: messages/s | server CPU s per million | p99 of publishing before, ms | meanwhile |"
                 "\n| --- | --- | --- | --- | --- |")
DELIVERY_HEAD = (f"| 1 KiB, random, {RATE:,}/s | publish to receive, median ms | p99 ms of each round "
                 "| server CPU s per million deliveries |\n| --- | --- | --- | --- |")
LIMITS_HEAD = ("| load (random payloads) | messages/s | server CPU s per million messages | p99 ms of each round "
               "| p99.9 ms |\n| --- | --- | --- | --- | --- |")


def measure(server, load, seconds, topic):
    if load in LIMITS:
        return LIMITS[load](server, seconds, topic)
    if load in DELIVERIES:
        return deliver(server, load, seconds, topic)
    if load in WEBSOCKET:
        return publish_websocket(server, topic, seconds, WEBSOCKET[load])
    if load == OF_JSON:
        return publish(server, topic, seconds, *JSON, *LOADS[BATCHED])
    if load == OVER_TLS:
        return publish(server, topic, seconds, *RANDOM, *LOADS[BATCHED], "-t", 1, *server.tls_flags)
    if load == MANY:
        return publish(server, topic, max(seconds, MANY_MIN_S), *RANDOM, *MANY_TOPICS)
    return publish(server, topic, seconds, *RANDOM, *LOADS[load])


def run_round(servers, number, seconds, results, only=None):
    """Measures every load on each server, and begins with another server in each round."""
    loads = only or [*PUBLISHING, *([MANY] if number == 1 else []), *DELIVERIES, *LIMITS]
    for at, load in enumerate(loads):
        for server in each_alone(servers, is_reversed=number % 2 == 0):
            row = measure(server, load, seconds, f"bench-{number}-{at}")
            results.setdefault((load, server.name), []).append(row)
            print(f"round {number}, {load}, {server.name}: "
                  f"{', '.join(f'{key} {value:,.2f}' for key, value in row.items())}", flush=True)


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


def warm_up(server, loads, seconds, longest_s):
    """Repeats a load that reports the time of the JVM's compilers until they are nearly idle."""
    for at, load in enumerate(loads):
        until = time.monotonic() + longest_s
        for attempt in itertools.count():
            row = measure(server, STEADY if load == MANY else load, seconds, f"warm-{at}-{attempt}")
            if row.get("compilers", 0) <= WARM_COMPILER_SHARE * row["cpu"]:
                break
            if time.monotonic() > until:
                print(f"{load}: {server.name} still compiles after the warm-up, which counts against it", flush=True)
                break


def pair(results, load, key, form, other="Pulsar"):
    ours, theirs = (statistics.median(row[key] for row in results[load, name]) for name in ("geminga", other))
    return ours, theirs, f"{form.format(ours)} : {form.format(theirs)}"


def print_rows(results, loads, columns, other="Pulsar"):
    for load in loads:
        cells = []
        for key, form in columns.items():
            ours, theirs, text = pair(results, load, key, form, other)
            if key == "p99":
                text = " : ".join(", ".join(form.format(row[key]) for row in results[load, name])
                                  for name in ("geminga", other))
            elif key not in ("rate", "read") and ours:
                text += f" = {theirs / ours:.1f} times"
            cells.append(text)
        print(f"| {' | '.join((load, *cells))} |")


def print_tables(results, disk_mb):
    print(f"\n{HEAD}")
    print_rows(results, (*PUBLISHING, MANY), PUBLISHING_COLUMNS)
    print(f"\n{DELIVERY_HEAD}")
    print_rows(results, DELIVERIES, {"p50": "{:.1f}", "p99": "{:.1f}", "cpu": "{:.2f}"})
    print(f"\n{CATCH_UP_HEAD}")
    print_rows(results, ("catch-up",), {"read": "{:,.0f}", "read_cpu": "{:.2f}", "alone": "{:.1f}", "p99": "{:.1f}"})
    print(f"\n{LIMITS_HEAD}")
    print_rows(results, LIMITS, {"rate": "{:,.0f}", "cpu": "{:.2f}", "p99": "{:.1f}", "p99.9": "{:.1f}"})
    stored_mb = pair(results, LARGE, "rate", "")[0] * LARGE_BYTES / 1e6
    print(f"\n{LARGE}: Geminga stores {stored_mb:.0f} MB/s of payload, {stored_mb / disk_mb:.0%} of the disk's rate")


def print_written(folder, seconds):
    print("\n| load (random payloads unless JSON) | bytes that Geminga writes per byte of payload |\n| --- | --- |")
    for load, flags in (*((load, (*RANDOM, *LOADS[load])) for load in LOADS), (OF_JSON, (*JSON, *LOADS[BATCHED]))):
        print(f"| {load} | {written_per_byte(folder / 'written', seconds, *flags):.2f} |", flush=True)


def print_cluster(folder, options):
    print("\n| Geminga with three bookies and two copies (random payloads) | messages/s "
          "| CPU s of all servers per million | p99 ms of each round |\n| --- | --- | --- | --- |")
    for load in (BATCHED, STEADY):
        rows = []
        for _ in range(options.rounds):
            wait_quiet()
            rows.append(two_copies(folder / "cluster", options.seconds, *RANDOM, *LOADS[load]))
        rate, cpu = (statistics.median(row[key] for row in rows) for key in ("rate", "cpu"))
        tails = ", ".join(f"{row['p99']:.1f}" for row in rows)
        print(f"| {load} | {rate:,.0f} | {cpu:.2f} | {tails} |", flush=True)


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
    parser.add_argument("--targets", action="store_true", help="measure the performance targets")
    parser.add_argument("--only", default=",".join(ROWS), metavar="ROW,...", help="rows of --targets; all by default")
    parser.add_argument("--load", choices=SINGLE_LOADS, help="measure only these rows")
    parser.add_argument("--topics", type=int, default=1_000_000, help="of the row `topics`: 1,000,000")
    parser.add_argument("--short", action="store_true", help="one round of 10 seconds for each load")
    parser.add_argument("--quick", action="store_true", help="one round of 3 seconds for each load")
    parser.add_argument("--rounds", type=int, help="3; --short, --quick: 1")
    parser.add_argument("--seconds", type=int, help="length of each load: 10, --targets: 5, --quick: 3")
    parser.add_argument("--warm-up", type=int, default=40, help="longest warm-up of a WebSocket load, in seconds: 40")
    parser.add_argument("--backlog", type=int, metavar="MIB",
                        help="what a reader catches up with: 5120, --short: 1024, --quick: 64")
    parser.add_argument("--plot", type=Path, help="also draw the results into this SVG file")
    parser.add_argument("--data", help="directory of the servers' data; /tmp by default")
    add_apache_option(parser)
    options = parser.parse_args()
    options.rounds = options.rounds or (1 if options.quick or options.short else 3)
    options.backlog = options.backlog or (64 if options.quick else 1024 if options.short else 5120)
    options.seconds = options.seconds or (3 if options.quick else 5 if options.targets else 10)
    options.only = chosen(parser, options, ROWS)
    return options


def compare(options):
    home = compared_pulsar(options)
    results, servers = {}, []
    with tempfile.TemporaryDirectory(prefix="bench-", dir=options.data) as own:
        folders = [Path(own, name) for name in ("geminga", "pulsar")]
        for folder in folders:
            folder.mkdir()
        disk_mb = print_disk(own, options.seconds)
        print_loopback()
        print_loops(Path(own), options.seconds)
        print_written(Path(own), options.seconds)
        print_cluster(Path(own), options)
        try:
            certificates = Certificates(own)
            servers.append(Geminga(folders[0], certificates=certificates))
            servers.append(Pulsar(folders[1], home, certificates=certificates))
            for server in servers:
                warm_up(server, PUBLISHING, max(2, options.seconds * 2 // 3), options.warm_up)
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


def compare_load(options, own):
    loads, results, servers = SINGLE_LOADS[options.load], {}, []
    for name in ("geminga", "pulsar"):
        (own / name).mkdir()
    try:
        servers.append(Geminga(own / "geminga"))
        servers.append(Pulsar(own / "pulsar", compared_pulsar(options)))
        for server in servers:
            warm_up(server, loads, options.seconds, options.warm_up)
        for number in range(1, options.rounds + 1):
            run_round(servers, number, options.seconds, results, loads)
    finally:
        for server in servers:
            server.end()
    print(f"\n{HEAD}")
    print_rows(results, loads, PUBLISHING_COLUMNS)


def main():
    options, begun, is_met = arguments(), time.monotonic(), True
    if options.targets:
        with tempfile.TemporaryDirectory(prefix="bench-", dir=options.data) as own:
            is_met = run_targets(options, Path(own))
    elif options.load:
        with tempfile.TemporaryDirectory(prefix="bench-", dir=options.data) as own:
            compare_load(options, Path(own))
    else:
        compare(options)
    print(f"took {(time.monotonic() - begun) / 60:.1f} minutes")
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
