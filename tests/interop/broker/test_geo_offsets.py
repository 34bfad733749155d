"""Kafka's offsets in two regions: lag, and retention by timestamps."""

import json
import subprocess
import urllib.request

from confluent_kafka import ConsumerGroupTopicPartitions, TopicPartition, admin

from tests.interop.support.laggards import samples, status
from tests.interop.support.servers import program, wait_until
from tests.interop.support.value_regions import PATIENCE_S, ValueRegions

EARLIEST, LATEST = -2, -1


class Markers(ValueRegions):
    """The group has the name of the topic."""

    def commit(self, offset):
        """Commits in east, and waits for the marker that tells west."""
        client = admin.AdminClient(self.east.settings)
        request = ConsumerGroupTopicPartitions(self.topic, [TopicPartition(self.topic, 0, offset)])
        client.alter_consumer_group_offsets([request])[self.topic].result(PATIENCE_S)
        self.await_copies(self.path)

    def entries(self, region):
        return region.ask("GET", f"{self.path}/internalStats")["numberOfEntries"]

    def write_between_markers(self, values):
        self.east.create(self.topic)
        for value in values:
            offset = self.east.write(self.topic, [("k", value)])
            entries = self.entries(self.east)
            self.commit(offset + 1)
            wait_until("a marker follows", lambda before=entries: self.entries(self.east) > before)

    def run_admin(self, region, *words):
        return subprocess.run([program(), "admin", "--admin-url", region.http, *words], capture_output=True,
                              text=True, timeout=PATIENCE_S, check=False)

    def output(self, region, *words):
        done = self.run_admin(region, *words)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def lags(self, region):
        """By describe-group, and by the metric."""
        group = json.loads(self.output(region, "kafka", "describe-group", self.topic, "--json"))
        return [group.get("lag"), *samples(region.http, "geminga_kafka_group_lag_records", group=self.topic)]

    def test_the_lag_is_the_number_of_unread_records(self):
        self.write_between_markers("abc")
        self.assertEqual([region.offset_at(self.topic, LATEST) for region in self.regions], [3, 3])
        wait_until("west has the group",
                   lambda: self.run_admin(self.west, "kafka", "describe-group", self.topic).returncode == 0)
        for region in self.regions:
            wait_until("nothing waits", lambda region=region: self.lags(region) == [0, 0])
            self.assertNotIn("record", self.output(region, "topics", "why-blocked", self.topic, "-s", self.topic))
            report = status(region.http)
            self.assertNotIn(self.topic, str([report.get("laggingGroups"), report["notes"], report["problems"]]))
        self.west.write(self.topic, [("k", "d"), ("k", "e")])
        for region in self.regions:
            wait_until("two records wait", lambda region=region: self.lags(region) == [2, 2])
            self.assertEqual(region.records(self.topic), [(at, "k", value) for at, value in enumerate("abcde")])

    def test_nothing_blocks_a_group_in_a_log_of_markers(self):
        self.east.create(self.topic)
        self.commit(0)
        wait_until("a marker is stored", lambda: self.entries(self.east))
        wait_until("nothing waits", lambda: self.lags(self.east) == [0, 0])
        self.assertNotIn("record", self.output(self.east, "topics", "why-blocked", self.topic, "-s", self.topic))

    def test_the_earliest_message_is_the_one_at_the_log_start(self):
        self.write_between_markers("abc")
        start = self.east.records(self.topic)[1][0]
        client = admin.AdminClient(self.east.settings)
        for deletion in client.delete_records([TopicPartition(self.topic, 0, start)]).values():
            deletion.result(PATIENCE_S)
        url = f"{self.east.http}/admin/v2/{self.path}/examinemessage?initialPosition=earliest"
        with urllib.request.urlopen(url, timeout=PATIENCE_S) as answer:
            self.assertEqual(answer.read()[-1:], b"b")


class OldTimestamps(ValueRegions):
    config = ("replicationStartAt=earliest", "replicatedSubscriptionsSnapshotFrequencyMillis=50",
              "brokerDeduplicationEntriesInterval=1")  # a pending snapshot holds the log

    def has_deleted(self, region):
        for each in self.west, self.east:
            each.ask("POST", f"{self.path}/trim")
        return region.offset_at(self.topic, EARLIEST) > 0

    def test_a_copy_in_another_cluster_counts_from_its_arrival(self):
        self.east.create(self.topic, {"retention.ms": "604800000"})
        self.east.write(self.topic, [("a", "v")], time_ms=1 << 40)
        self.await_copies(self.path)
        wait_until("east deletes the record", lambda: self.has_deleted(self.east))
        self.assertFalse(any(self.has_deleted(self.west) for _ in range(10)))
