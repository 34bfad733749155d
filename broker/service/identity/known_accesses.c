#include "broker/service/identity/known_accesses.h"

#include "broker/types/sized_field.h"
#include "runtime/hash.h"

enum {
    KNOWN_BYTES_MAX = 4 << 20,          // for one connection; beyond it the oldest are forgotten
    SCARCE_KNOWN_BYTES_MAX = 16 << 10,  // the same while its account's memory is scarce
};

struct known_access {
    struct broker_grant grant;
    struct broker_known_accesses *all;
    UT_hash_handle hh;
    uint8_t key[];
};

// Also builds the access's key in `all->key`.
bool broker_access_is_known(struct broker_known_accesses *all, const struct broker_access *access) {
    struct rt_bytes object = access->topic ? access->topic->full : access->space;
    struct rt_writer writer = rt_writer_into(&all->key);
    const struct known_access *known = NULL;
    rt_buf_clear(&all->key);
    rt_write_u8(&writer, (uint8_t)access->action);
    rt_write_u8(&writer, access->accepts_any_topic);
    rt_write_u8(&writer, (uint8_t)access->query.resource);
    rt_write_u8(&writer, (uint8_t)access->query.operation);
    rt_write_u8(&writer, (uint8_t)access->query.or_cluster);
    broker_sized_write(&writer, access->query.name);
    broker_sized_write(&writer, object);
    rt_write_bytes(&writer, access->subscription);
    HASH_FIND(hh, all->items, all->key.data, all->key.size, known);
    return known != NULL;
}

// Counts twice the size, since the watch of the grant has a copy of the names.
static size_t known_bytes(size_t key_size) {
    return 2 * (sizeof(struct known_access) + key_size);
}

static void access_forget(struct broker_known_accesses *all, struct known_access *known) {
    broker_grant_end(&known->grant);
    rt_charge_set(&all->charge, all->charge.budget,
                  all->charge.bytes - known_bytes(known->hh.keylen));
    HASH_DEL(all->items, known);
    rt_free(known);
}

static void on_revoked(struct broker_grant *grant) {
    struct known_access *known = rt_container_of(grant, struct known_access, grant);
    access_forget(known->all, known);
}

void broker_access_remember(struct broker_known_accesses *all, struct broker_principal *principal,
                            const struct broker_access *access) {
    bool can_be_watched = access->topic || memchr(access->space.data, '/', access->space.size);
    if (!can_be_watched || broker_access_is_known(all, access)) return;
    struct rt_budget *budget =
        rt_state_budget(principal->service->loop, broker_principal_account(principal));
    size_t bytes_max = rt_budget_is_scarce(budget) ? SCARCE_KNOWN_BYTES_MAX : KNOWN_BYTES_MAX;
    rt_charge_set(&all->charge, budget, all->charge.bytes + known_bytes(all->key.size));
    while (all->items && all->charge.bytes > bytes_max) access_forget(all, all->items);
    struct known_access *known = rt_alloc_zero(1, sizeof(*known) + all->key.size);
    memcpy(known->key, all->key.data, all->key.size);
    known->all = all;
    known->grant.revoked = on_revoked;
    HASH_ADD_KEYPTR(hh, all->items, known->key, all->key.size, known);
    struct broker_access watched = *access;
    watched.is_quiet = true;  // forgetting it refuses no request
    broker_grant_watch(&known->grant, principal, &watched);
}

void broker_known_accesses_fini(struct broker_known_accesses *all) {
    while (all->items) access_forget(all, all->items);
    rt_buf_fini(&all->key);
}

// REQUESTS

enum broker_action broker_action_of(enum broker_resource resource,
                                    enum broker_operation operation) {
    if (resource == BROKER_ON_GROUP || operation == BROKER_OP_READ) return BROKER_CONSUME;
    if (resource == BROKER_ON_TRANSACTIONAL_ID || operation == BROKER_OP_WRITE ||
        operation == BROKER_OP_IDEMPOTENT_WRITE)
        return BROKER_PRODUCE;
    bool describes = operation == BROKER_OP_DESCRIBE || operation == BROKER_OP_DESCRIBE_CONFIGS;
    return describes ? BROKER_LOOKUP : BROKER_MANAGE;
}

struct broker_access broker_topic_access(const struct broker_name *topic,
                                         enum broker_operation operation) {
    return (struct broker_access){.action = broker_action_of(BROKER_ON_TOPIC, operation),
                                  .topic = topic,
                                  .query = {.resource = BROKER_ON_TOPIC, .operation = operation}};
}

struct broker_access broker_consumed_topic_access(const struct broker_name *topic,
                                                  struct rt_bytes group,
                                                  enum broker_operation operation) {
    struct broker_access access = broker_topic_access(topic, operation);
    access.action = BROKER_CONSUME;
    access.subscription = group;
    return access;
}

struct broker_access broker_namespace_access(const char *space, enum broker_resource resource,
                                             struct rt_bytes name,
                                             enum broker_operation operation) {
    return (struct broker_access){
        .action = broker_action_of(resource, operation),
        .space = rt_bytes_of(space),
        .subscription = resource == BROKER_ON_GROUP ? name : RT_BYTES_LITERAL(""),
        .accepts_any_topic = true,
        .query = {.resource = resource, .operation = operation, .name = name}};
}
