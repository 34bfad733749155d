"""Further conditions in the form of ailments.py: those of disks, links and replicas. All are slow."""

import os
import shutil
import signal
import socket
import subprocess
import unittest
from pathlib import Path

from tests.interop.support.ailments import IGNORED, backup_keys, cluster, refusing_store, standalone
from tests.interop.support.balancer import Balancer
from tests.interop.support.memory_bucket import MemoryBucket
from tests.interop.support.more_ailments import admin, descriptors_taken, pair, produce
from tests.interop.support.pulsar_wire import CONNECT, frame, message_frame, read_command
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, freeze, wait_until

OWN_MOUNTS = ("unshare", "--map-root-user", "--mount")
BEHIND = "127.0.0.2"  # a broker listens here, behind links at the address that it advertises
SEND_RECEIPT, CONNECTED, PRODUCER, PRODUCER_SUCCESS = 7, 3, 5, 17


class Link:
    """A port that forwards to `target`, and can be cut."""

    def __init__(self, stack, port, target):
        self.port, self.target, self.balancer = port, target, Balancer([target], port)
        stack.callback(self.cut)

    def cut(self):
        if self.balancer:
            self.balancer.close()
        self.balancer = None

    def wait_used(self):
        """Waits for several frames, so that a request has been answered."""
        for _ in range(4):
            wait_until("traffic", lambda before=self.balancer.forwarded: self.balancer.forwarded > before)

    def join(self, target=None):
        self.cut()
        self.balancer = Balancer([target or self.target], self.port)


def linked_cluster(stack, folder, session_ms=120_000):
    """The second broker is reached, and reaches the metadata service, through links."""
    links = {}

    def prepare(tiers):
        keys, (port,) = tiers.brokers[1].keys, free_ports(1)
        links.update({key: Link(stack, keys[key], (BEHIND, keys[key]))
                      for key in ("brokerServicePort", "webServicePort")})
        links["metadata"] = Link(stack, port, ("127.0.0.1", tiers.metas[0].keys["clientPort"]))
        keys |= {"bindAddress": BEHIND, "metadataStoreUrl": f"zk:127.0.0.1:{port}"}
    return cluster(stack, folder, session_ms=session_ms, prepare=prepare), links


def cut(name):
    def ailment(stack, folder):
        tiers, links = linked_cluster(stack, folder)
        links["brokerServicePort"].wait_used()  # a link that has never worked does not count as cut
        yield tiers.brokers[0].http
        links[name].cut()
        yield
        links[name].join()
    return ailment


def refusing_gateway(stack, folder):
    tiers, links = linked_cluster(stack, folder)
    yield tiers.brokers[0].http
    links["webServicePort"].join(("127.0.0.1", refusing_store(stack)))
    yield
    links["webServicePort"].join()


def filling_disk(stack, folder):
    """The metadata server has a small file system in a mount namespace of its own."""
    if "diskFull" in IGNORED or subprocess.run([*OWN_MOUNTS, "true"], capture_output=True, check=False).returncode:
        raise unittest.SkipTest("the machine's disk is full, or unshare cannot make a mount namespace here")

    def prepare(tiers):
        meta = tiers.metas[0]
        script = 'mount -t tmpfs -o size=1g none "$0" && exec "$@"'
        meta.arguments = lambda plain=meta.arguments: [*OWN_MOUNTS, "sh", "-c", script, meta.keys["dataDir"], *plain()]
    tiers = cluster(stack, folder, prepare=prepare)
    meta = tiers.metas[0]
    ballast = Path(f"/proc/{meta.process.pid}/root{meta.keys['dataDir']}/ballast")
    yield tiers.brokers[0].http
    disk = shutil.disk_usage(ballast.parent)
    with ballast.open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, disk.free - disk.total * 14 // 100)
    yield
    ballast.unlink()


def few_descriptors(tier, key):
    def ailment(stack, folder):
        tiers = cluster(stack, folder)
        server = getattr(tiers, tier)[0]
        yield tiers.brokers[0].http
        with descriptors_taken(server.process.pid, server.keys[key]):
            yield
    return ailment


def two_replicas(stack, folder, keys):
    def prepare(tiers):
        for bookie in tiers.bookies:
            bookie.keys |= keys
    return cluster(stack, folder, bookies=2, prepare=prepare)


def ledger_close(broker):
    produce(broker, "t", "--initial-subscription", "s")
    admin(broker, "topics", "clear-backlog", "t", "-s", "s")
    admin(broker, "topics", "unload", "t")


