"""MQTT devices on three brokers and a front, with an unload every second and kills of brokers:

    build/venv/bin/python -m tests.interop.mqtt_drill [--kills 30] [--storage-away 60] [--rate 400] [--seed 1]

Devices of 3.1.1 and 5.0 publish with QoS 1 and 2. Most drop their connections at random and return to any server. The
others stay at the front, and must never be disconnected. Subscribers of both kinds read all the time. A sleeping
session and a Pulsar subscription keep their backlog until the end. Each must get every acknowledged message, in the
order of its publisher, and none of QoS 2 twice. The members of a shared group must together get every message.
"""

import argparse
import contextlib
import itertools
import random
import signal
import sys
import threading
import time
from collections import Counter
from http.client import HTTPException
from pathlib import Path

import pulsar

from tests.interop.support.mqtt_devices import Publisher, Subscriber
from tests.interop.support.mqtt_fronts import MqttFront
from tests.interop.support.mqtt_servers import MqttBrokers
from tests.interop.support.mqtt_wire import NEVER
from tests.interop.support.servers import wait_until

BROKERS, PUBLISHERS, STAY_S, PAUSE_S, PATIENCE_S = 3, 12, 5, 25, 120
CONFIG = ("numIOThreads=2", "metadataStoreSessionTimeoutMillis=6000", "managedLedgerMaxEntriesPerLedger=500",
          "managedLedgerMinLedgerRolloverTimeMinutes=0", "retentionCheckIntervalInSeconds=10",
          "geminga.mqttMaxInboxMessages=10000000")


