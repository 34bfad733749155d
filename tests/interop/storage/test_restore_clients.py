"""Clients that keep running while their server is lost and restored from a backup."""

import contextlib
import json
import shutil
import signal
import socket
import struct
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import confluent_kafka
from confluent_kafka import TopicPartition
from kafka.record.default_records import DefaultRecordBatchBuilder

from tests.interop.broker import test_transactions as commands
from tests.interop.restore_drill import PATIENCE_S, SPACE, Place, Server, kafka_settings, pulsar_client
from tests.interop.support import mqtt_wire
from tests.interop.support.pulsar_wire import CONNECT, fields, message_frame, read_any_frame, read_command
from tests.interop.support.servers import wait_until

SEND_ERROR = 8
OFFSET_OUT_OF_RANGE, NOT_LEADER, OUT_OF_ORDER = 1, 6, 45


class RestoreCase(unittest.TestCase):
    config = ()

    def setUp(self):
        self.place = Place(self.enterContext(tempfile.TemporaryDirectory()))
        config = [*self.place.config, "geminga.mqttShards=1", "kafkaTxnLogTopicNumPartitions=1", *self.config]
        self.server = self.enterContext(Server(config))

    def back_up(self):
        """A restored server takes backups only after its adoption."""
        if (self.place.folder / "manifests").exists():
            self.server.run("restore", "adopt", "--force")
        before = set(self.place.folder.glob("manifests/*"))
        self.server.run("backup")
        self.instance, = set(self.place.folder.glob("manifests/*")) - before

    def restore(self):
        self.server.end(signal.SIGKILL)
        shutil.rmtree(self.server.data_dir)
        self.place.restore("--data-dir", self.server.data_dir, "--instance", self.instance.name)
        self.server.start()


class KafkaCase(RestoreCase):
    def setUp(self):
        super().setUp()
        self.server.ask("PUT", f"{SPACE}/t/partitions", 1)

    def settings(self, **more):
        return kafka_settings(self.server, **{"reconnect.backoff.max.ms": 200}, **more)

    def consumer(self, **more):
        consumer = confluent_kafka.Consumer(self.settings(**{"group.id": "g"} | more))
        return self.enterContext(contextlib.closing(consumer))

    def read_until(self, last):
        consumer, found = self.consumer(**{"enable.auto.commit": False}), []
        consumer.assign([TopicPartition("t", 0, confluent_kafka.OFFSET_BEGINNING)])
        while last not in found:
            got = consumer.poll(PATIENCE_S)
            self.assertTrue(got is not None and not got.error(), f"the topic ends after {found}")
            found.append(got.value())
        return found

    def ask(self, api, version, body, start=b"\0\1t\0\0\0\1\0\0\0\0"):
        """Sends a request about the only partition of the topic. Returns the response behind `start`."""
        request = struct.pack(">hhih", api, version, 1, 0) + body
        with socket.create_connection(("127.0.0.1", self.server.kafka_port), PATIENCE_S) as peer:
            peer.sendall(struct.pack(">i", len(request)) + request)
            answer = peer.recv(struct.unpack(">i", peer.recv(4, socket.MSG_WAITALL))[0], socket.MSG_WAITALL)
        return answer.split(start, 1)[1]

    def error_of(self, api, version, head, partition):
        def attempt():
            body = head + struct.pack(">ih1sii", 1, 1, b"t", 1, 0) + partition
            error, = struct.unpack_from(">h", self.ask(api, version, body))
            return error != NOT_LEADER and [error]
        self.consumer().list_topics("t", PATIENCE_S)  # gives the partition an owner
        return wait_until("the partition has its leader", attempt)[0]

    def produce(self, producer_id, sequence):
        builder = DefaultRecordBatchBuilder(2, 0, False, producer_id, 0, sequence, 1000)
        builder.append(0, None, None, b"%d:%d" % (producer_id, sequence), [])
        batch = bytes(builder.build())
        head = struct.pack(">hhi", -1, -1, PATIENCE_S * 1000)
        return self.error_of(0, 3, head, struct.pack(">i", len(batch)) + batch)

    def fetch(self, offset):
        head = struct.pack(">iiiib", -1, 2000, 1, 1 << 20, 0)
        return self.error_of(1, 4, head, struct.pack(">qi", offset, 1 << 20))


