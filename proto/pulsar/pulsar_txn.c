#include "proto/pulsar/pulsar_commands.h"

#define MUST PROTO_PB_MUST
#define MAY PROTO_PB_MAY
#define LIST PROTO_PB_LIST
#define OF(record) MESSAGE, .message = &proto_pulsar_##record##_message

// TRANSACTIONS

static const struct proto_pb_field tc_connect_fields[] = {
    MUST(struct proto_pulsar_tc_connect, request_id, 1, "request_id", UINT64),
    MUST(struct proto_pulsar_tc_connect, tc_id, 2, "tc_id", UINT64),
    MAY(struct proto_pulsar_tc_connect, scalable, 3, "scalable", BOOL),
};
const struct proto_pb_message proto_pulsar_tc_connect_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_tc_connect, tc_connect_fields);

static const struct proto_pb_field tc_connect_response_fields[] = {
    MUST(struct proto_pulsar_tc_connect_response, request_id, 1, "request_id", UINT64),
    MAY(struct proto_pulsar_tc_connect_response, error, 2, "error", ENUM,
        .names = proto_pulsar_server_error_names),
    MAY(struct proto_pulsar_tc_connect_response, message, 3, "message", STRING),
};
const struct proto_pb_message proto_pulsar_tc_connect_response_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_tc_connect_response, tc_connect_response_fields);

static const struct proto_pb_field new_txn_fields[] = {
    MUST(struct proto_pulsar_new_txn, request_id, 1, "request_id", UINT64),
    MAY(struct proto_pulsar_new_txn, txn_ttl_millis, 2, "txn_ttl_millis", UINT64),
    MAY(struct proto_pulsar_new_txn, tc_id, 3, "tc_id", UINT64),
    MAY(struct proto_pulsar_new_txn, scalable, 4, "scalable", BOOL),
};
const struct proto_pb_message proto_pulsar_new_txn_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_new_txn, new_txn_fields);

static const struct proto_pb_field txn_response_fields[] = {
    MUST(struct proto_pulsar_txn_response, request_id, 1, "request_id", UINT64),
    MAY(struct proto_pulsar_txn_response, txnid_least_bits, 2, "txnid_least_bits", UINT64),
    MAY(struct proto_pulsar_txn_response, txnid_most_bits, 3, "txnid_most_bits", UINT64),
    MAY(struct proto_pulsar_txn_response, error, 4, "error", ENUM,
        .names = proto_pulsar_server_error_names),
    MAY(struct proto_pulsar_txn_response, message, 5, "message", STRING),
};
const struct proto_pb_message proto_pulsar_txn_response_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_txn_response, txn_response_fields);

static const struct proto_pb_field add_partition_to_txn_fields[] = {
    MUST(struct proto_pulsar_add_partition_to_txn, request_id, 1, "request_id", UINT64),
    MAY(struct proto_pulsar_add_partition_to_txn, txnid_least_bits, 2, "txnid_least_bits", UINT64),
    MAY(struct proto_pulsar_add_partition_to_txn, txnid_most_bits, 3, "txnid_most_bits", UINT64),
    LIST(struct proto_pulsar_add_partition_to_txn, partitions, partitions_count, 4, "partitions",
         STRING),
    MAY(struct proto_pulsar_add_partition_to_txn, scalable, 5, "scalable", BOOL),
};
const struct proto_pb_message proto_pulsar_add_partition_to_txn_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_add_partition_to_txn, add_partition_to_txn_fields);

static const struct proto_pb_field txn_subscription_fields[] = {
    MUST(struct proto_pulsar_txn_subscription, topic, 1, "topic", STRING),
    MUST(struct proto_pulsar_txn_subscription, subscription, 2, "subscription", STRING),
};
const struct proto_pb_message proto_pulsar_txn_subscription_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_txn_subscription, txn_subscription_fields);

