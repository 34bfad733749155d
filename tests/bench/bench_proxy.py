"""Measures the CPU time for a GiB through `geminga proxy` and through Apache Pulsar's proxy, and the memory of an idle
tunnel.

    ./bench proxy [--only plain|tls] [--seconds N] [--warm-up N] [--tunnels N]

Both proxies stand in front of the same `geminga standalone`: first without TLS, then with TLS on both sides. Apache's
has the options of its own start script that concern speed, and its default of copying plain tunnels with splice.
`geminga perf` sends to a non-persistent topic and receives from it through the proxy, as fast as it can. The broker
counts the bytes, in both directions. The time is that of the proxy's process, in user and kernel mode. Memory
is the growth of the resident set, which leaves out the kernel's two sockets.
"""

import argparse
import json
import re
import resource
import socket
import ssl
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT))

from tests.bench.compare import cpu_s  # noqa: E402
from tests.bench.pulsar_servers import Geminga, add_apache_option, compared_pulsar  # noqa: E402
from tests.interop.support.certificates import Certificates  # noqa: E402
from tests.interop.support.proxies import CONNECTED, ApacheProxy, Peer, Proxy  # noqa: E402
from tests.interop.support.servers import free_ports, program, wait_until  # noqa: E402

GIB = 1 << 30
CPU_GOAL, MEMORY_GOAL = 1 / 3, 8 << 10
LOADS = {"1 KiB, batched": ("-s", "1K"), "1 KiB, single": ("-s", "1K", "-db"),
         "256 KiB": ("-s", "256K", "-db", "-o", "32")}
JAVA = ("-Xms2g", "-Xmx2g", "-XX:MaxDirectMemorySize=4g", "-XX:+UseZGC", "-XX:+PerfDisableSharedMem",
        "-XX:+AlwaysPreTouch", "-Dio.netty.tryReflectionSetAccessible=true",
        "-Dpulsar.allocator.exit_on_oom=true", "-Dio.netty.recycler.maxCapacityPerThread=4096",
        *(f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in ("java.nio", "jdk.internal.misc", "sun.net")))


class Route:
    """How clients reach a proxy, and how it reaches the broker. Without `certificates` both sides are plain."""

    def __init__(self, broker, certificates=None, https_port=None):
        self.broker, self.port = broker, free_ports(1)[0]
        self.name = "tls" if certificates else "plain"
        self.broker_url = broker.tls_flags[1] if certificates else broker.url
        self.context = None
        self.keys = ["numIOThreads=", f"servicePort={self.port}"]
        self.flags = ["--service-url", f"pulsar://127.0.0.1:{self.port}"]
        if certificates:
            path = certificates.path
            self.context = ssl.create_default_context(cafile=path("ca.pem"))
            self.flags = ["--service-url", f"pulsar+ssl://127.0.0.1:{self.port}", *broker.tls_flags[2:]]
            self.keys = ["numIOThreads=", f"servicePortTls={self.port}", "tlsEnabledWithBroker=true",
                         f"tlsCertificateFilePath={path('server.pem')}", f"tlsKeyFilePath={path('server.key')}",
                         f"brokerClientTrustCertsFilePath={path('ca.pem')}", f"brokerServiceURLTLS={self.broker_url}",
                         f"brokerWebServiceURLTLS=https://127.0.0.1:{https_port}"]
        self.keys.append(f"brokerProxyAllowedTargetPorts={self.broker_url.rsplit(':', 1)[1]}")

    def tunnel_open(self):
        sock = socket.create_connection(("127.0.0.1", self.port))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # CONNECT would wait 40 ms behind the handshake
        peer = Peer(self.context.wrap_socket(sock, server_hostname="localhost") if self.context else sock)
        if peer.connect(self.broker_url.split("://")[1])[0] != CONNECTED:
            raise RuntimeError("a tunnel was refused")
        return peer


def resident_bytes(proxy):
    return int(re.findall(r"VmRSS:\s*(\d+)", Path(f"/proc/{proxy.process.pid}/status").read_text())[0]) << 10


