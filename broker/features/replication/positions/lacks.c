// A log is described by a list of numbers, each followed by a space. First come ledger and entry of
// the last message offered to the other cluster, then id, date and entry count of ledgers, in
// ascending order. Those before the first one have no unconfirmed messages. Triples with a negative
// id are notes, not ledgers.
#include "broker/features/replication/positions/lacks.h"

#include <inttypes.h>
#include <string.h>

#include "broker/features/replication/positions/group_state.h"
#include "broker/features/replication/replication.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/log/thinning.h"
#include "broker/storage/offload/custody.h"
#include "broker/topic/mirror.h"
#include "proto/decimal.h"
#include "runtime/log.h"

#define UNSENT "geminga.unsent"
#define HAS_START "geminga.hasStart"  // UNSENT is set, if anything is unsent
#define LOST "geminga.lost"
#define LOST_SOURCE "geminga.lostSource"  // the last lost message, in the former log
#define BIRTH "geminga.birth"
// A subscription's property, since Geminga 0.4: the last entry that its copy in another cluster
// never had.
#define MISSED "geminga.missed"

enum {
    LEDGERS_MAX = 16,          // from the last offered message on, and at the end
    BACKLOG_LEDGERS_MAX = 512  // far below the 64 KiB that a producer's properties may have
};

enum {
    // Begins the list of Geminga 0.4. That list does not note omissions, and has the date 0 for a
    // dropped ledger.
    NOTE_OF_0_4 = -1,
    // Ledgers may be left out here. The third number is the time of the cluster's last adoption: an
    // older ledger may belong to a log that was rolled back.
    NOTE_OMISSION = -2
};

static const int64_t yes = 1;

// A cluster whose custody is in doubt may just have been rolled back, so it vouches for nothing.
static void omission_describe(const struct broker_topic *topic, struct rt_buf *text) {
    const struct offload_storage *storage = topic->topics->storage->offload;
    if (offload_custody_state(storage) != OFFLOAD_CUSTODY_HELD) return;
    rt_buf_print(text, "%d 0 %" PRId64 " ", NOTE_OMISSION, offload_custody_adopted_ms(storage));
}

// The last message that the other cluster has is near `offered`. It is near the log's end if a
// crash has moved the cursor back over ledgers of replicated entries, and further into the backlog
// if the crash came before the cursor had stored `offered`.
void replication_log_describe(const struct broker_topic *topic, struct proto_ml_position offered,
                              int64_t backlog, struct rt_buf *text) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const uint64_t before_gap = managed_ledger_last_before_gap(topic->log);
    unsigned from_offered = 0, from_backlog = 0;
    uint64_t listed = 0;  // the last ordinal of the last listed ledger
    rt_buf_print(text, "%" PRId64 " %" PRId64 " ", offered.ledger, offered.entry);
    for (size_t i = 0; i < spans->count; i++) {
        if (from_offered >= LEDGERS_MAX && from_backlog >= BACKLOG_LEDGERS_MAX &&
            spans->count - i > LEDGERS_MAX)
            i = spans->count - LEDGERS_MAX;
        const struct broker_ledger_span span = *broker_ledger_list_at(spans, i);
        const bool is_offered = span.ledger >= offered.ledger, is_open = span.ledger >= backlog;
        if (!span.entries || (!is_offered && !is_open) ||
            managed_ledger_thinned_upto(topic->log, span.before + 1))
            continue;
        from_offered += is_offered;
        from_backlog += is_open;
        if (!(is_offered && (from_offered <= LEDGERS_MAX || spans->count - i <= LEDGERS_MAX)) &&
            !(is_open && from_backlog <= BACKLOG_LEDGERS_MAX))
            continue;
        if (listed && (listed < span.before || listed <= before_gap))
            omission_describe(topic, text);
        rt_buf_print(text, "%" PRId64 " %" PRIu64 " %" PRIu64 " ", span.ledger,
                     managed_ledger_date_of(topic->log, span.ledger), span.entries);
        listed = span.before + span.entries;
    }
    if (listed && (listed < broker_ledger_list_last(spans) || listed <= before_gap))
        omission_describe(topic, text);
}

