#include "broker/catalog/topic_policies/migration.h"

#include <assert.h>
#include <string.h>

#include "broker/catalog/topic_policies/internal.h"
#include "runtime/log.h"
#include "runtime/text/suffix.h"
#include "runtime/backoff.h"

enum { INTERVAL_S = 3600 };

static const char root[] = "/admin/topic-policies/";
static const char lock[] = "/admin/topic-policies/moving", domain[] = "/persistent";

void topic_policies_keep_records(struct topic_policies *policies) {
    policies->keeps_records = true;
}

bool topic_policies_keeps_records(const struct topic_policies *policies) {
    return policies->keeps_records;
}

// A record to look at. Those with children are listed, those of topics are read.
struct place {
    struct rt_list link;
    char path[];
};

struct topic_policies_migration {
    struct topic_policies *policies;
    struct meta_records *records;
    struct meta_record_op op;
    struct rt_arena arena;
    struct rt_timer timer;
    struct rt_list places;
    struct topic_policies_change change;
    json_t *record;  // the policies that are being moved
    json_t *former;  // the same of an attempt after which the record had changed; NULL: none
    int32_t version;
    unsigned moved;
    uint64_t again_s;  // when the next round begins
    bool has_lock, is_busy, is_changing;
    struct rt_task *closed;  // NULL: not closing
};

static void path_visit_next(struct topic_policies_migration *self);

// PLACES

static void path_push(struct topic_policies_migration *self, const char *parent,
                      struct rt_bytes name) {
    size_t size = strlen(parent);
    struct place *place = rt_alloc_zero(1, sizeof(*place) + size + 1 + name.size + 1);
    memcpy(place->path, parent, size);
    place->path[size] = '/';
    memcpy(place->path + size + 1, name.data, name.size);
    rt_list_push_front(&self->places, &place->link);
}

static struct place *current_path(const struct topic_policies_migration *self) {
    return rt_container_of(self->places.next, struct place, link);
}

static void path_pop(struct topic_policies_migration *self) {
    struct place *place = current_path(self);
    json_decref(self->record);
    json_decref(self->former);
    self->record = self->former = NULL;
    rt_list_remove(&place->link);
    rt_free(place);
}

// Whether the record is that of a topic: /admin/topic-policies/local/t/ns/persistent/topic
static bool is_topic(const struct place *place) {
    size_t size = (size_t)(strrchr(place->path, '/') - place->path);
    return rt_bytes_ends_with(RT_BYTES(place->path, size), domain);
}

// Returns false if the path is not that of a topic's record.
static bool topic_name_from_path(const struct place *place, struct rt_buf *full,
                                 struct broker_name *topic) {
    const char *space = strchr(place->path + strlen(root), '/') + 1;
    const char *local = strrchr(place->path, '/') + 1;
    const char *end = local - 1 - strlen(domain);
    if (end <= space) return false;
    rt_buf_print(full, "persistent://%.*s/", (int)(end - space), space);
    size_t size = full->size;
    if (broker_name_decode(rt_bytes_of(local), full) || full->size == size) return false;
    // Refuses a local name with a slash, which would name a topic in another namespace.
    return !memchr(full->data + size, '/', full->size - size) &&
           !broker_name_parse(rt_buf_bytes(full), topic);
}

// THE END of a round over all records

static void paths_drop(struct topic_policies_migration *self) {
    while (!rt_list_is_empty(&self->places)) path_pop(self);
}

static void round_end(struct topic_policies_migration *self) {
    paths_drop(self);
    rt_arena_fini(&self->arena);
    self->is_busy = self->has_lock = false;
    if (self->moved)
        rt_log_info("broker", "topic policies were moved to __change_events topics=%u",
                    self->moved);
    self->moved = 0;
    if (!self->closed) return rt_timer_after(&self->timer, self->again_s * RT_NS_PER_S);
    rt_defer(self->policies->loop, self->closed);
    rt_free(self);
}

static void on_lock_released(struct meta_record_op *op, rt_err err) {
    (void)err;  // the record also ends with the session
    round_end(rt_container_of(op, struct topic_policies_migration, op));
}

static void migration_round_fail(struct topic_policies_migration *self, const char *why) {
    if (!self->closed)
        rt_log_warn("broker", "topic policies were not moved to __change_events record=%s why=%s",
                    current_path(self)->path, why);
    self->again_s = RT_RETRY_RARE.first_ms / 1000;
    paths_drop(self);
    path_visit_next(self);
}

