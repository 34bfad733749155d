// The fields of each request and reply, in the order of the wire, for decoder and encoder.
// Private to proto/.
#ifndef GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_LAYOUT_H
#define GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_LAYOUT_H

#include "proto/zookeeper/zookeeper.h"

enum zk_field_type {
    ZK_FIELD_END,
    ZK_FIELD_BOOL,
    ZK_FIELD_INT,
    ZK_FIELD_LONG,
    ZK_FIELD_BYTES,
    ZK_FIELD_STRINGS,
    ZK_FIELD_IDS,
    ZK_FIELD_ACLS,
    ZK_FIELD_STAT
};

struct zk_field {
    enum zk_field_type type;
    size_t offset;  // in struct proto_zk_op for a request, in struct proto_zk_body for a reply
};

// The layout ends with ZK_FIELD_END. NULL: no such opcode.
const struct zk_field *proto_zk_request_layout(int32_t opcode);
const struct zk_field *proto_zk_reply_layout(int32_t opcode);

// Returns the use (enum proto_zk_use) that operations need to be allowed inside a multi of this
// opcode.
enum proto_zk_use proto_zk_multi_use(int32_t opcode);

#endif
