"""Measures what many users cost `geminga standalone`.

    ./bench users [--users N] [--devices N] [--rounds N] [--seconds N]

publish  Two servers run side by side: one has a single user, the other --users. Each user has a rule of Mosquitto, and
         the publisher also an ACL of Kafka. The figure is the server's CPU time for a message, by MQTT with QoS 1 and
         by Pulsar's protocol without batches. Single rounds differ by 10 % even between equal servers, so the ratio is
         the geometric mean of many, with its 95 % confidence interval.
logins   --devices log in by MQTT at once, each as its own user with PBKDF2 of 4,096 rounds. A device that is turned
         away tries again after a second. Another client publishes 1,000 messages a second, before and meanwhile.
"""

import argparse
import asyncio
import base64
import hashlib
import hmac
import json
import os
import signal
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.bench import with_clients  # noqa: E402

with_clients.enter("BENCH_USERS")

from tests.bench.compare import allow_all_files, cpu_s, paired_ratio, resident_bytes, wait_quiet  # noqa: E402
from tests.interop.support import mqtt_wire, teams  # noqa: E402
from tests.interop.support.mqtt_processes import UNAVAILABLE, MqttProcess  # noqa: E402
from tests.interop.support.servers import free_ports, program  # noqa: E402

BATCH = 10_000
GOAL = 1.03
STALL_MS = 100
QUIET_S = 3
LOGINS_S = 600
PASSWORD = "secret"
RULES = "namespaces/public/default/rules"


def text(data):
    return base64.b64encode(data).decode()


def scram_hash():
    salt = os.urandom(16)
    salted = hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), salt, 4096)
    stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    return f"SCRAM-SHA-256$4096:{text(salt)}${text(stored)}:{text(hmac.digest(salted, b'Server Key', 'sha256'))}"


class Server(MqttProcess):
    def __init__(self):
        super().__init__()
        self.port, self.http_port = free_ports(2)
        lines = (*teams.TOKENS, "authenticationProviders=AuthenticationProviderToken,AuthenticationProviderBasic")
        (self.folder / "standalone.conf").write_text("".join(f"{line}\n" for line in lines))
        (self.folder / "password").write_text(PASSWORD)

    def command(self):
        return [os.path.abspath(program()), "standalone", "--data-dir=data", "--config=standalone.conf",
                "--meta-port=0", "--bookie-port=0", f"--broker-port={self.port}", f"--http-port={self.http_port}",
                f"--mqtt-port={self.mqtt_port}"]

    def probe(self):
        return mqtt_wire.Client(self.mqtt_port, username="root", password=teams.token({"sub": "root"}))

    def edit(self, path, edits):
        for at in range(0, len(edits), BATCH):
            status, answer = teams.request(self.http_port, "POST", f"/admin/v2/{path}", edits[at:at + BATCH], "root")
            if status != 200 or '"reason"' in answer:
                raise RuntimeError(f"POST {path}: {status} {answer[:300]}")

    def fill(self, users, devices):
        """Users that never log in share a hash, which takes long to make."""
        hashes = [scram_hash() for _ in range(devices + 1)]
        names = [f"device-{number}" for number in range(users - 1)]
        began = time.monotonic()
        self.edit("users", [{"name": name, "hash": hashes[min(at, devices)]}
                            for at, name in enumerate([*names, "publisher"])])
        self.edit(RULES, [{"principal": f"User:{name}",
                           "add": {"mosquitto": [{"access": "readwrite", "topic": f"devices/{name}/#"}]}}
                          for name in names])
        self.edit(RULES, [{"principal": "User:publisher", "add": {
            "mosquitto": [{"access": "readwrite", "topic": "#"}],
            "kafka": [{"permission": "Allow", "operation": "All", "resourceType": "Topic", "name": "load"}]}}])
        return time.monotonic() - began

    def mqtt_load(self, *flags):
        return [program(), "perf", "mqtt", "-u", f"mqtt://127.0.0.1:{self.mqtt_port}", "--json", "--username=publisher",
                f"--password={PASSWORD}", *flags]

    def pulsar_load(self, *flags):
        return [program(), "perf", "produce", "load", f"--service-url=pulsar://127.0.0.1:{self.port}", "--json",
                "--user=publisher", f"--password-file={self.folder}/password", "--disable-batching", *flags]