static bool number_parse(struct rt_bytes *text, int64_t *number) {
    const uint8_t *end = text->size ? memchr(text->data, ' ', text->size) : NULL;
    if (!end) return false;
    struct rt_bytes digits = RT_BYTES(text->data, (size_t)(end - text->data));
    *text = rt_bytes_skip(*text, digits.size + 1);
    return proto_decimal_read(digits, number);
}

bool replication_log_open(struct rt_bytes *text, struct proto_ml_position *offered) {
    return number_parse(text, &offered->ledger) && number_parse(text, &offered->entry);
}

bool replication_log_next(struct rt_bytes *text, struct replication_log_ledger *ledger) {
    int64_t date_ms;
    if (!number_parse(text, &ledger->id) || !number_parse(text, &date_ms)) return false;
    ledger->date_ms = (uint64_t)date_ms;
    return number_parse(text, &ledger->entries);
}

bool replication_log_has_position(struct rt_bytes text, struct proto_ml_position position,
                                  uint64_t earliest_ms, uint64_t latest_ms) {
    struct proto_ml_position offered;
    struct replication_log_ledger ledger;
    if (!replication_log_open(&text, &offered)) return true;
    while (text.size) {
        if (!replication_log_next(&text, &ledger)) return true;
        if (ledger.id == NOTE_OF_0_4) earliest_ms = 0;
        if (ledger.id == position.ledger)
            return position.entry < ledger.entries && ledger.date_ms >= earliest_ms &&
                   ledger.date_ms <= latest_ms;
        // In one log, a ledger with a higher id is not older.
        if (ledger.id > position.ledger && ledger.date_ms && ledger.date_ms < earliest_ms)
            return false;
    }
    return broker_position_compare(offered, position) >= 0;
}

bool replication_log_may_omit(struct rt_bytes text, int64_t id, uint64_t date_ms) {
    struct proto_ml_position offered;
    struct replication_log_ledger ledger;
    bool is_of_0_4 = false, is_omitted = false;
    unsigned count = 0;
    if (!replication_log_open(&text, &offered)) return false;
    while (replication_log_next(&text, &ledger)) {
        is_of_0_4 |= ledger.id == NOTE_OF_0_4;
        if (ledger.id == NOTE_OMISSION) is_omitted = (uint64_t)ledger.entries <= date_ms;
        if (ledger.id < 0) continue;
        if (ledger.id == id) return is_of_0_4 && !ledger.date_ms;
        if (ledger.id > id)
            return (is_omitted || is_of_0_4) && (!ledger.date_ms || ledger.date_ms >= date_ms);
        if (date_ms && ledger.date_ms > date_ms) return false;
        is_omitted = is_of_0_4 && ++count >= LEDGERS_MAX;
    }
    return is_omitted;
}

static uint64_t ordinal_of(const struct broker_subscription *cursor, const char *name) {
    const struct proto_ml_position position = replication_cursor_position(cursor->cursor, name);
    if (position.ledger < 0) return 0;
    return broker_ordinal_upto(managed_ledger_spans(cursor->topic->log), position);
}

// NOTING

static struct proto_ml_position log_end(const struct broker_topic *topic) {
    return broker_ledger_list_end(managed_ledger_spans(topic->log));
}

void replication_lacks_record_start(struct broker_subscription *cursor, uint64_t start) {
    const struct broker_ledger_list *spans = managed_ledger_spans(cursor->topic->log);
    managed_cursor_set_number(cursor->cursor, HAS_START, &yes);
    if (start <= broker_ledger_list_first(spans)) return;
    replication_cursor_position_set(cursor->cursor, UNSENT, broker_position_of(spans, start));
    replication_cursor_flush(cursor->cursor);
}

void replication_lacks_record_cursor(struct broker_subscription *cursor) {
    int64_t has_start = 0;
    if (!cursor->cursor || managed_cursor_number(cursor->cursor, HAS_START, &has_start)) return;
    const struct broker_ledger_list *spans = managed_ledger_spans(cursor->topic->log);
    const struct proto_ml_position sent = {managed_ledger_first_after(cursor->cursor), -1};
    uint64_t start = broker_subscription_acks(cursor)->done;
    if (sent.ledger >= 0 && broker_ordinal_upto(spans, sent) < start)
        start = broker_ordinal_upto(spans, sent);
    replication_lacks_record_start(cursor, start);
}

