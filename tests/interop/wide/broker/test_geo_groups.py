"""Kafka's groups when a region is killed or linked late."""

import contextlib
import unittest

from confluent_kafka import Producer, admin

from tests.interop.broker.test_geo_positions import PATIENCE_S, Regions, result
from tests.interop.support.regions import replicate
from tests.interop.support.servers import wait_until


def values(records):
    return [int(record.value()) for record in records]


class Outages(Regions):
    def test_group_comes_back_to_a_region_that_died_with_its_members(self):
        east, west, name = self.east, self.west, "back"
        east.create(name)
        east.write(name, range(10), range(10, 20), range(20, 30))
        here, there = east.offsets(name, 30), west.offsets(name, 30)
        member = east.member(name, **{"session.timeout.ms": 6000, "heartbeat.interval.ms": 500})
        member.commit(member.consume(5, PATIENCE_S)[-1], asynchronous=False)
        west.wait_committed(name, there[5])
        east.kill()
        member.close()
        with contextlib.closing(west.member(name)) as moved:
            records = moved.consume(20, PATIENCE_S)
            self.assertEqual(values(records), list(range(5, 25)))
            moved.commit(records[-1], asynchronous=False)
        east.start()
        east.wait_committed(name, here[25])

    def test_deletion_that_has_waited_spares_a_group_that_went_on(self):
        east, west, name = self.east, self.west, "spared"
        east.create(name)
        east.write(name, range(10))
        here, there = east.offsets(name, 10), west.offsets(name, 10)
        east.commit(name, here[2])
        west.wait_committed(name, there[2])
        west.kill()
        result(east.admin.delete_consumer_groups([name]))
        wait_until("its mirror is gone", lambda: not east.mirror(name))
        east.kill()
        west.start()
        west.commit(name, there[7])
        wait_until("its mirror has moved", lambda: (west.mirror(name) or {}).get("kafkaOffset") == there[7])
        east.start()
        east.wait_committed(name, here[7])
        east.wait_sent(f"{name}-partition-0")
        self.assertEqual(west.committed(name), there[7])

    def test_group_far_behind_moves_and_is_reset_after_both_regions_were_restarted(self):
        east, west, name = self.east, self.west, "behind"
        east.create(name)
        east.commit(name, 0)
        producer = Producer(east.kafka | {"batch.num.messages": 1})
        for value in range(15000):
            producer.produce(name, str(value), partition=0)
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        east.wait_sent(f"{name}-partition-0")
        for site in (east, west):
            site.kill()
            site.start()
        here, there = east.offsets(name, 15000), west.offsets(name, 15000)
        for value in (13000, 1500):
            east.commit(name, here[value])
            west.wait_committed(name, there[value])

    def test_group_at_the_start_keeps_the_compacted_records(self):
        east, west, name = self.east, self.west, "compacted"
        result(east.admin.create_topics([admin.NewTopic(name, 1, config={"cleanup.policy": "compact"})]))
        producer = Producer(east.kafka)
        for value in range(6):
            producer.produce(name, str(value), str(value), partition=0)
            self.assertEqual(producer.flush(PATIENCE_S), 0)
        topic = f"{name}-partition-0"
        east.wait_sent(topic)
        for site in (east, west):
            site.topic("PUT", topic, "/unload")
            site.topic("PUT", topic, "/compaction")
            wait_until("it is compacted",
                       lambda site=site: site.topic("GET", topic, "/compaction")["status"] == "SUCCESS")
            site.topic("POST", topic, "/trim")
        east.commit(name, 0)
        wait_until("the group arrives", lambda: west.committed(name) is not None)
        with contextlib.closing(west.member(name)) as moved:
            self.assertEqual(values(moved.consume(6, PATIENCE_S)), list(range(6)))


class LinkedLate(Regions):
    def test_two_groups_of_one_name_are_left_alone_until_they_are_joined(self):
        east, west, name = self.east, self.west, "twice"
        topic = f"{name}-partition-0"
        for site in (east, west):
            site.ask("POST", "namespaces/public/default/replication", [site.name])
        for site in (east, west):
            site.create(name)
            site.commit(name, 0)
            wait_until("it has a mirror", lambda site=site: site.mirror(name))
        replicate([east, west])
        wait_until("the conflict is logged", lambda: west.logged("another subscription of this name"))
        east.write(name, range(10))
        here, there = east.offsets(name, 10), west.offsets(name, 10)
        east.commit(name, here[4])
        wait_until("its mirror has moved", lambda: east.mirror(name)["kafkaOffset"] == here[4])
        east.wait_sent(topic)
        self.assertEqual(west.committed(name), 0)
        east.topic("POST", topic, f"/subscription/kafka.{name}/replicatedSubscriptionStatus", True)
        west.wait_committed(name, there[4])


if __name__ == "__main__":
    unittest.main()
