"""Runs the image and the services of a compose file under containerd, in place of a Docker engine. As there, each
container has its own network on a bridge, ports are mapped by NAT, and a new volume is a copy of the image's folder.

A test needs root and runs @in_own_machine: its processes, mounts and networks end with it.
"""

import contextlib
import functools
import graphlib
import json
import subprocess
import tarfile
import tempfile
import uuid
from pathlib import Path

from tests.interop.support.own_network import in_own_network
from tests.interop.support.servers import ROOT, program, wait_until

IMAGE = "localhost/geminga:test"
NETWORK = "10.198.0"
in_own_machine = functools.partial(
    in_own_network, unshare=("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"))


def run(*words):
    done = subprocess.run(list(map(str, words)), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, (words, done.stdout, done.stderr)
    return done.stdout


def shell(script):
    run("sh", "-ec", script)


class Engine(contextlib.ExitStack):
    """`project` is the output of `docker-compose config --format json`. Services of other images are left out."""

    def __init__(self, project):
        super().__init__()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))  # short, for its sockets
        self.services = {name: spec for name, spec in project["services"].items() if spec["image"] == "geminga"}
        self.configs = project.get("configs", {})
        self.addresses = {name: f"{NETWORK}.{number}" for number, name in enumerate(self.services, 2)}
        self.processes = {}
        self.ctr = ["ctr", "--address", self.folder / "c.sock"]

    def prepare(self):
        run("mount", "-t", "tmpfs", "none", "/run")
        self._start_containerd()
        self._load_image()
        shell(f"""ip link add br0 type bridge; ip address add {NETWORK}.1/24 dev br0; ip link set br0 up
                  echo 1 >/proc/sys/net/ipv4/conf/br0/route_localnet
                  iptables -t nat -A POSTROUTING -o br0 -s 127.0.0.0/8 -j MASQUERADE""")
        for name in self.services:
            self._connect(name)
        (self.folder / "hosts").write_text("127.0.0.1 localhost\n" + "".join(
            f"{address} {name}\n" for name, address in self.addresses.items()))

    def _spawn(self, name, words):
        with open(self.folder / f"{name}.log", "ab") as log:
            return subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)

    def _start_containerd(self):
        config = self.folder / "containerd.toml"
        config.write_text('version = 2\n'
                          'disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n')
        daemon = self.enter_context(self._spawn("containerd", [
            "containerd", "--config", config, "--address", self.folder / "c.sock", "--root", self.folder / "root"]))
        self.callback(daemon.kill)
        wait_until("containerd listens", (self.folder / "c.sock").exists)

    def _load_image(self):
        path = self.folder / "image.tar"
        run(ROOT / "k8s/image/build", "--program", Path(program()).resolve(), "--name", IMAGE, path)
        run(*self.ctr, "images", "import", path)
        with tarfile.open(path) as image:
            manifest = json.load(image.extractfile("manifest.json"))[0]
            self.image = json.load(image.extractfile(manifest["Config"]))["config"]
        shell(f"cd {self.folder}; tar -xOf image.tar {manifest['Layers'][0]} | tar -x --numeric-owner data")

    def _connect(self, name):
        address = self.addresses[name]
        shell(f"""ip netns add {name}; ip link add {name} type veth peer name eth0 netns {name}
                  ip link set {name} master br0 up; ip -n {name} address add {address}/24 dev eth0
                  ip -n {name} link set eth0 up; ip -n {name} link set lo up""")
        for port in self.services[name].get("ports", ()):
            shell(f"iptables -t nat -A OUTPUT -p tcp -d {port['host_ip']} --dport {port['published']} "
                  f"-j DNAT --to {address}:{port['target']}")

    def _mounts(self, service):
        yield self.folder / "hosts", "/etc/hosts", "ro"
        for config in service.get("configs", ()):
            yield self.configs[config["source"]]["file"], config.get("target", f"/{config['source']}"), "ro"
        for volume in service.get("volumes", ()):
            path = self.folder / f"volume-{volume['source']}"
            if not path.exists():
                run("cp", "-a", f"{self.folder}{volume['target']}", path)
            yield path, volume["target"], "rw"

    def up(self):
        """Makes a new container for each service, and waits until all are healthy."""
        needs = {name: service.get("depends_on", ()) for name, service in self.services.items()}
        for name in graphlib.TopologicalSorter(needs).static_order():
            self._start(name)
        for name in self.services:
            self._wait_healthy(name)

    def _start(self, name):
        service = self.services[name]
        for other in service.get("depends_on", ()):
            self._wait_healthy(other)
        entrypoint = service.get("entrypoint") or self.image["Entrypoint"]
        command = service.get("command") or self.image["Cmd"]
        self.processes[name] = self._spawn(name, [
            *self.ctr, "run", "--rm", "--cgroup=", f"--with-ns=network:/run/netns/{name}",
            *(f"--env={key}={value}" for key, value in service.get("environment", {}).items()),
            *(f"--mount=type=bind,src={source},dst={target},options=rbind:{mode}"
              for source, target, mode in self._mounts(service)), IMAGE, name, *entrypoint, *command])
        self.callback(self.stop, name, "SIGKILL")

    def execute(self, name, *command):
        return subprocess.run([*self.ctr, "tasks", "exec", "--exec-id", uuid.uuid4().hex, name, *command],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)

    def _wait_healthy(self, name):
        _, *command = self.services[name].get("healthcheck", {}).get("test") or self.image["Healthcheck"]["Test"]

        def is_healthy():
            assert self.processes[name].poll() is None, (self.folder / f"{name}.log").read_text()
            return self.execute(name, *command).returncode == 0
        wait_until(f"{name} is healthy", is_healthy)

    def stop(self, name, signal):
        """Removes the container and keeps its volumes. Returns its exit status."""
        process = self.processes[name]

        def has_ended():
            subprocess.run([*self.ctr, "tasks", "kill", "--signal", signal, name], capture_output=True, check=False)
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(1)
            return process.poll() is not None
        if process.poll() is None:
            wait_until(f"{name} has ended", has_ended)
        return process.returncode
