"""Our client and BookKeeper's Java client use the same ledgers. What one client writes, the other reads, follows,
fences and recovers, with every digest and both versions of the wire protocol."""

import contextlib
import subprocess
import tempfile
import unittest
from pathlib import Path

from tests.interop.support.bookies import Cluster, client_jars
from tests.interop.support.servers import JAVA_SHORT, program

SOURCE = Path(__file__).resolve().parents[2] / "java_bookkeeper/Shared.java"
DIGESTS = ("CRC32", "MAC", "CRC32C", "DUMMY")
SHAPES = ("3 3 2", "3 2 2")
ENTRIES = 1500


class Client:
    def __init__(self, *command):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.DEVNULL, text=True)

    def ask(self, line):
        self.begin(line)
        return self.answer()

    def begin(self, line):
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()

    def answer(self):
        for answer in self.process.stdout:
            if answer.startswith("= "):
                return answer.removeprefix("= ").strip()
        return "it ended"

    def close(self):
        self.process.kill()
        self.process.wait()
        with contextlib.suppress(BrokenPipeError):  # the process has not read the last line
            self.process.stdin.close()
        self.process.stdout.close()


class SharedLedgersTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory(prefix="shared-")
        cls.addClassCleanup(folder.cleanup)
        subprocess.run(["javac", "-nowarn", "-cp", client_jars(), "-d", folder.name,
                        str(SOURCE)], check=True, stderr=subprocess.DEVNULL)
        cls.cluster = Cluster(3)
        cls.addClassCleanup(cls.cluster.close)
        tool = Path(program()).resolve().parent / "tests/clients/ledger_client"
        cls.ours = Client(str(tool), f"127.0.0.1:{cls.cluster.meta.port}")
        cls.addClassCleanup(cls.ours.close)
        cls.java = {}
        for version in ("v2", "v3"):
            cls.java[version] = Client("java", *JAVA_SHORT, "-cp",
                                       f"{folder.name}:{client_jars()}", "Shared",
                                       cls.cluster.uri, version)
            cls.addClassCleanup(cls.java[version].close)

    def check(self, writer, reader, digest, shape, fenced):
        ledger = writer.ask(f"write {digest} {shape} {ENTRIES}")
        self.assertTrue(ledger.isdigit(), ledger)
        followed = int(reader.ask(f"follow {ledger}"))
        self.assertLessEqual(followed, ENTRIES)
        self.assertEqual(writer.ask("more 10"), "ok")
        self.assertEqual(reader.ask(f"recover {ledger}"), str(ENTRIES + 10))
        self.assertEqual(writer.ask("more 1"), fenced)
        ledger = writer.ask(f"write {digest} {shape} 20")
        self.assertEqual(writer.ask("close"), "ok")
        self.assertEqual(reader.ask(f"recover {ledger}"), "20")
        self.assertEqual(writer.ask(f"follow {ledger}"), "20")
        self.assertEqual(reader.ask(f"recover {writer.ask(f'write {digest} {shape} 0')}"), "0")

    def each(self, check):
        for index, digest in enumerate(DIGESTS):
            for version, client in self.java.items():
                with self.subTest(digest=digest, version=version):
                    check(client, digest, SHAPES[index % 2])

    def test_the_java_client_reads_and_recovers_our_ledgers(self):
        self.each(lambda client, digest, shape:
                  self.check(self.ours, client, digest, shape, "RT_ELOCKED"))

    def test_our_client_reads_and_recovers_ledgers_of_the_java_client(self):
        self.each(lambda client, digest, shape:
                  self.check(client, self.ours, digest, shape, "Ledger has been fenced off. Some other "
                             "client must have opened it to read"))


if __name__ == "__main__":
    unittest.main()
