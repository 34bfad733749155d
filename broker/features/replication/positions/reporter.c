// Tells other clusters what the subscriptions have acknowledged since the last report. Each step
// saves its progress in `struct traveller`, so a round can pause whenever an entry has to be read.
#include "broker/features/queues/retries/retries.h"
#include "broker/features/replication/positions/state.h"
#include "broker/features/replication/replicated_subscriptions.h"
#include "broker/features/replication/restore_hold.h"

enum {
    NAMED_MAX = 10000,  // a subscription that has passed more entries looks for a snapshot
    NEAR = 1000,        // so many entries are read rather than searched for a snapshot
    // A subscription still resends its state for this long after its last consumer has left.
    // Resending it later could undo a seek in another cluster.
    ACTIVE_S = 120
};

// One subscription in one round.
struct telling {
    struct positions *positions;
    struct traveller *traveller;
    const struct broker_acks *acks;
    bool has_head;
    uint64_t wanted;  // the entry that has to be read; 0: none
};

static uint64_t log_start_ordinal(const struct broker_subscription *subscription) {
    return broker_ledger_list_first(managed_ledger_spans(subscription->topic->log));
}

static int64_t flags_of(const struct broker_subscription *subscription) {
    return replication_is_group(subscription) ? replication_group_load(subscription).flags : 0;
}

// Returns the ordinal up to which everything is consumed. A mirror that only trimming has moved
// gives 0.
static uint64_t consumed_ordinal_of(const struct broker_subscription *subscription) {
    uint64_t done = broker_subscription_acks(subscription)->done;
    if (subscription->is_mirror && done <= log_start_ordinal(subscription)) return 0;
    return flags_of(subscription) & REPLICATION_GROUP_IS_BEHIND_LOG ? 0 : done;
}

// WRITING

void reporter_send(struct positions *self) {
    if (!self->report.bytes.size) return;
    replicated_subscriptions_report(self->snapshots, rt_buf_bytes(&self->report.bytes));
    report_writer_fini(&self->report);
}

struct report_item reporter_section_header(const struct broker_subscription *subscription) {
    struct report_item item = {.kind = REPORT_SUBSCRIPTION,
                               .bytes = rt_bytes_of(subscription->name)};
    item.subscription.class = positions_report_class_of(subscription);
    const struct replication_group group = replication_group_load(subscription);
    item.subscription.epoch = (uint64_t)group.epoch;
    item.subscription.moved_ms = (uint64_t)group.moved_ms;
    if (group.flags & REPLICATION_GROUP_IS_COMMON) item.subscription.kinship = REPORT_IS_COMMON;
    return item;
}

static void section_header_add(struct report_writer *report,
                               const struct broker_subscription *subscription) {
    const struct report_item item = reporter_section_header(subscription);
    report_add(report, &item);
}

static void item_report(struct telling *self, const struct report_item *item) {
    const struct broker_subscription *subscription = self->traveller->subscription;
    struct report_writer *report = &self->positions->report;
    if (report->bytes.size >= REPORT_BYTES) {
        reporter_send(self->positions);
        self->has_head = false;
    }
    if (!self->has_head) section_header_add(report, subscription);
    self->has_head = self->traveller->is_begun = true;
    report_add(report, item);
}

// THE STEPS. Each returns false if it has to wait.

static bool run_find(struct telling *self, uint64_t ordinal, struct origin_run *run) {
    if (origins_find(&self->positions->origins, ordinal, run)) return true;
    self->wanted = ordinal;
    return false;
}

// Moves a mirror past the markers that follow its offset. No consumer acknowledges them, and a
// snapshot ends with one.
static bool markers_skip(struct telling *self) {
    struct traveller *traveller = self->traveller;
    struct broker_subscription *mirror = traveller->subscription;
    struct origin_run run;
    while (mirror->is_mirror && !mirror->is_fenced && traveller->passed != self->acks->done &&
           self->acks->done < broker_topic_last_readable(mirror->topic) &&
           consumed_ordinal_of(mirror)) {
        if (!run_find(self, self->acks->done + 1, &run)) return false;
        if (run.kind == ORIGIN_VOID)
            (void)broker_subscription_pass(mirror, run.last);
        else
            traveller->passed = self->acks->done;
        replication_mirror_trust(mirror);
    }
    return true;
}

