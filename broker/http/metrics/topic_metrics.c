#include "broker/http/metrics/topic_metrics.h"

#include "broker/http/stats/replication_stats.h"
#include "broker/http/stats/topic_stats.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/features/replication/replication.h"
#include "broker/features/transactions/stats.h"
#include "broker/features/trends/stalls.h"
#include "broker/storage/log/managed_stats.h"

// VALUES

static uint64_t consumer_count_of(const struct broker_topic *topic) {
    const struct broker_subscription *item = topic->subscriptions;
    uint64_t count = 0;
    for (; item; item = item->hh.next) count += item->consumer_count;
    return count;
}

static uint64_t total_backlog_of(const struct broker_topic *topic) {
    const struct broker_subscription *item = topic->subscriptions;
    uint64_t count = 0;
    for (; item; item = item->hh.next)
        count += item->cursor ? broker_subscription_backlog(item) : 0;
    return count;
}

static uint64_t producer_count_of(const struct broker_topic *topic) {
    uint64_t count = 0;
    rt_list_each (node, &topic->producers) count++;
    return count;
}

#define TOPIC_VALUE(name, expression)                           \
    static double name(const struct admin_metric_subject *of) { \
        const struct broker_topic *topic = of->topic;           \
        return (double)(expression);                            \
    }
TOPIC_VALUE(topic_subscriptions, HASH_COUNT(topic->subscriptions))
TOPIC_VALUE(topic_producers, producer_count_of(topic))
TOPIC_VALUE(topic_consumers, consumer_count_of(topic))
TOPIC_VALUE(topic_rate_in, BROKER_RATE(topic->in, messages, of->now_ns))
TOPIC_VALUE(topic_rate_out, BROKER_RATE(topic->out, messages, of->now_ns))
TOPIC_VALUE(topic_throughput_in, BROKER_RATE(topic->in, bytes, of->now_ns))
TOPIC_VALUE(topic_throughput_out, BROKER_RATE(topic->out, bytes, of->now_ns))
TOPIC_VALUE(topic_bytes_in, broker_passed(topic->in)->bytes.count)
TOPIC_VALUE(topic_messages_in, broker_passed(topic->in)->messages.count)
TOPIC_VALUE(topic_bytes_out, broker_passed(topic->out)->bytes.count)
TOPIC_VALUE(topic_messages_out, broker_passed(topic->out)->messages.count)
TOPIC_VALUE(topic_backlog, total_backlog_of(topic))
TOPIC_VALUE(topic_storage, managed_ledger_bytes_behind(topic->log, 0))
TOPIC_VALUE(topic_backlog_size, broker_stats_topic_backlog_bytes(topic))
TOPIC_VALUE(topic_quota, topic->settings.quota_bytes)
TOPIC_VALUE(topic_quota_time, topic->settings.quota_s)
TOPIC_VALUE(topic_offloaded, topic_stats_offloaded(topic))
TOPIC_VALUE(topic_throttled, topic->throttled)
TOPIC_VALUE(write_latency, topic->writes->latency[of->index])
TOPIC_VALUE(write_latency_sum, topic->writes->latency_us)
TOPIC_VALUE(entry_size, topic->writes->size[of->index])
TOPIC_VALUE(entry_size_sum, topic->writes->bytes)

TOPIC_VALUE(compact_removed, broker_compaction_stats(topic).removed_total)
TOPIC_VALUE(compact_successes, broker_compaction_stats(topic).successes)
TOPIC_VALUE(compact_failures, broker_compaction_stats(topic).failures)
TOPIC_VALUE(compact_duration, broker_compaction_stats(topic).duration_ms)
TOPIC_VALUE(compact_read_rate, broker_compaction_stats(topic).read_rate)
TOPIC_VALUE(compact_write_rate, broker_compaction_stats(topic).written_rate)
TOPIC_VALUE(compact_entries, broker_compaction_stats(topic).ledger_entries)
TOPIC_VALUE(compact_size, broker_compaction_stats(topic).ledger_bytes)
TOPIC_VALUE(compact_latency, broker_compaction_stats(topic).latency[of->index])
TOPIC_VALUE(compact_latency_sum, broker_compaction_stats(topic).latency_us)

