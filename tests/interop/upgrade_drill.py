"""Upgrades a cluster from the last release and downgrades it, one server at a time as docs/upgrade.md says, under
clients of Pulsar, Kafka, MQTT, AMQP and RocketMQ with TLS, tokens and grants:

    unshare --map-root-user --net build/venv/bin/python -m tests.interop.upgrade_drill [--brokers 3]

The clients, except RocketMQ's, and the count of their messages are those of k8s/test/day.py. Each release reads a
backlog that the other has written. The drill fails if a confirmed message is lost, damaged, stored twice or out of
order, if a send fails, or if a role without a grant can publish. Only the AMQP publish whose connection ends may stay
unconfirmed, and only a message that RocketMQ's client has repeated may be stored twice.

All clients share this process. More --burst or --hold needs an idle machine, or the backlogs are read too slowly.
"""

import argparse
import contextlib
import importlib.util
import json
import os
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict
from functools import partial
from itertools import chain, product
from pathlib import Path
from threading import Thread

from k8s.test import day_journal as journal
from tests.interop.listeners.test_pulsar_access import token
from tests.interop.support import teams
from tests.interop.support.all_listeners import RunningListeners
from tests.interop.support.balancer import Balancer
from tests.interop.support.kafka_servers import QUICK
from tests.interop.support.own_network import start_loopback
from tests.interop.support.protocol_clients import CLIENTS, AmqpClient, Message, Refused
from tests.interop.support.rocketmq_wire import Wire
from tests.interop.support.servers import ROOT, free_ports, program
from tests.interop.support.tiers import Tiers

FORMER = "332329e19"
# of the balancers, where the clients connect
PORTS = {"pulsar": 6651, "kafka": 9092, "mqtt": 8883, "amqp": 5671, "rocketmq": 9876}
SPACE, PROBE = "public/default", "public/default/probe"
ADMIN, APPLICATION, STRANGER = (token({"sub": role}) for role in ("root", "application", "stranger"))
DENIALS = {"pulsar": "AuthorizationError", "kafka": "AUTHORIZATION_FAILED", "mqtt": "Not authorized",
           "amqp": "NOT_ALLOWED", "rocketmq": "(16, "}
# What "Downgrade to 0.4" in CHANGELOG.md asks of a cluster like this one, beyond the keys that it has from the start
DOWNGRADE_KEYS = {
    "broker": {"tlsHostnameVerificationEnabled": "true", "bookkeeper_tlsHostnameVerificationEnabled": "true",
               "brokerDeleteInactiveTopicsEnabled": "false"},
    "bookie": {"tlsHostnameVerificationEnabled": "true"}, "meta": {}}
PATIENCE_S, POLL_S = 180, 0.3


def wait_for(what, condition):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        assert not (ended := [route for route in PORTS if journal.count_since(route, "error", 0)]), f"{ended} failed"
        assert time.monotonic() < deadline, f"{what}: not within {PATIENCE_S} s"
        time.sleep(POLL_S)


def install(path):
    """Running servers keep their program."""
    os.environ["GEMINGA"] = str(path)


