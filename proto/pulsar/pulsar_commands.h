// The bodies of Pulsar's commands. Some optional fields have to be sent although they have their
// default value, others must not be: docs/protocols/pulsar-wire-behaviour.md, 2. In transactions,
// txnid_most_bits identifies the coordinator and txnid_least_bits is the number that it assigned.
#ifndef GEMINGA_PROTO_PULSAR_PULSAR_COMMANDS_H
#define GEMINGA_PROTO_PULSAR_PULSAR_COMMANDS_H

#include "proto/pulsar/pulsar_types.h"

// CONNECTION

struct proto_pulsar_features {
    bool supports_auth_refresh, supports_broker_entry_metadata, supports_partial_producer,
        supports_topic_watchers, supports_get_partitioned_metadata_without_auto_creation,
        supports_repl_dedup_by_lid_and_eid, supports_topic_watcher_reconcile,
        supports_scalable_topics, supports_tc_metadata_discovery;
    bool has_supports_auth_refresh, has_supports_broker_entry_metadata,
        has_supports_partial_producer, has_supports_topic_watchers,
        has_supports_get_partitioned_metadata_without_auto_creation,
        has_supports_repl_dedup_by_lid_and_eid, has_supports_topic_watcher_reconcile,
        has_supports_scalable_topics, has_supports_tc_metadata_discovery;
};

struct proto_pulsar_connect {
    struct rt_bytes client_version, auth_data, auth_method_name, proxy_to_broker_url,
        original_principal, original_auth_data, original_auth_method, proxy_version;
    enum proto_pulsar_auth_method auth_method;
    int32_t protocol_version;
    struct proto_pulsar_features feature_flags;
    bool has_auth_method, has_auth_data, has_protocol_version, has_auth_method_name,
        has_proxy_to_broker_url, has_original_principal, has_original_auth_data,
        has_original_auth_method, has_feature_flags, has_proxy_version;
};

// server_version is required. A max_message_size of 0 must not be sent.
struct proto_pulsar_connected {
    struct rt_bytes server_version;
    int32_t protocol_version, max_message_size;
    struct proto_pulsar_features feature_flags;
    bool has_protocol_version, has_max_message_size, has_feature_flags;
};

struct proto_pulsar_auth_challenge {
    struct rt_bytes server_version;
    struct proto_pulsar_auth_data challenge;
    int32_t protocol_version;
    bool has_server_version, has_challenge, has_protocol_version;
};

struct proto_pulsar_auth_response {
    struct rt_bytes client_version;
    struct proto_pulsar_auth_data response;
    int32_t protocol_version;
    bool has_client_version, has_response, has_protocol_version;
};

struct proto_pulsar_success {
    uint64_t request_id;
    struct proto_pulsar_schema schema;
    bool has_schema;
};

// The error answer to any request. To CONNECT it is sent with all bits of request_id set.
struct proto_pulsar_error {
    uint64_t request_id;
    enum proto_pulsar_server_error error;
    struct rt_bytes message;
};

// LOOKUP

struct proto_pulsar_partitions {
    struct rt_bytes topic, original_principal, original_auth_data, original_auth_method;
    uint64_t request_id;
    bool metadata_auto_creation_enabled;
    bool has_original_principal, has_original_auth_data, has_original_auth_method,
        has_metadata_auto_creation_enabled;
};

// On success `response` and `partitions` are sent even if they are 0, and `error` is not sent.
struct proto_pulsar_partitions_response {
    uint32_t partitions;
    uint64_t request_id;
    enum proto_pulsar_partitions_result response;
    enum proto_pulsar_server_error error;
    struct rt_bytes message;
    bool has_partitions, has_response, has_error, has_message;
};

struct proto_pulsar_lookup {
    struct rt_bytes topic, original_principal, original_auth_data, original_auth_method,
        advertised_listener_name;
    uint64_t request_id;
    bool authoritative;
    const struct proto_pulsar_property *properties;
    size_t properties_count;
    bool has_authoritative, has_original_principal, has_original_auth_data,
        has_original_auth_method, has_advertised_listener_name;
};

