"""Every kind of a bookie's files against every kind of damage, after a kill and after a clean stop.

In a cluster nothing is lost, and after the repair the damaged bookie alone has everything. A standalone loses only what
`--salvage` names. By default a few cases run. GEMINGA_DAMAGE=all runs the whole table, and GEMINGA_DAMAGE=TEXT the
cases whose name contains the text. GEMINGA_SEED chooses other files and positions."""

import contextlib
import itertools
import json
import os
import random
import re
import shutil
import signal
import subprocess
import unittest
import urllib.request
from pathlib import Path

import pulsar

from tests.interop.listeners.test_pulsar_python import Standalone
from tests.interop.support import damage
from tests.interop.support.bookies import Cluster
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until

FILES = {
    "journal": "journal/current/*.journal",
    "ledgers": "ledgers/current/*.gel",
    "wal": "ledgers/index/*.log",
    "sst": "ledgers/index/*.sst",
    "manifest": "ledgers/index/MANIFEST-*",
    "current": "ledgers/index/CURRENT",
    "options": "ledgers/index/OPTIONS-*",
    "cookie": "*/current/VERSION",
    "watermark": "*/*.watermark",
}
ENDS = {"kill": signal.SIGKILL, "stop": signal.SIGTERM}
USUAL = ("cluster journal cut kill", "cluster wal flip stop", "cluster ledgers missing kill",
         "cluster ledgers flip stop", "standalone wal flip kill", "standalone journal zero-block kill",
         "standalone ledgers flip stop")
BOOKIE_KEYS = ("logSizeLimit=1M", "flushInterval=1h", "geminga.bookieShards=1", "geminga.reserve=0")
TOPICS = ("small", "large")  # through the journal, and written directly
SIZES = {"small": 1000, "large": 100_000}
LOST = re.compile(r"lost ledger=(\d+) first=(\d+)(?: last=(\d+))? topic=public/default/persistent/(\S+)")


def cases(kind):
    chosen = os.environ.get("GEMINGA_DAMAGE")
    for file, how, end in itertools.product(FILES, (*damage.KINDS, "older"), ENDS):
        name = f"{kind} {file} {how} {end}"
        if (chosen == "all" or chosen in name) if chosen else name in USUAL:
            yield name, file, how, ENDS[end], random.Random(f"{name} {os.environ.get('GEMINGA_SEED', 1)}")


@contextlib.contextmanager
def connected(server):
    client = pulsar.Client(server.url, logger=pulsar.FileLogger(pulsar.LoggerLevel.Error, os.devnull))
    try:
        yield client
    finally:
        client.close()


class Case:
    """The messages of one case, and the bookie's folder that gets damaged."""

    def __init__(self, server, folder, rng):
        self.server, self.folder, self.rng = server, folder, rng
        self.older = folder.with_name("older")
        self.sent = {}  # payload by topic, ledger and entry

    def produce(self):
        with connected(self.server) as client:
            for topic in TOPICS:
                client.subscribe(topic, "s").close()
                producer = client.create_producer(topic)
                for _ in range(12):
                    payload = self.rng.randbytes(SIZES[topic])
                    place = producer.send(payload)
                    self.sent[topic, place.ledger_id(), place.entry_id()] = payload

    def fill(self, restart):
        """The restart flushes the first third, and moves the index's log into table files."""
        self.produce()
        restart()
        self.produce()
        shutil.copytree(self.folder, self.older)
        self.produce()

    def harm(self, file, how):
        paths = [path for path in sorted(self.folder.glob(FILES[file])) if path.stat().st_size]
        if file == "journal":  # not the segment that is prepared in advance, if another has records
            paths = [path for path in paths if path.read_bytes()[damage.BLOCK:].strip(b"\0")] or paths
        if how != "older":
            path = self.rng.choice(paths)
            return f"{path.name}: {damage.KINDS[how](path, self.rng)}"
        pairs = [(path, self.older / path.relative_to(self.folder)) for path in paths]
        changed = [(path, old) for path, old in pairs if old.exists() and old.read_bytes() != path.read_bytes()]
        if not changed:
            return "no file of this kind has an older version"
        path, old = self.rng.choice(changed)
        shutil.copyfile(old, path)
        return f"{path.name}: older"

    def verify(self):
        return subprocess.run([program(), "bookie", "verify", f"--journalDirectories={self.folder}/journal",
                               f"--ledgerDirectories={self.folder}/ledgers"], capture_output=True, text=True)

    def missing(self, excused=()):
        """Reads each topic up to its last message that is not excused."""
        rest = {place: payload for place, payload in self.sent.items() if place not in excused}
        with connected(self.server) as client:
            for topic in TOPICS:
                reader = client.create_reader(topic, pulsar.MessageId.earliest)
                with contextlib.suppress(pulsar.Timeout):
                    while any(place[0] == topic for place in rest):
                        message = reader.read_next(30_000)
                        place = topic, message.message_id().ledger_id(), message.message_id().entry_id()
                        assert message.data() == self.sent[place]
                        rest.pop(place, None)
        return sorted(rest)


