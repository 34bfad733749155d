#include "broker/http/stats/topic_stats.h"

#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/stats/key_stats.h"
#include "broker/http/stats/lag.h"
#include "broker/http/stats/replication_stats.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/delayed/delaying.h"
#include "broker/features/offload/offload.h"
#include "broker/features/queues/priorities/priorities.h"
#include "broker/features/queues/shared/holders.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/features/replication/replication.h"
#include "broker/features/transactions/stats.h"
#include "broker/features/trends/audience.h"
#include "broker/features/trends/stalls.h"
#include "broker/storage/log/absence.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/mirror.h"
#include "runtime/utf8.h"

struct view {
    const struct topic_stats_options *options;
    uint64_t now_ns;
    uint64_t holes, hole_bytes;  // of the subscriptions so far
};

static double rate_of(const struct view *view, const struct broker_traffic *traffic,
                      const struct broker_counter *counter) {
    return broker_traffic_rate(traffic, counter, view->now_ns);
}

static double ratio(double a, double b) {
    return b > 0 ? a / b : 0;
}

static void inbound_rates_add(const struct view *view, struct stats_value *out,
                              const struct broker_traffic *in) {
    double messages = rate_of(view, in, &in->messages), bytes = rate_of(view, in, &in->bytes);
    stats_real(out, "msgRateIn", messages);
    stats_real(out, "msgThroughputIn", bytes);
    stats_real(out, "averageMsgSize", ratio(bytes, messages));
}

static void outbound_rates_add(const struct view *view, struct stats_value *out,
                               const struct broker_traffic *traffic) {
    stats_real(out, "msgRateOut", rate_of(view, traffic, &traffic->messages));
    stats_real(out, "msgThroughputOut", rate_of(view, traffic, &traffic->bytes));
    stats_count(out, "bytesOutCounter", traffic->bytes.count);
    stats_count(out, "msgOutCounter", traffic->messages.count);
}

static void consumption_rates_add(const struct view *view, struct stats_value *out,
                                  const struct broker_traffic *traffic) {
    outbound_rates_add(view, out, traffic);
    stats_real(out, "msgRateRedeliver", rate_of(view, traffic, &traffic->redelivered));
    stats_real(out, "messageAckRate", rate_of(view, traffic, &traffic->acked));
    stats_real(out, "chunkedMessageRate", rate_of(view, traffic, &traffic->chunks));
}

// Clients choose the keys of properties, so Jansson is used to drop invalid and duplicate keys.
static void property_set(const struct view *view, json_t **properties, struct rt_bytes key,
                         struct rt_bytes value) {
    if (!*properties) *properties = json_object();
    field_text(*properties, rt_arena_text(view->options->arena, key), value);
}

static void properties_add(struct stats_value *out, const char *key, json_t *properties) {
    stats_import_members(stats_add(out, key, STATS_OBJECT), properties);
    json_decref(properties);
}

static void client_details_add(const struct view *view, struct stats_value *out,
                               const struct broker_party *party, uint64_t began_ms) {
    json_t *metadata = NULL;
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&party->metadata));
    struct proto_pulsar_property pair;
    while (broker_party_next(&r, &pair)) property_set(view, &metadata, pair.key, pair.value);
    stats_text(out, "address", rt_bytes_of(party->address));
    stats_text(out, "connectedSince", rt_bytes_of(field_time(view->options->arena, began_ms)));
    stats_text(out, "clientVersion", rt_bytes_of(party->client));
    properties_add(out, "metadata", metadata);
}

static const char *const access_names[] = {[BROKER_ACCESS_SHARED] = "Shared",
                                           [BROKER_ACCESS_EXCLUSIVE] = "Exclusive",
                                           [BROKER_ACCESS_WAIT_FOR_EXCLUSIVE] = "WaitForExclusive",
                                           [BROKER_ACCESS_EXCLUSIVE_WITH_FENCING] =
                                               "ExclusiveWithFencing"};

static void publisher_stats_add(const struct view *view, struct stats_value *out,
                                const struct broker_producer *producer) {
    stats_text(out, "accessMode", rt_bytes_of(access_names[producer->access]));
    inbound_rates_add(view, out, broker_passed(producer->in));
    stats_real(out, "chunkedMessageRate", BROKER_RATE(producer->in, chunks, view->now_ns));
    stats_count(out, "producerId", producer->party.id);
    stats_bool(out, "supportsPartialProducer", false);
    stats_text(out, "producerName", producer->name);
    client_details_add(view, out, &producer->party, producer->began_ms);
}

