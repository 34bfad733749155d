// The route `export`: compares a fenced cluster's metadata with the fork, the cut at which its
// partner was promoted.
//
// An entry is beyond the fork if it follows the cut's end of a ledger that was open at the cut, or
// if its ledger was created later.
#include "broker/standby/export.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/backup/tree.h"
#include "broker/features/compaction/ownership.h"
#include "broker/names/topic.h"
#include "broker/records/properties.h"
#include "broker/standby/changes.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/pages/walk.h"

// Polled because the close of the pair only sets a flag for the requests that run.
enum { CLOSING_POLL_MS = 250 };

// Lies in the arena of its request.
struct survey {
    struct standby_pair *pair;
    struct rt_http_request *request;
    struct standby_call call;
    struct standby_role promoted;
    struct rt_buf ends;  // struct ledger_cut_end, by id
    json_t *fronts;      // for each topic at the cut: [front, newest ledger]
    struct meta_record_op instance;
    struct backup_tree tree;
    struct rt_timer poll;
    struct rt_task closed;
    bool is_closing;
    rt_err err;
    struct rt_arena scratch;
    json_t *logs, *lost, *lacking, *changed;
};

// Ends the request. If `problem` is NULL, `answer` is sent, and released.
static void export_end(struct survey *self, int status, const char *problem, json_t *answer) {
    struct standby_pair *pair = self->pair;
    struct rt_buf text = {0};
    rt_buf_fini(&self->ends);
    json_decref(self->fronts);
    rt_arena_fini(&self->scratch);
    rt_json_print(answer, &text);
    json_decref(answer);
    if (problem)
        standby_request_refuse(pair, self->request, status, "%s", problem);
    else
        standby_request_reply(pair, self->request, status, "application/json", rt_buf_bytes(&text));
    rt_buf_fini(&text);
    standby_drop(pair);
}

// THE LEDGERS

static int end_compare(const void *a, const void *b) {
    const int64_t x = ((const struct ledger_cut_end *)a)->id;
    const int64_t y = ((const struct ledger_cut_end *)b)->id;
    return (x > y) - (x < y);
}

static const struct ledger_cut_end *end_find(const struct survey *self, int64_t id) {
    const struct ledger_cut_end key = {.id = id};
    if (!self->ends.size) return NULL;
    return bsearch(&key, self->ends.data, self->ends.size / sizeof(key), sizeof(key), end_compare);
}

#define TEXT_ADD(self, list, ...) \
    json_array_append_new(        \
        (self)->list, rt_json_text(rt_bytes_of(rt_arena_print(&(self)->scratch, __VA_ARGS__))))

// Returns NULL unless the ledger has entries of a managed ledger.
static const char *log_name(const struct proto_ledger_metadata *metadata, struct rt_arena *arena) {
    if (!rt_bytes_equal(managed_custom_value(metadata, "component"),
                        RT_BYTES_LITERAL("managed-ledger")) ||
        managed_custom_value(metadata, "pulsar/cursor").size)
        return NULL;
    return rt_arena_text(arena, managed_custom_value(metadata, "pulsar/managed-ledger"));
}

// Returns the oldest ledger that each managed ledger has on the bookies.
static json_t *oldest_ledgers_by_topic(const struct backup_tree *tree) {
    json_t *fronts = json_object();
    struct rt_arena arena = {0};
    for (const struct backup_node *node = tree->nodes; node; node = node->hh.next) {
        struct proto_ledger_metadata metadata;
        struct rt_why why;
        int64_t id;
        rt_arena_clear(&arena);
        if (!node->exists ||
            !standby_path_is_ledger(rt_bytes_of(node->path), tree->ledgers_root, &id) ||
            proto_ledger_metadata_decode(rt_buf_bytes(&node->data), &arena, &metadata, &why))
            continue;
        const char *name = log_name(&metadata, &arena);
        if (!name || !*name) continue;
        const json_t *front = json_object_get(fronts, name);
        if (!front || id < json_integer_value(front))
            json_object_set_new(fronts, name, json_integer(id));
    }
    rt_arena_fini(&arena);
    return fronts;
}

// Returns the id of the topic's newest ledger, or a negative number if it has none or its record is
// damaged.
static int64_t newest_ledger(const struct backup_node *node, struct rt_arena *arena) {
    struct broker_log_record record;
    if (broker_record_decode(rt_buf_bytes(&node->data), arena, &record)) return -1;
    if (record.info.ledger_count) return record.info.ledgers[record.info.ledger_count - 1].ledger;
    const struct broker_directory *directory = &record.directory;
    return directory->count ? directory->pages[directory->count - 1].last_ledger : -1;
}

