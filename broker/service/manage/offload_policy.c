// The checks in this file return false after refusing the job.
#include "broker/service/manage/offload_policy.h"

#include <string.h>

#include "broker/catalog/policies/values.h"
#include "broker/config/offload.h"
#include "runtime/log.h"

// MEMBERS. Unknown ones are kept, since Pulsar's offloaders may read them.

static bool has_any_suffix(const char *name, const char *const *endings) {
    size_t size = strlen(name);
    for (; *endings; endings++) {
        if (size >= strlen(*endings) && strcmp(name + size - strlen(*endings), *endings) == 0)
            return true;
    }
    return false;
}

static const struct broker_value_shape *shape_of(const char *name) {
    static const char *const numbers[] = {"Bytes",   "InSeconds", "InMillis",
                                          "Threads", "Rounds",    NULL};
    static const char *const texts[] = {
        "OffloadDriver", "Bucket",      "Region",  "Endpoint", "CredentialId", "CredentialSecret",
        "Role",          "SessionName", "KeyFile", "URI",      "Priority",     NULL};
    if (has_any_suffix(name, numbers)) return &broker_value_int;
    return has_any_suffix(name, texts) ? &broker_value_text : NULL;
}

static bool members_normalize(struct manage_job *job, json_t *policy) {
    const char *name;
    json_t *given;
    json_object_foreach(policy, name, given) {
        const struct broker_value_shape *shape = shape_of(name);
        struct rt_why why = {{0}};
        if (!shape || json_is_null(given)) continue;
        json_t *value = broker_value_shape_parse(shape, given, &why);
        if (!value) {
            manage_refuse(job, BROKER_MANAGE_MALFORMED, "%s: %s", name, why.text);
            return false;
        }
        json_object_set_new(policy, name, value);
    }
    return true;
}

// Converts the read priority to its enum name, since topic policy events do not accept the spelling
// of broker.conf.
static bool priority_normalize(struct manage_job *job, json_t *policy) {
    static const char member[] = "managedLedgerOffloadedReadPriority";
    static const char *const names[][2] = {{"BOOKKEEPER_FIRST", "bookkeeper-first"},
                                           {"TIERED_STORAGE_FIRST", "tiered-storage-first"}};
    const char *given = json_string_value(json_object_get(policy, member));
    if (!given) return true;
    if (!*given) return json_object_del(policy, member) == 0;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcasecmp(given, names[i][0]) == 0 || strcasecmp(given, names[i][1]) == 0)
            return json_object_set_new(policy, member, json_string(names[i][0])) == 0;
    }
    manage_refuse(job, BROKER_MANAGE_MALFORMED, "%s is bookkeeper-first or tiered-storage-first",
                  member);
    return false;
}

// Also accepts the threshold under its name in broker.conf. Go clients send 0 or -1 under that name
// when it is not set.
static void threshold_normalize(json_t *policy) {
    static const char member[] = "managedLedgerOffloadThresholdInBytes";
    json_t *given = json_object_get(policy, "managedLedgerOffloadAutoTriggerSizeThresholdBytes");
    if (json_integer_value(given) > 0 && !json_object_get(policy, member))
        json_object_set(policy, member, given);
}

// THE PLACE

static bool driver_and_bucket_check(struct manage_job *job, const json_t *policy) {
    const char *driver = json_string_value(json_object_get(policy, "managedLedgerOffloadDriver"));
    struct offload_settings settings;
    if (!driver) return true;  // the policy changes other settings of the broker's driver
    if (!offload_driver_constant(rt_bytes_of(driver))) {
        manage_refuse(job, BROKER_MANAGE_INVALID,
                      "The driver is not supported, support value: S3,aws-s3,google-cloud-storage,"
                      "filesystem,azureblob,aliyun-oss");
        return false;
    }
    offload_settings_read(policy, job->arena, &settings);
    if (*settings.bucket || strcmp(settings.driver, "filesystem") == 0) return true;
    manage_refuse(job, BROKER_MANAGE_INVALID,
                  "The bucket must be specified for namespace offload.");
    return false;
}

static bool location_permitted_check(struct manage_job *job, const json_t *policy) {
    const struct broker_config *config = job->service->config;
    const struct offload_places places = broker_config_offload_places(config);
    struct rt_why why = {""};
    json_t *broker = broker_config_offload(config);
    rt_err err = offload_places_check_policy(&places, broker, policy, job->tenant, &why);
    json_decref(broker);
    if (err)
        manage_refuse(job, BROKER_MANAGE_FORBIDDEN, "The offload policy is not permitted: %s",
                      why.text);
    return !err;
}

// Whether the driver can use the folder and the endpoint that the policy names.
static bool location_usable_check(struct manage_job *job, const json_t *policy) {
    json_t *broker = broker_config_offload(job->service->config);
    json_t *merged =
        offload_layers_merge(&(struct offload_layers){.topic = policy, .broker = broker});
    const json_t *endpoint = json_object_get(policy, "managedLedgerOffloadServiceEndpoint");
    const char *uri = json_string_value(json_object_get(policy, "fileSystemURI"));
    struct offload_settings settings;
    offload_settings_read(merged, job->arena, &settings);
    bool is_replaced =
        json_string_length(endpoint) &&
        !json_equal(endpoint, json_object_get(merged, "managedLedgerOffloadServiceEndpoint"));
    json_decref(merged);
    json_decref(broker);
    struct rt_why why = {{0}};
    if (is_replaced)
        manage_refuse(job, BROKER_MANAGE_INVALID,
                      "With this driver a policy can only name endpoints of googleapis.com");
    else if (uri && strcmp(settings.driver, "filesystem") == 0 &&
             offload_settings_check(&settings, &why))
        manage_refuse(job, BROKER_MANAGE_INVALID, "%s", why.text);
    else
        return true;
    return false;
}

bool offload_policy_normalize(struct manage_job *job, json_t *policy) {
    if (!members_normalize(job, policy) || !priority_normalize(job, policy) ||
        !driver_and_bucket_check(job, policy) || !location_permitted_check(job, policy) ||
        !location_usable_check(job, policy))
        return false;
    threshold_normalize(policy);
    if (json_object_size(json_object_get(policy, "managedLedgerExtraConfigurations")))
        rt_log_warn("offload",
                    "managedLedgerExtraConfigurations of a policy is stored, and only Pulsar's "
                    "brokers read it tenant=%s",
                    job->tenant);
    return true;
}
