#include "broker/forms/pulsar_batch.h"

#include <stdlib.h>

#include "broker/forms/kafka_entry.h"
#include "runtime/codec.h"
#include "runtime/text/base64.h"
#include "runtime/utf8.h"

enum {
    FEW_HEADERS = 8,  // these are compared in pairs; more are sorted
    // A larger batch gets no list of its remaining messages, since the broker cannot name that many
    // to a consumer.
    LISTED_COUNT_MAX = 1 << 16,
};

static bool is_text(struct rt_bytes bytes) {
    return rt_utf8_valid_size(bytes) == bytes.size;
}

// HEADERS. Of headers with the same name only the last is written, since clients differ in which
// duplicate they keep.

struct header {
    struct proto_kafka_record_header pair;
    bool is_replaced;
};

static int compare_positions(const void *left, const void *right) {
    const struct header *a = left, *b = right;
    return (a->pair.name.data > b->pair.name.data) - (a->pair.name.data < b->pair.name.data);
}

static int compare_names(const void *left, const void *right) {
    const struct header *a = left, *b = right;
    int order = rt_bytes_compare(a->pair.name, b->pair.name);
    return order ? order : compare_positions(a, b);
}

static void headers_mark_replaced(struct header *headers, size_t count) {
    bool sorts = count > FEW_HEADERS;
    if (sorts) qsort(headers, count, sizeof(*headers), compare_names);
    for (size_t i = 0; i + 1 < count; i++) {
        for (size_t later = i + 1; later < (sorts ? i + 2 : count); later++)
            headers[i].is_replaced |=
                rt_bytes_equal(headers[i].pair.name, headers[later].pair.name);
    }
    if (sorts) qsort(headers, count, sizeof(*headers), compare_positions);
}

// Writes a header as a property. Returns whether the header can be reconstructed from what was
// written.
static bool property_write(struct broker_form_scratch *scratch, const struct header *header,
                           struct rt_writer *w) {
    struct proto_pulsar_property property = {header->pair.name, header->pair.value};
    struct rt_buf *text = &scratch->text;
    if (header->is_replaced || !is_text(property.key)) return false;
    bool is_binary = !is_text(property.value);
    if (is_binary) {
        rt_buf_clear(text);
        rt_buf_append(text, property.key);
        rt_buf_append(text, RT_BYTES_LITERAL(".base64"));
        size_t name_size = text->size;
        rt_base64_encode(property.value, false, text);
        property.key = RT_BYTES(text->data, name_size);
        property.value = rt_bytes_skip(rt_buf_bytes(text), name_size);
    }
    form_write_property(w, PROTO_SINGLE_PROPERTIES, property);
    return !is_binary && header->pair.value.data;
}

// Writes the record's headers as properties. Returns whether all of them can be reconstructed.
static bool properties_write(struct broker_form_scratch *scratch,
                             const struct proto_kafka_record *record, struct rt_writer *w) {
    struct rt_reader r = rt_reader_over(record->headers);
    struct header header = {0};
    size_t count = 0;
    rt_buf_clear(&scratch->headers);
    for (; count < BROKER_FORM_HEADERS_MAX && proto_kafka_record_header_next(&r, &header.pair);
         count++)
        rt_buf_append(&scratch->headers, RT_BYTES(&header, sizeof(header)));
    struct header *headers = (void *)scratch->headers.data;
    bool is_exact = count == record->header_count;
    headers_mark_replaced(headers, count);
    for (size_t i = 0; i < count; i++) is_exact &= property_write(scratch, &headers[i], w);
    return is_exact;
}

// MESSAGES

static void key_write(struct broker_form_scratch *scratch, struct rt_bytes key,
                      struct rt_writer *w) {
    if (is_text(key)) return form_write_bytes(w, PROTO_SINGLE_PARTITION_KEY, key);
    rt_buf_clear(&scratch->text);
    rt_base64_encode(key, false, &scratch->text);
    form_write_bytes(w, PROTO_SINGLE_PARTITION_KEY, rt_buf_bytes(&scratch->text));
    form_write_number(w, PROTO_SINGLE_PARTITION_KEY_IS_BASE64, true);
}

static void message_write(struct broker_form_scratch *scratch,
                          const struct proto_kafka_record *record, int64_t timestamp,
                          bool must_be_exact) {
    struct rt_writer w = rt_writer_into(&scratch->built);
    size_t start = form_sized_begin(&scratch->built);
    bool is_exact = !record->header_count || properties_write(scratch, record, &w);
    if (record->key.data) key_write(scratch, record->key, &w);
    form_write_number(&w, PROTO_SINGLE_PAYLOAD_SIZE, record->value.size);
    if (timestamp > 0) form_write_number(&w, PROTO_SINGLE_EVENT_TIME, (uint64_t)timestamp);
    if (!record->value.data) form_write_number(&w, PROTO_SINGLE_NULL_VALUE, true);
    if (must_be_exact && !is_exact)
        form_write_bytes(&w, BROKER_FORM_HEADERS_FIELD, record->headers);
    if (must_be_exact && timestamp <= 0)
        form_write_number(&w, BROKER_FORM_TIMESTAMP_FIELD, (uint64_t)timestamp);
    form_sized_end(&scratch->built, start);
    rt_buf_append(&scratch->built, record->value);
}

