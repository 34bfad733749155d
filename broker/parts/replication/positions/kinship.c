#include "broker/parts/replication/positions/kinship.h"

#include "broker/own_names.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/positions/late.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/replication.h"
#include "broker/share_names.h"
#include "broker/storage/log/cursor_numbers.h"

enum { TRAVELS = 1, IS_COMMON = 2, IS_OF_ACTIVE = 4 };

// Kafka's groups have a kinship of their own, and replicated subscriptions need none.
static bool has_kinship(const struct broker_subscription *subscription) {
    const struct rt_bytes name = rt_bytes_of(subscription->name);
    return subscription->cursor && !subscription->is_system && !subscription->is_mirror &&
           !broker_label_is_own(name) && !broker_subscription_is_replicated(subscription) &&
           !broker_label_is_of_leases(name);
}

// NEW PARTITIONS

struct replication_kinship replication_kinship_of(const struct broker_subscription *subscription) {
    if (!has_kinship(subscription)) return (struct replication_kinship){-1, -1};
    int64_t flags = replication_group_load(subscription).flags;
    if (replication_is_apart(subscription)) flags &= ~REPLICATION_GROUP_IS_COMMON;
    const int64_t kinship = (replication_is_group(subscription) ? TRAVELS : 0) |
                            (flags & REPLICATION_GROUP_IS_COMMON ? IS_COMMON : 0) |
                            (flags & REPLICATION_GROUP_IS_OF_ACTIVE ? IS_OF_ACTIVE : 0);
    const int64_t since = replication_since(subscription);
    const bool is_needed = kinship || since >= 0 || subscription->topic->settings.standby;
    return (struct replication_kinship){is_needed ? kinship : -1, since};
}

// A copy that becomes a separate subscription is owed what the other cluster has acknowledged.
void replication_kinship_copy(struct broker_subscription *subscription,
                              struct replication_kinship kinship) {
    static const int64_t yes = 1;
    struct broker_topic *topic = subscription->topic;
    if (kinship.flags < 0 || subscription->is_fenced || !has_kinship(subscription)) return;
    const bool was_common =
        replication_group_load(subscription).flags & REPLICATION_GROUP_IS_COMMON;
    managed_cursor_set_number(subscription->cursor, REPLICATION_SHARE_MARK,
                              kinship.flags & TRAVELS ? &yes : NULL);
    replication_group_flag(subscription, REPLICATION_GROUP_IS_COMMON | REPLICATION_GROUP_IS_COPY,
                           kinship.flags & IS_COMMON);
    replication_group_flag(subscription, REPLICATION_GROUP_IS_OF_ACTIVE,
                           kinship.flags & IS_OF_ACTIVE);
    replication_since_set(subscription, kinship.since);
    if (!was_common && (kinship.flags & IS_COMMON)) replication_lacks_note_birth(subscription);
    if (was_common && !(kinship.flags & (IS_COMMON | IS_OF_ACTIVE)))
        broker_subscription_reset(subscription,
                                  broker_ledger_list_first(managed_ledger_spans(topic->log)));
}

// SETTINGS

bool replication_kinship_is_unknown(const struct broker_subscription *subscription) {
    const struct traveller *traveller = traveller_find(subscription);
    return subscription->topic->settings.standby && has_kinship(subscription) &&
           !(replication_group_load(subscription).flags & REPLICATION_GROUP_IS_COMMON) &&
           !(traveller && traveller->is_joined);
}
