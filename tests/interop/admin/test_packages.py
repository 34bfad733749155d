"""Package management over plain HTTP, and its folder as Apache's brokers write and read it."""

import hashlib
import json
import signal
import socket
import tempfile
import unittest
from pathlib import Path

from tests.interop.listeners.test_pulsar_python import Standalone
from tests.interop.support.packages import BOUNDARY, FORM, ask, bearer, form, package_keys
from tests.interop.support.servers import wait_until
from tests.interop.support.teams import TIMEOUT_S, Teams

ROUTES = "/admin/v3/packages"
# The files `empty`, `linked_map` and `hash_map` are results of PackageMetadataUtil.toBytes in Pulsar 4.0.4.
STORED = Path(__file__).resolve().parents[2] / "fuzz/corpus/packages"
METADATA = {"description": "d\u00e9\U0001f600", "contact": "me", "createTime": 5, "modificationTime": 7,
            "properties": {"k": "me", "n": None}}
# It has several batches, and what looks like the start of a boundary.
ARCHIVE = (hashlib.shake_128(b"archive").digest(100_003) + f"\r\n--{BOUNDARY[:-1]}\r\n".encode()) * 60
SMALL = form(file=b"archive", metadata={})


class PackageCase(unittest.TestCase):
    server: Standalone

    @classmethod
    def start(cls, kind, *config):
        cls.outer = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="packages-")))
        cls.root = cls.outer / "packages"
        cls.server = kind((*package_keys(cls.root), *config))
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.server.start()
        cls.addClassCleanup(cls.server.end, signal.SIGTERM)

    @classmethod
    def create(cls, tenant, *spaces):
        for path, body in ((f"tenants/{tenant}", b'{"allowedClusters": ["standalone"]}'),
                           *((f"namespaces/{tenant}/{space}", None) for space in spaces)):
            status, text = ask(cls.server.http_port, "PUT", f"/admin/v2/{path}", body,
                               {"Content-Type": "application/json"})
            assert status == 204, text

    def ask(self, method, path, body=None, headers=None):
        return ask(self.server.http_port, method, f"{ROUTES}/{path}", body, headers)

    def upload(self, path, body=SMALL, headers=None):
        return self.ask("POST", path, body, FORM | (headers or {}))[0]

    def admin(self, method, path, body=None):
        return ask(self.server.http_port, method, f"/admin/v2/{path}", body, {"Content-Type": "application/json"})[0]

    def get(self, path):
        status, text = self.ask("GET", path)
        self.assertEqual(status, 200, text)
        return json.loads(text)

    def scratch(self):
        return list(self.root.glob(".scratch/*"))

    def half_upload(self, path):
        """Returns the connection and the rest of the body, once the broker has written a part of the archive."""
        body, before = form(file=ARCHIVE, metadata={}), set(self.scratch())
        peer = self.enterContext(socket.create_connection(("127.0.0.1", self.server.http_port), TIMEOUT_S))
        peer.sendall(f"POST {ROUTES}/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n"
                     f"Content-Type: {FORM['Content-Type']}\r\n\r\n".encode() + body[:len(body) // 2])
        wait_until("a part is written", lambda: any(
            file.stat().st_size for folder in set(self.scratch()) - before for file in folder.iterdir()))
        return peer, body[len(body) // 2:]


class Packages(PackageCase):
    @classmethod
    def setUpClass(cls):
        cls.start(Standalone, "geminga.packageUploadMaxBytes=7M")
        cls.create("t", "n", "life", "apache", "java", "bad", "race")

    def test_a_package_is_stored_listed_changed_and_deleted(self):
        path = "function/t/life/f/1.0"
        self.assertEqual(self.upload(path, form(file=ARCHIVE, metadata=METADATA)), 204)
        self.assertEqual(self.upload("function/t/life/f/2", iter([form(metadata={}, other="x", file=b"")])), 204)
        self.assertEqual(self.upload(path), 409)
        self.assertEqual(self.ask("GET", path), (200, ARCHIVE))
        self.assertEqual(self.ask("HEAD", path), (200, b""))
        self.assertEqual(self.ask("GET", "function/t/life/f/2"), (200, b""))
        self.assertEqual((self.root / path / "data").read_bytes(), ARCHIVE)
        self.assertEqual([self.get(f"{kind}/t/life") for kind in ("FUNCTION", "sink")], [["f"], []])
        self.assertEqual(self.get("function/t/life/f"), ["1.0", "2"])
        stored = self.get(f"{path}/metadata")
        self.assertGreater(stored["createTime"], 10 ** 12)
        self.assertEqual(stored | {"createTime": 5}, METADATA)
        self.assertEqual(self.ask("PUT", f"{path}/metadata", b'{"contact": "you", "unknown": 1}')[0], 204)
        self.assertEqual(self.get(f"{path}/metadata") | {"modificationTime": 1},
                         {"contact": "you", "createTime": 0, "modificationTime": 1})
        for version in (path, "function/t/life/f/2"):
            self.assertEqual(self.ask("DELETE", version)[0], 204)
        for method, rest in (("GET", ""), ("DELETE", ""), ("GET", "/metadata"), ("PUT", "/metadata")):
            self.assertEqual(self.ask(method, path + rest, b"{}" if method == "PUT" else None)[0], 404, method + rest)
        self.assertEqual((self.get("function/t/life"), self.get("function/t/life/f"), self.scratch()), ([], [], []))

    def test_a_folder_of_apaches_brokers_is_served(self):
        expected = {"empty": {"createTime": 0, "modificationTime": 0}, "linked_map": METADATA, "hash_map": METADATA,
                    "json": {"description": "d", "createTime": 5, "modificationTime": 0,
                             "properties": {"k": "v", "n": None}}}
        for version, metadata in expected.items():
            folder = self.root / "sink/t/apache/s" / version
            folder.mkdir(parents=True)
            (folder / "meta").write_bytes((STORED / version).read_bytes())
            (folder / "data").write_bytes(b"nar")
            self.assertEqual(self.get(f"sink/t/apache/s/{version}/metadata"), metadata)
            self.assertEqual(self.ask("GET", f"sink/t/apache/s/{version}"), (200, b"nar"))
        (self.root / "sink/t/apache/s/deleted").mkdir()
        self.assertEqual(self.get("sink/t/apache/s"), sorted(expected))
        self.assertEqual(self.upload("sink/t/apache/s/deleted"), 204)
        (self.root / "sink/t/apache/s/empty/meta").write_bytes((STORED / "empty").read_bytes()[:-1])
        self.assertEqual(self.ask("GET", "sink/t/apache/s/empty/metadata")[0], 500)

    def test_metadata_is_stored_as_java_writes_it(self):
        self.assertEqual(self.upload("source/t/java/s/1", form(file=b"", metadata=METADATA)), 204)
        created = self.get("source/t/java/s/1/metadata")["createTime"]
        # Java has written the second "me" as a reference to the first.
        expected = (STORED / "linked_map").read_bytes().replace(b"\x71\x00\x7e\x00\x04", b"\x74\x00\x02me")
        self.assertEqual((self.root / "source/t/java/s/1/meta").read_bytes(),
                         expected.replace((5).to_bytes(8), created.to_bytes(8)))

    def test_names_cannot_leave_the_folder(self):
        for path in ("function/../../f/1", "function/t/n/%2e%2e/%2e%2e", "function/t/n/..%2f..%2f..%2f..%2fx/1",
                     "function/t/n/f/.", "function/t/n/a@b/1", "function/t/n/a%0ab/1", "function/t/n/%ff/1",
                     f"function/t/n/{'x' * 256}/1", ".scratch/t/n/f/1", "jar/t/n/f/1"):
            self.assertEqual(self.upload(path), 412, path)
            for method in ("GET", "DELETE"):
                self.assertEqual(self.ask(method, path)[0], 412, f"{method} {path}")
        self.assertEqual(list(self.outer.iterdir()), [self.root])

    def test_a_bad_upload_is_refused_and_leaves_nothing(self):
        large = form(file=ARCHIVE * 2, metadata={})
        for status, body in ((400, SMALL[:-8]), (400, form(file=b"x")), (400, form(metadata={})), (400, b""),
                             (400, form(file=ARCHIVE, metadata={"contact": 5})), (400, form(file=b"", metadata="{")),
                             (400, form(file=b"", metadata={"contact": "x" * 40000})),
                             (400, form(file=b"x")[:-len(BOUNDARY) - 6] + SMALL),
                             (400, SMALL.replace(b"Content-Type: application/octet-stream",
                                                 b"Content-Transfer-Encoding: base64")),
                             (413, large), (413, iter([large]))):
            self.assertEqual(self.upload("function/t/bad/f/1", body), status,
                             body[:200] if isinstance(body, bytes) else "")
        self.assertEqual(self.upload("function/t/bad/f/1", SMALL, {"Content-Type": "application/json"}), 415)
        self.assertEqual(self.scratch(), [])
        self.half_upload("function/t/bad/f/1")[0].close()
        wait_until("the upload is removed", lambda: not self.scratch())
        self.assertFalse((self.root / "function/t/bad").exists())

    def test_of_two_uploads_of_a_version_the_first_to_end_is_kept(self):
        peer, rest = self.half_upload("function/t/race/f/1")
        self.assertEqual(self.get("function/t/race"), [])
        self.assertEqual(self.upload("function/t/race/f/1"), 204)
        peer.sendall(rest)
        self.assertEqual(peer.recv(12), b"HTTP/1.1 409")
        self.assertEqual(self.ask("GET", "function/t/race/f/1"), (200, b"archive"))

    def test_an_upload_needs_its_namespace(self):
        for space in "t/missing", "missing/n":
            self.assertEqual(self.upload(f"function/{space}/f/1"), 404)
            self.assertFalse((self.root / "function" / space).exists())

    def test_a_package_that_is_older_than_its_namespace_is_kept(self):
        self.assertEqual(self.upload("sink/t/n/early/1"), 204)
        (self.root / "sink/t/n").rename(self.root / "sink/t/later")
        self.assertEqual(self.admin("PUT", "namespaces/t/later"), 204)
        self.assertEqual(self.ask("GET", "sink/t/later/early/1"), (200, b"archive"))

    def test_packages_are_deleted_with_their_namespace(self):
        self.create("gone", "n", "n2")
        self.create("gone2", "n")
        for path in "function/gone/n", "sink/gone/n", "source/gone/n", "sink/gone/n2", "sink/gone2/n":
            self.assertEqual(self.upload(f"{path}/p/1"), 204)
        peer, rest = self.half_upload("function/gone/n/late/1")
        self.assertEqual([self.admin(method, "namespaces/gone/n") for method in ("DELETE", "PUT")], [204, 204])
        self.assertEqual(self.upload("function/gone/n/late/1"), 204)
        peer.sendall(rest)
        self.assertIn(b" 404 ", peer.recv(100))  # not 409: it has not tried to commit
        self.assertEqual([path.name for path in self.root.glob("function/gone/n/late/*")], ["1"])
        self.assertEqual(self.ask("DELETE", "function/gone/n/late/1")[0], 204)
        self.assertEqual([self.get(f"{kind}/gone/n") for kind in ("function", "sink", "source")], [[], [], []])
        self.assertEqual(self.get("sink/gone/n2"), ["p"])
        away = self.root.rename(self.outer / "away")
        status = self.admin("DELETE", "namespaces/gone/n")
        away.rename(self.root)
        self.assertEqual(status, 503)
        for path in "namespaces/gone/n", "namespaces/gone/n2", "tenants/gone":
            self.assertEqual(self.admin("DELETE", path), 204)
        self.assertEqual((list(self.root.glob("*/gone/*")), self.scratch(), self.get("sink/gone2/n")), ([], [], ["p"]))

    def test_a_missing_folder_is_an_error_and_not_an_empty_store(self):
        self.root.rename(self.outer / "away")
        self.addCleanup((self.outer / "away").rename, self.root)
        for method, path in (("GET", "function/t/n"), ("GET", "function/t/n/f/1"), ("DELETE", "function/t/n/f/1")):
            self.assertEqual(self.ask(method, path)[0], 500, path)
        self.assertEqual(self.upload("function/t/n/f/1"), 500)


class FixedPort(Standalone):
    """A broker knows its own unfinished uploads by its id, which has the HTTP port."""

    def command(self):
        return [*super().command()[:-1], str(self.http_port)]


class Restarts(PackageCase):
    def test_a_stop_or_kill_during_transfers_keeps_only_whole_packages(self):
        self.start(FixedPort)
        self.create("t", "n")
        self.assertEqual(self.upload("function/t/n/whole/1", form(file=ARCHIVE * 4, metadata={})), 204)
        for number, status in ((signal.SIGTERM, 0), (signal.SIGKILL, -signal.SIGKILL)):
            self.half_upload("function/t/n/half/1")
            reader = self.enterContext(socket.create_connection(("127.0.0.1", self.server.http_port), TIMEOUT_S))
            reader.sendall(f"GET {ROUTES}/function/t/n/whole/1 HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            self.assertEqual(reader.recv(12), b"HTTP/1.1 200")
            self.assertEqual(self.server.end(number), status)
            self.assertEqual(len(self.scratch()), int(number == signal.SIGKILL))
            self.server.start()
            self.assertEqual((self.scratch(), self.get("function/t/n")), ([], ["whole"]))
        self.assertEqual(self.ask("GET", "function/t/n/whole/1"), (200, ARCHIVE * 4))


class Permissions(PackageCase):
    def test_the_permission_packages_holds_in_its_namespace(self):
        self.start(Teams)
        self.server.found_tenants()
        self.server.call("POST", "/admin/v2/namespaces/red/space/permissions/builder", ["packages"])
        for role, status in (("builder", 204), ("red-admin", 204), ("root", 204), ("red-produce", 401),
                             ("blue-admin", 401)):
            self.assertEqual(self.upload(f"function/red/space/f/{role}", SMALL, bearer(role)), status, role)
        self.assertEqual(self.upload("function/red/space/f/anybody"), 401)
        self.assertEqual(self.upload("function/blue/space/f/1", SMALL, bearer("builder")), 401)
        self.assertEqual(self.ask("GET", "function/red/space/f/root", None, bearer("builder")), (200, b"archive"))
        self.assertEqual(sorted(folder.name for folder in self.root.glob("function/*/*/*/*")),
                         ["builder", "red-admin", "root"])
