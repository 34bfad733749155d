// The configs of one topic. Describing and altering begin alike: with the permission, the topic's
// record, and its retention policy or the limits of its stream, which override the configs.
#include <inttypes.h>
#include <stdckdint.h>

#include "broker/listeners/kafka/topics/config_table.h"
#include "broker/listeners/kafka/topics/handlers.h"
#include "broker/listeners/kafka/topics/subject.h"
#include "broker/listeners/kafka/topics/tier_configs.h"
#include "broker/service/backlogs/backlog.h"
#include "proto/kafka/errors.h"

enum { MINUTE_MS = 60 * 1000, MIB = 1 << 20 };
#define RETENTION_MS BROKER_LOG_CONFIG_PREFIX "retention.ms"
#define RETENTION_BYTES BROKER_LOG_CONFIG_PREFIX "retention.bytes"

struct topic_call {
    struct kafka_subject subject;
    struct kafka_config_call *call;
    void (*then)(struct topic_call *self);
    const char *override;  // why the retention cannot be altered; NULL: it can
};

static struct topic_call *call_of(struct kafka_subject *subject) {
    return rt_container_of(subject, struct topic_call, subject);
}

static void on_topic_done(struct kafka_subject *subject, int16_t error, const char *message) {
    struct kafka_config_call *call = call_of(subject)->call;
    call->done(call, error, message);
}

// READING

static json_t *policy_limit(const json_t *policy, const char *key, int64_t unit) {
    int64_t count = json_integer_value(json_object_get(policy, key)), limit = -1;
    if (count < 0 || ckd_mul(&limit, count, unit)) limit = -1;
    return json_sprintf("%" PRId64, limit);
}

static void policies_read(struct kafka_subject *subject, bool is_global);

static void on_policies_read(struct kafka_subject *subject) {
    struct topic_call *self = call_of(subject);
    const json_t *policy = json_object_get(subject->managing.result.value, "retentionPolicies");
    const json_t *offload = json_object_get(subject->managing.result.value, "offloadPolicies");
    subject->defaults.has_store |=
        json_string_length(json_object_get(offload, "managedLedgerOffloadDriver")) > 0;
    if (!self->override && json_is_object(policy)) {
        self->override =
            "The topic has a retention policy, which overrides this config: "
            "remove it with Pulsar's admin API first";
        json_object_set_new(subject->properties, RETENTION_MS,
                            policy_limit(policy, "retentionTimeInMinutes", MINUTE_MS));
        json_object_set_new(subject->properties, RETENTION_BYTES,
                            policy_limit(policy, "retentionSizeInMB", MIB));
    }
    if (json_is_object(policy) || subject->managing.is_global) return self->then(self);
    policies_read(subject, true);
}

static void policies_read(struct kafka_subject *subject, bool is_global) {
    const struct broker_manage_request reading = {
        .action = BROKER_MANAGE_READ_POLICIES, .is_global = is_global, .is_permitted = true};
    kafka_subject_manage(subject, &reading, on_policies_read);
}

static void stream_limits_read(struct topic_call *self) {
    json_t *properties = self->subject.properties;
    struct broker_stream_limits limits;
    if (!broker_stream_limits_read(broker_log_json_property, properties, &limits)) return;
    self->override = "The topic is an AMQP stream, whose own limits override this config";
    json_object_set_new(properties, RETENTION_MS, json_sprintf("%" PRId64, limits.age_ms));
    json_object_set_new(properties, RETENTION_BYTES, json_sprintf("%" PRId64, limits.bytes));
}

static void on_topic_found(struct kafka_subject *subject) {
    if (!kafka_subject_require_topic(subject)) return;
    stream_limits_read(call_of(subject));
    policies_read(subject, false);
}

static void config_call_start(struct kafka_config_call *call,
                              void (*then)(struct topic_call *self)) {
    struct topic_call *self = rt_arena_zero(&call->request->arena, 1, sizeof(*self));
    self->call = call;
    self->then = then;
    self->subject = (struct kafka_subject){.request = call->request,
                                           .ended = on_topic_done,
                                           .access = broker_topic_access(NULL, call->operation)};
    kafka_subject_find(&self->subject, call->name, on_topic_found);
}

// DESCRIBING

static void configs_describe(struct topic_call *self) {
    self->call->configs = kafka_subject_configs(&self->subject);
    self->call->config_count = KAFKA_TOPIC_CONFIGS;
    kafka_subject_succeed(&self->subject);
}

static void topic_describe(struct kafka_config_call *call) {
    config_call_start(call, configs_describe);
}

// ALTERING

static bool patch_contradicts_override(const struct topic_call *self, const json_t *patch,
                                       const char *key) {
    const json_t *value = json_object_get(patch, key);
    return self->override && json_is_string(value) &&
           !json_equal(value, json_object_get(self->subject.properties, key));
}

static void patch_store(struct topic_call *self, json_t *patch) {
    struct kafka_subject *subject = &self->subject;
    if (patch_contradicts_override(self, patch, RETENTION_MS) ||
        patch_contradicts_override(self, patch, RETENTION_BYTES))
        return kafka_subject_end(subject, PROTO_KAFKA_POLICY_VIOLATION, self->override);
    if (!kafka_subject_check_message_bytes(subject, patch, subject->properties)) return;
    if (self->call->only_validates) return kafka_subject_succeed(subject);
    const struct broker_manage_request storing = {.action = BROKER_MANAGE_SET_PROPERTIES,
                                                  .value = json_deep_copy(patch)};
    self->call->was_tried = true;
    kafka_subject_manage(subject, &storing, kafka_subject_succeed);
}

static void configs_alter(struct topic_call *self) {
    const struct kafka_config_call *call = self->call;
    struct rt_why why = {{0}};
    json_t *patch = json_object();
    const json_t *space = kafka_subject_space_properties(&self->subject);
    if (call->replaces) kafka_configs_patch_remove_all(patch);
    if (kafka_configs_patch(space, self->subject.properties, call->changes, call->change_count,
                            patch, &why) ||
        kafka_tier_configs_check(&self->subject.defaults, space, self->subject.properties, patch,
                                 &why))
        kafka_subject_end(&self->subject, PROTO_KAFKA_INVALID_CONFIG, why.text);
    else
        patch_store(self, patch);
    json_decref(patch);
}

static void topic_alter(struct kafka_config_call *call) {
    config_call_start(call, configs_alter);
}

const struct kafka_config_kind kafka_topic_config_kind = {.describe = topic_describe,
                                                          .alter = topic_alter};
