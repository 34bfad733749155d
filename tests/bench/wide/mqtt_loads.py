"""Loads of MQTT."""

from tests.bench.wide import kafka_loads
from tests.interop.support.mqtt_wire import Client, publish_packet

WINDOW = 100


def connect(trial, name=None, **options):
    return trial.enter_context(Client(trial.server.mqtt_port, name, version=4, **options))


def send(trial, topics, retain=False):
    """Publishes a message with QoS 1 to each of the MQTT topics. A PUBACK has 4 bytes."""
    device = connect(trial)
    with device.sock.makefile("rb") as answers:
        for first in range(0, len(topics), WINDOW):
            window = topics[first:first + WINDOW]
            device.send(*(publish_packet(4, topic, payload[:200], 1, retain, number) for number, (topic, payload)
                          in enumerate(zip(window, trial.payloads(WINDOW)), 1)))
            assert answers.read(4 * len(window))[::4] == b"\x40" * len(window)


def traffic(trial, count, flags=()):
    """The command fails if a message is lost."""
    connect(trial).publish("first", qos=1)
    with trial.measured(count):
        trial.run("perf", "mqtt", "--subscribers", 1, "-r", 0, "-m", count, "-s", 200, "-o", WINDOW, *flags,
                  url=("--mqtt-url", f"mqtt://127.0.0.1:{trial.server.mqtt_port}"))


def publish(trial, count, retain=False):
    send(trial, ["first"])
    with trial.measured(count):
        send(trial, [f"site/{i}/state" for i in range(count)], retain)


def beside_groups(trial, groups, count=20_000):
    members = [connect(trial) for _ in range(groups)]
    for number, member in enumerate(members):
        assert member.subscribe(f"$share/g{number}/work/{number}/#", 1) == 1
    publish(trial, count)
    send(trial, ["work/0/last"])
    assert members[0].receive().topic == "work/0/last"


def resume(trial, count, is_scattered=False):
    """A session has missed a thousandth of the messages."""
    device = connect(trial, "away", clean=False)
    assert device.subscribe("to/0", 1) == 1
    device.disconnect()
    topics = [f"to/{number}" for number in range(1000) for _ in range(count // 1000)]
    if is_scattered:
        trial.chance.shuffle(topics)
    send(trial, topics)
    trial.empty_caches()
    send(trial, ["first"])
    with trial.measured(count // 1000):
        connect(trial, "away", clean=False).payloads(count // 1000)


def all_retained(trial, count):
    publish(trial, count, retain=True)
    device = connect(trial)
    with trial.measured(count):
        device.subscribe("site/#")
        assert len({device.receive().topic for _ in range(count)}) == count


def one_retained(trial, count, pattern="site/{}/state"):
    """Each subscription matches one of the retained values."""
    publish(trial, count, retain=True)
    device = connect(trial)

    def arrives():
        number = trial.chance.randrange(count)
        device.subscribe(pattern.format(number))
        return device.receive().topic == f"site/{number}/state"
    trial.repeat(arrives, calls=50)


def read_by_kafka(trial, count):
    """Kafka's consumer comes first, so that the topic has offsets from its beginning."""
    send(trial, ["first"])
    kafka_loads.drain(trial, 1, "mqtt")
    publish(trial, count)
    kafka_loads.drain(trial, count, "mqtt")
