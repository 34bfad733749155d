#include "broker/parts/replication/restore_hold.h"

#include "broker/parts/replication/positions/group_state.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/offload/custody.h"
#include "runtime/log.h"

// Of a replicator: the time of the adoption, and the position at which the log ended after it.
#define HELD "geminga.held"
#define RELEASED "geminga.released"  // of a subscription: the time of the adoption

enum { DAY_MS = 24 * 3600 * 1000 };

static int64_t adopted_ms_of(const struct broker_topic *topic) {
    return offload_custody_adopted_ms(topic->topics->storage->offload);
}

static bool is_concerned(const struct managed_cursor *cursor, int64_t adopted_ms) {
    return adopted_ms && cursor && managed_cursor_made_ms(cursor) - DAY_MS < adopted_ms;
}

static bool has_mark(const struct managed_cursor *cursor, const char *name, int64_t adopted_ms) {
    int64_t value = 0;
    return cursor && managed_cursor_number(cursor, name, &value) && value == adopted_ms;
}

bool replication_hold_begin(struct broker_subscription *cursor) {
    const int64_t adopted_ms = adopted_ms_of(cursor->topic);
    if (!is_concerned(cursor->cursor, adopted_ms) || has_mark(cursor->cursor, HELD, adopted_ms))
        return false;
    const struct broker_ledger_list *spans = managed_ledger_spans(cursor->topic->log);
    managed_cursor_set_number(cursor->cursor, HELD, &adopted_ms);
    replication_cursor_position_set(cursor->cursor, HELD,
                                    broker_position_of(spans, broker_ledger_list_last(spans)));
    replication_cursor_flush(cursor->cursor);
    return true;
}

// Returns whether the subscription is held by a hold that began at or behind this ordinal.
static bool is_held_from(const struct broker_subscription *subscription, uint64_t ordinal) {
    const struct broker_topic *topic = subscription->topic;
    const int64_t adopted_ms = adopted_ms_of(topic);
    if (!is_concerned(subscription->cursor, adopted_ms) ||
        has_mark(subscription->cursor, RELEASED, adopted_ms))
        return false;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        if (has_mark(at->cursor, HELD, adopted_ms) &&
            ordinal <= broker_ordinal_upto(managed_ledger_spans(topic->log),
                                           replication_cursor_position(at->cursor, HELD)))
            return true;
    }
    return false;
}

bool replication_is_held(const struct broker_subscription *subscription) {
    return is_held_from(subscription, 0);
}

void replication_hold_release(struct broker_subscription *subscription, uint64_t ordinal) {
    if (!replication_is_held(subscription) || is_held_from(subscription, ordinal)) return;
    const int64_t adopted_ms = adopted_ms_of(subscription->topic);
    managed_cursor_set_number(subscription->cursor, RELEASED, &adopted_ms);
    rt_log_info("broker", "the position of a subscription travels again topic=%s subscription=%s",
                subscription->topic->full, subscription->name);
}
