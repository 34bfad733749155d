#include "broker/auth/origin_notes.h"

#include "broker/auth/origins.h"
#include "broker/auth/tables/edit.h"
#include "broker/records/partitions.h"
#include "runtime/log.h"
#include "runtime/machine.h"
#include "runtime/utf8.h"
#include "runtime/backoff.h"

// Limits the origins that replicated messages may add, as each new one makes the replicator
// reconnect.
enum { CLAIMS_MAX = 8, CLAIM_BYTES_MAX = 255 };

// A change is a JSON object of origins to add. If it has this member, the stored origins are
// removed first.
#define CLEARS ""

struct origin_notes {
    struct rt_machine *machine;
    struct broker_tables *tables;
    json_t *waiting;  // namespace: key: change; NULL: no request has come yet
    json_t *changes;  // key: change, of the edit under way
    struct broker_table_edit edit;
    struct rt_arena arena;
    struct rt_timer next;
    struct rt_log_limit log_limit;
    struct rt_task *stopped;
};

struct request {
    struct rt_task task;
    struct origin_notes *notes;
    json_t *change;
    struct rt_buf space, key;
};

// EDITING, on the first loop

static json_t *object_ensure(json_t *parent, struct rt_bytes name) {
    if (!json_object_getn(parent, (const char *)name.data, name.size))
        json_object_setn_new_nocheck(parent, (const char *)name.data, name.size, json_object());
    return json_object_getn(parent, (const char *)name.data, name.size);
}

static void change_queue(struct origin_notes *self, struct rt_bytes space, struct rt_bytes key,
                         json_t *change) {
    json_t *queued = object_ensure(object_ensure(self->waiting, space), key), *member;
    const char *text;
    if (json_object_get(change, CLEARS)) json_object_clear(queued);
    json_object_foreach(change, text, member)
        broker_origin_add(queued, rt_bytes_of(text), json_is_true(member));
}

static rt_err change_merge(struct broker_table_edit *edit, size_t item, json_t **value,
                           struct rt_why *why) {
    const struct origin_notes *self = rt_container_of(edit, struct origin_notes, edit);
    json_t *added = json_copy(json_object_get(self->changes, (char *)edit->items[item].key.data));
    (void)why;
    if (json_object_del(added, CLEARS) == 0) {
        json_decref(*value);
        *value = NULL;
    }
    if (json_object_size(added)) broker_origins_unite(value, added);
    json_decref(added);
    return RT_OK;
}

// Queues the changes of a failed edit again. A dead-letter route is recorded only when its topic is
// loaded, so a transient failure must not drop it. A removal is not retried, since newer dead
// letters may have arrived.
static void changes_requeue(struct origin_notes *self) {
    const char *key;
    json_t *change;
    json_object_foreach(self->changes, key, change) {
        json_object_del(change, CLEARS);
        change_queue(self, self->edit.space, rt_bytes_of(key), change);
    }
}

static void on_origins_stored(struct broker_table_edit *edit, rt_err err) {
    struct origin_notes *self = rt_container_of(edit, struct origin_notes, edit);
    const char *why = err && err != RT_ENOTFOUND ? rt_err_text(err) : NULL;
    for (size_t i = 0; !why && i < edit->count; i++) why = edit->items[i].why;
    if (why && !self->stopped && rt_log_allows(&self->log_limit, "broker"))
        rt_log_warn("broker",
                    "the origins of dead letters were not stored namespace=%.*s why=\"%s\"",
                    (int)edit->space.size, (const char *)edit->space.data, why);
    if (!self->stopped && (err == RT_ETIMEDOUT || err == RT_EAGAIN)) changes_requeue(self);
    json_decref(self->changes);
    self->changes = NULL;
    rt_arena_fini(&self->arena);
    if (self->stopped) return rt_defer(self->next.loop, self->stopped);
    rt_timer_backoff(&self->next, RT_RETRY_NORMAL, err || why ? 1 : 0);
}

static void edit_begin(struct rt_timer *timer) {
    struct origin_notes *self = rt_container_of(timer, struct origin_notes, next);
    void *first = json_object_iter(self->waiting);
    if (!first) return;
    const char *space = rt_arena_text(&self->arena, rt_bytes_of(json_object_iter_key(first)));
    self->changes = json_incref(json_object_iter_value(first));
    json_object_del(self->waiting, space);
    self->edit = (struct broker_table_edit){
        .kind = BROKER_TABLE_ORIGINS,
        .space = rt_bytes_of(space),
        .items = rt_arena_zero(&self->arena, json_object_size(self->changes),
                               sizeof(struct broker_table_item)),
        .arena = &self->arena,
        .merge = change_merge,
        .done = on_origins_stored};
    for (void *at = json_object_iter(self->changes); at;
         at = json_object_iter_next(self->changes, at))
        self->edit.items[self->edit.count++].key = rt_bytes_of(json_object_iter_key(at));
    broker_table_edit_start(&self->edit, self->tables);
}

static void on_origin_change_posted(struct rt_task *task) {
    struct request *request = rt_container_of(task, struct request, task);
    struct origin_notes *self = request->notes;
    if (!self->stopped) {
        if (!self->waiting) {
            self->waiting = json_object();
            rt_timer_init(&self->next, rt_loop_current(), edit_begin, "auth.origins");
        }
        change_queue(self, rt_buf_bytes(&request->space), rt_buf_bytes(&request->key),
                     request->change);
        if (!self->changes && !rt_timer_is_armed(&self->next)) rt_timer_after(&self->next, 0);
    }
    json_decref(request->change);
    rt_buf_fini(&request->space);
    rt_buf_fini(&request->key);
    rt_free(request);
}

// REQUESTS, on any loop

