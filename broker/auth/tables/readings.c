// Reads each type of node for follow.c. Listing children only adds nodes. A node is removed when
// its own read finds no record.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/auth/hashes.h"
#include "broker/auth/tables/follow_internal.h"
#include "broker/names/topic.h"
#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/json/json.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum {
    // Buckets of a deleted namespace are removed only after they have been seen for this long,
    // because a copy of a shared configuration store may briefly lack a new namespace.
    SWEEP_AFTER_S = 600
};

static const unsigned levels[] = {
    [NODE_ROOT] = 0, [NODE_FORMERS] = 0, [NODE_FOLDER] = 1, [NODE_FORMER] = 1, [NODE_BUCKET] = 2};

// NODES

struct node *follower_find(const struct tables_follower *self, struct rt_bytes path) {
    struct node *node = NULL;
    HASH_FIND(hh, self->nodes, path.data, path.size, node);
    return node;
}

void follower_schedule_round(struct tables_follower *self) {
    if (!self->is_running && !self->stopped) rt_timer_after(&self->next_round, 0);
}

static unsigned level_of(enum node_type type, struct rt_bytes path) {
    enum broker_table_kind kind;
    unsigned number;
    const bool has_ends = type == NODE_BUCKET &&
                          bucket_name_parse(proto_zk_path_name(path), "", &kind, &number) &&
                          kind == BROKER_TABLE_ENDS;
    return has_ends ? LEVEL_OF_ENDS : levels[type];
}

void follower_mark_due(struct tables_follower *self, struct node *node) {
    if (!node) return;
    if (!rt_list_is_linked(&node->due)) rt_list_push_back(&self->due[node->level], &node->due);
    follower_schedule_round(self);
}

struct node *follower_add(struct tables_follower *self, enum node_type type, struct rt_bytes path,
                          bool rereads) {
    struct node *node = follower_find(self, path);
    if (node && !rereads) return node;
    if (!node) {
        node = rt_alloc_zero(1, sizeof(*node) + path.size + 1);
        node->type = type;
        node->level = level_of(type, path);
        rt_list_init(&node->due);
        memcpy(node->path, path.data, path.size);
        HASH_ADD_KEYPTR(hh, self->nodes, node->path, path.size, node);
    }
    follower_mark_due(self, node);
    return node;
}

void follower_forget(struct tables_follower *self, struct node *node) {
    HASH_DEL(self->nodes, node);
    self->behind_count -= node->is_behind;
    rt_list_remove(&node->due);
    rt_buf_fini(&node->space);
    rt_free(node);
}

static struct rt_bytes name_of(const struct node *node) {
    return proto_zk_path_name(rt_bytes_of(node->path));
}

// READINGS

static void reading_end(struct reading *reading, bool ends_node) {
    struct tables_follower *self = reading->follower;
    if (ends_node) follower_forget(self, reading->node);
    rt_arena_fini(&reading->arena);
    json_decref(reading->formers);
    *reading = (struct reading){0};
    self->reading_count--;
    self->reading_ended(self);
}

// Returns whether the reading has ended because of the stop.
static bool reading_end_if_stopped(struct reading *reading) {
    if (!reading->follower->stopped) return false;
    reading_end(reading, false);
    return true;
}

// Returns whether the error makes the record count as unreadable. After other errors the last known
// state stays in use.
static bool is_unreadable(rt_err err) {
    return err == RT_ECORRUPT || err == RT_EACCESS || err == RT_ETOOBIG;
}

// Logs a new failure. Returns whether `err` leaves the record's content unknown.
static bool read_failure_record(struct reading *reading, rt_err err) {
    struct tables_follower *self = reading->follower;
    bool has_failed = err && err != RT_ENOTFOUND;
    if (has_failed && !reading->node->has_failed)
        rt_log_error("tables", "users or rules cannot be read; trying again path=%s err=%s",
                     reading->node->path, rt_err_name(err));
    reading->node->has_failed = has_failed;
    self->behind_count -= reading->node->is_behind;
    reading->node->is_behind =
        has_failed && !is_unreadable(err) &&
        (reading->node == self->root || reading->node->level == LEVEL_OF_ENDS);
    self->behind_count += reading->node->is_behind;
    if (has_failed && !rt_timer_is_armed(&self->retry)) rt_timer_retry(&self->retry, RT_RETRY_LONG);
    return has_failed;
}

