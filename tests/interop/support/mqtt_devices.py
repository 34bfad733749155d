"""Devices that keep their session over any number of connections, as the standard asks, and check the server's part."""

import contextlib
import random
import time

from tests.interop.support.mqtt_processes import UNAVAILABLE
from tests.interop.support.mqtt_wire import (DISCONNECT, FAILURE, NEVER, PUBACK, PUBCOMP, PUBLISH, PUBREC, PUBREL,
                                             Client, Refused, ack_packet, publish_packet)

WINDOW, IDS, TICK_S = 20, 50, 0.02  # with so few ids, each is soon used again


class Device:
    """Connects to one of `ports`, and drops each connection after at most `stay_s` unless that is None."""

    def __init__(self, name, ports, version, stay_s, seed):
        self.name, self.ports, self.version, self.stay_s = name, ports, version, stay_s
        self.draw = random.Random(f"{seed} {name}")
        self.connections = 0

    def connect(self):
        client = Client(self.draw.choice(self.ports), self.name, self.version, clean=False, session_expiry=NEVER,
                        receive_maximum=WINDOW)
        assert client.connack.session_present or not self.connections, "the session is lost"
        self.connections += 1
        return client

    def serve(self, client, finished):
        leaves_at = time.monotonic() + (self.draw.uniform(0, self.stay_s) if self.stay_s else float("inf"))
        self.resume(client)
        while time.monotonic() < leaves_at and not finished.is_set():
            self.work(client)
            with contextlib.suppress(TimeoutError):
                if (packet := client.read(TICK_S)).kind == DISCONNECT:
                    return
                self.handle(client, packet)

    def run(self, finished):
        while not finished.is_set():
            try:
                with self.connect() as client:
                    self.serve(client, finished)
            except Refused as refusal:
                assert refusal.code in (*UNAVAILABLE, 0x9F), refusal
            except ConnectionError:
                pass
            finished.wait(self.draw.uniform(0.05, 0.5))

    def resume(self, client):
        raise NotImplementedError

    def work(self, client):
        """Sends what is due."""

    def handle(self, client, packet):
        raise NotImplementedError


class Publisher(Device):
    """Publishes "NAME QOS NUMBER" to drill/NAME, `rate` times a second."""

    def __init__(self, qos, rate, **options):
        super().__init__(**options)
        self.qos, self.rate, self.due = qos, rate, 0.0
        self.sent, self.acknowledged = 0, []
        self.unfinished = {}  # packet id: the payload, or None after PUBREC

    def send(self, client, packet_id, dup):
        payload = self.unfinished[packet_id]
        client.send(ack_packet(PUBREL, packet_id) if payload is None else
                    publish_packet(self.version, f"drill/{self.name}", payload, self.qos, False, packet_id, dup))

    def resume(self, client):
        for packet_id in self.unfinished:
            self.send(client, packet_id, dup=True)

    def work(self, client):
        self.due = max(self.due, time.monotonic() - 2 * TICK_S)
        while (rate := self.rate) and self.due <= time.monotonic() and len(self.unfinished) < WINDOW:
            packet_id = self.sent % IDS + 1
            assert packet_id not in self.unfinished, "an answer is missing although later ones have come"
            self.unfinished[packet_id] = f"{self.name} {self.qos} {self.sent}".encode()
            self.sent += 1
            self.due += 1 / rate
            self.send(client, packet_id, dup=False)

    def handle(self, client, packet):
        payload = self.unfinished[packet.packet_id]
        assert (packet.kind == PUBCOMP) == (payload is None), packet
        if payload:
            assert packet.code < FAILURE and payload.endswith(b" %d" % len(self.acknowledged)), (packet, payload)
            self.acknowledged.append(payload)
        if packet.kind == PUBREC:
            self.unfinished[packet.packet_id] = None
            self.send(client, packet.packet_id, dup=False)
        else:
            del self.unfinished[packet.packet_id]


class Subscriber(Device):
    """Its session has the subscription already."""

    def __init__(self, **options):
        super().__init__(**options)
        self.received = []
        self.unreleased = {}  # packet id: payload
        self.repeatable = set()  # ids of earlier connections

    def resume(self, _client):
        self.repeatable = set(self.unreleased)

    def handle(self, client, packet):
        if packet.kind == PUBREL:
            self.unreleased.pop(packet.packet_id, None)
            client.send(ack_packet(PUBCOMP, packet.packet_id))
            return
        assert packet.kind == PUBLISH, packet
        if packet.packet_id in self.unreleased:
            assert self.unreleased[packet.packet_id] == packet.payload, f"the id names another message: {packet}"
            assert packet.dup and packet.packet_id in self.repeatable, f"a wrong repetition: {packet}"
        else:
            self.received.append(packet.payload)
        self.repeatable.discard(packet.packet_id)
        if packet.qos == 2:
            self.unreleased[packet.packet_id] = packet.payload
        client.send(ack_packet(PUBREC if packet.qos == 2 else PUBACK, packet.packet_id))
