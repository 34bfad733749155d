"""`geminga mqtt-front` on loopback, as a context manager."""

import contextlib
import signal
import urllib.request

from tests.interop.support.mqtt_processes import MqttProcess
from tests.interop.support.servers import START_TIMEOUT_S, free_ports, program


class MqttFront(MqttProcess):
    def __init__(self, url, config=(), mqtt_port=None):
        super().__init__()
        self.mqtt_port = mqtt_port or self.mqtt_port
        self.http_port, = free_ports(1)
        self.file = self.folder / "front.conf"
        lines = [f"brokerServiceURL={url}", f"mqttListeners=mqtt://:{self.mqtt_port}", "bindAddress=127.0.0.1",
                 f"webServicePort={self.http_port}", "numIOThreads=2", *config]
        self.file.write_text("".join(f"{line}\n" for line in lines))

    def command(self):
        return [program(), "mqtt-front", str(self.file)]

    def get(self, path, headers=None):
        request = urllib.request.Request(f"http://127.0.0.1:{self.http_port}{path}", headers=headers or {})
        with urllib.request.urlopen(request, timeout=START_TIMEOUT_S) as answer:
            return answer.read().decode()

    def is_ready(self):
        with contextlib.suppress(OSError):
            return self.get("/ready") == "OK"
        return False

    def serves(self):
        assert self.process.poll() is None, self.whole_log()[-6000:]
        return "geminga mqtt-front is ready" in self.whole_log()

    def __exit__(self, *problem):
        """The front must stop cleanly, which also reports a crash or a sanitizer's finding."""
        try:
            if self.process:
                self.process.send_signal(signal.SIGTERM)
                assert self.process.wait(START_TIMEOUT_S) == 0, self.whole_log()[-6000:]
        finally:
            super().__exit__(*problem)
