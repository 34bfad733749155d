#include "proto/pulsar/pulsar_frequent.h"

enum { VARINT = 0, LENGTH = 2 };

// ENCODING

static uint8_t *number_put(uint8_t *at, unsigned field, uint64_t value) {
    *at++ = (uint8_t)(field << 3 | VARINT);
    for (; value >= 0x80; value >>= 7) *at++ = (uint8_t)(value | 0x80);
    *at++ = (uint8_t)value;
    return at;
}

// Whether the id has none of the fields that are rare in these commands.
static bool id_has_only_common_fields(const struct proto_pulsar_id *id) {
    return !id->has_batch_index && !id->has_batch_size && !id->has_first_chunk_message_id &&
           !id->ack_set_count;
}

// Writes an id as a field. Its size always fits into one byte.
static uint8_t *id_put(uint8_t *at, unsigned field, const struct proto_pulsar_id *id) {
    *at++ = (uint8_t)(field << 3 | LENGTH);
    uint8_t *begin = at + 1;
    uint8_t *end = number_put(number_put(begin, 1, id->ledger_id), 2, id->entry_id);
    if (id->has_partition) end = number_put(end, 3, (uint64_t)(int64_t)id->partition);
    *at = (uint8_t)(end - begin);
    return end;
}

static uint8_t *receipt_put(uint8_t *at, const struct proto_pulsar_send_receipt *receipt) {
    at = number_put(number_put(at, 1, receipt->producer_id), 2, receipt->sequence_id);
    if (receipt->has_message_id) at = id_put(at, 3, &receipt->message_id);
    if (receipt->has_highest_sequence_id) at = number_put(at, 4, receipt->highest_sequence_id);
    return at;
}

static uint8_t *message_put(uint8_t *at, const struct proto_pulsar_message *message) {
    at = id_put(number_put(at, 1, message->consumer_id), 2, &message->message_id);
    if (message->has_redelivery_count) at = number_put(at, 3, message->redelivery_count);
    if (message->has_consumer_epoch) at = number_put(at, 5, message->consumer_epoch);
    return at;
}

size_t proto_pulsar_frequent_encode(const struct proto_pulsar_command *command,
                                    uint8_t body[PROTO_PULSAR_FREQUENT_MAX]) {
    if (command->type == PROTO_PULSAR_SEND_RECEIPT &&
        id_has_only_common_fields(&command->send_receipt.message_id))
        return (size_t)(receipt_put(body, &command->send_receipt) - body);
    if (command->type == PROTO_PULSAR_MESSAGE &&
        id_has_only_common_fields(&command->message.message_id) && !command->message.ack_set_count)
        return (size_t)(message_put(body, &command->message) - body);
    return 0;
}

// DECODING

// Stores a field of SEND. Returns false for a field that the tables have to decode.
static bool send_field_set(struct proto_pulsar_send *send, unsigned tag, uint64_t value) {
    switch (tag) {
    case 1 << 3 | VARINT: send->producer_id = value; return true;
    case 2 << 3 | VARINT: send->sequence_id = value; return true;
    case 3 << 3 | VARINT:
        send->num_messages = (int32_t)value;
        send->has_num_messages = true;
        return true;
    case 6 << 3 | VARINT:
        send->highest_sequence_id = value;
        send->has_highest_sequence_id = true;
        return true;
    case 7 << 3 | VARINT: send->is_chunk = value; return send->has_is_chunk = true;
    case 8 << 3 | VARINT: send->marker = value; return send->has_marker = true;
    default: return false;
    }
}

bool proto_pulsar_frequent_decode(struct rt_bytes body, struct proto_pulsar_command *command) {
    enum { REQUIRED = 1 << 1 | 1 << 2 };
    if (command->type != PROTO_PULSAR_SEND) return false;
    struct rt_reader r = rt_reader_over(body);
    unsigned seen = 0;
    command->send = (struct proto_pulsar_send){.num_messages = 1};
    while (rt_reader_left(&r)) {
        unsigned tag = rt_read_u8(&r);
        if (!send_field_set(&command->send, tag, rt_read_varint(&r))) return false;
        seen |= 1u << (tag >> 3);
    }
    return !rt_reader_failed(&r) && (seen & REQUIRED) == REQUIRED;
}
