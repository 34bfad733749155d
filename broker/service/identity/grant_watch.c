// Revokes grants. The service watches the two records that give them, the tenant's and the
// namespace's. After a change they are read once, and all grants of the namespace are checked.
// After a change of users or rules, the grants of the roles in question are checked.
#include "broker/service/identity/grant_watch.h"

#include "broker/auth/owners.h"
#include "broker/names/share_groups.h"
#include <assert.h>
#include <string.h>

#include "broker/auth/auth.h"
#include "broker/auth/tables/tables.h"
#include "broker/names/tenant.h"
#include "broker/service/identity/asking.h"
#include "broker/topic/topic.h"
#include "runtime/backoff.h"

// Sweeps are separated by a pause, so that frequent changes cannot monopolize a loop with many
// grants.
enum { REST_NS_PER_GRANT = 2000, REST_NS_MAX = 500 * 1000 * 1000 };
enum { PERMITS_MAX = 1000, SWEEP_DELAY_MS = 200 };  // for the sources of shadows, in one sweep

// A watch ends when a read finishes and it has no grants, or when the service closes.
struct broker_grant_watch {
    struct broker_service *service;
    struct broker_service_hook hook;
    UT_hash_handle hh;  // by the name of the namespace
    struct meta_record_op op;
    struct meta_client_watch change;  // registered at both records
    struct rt_arena arena;            // of the read under way
    struct rt_timer again;
    json_t *tenant, *space;  // as they were read last; NULL: there is no such record
    bool is_known;           // the records are unchanged since
    bool is_reading, reads_again;
    struct rt_list grants;  // struct broker_grant_entry
    char name[];            // "tenant/namespace"
};

struct broker_grant_entry {
    struct rt_list link;
    struct broker_grant *grant;
    struct broker_principal *principal;
    struct broker_permission source;  // under way while a shadow's source is sought
    struct broker_access access;      // without `topic`; its texts are in `names`
    struct rt_bytes topic;
    bool needs_source_check;
    uint8_t names[];
};

// The changes of users and rules since the last sweep over the grants of a loop.
struct broker_rule_changes {
    struct broker_service *service;
    struct broker_tables_watch watch;
    struct rt_timer sweep;
    uint64_t rested_ns;  // no sweep begins earlier
    struct change_set {
        json_t *names;  // as keys: roles, and tenants whose rules for all clients have changed
        bool has_claims, concerns_all;
        size_t grant_count, permit_count;  // of the sweep
    } noted;
};

static struct rt_bytes tenant_of(const struct broker_grant_watch *watch) {
    return broker_tenant_of(rt_bytes_of(watch->name));
}

// CHECKING

static struct broker_access access_of(const struct broker_grant_entry *entry,
                                      struct broker_name *name) {
    struct broker_access access = entry->access;
    rt_err err = entry->topic.size ? broker_name_parse(entry->topic, name) : RT_OK;
    assert(!err);
    access.topic = entry->topic.size ? name : NULL;
    return access;
}

// Rules that cannot be read revoke nothing.
static bool is_grant_now_denied(const struct broker_grant_watch *watch,
                                const struct broker_grant_entry *entry) {
    struct broker_name name;
    const struct broker_authority by = broker_auth_authority(watch->service->auth);
    const struct broker_access access = access_of(entry, &name);
    struct broker_access_request access_request = permission_access_of(&access);
    access_request.space = rt_bytes_of(watch->name);
    const struct broker_asking asking =
        permission_asking_of(entry->principal, watch->tenant, watch->space, &access_request);
    return broker_decide(&by, &asking).err == RT_EACCESS;
}

static void entry_revoke(const struct broker_grant_entry *entry) {
    struct broker_grant *grant = entry->grant;
    struct broker_principal *principal = entry->principal;
    broker_grant_end(grant);
    if (grant->revoked)
        grant->revoked(grant);
    else
        principal->lost(principal, BROKER_ACCESS_REVOKED, grant);
}

static void sweep_schedule(struct broker_rule_changes *changes, uint64_t delay_ms) {
    const uint64_t now_ns = rt_loop_now(changes->service->loop);
    const uint64_t rest_ns = changes->rested_ns > now_ns ? changes->rested_ns - now_ns : 0;
    if (!rt_timer_is_armed(&changes->sweep))
        rt_timer_after(&changes->sweep, rest_ns + delay_ms * RT_NS_PER_MS);
}

static void on_shadow_source_checked(struct broker_permission *permission, rt_err err) {
    struct broker_grant_entry *entry =
        rt_container_of(permission, struct broker_grant_entry, source);
    struct broker_service *service = entry->principal->service;
    if (service->is_closing) return;
    if (err == RT_EACCESS) return entry_revoke(entry);
    if (!err || err == RT_ENOTFOUND) return;
    entry->needs_source_check = true;
    sweep_schedule(service->rule_changes, SWEEP_DELAY_MS);
}

