// The description of a log is a list of numbers, each followed by a space: ledger and entry of the
// last offered message, then id, date and entries of the ledgers from that one on. In front of
// them the ledger -1 stands for the ledgers of all confirmed messages, with their latest date.
#include "broker/parts/replication/positions/lacks.h"

#include <inttypes.h>
#include <string.h>

#include "broker/parts/offsets/offsets.h"
#include "broker/parts/replication/copy_doubt.h"
#include "broker/parts/replication/positions/late.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/refill.h"
#include "broker/parts/replication/replication.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/topic/mirror.h"
#include "broker/topic/standby_record.h"
#include "proto/decimal.h"
#include "runtime/log.h"

#define UNSENT "geminga.unsent"
#define HAS_START "geminga.hasStart"  // UNSENT is set, if anything is unsent
#define IS_GUESS "geminga.unsentIsGuess"
#define LOST "geminga.lost"
#define LOST_SOURCE "geminga.lostSource"  // the last lost message, in the former log
#define BIRTH "geminga.birth"
#define MISSED "geminga.missed"
#define REFILLED "geminga.refilled"         // a whole refill has sent the log up to here
#define THEIR_REFILL "geminga.theirRefill"  // REPLICATION_REFILL_PROPERTY

enum { LEDGERS_MAX = 16 };  // at each end

static const int64_t yes = 1;

// The other cluster's last message lies near `offered`, or near the end if a crash has set the
// cursor back over ledgers of copies.
void replication_log_describe(const struct broker_topic *topic, struct proto_ml_position offered,
                              uint64_t confirmed_ms, struct rt_buf *text) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    unsigned count = 0;
    rt_buf_print(text, "%" PRId64 " %" PRId64 " -1 %" PRIu64 " 0 ", offered.ledger, offered.entry,
                 confirmed_ms);
    for (size_t i = 0; i < spans->count; i++) {
        if (count == LEDGERS_MAX && spans->count - i > LEDGERS_MAX) i = spans->count - LEDGERS_MAX;
        const struct broker_ledger_span *span = broker_ledger_list_at(spans, i);
        if (span->ledger < offered.ledger || !span->entries) continue;
        rt_buf_print(text, "%" PRId64 " %" PRIu64 " %" PRIu64 " ", span->ledger,
                     managed_ledger_date_of(topic->log, span->ledger), span->entries);
        count++;
    }
}

bool replication_number_take(struct rt_bytes *text, int64_t *number) {
    const uint8_t *end = text->size ? memchr(text->data, ' ', text->size) : NULL;
    if (!end) return false;
    struct rt_bytes digits = RT_BYTES(text->data, (size_t)(end - text->data));
    *text = rt_bytes_skip(*text, digits.size + 1);
    return proto_decimal_read(digits, number);
}

bool replication_log_has(struct rt_bytes text, struct proto_ml_position position,
                         uint64_t latest_ms) {
    struct proto_ml_position offered;
    int64_t ledger, date_ms, entries;
    if (!replication_number_take(&text, &offered.ledger) ||
        !replication_number_take(&text, &offered.entry) ||
        broker_position_compare(offered, position) >= 0)
        return true;
    while (text.size) {
        if (!replication_number_take(&text, &ledger) || !replication_number_take(&text, &date_ms) ||
            !replication_number_take(&text, &entries))
            return true;
        if (ledger == position.ledger)
            return position.entry < entries && (uint64_t)date_ms <= latest_ms;
    }
    return false;
}

bool replication_log_is_older(struct rt_bytes text, uint64_t latest_ms) {
    int64_t ledger, date_ms, entries;
    bool is_older = false;
    if (!replication_number_take(&text, &ledger) || !replication_number_take(&text, &entries))
        return false;
    while (replication_number_take(&text, &ledger) && replication_number_take(&text, &date_ms) &&
           replication_number_take(&text, &entries)) {
        if (ledger < 0) is_older = date_ms && (uint64_t)date_ms < latest_ms;
        if ((uint64_t)date_ms == latest_ms) return false;
    }
    return is_older;
}

static uint64_t ordinal_of(const struct broker_subscription *cursor, const char *name) {
    const struct proto_ml_position position = replication_cursor_position(cursor->cursor, name);
    if (position.ledger < 0) return 0;
    return broker_ordinal_upto(managed_ledger_spans(cursor->topic->log), position);
}

// NOTING

struct proto_ml_position replication_log_end(const struct broker_topic *topic) {
    return broker_ledger_list_end(managed_ledger_spans(topic->log));
}

