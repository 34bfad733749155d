"""The servers and loads of ./bench kafka."""

import contextlib
import os
import re
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from tests.bench.compare import WAIT_S, cpu_s, resident_bytes
from tests.bench.pulsar_servers import Geminga
from tests.interop.support.kafka_java import ApacheKafka, program_command, run, tool, tool_command
from tests.interop.support.servers import free_ports

# Heap and collector of Kafka's start script. The compiler's threads stay, for work_s().
SERVER_JAVA = ("-Xmx1G", "-Xms1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
               "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-XX:-UseDynamicNumberOfCompilerThreads")
CLIENT_JAVA = ("-Xmx1G", "-Xms1G", "-XX:+UseSerialGC")
SERVERS = ("geminga", "kafka", "synced")
KERNEL_THREAD_FLAG = 0x200000
PARTITIONS_AT_ONCE = 5000  # Kafka refuses to create 10,000 with one request


@dataclass(frozen=True)
class Load:
    title: str
    size: int
    partitions: int
    share: float  # of the bytes that the command line gives to a load
    properties: tuple[str, ...] = ()


@contextlib.contextmanager
def started(name, parent):
    """Yields one of SERVERS, which has a `process`, a `folder` and a `bootstrap`."""
    if name != "geminga":
        syncs = {"log.flush.interval.messages": 1} if name == "synced" else {}
        with ApacheKafka({"group.initial.rebalance.delay.ms": 0} | syncs, SERVER_JAVA, parent) as server:
            yield server
        return
    with tempfile.TemporaryDirectory(prefix="bench-", dir=parent) as folder:
        bootstrap = f"127.0.0.1:{free_ports(1)[0]}"
        server = Geminga(Path(folder), {"kafkaListeners": f"PLAINTEXT://{bootstrap}",
                                        "groupInitialRebalanceDelayMs": 0})
        server.bootstrap = bootstrap
        try:
            yield server
        finally:
            server.end()


def work_s(server):
    """The server's CPU time without that of Java's compiler, which a server that runs for long no longer pays."""
    ticks = 0
    for path in Path(f"/proc/{server.process.pid}/task").glob("*/stat"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            name, _, fields = path.read_text().rpartition(")")
            ticks += sum(map(int, fields.split()[11:13])) if "CompilerThre" in name else 0
    return cpu_s(server.process) - ticks / os.sysconf("SC_CLK_TCK")


def kernel_threads_s():
    """The CPU time of each of the kernel's threads. A container shows none."""
    times = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            fields = path.read_text().rpartition(")")[2].split()
            if int(fields[6]) & KERNEL_THREAD_FLAG:
                times[path] = sum(map(int, fields[11:13])) / os.sysconf("SC_CLK_TCK")
    return times


def stored_count(server, topic):
    lines = tool("GetOffsetShell", "--bootstrap-server", server.bootstrap, "--topic", topic).splitlines()
    return sum(int(line.rpartition(":")[2]) for line in lines)


def create(server, topic, load):
    for made in range(0, load.partitions, PARTITIONS_AT_ONCE):
        tool("TopicCommand", "--bootstrap-server", server.bootstrap, "--alter" if made else "--create",
             "--topic", topic, "--partitions", min(made + PARTITIONS_AT_ONCE, load.partitions))
        stored_count(server, topic)  # waits until each partition is served


def produce(server, topic, load, count, flags=()):
    """The time includes that of writing what the server has left in the page cache."""
    payload = server.folder / "payload"
    payload.write_text("x" * load.size)
    command = program_command(
        "RandomLoad", "--bootstrap-server", server.bootstrap, "--topic", topic, "--num-records", count,
        "--throughput", -1, "--payload-file", payload, *flags, "--command-property", "acks=all",
        "interceptor.classes=RandomLoad", *load.properties, java=CLIENT_JAVA)
    before_s, kernel_before = work_s(server), kernel_threads_s()
    summary = run(command, timeout=WAIT_S).splitlines()[-1]
    ended = time.monotonic()
    os.sync()
    sync_s = time.monotonic() - ended
    own_s = work_s(server) - before_s
    kernel_s = sum(time_s - kernel_before.get(path, 0) for path, time_s in kernel_threads_s().items())
    found = re.match(r"(\d+) records sent, ([\d.]+) records/sec.* (\d+) ms 99th", summary)
    if not found or int(found[1]) != count:
        raise RuntimeError(f"not all of {count} records were confirmed: {summary}")
    return {"rate": count / (count / float(found[2]) + sync_s), "confirmed": float(found[2]), "p99": int(found[3]),
            "cpu": own_s * 1e6 / count, "whole_cpu": (own_s + kernel_s) * 1e6 / count}


def touch(server, topic, partitions):
    """Writes to nearly every partition, so that no measurement pays for a first batch. Returns the count."""
    count = 7 * partitions
    produce(server, topic, Load("", 8, partitions, 0, ("batch.size=512",)), count,
            ("--key-distribution", "range", "--record-key-range", count))
    return count


def evict(folder):
    """Drops a server's files from the page cache."""
    for path in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError), open(path, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def consume(server, topic, count):
    """Reads the whole topic from the disk."""
    evict(server.folder / "data")
    before_s = work_s(server)
    lines = run(tool_command("ConsumerPerformance", "--bootstrap-server", server.bootstrap, "--topic", topic,
                             "--num-records", count, "--timeout", 60000, java=CLIENT_JAVA), timeout=WAIT_S).splitlines()
    figures = dict(zip(lines[0].split(", "), lines[-1].split(", ")))
    if int(figures["data.consumed.in.nMsg"]) != count:
        raise RuntimeError(f"{figures['data.consumed.in.nMsg']} of {count} records were read")
    return {"read_rate": float(figures["fetch.nMsg.sec"]),
            "read_cpu": (work_s(server) - before_s) * 1e6 / count}


def peak_mib(server):
    return resident_bytes(server.process, "VmHWM") / (1 << 20)
