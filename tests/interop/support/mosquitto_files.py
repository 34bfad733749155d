"""Mosquitto's files, and a server that takes them over."""

import base64
import hashlib

from tests.interop.support.mqtt_admin import GUARDED

PROVIDER = "org.apache.pulsar.broker.authentication.AuthenticationProvider"
WITH_USERS = (*(line for line in GUARDED if not line.startswith("authenticationProviders")),
              f"authenticationProviders={PROVIDER}Token,{PROVIDER}Basic", "anonymousUserRole=anonymous")


def password_line(user):
    """As mosquitto_passwd writes it."""
    salt = hashlib.sha256(user.encode()).digest()[:12]
    digest = hashlib.pbkdf2_hmac("sha512", password_login(user)["password"].encode(), salt, 101)
    return f"{user}:$7$101${base64.b64encode(salt).decode()}${base64.b64encode(digest).decode()}\n"


def password_login(user):
    """The options of a CONNECT. None is a client without a login."""
    return {"username": user, "password": f"secret of {user}"} if user else {}