static double compact_latency_count(const struct admin_metric_subject *of) {
    const struct broker_compaction_stats stats = broker_compaction_stats(of->topic);
    uint64_t count = 0;
    for (size_t i = 0; i < BROKER_WRITE_TIMES; i++) count += stats.latency[i];
    return (double)count;
}

static double write_count(const struct admin_metric_subject *of) {
    uint64_t count = 0;
    for (size_t i = 0; i < BROKER_WRITE_SIZES; i++) count += of->topic->writes->size[i];
    return (double)count;
}

static double topic_message_size(const struct admin_metric_subject *of) {
    double messages = topic_rate_in(of);
    return messages > 0 ? topic_throughput_in(of) / messages : 0;
}

static double topic_ack_rate(const struct admin_metric_subject *of) {
    const struct broker_subscription *item = of->topic->subscriptions;
    double sum = 0;
    for (; item; item = item->hh.next) sum += BROKER_RATE(item->out, acked, of->now_ns);
    return sum;
}

#define SUBSCRIPTION_VALUE(name, expression)                       \
    static double name(const struct admin_metric_subject *of) {    \
        const struct broker_subscription *item = of->subscription; \
        return (double)(expression);                               \
    }
SUBSCRIPTION_VALUE(sub_backlog, broker_subscription_backlog(item))
SUBSCRIPTION_VALUE(sub_redelivered, BROKER_RATE(item->out, redelivered, of->now_ns))
SUBSCRIPTION_VALUE(sub_delayed, topic_stats_delayed(item))
SUBSCRIPTION_VALUE(sub_due, broker_subscription_backlog(item) - topic_stats_delayed(item))
SUBSCRIPTION_VALUE(sub_again, item->again.count)
SUBSCRIPTION_VALUE(sub_unacked, broker_audience_unacked(item))
SUBSCRIPTION_VALUE(sub_stalled, broker_stall_seconds(item))
SUBSCRIPTION_VALUE(sub_blocked, broker_subscription_is_blocked(item))
SUBSCRIPTION_VALUE(sub_rate, BROKER_RATE(item->out, messages, of->now_ns))
SUBSCRIPTION_VALUE(sub_throughput, BROKER_RATE(item->out, bytes, of->now_ns))
SUBSCRIPTION_VALUE(sub_ack_rate, BROKER_RATE(item->out, acked, of->now_ns))
SUBSCRIPTION_VALUE(sub_expired_rate, BROKER_RATE(item->out, expired, of->now_ns))
SUBSCRIPTION_VALUE(sub_expired, broker_passed(item->out)->expired.count)
SUBSCRIPTION_VALUE(sub_consumers, item->consumer_count)
SUBSCRIPTION_VALUE(sub_last_expired, item->times.expired)
SUBSCRIPTION_VALUE(sub_last_acked, item->times.acked)
SUBSCRIPTION_VALUE(sub_last_flow, item->times.flow)
SUBSCRIPTION_VALUE(sub_last_sent, item->times.sent)
SUBSCRIPTION_VALUE(sub_last_marked, item->times.marked)

// GROUPS

#define LAG_VALUE(name, member)                                 \
    static double name(const struct admin_metric_subject *of) { \
        return (double)of->lag.member;                          \
    }
LAG_VALUE(lag_messages, messages)
LAG_VALUE(lag_offset, offset)
LAG_VALUE(lag_age, age_s)
LAG_VALUE(lag_stalled, stalled_s)
LAG_VALUE(lag_empty, is_empty)

// TRANSACTIONS

static struct broker_txn_stats txn_stats_of(const struct admin_metric_subject *of) {
    struct broker_txn_stats stats;
    broker_txn_topic_stats(of->topic, &stats);
    return stats;
}

