"""./bench pulsar --targets: measures Geminga's performance targets, all with random payloads, and prints for each what
is required, the aim, and the result.
"""

import contextlib
import json
import os
import shutil
import statistics
import subprocess
import traceback
from argparse import Namespace
from collections.abc import Callable, Iterator
from functools import cached_property
from pathlib import Path

from tests.bench.broker_topics import write_and_read
from tests.bench.compare import fio_job, median_of, processor_ticks, wait_quiet, withheld_share
from tests.bench.pulsar_burst import BURSTS, after_burst
from tests.bench.pulsar_costs import DIRECTORIES, LOOPS, TOPICS, busiest_threads, written_per_byte
from tests.bench.pulsar_publish import (BATCHED, LARGE_SINGLE, LOADS, RANDOM, STEADY, STEADY_RATE, UNBATCHED, perf,
                                        produce, read_back)
from tests.bench.pulsar_scattered import scattered_reads
from tests.bench.pulsar_servers import Geminga, Pulsar, Server, compared_pulsar, each_alone
from tests.bench.with_clients import ROOT, venv_python
from tests.interop.support.servers import program

AFTER = "right after a flat-out load"
COMPARED = [load for load in LOADS if load.startswith(("1 KiB", "16 KiB"))]
QUIET_S, STARTS = 3, 10
# Otherwise a server deletes the topics of earlier rounds, and uses the disk while the other one is measured.
KEEP_TOPICS = {"brokerDeleteInactiveTopicsEnabled": "false"}
HEAD = "| target (random payloads) | required | aim | measured | result |\n| --- | --- | --- | --- | --- |"


def figures(values: list[float]) -> str:
    return ", ".join(f"{value:.1f}" for value in values)


