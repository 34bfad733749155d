// Both clusters of a standby namespace remember the last subscriptions of a topic that the active
// one has deleted. Each producer of its replicator names them, since the standby may have been
// restored, or a refill may have passed the report of the deletion. The standby acts only on a
// tombstone that it lacks, so a subscription that it makes itself later stays.
//
// A tombstone is the number geminga.deleted.CLASS.NAME of the replicator's cursor, and its value is
// the epoch that the subscription had. The floor is a tombstone without a name, which has the
// highest epoch of the dropped tombstones.
//
// The cluster that has deleted the subscription stores its kinship, too, so that a separate one of
// that name stays. The other cluster's tombstone stands for a copy of the deleted one.
#include "broker/catalog/policies/standby.h"
#include "broker/own_names.h"
#include "broker/parts/replication/positions/late.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/replication.h"
#include "broker/storage/log/cursor_numbers.h"

#define PREFIX "geminga.deleted."

#define LATE_PREFIX "geminga.deletedLate."  // beside the tombstone of a late one (late.h)
#define KINSHIP_PREFIX "geminga.deletedKinship."
#define FLOOR PREFIX "0."

// The stored kinship has an enum report_kinship in these bits, and the epoch `since` above them.
enum { KINSHIP_BITS = 2 };
#define KINSHIP_OF_COPY ((int64_t)(REPORT_IS_COMMON | BROKER_STANDBY_EPOCH_MAX << KINSHIP_BITS))

enum { TOMBSTONES_MAX = 64 };  // of mirrors, and as many of other subscriptions

static bool has_tombstones(const struct report_item *item) {
    return item->subscription.class <= REPORT_OF_SHARE_GROUP &&
           item->subscription.epoch < INT64_MAX - 1 && broker_subscription_is_valid(item->bytes);
}

static const char *name_print(const char *prefix, const struct report_item *item,
                              struct rt_buf *name) {
    rt_buf_print(name, "%s%u.%.*s%c", prefix, (unsigned)item->subscription.class,
                 (int)item->bytes.size, (const char *)item->bytes.data, 0);
    return (const char *)name->data;
}

static void kinship_read(int64_t stored, struct report_item *item) {
    item->subscription.kinship = (uint64_t)stored & ((1U << KINSHIP_BITS) - 1);
    item->subscription.since = (uint64_t)stored >> KINSHIP_BITS;
}

// Stores the tombstone, or removes it.
static void tombstone_set(struct managed_cursor *cursor, const struct report_item *item,
                          bool is_set) {
    const int64_t epoch = (int64_t)item->subscription.epoch;
    const int64_t late_epoch = (int64_t)item->subscription.late_epoch;
    const uint64_t since = item->subscription.since;
    const int64_t kinship = (int64_t)(item->subscription.kinship | since << KINSHIP_BITS);
    const bool has_kinship =
        item->subscription.class == REPORT_OF_SHARE_GROUP && kinship != KINSHIP_OF_COPY;
    // The item may borrow from the cursor.
    struct rt_buf name = {0}, late_name = {0}, kinship_name = {0};
    (void)name_print(KINSHIP_PREFIX, item, &kinship_name);
    (void)name_print(LATE_PREFIX, item, &late_name);
    managed_cursor_set_number(cursor, name_print(PREFIX, item, &name), is_set ? &epoch : NULL);
    managed_cursor_set_number(cursor, (const char *)late_name.data,
                              is_set && late_epoch ? &late_epoch : NULL);
    managed_cursor_set_number(cursor, (const char *)kinship_name.data,
                              is_set && has_kinship ? &kinship : NULL);
    rt_buf_fini(&name);
    rt_buf_fini(&late_name);
    rt_buf_fini(&kinship_name);
}

