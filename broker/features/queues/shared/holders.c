#include "broker/features/queues/shared/holders.h"

#include "broker/auth/auth.h"
#include "broker/features/features.h"
#include "broker/features/queues/shared/mover_dead_letters.h"
#include "broker/features/queues/shared/mover_plan.h"
#include "broker/features/queues/shared/parking.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/replication/replication.h"
#include "broker/features/replication/shadow_access.h"
#include "broker/storage/log/cursor_numbers.h"

#define MARK "geminga.holdsDeadLetters"

// Returns empty bytes unless the producer is a mover that has a subscription.
static struct rt_bytes holder_name_of(const struct broker_producer *producer) {
    if (!rt_bytes_starts_with(producer->name, RT_BYTES_LITERAL(QUEUE_MOVER_PREFIX)))
        return RT_BYTES(NULL, 0);
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&producer->party.metadata));
    struct proto_pulsar_property pair;
    while (broker_party_next(&r, &pair)) {
        if (rt_bytes_equal(pair.key, RT_BYTES_LITERAL(QUEUE_MOVER_HOLDER))) return pair.value;
    }
    return RT_BYTES(NULL, 0);
}

static bool has_mover(const struct broker_subscription *subscription) {
    rt_list_each (node, &subscription->topic->producers) {
        const struct broker_producer *producer =
            rt_container_of(node, struct broker_producer, link);
        if (rt_bytes_equal(holder_name_of(producer), rt_bytes_of(subscription->name))) return true;
    }
    return false;
}

// THE MARK

static bool has_holder_mark(const struct managed_cursor *cursor) {
    int64_t value;
    return managed_cursor_number(cursor, MARK, &value);
}

// The cursor is marked a moment after the first letter is stored, so the usual name counts even
// without the mark.
bool queue_holds_dead_letters(const struct broker_subscription *subscription) {
    return subscription->cursor &&
           (has_holder_mark(subscription->cursor) ||
            rt_bytes_equal(rt_bytes_of(subscription->name),
                           queue_dead_letters_subscription_name(subscription->topic)));
}

bool queue_holder_is_needed(const struct broker_subscription *subscription) {
    return has_mover(subscription) ||
           (broker_subscription_backlog(subscription) && queue_holds_dead_letters(subscription));
}

// MOMENTS

static void before_producer_add(struct broker_topic *topic,
                                const struct broker_producer *producer) {
    const struct rt_bytes prefix = RT_BYTES_LITERAL(QUEUE_MOVER_PREFIX QUEUE_MOVER_OF_LETTERS ".");
    struct rt_bytes name = holder_name_of(producer);
    if (!name.size || !rt_bytes_starts_with(producer->name, prefix)) return;
    struct broker_subscription *holder = broker_topic_subscription(topic, name);
    if (!holder || !holder->cursor) return;
    managed_cursor_set_number(holder->cursor, MARK, &(int64_t){1});
    if (topic->settings.replicates) broker_subscription_replicate_again(holder);
}

// Records the topic as an origin of its dead-letter topic, which may hold dead letters that an
// earlier release stored without recording their origin.
static void dlq_origin_record(const struct broker_topic *topic) {
    struct rt_buf target = {0};
    const struct broker_auth *auth = broker_topics_auth(topic->topics);
    if (!auth || !broker_auth_authorizes(auth) || !topic->name.is_persistent ||
        !broker_queue_text(topic, NULL, BROKER_QUEUE_DEAD_LETTER_TOPIC).size ||
        broker_name_is_system(&topic->name))
        return;
    if (!queue_dead_letters_name(topic, NULL, RT_BYTES_LITERAL(""), &target))
        (void)queue_origins_record(topic, rt_buf_bytes(&target));
    rt_buf_fini(&target);
}

// Replicates the subscriptions that hold dead letters: other clusters get the letters, and would
// not retain them otherwise.
static void on_settings_change(struct broker_topic *topic) {
    dlq_origin_record(topic);
    struct broker_subscription *each = topic->settings.replicates ? topic->subscriptions : NULL;
    for (; each; each = each->hh.next) {
        if (each->cursor && has_holder_mark(each->cursor)) broker_subscription_replicate(each);
    }
}

// Rejects a mover whose holding subscription is missing or not durable. It may have been deleted
// since the mover's request created it, or a reader with its name, which retains nothing, may have
// prevented its creation.
static bool reject_producer(const struct broker_topic *topic,
                            const struct broker_producer *producer,
                            struct broker_refusal *refusal) {
    struct rt_bytes name = holder_name_of(producer);
    (void)topic;
    if (!name.size) return false;
    const struct broker_subscription *holder = broker_topic_subscription(producer->topic, name);
    if (holder && holder->cursor) return false;
    *refusal = (struct broker_refusal){
        BROKER_REASON_NOT_READY,
        "The subscription that is to hold the messages was deleted, or is not durable"};
    return true;
}

// If a mover's subscription is deleted, entries in flight get no receipt, so the mover sends them
// again.
static void before_subscription_close(struct broker_subscription *subscription, bool deletes) {
    if (!subscription->cursor) return;
    queue_parking_close(subscription);
    if (deletes && has_mover(subscription)) broker_admission_close(subscription->topic);
}

// Removes the dead-letter plans, since an entry that is delivered again may or may not become a
// dead letter again.
static void on_cursor_reset(struct broker_subscription *subscription) {
    queue_plans_remove(subscription->cursor);
}

// A topic gets this feature when a message is first parked.

static bool get_blocked_reason(const struct broker_feature *feature,
                               const struct broker_subscription *subscription,
                               struct broker_blocked_reason *why) {
    (void)feature;
    return queue_parking_get_blocked_reason(subscription, why);
}

static void add_stats(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *stats) {
    (void)feature;
    if (subscription) queue_parking_stats(subscription, stats);
}

static void destroy(struct broker_feature *feature) {
    rt_free(feature);
}

const struct broker_feature_kind broker_feature_holders = {
    .name = "holders",
    .on_settings_change = on_settings_change,
    .before_producer_add = before_producer_add,
    .reject_producer = reject_producer,
    .before_subscription_close = before_subscription_close,
    .on_cursor_reset = on_cursor_reset,
    .get_blocked_reason = get_blocked_reason,
    .add_stats = add_stats,
    .destroy = destroy};