static void consumer_stats_add(const struct view *view, struct stats_value *out,
                               const struct broker_consumer *consumer) {
    const struct broker_traffic *traffic = broker_passed(consumer->out);
    uint64_t entries = traffic->entries ? traffic->entries : 1;
    const struct broker_times *times = &consumer->times;
    consumption_rates_add(view, out, traffic);
    stats_text(out, "consumerName", consumer->name);
    stats_integer(out, "availablePermits", consumer->permits);
    bool is_alone = consumer->subscription->consumer_count == 1;
    stats_count(out, "unackedMessages",
                is_alone ? broker_audience_unacked(consumer->subscription) : consumer->unacked);
    stats_count(out, "avgMessagesPerEntry", (traffic->messages.count + entries / 2) / entries);
    stats_bool(out, "blockedConsumerOnUnackedMsgs", broker_consumer_is_blocked(consumer));
    stats_count(out, "lastAckedTimestamp", times->acked);
    stats_count(out, "lastConsumedTimestamp", times->sent);
    stats_count(out, "lastConsumedFlowTimestamp", times->flow);
    stats_count(out, "firstMessagesSentTimestamp", times->first_sent);
    stats_count(out, "firstConsumedFlowTimestamp", times->first_flow);
    client_details_add(view, out, &consumer->party, times->began);
}

// SUBSCRIPTIONS

static size_t varint_size(int64_t value) {
    size_t size = 1;
    for (uint64_t rest = (uint64_t)value; rest >= 0x80; rest >>= 7) size++;
    return size;
}

static size_t position_size(struct proto_ml_position position) {
    return 4 + varint_size(position.ledger) + varint_size(position.entry);
}

// Returns the number of acknowledged ranges. Adds their size in the cursor's record, as Pulsar's
// MessageRanges, to `bytes`.
static size_t acked_range_count(const struct broker_subscription *subscription, uint64_t *bytes) {
    const struct broker_ledger_list *spans = managed_ledger_spans(subscription->topic->log);
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    uint64_t last = broker_ledger_list_last(spans);
    size_t count = 0;
    uint64_t at = acks->behind ? broker_acks_next_acked(acks, acks->done + 1) : 0;
    while (at && at <= last) {
        uint64_t end = broker_acks_next_open(acks, at);
        *bytes += 2 + position_size(broker_position_of(spans, at - 1)) +
                  position_size(broker_position_of(spans, end - 1));
        count++;
        at = broker_acks_next_acked(acks, end);
    }
    return count;
}

// Only Shared and Key_Shared subscriptions delay messages; others deliver all messages in order.
uint64_t topic_stats_delayed(const struct broker_subscription *subscription) {
    uint64_t entries = broker_subscription_backlog(subscription);
    uint64_t delayed = broker_subscription_is_shared(subscription)
                           ? broker_delaying_count(subscription->topic)
                           : 0;
    return delayed > entries ? entries : delayed;
}

static void backlog(struct view *view, struct stats_value *out,
                    const struct broker_subscription *subscription) {
    uint64_t entries = broker_subscription_backlog(subscription);
    uint64_t delayed = topic_stats_delayed(subscription), bytes = 0;
    uint64_t holes = acked_range_count(subscription, &bytes);
    stats_count(out, "msgBacklog", entries);
    const enum broker_audience audience = broker_audience_of(subscription);
    if (broker_audience_leases(audience) || audience == BROKER_AUDIENCE_MQTT_GROUP ||
        audience == BROKER_AUDIENCE_ROCKETMQ_GROUP)
        stats_count(out, "groupBacklog", admin_lag_of(subscription).messages);
    if (audience == BROKER_AUDIENCE_MQTT_GROUP) stats_bool(out, "groupBacklogIsEstimate", true);
    stats_count(out, "backlogSize",
                view->options->without_sizes ? 0 : broker_stats_backlog_bytes(subscription));
    stats_count(out, "earliestMsgPublishTimeInBacklog", 0);
    stats_count(out, "msgBacklogNoDelayed", entries - delayed);
    stats_bool(out, "blockedSubscriptionOnUnackedMsgs",
               broker_subscription_is_blocked(subscription));
    enum broker_block block = broker_stall_reason(subscription);
    if (block != BROKER_GOES_ON)
        stats_text(out, "blockedReason", rt_bytes_of(broker_block_name(block)));
    stats_count(out, "msgDelayed", delayed);
    stats_count(out, "msgInReplay", subscription->again.count + subscription->keys.waiting);
    stats_count(out, "unackedMessages", broker_audience_unacked(subscription));
    stats_count(out, "nonContiguousDeletedMessagesRanges", holes);
    stats_count(out, "nonContiguousDeletedMessagesRangesSerializedSize", bytes);
    view->holes += holes;
    view->hole_bytes += bytes;
}

