"""A message that kills WebSocket and nng clients, on the owner of its topic and on another broker."""

import base64
import itertools
import json
import select
import tempfile
import unittest
import uuid

import websocket

from tests.interop.listeners.test_pulsar_outage import SINGLE
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.nng_clients import Requester
from tests.interop.support.servers import START_TIMEOUT_S, wait_until
from tests.interop.support.teams import request

TEXTS = (b"a", b"b", b"poison", b"c")
DEATHS_MAX = 5


class Poison(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = Cluster(1)
        cls.addClassCleanup(cluster.close)
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.urls = [f"ipc://{folder}/{number}" for number in range(2)]
        cls.ports = []
        for url in cls.urls:
            broker = Broker(cluster, Address(), (*SINGLE, "webSocketServiceEnabled=true", f"geminga.nngUrl={url}",
                                                 "numIOThreads=2", "loops=2"))
            cls.addClassCleanup(broker.close)
            broker.start()
            cls.ports.append(broker.address.http_port)

    def setUp(self):
        self.topic = f"topic-{uuid.uuid4()}"
        self.admin("PUT", "/subscription/s", {"properties": {"queue.retry.max": "0"}})

    def admin(self, method, path, body=None):
        path = f"/admin/v2/persistent/public/default/{self.topic}{path}?authoritative=true"
        answers = (request(port, method, path, body) for port in self.ports)
        status, text = next(answer for answer in answers if answer[0] != 307)
        self.assertLess(status, 300, text)
        return json.loads(text or "null")

    def figures(self):
        return self.admin("GET", "/stats")["subscriptions"]["s"]

    def send(self):
        with Requester(self.urls[0]) as nng:
            for text in TEXTS:
                nng.must(f"publish {self.topic}", text)

    def connect(self, port):
        wait_until("the former consumer has left", lambda: not self.figures()["consumers"])
        url = f"ws://127.0.0.1:{port}/ws/v2/consumer/persistent/public/default/{self.topic}/s?subscriptionType=Shared"
        return websocket.create_connection(url, timeout=START_TIMEOUT_S)

    def work(self, socket, handled):
        """Acknowledges messages until the poison comes or none is left."""
        while True:
            wait_until("a message or the end",
                       lambda: select.select([socket], [], [], 0)[0] or not self.figures()["msgBacklog"])
            if not self.figures()["msgBacklog"]:
                return
            message = json.loads(socket.recv())
            if (text := base64.b64decode(message["payload"])) == b"poison":
                return
            handled.add(text)
            socket.send(json.dumps({"messageId": message["messageId"]}))

    def test_a_websocket_that_dies_makes_only_the_poison_a_dead_letter(self):
        endings = (websocket.WebSocket.shutdown, lambda socket: socket.close(1011))
        for count, (port, end) in enumerate(itertools.product(self.ports, endings), 1):
            self.send()
            handled = set()
            for _ in range(DEATHS_MAX):
                socket = self.connect(port)
                self.work(socket, handled)
                end(socket)
            self.assertEqual(handled, {b"a", b"b", b"c"})
            figures = self.figures()
            self.assertEqual([figures[name] for name in ("msgBacklog", "msgFailed", "msgCrashedConsumer")],
                             [0, count, count])

    def test_a_websocket_that_closes_makes_no_suspect(self):
        self.send()
        for port in self.ports * 2:
            socket = self.connect(port)
            socket.recv()
            socket.close()
        self.assertEqual([self.figures().get(name, 0) for name in ("msgSuspected", "msgFailed")], [0, 0])

    def test_an_nng_client_that_dies_with_several_leases_makes_only_the_poison_a_dead_letter(self):
        for count, url in enumerate(self.urls, 1):
            wait_until("the former consumer has left", lambda: not self.figures()["consumers"])
            self.send()
            with Requester(url) as nng:
                for _ in TEXTS:
                    nng.receive(self.topic, options="lease=5")
            wait_until("the leases have ended",
                       lambda: (figures := self.figures()).get("msgSuspected") == 4 or not figures["msgBacklog"])
            self.assertEqual(self.figures()["msgBacklog"], 4)
            with Requester(url) as nng:
                for _ in TEXTS:
                    reply = nng.receive(self.topic, options="lease=600")
                    self.assertEqual(self.figures()["unackedMessages"], 1)
                    nng.must(f"{'nack' if reply.payload == b'poison' else 'ack'} {self.topic} s {reply.id}")
            wait_until("the backlog is empty", lambda: not self.figures()["msgBacklog"])
            self.assertEqual(self.figures()["msgFailed"], count)


if __name__ == "__main__":
    unittest.main()
