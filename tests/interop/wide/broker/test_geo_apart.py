"""What regions did before they shared a namespace, or while they were apart, removes no message when they share it."""

import contextlib
import shutil
import signal
import time
import unittest

import pulsar
from confluent_kafka import ConsumerGroupTopicPartitions, ShareConsumer, TopicPartition, admin
from kazoo.client import KazooClient

from tests.interop.amqp.test_amqp_regions import CONFIG, RegionsCase, numbered
from tests.interop.broker.test_geo_positions import Regions, result
from tests.interop.support.region_pair import QUIET, RegionPair, Site, numbers
from tests.interop.support.regions import replicate
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, wait_until


def gaps(region):
    return str(region.ask("GET", "region/status"))


class Queues(RegionsCase):
    config = (*CONFIG, "managedLedgerMaxEntriesPerLedger=5", "managedLedgerMinLedgerRolloverTimeMinutes=0")

    def policy(self, region, definition, name="p"):
        region.manage("PUT", f"policies/{self.vhost}/{name}", {"pattern": self.queue, "definition": definition})

    def fill(self, region, count, first=0):
        with region.connect(vhost=self.vhost) as connection:
            channel = connection.channel(confirms=True)
            channel.declare(self.queue)
            channel.bind(self.queue, channel.declare_exchange(self.exchange, "fanout"))
            self.publish(channel, numbered(count, first))

    def pass_a_queue(self, sender, receiver):
        """Returns when what the sender had before has arrived."""
        for name in ("first", "second"):
            self.channel(sender).declare(f"{sender.name}-{name}")
            self.await_count(receiver, 0, f"{sender.name}-{name}")

    def test_a_policy_of_one_region_limits_no_queue_of_the_other_until_both_have_it(self):
        space = self.new_vhost()
        self.fill(self.west, 10)
        self.policy(self.east, {"max-length": 3})
        replicate(self.both, space)
        self.pass_a_queue(self.east, self.west)
        self.pass_a_queue(self.west, self.east)
        self.assertEqual((self.count(self.west), self.count(self.east)), (10, None))
        self.assertIn("it could remove messages", gaps(self.west))
        self.assertIn("a policy here could remove its messages", gaps(self.east))
        self.policy(self.west, {"max-length": 3})
        self.await_count(self.east, 3)

    def test_a_queue_arrives_with_its_own_policy_and_later_policies_apply(self):
        space = self.new_vhost()
        self.policy(self.east, {"max-length": 8})
        self.fill(self.east, 5)
        replicate(self.both, space)
        self.await_count(self.west, 5)
        wait_until("the policy arrives", lambda: self.west.manage("GET", f"policies/{self.vhost}"))
        self.pass_a_queue(self.west, self.east)
        self.policy(self.west, {"max-length": 2})
        self.await_count(self.east, 2)

    def test_queues_under_a_length_limit_of_both_regions_are_not_merged(self):
        space = self.new_vhost()
        for region, first in (self.east, 0), (self.west, 100):
            self.policy(region, {"max-length": 5})
            self.fill(region, 5, first)
        replicate(self.both, space)
        self.pass_a_queue(self.east, self.west)
        self.pass_a_queue(self.west, self.east)
        wait_until("it is reported", lambda: "length limit could drop" in gaps(self.east))
        self.assertEqual(self.bodies(self.east), numbered(5))
        self.assertEqual(self.bodies(self.west), numbered(5, 100))

    def clean_up_west(self, leave, come_back, is_merged=False):
        space = self.new_vhost()
        for region in self.both if is_merged else [self.east]:
            self.fill(region, 0)
        replicate(self.both, space)
        self.fill(self.east, 3)
        self.await_count(self.west, 3)
        self.pass_a_queue(self.east, self.west)
        leave(space)
        time.sleep(0.5)  # brokers learn of it after the answer
        west = self.channel(self.west)
        west.call("queue.delete", queue=self.queue)
        west.call("exchange.delete", exchange=self.exchange)
        time.sleep(0.5)  # the age of a deletion lacks the time in which it is sent
        come_back(space)
        self.pass_a_queue(self.west, self.east)
        self.assertEqual(self.count(self.east), 3)
        wait_until("the queue is back", lambda: self.count(self.west) is not None)
        self.publish(self.channel(self.east), [b"later"], self.exchange)
        wait_until("it gets messages again", lambda: self.count(self.west))
        self.await_count(self.east, 4)
        self.channel(self.west).call("queue.delete", queue=self.queue)
        self.await_count(self.east, None)

    def test_a_region_that_was_off_the_list_deletes_nothing_when_it_returns(self):
        self.clean_up_west(lambda space: replicate([self.west], space), lambda space: replicate(self.both, space), True)

    def test_a_region_that_only_the_others_took_off_the_list_deletes_nothing(self):
        self.clean_up_west(lambda space: replicate([self.east], space), lambda space: replicate(self.both, space))

    def test_a_region_that_kept_its_queues_local_deletes_nothing(self):
        path = "namespaces/{}/property/geminga.amqpQueues"
        self.clean_up_west(lambda space: self.west.ask("PUT", path.format(space) + "/local"),
                           lambda space: self.west.ask("PUT", path.format(space) + "/shared"))

    def purge_west(self, leave, come_back, remove=None):
        space = self.new_vhost()
        path = f"persistent/{space}/amqp.{self.queue}"
        replicate(self.both, space)
        self.fill(self.east, 3)
        self.await_count(self.west, 3)
        self.publish(self.channel(self.west), numbered(2, 3))
        self.await_count(self.east, 5)
        leave(space)
        time.sleep(0.5)  # brokers learn of it after the answer
        if remove:
            remove(path)
        else:
            self.channel(self.west).call("queue.purge", queue=self.queue)
        self.await_count(self.west, 0)
        come_back(space)
        for body in numbered(5, 100):
            self.publish(self.channel(self.east), [body])
            self.await_count(self.west, 1)
            self.assertEqual(self.bodies(self.west), [body])
            wait_until("east has followed", lambda: self.count(self.east) <= 5)
            time.sleep(0.15)  # for a snapshot
        self.assertEqual(self.count(self.east), 5)

        def withholds():
            return "geminga.withheld" in str(self.west.ask("GET", f"{path}/internalStats"))
        self.assertTrue(withholds())
        self.assertEqual(self.bodies(self.east), numbered(5))
        wait_until("west tells snapshots again", lambda: not withholds())

    def test_a_purge_off_the_list_stays_in_its_region(self):
        self.purge_west(lambda space: replicate([self.west], space), lambda space: replicate(self.both, space))

    def test_a_purge_stays_in_a_region_that_only_the_others_took_off_the_list(self):
        self.purge_west(lambda space: replicate([self.east], space), lambda space: replicate(self.both, space))

    def test_a_purge_of_a_local_queue_stays_in_its_region(self):
        path = "namespaces/{}/property/geminga.amqpQueues"
        self.purge_west(lambda space: self.west.ask("PUT", path.format(space) + "/local"),
                        lambda space: self.west.ask("PUT", path.format(space) + "/shared"))

    def test_a_skip_or_expiry_off_the_list_stays_in_its_region_although_the_topic_was_loaded_again(self):
        for route in ("skip_all", "skip/1000", "expireMessages/0"):
            def remove(path, route=route):
                self.west.ask("PUT", f"{path}/unload")
                self.west.ask("POST", f"{path}/subscription/amqp/{route}")
                self.west.ask("PUT", f"{path}/unload")
            with self.subTest(route):
                self.purge_west(lambda space: replicate([self.west], space),
                                lambda space: replicate(self.both, space), remove)

    def test_a_restore_undoes_the_deletion_of_a_queue(self):
        data, backup = (f"{self.west.folder.name}/{name}" for name in ("data", "backup"))
        self.fill(self.east, 3)
        self.await_count(self.west, 3)
        self.west.end(signal.SIGKILL)
        shutil.copytree(data, backup)
        self.west.start()
        self.channel(self.east).call("queue.delete", queue=self.queue)
        self.await_count(self.west, None)
        self.west.end(signal.SIGKILL)
        shutil.rmtree(data)
        shutil.move(backup, data)
        self.west.start()
        self.west.ask("POST", "restore/adopt?force=true")
        wait_until("it is decided", lambda: self.count(self.east) is not None or self.count(self.west) is None)
        self.assertEqual(self.bodies(self.west), numbered(3))

    def test_a_queue_gets_the_messages_that_their_region_had_deleted_from_its_pulsar_topic(self):
        path = f"persistent/public/default/{self.exchange}"
        self.east.ask("PUT", path)
        self.east.ask("PUT", f"{path}/subscription/keeps", {"ledgerId": -1, "entryId": -1})
        with contextlib.closing(pulsar.Client(self.west.url, logger=QUIET)) as client:
            producer = client.create_producer(self.exchange, batching_enabled=False)
            for body in numbered(23):
                producer.send(body)
        self.west.ask("POST", f"{path}/retention", {"retentionTimeInMinutes": 0, "retentionSizeInMB": 0})

        def is_trimmed():
            self.west.ask("PUT", f"{path}/unload")  # deduplication keeps the ledgers until its snapshot
            self.west.ask("POST", f"{path}/trim")
            return self.west.ask("GET", f"{path}/internalStats")["numberOfEntries"] <= 5
        wait_until("west has deleted the older messages", is_trimmed)
        self.channel(self.east).declare(self.queue, {"x-pulsar-topic": self.exchange})
        self.await_count(self.east, 23)
        self.assertEqual(sorted(self.bodies(self.east), key=int), numbered(23))