static const struct proto_pb_field add_subscription_to_txn_fields[] = {
    MUST(struct proto_pulsar_add_subscription_to_txn, request_id, 1, "request_id", UINT64),
    MAY(struct proto_pulsar_add_subscription_to_txn, txnid_least_bits, 2, "txnid_least_bits",
        UINT64),
    MAY(struct proto_pulsar_add_subscription_to_txn, txnid_most_bits, 3, "txnid_most_bits", UINT64),
    LIST(struct proto_pulsar_add_subscription_to_txn, subscription, subscription_count, 4,
         "subscription", OF(txn_subscription)),
    MAY(struct proto_pulsar_add_subscription_to_txn, scalable, 5, "scalable", BOOL),
};
const struct proto_pb_message proto_pulsar_add_subscription_to_txn_message = PROTO_PB_MESSAGE_OF(
    struct proto_pulsar_add_subscription_to_txn, add_subscription_to_txn_fields);

static const struct proto_pb_field end_txn_fields[] = {
    MUST(struct proto_pulsar_end_txn, request_id, 1, "request_id", UINT64),
    MAY(struct proto_pulsar_end_txn, txnid_least_bits, 2, "txnid_least_bits", UINT64),
    MAY(struct proto_pulsar_end_txn, txnid_most_bits, 3, "txnid_most_bits", UINT64),
    MAY(struct proto_pulsar_end_txn, txn_action, 4, "txn_action", ENUM,
        .names = proto_pulsar_txn_action_names),
    MAY(struct proto_pulsar_end_txn, scalable, 5, "scalable", BOOL),
};
const struct proto_pb_message proto_pulsar_end_txn_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_end_txn, end_txn_fields);

static const struct proto_pb_field end_txn_on_partition_fields[] = {
    MUST(struct proto_pulsar_end_txn_on_partition, request_id, 1, "request_id", UINT64),
    MAY(struct proto_pulsar_end_txn_on_partition, txnid_least_bits, 2, "txnid_least_bits", UINT64),
    MAY(struct proto_pulsar_end_txn_on_partition, txnid_most_bits, 3, "txnid_most_bits", UINT64),
    MAY(struct proto_pulsar_end_txn_on_partition, topic, 4, "topic", STRING),
    MAY(struct proto_pulsar_end_txn_on_partition, txn_action, 5, "txn_action", ENUM,
        .names = proto_pulsar_txn_action_names),
    MAY(struct proto_pulsar_end_txn_on_partition, txnid_least_bits_of_low_watermark, 6,
        "txnid_least_bits_of_low_watermark", UINT64),
};
const struct proto_pb_message proto_pulsar_end_txn_on_partition_message =
    PROTO_PB_MESSAGE_OF(struct proto_pulsar_end_txn_on_partition, end_txn_on_partition_fields);

static const struct proto_pb_field end_txn_on_subscription_fields[] = {
    MUST(struct proto_pulsar_end_txn_on_subscription, request_id, 1, "request_id", UINT64),
    MAY(struct proto_pulsar_end_txn_on_subscription, txnid_least_bits, 2, "txnid_least_bits",
        UINT64),
    MAY(struct proto_pulsar_end_txn_on_subscription, txnid_most_bits, 3, "txnid_most_bits", UINT64),
    MAY(struct proto_pulsar_end_txn_on_subscription, subscription, 4, "subscription",
        OF(txn_subscription)),
    MAY(struct proto_pulsar_end_txn_on_subscription, txn_action, 5, "txn_action", ENUM,
        .names = proto_pulsar_txn_action_names),
    MAY(struct proto_pulsar_end_txn_on_subscription, txnid_least_bits_of_low_watermark, 6,
        "txnid_least_bits_of_low_watermark", UINT64),
};
const struct proto_pb_message proto_pulsar_end_txn_on_subscription_message = PROTO_PB_MESSAGE_OF(
    struct proto_pulsar_end_txn_on_subscription, end_txn_on_subscription_fields);