static void placeholders_write(int32_t count, struct rt_buf *out) {
    static const uint8_t removed[] = {
        0, 0, 0, 4, PROTO_SINGLE_PAYLOAD_SIZE << 3, 0, PROTO_SINGLE_COMPACTED_OUT << 3, 1};
    for (int32_t i = 0; i < count; i++) rt_buf_append(out, RT_BYTES(removed, sizeof(removed)));
}

// Writes the records as messages, and returns how many are not placeholders. A bad record fails the
// reader.
static int32_t messages_write(struct broker_form_scratch *scratch,
                              const struct proto_kafka_batch *batch,
                              const struct broker_pulsar_options *options,
                              struct rt_reader *records) {
    struct proto_kafka_record record;
    int32_t next = 0, shown = 0;
    bool is_control = batch->attributes & PROTO_KAFKA_BATCH_CONTROL;  // KoP stores such batches
    rt_buf_clear(&scratch->built);
    while (!is_control && proto_kafka_record_next(records, &record)) {
        if (record.offset_delta < next || record.offset_delta > batch->last_offset_delta) {
            rt_reader_fail(records);
        } else {
            placeholders_write(record.offset_delta - next, &scratch->built);
            message_write(scratch, &record, proto_kafka_batch_timestamp(batch, &record),
                          options->is_exact);
            next = record.offset_delta + 1;
            shown++;
        }
    }
    placeholders_write(batch->last_offset_delta + 1 - next, &scratch->built);
    return shown;
}

// THE BATCH

static void remaining_indexes_write(struct rt_bytes plain, struct rt_writer *fields) {
    struct rt_reader r = rt_reader_over(plain);
    struct form_message message;
    for (uint32_t i = 0; form_message_next(&r, &message); i++) {
        if (!message.is_removed) form_write_number(fields, PROTO_METADATA_COMPACTED_INDEXES, i);
    }
}

// Chooses the payload's codec. It uses only LZ4 and zstd, which all of Pulsar's clients have.
static enum rt_codec codec_choose(const struct proto_kafka_batch *batch,
                                  const struct broker_pulsar_options *options, size_t size) {
    unsigned sent = batch->attributes & PROTO_KAFKA_BATCH_COMPRESSION;
    if (size > (options->size_max ? options->size_max : PROTO_PULSAR_MESSAGE_SIZE_MAX))
        return RT_CODEC_ZSTD;
    if (!options->keeps_compressed || sent == PROTO_KAFKA_UNCOMPRESSED) return RT_CODEC_NONE;
    return sent == PROTO_KAFKA_GZIP || sent == PROTO_KAFKA_ZSTD ? RT_CODEC_ZSTD : RT_CODEC_LZ4;
}

// Compresses the payload. Returns false if that does not make it smaller.
static bool payload_compress(enum rt_codec codec, struct rt_bytes plain, struct rt_buf *packed) {
    rt_buf_clear(packed);
    rt_buf_reserve(packed, plain.size);
    packed->size = rt_codec_compress(codec, plain, packed->data, plain.size);
    return packed->size != 0;
}

rt_err form_pulsar_batch_make(struct broker_form_scratch *scratch,
                              const struct proto_kafka_batch *batch,
                              const struct broker_pulsar_options *options,
                              struct rt_bytes *payload) {
    struct rt_writer fields = rt_writer_into(&scratch->metadata);
    struct rt_reader records;
    if (form_batch_expand(scratch, batch, BROKER_FORM_PLAIN_MAX, &records)) return RT_ECORRUPT;
    int32_t shown = messages_write(scratch, batch, options, &records);
    if (rt_reader_failed(&records)) return RT_ECORRUPT;
    *payload = rt_buf_bytes(&scratch->built);
    if (shown <= batch->last_offset_delta && batch->last_offset_delta < LISTED_COUNT_MAX)
        remaining_indexes_write(*payload, &fields);
    form_write_bytes(&fields, PROTO_METADATA_ORDERING_KEY, options->partition);
    form_write_number(&fields, PROTO_METADATA_UNCOMPRESSED_SIZE, payload->size);
    enum rt_codec codec = codec_choose(batch, options, scratch->metadata.size + payload->size);
    if (codec && payload_compress(codec, *payload, &scratch->packed)) {
        *payload = rt_buf_bytes(&scratch->packed);
        form_write_number(&fields, PROTO_METADATA_COMPRESSION, codec);
    }
    return RT_OK;
}
