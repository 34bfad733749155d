"""The admin API's routes of users and rules."""

import json
import signal
import unittest
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

from tests.interop.listeners.test_pulsar_python import Standalone
from tests.interop.support.servers import wait_until
from tests.interop.support.teams import TOKENS, Teams, request

HASH = "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="
RULES = "namespaces/red/space/rules"


def acl(name, permission="Allow"):
    return {"permission": permission, "operation": "Read", "resourceType": "Topic", "patternType": "LITERAL",
            "name": name, "host": "*"}


def adding(user, *acls, **others):
    return {"principal": f"User:{user}", "add": {"kafka": list(acls), **others}}


class UserRoutes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = Teams(["proxyRoles=proxy"])
        cls.addClassCleanup(cls.server.folder.cleanup)
        cls.server.start()
        cls.addClassCleanup(cls.server.end, signal.SIGTERM)
        cls.server.found_tenants()

    def ask(self, method, path, body=None, role="root", status=200, **headers):
        got, text = request(self.server.http_port, method, f"/admin/v2/{path}", body, role, headers)
        self.assertEqual(got, status, text)
        return json.loads(text) if text else None

    def results(self, path, edits, role="root"):
        return [item["result"] for item in self.ask("POST", path, edits, role)]

    def rules_of(self, user, path=RULES):
        return self.ask("GET", f"{path}?principal=User:{user}")["rules"]

    def test_each_edit_has_its_result_and_a_dry_run_changes_nothing(self):
        edits = {"created": {"name": "a/b+c", "hash": HASH}, "unchanged": {"name": "a/b+c", "hash": HASH},
                 "changed": {"name": "a/b+c", "tags": ["x"]}, "exists": {"name": "a/b+c", "action": "add"},
                 "missing": {"name": "nobody", "action": "change"}}
        invalid = [{"name": "a:b"}, {"name": "*"}, {"name": "x", "hash": "?"}, {"name": "x", "passwort": "y"}, 7,
                   {"name": "x", "tags": "t"}, {"name": "x", "password": ""}, {"name": "x", "superuser": "yes"}]
        for query in ("?dryRun=true", ""):
            self.ask("GET", "users/a%2Fb+c", status=404)
            self.assertEqual(self.results(f"users{query}", [*edits.values(), *invalid]),
                             [*edits, *["invalid"] * len(invalid)])
        self.assertEqual(self.ask("GET", "users/a%2Fb+c"),
                         {"name": "a/b+c", "superuser": False, "tags": ["x"], "hasPassword": True})
        self.ask("GET", "users/x", status=404)
        self.ask("POST", "users", {}, status=400)
        self.ask("POST", "users?dryRun=1", [], status=400)

    def test_pages_have_each_user_once_and_hashes_only_on_request(self):
        names = [f"paged-{number}" for number in range(60)]
        self.results("users", [{"name": name, "hash": HASH} for name in names])
        found, page = [], {"next": ""}
        while "next" in page:
            page = self.ask("GET", f"users?limit=7&after={quote(page['next'])}")
            found += [user["name"] for user in page["users"] if "hash" not in user]
        self.assertCountEqual([name for name in found if name.startswith("paged-")], names)
        self.assertEqual(self.ask("GET", "users/paged-0?hashes=true")["hash"], HASH)
        self.assertNotIn("hash", self.ask("GET", "users/paged-0?hashes=true", role="paged-0"))

    def test_the_only_role_of_the_configuration_keeps_its_password(self):
        self.results("users", [{"name": "root", "hash": HASH}])
        removal = [{"name": "root", "action": "remove"}]
        self.assertEqual(self.results("users", removal), ["invalid"])
        self.results("users", [{"name": "deputy", "hash": HASH, "superuser": True}])
        self.assertEqual(self.results("users", removal), ["removed"])
        self.ask("DELETE", "users/deputy")

    def test_a_user_changes_only_its_own_password(self):
        self.results("users", [{"name": "own", "hash": HASH}, {"name": "locked"}])
        self.assertEqual(self.ask("PUT", "users/own", {"password": "new"}, "own"), {"result": "changed"})
        for body in ({"password": "p", "superuser": True}, {"hash": HASH}, {"password": None}):
            self.ask("PUT", "users/own", body, "own", 401)
        self.ask("PUT", "users/own", {"password": "p"}, "red-admin", 401)
        self.ask("PUT", "users/own", {"password": "p"}, "proxy", 401, **{"X-Original-Principal": "own"})
        for name in ("locked", "absent"):
            self.ask("PUT", f"users/{name}", {"password": "p"}, name, 404)

    def test_rules_need_an_administrator_and_end_with_their_namespace(self):
        space, rules = "namespaces/red/passing", "namespaces/red/passing/rules"
        self.ask("POST", rules, [adding("ann", acl("t"))], status=404)
        self.ask("PUT", space, status=204)
        self.ask("POST", rules, [adding("ann", acl("t"))], "blue-admin", 403)
        self.assertEqual(self.results(rules, [adding("ann", acl("t"))], "red-admin"), ["created"])
        policies = self.ask("GET", space)
        self.assertNotIn("geminga_id", policies)
        self.ask("DELETE", space, status=204)
        self.ask("PUT", space, policies, status=204)
        self.assertEqual(self.results(rules, []), [])  # waits until the broker's copy is current
        self.assertEqual(self.rules_of("ann", rules), [])

    def test_the_host_is_unknown_when_a_proxy_passes_the_credentials_of_its_client_on(self):
        topic, describe = "persistent/red/space/hosts", {"operation": "Describe"}
        self.ask("PUT", f"{topic}/partitions", 1, status=204)
        self.results(RULES, [adding("far", acl("hosts") | describe,
                                    acl("hosts", "Deny") | describe | {"host": "192.0.2.7"})])
        self.ask("GET", f"{topic}/partitions", role="far")
        self.ask("GET", f"{topic}/partitions", None, "far", 401, **{"X-Original-Principal": "far"})

    def test_many_edits_of_one_principal_have_their_own_results(self):
        edits = [adding("many", acl(f"t{number}")) for number in range(1500)]
        self.assertEqual(self.results(RULES, [*edits, edits[0], adding("many", {})]),
                         ["created"] * 1500 + ["unchanged", "invalid"])
        self.assertEqual(self.results(RULES, [adding("many", *(acl(f"u{n}") for n in range(600)))]), ["full"])
        self.assertEqual(len(self.rules_of("many")[0]["kafka"]), 1500)

    def test_a_removed_user_leaves_only_denials(self):
        lines = [{"access": "deny", "topic": "a"}, {"access": "read", "topic": "b"}]
        self.ask("PUT", "users/gone", {"password": "p"})
        self.results(RULES, [adding("gone", acl("t"), acl("u", "Deny"), mosquitto=lines)])
        self.results("namespaces/blue/space/rules", [adding("gone", acl("t"))])
        self.assertEqual(self.ask("DELETE", "users/gone"), {"result": "removed"})
        self.ask("DELETE", "users/gone", status=404)
        self.assertEqual(self.rules_of("gone"), [
            {"principal": "User:gone", "kafka": [acl("u", "Deny")], "rabbitmq": [], "mosquitto": lines[:1]}])
        self.assertEqual(self.rules_of("gone", "namespaces/blue/space/rules"), [])

    def test_a_namesake_has_no_right_of_a_removed_user(self):
        verifier = f"SCRAM-SHA-256$4096:AAAA${'A' * 43}=:{'A' * 43}="
        removals = {"by-name": {"action": "remove"}, "by-scram": {"scram": {"SCRAM-SHA-256": None}}}
        for name, removal in removals.items():
            space, topic = f"{name}/space", f"persistent/{name}/space/t"
            self.results("users", [{"name": name, "scram": {"SCRAM-SHA-256": verifier}, "superuser": True}])
            self.ask("PUT", f"tenants/{name}", {"adminRoles": [name, "other"], "allowedClusters": ["standalone"]},
                     status=204)
            self.ask("PUT", f"namespaces/{space}", status=204)
            for path, body in ((f"namespaces/{space}/permissions/{name}", ["consume"]),
                               (f"namespaces/{space}/permissions/other", ["consume"]),
                               (f"namespaces/blue/space/permissions/{name}", ["produce"]),
                               (f"{topic}/permissions/{name}", ["produce"]),
                               (f"namespaces/{space}/permissions/subscription/own", [name]),
                               (f"namespaces/{space}/permissions/subscription/both", [name, "other"])):
                self.ask("POST", path, body, status=204)
            self.results(RULES, [adding(name, acl("t"))])
            self.assertEqual(self.results("users", [{"name": name, **removal}]), ["removed"])
            self.assertEqual(self.ask("PUT", f"users/{name}", {"hash": HASH}), {"result": "created"})
            self.assertEqual(self.ask("GET", f"tenants/{name}")["adminRoles"], ["other"])
            self.assertEqual(self.ask("GET", f"{topic}/permissions"), {"other": ["consume"]})
            self.assertEqual(self.ask("GET", f"namespaces/{space}/permissions/subscription"),
                             {"own": ["geminga:broker"], "both": ["other"]})  # no role would open it to all
            self.assertNotIn(name, self.ask("GET", "namespaces/blue/space/permissions"))
            self.assertEqual(self.rules_of(name), [])
            self.ask("GET", f"namespaces/{name}", role=name, status=401)

    def test_a_name_that_looks_like_another_is_refused_wherever_it_is_typed(self):
        for name in (" ann", "ann ", "ann\r", "\ufeffann", "a\u00a0nn", "ann\u200b", "ann\u3000"):
            with self.subTest(name=name):
                self.assertEqual(self.results("users", [{"name": name}]), ["invalid"])
                edits = [adding(name, acl("t")), adding("ann", acl(name)),
                         adding("ann", acl(name) | {"resourceType": "Group"}),
                         adding("ann", mosquitto=[{"access": "deny", "topic": name}]),
                         adding("ann", rabbitmq=[{"exchange": name, "write": "a", "read": "a"}])]
                self.assertEqual(self.results(RULES, edits), ["invalid"] * len(edits))
                self.ask("POST", "namespaces/red/space/permissions/subscription/s", [name], status=412)
                self.ask("PUT", "tenants/typed", {"adminRoles": [name], "allowedClusters": ["standalone"]}, status=412)
                self.ask("PUT", "namespaces/red/typed", {"auth_policies": {"namespace_auth": {name: ["consume"]}}},
                         status=412)
                if name.isprintable():
                    for path in ("namespaces/red/space", "persistent/red/space/t"):
                        self.ask("POST", f"{path}/permissions/{quote(name)}", ["consume"], status=412)
        self.assertEqual(self.results("users", [{"name": "Ann Müller"}]), ["created"])

    def test_a_rule_that_matches_nothing_is_refused_but_can_be_removed(self):
        denial = acl("t", "Deny")
        edits = [adding("idle", denial | change) for change in (
            {"host": "db.example.com"}, {"host": "10.0.0.0/8"}, {"host": " 10.0.0.1"}, {"host": ""},
            {"name": "orders*"}, {"name": "*", "patternType": "PREFIXED"}, {"name": "persistent://red/space/t"},
            {"resourceType": "Group", "operation": "Write"})]
        edits += [{"principal": principal, "add": {"kafka": [denial]}}
                  for principal in ("user:idle", "Group:g", "User:")]
        self.assertEqual(self.results(RULES, edits), ["invalid"] * len(edits))
        removals = [{"principal": edit["principal"], "remove": edit["add"]} for edit in edits]
        self.assertEqual(self.results(RULES, removals), ["unchanged"] * len(edits))
        self.assertEqual(self.results(RULES, [adding("idle", denial | {"host": "::1"})]), ["created"])
        self.ask("POST", "namespaces/red/space/permissions/app*", ["consume"], status=412)

    def test_an_interrupted_removal_leaves_no_login_and_can_be_repeated(self):
        def state():
            return request(self.server.http_port, "GET", "/admin/v2/users/cut?hashes=true", None, "root", {})

        self.ask("PUT", "users/cut", {"hash": HASH})
        self.results(RULES, [adding("cut", acl("t"))])
        self.ask("POST", "namespaces/red/space/permissions/cut", ["consume"], status=204)
        with ThreadPoolExecutor(1) as pool:
            pool.submit(self.ask, "DELETE", "users/cut")
            wait_until("the password is gone", lambda: not json.loads(state()[1]).get("hash"))
            self.server.end(signal.SIGKILL)
        self.server.start()
        status, text = state()
        self.assertFalse(json.loads(text).get("hash"))
        if status == 200:
            self.assertIn("remove it again", self.ask("PUT", "users/cut", {"hash": HASH}, status=400)["reason"])
        self.ask("DELETE", "users/cut", status=status)  # 404 if the kill came too late
        self.assertNotIn("cut", self.ask("GET", "namespaces/red/space/permissions"))
        self.ask("GET", "users/cut", status=404)
        self.assertEqual(self.rules_of("cut"), [])


