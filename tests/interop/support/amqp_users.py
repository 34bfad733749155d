"""A server with users of the cluster, whose superuser is guest, as in a new RabbitMQ."""

import base64
import hashlib
import subprocess

from tests.interop.support.amqp_servers import AmqpStandalone


def rabbit_hash(password, digest=hashlib.sha256):
    return base64.b64encode(b"salt" + digest(b"salt" + password.encode()).digest()).decode()


def server_with_users():
    users = b"guest:" + subprocess.check_output(["openssl", "passwd", "-apr1", "guest"])
    return AmqpStandalone(["authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=guest",
                           "authenticationProviders=AuthenticationProviderBasic", "numIOThreads=2",
                           f"basicAuthConf=data:;base64,{base64.b64encode(users).decode()}"],
                          flags=["--loops=2"], management=True)
