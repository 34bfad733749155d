"""A DeleteRecords in north spares the record X, which an operator has taken from east's replication backlog."""

from confluent_kafka import TopicPartition, admin

from tests.interop.kafka.test_geo_definitions import CONFIG, get
from tests.interop.kafka.test_kafka_topics import TopicCase, result
from tests.interop.support.kafka_servers import KafkaStandalone
from tests.interop.support.regions import introduce
from tests.interop.support.servers import free_ports, wait_until


class Taken(TopicCase):
    @classmethod
    def setUpClass(cls):
        regions = [cls.enterClassContext(KafkaStandalone(CONFIG, name)) for name in ("east", "west", "north")]
        cls.east, cls.west, cls.north = regions
        cls.server = cls.east
        introduce(regions)

    def begin(self, *regions):
        self.regions, self.space = regions, f"namespaces/public/{self.topic}"
        for region in regions:
            region.ask("PUT", self.space, {"replication_clusters": [each.name for each in regions]})
        self.topic = f"public/{self.topic}/t"
        self.path = f"persistent/{self.topic}-partition-0"
        self.create(1, {"retention.ms": "-1"})
        self.publish(self.east, b"a")

    def keys(self, region):
        self.server = region
        return b"".join(key for _, key, _ in self.read())

    def publish(self, origin, key):
        self.server = origin
        self.produce([(key, b"v")])
        wait_until("it has arrived", lambda: all(key in self.keys(region) for region in self.regions))

    def east_cursor(self):
        cursor = get(self.east, f"{self.path}/internalStats")["cursors"].get("geminga.logStart", {})
        return cursor.get("markDeletePosition"), cursor.get("individuallyDeletedMessages")

    def delete_all(self, region):
        before = self.east_cursor()
        client = admin.AdminClient({"bootstrap.servers": region.bootstrap, "log_level": 0})
        result(client.delete_records([TopicPartition(self.topic, 0, -1)]))
        wait_until("east has heard of it", lambda: self.east_cursor() != before)

    def withhold(self):
        closed = {"brokerServiceUrl": f"pulsar://127.0.0.1:{free_ports(1)[0]}"}
        self.east.ask("POST", "clusters/north", self.north.addresses() | closed)
        wait_until("north is cut off",
                   lambda: not get(self.east, f"{self.path}/stats")["replication"]["north"]["connected"])
        self.server = self.east
        self.produce([(b"X", b"v")])
        self.east.ask("POST", f"{self.path}/subscription/pulsar.repl.north/skip_all")
        self.east.ask("POST", "clusters/north", self.north.addresses())

    def assert_spared(self, origin):
        # The later reports also have the position of a snapshot.
        for key in (b"b", b"c", b"d", b"e"):
            self.publish(origin, key)
            self.delete_all(self.north)
        self.assertEqual(self.keys(self.east), b"Xbcde")

    def test_a_third_region_does_not_pass_the_deletion_on(self):
        self.begin(self.east, self.west, self.north)
        self.delete_all(self.west)  # from now on west reports its log start
        self.withhold()
        self.assert_spared(self.east)
