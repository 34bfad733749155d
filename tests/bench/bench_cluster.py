"""Compares two clusters of a broker, three bookies and a metadata server, with two replicas and synced journals:
Geminga's and Apache Pulsar's.

    ./bench cluster [--quick] [--only flat,latency] [--rounds N] [--seconds N] [--warm-up N] [--rates N,...]
                    [--apache DIRECTORY]

Apache's pulsar-perf sends 1 KiB of random bytes to each of several topics in turn, and consumes them at the same time.
A run is void unless as many messages were acknowledged and received as were sent. Figures are medians of all rounds.

Apache's cluster is warmed up once, and paused while Geminga's runs, which starts anew for each round. Apache's five
JVMs need 16 GiB of memory. The time that they spend in compiling code during a load does not count as their CPU time.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from contextlib import closing
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT))

from tests.bench import compare  # noqa: E402
from tests.bench.apache_cluster import ApacheCluster  # noqa: E402
from tests.bench.compare import cpu_s, median_of  # noqa: E402
from tests.bench.plot import curves  # noqa: E402
from tests.bench.pulsar_cluster import Cluster  # noqa: E402
from tests.bench.pulsar_costs import compiler_s, threads_of  # noqa: E402
from tests.bench.pulsar_servers import VERSION, add_apache_option, apache_pulsar, compared_pulsar  # noqa: E402
from tests.interop.support.registries import kept  # noqa: E402
from tests.interop.support.servers import wait_until  # noqa: E402

SECTIONS, NAMES = ("flat", "latency"), (Cluster.name, ApacheCluster.name)
FULL = {"rounds": 3, "seconds": 4, "warm_up": 100, "topics": 8}
QUICK = {"rounds": 1, "seconds": 2, "warm_up": 20, "topics": 8}
BOOKIES, OUR_WARM_UP_S, RATE_GOAL, CPU_GOAL = 3, 2, 2, 1 / 4
LEAD_S, QUIET_S = 1, 5  # before each measurement: under its load, and at most for the disk to become quiet
FLAT = {"batched": ("-r", 10**9), "unbatched": ("-r", 10**9, "-db")}
# Loads and their shares of the time. Java compiles what is called often, and large batches would mostly fill the disk.
WARM_UP = {FLAT["unbatched"]: 0.45, FLAT["batched"]: 0.15, ("-r", 20_000): 0.4}
LATENCIES = {"p50": "receipt, p50", "p99": "receipt, p99", "delivery": "delivery, p99"}
USERS = {"servers": "the servers", "load": "the load program", "others": "kernel, host and others"}
JAVA = ("-Xms2g", "-Xmx2g", "-Xmn1500m", "-XX:+UseParallelGC", "-XX:+AlwaysPreTouch",
        "-Dio.netty.tryReflectionSetAccessible=true", "-Dio.netty.leakDetection.level=disabled",
        "-Dpulsar.log.appender=Console", "-Djava.net.preferIPv4Stack=true",
        *(f"--add-opens=java.base/{package}=ALL-UNNAMED"
          for package in ("java.nio", "java.util.zip", "jdk.internal.misc", "sun.net")))


class Perf:
    """pulsar-perf, inside PerfHost.java."""

    def __init__(self, folder: Path, home: Path, topics: int) -> None:
        source, jars = Path(__file__).with_name("PerfHost.java"), f"{home}/lib/*"
        classes = kept("perf-classes", VERSION + source.read_text(), lambda made: subprocess.run(
            ["javac", "-proc:none", "-cp", jars, "-d", made, source], check=True))
        self.log, self.payload, self.topics, self.loads = folder / "perf.log", folder / "payload", topics, 0
        self.payload.write_text("PerfHost replaces this")
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                ["java", *JAVA, f"-Dlog4j.configurationFile={home}/conf/log4j2.yaml", "-cp", f"{classes}:{jars}",
                 "PerfHost"], cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def ask(self, *words: object) -> dict:
        print(*words, sep="\t", file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline()
        if not answer:
            raise RuntimeError(f"pulsar-perf has ended:\n{self.log.read_text()[-2000:]}")
        return json.loads(answer)

    def start(self, url: str, flags: tuple) -> None:
        """Returns when messages arrive. Each load has new topics."""
        self.loads += 1
        common = f"load{self.loads}", "-t", self.topics, "-u", url
        before = self.ask("consume", *common)
        wait_until("pulsar-perf subscribes", lambda: self.log.read_text().count("Start receiving") == self.loads)
        self.ask("produce", *common, "-o", 1000, "--warmup-time", 0, "-f", self.payload, "-fp", "-fc", "PerfHost",
                 *flags)
        wait_until("messages arrive", lambda: self.ask("mark")["received"] > before["received"])

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()


def spent(cluster, perf: Perf) -> dict[str, float]:
    """Returns the clock and the CPU seconds so far. `busy` is that of the machine, with what a hypervisor withholds."""
    user, nice, system, _idle, _waiting, *rest = map(int, Path("/proc/stat").read_text().split()[1:9])
    return {"clock": time.monotonic(), "servers": sum(map(cpu_s, cluster.processes)), "load": cpu_s(perf.process),
            "busy": (user + nice + system + sum(rest)) / os.sysconf("SC_CLK_TCK")}


def run_load(cluster, perf: Perf, flags: tuple, seconds: float) -> dict[str, float]:
    """The measurement ends when the last message has arrived. CPU times other than `cpu` are returned as cores."""
    compare.wait_quiet(QUIET_S)
    perf.start(cluster.url, flags)
    time.sleep(LEAD_S)
    server_threads, load_threads = threads_of(cluster.processes), threads_of([perf.process])
    first, before = perf.ask("mark"), spent(cluster, perf)
    time.sleep(seconds)
    last = perf.ask("drain")
    used = {key: value - before[key] for key, value in spent(cluster, perf).items()}
    used["thread"] = max((threads_of([perf.process]) - load_threads).values())
    used["compilers"] = compiler_s(threads_of(cluster.processes) - server_threads)
    used["others"] = max(used["busy"] - used["servers"] - used["load"], 0)
    counts = perf.ask("end")
    if not counts["sent"] == counts["stored"] == counts["received"]:
        raise RuntimeError(f"void: {cluster.name}: of {counts['sent']:,} messages, {counts['stored']:,} were "
                           f"acknowledged and {counts['received']:,} received")
    messages = last["stored"] - first["stored"]
    return last | {key: value / used["clock"] for key, value in used.items()} | {
        "rate": messages / used["clock"], "cpu": 1e6 * (used["servers"] - used["compilers"]) / messages}


def run_rounds(folder: Path, perf: Perf, theirs: ApacheCluster, loads: dict, options) -> dict:
    """Returns the figures of all rounds by cluster and load. Apache's warm-up is also that of the load program. In
    Geminga's, the servers only get their memory."""
    results = defaultdict(list)

    def run(cluster, number: int, warm_up: float) -> None:
        for flags, share in WARM_UP.items() if warm_up else ():
            run_load(cluster, perf, flags, share * warm_up)
        for load, flags in loads.items():
            row = run_load(cluster, perf, flags, options.seconds)
            results[cluster.name, load].append(row)
            print(f"round {number}, {cluster.name}, {load}: {row['rate']:,.0f} messages/s, CPU time {row['cpu']:.1f}, "
                  f"p99 {row['p99']:.1f} ms", flush=True)

    for number in range(1, options.rounds + 1):
        theirs.send_signal(signal.SIGCONT)
        run(theirs, number, options.warm_up if number == 1 else 0)
        theirs.send_signal(signal.SIGSTOP)
        with Cluster(folder / "geminga", bookies=BOOKIES, copies=2) as ours:
            run(ours, number, OUR_WARM_UP_S)
    return results


