// Producer ids and transactions. AddPartitionsToTxn from version 4 on is only for brokers.
#ifndef GEMINGA_PROTO_KAFKA_TRANSACTIONS_H
#define GEMINGA_PROTO_KAFKA_TRANSACTIONS_H

#include "proto/kafka/common.h"

// clang-format off

// INIT PRODUCER ID

PROTO_KAFKA_STRUCT(init_producer_id_request,
    (string, transactional_id, .nullable = true),
    (int32, transaction_timeout_ms),
    (int64, producer_id, .since = 3, .initial = -1),
    (int16, producer_epoch, .since = 3, .initial = -1));
PROTO_KAFKA_STRUCT(init_producer_id_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (int64, producer_id, .initial = -1),
    (int16, producer_epoch));
PROTO_KAFKA_API(init_producer_id, "InitProducerId", 22, 0, 5, 2);

// ADD PARTITIONS TO TXN

PROTO_KAFKA_STRUCT(add_partitions_to_txn_request_topic,
    (string, name),
    (int32s, partitions));
PROTO_KAFKA_STRUCT(add_partitions_to_txn_request,
    (string, transactional_id),
    (int64, producer_id),
    (int16, producer_epoch),
    (array(add_partitions_to_txn_request_topic), topics));
PROTO_KAFKA_STRUCT(add_partitions_to_txn_response_partition,
    (int32, partition_index),
    (int16, partition_error_code));
PROTO_KAFKA_STRUCT(add_partitions_to_txn_response_topic,
    (string, name),
    (array(add_partitions_to_txn_response_partition), results_by_partition));
PROTO_KAFKA_STRUCT(add_partitions_to_txn_response,
    (int32, throttle_time_ms),
    (array(add_partitions_to_txn_response_topic), results_by_topic));
PROTO_KAFKA_API(add_partitions_to_txn, "AddPartitionsToTxn", 24, 0, 3, 3);

// ADD OFFSETS TO TXN

PROTO_KAFKA_STRUCT(add_offsets_to_txn_request,
    (string, transactional_id),
    (int64, producer_id),
    (int16, producer_epoch),
    (string, group_id));
PROTO_KAFKA_STRUCT(add_offsets_to_txn_response,
    (int32, throttle_time_ms),
    (int16, error_code));
PROTO_KAFKA_API(add_offsets_to_txn, "AddOffsetsToTxn", 25, 0, 4, 3);

// END TXN

PROTO_KAFKA_STRUCT(end_txn_request,
    (string, transactional_id),
    (int64, producer_id),
    (int16, producer_epoch),
    (boolean, committed));
PROTO_KAFKA_STRUCT(end_txn_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (int64, producer_id, .since = 5, .initial = -1),
    (int16, producer_epoch, .since = 5, .initial = -1));
PROTO_KAFKA_API(end_txn, "EndTxn", 26, 0, 5, 3);

// DESCRIBE TRANSACTIONS

PROTO_KAFKA_STRUCT(describe_transactions_request,
    (strings, transactional_ids));
PROTO_KAFKA_STRUCT(describe_transactions_response_state,
    (int16, error_code),
    (string, transactional_id),
    (string, transaction_state),
    (int32, transaction_timeout_ms),
    (int64, transaction_start_time_ms),
    (int64, producer_id),
    (int16, producer_epoch),
    (array(topic_partitions), topics));
PROTO_KAFKA_STRUCT(describe_transactions_response,
    (int32, throttle_time_ms),
    (array(describe_transactions_response_state), transaction_states));
PROTO_KAFKA_API(describe_transactions, "DescribeTransactions", 65, 0, 0, 0);

// LIST TRANSACTIONS

PROTO_KAFKA_STRUCT(list_transactions_request,
    (strings, state_filters),
    (int64s, producer_id_filters),
    (int64, duration_filter, .since = 1, .initial = -1),
    (string, transactional_id_pattern, .since = 2, .nullable = true));
PROTO_KAFKA_STRUCT(list_transactions_response_state,
    (string, transactional_id),
    (int64, producer_id),
    (string, transaction_state));
PROTO_KAFKA_STRUCT(list_transactions_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (strings, unknown_state_filters),
    (array(list_transactions_response_state), transaction_states));
PROTO_KAFKA_API(list_transactions, "ListTransactions", 66, 0, 2, 0);
// clang-format on

#endif
