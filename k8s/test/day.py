#!/usr/bin/env python3
"""A day in production: an upgrade, scaling and losses under the clients of four protocols, with TLS and tokens.

'k8s/test/run day' prepares the images and starts this. The day fails if a confirmed message is lost, damaged, stored
twice or out of order, if a send fails, if a client reports an error or pauses for longer than UNDER_LOAD permits, if a
new broker stays empty, if a server crashes, or if resources stay in use.
"""
import argparse
import base64
import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from dataclasses import asdict
from pathlib import Path

import day_store
import day_usage
import scaling
from day_clients import ROUTES
from day_journal import AUTHORITY, FOLDER, LANES, READERS, Counts, count, count_since, longest_pause, numbers, token
from examples import SETTINGS, define_kinds, make_certificates
from features import former_chart
from release import (
    CHART,
    CLUSTER,
    HERE,
    TIMEOUT,
    cluster,
    expect,
    field,
    in_toolset,
    kubectl,
    wait_for_keeper,
    wait_for_pods,
    wait_until,
)
from scenarios import check_restored, delete_claims

CLIENTS = ("exec", sys.executable, str(HERE / "day_clients.py"))
FORMER_ROUTES = ("pulsar", "pulsar-proxy")
FORMER_COMMIT = "332329e19"  # also in k8s/test/run
FORMER_TOPICS = 10
OUTAGE_S = 70  # longer than a ledger stays open (values/day.yaml)
MOST_BROKERS = 5
TRAFFIC_MIN = 5  # messages a second; a broker's own topics have fewer
COUNTING_S = 3  # between two counts of a journal, which take much processor time
REST_S = 100  # ledgers are closed, trimmed and collected
LOST_NODE = "3"
PLANNED_PAUSE_S = 15
# Kubernetes finds the loss of a node after 12 s, and a client may just have begun to wait 10 s for a pod of that node.
LOST_NODE_PAUSE_S = 30
running: dict[tuple[str, str], subprocess.Popen[bytes]] = {}  # by route and job
faults: list[str] = []  # The day goes on after these, and fails at its end.


# CLIENTS

def routes() -> list[str]:
    return [route for route in ROUTES if (FOLDER / f"{route}.prepared").exists()]


def prepare(names: Iterable[str]) -> None:
    for route in names:
        if route not in routes():
            cluster(*CLIENTS, route, "prepare")
            (FOLDER / f"{route}.prepared").touch()


def start(*jobs: str) -> None:
    for route, job in {(route, job) for route in routes() for job in jobs} - set(running):
        with (FOLDER / f"{route}.{job}.log").open("a") as log:
            running[route, job] = subprocess.Popen([CLUSTER, *CLIENTS, route, job], stdin=subprocess.PIPE, stdout=log,
                                                   stderr=log)


def stop(*jobs: str) -> None:
    processes = [running.pop(key) for key in list(running) if key[1] in jobs]
    for process in processes:
        assert process.stdin
        process.stdin.close()
    wait_until("the clients end", lambda: all(process.poll() is not None for process in processes))


def wait_for_number(route: str, event: str, lane: int, number: int) -> None:
    def has_come() -> bool:
        expect(f"errors in {FOLDER}/{route}.*.log", count_since(route, "error", 0), 0)
        return max(numbers(route, event, lane), default=-1) >= number

    wait_until(f"{route}, lane {lane}: a new message ({event})", has_come)


def check_flow() -> None:
    """On each lane, a message that is sent from now on is confirmed and read."""
    start("publish", "live")
    nexts = {(route, lane): len(numbers(route, "sent", lane)) for route in routes() for lane in LANES}
    for (route, lane), number in nexts.items():
        for event in ("confirmed", "live"):
            wait_for_number(route, event, lane, number)


def wait_until_read(route: str, reader: str) -> None:
    """A backlog grows with the length of the day, so only a reader that gets no further runs out of time."""
    while unread := count(route, reader).lost:
        time.sleep(COUNTING_S)
        wait_until(f"{route} {reader} reads on, with {unread} messages left",
                   lambda: count(route, reader).lost < unread)