def cpu_us(server, protocol, seconds):
    timing = ("--rate=0", f"--test-duration={seconds}")
    command = (server.mqtt_load("--publishers=100", *timing) if protocol == "MQTT" else
               server.pulsar_load("--size=100", *timing))
    before = cpu_s(server.process)
    lines = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=True).stdout.splitlines()
    whole = json.loads(lines[-1])
    return 1e6 * (cpu_s(server.process) - before) / (
        whole["published"]["count"] if protocol == "MQTT" else whole["messages"])


def publishes_measure(one, many, options):
    print(f"\n| CPU, µs a publish | 1 user | {options.users:,} users | ratio | interval | goal of {GOAL} |")
    print("| --- | ---: | ---: | ---: | ---: | --- |")
    for protocol in ("MQTT", "Pulsar"):
        costs = {one: [], many: []}
        wait_quiet(QUIET_S)
        with ThreadPoolExecutor(2) as pool:
            for number in range(options.rounds + 1):
                rounds = {server: pool.submit(cpu_us, server, protocol, options.seconds)
                          for server in ((one, many) if number % 2 else (many, one))}
                for server, cost in rounds.items():
                    costs[server].append(cost.result())
        few, lots = costs[one][1:], costs[many][1:]  # the first round warms up
        print(f"| {protocol} | {statistics.median(few):.2f} | {statistics.median(lots):.2f} | "
              f"{paired_ratio(few, lots, GOAL)} |", flush=True)


async def device_log_in(port, name, writers):
    """Returns how often it was turned away."""
    for refusals in range(LOGINS_S):
        try:
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            writer.write(mqtt_wire.connect_packet(4, name, username=name, password=PASSWORD))
            code = (await reader.readexactly(4))[3]
        except (ConnectionError, asyncio.IncompleteReadError):
            code, writer = UNAVAILABLE[0], None
        if code == 0:
            writers.append(writer)
            return refusals
        if code not in UNAVAILABLE:
            break
        if writer:
            writer.close()
        await asyncio.sleep(1)
    raise RuntimeError(f"{name} was refused with {code}")


async def devices_log_in(port, count):
    writers, began = [], time.monotonic()
    refusals = await asyncio.gather(*(device_log_in(port, f"device-{at}", writers) for at in range(count)))
    return time.monotonic() - began, sum(refusals)


def beside_publisher(server, work):
    """Returns the result of `work`, and the publisher's latencies meanwhile."""
    with subprocess.Popen(server.mqtt_load("--rate=1000", "--max-outstanding=1000"), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE) as load:
        try:
            load.stdout.readline()  # it has connected
            result = work()
        finally:
            load.send_signal(signal.SIGINT)
        return result, json.loads(load.stdout.readlines()[-1])["published"]["latencyMs"]


def logins_measure(server, options):
    wait_quiet(QUIET_S)
    _, alone = beside_publisher(server, lambda: time.sleep(QUIET_S))
    (seconds, refusals), beside = beside_publisher(
        server, lambda: asyncio.run(devices_log_in(server.mqtt_port, options.devices)))
    print(f"\n{options.devices:,} devices logged in within {seconds:.1f} s, after {refusals:,} refusals")
    print("\n| another client's publish, ms | p50 | p99 | max |\n| --- | ---: | ---: | ---: |")
    for title, latency in (("alone", alone), ("beside the logins", beside)):
        print(f"| {title} | {latency['p50']:.2f} | {latency['p99']:.2f} | {latency['max']:.2f} |")
    print(f"\nThe goal of no stall of {STALL_MS} ms is {'met' if beside['max'] < STALL_MS else 'MISSED'}")


def main():
    parser = argparse.ArgumentParser(prog="./bench users", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("users", 100_000), ("devices", 10_000), ("rounds", 100), ("seconds", 1)):
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    if min(vars(options).values()) < 1 or options.devices >= options.users:
        parser.error("all numbers are at least 1, and there are more users than devices")
    allow_all_files()
    with Server() as one, Server() as many:
        one.fill(1, 0)
        seconds = many.fill(options.users, options.devices)
        for server in (one, many):
            server.end(signal.SIGTERM)
            began = time.monotonic()
            server.start()
        print(f"{options.users:,} users and rules: imported in {seconds:.1f} s; a start takes "
              f"{time.monotonic() - began:.1f} s, and "
              f"{(resident_bytes(many.process) - resident_bytes(one.process)) >> 20} MiB more", flush=True)
        publishes_measure(one, many, options)
        logins_measure(many, options)


if __name__ == "__main__":
    main()
