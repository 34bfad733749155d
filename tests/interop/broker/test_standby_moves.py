"""Messages that consumers move to a topic whose replication stands still, and a promotion of the standby."""

import contextlib
import json
import subprocess
import unittest
import urllib.error

import pulsar
import websocket

from tests.interop.support.amqp_wire import unique
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.region_pair import PATIENCE_MS, QUIET
from tests.interop.support.regions import STANDSTILL, introduce, replicate
from tests.interop.support.servers import program, wait_until

CONFIG = ["replicatedSubscriptionsSnapshotFrequencyMillis=100", "webSocketServiceEnabled=true"]


class MovesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.east, cls.west = cls.both = [cls.enterClassContext(ListenerStandalone(name, CONFIG))
                                         for name in ("east", "west")]
        introduce(cls.both)

    def setUp(self):
        self.space = f"public/{unique('n')}"
        self.clients = {region: pulsar.Client(region.url, logger=QUIET) for region in self.both}
        for region in self.both:
            self.addCleanup(self.clients[region].close)
            region.ask("PUT", f"namespaces/{self.space}", {"replication_clusters": ["east", "west"]})

    def turn_on(self):
        self.east.ask("POST", f"namespaces/{self.space}/standby/enable?to=east")

    def publish(self, topic, body, region=None):
        producer = self.clients[region or self.east].create_producer(f"{self.space}/{topic}", batching_enabled=False)
        producer.send(body)
        producer.close()

    def subscribe(self, topic, name="s", region=None, **options):
        return self.clients[region or self.east].subscribe(
            f"persistent://{self.space}/{topic}", name, pulsar.ConsumerType.Shared,
            initial_position=pulsar.InitialPosition.Earliest, **options)

    def stop_replication(self, topic):
        self.east.ask("PUT", f"persistent/{self.space}/{topic}")
        self.east.ask("POST", f"persistent/{self.space}/{topic}/replicatorDispatchRate", STANDSTILL)
        self.publish(topic, b"first")

    def await_ack(self, region, topic, name):
        def has_passed():
            with contextlib.suppress(urllib.error.HTTPError, KeyError):
                cursor = region.ask("GET", f"persistent/{self.space}/{topic}/internalStats")["cursors"][name]
                return tuple(map(int, cursor["markDeletePosition"].split(":"))) >= (place.ledger_id(), place.entry_id())
            return False
        reader = self.clients[region].create_reader(f"{self.space}/{topic}", pulsar.MessageId.earliest)
        place = reader.read_next(PATIENCE_MS).message_id()
        reader.close()
        wait_until(f"{name} has passed the message in {region.name}", has_passed)

    def assert_promotion_keeps_it(self, topic="t"):
        """Other subscriptions acknowledge after `s`, one after another, and the standby hears of each."""
        self.await_ack(self.east, topic, "s")
        for name in "one", "two", "three":
            witness = self.subscribe(topic, name)
            witness.acknowledge(witness.receive(PATIENCE_MS))
            self.await_ack(self.west, topic, name)
        self.west.ask("POST", f"namespaces/{self.space}/standby/promote?force=true")
        self.publish(topic, b"later", self.west)
        self.assertEqual(self.subscribe(topic, region=self.west).receive(PATIENCE_MS).data(), b"moved")

    def test_subscriptions_that_wait_for_targets_share_their_markers(self):
        self.turn_on()
        path = f"persistent/{self.space}/t"
        consumers = [self.subscribe("t", f"s{number}") for number in range(200)]
        self.publish("t", b"a")
        before = self.east.ask("GET", f"{path}/internalStats")["entriesAddedCounter"]
        for consumer in consumers:
            consumer.acknowledge(consumer.receive(PATIENCE_MS))
        for name in "s0", "s100", "s199":
            self.await_ack(self.west, "t", name)
        self.east.ask("POST", f"namespaces/{self.space}/standby/switch?to=west")
        self.assertLess(self.east.ask("GET", f"{path}/internalStats")["entriesAddedCounter"] - before, len(consumers))

    def test_a_dead_letter_of_a_websocket_consumer(self):
        self.turn_on()
        self.stop_replication("letters")
        socket = websocket.create_connection(
            f"ws://127.0.0.1:{self.east.http_port}/ws/v2/consumer/persistent/{self.space}/t/s?subscriptionType=Shared"
            f"&negativeAckRedeliveryDelay=10&maxRedeliverCount=1&deadLetterTopic={self.space}/letters",
            timeout=PATIENCE_MS / 1000)
        self.addCleanup(socket.close)
        self.publish("t", b"moved")
        for _ in range(2):
            message = json.loads(socket.recv())
            socket.send(json.dumps({"type": "negativeAcknowledge", "messageId": message["messageId"]}))
        self.assert_promotion_keeps_it()

    def test_a_copy_of_a_consumer_that_has_named_its_targets_before_the_mode_was_on(self):
        consumer = self.subscribe("t", properties={"geminga.movesTo": f"{self.space}/unused",
                                                   "geminga.movesTo.retries": f"{self.space}/again"})
        self.turn_on()
        self.stop_replication("again")
        self.publish("t", b"moved")
        message = consumer.receive(PATIENCE_MS)
        self.publish("again", message.data())
        consumer.acknowledge(message)
        consumer.close()
        self.assert_promotion_keeps_it()

    def test_wrong_targets_hold_no_position_up(self):
        self.turn_on()
        names = ["", "a/b", "x\0y", "other/tenant/t", "public/missing/t", "public/missing/t-partition-0",
                 f"non-persistent://{self.space}/t", f"{self.space}/t", f"{self.space}/none-partition-3"]
        consumer = self.subscribe("t", properties={f"geminga.movesTo.{i}": name for i, name in enumerate(names)})
        self.publish("t", b"moved")
        consumer.acknowledge(consumer.receive(PATIENCE_MS))
        self.await_ack(self.west, "t", "s")
        self.assertNotIn("other/tenant", str(self.east.ask("GET", f"persistent/{self.space}/t/internalStats")))
        self.east.ask("POST", f"namespaces/{self.space}/standby/switch?to=west")

    def test_a_target_makes_no_broker_own_an_invented_namespace(self):
        self.turn_on()
        consumer = self.subscribe("t", properties={"geminga.movesTo": "public/east/invented/t-partition-0"})
        self.publish("t", b"moved")
        consumer.acknowledge(consumer.receive(PATIENCE_MS))
        self.await_ack(self.west, "t", "s")
        owned = str(self.east.ask("GET", f"brokers/east/127.0.0.1:{self.east.http_port}/ownedNamespaces"))
        self.assertIn(self.space, owned)
        self.assertNotIn("invented", owned)

    def refuse_twice(self, topic):
        consumer = self.subscribe("t", negative_ack_redelivery_delay_ms=10,
                                  dead_letter_policy=pulsar.ConsumerDeadLetterPolicy(1))
        self.stop_replication(f"{topic}-s-DLQ")
        self.publish("t", b"moved")
        for _ in range(2):
            consumer.negative_acknowledge(consumer.receive(PATIENCE_MS))

    def test_a_dead_letter_of_apaches_library(self):
        self.turn_on()
        self.refuse_twice("t")
        self.assert_promotion_keeps_it()

    def test_a_dead_letter_of_apaches_library_from_a_partition(self):
        self.turn_on()
        self.east.ask("PUT", f"persistent/{self.space}/t/partitions", 1)
        self.refuse_twice("t-partition-0")
        self.assert_promotion_keeps_it("t-partition-0")


