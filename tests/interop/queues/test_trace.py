"""`geminga admin topics trace` and its route, with messages of Pulsar's Python client."""

import json
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request
from datetime import timedelta

import pulsar

from tests.interop.cli.test_client import PATIENCE_S, ClientCase
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS
from tests.interop.support.servers import program, wait_until

SHARED = {"consumer_type": pulsar.ConsumerType.Shared}
BATCHES = {"batching_enabled": True, "batching_max_publish_delay_ms": 600000,
           "compression_type": pulsar.CompressionType.LZ4}


class TraceCase(ClientCase):
    def get(self, rest):
        url = f"http://127.0.0.1:{self.server.http_port}/admin/v2/persistent/public/default/{self.topic}/{rest}"
        with urllib.request.urlopen(url, timeout=PATIENCE_S) as answer:
            return json.load(answer)

    def ask(self, **query):
        return self.get(f"trace?{urllib.parse.urlencode(query)}")

    def search(self, **query):
        """Returns the messages and the answers of a whole search. A busy machine gives more answers."""
        answers = [self.ask(**query)]
        while "next" in answers[-1]:
            answers.append(self.ask(**query, **{"from": answers[-1]["next"]}))
        return [message for answer in answers for message in answer["messages"]], answers

    def keys(self, **query):
        return [message["key"] for message in self.search(**query)[0]]

    def message(self, sent):
        message, = self.ask(id=str(sent))["messages"]
        return message

    def states(self, sent):
        return {state["name"]: state for state in self.message(sent)["subscriptions"]}

    def await_state(self, sent, name, state):
        wait_until(f"the state is {state}", lambda: self.states(sent)[name]["state"] == state)

    def events(self, sent):
        return [event["event"] for event in self.message(sent)["history"]["events"]]

    def create(self, *properties):
        self.admin("topics", "create", self.topic, *(word for one in properties for word in ("-m", one)))

    def producer(self, **options):
        producer = self.client.create_producer(self.topic, **options)
        self.addCleanup(producer.close)
        return producer

    def consumer(self, name="s", **options):
        consumer = self.client.subscribe(self.topic, name, **options)
        self.addCleanup(consumer.close)
        return consumer

    def send_batch(self, keys, **options):
        """Returns the ids that the producer reports."""
        producer, ids = self.producer(**BATCHES, **options), {}
        for i, key in enumerate(keys):
            producer.send_async(b"x", lambda _, sent, i=i: ids.update({i: str(sent)}), partition_key=key)
        producer.flush()
        wait_until("all are confirmed", lambda: len(ids) == len(keys))
        return [ids[i] for i in range(len(keys))]


