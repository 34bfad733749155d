"""Deletions with a condition, as `geminga apply --prune` makes them, and the requests that race them.

Each test repeats its race with several distances between the requests, and accepts either winner.
"""

import contextlib
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import pulsar

from tests.interop.support.amqp_servers import AmqpStandalone
from tests.interop.support.amqp_wire import Closed
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.listener_servers import ONE_COPY
from tests.interop.support.mqtt_admin import GUARDED, Operator
from tests.interop.support.rocketmq_servers import RocketStandalone
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

SPACE = "persistent/public/default"
ROUTE = 105
KEEPS_ALL = ("defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")


def race(first, second, distance_s=0):
    """Returns both results."""
    with ThreadPoolExecutor(1) as pool:
        begun = pool.submit(first)
        time.sleep(distance_s)
        later = second()
        return begun.result(), later


class Races(unittest.TestCase):
    def client(self, server):
        client = pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.shutdown)
        return client

    def test_a_pulsar_message_outlives_the_queue_that_was_found_empty(self):
        server = self.enterContext(AmqpStandalone(KEEPS_ALL))
        client, operator = self.client(server), Operator(server.http_port)
        connection = self.enterContext(server.connect())
        for i in range(24):
            name, channel = f"q{i}", connection.channel()
            channel.declare(name, {"x-queue-type": "stream"} if i % 2 else None, durable=True)
            producer = client.create_producer(f"amqp.{name}")
            channel.send("queue.delete", queue=name, if_empty=True, if_unused=True)
            time.sleep(i // 2 * 0.0002)
            producer.send(b"late")
            with contextlib.suppress(pulsar.AlreadyClosed):
                producer.close()
            with contextlib.suppress(Closed):  # the queue is not empty
                channel.expect("queue.delete-ok")
            with self.subTest(name):
                reader = client.create_reader(f"amqp.{name}", pulsar.MessageId.earliest)
                self.assertTrue(reader.has_message_available())
                self.assertEqual(reader.read_next(START_TIMEOUT_S * 1000).data(), b"late")

        channel = connection.channel()
        channel.declare("used", durable=True)
        producer = client.create_producer("amqp.used")
        producer.send(b"early")
        producer.close()
        channel.call("queue.purge", queue="used")
        channel.call("queue.delete", queue="used", if_empty=True)
        self.assertEqual(operator.request("GET", f"v2/{SPACE}/amqp.used/stats")[0], 404)

    def test_a_topic_stays_if_its_first_delayed_message_is_acknowledged(self):
        server = self.enterContext(RocketStandalone(["allowAutoTopicCreation=false"]))
        operator, wire = Operator(server.http_port), self.enterContext(Wire(server.rocketmq_port))
        races = []
        for i in range(6):
            path = f"{SPACE}/t{i}"
            operator.pulsar("PUT", path)
            for group in ("__compaction", *range(40)):  # A compacted topic is kept, one cursor after the other.
                operator.pulsar("PUT", f"{path}/subscription/{group}")
            wire.ask(ROUTE, {"topic": f"t{i}"}).ok()
            races.append(race(lambda path=path: operator.request("DELETE", f"v2/{path}/ifEmpty")[0],
                              lambda i=i: wire.start_send(f"t{i}", b"x", TIMER_DELAY_SEC=3600), i * 0.0005))
        for i, (status, opaque) in enumerate(races):
            with self.subTest(i):
                self.assertIn((status, wire.answer(opaque).code == 0), [(204, False), (412, True)])

        # A refused deletion leaves no record that would bar delayed messages or another deletion.
        operator.pulsar("PUT", f"{SPACE}/full")
        producer = self.client(server).create_producer("full")
        producer.send(b"x")
        producer.close()
        for _ in range(2):
            self.assertIn("has messages", operator.request("DELETE", f"v2/{SPACE}/full/ifEmpty")[1])
        wire.send("full", b"x", TIMER_DELAY_SEC=3600).ok()

    def test_a_half_message_does_not_need_its_topic(self):
        server = self.enterContext(RocketStandalone(KEEPS_ALL))
        client, operator = self.client(server), Operator(server.http_port)
        operator.pulsar("PUT", f"{SPACE}/t")
        producer = client.create_producer("__half.shop.t")
        producer.send(b"x", properties={"half.id": "a"})
        self.assertEqual(operator.request("DELETE", f"v2/{SPACE}/t")[0], 204)
        producer.send(b"", properties={"half.id": "a", "half.end": "commit"})
        reader = client.create_reader("t", pulsar.MessageId.earliest)
        self.assertEqual(reader.read_next(START_TIMEOUT_S * 1000).data(), b"x")

    def test_of_two_superusers_that_are_removed_at_once_one_stays(self):
        cluster, ports = self.enterContext(Cluster(1)), []
        stored_only = [line for line in GUARDED if not line.startswith("superUserRoles")]
        for config in GUARDED, stored_only, stored_only:
            broker = Broker(cluster, Address(), (*ONE_COPY, "numIOThreads=1", *config))
            self.addCleanup(broker.close)
            broker.start()
            ports.append(broker.address.http_port)
        admin = Operator(ports[0])
        for i, (method, body) in enumerate([("DELETE", None), ("PUT", {"superuser": False})] * 4):
            names = f"ann{i}", f"bob{i}"
            actors = [Operator(port, role=name) for port, name in zip(ports[1:], names)]
            admin.pulsar("POST", "users", [{"name": name, "superuser": True} for name in names])
            for actor in actors:
                wait_until("the user is known", lambda actor=actor: actor.request("GET", "v2/users")[0] == 200)
            targets = names if i % 4 < 2 else names[::-1]
            answers = race(*(lambda actor=actor, name=name: actor.request(method, f"v2/users/{name}", body)[0]
                             for actor, name in zip(actors, targets)))
            with self.subTest(method, targets=targets):
                self.assertEqual(answers.count(200), 1, answers)
            admin.pulsar("POST", "users", [{"name": name, "superuser": False} for name in names])


if __name__ == "__main__":
    unittest.main()
