#include "proto/pulsar/pulsar_commands.h"

#define MUST PROTO_PB_MUST
#define MAY PROTO_PB_MAY
#define LIST PROTO_PB_LIST
#define OF(record) MESSAGE, .message = &proto_pulsar_##record##_message

// PRODUCING

static const struct proto_pb_field producer_fields[] = {
    MUST(struct proto_pulsar_producer, topic, 1, "topic", STRING),
    MUST(struct proto_pulsar_producer, producer_id, 2, "producer_id", UINT64),
    MUST(struct proto_pulsar_producer, request_id, 3, "request_id", UINT64),
    MAY(struct proto_pulsar_producer, producer_name, 4, "producer_name", STRING),
    MAY(struct proto_pulsar_producer, encrypted, 5, "encrypted", BOOL),
    LIST(struct proto_pulsar_producer, metadata, metadata_count, 6, "metadata", OF(property)),
    MAY(struct proto_pulsar_producer, schema, 7, "schema", OF(schema)),
    MAY(struct proto_pulsar_producer, epoch, 8, "epoch", UINT64),
    MAY(struct proto_pulsar_producer, user_provided_producer_name, 9, "user_provided_producer_name",
        BOOL, .preset = 1),
    MAY(struct proto_pulsar_producer, producer_access_mode, 10, "producer_access_mode", ENUM,
        .names = proto_pulsar_access_mode_names),
    MAY(struct proto_pulsar_producer, topic_epoch, 11, "topic_epoch", UINT64),
    MAY(struct proto_pulsar_producer, txn_enabled, 12, "txn_enabled", BOOL),
    MAY(struct proto_pulsar_producer, initial_subscription_name, 13, "initial_subscription_name",
        STRING),
};
const struct proto_pb_message proto_pulsar_producer_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_producer, producer_fields, .has_presets = true);

static const struct proto_pb_field producer_success_fields[] = {
    MUST(struct proto_pulsar_producer_success, request_id, 1, "request_id", UINT64),
    MUST(struct proto_pulsar_producer_success, producer_name, 2, "producer_name", STRING),
    MAY(struct proto_pulsar_producer_success, last_sequence_id, 3, "last_sequence_id", INT64,
        .preset = -1),
    MAY(struct proto_pulsar_producer_success, schema_version, 4, "schema_version", BYTES),
    MAY(struct proto_pulsar_producer_success, topic_epoch, 5, "topic_epoch", UINT64),
    MAY(struct proto_pulsar_producer_success, producer_ready, 6, "producer_ready", BOOL,
        .preset = 1),
    MAY(struct proto_pulsar_producer_success, is_unretained, 1000, "geminga_unretained", BOOL),
    MAY(struct proto_pulsar_producer_success, replication_level, 1001, "geminga_replication_level",
        UINT32),
};
const struct proto_pb_message proto_pulsar_producer_success_message = PROTO_PB_MESSAGE_OF(
    struct proto_pulsar_producer_success, producer_success_fields, .has_presets = true);

static const struct proto_pb_field send_fields[] = {
    MUST(struct proto_pulsar_send, producer_id, 1, "producer_id", UINT64),
    MUST(struct proto_pulsar_send, sequence_id, 2, "sequence_id", UINT64),
    MAY(struct proto_pulsar_send, num_messages, 3, "num_messages", INT32, .preset = 1),
    MAY(struct proto_pulsar_send, txnid_least_bits, 4, "txnid_least_bits", UINT64),
    MAY(struct proto_pulsar_send, txnid_most_bits, 5, "txnid_most_bits", UINT64),
    MAY(struct proto_pulsar_send, highest_sequence_id, 6, "highest_sequence_id", UINT64),
    MAY(struct proto_pulsar_send, is_chunk, 7, "is_chunk", BOOL),
    MAY(struct proto_pulsar_send, marker, 8, "marker", BOOL),
    MAY(struct proto_pulsar_send, message_id, 9, "message_id", OF(id)),
};
const struct proto_pb_message proto_pulsar_send_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_send, send_fields, .has_presets = true);

static const struct proto_pb_field send_receipt_fields[] = {
    MUST(struct proto_pulsar_send_receipt, producer_id, 1, "producer_id", UINT64),
    MUST(struct proto_pulsar_send_receipt, sequence_id, 2, "sequence_id", UINT64),
    MAY(struct proto_pulsar_send_receipt, message_id, 3, "message_id", OF(id)),
    MAY(struct proto_pulsar_send_receipt, highest_sequence_id, 4, "highest_sequence_id", UINT64),
};
const struct proto_pb_message proto_pulsar_send_receipt_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_send_receipt, send_receipt_fields);

