// A follower reads the document, then the records of the tenants and namespaces that the document
// names. It registers one metadata watch on all these records.
#include "broker/service/documents/watch.h"

#include <assert.h>

#include "broker/auth/auth.h"
#include "broker/service/documents/snapshot.h"
#include "broker/service/manage/table_edits.h"
#include "runtime/backoff.h"

enum { DISCARDS_MAX = 10 };

struct document_follower {
    struct broker_service *service;
    const struct broker_document_kind *kind;
    struct rt_list link;  // in the service, while other watches may join
    struct broker_service_hook hook;
    struct rt_list served, waiting;  // watches that have `value`, and watches that do not
    json_t *snapshot;                // the newest one, also if it gave no value
    void *value;
    struct rt_timer step;
    struct rt_timer retry;
    struct meta_client_watch change;
    struct broker_tables_watch tables;
    bool is_stale;
    bool has_new_tables, awaits_tables;
    unsigned discards;  // of drafts, in a row

    json_t *draft;   // NULL: no read is under way
    json_t *unread;  // its keys are the tenants and namespaces that the draft still lacks
    struct meta_record_op op;
    struct rt_arena arena;
    struct rt_bytes path;
    char space[];
};

static void work_schedule(struct document_follower *self) {
    rt_timer_after(&self->step, 0);
}

static bool is_follower_unneeded(const struct document_follower *self) {
    return self->service->is_closing ||
           (rt_list_is_empty(&self->served) && rt_list_is_empty(&self->waiting));
}

// READING

static void value_build(struct document_follower *self) {
    struct rt_why why = {{0}};
    void *value = NULL;
    rt_err err = self->kind->make(self->snapshot, self->service, &value, &why);
    self->awaits_tables = err == RT_EAGAIN;
    if (err && !self->awaits_tables)
        rt_log_error("broker", "ignored an invalid document namespace=%s name=%s why=\"%s\"",
                     self->space, self->kind->name, why.text);
    if (err) return;
    if (self->value) self->kind->drop(self->value);
    self->value = value;
    rt_list_splice(&self->waiting, &self->served);
}

// Makes the draft the current snapshot, unless a record changed during the read: the draft may then
// show a state that never existed. DISCARDS_MAX keeps constant changes from delaying a revocation.
static void draft_adopt_as_snapshot(struct document_follower *self) {
    if (self->is_stale && ++self->discards < DISCARDS_MAX) return;
    self->discards = 0;
    if (json_equal(self->snapshot, self->draft)) return;
    json_decref(self->snapshot);
    self->snapshot = json_incref(self->draft);
    value_build(self);
}

static void read_end(struct document_follower *self, rt_err err) {
    if (!err) draft_adopt_as_snapshot(self);
    // A corrupt record has a watch, so it is read again when it changes.
    if (err && err != RT_ECORRUPT) rt_timer_retry(&self->retry, RT_RETRY_NORMAL);
    json_decref(self->draft);
    json_decref(self->unread);
    self->draft = self->unread = NULL;
    rt_arena_fini(&self->arena);
    work_schedule(self);
}

static void record_follow(struct document_follower *self, const char *path,
                          meta_record_done_fn *done) {
    self->path = rt_bytes_of(path);
    meta_record_follow(broker_service_records(self->service), &self->op, self->path, &self->arena,
                       &self->change, done);
}

// Keeps only what decides permissions, so that a change of other policies gives an equal snapshot.
static json_t *grants_of(const struct document_follower *self, json_t *record) {
    if (!broker_service_authorizes(self->service)) return json_object();
    broker_grants_index(record);
    return json_pack("{s:O*,s:O*,s:O*}", "adminRoles", json_object_get(record, "adminRoles"),
                     "auth_policies", json_object_get(record, "auth_policies"),
                     "subscription_auth_mode", json_object_get(record, "subscription_auth_mode"));
}

static void policies_read_next(struct document_follower *self);