def lost_replicas(stack, folder):
    tiers = two_replicas(stack, folder, {"lostBookieRecoveryDelay": 1})
    admin(tiers.brokers[0], "namespaces", "set-retention", "public/default", "--size", -1, "--time", -1)
    ledger_close(tiers.brokers[0])
    yield tiers.brokers[0].http
    tiers.bookies[1].stop()
    yield
    tiers.bookies[1].start()


def one_rack(stack, folder):
    tiers = two_replicas(stack, folder, {"auditorPeriodicPlacementPolicyCheckInterval": 1})
    broker = tiers.brokers[0]

    def move(index, rack):
        admin(broker, "bookies", "set-bookie-rack", "--bookie", tiers.bookies[index].address, "--rack", rack)
    move(0, "/a")
    move(1, "/b")
    admin(broker, "namespaces", "set-retention", "public/default", "--size", -1, "--time", -1)
    ledger_close(broker)
    yield broker.http
    move(1, "/a")
    yield
    move(1, "/b")


def slow_backup(stack, folder):
    """Yields when the threshold of 2 minutes is near."""
    server = standalone(stack, backup_keys(folder) | {"geminga.backupBytesPerSecond": 100})
    admin(server, "namespaces", "set-retention", "public/default", "--size", -1, "--time", -1)
    yield server.http
    produce(server, "t", "-db", "-n", 200, text=os.urandom(20_000).hex())
    wait_until("an old backup", lambda: server.metric("geminga_backup_age_seconds") > 115, 120 + START_TIMEOUT_S)
    yield
    conf = Path(server.folder.name, "broker.conf")
    conf.write_text(conf.read_text().replace("BytesPerSecond=100", "BytesPerSecond=0"))
    server.restart(signal.SIGTERM)


def late_region(stack, _):
    """The message has a publish time of 1970, and the other region does not confirm it."""
    east, west = (standalone(stack, {}, name) for name in ("east", "west"))
    introduce([east, west])
    replicate([east, west])
    produce(east, "t")
    wait_until("replication", lambda: east.ask("GET", "persistent/public/default/t/stats")["replication"]
               .get("west", {}).get("connected"))
    yield east.http
    freeze(west.process)
    stack.callback(west.process.send_signal, signal.SIGCONT)
    with socket.create_connection(("127.0.0.1", east.port), START_TIMEOUT_S) as peer:
        for request, answer in ((CONNECT, CONNECTED),
                                (frame(PRODUCER, f1=b"persistent://public/default/t", f2=1, f3=1), PRODUCER_SUCCESS),
                                (message_frame(1, 0, b"x"), SEND_RECEIPT)):
            peer.sendall(request)
            read_command(peer, answer)
    yield
    west.process.send_signal(signal.SIGCONT)


def blind_standby(stack, folder):
    """The primary has no reason to use the store while it refuses the key."""
    bucket = stack.enter_context(MemoryBucket("made-up"))
    east, _, _ = pair(stack, folder, *(f"{key}={value}" for key, value in bucket.policy().items()),
                      "defaultRetentionTimeInMinutes=-1", "defaultRetentionSizeInMB=-1")
    ledger_close(east)
    produce(east, "t")
    admin(east, "topics", "unsubscribe", "t", "-s", "s")
    admin(east, "topics", "offload", "t", "--size-threshold", 0)
    admin(east, "topics", "offload-status", "t", "--wait-complete")
    yield east.http
    bucket.key_id = "another"
    yield
    bucket.key_id = "made-up"


TIERS = (
    ("backupOld", "GemingaBackupIsOld", "No scheduled backup", slow_backup),
    ("standbyProblem", "GemingaStandbyBehind", "cannot read offloaded", blind_standby),
    ("diskFull", "GemingaBookieDiskFull", "metadata server", filling_disk),
    ("ledgersLackCopies", "GemingaLedgersLackCopies", "copies", lost_replicas),
    ("ledgersInTooFewRacks", "GemingaLedgersInTooFewRacks", "too few racks", one_rack),
    ("brokerSteppedAside", "GemingaBrokerSteppedAside", "others serve its topics", cut("brokerServicePort")),
    ("cannotReach", "GemingaProblem", "these brokers", cut("brokerServicePort")),
    ("brokerWithoutMetadata", "GemingaNoMetadataService", "no answer", cut("metadata")),
    ("notAsked", "GemingaHealthUnknown", "status 403", refusing_gateway),
    ("replicationBehind", "GemingaRegionAtRisk", "cluster west", late_region),
    ("fileDescriptors", "GemingaFileDescriptors", "Bookie", few_descriptors("bookies", "bookiePort")),
    ("fileDescriptors", "GemingaFileDescriptors", "Metadata server", few_descriptors("metas", "clientPort")),
)
