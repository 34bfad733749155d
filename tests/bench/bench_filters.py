"""Measures how many messages a filter that passes 1 % examines in a CPU second of `geminga standalone`.

    ./bench filters [--messages N] [--rounds N]

Each message has about 90 bytes of JSON and four properties. A topic is filled and unloaded. Then a subscription with a
filter is made at its beginning, and `geminga perf consume` receives what passes. The CPU time is that of the whole
server, so it includes the bookie's reads and the acknowledgements. Slower layouts get fewer messages.
"""

import argparse
import ctypes
import json
import random
import socket
import statistics
import struct
import sys
import tempfile
import urllib.request
import zlib
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT))

from tests.bench.pulsar_publish import READ_S, perf  # noqa: E402
from tests.bench.pulsar_servers import Geminga  # noqa: E402
from tests.interop.support.pulsar_wire import CONNECT, fields, frame, message_frame, read_command  # noqa: E402

GOAL = 1_000_000
PERIOD = 100  # one of so many messages passes each filter
WINDOW = 1000  # entries without a receipt
CYCLE = 1000  # messages until they repeat; ledger files are compressed in smaller blocks
ARTICLES = ("keyboard", "monitor", "cable", "printer", "headset", "camera", "battery", "charger")
FILTERS = {"tags": {"queue.tags": "tag7 || tag1000"},
           "SQL": {"queue.filter": "country IN ('de', 'fr') AND amount > 50 AND customer LIKE 'c7-%'"},
           "JMS": {"jms.filtering": "true", "jms.selector": "TAGS = 'tag7' OR JMSPriority > 8"}}
NONE, LZ4, ZLIB, ZSTD = range(4)
# Name, messages in a batch, compression, and the share of --messages.
LAYOUTS = (("batches of 100", 100, NONE, 1), ("batches of 100, LZ4", 100, LZ4, 1),
           ("batches of 100, zstd", 100, ZSTD, 0.5), ("batches of 100, zlib", 100, ZLIB, 0.2),
           ("no batches", 0, NONE, 0.1))


def message_of(chance, number, field):
    """Returns the encoded properties and the payload of an order. Only the last condition of SQL rejects it."""
    kind, amount = number % PERIOD, chance.randrange(51, 5000)
    pairs = {"TAGS": f"tag{kind}", "country": chance.choice(("de", "fr")), "amount": str(amount),
             "customer": f"c{kind}-{chance.randrange(10 ** 6)}"}
    order = {"order": chance.randrange(10 ** 8, 10 ** 9), "article": chance.choice(ARTICLES),
             "quantity": chance.randrange(1, 10), "price": chance.randrange(100, 10 ** 4) / 100,
             "state": chance.choice(("new", "paid", "shipped"))}
    return (b"".join(fields(**{field: fields(f1=key.encode(), f2=value.encode())}) for key, value in pairs.items()),
            json.dumps(order).encode())


def compress(codec, plain):
    """Python has no LZ4 and no zstd, so the libraries that the server links are called."""
    if codec in (NONE, ZLIB):
        return zlib.compress(plain) if codec else plain
    out = ctypes.create_string_buffer(2 * len(plain))
    if codec == LZ4:
        size = ctypes.CDLL("liblz4.so.1").LZ4_compress_default(plain, out, len(plain), len(out))
    else:
        size = ctypes.CDLL("libzstd.so.1").ZSTD_compress(out, ctypes.c_size_t(len(out)), plain,
                                                         ctypes.c_size_t(len(plain)), 3)
    return out.raw[:size]


def cycle_frames(batch, codec):
    """Returns the frames of CYCLE messages."""
    chance = random.Random(1)
    messages = [message_of(chance, number, "f1" if batch else "f4") for number in range(CYCLE)]
    if not batch:
        return [message_frame(1, 0, payload, properties) for properties, payload in messages]
    members = []
    for number, (properties, payload) in enumerate(messages):
        metadata = properties + fields(f3=len(payload), f8=number)
        members.append(struct.pack(">I", len(metadata)) + metadata + payload)
    batches = [b"".join(members[first:first + batch]) for first in range(0, CYCLE, batch)]
    return [message_frame(1, 0, compress(codec, plain), fields(f8=codec, f9=len(plain), f11=batch))
            for plain in batches]


def fill(server, topic, frames, repeats):
    """Python's client would take longer to make the messages than the server needs to filter them."""
    with socket.create_connection(("127.0.0.1", server.ports["broker"]), READ_S) as peer:
        peer.sendall(CONNECT)
        read_command(peer, 3)
        peer.sendall(frame(5, f1=f"persistent://public/default/{topic}".encode(), f2=1, f3=1))
        read_command(peer, 17)
        step = WINDOW // len(frames)
        for done in range(0, repeats, step):
            count = min(step, repeats - done)
            peer.sendall(b"".join(frames) * count)
            for _ in range(count * len(frames)):
                read_command(peer, 7)


def ask(server, method, path, body=None):
    request = urllib.request.Request(f"{server.admin}/persistent/public/default/{path}", method=method,
                                     data=json.dumps(body).encode(), headers={"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=READ_S) as answer:
        return json.loads(answer.read() or "null")


def measure(server, topic, properties, periods):
    """Returns the examined messages per CPU second."""
    ask(server, "PUT", f"{topic}/unload", {})
    before = server.cpu_s()
    ask(server, "PUT", f"{topic}/subscription/s", {"ledgerId": -1, "entryId": -1, "properties": properties})
    read = perf(server, "consume", topic, "-ss", "s", "-m", periods, "-time", READ_S)
    used = server.cpu_s() - before
    sent = ask(server, "GET", f"{topic}/stats", {})["subscriptions"]["s"]["filterAcceptedMsgCount"]
    if not read["messages"] == sent == periods:
        raise RuntimeError(f"void: {topic}: {sent:,} messages were sent and {read['messages']:,} came, not {periods:,}")
    ask(server, "DELETE", f"{topic}/subscription/s?force=true", {})
    return periods * PERIOD / max(used, 0.01)


def main():
    parser = argparse.ArgumentParser(prog="./bench filters", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--messages", type=int, default=5_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    print(f"| examined messages per CPU second | {' | '.join(FILTERS)} |\n|{' --- |' * (len(FILTERS) + 1)}")
    rows = []
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        server = Geminga(Path(folder), {"bindAddress": "127.0.0.1"})
        try:
            for number, (name, batch, codec, share) in enumerate(LAYOUTS):
                topic, cycles = f"filtered-{number}", max(int(options.messages * share) // CYCLE, 1)
                ask(server, "PUT", f"{topic}/subscription/keeps", {})
                fill(server, topic, cycle_frames(batch, codec), cycles)
                rows.append([statistics.median(measure(server, topic, properties, cycles * CYCLE // PERIOD)
                                               for _ in range(options.rounds)) for properties in FILTERS.values()])
                print(f"| {name} | {' | '.join(f'{rate:,.0f}' for rate in rows[-1])} |", flush=True)
        finally:
            server.end()
    is_met = min(map(min, rows)) >= GOAL
    print(f"goal ({GOAL:,}): {'met' if is_met else 'NOT MET'}")
    return int(not is_met)


if __name__ == "__main__":
    sys.exit(main())
