"""What a cluster of a standby namespace asks the other one about its transactions."""

import http.server
import shutil
import signal
import threading
import unittest

import confluent_kafka
import pulsar

from tests.interop.support.all_listeners import AllListeners
from tests.interop.support.region_pair import PATIENCE_MS, QUIET
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import freeze

STANDBY = "namespaces/public/default/standby"
PATIENCE_S = PATIENCE_MS / 1000


class ProxyWithoutRoutes(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(404)
        if "copiedTransactions" in self.path:
            self.server.questions.release()

    def log_message(self, *_):
        pass


class ProxyWithoutCopies(ProxyWithoutRoutes):
    """Stands for a cluster that cannot read its copies."""

    def do_GET(self):
        if "copiedTransactions" in self.path:
            self.send_error(503)
            return
        self.send_response(307)
        self.send_header("Location", self.server.target + self.path)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_PUT(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.do_GET()


class PairCase(unittest.TestCase):
    def setUp(self):
        self.east, self.west = regions = [
            self.enterContext(AllListeners(["transactionCoordinatorEnabled=true"], name)) for name in ("east", "west")]
        introduce(regions)
        replicate(regions, "public/default")
        self.east.ask("PUT", "persistent/public/default/t")
        self.east.ask("PUT", "persistent/public/default/t/subscription/s")
        self.east.ask("POST", f"{STANDBY}/enable?to=east")

    def producer(self, name):
        """Aborts the open transaction of this name."""
        producer = confluent_kafka.Producer({"bootstrap.servers": f"127.0.0.1:{self.east.kafka_port}",
                                             "transactional.id": name, "log_level": 0})
        producer.init_transactions(PATIENCE_S)
        return producer

    def begin(self, name, value):
        producer = self.producer(name)
        producer.begin_transaction()
        producer.produce("t", value)
        self.assertEqual(producer.flush(PATIENCE_S), 0)
        return producer

    def client(self, region):
        client = pulsar.Client(region.url, logger=QUIET)
        self.addCleanup(client.close)
        return client

    def read(self, region, topic, count):
        reader = self.client(region).create_reader(topic, pulsar.MessageId.earliest)
        values = [reader.read_next(PATIENCE_MS).data() for _ in range(count)]
        reader.close()
        return values

    def proxy(self, handler):
        proxy = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=proxy.serve_forever).start()
        self.addCleanup(proxy.shutdown)
        return proxy


class ReloadTest(PairCase):
    def test_abort_from_before_the_load_needs_no_answer(self):
        self.west.end(signal.SIGTERM)
        self.begin("first", b"aborted").abort_transaction(PATIENCE_S)
        self.begin("first", b"committed").commit_transaction(PATIENCE_S)
        self.assertEqual(self.read(self.east, "t", 1), [b"committed"])
        west = self.east.ask("GET", "clusters/west")
        proxy = self.proxy(ProxyWithoutCopies)
        proxy.target = west["serviceUrl"].rstrip("/")
        self.east.ask("POST", "clusters/west", west | {"serviceUrl": f"http://127.0.0.1:{proxy.server_port}"})
        self.east.ask("PUT", "persistent/public/default/t/unload")
        self.west.start()
        self.east.ask("GET", "persistent/public/default/t/stats")
        self.assertEqual(self.read(self.west, "t", 1), [b"committed"])


class SnapshotTest(PairCase):
    """A transaction is open in a snapshot of the active cluster, and has been committed since."""

    def setUp(self):
        super().setUp()
        data = f"{self.east.folder.name}/data"
        self.first = self.begin("first", b"early")
        freeze(self.east.process)
        shutil.copytree(data, f"{data}.snapshot")
        self.east.process.send_signal(signal.SIGCONT)
        self.first.commit_transaction(PATIENCE_S)
        self.begin("second", b"late").commit_transaction(PATIENCE_S)
        self.assertEqual(self.read(self.west, "t", 2), [b"early", b"late"])
        self.east.end(signal.SIGKILL)
        shutil.rmtree(data)
        shutil.move(f"{data}.snapshot", data)

    def snapshot_goes_on(self):
        self.east.start()
        self.east.ask("POST", "restore/adopt?force=true")
        self.east.ask("POST", f"{STANDBY}/promote")

    def test_snapshot_that_stays_active_commits_it_again(self):
        self.snapshot_goes_on()
        self.begin("first", b"new").commit_transaction(PATIENCE_S)
        self.assertEqual(self.read(self.east, "t", 1), [b"early"])
        self.assertEqual(self.read(self.west, "t-unsent", 1), [b"late"])

    def test_transaction_with_the_id_of_a_lost_one_is_not_committed(self):
        self.west.end(signal.SIGTERM)
        self.snapshot_goes_on()
        self.begin("second", b"never committed")
        producer = self.client(self.east).create_producer("t")
        producer.send(b"plain")
        producer.close()
        self.east.end(signal.SIGKILL)
        self.west.start()
        self.west.ask("POST", f"{STANDBY}/promote")
        self.east.start()
        self.assertEqual(self.read(self.east, "t", 1), [b"early"])
        self.producer("second")
        self.assertEqual(self.read(self.east, "t-unsent", 1), [b"plain"])

    def test_message_that_joins_it_after_the_snapshot_is_not_committed(self):
        self.west.end(signal.SIGTERM)
        self.snapshot_goes_on()
        self.first.begin_transaction()
        self.first.produce("t", b"never committed")
        self.assertEqual(self.first.flush(PATIENCE_S), 0)
        producer = self.client(self.east).create_producer("t")
        producer.send(b"plain")
        producer.close()
        self.east.end(signal.SIGKILL)
        self.west.start()
        self.west.ask("POST", f"{STANDBY}/promote")
        self.east.start()
        self.producer("first")
        self.assertEqual(self.read(self.east, "t-unsent", 2), [b"early", b"plain"])

    def test_404_of_a_proxy_is_no_answer(self):
        proxy = self.proxy(ProxyWithoutRoutes)
        proxy.questions = threading.Semaphore(0)
        self.west.end(signal.SIGTERM)
        self.snapshot_goes_on()
        west = self.east.ask("GET", "clusters/west")
        self.east.ask("POST", "clusters/west", west | {"serviceUrl": f"http://127.0.0.1:{proxy.server_port}"})
        for _ in range(2):
            self.assertTrue(proxy.questions.acquire(timeout=PATIENCE_S))
        self.west.start()
        self.east.ask("POST", "clusters/west", west)
        self.assertEqual(self.read(self.east, "t", 1), [b"early"])