class KafkaTransactions(KafkaCase):
    def started(self):
        producer = confluent_kafka.Producer(self.settings(**{"transactional.id": "id",
                                                             "transaction.timeout.ms": 600000}))
        producer.init_transactions(PATIENCE_S)
        return producer

    def send(self, producer, value):
        producer.begin_transaction()
        producer.produce("t", value)
        producer.flush(PATIENCE_S)

    def commit(self, producer, value):
        self.send(producer, value)
        producer.commit_transaction(PATIENCE_S)

    def check_fenced(self, producer):
        """Without a further start, not even an abort helps the producer."""
        with self.assertRaises((confluent_kafka.KafkaException, SystemError)):
            self.commit(producer, b"of a fenced producer")
        with self.assertRaises((confluent_kafka.KafkaException, SystemError)):
            producer.abort_transaction(PATIENCE_S)

    def test_no_new_producer_shares_its_epoch_with_one_from_the_lost_history(self):
        self.commit(self.started(), b"saved")
        log = "persistent/pulsar/system/__kafka_producers-partition-0/compaction"
        self.server.ask("PUT", log)
        wait_until("the transactional ids are compacted", lambda: self.server.ask("GET", log)["status"] == "SUCCESS")
        self.back_up()
        lost = self.started()
        self.restore()
        new = self.started()
        self.commit(new, b"new")
        self.check_fenced(lost)
        self.server.restart()
        self.commit(new, b"after a restart")
        self.back_up()
        self.restore()
        self.check_fenced(new)
        self.commit(self.started(), b"last")
        self.assertEqual(self.read_until(b"last"), [b"saved", b"new", b"after a restart", b"last"])

    def test_an_open_transaction_is_aborted_without_any_client_and_its_producer_is_fenced(self):
        running = self.started()
        self.send(running, b"aborted")
        self.back_up()
        running.abort_transaction(PATIENCE_S)
        self.restore()
        self.server.restart()
        self.assertEqual(self.produce(1, 0), 0)
        self.assertEqual(self.read_until(b"1:0"), [b"1:0"])
        self.check_fenced(running)
        self.commit(self.started(), b"last")
        self.assertEqual(self.read_until(b"last"), [b"1:0", b"last"])


class DecidedTransaction(KafkaCase):
    """The coordinator tells one partition after the other, so that the cut falls between two of them."""

    config = ("transactionBufferClientMaxConcurrentRequests=1", "journalMaxGroupWaitMSec=10")
    PARTITIONS = 100

    def test_a_commit_that_was_decided_before_the_cut_completes_with_all_records_and_offsets(self):
        def is_decided():
            return all(one["status"] != "OPEN" for one in self.server.ask("GET", unfinished).values())
        unfinished = "/admin/v3/transactions/slowTransactions/0"
        self.server.ask("PUT", f"{SPACE}/wide/partitions", self.PARTITIONS)
        producer = confluent_kafka.Producer(self.settings(**{"transactional.id": "id"}))
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        for partition in range(self.PARTITIONS):
            producer.produce("wide", b"x", partition=partition)
        producer.flush(PATIENCE_S)
        group = self.consumer()
        producer.send_offsets_to_transaction([TopicPartition("t", 0, 7)], group.consumer_group_metadata(), PATIENCE_S)
        with ThreadPoolExecutor() as pool:
            commit = pool.submit(producer.commit_transaction, PATIENCE_S)
            wait_until("the commit is decided", is_decided)
            self.back_up()
            commit.result()
        self.restore()
        reader = self.consumer(**{"enable.auto.commit": False})
        reader.assign([TopicPartition("wide", partition, 0) for partition in range(self.PARTITIONS)])
        records = reader.consume(self.PARTITIONS, PATIENCE_S)
        self.assertCountEqual([got.partition() for got in records if not got.error()], range(self.PARTITIONS))
        self.assertEqual(reader.committed([TopicPartition("t", 0)], PATIENCE_S)[0].offset, 7)


