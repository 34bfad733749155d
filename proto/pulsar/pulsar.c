#include "proto/pulsar/pulsar.h"

#include <assert.h>
#include <stddef.h>

#include "proto/protobuf/decode_limit.h"
#include "proto/pulsar/pulsar_frequent.h"

static const struct proto_pb_message empty = {0};

static const struct {
    const char *name;
    const struct proto_pb_message *body;
} types[PROTO_PULSAR_TYPES] = {
    [PROTO_PULSAR_CONNECT] = {"CONNECT", &proto_pulsar_connect_message},
    [PROTO_PULSAR_CONNECTED] = {"CONNECTED", &proto_pulsar_connected_message},
    [PROTO_PULSAR_SUBSCRIBE] = {"SUBSCRIBE", &proto_pulsar_subscribe_message},
    [PROTO_PULSAR_PRODUCER] = {"PRODUCER", &proto_pulsar_producer_message},
    [PROTO_PULSAR_SEND] = {"SEND", &proto_pulsar_send_message},
    [PROTO_PULSAR_SEND_RECEIPT] = {"SEND_RECEIPT", &proto_pulsar_send_receipt_message},
    [PROTO_PULSAR_SEND_ERROR] = {"SEND_ERROR", &proto_pulsar_send_error_message},
    [PROTO_PULSAR_MESSAGE] = {"MESSAGE", &proto_pulsar_message_message},
    [PROTO_PULSAR_ACK] = {"ACK", &proto_pulsar_ack_message},
    [PROTO_PULSAR_FLOW] = {"FLOW", &proto_pulsar_flow_message},
    [PROTO_PULSAR_UNSUBSCRIBE] = {"UNSUBSCRIBE", &proto_pulsar_unsubscribe_message},
    [PROTO_PULSAR_SUCCESS] = {"SUCCESS", &proto_pulsar_success_message},
    [PROTO_PULSAR_ERROR] = {"ERROR", &proto_pulsar_error_message},
    [PROTO_PULSAR_CLOSE_PRODUCER] = {"CLOSE_PRODUCER", &proto_pulsar_close_producer_message},
    [PROTO_PULSAR_CLOSE_CONSUMER] = {"CLOSE_CONSUMER", &proto_pulsar_close_consumer_message},
    [PROTO_PULSAR_PRODUCER_SUCCESS] = {"PRODUCER_SUCCESS", &proto_pulsar_producer_success_message},
    [PROTO_PULSAR_PING] = {"PING", &empty},
    [PROTO_PULSAR_PONG] = {"PONG", &empty},
    [PROTO_PULSAR_REDELIVER_UNACKNOWLEDGED_MESSAGES] = {"REDELIVER_UNACKNOWLEDGED_MESSAGES",
                                                        &proto_pulsar_redeliver_message},
    [PROTO_PULSAR_PARTITIONED_METADATA] = {"PARTITIONED_METADATA",
                                           &proto_pulsar_partitions_message},
    [PROTO_PULSAR_PARTITIONED_METADATA_RESPONSE] = {"PARTITIONED_METADATA_RESPONSE",
                                                    &proto_pulsar_partitions_response_message},
    [PROTO_PULSAR_LOOKUP] = {"LOOKUP", &proto_pulsar_lookup_message},
    [PROTO_PULSAR_LOOKUP_RESPONSE] = {"LOOKUP_RESPONSE", &proto_pulsar_lookup_response_message},
    [PROTO_PULSAR_CONSUMER_STATS] = {"CONSUMER_STATS", &proto_pulsar_consumer_stats_message},
    [PROTO_PULSAR_CONSUMER_STATS_RESPONSE] = {"CONSUMER_STATS_RESPONSE",
                                              &proto_pulsar_consumer_stats_response_message},
    [PROTO_PULSAR_REACHED_END_OF_TOPIC] = {"REACHED_END_OF_TOPIC",
                                           &proto_pulsar_end_of_topic_message},
    [PROTO_PULSAR_SEEK] = {"SEEK", &proto_pulsar_seek_message},
    [PROTO_PULSAR_GET_LAST_MESSAGE_ID] = {"GET_LAST_MESSAGE_ID", &proto_pulsar_last_id_message},
    [PROTO_PULSAR_GET_LAST_MESSAGE_ID_RESPONSE] = {"GET_LAST_MESSAGE_ID_RESPONSE",
                                                   &proto_pulsar_last_id_response_message},
    [PROTO_PULSAR_ACTIVE_CONSUMER_CHANGE] = {"ACTIVE_CONSUMER_CHANGE",
                                             &proto_pulsar_active_change_message},
    [PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE] = {"GET_TOPICS_OF_NAMESPACE",
                                              &proto_pulsar_topics_message},
    [PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE_RESPONSE] = {"GET_TOPICS_OF_NAMESPACE_RESPONSE",
                                                       &proto_pulsar_topics_response_message},
    [PROTO_PULSAR_GET_SCHEMA] = {"GET_SCHEMA", &proto_pulsar_get_schema_message},
    [PROTO_PULSAR_GET_SCHEMA_RESPONSE] = {"GET_SCHEMA_RESPONSE",
                                          &proto_pulsar_get_schema_response_message},
    [PROTO_PULSAR_AUTH_CHALLENGE] = {"AUTH_CHALLENGE", &proto_pulsar_auth_challenge_message},
    [PROTO_PULSAR_AUTH_RESPONSE] = {"AUTH_RESPONSE", &proto_pulsar_auth_response_message},
    [PROTO_PULSAR_ACK_RESPONSE] = {"ACK_RESPONSE", &proto_pulsar_ack_response_message},
    [PROTO_PULSAR_GET_OR_CREATE_SCHEMA] = {"GET_OR_CREATE_SCHEMA",
                                           &proto_pulsar_get_or_create_schema_message},
    [PROTO_PULSAR_GET_OR_CREATE_SCHEMA_RESPONSE] =
        {"GET_OR_CREATE_SCHEMA_RESPONSE", &proto_pulsar_get_or_create_schema_response_message},
    [PROTO_PULSAR_NEW_TXN] = {"NEW_TXN", &proto_pulsar_new_txn_message},
    [PROTO_PULSAR_NEW_TXN_RESPONSE] = {"NEW_TXN_RESPONSE", &proto_pulsar_txn_response_message},
    [PROTO_PULSAR_ADD_PARTITION_TO_TXN] = {"ADD_PARTITION_TO_TXN",
                                           &proto_pulsar_add_partition_to_txn_message},
    [PROTO_PULSAR_ADD_PARTITION_TO_TXN_RESPONSE] = {"ADD_PARTITION_TO_TXN_RESPONSE",
                                                    &proto_pulsar_txn_response_message},
    [PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN] = {"ADD_SUBSCRIPTION_TO_TXN",
                                              &proto_pulsar_add_subscription_to_txn_message},
    [PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN_RESPONSE] = {"ADD_SUBSCRIPTION_TO_TXN_RESPONSE",
                                                       &proto_pulsar_txn_response_message},
    [PROTO_PULSAR_END_TXN] = {"END_TXN", &proto_pulsar_end_txn_message},
    [PROTO_PULSAR_END_TXN_RESPONSE] = {"END_TXN_RESPONSE", &proto_pulsar_txn_response_message},
    [PROTO_PULSAR_END_TXN_ON_PARTITION] = {"END_TXN_ON_PARTITION",
                                           &proto_pulsar_end_txn_on_partition_message},
    [PROTO_PULSAR_END_TXN_ON_PARTITION_RESPONSE] = {"END_TXN_ON_PARTITION_RESPONSE",
                                                    &proto_pulsar_txn_response_message},
    [PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION] = {"END_TXN_ON_SUBSCRIPTION",
                                              &proto_pulsar_end_txn_on_subscription_message},
    [PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION_RESPONSE] = {"END_TXN_ON_SUBSCRIPTION_RESPONSE",
                                                       &proto_pulsar_txn_response_message},
    [PROTO_PULSAR_TC_CLIENT_CONNECT_REQUEST] = {"TC_CLIENT_CONNECT_REQUEST",
                                                &proto_pulsar_tc_connect_message},
    [PROTO_PULSAR_TC_CLIENT_CONNECT_RESPONSE] = {"TC_CLIENT_CONNECT_RESPONSE",
                                                 &proto_pulsar_tc_connect_response_message},
    [PROTO_PULSAR_WATCH_TOPIC_LIST] = {"WATCH_TOPIC_LIST", &proto_pulsar_watch_topics_message},
    [PROTO_PULSAR_WATCH_TOPIC_LIST_SUCCESS] = {"WATCH_TOPIC_LIST_SUCCESS",
                                               &proto_pulsar_watch_topics_success_message},
    [PROTO_PULSAR_WATCH_TOPIC_UPDATE] = {"WATCH_TOPIC_UPDATE",
                                         &proto_pulsar_watch_topics_update_message},
    [PROTO_PULSAR_WATCH_TOPIC_LIST_CLOSE] = {"WATCH_TOPIC_LIST_CLOSE",
                                             &proto_pulsar_watch_topics_close_message},
    [PROTO_PULSAR_TOPIC_MIGRATED] = {"TOPIC_MIGRATED", &proto_pulsar_topic_migrated_message},
    [PROTO_PULSAR_SCALABLE_TOPIC_LOOKUP] = {"SCALABLE_TOPIC_LOOKUP",
                                            &proto_pulsar_layout_lookup_message},
    [PROTO_PULSAR_SCALABLE_TOPIC_UPDATE] = {"SCALABLE_TOPIC_UPDATE",
                                            &proto_pulsar_layout_update_message},
    [PROTO_PULSAR_SCALABLE_TOPIC_CLOSE] = {"SCALABLE_TOPIC_CLOSE",
                                           &proto_pulsar_scalable_request_message},
    [PROTO_PULSAR_SCALABLE_TOPIC_SUBSCRIBE] = {"SCALABLE_TOPIC_SUBSCRIBE",
                                               &proto_pulsar_scalable_request_message},
    [PROTO_PULSAR_SCALABLE_TOPIC_SUBSCRIBE_RESPONSE] = {"SCALABLE_TOPIC_SUBSCRIBE_RESPONSE",
                                                        &proto_pulsar_subscribe_refusal_message},
    [PROTO_PULSAR_WATCH_SCALABLE_TOPICS] = {"WATCH_SCALABLE_TOPICS",
                                            &proto_pulsar_scalable_request_message},
    [PROTO_PULSAR_WATCH_SCALABLE_TOPICS_UPDATE] = {"WATCH_SCALABLE_TOPICS_UPDATE",
                                                   &proto_pulsar_watch_refusal_message},
    [PROTO_PULSAR_WATCH_SCALABLE_TOPICS_CLOSE] = {"WATCH_SCALABLE_TOPICS_CLOSE",
                                                  &proto_pulsar_scalable_request_message},
    [PROTO_PULSAR_SCALABLE_TOPIC_UNSUBSCRIBE] = {"SCALABLE_TOPIC_UNSUBSCRIBE",
                                                 &proto_pulsar_scalable_request_message},
};

