#include "broker/parts/replication/positions/arrival.h"
#include "broker/mirror_names.h"
#include "broker/share_names.h"

#include "broker/auth/grants.h"
#include "broker/own_names.h"
#include "broker/parts/offsets/offsets.h"
#include "broker/parts/replication/positions/feeds.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/positions/late.h"
#include "broker/parts/replication/positions/removals.h"
#include "broker/parts/replication/queue_copies.h"
#include "broker/parts/replication/replicated_subscriptions.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/mirror.h"

enum { SKEW_MAX_MS = 300000 };

static bool is_deposed(const struct arrival *self, const struct broker_topic *topic) {
    return self->head.subscription.epoch < (uint64_t)positions_epoch_min(topic);
}

// The names of a deposed cluster count, but not its positions. It may not know of a deletion yet.
static bool is_outdated(const struct arrival *self, const struct broker_topic *topic) {
    if (self->has_items) return is_deposed(self, topic);
    return (is_deposed(self, topic) || positions_lead(topic)) &&
           tombstones_cover(topic, &self->head);
}

bool arrival_may_create(const struct arrival *self, const struct broker_topic *topic) {
    const struct rt_bytes name = self->head.bytes;
    uint64_t class = self->head.subscription.class;
    if (is_outdated(self, topic) || self->deleted_ms || class > REPORT_OF_SHARE_GROUP ||
        !broker_subscription_is_valid(name) ||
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

void arrival_note_deletion(const struct arrival *self, struct broker_topic *topic) {
    if (topic->settings.standby == BROKER_STANDBY_FOLLOWS && !is_deposed(self, topic))
        tombstone_note(topic, &self->head);
}

const char *arrival_mark(const struct arrival *self) {
    uint64_t class = self->head.subscription.class;
    if (class == REPORT_OF_PULSAR) return NULL;
    return class == REPORT_OF_MIRROR ? BROKER_MIRROR_OFFSET : REPLICATION_SHARE_MARK;
}

// The mark of a share group is -1 from the creation of the cursor until here.
static void group_note_copy(const struct arrival *self, struct broker_subscription *subscription) {
    static const int64_t yes = 1;
    const bool is_of_group = subscription->is_mirror || broker_label_is_of_leases(self->head.bytes);
    const bool is_tentative = is_of_group && self->head.subscription.kinship != REPORT_IS_COMMON;
    replication_group_flag(
        subscription,
        (is_tentative ? REPLICATION_GROUP_IS_TENTATIVE : REPLICATION_GROUP_IS_COMMON) |
            REPLICATION_GROUP_IS_COPY | (subscription->is_mirror ? REPLICATION_GROUP_ADVANCES : 0),
        true);
    replication_since_now(subscription, self->head.subscription.since);
    if (!subscription->is_mirror)
        managed_cursor_set_number(subscription->cursor, REPLICATION_SHARE_MARK, &yes);
    replication_cursor_flush(subscription->cursor);
}

void arrival_created(const struct arrival *self, struct broker_subscription *subscription) {
    if (!subscription->cursor || positions_class_of(subscription) != self->head.subscription.class)
        return;
    (void)tombstone_take(subscription);
    replication_group_note_copy(subscription);
    replication_twin_note(subscription, &self->head);
    // Another cluster must not delete messages that it never had.
    if (!broker_mirror_is_of_log_start(subscription)) replication_lacks_note_birth(subscription);
    if (!replication_is_group(subscription)) {
        (void)replicated_subscription_mark(subscription);
        return;
    }
    group_note_copy(self, subscription);
}

// A crash can come between the creation of the cursor and its flags. Without a birth, the copy only
// acknowledges less.
void arrival_resume(const struct arrival *self, struct broker_subscription *subscription) {
    int64_t mark = 0;
    if (!subscription->cursor || self->head.subscription.class != REPORT_OF_SHARE_GROUP ||
        !managed_cursor_number(subscription->cursor, REPLICATION_SHARE_MARK, &mark) || mark > 0 ||
        positions_lead(subscription->topic))
        return;
    replication_follower_note(subscription);
    replication_start_note(subscription);
    group_note_copy(self, subscription);
}

// A feed stays behind the messages that only this cluster has, and that are in the queue.
static uint64_t restart_ordinal(const struct broker_subscription *subscription) {
    const struct broker_subscription *partner = replication_partner_cursor(subscription->topic);
    const struct broker_ledger_list *spans = managed_ledger_spans(subscription->topic->log);
    const uint64_t first = broker_ledger_list_first(spans);
    if (!partner || !replication_feeds_here(subscription)) return first;
    const struct proto_ml_position older = replication_lacks_older(partner);
    const uint64_t done = broker_subscription_acks(subscription)->done;
    uint64_t kept = older.ledger < 0 ? 0 : broker_ordinal_upto(spans, older);
    if (kept > done) kept = done;
    return kept > first ? kept : first;
}

// A promotion has nothing to undo if its cluster's group is at the same offset, or has passed all
// older records there. No report could bring this one back to a position that either log has
// trimmed. Other offsets are not compared, since the clusters may number older records differently.
static int64_t kept_offset_find(const struct arrival *self,
                                const struct broker_subscription *subscription,
                                const struct replication_group *group) {
    // With these the cursor is not where the offset is.
    enum {
        UNSETTLED = REPLICATION_GROUP_ADVANCES | REPLICATION_GROUP_GOES_BACK |
                    REPLICATION_GROUP_IS_DELETED | REPLICATION_GROUP_IS_BEHIND_LOG |
                    REPLICATION_GROUP_IS_BEYOND_LOG
    };
    const struct broker_topic *topic = subscription->topic;
    if (!subscription->is_mirror || !topic->settings.standby || (group->flags & UNSETTLED) ||
        replication_mirror_is_displaced(subscription) ||
        replication_lacks_until(subscription, self->cluster, RT_BYTES(NULL, 0)) >
            broker_ledger_list_first(managed_ledger_spans(topic->log)))
        return 0;
    const int64_t offset = broker_mirror_state(subscription).offset;
    const bool is_kept = offset == self->offset || (self->has_leaped && offset < self->offset);
    return is_kept && offset > 0 ? offset : 0;
}

// The group begins again at the start of the log, unless it keeps its offset, and the sender tells
// it all that it has consumed.
static void group_restart(struct broker_subscription *subscription, struct replication_group *group,
                          int64_t pending) {
    group->arrived = -1;
    group->flags &= ~(REPLICATION_GROUP_IS_DELETED | REPLICATION_GROUP_HAS_WAITED |
                      REPLICATION_GROUP_IS_BEHIND_LOG | REPLICATION_GROUP_HAS_COMMITTED);
    group->flags |= REPLICATION_GROUP_IS_COPY | (subscription->is_mirror ? pending : 0);
    replication_group_store(subscription, group);
    // The epoch of a promotion only undoes what was consumed here.
    const bool is_reset = group->epoch > positions_epoch_min(subscription->topic);
    const int64_t kept_from = broker_offsets_kept_from(subscription);
    if (group->epoch || replication_feeds_here(subscription)) replication_start_note(subscription);
    positions_of(subscription->topic)->is_resetting = true;
    broker_subscription_reset(subscription, group->kept_offset
                                                ? broker_subscription_acks(subscription)->done
                                                : restart_ordinal(subscription));
    positions_of(subscription->topic)->is_resetting = false;
    if (is_reset) log_start_suspend(subscription);
    if (!is_reset) broker_offsets_keep_from(subscription, kept_from);
    replication_mirror_trust(subscription);
    replication_cursor_flush(subscription->cursor);
}

// The coordinator removes the offset, and then the mirror.
static void mirror_delete(struct broker_subscription *mirror) {
    struct replication_group group = replication_group_load(mirror);
    group.epoch = group.kept_offset = 0;
    group_restart(mirror, &group, REPLICATION_GROUP_IS_DELETED);
    traveller_commit_later(traveller_get(mirror), REPLICATION_COMMIT_PENDING);
}

// A deletion may have waited in a cluster that was away, while the group went on here. So the
// last move here has to be one that the sender knew of, or be older whatever the clocks say.
static void group_delete(const struct arrival *self, struct broker_subscription *subscription,
                         const struct replication_group *group) {
    uint64_t moved_ms = (uint64_t)group->moved_ms;
    bool is_known = !moved_ms || moved_ms == self->heard_ms;
    if ((!is_known && moved_ms + SKEW_MAX_MS > self->deleted_ms) || subscription->consumer_count)
        return;
    if (!subscription->topic->settings.standby &&
        replication_deletion_is_late(subscription->topic, (int64_t)self->deleted_ms))
        return;
    if (!subscription->is_mirror && positions_lead(subscription->topic)) return;
    if (!subscription->is_mirror) return broker_topic_unsubscribe(subscription, NULL);
    mirror_delete(subscription);
}

// Resets and deletions come from the active cluster of a standby namespace.
static bool plain_admit(const struct arrival *self, struct broker_subscription *subscription) {
    struct replication_group group = replication_group_load(subscription);
    uint64_t epoch = self->head.subscription.epoch;
    bool follows = broker_settings_are_passive(&subscription->topic->settings);
    if (self->deleted_ms && follows && !subscription->consumer_count)
        broker_topic_unsubscribe(subscription, NULL);
    if (self->deleted_ms || epoch >= INT64_MAX) return false;
    // Without the mark it would travel as another class once this cluster is active.
    if (subscription->topic->settings.standby == BROKER_STANDBY_FOLLOWS)
        (void)replicated_subscription_mark(subscription);
    if ((int64_t)epoch <= group.epoch)
        return (int64_t)epoch == group.epoch || !subscription->topic->settings.standby;
    group.epoch = (int64_t)epoch;
    group_restart(subscription, &group, 0);
    return true;
}

// Whether the sender says that its subscription and this one are one.
static bool is_same(const struct arrival *self, const struct broker_subscription *subscription) {
    const uint64_t kinship = self->head.subscription.kinship;
    // A copy that has not heard of the conflict yet still says so in reports that cross a switch.
    if (self->has_items && positions_lead(subscription->topic) &&
        replication_is_apart(subscription) && replication_late_epoch(subscription))
        return false;
    return kinship == REPORT_IS_COMMON ||
           (kinship == REPORT_IS_OF_ACTIVE &&
            (replication_group_load(subscription).flags & REPLICATION_GROUP_IS_OF_ACTIVE));
}

void arrival_take_tombstone(struct broker_topic *topic, const struct report_item *item) {
    struct broker_subscription *subscription = tombstone_apply(topic, item);
    if (!subscription) return;
    const bool follows = replication_group_load(subscription).flags &
                         (REPLICATION_GROUP_IS_COMMON | REPLICATION_GROUP_IS_TENTATIVE);
    if (subscription->is_mirror) {
        if (follows) mirror_delete(subscription);
    } else if (follows || !replication_is_group(subscription) ||
               replication_feeds_here(subscription) ||
               is_same(&(struct arrival){.head = *item}, subscription)) {
        broker_topic_unsubscribe(subscription, NULL);
    }
}

// A crash or a restore can take the mark from a subscription that has begun to travel in a standby
// namespace. Its copy then brings the mark back. If a client or its dead letters make it a
// replicated one first, the other one follows.
static void class_follow(const struct arrival *self, struct broker_subscription *subscription,
                         bool is_common) {
    static const int64_t yes = 1;
    const struct rt_bytes name = rt_bytes_of(subscription->name);
    const int64_t flags = replication_group_load(subscription).flags;
    if (self->head.subscription.class == REPORT_OF_SHARE_GROUP &&
        (flags & REPLICATION_GROUP_IS_OF_ACTIVE) && is_common &&
        !broker_subscription_is_replicated(subscription))
        managed_cursor_set_number(subscription->cursor, REPLICATION_SHARE_MARK, &yes);
    if (self->head.subscription.class != REPORT_OF_PULSAR ||
        positions_class_of(subscription) != REPORT_OF_SHARE_GROUP ||
        broker_label_is_of_leases(name) ||
        !(flags & (REPLICATION_GROUP_IS_COMMON | REPLICATION_GROUP_IS_OF_ACTIVE)))
        return;
    managed_cursor_set_number(subscription->cursor, REPLICATION_SHARE_MARK, NULL);
    (void)replicated_subscription_mark(subscription);
    replication_cursor_flush(subscription->cursor);
}

// A deposed cluster may report nothing more until the next switch. Its settings of the subscription
// would wait that long.
static void deposed_join(const struct arrival *self, struct broker_subscription *subscription) {
    if (subscription->cursor && !self->deleted_ms && is_same(self, subscription) &&
        positions_class_of(subscription) == self->head.subscription.class &&
        !tombstones_cover(subscription->topic, &self->head) &&
        !replication_precedes(subscription, &self->head, positions_epoch_min(subscription->topic)))
        traveller_get(subscription)->is_joined = true;
}

bool arrival_admit(const struct arrival *self, struct broker_subscription *subscription) {
    const struct report_item *head = &self->head;
    if (is_deposed(self, subscription->topic)) deposed_join(self, subscription);
    if (is_deposed(self, subscription->topic) || !subscription->cursor || subscription->is_system ||
        broker_label_is_own(rt_bytes_of(subscription->name)) ||
        !queue_copies_admit_report(subscription, self->cluster,
                                   (int64_t)head->subscription.moved_ms))
        return false;
    const bool is_feed = replication_feeds_here(subscription);
    if (is_feed && !replication_feed_join(subscription)) return false;
    const bool is_common = is_feed || is_same(self, subscription);
    const bool is_older =
        replication_precedes(subscription, head, positions_epoch_min(subscription->topic));
    if (!is_older) class_follow(self, subscription, is_common);
    if (is_older || positions_class_of(subscription) != head->subscription.class) {
        replication_group_flag(subscription, REPLICATION_GROUP_IS_SEPARATE, !self->deleted_ms);
        replication_note_conflict(subscription);
        return false;
    }
    if (self->deleted_ms || is_common || !replication_is_group(subscription) ||
        (replication_group_load(subscription).flags & REPLICATION_GROUP_IS_COMMON))
        replication_group_flag(subscription, REPLICATION_GROUP_IS_SEPARATE, false);
    if (!replication_is_group(subscription)) {
        if (traveller_find(subscription)) traveller_find(subscription)->is_in_conflict = false;
        return plain_admit(self, subscription);
    }
    if (!replication_position_travels(subscription)) return false;
    struct replication_group group = replication_group_load(subscription);
    if (is_common && (group.flags & REPLICATION_GROUP_IS_TENTATIVE)) {
        group.flags = (group.flags & ~REPLICATION_GROUP_IS_TENTATIVE) | REPLICATION_GROUP_IS_COMMON;
        replication_group_store(subscription, &group);
    }
    if (!is_common &&
        !(group.flags & (REPLICATION_GROUP_IS_COMMON | REPLICATION_GROUP_IS_TENTATIVE))) {
        if (subscription->topic->settings.standby && !subscription->is_mirror)
            replication_group_flag(subscription, REPLICATION_GROUP_IS_SEPARATE, !self->deleted_ms);
        replication_note_conflict(subscription);
        return false;
    }
    if (!(group.flags & REPLICATION_GROUP_IS_TENTATIVE))
        traveller_get(subscription)->is_in_conflict = false;
    traveller_get(subscription)->is_joined = true;
    if (self->deleted_ms) group_delete(self, subscription, &group);
    if (self->deleted_ms || head->subscription.epoch >= INT64_MAX) return false;
    int64_t epoch = (int64_t)head->subscription.epoch;
    if ((is_feed && self->has_items && replication_feed_take_restart(subscription)) ||
        epoch > group.epoch || (group.flags & REPLICATION_GROUP_IS_DELETED)) {
        group.epoch = epoch;
        group.kept_offset = kept_offset_find(self, subscription, &group);
        group_restart(subscription, &group, REPLICATION_GROUP_GOES_BACK);
    }
    if (epoch != group.epoch) return false;
    if (head->subscription.moved_ms) {
        group.heard_ms = (int64_t)head->subscription.moved_ms;
        replication_group_store(subscription, &group);
    }
    replication_mirror_put_back(subscription);
    return true;
}

void arrival_applied(const struct arrival *self, struct broker_subscription *subscription,
                     bool is_done) {
    struct traveller *traveller = traveller_get(subscription);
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
        traveller_commit_later(traveller, REPLICATION_COMMIT_RENEWS);
}
