"""`geminga keeper` with real bookies and a model of Kubernetes. The keeper is killed after each change it makes."""

import base64
import json
import shutil
import ssl
import subprocess
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from tests.interop.support.bookies import Bookie, Cluster
from tests.interop.support.certificates import Certificates
from tests.interop.support.servers import free_ports, program, wait_until

SET, CLAIM, WAIT_S = "b", "data", 60
SETS, CORE = "/apis/apps/v1/namespaces/test/statefulsets/", "/api/v1/namespaces/test/"
BROKERS = CORE + "pods?labelSelector=component=broker"


class Kubernetes:
    """One StatefulSet of bookies, its pods and claims, and an admission policy like that of the chart."""

    def __init__(self, folder, replicas, run_pods):
        self.run_pods, self.after_change = run_pods, lambda: None
        self.lock = threading.Lock()
        self.replicas, self.generation, self.version = replicas, 1, 1
        self.annotations = {"geminga.io/replicas": str(replicas)}
        self.claims = {f"{CLAIM}-{SET}-{i}" for i in range(replicas)}
        self.refused, self.secret = [], {}
        model = self

        class Handler(BaseHTTPRequestHandler):
            def log_message(self, *_):
                pass

            def answer(self):
                size = int(self.headers.get("Content-Length") or 0)
                body = json.loads(self.rfile.read(size)) if size else None
                path = self.path if self.path == BROKERS else self.path.split("?")[0]
                with model.lock:
                    before = model.state()
                    if self.headers["Authorization"] != "Bearer secret":
                        status, reply = 401, {"message": "who are you?"}
                    else:
                        status, reply = model.handle(self.command, path, body)
                    has_changed = model.state() != before
                text = json.dumps(reply).encode()
                self.send_response(status)
                self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)
                if has_changed:  # a keeper that is killed for repeating a call might never get beyond that call
                    model.after_change()

            do_GET = do_PATCH = do_DELETE = answer

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(folder / "api.pem", folder / "api.key")
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.port = self.server.server_address[1]
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def state(self):
        return self.replicas, dict(self.annotations), set(self.claims)

    def handle(self, method, path, body):
        if path == SETS + SET:
            return self.patch(body) if method == "PATCH" else (200, self.set())
        if path == BROKERS:
            return 200, {"items": [self.pod(7, "broker"), {"metadata": {"name": "broker-8"}, "spec": {}}]}
        if path == CORE + "pods":
            return 200, {"items": [self.pod(i) for i in range(self.replicas)]}
        if path == CORE + "persistentvolumeclaims":
            return 200, {"items": [{"metadata": {"name": name}} for name in sorted(self.claims)]}
        if path == CORE + "secrets/keys":
            if method == "PATCH" and body["metadata"]["resourceVersion"] != str(self.version):
                return 409, {"message": "the object has been modified"}
            self.secret |= body["data"] if method == "PATCH" else {}
            return 200, {"metadata": {"resourceVersion": str(self.version)}, "data": self.secret}
        name = path.removeprefix(CORE + "persistentvolumeclaims/")
        if method == "DELETE" and name in self.claims:
            self.claims.remove(name)
            return 200, {}
        return 404, {"message": f"there is no {path}"}

    def set(self):
        return {"metadata": {"name": SET, "resourceVersion": str(self.version), "generation": self.generation,
                             "annotations": self.annotations},
                "spec": {"replicas": self.replicas, "selector": {"matchLabels": {"component": "bookie"}}}}

    def pod(self, number, tier=SET):
        return {"metadata": {"name": f"{tier}-{number}", "labels": {"topology.kubernetes.io/zone": f"z{number}"}},
                "spec": {"nodeName": f"n{number}"},
                "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}

    def patch(self, body):
        if body["metadata"]["resourceVersion"] != str(self.version):
            return 409, {"message": "the object has been modified"}
        wanted = body.get("spec", {}).get("replicas", self.replicas)
        allowed = self.annotations.get("geminga.io/drained-to")
        if wanted < self.replicas and allowed != f"{wanted}@{self.generation}":
            self.refused.append((wanted, allowed))
            return 422, {"message": "these pods store data"}
        changed = {**self.annotations, **body["metadata"].get("annotations", {})}
        self.annotations = {name: value for name, value in changed.items() if value is not None}
        self.version += 1
        if wanted != self.replicas:
            self.generation += 1
            self.replicas = wanted
            self.claims |= {f"{CLAIM}-{SET}-{i}" for i in range(wanted)}
            self.run_pods(wanted)
        return 200, self.set()

    def wish(self, replicas):
        with self.lock:
            self.annotations["geminga.io/replicas"] = str(replicas)
            self.version += 1

    def close(self):
        self.server.shutdown()
        self.server.server_close()


class KeeperTest(unittest.TestCase):
    def setUp(self):
        own = tempfile.TemporaryDirectory(prefix="keeper-")
        self.addCleanup(own.cleanup)
        self.folder = Path(own.name)
        certificates = Certificates(own.name)
        certificates.vouch("api", "api", "DNS:kubernetes.default.svc")
        shutil.copy(self.folder / "ca.pem", self.folder / "ca.crt")
        (self.folder / "token").write_text("secret\n")
        (self.folder / "namespace").write_text("test")
        self.cluster = Cluster(0)
        self.addCleanup(self.cluster.close)
        self.run_pods(3)
        self.kubernetes = Kubernetes(self.folder, 3, self.run_pods)
        self.addCleanup(self.kubernetes.close)
        self.keeper = None
        self.restart = threading.Event()

    def run_pods(self, count):
        """Starts and stops bookies, as the StatefulSet would. A new one has an empty disk."""
        bookies = self.cluster.bookies
        while len(bookies) > count:
            bookies.pop().end()
        while len(bookies) < count:
            port, = free_ports(1)
            number = len(bookies)
            bookies.append(Bookie(self.folder / f"{number}-{port}", port, self.cluster.uri,
                                  [f"--bookieId={SET}-{number}.test:3181"]))
            bookies[-1].start()

    def start_keeper(self):
        with open(self.folder / "log", "ab") as log:
            self.keeper = subprocess.Popen(
                [program(), "keeper", f"--bookies={SET}", f"--metadataServiceUri={self.cluster.uri}",
                 f"--apiServer=127.0.0.1:{self.kubernetes.port}", f"--accountDir={self.folder}", "--interval=100",
                 "--brokerPods=component=broker", "--brokerDomain=test"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def end_keeper(self):
        self.keeper.kill()
        self.keeper.wait()

    def zk(self, *words):
        return subprocess.run([program(), "zk", "--server", self.cluster.meta.hosts, *words], text=True,
                              capture_output=True, check=True).stdout

    def reach(self, replicas):
        """Lets the keeper work until the tier has this size; it is killed whenever it has changed something."""
        self.kubernetes.after_change = self.restart.set
        self.kubernetes.wish(replicas)
        self.start_keeper()

        def is_complete():
            if self.restart.is_set():
                self.restart.clear()
                self.end_keeper()
                self.start_keeper()
            return self.kubernetes.annotations.get("geminga.io/keeper") == f"complete: {replicas} servers"
        try:
            wait_until(f"{replicas} bookies", is_complete, WAIT_S)
        except TimeoutError:
            self.fail(f"{self.kubernetes.annotations}\n{(self.folder / 'log').read_text()[-3000:]}")
        finally:
            self.end_keeper()
        self.assertEqual(self.kubernetes.refused, [])
        self.assertEqual(self.kubernetes.claims, {f"{CLAIM}-{SET}-{i}" for i in range(replicas)})

    def test_bookies_leave_and_come_while_the_keeper_is_killed(self):
        self.reach(2)
        self.assertEqual(self.kubernetes.replicas, 2)
        self.assertNotIn(f"{SET}-2", self.zk("ls", "/ledgers/cookies"))
        racks = {name: row["rack"] for name, row in json.loads(self.zk("get", "/bookies"))["default"].items()}
        self.assertEqual(racks[f"{SET}-1.test:3181"], "/z1")
        self.assertEqual({name: racks[name] for name in racks if name.startswith("broker")}, {"broker-7.test": "/z7"})
        self.reach(3)
        self.assertIn(f"{SET}-2", self.zk("ls", "/ledgers/cookies"))

    def fill_secret(self, name, content, key="KEY"):
        (self.folder / "KEY").write_bytes(content)
        return subprocess.run([program(), "keeper", "fill-secret", "--namespace=test", f"--name={name}",
                               f"--api-server=127.0.0.1:{self.kubernetes.port}", f"--account-dir={self.folder}",
                               f"--print={key}", str(self.folder / "KEY")], capture_output=True)

    def test_a_secret_is_filled_once_and_keeps_its_first_data(self):
        first = bytes(range(256))
        for content in (first, b"second"):
            run = self.fill_secret("keys", content)
            self.assertEqual((run.returncode, run.stdout), (0, first), run.stderr)
        for name, key, text in (("keys", "OTHER", b"no key OTHER"), ("missing", "KEY", b"status 404")):
            run = self.fill_secret(name, b"third", key)
            self.assertEqual((run.returncode, run.stdout), (1, b""))
            self.assertIn(text, run.stderr)
        self.assertEqual(self.kubernetes.secret, {"KEY": base64.b64encode(first).decode()})


if __name__ == "__main__":
    unittest.main()
