"""Requests that set-up scripts send to Pulsar's standalone, and subscriptions that are created and reset over
REST."""

import http.client
import http.server
import json
import unittest

import pulsar

from tests.interop.admin.test_admin import AdminCase


class Setup(AdminCase):
    def test_the_first_put_of_the_public_tenant_is_applied(self):
        """The C++ client's set-up script grants the anonymous role its rights this way."""
        tenant = {"adminRoles": ["anonymous"], "allowedClusters": ["standalone"]}
        grants = {"anonymous": ["produce", "consume"]}
        space = {"auth_policies": {"namespace_auth": grants}, "replication_clusters": ["standalone"]}
        self.check(204, "PUT", "tenants/public", tenant)
        self.check(204, "PUT", "namespaces/public/default", space)
        self.assertEqual(self.check(200, "GET", "tenants/public"), tenant)
        self.assertEqual(self.check(200, "GET", "namespaces/public/default/permissions"), grants)
        self.check(409, "PUT", "tenants/public", {"allowedClusters": ["standalone"]})
        self.check(409, "PUT", "namespaces/public/default", {})
        self.assertEqual(self.check(200, "GET", "tenants/public"), tenant)
        self.check(204, "PUT", "tenants/other", tenant)
        self.check(409, "PUT", "tenants/other", tenant)

    def test_invalid_bodies_are_refused(self):
        """400 where Pulsar cannot read the JSON, 412 where it can and does not like the value."""
        self.check(204, "PUT", "namespaces/public/bodies")
        space = "namespaces/public/bodies"
        for path, body in ((f"{space}/messageTTL", {"a": 1}), (f"{space}/messageTTL", "x"),
                           (f"{space}/messageTTL", b"{"), (f"{space}/messageTTL", b"[" * 100000),
                           (f"{space}/retention", [1]), (f"{space}/retention", 5),
                           (f"{space}/deduplication", "maybe"), (f"{space}/replication", 5),
                           (f"{space}/subscriptionAuthMode", "Suffix")):
            self.check(400, "POST", path, body)
        self.check(400, "PUT", "tenants/bodies", [1])
        self.check(400, "PUT", "tenants/bodies", {"adminRoles": 5})
        self.check(412, "POST", f"{space}/messageTTL", -1)
        self.check(413, "POST", f"{space}/messageTTL", b"1" * (5 << 20))

    def test_contradicting_policies_are_refused(self):
        self.check(204, "PUT", "namespaces/public/lacking")
        space = "namespaces/public/lacking"
        self.assertEqual(self.check(400, "POST", f"{space}/entryFilters", {"entryFilterNames": "a"})["reason"],
                         "Entry filter 'a' not found")
        self.check(412, "POST", f"{space}/resourcegroup/none")

    def test_namespaces_are_replicated_to_clusters_of_their_tenant_only(self):
        self.check(204, "PUT", "clusters/far", {"serviceUrl": "http://127.0.0.1:1"})
        self.check(204, "PUT", "tenants/wide", {"allowedClusters": ["standalone", "far"]})
        self.check(204, "PUT", "tenants/near", {"allowedClusters": ["standalone"]})
        both = ["standalone", "far"]
        self.check(403, "PUT", "namespaces/near/both", {"replication_clusters": both})
        self.check(204, "PUT", "namespaces/near/both")
        self.check(403, "POST", "namespaces/near/both/replication", both)
        self.check(204, "PUT", "namespaces/wide/both", {"replication_clusters": both})
        self.assertCountEqual(self.check(200, "GET", "namespaces/wide/both/replication"), both)

    def test_routes_of_standby_namespaces_are_gone_and_name_their_successor(self):
        for method, step in (("GET", ""), ("PUT", ""), ("GET", "/check"), ("POST", "/switch?to=west"),
                             ("POST", "/promote")):
            answer = self.check(410, method, f"namespaces/public/default/standby{step}")
            self.assertIn("standby cluster", str(answer))


