"""Each policy of namespaces and topics is set, read back as given, also after a kill, and removed.

Each of its members acts in a trial here, has another test that shows its effect, or is harmless. If that test changes a
setting of the topic directly, unit/broker_policies leads from the member to a setting."""

import itertools
import re
import signal
import socket
import time
from dataclasses import dataclass, field

from tests.interop.admin.test_admin import TIMEOUT_S, AdminCase
from tests.interop.support import pulsar_wire as wire
from tests.interop.support.servers import ROOT, wait_until

SUBSCRIBE, PRODUCER, SEND_RECEIPT, SEND_ERROR, FLOW, SUCCESS, ERROR, PRODUCER_SUCCESS = 4, 5, 7, 8, 11, 13, 14, 17
EXCLUSIVE, SHARED = 0, 1
HOUR_S = 3600
STRING = wire.fields(f1=b"", f3=b"", f4=1)
NUMBERS = itertools.count(1)


class Trial:
    """A connection to one topic. Each method below the helpers returns whether a policy is in force."""

    def __init__(self, case, topic):
        self.case, self.topic, self.name = case, topic, f"s{next(NUMBERS)}"
        self.peer = socket.create_connection(("127.0.0.1", case.server.port), TIMEOUT_S)
        self.peer.sendall(wire.CONNECT)

    def answer(self, frame, *kinds):
        self.peer.sendall(frame)
        while (found := wire.read_any_frame(self.peer))[0] not in kinds:
            pass
        return found

    def produces(self, suffix="", **more):
        self.producer = next(NUMBERS)
        frame = wire.frame(PRODUCER, f1=f"persistent://{self.topic}{suffix}".encode(), f2=self.producer, f3=1, **more)
        return self.answer(frame, PRODUCER_SUCCESS, ERROR)[0] != ERROR

    def send(self, payload=b"x", sequence=None, **metadata):
        """Returns the entry's id, or None after a refusal. The message was published in 1970."""
        frame = wire.message_frame(self.producer, sequence or next(NUMBERS), payload, wire.fields(**metadata))
        kind, receipt, _ = self.answer(frame, SEND_RECEIPT, SEND_ERROR)
        return wire.read_fields(receipt[3][0])[2][0] if kind == SEND_RECEIPT else None

    def subscribes(self, name=None, kind=SHARED, number=None):
        self.consumer = number or next(NUMBERS)
        frame = wire.frame(SUBSCRIBE, f1=f"persistent://{self.topic}".encode(), f2=(name or self.name).encode(),
                           f3=kind, f4=self.consumer, f5=1)
        return self.answer(frame, SUCCESS, ERROR)[0] != ERROR

    def get(self, rest):
        return self.case.check(200, "GET", f"persistent/{self.topic}{rest}")

    def why(self, **metadata):
        """Returns what keeps a new subscription from advancing after some messages."""
        assert self.subscribes() and self.produces()
        self.peer.sendall(wire.frame(FLOW, f1=self.consumer, f2=100))
        for _ in range(5):
            self.send(**metadata)

        def settled():
            found = self.get(f"/subscription/{self.name}/why-blocked")[0]
            return found["reason"] not in ("none", "reading", "caughtUp") and found

        return wait_until("the subscription waits", settled)

    def backlog(self):
        self.case.check(204, "GET", "brokers/backlog-quota-check")
        return self.get("/stats")["subscriptions"][self.name]["msgBacklog"]

    # TRIALS

    def one_producer(self):
        return not (self.produces() and self.produces())

    def one_consumer(self):
        return not (self.subscribes() and self.subscribes())

    def one_subscription(self):
        return not (self.subscribes() and self.subscribes(f"{self.name}-2"))

    def consumer_blocks(self):
        return self.why()["reason"] == "consumerUnacked"

    def subscription_blocks(self):
        return self.why()["reason"] == "subscriptionUnacked"

    def small_messages(self):
        return self.produces() and self.send(bytes(1000)) is None

    def throttles_producers(self):
        before = self.get("/stats")["publishRateLimitedTimes"]
        assert self.produces()
        self.send(bytes(1000), f11=20)
        return self.get("/stats")["publishRateLimitedTimes"] > before

    def waits_for_minutes(self):
        found = self.why()
        return found["reason"] == "rateLimit" and found["until"] / 1000 > time.time() + 300

    def own_rate(self):
        self.name = "own"
        return self.waits_for_minutes()

    def subscribes_rarely(self):
        return not all(self.subscribes(number=1) and self.answer(wire.frame(16, f1=1, f2=1), SUCCESS) for _ in range(4))

    def expires(self):
        assert self.subscribes() and self.produces()
        self.send()
        return not self.backlog()

    def refuses_producers(self):
        assert self.subscribes()
        if self.produces():
            self.send(bytes(1000))
        self.backlog()
        return not self.produces()

    def deduplicates(self):
        assert self.produces(f4=self.name.encode())
        return [self.send(sequence=7) >= 1 << 63 for _ in range(2)] == [False, True]  # the id of a duplicate is -1

    def takes_any_schema(self):
        path = f"schemas/{self.topic}"
        self.case.admin("POST", f"{path}/schema", {"type": "STRING", "schema": ""})
        status, answer = self.case.admin("POST", f"{path}/compatibility", {"type": "INT32", "schema": ""})
        return status < 300 and answer["compatibility"]

    def needs_schemas(self):
        self.case.admin("POST", f"schemas/{self.topic}/schema", {"type": "STRING", "schema": ""})
        return not self.produces()

    def adds_no_schema(self):
        return not self.produces(self.name, f7=STRING)

    def creates_no_subscription(self):
        return not self.subscribes()

    def only_shared(self):
        return self.subscribes() and not self.subscribes(f"{self.name}-2", EXCLUSIVE)

    def short_delays(self):
        return self.produces() and self.send(f19=1 << 50) is None

    def delivers_at_once(self):
        self.why(f19=1 << 50)
        return self.get("/stats")["subscriptions"][self.name]["msgOutCounter"]

    def needs_encryption(self):
        return not self.produces()

    def creates_partitions(self):
        return self.get(f"{self.name}/partitions?checkAllowAutoCreation=true")["partitions"] == 3

    def creates_no_topic(self):
        return not self.produces(self.name)


