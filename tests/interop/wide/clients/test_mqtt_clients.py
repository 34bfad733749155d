"""Unmodified MQTT clients: the devices of tests/interop/mqtt_devices, and Mosquitto's commands."""

import http.server
import os
import signal
import subprocess
import sys
import tempfile
import threading
import unittest

from tests.interop.support.browser import Browser
from tests.interop.support.mqtt_processes import mosquitto_program
from tests.interop.support.mqtt_servers import MqttStandalone
from tests.interop.support.mqtt_wire import PATIENCE_S, unique
from tests.interop.support.registries import java_command, npm_packages
from tests.interop.support.servers import ROOT, free_ports

DEVICES = ROOT / "tests/interop/mqtt_devices"
PAYLOADS = [b"", os.urandom(200_000), *(b"%d" % number for number in range(10))]
FORWARDED = {"correlation": b"\0\xff", "user": [("b", "2"), ("b", "1"), ("a", "ü")]}


def java(main):
    return java_command("mqtt", DEVICES, main)


class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        is_script = self.path == "/all.js"
        self.send_response(200)
        self.send_header("Content-Type", f"text/{'javascript' if is_script else 'html'}; charset=utf-8")
        self.end_headers()
        self.wfile.write(self.server.script if is_script else b"<script src=all.js></script>")

    def log_message(self, *_):
        pass


class ClientCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.web_port, = free_ports(1)
        cls.server = cls.enterClassContext(MqttStandalone(flags=["--mqtt-websocket-port", str(cls.web_port)]))

    def start(self, *command, **options):
        process = self.enterContext(subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, **options))
        self.addCleanup(process.kill)
        return process


class Devices(ClientCase):
    def wait_state(self, name, state):
        with self.server.connect() as watcher:
            watcher.subscribe(f"{name}/state", 1)
            while watcher.receive().payload != state:
                pass

    def check_echoes(self, version, name):
        answers = f"{name}/{'answers' if version == 5 else 'out'}"
        self.wait_state(name, b"online")
        with self.server.connect() as peer:
            peer.subscribe(answers, 2)
            for qos in (1, 2, 0):  # QoS 0 comes last, so that the device has no open exchange afterwards
                for payload in PAYLOADS:
                    peer.publish(f"{name}/in", payload, qos, response_topic=answers, **FORWARDED)
                for payload in PAYLOADS:
                    echo = peer.receive()
                    self.assertEqual(echo.payload, payload)
                    self.assertEqual((echo.qos, echo.properties), (qos, FORWARDED if version == 5 else {}))
            peer.publish(f"{name}/state", "checked", 1, True)

    def check_devices(self, names, end):
        """`names` has a running device for each version. They must keep their sessions when the server is killed."""
        for version, name in names.items():
            self.check_echoes(version, name)
        self.server.restart()
        for version, name in names.items():
            self.check_echoes(version, name)
        end()
        for name in names.values():
            self.wait_state(name, b"offline")

    def check_programs(self, commands):
        names = {version: unique() for version in commands}
        running = [self.start(*commands[version], self.server.mqtt_port, version, names[version]) for version in names]
        self.check_devices(names, lambda: [process.kill() for process in running])

    def test_paho_for_python(self):
        self.check_programs(dict.fromkeys((4, 5), [sys.executable, DEVICES / "paho_device.py"]))

    def test_paho_for_c(self):
        program = f"{self.enterContext(tempfile.TemporaryDirectory())}/device"
        subprocess.run(["gcc", "-Wall", "-Werror", "-o", program, DEVICES / "paho_device.c", "-lpaho-mqtt3a"],
                       check=True)
        self.check_programs(dict.fromkeys((4, 5), [program]))

    def test_paho_for_java(self):
        self.check_programs({4: java("Paho3Device"), 5: java("Paho5Device")})

    def test_hivemq(self):
        self.check_programs({5: java("HiveDevice")})

    def test_mqtt_js_in_a_browser(self):
        library = npm_packages(DEVICES, "node-mqtt") / "node_modules/mqtt/dist/mqtt.min.js"
        site = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Page))
        site.script = library.read_bytes() + b"\n" + (DEVICES / "device.js").read_bytes()
        threading.Thread(target=site.serve_forever).start()
        self.addCleanup(site.shutdown)
        browser = self.enterContext(Browser("--disable-features=BackForwardCache"))
        browser.open(f"http://127.0.0.1:{site.server_port}/")
        browser.wait("script", "() => Boolean(window.startDevice)")
        names = {version: unique() for version in (4, 5)}
        for version, name in names.items():
            browser.run("startDevice", self.web_port, version, name)
        self.check_devices(names, lambda: browser.open("about:blank"))


class MosquittoCommands(ClientCase):
    def command(self, name, flags):
        return [mosquitto_program(f"mosquitto_{name}"), "-h", "127.0.0.1", "-p", str(self.server.mqtt_port),
                *flags.split()]

    def output(self, name, flags, stdin=""):
        return subprocess.run(self.command(name, flags), input=stdin, stdout=subprocess.PIPE, text=True, check=True,
                              timeout=PATIENCE_S).stdout

    def test_sessions_and_retained_messages_outlive_a_kill(self):
        names, lines = {version: unique() for version in ("31", "311", "5")}, "".join(f"{at}\n" for at in range(200))
        for version, name in names.items():
            self.output("sub", f"-V {version} -c -i {name} -q 2 -t {name}/+ -E")
            self.output("pub", f"-V {version} -q 2 -t {name}/a -r -l", lines)
        self.server.restart()
        for version, name in names.items():
            self.assertEqual(self.output("sub", f"-V {version} -c -i {name} -q 2 -t other -C 200"), lines)
            self.assertEqual(self.output("sub", f"-V {version} -t {name}/# -C 1 -F %t,%r,%p"), f"{name}/a,1,199\n")

    def test_properties_and_a_will(self):
        name = unique()
        self.output("pub", f"-V 5 -t {name} -r -m x -D publish user-property k v -D publish content-type text")
        device = self.start(*self.command("sub", f"-V 5 -t {name} -F %P,%C,%p --will-topic {name}/will --will-retain "
                                                 "--will-payload gone"), stdout=subprocess.PIPE)
        self.assertEqual(device.stdout.readline(), b"k:v,text,x\n")
        device.send_signal(signal.SIGKILL)
        self.assertEqual(self.output("sub", f"-t {name}/will -C 1"), "gone\n")
