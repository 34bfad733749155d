// Applies the position reports of other clusters, one section at a time. A section is the items
// about one subscription. Processing can pause at any entry that has to be read, and looks the
// subscription up again when it resumes.
#include <stdlib.h>

#include "broker/features/queues/retries/retries.h"
#include "broker/features/replication/markers.h"
#include "broker/features/replication/positions/arrival.h"
#include "broker/features/replication/positions/lacks.h"
#include "broker/features/replication/replicated_subscriptions.h"
#include "broker/features/replication/restore_hold.h"
#include "broker/topic/mirror.h"
#include "runtime/log.h"

enum {
    QUEUE_BYTES = 16 << 20,
    TURN_ENTRIES = 16384,  // runs and single acknowledgements
    // Polled because a section waits for things that keep no waiters: a fenced subscription, its
    // store of retries, or a log that could not be read.
    SECTION_POLL_MS = 100,
    WAITS_MAX = 50  // of one section
};

struct queued {
    struct rt_list link;
    struct rt_bytes cluster, report;
};

// The last entry of a cluster that a section names. The search for its entries ends there.
struct horizon {
    struct entry_origin origin;
    uint64_t ordinal;  // of an entry of this cluster; else 0
    bool is_passed;
};

struct section {
    struct arrival arrival;
    struct rt_buf items, horizons;       // ACKED, PARTIAL and RETRY, by origin
    uint64_t position;                   // the subscription has consumed up to this ordinal
    uint64_t at;                     // the search has looked at the entries in front of this one
    unsigned waits;
};

struct intake {
    struct positions *positions;
    struct rt_list queue;  // the first one is being applied
    size_t bytes;
    struct report_reader reader;
    bool is_open, has_section;
    bool tells_only_names;  // the rest of the report, behind a REPORT_START
    struct section section;
    struct broker_wait creation;
    struct rt_timer timer;
    uint64_t wanted;  // the entry whose read it waits for; 0: none

    // These belong to the section's subscription, and are valid within one turn.
    struct broker_subscription *subscription;
    struct traveller *traveller;
    const struct broker_acks *acks;
    uint64_t work;
};

static struct broker_topic *topic_of(const struct intake *self) {
    return self->positions->feature.topic;
}

static struct queued *first_report_of(const struct intake *self) {
    return rt_container_of(self->queue.next, struct queued, link);
}

// THE ITEMS OF A SECTION

static int64_t last_entry_of(const struct report_item *item) {
    return item->origin.position.entry +
           (item->kind == REPORT_ACKED ? (int64_t)item->count - 1 : 0);
}

static int item_compare(const void *a, const void *b) {
    const struct entry_origin *one = &((const struct report_item *)a)->origin;
    const struct entry_origin *other = &((const struct report_item *)b)->origin;
    int order = entry_origin_compare_ledgers(one, other);
    return order ? order : broker_position_compare(one->position, other->position);
}

// Returns the first item that does not end before the entry.
static const struct report_item *item_find(const struct section *section,
                                           const struct entry_origin *origin) {
    const struct report_item *items = (const void *)section->items.data;
    size_t low = 0, high = section->items.size / sizeof(*items);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = entry_origin_compare_ledgers(&items[middle].origin, origin);
        if (order ? order < 0 : last_entry_of(&items[middle]) < origin->position.entry)
            low = middle + 1;
        else
            high = middle;
    }
    return items + low;
}

static struct horizon *cluster_horizon_find(const struct section *section,
                                            struct rt_bytes cluster) {
    struct horizon *all = (void *)section->horizons.data;
    for (size_t i = 0; i < section->horizons.size / sizeof(*all); i++) {
        if (rt_bytes_equal(all[i].origin.cluster, cluster)) return &all[i];
    }
    return NULL;
}

