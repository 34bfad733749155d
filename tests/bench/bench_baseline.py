"""Compares the CPU time for a message of each protocol with that of another build.

    ./bench baseline PROGRAM [--rounds N] [--only PROTOCOL,...]

Both programs run as standalones, side by side and with the same clients. In each round a fixed number of messages of
100 random bytes is published, stored, delivered and acknowledged. Single rounds differ by 10 % even between equal
servers, so the ratio is the geometric mean of many, with its 95 % confidence interval.
"""

import argparse
import os
import statistics
import subprocess
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_BASELINE")

import confluent_kafka  # noqa: E402

from tests.bench.compare import cpu_s, paired_ratio, wait_quiet  # noqa: E402
from tests.interop.support.all_listeners import AllListeners  # noqa: E402
from tests.interop.support.servers import program  # noqa: E402

GOAL = 1.03
SIZE = 100
MESSAGES = 50_000
QUIET_S, ROUND_S = 3, 120


class Server(AllListeners):
    def __init__(self, path):
        super().__init__()
        self.path = path

    def command(self):
        return [self.path, *super().command()[1:]]

    @property
    def addresses(self):
        return {"Pulsar": self.url, "Kafka": f"127.0.0.1:{self.kafka_port}",
                "MQTT": f"mqtt://127.0.0.1:{self.mqtt_ports['public/default']}",
                "AMQP": f"amqp://127.0.0.1:{self.amqp_port}"}


def perf(*commands):
    runs = [subprocess.Popen([program(), "perf", *words.split(), "-m", str(MESSAGES), "-time", str(ROUND_S)],
                             stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
            for words in commands]
    began = time.monotonic()
    errors = [run.communicate()[1] for run in runs]
    if any(run.returncode for run in runs) or time.monotonic() - began >= ROUND_S:
        raise RuntimeError(f"a load has failed: {commands}: {errors}")


def pulsar_round(url):
    perf(f"consume pulsar --url {url} -sp Earliest",
         f"produce pulsar --url {url} -r 0 -db -s {SIZE} --payload-kind random")


def mqtt_round(url):
    perf(f"mqtt -u {url} -r 0 -s {SIZE} --publishers 50 --subscribers 5 --groups 5 --max-ahead 1000")


def amqp_round(url):
    perf(f"amqp -u {url} -r 0 -s {SIZE} --publishers 4 --consumers 4 -o 1000 --prefetch 1000 --max-ahead 8000")


def kafka_round(address):
    """Small batches, so that the cost of requests counts beside that of records."""
    settings = {"bootstrap.servers": address, "log_level": 0}
    producer, offsets = confluent_kafka.Producer(settings | {"batch.num.messages": 10}), []
    producer.produce("kafka", os.urandom(SIZE), partition=0,
                     on_delivery=lambda _, record: offsets.append(record.offset()))
    for _ in range(MESSAGES - 1):
        producer.produce("kafka", os.urandom(SIZE), partition=0)
    producer.flush(ROUND_S)
    consumer, left = confluent_kafka.Consumer(settings | {"group.id": "readers"}), MESSAGES
    consumer.assign([confluent_kafka.TopicPartition("kafka", 0, offsets[0])])
    deadline = time.monotonic() + ROUND_S
    while left and time.monotonic() < deadline:
        left -= sum(not record.error() for record in consumer.consume(min(left, 1000), 1))
    consumer.close()
    if left:
        raise RuntimeError(f"{left} records did not arrive")


ROUNDS = {"Pulsar": pulsar_round, "Kafka": kafka_round, "MQTT": mqtt_round, "AMQP": amqp_round}


def protocol_measure(protocol, options, pool):
    with Server(os.path.abspath(options.baseline)) as theirs, Server(os.path.abspath(program())) as ours:
        costs = {theirs: [], ours: []}
        wait_quiet(QUIET_S)
        for number in range(options.rounds + 1):
            servers = (theirs, ours) if number % 2 else (ours, theirs)
            before = [cpu_s(server.process) for server in servers]
            list(pool.map(ROUNDS[protocol], [server.addresses[protocol] for server in servers]))
            for server, began in zip(servers, before):
                costs[server].append(1e6 * (cpu_s(server.process) - began) / MESSAGES)
    old, new = costs[theirs][1:], costs[ours][1:]  # the first round warms up
    print(f"| {protocol} | {statistics.median(old):.2f} | {statistics.median(new):.2f} | "
          f"{paired_ratio(old, new, GOAL)} |", flush=True)


def main():
    parser = argparse.ArgumentParser(prog="./bench baseline", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("baseline", metavar="PROGRAM")
    parser.add_argument("--rounds", type=int, default=100)
    parser.add_argument("--only", type=lambda names: names.split(","), default=list(ROUNDS))
    options = parser.parse_args()
    if options.rounds < 20 or set(options.only) - set(ROUNDS):
        parser.error(f"there are at least 20 rounds, and the protocols are {', '.join(ROUNDS)}")
    print(f"| CPU, µs a message | baseline | this build | ratio | interval | goal of {GOAL} |")
    print("| --- | ---: | ---: | ---: | ---: | --- |")
    with ProcessPoolExecutor(2) as pool:
        for protocol in options.only:
            protocol_measure(protocol, options, pool)


if __name__ == "__main__":
    main()
