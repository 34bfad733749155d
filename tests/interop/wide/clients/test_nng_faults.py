"""The listener for nng through kill -9 and other faults, at its limits, and on two brokers."""

import contextlib
import itertools
import json
import os
import shutil
import signal
import socket
import ssl
import struct
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pulsar
import pynng

from tests.interop.listeners.test_nng import SecureStandalone
from tests.interop.listeners.test_pulsar_access import token
from tests.interop.listeners.test_pulsar_two import SINGLE
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.nng_clients import PATIENCE_MS, NngStandalone, Reply, Requester
from tests.interop.support.servers import free_ports, freeze, wait_until
from tests.interop.support.teams import TOKENS, request

GREETING_OF_REQ, GREETING_OF_PUSH, GREETING_OF_SUB = (b"\0SP\0\0%c\0\0" % number for number in (0x30, 0x50, 0x21))
SCHEMES = ("ipc", "tcp", "tls+tcp")


class Peer:
    """A connection that writes nng's wire format itself, and so never connects anew."""

    def __init__(self, server, scheme, kind="REQ", is_plain=False, has_certificate=False):
        where = server.listening(scheme, kind).partition("://")[2]
        self.mark = b"\1" if scheme == "ipc" else b""
        self.socket = socket.socket(socket.AF_UNIX if scheme == "ipc" else socket.AF_INET)
        self.socket.settimeout(PATIENCE_MS / 1000)
        self.socket.connect(where if scheme == "ipc" else ("127.0.0.1", int(where.rsplit(":", 1)[1])))
        if scheme == "tls+tcp" and not is_plain:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.load_verify_locations(server.certificates.path("ca.pem"))
            if has_certificate:
                context.load_cert_chain(*map(server.certificates.path, ("client.pem", "client.key")))
            self.socket = context.wrap_socket(self.socket, server_hostname="localhost")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def read(self, size):
        data = b""
        while len(data) < size:
            data += (piece := self.socket.recv(size - len(data)))
            assert piece, "the broker has ended the connection"
        return data

    def greet(self, greeting):
        self.socket.sendall(greeting)
        self.read(8)
        return self

    def frame(self, body):
        return self.mark + struct.pack(">Q", len(body)) + body

    def ask(self, line):
        self.socket.sendall(self.frame(b"\x80" + os.urandom(3) + f"{line} token={token({'sub': 'root'})}".encode()))
        return Reply(self.read(struct.unpack(">Q", self.read(len(self.mark) + 8)[-8:])[0])[4:])

    def hang_up(self, sent, how):
        self.socket.sendall(sent)
        if how == "end, then reset":
            self.socket.shutdown(socket.SHUT_WR)
        if how != "end":
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.socket.close()


class NngCase(unittest.TestCase):
    def start(self, server):
        self.server = server
        server.start()
        self.addCleanup(server.stop)
        return server

    def admin(self, method, path, body=None):
        status, text = request(self.server.http_port, method, f"/admin/v2/{path}", body)
        self.assertLess(status, 300, text)

    def raw(self, path, greeting):
        peer = self.enterContext(socket.socket(socket.AF_UNIX))
        peer.settimeout(PATIENCE_MS / 1000)
        peer.connect(path)
        peer.sendall(greeting)
        peer.recv(8, socket.MSG_WAITALL)
        return peer


