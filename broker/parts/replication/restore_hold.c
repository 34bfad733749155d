#include "broker/parts/replication/restore_hold.h"

#include "broker/parts/replication/positions/group_state.h"
#include "broker/parts/replication/replication.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/offload/custody.h"
#include "runtime/log.h"

// Of a replicator: the time of the adoption, and the position at which the log ended after it.
#define HELD "geminga.held"
#define UNHELD "geminga.unheld"      // of a replicator that needs none: the time of the adoption
#define RELEASED "geminga.released"  // of a subscription: the time of the adoption

static int64_t adopted_ms_of(const struct broker_topic *topic) {
    return offload_custody_adopted_ms(topic->topics->storage->offload);
}

static bool is_concerned(const struct broker_subscription *of) {
    if (!of->cursor || !adopted_ms_of(of->topic)) return false;
    const int64_t finished_ms = offload_custody_finished_ms(of->topic->topics->storage->offload);
    return !finished_ms || managed_cursor_made_ms(of->cursor) < finished_ms;
}

static bool has_mark(const struct managed_cursor *cursor, const char *name, int64_t adopted_ms) {
    int64_t value = 0;
    return cursor && managed_cursor_number(cursor, name, &value) && value == adopted_ms;
}

bool replication_hold_decide(struct broker_subscription *cursor, bool is_old) {
    const int64_t adopted_ms = adopted_ms_of(cursor->topic);
    if (!is_concerned(cursor) || has_mark(cursor->cursor, HELD, adopted_ms)) return false;
    if (!is_old) {
        managed_cursor_set_number(cursor->cursor, UNHELD, &adopted_ms);
        return false;
    }
    const struct broker_ledger_list *spans = managed_ledger_spans(cursor->topic->log);
    managed_cursor_set_number(cursor->cursor, HELD, &adopted_ms);
    replication_cursor_position_set(cursor->cursor, HELD, broker_ledger_list_end(spans));
    replication_cursor_flush(cursor->cursor);
    return true;
}

bool replication_hold_is_undecided(const struct broker_subscription *cursor) {
    const int64_t adopted_ms = adopted_ms_of(cursor->topic);
    return is_concerned(cursor) && broker_replication_cluster(cursor) &&
           !has_mark(cursor->cursor, HELD, adopted_ms) &&
           !has_mark(cursor->cursor, UNHELD, adopted_ms);
}

static bool is_free(const struct broker_subscription *subscription) {
    return !is_concerned(subscription) ||
           has_mark(subscription->cursor, RELEASED, adopted_ms_of(subscription->topic));
}

bool replication_may_be_held(const struct broker_subscription *subscription) {
    const struct broker_subscription *at =
        is_free(subscription) ? NULL : subscription->topic->cursors;
    while (at && !replication_hold_is_undecided(at)) at = at->hh.next;
    return at != NULL;
}

// Returns whether the subscription is held by a hold that began at or behind this ordinal.
static bool is_held_from(const struct broker_subscription *subscription, uint64_t ordinal) {
    const struct broker_topic *topic = subscription->topic;
    const int64_t adopted_ms = adopted_ms_of(topic);
    if (is_free(subscription)) return false;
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
    const bool is_released =
        replication_may_be_held(subscription)
            ? ordinal == UINT64_MAX
            : replication_is_held(subscription) && !is_held_from(subscription, ordinal);
    if (!is_released) return;
    const int64_t adopted_ms = adopted_ms_of(subscription->topic);
    managed_cursor_set_number(subscription->cursor, RELEASED, &adopted_ms);
    rt_log_info("broker", "the position of a subscription travels again topic=%s subscription=%s",
                subscription->topic->full, subscription->name);
}
