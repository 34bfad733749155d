#include "broker/topic/blocked_reason.h"

#include <assert.h>
#include <inttypes.h>

#include "broker/names/staging_topics.h"
#include "broker/storage/log/absence.h"
#include "broker/topic/chunks.h"
#include "broker/topic/mirror.h"
#include "broker/topic/topic.h"

static const char *const names[] = {
#define BROKER_BLOCK_NAME(code, name, what) [code] = name,
    BROKER_BLOCKS(BROKER_BLOCK_NAME)
#undef BROKER_BLOCK_NAME
};

const char *broker_block_name(enum broker_block block) {
    return names[block];
}

// A CONSUMER

enum broker_block broker_consumer_block(const struct broker_consumer *consumer) {
    const struct broker_subscription *subscription = consumer->subscription;
    const struct broker_settings *settings = &subscription->topic->settings;
    if (!broker_subscription_is_shared(subscription) && consumer != subscription->active)
        return BROKER_BLOCK_INACTIVE;
    if (rt_timer_is_armed(&subscription->takeover)) return BROKER_BLOCK_TAKEOVER;
    if (consumer->oversized_size) return BROKER_BLOCK_TOO_LARGE;
    if (consumer->is_reserved) return BROKER_BLOCK_RESERVED;
    if (consumer->notes && broker_consumer_awaits_chunks(consumer))
        return consumer->events->is_full(consumer) ? BROKER_BLOCK_FULL : BROKER_BLOCK_READING;
    if (consumer->permits <= 0) return BROKER_BLOCK_NO_PERMITS;
    if (settings->consumer_unacked_max && consumer->unacked >= settings->consumer_unacked_max)
        return BROKER_BLOCK_CONSUMER_UNACKED;
    struct broker_allowance *allowance = consumer->allowance;
    const struct broker_topic *topic = subscription->topic;
    if (allowance && consumer->unacked >= BROKER_ALLOWANCE_UNACKED_MIN &&
        (allowance->used_bytes > allowance->max_bytes ||
         !rt_budget_admits(rt_state_budget(topic->loop, topic->account), 0))) {
        allowance->blocks++;
        return BROKER_BLOCK_CONSUMER_UNACKED;
    }
    return consumer->events->is_full(consumer) ? BROKER_BLOCK_FULL : BROKER_GOES_ON;
}

// A SUBSCRIPTION

// Dispatch limits can be configured to apply only to subscriptions that are this many entries
// behind, as in Pulsar (managedLedgerCursorBackloggedThreshold).
enum { BACKLOG_MIN = 1000 };

uint64_t broker_subscription_throttle_ns(const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    const struct broker_settings *settings = &topic->settings;
    const struct broker_shared_rate *all = &topic->topics->dispatching;
    if (topic->topics->limits_backlogs_only &&
        broker_topic_last_readable(topic) < subscription->next + BACKLOG_MIN)
        return 0;
    uint64_t now_ns = rt_loop_now(topic->loop);
    uint64_t wait = broker_rate_wait(&topic->dispatched, &settings->dispatch, now_ns);
    uint64_t own =
        broker_rate_wait(&subscription->dispatched, broker_subscription_rate(subscription), now_ns);
    uint64_t shared = broker_rate_share_wait(&all->rate, &all->share, &all->whole, now_ns);
    if (own > wait) wait = own;
    return shared > wait ? shared : wait;
}

bool broker_subscription_has_full_acks(const struct broker_subscription *subscription) {
    if (!subscription->topic->settings.pauses_on_ack_state || !subscription->cursor ||
        !broker_subscription_is_shared(subscription))
        return false;
    uint64_t full_until = managed_cursor_full_until(subscription->cursor);
    return full_until && subscription->next > full_until;
}

