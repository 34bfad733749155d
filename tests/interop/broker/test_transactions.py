"""Transaction coordinators, asked by Pulsar's frames: how their answers look, and what they keep when the
broker is killed."""

import contextlib
import json
import signal
import socket
import threading
import unittest
import urllib.error
import urllib.request

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.pulsar_wire import (CONNECT, fields, frame, message_frame, read_command, read_fields,
                                               read_frame)
from tests.interop.support.servers import EXACT_LEDGERS, wait_until
from tests.interop.listeners.test_pulsar_outage import SINGLE

CONNECTED, ERROR = 3, 14
SUBSCRIBE, PRODUCER, RECEIPT, MESSAGE, ACK, FLOW, SUCCESS, PRODUCER_SUCCESS = 4, 5, 7, 9, 10, 11, 13, 17
UNSUBSCRIBE, GET_LAST_ID, ACK_RESPONSE = 12, 29, 38
PARTITIONED_METADATA, LOOKUP = 21, 23
NEW_TXN, ADD_PARTITION, ADD_SUBSCRIPTION, END_TXN, TC_CONNECT = 50, 52, 54, 56, 62
COMMIT, ABORT = 0, 1
CUMULATIVE = 1
NOT_ALLOWED, COORDINATOR_NOT_FOUND, NOT_FOUND = 22, 20, 24
ASSIGNMENT = b"persistent://pulsar/system/transaction_coordinator_assign"
HOUR_MS = 3600000


class TransactionCase(unittest.TestCase):
    options = ("transactionCoordinatorEnabled=true", "numIOThreads=2")

    def found(self):
        """Creates the metadata before our broker does."""

    def setUp(self):
        self.cluster = Cluster(1)
        self.addCleanup(self.cluster.close)
        self.address = Address()
        self.found()
        self.broker = Broker(self.cluster, self.address, (*SINGLE, *self.options))
        self.addCleanup(self.broker.close)
        self.broker.start()
        self.connect()

    def connect(self):
        self.peer = socket.create_connection(("127.0.0.1", self.address.port), 60)
        self.addCleanup(self.peer.close)
        self.peer.sendall(CONNECT)
        read_command(self.peer, CONNECTED)

    def ask(self, kind, answer=None, **values):
        self.peer.sendall(frame(kind, f1=1, **values))
        return read_command(self.peer, answer or kind + 1)

    def ask_with(self, kind, answer, **values):
        self.peer.sendall(frame(kind, **values))
        return read_command(self.peer, answer)

    def attach(self, coordinator):
        """Connects to a coordinator as clients do. Returns the error, or None."""
        self.peer.sendall(frame(LOOKUP, f1=ASSIGNMENT + b"-partition-%d" % coordinator, f2=1, f3=0))
        self.assertIn(1, read_command(self.peer, LOOKUP + 1)[3])
        return self.ask(TC_CONNECT, f2=coordinator).get(2)

    def begin(self, coordinator, ttl_ms=HOUR_MS):
        answer = self.ask(NEW_TXN, f2=ttl_ms, f3=coordinator)
        self.assertEqual(answer[3], [coordinator])
        return answer[2][0]

    def end(self, coordinator, number, action):
        return self.ask(END_TXN, f2=number, f3=coordinator, f4=action).get(4)

    def admin(self, method, path, body=None):
        """Returns the answer of the admin API, or the status of a refusal."""
        request = urllib.request.Request(f"{self.address.http}/admin/v3/transactions/{path}", method=method,
                                         data=None if body is None else json.dumps(body).encode(),
                                         headers={"Content-Type": "application/json"})
        try:
            with urllib.request.urlopen(request, timeout=60) as answer:
                text = answer.read()
            return json.loads(text) if text else None
        except urllib.error.HTTPError as error:
            with error:
                return error.code


