// Revokes grants. The service watches the two records that give them, the tenant's and the
// namespace's. After a change they are read once, and all grants of the namespace are checked.
#include "broker/service/identity/grant_watch.h"

#include <assert.h>
#include <string.h>

#include "broker/auth/auth.h"
#include "broker/topic/topic.h"

enum { RETRY_MS = 1000, SESSION_MS = 100 };

// Ends when it has no grants after a read, or with the service.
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
    bool is_armed;          // `change` may be registered with the session
    struct rt_list grants;  // struct broker_grant_entry
    char name[];            // "tenant/namespace"
};

struct broker_grant_entry {
    struct rt_list link;
    struct broker_grant *grant;
    struct broker_principal *principal;
    enum broker_action action;
    bool accepts_any_topic;
    size_t topic_size, subscription_size;
    uint8_t names[];  // the full name of the topic if there is one, then the subscription
};

static struct rt_bytes tenant_of(const struct broker_grant_watch *watch) {
    return RT_BYTES(watch->name, (size_t)(strchr(watch->name, '/') - watch->name));
}

// CHECKING

static bool records_allow(const struct broker_grant_watch *watch,
                          const struct broker_grant_entry *entry) {
    const char *const roles[] = {entry->principal->role, entry->principal->proxy};
    struct broker_name name;
    const struct broker_access_request request = {
        .action = entry->action,
        .topic = entry->topic_size ? &name : NULL,
        .accepts_any_topic = entry->accepts_any_topic,
        .subscription = RT_BYTES(entry->names + entry->topic_size, entry->subscription_size)};
    rt_err err =
        request.topic ? broker_name_parse(RT_BYTES(entry->names, entry->topic_size), &name) : RT_OK;
    assert(!err);
    return broker_auth_allows(watch->service->auth, roles, entry->principal->lists, watch->tenant,
                              watch->space, &request);
}

// A callback may end any other grant, so the revoked ones wait in a list of their own.
static void grants_check(struct broker_grant_watch *watch) {
    struct rt_list revoked;
    rt_list_init(&revoked);
    rt_list_each_safe (node, &watch->grants) {
        if (records_allow(watch, rt_container_of(node, struct broker_grant_entry, link))) continue;
        rt_list_remove(node);
        rt_list_push_back(&revoked, node);
    }
    while (!rt_list_is_empty(&revoked)) {
        const struct broker_grant_entry *entry =
            rt_container_of(rt_list_pop_front(&revoked), struct broker_grant_entry, link);
        struct broker_grant *grant = entry->grant;
        struct broker_principal *principal = entry->principal;
        broker_grant_end(grant);
        if (grant->revoked)
            grant->revoked(grant);
        else
            principal->lost(principal, BROKER_ACCESS_REVOKED, grant);
    }
}

// READING

// While the session with the metadata service is being replaced, the old one still refers to
// `change`, until it has reported its end.
static void watch_free(struct broker_grant_watch *watch) {
    struct broker_service *service = watch->service;
    struct meta_client *meta = service->topics->storage->access.meta;
    if (!meta && watch->is_armed) return rt_timer_after(&watch->again, SESSION_MS * RT_NS_PER_MS);
    meta_records_unwatch(broker_service_records(service), &watch->change);
    rt_timer_cancel(&watch->again);
    broker_service_hook_remove(&watch->hook);
    HASH_DEL(service->grant_watches, watch);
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
    if (err) return rt_timer_after(&watch->again, RETRY_MS * RT_NS_PER_MS);
    if (watch->reads_again) return records_read(&watch->again);
    watch->is_known = true;
    grants_check(watch);
    if (rt_list_is_empty(&watch->grants) && !watch->is_reading) watch_free(watch);
}

// A missing record grants nothing.
static rt_err record_replace(const struct meta_record_op *op, rt_err err, json_t **record) {
    json_t *found = NULL;
    if (!err) err = broker_auth_record(op->data, &found);
    if (err && err != RT_ENOTFOUND) return err;
    json_decref(*record);
    *record = found;
    return RT_OK;
}