def limit_of(rows: list) -> str:
    """Says what kept the rate from being higher."""
    if median_of(rows, "thread") > 0.9:
        return "one thread of the load program"
    if median_of(rows, "busy") < 0.8 * os.cpu_count():
        return "the wait for receipts, with processors to spare"
    return f"the processors, mostly used by {USERS[max(USERS, key=lambda key: median_of(rows, key))]}"


def print_flat(results: dict) -> None:
    report = compare.Report(ApacheCluster.name)
    for load in FLAT:
        def both(key: str) -> list[float]:
            return [median_of(results[name, load], key) for name in NAMES]
        rate, cpu = both("rate"), both("cpu")
        report.head(f"1 KiB, {load}, flat out")
        report.row("messages/s", *rate, "{:,.0f}", f"at least {RATE_GOAL}x", rate[0] >= RATE_GOAL * rate[1])
        report.row("CPU seconds per million", *cpu, "{:.1f}", f"at most {CPU_GOAL}x", cpu[0] <= CPU_GOAL * cpu[1])
        report.row("receipt, p99, ms", *both("p99"), "{:.1f}")
        for key, user in (USERS | {"compilers": "the servers' compilers"}).items():
            report.row(f"cores of {user}", *both(key), "{:.2f}")
        for name in NAMES:
            print(f"the limit of {name}: {limit_of(results[name, load])}")
    report.end()


