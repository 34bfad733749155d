#include "broker/listeners/kafka/produce/outcomes.h"

#define OUTCOME(error, message) ((struct kafka_outcome){PROTO_KAFKA_##error, message})

// Clients send a batch again after NOT_ENOUGH_REPLICAS, and give it up after POLICY_VIOLATION.
// clang-format off
static const struct kafka_outcome by_reason[BROKER_REASONS] = {
    [BROKER_REASON_NO_METADATA] =
        {PROTO_KAFKA_NOT_ENOUGH_REPLICAS, "The metadata service does not answer"},
    [BROKER_REASON_STORAGE] =
        {PROTO_KAFKA_NOT_ENOUGH_REPLICAS, "The storage of the partition cannot be reached"},
    [BROKER_REASON_TOO_MANY_REQUESTS] =
        {PROTO_KAFKA_NOT_ENOUGH_REPLICAS, "Too much is waiting to be stored"},
    [BROKER_REASON_BACKLOG_HOLD] =
        {PROTO_KAFKA_NOT_ENOUGH_REPLICAS, "The backlog quota is exceeded"},
    [BROKER_REASON_BACKLOG_FULL] =
        {PROTO_KAFKA_POLICY_VIOLATION,
         "The backlog quota, or the tenant's limit of stored bytes, is exceeded"},
    [BROKER_REASON_NOT_AUTHORIZED] =
        {PROTO_KAFKA_TOPIC_AUTHORIZATION_FAILED, NULL},
    [BROKER_REASON_NOT_ALLOWED] =
        {PROTO_KAFKA_POLICY_VIOLATION,
         "The topic takes no such batch: it is a shadow topic, or a policy forbids it"},
    [BROKER_REASON_TOPIC_NAME] =
        {PROTO_KAFKA_INVALID_TOPIC_EXCEPTION, NULL},
    [BROKER_REASON_SCHEMA] =
        {PROTO_KAFKA_POLICY_VIOLATION, "The topic takes only producers with a schema"},
    [BROKER_REASON_TERMINATED] =
        {PROTO_KAFKA_POLICY_VIOLATION, "The topic is terminated, or has moved to another cluster"},
    [BROKER_REASON_PRODUCER_BUSY] =
        {PROTO_KAFKA_POLICY_VIOLATION,
         "The topic has an exclusive producer, or the topic or role has too many producers"},
    [BROKER_REASON_PRODUCER_FENCED] =
        {PROTO_KAFKA_POLICY_VIOLATION, "The topic has an exclusive producer"},
    [BROKER_REASON_NOT_ENCRYPTED] =
        {PROTO_KAFKA_POLICY_VIOLATION, "The topic takes only messages with Pulsar's encryption"},
    [BROKER_REASON_TOO_LARGE] =
        {PROTO_KAFKA_MESSAGE_TOO_LARGE, "The batch is larger than the topic allows"},
};
// clang-format on

// Any other reason, even a missing topic, gives NOT_LEADER_OR_FOLLOWER: the client then fetches
// metadata and learns the real cause.
struct kafka_outcome kafka_outcome_of_reason(enum broker_reason reason) {
    return by_reason[reason].error ? by_reason[reason] : OUTCOME(NOT_LEADER_OR_FOLLOWER, NULL);
}

struct kafka_outcome kafka_outcome_of_txn(enum kafka_txn_verdict verdict) {
    switch (verdict) {
    case KAFKA_TXN_OPEN: return OUTCOME(NONE, NULL);
    case KAFKA_TXN_NOT_ADDED:
        return OUTCOME(INVALID_TXN_STATE, "The partition is not part of an open transaction");
    case KAFKA_TXN_FENCED: return OUTCOME(INVALID_PRODUCER_EPOCH, NULL);
    case KAFKA_TXN_UNKNOWN_PRODUCER: return OUTCOME(INVALID_PRODUCER_ID_MAPPING, NULL);
    case KAFKA_TXN_OVER_LIMIT:
        return OUTCOME(POLICY_VIOLATION, "A limit on transactions or their partitions is exceeded");
    case KAFKA_TXN_UNDECIDED: break;
    }
    return OUTCOME(NOT_ENOUGH_REPLICAS, "The transaction cannot be verified now");
}

static struct kafka_outcome outcome_of_refusal(enum broker_reason reason,
                                               const struct broker_sequenced *batch) {
    if (batch->verdict == BROKER_SEQUENCE_TOO_EARLY)
        return OUTCOME(NOT_ENOUGH_REPLICAS, "The batch before this one was not stored");
    if (batch->verdict == BROKER_SEQUENCE_OUT_OF_ORDER)
        return OUTCOME(OUT_OF_ORDER_SEQUENCE_NUMBER, NULL);
    if (batch->verdict == BROKER_SEQUENCE_OLD_EPOCH) return OUTCOME(INVALID_PRODUCER_EPOCH, NULL);
    // The transaction has ended since its check. The next check finds out how.
    if (batch->has_txn && reason == BROKER_REASON_NOT_ALLOWED)
        return kafka_outcome_of_txn(KAFKA_TXN_UNDECIDED);
    return kafka_outcome_of_reason(reason);
}

struct kafka_outcome kafka_outcome_of_receipt(const struct service_receipt *receipt,
                                              const struct broker_sequenced *batch) {
    switch ((int)receipt->err) {
    case RT_OK: return OUTCOME(NONE, NULL);
    case RT_EREFUSED: return outcome_of_refusal(receipt->refusal.reason, batch);
    case RT_EBUSY: return kafka_outcome_of_reason(BROKER_REASON_TOO_MANY_REQUESTS);
    case RT_ETOOBIG: return kafka_outcome_of_reason(BROKER_REASON_TOO_LARGE);
    case RT_EAGAIN:
    case RT_ECLOSED:
    case RT_ELOCKED: return kafka_outcome_of_reason(BROKER_REASON_NOT_READY);
    default: return OUTCOME(REQUEST_TIMED_OUT, "Too few bookies have confirmed the batch");
    }
}

void kafka_outcome_answer(struct kafka_outcome outcome,
                          struct proto_kafka_produce_response_partition *answer) {
    answer->error_code = (int16_t)outcome.error;
    if (outcome.message) answer->error_message = rt_bytes_of(outcome.message);
}