def read_everything() -> None:
    check_flow()  # so each lane ends with a confirmed message
    stop("publish")
    start("backlog")
    try:
        for route in routes():
            for reader in READERS:
                wait_until_read(route, reader)
        stop(*READERS)
    finally:
        faulty = report_counts()
    faults.extend(f"{reader}: see the table" for reader in faulty)
    for route in routes():
        cluster(*CLIENTS, route, "trim")


def report_counts() -> list[str]:
    """Returns the readers with faults. After a lost connection or a move, a reader may get its last messages again."""
    faulty = []
    print(f"{'':21}", *(f"{name:>10}" for name in asdict(Counts())))
    for reader in READERS:
        for route in routes():
            counts = count(route, reader)
            print(f"{route:13}{reader:8}", *(f"{number:10}" for number in asdict(counts).values()), flush=True)
            if counts.lost or counts.damaged or counts.disordered or counts.twice or counts.stale:
                faulty.append(f"{route} {reader}")
    return faulty


def former_backlog(verb: str) -> None:
    cluster("exec", sys.executable, str(HERE / "backlog.py"), verb, "pulsar+ssl://pulsar-broker:6651", "former",
            str(FORMER_TOPICS), "200", str(AUTHORITY), token())


# THE RELEASE

def admin(*words: str) -> str:
    return cluster(*in_toolset("geminga", "admin", *words))


def has_offloaded(topic: str) -> bool:
    return any(ledger["offloaded"] for ledger in json.loads(admin("topics", "stats-internal", topic))["ledgers"])


def wait_for_offload(topic: str) -> None:
    wait_until(f"{topic} has an offloaded ledger", lambda: has_offloaded(topic))


def wait_for_all_tiers() -> None:
    for tier in kubectl("get", "statefulsets,deployments", "-o", "name").split():
        kubectl("rollout", "status", tier, "--timeout", TIMEOUT)


def change(*values: str, **objects: object) -> None:
    """As the manual does it. So the values of the chart 0.4, with its defaults, stay all day."""
    cluster("helm", "upgrade", "pulsar", CHART, "--reuse-values", *(f"--set={value}" for value in values),
            *(f"--set-json={name}={json.dumps(value)}" for name, value in objects.items()))
    make_certificates("default", FOLDER)
    wait_for_all_tiers()


def resize(storage: int, brokers: int, fronts: int, recovery: int) -> None:
    """The load is steady, so the autoscaler gets a target that takes it to its upper or lower limit."""
    scaling.serve_metrics()
    grows = brokers == MOST_BROKERS
    autoscaler = scaling.autoscaler(3, brokers, 1) if grows else scaling.autoscaler(brokers, MOST_BROKERS, 2000)
    change(f"zookeeper.replicaCount={storage}", f"bookkeeper.replicaCount={storage}", f"proxy.replicaCount={fronts}",
           f"mqtt_front.replicaCount={fronts}", f"autorecovery.replicaCount={recovery}",
           broker={"autoscaling": autoscaler})
    if grows:
        wait_for_pods("broker", brokers)
        faults.extend(f"{broker} has stayed empty" for broker, rate in scaling.traffic_after_growth().items()
                      if rate < TRAFFIC_MIN)
    for tier in ("bookie", "zookeeper"):
        wait_for_keeper(tier, storage)
    for tier, pods in (("broker", brokers), ("proxy", fronts), ("recovery", recovery)):
        wait_for_pods(tier, pods)
    expect("MQTT fronts", field("deployment/pulsar-mqtt-front", ".status.readyReplicas"), str(fronts))


def check_zones() -> None:
    """Each message has replicas in two zones, so a broker that knows its zone counts bytes for another one."""
    sent = [scaling.counters(address, "geminga_broker_bookie_sent_bytes_total")
            for address in scaling.brokers().values()]
    for zone, holds in (("own", any), ("other", all)):
        if not holds(any(count and f'bookie_zone="{zone}"' in labels for labels, count in counts.items())
                     for counts in sent):
            faults.append(f'no bytes for bookie_zone="{zone}": {sent}')


def check_no_crash() -> None:
    pods = json.loads(kubectl("get", "pods", "-l", day_usage.SERVERS, "-o", "json"))["items"]
    expect("servers that have ended by themselves", [
        pod["metadata"]["name"] for pod in pods for status in pod["status"].get("containerStatuses", [])
        if status["restartCount"]], [])


# PHASES