class Harmless(str):
    pass


@dataclass
class Row:
    """`trial` shows all members of the value that are not in `others`. These name a test or are Harmless. The name ""
    stands for the rest of the value."""

    of_namespace: str | None
    of_topic: str | None
    value: object
    trial: object = None
    others: dict = field(default_factory=dict)


def dispatch_rate(messages=-1, size=-1, is_relative=False):
    return {"dispatchThrottlingRateInMsg": messages, "dispatchThrottlingRateInByte": size,
            "relativeToPublishRate": is_relative, "ratePeriodInSecond": HOUR_S}


def publish_rate(messages=-1, size=-1):
    return {"publishThrottlingRateInMsg": messages, "publishThrottlingRateInByte": size}


def quota(size=-1, age=-1, policy="producer_exception"):
    return {"limit": size, "limitSize": size, "limitTime": age, "policy": policy}


def delays(is_active, most_ms):
    return {"active": is_active, "maxDeliveryDelayInMillis": most_ms, "tickTime": 7}


RELATIVE = {"relativeToPublishRate": "unit/broker_dispatch/test_why.c a_relative_rate_is_raised_by_the_publish_rate"}
TICK = {"tickTime": Harmless("each delayed message is delivered at its own time")}
STORAGE = "sim/service/test_storage_policies.c"
BY_AGE = {"": f"{STORAGE} ledgers_are_offloaded_by_age_and_leave_the_bookies_after_the_lag"}
PLACES = f"{STORAGE} ledgers_lie_on_the_bookies_of_the_affinity_group"
OFFLOAD = {"managedLedgerOffloadDriver": "filesystem", "fileSystemURI": "file:///absent",
           "managedLedgerOffloadBucket": "b", "managedLedgerOffloadRegion": "r",
           "managedLedgerOffloadServiceEndpoint": "http://127.0.0.1:1",
           "managedLedgerOffloadMaxBlockSizeInBytes": 7 << 20, "managedLedgerOffloadReadBufferSizeInBytes": 2 << 20,
           "managedLedgerOffloadThresholdInBytes": 1 << 40, "managedLedgerOffloadThresholdInSeconds": HOUR_S,
           "managedLedgerOffloadDeletionLagInMillis": 7, "managedLedgerOffloadedReadPriority": "BOOKKEEPER_FIRST",
           "s3ManagedLedgerOffloadCredentialId": "id", "s3ManagedLedgerOffloadCredentialSecret": "secret",
           "s3ManagedLedgerOffloadRole": "role", "s3ManagedLedgerOffloadRoleSessionName": "session",
           "gcsManagedLedgerOffloadServiceAccountKeyFile": "/absent", "managedLedgerOffloadMaxThreads": 3,
           "managedLedgerExtraConfigurations": {"a": "b"}}

