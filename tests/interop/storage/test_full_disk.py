"""A standalone on a full disk starts, reads, deletes and becomes writable without an operator. Each disk is a tmpfs
in a mount namespace of the test."""

import contextlib
import os
import resource
import shutil
import signal
import subprocess
import unittest
from pathlib import Path

import pulsar

from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.own_network import UNSHARE, in_own_network
from tests.interop.support.servers import START_TIMEOUT_S, program, wait_until

MIB = 1 << 20
SILENT = pulsar.FileLogger(pulsar.LoggerLevel.Error, os.devnull)
LARGE = "persistent/public/default/large"


def in_own_mounts(test):
    return in_own_network(test, (*UNSHARE, "--mount"))


class FullDisk(unittest.TestCase):
    def start(self, *config, size=None):
        self.server = ListenerStandalone("standalone", ["gcWaitTime=300", "flushInterval=300", *config])
        self.data = Path(self.server.folder.name, "data")
        self.addCleanup(self.server.folder.cleanup)
        if size is not None:
            self.data.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "none", self.data], check=True)
            self.addCleanup(subprocess.run, ["umount", self.data], check=True)
        self.server.start()
        self.addCleanup(self.server.end, signal.SIGKILL)

    @contextlib.contextmanager
    def client(self):
        with contextlib.closing(pulsar.Client(self.server.url, logger=SILENT)) as client:
            yield client

    def topics_fill(self, kept_each=None):
        """Writes 60 MiB to the topic `large`, and a share of them to `kept`. Returns the messages of `kept`."""
        kept = []
        with self.client() as client:
            for topic in ("large", "kept"):
                client.subscribe(topic, "s").close()
            large, small = client.create_producer("large"), client.create_producer("kept")
            for number in range(60):
                large.send(os.urandom(MIB))
                if number % (kept_each or 60) == 0:
                    kept.append(os.urandom(MIB if kept_each else 100))
                    small.send(kept[-1])
        return kept

    def reserves(self):
        return [path.stat().st_size for path in self.data.glob("bookie/*/current/RESERVE")]

    def disk_fill(self, free):
        with open(self.data / "other", "ab", buffering=0) as file, contextlib.suppress(OSError):
            while shutil.disk_usage(self.data).free > free:
                file.write(bytes(MIB))

    def bookie_state(self):
        return self.server.ask("GET", "bookies/status")["bookies"][0]["state"]

    def kept_check(self, kept):
        with self.client() as client:
            reader = client.create_reader("kept", pulsar.MessageId.earliest)
            self.assertEqual([reader.read_next(START_TIMEOUT_S * 1000).data() for _ in kept], kept)

    def recovery_check(self, free, kept_each=None, kills=False):
        self.start("diskCheckInterval=200", size="260m")
        kept = self.topics_fill(kept_each)
        wait_until("the bookie has its reserve", lambda: self.reserves() == [16 * MIB] * 2)
        if kills:
            self.server.end(signal.SIGKILL)
        self.disk_fill(free)
        if kills:
            self.server.start()
        wait_until("the bookie is read-only", lambda: self.bookie_state() == "readOnly")
        self.kept_check(kept)
        self.server.ask("DELETE", f"{LARGE}?force=true")
        wait_until("the bookie is writable", lambda: self.bookie_state() == "writable")
        with self.client() as client:
            kept.append(b"new")
            client.create_producer("kept").send(kept[-1])
        self.kept_check(kept)

    @in_own_mounts
    def test_files_with_live_data_are_compacted(self):
        self.recovery_check(10 * MIB, kept_each=20)

    @in_own_mounts
    def test_a_topic_is_recovered_and_deleted_after_a_kill(self):
        self.recovery_check(10 * MIB, kills=True)

    @in_own_mounts
    def test_a_server_starts_without_a_free_byte(self):
        self.recovery_check(0, kills=True)

    @in_own_mounts
    def test_a_running_server_deletes_without_a_free_byte(self):
        self.recovery_check(0)

    @in_own_mounts
    def test_a_producer_fills_the_disk_between_two_checks(self):
        """The slow scrubber must not keep the file that it reads."""
        self.start("diskCheckInterval=1000", "diskUsageThreshold=0.999", "diskUsageWarnThreshold=0.999",
                   "geminga.scrubRateByBytes=1M", size="200m")
        wait_until("the bookie has its reserve", lambda: self.reserves() == [16 * MIB] * 2)
        with self.client() as client:
            client.subscribe("large", "s").close()
        with subprocess.Popen([program(), "perf", "produce", "large", "--url", self.server.url, "-s", "200000",
                               "-r", "1000"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as producer:
            try:
                for free in (70, 40, 10, 0):  # in steps, since a sanitizer lets only a few MiB a second through
                    wait_until(f"the bookie is read-only, or has less than {free} MiB", lambda free=free: (
                        self.bookie_state() == "readOnly" or shutil.disk_usage(self.data).free < free * MIB))
            finally:
                producer.kill()
        self.server.ask("DELETE", f"{LARGE}?force=true")
        wait_until("the disk has room", lambda: shutil.disk_usage(self.data).free > 50 * MIB)
        wait_until("the bookie is writable", lambda: self.bookie_state() == "writable")

    @in_own_mounts
    def test_a_file_system_without_a_size_is_not_full(self):
        self.start(size="0")
        self.kept_check(self.topics_fill())

    def test_one_compaction_takes_the_current_file_of_direct_writes(self):
        self.start("geminga.deletedTopicRetentionSeconds=0")
        kept = self.topics_fill(kept_each=3)
        self.server.ask("DELETE", f"{LARGE}?force=true")
        subprocess.run([program(), "bookie", "compact", "--url", self.server.http], check=True, capture_output=True)

        def stored():
            with contextlib.suppress(FileNotFoundError):
                return sum(path.stat().st_size for path in self.data.glob("bookie/ledgers/current/*.gel"))
            return float("inf")

        wait_until("the dead entries are gone", lambda: stored() < 40 * MIB)
        self.kept_check(kept)

    def test_a_server_ends_after_a_failed_write_of_its_metadata(self):
        """The server inherits the blocked signal, so a write beyond the limit of file sizes returns an error."""
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGXFSZ])
        self.start()
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        kept = self.topics_fill()
        process = self.server.process
        resource.prlimit(process.pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
        with contextlib.suppress(OSError):
            self.server.ask("PUT", "namespaces/public/during")
        self.assertEqual(process.wait(START_TIMEOUT_S), 1)
        self.server.restart()
        self.kept_check(kept)


if __name__ == "__main__":
    unittest.main()
