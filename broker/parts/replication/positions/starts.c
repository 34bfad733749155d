// A subscription that another cluster has created, reset, or put back after its promotion begins at
// the start of this log, which may have been trimmed. Its START is the first message of each of the
// two clusters of a standby namespace that it can get. The cursor stores it, because the log is
// trimmed further.
//
// A report cannot name trimmed entries, whose acknowledgements a standby may have lost or never
// got. So with its whole state a subscription of the active cluster tells a FLOOR for each cluster:
// it has consumed all messages of that cluster in front of this position.
#include "broker/parts/compaction/compaction.h"
#include "broker/parts/dedup/losses.h"
#include "broker/parts/replication/copy_doubt.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/positions/late.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/positions/terminated.h"
#include "broker/parts/replication/refill.h"
#include "broker/parts/replication/replicated_subscriptions.h"
#include "broker/parts/replication/replication.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/topic/mirror.h"
#include "broker/topic/standby_record.h"

#define ID REPLICATION_START_ID

static const struct {
    const char *position, *date;
} names[] = {{"geminga.start.own", "geminga.start.own.date"},
             {"geminga.start.copy", "geminga.start.copy.date"}};
enum { OWN, COPY, SIDES };

// STARTS

// Whether a forced promotion has made this cluster the standby. The next switch waits until it
// lacks nothing.
static bool is_deposed(const struct broker_topic *topic) {
    const struct broker_standby *record =
        topic->settings.standby == BROKER_STANDBY_FOLLOWS ? broker_topic_standby(topic) : NULL;
    return record && record->forced_epoch == record->epoch;
}

// A mirror keeps no entries, so each cluster's retention and compaction may pass it. But a deposed
// cluster may have removed records which the promoted one keeps.
static bool has_start(const struct broker_subscription *subscription) {
    return !subscription->is_mirror ||
           (is_deposed(subscription->topic) && !broker_mirror_is_of_log_start(subscription));
}

void replication_start_note(struct broker_subscription *subscription) {
    if (has_start(subscription)) replication_start_forget(subscription);
}

// Returns the entry that has to be read first, or 0. Without a copy in the log, the start is the
// next message.
static uint64_t copy_find(struct traveller *traveller, const struct broker_subscription *partner,
                          struct entry_origin *start) {
    struct broker_topic *topic = partner->topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const struct broker_dedup_last last = replication_last_copy_of(partner);
    uint64_t *passed = &traveller->start_passed;
    struct origin_run run;
    *start = (struct entry_origin){.position = last.position, .ledger_ms = last.ledger_ms};
    if (last.position.ledger < 0) return 0;
    start->position.entry++;
    if (*passed < broker_ledger_list_first(spans)) *passed = broker_ledger_list_first(spans);
    for (; *passed < broker_ledger_list_last(spans); *passed = run.last) {
        if (!origins_find(&positions_of(topic)->origins, *passed + 1, &run)) return *passed + 1;
        if (run.kind != ORIGIN_NAMED ||
            !rt_bytes_equal(run.origin.cluster, rt_bytes_of(broker_replication_cluster(partner))))
            continue;
        *start = run.origin;
        break;
    }
    return 0;
}

static struct entry_origin own_find(const struct broker_subscription *partner) {
    const struct managed_ledger *log = partner->topic->log;
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    struct proto_ml_position sent = {-1, -1};
    replication_confirmed_load(partner->cursor, &sent);
    if (sent.ledger < 0 || !spans->count) return (struct entry_origin){.position = {-1, -1}};
    const int64_t ledger = broker_ledger_list_at(spans, 0)->ledger;
    return (struct entry_origin){.position = {ledger, 0},
                                 .ledger_ms = managed_ledger_date_of(log, ledger)};
}

