"""Geminga's client, through the commands that use it and the library for applications, against `geminga standalone`.
Pulsar's Python client reads the messages that it sends, and the reverse."""

import base64
import json
import os
import re
import signal
import subprocess
import tempfile
import threading
import unittest
import uuid
from pathlib import Path

import pulsar
import pulsar.schema

from tests.interop.support.certificates import Certificates
from tests.interop.support.servers import ROOT, program
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS, Standalone
from tests.interop.support.tls_front import TlsFront

PATIENCE_S = 120
CODECS = {"NONE": pulsar.CompressionType.NONE, "LZ4": pulsar.CompressionType.LZ4,
          "ZLIB": pulsar.CompressionType.ZLib, "ZSTD": pulsar.CompressionType.ZSTD,
          "SNAPPY": pulsar.CompressionType.SNAPPY}


class ClientCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = Standalone(["transactionCoordinatorEnabled=true"])
        cls.server.start()
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.client = pulsar.Client(cls.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))

    @classmethod
    def tearDownClass(cls):
        cls.client.close()
        status = cls.server.end(signal.SIGTERM)
        assert status == 0, f"standalone ended with {status}"

    def setUp(self):
        self.topic = f"topic-{uuid.uuid4()}"

    def run_command(self, *arguments, status=0, stdin=None):
        """Runs a command with the server's address. Returns its output, or its error text if `status` is not 0."""
        done = subprocess.run([program(), *arguments, "--service-url", self.server.url],
                              input=stdin, capture_output=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, status, (arguments, done.stdout[-2000:], done.stderr[-2000:]))
        return done.stdout if status == 0 else done.stderr.decode()

    def admin(self, *arguments, status=0):
        """Runs `geminga admin`. Returns its output, or its error text if `status` is not 0."""
        url = f"http://127.0.0.1:{self.server.http_port}"
        done = subprocess.run([program(), "admin", "--admin-url", url, *arguments], capture_output=True, text=True,
                              timeout=PATIENCE_S)
        self.assertEqual(done.returncode, status, (arguments, done.stdout, done.stderr))
        return done.stdout if status == 0 else done.stderr

    def read_json(self, *arguments):
        output = self.run_command("read", self.topic, "-m", "earliest", "-n", "0", "--stop-at-end",
                                  "--json", *arguments)
        return [json.loads(line) for line in output.splitlines()]

    def subscribe(self):
        return self.client.subscribe(self.topic, "s", initial_position=pulsar.InitialPosition.Earliest)


