"""`geminga doctor --bundle`: what the archive has, what it must never have, and clusters that do not answer."""

import base64
import http.server
import json
import os
import subprocess
import tarfile
import threading
import unittest.mock

from tests.interop.cli import test_init_secure
from tests.interop.support.own_network import in_own_network
from tests.interop.support.servers import wait_until

COMMON = {"doctor.txt", "missing.txt"}
OF_CLUSTER = {"status.json", "region-status.json", "backups.json"}
OF_SERVER = {"configuration.json", "metrics.txt", "version.txt", "warnings.txt"}


class Case(test_init_secure.Case):
    def bundle(self, *flags, **more):
        """Returns the texts of the archive by their names."""
        self.run_command("doctor", "--bundle=b.tar", *flags, **more)
        path = self.folder / "b.tar"
        self.assertEqual(path.stat().st_mode & 0o777, 0o600)
        self.assertNotIn(b"PLANTED", path.read_bytes(), [line for line in path.read_bytes().split(b"\n")
                                                        if b"PLANTED" in line])
        self.assertEqual(subprocess.run(["tar", "-tf", path], capture_output=True, check=True).stderr, b"")
        with tarfile.open(path, "r:") as archive:
            parts = {member.name.removeprefix("geminga-bundle/"): archive.extractfile(member).read().decode()
                     for member in archive}
        path.unlink()
        return parts

    def serve(self, answer):
        """Starts an HTTP server that calls `answer` with each request, and returns its URL."""
        handler = type("Handler", (http.server.BaseHTTPRequestHandler,),
                       {"do_GET": answer, "log_message": lambda *_: None})
        server_class = type("Server", (http.server.ThreadingHTTPServer,), {"request_queue_size": 64})
        server = self.enterContext(server_class(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def serve_answers(self, answers, logins):
        def answer(request):
            logins.append(request.headers["Authorization"])
            body = answers.get(request.path, {"reason": "PLANTED in an error"})
            body = (body if isinstance(body, str) else json.dumps(body)).encode()
            request.send_response(200 if request.path in answers else 404)
            request.send_header("Content-Length", str(len(body)))
            request.end_headers()
            request.wfile.write(body)
        return self.serve(answer)


class Secure(Case):
    @in_own_network
    def test_a_standalone_gives_all_parts_and_no_secret(self):
        self.run_command("init", "--secure", "--password-file=-", input="PLANTED-login\n")
        (self.folder / "backup.key").write_text("PLANTED-backup-key-of-32-characters-or-more")
        with open(self.folder / "standalone.conf", "a") as file:
            file.write("\ns3ManagedLedgerOffloadCredentialId=PLANTED-id\n"
                       "s3ManagedLedgerOffloadCredentialSecret=PLANTED-secret\n"
                       "managedLedgerOffloadServiceEndpoint=http://u:PLANTED-url@127.0.0.1:1/?sig=PLANTED-query\n"
                       f"geminga.backupUrl={self.folder}/backups\ngeminga.backupKeyFile={self.folder}/backup.key\n")
        (self.folder / "backups").mkdir()
        (self.folder / "typed").write_text("PLANTED-login\n")
        self.enterContext(unittest.mock.patch.dict(os.environ, GEMINGA_managedLedgerPassword="PLANTED-variable",
                                                   GEMINGA_PASSWORD_FILE="typed", OTEL_SDK_DISABLED="false",
                                                   OTEL_METRICS_EXPORTER="PLANTED-in-the-log"))
        with self.standalone("--config=standalone.conf"):
            self.run_command("admin", "topics", "create-subscription", "orders", "-s", "billing")
            self.run_command("produce", "orders", "-k", "PLANTED-key", "-p", "a=PLANTED-property", "-m", "PLANTED-body")
            self.run_command("produce", "orders", "-m", "x", "--user=PLANTED-mistyped", "--password-file=-",
                             input="PLANTED-wrong\n", status=1)
            wait_until("no other backup runs",
                       lambda: "409" not in self.run_command("backup", status=None).split(": "))
            parts = self.bundle("--user=admin", "--password-file=-", input="PLANTED-login\n")
            refused = self.bundle("--user=admin", "--password-file=-", input="PLANTED-wrong\n")
        server = "servers/1-localhost_8443/"
        self.assertEqual(parts.keys(), COMMON | OF_CLUSTER | {server + name for name in OF_SERVER})
        self.assertNotIn(base64.b64encode(b"admin:PLANTED-login").decode(), "".join(parts.values()))
        self.assertIn("persistent://public/default/orders", parts["status.json"])
        self.assertIn(f"{self.folder}/backups", parts["backups.json"])
        self.assertEqual(json.loads(parts[server + "configuration.json"])["authenticationEnabled"], "true")
        self.assertIn(self.run_command("version").split()[1], parts[server + "version.txt"])
        self.assertIn("since OTEL_METRICS_EXPORTER is PLANTED", (self.folder / "log").read_text())
        self.assertIn("since OTEL_METRICS_EXPORTER is _ only", parts[server + "warnings.txt"])
        self.assertEqual(parts["missing.txt"], "")
        self.assertIn("configuration.json: HTTP status 401", refused["missing.txt"])


class Mocks(Case):
    def test_all_servers_are_asked_and_their_secrets_masked(self):
        settings = {"tokenSecretKey": "PLANTED", "brokerClientAuthenticationParameters": "token:PLANTED",
                    "basicAuthConf": "a:PLANTED", "passwd": "PLANTED", "a": "data:;base64,PLANTED",
                    "b": "https://u:PLANTED/ @PLANTED@host/path", "c": "s3://b/p?to=a@b&sig=PLANTED",
                    "d": "u:PLANTED@host", "e": [{"f": "see http://host/?PLANTED and persistent://a/b/c?d"}],
                    "managedLedgerPassword": "", "clusterName": "east"}
        metrics = 'geminga_build_info{version="0.4.0"} 1\nup{store="http://u:PLANTED\\"PLANTED@host",b="a@b"} 1\n'
        of_broker = {"/metrics": metrics, "/admin/v2/brokers/configuration/runtime": settings}
        of_brokers, of_others = [], []
        second = self.serve_answers(of_broker, of_brokers)
        first = self.serve_answers(of_broker | {
            "/admin/v2/brokers/load-report": {"brokers": {"b": {"webServiceUrl": second}, "c": {}}}}, [])
        others = [self.serve_answers({"/metrics": metrics, path: settings}, of_others)
                  for path in ("/api/v1/config/server_config", "/commands/configuration")]
        parts = self.bundle("--url", first, "--servers", ",".join(others), "--token=PLANTED-token")
        for number, url in enumerate([first, second, *others], 1):
            folder = f"servers/{number}-{url.removeprefix('http://').replace(':', '_')}/"
            shown = json.loads(parts[folder + "configuration.json"])
            self.assertEqual([shown[key] for key in ("clusterName", "managedLedgerPassword", "b", "e")], [
                "east", "", "https://***@host/path", [{"f": "see http://host/?*** and persistent://a/b/c?d"}]])
            self.assertIn('up{store="http://***@host",b="a@b"} 1\n', parts[folder + "metrics.txt"])
            self.assertIn(folder + "warnings.txt: this release does not tell them", parts["missing.txt"])
        self.assertIn("broker c: it has no address", parts["missing.txt"])
        self.assertEqual((set(of_brokers), set(of_others)), ({"Bearer PLANTED-token"}, {None}))

    def test_a_server_that_never_ends_its_answer_does_not_stop_it(self):
        over = threading.Event()

        def trickle(request):
            try:
                request.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n")
                while not over.wait(0.1):
                    request.wfile.write(b" ")
            except OSError:
                pass
        url = self.serve(trickle)
        self.addCleanup(over.set)
        missing = self.bundle("--url", url, "--request-timeout=1")["missing.txt"]
        for name in (*OF_CLUSTER, "configuration.json", "metrics and warnings"):
            self.assertRegex(missing, f"{name}: (timed out|no answer in time)")

    @in_own_network
    def test_a_cluster_that_is_down_and_wrong_flags(self):
        parts = self.bundle()
        self.assertIn("version", parts["doctor.txt"])
        self.assertFalse(json.loads(parts["status.json"])["healthy"])
        self.assertIn("backups.json: connection refused", parts["missing.txt"])
        (self.folder / "file").write_text("mine")
        (self.folder / "link").symlink_to("nowhere")
        for name, words in (("file", "remove it"), ("link", "remove it"), ("no/folder", "is not written")):
            self.assertIn(words, self.run_command("doctor", "--bundle", name, status=1))
        for flags in (["--bundle="], ["--servers=http://localhost:1"], ["--bundle=b", "--servers=localhost:1"],
                      ["--bundle=b", "--url=http://u:PLANTED@localhost:1"]):
            self.assertNotIn("PLANTED", self.run_command("doctor", *flags, status=2))
        self.assertEqual(sorted(path.name for path in self.folder.iterdir()), ["file", "link"])
        self.assertEqual((self.folder / "file").read_text(), "mine")
