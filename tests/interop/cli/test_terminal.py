"""Names and payloads of users stay text: in the output of the tools and in the completion of a shell.
Shells and tools run on real terminals."""

import http.server
import json
import os
import pty
import re
import select
import shlex
import signal
import subprocess
import sys
import tempfile
import termios
import threading
import time
import unittest
import urllib.parse
import urllib.request
from pathlib import Path

import pulsar

from tests.interop.support.servers import START_TIMEOUT_S, program
from tests.interop.listeners.test_pulsar_python import Standalone

LOCAL = urllib.request.build_opener(urllib.request.ProxyHandler({}))
SPACE = "public/default/"
ODD = ("a$(touch hit)", "b c;touch hit", "c`touch hit`", "d'\"$HOME\\!!*x", "e:f=g@h&>hit", "fü{1,2}")
UNPRINTABLE = "g\033]0;title\007\ntouch hit\x9b"
CONTROLS = re.compile("[\0-\x08\x0b-\x1f\x7f-\x9f]")


def read_terminal(terminal, seconds):
    """What a program has written meanwhile; None once it has ended."""
    try:
        return (os.read(terminal, 1 << 16) or None) if select.select([terminal], [], [], seconds)[0] else b""
    except OSError:
        return None


class OddNames(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = Standalone()
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.server.start()
        cls.addClassCleanup(cls.server.end, signal.SIGTERM)
        cls.web = f"http://127.0.0.1:{cls.server.http_port}"
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="terminal-")))
        for name in (*ODD, UNPRINTABLE):
            cls.put(name)
        # In the shells, geminga completes for real, and otherwise notes its arguments.
        (cls.folder / "geminga").write_text(
            f'#!/bin/sh\n[ "$2" != complete ] || {{ shift; exec {shlex.quote(str(Path(program()).resolve()))} admin '
            f'--admin-url {cls.web} "$@"; }}\nprintf "%s\\0" "$@" >words.new && mv words.new words\n')
        (cls.folder / "geminga").chmod(0o755)
        cls.variables = {"PATH": f"{cls.folder}:{os.environ['PATH']}", "HOME": str(cls.folder), "TERM": "dumb",
                         "LANG": "C.UTF-8"} | {name: os.environ[name] for name in os.environ if "SAN_OPTIONS" in name}

    @classmethod
    def put(cls, topic):
        path = urllib.parse.quote(topic, safe="")
        LOCAL.open(urllib.request.Request(f"{cls.web}/admin/v2/persistent/{SPACE}{path}", method="PUT"),
                   timeout=START_TIMEOUT_S).close()

    def noted_words(self):
        words = (self.folder / "words").read_bytes().decode().split("\0")[:-1]
        (self.folder / "words").unlink()
        self.assertFalse((self.folder / "hit").exists(), words)
        return words


class Completion:
    """For a subclass of OddNames whose `shell` returns a command and a first line."""

    def setUp(self):
        subprocess.run([sys.executable, Path(__file__).parents[3] / "tools/write_help.py", program(), self.folder],
                       check=True)
        command, first_line = self.shell()
        self.terminal, inside = pty.openpty()
        self.addCleanup(os.close, self.terminal)
        termios.tcsetwinsize(inside, (50, 200))
        process = subprocess.Popen(["setsid", "--ctty", *command], stdin=inside, stdout=inside, stderr=inside,
                                   cwd=self.folder, env=self.variables)
        os.close(inside)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.assertEqual(self.enter(f"{first_line}; geminga ready"), ["ready"])

    def enter(self, keys):
        """Types a line, and returns the arguments that geminga gets."""
        os.write(self.terminal, f"{keys}\n".encode())
        deadline, screen = time.monotonic() + START_TIMEOUT_S, b""
        while not (self.folder / "words").exists():
            self.assertLess(time.monotonic(), deadline, screen)
            screen += read_terminal(self.terminal, 0.02) or b""
        return self.noted_words()

    def test_a_completed_name_is_one_argument_and_runs_nothing(self):
        cases = [(SPACE + name[0], SPACE + name) for name in ODD]
        cases += [(f"{quote}{SPACE}d", SPACE + ODD[3]) for quote in self.quotes]
        cases += [(f"{SPACE}b\\ ", SPACE + ODD[1]), (f"{SPACE}e:f=", SPACE + ODD[4]),
                  (f"persistent://{SPACE}a", f"persistent://{SPACE}{ODD[0]}"),
                  ("persistent://publ\tdef\tc", f"persistent://{SPACE}{ODD[2]}"),
                  (f"{SPACE}g", f"{SPACE}g")]  # a name that a terminal would obey is not offered
        for typed, name in cases:
            with self.subTest(typed):
                self.assertEqual(self.enter(f"geminga admin topics stats {typed}\t"),
                                 ["admin", "topics", "stats", name])
        self.assertEqual(self.enter("geminga admin tenan\tlis\t"), ["admin", "tenants", "list"])