static void start_store(struct broker_subscription *subscription,
                        const struct entry_origin *sides) {
    const int64_t id = (int64_t)(rt_random_u64(rt_loop_random(subscription->topic->loop)) >> 1 | 1);
    for (size_t i = 0; i < SIDES; i++) {
        const int64_t date = (int64_t)sides[i].ledger_ms;
        replication_cursor_position_set(subscription->cursor, names[i].position, sides[i].position);
        managed_cursor_set_number(subscription->cursor, names[i].date, date ? &date : NULL);
    }
    managed_cursor_set_number(subscription->cursor, ID, &id);
    replication_cursor_flush(subscription->cursor);
}

// After the end of the mode the record names no cluster. NULL then unless there is just one other.
static const struct broker_subscription *start_partner(const struct broker_topic *topic) {
    const struct broker_subscription *only = NULL;
    if (topic->settings.standby) return replication_partner_cursor(topic);
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        if (!at->cursor || !broker_replication_cluster(at)) continue;
        if (only) return NULL;
        only = at;
    }
    return only;
}

static bool start_is_unknown(const struct broker_subscription *subscription) {
    int64_t id;
    return subscription->cursor && managed_cursor_number(subscription->cursor, ID, &id) && !id &&
           (subscription->topic->settings.standby || replication_outlasts_mode(subscription));
}

static bool start_is_wanted(const struct broker_subscription *subscription) {
    return start_is_unknown(subscription) && start_partner(subscription->topic);
}

bool start_holds_positions(const struct broker_subscription *subscription) {
    return !subscription->topic->settings.standby && start_is_unknown(subscription);
}

bool start_holds_log(const struct broker_subscription *subscription) {
    enum { PATIENCE_S = 60 };
    if (!start_is_wanted(subscription)) return false;
    const struct traveller *traveller = traveller_find(subscription);
    return !traveller || !traveller->start_wanted ||
           rt_loop_now(subscription->topic->loop) - traveller->start_wanted_ns <
               PATIENCE_S * RT_NS_PER_S;
}

// Returns the entry that has to be read first, or 0.
static uint64_t start_find(struct traveller *traveller) {
    struct entry_origin sides[SIDES];
    if (!start_is_wanted(traveller->subscription)) return 0;
    const struct broker_subscription *partner = start_partner(traveller->subscription->topic);
    const uint64_t wanted = copy_find(traveller, partner, &sides[COPY]);
    if (wanted != traveller->start_wanted)
        traveller->start_wanted_ns = rt_loop_now(partner->topic->loop);
    traveller->start_wanted = wanted;
    if (wanted) return wanted;
    sides[OWN] = own_find(partner);
    start_store(traveller->subscription, sides);
    return 0;
}

void starts_find(struct positions *self) {
    for (struct broker_subscription *at = self->part.topic->subscriptions; at; at = at->hh.next) {
        const uint64_t wanted = start_is_wanted(at) ? start_find(traveller_get(at)) : 0;
        if (wanted) origins_read(&self->origins, wanted);
    }
}

// The promoted cluster has followed no DeleteRecords that this one took while it was cut off. Only
// a client of the active cluster sets the offset of this mirror.
static void purge_tell(struct traveller *traveller) {
    struct broker_topic *topic = traveller->subscription->topic;
    if (traveller->has_told_start || !is_deposed(topic)) return;
    const int64_t offset = broker_mirror_state(traveller->subscription).offset;
    if (offset <= 0) return;
    report_add(&positions_of(topic)->report,
               &(struct report_item){REPORT_PURGED, .offset = (uint64_t)offset});
    traveller->has_told_start = true;
}

static void side_add(struct report_writer *report, const struct broker_subscription *subscription,
                     size_t side, const char *cluster) {
    struct report_item item = {
        REPORT_START, {.cluster = rt_bytes_of(cluster)}, .id = start_id_of(subscription)};
    int64_t date = 0;
    item.origin.position = replication_cursor_position(subscription->cursor, names[side].position);
    if (item.origin.position.ledger < 0) return;
    (void)managed_cursor_number(subscription->cursor, names[side].date, &date);
    item.origin.ledger_ms = (uint64_t)date;
    report_add(report, &item);
}