struct rt_bytes replication_property_of(const struct broker_producer *producer, const char *key) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&producer->party.metadata));
    struct proto_pulsar_property pair;
    while (broker_party_next(&r, &pair)) {
        if (rt_bytes_equal(pair.key, rt_bytes_of(key))) return pair.value;
    }
    return RT_BYTES(NULL, 0);
}

struct broker_subscription *replication_cursor_of(const struct broker_producer *producer) {
    struct broker_subscription *cursor = producer->topic->cursors;
    for (; cursor; cursor = cursor->hh.next) {
        const struct rt_bytes name = rt_bytes_of(cursor->name);
        if (broker_replication_cluster(cursor) && rt_bytes_starts_with(producer->name, name) &&
            rt_bytes_starts_with(rt_bytes_skip(producer->name, name.size), RT_BYTES_LITERAL("-->")))
            break;
    }
    return cursor;
}

struct broker_subscription *replication_lacks_record_loss(const struct broker_producer *producer,
                                                          struct proto_ml_position last,
                                                          uint64_t earliest_ms,
                                                          uint64_t latest_ms) {
    const struct broker_topic *topic = producer->topic;
    struct broker_subscription *cursor = replication_cursor_of(producer);
    if (!cursor) return NULL;
    const struct proto_ml_position noted = replication_cursor_position(cursor->cursor, LOST_SOURCE);
    if (replication_log_has_position(replication_property_of(producer, REPLICATION_LOG_PROPERTY),
                                     last, earliest_ms, latest_ms) ||
        (noted.ledger == last.ledger && noted.entry == last.entry))
        return NULL;
    rt_log_warn("broker",
                "another cluster lacks messages that it has sent here, as after a restore; they "
                "stay unacknowledged until they are consumed here topic=%s cluster=%s",
                topic->full, broker_replication_cluster(cursor));
    replication_cursor_position_set(cursor->cursor, LOST, log_end(topic));
    replication_cursor_position_set(cursor->cursor, LOST_SOURCE, last);
    return cursor;
}

void replication_lacks_record_creation(struct broker_subscription *subscription) {
    replication_cursor_position_set(subscription->cursor, BIRTH, log_end(subscription->topic));
}

// ASKING

// Combines the ranges of all replicators, since the sender may only have repeated a third cluster's
// deletion.
struct broker_taken replication_lacks_gap(const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    struct broker_taken gap = {0};
    if (!broker_mirror_is_of_log_start(subscription)) return gap;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        if (!at->cursor || !broker_replication_cluster(at)) continue;
        const struct broker_taken taken = broker_taken_load(at);
        if (taken.last <= taken.before) continue;
        if (!gap.last || taken.before < gap.before) gap.before = taken.before;
        if (taken.last > gap.last) gap.last = taken.last;
    }
    return gap;
}

uint64_t replication_lacks_last_ordinal(const struct broker_subscription *subscription,
                                        struct rt_bytes sender, struct rt_bytes origin) {
    const struct broker_topic *topic = subscription->topic;
    uint64_t until = 0;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        const char *cluster = broker_replication_cluster(at);
        if (!cluster) continue;
        bool has_unsent =
            !rt_bytes_equal(origin, sender) && rt_bytes_equal(sender, rt_bytes_of(cluster));
        bool has_lost = !origin.size || rt_bytes_equal(origin, rt_bytes_of(cluster));
        uint64_t unsent = has_unsent ? ordinal_of(at, UNSENT) : 0;
        uint64_t lost = has_lost ? ordinal_of(at, LOST) : 0;
        if (unsent > until) until = unsent;
        if (lost > until) until = lost;
    }
    if (until <= ordinal_of(subscription, BIRTH)) until = 0;
    const uint64_t missed = ordinal_of(subscription, MISSED);
    return missed > until ? missed : until;
}
