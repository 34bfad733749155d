// Tells whether a role may connect, publish, subscribe or receive, and what decides. The route has
// checked the action and the host.
#include "broker/config/config.h"
#include "broker/listeners/mqtt/operating/job.h"
#include "broker/listeners/mqtt/rules/permissions.h"
#include "broker/listeners/mqtt/rules/value.h"
#include "proto/mqtt/names.h"

static enum broker_operation operation_of(const struct mqtt_job *job) {
    const struct rt_bytes action = mqtt_json_text(job->query, "action");
    const enum broker_operation named = broker_operation_named(action);
    if (named) return named;
    return rt_bytes_equal(action, RT_BYTES_LITERAL("consume")) ? BROKER_OP_READ : BROKER_OP_WRITE;
}

static rt_err operation_check(const struct mqtt_job *job, const struct mqtt_actor *actor) {
    const struct mqtt_rules *rules = job->watch.rules;
    const struct mqtt_message message = {.topic = mqtt_json_text(job->query, "name"),
                                         .published_ms = UINT64_MAX};
    switch ((int)operation_of(job)) {
    case BROKER_OP_CONNECT: return mqtt_check_connect(rules, actor);
    case BROKER_OP_SUBSCRIBE: return mqtt_check_subscribe(rules, actor, message.topic);
    case BROKER_OP_READ: return mqtt_check_delivery(rules, actor, &message);
    default: return mqtt_check_publish(rules, actor, message.topic);
    }
}

// Returns the reason for a decision that no stored rule has made.
static const char *reason_of(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                             bool is_allowed) {
    const struct broker_role_names names = {.role = actor->role};
    if (!broker_document_snapshot_allow_superuser(&rules->snapshot, names, actor->access_cache,
                                                  RT_EACCESS)) {
        if (!is_allowed) return "No device may use this name";
        return rules->snapshot.authorizes ? "The role is a superuser" : "Authorization is off";
    }
    if (!is_allowed) return "No rule, pattern or grant permits it";
    return rules->document.has_patterns ? "A pattern of the namespace permits it"
                                        : "The role has a grant, or administers the tenant";
}

static void decision_answer(struct mqtt_job *job) {
    struct broker_access_cache access_cache = {
        .host = broker_host_of(json_string_value(json_object_get(job->query, "host")))};
    struct mqtt_actor actor = {.client = mqtt_json_text(job->query, "client"),
                               .role = mqtt_json_text(job->query, "role"),
                               .access_cache = &access_cache};
    if (!actor.role.size) actor.role = rt_bytes_of(job->server->config->anonymous_role);
    const rt_err err = operation_check(job, &actor);
    if (err == RT_EAGAIN)
        return mqtt_job_refuse(job, BROKER_MANAGE_UNAVAILABLE, "The rules cannot be read now");
    const struct broker_ruling *ruling = &access_cache.ruling;
    if (!ruling->rule || (ruling->verdict == BROKER_RULES_ALLOW) != !err)
        return mqtt_job_answer(job, json_pack("{s:b,s:s}", "allowed", !err, "reason",
                                              reason_of(job->watch.rules, &actor, !err)));
    struct rt_buf reason = {0};
    broker_rule_print(ruling->of->principal, ruling->rule, &reason);
    mqtt_job_answer(job, json_pack("{s:b,s:o,s:s,s:s,s:o}", "allowed", !err, "reason",
                                   rt_json_text(rt_buf_bytes(&reason)), "principal",
                                   ruling->of->principal, "kind",
                                   broker_rule_kind_name(ruling->rule->kind), "rule",
                                   broker_rule_json(ruling->rule)));
    rt_buf_fini(&reason);
}

void mqtt_job_decide(struct mqtt_job *job) {
    const struct rt_bytes name = mqtt_json_text(job->query, "name");
    const enum broker_operation operation = operation_of(job);
    if (operation == BROKER_OP_SUBSCRIBE
            ? !proto_mqtt_filter_is_valid(name)
            : operation != BROKER_OP_CONNECT && !proto_mqtt_name_is_valid(name))
        return mqtt_job_refuse(job, BROKER_MANAGE_MALFORMED,
                               "The name must be an MQTT topic, or for subscribe a filter");
    mqtt_job_read_rules(job, decision_answer);
}