class FaultsTest(NngCase):
    def test_no_confirmed_message_is_lost_and_no_confirmed_ack_is_undone_by_kill_9(self):
        server = self.start(NngStandalone())
        confirmed, acknowledged, seen, undone, done = set(), set(), set(), [], threading.Event()

        def publish(name):
            with Requester(server.ipc) as requester:
                for i in range(1 << 30):
                    if done.is_set():
                        return
                    if requester.ask("publish t", b"%s-%d" % (name, i)).kind == "ok":
                        confirmed.add(b"%s-%d" % (name, i))

        def consume():
            with Requester(server.ipc) as requester:
                while not done.is_set():
                    if (reply := requester.ask("receive t nng wait=200ms")).kind == "message":
                        seen.add(reply.payload)
                        if reply.id in acknowledged:
                            undone.append(reply.id)
                        if requester.ask(f"ack t nng {reply.id}").kind == "ok":
                            acknowledged.add(reply.id)

        for subscription in ("nng", "pulsar"):
            self.admin("PUT", f"persistent/public/default/t/subscription/{subscription}")
        with ThreadPoolExecutor(4) as pool:
            try:
                jobs = [pool.submit(consume), *(pool.submit(publish, name) for name in (b"a", b"b", b"c"))]
                for number in (signal.SIGKILL, signal.SIGTERM, signal.SIGKILL, None):
                    goal = len(confirmed) + 50, len(acknowledged) + 10
                    wait_until("progress", lambda goal=goal: len(confirmed) > goal[0] and len(acknowledged) > goal[1])
                    if number:
                        self.assertEqual(server.end(number), -number if number == signal.SIGKILL else 0)
                        self.assertEqual(Path(server.path).exists(), number == signal.SIGKILL)
                        server.start()
            finally:
                done.set()
            for job in jobs:
                job.result()
        self.assertEqual(undone, [])
        with Requester(server.ipc) as requester:
            missing = confirmed - seen
            while missing:
                missing.discard(requester.receive("t", "nng", "ack=auto").payload)
        client = pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        consumer = client.subscribe("t", "pulsar")
        while confirmed:
            confirmed.discard(consumer.receive(PATIENCE_MS).data())

    def test_a_token_that_expires_ends_a_waiting_receive(self):
        server = self.start(SecureStandalone())
        with Requester(server.ipc, token({"sub": "root", "exp": int(time.time()) + 2})) as requester:
            self.assertEqual(requester.ask("receive t s wait=30").code, "unauthenticated")

    def test_client_certificates_are_required_if_asked_and_a_renewed_certificate_is_used(self):
        server = SecureStandalone(["tlsRequireTrustedClientCertOnConnect=true"])
        files = server.certificates
        with open(f"{server.folder.name}/broker.conf", "a") as config:
            config.write(f"tlsTrustCertsFilePath={files.path('ca.pem')}\n")
        self.start(server)
        port = int(server.listening("tls+tcp").rsplit(":", 1)[1])

        def serial_number(has_certificate):
            context = ssl.create_default_context(cafile=files.path("ca.pem"))
            if has_certificate:
                context.load_cert_chain(files.path("client.pem"), files.path("client.key"))
            try:
                plain = socket.create_connection(("127.0.0.1", port))
                with context.wrap_socket(plain, server_hostname="localhost") as peer:
                    peer.sendall(GREETING_OF_REQ)
                    return peer.recv(8) and peer.getpeercert()["serialNumber"]
            except OSError:
                return None

        first = serial_number(True)
        self.assertTrue(first)
        self.assertFalse(serial_number(False))
        connected = self.enterContext(Peer(server, "tls+tcp", has_certificate=True)).greet(GREETING_OF_REQ)
        files.vouch("renewed", "localhost", "DNS:localhost")
        for kind in ("key", "pem"):
            shutil.copy(files.path(f"renewed.{kind}"), files.path(f"server.{kind}"))
        wait_until("the renewal", lambda: serial_number(True) not in (first, None))
        self.assertEqual(connected.ask("publish t").kind, "ok")