static struct broker_ack_stats txn_ack_stats_of(const struct admin_metric_subject *of) {
    struct broker_ack_stats stats;
    broker_txn_ack_stats(of->subscription, &stats);
    return stats;
}

#define TXN_VALUE(name, expression)                             \
    static double name(const struct admin_metric_subject *of) { \
        return (double)(expression);                            \
    }
TXN_VALUE(txns_open, txn_stats_of(of).open)
TXN_VALUE(txns_oldest_age, (double)txn_stats_of(of).oldest_ms / 1000)
TXN_VALUE(txns_committed, txn_stats_of(of).committed)
TXN_VALUE(txns_aborted, txn_stats_of(of).aborted)
TXN_VALUE(txn_acks_committed, txn_ack_stats_of(of).committed)
TXN_VALUE(txn_acks_aborted, txn_ack_stats_of(of).aborted)

static double txn_acks_latency(const struct admin_metric_subject *of) {
    const struct broker_ack_stats stats = txn_ack_stats_of(of);
    return stats.committed ? (double)stats.commit_ms / (double)stats.committed : 0;
}

// REPLICATION. `subscription` is the cursor of the replicator.

static const struct broker_traffic *inbound_replication_traffic(
    const struct admin_metric_subject *of) {
    const struct broker_producer *producer =
        replication_inbound(of->topic, broker_replication_cluster(of->subscription));
    return producer ? producer->in : NULL;
}

static struct broker_replication_view replication_view_of(const struct admin_metric_subject *of) {
    struct broker_replication_view view;
    (void)broker_replication_view(of->subscription, &view);  // it is that of a replicator
    return view;
}

#define REPLICATION_VALUE(name, expression)                     \
    static double name(const struct admin_metric_subject *of) { \
        return (double)(expression);                            \
    }
REPLICATION_VALUE(repl_rate_in, BROKER_RATE(inbound_replication_traffic(of), messages, of->now_ns))
REPLICATION_VALUE(repl_throughput_in,
                  BROKER_RATE(inbound_replication_traffic(of), bytes, of->now_ns))
REPLICATION_VALUE(repl_delay, replication_view_of(of).delay_s)
REPLICATION_VALUE(repl_connected, replication_view_of(of).is_connected)
REPLICATION_VALUE(repl_disconnected, !replication_view_of(of).is_connected)
REPLICATION_VALUE(repl_held_up, replication_view_of(of).trouble[0] != '\0')

// QUEUES

static double queue_stat(const struct admin_metric_subject *of) {
    return (double)of->stats->values[of->index];
}

// FAMILIES