static void subscription_times_add(struct stats_value *out, const struct broker_times *times) {
    stats_count(out, "lastExpireTimestamp", times->expired);
    stats_count(out, "lastConsumedFlowTimestamp", times->flow);
    stats_count(out, "lastConsumedTimestamp", times->sent);
    stats_count(out, "lastAckedTimestamp", times->acked);
    stats_count(out, "lastMarkDeleteAdvancedTimestamp", times->marked);
}

static bool is_replicated(const struct managed_cursor *cursor) {
    size_t count = 0;
    const struct proto_ml_number *numbers =
        cursor ? managed_cursor_position_properties(cursor, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_equal(numbers[i].name, RT_BYTES_LITERAL(REPLICATION_SUBSCRIPTION_MARK)))
            return numbers[i].value != 0;
    }
    return false;
}

static void subscription_attributes_add(const struct view *view, struct stats_value *out,
                                        const struct broker_subscription *subscription) {
    const struct managed_cursor *cursor = subscription->cursor;
    bool was_used = subscription->times.flow || subscription->consumer_count;
    const char *type = broker_subscription_type_name(subscription->type);
    json_t *properties = NULL;
    size_t count = 0;
    const struct proto_ml_property *pairs =
        cursor ? managed_cursor_properties(cursor, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_starts_with(pairs[i].key, RT_BYTES_LITERAL("#pulsar.internal."))) continue;
        property_set(view, &properties, pairs[i].key, pairs[i].value);
    }
    properties_add(out, "subscriptionProperties", properties);
    stats_text(out, "type", rt_bytes_of(was_used ? type : "None"));
    if (subscription->active) stats_text(out, "activeConsumerName", subscription->active->name);
    if (subscription->is_mirror)
        stats_integer(out,
                      broker_mirror_is_of(subscription, BROKER_MIRRORS_OF_ROCKETMQ)
                          ? "rocketmqOffset"
                          : "kafkaOffset",
                      broker_mirror_state(subscription).offset);
    if (queue_holds_dead_letters(subscription)) stats_bool(out, "holdsDeadLetters", true);
    stats_bool(out, "durable", cursor != NULL);
    stats_bool(out, "isDurable", cursor != NULL);
    stats_bool(out, "replicated", is_replicated(cursor));
    stats_bool(out, "isReplicated", is_replicated(cursor));
    stats_bool(out, "allowOutOfOrderDelivery", subscription->keys.is_loose);
    if (subscription->type == BROKER_SUB_KEY_SHARED)
        stats_text(out, "keySharedMode",
                   rt_bytes_of(subscription->keys.is_sticky ? "STICKY" : "AUTO_SPLIT"));
}

static void queue_stats_add(struct stats_value *out, const struct broker_topic *topic,
                            const struct broker_subscription *subscription) {
#define STAT_MEMBER(name, owner, type, member, ...) member,
    static const char *const members[] = {BROKER_STATS(STAT_MEMBER)};
    struct broker_feature_stats stats;
    if (!broker_feature_stats_collect(topic, subscription, &stats)) return;
    for (size_t i = 0; i < BROKER_STAT_COUNT; i++) {
        if (stats.is_added[i]) stats_count_set(out, members[i], stats.values[i]);
    }
}

static void priority_backlog_add(struct stats_value *out,
                                 const struct broker_subscription *subscription) {
    struct broker_priority_backlog backlog;
    char name[16];
    if (!broker_priorities_backlog(subscription, &backlog)) return;
    struct stats_value *levels = stats_add(out, "msgBacklogByPriority", STATS_OBJECT);
    for (unsigned level = 0; level <= backlog.highest; level++) {
        snprintf(name, sizeof(name), "%u", level);
        stats_add_named(levels, name, STATS_INTEGER)->integer = (int64_t)backlog.levels[level];
    }
    if (backlog.unknown) stats_count(levels, "unknown", backlog.unknown);
}

