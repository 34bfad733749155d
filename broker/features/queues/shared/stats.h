// The statistics of queues. A feature adds its own in the hook `add_stats`. A topic's stats show
// only the added values. The metrics show all values for a topic that has any such feature.
//
// Counters begin at 0 when the topic is loaded. Statistics of a partitioned topic are sums, except
// those whose name begins with `earliest`.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_STATS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_STATS_H

#include <stdbool.h>
#include <stdint.h>

struct broker_subscription;
struct broker_topic;

// X(name in C, TOPIC or SUBSCRIPTION, COUNTER or GAUGE, name in statistics, metric, help)
// clang-format off
#define BROKER_STATS_OF_SPLIT(X) \
    X(OPAQUE, TOPIC, COUNTER, "opaqueEntries", "geminga_queue_opaque_entries_total", \
      "Batches that could not be opened, such as encrypted ones")

#define BROKER_STATS_OF_FILTERS(X) \
    X(FILTER_PROCESSED, SUBSCRIPTION, COUNTER, "filterProcessedMsgCount", \
      "pulsar_subscription_filter_processed_msg_count", \
      "Messages that filters have accepted, rejected or kept") \
    X(FILTER_ACCEPTED, SUBSCRIPTION, COUNTER, "filterAcceptedMsgCount", \
      "pulsar_subscription_filter_accepted_msg_count", \
      "Messages that were sent through a filter") \
    X(FILTER_REJECTED, SUBSCRIPTION, COUNTER, "filterRejectedMsgCount", \
      "pulsar_subscription_filter_rejected_msg_count", \
      "Messages that a filter has dropped") \
    X(FILTER_RESCHEDULED, SUBSCRIPTION, COUNTER, "filterRescheduledMsgCount", \
      "pulsar_subscription_filter_rescheduled_msg_count", \
      "Messages that were kept because no consumer with permits accepted them") \
    X(FILTER_UNEXAMINED, SUBSCRIPTION, GAUGE, "filterUnexaminedEntries", \
      "geminga_queue_filter_unexamined_entries", \
      "Entries of the backlog that the subscription's filter may still drop") \
    X(FILTER_UNMATCHED, SUBSCRIPTION, GAUGE, "filterUnmatchedEntries", \
      "geminga_queue_filter_unmatched_entries", \
      "Entries that are kept because no connected consumer accepts them")

#define BROKER_STATS_OF_EXPIRY(X) \
    X(WRONG_TTL, TOPIC, COUNTER, "wrongTtlMessages", "geminga_queue_wrong_ttl_total", \
      "Messages with a wrong time to live, which was ignored") \
    X(EXPIRED, SUBSCRIPTION, COUNTER, "msgTtlExpired", "geminga_queue_expired_total", \
      "Entries that had reached their own time to live") \
    X(DEAD_LETTERED, SUBSCRIPTION, COUNTER, "msgDeadLettered", \
      "geminga_queue_dead_lettered_total", "Entries that were stored in the dead-letter topic") \
    X(DEAD_LETTERS_WAITING, SUBSCRIPTION, GAUGE, "deadLettersWaiting", \
      "geminga_queue_dead_letters_waiting", "Entries on their way to the dead-letter topic") \
    X(DEAD_LETTER_FAILURES, SUBSCRIPTION, COUNTER, "deadLetterFailures", \
      "geminga_queue_dead_letter_failures_total", \
      "Failed attempts to write dead letters, and dead-letter topics that were not permitted")

#define BROKER_STATS_OF_RETRIES(X) \
    X(RETRY_WAITING, SUBSCRIPTION, GAUGE, "msgRetryWaiting", "geminga_queue_retries_waiting", \
      "Entries that wait for their next retry") \
    X(RETRY_DUE, SUBSCRIPTION, GAUGE, "earliestRetryTime", "geminga_queue_next_retry_time_ms", \
      "When the next retry is due, in milliseconds since 1970") \
    X(RETRY_FAILURES, SUBSCRIPTION, COUNTER, "msgFailed", "geminga_queue_failures_total", \
      "Deliveries that have failed for any reason") \
    X(RETRY_TIMEOUTS, SUBSCRIPTION, COUNTER, "msgAckTimedOut", "geminga_queue_ack_timeouts_total", \
      "Deliveries that were not acknowledged within queue.ackTimeout") \
    X(RETRY_CRASHES, SUBSCRIPTION, COUNTER, "msgCrashedConsumer", \
      "geminga_queue_consumer_crashes_total", \
      "Connections that were lost while their consumer had only a suspect") \
    X(RETRY_SUSPECTS, SUBSCRIPTION, GAUGE, "msgSuspected", "geminga_queue_suspects", \
      "Entries that are to be sent alone, because a connection was lost") \
    X(RETRY_BYTES, SUBSCRIPTION, GAUGE, "retryMemoryBytes", "geminga_queue_retry_memory_bytes", \
      "Memory for the counts and times of retries")

#define BROKER_STATS_OF_PRIORITIES(X) \
    X(WRONG_PRIORITIES, TOPIC, COUNTER, "msgWrongPriority", \
      "geminga_queue_wrong_priorities_total", \
      "Messages that got the default priority because theirs was no number") \
    X(PRIORITY_READS, TOPIC, COUNTER, "priorityReadEntries", "geminga_queue_priority_reads_total", \
      "Stored entries that had to be read for their priority")