// Counts the withheld entries as reported. Returns false if there are none.
static bool withheld_entries_mark_reported(struct traveller *traveller) {
    const struct broker_subscription *subscription = traveller->subscription;
    const struct proto_ml_position last =
        replication_cursor_position(subscription->cursor, POSITIONS_WITHHELD);
    if (last.ledger < 0) return false;
    (void)broker_acks_add_upto(
        &traveller->told,
        broker_ordinal_upto(managed_ledger_spans(subscription->topic->log), last));
    return true;
}

static bool snapshot_report(struct telling *self) {
    struct traveller *traveller = self->traveller;
    struct replicated_subscriptions *snapshots = self->positions->snapshots;
    struct replication_marker marker;
    uint64_t consumed = consumed_ordinal_of(traveller->subscription);
    uint64_t covered,
        local = replicated_subscriptions_snapshot(snapshots, consumed, &marker, &covered);
    // Lists up to NAMED_MAX new entries even if a snapshot covers them. If this cluster lacks
    // messages, the receiver accepts only listed entries (lacks.h).
    uint64_t known = traveller->repeats ? traveller->repeated : traveller->told.done;
    bool is_far = consumed > known && consumed - known > NAMED_MAX;
    bool jumps = traveller->repeats || is_far;
    if (!is_far && covered > known) covered = known;
    if (jumps) (void)broker_acks_add_upto(&traveller->told, covered);
    for (size_t i = 0; local > traveller->snapshot && i < marker.count; i++) {
        const struct replication_position *at = &marker.positions[i];
        item_report(
            self, &(struct report_item){
                      REPORT_POSITION, .origin = {at->cluster, at->position, marker.ledger_ms[i]}});
    }
    if (local > traveller->snapshot) traveller->snapshot = local;
    if (!jumps || consumed <= traveller->told.done + NEAR) return true;
    if (replicated_subscriptions_is_searching(snapshots)) return false;
    if (traveller->has_searched) return true;
    uint64_t after = traveller->told.done;
    replicated_subscriptions_search(
        snapshots, after > traveller->searched ? after : traveller->searched, consumed);
    traveller->has_searched = true;
    traveller->searched = consumed;
    return !replicated_subscriptions_is_searching(snapshots);
}

// Returns the first entry at or after `at` that is acknowledged and not reported, or 0.
static uint64_t next_unreported(const struct telling *self, uint64_t at) {
    const struct broker_acks *told = &self->traveller->told;
    do at = broker_acks_next_acked(self->acks, broker_acks_next_open(told, at));
    while (at && broker_acks_has(told, at));
    return at;
}

static bool acks_report(struct telling *self) {
    struct broker_acks *told = &self->traveller->told;
    struct origin_run run;
    for (uint64_t at = told->done + 1; (at = next_unreported(self, at)); at = run.last + 1) {
        if (!run_find(self, at, &run)) return false;
        uint64_t open = broker_acks_next_open(self->acks, at);
        if (open <= run.last) run.last = open - 1;
        if (run.kind == ORIGIN_NAMED)
            item_report(
                self, &(struct report_item){REPORT_ACKED, run.origin, .count = run.last - at + 1});
        (void)broker_acks_add_range(told, at, run.last);
    }
    return true;
}

static bool retries_report(struct telling *self) {
    struct broker_ordinal_set *set = &self->traveller->retries;
    struct broker_retry_status status;
    struct origin_run run;
    for (uint64_t at; (at = broker_ordinal_set_next(set, 1));
         (void)broker_ordinal_set_remove(set, at)) {
        if (!broker_retries_get_status(self->traveller->subscription, at, &status) ||
            !status.failures)
            continue;
        if (!run_find(self, at, &run)) return false;
        if (run.kind != ORIGIN_NAMED) continue;
        item_report(self, &(struct report_item){
                              REPORT_RETRY, run.origin,
                              .retry = {status.failures, status.cause_code, status.due_ms}});
    }
    return true;
}