// Skips the rest of this namespace after a failure. Other namespaces go on, since each has its own
// __change_events.
static void namespace_fail(struct topic_policies_migration *self, const char *why) {
    char *parent = rt_strdup(current_path(self)->path);
    size_t size = (size_t)(strrchr(parent, '/') + 1 - parent);
    if (!self->closed)
        rt_log_warn("broker", "topic policies were not moved to __change_events record=%s why=%s",
                    parent, why);
    self->again_s = RT_RETRY_RARE.first_ms / 1000;
    while (!rt_list_is_empty(&self->places) && strncmp(current_path(self)->path, parent, size) == 0)
        path_pop(self);
    rt_free(parent);
    path_visit_next(self);
}

// MOVING one record

static void on_event_removed(struct topic_policies_change *change, rt_err err) {
    struct topic_policies_migration *self =
        rt_container_of(change, struct topic_policies_migration, change);
    self->is_changing = false;
    if (err) return namespace_fail(self, change->why.text);
    path_pop(self);
    path_visit_next(self);
}

// Removes the event that was just written, because the topic was deleted meanwhile, perhaps before
// that write.
static void event_remove(struct topic_policies_migration *self) {
    struct rt_buf full = {0};
    struct broker_name topic;
    bool is_valid = topic_name_from_path(current_path(self), &full, &topic);
    assert(is_valid);  // the event was written
    self->change.edit = NULL;
    self->change.done = on_event_removed;
    self->is_changing = true;
    topic_policies_set(self->policies, &topic, &self->change);
    rt_buf_fini(&full);
}

static void on_record_marked_moved(struct meta_record_op *op, rt_err err) {
    struct topic_policies_migration *self =
        rt_container_of(op, struct topic_policies_migration, op);
    if (err == RT_EAGAIN) return path_visit_next(self);  // it was changed meanwhile
    if (err == RT_ENOTFOUND) return event_remove(self);
    if (err) return migration_round_fail(self, rt_err_text(err));
    self->moved++;
    path_pop(self);
    path_visit_next(self);
}

static void on_policies_written(struct topic_policies_change *change, rt_err err) {
    struct topic_policies_migration *self =
        rt_container_of(change, struct topic_policies_migration, change);
    struct rt_buf text = {0};
    topic_policies_mark_moved(self->record, self->version);
    rt_json_print(self->record, &text);
    self->is_changing = false;
    if (err)
        namespace_fail(self, change->why.text);
    else
        meta_record_write(self->records, &self->op, rt_bytes_of(current_path(self)->path),
                          rt_buf_bytes(&text), self->version, on_record_marked_moved);
    rt_buf_fini(&text);
}

// The record has noted the policies that an earlier attempt moved, unless an earlier release has
// emptied it since.
static void policies_edit(struct topic_policies_change *change, json_t *policies) {
    const struct topic_policies_migration *self =
        rt_container_of(change, const struct topic_policies_migration, change);
    (void)topic_policies_note(self->record, self->former);
    topic_policies_overlay(policies, self->record);
}

static void record_migrate(struct topic_policies_migration *self) {
    const struct place *place = current_path(self);
    struct rt_buf full = {0};
    struct broker_name topic;
    json_t *record = NULL;
    rt_err err = rt_json_parse(self->op.data, &record, NULL);
    bool has_any = json_object_size(record) || self->record;
    if (err || !has_any || !topic_name_from_path(place, &full, &topic)) {
        // Skips the record silently: a damaged one is reported when its topic is loaded.
        json_decref(record);
        path_pop(self);
        path_visit_next(self);
    } else {
        json_decref(self->former);
        self->former = self->record;
        self->record = record;
        self->version = self->op.version;
        self->is_changing = true;
        self->change = (struct topic_policies_change){
            .edit = policies_edit,
            .done = on_policies_written,
            .is_global = strncmp(place->path + strlen(root), "global", 6) == 0};
        topic_policies_set(self->policies, &topic, &self->change);
    }
    rt_buf_fini(&full);
}

// NAMES of the policies are written to the record before the policies go into the event. So the
// next attempt after a crash knows which policies of the event came from the record.

