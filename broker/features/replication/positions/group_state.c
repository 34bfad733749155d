#include "broker/names/mirrors.h"
#include "broker/features/replication/positions/group_state.h"

#include <stdio.h>

#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/mirror.h"
#include "broker/topic/topic.h"

#define FLAGS "geminga.group.flags"
#define EPOCH "geminga.group.epoch"
#define MOVED "geminga.group.moved"
#define HEARD "geminga.group.heard"
#define ARRIVED "geminga.group.arrived"
#define TRUSTED "geminga.group.trusted"
#define IS_WATCHED "geminga.group.isWatched"  // TRUSTED counts

enum { NAME_SIZE = 64 };
enum { STAYING_FLAGS = REPLICATION_GROUP_IS_KEPT | REPLICATION_GROUP_READS_COMPACTED };

static int64_t number_of(const struct managed_cursor *cursor, const char *name, int64_t absent) {
    (void)managed_cursor_number(cursor, name, &absent);
    return absent;
}

static void number_set(struct managed_cursor *cursor, const char *name, int64_t value,
                       int64_t absent) {
    managed_cursor_set_number(cursor, name, value == absent ? NULL : &value);
}

bool replication_is_group(const struct broker_subscription *subscription) {
    return subscription->is_mirror ||
           (subscription->cursor && number_of(subscription->cursor, REPLICATION_SHARE_MARK, 0));
}

struct replication_group replication_group_load(const struct broker_subscription *subscription) {
    const struct managed_cursor *cursor = subscription->cursor;
    return (struct replication_group){number_of(cursor, FLAGS, 0), number_of(cursor, EPOCH, 0),
                                      number_of(cursor, MOVED, 0), number_of(cursor, HEARD, 0),
                                      number_of(cursor, ARRIVED, -1)};
}

void replication_group_store(struct broker_subscription *subscription,
                             const struct replication_group *group) {
    struct managed_cursor *cursor = subscription->cursor;
    number_set(cursor, FLAGS, group->flags, 0);
    number_set(cursor, EPOCH, group->epoch, 0);
    number_set(cursor, MOVED, group->moved_ms, 0);
    number_set(cursor, HEARD, group->heard_ms, 0);
    number_set(cursor, ARRIVED, group->arrived, -1);
}

void replication_group_flag(struct broker_subscription *subscription, int64_t flags, bool is_set) {
    int64_t former = number_of(subscription->cursor, FLAGS, 0);
    number_set(subscription->cursor, FLAGS, is_set ? former | flags : former & ~flags, 0);
}

static bool predates_sharing(const struct broker_topic *topic, int64_t born_ms) {
    return born_ms < broker_namespace_sharing(&topic->topics->spaces, &topic->name).began_ms;
}

void replication_group_record_creation(struct broker_subscription *subscription, int64_t born_ms) {
    const struct broker_topic *topic = subscription->topic;
    if (!topic->settings.replicates || replication_groups_stay_local(topic) ||
        predates_sharing(topic, born_ms))
        return;
    replication_group_flag(subscription, REPLICATION_GROUP_IS_COMMON, true);
    replication_cursor_flush(subscription->cursor);  // no later move would set the flag again
}

bool replication_group_is_tentative(const struct broker_subscription *subscription) {
    return number_of(subscription->cursor, FLAGS, 0) & REPLICATION_GROUP_IS_TENTATIVE;
}

bool replication_group_claim(struct broker_subscription *subscription, int64_t born_ms) {
    if (!replication_group_is_tentative(subscription)) return false;
    const bool takes = predates_sharing(subscription->topic, born_ms);
    struct replication_group group = replication_group_load(subscription);
    group.flags = (group.flags & ~REPLICATION_GROUP_IS_TENTATIVE) | REPLICATION_GROUP_IS_COMMON;
    if (takes)
        group = (struct replication_group){group.flags & REPLICATION_GROUP_IS_KEPT, .arrived = -1};
    replication_group_store(subscription, &group);
    return takes;
}

