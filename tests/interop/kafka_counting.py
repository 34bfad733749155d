"""Kills brokers and the application while Kafka Streams or Flink counts words exactly once:

    build/venv/bin/python -m tests.interop.kafka_counting streams|flink|flink-pooling [--kills 6] [--brokers 3]

The application writes each new count of a word, so the committed output of each word must be 1, 2, 3 and so on, up to
the number of its records. Every third kill hits the application. Streams then loses its local state and restores it
from the changelog; Flink goes on from its last checkpoint.
"""

import argparse
import collections
import contextlib
import random
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition, admin

from tests.interop.support.kafka_java import JAVA, PATIENCE_S, program_command
from tests.interop.support.kafka_servers import KafkaBrokers
from tests.interop.support.servers import wait_until

PARTITIONS, WORDS = 3, 20
BURST = 10  # records at each look at the output
FLINK_NAMING = {"flink": "INCREMENTING", "flink-pooling": "POOLING"}


class Application:
    def __init__(self, kind, bootstrap, folder):
        self.kind, self.bootstrap, self.folder = kind, bootstrap, folder
        self.start()

    def command(self):
        state, java = self.folder / "state", (*JAVA, f"-Djava.io.tmpdir={self.folder}")
        if self.kind == "streams":
            shutil.rmtree(state, ignore_errors=True)
            return program_command("CountingStream", self.bootstrap, state, java=java)
        checkpoints = sorted(state.glob("*/chk-*/_metadata"), key=lambda path: path.stat().st_mtime_ns)
        return program_command("CountingJob", self.bootstrap, state, FLINK_NAMING[self.kind], *checkpoints[-1:],
                               release="flink", java=java)

    def start(self):
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def log(self):
        return (self.folder / "log").read_text(errors="replace")


class Words:
    """Feeds the application, and checks its output."""

    def __init__(self, bootstrap, draw):
        login = {"bootstrap.servers": bootstrap, "log_level": 0}
        client = admin.AdminClient(login)
        for created in client.create_topics([admin.NewTopic(name, PARTITIONS) for name in ("in", "out")]).values():
            created.result(PATIENCE_S)
        self.draw, self.sent, self.counted = draw, collections.Counter(), collections.Counter()
        self.producer = Producer(login | {"enable.idempotence": True})
        self.consumer = Consumer(login | {"group.id": "check", "enable.auto.commit": False})
        self.consumer.assign([TopicPartition("out", partition, 0) for partition in range(PARTITIONS)])

    def step(self, application, burst):
        assert application.process.poll() is None, "the application has ended"
        for _ in range(burst):
            word = b"word%d" % self.draw.randrange(WORDS)
            self.sent[word] += 1
            self.producer.produce("in", word)
        self.producer.poll(0)
        for message in self.consumer.consume(10000, 0):
            assert not message.error(), message.error()
            word, count = message.key(), int(message.value())
            self.counted[word] += 1
            assert count == self.counted[word] <= self.sent[word], f"{word} has {count}, not {self.counted[word]}"
        return self.counted

    def catch_up(self, application, burst):
        """Until what was sent so far is counted."""
        self.step(application, BURST)
        wanted = self.sent.copy()
        wait_until("the words are counted", lambda: self.step(application, burst) >= wanted, PATIENCE_S)


def drill(kind, kills, broker_count, seed=1):
    """Returns how many records were counted, and how many Streams has restored."""
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="counting-")))
        cluster = stack.enter_context(KafkaBrokers(broker_count))
        words = Words(cluster.bootstrap, random.Random(seed))
        stack.callback(words.consumer.close)
        application = Application(kind, cluster.bootstrap, folder)
        stack.callback(application.kill)
        try:
            for kill in range(kills):
                words.catch_up(application, BURST)
                if kill % 3 == 1:
                    application.kill()
                    application.start()
                else:
                    cluster.restart(words.draw.randrange(broker_count))
            words.catch_up(application, 0)
        except (AssertionError, TimeoutError) as error:
            for process in (application, *cluster.brokers):
                error.add_note(process.log()[-4000:])
            raise
        return words.counted.total(), sum(map(int, re.findall(r"^restored (\d+)", application.log(), re.MULTILINE)))


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("kind", choices=("streams", *FLINK_NAMING))
    parser.add_argument("--kills", type=int, default=6)
    parser.add_argument("--brokers", type=int, default=3)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    counted, restored = drill(options.kind, options.kills, options.brokers, options.seed)
    print(f"each count is right: records={counted} kills={options.kills} restored={restored}")


if __name__ == "__main__":
    main()
