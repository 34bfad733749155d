"""Conditions that a cluster's judgement of health must name. Each is a generator that takes an ExitStack and a folder:
it yields the HTTP address of a healthy cluster, causes the condition and yields, then ends it."""

import http.server
import json
import shutil
import signal
import subprocess
import tempfile
import threading
from contextlib import ExitStack
from pathlib import Path

from tests.interop.support.certificates import Certificates
from tests.interop.support.listener_servers import ListenerStandalone
from tests.interop.support.regions import introduce, replicate
from tests.interop.support.servers import START_TIMEOUT_S, freeze, program, wait_until
from tests.interop.support.tiers import Tiers

# These findings are true of the machine that runs the test, or remain after a cure that deletes a topic.
DISK = shutil.disk_usage(tempfile.gettempdir())
IGNORED = {"brokerBusy", "topicDeleted"} | ({"diskFull"} if DISK.free < DISK.total * 0.17 else set())


def run(*words, check=True):
    done = subprocess.run([program(), *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=3 * START_TIMEOUT_S, check=False)
    assert not check or done.returncode == 0, done.stdout + done.stderr
    return done


def status(url, *flags):
    return json.loads(run("status", "--json", "--admin-url", url, *flags, check=False).stdout)


def findings(url):
    state = status(url)
    return {found["kind"]: found for found in state["problems"] + state["notes"] if found["kind"] not in IGNORED}


def cluster(stack, folder, bookies=1, session_ms=120_000, prepare=lambda _: None):
    """Two brokers, of which the first leads. `prepare` gets the tiers before they start."""
    tiers = Tiers(folder, bookies=bookies, brokers=2)
    stack.callback(tiers.close)
    for broker in tiers.brokers:
        broker.keys["metadataStoreSessionTimeoutMillis"] = session_ms
    prepare(tiers)
    second = tiers.brokers.pop()
    tiers.start()
    tiers.brokers.append(second)
    wait_until("a leader", lambda: any(row["isLeader"] for row in status(tiers.brokers[0].http)["brokers"] or []))
    second.start()
    wait_enlisted(tiers)
    return tiers


def wait_enlisted(tiers):
    def is_enlisted(broker):
        path = "/loadbalance/geminga-brokers/" + broker.http.removeprefix("http://").replace(":", "%3A")
        return "{}" in run("zk", "--server", tiers.hosts, "get", path, check=False).stdout
    wait_until("the roster", lambda: all(is_enlisted(broker) for broker in tiers.brokers if broker.process))


def frozen(tiers, server):
    yield tiers.brokers[0].http
    freeze(server.process)
    yield
    server.process.send_signal(signal.SIGCONT)


def hung_broker(stack, folder):
    tiers = cluster(stack, folder)
    yield from frozen(tiers, tiers.brokers[1])


def hung_metadata(stack, folder):
    tiers = cluster(stack, folder)
    yield from frozen(tiers, tiers.metas[0])


def killed_broker(stack, folder):
    tiers = cluster(stack, folder, session_ms=6000)
    yield tiers.brokers[0].http
    tiers.brokers[1].stop(signal.SIGKILL)
    yield
    tiers.brokers[1].start()


def stopped_bookie(stack, folder):
    tiers = cluster(stack, folder, bookies=2)
    yield tiers.brokers[0].http
    tiers.bookies[1].stop()
    yield
    tiers.bookies[1].start()


def backup_keys(folder):
    (folder / "place").mkdir()
    (folder / "key").write_text("k" * 40)
    return {"geminga.backupUrl": folder / "place", "geminga.backupKeyFile": folder / "key",
            "geminga.backupIntervalSeconds": 1}


def schedule_on_one_broker(stack, folder):
    tiers = cluster(stack, folder)
    keys = backup_keys(folder)
    yield tiers.brokers[0].http
    tiers.brokers[1].restart(keys)
    yield
    tiers.brokers[1].restart(dict.fromkeys(keys))


def standalone(stack, keys, name="c"):
    return stack.enter_context(ListenerStandalone(name, [f"{key}={value}" for key, value in keys.items()]))


class RefusingStore(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(403)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_PUT = do_POST = do_DELETE = do_HEAD = do_GET

    def log_message(self, *_):
        pass


def refusing_store(stack):
    """Returns its port."""
    store = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), RefusingStore))
    threading.Thread(target=store.serve_forever, daemon=True).start()
    stack.callback(store.shutdown)
    return store.server_port


def failing_backups(stack, folder):
    """A backup to another place does not end the condition."""
    port = refusing_store(stack)
    keys = {"geminga.backupCredentialId": "made-up", "geminga.backupCredentialSecret": "made-up"}
    server = standalone(stack, backup_keys(folder) | keys)
    conf = Path(server.folder.name, "broker.conf")
    working = conf.read_text()
    yield server.http
    conf.write_text(working.replace(f"{folder}/place", f"s3://safe/c?endpoint=http://127.0.0.1:{port}"))
    server.restart(signal.SIGTERM)
    wait_until("failures", lambda: server.metric("geminga_backup_failures") >= 3)
    age = server.metric("geminga_backup_age_seconds")
    (folder / "other").mkdir()
    wait_until("a backup between two attempts", lambda: not run(
        "backup", "--to", folder / "other", "--admin-url", server.http, check=False).returncode)
    assert server.metric("geminga_backup_age_seconds") >= age and server.metric("geminga_backup_failures") >= 3
    yield
    conf.write_text(working)
    server.restart(signal.SIGTERM)


