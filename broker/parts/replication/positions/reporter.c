// Tells other clusters what the subscriptions have acknowledged since the last report. Each step
// keeps its progress in the traveller, so a round can stop at any entry that has to be read.
#include "broker/parts/offsets/offsets.h"
#include "broker/parts/queues/retries/retries.h"
#include "broker/parts/replication/positions/late.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/replicated_subscriptions.h"
#include "broker/parts/replication/restore_hold.h"
#include "broker/topic/marker_entry.h"
#include "broker/topic/mirror.h"

enum {
    NAMED_MAX = 10000,  // a subscription that has passed more entries looks for a snapshot
    NEAR = 1000,        // so many entries are read rather than searched for a snapshot
    // So long after its last consumer a subscription still repeats its state. Later that could undo
    // a seek in another cluster.
    ACTIVE_S = 120
};

// One subscription in one round.
struct telling {
    struct positions *positions;
    struct traveller *traveller;
    const struct broker_acks *acks;
    struct report_writer *report;  // the common one, or the traveller's own that is kept back
    bool has_head;
    uint64_t wanted;  // the entry that has to be read; 0: none
};

static uint64_t log_first(const struct broker_subscription *subscription) {
    return broker_ledger_list_first(managed_ledger_spans(subscription->topic->log));
}

static int64_t flags_of(const struct broker_subscription *subscription) {
    return replication_is_group(subscription) ? replication_group_load(subscription).flags : 0;
}

// Returns the ordinal up to which everything is consumed. Trimming moves a mirror, too.
static uint64_t consumed_of(const struct broker_subscription *subscription) {
    uint64_t done = broker_subscription_acks(subscription)->done;
    if (subscription->is_mirror && done <= log_first(subscription)) return 0;
    return flags_of(subscription) & REPLICATION_GROUP_IS_BEHIND_LOG ? 0 : done;
}

// WRITING

void reporter_send(struct positions *self) {
    held_send(self);
    positions_report(self, &self->report);
}

struct report_item reporter_head(const struct broker_subscription *subscription) {
    struct report_item item = {.kind = REPORT_SUBSCRIPTION,
                               .bytes = rt_bytes_of(subscription->name)};
    item.subscription.class = positions_class_of(subscription);
    const struct replication_group group = replication_group_load(subscription);
    item.subscription.epoch = (uint64_t)group.epoch;
    item.subscription.moved_ms = (uint64_t)group.moved_ms;
    item.subscription.late_epoch = replication_late_epoch(subscription);
    if (group.flags & REPLICATION_GROUP_IS_OF_ACTIVE)
        item.subscription.kinship = REPORT_IS_OF_ACTIVE;
    if ((group.flags & REPLICATION_GROUP_IS_COMMON) && !replication_is_apart(subscription))
        item.subscription.kinship = REPORT_IS_COMMON;
    const int64_t since = replication_since(subscription);
    if (since > 0) item.subscription.since = (uint64_t)since;
    return item;
}

static void head_add(struct report_writer *report, const struct broker_subscription *subscription) {
    const struct report_item item = reporter_head(subscription);
    report_add(report, &item);
}

void reporter_name_all(const struct broker_topic *topic, struct report_writer *report) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (replication_position_travels(at) && !broker_subscription_only_shows(at))
            head_add(report, at);
    }
}

void replication_positions_introduce(struct broker_topic *topic, struct rt_buf *entry) {
    struct report_writer report = {0};
    if (!positions_of(topic)) return;
    positions_replicate_all(topic);
    tombstones_tell(topic, &report);
    reporter_name_all(topic, &report);
    if (report.bytes.size)
        broker_marker_entry_encode(REPLICATION_REPORT, rt_buf_bytes(&report.bytes),
                                   RT_BYTES(NULL, 0), broker_stats_now_ms(topic->topics), entry);
    report_writer_fini(&report);
}