static void subscription_stats_add(struct view *view, struct stats_value *out,
                                   const struct broker_subscription *subscription) {
    const struct broker_traffic *traffic = broker_passed(subscription->out);
    consumption_rates_add(view, out, traffic);
    backlog(view, out, subscription);
    stats_real(out, "msgRateExpired", rate_of(view, traffic, &traffic->expired));
    stats_count(out, "totalMsgExpired", traffic->expired.count);
    stats_count(out, "msgExpired", traffic->expired.count);
    subscription_times_add(out, &subscription->times);
    subscription_attributes_add(view, out, subscription);
    struct stats_value *consumers = stats_add(out, "consumers", STATS_ARRAY);
    rt_list_each (node, &subscription->consumers) {
        const struct broker_consumer *consumer =
            rt_container_of(node, struct broker_consumer, link);
        if (!view->options->without_consumers)
            consumer_stats_add(view, stats_add(consumers, NULL, STATS_OBJECT), consumer);
    }
    key_stats_add(out, consumers, subscription);
    stats_add(out, "consumersAfterMarkDeletePosition", STATS_OBJECT);
    stats_add(out, "bucketDelayedIndexStats", STATS_OBJECT);
    stats_count(out, "delayedMessageIndexSizeInBytes",
                broker_subscription_is_shared(subscription)
                    ? broker_delaying_bytes(subscription->topic)
                    : 0);
    stats_count(out, "filterProcessedMsgCount", 0);
    stats_count(out, "filterAcceptedMsgCount", 0);
    stats_count(out, "filterRejectedMsgCount", 0);
    stats_count(out, "filterRescheduledMsgCount", 0);
    queue_stats_add(out, subscription->topic, subscription);
    priority_backlog_add(out, subscription);
}

// THE TOPIC

// Returns the size of the ledgers in object storage.
uint64_t topic_stats_offloaded(const struct broker_topic *topic) {
    const struct proto_ml_info *info = managed_ledger_stored(topic->log);
    const struct broker_directory *directory = managed_ledger_directory(topic->log);
    uint64_t bytes = 0;
    for (size_t i = 0; i < directory->count; i++) bytes += directory->pages[i].offloaded_bytes;
    for (size_t i = 0; i < info->ledger_count; i++) {
        if (info->ledgers[i].has_offload && info->ledgers[i].offload.complete)
            bytes += managed_ledger_size(topic->log, i).bytes;
    }
    return bytes;
}

// Adds the entry that the topic's readers are waiting for, if any.
static void awaited_entry_add(struct stats_value *out, const struct broker_topic *topic) {
    const struct managed_absence *absence = managed_ledger_absence(topic->log);
    if (!absence) return;
    const struct proto_ml_position at =
        broker_position_of(managed_ledger_spans(topic->log), absence->ordinal);
    stats_import(out, "awaitedEntry",
                 json_sprintf("%lld:%lld: %s", (long long)at.ledger, (long long)at.entry,
                              managed_absence_text(absence->err)));
}

// Adds the retention that follows from Kafka's configs and defaults, since no policy shows it.
static void kafka_retention_add(struct stats_value *out, const struct broker_topic *topic) {
    if (!broker_topic_is_read_by_offset(topic)) return;
    const struct broker_retention retention = broker_topic_retention(topic);
    stats_integer(out, "kafkaRetentionLimitMs", retention.ms);
    stats_integer(out, "kafkaRetentionLimitBytes", retention.bytes);
    stats_bool(out, "kafkaCompacts", broker_topic_log_configs(topic).compacts);
}

static void storage_stats_add(struct stats_value *out, const struct broker_topic *topic) {
    const struct broker_compaction_stats last = broker_compaction_stats(topic);
    stats_count(out, "storageSize", managed_ledger_bytes_behind(topic->log, 0));
    stats_count(out, "backlogSize", broker_stats_topic_backlog_bytes(topic));
    stats_count(out, "offloadedStorageSize", topic_stats_offloaded(topic));
    if (managed_ledger_is_terminated(topic->log)) stats_bool(out, "terminated", true);
    awaited_entry_add(out, topic);
    kafka_retention_add(out, topic);
    const struct broker_offload *offload = broker_offload_of(topic);
    stats_count(out, "lastOffloadLedgerId", offload ? (uint64_t)offload->last_ledger : 0);
    stats_count(out, "lastOffloadSuccessTimeStamp", offload ? (uint64_t)offload->success_ms : 0);
    stats_count(out, "lastOffloadFailureTimeStamp", offload ? (uint64_t)offload->failure_ms : 0);
    stats_integer(out, "backlogQuotaLimitSize", topic->settings.quota_bytes);
    stats_integer(out, "backlogQuotaLimitTime", topic->settings.quota_s);
    stats_integer(out, "oldestBacklogMessageAgeSeconds", -1);
    stats_count(out, "earliestMsgPublishTimeInBacklogs", 0);
    struct stats_value *compaction = stats_add(out, "compaction", STATS_OBJECT);
    stats_count(compaction, "lastCompactionRemovedEventCount", last.removed);
    stats_count(compaction, "lastCompactionSucceedTimestamp", last.succeeded_ms);
    stats_count(compaction, "lastCompactionFailedTimestamp", last.failed_ms);
    stats_count(compaction, "lastCompactionDurationTimeInMills", last.duration_ms);
}