class Placing(AdminCase):
    def setUp(self):
        self.client = pulsar.Client(self.server.url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
        self.addCleanup(self.client.close)

    def backlogs(self, path):
        found = self.check(200, "GET", f"{path}/stats")["subscriptions"]
        return {name: found[name]["msgBacklog"] for name in found}

    def test_subscriptions_start_at_earliest_or_latest(self):
        path = "persistent/public/default/words"
        self.check(204, "PUT", f"{path}/subscription/hold", {"ledgerId": -1, "entryId": -1})
        producer = self.client.create_producer("words")
        for _ in range(3):
            producer.send(b"x")
        self.check(204, "PUT", f"{path}/subscription/first", "earliest")
        self.check(204, "PUT", f"{path}/subscription/last", "latest")
        self.check(400, "PUT", f"{path}/subscription/none", "somewhere")
        self.assertEqual(self.backlogs(path), {"hold": 3, "first": 3, "last": 0})
        self.check(204, "POST", f"{path}/subscription/last/resetcursor", "earliest")
        self.check(204, "POST", f"{path}/subscription/hold/resetcursor", "latest")
        self.assertEqual(self.backlogs(path), {"hold": 0, "first": 3, "last": 3})

    def test_a_deletion_that_one_partition_has_refused_can_be_repeated(self):
        path = "persistent/public/default/parts"
        self.check(204, "PUT", f"{path}/partitions", 3)
        self.check(204, "PUT", f"{path}/subscription/s")
        consumer = self.client.subscribe("parts-partition-1", "s")
        self.check(412, "DELETE", f"{path}/subscription/s")
        consumer.close()
        self.check(204, "DELETE", f"{path}/subscription/s")
        self.assertEqual(self.check(200, "GET", f"{path}/subscriptions"), [])
        self.check(404, "DELETE", f"{path}/subscription/s")

    def test_reset_into_a_batch(self):
        consumer = self.client.subscribe("batch", "s")
        producer = self.client.create_producer("batch", batching_enabled=True, batching_max_publish_delay_ms=60000)
        ids = []
        for number in range(10):
            producer.send_async(b"%d" % number, lambda result, message_id: ids.append(message_id))
        producer.flush()
        for _ in range(10):
            consumer.acknowledge(consumer.receive(60000))
        consumer.close()
        for is_excluded, first in ((False, 4), (True, 5)):
            place = {"ledgerId": ids[0].ledger_id(), "entryId": ids[0].entry_id(), "batchIndex": 4,
                     "excluded": is_excluded}
            self.check(204, "POST", "persistent/public/default/batch/subscription/s/resetcursor", place)
            consumer = self.client.subscribe("batch", "s")
            got = [int(consumer.receive(60000).data()) for _ in range(first, 10)]
            self.assertEqual(got, list(range(first, 10)))
            consumer.close()

    def test_truncate_removes_what_retention_would_keep(self):
        self.check(204, "PUT", "namespaces/public/kept",
                   {"retention_policies": {"retentionTimeInMinutes": -1, "retentionSizeInMB": -1}})
        path = "persistent/public/kept/topic"
        self.check(204, "PUT", f"{path}/subscription/s")
        producer = self.client.create_producer("persistent://public/kept/topic")
        for _ in range(3):
            producer.send(b"x")
        self.check(204, "DELETE", f"{path}/truncate")
        self.assertEqual(self.backlogs(path), {"s": 0})
        found = self.check(200, "GET", f"{path}/internalStats")
        self.assertIsNone(found["lastLedgerCreationFailureTimestamp"])
        self.assertEqual((found["numberOfEntries"], found["totalSize"]), (0, 0))
        producer.send(b"y")
        self.assertEqual(self.check(200, "GET", f"{path}/subscription/s/position/1"), "y")

    def test_a_peeked_message_with_many_properties(self):
        """Clients refuse headers of more than 64 KiB, and a line break in a value stays text."""
        self.check(204, "PUT", "persistent/public/default/properties/subscription/s")
        producer = self.client.create_producer("properties")
        pairs = {f"key-{i:05}": "a\r\nX-Other: b" for i in range(10000)}
        producer.send(b"x", properties=pairs)
        connection = http.client.HTTPConnection("127.0.0.1", self.server.http_port, timeout=60)
        self.addCleanup(connection.close)
        connection.request("GET", "/admin/v2/persistent/public/default/properties/subscription/s/position/1")
        reply = connection.getresponse()
        self.assertEqual((reply.status, reply.read()), (200, b"x"))
        self.assertIsNone(reply.getheader("X-Other"))
        found = json.loads(reply.getheader("X-Pulsar-PROPERTY"))
        self.assertEqual(found, {key: pairs[key] for key in found})
        self.assertEqual(len(found) + int(reply.getheader("X-Pulsar-PROPERTIES-OMITTED")), 10000)


if __name__ == "__main__":
    unittest.main()