class HangUpsTest(NngCase):
    def setUp(self):
        server = SecureStandalone(["anonymousUserRole=anyone", "geminga.nngMaxConnections=100"], ["tcp://127.0.0.1:0"])
        with open(f"{server.folder.name}/broker.conf", "a") as config:
            for kind in ("Push", "Sub"):
                config.write(f"geminga.nng{kind}Url={server.ipc}.{kind},tcp://127.0.0.1:0,tls+tcp://127.0.0.1:0\n")
        self.start(server)
        self.connected = [self.enterContext(Peer(self.server, scheme)).greet(GREETING_OF_REQ) for scheme in SCHEMES]
        self.greetings = {"REQ": GREETING_OF_REQ, "PUSH": GREETING_OF_PUSH, "SUB": GREETING_OF_SUB}
        self.doors = list(itertools.product(SCHEMES, self.greetings))

    def check_service(self):
        def is_in(scheme, kind):  # peers that have hung up count as connections for a moment
            with Peer(self.server, scheme, kind) as peer:
                peer.socket.sendall(self.greetings[kind])
                return peer.socket.recv(8) and (kind != "REQ" or peer.ask("publish t").kind == "ok")

        for scheme, kind in self.doors:
            wait_until(f"a new {kind} over {scheme}", lambda scheme=scheme, kind=kind: is_in(scheme, kind))
        self.assertEqual([peer.ask("publish t").kind for peer in self.connected], ["ok"] * 3)

    def socket_count(self):
        def is_socket(path):
            with contextlib.suppress(FileNotFoundError):
                return os.readlink(path).startswith("socket:")
            return False

        return sum(map(is_socket, Path(f"/proc/{self.server.process.pid}/fd").iterdir()))

    def test_peers_that_hang_up_disturb_no_other_and_leave_nothing_behind(self):
        hello = ssl.MemoryBIO()
        with self.assertRaises(ssl.SSLWantReadError):
            ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
        hello, ways = hello.read(), ("end", "reset", "end, then reset")
        self.assertEqual(self.connected[0].ask("publish t").kind, "ok")
        sockets = self.socket_count()

        def hang_up_all():
            for (scheme, kind), how in itertools.product(self.doors, ways):
                whole = hello if scheme == "tls+tcp" else self.greetings[kind]
                for sent in (b"", whole[:3], whole, b"GET / HTTP/1.0\r\n\r\n"):
                    with contextlib.suppress(ConnectionError), Peer(self.server, scheme, kind, is_plain=True) as peer:
                        peer.hang_up(sent, how)

        freeze(self.server.process)  # so that the peers are gone before they are greeted
        try:
            hang_up_all()
        finally:
            self.server.process.send_signal(signal.SIGCONT)
        for _ in range(5):
            self.check_service()
            hang_up_all()
            for (kind, greeting), how, size in itertools.product(self.greetings.items(), ways, (0, 3, 8, 12)):
                Peer(self.server, "tls+tcp", kind).hang_up((greeting + bytes(4))[:size], how)
        self.check_service()
        wait_until("their sockets to close", lambda: self.socket_count() <= sockets)

    def test_silent_peers_keep_no_client_out_and_are_disconnected(self):
        silent = [self.enterContext(Peer(self.server, scheme, is_plain=True)) for scheme in SCHEMES * 100]
        for peer in silent[-3:]:
            peer.socket.sendall(b"\x16\3")
        silent.append(self.enterContext(Peer(self.server, "tls+tcp")))
        self.check_service()
        for peer in silent:
            with contextlib.suppress(ConnectionResetError):
                while peer.socket.recv(100):
                    pass
        self.check_service()

    def test_what_a_peer_has_pushed_before_it_hangs_up_is_stored(self):
        line = f"publish pushed token={token({'sub': 'root'})}\n".encode()
        requester = self.enterContext(self.server.requester("root"))
        requester.must("receive pushed s wait=0")
        payloads = [b"%d " % i + bytes(i * i * 100) for i in range(60)]
        for scheme, payload in zip(itertools.cycle(SCHEMES), payloads, strict=False):
            with Peer(self.server, scheme, "PUSH").greet(GREETING_OF_PUSH) as peer:
                peer.socket.sendall(peer.frame(line + payload))
        self.assertTrue({requester.receive("pushed", options="ack=auto").payload for _ in payloads} == set(payloads))


