"""AMQP clients on three brokers, with an unload every second and kills of brokers:

    build/venv/bin/python -m tests.interop.amqp_drill [--kills 30] [--stops 3] [--storage-away 40] [--rate 600]

Publishers send to a topic exchange, and never send a message twice. Workers consume two queues, and hold their tasks
for a while. Two more queues keep their backlog until the end, as does the target of a queue whose messages expire.

Each confirmed message must come out of each queue that its bindings named, from a backlog in its publisher's order.
A repeated message must have `redelivered`. While there are only unloads, no message but a dead letter may be repeated,
none may be refused, and no client may be disconnected.
"""

import argparse
import contextlib
import itertools
import random
import signal
import sys
import threading
import time
from collections import Counter, deque
from http.client import HTTPException
from pathlib import Path

from tests.interop.support.amqp_servers import AmqpBrokers
from tests.interop.support.amqp_wire import Closed
from tests.interop.support.servers import wait_until

BROKERS, PUBLISHERS, BURST, PREFETCH = 3, 6, 10, 200
TASK_S, PAUSE_S, NACK_S, PATIENCE_S = 0.2, 20, 35, 120
CONNECTION_FORCED, INTERNAL_ERROR = 320, 541
CONFIG = ("numIOThreads=2", "metadataStoreSessionTimeoutMillis=6000", "managedLedgerMaxEntriesPerLedger=500",
          "managedLedgerMinLedgerRolloverTimeMinutes=0", "retentionCheckIntervalInSeconds=10")
EXCHANGE, KEYS = "drill", ("red", "green", "blue")
BINDINGS = {"work": "#", "work-red": "red", "backlog": "*", "backlog-green": "green", "expiring": "blue"}
ARGUMENTS = {"work-red": {"x-queue-type": "quorum", "x-delivery-limit": -1},
             "expiring": {"x-message-ttl": 300, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}}
WORKED, KEPT = ("work", "work-red"), ("backlog", "backlog-green", "dead")


