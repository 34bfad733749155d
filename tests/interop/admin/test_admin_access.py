"""The permissions that routes of the admin API need, and the status and text of refusals."""

import base64
import http.client
import json
import signal
import unittest

from tests.interop.admin.test_admin import TIMEOUT_S
from tests.interop.listeners.test_pulsar_access import SECRET, token
from tests.interop.listeners.test_pulsar_python import Standalone

TOPIC = "/admin/v2/persistent/team/space/topic"
SPACE = "/admin/v2/namespaces/team/space"


class AdminAccess(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = Standalone((
            "authenticationEnabled=true", "authorizationEnabled=true",
            "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderToken",
            f"tokenSecretKey=data:;base64,{base64.b64encode(SECRET).decode()}",
            "superUserRoles=admin", "proxyRoles=proxy"))
        cls.server.start()
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.expect(204, "admin", "PUT", "/admin/v2/tenants/team",
                   {"adminRoles": ["lead", "proxy"], "allowedClusters": ["standalone"]})
        cls.expect(204, "admin", "PUT", SPACE, {})
        for role, action in (("writer", "produce"), ("reader", "consume"), ("other", "consume")):
            cls.expect(204, "lead", "POST", f"{SPACE}/permissions/{role}", [action])
        cls.expect(204, "lead", "PUT", TOPIC)

    @classmethod
    def tearDownClass(cls):
        status = cls.server.end(signal.SIGTERM)
        assert status == 0, f"standalone ended with {status}"

    @classmethod
    def expect(cls, status, role, method, path, body=None, original=None):
        """The reason of a refusal, or the body."""
        connection = http.client.HTTPConnection("127.0.0.1", cls.server.http_port, timeout=TIMEOUT_S)
        headers = {"Content-Type": "application/json", "Authorization": f"Bearer {token({'sub': role})}"}
        if original:
            headers["X-Original-Principal"] = original
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            reply = connection.getresponse()
            text = reply.read().decode()
        finally:
            connection.close()
        assert reply.status == status, f"{role}: {method} {path}: {reply.status} {text}"
        return json.loads(text)["reason"] if status >= 400 else text

    def test_a_request_on_many_partitions_counts_once_towards_the_limit_of_its_role(self):
        path = "/admin/v2/persistent/team/space/wide"
        self.expect(204, "lead", "PUT", f"{path}/partitions", 20)
        connections = [http.client.HTTPConnection("127.0.0.1", self.server.http_port, timeout=TIMEOUT_S)
                       for _ in range(250)]
        for connection in connections:
            self.addCleanup(connection.close)
            connection.connect()
        headers = {"Authorization": f"Bearer {token({'sub': 'lead'})}"}
        for connection in connections:
            connection.request("PUT", f"{path}/subscription/s", None, headers)
        self.assertLessEqual({connection.getresponse().status for connection in connections}, {204, 409})
        self.expect(204, "lead", "DELETE", f"{path}/partitions?force=true")

    def test_a_role_finds_only_the_namespaces_whose_topics_it_may_list(self):
        def own(role, original=None):
            text = self.expect(200, role, "GET", "/admin/v2/own-namespaces", original=original)
            return json.loads(text)["namespaces"]
        self.expect(204, "lead", "POST", f"{TOPIC}/permissions/guest", ["consume"])
        self.assertLessEqual({"public/default", "team/space"}, set(own("admin")))
        self.assertEqual([own("reader"), own("proxy", "reader")], [["team/space"]] * 2)
        self.assertEqual([own("stranger"), own("guest"), own("proxy", "stranger")], [[]] * 3)

    def test_permissions_of_topic_routes(self):
        stats, skip = ("GET", f"{TOPIC}/stats"), ("POST", f"{TOPIC}/subscription/s/skip_all")
        self.expect(204, "reader", "PUT", f"{TOPIC}/subscription/s")
        for role in ("writer", "reader"):
            self.expect(200, role, *stats)
            self.expect(200, role, "GET", f"{SPACE}/topics")
            self.expect(200, role, "GET", "/admin/v2/persistent/team/space")
            self.expect(200, role, "GET", f"{SPACE}/bundles")
            self.expect(200, role, "GET", f"{TOPIC}/properties")
            why = self.expect(401, role, "PUT", f"{TOPIC}/unload")
            self.assertEqual(why, "Unauthorized to validateTopicOperation for operation [UNLOAD] on topic "
                                  "[persistent://team/space/topic]")
        self.expect(204, "reader", *skip)
        self.expect(204, "reader", "POST", f"{SPACE}/clearBacklog")
        self.expect(401, "writer", *skip)
        self.expect(403, "writer", "POST", f"{SPACE}/clearBacklog")
        self.expect(401, "stranger", *stats)
        self.expect(204, "lead", "PUT", f"{TOPIC}/unload")
        self.expect(404, "stranger", "GET", "/admin/v2/persistent/nobody/space/topic/stats")

    def test_permissions_of_namespace_and_cluster_routes(self):
        for method, path in (("GET", SPACE), ("POST", f"{SPACE}/messageTTL"), ("GET", f"{TOPIC}/retention"),
                             ("POST", f"{SPACE}/permissions/friend"), ("PUT", f"{TOPIC}/partitions")):
            self.expect(403, "writer", method, path, 5)
        self.assertEqual(self.expect(403, "writer", "POST", f"{SPACE}/messageTTL", 5),
                         "Unauthorized to validateNamespacePolicyOperation for operation [WRITE] on namespace "
                         "[team/space] on policy [messageTTL]")
        for method, path in (("PUT", f"{SPACE}/unload"), ("PUT", f"{SPACE}/0x00000000_0xffffffff/split"),
                             ("PUT", f"{SPACE}/0x00000000_0xffffffff/unload"), ("GET", "/admin/v2/tenants"),
                             ("POST", f"{SPACE}/delayedDelivery"), ("GET", "/admin/v2/brokers/health")):
            self.assertEqual(self.expect(401, "lead", method, path), "This operation requires super-user access")
        self.expect(204, "admin", "PUT", f"{SPACE}/unload")
        self.assertEqual(self.expect(401, "writer", "DELETE", f"{TOPIC}/truncate"),
                         "Don't have permission to administrate resources on this tenant")

    def test_only_granted_roles_use_a_subscription(self):
        name = "of%252Freader"  # "of/reader", as pulsar-admin sends it
        self.expect(204, "lead", "POST", f"{SPACE}/permissions/subscription/of%2Freader", ["reader"])
        self.expect(204, "reader", "PUT", f"{TOPIC}/subscription/{name}")
        for method, path in (("GET", "/position/1"), ("POST", "/skip_all"), ("POST", "/skip/1"), ("DELETE", ""),
                             ("POST", "/resetcursor/0"), ("POST", "/expireMessages/5"), ("GET", "/properties"),
                             ("GET", "/analyzeBacklog"), ("PUT", ""), ("GET", "/countMessages"),
                             ("POST", "/skipMessages/1")):
            self.expect(401, "other", method, f"{TOPIC}/subscription/{name}{path}")
        self.expect(403, "other", "POST", f"{SPACE}/clearBacklog/of%2Freader")
        self.expect(403, "other", "POST", f"{SPACE}/unsubscribe/of%2Freader")
        self.expect(204, "reader", "POST", f"{TOPIC}/subscription/{name}/skip_all")
        self.expect(204, "reader", "DELETE", f"{TOPIC}/subscription/{name}")

    def test_a_proxy_needs_the_permission_too(self):
        self.expect(200, "proxy", "GET", f"{TOPIC}/stats", original="writer")
        self.expect(401, "proxy", "PUT", f"{TOPIC}/unload", original="writer")
        self.expect(401, "proxy", "GET", "/admin/v2/tenants", original="admin")
        self.expect(401, "proxy", "GET", f"{TOPIC}/stats")
        self.expect(401, "writer", "GET", f"{TOPIC}/stats", original="admin")
        self.expect(200, "writer", "GET", f"{TOPIC}/stats", original="writer")


if __name__ == "__main__":
    unittest.main()
