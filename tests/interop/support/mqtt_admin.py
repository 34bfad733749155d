"""The admin API and the command line, for tests of MQTT's rules, permissions and operation."""

import base64
import json
import subprocess
import urllib.error
import urllib.parse
import urllib.request

from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.support.servers import START_TIMEOUT_S, program

GUARDED = ("authenticationEnabled=true", "authorizationEnabled=true", "superUserRoles=admin",
           "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
           f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}")


def login(role):
    """The options of a CONNECT with this role."""
    return {"username": "any", "password": token({"sub": role})}


class Operator:
    def __init__(self, http_port, space="public/default", role="admin"):
        self.url, self.space, self.token = f"http://127.0.0.1:{http_port}", space, token({"sub": role})

    def request(self, method, path, body=None):
        """Returns the status and the decoded answer."""
        request = urllib.request.Request(
            f"{self.url}/admin/{path}", None if body is None else json.dumps(body).encode(),
            {"Content-Type": "application/json", "Authorization": f"Bearer {self.token}"}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=START_TIMEOUT_S) as answer:
                return answer.status, json.loads(answer.read() or "null")
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()

    def pulsar(self, method, path, body=None):
        status, answer = self.request(method, f"v2/{path}", body)
        assert status < 300, f"{method} {path}: {status} {answer}"
        return answer

    def attempt(self, method, last, body=None, **query):
        text = urllib.parse.urlencode(query, quote_via=urllib.parse.quote)
        return self.request(method, f"v3/mqtt/{self.space}/{last}?{text}", body)

    def mqtt(self, method, last, body=None, **query):
        status, answer = self.attempt(method, last, body, **query)
        assert status < 300, f"{method} {last}: {status} {answer}"
        return answer

    def why(self, client_id, **query):
        return [finding["kind"] for finding in self.mqtt("GET", "why", clientId=client_id, **query)["findings"]]

    def run(self, *words, status=0):
        """Returns the output of the program, or its errors if it is to fail. With None, any status is right."""
        done = subprocess.run([program(), *words, "--url", self.url, "--token", self.token], capture_output=True,
                              text=True, timeout=START_TIMEOUT_S, check=False)
        assert status in (None, done.returncode), f"{words}: {done.returncode} {done.stdout} {done.stderr}"
        return done.stderr if status else done.stdout

    def command(self, name, *words, status=0):
        return self.run("admin", "mqtt", name, self.space, *words, status=status)
