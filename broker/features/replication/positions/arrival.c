#include "broker/names/mirrors.h"
#include "broker/names/share_groups.h"
#include "broker/features/replication/positions/arrival.h"

#include "broker/auth/grants.h"
#include "broker/names/internal_clients.h"
#include "broker/features/replication/positions/lacks.h"
#include "broker/features/replication/positions/removals.h"
#include "broker/features/replication/queue_copies.h"
#include "broker/features/replication/replicated_subscriptions.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/mirror.h"
#include "broker/topic/queue_topic.h"

enum { SKEW_MAX_MS = 300000 };

bool arrival_may_create_subscription(const struct arrival *self, const struct broker_topic *topic) {
    const struct rt_bytes name = self->head.bytes;
    uint64_t class = self->head.subscription.class;
    if (self->deleted_ms || class > REPORT_OF_SHARE_GROUP || !broker_subscription_is_valid(name) ||
        broker_subscription_is_reserved(topic->topics, name) || broker_label_is_own(name) ||
        broker_cursor_is_internal(name))
        return false;
    if (class != REPORT_OF_PULSAR && replication_groups_stay_local(topic)) return false;
    return class != REPORT_OF_MIRROR ||
           ((broker_mirror_traits_of(name) ||
             rt_bytes_equal(name, RT_BYTES_LITERAL(BROKER_LOG_START_MIRROR))) &&
            !broker_topic_is_internal(&topic->name) &&
            HASH_COUNT(topic->subscriptions) < BROKER_MIRRORS_MAX);
}

const char *arrival_cursor_mark_name(const struct arrival *self) {
    uint64_t class = self->head.subscription.class;
    if (class == REPORT_OF_PULSAR) return NULL;
    return class == REPORT_OF_MIRROR ? BROKER_MIRROR_OFFSET : REPLICATION_SHARE_MARK;
}

// Until this call, a new share group's REPLICATION_SHARE_MARK is -1.
static void group_mark_as_copy(const struct arrival *self,
                               struct broker_subscription *subscription) {
    static const int64_t yes = 1;
    const bool is_of_group = subscription->is_mirror || broker_label_is_of_leases(self->head.bytes);
    const bool is_tentative = is_of_group && self->head.subscription.kinship != REPORT_IS_COMMON;
    replication_group_flag(
        subscription,
        (is_tentative ? REPLICATION_GROUP_IS_TENTATIVE : REPLICATION_GROUP_IS_COMMON) |
            REPLICATION_GROUP_IS_COPY | (subscription->is_mirror ? REPLICATION_GROUP_ADVANCES : 0),
        true);
    if (!subscription->is_mirror)
        managed_cursor_set_number(subscription->cursor, REPLICATION_SHARE_MARK, &yes);
    replication_cursor_flush(subscription->cursor);
}

void arrival_on_subscription_created(const struct arrival *self,
                                     struct broker_subscription *subscription) {
    if (!subscription->cursor ||
        positions_report_class_of(subscription) != self->head.subscription.class)
        return;
    // Another cluster must not delete messages that it never had.
    if (!broker_mirror_is_of_log_start(subscription))
        replication_lacks_record_creation(subscription);
    if (!replication_is_group(subscription)) {
        (void)replicated_subscription_mark(subscription);
        return;
    }
    group_mark_as_copy(self, subscription);
}

// Completes a replicated subscription after a crash between creating its cursor and storing its
// flags. If its creation was not recorded, it only acknowledges less.
void arrival_finish_interrupted_copy(const struct arrival *self,
                                     struct broker_subscription *subscription) {
    int64_t mark = 0;
    if (!subscription->cursor || self->head.subscription.class != REPORT_OF_SHARE_GROUP ||
        !managed_cursor_number(subscription->cursor, REPLICATION_SHARE_MARK, &mark) || mark > 0)
        return;
    group_mark_as_copy(self, subscription);
}

// Resets the group to the start of the log. The sending cluster then reports all that the group has
// consumed.
static void group_reset_to_log_start(struct broker_subscription *subscription,
                                     struct replication_group *group, int64_t pending) {
    group->arrived = -1;
    group->flags &= ~(REPLICATION_GROUP_IS_DELETED | REPLICATION_GROUP_HAS_WAITED |
                      REPLICATION_GROUP_IS_BEHIND_LOG | REPLICATION_GROUP_HAS_COMMITTED);
    group->flags |= REPLICATION_GROUP_IS_COPY | (subscription->is_mirror ? pending : 0);
    replication_group_store(subscription, group);
    broker_subscription_reset(
        subscription, broker_ledger_list_first(managed_ledger_spans(subscription->topic->log)));
    replication_mirror_trust(subscription);
    replication_cursor_flush(subscription->cursor);
}

// The coordinator removes the offset, and then the mirror.
static void mirror_delete(struct broker_subscription *mirror) {
    struct replication_group group = replication_group_load(mirror);
    group.epoch = 0;
    group_reset_to_log_start(mirror, &group, REPLICATION_GROUP_IS_DELETED);
    traveller_commit_mirror_later(traveller_get_or_create(mirror), REPLICATION_COMMIT_PENDING);
}

