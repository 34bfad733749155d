// Each policy, and each option of PRODUCER and SUBSCRIBE, names the test that sees it act, or says
// why it is harmless. test_effects.c leads from a policy to the setting that such a test may use.
#include <criterion/criterion.h>

#include "broker/catalog/policies/policies.h"
#include "broker/http/call/call.h"
#include "proto/pulsar/pulsar_commands.h"

struct evidence {
    const char *name, *file, *test;  // the file is below tests/
    const char *harmless;
};

static const struct evidence policies[] = {
    {"maxProducersPerTopic", "interop/admin/test_policies.py",
     "changes_reach_topics_that_are_there", NULL},
    {"maxConsumersPerTopic", "unit/broker_dispatch/test_limits.c",
     "limits_refuse_further_consumers_and_subscriptions", NULL},
    {"maxConsumersPerSubscription", "unit/broker_dispatch/test_limits.c",
     "limits_refuse_further_consumers_and_subscriptions", NULL},
    {"autoSubscriptionCreation", "unit/broker_dispatch/test_limits.c",
     "limits_refuse_further_consumers_and_subscriptions", NULL},
    {"maxSubscriptionsPerTopic", "interop/admin/test_policies.py",
     "subscriptions_made_by_hand_count_too", NULL},
    {"maxUnackedMessagesPerConsumer", "unit/broker_dispatch/test_why.c",
     "missing_permits_unread_connections_and_unacked_limits_are_reported", NULL},
    {"maxUnackedMessagesPerSubscription", "unit/broker_dispatch/test_why.c",
     "missing_permits_unread_connections_and_unacked_limits_are_reported", NULL},
    {"maxMessageSize", "interop/broker/test_geo_standstills.py",
     "refused_message_is_named_everywhere_and_can_be_skipped", NULL},
    {"publishRate", "interop/listeners/test_pulsar_limits.py",
     "number_and_rate_of_producers_are_limited", NULL},
    {"dispatchRate", "sim/service/test_fetch.c", "is_charged_to_the_dispatch_rate_of_the_topic",
     NULL},
    {"subscriptionDispatchRate", "unit/broker_dispatch/test_why.c",
     "dispatch_rate_limit_is_reported_with_its_end", NULL},
    {"replicatorDispatchRate", "interop/kafka/test_kafka_keeping.py",
     "the_replication_of_compacted_records_goes_on_after_a_kill", NULL},
    {"subscribeRate", "unit/broker_dispatch/test_limits.c",
     "frequent_subscribe_requests_of_one_consumer_are_refused", NULL},
    {"messageTTL", "interop/admin/test_policies.py", "old_messages_expire", NULL},
    {"retention", "unit/broker_dispatch/test_upkeep.c",
     "retention_keeps_topics_without_subscriptions", NULL},
    {"backlogQuotaMap", "interop/admin/test_policies.py", "a_quota_lets_the_oldest_go", NULL},
    {"backlogQuota", "interop/admin/test_policies.py", "a_quota_lets_the_oldest_go", NULL},
    {"subscriptionExpirationTime", "sim/queues/retries/test_send_back.c",
     "the_subscription_of_letters_expires_only_when_it_is_empty", NULL},
    {"inactiveTopicPolicies", "interop/admin/test_policies.py", "what_nobody_uses_is_deleted",
     NULL},
    {"persistence", "sim/service/test_storage_policies.c",
     "ledgers_lie_on_the_bookies_of_the_affinity_group", NULL},
    {"compactionThreshold", "interop/broker/test_compaction.py", "the_threshold_starts_it", NULL},
    {"offloadThreshold", "interop/storage/test_offload.py",
     "a_policy_offloads_each_ledger_when_it_is_closed", NULL},
    {"offloadThresholdInSeconds", "sim/service/test_storage_policies.c",
     "ledgers_are_offloaded_by_age_and_leave_the_bookies_after_the_lag", NULL},
    {"offloadDeletionLagMs", "sim/service/test_storage_policies.c",
     "ledgers_are_offloaded_by_age_and_leave_the_bookies_after_the_lag", NULL},
    {"offloadPolicies", "interop/storage/test_offload_places.py",
     "the_policy_of_a_topic_serves_its_shadow_and_the_deletion_of_its_namespace", NULL},
    {"removeOffloadPolicies", .harmless = "it only deletes offloadPolicies"},
    {"deduplication", "interop/listeners/test_nng.py",
     "deduplication_drops_a_copy_that_comes_over_another_connection", NULL},
    {"deduplicationSnapshotInterval",
     .harmless = "it only bounds how many entries a load reads again"},
    {"schemaAutoUpdateCompatibilityStrategy", "interop/broker/test_schema_rules.py",
     "transitive_strategies_check_all_versions", NULL},
    {"schemaCompatibilityStrategy", "interop/broker/test_schema_rules.py",
     "transitive_strategies_check_all_versions", NULL},
    {"schemaValidationEnforced", "interop/broker/test_schema_rules.py",
     "producers_without_a_schema_are_refused_if_validation_is_enforced", NULL},
    {"isAllowAutoUpdateSchema", "interop/broker/test_schema_rules.py",
     "producers_cannot_add_schemas_if_automatic_updates_are_disabled", NULL},
    {"subscriptionTypesEnabled", "interop/admin/test_policies.py",
     "types_of_subscriptions_can_be_forbidden", NULL},
    {"delayedDelivery", "interop/listeners/test_pulsar_refusals.py",
     "a_delay_beyond_the_policy_is_refused", NULL},
    {"dispatcherPauseOnAckStatePersistent", "unit/broker_dispatch/test_limits.c",
     "full_acknowledgements_pause_new_entries_but_not_those_in_the_gaps", NULL},
    {"entryFilters", "interop/queues/test_filters.py",
     "the_entry_filter_of_pulsar_jms_may_be_named", NULL},
    {"subscriptionAuthMode", "interop/admin/test_tenant_settings.py",
     "calls_for_all_subscriptions_need_the_right_to_each", NULL},
    {"encryptionRequired", "interop/listeners/test_pulsar_limits.py",
     "backlog_quota_and_required_encryption_refuse_producers", NULL},
    {"autoTopicCreation", "interop/admin/test_policies.py",
     "topics_come_into_being_as_the_namespace_wants", NULL},
    {"maxTopicsPerNamespace", "interop/admin/test_policies.py", "no_more_topics_than_allowed",
     NULL},
    {"allowedClusters", "sim/service/test_storage_policies.c",
     "a_topic_is_replicated_only_to_the_allowed_clusters_of_its_namespace", NULL},
    {"replication", "interop/broker/test_geo_replication.py",
     "cluster_that_leaves_the_list_of_a_topic_gets_nothing_more", NULL},
    {"shadowTopics", "interop/broker/test_shadow_topics.py", "it_has_the_messages_of_its_source",
     NULL},
    {"properties", "interop/queues/test_queue_commands.py",
     "a_consumer_sees_the_settings_below_the_namespace", NULL},
    {"resourcegroup", "interop/admin/test_resource_groups.py", "namespaces_share_a_publish_rate",
     NULL},
    {"persistence/bookieAffinity", "sim/service/test_storage_policies.c",
     "ledgers_lie_on_the_bookies_of_the_affinity_group", NULL},
    {"antiAffinity", "sim/owners/test_owners.c",
     "namespaces_of_a_group_are_kept_in_different_domains_and_brokers", NULL},
    {"migration", "interop/broker/test_migration.py",
     "clients_of_a_namespace_are_sent_to_the_other_cluster", NULL},
    {0}};

