#include "broker/auth/owners.h"

#include <string.h>

#include "broker/auth/own_login.h"
#include "broker/names/mirrors.h"
#include "broker/names/share_groups.h"
#include "broker/names/staging_topics.h"
#include "broker/records/partitions.h"
#include "runtime/json/json.h"
#include "runtime/utf8.h"

// NAMES

static bool owned_name_from_group(struct broker_owned *owned, bool is_of_rocketmq,
                                  struct rt_bytes name) {
    owned->kind = is_of_rocketmq ? BROKER_OWNED_ROCKETMQ_GROUP : BROKER_OWNED_KAFKA_GROUP;
    owned->name = name;
    // TOOLS_CONSUMER has no owner, because every mqadmin reads as this group.
    return !is_of_rocketmq || !rt_bytes_equal(name, RT_BYTES_LITERAL("TOOLS_CONSUMER"));
}

static bool owned_name_from_subscription(struct broker_owned *owned, struct rt_bytes name) {
    const char *const mirror = broker_mirror_traits(BROKER_MIRRORS_OF_ROCKETMQ)->prefix;
    const bool is_of_rocketmq =
        rt_bytes_strip(&name, BROKER_POP_GROUP_PREFIX) || rt_bytes_strip(&name, mirror);
    if (!is_of_rocketmq && !rt_bytes_strip(&name, BROKER_SHARE_GROUP_PREFIX) &&
        !rt_bytes_strip(&name, broker_mirror_traits(BROKER_MIRRORS_OF_KAFKA)->prefix))
        return false;
    owned->query = (struct broker_request){
        .resource = BROKER_ON_GROUP, .operation = BROKER_OP_READ, .name = name};
    return owned_name_from_group(owned, is_of_rocketmq, name) && name.size <= BROKER_OWNED_NAME_MAX;
}

// Treats a RocketMQ producer group like a Kafka transactional id.
static bool owned_name_from_staging_topic(struct broker_owned *owned,
                                          const struct broker_name *topic) {
    struct rt_bytes target;
    const enum broker_half_role half = broker_half_role_of(topic, &target);
    if (half != BROKER_HALF_STAGING && half != BROKER_HALF_LETTERS) return false;
    const uint8_t *group = topic->local.data + strlen(BROKER_HALF_PREFIX);
    const size_t group_size = (size_t)(target.data - group) - 1;
    owned->kind = BROKER_OWNED_STAGING;
    owned->name = RT_BYTES(group, group_size + 1 + target.size);
    owned->query = (struct broker_request){.resource = BROKER_ON_TRANSACTIONAL_ID,
                                           .operation = BROKER_OP_WRITE,
                                           .name = RT_BYTES(group, group_size)};
    return owned->name.size <= BROKER_OWNED_NAME_MAX;
}

bool broker_owned_name_of(const struct broker_access_request *access_request,
                          struct broker_owned *owned) {
    const struct broker_request *query = &access_request->query;
    *owned = (struct broker_owned){.kind = BROKER_OWNED_TRANSACTIONAL_ID,
                                   .space = access_request->topic
                                                ? broker_name_namespace(access_request->topic)
                                                : access_request->space,
                                   .name = query->name,
                                   .query = *query};
    if (query->resource == BROKER_ON_TRANSACTIONAL_ID) return true;
    if (query->resource == BROKER_ON_GROUP)
        return owned_name_from_group(
            owned, rt_bytes_equal(query->client, RT_BYTES_LITERAL(BROKER_OWNED_BY_ROCKETMQ)),
            query->name);
    if (access_request->action != BROKER_PRODUCE && access_request->action != BROKER_CONSUME)
        return false;
    if (access_request->topic && owned_name_from_staging_topic(owned, access_request->topic))
        return true;
    return query->resource == BROKER_ON_DEFAULT &&
           owned_name_from_subscription(owned, access_request->subscription);
}

// Checks only the grant on `topic`, so the cost does not grow with the number of grants on other
// topics.
bool broker_group_description_access(const struct broker_name *topic, struct rt_bytes subscription,
                                     struct broker_access_request *access_request) {
    struct broker_owned owned = {.kind = BROKER_OWNED_KAFKA_GROUP};
    (void)owned_name_from_subscription(&owned,
                                       subscription);  // a group that can have no owner counts too
    if (owned.query.resource != BROKER_ON_GROUP) return false;
    *access_request = (struct broker_access_request){
        .action = BROKER_CONSUME, .topic = topic, .subscription = owned.name, .query = owned.query};
    access_request->query.operation = BROKER_OP_DESCRIBE;
    if (owned.kind == BROKER_OWNED_ROCKETMQ_GROUP)
        access_request->query.client = RT_BYTES_LITERAL(BROKER_OWNED_BY_ROCKETMQ);
    return true;
}

bool broker_access_shows_groups(const struct broker_access_request *access_request) {
    return access_request->topic && access_request->action == BROKER_CONSUME &&
           rt_bytes_equal(broker_name_base_local(access_request->topic),
                          RT_BYTES_LITERAL("__consumer_offsets"));
}

struct rt_bytes broker_owned_key(const struct broker_owned *owned,
                                 uint8_t room[BROKER_OWNED_KEY_MAX]) {
    const struct rt_bytes name = owned->name;
    room[0] = (uint8_t)owned->kind;
    if (!name.size) return RT_BYTES(room, 1);
    if (name.size > BROKER_OWNED_NAME_MAX || rt_utf8_valid_size(name) != name.size ||
        memchr(name.data, 0, name.size))
        return RT_BYTES(room, 0);
    memcpy(room + 1, name.data, name.size);
    return RT_BYTES(room, 1 + name.size);
}

