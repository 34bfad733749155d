#include "broker/parts/standby/review.h"

#include "broker/parts/parts.h"
#include "broker/parts/replication/policy.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/remote.h"
#include "broker/parts/replication/replication.h"

enum { READ_COUNT = 500, READ_BYTES = 1 << 20 };
// After so long without progress trimming goes on: a quota must free disks during an outage.
enum { PATIENCE_S = 25 };
enum { STALLS_MAX = 8 };  // further ones do not lengthen the pause

static const struct broker_subscription *cursor_of(const struct standby_review *self) {
    const struct broker_topic *topic = self->topic;
    const bool is_on = topic->state == BROKER_TOPIC_READY && topic->settings.standby;
    return is_on ? replication_partner_cursor(topic) : NULL;
}

// Returns false if it has to wait.
static bool entry_review(const struct standby_review *self,
                         const struct broker_subscription *cursor,
                         const struct managed_entry *entry) {
    struct broker_entry_facts facts;
    struct rt_bytes schema;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) || !facts.has_txn ||
        !replication_entry_is_for(facts.parts.metadata, broker_replication_cluster(cursor),
                                  &schema))
        return true;
    return self->sees(cursor, entry, &facts) != BROKER_SIGHT_WAITS;
}

static void read_take(struct standby_review *self, const struct broker_subscription *cursor,
                      rt_err err) {
    const struct managed_read *read = &self->read;
    uint64_t passed = err == RT_ENOTFOUND ? read->gone : 0;
    if (err == RT_ECORRUPT) passed = read->first;  // broker/storage/log/absence.h
    for (unsigned i = 0; !err && i < read->count && entry_review(self, cursor, &read->entries[i]);
         i++)
        passed = read->entries[i].ordinal;
    if (passed < read->first) {
        self->stalls += self->stalls < STALLS_MAX;
        return rt_timer_after(&self->again, replication_pause_ms(self->stalls) * RT_NS_PER_MS);
    }
    self->stalls = 0;
    // The range may have got another front during the read.
    if (broker_unreviewed_load(cursor).before + 1 == read->first)
        broker_unreviewed_pass(cursor, passed);
}

static void on_read(struct managed_read *read, rt_err err) {
    struct standby_review *self = rt_container_of(read, struct standby_review, read);
    const struct broker_subscription *cursor = cursor_of(self);
    if (cursor) read_take(self, cursor, err);
    managed_read_fini(read);
    self->is_reading = false;
    (void)standby_review_run(self);
    broker_topic_drop(self->topic);
}

static void read_begin(struct standby_review *self, struct broker_taken range) {
    const uint64_t count = self->stalls ? 1 : range.last - range.before;
    self->read =
        (struct managed_read){.first = range.before + 1,
                              .count_max = count < READ_COUNT ? (unsigned)count : READ_COUNT,
                              .size_max = READ_BYTES};
    if (!self->stalls) self->progress_ns = rt_loop_now(self->topic->loop);
    self->is_reading = true;
    broker_topic_hold(self->topic);
    managed_ledger_read(self->topic->log, &self->read, on_read);
}

uint64_t standby_review_run(struct standby_review *self) {
    const struct broker_subscription *cursor = cursor_of(self);
    if (!cursor) return UINT64_MAX;
    struct broker_taken range = broker_unreviewed_load(cursor);
    if (range.last > self->loaded) range.last = self->loaded;
    if (range.last <= range.before || !broker_part_of(self->topic, &broker_part_transactions)) {
        broker_unreviewed_pass(cursor, UINT64_MAX);
        self->stalls = 0;
        rt_timer_cancel(&self->again);
        return UINT64_MAX;
    }
    if (!self->is_reading && !rt_timer_is_armed(&self->again)) read_begin(self, range);
    const uint64_t stood_ns = rt_loop_now(self->topic->loop) - self->progress_ns;
    return stood_ns < PATIENCE_S * RT_NS_PER_S ? range.before : UINT64_MAX;
}

static void again_fire(struct rt_timer *timer) {
    (void)standby_review_run(rt_container_of(timer, struct standby_review, again));
}

void standby_review_init(struct standby_review *self, struct broker_topic *topic,
                         standby_review_fn *sees) {
    *self = (struct standby_review){.topic = topic, .sees = sees};
    if (topic->name.is_persistent)
        self->loaded = broker_ledger_list_last(managed_ledger_spans(topic->log));
    rt_timer_init(&self->again, topic->loop, again_fire, "broker.standby_review");
}

void standby_review_close(struct standby_review *self) {
    rt_timer_cancel(&self->again);
}