// Starts a permission check if the topic could be a shadow of a denied topic, since only a check
// can tell. Returns whether it started one.
static bool shadow_source_check_start(struct broker_grant_entry *entry) {
    struct broker_name name;
    const struct broker_tables *tables = broker_auth_tables(entry->principal->service->auth);
    entry->needs_source_check = false;
    if (!entry->topic.size || !broker_tables_namespace_at(tables, BROKER_TABLE_RULES, 0).size)
        return false;
    const struct broker_access access = access_of(entry, &name);
    broker_permission_abandon(&entry->source);
    if (broker_permission_covers(entry->principal, &access)) return false;
    broker_permission_check(&entry->source, entry->principal, &access, on_shadow_source_checked);
    return true;
}

static bool is_in_change_set(const struct change_set *set, struct rt_bytes name) {
    return json_object_getn(set->names, (const char *)name.data, name.size) != NULL;
}

static bool has_any_role_changed(const struct change_set *set, const char *role, const char *list) {
    if (role && is_in_change_set(set, rt_bytes_of(role))) return true;
    for (struct rt_bytes item; broker_role_list_next(&list, &item);) {
        if (is_in_change_set(set, item)) return true;
    }
    return false;
}

static bool is_name_claimable(const struct broker_grant_entry *entry) {
    struct broker_name name;
    struct broker_owned owned;
    const struct broker_access access = access_of(entry, &name);
    const struct broker_access_request access_request = permission_access_of(&access);
    return broker_label_is_of_leases(access.subscription) ||
           access.query.resource == BROKER_ON_GROUP ||
           broker_owned_name_of(&access_request, &owned);
}

// A new owner, or a new ACL for any principal, can take a group or transactional id away from other
// roles.
static bool is_affected(const struct broker_grant_entry *entry, const struct change_set *set) {
    const struct broker_principal *principal = entry->principal;
    return (set->has_claims && is_name_claimable(entry)) ||
           has_any_role_changed(set, principal->role, principal->lists.client) ||
           has_any_role_changed(set, principal->proxy, principal->lists.proxy);
}

// Checks the grants that `set` affects, or all if it is NULL. Revoked grants are first moved to a
// separate list, since a callback may end any other grant.
static void grants_check(struct broker_grant_watch *watch, struct change_set *set) {
    const bool concerns_all = !set || set->concerns_all || is_in_change_set(set, tenant_of(watch));
    struct rt_list revoked;
    rt_list_init(&revoked);
    rt_list_each_safe (node, &watch->grants) {
        struct broker_grant_entry *entry = rt_container_of(node, struct broker_grant_entry, link);
        const bool is_due = concerns_all || is_affected(entry, set);
        if (is_due && watch->is_known && is_grant_now_denied(watch, entry)) {
            rt_list_remove(node);
            rt_list_push_back(&revoked, node);
        } else if (set) {
            set->grant_count++;
            entry->needs_source_check |= is_due;
            if (entry->needs_source_check && set->permit_count < PERMITS_MAX)
                set->permit_count += shadow_source_check_start(entry);
        }
    }
    while (!rt_list_is_empty(&revoked))
        entry_revoke(rt_container_of(rt_list_pop_front(&revoked), struct broker_grant_entry, link));
}

// CHANGES OF USERS AND RULES. If the records of a namespace are being read, its grants are checked
// after that.

static void changed_grants_recheck_fire(struct rt_timer *timer) {
    struct broker_rule_changes *changes = rt_container_of(timer, struct broker_rule_changes, sweep);
    struct change_set set = changes->noted;
    changes->noted = (struct change_set){0};
    for (struct broker_grant_watch *at = changes->service->grant_watches; at; at = at->hh.next)
        grants_check(at, &set);
    json_decref(set.names);
    const uint64_t rest_ns = set.grant_count * REST_NS_PER_GRANT;
    changes->rested_ns = rt_loop_now(timer->loop) + (rest_ns < REST_NS_MAX ? rest_ns : REST_NS_MAX);
    if (set.permit_count == PERMITS_MAX) sweep_schedule(changes, SWEEP_DELAY_MS);
}