ROWS = [
    Row("maxProducersPerTopic", "maxProducers", 1, Trial.one_producer),
    Row("maxConsumersPerTopic", "maxConsumers", 1, Trial.one_consumer),
    Row("maxConsumersPerSubscription", "maxConsumersPerSubscription", 1, Trial.one_consumer),
    Row("maxSubscriptionsPerTopic", "maxSubscriptionsPerTopic", 1, Trial.one_subscription),
    Row("maxUnackedMessagesPerConsumer", "maxUnackedMessagesOnConsumer", 2, Trial.consumer_blocks),
    Row("maxUnackedMessagesPerSubscription", "maxUnackedMessagesOnSubscription", 2, Trial.subscription_blocks),
    Row(None, "maxMessageSize", 500, Trial.small_messages),
    *(Row("publishRate", "publishRate", rate, Trial.throttles_producers)
      for rate in (publish_rate(messages=19), publish_rate(size=950))),
    *(Row(*paths, rate, trial, RELATIVE) for rate in (dispatch_rate(messages=1), dispatch_rate(size=10))
      for *paths, trial in (("dispatchRate", "dispatchRate", Trial.waits_for_minutes),
                            ("subscriptionDispatchRate", "subscriptionDispatchRate", Trial.waits_for_minutes),
                            (None, "own/dispatchRate", Trial.own_rate))),
    Row("replicatorDispatchRate", "replicatorDispatchRate", dispatch_rate(7, 8, True), None, {
        "": "interop/kafka/test_kafka_keeping.py the_replication_of_compacted_records_goes_on_after_a_kill",
        "relativeToPublishRate": "unit/broker_dispatch/test_replicator.c a_relative_rate_keeps_up_with_producers"}),
    Row("subscribeRate", "subscribeRate", {"subscribeThrottlingRatePerConsumer": 1, "ratePeriodInSecond": HOUR_S},
        Trial.subscribes_rarely, {"ratePeriodInSecond": "unit/broker_dispatch/test_limits.c "
                                                        "frequent_subscribe_requests_of_one_consumer_are_refused"}),
    Row("messageTTL", "messageTTL", 60, Trial.expires),
    Row("retention", "retention", {"retentionTimeInMinutes": 7, "retentionSizeInMB": 8}, None, {
        "retentionSizeInMB": "interop/storage/test_retention.py as_much_as_it_allows_stays",
        "retentionTimeInMinutes": "sim/managed/test_managed_rules.c retention_by_time_keeps_younger_ledgers"}),
    Row("backlogQuota", "backlogQuota", quota(size=500), Trial.refuses_producers),
    Row(*["backlogQuota?backlogQuotaType=message_age"] * 2, quota(age=HOUR_S, policy="consumer_backlog_eviction"), None,
        {"": "interop/admin/test_policies.py old_backlogs_go"}),
    Row("subscriptionExpirationTime", None, 7, None,
        {"": "sim/queues/retries/test_send_back.c the_subscription_of_letters_expires_only_when_it_is_empty"}),
    Row("inactiveTopicPolicies", "inactiveTopicPolicies",
        {"inactiveTopicDeleteMode": "delete_when_subscriptions_caught_up", "maxInactiveDurationSeconds": HOUR_S,
         "deleteWhileInactive": True}, None, {"": "interop/admin/test_policies.py what_nobody_uses_is_deleted"}),
    Row("persistence", "persistence",
        {"bookkeeperEnsemble": 3, "bookkeeperWriteQuorum": 2, "bookkeeperAckQuorum": 1,
         "managedLedgerMaxMarkDeleteRate": 2.5, "managedLedgerStorageClassName": "bookkeeper"}, None,
        {"": PLACES, "managedLedgerMaxMarkDeleteRate": Harmless("a cursor is written at most once a second anyway"),
         "managedLedgerStorageClassName": Harmless("any other class is refused")}),
    Row("compactionThreshold", "compactionThreshold", 1 << 40, None,
        {"": "interop/broker/test_compaction.py the_threshold_starts_it"}),
    Row("offloadThreshold", None, 7, None,
        {"": "interop/storage/test_offload.py a_policy_offloads_each_ledger_when_it_is_closed"}),
    Row("offloadThresholdInSeconds", None, 7, None, BY_AGE),
    Row("offloadDeletionLagMs", None, 7, None, BY_AGE),
    Row("offloadPolicies", "offloadPolicies", OFFLOAD, None, {
        "": "unit/broker_offload/test_settings.c each_member_of_a_policy_precedes_both_keys_of_the_broker",
        "managedLedgerOffloadDriver": "interop/storage/test_offload_places.py "
                                      "the_policy_of_a_topic_serves_its_shadow_and_the_deletion_of_its_namespace",
        "managedLedgerOffloadMaxThreads": Harmless("the broker's key limits the offloads of all topics together"),
        "managedLedgerExtraConfigurations": Harmless("it is for Pulsar's offloaders, and causes a warning")}),
    Row("deduplication", "deduplicationEnabled", True, Trial.deduplicates),
    Row("deduplicationSnapshotInterval", "deduplicationSnapshotInterval", 7, None,
        {"": Harmless("it only bounds how many entries a load reads again")}),
    Row("schemaAutoUpdateCompatibilityStrategy", None, "AlwaysCompatible", Trial.takes_any_schema),
    Row("schemaCompatibilityStrategy", "schemaCompatibilityStrategy", "ALWAYS_COMPATIBLE", Trial.takes_any_schema),
    Row("schemaValidationEnforced", "schemaValidationEnforced", True, Trial.needs_schemas),
    Row("isAllowAutoUpdateSchema", None, False, Trial.adds_no_schema),
    Row("autoSubscriptionCreation", "autoSubscriptionCreation", {"allowAutoSubscriptionCreation": False},
        Trial.creates_no_subscription),
    Row("subscriptionTypesEnabled", "subscriptionTypesEnabled", ["Shared"], Trial.only_shared),
    Row("delayedDelivery", "delayedDelivery", delays(True, 1000), Trial.short_delays, TICK),
    Row("delayedDelivery", "delayedDelivery", delays(False, 0), Trial.delivers_at_once, TICK),
    Row(*["dispatcherPauseOnAckStatePersistent"] * 2, True, None,
        {"": "unit/broker_dispatch/test_limits.c full_acknowledgements_pause_new_entries_but_not_those_in_the_gaps"}),
    Row("entryFilters", "entryFilters", {"entryFilterNames": "jms"}, None,
        {"": Harmless("this filter is always on, and others are refused")}),
    Row("subscriptionAuthMode", None, "Prefix", None,
        {"": "interop/admin/test_tenant_settings.py calls_for_all_subscriptions_need_the_right_to_each"}),
    Row("encryptionRequired", None, True, Trial.needs_encryption),
    Row("autoTopicCreation", None, {"allowAutoTopicCreation": True, "topicType": "partitioned",
                                    "defaultNumPartitions": 3}, Trial.creates_partitions),
    Row("autoTopicCreation", None, {"allowAutoTopicCreation": False}, Trial.creates_no_topic),
    Row("maxTopicsPerNamespace", None, 1, Trial.creates_no_topic),
    Row("allowedClusters", None, ["standalone"], None,
        {"": f"{STORAGE} a_topic_is_replicated_only_to_the_allowed_clusters_of_its_namespace"}),
    Row("replication", "replication", ["standalone"], None,
        {"": "interop/broker/test_geo_replication.py "
             "cluster_that_leaves_the_list_of_a_topic_gets_nothing_until_it_returns"}),
    Row(None, "shadowTopics", ["persistent://public/default/shadow"], None,
        {"": "interop/broker/test_shadow_topics.py it_has_the_messages_of_its_source"}),
    Row("properties", None, {"a": "b"}, None,
        {"": "interop/queues/test_expiry.py the_other_cluster_gets_expired_messages_and_keeps_their_deadlines"}),
    Row("resourcegroup", "resourceGroup", "group", None,
        {"": "interop/admin/test_resource_groups.py a_deleted_group_of_a_topic_holds_nothing_back"}),
    Row("persistence/bookieAffinity", None,
        {"bookkeeperAffinityGroupPrimary": "a", "bookkeeperAffinityGroupSecondary": "b"}, None, {"": PLACES}),
    Row("antiAffinity", None, "group", None,
        {"": "sim/owners/test_owners.c namespaces_of_a_group_are_kept_in_different_domains_and_brokers"}),
    Row("migration", None, True, None,
        {"": "interop/broker/test_migration.py clients_of_a_namespace_are_sent_to_the_other_cluster"}),
]
OTHER_NAMES = {"backlogQuotaMap", "removeOffloadPolicies"}  # under which a row is read or removed
# Policies of namespaces that Pulsar cannot remove, with the value that a new namespace has or behaves as.
RESETS = {"offloadThreshold": -1, "offloadThresholdInSeconds": -1, "schemaAutoUpdateCompatibilityStrategy": "Full",
          "schemaCompatibilityStrategy": "UNDEFINED", "schemaValidationEnforced": False,
          "isAllowAutoUpdateSchema": True, "subscriptionAuthMode": "None", "encryptionRequired": False,
          "allowedClusters": ["standalone"], "replication": ["standalone"], "migration": False}