void replication_lacks_note_start(struct broker_subscription *cursor, uint64_t start) {
    const struct broker_ledger_list *spans = managed_ledger_spans(cursor->topic->log);
    managed_cursor_set_number(cursor->cursor, HAS_START, &yes);
    if (start <= broker_ledger_list_first(spans)) return;
    replication_cursor_position_set(cursor->cursor, UNSENT, broker_position_of(spans, start));
    replication_cursor_flush(cursor->cursor);
}

void replication_lacks_note_cursor(struct broker_subscription *cursor) {
    int64_t has_start = 0;
    if (!cursor->cursor || managed_cursor_number(cursor->cursor, HAS_START, &has_start)) return;
    const struct broker_ledger_list *spans = managed_ledger_spans(cursor->topic->log);
    const struct proto_ml_position sent = {managed_ledger_first_after(cursor->cursor), -1};
    uint64_t start = broker_subscription_acks(cursor)->done;
    if (sent.ledger >= 0 && broker_ordinal_upto(spans, sent) < start)
        start = broker_ordinal_upto(spans, sent);
    managed_cursor_set_number(cursor->cursor, IS_GUESS, &yes);
    replication_lacks_note_start(cursor, start);
}

bool replication_lacks_is_guess(const struct broker_subscription *cursor) {
    int64_t is_guess = 0;
    return managed_cursor_number(cursor->cursor, IS_GUESS, &is_guess);
}

void replication_lacks_note_tally(const struct broker_subscription *cursor, bool has_all) {
    managed_cursor_set_number(cursor->cursor, IS_GUESS, NULL);
    if (has_all)
        replication_cursor_position_set(cursor->cursor, UNSENT, (struct proto_ml_position){-1, -1});
    replication_cursor_flush(cursor->cursor);
}

struct broker_subscription *replication_cursor_of(const struct broker_producer *producer) {
    return replication_cursor_in(producer->topic, producer);
}

struct broker_subscription *replication_cursor_in(const struct broker_topic *topic,
                                                  const struct broker_producer *producer) {
    struct broker_subscription *cursor = topic->cursors;
    for (; cursor; cursor = cursor->hh.next) {
        const struct rt_bytes name = rt_bytes_of(cursor->name);
        if (broker_replication_cluster(cursor) && rt_bytes_starts_with(producer->name, name) &&
            rt_bytes_starts_with(rt_bytes_skip(producer->name, name.size), RT_BYTES_LITERAL("-->")))
            break;
    }
    return cursor;
}

void replication_refill_describe(struct proto_ml_position end, struct rt_buf *text) {
    rt_buf_print(text, "%" PRId64 " %" PRId64 " ", end.ledger, end.entry);
}

void replication_lacks_note_producer(const struct broker_producer *producer) {
    const struct broker_subscription *cursor = replication_cursor_of(producer);
    struct rt_bytes text = replication_property_of(producer, REPLICATION_REFILL_PROPERTY);
    struct proto_ml_position end;
    if (!cursor || !cursor->cursor) return;
    if (!replication_number_take(&text, &end.ledger) || !replication_number_take(&text, &end.entry))
        end = (struct proto_ml_position){-1, -1};
    if (!broker_position_compare(end, replication_cursor_position(cursor->cursor, THEIR_REFILL)))
        return;
    replication_cursor_position_set(cursor->cursor, THEIR_REFILL, end);
    replication_cursor_flush(cursor->cursor);
}

void replication_lacks_note_lost(struct broker_subscription *cursor,
                                 struct proto_ml_position last) {
    replication_cursor_position_set(cursor->cursor, LOST, replication_log_end(cursor->topic));
    replication_cursor_position_set(cursor->cursor, LOST_SOURCE, last);
}

void replication_lacks_note_refill(struct broker_subscription *cursor, bool is_whole,
                                   struct proto_ml_position adopted) {
    const struct proto_ml_position none = {-1, -1};
    if (!broker_position_compare(replication_cursor_position(cursor->cursor, LOST_SOURCE), adopted))
        replication_cursor_position_set(cursor->cursor, LOST, none);
    if (!is_whole) return;
    replication_cursor_position_set(cursor->cursor, REFILLED, replication_log_end(cursor->topic));
    replication_cursor_position_set(cursor->cursor, UNSENT, none);
}

void replication_lacks_note_all_sent(const struct broker_topic *topic) {
    for (struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (!at->cursor || !ordinal_of(at, MISSED)) continue;
        replication_cursor_position_set(at->cursor, MISSED, (struct proto_ml_position){-1, -1});
        replication_cursor_flush(at->cursor);
    }
}

