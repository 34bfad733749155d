"""A region goes back to an older backup, runs, and then returns to a newer one."""

import shutil
import subprocess
import unittest
from pathlib import Path

from tests.interop.support.region_pair import RegionPair
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until


def run(*words):
    subprocess.run([program(), *map(str, words)], check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                   timeout=START_TIMEOUT_S)


class Snapshots(RegionPair):
    """East is saved by copying its directory."""

    def path(self, name):
        return Path(self.east.folder.name, name)

    def save(self, name):
        self.east.kill()
        shutil.copytree(self.path("data"), self.path(name))
        self.east.start()

    def put_back(self, name):
        shutil.copytree(self.path(name), self.path("data"))

    def return_to(self, name):
        self.east.kill()
        shutil.rmtree(self.path("data"))
        self.put_back(name)
        self.east.start()
        run("restore", "adopt", "--force", "--admin-url", self.east.http)

    def replicate(self, topic, values):
        """Sends the numbers in a ledger of their own."""
        self.east.publish(topic, values)
        self.east.wait_sent(topic)
        self.east.topic("PUT", topic, "/unload")

    def test_backlog_of_the_newer_backup_arrives(self):
        ledgers = {"few": 1, "many": 20}
        for topic in ledgers:
            self.west.subscribe(topic).close()
            self.replicate(topic, [0])
        self.save("older")
        self.west.kill()
        for topic in ledgers:
            self.east.publish(topic, [1, 2])
        self.save("newer")
        self.return_to("older")
        self.west.start()
        for topic, count in ledgers.items():
            for first in range(3, 3 + 3 * count, 3):
                self.replicate(topic, range(first, first + 3))
        self.west.kill()
        self.west.start()
        self.return_to("newer")
        for topic, count in ledgers.items():
            with self.subTest(topic):
                self.replicate(topic, [100])
                self.assertEqual(self.west.content(topic), [0, *range(3, 3 + 3 * count), 1, 2, 100])

    def test_backlog_from_before_the_replication_began_arrives(self):
        topic = "public/late/t"

        def publish_then_replicate(values):
            self.east.publish(topic, values)
            self.east.ask("POST", "namespaces/public/late/replication", ["east", "west"])
            wait_until("it has a replicator", lambda: self.east.replication(topic))

        for site in (self.east, self.west):
            site.ask("PUT", "namespaces/public/late", {"replication_clusters": [site.name]})
            site.subscribe(topic).close()
        self.save("local")
        self.west.kill()
        publish_then_replicate([1, 2])
        self.save("replicated")
        self.return_to("local")
        self.west.start()
        publish_then_replicate([3, 4, 5])
        self.east.wait_sent(topic)
        self.return_to("replicated")
        self.replicate(topic, [6])
        self.assertEqual(self.west.content(topic), [3, 4, 5, 1, 2, 6])

    def test_backlog_that_was_sent_after_the_backup_arrives_once(self):
        self.west.subscribe("sent").close()
        self.replicate("sent", [0])
        self.west.kill()
        self.east.publish("sent", [1, 2])
        self.save("only")
        self.west.start()
        for number in range(3, 12):
            self.replicate("sent", [number])
        self.return_to("only")
        self.replicate("sent", [12])
        self.assertEqual(self.west.content("sent"), list(range(13)))


class Backups(Snapshots):
    """East is saved by `geminga backup`."""

    def save(self, name):
        self.path(name).mkdir()
        self.path("key").write_text("k" * 40)
        run("backup", "--to", self.path(name), "--key-file", self.path("key"), "--admin-url", self.east.http)

    def put_back(self, name):
        run("restore", "--from", self.path(name), "--key-file", self.path("key"), "--data-dir", self.path("data"))


class NoRestore(RegionPair):
    """A log that never went back is not taken for a backup, although its description leaves ledgers out."""

    config = ("managedLedgerMaxEntriesPerLedger=1", "managedLedgerMinLedgerRolloverTimeMinutes=0")

    def test_long_topic_that_is_replicated_anew_arrives_once(self):
        topic = self.namespace("long", is_two_way=False)
        for site in (self.east, self.west):
            site.subscribe(topic).close()
        producer = self.east.client.create_producer(topic, batching_enabled=False)
        for number in range(530):
            producer.send(str(number).encode())
        self.east.wait_sent(topic)
        self.east.ask("POST", "namespaces/public/long/replication", ["east"])
        wait_until("the cursor is gone",
                   lambda: "pulsar.repl.west" not in self.east.topic("GET", topic, "/internalStats")["cursors"])
        for number in range(530, 550):
            producer.send(str(number).encode())
        self.assertGreaterEqual(len(self.east.topic("GET", topic, "/internalStats")["ledgers"]), 550)
        self.east.ask("POST", "namespaces/public/long/replication", ["east", "west"])
        self.east.wait_sent(topic)
        self.assertEqual(self.west.content(topic), list(range(550)))


if __name__ == "__main__":
    unittest.main()
