"""Measures how long `geminga status`, `topics list` and `groups list` take on a standalone with many topics.

    ./bench lists [--topics N] [--groups N] [--rounds N]

Half of the topics are partitioned. Half of the groups are subscriptions, and half are Kafka groups, each with a topic
of its own and a backlog. The first list loads the topics that no client has used, and is shown apart.
The goal is 1 s for the slowest of the other rounds.
"""

import argparse
import json
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_LISTS")

from confluent_kafka import ConsumerGroupTopicPartitions, TopicPartition, admin  # noqa: E402

from tests.interop.support.kafka_servers import KafkaStandalone  # noqa: E402
from tests.interop.support.servers import program, wait_until  # noqa: E402

GOAL_S = 1
SETTLING_S = 300
REQUESTS_AT_ONCE = 32


def run(server, *words):
    """Returns the seconds and the finished process."""
    began = time.monotonic()
    done = subprocess.run([program(), *words, "--url", server.http], capture_output=True, text=True, check=False)
    return time.monotonic() - began, done


def fill(server, topics, groups):
    kafka = admin.AdminClient({"bootstrap.servers": server.bootstrap, "log_level": 0})

    def add(number):
        path = f"persistent/public/default/t{number}"
        server.ask("PUT", *((path,) if number % 2 else (f"{path}/partitions", 1)))
        if number >= groups:
            return
        if number % 2:
            server.ask("PUT", f"{path}/subscription/g{number}")
        server.ask("POST", f"/topics/{path}", {"messages": [{"payload": "x"}]})
        if not number % 2:
            commit = ConsumerGroupTopicPartitions(f"g{number}", [TopicPartition(f"t{number}", 0, 0)])
            kafka.alter_consumer_group_offsets([commit])[f"g{number}"].result()

    with ThreadPoolExecutor(REQUESTS_AT_ONCE) as pool:
        list(pool.map(add, range(topics)))


def is_whole(server, options):
    topics, groups = (json.loads(run(server, noun, "list", "--json")[1].stdout) for noun in ("topics", "groups"))
    return (not topics["unknown"] and len(topics["topics"]) == options.topics
            and [group.get("lag") for group in groups["groups"]] == [1] * options.groups)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--topics", type=int, default=10_000)
    parser.add_argument("--groups", type=int, default=1_000)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    if options.groups > options.topics:
        parser.error("each group needs a topic")
    is_met = True
    with KafkaStandalone() as server:
        fill(server, options.topics, options.groups)
        print(f"{options.topics} topics, {options.groups} groups; first list {run(server, 'topics', 'list')[0]:.2f} s")
        wait_until("the lists are whole", lambda: is_whole(server, options), SETTLING_S)
        for words in (("status",), ("topics", "list"), ("groups", "list")):
            rounds = [run(server, *words) for _ in range(options.rounds)]
            for _, done in rounds:
                assert done.stdout and (words == ("status",) or not done.returncode), done.stderr
            times = [seconds for seconds, _ in rounds]
            is_met &= max(times) <= GOAL_S
            print(f"{' '.join(words):12} median {statistics.median(times):.2f} s, slowest {max(times):.2f} s")
    print(f"goal of {GOAL_S} s: {'met' if is_met else 'MISSED'}")
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
