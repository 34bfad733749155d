"""Calls on many topics. The unit is a topic or partition."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

from tests.bench.wide import pulsar_loads
from tests.bench.wide.trial import SPACE

NAMESPACE = "namespaces/public/default"


def subscribe(trial, count, name="s"):
    client = pulsar_loads.connect(trial)
    with trial.measured(count):
        client.subscribe([f"t-{i}" for i in range(count)], name).close()


def fill(trial, count):
    """Creates topics with two messages in the backlog of `s`."""
    subscribe(trial, count)
    pulsar_loads.send(trial, 2 * count, "-db", "-t", count)


def subscribe_again(trial, count):
    subscribe(trial, count)
    subscribe(trial, count, "other")


def create(trial, count):
    with trial.measured(count), ThreadPoolExecutor(32) as pool:
        list(pool.map(lambda number: trial.ask("PUT", f"{SPACE}/t-{number}"), range(count)))


def listing(trial, count, path="/metrics", word=b"pulsar_storage_size{"):
    """The answer has the word for each topic."""
    fill(trial, count)
    trial.repeat(lambda: trial.get(path).count(word) >= count, count, calls=5)


def console_list(trial, count):
    fill(trial, count)
    path = "broker-stats/topic-summaries?sort=msgBacklog&search=/t-"
    trial.repeat(lambda: trial.ask("GET", path)["matchedCount"] == count, count)


def command(trial, count, words, word=b"t-"):
    fill(trial, count)
    trial.repeat(lambda: trial.manage(*words).count(word) >= count, count, calls=3)


def status(trial, count):
    """Its exit status tells of findings, such as a full disk."""
    fill(trial, count)
    trial.repeat(lambda: json.loads(trial.manage("status", "--json", statuses=(0, 1, 2))), count, calls=3)


def idle(trial, count):
    fill(trial, count)
    with trial.measured(count):
        time.sleep(1)


def sums(trial, count):
    trial.ask("PUT", f"{SPACE}/t/partitions", count)
    pulsar_loads.subscribe(trial)
    pulsar_loads.send(trial, count, "-db")
    trial.repeat(lambda: trial.ask("GET", f"{SPACE}/t/partitioned-stats?perPartition=false")["msgInCounter"] == count,
                 count, calls=5)


def clear_backlog(trial, count):
    fill(trial, count)
    with trial.measured(count):
        trial.ask("POST", f"{NAMESPACE}/clearBacklog/s")
    assert not any(trial.stats(f"t-{i}")["subscriptions"]["s"]["msgBacklog"] for i in range(0, count, 10))


def topic_count(trial):
    return sum("/t-" in name for name in trial.ask("GET", SPACE))


def delete_namespace(trial, count):
    fill(trial, count)
    with trial.measured(count):
        trial.ask("DELETE", f"{NAMESPACE}?force=true")
    assert "public/default" not in trial.ask("GET", "namespaces/public")


def delete(trial, count):
    fill(trial, count)
    with trial.measured(count):
        trial.manage("topics", "delete", "--regex", "t-.*", "--force")
    assert topic_count(trial) == 0


def undo_deletion(trial, count):
    delete(trial, count)
    with trial.measured(count):
        trial.manage("restore", "topics", "--deleted", "public/default")
    assert topic_count(trial) == count and trial.stats("t-0")["subscriptions"]["s"]["msgBacklog"] > 0


def apply(trial, count):
    topics = {f"t-{i}": {"properties": {"team": f"team{trial.chance.randrange(9)}"}} for i in range(count)}
    path = trial.write("cluster.json", [json.dumps({"namespaces": {"public/default": {"topics": topics}}}).encode()])
    with trial.measured(count):
        trial.manage("apply", path)
    assert topic_count(trial) == count
    return path


def apply_again(trial, count):
    path = apply(trial, count)
    trial.repeat(lambda: trial.manage("apply", path) == b"No changes.\n", count, calls=3)
