"""Measures a standby cluster: its recovery point, its cost to the primary, its link, a switch and a promotion.

    ./bench standby [--topics N] [--busy N] [--rate N] [--seconds N] [--rounds N] [--standby-dir DIR]

The primary has three brokers, bookies and metadata servers, and the standby two brokers, two bookies and one metadata
server. All sync, and none has TLS. `geminga perf` publishes 1 KiB at --rate to --busy topics that each have a consumer;
the other topics have one message each. There are --rounds turns before the pairing, and as many after the seed. The
figures are medians over the turns. Then the standby takes over by a switch, is killed, and the first cluster is
promoted, both under load.

Both clusters share this machine, so the p99 with a standby includes waiting for the standby's CPU time, and for its
disk unless --standby-dir is on another one. `./bench cut` measures the cuts alone.
"""

import argparse
import contextlib
import hashlib
import hmac
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_STANDBY")

from tests.bench.compare import cpu_s, wait_quiet  # noqa: E402
from tests.bench.many_topics import WARM_UP_S, fill, full_size, paced, perf, running, touch, verdict  # noqa: E402
from tests.interop.support.balancer import Balancer  # noqa: E402
from tests.interop.support.servers import free_ports, program, wait_until  # noqa: E402
from tests.interop.support.tiers import Tiers  # noqa: E402

PATIENCE_S, SAMPLE_S, QUIET_S, COPIES = 120, 0.1, 5, 2
# Each goal is a pair of what is required, and the aim.
RECOVERY_S, P99_MS, CPU_PERCENT = (3, 1.5), (5, 1), (30, 10)
SWITCH_S, PROMOTION_S, LINK = (10, 3), (30, 5), (1.2, 1.05)


class Region(Tiers):
    """`link` is in front of the admin ports, and only the partner and the commands use it."""

    def __init__(self, name: str, folder: str, key: Path, *counts: int) -> None:
        super().__init__(folder, *counts)
        self.name, self.key = name, key
        for broker in self.brokers:
            broker.keys |= {"geminga.regionName": name, "geminga.standbyKeyFile": key}
        for bookie in self.bookies:
            bookie.keys |= {"httpServerEnabled": "true", "httpServerHost": "127.0.0.1",
                            "httpServerPort": free_ports(1)[0]}
        self.link = Balancer([("127.0.0.1", broker.keys["webServicePort"]) for broker in self.brokers])
        self.url = f"http://127.0.0.1:{self.link.port}"
        full_size(self)

    def close(self) -> None:
        super().close()
        self.link.close()

    def command(self, *words: str) -> None:
        subprocess.run([program(), "region", *words, "--url", self.url, "--standby-key-file", self.key], check=True,
                       stdout=subprocess.DEVNULL)

    def cut_age_s(self) -> float:
        """Asks the route, since starting a command ten times a second would be a load of its own."""
        token = hmac.new(hashlib.sha256(self.key.read_bytes()).digest(), b"standbyrequest", "sha256").hexdigest()
        request = urllib.request.Request(f"{self.brokers[0].http}/admin/v2/standby/status",
                                         headers={"X-Geminga-Standby-Token": token})
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
            cut = json.load(answer)["cut"]
        return time.time() - (cut["timeMs"] / 1000 if cut else 0)

    def wait_cut(self) -> None:
        """Waits until this standby has all that is confirmed now."""
        began = time.time()
        wait_until("a cut is complete", lambda: self.cut_age_s() < time.time() - began, PATIENCE_S)

    def cpu_s(self) -> float:
        return sum(cpu_s(server.process) for server in self.metas + self.bookies + self.brokers)

    def stored_bytes(self) -> float:
        """The bytes of all entries, for one replica."""
        total = 0.0
        for bookie in self.bookies:
            with urllib.request.urlopen(f"http://127.0.0.1:{bookie.keys['httpServerPort']}/metrics") as answer:
                total += sum(map(float, re.findall(rb"(?m)^bookie_WRITE_BYTES\S* (\S+)", answer.read())))
        return total / COPIES


def report(text: str, value: float, goal: tuple[float, float]) -> None:
    print(f"{text}; required {goal[0]}: {verdict(value <= goal[0])}; aim {goal[1]}: {verdict(value <= goal[1])}",
          flush=True)


def turn(primary: Region, standby: Region | None, options: argparse.Namespace) -> dict:
    """`ages` are samples of the recovery point, from the end of the warm-up on."""
    ages = []
    began, before = time.monotonic(), primary.cpu_s()
    with ThreadPoolExecutor(1) as pool:
        p99 = pool.submit(paced, primary, options)
        time.sleep(WARM_UP_S)
        while not p99.done():
            ages += [standby.cut_age_s()] if standby else []
            time.sleep(SAMPLE_S)
    return {"p99": p99.result(), "cpu_ms": (primary.cpu_s() - before) * 1000 / (time.monotonic() - began), "ages": ages}


