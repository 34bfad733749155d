"""Each kind of file of a metadata server against each kind of damage, after a kill and after a clean stop.

A seeded sample of the table runs. GEMINGA_DAMAGE=all runs all of it, and GEMINGA_SEED chooses other positions.
"""

import contextlib
import itertools
import os
import random
import shutil
import unittest

from tests.interop.support import damage, jute
from tests.interop.support.meta_moves import OPEN
from tests.interop.support.servers import Ensemble, wait_until

SEED = int(os.environ.get("GEMINGA_SEED", "1"))
SAMPLE = 6
RECORDS = 30
OPTIONS = {"snapCount": 20, "geminga.electionMs": 300}
ELECTION_S = 1.2  # gives the damaged server and the one that is behind the chance to elect a leader

FILES = {
    "log": "log/*.log",
    "hard state": "log/hard_state",
    "claim": "CLAIM",
    "identity": "IDENTITY",
    "snapshot manifest": "snapshots/0*/MANIFEST",
    "snapshot table": "snapshots/0*/*.sst",
    "store table": "store/*.sst",
    "store log": "store/*.log",
    "store manifest": "store/MANIFEST-*",
    "store current": "store/CURRENT",
}
OLDER_VERSIONS = ["log", "log/hard_state", "CLAIM", "snapshots", "store"]
STOPS = ["kill", "stop"]
TABLE = [*itertools.product(FILES, damage.KINDS, STOPS), *itertools.product(OLDER_VERSIONS, ["older"], STOPS),
         *itertools.product(["log", "snapshots", "store"], ["gone"], STOPS)]


def cases(rng, always):
    return TABLE if os.environ.get("GEMINGA_DAMAGE") == "all" else always + rng.sample(TABLE, SAMPLE - len(always))


def holds_data(path):
    with path.open("rb") as file:
        return any(file.read(damage.BLOCK))


def harm(server, what, kind, rng):
    data = server.folder / "data"
    if kind in ("older", "gone"):
        older = server.folder / "older" / what
        if older.is_file():
            shutil.copy(older, data / what)
            return kind
        shutil.rmtree(data / what)
        if kind == "older":
            shutil.copytree(older, data / what)
        return kind
    paths = sorted(path for path in data.glob(FILES[what]) if holds_data(path))
    if not paths:
        return "no such file has data"
    path = paths[-1] if rng.random() < 0.5 else rng.choice(paths)
    return f"{path.relative_to(data)}: {damage.KINDS[kind](path, rng)}"


def keep_older(server):
    """Copies the files of a stopped server."""
    shutil.rmtree(server.folder / "older", ignore_errors=True)
    shutil.copytree(server.folder / "data", server.folder / "older")


@contextlib.contextmanager
def session(server):
    def attempt():
        if server.mode():
            client = jute.Client(server.port, timeout=30000)
            if client.handshake != jute.Closed():
                return client
            client.close()
        return None

    with contextlib.closing(wait_until(f"a session on server {server.index}", attempt)) as client:
        yield client


def ask(server, requests):
    """Returns the replies. All requests are repeated if a change of the leader closes the connection."""
    def attempt():
        with contextlib.suppress(OSError), session(server) as client:
            replies = [client.call(*request) for request in requests]
            return jute.Closed() not in replies and replies
        return None

    return wait_until("replies to all requests", attempt)


class Damage(unittest.TestCase):
    def write(self, server, records, rng, count=RECORDS):
        new = {f"/r{len(records) + n}": rng.randbytes(rng.choice([50, 3000])) for n in range(count)}
        ask(server, [(jute.CREATE, path, data, OPEN, 0) for path, data in new.items()])
        records |= new

    def check(self, server, records, done):
        replies = ask(server, [(jute.GET_DATA, path, False) for path in records])
        lost = [path for path, reply in zip(records, replies, strict=True)
                if reply.err or reply.body[0] != records[path]]
        self.assertEqual(lost, [], f"{done}\n{server.log()}")

    def test_damaged_member_loses_nothing_and_is_repaired(self):
        """Only the damaged server and one other have the last records, and that other starts last."""
        rng, records = random.Random(SEED), {}
        with Ensemble("geminga", count=3, options=OPTIONS, force_sync=True) as cluster:
            self.write(cluster.servers[0], records, rng)
            for what, kind, stop in cases(rng, [("log", "zero-end", "kill"), ("store table", "flip", "stop")]):
                victim, behind, whole = rng.sample(cluster.servers, 3)
                if kind in ("older", "gone"):
                    cluster.stop(victim.index)
                    keep_older(victim)
                    victim.start()
                    cluster.wait_serving()
                cluster.kill(behind.index)
                self.write(victim, records, rng)
                getattr(cluster, stop)(victim.index)
                cluster.kill(whole.index)
                done = f"seed {SEED}, {what}, {stop}, {harm(victim, what, kind, rng)}"
                victim.start()
                behind.start()
                with contextlib.suppress(TimeoutError):
                    wait_until("a leader", behind.mode, ELECTION_S)
                whole.start()
                self.check(victim, records, done)
                self.check(behind, records, done)
                cluster.kill(whole.index)
                self.check(victim, records, done)
                whole.start()
                cluster.wait_serving()

    def test_two_emptied_members_get_the_data_of_the_third(self):
        """They found a cluster of their own while it is down only if an operator says so."""
        rng, records = random.Random(SEED), {}
        with Ensemble("geminga", count=3, options=OPTIONS | {"tickTime": 100, "initLimit": 5}) as cluster:
            whole, *emptied = cluster.servers
            self.write(whole, records, rng)
            for is_initialized in (True, False):
                for server in cluster.servers:
                    cluster.stop(server.index)
                for server in emptied:
                    for path in (server.folder / "data").iterdir():
                        if path.name != "myid":
                            shutil.rmtree(path) if path.is_dir() else path.unlink()
                    if is_initialized:
                        (server.folder / "data" / "initialize").touch()
                    server.start()
                if is_initialized:
                    wait_until("a new cluster", emptied[0].mode)
                else:
                    with self.assertRaises(TimeoutError):
                        wait_until("a leader", emptied[0].mode, 2 * ELECTION_S)
                whole.start()
                for server in cluster.servers:
                    self.check(server, records, f"initialized: {is_initialized}")

    def test_single_server_has_everything_or_says_what_to_do(self):
        rng = random.Random(SEED)
        for what, kind, stop in cases(rng, [("log", "cut", "kill"), ("store table", "flip", "stop")]):
            with Ensemble("geminga", options=OPTIONS, force_sync=True) as single:
                server, records = single.servers[0], {}
                self.write(server, records, rng, 200)  # so that the log no longer begins with the first entry
                single.stop(0)
                keep_older(server)
                server.start()
                self.write(server, records, rng)
                getattr(single, stop)(0)
                done = f"seed {SEED}, {what}, {stop}, {harm(server, what, kind, rng)}"
                server.start()
                try:
                    self.check(server, records, done)
                except RuntimeError:  # it has ended
                    self.assertIn("Restore a backup", server.log(), done)


if __name__ == "__main__":
    unittest.main()
