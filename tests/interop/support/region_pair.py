"""Two regions that replicate to each other, and what operators do to them: kill, back up, restore, install anew."""

import itertools
import logging
import shutil
import signal
import unittest
import urllib.error
import urllib.request

import pulsar

from tests.interop.support.regions import Region, introduce, replicate
from tests.interop.support.servers import wait_until

PATIENCE_MS = 60000
QUIET = logging.getLogger("region_pair")
QUIET.setLevel(logging.CRITICAL)


class Site(Region):
    """A region with a client, which ends with the server."""

    def start(self):
        super().start()
        self.client = pulsar.Client(self.url, logger=QUIET)

    def kill(self):
        if self.process.poll() is None:
            self.client.close()
            self.end(signal.SIGKILL)

    def back_up(self):
        self.kill()
        shutil.rmtree(f"{self.folder.name}/backup", ignore_errors=True)
        shutil.copytree(f"{self.folder.name}/data", f"{self.folder.name}/backup")
        self.start()

    def restore(self):
        self.kill()
        shutil.rmtree(f"{self.folder.name}/data")
        shutil.move(f"{self.folder.name}/backup", f"{self.folder.name}/data")
        self.start()

    def install_anew(self, other):
        self.kill()
        shutil.rmtree(f"{self.folder.name}/data")
        self.start()
        names = [self.name, other.name]
        self.ask("PUT", f"clusters/{other.name}", other.addresses())
        self.ask("POST", "tenants/public", {"adminRoles": [], "allowedClusters": names})
        self.ask("POST", "namespaces/public/default/replication", names)

    def topic(self, method, topic, rest="", body=None):
        """`topic` is "name" in public/default, or "tenant/namespace/name"."""
        return self.ask(method, f"persistent/{topic if '/' in topic else 'public/default/' + topic}{rest}", body)

    def stats(self, topic):
        """Empty while the topic is missing or being loaded."""
        try:
            return self.topic("GET", topic, "/stats")
        except urllib.error.HTTPError as error:
            error.close()
            if error.code not in (404, 503):
                raise
            return {}

    def replication(self, topic):
        return next(iter(self.stats(topic).get("replication", {}).values()), {})

    def subscription(self, topic):
        return self.stats(topic).get("subscriptions", {}).get("s")

    def unacknowledged(self, topic, name="s"):
        """The entries in the backlog of a subscription, without markers. None while it is missing."""
        if name not in self.stats(topic).get("subscriptions", {}):
            return None
        path = f"{self.http}/admin/v2/persistent/{topic if '/' in topic else 'public/default/' + topic}"
        count = 0
        for place in itertools.count(1):
            try:
                with urllib.request.urlopen(f"{path}/subscription/{name}/position/{place}",
                                            timeout=PATIENCE_MS / 1000) as answer:
                    count += answer.headers["X-Pulsar-producer-name"] != "pulsar.marker"
            except urllib.error.HTTPError as error:
                error.close()
                if error.code != 404:
                    raise
                return count
        return None

    def wait_sent(self, topic):
        wait_until(f"{topic} is replicated", lambda: self.replication(topic).get("replicationBacklog") == 0)

    def wait_held_up(self, topic, words):
        wait_until(f"{topic} is held up by '{words}'", lambda: words in self.replication(topic).get("heldUpBy", ""))

    def metric(self, name, topic):
        with urllib.request.urlopen(f"{self.http}/metrics", timeout=PATIENCE_MS / 1000) as answer:
            lines = answer.read().decode().splitlines()
        rows = [line for line in lines if line.startswith(name + "{") and f'/{topic}"' in line]
        return [float(row.split("} ")[1].split()[0]) for row in rows]

    def logged(self, words):
        with open(f"{self.folder.name}/log", errors="replace") as log:
            return sum(words in line for line in log)

    def publish(self, topic, values, **options):
        producer = self.client.create_producer(topic, batching_enabled=False, block_if_queue_full=True)
        for value in values:
            producer.send_async(str(value).encode(), None, **options)
        producer.flush()
        producer.close()

    def subscribe(self, topic, **options):
        return self.client.subscribe(topic, "s", **{"initial_position": pulsar.InitialPosition.Earliest, **options})

    def content(self, topic):
        """The numbers in the topic, without acknowledging any."""
        self.publish(topic, ["end"], disable_replication=True)
        reader = self.client.create_reader(topic, pulsar.MessageId.earliest)
        values = [int(text) for text in iter(lambda: reader.read_next(PATIENCE_MS).data(), b"end")]
        reader.close()
        return values


def consume(consumer, count):
    messages = []
    for _ in range(count):
        messages.append(consumer.receive(PATIENCE_MS))
        consumer.acknowledge(messages[-1])
    return messages


def numbers(consumer, count):
    return [int(message.data()) for message in consume(consumer, count)]


class RegionPair(unittest.TestCase):
    site = Site
    config = ("replicatedSubscriptionsSnapshotFrequencyMillis=100",)

    @classmethod
    def setUpClass(cls):
        cls.east, cls.west = sites = [cls.site(name, cls.config) for name in ("east", "west")]
        for site in sites:
            cls.addClassCleanup(site.folder.cleanup)
            site.start()
            cls.addClassCleanup(site.kill)
        introduce(sites)
        replicate(sites)

    def namespace(self, name, is_two_way=True):
        """Returns the name of a topic in a new namespace that east replicates to west."""
        for site in (self.east, self.west):
            site.ask("PUT", f"namespaces/public/{name}", {"replication_clusters": [site.name]})
        for site in (self.east, self.west) if is_two_way else (self.east,):
            site.ask("POST", f"namespaces/public/{name}/replication", ["east", "west"])
        return f"public/{name}/t"