// Returns false if the number is no tombstone.
static bool number_read(const struct proto_ml_number *number, struct report_item *item) {
    const size_t size = sizeof(PREFIX) - 1;
    if (!rt_bytes_starts_with(number->name, RT_BYTES_LITERAL(PREFIX)) ||
        number->name.size < size + 2)
        return false;
    *item = (struct report_item){REPORT_ABSENT, .bytes = rt_bytes_skip(number->name, size + 2)};
    item->subscription.class = (uint64_t)(number->name.data[size] - '0');
    item->subscription.epoch = (uint64_t)number->value;
    return true;
}

// The list of a topic may name a third cluster, whose cursor does as well. NULL: there is none.
static struct managed_cursor *cursor_of(const struct broker_topic *topic) {
    const struct broker_subscription *first = NULL;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        if (at->cursor && broker_replication_cluster(at) &&
            (!first || strcmp(at->name, first->name) < 0))
            first = at;
    }
    return first ? first->cursor : NULL;
}

static int64_t floor_of(const struct managed_cursor *cursor) {
    int64_t epoch = -1;
    (void)managed_cursor_number(cursor, FLOOR, &epoch);
    return epoch;
}

static void floor_raise(struct managed_cursor *cursor, uint64_t epoch) {
    const int64_t number = (int64_t)epoch;
    if (epoch < INT64_MAX - 1 && number > floor_of(cursor))
        managed_cursor_set_number(cursor, FLOOR, &number);
}

// Numbers are kept in the order in which they were set.
static void oldest_drop(struct managed_cursor *cursor, bool of_mirrors) {
    struct report_item item, oldest = {.kind = REPORT_ABSENT};
    size_t count, found = 0;
    const struct proto_ml_number *numbers = managed_cursor_position_properties(cursor, &count);
    for (size_t i = 0; i < count; i++) {
        if (number_read(&numbers[i], &item) && item.bytes.size &&
            (item.subscription.class == REPORT_OF_MIRROR) == of_mirrors && !found++)
            oldest = item;
    }
    if (found <= TOMBSTONES_MAX) return;
    tombstone_set(cursor, &oldest, false);
    floor_raise(cursor, oldest.subscription.epoch);
}

// Returns an epoch or the kinship of the tombstone; -1: there is none.
static int64_t epoch_of(const struct managed_cursor *cursor, const char *prefix,
                        const struct report_item *item) {
    struct rt_buf name = {0};
    int64_t epoch = -1;
    (void)managed_cursor_number(cursor, name_print(prefix, item, &name), &epoch);
    rt_buf_fini(&name);
    return epoch;
}

void tombstone_note(struct broker_topic *topic, const struct report_item *item) {
    struct managed_cursor *cursor = cursor_of(topic);
    if (!cursor || !has_tombstones(item)) return;
    struct report_item own = *item;
    if (!positions_lead(topic)) kinship_read(KINSHIP_OF_COPY, &own);
    tombstone_set(cursor, &own, true);
    oldest_drop(cursor, item->subscription.class == REPORT_OF_MIRROR);
    // A standby stores it later, so that the deletion is stored first.
    if (positions_lead(topic)) replication_cursor_flush(cursor);
}

int64_t tombstone_take(const struct broker_subscription *subscription) {
    struct managed_cursor *cursor = cursor_of(subscription->topic);
    struct report_item item = {.bytes = rt_bytes_of(subscription->name)};
    item.subscription.class = positions_class_of(subscription);
    const int64_t epoch = cursor ? epoch_of(cursor, PREFIX, &item) : -1;
    if (epoch >= 0) tombstone_set(cursor, &item, false);
    return epoch;
}

bool tombstones_cover(const struct broker_topic *topic, const struct report_item *item) {
    const struct managed_cursor *cursor = cursor_of(topic);
    const int64_t epoch = (int64_t)item->subscription.epoch;
    return cursor && (epoch <= floor_of(cursor) || epoch <= epoch_of(cursor, PREFIX, item));
}

