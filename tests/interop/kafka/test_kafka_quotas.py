"""Client quotas, with requests that are made by hand and with librdkafka."""

import io
import struct
import unittest
import urllib.request
import uuid

from confluent_kafka import Consumer, Producer, TopicPartition

from tests.interop.amqp.test_amqp_access import ADMIN, SECRET, inline, token
from tests.interop.kafka.test_kafka_connections import Wire, framed
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

PRODUCE, DESCRIBE_QUOTAS, ALTER_QUOTAS = 0, 48, 49
EXACT, DEFAULT, ANY = range(3)
CLUSTER_AUTHORIZATION_FAILED, INVALID_REQUEST = 31, 42
USER, CLIENT, WRITES, READS = "user", "client-id", "producer_byte_rate", "consumer_byte_rate"


def text(value):
    return b"\xff\xff" if value is None else struct.pack(">h", len(value)) + value.encode()


def array(items):
    return struct.pack(">i", len(items)) + b"".join(items)


class Answer(io.BytesIO):
    def take(self, form):
        return struct.unpack(f">{form}", self.read(struct.calcsize(form)))[0]

    def text(self):
        return None if (size := self.take("h")) < 0 else self.read(size).decode()

    def pairs(self, value):
        return {self.text(): value() for _ in range(self.take("i"))}


class Server(KafkaStandalone):
    def command(self):
        return [*super().command(), "--loops=2"]


class QuotasCase(unittest.TestCase):
    role = None

    def ask(self, key, version, body, client=None):
        frame = framed(struct.pack(">hhi", key, version, 1) + text(client) + body)
        wire = Wire(self, self.server.kafka_port)
        if self.role:
            wire.log_in(self.role, token({"sub": self.role}))
        return Answer(wire.ask(frame)[4:])

    def alter(self, entity, values, validates=False):
        entry = array([text(kind) + text(name) for kind, name in entity.items()]) + array(
            [text(key) + struct.pack(">d?", value or 0, value is None) for key, value in values.items()])
        answer = self.ask(ALTER_QUOTAS, 0, array([entry]) + bytes([validates]))
        answer.seek(8)
        return answer.take("h")

    def describe(self, *components, strict=False):
        answer = self.ask(DESCRIBE_QUOTAS, 0, array([text(kind) + bytes([how]) + text(name)
                                                     for kind, how, name in components]) + bytes([strict]))
        self.assertEqual((answer.take("i"), answer.take("h"), answer.text()), (0, 0, None))
        return [(answer.pairs(answer.text), answer.pairs(lambda: answer.take("d"))) for _ in range(answer.take("i"))]

    def pause_ms(self, size, client):
        """Sends a Produce of this size without topics, on a new connection."""
        answer = self.ask(PRODUCE, 3, text(None) + struct.pack(">hi", 1, 1000) + array([]) + bytes(size), client)
        answer.seek(4)
        return answer.take("i")


class RightsTest(QuotasCase):
    role = "app"

    def test_a_client_with_grants_cannot_see_or_lift_its_quota(self):
        self.server = self.enterContext(KafkaStandalone([
            "authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin",
            "authenticationProviders=AuthenticationProviderToken", f"tokenSecretKey={inline(SECRET)}"]))
        urllib.request.urlopen(urllib.request.Request(
            f"{self.server.http}/admin/v2/namespaces/public/default/permissions/app", b'["produce", "consume"]',
            {"Content-Type": "application/json", "Authorization": f"Bearer {ADMIN}"}), timeout=START_TIMEOUT_S).close()
        self.assertEqual(self.alter({USER: "app"}, {WRITES: None}), CLUSTER_AUTHORIZATION_FAILED)
        self.assertEqual(self.ask(DESCRIBE_QUOTAS, 0, array([]) + b"\0").read(6)[5], CLUSTER_AUTHORIZATION_FAILED)


