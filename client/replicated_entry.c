#include "client/replicated_entry.h"

#include "proto/pulsar/metadata_fields.h"
#include "proto/pulsar/pulsar.h"

// Fields of MessageMetadata.
enum {
    PRODUCER_NAME = 1,
    SEQUENCE_ID = 2,
    PROPERTIES = 4,
    REPLICATED_FROM = 5,
    NUM_MESSAGES_IN_BATCH = 11,
    SCHEMA_VERSION = 16,
    MARKER_TYPE = 20,
    TXNID_LEAST_BITS = 22,
    TXNID_MOST_BITS = 23,
    TOTAL_CHUNK_MSG_SIZE = 28,
    SOURCE_TIME = 1010,  // our own from here; broker/forms/version.c reads them
    SOURCE_LAST = 1013   // copies from release 0.4 may have the fields up to here
};

enum { REPLICATION_MARKER_FIRST = 10, REPLICATION_MARKER_LAST = 13 };

// Fields of KeyValue. The date of the source's ledger and the four numbers of the history are
// Geminga's own: other brokers and clients ignore them.
enum { KEY = 1, LEDGER_DATE = 1000, HISTORY_FIRST = 1001 };

static const char position_key[] = "__MSG_PROP_REPL_SOURCE_POSITION";

static void bytes_write(struct rt_writer *w, uint32_t number, struct rt_bytes bytes) {
    rt_write_varint(w, number << 3 | PROTO_PB_LENGTH);
    rt_write_varint(w, bytes.size);
    rt_write_bytes(w, bytes);
}

static void number_write(struct rt_writer *w, uint32_t number, uint64_t value) {
    rt_write_varint(w, number << 3 | PROTO_PB_VARINT);
    rt_write_varint(w, value);
}