class KafkaOffsets(KafkaCase):
    def test_an_idempotent_producer_may_skip_sequence_numbers_once_for_each_restore(self):
        self.assertEqual([self.produce(1, 0), self.produce(2, 0), self.produce(1, 5)], [0, 0, OUT_OF_ORDER])
        self.back_up()
        self.restore()
        self.assertEqual([self.produce(1, number) for number in (0, 5, 5, 9)], [0, 0, 0, OUT_OF_ORDER])
        self.server.restart()
        self.assertEqual([self.produce(1, 9), self.produce(2, 3), self.produce(2, 9)], [OUT_OF_ORDER, 0, OUT_OF_ORDER])
        self.back_up()
        self.restore()
        self.assertEqual([self.produce(1, 9), self.produce(1, 11)], [0, OUT_OF_ORDER])
        self.assertEqual(self.read_until(b"1:9"), [b"1:0", b"2:0", b"1:5", b"2:3", b"1:9"])

    def test_a_fetch_within_the_lost_offsets_waits_for_the_next_record(self):
        self.assertEqual([self.produce(1, 0), self.fetch(7)], [0, OFFSET_OUT_OF_RANGE])
        self.back_up()
        self.restore()
        self.assertEqual([self.fetch(7), self.fetch(1 << 50)], [0, OFFSET_OUT_OF_RANGE])
        consumer = self.consumer(**{"auto.offset.reset": "error"})
        consumer.assign([TopicPartition("t", 0, 7)])
        self.assertIsNone(consumer.poll(1))
        self.assertEqual(self.produce(1, 7), 0)
        self.assertEqual(consumer.poll(PATIENCE_S).value(), b"1:7")

    def leader_epoch(self):
        def attempt():
            answer = self.ask(3, 7, struct.pack(">ih1s?", 1, 1, b"t", False), start=b"\0\1t\0\0\0\0\1")
            _, _, _, epoch = struct.unpack_from(">hiii", answer)
            return epoch > 0 and epoch
        return wait_until("the partition has its leader", attempt)

    def test_leader_epochs_rise_also_if_a_backup_is_restored_twice(self):
        self.back_up()
        for _ in range(2):
            former = self.leader_epoch()
            second = int(time.time())
            wait_until("the next second begins", lambda second=second: int(time.time()) > second)
            self.restore()
            self.assertGreater(self.leader_epoch(), former)

    def check_lag(self, lag):
        def is_shown():
            with contextlib.suppress(AssertionError):  # the partition has not heard of the group yet
                return self.server.metric("geminga_kafka_group_lag_records") == lag
        described = json.loads(self.server.run("admin", "kafka", "describe-group", "g", "--json").stdout)
        self.assertEqual(described["lag"], lag)
        wait_until("the metric has the lag", is_shown)

    def test_the_lag_leaves_out_the_jumps_of_offsets(self):
        self.assertEqual([self.produce(1, number) for number in range(4)], [0] * 4)
        self.consumer().commit(offsets=[TopicPartition("t", 0, 1)], asynchronous=False)
        self.check_lag(3)
        for number in 4, 5:
            self.back_up()
            self.restore()
            self.assertEqual(self.produce(1, number), 0)
            self.check_lag(number)
        self.server.restart()
        self.assertEqual(self.produce(1, 6), 0)
        self.check_lag(6)
        jumps = self.server.ask("GET", f"{SPACE}/t-partition-0/stats")["offsetJumps"]
        self.assertEqual([first for first, _ in jumps], [4, jumps[0][1] + 1])
        self.consumer().commit(offsets=[TopicPartition("t", 0, 100)], asynchronous=False)  # of the lost history
        self.check_lag(3)

    def test_merged_statistics_lack_the_jumps_but_no_subscription_of_their_name(self):
        self.server.ask("POST", f"{SPACE}/t/partitions", 2)
        self.server.ask("PUT", f"{SPACE}/t/subscription/offsetJumps")
        self.back_up()
        self.restore()
        self.assertEqual(self.produce(1, 0), 0)
        self.server.ask("GET", f"{SPACE}/t-partition-1/stats")
        merged = self.server.ask("GET", f"{SPACE}/t/partitioned-stats")
        self.assertEqual(("offsetJumps" in merged, list(merged["subscriptions"])), (False, ["offsetJumps"]))


