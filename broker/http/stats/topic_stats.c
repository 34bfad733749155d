#include "broker/http/stats/topic_stats.h"

#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/stats/key_stats.h"
#include "broker/http/stats/lag.h"
#include "broker/http/stats/replication_stats.h"
#include "broker/parts/compaction/compaction.h"
#include "broker/parts/delayed/delaying.h"
#include "broker/parts/offload/offload.h"
#include "broker/parts/queues/priorities/priorities.h"
#include "broker/parts/queues/shared/holders.h"
#include "broker/parts/queues/shared/stats.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/transactions/stats.h"
#include "broker/parts/trends/audience.h"
#include "broker/parts/trends/stalls.h"
#include "broker/storage/log/absence.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/topic/log_rules.h"
#include "broker/topic/mirror.h"

struct view {
    const struct topic_stats_options *options;
    uint64_t now_ns;
};

static double rate_of(const struct view *view, const struct broker_traffic *traffic,
                      const struct broker_counter *counter) {
    return broker_traffic_rate(traffic, counter, view->now_ns);
}

static double ratio(double a, double b) {
    return b > 0 ? a / b : 0;
}

static void rates_in(const struct view *view, json_t *out, const struct broker_traffic *in) {
    double messages = rate_of(view, in, &in->messages), bytes = rate_of(view, in, &in->bytes);
    field_real(out, "msgRateIn", messages);
    field_real(out, "msgThroughputIn", bytes);
    field_real(out, "averageMsgSize", ratio(bytes, messages));
}

static void rates_out(const struct view *view, json_t *out, const struct broker_traffic *traffic) {
    field_real(out, "msgRateOut", rate_of(view, traffic, &traffic->messages));
    field_real(out, "msgThroughputOut", rate_of(view, traffic, &traffic->bytes));
    field_int(out, "bytesOutCounter", traffic->bytes.count);
    field_int(out, "msgOutCounter", traffic->messages.count);
}

static void rates_shared(const struct view *view, json_t *out,
                         const struct broker_traffic *traffic) {
    rates_out(view, out, traffic);
    field_real(out, "msgRateRedeliver", rate_of(view, traffic, &traffic->redelivered));
    field_real(out, "messageAckRate", rate_of(view, traffic, &traffic->acked));
    field_real(out, "chunkedMessageRate", rate_of(view, traffic, &traffic->chunks));
}

static void party(const struct view *view, json_t *out, const struct broker_party *party,
                  uint64_t began_ms) {
    json_t *metadata = json_object();
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&party->metadata));
    struct proto_pulsar_property pair;
    while (broker_party_next(&r, &pair))
        field_text(metadata, rt_arena_text(view->options->arena, pair.key), pair.value);
    field_text(out, "address", rt_bytes_of(party->address));
    field_text(out, "connectedSince", rt_bytes_of(field_time(view->options->arena, began_ms)));
    field_text(out, "clientVersion", rt_bytes_of(party->client));
    json_object_set_new(out, "metadata", metadata);
}

static const char *const access_names[] = {[BROKER_ACCESS_SHARED] = "Shared",
                                           [BROKER_ACCESS_EXCLUSIVE] = "Exclusive",
                                           [BROKER_ACCESS_WAIT_FOR_EXCLUSIVE] = "WaitForExclusive",
                                           [BROKER_ACCESS_EXCLUSIVE_WITH_FENCING] =
                                               "ExclusiveWithFencing"};

static json_t *publisher(const struct view *view, const struct broker_producer *producer) {
    json_t *out = json_object();
    field_text(out, "accessMode", rt_bytes_of(access_names[producer->access]));
    rates_in(view, out, broker_passed(producer->in));
    field_real(out, "chunkedMessageRate", BROKER_RATE(producer->in, chunks, view->now_ns));
    field_int(out, "producerId", producer->party.id);
    field_bool(out, "supportsPartialProducer", false);
    field_text(out, "producerName", producer->name);
    party(view, out, &producer->party, producer->began_ms);
    return out;
}