// Adds an item to the section. Ignores items about a third cluster that lack a ledger date, since
// that cluster may have reused a position.
static void item_keep(struct intake *self, const struct report_item *item) {
    struct section *section = &self->section;
    const struct broker_topic *topic = topic_of(self);
    struct horizon last = {.origin = item->origin};
    struct horizon *horizon = cluster_horizon_find(section, item->origin.cluster);
    bool is_own = rt_bytes_equal(item->origin.cluster, rt_bytes_of(topic->topics->spaces.cluster));
    if (!item->origin.ledger_ms && !is_own &&
        !rt_bytes_equal(item->origin.cluster, section->arrival.cluster))
        return;
    if (!horizon && section->horizons.size / sizeof(last) > REPLICATION_POSITIONS_MAX) return;
    rt_buf_append(&section->items, RT_BYTES(item, sizeof(*item)));
    last.origin.position.entry = last_entry_of(item);
    if (is_own) {
        last.ordinal = broker_ordinal_upto(managed_ledger_spans(topic->log), last.origin.position);
        last.is_passed = !last.ordinal;
    }
    if (!horizon) return rt_buf_append(&section->horizons, RT_BYTES(&last, sizeof(last)));
    if (horizon->origin.ledger_ms > last.origin.ledger_ms)
        last.origin.ledger_ms = horizon->origin.ledger_ms;
    horizon->origin.ledger_ms = last.origin.ledger_ms;
    if (broker_position_compare(horizon->origin.position, last.origin.position) < 0)
        *horizon = last;
}

static void section_add_item(struct intake *self, const struct report_item *item) {
    struct section *section = &self->section;
    const struct entry_origin *origin = &item->origin;
    switch (item->kind) {
    case REPORT_POSITION:
        if (!self->tells_only_names &&
            rt_bytes_equal(origin->cluster, rt_bytes_of(topic_of(self)->topics->spaces.cluster)))
            section->position = replicated_subscriptions_own_ordinal(
                self->positions->snapshots, origin->position, origin->ledger_ms);
        return;
    case REPORT_COMPLETE: section->arrival.is_complete = true; return;
    case REPORT_DELETED:
        section->arrival.deleted_ms = item->deletion.time_ms;
        section->arrival.heard_ms = item->deletion.heard_ms;
        return;
    case REPORT_ACKED:
    case REPORT_PARTIAL:
    case REPORT_RETRY: return item_keep(self, item);
    case REPORT_START: self->tells_only_names = true; return;
    default: return;
    }
}

static void section_read(struct intake *self, const struct report_item *head) {
    struct section *section = &self->section;
    struct report_reader ahead = self->reader;
    struct report_item item;
    section->arrival = (struct arrival){.cluster = first_report_of(self)->cluster, .head = *head};
    for (; !report_next(&ahead, &item) && item.kind != REPORT_SUBSCRIPTION; self->reader = ahead)
        section_add_item(self, &item);
    if (section->items.size)
        qsort(section->items.data, section->items.size / sizeof(item), sizeof(item), item_compare);
    self->has_section = true;
}

static void section_end(struct intake *self) {
    rt_buf_fini(&self->section.items);
    rt_buf_fini(&self->section.horizons);
    self->section = (struct section){0};
    self->has_section = false;
}

// THE STEPS. Each returns false if it has to wait.

static bool entry_origin_await(struct intake *self, uint64_t ordinal) {
    self->wanted = ordinal;
    origins_read(&self->positions->origins, ordinal);
    return false;
}

static bool work_quota_spend(struct intake *self) {
    if (self->work++ < TURN_ENTRIES) return true;
    rt_timer_after(&self->timer, 0);
    return false;
}

// Returns false if the section has waited long enough.
static bool section_try_wait(struct intake *self) {
    bool waits = self->section.waits++ < WAITS_MAX;
    if (waits) rt_timer_after(&self->timer, SECTION_POLL_MS * RT_NS_PER_MS);
    return waits;
}

// Acknowledges a range, and returns whether any of it is new. The range is not reported onwards:
// the report's sender tells the other clusters.
static bool range_ack(struct intake *self, uint64_t first, uint64_t last) {
    bool is_new = broker_acks_next_open(self->acks, first) <= last;
    if (is_new && first <= self->acks->done + 1)
        (void)broker_subscription_pass(self->subscription, last);
    for (uint64_t at = first; (at = broker_acks_next_open(self->acks, at)) <= last; at++) {
        (void)broker_subscription_ack(self->subscription, at, NULL, 0);
        self->work++;
    }
    (void)broker_acks_add_range(&self->traveller->told, first, last);
    return is_new;
}

// Finds the run at `ordinal`, cut to a size that can be acknowledged in one turn.
static bool run_find(struct intake *self, uint64_t ordinal, struct origin_run *run) {
    if (!work_quota_spend(self)) return false;
    if (!origins_find(&self->positions->origins, ordinal, run))
        return entry_origin_await(self, ordinal);
    if (run->last - ordinal >= TURN_ENTRIES) run->last = ordinal + TURN_ENTRIES - 1;
    return true;
}

