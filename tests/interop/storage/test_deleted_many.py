"""Deleting and restoring many topics: the deletions run side by side, and a restore does not list all others."""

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


class RoomyServer(http.server.ThreadingHTTPServer):
    request_queue_size = 64


class Many(unittest.TestCase):
    def test_deletions_are_under_way_together_and_reported_in_order(self):
        server, names = self.enterContext(RoomyServer(("127.0.0.1", 0), SlowDeleter)), [f"t{i}" for i in range(40)]
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        done = subprocess.run([program(), "topics", "delete", *names, "--url", f"http://127.0.0.1:{server.server_port}"],
                              capture_output=True, text=True, timeout=START_TIMEOUT_S, check=False)
        self.assertEqual(done.stdout.splitlines(), [f"deleted {name}" for name in sorted(names) if name != "t3"])
        self.assertRegex(done.stderr, r"^.*412: in use\n.*the deletion of 't3' has failed\n$")
        self.assertEqual(done.returncode, 1)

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
