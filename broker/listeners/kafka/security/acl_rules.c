#include "broker/listeners/kafka/security/acl_rules.h"

#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/security/managing.h"
#include "broker/service/identity/sasl.h"

enum { ANY = 1 };  // in each number of a filter
enum resource_type { TOPIC = 2, GROUP = 3, CLUSTER = 4, TRANSACTIONAL_ID = 5 };
enum pattern_type { MATCH = 2, LITERAL = 3 };
enum permission_type { ALLOW = 3 };
enum operation {
    READ = 3,
    WRITE = 4,
    CREATE = 5,
    DESCRIBE = 8,
    DESCRIBE_CONFIGS = 10,
    IDEMPOTENT_WRITE = 12
};

static bool is_wildcard(struct rt_bytes text) {
    return rt_bytes_equal(text, RT_BYTES_LITERAL("*"));
}

// Kafka's tools add these for each producer and consumer.
static bool acl_is_implied(const struct kafka_acl *acl) {
    switch (acl->resource_type) {
    case TOPIC:
        return acl->operation == DESCRIBE || acl->operation == DESCRIBE_CONFIGS ||
               acl->operation == CREATE;
    case GROUP:
        return acl->operation == DESCRIBE || (acl->operation == READ && is_wildcard(acl->name));
    case CLUSTER: return acl->operation == IDEMPOTENT_WRITE;
    case TRANSACTIONAL_ID: return acl->operation == WRITE || acl->operation == DESCRIBE;
    default: return false;
    }
}

const char *kafka_acl_to_grant(const struct kafka_acl *acl, const char *space,
                               struct rt_arena *arena, json_t *grants) {
    struct rt_bytes role = acl->principal;
    if (acl->permission_type != ALLOW || acl->pattern_type != LITERAL || !is_wildcard(acl->host))
        return "Only ACLs that allow, with a literal name and the host *, are supported";
    if (!broker_sasl_strip(&role, "User:") || !kafka_security_name_is_valid(role))
        return "The principal must be User:ROLE";
    if (!kafka_security_name_is_valid(acl->name) ||
        (acl->resource_type == TOPIC && !is_wildcard(acl->name) &&
         !kafka_topic_name_is_legal(acl->name)))
        return "The name of the resource is invalid";
    if (acl_is_implied(acl)) return NULL;
    const char *name = rt_arena_text(arena, acl->name);
    if (acl->resource_type == GROUP && acl->operation == READ) {
        json_array_append_new(
            grants, json_pack("{so ss}", "role", broker_json_text(role), "subscription", name));
        return NULL;
    }
    if (acl->resource_type != TOPIC || (acl->operation != READ && acl->operation != WRITE))
        return "Only administrators of the tenant have this right: add the role to its adminRoles";
    const char *topic =
        is_wildcard(acl->name) ? NULL : rt_arena_print(arena, "persistent://%s/%s", space, name);
    json_array_append_new(grants, json_pack("{so ss ss*}", "role", broker_json_text(role), "action",
                                            acl->operation == READ ? "consume" : "produce", "topic",
                                            topic));
    return NULL;
}

bool kafka_acl_is_effective(const struct kafka_acl *acl, const struct kafka_acl *existing,
                            size_t count) {
    struct kafka_acl filter = *acl;
    filter.pattern_type = MATCH;
    filter.operation = ANY;
    for (size_t i = 0; i < count; i++) {
        if (kafka_acl_matches(&existing[i], &filter)) return true;
    }
    return acl->resource_type != TOPIC;
}

static const char *member_text(const json_t *grant, const char *key) {
    return json_string_value(json_object_get(grant, key));
}

// Returns false for a permission that means nothing to Kafka's clients.
static bool acl_of_grant(const json_t *grant, struct rt_arena *arena, struct kafka_acl *acl) {
    const char *role = member_text(grant, "role"), *action = member_text(grant, "action");
    const char *topic = member_text(grant, "topic"), *group = member_text(grant, "subscription");
    bool produces = action && strcmp(action, "produce") == 0;
    bool consumes = action && strcmp(action, "consume") == 0;
    struct broker_name name = {.local = rt_bytes_of(group ? group : "*")};
    if (!role || !(group || produces || consumes) || (group && is_wildcard(name.local)))
        return false;
    if (topic && (broker_name_parse(rt_bytes_of(topic), &name) || !name.is_persistent ||
                  !kafka_topic_name_is_legal(name.local)))
        return false;
    *acl = (struct kafka_acl){.resource_type = group ? GROUP : TOPIC,
                              .pattern_type = LITERAL,
                              .operation = produces ? WRITE : READ,
                              .permission_type = ALLOW,
                              .name = rt_arena_copy(arena, name.local),
                              .principal = rt_bytes_of(rt_arena_print(arena, "User:%s", role)),
                              .host = RT_BYTES_LITERAL("*")};
    return kafka_security_name_is_valid(rt_bytes_of(role)) &&
           kafka_security_name_is_valid(acl->name);
}

struct kafka_acl *kafka_acls_of_grants(const json_t *grants, struct rt_arena *arena,
                                       size_t *count) {
    struct kafka_acl *acls = rt_arena_zero(arena, json_array_size(grants) + 1, sizeof(*acls));
    *count = 0;
    for (size_t i = 0; i < json_array_size(grants); i++)
        *count += acl_of_grant(json_array_get(grants, i), arena, &acls[*count]);
    return acls;
}

static bool number_matches(int8_t number, int8_t filter) {
    return filter == ANY || filter == number;
}

static bool text_matches(struct rt_bytes text, struct rt_bytes filter) {
    return !filter.data || rt_bytes_equal(text, filter);
}

bool kafka_acl_matches(const struct kafka_acl *acl, const struct kafka_acl *filter) {
    bool has_name = text_matches(acl->name, filter->name);
    bool has_resource = filter->pattern_type == MATCH
                            ? has_name || is_wildcard(acl->name)
                            : has_name && number_matches(acl->pattern_type, filter->pattern_type);
    return has_resource && number_matches(acl->resource_type, filter->resource_type) &&
           number_matches(acl->operation, filter->operation) &&
           number_matches(acl->permission_type, filter->permission_type) &&
           text_matches(acl->principal, filter->principal) && text_matches(acl->host, filter->host);
}
