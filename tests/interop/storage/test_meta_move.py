"""`geminga meta import` and `export` on bad days. The tests write ZooKeeper's files themselves;
wide/storage/test_meta_move_apache.py has those of a real ZooKeeper."""

import gzip
import shutil
import socket
import struct
import tempfile
import unittest
import zlib
from pathlib import Path

from tests.interop.support import jute
from tests.interop.support.meta_moves import OPEN, Follower, call, connect, each, meta, summary, tree_of
from tests.interop.support.servers import Ensemble, wait_until

SESSION = 0x1000023A4FF0000
PASSWORD = bytes.fromhex("336e73e344efc02ac9c3cdbd2d3b710f")  # as Apache ZooKeeper gave it to that session
EPOCH_1, EPOCH_2 = 1 << 32, 2 << 32
LEDGER_7 = ["/ledgers", "/ledgers/00", "/ledgers/00/0000", "/ledgers/00/0000/L0003", "/ledgers/00/0000/L0007"]
LONG_LEDGER = ["/ledgers/000", "/ledgers/000/0000", "/ledgers/000/0000/0042", "/ledgers/000/0000/0042/9496",
               "/ledgers/000/0000/0042/9496/L7301"]  # 2^32 + 5


def node(path, data=b"", zxid=0, creates=0, owner=0, acl=-1):
    return jute.pack("sblllll", (path, data, acl, zxid, zxid, 0, 0)) + jute.pack("iiill", (0, creates, 0, owner, zxid))


def snapshot(*nodes):
    content = b"ZKSN" + jute.pack("ililii", (2, -1, 1, SESSION, 60000, 0)) + b"".join((node(""), *nodes))
    content += jute.pack("s", ["/"])
    return content + jute.pack("ls", (zlib.adler32(content), "/"))


def record(zxid, kind=jute.CREATE, change=None, digest=b""):
    """By default it creates a node that has the zxid as its name."""
    change = change or jute.pack("sbAzi", (f"/{zxid:x}", b"data", OPEN, False, -1))
    body = jute.pack("lilli", (SESSION, 1, zxid, 1000, kind)) + change + digest
    return jute.pack("lb", (zlib.adler32(body), body)) + b"B"


def log(*records):
    return b"ZKLG" + struct.pack(">iq", 2, 0) + b"".join(records) + bytes(4096)


def creates(first, last):
    return log(*map(record, range(first, last + 1)))


def flipped(content, at):
    return content[:at] + bytes([content[at] ^ 0x10]) + content[at + 1:]


def contents(folder):
    return {path: path.is_file() and path.read_bytes() for path in folder.rglob("*")}


class Case(unittest.TestCase):
    def setUp(self):
        self.ensemble = Ensemble("geminga", start=False)
        self.addCleanup(self.ensemble.close)
        self.config, self.data = (self.ensemble.servers[0].folder / name for name in ("zoo.cfg", "data"))

    def write(self, files, folder=None):
        """Replaces the files of a ZooKeeper server, by default those in the dataDir of the new server."""
        folder = folder or self.data
        shutil.rmtree(folder / "version-2", ignore_errors=True)
        (folder / "version-2").mkdir(parents=True)
        for name, content in files.items():
            (folder / "version-2" / name).write_bytes(content)
        return folder

    def member(self, number, epoch, files):
        folder = self.write(files | {"currentEpoch": b"%d" % epoch}, self.ensemble.folder / f"zk{number}")
        (folder / "myid").write_text(f"{number}\n")
        return ["--from", folder]

    def run_import(self, *words):
        return meta("import", "--config", self.config, *words)

    def imported(self, *words):
        """The last zxid, and the number of nodes besides the built-in ones."""
        fields = summary(self.run_import(*words))
        return int(fields["zxid"], 16), int(fields["nodes"]) - 4

    def assert_refused(self, run, text, status=1):
        self.assertIn(text, run.stderr)
        self.assertEqual(run.returncode, status, run.stderr)

    def assert_no_start(self, text):
        self.assert_refused(meta("--config", self.config), text)

    def client(self, former=None):
        client = connect(self.ensemble.port, former)
        self.addCleanup(client.close)
        return client