static void topic_counters_add(const struct view *view, struct stats_value *out,
                               const struct broker_topic *topic) {
    bool is_system = broker_name_is_system(&topic->name);
    struct broker_txn_stats txns;
    uint64_t waiting = 0;
    broker_txn_topic_stats(topic, &txns);
    inbound_rates_add(view, out, broker_passed(topic->in));
    outbound_rates_add(view, out, broker_passed(topic->out));
    stats_count(out, "bytesInCounter", broker_passed(topic->in)->bytes.count);
    stats_count(out, "msgInCounter", broker_passed(topic->in)->messages.count);
    stats_count(out, "systemTopicBytesInCounter",
                is_system ? broker_passed(topic->in)->bytes.count : 0);
    stats_count(out, "bytesOutInternalCounter", 0);
    stats_count(out, "publishRateLimitedTimes", topic->throttled);
    stats_count(out, "ongoingTxnCount", txns.open);
    if (txns.open) {
        stats_import(out, "oldestTxn",
                     json_sprintf("(%llu,%llu)", (unsigned long long)txns.oldest.most,
                                  (unsigned long long)txns.oldest.least));
        stats_count(out, "oldestTxnAgeMs", txns.oldest_ms);
    }
    stats_count(out, "abortedTxnCount", txns.aborted);
    stats_count(out, "committedTxnCount", txns.committed);
    stats_bool(out, "msgChunkPublished", broker_passed(topic->in)->chunks.count > 0);
    rt_list_each (node, &topic->admission.queued) waiting++;
    stats_count(out, "waitingPublishers", waiting);
}

static void publishers_subscriptions_add(struct view *view, struct stats_value *out,
                                         const struct broker_topic *topic) {
    struct stats_value *publishers = stats_add(out, "publishers", STATS_ARRAY);
    struct stats_value *subscriptions = stats_add(out, "subscriptions", STATS_OBJECT);
    rt_list_each (node, &topic->producers) {
        const struct broker_producer *producer =
            rt_container_of(node, struct broker_producer, link);
        if (!view->options->without_publishers && !producer->is_replicator)
            publisher_stats_add(view, stats_add(publishers, NULL, STATS_OBJECT), producer);
    }
    const struct broker_subscription *item = topic->subscriptions;
    for (; item; item = item->hh.next) {
        const struct rt_bytes name = rt_bytes_of(item->name);
        if (rt_utf8_valid_size(name) == name.size)
            subscription_stats_add(view, stats_add_named(subscriptions, item->name, STATS_OBJECT),
                                   item);
    }
}

struct stats_value *topic_stats_build(const struct broker_topic *topic,
                                      const struct topic_stats_options *options) {
    struct view view = {.options = options, .now_ns = rt_loop_now(topic->loop)};
    struct stats_value *out = stats_new(options->arena);
    topic_counters_add(&view, out, topic);
    if (topic->log) storage_stats_add(out, topic);
    stats_import(out, "offsetJumps", admin_offset_jumps_json(topic));
    stats_text(out, "deduplicationStatus",
               rt_bytes_of(topic->settings.deduplicates ? "Enabled" : "Disabled"));
    if (topic->admission.has_epoch)
        stats_integer(out, "topicEpoch", (int64_t)topic->admission.epoch);
    else
        stats_add(out, "topicEpoch", STATS_NULL);
    stats_text(out, "ownerBroker", rt_bytes_of(options->broker));
    stats_count(out, "topicCreationTimeStamp", topic->began_ms);
    stats_count(out, "lastPublishTimeStamp", topic->published_ms);
    publishers_subscriptions_add(&view, out, topic);
    stats_import(out, "replication", replication_stats_json(topic, options->arena));
    stats_add(out, "bucketDelayedIndexStats", STATS_OBJECT);
    stats_count(out, "delayedMessageIndexSizeInBytes", broker_delaying_bytes(topic));
    queue_stats_add(out, topic, NULL);
    stats_count(out, "nonContiguousDeletedMessagesRanges", view.holes);
    stats_count(out, "nonContiguousDeletedMessagesRangesSerializedSize", view.hole_bytes);
    return out;
}
