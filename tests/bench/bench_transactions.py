"""Measures publishing inside and outside of transactions, on `geminga standalone` and on Apache Pulsar's standalone
server.

    ./bench transactions [--rounds N] [--seconds N] [--warm-up N] [--messages N] [--data DIRECTORY] [--apache DIRECTORY]

Both servers sync their journal before they acknowledge a message. `geminga perf produce` loads them in turn with
random messages of 1 KiB, batched and as fast as the server accepts them, without transactions and in transactions
of 100 messages. While one server is measured, Apache's Java process is stopped (SIGSTOP) if it is not the one. Rounds
follow a warm-up, in which the JVM compiles its code. After each load the topic is read back: each acknowledged
message must be there once and in order, so every transaction was committed whole.
"""

import argparse
import signal
import statistics
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT))

from tests.bench.compare import wait_quiet  # noqa: E402
from tests.bench.pulsar_publish import RANDOM, READ_S, perf  # noqa: E402
from tests.bench.pulsar_servers import Geminga, Pulsar, add_apache_option, compared_pulsar  # noqa: E402

SETTINGS = {"transactionCoordinatorEnabled": "true"}
QUIET_S = 5
GOAL = 0.8  # of the throughput outside of transactions


def measure(server, topic, seconds, messages):
    """Publishes with `messages` in each transaction, or without transactions if that is 0, and reads the topic back."""
    wrote = perf(server, "produce", topic, "-s", "1024", "-r", "0", "-nmt", str(messages), "-time", str(seconds),
                 "--warmup-time", "1", *RANDOM)
    read = perf(server, "read", topic, "-n", str(wrote["messages"]), "--check-sequence", "-time", str(READ_S))
    if wrote["failures"] or read["failures"] or read["messages"] < wrote["messages"]:
        raise RuntimeError(f"void: {server.name}, {topic}: of {wrote['messages']:,} acknowledged messages "
                           f"{read['messages']:,} came back, {read['failures']:,} of them out of order")
    return {"rate": wrote["messagesPerSecond"], "cpu": wrote["cpu"]}


def run_round(servers, number, options, results):
    """Measures all cases, in the opposite order in every second round."""
    theirs = servers[1]
    cases = [(server, messages) for server in servers for messages in (0, options.messages)]
    for server, messages in cases if number % 2 else reversed(cases):
        theirs.process.send_signal(signal.SIGCONT if server is theirs else signal.SIGSTOP)
        wait_quiet(QUIET_S)
        row = measure(server, f"txn-{number}-{messages}", options.seconds, messages)
        results.setdefault((server.name, messages), []).append(row)
        print(f"round {number}, {server.name}, {messages or 'no'} messages in a transaction: "
              f"{row['rate']:,.0f}/s, {row['cpu']:.2f} s", flush=True)
    theirs.process.send_signal(signal.SIGCONT)


def print_table(results, messages):
    """Prints medians. Returns whether both goals are met."""
    def median(server, size, key):
        return statistics.median(row[key] for row in results[server, size])
    print(f"\n| server (random payloads) | messages/s outside : in transactions of {messages} | ratio "
          "| server CPU s per million messages, outside : inside |\n| --- | --- | --- | --- |")
    ratios = {}
    for server in ("geminga", "Pulsar"):
        outside, inside = median(server, 0, "rate"), median(server, messages, "rate")
        ratios[server] = inside / outside
        print(f"| {server} | {outside:,.0f} : {inside:,.0f} | {ratios[server]:.2f} "
              f"| {median(server, 0, 'cpu'):.2f} : {median(server, messages, 'cpu'):.2f} |")
    times = median("Pulsar", messages, "cpu") / median("geminga", messages, "cpu")
    print(f"\ninside transactions Pulsar uses {times:.1f} times the CPU time for a message")
    return ratios["geminga"] >= GOAL and times > 1


def main():
    parser = argparse.ArgumentParser(prog="./bench transactions", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=8, help="length of each load: 8")
    parser.add_argument("--warm-up", type=int, default=30, help="length of the loads before the first round: 30")
    parser.add_argument("--messages", type=int, default=100, help="messages in each transaction: 100")
    parser.add_argument("--data", help="directory of the servers' data; /tmp by default")
    add_apache_option(parser)
    options = parser.parse_args()
    home = compared_pulsar(options)
    results, servers = {}, []
    with tempfile.TemporaryDirectory(prefix="bench-", dir=options.data) as own:
        folders = [Path(own, name) for name in ("geminga", "pulsar")]
        for folder in folders:
            folder.mkdir()
        try:
            servers.append(Geminga(folders[0], SETTINGS))
            servers.append(Pulsar(folders[1], home, SETTINGS))
            for messages in (0, options.messages):
                for server in servers:
                    measure(server, f"warm-{messages}", options.warm_up, messages)
            for number in range(1, options.rounds + 1):
                run_round(servers, number, options, results)
        finally:
            for server in servers:
                server.end()
    is_met = print_table(results, options.messages)
    print(f"goals (ratio of at least {GOAL}, less CPU time than Pulsar): {'met' if is_met else 'NOT MET'}")
    return int(not is_met)


if __name__ == "__main__":
    sys.exit(main())