// Does not limit the sweep to the changed rule's namespace, since a Deny also applies to shadow
// topics in other namespaces.
static void on_table_change(struct broker_tables_watch *watch, enum broker_table_kind kind,
                            struct rt_bytes space, struct rt_bytes key) {
    struct broker_rule_changes *changes = rt_container_of(watch, struct broker_rule_changes, watch);
    struct change_set *set = &changes->noted;
    struct rt_bytes name = key;
    if (kind == BROKER_TABLE_QUOTAS || kind == BROKER_TABLE_ENDS) return;
    if (kind == BROKER_TABLE_ORIGINS) name = broker_tenant_of(space);
    if (kind == BROKER_TABLE_OWNERS) {
        name.size = 0;
        set->has_claims = true;
    }
    if (kind == BROKER_TABLE_RULES) {
        const bool is_for_many =
            !key.size || rt_bytes_equal(key, RT_BYTES_LITERAL(BROKER_PRINCIPAL_EVERYBODY)) ||
            rt_bytes_equal(key, RT_BYTES_LITERAL(BROKER_PRINCIPAL_ANONYMOUS));
        name = is_for_many ? broker_tenant_of(space)
                           : rt_bytes_skip(key, strlen(BROKER_PRINCIPAL_PREFIX));
        set->has_claims = true;
    }
    set->concerns_all |= !key.size && !space.size;
    if (!set->names) set->names = json_object();
    if (name.size)
        json_object_setn_nocheck(set->names, (const char *)name.data, name.size, json_true());
    sweep_schedule(changes, 0);
}

static void rule_changes_watch(struct broker_service *service) {
    struct broker_rule_changes *changes = service->rule_changes =
        RT_NEW(struct broker_rule_changes);
    changes->service = service;
    changes->watch.changed = on_table_change;
    rt_timer_init(&changes->sweep, service->loop, changed_grants_recheck_fire,
                  "broker.rule_changes");
    broker_tables_watch(broker_auth_tables(service->auth), &changes->watch);
}

static void changes_end(struct broker_service *service) {
    struct broker_rule_changes *changes = service->rule_changes;
    broker_tables_unwatch(&changes->watch);
    rt_timer_cancel(&changes->sweep);
    json_decref(changes->noted.names);
    rt_free(changes);
    service->rule_changes = NULL;
}

// READING

// Returns early while the metadata session is being replaced: the old session refers to `change`
// until it has reported its end to on_watched_record_changed.
static void watch_free(struct broker_grant_watch *watch) {
    struct broker_service *service = watch->service;
    const struct rt_list *registrations = &watch->change.registrations;
    meta_records_unwatch(broker_service_records(service), &watch->change);
    if (registrations->next && !rt_list_is_empty(registrations)) return;
    rt_timer_cancel(&watch->again);
    broker_service_hook_remove(&watch->hook);
    HASH_DEL(service->grant_watches, watch);
    if (!service->grant_watches) changes_end(service);
    while (!rt_list_is_empty(&watch->grants)) rt_list_remove(watch->grants.next);
    json_decref(watch->tenant);
    json_decref(watch->space);
    rt_arena_fini(&watch->arena);
    rt_free(watch);
    broker_service_unref(service);
}

static void records_read(struct rt_timer *again);

static void read_end(struct broker_grant_watch *watch, rt_err err) {
    watch->is_reading = false;
    if (watch->service->is_closing) return watch_free(watch);
    if (err) return rt_timer_retry(&watch->again, RT_RETRY_NORMAL);
    if (watch->reads_again) return records_read(&watch->again);
    watch->is_known = true;
    grants_check(watch, NULL);
    if (rt_list_is_empty(&watch->grants) && !watch->is_reading) watch_free(watch);
}

// A missing record grants nothing.
static rt_err record_replace(const struct meta_record_op *op, rt_err err, json_t **record) {
    json_t *found = NULL;
    if (!err) err = broker_auth_record_parse(op->data, &found);
    if (err && err != RT_ENOTFOUND) return err;
    json_decref(*record);
    *record = found;
    return RT_OK;
}

static void on_namespace_read(struct meta_record_op *op, rt_err err) {
    struct broker_grant_watch *watch = rt_container_of(op, struct broker_grant_watch, op);
    read_end(watch, record_replace(op, err, &watch->space));
}

static void record_read(struct broker_grant_watch *watch, struct rt_bytes name,
                        meta_record_done_fn *done) {
    const char *path = rt_arena_print(&watch->arena, "/admin/policies/%.*s", (int)name.size,
                                      (const char *)name.data);
    meta_record_read(broker_service_records(watch->service), &watch->op, rt_bytes_of(path),
                     &watch->arena, &watch->change, done);
}

static void on_tenant_read(struct meta_record_op *op, rt_err err) {
    struct broker_grant_watch *watch = rt_container_of(op, struct broker_grant_watch, op);
    err = record_replace(op, err, &watch->tenant);
    if (err || watch->service->is_closing) return read_end(watch, err);
    record_read(watch, rt_bytes_of(watch->name), on_namespace_read);
}