static void record_read(struct reading *reading, meta_record_done_fn *done) {
    meta_record_read(reading->follower->records, &reading->op, rt_bytes_of(reading->node->path),
                     &reading->arena, &reading->follower->watch, done);
}

static void record_follow(struct reading *reading, const char *path, meta_record_done_fn *done) {
    meta_record_follow(reading->follower->records, &reading->op, rt_bytes_of(path), &reading->arena,
                       &reading->follower->watch, done);
}

static void record_list(struct reading *reading, meta_record_done_fn *done) {
    meta_record_list(reading->follower->records, &reading->op, rt_bytes_of(reading->node->path),
                     &reading->arena, &reading->follower->watch, done);
}

static struct rt_bytes child_path(struct reading *reading, struct rt_bytes name) {
    return rt_bytes_of(rt_arena_print(&reading->arena, "%s/%.*s", reading->node->path,
                                      (int)name.size, (const char *)name.data));
}

// BUCKETS

static void bucket_parse_run(struct rt_work *work) {
    struct reading *reading = rt_container_of(work, struct reading, work);
    reading->bucket = bucket_parse(reading->kind, reading->number,
                                   reading->follower->tables->forms[reading->kind],
                                   reading->op.data, reading->formers);
}

static void damage_log(const struct reading *reading) {
    bool is_damaged = reading->bucket->is_damaged;
    for (size_t i = 0; i < reading->bucket->count; i++)
        is_damaged |= reading->bucket->entries[i].is_damaged;
    if (is_damaged && !reading->node->has_failed)
        rt_log_error("tables",
                     "a record of users or rules is damaged; requests that depend on it fail "
                     "path=%s",
                     reading->node->path);
}

static void bucket_reading_end(struct reading *reading, struct bucket *bucket) {
    if (bucket) bucket->version = reading->op.version;
    if (bucket) bucket->made_zxid = reading->op.made_zxid;
    reading_end(reading, reading->op.version < 0 && !reading->formers);
}

static void bucket_put_into_draft(struct reading *reading) {
    tables_put_bucket(reading->follower->tables, reading->kind,
                      rt_buf_bytes(&reading->folder->space), reading->folder->id, reading->number,
                      reading->bucket);
    bucket_reading_end(reading, reading->bucket);
}

static void on_bucket_parsed(struct rt_work *work) {
    struct reading *reading = rt_container_of(work, struct reading, work);
    damage_log(reading);
    bucket_put_into_draft(reading);
}

static void on_bucket_read(struct meta_record_op *op, rt_err err) {
    struct reading *reading = rt_container_of(op, struct reading, op);
    struct tables_follower *self = reading->follower;
    if (reading_end_if_stopped(reading)) return;
    const struct broker_table *table = tables_lookup(tables_latest(self->tables), reading->kind,
                                                     rt_buf_bytes(&reading->folder->space));
    struct bucket *known = table ? table->buckets[reading->number] : NULL;
    if (reading->kind == BROKER_TABLE_USERS && json_object_size(self->formers[reading->number]))
        reading->formers = json_deep_copy(self->formers[reading->number]);
    if (read_failure_record(reading, err)) {
        if (known && !is_unreadable(err)) return reading_end(reading, false);
        op->data = RT_BYTES("", 0);
        op->version = 0;
    } else if (err) {
        op->data = RT_BYTES_LITERAL("{}");
        op->version = -1;
        if (!reading->formers)
            return known ? bucket_put_into_draft(reading) : bucket_reading_end(reading, NULL);
    }
    if (known && known->digest == bucket_digest(op->data, reading->formers))
        return bucket_reading_end(reading, known);
    rt_work_submit(&reading->work, self->loop, bucket_parse_run, on_bucket_parsed, "tables.parse");
}

// Adds the listed buckets. A known one is reread if the table was reset, or if it had no record to
// watch.
static void buckets_add(struct reading *reading) {
    struct node *folder = reading->node;
    for (size_t i = 0; i < reading->op.name_count; i++) {
        struct rt_bytes name = reading->op.names[i];
        enum broker_table_kind kind;
        unsigned number;
        if (!bucket_name_parse(name, folder->id, &kind, &number)) continue;
        const struct broker_table *table = tables_lookup(tables_latest(reading->follower->tables),
                                                         kind, rt_buf_bytes(&folder->space));
        const struct bucket *known = table ? table->buckets[number] : NULL;
        follower_add(reading->follower, NODE_BUCKET, child_path(reading, name),
                     !known || known->version < 0);
    }
}