// Stops withholding once the sender has consumed the withheld entries itself. Snapshots may then be
// reported again.
static void withheld_entries_release(struct intake *self) {
    struct managed_cursor *cursor = self->subscription->cursor;
    const struct proto_ml_position last = replication_cursor_position(cursor, POSITIONS_WITHHELD);
    if (last.ledger >= 0 &&
        self->section.position >
            broker_ordinal_upto(managed_ledger_spans(topic_of(self)->log), last))
        replication_cursor_position_set(cursor, POSITIONS_WITHHELD,
                                        (struct proto_ml_position){-1, -1});
}

// Returns the last entry of the run's origin that the sender may lack, or 0.
static uint64_t last_entry_sender_may_lack(const struct intake *self, const struct origin_run *run,
                                           struct broker_taken gap) {
    if (run->kind == ORIGIN_VOID) return 0;
    const uint64_t lacked = replication_lacks_last_ordinal(
        self->subscription, self->section.arrival.cluster, run->origin.cluster);
    const bool is_own =
        rt_bytes_equal(run->origin.cluster, rt_bytes_of(topic_of(self)->topics->spaces.cluster));
    return is_own && run->last > gap.before && gap.last > lacked ? gap.last : lacked;
}

static bool position_apply(struct intake *self, uint64_t position) {
    struct arrival *arrival = &self->section.arrival;
    struct broker_subscription *subscription = self->subscription;
    uint64_t *sifted = &self->traveller->sifted;
    if (position <= self->acks->done) return true;
    uint64_t doubtful =
        replication_lacks_last_ordinal(subscription, arrival->cluster, RT_BYTES(NULL, 0));
    const struct broker_taken gap = replication_lacks_gap(subscription);
    if (gap.last > doubtful) doubtful = gap.last;
    if (doubtful <= self->acks->done) {
        arrival->has_moved |= range_ack(self, 1, position);
        return true;
    }
    for (uint64_t at; (at = broker_acks_next_open(self->acks, *sifted + 1)) <= position;) {
        struct origin_run run = {.last = at + TURN_ENTRIES - 1, .kind = ORIGIN_VOID};
        if (at <= doubtful ? !run_find(self, at, &run) : !work_quota_spend(self)) return false;
        if (at <= gap.before && run.last > gap.before) run.last = gap.before;
        const uint64_t lacked = last_entry_sender_may_lack(self, &run, gap);
        if (run.last > position) run.last = position;
        if (lacked < run.last)
            arrival->has_moved |= range_ack(self, lacked < at ? at : lacked + 1, run.last);
        *sifted = run.last;
    }
    return true;
}

// Applies a partial acknowledgement, unless the batch sizes differ: the copy of a batch lacks
// compacted or deleted messages, and has other indexes then.
static bool partial_ack_apply(struct intake *self, const struct report_item *item,
                              uint64_t ordinal) {
    const struct origins *origins = &self->positions->origins;
    size_t count = item->bytes.size / sizeof(uint64_t);
    struct rt_reader r = rt_reader_over(item->bytes);
    if (origins->counted != ordinal) return entry_origin_await(self, ordinal);
    if (origins->messages != item->count || count > (item->count + 63) / 64) return true;
    uint64_t *words = rt_alloc_zero(count, sizeof(*words));
    const struct broker_batch_acks *former = broker_acks_batch(self->acks, ordinal);
    uint32_t left = broker_batch_acks_left(former, origins->messages);
    for (size_t i = 0; i < count; i++) words[i] = rt_read_be64(&r);
    self->section.arrival.has_moved |=
        broker_subscription_ack(self->subscription, ordinal, words, count) ||
        broker_batch_acks_left(broker_acks_batch(self->acks, ordinal), origins->messages) != left;
    rt_free(words);
    return true;
}

static bool retry_state_apply(struct intake *self, const struct report_item *item,
                              uint64_t ordinal) {
    const struct broker_retry_status status = {
        .failures = item->retry.failures < UINT32_MAX ? (uint32_t)item->retry.failures : UINT32_MAX,
        .cause_code = (uint8_t)item->retry.cause,
        .due_ms = item->retry.due_ms};
    return broker_retries_adopt_remote_status(self->subscription, ordinal, &status) ||
           !section_try_wait(self);
}