class Bash(Completion, OddNames):
    quotes = "'\""

    def shell(self):
        return ["bash", "--norc", "--noprofile"], "source geminga.bash"


class Output(OddNames):
    def on_terminal(self, *words):
        terminal, inside = pty.openpty()
        self.addCleanup(os.close, terminal)
        with subprocess.Popen([program(), *words], stdin=subprocess.DEVNULL, stdout=inside, stderr=inside):
            os.close(inside)
            screen = b"".join(iter(lambda: read_terminal(terminal, START_TIMEOUT_S) or None, None))
        text = screen.decode().replace("\r\n", "\n")
        self.assertIsNone(CONTROLS.search(text), repr(text))
        return text

    def admin(self, *words):
        return self.on_terminal("admin", "--admin-url", self.web, *words)

    def test_a_name_is_one_line_on_a_terminal_and_unchanged_in_a_pipe(self):
        shown = "g\\u001b]0;title\\u0007\\ntouch hit\\u009b"
        lines = self.admin("topics", "list", "public/default").splitlines()
        self.assertLessEqual({f"persistent://{SPACE}{name}" for name in (*ODD, shown)}, set(lines))
        self.assertIn(shown, self.admin("topics", "create", SPACE + UNPRINTABLE, "--no-such-flag" + UNPRINTABLE))
        piped = subprocess.run([program(), "admin", "--admin-url", self.web, "topics", "list", "public/default"],
                               capture_output=True, check=True).stdout
        self.assertIn(UNPRINTABLE.encode(), piped)

    def test_messages_and_json_have_no_control_characters_on_a_terminal(self):
        client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(client.close)
        payload = b"\033[2J\xff\n" + "ü".encode() * 9000  # longer than a buffer of the output
        client.create_producer("plain", producer_name=UNPRINTABLE).send(
            payload, properties={UNPRINTABLE: UNPRINTABLE}, partition_key=UNPRINTABLE)
        read = ("read", "plain", "--url", self.server.url, "-m", "earliest", "-n", "1")
        text = self.on_terminal(*read)
        self.assertIn("content:\\u001b[2J\\xff\n" + "ü" * 9000, text)
        self.assertNotIn("\ntouch", text)
        stats = json.loads(self.admin("topics", "stats", "plain"))
        self.assertEqual(stats["publishers"][0]["producerName"], UNPRINTABLE)
        self.assertIn("[2J", self.admin("topics", "examine-messages", "plain", "-i", "earliest"))


class UnusableAnswers(unittest.TestCase):
    def assert_refused(self, command, status, body):
        """The command gets this answer to its first request. It must fail, and send no other."""
        requests = []

        class Broker(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                requests.append(self.command)
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body.encode())

            do_POST = do_PUT = do_GET

            def log_message(self, *arguments):
                pass

        with self.subTest(command, status=status), http.server.HTTPServer(("127.0.0.1", 0), Broker) as server:
            threading.Thread(target=server.serve_forever, args=(0.01,)).start()
            try:
                done = subprocess.run(
                    [program(), "admin", "--admin-url", f"http://127.0.0.1:{server.server_port}", *command.split()],
                    stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=START_TIMEOUT_S)
            finally:
                server.shutdown()
            self.assertEqual((done.returncode, done.stdout, requests), (1, "", ["GET"]), done.stderr)
            self.assertIn("the broker's answer is no JSON", done.stderr)

    def test_a_name_with_nul_is_not_cut_into_another_name(self):
        name = "admin\0x"
        for command, answer in (("tenants update t -c c", {"adminRoles": [name]}),
                                ("mqtt list-sessions t/n", {"sessions": [{"clientId": name}]}),
                                ("namespaces scan-offloaded-ledgers t/n --all", {"objects": [{"name": name}]})):
            self.assert_refused(command, 200, json.dumps(answer))

    def test_an_empty_answer_is_not_an_empty_list(self):
        for command in ("tenants update t -c c", "mqtt list-sessions t/n", "namespaces scan-offloaded-ledgers t/n",
                        "topics offload t/n/x -s 1M", "amqp list-queues t/n", "kafka list-groups"):
            for status in (200, 204):
                self.assert_refused(command, status, "")


if __name__ == "__main__":
    unittest.main()
