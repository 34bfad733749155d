"""What is consumed in one region is consumed in the other: Kafka's groups, retries and dead letters."""

import contextlib
import signal
import unittest

import pulsar
from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    Producer,
    ShareConsumer,
    TopicPartition,
    admin,
)

from tests.interop.storage.test_copies import metadata_of
from tests.interop.support.kafka_servers import QUICK
from tests.interop.support.region_pair import PATIENCE_MS, RegionPair, Site, consume, numbers
from tests.interop.support.servers import free_ports, wait_until

PATIENCE_S = PATIENCE_MS / 1000
SHARED = {"consumer_type": pulsar.ConsumerType.Shared, "replicate_subscription_state_enabled": True,
          "negative_ack_redelivery_delay_ms": 10}


def result(futures):
    future, = futures.values()
    return future.result(PATIENCE_S)


class KafkaSite(Site):
    """Each test has a topic of one partition, and a group of the same name."""

    listens = True

    def __init__(self, name, config):
        super().__init__(name, config)
        self.kafka_port, = free_ports(1)
        self.kafka = {"bootstrap.servers": f"127.0.0.1:{self.kafka_port}", "log_level": 0,
                      "reconnect.backoff.max.ms": 100}

    def command(self):
        return [*super().command(), *(["--kafka-port", str(self.kafka_port)] if self.listens else [])]

    def start(self):
        super().start()
        self.admin = admin.AdminClient(self.kafka)

    def create(self, name):
        result(self.admin.create_topics([admin.NewTopic(name, 1)]))

    def write(self, name, *batches, **config):
        """With a transactional id, each second batch is aborted."""
        producer = Producer(self.kafka | {"linger.ms": 1000} | config)
        producer.list_topics(name, PATIENCE_S)
        if config:
            producer.init_transactions(PATIENCE_S)
        for index, batch in enumerate(batches):
            if config:
                producer.begin_transaction()
            for value in batch:
                producer.produce(name, str(value), partition=0)
            assert producer.flush(PATIENCE_S) == 0
            if config:
                (producer.abort_transaction if index % 2 else producer.commit_transaction)(PATIENCE_S)
        self.wait_sent(f"{name}-partition-0")

    def member(self, name, **config):
        consumer = Consumer(self.kafka | {"group.id": name, "enable.auto.commit": False, "fetch.wait.max.ms": 20,
                                          "auto.offset.reset": "earliest"} | config)
        consumer.subscribe([name])
        return consumer

    def offsets(self, name, count):
        """The offset of each of the first records, by its value."""
        with contextlib.closing(Consumer(self.kafka | {"group.id": "none", "fetch.wait.max.ms": 20,
                                                       "enable.auto.commit": False})) as consumer:
            consumer.assign([TopicPartition(name, 0, 0)])
            return {int(record.value()): record.offset() for record in consumer.consume(count, PATIENCE_S)}

    def commit(self, name, offset):
        result(self.admin.alter_consumer_group_offsets(
            [ConsumerGroupTopicPartitions(name, [TopicPartition(name, 0, offset)])]))

    def committed(self, name):
        found = result(self.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(name)]))
        return found.topic_partitions[0].offset if found.topic_partitions else None

    def wait_committed(self, name, offset):
        wait_until(f"{self.name} has the offset {offset}", lambda: self.committed(name) == offset)

    def mirror(self, name):
        return self.stats(f"{name}-partition-0").get("subscriptions", {}).get(f"kafka.{name}")


class Regions(RegionPair):
    site = KafkaSite
    config = (*RegionPair.config, *QUICK, "geminga.kafkaHeartbeatIntervalMs=100")


class LateListener(Regions):
    def test_a_group_goes_on_in_a_region_whose_listener_starts_after_the_other_is_lost(self):
        east, west = self.east, self.west
        names = ["member", "admin"]
        west.kill()
        west.listens = False
        west.start()
        for name in names:
            east.create(name)
            east.write(name, range(10), range(10, 20))
            east.commit(name, east.offsets(name, 20)[10])
        wait_until("the positions have arrived",
                   lambda: all(west.unacknowledged(f"{name}-partition-0", f"kafka.{name}") == 1 for name in names))
        east.kill()
        west.end(signal.SIGTERM)
        west.client.close()
        west.listens = True
        west.start()
        asked = [ConsumerGroupTopicPartitions("admin", [TopicPartition("admin", 0)])]
        offset = result(west.admin.list_consumer_group_offsets(asked)).topic_partitions[0].offset
        self.assertEqual(offset, west.offsets("admin", 20)[10])
        with contextlib.closing(west.member("member")) as member:
            self.assertEqual(int(member.consume(1, PATIENCE_S)[0].value()), 10)


