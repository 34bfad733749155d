"""The admin API over real HTTP, as official clients and their test suites use it: exact paths,
bodies and codes (docs/protocols/pulsar-admin.md, 18 and 20)."""

import concurrent.futures
import http.client
import itertools
import json
import signal
import subprocess
import unittest
import uuid

import pulsar

from tests.interop.support.servers import program, wait_until
from tests.interop.listeners.test_pulsar_python import PATIENCE_MS, Standalone

TIMEOUT_S = PATIENCE_MS / 1000


class AdminCase(unittest.TestCase):
    config = ()  # of the server

    @classmethod
    def setUpClass(cls):
        cls.server = Standalone(cls.config)
        cls.server.start()
        cls.addClassCleanup(cls.server.folder.cleanup)

    @classmethod
    def tearDownClass(cls):
        status = cls.server.end(signal.SIGTERM)
        assert status == 0, f"standalone ended with {status}"

    def ask(self, method, path, body=None, kind="application/json"):
        """Status and body: JSON where it is JSON, None where there is none. A body that is bytes is
        sent as it is."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        connection = http.client.HTTPConnection("127.0.0.1", self.server.http_port, timeout=TIMEOUT_S)
        try:
            headers = {} if data is None else {"Content-Type": kind}
            connection.request(method, path, data, headers)
            reply = connection.getresponse()
            text = reply.read()
            if not text:  # Pulsar's Java client waits for ever if it cannot read the type
                self.assertIsNone(reply.getheader("Content-Type"))
            if reply.getheader("Content-Type") == "application/json":
                return reply.status, json.loads(text)
            return reply.status, text.decode() or None
        finally:
            connection.close()

    def admin(self, method, path, body=None):
        return self.ask(method, f"/admin/v2/{path}", body)

    def check(self, status, method, path, body=None):
        """The body of a reply that has to have this status."""
        found, answer = self.admin(method, path, body)
        self.assertEqual(found, status, f"{method} {path}: {answer}")
        return answer


class Plain(AdminCase):
    def test_without_logins_all_namespaces_are_the_clients_own(self):
        self.assertIn("public/default", self.check(200, "GET", "own-namespaces")["namespaces"])

    def test_lookup(self):
        status, answer = self.ask("GET", "/lookup/v2/topic/persistent/public/default/a%2Bb%20c")
        self.assertEqual(status, 200)
        self.assertEqual(answer["brokerUrl"], self.server.url)
        self.assertEqual(answer["nativeUrl"], self.server.url)
        self.assertEqual(answer["httpUrl"], f"http://127.0.0.1:{self.server.http_port}")
        self.assertIn("brokerUrlTls", answer)
        self.assertEqual(self.ask("GET", "/lookup/v2/topic/persistent/public/none/a")[0], 404)
        for name in ("neither/public/default/a", "persistent/public/default/a%2Fb"):  # of a cluster
            self.assertEqual(self.ask("GET", f"/lookup/v2/topic/{name}")[0], 412)
        status, answer = self.ask("GET", "/lookup/v2/topic/persistent/public/default/a/bundle")
        self.assertEqual(status, 200)
        self.assertRegex(answer, "^0x[0-9a-f]{8}_0x[0-9a-f]{8}$")

    def test_probes(self):
        self.assertEqual(self.ask("GET", "/status.html"), (200, "OK"))
        self.assertEqual(self.ask("GET", "/metrics/")[0], 200)
        self.assertEqual(self.ask("GET", "/admin/v2/nothing")[0], 404)


class Clusters(AdminCase):
    def test_a_cluster_is_created_updated_and_deleted(self):
        self.assertIn("standalone", self.check(200, "GET", "clusters"))
        self.assertNotIn("global", self.check(200, "GET", "clusters"))
        data = {"serviceUrl": "http://a:8080", "brokerServiceUrl": "pulsar://a:6650"}
        self.check(204, "PUT", "clusters/east", data)
        self.check(409, "PUT", "clusters/east", data)
        self.check(412, "PUT", "clusters/no%20name", data)
        self.check(204, "POST", "clusters/east", {"listenerName": "l"})
        self.assertEqual(self.check(200, "GET", "clusters/east"), data | {
            "listenerName": "l", "brokerClientTlsEnabled": False, "tlsAllowInsecureConnection": False,
            "brokerClientTlsEnabledWithKeyStore": False, "brokerClientTlsTrustStoreType": "JKS",
            "brokerClientTlsKeyStoreType": "JKS",
            "brokerClientSslFactoryPlugin": "org.apache.pulsar.common.util.DefaultPulsarSslFactory"})
        self.check(404, "POST", "clusters/none", data)
        ours = self.check(200, "GET", "clusters/standalone")
        self.assertEqual(ours["brokerServiceUrl"], self.server.url)
        self.assertEqual(ours["serviceUrl"], f"http://127.0.0.1:{self.server.http_port}")
        self.check(204, "POST", "clusters/east/peers", ["standalone"])
        self.check(412, "POST", "clusters/east/peers", ["east"])
        self.check(412, "POST", "clusters/east/peers", ["none"])
        self.assertEqual(self.check(200, "GET", "clusters/east/peers"), ["standalone"])
        self.check(204, "POST", "clusters/east/peers", b"null")
        self.assertIsNone(self.check(200, "GET", "clusters/east")["peerClusterNames"])
        self.check(204, "GET", "clusters/east/peers")
        self.check(200, "POST", "clusters/east/migrate?migrated=true", {"serviceUrl": "http://b"})
        self.assertTrue(self.check(200, "GET", "clusters/east/migrate")["migrated"])
        self.check(204, "DELETE", "clusters/east")
        self.check(404, "GET", "clusters/east")
        self.check(404, "DELETE", "clusters/east")

    def test_isolation_policies_and_failure_domains(self):
        self.check(204, "PUT", "clusters/west", {})
        failover = {"policy_type": "min_available", "parameters": {"min_limit": "1", "usage_threshold": "80"}}
        policy = {"namespaces": ["public/.*"], "primary": [".*"], "secondary": [],
                  "auto_failover_policy": failover}
        for name, value in (("namespaces", []), ("primary", ["("]), ("secondary", None),
                            ("auto_failover_policy", {"policy_type": "other"}),
                            ("auto_failover_policy",
                             failover | {"parameters": {"min_limit": "two", "usage_threshold": "80"}})):
            self.check(400, "POST", "clusters/west/namespaceIsolationPolicies/p", policy | {name: value})
        self.check(412, "POST", "clusters/nowhere/namespaceIsolationPolicies/p", policy)
        self.check(204, "POST", "clusters/west/namespaceIsolationPolicies/p", policy)
        self.assertEqual(self.check(200, "GET", "clusters/west/namespaceIsolationPolicies"),
                         {"p": policy})
        self.assertEqual(self.check(200, "GET", "clusters/west/namespaceIsolationPolicies/p"), policy)
        self.check(412, "DELETE", "clusters/west")
        broker, = self.check(200, "GET", "clusters/west/namespaceIsolationPolicies/brokers")
        self.assertEqual((broker["policyName"], broker["primary"], broker["namespaceRegex"]),
                         ("p", True, ["public/.*"]))
        self.assertEqual([broker["brokerName"]], self.check(200, "GET", "brokers"))
        self.assertEqual(self.check(200, "GET", "clusters/west/namespaceIsolationPolicies/brokers/b%3A1"),
                         broker | {"brokerName": "b:1"})
        self.check(204, "DELETE", "clusters/west/namespaceIsolationPolicies/p")
        self.check(404, "GET", "clusters/west/namespaceIsolationPolicies/p")
        for name in ("a", "b", "a"):
            self.check(204, "POST", f"clusters/west/failureDomains/{name}", {"brokers": [name]})
        self.check(409, "POST", "clusters/west/failureDomains/c", {"brokers": ["c", "b"]})
        self.assertEqual(self.check(200, "GET", "clusters/west/failureDomains"),
                         {"a": {"brokers": ["a"]}, "b": {"brokers": ["b"]}})
        self.check(204, "DELETE", "clusters/west/failureDomains/a")
        self.check(404, "DELETE", "clusters/west/failureDomains/a")
        for method in ("GET", "DELETE", "POST"):
            self.check(412, method, "clusters/none/failureDomains/a", {"brokers": ["z"]})

    def test_addresses_of_clusters_need_the_scheme_of_their_protocol(self):
        for wrong in ({"serviceUrl": "pulsar://a"}, {"serviceUrlTls": "http://a"}, {"brokerServiceUrl": "http://a"},
                      {"brokerServiceUrlTls": "pulsar://a"}, {"proxyServiceUrl": "proxy"}):
            self.assertIn("Illegal", self.check(400, "PUT", "clusters/wrong", wrong)["reason"])
            self.check(400, "POST", "clusters/standalone", wrong)
        self.check(404, "GET", "clusters/wrong")


class Tenants(AdminCase):
    def test_a_tenant_is_created_updated_and_deleted(self):
        self.assertEqual(self.check(200, "GET", "tenants"), ["public", "pulsar"])
        info = {"adminRoles": ["me"], "allowedClusters": ["standalone"]}
        self.check(204, "PUT", "tenants/t1", info)
        self.assertEqual(self.check(409, "PUT", "tenants/t1", info)["reason"], "Tenant already exist")
        self.assertEqual(self.check(200, "GET", "tenants/t1"), info)
        self.check(204, "POST", "tenants/t1", {"allowedClusters": ["standalone"]})
        self.assertEqual(self.check(200, "GET", "tenants/t1")["adminRoles"], [])
        self.check(204, "PUT", "namespaces/t1/ns")
        self.check(409, "DELETE", "tenants/t1")
        self.check(405, "DELETE", "tenants/t1?force=true")
        self.check(204, "DELETE", "namespaces/t1/ns")
        self.check(204, "DELETE", "tenants/t1")
        self.assertEqual(self.check(404, "GET", "tenants/t1")["reason"], "Tenant does not exist")

    def test_invalid_tenants_are_refused(self):
        for body in (None, {}, {"allowedClusters": []}, {"allowedClusters": [""]}):
            self.assertEqual(self.check(412, "PUT", "tenants/t2", body)["reason"],
                             "Clusters can not be empty")
        self.check(412, "PUT", "tenants/t2", {"allowedClusters": ["none"]})
        self.check(412, "PUT", "tenants/t%202", {"allowedClusters": ["standalone"]})
        self.check(400, "PUT", "tenants/t2", b"{")
        self.check(404, "POST", "tenants/t2", {"allowedClusters": ["standalone"]})
        self.check(404, "DELETE", "tenants/t2")


class Namespaces(AdminCase):
    def setUp(self):
        self.space = f"namespaces/public/n{uuid.uuid4().hex[:8]}"
        self.check(204, "PUT", self.space)

    def test_a_namespace_is_created_and_deleted(self):
        name = self.space.removeprefix("namespaces/")
        self.assertIn(name, self.check(200, "GET", "namespaces/public"))
        self.check(409, "PUT", self.space)
        policies = self.check(200, "GET", self.space)
        self.assertEqual(policies["replication_clusters"], ["standalone"])
        self.assertEqual(policies["bundles"]["numBundles"], 4)
        # The Go client sends all policies, without a value those that have none.
        self.check(204, "PUT", f"{self.space}go", {
            "bundles": {"boundaries": None, "numBundles": 2}, "replication_clusters": None,
            "subscription_auth_mode": "", "schema_compatibility_strategy": "",
            "schema_auto_update_compatibility_strategy": ""})
        self.assertEqual(self.check(200, "GET", f"{self.space}go")["bundles"]["numBundles"], 2)
        self.check(204, "DELETE", self.space)
        self.assertEqual(self.check(404, "GET", self.space)["reason"], "Namespace does not exist")
        self.assertEqual(self.check(404, "GET", "namespaces/none/a")["reason"], "Tenant does not exist")
        self.check(404, "PUT", "namespaces/none/a")
        self.check(404, "GET", "namespaces/none")

    def test_missing_members_of_policies_get_defaults(self):
        for i, body in enumerate((b"", b"null", {"replication_clusters": ["standalone"]},
                                  {"max_producers_per_topic": 7, "what_is_this": 1},
                                  {"encryption_required": True},
                                  {"auth_policies": {"namespace_auth": {"anonymous": ["produce"]}}},
                                  {"bundles": {"numBundles": 7}})):
            self.check(204, "PUT", f"{self.space}-{i}?bundles=1", body)
        self.assertEqual(self.check(200, "GET", f"{self.space}-3/maxProducersPerTopic"), 7)
        self.assertTrue(self.check(200, "GET", f"{self.space}-4/encryptionRequired"))
        self.assertEqual(self.check(200, "GET", f"{self.space}-5/permissions"),
                         {"anonymous": ["produce"]})
        self.assertEqual(len(self.check(200, "GET", f"{self.space}-6/bundles")["boundaries"]), 8)
        self.check(403, "PUT", f"{self.space}-x", {"replication_clusters": ["none"]})
        self.check(412, "PUT", f"{self.space}-x", {"bundles": {"boundaries": ["0x00000000", "1"]}})
        self.check(412, "PUT", "namespaces/public/a%20b")

    def round_trip(self, verb, name, value, stored=None, unset=None):
        """Unset, set, unset again."""
        path = f"{self.space}/{name}"
        status = 204 if unset is None else 200
        self.assertEqual(self.check(status, "GET", path), unset)
        self.check(204, verb, path, value)
        self.assertEqual(self.check(200, "GET", path), value if stored is None else stored)
        remove = f"{self.space}/removeOffloadPolicies" if name == "offloadPolicies" else path
        if self.admin("DELETE", remove)[0] == 204:
            self.assertEqual(self.check(status, "GET", path), unset)

    def test_policies_are_set_read_and_removed(self):
        rate = {"dispatchThrottlingRateInMsg": 1, "dispatchThrottlingRateInByte": 2,
                "relativeToPublishRate": False, "ratePeriodInSecond": 3}
        for name in ("messageTTL", "maxProducersPerTopic", "maxConsumersPerTopic", "maxTopicsPerNamespace",
                     "maxConsumersPerSubscription", "maxUnackedMessagesPerConsumer",
                     "maxUnackedMessagesPerSubscription", "maxSubscriptionsPerTopic",
                     "subscriptionExpirationTime", "deduplicationSnapshotInterval"):
            self.round_trip("POST", name, 5)
            self.check(412, "POST", f"{self.space}/{name}", -1)
            self.check(204, "POST", f"{self.space}/{name}", "10240")
            self.assertEqual(self.check(200, "GET", f"{self.space}/{name}"), 10240)
        for name in ("dispatchRate", "subscriptionDispatchRate", "replicatorDispatchRate"):
            self.round_trip("POST", name, rate)
        self.round_trip("POST", "publishRate", {"publishThrottlingRateInMsg": 9},
                        {"publishThrottlingRateInMsg": 9, "publishThrottlingRateInByte": -1})
        self.round_trip("POST", "subscribeRate",
                        {"subscribeThrottlingRatePerConsumer": 1, "ratePeriodInSecond": 2})
        self.round_trip("POST", "deduplication", True)
        self.round_trip("POST", "retention", {"retentionTimeInMinutes": 60, "retentionSizeInMB": 1024})
        self.check(412, "POST", f"{self.space}/retention", {"retentionTimeInMinutes": 60})
        self.round_trip("POST", "subscriptionTypesEnabled", ["Shared"], unset=[])
        self.check(400, "POST", f"{self.space}/subscriptionTypesEnabled", ["Sharing"])
        self.round_trip("POST", "persistence", {
            "bookkeeperEnsemble": 1, "bookkeeperWriteQuorum": 1, "bookkeeperAckQuorum": 1,
            "managedLedgerMaxMarkDeleteRate": 10.0})
        self.check(400, "POST", f"{self.space}/persistence", {"bookkeeperEnsemble": 1})
        self.round_trip("POST", "persistence/bookieAffinity", {
            "bookkeeperAffinityGroupPrimary": "a", "bookkeeperAffinityGroupSecondary": "b"})
        self.round_trip("POST", "offloadPolicies", {
            "managedLedgerOffloadDriver": "S3", "managedLedgerOffloadBucket": "b"})
        self.round_trip("PUT", "compactionThreshold", (1 << 63) - 1)
        self.round_trip("PUT", "offloadDeletionLagMs", 1000)
        self.round_trip("PUT", "offloadThreshold", 0, unset=-1)
        self.round_trip("PUT", "offloadThresholdInSeconds", 60, unset=-1)
        self.round_trip("PUT", "schemaCompatibilityStrategy", "FULL", unset="UNDEFINED")
        self.round_trip("PUT", "properties", {"a": "1"}, unset={})
        self.check(405, "POST", f"{self.space}/compactionThreshold", 1)
        self.check(405, "DELETE", f"{self.space}/offloadPolicies")

    def test_invalid_policies_are_refused_with_pulsars_texts(self):
        detail = "Invalid configuration for autoTopicCreationOverride. the detail is [defaultNumPartitions] "
        allow = {"allowAutoTopicCreation": True}
        for name, verb, body, reason in (
                ("subscriptionExpirationTime", "POST", -60, "Invalid value for subscription expiration time"),
                ("offloadThresholdInSeconds", "PUT", -60, "Invalid value for offloadThresholdInSecond"),
                ("maxTopicsPerNamespace", "POST", -1, "maxTopicsPerNamespace must be 0 or more"),
                ("autoTopicCreation", "POST", allow | {"topicType": "partitioned"},
                 detail + "cannot be null when the type is partitioned."),
                ("autoTopicCreation", "POST",
                 allow | {"topicType": "partitioned", "defaultNumPartitions": -1},
                 detail + "cannot be less than 1 for partition type."),
                ("autoTopicCreation", "POST",
                 allow | {"topicType": "non-partitioned", "defaultNumPartitions": 3},
                 detail + "is not allowed to be set when the type is non-partition.")):
            self.assertEqual(self.check(412, verb, f"{self.space}/{name}", body)["reason"], reason)
        self.check(204, "POST", f"{self.space}/autoTopicCreation",
                   {"allowAutoTopicCreation": False, "topicType": "", "defaultNumPartitions": None})
        body = allow | {"topicType": "non-partitioned"}
        self.check(204, "POST", f"{self.space}/autoTopicCreation", body)
        self.assertEqual(self.check(200, "GET", f"{self.space}/autoTopicCreation"), body)
        self.assertEqual(self.check(404, "POST", "namespaces/public/none/autoTopicCreation", body)["reason"],
                         "Namespace does not exist")
        self.assertEqual(self.check(404, "POST", "namespaces/none/none/autoTopicCreation", body)["reason"],
                         "Tenant does not exist")
        self.assertEqual(self.check(412, "DELETE", f"{self.space}/what")["reason"], "Invalid bundle range")

    def test_backlog_quotas(self):
        quota = f"{self.space}/backlogQuota"
        self.check(204, "POST", quota, {"limit": "10240", "policy": "producer_request_hold"})
        self.check(204, "POST", f"{quota}?backlogQuotaType=message_age",
                   {"limitTime": 9, "policy": "producer_exception"})
        quotas = self.check(200, "GET", f"{self.space}/backlogQuotaMap")
        self.assertEqual(quotas["destination_storage"], {
            "limit": 10240, "limitSize": 10240, "limitTime": -1, "policy": "producer_request_hold"})
        self.assertEqual(quotas["message_age"]["limitTime"], 9)
        self.check(400, "POST", quota, {"limitSize": 1, "policy": "none"})
        self.check(204, "DELETE", f"{quota}?backlogQuotaType=message_age")
        self.assertEqual(list(self.check(200, "GET", f"{self.space}/backlogQuotaMap")),
                         ["destination_storage"])
        self.check(204, "POST", quota, {"limitSize": 5 << 20})
        self.check(412, "POST", f"{self.space}/retention",
                   {"retentionTimeInMinutes": 10, "retentionSizeInMB": 5})

    def test_permissions(self):
        paths = f"{self.space}/permissions"
        self.check(204, "POST", f"{paths}/me", ["produce", "consume"])
        self.assertEqual(self.check(200, "GET", paths), {"me": ["produce", "consume"]})
        self.check(400, "POST", f"{paths}/me", ["fly"])
        self.check(204, "DELETE", f"{paths}/me")
        self.assertEqual(self.check(200, "GET", paths), {})
        self.check(204, "POST", f"{paths}/subscription/subscription", ["user"])
        self.assertEqual(self.check(200, "GET", f"{paths}/subscription"), {"subscription": ["user"]})
        self.check(204, "DELETE", f"{paths}/subscription/user")
        self.assertEqual(self.check(200, "GET", f"{paths}/subscription"), {})

    def test_permissions_of_topics(self):
        path = f"persistent/{self.space.removeprefix('namespaces/')}/t"
        self.check(204, "POST", f"{self.space}/permissions/me", ["consume"])
        self.check(412, "DELETE", f"{path}/permissions/me")
        self.check(204, "POST", f"{path}/permissions/me", ["produce"])
        self.check(204, "POST", f"{path}/permissions/you", ["produce"])
        self.assertEqual(self.check(200, "GET", f"{path}/permissions"),
                         {"me": ["consume", "produce"], "you": ["produce"]})
        self.assertEqual(self.check(200, "GET", f"{path}2/permissions"), {"me": ["consume"]})
        self.check(204, "DELETE", f"{path}/permissions/me")
        self.check(204, "PUT", path)
        self.check(204, "DELETE", path)  # and what is granted on it
        self.assertEqual(self.check(200, "GET", f"{path}/permissions"), {"me": ["consume"]})

    def test_encoded_texts_in_paths_and_bodies(self):
        self.check(204, "PUT", f"{self.space}/property/a%2Fb/c+d%2F")
        self.assertEqual(self.check(200, "GET", f"{self.space}/property/a%2Fb"), "c d/")
        self.assertEqual(self.check(200, "DELETE", f"{self.space}/property/a%2Fb"), "c d/")
        self.check(204, "GET", f"{self.space}/property/a%2Fb")
        self.check(204, "POST", f"{self.space}/antiAffinity", b"group")
        self.assertEqual(self.check(200, "GET", f"{self.space}/antiAffinity"), "group")
        self.check(204, "DELETE", f"{self.space}/antiAffinity")
        self.check(204, "GET", f"{self.space}/antiAffinity")

    def test_bundles(self):
        self.check(204, "PUT", f"{self.space}/0x00000000_0x40000000/split")
        self.assertEqual(self.check(200, "GET", f"{self.space}/bundles")["boundaries"], [
            "0x00000000", "0x20000000", "0x40000000", "0x80000000", "0xc0000000", "0xffffffff"])
        self.check(204, "PUT", f"{self.space}/LARGEST/split")
        self.check(412, "PUT", f"{self.space}/0x00000000_0x40000000/split")
        self.check(204, "PUT", f"{self.space}/0x20000000_0x40000000/unload")
        self.check(412, "PUT", f"{self.space}/0x00000000_0x20000001/unload")
        self.check(409, "PUT", f"{self.space}/0x20000000_0x40000000/unload?destinationBroker=b:1")
        self.check(204, "PUT", f"{self.space}/unload")
        self.check(404, "PUT", "namespaces/public/none/unload")

    def test_concurrent_splits_of_bundles_are_all_kept(self):
        space, count = f"namespaces/public/{uuid.uuid4()}", 16
        self.check(204, "PUT", space, {"bundles": {"numBundles": count}})
        before = self.check(200, "GET", f"{space}/bundles")["boundaries"]
        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            for done in [pool.submit(self.check, 204, "PUT", f"{space}/{low}_{high}/split")
                         for low, high in itertools.pairwise(before)]:
                done.result()
        after = self.check(200, "GET", f"{space}/bundles")
        self.assertEqual((after["numBundles"], after["boundaries"][::2]), (2 * count, before))

    def test_concurrent_changes_of_properties_are_all_kept(self):
        keys = [f"key{i}" for i in range(12)]
        for value in "abcde":
            with concurrent.futures.ThreadPoolExecutor(len(keys)) as pool:
                for done in [pool.submit(self.check, 204, "PUT", f"{self.space}/properties", {key: value})
                             for key in keys]:
                    done.result()
            self.assertEqual(self.check(200, "GET", f"{self.space}/properties"), dict.fromkeys(keys, value))

    def test_a_namespace_with_topics_is_not_deleted(self):
        name = self.space.removeprefix("namespaces/")
        client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        producer = client.create_producer(f"persistent://{name}/a b")
        self.assertEqual(self.check(200, "GET", f"{self.space}/topics"), [f"persistent://{name}/a b"])
        self.assertEqual(self.check(200, "GET", f"{self.space}/topics?mode=NON_PERSISTENT"), [])
        self.check(409, "DELETE", self.space)
        self.check(405, "DELETE", f"{self.space}?force=true")
        self.check(204, "PUT", f"{self.space}/unload")
        producer.send(b"on it goes")
        client.close()


class Brokers(AdminCase):
    def test_active_brokers_and_the_leader(self):
        here = f"127.0.0.1:{self.server.http_port}"
        self.assertEqual(self.check(200, "GET", "brokers"), [here])
        self.assertEqual(self.check(200, "GET", "brokers/standalone"), [here])
        wait_until("the broker leads", lambda: self.admin("GET", "brokers/leaderBroker")[0] != 404)
        self.assertEqual(self.check(200, "GET", "brokers/leaderBroker"),
                         {"brokerId": here, "serviceUrl": f"http://{here}"})
        self.assertEqual(self.check(200, "GET", "brokers/health?topicVersion=V2"), "ok")
        self.assertEqual(self.check(200, "GET", "brokers/ready"), "ok")
        self.assertIn("metadataStoreUrl", self.check(200, "GET", "brokers/internal-configuration"))
        self.assertEqual(len(self.check(200, "GET", "bookies/all")["bookies"]), 1)

    def test_stats(self):
        self.assertNotIn("public/default", self.check(200, "GET", "broker-stats/topics"))
        names = [f"persistent://public/default/{name}" for name in ("a", "b", "c")]
        for name in names:
            path = name.replace("://", "/")
            self.check(204, "PUT", path)
            self.check(200, "GET", f"{path}/stats")  # loads it
        found = self.check(200, "GET", "broker-stats/topics")["public/default"]
        topics = [topic for bundle in found.values() for topic in bundle["persistent"]]
        self.assertEqual(sorted(topics), names)
        broker = f"127.0.0.1%3A{self.server.http_port}"
        owned = self.check(200, "GET", f"brokers/standalone/{broker}/ownedNamespaces")
        self.assertEqual({key for key in owned if key.startswith("public/default/")},
                         {f"public/default/{bundle}" for bundle in found})
        metrics = self.check(200, "GET", "broker-stats/metrics")[0]["metrics"]
        self.assertGreaterEqual(metrics["brk_no_of_topics"], 3)
        self.assertGreaterEqual(self.check(200, "GET", "broker-stats/load-report")["numTopics"], 3)
        for name in names:
            self.check(204, "DELETE", name.replace("://", "/"))

    def test_dynamic_configuration(self):
        names = self.check(200, "GET", "brokers/configuration/")
        self.assertIn("allowAutoSubscriptionCreation", names)
        path = "brokers/configuration/allowAutoSubscriptionCreation"
        self.check(200, "POST", f"{path}/%7B%22key%2F123%22%3A%22https%3A%2F%2Fexample.com%2F%22%7D")
        value = self.check(200, "GET", "brokers/configuration/values")["allowAutoSubscriptionCreation"]
        self.assertEqual(json.loads(value), {"key/123": "https://example.com/"})
        self.check(200, "POST", f"{path}/true")
        self.check(200, "DELETE", path)
        self.assertEqual(self.check(200, "GET", "brokers/configuration/values"), {})
        self.check(200, "POST", "brokers/configuration/loadBalancerSheddingExcludedNamespaces/a%2Fb")
        self.assertEqual(self.check(200, "GET", "brokers/configuration/values"),
                         {"loadBalancerSheddingExcludedNamespaces": "a/b"})
        self.check(200, "DELETE", "brokers/configuration/loadBalancerSheddingExcludedNamespaces")
        self.check(412, "POST", "brokers/configuration/clusterName/x")
        self.check(412, "POST", "brokers/configuration/nothing/x")
        runtime = self.check(200, "GET", "brokers/configuration/runtime")
        self.assertEqual(runtime["clusterName"], "standalone")

    def test_resource_quotas_and_groups_are_stored(self):
        self.check(204, "POST", "bookies/racks-info/b%3A1?group=g", {"rack": "/r", "hostname": "h"})
        self.assertEqual(self.check(200, "GET", "bookies/racks-info/b%3A1")["rack"], "/r")
        self.assertEqual(list(self.check(200, "GET", "bookies/racks-info")), ["g"])
        self.check(204, "DELETE", "bookies/racks-info/b%3A1")
        self.check(404, "GET", "bookies/racks-info/b%3A1")
        self.check(204, "PUT", "resourcegroups/rg", {"publishRateInMsgs": 1})
        self.check(204, "PUT", "resourcegroups/rg", {"publishRateInMsgs": None, "dispatchRateInMsgs": 2})
        limits = self.check(200, "GET", "resourcegroups/rg")
        self.assertEqual((limits["publishRateInMsgs"], limits["dispatchRateInMsgs"]), (1, 2))
        self.assertEqual(self.check(200, "GET", "resourcegroups"), ["rg"])
        self.check(204, "DELETE", "resourcegroups/rg")
        self.check(404, "GET", "resourcegroups/rg")
        self.assertIn("memory", self.check(200, "GET", "resource-quotas"))


class Commands(AdminCase):
    """geminga admin: the words of pulsar-admin."""

    def run_admin(self, *words, status=0):
        url = f"http://127.0.0.1:{self.server.http_port}"
        done = subprocess.run([program(), "admin", "--admin-url", url, *words], text=True,
                              capture_output=True, timeout=TIMEOUT_S)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stderr if status else done.stdout

    def test_frequent_commands_of_geminga_admin(self):
        self.assertEqual(self.run_admin("clusters", "list"), "standalone\n")
        self.run_admin("tenants", "create", "shop", "-r", "me,you")
        self.assertEqual(self.run_admin("tenants", "list"), "public\npulsar\nshop\n")
        self.run_admin("tenants", "update", "shop", "-r", "them")
        self.assertEqual(json.loads(self.run_admin("tenants", "get", "shop")),
                         {"adminRoles": ["them"], "allowedClusters": ["standalone"]})
        self.run_admin("tenants", "update", "shop", "-c", "standalone")
        self.assertEqual(json.loads(self.run_admin("tenants", "get", "shop"))["adminRoles"], ["them"])
        self.run_admin("namespaces", "create", "shop/orders")
        self.run_admin("namespaces", "set-retention", "shop/orders", "--time", "3h", "--size", "1G")
        self.assertEqual(json.loads(self.run_admin("namespaces", "get-retention", "shop/orders")),
                         {"retentionTimeInMinutes": 180, "retentionSizeInMB": 1024})
        topic = "persistent://shop/orders/new ones"
        self.run_admin("topics", "create", topic)
        self.assertEqual(self.run_admin("topics", "list", "shop/orders"), f"{topic}\n")
        self.run_admin("topics", "create-subscription", topic, "-s", "s", "-m", "earliest")
        self.assertEqual(self.run_admin("topics", "subscriptions", topic), "s\n")
        self.run_admin("topics", "reset-cursor", topic, "-s", "s", "-t", "1h")
        self.assertEqual(json.loads(self.run_admin("topics", "stats", topic))["msgInCounter"], 0)
        self.run_admin("topics", "delete", topic)
        self.run_admin("namespaces", "delete", "shop/orders")
        self.run_admin("tenants", "delete", "shop")
        self.assertEqual(self.run_admin("brokers", "healthcheck"), "ok\n")

    def test_refused_commands_print_the_reason(self):
        self.assertIn("404: Tenant does not exist", self.run_admin("tenants", "get", "no", status=1))
        self.assertIn("did you mean 'topics'", self.run_admin("topic", "list", status=1))
        self.assertIn("topic is missing", self.run_admin("topics", "stats", status=1))


if __name__ == "__main__":
    unittest.main()
