"""The steps of the move. Each leaves a whole cluster behind, so they may come in any order."""

import functools
import json
import shutil
import signal
import subprocess
import urllib.error
from http import HTTPStatus

import pulsar

from tests.interop.move.traffic import INPUT, OUTPUT, Traffic
from tests.interop.support.brokers import CLUSTER
from tests.interop.support.meta_moves import Follower, each, meta, summary
from tests.interop.support.servers import wait_until
from tests.interop.support.tiers import OURS, PATIENCE_S, Recovery, apache_java

FUNCTION = "/admin/v3/functions/public/default/shout"


def succeed(server, *words):
    done = server.run(*words)
    assert done.returncode == 0, f"geminga {' '.join(words)}:\n{done.stdout}{done.stderr}"


def check_file(server):
    if server.kind == OURS:
        succeed(server, "config", "check", server.command, server.write())


# THE CLUSTER BEFORE THE MOVE

def metadata_initialize(cluster):
    store, broker = f"zk:{cluster.secure_hosts}", cluster.brokers[0]
    with open(cluster.folder / "initialize.log", "wb") as log:
        subprocess.run([*apache_java(broker.properties), "org.apache.pulsar.PulsarClusterMetadataSetup",
                        "--cluster", CLUSTER, "--metadata-store", store, "--configuration-metadata-store", store,
                        "--web-service-url", cluster.broker_web.replace("https:", "http:"),
                        "--web-service-url-tls", cluster.broker_web,
                        "--broker-service-url-tls", cluster.broker_url],
                       check=True, cwd=cluster.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                       start_new_session=True)


def function_create(cluster):
    config = {"tenant": "public", "namespace": "default", "name": "shout", "inputs": [INPUT], "output": OUTPUT,
              "className": "org.apache.pulsar.functions.api.examples.ExclamationFunction", "runtime": "JAVA",
              "retainOrdering": True, "subscriptionPosition": "Earliest"}
    parts = (('name="functionConfig"', "application/json", json.dumps(config).encode()),
             ('name="data"; filename="api-examples.jar"', "application/octet-stream",
              (cluster.home / "examples/api-examples.jar").read_bytes()))
    boundary = "8f1e0c7ab5d24c39"
    body = b"".join(f"--{boundary}\r\nContent-Disposition: form-data; {name}\r\nContent-Type: {kind}\r\n\r\n".encode()
                    + data + b"\r\n" for name, kind, data in parts)
    body += f"--{boundary}--\r\n".encode()
    try:
        cluster.ask("POST", FUNCTION, body, f"multipart/form-data; boundary={boundary}")
    except urllib.error.HTTPError as error:
        if error.code != HTTPStatus.GATEWAY_TIMEOUT:  # Apache's proxy waits for 30 s; the worker goes on
            raise


def function_reads(cluster):
    try:
        return b"shout" in cluster.ask("GET", f"/admin/v2/{INPUT.replace('://', '/')}/subscriptions")
    except urllib.error.HTTPError as error:
        if error.code != HTTPStatus.NOT_FOUND:
            raise
        return False


def start(cluster):
    cluster.start_together(cluster.metas)
    metadata_initialize(cluster)
    cluster.start_together(cluster.bookies)
    cluster.start_together(cluster.brokers + cluster.proxies)
    worker(cluster)
    cluster.ask("POST", "/admin/v2/namespaces/public/default/permissions/app", b'["produce", "consume"]')
    function_create(cluster)
    # The function gives both topics a schema, which a broker refuses once they have other clients.
    wait_until("the function has subscribed", lambda: function_reads(cluster), PATIENCE_S)
    cluster.traffic = Traffic(cluster.client_at(cluster.services["proxy"].address))


# THE TIERS

def proxy(cluster, kind):
    old, new = cluster.proxies[0], cluster.proxy_make(kind)
    check_file(new)
    cluster.proxies.append(new)
    new.start()
    client = cluster.client_at(f"127.0.0.1:{new.keys['servicePortTls']}")
    client.create_reader(INPUT, pulsar.MessageId.latest).read_next(PATIENCE_S * 1000)
    client.close()
    old.stop()
    cluster.proxies.remove(old)


def is_healthy(cluster, broker):
    """Apache's broker answers 500 until it owns the namespace of its health check."""
    try:
        cluster.ask("GET", "/admin/v2/brokers/health", server=broker)
    except urllib.error.HTTPError as error:
        if broker.kind == OURS or error.code != HTTPStatus.INTERNAL_SERVER_ERROR:
            raise
        return False
    return True


def brokers(cluster, kind):
    for broker in cluster.brokers:
        broker.kind = kind
        check_file(broker)
        broker.restart()
        wait_until("the broker is healthy", functools.partial(is_healthy, cluster, broker), PATIENCE_S)
        cluster.traffic.settle()


def recovery_start(cluster):
    model = cluster.bookies[0]
    cluster.recovery = Recovery(cluster.folder / "recovery", model.keys | {"httpServerEnabled": "false"})
    cluster.recovery.properties = model.properties
    cluster.recovery.start()


def bookies(cluster, kind):
    recovery_start(cluster)
    for old in [bookie for bookie in cluster.bookies if bookie.kind != kind]:
        new = cluster.bookie_make(kind)
        check_file(new)
        cluster.bookies.append(new)
        new.start()
        if old.kind != OURS:  # ours becomes read-only by the drain
            succeed(old, "bookie", "readonly", "on", "--url", f"http://127.0.0.1:{old.keys['httpServerPort']}")
        succeed(old, "bookie", "drain", old.address, "--wait", "--config", str(old.file))
        old.stop()
        succeed(old, "bookie", "decommission", old.address, "--config", str(old.file))
        cluster.bookies.remove(old)
        for name in ("journal", "ledgers"):
            shutil.rmtree(old.folder / name)
        cluster.traffic.settle()
    cluster.recovery.stop()


def stop_together(servers):
    for server in servers:
        server.process.send_signal(signal.SIGTERM)
    for server in servers:
        server.process.wait()
        server.stop()


def metadata_import(servers):
    config = ("--config", servers[0].write())
    summary(meta("import", *config, "--check"))
    follower = Follower(*config)
    try:
        stop_together(servers)
        summary(meta("import", *config, "--finish", *each("--from", servers)))
        status, log = follower.wait()
        assert status == 0, log
    finally:
        follower.kill()


def metadata_export(servers):
    stop_together(servers)
    for server in servers:
        (server.folder / "data/version-2").rename(server.folder / "data/version-2.before")
    done = meta("export", *each("--from", servers), *each("--to", servers))
    assert done.returncode == 0, done.stderr


def metadata(cluster, kind):
    for server in cluster.metas:
        server.kind = kind
        check_file(server)
    (metadata_import if kind == OURS else metadata_export)(cluster.metas)
    cluster.start_together(cluster.metas)
    cluster.traffic.numbered.wait_for_more(2 * cluster.brokers[0].keys["managedLedgerMaxEntriesPerLedger"])


def worker(cluster):
    """The worker has to fetch the function's archive from the bookies again."""
    cluster.worker.stop()
    shutil.rmtree(cluster.worker.keys["downloadDirectory"], ignore_errors=True)
    cluster.worker.start()


def check(cluster):
    count = cluster.traffic.check()
    assert json.loads(cluster.ask("GET", f"{FUNCTION}/status"))["numRunning"] == 1
    print(f"{count} messages: no send has failed; the backlog, the live subscription and the function's output have "
          "all of them, in order", flush=True)


STEPS = {"start": start, "proxy": proxy, "brokers": brokers, "bookies": bookies, "meta": metadata, "worker": worker,
         "check": check}