class Drill:
    def __init__(self, options, servers):
        self.options, self.servers = options, servers
        self.confirmed = [[] for _ in range(PUBLISHERS)]  # bodies: the key, the connection and a number
        self.received = {queue: [] for queue in (*WORKED, *KEPT)}  # bodies
        self.deliveries = {queue: [] for queue in self.received}  # pairs of a body and `redelivered`
        self.undisturbed = set()  # the bodies that were confirmed before the first failure
        self.connections = itertools.count()
        self.counts, self.faults, self.threads = Counter(), [], []
        self.calm, self.finished = threading.Event(), threading.Event()

    def start(self, work, *arguments):
        def guarded():
            try:
                work(*arguments)
            except Exception as error:
                self.faults.append(f"a thread of the drill failed: {error!r}")

        self.threads.append(threading.Thread(target=guarded, daemon=True))
        self.threads[-1].start()
        return self.threads[-1]

    def wait(self, what, condition):
        wait_until(what, lambda: self.faults or condition(), PATIENCE_S)

    def wait_for_progress(self):
        lists = [(items, len(items)) for items in (*self.confirmed, *(self.received[queue] for queue in WORKED))]
        self.wait("publishers and workers are served", lambda: all(len(items) > size for items, size in lists))

    def report(self):
        counts = self.counts | Counter(confirmed=sum(map(len, self.confirmed)))
        print(", ".join(f"{count} {name}" for name, count in sorted(counts.items())), flush=True)

    # CLIENTS

    def stay_connected(self, first, work, *arguments):
        for index in itertools.count(first):
            try:
                with self.servers.brokers[index % BROKERS].connect() as client:
                    work(client.channel(confirms=True), *arguments)
                    return
            except Closed as closed:
                if closed.code not in (CONNECTION_FORCED, INTERNAL_ERROR):
                    raise
            except ConnectionError:
                pass
            self.counts["disconnections"] += 1
            if self.finished.wait(0.1):
                return

    def publish(self, channel, confirmed):
        connection = next(self.connections)
        while not self.calm.wait(BURST * PUBLISHERS / self.options.rate):
            burst = {}
            for number in range(channel.published, channel.published + BURST):
                key = KEYS[number % len(KEYS)]
                body = f"{key} {connection} {number}".encode()
                burst[channel.publish(EXCHANGE, key, body, delivery_mode=2)] = body
            try:
                while channel.unconfirmed:
                    channel.wait()
            finally:
                confirmed += [burst[number] for number in burst.keys() - {*channel.unconfirmed, *channel.nacked}]
            self.counts["nacks"] += len(channel.wait_confirms())

    def work(self, channel, queue):
        """A task counts as received only with its ack, so a lost requeue is a lost message."""
        channel.qos(PREFETCH)
        channel.consume(queue)
        tasks = deque()
        while not self.finished.is_set():
            with contextlib.suppress(TimeoutError):
                message = channel.expect(timeout=TASK_S)
                assert message.name == "basic.deliver" and len(tasks) < PREFETCH, (message, len(tasks))
                tasks.append((time.monotonic() + TASK_S, message))
                self.deliveries[queue].append((message.body, message.redelivered))
            while tasks and tasks[0][0] <= time.monotonic():
                _, message = tasks.popleft()
                self.received[queue].append(message.body)
                channel.ack(message.tag)

    def read(self, channel, queue):
        channel.consume(queue, no_ack=True)
        while not self.finished.is_set():
            with contextlib.suppress(TimeoutError):
                message = channel.receive(TASK_S)
                self.deliveries[queue].append((message.body, message.redelivered))
                self.received[queue].append(message.body)

    # FAULTS

    def unload(self):
        draw, space = random.Random(self.options.seed), "namespaces/public/default"
        while not self.calm.wait(self.options.unload_every):
            address = draw.choice(self.servers.brokers).address
            with contextlib.suppress(OSError, HTTPException):  # the broker or the owner has been killed
                bundles = list(itertools.pairwise(address.ask("GET", f"{space}/bundles")["boundaries"]))
                address.ask("PUT", f"{space}/{'_'.join(draw.choice(bundles))}/unload")
                self.counts["unloads"] += 1

    def restart(self, name, count, number, status):
        draw = random.Random(self.options.seed)
        while self.counts[name] < count and not self.faults:
            self.wait_for_progress()
            time.sleep(draw.uniform(0, self.options.rest))
            victim = draw.choice(self.servers.brokers)
            if (found := victim.end(number)) != status:
                self.faults.append(f"a broker has ended with {found}:\n{victim.log()}")
            time.sleep(draw.uniform(0, self.options.rest / 2))
            victim.start()
            self.counts[name] += 1
            self.report()

    def pause(self):
        """A paused broker refuses nothing, and afterwards believes for a moment that it still has its queues."""
        for victim in itertools.islice(itertools.cycle(self.servers.brokers), self.options.pauses):
            self.wait_for_progress()
            victim.process.send_signal(signal.SIGSTOP)
            time.sleep(PAUSE_S)
            victim.process.send_signal(signal.SIGCONT)
            self.counts["pauses"] += 1
            self.report()

    def remove_storage(self):
        self.wait_for_progress()
        self.servers.cluster.kill(0)
        sizes, nacks = [len(bodies) for bodies in self.confirmed], self.counts["nacks"]
        time.sleep(self.options.storage_away)
        if any(len(bodies) > size + BURST for bodies, size in zip(self.confirmed, sizes, strict=True)):
            self.faults.append("a publisher got a confirm without storage")
        if self.options.storage_away >= NACK_S and self.counts["nacks"] == nacks:
            self.faults.append("no publisher got a nack without storage")
        self.servers.cluster.start(0)
        returned = time.monotonic()
        self.wait_for_progress()
        print(f"all clients are served {time.monotonic() - returned:.1f} s after storage has returned", flush=True)

    # CHECKS

    def complain(self, queue, kind, bodies):
        if bodies:
            self.faults.append(f"{queue}: {len(bodies)} {kind}: {sorted(bodies)[:5]}")

    def repeated(self, queue, counts_marked=True):
        counts = Counter(body for body, is_marked in list(self.deliveries[queue]) if counts_marked or not is_marked)
        return {body for body, count in counts.items() if count > 1}

    def check_unloads(self):
        self.wait("bundles are unloaded", lambda: self.counts["unloads"] >= self.options.unloads)
        self.undisturbed = set().union(*self.confirmed)
        for queue in WORKED:
            self.complain(queue, "repeated by unloads", self.repeated(queue))
        self.faults += [f"unloads have caused {self.counts[name]} {name}"
                        for name in ("nacks", "disconnections") if self.counts[name]]
        self.report()

    def wait_for_messages(self, queue, owed):
        """Waits as long as there is progress, and returns the bodies that have not come."""
        missing, since = owed, time.monotonic()
        while missing and time.monotonic() - since < (5 if self.faults else PATIENCE_S):
            time.sleep(0.2)
            left = missing.difference(self.received[queue])
            missing, since = left, time.monotonic() if len(left) < len(missing) else since
        return missing

    def overtaken(self, queue, owed):
        latest = {}
        for body in filter(owed.__contains__, dict.fromkeys(self.received[queue])):
            _, connection, number = body.split()
            if int(number) < latest.get(connection, 0):
                yield body
            latest[connection] = int(number)

    def check(self, queue):
        key = BINDINGS["expiring" if queue == "dead" else queue]
        prefix = key.encode() if key in KEYS else b""
        owed = {body for bodies in self.confirmed for body in bodies if body.startswith(prefix)}
        self.complain(queue, "lost", self.wait_for_messages(queue, owed))
        self.complain(queue, "misrouted", [body for body in self.received[queue] if not body.startswith(prefix)])
        print(f"{queue}: {len(owed)} owed, {len(self.repeated(queue))} repeated", flush=True)
        self.complain(queue, "repeated without a mark", self.repeated(queue, counts_marked=False))
        if queue in KEPT and queue != "dead":
            self.complain(queue, "copied by unloads", self.repeated(queue) & self.undisturbed)
            self.complain(queue, "out of order", list(self.overtaken(queue, owed)))

    # THE COURSE

    def declare(self):
        """At each broker, since another broker learns of a binding only a moment later."""
        for broker in self.servers.brokers:
            with broker.connect() as client:
                channel = client.channel()
                channel.declare_exchange(EXCHANGE, "topic")
                channel.declare("dead")
                for queue, key in BINDINGS.items():
                    channel.declare(queue, ARGUMENTS.get(queue))
                    channel.bind(queue, EXCHANGE, key)

    def run(self):
        self.declare()
        for queue, index in itertools.product(WORKED, range(BROKERS)):
            self.start(self.stay_connected, index, self.work, queue)
        busy = [self.start(self.stay_connected, index, self.publish, confirmed)
                for index, confirmed in enumerate(self.confirmed)]
        busy.append(self.start(self.unload))
        self.check_unloads()
        self.restart("stops", self.options.stops, signal.SIGTERM, 0)
        self.restart("kills", self.options.kills, signal.SIGKILL, -signal.SIGKILL)
        self.pause()
        if self.options.storage_away and not self.faults:
            self.remove_storage()
        self.wait_for_progress()
        self.calm.set()
        self.wait("all publishes are answered", lambda: not any(thread.is_alive() for thread in busy))
        for index, queue in enumerate(KEPT):
            self.start(self.stay_connected, index, self.read, queue)
        for queue in self.received:
            self.check(queue)
        self.report()


