#include "broker/features/trends/waiting.h"

#include "broker/features/offsets/offsets.h"
#include "broker/features/trends/audience.h"
#include "broker/features/trends/oldest.h"
#include "broker/topic/batch_front.h"
#include "broker/topic/mirror.h"
#include "broker/topic/sampled.h"
#include "broker/topic/topic.h"

static bool is_count_estimated(enum broker_audience audience) {
    return broker_audience_leases(audience) || audience == BROKER_AUDIENCE_MQTT_GROUP;
}

void broker_waiting_sample(struct broker_subscription *subscription) {
    const enum broker_audience audience = broker_audience_of(subscription);
    const struct broker_traffic *in = subscription->topic->in;
    if (is_count_estimated(audience) || broker_audience_commits(audience))
        broker_oldest_sample(subscription);
    if (!is_count_estimated(audience) || !in || broker_subscription_backlog(subscription)) return;
    broker_traffic_sampled(broker_traffic_of(&subscription->out, subscription->topic))
        ->subscription.caught_up = (struct broker_sampled_count){in->entries, in->messages.count};
}

// Counts the entries and messages at the end of the log. With offsets, it counts from the group's
// position. Otherwise it counts what was published since the group last had no backlog, or since
// the topic was loaded.
static struct broker_sampled_count log_tail_size(const struct broker_subscription *subscription) {
    struct broker_topic *topic = subscription->topic;
    struct broker_offset_bounds bounds;
    struct broker_oldest oldest;
    if (broker_oldest_get(subscription, &oldest) && broker_offsets_bounds(topic, &bounds) &&
        oldest.offset <= bounds.end)
        return (struct broker_sampled_count){
            broker_ledger_list_last(managed_ledger_spans(topic->log)) - oldest.done,
            (uint64_t)broker_offsets_count_between(topic, oldest.offset, bounds.end)};
    const struct broker_traffic *in = broker_passed(topic->in);
    struct broker_sampled_count before = {0};
    if (subscription->out)
        before = broker_traffic_sampled(subscription->out)->subscription.caught_up;
    return (struct broker_sampled_count){in->entries - before.entries,
                                         in->messages.count - before.messages};
}

// Estimates the number of messages in the last `entries` entries. An entry before the tail counts
// as one message.
static uint64_t messages_estimate(const struct broker_subscription *subscription,
                                  uint64_t entries) {
    const struct broker_sampled_count tail = log_tail_size(subscription);
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    uint64_t taken = broker_batch_acks_first_left(broker_acks_batch(acks, acks->done + 1));
    uint64_t count =
        entries >= tail.entries
            ? entries - tail.entries + tail.messages
            : (uint64_t)((double)tail.messages / (double)tail.entries * (double)entries);
    return count > entries + taken ? count - taken : entries;
}

uint64_t broker_waiting_count(const struct broker_subscription *subscription) {
    const enum broker_audience audience = broker_audience_of(subscription);
    const uint64_t entries = broker_subscription_backlog(subscription);
    struct broker_offset_bounds bounds;
    if (entries && is_count_estimated(audience)) return messages_estimate(subscription, entries);
    if (!broker_audience_commits(audience)) return entries;
    const int64_t offset = broker_mirror_state(subscription).offset;
    if (offset < 0 || !broker_offsets_bounds(subscription->topic, &bounds)) return entries;
    return (uint64_t)broker_offsets_count_between(subscription->topic, offset, bounds.end);
}