def costs_measure(primary: Region, standby: Region, options: argparse.Namespace) -> None:
    wait_quiet(QUIET_S)
    alone = [turn(primary, None, options) for _ in range(options.rounds)]
    began = time.monotonic()
    standby.command("standby", "--active", primary.url)
    standby.wait_cut()
    print(f"seed: {time.monotonic() - began:.1f} s for {primary.link.forwarded / 2**20:.0f} MiB", flush=True)
    wait_quiet(QUIET_S)
    standby.wait_cut()
    link, stored = primary.link.forwarded + standby.link.forwarded, primary.stored_bytes()
    paired = [turn(primary, standby, options) for _ in range(options.rounds)]
    standby.wait_cut()
    link, stored = primary.link.forwarded + standby.link.forwarded - link, primary.stored_bytes() - stored
    ages = statistics.quantiles((age for row in paired for age in row["ages"]), n=100, method="inclusive")
    p99, paired_p99, cpu_ms, paired_cpu_ms = (statistics.median(row[key] for row in rows)
                                              for key in ("p99", "cpu_ms") for rows in (alone, paired))
    more_percent = (paired_cpu_ms / cpu_ms - 1) * 100
    report(f"recovery point: p50 {ages[49]:.2f} s, p99 {ages[98]:.2f} s", ages[98], RECOVERY_S)
    report(f"p99 of publishing: {p99:.1f} ms alone, {paired_p99:.1f} ms with a standby: {paired_p99 - p99:+.1f} ms",
           paired_p99 - p99, P99_MS)
    print(f"  by turn: {[row['p99'] for row in alone]}, {[row['p99'] for row in paired]}")
    report(f"CPU time of the primary: {cpu_ms:.0f} ms a second alone, {paired_cpu_ms:.0f} with a standby: "
           f"{more_percent:+.0f} %", more_percent, CPU_PERCENT)
    report(f"link: {link / 2**20:.1f} MiB for {stored / 2**20:.1f} MiB in one replica: {link / stored:.3f}",
           link / stored, LINK)


@contextlib.contextmanager
def consumers(region: Region, options: argparse.Namespace) -> Iterator[None]:
    with running(perf(region, "consume", "busy", f"--num-topics={options.busy}")):
        yield


@contextlib.contextmanager
def load(primary: Region, standby: Region, options: argparse.Namespace) -> Iterator[None]:
    command = perf(primary, "produce", "busy", f"--num-topics={options.busy}", f"--rate={options.rate}")
    with consumers(primary, options), running(command):
        time.sleep(WARM_UP_S)
        standby.wait_cut()
        yield


def takeover_measure(what: str, began: float, region: Region, options: argparse.Namespace,
                     goal: tuple[float, float]) -> None:
    """The goal is held against the last busy topic."""
    command_s = time.monotonic() - began
    touch(region, "busy", 1)
    first_s = time.monotonic() - began
    touch(region, "busy", options.busy)
    all_s = time.monotonic() - began
    report(f"{what}: the command takes {command_s:.1f} s; a client has published after {first_s:.1f} s, "
           f"and to each busy topic after {all_s:.1f} s", all_s, goal)


def moves_measure(east: Region, west: Region, options: argparse.Namespace) -> None:
    with load(east, west, options):
        began = time.monotonic()
        east.command("switch", "--to", west.name)
    takeover_measure("planned switch", began, west, options, SWITCH_S)
    with load(west, east, options):
        for server in west.brokers + west.bookies + west.metas:
            server.stop(signal.SIGKILL)
    began = time.monotonic()
    east.command("promote")
    takeover_measure("promotion", began, east, options, PROMOTION_S)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, default in ("topics", 10000), ("busy", 1000), ("rate", 2000), ("seconds", 10), ("rounds", 3):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--standby-dir")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        east_folder, west_folder = (stack.enter_context(tempfile.TemporaryDirectory(dir=parent))
                                    for parent in (None, options.standby_dir))
        key = Path(east_folder, "standby.key")
        key.write_text(os.urandom(32).hex())
        east = stack.enter_context(contextlib.closing(Region("east", east_folder, key, 3, 3, 3)))
        west = stack.enter_context(contextlib.closing(Region("west", west_folder, key, 1, 2, 2)))
        for broker in west.brokers:
            broker.keys["geminga.startAsStandby"] = "true"
        east.start()
        west.start()
        touch(east, "busy", options.busy)
        fill(east, options.topics - options.busy)
        print(f"{options.busy:,} busy topics among {options.topics:,}, {options.rate:,} messages a second", flush=True)
        with consumers(east, options):
            costs_measure(east, west, options)
        moves_measure(east, west, options)


if __name__ == "__main__":
    main()
