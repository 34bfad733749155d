"""Measures what the cuts of a standby cluster cost the primary: three brokers, bookies and metadata servers that sync.

    ./bench cut [--topics N] [--busy N] [--rate N] [--seconds N] [--rounds N] [--interval-ms N]

`geminga perf` publishes 1 KiB to --busy topics that each have a consumer, at --rate and flat out. Each round has a turn
without cuts and one with them, in alternating order. The rounds are repeated after idle topics with a message each have
brought the number to --topics. The figures are medians over the rounds; the first cut, which reads all metadata, is
timed apart. At the end all servers restart one after the other under load. No standby runs: `./bench standby` has one.
"""

import argparse
import contextlib
import itertools
import json
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_CUT")

from tests.bench.compare import cpu_s, wait_quiet  # noqa: E402
from tests.bench.many_topics import WARM_UP_S, fill, full_size, paced, perf, publish, running, touch, verdict  # noqa: E402
from tests.interop.support.servers import wait_until  # noqa: E402
from tests.interop.support.tiers import Tiers  # noqa: E402

PATIENCE_S = 600
THROUGHPUT_GOAL, P99_GOAL_MS, AT_ONCE_GOAL, CPU_GOAL = 0.95, 5, 0.99, 2


class Series:
    """The process that takes the cuts. `cuts` has what it has printed."""

    def __init__(self, tiers: Tiers, interval_ms: int) -> None:
        self.cuts: list[dict] = []
        self.process = subprocess.Popen([os.environ["BENCH_CUT"], "--series", tiers.hosts, str(interval_ms)],
                                        stdout=subprocess.PIPE, text=True)
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def read(self) -> None:
        for line in self.process.stdout or ():
            self.cuts.append(json.loads(line))

    def wait_cut(self) -> None:
        count = len(self.cuts)
        wait_until("a cut", lambda: any(cut["ok"] for cut in self.cuts[count:]), PATIENCE_S)

    def close(self) -> None:
        self.process.kill()
        self.reader.join()
        self.process.wait()


def turn(tiers: Tiers, options: argparse.Namespace, series: Series | None) -> dict:
    """Only the cutting process and the metadata servers have so little else to do that the cost of cuts shows."""
    cutting = [meta.process for meta in tiers.metas] + ([series.process] if series else [])
    began, before = time.monotonic(), sum(map(cpu_s, cutting))
    p99 = paced(tiers, options)
    cut_ms = (sum(map(cpu_s, cutting)) - before) * 1000 / (time.monotonic() - began)
    flat = publish(tiers, "busy", f"--num-topics={options.busy}", f"--warmup-time={WARM_UP_S}", "--rate=0",
                   "--max-outstanding=4", f"--test-duration={options.seconds // 2}")
    return {"p99": p99, "rate": flat["messagesPerSecond"], "cut_ms": cut_ms}


def rounds_measure(tiers: Tiers, options: argparse.Namespace, topics: int) -> float:
    """Returns the CPU time of the cuts, in ms a second."""
    plain, cutting, firsts, cuts = [], [], [], []
    for number, has_cuts in itertools.product(range(options.rounds), (False, True)):
        wait_quiet()
        if has_cuts == bool(number % 2):
            plain.append(turn(tiers, options, None))
            continue
        with contextlib.closing(Series(tiers, options.interval_ms)) as series:
            series.wait_cut()
            count = len(series.cuts)
            cutting.append(turn(tiers, options, series))
            firsts.append(series.cuts[count - 1])
            cuts += series.cuts[count:]

    def both(key: str) -> tuple[float, float]:
        return statistics.median(row[key] for row in plain), statistics.median(row[key] for row in cutting)

    (rate, cut_rate), (p99, cut_p99), (idle_ms, cut_ms) = map(both, ("rate", "p99", "cut_ms"))
    at_once = sum(cut["ok"] and cut["attempts"] == 1 for cut in cuts) / len(cuts)
    pauses = statistics.quantiles((cut["pause_ms"] for cut in cuts), n=100, method="inclusive")
    print(f"{options.busy:,} busy topics among {topics:,}, a cut every {options.interval_ms} ms\n"
          f"  flat out: {rate:,.0f} messages a second without cuts, {cut_rate:,.0f} with them: "
          f"{cut_rate / rate:.3f}; goal {THROUGHPUT_GOAL}: {verdict(cut_rate > rate * THROUGHPUT_GOAL)}\n"
          f"    by round: {[(round(a['rate']), round(b['rate'])) for a, b in zip(plain, cutting, strict=True)]}\n"
          f"  p99 at {options.rate:,} a second: {p99:.1f} ms, {cut_p99:.1f} ms; "
          f"goal +{P99_GOAL_MS} ms: {verdict(cut_p99 < p99 + P99_GOAL_MS)}\n"
          f"    by round: {[(a['p99'], b['p99']) for a, b in zip(plain, cutting, strict=True)]}\n"
          f"  {at_once:.1%} of {len(cuts)} cuts at the first attempt; goal {AT_ONCE_GOAL:.0%}: "
          f"{verdict(at_once >= AT_ONCE_GOAL)}\n"
          f"  from the call to pause to the last end: p50 {pauses[49]:.0f} ms, p99 {pauses[98]:.0f} ms\n"
          f"  CPU ms a second: {cut_ms - idle_ms:.1f} for cuts\n"
          f"  first cut: {statistics.median(cut['took_ms'] for cut in firsts):,.0f} ms for "
          f"{firsts[-1]['nodes']:,} nodes and {firsts[-1]['ends']:,} ends", flush=True)
    return cut_ms - idle_ms


def restarts_measure(tiers: Tiers, options: argparse.Namespace) -> None:
    groups = {"bookies": tiers.bookies, "brokers": tiers.brokers, "metadata servers": tiers.metas}
    load = perf(tiers, "produce", "busy", f"--num-topics={options.busy}", f"--rate={options.rate}")
    with running(load), contextlib.closing(Series(tiers, options.interval_ms)) as series:
        series.wait_cut()
        for name, servers in groups.items():
            first = len(series.cuts) - 1
            for server in servers:
                server.restart()
                series.wait_cut()
                series.wait_cut()
            times = [cut["time_ms"] for cut in series.cuts[first:] if cut["ok"]]
            gap_ms = max(later - earlier for earlier, later in itertools.pairwise(times))
            print(f"longest gap between cuts while the {name} restart: {gap_ms / 1000:.1f} s", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, default in (("topics", 100000), ("busy", 1000), ("rate", 2000), ("seconds", 12), ("rounds", 5),
                          ("interval-ms", 1000)):
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(Tiers(folder, 3, 3, 3)) as tiers:
        full_size(tiers).start()
        touch(tiers, "busy", options.busy)
        with running(perf(tiers, "consume", "busy", f"--num-topics={options.busy}")):
            few_ms = rounds_measure(tiers, options, options.busy)
            fill(tiers, options.topics - options.busy)
            ratio = rounds_measure(tiers, options, options.topics) / few_ms
            print(f"CPU time of cuts, the larger case to the smaller: {ratio:.2f}; goal {CPU_GOAL}: "
                  f"{verdict(ratio <= CPU_GOAL)}", flush=True)
            restarts_measure(tiers, options)


if __name__ == "__main__":
    main()