class FirstMessages(ClientCase):
    def warnings(self, *flags):
        return subprocess.run([program(), "produce", self.topic, *flags, "--url", self.server.url], check=True,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE_S).stderr

    def without_retention(self):
        space = f"public/{uuid.uuid4().hex}"
        self.admin("namespaces", "create", space)
        self.admin("namespaces", "set-retention", space, "--time", "0", "--size", "0")
        self.topic = f"{space}/{self.topic}"

    def test_produce_warns_until_a_subscription_keeps_the_messages(self):
        self.assertEqual(self.warnings("-m", "kept for 7 days"), "")
        self.without_retention()
        self.assertIn("no subscription and no retention", self.warnings("-m", "a"))
        self.assertEqual(self.warnings("-m", "b", "--initial-subscription", "s"), "")
        self.assertEqual(self.warnings("-m", "c"), "")
        self.assertEqual(self.run_command("consume", self.topic, "-s", "s", "-n", "3").count(b"content:"), 3)

    def test_produce_does_not_warn_with_a_retention(self):
        self.admin("namespaces", "create", "public/retained")
        self.admin("namespaces", "set-retention", "public/retained", "--time", "1h", "--size", "-1")
        self.topic = f"public/retained/{self.topic}"
        self.assertEqual(self.warnings("-m", "a"), "")

    def test_produce_warns_if_one_partition_keeps_nothing(self):
        self.without_retention()
        self.admin("topics", "create-partitioned-topic", self.topic, "-p", "2")
        self.admin("topics", "create-subscription", f"{self.topic}-partition-0", "-s", "s")
        self.assertEqual(self.warnings("-m", "a").count("no subscription"), 1)

    def test_each_value_of_messages_is_one_message_unless_a_separator_is_given(self):
        self.subscribe()
        document = '{"id":1,"item":"book"}'
        self.run_command("produce", self.topic, "-m", document)
        self.run_command("produce", self.topic, "-m", "a;b", "--messages=c,d", "-s", ";", "-p", "x=1", "-p", "y=2")
        found = self.read_json()
        self.assertEqual([message["content"] for message in found], [document, "a", "b", "c,d"])
        self.assertEqual(found[-1]["properties"], {"x": "1", "y": "2"})

    def test_produce_sends_the_files_of_a_repeated_flag(self):
        self.subscribe()
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "ab":
            (folder / name).write_text(name)
        self.run_command("produce", self.topic, "-f", folder / "a", "-f", folder / "b")
        self.assertEqual([message["content"] for message in self.read_json()], ["a", "b"])

    def test_read_creates_no_topic(self):
        self.assertIn("TopicNotFound", self.run_command("read", self.topic, "-n", "0", "--stop-at-end", status=1))
        self.admin("topics", "create-partitioned-topic", self.topic, "-p", "2")
        self.assertEqual(self.read_json(), [])

    def test_produce_sends_the_lines_of_stdin_unless_a_flag_names_messages(self):
        consumer = self.subscribe()
        self.assertIn("nothing to send", self.run_command("produce", self.topic, "-m", "", stdin=b"no\n", status=2))
        self.run_command("produce", self.topic, stdin=b"a,b\nc\n")
        self.assertEqual([consumer.receive(PATIENCE_MS).data() for _ in range(2)], [b"a,b", b"c"])


class Formats(ClientCase):
    def test_pulsars_python_client_reads_messages_of_geminga_produce(self):
        consumer = self.subscribe()
        for codec in CODECS:
            self.run_command("produce", self.topic, "-m", "a" * 500 + ",b," + codec, "-s", ",", "-z", codec,
                             "-k", "key", "-p", "x=1,y=2")
            for expected in ("a" * 500, "b", codec):
                message = consumer.receive(PATIENCE_MS)
                self.assertEqual(message.data().decode(), expected)
                self.assertEqual(message.partition_key(), "key")
                self.assertEqual(message.properties(), {"x": "1", "y": "2"})
                consumer.acknowledge(message)
        consumer.close()

    def test_produce_sends_the_schema_of_its_messages(self):
        self.run_command("produce", self.topic, "-m", "text", "-vs", "string")
        consumer = self.client.subscribe(self.topic, "s", schema=pulsar.schema.StringSchema(),
                                         initial_position=pulsar.InitialPosition.Earliest)
        self.assertEqual(consumer.receive(PATIENCE_MS).value(), "text")
        consumer.close()

    def test_geminga_read_prints_messages_of_pulsars_python_client(self):
        expected = []
        for codec, kind in CODECS.items():
            producer = self.client.create_producer(self.topic, compression_type=kind,
                                                   batching_enabled=True,
                                                   batching_max_publish_delay_ms=20)
            for i in range(50):
                expected.append((f"{codec}-{i}" * 20, f"k{i}", {"n": str(i)}))
                producer.send_async(expected[-1][0].encode(), None, partition_key=f"k{i}",
                                    properties={"n": str(i)})
            producer.flush()
            producer.close()
        found = [(m["content"], m["key"], m["properties"]) for m in self.read_json()]
        self.assertEqual(found, expected)

    def test_large_messages_are_sent_in_chunks_in_both_directions(self):
        body = os.urandom(7 << 20)
        producer = self.client.create_producer(self.topic, chunking_enabled=True,
                                               batching_enabled=False)
        producer.send(body)
        producer.close()
        output = self.run_command("read", self.topic, "-m", "earliest")
        self.assertIn(body, output)
        consumer = self.subscribe()
        self.assertEqual(consumer.receive(PATIENCE_MS).data(), body)
        self.run_command("produce", self.topic, "--chunking", "-f", "-", stdin=body[::-1])
        self.assertEqual(consumer.receive(PATIENCE_MS).data(), body[::-1])
        consumer.close()
        error = self.run_command("produce", self.topic, "-f", "-", stdin=body, status=1)
        self.assertIn("MessageTooBig", error)

    def test_lines_are_payloads_and_need_not_be_text(self):
        lines = [b"a\0b\0", b"gr\xfcn", b"\xff\xfe\r\0"]
        for mark in (b"", b"\xef\xbb\xbf"):
            self.run_command("produce", self.topic, "--lines", "-f", "-", stdin=mark + b"\r\n".join(lines))
        got = [m["content"].encode() if "content" in m else base64.b64decode(m["contentBase64"])
               for m in self.read_json()]
        self.assertEqual(got, lines * 2)

    def test_messages_in_front_of_one_that_is_too_large_are_counted(self):
        lines = b"a\nb\nc\n" + b"x" * (6 << 20) + b"\nd\n"
        command = [program(), "produce", self.topic, "--lines", "-f", "-", "--service-url", self.server.url]
        done = subprocess.run(command, input=lines, capture_output=True, timeout=PATIENCE_S, check=False)
        self.assertEqual((done.returncode, done.stdout), (1, b"3 messages successfully produced\n"))
        self.assertIn(b"message 4: MessageTooBig", done.stderr)
        self.assertEqual([m["content"] for m in self.read_json()], ["a", "b", "c"])


