#include "broker/topic/place.h"

#include <string.h>

#include "broker/storage/log/cursor_positions.h"
#include "broker/storage/log/thinning.h"
#include "broker/topic/topic.h"

#define LEDGER_NUMBER RT_BYTES_LITERAL("geminga.compactedStartLedger")
#define ENTRY_NUMBER RT_BYTES_LITERAL("geminga.compactedStartEntry")

static const struct broker_ledger_list *ledger_list_of(
    const struct broker_subscription *subscription) {
    return managed_ledger_spans(subscription->topic->log);
}

// Whether the readCompacted position (`place`) is stored in a cursor. It is not for `__compaction`,
// whose cursor only the compactor moves.
static bool is_stored_in_cursor(const struct broker_subscription *subscription) {
    return subscription->place && subscription->cursor && !subscription->is_system;
}

static struct proto_ml_position position_after_mark(
    const struct broker_subscription *subscription) {
    uint64_t done = broker_subscription_acks(subscription)->done;
    return broker_position_next(broker_position_of(ledger_list_of(subscription), done));
}

// STORING

// Stores the start position in the cursor, or removes it if `start` is NULL.
static void start_position_store(struct managed_cursor *cursor,
                                 const struct proto_ml_position *start) {
    size_t count, kept = 0;
    const struct proto_ml_number *old = managed_cursor_position_properties(cursor, &count);
    struct proto_ml_number *numbers = rt_alloc_zero(count + 2, sizeof(*numbers));
    for (size_t i = 0; i < count; i++) {
        if (!rt_bytes_equal(old[i].name, LEDGER_NUMBER) &&
            !rt_bytes_equal(old[i].name, ENTRY_NUMBER))
            numbers[kept++] = old[i];
    }
    if (start) {
        numbers[kept++] = (struct proto_ml_number){LEDGER_NUMBER, start->ledger};
        numbers[kept++] = (struct proto_ml_number){ENTRY_NUMBER, start->entry};
    }
    managed_cursor_set_position_properties(cursor, numbers, kept);
    rt_free(numbers);
}

static void start_position_set(const struct broker_subscription *subscription,
                               struct proto_ml_position start) {
    if (!broker_position_compare(start, subscription->place->start)) return;
    // `passed` is BROKER_POSITION_LATEST if the place began at the end of a log without ledgers.
    // Nothing was passed then.
    if (subscription->place->passed.ledger == INT64_MAX) subscription->place->passed = start;
    subscription->place->start = start;
    if (is_stored_in_cursor(subscription)) start_position_store(subscription->cursor, &start);
}

static void start_position_raise(const struct broker_subscription *subscription,
                                 struct proto_ml_position start) {
    if (broker_position_compare(start, subscription->place->start) > 0)
        start_position_set(subscription, start);
}

void broker_place_load(struct broker_subscription *subscription) {
    struct proto_ml_position start = {0};
    size_t count, found = 0;
    const struct proto_ml_number *numbers =
        managed_cursor_position_properties(subscription->cursor, &count);
    for (size_t i = 0; i < count; i++) {
        bool is_ledger = rt_bytes_equal(numbers[i].name, LEDGER_NUMBER);
        if (!is_ledger && !rt_bytes_equal(numbers[i].name, ENTRY_NUMBER)) continue;
        *(is_ledger ? &start.ledger : &start.entry) = numbers[i].value;
        found++;
    }
    if (found != 2) return;
    subscription->place = RT_NEW(struct broker_place);
    subscription->place->start = subscription->place->next = subscription->place->passed = start;
}

void broker_place_free(struct broker_place *place) {
    rt_free(place);
}

void broker_place_remove(struct broker_subscription *subscription) {
    if (is_stored_in_cursor(subscription)) {
        start_position_store(subscription->cursor, NULL);
        managed_cursor_positions_clear(subscription->cursor);
    }
    broker_place_free(subscription->place);
    subscription->place = NULL;
}

// MOVING

