"""AMQP clients with passwords, tokens and certificates, and their permissions."""

import base64
import contextlib
import json
import ssl
import subprocess
import tempfile
import time
import urllib.request

from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.support.amqp_frames import PROTOCOL_HEADER, method_frame
from tests.interop.support.amqp_servers import AmqpCase, AmqpStandalone
from tests.interop.support.amqp_wire import PATIENCE_S, Client, Closed, unique
from tests.interop.support.certificates import Certificates
from tests.interop.support.servers import free_ports, wait_until

ADMIN = token({"sub": "admin"})


def inline(data):
    return f"data:;base64,{base64.b64encode(data).decode()}"


def once_accepted(attempt):
    def result():
        with contextlib.suppress(Closed):
            return attempt()
        return None
    return wait_until("the broker accepts it", result)


class AccessTest(AmqpCase):
    @classmethod
    def setUpClass(cls):
        cls.files = Certificates(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="amqp-")))
        plain, cls.tls = free_ports(2)
        users = b"ann:" + subprocess.check_output(["openssl", "passwd", "-apr1", "se:cret"])
        providers = ",".join(f"AuthenticationProvider{kind}" for kind in ("Token", "Basic", "Tls"))
        cls.server = cls.enterClassContext(AmqpStandalone([
            f"amqpListeners=amqp://:{plain}, amqps://127.0.0.1:{cls.tls}", "authenticationEnabled=true",
            "authorizationEnabled=true", "superUserRoles=admin,ann,client", f"authenticationProviders={providers}",
            f"tokenSecretKey={inline(SECRET)}", f"basicAuthConf={inline(users)}",
            f"tlsCertificateFilePath={cls.files.path('server.pem')}", f"tlsKeyFilePath={cls.files.path('server.key')}",
            f"tlsTrustCertsFilePath={cls.files.path('ca.pem')}", "numIOThreads=2"],
            listens=False, flags=["--loops", "2"]))
        cls.server.amqp_port = plain

    def administer(self, method, path, body=None):
        request = urllib.request.Request(
            f"{self.server.http}/admin/v2/{path}", method=method, data=body and json.dumps(body).encode(),
            headers={"Content-Type": "application/json", "Authorization": f"Bearer {ADMIN}"})
        urllib.request.urlopen(request, timeout=PATIENCE_S).close()

    def permit(self, role, *actions):
        self.administer("POST" if actions else "DELETE", f"namespaces/public/default/permissions/{role}",
                        actions or None)

    def member(self, role, *actions):
        self.permit(role, *actions)
        return once_accepted(lambda: self.connect(password=token({"sub": role})))

    def publish(self, client, **properties):
        channel = client.channel(confirms=True)
        channel.publish("", self.queue, **properties)
        self.assertEqual(channel.wait_confirms(), [])

    def test_passwords_and_tokens_name_the_user(self):
        for mechanism in ("PLAIN", "AMQPLAIN"):
            self.publish(self.connect(mechanism=mechanism, user="ann", password="se:cret"), user_id="ann")
        with self.refused(406, "authenticated user was 'admin'"):
            self.publish(self.connect(user="ann", password=ADMIN), user_id="ann")

    def test_other_credentials_are_refused(self):
        for password in ("", "se", "se:cret\0", "x" * 60000, ADMIN[:-4], token({"sub": "admin", "exp": 1})):
            with self.refused(403, "Login was refused"):
                self.connect(user="ann", password=password)
        for mechanism in ("PLAIN", "ANONYMOUS", "EXTERNAL"):
            with self.refused(403):
                self.connect(mechanism=mechanism)
        with self.assertRaises(ConnectionError):
            self.connect(capabilities=())
        self.assertNotIn(ADMIN[:-4], self.server.whole_log())

    def test_the_login_cannot_be_left_out(self):
        rest = [method_frame(0, "connection.start-ok", mechanism="ANONYMOUS"), method_frame(0, "connection.tune-ok"),
                method_frame(0, "connection.open", vhost="/"), method_frame(1, "channel.open")]
        for skipped in range(len(rest)):
            client = self.dial()
            client.send(PROTOCOL_HEADER + b"".join(rest[skipped:]))
            client.wait_closed()
            self.assertLessEqual({method.name for channel in client.channels.values() for method in channel.inbox},
                                 {"connection.start"})

    def test_a_certificate_names_the_user(self):
        context = ssl.create_default_context(cafile=self.files.path("ca.pem"))
        with Client(self.tls, tls=context, password=ADMIN) as client:
            self.assertNotIn("EXTERNAL", client.start.mechanisms)
        context.load_cert_chain(self.files.path("client.pem"), self.files.path("client.key"))
        with Client(self.tls, tls=context, mechanism="EXTERNAL") as client:
            self.publish(client, user_id="client")

    def test_an_expired_token_ends_the_connection_unless_it_was_renewed(self):
        def pair():
            brief = token({"sub": "admin", "exp": int(time.time()) + 2})
            first = self.connect(password=brief)
            first.control.call("connection.update-secret", secret=ADMIN)
            return first, self.connect(password=brief)
        renewed, expiring = once_accepted(pair)
        self.assertEqual(expiring.wait_closed().code, 320)
        self.publish(renewed)
        with self.refused(530, "another role"):
            renewed.control.call("connection.update-secret", secret=token({"sub": "ann"}))

    def test_a_stranger_does_not_learn_which_vhosts_exist(self):
        for vhost in ("/", "none", "no/tenant"):
            with self.refused(530, "refused for user 'stranger'"):
                self.connect(vhost=vhost, password=token({"sub": "stranger"}))

    def test_each_method_needs_its_right(self):
        writer, reader = self.member(unique(), "produce"), self.member(unique(), "consume")
        writer.channel().declare(self.queue)
        self.publish(writer)
        queue, exchange = {"queue": self.queue}, {"exchange": writer.channel().declare_exchange(self.exchange)}
        for name, fields in (("basic.get", queue), ("basic.consume", queue), ("queue.purge", queue),
                             ("queue.bind", queue | exchange), ("queue.unbind", queue | exchange),
                             ("exchange.bind", {"source": "amq.topic", "destination": self.exchange}),
                             ("exchange.delete", exchange), ("queue.delete", queue)):
            with self.refused(403, "read access"):
                writer.channel().call(name, **fields)
            reader.channel().call(name, **fields)
        with self.refused(403, "write access"):
            self.publish(reader)
        for argument in ("x-dead-letter-exchange", "x-pulsar-topic"):
            with self.refused(403, "write access"):
                reader.channel().declare(unique(), {argument: "other"})

    def test_changes_of_grants_reach_an_open_connection(self):
        role = unique()
        client = self.member(role, "produce")
        client.channel().declare(self.queue)
        self.permit(role, "produce", "consume")
        once_accepted(lambda: client.channel(9).consume(self.queue))
        self.permit(role, "produce")
        with self.refused(403, "read access"):
            client.channels[9].receive()
        self.publish(client)
        self.permit(role)
        self.assertEqual(client.wait_closed().code, 530)

    def test_a_queue_on_a_topic_needs_the_right_to_its_subscription(self):
        client, topic = self.member(unique(), "produce", "consume"), unique("topic")
        self.administer("PUT", f"persistent/public/default/{topic}")
        channel = client.channel()
        channel.declare(self.queue, {"x-pulsar-topic": topic})
        channel.consume(self.queue)
        self.administer("POST", f"namespaces/public/default/permissions/subscription/{self.queue}", ["other"])
        with self.refused(403):
            channel.receive()
        with self.refused(403, topic):
            client.channel().get(self.queue)
