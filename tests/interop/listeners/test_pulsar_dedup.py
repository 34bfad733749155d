"""Deduplication with Pulsar's Python client: a message that is sent twice is stored once, also after kill
-9."""

import signal
import unittest

import pulsar

from tests.interop.listeners.test_pulsar_python import PATIENCE_MS, Standalone

SNAPSHOT = 1000  # entries, brokerDeduplicationEntriesInterval


class Deduplicating(unittest.TestCase):
    def setUp(self):
        self.server = Standalone(["brokerDeduplicationEnabled=true"])
        self.addCleanup(self.server.folder.cleanup)
        self.server.start()
        self.client = self.connect()

    def tearDown(self):
        self.client.close()
        self.assertEqual(self.server.end(signal.SIGTERM), 0)

    def connect(self):
        return pulsar.Client(self.server.url, operation_timeout_seconds=60,
                             logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))

    def all_of(self, topic):
        reader = self.client.create_reader(topic, pulsar.MessageId.earliest)
        found = []
        while reader.has_message_available():
            found.append(int(reader.read_next(PATIENCE_MS).data()))
        reader.close()
        return found

    def test_repeated_messages_are_stored_once(self):
        first = self.client.create_producer("copies", producer_name="p")
        self.assertEqual(first.last_sequence_id(), -1)
        for i in (0, 1, 2, 2, 1, 5, 3):
            first.send(str(i).encode(), sequence_id=i)
        first.close()
        again = self.client.create_producer("copies", producer_name="p")
        self.assertEqual(again.last_sequence_id(), 5)
        for i in (4, 5, 6):
            again.send(str(i).encode(), sequence_id=i)
        again.close()
        other = self.client.create_producer("copies", producer_name="q")
        other.send(b"0", sequence_id=0)
        other.close()
        self.assertEqual(self.all_of("copies"), [0, 1, 2, 5, 6, 0])

    def test_an_unnamed_producer_loses_nothing_if_it_reconnects_before_its_first_receipt(self):
        producer = self.client.create_producer("early", batching_enabled=False)
        self.server.end(signal.SIGKILL)
        for i in range(3):
            producer.send_async(str(i).encode(), lambda *_: None)
        self.server.start()
        producer.flush()
        producer.send(b"3")
        self.assertEqual(self.all_of("early"), [0, 1, 2, 3])

    def test_messages_are_stored_once_after_kill_9(self):
        # A client that goes on by itself, and one that is gone and sends everything again.
        steady = self.client.create_producer("steady", producer_name="p",
                                             send_timeout_millis=PATIENCE_MS,
                                             block_if_queue_full=True)
        steady.send(b"0")  # until its first answer the client may number anew
        sent, failed = 1, []
        for _ in range(3):
            for _ in range(SNAPSHOT * 2 // 3):
                steady.send_async(str(sent).encode(), lambda result, _: (
                    failed.append(result) if result != pulsar.Result.Ok else None))
                sent += 1
            self.server.end(signal.SIGKILL)
            self.server.start()
        steady.flush()
        self.assertEqual(failed, [])
        self.assertEqual(self.all_of("steady"), list(range(sent)))
        steady.close()
        again = self.client.create_producer("steady", producer_name="p")
        self.assertEqual(again.last_sequence_id(), sent - 1)
        for i in range(sent - 5, sent + 5):
            again.send(str(i).encode(), sequence_id=i)
        again.close()
        self.assertEqual(self.all_of("steady"), list(range(sent + 5)))


if __name__ == "__main__":
    unittest.main()