// A durable subscription's start is capped at the end of the log, so it gets all later entries.
void broker_subscription_begin_at(struct broker_subscription *subscription,
                                  struct proto_ml_position start) {
    const struct broker_ledger_list *spans = ledger_list_of(subscription);
    struct proto_ml_position end = broker_position_next(broker_ledger_list_end(spans));
    if (!subscription->place) subscription->place = RT_NEW(struct broker_place);
    if (is_stored_in_cursor(subscription) && spans->count &&
        broker_position_compare(start, end) > 0)
        start = end;
    *subscription->place = (struct broker_place){.next = start, .start = start, .passed = start};
    if (!is_stored_in_cursor(subscription)) return;
    start_position_store(subscription->cursor, &start);
    managed_cursor_positions_clear(subscription->cursor);
}

void broker_place_follow_mark(struct broker_subscription *subscription) {
    uint64_t done = broker_subscription_acks(subscription)->done;
    if (!subscription->place || done <= broker_ledger_list_first(ledger_list_of(subscription)))
        return;
    if (!is_stored_in_cursor(subscription) || subscription->place->start.ledger == INT64_MAX)
        return start_position_set(subscription, position_after_mark(subscription));
    // Individual acknowledgements may have carried the mark across a gap with compacted entries.
    if (managed_cursor_positions_are_kept(subscription->cursor))
        return broker_place_update(subscription);
    start_position_raise(subscription, position_after_mark(subscription));
}

void broker_place_reset(struct broker_subscription *subscription) {
    broker_place_follow_mark(subscription);
    if (subscription->place && ledger_list_of(subscription)->count &&
        broker_position_compare(subscription->place->start, position_after_mark(subscription)) > 0)
        start_position_set(subscription, position_after_mark(subscription));
}

// Whether this is a durable subscription without consumers. Excludes the cursors of replicators,
// which are not among the topic's subscriptions.
static bool is_durable_without_consumers(const struct broker_subscription *subscription) {
    const struct broker_subscription *found = NULL;
    HASH_FIND(hh, subscription->topic->subscriptions, subscription->name,
              strlen(subscription->name), found);
    return found == subscription && subscription->cursor && !subscription->consumer_count;
}

bool broker_place_skip(struct broker_subscription *subscription, bool is_all) {
    const struct broker_place *place = subscription->place;
    if (subscription->is_system) return false;
    if (!place && !is_durable_without_consumers(subscription)) return false;
    if (place && !is_all) {
        struct proto_ml_position open =
            is_stored_in_cursor(subscription) ? place->passed : place->next;
        return broker_position_compare(open, place->start) < 0;
    }
    bool has_ledgers = ledger_list_of(subscription)->count > 0;
    broker_subscription_begin_at(subscription, has_ledgers ? position_after_mark(subscription)
                                                           : BROKER_POSITION_LATEST);
    return true;
}

bool broker_place_is_before_log(const struct broker_subscription *subscription) {
    if (!is_stored_in_cursor(subscription)) return false;
    const struct broker_ledger_list *spans = ledger_list_of(subscription);
    struct proto_ml_position first = broker_position_of(spans, broker_ledger_list_first(spans));
    return broker_position_compare(subscription->place->start, first) < 0;
}

// Moves the start up to the mark-delete position if that entry is still in the log. Does not move
// it while compacted entries from before the log, or from a gap in it, may need acknowledging.
static void start_follow_mark_within_log(struct broker_subscription *subscription) {
    const struct broker_ledger_list *spans = ledger_list_of(subscription);
    if (!is_stored_in_cursor(subscription)) return broker_place_follow_mark(subscription);
    const struct proto_ml_position start = subscription->place->start;
    if (broker_subscription_acks(subscription)->done <= broker_ledger_list_first(spans) ||
        broker_position_compare(position_after_mark(subscription), start) <= 0 ||
        broker_place_is_before_log(subscription) ||
        managed_ledger_has_gap_from(subscription->topic->log, broker_ordinal_upto(spans, start)))
        return;
    start_position_set(subscription, position_after_mark(subscription));
}

