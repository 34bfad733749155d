"""Publishes through the WebSocket API with default options, then reads the topic back.

The frames are made in advance and masked as a browser masks them. Several bursts are in flight, so that the server does
not wait for this client. The time that a JVM spends in compiling code does not count as its CPU time.
"""

import base64
import functools
import itertools
import json
import random
import socket
import statistics
import time
from collections import deque
from typing import BinaryIO
from urllib.parse import urlsplit

from tests.bench.pulsar_costs import compiler_s, threads_of
from tests.bench.pulsar_publish import read_back
from tests.bench.pulsar_servers import Server

WEBSOCKET = {"1 KiB, WebSocket, flat out": 1024, "100 B, WebSocket, flat out": 100}
BURST, BURSTS, BURSTS_IN_FLIGHT = 100, 200, 5  # a payload repeats too late for a ledger file's compression
LAST_TEXT_FRAME, MASKED, LENGTH_FOLLOWS = 0x81, 0x80, 126
PATIENCE_S = 60


def frame(chance: random.Random, size: int, number: int) -> bytes:
    text = json.dumps({"payload": base64.b64encode(chance.randbytes(size)).decode(), "context": str(number)}).encode()
    key = chance.randbytes(4)
    masked = int.from_bytes(text) ^ int.from_bytes((key * len(text))[:len(text)])
    return bytes((LAST_TEXT_FRAME, MASKED | LENGTH_FOLLOWS)) + len(text).to_bytes(2) + key + masked.to_bytes(len(text))


@functools.cache
def bursts(size: int) -> list[bytes]:
    chance = random.Random(1)
    return [b"".join(frame(chance, size, number) for number in range(BURST)) for _ in range(BURSTS)]


def shake_hands(peer: socket.socket, answers: BinaryIO, topic: str) -> None:
    peer.sendall(f"GET /ws/v2/producer/persistent/public/default/{topic} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                 "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                 "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n".encode())
    if b" 101 " not in (status := answers.readline()):
        raise RuntimeError(f"void: {topic}: the handshake was answered with {status!r}")
    while answers.readline().strip():
        pass


def check_answers(answers: BinaryIO, topic: str) -> None:
    for number in range(BURST):
        kind, size = answers.read(2)
        text = answers.read(int.from_bytes(answers.read(2)) if size == LENGTH_FOLLOWS else size)
        answer = json.loads(text) if kind == LAST_TEXT_FRAME else {}
        if answer.get("result") != "ok" or answer["context"] != str(number):
            raise RuntimeError(f"void: {topic}: message {number} of a burst was answered with {text!r}")


def send_bursts(peer: socket.socket, answers: BinaryIO, topic: str, frames: list[bytes], seconds: int) -> list[float]:
    """Returns how many seconds each burst waited for its last answer."""
    sent_at, waits, source, until = deque(), [], itertools.cycle(frames), time.monotonic() + seconds
    while True:
        while len(sent_at) < BURSTS_IN_FLIGHT and (now := time.monotonic()) < until:
            sent_at.append(now)
            peer.sendall(next(source))
        if not sent_at:
            return waits
        check_answers(answers, topic)
        waits.append(time.monotonic() - sent_at.popleft())


def publish_websocket(server: Server, topic: str, seconds: int, size: int) -> dict[str, float]:
    frames = bursts(size)
    with socket.create_connection(("127.0.0.1", urlsplit(server.admin).port), PATIENCE_S) as peer, \
            peer.makefile("rb") as answers:
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        shake_hands(peer, answers, topic)
        threads, before, begun = threads_of([server.process]), server.cpu_s(), time.monotonic()
        waits = send_bursts(peer, answers, topic, frames, seconds)
        elapsed, used = time.monotonic() - begun, server.cpu_s() - before
        compilers = compiler_s(threads_of([server.process]) - threads)
    count = BURST * len(waits)
    read = read_back(server, topic, {"messages": count})
    return {"rate": count / elapsed, "cpu": 1e6 * (used - compilers) / count, "compilers": 1e6 * compilers / count,
            "p99": 1e3 * statistics.quantiles(waits, n=100, method="inclusive")[-1],
            "read": read["messagesPerSecond"], "read_cpu": read["cpu"]}