uint64_t broker_subscription_waiting_max(const struct broker_subscription *subscription) {
    const struct broker_topics *topics = subscription->topic->topics;
    const struct broker_settings *settings = &subscription->topic->settings;
    uint64_t consumers = subscription->consumer_count;
    uint64_t most = topics->waiting_max, each = topics->consumer_waiting_max * consumers;
    if (!most && !each) {
        most = settings->subscription_unacked_max;
        each = settings->consumer_unacked_max * consumers;
    }
    if (!most && !each) return UINT64_MAX;
    return !most || (each && each < most) ? each : most;
}

struct list {
    struct broker_blocked_reason *whys;
    size_t count;
};

static void reason_add(struct list *list, struct broker_blocked_reason why) {
    if (list->count < BROKER_WHYS_MAX) list->whys[list->count++] = why;
}

// Adds one reason for all slots that are draining at the same consumer.
static void draining_reason_add(struct list *list, const struct broker_consumer *holder,
                                uint64_t sent) {
    for (size_t i = 0; i < list->count; i++) {
        struct broker_blocked_reason *why = &list->whys[i];
        if (why->block != BROKER_BLOCK_DRAINING || why->consumer != holder) continue;
        why->count += sent;
        return;
    }
    reason_add(list, (struct broker_blocked_reason){
                         .block = BROKER_BLOCK_DRAINING, .consumer = holder, .count = sent});
}

// Adds a draining reason for every consumer that holds entries, since merged slots wait for all of
// them.
static void holder_reasons_add(const struct broker_subscription *subscription, struct list *list) {
    rt_list_each (node, &subscription->consumers) {
        const struct broker_consumer *consumer =
            rt_container_of(node, struct broker_consumer, link);
        uint64_t sent = 0;
        for (const struct broker_pending *held = consumer->held; held; held = held->after) sent++;
        if (sent) draining_reason_add(list, consumer, sent);
    }
}

static void key_reasons_add(const struct broker_subscription *subscription, struct list *list) {
    const struct broker_keys *keys = &subscription->keys;
    uint64_t unowned = 0;
    struct broker_slot_item *place = broker_slot_index_from(&keys->slots, 0);
    for (; place; place = broker_slot_index_next(&keys->slots, place)) {
        const struct broker_slot *slot = rt_container_of(place, struct broker_slot, place);
        if (!slot->waiting.count && !keys->separating_ns) continue;
        if (keys->separating_ns || (slot->sent && !slot->holder))
            holder_reasons_add(subscription, list);
        else if (broker_keys_is_draining(keys, slot))
            draining_reason_add(list, rt_container_of(slot->holder, struct broker_consumer, member),
                                slot->sent);
        else if (!broker_keys_owner(keys, place->number))
            unowned += slot->waiting.count;
    }
    if (unowned)
        reason_add(
            list, (struct broker_blocked_reason){.block = BROKER_BLOCK_NO_OWNER, .count = unowned});
    if (keys->waiting >= broker_subscription_waiting_max(subscription))
        reason_add(list, (struct broker_blocked_reason){.block = BROKER_BLOCK_TOO_MANY_WAIT,
                                                        .count = keys->waiting});
}

// Adds reasons of consumers that would get entries otherwise. Returns true if any consumer can take
// entries.
static bool consumer_reasons_add(const struct broker_subscription *subscription,
                                 struct list *list) {
    bool is_taken = false;
    rt_list_each (node, &subscription->consumers) {
        const struct broker_consumer *consumer =
            rt_container_of(node, struct broker_consumer, link);
        is_taken |= broker_consumer_block(consumer) == BROKER_GOES_ON;
    }
    rt_list_each (node, &subscription->consumers) {
        const struct broker_consumer *consumer =
            rt_container_of(node, struct broker_consumer, link);
        enum broker_block block = broker_consumer_block(consumer);
        bool is_owed =
            subscription->type == BROKER_SUB_KEY_SHARED && broker_keys_next(&consumer->member);
        if (block == BROKER_GOES_ON || block == BROKER_BLOCK_INACTIVE || (is_taken && !is_owed))
            continue;
        reason_add(list, (struct broker_blocked_reason){
                             .block = block, .consumer = consumer, .count = consumer->unacked});
    }
    return is_taken;
}