class Transactions(TransactionCase):
    def test_a_transaction_ends_once_and_survives_a_killed_broker(self):
        count = self.peer.sendall(frame(PARTITIONED_METADATA, f1=ASSIGNMENT, f2=1))
        count = read_command(self.peer, PARTITIONED_METADATA + 1)
        self.assertEqual(count[1], [16])
        self.assertEqual(self.end(3, 0, COMMIT), [COORDINATOR_NOT_FOUND])
        for coordinator in (3, 4):
            self.assertIsNone(self.attach(coordinator))
            self.assertEqual(self.begin(coordinator), 0)
        self.assertEqual(self.attach(16), [COORDINATOR_NOT_FOUND])
        self.assertEqual([self.begin(3) for _ in range(4)], [1, 2, 3, 4])
        self.assertIsNone(self.end(3, 1, COMMIT))
        self.assertEqual(self.end(3, 1, COMMIT), [NOT_FOUND], "the client has the first answer")
        self.connect()
        self.assertIsNone(self.end(3, 1, COMMIT), "the answer may be lost with the connection")
        self.assertEqual(self.end(3, 1, ABORT), [NOT_FOUND])
        self.assertIsNone(self.end(3, 2, ABORT))
        self.assertEqual(self.ask(ADD_PARTITION, f2=2, f3=3, f4=b"persistent://public/default/t")[4], [NOT_FOUND])
        self.assertEqual(self.begin(3, 1500), 5)
        self.broker.end(signal.SIGKILL)
        self.broker.start()

        # Number 5 times out although no client has connected to its coordinator.
        ready = "transaction coordinator is ready id=3 "
        wait_until("the coordinator is back", lambda: self.broker.whole_log().count(ready) == 2)
        self.connect()
        wait_until("the transaction times out", lambda: self.ask(ADD_PARTITION, f2=5, f3=3).get(4) == [NOT_FOUND])
        self.assertIsNone(self.end(3, 5, ABORT))
        self.assertIsNone(self.end(3, 3, COMMIT))
        self.assertEqual(self.begin(3), 6)

    def test_topics_that_cannot_exist_do_not_keep_a_transaction_from_ending(self):
        self.assertIsNone(self.attach(2))
        names = (b"persistent://no/such/t", b"persistent://public/default/none", b"persistent://x",
                 b"non-persistent://public/default/t", b"", b"a//b")
        for action in (COMMIT, ABORT):
            number = self.begin(2)
            for name in names:
                self.assertNotIn(4, self.ask(ADD_PARTITION, f2=number, f3=2, f4=name))
                subscription = fields(f1=name, f2=b"s")
                self.assertNotIn(4, self.ask(ADD_SUBSCRIPTION, f2=number, f3=2, f4=subscription))
            self.peer.settimeout(20)
            self.assertIsNone(self.end(2, number, action))

    def take_one(self, topic):
        """Publishes a message and takes it with the subscription `s`. Returns its id."""
        self.peer.sendall(frame(LOOKUP, f1=topic, f2=1, f3=0))
        self.assertIn(1, read_command(self.peer, LOOKUP + 1)[3])
        self.ask_with(PRODUCER, PRODUCER_SUCCESS, f1=topic, f2=1, f3=1)
        self.peer.sendall(message_frame(1, 0, b"x"))
        read_command(self.peer, RECEIPT)
        self.ask_with(SUBSCRIBE, SUCCESS, f1=topic, f2=b"s", f3=0, f4=1, f5=1, f13=1)
        self.peer.sendall(frame(FLOW, f1=1, f2=10))
        found = read_fields(read_command(self.peer, MESSAGE)[2][0])
        return fields(f1=found[1][0], f2=found[2][0])

    def ack(self, message, number, kind=0):
        return self.ask_with(ACK, ACK_RESPONSE, f1=1, f2=kind, f3=message, f6=number, f7=2, f8=1).get(4)

    def test_an_acknowledgement_after_the_end_is_refused(self):
        topic = b"persistent://public/default/late"
        message = self.take_one(topic)
        self.assertIsNone(self.attach(2))
        ended, open_ = self.begin(2), self.begin(2)
        for number in (ended, open_):
            self.ask(ADD_SUBSCRIPTION, f2=number, f3=2, f4=fields(f1=topic, f2=b"s"))
        self.assertIsNone(self.end(2, ended, COMMIT))
        self.assertEqual(self.ack(message, ended), [NOT_ALLOWED])
        self.assertIsNone(self.ack(message, open_), "nothing holds the message")

    def test_operators_see_where_a_transaction_is(self):
        topic = b"persistent://public/default/a+b"
        message = self.take_one(topic)
        self.assertIsNone(self.attach(2))
        self.end(2, self.begin(2), ABORT)
        number, other = self.begin(2), self.begin(2)
        for part in (ADD_PARTITION, ADD_SUBSCRIPTION):
            name = topic if part == ADD_PARTITION else fields(f1=topic, f2=b"s")
            for txn in (number, other):
                self.ask(part, f2=txn, f3=2, f4=name)
        self.assertIsNone(self.end(2, other, COMMIT))
        self.peer.sendall(message_frame(1, 1, b"x", f4=number, f5=2))
        read_command(self.peer, RECEIPT)
        self.assertIsNone(self.ack(message, number, CUMULATIVE))
        found = self.admin("GET", f"transactionMetadata/2/{number}")
        sent = found["producedPartitions"][topic.decode()]
        acked = found["ackedPartitions"][topic.decode()]["s"]["cumulativeAckPosition"]
        ledger = acked.split(":")[0]
        # Entry 1 is the marker of the other transaction.
        self.assertEqual((acked, sent), (f"{ledger}:0", {"startPosition": f"{ledger}:2", "aborted": False}))
        stats = self.admin("GET", "pendingAckStats/public/default/a%2Bb/s")
        self.assertEqual((stats["ongoingTxnSize"], stats["lowWaterMarks"]), (1, {"2": 0}))
        stats = self.admin("GET", "transactionBufferInternalStats/public/default/a%2Bb")
        self.assertEqual(stats["snapshotType"], "Single")
        ledgers = stats["singleSnapshotSystemTopicInternalStats"]
        self.assertEqual(ledgers["managedLedgerName"], "public/default/persistent/__transaction_buffer_snapshot")
        self.assertGreater(ledgers["managedLedgerInternalStats"]["numberOfEntries"], 0)
        self.assertEqual(self.admin("GET", "transactionBufferInternalStats/public/default/none"), 404)

    def test_the_broker_stops_while_transactions_begin(self):
        self.assertIsNone(self.attach(0))
        self.begin(0)

        def begin_more():
            with contextlib.suppress(OSError, EOFError):
                while True:
                    self.ask(NEW_TXN, f2=HOUR_MS, f3=0)

        client = threading.Thread(target=begin_more)
        client.start()
        self.assertEqual(self.broker.end(), 0)
        client.join()

    def test_operators_find_and_abort_a_transaction_that_hangs(self):
        for coordinator in (3, 4):
            self.assertIsNone(self.attach(coordinator))
        hanging, other = self.begin(4), self.begin(3)
        topic = "persistent://public/default/t"
        self.ask(ADD_PARTITION, f2=hanging, f3=4, f4=topic.encode())
        self.ask(ADD_SUBSCRIPTION, f2=hanging, f3=4, f4=fields(f1=topic.encode(), f2=b"s"))
        self.assertEqual([item["id"] for item in self.admin("GET", "coordinators")], list(range(16)))
        self.assertEqual(self.admin("GET", "coordinatorStats?coordinatorId=4")["ongoingTxnSize"], 1)
        self.assertEqual(set(self.admin("GET", "coordinatorStats")), {"3", "4"})
        self.assertEqual(set(self.admin("GET", "slowTransactions/0")), {f"(3,{other})", f"(4,{hanging})"})
        self.assertEqual(self.admin("GET", f"slowTransactions/{HOUR_MS}"), {})
        for path in (f"abortTransaction/4/{hanging}x", f"abortTransaction/4x/{hanging}",
                     f"abortTransactionOnTopic/public/default/t/4/{hanging}x"):
            self.assertEqual(self.admin("POST", path), 400, path)
        for path in ("coordinatorStats?coordinatorId=4x", "coordinatorInternalStats/4x", "slowTransactions/1h",
                     "transactionInBufferStats/public/default/t/x/1",
                     "transactionInPendingAckStats/public/default/t/s/4/-",
                     "positionStatsInPendingAck/public/default/t/s/1/2?batchIndex=x"):
            self.assertEqual(self.admin("GET", path), 400, path)
        found = self.admin("GET", f"transactionMetadata/4/{hanging}")
        self.assertEqual((found["status"], set(found["producedPartitions"])), ("OPEN", {topic}))
        self.assertEqual(found["ackedPartitions"], {topic: {"s": {}}})
        self.address.ask("PUT", "persistent/pulsar/system/transaction_coordinator_assign-partition-3/unload")
        self.assertEqual(set(self.admin("GET", "coordinatorStats")), {"4"})
        self.assertEqual(self.end(3, other, COMMIT), [COORDINATOR_NOT_FOUND])
        self.assertIsNone(self.attach(3))
        self.assertIsNone(self.end(3, other, COMMIT))
        self.assertIsNone(self.admin("POST", f"abortTransaction/4/{hanging}"))
        self.assertEqual(self.admin("GET", f"transactionMetadata/4/{hanging}"), 404)
        self.assertEqual(self.end(4, hanging, COMMIT), [NOT_FOUND])
        self.assertEqual(self.admin("POST", "transactionCoordinator/replicas", 16), 406)
        self.assertIsNone(self.admin("POST", "transactionCoordinator/replicas", 17))
        self.assertEqual(len(self.admin("GET", "coordinators")), 17)
        with urllib.request.urlopen(f"{self.address.http}/metrics", timeout=60) as answer:
            metrics = answer.read().decode()
        self.assertIn('pulsar_txn_aborted_total{cluster="c",coordinator_id="4"} 1\n', metrics)


