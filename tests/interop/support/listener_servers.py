"""What the servers of amqp_servers.py, kafka_servers.py and mqtt_servers.py share."""

import re
import signal
import urllib.request
from pathlib import Path

from tests.interop.support.regions import Region
from tests.interop.support.servers import START_TIMEOUT_S

ONE_COPY = [f"managedLedgerDefault{what}=1" for what in ("EnsembleSize", "WriteQuorum", "AckQuorum")]


class ListenerStandalone(Region):
    """`geminga standalone` as a context manager."""

    def restart(self, number=signal.SIGKILL):
        self.end(number)
        self.start()

    def whole_log(self):
        return Path(self.folder.name, "log").read_text(errors="replace")

    def metric(self, name):
        """The sum over all labels."""
        with urllib.request.urlopen(f"{self.http}/metrics", timeout=START_TIMEOUT_S) as answer:
            values = re.findall(rf"^{name}\b.* (\S+)$", answer.read().decode(), re.MULTILINE)
        assert values, f"there is no metric {name}"
        return sum(map(float, values))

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


class ListenerBrokers:
    """Brokers and their bookies.Cluster as a context manager."""

    def __init__(self, cluster, brokers):
        self.cluster, self.brokers = cluster, brokers
        self.url = "pulsar://" + ",".join(f"127.0.0.1:{broker.address.port}" for broker in brokers)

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