class LimitsTest(NngCase):
    def test_topics_that_take_no_messages_hold_up_only_their_own_push_sockets(self):
        server = self.start(NngStandalone(["geminga.nngMaxPendingBytes=1M"]))
        requester = self.enterContext(Requester(server.ipc))
        self.admin("PUT", "namespaces/public/full")
        quota = {"limitSize": 1000, "policy": "producer_request_hold"}
        self.admin("POST", "namespaces/public/full/backlogQuota", quota)
        topics, filler, pushed = [f"public/full/t{i}" for i in range(3)], bytes(2000), {}
        for topic in (*topics, "healthy"):
            requester.must(f"receive {topic} s wait=0")
        healthy = self.enterContext(pynng.Push0(dial=f"{server.ipc}.push", send_timeout=PATIENCE_MS))
        for topic in topics:
            # A quota refuses a new producer, and holds one that connects again.
            requester.must(f"publish {topic}", b"-1 " + filler)
            self.admin("PUT", f"persistent/{topic}/unload")
            peer = self.enterContext(Peer(server, "ipc", "PUSH")).greet(GREETING_OF_PUSH)
            peer.socket.settimeout(0.5)
            with self.assertRaises(TimeoutError):
                for pushed[topic] in range(10000):
                    peer.socket.sendall(peer.frame(f"publish {topic}\n{pushed[topic]} ".encode() + filler))
            peer.socket.close()
        for i in range(1000):
            healthy.send(b"publish healthy\n%d " % i + filler)
        client = pulsar.Client(server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)

        def numbers(topic, count):
            reader = client.create_reader(topic, pulsar.MessageId.earliest)
            return [int(reader.read_next(PATIENCE_MS).data().split()[0]) for _ in range(count)]

        self.assertEqual(numbers("healthy", 1000), list(range(1000)))
        self.assertLessEqual(server.metric("geminga_nng_published_total"), 1000 + len(topics))
        self.admin("DELETE", "namespaces/public/full/backlogQuota")
        for topic, count in pushed.items():
            self.assertEqual(numbers(topic, count + 1), list(range(-1, count)))
        self.assertEqual(server.metric("geminga_nng_pushes_dropped_total"), 0)

    def test_push_waits_for_slow_storage_and_loses_nothing_while_req_is_told_to_come_back(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.close)
        broker = Broker(cluster, Address(), SINGLE)
        self.addCleanup(broker.close)
        url = f"ipc://{broker.folder}/nng"
        with open(broker.folder / "broker.conf", "a") as config:
            config.write(f"geminga.nngUrl={url}\ngeminga.nngMaxPendingBytes=1M\n")
        broker.start()
        requester = self.enterContext(Requester(url))
        requester.must("publish t", b"first")
        requester.consume("t")
        bookie = cluster.bookies[0].process
        with pynng.Push0(dial=f"{url}.push", send_timeout=1000) as push:
            freeze(bookie)
            try:
                with self.assertRaises(pynng.Timeout):
                    for pushed in range(1000):
                        push.send(b"publish t\n%d " % pushed + bytes(100000))
                self.assertEqual(requester.ask("publish t", bytes(1000000)).code, "busy")
            finally:
                bookie.send_signal(signal.SIGCONT)
            for i in range(pushed):
                self.assertEqual(int(requester.receive("t", options="ack=auto").payload.split()[0]), i)

    def test_a_sub_socket_that_does_not_read_holds_up_no_other_and_misses_messages(self):
        server = self.start(NngStandalone(["geminga.nngSubTopics=other, live"]))
        stalled = self.raw(f"{server.path}.sub", GREETING_OF_SUB)
        requester = self.enterContext(Requester(server.ipc))
        sub = self.enterContext(pynng.Sub0(dial=f"{server.ipc}.sub", topics="live ", recv_timeout=50, recv_max_size=0))

        def is_live():
            requester.must("publish live")
            try:
                return sub.recv()
            except pynng.Timeout:
                return None

        wait_until("a broadcast", is_live)
        sub.recv_timeout = PATIENCE_MS
        count = 30
        for i in range(count):
            requester.must(f"publish live key={i}", bytes(3 << 20))
            while not (reply := Reply(sub.recv())).payload:
                pass
            self.assertEqual(reply.options["key"], b"%d" % i)
        keys = []
        with stalled.makefile("rb") as messages:
            while b"%d" % (count - 1) not in keys:
                keys.append(Reply(messages.read(struct.unpack(">xQ", messages.read(9))[0])).options.get("key"))
        self.assertLess(len(set(keys)), count / 2)

    def test_connections_and_handles_are_limited_and_become_free_again(self):
        server = self.start(NngStandalone(["geminga.nngMaxConnections=2", "geminga.nngMaxProducersAndConsumers=2"]))
        requester = self.enterContext(Requester(server.ipc))
        for subscription in "ab":
            requester.must(f"receive t {subscription} wait=0")
        second = self.raw(server.path, GREETING_OF_REQ)
        wait_until("two connections", lambda: server.metric("geminga_nng_connections") == 2)
        self.assertEqual(self.raw(server.path, GREETING_OF_REQ).recv(1), b"")
        second.close()
        with Requester(server.ipc) as third:
            wait_until("the limit", lambda: "busy" in [third.ask(f"receive t {name} wait=0").code for name in "abc"])
            wait_until("an idle consumer to close", lambda: third.ask("publish t").kind == "ok")