class Cluster(Tiers):
    def __init__(self, folder, brokers):
        super().__init__(folder, metas=3, bookies=3, brokers=brokers)
        for meta in self.metas:
            meta.keys |= {"admin.enableServer": "true", "admin.serverAddress": "127.0.0.1",
                          "admin.serverPort": free_ports(1)[0]}
        for bookie in self.bookies:
            bookie.keys["autoRecoveryDaemonEnabled"] = "true"
        for broker in self.brokers:
            kafka, mqtt, amqp, rocketmq = free_ports(4)
            broker.plain = RunningListeners(broker.keys["brokerServicePort"], broker.keys["webServicePort"],
                                            kafka, mqtt, amqp)
            broker.plain.rocketmq_ports = {SPACE: rocketmq}
            broker.tls = tls = dict(zip(PORTS, free_ports(len(PORTS))))
            broker.keys |= dict(line.split("=", 1) for line in (*teams.TOKENS, *QUICK)) | {
                "tlsCertificateFilePath": self.path("server.pem"), "tlsKeyFilePath": self.path("server.key"),
                "brokerServicePortTls": tls["pulsar"],
                "kafkaListeners": f"SASL_PLAINTEXT://127.0.0.1:{kafka},SASL_SSL://127.0.0.1:{tls['kafka']}",
                "mqttListeners": f"mqtt://127.0.0.1:{mqtt},mqtt+ssl://127.0.0.1:{tls['mqtt']}",
                "amqpListeners": f"amqp://127.0.0.1:{amqp},amqps://127.0.0.1:{tls['amqp']}",
                "rocketmqListeners": f"rocketmq://127.0.0.1:{rocketmq},rocketmq+ssl://127.0.0.1:{tls['rocketmq']}",
                "brokerDeduplicationEnabled": "true", "loadBalancerSheddingEnabled": "true"}

    def command(self, *words):
        return self.brokers[0].run(*words, "--admin-url", self.brokers[0].http, "--token", ADMIN)

    def admin(self, *words):
        done = self.command("admin", *words)
        assert done.returncode == 0, done.stderr

    def prepare(self):
        self.admin("namespaces", "grant-permission", SPACE, "--role", "application", "--actions", "produce,consume")
        self.admin("topics", "create", PROBE)
        with AmqpClient(self.brokers[0].plain, PROBE, APPLICATION) as client:
            client.declare_route()

    def check_files(self):
        for server in self.metas + self.bookies + self.brokers:
            done = server.run("config", "check", server.command, server.write())
            assert done.returncode == 0, f"{server.name}: {done.stdout}{done.stderr}"

    def has_sound_bookies(self):
        state = json.loads(self.command("status", "--json").stdout)
        return ([row["state"] for row in state["bookies"] or ()] == ["writable"] * len(self.bookies) and
                state["underReplicatedCount"] == 0 and
                not any(problem["kind"] == "bookieInDoubt" for problem in state["problems"]))

    def upgrade_order(self):
        return sorted(self.metas, key=lambda meta: "Mode: leader" in meta.word("srvr")) + self.bookies + self.brokers

    def is_back(self, server):
        """The manual's condition for going on with the next server."""
        if server in self.metas:
            address = f"127.0.0.1:{server.keys['admin.serverPort']}"
            return '"serving" : true' in server.run("meta", "status", "--admin", address).stdout
        if server in self.bookies:
            return self.has_sound_bookies()
        return teams.request(server.keys["webServicePort"], "GET", "/ready")[0] == 200

    def restart(self, server):
        process = server.process
        server.restart()
        assert process.returncode == 0, f"{server.name} has ended with {process.returncode}"
        wait_for(f"{server.name} is back", lambda: self.is_back(server))


def check_grants(broker):
    for route in PORTS:
        with CLIENTS[route](broker.plain, PROBE, APPLICATION) as client:
            client.send(Message(b"granted"))
            if route == "pulsar":
                client.client.close()  # shutdown() can hold up all threads of Python for seconds
        with CLIENTS[route](broker.plain, PROBE, STRANGER) as client:
            answer = "a receipt"
            try:
                client.send(Message(b"not granted"))
            except Refused as refusal:  # also for a timeout or a lost connection
                answer = str(refusal)
        assert DENIALS[route] in answer, f"{route} at {broker.name}: a role without a grant got {answer}"


