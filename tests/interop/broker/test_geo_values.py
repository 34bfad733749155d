"""What the copies of messages are like in another region: last values, and Kafka's batches."""

import time

import pulsar

from tests.interop.support.mqtt_wire import Will
from tests.interop.support.region_pair import QUIET
from tests.interop.support.servers import wait_until
from tests.interop.support.value_regions import PATIENCE_S, ValueRegions

GZIP, APPEND_TIME = 1, 1
COMPACTED = {"cleanup.policy": "compact", "delete.retention.ms": "0"}
DEVICES = "persistent/public/default/mqtt-partition-0"


def table(records):
    return {key: value for _, key, value in records}


class LastValues(ValueRegions):
    def test_kafkas_tables_end_equal_and_a_tombstone_stays_as_long_as_it_is_needed(self):
        east, west, topic = self.east, self.west, self.topic
        east.create(topic, COMPACTED)
        east.write(topic, [("price", "1"), ("user", "1")])
        self.await_copies(self.path)
        self.cut(self.path)
        east.write(topic, [("price", "2"), ("user", "2")])
        west.write(topic, [("price", "3"), ("user", None), ("other", "1")])
        for _ in range(2):  # the second one would drop the tombstone
            west.compact(self.path)
        self.assertEqual(table(west.records(topic)), {"price": "3", "user": None, "other": "1"})
        self.heal(self.path)
        for region in self.regions:
            region.compact(self.path)
            region.compact(self.path)
            self.assertEqual(table(region.records(topic)), {"price": "3", "other": "1"}, region.name)

    def test_pulsars_tables_end_equal_and_lose_their_tombstones(self):
        path = f"persistent/public/default/{self.topic}"
        clients = {region: pulsar.Client(region.url, logger=QUIET) for region in self.regions}
        for client in clients.values():
            self.addCleanup(client.close)
            client.subscribe(self.topic, "keeper").close()
        east, west = (client.create_producer(self.topic) for client in clients.values())

        def compacted(region):
            region.compact(path)
            reader = clients[region].create_reader(self.topic, pulsar.MessageId.earliest, is_read_compacted=True)
            found = []
            while reader.has_message_available():
                message = reader.read_next(PATIENCE_S * 1000)
                found.append((message.partition_key(), message.data()))
            return found

        self.await_copies(path)
        self.cut(path)
        east.send(b"2", partition_key="price")
        east.send(b"2", partition_key="user")
        west.send(b"", partition_key="user")
        west.send(b"3", partition_key="price")
        self.assertEqual(compacted(self.west), [("user", b""), ("price", b"3")])
        self.heal(path)
        for region in self.regions:
            self.assertEqual(compacted(region), [("price", b"3")], region.name)

    def test_the_newest_global_policy_wins_also_if_it_is_a_removal(self):
        events = "persistent/public/default/__change_events"
        paths = [f"persistent/public/default/{self.topic}{suffix}" for suffix in ("a", "b")]

        def limits(region):
            return [region.ask("GET", f"{path}/maxProducers?isGlobal=true") for path in paths]

        for path in paths:
            for region in self.regions[::-1]:
                region.ask("PUT", f"{path}/subscription/s")
            self.east.ask("POST", f"{path}/maxProducers?isGlobal=true", 1)
        wait_until("the policies arrive", lambda: limits(self.west) == [1, 1])
        self.cut(events)
        for path in paths:
            self.east.ask("POST", f"{path}/maxProducers?isGlobal=true", 2)
        self.west.ask("POST", f"{paths[0]}/maxProducers?isGlobal=true", 3)
        self.west.ask("DELETE", f"{paths[1]}/maxProducers?isGlobal=true")
        self.heal(events)
        for region in self.regions:
            self.assertEqual(limits(region), [3, None], region.name)
        self.west.compact(events)
        self.west.restart()
        self.assertEqual(limits(self.west), [3, None])

    def retained(self, region):
        with region.connect() as client:
            client.subscribe(f"{self.topic}/#", 1)
            client.subscribe(f"{self.topic}/zz", 1)
            found = {}
            while "z" not in found or "zz" not in found:
                message = client.receive()
                found[message.topic.split("/")[1]] = message.payload
            for message in client.drain():
                found[message.topic.split("/")[1]] = message.payload
            return {name: value for name, value in found.items() if name[0] != "z"}

    def test_retained_messages_end_equal_and_a_late_will_replaces_no_newer_one(self):
        def retain(client, **values):
            for name, value in values.items():
                self.assertEqual(client.publish(f"{self.topic}/{name}", value, 1, retain=True), 0)

        def device(name):
            will = Will(f"{self.topic}/{name}", b"offline", 1, retain=True)
            client = self.enterContext(self.east.connect(will=will))
            retain(client, **{name: b"online"})
            return client

        east, west = (self.enterContext(region.connect()) for region in self.regions)
        moving, dying = device("moving"), device("dying")
        retain(west, z=b"1", zz=b"1")
        self.await_copies(DEVICES)
        self.cut(DEVICES)
        retain(east, price=b"2", user=b"2")
        time.sleep(0.01)  # the time of a will has a resolution of milliseconds
        retain(west, price=b"3", user=b"", moving=b"online")
        self.west.restart()
        moving.close()
        dying.close()
        wait_until("the wills are published", lambda: list(self.retained(self.east).values()).count(b"offline") == 2)
        self.heal(DEVICES)
        for region in self.regions:
            self.assertEqual(self.retained(region), {"price": b"3", "moving": b"online", "dying": b"offline"})


class Batches(ValueRegions):
    config = ("replicationStartAt=earliest",)

    def shapes(self, region):
        return [(batch.compression_type, batch.timestamp_type, batch.max_timestamp, [each.key for each in batch])
                for batch in region.batches(self.topic)[1]]

    def test_batches_keep_their_compression_and_the_type_of_their_timestamps(self):
        self.east.create(self.topic, {"message.timestamp.type": "LogAppendTime"})
        self.east.write(self.topic, [(str(number), "text" * 100) for number in range(50)], codec=GZIP)
        self.await_copies(self.path)
        self.assertEqual([shape[:2] for shape in self.shapes(self.west)], [(GZIP, APPEND_TIME)])
        self.assertEqual(self.shapes(self.west), self.shapes(self.east))

    def test_a_region_without_kafkas_listener_stores_pulsars_form(self):
        self.west.listens = False
        self.west.restart()
        self.east.create(self.topic, {"message.timestamp.type": "LogAppendTime"})
        self.east.write(self.topic, [("a", "text"), ("b", "text")], codec=GZIP)
        self.await_copies(self.path)
        self.west.listens = True
        self.west.restart()
        self.assertEqual(self.shapes(self.west), [(0, *self.shapes(self.east)[0][1:])])

    def test_a_region_that_is_added_gets_the_compacted_batches(self):
        lists = f"persistent/public/default/{self.topic}/replication"
        self.east.ask("POST", "namespaces/public/default/replication", ["east"])
        self.addCleanup(self.east.ask, "POST", "namespaces/public/default/replication", ["east", "west"])
        self.east.create(self.topic, COMPACTED)
        self.east.write(self.topic, [(key, "text" * 100) for key in "abacb"], codec=GZIP)
        self.east.compact(self.path)
        self.east.ask("POST", lists, ["east", "west"])
        wait_until("the records arrive", lambda: len(self.west.records(self.topic)) == 3)
        self.assertEqual(self.shapes(self.west), self.shapes(self.east))
        self.assertEqual([record[:2] for record in self.west.records(self.topic)], [(0, "a"), (1, "c"), (2, "b")])