def install() -> None:
    """Chart and image of 0.4, with TLS, tokens and an object store; Pulsar's clients begin their backlogs"""
    define_kinds()
    day_store.start()
    chart = former_chart(FOLDER, FORMER_COMMIT)
    files = (chart.parent / "test/values/test-cluster.yaml", chart.parent / "examples/tls-and-tokens.yaml",
             HERE / "values/day.yaml")
    cluster("helm", "upgrade", "--install", "pulsar", str(chart), *SETTINGS, "--set=defaultPulsarImageTag=former",
            *(f"--values={file}" for file in files))
    make_certificates("default", FOLDER)
    wait_for_all_tiers()
    (FOLDER / "admin.token").write_bytes(base64.b64decode(field("secret/pulsar-token-admin", ".data.TOKEN")))
    (FOLDER / "application.token").write_text(kubectl(
        "exec", "pulsar-broker-0", "--", "geminga", "tokens", "create", "--secret-key", "file:///tokens/key/key",
        "--subject", "application"))
    admin("namespaces", "grant-permission", "public/default", "--role", "application", "--actions", "produce,consume")
    prepare(FORMER_ROUTES)
    former_backlog("write")
    check_flow()
    wait_until("0.4 has offloaded a ledger",
               lambda: any(has_offloaded(f"backlog-former-{i}") for i in range(FORMER_TOPICS)))


def upgrade() -> None:
    """Chart and image of this tree, for all tiers at once"""
    change("defaultPulsarImageTag=dev", "proxy.replicaCount=2")
    images = kubectl("get", "pods", "-l", day_usage.SERVERS, "-o", "jsonpath={..containers[*].image}")
    expect("images", set(images.split()), {"localhost/geminga:dev"})
    for i in range(FORMER_TOPICS):
        wait_for_offload(f"backlog-former-{i}")


def listeners() -> None:
    """Kafka, MQTT with fronts, AMQP and the keeper are turned on, and the other clients begin"""
    change("broker.kafka.enabled=true", "broker.mqtt.enabled=true", "broker.amqp.enabled=true", "keeper.enabled=true",
           "components.mqtt_front=true", "tls.mqtt_front.enabled=true", "mqtt_front.resources.requests.cpu=50m",
           broker={"configData": {"geminga.orphanSweepIntervalSeconds": "30"}})
    expect("the pods behind pulsar-proxy", field("service/pulsar-proxy", ".spec.selector.component"), "proxy")
    prepare(ROUTES)


def before() -> None:
    """The backlogs are read, except one that 0.4 has written; the resources are measured at rest"""
    read_everything()
    time.sleep(REST_S)
    usage = day_usage.measure("before")
    for text in day_usage.surplus(usage, usage):
        print("not yet at rest:", text, flush=True)


def grow() -> None:
    """5 brokers by the autoscaler, which all get traffic; 5 metadata servers and bookies, more pods of other tiers"""
    resize(storage=5, brokers=MOST_BROKERS, fronts=3, recovery=2)
    check_zones()


def shrink() -> None:
    """3 metadata servers and bookies, 2 brokers, 1 pod of the other tiers; then the first numbers"""
    resize(storage=3, brokers=2, fronts=1, recovery=1)
    check_flow()
    resize(storage=3, brokers=3, fronts=2, recovery=1)


def node() -> None:
    """A node dies; the clients go on without it; it is deleted, and its pods start elsewhere"""
    name = f"n{LOST_NODE}"
    pods = ("get", "pods", "--field-selector", f"spec.nodeName={name}", "-l", day_usage.SERVERS, "-o", "name")
    print("lost:", *kubectl(*pods).split(), flush=True)
    cluster("stop-node", LOST_NODE)
    try:
        check_flow()
        kubectl("wait", "--for=condition=Ready=Unknown", f"node/{name}", "--timeout", TIMEOUT)
        kubectl("delete", "node", name)
        wait_until("the pods of the node are gone", lambda: not kubectl(*pods))
        wait_for_all_tiers()
    finally:
        cluster("start-node", LOST_NODE)


def volume() -> None:
    """A bookie and a metadata server lose their volumes"""
    delete_claims(1)
    kubectl("delete", "pvc", "pulsar-zookeeper-data-pulsar-zookeeper-1", "--wait=false")
    kubectl("delete", "pod", "pulsar-bookie-1", "pulsar-zookeeper-1", "--now")
    for tier in ("zookeeper", "bookie"):
        wait_for_pods(tier, 3)
    check_restored(1)