static void on_space(struct meta_record_op *op, rt_err err) {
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

static void on_tenant(struct meta_record_op *op, rt_err err) {
    struct broker_grant_watch *watch = rt_container_of(op, struct broker_grant_watch, op);
    err = record_replace(op, err, &watch->tenant);
    if (err || watch->service->is_closing) return read_end(watch, err);
    record_read(watch, rt_bytes_of(watch->name), on_space);
}

static void records_read(struct rt_timer *again) {
    struct broker_grant_watch *watch = rt_container_of(again, struct broker_grant_watch, again);
    if (watch->service->is_closing) return watch_free(watch);
    rt_timer_cancel(again);
    watch->is_reading = watch->is_armed = true;
    watch->reads_again = watch->is_known = false;
    rt_arena_clear(&watch->arena);
    record_read(watch, tenant_of(watch), on_tenant);
}

// Also called when the session ends: changes may have been missed.
static void on_change(struct meta_client_watch *change, const struct proto_zk_event *event) {
    struct broker_grant_watch *watch = rt_container_of(change, struct broker_grant_watch, change);
    if (event->type == PROTO_ZK_EVENT_NONE) watch->is_armed = false;
    watch->is_known = false;
    watch->reads_again = watch->is_reading;
    if (!watch->is_reading) rt_timer_after(&watch->again, 0);
}

// The records are read again, since they may be older than the permission of a new role.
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

static struct broker_grant_watch *watch_of(struct broker_service *service,
                                           const struct broker_access *access) {
    const struct rt_bytes name = broker_access_space(access);
    struct broker_grant_watch *watch = NULL;
    HASH_FIND(hh, service->grant_watches, name.data, name.size, watch);
    if (watch) return watch;
    watch = rt_alloc_zero(1, sizeof(*watch) + name.size + 1);
    watch->service = service;
    watch->change.fired = on_change;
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

// If the records are being read, all grants are checked after that. If the known records do not
// give the new grant, they may be older than its permission, and are read again.
void broker_grant_watch(struct broker_grant *grant, struct broker_principal *principal,
                        const struct broker_access *access) {
    const struct rt_bytes topic = access->topic ? access->topic->full : RT_BYTES_LITERAL("");
    const struct rt_bytes subscription = access->subscription;
    assert(grant->revoked || principal->lost);
    broker_grant_end(grant);
    struct rt_bytes tenant = broker_access_space(access);
    const uint8_t *slash = tenant.size ? memchr(tenant.data, '/', tenant.size) : NULL;
    if (slash) tenant.size = (size_t)(slash - tenant.data);
    broker_principal_use_tenant(principal, tenant);
    if (broker_principal_is_superuser(principal) || principal->service->is_closing) return;
    struct broker_grant_watch *watch = watch_of(principal->service, access);
    struct broker_grant_entry *entry = rt_alloc(sizeof(*entry) + topic.size + subscription.size);
    *entry = (struct broker_grant_entry){.grant = grant,
                                         .principal = principal,
                                         .action = access->action,
                                         .accepts_any_topic = access->accepts_any_topic,
                                         .topic_size = topic.size,
                                         .subscription_size = subscription.size};
    memcpy(entry->names, topic.data, topic.size);
    if (subscription.size) memcpy(entry->names + topic.size, subscription.data, subscription.size);
    grant->entry = entry;
    principal->has_grants = true;
    rt_list_push_back(&watch->grants, &entry->link);
    if (watch->is_known && !records_allow(watch, entry)) records_read(&watch->again);
}

void broker_grant_end(struct broker_grant *grant) {
    if (!grant->entry) return;
    rt_list_remove(&grant->entry->link);
    rt_free(grant->entry);
    grant->entry = NULL;
}
