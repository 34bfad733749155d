"""Share groups and group.protocol=consumer with Kafka's Java client and tools."""

import contextlib
import signal
import subprocess
import unittest

from confluent_kafka import Producer

from tests.interop.support.kafka_java import PATIENCE_S, ApacheKafka, program_command, run, tool
from tests.interop.support.kafka_messages import KafkaWire
from tests.interop.support.kafka_servers import KafkaBrokers, KafkaStandalone
from tests.interop.support.laggards import samples
from tests.interop.support.servers import wait_until

HEARTBEAT = "geminga.kafkaHeartbeatIntervalMs=200"
# Kafka 4.4 prints the same, except that its start offsets lag behind: 0+7 and 8+0.
STORY = """\
0#1 1#1 2#1 3#1 [Optional.empty]
offsets [1+7]
1#1 [Optional.empty]
state Stable [[story-0]]
reset GroupNotEmptyException
delete GroupNotEmptyException
as consumer group GroupIdNotFoundException
state Empty []
reset null
offsets [7+3]
7#1 8#1 9#1 [Optional.empty]
8#2 [Optional.empty]
offsets [10+0]
delete offsets null
offsets []
delete null
state GroupIdNotFoundException
"""


class Shares(unittest.TestCase):
    maxDiff = None

    def test_the_story_is_that_of_apache_kafka(self):
        with KafkaBrokers(2, [HEARTBEAT]) as cluster:
            self.assertEqual(run(program_command("Assigned", cluster.bootstrap, "story")), STORY)

    def test_a_rolling_change_of_the_protocol_repeats_nothing_and_is_in_the_offsets_topic(self):
        with KafkaBrokers(2, [HEARTBEAT]) as cluster:
            output = run(program_command("Rolling", cluster.bootstrap))
        for group in "eager", "cooperative", "static":
            self.assertIn(f"{group}: Classic Consumer Consumer Consumer Consumer Consumer Classic, faults []",
                          output.splitlines()[-3:])
        for record in ("OffsetCommitValue(offset=", "GroupMetadataValue(protocolType='consumer'",
                       "ConsumerGroupMetadataValue(epoch=", "partitionsPendingRevocation=[]",
                       "subscribedTopicNames=[static], subscribedTopicRegex='', rebalanceTimeoutMs=300000"):
            self.assertIn(record, output)

    def test_the_tools_work(self):
        with KafkaStandalone([HEARTBEAT]) as server:
            def call(name, *arguments):
                return tool(name, "--bootstrap-server", server.bootstrap, "--group", "workers", *arguments)
            producer = Producer({"bootstrap.servers": server.bootstrap, "enable.idempotence": True, "log_level": 0})
            for value in "abc":
                producer.produce("jobs", value)
            self.assertEqual(producer.flush(PATIENCE_S), 0)
            call("ConfigCommand", "--alter", "--add-config", "share.auto.offset.reset=earliest")
            self.assertIn("share.auto.offset.reset=earliest", call("ConfigCommand", "--describe"))
            self.assertEqual(call("consumer.ConsoleShareConsumer", "--topic", "jobs", "--max-messages", 3), "a\nb\nc\n")
            call("consumer.group.ShareGroupCommand", "--reset-offsets", "--topic", "jobs", "--to-earliest", "--execute")
            self.assertRegex(call("consumer.group.ShareGroupCommand", "--describe"), r"workers +jobs +0 +0 +3")
            wait_until("the metric has the same lag", lambda: samples(
                server.http, "geminga_kafka_group_lag_records", group="workers", type="share") == [3], PATIENCE_S)

    def test_faults_cost_no_record_no_acknowledgement_and_no_rebalance(self):
        with KafkaBrokers(2, [HEARTBEAT]) as cluster:
            program = self.enterContext(subprocess.Popen(program_command("Assigned", cluster.bootstrap, "faults"),
                                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
            self.addCleanup(program.kill)
            faults = (lambda: cluster.ask("PUT", "namespaces/public/default/unload"),
                      lambda: cluster.ask("PUT", "namespaces/pulsar/system/unload"),
                      lambda: cluster.restart(0), lambda: cluster.restart(1),
                      lambda: cluster.restart(0, signal.SIGTERM))
            for fault in faults:
                print(file=program.stdin, flush=True)
                self.assertEqual(program.stdout.readline(), "sent\n")
                fault()
            self.assertEqual(program.communicate("\n")[0], "sent\nshared 18000 consumed 18000 repeated 0 revoked 0\n")


class Handover(unittest.TestCase):
    """The first member was told to take both partitions when a second one joins."""

    def join_two(self, server, name):
        """Returns a function that sends a member's heartbeat, and returns how many partitions it is told."""
        wire = self.enterContext(contextlib.closing(KafkaWire(int(server.bootstrap.rpartition(":")[2]))))
        topic, = wire.ask("CreateTopics", 7, Topics=[{"Name": name, "NumPartitions": 2, "ReplicationFactor": 1}],
                          timeoutMs=60000)["Topics"]
        wait_until("the group has a coordinator", lambda: not wire.ask("FindCoordinator", 3, Key=name)["ErrorCode"])
        epochs, told = {"first": 0, "second": 0}, {"first": [], "second": []}

        def beat(member, owned=()):
            answer = wire.ask("ConsumerGroupHeartbeat", 1, GroupId=name, MemberId=member, MemberEpoch=epochs[member],
                              RebalanceTimeoutMs=300000, SubscribedTopicNames=[name],
                              TopicPartitions=[{"TopicId": topic["TopicId"], "Partitions": owned}] if owned else [])
            if answer["ErrorCode"]:
                return None
            epochs[member] = answer["MemberEpoch"]
            told[member] = [index for each in answer["Assignment"]["TopicPartitions"] for index in each["Partitions"]]
            return len(told[member])

        wait_until("the first member is told both", lambda: beat("first") == 2, PATIENCE_S)
        wait_until("the second has joined", lambda: beat("second") == 0, PATIENCE_S)
        return beat

    def assert_second_waits(self, beat):
        wait_until("the first is told one", lambda: beat("first", [0, 1]) == 1, PATIENCE_S)
        self.assertEqual(beat("second"), 0)

    def test_a_partition_that_a_member_reports_waits_for_it_as_in_apache_kafka(self):
        for kind in ApacheKafka, KafkaStandalone:
            with self.subTest(kind.__name__), kind() as server:
                self.assert_second_waits(self.join_two(server, "reported"))

    def test_a_partition_that_a_member_is_still_taking_waits_for_it_too(self):
        """Apache Kafka hands it to the second member at once."""
        with KafkaStandalone() as server:
            beat = self.join_two(server, "unreported")
            self.assertEqual([beat("first"), beat("second")], [2, 0])
            self.assert_second_waits(beat)
