#include "proto/amqp/properties.h"

#include <assert.h>

#include "proto/amqp/tables.h"

// Bit 0 would announce another word of flags, and bit 1 is not assigned to a property.
enum { UNKNOWN_FLAGS = 3 };

static bool flagged_properties_read(struct rt_bytes bytes, struct proto_amqp_properties *p) {
    struct rt_reader r = rt_reader_over(bytes);
    const uint16_t flags = rt_read_be16(&r);
    *p = (struct proto_amqp_properties){.flags = flags};
    if (flags & PROTO_AMQP_HAS_CONTENT_TYPE) p->content_type = proto_amqp_read_short(&r);
    if (flags & PROTO_AMQP_HAS_CONTENT_ENCODING) p->content_encoding = proto_amqp_read_short(&r);
    if (flags & PROTO_AMQP_HAS_HEADERS) p->headers = proto_amqp_read_long(&r);
    if (flags & PROTO_AMQP_HAS_DELIVERY_MODE) p->delivery_mode = rt_read_u8(&r);
    if (flags & PROTO_AMQP_HAS_PRIORITY) p->priority = rt_read_u8(&r);
    if (flags & PROTO_AMQP_HAS_CORRELATION_ID) p->correlation_id = proto_amqp_read_short(&r);
    if (flags & PROTO_AMQP_HAS_REPLY_TO) p->reply_to = proto_amqp_read_short(&r);
    if (flags & PROTO_AMQP_HAS_EXPIRATION) p->expiration = proto_amqp_read_short(&r);
    if (flags & PROTO_AMQP_HAS_MESSAGE_ID) p->message_id = proto_amqp_read_short(&r);
    if (flags & PROTO_AMQP_HAS_TIMESTAMP) p->timestamp = rt_read_be64(&r);
    if (flags & PROTO_AMQP_HAS_TYPE) p->type = proto_amqp_read_short(&r);
    if (flags & PROTO_AMQP_HAS_USER_ID) p->user_id = proto_amqp_read_short(&r);
    if (flags & PROTO_AMQP_HAS_APP_ID) p->app_id = proto_amqp_read_short(&r);
    if (flags & PROTO_AMQP_HAS_CLUSTER_ID) p->cluster_id = proto_amqp_read_short(&r);
    return rt_reader_done(&r) && !(flags & UNKNOWN_FLAGS);
}

rt_err proto_amqp_properties_decode(struct rt_bytes bytes,
                                    struct proto_amqp_properties *properties) {
    return flagged_properties_read(bytes, properties) &&
                   proto_amqp_table_is_valid(properties->headers)
               ? RT_OK
               : RT_EPROTO;
}

void proto_amqp_properties_read(struct rt_bytes bytes, struct proto_amqp_properties *properties) {
    const bool is_valid = flagged_properties_read(bytes, properties);
    assert(is_valid);
}

void proto_amqp_properties_encode(struct rt_writer *w,
                                  const struct proto_amqp_properties *properties) {
    const struct proto_amqp_properties *p = properties;
    const uint16_t flags = p->flags;
    assert(!(flags & UNKNOWN_FLAGS));
    rt_write_be16(w, flags);
    if (flags & PROTO_AMQP_HAS_CONTENT_TYPE) proto_amqp_write_short(w, p->content_type);
    if (flags & PROTO_AMQP_HAS_CONTENT_ENCODING) proto_amqp_write_short(w, p->content_encoding);
    if (flags & PROTO_AMQP_HAS_HEADERS) proto_amqp_write_long(w, p->headers);
    if (flags & PROTO_AMQP_HAS_DELIVERY_MODE) rt_write_u8(w, p->delivery_mode);
    if (flags & PROTO_AMQP_HAS_PRIORITY) rt_write_u8(w, p->priority);
    if (flags & PROTO_AMQP_HAS_CORRELATION_ID) proto_amqp_write_short(w, p->correlation_id);
    if (flags & PROTO_AMQP_HAS_REPLY_TO) proto_amqp_write_short(w, p->reply_to);
    if (flags & PROTO_AMQP_HAS_EXPIRATION) proto_amqp_write_short(w, p->expiration);
    if (flags & PROTO_AMQP_HAS_MESSAGE_ID) proto_amqp_write_short(w, p->message_id);
    if (flags & PROTO_AMQP_HAS_TIMESTAMP) rt_write_be64(w, p->timestamp);
    if (flags & PROTO_AMQP_HAS_TYPE) proto_amqp_write_short(w, p->type);
    if (flags & PROTO_AMQP_HAS_USER_ID) proto_amqp_write_short(w, p->user_id);
    if (flags & PROTO_AMQP_HAS_APP_ID) proto_amqp_write_short(w, p->app_id);
    if (flags & PROTO_AMQP_HAS_CLUSTER_ID) proto_amqp_write_short(w, p->cluster_id);
}