static void on_policies_read(struct meta_record_op *op, rt_err err) {
    struct document_follower *self = rt_container_of(op, struct document_follower, op);
    const char *name = json_object_iter_key(json_object_iter(self->unread));
    json_t *record = NULL;
    if (err == RT_ENOTFOUND &&
        !meta_records_are_current(broker_service_records(self->service), self->path))
        err = RT_EUNREACHABLE;
    if (!err) err = broker_auth_record_parse(op->data, &record);
    if (err && err != RT_ENOTFOUND) return read_end(self, err);
    if (!err && !json_is_true(json_object_get(record, "deleted")))
        json_object_set_new(json_object_get(self->draft, "records"), name, grants_of(self, record));
    json_decref(record);
    json_object_del(self->unread, name);
    policies_read_next(self);
}

static void policies_read_next(struct document_follower *self) {
    const char *name = json_object_iter_key(json_object_iter(self->unread));
    if (is_follower_unneeded(self)) return read_end(self, RT_ECANCELED);
    if (!name) return read_end(self, RT_OK);
    rt_arena_clear(&self->arena);
    record_follow(self, rt_arena_print(&self->arena, "/admin/policies/%s", name), on_policies_read);
}

static void records_to_read_collect(struct document_follower *self, const json_t *document) {
    json_t *spaces = json_pack("{s:n}", self->space);
    bool authorizes = broker_service_authorizes(self->service);
    if (document && authorizes) self->kind->list_spaces(document, rt_bytes_of(self->space), spaces);
    self->unread = json_copy(spaces);
    for (void *at = json_object_iter(spaces); at && authorizes;
         at = json_object_iter_next(spaces, at)) {
        const char *space = json_object_iter_key(at);
        json_object_setn_new(self->unread, space, strcspn(space, "/"), json_null());
    }
    json_decref(spaces);
}

static void on_document_read(struct meta_record_op *op, rt_err err) {
    struct document_follower *self = rt_container_of(op, struct document_follower, op);
    json_t *document = NULL;
    if (!err) err = broker_auth_record_parse(op->data, &document);
    if (err && err != RT_ENOTFOUND) return read_end(self, err);
    if (document) json_object_set_new(self->draft, "document", document);
    records_to_read_collect(self, document);
    policies_read_next(self);
}

static void read_begin(struct document_follower *self) {
    const struct broker_config *config = self->service->config;
    self->is_stale = false;
    rt_timer_cancel(&self->retry);
    self->draft = json_pack("{s:s,s:b,s:b,s:o,s:{}}", "space", self->space, "authorizes",
                            broker_service_authorizes(self->service), "wildcards",
                            config->authorizes_wildcards, "superusers",
                            rt_json_text(rt_bytes_of(config->superusers)), "records");
    assert(self->draft);
    record_follow(
        self,
        rt_arena_print(&self->arena, BROKER_DOCUMENTS_PATH "/%s/%s", self->space, self->kind->name),
        on_document_read);
}

// THE LIFE OF A FOLLOWER. Only its `step` timer notifies watches and frees the follower.

// The watch `change` cannot be cancelled while the metadata session is being replaced. It fires
// when the old session ends, and this function then runs again.
static void follower_end(struct document_follower *self) {
    struct broker_service *service = self->service;
    const struct rt_list *registrations = &self->change.registrations;
    rt_list_remove(&self->link);
    broker_tables_unwatch(&self->tables);
    if (self->draft) return meta_record_cancel(&self->op);
    meta_records_unwatch(broker_service_records(service), &self->change);
    if (registrations->next && !rt_list_is_empty(registrations)) return;
    rt_list_splice(&self->waiting, &self->served);
    while (!rt_list_is_empty(&self->waiting))
        broker_document_watch_end(
            rt_container_of(self->waiting.next, struct broker_document_watch, link));
    rt_timer_cancel(&self->step);
    rt_timer_cancel(&self->retry);
    broker_service_hook_remove(&self->hook);
    if (self->value) self->kind->drop(self->value);
    json_decref(self->snapshot);
    rt_free(self);
    broker_service_unref(service);
}