static const struct proto_pb_field send_error_fields[] = {
    MUST(struct proto_pulsar_send_error, producer_id, 1, "producer_id", UINT64),
    MUST(struct proto_pulsar_send_error, sequence_id, 2, "sequence_id", UINT64),
    MUST(struct proto_pulsar_send_error, error, 3, "error", ENUM,
         .names = proto_pulsar_server_error_names),
    MUST(struct proto_pulsar_send_error, message, 4, "message", STRING),
};
const struct proto_pb_message proto_pulsar_send_error_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_send_error, send_error_fields);

static const struct proto_pb_field close_producer_fields[] = {
    MUST(struct proto_pulsar_close_producer, producer_id, 1, "producer_id", UINT64),
    MUST(struct proto_pulsar_close_producer, request_id, 2, "request_id", UINT64),
    MAY(struct proto_pulsar_close_producer, assigned_broker_service_url, 3,
        "assignedBrokerServiceUrl", STRING),
    MAY(struct proto_pulsar_close_producer, assigned_broker_service_url_tls, 4,
        "assignedBrokerServiceUrlTls", STRING),
};
const struct proto_pb_message proto_pulsar_close_producer_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_close_producer, close_producer_fields);

// CONSUMING

static const struct proto_pb_field subscribe_fields[] = {
    MUST(struct proto_pulsar_subscribe, topic, 1, "topic", STRING),
    MUST(struct proto_pulsar_subscribe, subscription, 2, "subscription", STRING),
    MUST(struct proto_pulsar_subscribe, sub_type, 3, "subType", ENUM,
         .names = proto_pulsar_subscription_type_names),
    MUST(struct proto_pulsar_subscribe, consumer_id, 4, "consumer_id", UINT64),
    MUST(struct proto_pulsar_subscribe, request_id, 5, "request_id", UINT64),
    MAY(struct proto_pulsar_subscribe, consumer_name, 6, "consumer_name", STRING),
    MAY(struct proto_pulsar_subscribe, priority_level, 7, "priority_level", INT32),
    MAY(struct proto_pulsar_subscribe, durable, 8, "durable", BOOL, .preset = 1),
    MAY(struct proto_pulsar_subscribe, start_message_id, 9, "start_message_id", OF(id)),
    LIST(struct proto_pulsar_subscribe, metadata, metadata_count, 10, "metadata", OF(property)),
    MAY(struct proto_pulsar_subscribe, read_compacted, 11, "read_compacted", BOOL),
    MAY(struct proto_pulsar_subscribe, schema, 12, "schema", OF(schema)),
    MAY(struct proto_pulsar_subscribe, initial_position, 13, "initialPosition", ENUM,
        .names = proto_pulsar_initial_position_names),
    MAY(struct proto_pulsar_subscribe, replicate_subscription_state, 14,
        "replicate_subscription_state", BOOL),
    MAY(struct proto_pulsar_subscribe, force_topic_creation, 15, "force_topic_creation", BOOL,
        .preset = 1),
    MAY(struct proto_pulsar_subscribe, start_message_rollback_duration_sec, 16,
        "start_message_rollback_duration_sec", UINT64),
    MAY(struct proto_pulsar_subscribe, key_shared_meta, 17, "keySharedMeta", OF(key_shared)),
    LIST(struct proto_pulsar_subscribe, subscription_properties, subscription_properties_count, 18,
         "subscription_properties", OF(property)),
    MAY(struct proto_pulsar_subscribe, consumer_epoch, 19, "consumer_epoch", UINT64),
};
const struct proto_pb_message proto_pulsar_subscribe_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_subscribe, subscribe_fields, .has_presets = true);

static const struct proto_pb_field flow_fields[] = {
    MUST(struct proto_pulsar_flow, consumer_id, 1, "consumer_id", UINT64),
    MUST(struct proto_pulsar_flow, message_permits, 2, "messagePermits", UINT32),
};
const struct proto_pb_message proto_pulsar_flow_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_flow, flow_fields);

static const struct proto_pb_field message_fields[] = {
    MUST(struct proto_pulsar_message, consumer_id, 1, "consumer_id", UINT64),
    MUST(struct proto_pulsar_message, message_id, 2, "message_id", OF(id)),
    MAY(struct proto_pulsar_message, redelivery_count, 3, "redelivery_count", UINT32),
    LIST(struct proto_pulsar_message, ack_set, ack_set_count, 4, "ack_set", INT64),
    MAY(struct proto_pulsar_message, consumer_epoch, 5, "consumer_epoch", UINT64),
};
const struct proto_pb_message proto_pulsar_message_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_message, message_fields);

