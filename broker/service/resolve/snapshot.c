#include "broker/service/resolve/snapshot.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/names/staging_topics.h"
#include "broker/topic/topic.h"
#include "runtime/sort.h"

struct broker_topic_snapshot *broker_topic_snapshot_new(void) {
    struct broker_topic_snapshot *snapshot = RT_NEW(struct broker_topic_snapshot);
    snapshot->refs = 1;
    return snapshot;
}

struct broker_topic_snapshot *broker_topic_snapshot_ref(struct broker_topic_snapshot *snapshot) {
    snapshot->refs++;
    return snapshot;
}

void broker_topic_snapshot_unref(struct broker_topic_snapshot *snapshot) {
    assert(!snapshot || snapshot->refs);
    if (!snapshot || --snapshot->refs) return;
    rt_arena_fini(&snapshot->arena);
    rt_free(snapshot);
}

struct broker_topic_snapshot *snapshot_of_namespace(struct rt_bytes space) {
    struct broker_topic_snapshot *snapshot = broker_topic_snapshot_new();
    snapshot->space = RT_BYTES(rt_arena_text(&snapshot->arena, space), space.size);
    return snapshot;
}

bool broker_namespace_is_valid(struct rt_bytes space) {
    return space.size && broker_label_is_valid(space);
}

void snapshot_nodes_read(struct broker_topic_snapshot *snapshot, struct broker_service *service,
                         struct meta_record_op *op, struct meta_client_watch *change,
                         meta_record_done_fn *done) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "/managed-ledgers/");
    rt_buf_append(&path, snapshot->space);
    rt_buf_print(&path, "/persistent");
    meta_record_list(broker_service_records(service), op, rt_buf_bytes(&path), &snapshot->arena,
                     change, done);
    rt_buf_fini(&path);
}

// NAMES

// Returns whether the topic is hidden from patterns: a system topic or one of half messages. Parses
// only names that may be such.
static bool is_hidden_from_patterns(struct rt_bytes full) {
    struct broker_name name;
    bool may_be = memmem(full.data, full.size, "__", 2) ||
                  rt_bytes_starts_with(full, RT_BYTES_LITERAL("persistent://pulsar/system/"));
    return may_be && !broker_name_parse(full, &name) &&
           (broker_name_is_system(&name) || broker_half_role_of(&name, NULL) != BROKER_HALF_NONE);
}

static void names_sort(struct broker_topic_names *names) {
    if (names->count) qsort(names->items, names->count, sizeof(*names->items), rt_order_bytes);
}

void snapshot_set_persistent(struct broker_topic_snapshot *snapshot, const struct rt_bytes *nodes,
                             size_t count) {
    struct broker_topic_names *names = &snapshot->names;
    struct rt_buf local = {0}, full = {0};
    *names = (struct broker_topic_names){
        rt_arena_zero(&snapshot->arena, count, sizeof(*names->items)), 0};
    for (size_t i = 0; i < count; i++) {
        rt_buf_clear(&local);
        if (broker_name_decode(nodes[i], &local)) continue;
        rt_buf_clear(&full);
        rt_buf_append(&full, RT_BYTES_LITERAL("persistent://"));
        rt_buf_append(&full, snapshot->space);
        rt_buf_append(&full, RT_BYTES_LITERAL("/"));
        rt_buf_append(&full, rt_buf_bytes(&local));
        if (is_hidden_from_patterns(rt_buf_bytes(&full))) continue;
        names->items[names->count++] = rt_arena_copy(&snapshot->arena, rt_buf_bytes(&full));
    }
    rt_buf_fini(&local);
    rt_buf_fini(&full);
    names_sort(names);
}

static bool is_in_namespace(const struct broker_name *name, struct rt_bytes space) {
    size_t tenant = name->tenant.size;
    return space.size == tenant + 1 + name->space.size &&
           rt_bytes_starts_with(space, name->tenant) && space.data[tenant] == '/' &&
           rt_bytes_equal(rt_bytes_skip(space, tenant + 1), name->space);
}

void snapshot_add_non_persistent(struct broker_topic_snapshot *snapshot,
                                 const struct broker_topics *topics) {
    const struct broker_topic_names before = snapshot->names;
    size_t most = before.count + HASH_COUNT(topics->items);
    struct broker_topic_names all = {rt_arena_zero(&snapshot->arena, most, sizeof(*all.items)),
                                     before.count};
    if (before.count) memcpy(all.items, before.items, before.count * sizeof(*before.items));
    for (const struct broker_topic *topic = topics->items; topic; topic = topic->hh.next) {
        bool is_there = topic->state == BROKER_TOPIC_READY && !topic->name.is_persistent;
        if (is_there && is_in_namespace(&topic->name, snapshot->space))
            all.items[all.count++] = rt_arena_copy(&snapshot->arena, topic->name.full);
    }
    names_sort(&all);
    snapshot->names = all;
}
