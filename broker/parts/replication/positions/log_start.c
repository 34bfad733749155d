// The log start that the copy of a subscription is bound to, in a standby namespace.
#include "broker/parts/offsets/offsets.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/storage/log/cursor_numbers.h"

#define SUSPENDED "geminga.start.suspended"  // this cluster's log start at the creation or reset

void log_start_suspend(struct broker_subscription *copy) {
    const int64_t start = broker_offsets_kept_from(copy);
    if (start <= 0 || !copy->topic->settings.standby) return;
    managed_cursor_set_number(copy->cursor, SUSPENDED, &start);
    broker_offsets_keep_from(copy, 0);
}

void log_start_forget(struct broker_subscription *subscription) {
    if (subscription->cursor) managed_cursor_set_number(subscription->cursor, SUSPENDED, NULL);
}

void log_start_take(struct broker_subscription *copy, int64_t told) {
    int64_t start;
    if (managed_cursor_number(copy->cursor, SUSPENDED, &start)) {
        broker_offsets_bind_to_start(copy);
        broker_offsets_keep_from(copy, start);
        log_start_forget(copy);
    }
    broker_offsets_keep_from(copy, told);
}