static json_t *consumer_json(const struct view *view, const struct broker_consumer *consumer) {
    const struct broker_traffic *traffic = broker_passed(consumer->out);
    uint64_t entries = traffic->entries ? traffic->entries : 1;
    const struct broker_times *times = &consumer->times;
    json_t *out = json_object();
    rates_shared(view, out, traffic);
    field_text(out, "consumerName", consumer->name);
    json_object_set_new(out, "availablePermits", json_integer(consumer->permits));
    bool is_alone = consumer->subscription->consumer_count == 1;
    field_int(out, "unackedMessages",
              is_alone ? broker_audience_unacked(consumer->subscription) : consumer->unacked);
    field_int(out, "avgMessagesPerEntry", (traffic->messages.count + entries / 2) / entries);
    field_bool(out, "blockedConsumerOnUnackedMsgs", broker_consumer_is_blocked(consumer));
    field_int(out, "lastAckedTimestamp", times->acked);
    field_int(out, "lastConsumedTimestamp", times->sent);
    field_int(out, "lastConsumedFlowTimestamp", times->flow);
    field_int(out, "firstMessagesSentTimestamp", times->first_sent);
    field_int(out, "firstConsumedFlowTimestamp", times->first_flow);
    party(view, out, &consumer->party, times->began);
    return out;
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

// `bytes` is increased by the size of the ranges in the cursor's record, each as a MessageRange of
// Pulsar.
static size_t holes_of(const struct broker_subscription *subscription, uint64_t *bytes) {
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

static void backlog(const struct view *view, json_t *out,
                    const struct broker_subscription *subscription) {
    uint64_t entries = broker_subscription_backlog(subscription);
    uint64_t delayed = topic_stats_delayed(subscription), bytes = 0;
    uint64_t holes = holes_of(subscription, &bytes);
    field_int(out, "msgBacklog", entries);
    const enum broker_audience audience = broker_audience_of(subscription);
    if (broker_audience_leases(audience) || audience == BROKER_AUDIENCE_MQTT_GROUP ||
        audience == BROKER_AUDIENCE_ROCKETMQ_GROUP)
        field_int(out, "groupBacklog", admin_lag_of(subscription).messages);
    if (audience == BROKER_AUDIENCE_MQTT_GROUP)
        json_object_set_new(out, "groupBacklogIsEstimate", json_true());
    field_int(out, "backlogSize",
              view->options->without_sizes ? 0 : broker_stats_backlog_bytes(subscription));
    field_int(out, "earliestMsgPublishTimeInBacklog", 0);
    field_int(out, "msgBacklogNoDelayed", entries - delayed);
    field_bool(out, "blockedSubscriptionOnUnackedMsgs",
               broker_subscription_is_blocked(subscription));
    enum broker_block block = broker_stall_reason(subscription);
    if (block != BROKER_GOES_ON)
        field_text(out, "blockedReason", rt_bytes_of(broker_block_name(block)));
    field_int(out, "msgDelayed", delayed);
    field_int(out, "msgInReplay", subscription->again.count + subscription->keys.waiting);
    field_int(out, "unackedMessages", broker_audience_unacked(subscription));
    field_int(out, "nonContiguousDeletedMessagesRanges", holes);
    field_int(out, "nonContiguousDeletedMessagesRangesSerializedSize", bytes);
}

static void subscription_times(json_t *out, const struct broker_times *times) {
    field_int(out, "lastExpireTimestamp", times->expired);
    field_int(out, "lastConsumedFlowTimestamp", times->flow);
    field_int(out, "lastConsumedTimestamp", times->sent);
    field_int(out, "lastAckedTimestamp", times->acked);
    field_int(out, "lastMarkDeleteAdvancedTimestamp", times->marked);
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

static void kind(const struct view *view, json_t *out,
                 const struct broker_subscription *subscription) {
    const struct managed_cursor *cursor = subscription->cursor;
    bool was_used = subscription->times.flow || subscription->consumer_count;
    const char *type = broker_subscription_type_name(subscription->type);
    json_t *properties = json_object();
    size_t count = 0;
    const struct proto_ml_property *pairs =
        cursor ? managed_cursor_properties(cursor, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        if (rt_bytes_starts_with(pairs[i].key, RT_BYTES_LITERAL("#pulsar.internal."))) continue;
        field_text(properties, rt_arena_text(view->options->arena, pairs[i].key), pairs[i].value);
    }
    json_object_set_new(out, "subscriptionProperties", properties);
    field_text(out, "type", rt_bytes_of(was_used ? type : "None"));
    if (subscription->active) field_text(out, "activeConsumerName", subscription->active->name);
    if (subscription->is_mirror)
        json_object_set_new(out,
                            broker_mirror_is_of(subscription, BROKER_MIRRORS_OF_ROCKETMQ)
                                ? "rocketmqOffset"
                                : "kafkaOffset",
                            json_integer(broker_mirror_state(subscription).offset));
    if (queue_holds_letters(subscription)) field_bool(out, "holdsDeadLetters", true);
    field_bool(out, "durable", cursor != NULL);
    field_bool(out, "isDurable", cursor != NULL);
    field_bool(out, "replicated", is_replicated(cursor));
    field_bool(out, "isReplicated", is_replicated(cursor));
    field_bool(out, "allowOutOfOrderDelivery", subscription->keys.is_loose);
    if (subscription->type == BROKER_SUB_KEY_SHARED)
        field_text(out, "keySharedMode",
                   rt_bytes_of(subscription->keys.is_sticky ? "STICKY" : "AUTO_SPLIT"));
}

static void queue_stats(json_t *out, const struct broker_topic *topic,
                        const struct broker_subscription *subscription) {
#define STAT_MEMBER(name, owner, type, member, ...) member,
    static const char *const members[] = {BROKER_STATS(STAT_MEMBER)};
    struct broker_feature_stats stats;
    if (!broker_feature_stats_collect(topic, subscription, &stats)) return;
    for (size_t i = 0; i < BROKER_STAT_COUNT; i++) {
        if (stats.is_added[i]) field_int(out, members[i], stats.values[i]);
    }
}

static void priority_backlog(json_t *out, const struct broker_subscription *subscription) {
    struct broker_priority_backlog backlog;
    char name[16];
    if (!broker_priorities_backlog(subscription, &backlog)) return;
    json_t *levels = json_object();
    for (unsigned level = 0; level <= backlog.highest; level++) {
        snprintf(name, sizeof(name), "%u", level);
        field_int(levels, name, backlog.levels[level]);
    }
    if (backlog.unknown) field_int(levels, "unknown", backlog.unknown);
    json_object_set_new(out, "msgBacklogByPriority", levels);
}

static json_t *subscription_json(const struct view *view,
                                 const struct broker_subscription *subscription) {
    const struct broker_traffic *traffic = broker_passed(subscription->out);
    json_t *out = json_object(), *consumers = json_array();
    rates_shared(view, out, traffic);
    backlog(view, out, subscription);
    field_real(out, "msgRateExpired", rate_of(view, traffic, &traffic->expired));
    field_int(out, "totalMsgExpired", traffic->expired.count);
    field_int(out, "msgExpired", traffic->expired.count);
    subscription_times(out, &subscription->times);
    kind(view, out, subscription);
    rt_list_each (node, &subscription->consumers) {
        const struct broker_consumer *consumer =
            rt_container_of(node, struct broker_consumer, link);
        if (!view->options->without_consumers)
            json_array_append_new(consumers, consumer_json(view, consumer));
    }
    key_stats_add(out, consumers, subscription);
    json_object_set_new(out, "consumers", consumers);
    json_object_set_new(out, "consumersAfterMarkDeletePosition", json_object());
    json_object_set_new(out, "bucketDelayedIndexStats", json_object());
    field_int(out, "delayedMessageIndexSizeInBytes",
              broker_subscription_is_shared(subscription)
                  ? broker_delaying_bytes(subscription->topic)
                  : 0);
    field_int(out, "filterProcessedMsgCount", 0);
    field_int(out, "filterAcceptedMsgCount", 0);
    field_int(out, "filterRejectedMsgCount", 0);
    field_int(out, "filterRescheduledMsgCount", 0);
    queue_stats(out, subscription->topic, subscription);
    priority_backlog(out, subscription);
    return out;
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

// Only while readers of the topic wait for an entry.
static void awaited_entry(json_t *out, const struct broker_topic *topic) {
    const struct managed_absence *absence = managed_ledger_absence(topic->log);
    if (!absence) return;
    const struct proto_ml_position at =
        broker_position_of(managed_ledger_spans(topic->log), absence->ordinal);
    json_object_set_new(out, "awaitedEntry",
                        json_sprintf("%lld:%lld: %s", (long long)at.ledger, (long long)at.entry,
                                     managed_absence_text(absence->err)));
}

// No policy shows the retention that follows from Kafka's configs and defaults.
static void kafka_retention(json_t *out, const struct broker_topic *topic) {
    if (!broker_topic_is_read_by_offset(topic)) return;
    const struct broker_retention retention = broker_topic_retention(topic);
    json_object_set_new(out, "kafkaRetentionLimitMs", json_integer(retention.ms));
    json_object_set_new(out, "kafkaRetentionLimitBytes", json_integer(retention.bytes));
    field_bool(out, "kafkaCompacts", broker_topic_log_configs(topic).compacts);
}

static void storage(json_t *out, const struct broker_topic *topic) {
    const struct broker_compaction_stats last = broker_compaction_stats(topic);
    json_t *compaction = json_object();
    field_int(out, "storageSize", managed_ledger_bytes_behind(topic->log, 0));
    field_int(out, "backlogSize", broker_stats_topic_backlog_bytes(topic));
    field_int(out, "offloadedStorageSize", topic_stats_offloaded(topic));
    if (managed_ledger_is_terminated(topic->log)) field_bool(out, "terminated", true);
    awaited_entry(out, topic);
    kafka_retention(out, topic);
    const struct broker_offload *offload = broker_offload_of(topic);
    field_int(out, "lastOffloadLedgerId", offload ? (uint64_t)offload->last_ledger : 0);
    field_int(out, "lastOffloadSuccessTimeStamp", offload ? (uint64_t)offload->success_ms : 0);
    field_int(out, "lastOffloadFailureTimeStamp", offload ? (uint64_t)offload->failure_ms : 0);
    json_object_set_new(out, "backlogQuotaLimitSize", json_integer(topic->settings.quota_bytes));
    json_object_set_new(out, "backlogQuotaLimitTime", json_integer(topic->settings.quota_s));
    json_object_set_new(out, "oldestBacklogMessageAgeSeconds", json_integer(-1));
    field_int(out, "earliestMsgPublishTimeInBacklogs", 0);
    field_int(compaction, "lastCompactionRemovedEventCount", last.removed);
    field_int(compaction, "lastCompactionSucceedTimestamp", last.succeeded_ms);
    field_int(compaction, "lastCompactionFailedTimestamp", last.failed_ms);
    field_int(compaction, "lastCompactionDurationTimeInMills", last.duration_ms);
    json_object_set_new(out, "compaction", compaction);
}

static void counters(const struct view *view, json_t *out, const struct broker_topic *topic) {
    bool is_system = broker_name_is_system(&topic->name);
    struct broker_txn_stats txns;
    uint64_t waiting = 0;
    broker_txn_topic_stats(topic, &txns);
    rates_in(view, out, broker_passed(topic->in));
    rates_out(view, out, broker_passed(topic->out));
    field_int(out, "bytesInCounter", broker_passed(topic->in)->bytes.count);
    field_int(out, "msgInCounter", broker_passed(topic->in)->messages.count);
    field_int(out, "systemTopicBytesInCounter",
              is_system ? broker_passed(topic->in)->bytes.count : 0);
    field_int(out, "bytesOutInternalCounter", 0);
    field_int(out, "publishRateLimitedTimes", topic->throttled);
    field_int(out, "ongoingTxnCount", txns.open);
    if (txns.open) {
        json_object_set_new(out, "oldestTxn",
                            json_sprintf("(%llu,%llu)", (unsigned long long)txns.oldest.most,
                                         (unsigned long long)txns.oldest.least));
        field_int(out, "oldestTxnAgeMs", txns.oldest_ms);
    }
    field_int(out, "abortedTxnCount", txns.aborted);
    field_int(out, "committedTxnCount", txns.committed);
    field_bool(out, "msgChunkPublished", broker_passed(topic->in)->chunks.count > 0);
    rt_list_each (node, &topic->admission.queued) waiting++;
    field_int(out, "waitingPublishers", waiting);
}

static void member_sum(json_t *out, json_t *subscriptions, const char *name) {
    const char *key;
    json_t *item;
    json_int_t sum = 0;
    json_object_foreach(subscriptions, key, item) sum +=
        json_integer_value(json_object_get(item, name));
    json_object_set_new(out, name, json_integer(sum));
}

json_t *topic_stats_json(const struct broker_topic *topic,
                         const struct topic_stats_options *options) {
    const struct view view = {options, rt_loop_now(topic->loop)};
    json_t *out = json_object(), *publishers = json_array(), *subscriptions = json_object();
    counters(&view, out, topic);
    if (topic->log) storage(out, topic);
    json_t *jumps = admin_offset_jumps_json(topic);
    if (jumps) json_object_set_new(out, "offsetJumps", jumps);
    field_text(out, "deduplicationStatus",
               rt_bytes_of(topic->settings.deduplicates ? "Enabled" : "Disabled"));
    json_object_set_new(out, "topicEpoch",
                        topic->admission.has_epoch
                            ? json_integer((json_int_t)topic->admission.epoch)
                            : json_null());
    field_text(out, "ownerBroker", rt_bytes_of(options->broker));
    field_int(out, "topicCreationTimeStamp", topic->began_ms);
    field_int(out, "lastPublishTimeStamp", topic->published_ms);
    rt_list_each (node, &topic->producers) {
        const struct broker_producer *producer =
            rt_container_of(node, struct broker_producer, link);
        if (!options->without_publishers && !producer->is_replicator)
            json_array_append_new(publishers, publisher(&view, producer));
    }
    const struct broker_subscription *item = topic->subscriptions;
    for (; item; item = item->hh.next)
        json_object_set_new(subscriptions, item->name, subscription_json(&view, item));
    json_object_set_new(out, "publishers", publishers);
    json_object_set_new(out, "subscriptions", subscriptions);
    json_object_set_new(out, "replication", replication_stats_json(topic, options->arena));
    json_object_set_new(out, "bucketDelayedIndexStats", json_object());
    field_int(out, "delayedMessageIndexSizeInBytes", broker_delaying_bytes(topic));
    queue_stats(out, topic, NULL);
    member_sum(out, subscriptions, "nonContiguousDeletedMessagesRanges");
    member_sum(out, subscriptions, "nonContiguousDeletedMessagesRangesSerializedSize");
    return out;
}