// THE USERS OF 0.3

static void legacy_user_set(struct tables_follower *self, struct rt_bytes name, json_t *user) {
    unsigned number = bucket_number(BROKER_TABLE_USERS, name);
    struct rt_buf path = {0};
    if (!self->formers[number]) self->formers[number] = json_object();
    if (user)
        json_object_setn_new(self->formers[number], (const char *)name.data, name.size, user);
    else
        json_object_deln(self->formers[number], (const char *)name.data, name.size);
    bucket_path(BROKER_TABLE_USERS, RT_BYTES("", 0), "", number, &path);
    follower_add(self, NODE_BUCKET, rt_buf_bytes(&path), true);
    rt_buf_fini(&path);
}

// Parses a legacy user record (Geminga 0.3). Returns JSON null, meaning a damaged entry, if the
// record is invalid, and NULL if it has no user.
static json_t *legacy_user_parse(struct rt_bytes data) {
    struct rt_why why = {{0}};
    json_t *record = NULL;
    if (rt_json_parse(data, &record, &why)) return json_null();
    json_t *password = broker_password_of_verifiers(record);
    bool is_empty = !record || (json_is_object(record) && !json_object_size(record));
    json_decref(record);
    if (password) return json_pack("{so}", "password", password);
    return is_empty ? NULL : json_null();
}

static void on_legacy_user(struct meta_record_op *op, rt_err err) {
    struct reading *reading = rt_container_of(op, struct reading, op);
    struct rt_buf name = {0};
    if (reading_end_if_stopped(reading)) return;
    json_t *user = read_failure_record(reading, err) ? json_null()
                   : err                             ? NULL
                                                     : legacy_user_parse(op->data);
    if (!broker_name_decode(name_of(reading->node), &name) && !memchr(name.data, 0, name.size))
        legacy_user_set(reading->follower, rt_buf_bytes(&name), user);
    else
        json_decref(user);
    rt_buf_fini(&name);
    reading_end(reading, err == RT_ENOTFOUND);
}

bool tables_has_legacy_user(const struct broker_tables *tables, struct rt_bytes name) {
    const json_t *users = tables->follower->formers[bucket_number(BROKER_TABLE_USERS, name)];
    return json_object_getn(users, (const char *)name.data, name.size) != NULL;
}

// REMOVING THE BUCKETS OF DELETED NAMESPACES. The next sweep retries after a failure.

// Returns whether the record's name lacks the namespace's current id. A record of an unknown kind
// with that id is not stale: a later release wrote it.
static bool is_bucket_stale(const struct node *folder, struct rt_bytes name) {
    struct rt_bytes id = rt_bytes_of(folder->id);
    return !id.size || name.size <= id.size || name.data[name.size - id.size - 1] != '.' ||
           !rt_bytes_equal(rt_bytes_skip(name, name.size - id.size), id);
}

// Returns when a broker of this cluster last deleted a namespace of this name, or 0 if that is not
// known.
static uint64_t namespace_deleted_at_ms(const struct reading *reading) {
    const struct broker_table *ends =
        tables_lookup(tables_latest(reading->follower->tables), BROKER_TABLE_ENDS, RT_BYTES("", 0));
    const struct broker_entry *entry;
    json_t *value = NULL;
    if (broker_table_find(ends, rt_buf_bytes(&reading->node->space), &entry) ||
        rt_json_parse(entry->text, &value, NULL))
        return 0;
    const json_int_t ms = json_integer_value(json_object_get(value, "ms"));
    json_decref(value);
    return ms > 0 ? (uint64_t)ms : 0;
}

// Returns whether the bucket's namespace was deleted. The bucket's id begins with the namespace's
// creation time, and `end_ms` must not precede it. Only then is the bucket deleted: a namespace
// record that is merely missing or has another id may yet be restored.
static bool is_of_deleted_namespace(const struct node *folder, struct rt_bytes name,
                                    uint64_t end_ms) {
    const uint8_t *dot = memrchr(name.data, '.', name.size);
    char id[BROKER_NAMESPACE_ID_SIZE];
    if (!end_ms || !dot || !is_bucket_stale(folder, name)) return false;
    snprintf(id, sizeof(id), "%.*s", (int)(name.data + name.size - dot - 1), (const char *)dot + 1);
    return strtoull(id, NULL, 16) <= end_ms;
}