static void limit_reasons_add(const struct broker_subscription *subscription, struct list *list) {
    const struct broker_topic *topic = subscription->topic;
    uint64_t wait_ns = broker_subscription_throttle_ns(subscription);
    uint64_t max = topic->settings.subscription_unacked_max;
    if (wait_ns)
        reason_add(list, (struct broker_blocked_reason){
                             .block = BROKER_BLOCK_RATE,
                             .until_ms = broker_stats_now_ms(topic->topics) +
                                         (wait_ns + RT_NS_PER_MS - 1) / RT_NS_PER_MS});
    if (max && subscription->unacked >= max)
        reason_add(list, (struct broker_blocked_reason){.block = BROKER_BLOCK_UNACKED,
                                                        .count = subscription->unacked});
    if (broker_subscription_has_full_acks(subscription))
        reason_add(list, (struct broker_blocked_reason){.block = BROKER_BLOCK_ACK_STATE});
    // Adds a feature's own rate limit, or its wait for its log. Its other reasons are shown only if
    // nothing else blocks.
    for (const struct broker_feature *feature = topic->features; feature && !wait_ns;
         feature = feature->next) {
        struct broker_blocked_reason why;
        if (feature->kind->get_blocked_reason &&
            feature->kind->get_blocked_reason(feature, subscription, &why) &&
            (why.block == BROKER_BLOCK_RATE || why.block == BROKER_BLOCK_RETRY_LOG))
            reason_add(list, why);
    }
}

// Adds the reasons that remain when everything that can be delivered was delivered.
static void other_reasons_add(const struct broker_subscription *subscription, struct list *list,
                              uint64_t backlog) {
    const struct broker_topic *topic = subscription->topic;
    bool is_shared = broker_subscription_is_shared(subscription);
    uint64_t unacked = is_shared ? subscription->unacked : backlog;
    for (const struct broker_feature *feature = topic->features; feature; feature = feature->next) {
        struct broker_blocked_reason why;
        if (feature->kind->get_blocked_reason &&
            feature->kind->get_blocked_reason(feature, subscription, &why) &&
            why.block != BROKER_BLOCK_MOVE_STUCK && why.block != BROKER_BLOCK_OUTRANKED)
            reason_add(list, why);
    }
    const struct broker_chunking *chunks = broker_chunking_of(subscription);
    if (chunks && chunks->loose.count)
        reason_add(list, (struct broker_blocked_reason){.block = BROKER_BLOCK_CHUNKS,
                                                        .count = chunks->loose.count});
    if (unacked)
        reason_add(list, (struct broker_blocked_reason){.block = BROKER_BLOCK_NOT_ACKED,
                                                        .count = unacked});
}

// Adds the reasons of this kind that features give.
static void feature_reasons_add(const struct broker_subscription *subscription, struct list *list,
                                enum broker_block block) {
    for (const struct broker_feature *feature = subscription->topic->features; feature;
         feature = feature->next) {
        struct broker_blocked_reason why;
        if (feature->kind->get_blocked_reason &&
            feature->kind->get_blocked_reason(feature, subscription, &why) && why.block == block)
            reason_add(list, why);
    }
}

// The subscription may wait for its own read, or for that of a feature, such as transactions.
static void storage_reason_add(const struct broker_subscription *subscription, struct list *list) {
    const struct managed_absence *absence = managed_ledger_absence(subscription->topic->log);
    if (!absence || list->count || absence->ordinal <= broker_subscription_acks(subscription)->done)
        return;
    enum broker_block block =
        absence->err == RT_ENOTFOUND ? BROKER_BLOCK_LOST : BROKER_BLOCK_ABSENT;
    reason_add(list, (struct broker_blocked_reason){.block = block});
}

