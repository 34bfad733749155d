// The committed offsets of groups.
#ifndef GEMINGA_PROTO_KAFKA_OFFSETS_H
#define GEMINGA_PROTO_KAFKA_OFFSETS_H

#include "proto/kafka/common.h"

// clang-format off

// OFFSET COMMIT

PROTO_KAFKA_STRUCT(offset_commit_request_partition,
    (int32, partition_index),
    (int64, committed_offset),
    (int32, committed_leader_epoch, .since = 6, .initial = -1),
    (string, committed_metadata, .nullable = true));
PROTO_KAFKA_STRUCT(offset_commit_request_topic,
    (string, name, .before = 10),
    (uuid, topic_id, .since = 10),
    (array(offset_commit_request_partition), partitions));
PROTO_KAFKA_STRUCT(offset_commit_request,
    (string, group_id),
    (int32, generation_id_or_member_epoch, .initial = -1),
    (string, member_id),
    (string, group_instance_id, .since = 7, .nullable = true),
    (int64, retention_time_ms, .before = 5, .initial = -1),
    (array(offset_commit_request_topic), topics));
PROTO_KAFKA_STRUCT(offset_commit_response_partition,
    (int32, partition_index),
    (int16, error_code));
PROTO_KAFKA_STRUCT(offset_commit_response_topic,
    (string, name, .before = 10),
    (uuid, topic_id, .since = 10),
    (array(offset_commit_response_partition), partitions));
PROTO_KAFKA_STRUCT(offset_commit_response,
    (int32, throttle_time_ms, .since = 3),
    (array(offset_commit_response_topic), topics));
PROTO_KAFKA_API(offset_commit, "OffsetCommit", 8, 2, 10, 8);

// OFFSET FETCH

PROTO_KAFKA_STRUCT(offset_fetch_request_topic,
    (string, name, .before = 10),
    (uuid, topic_id, .since = 10),
    (int32s, partition_indexes));
PROTO_KAFKA_STRUCT(offset_fetch_request_group,
    (string, group_id),
    (string, member_id, .since = 9, .nullable = true),
    (int32, member_epoch, .since = 9, .initial = -1),
    (array(offset_fetch_request_topic), topics, .nullable = true));
PROTO_KAFKA_STRUCT(offset_fetch_request,
    (string, group_id, .before = 8),
    (array(offset_fetch_request_topic), topics, .before = 8, .nullable_since = 2),
    (array(offset_fetch_request_group), groups, .since = 8),
    (boolean, require_stable, .since = 7));
PROTO_KAFKA_STRUCT(offset_fetch_response_partition,
    (int32, partition_index),
    (int64, committed_offset),
    (int32, committed_leader_epoch, .since = 5, .initial = -1),
    (string, metadata, .nullable = true),
    (int16, error_code));
PROTO_KAFKA_STRUCT(offset_fetch_response_topic,
    (string, name, .before = 10),
    (uuid, topic_id, .since = 10),
    (array(offset_fetch_response_partition), partitions));
PROTO_KAFKA_STRUCT(offset_fetch_response_group,
    (string, group_id),
    (array(offset_fetch_response_topic), topics),
    (int16, error_code));
PROTO_KAFKA_STRUCT(offset_fetch_response,
    (int32, throttle_time_ms, .since = 3),
    (array(offset_fetch_response_topic), topics, .before = 8),
    (int16, error_code, .since = 2, .before = 8),
    (array(offset_fetch_response_group), groups, .since = 8));
PROTO_KAFKA_API(offset_fetch, "OffsetFetch", 9, 1, 10, 6);

// OFFSET DELETE

PROTO_KAFKA_STRUCT(offset_delete_request_partition,
    (int32, partition_index));
PROTO_KAFKA_STRUCT(offset_delete_request_topic,
    (string, name),
    (array(offset_delete_request_partition), partitions));
PROTO_KAFKA_STRUCT(offset_delete_request,
    (string, group_id),
    (array(offset_delete_request_topic), topics));
PROTO_KAFKA_STRUCT(offset_delete_response_partition,
    (int32, partition_index),
    (int16, error_code));
PROTO_KAFKA_STRUCT(offset_delete_response_topic,
    (string, name),
    (array(offset_delete_response_partition), partitions));
PROTO_KAFKA_STRUCT(offset_delete_response,
    (int16, error_code),
    (int32, throttle_time_ms),
    (array(offset_delete_response_topic), topics));
PROTO_KAFKA_API(offset_delete, "OffsetDelete", 47, 0, 0, INT16_MAX);

// TXN OFFSET COMMIT

PROTO_KAFKA_STRUCT(txn_offset_commit_request_partition,
    (int32, partition_index),
    (int64, committed_offset),
    (int32, committed_leader_epoch, .since = 2, .initial = -1),
    (string, committed_metadata, .nullable = true));
PROTO_KAFKA_STRUCT(txn_offset_commit_request_topic,
    (string, name, .before = 6),
    (uuid, topic_id, .since = 6),
    (array(txn_offset_commit_request_partition), partitions));
PROTO_KAFKA_STRUCT(txn_offset_commit_request,
    (string, transactional_id),
    (string, group_id),
    (int64, producer_id),
    (int16, producer_epoch),
    (int32, generation_id_or_member_epoch, .since = 3, .initial = -1),
    (string, member_id, .since = 3),
    (string, group_instance_id, .since = 3, .nullable = true),
    (array(txn_offset_commit_request_topic), topics));
PROTO_KAFKA_STRUCT(txn_offset_commit_response_partition,
    (int32, partition_index),
    (int16, error_code));
PROTO_KAFKA_STRUCT(txn_offset_commit_response_topic,
    (string, name, .before = 6),
    (uuid, topic_id, .since = 6),
    (array(txn_offset_commit_response_partition), partitions));
PROTO_KAFKA_STRUCT(txn_offset_commit_response,
    (int32, throttle_time_ms),
    (array(txn_offset_commit_response_topic), topics));
PROTO_KAFKA_API(txn_offset_commit, "TxnOffsetCommit", 28, 0, 6, 3);
// clang-format on

#endif