class DoubtTest(unittest.TestCase):
    def test_a_publish_that_is_cut_off_on_its_way_to_the_bookie_is_unconfirmed(self):
        cluster, url = self.enterContext(Cluster(1)), f"tcp://127.0.0.1:{free_ports(1)[0]}"
        broker = Broker(cluster, Address(), (*SINGLE, *TOKENS, f"geminga.nngUrl={url}"))
        self.addCleanup(broker.close)
        broker.start()

        def admin(method, path, body=None):
            status, text = request(broker.address.http_port, method, f"/admin/v2/{path}", body, "root")
            self.assertLess(status, 300, text)
            return json.loads(text or "null")

        app, root = (self.enterContext(Requester(url, token({"sub": role}))) for role in ("app", "root"))
        admin("POST", "namespaces/public/default/permissions/app", ["produce"])
        admin("PUT", "persistent/public/default/t/subscription/s")
        wait_until("the grant", lambda: app.ask("publish t", b"confirmed").id)
        with contextlib.ExitStack() as pause:
            freeze(cluster.bookies[0].process)
            pause.callback(cluster.bookies[0].process.send_signal, signal.SIGCONT)
            reply = self.enterContext(ThreadPoolExecutor()).submit(app.ask, "publish t", b"in doubt")
            wait_until("the append waits",
                       lambda: admin("GET", "persistent/public/default/t/internalStats")["pendingAddEntriesCount"])
            admin("DELETE", "namespaces/public/default/permissions/app")
            self.assertEqual(reply.result().code, "unconfirmed")
        self.assertEqual(app.ask("publish t", b"refused").code, "forbidden")
        root.must("publish t", b"last")
        stored = list(iter(lambda: root.consume("t").payload, b"last"))
        self.assertIn(stored, ([b"confirmed"], [b"confirmed", b"in doubt"]))


class TwoBrokersTest(unittest.TestCase):
    def test_each_broker_serves_the_topics_of_the_other_with_the_clients_rights(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.close)
        urls = [f"tcp://127.0.0.1:{port}" for port in free_ports(2)]
        brokers = [Broker(cluster, Address(), (*SINGLE, *TOKENS, f"geminga.nngUrl={url}")) for url in urls]
        for broker in brokers:
            self.addCleanup(broker.close)
            broker.start()
        status, text = request(brokers[0].address.http_port, "POST",
                               "/admin/v2/namespaces/public/default/permissions/app", ["produce", "consume"], "root")
        self.assertLess(status, 300, text)
        apps = [self.enterContext(Requester(url, token({"sub": "app"}))) for url in urls]
        strangers = [self.enterContext(Requester(url, token({"sub": "stranger"}))) for url in urls]
        for i in range(2):
            sent = wait_until("the grant", lambda i=i: apps[i].ask("publish t", b"%d" % i).id)
            self.assertEqual(apps[not i].consume("t", f"s{i}").payload, b"0")
            self.assertEqual([strangers[i].ask(line).code for line in ("publish t", "receive t s0")], ["forbidden"] * 2)
        self.assertEqual(apps[1].consume("t", "s0").id, sent)
        self.assertEqual(brokers[1].end(), 0)
        wait_until("the other broker", lambda: apps[0].ask("publish t").kind == "ok")