struct broker_subscription *replication_lacks_note_loss(const struct broker_producer *producer,
                                                        struct proto_ml_position last,
                                                        uint64_t latest_ms) {
    const struct broker_topic *topic = producer->topic;
    struct broker_subscription *cursor = replication_cursor_of(producer);
    if (!cursor) return NULL;
    const struct proto_ml_position noted = replication_cursor_position(cursor->cursor, LOST_SOURCE);
    if (replication_log_has(replication_property_of(producer, REPLICATION_LOG_PROPERTY), last,
                            latest_ms) ||
        (noted.ledger == last.ledger && noted.entry == last.entry))
        return NULL;
    rt_log_warn("broker",
                "another cluster lacks messages that it has sent here, as after a restore; they "
                "stay unacknowledged until they are consumed here topic=%s cluster=%s",
                topic->full, broker_replication_cluster(cursor));
    replication_lacks_note_lost(cursor, last);
    return cursor;
}

void replication_lacks_note_birth(struct broker_subscription *subscription) {
    replication_cursor_position_set(subscription->cursor, BIRTH,
                                    replication_log_end(subscription->topic));
    replication_follower_note(subscription);
    log_start_suspend(subscription);
    replication_start_note(subscription);
}

void replication_lacks_note_missed(struct broker_subscription *subscription, uint64_t ordinal) {
    const struct broker_ledger_list *spans = managed_ledger_spans(subscription->topic->log);
    if (ordinal > ordinal_of(subscription, MISSED))
        replication_cursor_position_set(subscription->cursor, MISSED,
                                        broker_position_of(spans, ordinal));
}

// ASKING

struct proto_ml_position replication_lacks_older(const struct broker_subscription *cursor) {
    bool is_in_log = ordinal_of(cursor, UNSENT) >
                     broker_ledger_list_first(managed_ledger_spans(cursor->topic->log));
    return is_in_log ? replication_cursor_position(cursor->cursor, UNSENT)
                     : (struct proto_ml_position){-1, -1};
}

static const struct broker_subscription *cursor_to(const struct broker_topic *topic,
                                                   struct rt_bytes cluster) {
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        const char *name = at->cursor ? broker_replication_cluster(at) : NULL;
        if (name && rt_bytes_equal(cluster, rt_bytes_of(name))) return at;
    }
    return NULL;
}

bool replication_refuses_position(const struct broker_topic *topic, struct rt_bytes cluster,
                                  struct proto_ml_position position) {
    const struct broker_subscription *cursor = cursor_to(topic, cluster);
    if (!cursor) return false;
    const struct proto_ml_position end = replication_cursor_position(cursor->cursor, THEIR_REFILL);
    return end.ledger >= 0 && broker_position_compare(position, end) <= 0;
}

// The cursors of all clusters count, since a sender may only have followed the deletion of another.
// In standby mode the offsets are equal, so a DeleteRecords names the records of that time too.
struct broker_taken replication_lacks_gap(const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    struct broker_taken gap = {0};
    if (!broker_mirror_is_of_log_start(subscription)) return gap;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        if (!at->cursor || !broker_replication_cluster(at)) continue;
        const struct broker_taken taken =
            topic->settings.standby ? broker_taken_load_plain(at) : broker_taken_load(at);
        if (taken.last <= taken.before) continue;
        if (!gap.last || taken.before < gap.before) gap.before = taken.before;
        if (taken.last > gap.last) gap.last = taken.last;
    }
    return gap;
}

bool replication_lacks_own(const struct broker_subscription *cursor) {
    return ordinal_of(cursor, LOST) >
           broker_ledger_list_first(managed_ledger_spans(cursor->topic->log));
}