static bool report_items_apply_to_run(struct intake *self, const struct origin_run *run) {
    struct section *section = &self->section;
    const struct report_item *end = (const void *)(section->items.data + section->items.size);
    const int64_t first = run->origin.position.entry, more = (int64_t)(run->last - run->first);
    for (const struct report_item *item = item_find(section, &run->origin);
         item < end && !entry_origin_compare_ledgers(&item->origin, &run->origin) &&
         item->origin.position.entry - first <= more;
         item++) {
        int64_t from = item->origin.position.entry - first, to = last_entry_of(item) - first;
        if (to < 0) continue;
        uint64_t ordinal = section->at = run->first + (uint64_t)(from > 0 ? from : 0);
        uint64_t last = run->first + (uint64_t)(to < more ? to : more);
        if (item->kind == REPORT_ACKED)
            section->arrival.has_moved |= range_ack(self, ordinal, last);
        if (broker_acks_has(self->acks, ordinal)) continue;
        if (item->kind == REPORT_PARTIAL && !partial_ack_apply(self, item, ordinal)) return false;
        if (item->kind == REPORT_RETRY && !retry_state_apply(self, item, ordinal)) return false;
    }
    return true;
}

// Marks the horizon of the run's cluster as passed if the run reaches it. A cluster's entries
// arrive in order, and its ledgers have later dates after a restore.
static void horizon_mark_if_passed(struct section *section, const struct origin_run *run) {
    struct horizon *horizon = cluster_horizon_find(section, run->origin.cluster);
    struct proto_ml_position last = run->origin.position;
    if (!horizon) return;
    last.entry += (int64_t)(run->last - run->first);
    horizon->is_passed |= run->origin.ledger_ms >= horizon->origin.ledger_ms &&
                          broker_position_compare(last, horizon->origin.position) >= 0;
}

static bool are_all_horizons_passed(const struct section *section, uint64_t at) {
    const struct horizon *all = (const void *)section->horizons.data;
    for (size_t i = 0; i < section->horizons.size / sizeof(*all); i++) {
        if (all[i].ordinal ? at <= all[i].ordinal : !all[i].is_passed) return false;
    }
    return true;
}

// Returns whether any message is acknowledged. Until then the subscription stays at the start of
// the log, where a group also gets the compacted messages before the log.
static bool has_any_ack(const struct intake *self) {
    return self->acks->behind || self->acks->batches ||
           self->acks->done > broker_ledger_list_first(managed_ledger_spans(topic_of(self)->log));
}

// Looks at the unacknowledged entries, up to the last one that the section names.
static bool items_apply(struct intake *self) {
    struct section *section = &self->section;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(topic_of(self)->log));
    struct origin_run run;
    while ((section->at = broker_acks_next_open(self->acks, section->at ? section->at : 1)) <=
               last &&
           !are_all_horizons_passed(section, section->at)) {
        bool had_begun = has_any_ack(self);
        if (!run_find(self, section->at, &run)) return false;
        if (run.kind == ORIGIN_VOID && had_begun) (void)range_ack(self, run.first, run.last);
        if (run.kind == ORIGIN_NAMED && !report_items_apply_to_run(self, &run)) return false;
        bool begins = !had_begun && has_any_ack(self);
        if (run.kind == ORIGIN_NAMED && !begins) horizon_mark_if_passed(section, &run);
        section->at = begins ? 0 : run.last + 1;
    }
    return true;
}

// Moves a Kafka group's mirror past entries that no consumer gets. The group may have committed an
// offset after aborted records, which no report lists.
static bool void_entries_ack(struct intake *self) {
    const struct broker_subscription *mirror = self->subscription;
    struct origin_run run;
    if (!mirror->is_mirror || broker_mirror_is_of_log_start(mirror)) return true;
    while (has_any_ack(self) && self->acks->done < broker_topic_last_readable(mirror->topic)) {
        if (!run_find(self, self->acks->done + 1, &run)) return false;
        if (run.kind != ORIGIN_VOID || !range_ack(self, run.first, run.last)) break;
    }
    return true;
}

static void intake_continue(struct intake *self);

static void on_subscription_created(struct broker_wait *wait, rt_err err) {
    struct intake *self = rt_container_of(wait, struct intake, creation);
    struct broker_topic *topic = topic_of(self);
    if (topic->state == BROKER_TOPIC_READY) {
        if (!err) arrival_on_subscription_created(&self->section.arrival, wait->subscription);
        if (err) section_end(self);
        intake_continue(self);
    }
    broker_topic_drop(topic);
}

