"""The drill of a standby cluster, by the commands of docs/failover.md: seed, planned switch, forced promotion, export
and failback. Both clusters are as `geminga init --secure` makes them, and clients of five protocols publish throughout.
"""

import base64
import contextlib
import http.client
import json
import os
import re
import signal
import socket
import struct
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path

from confluent_kafka import TopicPartition

from tests.interop.cli.test_init_secure import Case
from tests.interop.support.host_cluster import HostCluster
from tests.interop.support.moving_clients import KINDS, PATIENCE_S, Access
from tests.interop.support.own_network import in_own_network
from tests.interop.support.servers import freeze, wait_until

HTTP_PORT = 8443
CLIENT_PORTS = {6651, 9093, 8883, 8084, 5671, 15671, 9876, 8085}
AUDIT_MESSAGES, RECEIPTS = 1030, 3
SPACE, TOPICS = "/admin/v2/namespaces/public/default", "/admin/v2/persistent/public/default"
SETTINGS = ("rocketmqListeners=rocketmq+ssl://:9876", "geminga.schemaRegistryPortTls=8085", "numIOThreads=2",
            "geminga.amqpStatisticsIntervalMs=500",
            # A cluster without the retention would soon drop most messages.
            "managedLedgerMaxEntriesPerLedger=50", "managedLedgerMinLedgerRolloverTimeMinutes=0",
            "retentionCheckIntervalInSeconds=2")


class Region(HostCluster):
    def __init__(self, name, number, bookies):
        super().__init__(tuple(f"127.0.{number}.{n}" for n in (1, 2, 3)), bookie=bookies, broker=2)
        self.name, self.brokers = name, self.hosts[:2]
        self.url = "https://" + ",".join(f"{host}:{HTTP_PORT}" for host in self.brokers)

    def broker_processes(self):
        return [self.processes[host, "broker"] for host in self.brokers]

    def client_ports(self):
        """Returns the ports of CLIENT_PORTS on which each broker listens."""
        rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
        addresses = [[int(part, 16) for part in row[1].split(":")] for row in rows if row[3] == "0A"]
        return [{port for address, port in addresses if struct.pack("=I", address) == socket.inet_aton(host)}
                & CLIENT_PORTS for host in self.brokers]

    def last_lines(self):
        return "".join(f"==== {self.name}, {host}\n{self.log(host, 'broker')[-6000:]}" for host in self.brokers)