class QuotasTest(QuotasCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server(["numIOThreads=2"]))

    def setUp(self):
        self.client = uuid.uuid4().hex

    def tearDown(self):
        for entity, values in self.describe():
            self.alter(entity, dict.fromkeys(values))

    def test_filters_find_their_entities(self):
        entities = [{USER: "ann"}, {USER: None}, {USER: "ann", CLIENT: "*"}, {CLIENT: None}]
        for rate, entity in enumerate(entities, 10 ** 9):
            self.assertEqual(self.alter(entity, {WRITES: rate}), 0)
        for components, strict, found in (([], False, [0, 1, 2, 3]), ([], True, []),
                                          ([(USER, ANY, None)], True, [0, 1]),
                                          ([(USER, EXACT, "ann")], False, [0, 2]), ([("ip", ANY, None)], False, []),
                                          ([(CLIENT, DEFAULT, None)], False, [3])):
            self.assertCountEqual(self.describe(*components, strict=strict),
                                  [(entities[i], {WRITES: 10 ** 9 + i}) for i in found])

    def test_what_would_not_act_is_refused(self):
        for entity, values in (({"ip": None}, {"connection_creation_rate": 1}),
                               ({USER: "a"}, {"request_percentage": 1}),
                               ({}, {WRITES: 1}), ({USER: "a\n=b"}, {WRITES: 1}), ({USER: ""}, {WRITES: 1}),
                               *(({USER: "a"}, {READS: rate}) for rate in (0, -1, 1.5, float("nan"), 1e30))):
            self.assertEqual(self.alter(entity, values), INVALID_REQUEST, (entity, values))
        self.assertEqual(self.alter({USER: "a"}, {WRITES: 1}, validates=True), 0)
        self.assertEqual(self.describe(), [])

    def test_the_most_specific_entity_decides(self):
        kinds = [(user, client) for user in ("ANONYMOUS", None, ...) for client in (self.client, None, ...)][:-1]
        entities = [{kind: name for kind, name in zip((USER, CLIENT), names, strict=True) if name is not ...}
                    for names in kinds]
        for entity in reversed(entities):  # Each has the opposite effect of the one before.
            limits = entities.index(entity) % 2
            self.alter(entity, {WRITES: 1000 if limits else 10 ** 15})
            self.assertEqual(self.pause_ms(100_000, self.client) > 50_000, limits, entity)

    def test_all_loops_share_a_quota_and_other_clients_do_not(self):
        self.alter({CLIENT: None}, {WRITES: 1000})
        self.assertGreater(self.pause_ms(250_000, self.client), 0)
        wait_until("every connection pauses", lambda: all(self.pause_ms(0, self.client) > 100_000 for _ in range(12)))
        self.assertEqual(self.pause_ms(0, "other"), 0)
        self.alter({CLIENT: None}, {WRITES: None})
        self.assertEqual(self.pause_ms(250_000, self.client), 0)

    def test_real_clients_are_throttled_and_lose_nothing(self):
        pauses = []
        settings = {"bootstrap.servers": self.server.bootstrap, "client.id": self.client, "throttle_cb": pauses.append}
        # A producer is told only what is left of its pause after the write, so the pause has to outlast any write.
        self.alter({CLIENT: self.client}, {WRITES: 1000, READS: 200_000})
        producer = Producer(settings)
        producer.produce(self.client, bytes(240_000), partition=0)
        self.assertEqual(producer.flush(START_TIMEOUT_S), 0)
        wait_until("the producer is told", lambda: producer.poll(0) >= 0 and pauses)
        pauses = []
        consumer = Consumer(settings | {"group.id": self.client, "throttle_cb": pauses.append})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition(self.client, 0, 0)])
        self.assertEqual(len(wait_until("the record comes", lambda: consumer.poll(0.1)).value()), 240_000)
        wait_until("the consumer is told", lambda: consumer.poll(0.1) or pauses)


if __name__ == "__main__":
    unittest.main()