// A topic's "front" is its oldest ledger on the bookies. An open transaction keeps its ledgers on
// the bookies, so no open transaction began before the front.
void standby_fork_fronts_write(const struct backup_tree *tree, struct rt_buf *out) {
    json_t *fronts = oldest_ledgers_by_topic(tree);
    struct rt_arena arena = {0};
    for (const struct backup_node *node = tree->nodes; node; node = node->hh.next) {
        const struct rt_bytes path = rt_bytes_of(node->path);
        if (!node->exists || !broker_record_is_topic(path)) continue;
        rt_arena_clear(&arena);
        const int64_t newest = newest_ledger(node, &arena);
        if (newest < 0) continue;
        const struct rt_bytes name = broker_record_name(path);
        const json_t *front = json_object_get(fronts, rt_arena_text(&arena, name));
        const struct standby_change change = {
            .kind = STANDBY_LEDGER,
            .node = {.kind = BACKUP_RECORD_LEDGER, .data = name},
            .end = {.id = front ? json_integer_value(front) : newest, .last_entry = newest}};
        standby_change_write(out, &change);
    }
    json_decref(fronts);
    rt_arena_fini(&arena);
}

// A topic's front and newest ledger at the cut; -1 if it had none.
struct front {
    int64_t ledger, newest;
};

static struct front topic_ledger_bounds_find(const struct survey *self, const char *name) {
    const json_t *pair = json_object_get(self->fronts, name);
    if (!pair) return (struct front){-1, -1};
    return (struct front){json_integer_value(json_array_get(pair, 0)),
                          json_integer_value(json_array_get(pair, 1))};
}

// Returns the ledger's row.
static json_t *ledger_add_to_log_list(struct survey *self, const char *name, int64_t id,
                                      int64_t first) {
    json_t *row = json_pack("[I, I]", (json_int_t)id, (json_int_t)first);
    if (!json_object_get(self->logs, name)) json_object_set_new(self->logs, name, json_array());
    json_array_append_new(json_object_get(self->logs, name), row);
    return row;
}

static bool is_on_bookies(struct survey *self, int64_t id) {
    char path[PROTO_LEDGER_PATH_SIZE];
    proto_ledger_path(id, path);
    const struct backup_node *node = backup_tree_find(
        &self->tree, rt_arena_print(&self->scratch, "%s%s", self->tree.ledgers_root, path));
    return node && node->exists;
}

// Returns whether the partner handed over to this cluster, and was then itself promoted at that
// same cut.
static bool is_fork_at_takeover(const struct survey *self) {
    return self->promoted.handover_cut == self->promoted.complete.number;
}

// After a takeover, compares ids, which continue from the cut: the nodes of copied ledgers have
// this cluster's own zxids.
static bool is_ledger_created_after_fork(const struct survey *self, const struct backup_node *node,
                                         int64_t id) {
    if (is_fork_at_takeover(self)) return id >= self->promoted.complete.next_ledger;
    return node->stat.czxid > self->promoted.fork_zxid;
}

// A compacted ledger from after the fork may have the only copy of messages beyond it.
static void compacted_plan_add(struct survey *self, const struct proto_ledger_metadata *metadata,
                               int64_t id) {
    struct rt_buf full = {0}, managed = {0};
    struct broker_name topic;
    if (!rt_bytes_equal(managed_custom_value(metadata, "component"),
                        RT_BYTES_LITERAL(BROKER_COMPACTED_COMPONENT)))
        return;
    broker_name_complete(managed_custom_value(metadata, BROKER_COMPACTED_TOPIC_KEY), &full);
    if (broker_name_parse(rt_buf_bytes(&full), &topic)) {
        TEXT_ADD(self, lost, "the compacted ledger %" PRId64 ": it names no topic", id);
    } else {
        broker_name_to_managed_ledger(&topic, &managed);
        const char *name = rt_arena_text(&self->scratch, rt_buf_bytes(&managed));
        const struct front front = topic_ledger_bounds_find(self, name);
        json_array_append_new(
            ledger_add_to_log_list(self, name, id, 0),
            json_pack("[I, I]", (json_int_t)front.ledger, (json_int_t)front.newest));
    }
    rt_buf_fini(&full);
    rt_buf_fini(&managed);
}

