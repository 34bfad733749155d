"""Scenarios for proxies, TLS, OpenID Connect, functions, limits of pods, rollbacks and rendered manifests.

Scenarios that need another kind of installation make a release in a namespace of their own, with a backlog of its own.
"""
import base64
import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from examples import EXAMPLES, SETTINGS, define_kinds, make_certificates, new_namespace
from release import (
    CHART,
    HERE,
    TIMEOUT,
    Release,
    backlog,
    cluster,
    expect,
    fetch,
    field,
    in_toolset,
    kubectl,
    metric_of,
    resize,
    wait_for_keeper,
    wait_for_pods,
    wait_for_rollout,
)

WITHOUT_PROXIES = "ccb5162"  # the commit of a release whose service NAME-proxy selects the brokers
ONE_NODE = ("-f", str(EXAMPLES / "one-node.yaml"))
WAIT = ("--wait", "--timeout", TIMEOUT)


def helm_upgrade(namespace: str, *words: str, chart: str = CHART) -> str:
    return cluster("helm", "upgrade", "--install", "pulsar", chart, "-n", namespace, *SETTINGS, *words)


def former_chart(folder: Path, commit: str) -> Path:
    """Unpacks the chart of an earlier release, with its examples beside it."""
    archive = subprocess.run(["git", "archive", commit, "k8s"], cwd=HERE.parent.parent,
                             stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    return folder / "k8s/chart"


def node_port(service: str, port: str, namespace: str) -> str:
    return field(f"service/pulsar-{service}", f".spec.ports[?(@.name=='{port}')].nodePort", namespace)


def node_address() -> str:
    return field("node/n1", ".status.addresses[0].address")


def node_port_url(scheme: str, port: str, namespace: str = "default") -> str:
    return f"{scheme}://{node_address()}:{node_port('proxy', port, namespace)}"


def broker_url(namespace: str) -> str:
    return f"pulsar://pulsar-broker-0.pulsar-broker-headless.{namespace}:6650"


def run_in_toolset(namespace: str, *words: str, check: bool = True) -> str:
    return cluster("kubectl", "exec", "-n", namespace, "pulsar-toolset-0", "--", *words, check=check)


def listening_ports(pod: str, namespace: str = "default") -> set[int]:
    lines = kubectl("exec", "-n", namespace, pod, "--", "netstat", "-ltn").splitlines()
    return {int(line.split()[3].rpartition(":")[2]) for line in lines if "LISTEN" in line}


@contextmanager
def changed(release: Release, **values: str | int) -> Iterator[None]:
    before = dict(release.values)
    try:
        release.upgrade(**values)
        yield
    finally:
        release.values = before
        release.upgrade()


# ON THE RELEASE UNDER LOAD

def proxies(release: Release) -> None:
    """Clients outside: a backlog through a port of a node, while an autoscaler adds a proxy and all are restarted"""
    with changed(release, proxy__service__type="NodePort", proxy__service__nodePorts__pulsar=30650,
                 proxy__ingress__enabled="true", proxy__autoscaling__enabled="true", proxy__autoscaling__minReplicas=2):
        url = node_port_url("pulsar", "pulsar")
        expect("the port of the nodes", url.rpartition(":")[2], "30650")
        expect("the backend of the Ingress", field("ingress/pulsar-proxy", "..backend.service.name"), "pulsar-proxy")
        with backlog(url=url):
            wait_for_pods("proxy", 2)
            kubectl("rollout", "restart", "statefulset/pulsar-proxy")
            wait_for_rollout()
        addresses = kubectl("get", "pods", "-l", "component=proxy", "-o", "jsonpath={.items[*].status.podIP}").split()
        if not sum(metric_of(f"{address}:8080", "pulsar_proxy_binary_bytes_total") for address in addresses):
            raise RuntimeError("the backlog has not passed a proxy")
        cluster(*in_toolset("geminga", "admin", "--admin-url", "http://pulsar-proxy", "brokers", "healthcheck"))


def rollback(release: Release) -> None:
    """A rollback restores the image of all tiers, and no number that the keeper or an autoscaler has changed"""
    scaling = {"enabled": True, "minReplicas": 2, "maxReplicas": 3}
    release.json["proxy.autoscaling"] = scaling
    resize(release, 4, 3)
    wait_for_pods("proxy", 2)
    release.upgrade()  # now the numbers have other owners, and the chart leaves them out
    revision = json.loads(cluster("helm", "status", "pulsar", "-o", "json"))["version"]
    release.json["proxy.autoscaling"] = {**scaling, "minReplicas": 3}
    release.values["defaultPulsarImageTag"] = "next"
    resize(release, 3, 3)
    wait_for_pods("proxy", 3)
    wait_for_rollout()
    cluster("helm", "rollback", "pulsar", str(revision), *WAIT)
    wait_for_rollout()
    for tier in ("zookeeper", "bookie", "broker", "proxy"):
        name = f"statefulset/pulsar-{tier}"
        expect(name, (field(name, "..containers[0].image"), field(name, ".spec.replicas")),
               ("localhost/geminga:dev", "3"))
    del release.json["proxy.autoscaling"]
    release.upgrade(defaultPulsarImageTag="dev", keeper__enabled="false")


def limits(release: Release) -> None:
    """Each server has 256 MiB: none is killed by a flat-out write and the read of its backlog"""
    limited = {f"{tier}__resources__limits__memory": "256Mi" for tier in ("zookeeper", "bookkeeper", "broker")}
    with changed(release, **limited):
        count = ("-t", "8", "-m", "16000")
        for i in range(8):
            cluster(*in_toolset("geminga", "admin", "topics", "create-subscription", f"flat-{i}", "-s", "sub"))
        cluster(*in_toolset("geminga", "perf", "produce", "flat", *count, "-r", "0", "-s", "64K",
                            "--payload-kind", "random"))
        cluster(*in_toolset("geminga", "perf", "consume", "flat", *count, "-ss", "sub"))
        servers = "component in (zookeeper,bookie,broker)"
        restarts = kubectl("get", "pods", "-l", servers, "-o", "jsonpath={..restartCount}")
        expect("restarts", set(restarts.split()), {"0"})
        report = json.loads(cluster(*in_toolset("geminga", "admin", "broker-stats", "load-report")))
        expect("memory and CPU of the load report", (report["memory"]["limit"], report["cpu"]["limit"]), (256, 100))


def encrypt(release: Release) -> None:
    """TLS to bookies and metadata servers is turned on and off again stage by stage, and a jump is refused"""
    define_kinds()
    before = dict(release.values)
    on = {f"{key}__enabled": "true" for key in ("tls", "tls__bookie", "tls__zookeeper", "certs__internal_issuer")}
    jump = ",".join(f"{name.replace('__', '.')}=true" for name in on)
    if "tls.stage=offer first" not in cluster("helm", "upgrade", *release.words(), "--set", jump, check=False):
        raise RuntimeError("a jump to TLS was not refused")
    release.upgrade(waits=False, tls__stage="offer", **on)
    with tempfile.TemporaryDirectory() as folder:
        make_certificates("default", Path(folder))
    wait_for_rollout()
    for stage in ("use", "require", "use", "offer"):
        release.upgrade(tls__stage=stage)
        expect(f"2181 is open at {stage}", 2181 in listening_ports("pulsar-zookeeper-0"), stage != "require")
    release.values = before
    release.upgrade()


def functions(release: Release) -> None:
    """Calls about functions reach a web server that stands in for Apache's worker, and brokers share packages"""
    page = "/tmp/admin/v3/functions/public"
    release.json["function_worker.additionalCommand"] = (
        f"mkdir -p {page}; echo $PF_pulsarServiceUrl >{page}/default; httpd -f -p 6750 -h /tmp & trap exit TERM; wait")
    with changed(release, components__function_worker="true", images__function_worker__repository="localhost/geminga",
                 images__function_worker__tag="dev", broker__packageManagement__enabled="true",
                 broker__packageManagement__fileSystemStorage__enabled="true"):
        for server in ("pulsar-proxy", "pulsar-broker:8080"):
            answer = fetch(f"{server}/admin/v3/functions/public/default")
            expect(f"the worker's answer through {server}", answer.strip(), "pulsar://pulsar-broker:6650")
        worker = "system:serviceaccount:default:pulsar-function-worker"
        kubectl("auth", "can-i", "create", "statefulsets", "--as", worker)
        check_packages(release.first_brokers)
    del release.json["function_worker.additionalCommand"]


def check_packages(broker_count: int) -> None:
    """A package that is uploaded through a proxy is served by each broker."""
    package = f"/admin/v3/packages/function/public/default/example/{time.time_ns()}"
    url = f"http://{field('pod/pulsar-proxy-0', '.status.podIP')}:8080{package}"
    cluster("exec", "curl", "--noproxy", "*", "--silent", "--show-error", "--fail-with-body", url,
            "--form", f"file=@{__file__}", "--form", "metadata={};type=application/json")
    for i in range(broker_count):
        archive = fetch(f"pulsar-broker-{i}.pulsar-broker-headless:8080{package}")
        expect(f"broker {i} has the package", archive == Path(__file__).read_text(), True)


# ON RELEASES OF THEIR OWN

def rendered(_: Release) -> None:
    """Rendered manifests, as Argo CD applies them: bookies come and go, volumes grow, an autoscaler keeps its number"""
    with new_namespace("rendered") as namespace:
        def sync(bookies: int, *words: str) -> None:
            values = f"renderedManifests=true,keeper.enabled=true,bookkeeper.replicaCount={bookies}"
            command = ("helm", "template", "pulsar", CHART, "-n", namespace, *SETTINGS, "--set", values, *words,
                       "-f", str(HERE / "values/test-cluster.yaml"), "--set", "broker.autoscaling.enabled=true")
            manifest = cluster(*command)
            expect("a second rendering is the same", cluster(*command) == manifest, True)
            kubectl("apply", "-f", "-", stdin=manifest)
            wait_for_keeper("bookie", bookies, namespace)

        sync(4)
        wait_for_pods("broker", 2, namespace)
        token = field("secret/pulsar-keeper", ".data.token", namespace)
        with backlog(url=broker_url(namespace)):
            sync(3, "--set", "bookkeeper.volumes.ledgers.growTo=60Gi,zookeeper.replicaCount=5")
            expect("brokers after a sync", field("statefulset/pulsar-broker", ".spec.replicas", namespace), "2")
            wait_for_keeper("zookeeper", 5, namespace)
            size = field("pvc/pulsar-bookie-ledgers-pulsar-bookie-0", ".spec.resources.requests.storage", namespace)
            expect("the size of a volume", size, "60Gi")
            sync(3)
            wait_for_keeper("zookeeper", 3, namespace)
        expect("the keeper's token stays", field("secret/pulsar-keeper", ".data.token", namespace) == token != "", True)


def accounts(_: Release) -> None:
    """TLS alone on all tiers, and a client outside that logs in with the token of a service account"""
    define_kinds()
    with new_namespace("accounts") as namespace, tempfile.TemporaryDirectory() as folder:
        words = [*ONE_NODE, "-f", str(EXAMPLES / "tls-everywhere.yaml"), "-f", str(EXAMPLES / "service-accounts.yaml"),
                 "--set", "proxy.service.type=NodePort,keeper.enabled=true,components.autorecovery=true"]
        helm_upgrade(namespace, *words)
        authority = make_certificates(namespace, Path(folder))
        helm_upgrade(namespace, *words, *WAIT)
        wait_for_keeper("bookie", 1, namespace)
        for tier, port in (("zookeeper", 2181), ("broker", 6650), ("proxy", 6650)):
            expect(f"{tier} listens on {port}", port in listening_ports(f"pulsar-{tier}-0", namespace), False)
        run_in_toolset(namespace, "geminga", "admin", "namespaces", "grant-permission", "public/default",
                       "--actions", "produce,consume", "--role", f"system:serviceaccount:{namespace}:default")
        token, foreign = (kubectl("create", "token", "default", "-n", namespace, "--audience", audience).strip()
                          for audience in ("pulsar", "other"))
        answer = run_in_toolset(namespace, "geminga", "produce", "t", "-m", "no", "--auth-params", f"token:{foreign}",
                                check=False)
        expect(f"a token for another audience is refused ({answer})", "audience" in answer.lower(), True)
        with backlog(url=node_port_url("pulsar+ssl", "pulsarssl", namespace), login=(str(authority), token)):
            kubectl("delete", "pod", "-n", namespace, "pulsar-broker-0", "pulsar-bookie-0")
            helm_upgrade(namespace, *words, *WAIT)


def secure(_: Release) -> None:
    """The value secure: logins and metrics, the keeper's work, and an upgrade that keeps all secrets"""
    with new_namespace("secure") as namespace, tempfile.TemporaryDirectory() as folder:
        def secret(name: str, key: str) -> str:
            return base64.b64decode(field(f"secret/pulsar-{name}", f".data['{key}']", namespace)).decode()

        def stored(name: str, key: str) -> str:
            path = Path(folder, f"{name}-{key}")
            path.write_text(secret(name, key.replace(".", r"\.")))
            return str(path)

        def status(tier: str, port: int, path: str, *login: str) -> str:
            """Asks a pod by the name in its PodMonitor. 000: the connection was refused."""
            host, address = f"pulsar-{tier}", field(f"pod/pulsar-{tier}-0", ".status.podIP", namespace)
            return cluster("exec", "curl", "--noproxy", "*", "--silent", "--output", "/dev/null", "--write-out",
                           "%{http_code}", "--cacert", authority, "--resolve", f"{host}:{port}:{address}", *login,
                           f"https://{host}:{port}{path}", check=False)

        def secrets() -> str:
            return kubectl("get", "secrets", "-n", namespace, "-l", "release=pulsar", "-o", "jsonpath={..data}")

        values = ["secure=true", "proxy.service.type=NodePort", "keeper.enabled=true", "zookeeper.replicaCount=3",
                  "broker.replicaCount=2", "components.autorecovery=true", "components.mqtt_front=true",
                  "mqtt_front.replicaCount=1", *(f"broker.{name}.enabled=true" for name in ("kafka", "mqtt", "amqp")),
                  *(f"{key}.resources.requests.cpu=10m" for key in ("zookeeper", "bookkeeper", "broker", "mqtt_front"))]
        words = [*ONE_NODE, "--force-conflicts", "--set", ",".join(values)]
        helm_upgrade(namespace, *words, *WAIT)
        authority, first_secrets = stored("ca-tls", "ca.crt"), secrets()
        prometheus = ("--cert", stored("tls-metrics", "tls.crt"), "--key", stored("tls-metrics", "tls.key"))
        for tier in ("zookeeper", "bookie", "recovery"):
            found = [status(tier, 8441, "/metrics", *login) for login in (prometheus, ())]
            expect(f"metrics of {tier}, with and without a login", found, ["200", "000"])
        reader = ("--oauth2-bearer", secret("token-metrics", "TOKEN"))
        administrator = ("--user", f"admin:{secret('administrator', 'PASSWORD')}")
        for tier in ("broker", "proxy"):
            plain = listening_ports(f"pulsar-{tier}-0", namespace) & {6650, 8080, 1883, 5672}
            expect(f"plain ports of {tier}", plain, set())
            found = [status(tier, 8443, path, *login) for path in ("/metrics", "/admin/v2/tenants")
                     for login in (administrator, reader, ())]
            expect(f"{tier} lets in", [code == "200" for code in found], [True, True, False, True, False, False])
        run_in_toolset(namespace, "geminga", "produce", "t", "-m", "hello")
        url = node_port_url("pulsar+ssl", "pulsarssl", namespace)
        with backlog(url=url, login=(authority, secret("token-admin", "TOKEN"))):
            for bookie_count, metadata_count in ((2, 5), (1, 3)):
                helm_upgrade(namespace, *words, "--set", f"bookkeeper.replicaCount={bookie_count}",
                             "--set", f"zookeeper.replicaCount={metadata_count}")
                wait_for_keeper("bookie", bookie_count, namespace)
                wait_for_keeper("zookeeper", metadata_count, namespace)
        expect("the secrets stay", secrets() == first_secrets != "", True)


def outside(_: Release) -> None:
    """Each listener with TLS and a token, for clients that reach only ports of a node"""
    define_kinds()
    ways_in = {"proxy": ("pulsarssl", "https"), "broker-kafka-bootstrap": ("kafka",), "broker-nng": ("nng",),
               "broker": ("mqtts", "wss", "amqps", "amqp-management"), "mqtt-front": ("mqtts", "wss")}
    with new_namespace("outside") as namespace, tempfile.TemporaryDirectory() as folder:
        host = node_address()
        values = ["broker.replicaCount=2", "proxy.autoscaling.enabled=false", f"broker.kafka.outside.host={host}",
                  "components.mqtt_front=true", "mqtt_front.replicaCount=1", "mqtt_front.service.type=NodePort",
                  "mqtt_front.ports.ws=8083", "tls.mqtt_front.enabled=true",
                  "broker.configData.loadBalancerSheddingEnabled=false",  # bundles stay where the client puts them
                  *(f"tls.{key}.ipAddresses[0]={host}" for key in ("proxy", "mqtt_front")),
                  *(f"{key}.resources.requests.cpu=10m" for key in ("zookeeper", "bookkeeper", "broker", "mqtt_front"))]
        words = [*ONE_NODE, "-f", str(EXAMPLES / "tls-and-tokens.yaml"), "-f", str(EXAMPLES / "outside-clients.yaml"),
                 "--set", ",".join(values)]
        helm_upgrade(namespace, *words)
        authority = make_certificates(namespace, Path(folder))
        expect("a warning", "WARNING: these values" in helm_upgrade(namespace, *words, *WAIT), False)
        expect("the port of plain HTTP on the nodes", node_port("broker", "http", namespace), "")
        token = base64.b64decode(field("secret/pulsar-token-admin", ".data.TOKEN", namespace)).decode()
        ports = [f"{port}={node_port(service, port, namespace)}" for service in ways_in for port in ways_in[service]]
        cluster("outside", sys.executable, str(HERE / "outside_clients.py"), host, str(authority), token, *ports)


def store(_: Release) -> None:
    """A release keeps its tenants in the metadata servers of another one"""
    with new_namespace("store") as shared, new_namespace("cluster") as namespace:
        helm_upgrade(shared, *ONE_NODE, "-f", str(EXAMPLES / "metadata-only.yaml"), *WAIT,
                     "--set", "zookeeper.volumes.data.storageClassName=")
        host = f"pulsar-zookeeper.{shared}"
        helm_upgrade(namespace, *ONE_NODE, *WAIT, "--set", f"pulsar_metadata.configurationStore={host}",
                     "--set", "pulsar_metadata.configurationStoreMetadataPrefix=/shared")
        with backlog(url=broker_url(namespace)):
            run_in_toolset(namespace, "geminga", "admin", "tenants", "create", "everywhere")
            tenants = run_in_toolset(namespace, "geminga", "zk", "--server", f"{host}:2181", "ls",
                                     "/shared/admin/policies")
            expect(f"the shared store has the tenant ({tenants})", "everywhere" in tenants, True)


def former(_: Release) -> None:
    """A release of the chart without proxies is upgraded, and its service NAME-proxy always has a pod"""
    with new_namespace("former") as namespace, tempfile.TemporaryDirectory() as folder:
        helm_upgrade(namespace, *ONE_NODE, *WAIT, chart=str(former_chart(Path(folder), WITHOUT_PROXIES)))
        address = field("service/pulsar-proxy", ".spec.clusterIP", namespace)
        with backlog(url=broker_url(namespace)):
            for component in ("broker", "proxy"):
                helm_upgrade(namespace, *ONE_NODE, *WAIT)
                expect("its address", field("service/pulsar-proxy", ".spec.clusterIP", namespace), address)
                expect("its pods", field("service/pulsar-proxy", ".spec.selector.component", namespace), component)
                run_in_toolset(namespace, "geminga", "produce", "t", "-m", "hello", "--url", "pulsar://pulsar-proxy:6650")


SCENARIOS = (proxies, rollback, limits, encrypt, functions, rendered, accounts, secure, outside, store, former)