def stats_of(broker, topic):
    try:
        with urllib.request.urlopen(f"{broker.admin}/{topic.replace('://', '/')}/stats", timeout=60) as answer:
            return json.load(answer)
    except OSError:
        return {}


def cpu_per_gib(route, proxy, name, flags, seconds):
    """Returns CPU seconds for a GiB, and GiB for a second."""
    broker, topic = route.broker, f"non-persistent://public/default/{route.name}-{name}"
    perf = [program(), "perf"]
    with subprocess.Popen([*perf, "consume", topic, *route.flags], stdout=subprocess.DEVNULL) as consumer:
        try:
            wait_until("the consumer has subscribed", lambda: stats_of(broker, topic).get("subscriptions"))
            before = cpu_s(proxy.process)
            subprocess.run([*perf, "produce", topic, *route.flags, "-r", "0", "-time", str(seconds), *flags],
                           stdout=subprocess.DEVNULL, check=True)
            used, stats = cpu_s(proxy.process) - before, stats_of(broker, topic)
        finally:
            consumer.kill()
    carried = (stats["bytesInCounter"] + stats["bytesOutCounter"]) / GIB
    return used / carried, carried / seconds


def idle_tunnel_bytes(route, proxy, count):
    """The first tenth of the tunnels makes the process allocate what it needs only once."""
    peers = []

    def open_tunnels(more):
        peers.extend(route.tunnel_open() for _ in range(more))
        return resident_bytes(proxy)
    before = open_tunnels(count // 10)
    grown = open_tunnels(count) - before
    for peer in peers:
        peer.sock.close()
    return grown / count


def measure(route, proxy, name, options):
    """Memory is measured first, since the load leaves free memory that tunnels would use."""
    proxy.start()
    try:
        memory = idle_tunnel_bytes(route, proxy, options.tunnels) if name == "geminga" else None
        for index, flags in enumerate(LOADS.values()):
            if name != "geminga":
                cpu_per_gib(route, proxy, f"warm-{index}", flags, options.warm_up)
        return memory, [cpu_per_gib(route, proxy, f"{name}-{index}", flags, options.seconds)
                        for index, flags in enumerate(LOADS.values())]
    finally:
        proxy.close()


def compare(route, home, options):
    urls = route.broker.url, route.broker.admin.removesuffix("/admin/v2")
    memory, ours = measure(route, Proxy(*urls, route.keys), "geminga", options)
    _, theirs = measure(route, ApacheProxy(home, *urls, route.keys, JAVA), "apache", options)
    print(f"\n| {route.name} | CPU s/GiB, geminga | Apache | ratio | GiB/s, geminga | Apache |")
    print("| --- | --- | --- | --- | --- | --- |")
    for load, (our_cpu, our_rate), (their_cpu, their_rate) in zip(LOADS, ours, theirs):
        ratio = our_cpu / their_cpu
        print(f"| {load} | {our_cpu:.3f} | {their_cpu:.3f} | {ratio:.2f}{'' if ratio <= CPU_GOAL else ', missed'} "
              f"| {our_rate:.2f} | {their_rate:.2f} |")
    print(f"\nAn idle tunnel takes {memory / 1024:.1f} KiB{'' if memory <= MEMORY_GOAL else ', missed'}.", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=("plain", "tls"))
    parser.add_argument("--seconds", type=int, default=8, help="of each load")
    parser.add_argument("--warm-up", type=int, default=15, help="seconds of each load in which Java compiles its code")
    parser.add_argument("--tunnels", type=int, default=4000)
    add_apache_option(parser)
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    home = compared_pulsar(options)
    print(f"The goals are a ratio of {CPU_GOAL:.2f} and {MEMORY_GOAL >> 10} KiB for an idle tunnel, at most.")
    with tempfile.TemporaryDirectory(prefix="bench-proxy-") as folder:
        certificates, https_port = Certificates(folder), free_ports(1)[0]
        broker = Geminga(Path(folder), {"webServicePortTls": https_port}, certificates)
        try:
            for route in (Route(broker), Route(broker, certificates, https_port)):
                if options.only in (None, route.name):
                    compare(route, home, options)
        finally:
            broker.end()


if __name__ == "__main__":
    main()
