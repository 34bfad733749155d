"""Brokers on one bookie that demand tokens, have ports with TLS, and use these among themselves. Everything ends with
the test that has made it."""

import base64
import json
import ssl
import tempfile
import urllib.request

from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.support.bookies import Cluster
from tests.interop.support.brokers import Address, Broker, Redirects
from tests.interop.support.certificates import Certificates
from tests.interop.support.servers import START_TIMEOUT_S, free_ports

ADMIN = token({"sub": "admin"})


class SecuredBrokers:
    def __init__(self, test):
        self.test = test
        self.files = Certificates(test.enterContext(tempfile.TemporaryDirectory(prefix="certificates-")))
        self.authority = self.files.path("ca.pem")
        self.cluster = test.enterContext(Cluster(1))

    def add(self, *config):
        """Starts a broker. Its `url` and `web` are the addresses with TLS, and `name` is its id."""
        port, web_port = free_ports(2)
        broker = Broker(self.cluster, Address(), (
            *(f"managedLedgerDefault{what}=1" for what in ("EnsembleSize", "WriteQuorum", "AckQuorum")),
            "authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin",
            "authenticationProviders=AuthenticationProviderToken",
            f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}",
            f"brokerServicePortTls={port}", f"webServicePortTls={web_port}",
            f"tlsCertificateFilePath={self.files.path('server.pem')}",
            f"tlsKeyFilePath={self.files.path('server.key')}",
            "brokerClientTlsEnabled=true", f"brokerClientTrustCertsFilePath={self.authority}",
            "brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
            f"brokerClientAuthenticationParameters=token:{ADMIN}", *config))
        broker.url, broker.web = f"pulsar+ssl://127.0.0.1:{port}", f"https://127.0.0.1:{web_port}"
        broker.name = f"127.0.0.1:{broker.address.http_port}"
        self.test.addCleanup(broker.close)
        broker.start()
        return broker

    def ask(self, broker, method, path, body=None):
        request = urllib.request.Request(
            f"{broker.web}/admin/v2/{path}", method=method, data=None if body is None else json.dumps(body).encode(),
            headers={"Content-Type": "application/json", "Authorization": f"Bearer {ADMIN}"})
        secure = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.authority))
        with urllib.request.build_opener(Redirects, secure).open(request, timeout=START_TIMEOUT_S) as answer:
            text = answer.read()
        return json.loads(text) if text else None
