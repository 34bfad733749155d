#include "broker/features/trends/stalls.h"

#include "broker/features/offsets/offsets.h"
#include "broker/features/trends/audience.h"
#include "broker/features/trends/oldest.h"
#include "broker/topic/mirror.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/sampled.h"
#include "broker/topic/topic.h"

// A number that changes with every acknowledgement, also in a transaction or of a part of a batch.
// Deliveries, permits and expired entries leave it as it is.
static uint64_t progress_of(const struct broker_subscription *subscription) {
    if (subscription->is_mirror) return (uint64_t)broker_mirror_state(subscription).offset;
    const struct broker_traffic *out = broker_passed(subscription->out);
    uint64_t last = broker_ledger_list_last(managed_ledger_spans(subscription->topic->log));
    return last - broker_subscription_backlog(subscription) - out->expired.count + out->acked.count;
}

static bool needs_operator(enum broker_block block) {
    return block == BROKER_BLOCK_NO_CONSUMERS || block == BROKER_BLOCK_NO_OWNER ||
           block == BROKER_BLOCK_LOST || block == BROKER_BLOCK_UNREADABLE ||
           block == BROKER_BLOCK_ABSENT || block == BROKER_BLOCK_MOVE_STUCK;
}

static bool is_harmless_block(enum broker_block block) {
    return block == BROKER_BLOCK_MOVED || block == BROKER_BLOCK_CAUGHT_UP ||
           block == BROKER_BLOCK_DELAYED || block == BROKER_BLOCK_RETRY;
}

// A group at the last stable offset is not blocked: it cannot commit open transactions, and need
// not commit markers.
static enum broker_block group_block_reason(const struct broker_subscription *mirror) {
    const struct broker_mirror_state state = broker_mirror_state(mirror);
    struct broker_offset_bounds bounds;
    struct broker_oldest oldest;
    if (!broker_subscription_backlog(mirror) || !broker_offsets_bounds(mirror->topic, &bounds) ||
        state.offset >= bounds.stable || (broker_oldest_get(mirror, &oldest) && oldest.is_absent))
        return BROKER_GOES_ON;
    return broker_mirror_block(mirror);
}

// Returns what the due messages wait for, or BROKER_GOES_ON if none is due.
static enum broker_block block_reason_of(const struct broker_subscription *subscription) {
    struct broker_blocked_reason whys[BROKER_WHYS_MAX];
    if (subscription->is_mirror) return group_block_reason(subscription);
    size_t count = broker_subscription_blocked_reason(subscription, whys);
    for (size_t i = 0; i < count; i++) {
        if (whys[i].block == BROKER_GOES_ON) return BROKER_BLOCK_NOT_ACKED;
        if (!is_harmless_block(whys[i].block)) return whys[i].block;
    }
    return BROKER_GOES_ON;
}

void broker_stall_sample(struct broker_subscription *subscription) {
    const enum broker_audience audience = broker_audience_of(subscription);
    if (audience == BROKER_AUDIENCE_BROKER) return;
    bool is_due = (subscription->consumer_count || audience != BROKER_AUDIENCE_PULSAR) &&
                  block_reason_of(subscription) != BROKER_GOES_ON;
    if (!is_due && !subscription->out) return;
    union broker_sampled *seen =
        broker_traffic_sampled(broker_traffic_of(&subscription->out, subscription->topic));
    uint64_t progress = progress_of(subscription);
    if (!is_due)
        seen->subscription.stalled_since_ns = 0;
    else if (!seen->subscription.stalled_since_ns || progress != seen->subscription.progress)
        seen->subscription.stalled_since_ns = rt_loop_now(subscription->topic->loop);
    seen->subscription.progress = progress;
}

uint64_t broker_stall_seconds(const struct broker_subscription *subscription) {
    if (!subscription->out) return 0;
    const union broker_sampled *seen = broker_traffic_sampled(subscription->out);
    uint64_t since_ns = seen->subscription.stalled_since_ns;
    if (!since_ns || seen->subscription.progress != progress_of(subscription) ||
        (subscription->is_mirror && group_block_reason(subscription) == BROKER_GOES_ON))
        return 0;
    return (rt_loop_now(subscription->topic->loop) - since_ns) / RT_NS_PER_S;
}

// The broker itself is the consumer of an AMQP queue. It reads ahead also without clients.
static bool is_unread_queue(const struct broker_subscription *subscription,
                            enum broker_block block) {
    if (block != BROKER_BLOCK_NO_PERMITS && block != BROKER_BLOCK_NOT_ACKED &&
        block != BROKER_BLOCK_FULL)
        return false;
    if (subscription->consumer_count != 1 || !broker_subscription_is_queue(subscription))
        return false;
    return !broker_audience_unacked(subscription);
}

enum broker_block broker_stall_reason(const struct broker_subscription *subscription) {
    if (!subscription->cursor || !broker_subscription_backlog(subscription)) return BROKER_GOES_ON;
    if (broker_audience_of(subscription) == BROKER_AUDIENCE_BROKER) return BROKER_GOES_ON;
    enum broker_block block = block_reason_of(subscription);
    uint64_t timeout_s = subscription->is_mirror ? BROKER_COMMIT_STALL_S : BROKER_STALL_S;
    if (!needs_operator(block) && broker_stall_seconds(subscription) < timeout_s)
        return BROKER_GOES_ON;
    return is_unread_queue(subscription, block) ? BROKER_BLOCK_NO_CONSUMERS : block;
}
