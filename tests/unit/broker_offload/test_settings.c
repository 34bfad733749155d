// Which setting of tiered storage is in effect for a topic (docs/protocols/pulsar-offload.md, 1.2).
#include "broker/storage/offload/settings.h"

#include <criterion/criterion.h>

static struct rt_arena arena;

static struct offload_settings settings_of(const char *topic, const char *space,
                                           const char *broker) {
    const struct offload_layers layers = {
        .topic = topic ? json_loads(topic, 0, NULL) : NULL,
        .space = space ? json_loads(space, 0, NULL) : NULL,
        .broker = broker ? json_loads(broker, 0, NULL) : NULL,
    };
    struct offload_settings settings;
    json_t *merged = offload_layers_merge(&layers);
    offload_settings_read(merged, &arena, &settings);
    json_decref(merged);
    json_decref((json_t *)layers.topic);
    json_decref((json_t *)layers.space);
    json_decref((json_t *)layers.broker);
    return settings;
}

static const char broker[] =
    "{\"managedLedgerOffloadDriver\": \"AWS-s3\","
    "\"managedLedgerOffloadBucket\": \"broker\","
    "\"managedLedgerOffloadThresholdInBytes\": 1000,"
    "\"managedLedgerOffloadDeletionLagInMillis\": 14400000}";

Test(broker_offload_settings, each_value_comes_from_the_first_policy_that_has_it) {
    struct offload_settings own = settings_of(
        "{\"managedLedgerOffloadThresholdInBytes\": 7, \"managedLedgerOffloadBucket\": null}",
        "{\"offload_threshold\": 5, \"offload_deletion_lag_ms\": -1, \"offload_policies\":"
        "{\"managedLedgerOffloadBucket\": \"space\", \"managedLedgerOffloadThresholdInBytes\": 6}}",
        broker);
    cr_expect_str_eq(own.driver, "aws-s3");
    cr_expect_str_eq(own.bucket, "space");
    cr_expect_eq(own.threshold_size, 7);
    cr_expect_eq(own.threshold_s, -1);
    cr_expect_eq(own.lag_ms, -1);
    rt_arena_clear(&arena);
}

Test(broker_offload_settings, each_member_of_a_policy_precedes_both_keys_of_the_broker) {
    static const char of_broker[] =
        "{\"managedLedgerOffloadDriver\": \"aws-s3\", \"s3ManagedLedgerOffloadBucket\": \"x\","
        "\"s3ManagedLedgerOffloadRegion\": \"x\", \"s3ManagedLedgerOffloadServiceEndpoint\": \"x\","
        "\"s3ManagedLedgerOffloadMaxBlockSizeInBytes\": 6000000,"
        "\"s3ManagedLedgerOffloadReadBufferSizeInBytes\": 100000}";
    struct offload_settings own = settings_of(
        "{\"managedLedgerOffloadBucket\": \"b\", \"managedLedgerOffloadRegion\": \"r\","
        "\"managedLedgerOffloadServiceEndpoint\": \"e\", \"fileSystemURI\": \"f\","
        "\"managedLedgerOffloadMaxBlockSizeInBytes\": 7000000,"
        "\"managedLedgerOffloadReadBufferSizeInBytes\": 200000,"
        "\"managedLedgerOffloadThresholdInBytes\": 1, \"managedLedgerOffloadThresholdInSeconds\": "
        "2,"
        "\"managedLedgerOffloadDeletionLagInMillis\": 3,"
        "\"managedLedgerOffloadedReadPriority\": \"BOOKKEEPER_FIRST\","
        "\"s3ManagedLedgerOffloadCredentialId\": \"i\", \"s3ManagedLedgerOffloadRole\": \"o\","
        "\"s3ManagedLedgerOffloadCredentialSecret\": \"s\","
        "\"s3ManagedLedgerOffloadRoleSessionName\": \"n\","
        "\"gcsManagedLedgerOffloadServiceAccountKeyFile\": \"k\"}",
        NULL, of_broker);
    cr_expect_str_eq(rt_arena_print(&arena, "%s%s%s%s%s%s%s%s%s", own.bucket, own.region,
                                    own.endpoint, own.folder, own.key_id, own.key_secret, own.role,
                                    own.role_session, own.key_file),
                     "brefisonk");
    cr_expect(own.block_max == 7000000 && own.read_bytes == 200000 && own.prefers_bookies);
    cr_expect(own.threshold_size == 1 && own.threshold_s == 2 && own.lag_ms == 3);
    own = settings_of(
        "{\"managedLedgerOffloadBucket\": \"\","
        "\"managedLedgerOffloadMaxBlockSizeInBytes\": 0}",
        NULL, of_broker);
    cr_expect(strcmp(own.bucket, "x") == 0 && own.block_max == 6000000);
    rt_arena_clear(&arena);
}

