"""What a server says at its start about the defaults that differ from those of the release before."""

import re
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from tests.interop.support.servers import START_TIMEOUT_S, program, unpack_release, wait_until

LOGINS = ("authenticationEnabled=true", "superUserRoles=admin",
          "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderBasic")


class ChangedDefaults(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="defaults-")))

    def notices(self, *lines, flags=()):
        """Starts and stops a standalone, and returns the notices in its log."""
        (self.folder / "conf").write_text("".join(f"{line}\n" for line in lines))
        log = self.folder / "log"
        with log.open("wb") as output:
            server = subprocess.Popen([program(), "standalone", "--data-dir", self.folder / "d", "--config",
                                       self.folder / "conf", "--broker-port", "0", "--http-port", "0", *flags],
                                      stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        try:
            wait_until("the start", lambda: server.poll() is not None or "is ready" in log.read_text())
        finally:
            server.send_signal(signal.SIGTERM)
            self.assertEqual(server.wait(START_TIMEOUT_S), 0, log.read_text())
        return "\n".join(re.findall(r"since 0\.5, (.*)", log.read_text()))

    def test_a_new_cluster_says_nothing(self):
        for _ in range(2):
            self.assertEqual(self.notices(*LOGINS), "")

    def test_an_upgraded_cluster_names_what_its_configuration_leaves_to_them(self):
        unpack_release("292d6dc4", self.folder)
        plain = self.notices()
        for key in ("defaultRetentionTimeInMinutes", "brokerDeleteInactiveTopicsEnabled", "metaPort",
                    "replicationStartAt"):
            self.assertIn(key, plain)
        secured = self.notices(*LOGINS, flags=("--mqtt-port", "0"))
        for key in ("authorizationEnabled", "metricsRoles", "amqTopic", "geminga.mqttDropWhenFull"):
            self.assertIn(key, secured)
            self.assertNotIn(key, plain)
        stated = self.notices(*LOGINS, "authorizationEnabled=false", "defaultRetentionTimeInMinutes=0",
                              flags=("--meta-port", "0"))
        for key in ("authorizationEnabled", "replicatorRoles", "defaultRetentionTimeInMinutes", "metaPort"):
            self.assertNotIn(key, stated)


if __name__ == "__main__":
    unittest.main()