// Takes the topic from the ledger's own metadata, so ledgers that were trimmed but not deleted are
// found, too.
static void ledger_plan_add(struct survey *self, const struct backup_node *node, int64_t id) {
    const struct ledger_cut_end *end = end_find(self, id);
    int64_t first = end                                            ? end->last_entry + 1
                    : is_ledger_created_after_fork(self, node, id) ? 0
                                                                   : -1;
    struct proto_ledger_metadata metadata;
    struct rt_why why = {{0}};
    if (proto_ledger_metadata_decode(rt_buf_bytes(&node->data), &self->scratch, &metadata, &why)) {
        if (first >= 0) TEXT_ADD(self, lost, "ledger %" PRId64 ": %s", id, why.text);
        return;
    }
    const char *name = log_name(&metadata, &self->scratch);
    if (!name && is_ledger_created_after_fork(self, node, id))
        compacted_plan_add(self, &metadata, id);
    if (!name) return;
    if (metadata.state == PROTO_LEDGER_CLOSED && first > metadata.last_entry) first = -1;
    ledger_add_to_log_list(self, name, id, first);
}

static bool has_entries_beyond_fork(const json_t *ledgers) {
    for (size_t i = 0; i < json_array_size(ledgers); i++) {
        if (json_integer_value(json_array_get(json_array_get(ledgers, i), 1)) >= 0) return true;
    }
    return false;
}

// Drops the managed ledgers without entries beyond the fork. Notes in the others whether their
// front (oldest ledger at the cut) is gone.
static void logs_finish(struct survey *self) {
    const char *name;
    json_t *ledgers;
    void *next;
    json_object_foreach_safe(self->logs, next, name, ledgers) {
        const int64_t front = topic_ledger_bounds_find(self, name).ledger;
        bool lacks_front = front >= 0;
        for (size_t i = 0; i < json_array_size(ledgers); i++)
            lacks_front &=
                json_integer_value(json_array_get(json_array_get(ledgers, i), 0)) != front;
        for (size_t i = 0; i < json_array_size(ledgers); i++)
            json_array_insert_new(json_array_get(ledgers, i), 2, json_boolean(lacks_front));
        if (!has_entries_beyond_fork(ledgers)) json_object_del(self->logs, name);
    }
}

// LEDGERS THAT THE BOOKIES LACK

// Returns the first entry beyond the fork, or -1. A topic lists a ledger before it writes to it.
static int64_t first_entry_beyond_fork(const struct survey *self, struct front front,
                                       const struct proto_ml_ledger *row) {
    const struct ledger_cut_end *end = end_find(self, row->ledger);
    const int64_t first = end ? end->last_entry + 1 : row->ledger > front.newest ? 0 : -1;
    return row->closed_ms && first >= row->entries ? -1 : first;
}

static void rows_plan_add(struct survey *self, const char *name, const struct proto_ml_info *rows) {
    const struct front front = topic_ledger_bounds_find(self, name);
    for (size_t i = 0; i < rows->ledger_count; i++) {
        const struct proto_ml_ledger *row = &rows->ledgers[i];
        if (row->ledger < 0 || row->ledger < front.ledger || is_on_bookies(self, row->ledger))
            continue;
        const int64_t first = first_entry_beyond_fork(self, front, row);
        if (row->offload.complete)
            ledger_add_to_log_list(self, name, row->ledger, first);
        else if (first >= 0)
            TEXT_ADD(self, lost, "ledger %" PRId64 " of %s: it does not exist", row->ledger, name);
    }
}

static void page_plan_add(struct survey *self, const char *name, const struct broker_page *page) {
    struct rt_buf path = {0};
    struct proto_ml_info rows;
    if (page->last_ledger < topic_ledger_bounds_find(self, name).ledger) return;
    broker_page_path(rt_bytes_of(name), BROKER_PAGE_ROWS, page->id, &path);
    const char *text = rt_arena_text(&self->scratch, rt_buf_bytes(&path));
    const struct backup_node *node = backup_tree_find(&self->tree, text);
    rt_buf_fini(&path);
    if (!node || broker_page_decode(rt_buf_bytes(&node->data), page, &self->scratch, &rows))
        TEXT_ADD(self, lost, "the page %s is damaged or missing", text);
    else
        rows_plan_add(self, name, &rows);
}

// Skips a shadow topic, whose record lists its source's ledgers, even deleted ones.
static void record_plan_add(struct survey *self, const struct backup_node *node, const char *name) {
    struct broker_log_record record;
    if (broker_record_decode(rt_buf_bytes(&node->data), &self->scratch, &record)) {
        TEXT_ADD(self, lost, "the record %s is damaged", node->path);
        return;
    }
    if (broker_record_has_property(&record.info, BROKER_SHADOW_SOURCE)) return;
    for (size_t i = 0; i < record.directory.count; i++)
        page_plan_add(self, name, &record.directory.pages[i]);
    rows_plan_add(self, name, &record.info);
}