class States(TraceCase):
    def test_each_subscription_has_its_own_state(self):
        shared = self.client.subscribe(self.topic, "shared", consumer_name="worker", **SHARED)
        alone = self.consumer("alone", consumer_name="only")
        self.client.subscribe(self.topic, "idle").close()
        producer = self.producer(producer_name="shop")
        sent = [producer.send(b"x", partition_key=f"k{i}") for i in range(5)]
        got = [shared.receive(PATIENCE_MS) for _ in sent]
        alone.acknowledge_cumulative([alone.receive(PATIENCE_MS) for _ in sent][1])
        shared.acknowledge(got[3])
        self.await_state(sent[3], "shared", "acknowledged")
        self.await_state(sent[1], "alone", "acknowledged")
        states = self.states(sent[4])
        self.assertEqual({name: (state["state"], state.get("consumer")) for name, state in states.items()},
                         {"shared": ("pending", "worker"), "alone": ("pending", "only"), "idle": ("waiting", None)})
        self.assertEqual((states["idle"]["entriesAhead"], states["idle"]["reason"]), (4, "noConsumers"))
        shared.close()
        self.assertEqual(self.states(sent[4])["shared"]["entriesAhead"], 3)
        shown = self.admin("topics", "trace", self.topic, "--id", str(sent[4]), "-s", "alone")
        self.assertRegex(shown, r"key k4\n  published 20.*Z by shop\n"
                                r"  subscription alone: sent to consumer 'only' at .*\n\n"
                                r"1 message found. The search is complete.\n$")

    def test_a_delayed_message_says_until_when(self):
        self.consumer(**SHARED)
        state = self.states(self.producer().send(b"x", deliver_after=timedelta(hours=5)))["s"]
        self.assertEqual(state["state"], "delayed")
        self.assertGreater(state["until"] / 1000, time.time() + 4 * 3600)

    def test_a_message_of_a_batch_is_acknowledged_alone(self):
        consumer = self.consumer(batch_index_ack_enabled=True, **SHARED)
        sent = self.send_batch(["a", "b", "c"])
        consumer.acknowledge([consumer.receive(PATIENCE_MS) for _ in sent][1])
        self.await_state(sent[1], "s", "acknowledged")
        self.assertEqual((self.message(sent[2])["key"], self.states(sent[2])["s"]["state"]), ("c", "pending"))
        self.assertEqual(self.search(key="b")[0], [self.message(sent[1])])
        self.assertEqual(self.ask(id=sent[2].replace(",2)", ",3)"))["messages"], [])

    def test_a_producers_id_of_a_split_batch_names_the_message_that_consumers_see(self):
        self.create("queue.mode=true")
        consumer = self.consumer(**SHARED)
        sent = self.send_batch(["a", "b", "c"])
        last = [consumer.receive(PATIENCE_MS) for _ in sent][-1].message_id()
        self.assertEqual(self.message(sent[2])["id"], f"{last.ledger_id()}:{last.entry_id()}")
        # A Go consumer prints the partition and the index 0 for each message.
        self.assertEqual(self.message(f"{last.ledger_id()}:{last.entry_id()}:0:0"), self.message(sent[2]))
        # Older Go producers print no index, and so name the first message.
        first = self.message(sent[0])
        self.assertEqual((first["notes"], self.message(self.message(sent[1])["id"])["notes"]), ([], []))
        self.assertIn("the first of 3 messages of a batch", self.message(f"{first['id']}:0")["notes"][0])
        self.assertEqual(self.message(f"{first['id']}:0:2")["key"], "c")

    def test_filters_of_subscriptions_and_consumers_are_named(self):
        self.client.subscribe(self.topic, "tagged").close()
        self.admin("queues", "set-filter", self.topic, "-s", "tagged", "--tags", "paid")
        picky = self.consumer("picky", properties={"queue.tags": "paid"}, **SHARED)
        producer = self.producer()
        other, paid = (producer.send(b"x", properties={"TAGS": tag}) for tag in ("new", "paid"))
        picky.receive(PATIENCE_MS)
        self.assertEqual(self.states(other)["picky"]["state"], "unmatched")
        self.assertIn("does not match the subscription's", self.states(other)["tagged"]["text"])
        self.assertEqual({name: state["state"] for name, state in self.states(paid).items()},
                         {"tagged": "waiting", "picky": "pending"})

    def test_a_failed_message_says_when_it_is_retried(self):
        self.create("queue.retry.delays=5h", "queue.retry.jitter=0")
        consumer = self.consumer(negative_ack_redelivery_delay_ms=1, **SHARED)
        sent = self.producer().send(b"x")
        consumer.negative_acknowledge(consumer.receive(PATIENCE_MS))
        self.await_state(sent, "s", "retryWaiting")
        state = self.states(sent)["s"]
        self.assertEqual((state["failures"], state["lastFailure"]), (1, "refused"))
        self.assertGreater(state["until"] / 1000, time.time() + 4 * 3600)

    def test_a_waiting_message_names_its_priority(self):
        self.create("queue.priority.max=9")
        self.client.subscribe(self.topic, "s", **SHARED).close()
        sent = self.producer().send(b"x", properties={"queue.priority": "7"})
        wait_until("its priority is known", lambda: self.states(sent)["s"].get("priority") == 7)

    def test_a_half_message_is_found_by_its_id_and_followed_into_its_topic(self):
        consumer = self.consumer()
        self.topic = f"__half.shop.{self.topic}"
        self.create("queue.trace=true", "queue.half.checkAfter=1h")
        producer = self.producer()
        sent = producer.send(b"x", properties={"half.id": "order-1"})
        self.assertEqual([message["halfState"] for message in self.search(key="order-1")[0]], ["open"])
        producer.send(b"", properties={"half.id": "order-1", "half.end": "commit"})
        got = consumer.receive(PATIENCE_MS).message_id()
        wait_until("the move is confirmed", lambda: "moved" in self.events(sent))
        self.assertEqual(self.events(sent)[:2], ["stored", "decided"])
        self.assertIn(f"Message {got.ledger_id()}:{got.entry_id()}: ",
                      self.admin("topics", "trace", self.topic, "--key", "order-1"))

    def test_an_id_is_trimmed_or_unknown(self):
        sent = self.producer().send(b"x")
        answer = self.ask(id=f"{sent.ledger_id()}:{sent.entry_id() + 1}")
        self.assertEqual((answer["messages"], answer["complete"]), ([], True))
        self.admin("topics", "truncate", self.topic)
        self.assertTrue(self.message(sent)["isTrimmed"])
        self.assertIn("0 messages found, and 1 older than all stored entries.",
                      self.admin("topics", "trace", self.topic, "--id", f"{sent.ledger_id()}:{sent.entry_id()}"))

    def test_the_answer_for_a_later_message_of_a_trimmed_batch_is_not_complete(self):
        self.create("queue.mode=true")
        first, _, last = self.send_batch(["a", "b", "c"])
        self.admin("topics", "truncate", self.topic)
        self.assertEqual([self.ask(id=sent)["complete"] for sent in (first, last)], [True, False])
        self.assertIn("may still be stored", self.message(last)["notes"][1])
        self.assertIn("The search is not complete", self.admin("topics", "trace", self.topic, "--id", last))

    def test_wrong_requests_are_refused(self):
        self.create()
        for query in ({}, {"key": ""}, {"id": "1:2", "key": "k"}, {"id": "1"}, {"key": "k", "from": "1:2"},
                      {"key": "k", "limit": 0}, {"key": "k", "limit": 101}, {"key": "k", "since": "-1"}):
            with self.assertRaises(urllib.error.HTTPError) as caught:
                self.ask(**query)
            caught.exception.close()
            self.assertEqual(caught.exception.code, 400, query)
        self.assertIn("not found", self.admin("topics", "trace", "no-such-topic", "--key", "k", status=1))
        self.assertIn("queue.index.properties",
                      self.admin("queues", "set-index", self.topic, "--properties", "a,,b", status=1))


