#include "broker/service/leases/lag.h"

#include "broker/features/offsets/offsets.h"
#include "broker/service/leases/queue.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/batch_front.h"
#include "broker/topic/topic.h"

// Returns how many of the last `offsets` offsets remain without the acknowledged entries. Markers
// of replication are among those and take no offset, also after replication was turned off. So the
// result is at least the number of unacknowledged messages that are known: the `open` ones in
// `entries` entries of the backlog, and one for each other entry from the log start on.
static int64_t unacked_offsets_count(const struct broker_subscription *subscription,
                                     int64_t offsets, uint64_t open, uint64_t entries) {
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    const uint64_t backlog = broker_subscription_backlog(subscription);
    const uint64_t last_deleted = broker_offsets_last_deleted(subscription->topic);
    if (last_deleted > acks->done) {
        open = 0;  // They may be deleted.
        entries = last_deleted - acks->done;
    }
    const int64_t floor = (int64_t)(open + (backlog > entries ? backlog - entries : 0));
    const int64_t count = offsets - (int64_t)acks->behind;
    if (count >= floor) return count;
    return floor < offsets ? floor : offsets;
}

// Returns the lag by the queue's table, or by the `offsets` from the group's start to `end` if the
// table lacks an earlier unacknowledged entry.
static int64_t lag_from_lease_queue(const struct broker_subscription *subscription, int64_t end,
                                    int64_t offsets) {
    const struct lease_queue *queue = lease_queue_of(subscription);
    const uint64_t backlog = broker_subscription_backlog(subscription);
    const int64_t bound = unacked_offsets_count(subscription, offsets, 0, 0);
    if (!queue || !queue->intake.next_ordinal) return bound;
    const struct lease_table *table = &queue->table;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(subscription->topic->log));
    uint64_t unread = last + 1 - queue->intake.next_ordinal;
    if (backlog > table->entry_count + unread) return bound;
    int64_t rest =
        broker_offsets_count_between(subscription->topic, queue->intake.next_offset, end);
    const uint64_t open = lease_table_count_open(table);
    const int64_t lag = (int64_t)open + rest;
    const int64_t most = unacked_offsets_count(subscription, offsets, open, table->entry_count);
    return lag < most ? lag : most;
}

int64_t lease_lag_count(const struct broker_subscription *subscription,
                        const struct broker_offset_bounds *bounds, uint64_t done, int64_t *offset) {
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    int64_t compacted = 0;
    *offset += broker_batch_acks_first_left(broker_acks_batch(acks, done + 1));
    if (managed_cursor_number(subscription->cursor, LEASE_COMPACTED_OFFSET, &compacted) &&
        compacted < bounds->end)
        *offset = compacted;
    if (*offset < bounds->start) *offset = bounds->start;
    return lag_from_lease_queue(
        subscription, bounds->end,
        broker_offsets_count_between(subscription->topic, *offset, bounds->end));
}
