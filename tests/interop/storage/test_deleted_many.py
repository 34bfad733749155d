"""Deleting and restoring many topics: the requests run side by side, and a restore does not list all others."""

import http.server
import json
import re
import subprocess
import threading
import unittest

from tests.interop.storage.test_copies import TOPICS, geminga, metadata_of, publish
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.servers import START_TIMEOUT_S, program, word


class SlowDeleter(http.server.BaseHTTPRequestHandler):
    """Answers deletions only in pairs, and refuses that of t3."""

    pairs = threading.Barrier(2)

    def reply(self, status, body):
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def do_GET(self):
        self.reply(200, {"partitions": 1})

    def do_DELETE(self):
        self.pairs.wait(START_TIMEOUT_S)
        self.reply(*((412, {"reason": "in use"}) if "/t3/" in self.path else (200, None)))

    def log_message(self, *_):
        pass


class SlowRestorer(SlowDeleter):
    """Keeps t0 to t40. Answers the restores after the first only in pairs, and refuses that of t3."""

    def do_GET(self):
        self.reply(200, [{"id": str(i), "topic": f"persistent://a/b/t{i}"} for i in range(41)])

    def do_POST(self):
        if "/0?" not in self.path:
            self.pairs.wait(START_TIMEOUT_S)
        self.reply(*((409, {"reason": "exists"}) if "/3?" in self.path else (200, {"hasTopicLimit": False})))


class RoomyServer(http.server.ThreadingHTTPServer):
    request_queue_size = 64


def run(url, *words):
    return subprocess.run([program(), *words, "--url", url], capture_output=True, text=True, timeout=START_TIMEOUT_S,
                          check=False)


class Many(unittest.TestCase):
    def run_against(self, handler, *words):
        server = self.enterContext(RoomyServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        return run(f"http://127.0.0.1:{server.server_port}", *words)

    def test_deletions_are_under_way_together_and_reported_in_order(self):
        names = [f"t{i}" for i in range(40)]
        done = self.run_against(SlowDeleter, "topics", "delete", *names)
        self.assertEqual(done.stdout.splitlines(), [f"deleted {name}" for name in sorted(names) if name != "t3"])
        self.assertRegex(done.stderr, r"^.*412: in use\n.*the deletion of 't3' has failed\n$")
        self.assertEqual(done.returncode, 1)

    def test_restores_are_under_way_together_and_reported_in_order(self):
        done = self.run_against(SlowRestorer, "restore", "topics", "--deleted", "a/b")
        self.assertEqual(done.stdout.splitlines(), [f"persistent://a/b/t{i}: restored" for i in range(41) if i != 3])
        self.assertEqual((done.stderr, done.returncode), ("persistent://a/b/t3: NOT restored: exists (HTTP 409)\n", 1))

    def test_many_restores_create_their_namespace_once_and_keep_its_limit(self):
        server, space = self.enterContext(ListenerStandalone("standalone")), "public/many"
        server.ask("PUT", f"namespaces/{space}")
        for number in range(12):
            publish(server, f"{space}/t{number}", ["0"])
            server.ask("DELETE", f"persistent/{space}/t{number}")
        server.ask("DELETE", f"namespaces/{space}")
        server.ask("PUT", "namespaces/public/tight", {"max_topics_per_namespace": 4})
        done = run(server.http, "restore", "topics", "--deleted", space, "--as", "public/tight")
        self.assertEqual((done.stdout.count(": restored"), done.stderr.count("maxTopicsPerNamespace")), (4, 8))
        done = run(server.http, "restore", "topics", "--deleted", space)
        self.assertEqual((done.stdout.count(": restored"), done.stdout.count("created again"), done.stderr), (8, 1, ""))

    def test_the_kept_names_are_listed_again_only_after_a_deletion(self):
        server = self.enterContext(ListenerStandalone("standalone"))

        def received():
            return int(re.search(r"Received: (\d+)", word(int(server.meta.rsplit(":", 1)[1]), "srvr"))[1])

        def requests_of_check(topic_id):
            before = received()
            server.ask("POST", f"deletedTopics/public/default/{topic_id}?dryRun=true")
            return received() - before
        counts = []
        for number in range(5):
            publish(server, f"t{number}", ["0"])
            server.ask("DELETE", f"{TOPICS}/t{number}")
            with metadata_of(server) as meta:
                topic_id = max(meta.get_children("/deleted-topics")).split(".")[1]
            counts.append((requests_of_check(topic_id), requests_of_check(topic_id)))
        first, again = map(min, zip(*counts))  # other work only adds requests
        self.assertEqual(again, first - 1, counts)
        self.assertEqual(geminga(server, "restore", "topics", "--deleted", "public/default").count(": restored"), 5)
        with self.assertRaisesRegex(OSError, "404") as refusal:
            requests_of_check(topic_id)
        refusal.exception.close()


if __name__ == "__main__":
    unittest.main()