uint64_t replication_lacks_until(const struct broker_subscription *subscription,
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

// Each cluster counts such messages by itself, unless a refill has sent them with their offsets.
bool replication_lacks_offsets(const struct broker_topic *topic) {
    const uint64_t counted = topic->settings.standby ? broker_offsets_last_counted(topic) : 0;
    const struct broker_subscription *cursor = counted ? replication_partner_cursor(topic) : NULL;
    return cursor && counted > ordinal_of(cursor, REFILLED);
}

// Markers take offsets too, so the bounds do not prove a record. Without a claim the clusters have
// shared no message, and a deletion of the topic there would begin no refill that ends the lack.
bool replication_lacks_records(struct broker_topic *topic) {
    const struct positions *positions = positions_of(topic);
    struct broker_offset_bounds bounds;
    if (!positions || !positions->purged) return false;
    const struct broker_subscription *cursor = replication_partner_cursor(topic);
    struct proto_ml_position confirmed = {-1, -1};
    if (!cursor) return false;
    replication_confirmed_load(cursor->cursor, &confirmed);
    if (!replication_has_claim(cursor, confirmed)) return false;
    return !broker_offsets_bounds(topic, &bounds) || bounds.start < 0 ||
           (bounds.start < bounds.end && (uint64_t)bounds.start < positions->purged);
}

static enum replication_lack origin_seek(struct positions *positions, uint64_t ordinal) {
    positions->seeks_lack = true;
    origins_read(&positions->origins, ordinal);
    return REPLICATION_MAY_LACK;
}

// Only its origin says whether an entry in front of the end of a lack is among the lacked ones.
static enum replication_lack subscription_lack(struct positions *positions,
                                               struct broker_subscription *subscription,
                                               struct rt_bytes partner) {
    const struct broker_topic *topic = subscription->topic;
    const uint64_t first = broker_ledger_list_first(managed_ledger_spans(topic->log));
    const uint64_t until = replication_lacks_until(subscription, partner, RT_BYTES(NULL, 0));
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    if (broker_acks_next_open(acks, first + 1) > until) return REPLICATION_HAS_ALL;
    if (!positions) return REPLICATION_LACKS;
    const uint64_t own =
        replication_lacks_until(subscription, partner, rt_bytes_of(topic->topics->spaces.cluster));
    const uint64_t copies = replication_lacks_until(subscription, partner, partner);
    struct traveller *traveller = traveller_get(subscription);
    uint64_t *passed = &traveller->lack.passed;
    struct origin_run run;
    if (*passed < first || traveller->lack.own != own || traveller->lack.copies != copies)
        *passed = first;
    traveller->lack.own = own;
    traveller->lack.copies = copies;
    for (uint64_t at; (at = broker_acks_next_open(acks, *passed + 1)) <= until;
         *passed = run.last) {
        if (!origins_find(&positions->origins, at, &run)) return origin_seek(positions, at);
        if (run.kind != ORIGIN_VOID &&
            at <= replication_lacks_until(subscription, partner, run.origin.cluster))
            return REPLICATION_LACKS;
    }
    return REPLICATION_HAS_ALL;
}

static bool backlog_travels(struct broker_subscription *subscription) {
    return subscription->cursor && replication_position_travels(subscription) &&
           !broker_mirror_is_of_log_start(subscription);
}

static bool backlog_has(const struct broker_subscription *subscription, struct broker_taken taken) {
    return broker_acks_next_open(broker_subscription_acks(subscription), taken.before + 1) <=
           taken.last;
}

struct proto_ml_position replication_lacks_taken(const struct broker_subscription *cursor) {
    const struct broker_taken taken = broker_taken_load(cursor);
    for (struct broker_subscription *at = cursor->topic->subscriptions; at; at = at->hh.next) {
        if (backlog_travels(at) && backlog_has(at, taken))
            return broker_position_of(managed_ledger_spans(cursor->topic->log), taken.last);
    }
    return (struct proto_ml_position){-1, -1};
}

static enum replication_lack taken_lack(struct positions *positions,
                                        struct broker_subscription *subscription,
                                        struct rt_bytes partner, struct broker_taken taken) {
    if (!backlog_has(subscription, taken)) return REPLICATION_HAS_ALL;
    if (!positions) return REPLICATION_LACKS;
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    uint64_t *passed = &traveller_get(subscription)->lack.taken;
    struct origin_run run;
    if (*passed < taken.before) *passed = taken.before;
    for (uint64_t at; (at = broker_acks_next_open(acks, *passed + 1)) <= taken.last;
         *passed = run.last) {
        if (!origins_find(&positions->origins, at, &run)) return origin_seek(positions, at);
        if (run.kind != ORIGIN_VOID && !rt_bytes_equal(run.origin.cluster, partner))
            return REPLICATION_LACKS;
    }
    return REPLICATION_HAS_ALL;
}

enum replication_lack replication_lacks_backlog(const struct broker_topic *topic) {
    const struct broker_subscription *cursor = replication_partner_cursor(topic);
    struct positions *positions = positions_of(topic);
    enum replication_lack worst = REPLICATION_HAS_ALL;
    if (positions) positions->seeks_lack = false;
    if (!cursor) return worst;
    const struct rt_bytes partner = rt_bytes_of(broker_replication_cluster(cursor));
    const struct broker_taken taken =
        replication_leads(cursor) ? broker_taken_load(cursor) : (struct broker_taken){0};
    for (struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (!backlog_travels(at)) continue;
        enum replication_lack lack = subscription_lack(positions, at, partner);
        if (!lack) lack = taken_lack(positions, at, partner, taken);
        if (lack > worst) worst = lack;
    }
    return worst;
}
