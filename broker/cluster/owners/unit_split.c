// Splitting a bundle with an ownership table. The row Splitting names the broker that does it:
//
//   1. It takes the parts: rows Owned.
//   2. It writes the new boundaries to the local policies of the namespace.
//   3. It ends with the row Deleted of the whole bundle.
//
// The topics stay open. Each step can be repeated: if the broker dies, the leader gives the row
// Splitting to another one, which begins again. The rows at the end follow from boundaries that
// were read or written. An error says nothing about them, so the record is then read once more.
#include <assert.h>
#include <string.h>

#include "broker/cluster/owners/owners_internal.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

// TIMEOUT_MS: the wait for a row to take effect. ANSWER_MS: how long the request waits for the
// split after that.
enum { TIMEOUT_MS = 10000, ANSWER_MS = 30000 };

struct unit_split {
    struct broker_owners *owners;
    struct rt_list link;
    struct broker_split *asked;  // waits for the end; NULL: this broker only carries out the row
    struct rt_bytes space;
    struct broker_range range;
    json_t *parts;    // of the row; NULL: it does not count yet
    json_t *bundles;  // of the namespace, as they are being written
    struct broker_bundle_ranges_wait wait;
    struct meta_record_op op;
    struct rt_arena arena;
    struct rt_timer timer;     // until a step is repeated
    struct rt_timer timeout;   // until `asked` is answered
    rt_err refusal;            // of the write
    bool has_parts;            // each part has a row
    bool is_busy;              // `op` is under way
    bool is_over;              // removed from the list, and freed when `op` ends
    char name[];
};

// BEGINNING AND ENDING

static void split_free(struct unit_split *split) {
    json_decref(split->parts);
    json_decref(split->bundles);
    rt_arena_fini(&split->arena);
    rt_free(split);
}

static void split_callback_run(struct rt_task *task) {
    struct broker_split *asked = rt_container_of(task, struct broker_split, task);
    asked->done(asked, asked->err);
}

static void split_answer(struct broker_owners *owners, struct broker_split *asked, rt_err err) {
    asked->err = err;
    rt_task_init(&asked->task, split_callback_run, "broker.split");
    rt_defer(owners->loop, &asked->task);
}

static void caller_notify(struct unit_split *split, rt_err err) {
    if (split->asked) split_answer(split->owners, split->asked, err);
    split->asked = NULL;
    rt_timer_cancel(&split->timeout);
}

static void split_end(struct unit_split *split, rt_err err) {
    struct broker_owners *owners = split->owners;
    caller_notify(split, err);
    rt_list_remove(&split->link);
    rt_list_remove(&split->wait.link);
    rt_timer_cancel(&split->timer);
    if (!split->is_busy) return split_free(split);
    split->is_over = true;
    owners->closing++;
    meta_record_cancel(&split->op);
}

// Returns true if the split has ended while its operation was under way.
static bool free_if_ended(struct unit_split *split) {
    struct broker_owners *owners = split->owners;
    split->is_busy = false;
    if (!split->is_over) return false;
    split_free(split);
    owners_child_closed(owners);
    return true;
}

static struct unit_split *split_find(const struct broker_owners *owners, const char *name) {
    rt_list_each (node, &owners->splits) {
        struct unit_split *split = rt_container_of(node, struct unit_split, link);
        if (strcmp(split->name, name) == 0) return split;
    }
    return NULL;
}

// ROWS

static void unit_put(struct broker_owners *owners, const char *name, struct broker_unit unit) {
    broker_units_put(owners->table.units, name, &unit);
}

static const char *child_name(struct unit_split *split, const char *range) {
    return rt_arena_print(&split->arena, "%.*s/%s", (int)split->space.size,
                          (const char *)split->space.data, range);
}

// Ends the split with rows that match the namespace's `bundles`, which is NULL if it was deleted.
static void split_conclude(struct unit_split *split, const json_t *bundles) {
    struct broker_owners *owners = split->owners;
    const char *range, *id = owners->registration.id;
    const json_t *to;
    bool is_whole = bundles && broker_bundles_have(bundles, &split->range), has_all = true;
    json_object_foreach(split->parts, range, to) {
        struct broker_range part = {0, 0};
        if (broker_range_parse(range, &part) && bundles && broker_bundles_have(bundles, &part))
            continue;
        has_all = false;
        broker_units_remove(owners->table.units, child_name(split, range));
    }
    if (is_whole)
        unit_put(owners, split->name,
                 (struct broker_unit){.state = BROKER_UNIT_OWNED, .to = id, .is_forced = true});
    else
        unit_put(owners, split->name,
                 (struct broker_unit){.state = BROKER_UNIT_DELETED, .from = id});
    rt_log_info("broker", "a bundle %s name=%s", is_whole ? "could not be split" : "was split",
                split->name);
    split_end(split, has_all ? RT_OK : split->refusal ? split->refusal : RT_ENOTFOUND);
}

