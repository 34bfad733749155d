#include "broker/storage/offload/custody_walk.h"

#include <string.h>

#include "broker/records/tree_walk.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/storage/offload/custody_internal.h"
#include "broker/storage/offload/routes.h"
#include "runtime/backoff.h"
#include "runtime/json/json.h"

#define ROOT "/managed-ledgers"
#define DOMAIN "/persistent"

// The levels of the walk: the root, a tenant, the cluster of a v1 name, a namespace, its topics.
enum { DEPTH = 5 };

void offload_custody_follow_rows(struct offload_storage *storage,
                                 const struct offload_settings *settings,
                                 const struct proto_ml_info *rows) {
    struct offload_routes routes;
    const struct proto_ml_offload_driver *last = NULL;
    for (size_t i = 0; i < rows->ledger_count; i++) {
        const struct proto_ml_offload_driver *place = &rows->ledgers[i].offload.driver;
        const struct rt_bytes lender = offload_place_lender(place);
        if (!rows->ledgers[i].offload.complete || (last && broker_place_is_same(place, last)) ||
            (lender.size && !offload_custody_inherits(storage, lender)))
            continue;
        last = place;
        offload_routes_find(storage, settings, place, &routes);
        for (unsigned r = 0; r < routes.count; r++) {
            if (routes.items[r].store && (r == 0 || routes.items[r].is_recorded))
                offload_custody_follow(storage, routes.items[r].store);
        }
    }
}

// THE WALK

struct walk {
    struct offload_storage *storage;
    struct broker_tree_walk tree;
    struct rt_arena arena;                    // for one step
    const struct offload_settings *settings;  // of the namespace whose topics are being read
    struct meta_record_op op;
    void (*step)(struct walk *self);  // the one that is under way, or is to be repeated
    struct rt_timer retry;
    struct offload_leftover leftover;
};

static void walk_end(struct walk *self) {
    struct offload_storage *storage = self->storage;
    rt_timer_cancel(&self->retry);
    rt_list_remove(&self->leftover.link);
    broker_tree_walk_fini(&self->tree);
    rt_arena_fini(&self->arena);
    rt_free(self);
    offload_storage_drop(storage);
}

// Returns false if the walk has ended, or the step will be repeated.
static bool continue_or_retry(struct walk *self, rt_err err) {
    if (self->storage->closed || err == RT_ECANCELED)
        walk_end(self);
    else if (err == RT_ETIMEDOUT)
        rt_timer_retry(&self->retry, RT_RETRY_LONG);
    else
        return true;
    return false;
}

static void next_path_visit(struct walk *self);

static void on_topic(struct meta_record_op *op, rt_err err) {
    struct walk *self = rt_container_of(op, struct walk, op);
    struct broker_log_record record;
    if (!continue_or_retry(self, err)) return;
    if (err || broker_record_decode(op->data, &self->arena, &record)) return next_path_visit(self);
    offload_custody_follow_rows(self->storage, self->settings, &record.info);
    for (size_t i = 0; i < record.directory.count; i++) {
        const struct broker_page *page = &record.directory.pages[i];
        struct proto_ml_info places = {0};
        if (i && rt_bytes_equal(page->places, page[-1].places)) continue;
        if (!proto_pb_decode(&proto_ml_info_message, page->places, &self->arena, &places))
            offload_custody_follow_rows(self->storage, self->settings, &places);
    }
    next_path_visit(self);
}

static void topic_read(struct walk *self) {
    self->step = topic_read;
    meta_record_read(self->storage->records, &self->op, rt_bytes_of(self->tree.path), &self->arena,
                     NULL, on_topic);
}

static void on_listed(struct meta_record_op *op, rt_err err) {
    struct walk *self = rt_container_of(op, struct walk, op);
    if (!continue_or_retry(self, err)) return;
    if (!err) broker_tree_walk_descend(&self->tree, op);
    next_path_visit(self);
}

static void folder_list(struct walk *self) {
    self->step = folder_list;
    meta_record_list(self->storage->records, &self->op, rt_bytes_of(self->tree.path), &self->arena,
                     NULL, on_listed);
}

static void on_policies(struct meta_record_op *op, rt_err err) {
    struct walk *self = rt_container_of(op, struct walk, op);
    const char *tenant = self->tree.path + strlen(ROOT "/");
    json_t *record = NULL;
    if (!continue_or_retry(self, err)) return;
    if (err || rt_json_parse(op->data, &record, NULL)) record = NULL;
    const struct offload_layers layers = {.space = record,
                                          .tenant = RT_BYTES(tenant, strcspn(tenant, "/"))};
    self->settings = offload_settings_of(self->storage, &layers);
    json_decref(record);
    folder_list(self);
}

static void policies_read(struct walk *self) {
    const char *space = self->tree.path + strlen(ROOT);
    const char *path = rt_arena_print(&self->arena, "/admin/policies%.*s",
                                      (int)(strlen(space) - strlen(DOMAIN)), space);
    self->step = policies_read;
    meta_record_read(self->storage->records, &self->op, rt_bytes_of(path), &self->arena, NULL,
                     on_policies);
}

static void next_path_visit(struct walk *self) {
    struct broker_tree_walk *tree = &self->tree;
    rt_arena_clear(&self->arena);
    if (!broker_tree_walk_next(tree)) return walk_end(self);
    if (tree->depth == DEPTH || broker_record_is_topic(rt_bytes_of(tree->path)))
        return topic_read(self);
    if (tree->depth > 2 && strcmp(strrchr(tree->path, '/'), DOMAIN) == 0)
        return policies_read(self);
    folder_list(self);
}

// Begins the walk once the custody is held and has a lineage. A cluster without one has never used
// a store.
static void walk_begin(struct walk *self) {
    const struct offload_custody *custody = self->storage->custody;
    self->step = walk_begin;
    if (custody->state == OFFLOAD_CUSTODY_HELD && json_object_get(custody->record, "lineage"))
        return folder_list(self);
    rt_timer_retry(&self->retry, RT_RETRY_LONG);
}

static void retry_fire(struct rt_timer *timer) {
    struct walk *self = rt_container_of(timer, struct walk, retry);
    self->step(self);
}

static void on_storage_closing(struct offload_leftover *leftover) {
    struct walk *self = rt_container_of(leftover, struct walk, leftover);
    if (rt_timer_is_armed(&self->retry)) return walk_end(self);
    meta_record_cancel(&self->op);
}

void offload_custody_walk(struct offload_storage *storage) {
    struct walk *self = RT_NEW(struct walk);
    *self = (struct walk){.storage = storage, .leftover.stop = on_storage_closing};
    broker_tree_walk_begin(&self->tree, ROOT);
    rt_timer_init(&self->retry, storage->loop, retry_fire, "offload.custody_walk");
    rt_list_push_back(&storage->leftovers, &self->leftover.link);
    offload_storage_hold(storage);
    walk_begin(self);
}
