"""Runs the MQTT 5 tests from the source archive of paho-mqtt against `geminga standalone`.

    build/venv/bin/python -m tests.interop.paho_suite [--mosquitto] [PART OF A NAME]

The tests stay as they are; only the starting of their broker is replaced. They wait 2 s for an answer, and so need an
idle machine.
"""

import argparse
import importlib.metadata
import signal
import sys
import tarfile
import unittest
from unittest import mock

from tests.interop.support.mqtt_processes import Mosquitto
from tests.interop.support.mqtt_servers import MqttStandalone
from tests.interop.support.registries import fetch, kept

LEFT_OUT = {
    "test_connect_fail": "it dials port 1 and needs no server",
    "test_subscribe_failure": "it needs a forbidden filter that gets code 0x80; Geminga says 0x87, not authorized"}


def source():
    wanted = f"paho-mqtt=={importlib.metadata.version('paho-mqtt')}"

    def make(folder):
        fetch(sys.executable, "-m", "pip", "download", "-q", "--no-deps", "--no-binary=paho-mqtt", wanted, cwd=folder)
        with tarfile.open(next(folder.glob("*.tar.gz"))) as archive:
            member, = (each for each in archive if each.name.endswith("/tests/test_mqttv5.py"))
            (folder / "mqttv5.py").write_bytes(archive.extractfile(member).read())
    return kept("paho-suite", wanted, make)


def load(server, pattern):
    def reboot():
        server.end(signal.SIGKILL)
        server.start()

    sys.modules["mqtt"] = sys.modules["mqtt.brokers"] = mock.Mock()  # Paho's own broker
    sys.path.append(str(source()))
    module = importlib.import_module("mqttv5")
    base = module._TestBase
    base._start_broker = base._test_broker = mock.Mock()
    base._test_broker_port, base._reboot_broker = server.mqtt_port, staticmethod(reboot)
    for name, reason in LEFT_OUT.items():
        setattr(module.Test, name, unittest.skip(reason)(getattr(module.Test, name)))
    loader = unittest.TestLoader()
    loader.testNamePatterns = [f"*{pattern}*"]
    return loader.loadTestsFromModule(module)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mosquitto", action="store_true", help="ask Mosquitto instead")
    parser.add_argument("pattern", nargs="?", default="")
    options = parser.parse_args()
    with Mosquitto() if options.mosquitto else MqttStandalone() as server:
        result = unittest.TextTestRunner(verbosity=2, buffer=True).run(load(server, options.pattern))
    return 0 if result.wasSuccessful() and result.testsRun else 1


if __name__ == "__main__":
    sys.exit(main())
