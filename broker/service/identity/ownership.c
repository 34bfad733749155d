#include "broker/service/identity/ownership.h"

#include <string.h>

#include "broker/auth/auth.h"
#include "broker/auth/rule_index.h"
#include "broker/auth/tables/edit.h"
#include "broker/auth/tables/neighbours.h"
#include "broker/service/identity/asking.h"
#include "runtime/json/json.h"
#include "runtime/log.h"
#include "runtime/machine.h"

enum { STEP_OWNERS_MAX = 2000 };

// An edit of the table. It goes to the first loop and back, and holds the service meanwhile.
struct errand {
    struct broker_service *service;
    struct rt_task task;
    struct broker_table_edit edit;
    struct rt_arena arena;
    rt_err err;

    const char *role;      // claims the only item; NULL: none does
    bool keeps;            // the items are claimed for their owners; otherwise they are released
    uint64_t ms;           // A release spares the names that were first used after this time.
    bool needs_ownership;  // the client has no other right to the name
    broker_claim_fn *done;
    void *context;
};

static uint64_t wall_ms(const struct broker_service *service) {
    return rt_machine_wall_ns(rt_loop_machine(service->loop)) / RT_NS_PER_MS;
}

// ROOM. In a bucket, a role's names of one kind may use a quarter of the free capacity. So a role
// that keeps claiming new names leaves room for other roles.

// The names of one role and kind in a bucket.
struct holding {
    size_t bytes, bucket_bytes;
    uint64_t mean_ms;  // of their first uses
};

static struct holding role_usage_of(const struct broker_table *table, struct rt_bytes key,
                                    struct rt_bytes role) {
    const unsigned bucket = broker_table_bucket_of(BROKER_TABLE_OWNERS, key);
    const struct broker_entry *entry;
    uint64_t sum_ms = 0;
    size_t bytes = 0, bucket_bytes = 0, count = 0;
    for (size_t i = 0; !broker_table_bucket_entry(table, bucket, i, &entry); i++) {
        const struct broker_name_owner *owner = entry->value;
        const size_t size = broker_owner_claim_bytes(entry->key, owner->role);
        bucket_bytes += size;
        if (entry->key.data[0] != key.data[0] || !rt_bytes_equal(owner->role, role)) continue;
        bytes += size;
        sum_ms += owner->ms;
        count++;
    }
    return (struct holding){bytes, bucket_bytes, count ? sum_ms / count : 0};
}

static bool has_capacity(const struct holding *holding, size_t more_bytes) {
    return holding->bucket_bytes + 4 * (holding->bytes + more_bytes) <= BROKER_OWNERS_BUCKET_BYTES;
}

// Returns whether to release an idle name now, before its role runs out of capacity for new ones.
// Some applications use a new transactional id for each checkpoint, and each id stays for days.
static bool should_evict(const struct broker_table *table, const struct broker_entry *entry,
                         uint64_t idle_since_ms, uint64_t now_ms) {
    const struct broker_name_owner *owner = entry->value;
    if (!idle_since_ms || 2 * idle_since_ms >= owner->ms + now_ms) return false;
    const struct holding holding = role_usage_of(table, entry->key, owner->role);
    return !has_capacity(&holding, holding.bytes) && owner->ms <= holding.mean_ms;
}

// ON THE FIRST LOOP

// Checks that the role has capacity for the name. An unreadable table is ignored here, since the
// edit reports it.
static rt_err role_name_capacity_check(const struct errand *self, struct rt_why *why) {
    const struct rt_bytes key = self->edit.items->key, role = rt_bytes_of(self->role);
    const struct broker_table *table = NULL;
    RT_IGNORE(broker_tables_get(broker_auth_tables(self->service->auth), BROKER_TABLE_OWNERS,
                                self->edit.space, &table));
    const struct holding holding = role_usage_of(table, key, role);
    if (has_capacity(&holding, broker_owner_claim_bytes(key, role))) return RT_OK;
    return rt_why_set(why, RT_ETOOBIG, "The role owns too many names that are still in use");
}

static rt_err owner_merge(struct broker_table_edit *edit, size_t item, json_t **value,
                          struct rt_why *why) {
    const struct errand *self = rt_container_of(edit, struct errand, edit);
    const char *cluster = broker_service_cluster(self->service);
    const char *role = json_string_value(json_object_get(*value, "role"));
    const uint64_t ms = (uint64_t)json_integer_value(json_object_get(*value, "ms"));
    (void)item;
    if (!self->role) {
        if (self->keeps ? role != NULL : ms <= self->ms)
            broker_owner_claim_set(value, cluster, self->keeps ? role : NULL, ms);
        return RT_OK;
    }
    if (role)
        return strcmp(role, self->role) ? rt_why_set(why, RT_EAGAIN, "It has an owner") : RT_OK;
    const rt_err err = role_name_capacity_check(self, why);
    if (!err) broker_owner_claim_set(value, cluster, self->role, wall_ms(self->service));
    return err;
}

