"""A Deny of Read holds for dead letters that were moved, replicated or restored before authorization was on."""

import contextlib
import signal
import tempfile
import unittest
import urllib.parse
from pathlib import Path

import pulsar

from tests.interop.broker.test_geo_keepers import ask
from tests.interop.storage.test_copies import SWEEPS, geminga, offload, publish
from tests.interop.support import teams
from tests.interop.support.amqp_servers import AmqpStandalone
from tests.interop.support.region_pair import QUIET
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import wait_until

SPACE = "public/default"
TOPICS = f"persistent/{SPACE}"


def stored(server, topic):
    if f"persistent://{SPACE}/{topic}" not in server.ask("GET", TOPICS):
        return 0
    return server.ask("GET", f"{TOPICS}/{topic}/stats")["msgInCounter"]


def send(server, topic, *properties):
    with contextlib.closing(pulsar.Client(server.url, logger=QUIET)) as client:
        producer = client.create_producer(topic, batching_enabled=False)
        for one in properties:
            producer.send(b"x", one)


def acl_add(server, role, permission, name, **more):
    acl = {"permission": permission, "operation": "Read", "resourceType": "Topic", "name": name} | more
    (answer,) = ask(
        server, "POST", f"namespaces/{SPACE}/rules", [{"principal": f"User:{role}", "add": {"kafka": [acl]}}], "root"
    )
    assert "reason" not in answer, answer


def authorize(server):
    """The role `spy` may read all but the sources of the letters, `other` all but an unrelated topic."""
    server.end(signal.SIGTERM)
    with Path(server.folder.name, "broker.conf").open("a") as config:
        config.write("".join(f"\n{line}" for line in teams.TOKENS))
    server.start()
    for role in ("spy", "other", "clerk"):
        assert ask(server, "POST", f"namespaces/{SPACE}/permissions/{role}", ["consume"], "root") is None
    acl_add(server, "spy", "Deny", "secret")
    acl_add(server, "other", "Deny", "unrelated")


def verdict(server, role, topic):
    query = urllib.parse.urlencode({"role": role, "action": "consume", "resource": "topic", "name": topic})
    return ask(server, "GET", f"namespaces/{SPACE}/can?{query}", role="root")


def readers(server, topic):
    return [role for role in ("spy", "other", "clerk") if verdict(server, role, topic)["allowed"]]


class Regions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.east, cls.west = both = [cls.enterClassContext(AmqpStandalone(name=name)) for name in ("east", "west")]
        introduce(both)
        replicate(both)
        cls.letters_move(cls.east)
        made_up = [{"REAL_TOPIC": f"persistent://public/n{number}/t"} for number in range(200)]
        send(cls.east, "mixed", *made_up, {"REAL_TOPIC": f"persistent://{SPACE}/secret"})
        send(cls.east, "plain", {})
        for topic, count in (
            ("graves", 1),
            ("amqp.tombs", 1),
            ("amqp.parks-amqp-DLQ", 1),
            ("mixed", 201),
            ("plain", 1),
        ):
            wait_until(f"{topic} is replicated", lambda topic=topic, count=count: stored(cls.west, topic) >= count)
        cls.east.ask("DELETE", f"{TOPICS}/secret/properties?key=queue.deadLetterTopic")
        for region in both:
            authorize(region)

    @staticmethod
    def letters_move(server):
        server.ask("PUT", f"{TOPICS}/secret", {"queue.expired": "deadLetter", "queue.deadLetterTopic": "graves"})
        server.ask("PUT", f"{TOPICS}/secret/subscription/s")
        send(server, "secret", {"queue.expiresAt": "1"})
        with contextlib.closing(pulsar.Client(server.url, logger=QUIET)) as client:
            client.subscribe("secret", "s")
            wait_until("the letter is stored", lambda: stored(server, "graves"))
        with server.connect() as connection:
            connection.channel().declare("tombs")
            for queue, exchange in (("routes", ""), ("parks", "missing")):
                channel = connection.channel()
                channel.declare(
                    queue,
                    {
                        "x-pulsar-topic": "secret",
                        "x-dead-letter-exchange": exchange,
                        "x-dead-letter-routing-key": "tombs",
                    },
                )
                channel.consume(queue)
                channel.reject(channel.receive().tag, requeue=False)
            wait_until("both have died", lambda: stored(server, "amqp.tombs") and stored(server, "amqp.parks-amqp-DLQ"))

    def test_letters_that_were_moved_without_authorization_share_the_denials_of_their_source_alone(self):
        for topic in ("graves", "amqp.tombs", "amqp.parks-amqp-DLQ"):
            with self.subTest(topic):
                self.assertEqual(readers(self.east, topic), ["other", "clerk"])

    def test_a_replicated_letter_names_its_source(self):
        self.assertEqual(readers(self.west, "graves"), ["other", "clerk"])
        self.assertEqual(readers(self.west, "plain"), ["spy", "other", "clerk"])

    def test_any_denial_closes_replicated_letters_whose_origins_are_not_known(self):
        for topic in ("amqp.tombs", "amqp.parks-amqp-DLQ", "mixed"):
            with self.subTest(topic):
                self.assertEqual(readers(self.west, topic), ["clerk"])


class Restored(unittest.TestCase):
    def test_a_role_with_a_denial_needs_an_acl_that_names_a_restored_topic(self):
        store = self.enterContext(tempfile.TemporaryDirectory())
        config = [
            "managedLedgerOffloadDriver=filesystem",
            f"fileSystemURI=file://{store}",
            "managedLedgerOffloadAutoTriggerSizeThresholdBytes=0",
            "managedLedgerOffloadDeletionLagMs=0",
            *SWEEPS,
        ]
        with AmqpStandalone(config) as lost:
            lost.ask("PUT", f"{TOPICS}/graves/subscription/s")
            publish(lost, "graves", ["letter"])
            offload(lost, "graves")
        new = self.enterContext(AmqpStandalone(config))
        geminga(new, "restore", "topics", "--from", store)
        authorize(new)
        acl_add(new, "spy", "Allow", "*")
        acl_add(new, "spy", "Allow", "graves", patternType="PREFIXED")
        self.assertEqual(readers(new, "graves"), ["clerk"])
        self.assertIn("allows Read on it by name", verdict(new, "other", "graves")["reason"])
        acl_add(new, "other", "Allow", "graves")
        self.assertEqual(readers(new, "graves"), ["other", "clerk"])
        acl_add(new, "clerk", "Deny", "graves")
        self.assertNotIn("allows Read on it by name", verdict(new, "clerk", "graves")["reason"])