static void batch_ack_report(struct telling *self, const struct broker_batch_acks *batch,
                             const struct origin_run *run) {
    struct rt_buf words = {0};
    struct rt_writer w = rt_writer_into(&words);
    for (size_t i = 0; i < batch->word_count; i++) rt_write_be64(&w, batch->words[i]);
    item_report(self, &(struct report_item){REPORT_PARTIAL, run->origin, rt_buf_bytes(&words),
                                            .count = self->positions->origins.messages});
    rt_buf_fini(&words);
}

static bool batch_acks_report(struct telling *self) {
    struct traveller *traveller = self->traveller;
    const struct origins *origins = &self->positions->origins;
    struct origin_run run;
    for (uint64_t at; (at = broker_ordinal_set_next(&traveller->partials, 1));
         (void)broker_ordinal_set_remove(&traveller->partials, at)) {
        const struct broker_batch_acks *batch = broker_acks_batch(self->acks, at);
        if (!batch || batch->word_count > REPORT_BYTES / sizeof(uint64_t)) continue;
        if (origins->counted != at) self->wanted = at;
        if (self->wanted || !run_find(self, at, &run)) return false;
        if (run.kind == ORIGIN_NAMED && origins->messages) batch_ack_report(self, batch, &run);
    }
    return true;
}

static bool changes_report(struct telling *self) {
    struct traveller *traveller = self->traveller;
    struct broker_subscription *subscription = traveller->subscription;
    if (replication_mirror_is_past_trusted(subscription)) return true;
    if (!markers_skip(self)) return false;
    uint64_t now_ns = rt_loop_now(subscription->topic->loop);
    if (!traveller->has_news) {
        traveller->is_active &=
            subscription->is_mirror || now_ns - traveller->told_ns < ACTIVE_S * RT_NS_PER_S;
        return true;
    }
    (void)broker_acks_add_upto(&traveller->told, log_start_ordinal(subscription));
    const bool tells_only_names =
        withheld_entries_mark_reported(traveller) || replication_is_held(subscription);
    if (!tells_only_names && !snapshot_report(self)) return false;
    if (!acks_report(self) || !retries_report(self) || !batch_acks_report(self)) return false;
    // After a reset to the log's start, REPORT_COMPLETE is the only item to report.
    if (replication_is_group(subscription) && (traveller->is_begun || traveller->repeats))
        item_report(self, &(struct report_item){.kind = REPORT_COMPLETE});
    if (traveller->is_begun || !subscription->is_mirror) traveller->told_ns = now_ns;
    traveller->has_news = traveller->repeats = traveller->has_searched = false;
    traveller->is_begun = false;
    replication_cursor_position_set(
        subscription->cursor, POSITIONS_TOLD,
        broker_position_of(managed_ledger_spans(subscription->topic->log), traveller->told.done));
    return true;
}

// The subscriptions take turns at reading, so that one that lags does not delay the others.
bool reporter_report_all(struct positions *self) {
    struct telling reader = {0};
    bool is_done = true;
    for (struct broker_subscription *at = self->feature.topic->subscriptions; at;
         at = at->hh.next) {
        struct telling telling = {self, traveller_find(at), .acks = broker_subscription_acks(at)};
        if (!telling.traveller || !replication_position_is_replicated(at)) continue;
        if (changes_report(&telling)) continue;
        is_done = false;
        if (telling.wanted &&
            (!reader.wanted || telling.traveller->read_turn < reader.traveller->read_turn))
            reader = telling;
    }
    if (reader.wanted && !self->origins.is_reading) {
        reader.traveller->read_turn = ++self->read_turns;
        origins_read(&self->origins, reader.wanted);
    }
    if (is_done) reporter_send(self);
    return is_done;
}