class LateListenerWithRecords(LateListener):
    """In the west only the topics' own policies replicate them, and these are in records of the metadata."""

    def setUp(self):
        self.west.ask("POST", "namespaces/public/default/replication", ["west"])
        with metadata_of(self.west) as meta:
            meta.create("/admin/topic-policies/moving", makepath=True)  # keeps the broker from moving them
            for name in ("member", "admin"):
                meta.create(f"/admin/topic-policies/local/public/default/persistent/{name}",
                            b'{"replicationClusters":["east","west"]}', makepath=True)


class Groups(Regions):
    def setUp(self):
        self.name = self.id().rsplit("test_", 1)[1][:24]
        self.east.create(self.name)

    def test_group_goes_there_and_back_also_within_a_batch_and_is_reset_and_deleted(self):
        east, west, name = self.east, self.west, self.name
        east.write(name, range(10), [90], range(10, 20), **{"transactional.id": name})
        west.write(name, range(20, 30))
        here, there = east.offsets(name, 30), west.offsets(name, 30)
        self.assertNotEqual(here[13], there[13])
        east.commit(name, 0)
        west.wait_committed(name, 0)
        east.commit(name, here[13])
        west.wait_committed(name, there[13])
        west.commit(name, there[27])
        east.wait_committed(name, here[27])
        east.commit(name, here[4])
        west.wait_committed(name, there[4])
        result(east.admin.delete_consumer_groups([name]))
        wait_until("the group is deleted in west", lambda: not west.mirror(name))
        self.assertIsNone(west.committed(name))

    def test_deleted_right_after_its_position_arrived_a_group_has_no_offset(self):
        east, west, name = self.east, self.west, self.name
        east.write(name, range(10), range(10, 20))
        here, there = east.offsets(name, 20), west.offsets(name, 20)
        east.commit(name, here[10])
        west.wait_committed(name, there[10])
        result(west.admin.delete_consumer_groups([name]))
        asked = [ConsumerGroupTopicPartitions(name, [TopicPartition(name, 0)])]
        self.assertLess(result(west.admin.list_consumer_group_offsets(asked)).topic_partitions[0].offset, 0)

    def test_members_keep_their_offset_until_they_have_left(self):
        east, west, name = self.east, self.west, self.name
        east.write(name, range(10), range(10, 20))
        here, there = east.offsets(name, 20), west.offsets(name, 20)
        with contextlib.closing(west.member(name)) as member:
            member.commit(member.consume(2, PATIENCE_S)[-1], asynchronous=False)
            east.wait_committed(name, here[2])
            east.commit(name, here[19] + 1)
            wait_until("the position has arrived", lambda: west.mirror(name)["msgBacklog"] == 0)
            self.assertEqual(west.committed(name), there[2])
        wait_until("it is committed", lambda: west.committed(name) > there[19])

    def test_cleared_backlog_of_a_mirror_moves_no_group(self):
        east, west, name = self.east, self.west, self.name
        east.write(name, range(5), range(5, 10), range(10, 15))
        here, there = east.offsets(name, 15), west.offsets(name, 15)
        east.commit(name, here[2])
        west.wait_committed(name, there[2])
        for site in (east, west):
            site.topic("POST", f"{name}-partition-0", f"/subscription/kafka.{name}/skip_all")
        east.commit(name, here[7])
        west.wait_committed(name, there[7])

    def test_share_group_goes_on_in_the_other_region(self):
        east, west, name = self.east, self.west, self.name

        def share(site, count):
            taken = set()

            def has_all():
                taken.update(int(record.value()) for record in consumer.poll(0.1))
                consumer.commit_sync()
                return len(taken) >= count
            with contextlib.closing(ShareConsumer(site.kafka | {"group.id": name})) as consumer:
                consumer.subscribe([name])
                wait_until("the records are shared", has_all)
            return taken
        entry = admin.ConfigEntry("share.auto.offset.reset", "earliest",
                                  incremental_operation=admin.AlterConfigOpType.SET)
        result(east.admin.incremental_alter_configs([admin.ConfigResource("group", name, incremental_configs=[entry])]))
        east.write(name, range(5), range(5, 10))
        share(east, 10)
        east.write(name, range(10, 13))
        wait_until("one batch is left", lambda: west.unacknowledged(f"{name}-partition-0", f"kafka-share.{name}") == 1)
        self.assertEqual(share(west, 3), {10, 11, 12})


class Backlogs(Regions):
    def test_a_consumer_that_moves_gets_the_messages_from_before_replication_began(self):
        east, west, topic = self.east, self.west, "public/late/t"
        for site in (east, west):
            site.ask("PUT", "namespaces/public/late", {"replication_clusters": [site.name]})
        east.subscribe(topic, **SHARED).close()
        east.publish(topic, range(5))
        for site in (east, west):
            site.ask("POST", "namespaces/public/late/replication", ["east", "west"])
        wait_until("replication has begun", lambda: east.replication(topic))
        east.publish(topic, [5])
        with contextlib.closing(west.subscribe(topic, **SHARED)) as consumer:
            self.assertEqual(numbers(consumer, 1), [0])
            self.assertEqual(numbers(consumer, 5), [1, 2, 3, 4, 5])