enum broker_block broker_mirror_block(const struct broker_subscription *mirror) {
    if (broker_mirror_state(mirror).is_idle) return BROKER_BLOCK_NO_CONSUMERS;
    return broker_mirror_is_of(mirror, BROKER_OTHER_MIRRORS) ? BROKER_BLOCK_OTHER_MIRROR
                                                             : BROKER_BLOCK_MIRROR;
}

static struct broker_blocked_reason no_consumers_reason(
    const struct broker_subscription *subscription, uint64_t backlog) {
    struct broker_blocked_reason why = {.block = BROKER_BLOCK_NO_CONSUMERS, .count = backlog};
    if (subscription->is_mirror) why.block = broker_mirror_block(subscription);
    return why;
}

// Whether the broker's own consumer is stuck at an oversized entry. It may be reading a compacted
// ledger, whose messages are in no backlog.
static bool is_stuck_at_oversized_entry(const struct broker_subscription *subscription) {
    rt_list_each (node, &subscription->consumers) {
        const struct broker_consumer *consumer =
            rt_container_of(node, struct broker_consumer, link);
        if (consumer->reads_any_form && consumer->oversized_size) return true;
    }
    return false;
}

size_t broker_subscription_blocked_reason(const struct broker_subscription *subscription,
                                          struct broker_blocked_reason whys[BROKER_WHYS_MAX]) {
    struct list list = {whys, 0};
    uint64_t backlog = broker_subscription_backlog(subscription);
    if (subscription->is_fenced)
        reason_add(&list, (struct broker_blocked_reason){.block = BROKER_BLOCK_MOVED});
    if (is_stuck_at_oversized_entry(subscription))
        reason_add(&list, (struct broker_blocked_reason){.block = BROKER_BLOCK_TOO_LARGE});
    else if (!backlog)
        reason_add(&list, (struct broker_blocked_reason){.block = BROKER_BLOCK_CAUGHT_UP});
    bool is_settled = list.count || !subscription->consumer_count;
    // An entry that cannot be moved to another topic stays, whatever consumers do. Staging topics
    // are always checked: committed half messages are in no backlog.
    if (backlog || broker_name_is_staging(&subscription->topic->name))
        feature_reasons_add(subscription, &list, BROKER_BLOCK_MOVE_STUCK);
    size_t stuck = list.count;
    if (backlog && !subscription->consumer_count)
        reason_add(&list, no_consumers_reason(subscription, backlog));
    if (is_settled) return list.count;
    if (subscription->is_lost)
        reason_add(&list, (struct broker_blocked_reason){.block = BROKER_BLOCK_LOST});
    if (subscription->is_unreadable)
        reason_add(&list, (struct broker_blocked_reason){.block = BROKER_BLOCK_UNREADABLE});
    if (rt_account_is_waiting(&subscription->memory_wait))
        reason_add(&list, (struct broker_blocked_reason){.block = BROKER_BLOCK_MEMORY});
    limit_reasons_add(subscription, &list);
    bool is_taken = consumer_reasons_add(subscription, &list);
    if (subscription->type == BROKER_SUB_KEY_SHARED) key_reasons_add(subscription, &list);
    bool has_more = subscription->has_entries || subscription->again.count ||
                    broker_keys_owed_first(&subscription->keys) ||
                    subscription->next <= broker_topic_last_readable(subscription->topic);
    if (is_taken && has_more) feature_reasons_add(subscription, &list, BROKER_BLOCK_OUTCOME);
    if (is_taken && has_more) storage_reason_add(subscription, &list);
    if (is_taken && subscription->is_reading)
        reason_add(&list, (struct broker_blocked_reason){.block = BROKER_BLOCK_READING});
    if (is_taken && !has_more) feature_reasons_add(subscription, &list, BROKER_BLOCK_UNRANKED);
    if (list.count == stuck && !has_more) other_reasons_add(subscription, &list, backlog);
    if (!list.count) reason_add(&list, (struct broker_blocked_reason){.block = BROKER_GOES_ON});
    if (!is_taken || has_more) feature_reasons_add(subscription, &list, BROKER_BLOCK_OUTRANKED);
    return list.count;
}