// Applies another cluster's deletion of a group. The deletion may have been delayed while that
// cluster was unreachable and the group kept consuming locally. So it applies only if the sender
// knew of the last local move, or that move is older than the deletion even allowing for clock
// skew.
static void group_delete(const struct arrival *self, struct broker_subscription *subscription,
                         const struct replication_group *group) {
    uint64_t moved_ms = (uint64_t)group->moved_ms;
    bool is_known = !moved_ms || moved_ms == self->heard_ms;
    if ((!is_known && moved_ms + SKEW_MAX_MS > self->deleted_ms) || subscription->consumer_count)
        return;
    if (replication_deletion_is_late(subscription->topic, (int64_t)self->deleted_ms)) return;
    if (!subscription->is_mirror) return broker_topic_unsubscribe(subscription, NULL);
    mirror_delete(subscription);
}

// Returns whether this is the feed subscription that this cluster's copy of an AMQP queue has on
// its x-pulsar-topic. It ignores other clusters' position reports, since their feeds also
// acknowledge the messages that they leave for this feed to move.
static bool is_own_feed(const struct broker_subscription *subscription) {
    return broker_subscription_feeds_queue(subscription) &&
           !broker_subscription_is_replicated(subscription);
}

bool arrival_admit_report(const struct arrival *self, struct broker_subscription *subscription) {
    const struct report_item *head = &self->head;
    if (!subscription->cursor || subscription->is_system ||
        broker_label_is_own(rt_bytes_of(subscription->name)) ||
        !queue_copies_admit_report(subscription, self->cluster,
                                   (int64_t)head->subscription.moved_ms) ||
        is_own_feed(subscription))
        return false;
    const bool is_common = head->subscription.kinship == REPORT_IS_COMMON;
    if (positions_report_class_of(subscription) != head->subscription.class) {
        replication_group_flag(subscription, REPLICATION_GROUP_IS_SEPARATE, !self->deleted_ms);
        replication_record_conflict(subscription);
        return false;
    }
    if (self->deleted_ms || is_common || !replication_is_group(subscription) ||
        (replication_group_load(subscription).flags & REPLICATION_GROUP_IS_COMMON))
        replication_group_flag(subscription, REPLICATION_GROUP_IS_SEPARATE, false);
    if (!replication_is_group(subscription)) {
        if (traveller_find(subscription)) traveller_find(subscription)->is_in_conflict = false;
        return !self->deleted_ms;
    }
    if (!replication_position_is_replicated(subscription)) return false;
    struct replication_group group = replication_group_load(subscription);
    if (is_common && (group.flags & REPLICATION_GROUP_IS_TENTATIVE)) {
        group.flags = (group.flags & ~REPLICATION_GROUP_IS_TENTATIVE) | REPLICATION_GROUP_IS_COMMON;
        replication_group_store(subscription, &group);
    }
    if (!is_common &&
        !(group.flags & (REPLICATION_GROUP_IS_COMMON | REPLICATION_GROUP_IS_TENTATIVE))) {
        replication_record_conflict(subscription);
        return false;
    }
    if (!(group.flags & REPLICATION_GROUP_IS_TENTATIVE))
        traveller_get_or_create(subscription)->is_in_conflict = false;
    if (self->deleted_ms) group_delete(self, subscription, &group);
    if (self->deleted_ms || head->subscription.epoch >= INT64_MAX) return false;
    int64_t epoch = (int64_t)head->subscription.epoch;
    if (epoch > group.epoch || (group.flags & REPLICATION_GROUP_IS_DELETED)) {
        group.epoch = epoch;
        group_reset_to_log_start(subscription, &group, REPLICATION_GROUP_GOES_BACK);
    }
    if (epoch != group.epoch) return false;
    if (head->subscription.moved_ms) {
        group.heard_ms = (int64_t)head->subscription.moved_ms;
        replication_group_store(subscription, &group);
    }
    replication_mirror_reset_to_trusted(subscription);
    return true;
}

void arrival_on_report_applied(const struct arrival *self, struct broker_subscription *subscription,
                               bool is_done) {
    struct traveller *traveller = traveller_get_or_create(subscription);
    traveller->done = broker_subscription_acks(subscription)->done;
    if (self->has_moved) traveller->is_active &= traveller->has_news;
    if (!replication_is_group(subscription)) return;
    replication_mirror_trust(subscription);
    if (self->has_moved) {
        replication_group_flag(subscription,
                               REPLICATION_GROUP_IS_COPY |
                                   (subscription->is_mirror ? REPLICATION_GROUP_ADVANCES : 0),
                               true);
    }
    if (is_done && self->is_complete && subscription->is_mirror)
        traveller_commit_mirror_later(traveller, REPLICATION_COMMIT_RENEWS);
}