class Commands(ClientCase):
    def test_consume_continues_after_the_acknowledged_messages(self):
        consume = ("consume", self.topic, "-s", "s", "-p", "Earliest")
        lines = "\n".join(str(i) for i in range(10)).encode()
        self.run_command("produce", self.topic, "-l", "-f", "-", stdin=lines)
        first = self.run_command(*consume, "-n", "4").decode()
        self.assertEqual(first.count("----- got message -----"), 4)
        self.assertIn("key:[null], properties:[], content:0\n", first)
        rest = self.run_command(*consume, "-n", "0", "--stop-at-end", "--json", "-t", "Shared")
        self.assertEqual([json.loads(line)["content"] for line in rest.splitlines()],
                         [str(i) for i in range(4, 10)])

    def test_read_begins_after_a_message_id_or_with_it(self):
        self.run_command("produce", self.topic, "-m", "a,b,c", "-s", ",", "--disable-batching")
        ids = [message["messageId"] for message in self.read_json()]
        start = ids[1].rsplit(":", 1)[0]
        behind = self.run_command("read", self.topic, "-m", start).decode()
        self.assertIn("content:c", behind)
        with_it = self.run_command("read", self.topic, "-m", start, "-i", "--hex").decode()
        self.assertIn("62", with_it)

    def test_consume_receives_from_all_topics_that_match_a_pattern(self):
        for end in "ab":
            self.run_command("produce", f"{self.topic}-{end}", "-m", end)
        output = self.run_command("consume", f"public/default/{self.topic}-[ab]", "--regex", "-s", "s",
                                  "-p", "Earliest", "-n", "2", "--json")
        self.assertEqual({json.loads(line)["content"] for line in output.splitlines()}, {"a", "b"})

    def test_pattern_matches_only_topics_of_its_domain(self):
        producers = [self.client.create_producer(f"{domain}://public/default/{self.topic}-{domain}")
                     for domain in ("persistent", "non-persistent")]
        is_over = threading.Event()

        def produce():
            while not is_over.is_set():
                for producer in producers:
                    producer.send(producer.topic().encode())

        thread = threading.Thread(target=produce)
        thread.start()
        try:
            for domain in ("persistent", "non-persistent"):
                output = self.run_command("consume", f"{domain}://public/default/{self.topic}-.*", "--regex",
                                          "-s", "s", "-n", "5", "--json")
                self.assertEqual({json.loads(line)["content"] for line in output.splitlines()},
                                 {f"{domain}://public/default/{self.topic}-{domain}"})
        finally:
            is_over.set()
            thread.join()

    def test_perf_reports_all_messages(self):
        produced = self.run_command("perf", "produce", self.topic, "-r", "0", "-m", "5000", "-s", "100",
                                    "--warmup-time", "0", "--json")
        whole = json.loads(produced.splitlines()[-1])
        self.assertEqual((whole["messages"], whole["bytes"], whole["failures"]), (5000, 500000, 0))
        self.assertGreater(whole["latencyMs"]["max"], 0)
        with tempfile.TemporaryDirectory() as folder:
            output = self.run_command("perf", "consume", self.topic, "-ss", "s", "-sp", "Earliest",
                                      "-m", "5000", "--histogram-file", f"{folder}/h").decode()
            self.assertIn("1/(1-Percentile)", Path(f"{folder}/h").read_text())
        self.assertIn("Aggregated throughput stats --- 5000 records received", output)
        self.assertIn("Aggregated latency stats --- Latency: mean:", output)
        read = self.run_command("perf", "read", self.topic, "-n", "5000", "--check-sequence", "--json")
        self.assertEqual(json.loads(read.splitlines()[-1])["messages"], 5000)
        self.run_command("perf", "produce", f"{self.topic}-two", "-r", "0", "-n", "2", "-m", "10")
        self.run_command("perf", "read", f"{self.topic}-two", "-n", "10", "--check-sequence", status=1)

    def test_perf_sends_distinct_json(self):
        self.run_command("perf", "produce", self.topic, "-r", "0", "-m", "20", "-s", "500", "--payload-kind", "json")
        lines = self.run_command("consume", self.topic, "-s", "s", "-p", "Earliest", "-n", "20").splitlines()
        events = [line[line.index(b'{"id"'):] for line in lines if b'{"id"' in line]
        self.assertEqual({len(event) for event in events}, {500})
        self.assertEqual(len({json.loads(event)["id"] for event in events}), 20)
        self.assertIn("at least 64", self.run_command("perf", "produce", "t", "-s", "9", "--payload-kind", "json",
                                                      status=2))

    def test_errors_are_reported_with_their_cause(self):
        self.assertIn("TopicNotFound",
                      self.run_command("produce", "public/none/t", "-m", "x", status=1))
        self.assertIn("nothing to send", self.run_command("produce", "t", status=2, stdin=b""))
        self.assertIn("did you mean", self.run_command("produce", "t", "--mesages", "x", status=2))
        self.assertIn("--subscription-name", self.run_command("consume", "t", status=2))
        done = subprocess.run([program(), "produce", "t", "-m", "x", "--service-url",
                               "pulsar://127.0.0.1:1", "--operation-timeout", "1s"],
                              capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, "geminga produce: (ConnectError|Timeout): ")

    def test_admin_sets_shows_and_removes_policies(self):
        space, topic = "public/default", self.topic
        self.run_command("produce", topic, "-m", "x")
        for group, name, target, flags, shown in (
                ("namespaces", "publish-rate", space, ["-m", "7"], {"publishThrottlingRateInMsg": 7}),
                ("namespaces", "delayed-delivery", space, ["-e", "-t", "2s"], {"active": True, "tickTime": 2000}),
                ("topicPolicies", "retention", topic, ["-s", "10M", "-t", "2h"], {"retentionTimeInMinutes": 120}),
                ("topicPolicies", "dispatch-rate", topic, ["-md", "9"], {"dispatchThrottlingRateInMsg": 9})):
            self.admin(group, f"set-{name}", target, *flags)
            got = json.loads(self.admin(group, f"get-{name}", target))
            self.assertEqual(got, got | shown)
            self.admin(group, f"remove-{name}", target)
            self.assertEqual(self.admin(group, f"get-{name}", target).strip(), "null")

    def test_names_below_localhost_need_no_resolver(self):
        """Names below localhost always mean this computer, but no resolver knows them."""
        port = self.server.url.rsplit(":", 1)[1]
        done = subprocess.run([program(), "produce", self.topic, "-m", "x", "--url", f"pulsar://a.localhost:{port}"],
                              capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_host_name_that_cannot_be_resolved_is_named_in_the_error(self):
        url = "http://no-such-host.invalid:8080"
        done = subprocess.run([program(), "admin", "--admin-url", url, "tenants", "list"], capture_output=True,
                              text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 1)
        self.assertIn("no-such-host.invalid:8080: the host name cannot be resolved", done.stderr)


class Credentials(ClientCase):
    def test_produce_uses_tls_and_a_token(self):
        with tempfile.TemporaryDirectory() as folder:
            certificates = Certificates(folder)
            front = TlsFront(self.server.port, certificates.path("server.pem"),
                             certificates.path("server.key"))
            self.addCleanup(front.close)
            Path(f"{folder}/token").write_text("a.secret.token\n")
            produce = [program(), "produce", self.topic, "-m", "x", "--url", front.url,
                       "--token", f"file:{folder}/token",
                       "--tls-enable-hostname-verification", "--trust-cert-file"]
            done = subprocess.run([*produce, certificates.path("ca.pem")], capture_output=True,
                                  text=True, timeout=PATIENCE_S)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn(b"a.secret.token", front.greetings[0])
            count = len(front.greetings)
            done = subprocess.run([*produce, certificates.path("other.pem"), "--operation-timeout",
                                   "1s"], capture_output=True, text=True, timeout=PATIENCE_S)
            self.assertEqual((done.returncode, len(front.greetings)), (1, count), done.stderr)
        self.assertEqual([message["content"] for message in self.read_json()], ["x"])


class Transactions(ClientCase):
    def test_messages_and_acknowledgements_of_a_transaction_count_together(self):
        produce = ("produce", self.topic, "--transaction-timeout", "1m", "-m")
        consume = ("consume", self.topic, "-s", "s", "-p", "Earliest", "--transaction-timeout", "1m", "-n")
        self.run_command(*produce, "a,b,c", "-s", ",")
        self.assertEqual(self.run_command(*consume, "2").count(b"content:"), 2)
        self.run_command(*consume, "2", "--stop-at-end")
        self.run_command(*produce, "d", "--key", "k", "-db")
        self.assertIn(b"content:d", self.run_command(*consume, "1"))


class Library(ClientCase):
    def test_c_application_uses_the_client_library(self):
        """tests/interop/blocking_client/main.c checks the results itself."""
        app = Path(program()).parent / "tests/clients/blocking_client"
        done = subprocess.run([app, self.server.url, self.topic], capture_output=True, text=True,
                              timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        reader = self.client.create_reader(self.topic, pulsar.MessageId.earliest)
        self.assertEqual(reader.read_next(PATIENCE_MS).data(), b"hello")
        reader.close()

    def test_example_in_the_manual_compiles_and_runs(self):
        library = Path(program()).parent / "libgeminga.a"
        if not library.exists():  # builds with sanitizers do not make the library
            self.skipTest("this build has no library for applications")
        page = (ROOT / "docs/pulsar.md").read_text()
        source = page.split("```c\n")[1].split("```")[0]
        command = re.search(r"^cc .*$", page, re.MULTILINE).group()
        with tempfile.TemporaryDirectory() as folder:
            Path(f"{folder}/hello.c").write_text(source.replace("pulsar://localhost:6650", self.server.url))
            command = command.replace("hello.c", f"{folder}/hello.c").replace("-o hello", f"-o {folder}/hello")
            subprocess.run(command.replace("build/libgeminga.a", str(library)), shell=True, check=True,
                           cwd=ROOT, timeout=PATIENCE_S)
            done = subprocess.run([f"{folder}/hello"], capture_output=True, text=True,
                                  timeout=PATIENCE_S)
        self.assertEqual((done.returncode, done.stdout), (0, "hello\n"), done.stderr)


if __name__ == "__main__":
    unittest.main()