class Returns(Regions):
    config = (*Regions.config, "replicationStartAt=latest")

    def test_a_cluster_that_began_at_the_latest_message_gets_each_one_once_when_it_returns(self):
        east, west, topic = self.east, self.west, "public/back/t"
        for site in (east, west):
            site.ask("PUT", "namespaces/public/back", {"replication_clusters": [site.name]})
            site.subscribe(topic).close()
        east.publish(topic, range(3))
        east.ask("POST", "namespaces/public/back/replication", ["east", "west"])
        wait_until("replication has begun", lambda: east.replication(topic))
        for number in range(3, 12):  # more new connections than there is room for gaps
            east.publish(topic, [number])
            east.wait_sent(topic)
            east.topic("PUT", topic, "/unload")
        east.ask("POST", "namespaces/public/back/replication", ["east"])
        wait_until("the cursor is gone",
                   lambda: "pulsar.repl.west" not in east.topic("GET", topic, "/internalStats")["cursors"])
        east.publish(topic, [12])
        with open(f"{east.folder.name}/broker.conf", "a") as config:
            config.write("\nreplicationStartAt=earliest\n")
        east.kill()
        east.start()
        east.ask("POST", "namespaces/public/back/replication", ["east", "west"])
        east.publish(topic, [13])
        wait_until("replication has begun again", lambda: east.replication(topic).get("connected"))
        east.wait_sent(topic)
        self.assertEqual(sorted(west.content(topic)), list(range(14)))


class Queues(Regions):
    def queue(self, name, settings):
        topic = self.namespace(name)
        for site in (self.east, self.west):
            site.ask("PUT", f"namespaces/public/{name}/properties", settings)
        return topic

    def wait_acknowledged(self, site, topic, count, name="s"):
        wait_until(f"{site.name} has {count} messages left", lambda: site.unacknowledged(topic, name) == count)

    def test_waiting_retry_keeps_its_count_and_stops_no_position(self):
        topic = self.queue("retries", {"queue.retry.delays": "10ms,1h"})
        consumer = self.east.subscribe(topic, **SHARED)
        for number, failures in ((0, 2), (1, 1)):
            self.east.publish(topic, [number])
            for _ in range(failures):
                consumer.negative_acknowledge(consumer.receive(PATIENCE_MS))
        self.assertEqual(consumer.receive(PATIENCE_MS).data(), b"1")
        self.east.publish(topic, range(2, 50))
        self.assertEqual(numbers(consumer, 48), list(range(2, 50)))
        consumer.close()
        self.east.wait_sent(topic)
        self.wait_acknowledged(self.west, topic, 2)
        message, = consume(self.west.subscribe(topic, **SHARED), 1)
        self.assertEqual((message.data(), message.redelivery_count()), (b"1", 1))
        self.assertEqual(self.west.subscription(topic)["msgRetryWaiting"], 1)

    def test_dead_letters_are_kept_in_each_region_and_made_once(self):
        topic = self.queue("letters", {"queue.retry.max": "0", "queue.expired": "deadLetter"})
        letters = f"{topic}-s-DLQ"
        consumer = self.east.subscribe(topic, **SHARED)
        self.east.publish(topic, [0])
        consumer.negative_acknowledge(consumer.receive(PATIENCE_MS))
        self.wait_acknowledged(self.west, letters, 1, "dead-letters")
        consumer.close()
        self.east.publish(topic, [1], properties={"queue.ttl": "100ms"})
        self.east.wait_sent(topic)
        self.wait_acknowledged(self.west, topic, 0)
        self.east.wait_sent(letters)
        self.assertEqual(self.west.content(letters), [0, 1])

    def test_dead_letter_that_is_sent_back_is_gone_in_the_other_region(self):
        topic = self.queue("back", {"queue.retry.max": "0"})
        letters = f"{topic}-s-DLQ"
        send_back = f"/subscription/dead-letters/sendBack?origin={topic}&originSubscription=s"
        consumer = self.east.subscribe(topic, **SHARED)
        self.east.publish(topic, [0])
        consumer.negative_acknowledge(consumer.receive(PATIENCE_MS))
        self.wait_acknowledged(self.west, letters, 1, "dead-letters")
        consumer.close()
        self.assertEqual(self.east.topic("POST", letters, send_back)["sent"], 1)
        self.wait_acknowledged(self.west, letters, 0, "dead-letters")
        self.assertEqual(self.west.topic("POST", letters, send_back)["sent"], 0)
        self.assertEqual(numbers(self.west.subscribe(topic, **SHARED), 1), [0])


if __name__ == "__main__":
    unittest.main()