// TEXT FOR OPERATORS

// For reasons that name a consumer.
static void consumer_reason_print(const struct broker_blocked_reason *why, struct rt_buf *out) {
    int size = (int)why->consumer->name.size;
    const char *name = (const char *)why->consumer->name.data;
    uint64_t count = why->count;
    switch (why->block) {
    case BROKER_BLOCK_INACTIVE:
        return rt_buf_print(out, "Another consumer than '%.*s' is active", size, name);
    case BROKER_BLOCK_TAKEOVER:
        return rt_buf_print(out, "Consumer '%.*s' has just become the active one", size, name);
    case BROKER_BLOCK_NO_PERMITS:
        return rt_buf_print(out, "Consumer '%.*s' has not asked for more messages", size, name);
    case BROKER_BLOCK_CONSUMER_UNACKED:
        return rt_buf_print(out,
                            "Consumer '%.*s' has not acknowledged %" PRIu64
                            " messages, "
                            "which is the limit of a consumer",
                            size, name, count);
    case BROKER_BLOCK_TOO_LARGE:
        return rt_buf_print(out,
                            "The next entry has %" PRIu32
                            " bytes, more than the client of consumer '%.*s' reads. Raise "
                            "maxMessageSize, or skip the entry",
                            why->consumer->oversized_size, size, name);
    case BROKER_BLOCK_FULL:
        return rt_buf_print(out, "The connection of consumer '%.*s' is full", size, name);
    case BROKER_BLOCK_READING:
        return rt_buf_print(out, "Chunks for consumer '%.*s' are being read from storage", size,
                            name);
    case BROKER_BLOCK_RESERVED:
        return rt_buf_print(out,
                            "Consumer '%.*s' is to handle one message alone, which may have "
                            "killed a consumer",
                            size, name);
    case BROKER_BLOCK_DRAINING:
        return rt_buf_print(out,
                            "Keys that moved wait until consumer '%.*s' has acknowledged "
                            "%" PRIu64 " entries",
                            size, name, count);
    default: assert(false);
    }
}

static void storage_reason_print(const struct broker_blocked_reason *why, struct rt_buf *out) {
    switch (why->block) {
    case BROKER_BLOCK_LOST:
        return rt_buf_print(out,
                            "The next entries are lost: their ledger was deleted, or neither a "
                            "bookie nor tiered storage has them. Skip them, or set "
                            "autoSkipNonRecoverableData=true");
    case BROKER_BLOCK_ABSENT:
        return rt_buf_print(out,
                            "An entry cannot be read now and is tried again: awaitedEntry in the "
                            "topic's stats says why. Bring its storage back, or skip it");
    case BROKER_BLOCK_UNREADABLE:
        return rt_buf_print(out,
                            "The next entry is damaged in all copies, on bookies and in tiered "
                            "storage. Skip it to go on");
    case BROKER_BLOCK_OUTCOME:
        return rt_buf_print(out,
                            "The entry that ends transaction %s is damaged in all copies. Give "
                            "its messages up with abort-transaction-on-topic, or set "
                            "autoSkipNonRecoverableData=true",
                            why->detail);
    case BROKER_BLOCK_ACK_STATE:
        return rt_buf_print(out, "Its acknowledgements have too many gaps to store more of them");
    case BROKER_BLOCK_CHUNKS:
        return rt_buf_print(out, "%" PRIu64 " chunks wait for the rest of their messages",
                            why->count);
    case BROKER_BLOCK_TOO_LARGE:
        return rt_buf_print(out,
                            "The next compacted message is above 256 MiB. Reset the group behind "
                            "the offset that the broker's log names");
    case BROKER_BLOCK_MEMORY:
        return rt_buf_print(out,
                            "The tenant's memory for data in flight is used up. If this lasts, "
                            "give the broker more memory, or skip a message above 256 MiB");
    case BROKER_BLOCK_RETRY_LOG:
        return rt_buf_print(out, "The counts of retries are being read, or cannot be stored");
    default: assert(false);
    }
}

