#include "broker/service/leases/lag.h"

#include "broker/features/offsets/offsets.h"
#include "broker/service/leases/queue.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/batch_front.h"
#include "broker/topic/topic.h"

// Returns the lag by the queue's table, or `bound` if the table lacks an earlier unacknowledged
// entry.
static int64_t lag_from_lease_queue(const struct broker_subscription *subscription, int64_t end,
                                    int64_t bound) {
    const struct lease_queue *queue = lease_queue_of(subscription);
    if (!queue || !queue->intake.next_ordinal) return bound;
    const struct lease_table *table = &queue->table;
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(subscription->topic->log));
    uint64_t unread = last + 1 - queue->intake.next_ordinal;
    if (broker_subscription_backlog(subscription) > table->entry_count + unread) return bound;
    int64_t rest =
        broker_offsets_count_between(subscription->topic, queue->intake.next_offset, end);
    int64_t lag = (int64_t)lease_table_count_open(table) + rest;
    return lag < bound ? lag : bound;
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
    int64_t bound = broker_offsets_count_between(subscription->topic, *offset, bounds->end) -
                    (int64_t)acks->behind;
    return lag_from_lease_queue(subscription, bounds->end, bound > 0 ? bound : 0);
}