static bool subscription_create(struct intake *self) {
    struct broker_topic *topic = topic_of(self);
    const struct arrival *arrival = &self->section.arrival;
    if (!arrival_may_create_subscription(arrival, topic)) return true;
    self->creation = (struct broker_wait){.done = on_subscription_created,
                                          .mark = arrival_cursor_mark_name(arrival)};
    broker_topic_hold(topic);
    broker_topic_subscribe(topic, arrival->head.bytes,
                           broker_ledger_list_first(managed_ledger_spans(topic->log)),
                           &self->creation);
    return false;
}

static bool section_apply(struct intake *self) {
    struct arrival *arrival = &self->section.arrival;
    self->subscription = broker_topic_subscription(topic_of(self), arrival->head.bytes);
    if (!self->subscription) return subscription_create(self);
    if (self->subscription->is_fenced) return !section_try_wait(self);
    arrival_finish_interrupted_copy(arrival, self->subscription);
    if (!arrival_admit_report(arrival, self->subscription)) return true;
    self->traveller = traveller_get_or_create(self->subscription);
    traveller_detect_changes(self->traveller);
    self->acks = broker_subscription_acks(self->subscription);
    withheld_entries_release(self);
    replication_hold_release(self->subscription, self->section.position);
    bool is_done =
        position_apply(self, self->section.position) && items_apply(self) && void_entries_ack(self);
    arrival_on_report_applied(arrival, self->subscription, is_done);
    return is_done;
}

// THE QUEUE

static void report_end(struct intake *self) {
    struct queued *first = first_report_of(self);
    self->bytes -= first->report.size;
    self->is_open = self->tells_only_names = false;
    rt_list_remove(&first->link);
    rt_free(first);
}

static void item_next(struct intake *self) {
    const struct queued *first = first_report_of(self);
    struct report_item item;
    rt_err err = self->is_open ? RT_OK : report_open(&self->reader, first->report);
    self->is_open = true;
    if (!err) err = report_next(&self->reader, &item);
    if (err && err != RT_ENOTFOUND)
        rt_log_warn("broker", "a report of positions cannot be read topic=%s cluster=%.*s err=%s",
                    topic_of(self)->full, (int)first->cluster.size,
                    (const char *)first->cluster.data, rt_err_name(err));
    if (err) return report_end(self);
    if (item.kind == REPORT_SUBSCRIPTION) section_read(self, &item);
}

static void intake_continue(struct intake *self) {
    struct positions *positions = self->positions;
    self->work = self->wanted = 0;
    while (!rt_list_is_empty(&self->queue)) {
        if (!work_quota_spend(self) || (self->has_section && !section_apply(self))) return;
        section_end(self);
        item_next(self);
    }
    intake_free(positions);
    (void)positions_commit_mirrors(positions);
}

static void timer_fire(struct rt_timer *timer) {
    intake_continue(rt_container_of(timer, struct intake, timer));
}

void intake_add(struct positions *positions, struct rt_bytes cluster, struct rt_bytes report) {
    struct intake *self = positions->intake;
    if (!self) {
        self = positions->intake = RT_NEW(struct intake);
        self->positions = positions;
        rt_list_init(&self->queue);
        rt_timer_init(&self->timer, topic_of(self)->loop, timer_fire, "broker.positions_intake");
        rt_timer_after(&self->timer, 0);
    }
    if (self->bytes > QUEUE_BYTES) return;
    struct queued *queued = rt_alloc_zero(1, sizeof(*queued) + cluster.size + report.size);
    uint8_t *bytes = (uint8_t *)(queued + 1);
    struct rt_writer w = rt_writer_over(bytes, cluster.size + report.size);
    rt_write_bytes(&w, cluster);
    rt_write_bytes(&w, report);
    queued->cluster = RT_BYTES(bytes, cluster.size);
    queued->report = RT_BYTES(bytes + cluster.size, report.size);
    self->bytes += report.size;
    rt_list_push_back(&self->queue, &queued->link);
}

void intake_on_read_done(struct positions *positions, rt_err err) {
    struct intake *self = positions->intake;
    if (!self || !self->wanted) return;
    if (err && positions->origins.scan.next == self->wanted) {
        self->wanted = 0;
        if (section_try_wait(self)) return;
        section_end(self);
    }
    intake_continue(self);
}

void intake_close(struct positions *positions) {
    if (positions->intake) rt_timer_cancel(&positions->intake->timer);
}

void intake_free(struct positions *positions) {
    struct intake *self = positions->intake;
    if (!self) return;
    rt_timer_cancel(&self->timer);
    section_end(self);
    while (!rt_list_is_empty(&self->queue)) report_end(self);
    rt_free(self);
    positions->intake = NULL;
}
