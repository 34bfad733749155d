"""Many MQTT connections at several fronts, over a kill of their only broker:

    build/venv/bin/python -m tests.interop.mqtt_crowd [--devices 100000] [--fronts 6]

Each device subscribes to a topic of its own. After the kill each must get a message on its first connection.
"""

import argparse
import contextlib
import re
import subprocess
import time
from pathlib import Path

from tests.interop.support.mqtt_fronts import MqttFront
from tests.interop.support.mqtt_servers import MqttStandalone
from tests.interop.support.servers import program, wait_until


def perf(scenario, server, group, devices, *flags):
    return [program(), "perf", "mqtt", scenario, "-u", f"mqtt://127.0.0.1:{server.mqtt_port}", "--json",
            "--prefix", f"crowd{group}", "--devices", str(devices), *flags]


def total(fronts, metric):
    return sum(int(re.findall(rf"^{metric}\b.* (\d+)$", front.get("/metrics"), re.MULTILINE)[0]) for front in fronts)


def resident_bytes(servers):
    statuses = (Path(f"/proc/{server.process.pid}/status").read_text() for server in servers)
    return sum(int(re.findall(r"VmRSS:\s+(\d+)", status)[0]) << 10 for status in statuses)


def connect_all(stack, broker, fronts, share):
    count, began = share * len(fronts), time.monotonic()
    idle_fronts, idle_broker = resident_bytes(fronts), resident_bytes([broker])
    for group, front in enumerate(fronts):
        command = perf("idle", front, group, share, "--subscribers", str(share),
                       "--source-addresses", f"127.0.0.{group + 2}")
        load = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        stack.callback(load.kill)
        assert any(re.search(r'"kind": ?"connected"', line) for line in load.stdout), "the load has ended"
    print(f"{count} devices have connected and subscribed in {time.monotonic() - began:.1f} s; bytes for each: "
          f"{(resident_bytes(fronts) - idle_fronts) // count} at its front, "
          f"{(resident_bytes([broker]) - idle_broker) // count} at the broker", flush=True)


def reach_all_after_kill(broker, fronts, share):
    count, began = share * len(fronts), time.monotonic()
    broker.restart()
    broker.connect().close()
    for group in range(len(fronts)):
        subprocess.run(perf("fill", broker, group, share, "-m", "1", "-r", "0", "--publishers", "100"), check=True,
                       stdout=subprocess.DEVNULL)
    wait_until("each device has its message", lambda: total(fronts, "geminga_mqtt_messages_sent_total") >= count)
    print(f"each device has got a message {time.monotonic() - began:.1f} s after the kill")
    assert total(fronts, "geminga_listener_connections") == count, "devices were disconnected"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--devices", type=int, default=100000)
    parser.add_argument("--fronts", type=int, default=6)
    options = parser.parse_args()
    share = -(-options.devices // options.fronts)
    with contextlib.ExitStack() as stack:
        broker = stack.enter_context(MqttStandalone())
        fronts = [stack.enter_context(MqttFront(broker.url)) for _ in range(options.fronts)]
        wait_until("the fronts are ready", lambda: all(front.is_ready() for front in fronts))
        connect_all(stack, broker, fronts, share)
        reach_all_after_kill(broker, fronts, share)


if __name__ == "__main__":
    main()
