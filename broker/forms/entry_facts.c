#include "broker/forms/entry_facts.h"

#include "broker/forms/form.h"
#include "proto/protobuf/item_inline.h"
#include "proto/pulsar/metadata_fields.h"

static void number_field_apply(const struct proto_pb_item *item, struct broker_entry_facts *facts) {
    switch (item->number) {
    case PROTO_METADATA_SEQUENCE_ID: facts->sequence = item->value; break;
    case PROTO_METADATA_PUBLISH_TIME: facts->publish_ms = facts->producer_ms = item->value; break;
    case PROTO_METADATA_PARTITION_KEY_IS_BASE64: facts->is_base64 = item->value != 0; break;
    case PROTO_METADATA_DELIVER_AT_TIME: facts->deliver_at_ms = (int64_t)item->value; break;
    case PROTO_METADATA_MARKER_TYPE:
        facts->is_marker = true;
        facts->marker = (uint32_t)item->value;
        break;
    case PROTO_METADATA_TXN_LEAST:
        facts->has_txn = true;
        facts->txn.least = item->value;
        break;
    case PROTO_METADATA_TXN_MOST: facts->txn.most = item->value; break;
    case PROTO_METADATA_CHUNK_ID: facts->is_chunk = true; break;
    case PROTO_METADATA_NUM_MESSAGES:
        facts->is_batch = true;
        facts->messages = item->value > 0 && item->value <= INT32_MAX ? (uint32_t)item->value : 1;
        break;
    default: break;
    }
}

static void bytes_field_apply(const struct proto_pb_item *item, struct broker_entry_facts *facts) {
    switch (item->number) {
    case PROTO_METADATA_PRODUCER_NAME: facts->producer = item->bytes; break;
    case PROTO_METADATA_REPLICATED_FROM: facts->is_replicated = true; break;
    case BROKER_FORM_MARK_FIELD: facts->has_form_mark = true; break;
    case PROTO_METADATA_PARTITION_KEY:
        facts->has_partition_key = true;
        facts->partition_key = item->bytes;
        break;
    case PROTO_METADATA_ORDERING_KEY:
        facts->has_ordering_key = true;
        facts->ordering_key = item->bytes;
        break;
    default: break;
    }
}

uint64_t broker_entry_time(const struct proto_pulsar_entry *entry, uint64_t publish_ms) {
    enum { BROKER_TIMESTAMP = 1 };
    struct proto_pb_item item;
    struct rt_reader r = rt_reader_over(entry->broker_metadata);
    while (proto_pb_next(&r, &item)) {
        if (item.number == BROKER_TIMESTAMP && item.value) publish_ms = item.value;
    }
    return publish_ms;
}

rt_err broker_entry_facts(struct rt_bytes entry, struct broker_entry_facts *facts) {
    struct proto_pb_item item;
    *facts = (struct broker_entry_facts){.messages = 1};
    rt_err err = proto_pulsar_entry_decode(entry, &facts->parts);
    if (err) return err;
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    while (proto_pb_next_inline(&r, &item)) {
        if (item.wire == PROTO_PB_VARINT) number_field_apply(&item, facts);
        if (item.wire == PROTO_PB_LENGTH) bytes_field_apply(&item, facts);
    }
    facts->needs_conversion = facts->is_batch && broker_form_needs_conversion(&facts->parts);
    // Ignores the transaction id of a replicated entry: Apache's brokers before 3.0.6 send the id
    // from the source cluster.
    if (facts->is_replicated) facts->has_txn = false;
    if (facts->parts.broker_metadata.size)
        facts->publish_ms = broker_entry_time(&facts->parts, facts->publish_ms);
    return rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
}