#define BROKER_STATS_OF_HALVES(X) \
    X(HALF_OPEN, TOPIC, GAUGE, "halfOpen", "geminga_half_open", \
      "Half messages without a verdict that are still checked") \
    X(HALF_PARKED, TOPIC, GAUGE, "halfParked", "geminga_half_parked", \
      "Half messages without a verdict that are not checked any more") \
    X(HALF_MOVING, TOPIC, GAUGE, "halfCommittedWaiting", "geminga_half_committed_waiting", \
      "Committed half messages that their topic has not stored yet") \
    X(HALF_STUCK, TOPIC, GAUGE, "halfTargetUnavailable", "geminga_half_target_unavailable", \
      "1 while the topic of committed messages or of dead letters refuses them") \
    X(HALF_MEMORY, TOPIC, GAUGE, "halfMemoryBytes", "geminga_half_memory_bytes", \
      "Memory of the table of half messages and remembered outcomes") \
    X(HALF_PREPARED, TOPIC, COUNTER, "halfPrepared", "geminga_half_prepared_total", \
      "Half messages that were stored") \
    X(HALF_DELIVERED, TOPIC, COUNTER, "halfDelivered", "geminga_half_delivered_total", \
      "Committed half messages that their topic has stored") \
    X(HALF_ROLLED_BACK, TOPIC, COUNTER, "halfRolledBack", "geminga_half_rolled_back_total", \
      "Half messages that were rolled back") \
    X(HALF_CHECKS, TOPIC, COUNTER, "halfChecks", "geminga_half_checks_total", \
      "Checks that asked for a verdict") \
    X(HALF_LETTERS, TOPIC, COUNTER, "halfDeadLettered", "geminga_half_dead_letters_total", \
      "Undecided half messages and wrong messages that became dead letters") \
    X(HALF_DUPLICATES, TOPIC, COUNTER, "halfDuplicates", "geminga_half_duplicates_total", \
      "Half messages that were dropped, since their id was known") \
    X(HALF_CONFLICTS, TOPIC, COUNTER, "halfConflicts", "geminga_half_conflicts_total", \
      "Verdicts that were dropped, since they contradicted the first one") \
    X(HALF_UNMATCHED, TOPIC, COUNTER, "halfUnmatchedVerdicts", "geminga_half_unmatched_total", \
      "Verdicts for an id that had no half message") \
    X(HALF_WRONG_VALUES, TOPIC, COUNTER, "halfWrongValues", "geminga_half_wrong_values_total", \
      "Half messages whose half.checkAfter was ignored")

#define BROKER_STATS_OF_SCHEDULED(X) \
    X(SCHEDULED_WAITING, TOPIC, GAUGE, "scheduledWaiting", "geminga_scheduled_waiting", \
      "Delayed messages that wait on this companion") \
    X(SCHEDULED_STUCK, TOPIC, GAUGE, "scheduledStuck", "geminga_scheduled_stuck", \
      "The same while due messages cannot be stored in their topic, and otherwise 0") \
    X(SCHEDULED_DELIVERED, TOPIC, COUNTER, "scheduledDelivered", \
      "geminga_scheduled_delivered_total", "Delayed messages that their topic has stored")

#define BROKER_STATS_OF_TRACE(X) \
    X(INDEX_BACKLOG, TOPIC, GAUGE, "keyIndexBacklog", "geminga_queue_index_backlog_entries", \
      "Entries that the key index has not read yet") \
    X(INDEX_RUNS, TOPIC, GAUGE, "keyIndexRuns", "geminga_queue_index_runs", \
      "Stored runs of the key index; a search reads one record of each") \
    X(TRACE_DROPPED, TOPIC, COUNTER, "traceDroppedEvents", \
      "geminga_queue_trace_dropped_events_total", \
      "Events that came faster than the history could store them")

#define BROKER_STATS(X) \
    BROKER_STATS_OF_SPLIT(X) \
    BROKER_STATS_OF_FILTERS(X) \
    BROKER_STATS_OF_EXPIRY(X) \
    BROKER_STATS_OF_RETRIES(X) \
    BROKER_STATS_OF_PRIORITIES(X) \
    BROKER_STATS_OF_HALVES(X) \
    BROKER_STATS_OF_SCHEDULED(X) \
    BROKER_STATS_OF_TRACE(X)
// clang-format on

enum broker_stat {
#define BROKER_STAT_NAME(name, ...) BROKER_STAT_##name,
    BROKER_STATS(BROKER_STAT_NAME)
#undef BROKER_STAT_NAME
        BROKER_STAT_COUNT
};
enum { BROKER_STAT_IS_TOPIC, BROKER_STAT_IS_SUBSCRIPTION };
enum { BROKER_STAT_IS_GAUGE, BROKER_STAT_IS_COUNTER };

struct broker_feature_stats {
    uint64_t values[BROKER_STAT_COUNT];
    bool is_added[BROKER_STAT_COUNT];
};

static inline void broker_stat_add(struct broker_feature_stats *stats, enum broker_stat statistic,
                                   uint64_t value) {
    stats->values[statistic] += value;
    stats->is_added[statistic] = true;
}

// Collects the statistics of a subscription from all features, or those of the topic if it is NULL.
// Returns false if the topic has no feature with statistics; then `stats` is not written.
bool broker_feature_stats_collect(const struct broker_topic *topic,
                                  const struct broker_subscription *subscription,
                                  struct broker_feature_stats *stats);

#endif
