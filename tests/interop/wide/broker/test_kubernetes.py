"""A short form of k8s/test/run: the Helm chart on a real Kubernetes of one node. Brokers come and go under load.
Skipped unless root has run 'k8s/test/cluster install', which downloads Kubernetes."""

import importlib
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[4]
PREFIX = os.environ.get("K8S_PREFIX", "/tmp/k8s/conda")


class Chart(unittest.TestCase):
    def run_tool(self, *words):
        return subprocess.run([str(word) for word in words], env=self.environment, cwd=ROOT, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def setUp(self):
        if os.geteuid() or not Path(PREFIX, "bin/kubelet").exists():
            self.skipTest("there is no Kubernetes for tests: run k8s/test/cluster install as root")
        folder = tempfile.TemporaryDirectory(prefix="gk-", dir="/tmp")  # a short path, because of the sockets below it
        self.addCleanup(folder.cleanup)
        self.images = Path(folder.name, "images")
        self.images.mkdir()
        self.environment = os.environ | {"K8S_RUN": f"{folder.name}/run", "K8S_NAME": f"gk{os.getpid()}"}
        # Packages from Debian may be missing yet.
        installed = self.run_tool("k8s/test/cluster", "install")
        self.assertEqual(installed.returncode, 0, installed.stdout)

    def test_the_number_of_brokers_changes_under_load(self):
        image = self.run_tool("k8s/image/build", "--program", os.environ["GEMINGA"], "--name", "localhost/geminga:dev",
                              self.images / "dev.tar")
        self.assertEqual(image.returncode, 0, image.stdout)
        run = self.run_tool(sys.executable, "k8s/test/scenarios.py", "--images", self.images, "--small",
                            "--topics", "10", "--rate", "100")
        self.assertEqual(run.returncode, 0, run.stdout)
        self.assertRegex(run.stdout, r"[1-9]\d* messages, 0 failed; lost, stored twice or out of order: 0")


class Load(unittest.TestCase):
    def test_clients_can_log_more_than_a_pipe_holds_within_a_phase(self):
        with mock.patch.object(sys, "path", [str(ROOT / "k8s/test"), *sys.path]):
            scenarios = importlib.import_module("scenarios")
        script = """echo {}; yes error | head -n 500000; echo '{"sent": 1}'"""
        with subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            with mock.patch.object(subprocess, "Popen", return_value=client):
                load = scenarios.Load(1, 1)
            client.wait(30)
            self.assertEqual(load.stop(), {"sent": 1})
            self.assertRaisesRegex(RuntimeError, "has ended", load.read)
