// A message lives in a slab and uses its reference count. The slab holds the struct, the bytes of
// the envelope, and the body if that was copied. Each reference to the message is also one to its
// body's slab.
#include "broker/listeners/amqp/core/message.h"

#include <assert.h>

#include "broker/listeners/amqp/core/envelope.h"
#include "broker/listeners/amqp/core/history.h"
#include "proto/amqp/tables.h"
#include "runtime/exact_slab.h"
#include "runtime/mem.h"

enum {
    USUAL_PROPERTIES_SIZE = 2048,  // larger properties are encoded on the heap
    // A compact message may share the slab of another one, as a dead letter does, if that wastes at
    // most 1/WASTE_DIVISOR of the body's size.
    WASTE_DIVISOR = 8
};

static struct rt_slab *slab_of(const struct amqp_message *message) {
    return rt_container_of((uintptr_t)message, struct rt_slab, data);
}

// Returns the slab of the body, or NULL if the message's own slab has it.
static struct rt_slab *separate_body_slab_of(const struct amqp_message *message) {
    return message->body.slab == slab_of(message) ? NULL : message->body.slab;
}

const struct amqp_message *amqp_message_hold(const struct amqp_message *message) {
    struct rt_slab *outer = separate_body_slab_of(message);
    if (outer) rt_slab_hold(outer);
    rt_slab_hold(slab_of(message));
    return message;
}

void amqp_message_drop(const struct amqp_message *message) {
    if (!message) return;
    struct rt_slab *outer = separate_body_slab_of(message);
    if (outer) rt_slab_drop(outer);
    rt_slab_drop(slab_of(message));
}

// MAKING

// Parses an expiration into `ms` and returns NULL. On a fault it returns RabbitMQ's word for it,
// and leaves `ms` unchanged.
static const char *expiration_parse(struct rt_bytes text, uint64_t *ms) {
    const bool is_negative = text.size && text.data[0] == '-';
    const size_t start = is_negative || (text.size && text.data[0] == '+');
    uint64_t value = 0;
    size_t at = start;
    for (; at < text.size && text.data[at] >= '0' && text.data[at] <= '9'; at++) {
        if (value <= AMQP_EXPIRATION_MS_MAX) value = value * 10 + (uint64_t)(text.data[at] - '0');
    }
    if (at == start) return "no_integer";
    if (at < text.size) return "leftover_string";
    if (is_negative && value) return "value_negative";
    if (value > AMQP_EXPIRATION_MS_MAX) return "value_too_large";
    *ms = value;
    return NULL;
}

static void members_derive_from_properties(struct amqp_message *message) {
    struct proto_amqp_properties properties;
    struct proto_amqp_value cc;
    proto_amqp_properties_read(message->properties, &properties);
    const bool has_cc = proto_amqp_table_find(properties.headers, RT_BYTES_LITERAL("CC"), &cc) &&
                        cc.kind == PROTO_AMQP_ARRAY &&
                        !amqp_history_open(message->deaths).has_new_key;
    message->headers = properties.headers;
    message->cc = has_cc ? cc.bytes : RT_BYTES(NULL, 0);
    message->priority = properties.priority;
    message->expiration_ms = AMQP_NO_EXPIRATION;
    expiration_parse(properties.expiration, &message->expiration_ms);
}

static size_t size_without_body(const struct amqp_message *message) {
    return sizeof(*message) + message->exchange.size + message->routing_key.size +
           message->properties.size + message->bcc.size + message->deaths.size;
}

static struct rt_bytes bytes_copy(uint8_t **at, struct rt_bytes bytes) {
    if (bytes.size) memcpy(*at, bytes.data, bytes.size);
    *at += bytes.size;
    return RT_BYTES(*at - bytes.size, bytes.size);
}

