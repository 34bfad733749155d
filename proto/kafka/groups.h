// Coordinators, the members of classic groups, and the administration of groups.
#ifndef GEMINGA_PROTO_KAFKA_GROUPS_H
#define GEMINGA_PROTO_KAFKA_GROUPS_H

#include "proto/kafka/common.h"

// clang-format off

// FIND COORDINATOR

PROTO_KAFKA_STRUCT(find_coordinator_request,
    (string, key, .before = 4),
    (int8, key_type, .since = 1),
    (strings, coordinator_keys, .since = 4));
PROTO_KAFKA_STRUCT(find_coordinator_response_coordinator,
    (string, key),
    (int32, node_id),
    (string, host),
    (int32, port),
    (int16, error_code),
    (string, error_message, .nullable = true));
PROTO_KAFKA_STRUCT(find_coordinator_response,
    (int32, throttle_time_ms, .since = 1),
    (int16, error_code, .before = 4),
    (string, error_message, .since = 1, .before = 4, .nullable = true),
    (int32, node_id, .before = 4),
    (string, host, .before = 4),
    (int32, port, .before = 4),
    (array(find_coordinator_response_coordinator), coordinators, .since = 4));
PROTO_KAFKA_API(find_coordinator, "FindCoordinator", 10, 0, 6, 3);

// JOIN GROUP

PROTO_KAFKA_STRUCT(join_group_request_protocol,
    (string, name),
    (bytes, metadata));
PROTO_KAFKA_STRUCT(join_group_request,
    (string, group_id),
    (int32, session_timeout_ms),
    (int32, rebalance_timeout_ms, .since = 1, .initial = -1),
    (string, member_id),
    (string, group_instance_id, .since = 5, .nullable = true),
    (string, protocol_type),
    (array(join_group_request_protocol), protocols),
    (string, reason, .since = 8, .nullable = true));
PROTO_KAFKA_STRUCT(join_group_response_member,
    (string, member_id),
    (string, group_instance_id, .since = 5, .nullable = true),
    (bytes, metadata));
PROTO_KAFKA_STRUCT(join_group_response,
    (int32, throttle_time_ms, .since = 2),
    (int16, error_code),
    (int32, generation_id, .initial = -1),
    (string, protocol_type, .since = 7, .nullable = true),
    (string, protocol_name, .nullable_since = 7),
    (string, leader),
    (boolean, skip_assignment, .since = 9),
    (string, member_id),
    (array(join_group_response_member), members));
PROTO_KAFKA_API(join_group, "JoinGroup", 11, 0, 9, 6);

// SYNC GROUP

PROTO_KAFKA_STRUCT(sync_group_request_assignment,
    (string, member_id),
    (bytes, assignment));
PROTO_KAFKA_STRUCT(sync_group_request,
    (string, group_id),
    (int32, generation_id),
    (string, member_id),
    (string, group_instance_id, .since = 3, .nullable = true),
    (string, protocol_type, .since = 5, .nullable = true),
    (string, protocol_name, .since = 5, .nullable = true),
    (array(sync_group_request_assignment), assignments));
PROTO_KAFKA_STRUCT(sync_group_response,
    (int32, throttle_time_ms, .since = 1),
    (int16, error_code),
    (string, protocol_type, .since = 5, .nullable = true),
    (string, protocol_name, .since = 5, .nullable = true),
    (bytes, assignment));
PROTO_KAFKA_API(sync_group, "SyncGroup", 14, 0, 5, 4);

// HEARTBEAT

PROTO_KAFKA_STRUCT(heartbeat_request,
    (string, group_id),
    (int32, generation_id),
    (string, member_id),
    (string, group_instance_id, .since = 3, .nullable = true));
PROTO_KAFKA_STRUCT(heartbeat_response,
    (int32, throttle_time_ms, .since = 1),
    (int16, error_code));