class RocketMq:
    """A route like those of day_clients.py: a queue for each lane, and a group for each reader. Python has no client,
    so it speaks the wire and acts as Java's does: after a lost connection or the codes UNAVAILABLE and GO_AWAY, a send
    is repeated twice at most. A reader then goes on from its group's offsets."""

    name, ATTEMPTS, UNAVAILABLE, GO_AWAY, NOTHING_NEW = "rocketmq", 3, 14, 1500, (19, 20)
    repeated: set[bytes] = set()  # These messages may be stored twice (docs/rocketmq.md, "Sending").

    class Interrupted(Exception):
        pass

    def __init__(self, day):
        self.day = day

    def connect(self, key=APPLICATION):
        context = ssl.create_default_context(cafile=journal.AUTHORITY)
        plain = socket.create_connection(("127.0.0.1", PORTS[self.name]), PATIENCE_S)
        return Wire(context.wrap_socket(plain, server_hostname="127.0.0.1"), key)

    def checked(self, answer, *codes):
        if answer.code == self.UNAVAILABLE:
            raise self.Interrupted(answer.remark)
        if answer.code == self.GO_AWAY:
            raise ConnectionRefusedError(answer.remark)
        return answer if answer.code in codes else answer.ok()

    def prepare(self):
        with self.connect(ADMIN) as wire:
            wire.create(self.name, len(journal.LANES)).ok()

    @contextlib.contextmanager
    def publisher(self, lane):
        wire = None

        def send(data, done):
            nonlocal wire
            for _ in range(self.ATTEMPTS):
                try:
                    wire = wire or stack.enter_context(self.connect())
                    self.checked(wire.send(self.name, data, lane))
                    return done(True)
                except (self.Interrupted, ConnectionError, ssl.SSLEOFError) as error:
                    self.day.log(f"{self.name}, lane {lane}: {error!r}")
                    if not isinstance(error, ConnectionRefusedError):
                        self.repeated.add(data)
                    if not isinstance(error, self.Interrupted):
                        stack.close()
                        wire = None
            done(False)

        with contextlib.ExitStack() as stack:
            yield send, time.sleep

    def pull(self, wire, group, lane, offset, handle):
        """Returns the next offset."""
        answer = self.checked(wire.pull(group, self.name, offset, lane), *self.NOTHING_NEW)
        for message in answer.messages():
            handle(message.body, journal.REDELIVERED if message.body in self.repeated else str(message.offset))
        if (following := answer.number("nextBeginOffset")) != offset:
            self.checked(wire.commit(group, self.name, following, lane))
        return following

    def read(self, reader, handle):
        """day.serve() calls it again after an interruption."""
        group = f"{self.name}-{reader}"
        try:
            with self.connect() as wire:
                self.checked(wire.heartbeat(reader, {group: {self.name: "*"}}))
                offsets = [self.checked(wire.committed(group, self.name, lane)).number("offset")
                           for lane in journal.LANES]
                while not self.day.ended.is_set():
                    former, offsets = offsets, [self.pull(wire, group, *place, handle) for place in enumerate(offsets)]
                    if offsets == former:
                        time.sleep(POLL_S)
        except (self.Interrupted, ConnectionError, ssl.SSLEOFError) as error:
            self.day.log(f"{group}: {error!r}")
            time.sleep(POLL_S)


class Clients:
    def __init__(self, cluster, burst):
        self.burst, self.running = burst, {}  # by route and job: the event that ends it, and its threads
        journal.FOLDER, journal.AUTHORITY = cluster.folder / "clients", Path(cluster.path("ca.pem"))
        sys.modules["day_journal"] = journal
        journal.FOLDER.mkdir()
        (journal.FOLDER / "admin.token").write_text(ADMIN)
        (journal.FOLDER / "application.token").write_text(APPLICATION)

    def load(self, route):
        """Returns a new instance of day_clients.py, whose globals serve one job, and its client of the route."""
        day = importlib.util.module_from_spec(spec := importlib.util.find_spec("k8s.test.day_clients"))
        spec.loader.exec_module(day)
        day.BURST = self.burst
        return day, RocketMq(day) if route == RocketMq.name else day.ROUTES[route][0](route, "127.0.0.1")

    def prepare(self):
        for _, client in map(self.load, PORTS):
            client.prepare()

    def start(self, *jobs, routes=PORTS):
        for route, job in product(routes, jobs):
            day, client = self.load(route)
            works = ([partial(day.publish, client, lane) for lane in journal.LANES] if job == "publish" else
                     [partial(client.read, job, partial(journal.note_read, route, job))])
            threads = [Thread(target=day.serve, args=(route, *work), daemon=True) for work in enumerate(works)]
            self.running[route, job] = day.ended, threads
            for thread in threads:
                thread.start()

    def stop(self, *jobs, routes=PORTS):
        events, threads = zip(*map(self.running.pop, product(routes, jobs)))
        for ended in events:
            ended.set()
        wait_for(f"the jobs {jobs} end", lambda: not any(thread.is_alive() for thread in chain(*threads)))


