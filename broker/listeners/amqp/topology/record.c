#include "broker/listeners/amqp/topology/record.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "proto/amqp/tables.h"
#include "runtime/digest/sha256.h"
#include "runtime/text/base64.h"
#include "runtime/text/hex.h"

enum { FORMAT_VERSION = 1, DIGEST_BYTES = 16 };

void amqp_record_encode(const struct amqp_record *record, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_u8(&w, FORMAT_VERSION);
    rt_write_u8(&w, (uint8_t)record->kind);
    rt_write_u8(&w, record->flags);
    proto_amqp_write_short(&w, record->name);
    proto_amqp_write_long(&w, record->arguments);
    switch (record->kind) {
    case AMQP_RECORD_EXCHANGE:
        rt_write_be64(&w, record->id);
        return proto_amqp_write_short(&w, record->type);
    case AMQP_RECORD_QUEUE:
    case AMQP_RECORD_TOMBSTONE:
        rt_write_be64(&w, record->id);
        rt_write_be64(&w, record->owner);
        rt_write_be32(&w, record->loop);
        proto_amqp_write_long(&w, record->broker);
        if (record->kind == AMQP_RECORD_TOMBSTONE) rt_write_bytes(&w, record->bindings);
        return;
    case AMQP_RECORD_BINDING:
        rt_write_be64(&w, record->source_id);
        return rt_write_be64(&w, record->destination_id);
    case AMQP_RECORD_DEFAULTS: return;
    case AMQP_RECORD_POLICY:
        rt_write_be32(&w, (uint32_t)record->priority);
        proto_amqp_write_short(&w, record->apply_to);
        return proto_amqp_write_long(&w, record->pattern);
    }
}

// Returns false for an unknown kind or an impossible id.
static bool kind_members_read(struct rt_reader *r, struct amqp_record *record) {
    switch (record->kind) {
    case AMQP_RECORD_EXCHANGE:
        record->id = rt_read_be64(r);
        record->type = proto_amqp_read_short(r);
        return record->id >= AMQP_BUILT_IN_IDS;
    case AMQP_RECORD_QUEUE:
    case AMQP_RECORD_TOMBSTONE:
        record->id = rt_read_be64(r);
        record->owner = rt_read_be64(r);
        record->loop = rt_read_be32(r);
        record->broker = proto_amqp_read_long(r);
        if (record->kind == AMQP_RECORD_TOMBSTONE) record->bindings = rt_read_rest(r);
        return record->id >= AMQP_BUILT_IN_IDS;
    case AMQP_RECORD_BINDING:
        record->source_id = rt_read_be64(r);
        record->destination_id = rt_read_be64(r);
        return true;
    case AMQP_RECORD_DEFAULTS:
        return rt_bytes_equal(record->name, RT_BYTES_LITERAL(AMQP_DEFAULTS_NAME));
    case AMQP_RECORD_POLICY:
        record->priority = (int32_t)rt_read_be32(r);
        record->apply_to = proto_amqp_read_short(r);
        record->pattern = proto_amqp_read_long(r);
        return true;
    }
    return false;
}

rt_err amqp_record_decode(struct rt_bytes data, struct amqp_record *record) {
    struct rt_reader r = rt_reader_over(data);
    if (rt_read_u8(&r) != FORMAT_VERSION) return RT_ECORRUPT;
    *record = (struct amqp_record){.kind = rt_read_u8(&r)};
    record->flags = rt_read_u8(&r);
    record->name = proto_amqp_read_short(&r);
    record->arguments = proto_amqp_read_long(&r);
    if (!kind_members_read(&r, record) || rt_reader_failed(&r)) return RT_ECORRUPT;
    return proto_amqp_table_is_valid(record->arguments) ? RT_OK : RT_ECORRUPT;
}

static void identity_write(const struct amqp_record *record, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    proto_amqp_write_short(&w, record->name);
    if (record->kind == AMQP_RECORD_TOMBSTONE) rt_write_be64(&w, record->id);
    if (record->kind == AMQP_RECORD_POLICY)
        rt_write_u8(&w, record->flags & AMQP_RECORD_OF_OPERATOR);
    if (record->kind != AMQP_RECORD_BINDING) return;
    rt_write_be64(&w, record->source_id);
    rt_write_be64(&w, record->destination_id);
    proto_amqp_table_canonicalize(out, record->arguments);
}

struct amqp_key amqp_record_key(const struct amqp_record *record) {
    uint8_t digest[RT_SHA256_SIZE];
    struct rt_buf text = {0};
    struct amqp_key key = {{0}};
    identity_write(record, &text);
    rt_sha256_of(rt_buf_bytes(&text), digest);
    rt_buf_clear(&text);
    rt_buf_print(&text, AMQP_RECORD_PREFIX "%c", (char)record->kind);
    rt_base64_encode_url(RT_BYTES(digest, DIGEST_BYTES), &text);
    assert(text.size == AMQP_KEY_SIZE);
    memcpy(key.text, text.data, AMQP_KEY_SIZE);
    rt_buf_fini(&text);
    return key;
}

uint64_t amqp_id_parse(struct rt_bytes text) {
    uint64_t id = 0;
    for (size_t i = 0; i < AMQP_ID_DIGITS; i++) {
        const int digit = i < text.size ? rt_hex_digit(text.data[i]) : -1;
        if (digit < 0) return 0;
        id = id * 16 + (unsigned)digit;
    }
    return id;
}

struct amqp_key amqp_marker_key(uint64_t id) {
    struct amqp_key key;
    snprintf(key.text, sizeof(key.text), "amqp-%016" PRIx64, id);
    return key;
}