PROTO_KAFKA_API(heartbeat, "Heartbeat", 12, 0, 4, 4);

// LEAVE GROUP

PROTO_KAFKA_STRUCT(leave_group_request_member,
    (string, member_id),
    (string, group_instance_id, .nullable = true),
    (string, reason, .since = 5, .nullable = true));
PROTO_KAFKA_STRUCT(leave_group_request,
    (string, group_id),
    (string, member_id, .before = 3),
    (array(leave_group_request_member), members, .since = 3));
PROTO_KAFKA_STRUCT(leave_group_response_member,
    (string, member_id),
    (string, group_instance_id, .nullable = true),
    (int16, error_code));
PROTO_KAFKA_STRUCT(leave_group_response,
    (int32, throttle_time_ms, .since = 1),
    (int16, error_code),
    (array(leave_group_response_member), members, .since = 3));
PROTO_KAFKA_API(leave_group, "LeaveGroup", 13, 0, 5, 4);

// DESCRIBE GROUPS

PROTO_KAFKA_STRUCT(describe_groups_request,
    (strings, groups),
    (boolean, include_authorized_operations, .since = 3));
PROTO_KAFKA_STRUCT(describe_groups_response_member,
    (string, member_id),
    (string, group_instance_id, .since = 4, .nullable = true),
    (string, client_id),
    (string, client_host),
    (bytes, member_metadata),
    (bytes, member_assignment));
PROTO_KAFKA_STRUCT(describe_groups_response_group,
    (int16, error_code),
    (string, error_message, .since = 6, .nullable = true),
    (string, group_id),
    (string, group_state),
    (string, protocol_type),
    (string, protocol_data),
    (array(describe_groups_response_member), members),
    (int32, authorized_operations, .since = 3, .initial = INT32_MIN));
PROTO_KAFKA_STRUCT(describe_groups_response,
    (int32, throttle_time_ms, .since = 1),
    (array(describe_groups_response_group), groups));
PROTO_KAFKA_API(describe_groups, "DescribeGroups", 15, 0, 6, 5);

// LIST GROUPS

PROTO_KAFKA_STRUCT(list_groups_request,
    (strings, states_filter, .since = 4),
    (strings, types_filter, .since = 5));
PROTO_KAFKA_STRUCT(list_groups_response_group,
    (string, group_id),
    (string, protocol_type),
    (string, group_state, .since = 4),
    (string, group_type, .since = 5));
PROTO_KAFKA_STRUCT(list_groups_response,
    (int32, throttle_time_ms, .since = 1),
    (int16, error_code),
    (array(list_groups_response_group), groups));
PROTO_KAFKA_API(list_groups, "ListGroups", 16, 0, 5, 3);

// DELETE GROUPS

PROTO_KAFKA_STRUCT(delete_groups_request,
    (strings, groups_names));
PROTO_KAFKA_STRUCT(delete_groups_response_result,
    (string, group_id),
    (int16, error_code),
    (string, error_message, .since = 3, .nullable = true));
PROTO_KAFKA_STRUCT(delete_groups_response,
    (int32, throttle_time_ms),
    (array(delete_groups_response_result), results));
PROTO_KAFKA_API(delete_groups, "DeleteGroups", 42, 0, 3, 2);

// THE PROTOCOL TYPE "consumer"

// A member's metadata and its assignment: an int16 version, then the struct, never flexible.
// Later versions only append fields.
PROTO_KAFKA_STRUCT(consumer_protocol_subscription,
    (strings, topics),
    (bytes, user_data, .nullable = true),
    (array(topic_partitions), owned_partitions, .since = 1),
    (int32, generation_id, .since = 2, .initial = -1),
    (string, rack_id, .since = 3, .nullable = true));
PROTO_KAFKA_STRUCT(consumer_protocol_assignment,
    (array(topic_partitions), assigned_partitions),
    (bytes, user_data, .nullable = true));
// clang-format on

#endif