def found_in(path, pattern):
    return re.findall(pattern, (ROOT / path).read_text(), re.S)


def forms(level):
    """Maps the path of each policy of a "namespace" or "topic" to its methods."""
    return dict(found_in("broker/catalog/policies/policies.c", rf'\.{level} = {{"(\w+)",\s*[^,]+,\s*(.*?)}}'))


METHODS = {"namespace": forms("namespace"), "topic": forms("topic")}


class Place:
    """One row at one level, on a topic of its own."""

    def __init__(self, case, row, level, number):
        self.case, self.row, self.is_topic = case, row, level == "topic"
        self.path = row.of_topic if self.is_topic else row.of_namespace
        self.verb = "PUT" if "PUT" in METHODS[level].get(self.path, "") else "POST"
        space = "public/default" if self.is_topic else f"public/n{number}"
        self.topic = f"{space}/t{number}"
        self.base = f"persistent/{self.topic}" if self.is_topic else f"namespaces/{space}"
        if not self.is_topic:
            case.check(204, "PUT", self.base, {"bundles": {"numBundles": 1}})
        case.check(204, "PUT", f"persistent/{self.topic}")
        if self.path == "shadowTopics":
            case.check(204, "PUT", "persistent/public/default/shadow",
                       {"PULSAR.SHADOW_SOURCE": f"persistent://{self.topic}"})

    def __str__(self):
        return f"{self.base}/{self.path} = {self.row.value}"

    def set(self, value):
        rest = {"resourcegroup": f"/{value}", "messageTTL": f"?messageTTL={value}"}.get(self.path, "")
        self.case.check(204, self.verb, f"{self.base}/{self.path}{rest}", value)

    def read(self):
        if self.path == "migration":
            return self.case.check(200, "GET", self.base)["migrated"]
        if self.path.startswith("backlogQuota"):
            kind = self.path.partition("=")[2] or "destination_storage"
            return self.case.check(200, "GET", f"{self.base}/backlogQuotaMap").get(kind)
        status, answer = self.case.admin("GET", f"{self.base}/{self.path}")
        self.case.assertIn(status, (200, 204), self)
        return answer

    def remove(self):
        """Returns what may be read afterwards."""
        if not self.is_topic and self.path in RESETS:
            self.set(RESETS[self.path])
            return [RESETS[self.path]]
        path = "removeOffloadPolicies" if self.path == "offloadPolicies" and not self.is_topic else self.path
        self.case.check(204, "DELETE", f"{self.base}/{path}")
        return [None] if self.is_topic else [None, [], {}, *[False] * (self.path.startswith("dispatcherPause"))]

    def acts(self):
        trial = Trial(self.case, self.topic)
        with trial.peer:
            return bool(self.row.trial(trial))

    def await_effect(self, is_wanted):
        if self.row.trial:
            wait_until(f"{self} {'acts' if is_wanted else 'ends'}", lambda: self.acts() == is_wanted)


