"""Compares the AMQP listener of `geminga standalone` with RabbitMQ on this machine.

    ./bench amqp [--quick] [--only traffic,replies,backlog] [--data DIRECTORY]

Each server is one node with its defaults, and one runs at a time. `geminga perf amqp` drives both with persistent
messages of 1 KiB of random bytes, confirms, and one acknowledgement for each message. Figures are medians of rounds.

traffic   4 publishers and 4 consumers on one quorum queue. The rate is that of the deliveries.
replies   One client, and 16, declare an exclusive queue, bind it, consume, send it a message and delete it.
backlog   Only Geminga: the same traffic on a queue that is 20 million messages long, and on an empty one in turn. The
          memory is compared with that before the backlog. It needs 25 GiB of disk.

Needs micromamba for RabbitMQ, and at most seven minutes.
"""

import argparse
import json
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import compare  # noqa: E402
from tests.interop.support.amqp_processes import AmqpProcess, RabbitMq  # noqa: E402
from tests.interop.support.processes import standalone_command  # noqa: E402
from tests.interop.support.servers import program  # noqa: E402

SECTIONS = ("traffic", "replies", "backlog")
FULL = {"rounds": 3, "seconds": 5, "backlog": 20_000_000, "fill_seconds": 240}
QUICK = {"rounds": 1, "seconds": 2, "backlog": 500_000, "fill_seconds": 15}
TRAFFIC = "--publishers=4 --consumers=4 --max-outstanding=1000 --prefetch=1000 --max-ahead=8000"
REPLY_CLIENTS = (1, 16)
QUIET_S, DISK_BYTES_OF_MESSAGE = 3, 1350


class Geminga(AmqpProcess):
    def command(self):
        return standalone_command(f"--amqp-port={self.amqp_port}")


def measure(server, flags, seconds):
    command = [program(), "perf", "amqp", *flags.split(), "-u", f"amqp://127.0.0.1:{server.amqp_port}", "--json",
               "--rate=0", "--report-interval=1", f"--test-duration={seconds}"]
    reports = []
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as run:
        for report in map(json.loads, run.stdout):
            reports.append(report | {"cpu": compare.cpu_s(server.process),
                                     "memory": compare.resident_bytes(server.process) / compare.MIB})
    if run.returncode:
        sys.exit(f"the load has failed: {' '.join(command)}\n{server.whole_log()[-2000:]}")
    begin, whole = next(report for report in reports if report["kind"] == "connected"), reports[-1]
    meter = whole["received" if whole["received"]["count"] else "published"]
    return {"count": meter["count"], "rate": meter["perSecond"], "p99": meter["latencyMs"]["p99"],
            "cpu": 1e6 * (whole["cpu"] - begin["cpu"]) / meter["count"],
            "memory": max(report["memory"] for report in reports)}


def medians(rows):
    return {key: compare.median_of(rows, key) for key in rows[0]}


def measure_rounds(server, flags, rounds, seconds):
    compare.wait_quiet(QUIET_S)
    measure(server, flags, 1)  # warms up
    return medians([measure(server, flags, seconds) for _ in range(rounds)])


def measure_server(kind, options):
    loads = {clients: (f"replies --consumers={clients}", 1) for clients in REPLY_CLIENTS if "replies" in options.only}
    if "traffic" in options.only:
        loads["traffic"] = (TRAFFIC, options.seconds)
    with kind(options.data) as server:
        return {name: measure_rounds(server, flags, options.rounds, seconds)
                for name, (flags, seconds) in loads.items()}


def compare_servers(report, options):
    geminga, rabbitmq = measure_server(Geminga, options), measure_server(RabbitMq, options)
    if "traffic" in options.only:
        ours, theirs = geminga["traffic"], rabbitmq["traffic"]
        report.head("One quorum queue, 1 KiB, confirms")
        report.row("messages/s", ours["rate"], theirs["rate"], goal="3 times", met=ours["rate"] >= 3 * theirs["rate"])
        report.row("server's CPU, µs a message", ours["cpu"], theirs["cpu"], "{:.1f}", "a fifth",
                   5 * ours["cpu"] <= theirs["cpu"])
        report.row("publish to delivery, p99, ms", ours["p99"], theirs["p99"])
        report.row("memory, MiB", ours["memory"], theirs["memory"])
    if "replies" in options.only:
        report.head("Declare, bind, use and delete of a reply queue")
        for clients in REPLY_CLIENTS:
            ours, theirs = geminga[clients]["rate"], rabbitmq[clients]["rate"]
            report.row(f"queues/s, {clients} at a time", ours, theirs, goal="no slower", met=ours >= theirs)


def compare_backlogs(report, options):
    with Geminga(options.data) as server:
        if shutil.disk_usage(server.folder).free < options.backlog * DISK_BYTES_OF_MESSAGE:
            sys.exit(f"{server.folder} has no room for the backlog; see --data and --backlog")
        before = measure_rounds(server, TRAFFIC, options.rounds, options.seconds)
        fill = measure(server, f"--prefix=long --publishers=4 --consumers=0 -o 4000 -m {options.backlog}",
                       options.fill_seconds)
        compare.wait_quiet(QUIET_S)
        rounds = [[measure(server, f"{TRAFFIC} --prefix={name}", options.seconds) for name in ("long", "empty")]
                  for _ in range(options.rounds)]
        with server.connect() as client:
            length = client.channel().count("long-0")
    long, empty = map(medians, zip(*rounds))
    report.theirs = "empty queue"
    report.head("Geminga with a backlog")
    report.row("messages in the queue at the end", length, goal=str(options.backlog), met=length == options.backlog)
    report.row("filling, messages/s", fill["rate"])
    report.row("messages/s", long["rate"], empty["rate"], goal="90 %", met=long["rate"] >= 0.9 * empty["rate"])
    report.row("the same, to before the backlog", long["rate"], before["rate"])
    report.row("server's CPU, µs a message", long["cpu"], empty["cpu"], "{:.1f}")
    report.row("memory, MiB", long["memory"], before["memory"], goal="the same, within 10 %",
               met=long["memory"] <= 1.1 * before["memory"])


def main():
    parser = argparse.ArgumentParser(prog="./bench amqp", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    compare.add_options(parser, SECTIONS, FULL, QUICK)
    options, report = compare.parse(parser, SECTIONS, FULL, QUICK), compare.Report("RabbitMQ")
    if any(getattr(options, name) < 1 for name in FULL):
        parser.error("all numbers must be at least 1")
    if options.only != ["backlog"]:
        compare_servers(report, options)
    if "backlog" in options.only:
        compare_backlogs(report, options)
    report.end()


if __name__ == "__main__":
    main()
