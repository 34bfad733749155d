#include "proto/amqp/methods.h"

#include <assert.h>

#include "proto/amqp/frames.h"
#include "proto/amqp/tables.h"

// END follows the last field. UNUSED fields have no struct member: they are skipped on reading, and
// written empty.
enum type {
    END,
    U8,
    U16,
    U32,
    U64,
    SHORT,
    LONG,
    TABLE,
    BIT,
    UNUSED_SHORT,
    UNUSED_LONG,
    UNUSED_BITS
};
enum { TYPE_BITS = 4, FIELDS_MAX = 9 };

// A field is a number with its type in the low bits, and the offset of its member above them.
#define FIELD(type, member) (offsetof(struct proto_amqp_method, member) << TYPE_BITS | (type))
enum {
    VERSION_MAJOR = FIELD(U8, version_major),
    VERSION_MINOR = FIELD(U8, version_minor),
    CODE = FIELD(U16, code),
    PREFETCH_COUNT = FIELD(U16, prefetch_count),
    CHANNEL_MAX = FIELD(U16, channel_max),
    HEARTBEAT = FIELD(U16, heartbeat),
    TICKET = FIELD(U16, ticket),
    CAUSE = FIELD(U32, cause),
    MESSAGE_COUNT = FIELD(U32, message_count),
    CONSUMER_COUNT = FIELD(U32, consumer_count),
    PREFETCH_SIZE = FIELD(U32, prefetch_size),
    FRAME_MAX = FIELD(U32, frame_max),
    DELIVERY_TAG = FIELD(U64, delivery_tag),
    EXCHANGE = FIELD(SHORT, exchange),
    ROUTING_KEY = FIELD(SHORT, routing_key),
    QUEUE = FIELD(SHORT, queue),
    CONSUMER_TAG = FIELD(SHORT, consumer_tag),
    DESTINATION = FIELD(SHORT, destination),
    TYPE = FIELD(SHORT, type),
    TEXT = FIELD(SHORT, text),
    VHOST = FIELD(SHORT, vhost),
    MECHANISM = FIELD(SHORT, mechanism),
    LOCALE = FIELD(SHORT, locale),
    MECHANISMS = FIELD(LONG, mechanisms),
    LOCALES = FIELD(LONG, locales),
    CHALLENGE = FIELD(LONG, challenge),
    RESPONSE = FIELD(LONG, response),
    SECRET = FIELD(LONG, secret),
    ARGUMENTS = FIELD(TABLE, arguments),
    PROPERTIES = FIELD(TABLE, properties),
    PASSIVE = FIELD(BIT, passive),
    DURABLE = FIELD(BIT, durable),
    EXCLUSIVE = FIELD(BIT, exclusive),
    AUTO_DELETE = FIELD(BIT, auto_delete),
    INTERNAL = FIELD(BIT, internal),
    NOWAIT = FIELD(BIT, nowait),
    IF_UNUSED = FIELD(BIT, if_unused),
    IF_EMPTY = FIELD(BIT, if_empty),
    NO_LOCAL = FIELD(BIT, no_local),
    NO_ACK = FIELD(BIT, no_ack),
    MANDATORY = FIELD(BIT, mandatory),
    IMMEDIATE = FIELD(BIT, immediate),
    REDELIVERED = FIELD(BIT, redelivered),
    MULTIPLE = FIELD(BIT, multiple),
    REQUEUE = FIELD(BIT, requeue),
    GLOBAL = FIELD(BIT, global),
    ACTIVE = FIELD(BIT, active),
};

static enum type type_of(uint16_t field) {
    return field & ((1U << TYPE_BITS) - 1);
}

static size_t offset_of(uint16_t field) {
    return field >> TYPE_BITS;
}

struct layout {
    const char *name;
    uint16_t fields[FIELDS_MAX + 1];
};

#define LAYOUT(constant, class_id, method_id, name, ...) \
    static const struct layout layout_##constant = {name, {__VA_ARGS__}};
PROTO_AMQP_METHODS(LAYOUT)

static const struct layout *layout_of(uint32_t id) {
    switch (id) {
#define CASE(constant, ...) \
    case PROTO_AMQP_##constant: return &layout_##constant;
        PROTO_AMQP_METHODS(CASE)
    default: return NULL;
    }
}

const char *proto_amqp_method_name(uint32_t id) {
    const struct layout *layout = layout_of(id);
    return layout ? layout->name : "unknown";
}

// DECODING

// Reads neighbouring bit fields, which share one byte: no method has more than eight. Returns the
// last of these fields.
static const uint16_t *bits_read(struct rt_reader *r, const uint16_t *field,
                                 struct proto_amqp_method *method) {
    for (unsigned bits = rt_read_u8(r); type_of(*field) == BIT; field++, bits >>= 1)
        *(bool *)((char *)method + offset_of(*field)) = bits & 1;
    return field - 1;
}

