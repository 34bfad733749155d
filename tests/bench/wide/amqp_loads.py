"""Loads of AMQP and of its management API."""

from tests.bench.wide import kafka_loads
from tests.bench.wide.trial import corked
from tests.interop.support.servers import wait_until

WINDOW = 100


def channel_of(trial, confirms=False):
    channel = trial.enter_context(trial.server.connect()).channel(confirms=confirms)
    channel.declare("q")
    return channel


def send(trial, channel, count, exchange="", key="q", window=WINDOW):
    for first in range(0, count, window):
        with corked(channel.connection.sock):
            for payload in trial.payloads(min(window, count - first)):
                channel.publish(exchange, key, payload, delivery_mode=2)
        assert not (channel.confirms and channel.wait_confirms())


def publish(trial, count, confirms=True, window=WINDOW):
    channel = channel_of(trial, confirms)
    with trial.measured(count):
        send(trial, channel, count, window=window)
        channel.sync()
    wait_until("the queue has all messages", lambda: channel.count("q") == count)
    return channel


def traffic(trial, count, flags=()):
    """The command fails if a message is lost."""
    with trial.measured(count):
        trial.run("perf", "amqp", "-r", 0, "-m", count, "-s", 500, *flags,
                  url=("--amqp-url", f"amqp://127.0.0.1:{trial.server.amqp_port}"))


def topic_exchange(trial, bindings, count=5000):
    channel = channel_of(trial, confirms=True)
    channel.declare_exchange("x", "topic")
    for number in range(bindings):
        channel.send("queue.bind", queue="q", exchange="x", key=f"*.{number}.#", nowait=True)
    channel.sync()
    with trial.measured(count):
        send(trial, channel, count, "x", f"eu.{trial.chance.randrange(bindings)}.paid")
    assert channel.count("q") == count


def one_by_one(trial, backlog, polls=False, count=1000):
    channel = publish(trial, backlog)
    with trial.measured(count):
        if not polls:
            channel.qos(1)
            channel.consume("q")
        for _ in range(count):
            channel.ack((channel.get("q") if polls else channel.receive()).tag)
        channel.sync()


def transactions(trial, count):
    channel = channel_of(trial)
    channel.call("tx.select")
    with trial.measured(count):
        for _ in range(count):
            send(trial, channel, 1)
            channel.call("tx.commit")
    assert channel.count("q") == count


def declare(trial, count):
    channel = channel_of(trial)
    with trial.measured(count):
        for number in range(count):
            channel.declare(f"q{number}")


def queue_page(trial, count):
    declare(trial, count)
    trial.repeat(lambda: len(trial.server.manage("GET", "queues?page=1&page_size=100")["items"]) == 100)


def overview(trial, count):
    """The unit is a queue, since the answer has sums over all."""
    declare(trial, count)
    trial.repeat(lambda: trial.server.manage("GET", "overview")["object_totals"]["queues"] == count + 1, count)


def read_by_kafka(trial, count):
    publish(trial, count)
    kafka_loads.drain(trial, count, "amqp.q")
