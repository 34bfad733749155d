// Settings of tiered storage as a policy, so that they can be merged with those of namespaces and
// topics.
#include "broker/config/offload.h"

#include <string.h>

#include "runtime/log.h"

static void text_set(json_t *policy, const char *name, const char *value) {
    if (value && *value) json_object_set_new(policy, name, json_string(value));
}

static void number_set(json_t *policy, const char *name, int64_t value) {
    json_object_set_new(policy, name, json_integer(value));
}

json_t *broker_config_offload(const struct broker_config *config) {
    const struct broker_config_offload *offload = &config->offload;
    json_t *policy = json_object();
    text_set(policy, "managedLedgerOffloadDriver", offload->driver);
    text_set(policy, "managedLedgerOffloadBucket", offload->bucket);
    text_set(policy, "managedLedgerOffloadRegion", offload->region);
    text_set(policy, "managedLedgerOffloadServiceEndpoint", offload->endpoint);
    number_set(policy, "managedLedgerOffloadMaxBlockSizeInBytes", offload->block_max);
    number_set(policy, "managedLedgerOffloadReadBufferSizeInBytes", offload->read_bytes);
    number_set(policy, "managedLedgerOffloadThresholdInBytes", offload->threshold_bytes);
    number_set(policy, "managedLedgerOffloadThresholdInSeconds", offload->threshold_s);
    number_set(policy, "managedLedgerOffloadDeletionLagInMillis", offload->lag_ms);
    text_set(policy, "managedLedgerOffloadedReadPriority", offload->read_priority);
    text_set(policy, "s3ManagedLedgerOffloadBucket", offload->s3_bucket);
    text_set(policy, "s3ManagedLedgerOffloadRegion", offload->s3_region);
    text_set(policy, "s3ManagedLedgerOffloadServiceEndpoint", offload->s3_endpoint);
    number_set(policy, "s3ManagedLedgerOffloadMaxBlockSizeInBytes", offload->s3_block_max);
    number_set(policy, "s3ManagedLedgerOffloadReadBufferSizeInBytes", offload->s3_read_bytes);
    text_set(policy, "s3ManagedLedgerOffloadCredentialId", offload->s3_key_id);
    text_set(policy, "s3ManagedLedgerOffloadCredentialSecret", offload->s3_secret);
    text_set(policy, "s3ManagedLedgerOffloadRole", offload->s3_role);
    text_set(policy, "s3ManagedLedgerOffloadRoleSessionName", offload->s3_role_session);
    text_set(policy, "gcsManagedLedgerOffloadBucket", offload->gcs_bucket);
    text_set(policy, "gcsManagedLedgerOffloadRegion", offload->gcs_region);
    text_set(policy, "gcsManagedLedgerOffloadServiceAccountKeyFile", offload->gcs_key_file);
    number_set(policy, "gcsManagedLedgerOffloadMaxBlockSizeInBytes", offload->gcs_block_max);
    number_set(policy, "gcsManagedLedgerOffloadReadBufferSizeInBytes", offload->gcs_read_bytes);
    json_object_set_new(policy, "bucketInHost", json_boolean(offload->bucket_in_host));
    if (offload->is_endpoint_dynamic)
        json_object_set_new(policy, OFFLOAD_DYNAMIC_ENDPOINT, json_true());
    text_set(policy, "fileSystemURI", offload->folder);
    return policy;
}

struct offload_places broker_config_offload_places(const struct broker_config *config) {
    return (struct offload_places){.are_guarded = config->authorizes,
                                   .operators = config->offload.operator_places,
                                   .tenants = config->offload.tenant_places};
}

static bool knows_aws_service(const struct offload_settings *settings, struct rt_machine *machine) {
    static const char *const names[] = {"AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL",
                                        "AWS_ENDPOINT_URL_S3"};
    bool knows = *settings->region || *settings->endpoint;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        knows |= rt_machine_environment(machine, names[i]) != NULL;
    return knows;
}

rt_err broker_config_offload_check(const struct broker_config *config, struct rt_machine *machine,
                                   struct rt_why *why) {
    struct rt_arena arena = {0};
    struct offload_settings settings;
    json_t *policy = broker_config_offload(config);
    offload_settings_read(policy, &arena, &settings);
    rt_err err = offload_settings_check(&settings, why);
    if (!err && strcmp(settings.driver, "aws-s3") == 0 && !knows_aws_service(&settings, machine))
        err = rt_why_set(why, RT_EINVAL,
                         "the offload driver aws-s3 needs s3ManagedLedgerOffloadRegion or "
                         "s3ManagedLedgerOffloadServiceEndpoint");
    if (strcmp(settings.driver, "filesystem") == 0 && !*settings.folder)
        rt_log_warn("offload",
                    "fileSystemURI is not set: only topics whose policy has one offload");
    json_decref(policy);
    rt_arena_fini(&arena);
    return err;
}