// THE BOUNDARIES

static void ranges_get(struct unit_split *split);

static void try_later(struct unit_split *split) {
    rt_timer_retry(&split->timer, RT_RETRY_NORMAL);
}

static void on_bundle_ranges_written(struct meta_record_op *op, rt_err err) {
    struct unit_split *split = rt_container_of(op, struct unit_split, op);
    if (free_if_ended(split)) return;
    if (!err) return split_conclude(split, split->bundles);
    if (err != RT_EAGAIN && err != RT_ENOTFOUND) split->refusal = err;
    ranges_get(split);
}

// Returns false if the bundle cannot be split as the row says.
static bool bundles_split(const struct unit_split *split) {
    const char *range;
    const json_t *to;
    json_object_foreach(split->parts, range, to) {
        struct broker_range part = {0, 0};
        if (!broker_range_parse(range, &part) || part.low < split->range.low ||
            part.low >= split->range.high)
            return false;
        if (part.low > split->range.low && !broker_bundles_split(split->bundles, part.low))
            return false;
    }
    return true;
}

static void ranges_write(struct unit_split *split, json_t *record) {
    struct rt_buf text = {0};
    json_object_set(record, "bundles", split->bundles);
    rt_json_print(record, &text);
    split->is_busy = true;
    const char *path = rt_arena_print(&split->arena, "/admin/local-policies/%.*s",
                                      (int)split->space.size, (const char *)split->space.data);
    meta_record_write(split->owners->options.access->records, &split->op, rt_bytes_of(path),
                      rt_buf_bytes(&text), split->op.version, on_bundle_ranges_written);
    rt_buf_fini(&text);
}

static void on_local_policies_read(struct meta_record_op *op, rt_err err) {
    struct unit_split *split = rt_container_of(op, struct unit_split, op);
    struct broker_bundle_ranges *bounds = &split->owners->bounds;
    json_t *record = NULL;
    if (free_if_ended(split)) return;
    if (err == RT_ENOTFOUND) return split_conclude(split, NULL);
    if (err || rt_json_parse(op->data, &record, NULL)) return try_later(split);
    const struct broker_bundle_ranges_space *space =
        broker_bundle_ranges_get_cached(bounds, split->space);
    const json_t *own = json_object_get(record, "bundles");
    if (!json_is_object(own)) own = space ? space->bundles : NULL;
    json_decref(split->bundles);
    split->bundles = own ? broker_bundles_normalize(own, bounds->standard) : NULL;
    if (!split->bundles) {
        try_later(split);
    } else if (split->refusal || !broker_bundles_have(split->bundles, &split->range)) {
        split_conclude(split, split->bundles);
    } else if (bundles_split(split)) {
        ranges_write(split, record);
    } else {
        split->refusal = RT_EINVAL;
        ranges_get(split);
    }
    json_decref(record);
}

// The local policies exist now, unless the namespace was deleted. They are read after a sync, since
// a server of the metadata service may be behind.
static void on_bundle_ranges_read(struct broker_bundle_ranges_wait *wait,
                                  const struct broker_bundle_ranges_space *space, rt_err err) {
    struct unit_split *split = rt_container_of(wait, struct unit_split, wait);
    (void)space;
    if (err && err != RT_ENOTFOUND) return try_later(split);
    rt_arena_clear(&split->arena);
    split->is_busy = true;
    const char *path = rt_arena_print(&split->arena, "/admin/local-policies/%.*s",
                                      (int)split->space.size, (const char *)split->space.data);
    meta_record_follow(split->owners->options.access->records, &split->op, rt_bytes_of(path),
                       &split->arena, NULL, on_local_policies_read);
}

static void ranges_get(struct unit_split *split) {
    assert(!split->is_busy);
    rt_timer_cancel(&split->timer);
    rt_list_remove(&split->wait.link);
    broker_bundle_ranges_get(&split->owners->bounds, split->space, &split->wait);
}

// THE PARTS: the new bundles get owners before clients can ask for them.

static void child_rows_check(struct unit_split *split, bool writes) {
    struct broker_owners *owners = split->owners;
    const char *range;
    const json_t *to;
    bool has_all = true;
    if (!split->parts || split->has_parts) return;
    json_object_foreach(split->parts, range, to) {
        const char *name = child_name(split, range);
        if (broker_units_find(owners->table.units, name)) continue;
        has_all = false;
        if (writes)
            unit_put(
                owners, name,
                (struct broker_unit){.state = BROKER_UNIT_OWNED, .to = owners->registration.id});
    }
    split->has_parts = has_all;
    if (has_all) return ranges_get(split);
    if (writes) rt_timer_after(&split->timer, TIMEOUT_MS * RT_NS_PER_MS);
}

