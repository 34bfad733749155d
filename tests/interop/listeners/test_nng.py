"""nngcat and pynng against `geminga standalone --nng-url`, both ways with Pulsar's client. wide/nng_faults has what
takes longer."""

import contextlib
import json
import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time
import unittest
import uuid
from pathlib import Path

import pulsar
import pynng

from tests.interop.listeners.test_pulsar_access import token
from tests.interop.listeners.test_pulsar_python import Standalone
from tests.interop.support.certificates import Certificates
from tests.interop.support.nng_clients import PATIENCE_MS, NngStandalone, Reply, Requester
from tests.interop.support.servers import ROOT, wait_until
from tests.interop.support.teams import TOKENS, Teams, request

MANUAL = (ROOT / "docs/http-and-nng.md").read_text()
ID = r"\d+:\d+:-1"
MESSAGE_MAX = 2 << 20
needs_nngcat = unittest.skipUnless(shutil.which("nngcat"), "nngcat is missing: apt-get install nng-utils")


def examples_run(case, marker, url, **options):
    """Runs the manual's console blocks that contain `marker`, with `url` in its place, and compares their output but
    for ids and times. The command behind one in the background is repeated until that one has ended."""
    text = "".join(block for block in re.findall(r"```console\n(.*?)```", MANUAL, re.DOTALL) if marker in block)
    steps = re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", text.replace(marker, url), re.MULTILINE)
    case.assertGreater(len(steps), 1)
    options |= {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "text": True}
    ids, background = {}, None
    for shown, expected in steps:
        command = re.sub(ID, lambda found: ids[found[0]], shown)
        if command.endswith("&"):
            background = subprocess.Popen(["bash", "-c", f"exec {command[:-1]}"], **options)
            case.addCleanup(background.kill)
            continue
        deadline = time.monotonic() + PATIENCE_MS / 1000
        while True:
            output = subprocess.run(["bash", "-c", command], check=True, timeout=PATIENCE_MS / 1000, **options).stdout
            if not background or background.poll() is not None or time.monotonic() > deadline:
                break
        if background:
            output, background = output + background.communicate(timeout=1)[0], None
        ids |= zip(re.findall(ID, expected), re.findall(ID, output), strict=False)
        case.assertEqual(*(re.sub(rf"{ID}|time=\d+", "N", each).strip() for each in (output, expected)), shown)


class OpenBrokerTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = NngStandalone((f"maxMessageSize={MESSAGE_MAX}", "numIOThreads=2", "loops=2",
                                    f"geminga.maxExpandedMessageSize={3 * MESSAGE_MAX}"), ["tcp://127.0.0.1:0"])
        cls.server.start()
        cls.addClassCleanup(cls.server.stop)
        cls.client = pulsar.Client(cls.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        cls.addClassCleanup(cls.client.close)

    def setUp(self):
        self.topic = f"topic-{uuid.uuid4()}"
        self.nng = self.enterContext(Requester(self.server.listening("tcp")))

    def admin(self, method, path, body=None):
        path = f"/admin/v2/persistent/public/default/{self.topic}{path}"
        status, text = request(self.server.http_port, method, path, body)
        self.assertLess(status, 300, text)
        return text

    @needs_nngcat
    def test_the_manuals_nngcat_examples_work_and_reach_pulsars_client(self):
        consumer = self.client.subscribe("orders", "pulsar")
        examples_run(self, "ipc:///tmp/geminga.ipc", self.server.ipc)
        self.assertEqual([consumer.receive(PATIENCE_MS).data() for _ in range(2)], [b"hello", b"two\nlines"])
        self.client.create_producer("orders").send(b"back")
        output = subprocess.check_output(["nngcat", "--req", "--dial", self.server.ipc, "--raw", "--data",
                                          "receive orders billing wait=30"], timeout=PATIENCE_MS / 1000)
        self.assertEqual(Reply(output).payload, b"back")

    def test_the_manuals_python_example_works(self):
        code = re.search(r"```python\n(import pynng\n.*?)```", MANUAL, re.DOTALL)[1]
        code = code.replace("ipc:///tmp/geminga.ipc", self.server.ipc)
        subprocess.run([sys.executable, "-c", code], check=True, timeout=PATIENCE_MS / 1000)

    def test_pulsars_client_gets_payload_key_and_properties_at_the_receipts_id(self):
        consumer = self.client.subscribe(self.topic, "s")
        payload = bytes(range(256)) * 6000
        receipt = self.nng.must(f"publish {self.topic} key=a%20b p.x%3D=%C3%A4 event-time=5", payload)
        message = consumer.receive(PATIENCE_MS)
        self.assertEqual((message.data(), message.partition_key(), message.properties(), message.event_timestamp()),
                         (payload, "a b", {"x=": "ä"}, 5))
        self.assertEqual(receipt.id, f"{message.message_id().ledger_id()}:{message.message_id().entry_id()}:-1")

    def test_a_binary_key_and_a_null_value_come_back(self):
        self.nng.must(f"publish {self.topic} key=%FF%00%0A null=true")
        reply = self.nng.consume(self.topic)
        self.assertEqual((reply.options["key"], reply.options["null"]), (b"\xff\0\n", b"true"))

    def test_compressed_batches_and_chunks_arrive_as_single_messages_and_leave_no_backlog(self):
        self.nng.must(f"receive {self.topic} s wait=0")
        producer = self.client.create_producer(self.topic, batching_enabled=True, batching_max_publish_delay_ms=60000,
                                               compression_type=pulsar.CompressionType.ZSTD)
        for i in range(5):
            producer.send_async(b"%d" % i, None, properties={"n": str(i)}, partition_key="k")
        producer.flush()
        large = os.urandom(MESSAGE_MAX * 2)
        self.client.create_producer(self.topic, chunking_enabled=True).send(large)
        replies = [self.nng.consume(self.topic) for _ in range(5)]
        self.nng.must(f"nack {self.topic} s {self.nng.receive(self.topic).id}")
        replies.append(self.nng.consume(self.topic))
        self.assertEqual([(reply.payload, reply.options["p.n"], reply.id.split(":")[3]) for reply in replies[:5]],
                         [(b"%d" % i, b"%d" % i, str(i)) for i in range(5)])
        self.assertTrue(replies[5].payload == large)
        self.assertRegex(self.admin("GET", "/stats"), r'"msgBacklog": ?0\b')

    def test_an_idle_consumer_does_not_keep_the_memory_of_its_last_message(self):
        self.nng.must(f"receive {self.topic} s wait=0")
        self.client.create_producer(self.topic, chunking_enabled=True).send(bytes(MESSAGE_MAX * 2))
        reply = self.nng.receive(self.topic, options="lease=600")  # which keeps the consumer open
        self.assertLess(self.server.metric("geminga_memory_state_used_bytes"), len(reply.payload))
        self.nng.must(f"ack {self.topic} s {reply.id}")

    def test_an_ack_skips_all_chunks_of_a_message_that_is_too_large(self):
        self.nng.must(f"receive {self.topic} s wait=0")
        self.client.create_producer(self.topic, chunking_enabled=True).send(bytes(MESSAGE_MAX * 4))
        reply = self.nng.ask(f"receive {self.topic} s wait=30")
        self.assertEqual(reply.code, "too-large")
        self.nng.must(f"ack {self.topic} s {reply.id}")
        self.assertRegex(self.admin("GET", "/stats"), r'"msgBacklog": ?0\b')

    def test_a_partitioned_topic_keeps_each_key_in_one_partition(self):
        self.admin("PUT", "/partitions", 3)
        sent = {b"%d" % i: self.nng.must(f"publish {self.topic} key=k{i % 3}", b"%d" % i).id for i in range(6)}
        self.assertEqual({reply.payload: reply.id for reply in (self.nng.consume(self.topic) for _ in sent)}, sent)
        self.assertEqual(len({(int(payload) % 3, where.split(":")[2]) for payload, where in sent.items()}), 3)
        self.assertEqual({where.split(":")[2] for where in sent.values()}, {"0", "1", "2"})

    def test_a_message_of_a_vanished_client_comes_again_and_so_does_one_after_nack(self):
        self.nng.must(f"publish {self.topic}", b"x")
        with Requester(self.server.ipc) as other:
            first = other.receive(self.topic, options="lease=100ms")
        second = self.nng.receive(self.topic, options="lease=1h")
        self.nng.must(f"nack {self.topic} s {second.id}")
        third = self.nng.consume(self.topic)
        self.assertEqual([(reply.id, reply.options.get("redeliveries")) for reply in (second, third)],
                         [(first.id, b"1"), (first.id, b"2")])
        self.assertEqual(self.nng.ask(f"ack {self.topic} s {third.id}").code, "no-lease")

    def test_a_lease_outlasts_an_unload_and_its_message_does_not_come_again_after_the_ack(self):
        for payload in (b"leased", b"next"):
            self.nng.must(f"publish {self.topic}", payload)
        leased = self.nng.receive(self.topic, options="lease=1h")
        self.admin("PUT", "/unload")
        wait_until("the copy", lambda: re.search(r'"unackedMessages": ?[12]', request(
            self.server.http_port, "GET", f"/admin/v2/persistent/public/default/{self.topic}/stats")[1]))
        self.nng.must(f"ack {self.topic} s {leased.id}")
        self.assertEqual(self.nng.consume(self.topic).payload, b"next")

    def test_a_failover_subscription_repeats_in_order_and_a_shared_one_waits_for_a_delay(self):
        self.nng.must(f"publish {self.topic} delay=1h", b"late")
        self.nng.must(f"publish {self.topic}", b"soon")
        self.assertEqual(self.nng.consume(self.topic, "shared").payload, b"soon")
        first = [self.nng.receive(self.topic, options="type=failover") for _ in range(2)]
        self.nng.must(f"nack {self.topic} s {first[1].id}")
        self.assertEqual([self.nng.consume(self.topic, options="type=failover").payload for _ in range(2)],
                         [b"late", b"soon"])

    def test_pushed_messages_keep_their_order_and_bad_ones_are_counted(self):
        consumer = self.client.subscribe(self.topic, "s")
        dropped = self.server.metric("geminga_nng_pushes_dropped_total")
        with pynng.Push0(dial=f"{self.server.ipc}.push", send_timeout=PATIENCE_MS) as push:
            push.send(b"hello")
            push.send(f"receive {self.topic} s".encode())
            for i in range(500):
                push.send(f"publish {self.topic} -- {i}".encode())
            self.assertEqual([int(consumer.receive(PATIENCE_MS).data()) for _ in range(500)], list(range(500)))
        self.assertEqual(self.server.metric("geminga_nng_pushes_dropped_total"), dropped + 2)

    def test_a_sub_socket_gets_live_messages_of_pulsars_client(self):
        producer = self.client.create_producer(self.topic)
        producer.send(b"old")
        self.nng.must(f"broadcast {self.topic}")
        with pynng.Sub0(dial=f"{self.server.ipc}.sub", topics=f"{self.topic} ", recv_timeout=50) as sub:
            def live():
                producer.send(b"live", partition_key="k")
                try:
                    return Reply(sub.recv())
                except pynng.Timeout:
                    return None
            reply = wait_until("a broadcast", live)
        self.assertEqual((reply.kind, reply.options["key"], reply.payload), (self.topic, b"k", b"live"))

    def test_a_request_that_is_sent_again_is_done_once(self):
        def frame(number, text):
            body = struct.pack(">I", 1 << 31 | number) + text.encode()
            return b"\1" + struct.pack(">Q", len(body)) + body

        def reply():
            return Reply(replies.read(struct.unpack(">xQ", replies.read(9))[0])[4:])

        publish, receive = frame(1, f"publish {self.topic} -- first"), f"receive {self.topic} s wait=30 ack=auto"
        with socket.socket(socket.AF_UNIX) as raw, raw.makefile("rb") as replies:
            raw.settimeout(PATIENCE_MS / 1000)
            raw.connect(self.server.path)
            raw.sendall(b"\0SP\0\0\x30\0\0" + publish * 2)
            replies.read(8)
            first = reply().id
            raw.sendall(publish + frame(1, f"publish {self.topic} -- same id, other content"))
            self.assertEqual(reply().id, first)
            wait_until("the second receipt", lambda: reply().id != first)
            raw.sendall(frame(2, receive))
            self.assertEqual(reply().payload, b"first")
            raw.sendall(frame(2, receive) + frame(3, "hello"))
            self.assertEqual(reply().code, "bad-request")
        self.assertEqual(self.nng.consume(self.topic).payload, b"same id, other content")

    def test_deduplication_drops_a_copy_that_comes_over_another_connection(self):
        self.admin("PUT", "")
        self.admin("POST", "/deduplicationEnabled", True)
        line = f"publish {self.topic} producer=p sequence=7"
        wait_until("deduplication", lambda: "duplicate" in self.nng.must(line).options)
        with Requester(self.server.ipc) as other:
            self.assertEqual(other.must(line).line, "ok duplicate=true")
            self.assertRegex(other.must(f"publish {self.topic} producer=p sequence=8").id, ID)

    def test_refusals_have_codes_and_leave_the_socket_usable(self):
        self.client.subscribe(self.topic, "taken")
        for line, payload, code in (("hello", b"", "bad-request"), ("publish public/missing/t", b"x", "not-found"),
                                    ("receive public/missing/t s", b"", "not-found"),
                                    (f"publish {self.topic}", bytes(MESSAGE_MAX + 1), "too-large"),
                                    (f"receive {self.topic} taken", b"", "conflict"),
                                    (f"ack {self.topic} s 1:1:-1", b"", "no-lease")):
            self.assertEqual(self.nng.ask(line, payload).code, code, line)
        self.nng.must(f"publish {self.topic}", bytes(MESSAGE_MAX - 1024))
        self.admin("POST", "/terminate")
        self.assertEqual(self.nng.ask(f"publish {self.topic}").code, "not-allowed")

    def test_a_path_in_use_or_with_a_file_prevents_the_start_and_stays_as_it_is(self):
        other = NngStandalone()
        self.addCleanup(other.folder.cleanup)
        Path(other.path).write_text("precious")
        for url, reason in ((other.ipc, "is not a socket"), (self.server.ipc, "address in use")):
            other.nng_urls = url
            run = subprocess.run(other.command(), capture_output=True, text=True, timeout=PATIENCE_MS / 1000,
                                 check=False)
            self.assertEqual(run.returncode, 1, run.stderr)
            self.assertRegex(run.stderr, f"geminga.nngUrl: listening on {url}: .*{reason}")
        self.assertEqual(Path(other.path).read_text(), "precious")
        with Requester(self.server.ipc) as requester:
            requester.must(f"publish {self.topic}")


class DepartureTest(unittest.TestCase):
    """Peers that hang up in the middle of a large message. The library nng 1.5 can block for ever at that."""

    REQ, SUB, PUSH = 0x30, 0x21, 0x50
    LARGE = bytes(4 << 20)

    def setUp(self):
        self.server = NngStandalone()
        self.server.start()
        self.nng = self.enterContext(Requester(self.server.ipc))

    def peer(self, protocol, suffix=""):
        peer = self.enterContext(socket.socket(socket.AF_UNIX))
        peer.settimeout(PATIENCE_MS / 1000)
        peer.connect(self.server.path + suffix)
        peer.sendall(b"\0SP\0" + struct.pack(">HH", protocol, 0))
        reader = self.enterContext(peer.makefile("rb"))
        self.assertEqual(reader.read(8)[:4], b"\0SP\0")
        return peer, reader

    def test_receivers_that_hang_up_lose_no_message_and_do_not_block_the_stop(self):
        self.addCleanup(self.server.stop)
        self.nng.must("receive large s wait=0")
        ids = {self.nng.must("publish large", self.LARGE).id for _ in range(4)}
        for _ in range(10):
            peer, reader = self.peer(self.REQ)
            for number in range(4):
                text = b"receive large s wait=30 lease=100ms"
                peer.sendall(struct.pack(">BQI", 1, 4 + len(text), 1 << 31 | number) + text)
            self.assertEqual(len(reader.read(1 << 20)), 1 << 20)
            reader.close()
            peer.close()
        self.assertEqual({self.nng.consume("large", options="lease=1h").id for _ in ids}, ids)

    def test_a_slow_subscriber_misses_the_oldest_messages_whole_and_others_may_hang_up(self):
        self.addCleanup(self.server.stop)
        self.nng.must("broadcast large")
        _, slow = self.peer(self.SUB, ".sub")
        _, steady = self.peer(self.SUB, ".sub")

        def message(reader):
            reply = Reply(reader.read(struct.unpack(">BQ", reader.read(9))[1]))
            self.assertTrue(reply.payload == self.LARGE)
            return reply.id

        ids = []
        for _ in range(12):
            peer, reader = self.peer(self.SUB, ".sub")
            ids.append(self.nng.must("publish large", self.LARGE).id)
            self.assertEqual(len(reader.read(1 << 20)), 1 << 20)
            reader.close()
            peer.close()
            self.assertEqual(message(steady), ids[-1])
        # The first was begun. Seven more fit into 32 MiB.
        self.assertEqual([message(slow) for _ in range(8)], ids[:1] + ids[-7:])

    def test_the_broker_stops_while_messages_are_half_sent(self):
        for protocol, suffix in ((self.REQ, ""), (self.PUSH, ".push")) * 4:
            peer, _ = self.peer(protocol, suffix)
            peer.sendall(struct.pack(">BQ", 1, 2 * len(self.LARGE)) + self.LARGE)
        self.server.stop()


class DeletedTopicsTest(unittest.TestCase):
    def setUp(self):
        self.server = NngStandalone(("geminga.nngSubTopics=configured", "geminga.deletedTopicRetentionSeconds=86400"))
        self.server.start()
        self.addCleanup(self.server.stop)
        self.nng = self.enterContext(Requester(self.server.ipc))
        self.sub = self.enterContext(pynng.Sub0(dial=f"{self.server.ipc}.sub", topics="", recv_timeout=100))

    def admin(self, method, path, body=None):
        status, text = request(self.server.http_port, method, f"/admin/v2/{path}", body)
        self.assertLess(status, 300, text)
        return json.loads(text or "null")

    def await_broadcast(self, topic, payload):
        """Publishes over REST, which leaves no producer that would create the topic again."""
        def arrives():
            request(self.server.http_port, "POST", f"/topics/persistent/public/default/{topic}",
                    {"messages": [{"payload": payload}]})
            with contextlib.suppress(pynng.Timeout):
                while (reply := Reply(self.sub.recv())).kind != topic or reply.payload != payload.encode():
                    pass
                return True
        wait_until(f"a broadcast of {topic}", arrives)

    def test_a_broadcast_leaves_a_deleted_topic_deleted_and_goes_on_when_it_returns(self):
        space = "persistent/public/default"
        self.admin("PUT", f"{space}/parted/partitions", 2)
        topics = {"configured": "", "requested": "", "parted": "/partitions"}
        for topic in topics:
            if topic != "configured":
                self.nng.must(f"broadcast {topic}")
            self.await_broadcast(topic, "before")
        for topic, suffix in topics.items():
            self.admin("DELETE", f"{space}/{topic}{suffix}?force=true")
        time.sleep(6)  # longer than the pause before a configured topic is opened again
        self.assertEqual(self.admin("GET", space), [])
        rows = self.admin("GET", "deletedTopics")
        self.assertEqual(len(rows), len(topics))
        for row in rows:
            self.admin("POST", f"deletedTopics/public/default/{row['id']}")
        for topic in topics:
            self.await_broadcast(topic, "after")

    def test_a_broadcast_follows_a_topic_that_is_created_again_with_other_partitions(self):
        path = "persistent/public/default/prices"
        self.admin("PUT", f"{path}/partitions", 2)
        self.nng.must("broadcast prices")
        self.admin("DELETE", f"{path}/partitions?force=true")
        self.admin("PUT", path)
        self.await_broadcast("prices", "plain")
        self.admin("DELETE", f"{path}?force=true")
        wait_until("the feed has lost its topic twice",
                   lambda: self.server.whole_log().count("cannot broadcast a topic topic=prices") == 2)
        self.nng.must("broadcast prices")
        self.assertIn("persistent://public/default/prices", self.admin("GET", "persistent/public/default"))
        self.await_broadcast("prices", "requested")


class SecureStandalone(NngStandalone):
    call, found_tenants = Teams.call, Teams.found_tenants

    def __init__(self, config=(), more_urls=()):
        super().__init__((), ["tls+tcp://127.0.0.1:0", *more_urls])
        self.certificates = Certificates(self.folder.name)
        lines = (*TOKENS, f"tlsCertificateFilePath={self.certificates.path('server.pem')}",
                 f"tlsKeyFilePath={self.certificates.path('server.key')}", *config)
        Path(self.folder.name, "broker.conf").write_text("".join(f"{line}\n" for line in lines))

    def requester(self, role, authority="ca.pem", **tls):
        config = pynng.TLSConfig(pynng.TLSConfig.MODE_CLIENT, server_name="localhost",
                                 ca_files=self.certificates.path(authority), **tls)
        return Requester(self.listening("tls+tcp"), role and token({"sub": role}), tls_config=config)


class TokensTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = SecureStandalone(["anonymousUserRole=anyone"])
        cls.server.start()
        cls.addClassCleanup(cls.server.stop)
        cls.server.found_tenants()

    def setUp(self):
        self.topic = f"red/space/{uuid.uuid4()}"

    def as_role(self, role):
        return self.enterContext(self.server.requester(role))

    def grant(self, role, action):
        self.server.call("PUT", f"/admin/v2/persistent/{self.topic}")
        self.server.call("POST", f"/admin/v2/persistent/{self.topic}/permissions/{role}", [action])

    def test_a_role_uses_only_its_own_grants_while_other_roles_have_the_topic_open(self):
        self.as_role("red-produce").must(f"publish {self.topic}", b"secret")
        owner = self.as_role("red-consume")
        leased = owner.receive(self.topic, options="lease=1h")
        for role in ("blue-admin", None):
            other = self.as_role(role)
            self.assertEqual([other.ask(line).code for line in (
                f"publish {self.topic}", f"receive {self.topic} s", f"broadcast {self.topic}",
                f"ack {self.topic} s {leased.id}")], ["forbidden", "forbidden", "forbidden", "no-lease"])
        self.assertEqual(owner.ask(f"publish {self.topic}").code, "forbidden")
        with Requester(self.server.ipc, token({"sub": "red-consume", "jti": "renewed"})) as renewed:
            renewed.must(f"ack {self.topic} s {leased.id}")

    def test_invalid_and_expired_tokens_are_refused(self):
        for bad in ("nonsense", token({"sub": "root"}, b"x" * 32), token({"sub": "root", "exp": 1})):
            with Requester(self.server.ipc, bad) as requester:
                self.assertEqual(requester.ask(f"publish {self.topic}").code, "unauthenticated")

    def test_a_pushed_message_needs_its_own_token(self):
        with pynng.Push0(dial=f"{self.server.ipc}.push", send_timeout=PATIENCE_MS) as push:
            for role in ("red-produce", "blue-produce", None, "red-admin"):
                push.send(f"publish {self.topic} token={token({'sub': role}) if role else ''} -- {role}".encode())
            consumer = self.as_role("red-consume")
            self.assertEqual({consumer.consume(self.topic).payload for _ in range(2)}, {b"red-produce", b"red-admin"})
        wait_until("two drops", lambda: self.server.whole_log().count("dropped a pushed message error=forbidden") == 2)
        self.assertEqual(consumer.must(f"receive {self.topic} s wait=0").kind, "empty")

    def test_a_revoked_grant_ends_receiving(self):
        self.grant("guest", "consume")
        guest = self.as_role("guest")
        guest.must(f"receive {self.topic} s wait=0")
        self.server.call("DELETE", f"/admin/v2/persistent/{self.topic}/permissions/guest")
        self.assertEqual(guest.ask(f"receive {self.topic} s wait=30").code, "forbidden")

    def test_only_topics_that_anyone_may_read_are_broadcast(self):
        root = self.as_role("root")
        self.grant("other", "consume")
        self.assertEqual(root.ask(f"broadcast {self.topic}").code, "forbidden")
        self.server.call("POST", f"/admin/v2/persistent/{self.topic}/permissions/anyone", ["consume"])
        root.must(f"broadcast {self.topic}")
        self.server.call("DELETE", f"/admin/v2/persistent/{self.topic}/permissions/anyone")
        wait_until("the end of the feed",
                   lambda: f"cannot broadcast a topic topic={self.topic}" in self.server.whole_log())


class TokensOnlyTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = SecureStandalone()
        cls.server.start()
        cls.addClassCleanup(cls.server.stop)
        cls.server.found_tenants()

    @needs_nngcat
    def test_the_manuals_examples_with_tls_work(self):
        url = self.server.listening("tls+tcp").replace("127.0.0.1", "localhost")
        examples_run(self, "tls+tcp://localhost:5555", url, cwd=self.server.folder.name,
                     env=os.environ | {"TOKEN": token({"sub": "red-produce"})})

    def test_without_an_anonymous_role_there_is_no_sub_socket(self):
        self.assertFalse(Path(f"{self.server.path}.sub").exists())
        with self.server.requester("root") as root:
            self.assertEqual(root.ask("broadcast red/space/t").code, "not-allowed")


class NoUrlTest(unittest.TestCase):
    def test_nothing_listens_unless_asked_and_geminga_streams_is_still_accepted(self):
        server = Standalone()
        self.addCleanup(server.folder.cleanup)
        command = server.command()
        server.command = lambda: ["env", "GEMINGA_STREAMS=nng", *command]
        server.start()
        threads = [path.read_text() for path in Path(f"/proc/{server.process.pid}/task").glob("*/comm")]
        self.assertEqual(server.end(signal.SIGTERM), 0)
        self.assertEqual([name for name in threads if name.startswith("nng")], [])
        self.assertNotIn("nng", Path(server.folder.name, "log").read_text().replace(server.folder.name, ""))


class OversizedTest(unittest.TestCase):
    class Server(NngStandalone):
        def command(self):
            return [*super().command(), "--memory", "16M"]

    def test_messages_that_fill_the_memory_are_received(self):
        server = self.Server(("maxMessageSize=33554432",))
        server.start()
        self.addCleanup(server.stop)
        with Requester(server.ipc) as requester:
            payloads = [bytes([n]) * (24 << 20) for n in range(3)]
            topic = "/admin/v2/persistent/public/default/large"
            self.assertEqual(request(server.http_port, "PUT", f"{topic}/subscription/s", {})[0], 204)
            for payload in payloads:
                requester.must("publish large", payload)
            self.assertEqual(request(server.http_port, "PUT", f"{topic}/unload")[0], 204)  # empties the cache
            self.assertTrue([requester.consume("large").payload for _ in payloads] == payloads)
