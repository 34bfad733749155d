// The frames of RocketMQ's remoting protocol. Numbers are big-endian. Pure.
//
//   be32 length of the rest, u8 kind of the header (0: JSON, 1: binary), be24 its length,
//   header, body
#ifndef GEMINGA_PROTO_ROCKETMQ_FRAME_H
#define GEMINGA_PROTO_ROCKETMQ_FRAME_H

#include "runtime/arena.h"

enum {
    PROTO_ROCKETMQ_FRAME_BYTES_MAX = 16 << 20,  // behind the length; clients take no more
    PROTO_ROCKETMQ_HEADER_BYTES_MAX = 256 << 10,
    PROTO_ROCKETMQ_FIELDS_MAX = 64,
    PROTO_ROCKETMQ_KIND_BYTES = 4,  // the kind and the length of the header
    PROTO_ROCKETMQ_VERSION = 515    // 5.5.1
};
enum { PROTO_ROCKETMQ_IS_ANSWER = 1, PROTO_ROCKETMQ_IS_ONE_WAY = 2 };

struct proto_rocketmq_field {
    struct rt_bytes name, value;
};

struct proto_rocketmq_header {
    int32_t code, version, flags;
    int32_t opaque;  // an answer repeats that of its request
    bool is_binary;
    const char *language;  // of a decoded header; static, such as "GO"
    struct rt_bytes remark;
    const struct proto_rocketmq_field *fields;
    size_t field_count;
};

// Reads the first PROTO_ROCKETMQ_KIND_BYTES after the length of a frame of `frame_size` bytes.
// Returns false if the kind is unknown, or the header exceeds the frame or its limit.
bool proto_rocketmq_kind_decode(struct rt_bytes bytes, size_t frame_size, bool *is_binary,
                                size_t *header_size);
// The result borrows only from the arena. Values that are numbers or booleans become texts.
bool proto_rocketmq_header_decode(struct rt_bytes bytes, bool is_binary, struct rt_arena *arena,
                                  struct proto_rocketmq_header *header);
// Appends a frame without its body. The header carries this server's version.
void proto_rocketmq_header_encode(const struct proto_rocketmq_header *header, size_t body_size,
                                  struct rt_buf *out);

// Returns the value of a field, whose `data` is NULL if there is no such field.
struct rt_bytes proto_rocketmq_field(const struct proto_rocketmq_header *header, const char *name);

#endif