class Pulsar(RestoreCase):
    TOPIC = b"persistent://public/default/t"

    def connect(self):
        self.peer = self.enterContext(socket.create_connection(("127.0.0.1", self.server.port), PATIENCE_S))
        self.peer.sendall(CONNECT)
        read_command(self.peer, commands.CONNECTED)

    ask, ask_with = commands.TransactionCase.ask, commands.TransactionCase.ask_with
    attach, begin, end = (commands.TransactionCase.attach, commands.TransactionCase.begin, commands.TransactionCase.end)

    def reconnect(self, *coordinators, topic=TOPIC):
        self.connect()
        for coordinator in coordinators:
            self.assertIsNone(self.attach(coordinator))
        self.ask_with(commands.LOOKUP, commands.LOOKUP + 1, f1=topic, f2=1, f3=0)
        self.ask_with(commands.PRODUCER, commands.PRODUCER_SUCCESS, f1=topic, f2=1, f3=1)

    def is_confirmed(self, payload, metadata=b"", **more):
        self.peer.sendall(message_frame(1, 0, payload, metadata, **more))
        while (kind := read_any_frame(self.peer)[0]) not in (commands.RECEIPT, SEND_ERROR):
            pass
        return kind == commands.RECEIPT

    def begin_and_send(self, coordinator, payload):
        number = self.begin(coordinator)
        self.assertNotIn(4, self.ask(commands.ADD_PARTITION, f2=number, f3=coordinator, f4=self.TOPIC))
        self.assertTrue(self.is_confirmed(payload, fields(f22=number, f23=coordinator), f4=number, f5=coordinator))
        return number

    def test_no_transaction_from_before_a_restore_commits_and_no_id_is_used_again(self):
        self.server.ask("PUT", f"{SPACE}/t/subscription/s")
        self.reconnect(1)
        torn = self.begin_and_send(1, b"torn")
        self.back_up()
        self.reconnect(2)
        lost = self.begin_and_send(2, b"lost")
        self.restore()
        self.server.restart()
        self.reconnect(1, 2)
        self.assertIsNotNone(self.end(1, torn, commands.COMMIT))
        new = self.begin_and_send(2, b"new")
        self.assertIsNotNone(self.end(2, lost, commands.COMMIT))
        self.server.restart()
        self.reconnect(2)
        self.assertIsNone(self.end(2, new, commands.COMMIT))
        with pulsar_client(self.server) as client:
            self.assertEqual(client.subscribe("t", "s").receive(PATIENCE_S * 1000).data(), b"new")

    def chunks_send(self, message, *indexes):
        return [self.is_confirmed(b"x", fields(f26=message, f27=4, f28=4, f29=index), f7=1) for index in indexes]

    def test_the_rest_of_a_message_with_a_lost_chunk_is_refused(self):
        later = self.TOPIC + b"-later"
        self.server.ask("PUT", f"{SPACE}/t/subscription/s")
        self.reconnect()
        self.assertEqual(self.chunks_send(b"whole", 0, 1) + self.chunks_send(b"torn", 0), [True] * 3)
        self.back_up()
        self.assertEqual(self.chunks_send(b"torn", 1), [True])
        self.restore()
        self.reconnect()
        self.assertEqual(self.chunks_send(b"torn", 2, 3), [False] * 2)
        self.assertEqual(self.chunks_send(b"whole", 2, 3) + self.chunks_send(b"new", 0, 1, 2, 3), [True] * 6)
        self.reconnect(topic=later)
        self.assertEqual(self.chunks_send(b"of a lost topic", 3), [False])


class Mqtt(RestoreCase):
    def device(self, name="device"):
        def attempt():
            with contextlib.suppress(mqtt_wire.Refused, mqtt_wire.Closed):
                return mqtt_wire.Client(self.server.mqtt_ports["public/default"], name, version=4, clean=False)
        return self.enterContext(wait_until("the device is accepted", attempt))

    def publish_unreleased(self, device, payload, **options):
        device.start_publish("t", payload, qos=2, packet_id=7, **options)
        device.expect(mqtt_wire.PUBREC, 7)

    def test_a_received_packet_id_is_forgotten_once_for_each_restore(self):
        self.device("reader").subscribe("t", 1)
        for number in range(2):
            self.publish_unreleased(self.device(), b"message %d" % number)
            self.server.restart()
            self.publish_unreleased(self.device(), b"message %d" % number, dup=True)
            self.back_up()
            self.device().release(7)
            self.restore()
            self.server.restart()
        self.publish_unreleased(self.device(), b"message 2")
        self.device().publish("t", b"last", qos=1)
        reader, found = self.device("reader"), []
        while b"last" not in found:
            found.append(reader.receive().payload)
        self.assertEqual(found, [b"message 0", b"message 1", b"message 2", b"last"])

    def test_a_sent_packet_id_is_released_before_its_next_use(self):
        device = self.device()
        device.subscribe("t", 2)
        self.back_up()
        self.device("sender").publish("t", b"lost", qos=2)
        held = device.receive(acknowledge=False).packet_id
        self.restore()
        self.device("sender").publish("t", b"new", qos=2)
        self.server.restart()
        device = self.device()
        self.assertTrue(device.connack.session_present)
        release = device.read()
        self.assertEqual((release.kind, release.packet_id), (mqtt_wire.PUBREL, held))
        device.send(mqtt_wire.ack_packet(mqtt_wire.PUBCOMP, held))
        message = device.receive(acknowledge=False)
        self.assertEqual((message.payload, message.packet_id), (b"new", held))

    def test_a_lost_session_is_not_called_present_before_the_device_uses_the_new_one(self):
        self.back_up()
        self.device().subscribe("t", 1)
        self.restore()
        self.assertEqual([self.device().connack.session_present for _ in range(2)], [False, False])
        self.device().subscribe("t", 1)
        self.assertTrue(self.device().connack.session_present)

    def test_a_device_that_has_left_properly_or_has_unsubscribed_finds_its_new_session(self):
        self.back_up()
        self.restore()
        self.device("leaves").disconnect()
        device = self.device("unsubscribes")
        device.subscribe("t", 1)
        device.unsubscribe("t")
        self.assertEqual([self.device(name).connack.session_present for name in ("leaves", "unsubscribes")], [True] * 2)