def print_latencies(results: dict, rates: list[int], path: Path) -> None:
    """Cells are Geminga : Apache. pulsar-perf measures deliveries in whole milliseconds."""
    columns = {"rate": "reached", **{key: f"{title}, ms" for key, title in LATENCIES.items()}, "cpu": "CPU time"}
    print(f"\n{' : '.join(NAMES)}, batched\n\n| messages/s | {' | '.join(columns.values())} |")
    print("| --- " * (1 + len(columns)) + "|")
    for rate in rates:
        cells = (" : ".join(f"{median_of(results[name, rate], key):,.{0 if key in ('rate', 'delivery') else 1}f}"
                            for name in NAMES) for key in columns)
        print(f"| {rate:,} | {' | '.join(cells)} |")
    loads = [*rates, *(["batched"] if (NAMES[0], "batched") in results else [])]
    panels = {columns[key]: [[(median_of(results[name, load], "rate"), median_of(results[name, load], key))
                              for load in loads] for name in NAMES] for key in LATENCIES}
    path.write_text(curves(panels, NAMES, "messages/s"), encoding="utf-8")
    print(f"\nThe plot is in {path}.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    compare.add_options(parser, SECTIONS, FULL, QUICK)
    parser.add_argument("--rates", default="2000,10000,30000", help="messages a second at which latency is measured")
    parser.add_argument("--plot", type=Path, default=ROOT / "build/cluster.svg", help="build/cluster.svg by default")
    add_apache_option(parser)
    options = compare.parse(parser, SECTIONS, FULL, QUICK)
    rates = sorted(map(int, options.rates.split(","))) if "latency" in options.only else []
    loads = {rate: ("-r", rate) for rate in rates} | (FLAT if "flat" in options.only else {})
    home, begun, ticks = compared_pulsar(options), time.monotonic(), compare.processor_ticks()
    compare.allow_all_files()
    with tempfile.TemporaryDirectory(prefix="bench-", dir=options.data) as own:
        folder = Path(own).resolve()
        with closing(ApacheCluster(folder / "apache", home, BOOKIES)) as theirs, \
                closing(Perf(folder, apache_pulsar(), options.topics)) as perf:
            print(f"Apache's cluster has started after {time.monotonic() - begun:.0f} s", flush=True)
            results = run_rounds(folder, perf, theirs, loads, options)
    if "flat" in options.only:
        print_flat(results)
    if rates:
        print_latencies(results, rates, options.plot)
    print(f"took {(time.monotonic() - begun) / 60:.1f} minutes; CPU steal was {compare.withheld_share(ticks):.0%}")


if __name__ == "__main__":
    main()