def is_whole(bookie, file):
    url = f"http://127.0.0.1:{bookie.facts['http']}/api/v1/bookie/gc_details"
    with urllib.request.urlopen(url, timeout=30) as answer:
        details = json.load(answer)[0]
    is_scrubbed = details["scrubbedBytes"] and not details["scrubbing"] and not details["damagedRanges"]
    return not details["inDoubt"] and (is_scrubbed or file != "ledgers")


def end(server):
    if server.process and server.process.poll() is None:
        server.end(signal.SIGKILL)
    server.folder.cleanup()


class DamageTest(unittest.TestCase):
    maxDiff = None

    def test_a_cluster_loses_nothing_and_repairs_the_bookie(self):
        for name, *case in cases("cluster"):
            with self.subTest(name), contextlib.ExitStack() as stack:
                cluster = stack.enter_context(Cluster(2, options=[f"--{key}" for key in BOOKIE_KEYS]))
                broker = Standalone()
                broker.cluster, broker.quorums = cluster, (2, 2, 2)
                stack.callback(end, broker)
                self.check_cluster(*cluster.bookies, broker, *case)

    def check_cluster(self, bookie, other, broker, file, how, number, rng):
        def restart():
            broker.end(signal.SIGTERM)
            bookie.end(signal.SIGTERM)
            bookie.start()
            broker.start()

        case = Case(broker, bookie.folder, rng)
        broker.start()
        case.fill(restart)
        broker.end(signal.SIGKILL)
        bookie.end(number)
        what = case.harm(file, how)
        bookie.start()
        broker.start()
        self.assertEqual(case.missing(), [], f"{what}\n{bookie.log()}")
        wait_until(f"the bookie is repaired ({what})", lambda: is_whole(bookie, file))
        other.end()
        self.assertEqual(case.missing(), [], f"without the other bookie; {what}\n{bookie.log()}")
        if file == "ledgers" and how in ("flip", "zero-block"):
            bookie.end(signal.SIGTERM)
            *damages, summary = case.verify().stdout.splitlines()
            self.assertIn(f" {len(damages)} damages", summary)
            self.assertEqual([line for line in damages if "unused bytes" not in line], [], f"after {what}")

    def test_a_standalone_loses_only_what_it_names(self):
        for name, *case in cases("standalone"):
            with self.subTest(name), contextlib.ExitStack() as stack:
                server = Standalone((*BOOKIE_KEYS, "autoSkipNonRecoverableData=true"))
                stack.callback(end, server)
                self.check_standalone(server, *case)

    def check_standalone(self, server, file, how, number, rng):
        def restart():
            server.end(signal.SIGTERM)
            server.start()

        case = Case(server, Path(server.folder.name) / "data/bookie", rng)
        server.start()
        case.fill(restart)
        server.end(number)
        what = case.harm(file, how)
        is_damaged = case.verify().returncode != 0
        try:
            server.start()
            needs_salvage = file == "ledgers" and is_damaged
        except RuntimeError as error:
            self.assertIn("--salvage", str(error), what)
            self.assertIn(file, ("journal", "ledgers"), f"{what}: {error}")
            self.assertTrue(is_damaged, f"verify has not found it; {what}")
            needs_salvage = True
        lost = ()
        if needs_salvage:
            server.end(signal.SIGTERM)
            lost = self.salvage(case)
            server.start()
        self.assertEqual(case.missing(lost), [], what)
        if how in ("flip", "zero-block"):
            self.assertLessEqual(len(lost), 12, f"{what}: intact messages were given up")

    def test_a_backlog_read_refuses_an_entry_that_was_damaged_before_its_extent_was_written(self):
        """The extent's checksum is right, so only the entry's digest shows the damage."""
        server = Standalone(BOOKIE_KEYS)
        self.addCleanup(end, server)
        payloads, harmed = [random.Random(seed).randbytes(15_000) for seed in range(64)], 50
        server.start()
        with connected(server) as client:
            client.subscribe("backlog", "s").close()
            producer = client.create_producer("backlog")
            ledger, = {producer.send(payload).ledger_id() for payload in payloads}
        server.end(signal.SIGTERM)
        path, = (path for path in Path(server.folder.name, "data/bookie").glob(FILES["ledgers"])
                 if payloads[harmed] in path.read_bytes())
        data = bytearray(path.read_bytes())
        position = data.index(payloads[harmed])
        data[position] ^= 1
        at = data.rindex(b"GmEx", 0, position)  # bookie/server/store/extent.h has the layout
        size = 56 + int.from_bytes(data[at + 52:at + 56])
        data[at + 4:at + 8] = damage.crc32c(data[at + 8:at + size]).to_bytes(4)
        path.write_bytes(data)
        server.start()
        with connected(server) as client:
            reader = client.create_reader("backlog", pulsar.MessageId.earliest)
            for payload in payloads[:harmed]:
                self.assertEqual(reader.read_next(30_000).data(), payload)
            wait_until("the damage is found", lambda: f"damaged entry read ledger={ledger} entry={harmed} "
                       in Path(server.folder.name, "log").read_text())
            self.assertRaises(pulsar.Timeout, reader.read_next, 500)

    def test_a_standalone_that_rebuilds_its_index_reports_what_it_cannot_know(self):
        server = Standalone(BOOKIE_KEYS)
        self.addCleanup(end, server)
        case = Case(server, Path(server.folder.name) / "data/bookie", random.Random(1))
        server.start()
        case.produce()
        server.end(signal.SIGKILL)
        shutil.rmtree(case.folder / "ledgers/index")
        server.start()
        self.assertEqual(case.missing(), [])
        server.end(signal.SIGTERM)
        reports = "".join(path.read_text() for path in case.folder.glob("*/DAMAGE"))
        self.assertIn("a loss of the latest entries cannot be ruled out", reports)

    def test_salvage_gives_no_ledger_id_twice_after_the_metadata_went_back(self):
        server = Standalone(BOOKIE_KEYS)
        self.addCleanup(end, server)
        data = Path(server.folder.name) / "data"
        case = Case(server, data / "bookie", random.Random(1))
        server.start()
        server.end(signal.SIGTERM)
        shutil.copytree(data / "meta", data / "older")
        server.start()
        case.produce()
        server.end(signal.SIGTERM)
        shutil.rmtree(data / "meta")
        (data / "older").rename(data / "meta")
        self.salvage(case)
        lost, case.sent = case.sent, {}
        server.start()
        case.produce()
        self.assertGreater(min(place[1] for place in case.sent), max(place[1] for place in lost))
        self.assertEqual(case.missing(), [])

    def salvage(self, case):
        """Returns the messages that the command names as lost."""
        output = subprocess.run([*case.server.command(), "--salvage"], capture_output=True, text=True,
                                timeout=2 * START_TIMEOUT_S)
        self.assertEqual(output.returncode, 0, output.stderr)
        return {(topic, ledger, entry) for topic, ledger, entry in case.sent
                for named, first, last, name in LOST.findall(output.stdout)
                if (name, int(named)) == (topic, ledger) and int(first) <= entry <= int(last or entry)}


if __name__ == "__main__":
    unittest.main()
