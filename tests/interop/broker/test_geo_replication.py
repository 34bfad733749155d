"""Two and three clusters on loopback: each message arrives in each cluster once and in order."""

import signal
import unittest
import urllib.error

import pulsar
import pulsar.schema

from tests.interop.support.regions import Region, introduce, replicate
from tests.interop.support.servers import EXACT_LEDGERS, freeze, wait_until

PATIENCE_MS = 60000
MANY = 100


def client_of(region):
    return pulsar.Client(region.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))


def take(consumer, count):
    texts = []
    while len(texts) < count:
        message = consumer.receive(PATIENCE_MS)
        texts.append(message.data().decode())
        consumer.acknowledge(message)
    return texts


def subscribe_all(clients, topic):
    """A consumer in each cluster, from the first message on. Call it after the last kill: a consumer that was connected
    would receive the messages in its queue a second time, and look as if the topic had copies.
    """
    return [client.subscribe(topic, "s", initial_position=pulsar.InitialPosition.Earliest) for client in clients]


class RegionsCase(unittest.TestCase):
    """Clusters that replicate public/default to each other, with a client for each."""
    names = ("east", "west")
    config = ()

    @classmethod
    def setUpClass(cls):
        cls.regions = [Region(name, ("brokerDeduplicationEnabled=true", *cls.config)) for name in cls.names]
        for region in cls.regions:
            region.start()
            cls.addClassCleanup(region.folder.cleanup)
            cls.addClassCleanup(region.end, signal.SIGKILL)
        introduce(cls.regions)
        replicate(cls.regions)
        cls.clients = [client_of(region) for region in cls.regions]
        for client in cls.clients:
            cls.addClassCleanup(client.close)


