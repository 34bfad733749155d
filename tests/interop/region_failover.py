#!/usr/bin/env python3
"""A standby namespace under producers and consumers of Pulsar, Kafka, MQTT and AMQP, with their default settings:
the active region is killed, the other one is promoted, the first one returns, and the namespace is switched back.

    GEMINGA=build/geminga build/venv/bin/python -m tests.interop.region_failover [SECONDS OF EACH PHASE]

It fails unless
- the standby refuses each producer, and `region status` names what an outage between the regions would cost;
- after the promotion the consumers miss no message that had arrived, and get only recent ones again;
- all other confirmed messages are in TOPIC-unsent, and none of them enters its topic;
- the switch back loses and repeats nothing, and pauses the producers for less than 5 s;
- both regions then have the same records at the same offsets, and the same retained messages;
- with phases of 5 s or more, a switch away and back leaves the retained messages as they are.
"""

import contextlib
import json
import signal
import subprocess
import sys
import threading
import time

import confluent_kafka
import paho.mqtt.client as paho
import pika
import pulsar

from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import free_ports, program, wait_until

SPACE = "public/default"
QUIET = pulsar.ConsoleLogger(pulsar.LoggerLevel.Error)  # With a logger of Python, shutdown() can hang.
AGAIN_S, PAUSE_S, POLL_S, SEND_S, PATIENCE_S = 5, 5, 0.05, 0.02, 30
# Kafka's consumers commit every 5 s by default, which comes on top of the time in which the commit travels.
COMMIT_S = {"kafka": 5}
SHORT_SESSION_S, DEFAULT_SESSION_S = 6, 45


class Pulsar:
    topic = "events"

    def __init__(self, region, stack):
        self.client = pulsar.Client(region.url, logger=QUIET)
        stack.callback(self.client.shutdown)
        self.stack, self.producer = stack, None

    def send(self, number):
        self.producer = self.producer or self.client.create_producer(self.topic, send_timeout_millis=1000)
        self.producer.send(b"%d" % number)

    def subscribe(self):
        self.consumer = self.client.subscribe(self.topic, "app", initial_position=pulsar.InitialPosition.Earliest,
                                              replicate_subscription_state_enabled=True)

    def poll(self, take):
        with contextlib.suppress(pulsar.Timeout):
            message = self.consumer.receive(int(POLL_S * 1000))
            take(message.data())
            self.consumer.acknowledge(message)

    def leave(self):
        self.consumer.close()


class Kafka:
    topic = "records"
    hurries = False  # A short run does not wait 5 s for a commit, nor 45 s until a dead member has left its group.

    def __init__(self, region, stack):
        self.settings = {"bootstrap.servers": f"127.0.0.1:{region.kafka_port}", "log_level": 0}
        self.stack, self.producer = stack, None

    def send(self, number):
        if self.producer is None:
            self.producer = confluent_kafka.Producer(self.settings | {"message.timeout.ms": 2000})
        errors = []
        self.producer.produce(self.topic, b"%d" % number, b"key%d" % (number % 7),
                              on_delivery=lambda error, _: errors.append(error))
        self.producer.flush()
        if errors[0] is not None:
            raise confluent_kafka.KafkaException(errors[0])

    def subscribe(self):
        """The group begins at the latest offset unless its commit has arrived."""
        hurry = {"auto.commit.interval.ms": 200, "session.timeout.ms": SHORT_SESSION_S * 1000}
        self.consumer = confluent_kafka.Consumer(self.settings | {"group.id": "app"} | (hurry if self.hurries else {}))
        self.consumer.subscribe([self.topic])

    def poll(self, take):
        if (record := self.consumer.poll(POLL_S)) is not None and record.error() is None:
            take(record.value())

    def leave(self):
        self.consumer.close()


