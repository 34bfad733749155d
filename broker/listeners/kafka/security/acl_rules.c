#include "broker/listeners/kafka/security/acl_rules.h"

#include "broker/listeners/kafka/core/names.h"
#include "broker/names/kafka.h"

enum pattern_type { MATCH = 2, LITERAL = 3, PREFIXED = 4 };

static bool is_wildcard(struct rt_bytes text) {
    return rt_bytes_equal(text, RT_BYTES_LITERAL("*"));
}

// RULES

rt_err kafka_acl_to_rule(const struct kafka_acl *acl, struct broker_rule *rule,
                         struct rt_why *why) {
    if (acl->resource_type < BROKER_ON_TOPIC || acl->resource_type > BROKER_ON_USER ||
        acl->operation < BROKER_OP_ALL || acl->operation > BROKER_OP_TWO_PHASE_COMMIT ||
        (acl->pattern_type != LITERAL && acl->pattern_type != PREFIXED) ||
        (acl->permission_type != KAFKA_ACL_DENY && acl->permission_type != KAFKA_ACL_ALLOW))
        return rt_why_set(why, RT_EINVAL,
                          "The resource type, pattern type, operation or permission is unknown");
    *rule = (struct broker_rule){.kind = BROKER_RULE_KAFKA,
                                 .acl = {.resource = (enum broker_resource)acl->resource_type,
                                         .operation = (enum broker_operation)acl->operation,
                                         .denies = acl->permission_type == KAFKA_ACL_DENY,
                                         .is_prefixed = acl->pattern_type == PREFIXED,
                                         .name = acl->name,
                                         .host = acl->host}};
    return broker_rule_check(acl->principal, rule, why) ? RT_EINVAL : RT_OK;
}

struct kafka_acl kafka_acl_of_rule(struct rt_bytes principal, const struct broker_acl *rule) {
    return (struct kafka_acl){.resource_type = (int8_t)rule->resource,
                              .pattern_type = rule->is_prefixed ? PREFIXED : LITERAL,
                              .operation = (int8_t)rule->operation,
                              .permission_type = rule->denies ? KAFKA_ACL_DENY : KAFKA_ACL_ALLOW,
                              .name = rule->name,
                              .principal = principal,
                              .host = rule->host};
}

json_t *kafka_acl_edit(const char *verb, struct rt_bytes principal,
                       const struct broker_rule *rule) {
    return json_pack("{so s{s[o]}}", "principal", rt_json_text(principal), verb, "kafka",
                     broker_rule_json(rule));
}

// GRANTS

static const char *json_string_field(const json_t *grant, const char *key) {
    return json_string_value(json_object_get(grant, key));
}

bool kafka_acl_of_grant(const json_t *grant, struct rt_arena *arena, struct kafka_acl *acl) {
    const char *role = json_string_field(grant, "role"),
               *action = json_string_field(grant, "action");
    const char *topic = json_string_field(grant, "topic"),
               *group = json_string_field(grant, "subscription");
    bool produces = action && strcmp(action, "produce") == 0;
    bool consumes = action && strcmp(action, "consume") == 0;
    struct broker_name name = {.local = rt_bytes_of(group ? group : "*")};
    if (!role || !(group || produces || consumes) || (group && is_wildcard(name.local)))
        return false;
    // Skips a grant on a single partition: as an ACL, the partition's name would mean a different
    // topic.
    if (topic && (broker_name_parse(rt_bytes_of(topic), &name) || !name.is_persistent ||
                  name.partition >= 0))
        return false;
    if (topic) name.local = broker_kafka_name_of(name.local, arena);
    if (topic && !kafka_topic_name_is_legal(name.local)) return false;
    *acl = (struct kafka_acl){
        .resource_type = group ? BROKER_ON_GROUP : BROKER_ON_TOPIC,
        .pattern_type = LITERAL,
        .operation = produces ? BROKER_OP_WRITE : BROKER_OP_READ,
        .permission_type = KAFKA_ACL_ALLOW,
        .name = name.local,
        .principal = rt_bytes_of(rt_arena_print(arena, BROKER_PRINCIPAL_PREFIX "%s", role)),
        .host = RT_BYTES_LITERAL("*")};
    return *role && name.local.size;
}

// FILTERS AND ORDER

static bool number_matches(int8_t number, int8_t filter) {
    return filter == KAFKA_ACL_ANY || filter == number;
}

static bool text_matches(struct rt_bytes text, struct rt_bytes filter) {
    return !filter.data || rt_bytes_equal(text, filter);
}

// MATCH asks for all ACLs that apply to the name.
static bool pattern_matches(const struct kafka_acl *acl, const struct kafka_acl *filter) {
    bool has_name = text_matches(acl->name, filter->name);
    if (filter->pattern_type != MATCH)
        return has_name && number_matches(acl->pattern_type, filter->pattern_type);
    return has_name ||
           (acl->pattern_type == PREFIXED ? rt_bytes_starts_with(filter->name, acl->name)
                                          : is_wildcard(acl->name));
}

bool kafka_acl_matches(const struct kafka_acl *acl, const struct kafka_acl *filter) {
    return number_matches(acl->resource_type, filter->resource_type) &&
           number_matches(acl->operation, filter->operation) &&
           number_matches(acl->permission_type, filter->permission_type) &&
           text_matches(acl->principal, filter->principal) &&
           text_matches(acl->host, filter->host) && pattern_matches(acl, filter);
}

int kafka_acls_compare(const struct kafka_acl *a, const struct kafka_acl *b) {
    int order = a->resource_type - b->resource_type;
    if (!order) order = a->pattern_type - b->pattern_type;
    if (!order) order = rt_bytes_compare(a->name, b->name);
    if (!order) order = rt_bytes_compare(a->principal, b->principal);
    if (!order) order = rt_bytes_compare(a->host, b->host);
    if (!order) order = a->operation - b->operation;
    return order ? order : a->permission_type - b->permission_type;
}