def failing_offloads(stack, folder):
    (folder / "cold").mkdir()
    server = standalone(stack, {
        "managedLedgerOffloadDriver": "filesystem", "fileSystemURI": f"file://{folder}/cold",
        "managedLedgerOffloadAutoTriggerSizeThresholdBytes": 0, "managedLedgerMaxEntriesPerLedger": 5,
        "managedLedgerMinLedgerRolloverTimeMinutes": 0, "defaultRetentionTimeInMinutes": -1,
        "defaultRetentionSizeInMB": -1})
    yield server.http
    (folder / "cold").rename(folder / "away")
    (folder / "cold").write_text("no folder")
    run("produce", "t", "-db", "-m", "x", "-n", 12, "--url", server.url)
    yield
    (folder / "cold").unlink()
    (folder / "away").rename(folder / "cold")
    run("admin", "--admin-url", server.http, "topics", "offload", "t", "--size-threshold", 0)


def full_quota(stack, _):
    server = standalone(stack, {})
    server.ask("POST", "namespaces/public/default/backlogQuota", {"limitSize": 1000, "policy": "producer_exception"})
    yield server.http
    run("produce", "t", "-m", "x" * 2000, "--initial-subscription", "s", "--url", server.url)
    yield
    server.ask("POST", "persistent/public/default/t/subscription/s/skip_all")


def ending_certificate(stack, folder):
    certificates = Certificates(str(folder))
    server = standalone(stack, {"webServicePortTls": 0, "tlsCertificateFilePath": folder / "server.pem",
                                "tlsKeyFilePath": folder / "server.key"})
    yield server.http
    certificates.vouch("server", "localhost", "IP:127.0.0.1", days=1)
    server.restart(signal.SIGTERM)
    yield
    certificates.vouch("server", "localhost", "IP:127.0.0.1")
    server.restart(signal.SIGTERM)


def lost_region(stack, _):
    east, west = (standalone(stack, {}, name) for name in ("east", "west"))
    introduce([east, west])
    replicate([east, west])
    run("produce", "t", "-m", "x", "--url", east.url)
    yield east.http
    west.end(signal.SIGKILL)
    run("produce", "t", "-m", "x", "--url", east.url)
    yield
    west.start()


class Standby(ListenerStandalone):
    def start(self):
        """Its ready line names no address of a broker."""
        self.launch()
        assert " is ready " in self.process.stdout.readline(), self.whole_log()[-4000:]


def lost_standby(stack, folder):
    (folder / "key").write_text("k" * 40)
    keys = [f"geminga.standbyKeyFile={folder}/key", "geminga.standbyIntervalMs=100"]
    east = stack.enter_context(Standby("c", [*keys, "geminga.regionName=east"]))
    west = stack.enter_context(Standby("c", [*keys, "geminga.regionName=west", "geminga.startAsStandby=true"]))
    run("region", "standby", "--active", east.http, "--url", west.http, "--standby-key-file", folder / "key")
    yield east.http
    west.end(signal.SIGKILL)
    yield
    west.start()


# The kind of the finding, its entry in the run book, a part of its text, and the condition.
AILMENTS = (
    ("brokerSilent", "GemingaBrokerMissing", "does not answer", hung_broker),
    ("brokerMissing", "GemingaBrokerMissing", "without a shutdown", killed_broker),
    ("settingsDiffer", "GemingaBrokersDiffer", "geminga.backup", schedule_on_one_broker),
    ("bookieDown", "GemingaBookieDown", "is down", stopped_bookie),
    ("metadataMajorityLost", "GemingaNoMetadataLeader", "does not serve", hung_metadata),
    ("backupsFail", "GemingaBackupsFail", "safe/c", failing_backups),
    ("offloadFails", "GemingaOffloadFails", "persistent://public/default/t", failing_offloads),
    ("producersRefused", "GemingaProducersRefused", "backlog quota", full_quota),
    ("certificateExpires", "GemingaCertificateExpires", "server.pem", ending_certificate),
    ("replicationHeldUp", "GemingaReplicationDisconnected", "cluster west", lost_region),
    ("standbyProblem", "GemingaStandbyBehind", "does not fully protect", lost_standby),
)


def go_through(ailment, on_healthy, on_ill):
    """Calls `on_healthy` before and after the condition, and `on_ill` during it, with the address of the cluster."""
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        steps = ailment(stack, Path(folder))
        url = next(steps)
        on_healthy(url)
        next(steps)
        on_ill(url)
        next(steps, None)
        on_healthy(url)