static const struct evidence producer_options[] = {
    {"producer_name", "interop/listeners/test_pulsar_python.py", "producer_names_are_unique", NULL},
    {"encrypted", "interop/listeners/test_pulsar_limits.py",
     "backlog_quota_and_required_encryption_refuse_producers", NULL},
    {"metadata", .harmless = "it labels the producer in the statistics"},
    {"schema", "interop/listeners/test_pulsar_schemas.py", "incompatible_schemas_are_refused",
     NULL},
    {"epoch",
     .harmless =
         "a repeated request is answered by its producer id, and a dead connection is probed"},
    {"user_provided_producer_name", "interop/listeners/test_pulsar_dedup.py",
     "an_unnamed_producer_loses_nothing_if_it_reconnects_before_its_first_receipt", NULL},
    {"producer_access_mode", "interop/listeners/test_pulsar_producers.py",
     "an_exclusive_producer_excludes_others", NULL},
    {"topic_epoch", "unit/broker_topic/test_admission.c",
     "exclusive_access_admits_one_producer_and_counts_topic_epochs", NULL},
    {"txn_enabled",
     .harmless = "messages of transactions wait for their buffer, with or without it"},
    {"initial_subscription_name", "interop/cli/test_client.py",
     "produce_warns_until_a_subscription_keeps_the_messages", NULL},
    {0}};