enum { TYPE_FIELD = 1 };

const char *proto_pulsar_type_name(enum proto_pulsar_type type) {
    unsigned at = (unsigned)type;
    return at < PROTO_PULSAR_TYPES && types[at].name ? types[at].name : "unknown";
}

// All members of the union have the same address, so that of `connect` is the address of every
// body.
static void *body_of(struct proto_pulsar_command *command) {
    return (char *)command + offsetof(struct proto_pulsar_command, connect);
}

static const void *body_to_send(const struct proto_pulsar_command *command) {
    return (const char *)command + offsetof(struct proto_pulsar_command, connect);
}

// FRAMES

rt_err proto_pulsar_frame_decode(struct rt_bytes packet, struct proto_pulsar_frame *frame) {
    struct rt_reader r = rt_reader_over(packet);
    uint32_t size = rt_read_be32(&r);
    if (rt_reader_failed(&r) || size > rt_reader_left(&r)) return RT_EPROTO;
    frame->command = rt_read_bytes(&r, size);
    frame->entry = rt_read_bytes(&r, rt_reader_left(&r));
    return RT_OK;
}

// Every known client sends the type first, but protobuf does not guarantee that order.
static rt_err type_read(struct rt_bytes bytes, uint64_t *type) {
    struct rt_reader r = rt_reader_over(bytes);
    struct proto_pb_item item;
    bool found = false;
    while (!found && proto_pb_next(&r, &item)) {
        found = item.number == TYPE_FIELD && item.wire == PROTO_PB_VARINT;
        if (found) *type = item.value;
    }
    return found ? RT_OK : RT_EPROTO;
}