class PolicyTable(AdminCase):
    config = ("brokerDeleteInactiveTopicsEnabled=false", "numIOThreads=1", "loadBalancerAutoBundleSplitEnabled=false")

    def test_each_policy_and_member_has_a_row(self):
        routes = [name for file in ("local", "namespaces", "namespace_policies") for name in found_in(
            f"broker/http/namespaces/{file}.c", r'{"POST", N "/([a-z][\w/]*\w)[/"]')]
        self.assertEqual({row.of_namespace.partition("?")[0] for row in ROWS if row.of_namespace} | OTHER_NAMES,
                         {*METHODS["namespace"], *routes})
        self.assertEqual({row.of_topic.partition("?")[0].removeprefix("own/") for row in ROWS if row.of_topic},
                         set(METHODS["topic"]) - OTHER_NAMES)
        members = found_in("broker/catalog/policies/values.c", r'{"(\w+)", &')
        self.assertLessEqual(set(members), {name for row in ROWS if isinstance(row.value, dict) for name in row.value})

    def test_each_member_has_a_trial_a_test_or_a_reason(self):
        for row in ROWS:
            members = set(row.value) if isinstance(row.value, dict) else {""}
            self.assertLessEqual(set(row.others), members | {""}, row)
            self.assertTrue(row.trial or "" in row.others or members == set(row.others), row)
            for file, test in (one.split() for one in row.others.values() if not isinstance(one, Harmless)):
                self.assertTrue(found_in(f"tests/{file}", rf"(?:def test_|Test\(\w+,\s+){test}\b"), f"{file} {test}")

    def test_each_policy_is_read_back_acts_outlasts_a_kill_and_is_removed(self):
        self.check(204, "PUT", "resourcegroups/group", {})
        places = [Place(self, row, level, next(NUMBERS)) for row in ROWS
                  for level, path in (("namespace", row.of_namespace), ("topic", row.of_topic)) if path]
        for place in places:
            place.await_effect(False)  # it also loads the topic, which the change then has to reach
            place.set(place.row.value)
            self.assertEqual(place.read(), place.row.value, place)
        for place in places:
            place.await_effect(True)
        self.server.end(signal.SIGKILL)
        self.server.start()
        for place in places:
            self.assertEqual(place.read(), place.row.value, place)
            place.await_effect(True)
            unset = place.remove()
            self.assertIn(place.read(), unset, place)
        for place in places:
            place.await_effect(False)

    def test_members_of_offload_policies_are_converted_or_refused(self):
        self.check(204, "PUT", "namespaces/public/offload")
        self.check(204, "PUT", "persistent/public/offload/t")
        priority, threshold = "managedLedgerOffloadedReadPriority", "managedLedgerOffloadThresholdInBytes"
        for path in ("namespaces/public/offload/offloadPolicies", "persistent/public/offload/t/offloadPolicies"):
            for given, name, stored in (({threshold: "7"}, threshold, 7),
                                        ({"managedLedgerOffloadAutoTriggerSizeThresholdBytes": 8}, threshold, 8),
                                        ({priority: "bookkeeper-first"}, priority, "BOOKKEEPER_FIRST"),
                                        ({priority: "", "s3Driver": False}, priority, None)):
                self.check(204, "POST", path, given)
                self.assertEqual(self.check(200, "GET", path).get(name), stored, given)
            for given in ({threshold: "many"}, {priority: "neither"}, {"managedLedgerOffloadBucket": ["b"]}):
                self.check(400, "POST", path, given)
            self.check(412, "POST", path, {"managedLedgerOffloadDriver": "filesystem", "fileSystemURI": "hdfs://n/a"})
            self.check(412, "POST", path, {"managedLedgerOffloadDriver": "google-cloud-storage",
                                           "managedLedgerOffloadBucket": "b",
                                           "managedLedgerOffloadServiceEndpoint": "http://127.0.0.1:1"})

    def test_numbers_among_properties_are_kept_as_texts(self):
        base = "persistent/public/default/numbers"
        self.check(204, "PUT", base, {"a": 1})
        self.check(204, "PUT", f"{base}-2/partitions", {"partitions": 1, "properties": {"a": 1}})
        self.check(204, "PUT", f"{base}/subscription/s", {"properties": {"a": 1}})
        for path in (f"{one}/properties" for one in (base, f"{base}-2", f"{base}/subscription/s")):
            self.assertEqual(self.check(200, "GET", path), {"a": "1"})
            self.check(204, "PUT", path, {"a": True, "queue.retry.max": 3})
            self.check(400, "PUT", path, {"a": []})
            self.assertEqual(self.check(200, "GET", path), {"a": "true", "queue.retry.max": "3"})

    def test_answers_follow_the_schema_rules_of_the_broker_until_an_option_is_deleted(self):
        self.check(204, "PUT", "namespaces/public/rules")
        self.check(204, "PUT", "persistent/public/rules/t")
        strategy = "persistent/public/rules/t/schemaCompatibilityStrategy?applied=TRUE"
        self.assertEqual(self.check(200, "GET", strategy), "FULL")
        self.check(204, "PUT", "namespaces/public/rules/schemaAutoUpdateCompatibilityStrategy", "Forward")
        self.assertEqual(self.check(200, "GET", strategy), "FORWARD")
        option = "brokers/configuration/isAllowAutoUpdateSchemaEnabled"
        self.check(200, "POST", f"{option}/false")
        updates = "namespaces/public/rules/isAllowAutoUpdateSchema"
        wait_until("the answer changes", lambda: not self.check(200, "GET", updates))
        self.check(200, "DELETE", option)
        wait_until("it changes back", lambda: self.check(200, "GET", updates))

    def test_bundles_are_listed_and_unloaded_after_a_split(self):
        space = "namespaces/public/split"
        self.check(204, "PUT", space, {"bundles": {"numBundles": 1}})
        names = {f"persistent://public/split/t{number}" for number in range(8)}
        for name in names:
            self.check(204, "PUT", name.replace("://", "/"))
        trial = Trial(self, "public/split/t0")
        with trial.peer:
            self.assertTrue(trial.produces())
            self.check(204, "PUT", f"{space}/0x00000000_0xffffffff/split?unload=true")
            self.assertEqual(trial.answer(wire.frame(18), 15, 19)[0], 15, "CLOSE_PRODUCER precedes PONG")
        halves = [set(self.check(200, "GET", f"persistent/public/split?bundle={low}_{high}"))
                  for low, high in itertools.pairwise(self.check(200, "GET", f"{space}/bundles")["boundaries"])]
        self.assertTrue(all(halves) and halves[0] ^ halves[1] == names, halves)
        self.assertEqual(set(self.check(200, "GET", "persistent/public/split?bundle=")), names)
        self.check(412, "GET", "persistent/public/split?bundle=all")
