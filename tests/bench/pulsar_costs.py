"""What ./bench pulsar measures of Geminga alone: the bytes that it writes to disk, a cluster with two copies, and how
evenly the threads of a server share its work.
"""

import os
import shutil
from collections import Counter
from pathlib import Path

from tests.bench.compare import cpu_s, written_bytes
from tests.bench.pulsar_cluster import Cluster
from tests.bench.pulsar_publish import RANDOM, produce, publish
from tests.bench.pulsar_servers import Geminga

LOOPS, DIRECTORIES, TOPICS = 8, 4, 64


def written_per_byte(folder: Path, seconds: int, *flags: object) -> float:
    """Counts all that a fresh standalone writes from its first message until it has stopped, which flushes."""
    folder.mkdir()
    server = Geminga(folder)
    try:
        before = written_bytes(server.process)
        payload = produce(server, "written", seconds, *flags)["bytes"]
        server.process.terminate()
        os.waitid(os.P_PID, server.process.pid, os.WEXITED | os.WNOWAIT)
        return (written_bytes(server.process) - before) / payload
    finally:
        server.end()
        shutil.rmtree(folder)


def two_copies(folder: Path, seconds: int, *flags: object) -> dict[str, float]:
    """A broker, three bookies and a metadata server. The CPU time is that of all five."""
    with Cluster(folder, bookies=3, copies=2) as cluster:
        return publish(cluster, "copies", seconds, *flags)


def thread_times(pid: int) -> dict[str, int]:
    """Returns the nanoseconds that each thread has run, by its id and name."""
    times = {}
    for task in Path(f"/proc/{pid}/task").iterdir():
        try:
            times[f"{task.name} {(task / 'comm').read_text().strip()}"] = \
                int((task / "schedstat").read_text().split()[0])
        except (FileNotFoundError, ProcessLookupError):
            continue  # it has ended
    return times


def threads_of(processes: list) -> Counter:
    """Returns the seconds that each thread of these processes has run."""
    return Counter({name: ns / 1e9 for process in processes for name, ns in thread_times(process.pid).items()})


def compiler_s(threads: Counter) -> float:
    """Returns the seconds of a JVM's compiler threads. Linux cuts their names after 15 characters."""
    return sum(seconds for name, seconds in threads.items() if "CompilerThre" in name)


def busiest_threads(folder: Path, seconds: int, *flags: object) -> dict[str, tuple[float, str]]:
    """Returns the share of the busiest thread in the CPU time of broker and bookie, and its name. All topics are
    published over one connection."""
    with Cluster(folder, directories=DIRECTORIES, broker={"numIOThreads": LOOPS},
                 bookie={"serverNumIOThreads": LOOPS}) as cluster:
        servers = {"broker": cluster.broker, "bookie": cluster.bookies[0]}
        produce(cluster, "threads", 1, *RANDOM, "-r", 0, *flags, "-t", TOPICS)  # the servers get their memory
        before = {name: (thread_times(process.pid), cpu_s(process)) for name, process in servers.items()}
        produce(cluster, "threads", seconds, *RANDOM, "-r", 0, *flags, "-t", TOPICS)
        shares = {}
        for name, process in servers.items():
            threads, whole = before[name]
            most, thread = max((ns - threads.get(key, 0), key) for key, ns in thread_times(process.pid).items())
            shares[name] = most / 1e9 / (cpu_s(process) - whole), thread.partition(" ")[2]
        return shares