// Fast path for a command with only its type and its body. Handles types below 16, whose tags have
// one byte.
static bool command_peek_fast_path(struct rt_bytes bytes, enum proto_pulsar_type *type,
                                   struct rt_bytes *body) {
    struct rt_reader r = rt_reader_over(bytes);
    if (rt_read_u8(&r) != (TYPE_FIELD << 3 | PROTO_PB_VARINT)) return false;
    unsigned number = rt_read_u8(&r);
    if (number >= 16 || rt_read_u8(&r) != (number << 3 | PROTO_PB_LENGTH)) return false;
    uint64_t size = rt_read_varint(&r);
    if (rt_reader_failed(&r) || size != rt_reader_left(&r) || !types[number].name) return false;
    *type = (enum proto_pulsar_type)number;
    *body = rt_read_rest(&r);
    return true;
}

rt_err proto_pulsar_command_peek(struct rt_bytes bytes, enum proto_pulsar_type *type,
                                 struct rt_bytes *body) {
    uint64_t number;
    bool found = false;
    if (command_peek_fast_path(bytes, type, body)) return RT_OK;
    rt_err err = type_read(bytes, &number);
    if (err) return err;
    if (number > INT32_MAX) return RT_EPROTO;
    *type = (enum proto_pulsar_type)number;
    if (number >= PROTO_PULSAR_TYPES || !types[number].name) return RT_EUNSUPPORTED;
    struct rt_reader r = rt_reader_over(bytes);
    struct proto_pb_item item;
    while (proto_pb_next(&r, &item)) {
        if (item.number != number || item.wire != PROTO_PB_LENGTH) continue;
        *body = item.bytes;
        found = true;
    }
    return rt_reader_failed(&r) || !found ? RT_EPROTO : RT_OK;
}