class Thinned(TransactionCase):
    """Each ledger has two entries, and the subscription never acknowledges the first entry of the topic."""
    options = (*TransactionCase.options, "managedLedgerMaxEntriesPerLedger=2",
               "managedLedgerMinLedgerRolloverTimeMinutes=0", EXACT_LEDGERS)

    def open(self, name):
        self.connect()
        self.name, self.topic = name, b"persistent://public/default/" + name.encode()
        self.ask_with(LOOKUP, LOOKUP + 1, f1=self.topic, f2=1, f3=0)
        self.ask_with(PRODUCER, PRODUCER_SUCCESS, f1=self.topic, f2=1, f3=1)
        self.ask_with(SUBSCRIBE, SUCCESS, f1=self.topic, f2=b"s", f3=0, f4=1, f5=1, f13=1)
        self.assertIsNone(self.attach(2))

    def topic_admin(self, method, path, body=None):
        request = urllib.request.Request(f"{self.address.http}/admin/v2/persistent/public/default/{self.name}/{path}",
                                         body and json.dumps(body).encode(), {"Content-Type": "application/json"},
                                         method=method)
        with urllib.request.urlopen(request, timeout=60) as answer:
            return json.loads(answer.read() or "null")

    def write(self, script):
        """x: a message. t: a message of the open transaction, or of a new one. A, C: its abort or commit."""
        number = None
        for letter in script.replace(" ", ""):
            if letter in "AC":
                self.assertIsNone(self.end(2, number, ABORT if letter == "A" else COMMIT))
                number = None
                continue
            if letter == "t" and number is None:
                number = self.begin(2)
                self.ask(ADD_PARTITION, f2=number, f3=2, f4=self.topic)
            in_txn = {"more_metadata": fields(f22=number, f23=2), "f4": number, "f5": 2} if letter == "t" else {}
            self.peer.sendall(message_frame(1, 0, letter.encode(), **in_txn))
            read_command(self.peer, RECEIPT)

    def ledgers(self):
        return [ledger["ledgerId"] for ledger in self.topic_admin("GET", "internalStats")["ledgers"]]

    def acknowledge(self, ledgers):
        for ledger in ledgers:
            for entry in (0, 1):
                self.ask_with(ACK, ACK_RESPONSE, f1=1, f2=0, f3=fields(f1=ledger, f2=entry), f8=1)

    def expect_kept(self, ledgers, indexes):
        def is_thinned():
            self.topic_admin("POST", "trim")
            return len(self.ledgers()) <= len(indexes)
        wait_until("ledgers are dropped", is_thinned)
        self.assertEqual(self.ledgers(), [ledgers[index] for index in indexes])

    def test_a_skip_counts_neither_markers_nor_aborted_messages_nor_dropped_ledgers(self):
        self.open("skipped")
        self.write("xt tA xx xx tC xx x")
        ledgers = self.ledgers()
        self.acknowledge(ledgers[2:4])
        wait_until("ledgers are dropped", lambda: self.topic_admin("POST", "trim") or ledgers[3] not in self.ledgers())
        for wanted, skipped, left in ((1, 1, 4), (2, 2, 2), (5, 2, 0)):
            self.assertEqual(self.topic_admin("POST", f"subscription/s/skipMessages/{wanted}")["messages"], skipped)
            self.assertEqual(self.topic_admin("GET", "subscription/s/countMessages"),
                             {"messages": left, "complete": True})

    def test_ledgers_go_unless_they_decide_messages_that_stay(self):
        self.open("decided")
        self.write("xt At Cx xt Cx tt tt A")
        ledgers = self.ledgers()
        self.acknowledge(ledgers[1:])
        self.expect_kept(ledgers, [0, 1, 2, 6, 7])

        self.ask_with(SUBSCRIBE, SUCCESS, f1=self.topic, f2=b"late", f3=0, f4=2, f5=1, f13=1)
        dropped = {"ledgerId": ledgers[3], "entryId": 0}
        self.assertEqual(self.topic_admin("POST", "subscription/late/analyzeBacklog", dropped)["entries"], 3)
        last = read_fields(self.ask_with(GET_LAST_ID, GET_LAST_ID + 1, f1=1, f2=1)[1][0])
        self.assertEqual((last[1], last[2]), ([ledgers[2]], [1]))
        self.ask_with(UNSUBSCRIBE, SUCCESS, f1=2, f2=1)

        # The next owner does not know where the transactions of older markers began.
        self.topic_admin("PUT", "unload")
        self.open("decided")
        self.write("xx xx x")
        ledgers = self.ledgers()
        self.acknowledge(ledgers[1:])
        self.expect_kept(ledgers, [0, 1, 2, 3, 4, 6, 7])
        self.ask_with(SUBSCRIBE, SUCCESS, f1=self.topic, f2=b"late", f3=0, f4=2, f5=1, f13=1)
        self.peer.sendall(frame(FLOW, f1=2, f2=100))
        self.assertEqual(b"".join(read_frame(self.peer, MESSAGE)[1][-1:] for _ in range(6)), b"xtxxxx")

        # Transactions on another topic of the namespace keep nothing.
        self.open("plain")
        self.write("xx x")
        self.topic_admin("PUT", "unload")
        self.open("plain")
        self.write("xx x")
        ledgers = self.ledgers()
        self.acknowledge(ledgers[1:])
        self.expect_kept(ledgers, [0, 2, 3])

    def test_the_ledger_of_a_cumulative_acknowledgement_stays(self):
        self.open("cumulative")
        self.write("xx xx xx x")
        ledgers, number = self.ledgers(), self.begin(2)
        self.ask(ADD_SUBSCRIPTION, f2=number, f3=2, f4=fields(f1=self.topic, f2=b"s"))
        upto = fields(f1=ledgers[1], f2=1)
        self.assertNotIn(4, self.ask_with(ACK, ACK_RESPONSE, f1=1, f2=CUMULATIVE, f3=upto, f6=number, f7=2, f8=1))
        self.acknowledge(ledgers[1:2])
        self.topic_admin("POST", "trim")
        self.topic_admin("PUT", "unload")
        self.open("cumulative")
        self.assertIsNone(self.end(2, number, COMMIT))
        wait_until("the commit acknowledges the first two ledgers",
                   lambda: self.topic_admin("GET", "stats")["subscriptions"]["s"]["msgBacklog"] == 3)


class Disabled(TransactionCase):
    options = ()

    def test_commands_are_refused_without_the_option(self):
        for kind in (NEW_TXN, ADD_PARTITION, ADD_SUBSCRIPTION, END_TXN, TC_CONNECT):
            self.assertEqual(self.ask(kind, ERROR, f2=0, f3=0)[2], [NOT_ALLOWED])
        self.assertEqual(self.admin("GET", "coordinators"), 503)


if __name__ == "__main__":
    unittest.main()