class Groups(Regions):
    def commit(self, site, topic, partition, offset, group="g"):
        result(site.admin.alter_consumer_group_offsets(
            [ConsumerGroupTopicPartitions(group, [TopicPartition(topic, partition, offset)])]))
        wait_until("it has a mirror", lambda: site.stats(f"{topic}-partition-{partition}").get(
            "subscriptions", {}).get(f"kafka.{group}", {}).get("kafkaOffset") == offset)

    def offset(self, site, topic, group="g"):
        found = result(site.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)]))
        return next((item.offset for item in found.topic_partitions if item.topic == topic), None)

    def pass_a_group(self, site, other, topic):
        """Returns when what `site` has reported on the topic before has been committed."""
        for value in (8, 9):
            site.commit(topic, site.offsets(topic, 10)[value])
            other.wait_committed(topic, other.offsets(topic, 10)[value])

    def test_two_groups_from_before_the_sharing_stay_separate_on_new_topics(self):
        east, west = sites = self.east, self.west
        for site in sites:
            replicate([site])
            result(site.admin.create_topics([admin.NewTopic(site.name, 1)]))
            self.commit(site, site.name, 0, 0)
        replicate(sites)
        east.create("new")
        east.write("new", range(10))
        here, there = east.offsets("new", 10), west.offsets("new", 10)
        self.commit(east, "new", 0, here[6])
        self.pass_a_group(east, west, "new")
        self.assertIsNone(self.offset(west, "new"))
        self.assertIn("kafka.g", gaps(west))
        self.commit(west, "new", 0, there[2])
        self.commit(east, "new", 0, here[7])
        self.pass_a_group(east, west, "new")
        self.assertEqual((self.offset(east, "new"), self.offset(west, "new")), (here[7], there[2]))
        east.topic("POST", "new-partition-0", "/subscription/kafka.g/replicatedSubscriptionStatus", True)
        wait_until("they are joined", lambda: self.offset(west, "new") == there[7])

    def test_a_group_stays_that_another_region_has_deleted_while_it_was_off_the_list(self):
        east, west = self.east, self.west
        east.create("kept")
        east.write("kept", range(10))
        there = west.offsets("kept", 10)
        self.commit(east, "kept", 0, east.offsets("kept", 10)[6], "d")
        wait_until("it has arrived", lambda: self.offset(west, "kept", "d") == there[6])
        replicate([west])
        west.kill()
        result(east.admin.delete_consumer_groups(["d"]))
        wait_until("its mirror is gone", lambda: "kafka.d" not in east.stats("kept-partition-0")["subscriptions"])
        east.kill()
        west.start()
        west.ask("POST", "namespaces/public/default/replication", ["east", "west"])
        east.start()
        self.pass_a_group(east, west, "kept")
        self.assertEqual(self.offset(west, "kept", "d"), there[6])

    def share(self, site, topic, count):
        taken = set()

        def has_all():
            taken.update(int(record.value()) for record in consumer.poll(0.1))
            consumer.commit_sync()
            return len(taken) >= count
        with contextlib.closing(ShareConsumer(site.kafka | {"group.id": "shared"})) as consumer:
            consumer.subscribe([topic])
            wait_until("the records are shared", has_all)
        return taken

    def test_two_share_groups_from_before_the_sharing_stay_separate_on_new_topics(self):
        east, west = sites = self.east, self.west
        entry = admin.ConfigEntry("share.auto.offset.reset", "earliest",
                                  incremental_operation=admin.AlterConfigOpType.SET)
        for site in sites:
            replicate([site])
            result(site.admin.incremental_alter_configs(
                [admin.ConfigResource("group", "shared", incremental_configs=[entry])]))
            site.create(f"own-{site.name}")
            site.publish(f"own-{site.name}", [0])
            self.share(site, f"own-{site.name}", 1)
        replicate(sites)
        east.create("later")
        east.write("later", range(5))
        self.share(east, "later", 5)
        wait_until("west has heard of it", lambda: west.unacknowledged("later-partition-0", "kafka-share.shared") == 0)
        east.write("later", [5])
        self.assertLessEqual(set(range(5)), self.share(west, "later", 1))