class Mqtt:
    topic = "mqtt"

    def __init__(self, region, stack):
        self.port, self.stack, self.producer = region.mqtt_ports[SPACE], stack, None

    def connect(self, name):
        client = paho.Client(paho.CallbackAPIVersion.VERSION2, name, clean_session=not name)
        client.connect("127.0.0.1", self.port)
        self.stack.callback(client._reset_sockets)
        return client

    def send(self, number):
        self.producer = self.producer or self.connect("")
        sent = self.producer.publish(f"meters/{number % 7}", b"%d" % number, qos=1, retain=True)
        deadline = time.monotonic() + 2
        while not sent.is_published():
            if self.producer.loop(POLL_S) or time.monotonic() > deadline:
                raise ConnectionError("no PUBACK")

    def subscribe(self):
        """Only a new session subscribes."""
        self.consumer = self.connect("app")
        self.consumer.on_connect = lambda own, _, flags, *__: flags.session_present or own.subscribe("meters/#", 1)

    def poll(self, take):
        self.consumer.on_message = lambda _, __, message: message.retain or take(message.payload)
        if self.consumer.loop(POLL_S):
            raise ConnectionError("the connection has ended")

    def leave(self):
        self.consumer.loop_write()
        self.consumer.disconnect()


class Amqp:
    topic = "amqp.jobs"

    def __init__(self, region, stack):
        self.connection = pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", region.amqp_port))
        stack.callback(self.leave)
        self.channel = self.connection.channel()
        self.channel.confirm_delivery()

    def send(self, number):
        self.channel.basic_publish("", "jobs", b"%d" % number, pika.BasicProperties(delivery_mode=2), mandatory=True)

    def subscribe(self):
        self.deliveries = self.channel.consume("jobs", inactivity_timeout=POLL_S)

    def poll(self, take):
        method, _, body = next(self.deliveries)
        if method:
            take(body)
            self.channel.basic_ack(method.delivery_tag)

    def leave(self):
        with contextlib.suppress(*FAILURES):
            self.connection.close()


FAILURES = (OSError, RuntimeError, StopIteration, pulsar.PulsarException, confluent_kafka.KafkaException,
            pika.exceptions.AMQPError)


class Worker(threading.Thread):
    """Calls `work` with a client until it is stopped or the client fails, as an application that then exits."""

    def __init__(self, kind, region, work):
        super().__init__(daemon=True)
        self.kind, self.region, self.work, self.ends, self.failure = kind, region, work, False, None
        self.start()

    def run(self):
        with contextlib.ExitStack() as stack:
            try:
                self.work(self, self.kind(self.region, stack))
            except FAILURES as error:
                self.failure = error


class Flow:
    """The messages of one protocol: their numbers, with the time of the receipt and of each delivery."""

    def __init__(self, kind):
        self.kind, self.name, self.count = kind, kind.__name__.lower(), 0
        self.confirmed, self.delivered = {}, {}

    def produce(self, region):
        def work(worker, client):
            while not worker.ends:
                self.count += 1
                client.send(number := self.count)
                self.confirmed[number] = time.monotonic()
                time.sleep(SEND_S)

        self.producer = Worker(self.kind, region, work)

    def consume(self, region):
        def take(payload):
            if not worker_is_lost.is_set():
                self.delivered.setdefault(int(payload), []).append(time.monotonic())

        def work(worker, client):
            client.subscribe()
            while not worker.ends:
                client.poll(take)
            if not worker_is_lost.is_set():
                client.leave()

        worker_is_lost = self.consumer_is_lost = threading.Event()
        self.consumer = Worker(self.kind, region, work)

    def await_delivery(self, numbers, what):
        deadline = time.monotonic() + PATIENCE_S
        while missing := set(numbers) - set(self.delivered):
            assert time.monotonic() < deadline, \
                f"{self.name} misses {what}: {sorted(missing)}; {self.consumer.failure!r}"
            time.sleep(POLL_S)


def stop(workers):
    for worker in workers:
        worker.ends = True
    for worker in workers:
        worker.join(PATIENCE_S)


def region_command(region, *words):
    done = subprocess.run([program(), "region", *words, "--json", "--url", region.http], capture_output=True, text=True,
                          timeout=2 * PATIENCE_S, check=False)
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