class Drill:
    def __init__(self, options, servers, front):
        self.options, self.servers, self.front = options, servers, front
        self.publishers = [Publisher(1 + index // 2 % 2, options.rate / PUBLISHERS, **self.habits("publisher", index))
                           for index in range(PUBLISHERS)]
        self.subscribers = [Subscriber(**self.habits("subscriber", index)) for index in range(4)]
        self.members = [Subscriber(**self.habits("member", index)) for index in range(2)]
        self.sleeper = Subscriber(**self.habits("sleeper", 0))
        self.counts, self.faults, self.threads = Counter(), [], []
        self.calm, self.finished = threading.Event(), threading.Event()

    def habits(self, kind, index):
        roams = index % 3
        return {"name": f"{kind}-{index}", "version": 5 - index % 2, "stay_s": STAY_S if roams else None,
                "ports": [self.front.mqtt_port, *(self.servers.mqtt_ports if roams else ())], "seed": self.options.seed}

    def start(self, name, work, *arguments):
        def guarded():
            try:
                work(*arguments)
            except Exception as error:
                self.faults.append(f"{name} failed: {error!r}")

        self.threads.append(threading.Thread(target=guarded, daemon=True))
        self.threads[-1].start()

    def wait(self, what, condition):
        wait_until(what, lambda: self.faults or condition(), PATIENCE_S)

    def acknowledged(self):
        return sum(len(publisher.acknowledged) for publisher in self.publishers)

    def wait_for_progress(self):
        before = {publisher: len(publisher.acknowledged) for publisher in self.publishers}
        self.wait("each publisher gets an answer", lambda: all(len(p.acknowledged) > n for p, n in before.items()))

    def summary(self):
        counts = self.counts | Counter(acknowledged=self.acknowledged(), connections=sum(
            device.connections for device in (*self.publishers, *self.subscribers, *self.members)))
        return ", ".join(f"{count} {name}" for name, count in sorted(counts.items()))

    # FAULTS

    def unload(self):
        draw = random.Random(self.options.seed)
        while not self.calm.wait(1):
            address = draw.choice(self.servers.brokers).address
            space = "namespaces/" + draw.choice(["pulsar/system", "public/default"])
            with contextlib.suppress(OSError, HTTPException):  # the broker or the owner has been killed
                bundles = list(itertools.pairwise(address.ask("GET", f"{space}/bundles")["boundaries"]))
                address.ask("PUT", f"{space}/{'_'.join(draw.choice(bundles))}/unload")
                self.counts["unloads"] += 1

    def kill(self):
        draw = random.Random(self.options.seed)
        while self.counts["kills"] < self.options.kills and not self.faults:
            self.wait_for_progress()
            time.sleep(draw.uniform(0, self.options.rest))
            victim = draw.choice(self.servers.brokers)
            if victim.end(signal.SIGKILL) != -signal.SIGKILL:
                self.faults.append(f"a broker has ended by itself:\n{victim.log()}")
            time.sleep(draw.uniform(0, self.options.rest / 2))
            victim.start()
            self.counts["kills"] += 1
            print(self.summary(), flush=True)

    def pause(self):
        """A paused broker refuses nothing, and afterwards believes for a moment that it still has its shards."""
        for victim in itertools.islice(itertools.cycle(self.servers.brokers), self.options.pauses):
            self.wait_for_progress()
            victim.process.send_signal(signal.SIGSTOP)
            time.sleep(PAUSE_S)
            victim.process.send_signal(signal.SIGCONT)
            self.counts["pauses"] += 1
            print(self.summary(), flush=True)

    def remove_storage(self):
        self.wait_for_progress()
        self.servers.cluster.kill(0)
        sent = {publisher: publisher.sent for publisher in self.publishers}
        time.sleep(self.options.storage_away)
        self.faults += [f"{publisher.name} got an acknowledgement without storage"
                        for publisher, count in sent.items() if len(publisher.acknowledged) > count]
        self.servers.cluster.start(0)
        returned = time.monotonic()
        self.wait_for_progress()
        print(f"all publishers are served {time.monotonic() - returned:.1f} s after storage has returned", flush=True)

    # CHECKS

    def read_by_pulsar(self, owed):
        client = pulsar.Client(self.servers.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        missing, seen = set(owed), set()
        with contextlib.closing(client), contextlib.suppress(pulsar.Timeout):
            consumer = client.subscribe("mqtt", "backlog")
            while True:
                message = consumer.receive(PATIENCE_S * 1000 if missing else 500)
                missing.discard(message.data())
                if (place := str(message.message_id())) not in seen:  # Pulsar repeats entries after a move
                    seen.add(place)
                    yield message.data()

    def check(self, reader, payloads, owed):
        seen, latest, wrong = set(), {}, {"twice with QoS 2": [], "out of order": []}
        for payload in payloads:
            name, qos, number = payload.split()
            if payload not in seen:
                if int(number) < latest.get(name, 0):
                    wrong["out of order"].append(payload)
                latest[name] = int(number)
            elif qos == b"2":
                wrong["twice with QoS 2"].append(payload)
            seen.add(payload)
        wrong["lost"] = sorted(owed - seen)
        self.faults += [f"{reader}: {len(cases)} {kind}: {cases[:5]}" for kind, cases in wrong.items() if cases]

    def check_all(self):
        owed = {payload for publisher in self.publishers for payload in publisher.acknowledged}
        self.start(self.sleeper.name, self.sleeper.run, self.finished)
        self.check("Pulsar's consumer", self.read_by_pulsar(owed), owed)
        for subscriber in (*self.subscribers, self.sleeper):
            wait_for_messages([subscriber], owed, self.faults)
            self.check(subscriber.name, subscriber.received, owed)
        if lost := wait_for_messages(self.members, owed, self.faults):
            self.faults.append(f"the group: {len(lost)} lost: {sorted(lost)[:5]}")
        self.faults += [f"{device.name} was disconnected from the front {device.connections - 1} times"
                        for device in (*self.publishers, *self.subscribers, *self.members)
                        if not device.stay_s and device.connections > 1]

    def subscribe(self, device, topic_filter, qos):
        with self.front.connect(device.name, clean=False, session_expiry=NEVER) as client:
            assert client.subscribe(topic_filter, qos) == qos

    def run(self):
        for subscriber in (*self.subscribers, self.sleeper):
            self.subscribe(subscriber, "drill/#", 2)
        for member in self.members:
            self.subscribe(member, "$share/group/drill/#", 1)
        self.servers.ask("PUT", "persistent/public/default/mqtt/subscription/backlog")
        for device in (*self.subscribers, *self.members, *self.publishers):
            self.start(device.name, device.run, self.finished)
        self.start("unloading", self.unload)
        self.kill()
        self.pause()
        if self.options.storage_away:
            self.remove_storage()
        self.wait_for_progress()
        self.calm.set()
        for publisher in self.publishers:
            publisher.rate = 0
        self.wait("all publishes are answered", lambda: not any(publisher.unfinished for publisher in self.publishers))
        self.check_all()
        print(self.summary())


def wait_for_messages(subscribers, owed, faults):
    """Waits as long as the subscribers make progress, and returns what they have not got."""
    missing, since = owed, time.monotonic()
    while missing and time.monotonic() - since < (1 if faults else PATIENCE_S):
        time.sleep(0.1)
        left = missing.difference(*(subscriber.received for subscriber in subscribers))
        missing, since = left, time.monotonic() if len(left) < len(missing) else since
    return missing


def faults_of(arguments):
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kills", type=int, default=30)
    parser.add_argument("--pauses", type=int, default=0, help="of a broker, until it has lost its bundles")
    parser.add_argument("--storage-away", type=float, default=60, help="seconds without the bookie, after the kills")
    parser.add_argument("--rate", type=float, default=400, help="messages per second, at most")
    parser.add_argument("--rest", type=float, default=4, help="seconds between a recovery and the next kill, at most")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--logs", type=Path, help="a folder that gets the logs of the servers")
    options = parser.parse_args(arguments)
    with MqttBrokers(BROKERS, CONFIG, balances=True) as servers, MqttFront(servers.url) as front:
        drill = Drill(options, servers, front)
        try:
            drill.run()
        finally:
            drill.calm.set()
            drill.finished.set()
            for index, server in enumerate((*servers.brokers, front) if options.logs else ()):
                (options.logs / f"server-{index}.log").write_text(server.whole_log())
            for thread in drill.threads:
                thread.join()
        return drill.faults


if __name__ == "__main__":
    sys.exit("\n".join(faults_of(sys.argv[1:])) or 0)