class FilesTest(Case):
    def test_what_a_kill_leaves_is_no_damage(self):
        whole = creates(1, 3).rstrip(b"\0")
        cases = {
            "torn record": {"log.1": whole + record(4)[:-9] + bytes(99)},
            "file ends in a record": {"log.1": whole + record(4)[:5]},
            "empty last log": {"log.1": whole, "log.4": b""},
            "torn record before a restart": {"log.1": creates(1, 2)[:-4096] + record(3)[:30], "log.3": creates(3, 3)},
            "incomplete snapshot": {"log.1": creates(1, 2), "snapshot.2": snapshot()[:50], "log.3": creates(3, 3)},
            "empty snapshot": {"log.1": whole, "snapshot.2.snappy": b"", "snapshot.3.gz": b""},
        }
        for name, files in cases.items():
            with self.subTest(name):
                self.write({"snapshot.0": snapshot()} | files)
                self.assertEqual(self.imported(), (3, 3))

    def test_damage_is_named_nothing_starts_and_the_import_works_with_whole_files(self):
        whole, size = creates(1, 3), len(record(1))
        cases = [
            ("wrong checksum", {"log.1": flipped(whole, 16 + size + 50)}),
            ("wrong checksum", {"log.1": flipped(whole, 16 + 2 * size + 50)}),
            ("valid ones follow", {"log.1": flipped(whole, 16 + size + 10)}),
            ("valid ones follow", {"log.1": whole[:16 + size] + bytes(size) + whole[16 + 2 * size:]}),
            ("not a transaction log", {"log.1": flipped(whole, 0)}),
            ("unknown type", {"log.1": log(record(1, 77))}),
            ("transaction 0x5 follows 0x3", {"log.1": whole, "log.5": creates(5, 6)}),
            ("transaction 0x2 follows 0x0", {"log.2": creates(2, 3)}),
            ("has no transaction log", {}),
            ("the logs lack", {"log.1": whole, "snapshot.9": snapshot()[:50]}),
            ("the logs lack", {"log.1": whole, "snapshot.9": b"", "log.100000001": creates(EPOCH_1 + 1, EPOCH_1 + 2)}),
            ("has changes up to 0x9", {"log.1": whole, "snapshot.1": snapshot(node("/9", zxid=9))}),
            ("no snapshot is whole", {"log.1": whole, "snapshot.0": flipped(snapshot(node("/a")), 60)}),
            ("no snapshot is whole", {"log.1": whole, "snapshot.0": snapshot(node("/no/parent"))}),
            ("the ACL of /a", {"log.1": whole, "snapshot.0": snapshot(node("/a", acl=5))}),
            ("has not the digest", {"log.1": log(record(1, digest=struct.pack(">iq", 2, 12345)))}),
        ]
        for text, files in cases:
            with self.subTest(text, files=list(files)):
                self.write({"snapshot.0": snapshot()} | files)
                self.assert_refused(self.run_import(), text)
                self.assert_no_start("is not finished")
                shutil.rmtree(self.data / "import")
        self.assertEqual(self.imported("--ignore-digest"), (1, 1))
        self.write({"log.1": whole})
        self.assert_refused(self.run_import(), "has no snapshot")
        self.write({"snapshot.0": snapshot(), "log.1": whole})
        self.assert_refused(self.run_import("--min-zxid", "0x4"), "before --min-zxid")
        self.assertEqual(self.imported("--min-zxid", "3"), (3, 3))

    def test_compressed_snapshot_is_read_and_a_damaged_one_is_not(self):
        packed = gzip.compress(snapshot(*(node(f"/{i}", bytes(3000)) for i in range(300))))
        for damaged in (packed[:len(packed) // 2], flipped(packed, 40), b"no gzip"):
            self.write({"snapshot.5.gz": damaged})
            self.assert_refused(self.run_import("--without-logs"), "no snapshot is whole")
        self.write({"snapshot.5.gz": packed})
        self.assertEqual(self.imported("--without-logs"), (5, 300))

    def test_logs_may_be_in_a_directory_of_their_own(self):
        self.write({"snapshot.0": snapshot()})
        logs = self.write({"log.1": creates(1, 3)}, self.ensemble.folder / "logs")
        self.assertEqual(self.imported("--from", f"{self.data},{logs}/version-2"), (3, 3))
        self.config.write_text(f"{self.config.read_text()}dataLogDir={logs}\n")
        self.assertEqual(self.imported(), (3, 3))

    def test_snapshot_with_later_changes_is_mended_by_the_log(self):
        def create(zxid, path, count):
            return record(zxid, change=jute.pack("sbAzi", (path, b"%d" % zxid, OPEN, False, count)))
        late = [node("/a", b"4", zxid=4, creates=1, acl=9), node("/a/b", b"5", zxid=5), node("/orphan", owner=99)]
        changes = [record(1, jute.SET_DATA, jute.pack("sbi", ("/a", b"old", 8))), create(2, "/gone/child", 1),
                   record(3, jute.DELETE, jute.pack("s", ["/a"])), create(4, "/a", 6), create(5, "/a/b", 1)]
        self.write({"snapshot.0": snapshot(*late), "log.1": log(*changes)})
        self.assertEqual(summary(self.run_import())["sessions"], "2")  # the orphan's session will expire
        self.ensemble.start()
        tree = tree_of(self.client())
        self.assertEqual([(tree[path][0], tree[path][1], tree[path][2].version) for path in ("/a", "/a/b")],
                         [(b"4", OPEN, 0), (b"5", OPEN, 0)])
        self.assertEqual(call(self.client(), jute.CREATE, "/n", b"", OPEN, 2), ("/n0000000006",))


class LedgersTest(Case):
    def check(self, paths, *nodes, instance=b"id"):
        tree = [*map(node, paths), *nodes, *([node("/ledgers/INSTANCEID", instance)] if instance else [])]
        self.write({"snapshot.0": snapshot(*tree), "log.1": creates(1, 1)})
        return self.run_import("--check")

    def test_counter_has_to_be_above_the_highest_ledger(self):
        self.assertIn("highest ledger: 7\n", self.check(LEDGER_7, node("/ledgers/idgen", creates=8)).stdout)
        self.assert_refused(self.check(LEDGER_7, node("/ledgers/idgen", creates=7)), "the id 7, but ledger 7 exists")
        self.assert_refused(self.check(LEDGER_7), "/ledgers/idgen gives the next ledger the id 0")
        self.assert_refused(self.run_import(), "the id 0")

    def test_counter_of_long_ids_has_to_be_above_the_highest_ledger(self):
        def counters(number, count):
            return node("/ledgers/idgen-long"), node(f"/ledgers/idgen-long/HOB-{number:010}", creates=count)
        paths = LEDGER_7 + LONG_LEDGER
        self.assertIn("highest ledger: 4294967301\n", self.check(paths, *counters(1, 6)).stdout)
        summary(self.check(paths, *counters(2, 0)))
        summary(self.check(LEDGER_7, node("/ledgers/idgen-long")))
        self.assert_refused(self.check(paths, *counters(1, 5)), "HOB-0000000001 gives")
        self.assert_refused(self.check(paths, node("/ledgers/idgen", creates=8)), "ledger 4294967301 exists")

    def test_ledgers_need_their_instance_id_below_any_root(self):
        self.assert_refused(self.check(LEDGER_7, node("/ledgers/idgen", creates=8), instance=None), "INSTANCEID")
        other = ["/ledgers", "/west", *(f"/west{path}" for path in LEDGER_7)]
        self.assert_refused(self.check(other), "/west/ledgers/INSTANCEID is missing")


class ChoiceTest(Case):
    def history(self, last, *later):
        files = {"snapshot.100000000": snapshot(), "log.100000001": creates(EPOCH_1 + 1, EPOCH_1 + last)}
        return files | ({"log.200000001": creates(*later)} if later else {})

    def test_most_advanced_server_of_a_majority_is_read(self):
        one, two = self.member(1, 1, self.history(3)), self.member(2, 1, self.history(5))
        self.assert_refused(self.run_import(*one, *two), "--servers")
        self.assertEqual(self.imported(*one, *two, "--servers", 3), (EPOCH_1 + 5, 5))
        self.assert_refused(self.run_import(*two, "--servers", 3), "1 of 3 servers")
        self.assert_refused(self.run_import(*two, *two, "--servers", 3), "the same server")
        # A later epoch wins over transactions that were never committed.
        three = self.member(3, 2, self.history(4))
        self.assertEqual(self.imported(*one, *two, *three, "--servers", 3), (EPOCH_1 + 4, 4))
        self.ensemble.start()
        self.assertEqual(self.client().call(jute.EXISTS, "/", False).zxid >> 32, 3)

    def test_size_of_the_ensemble_is_read_from_the_tree_and_observers_do_not_count(self):
        lines = b"server.1=a:1:2:participant\nserver.2=b:1:2:participant\nserver.3=c:1:2:participant\n" \
                b"server.4=d:1:2:observer\nversion=0"
        files = self.history(3) | {"snapshot.100000000": snapshot(node("/zookeeper"), node("/zookeeper/config", lines))}
        one, two, observer = (self.member(number, 1, files) for number in (1, 2, 4))
        self.assert_refused(self.run_import(*one, *observer), "1 of 3 servers")
        self.assertEqual(self.imported(*one, *two), (EPOCH_1 + 3, 3))

    def test_damaged_server_is_left_out_if_the_others_are_a_majority(self):
        gap = self.member(1, 1, self.history(2) | {"log.100000005": creates(EPOCH_1 + 5, EPOCH_1 + 6)})
        two, three = self.member(2, 1, self.history(5)), self.member(3, 1, self.history(4))
        self.assert_refused(self.run_import(*gap, *three, "--servers", 3), "1 of 3 servers")
        self.assertEqual(self.imported(*gap, *two, *three, "--servers", 3), (EPOCH_1 + 5, 5))

    def follower(self, *words):
        follower = Follower("--config", self.config, *words)
        self.addCleanup(follower.kill)
        return follower

    def test_finish_reads_only_what_the_follower_lacks(self):
        one, two = self.member(1, 1, self.history(50)), self.member(2, 1, self.history(53))
        follower = self.follower(*one)
        self.assert_no_start("is not finished")
        self.assert_refused(self.run_import(*one), "another import runs")
        run = self.run_import("--finish", *one, *two, "--servers", 3)
        self.assertIn("replayed by this command: 3\n", run.stdout)
        self.assertNotIn("loading a snapshot", run.stderr)
        self.assertEqual(follower.wait()[0], 0)
        self.assertEqual(summary(run), summary(self.run_import(*one, *two, "--servers", 3)))

    def test_finish_works_after_the_follower_was_killed(self):
        one = self.member(1, 1, self.history(50))
        self.follower(*one).kill()
        self.assertEqual(self.imported("--finish", *one, "--servers", 1), (EPOCH_1 + 50, 50))

    def test_transactions_that_the_follower_read_and_a_new_leader_dropped_are_not_imported(self):
        self.follower(*self.member(1, 1, self.history(5)))
        others = [self.member(number, 2, self.history(3, EPOCH_2 + 1, EPOCH_2 + 1)) for number in (2, 3)]
        self.assertEqual(self.imported("--finish", *others[0], *others[1], "--servers", 3), (EPOCH_2 + 1, 4))

    def test_snapshot_that_replaced_transactions_is_not_skipped(self):
        self.follower(*self.member(1, 1, self.history(2)))
        received = {"snapshot.100000009": snapshot(*(node(f"/{i}") for i in range(9)))}
        two = self.member(2, 2, self.history(2, EPOCH_2 + 1, EPOCH_2 + 1) | received)
        self.assertEqual(self.imported("--finish", *two, "--servers", 1), (EPOCH_2 + 1, 10))


class GuardsTest(Case):
    def setUp(self):
        super().setUp()
        self.write({"snapshot.0": snapshot(node("/owned", owner=SESSION)), "log.1": creates(1, 3)})

    def test_rehearsal_changes_nothing_and_tells_what_the_import_will(self):
        with tempfile.TemporaryDirectory() as scratch:
            before = contents(self.ensemble.folder)
            rehearsed = summary(self.run_import("--check", "--scratch", scratch))
            self.assertEqual((contents(self.ensemble.folder), contents(Path(scratch))), (before, {}))
        before = contents(self.data / "version-2")
        self.assertEqual(summary(self.run_import()), rehearsed)
        self.assertEqual(contents(self.data / "version-2"), before)

    def test_server_that_still_listens_stops_the_import(self):
        with socket.create_server(("127.0.0.1", self.ensemble.port)), socket.create_server(("127.0.0.1", 0)) as other:
            self.assert_refused(self.run_import(), f"still listens on 127.0.0.1:{self.ensemble.port}")
            address = f"127.0.0.1:{other.getsockname()[1]}"
            self.assert_refused(self.run_import("--zookeeper", address), f"still listens on {address}")
            summary(self.run_import("--zookeeper", "none"))

    def test_server_that_does_not_answer_stops_the_import(self):
        """With a full backlog, the port neither accepts nor refuses."""
        with socket.create_server(("127.0.0.1", 0), backlog=0) as silent:
            self.enterContext(socket.create_connection(silent.getsockname()))
            address = f"127.0.0.1:{silent.getsockname()[1]}"
            self.assert_refused(self.run_import("--zookeeper", address), f"whether ZooKeeper runs on {address}")

    def test_server_does_not_start_if_zookeeper_has_moved_on(self):
        for name, content in (("log.1", creates(1, 4)), ("log.5", creates(5, 5))):
            self.imported()
            (self.data / "version-2" / name).write_bytes(content)
            self.assert_no_start("ZooKeeper has moved on")
        self.assertEqual(self.imported(), (5, 6))
        self.ensemble.start()

    def test_server_founds_no_empty_tree_beside_the_files_of_zookeeper_unless_it_is_told_to(self):
        self.assert_no_start("run 'geminga meta import' first")
        (self.data / "initialize").touch()
        self.ensemble.start()
        self.ensemble.stop(0)
        self.assert_refused(self.run_import(), "has data of Geminga")
        self.assertFalse((self.data / "import").exists())

    def test_members_beside_the_files_of_zookeeper_wait_for_the_one_that_imports(self):
        with Ensemble("geminga", 3, {"initLimit": 1}, start=False) as three:
            for server in three.servers[1:]:
                shutil.copytree(self.data / "version-2", server.folder / "data/version-2")
                server.start()
            for server in three.running():
                wait_until("it waits", lambda s=server: "waits for the others" in s.log())
                self.assertIsNone(server.mode())
            summary(meta("import", "--config", three.servers[0].folder / "zoo.cfg", "--from", self.data))
            three.start_one(0)
            three.wait_serving()
            # A server closes its clients' connections when it installs a snapshot.
            wait_until("it has the tree", lambda: "snapshot was installed" in three.servers[2].log())
            client = jute.Client(three.servers[2].port, session=SESSION, password=PASSWORD)
            self.addCleanup(client.close)
            self.assertEqual(call(client, jute.EXISTS, "/owned", False)[0].owner, client.handshake.session)
            self.assertEqual(call(client, jute.GET_DATA, "/zookeeper/config", False)[0].count(b"server."), 3)

    def test_member_that_has_imported_before_restarts_after_it_has_joined_a_later_import(self):
        self.imported()
        (self.data / "version-2/log.1").write_bytes(creates(1, 4))
        with Ensemble("geminga", 3, start=False) as three:
            for server in three.servers[1:]:
                shutil.copytree(self.data / "version-2", server.folder / "data/version-2")
            shutil.copy(self.data / "IMPORTED", three.servers[2].folder / "data")
            summary(meta("import", "--config", three.servers[0].folder / "zoo.cfg", "--from", self.data))
            three.start()
            three.stop(2)
            three.start_one(2)
            three.wait_serving()

    def test_wrong_arguments_are_usage_errors(self):
        for text, words in (("did you mean '--follow'", ["--folow"]), ("only one of", ["--check", "--finish"]),
                            ("--from needs a value", ["--from"]), ("--servers is", ["--servers", "x"]),
                            ("--min-zxid is", ["--min-zxid", "-1"]), ("either --config", ["--data-dir", "x"])):
            self.assert_refused(self.run_import(*words), text, status=2)
        self.assert_refused(meta("export", "--from", self.data), "give --from and --to", status=2)
        self.assert_refused(meta("export", "--from", self.data, "--to", self.data / "version-2"), "without", status=2)
        self.assert_refused(self.run_import("--from", self.data / "none"), "none")


class ExportTest(Case):
    def test_export_needs_stopped_members_and_an_empty_target_and_bars_the_members(self):
        target = self.write({"snapshot.0": snapshot()}, self.ensemble.folder / "back")
        words = ["export", "--from", self.data, "--to", target]
        self.assert_refused(meta(*words), "has no IDENTITY")
        self.ensemble.start()
        call(self.client(), jute.CREATE, "/large", bytes(1 << 20), OPEN, 0)
        self.assert_refused(meta(*words), "a server still runs")
        self.ensemble.kill(0)
        self.assert_refused(meta(*words), "the target has data of ZooKeeper")
        shutil.rmtree(target)
        run = meta(*words)
        self.assertIn("1 sessions began without geminga.zooKeeperPasswords", run.stderr)
        self.assertIn("a znode has 1048576 bytes", run.stderr)
        self.assertEqual(summary(meta(*words)), summary(run))
        self.assertEqual([path.name for path in target.rglob("*")], ["version-2", "snapshot.100000000"])
        self.assert_no_start("was exported")
        (self.data / "EXPORTED").unlink()
        self.ensemble.start()

    def test_export_reads_the_most_advanced_member_of_a_majority(self):
        with Ensemble("geminga", 3, {"snapCount": 20, "geminga.zooKeeperPasswords": "true"}) as three:
            three.kill(0)
            three.leader()
            three.wait_serving()
            former = connect(three.servers[1].port)
            self.addCleanup(former.close)
            for i in range(100):
                call(former, jute.CREATE, f"/{i}", b"", [*OPEN, (1, "ip", f"10.0.0.{i % 7}")], i % 2)
            tree = tree_of(former)
            for index in (1, 2):
                three.kill(index)
            self.assert_refused(meta("export", *each("--from", three.servers[1:2]), "--to", self.data), "1 of 3")
            summary(meta("export", *each("--from", three.servers), "--to", self.data))
        self.imported("--without-logs", "--servers", 1)
        self.ensemble.start()
        self.assertEqual(tree_of(self.client(former)), tree)


if __name__ == "__main__":
    unittest.main()