// A start may not have arrived when the mode is turned off, and the record names no cluster then.
// So the start of the copies is told for each other cluster. For a wrong one, it only leaves some
// older messages to be acknowledged by name.
bool start_add(struct report_writer *report, const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    const bool is_off = !topic->settings.standby;
    const struct broker_subscription *partner = replication_partner_cursor(topic);
    if ((!is_off && !partner) || !start_id_of(subscription)) return false;
    const struct report_item head = reporter_head(subscription);
    report_add(report, &head);
    side_add(report, subscription, OWN, topic->topics->spaces.cluster);
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        const char *cluster = at->cursor ? broker_replication_cluster(at) : NULL;
        if (cluster && (is_off || at == partner)) side_add(report, subscription, COPY, cluster);
    }
    return true;
}

uint64_t start_tell(struct traveller *traveller) {
    struct broker_subscription *subscription = traveller->subscription;
    const uint64_t wanted = start_find(traveller);
    if (wanted) return wanted;
    if (broker_mirror_is_of_log_start(subscription)) purge_tell(traveller);
    if (!traveller->has_told_start)
        traveller->has_told_start =
            start_add(&positions_of(subscription->topic)->report, subscription);
    return 0;
}

uint64_t start_id_of(const struct broker_subscription *subscription) {
    int64_t id = 0;
    for (size_t i = 0; i < SIDES; i++) {
        if (replication_cursor_position(subscription->cursor, names[i].position).ledger >= 0)
            (void)managed_cursor_number(subscription->cursor, ID, &id);
    }
    return (uint64_t)id;
}

// FLOORS

// Of the replicator's cursor. The copies up to LAST, by position and date in their cluster, lie in
// front of END in this log. LATE is the last copy that was stored behind a later one.
#define LAST "geminga.copies.last"
#define LAST_DATE "geminga.copies.last.date"
#define END "geminga.copies.end"
#define LATE "geminga.copies.late"

enum { SEARCHED_MAX = 1000 };  // entries of a backlog, for its first copy

static bool tells_floors(const struct broker_topic *topic) {
    return positions_lead(topic) && topic->settings.standby != BROKER_STANDBY_ASKS;
}

static uint64_t ordinal_of(const struct broker_topic *topic, struct proto_ml_position position) {
    return position.ledger < 0 ? 0
                               : broker_ordinal_upto(managed_ledger_spans(topic->log), position);
}

static struct broker_dedup_last copies_note(const struct broker_subscription *partner) {
    const struct broker_ledger_list *spans = managed_ledger_spans(partner->topic->log);
    const struct broker_dedup_last last = replication_last_copy_of(partner);
    const int64_t date = (int64_t)last.ledger_ms;
    int64_t noted = 0;
    (void)managed_cursor_number(partner->cursor, LAST_DATE, &noted);
    if (last.position.ledger < 0 ||
        (noted == date && !broker_position_compare(
                              last.position, replication_cursor_position(partner->cursor, LAST))))
        return last;
    replication_cursor_position_set(partner->cursor, LAST, last.position);
    managed_cursor_set_number(partner->cursor, LAST_DATE, &date);
    replication_cursor_position_set(partner->cursor, END, broker_ledger_list_end(spans));
    return last;
}

void floors_note_copies(struct positions *self) {
    struct broker_topic *topic = self->part.topic;
    if (self->has_noted_copies || !tells_floors(topic)) return;
    const struct broker_subscription *partner = replication_partner_cursor(topic);
    self->has_noted_copies = partner != NULL;
    if (partner) (void)copies_note(partner);
}

void broker_replication_note_late_copy(const struct broker_publish *publish) {
    const struct broker_subscription *cursor =
        replication_cursor_in(publish->topic, publish->producer);
    if (!cursor || !cursor->cursor) return;
    const bool is_first = replication_cursor_position(cursor->cursor, LATE).ledger < 0;
    replication_cursor_position_set(cursor->cursor, LATE, publish->add.position);
    if (is_first) replication_cursor_flush(cursor->cursor);
}