class Drill(Case):
    def set_up(self):
        self.key = self.folder / "standby.key"
        self.key.write_text(os.urandom(32).hex())
        self.east, self.west = self.enterContext(Region("east", 1, 3)), self.enterContext(Region("west", 2, 2))
        for region, more in (self.east, ()), (self.west, ("geminga.startAsStandby=true",)):
            region.start("--secure", "--authority", self.folder / "authority", settings=(
                *SETTINGS, f"geminga.regionName={region.name}", f"geminga.standbyKeyFile={self.key}", *more))
        home, brokers = self.east.folder / self.east.hosts[0], self.east.brokers + self.west.brokers
        self.admin = Access(brokers, str(home / "ca.pem"), "admin", (home / "admin.password").read_text().strip())
        self.shop = self.admin._replace(user="shop", password=os.urandom(8).hex())
        self.client_conf = home / "client.conf"

    # COMMANDS AND REQUESTS

    def region(self, *words, **more):
        return self.run_command("region", *words, "--standby-key-file", self.key, **more)

    def status(self, region):
        return json.loads(self.region("standby", "--url", region.url, "--json"))

    def request(self, host, method, path, body=None, port=HTTP_PORT):
        login = base64.b64encode(f"{self.admin.user}:{self.admin.password}".encode()).decode()
        with contextlib.closing(http.client.HTTPSConnection(host, port, timeout=PATIENCE_S,
                                                            context=self.admin.context())) as peer:
            peer.request(method, path, None if body is None else json.dumps(body),
                         {"Authorization": f"Basic {login}", "Content-Type": "application/json"})
            answer = peer.getresponse()
            if answer.status == http.HTTPStatus.TEMPORARY_REDIRECT:
                host, path = re.fullmatch(r"https://(.*?):\d+(.*)", answer.headers["Location"]).groups()
                return self.request(host, method, path, body, port)
            return answer.status, answer.read().decode()

    def ask(self, region, *arguments, **options):
        status, text = self.request(region.brokers[0], *arguments, **options)
        self.assertLess(status, 300, text)
        return json.loads(text or "null")

    def traffic_of(self, name):
        return next(traffic for traffic in self.traffics if traffic.name == name)

    # WHAT A CLUSTER HAS BESIDE MESSAGES

    def furnish(self):
        self.run_command("users", "add", "shop", input=f"{self.shop.password}\n")
        self.run_command("users", "add-rule", "shop", "kafka", "deny", "read", "topic:salaries")
        self.ask(self.east, "POST", f"{SPACE}/permissions/shop", ["produce", "consume"])
        self.run_command("admin", "namespaces", "set-retention", "public/default", "--time", "30d", "--size", "-1")
        self.run_command("produce", "audit", "-db", "-m", "x", "-n", AUDIT_MESSAGES)
        self.ask(self.east, "POST", "/subjects/orders-value/versions", {"schema": '"string"'}, port=8085)
        for topic in "kafka", "debit", "credit", "rocketmq":
            self.ask(self.east, "PUT", f"{TOPICS}/{topic}/partitions", 1)
        self.traffics = [self.enterContext(kind(self.shop)) for kind in KINDS]
        self.wait_receipts()
        self.ask(self.east, "PUT", f"{TOPICS}/pulsar/subscription/s", {"ledgerId": -1, "entryId": -1})
        self.ask(self.east, "POST", f"{TOPICS}/pulsar/subscription/s/skip/3")
        with self.traffic_of("kafka").consumer() as consumer:
            consumer.commit(offsets=[TopicPartition("kafka", 0, 3)], asynchronous=False)
        with self.traffic_of("rocketmq").connect() as wire:
            wire.commit("billing", "rocketmq", 3).ok()

    def state(self, region):
        url = f"--url=pulsar+ssl://{region.brokers[0]}:6651"
        audit = self.run_command("read", "audit", "-m", "earliest", "-n", "0", "--stop-at-end", "--json", url)
        state = {path: self.ask(region, "GET", path) for path in (
            "/admin/v2/users", f"{SPACE}/permissions", f"{SPACE}/retention",
            "/admin/v2/schemas/public/default/pulsar/schemas")}
        state["audit"] = [line for line in audit.splitlines() if line.startswith("{")]
        state["rule"] = self.run_command("users", "can", "shop", "consume", "salaries", "--url", region.url, status=1)
        state["registry"] = self.ask(region, "GET", "/subjects/orders-value/versions/1", port=8085)
        cursors = self.ask(region, "GET", f"{TOPICS}/pulsar/internalStats")["cursors"]
        state["pulsar"] = cursors["s"]["markDeletePosition"]
        with self.traffic_of("kafka").consumer() as consumer:
            state["kafka"] = consumer.committed([TopicPartition("kafka", 0)], PATIENCE_S)[0].offset
        with self.traffic_of("rocketmq").connect() as wire:
            state["rocketmq"] = wire.committed("billing", "rocketmq").ok().number("offset")
        return state

    def metric_names(self, region):
        names = set()
        for host in region.brokers:
            status, text = self.request(host, "GET", "/metrics")
            self.assertEqual(status, 200, text)
            series = [line.rpartition(" ")[0] for line in text.splitlines() if not line.startswith("#")]
            self.assertEqual(len(series), len(set(series)), "a series is there twice")
            names |= set(re.findall(r"^# TYPE (\S+)", text, re.MULTILINE))
        return names

    # CHECKS

    def wait_receipts(self):
        for traffic, count in [(traffic, len(traffic.confirmed)) for traffic in self.traffics]:
            traffic.wait_confirmed(count + RECEIPTS)

    def wait_cut(self, standby):
        """Waits until the standby has all that is confirmed now."""
        now_ms = time.time() * 1000
        wait_until("a cut is complete", lambda: (self.status(standby).get("cut") or {}).get("timeMs", 0) > now_ms)

    def missing(self, traffic):
        """Returns the confirmed payloads that the serving cluster lacks. The others have their ids or offsets."""
        confirmed, found = traffic.confirmed.copy(), traffic.stored()
        positions = [receipt.position for receipt in confirmed.values() if receipt.position is not None]
        self.assertEqual(len(positions), len(set(positions)), f"{traffic.name} has confirmed a position twice")
        payloads = {payload for payload, _ in found}
        moved = {(payload, confirmed[payload].position) for payload in payloads & confirmed.keys()} - set(found)
        self.assertEqual(moved, set())
        return confirmed.keys() - payloads

    def check_serving(self, region, other):
        """Returns the missing payloads of all protocols."""
        wait_until(f"{region.name} listens", lambda: region.client_ports() == [CLIENT_PORTS] * 2)
        self.assertEqual(other.client_ports(), [set(), set()])
        self.wait_receipts()
        with ThreadPoolExecutor(len(self.traffics)) as pool:
            missing = set().union(*pool.map(self.missing, self.traffics))
        self.assertEqual(self.state(region), self.first_state)
        wait_until("all metrics are back", lambda: self.first_metrics <= self.metric_names(region))
        return missing

    # THE STEPS

    def seed(self):
        self.furnish()
        self.first_state, self.first_metrics = self.state(self.east), self.metric_names(self.east)
        self.assertEqual((len(self.first_state["audit"]), self.first_state["kafka"], self.first_state["rocketmq"]),
                         (AUDIT_MESSAGES, 3, 3))
        self.region("standby", "--active", self.east.url, "--url", self.west.url)
        self.wait_cut(self.west)
        self.assertIn("geminga_standby_cut_age_seconds", self.metric_names(self.west))
        self.assertIn("serves no clients (standby)", self.request(self.west.brokers[0], "GET", "/console")[1])

    def switch(self, source, target):
        self.region("switch", "--to", target.name, "--url", source.url)
        missing = self.check_serving(target, source)
        self.wait_cut(source)
        return missing

    def lose(self, primary, standby):
        """Returns the time of the cut. The standby stands still while the primary confirms its last messages."""
        self.assertIn("--force", self.region("promote", "--url", standby.url, status=1))
        for process in standby.broker_processes():
            freeze(process)
        self.wait_receipts()
        for process in primary.processes.values():
            process.kill()
        for process in primary.processes.values():
            process.wait()
        for process in standby.broker_processes():
            process.send_signal(signal.SIGCONT)
        printed = self.region("promote", "--url", standby.url)
        return datetime.fromisoformat(re.search(r"confirmed before (\S+)", printed)[1]).timestamp() * 1000

    def fail_over(self, primary, standby):
        """Returns the payloads that were lost."""
        cut_ms = self.lose(primary, standby)
        lost = self.check_serving(standby, primary)
        for traffic in self.traffics:
            times = [receipt.time_ms for payload, receipt in traffic.confirmed.copy().items() if payload in lost]
            self.assertTrue(times, f"{traffic.name} has no tail")
            self.assertGreaterEqual(min(times), cut_ms, traffic.name)
        return lost

    def fence(self, former):
        former.launch_all()
        former.wait_ready()
        wait_until("the former primary is fenced", lambda: self.status(former)["role"] == "fenced")
        for host in former.brokers:
            self.assertNotIn("is ready broker=", former.log(host, "broker"))

    def exported(self, former):
        def has_succeeded():
            try:
                self.region("export", "--to", self.folder / "export", "--url", former.url)
            except AssertionError as failure:
                self.assertIn("session not expired", str(failure))
                return False
            return True
        wait_until("the sessions of the killed brokers expire", has_succeeded)
        # A commit may be confirmed before the topics have its markers.
        return {json.loads(line)["content"] for kind in ("messages", "uncommitted")
                for file in self.folder.glob(f"export/{kind}/*.json") for line in file.read_text().splitlines()}

    def shut_down(self):
        for traffic in self.traffics:
            traffic.close()
        for process in (processes := self.east.broker_processes() + self.west.broker_processes()):
            process.terminate()
        self.assertEqual([process.wait(PATIENCE_S) for process in processes], [0] * len(processes))

    def drill(self, east, west):
        self.seed()
        self.assertEqual(self.switch(east, west), set())
        lost = self.fail_over(west, east)
        self.fence(west)
        self.assertEqual(lost - self.exported(west), set())
        follow = ("standby", "--active", east.url, "--url", west.url)
        self.assertIn("--discard", self.region(*follow, status=1))
        self.region(*follow, "--discard")
        self.wait_cut(west)
        self.assertEqual(self.switch(east, west), lost)
        self.shut_down()

    @in_own_network
    def test_switch_failover_and_failback_under_the_load_of_five_protocols(self):
        self.set_up()
        try:
            self.drill(self.east, self.west)
        except BaseException:
            print(self.east.last_lines(), self.west.last_lines(), file=sys.stderr)
            raise


if __name__ == "__main__":
    unittest.main()