static void split_retry_fire(struct rt_timer *timer) {
    struct unit_split *split = rt_container_of(timer, struct unit_split, timer);
    if (split->has_parts) return ranges_get(split);
    child_rows_check(split, true);
}

// Times out the request. The split itself goes on, unless its row was lost.
static void timeout_fire(struct rt_timer *timer) {
    struct unit_split *split = rt_container_of(timer, struct unit_split, timeout);
    if (split->parts)
        caller_notify(split, RT_ETIMEDOUT);
    else
        split_end(split, RT_EBUSY);
}

static struct unit_split *split_new(struct broker_owners *owners, const char *name) {
    struct unit_split *split = rt_alloc_zero(1, sizeof(*split) + strlen(name) + 1);
    memcpy(split->name, name, strlen(name));
    split->owners = owners;
    split->wait.done = on_bundle_ranges_read;
    rt_list_init(&split->wait.link);
    rt_timer_init(&split->timer, owners->loop, split_retry_fire, "broker.split");
    rt_timer_init(&split->timeout, owners->loop, timeout_fire, "broker.split_timeout");
    (void)unit_name_read(split->name, &split->space, &split->range);  // checked by the caller
    rt_list_push_back(&owners->splits, &split->link);
    return split;
}

void unit_split_changed(struct broker_owners *owners, const char *name,
                        const struct broker_unit *unit) {
    const char *id = owners->registration.id;
    bool is_ours = unit && unit->state == BROKER_UNIT_SPLITTING && unit->from &&
                   strcmp(unit->from, id) == 0 && owners_take_bundles(owners);
    struct unit_split *split = split_find(owners, name);
    struct rt_bytes space;
    struct broker_range range;
    rt_list_each (node, &owners->splits)
        child_rows_check(rt_container_of(node, struct unit_split, link), false);
    if (split && !is_ours) split_end(split, RT_EBUSY);  // another row came first
    if (!is_ours || !unit_name_read(name, &space, &range)) return;
    if (!split) split = split_new(owners, name);
    if (split->parts) return;
    split->parts = unit->parts ? json_incref((json_t *)unit->parts) : json_object();
    if (split->asked) rt_timer_after(&split->timeout, ANSWER_MS * RT_NS_PER_MS);
    child_rows_check(split, true);
}

void unit_splits_stop(struct broker_owners *owners) {
    while (!rt_list_is_empty(&owners->splits))
        split_end(rt_container_of(owners->splits.next, struct unit_split, link), RT_ECANCELED);
}

bool unit_is_being_split(const struct broker_owners *owners, const struct owned *owned) {
    const struct broker_unit_row *row = owners->table.units->rows;
    char range[BROKER_RANGE_TEXT_SIZE];
    broker_range_print(&owned->eviction.range, range);
    for (; row; row = row->hh.next) {
        struct rt_bytes space;
        struct broker_range whole;
        if (row->unit.state != BROKER_UNIT_SPLITTING || !unit_name_read(row->name, &space, &whole))
            continue;
        if (strcmp(row->name, owned->name) == 0) return true;
        if (rt_bytes_equal(space, owned->eviction.space) && json_object_get(row->unit.parts, range))
            return true;
    }
    return false;
}

// REQUESTS

bool broker_owners_split(struct broker_owners *owners, struct rt_bytes space,
                         const struct broker_range *range, struct broker_split *asked) {
    const struct owned *owned = owned_find(owners, space, range);
    char text[BROKER_RANGE_TEXT_SIZE];
    if (!owned) return false;
    if (owned->state != OWNED_HELD || split_find(owners, owned->name)) {
        split_answer(owners, asked, RT_EBUSY);
        return true;
    }
    json_t *parts = json_object();
    for (size_t i = 0; i <= asked->count; i++) {
        const struct broker_range part = {i ? asked->boundaries[i - 1] : range->low,
                                          i < asked->count ? asked->boundaries[i] : range->high};
        broker_range_print(&part, text);
        json_object_set_new(parts, text, json_null());
    }
    struct unit_split *split = split_new(owners, owned->name);
    split->asked = asked;
    rt_timer_after(&split->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    unit_put(owners, owned->name,
             (struct broker_unit){
                 .state = BROKER_UNIT_SPLITTING, .from = owners->registration.id, .parts = parts});
    json_decref(parts);
    return true;
}
