#include "broker/parts/replication/positions/late.h"

#include "broker/parts/replication/positions/group_state.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/share_names.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/standby_record.h"
#include "broker/topic/topic.h"

#define LATE "geminga.group.late"
#define FOLLOWS_SINCE "geminga.group.followsSince"
#define SINCE "geminga.group.since"
#define TWIN_LATE "geminga.group.twinLate"

enum { SHARED_FLAGS = REPLICATION_GROUP_IS_COMMON | REPLICATION_GROUP_IS_OF_ACTIVE };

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

bool replication_is_apart(const struct broker_subscription *subscription) {
    return replication_is_group(subscription) && !subscription->is_mirror &&
           !broker_label_is_of_leases(rt_bytes_of(subscription->name)) &&
           (replication_group_load(subscription).flags & REPLICATION_GROUP_IS_SEPARATE);
}

void replication_start_forget(struct broker_subscription *subscription) {
    static const int64_t unknown = 0;
    struct positions *positions = positions_of(subscription->topic);
    struct traveller *traveller = traveller_find(subscription);
    if (!positions) return;
    managed_cursor_set_number(subscription->cursor, REPLICATION_START_ID, &unknown);
    if (traveller) traveller->has_told_start = false;
    if (subscription->topic->settings.standby == BROKER_STANDBY_FOLLOWS)
        positions->handover = HANDOVER_NONE;
}

static bool is_at_log_start(const struct broker_subscription *subscription) {
    return broker_subscription_acks(subscription)->done <=
           broker_ledger_list_first(managed_ledger_spans(subscription->topic->log));
}

static bool has_start_id(const struct broker_subscription *subscription) {
    int64_t id;
    return managed_cursor_number(subscription->cursor, REPLICATION_START_ID, &id);
}

// For one that a client has made in the active cluster, positions.c has decided that.
void replication_start_ensure(struct broker_subscription *subscription) {
    if ((subscription->topic->settings.standby || replication_outlasts_mode(subscription)) &&
        replication_since(subscription) != 0 && !has_start_id(subscription))
        replication_start_forget(subscription);
}

// The standby of a restored cluster can have later copies from the same epoch. The feed of a queue
// begins in each cluster by itself (../feed_starts.h).
static bool late_store(struct broker_subscription *subscription,
                       const struct broker_standby *record) {
    if (broker_subscription_feeds_queue(subscription) ||
        (replication_group_load(subscription).flags & SHARED_FLAGS) ||
        (!replication_is_apart(subscription) && is_at_log_start(subscription)))
        return false;
    const bool is_restored =
        subscription->topic->settings.standby == BROKER_STANDBY_ASKS && record->is_restored;
    epoch_store(subscription, LATE, record->epoch + is_restored);
    return true;
}

// Two kinds need no start yet. One that is late on the standby gets it with a reset. One that
// travels as a share group is in conflict with a namesake until an operator joins them, except a
// feed.
void replication_late_note(struct broker_subscription *subscription) {
    const enum broker_standby_role role = subscription->topic->settings.standby;
    const struct broker_standby *record = role ? broker_topic_standby(subscription->topic) : NULL;
    if (record && late_store(subscription, record) && role == BROKER_STANDBY_FOLLOWS) return;
    if (!replication_is_group(subscription) || (record && record->forced_epoch == record->epoch &&
                                                broker_subscription_feeds_queue(subscription)))
        replication_start_ensure(subscription);
}

// The log may have been trimmed since its start was found.
void replication_late_forget(struct broker_subscription *subscription) {
    if (replication_is_apart(subscription) || !replication_late_epoch(subscription)) return;
    epoch_store(subscription, LATE, 0);
    if (has_start_id(subscription))
        replication_start_forget(subscription);
    else if (!replication_is_group(subscription))
        replication_start_ensure(subscription);
}

void replication_follower_note(struct broker_subscription *subscription) {
    const struct broker_standby *record = broker_topic_standby(subscription->topic);
    if (record) epoch_store(subscription, FOLLOWS_SINCE, record->epoch);
}

bool replication_outlasts_mode(const struct broker_subscription *subscription) {
    const struct broker_standby *record = broker_topic_standby(subscription->topic);
    return record && !record->active[0] && epoch_load(subscription, FOLLOWS_SINCE) < record->epoch;
}

void replication_twin_note(struct broker_subscription *subscription,
                           const struct report_item *head) {
    const int64_t number = (int64_t)head->subscription.late_epoch;
    if (subscription->topic->settings.standby)
        managed_cursor_set_number(subscription->cursor, TWIN_LATE, &number);
}

int64_t replication_since(const struct broker_subscription *subscription) {
    int64_t epoch = -1;
    (void)managed_cursor_number(subscription->cursor, SINCE, &epoch);
    return epoch;
}

void replication_since_set(struct broker_subscription *subscription, int64_t epoch) {
    const bool is_valid = epoch >= 0 && (uint64_t)epoch <= BROKER_STANDBY_EPOCH_MAX;
    managed_cursor_set_number(subscription->cursor, SINCE, is_valid ? &epoch : NULL);
}

// Kafka's groups and the feeds of queues begin in each cluster by themselves.
void replication_since_now(struct broker_subscription *subscription, uint64_t least) {
    const struct broker_standby *record = broker_topic_standby(subscription->topic);
    if (subscription->is_mirror || broker_label_is_of_leases(rt_bytes_of(subscription->name)) ||
        broker_subscription_feeds_queue(subscription))
        return;
    replication_since_set(subscription,
                          (int64_t)(record && record->epoch > least ? record->epoch : least));
}

static bool copy_is_older(const struct broker_subscription *subscription,
                          const struct report_item *head) {
    const uint64_t own = epoch_load(subscription, SINCE), told = head->subscription.since;
    const bool is_copy = replication_group_load(subscription).flags & REPLICATION_GROUP_IS_COMMON;
    const bool names_copy = head->subscription.kinship == REPORT_IS_COMMON;
    return head->subscription.class == REPORT_OF_SHARE_GROUP && is_copy != names_copy &&
           (is_copy ? own < told : told < own);
}

// A third cluster in the list of the topic has no record. A successor of a deleted subscription has
// a higher epoch, but so has any subscription behind a promotion. A crash can leave a copy without
// any mark.
bool replication_precedes(const struct broker_subscription *subscription,
                          const struct report_item *head, int64_t epoch_min) {
    if (copy_is_older(subscription, head)) return true;
    const uint64_t late_epoch = head->subscription.late_epoch;
    const struct broker_standby *record =
        late_epoch ? broker_topic_standby(subscription->topic) : NULL;
    if (!record || !record->epoch) return false;
    const struct replication_group group = replication_group_load(subscription);
    if (group.epoch >= epoch_min && head->subscription.epoch > (uint64_t)group.epoch &&
        !replication_is_apart(subscription))
        return false;
    int64_t twin_epoch;
    if (managed_cursor_number(subscription->cursor, TWIN_LATE, &twin_epoch))
        return (uint64_t)twin_epoch != late_epoch;
    return (replication_position_travels(subscription) || (group.flags & SHARED_FLAGS)) &&
           epoch_load(subscription, FOLLOWS_SINCE) < late_epoch;
}