static void on_policy_names_written(struct meta_record_op *op, rt_err err) {
    struct topic_policies_migration *self =
        rt_container_of(op, struct topic_policies_migration, op);
    if (err && err != RT_EAGAIN && err != RT_ENOTFOUND)
        return migration_round_fail(self, rt_err_text(err));
    path_visit_next(self);  // reads the record again
}

static void names_store_or_record_migrate(struct topic_policies_migration *self) {
    json_t *record = NULL;
    struct rt_buf text = {0};
    bool is_valid = !rt_json_parse(self->op.data, &record, NULL) && json_is_object(record);
    if (is_valid && topic_policies_note(record, record)) {
        rt_json_print(record, &text);
        meta_record_write(self->records, &self->op, rt_bytes_of(current_path(self)->path),
                          rt_buf_bytes(&text), self->op.version, on_policy_names_written);
    } else {
        record_migrate(self);
    }
    rt_buf_fini(&text);
    json_decref(record);
}

// READING

static void on_lock_result(struct meta_record_op *op, rt_err err) {
    struct topic_policies_migration *self =
        rt_container_of(op, struct topic_policies_migration, op);
    self->has_lock = !err;
    if (err) {  // another broker does it
        self->again_s = RT_RETRY_RARE.first_ms / 1000;
        paths_drop(self);
    }
    path_visit_next(self);  // reads the record again
}

static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct topic_policies_migration *self =
        rt_container_of(op, struct topic_policies_migration, op);
    if (err && err != RT_ENOTFOUND) return migration_round_fail(self, rt_err_text(err));
    if (err && self->record) return event_remove(self);
    if (err || topic_policies_were_moved(op->data, op->version)) {
        path_pop(self);
        return path_visit_next(self);
    }
    if (self->has_lock) return names_store_or_record_migrate(self);
    meta_record_create_ephemeral(self->records, &self->op, rt_bytes_of(lock), RT_BYTES("", 0),
                                 on_lock_result);
}

static void on_children_listed(struct meta_record_op *op, rt_err err) {
    struct topic_policies_migration *self =
        rt_container_of(op, struct topic_policies_migration, op);
    struct place *parent = current_path(self);
    if (err && err != RT_ENOTFOUND) return migration_round_fail(self, rt_err_text(err));
    rt_list_remove(&parent->link);
    for (size_t i = 0; !err && i < op->name_count; i++) {
        // Non-persistent topics have no policies.
        if (!rt_bytes_equal(op->names[i], RT_BYTES_LITERAL("non-persistent")))
            path_push(self, parent->path, op->names[i]);
    }
    rt_free(parent);
    path_visit_next(self);
}

static void path_visit_next(struct topic_policies_migration *self) {
    if (self->closed) return round_end(self);
    if (rt_list_is_empty(&self->places)) {
        if (!self->has_lock) return round_end(self);
        return meta_record_delete(self->records, &self->op, rt_bytes_of(lock), -1,
                                  on_lock_released);
    }
    const struct place *place = current_path(self);
    rt_arena_clear(&self->arena);
    if (is_topic(place))
        meta_record_read(self->records, &self->op, rt_bytes_of(place->path), &self->arena, NULL,
                         on_record_read);
    else
        meta_record_list(self->records, &self->op, rt_bytes_of(place->path), &self->arena, NULL,
                         on_children_listed);
}

static void round_fire(struct rt_timer *timer) {
    struct topic_policies_migration *self =
        rt_container_of(timer, struct topic_policies_migration, timer);
    self->is_busy = true;
    self->again_s = INTERVAL_S;
    path_push(self, "/admin/topic-policies", RT_BYTES_LITERAL("global"));
    path_push(self, "/admin/topic-policies", RT_BYTES_LITERAL("local"));
    path_visit_next(self);
}

// OPENING AND CLOSING

struct topic_policies_migration *topic_policies_migrate(struct topic_policies *policies) {
    struct topic_policies_migration *self = RT_NEW(struct topic_policies_migration);
    self->policies = policies;
    self->records = policies->options.registry.context->records;
    rt_list_init(&self->places);
    rt_timer_init(&self->timer, policies->loop, round_fire, "broker.topic_policies_moving");
    rt_timer_after(&self->timer, 0);
    return self;
}

void topic_policies_migration_close(struct topic_policies_migration *self, struct rt_task *closed) {
    self->closed = closed;
    rt_timer_cancel(&self->timer);
    if (!self->is_busy) return round_end(self);
    if (!self->is_changing) meta_record_cancel(&self->op);  // else the change is canceled
}