class Transactions(TraceCase):
    def start(self, command, *arguments):
        """Starts a command whose transaction stays open until the command has all its messages."""
        process = subprocess.Popen([program(), command, self.topic, *arguments, "--transaction-timeout", "1h",
                                    "--service-url", self.server.url], stdout=subprocess.DEVNULL,
                                   stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def test_an_open_transaction_holds_later_messages_until_it_is_aborted(self):
        self.client.subscribe(self.topic, "s").close()
        process = self.start("produce", "-m", "x", "-k", "inside", "-n", "100000", "-r", "1")
        wait_until("the transaction has a message", lambda: self.keys(key="inside"))
        process.kill()
        later = self.producer().send(b"x")
        state = self.states(later)["s"]
        self.assertEqual(state["state"], "behindTransaction")
        most, least = state["transaction"].split(":")
        self.admin("transactions", "abort-transaction", "-m", most, "-l", least)
        self.await_state(later, "s", "waiting")
        self.assertEqual(self.states(self.search(key="inside")[0][0]["id"])["s"]["state"], "aborted")

    def test_an_acknowledgement_in_a_transaction_counts_at_its_commit(self):
        self.create("queue.trace=true")
        self.client.subscribe(self.topic, "s").close()
        producer = self.producer()
        sent = producer.send(b"x")
        self.start("consume", "-s", "s", "-n", "2")
        self.await_state(sent, "s", "acknowledgedInTransaction")
        self.assertNotIn("acknowledged", self.events(sent))
        producer.send(b"y")
        self.await_state(sent, "s", "acknowledged")
        self.assertEqual(self.message(sent)["history"]["events"][-1]["text"], "acknowledged in a transaction")


class Keys(TraceCase):
    def test_a_search_through_an_encrypted_batch_is_not_complete(self):
        with tempfile.TemporaryDirectory() as folder:
            private, public = f"{folder}/private.pem", f"{folder}/public.pem"
            for command in (["genrsa", "-traditional", "-out", private, "2048"],
                            ["rsa", "-in", private, "-pubout", "-out", public]):
                subprocess.run(["openssl", *command], check=True, capture_output=True)
            self.send_batch(["a", "b"], encryption_key="k", crypto_key_reader=pulsar.CryptoKeyReader(public, private))
        for _ in ("without an index", "with one"):
            self.assertIn("The search is not complete.\nEntries that could not be examined",
                          self.admin("topics", "trace", self.topic, "--key", "b"))
            self.admin("queues", "set-index", self.topic)
            self.await_index()

    def test_a_search_goes_on_through_all_partitions_and_finds_each_message_once(self):
        self.admin("topics", "create-partitioned-topic", self.topic, "-p", "3")
        producer = self.producer()
        sent = [producer.send(b"x", partition_key=f"k{i}", properties={"KEYS": "all 50%+ü&="}) for i in range(20)]
        for bounds in ({}, {"limit": 3}, {"scan": 2}):
            messages, answers = self.search(key="50%+ü&=", **bounds)
            self.assertCountEqual([message["key"] for message in messages], [f"k{i}" for i in range(20)])
            self.assertEqual([answer["complete"] for answer in answers], [False] * (len(answers) - 1) + [True])
            self.assertGreaterEqual(len(answers), 7 if bounds else 1)
        for i in (0, 7, 13):
            self.assertEqual(self.message(f"{sent[i].ledger_id()}:{sent[i].entry_id()}")["key"], f"k{i}")
        shown = self.admin("topics", "trace", self.topic, "--key", "all", "--limit", "15")
        self.assertIn("15 messages found; 15 entries scanned, 0 looked up in the index. The search is not", shown)
        shown = self.admin("topics", "trace", self.topic, "--key", "all", "--from", shown.split()[-1])
        self.assertIn("5 messages found; 5 entries scanned, 0 looked up in the index. The search is complete.", shown)

    def test_since_leaves_out_older_messages(self):
        producer = self.producer()
        old = self.message(producer.send(b"x", partition_key="old", properties={"KEYS": "k"}))["publishTime"]
        wait_until("the clock has advanced", lambda: time.time() * 1000 > old + 2)
        producer.send(b"x", partition_key="new", properties={"KEYS": "k"})
        self.assertEqual(self.keys(key="k", since=old + 1), ["new"])
        self.assertIn("2 messages found", self.admin("topics", "trace", self.topic, "--key", "k", "--since", "1h"))

    def await_index(self):
        wait_until("all is indexed", lambda: self.get("stats").get("keyIndexBacklog") == 0)

    def test_the_index_finds_keys_in_batches_and_follows_its_properties(self):
        self.create("queue.index=true")
        self.run_command("perf", "produce", self.topic, "-m", "140000", "-r", "0", "-s", "16",
                         "-mk", "autoIncrement")
        self.producer().send(b"x", partition_key="last", properties={"customer": "alice"})
        self.await_index()
        wait_until("a run is stored", lambda: self.get("stats")["keyIndexRuns"])
        for key in ("0", "77777", "139999", "last"):
            messages, answers = self.search(key=key)
            self.assertEqual([message["key"] for message in messages], [key])
            self.assertEqual(sum(answer["scannedEntries"] for answer in answers), 0)
        self.assertEqual(self.keys(key="alice"), [])
        self.admin("queues", "set-index", self.topic, "--properties", "customer")
        self.assertEqual(self.keys(key="alice"), ["last"])
        self.await_index()
        self.assertEqual(self.keys(key="alice"), ["last"])
        self.admin("queues", "remove-index", self.topic)
        self.assertNotIn("keyIndexRuns", self.get("stats"))

    def test_a_key_of_very_many_entries_is_listed_whole(self):
        self.create("queue.index=true")
        self.run_command("perf", "produce", self.topic, "-m", "600", "-r", "0", "-s", "16", "-db",
                         "-mk", "autoIncrement", "--num-keys", "2")
        self.await_index()
        messages, _ = self.search(key="1", limit=100)
        self.assertEqual((len(messages), len({message["id"] for message in messages})), (300, 300))


class History(TraceCase):
    def test_the_life_of_a_message_outlasts_an_unload(self):
        self.create("queue.trace=true")
        consumer = self.consumer(consumer_name="worker", negative_ack_redelivery_delay_ms=1, **SHARED)
        self.client.subscribe(self.topic, "idle").close()
        sent = self.producer(producer_name="shop").send(b"x")
        consumer.negative_acknowledge(consumer.receive(PATIENCE_MS))
        consumer.acknowledge(consumer.receive(PATIENCE_MS))
        self.await_state(sent, "s", "acknowledged")
        self.admin("topics", "clear-backlog", self.topic, "-s", "idle")
        self.admin("topics", "clear-backlog", self.topic, "-s", "s")
        life = ["stored", "sent", "refused", "sent", "acknowledged", "cleared"]
        self.assertEqual(self.events(sent), life)
        self.admin("topics", "unload", self.topic)
        self.assertEqual(self.events(sent), life)
        shown = self.admin("topics", "trace", self.topic, "--id", str(sent))
        for line in (r"Z  stored from producer 'shop' at ", r"Z  s: sent to consumer 'worker' at .* \(redelivery 1\)",
                     r"Z  idle: skipped by an operator"):
            self.assertRegex(shown, line)
        self.admin("queues", "remove-trace", self.topic)
        self.assertNotIn("history", self.message(sent))
        self.admin("queues", "set-trace", self.topic)
        history = self.message(sent)["history"]
        self.assertEqual((history["events"], history["complete"]), ([], False))

    def test_the_command_follows_an_expired_message_into_its_dead_letter_topic(self):
        self.create("queue.trace=true", "queue.expired=deadLetter")
        self.client.subscribe(self.topic, "s").close()
        sent = self.producer().send(b"x", properties={"queue.ttl": "1"})
        self.await_state(sent, "s", "acknowledged")
        self.assertEqual(self.events(sent), ["stored", "expired", "moved"])
        self.assertRegex(self.admin("topics", "trace", self.topic, "--id", str(sent)),
                         r"(?s)s: moved to (\S+-s-DLQ) as (\d+:\d+)\n\nMessage \2: \1\n.*: waits behind 0 ")

    def test_a_sample_has_all_messages_of_some_keys(self):
        self.create("queue.trace=true", "queue.trace.sample=4")
        producer = self.producer()
        rounds = [[bool(self.events(producer.send(b"x", partition_key=f"k{i}"))) for i in range(16)] for _ in range(2)]
        self.assertEqual(rounds[0], rounds[1])
        self.assertIn(sum(rounds[0]), range(1, 9))


if __name__ == "__main__":
    unittest.main()
