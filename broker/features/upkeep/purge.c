#include "broker/features/upkeep/purge.h"

#include <inttypes.h>
#include <stdlib.h>

#include "bookie/client/registry.h"
#include "bookie/client/space.h"
#include "broker/names/tenant.h"
#include "broker/storage/log/intent.h"
#include "broker/storage/log/pages/walk.h"
#include "broker/storage/offload/routes.h"
#include "broker/topic/deleted/keeping.h"
#include "runtime/log.h"

// ONE LOG

static struct broker_purge *purge_of(struct meta_record_op *op) {
    return rt_container_of(op, struct broker_purge, record);
}

static void purge_end(struct broker_purge *self, rt_err err) {
    json_decref(self->kept);
    rt_arena_fini(&self->arena);
    self->done(self, err);
}

static void next_ledger_delete(struct ledger_store_op *op, rt_err err) {
    struct broker_purge *self = rt_container_of(op, struct broker_purge, op);
    if (self->is_canceled) return purge_end(self, RT_ECANCELED);
    if (err && err != RT_ENOTFOUND)
        rt_log_warn("broker", "could not delete a ledger of a deleted topic ledger=%" PRId64,
                    self->log.ledgers[self->at - 1].id);
    if (self->at == self->log.ledger_count) return purge_end(self, RT_OK);
    ledger_store_delete(self->context->store, op, self->log.ledgers[self->at++].id, -1,
                        next_ledger_delete);
}

// A deletion of objects, which outlives the purge. It retries by itself, since the orphan sweep
// skips the intent while another deleted log of that name is kept.
struct erasure {
    const struct managed_source_kind *tiered;
    struct managed_source_erase erase;
    struct proto_ml_ledger ledger;
    struct rt_arena arena;
};

static void on_objects_erased(struct managed_source_erase *erase, rt_err err) {
    struct erasure *erasure = rt_container_of(erase, struct erasure, erase);
    if (err && err != RT_ENOTFOUND && err != RT_ELOCKED && erasure->tiered->erase_later)
        erasure->tiered->erase_later(erase);
    rt_arena_fini(&erasure->arena);
    rt_free(erasure);
}

static void objects_erase(struct broker_purge *self) {
    const struct proto_ml_info *info = &self->log.record.info;
    const struct offload_layers layers = {
        .topic = json_object_get(json_object_get(self->kept, "policies"), "offloadPolicies"),
        .space = json_object_get(self->kept, "space"),
        .tenant = broker_tenant_of(rt_bytes_of(rt_json_text_of(self->kept, "name")))};
    for (size_t i = 0; i < info->ledger_count; i++) {
        const struct proto_ml_ledger *row = &info->ledgers[i];
        const struct managed_source_kind *tiered = managed_source_tiered(self->context, row);
        if (!tiered || !row->offload.has_uid_msb) continue;
        struct erasure *erasure = RT_NEW(struct erasure);
        erasure->tiered = tiered;
        erasure->ledger = managed_source_copy(&erasure->arena, row);
        erasure->erase = (struct managed_source_erase){
            self->context, &erasure->ledger, offload_settings_of(self->context->offload, &layers),
            on_objects_erased};
        tiered->erase(&erasure->erase);
    }
}

static void on_kept_record_removed(struct meta_record_op *op, rt_err err) {
    struct broker_purge *self = purge_of(op);
    if (err || self->is_canceled) return purge_end(self, err ? err : RT_ECANCELED);
    if (self->log.ledger_count || self->log.record.info.ledger_count)
        rt_log_info("broker", "purged a deleted topic log=%s", rt_json_text_of(self->kept, "name"));
    objects_erase(self);
    next_ledger_delete(&self->op, RT_OK);
}

// Removes the record with meta_records_commit. After a lost reply, a plain deletion would also
// report success if restoring the log had removed the record.
static void record_remove(struct meta_record_op *op, rt_err err) {
    struct broker_purge *self = purge_of(op);
    if (err || self->is_canceled) return purge_end(self, err ? err : RT_ECANCELED);
    meta_records_commit(self->context->records, op, &self->removal, 1, on_kept_record_removed);
}

static void erase_intent_store(struct broker_purge *self) {
    const struct rt_bytes name = rt_bytes_of(rt_json_text_of(self->kept, "name"));
    const struct proto_ml_property record = {rt_bytes_of(MANAGED_INTENT_RECORD),
                                             rt_bytes_of(broker_record_path(name, &self->arena))};
    const struct proto_ml_info intent = {.ledgers = self->log.record.info.ledgers,
                                         .ledger_count = self->log.record.info.ledger_count,
                                         .properties = &record,
                                         .property_count = 1};
    const uint64_t id = rt_random_u64(rt_loop_random(self->context->loop));
    const char *path = rt_arena_print(&self->arena, MANAGED_INTENTS_PATH "/%x/%016" PRIx64,
                                      (unsigned)(id & 0xf), id);
    struct rt_buf encoded = {0};
    struct rt_writer writer = rt_writer_into(&encoded);
    proto_pb_encode(&proto_ml_info_message, &intent, &writer);
    broker_record_compress(&encoded, &(struct broker_record_codec){0},
                           self->log.record.compression);
    meta_record_create(self->context->records, &self->record, rt_bytes_of(path),
                       rt_buf_bytes(&encoded), record_remove);
    rt_buf_fini(&encoded);
}

