"""Servers with default settings stay within the memory limit of a small pod. Each runs in a control group of its own.

GEMINGA_BACKLOG_MIB sets the size of each backlog. The peaks of memory, without the page cache, are printed.
"""

import contextlib
import os
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path
from unittest import mock

from kazoo.client import KazooClient

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.memory_groups import MemoryGroup
from tests.interop.support.servers import Ensemble, program, wait_until

LIMIT_MIB = 256
BACKLOG_MIB = int(os.environ.get("GEMINGA_BACKLOG_MIB", "400"))
TOPICS, PATIENCE_S = 16, 900


def is_sanitized():
    return b"san.so" in subprocess.run(["ldd", program()], capture_output=True).stdout


class MemoryLimitTest(unittest.TestCase):
    def setUp(self):
        if is_sanitized():
            self.skipTest("sanitizers need much more memory")
        self.groups, self.peaks = {}, {}
        own = tempfile.TemporaryDirectory(prefix="limit-")
        self.addCleanup(own.cleanup)
        self.folder = Path(own.name)

    def confined(self, name):
        """A program that is Geminga in a new control group with the limit."""
        try:
            group = MemoryGroup(name, LIMIT_MIB)
            self.addCleanup(group.remove)
        except OSError as error:
            self.skipTest(f"no control group can be made: {error}")
        self.groups[name] = group
        script = self.folder / name
        script.write_text(f"#!/bin/sh\n{group.entering} && exec '{program()}' \"$@\"\n")
        script.chmod(0o755)
        return str(script)

    def starting(self, name):
        return mock.patch.dict(os.environ, GEMINGA=self.confined(name))

    @contextlib.contextmanager
    def watching(self):
        def watch():
            while not ended.wait(0.05):
                for name, group in self.groups.items():
                    self.peaks[name] = max(self.peaks.get(name, 0), group.anonymous_mib())

        ended = threading.Event()
        watcher = threading.Thread(target=watch)
        watcher.start()
        try:
            yield
        finally:
            ended.set()
            watcher.join()
            print(f"peaks in MiB: {self.peaks}")

    def perf(self, servers, url, *words):
        with open(self.folder / "perf", "w+") as out:
            process = subprocess.Popen([program(), "perf", *words, "-u", url], stdin=subprocess.DEVNULL, stdout=out,
                                       stderr=out)
            try:
                wait_until("the load ends", lambda: any(p.poll() is not None for p in (process, *servers)), PATIENCE_S)
            finally:
                process.kill()
            self.assertEqual([server.poll() for server in servers], [None] * len(servers), self.peaks)
            out.seek(0)
            self.assertEqual(process.wait(), 0, out.read()[-2000:])

    def write_and_read(self, servers, url, admin):
        """Small and large entries take memory in different ways, so both are written before either is read."""
        loads = [(f"size{kib}", kib, (BACKLOG_MIB << 10) // kib // 2) for kib in (2, 512)]
        with self.watching():
            for topic, kib, count in loads:
                for i in range(TOPICS):
                    subprocess.run([program(), "admin", "--admin-url", admin, "topics", "create-subscription",
                                    f"{topic}-{i}", "-s", "sub"], check=True, capture_output=True)
                self.perf(servers, url, "produce", topic, "-t", str(TOPICS), "-r", "0", "-s", f"{kib}K",
                          "-m", str(count), "--payload-kind", "random", "--disable-batching")
            for topic, _, count in loads:
                self.perf(servers, url, "consume", topic, "-t", str(TOPICS), "-ss", "sub", "-m", str(count))

    def test_a_cluster_survives_a_flat_out_write_and_the_read_of_its_backlog(self):
        with self.starting("meta"):
            cluster = Cluster(0)
        self.addCleanup(cluster.close)
        with self.starting("bookie"):
            bookie = cluster.add()
        self.addCleanup(bookie.end)
        address = Address()
        quorums = [f"managedLedgerDefault{key}=1" for key in ("EnsembleSize", "WriteQuorum", "AckQuorum")]
        broker = Broker(cluster, address, quorums)
        with self.starting("broker"):
            self.addCleanup(broker.close)
            broker.start()
        servers = [cluster.meta.servers[0].process, bookie.process, broker.process]
        self.write_and_read(servers, address.url, address.http)
        self.assertEqual(address.measured_load()["memory"]["limit"], LIMIT_MIB)

    def test_a_standalone_survives_them(self):
        address = Address()
        process = subprocess.Popen(
            [self.confined("standalone"), "standalone", "--data-dir", str(self.folder / "data"), "--meta-port", "0",
             "--bookie-port", "0", "--broker-port", str(address.port), "--http-port", str(address.http_port),
             "--log-level", "error"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.assertIn("is ready", process.stdout.readline())
        self.write_and_read([process], address.url, address.http)

    def test_a_backlog_is_read_with_another_allocator_preloaded(self):
        """Heap profilers work that way. jemalloc stays linked, but free() is not its function."""
        address = Address()
        environment = {**os.environ, "LD_PRELOAD": "libc.so.6 libstdc++.so.6"}
        for load in (["produce", "-r", "0", "-s", "16K", "--payload-kind", "random", "--disable-batching"],
                     ["consume", "-ss", "sub"]):
            process = subprocess.Popen(
                [program(), "standalone", "--data-dir", str(self.folder / "data"), "--broker-port", str(address.port),
                 "--http-port", str(address.http_port), "--log-level", "error"],
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, env=environment)
            self.addCleanup(process.communicate)
            self.addCleanup(process.kill)
            self.assertIn("is ready", process.stdout.readline())
            if load[0] == "produce":
                subprocess.run([program(), "admin", "--admin-url", address.http, "topics", "create-subscription",
                                "backlog", "-s", "sub"], check=True, capture_output=True)
            self.perf([process], address.url, *load, "backlog", "-m", "4000")
            process.terminate()
            self.assertEqual(process.wait(), 0)

    def test_a_metadata_server_survives_more_records_than_it_has_memory(self):
        with self.starting("meta"):
            ensemble = Ensemble(force_sync=True)
        self.addCleanup(ensemble.close)
        client = KazooClient(ensemble.hosts, timeout=60)
        client.start()
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        data = os.urandom(256 << 10)
        with self.watching():
            for write in [client.create_async(f"/{i}", data) for i in range(BACKLOG_MIB * 4)]:
                write.get(timeout=PATIENCE_S)
            for i in range(BACKLOG_MIB * 4):
                self.assertEqual(client.get(f"/{i}")[0], data)

    def test_a_setting_that_cannot_fit_is_warned_about(self):
        check = [self.confined("check"), "config", "check", "bookie", str(self.folder / "bookkeeper.conf")]
        for megabytes, warns in ((192, True), (16, False)):
            (self.folder / "bookkeeper.conf").write_text(
                f"dbStorage_writeCacheMaxSizeMb={megabytes}\nlisteningInterface=127.0.0.1\nallowLoopback=true\n"
                "journalDirectories=journal\nledgerDirectories=ledgers\n")
            run = subprocess.run(check, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=True)
            self.assertEqual(f"be killed at its limit of {LIMIT_MIB} MiB" in run.stdout, warns, run.stdout)


if __name__ == "__main__":
    unittest.main()