// Examines even an unchanged record if the topic has entries beyond the fork: its front may have
// been deleted since.
static void topic_plan_add(struct survey *self, const struct backup_node *node) {
    const char *name = rt_arena_text(&self->scratch, broker_record_name(rt_bytes_of(node->path)));
    const size_t lost = json_array_size(self->lost);
    if (node->stat.mzxid > self->promoted.fork_zxid ||
        has_entries_beyond_fork(json_object_get(self->logs, name)))
        record_plan_add(self, node, name);
    if (json_array_size(self->lost) > lost) json_object_set_new(self->lacking, name, json_true());
}

// THE TREE

static void node_plan_add(struct survey *self, const struct backup_node *node) {
    const struct rt_bytes path = rt_bytes_of(node->path);
    const int64_t fork = self->promoted.fork_zxid;
    int64_t id;
    if (standby_path_is_ledger(path, self->tree.ledgers_root, &id))
        return ledger_plan_add(self, node, id);
    if (node->stat.ephemeral_owner || !standby_path_is_copied(path, self->tree.ledgers_root))
        return;
    if (node->stat.mzxid > fork) TEXT_ADD(self, changed, "%s", node->path);
    if (node->stat.pzxid > fork && node->stat.czxid <= fork)
        TEXT_ADD(self, changed, "%s/*", node->path);
}

static json_t *ends_json(struct survey *self) {
    const struct ledger_cut_end *ends = (const void *)self->ends.data;
    json_t *object = json_object();
    for (size_t i = 0; i < self->ends.size / sizeof(*ends); i++)
        json_object_set_new(object, rt_arena_print(&self->scratch, "%" PRId64, ends[i].id),
                            json_integer(ends[i].last_entry));
    return object;
}

static json_t *plan_build(struct survey *self) {
    self->logs = json_object();
    self->lost = json_array();
    self->lacking = json_object();
    self->changed = json_array();
    for (const struct backup_node *node = self->tree.nodes; node; node = node->hh.next) {
        if (node->exists) node_plan_add(self, node);
        rt_arena_clear(&self->scratch);
    }
    for (const struct backup_node *node = self->tree.nodes; node; node = node->hh.next) {
        if (node->exists && broker_record_is_topic(rt_bytes_of(node->path)))
            topic_plan_add(self, node);
        rt_arena_clear(&self->scratch);
    }
    logs_finish(self);
    return json_pack("{s:I, s:I, s:I, s:o, s:o, s:o, s:o, s:o}", "pair",
                     (json_int_t)self->promoted.pair, "epoch", (json_int_t)self->promoted.epoch,
                     "forkMs", (json_int_t)self->promoted.fork_ms, "logs", self->logs, "lost",
                     self->lost, "lacking", self->lacking, "changed", self->changed, "ends",
                     ends_json(self));
}

// A standalone ignores the markers: one may be from its previous process, whose session has not
// expired.
static bool has_serving_broker(const struct survey *self) {
    const struct backup_node *markers = backup_tree_find(&self->tree, STANDBY_SERVING_PATH);
    if (self->pair->options.is_alone) return self->pair->activity != STANDBY_IDLE;
    return markers && markers->stat.children;
}

static void on_tree_closed(struct rt_task *task) {
    struct survey *self = rt_container_of(task, struct survey, closed);
    const struct rt_why why = self->tree.why;
    const char *problem = NULL;
    if (self->err) {
        problem = why.text[0] ? why.text : rt_err_text(self->err);
    } else if (has_serving_broker(self)) {
        problem = "a broker of this cluster has not closed, or its session not expired; try again";
    }
    json_t *plan = problem ? NULL : plan_build(self);
    backup_tree_fini(&self->tree);
    export_end(self, problem ? 503 : 200, problem, plan);
}

static void on_metadata_tree_changed(struct backup_tree *tree, rt_err err) {
    struct survey *self = rt_container_of(tree, struct survey, tree);
    if (self->is_closing || (!err && !tree->is_listed)) return;
    self->is_closing = true;
    self->err = err;
    rt_timer_cancel(&self->poll);
    rt_task_init(&self->closed, on_tree_closed, "standby.export_closed");
    backup_tree_close(tree, &self->closed);
}

