"""kazoo authenticates by SASL (DIGEST-MD5) with the users of a JAAS file."""

import tempfile
import unittest

from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl

from tests.interop.support import kazoo_cases
from tests.interop.support.servers import Ensemble, wait_until

JAAS = """Server {
    org.apache.zookeeper.server.auth.DigestLoginModule required
    user_bob="secret of bob"
    user_root="secret of root";
};
"""


def setUpModule():
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(JAAS)
        file.flush()
        ensemble = Ensemble(options={"java.security.auth.login.config": file.name, "superUser": "root"})
    unittest.addModuleCleanup(ensemble.close)
    kazoo_cases.Base.ensemble = ensemble


def login_of(name, password):
    return {"mechanism": "DIGEST-MD5", "username": name, "password": password}


class SaslTest(kazoo_cases.Base, unittest.TestCase):
    def log_in(self, name, password):
        return self.connect(sasl_options=login_of(name, password))

    def test_sasl_users_have_the_rights_of_their_acls(self):
        bob = self.log_in("bob", "secret of bob")
        bob.create(self.at("a"), b"1", acl=[make_acl("sasl", "bob", all=True)])
        self.assertEqual(bob.get(self.at("a"))[0], b"1")
        self.assertRaises(NoAuthError, self.client.get, self.at("a"))
        self.assertEqual(self.log_in("root", "secret of root").get(self.at("a"))[0], b"1")

    def test_wrong_password_is_refused(self):
        eve = KazooClient(self.ensemble.hosts, sasl_options=login_of("bob", "guess"))
        self.addCleanup(eve.close)
        self.addCleanup(eve.stop)
        states = []
        eve.add_listener(lambda _: states.append(eve.client_state))
        eve.start_async()  # start() reports a time-out if the refusal comes before it returns
        wait_until("the end of the session", lambda: len(states) > 1)
        self.assertEqual(states, ["CONNECTED", "AUTH_FAILED"])


if __name__ == "__main__":
    unittest.main()