static void confirmed_and_gone_write(struct rt_writer *w, const struct client_entry *source) {
    const int64_t numbers[] = {source->confirmed_ledger, source->confirmed_entry,
                               source->gone_ledger, source->gone_entry};
    for (uint32_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        number_write(w, HISTORY_FIRST + i, (uint64_t)numbers[i]);
}

// The receiving cluster recognises copies by the position of the entry in its source topic.
static void source_position_write(struct rt_writer *w, const struct client_entry *source) {
    struct rt_buf position = {0}, encoded = {0};
    if (source->ledger < 0) return bytes_write(w, REPLICATED_FROM, source->replicated_from);
    struct rt_writer property_writer = rt_writer_into(&encoded);
    rt_buf_print(&position, "%lld:%lld", (long long)source->ledger, (long long)source->entry);
    struct proto_pulsar_property property = {.key = rt_bytes_of(position_key),
                                             .value = rt_buf_bytes(&position)};
    proto_pb_encode(&proto_pulsar_property_message, &property, &property_writer);
    if (source->ledger_ms) number_write(&property_writer, LEDGER_DATE, source->ledger_ms);
    if (source->has_history) confirmed_and_gone_write(&property_writer, source);
    bytes_write(w, PROPERTIES, rt_buf_bytes(&encoded));
    bytes_write(w, REPLICATED_FROM, source->replicated_from);
    if (source->time_us) number_write(w, SOURCE_TIME, source->time_us);
    rt_buf_fini(&position);
    rt_buf_fini(&encoded);
}

// Whether the field is the position property of an earlier replication. A replicated message that
// is published again, as a dead letter for example, still has it.
static bool is_old_position_property(const struct proto_pb_item *item) {
    struct proto_pb_item part;
    if (item->number != PROPERTIES || item->wire != PROTO_PB_LENGTH) return false;
    struct rt_reader pair = rt_reader_over(item->bytes);
    while (proto_pb_next(&pair, &part)) {
        if (part.number == KEY && rt_bytes_equal(part.bytes, rt_bytes_of(position_key)))
            return true;
    }
    return false;
}

static void metadata_field_read(const struct proto_pb_item *item,
                                struct client_replicated_entry *made) {
    int32_t value = (int32_t)item->value;
    switch (item->number) {
    case SEQUENCE_ID: made->sequence_id = item->value; break;
    case NUM_MESSAGES_IN_BATCH: made->message_count = value; break;
    case TOTAL_CHUNK_MSG_SIZE: made->is_chunk = value > 1; break;
    case MARKER_TYPE:
        made->is_marker = true;
        made->is_replication_marker =
            value >= REPLICATION_MARKER_FIRST && value <= REPLICATION_MARKER_LAST;
        break;
    default: break;
    }
}

static bool is_unnumbered(struct rt_bytes metadata) {
    struct rt_reader r = rt_reader_over(metadata);
    struct proto_pb_item item;
    while (proto_pb_next(&r, &item)) {
        if (item.number == PROTO_METADATA_HIGHEST_SEQUENCE_ID)
            return item.value == PROTO_METADATA_UNNUMBERED;
    }
    return false;
}

// Gives an unnumbered entry a producer name and a sequence id from its position. Otherwise the
// destination would drop it as a duplicate. The name has the ledger's id and date, since a restore
// reuses ids.
static void producer_and_sequence_write(struct rt_writer *w, const struct client_entry *source) {
    struct rt_buf name = {0};
    rt_buf_append(&name, source->replicated_from);
    rt_buf_print(&name, "-ledger-%lld-%llu", (long long)source->ledger,
                 (unsigned long long)source->ledger_ms);
    bytes_write(w, PRODUCER_NAME, rt_buf_bytes(&name));
    number_write(w, SEQUENCE_ID, (uint64_t)source->entry);
    rt_buf_fini(&name);
}

// Copies the fields one by one, so that fields which this version does not know are kept.
static rt_err metadata_write(struct rt_bytes metadata, const struct client_entry *source,
                             enum client_copy_check check, struct client_replicated_entry *made,
                             struct rt_writer *w) {
    struct rt_reader r = rt_reader_over(metadata);
    struct proto_pb_item item;
    bool has_origin = source->is_final;
    bool renumbers = check == CLIENT_BY_SEQUENCE && !source->is_final && !source->is_shadow &&
                     source->ledger >= 0 && is_unnumbered(metadata);
    if (renumbers) {
        producer_and_sequence_write(w, source);
        made->sequence_id = (uint64_t)source->entry;
    }
    for (;;) {
        size_t from = metadata.size - rt_reader_left(&r);
        bool has_field = proto_pb_next(&r, &item);
        if (!has_origin && (!has_field || item.number > PROPERTIES)) {
            source_position_write(w, source);
            has_origin = true;
        }
        if (!has_field) return rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
        if (renumbers && (item.number == PRODUCER_NAME || item.number == SEQUENCE_ID)) continue;
        metadata_field_read(&item, made);
        if (source->is_final) continue;
        bool is_txn = item.number == TXNID_LEAST_BITS || item.number == TXNID_MOST_BITS;
        if (is_txn || item.number == REPLICATED_FROM ||
            (item.number >= SOURCE_TIME && item.number <= SOURCE_LAST) ||
            is_old_position_property(&item))
            continue;
        if (item.number == SCHEMA_VERSION && source->schema_version.size)
            bytes_write(w, SCHEMA_VERSION, source->schema_version);
        else
            rt_write_bytes(
                w, RT_BYTES(metadata.data + from, metadata.size - rt_reader_left(&r) - from));
    }
}

rt_err client_replicated_entry_build(const struct client_entry *source,
                                     enum client_copy_check check,
                                     struct client_replicated_entry *made) {
    struct proto_pulsar_entry parts;
    struct rt_buf metadata = {0};
    struct rt_writer w = rt_writer_into(&metadata);
    *made = (struct client_replicated_entry){.message_count = 1};
    rt_err err = proto_pulsar_entry_decode(rt_slice_bytes(source->bytes), &parts);
    // The new checksum would hide damage, so the old one is checked.
    if (!err && !source->is_final && !proto_pulsar_entry_is_intact(&parts)) err = RT_ECORRUPT;
    if (!err) err = metadata_write(parts.metadata, source, check, made, &w);
    if (!err) made->payload = parts.payload;
    if (!err && source->is_final) {
        rt_buf_append(&made->head,
                      RT_BYTES(parts.message.data, parts.message.size - parts.payload.size));
    } else if (!err) {
        struct rt_writer head = rt_writer_into(&made->head);
        proto_pulsar_entry_head_encode(rt_buf_bytes(&metadata), parts.payload, &head);
    }
    rt_buf_fini(&metadata);
    return err;
}