def numbers_in(region, topic):
    """Of a topic that keeps all its messages. A reader skips what is hidden, so its end is a time-out."""
    client = pulsar.Client(region.url, logger=QUIET)
    reader, numbers = client.create_reader(topic, pulsar.MessageId.earliest), set()
    with contextlib.suppress(pulsar.Timeout):
        while True:
            numbers.add(int(reader.read_next(300).data()))
    client.shutdown()
    return numbers


def records_in(region):
    consumer = confluent_kafka.Consumer({"bootstrap.servers": f"127.0.0.1:{region.kafka_port}", "group.id": "audit",
                                         "enable.auto.commit": False, "enable.partition.eof": True, "log_level": 0})
    consumer.assign([confluent_kafka.TopicPartition(Kafka.topic, 0, confluent_kafka.OFFSET_BEGINNING)])
    records = []
    while (record := consumer.poll(PATIENCE_S)).error() is None:
        records.append((record.offset(), record.key(), record.value()))
    consumer.close()
    return records


def retained_in(region):
    """A standby refuses the connections of devices, so the admin API is asked."""
    rows = region.ask("GET", f"/admin/v3/mqtt/{SPACE}/retained")["retained"]
    return {row["topic"]: row["publishTimestamp"] for row in rows}


def prepare(east, west):
    introduce([east, west])
    replicate([east, west])
    for region in (east, west):
        region.ask("POST", f"namespaces/{SPACE}/retention", {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1})
    region_command(east, "standby", SPACE, "--active", "east")
    with contextlib.ExitStack() as stack:
        Amqp(east, stack).channel.queue_declare("jobs", durable=True)
        Kafka(east, stack).send(0)
    return [Flow(kind) for kind in (Pulsar, Kafka, Mqtt, Amqp)]


def refusals_check(standby, flows):
    for flow in flows:
        worker = Worker(flow.kind, standby, lambda _, client: client.send(-1))
        worker.join(PATIENCE_S)
        assert worker.failure, f"{flow.name}: the standby has not refused its producer"
        print(f"{flow.name} on standby: {worker.failure!r}")


def lose(east, west, flows, seconds):
    """Returns the numbers of each flow that have arrived in west. East has had no link to it for a moment."""
    for flow in flows:
        flow.consume(east)
        flow.produce(east)
    wait_until("all consumers get messages", lambda: all(flow.delivered for flow in flows))
    wait_until("Kafka's group has committed", lambda: "kafka.app" in west.ask(
        "GET", f"persistent/{SPACE}/{Kafka.topic}/subscriptions"))
    # A new queue's replicator waits for the queue's copy, and skips what is consumed meanwhile.
    wait_until("the queue is replicated", lambda: east.ask(
        "GET", f"persistent/{SPACE}/{Amqp.topic}/stats")["replication"]["west"]["connected"])
    refusals_check(west, flows)
    time.sleep(seconds)
    closed = free_ports(1)[0]
    east.ask("POST", "clusters/west", west.addresses() | {"brokerServiceUrl": f"pulsar://127.0.0.1:{closed}"})
    time.sleep(0.5)
    status = region_command(east, "status")
    east.end(signal.SIGKILL)
    for flow in flows:
        flow.consumer_is_lost.set()
        flow.producer.ends = flow.consumer.ends = True
    arrived = {flow.name: numbers_in(west, flow.kind.topic) for flow in flows}
    stop([flow.producer for flow in flows])
    named = next(space for space in status["namespaces"] if space["name"] == SPACE)
    assert named["loss"]["messages"] > 0, f"region status names no loss: {status}"
    return arrived


def go_on(west, flows, arrived, seconds):
    lost_at = {flow.name: flow.confirmed[max(arrived[flow.name] & set(flow.confirmed))] for flow in flows}
    first = {flow.name: min(flow.delivered) for flow in flows}
    region_command(west, "promote", SPACE)
    counts = {flow.name: flow.count for flow in flows}
    for flow in flows:
        flow.consume(west)
        flow.produce(west)
    time.sleep(seconds)
    for flow in flows:
        flow.await_delivery({number for number in arrived[flow.name] if number >= first[flow.name]}, "what had arrived")
        flow.await_delivery([counts[flow.name] + 1], "the first message after the promotion")
        again = [number for number, times in flow.delivered.items() if len(times) > 1]
        age_s = max((lost_at[flow.name] - flow.delivered[number][0] for number in again), default=0)
        print(f"{flow.name}: {len(again)} messages of the last {max(age_s, 0):.1f} s came again")
        assert age_s <= AGAIN_S + COMMIT_S.get(flow.name, 0), f"{flow.name} repeats too much"
    return counts