const struct amqp_message *amqp_message_new(struct rt_slab_pool *pool,
                                            const struct amqp_message *draft) {
    assert(draft->exchange.size <= PROTO_AMQP_SHORT_STRING_MAX);
    assert(draft->routing_key.size <= PROTO_AMQP_SHORT_STRING_MAX);
    const struct rt_bytes properties =
        draft->properties.size ? draft->properties : PROTO_AMQP_NO_PROPERTIES;
    const bool copies_body = !draft->body.slab || !draft->body.size;
    const size_t size = size_without_body(draft) - draft->properties.size + properties.size;
    struct rt_slab *slab = rt_slab_get_exact(pool, size + (copies_body ? draft->body.size : 0));
    struct amqp_message *message = (void *)slab->data;
    uint8_t *at = slab->data + sizeof(*message);

    message->exchange = bytes_copy(&at, draft->exchange);
    message->routing_key = bytes_copy(&at, draft->routing_key);
    message->properties = bytes_copy(&at, properties);
    message->bcc = bytes_copy(&at, draft->bcc);
    message->deaths = bytes_copy(&at, draft->deaths);
    if (copies_body) {
        const struct rt_bytes body = bytes_copy(&at, rt_slice_bytes(draft->body));
        message->body = (struct rt_slice){slab, body.data, body.size};
    } else {
        message->body = rt_slice_hold(draft->body);
    }
    message->published_ms = draft->published_ms;
    message->deliver_at_ms = draft->deliver_at_ms;
    members_derive_from_properties(message);
    return message;
}

const struct amqp_message *amqp_message_compact(struct rt_slab_pool *pool,
                                                const struct amqp_message *message) {
    const struct rt_slab *outer = separate_body_slab_of(message);
    const size_t size = message->body.size;
    if (!outer || (!outer->budget && outer->capacity - size <= size / WASTE_DIVISOR))
        return amqp_message_hold(message);
    struct amqp_message draft = *message;
    draft.body.slab = NULL;
    return amqp_message_new(pool, &draft);
}

size_t amqp_message_footprint(const struct amqp_message *message) {
    return sizeof(struct rt_slab) + size_without_body(message) + message->body.size;
}

// PUBLISHING

static bool expiration_check(const struct proto_amqp_properties *properties,
                             struct proto_amqp_error *error) {
    const struct rt_bytes text = properties->expiration;
    uint64_t ms;
    if (!(properties->flags & PROTO_AMQP_HAS_EXPIRATION)) return true;
    const char *fault = expiration_parse(text, &ms);
    if (fault && rt_bytes_starts_with(rt_bytes_of(fault), RT_BYTES_LITERAL("value_")))
        proto_amqp_error_set(error, PROTO_AMQP_PRECONDITION_FAILED,
                             "invalid expiration '%.*s': {%s,%.*s}", (int)text.size,
                             (const char *)text.data, fault, (int)text.size,
                             (const char *)text.data);
    else if (fault)
        proto_amqp_error_set(error, PROTO_AMQP_PRECONDITION_FAILED, "invalid expiration '%.*s': %s",
                             (int)text.size, text.size ? (const char *)text.data : "", fault);
    return !fault;
}

// Checks the headers CC and BCC. `bcc->data` stays NULL if there is no BCC.
static bool key_headers_check(struct rt_bytes headers, struct rt_bytes *bcc,
                              struct proto_amqp_error *error) {
    struct rt_reader r = rt_reader_over(headers);
    struct proto_amqp_value value;
    for (struct rt_bytes name; proto_amqp_table_next(&r, &name, &value);) {
        const bool is_bcc = rt_bytes_equal(name, RT_BYTES_LITERAL("BCC"));
        if (!is_bcc && !rt_bytes_equal(name, RT_BYTES_LITERAL("CC"))) continue;
        if (value.kind != PROTO_AMQP_ARRAY) {
            proto_amqp_error_set(error, PROTO_AMQP_PRECONDITION_FAILED,
                                 "invalid message: {unacceptable_type_in_header,\"%s\",%s}",
                                 is_bcc ? "BCC" : "CC", proto_amqp_value_type_name(&value));
            return false;
        }
        if (is_bcc && !bcc->data) *bcc = value.bytes;
    }
    return true;
}

