"""MQTT clients with tokens, passwords and certificates."""

import base64
import json
import select
import subprocess
import time
import urllib.request

from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.mqtt.test_mqtt_transports import PortsCase
from tests.interop.support import mqtt_wire as wire
from tests.interop.support.mqtt_wire import PATIENCE_S, Connection, Will, unique
from tests.interop.support.servers import wait_until

AGAIN, BAD_LOGIN, NOT_AUTHORIZED = 0x19, 0x86, 0x87
ADMIN = token({"sub": "admin"})


def inline(data):
    return f"data:;base64,{base64.b64encode(data).decode()}"


def renewal(credentials):
    return wire.reason_packet(wire.AUTH, AGAIN, auth_method="token", auth_data=credentials)


class LoginsTest(PortsCase):
    @classmethod
    def setUpClass(cls):
        users = b"ann:" + subprocess.check_output(["openssl", "passwd", "-apr1", "se:cret"])
        users += b"costly:$2y$12$" + b"." * 53
        providers = ",".join(f"AuthenticationProvider{kind}" for kind in ("Token", "Basic", "Tls"))
        cls.start("authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin,ann,client,proxy",
                  "proxyRoles=proxy", f"authenticationProviders={providers}", f"tokenSecretKey={inline(SECRET)}",
                  f"basicAuthConf={inline(users)}")

    def code_of(self, version=5, **login):
        return self.enterContext(Connection(self.tcp, version)).connect(**login).code

    def permit(self, method, role, actions=None):
        request = urllib.request.Request(
            f"{self.server.http}/admin/v2/namespaces/public/default/permissions/{role}", method=method,
            data=actions and json.dumps(actions).encode(),
            headers={"Content-Type": "application/json", "Authorization": f"Bearer {ADMIN}"})
        urllib.request.urlopen(request, timeout=PATIENCE_S).close()

    def test_valid_credentials_give_the_rights_of_their_role(self):
        for login in ({"password": ADMIN}, {"username": "ann", "password": ADMIN, "version": 4},
                      {"username": "ann", "password": "se:cret", "version": 3},
                      {"auth_method": "token", "auth_data": ADMIN},
                      {"auth_method": "basic", "auth_data": "ann:se:cret"}):
            self.assertEqual(self.connect(**login).publish(unique(), qos=1), 0)

    def test_other_credentials_are_refused(self):
        for password in ("", "se", b"se:cret\0", "x" * 60000, ADMIN[:-4], token({"sub": "admin", "exp": 1}),
                         token({"sub": "proxy"})):
            self.assertEqual([self.code_of(version, username="ann", password=password) for version in (4, 5)],
                             [4, BAD_LOGIN])
        self.assertEqual([self.code_of(4), self.code_of(username="ann"), self.code_of(auth_method="basic")],
                         [5, NOT_AUTHORIZED, NOT_AUTHORIZED])
        self.assertNotIn(ADMIN[:-4], self.server.whole_log())

    def test_a_certificate_names_the_role_also_in_a_resumed_session(self):
        context = self.trust()
        with Connection(self.tls, tls=context) as without:
            self.assertEqual(without.connect().code, NOT_AUTHORIZED)
        context.load_cert_chain(self.files.path("client.pem"), self.files.path("client.key"))
        self.assertEqual(self.resume(context).publish(unique(), qos=1), 0)

    def test_a_page_of_any_site_may_log_in(self):
        client = self.connect(self.frames(origin="https://other.example"), password=ADMIN)
        self.assertEqual(client.publish(unique(), qos=1), 0)

    def test_an_expired_token_ends_the_connection_unless_it_was_renewed(self):
        def pair():
            brief = token({"sub": "admin", "exp": int(time.time()) + 2})
            connections = [self.enterContext(Connection(self.tcp)) for _ in range(2)]
            for connection, more in zip(connections, (renewal(ADMIN), b""), strict=True):
                connection.send(wire.connect_packet(5, unique(), auth_method="token", auth_data=brief), more)
            return not any(connection.read().code for connection in connections) and connections
        renewed, expiring = wait_until("both have connected in time", pair)
        self.assertEqual(renewed.expect(wire.AUTH).code, 0)
        self.assertEqual(expiring.wait_closed(), NOT_AUTHORIZED)
        self.assertEqual(renewed.publish(unique(), qos=1), 0)
        renewed.send(renewal(token({"sub": "ann"})))
        self.assertEqual(renewed.wait_closed(), NOT_AUTHORIZED)

    def test_a_revocation_reaches_a_connected_device(self):
        role = unique()
        self.permit("POST", role, ["produce", "consume"])
        login = {"password": token({"sub": role})}
        wait_until("both loops know", lambda: not any(self.code_of(will=Will("a"), **login) for _ in range(2)))
        client = self.connect(**login)
        self.assertEqual(client.publish("a", qos=1), 0)
        self.permit("POST", role, ["consume"])
        wait_until("publishing is refused", lambda: client.publish("a", qos=1) == NOT_AUTHORIZED)
        wait_until("a will is refused", lambda: self.code_of(will=Will("a"), **login) == NOT_AUTHORIZED)

    def test_others_are_served_while_passwords_wait_for_their_hashes(self):
        self.assertEqual(self.connect(password=ADMIN).publish("a", qos=1), 0)
        storm = [self.enterContext(Connection(self.tcp)) for _ in range(100)]
        for connection in storm:
            connection.send(wire.connect_packet(5, unique(), username="costly", password="wrong"))
        self.assertEqual(self.code_of(password=token({"sub": "admin", "exp": 1})), BAD_LOGIN)
        self.assertLess(len(select.select([connection.sock for connection in storm], [], [], 0)[0]), len(storm) // 2)