def faults_of(arguments):
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--unloads", type=int, default=20, help="before the first broker ends")
    parser.add_argument("--unload-every", type=float, default=1, help="seconds")
    parser.add_argument("--stops", type=int, default=3, help="orderly restarts of a broker")
    parser.add_argument("--kills", type=int, default=30)
    parser.add_argument("--pauses", type=int, default=1, help="of a broker, until it has lost its bundles")
    parser.add_argument("--storage-away", type=float, default=40, help="seconds without the bookie, after the kills")
    parser.add_argument("--rate", type=float, default=600, help="messages per second, at most")
    parser.add_argument("--rest", type=float, default=4, help="seconds between a recovery and the next kill, at most")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--logs", type=Path, help="a folder that gets the logs of the brokers")
    options = parser.parse_args(arguments)
    with AmqpBrokers(BROKERS, CONFIG, balances=True) as servers:
        drill = Drill(options, servers)
        try:
            drill.run()
        finally:
            drill.calm.set()
            drill.finished.set()
            for index, broker in enumerate(servers.brokers if options.logs else ()):
                (options.logs / f"broker-{index}.log").write_text(broker.whole_log())
            for thread in drill.threads:
                thread.join()
        return drill.faults


if __name__ == "__main__":
    sys.exit("\n".join(faults_of(sys.argv[1:])) or 0)