static void work_fire(struct rt_timer *timer) {
    struct document_follower *self = rt_container_of(timer, struct document_follower, step);
    if (is_follower_unneeded(self)) return follower_end(self);
    if (self->is_stale && !self->draft) read_begin(self);
    if (self->has_new_tables &&
        (self->awaits_tables || (self->value && self->kind->is_outdated(self->value))))
        value_build(self);
    self->has_new_tables = false;
    while (self->value && !rt_list_is_empty(&self->waiting)) {
        struct broker_document_watch *watch =
            rt_container_of(rt_list_pop_front(&self->waiting), struct broker_document_watch, link);
        rt_list_push_back(&self->served, &watch->link);
        watch->changed(watch, self->value);
    }
}

static void retry_fire(struct rt_timer *timer) {
    struct document_follower *self = rt_container_of(timer, struct document_follower, retry);
    self->is_stale = true;
    work_schedule(self);
}

static void on_watched_record_changed(struct meta_client_watch *change,
                                      const struct proto_zk_event *event) {
    (void)event;  // After the end of a session, changes may have been missed, too.
    retry_fire(&rt_container_of(change, struct document_follower, change)->retry);
}

static void on_tables_changed(struct broker_tables_watch *watch, enum broker_table_kind kind,
                              struct rt_bytes space, struct rt_bytes key) {
    struct document_follower *self = rt_container_of(watch, struct document_follower, tables);
    (void)kind, (void)space, (void)key;
    if (!self->has_new_tables) work_schedule(self);
    self->has_new_tables = true;
}

static void on_service_close(struct broker_service_hook *hook) {
    work_schedule(rt_container_of(hook, struct document_follower, hook));
}

static struct document_follower *follower_new(struct broker_service *service,
                                              const struct broker_document_kind *kind,
                                              struct rt_bytes space) {
    struct document_follower *self = rt_alloc_zero(1, sizeof(*self) + space.size + 1);
    self->service = service;
    self->kind = kind;
    self->hook.close = on_service_close;
    self->change.fired = on_watched_record_changed;
    self->is_stale = true;
    memcpy(self->space, space.data, space.size);
    rt_list_init(&self->link);
    rt_list_init(&self->served);
    rt_list_init(&self->waiting);
    rt_timer_init(&self->step, service->loop, work_fire, "broker.document");
    rt_timer_init(&self->retry, service->loop, retry_fire, "broker.document_retry");
    self->tables.changed = on_tables_changed;
    if (kind->is_outdated && broker_service_authorizes(service))
        broker_tables_watch(broker_service_tables(service), &self->tables);
    broker_service_ref(service);
    broker_service_hook_add(service, &self->hook);
    return self;
}

// A linear search is enough, since a loop follows only the few namespaces that have a port.
static struct document_follower *follower_get_or_add(struct broker_service *service,
                                                     const struct broker_document_kind *kind,
                                                     struct rt_bytes space) {
    rt_list_each (node, &service->document_followers) {
        struct document_follower *self = rt_container_of(node, struct document_follower, link);
        if (self->kind == kind && rt_bytes_equal(rt_bytes_of(self->space), space)) return self;
    }
    struct document_follower *self = follower_new(service, kind, space);
    rt_list_push_back(&service->document_followers, &self->link);
    return self;
}

void broker_document_watch_start(struct broker_document_watch *watch,
                                 struct broker_service *service,
                                 const struct broker_document_kind *kind, struct rt_bytes space) {
    assert(!watch->follower);
    // If JSON cannot hold the namespace's name, the watch never gets a value, as with an invalid
    // document.
    if (service->is_closing || !broker_label_is_valid(space)) return;
    watch->follower = watch->is_fresh ? follower_new(service, kind, space)
                                      : follower_get_or_add(service, kind, space);
    rt_list_push_back(&watch->follower->waiting, &watch->link);
    work_schedule(watch->follower);
}

void broker_document_watch_end(struct broker_document_watch *watch) {
    if (!watch->follower) return;
    rt_list_remove(&watch->link);
    work_schedule(watch->follower);
    watch->follower = NULL;
}