// Returns the entry that has to be read first, or 0. The first copy in the backlog is the floor
// only if no earlier message of its cluster lies behind it, or may still come.
static uint64_t copy_floor_find(const struct broker_subscription *partner, uint64_t consumed,
                                struct entry_origin *floor) {
    const struct broker_topic *topic = partner->topic;
    const struct rt_bytes cluster = rt_bytes_of(broker_replication_cluster(partner));
    const struct broker_dedup_last last = copies_note(partner);
    struct origin_run run;
    if (last.position.ledger < 0 || broker_dedup_has_lost(topic) ||
        consumed < ordinal_of(topic, replication_cursor_position(partner->cursor, LATE)) ||
        consumed < ordinal_of(topic, replication_lacks_older(partner)))
        return 0;
    const uint64_t end = ordinal_of(topic, replication_cursor_position(partner->cursor, END));
    for (uint64_t at = consumed + 1; at <= end; at = run.last + 1) {
        if (at - consumed > SEARCHED_MAX) return 0;
        if (!origins_find(&positions_of(topic)->origins, at, &run)) return at;
        if (run.kind == ORIGIN_UNKNOWN) return 0;
        if (run.kind == ORIGIN_VOID || !rt_bytes_equal(run.origin.cluster, cluster)) continue;
        *floor = run.origin;
        return 0;
    }
    *floor = (struct entry_origin){cluster, broker_position_next(last.position), last.ledger_ms};
    return 0;
}

// Reports name no entry that a snapshot covers either. But a restored standby ignores a snapshot
// from after its backup, and gets no refill if it has lost only markers. A terminated topic gets no
// snapshot that would make up for a lost report, so its floor covers all that is consumed.
static struct entry_origin own_floor_find(const struct broker_subscription *partner,
                                          uint64_t consumed) {
    const struct broker_topic *topic = partner->topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    struct entry_origin floor = own_find(partner);
    struct replication_marker marker;
    uint64_t covered;
    floor.cluster = rt_bytes_of(topic->topics->spaces.cluster);
    (void)replicated_subscriptions_snapshot(positions_of(topic)->snapshots, consumed, &marker,
                                            &covered);
    if (replication_is_terminated(topic)) covered = consumed;
    if (floor.position.ledger < 0 || covered <= broker_ledger_list_first(spans)) return floor;
    floor.position = broker_position_next(broker_position_of(spans, covered));
    const uint64_t date_ms = managed_ledger_date_of(topic->log, floor.position.ledger);
    if (date_ms > floor.ledger_ms) floor.ledger_ms = date_ms;
    return floor;
}

// At the start of the log a subscription may have the compacted messages before it.
uint64_t floors_find(const struct broker_subscription *subscription, uint64_t consumed,
                     struct entry_origin floors[FLOORS]) {
    const struct broker_topic *topic = subscription->topic;
    const struct broker_subscription *partner =
        tells_floors(topic) ? replication_partner_cursor(topic) : NULL;
    const uint64_t first = broker_ledger_list_first(managed_ledger_spans(topic->log));
    floors[OWN] = floors[COPY] = (struct entry_origin){.position = {-1, -1}};
    if (!partner || consumed < first || (consumed == first && broker_compaction_of(topic)))
        return 0;
    floors[OWN] = own_floor_find(partner, consumed);
    return copy_floor_find(partner, consumed, &floors[COPY]);
}

// Ledger ids are used again after a restore, and a ledger of an older release has no date.
bool floor_covers(const struct entry_origin *floor, const struct entry_origin *origin) {
    return rt_bytes_equal(floor->cluster, origin->cluster) &&
           origin->ledger_ms <= floor->ledger_ms &&
           broker_position_compare(origin->position, floor->position) < 0;
}