static void properties_encode_without_bcc(struct rt_buf *out,
                                          struct proto_amqp_properties properties) {
    struct rt_buf headers = {0};
    struct rt_writer w = rt_writer_into(out);
    amqp_headers_copy_without(&headers, properties.headers, (const char *[]){"BCC"}, 1);
    properties.headers = rt_buf_bytes(&headers);
    proto_amqp_properties_encode(&w, &properties);
    rt_buf_fini(&headers);
}

const struct amqp_message *amqp_message_from_publish(struct rt_slab_pool *pool,
                                                     const struct amqp_publication *publication,
                                                     struct proto_amqp_error *error) {
    const struct proto_amqp_properties *properties = publication->properties;
    struct amqp_message draft = {.exchange = publication->exchange,
                                 .routing_key = publication->routing_key,
                                 .body = publication->body,
                                 .published_ms = publication->now_ms};
    if (!expiration_check(properties, error)) return NULL;
    if (!key_headers_check(properties->headers, &draft.bcc, error)) return NULL;

    uint8_t usual[USUAL_PROPERTIES_SIZE];
    struct rt_writer w = rt_writer_over(usual, sizeof(usual));
    proto_amqp_properties_encode(&w, properties);
    draft.properties = RT_BYTES(usual, w.written);
    if (!rt_writer_failed(&w) && !draft.bcc.data) return amqp_message_new(pool, &draft);

    struct rt_buf encoded = {0};
    properties_encode_without_bcc(&encoded, *properties);
    draft.properties = rt_buf_bytes(&encoded);
    const struct amqp_message *message = amqp_message_new(pool, &draft);
    rt_buf_fini(&encoded);
    return message;
}

// KEYS

struct amqp_key_walk amqp_message_keys(const struct amqp_message *message) {
    return (struct amqp_key_walk){&message->routing_key, rt_reader_over(message->cc),
                                  rt_reader_over(message->bcc)};
}

bool amqp_message_next_key(struct amqp_key_walk *walk, struct rt_bytes *key) {
    struct proto_amqp_value item;
    if (walk->first) {
        *key = *walk->first;
        walk->first = NULL;
        return true;
    }
    while (proto_amqp_array_next(&walk->cc, &item) || proto_amqp_array_next(&walk->bcc, &item)) {
        if (item.letter != 'S' || item.bytes.size > PROTO_AMQP_SHORT_STRING_MAX) continue;
        *key = item.bytes;
        return true;
    }
    return false;
}

// ENCODING: the envelope, both times (8 bytes each), the size of the body (4), the body.

size_t amqp_message_head_size(const struct amqp_message *message) {
    return amqp_envelope_size(message) + 2 * sizeof(uint64_t) + sizeof(uint32_t);
}

void amqp_message_write_head(struct rt_writer *w, const struct amqp_message *message) {
    assert(message->body.size <= UINT32_MAX);
    amqp_envelope_write(w, message);
    rt_write_be64(w, message->published_ms);
    rt_write_be64(w, message->deliver_at_ms);
    rt_write_be32(w, (uint32_t)message->body.size);
}

const struct amqp_message *amqp_message_read(struct rt_slab_pool *pool, struct rt_reader *r,
                                             struct rt_slab *slab) {
    struct amqp_message draft;
    amqp_envelope_read(r, &draft);
    draft.published_ms = rt_read_be64(r);
    draft.deliver_at_ms = rt_read_be64(r);
    const struct rt_bytes body = proto_amqp_read_long(r);
    draft.body = (struct rt_slice){slab, body.data, body.size};
    return rt_reader_failed(r) ? NULL : amqp_message_new(pool, &draft);
}
