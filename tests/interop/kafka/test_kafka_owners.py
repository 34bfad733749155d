"""Groups and transactional ids belong to the role that used them first."""

import itertools
import json
import unittest
import urllib.error
import urllib.request
import uuid
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
    admin,
)

from tests.interop.kafka.test_kafka_security import ADMIN, GROUP, GUARDED, READ, GuardedCase, acl, results
from tests.interop.listeners.test_pulsar_access import token
from tests.interop.support.brokers import Redirects
from tests.interop.support.kafka_servers import KafkaBrokers, KafkaStandalone
from tests.interop.support.servers import START_TIMEOUT_S, wait_until

NO_GROUP, NO_ID = KafkaError.GROUP_AUTHORIZATION_FAILED, KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
LOGINS = (
    *GUARDED,
    "authenticationProviders=AuthenticationProviderToken",
    "brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
    f"brokerClientAuthenticationParameters=token:{ADMIN}",
)


def start_brokers(count, *config):
    servers = KafkaBrokers(
        count, (*LOGINS, "metadataStoreSessionTimeoutMillis=4000", *config), protocol="SASL_PLAINTEXT"
    )
    servers.http = servers.brokers[0].address.http
    return servers


def bucket_of(key):
    """The lowest byte of the CRC32C."""
    crc = 0xFFFFFFFF
    for byte in key.encode():
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return ~crc & 0xFF


def names_of_one_bucket(letter, count):
    """Among names of one length, the CRC of their ends alone tells which share a bucket."""
    ends = (f"{number:08}" for number in itertools.count())
    return [letter * 490 + end for end in itertools.islice((end for end in ends if not bucket_of(end)), count)]


class OwnersCase(GuardedCase):
    """The test's role and `rival` have the same grants. Groups and ids have the name of the topic."""

    def setUp(self):
        super().setUp()
        self.rival = f"rival-{self.role}"
        for role in (self.role, self.rival):
            self.grant(role, "produce", "consume")
            wait_until("the grant has arrived", lambda role=role: self.send(Producer(self.as_role(role))) is None)

    def consume(self, role, **settings):
        """Joins, commits and leaves. Returns the code of the error, or None."""
        consumer = Consumer(
            self.as_role(role)
            | {
                "group.id": self.topic,
                "auto.offset.reset": "earliest",
                "enable.auto.commit": False,
                "fetch.wait.max.ms": 20,
            }
            | settings
        )
        consumer.subscribe([self.topic])
        error = consumer.poll(START_TIMEOUT_S).error()
        if not error:
            consumer.commit(offsets=[TopicPartition(self.topic, 0, 1)], asynchronous=False)
        consumer.close()
        return error and error.code()

    def begin(self, role, name=None):
        producer = Producer(
            self.as_role(role) | {"transactional.id": name or self.topic, "transaction.timeout.ms": 900000}
        )
        producer.init_transactions(START_TIMEOUT_S)
        producer.begin_transaction()
        return producer

    def may_use(self, role, resource, action, name=None):
        query = f"role={role}&resource={resource}&name={name or self.topic}&action={action}"
        return self.ask("GET", f"namespaces/public/default/can?{query}")["allowed"]


