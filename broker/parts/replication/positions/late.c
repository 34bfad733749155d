#include "broker/parts/replication/positions/late.h"

#include "broker/catalog/policies/standby.h"
#include "broker/parts/replication/positions/group_state.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/topic.h"

#define LATE "geminga.group.late"
#define FOLLOWS_SINCE "geminga.group.followsSince"

static const struct broker_standby *record_of(const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    return broker_namespace_standby(&topic->topics->spaces, &topic->name);
}

static uint64_t epoch_load(const struct broker_subscription *subscription, const char *name) {
    int64_t epoch = 0;
    (void)managed_cursor_number(subscription->cursor, name, &epoch);
    return (uint64_t)epoch;
}

static void epoch_store(struct broker_subscription *subscription, const char *name,
                        uint64_t epoch) {
    const int64_t number = (int64_t)epoch;
    managed_cursor_set_number(subscription->cursor, name, epoch ? &number : NULL);
}

uint64_t replication_late_epoch(const struct broker_subscription *subscription) {
    return epoch_load(subscription, LATE);
}

void replication_late_note(struct broker_subscription *subscription, bool is_late) {
    const struct broker_standby *record = is_late ? record_of(subscription) : NULL;
    const uint64_t epoch = record && record->forced_epoch == record->epoch ? record->epoch : 0;
    if (epoch == replication_late_epoch(subscription)) return;
    epoch_store(subscription, LATE, epoch);
    replication_cursor_flush(subscription->cursor);
}

void replication_follower_note(struct broker_subscription *subscription) {
    const struct broker_standby *record = record_of(subscription);
    if (record) epoch_store(subscription, FOLLOWS_SINCE, record->epoch);
}

// A third cluster in the list of the topic has no record.
bool replication_precedes(const struct broker_subscription *subscription, uint64_t late_epoch) {
    const struct broker_standby *record = late_epoch ? record_of(subscription) : NULL;
    return record && record->epoch && epoch_load(subscription, FOLLOWS_SINCE) < late_epoch;
}