// A restored standby may have a predecessor whose tombstone was dropped, and its position is void.
void tombstones_note_creation(struct broker_subscription *subscription) {
    const struct managed_cursor *cursor = cursor_of(subscription->topic);
    if (!cursor || floor_of(cursor) < 0 || !subscription->cursor || subscription->is_system ||
        broker_label_is_own(rt_bytes_of(subscription->name)))
        return;
    struct replication_group group = replication_group_load(subscription);
    group.epoch = floor_of(cursor) + 1;
    replication_group_store(subscription, &group);
    replication_cursor_flush(subscription->cursor);
}

// Returns the subscription that has the name and the class of the item, or NULL.
static struct broker_subscription *subscription_of(struct broker_topic *topic,
                                                   const struct report_item *item) {
    struct broker_subscription *found = broker_topic_subscription(topic, item->bytes);
    return found && found->cursor && positions_class_of(found) == item->subscription.class ? found
                                                                                           : NULL;
}

void tombstones_tell(struct broker_topic *topic, struct report_writer *report) {
    const struct managed_cursor *cursor = cursor_of(topic);
    struct report_item item;
    size_t count = 0;
    const struct proto_ml_number *numbers =
        cursor ? managed_cursor_position_properties(cursor, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        if (!number_read(&numbers[i], &item) || subscription_of(topic, &item)) continue;
        const int64_t late_epoch = epoch_of(cursor, LATE_PREFIX, &item);
        item.subscription.late_epoch = late_epoch > 0 ? (uint64_t)late_epoch : 0;
        const int64_t kinship = epoch_of(cursor, KINSHIP_PREFIX, &item);
        kinship_read(kinship >= 0 ? kinship : KINSHIP_OF_COPY, &item);
        report_add(report, &item);
    }
}

static bool follows_deletions(const struct broker_subscription *subscription) {
    return !subscription->consumer_count && !subscription->is_system &&
           !broker_label_is_own(rt_bytes_of(subscription->name)) &&
           replication_position_travels(subscription) &&
           !(replication_group_load(subscription).flags & REPLICATION_GROUP_IS_SEPARATE);
}

// The rest of the report names the subscriptions of the active cluster, except mirrors. It may lack
// one because of a promotion or a restore, too, so only an operator can delete the others.
static void floor_apply(struct broker_topic *topic, uint64_t epoch) {
    floor_raise(cursor_of(topic), epoch);
    for (struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (!at->is_mirror && !at->is_fenced && follows_deletions(at) &&
            (uint64_t)replication_group_load(at).epoch <= epoch)
            traveller_get(at)->may_be_deleted = true;
    }
}

// A tombstone has no time, so a commit in the standby may be later than the deletion.
static bool may_have_gone_on(const struct broker_subscription *subscription) {
    const int64_t flags = replication_group_load(subscription).flags;
    return (flags & REPLICATION_GROUP_WAS_MOVED_ON_STANDBY) && !(flags & REPLICATION_GROUP_IS_COPY);
}

struct broker_subscription *tombstone_apply(struct broker_topic *topic,
                                            const struct report_item *item) {
    const struct managed_cursor *cursor = cursor_of(topic);
    if (topic->settings.standby != BROKER_STANDBY_FOLLOWS || !cursor) return NULL;
    if (!item->bytes.size) floor_apply(topic, item->subscription.epoch);
    if (!item->bytes.size || !has_tombstones(item) ||
        epoch_of(cursor, PREFIX, item) >= (int64_t)item->subscription.epoch)
        return NULL;
    struct broker_subscription *subscription = subscription_of(topic, item);
    if (subscription && (subscription->is_fenced || may_have_gone_on(subscription))) return NULL;
    // A restored cluster names tombstones whose subscriptions have a successor here.
    if (subscription &&
        replication_group_load(subscription).epoch > (int64_t)item->subscription.epoch)
        return NULL;
    tombstone_note(topic, item);
    if (subscription && replication_precedes(subscription, item, positions_epoch_min(topic)))
        return NULL;
    return subscription && follows_deletions(subscription) ? subscription : NULL;
}
