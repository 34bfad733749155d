"""All protocols take the same credentials, and none hashes a password on an event loop."""

import base64
import contextlib
import http.client
import select
import subprocess
import unittest

import confluent_kafka
import pulsar

from tests.interop.listeners.test_pulsar_access import token
from tests.interop.support import teams
from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.protocol_clients import CLIENTS, PATIENCE_S, Message, Refused

ROOT, TOPIC = token({"sub": "root"}), "public/default/logins"


def basic(user, password):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


class OneLogin(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        users = b"root:" + subprocess.check_output(["openssl", "passwd", "-apr1", "se:cret"])
        users += b"costly:$2y$12$" + b"." * 53
        config = [*teams.TOKENS, "authenticationProviders=AuthenticationProviderToken,AuthenticationProviderBasic",
                  f"basicAuthConf=data:;base64,{base64.b64encode(users).decode()}"]
        cls.server = cls.enterClassContext(AllListeners(config, token=ROOT))
        cls.server.open_topic(TOPIC)

    def status_of(self, user, password):
        return teams.request(self.server.http_port, "GET", "/admin/v2/tenants", headers=basic(user, password))[0]

    def pulsar_send(self, password):
        client = pulsar.Client(self.server.url, pulsar.AuthenticationBasic("root", password), PATIENCE_S,
                               logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        with contextlib.closing(client):
            client.create_producer(TOPIC).send(b"a")

    def kafka_send(self, password):
        with CLIENTS["kafka"](self.server, TOPIC, ROOT, **{"sasl.username": "root", "sasl.password": password}) as to:
            to.send(Message(b"a"))

    def test_a_token_may_have_its_prefix(self):
        for name in CLIENTS.keys() - {"kafka"}:
            with self.subTest(name), CLIENTS[name](self.server, TOPIC, f"token:{ROOT}") as client:
                client.send(Message(b"a"))

    def test_a_password_is_a_token_or_that_of_a_user(self):
        for password in ("se:cret", ROOT, f"token:{ROOT}"):
            self.pulsar_send(password)
            self.kafka_send(password)
            self.assertEqual(self.status_of("root", password), 200)
        self.assertRaises((Refused, confluent_kafka.KafkaException), self.kafka_send, "wrong")
        self.assertEqual(self.status_of("root", "wrong"), 401)

    def test_requests_are_served_while_wrong_passwords_wait(self):
        storm = [http.client.HTTPConnection("127.0.0.1", self.server.http_port, PATIENCE_S) for _ in range(100)]
        for number, peer in enumerate(storm):
            self.addCleanup(peer.close)
            peer.request("GET", "/admin/v2/tenants", headers=basic("costly", number))
        self.assertEqual(self.status_of("anybody", ROOT), 200)
        self.assertLess(len(select.select([peer.sock for peer in storm], [], [], 0)[0]), len(storm) // 2)
