"""A healthy cluster under load of Pulsar, Kafka, MQTT, AMQP and RocketMQ shows no finding.

    build/venv/bin/python -m tests.interop.health_drill [--seconds 600] [--batch 4]

Three brokers, bookies and metadata servers run on this machine. Each protocol has a producer and a consumer at
different brokers, and `geminga status` asks the brokers in turn. The drill fails on any finding, and if a consumer
does not get each message.

The servers share this machine, so it must be healthy too. TMPDIR must be on a disk with 15 % free. Each producer sends
at most 20 batches a second; with larger batches than the default, a broker can pass 1,000 messages a second, and then
has the note brokerBusy if the processors are busy.
"""

import argparse
import itertools
import sys
import tempfile
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from confluent_kafka import Consumer

from tests.interop.support.ailments import status, wait_enlisted
from tests.interop.support.all_listeners import RunningListeners
from tests.interop.support.kafka_servers import QUICK
from tests.interop.support.protocol_clients import (PATIENCE_S, POLL_S, AmqpClient, KafkaClient, Message, MqttClient,
                                                    PulsarClient, RocketMqClient)
from tests.interop.support.servers import free_ports, wait_until
from tests.interop.support.tiers import Tiers

PAUSE_S = 0.05


class KafkaMember(KafkaClient):
    """Joins its group, and commits."""

    def _subscribe(self, subscription):
        settings = self._settings() | {"group.id": subscription, "auto.offset.reset": "earliest"}
        self.consumer = self.enter_context(closing(Consumer(settings)))
        self.consumer.subscribe([self.kafka_name])
        wait_until("the assignment", lambda: self._poll() or self.consumer.assignment())


class RocketMqMember(RocketMqClient):
    """Likewise."""

    def _poll(self):
        self.wire.heartbeat("member", {self.group: {self.name: "*"}}).ok()
        super()._poll()
        self.wire.commit(self.group, self.name, self.offset).ok()


CLIENTS = {"pulsar": PulsarClient, "kafka": KafkaMember, "mqtt": MqttClient, "amqp": AmqpClient,
           "rocketmq": RocketMqMember}


def listeners_add(broker):
    kafka, mqtt, amqp, rocketmq = free_ports(4)
    broker.keys |= dict(line.split("=") for line in QUICK) | {
        "kafkaListeners": f"PLAINTEXT://127.0.0.1:{kafka}", "mqttListeners": f"mqtt://127.0.0.1:{mqtt}",
        "amqpListeners": f"amqp://127.0.0.1:{amqp}", "rocketmqListeners": f"rocketmq://127.0.0.1:{rocketmq}"}
    ports = RunningListeners(broker.keys["brokerServicePort"], broker.keys["webServicePort"], kafka, mqtt, amqp)
    ports.rocketmq_ports = {"public/default": rocketmq}
    return ports


def load(name, source, target, batch, started, ended):
    """Returns the number of messages."""
    topic, numbers = f"public/default/{name}", itertools.count()
    with CLIENTS[name](source, topic) as producer, CLIENTS[name](target, topic) as consumer:
        consumer.subscribe()
        started.wait(PATIENCE_S)
        while not ended.wait(PAUSE_S):
            payloads = [str(next(numbers)).encode().ljust(1000) for _ in range(batch)]
            producer.send(*map(Message, payloads))
            for payload in payloads:
                got = consumer.receive()
                assert got and got.payload == payload, f"{name} has not delivered message {int(payload)}"
    return next(numbers)


def watch(tiers, seconds, loads):
    seen, calls, deadline = Counter(), 0, time.monotonic() + seconds
    while time.monotonic() < deadline and not any(one.done() for one in loads):
        state = status(tiers.brokers[calls % 3].http)
        seen.update(f"{found['kind']}: {found['text']}" for found in state["problems"] + state["notes"])
        calls += 1
        time.sleep(10 * POLL_S)
    return seen, calls


def drill(tiers, seconds, batch):
    servers = [listeners_add(broker) for broker in tiers.brokers]
    tiers.start()
    wait_enlisted(tiers)
    servers[0].open_topic("public/default/amqp")
    servers[0].ask("PUT", "persistent/public/default/kafka/partitions", 1)
    with RocketMqClient(servers[0], "public/default/rocketmq") as client:
        client.wire.create("rocketmq").ok()
    started, ended = threading.Barrier(len(CLIENTS) + 1), threading.Event()
    with ThreadPoolExecutor(len(CLIENTS)) as pool:
        loads = {name: pool.submit(load, name, servers[at % 3], servers[(at + 1) % 3], batch, started, ended)
                 for at, name in enumerate(CLIENTS)}
        try:
            started.wait(PATIENCE_S)
            seen, calls = watch(tiers, seconds, loads.values())
        finally:
            ended.set()
            counts = {name: one.result() for name, one in loads.items()}
    print(f"{calls} calls of status, {seen.total()} findings; messages: {counts}")
    for text, count in seen.items():
        print(f"{count} times {text}")
    return not seen and all(counts.values())


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=600)
    parser.add_argument("--batch", type=int, default=4)
    flags = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, closing(Tiers(folder, metas=3, bookies=3, brokers=3)) as tiers:
        return 0 if drill(tiers, flags.seconds, flags.batch) else 1


if __name__ == "__main__":
    sys.exit(main())