// Returns the mark-delete position that the mirror should have at most.
static uint64_t trusted_ordinal_of(const struct broker_subscription *mirror) {
    const struct broker_ledger_list *spans = managed_ledger_spans(mirror->topic->log);
    const struct proto_ml_position position = replication_cursor_position(mirror->cursor, TRUSTED);
    if (!number_of(mirror->cursor, IS_WATCHED, 0)) return UINT64_MAX;
    uint64_t ordinal = broker_ordinal_upto(spans, position),
             first = broker_ledger_list_first(spans);
    return ordinal > first ? ordinal : first;
}

bool replication_mirror_is_past_trusted(const struct broker_subscription *subscription) {
    return subscription->is_mirror &&
           broker_subscription_acks(subscription)->done > trusted_ordinal_of(subscription);
}

void replication_mirror_trust(struct broker_subscription *subscription) {
    if (!subscription->is_mirror) return;
    number_set(subscription->cursor, IS_WATCHED, 1, 0);
    replication_cursor_position_set(
        subscription->cursor, TRUSTED,
        broker_position_of(managed_ledger_spans(subscription->topic->log),
                           broker_subscription_acks(subscription)->done));
}

void replication_mirror_reset_to_trusted(struct broker_subscription *subscription) {
    if (replication_mirror_is_past_trusted(subscription))
        broker_subscription_reset(subscription, trusted_ordinal_of(subscription));
}

bool replication_groups_stay_local(const struct broker_topic *topic) {
    return broker_namespace_sharing(&topic->topics->spaces, &topic->name).is_inherited;
}

// Another cluster must not influence a group that belongs to another namespace.
bool replication_position_is_replicated(const struct broker_subscription *subscription) {
    if (!replication_is_group(subscription)) return broker_subscription_is_replicated(subscription);
    if (replication_groups_stay_local(subscription->topic)) return false;
    return !(subscription->is_mirror &&
             broker_mirror_may_be_foreign(rt_bytes_of(subscription->name))) &&
           !(number_of(subscription->cursor, FLAGS, 0) & STAYING_FLAGS);
}

bool replication_stored_group_is_replicated(struct rt_bytes name,
                                            const struct proto_ml_number *numbers, size_t count) {
    bool is_group = false;
    for (const struct proto_ml_number *at = numbers; count--; at++) {
        bool is_mirror = rt_bytes_equal(at->name, RT_BYTES_LITERAL(BROKER_MIRROR_OFFSET));
        if ((is_mirror && broker_mirror_may_be_foreign(name)) ||
            (rt_bytes_equal(at->name, RT_BYTES_LITERAL(FLAGS)) && at->value & STAYING_FLAGS))
            return false;
        is_group |= is_mirror || rt_bytes_equal(at->name, RT_BYTES_LITERAL(REPLICATION_SHARE_MARK));
    }
    return is_group;
}

struct proto_ml_position replication_cursor_position(const struct managed_cursor *cursor,
                                                     const char *name) {
    char ledger[NAME_SIZE], entry[NAME_SIZE];
    snprintf(ledger, sizeof(ledger), "%s.ledger", name);
    snprintf(entry, sizeof(entry), "%s.entry", name);
    return (struct proto_ml_position){number_of(cursor, ledger, -1), number_of(cursor, entry, -1)};
}

void replication_cursor_position_set(struct managed_cursor *cursor, const char *name,
                                     struct proto_ml_position position) {
    char ledger[NAME_SIZE], entry[NAME_SIZE];
    snprintf(ledger, sizeof(ledger), "%s.ledger", name);
    snprintf(entry, sizeof(entry), "%s.entry", name);
    number_set(cursor, ledger, position.ledger, -1);
    number_set(cursor, entry, position.entry, -1);
}

static void on_cursor_flushed(struct managed_op *op, rt_err err) {
    (void)err;  // the topic has another owner, or the cursor is gone
    rt_free(op);
}

void replication_cursor_flush(struct managed_cursor *cursor) {
    managed_cursor_flush(cursor, RT_NEW(struct managed_op), on_cursor_flushed);
}
