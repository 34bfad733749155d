// The members of groups whose partitions the broker assigns: KIP-848, and share groups.
#ifndef GEMINGA_PROTO_KAFKA_ASSIGNED_H
#define GEMINGA_PROTO_KAFKA_ASSIGNED_H

#include "proto/kafka/common.h"

// clang-format off
PROTO_KAFKA_STRUCT(assignment,
    (array(topic_id_partitions), topic_partitions));
PROTO_KAFKA_STRUCT(described_topic,
    (uuid, topic_id),
    (string, topic_name),
    (int32s, partitions));
PROTO_KAFKA_STRUCT(described_assignment,
    (array(described_topic), topic_partitions));

// CONSUMER GROUP HEARTBEAT

PROTO_KAFKA_STRUCT(consumer_group_heartbeat_request,
    (string, group_id),
    (string, member_id),
    (int32, member_epoch),
    (string, instance_id, .nullable = true),
    (string, rack_id, .nullable = true),
    (int32, rebalance_timeout_ms, .initial = -1),
    (strings, subscribed_topic_names, .nullable = true),
    (string, subscribed_topic_regex, .since = 1, .nullable = true),
    (string, server_assignor, .nullable = true),
    (array(topic_id_partitions), topic_partitions, .nullable = true));
PROTO_KAFKA_STRUCT(consumer_group_heartbeat_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (string, member_id, .nullable = true),
    (int32, member_epoch),
    (int32, heartbeat_interval_ms),
    (optional(assignment), assignment));
PROTO_KAFKA_API(consumer_group_heartbeat, "ConsumerGroupHeartbeat", 68, 0, 1, 0);

// CONSUMER GROUP DESCRIBE

PROTO_KAFKA_STRUCT(consumer_group_describe_request,
    (strings, group_ids),
    (boolean, include_authorized_operations));
PROTO_KAFKA_STRUCT(consumer_group_describe_response_member,
    (string, member_id),
    (string, instance_id, .nullable = true),
    (string, rack_id, .nullable = true),
    (int32, member_epoch),
    (string, client_id),
    (string, client_host),
    (strings, subscribed_topic_names),
    (string, subscribed_topic_regex, .nullable = true),
    (one(described_assignment), assignment),
    (one(described_assignment), target_assignment),
    (int8, member_type, .since = 1, .initial = -1));
PROTO_KAFKA_STRUCT(consumer_group_describe_response_group,
    (int16, error_code),
    (string, error_message, .nullable = true),
    (string, group_id),
    (string, group_state),
    (int32, group_epoch),
    (int32, assignment_epoch),
    (string, assignor_name),
    (array(consumer_group_describe_response_member), members),
    (int32, authorized_operations, .initial = INT32_MIN));
PROTO_KAFKA_STRUCT(consumer_group_describe_response,
    (int32, throttle_time_ms),
    (array(consumer_group_describe_response_group), groups));
PROTO_KAFKA_API(consumer_group_describe, "ConsumerGroupDescribe", 69, 0, 1, 0);

// SHARE GROUP HEARTBEAT

PROTO_KAFKA_STRUCT(share_group_heartbeat_request,
    (string, group_id),
    (string, member_id),
    (int32, member_epoch),
    (string, rack_id, .nullable = true),
    (strings, subscribed_topic_names, .nullable = true));
PROTO_KAFKA_STRUCT(share_group_heartbeat_response,
    (int32, throttle_time_ms),
    (int16, error_code),
    (string, error_message, .nullable = true),
    (string, member_id, .nullable = true),
    (int32, member_epoch),
    (int32, heartbeat_interval_ms),
    (optional(assignment), assignment));
PROTO_KAFKA_API(share_group_heartbeat, "ShareGroupHeartbeat", 76, 1, 1, 0);

// SHARE GROUP DESCRIBE

PROTO_KAFKA_STRUCT(share_group_describe_request,
    (strings, group_ids),
    (boolean, include_authorized_operations));
PROTO_KAFKA_STRUCT(share_group_describe_response_member,
    (string, member_id),
    (string, rack_id, .nullable = true),
    (int32, member_epoch),
    (string, client_id),
    (string, client_host),
    (strings, subscribed_topic_names),
    (one(described_assignment), assignment));
PROTO_KAFKA_STRUCT(share_group_describe_response_group,
    (int16, error_code),
    (string, error_message, .nullable = true),
    (string, group_id),
    (string, group_state),
    (int32, group_epoch),
    (int32, assignment_epoch),
    (string, assignor_name),
    (array(share_group_describe_response_member), members),
    (int32, authorized_operations, .initial = INT32_MIN));
PROTO_KAFKA_STRUCT(share_group_describe_response,
    (int32, throttle_time_ms),
    (array(share_group_describe_response_group), groups));
PROTO_KAFKA_API(share_group_describe, "ShareGroupDescribe", 77, 1, 1, 0);
// clang-format on

#endif
