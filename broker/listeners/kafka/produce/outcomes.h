// What Kafka's producers are told when a batch is not stored. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_OUTCOMES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_PRODUCE_OUTCOMES_H

#include "broker/listeners/kafka/core/txn_check.h"
#include "broker/service/attach/producer.h"
#include "proto/kafka/errors.h"
#include "proto/kafka/produce.h"

struct kafka_outcome {
    enum proto_kafka_error error;
    const char *message;  // static; NULL: none
};

// The text of the refusal is not used: it may be gone when the response is encoded.
struct kafka_outcome kafka_outcome_of_reason(enum broker_reason reason);
struct kafka_outcome kafka_outcome_of_txn(enum kafka_txn_verdict verdict);
// `batch` is zeroed if it has no producer id.
struct kafka_outcome kafka_outcome_of_receipt(const struct service_receipt *receipt,
                                              const struct broker_sequenced *batch);
void kafka_outcome_answer(struct kafka_outcome outcome,
                          struct proto_kafka_produce_response_partition *answer);

#endif
