#!/usr/bin/env python3
"""Kills clusters that replicate to each other at random with SIGKILL, while each of them publishes to all topics, and
counts what arrives in each cluster.

    GEMINGA=build/geminga build/venv/bin/python tests/interop/geo_chaos.py --regions 3 --topics 20 --kills 30 --seed 1

Prints a fault for each message that is missing in a cluster, is there twice, or is in the wrong order of its producer.
"""

import argparse
import random
import signal
import sys
import threading
import time
from pathlib import Path

import pulsar

sys.path.insert(0, str(Path(__file__).resolve().parent.parent.parent))
from tests.interop.support.regions import Region, introduce, replicate  # noqa: E402

CONFIG = ("brokerDeduplicationEnabled=true", "defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1",
          "managedLedgerMaxEntriesPerLedger=500", "managedLedgerMinLedgerRolloverTimeMinutes=0")
PATIENCE_MS = 120000
PAUSE_S = 0.02
PENDING_MAX = 1000000  # with its default, the client refuses messages after 20 s without a connection


class Publisher(threading.Thread):
    """Publishes numbered messages to all topics of one region until `ends` is set."""

    def __init__(self, region, topics):
        super().__init__(daemon=True)
        self.region, self.ends, self.sent = region, False, 0
        self.client = pulsar.Client(region.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.producers = [self.client.create_producer(topic, send_timeout_millis=0, max_pending_messages=PENDING_MAX)
                          for topic in topics]
        self.publish()  # with a receipt before the first kill, or the client numbers messages anew
        for producer in self.producers:
            producer.flush()

    def publish(self):
        for producer in self.producers:
            producer.send_async(f"{self.region.name} {self.sent}".encode(), None)
        self.sent += 1

    def run(self):
        while not self.ends:
            self.publish()
            time.sleep(PAUSE_S)
        for producer in self.producers:
            producer.flush()


def check(region, topic, publishers):
    """Returns the number of messages and of faults."""
    client = pulsar.Client(region.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
    reader = client.create_reader(topic, pulsar.MessageId.earliest)
    expected = {publisher.region.name: 0 for publisher in publishers}
    wanted = sum(publisher.sent for publisher in publishers)
    count = faults = 0
    while count < wanted:
        try:
            source, number = reader.read_next(PATIENCE_MS).data().decode().split()
        except pulsar.Timeout:
            print(f"{region.name} {topic}: {wanted - count} messages are missing", flush=True)
            faults += wanted - count
            break
        if int(number) != expected[source]:
            print(f"{region.name} {topic}: {source} {number} instead of {expected[source]}", flush=True)
            faults += 1
        expected[source] = int(number) + 1
        count += 1
    faults += reader.has_message_available()
    client.close()
    return count, faults


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, standard in (("regions", 3), ("topics", 10), ("kills", 20), ("seed", 1)):
        parser.add_argument(f"--{name}", type=int, default=standard)
    options = parser.parse_args()
    draw = random.Random(options.seed)
    regions = [Region(f"r{number}", CONFIG) for number in range(options.regions)]
    try:
        for region in regions:
            region.start()
        introduce(regions)
        replicate(regions)
        topics = [f"t{number}" for number in range(options.topics)]
        publishers = [Publisher(region, topics) for region in regions]
        for publisher in publishers:
            publisher.start()
        for _ in range(options.kills):
            time.sleep(draw.uniform(0.1, 1.5))
            region = draw.choice(regions)
            region.end(signal.SIGKILL)
            time.sleep(draw.choice((0, 0, 1)))
            region.start()
        for publisher in publishers:
            publisher.ends = True
        for publisher in publishers:
            publisher.join()
        results = [check(region, topic, publishers) for region in regions for topic in topics]
        print(f"{options.kills} kills, {sum(publisher.sent for publisher in publishers) * len(topics)} messages "
              f"published, {sum(count for count, _ in results)} found in {len(regions)} clusters, "
              f"{sum(faults for _, faults in results)} faults")
        return int(any(faults for _, faults in results))
    finally:
        for region in regions:
            if region.process and region.process.poll() is None:
                region.end(signal.SIGKILL)
            region.folder.cleanup()


if __name__ == "__main__":
    sys.exit(main())