void broker_place_rewind(struct broker_subscription *subscription) {
    if (!subscription->place) return;
    start_follow_mark_within_log(subscription);
    subscription->place->next = subscription->place->passed = subscription->place->start;
}

// DISPATCHING

bool broker_place_has_acked(const struct broker_subscription *subscription,
                            struct proto_ml_position position) {
    if (!is_stored_in_cursor(subscription)) return false;
    if (managed_cursor_positions_have(subscription->cursor, position)) return true;
    // The start may overtake dispatch. Entries of the log before it are acknowledged by ordinal.
    const struct proto_ml_position start = subscription->place->start;
    return start.ledger != INT64_MAX && broker_position_compare(position, start) < 0 &&
           !broker_ordinal_of(ledger_list_of(subscription), position);
}

// Acknowledges the entries of the log before the first position that is not acknowledged.
static void start_advance_past_acked(const struct broker_subscription *subscription) {
    const struct proto_ml_position start = subscription->place->start;
    managed_cursor_positions_keep(subscription->cursor, start);
    struct proto_ml_position open = managed_cursor_positions_advance(subscription->cursor, start);
    if (!broker_position_compare(open, start)) return;
    start_position_set(subscription, open);
    open.entry--;
    (void)managed_cursor_ack_upto(subscription->cursor,
                                  broker_ordinal_upto(ledger_list_of(subscription), open));
}

// Acknowledges the positions from `first` to before `end`.
static void positions_ack(const struct broker_subscription *subscription,
                          struct proto_ml_position first, struct proto_ml_position end) {
    managed_cursor_positions_keep(subscription->cursor, subscription->place->start);
    if (broker_position_compare(first, end) >= 0) return;
    managed_cursor_positions_add(subscription->cursor, first, end);
    start_advance_past_acked(subscription);
}

void broker_place_passed(const struct broker_subscription *subscription,
                         struct proto_ml_position last) {
    if (!is_stored_in_cursor(subscription) ||
        broker_position_compare(last, subscription->place->passed) < 0)
        return;
    const struct proto_ml_position first = subscription->place->passed;
    subscription->place->passed = broker_position_next(last);
    positions_ack(subscription, first, subscription->place->passed);
}

void broker_place_dispatched(struct broker_subscription *subscription,
                             const struct managed_entry *entry, bool is_owed) {
    struct broker_place *place = subscription->place;
    if (!is_stored_in_cursor(subscription)) return;
    if (place->start.ledger == INT64_MAX)  // it began at the end of a log without ledgers
        start_position_set(subscription, position_after_mark(subscription));
    if (!is_owed) return broker_place_passed(subscription, entry->position);
    if (broker_position_compare(entry->position, place->passed) < 0) return;
    const struct proto_ml_position first = place->passed;
    place->passed = broker_position_next(entry->position);
    positions_ack(subscription, first, entry->position);
}

// ACKNOWLEDGING

void broker_place_update(struct broker_subscription *subscription) {
    if (!subscription->place) return;
    if (is_stored_in_cursor(subscription)) start_advance_past_acked(subscription);
    start_follow_mark_within_log(subscription);
}

void broker_place_ack(struct broker_subscription *subscription, struct proto_ml_position position,
                      bool is_cumulative) {
    const struct broker_ledger_list *spans = ledger_list_of(subscription);
    if (!subscription->place) return;
    const struct proto_ml_position last = broker_ledger_list_end(spans);
    const bool is_future = spans->count && broker_position_compare(position, last) > 0;
    if (is_future) position = last;
    if (position.entry < INT64_MAX && is_cumulative)
        start_position_raise(subscription, broker_position_next(position));
    else if (position.entry < INT64_MAX && !is_future && is_stored_in_cursor(subscription))
        positions_ack(subscription, position, broker_position_next(position));
    broker_place_update(subscription);
}