static const struct evidence subscribe_options[] = {
    {"consumer_name", "interop/admin/test_admin_topics.py",
     "statistics_name_producers_and_consumers", NULL},
    {"priority_level", "unit/broker_dispatch/test_takers.c",
     "entries_go_by_priority_and_in_turn_without_a_walk_over_all_consumers", NULL},
    {"durable", "interop/listeners/test_pulsar_python.py", "readers_start_at_any_message", NULL},
    {"start_message_id", "interop/listeners/test_pulsar_python.py", "readers_start_at_any_message",
     NULL},
    {"metadata", "interop/queues/test_filters.py", "consumers_divide_a_batch", NULL},
    {"read_compacted", "interop/broker/test_compaction.py",
     "readers_get_the_last_value_of_each_key", NULL},
    {"schema", "interop/listeners/test_pulsar_schemas.py", "incompatible_schemas_are_refused",
     NULL},
    {"initialPosition", "interop/listeners/test_pulsar_python.py",
     "a_subscription_at_latest_gets_new_messages_only", NULL},
    {"replicate_subscription_state", "interop/broker/test_geo_replication.py",
     "replicated_subscription_goes_on_in_the_other_cluster", NULL},
    {"force_topic_creation", "interop/listeners/test_pulsar_refusals.py",
     "a_consumer_may_ask_for_no_new_topic_and_gets_its_epoch_back", NULL},
    {"start_message_rollback_duration_sec", "interop/listeners/test_pulsar_starts.py",
     "a_consumer_starts_at_a_rollback_duration", NULL},
    {"keySharedMeta", "interop/listeners/test_pulsar_keys.py", "sticky_ranges", NULL},
    {"subscription_properties", "interop/queues/test_filters.py",
     "properties_are_stored_with_a_new_subscription_only", NULL},
    {"consumer_epoch", "interop/listeners/test_pulsar_refusals.py",
     "a_consumer_may_ask_for_no_new_topic_and_gets_its_epoch_back", NULL},
    {0}};

static bool has_test(const struct evidence *row) {
    char path[512], line[512];
    bool is_found = false;
    snprintf(path, sizeof(path), TESTS_FOLDER "/%s", row->file);
    FILE *file = fopen(path, "re");
    if (!file) return false;
    while (!is_found && fgets(line, sizeof(line), file)) is_found = strstr(line, row->test) != NULL;
    fclose(file);
    return is_found;
}

static void expect_evidence(const struct evidence *row, const char *name) {
    while (row->name && strcmp(row->name, name) != 0) row++;
    cr_assert(row->name, "%s is accepted, and has no row", name);
    cr_expect(row->harmless || has_test(row), "%s: %s has no such test", name, row->file);
}

Test(broker_policy_evidence, each_policy_is_seen_to_act) {
    const struct broker_policy *policy;
    for (size_t i = 0; (policy = broker_policy_at(i)); i++) {
        const char *path = policy->namespace.path ? policy->namespace.path : policy->topic.path;
        if (path) expect_evidence(policies, path);
    }
    for (size_t i = 0; i < admin_local.count; i++) {
        const struct admin_route *route = &admin_local.routes[i];
        if (strcmp(route->method, "POST") == 0)
            expect_evidence(policies,
                            strstr(route->pattern, ":namespace/") + strlen(":namespace/"));
    }
}

static void expect_options(const struct evidence *rows, const struct proto_pb_message *command) {
    for (size_t i = 0; i < command->field_count; i++) {
        const struct proto_pb_field *field = &command->fields[i];
        if (field->label != PROTO_PB_REQUIRED) expect_evidence(rows, field->name);
    }
}

Test(broker_policy_evidence, each_option_of_producers_and_consumers_is_seen_to_act) {
    expect_options(producer_options, &proto_pulsar_producer_message);
    expect_options(subscribe_options, &proto_pulsar_subscribe_message);
}