rt_err proto_pulsar_command_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                   struct proto_pulsar_command *command) {
    return proto_pulsar_command_decode_within(bytes, arena, SIZE_MAX, command);
}

rt_err proto_pulsar_command_decode_within(struct rt_bytes bytes, struct rt_arena *arena,
                                          size_t arena_max, struct proto_pulsar_command *command) {
    struct rt_bytes body;
    rt_err err = proto_pulsar_command_peek(bytes, &command->type, &body);
    if (err) return err;
    if (proto_pulsar_frequent_decode(body, command)) return RT_OK;
    return proto_pb_decode_within(types[command->type].body, body, arena, arena_max,
                                  body_of(command));
}

void proto_pulsar_command_encode(const struct proto_pulsar_command *command, size_t entry_size,
                                 struct rt_writer *w) {
    unsigned type = (unsigned)command->type;
    assert(type < PROTO_PULSAR_TYPES && types[type].name);
    const struct proto_pb_message *message = types[type].body;
    uint32_t tag = type << 3 | PROTO_PB_LENGTH;
    uint8_t frequent[PROTO_PULSAR_FREQUENT_MAX];
    size_t frequent_size = proto_pulsar_frequent_encode(command, frequent);
    size_t body_size =
        frequent_size ? frequent_size : proto_pb_size(message, body_to_send(command));
    size_t size = 1 + proto_pb_varint_size(type) + proto_pb_varint_size(tag) +
                  proto_pb_varint_size(body_size) + body_size;
    assert(size + entry_size <= UINT32_MAX - sizeof(uint32_t));
    rt_write_be32(w, (uint32_t)(sizeof(uint32_t) + size + entry_size));
    rt_write_be32(w, (uint32_t)size);
    rt_write_varint(w, TYPE_FIELD << 3 | PROTO_PB_VARINT);
    rt_write_varint(w, type);
    rt_write_varint(w, tag);
    rt_write_varint(w, body_size);
    if (frequent_size)
        rt_write_bytes(w, RT_BYTES(frequent, frequent_size));
    else
        proto_pb_encode(message, body_to_send(command), w);
}