static void on_folder_deleted(struct meta_record_op *op, rt_err err) {
    (void)err;
    reading_end(rt_container_of(op, struct reading, op), false);
}

static void stale_bucket_delete_next(struct meta_record_op *op, rt_err err) {
    struct reading *reading = rt_container_of(op, struct reading, op);
    struct meta_records *records = reading->follower->records;
    (void)err;
    if (reading_end_if_stopped(reading)) return;
    while (reading->name_count) {
        struct rt_bytes name = reading->names[--reading->name_count];
        if (is_of_deleted_namespace(reading->node, name, namespace_deleted_at_ms(reading)))
            return meta_record_delete(records, op, child_path(reading, name), -1,
                                      stale_bucket_delete_next);
    }
    if (reading->node->id[0]) return reading_end(reading, false);
    meta_record_delete(records, op, rt_bytes_of(reading->node->path), -1, on_folder_deleted);
}

static void stale_buckets_sweep(struct reading *reading) {
    struct tables_follower *self = reading->follower;
    struct node *folder = reading->node;
    uint64_t now_ns = rt_loop_now(self->loop), wait_ns = SWEEP_AFTER_S * RT_NS_PER_S;
    const uint64_t end_ms = namespace_deleted_at_ms(reading);
    const bool is_unused = !folder->id[0] && !reading->op.name_count;
    size_t count = is_unused, ended = is_unused;
    for (size_t i = 0; i < reading->op.name_count; i++) {
        count += is_bucket_stale(folder, reading->op.names[i]);
        ended += is_of_deleted_namespace(folder, reading->op.names[i], end_ms);
    }
    bool is_certain = meta_records_are_current(self->records, RT_BYTES_LITERAL(POLICIES_PATH "-"));
    if (!count || !folder->stale_ns || !is_certain) folder->stale_ns = count ? now_ns + 1 : 0;
    if (count && !rt_timer_is_armed(&self->sweep)) rt_timer_after(&self->sweep, wait_ns + 1);
    if (!count || now_ns < folder->stale_ns + wait_ns) return reading_end(reading, false);
    folder->stale_ns = now_ns;
    if (ended < count && !folder->has_warned)
        rt_log_warn("tables",
                    "keeps rules that do not count, since their namespace is missing or new, and "
                    "no deletion is known path=%s",
                    folder->path);
    folder->has_warned = ended < count;
    if (!ended) return reading_end(reading, false);
    rt_log_info("tables", "deletes the rules of a namespace that has ended path=%s", folder->path);
    reading->names = reading->op.names;
    reading->name_count = reading->op.name_count;
    stale_bucket_delete_next(&reading->op, RT_OK);
}

// FOLDERS

static void folder_reset(struct reading *reading, const char *id, bool is_damaged) {
    struct node *folder = reading->node;
    tables_reset(reading->follower->tables, rt_buf_bytes(&folder->space), is_damaged);
    snprintf(folder->id, sizeof(folder->id), "%s", id);
    folder->is_listed = false;
    folder->stale_ns = 0;
}

static void on_folder_listed(struct meta_record_op *op, rt_err err) {
    struct reading *reading = rt_container_of(op, struct reading, op);
    if (reading_end_if_stopped(reading)) return;
    bool has_failed = read_failure_record(reading, err);
    if (has_failed && !is_unreadable(err) && reading->node->is_listed)
        return reading_end(reading, false);
    if (err) {
        folder_reset(reading, "", has_failed);
        return reading_end(reading, !has_failed);
    }
    reading->node->is_listed = true;
    buckets_add(reading);
    stale_buckets_sweep(reading);
}

static void on_namespace_read(struct meta_record_op *op, rt_err err) {
    struct reading *reading = rt_container_of(op, struct reading, op);
    char id[BROKER_NAMESPACE_ID_SIZE] = "";
    struct rt_why why = {{0}};
    json_t *record = NULL;
    if (reading_end_if_stopped(reading)) return;
    if (!err && rt_json_parse(op->data, &record, &why)) err = RT_ECORRUPT;
    if (!err) broker_namespace_id(op, record, id);
    json_decref(record);
    if (err && err != RT_ENOTFOUND) return on_folder_listed(op, err);
    if (!reading->node->is_listed || strcmp(id, reading->node->id) != 0)
        folder_reset(reading, id, false);
    record_list(reading, on_folder_listed);
}