static void records_read(struct rt_timer *again) {
    struct broker_grant_watch *watch = rt_container_of(again, struct broker_grant_watch, again);
    if (watch->service->is_closing) return watch_free(watch);
    rt_timer_cancel(again);
    watch->is_reading = true;
    watch->reads_again = watch->is_known = false;
    rt_arena_clear(&watch->arena);
    record_read(watch, tenant_of(watch), on_tenant_read);
}

// Also called when the session ends: changes may have been missed.
static void on_watched_record_changed(struct meta_client_watch *change,
                                      const struct proto_zk_event *event) {
    struct broker_grant_watch *watch = rt_container_of(change, struct broker_grant_watch, change);
    (void)event;
    watch->is_known = false;
    watch->reads_again = watch->is_reading;
    if (!watch->is_reading) rt_timer_after(&watch->again, 0);
}

// Rereads the records, since the cached ones may predate the permission of a new role.
void grant_watch_recheck(const struct broker_principal *principal) {
    struct broker_grant_watch *watch, *next;
    HASH_ITER (hh, principal->service->grant_watches, watch, next) {
        rt_list_each (node, &watch->grants) {
            if (watch->is_reading || rt_timer_is_armed(&watch->again)) break;
            const struct broker_grant_entry *entry =
                rt_container_of(node, struct broker_grant_entry, link);
            if (entry->principal == principal) rt_timer_after(&watch->again, 0);
        }
    }
}

// CREATION AND END

static void on_service_close(struct broker_service_hook *hook) {
    struct broker_grant_watch *watch = rt_container_of(hook, struct broker_grant_watch, hook);
    if (watch->is_reading)
        meta_record_cancel(&watch->op);
    else
        watch_free(watch);
}

static struct broker_grant_watch *watch_get_or_add(struct broker_service *service,
                                                   const struct broker_access *access) {
    const struct rt_bytes name = broker_access_space(access);
    struct broker_grant_watch *watch = NULL;
    HASH_FIND(hh, service->grant_watches, name.data, name.size, watch);
    if (watch) return watch;
    if (!service->grant_watches) rule_changes_watch(service);
    watch = rt_alloc_zero(1, sizeof(*watch) + name.size + 1);
    watch->service = service;
    watch->change.fired = on_watched_record_changed;
    watch->hook.close = on_service_close;
    rt_list_init(&watch->grants);
    memcpy(watch->name, name.data, name.size);
    rt_timer_init(&watch->again, service->loop, records_read, "broker.grants");
    HASH_ADD_KEYPTR(hh, service->grant_watches, watch->name, name.size, watch);
    broker_service_ref(service);
    broker_service_hook_add(service, &watch->hook);
    records_read(&watch->again);
    return watch;
}

// The entry does not copy the name of the namespace, since its watch has it.
static struct broker_grant_entry *entry_new(const struct broker_access *access) {
    struct broker_grant_entry given = {.access = *access};
    struct rt_bytes *const texts[] = {&given.topic, &given.access.subscription,
                                      &given.access.query.name, &given.access.query.key,
                                      &given.access.query.client};
    size_t size = 0;
    if (access->topic) given.topic = access->topic->full;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) size += texts[i]->size;
    struct broker_grant_entry *entry = rt_alloc(sizeof(*entry) + size);
    uint8_t *at = entry->names;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); at += texts[i++]->size) {
        if (texts[i]->size) memcpy(at, texts[i]->data, texts[i]->size);
        texts[i]->data = at;
    }
    given.access.topic = NULL;
    given.access.space = RT_BYTES("", 0);
    given.access.is_quiet = true;
    memcpy(entry, &given, offsetof(struct broker_grant_entry, names));
    return entry;
}

// If a read of the records is under way, all grants are checked when it ends. If the cached records
// refuse the new grant, they may be stale, and are read again.
void broker_grant_watch(struct broker_grant *grant, struct broker_principal *principal,
                        const struct broker_access *access) {
    assert(grant->revoked || principal->lost);
    broker_grant_end(grant);
    broker_principal_use_tenant(principal, broker_tenant_of(broker_access_space(access)));
    if (broker_principal_needs_no_grants(principal) || principal->service->is_closing) return;
    struct broker_grant_watch *watch = watch_get_or_add(principal->service, access);
    struct broker_grant_entry *entry = entry_new(access);
    entry->grant = grant;
    entry->principal = principal;
    grant->entry = entry;
    principal->has_grants = true;
    rt_list_push_back(&watch->grants, &entry->link);
    if (watch->is_known && is_grant_now_denied(watch, entry)) records_read(&watch->again);
    shadow_source_check_start(entry);
}

void broker_grant_end(struct broker_grant *grant) {
    if (!grant->entry) return;
    broker_permission_abandon(&grant->entry->source);
    rt_list_remove(&grant->entry->link);
    rt_free(grant->entry);
    grant->entry = NULL;
}