// If the record cannot be read, its ledgers are left for the collector of orphans.
static void on_kept_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_purge *self = purge_of(op);
    if (err || self->is_canceled) return purge_end(self, err ? err : RT_ECANCELED);
    self->removal = (struct meta_record_arguments){
        .verb = META_RECORD_DELETE, .path = rt_bytes_of(self->path), .version = op->version};
    if (rt_json_parse(op->data, &self->kept, NULL) ||
        broker_kept_log_read(self->kept, &self->arena, &self->log))
        self->log.ledger_count = self->log.record.info.ledger_count = 0;
    if (broker_kept_has_objects(&self->log.record.info, false)) return erase_intent_store(self);
    record_remove(op, RT_OK);
}

void broker_purge_start(struct broker_purge *self) {
    meta_record_read(self->context->records, &self->record, rt_bytes_of(self->path), &self->arena,
                     NULL, on_kept_record_read);
}

void broker_purge_cancel(struct broker_purge *self) {
    self->is_canceled = true;
    meta_record_cancel(&self->record);
    ledger_store_cancel(&self->op);
}

// THE ROUNDS OF THE LEADER

enum {
    ROUND_MIN_MS = 1000,
    ROUND_MAX_MS = 10000,
    // An empty log is kept this long, since the partitions of a topic are deleted one after the
    // other, and a later one may have messages.
    EMPTY_MS = 10 * 60 * 1000,
    // Bookies refuse entries at 95 % by default. They free space late, so all kept logs are purged
    // at once.
    FULL_PERCENT = 90,
    READ_ONLY_PERCENT = 70  // it may have a lower threshold, or have released its reserve
};

struct rounds {
    struct broker_common common;
    struct rt_timer timer;
    struct meta_record_op listing;
    struct rt_arena arena;
    struct broker_kept_names due;
    struct broker_purge purge;
    bool is_running, is_purging, is_stopped;
    unsigned space_rounds;  // in a row that have asked the bookies for their space
};

static void round_schedule(struct rounds *self) {
    const uint64_t keep_ms = broker_keeping_ms(self->common.topics);
    uint64_t pause_ms = keep_ms && keep_ms / 2 < ROUND_MAX_MS ? keep_ms / 2 : ROUND_MAX_MS;
    if (pause_ms < ROUND_MIN_MS || self->space_rounds == 1) pause_ms = ROUND_MIN_MS;
    rt_timer_after(&self->timer, pause_ms * RT_NS_PER_MS);
}

static void next_due_log_purge(struct broker_purge *purge, rt_err err) {
    struct rounds *self = rt_container_of(purge, struct rounds, purge);
    struct broker_topics *topics = self->common.topics;
    (void)err;  // the next round tries again
    self->is_purging = self->due.count && !self->is_stopped;
    if (self->is_purging) {
        *purge = (struct broker_purge){
            .context = &topics->storage->context,
            .path = broker_kept_path(&self->due.items[--self->due.count], &self->arena),
            .done = next_due_log_purge};
        return broker_purge_start(purge);
    }
    rt_arena_fini(&self->arena);
    self->is_running = false;
    if (self->is_stopped)
        rt_free(self);
    else
        round_schedule(self);
    broker_topics_drop(topics);
}

static bool disks_are_full(const struct managed_context *context) {
    const struct ledger_disk disk = ledger_client_fullest(context->ledgers);
    if (disk.used_percent < READ_ONLY_PERCENT) return false;
    const struct bookie_registration *bookie = bookie_registry_find(context->registry, disk.bookie);
    return disk.used_percent >= FULL_PERCENT || (bookie && bookie->read_only);
}

// Returns whether all kept logs must be purged because disks are full. Never in the first round:
// earlier replies of the bookies may be from a time when the disks were full.
static bool full_disks_require_purge(struct rounds *self, size_t logs) {
    const struct managed_context *context = &self->common.topics->storage->context;
    const bool is_full = logs && self->space_rounds && disks_are_full(context);
    self->space_rounds = logs ? self->space_rounds + 1 : 0;
    if (logs) ledger_client_ask_space(context->ledgers);
    return is_full;
}

// A deleted topic whose retention time has not ended.
struct candidate {
    const struct broker_kept_name *names;
    struct broker_kept_topic topic;
    uint64_t share;  // bytes of its records, and of the records its namespace prefers to keep
};

// In each namespace: topics with messages before empty ones, and the latest first.
static int keep_priority_compare(const void *one, const void *other) {
    const struct candidate *a = one, *b = other;
    const struct broker_kept_name *x = a->names, *y = b->names;
    if (x->space != y->space) return x->space < y->space ? -1 : 1;
    if (a->topic.is_empty != b->topic.is_empty) return a->topic.is_empty ? 1 : -1;
    return (x->deleted_ms < y->deleted_ms) - (x->deleted_ms > y->deleted_ms);
}