// On success `response` is sent and `error` is not.
struct proto_pulsar_lookup_response {
    struct rt_bytes broker_service_url, broker_service_url_tls, message;
    enum proto_pulsar_lookup_result response;
    uint64_t request_id;
    bool authoritative, proxy_through_service_url;
    enum proto_pulsar_server_error error;
    bool has_broker_service_url, has_broker_service_url_tls, has_response, has_authoritative,
        has_error, has_message, has_proxy_through_service_url;
};

struct proto_pulsar_topics {
    uint64_t request_id;
    struct rt_bytes namespace, topics_pattern, topics_hash;
    enum proto_pulsar_topics_mode mode;
    const struct proto_pulsar_property *properties;
    size_t properties_count;
    bool has_mode, has_topics_pattern, has_topics_hash;
};

struct proto_pulsar_topics_response {
    uint64_t request_id;
    bool filtered, changed;
    struct rt_bytes topics_hash;
    const struct rt_bytes *topics;
    size_t topics_count;
    bool has_filtered, has_topics_hash, has_changed;
};

struct proto_pulsar_watch_topics {
    uint64_t request_id, watcher_id;
    struct rt_bytes namespace, topics_pattern, topics_hash;
    bool has_topics_hash;
};

struct proto_pulsar_watch_topics_success {
    uint64_t request_id, watcher_id;
    struct rt_bytes topics_hash;
    const struct rt_bytes *topic;
    size_t topic_count;
};

struct proto_pulsar_watch_topics_update {
    uint64_t watcher_id;
    struct rt_bytes topics_hash;
    const struct rt_bytes *new_topics;
    const struct rt_bytes *deleted_topics;
    size_t new_topics_count, deleted_topics_count;
};

struct proto_pulsar_watch_topics_close {
    uint64_t request_id, watcher_id;
};

// PRODUCING

struct proto_pulsar_producer {
    struct rt_bytes topic, producer_name, initial_subscription_name;
    uint64_t producer_id, request_id, epoch, topic_epoch;
    bool encrypted, user_provided_producer_name, txn_enabled;
    struct proto_pulsar_schema schema;
    enum proto_pulsar_access_mode producer_access_mode;
    const struct proto_pulsar_property *metadata;
    size_t metadata_count;
    bool has_producer_name, has_encrypted, has_schema, has_epoch, has_user_provided_producer_name,
        has_producer_access_mode, has_topic_epoch, has_txn_enabled, has_initial_subscription_name;
};

// schema_version is always sent, empty if the topic has no schema; topic_epoch only if there is
// one.
struct proto_pulsar_producer_success {
    uint64_t request_id, topic_epoch;
    struct rt_bytes producer_name, schema_version;
    int64_t last_sequence_id;
    bool producer_ready;
    bool has_last_sequence_id, has_schema_version, has_topic_epoch, has_producer_ready;
    // Geminga's extension, for a producer with the property PROTO_PULSAR_REPORT_UNRETAINED: the
    // topic has neither a subscription nor a retention.
    bool is_unretained, has_is_unretained;
    // Geminga's extension, for a replicator: which additions to geo-replication the broker
    // understands.
    uint32_t replication_level;
    bool has_replication_level;
};
enum { PROTO_PULSAR_REPLICATION_LEVEL = 1 };  // of this release; 0: Apache Pulsar, Geminga 0.3
#define PROTO_PULSAR_REPORT_UNRETAINED "geminga.reportUnretained"

struct proto_pulsar_send {
    uint64_t producer_id, sequence_id, txnid_least_bits, txnid_most_bits, highest_sequence_id;
    int32_t num_messages;
    bool is_chunk, marker;
    struct proto_pulsar_id message_id;
    bool has_num_messages, has_txnid_least_bits, has_txnid_most_bits, has_highest_sequence_id,
        has_is_chunk, has_marker, has_message_id;
};

struct proto_pulsar_send_receipt {
    uint64_t producer_id, sequence_id, highest_sequence_id;
    struct proto_pulsar_id message_id;
    bool has_message_id, has_highest_sequence_id;
};

// sequence_id: the highest one of the failed SEND.
struct proto_pulsar_send_error {
    uint64_t producer_id, sequence_id;
    enum proto_pulsar_server_error error;
    struct rt_bytes message;
};

// Sent by clients and brokers. In a broker's command all bits of request_id are set, and clients do
// not answer it.
struct proto_pulsar_close_producer {
    uint64_t producer_id, request_id;
    struct rt_bytes assigned_broker_service_url, assigned_broker_service_url_tls;
    bool has_assigned_broker_service_url, has_assigned_broker_service_url_tls;
};

