"""A cluster of Apache's servers for benchmarks. bin/pulsar starts each with the distribution's configuration file, in
which only addresses, folders and the timeouts of sessions differ. These files sync journals and keep two replicas.
"""

import os
import re
import signal
import subprocess
from pathlib import Path

from tests.interop.support import tiers
from tests.interop.support.servers import free_ports

SESSION_MS = 3_600_000  # outlasts a pause


class Scripted(tiers.Server):
    script = file_name = variable = ""

    def __init__(self, folder: Path, home: Path, keys: dict) -> None:
        text = (home / "conf" / self.file_name).read_text(encoding="utf-8")
        super().__init__(folder, dict(re.findall(r"^(\w\S*?)=(.*)$", text, re.MULTILINE)) | keys, tiers.APACHE)
        self.home = home

    def environment(self) -> dict:
        return os.environ | {self.variable: str(self.file), "PULSAR_LOG_DIR": str(self.folder)}

    def arguments(self) -> list:
        self.write()
        return [self.home / "bin/pulsar", self.script]


class ZooKeeper(Scripted, tiers.Meta):
    script, file_name, variable = "zookeeper", "zookeeper.conf", "PULSAR_ZK_CONF"


class Bookie(Scripted, tiers.Bookie):
    script, file_name, variable = "bookie", "bookkeeper.conf", "PULSAR_BOOKKEEPER_CONF"
    apache_ready = "Started component"  # releases differ in what follows


class Broker(Scripted, tiers.Broker):
    script, file_name, variable = "broker", "broker.conf", "PULSAR_BROKER_CONF"


class ApacheCluster:
    name = "Apache"

    def __init__(self, folder: Path, home: Path, bookies: int) -> None:
        meta, port, http, *ports = free_ports(3 + bookies)
        store = f"zk:127.0.0.1:{meta}"
        self.meta = ZooKeeper(folder / "zookeeper", home, {
            "dataDir": folder / "zookeeper/data", "clientPort": meta, "clientPortAddress": "127.0.0.1",
            "maxSessionTimeout": SESSION_MS, "admin.enableServer": "false", "metricsProvider.className": None})
        self.bookies = [Bookie(folder / str(at), home, {
            "bookiePort": at, "advertisedAddress": "127.0.0.1", "listeningInterface": "lo", "allowLoopback": "true",
            "zkServers": f"127.0.0.1:{meta}", "zkTimeout": SESSION_MS, "prometheusStatsHttpEnable": "false",
            "journalDirectory": folder / f"{at}/journal", "ledgerDirectories": folder / f"{at}/ledgers"})
            for at in ports]
        self.broker = Broker(folder / "broker", home, {
            "clusterName": "bench", "metadataStoreUrl": store, "configurationMetadataStoreUrl": store,
            "metadataStoreSessionTimeoutMillis": SESSION_MS, "bindAddress": "127.0.0.1",
            "advertisedAddress": "127.0.0.1", "brokerServicePort": port, "webServicePort": http})
        self.url, self.servers = self.broker.url, [self.meta, *self.bookies, self.broker]
        try:
            self.meta.start()
            with open(folder / "init.log", "wb") as log:
                subprocess.run([home / "bin/pulsar", "initialize-cluster-metadata",
                                "--cluster", "bench", "--metadata-store", store, "--configuration-metadata-store",
                                store, "--web-service-url", self.broker.http, "--broker-service-url", self.url],
                               env=os.environ | {"PULSAR_LOG_DIR": str(folder)}, check=True, stdout=log, stderr=log)
            tiers.Tiers.start_together([*self.bookies, self.broker])
        except BaseException:
            self.close()
            raise
        self.processes = [server.process for server in self.servers]

    def send_signal(self, number: int) -> None:
        for process in self.processes:
            process.send_signal(number)

    def close(self) -> None:
        for server in self.servers:
            server.stop(signal.SIGKILL)
