"""Follows docs/security.md and docs/tls.md: runs their commands, and restarts a standalone with their settings."""

import os
import re
import signal
import subprocess
import unittest
from pathlib import Path

from tests.interop.support.servers import ROOT, free_ports, program
from tests.interop.support.teams import TIMEOUT_S, request
from tests.interop.listeners.test_pulsar_python import Standalone


class SecurityPage(unittest.TestCase):
    def test_the_commands_work_in_their_order(self):
        server = Standalone()
        self.addCleanup(server.folder.cleanup)
        folder = Path(server.folder.name)
        (folder / "standalone.conf").symlink_to("broker.conf")
        tls, _ = (ROOT / "docs/tls.md").read_text().split("## TLS between the tiers")
        page = ((ROOT / "docs/security.md").read_text() + tls).replace("/etc/geminga", str(folder))
        for standard, port in zip((6651, 8443), free_ports(2), strict=True):
            page = page.replace(str(standard), str(port))
        blocks = re.findall(r"^```(\w*)\n(.*?)^```$", page, re.M | re.S)
        blocks = [(kind, text) for kind, text in blocks if kind]  # test_init_secure.py has the commands of the others
        self.assertEqual({kind for kind, _ in blocks}, {"sh", "properties"})
        server.start()
        self.addCleanup(server.end, signal.SIGTERM)
        for kind, text in blocks:
            if kind == "sh":
                self.run_commands(server, text)
                continue
            with open(folder / "broker.conf", "a") as settings:
                settings.write(text)
            self.assertEqual(server.end(signal.SIGTERM), 0)
            server.start()
        subprocess.run(["openssl", "verify", "-x509_strict", "-CAfile", "ca.pem", "broker.pem"], cwd=folder, check=True,
                       capture_output=True)
        stats = "/admin/v2/persistent/shop/orders/new/stats"
        for token, status in (((folder / "billing.token").read_text().strip(), 200), ("guessed", 401)):
            header = {"Authorization": f"Bearer {token}"}
            self.assertEqual(request(server.http_port, "GET", stats, headers=header)[0], status)
        self.assertEqual(request(server.http_port, "GET", stats)[0], 401)
        self.assertEqual(request(server.http_port, "GET", "/metrics")[0], 200)

    def run_commands(self, server, text):
        """A context tells the commands the ports of this standalone."""
        script = (f"geminga context save page --admin-url http://127.0.0.1:{server.http_port} "
                  f"--service-url {server.url}\ngeminga context use page\n{text}")
        variables = os.environ | {"PATH": f"{Path(program()).parent}:{os.environ['PATH']}", "HOME": server.folder.name,
                                  "XDG_CONFIG_HOME": server.folder.name}
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], cwd=server.folder.name, env=variables,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT_S)
        self.assertEqual(done.returncode, 0, text + done.stderr)


if __name__ == "__main__":
    unittest.main()
