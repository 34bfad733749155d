// A round reads the topic's record. If the number of partitions has changed, the round lists the
// cursors of the first and the last partition. A follower outlives its watch until the metadata
// client has released it.
#include "broker/service/partitions_watch.h"

#include <assert.h>

#include "broker/names/internal_clients.h"
#include "broker/records/partitions.h"
#include "meta/client/records.h"
#include "runtime/backoff.h"

enum { SUBSCRIPTIONS_ROUNDS_MAX = 240 };
// Polled because other brokers create the subscriptions of new partitions, and the follower's one
// watch is on the topic's record.
enum { SUBSCRIPTIONS_POLL_MS = 250 };

struct partitions_follower {
    struct broker_partitions_watch *watch;  // NULL: it has ended
    struct broker_service *service;
    struct rt_buf record_path, log_path;
    struct meta_record_op op;
    struct meta_client_watch change;
    struct rt_arena arena;  // of one round
    struct rt_timer again;
    uint32_t found;        // a new number in the record, or 0
    size_t subscriptions;  // of the first partition
    unsigned waited_rounds;
    bool is_busy, has_changed;  // a round is under way; the record has changed during it
};

// While the session with the metadata service is being replaced, a watch cannot be cancelled. It
// fires when the session ends.
static void follower_maybe_free(struct partitions_follower *self) {
    struct broker_service *service = self->service;
    const struct rt_list *registrations = &self->change.registrations;
    if (self->is_busy) return;
    meta_records_unwatch(broker_service_records(service), &self->change);
    if (registrations->next && !rt_list_is_empty(registrations)) return;
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->record_path);
    rt_buf_fini(&self->log_path);
    rt_free(self);
    broker_service_unref(service);
}

// With a delay of 0, the next round waits for a change of the record.
static void round_end(struct partitions_follower *self, uint64_t delay_ms) {
    self->is_busy = false;
    rt_arena_fini(&self->arena);
    if (!self->watch) return follower_maybe_free(self);
    if (delay_ms || self->has_changed) rt_timer_after(&self->again, delay_ms * RT_NS_PER_MS);
}

static void change_report(struct partitions_follower *self) {
    struct broker_partitions_watch *watch = self->watch;
    watch->partitions = self->found;
    self->waited_rounds = 0;
    round_end(self, 0);
    watch->changed(watch);
}

// SUBSCRIPTIONS

// Replicators, deduplication, compaction and holders create their cursors themselves.
static bool is_user_subscription(struct rt_bytes cursor) {
    return !rt_bytes_starts_with(cursor, RT_BYTES_LITERAL("pulsar.")) &&
           !rt_bytes_starts_with(cursor, RT_BYTES_LITERAL("__")) && !broker_label_is_own(cursor);
}

static size_t subscription_count(const struct rt_bytes *cursors, size_t count) {
    size_t subscriptions = 0;
    for (size_t i = 0; i < count; i++) subscriptions += is_user_subscription(cursors[i]);
    return subscriptions;
}

static void cursors_list(struct partitions_follower *self, uint32_t partition,
                         meta_record_done_fn *done) {
    const char *path = rt_arena_print(&self->arena, "%.*s-partition-%u", (int)self->log_path.size,
                                      (const char *)self->log_path.data, partition);
    meta_record_list(broker_service_records(self->service), &self->op, rt_bytes_of(path),
                     &self->arena, NULL, done);
}

static void on_last_partition_listed(struct meta_record_op *op, rt_err err) {
    struct partitions_follower *self = rt_container_of(op, struct partitions_follower, op);
    if (!self->watch) return round_end(self, 0);
    bool has_all = !err && subscription_count(op->names, op->name_count) >= self->subscriptions;
    if (has_all || ++self->waited_rounds >= SUBSCRIPTIONS_ROUNDS_MAX) return change_report(self);
    round_end(self, SUBSCRIPTIONS_POLL_MS);
}

static void on_first_partition_listed(struct meta_record_op *op, rt_err err) {
    struct partitions_follower *self = rt_container_of(op, struct partitions_follower, op);
    if (!self->watch || (err && err != RT_ENOTFOUND))
        return round_end(self, RT_RETRY_NORMAL.first_ms);
    self->subscriptions = err ? 0 : subscription_count(op->names, op->name_count);
    if (!self->subscriptions) return change_report(self);
    cursors_list(self, self->found - 1, on_last_partition_listed);
}

// THE RECORD

static void on_partitioned_record_read(struct meta_record_op *op, rt_err err) {
    struct partitions_follower *self = rt_container_of(op, struct partitions_follower, op);
    self->found = 0;
    if (!self->watch || err)
        return round_end(self, err == RT_ENOTFOUND ? 0 : RT_RETRY_NORMAL.first_ms);
    const struct broker_partitions record = broker_partitions_read(op->data);
    if (record.count == self->watch->partitions) self->waited_rounds = 0;
    if (!record.count || record.is_deleted || record.count == self->watch->partitions)
        return round_end(self, 0);
    self->found = record.count;
    cursors_list(self, 0, on_first_partition_listed);
}

static void round_begin(struct rt_timer *again) {
    struct partitions_follower *self = rt_container_of(again, struct partitions_follower, again);
    assert(self->watch && !self->is_busy);
    self->is_busy = true;
    self->has_changed = false;
    meta_record_follow(broker_service_records(self->service), &self->op,
                       rt_buf_bytes(&self->record_path), &self->arena, &self->change,
                       on_partitioned_record_read);
}

// Also called at the end of the session, after which changes are not reported.
static void on_record_changed(struct meta_client_watch *change,
                              const struct proto_zk_event *event) {
    struct partitions_follower *self = rt_container_of(change, struct partitions_follower, change);
    (void)event;
    self->has_changed = true;
    if (!self->is_busy) round_end(self, 0);
}

void broker_partitions_watch_start(struct broker_partitions_watch *watch,
                                   struct broker_service *service, const struct broker_name *name) {
    assert(!watch->follower && name->is_persistent && name->partition < 0);
    struct partitions_follower *self = watch->follower = RT_NEW(struct partitions_follower);
    self->watch = watch;
    self->service = service;
    self->change.fired = on_record_changed;
    broker_partitions_path(name, &self->record_path);
    rt_buf_print(&self->log_path, "/managed-ledgers/");
    broker_name_to_managed_ledger(name, &self->log_path);
    rt_timer_init(&self->again, service->loop, round_begin, "broker.partitions_watch");
    broker_service_ref(service);
    round_begin(&self->again);
}

bool broker_partitions_watch_is_growing(const struct broker_partitions_watch *watch) {
    return watch->follower && watch->follower->found > watch->partitions;
}

void broker_partitions_watch_end(struct broker_partitions_watch *watch) {
    struct partitions_follower *self = watch->follower;
    if (!self) return;
    watch->follower = NULL;
    self->watch = NULL;
    rt_timer_cancel(&self->again);
    if (self->is_busy) meta_record_cancel(&self->op);
    follower_maybe_free(self);
}