#define QUEUE_STAT(name, owner, type, member, metric, text) \
    {metric,                                                \
     queue_stat,                                            \
     .help = (text),                                        \
     .of_subscriptions = BROKER_STAT_IS_##owner,            \
     .is_counter = BROKER_STAT_IS_##type,                   \
     .of_queues = true,                                     \
     .index = BROKER_STAT_##name},
#define COMPACTION(name, value, text) \
    { "pulsar_compaction_" name, value, .help = text, .of_compactions = true }
#define COMPACTION_LATENCY(limit, place)                                           \
    {                                                                              \
        "pulsar_compaction_latency_" limit, compact_latency,                       \
            .help = "Entries of compacted ledgers stored, by write latency in ms", \
            .of_compactions = true, .index = place                                 \
    }
const struct admin_metric_family admin_metric_families[] = {
    {"pulsar_subscriptions_count", topic_subscriptions, .help = "Subscriptions of a topic"},
    {"pulsar_producers_count", topic_producers, .help = "Producers of a topic"},
    {"pulsar_consumers_count", topic_consumers, .help = "Consumers of a topic"},
    {"pulsar_rate_in", topic_rate_in, .help = "Messages a second into a topic"},
    {"pulsar_rate_out", topic_rate_out, .help = "Messages a second out of a topic"},
    {"pulsar_throughput_in", topic_throughput_in, .help = "Bytes a second into a topic"},
    {"pulsar_throughput_out", topic_throughput_out, .help = "Bytes a second out of a topic"},
    {"pulsar_average_msg_size", topic_message_size, .help = "Average size of a message in bytes"},
    {"pulsar_in_bytes_total", topic_bytes_in, .help = "Bytes into a topic", .is_counter = true},
    {"pulsar_in_messages_total", topic_messages_in, .help = "Messages into a topic",
     .is_counter = true},
    {"pulsar_out_bytes_total", topic_bytes_out, .help = "Bytes out of a topic", .is_counter = true},
    {"pulsar_out_messages_total", topic_messages_out, .help = "Messages out of a topic",
     .is_counter = true},
    {"pulsar_consumer_msg_ack_rate", topic_ack_rate, .help = "Messages acknowledged a second"},
    {"pulsar_msg_backlog", topic_backlog, .help = "Entries in the backlogs of a topic"},
    {"pulsar_storage_size", topic_storage, .help = "Bytes stored"},
    {"pulsar_storage_logical_size", topic_storage, .help = "Bytes stored, without replicas"},
    {"pulsar_storage_backlog_size", topic_backlog_size, .help = "Bytes of the largest backlog"},
    {"pulsar_storage_backlog_quota_limit", topic_quota, .help = "Limit of a backlog in bytes"},
    {"pulsar_storage_backlog_quota_limit_time", topic_quota_time,
     .help = "Limit of a backlog in seconds"},
    {"pulsar_storage_offloaded_size", topic_offloaded, .help = "Bytes offloaded to other storage"},
    {"pulsar_publish_rate_limit_times", topic_throttled,
     .help = "Number of times that a publish rate limit made producers wait"},
    {"pulsar_storage_write_rate", topic_rate_in, .help = "Messages stored a second"},
    {"pulsar_storage_read_rate", topic_rate_out, .help = "Messages read a second"},
    {"pulsar_subscription_back_log", sub_backlog, .help = "Entries in a backlog",
     .of_subscriptions = true},
    {"pulsar_subscription_back_log_no_delayed", sub_due,
     .help = "Entries in a backlog without those whose delivery is delayed",
     .of_subscriptions = true},
    {"pulsar_subscription_delayed", sub_delayed,
     .help = "Entries in a backlog whose delivery is delayed", .of_subscriptions = true},
    {"pulsar_subscription_in_replay", sub_again, .help = "Entries to be delivered again",
     .of_subscriptions = true},
    {"pulsar_subscription_msg_rate_redeliver", sub_redelivered,
     .help = "Messages redelivered a second", .of_subscriptions = true},
    {"pulsar_subscription_unacked_messages", sub_unacked,
     .help = "Messages that were delivered and not acknowledged", .of_subscriptions = true},
    {"pulsar_subscription_blocked_on_unacked_messages", sub_blocked,
     .help = "1 if too many unacknowledged messages block the subscription",
     .of_subscriptions = true},
    {"pulsar_subscription_msg_rate_out", sub_rate, .help = "Messages a second",
     .of_subscriptions = true},
    {"pulsar_subscription_msg_throughput_out", sub_throughput, .help = "Bytes a second",
     .of_subscriptions = true},
    {"pulsar_subscription_msg_ack_rate", sub_ack_rate, .help = "Messages acknowledged a second",
     .of_subscriptions = true},
    {"pulsar_subscription_msg_rate_expired", sub_expired_rate, .help = "Entries expired a second",
     .of_subscriptions = true},
    {"pulsar_subscription_total_msg_expired", sub_expired, .help = "Entries expired",
     .of_subscriptions = true},
    {"pulsar_subscription_consumers_count", sub_consumers, .help = "Consumers",
     .of_subscriptions = true},
    {"pulsar_subscription_last_expire_timestamp", sub_last_expired,
     .help = "Last expiry of messages, in ms since 1970", .of_subscriptions = true},
    {"pulsar_subscription_last_acked_timestamp", sub_last_acked,
     .help = "Last acknowledgement, in ms since 1970", .of_subscriptions = true},
    {"pulsar_subscription_last_consumed_flow_timestamp", sub_last_flow,
     .help = "Last FLOW command, in ms since 1970", .of_subscriptions = true},
    {"pulsar_subscription_last_consumed_timestamp", sub_last_sent,
     .help = "Last delivery, in ms since 1970", .of_subscriptions = true},
    {"pulsar_subscription_last_mark_delete_advanced_timestamp", sub_last_marked,
     .help = "Last advance of the mark-delete position, in ms since 1970",
     .of_subscriptions = true},
    {"geminga_subscription_stalled_seconds", sub_stalled,
     .help = "Time for which Pulsar's consumers have had due messages and acknowledged none",
     .of_subscriptions = true, .of_applications = true},
    {"geminga_kafka_group_lag_records", lag_messages,
     .help = "Records of a partition that the group has not committed or acknowledged",
     .of_kafka_groups = true, .of_offsets = true},
    {"geminga_kafka_group_offset", lag_offset, .help = "The offset at which the group goes on",
     .of_kafka_groups = true, .of_offsets = true},
    {"geminga_kafka_group_lag_seconds", lag_age, .help = "Age of the oldest of these records",
     .of_kafka_groups = true, .of_ages = true},
    {"geminga_kafka_group_stalled_seconds", lag_stalled,
     .help = "Time for which records have waited and the group has not advanced",
     .of_kafka_groups = true},
    {"geminga_kafka_group_empty", lag_empty, .help = "1 if the members of the group have left",
     .of_kafka_groups = true},
    {"geminga_rocketmq_group_lag_messages", lag_messages,
     .help = "Messages of a queue behind the offset that the group has committed",
     .of_rocketmq_groups = true, .of_offsets = true},
    {"geminga_rocketmq_group_offset", lag_offset, .help = "The offset at which the group goes on",
     .of_rocketmq_groups = true, .of_offsets = true},
    {"geminga_rocketmq_group_lag_seconds", lag_age, .help = "Age of the oldest of these messages",
     .of_rocketmq_groups = true, .of_ages = true},
    {"geminga_rocketmq_group_stalled_seconds", lag_stalled,
     .help = "Time for which messages have waited and the group has not advanced",
     .of_rocketmq_groups = true},
    {"geminga_rocketmq_group_empty", lag_empty, .help = "1 if the group's consumers are silent",
     .of_rocketmq_groups = true},
    {"geminga_mqtt_shared_backlog_messages", lag_messages,
     .help = "Messages that wait for a shared subscription; estimated if they are in batches",
     .of_mqtt_groups = true},
    {"geminga_mqtt_shared_stalled_seconds", sub_stalled,
     .help = "Time for which messages have waited and no member has acknowledged one",
     .of_mqtt_groups = true},
    {"geminga_mqtt_shared_members", sub_consumers,
     .help = "Connected members of a shared subscription", .of_mqtt_groups = true},
    {"pulsar_txn_tb_active_total", txns_open, .help = "Open transactions of a topic",
     .of_transactions = true},
    {"geminga_txn_oldest_open_seconds", txns_oldest_age,
     .help = "How long the oldest open transaction has held back the messages of a topic",
     .of_transactions = true},
    {"pulsar_txn_tb_committed_total", txns_committed, .help = "Committed transactions of a topic",
     .of_transactions = true, .is_counter = true},
    {"pulsar_txn_tb_aborted_total", txns_aborted, .help = "Aborted transactions of a topic",
     .of_transactions = true, .is_counter = true},
    {"pulsar_txn_tp_committed_count", txn_acks_committed,
     .help = "Committed transactions with acknowledgements", .of_transactions = true,
     .of_subscriptions = true, .is_counter = true},
    {"pulsar_txn_tp_aborted_count", txn_acks_aborted,
     .help = "Aborted transactions with acknowledgements", .of_transactions = true,
     .of_subscriptions = true, .is_counter = true},
    {"pulsar_txn_tp_commit_latency", txn_acks_latency,
     .help = "Average time in ms until the commit of acknowledgements was stored",
     .of_transactions = true, .of_subscriptions = true},
    {"pulsar_replication_rate_in", repl_rate_in, .help = "Messages a second from another cluster",
     .of_replicators = true},
    {"pulsar_replication_rate_out", sub_rate, .help = "Messages a second to another cluster",
     .of_replicators = true},
    {"pulsar_replication_throughput_in", repl_throughput_in,
     .help = "Bytes a second from another cluster", .of_replicators = true},
    {"pulsar_replication_throughput_out", sub_throughput,
     .help = "Bytes a second to another cluster", .of_replicators = true},
    {"pulsar_replication_backlog", sub_backlog, .help = "Entries that another cluster lacks",
     .of_replicators = true},
    {"pulsar_replication_rate_expired", sub_expired_rate,
     .help = "Entries a second that expired before they were replicated", .of_replicators = true},
    {"pulsar_replication_connected_count", repl_connected,
     .help = "1 if the replicator is connected to the other cluster", .of_replicators = true},
    {"pulsar_replication_disconnected_count", repl_disconnected,
     .help = "1 if the replicator is not connected to the other cluster", .of_replicators = true},
    {"pulsar_replication_held_up_count", repl_held_up,
     .help = "1 if the replicator cannot send; heldUpBy in the statistics says why",
     .of_replicators = true},
    {"pulsar_replication_delay_in_seconds", repl_delay,
     .help = "Age of the oldest entry that is on its way to another cluster",
     .of_replicators = true},
    {"pulsar_storage_write_latency_le_0_5", write_latency,
     .help = "Entries stored, by write latency in ms", .of_writes = true, .index = 0},
    {"pulsar_storage_write_latency_le_1", write_latency,
     .help = "Entries stored, by write latency in ms", .of_writes = true, .index = 1},
    {"pulsar_storage_write_latency_le_5", write_latency,
     .help = "Entries stored, by write latency in ms", .of_writes = true, .index = 2},
    {"pulsar_storage_write_latency_le_10", write_latency,
     .help = "Entries stored, by write latency in ms", .of_writes = true, .index = 3},
    {"pulsar_storage_write_latency_le_20", write_latency,
     .help = "Entries stored, by write latency in ms", .of_writes = true, .index = 4},
    {"pulsar_storage_write_latency_le_50", write_latency,
     .help = "Entries stored, by write latency in ms", .of_writes = true, .index = 5},
    {"pulsar_storage_write_latency_le_100", write_latency,
     .help = "Entries stored, by write latency in ms", .of_writes = true, .index = 6},
    {"pulsar_storage_write_latency_le_200", write_latency,
     .help = "Entries stored, by write latency in ms", .of_writes = true, .index = 7},
    {"pulsar_storage_write_latency_le_1000", write_latency,
     .help = "Entries stored, by write latency in ms", .of_writes = true, .index = 8},
    {"pulsar_storage_write_latency_overflow", write_latency,
     .help = "Entries stored, by write latency in ms", .of_writes = true, .index = 9},
    {"pulsar_storage_write_latency_sum", write_latency_sum,
     .help = "Sum of all write latencies in microseconds", .of_writes = true},
    {"pulsar_storage_write_latency_count", write_count, .help = "Entries stored",
     .of_writes = true},
    COMPACTION("removed_event_count", compact_removed, "Messages removed by compactions"),
    COMPACTION("succeed_count", compact_successes, "Successful compactions"),
    COMPACTION("failed_count", compact_failures, "Failed compactions"),
    COMPACTION("duration_time_in_mills", compact_duration, "Duration of the last compaction in ms"),
    COMPACTION("read_throughput", compact_read_rate, "Bytes a second read by the last compaction"),
    COMPACTION("write_throughput", compact_write_rate,
               "Bytes a second written by the last compaction"),
    COMPACTION("compacted_entries_count", compact_entries, "Entries of the compacted ledger"),
    COMPACTION("compacted_entries_size", compact_size, "Bytes of the compacted ledger"),
    COMPACTION_LATENCY("le_0_5", 0),
    COMPACTION_LATENCY("le_1", 1),
    COMPACTION_LATENCY("le_5", 2),
    COMPACTION_LATENCY("le_10", 3),
    COMPACTION_LATENCY("le_20", 4),
    COMPACTION_LATENCY("le_50", 5),
    COMPACTION_LATENCY("le_100", 6),
    COMPACTION_LATENCY("le_200", 7),
    COMPACTION_LATENCY("le_1000", 8),
    COMPACTION_LATENCY("overflow", 9),
    COMPACTION("latency_sum", compact_latency_sum, "Sum of these write latencies in microseconds"),
    COMPACTION("latency_count", compact_latency_count, "Entries of compacted ledgers stored"),
    {"pulsar_entry_size_le_128", entry_size, .help = "Entries stored, by size in bytes",
     .of_writes = true, .index = 0},
    {"pulsar_entry_size_le_512", entry_size, .help = "Entries stored, by size in bytes",
     .of_writes = true, .index = 1},
    {"pulsar_entry_size_le_1_kb", entry_size, .help = "Entries stored, by size in bytes",
     .of_writes = true, .index = 2},
    {"pulsar_entry_size_le_2_kb", entry_size, .help = "Entries stored, by size in bytes",
     .of_writes = true, .index = 3},
    {"pulsar_entry_size_le_4_kb", entry_size, .help = "Entries stored, by size in bytes",
     .of_writes = true, .index = 4},
    {"pulsar_entry_size_le_16_kb", entry_size, .help = "Entries stored, by size in bytes",
     .of_writes = true, .index = 5},
    {"pulsar_entry_size_le_100_kb", entry_size, .help = "Entries stored, by size in bytes",
     .of_writes = true, .index = 6},
    {"pulsar_entry_size_le_1_mb", entry_size, .help = "Entries stored, by size in bytes",
     .of_writes = true, .index = 7},
    {"pulsar_entry_size_le_overflow", entry_size, .help = "Entries stored, by size in bytes",
     .of_writes = true, .index = 8},
    // The same metric, under the name that Pulsar's dashboards use.
    {"pulsar_entry_size_overflow", entry_size, .help = "Entries stored, by size in bytes",
     .of_writes = true, .index = 8},
    {"pulsar_entry_size_sum", entry_size_sum,
     .help = "Sum of the sizes of all stored entries in bytes", .of_writes = true},
    {"pulsar_entry_size_count", write_count, .help = "Entries stored", .of_writes = true},
    BROKER_STATS(QUEUE_STAT)};
const size_t admin_metric_family_count =
    sizeof(admin_metric_families) / sizeof(admin_metric_families[0]);

// SUMS

void admin_metric_sums_add(struct admin_metric_sums *sums, const struct broker_topic *topic) {
    const struct admin_metric_subject of = {.topic = topic, .now_ns = rt_loop_now(topic->loop)};
    sums->topics++;
    sums->subscriptions += HASH_COUNT(topic->subscriptions);
    sums->producers += producer_count_of(topic);
    sums->consumers += consumer_count_of(topic);
    sums->backlog += total_backlog_of(topic);
    sums->bytes += managed_ledger_bytes_behind(topic->log, 0);
    sums->messages_in += topic_rate_in(&of);
    sums->bytes_in += topic_throughput_in(&of);
    sums->messages_out += topic_rate_out(&of);
    sums->bytes_out += topic_throughput_out(&of);
}