// The tree has a session of its own, which the close of the pair does not end.
static void poll_fire(struct rt_timer *timer) {
    struct survey *self = rt_container_of(timer, struct survey, poll);
    if (self->pair->closed) return on_metadata_tree_changed(&self->tree, RT_ECANCELED);
    rt_timer_after(timer, CLOSING_POLL_MS * RT_NS_PER_MS);
}

// THE FORK

static bool ends_parse(struct survey *self, struct rt_reader r) {
    struct standby_change change;
    self->fronts = json_object();
    while (standby_change_read(&r, &self->scratch, &change)) {
        if (change.kind != STANDBY_LEDGER) return false;
        if (change.node.data.size)
            json_object_set_new(
                self->fronts, rt_arena_text(&self->scratch, change.node.data),
                json_pack("[I, I]", (json_int_t)change.end.id, (json_int_t)change.end.last_entry));
        else
            rt_buf_append(&self->ends, RT_BYTES(&change.end, sizeof(change.end)));
    }
    if (self->ends.size)
        qsort(self->ends.data, self->ends.size / sizeof(change.end), sizeof(change.end),
              end_compare);
    return rt_reader_done(&r);
}

static const char *fork_refusal(const struct standby_role *own, const struct standby_role *other) {
    if (other->pair != own->pair) return "the promoted cluster has ended the pairing";
    if (!other->is_forced || other->epoch != own->epoch + 1 ||
        (other->state != STANDBY_PRIMARY && other->state != STANDBY_STOPPING))
        return "the partner's last promotion is not the one that has followed this cluster's epoch";
    return NULL;
}

// A cut's zxids and ledger ends are meaningful only in the cluster that took the cut, or took over
// at it.
static void on_instance_id_read(struct meta_record_op *op, rt_err err) {
    struct survey *self = rt_container_of(op, struct survey, instance);
    struct standby_pair *pair = self->pair;
    const struct standby_cut *cut = &self->promoted.complete;
    if (err) return export_end(self, 503, "the instance id could not be read; try again", NULL);
    const bool has_cut =
        is_fork_at_takeover(self) || rt_bytes_equal(op->data, rt_bytes_of(cut->instance));
    if (!has_cut || pair->stored.last_cut < cut->number)
        return export_end(self, 409,
                          "the partner was promoted at a cut that is not from this cluster's data",
                          NULL);
    self->tree = (struct backup_tree){
        .ledgers_root = pair->access.root, .syncs = true, .changed = on_metadata_tree_changed};
    rt_timer_init(&self->poll, pair->loop, poll_fire, "standby.export_poll");
    rt_timer_after(&self->poll, 0);
    backup_tree_open(&self->tree, pair->loop, &pair->access.sessions.options);
}

static void on_fork_reply(struct standby_call *call, rt_err err) {
    struct survey *self = rt_container_of(call, struct survey, call);
    struct standby_pair *pair = self->pair;
    if (err) {
        (void)rt_why_prefix(&call->why, err, "asking the promoted cluster for the fork");
        const struct rt_why why = call->why;
        const bool is_reached = call->has_answer || call->status == 503;
        return export_end(self, is_reached ? 503 : 409, why.text, NULL);
    }
    self->promoted = call->greeting.role;
    const char *refusal = fork_refusal(&pair->stored, &self->promoted);
    if (refusal) return export_end(self, 409, refusal, NULL);
    if (!ends_parse(self, rt_reader_over(call->body)))
        return export_end(self, 500, "the promoted cluster's record of the fork is damaged", NULL);
    meta_record_read(
        pair->access.records, &self->instance,
        rt_bytes_of(rt_arena_print(&self->scratch, "%s/INSTANCEID", pair->access.root)),
        rt_http_arena(self->request), NULL, on_instance_id_read);
}

bool standby_export_admit(struct standby_pair *pair, struct rt_http_request *request) {
    if (pair->role.state == STANDBY_FENCED) return true;
    standby_request_refuse(pair, request, 409,
                           "the role of this cluster is %s, and an export needs a fenced one",
                           standby_state_name(pair->role.state));
    return false;
}

void standby_export_answer(struct standby_pair *pair, struct rt_http_request *request) {
    if (!standby_export_admit(pair, request)) return;
    struct survey *self = rt_arena_zero(rt_http_arena(request), 1, sizeof(*self));
    self->pair = pair;
    self->request = request;
    self->call.done = on_fork_reply;
    pair->holds++;
    standby_call_start(pair, &self->call, NULL, "fork", (struct rt_bytes){0});
}