static const struct proto_pb_field ack_fields[] = {
    MUST(struct proto_pulsar_ack, consumer_id, 1, "consumer_id", UINT64),
    MUST(struct proto_pulsar_ack, ack_type, 2, "ack_type", ENUM,
         .names = proto_pulsar_ack_type_names),
    LIST(struct proto_pulsar_ack, message_id, message_id_count, 3, "message_id", OF(id)),
    MAY(struct proto_pulsar_ack, validation_error, 4, "validation_error", ENUM,
        .names = proto_pulsar_validation_error_names),
    LIST(struct proto_pulsar_ack, properties, properties_count, 5, "properties",
         OF(number_property)),
    MAY(struct proto_pulsar_ack, txnid_least_bits, 6, "txnid_least_bits", UINT64),
    MAY(struct proto_pulsar_ack, txnid_most_bits, 7, "txnid_most_bits", UINT64),
    MAY(struct proto_pulsar_ack, request_id, 8, "request_id", UINT64),
};
const struct proto_pb_message proto_pulsar_ack_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_ack, ack_fields);

static const struct proto_pb_field ack_response_fields[] = {
    MUST(struct proto_pulsar_ack_response, consumer_id, 1, "consumer_id", UINT64),
    MAY(struct proto_pulsar_ack_response, txnid_least_bits, 2, "txnid_least_bits", UINT64),
    MAY(struct proto_pulsar_ack_response, txnid_most_bits, 3, "txnid_most_bits", UINT64),
    MAY(struct proto_pulsar_ack_response, error, 4, "error", ENUM,
        .names = proto_pulsar_server_error_names),
    MAY(struct proto_pulsar_ack_response, message, 5, "message", STRING),
    MAY(struct proto_pulsar_ack_response, request_id, 6, "request_id", UINT64),
};
const struct proto_pb_message proto_pulsar_ack_response_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_ack_response, ack_response_fields);

static const struct proto_pb_field active_change_fields[] = {
    MUST(struct proto_pulsar_active_change, consumer_id, 1, "consumer_id", UINT64),
    MAY(struct proto_pulsar_active_change, is_active, 2, "is_active", BOOL),
};
const struct proto_pb_message proto_pulsar_active_change_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_active_change, active_change_fields);

static const struct proto_pb_field redeliver_fields[] = {
    MUST(struct proto_pulsar_redeliver, consumer_id, 1, "consumer_id", UINT64),
    LIST(struct proto_pulsar_redeliver, message_ids, message_ids_count, 2, "message_ids", OF(id)),
    MAY(struct proto_pulsar_redeliver, consumer_epoch, 3, "consumer_epoch", UINT64),
    MAY(struct proto_pulsar_redeliver, is_lost, 1000, "geminga_lost", BOOL),
};
const struct proto_pb_message proto_pulsar_redeliver_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_redeliver, redeliver_fields);

static const struct proto_pb_field seek_fields[] = {
    MUST(struct proto_pulsar_seek, consumer_id, 1, "consumer_id", UINT64),
    MUST(struct proto_pulsar_seek, request_id, 2, "request_id", UINT64),
    MAY(struct proto_pulsar_seek, message_id, 3, "message_id", OF(id)),
    MAY(struct proto_pulsar_seek, message_publish_time, 4, "message_publish_time", UINT64),
};
const struct proto_pb_message proto_pulsar_seek_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_seek, seek_fields);

static const struct proto_pb_field last_id_fields[] = {
    MUST(struct proto_pulsar_last_id, consumer_id, 1, "consumer_id", UINT64),
    MUST(struct proto_pulsar_last_id, request_id, 2, "request_id", UINT64),
};
const struct proto_pb_message proto_pulsar_last_id_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_last_id, last_id_fields);

static const struct proto_pb_field last_id_response_fields[] = {
    MUST(struct proto_pulsar_last_id_response, last_message_id, 1, "last_message_id", OF(id)),
    MUST(struct proto_pulsar_last_id_response, request_id, 2, "request_id", UINT64),
    MAY(struct proto_pulsar_last_id_response, consumer_mark_delete_position, 3,
        "consumer_mark_delete_position", OF(id)),
};
const struct proto_pb_message proto_pulsar_last_id_response_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_last_id_response, last_id_response_fields);

static const struct proto_pb_field end_of_topic_fields[] = {
    MUST(struct proto_pulsar_end_of_topic, consumer_id, 1, "consumer_id", UINT64),
};
const struct proto_pb_message proto_pulsar_end_of_topic_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_end_of_topic, end_of_topic_fields);