void broker_blocked_reason_print(const struct broker_blocked_reason *why, struct rt_buf *out) {
    uint64_t count = why->count;
    if (why->consumer) return consumer_reason_print(why, out);
    switch (why->block) {
    case BROKER_GOES_ON: return rt_buf_print(out, "It advances");
    case BROKER_BLOCK_MOVED: return rt_buf_print(out, "It is being moved or removed");
    case BROKER_BLOCK_CAUGHT_UP: return rt_buf_print(out, "There is nothing to deliver");
    case BROKER_BLOCK_NO_CONSUMERS:
        return rt_buf_print(out, "No consumer is connected; %" PRIu64 " %s", count,
                            count == 1 ? "entry waits" : "entries wait");
    case BROKER_BLOCK_MIRROR:
    case BROKER_BLOCK_OTHER_MIRROR:
        return rt_buf_print(out, "It shows a %s, which has not committed %" PRIu64 " %s",
                            why->block == BROKER_BLOCK_MIRROR ? BROKER_MIRROR_GROUP_TEXT
                                                              : BROKER_OTHER_MIRROR_TEXT,
                            count, count == 1 ? "entry" : "entries");
    case BROKER_BLOCK_RATE: return rt_buf_print(out, "A dispatch rate limit is reached");
    case BROKER_BLOCK_UNACKED:
        return rt_buf_print(out,
                            "%" PRIu64
                            " messages are not acknowledged, which is the limit "
                            "of a subscription",
                            count);
    case BROKER_BLOCK_NO_OWNER:
        return rt_buf_print(out, "%" PRIu64 " entries have keys that no consumer's ranges cover",
                            count);
    case BROKER_BLOCK_TOO_MANY_WAIT:
        return rt_buf_print(out,
                            "%" PRIu64
                            " entries wait for the consumers of their keys, which "
                            "is the limit",
                            count);
    case BROKER_BLOCK_DELAYED: return rt_buf_print(out, "%" PRIu64 " entries are delayed", count);
    case BROKER_BLOCK_RETRY:
        return rt_buf_print(out, "%" PRIu64 " %s", count,
                            count == 1 ? "entry has failed and waits for its retry"
                                       : "entries have failed and wait for their retries");
    case BROKER_BLOCK_TRANSACTION:
        return rt_buf_print(out, "%" PRIu64 " entries wait until a transaction has ended", count);
    case BROKER_BLOCK_MOVE_STUCK:
        return rt_buf_print(out, "%" PRIu64 " entries cannot be moved to another topic: %s", count,
                            why->detail);
    case BROKER_BLOCK_UNMATCHED:
        return rt_buf_print(out, "%" PRIu64 " entries match the filter of no connected consumer",
                            count);
    case BROKER_BLOCK_MATCHED:
        return rt_buf_print(out, "%" PRIu64 " entries match only consumers that take no more",
                            count);
    case BROKER_BLOCK_UNRANKED:
        return rt_buf_print(out, "The priorities of stored entries are being read");
    case BROKER_BLOCK_OUTRANKED:
        return rt_buf_print(out,
                            "The oldest entry, %s, waits behind higher priorities and keeps all "
                            "later ledgers. queue.priority.fairness limits such waits",
                            why->detail);
    case BROKER_BLOCK_READING: return rt_buf_print(out, "Entries are being read from storage");
    case BROKER_BLOCK_NOT_ACKED:
        return rt_buf_print(out, "All is delivered; %" PRIu64 " messages are not acknowledged",
                            count);
    default: return storage_reason_print(why, out);
    }
}