// OWNERS

static uint64_t claim_time_ms(const json_t *claim) {
    return (uint64_t)json_integer_value(json_object_get(claim, "ms"));
}

static rt_err owner_parse(struct rt_bytes key, const json_t *json, struct rt_arena *arena,
                          void **value, struct rt_why *why) {
    const json_t *others = json_object_get(json, "others");
    const size_t count = 1 + json_array_size(others);
    struct broker_name_owner *claims = *value = rt_arena_zero(arena, count, sizeof(*claims));
    (void)key;
    for (size_t i = 0; i < count; i++) {
        const json_t *claim = i ? json_array_get(others, i - 1) : json;
        const char *role = json_string_value(json_object_get(claim, "role"));
        const char *cluster = json_string_value(json_object_get(claim, "cluster"));
        if (!role || !cluster)
            return rt_why_set(why, RT_EINVAL, "An owner has a role and a cluster");
        claims[i] = (struct broker_name_owner){
            rt_arena_copy(arena, rt_bytes_of(role)), rt_arena_copy(arena, rt_bytes_of(cluster)),
            claim_time_ms(claim), i + 1 < count ? &claims[i + 1] : NULL};
    }
    return RT_OK;
}

const struct broker_table_form broker_owners_form = {.parse = owner_parse};

rt_err broker_owner_find(const struct broker_tables *tables, const struct broker_owned *owned,
                         const struct broker_name_owner **owner) {
    uint8_t room[BROKER_OWNED_KEY_MAX];
    const struct broker_entry *entry = NULL;
    const struct rt_bytes key = broker_owned_key(owned, room);
    const rt_err err =
        key.size ? broker_tables_find(tables, BROKER_TABLE_OWNERS, owned->space, key, &entry)
                 : RT_EINVAL;
    *owner = err ? NULL : entry->value;
    return err;
}

void broker_owner_print(const struct broker_tables *tables, const struct broker_owned *owned,
                        struct rt_buf *out) {
    const struct broker_name_owner *owner = NULL;
    if (broker_owner_find(tables, owned, &owner))
        rt_buf_print(out, "A grant reaches only names of at most %d bytes of UTF-8",
                     BROKER_OWNED_NAME_MAX);
    else if (rt_bytes_equal(owner->role, RT_BYTES_LITERAL(BROKER_OWN_ROLE)))
        rt_buf_print(out,
                     "It belonged to a removed user, and is closed until it is deleted or "
                     "expires");
    else
        rt_buf_print(
            out, "It belongs to the role %.*s, which used it first, and has it in the cluster %.*s",
            (int)owner->role.size, (const char *)owner->role.data, (int)owner->cluster.size,
            (const char *)owner->cluster.data);
    rt_buf_print(out, ". Choose another name, or give each role that uses it an ACL for %s",
                 owned->query.resource == BROKER_ON_GROUP ? "Read on the Group"
                                                          : "Write on the TransactionalId");
    if (owned->query.operation == BROKER_OP_DESCRIBE)
        rt_buf_print(out,
                     ". A role that only monitors needs just an ACL for Describe on it, or on *");
}

// CLAIMS. Claims with the same time stem from the same first use of the name.

const struct broker_name_owner *broker_owner_claim_of(const struct broker_name_owner *owner,
                                                      const char *cluster) {
    while (owner && !rt_bytes_equal(owner->cluster, rt_bytes_of(cluster))) owner = owner->next;
    return owner;
}

// Returns whether the claim is a removed user's, which keeps the name locked.
static bool is_claim_of_removed_user(const json_t *claim) {
    return strcmp(rt_json_text_of(claim, "role"), BROKER_OWN_ROLE) == 0;
}

static bool claim_precedes(const json_t *a, const json_t *b) {
    if (claim_time_ms(a) != claim_time_ms(b)) return claim_time_ms(a) < claim_time_ms(b);
    if (is_claim_of_removed_user(a) != is_claim_of_removed_user(b))
        return is_claim_of_removed_user(a);
    return strcmp(rt_json_text_of(a, "cluster"), rt_json_text_of(b, "cluster")) < 0;
}

// Inserts a claim in order. A removed user's name stays locked, whichever cluster keeps its claim
// longest.
static void claim_insert(json_t *claims, const json_t *former, const char *cluster,
                         const char *role, uint64_t ms) {
    if (is_claim_of_removed_user(former) && ms == claim_time_ms(former)) role = BROKER_OWN_ROLE;
    json_t *claim = json_pack("{so so sI}", "role", rt_json_text(rt_bytes_of(role)), "cluster",
                              rt_json_text(rt_bytes_of(cluster)), "ms", (json_int_t)ms);
    size_t at = 0;
    while (at < json_array_size(claims) && claim_precedes(json_array_get(claims, at), claim)) at++;
    json_array_insert_new(claims, at, claim);
}

void broker_owner_claim_set(json_t **value, const char *cluster, const char *role, uint64_t ms) {
    json_t *former = *value, *claims = json_array();
    const json_t *others = json_object_get(former, "others");
    for (size_t i = 0; former && i <= json_array_size(others); i++) {
        const json_t *claim = i ? json_array_get(others, i - 1) : former;
        const char *of = rt_json_text_of(claim, "cluster");
        if (*of && strcmp(of, cluster) != 0)
            claim_insert(claims, former, of, rt_json_text_of(claim, "role"), claim_time_ms(claim));
    }
    if (role) claim_insert(claims, former, cluster, role, ms);
    *value = json_incref(json_array_get(claims, 0));
    json_array_remove(claims, 0);
    if (json_array_size(claims)) json_object_set(*value, "others", claims);
    json_decref(claims);
    json_decref(former);
}