// Any section may be the first one of a promotion's epoch that the other cluster gets.
static void offset_add(struct report_writer *report, const struct broker_subscription *mirror) {
    enum { OUTDATED = REPLICATION_GROUP_GOES_BACK | REPLICATION_GROUP_IS_DELETED };
    const struct replication_group group = replication_group_load(mirror);
    const int64_t offset = broker_mirror_state(mirror).offset;
    if (offset <= 0 || !group.epoch || group.epoch != positions_epoch_min(mirror->topic) ||
        (group.flags & OUTDATED) || broker_mirror_is_of_log_start(mirror))
        return;
    const bool has_leaped = broker_offset_has_leaped(mirror->topic, offset);
    report_add(report,
               &(struct report_item){REPORT_OFFSET, .commit = {(uint64_t)offset, has_leaped}});
}

static void tell(struct telling *self, const struct report_item *item) {
    const struct broker_subscription *subscription = self->traveller->subscription;
    if (self->report == &self->positions->report && self->report->bytes.size >= REPORT_BYTES) {
        reporter_send(self->positions);
        self->has_head = false;
    }
    // An earlier report with the start may have expired, or a crash may have undone it there.
    if (item->kind == REPORT_POSITION && start_add(self->report, subscription))
        self->has_head = false;
    if (!self->has_head) head_add(self->report, subscription);
    if (!self->has_head && subscription->is_mirror) offset_add(self->report, subscription);
    self->has_head = self->traveller->is_begun = true;
    report_add(self->report, item);
}

// THE STEPS. Each returns false if it has to wait.

static bool has_room(const struct telling *self) {
    return self->traveller->held.next.bytes.size < REPORT_BYTES;
}

static bool run_find(struct telling *self, uint64_t ordinal, struct origin_run *run) {
    if (!has_room(self)) return false;
    if (origins_find(&self->positions->origins, ordinal, run)) return true;
    self->wanted = ordinal;
    return false;
}

// No consumer takes the markers behind a mirror's offset away, and a snapshot ends with one.
static bool markers_pass(struct telling *self) {
    struct traveller *traveller = self->traveller;
    struct broker_subscription *mirror = traveller->subscription;
    struct origin_run run;
    while (mirror->is_mirror && !mirror->is_fenced && traveller->passed != self->acks->done &&
           self->acks->done < broker_topic_last_readable(mirror->topic) && consumed_of(mirror)) {
        if (!run_find(self, self->acks->done + 1, &run)) return false;
        if (run.kind == ORIGIN_VOID)
            (void)broker_subscription_pass(mirror, run.last);
        else
            traveller->passed = self->acks->done;
        replication_mirror_trust(mirror);
    }
    return true;
}

// Counts the withheld entries as told. Returns false if there are none.
static bool withheld_pass(struct traveller *traveller) {
    const struct broker_subscription *subscription = traveller->subscription;
    const struct proto_ml_position last =
        replication_cursor_position(subscription->cursor, POSITIONS_WITHHELD);
    if (last.ledger < 0) return false;
    (void)broker_acks_add_upto(
        &traveller->told,
        broker_ordinal_upto(managed_ledger_spans(subscription->topic->log), last));
    return true;
}

