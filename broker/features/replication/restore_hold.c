#include "broker/features/replication/restore_hold.h"

#include "broker/features/features.h"
#include "broker/features/replication/positions/group_state.h"
#include "broker/features/replication/replication.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/offload/custody.h"
#include "runtime/log.h"

// On a replicator's cursor: the era (restore_era_of), and where the log ended after that era began.
#define HELD "geminga.held"
#define UNHELD "geminga.unheld"      // of a replicator that needs none: the era
#define RELEASED "geminga.released"  // of a subscription: the era

// Returns the time of the last `restore adopt`, or 0 if there was none. The result is negative if
// the cluster's custody has come into doubt since.
static int64_t restore_era_of(const struct broker_topic *topic) {
    const struct offload_storage *storage = topic->topics->storage->offload;
    const int64_t adopted = offload_custody_adopted_ms(storage);
    return offload_custody_is_denied(storage) ? -1 - adopted : adopted;
}

static bool is_affected_by_restore(const struct broker_subscription *of) {
    const int64_t era = restore_era_of(of->topic);
    if (!of->cursor || !era) return false;
    const int64_t finished_ms = offload_custody_finished_ms(of->topic->topics->storage->offload);
    return era < 0 || !finished_ms || managed_cursor_made_ms(of->cursor) < finished_ms;
}

static bool has_mark_of_era(const struct managed_cursor *cursor, const char *name, int64_t era) {
    int64_t value = 0;
    return cursor && managed_cursor_number(cursor, name, &value) && value == era;
}

bool replication_hold_decide(struct broker_subscription *cursor, bool is_old) {
    const int64_t era = restore_era_of(cursor->topic);
    if (!is_affected_by_restore(cursor) || has_mark_of_era(cursor->cursor, HELD, era)) return false;
    if (!is_old) {
        managed_cursor_set_number(cursor->cursor, UNHELD, &era);
        return false;
    }
    const struct broker_ledger_list *spans = managed_ledger_spans(cursor->topic->log);
    managed_cursor_set_number(cursor->cursor, HELD, &era);
    replication_cursor_position_set(cursor->cursor, HELD, broker_ledger_list_end(spans));
    replication_cursor_flush(cursor->cursor);
    return true;
}

bool replication_hold_is_undecided(const struct broker_subscription *cursor) {
    const int64_t era = restore_era_of(cursor->topic);
    return is_affected_by_restore(cursor) && broker_replication_cluster(cursor) &&
           !has_mark_of_era(cursor->cursor, HELD, era) &&
           !has_mark_of_era(cursor->cursor, UNHELD, era);
}

static bool is_hold_exempt(const struct broker_subscription *subscription) {
    return !is_affected_by_restore(subscription) ||
           has_mark_of_era(subscription->cursor, RELEASED, restore_era_of(subscription->topic));
}

bool replication_may_be_held(const struct broker_subscription *subscription) {
    if (offload_custody_state(subscription->topic->topics->storage->offload) ==
        OFFLOAD_CUSTODY_UNREAD)
        return true;
    const struct broker_subscription *at =
        is_hold_exempt(subscription) ? NULL : subscription->topic->cursors;
    while (at && !replication_hold_is_undecided(at)) at = at->hh.next;
    return at != NULL;
}

// Returns whether the subscription is held by a hold that began at or after this ordinal.
static bool is_held_from(const struct broker_subscription *subscription, uint64_t ordinal) {
    const struct broker_topic *topic = subscription->topic;
    const int64_t era = restore_era_of(topic);
    if (is_hold_exempt(subscription)) return false;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        if (has_mark_of_era(at->cursor, HELD, era) &&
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
    const int64_t era = restore_era_of(subscription->topic);
    managed_cursor_set_number(subscription->cursor, RELEASED, &era);
    rt_log_info("broker", "the position of a subscription travels again topic=%s subscription=%s",
                subscription->topic->full, subscription->name);
}
