"""Loads of Pulsar's protocol. They use the topic `t` and its subscription `s`."""

import time

import pulsar

from tests.bench.wide.trial import PATIENCE_S, SPACE, Server
from tests.interop.support.certificates import Certificates
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import free_ports, wait_until

PATIENCE_MS = PATIENCE_S * 1000


def connect(trial):
    client = pulsar.Client(trial.server.url, operation_timeout_seconds=PATIENCE_S,
                           logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
    trial.callback(client.shutdown)
    return client


def send(trial, count, *flags, payloads=None, url=None):
    trial.run("perf", "produce", "t", "-r", 0, "-m", count, "-ef", "-f",
              trial.write("payloads", payloads or trial.events), *flags, url=url)


def fill(trial, count, *flags, **options):
    trial.keep()
    send(trial, count, *flags, **options)
    trial.empty_caches()


def drain(trial, count, *flags):
    """The command ends only when it has received `count` messages."""
    with trial.measured(count):
        trial.run("perf", "consume", "t", "-ss", "s", "-sp", "Earliest", "-m", count, *flags)


def publish(trial, count, flags=(), **options):
    trial.keep()
    with trial.measured(count):
        send(trial, count, *flags, **options)
    assert trial.stats()["msgInCounter"] >= count


def publish_large(trial, size, count=1000):
    """The unit is a kilobyte."""
    publish(trial, count, ("-db", "-o", 10), payloads=trial.documents(size))
    trial.cost_us /= size / 1000


def publish_tls(trial, count):
    files, (port,) = Certificates(trial.folder), free_ports(1)
    with open(trial.folder / "broker.conf", "a") as config:
        print(f"brokerServicePortTls={port}", f"tlsCertificateFilePath={files.path('server.pem')}",
              f"tlsKeyFilePath={files.path('server.key')}", sep="\n", file=config)
    trial.server.restart()
    publish(trial, count, url=("--url", f"pulsar+ssl://127.0.0.1:{port}", "--trust-cert-file", files.path("ca.pem")))


def publish_deduplicated(trial, count):
    trial.ask("POST", "namespaces/public/default/deduplication", True)
    publish(trial, count, ("-db",))


def publish_replicated(trial, count):
    other = trial.enter_context(Server("other"))
    introduce([trial.server, other])
    replicate([trial.server, other])
    other.ask("PUT", f"{SPACE}/t/subscription/s")
    with trial.measured(count):
        send(trial, count, "-db")
        wait_until("all is replicated", lambda: other.ask("GET", f"{SPACE}/t/stats")["msgInCounter"] >= count)


def backlog(trial, count, written=(), read=()):
    fill(trial, count, *written)
    drain(trial, count, *read)


def backlog_large(trial, size, count=1000):
    fill(trial, count, "-db", payloads=trial.documents(size))
    drain(trial, count)
    trial.cost_us /= size / 1000


def interleaved(trial, topics, count=100_000):
    connect(trial).subscribe([f"t-{i}" for i in range(topics)], "s").close()
    send(trial, count, "-db", "-t", topics)
    trial.empty_caches()
    drain(trial, count, "-t", topics)


def subscribe(trial, **options):
    return connect(trial).subscribe("t", "s", consumer_type=pulsar.ConsumerType.Shared, **options)


def redelivery(trial, count):
    fill(trial, count, "-db")
    left, consumer = set(trial.chance.sample(range(count), count // 150)), subscribe(trial)
    for number in range(count):
        message = consumer.receive(PATIENCE_MS)
        if number not in left:
            consumer.acknowledge(message)
    wait_until("the rest is acknowledged", lambda: trial.stats()["subscriptions"]["s"]["msgBacklog"] == len(left))
    consumer.close()
    trial.empty_caches()
    drain(trial, len(left), "-st", "Shared")


def negative_acks(trial, count):
    fill(trial, count, "-db")
    with trial.measured(count):
        consumer = subscribe(trial, negative_ack_redelivery_delay_ms=100)
        for number in range(count + count // 10):
            is_refused = number < count and number % 10 == 9
            (consumer.negative_acknowledge if is_refused else consumer.acknowledge)(consumer.receive(PATIENCE_MS))
        consumer.close()


def filtered(trial, count):
    """An SQL filter passes every tenth message. The unit is a stored message."""
    options = {"queue.filter": "color = 'c3'"}
    trial.ask("PUT", f"{SPACE}/t/subscription/s")
    trial.ask("PUT", f"{SPACE}/t/subscription/s/properties", options)
    producer = connect(trial).create_producer("t", block_if_queue_full=True)
    for number, payload in enumerate(trial.payloads(count)):
        producer.send_async(payload, None, properties={"color": f"c{number % 10}"})
    producer.flush()
    producer.close()
    trial.empty_caches()
    with trial.measured(count):
        consumer = subscribe(trial)
        for _ in range(count // 10):
            assert (message := consumer.receive(PATIENCE_MS)).properties() == {"color": "c3"}
            consumer.acknowledge(message)
        consumer.close()


def delayed(trial, count, is_shuffled=False):
    """20 messages fall due in each millisecond."""
    trial.keep()
    offsets = [number // 20 for number in range(count)]
    if is_shuffled:
        trial.chance.shuffle(offsets)
    producer = connect(trial).create_producer("t", block_if_queue_full=True)
    first_ms = int(time.time() * 1000) + 500 + count // 30
    for offset, payload in zip(offsets, trial.payloads(count)):
        producer.send_async(payload, None, deliver_at=first_ms + offset)
    producer.flush()
    drain(trial, count, "-st", "Shared")


def compaction(trial, count):
    fill(trial, count, "-db", "-mk", "random", "--num-keys", count // 10)
    with trial.measured(count):
        trial.ask("PUT", f"{SPACE}/t/compaction")
        wait_until("it is compacted", lambda: trial.ask("GET", f"{SPACE}/t/compaction")["status"] == "SUCCESS")
    assert 0 < trial.ask("GET", f"{SPACE}/t/internalStats")["compactedLedger"]["entries"] <= count // 10


def search(trial, count):
    fill(trial, count, "-db")
    trial.run("produce", "t", "-m", "NEEDLE")
    with trial.measured(count):
        assert trial.run("read", "t", "--contains", "NEEDLE", "--json").count(b"\n") == 1


def import_lines(trial, count, as_json=False):
    path = trial.write("lines", trial.payloads(count))
    if as_json:
        trial.run("produce", "source", "--initial-subscription", "s", "-l", "-f", path)
        path.write_bytes(trial.run("read", "source", "-m", "earliest", "-n", count, "--json"))
    trial.keep()
    with trial.measured(count, with_commands=True):
        trial.run("produce", "t", "--json" if as_json else "-l", "-f", path)
    assert trial.stats()["msgInCounter"] == count


def export_lines(trial, count, flags=()):
    fill(trial, count)
    with trial.measured(count, with_commands=True):
        assert trial.run("read", "t", "-m", "earliest", "-n", count, *flags).count(b"price") == count


def restart(trial, count):
    """The unit is a start after SIGKILL, up to the first message read."""
    fill(trial, count)
    trial.server.restart()
    assert b"price" in trial.run("read", "t", "-m", "earliest", "-n", 1)
    trial.cost_us = trial.wait_quiet() * 1e6
