#include "broker/topic/place.h"

#include <stdlib.h>
#include <string.h>

#include "broker/topic/topic.h"

enum { ENTRIES_MAX = 1 << 16 };

#define LEDGER_NUMBER RT_BYTES_LITERAL("geminga.compactedStartLedger")
#define ENTRY_NUMBER RT_BYTES_LITERAL("geminga.compactedStartEntry")

struct broker_place_entry {
    struct proto_ml_position position;
    bool is_acked;
};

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
    if (place) rt_free(place->entries);
    rt_free(place);
}

void broker_place_remove(struct broker_subscription *subscription) {
    if (is_stored_in_cursor(subscription)) start_position_store(subscription->cursor, NULL);
    broker_place_free(subscription->place);
    subscription->place = NULL;
}

// MOVING

static void dispatched_entries_clear(struct broker_place *place) {
    rt_free(place->entries);
    place->entries = NULL;
    place->first = place->count = place->capacity = 0;
    place->has_untracked = false;
    place->next = place->passed = place->start;
}

// A durable subscription's start is capped at the end of the log, so it gets all later entries.
void broker_subscription_begin_at(struct broker_subscription *subscription,
                                  struct proto_ml_position start) {
    const struct broker_ledger_list *spans = ledger_list_of(subscription);
    struct proto_ml_position end = broker_position_next(broker_ledger_list_end(spans));
    if (!subscription->place) subscription->place = RT_NEW(struct broker_place);
    if (is_stored_in_cursor(subscription) && spans->count &&
        broker_position_compare(start, end) > 0)
        start = end;
    start_position_set(subscription, start);
    dispatched_entries_clear(subscription->place);
}

void broker_place_follow_mark(struct broker_subscription *subscription) {
    uint64_t done = broker_subscription_acks(subscription)->done;
    if (subscription->place && done > broker_ledger_list_first(ledger_list_of(subscription)))
        start_position_set(subscription, position_after_mark(subscription));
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
// it while compacted entries from before the log still need acknowledging.
static void start_follow_mark_within_log(struct broker_subscription *subscription) {
    const struct broker_ledger_list *spans = ledger_list_of(subscription);
    if (!is_stored_in_cursor(subscription)) return broker_place_follow_mark(subscription);
    if (!broker_place_is_before_log(subscription) &&
        broker_subscription_acks(subscription)->done > broker_ledger_list_first(spans))
        start_position_raise(subscription, position_after_mark(subscription));
}

void broker_place_rewind(struct broker_subscription *subscription) {
    if (!subscription->place) return;
    start_follow_mark_within_log(subscription);
    dispatched_entries_clear(subscription->place);
}

// DISPATCHED ENTRIES

static bool is_entry_acked_or_skipped(const struct broker_subscription *subscription,
                                      const struct broker_place_entry *entry) {
    if (entry->is_acked || broker_position_compare(entry->position, subscription->place->start) < 0)
        return true;
    uint64_t ordinal = broker_ordinal_of(ledger_list_of(subscription), entry->position);
    return ordinal && broker_acks_has(broker_subscription_acks(subscription), ordinal);
}

// Acknowledges everything before the first dispatched entry that is not acknowledged.
static void start_advance_past_acked(const struct broker_subscription *subscription) {
    struct broker_place *place = subscription->place;
    for (; place->count && is_entry_acked_or_skipped(subscription, &place->entries[place->first]);
         place->count--)
        place->first++;
    if (place->has_untracked && broker_position_compare(place->start, place->passed) >= 0)
        place->has_untracked = false;
    struct proto_ml_position open = place->has_untracked ? place->untracked : place->passed;
    if (place->count) open = place->entries[place->first].position;
    if (broker_position_compare(open, place->start) <= 0) return;
    start_position_set(subscription, open);
    open.entry--;
    (void)managed_cursor_ack_upto(subscription->cursor,
                                  broker_ordinal_upto(ledger_list_of(subscription), open));
}

static void dispatched_entry_add(struct broker_place *place, struct proto_ml_position position) {
    if (place->count == ENTRIES_MAX) {
        place->has_untracked = true;
        place->untracked = position;
        return;
    }
    if (place->first + place->count == place->capacity) {
        if (place->count)
            memmove(place->entries, place->entries + place->first,
                    place->count * sizeof(*place->entries));
        place->first = 0;
        place->capacity = 2 * place->count + 16;
        place->entries = rt_realloc(place->entries, place->capacity * sizeof(*place->entries));
    }
    place->entries[place->first + place->count++] = (struct broker_place_entry){position, false};
}

void broker_place_passed(const struct broker_subscription *subscription,
                         struct proto_ml_position last) {
    if (!is_stored_in_cursor(subscription) ||
        broker_position_compare(last, subscription->place->passed) < 0)
        return;
    subscription->place->passed = broker_position_next(last);
    start_advance_past_acked(subscription);
}

void broker_place_dispatched(struct broker_subscription *subscription,
                             const struct managed_entry *entry, bool is_owed) {
    struct broker_place *place = subscription->place;
    if (!is_stored_in_cursor(subscription)) return;
    if (place->start.ledger == INT64_MAX)  // it began at the end of a log without ledgers
        start_position_set(subscription, position_after_mark(subscription));
    if (is_owed && !place->has_untracked &&
        broker_position_compare(entry->position, place->passed) >= 0)
        dispatched_entry_add(place, entry->position);
    broker_place_passed(subscription, entry->position);
}

// ACKNOWLEDGING

void broker_place_update(struct broker_subscription *subscription) {
    if (!subscription->place) return;
    start_follow_mark_within_log(subscription);
    if (is_stored_in_cursor(subscription)) start_advance_past_acked(subscription);
}

static int entry_position_compare(const void *position, const void *entry) {
    return broker_position_compare(*(const struct proto_ml_position *)position,
                                   ((const struct broker_place_entry *)entry)->position);
}

void broker_place_ack(struct broker_subscription *subscription, struct proto_ml_position position,
                      bool is_cumulative) {
    const struct broker_ledger_list *spans = ledger_list_of(subscription);
    struct broker_place *place = subscription->place;
    if (!place) return;
    if (is_cumulative) {
        struct proto_ml_position last = broker_ledger_list_end(spans);
        if (spans->count && broker_position_compare(position, last) > 0) position = last;
        if (position.entry < INT64_MAX)
            start_position_raise(subscription, broker_position_next(position));
    } else if (place->count) {
        struct broker_place_entry *entry =
            bsearch(&position, place->entries + place->first, place->count, sizeof(*entry),
                    entry_position_compare);
        if (entry) entry->is_acked = true;
    }
    broker_place_update(subscription);
}
