"""The admin API's routes of users and rules."""

import json
import signal
import unittest
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

from tests.interop.support.servers import wait_until
from tests.interop.support.teams import Teams, request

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

    def test_an_interrupted_removal_leaves_no_login_and_can_be_repeated(self):
        def state():
            return request(self.server.http_port, "GET", "/admin/v2/users/cut?hashes=true", None, "root", {})

        self.ask("PUT", "users/cut", {"hash": HASH})
        self.results(RULES, [adding("cut", acl("t"))])
        with ThreadPoolExecutor(1) as pool:
            pool.submit(self.ask, "DELETE", "users/cut")
            wait_until("the password is gone", lambda: not json.loads(state()[1]).get("hash"))
            self.server.end(signal.SIGKILL)
        self.server.start()
        status, text = state()
        self.assertFalse(json.loads(text).get("hash"))
        self.ask("DELETE", "users/cut", status=status)  # 404 if the kill came too late
        self.ask("GET", "users/cut", status=404)
        self.assertEqual(self.rules_of("cut"), [])


if __name__ == "__main__":
    unittest.main()