static bool snapshot_tell(struct telling *self) {
    struct traveller *traveller = self->traveller;
    struct replicated_subscriptions *snapshots = self->positions->snapshots;
    struct replication_marker marker;
    uint64_t consumed = consumed_of(traveller->subscription);
    uint64_t covered,
        local = replicated_subscriptions_snapshot(snapshots, consumed, &marker, &covered);
    // A cluster that lacks messages is believed only by names (lacks.h), so few new entries get
    // them.
    uint64_t known = traveller->repeats ? traveller->repeated : traveller->told.done;
    bool is_far = consumed > known && consumed - known > NAMED_MAX;
    bool jumps = traveller->repeats || is_far;
    if (!is_far && covered > known) covered = known;
    if (jumps) (void)broker_acks_add_upto(&traveller->told, covered);
    for (size_t i = 0; local > traveller->snapshot && i < marker.count; i++) {
        const struct replication_position *at = &marker.positions[i];
        tell(self, &(struct report_item){REPORT_POSITION, .origin = {at->cluster, at->position,
                                                                     marker.ledger_ms[i]}});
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

static bool floors_tell(struct telling *self) {
    const struct broker_subscription *subscription = self->traveller->subscription;
    struct entry_origin floors[FLOORS];
    if (!self->traveller->repeats || flags_of(subscription) & REPLICATION_GROUP_IS_BEHIND_LOG ||
        (subscription->is_mirror && !consumed_of(subscription)))
        return true;
    if ((self->wanted = floors_find(subscription, self->acks->done, floors))) return false;
    for (size_t i = 0; i < FLOORS; i++) {
        if (floors[i].position.ledger >= 0)
            tell(self,
                 &(struct report_item){REPORT_FLOOR, floors[i], .id = start_id_of(subscription)});
    }
    return true;
}

// Returns the first entry at or behind `at` that is acknowledged and not told; 0: none.
static uint64_t untold_next(const struct telling *self, uint64_t at) {
    const struct broker_acks *told = &self->traveller->told;
    do at = broker_acks_next_acked(self->acks, broker_acks_next_open(told, at));
    while (at && broker_acks_has(told, at));
    return at;
}

static bool acks_tell(struct telling *self) {
    struct broker_acks *told = &self->traveller->told;
    struct origin_run run;
    for (uint64_t at = told->done + 1; (at = untold_next(self, at)); at = run.last + 1) {
        if (!run_find(self, at, &run)) return false;
        uint64_t open = broker_acks_next_open(self->acks, at);
        if (open <= run.last) run.last = open - 1;
        if (run.kind == ORIGIN_NAMED)
            tell(self, &(struct report_item){REPORT_ACKED, run.origin, .count = run.last - at + 1});
        (void)broker_acks_add_range(told, at, run.last);
    }
    return true;
}

static bool retries_tell(struct telling *self) {
    struct broker_ordinal_set *set = &self->traveller->retries;
    struct broker_retry_status status;
    struct origin_run run;
    for (uint64_t at; (at = broker_ordinal_set_next(set, 1));
         (void)broker_ordinal_set_remove(set, at)) {
        if (!broker_retries_of(self->traveller->subscription, at, &status) || !status.failures)
            continue;
        if (!run_find(self, at, &run)) return false;
        if (run.kind != ORIGIN_NAMED) continue;
        tell(self,
             &(struct report_item){REPORT_RETRY, run.origin,
                                   .retry = {status.failures, status.cause_code, status.due_ms}});
    }
    return true;
}

static void partial_tell(struct telling *self, const struct broker_batch_acks *batch,
                         const struct origin_run *run) {
    struct rt_buf words = {0};
    struct rt_writer w = rt_writer_into(&words);
    for (size_t i = 0; i < batch->word_count; i++) rt_write_be64(&w, batch->words[i]);
    tell(self, &(struct report_item){REPORT_PARTIAL, run->origin, rt_buf_bytes(&words),
                                     .count = self->positions->origins.messages});
    rt_buf_fini(&words);
}

static bool partials_tell(struct telling *self) {
    struct traveller *traveller = self->traveller;
    const struct origins *origins = &self->positions->origins;
    struct origin_run run;
    for (uint64_t at; (at = broker_ordinal_set_next(&traveller->partials, 1));
         (void)broker_ordinal_set_remove(&traveller->partials, at)) {
        const struct broker_batch_acks *batch = broker_acks_batch(self->acks, at);
        if (!batch || batch->word_count > REPORT_BYTES / sizeof(uint64_t)) continue;
        if (origins->counted != at) self->wanted = at;
        if (self->wanted || !run_find(self, at, &run)) return false;
        if (run.kind == ORIGIN_NAMED && origins->messages) partial_tell(self, batch, &run);
    }
    return true;
}

// The other cluster binds its copy to its own log start whenever it creates or resets it. That may
// be higher than any here, so the start is told even if this cluster has deleted nothing.
static void log_start_tell(struct telling *self) {
    const struct broker_subscription *subscription = self->traveller->subscription;
    if (!self->traveller->repeats || !positions_lead(subscription->topic)) return;
    const int64_t start = broker_offsets_kept_from(subscription);
    if (start >= 0) tell(self, &(struct report_item){REPORT_KEEPS, .offset = (uint64_t)start});
}

// The name of a new subscription does not wait, since it makes the standby keep the messages.
static void report_choose(struct telling *self) {
    const struct broker_subscription *subscription = self->traveller->subscription;
    self->report = &self->positions->report;
    if (!held_is_needed(self->traveller)) return;
    if (!replication_position_was_told(subscription) &&
        !broker_subscription_only_shows(subscription))
        head_add(self->report, subscription);
    self->report = &self->traveller->held.next;
}

static bool news_tell(struct telling *self) {
    struct traveller *traveller = self->traveller;
    struct broker_subscription *subscription = traveller->subscription;
    if (replication_mirror_is_displaced(subscription)) return true;
    if ((self->wanted = start_tell(traveller)) || !markers_pass(self)) return false;
    uint64_t now_ns = rt_loop_now(subscription->topic->loop);
    if (!traveller->has_news) {
        traveller->is_active &=
            subscription->is_mirror || now_ns - traveller->told_ns < ACTIVE_S * RT_NS_PER_S;
        return true;
    }
    if (!has_room(self)) return false;
    report_choose(self);
    (void)broker_acks_add_upto(&traveller->told, log_first(subscription));
    const bool tells_only_names = withheld_pass(traveller) || replication_is_held(subscription) ||
                                  start_holds_positions(subscription);
    if (!tells_only_names && !snapshot_tell(self)) return false;
    if (!acks_tell(self) || !retries_tell(self) || !partials_tell(self)) return false;
    if (!tells_only_names && !floors_tell(self)) return false;
    log_start_tell(self);
    // After a reset to the start of the log there is no other item. Nor is there for an unused
    // subscription, which a standby has to know.
    bool has_resets = replication_is_group(subscription) ||
                      replication_group_load(subscription).epoch ||
                      positions_lead(subscription->topic);
    if (has_resets && (traveller->is_begun || traveller->repeats))
        tell(self, &(struct report_item){.kind = REPORT_COMPLETE});
    if (traveller->is_begun || !subscription->is_mirror) traveller->told_ns = now_ns;
    traveller->has_news = traveller->repeats = traveller->has_searched = false;
    traveller->is_begun = false;
    replication_cursor_position_set(
        subscription->cursor, POSITIONS_TOLD,
        broker_position_of(managed_ledger_spans(subscription->topic->log), traveller->told.done));
    return true;
}

// The subscriptions take turns at reading, so that one far behind holds no other one up.
bool reporter_run(struct positions *self) {
    struct telling reader = {0};
    bool is_done = true, holds = false;
    for (struct broker_subscription *at = self->part.topic->subscriptions; at; at = at->hh.next) {
        struct telling telling = {self, traveller_find(at), .acks = broker_subscription_acks(at)};
        if (!telling.traveller || !replication_position_travels(at)) continue;
        const bool has_told_all = news_tell(&telling);
        held_ask(telling.traveller);
        holds |= telling.report == &telling.traveller->held.next;
        if (has_told_all) continue;
        is_done = false;
        if (telling.wanted &&
            (!reader.wanted || telling.traveller->read_turn < reader.traveller->read_turn))
            reader = telling;
    }
    if (reader.wanted && !self->origins.is_reading) {
        reader.traveller->read_turn = ++self->read_turns;
        origins_read(&self->origins, reader.wanted);
    }
    // The start of a subscription has to be in front of its report that is kept back.
    if (is_done || holds) reporter_send(self);
    return is_done;
}