// CONSUMING

struct proto_pulsar_subscribe {
    struct rt_bytes topic, subscription, consumer_name;
    enum proto_pulsar_subscription_type sub_type;
    uint64_t consumer_id, request_id, start_message_rollback_duration_sec, consumer_epoch;
    int32_t priority_level;
    bool durable, read_compacted, replicate_subscription_state, force_topic_creation;
    struct proto_pulsar_id start_message_id;
    struct proto_pulsar_schema schema;
    enum proto_pulsar_initial_position initial_position;
    struct proto_pulsar_key_shared key_shared_meta;
    const struct proto_pulsar_property *metadata;
    const struct proto_pulsar_property *subscription_properties;
    size_t metadata_count, subscription_properties_count;
    bool has_consumer_name, has_priority_level, has_durable, has_start_message_id,
        has_read_compacted, has_schema, has_initial_position, has_replicate_subscription_state,
        has_force_topic_creation, has_start_message_rollback_duration_sec, has_key_shared_meta,
        has_consumer_epoch;
};

struct proto_pulsar_flow {
    uint64_t consumer_id;
    uint32_t message_permits;
};

// `ack_set`: the messages of a batch that the consumer should process. consumer_epoch is sent only
// if the consumer has sent one.
struct proto_pulsar_message {
    uint64_t consumer_id, consumer_epoch;
    struct proto_pulsar_id message_id;
    uint32_t redelivery_count;
    const int64_t *ack_set;
    size_t ack_set_count;
    bool has_redelivery_count, has_consumer_epoch;
};

struct proto_pulsar_ack {
    uint64_t consumer_id, txnid_least_bits, txnid_most_bits, request_id;
    enum proto_pulsar_ack_type ack_type;
    enum proto_pulsar_validation_error validation_error;
    const struct proto_pulsar_id *message_id;
    const struct proto_pulsar_number_property *properties;
    size_t message_id_count, properties_count;
    bool has_validation_error, has_txnid_least_bits, has_txnid_most_bits, has_request_id;
};

// An error needs a message that is not empty, because some clients look only at the message.
struct proto_pulsar_ack_response {
    uint64_t consumer_id, txnid_least_bits, txnid_most_bits, request_id;
    enum proto_pulsar_server_error error;
    struct rt_bytes message;
    bool has_txnid_least_bits, has_txnid_most_bits, has_error, has_message, has_request_id;
};

struct proto_pulsar_active_change {
    uint64_t consumer_id;
    bool is_active;
    bool has_is_active;
};

// Without ids: all messages that the consumer has not acknowledged.
struct proto_pulsar_redeliver {
    uint64_t consumer_id, consumer_epoch;
    const struct proto_pulsar_id *message_ids;
    size_t message_ids_count;
    bool has_consumer_epoch;
    bool is_lost, has_is_lost;  // Geminga only: docs/protocols/pulsar-wire-behaviour.md, 12
};

struct proto_pulsar_seek {
    uint64_t consumer_id, request_id, message_publish_time;
    struct proto_pulsar_id message_id;
    bool has_message_id, has_message_publish_time;
};

struct proto_pulsar_last_id {
    uint64_t consumer_id, request_id;
};

struct proto_pulsar_last_id_response {
    struct proto_pulsar_id last_message_id, consumer_mark_delete_position;
    uint64_t request_id;
    bool has_consumer_mark_delete_position;
};

struct proto_pulsar_end_of_topic {
    uint64_t consumer_id;
};

struct proto_pulsar_unsubscribe {
    uint64_t consumer_id, request_id;
    bool force;
    bool has_force;
};

// Sent by clients and brokers, like proto_pulsar_close_producer.
struct proto_pulsar_close_consumer {
    uint64_t consumer_id, request_id;
    struct rt_bytes assigned_broker_service_url, assigned_broker_service_url_tls;
    bool has_assigned_broker_service_url, has_assigned_broker_service_url_tls;
    bool is_lost, has_is_lost;  // as in proto_pulsar_redeliver
};

struct proto_pulsar_consumer_stats {
    uint64_t request_id, consumer_id;
};

