"""Geminga with Kafka's listener. Both classes are context managers, and keep their ports over restarts.

    with KafkaStandalone(["entryFormat=pulsar"]) as server:    # lines of broker.conf
        Producer({"bootstrap.servers": server.bootstrap}); pulsar.Client(server.url); server.ask("GET", "clusters")
"""

import signal
from pathlib import Path

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.regions import Region
from tests.interop.support.servers import free_ports

QUICK = ("groupInitialRebalanceDelayMs=0", "offsetsTopicNumPartitions=4", "kafkaTxnLogTopicNumPartitions=4")


class KafkaStandalone(Region):
    """`geminga standalone`. With `listens` false, the next start has no Kafka port."""

    def __init__(self, config=(), name="standalone", listens=True):
        super().__init__(name, [*QUICK, *config])
        self.kafka_port, = free_ports(1)
        self.bootstrap = f"127.0.0.1:{self.kafka_port}"
        self.listens = listens

    def command(self):
        return [*super().command(), *(("--kafka-port", str(self.kafka_port)) if self.listens else ())]

    def restart(self, number=signal.SIGKILL):
        self.end(number)
        self.start()

    def whole_log(self):
        return Path(self.folder.name, "log").read_text(errors="replace")

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        """The server must stop cleanly, which also reports a crash or a sanitizer's finding."""
        try:
            status = self.end(signal.SIGTERM)
            assert status == 0, f"the server ended with {status}:\n{self.whole_log()[-6000:]}"
        finally:
            self.process.kill()
            self.folder.cleanup()


class KafkaBrokers:
    """Brokers on one bookie and one metadata server. Each of `brokers` is a brokers.Broker with a `bootstrap`."""

    def __init__(self, count, config=(), balances=False, protocol="PLAINTEXT"):
        self.cluster = Cluster(1)
        self.brokers = []
        one_copy = [f"managedLedgerDefault{what}=1" for what in ("EnsembleSize", "WriteQuorum", "AckQuorum")]
        for port in free_ports(count):
            lines = [f"kafkaListeners={protocol}://127.0.0.1:{port}", *one_copy, *QUICK, *config]
            self.brokers.append(Broker(self.cluster, Address(), lines, balances))
            self.brokers[-1].bootstrap = f"127.0.0.1:{port}"
        self.bootstrap = ",".join(broker.bootstrap for broker in self.brokers)
        self.url = "pulsar://" + ",".join(f"127.0.0.1:{broker.address.port}" for broker in self.brokers)

    def ask(self, method, path, body=None):
        """Asks the admin API of the first broker that runs."""
        return next(broker for broker in self.brokers if broker.process).address.ask(method, path, body)

    def restart(self, index, number=signal.SIGKILL):
        self.brokers[index].end(number)
        self.brokers[index].start()

    def __enter__(self):
        try:
            for broker in self.brokers:
                broker.start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_):
        crashes = [broker.log() for broker in self.brokers if broker.process and broker.process.poll() is not None]
        self.close()
        assert not crashes, f"a broker ended by itself:\n{crashes[0]}"

    def close(self):
        for broker in self.brokers:
            broker.close()
        self.cluster.close()