def store() -> None:
    """The object store is away, and all topics are loaded anew meanwhile; offloading goes on afterwards"""
    with day_store.away():
        known = day_store.objects()
        time.sleep(OUTAGE_S / 2)
        admin("namespaces", "unload", "public/default")
        time.sleep(OUTAGE_S / 2)
        check_flow()
    wait_until("ledgers are offloaded again", lambda: bool(day_store.objects() - known))


def read() -> None:
    """All backlogs are read, beginning while the object store is away once more"""
    for topic in ("pulsar-0", "kafka-partition-0", "amqp.backlog-0"):  # MQTT's sessions stay on the bookies
        wait_for_offload(topic)
    day_usage.measure("full")
    with day_store.away():
        start("backlog")
        time.sleep(OUTAGE_S / 4)
    read_everything()


def after() -> None:
    """Memory, descriptors, metadata records, objects and disk use come back"""
    def has_come_back() -> bool:
        time.sleep(REST_S / 4)
        return not day_usage.surplus(day_usage.recall("before"), day_usage.measure("after"))

    time.sleep(REST_S * 3 / 4)
    try:
        wait_until("the resources come back", has_come_back)
    finally:
        day_usage.report()


def former() -> None:
    """The last backlog of 0.4 is read"""
    former_backlog("read")


PHASES = {phase.__name__: phase for phase in
          (install, upgrade, listeners, before, grow, shrink, node, volume, store, read, after, former)}
# The longest pause of a phase, in seconds
UNDER_LOAD = dict.fromkeys((upgrade, listeners, grow, shrink, volume, store), PLANNED_PAUSE_S)
UNDER_LOAD[node] = LOST_NODE_PAUSE_S
STOP_BROKERS = (listeners, shrink, node)


def judge(phase: Callable[[], None], started: float) -> None:
    for route in routes():
        errors, failed, cut = (count_since(route, event, started) for event in ("error", "failed", "cut"))
        found = [f"{errors} errors"] * bool(errors) + [f"{failed} failed sends"] * bool(failed)
        if cut and phase not in STOP_BROKERS:
            found.append(f"{cut} lost connections")
        if phase in UNDER_LOAD:
            pauses = [longest_pause(route, event, started) for event in ("confirmed", "live")]
            print(f"  {route:13} longest pause of publishers {pauses[0]:4.1f} s, of readers {pauses[1]:4.1f} s; "
                  f"{failed} failed sends" + f", {cut} lost connections" * bool(cut))
            if max(pauses) > UNDER_LOAD[phase]:
                found.append(f"a pause of {max(pauses):.0f} s")
        faults.extend(f"{phase.__name__}, {route}: {text}" for text in found)


def run(phase: Callable[[], None]) -> None:
    if phase in UNDER_LOAD:
        check_flow()
    started = time.time()
    phase()
    if phase in UNDER_LOAD:
        check_flow()
    check_no_crash()
    print(f"{phase.__name__}: {time.time() - started:.0f} s", flush=True)
    judge(phase, started)


def main() -> int:
    listed = "\n".join(f"  {name:10} {phase.__doc__}" for name, phase in PHASES.items())
    parser = argparse.ArgumentParser(prog="k8s/test/run day", epilog=f"phases:\n{listed}",
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("phases", nargs="*", metavar="PHASE", help="what to run; the whole day without a name")
    parser.add_argument("--images", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--keep", action="store_true",
                        help=f"leave the cluster running for more phases, and the logs of the clients in {FOLDER}")
    options = parser.parse_args()
    if unknown := set(options.phases) - set(PHASES):
        parser.error(f"unknown phase {', '.join(unknown)}")
    try:
        if "Ready" not in cluster("kubectl", "get", "nodes", check=False):
            cluster("up")
        cluster("load", *map(str, options.images.glob("*.tar")))
        FOLDER.mkdir(exist_ok=True)
        for name in options.phases or PHASES:
            run(PHASES[name])
    finally:
        print(*(f"fault: {text}" for text in faults), sep="\n", flush=True)
        if not options.keep:
            cluster("down")
        stop("publish", *READERS)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
