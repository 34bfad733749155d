// RocketMQ's messages: in the bodies of pulls and batches, their properties and their ids. Pure.
#ifndef GEMINGA_PROTO_ROCKETMQ_MESSAGE_H
#define GEMINGA_PROTO_ROCKETMQ_MESSAGE_H

#include "runtime/bytes.h"

enum {
    PROTO_ROCKETMQ_BODY_BYTES_MAX = 4 << 20,
    PROTO_ROCKETMQ_PROPERTIES_BYTES_MAX = INT16_MAX,
    PROTO_ROCKETMQ_TOPIC_BYTES_MAX = INT8_MAX,
    PROTO_ROCKETMQ_ID_DIGITS = 32
};

// Bits of `system_flags`.
enum {
    PROTO_ROCKETMQ_COMPRESSED = 1,  // by the codec in the bits 8 to 10
    PROTO_ROCKETMQ_HALF = 4,
    PROTO_ROCKETMQ_COMMITTED = 8
};

struct proto_rocketmq_host {
    uint32_t address, port;  // IPv4
};
// `text` is "HOST:PORT". A host that is no IPv4 address gives the address 0.
struct proto_rocketmq_host proto_rocketmq_host_of(struct rt_bytes text);

// All memory is borrowed.
struct proto_rocketmq_message {
    struct rt_bytes topic, body;
    struct rt_bytes properties;  // see below
    int32_t queue, flag, system_flags, retries;
    int64_t offset;
    int64_t locator;  // RocketMQ's offset in the commit log; clients only hand it back
    int64_t half_locator;
    uint64_t born_ms, stored_ms;
    struct proto_rocketmq_host born_host, store_host;
};

size_t proto_rocketmq_message_size(const struct proto_rocketmq_message *message);  // encoded
// Appends a message in the format of pulls, queries and checks. Topic and properties must be within
// their limits.
void proto_rocketmq_message_encode(const struct proto_rocketmq_message *message,
                                   struct rt_buf *out);
// Takes the next message from the body of a batch, and sets only `flag`, `body` and `properties`.
// Returns false if it is malformed.
bool proto_rocketmq_batch_next(struct rt_bytes *batch, struct proto_rocketmq_message *message);
// Writes the `msgId` of a receipt, without a NUL.
void proto_rocketmq_id_encode(struct proto_rocketmq_host host, int64_t locator,
                              char id[PROTO_ROCKETMQ_ID_DIGITS]);

// PROPERTIES are one text: name, byte 1, value, byte 2. The last byte may be missing.

// Takes the next property. Items without a name or a value are skipped, as clients do.
bool proto_rocketmq_property_next(struct rt_bytes *properties, struct rt_bytes *name,
                                  struct rt_bytes *value);
// Returns the last value with this name. Empty: there is none.
struct rt_bytes proto_rocketmq_property(struct rt_bytes properties, const char *name);
// Appends a property. Appends nothing, and returns false, if the name or the value contains byte 1
// or 2, or if `properties` would exceed its limit.
bool proto_rocketmq_property_append(struct rt_buf *properties, struct rt_bytes name,
                                    struct rt_bytes value);

#endif