def switch_back(east, west, flows, counts, seconds):
    east.start()
    east.ask("POST", "clusters/west", west.addresses())
    wait_until("east follows", lambda: region_command(east, "standby", SPACE)["active"] == "west")
    session_s = SHORT_SESSION_S if Kafka.hurries else DEFAULT_SESSION_S
    time.sleep(max(seconds, session_s + 1))  # until Kafka's lost consumer has left its group in east
    stop([flow.consumer for flow in flows])
    before = {flow.name: {number: len(times) for number, times in flow.delivered.items()} for flow in flows}
    pause_ms = region_command(east, "switch", SPACE, "--to", "east")["pauseMs"]
    print(f"the switch stopped the producers for {pause_ms} ms")
    assert pause_ms < PAUSE_S * 1000
    stop([flow.producer for flow in flows])
    for flow in flows:
        flow.consume(east)
        flow.produce(east)
    time.sleep(seconds)
    stop([flow.producer for flow in flows])
    for flow in flows:
        assert not flow.producer.failure, f"{flow.name}: {flow.producer.failure!r}"
        flow.await_delivery([number for number in flow.confirmed if number > counts[flow.name]],
                            "messages of the switch")
        again = [number for number, times in flow.delivered.items() if len(times) > before[flow.name].get(number, 1)]
        assert not again, f"{flow.name} repeats {again} after the switch"
    stop([flow.consumer for flow in flows])


def compare(east, west, flows, arrived, counts):
    for flow in flows:
        unsent = {number for number in flow.confirmed if number <= counts[flow.name]} - arrived[flow.name]
        assert unsent, f"{flow.name}: the outage has kept nothing back"
        for region in (east, west):
            missing = unsent - numbers_in(region, f"{flow.kind.topic}-unsent")
            assert not missing, f"{flow.name}: {sorted(missing)} are not set aside in {region.name}"
            assert not unsent & numbers_in(region, flow.kind.topic), f"{flow.name}: unsent in {region.name}'s topic"
        print(f"{flow.name}: {len(flow.confirmed)} confirmed, {len(unsent)} of them in {flow.kind.topic}-unsent")
    assert records_in(east) == records_in(west), "the records or their offsets differ"
    retained = retained_in(east), retained_in(west)
    assert len(retained[0]) == 7 and retained[0] == retained[1], f"the retained messages differ: {retained}"


def retained_values_in(region):
    with contextlib.ExitStack() as stack:
        client, found = Mqtt(region, stack).connect(""), {}
        client.on_message = lambda _, __, message: found.update({message.topic: message.payload})
        client.subscribe("meters/#")
        wait_until("the retained messages come", lambda: not client.loop(POLL_S) and len(found) == 7)
    return found


def switch_again(east, west):
    """A publish that was under way at a switch must not return when its region is active again."""
    before = retained_values_in(east)
    for region in (west, east):
        region_command(east, "switch", SPACE, "--to", region.name)
        after = retained_values_in(region)
        assert after == before, f"the retained messages in {region.name} are {after}, and were {before}"


def main() -> int:
    seconds = float(sys.argv[1]) if len(sys.argv) > 1 else 12
    Kafka.hurries = seconds < AGAIN_S
    with AllListeners(name="east") as east, AllListeners(name="west") as west:
        flows = prepare(east, west)
        arrived = lose(east, west, flows, seconds)
        counts = go_on(west, flows, arrived, seconds)
        switch_back(east, west, flows, counts, seconds)
        compare(east, west, flows, arrived, counts)
        if not Kafka.hurries:
            switch_again(east, west)
    return 0


if __name__ == "__main__":
    sys.exit(main())