struct proto_pulsar_consumer_stats_response {
    uint64_t request_id, available_permits, unacked_messages, msg_backlog;
    enum proto_pulsar_server_error error_code;
    struct rt_bytes error_message, consumer_name, address, connected_since, type;
    double msg_rate_out, msg_throughput_out, msg_rate_redeliver, msg_rate_expired, message_ack_rate;
    bool blocked_consumer_on_unacked_msgs;
    bool has_error_code, has_error_message, has_msg_rate_out, has_msg_throughput_out,
        has_msg_rate_redeliver, has_consumer_name, has_available_permits, has_unacked_messages,
        has_blocked_consumer_on_unacked_msgs, has_address, has_connected_since, has_type,
        has_msg_rate_expired, has_msg_backlog, has_message_ack_rate;
};

struct proto_pulsar_topic_migrated {
    uint64_t resource_id;
    enum proto_pulsar_migrated_resource resource_type;
    struct rt_bytes broker_service_url, broker_service_url_tls;
    bool has_broker_service_url, has_broker_service_url_tls;
};

// SCHEMA REGISTRY

struct proto_pulsar_get_schema {
    uint64_t request_id;
    struct rt_bytes topic, schema_version;
    bool has_schema_version;
};

struct proto_pulsar_get_schema_response {
    uint64_t request_id;
    enum proto_pulsar_server_error error_code;
    struct rt_bytes error_message, schema_version;
    struct proto_pulsar_schema schema;
    bool has_error_code, has_error_message, has_schema, has_schema_version;
};

struct proto_pulsar_get_or_create_schema {
    uint64_t request_id;
    struct rt_bytes topic, producer_name;
    struct proto_pulsar_schema schema;
    bool has_producer_name;
};

struct proto_pulsar_get_or_create_schema_response {
    uint64_t request_id;
    enum proto_pulsar_server_error error_code;
    struct rt_bytes error_message, schema_version;
    bool has_error_code, has_error_message, has_schema_version;
};

// TRANSACTIONS

struct proto_pulsar_tc_connect {
    uint64_t request_id, tc_id;
    bool scalable;
    bool has_scalable;
};

struct proto_pulsar_tc_connect_response {
    uint64_t request_id;
    enum proto_pulsar_server_error error;
    struct rt_bytes message;
    bool has_error, has_message;
};

struct proto_pulsar_new_txn {
    uint64_t request_id, txn_ttl_millis, tc_id;
    bool scalable;
    bool has_txn_ttl_millis, has_tc_id, has_scalable;
};

// The response to each command about a transaction. Both halves of its id are always sent.
struct proto_pulsar_txn_response {
    uint64_t request_id, txnid_least_bits, txnid_most_bits;
    enum proto_pulsar_server_error error;
    struct rt_bytes message;
    bool has_txnid_least_bits, has_txnid_most_bits, has_error, has_message;
};

struct proto_pulsar_add_partition_to_txn {
    uint64_t request_id, txnid_least_bits, txnid_most_bits;
    bool scalable;
    const struct rt_bytes *partitions;
    size_t partitions_count;
    bool has_txnid_least_bits, has_txnid_most_bits, has_scalable;
};

struct proto_pulsar_txn_subscription {
    struct rt_bytes topic, subscription;
};

struct proto_pulsar_add_subscription_to_txn {
    uint64_t request_id, txnid_least_bits, txnid_most_bits;
    bool scalable;
    const struct proto_pulsar_txn_subscription *subscription;
    size_t subscription_count;
    bool has_txnid_least_bits, has_txnid_most_bits, has_scalable;
};

struct proto_pulsar_end_txn {
    uint64_t request_id, txnid_least_bits, txnid_most_bits;
    enum proto_pulsar_txn_action txn_action;
    bool scalable;
    bool has_txnid_least_bits, has_txnid_most_bits, has_txn_action, has_scalable;
};

struct proto_pulsar_end_txn_on_partition {
    uint64_t request_id, txnid_least_bits, txnid_most_bits, txnid_least_bits_of_low_watermark;
    struct rt_bytes topic;
    enum proto_pulsar_txn_action txn_action;
    bool has_txnid_least_bits, has_txnid_most_bits, has_topic, has_txn_action,
        has_txnid_least_bits_of_low_watermark;
};

