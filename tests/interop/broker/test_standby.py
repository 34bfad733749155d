"""`geminga region standby`, `switch` and `promote`: what they refuse, and what operators and clients are told."""

import contextlib
import itertools
import random
import re
import shutil
import signal
import subprocess
import unittest
import urllib.error

import confluent_kafka
import confluent_kafka.admin
import kafka
import pulsar
import websocket
from kazoo.client import KazooClient

from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.region_pair import PATIENCE_MS, QUIET
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import free_ports, program, wait_until


class StandbyTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.east, cls.west = cls.regions = [cls.enterClassContext(AllListeners(("replicationStartAt=latest",), name))
                                            for name in ("east", "west")]
        introduce(cls.regions)

    def setUp(self):
        self.space = f"public/{self._testMethodName[5:40]}"
        self.topic = f"{self.space}/t"
        for region in self.regions:
            region.ask("PUT", f"namespaces/{self.space}", {"replication_clusters": [region.name]})

    def run_in(self, region, verb, *words, status=0):
        done = subprocess.run([program(), "region", verb, self.space, *words, "--url", region.http],
                              capture_output=True, text=True, timeout=PATIENCE_MS / 1000, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def await_objection(self, text, *words):
        """A change that times out in east names only its last objection, which may be one that passes."""
        wait_until(f"the objection is '{text}'",
                   lambda: text in self.run_in(self.east, *words, "--timeout", "1", status=1))

    def turn_on(self):
        replicate(self.regions, self.space)
        said = self.run_in(self.east, "standby", "--active", "east")
        self.assertIn("is active in east, and on standby in west", said)
        return said

    def client(self, region, **options):
        client = pulsar.Client(region.url, logger=QUIET, **options)
        self.addCleanup(client.close)
        return client

    def publish(self, region, value, topic=None, **options):
        producer = self.client(region).create_producer(topic or self.topic)
        producer.send(value, **options)
        producer.close()

    def subscribe(self, region, topic, name="s"):
        return self.client(region).subscribe(topic, name, initial_position=pulsar.InitialPosition.Earliest)

    def backlog(self, region):
        """The entries that wait for the subscription `s`; 0 while it does not exist."""
        with contextlib.suppress(urllib.error.HTTPError, KeyError):
            return region.ask("GET", f"persistent/{self.topic}/stats")["subscriptions"]["s"]["msgBacklog"]
        return 0

    @contextlib.contextmanager
    def separated(self, *members):
        """Leads these addresses of each cluster to a closed port."""
        closed = free_ports(1)[0]
        wrong = {"serviceUrl": f"http://127.0.0.1:{closed}", "brokerServiceUrl": f"pulsar://127.0.0.1:{closed}"}
        pairs = list(zip(self.regions, reversed(self.regions)))
        for region, other in pairs:
            region.ask("POST", f"clusters/{other.name}",
                       other.addresses() | {key: wrong[key] for key in members or wrong})
        try:
            yield
        finally:
            for region, other in pairs:
                region.ask("POST", f"clusters/{other.name}", other.addresses())

    def test_mode_needs_the_same_two_clusters_in_both(self):
        self.assertIn("exactly two clusters", self.run_in(self.east, "standby", "--active", "east", status=1))
        self.east.ask("POST", f"namespaces/{self.space}/replication", ["east", "west"])
        self.assertIn("does not list exactly", self.run_in(self.east, "standby", "--active", "east", status=1))
        self.assertIn("mode is off", self.run_in(self.east, "promote", status=1))
        self.turn_on()
        self.assertIn("are east and west", self.run_in(self.east, "switch", "--to", "north", status=1))
        self.assertIn("--to CLUSTER or --abort", self.run_in(self.east, "switch", status=2))
        self.assertIn("east is active and answers", self.run_in(self.west, "promote", status=1))
        self.assertIn("in the active cluster", self.run_in(self.west, "standby", "--off", status=1))
        with self.assertRaises(urllib.error.HTTPError) as refusal:
            self.west.ask("POST", f"namespaces/{self.space}/replication", ["west"])
        with refusal.exception as answer:
            self.assertEqual(answer.code, 409)
        self.assertIn("mode is off", self.run_in(self.east, "standby", "--off"))
        self.publish(self.west, b"both write")

    def test_refusals_name_the_active_cluster(self):
        self.space, self.topic = "public/default", "t"
        self.turn_on()
        self.publish(self.east, b"first")
        with self.assertRaises(pulsar.NotAllowedError):
            self.client(self.west).create_producer(self.topic)
        self.assertEqual(self.subscribe(self.west, self.topic).receive(PATIENCE_MS).data(), b"first")
        producer = kafka.KafkaProducer(bootstrap_servers=f"127.0.0.1:{self.west.kafka_port}")
        self.addCleanup(producer.close)
        with self.assertRaisesRegex(kafka.errors.PolicyViolationError, "publish in cluster east"):
            producer.send(self.topic, b"second").get(PATIENCE_MS / 1000)
        with self.assertRaises(websocket.WebSocketBadStatusException) as refusal:
            websocket.create_connection(f"ws{self.west.http[4:]}/ws/v2/producer/persistent/{self.space}/{self.topic}",
                                        timeout=PATIENCE_MS / 1000)
        self.assertEqual(refusal.exception.status_code, 503)
        self.assertIn(b"publish in cluster east", refusal.exception.resp_body)

    def test_switch_that_times_out_changes_nothing(self):
        self.turn_on()
        with self.separated("brokerServiceUrl"):
            self.publish(self.east, b"stuck")
            self.assertRegex(self.run_in(self.west, "switch", "--to", "west", "--timeout", "1", status=1),
                             f"Nothing has changed.*{self.space}")
            self.publish(self.east, b"goes on")
        for _ in range(2):
            self.assertIn("is active in west", self.run_in(self.west, "switch", "--to", "west"))

    def test_stopped_producers_come_with_the_command_that_frees_them(self):
        replicate(self.regions, self.space)
        self.publish(self.east, b"holds it up", f"{self.space}/__half.shop.t", properties={"half.id": "1"})
        with subprocess.Popen([program(), "region", "standby", self.space, "--active", "west", "--url", self.east.http],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as change:
            wait_until("the hint is printed",
                       lambda: f"'geminga region switch {self.space} --abort'" in self.run_in(self.east, "standby"))
            self.run_in(self.east, "switch", "--abort")
        self.assertEqual(change.returncode, 1)

    def test_subscriptions_travel_without_being_asked_to(self):
        older = self.subscribe(self.east, self.topic, "older")
        self.turn_on()
        newer = self.subscribe(self.east, self.topic, "newer")
        for value in (b"consumed", b"waiting"):
            self.publish(self.east, value)
        for consumer in (older, newer):
            consumer.acknowledge(consumer.receive(PATIENCE_MS))
            consumer.close()
        self.run_in(self.east, "switch", "--to", "west")
        for name in ("older", "newer"):
            self.assertEqual(self.client(self.west).subscribe(self.topic, name).receive(PATIENCE_MS).data(), b"waiting")

    def test_subscriptions_have_arrived_when_the_mode_is_reported_on(self):
        replicate(self.regions, self.space)
        self.east.ask("PUT", f"persistent/{self.topic}/subscription/s")
        self.assertNotIn("could skip", self.turn_on())
        self.assertEqual(self.west.ask("GET", f"persistent/{self.topic}/subscriptions"), ["s"])

    def test_namesake_in_a_promoted_cluster_acknowledges_no_backlog_that_it_never_had(self):
        trimmed, retained = self.topic, f"{self.space}/retained"
        self.turn_on()
        forever = {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1}
        self.east.ask("POST", f"namespaces/{self.space}/retention", forever)
        self.west.ask("PUT", f"persistent/{retained}/subscription/keeper")
        for topic in (trimmed, retained):
            self.publish(self.east, b"waiting", topic)
        self.trim_in_west()
        with self.separated():
            for topic in (trimmed, retained):
                self.subscribe(self.east, topic).close()
            self.run_in(self.west, "promote")
            consumers = [self.client(self.west).subscribe(topic, "s") for topic in (trimmed, retained)]
        self.consume_past_a_snapshot(consumers[0])
        self.run_in(self.west, "switch", "--to", "east")
        for topic in (trimmed, retained):
            self.publish(self.east, b"later", topic)
        firsts = [self.subscribe(self.east, topic).receive(PATIENCE_MS).data() for topic in (trimmed, retained)]
        self.assertEqual(firsts, [b"waiting"] * 2)

    def test_name_like_a_system_topic_keeps_no_subscription_from_travelling(self):
        self.topic = f"{self.space}/__heartbeat"
        self.turn_on()
        self.run_in(self.west, "promote", "--force")
        consumer = self.subscribe(self.west, self.topic)
        for value in (b"consumed", b"waiting"):
            self.publish(self.west, value)
        consumer.acknowledge(consumer.receive(PATIENCE_MS))
        consumer.close()
        self.run_in(self.west, "switch", "--to", "east")
        self.assertEqual(self.subscribe(self.east, self.topic).receive(PATIENCE_MS).data(), b"waiting")

    def test_a_letter_that_was_sent_back_waits_in_the_other_cluster(self):
        self.turn_on()
        subscription = f"persistent/{self.topic}/subscription/s"
        consumer = self.client(self.east).subscribe(self.topic, "s", consumer_type=pulsar.ConsumerType.Shared,
                                                    negative_ack_redelivery_delay_ms=1)
        self.east.ask("PUT", f"{subscription}/properties", {"queue.retry.max": "0"})
        self.publish(self.east, b"letter")
        consumer.negative_acknowledge(consumer.receive(PATIENCE_MS))
        wait_until("it is a dead letter", lambda: not self.backlog(self.east))
        consumer.close()
        subprocess.run([program(), "admin", "--admin-url", self.east.http, "queues", "send-back", self.topic,
                        "-s", "s"], check=True, capture_output=True)
        self.run_in(self.east, "switch", "--to", "west")
        consumer = self.client(self.west).subscribe(self.topic, "s", consumer_type=pulsar.ConsumerType.Shared)
        self.assertEqual(consumer.receive(PATIENCE_MS).data(), b"letter")

    def test_a_quota_does_not_hold_up_the_replicator_for_consumers_of_the_other_cluster(self):
        self.turn_on()
        self.west.ask("POST", f"namespaces/{self.space}/backlogQuota",
                      {"limitSize": 100, "policy": "producer_request_hold"})
        self.subscribe(self.east, self.topic).close()
        self.publish(self.east, bytes(1000))
        wait_until("west has the backlog", lambda: self.backlog(self.west))
        self.west.ask("PUT", f"persistent/{self.topic}/unload")
        self.publish(self.east, b"later")
        reader = self.client(self.west).create_reader(self.topic, pulsar.MessageId.earliest)
        self.assertEqual([reader.read_next(PATIENCE_MS).data() for _ in range(2)], [bytes(1000), b"later"])

    def test_open_half_message_is_decided_after_a_switch(self):
        replicate(self.regions, self.space)
        companion, consumer = f"{self.space}/__half.shop.t", self.subscribe(self.west, self.topic)
        self.publish(self.east, b"from before the mode", companion, properties={"half.id": "1"})
        self.await_objection("half messages without a verdict", "standby", "--active", "west")
        self.turn_on()
        self.run_in(self.east, "switch", "--to", "west")
        self.publish(self.west, b"", companion, properties={"half.id": "1", "half.end": "commit"})
        self.assertEqual(consumer.receive(PATIENCE_MS).data(), b"from before the mode")

    def test_promotion_needs_force_while_an_error_comes_back(self):
        self.turn_on()
        self.west.ask("POST", "clusters/east", self.east.addresses() | {"serviceUrl": self.west.http})
        self.addCleanup(self.west.ask, "POST", "clusters/east", self.east.addresses())
        self.assertIn("may still serve producers", self.run_in(self.west, "promote", status=1))

    def test_unsent_topic_is_created_whatever_the_policy_says(self):
        policies = {"off": {"allowAutoTopicCreation": False},
                    "split": {"allowAutoTopicCreation": True, "topicType": "partitioned", "defaultNumPartitions": 2}}
        spaces = {f"public/unsent-{name}": policy for name, policy in policies.items()}
        # The second topic is Kafka's t-partition-0.
        topics = {"public/unsent-off": ("t", "t-unsent"),
                  "public/unsent-split": ("t-partition=0", "t-partition-0-unsent")}
        for self.space, policy in spaces.items():
            for region in self.regions:
                region.ask("PUT", f"namespaces/{self.space}", {"replication_clusters": [region.name]})
                region.ask("POST", f"namespaces/{self.space}/autoTopicCreation", policy)
                region.ask("PUT", f"persistent/{self.space}/{topics[self.space][0]}")
            self.turn_on()
            self.east.ask("PUT", f"persistent/{self.space}/{topics[self.space][0]}/subscription/keeps")
        values = [b"0", b"1", b"2"]
        with self.separated():
            for self.space in spaces:
                self.run_in(self.west, "promote")
                for value in values:
                    self.publish(self.east, value, f"{self.space}/{topics[self.space][0]}")
        for self.space in spaces:
            topic, copy = (f"{self.space}/{name}" for name in topics[self.space])
            self.run_in(self.east, "switch", "--to", "east")
            for region in self.regions:
                self.assertEqual(region.ask("GET", f"persistent/{self.space}/partitioned"), [])
                unsent = self.subscribe(region, copy, "unsent")
                self.assertEqual([unsent.receive(PATIENCE_MS).data() for _ in values], values)
            # The topic ends with hidden messages, for which no reader may wait.
            reader = self.client(self.east).create_reader(topic, pulsar.MessageId.earliest)
            self.assertFalse(reader.has_message_available())
            self.assertEqual(self.east.ask("GET", f"persistent/{topic}/lastMessageId")["entryId"], -1)

    def status(self, region):
        return next(space for space in region.ask("GET", "region/status")["namespaces"] if space["name"] == self.space)

    def records(self, region):
        """Offsets and values, as a Kafka consumer gets them."""
        partition = confluent_kafka.TopicPartition(self.topic, 0, confluent_kafka.OFFSET_BEGINNING)
        consumer = confluent_kafka.Consumer({"bootstrap.servers": f"127.0.0.1:{region.kafka_port}", "group.id": "none",
                                             "enable.auto.commit": False, "enable.partition.eof": True,
                                             "fetch.wait.max.ms": 10})
        consumer.assign([partition])
        found = []
        while not (record := consumer.poll(PATIENCE_MS / 1000)).error():
            found.append((record.offset(), record.value()))
        consumer.close()
        return found

    def fill_from_both(self, *values):
        """East publishes the first value, west the next one, and so on. East is active afterwards."""
        for value, region in zip(values, itertools.cycle(self.regions)):
            self.run_in(region, "switch", "--to", region.name)
            self.publish(region, value)
        self.run_in(self.east, "switch", "--to", "east")  # waits for nothing if east is active already
        wait_until("west has the values", lambda: not self.east.ask(
            "GET", f"persistent/{self.topic}/stats")["replication"]["west"]["replicationBacklog"])

    def keep_for_kafka(self):
        self.east.ask("PUT", f"persistent/{self.topic}", {"kafka.retention.ms": "-1"})

    def restart_west(self, change):
        self.west.end(signal.SIGKILL)
        change(f"{self.west.folder.name}/data")
        self.west.start()

    def test_topic_that_the_standby_has_lost_is_filled_again(self):
        self.turn_on()
        self.keep_for_kafka()
        self.east.ask("PUT", f"persistent/{self.topic}/subscription/s")
        self.fill_from_both(b"0", b"1", b"2", b"3")
        consumer = self.client(self.east).subscribe(self.topic, "s", consumer_type=pulsar.ConsumerType.Shared)
        for message in [consumer.receive(PATIENCE_MS) for _ in range(4)][1:3]:
            consumer.acknowledge(message)
        consumer.close()
        rate = f"namespaces/{self.space}/replicatorDispatchRate"
        self.east.ask("POST", rate, {"dispatchThrottlingRateInMsg": 1, "ratePeriodInSecond": 3600})
        self.west.ask("DELETE", f"persistent/{self.topic}?force=true")
        wait_until("east counts what west lacks", lambda: self.status(self.east)["loss"]["messages"] in (3, 4))
        self.run_in(self.east, "switch", "--to", "west", "--timeout", "1", status=1)
        self.east.ask("DELETE", rate)
        self.east.ask("PUT", f"persistent/{self.topic}/unload")
        self.run_in(self.east, "switch", "--to", "west")
        self.publish(self.west, b"4")
        self.assertEqual(self.records(self.west), [(i, b"%d" % i) for i in range(5)])
        consumer = self.client(self.west).subscribe(self.topic, "s", consumer_type=pulsar.ConsumerType.Shared)
        self.assertEqual([consumer.receive(PATIENCE_MS).data() for _ in range(3)], [b"0", b"3", b"4"])

    def test_standby_trims_no_backlog_during_a_refill(self):
        self.turn_on()
        topic, rate = f"persistent/{self.topic}", f"namespaces/{self.space}/replicatorDispatchRate"
        self.east.ask("PUT", f"{topic}/subscription/s")
        values = [b"%d" % i for i in range(6)]
        for value in values:
            self.publish(self.east, value)
        wait_until("they have arrived", lambda: self.status(self.east)["loss"]["messages"] == 0)
        self.east.ask("POST", rate, {"dispatchThrottlingRateInMsg": 2, "ratePeriodInSecond": 60})
        self.west.ask("DELETE", f"{topic}?force=true")
        wait_until("some have arrived again", lambda: self.status(self.east)["loss"]["messages"] in range(1, 6))
        self.west.ask("PUT", f"{topic}/unload")
        self.west.ask("POST", f"{topic}/trim")
        self.east.ask("DELETE", rate)
        self.east.ask("PUT", f"{topic}/unload")
        self.run_in(self.east, "switch", "--to", "west")
        consumer = self.client(self.west).subscribe(self.topic, "s")
        for value in values:
            self.assertEqual(consumer.receive(PATIENCE_MS).data(), value)

    def test_standby_that_has_lost_only_a_subscription_gets_it_before_the_next_message(self):
        self.turn_on()
        topic = f"persistent/{self.topic}"
        self.run_in(self.east, "switch", "--to", "west")
        self.west.ask("PUT", f"{topic}/subscription/s")
        self.run_in(self.east, "switch", "--to", "east")
        self.west.ask("DELETE", f"{topic}?force=true")
        self.publish(self.east, b"waits")
        wait_until("it has arrived", lambda: self.status(self.east)["loss"]["messages"] == 0)
        self.west.ask("PUT", f"{topic}/unload")
        self.west.ask("POST", f"{topic}/trim")
        self.run_in(self.east, "switch", "--to", "west")
        self.publish(self.west, b"later")
        self.assertEqual(self.client(self.west).subscribe(self.topic, "s").receive(PATIENCE_MS).data(), b"waits")

    def test_restored_standby_gets_only_what_it_lacks(self):
        self.turn_on()
        self.keep_for_kafka()
        self.fill_from_both(b"0")
        self.run_in(self.east, "switch", "--to", "west")
        self.publish(self.west, b"1")
        self.run_in(self.east, "switch", "--to", "east")
        self.restart_west(lambda data: shutil.copytree(data, f"{data}.backup"))
        self.run_in(self.east, "switch", "--to", "west")
        self.publish(self.west, b"2")
        self.run_in(self.east, "switch", "--to", "east")
        self.restart_west(lambda data: (shutil.rmtree(data), shutil.move(f"{data}.backup", data)))
        self.publish(self.east, b"3")
        self.assertIn("restore adopt", self.run_in(self.east, "switch", "--to", "west", status=1))
        self.west.ask("POST", "restore/adopt")
        self.run_in(self.east, "switch", "--to", "west")
        self.assertEqual(self.records(self.west), [(i, b"%d" % i) for i in range(4)])

    def test_promotion_tells_of_a_refill_that_has_not_ended(self):
        self.turn_on()
        self.fill_from_both(b"0")
        self.restart_west(lambda data: shutil.copytree(data, f"{data}.backup"))
        self.run_in(self.east, "switch", "--to", "west")
        self.publish(self.west, b"1")
        self.run_in(self.east, "switch", "--to", "east")
        with self.separated("brokerServiceUrl"):
            self.restart_west(lambda data: (shutil.rmtree(data), shutil.move(f"{data}.backup", data)))
            self.west.ask("POST", "restore/adopt")
            wait_until("it awaits the refill",
                       lambda: self.west.ask("GET", f"namespaces/{self.space}/standby")["resumedBeat"])
            self.assertIn("refill of west had not ended", self.run_in(self.west, "promote", "--force"))
        self.run_in(self.west, "switch", "--to", "east")
        self.assertNotIn("refill of", self.run_in(self.west, "promote", "--force"))

    def test_copy_takes_no_switch_for_a_promotion_and_is_told_to_adopt(self):
        self.turn_on()
        self.fill_from_both(b"0")
        self.run_in(self.east, "switch", "--to", "west")
        self.restart_west(lambda data: shutil.copytree(data, f"{data}.backup"))
        self.run_in(self.east, "switch", "--to", "east")
        self.restart_west(lambda data: (shutil.rmtree(data), shutil.move(f"{data}.backup", data)))
        self.addCleanup(self.west.ask, "POST", "restore/adopt")
        wait_until("it is on standby", lambda: "is active in east" in self.run_in(self.west, "standby"))
        self.assertNotIn("was promoted", self.run_in(self.west, "standby"))
        self.run_in(self.west, "promote", "--force")
        self.assertRegex(self.run_in(self.west, "switch", "--to", "east", "--timeout", "1", status=1),
                         "west may be a copy.*restore adopt")

    def test_standby_on_an_empty_disk_is_filled_although_nothing_is_published(self):
        self.turn_on()
        self.east.ask("PUT", f"persistent/{self.topic}/subscription/s")
        self.fill_from_both(b"0", b"1", b"2")
        self.assertEqual(self.records(self.east), [(i, b"%d" % i) for i in range(3)])  # only now it gets offsets
        self.restart_west(shutil.rmtree)
        self.west.ask("PUT", "clusters/east", self.east.addresses())
        self.west.ask("POST", "tenants/public", {"adminRoles": [], "allowedClusters": ["east", "west"]})
        self.west.ask("PUT", f"namespaces/{self.space}", {"replication_clusters": ["east", "west"]})
        self.run_in(self.east, "switch", "--to", "west")
        self.assertEqual(self.records(self.west), [(i, b"%d" % i) for i in range(3)])

    def test_messages_from_before_the_replication_are_sent_unless_later_ones_have_arrived(self):
        late = f"{self.space}/late"
        self.subscribe(self.east, self.topic).close()
        self.east.ask("PUT", f"persistent/{late}", {"kafka.retention.ms": "-1"})
        for topic in (self.topic, late):
            self.publish(self.east, b"old", topic)
        replicate(self.regions, self.space)
        wait_until("the topic is replicated", lambda: self.east.ask("GET", f"persistent/{late}/stats")["replication"])
        self.publish(self.east, b"new", late)
        wait_until("it has arrived", lambda: self.status(self.east)["loss"]["messages"] == 0)
        self.turn_on()
        self.await_objection("late: it retains messages from before the replication", "switch", "--to", "west")
        self.assertIsNone(self.status(self.east)["loss"]["messages"])
        self.west.ask("DELETE", f"persistent/{late}?force=true")
        self.run_in(self.east, "switch", "--to", "west")
        self.assertEqual(self.client(self.west).subscribe(self.topic, "s").receive(PATIENCE_MS).data(), b"old")
        self.topic = late
        self.assertEqual(self.records(self.west), [(0, b"old"), (1, b"new")])

    def replicators(self, topic):
        return self.east.ask("GET", f"persistent/{topic}/stats")["replication"]

    def forget_start(self, topic):
        """Makes the replicator's cursor one of Geminga 0.3, which has not noted where it began."""
        meta = KazooClient(self.east.meta)
        meta.start()
        self.addCleanup(meta.close)
        self.addCleanup(meta.stop)
        space, _, local = topic.rpartition("/")
        path = f"/managed-ledgers/{space}/persistent/{local}/pulsar.repl.west"
        self.east.ask("PUT", f"persistent/{topic}/unload")
        record = meta.get(path)[0]
        self.assertIn(b"geminga.hasStart", record)
        meta.set(path, record.replace(b"geminga.hasStart", b"ignored.hasStart").replace(b"geminga.uns", b"ignored.uns"))

    def test_release_before_has_begun_the_replication_and_only_a_true_lack_counts(self):
        late = f"{self.space}/late"
        self.keep_for_kafka()
        self.east.ask("PUT", f"persistent/{late}", {"kafka.retention.ms": "-1"})
        self.publish(self.east, b"old", late)
        replicate(self.regions, self.space)
        for topic in (self.topic, late):
            wait_until("it is replicated", lambda at=topic: self.replicators(at))
            self.publish(self.east, b"new", topic)
        wait_until("they have arrived", lambda: self.status(self.east)["loss"]["messages"] == 0)
        with self.separated():
            for topic in (self.topic, late):
                self.forget_start(topic)
        self.turn_on()
        wait_until("one is named", lambda: "it retains messages" in str(self.status(self.east)))
        self.await_objection("late: it retains messages from before the replication", "switch", "--to", "west")
        self.west.ask("DELETE", f"persistent/{late}?force=true")
        self.run_in(self.east, "switch", "--to", "west")
        self.assertEqual(self.records(self.west), [(0, b"new")])

    def consume_past_a_snapshot(self, consumer):
        """West publishes and consumes until east has got a position for the subscription `s`."""
        def acknowledged():
            cursor = self.east.ask("GET", f"persistent/{self.topic}/internalStats")["cursors"]["s"]
            return cursor["markDeletePosition"], cursor["individuallyDeletedMessages"]
        for _ in range(4):  # each report takes a tick, so a snapshot is among them
            self.publish(self.west, b"new")
            before = acknowledged()
            consumer.acknowledge(consumer.receive(PATIENCE_MS))
            wait_until("a report has arrived", lambda former=before: acknowledged() != former)

    def trim_in_west(self):
        for region in self.regions:
            wait_until("they have arrived", lambda at=region: self.status(at)["loss"]["messages"] == 0)
        topic = f"persistent/{self.topic}"
        self.west.ask("POST", f"namespaces/{self.space}/retention",
                      {"retentionTimeInMinutes": 0, "retentionSizeInMB": 0})
        self.west.ask("PUT", f"{topic}/unload")
        wait_until("they are trimmed", lambda: self.west.ask("POST", f"{topic}/trim") or not self.west.ask(
            "GET", f"{topic}/internalStats")["numberOfEntries"])

    def test_backlog_that_the_standby_had_trimmed_holds_up_a_switch_until_a_refill(self):
        replicate(self.regions, self.space)
        self.east.ask("PUT", f"persistent/{self.topic}/subscription/s")
        self.publish(self.east, b"old")
        self.trim_in_west()
        self.turn_on()
        self.await_objection("a backlog that the standby lacks", "switch", "--to", "west")
        self.assertIsNone(self.status(self.east)["loss"]["messages"])
        self.west.ask("DELETE", f"persistent/{self.topic}?force=true")
        self.run_in(self.east, "switch", "--to", "west")
        self.assertEqual(self.client(self.west).subscribe(self.topic, "s").receive(PATIENCE_MS).data(), b"old")

    def test_own_messages_that_a_promoted_standby_had_trimmed_stay_unacknowledged(self):
        replicate(self.regions, self.space)
        self.east.ask("PUT", f"persistent/{self.topic}/subscription/s")
        self.publish(self.west, b"old")
        self.trim_in_west()
        self.assertRegex(self.turn_on(), "could skip messages now.*/t: a subscription has a backlog that the standby")
        self.assertIsNone(self.status(self.east)["loss"]["messages"])
        self.run_in(self.west, "promote", "--force")
        wait_until("it is named", lambda: "a backlog that the active cluster lacks" in str(self.status(self.east)))
        consumer = self.client(self.west).subscribe(self.topic, "s")
        self.consume_past_a_snapshot(consumer)
        consumer.close()
        self.run_in(self.west, "switch", "--to", "east")
        self.assertEqual(self.client(self.east).subscribe(self.topic, "s").receive(PATIENCE_MS).data(), b"old")

    def test_topic_that_is_older_than_its_offsets_is_named_until_a_refill(self):
        def named(region):
            return [gap["examples"] for gap in self.status(region)["gaps"] if gap["kind"] == "offsets"]
        self.turn_on()
        self.subscribe(self.east, self.topic).close()
        self.publish(self.east, b"old")
        wait_until("it has arrived", lambda: self.status(self.east)["loss"]["messages"] == 0)
        self.assertEqual(named(self.east), [])
        self.assertEqual(self.records(self.east), [(0, b"old")])
        self.assertEqual(named(self.east), [[f"persistent://{self.topic}"]])
        self.west.ask("DELETE", f"persistent/{self.topic}?force=true")
        self.run_in(self.east, "switch", "--to", "west")
        self.assertEqual(self.records(self.west), [(0, b"old")])
        self.assertEqual(named(self.east) + named(self.west), [])

    def test_own_backlog_that_the_standby_had_trimmed_is_still_missing_after_its_restore(self):
        replicate(self.regions, self.space)
        self.east.ask("PUT", f"persistent/{self.topic}/subscription/s")
        self.publish(self.west, b"old")
        self.trim_in_west()
        self.turn_on()
        self.restart_west(lambda data: shutil.copytree(data, f"{data}.older"))
        self.publish(self.east, b"new")
        wait_until("it has arrived", lambda: not self.replicators(self.topic)["west"]["replicationBacklog"])
        self.restart_west(lambda data: (shutil.rmtree(data), shutil.move(f"{data}.older", data)))
        self.addCleanup(self.west.ask, "POST", "restore/adopt")
        refilled = f"all messages again topic=persistent://{self.topic}"
        wait_until("it is refilled", lambda: refilled in self.east.whole_log())
        wait_until("it is named", lambda: "a backlog that the standby lacks" in str(self.status(self.east)))

    def test_backlog_of_deleted_records_outlasts_a_refill_and_a_promotion(self):
        self.turn_on()
        self.keep_for_kafka()
        self.subscribe(self.east, self.topic).close()
        for value in (b"deleted", b"kept"):
            self.publish(self.east, value)
        admin = confluent_kafka.admin.AdminClient({"bootstrap.servers": f"127.0.0.1:{self.east.kafka_port}"})
        for answer in admin.delete_records([confluent_kafka.TopicPartition(self.topic, 0, 1)]).values():
            answer.result()
        self.west.ask("DELETE", f"persistent/{self.topic}?force=true")
        self.run_in(self.east, "switch", "--to", "west")
        self.assertEqual(self.records(self.west), [(1, b"kept")])
        self.run_in(self.east, "promote", "--force")
        self.run_in(self.east, "switch", "--to", "west")
        self.assertEqual(self.subscribe(self.west, self.topic).receive(PATIENCE_MS).data(), b"deleted")

    def test_pause_of_the_replication_is_filled(self):
        self.keep_for_kafka()
        self.turn_on()
        self.fill_from_both(b"0", b"1")
        self.run_in(self.east, "standby", "--off")
        self.east.ask("POST", f"namespaces/{self.space}/replication", ["east"])
        wait_until("it has ended", lambda: "pulsar.repl.west" not in self.east.ask(
            "GET", f"persistent/{self.topic}/internalStats")["cursors"])
        self.publish(self.east, b"2")
        self.turn_on()
        wait_until("it has arrived", lambda: [value for _, value in self.records(self.west)] == [b"0", b"1", b"2"])

    def check_group_after_termination(self, name, regions):
        self.space, self.topic = "public/default", f"public/default/{name}"
        self.turn_on()
        self.keep_for_kafka()
        self.publish(self.east, b"last")
        wait_until("it has arrived", lambda: self.records(self.west))
        for region in regions:
            region.ask("POST", f"persistent/{self.topic}/terminate")
        east, west = (confluent_kafka.Consumer({"bootstrap.servers": f"127.0.0.1:{region.kafka_port}",
                                                "group.id": name}) for region in self.regions)
        self.addCleanup(east.close)
        self.addCleanup(west.close)
        offsets = [confluent_kafka.TopicPartition(name, 0, 1)]
        east.commit(offsets=offsets, asynchronous=False)
        wait_until("west has the offset", lambda: west.committed(offsets, PATIENCE_MS / 1000)[0].offset == 1)

    def test_terminated_topic_tells_the_standby_of_a_new_group(self):
        self.check_group_after_termination("ended", [self.east])

    def test_terminated_standby_gets_a_new_group(self):
        self.check_group_after_termination("both-ended", self.regions)

    def test_markers_of_a_terminated_topic_hold_no_switch_up(self):
        self.turn_on()
        path = f"persistent/{self.topic}"
        for name in ("s", "other"):
            self.east.ask("PUT", f"{path}/subscription/{name}")
        self.publish(self.east, b"last")
        wait_until("it has arrived", lambda: [value for _, value in self.records(self.west)] == [b"last"])
        self.west.ask("POST", f"{path}/terminate")
        self.east.ask("POST", f"{path}/subscription/s/skip_all")
        self.await_objection("consume or skip", "switch", "--to", "west")
        self.east.ask("DELETE", f"{path}/subscription/other")
        wait_until("a report is in the backlog", lambda: self.backlog(self.east))
        self.east.ask("PUT", f"{path}/unload")
        self.assertIn("is active in west", self.run_in(self.east, "switch", "--to", "west", "--timeout", "10"))

    def test_promotion_names_a_torn_transaction_and_its_rest_is_unsent(self):
        self.turn_on()
        self.keep_for_kafka()
        self.east.ask("PUT", f"persistent/{self.topic}/subscription/s")
        producer = confluent_kafka.Producer({"bootstrap.servers": f"127.0.0.1:{self.east.kafka_port}",
                                             "transactional.id": "torn", "retry.backoff.ms": 10})
        producer.init_transactions()

        def commit(*values):
            producer.begin_transaction()
            for value in values:
                producer.produce(self.topic, value, partition=0)
                producer.flush()
            producer.commit_transaction()
        commit(b"whole")
        # The replicator stops in front of a message that is too large for the standby.
        self.west.ask("POST", f"persistent/{self.topic}/maxMessageSize", 500)
        wait_until("the limit holds", lambda: self.west.ask("GET", f"persistent/{self.topic}/maxMessageSize") == 500)
        rest = random.randbytes(1000)
        commit(b"half", rest)
        wait_until("the first half has arrived", lambda: self.status(self.east)["loss"]["messages"] == 1)
        with self.separated():
            torn = re.search(rf"may be missing:\n  persistent://{self.topic}  (\d+/\d+)\n",
                             self.run_in(self.west, "promote"))
            self.west.ask("DELETE", f"persistent/{self.topic}/maxMessageSize")
        self.run_in(self.east, "switch", "--to", "west")
        unsent = self.subscribe(self.east, f"{self.topic}-unsent", "unsent").receive(PATIENCE_MS)
        self.assertEqual((unsent.data(), unsent.properties()["ORIGIN_TRANSACTION"]), (rest, torn and torn[1]))

    def test_chunked_message_that_a_promotion_has_torn_is_unsent_as_a_whole(self):
        self.turn_on()
        rate, value = f"namespaces/{self.space}/replicatorDispatchRate", random.randbytes(11 << 20)
        self.east.ask("POST", rate, {"dispatchThrottlingRateInByte": 1 << 20, "ratePeriodInSecond": 3600})
        self.keep_for_kafka()
        self.client(self.east).create_producer(self.topic, chunking_enabled=True).send(value)
        wait_until("the first chunk has arrived", lambda: self.replicators(self.topic)["west"]["msgOutCount"])
        self.run_in(self.west, "promote", "--force")
        self.east.ask("DELETE", rate)
        self.east.ask("PUT", f"persistent/{self.topic}/unload")
        wait_until("it is set aside", lambda: f"persistent://{self.topic}-unsent" in self.east.ask(
            "GET", f"persistent/{self.space}"))
        unsent = self.subscribe(self.east, f"{self.topic}-unsent", "unsent")
        self.assertTrue(unsent.receive(PATIENCE_MS).data() == value)

    def test_unsent_messages_count_until_they_are_copied_and_no_shadow_shows_them(self):
        self.turn_on()
        shadow, quota = f"{self.space}/shadow", f"persistent/{self.topic}-unsent/maxMessageSize"
        self.keep_for_kafka()
        self.east.ask("PUT", f"persistent/{self.topic}-unsent")
        self.east.ask("POST", quota, 10)
        self.east.ask("PUT", f"persistent/{shadow}", {"PULSAR.SHADOW_SOURCE": f"persistent://{self.topic}"})
        self.east.ask("PUT", f"persistent/{self.topic}/shadowTopics", [f"persistent://{shadow}"])
        self.fill_from_both(b"sent")
        self.subscribe(self.east, shadow).close()
        with self.separated():
            self.run_in(self.west, "promote")
            self.publish(self.east, b"unsent, and too large")
        self.run_in(self.east, "switch", "--to", "west")
        wait_until("the replicator has passed it", lambda: not self.east.ask(
            "GET", f"persistent/{self.topic}/stats")["replication"]["west"]["replicationBacklog"])
        self.assertEqual(self.status(self.east)["loss"]["messages"], 1)
        self.east.ask("DELETE", quota)
        wait_until("it is safe", lambda: self.status(self.east)["loss"]["messages"] == 0)
        self.publish(self.west, b"later")
        consumer = self.subscribe(self.east, shadow)
        self.assertEqual([consumer.receive(PATIENCE_MS).data() for _ in range(2)], [b"sent", b"later"])

    def test_namespace_that_is_created_again_gets_producers(self):
        self.turn_on()
        self.west.restart(signal.SIGKILL)
        self.run_in(self.east, "standby", "--off")
        for region in self.regions:
            region.ask("POST", f"namespaces/{self.space}/replication", [region.name])
            region.ask("DELETE", f"namespaces/{self.space}")
        self.setUp()
        replicate(self.regions, self.space)
        self.run_in(self.east, "standby", "--active", "west")
        self.publish(self.west, b"accepted")

    def test_of_two_promotions_the_higher_epoch_wins_and_nothing_is_lost(self):
        self.turn_on()
        with self.separated():
            self.east.restart(signal.SIGKILL)
            with self.assertRaises((pulsar.Timeout, pulsar.ServiceUnitNotReady)):
                self.client(self.east, operation_timeout_seconds=1).create_producer(self.topic)
            self.assertIn("producers are refused until the other cluster", self.east.whole_log())
            for region in self.regions:
                said = self.run_in(region, "promote")
                self.assertIn("the higher epoch wins", said)
                self.assertEqual("keeps its epoch" in said, region is self.east)
                self.publish(region, region.name.encode())
        self.assertIn("west was promoted while east was active", self.run_in(self.east, "switch", "--to", "west"))
        self.run_in(self.east, "switch", "--to", "east")
        for region in self.regions:
            self.assertEqual(self.subscribe(region, self.topic).receive(PATIENCE_MS).data(), b"west")
            unsent = self.subscribe(region, f"{self.topic}-unsent", "unsent").receive(PATIENCE_MS)
            self.assertEqual((unsent.data(), unsent.properties()["REAL_TOPIC"]),
                             (b"east", f"persistent://{self.topic}"))