class WithoutTheKey(unittest.TestCase):
    """authorizationEnabled is missing, and then false."""

    def test_logins_turn_authorization_on_and_without_it_rules_are_refused_but_stay(self):
        logins = [line for line in TOKENS if not line.startswith("authorizationEnabled")]
        server = Standalone(logins)
        self.addCleanup(server.folder.cleanup)
        server.start()
        self.addCleanup(server.end, signal.SIGTERM)

        def ask(method, path, body=None, role="root"):
            return request(server.http_port, method, f"/admin/v2/namespaces/public/default{path}", body, role, {})

        denial = adding("ann", acl("t", "Deny"))
        self.assertEqual(ask("GET", "/permissions", role="ann")[0], 403)
        self.assertIn("created", ask("POST", "/rules", [denial])[1])
        self.assertEqual(ask("POST", "/permissions/ann", ["consume"])[0], 204)
        server.end(signal.SIGTERM)
        with open(f"{server.folder.name}/broker.conf", "a") as file:
            file.write("authorizationEnabled=false\n")
        server.start()
        self.assertEqual(json.loads(ask("GET", "/permissions", role="ann")[1]), {"ann": ["consume"]})
        result = json.loads(ask("POST", "/rules", [adding("bob", acl("t", "Deny"))])[1])[0]
        self.assertEqual(result["result"], "invalid")
        self.assertIn("remove authorizationEnabled=false", result["reason"])
        for path, body in (("/permissions/bob", ["consume"]), ("/permissions/subscription/s", ["bob"])):
            self.assertEqual(ask("POST", path, body)[0], 501)
        self.assertEqual(ask("POST", "/subscriptionAuthMode", "Prefix")[0], 412)
        self.assertIn("removed", ask("POST", "/rules", [{"principal": "User:ann", "remove": denial["add"]}])[1])
        self.assertEqual(ask("DELETE", "/permissions/ann")[0], 204)


if __name__ == "__main__":
    unittest.main()
