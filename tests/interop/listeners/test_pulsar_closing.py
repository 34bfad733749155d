"""Requests that read entries while their topic is being closed are refused with errors after which clients
try again."""

import signal
import socket
import threading
import unittest
import urllib.error
import urllib.request

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.pulsar_wire import CONNECT, frame, message_frame, read_command
from tests.interop.support.servers import freeze
from tests.interop.listeners.test_pulsar_outage import SINGLE

CONNECTED, SUBSCRIBE, PRODUCER, SEND_RECEIPT, SUCCESS, ERROR = 3, 4, 5, 7, 13, 14
CLOSE_PRODUCER, CLOSE_CONSUMER, PRODUCER_SUCCESS, SEEK, GET_LAST_MESSAGE_ID = 15, 16, 17, 28, 29
SERVICE_NOT_READY = 6
TOPIC = b"persistent://public/default/t"


class Closing(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(1)
        self.addCleanup(self.cluster.close)
        self.address = Address()
        self.broker = Broker(self.cluster, self.address, SINGLE)
        self.addCleanup(self.broker.close)
        self.broker.start()
        self.peer = socket.create_connection(("127.0.0.1", self.address.port), 60)
        self.addCleanup(self.peer.close)
        self.peer.sendall(CONNECT)
        read_command(self.peer, CONNECTED)

    def ask(self, kind, answer, **values):
        self.peer.sendall(frame(kind, **values))
        return read_command(self.peer, answer)

    def unload(self):
        url = f"http://127.0.0.1:{self.address.http_port}/admin/v2/persistent/public/default/t/unload"
        urllib.request.urlopen(urllib.request.Request(url, method="PUT"), timeout=60).close()

    def produce(self, request):
        self.ask(PRODUCER, PRODUCER_SUCCESS, f1=TOPIC, f2=request, f3=request)

    def reset(self, statuses):
        url = f"{self.address.http}/admin/v2/persistent/public/default/t/subscription/s/resetcursor/1"
        try:
            with urllib.request.urlopen(urllib.request.Request(url, method="POST"), timeout=60) as answer:
                statuses.append(answer.status)
        except urllib.error.HTTPError as error:
            with error:
                statuses.append(error.code)

    def test_a_reset_over_http_does_not_call_the_subscription_missing(self):
        """The topic closes while its messages are read."""
        self.produce(1)
        for sequence in range(3):
            self.peer.sendall(message_frame(1, sequence, b"x"))
            read_command(self.peer, SEND_RECEIPT)
        self.ask(SUBSCRIBE, SUCCESS, f1=TOPIC, f2=b"s", f3=0, f4=1, f5=3, f13=1)
        self.unload()  # so that the broker has no entry in memory
        self.produce(2)
        self.ask(SUBSCRIBE, SUCCESS, f1=TOPIC, f2=b"s", f3=0, f4=1, f5=3, f13=1)
        bookie, statuses = self.cluster.bookies[0].process, []
        freeze(bookie)
        resetting = threading.Thread(target=self.reset, args=(statuses,))
        unloading = threading.Thread(target=self.unload)
        try:
            resetting.start()
            read_command(self.peer, CLOSE_CONSUMER)  # the subscription is being moved
            unloading.start()
            read_command(self.peer, CLOSE_PRODUCER)
        finally:
            bookie.send_signal(signal.SIGCONT)
        resetting.join()
        unloading.join()
        self.assertEqual(statuses, [503])

    def test_requests_of_a_topic_that_closes_are_refused(self):
        self.produce(1)
        for sequence in range(3):
            self.peer.sendall(message_frame(1, sequence, b"x"))
            read_command(self.peer, SEND_RECEIPT)
        self.unload()  # so that the broker has no entry in memory
        self.produce(2)
        self.ask(SUBSCRIBE, SUCCESS, f1=TOPIC, f2=b"s", f3=0, f4=1, f5=3, f13=1)
        bookie = self.cluster.bookies[0].process
        freeze(bookie)
        unloading = threading.Thread(target=self.unload)
        try:
            self.peer.sendall(frame(GET_LAST_MESSAGE_ID, f1=1, f2=4))
            self.ask(SEEK, CLOSE_CONSUMER, f1=1, f2=5, f4=1)
            unloading.start()
            read_command(self.peer, CLOSE_PRODUCER)
        finally:
            bookie.send_signal(signal.SIGCONT)
        refused = [read_command(self.peer, ERROR) for _ in range(2)]
        self.assertEqual(sorted(error[1][0] for error in refused), [4, 5])
        self.assertEqual([error[2][0] for error in refused], [SERVICE_NOT_READY] * 2)
        unloading.join()


if __name__ == "__main__":
    unittest.main()
