// The properties of a message: two bytes of flags, then the values whose flags are set. Pure.
#ifndef GEMINGA_PROTO_AMQP_PROPERTIES_H
#define GEMINGA_PROTO_AMQP_PROPERTIES_H

#include "runtime/bytes.h"

#define PROTO_AMQP_NO_PROPERTIES RT_BYTES_LITERAL("\0\0")

enum {
    PROTO_AMQP_HAS_CONTENT_TYPE = 1 << 15,
    PROTO_AMQP_HAS_CONTENT_ENCODING = 1 << 14,
    PROTO_AMQP_HAS_HEADERS = 1 << 13,
    PROTO_AMQP_HAS_DELIVERY_MODE = 1 << 12,
    PROTO_AMQP_HAS_PRIORITY = 1 << 11,
    PROTO_AMQP_HAS_CORRELATION_ID = 1 << 10,
    PROTO_AMQP_HAS_REPLY_TO = 1 << 9,
    PROTO_AMQP_HAS_EXPIRATION = 1 << 8,
    PROTO_AMQP_HAS_MESSAGE_ID = 1 << 7,
    PROTO_AMQP_HAS_TIMESTAMP = 1 << 6,
    PROTO_AMQP_HAS_TYPE = 1 << 5,
    PROTO_AMQP_HAS_USER_ID = 1 << 4,
    PROTO_AMQP_HAS_APP_ID = 1 << 3,
    PROTO_AMQP_HAS_CLUSTER_ID = 1 << 2
};

enum { PROTO_AMQP_TRANSIENT = 1, PROTO_AMQP_PERSISTENT = 2 };  // delivery modes

// A value without its flag is decoded as empty or 0, and is not encoded.
struct proto_amqp_properties {
    uint16_t flags;
    uint8_t delivery_mode, priority;
    uint64_t timestamp;       // seconds
    struct rt_bytes headers;  // a table
    // Each has at most 255 bytes.
    struct rt_bytes content_type, content_encoding, correlation_id, reply_to, expiration,
        message_id, type, user_id, app_id, cluster_id;
};

// Decodes the properties, borrowing from `bytes`. Fails with RT_EPROTO if the values do not match
// the flags, or the headers are not valid.
rt_err proto_amqp_properties_decode(struct rt_bytes bytes,
                                    struct proto_amqp_properties *properties);
// Like proto_amqp_properties_decode, for bytes that were decoded before. It does not walk through
// the headers.
void proto_amqp_properties_read(struct rt_bytes bytes, struct proto_amqp_properties *properties);
void proto_amqp_properties_encode(struct rt_writer *w,
                                  const struct proto_amqp_properties *properties);

#endif