// Takes over `change`.
static void origin_change_post(const struct broker_auth *auth, const struct broker_name *topic,
                               json_t *change) {
    struct request *request = RT_NEW(struct request);
    request->notes = broker_auth_origin_notes(auth);
    request->change = change;
    rt_buf_append(&request->space, broker_name_namespace(topic));
    rt_buf_append(&request->key, broker_origins_key(topic));
    rt_task_init(&request->task, on_origin_change_posted, "auth.origin");
    rt_post(rt_machine_loop(request->notes->machine, 0), &request->task);
}

// Returns the full name of the partitioned topic, if `topic` is a partition.
static struct rt_bytes base_topic_of(const struct broker_name *topic) {
    const size_t suffix = topic->local.size - broker_name_base_local(topic).size;
    return RT_BYTES(topic->full.data, topic->full.size - suffix);
}

static void origin_add_if_new(json_t *change, const struct broker_name *target,
                              const struct broker_origins *known,
                              const struct broker_origin *origin) {
    const bool is_named =
        origin->topic.full.size && rt_bytes_equal(origin->space, broker_name_namespace(target)) &&
        broker_rules_is_same_or_derived_topic(broker_name_base_local(target),
                                              broker_name_base_local(&origin->topic));
    if (!is_named && !broker_origins_cover(known, origin))
        broker_origin_add(change, origin->text, origin->is_in_letters);
}

// Posts `change`, and takes ownership of it. Returns true if it had nothing to add.
static bool change_post_unless_empty(const struct broker_auth *auth,
                                     const struct broker_name *target, json_t *change) {
    const bool is_stored = !json_object_size(change);
    if (is_stored)
        json_decref(change);
    else
        origin_change_post(auth, target, change);
    return is_stored;
}

// Returns the origins to add to `target` before it gets dead letters of `source`, or NULL if the
// table cannot be read. They include the source's own origins, which thus outlast its deletion.
static json_t *missing_origins_list(const struct broker_auth *auth,
                                    const struct broker_name *source,
                                    const struct broker_name *target, bool is_in_letters,
                                    const struct broker_origins **known) {
    const struct broker_origins *earlier = NULL;
    const struct broker_origin own = {base_topic_of(source), broker_name_namespace(source), *source,
                                      is_in_letters};
    if (broker_origins_find(broker_auth_tables(auth), target, known) ||
        broker_origins_find(broker_auth_tables(auth), source, &earlier))
        return NULL;
    json_t *change = json_object();
    origin_add_if_new(change, target, *known, &own);
    for (size_t i = 0; earlier && i < earlier->count; i++)
        origin_add_if_new(change, target, *known, &earlier->items[i]);
    return change;
}

bool broker_origin_record(const struct broker_auth *auth, struct rt_bytes source,
                          struct rt_bytes target, bool is_in_letters) {
    const struct broker_origins *known = NULL;
    struct broker_name from, to;
    if (!source.size || !target.size || broker_name_parse(source, &from) ||
        broker_name_parse(target, &to))
        return true;
    json_t *change = missing_origins_list(auth, &from, &to, is_in_letters, &known);
    return change && change_post_unless_empty(auth, &to, change);
}

bool broker_unknown_origin_record(const struct broker_auth *auth, const struct broker_name *target,
                                  bool is_in_letters) {
    const struct broker_origins *known = NULL;
    const struct broker_origin all = {
        .text = target->tenant, .space = target->tenant, .is_in_letters = is_in_letters};
    if (broker_origins_find(broker_auth_tables(auth), target, &known)) return false;
    if (broker_origins_cover(known, &all)) return true;
    json_t *change = json_object();
    origin_add_if_new(change, target, known, &all);
    return change_post_unless_empty(auth, target, change);
}

bool broker_claimed_origin_record(const struct broker_auth *auth, struct rt_bytes source,
                                  const struct broker_name *target) {
    const struct broker_origins *known = NULL;
    struct broker_name from;
    // No broker moves dead letters to another tenant.
    if (broker_name_parse(source, &from) || !rt_bytes_equal(from.tenant, target->tenant))
        return true;
    json_t *change = missing_origins_list(auth, &from, target, false, &known);
    if (!change) return false;
    const size_t added = json_object_size(change);
    if (!added ||
        (source.size <= CLAIM_BYTES_MAX && added + (known ? known->count : 0) <= CLAIMS_MAX))
        return change_post_unless_empty(auth, target, change);
    json_decref(change);
    return broker_unknown_origin_record(auth, target, false);
}

void broker_origins_forget(const struct broker_auth *auth, const struct broker_name *topic) {
    const struct broker_origins *known = NULL;
    const bool shares_key =
        broker_origins_key(topic).size + RT_UTF8_SIZE_MAX > BROKER_TABLE_KEY_BYTES_MAX;
    if (topic->is_persistent && topic->partition < 0 && !shares_key &&
        !broker_origins_find(broker_auth_tables(auth), topic, &known) && known)
        origin_change_post(auth, topic, json_pack("{sb}", CLEARS, true));
}

// LIFE

struct origin_notes *origin_notes_new(struct rt_machine *machine, struct broker_tables *tables) {
    struct origin_notes *self = RT_NEW(struct origin_notes);
    self->machine = machine;
    self->log_limit.burst = 2;
    self->tables = tables;
    return self;
}

void origin_notes_stop(struct origin_notes *notes, struct rt_task *stopped) {
    notes->stopped = stopped;
    if (notes->waiting) rt_timer_cancel(&notes->next);
    json_decref(notes->waiting);
    notes->waiting = NULL;
    if (notes->changes) return broker_table_edit_cancel(&notes->edit);
    rt_defer(rt_loop_current(), stopped);
}