class TwoRegions(RegionsCase):
    config = ("managedLedgerMaxEntriesPerLedger=20", "managedLedgerMinLedgerRolloverTimeMinutes=0", EXACT_LEDGERS,
              "brokerDeduplicationEntriesInterval=20")

    def test_an_old_message_keeps_later_ledgers_only_until_they_are_replicated(self):
        east, west = self.regions

        def ledger_count():
            east.ask("POST", "persistent/public/default/old/trim")
            return len(east.ask("GET", "persistent/public/default/old/internalStats")["ledgers"])
        here, there = subscribe_all(self.clients, "old")
        producer = self.clients[0].create_producer("old", batching_enabled=False)
        producer.send(b"old")
        here.receive(PATIENCE_MS)
        freeze(west.process)
        self.addCleanup(west.process.send_signal, signal.SIGCONT)
        texts = [str(number) for number in range(MANY)]
        for text in texts:
            producer.send_async(text.encode(), None)
        self.assertEqual(take(here, MANY), texts)
        wait_until("only the old message is unacknowledged", lambda: east.ask(
            "GET", "persistent/public/default/old/stats")["subscriptions"]["s"]["msgBacklog"] == 1)
        self.assertEqual([ledger_count(), ledger_count()], [6, 6])
        west.process.send_signal(signal.SIGCONT)
        self.assertEqual(take(there, MANY + 1), ["old", *texts])
        wait_until("the replicated ledgers are dropped", lambda: ledger_count() == 3)

    def test_messages_arrive_once_in_both_clusters_although_either_is_killed(self):
        producers = [client.create_producer("t", send_timeout_millis=0) for client in self.clients]
        for consumer in subscribe_all(self.clients, "t"):
            consumer.close()  # the subscription keeps the messages
        expected = ["0-first", "1-first"]
        for at, producer in enumerate(producers):
            # Without a receipt the client would begin with sequence id 0 again after the first kill.
            producer.send(f"{at}-first".encode())
        for turn in range(4):
            for at, producer in enumerate(producers):
                for number in range(100):
                    text = f"{at}-{turn}-{number}"
                    producer.send_async(text.encode(), None)
                    expected.append(text)
            if turn in (1, 2):
                killed = self.regions[turn - 1]
                killed.end(signal.SIGKILL)
                killed.start()
        for producer in producers:
            producer.flush()
        for consumer in subscribe_all(self.clients, "t"):
            texts = take(consumer, len(expected))
            for at in "01":  # each producer's messages are in order, and none comes twice
                self.assertEqual([text for text in texts if text.startswith(at)],
                                 [text for text in expected if text.startswith(at)])
            with self.assertRaises(pulsar.Timeout):
                consumer.receive(500)

    def test_partitioned_topic_is_created_with_the_same_partitions(self):
        self.regions[0].ask("PUT", "persistent/public/default/p/partitions", 3)
        producer = self.clients[0].create_producer(
            "p", message_routing_mode=pulsar.PartitionsRoutingMode.RoundRobinDistribution,
            batching_enabled=False)
        for number in range(30):
            producer.send(str(number).encode())
        partitions = "persistent/public/default/p/partitions"
        wait_until("the topic is there", lambda: self.found(1, partitions) is not None)
        self.assertEqual(self.found(1, partitions)["partitions"], 3)
        consumer = self.clients[1].subscribe("p", "s", initial_position=pulsar.InitialPosition.Earliest)
        self.assertEqual(sorted(map(int, take(consumer, 30))), list(range(30)))

    def test_replicated_subscription_goes_on_in_the_other_cluster(self):
        east, west = self.clients
        consumer = east.subscribe("r", "s", initial_position=pulsar.InitialPosition.Earliest,
                                  replicate_subscription_state_enabled=True)
        producer = east.create_producer("r", batching_enabled=False)
        for number in range(MANY):
            producer.send(str(number).encode())
        self.assertEqual(take(consumer, MANY), [str(number) for number in range(MANY)])

        reader = west.create_reader("r", pulsar.MessageId.earliest)
        last = [reader.read_next(PATIENCE_MS) for _ in range(MANY)][-1].message_id()

        def position():
            cursors = self.regions[1].ask("GET", "persistent/public/default/r/internalStats")["cursors"]
            return tuple(map(int, cursors["s"]["markDeletePosition"].split(":")))
        wait_until("the position arrives", lambda: position() >= (last.ledger_id(), last.entry_id()))
        consumer.close()
        other = west.subscribe("r", "s")
        producer.send(b"next")
        self.assertEqual(take(other, 1), ["next"])

    def replication(self, at, topic):
        return self.regions[at].ask("GET", f"persistent/public/default/{topic}/stats")["replication"]

    def test_cluster_that_leaves_the_list_of_a_topic_gets_nothing_until_it_returns(self):
        producer = self.clients[0].create_producer("l")
        producer.send(b"before")
        consumer = self.clients[1].subscribe("l", "s", initial_position=pulsar.InitialPosition.Earliest)
        self.assertEqual(take(consumer, 1), ["before"])
        wait_until("the receipt arrives",
                   lambda: self.replication(0, "l")["west"]["replicationBacklog"] == 0)
        shown = self.replication(0, "l")["west"]
        self.assertEqual((shown["connected"], shown["msgOutCount"]), (True, 1))
        self.assertEqual(self.replication(1, "l")["east"]["msgInCount"], 1)
        path = "persistent/public/default/l/replication"
        self.regions[0].ask("POST", path, ["east"])
        wait_until("the replicator ends", lambda: not self.replication(0, "l")["west"]["connected"])
        self.regions[0].ask("PUT", "persistent/public/default/l/unload")
        producer.send(b"meanwhile")
        self.assertFalse(self.replication(0, "l").get("west", {}).get("connected"))
        self.assertEqual(self.regions[1].ask("GET", "persistent/public/default/l/stats")["msgInCounter"], 1)
        self.regions[0].ask("POST", path, ["east", "west"])
        wait_until("the replicator starts", lambda: self.replication(0, "l").get("west", {}).get("connected"))
        producer.send(b"after")
        self.assertEqual(take(consumer, 2), ["meanwhile", "after"])

    def test_messages_of_a_non_persistent_topic_arrive(self):
        topic = "non-persistent://public/default/n"
        consumers = [client.subscribe(topic, "s") for client in self.clients]
        producer = self.clients[0].create_producer(topic)

        def shown(at):
            return self.regions[at].ask("GET", "non-persistent/public/default/n/stats")["replication"]
        for at, other in enumerate(("west", "east")):
            wait_until(f"{other} is connected",
                       lambda at=at, other=other: shown(at).get(other, {"connected": False})["connected"])
        producer.send(b"passing")
        for consumer in consumers:
            self.assertEqual(take(consumer, 1), ["passing"])
            with self.assertRaises(pulsar.Timeout):
                consumer.receive(500)
        self.assertEqual((shown(0)["west"]["msgOutCount"], shown(0)["west"]["msgDropCount"]), (1, 0))

    def found(self, at, path):
        try:
            return self.regions[at].ask("GET", path)
        except urllib.error.HTTPError as error:
            error.close()
            if error.code != 404:
                raise
            return None

    def test_message_names_its_schema_by_the_version_of_the_other_cluster(self):
        east, west = self.clients
        for region in self.regions:
            region.ask("PUT", "namespaces/public/default/schemaCompatibilityStrategy", "ALWAYS_COMPATIBLE")
        first = west.create_producer("v", schema=pulsar.schema.JsonSchema(Old))
        first.send(Old(a="west"))
        consumer = west.subscribe("v", "s", initial_position=pulsar.InitialPosition.Earliest,
                                  schema=pulsar.schema.JsonSchema(New))
        # In the east this is the first schema, in the west the second one.
        east.create_producer("v", schema=pulsar.schema.JsonSchema(New)).send(New(a="east", b=1))
        versions = {}
        for _ in range(2):
            message = consumer.receive(PATIENCE_MS)
            versions[message.value().a] = ord(message._message.schema_version()[-1])
        self.assertEqual(versions, {"west": 0, "east": 1})


class Old(pulsar.schema.Record):
    a = pulsar.schema.String()


class New(pulsar.schema.Record):
    a = pulsar.schema.String()
    b = pulsar.schema.Integer()


if __name__ == "__main__":
    unittest.main()