class OwnersTest(OwnersCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(start_brokers(1, "kafkaTransactionalIdExpirationMs=3000"))

    def status_of_post(self, role, path):
        request = urllib.request.Request(
            f"{self.server.http}/admin/v2/{path}", b"", {"Authorization": f"Bearer {token({'sub': role})}"}
        )
        try:
            with urllib.request.build_opener(Redirects).open(request, timeout=START_TIMEOUT_S) as answer:
                return answer.status
        except urllib.error.HTTPError as refusal:
            refusal.close()
            return refusal.code

    def test_only_who_may_use_all_groups_changes_all_subscriptions(self):
        space = f"public/{self.topic}"
        self.ask("PUT", f"namespaces/{space}")
        self.ask("PUT", f"persistent/{space}/{self.topic}/partitions", 1)
        for role in (self.role, self.rival):
            self.ask("POST", f"namespaces/{space}/permissions/{role}", ["produce", "consume"])
        wait_until("the grant has arrived", lambda: self.send(Producer(self.as_role(self.rival, space))) is None)
        self.assertIsNone(self.consume(self.role, **self.as_role(self.role, space)))
        paths = (
            f"namespaces/{space}/clearBacklog",
            f"namespaces/{space}/clearBacklog/kafka.{self.topic}",
            f"persistent/{space}/{self.topic}/all_subscription/expireMessages/1000",
        )
        self.assertEqual([self.status_of_post(self.rival, path) for path in paths], [403] * 3)
        self.assertEqual(self.status_of_post(self.rival, f"namespaces/{space}/clearBacklog/own"), 204)
        self.assertEqual([self.status_of_post(role, paths[0]) for role in (self.role, "admin")], [204] * 2)
        client = admin.AdminClient(self.as_role("admin", space))
        results(client.create_acls([acl(self.rival, READ, "*", GROUP)]))
        self.assertEqual(self.status_of_post(self.rival, paths[0]), 204)

    def test_another_role_neither_sees_nor_changes_a_group(self):
        self.assertIsNone(self.consume(self.role))
        own, rival = (admin.AdminClient(self.as_role(role)) for role in (self.role, self.rival))
        offsets = [ConsumerGroupTopicPartitions(self.topic, [TopicPartition(self.topic, 0, 0)])]
        self.assertEqual(
            [self.consume(self.rival, **{"group.protocol": each}) for each in ("classic", "consumer")], [NO_GROUP] * 2
        )
        for ask, question in (
            (rival.describe_consumer_groups, [self.topic]),
            (rival.delete_consumer_groups, [self.topic]),
            (rival.list_consumer_group_offsets, [ConsumerGroupTopicPartitions(self.topic)]),
            (rival.alter_consumer_group_offsets, offsets),
        ):
            self.assert_fails(NO_GROUP, lambda ask=ask, question=question: results(ask(question)))
        self.assertEqual(
            [
                self.topic in [group.group_id for group in client.list_consumer_groups().result().valid]
                for client in (own, self.admin, rival)
            ],
            [True, True, False],
        )
        self.assertIn(f"belongs to the role {self.role}", self.server.brokers[0].whole_log())
        skip = f"persistent/public/default/{self.topic}-partition-0/subscription/kafka.{self.topic}/skip_all"
        self.assertIn(self.status_of_post(self.rival, skip), (401, 403))

    def test_a_grant_on_the_namespace_does_not_show_the_offsets_of_all_groups(self):
        def first_error():
            consumer = Consumer(self.as_role(self.rival) | {"group.id": self.rival, "enable.auto.commit": False})
            self.addCleanup(consumer.close)
            consumer.assign([TopicPartition("__consumer_offsets", each, 0) for each in range(4)])
            error = consumer.poll(START_TIMEOUT_S).error()
            return error and error.code()

        self.assertIsNone(self.consume(self.role))
        self.ask("POST", f"namespaces/public/default/permissions/{self.rival}", ["consume"])
        self.assertEqual(first_error(), KafkaError.TOPIC_AUTHORIZATION_FAILED)
        self.assertIn("an ACL on this topic itself", self.server.brokers[0].whole_log())
        results(self.admin.create_acls([acl(self.rival, READ, "__consumer_offsets")]))
        self.assertIsNone(first_error())

    def test_a_deleted_group_is_free_and_acls_share_one(self):
        self.assertIsNone(self.consume(self.role))
        results(self.admin.delete_consumer_groups([self.topic]))
        wait_until("the name is free", lambda: self.consume(self.rival) is None)
        self.assertEqual(self.consume(self.role), NO_GROUP)
        results(self.admin.create_acls([acl(role, READ, self.topic, GROUP) for role in (self.role, self.rival)]))
        self.assertEqual([self.consume(role) for role in (self.role, self.rival)], [None, None])

    def test_a_monitor_is_told_the_acl_that_leaves_the_group_to_its_owner(self):
        self.assertIsNone(self.consume(self.role))
        monitor = admin.AdminClient(self.as_role(self.rival))
        self.assertEqual(monitor.list_consumer_groups().result().valid, [])
        self.assertIn(f"Describe on the Group * role={self.rival}", self.server.brokers[0].whole_log())
        query = f"role={self.rival}&resource=group&name={self.topic}&action=describe"
        self.assertIn("an ACL for Describe", str(self.ask("GET", f"namespaces/public/default/can?{query}")))
        results(self.admin.create_acls([acl(self.rival, admin.AclOperation.DESCRIBE, "*", GROUP)]))
        self.assertIn(self.topic, [group.group_id for group in monitor.list_consumer_groups().result().valid])
        offsets = monitor.list_consumer_group_offsets([ConsumerGroupTopicPartitions(self.topic)])[self.topic].result()
        self.assertEqual([each.offset for each in offsets.topic_partitions], [1])
        self.assertEqual([self.consume(role) for role in (self.role, self.rival)], [None, NO_GROUP])

    def test_a_superuser_gets_a_group_by_joining_but_not_by_setting_its_offsets(self):
        offsets = ConsumerGroupTopicPartitions(self.topic, [TopicPartition(self.topic, 0, 0)])
        results(self.admin.alter_consumer_group_offsets([offsets]))
        self.assertEqual([self.consume(role) for role in (self.role, "admin")], [None, None])
        other = {"group.id": self.role}
        self.assertEqual([self.consume(role, **other) for role in ("admin", self.role)], [None, NO_GROUP])

    def test_another_role_fences_no_producer_and_gets_the_id_after_its_expiry(self):
        producer = self.begin(self.role)
        self.assertIsNone(self.send(producer))
        self.assert_fails(NO_ID, lambda: self.begin(self.rival))
        producer.commit_transaction(START_TIMEOUT_S)
        wait_until("the id is free", lambda: self.may_use(self.rival, "transactional-id", "write"))
        self.begin(self.rival)


class FailuresTest(OwnersCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(start_brokers(2))

    def test_a_role_with_too_many_ids_keeps_those_in_use_and_idle_ones_make_room(self):
        of_rival, oldest, *later, surplus = names_of_one_bucket("c", 116)

        def try_begin(name):
            try:
                return self.send(self.begin(self.role, name))
            except KafkaException as refusal:
                return refusal.args[0].code()

        self.assertIsNone(try_begin(oldest))
        with ThreadPoolExecutor(16) as pool:
            self.assertEqual(set(pool.map(try_begin, later[:90])), {None})
            list(pool.map(try_begin, later[90:]))
        self.assertFalse(self.may_use(self.rival, "transactional-id", "write", oldest))
        self.assertEqual([try_begin(surplus), try_begin(oldest)], [NO_ID, None])
        self.assertIn("owns too many names", "".join(each.whole_log() for each in self.server.brokers))
        self.begin(self.rival, of_rival)
        self.begin(self.role, later[0])  # aborts its transaction
        wait_until("an idle id has made room", lambda: self.may_use(self.rival, "transactional-id", "write", later[0]))
        self.assertIsNone(try_begin(surplus))
        self.assertFalse(self.may_use(self.rival, "transactional-id", "write", oldest))

    def test_a_role_with_too_many_groups_keeps_them_and_is_refused_a_new_one(self):
        *names, surplus = names_of_one_bucket("g", 116)
        client = admin.AdminClient(self.as_role(self.role))

        def commit(name):
            offsets = ConsumerGroupTopicPartitions(name, [TopicPartition(self.topic, 0, 1)])
            try:
                answer = client.alter_consumer_group_offsets([offsets])[name].result()
            except KafkaException as refusal:
                return refusal.args[0].code()
            error = answer.topic_partitions[0].error
            return error and error.code()

        stored = [name for name in names if commit(name) is None]
        self.assertGreaterEqual(len(stored), 60)
        self.assertEqual(commit(surplus), NO_GROUP)
        self.assertEqual([name for name in stored if self.may_use(self.rival, "group", "read", name)], [])

    def test_topic_lists_name_only_the_rocketmq_groups_that_a_role_may_describe(self):
        chief = f"chief-{self.role}"
        self.ask("POST", "tenants/public", self.ask("GET", "tenants/public") | {"adminRoles": [chief]})
        for role in (self.role, self.rival):
            self.ask("POST", f"namespaces/public/default/permissions/{role}", ["consume"])
        for prefix in ("RETRY", "DLQ"):
            self.ask("PUT", f"persistent/public/default/%25{prefix}%25secret/partitions", 1)
        results(self.admin.create_acls([acl(self.role, READ, "secret", GROUP)]))
        paths = (
            "persistent/public/default",
            "persistent/public/default/partitioned",
            "namespaces/public/default/topics",
        )

        def counts(role):
            answers = [str(self.answer_to(role, path, self.server.brokers[0])) for path in paths]
            return {(answer.count("secret"), self.topic in answer) for answer in answers}

        wait_until("the ACL has arrived", lambda: counts(self.rival) == {(0, True)})
        self.assertEqual([counts(role) for role in ("admin", chief, self.role)], [{(2, True)}] * 3)

    def answer_to(self, role, path, broker, method="GET"):
        """Returns the text of the answer, or the status of a refusal."""
        request = urllib.request.Request(
            f"{broker.address.http}/admin/v2/{path}",
            method=method,
            headers={"Authorization": f"Bearer {token({'sub': role})}"},
        )
        try:
            with urllib.request.build_opener(Redirects).open(request, timeout=START_TIMEOUT_S) as answer:
                return answer.read().decode()
        except urllib.error.HTTPError as refusal:
            refusal.close()
            return refusal.code

    def test_answers_about_a_topic_name_only_the_groups_that_a_role_may_describe(self):
        group, whole = f"secret-{uuid.uuid4()}", f"persistent/public/default/{self.topic}"
        part, chief = f"{whole}-partition-0", f"chief-{self.role}"
        self.ask("POST", "tenants/public", self.ask("GET", "tenants/public") | {"adminRoles": [chief]})
        self.ask("POST", f"namespaces/public/default/permissions/{self.rival}", ["consume"])
        self.ask("POST", f"namespaces/public/default/permissions/{self.role}", ["consume"])
        self.assertEqual(self.answer_to("admin", f"{part}/subscription/plain", self.server.brokers[0], "PUT"), "")
        self.assertIsNone(self.consume(self.role, **{"group.id": group}))
        wait_until("the group has a mirror", lambda: f"kafka.{group}" in self.ask("GET", f"{whole}/subscriptions"))
        last = json.loads(self.answer_to("admin", f"{part}/lastMessageId", self.server.brokers[0]))
        paths = (
            f"{whole}/subscriptions",
            f"{whole}/partitioned-stats",
            f"{whole}/partitioned-internalStats",
            f"{part}/subscriptions",
            f"{part}/stats?getEarliestTimeInBacklog=true",
            f"{part}/internalStats",
            f"{part}/internal-info",
            f"{part}/trace?id={last['ledgerId']}:{last['entryId']}",
            f"{whole}/subscription/{group}/why-blocked",
            "namespaces/public/default/topicSummaries?groups=true&limit=5000",
        )

        def naming(role):
            return [
                path
                for path in paths
                if any(group in str(self.answer_to(role, path, each)) for each in self.server.brokers)
            ]

        for role in ("admin", chief, self.role):
            self.assertEqual(naming(role), list(paths), role)
        self.assertEqual(naming(self.rival), [])
        for path in paths[:8]:
            self.assertIn('"plain"', self.answer_to(self.rival, path, self.server.brokers[0]))
        results(self.admin.create_acls([acl(self.rival, admin.AclOperation.DESCRIBE, group, GROUP)]))
        wait_until("the ACL has arrived", lambda: naming(self.rival) == list(paths))

    def test_a_namesake_of_a_removed_user_gets_neither_its_group_nor_its_id(self):
        self.ask("PUT", f"users/{self.role}", {"password": "old"})
        self.assertIsNone(self.consume(self.role))
        self.assertIsNone(self.consume(self.rival, **{"group.id": self.rival}))
        self.begin(self.role)
        self.ask("DELETE", f"users/{self.role}")
        self.ask("PUT", f"users/{self.role}", {"password": "new"})
        self.grant(self.role, "produce", "consume")
        wait_until("the grant has arrived", lambda: self.may_use(self.role, "group", "read", "unused"))
        wait_until("the id is closed", lambda: not self.may_use(self.role, "transactional-id", "write"))
        self.assertEqual([self.consume(role) for role in (self.role, self.rival)], [NO_GROUP] * 2)
        self.assertIn("belonged to a removed user", "".join(each.whole_log() for each in self.server.brokers))
        self.assertTrue(self.may_use(self.rival, "group", "read", self.rival))
        results(self.admin.delete_consumer_groups([self.topic]))
        wait_until("the name is free", lambda: self.consume(self.role) is None)

    def test_owners_outlive_the_brokers(self):
        self.assertIsNone(self.consume(self.role))
        self.begin(self.role)
        for index in range(2):
            self.server.restart(index)
        self.assertEqual(self.consume(self.rival), NO_GROUP)
        self.assert_fails(NO_ID, lambda: self.begin(self.rival))
        self.begin(self.role)


class RegionsTest(OwnersCase):
    """Each region has its own configuration store. The helpers of the case act in `server`."""

    @classmethod
    def setUpClass(cls):
        cls.regions = [
            cls.enterClassContext(KafkaStandalone((*LOGINS, "kafkaTransactionalIdExpirationMs=3000"), name))
            for name in ("east", "west")
        ]
        cls.server = cls.regions[0]

    def each_region(self):
        for region in self.regions:
            self.server = region
            yield region

    def test_regions_agree_on_the_first_user_and_free_a_name_that_none_has(self):
        east, west = self.regions
        self.server = west
        self.ask("PUT", f"persistent/public/default/{self.topic}/partitions", 1)
        for role in (self.role, self.rival):
            self.grant(role, "produce", "consume")
        wait_until("the grant has arrived", lambda: self.send(Producer(self.as_role(self.rival))) is None)
        self.assertIsNone(self.consume(self.rival, **{"group.id": "both"}))
        self.server = east
        self.assertIsNone(self.consume(self.role, **{"group.id": "both"}))
        for region in self.each_region():
            other = west if region is east else east
            self.ask("PUT", f"clusters/{other.name}", other.addresses())
            self.ask("POST", "tenants/public", {"adminRoles": [], "allowedClusters": ["east", "west"]})
            self.ask("POST", "namespaces/public/default/replication", ["east", "west"])
        for _ in self.each_region():
            wait_until("the later claim has lost", lambda: not self.may_use(self.role, "group", "read", "both"))
            self.assertTrue(self.may_use(self.rival, "group", "read", "both"))

        self.server = east
        self.assertIsNone(self.consume(self.role))
        producer = self.begin(self.role)
        self.assertIsNone(self.send(producer))
        self.server = west
        wait_until("the owner has arrived", lambda: not self.may_use(self.rival, "transactional-id", "write"))
        wait_until("the owner has arrived", lambda: not self.may_use(self.rival, "group", "read"))
        self.assertEqual([self.consume(role) for role in (self.rival, self.role)], [NO_GROUP, None])
        producer.commit_transaction(START_TIMEOUT_S)
        wait_until("the expired id is free", lambda: self.may_use(self.rival, "transactional-id", "write"))
        for _ in self.each_region():
            client = admin.AdminClient(self.as_role("admin"))
            self.assertFalse(self.may_use(self.rival, "group", "read"))
            results(client.delete_consumer_groups([self.topic]))
        for _ in self.each_region():
            wait_until("the deleted group is free", lambda: self.may_use(self.rival, "group", "read"))


if __name__ == "__main__":
    unittest.main()