rt_err proto_amqp_method_decode(struct rt_bytes payload, struct proto_amqp_method *method) {
    struct rt_reader r = rt_reader_over(payload);
    *method = (struct proto_amqp_method){.id = rt_read_be32(&r)};
    const struct layout *layout = layout_of(method->id);
    if (!layout) return rt_reader_failed(&r) ? RT_EPROTO : RT_EUNSUPPORTED;

    for (const uint16_t *field = layout->fields; *field != END; field++) {
        void *member = (char *)method + offset_of(*field);
        switch (type_of(*field)) {
        case U8: *(uint8_t *)member = rt_read_u8(&r); break;
        case U16: *(uint16_t *)member = rt_read_be16(&r); break;
        case U32: *(uint32_t *)member = rt_read_be32(&r); break;
        case U64: *(uint64_t *)member = rt_read_be64(&r); break;
        case SHORT: *(struct rt_bytes *)member = proto_amqp_read_short(&r); break;
        case LONG: *(struct rt_bytes *)member = proto_amqp_read_long(&r); break;
        case TABLE:
            *(struct rt_bytes *)member = proto_amqp_read_long(&r);
            if (!proto_amqp_table_is_valid(*(struct rt_bytes *)member)) return RT_EINVAL;
            break;
        case BIT: field = bits_read(&r, field, method); break;
        case UNUSED_SHORT: proto_amqp_read_short(&r); break;
        case UNUSED_LONG: proto_amqp_read_long(&r); break;
        case UNUSED_BITS: rt_read_u8(&r); break;
        case END: break;
        }
    }
    return rt_reader_done(&r) ? RT_OK : RT_EPROTO;
}

// ENCODING

static size_t payload_size(const struct layout *layout, const struct proto_amqp_method *method) {
    static const uint8_t fixed_sizes[] = {
        [U8] = 1,   [U16] = 2,   [U32] = 4,          [U64] = 8,         [SHORT] = 1,
        [LONG] = 4, [TABLE] = 4, [UNUSED_SHORT] = 1, [UNUSED_LONG] = 4, [UNUSED_BITS] = 1};
    size_t size = sizeof(method->id);
    assert(layout);
    for (const uint16_t *field = layout->fields; *field != END; field++) {
        const enum type type = type_of(*field);
        const void *member = (const char *)method + offset_of(*field);
        size += fixed_sizes[type];
        if (type == SHORT || type == LONG || type == TABLE)
            size += ((const struct rt_bytes *)member)->size;
        if (type == BIT && type_of(field[1]) != BIT) size++;
    }
    return size;
}

size_t proto_amqp_method_size(const struct proto_amqp_method *method) {
    return PROTO_AMQP_FRAME_OVERHEAD + payload_size(layout_of(method->id), method);
}

static const uint16_t *bits_write(struct rt_writer *w, const uint16_t *field,
                                  const struct proto_amqp_method *method) {
    unsigned bits = 0;
    for (unsigned bit = 1; type_of(*field) == BIT; field++, bit <<= 1) {
        if (*(const bool *)((const char *)method + offset_of(*field))) bits |= bit;
    }
    rt_write_u8(w, (uint8_t)bits);
    return field - 1;
}

void proto_amqp_method_encode(struct rt_writer *w, uint16_t channel,
                              const struct proto_amqp_method *method) {
    const struct layout *layout = layout_of(method->id);
    proto_amqp_frame_head_encode(w, PROTO_AMQP_FRAME_METHOD, channel, payload_size(layout, method));
    rt_write_be32(w, method->id);
    for (const uint16_t *field = layout->fields; *field != END; field++) {
        const void *member = (const char *)method + offset_of(*field);
        switch (type_of(*field)) {
        case U8: rt_write_u8(w, *(const uint8_t *)member); break;
        case U16: rt_write_be16(w, *(const uint16_t *)member); break;
        case U32: rt_write_be32(w, *(const uint32_t *)member); break;
        case U64: rt_write_be64(w, *(const uint64_t *)member); break;
        case SHORT: proto_amqp_write_short(w, *(const struct rt_bytes *)member); break;
        case LONG:
        case TABLE: proto_amqp_write_long(w, *(const struct rt_bytes *)member); break;
        case BIT: field = bits_write(w, field, method); break;
        case UNUSED_SHORT:
        case UNUSED_BITS: rt_write_u8(w, 0); break;
        case UNUSED_LONG: rt_write_be32(w, 0); break;
        case END: break;
        }
    }
    rt_write_u8(w, PROTO_AMQP_FRAME_END);
}