static void edit_add_key(struct errand *self, struct rt_bytes key) {
    self->edit.items[self->edit.count++].key = rt_arena_copy(&self->arena, key);
}

static void edit_end(struct rt_task *task);

static void on_edited(struct broker_table_edit *edit, rt_err err) {
    struct errand *self = rt_container_of(edit, struct errand, edit);
    self->err = err ? err : edit->items->err;
    rt_task_init(&self->task, edit_end, "owners.end");
    rt_post(self->service->loop, &self->task);
}

static void edit_begin(struct rt_task *task) {
    struct errand *self = rt_container_of(task, struct errand, task);
    broker_table_edit_start(&self->edit, broker_auth_tables(self->service->auth));
}

// ERRANDS

static void edit_end(struct rt_task *task) {
    struct errand *self = rt_container_of(task, struct errand, task);
    struct broker_service *service = self->service;
    if (self->role && self->err && self->err != RT_EAGAIN &&
        rt_log_allows(&service->log_limit, "broker"))
        rt_log_warn("broker",
                    "could not store the owner of a group or transactional id; names that an ACL "
                    "gives to a role, also by prefix, need none namespace=%.*s role=%s why=\"%s\"",
                    (int)self->edit.space.size, (const char *)self->edit.space.data, self->role,
                    self->edit.items->why ? self->edit.items->why : rt_err_text(self->err));
    const bool refuses = self->needs_ownership || self->err == RT_ETOOBIG;
    if (self->done) self->done(self->context, refuses ? self->err : RT_OK);
    rt_arena_fini(&self->arena);
    rt_free(self);
    broker_service_unref(service);
}

static struct errand *edit_new(struct broker_service *service, struct rt_bytes space,
                               size_t capacity) {
    struct errand *self = RT_NEW(struct errand);
    self->service = service;
    self->edit = (struct broker_table_edit){
        .kind = BROKER_TABLE_OWNERS,
        .space = rt_arena_copy(&self->arena, space),
        .items = rt_arena_zero(&self->arena, capacity, sizeof(struct broker_table_item)),
        .arena = &self->arena,
        .merge = owner_merge,
        .done = on_edited};
    return self;
}

static void edit_post(struct errand *self) {
    broker_service_ref(self->service);
    rt_task_init(&self->task, edit_begin, "owners.edit");
    rt_post(rt_machine_loop(rt_loop_machine(self->service->loop), 0), &self->task);
}

static struct errand *edit_new_for_name(struct broker_service *service,
                                        const struct broker_owned *owned) {
    uint8_t room[BROKER_OWNED_KEY_MAX];
    struct errand *self = edit_new(service, owned->space, 1);
    edit_add_key(self, broker_owned_key(owned, room));
    return self;
}

static bool can_store(struct broker_service *service) {
    return !broker_service_is_stopping(service) &&
           meta_records_are_all_reachable(broker_service_records(service));
}

// CLAIMING

bool broker_access_lacks_owner(const struct broker_principal *principal,
                               const struct broker_access *access) {
    const enum broker_operation operation = access->query.operation;
    const struct broker_name_owner *owner = NULL;
    struct broker_owned owned;
    if ((operation != BROKER_OP_READ && operation != BROKER_OP_WRITE) || !principal->role ||
        !broker_service_authorizes(principal->service))
        return false;
    const struct broker_access_request access_request = permission_access_of(access);
    if (!broker_owned_name_of(&access_request, &owned)) return false;
    const struct broker_authority by = broker_auth_authority(principal->service->auth);
    return broker_owner_find(by.tables, &owned, &owner) == RT_ENOTFOUND &&
           broker_rule_index_find_claim(by.index, owned.space, &owned.query).verdict ==
               BROKER_RULES_SILENT &&
           can_store(principal->service);
}