static const struct proto_pb_field unsubscribe_fields[] = {
    MUST(struct proto_pulsar_unsubscribe, consumer_id, 1, "consumer_id", UINT64),
    MUST(struct proto_pulsar_unsubscribe, request_id, 2, "request_id", UINT64),
    MAY(struct proto_pulsar_unsubscribe, force, 3, "force", BOOL),
};
const struct proto_pb_message proto_pulsar_unsubscribe_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_unsubscribe, unsubscribe_fields);

static const struct proto_pb_field close_consumer_fields[] = {
    MUST(struct proto_pulsar_close_consumer, consumer_id, 1, "consumer_id", UINT64),
    MUST(struct proto_pulsar_close_consumer, request_id, 2, "request_id", UINT64),
    MAY(struct proto_pulsar_close_consumer, assigned_broker_service_url, 3,
        "assignedBrokerServiceUrl", STRING),
    MAY(struct proto_pulsar_close_consumer, assigned_broker_service_url_tls, 4,
        "assignedBrokerServiceUrlTls", STRING),
    MAY(struct proto_pulsar_close_consumer, is_lost, 1000, "geminga_lost", BOOL),
};
const struct proto_pb_message proto_pulsar_close_consumer_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_close_consumer, close_consumer_fields);

static const struct proto_pb_field consumer_stats_fields[] = {
    MUST(struct proto_pulsar_consumer_stats, request_id, 1, "request_id", UINT64),
    MUST(struct proto_pulsar_consumer_stats, consumer_id, 4, "consumer_id", UINT64),
};
const struct proto_pb_message proto_pulsar_consumer_stats_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_consumer_stats, consumer_stats_fields);

static const struct proto_pb_field consumer_stats_response_fields[] = {
    MUST(struct proto_pulsar_consumer_stats_response, request_id, 1, "request_id", UINT64),
    MAY(struct proto_pulsar_consumer_stats_response, error_code, 2, "error_code", ENUM,
        .names = proto_pulsar_server_error_names),
    MAY(struct proto_pulsar_consumer_stats_response, error_message, 3, "error_message", STRING),
    MAY(struct proto_pulsar_consumer_stats_response, msg_rate_out, 4, "msgRateOut", DOUBLE),
    MAY(struct proto_pulsar_consumer_stats_response, msg_throughput_out, 5, "msgThroughputOut",
        DOUBLE),
    MAY(struct proto_pulsar_consumer_stats_response, msg_rate_redeliver, 6, "msgRateRedeliver",
        DOUBLE),
    MAY(struct proto_pulsar_consumer_stats_response, consumer_name, 7, "consumerName", STRING),
    MAY(struct proto_pulsar_consumer_stats_response, available_permits, 8, "availablePermits",
        UINT64),
    MAY(struct proto_pulsar_consumer_stats_response, unacked_messages, 9, "unackedMessages",
        UINT64),
    MAY(struct proto_pulsar_consumer_stats_response, blocked_consumer_on_unacked_msgs, 10,
        "blockedConsumerOnUnackedMsgs", BOOL),
    MAY(struct proto_pulsar_consumer_stats_response, address, 11, "address", STRING),
    MAY(struct proto_pulsar_consumer_stats_response, connected_since, 12, "connectedSince", STRING),
    MAY(struct proto_pulsar_consumer_stats_response, type, 13, "type", STRING),
    MAY(struct proto_pulsar_consumer_stats_response, msg_rate_expired, 14, "msgRateExpired",
        DOUBLE),
    MAY(struct proto_pulsar_consumer_stats_response, msg_backlog, 15, "msgBacklog", UINT64),
    MAY(struct proto_pulsar_consumer_stats_response, message_ack_rate, 16, "messageAckRate",
        DOUBLE),
};
const struct proto_pb_message proto_pulsar_consumer_stats_response_message = PROTO_PB_MESSAGE_OF(
    struct proto_pulsar_consumer_stats_response, consumer_stats_response_fields);

static const struct proto_pb_field topic_migrated_fields[] = {
    MUST(struct proto_pulsar_topic_migrated, resource_id, 1, "resource_id", UINT64),
    MUST(struct proto_pulsar_topic_migrated, resource_type, 2, "resource_type", ENUM,
         .names = proto_pulsar_migrated_resource_names),
    MAY(struct proto_pulsar_topic_migrated, broker_service_url, 3, "brokerServiceUrl", STRING),
    MAY(struct proto_pulsar_topic_migrated, broker_service_url_tls, 4, "brokerServiceUrlTls",
        STRING),
};
const struct proto_pb_message proto_pulsar_topic_migrated_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_topic_migrated, topic_migrated_fields);
