"""Two peaks under clients of all four protocols, with the default settings of the load manager and of the clients."""

import itertools
import time
import unittest

import confluent_kafka
import pika
import pulsar
from paho.mqtt import client as paho

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.listener_servers import ONE_COPY
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, wait_until

BROKERS = 6
PARTITIONS = 24
QUEUES = 8
DEVICES = 8
SPREAD_S = 120  # twice what the manual promises, since the machine may be busy


class Clients:
    """They connect to the first broker, and count what was not confirmed."""

    def __init__(self, broker, ports, cleanup):
        kafka_port, mqtt_port, amqp_port = ports
        self.failures, self.answers, self.sent, self.receipts = [], [], 0, []
        self.kafka = confluent_kafka.Producer({"bootstrap.servers": f"127.0.0.1:{kafka_port}", "log_level": 0})
        client = pulsar.Client(broker.address.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        cleanup(client.close)
        self.pulsar = client.create_producer("pulsar")
        connection = pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", amqp_port))
        cleanup(connection.close)
        self.channel = connection.channel()
        self.channel.confirm_delivery()
        for number in range(QUEUES):
            self.channel.queue_declare(f"q{number}", durable=True)
        self.devices = [paho.Client(paho.CallbackAPIVersion.VERSION2, f"d{number}") for number in range(DEVICES)]
        for device in self.devices:
            device.on_disconnect = lambda *_: self.failures.append("a device was disconnected")
            device.connect("127.0.0.1", mqtt_port)
            device.loop_start()
            cleanup(device.loop_stop)
        wait_until("all are connected", lambda: all(one.is_connected() for one in self.devices), START_TIMEOUT_S)
        self.turns = itertools.count()

    def answered(self, failure):
        self.answers.append(failure)
        if failure is not None:
            self.failures.append(failure)

    def pulsar_answered(self, result, _):
        self.answered(None if result == pulsar.Result.Ok else result)

    def send(self):
        turn = next(self.turns)
        for partition in range(PARTITIONS):
            self.kafka.produce("kafka", b"m", partition=partition, on_delivery=lambda error, _: self.answered(error))
        for _ in range(8):
            self.pulsar.send_async(b"m", self.pulsar_answered)
        self.sent += PARTITIONS + 8
        self.kafka.poll(0)
        self.channel.basic_publish("", f"q{turn % QUEUES}", b"m", mandatory=True)
        self.receipts.append(self.devices[turn % DEVICES].publish("news", b"m", qos=1))
        time.sleep(0.1)

    def are_answered(self):
        self.kafka.poll(0)
        return len(self.answers) == self.sent and all(receipt.is_published() for receipt in self.receipts)


class Scaling(unittest.TestCase):
    def setUp(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.close)
        self.brokers = []
        ports = [free_ports(3) for _ in range(BROKERS)]
        for kafka, mqtt, amqp in ports:
            lines = [*ONE_COPY, "numIOThreads=1", f"kafkaListeners=PLAINTEXT://127.0.0.1:{kafka}",
                     f"mqttListeners=mqtt://127.0.0.1:{mqtt}", f"amqpListeners=amqp://127.0.0.1:{amqp}"]
            self.brokers.append(Broker(cluster, Address(), lines, balances=True))
            self.addCleanup(self.brokers[-1].close)
        for broker in self.brokers[:3]:
            broker.start()
        self.ask = self.brokers[0].address.ask
        self.ask("PUT", "persistent/public/default/kafka/partitions", PARTITIONS)
        self.ask("PUT", "persistent/public/default/pulsar/partitions", 8)
        self.clients = Clients(self.brokers[0], ports[0], self.addCleanup)

    def send_for(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.clients.send()

    def work(self):
        """What each broker has measured in the last ten seconds."""
        reports = self.ask("GET", "brokers/load-report")["brokers"].values()
        return sorted(sum(stats["gemingaWork"] for stats in report["lastStats"].values()) for report in reports)

    def grow(self, first, count):
        for broker in self.brokers[first:count]:
            self.send_for(2)
            broker.start()
        end = time.monotonic() + SPREAD_S
        while True:
            self.send_for(2)
            work = self.work()
            mean = sum(work) / count
            if len(work) == count and work[0] > 0.4 * mean and work[-1] <= 1.5 * mean:
                return
            self.assertLess(time.monotonic(), end, f"the brokers have {work}")

    def test_load_follows_two_peaks_and_no_send_fails(self):
        self.send_for(10)
        self.grow(3, 5)
        for broker in self.brokers[2:5]:
            self.assertEqual(broker.end(), 0)
            self.send_for(1)
        self.grow(2, 6)
        wait_until("all sends are answered", self.clients.are_answered, START_TIMEOUT_S)
        self.assertEqual(self.clients.failures, [])
        self.assertGreater(self.ask("GET", "namespaces/public/default/bundles")["numBundles"], 4)


if __name__ == "__main__":
    unittest.main()