bool broker_owner_claim(const struct broker_permission *permission,
                        const struct broker_principal *principal,
                        const struct broker_access *access, bool joins, broker_claim_fn *done,
                        void *context) {
    const struct broker_authority by = broker_auth_authority(principal->service->auth);
    const struct broker_access_request access_request = permission_access_of(access);
    const struct broker_asking asking =
        permission_asking_of(principal, permission->tenant, permission->space, &access_request);
    const struct broker_decision decision = broker_decide(&by, &asking);
    struct broker_owned owned;
    if (decision.err || (!joins && decision.ground != BROKER_BY_GRANT) ||
        !broker_owned_name_of(&access_request, &owned))
        return false;
    struct errand *self = edit_new_for_name(principal->service, &owned);
    self->role = rt_arena_text(&self->arena, decision.role);
    self->needs_ownership = decision.ground == BROKER_BY_GRANT ||
                            (decision.ground == BROKER_BY_RULE && access_request.topic);
    self->done = done;
    self->context = context;
    edit_post(self);
    return true;
}

// RELEASING. Each cluster removes only its own claims, since only it knows whether it still has
// state for a name.

void broker_owner_release(struct broker_service *service, enum broker_owned_kind kind,
                          struct rt_bytes space, struct rt_bytes name) {
    const struct broker_owned owned = {.kind = kind, .space = space, .name = name};
    const struct broker_name_owner *owner = NULL;
    if (broker_owner_find(broker_auth_tables(service->auth), &owned, &owner) ||
        !broker_owner_claim_of(owner, broker_service_cluster(service)) || !can_store(service))
        return;
    struct errand *self = edit_new_for_name(service, &owned);
    self->ms = owner->ms;
    edit_post(self);
}

// Returns the number of entries examined. Clears the sweep's key at the end of the table.
static size_t table_sweep(struct broker_owner_sweep *sweep, struct broker_service *service,
                          const char *space, const struct broker_table *table, size_t count_max) {
    const uint64_t now_ms = wall_ms(service);
    const uint64_t until_ms = now_ms > sweep->grace_ms ? now_ms - sweep->grace_ms : 0;
    struct rt_bytes key = RT_BYTES(sweep->key, sweep->key_size);
    struct errand *errands[2] = {NULL, NULL};  // by `keeps`
    size_t count = 0;
    for (const struct broker_entry *entry;
         count < count_max && !broker_table_next(table, key, &entry); count++) {
        const struct broker_name_owner *owner = entry->value;
        key = entry->key;
        if (!owner || key.data[0] != sweep->kind) continue;
        const struct broker_name_owner *own =
            broker_owner_claim_of(owner, broker_service_cluster(service));
        uint64_t idle_since_ms = 0;
        const enum broker_name_state state =
            sweep->state_of(sweep->context, space, rt_bytes_skip(key, 1), &idle_since_ms);
        const bool keeps =
            state == BROKER_NAME_LIVES && !should_evict(table, entry, idle_since_ms, now_ms);
        const bool is_kept = own && own->ms == owner->ms && rt_bytes_equal(own->role, owner->role);
        const bool is_young = state == BROKER_NAME_HAS_ENDED && owner->ms > until_ms;
        if (state == BROKER_NAME_ELSEWHERE || (keeps ? is_kept : !own || is_young)) continue;
        if (!errands[keeps])
            errands[keeps] = edit_new(service, rt_bytes_of(space), count_max - count);
        errands[keeps]->keeps = keeps;
        if (errands[keeps]->ms < owner->ms) errands[keeps]->ms = owner->ms;
        edit_add_key(errands[keeps], key);
    }
    sweep->key_size = count == count_max && key.size <= sizeof(sweep->key) ? key.size : 0;
    memmove(sweep->key, key.data, sweep->key_size);
    for (size_t i = 0; i < 2; i++) {
        if (errands[i]) edit_post(errands[i]);
    }
    return count;
}

void broker_owner_sweep_continue(struct broker_owner_sweep *sweep, struct broker_service *service) {
    const struct broker_tables *tables = broker_auth_tables(service->auth);
    struct rt_arena arena = {0};
    for (size_t seen = 0; seen < STEP_OWNERS_MAX && can_store(service); seen++) {
        const struct rt_bytes space =
            broker_tables_namespace_at(tables, BROKER_TABLE_OWNERS, sweep->space_number);
        const struct broker_table *table = NULL;
        if (!space.size) {
            sweep->space_number = sweep->key_size = 0;
            break;
        }
        if (broker_tables_get(tables, BROKER_TABLE_OWNERS, space, &table)) table = NULL;
        seen += table_sweep(sweep, service, rt_arena_text(&arena, space), table,
                            STEP_OWNERS_MAX - seen);
        sweep->space_number += !sweep->key_size;
    }
    rt_arena_fini(&arena);
}