def await_flow(reader="live"):
    """On each lane, a message that is sent from now on is confirmed and read."""
    nexts = {(route, lane): len(journal.numbers(route, "sent", lane)) for route, lane in product(PORTS, journal.LANES)}
    for (route, lane), event in product(nexts, ("confirmed", reader)):
        wait_for(f"{route}, lane {lane}: a new message ({event})",
                 lambda: max(journal.numbers(route, event, lane), default=-1) >= nexts[route, lane])


def roll(cluster, clients, hold_s, downgrades):
    begin, servers = time.time(), cluster.upgrade_order()
    cluster.check_files()
    for server in reversed(servers) if downgrades else servers:
        print(time.strftime("%T"), "restarting", server.name, flush=True)
        cluster.restart(server)
        await_flow()
        if server in cluster.brokers:
            check_grants(server)
        time.sleep(hold_s)
    clients.start("backlog")
    await_flow("backlog")
    for event in ("confirmed", "live"):
        print(f"{'downgrade' if downgrades else 'upgrade'}, longest pause ({event}):",
              ", ".join(f"{route} {journal.longest_pause(route, event, begin):.1f} s" for route in PORTS), flush=True)


def judge():
    faults = []
    print(f"{'':17}", *(f"{name:>10}" for name in asdict(journal.Counts())))
    for route, reader in product(PORTS, journal.READERS):
        counts = asdict(journal.count(route, reader))
        print(f"{route:9}{reader:8}", *(f"{number:10}" for number in counts.values()))
        faults += [f"{route} {reader}: {counts[name]} {name}"
                   for name in ("lost", "damaged", "twice", "stale", "disordered") if counts[name]]
    return faults + [f"{route}: {count} times '{event}'" for route, event in product(PORTS, ("failed", "error"))
                     if (count := journal.count_since(route, event, 0))]


def drill(options, folder, stack):
    former, current = options.former.resolve(), Path(program()).resolve()
    cluster = stack.enter_context(contextlib.closing(Cluster(folder, options.brokers)))
    for route, port in PORTS.items():
        stack.callback(Balancer([("127.0.0.1", broker.tls[route]) for broker in cluster.brokers], port).close)
    clients = Clients(cluster, options.burst)
    install(former)
    cluster.start()
    cluster.prepare()
    clients.prepare()
    clients.start("publish", "live")
    await_flow()
    install(current)
    roll(cluster, clients, options.hold, downgrades=False)
    clients.stop("backlog")
    await_flow()
    time.sleep(options.hold)
    for server in cluster.upgrade_order():
        server.keys |= DOWNGRADE_KEYS[server.command]
    install(former)
    roll(cluster, clients, options.hold, downgrades=True)
    clients.stop("publish")
    for route, reader in product(PORTS, journal.READERS):
        wait_for(f"{route} {reader} has all messages", lambda: not journal.count(route, reader).lost)
    clients.stop(*journal.READERS)
    for server in cluster.upgrade_order():
        assert server.process.poll() is None, f"{server.name} has ended:\n{server.log()[-4000:]}"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--former", type=Path, help=f"the earlier program; by default {FORMER} is built")
    parser.add_argument("--brokers", type=int, default=2)
    parser.add_argument("--hold", type=float, default=0, help="more seconds of traffic after each restart")
    parser.add_argument("--burst", type=int, default=1, help="each protocol sends ten times as many messages a second")
    parser.add_argument("--keep", type=Path, help="a new folder for the servers' files and the clients' journal")
    options = parser.parse_args()
    if [name for _, name in socket.if_nameindex()] != ["lo"]:
        parser.error("the drill has fixed ports, so it needs a network namespace of its own")
    start_loopback()
    if not options.former:
        subprocess.run([ROOT / "tools/build_release.sh", FORMER], check=True)
        options.former = ROOT / "build/releases" / FORMER / "geminga"
    if options.keep:
        options.keep.mkdir()
    with contextlib.ExitStack() as stack:
        folder = options.keep or Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="upgrade-")))
        try:
            drill(options, folder.resolve(), stack)
        finally:
            faults = judge()
    return "\n".join(faults) or 0


if __name__ == "__main__":
    sys.exit(main())
