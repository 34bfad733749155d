"""Geminga with Kafka's listener. Both classes are context managers, and keep their ports over restarts.

    with KafkaStandalone(["entryFormat=pulsar"]) as server:    # lines of broker.conf
        Producer({"bootstrap.servers": server.bootstrap}); pulsar.Client(server.url); server.ask("GET", "clusters")
"""

from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker
from tests.interop.support.listener_servers import ONE_COPY, ListenerBrokers, ListenerStandalone
from tests.interop.support.servers import free_ports

QUICK = ("groupInitialRebalanceDelayMs=0", "offsetsTopicNumPartitions=4", "kafkaTxnLogTopicNumPartitions=4")


class KafkaStandalone(ListenerStandalone):
    """`geminga standalone`. With `listens` false, the next start has no Kafka port."""

    def __init__(self, config=(), name="standalone", listens=True):
        super().__init__(name, [*QUICK, *config])
        self.kafka_port, = free_ports(1)
        self.bootstrap = f"127.0.0.1:{self.kafka_port}"
        self.listens = listens

    def command(self):
        return [*super().command(), *(("--kafka-port", str(self.kafka_port)) if self.listens else ())]


class KafkaBrokers(ListenerBrokers):
    """Brokers on one bookie and one metadata server. Each of `brokers` is a brokers.Broker with a `bootstrap`."""

    def __init__(self, count, config=(), balances=False, protocol="PLAINTEXT"):
        cluster, brokers = Cluster(1), []
        for port in free_ports(count):
            lines = [f"kafkaListeners={protocol}://127.0.0.1:{port}", *ONE_COPY, *QUICK, *config]
            brokers.append(Broker(cluster, Address(), lines, balances))
            brokers[-1].bootstrap = f"127.0.0.1:{port}"
        self.bootstrap = ",".join(broker.bootstrap for broker in brokers)
        super().__init__(cluster, brokers)