class TransactionsTest(unittest.TestCase):
    def test_an_acknowledgement_in_a_transaction_ends_the_search_for_a_retry_topic(self):
        config = [*CONFIG, "transactionCoordinatorEnabled=true"]
        east, _ = both = [self.enterContext(ListenerStandalone(name, config)) for name in ("east", "west")]
        introduce(both)
        replicate(both, "public/default")
        path = "persistent/public/default/t"
        east.ask("PUT", path)
        east.ask("PUT", f"{path}/subscription/s")
        east.ask("POST", "namespaces/public/default/standby/enable?to=east")
        subprocess.run([program(), "produce", "t", "-m", "a", "--service-url", east.url],
                       check=True, capture_output=True)
        consumer = self.enterContext(subprocess.Popen(
            [program(), "consume", "t", "-s", "s", "-n", "2", "--transaction-timeout", "1h", "--service-url", east.url],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(consumer.kill)
        wait_until("it has acknowledged", lambda: any(
            one["lastAckedTimestamp"] for one in east.ask("GET", f"{path}/stats")["subscriptions"]["s"]["consumers"]))
        east.ask("POST", f"{path}/subscription/s/skip_all")  # makes a report; the command would leave after a commit
        wait_until("the search has ended", lambda: "geminga.retryTopic" not in east.ask(
            "GET", f"{path}/internalStats")["cursors"]["s"]["properties"])


class SmallPropertiesTest(unittest.TestCase):
    def test_the_name_of_its_dead_letter_topic_keeps_no_consumer_out(self):
        server = self.enterContext(ListenerStandalone("east", [*CONFIG, "maxConsumerMetadataSize=20"]))

        def subscribe(name, query):
            self.addCleanup(websocket.create_connection(
                f"ws://127.0.0.1:{server.http_port}/ws/v2/consumer/persistent/public/default/t/{name}"
                f"?subscriptionType=Shared&maxRedeliverCount=1{query}", timeout=PATIENCE_MS / 1000).close)
            stats = server.ask("GET", "persistent/public/default/t/stats")
            return stats["subscriptions"][name]["consumers"][0]["metadata"]

        with self.subTest("plain"):
            self.assertEqual(subscribe("plain", ""), {})
        with self.subTest("with a filter"):
            self.assertEqual(subscribe("filtered", "&queue.tags=a"), {"queue.tags": "a"})
        with self.assertRaises(websocket.WebSocketBadStatusException):
            subscribe("large", "&queue.tags=" + "a" * 20)

    def test_the_broker_reads_topic_policies(self):
        server = self.enterContext(ListenerStandalone("east", [*CONFIG, "maxConsumerMetadataSize=20"]))
        path = "persistent/public/default/t"
        server.ask("PUT", path)
        server.ask("POST", f"{path}/maxProducers", 7)
        wait_until("the policy holds", lambda: server.ask("GET", f"{path}/maxProducers") == 7)


if __name__ == "__main__":
    unittest.main()