struct proto_pulsar_end_txn_on_subscription {
    uint64_t request_id, txnid_least_bits, txnid_most_bits, txnid_least_bits_of_low_watermark;
    struct proto_pulsar_txn_subscription subscription;
    enum proto_pulsar_txn_action txn_action;
    bool has_txnid_least_bits, has_txnid_most_bits, has_subscription, has_txn_action,
        has_txnid_least_bits_of_low_watermark;
};

extern const struct proto_pb_message proto_pulsar_features_message;
extern const struct proto_pb_message proto_pulsar_connect_message;
extern const struct proto_pb_message proto_pulsar_connected_message;
extern const struct proto_pb_message proto_pulsar_auth_challenge_message;
extern const struct proto_pb_message proto_pulsar_auth_response_message;
extern const struct proto_pb_message proto_pulsar_success_message;
extern const struct proto_pb_message proto_pulsar_error_message;
extern const struct proto_pb_message proto_pulsar_partitions_message;
extern const struct proto_pb_message proto_pulsar_partitions_response_message;
extern const struct proto_pb_message proto_pulsar_lookup_message;
extern const struct proto_pb_message proto_pulsar_lookup_response_message;
extern const struct proto_pb_message proto_pulsar_topics_message;
extern const struct proto_pb_message proto_pulsar_topics_response_message;
extern const struct proto_pb_message proto_pulsar_watch_topics_message;
extern const struct proto_pb_message proto_pulsar_watch_topics_success_message;
extern const struct proto_pb_message proto_pulsar_watch_topics_update_message;
extern const struct proto_pb_message proto_pulsar_watch_topics_close_message;
extern const struct proto_pb_message proto_pulsar_producer_message;
extern const struct proto_pb_message proto_pulsar_producer_success_message;
extern const struct proto_pb_message proto_pulsar_send_message;
extern const struct proto_pb_message proto_pulsar_send_receipt_message;
extern const struct proto_pb_message proto_pulsar_send_error_message;
extern const struct proto_pb_message proto_pulsar_close_producer_message;
extern const struct proto_pb_message proto_pulsar_subscribe_message;
extern const struct proto_pb_message proto_pulsar_flow_message;
extern const struct proto_pb_message proto_pulsar_message_message;
extern const struct proto_pb_message proto_pulsar_ack_message;
extern const struct proto_pb_message proto_pulsar_ack_response_message;
extern const struct proto_pb_message proto_pulsar_active_change_message;
extern const struct proto_pb_message proto_pulsar_redeliver_message;
extern const struct proto_pb_message proto_pulsar_seek_message;
extern const struct proto_pb_message proto_pulsar_last_id_message;
extern const struct proto_pb_message proto_pulsar_last_id_response_message;
extern const struct proto_pb_message proto_pulsar_end_of_topic_message;
extern const struct proto_pb_message proto_pulsar_unsubscribe_message;
extern const struct proto_pb_message proto_pulsar_close_consumer_message;
extern const struct proto_pb_message proto_pulsar_consumer_stats_message;
extern const struct proto_pb_message proto_pulsar_consumer_stats_response_message;
extern const struct proto_pb_message proto_pulsar_topic_migrated_message;
extern const struct proto_pb_message proto_pulsar_get_schema_message;
extern const struct proto_pb_message proto_pulsar_get_schema_response_message;
extern const struct proto_pb_message proto_pulsar_get_or_create_schema_message;
extern const struct proto_pb_message proto_pulsar_get_or_create_schema_response_message;
extern const struct proto_pb_message proto_pulsar_tc_connect_message;
extern const struct proto_pb_message proto_pulsar_tc_connect_response_message;
extern const struct proto_pb_message proto_pulsar_new_txn_message;
extern const struct proto_pb_message proto_pulsar_txn_response_message;
extern const struct proto_pb_message proto_pulsar_add_partition_to_txn_message;
extern const struct proto_pb_message proto_pulsar_txn_subscription_message;
extern const struct proto_pb_message proto_pulsar_add_subscription_to_txn_message;
extern const struct proto_pb_message proto_pulsar_end_txn_message;
extern const struct proto_pb_message proto_pulsar_end_txn_on_partition_message;
extern const struct proto_pb_message proto_pulsar_end_txn_on_subscription_message;

#endif
