"""A standalone that listens for nng's programs, and clients of it with pynng."""

import re
import signal
import time
import urllib.parse
import urllib.request
from pathlib import Path

import pynng

from tests.interop.listeners.test_pulsar_python import Standalone

PATIENCE_MS = 90000


class Reply:
    """The first word, the options and the payload of a reply or a broadcast."""

    def __init__(self, data):
        line, _, self.payload = data.partition(b"\n")
        self.line = line.decode()
        self.kind, *self.words = self.line.split(" ")
        self.options = {urllib.parse.unquote(name): urllib.parse.unquote_to_bytes(value)
                        for name, _, value in (word.partition("=") for word in self.words)}
        self.id = self.options.get("id", b"").decode()
        self.code = self.words[0] if self.kind == "error" else None


class Requester:
    """A REQ socket. Each request gets the token, if there is one."""

    def __init__(self, url, token=None, **options):
        self.socket = pynng.Req0(recv_timeout=PATIENCE_MS, send_timeout=PATIENCE_MS, recv_max_size=0,
                                 reconnect_time_min=20, **options)
        self.socket.dial(url, block=False)
        self.suffix = f" token={token}" if token else ""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def ask(self, line, payload=b""):
        self.socket.send(f"{line}{self.suffix}\n".encode() + payload)
        return Reply(self.socket.recv())

    def must(self, line, payload=b""):
        reply = self.ask(line, payload)
        assert reply.kind != "error", f"{line}: {reply.line}"
        return reply

    def receive(self, topic, subscription="s", options=""):
        deadline = time.monotonic() + PATIENCE_MS / 1000
        while (reply := self.must(f"receive {topic} {subscription} {options}")).kind == "empty":
            assert time.monotonic() < deadline, f"no message of {topic}"
        return reply

    def consume(self, topic, subscription="s", options=""):
        reply = self.receive(topic, subscription, options)
        self.must(f"ack {topic} {subscription} {reply.id}")
        return reply


class NngStandalone(Standalone):
    """Listens on a socket file in its folder, and on `more_urls`."""

    def __init__(self, config=(), more_urls=()):
        super().__init__(config)
        self.path = f"{self.folder.name}/nng"
        self.ipc = f"ipc://{self.path}"
        self.nng_urls = ",".join((self.ipc, *more_urls))

    def command(self):
        return [*super().command(), "--nng-url", self.nng_urls]

    def whole_log(self):
        return Path(self.folder.name, "log").read_text(errors="replace")

    def listening(self, scheme, socket="REQ"):
        """The URL with the port that was chosen."""
        return re.findall(rf"listening for={socket} url=({re.escape(scheme)}://\S+)", self.whole_log())[-1]

    def metric(self, name, headers=None):
        request = urllib.request.Request(f"http://127.0.0.1:{self.http_port}/metrics", headers=headers or {})
        with urllib.request.urlopen(request, timeout=PATIENCE_MS / 1000) as answer:
            return float(re.search(rf"^{name}(?:{{.*}})? (\S+)", answer.read().decode(), re.MULTILINE)[1])

    def stop(self):
        status = self.end(signal.SIGTERM)
        log = self.whole_log()
        self.folder.cleanup()
        assert status == 0, f"standalone ended with {status}:\n{log[-4000:]}"