static int cumulative_bytes_compare(const void *one, const void *other) {
    const struct candidate *a = one, *b = other;
    return (a->share > b->share) - (a->share < b->share);
}

// Orders the topics, and returns how many of the first ones fit the budget of records.
static size_t topics_within_budget_count(struct candidate *all, size_t count) {
    qsort(all, count, sizeof(*all), keep_priority_compare);
    for (size_t i = 0; i < count; i++) {
        const bool follows = i && all[i].names->space == all[i - 1].names->space;
        all[i].share = all[i].topic.record_bytes + (follows ? all[i - 1].share : 0);
    }
    qsort(all, count, sizeof(*all), cumulative_bytes_compare);
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        bytes += all[i].topic.record_bytes;
        if (bytes > BROKER_KEPT_RECORDS_BYTES_MAX) return i;
    }
    return count;
}

static void due_logs_add(struct rounds *self, const struct broker_kept_name *names, size_t count) {
    for (size_t i = 0; i < count; i++) self->due.items[self->due.count++] = names[i];
}

// With a retention of 0 no times are compared, since the deletion time may come from a clock that
// is ahead.
static void due_logs_find(struct rounds *self, struct broker_kept_names names) {
    const struct broker_topics *topics = self->common.topics;
    const uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(topics->loop)) / RT_NS_PER_MS;
    const uint64_t keep_ms = broker_keeping_ms(topics);
    struct candidate *all = rt_arena_zero(&self->arena, names.count + 1, sizeof(*all));
    size_t count = 0;
    self->due.items = rt_arena_zero(&self->arena, names.count + 1, sizeof(*names.items));
    for (size_t first = 0, end; first < names.count; first = end) {
        const struct broker_kept_name *own = &names.items[first];
        struct broker_kept_topic topic = broker_kept_topic_at(names, first);
        const bool is_void = !keep_ms || (topic.is_empty && own->deleted_ms + EMPTY_MS <= now_ms);
        end = first + topic.logs;
        while (topic.logs && (is_void || own[topic.logs - 1].deleted_ms + keep_ms <= now_ms))
            due_logs_add(self, &own[--topic.logs], 1);
        if (topic.logs) all[count++] = (struct candidate){.names = own, .topic = topic};
    }
    const bool is_full = full_disks_require_purge(self, names.count);
    const size_t fitting = is_full ? 0 : topics_within_budget_count(all, count);
    if (fitting < count)
        rt_log_warn("broker", "deleted topics are purged early topics=%zu why=\"%s\"",
                    count - fitting, is_full ? "a bookie is nearly full" : "there are too many");
    for (size_t i = fitting; i < count; i++) due_logs_add(self, all[i].names, all[i].topic.logs);
}

static void on_kept_logs_listed(struct meta_record_op *op, rt_err err) {
    struct rounds *self = rt_container_of(op, struct rounds, listing);
    self->due.count = 0;
    if (!err && !self->is_stopped)
        due_logs_find(self, broker_kept_names_parse(op->names, op->name_count, &self->arena));
    next_due_log_purge(&self->purge, RT_OK);
}

static void round_fire(struct rt_timer *timer) {
    struct rounds *self = rt_container_of(timer, struct rounds, timer);
    struct broker_topics *topics = self->common.topics;
    if (topics->owners && !broker_peers_is_self_leader(broker_owners_peers(topics->owners))) {
        self->space_rounds = 0;
        return round_schedule(self);
    }
    self->is_running = true;
    broker_topics_hold(topics);
    meta_record_list(topics->storage->context.records, &self->listing,
                     RT_BYTES_LITERAL(BROKER_KEPT_ROOT), &self->arena, NULL, on_kept_logs_listed);
}

static void on_loop_stop(struct broker_common *common) {
    struct rounds *self = rt_container_of(common, struct rounds, common);
    rt_timer_cancel(&self->timer);
    self->is_stopped = true;
    if (!self->is_running) return rt_free(self);
    if (self->is_purging) return broker_purge_cancel(&self->purge);
    meta_record_cancel(&self->listing);
}

static const struct broker_feature_kind rounds_kind = {.name = "purges",
                                                       .on_loop_stop = on_loop_stop};

void broker_purges_start(struct broker_topics *topics) {
    struct rounds *self = RT_NEW(struct rounds);
    broker_common_add(topics, &self->common, &rounds_kind);
    rt_timer_init(&self->timer, topics->loop, round_fire, "broker.purges");
    round_schedule(self);
}

void broker_purges_trigger(struct broker_topics *topics) {
    struct broker_common *common = broker_common_of(topics, &rounds_kind);
    struct rounds *self = common ? rt_container_of(common, struct rounds, common) : NULL;
    if (self && !self->is_running) rt_timer_after(&self->timer, 0);
}
