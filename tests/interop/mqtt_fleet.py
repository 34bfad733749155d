"""A large fleet of MQTT devices on `geminga standalone`: memory, metadata, restarts, a storm of returns, and disk.

    build/venv/bin/python -m tests.interop.mqtt_fleet --sessions 1000000 --returning 50000

It prints its figures, and fails if a session or message is lost or one of the limits below is exceeded.
"""

import argparse
import contextlib
import re
import subprocess
import sys
import time
from pathlib import Path

from tests.interop.support.mqtt_servers import MqttStandalone
from tests.interop.support.servers import program, wait_until, word

MIB = 1 << 20
MEMORY_MAX_MIB = 1024
RESTART_MAX_S = 10
FEW = 1000
SHARDS = 16
SETTLING_S = 150
SOURCES = ",".join(f"127.0.0.{i}" for i in range(2, 42))


class Fleet:
    def __init__(self, server):
        self.server, self.misses = server, []

    def report(self, what, value, limit=None):
        print(f"{what}: {round(value, 1):,}" + ("" if limit is None else f" (at most {limit:,.0f})"), flush=True)
        if limit is not None and value > limit:
            self.misses.append(what)

    def settle(self, what, measure, limit):
        deadline = time.monotonic() + SETTLING_S
        while (value := measure()) > limit and time.monotonic() < deadline:
            time.sleep(1)
        self.report(what, value, limit)

    def load(self, scenario, devices, *flags):
        began = time.monotonic()
        result = subprocess.run([program(), "perf", "mqtt", scenario, "-u", f"mqtt://127.0.0.1:{self.server.mqtt_port}",
                                 "--devices", str(devices), "--wave", "2000", "--source-addresses", SOURCES,
                                 *map(str, flags)], capture_output=True, text=True, check=False)
        assert result.returncode == 0, f"{result.stdout[-1000:]}{result.stderr}{self.server.whole_log()[-3000:]}"
        self.report(f"seconds for `{scenario}` with {devices:,} devices", time.monotonic() - began)

    def metric(self, name):
        return self.server.metric(f"geminga_mqtt_{name}")

    def records(self):
        return int(re.search(r"znode_count\s+(\d+)", word(int(self.server.meta.rsplit(":", 1)[1]), "mntr"))[1])

    def ledger_mib(self):
        size = 0
        for path in Path(self.server.folder.name, "data").glob("**/ledgers/**/*"):
            with contextlib.suppress(FileNotFoundError):
                size += path.stat().st_blocks * 512
        return size / MIB

    def report_memory(self):
        status = Path(f"/proc/{self.server.process.pid}/status").read_text()
        self.report("peak memory in MiB", int(re.search(r"VmHWM:\s+(\d+)", status)[1]) / 1024, MEMORY_MAX_MIB)

    def kill(self, sessions):
        self.report_memory()
        began = time.monotonic()
        self.server.restart()
        self.server.connect().disconnect()
        wait_until("all shards serve", lambda: self.metric("shards") == SHARDS)
        self.report("seconds from kill -9 until all shards serve", time.monotonic() - began, RESTART_MAX_S)
        wait_until("all sessions are there", lambda: self.metric("sessions") == sessions)

    def run(self, options):
        self.load("sessions", FEW)
        records = self.records()
        self.load("sessions", options.sessions)
        self.settle(f"metadata records, against those with {FEW:,} sessions", self.records, records)
        self.kill(options.sessions)
        logs_mib = self.metric("log_bytes") / MIB
        self.report("MiB in the shards' logs", logs_mib)

        flags = ("-m", options.messages, "--size", options.size)
        self.load("fill", options.returning, *flags, "-r", 0, "--publishers", 50)
        self.kill(options.sessions)
        full_mib, disk_mib = self.metric("log_bytes") / MIB, self.ledger_mib()
        self.report("MiB in the shards' logs with waiting messages", full_mib)
        self.report("MiB of all ledgers on disk", disk_mib)
        self.load("return", options.returning, *flags)
        self.report("reads of stored messages", self.metric("log_reads_total"))
        freed_mib = (full_mib - logs_mib) / 2
        self.settle("MiB in the shards' logs afterwards", lambda: self.metric("log_bytes") / MIB, full_mib - freed_mib)
        self.settle("MiB of all ledgers on disk afterwards", self.ledger_mib, disk_mib - freed_mib)
        self.report_memory()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sessions", type=int, default=1000000)
    parser.add_argument("--returning", type=int, default=50000, help="devices that get messages while they are away")
    parser.add_argument("--messages", type=int, default=10, help="for each of these devices")
    parser.add_argument("--size", type=int, default=1000, help="bytes of a message")
    options = parser.parse_args()
    # A bookie frees deleted ledgers every ten minutes by default.
    with MqttStandalone(["gcWaitTime=5000"]) as server:
        fleet = Fleet(server)
        fleet.run(options)
    return f"over the limit: {'; '.join(fleet.misses)}" if fleet.misses else 0


if __name__ == "__main__":
    sys.exit(main())
