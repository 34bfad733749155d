"""Retention by Kafka's timestamps in two regions."""

from tests.interop.support.servers import wait_until
from tests.interop.support.value_regions import ValueRegions

EARLIEST = -2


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