Test(broker_offload_settings, only_the_broker_puts_the_bucket_into_the_host) {
    cr_expect(
        settings_of("{\"bucketInHost\": false}", NULL, "{\"bucketInHost\": true}").bucket_in_host);
    cr_expect_not(settings_of("{\"bucketInHost\": true}", NULL, broker).bucket_in_host);
    rt_arena_clear(&arena);
}

Test(broker_offload_settings, thresholds_that_were_never_set_hide_nothing) {
    struct offload_settings own =
        settings_of(NULL, "{\"offload_threshold\": -1, \"offload_deletion_lag_ms\": null}", broker);
    cr_expect_eq(own.threshold_size, 1000);
    cr_expect_eq(own.lag_ms, 14400000);
    own = settings_of(NULL, "{\"offload_threshold\": 0}", broker);
    cr_expect_eq(own.threshold_size, 0);
    rt_arena_clear(&arena);
}

Test(broker_offload_settings, a_driver_prefers_keys_with_its_name) {
    static const char *const cases[][2] = {{"aws-s3", "s3"},
                                           {"S3", "general"},
                                           {"azureblob", "general"},
                                           {"google-cloud-storage", "gcs"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *policy = rt_arena_print(
            &arena,
            "{\"managedLedgerOffloadDriver\": \"%s\", \"managedLedgerOffloadBucket\": \"general\","
            "\"s3ManagedLedgerOffloadBucket\": \"s3\", \"gcsManagedLedgerOffloadBucket\": \"gcs\","
            "\"gcsManagedLedgerOffloadServiceAccountKeyFile\": \"/key\"}",
            cases[i][0]);
        struct offload_settings own = settings_of(policy, NULL, NULL);
        cr_expect_str_eq(own.bucket, cases[i][1]);
        cr_expect_str_eq(own.key_file, "/key");  // for older ledgers, too
    }
    rt_arena_clear(&arena);
}

// Requests to Google's store have a token of the broker.
Test(broker_offload_settings, a_policy_cannot_send_tokens_for_google_to_another_server) {
    static const char *const cases[][2] = {
        {"https://storage-x.p.googleapis.com", "https://storage-x.p.googleapis.com"},
        {"https://server.test", "http://proxy:80"},
        {"http://storage.googleapis.com", "http://proxy:80"},
        {"https://server.test/.googleapis.com", "http://proxy:80"},
        {"https://storage.googleapis.com.server.test", "http://proxy:80"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *policy =
            rt_arena_print(&arena,
                           "{\"managedLedgerOffloadDriver\": \"Google-Cloud-Storage\","
                           "\"managedLedgerOffloadServiceEndpoint\": \"%s\"}",
                           cases[i][0]);
        struct offload_settings own = settings_of(
            policy, NULL, "{\"managedLedgerOffloadServiceEndpoint\": \"http://proxy:80\"}");
        cr_expect_str_eq(own.endpoint, cases[i][1]);
        own = settings_of(NULL, rt_arena_print(&arena, "{\"offload_policies\": %s}", policy), NULL);
        cr_expect_str_eq(own.endpoint, i ? "" : cases[0][1]);
    }
    rt_arena_clear(&arena);
}

Test(broker_offload_settings, a_dynamic_endpoint_gets_no_tokens_for_google) {
    static const char layer[] =
        "{\"managedLedgerOffloadServiceEndpoint\": \"http://proxy:80\", "
        "\"" OFFLOAD_DYNAMIC_ENDPOINT "\": true}";
    struct offload_settings own =
        settings_of("{\"managedLedgerOffloadDriver\": \"google-cloud-storage\"}", NULL, layer);
    cr_expect_str_eq(own.endpoint, "");
    own = settings_of("{\"managedLedgerOffloadDriver\": \"S3\"}", NULL, layer);
    cr_expect_str_eq(own.endpoint, "http://proxy:80");
    rt_arena_clear(&arena);
}

Test(broker_offload_settings, an_unknown_driver_is_none) {
    struct offload_settings own =
        settings_of("{\"managedLedgerOffloadDriver\": \"tape\"}", NULL, NULL);
    cr_expect_str_eq(own.driver, "");
    cr_expect_str_eq(own.endpoint, "");
    cr_expect_null(offload_driver_constant(RT_BYTES_LITERAL("tape")));
    cr_expect_str_eq(offload_driver_constant(RT_BYTES_LITERAL("azureblob")), "AZURE_BLOB");
    rt_arena_clear(&arena);
}