class OpenSite(Site):
    def __init__(self, name, config):
        super().__init__(name, config)
        self.meta_port, = free_ports(1)

    def command(self):
        command = super().command()
        command[command.index("--meta-port") + 1] = str(self.meta_port)
        return command


class Subscriptions(RegionPair):
    site = OpenSite

    def test_replication_that_release_0_3_began_acknowledges_no_message_from_before(self):
        east, west, topic = self.east, self.west, "public/old/t"
        for site in (east, west):
            site.ask("PUT", "namespaces/public/old", {"replication_clusters": [site.name]})
        east.subscribe(topic, replicate_subscription_state_enabled=True).close()
        east.publish(topic, range(3))
        east.topic("PUT", topic, "/subscription/end", {"ledgerId": 2**63 - 1, "entryId": 2**63 - 1})
        east.topic("PUT", topic, "/unload")
        meta, path = KazooClient(f"127.0.0.1:{east.meta_port}"), "/managed-ledgers/public/old/persistent/t"
        meta.start(START_TIMEOUT_S)
        meta.create(f"{path}/pulsar.repl.west", meta.get(f"{path}/end")[0])  # it does not say where it began
        meta.stop()
        meta.close()
        replicate([east, west], "public/old")
        consumer = west.subscribe(topic, replicate_subscription_state_enabled=True)
        for number in range(3, 13):
            east.publish(topic, [number])
            self.assertEqual(numbers(consumer, 1), [number])
            wait_until("east has followed", lambda: east.unacknowledged(topic) <= 3)
        self.assertEqual(east.unacknowledged(topic), 3)


class Trimming(RegionPair):
    config = ("managedLedgerMaxEntriesPerLedger=5", "managedLedgerMinLedgerRolloverTimeMinutes=0",
              "brokerDeduplicationEntriesInterval=1")

    def test_acknowledgements_travel_although_their_ledgers_are_trimmed_at_once(self):
        consumer = self.east.subscribe("t", replicate_subscription_state_enabled=True)
        wait_until("west has the subscription", lambda: self.west.subscription("t"))
        self.east.publish("t", range(40))
        self.east.wait_sent("t")
        numbers(consumer, 40)
        consumer.close()
        self.east.topic("POST", "t", "/trim")
        wait_until("west has followed", lambda: self.west.unacknowledged("t") == 0)


if __name__ == "__main__":
    unittest.main()