static void folders_add(struct reading *reading) {
    for (size_t i = 0; i < reading->op.name_count; i++) {
        struct rt_bytes path = child_path(reading, reading->op.names[i]);
        struct rt_buf space = {0};
        if (follower_find(reading->follower, path)) continue;
        if (!broker_name_decode(reading->op.names[i], &space) &&
            memchr(space.data, '/', space.size))
            follower_add(reading->follower, NODE_FOLDER, path, false)->space = space;
        else
            rt_buf_fini(&space);
    }
}

// THE TWO TOP NODES: the root, and the parent of the legacy user records. They need not exist.

static void top_level_reading_end(struct reading *reading, rt_err err) {
    read_failure_record(reading, err);
    reading_end(reading, false);
}

static void on_top_level_listed(struct meta_record_op *op, rt_err err) {
    struct reading *reading = rt_container_of(op, struct reading, op);
    if (reading_end_if_stopped(reading)) return;
    if (!err && reading->node->type == NODE_ROOT) {
        buckets_add(reading);
        folders_add(reading);
    }
    for (size_t i = 0; !err && reading->node->type == NODE_FORMERS && i < op->name_count; i++)
        follower_add(reading->follower, NODE_FORMER, child_path(reading, op->names[i]), false);
    top_level_reading_end(reading, err);
}

static void on_top_level_read(struct meta_record_op *op, rt_err err);

static void on_secret_proposed(struct meta_record_op *op, rt_err err) {
    struct reading *reading = rt_container_of(op, struct reading, op);
    if (reading_end_if_stopped(reading)) return;
    if (err && err != RT_EEXIST && err != RT_EAGAIN) return top_level_reading_end(reading, err);
    record_follow(reading, TABLES_PATH, on_top_level_read);
}

static void secret_propose(struct reading *reading, bool root_exists) {
    struct tables_follower *self = reading->follower;
    uint8_t random[TABLES_SECRET_SIZE / 2];
    char text[TABLES_SECRET_SIZE + 1];
    rt_machine_entropy(rt_loop_machine(self->loop), random, sizeof(random));
    for (size_t i = 0; i < sizeof(random); i++) snprintf(text + 2 * i, 3, "%02x", random[i]);
    reading->has_offered_secret = true;
    if (root_exists)
        meta_record_write(self->records, &reading->op, RT_BYTES_LITERAL(TABLES_PATH),
                          rt_bytes_of(text), reading->op.version, on_secret_proposed);
    else
        meta_record_create(self->records, &reading->op, RT_BYTES_LITERAL(TABLES_PATH),
                           rt_bytes_of(text), on_secret_proposed);
}

static void on_top_level_read(struct meta_record_op *op, rt_err err) {
    struct reading *reading = rt_container_of(op, struct reading, op);
    struct tables_follower *self = reading->follower;
    if (reading_end_if_stopped(reading)) return;
    if (reading->node == self->root && self->needs_secret && (!err || err == RT_ENOTFOUND)) {
        if (!err && op->data.size == TABLES_SECRET_SIZE)
            tables_set_secret(self->tables, op->data.data);
        else if (!reading->has_offered_secret)
            return secret_propose(reading, !err);
    }
    if (err) return top_level_reading_end(reading, err);
    record_list(reading, on_top_level_listed);
}

// STARTING

bool follower_read(struct reading *reading) {
    const struct node *node = reading->node;
    if (node->type == NODE_BUCKET) {
        reading->folder =
            follower_find(reading->follower, proto_zk_path_parent(rt_bytes_of(node->path)));
        if (!reading->folder || !bucket_name_parse(name_of(node), reading->folder->id,
                                                   &reading->kind, &reading->number))
            return false;
        record_read(reading, on_bucket_read);
    } else if (node->type == NODE_FORMER) {
        record_read(reading, on_legacy_user);
    } else if (node->type == NODE_FOLDER) {
        record_follow(reading,
                      rt_arena_print(&reading->arena, POLICIES_PATH "%.*s", (int)node->space.size,
                                     (const char *)node->space.data),
                      on_namespace_read);
    } else {
        record_follow(reading, node->path, on_top_level_read);
    }
    return true;
}