class Targets:
    """Each method of ROWS adds rows to the table. Measurements that several of them need are made once."""

    def __init__(self, options: Namespace, folder: Path) -> None:
        self.options, self.folder, self.seconds = options, folder, options.seconds
        self.lines: list[str] = []
        self.is_met = True

    def row(self, cells: tuple[str, str, str, str], meets_required: bool, meets_aim: bool) -> None:
        result = "NOT MET" if not meets_required else "aim met" if meets_aim else "met"
        self.is_met &= meets_required
        self.lines.append(f"| {' | '.join((*cells, result))} |")
        print(self.lines[-1], flush=True)

    # MEASUREMENTS

    @cached_property
    def disk_mb(self) -> float:
        wait_quiet(QUIET_S)
        rate = fio_job(self.folder, "--bs=1m", "--size=1g", "--direct=1", f"--runtime={self.seconds}")["bw_bytes"] / 1e6
        print(f"fio, synced writes of 1 MiB: {rate:.0f} MB/s", flush=True)
        return rate

    @cached_property
    def disk_p99(self) -> float:
        wait_quiet(QUIET_S)
        job = fio_job(self.folder, "--bs=4k", "--size=64m", "--direct=1", f"--rate_iops={STEADY_RATE}",
                      f"--runtime={self.seconds}")
        p99 = job["clat_ns"]["percentile"]["99.000000"] / 1e6
        print(f"fio, {STEADY_RATE:,} synced writes of 4 KiB a second: p99 {p99:.2f} ms", flush=True)
        return p99

    def one_round(self, server: Server, number: int, results: dict) -> None:
        def run(name: str, load: str) -> dict:
            before = processor_ticks()
            wrote = produce(server, f"{load_topic(load)}-{number}-{name == AFTER}", self.seconds, *RANDOM, *LOADS[load])
            results.setdefault((name, server.name), []).append(wrote)
            print(f"round {number}, {name}, {server.name}: {wrote['messagesPerSecond']:,.0f}/s, "
                  f"p99 {wrote['latencyMs']['p99']:.1f} ms, {wrote['cpu']:.2f} CPU s per million, "
                  f"{withheld_share(before):.0%} withheld", flush=True)
            return wrote
        for load in reversed(COMPARED):  # begins with the steady load, and ends with the batched one
            wait_quiet(QUIET_S)
            wrote = run(load, load)
        run(AFTER, STEADY)
        if number == 1 and isinstance(server, Geminga):
            read_back(server, f"{load_topic(BATCHED)}-1-False", wrote)

    @contextlib.contextmanager
    def both_servers(self, warm_up: list[str]) -> Iterator[list[Server]]:
        home = compared_pulsar(self.options)
        servers: list[Server] = []
        folders = [self.folder / name for name in ("geminga", "pulsar")]
        for folder in folders:
            folder.mkdir()
        try:
            servers.append(Geminga(folders[0], KEEP_TOPICS))
            servers.append(Pulsar(folders[1], home, KEEP_TOPICS))
            for load in warm_up:  # the JVM compiles its code, and may store nothing in that time
                perf(servers[1], "produce", f"warm-{load_topic(load)}", "-time", self.seconds, *RANDOM, *LOADS[load])
            yield servers
        finally:
            for server in servers:
                server.end()
            for folder in folders:
                shutil.rmtree(folder)

    def in_turn(self, servers: list[Server]) -> Iterator[tuple[int, Server]]:
        for number in range(1, self.options.rounds + 1):
            for server in each_alone(servers, QUIET_S, is_reversed=number % 2 == 0):
                yield number, server

    @cached_property
    def rounds(self) -> dict[tuple[str, str], list[dict]]:
        results: dict[tuple[str, str], list[dict]] = {}
        with self.both_servers(COMPARED) as servers:
            for number, server in self.in_turn(servers):
                self.one_round(server, number, results)
        return results

    def steady_rounds(self, measure: Callable[[Server], dict]) -> tuple[list[dict], list[dict]]:
        """Returns the rounds of Geminga and of Pulsar."""
        results: dict[str, list[dict]] = {"geminga": [], "Pulsar": []}
        with self.both_servers([UNBATCHED, STEADY]) as servers:
            for _, server in self.in_turn(servers):
                results[server.name].append(measure(server))
        return results["geminga"], results["Pulsar"]

    def medians(self, load: str, key: str) -> tuple[float, float]:
        ours, theirs = (statistics.median(one[key] for one in self.rounds[load, name])
                        for name in ("geminga", "Pulsar"))
        return ours, theirs

    def p99s(self, load: str, name: str) -> list[float]:
        return [one["latencyMs"]["p99"] for one in self.rounds[load, name]]

    def fresh_p99(self) -> float:
        folder = self.folder / "fresh"
        folder.mkdir()
        wait_quiet(QUIET_S)
        server = Geminga(folder)
        try:
            before = processor_ticks()
            p99 = produce(server, "fresh", self.seconds, *RANDOM, *LOADS[STEADY])["latencyMs"]["p99"]
            print(f"fresh start: p99 {p99:.1f} ms, {withheld_share(before):.0%} withheld", flush=True)
            return p99
        finally:
            server.end()
            shutil.rmtree(folder)

    # ROWS

    def written(self) -> None:
        for name, flags in (("1 KiB in batches of 128 KiB, flat out", LOADS[BATCHED]),
                            ("64 KiB, 500/s", ("-s", "64K", "-r", 500, "-db"))):
            wait_quiet(QUIET_S)
            ratio = written_per_byte(self.folder / "written", self.seconds, *RANDOM, *flags)
            self.row((f"bytes written per byte of payload: {name}", "1.25", "1.05", f"{ratio:.3f}"),
                     ratio <= 1.25, ratio <= 1.05)

    def waiting(self) -> None:
        wait_quiet(QUIET_S)
        run = subprocess.run([venv_python(), "-m", "tests.bench.pulsar_waiting", str(self.options.rounds)], cwd=ROOT,
                             env=os.environ | {"GEMINGA": os.path.abspath(program())}, stdout=subprocess.PIPE,
                             check=True)
        for protocol, times in json.loads(run.stdout).items():
            alone, beside = (statistics.median(times[key]) for key in ("alone", "beside"))
            self.row((f"median ms of a sender that waits for each receipt, beside {STEADY_RATE:,}/s : alone, "
                      f"{protocol}", "2 times", "1.2 times",
                      f"{beside:.2f} : {alone:.2f} = {beside / alone:.2f} times; fio's p99 {self.disk_p99:.2f}"),
                     beside <= 2 * alone, beside <= 1.2 * alone)

    def steady(self) -> None:
        rounds = self.steady_rounds(lambda server: produce(server, "steady", self.seconds, *RANDOM, *LOADS[STEADY]))
        ours, theirs = ([one["latencyMs"]["p99"] for one in each] for each in rounds)
        p99, disk = statistics.median(ours), self.disk_p99
        self.row((f"p99 in ms: {STEADY}", f"4 times fio's {disk:.2f}", "2 times",
                  f"{p99:.2f} = {p99 / disk:.1f} times; rounds {figures(ours)} : {figures(theirs)}"),
                 p99 <= 4 * disk, p99 <= 2 * disk)
        our_cpu, their_cpu = (median_of(each, "cpu") for each in rounds)
        self.row((f"CPU s per million messages: {STEADY}", "1/2 of Pulsar's", "1/4",
                  f"{our_cpu:.0f} : {their_cpu:.0f} = 1/{their_cpu / our_cpu:.1f}"),
                 2 * our_cpu <= their_cpu, 4 * our_cpu <= their_cpu)

    def burst(self) -> None:
        rounds = self.steady_rounds(
            lambda server: {burst: after_burst(server, self.folder, burst, self.seconds) for burst in BURSTS})
        for burst in BURSTS:
            (ours, theirs), disk_p99, disk_max = ([median_of([one[burst] for one in each], key) for each in rounds]
                                                  for key in ("p99", "disk p99", "disk max"))
            self.row((f"p99 in ms at {STEADY_RATE:,}/s, {burst}", "Pulsar's", "1/3",
                      f"{ours:.1f} : {theirs:.1f}; fio beside each: p99 {figures(disk_p99)}, "
                      f"longest {figures(disk_max)}"), ours <= theirs, 3 * ours <= theirs)

    def tail(self) -> None:
        fresh = [self.fresh_p99() for _ in range(STARTS)]
        aim = 2 * self.disk_p99
        for name, ours, theirs in ((f"{STARTS} fresh starts (Pulsar is warm)", fresh, self.p99s(STEADY, "Pulsar")),
                                   (AFTER, self.p99s(AFTER, "geminga"), self.p99s(AFTER, "Pulsar"))):
            limit = statistics.median(theirs)
            self.row((f"p99 in ms at {STEADY_RATE:,}/s, each of: {name}",
                      f"Pulsar's median: {limit:.1f} (of {figures(theirs)})", f"twice fio's: {aim:.1f}", figures(ours)),
                     max(ours) <= limit, max(ours) <= aim)

    def throughput(self) -> None:
        for load, size in ((BATCHED, 1024), (LARGE_SINGLE, 16384)):
            ours, theirs = self.medians(load, "messagesPerSecond")
            times, share = ours / theirs, ours * size / 1e6 / self.disk_mb
            self.row((f"throughput: {load}", "1.7 times Pulsar's, or 85 % of fio's", "2 times, or 95 %",
                      f"{ours:,.0f} : {theirs:,.0f} = {times:.2f} times; {share:.0%} of {self.disk_mb:.0f} MB/s"),
                     times >= 1.7 or share >= 0.85, times >= 2 or share >= 0.95)

    def cpu(self) -> None:
        for load in COMPARED:
            if load == STEADY:  # has a row of its own
                continue
            ours, theirs = self.medians(load, "cpu")
            self.row((f"CPU s per million messages: {load}", "1/4 of Pulsar's", "1/6",
                      f"{ours:.2f} : {theirs:.2f} = 1/{theirs / ours:.1f}"), 4 * ours <= theirs, 6 * ours <= theirs)

    def threads(self) -> None:
        for load, flags in (("1 KiB, batched", ()), ("1 KiB, unbatched", ("-db",)),
                            ("1 KiB, unbatched, 100 in flight for each topic", ("-db", "-o", 100))):
            wait_quiet(QUIET_S)
            for server, (share, thread) in busiest_threads(self.folder / "threads", self.seconds, *flags).items():
                self.row((f"busiest thread of the {server}: {load}, {LOOPS} loops, {DIRECTORIES} directories, "
                          f"{TOPICS} topics on one connection", "25 %", "15 %", f"{share:.1%} ({thread})"),
                         share <= 0.25, share <= 0.15)

    def scattered(self) -> None:
        folder = self.folder / "scattered"
        folder.mkdir()
        wait_quiet(QUIET_S)
        rate = scattered_reads(folder, self.seconds)
        shutil.rmtree(folder)
        self.row(("scattered reads of single entries a second", "20,000", "100,000", f"{rate:,.0f}"),
                 rate >= 20_000, rate >= 100_000)

    def topics(self) -> None:
        client = Path(os.environ["BENCH_PULSAR"]).with_name("bench_broker")
        runs = []
        for count in (self.options.topics // 10, self.options.topics):
            wait_quiet(QUIET_S)
            runs.append(write_and_read(client, self.folder / "topics", count))
            print(runs[-1], flush=True)
        few, many = runs
        slower, larger = many.seconds / few.seconds, many.peak_bytes / few.peak_bytes
        self.row((f"{many.count:,} topics on one broker, written once and read after a restart",
                  f"time and memory at most 12 times those of {few.count:,}", "2 KiB a topic",
                  f"{many.seconds:.0f} s = {slower:.1f} times; {many.peak_bytes / 2**20:,.0f} MiB = {larger:.1f} "
                  f"times; {many.bytes_each / 1024:.2f} KiB a topic"),
                 slower <= 12 and larger <= 12, many.bytes_each <= 2048)


ROWS: dict[str, Callable[[Targets], None]] = {
    "waiting": Targets.waiting, "steady": Targets.steady, "burst": Targets.burst,
    "written": Targets.written, "tail": Targets.tail, "throughput": Targets.throughput, "cpu": Targets.cpu,
    "threads": Targets.threads, "scattered": Targets.scattered, "topics": Targets.topics}


def load_topic(load: str) -> str:
    return f"load-{list(LOADS).index(load)}"


def run_targets(options: Namespace, folder: Path) -> bool:
    """Returns whether all that is required was met. A measurement that fails does not end the others."""
    targets, before = Targets(options, folder), processor_ticks()
    for name in options.only:
        try:
            ROWS[name](targets)
        except Exception as error:
            traceback.print_exc()
            targets.row((name, "", "", f"failed: {str(error).splitlines()[0][:100]}"), False, False)
    print(f"\n{HEAD}", *targets.lines, sep="\n")
    print(f"\nthe hypervisor withheld {withheld_share(before):.1%} of the processors' time")
    return targets.is_met
