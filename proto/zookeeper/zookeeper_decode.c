#include <assert.h>
#include <string.h>

#include "proto/zookeeper/zookeeper_jute.h"
#include "proto/zookeeper/zookeeper_layout.h"

static struct proto_zk_ids read_ids(struct rt_reader *r, struct rt_arena *arena) {
    struct proto_zk_ids ids = {.count = 0};
    size_t count = read_count(r, 2 * sizeof(int32_t), &ids.is_null);
    struct proto_zk_id *items = vector_memory(arena, count, sizeof(*items));
    for (size_t i = 0; i < count && !rt_reader_failed(r); i++) {
        struct proto_zk_id item = read_id(r);
        if (items) items[i] = item;
    }
    ids.items = items;
    ids.count = items ? count : 0;
    return ids;
}

static struct proto_zk_stat read_stat(struct rt_reader *r) {
    struct proto_zk_stat stat;
    stat.czxid = read_long(r);
    stat.mzxid = read_long(r);
    stat.ctime_ms = read_long(r);
    stat.mtime_ms = read_long(r);
    stat.version = read_int(r);
    stat.cversion = read_int(r);
    stat.aversion = read_int(r);
    stat.ephemeral_owner = read_long(r);
    stat.data_size = read_int(r);
    stat.children = read_int(r);
    stat.pzxid = read_long(r);
    return stat;
}

static void read_fields(struct rt_reader *r, const struct zk_field *field, struct rt_arena *arena,
                        void *record) {
    for (; field->type != ZK_FIELD_END; field++) {
        void *at = (char *)record + field->offset;
        switch (field->type) {
        case ZK_FIELD_END: break;
        case ZK_FIELD_BOOL: *(bool *)at = rt_read_u8(r) != 0; break;
        case ZK_FIELD_INT: *(int32_t *)at = read_int(r); break;
        case ZK_FIELD_LONG: *(int64_t *)at = read_long(r); break;
        case ZK_FIELD_BYTES: *(struct rt_bytes *)at = read_bytes(r); break;
        case ZK_FIELD_STRINGS: *(struct proto_zk_strings *)at = read_strings(r, arena); break;
        case ZK_FIELD_IDS: *(struct proto_zk_ids *)at = read_ids(r, arena); break;
        case ZK_FIELD_ACLS: *(struct proto_zk_acls *)at = read_acls(r, arena); break;
        case ZK_FIELD_STAT: *(struct proto_zk_stat *)at = read_stat(r); break;
        }
    }
}

// PAGES OF A LIST: the fields after the record, which only Geminga sends.

static bool page_magic_read(struct rt_reader *r, int32_t opcode) {
    if (opcode != PROTO_ZK_OP_GET_CHILDREN2 || rt_reader_failed(r)) return false;
    struct rt_reader ahead = *r;
    if (read_int(&ahead) != PROTO_ZK_PAGE_MAGIC || rt_reader_failed(&ahead)) return false;
    *r = ahead;
    return true;
}

static void page_read(struct rt_reader *r, struct proto_zk_op *op) {
    if (!page_magic_read(r, op->opcode)) return;
    op->read.page.after = read_bytes(r);
    op->read.page.bytes = read_int(r);
}

static void page_end_read(struct rt_reader *r, int32_t opcode, struct proto_zk_body *body) {
    if (!page_magic_read(r, opcode)) return;
    body->is_page = true;
    body->has_more = rt_read_u8(r) != 0;
}

// HANDSHAKE

rt_err proto_zk_connect_decode(struct rt_bytes payload, struct proto_zk_connect *connect) {
    struct rt_reader r = rt_reader_over(payload);
    *connect = (struct proto_zk_connect){.version = read_int(&r)};
    connect->last_zxid_seen = read_long(&r);
    connect->timeout_ms = read_int(&r);
    connect->session_id = read_long(&r);
    connect->password = read_bytes(&r);
    connect->has_read_only = rt_reader_left(&r) > 0;
    if (connect->has_read_only) connect->read_only = rt_read_u8(&r) != 0;
    return rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
}

rt_err proto_zk_connected_decode(struct rt_bytes payload, struct proto_zk_connected *connected) {
    struct rt_reader r = rt_reader_over(payload);
    *connected = (struct proto_zk_connected){.version = read_int(&r)};
    connected->timeout_ms = read_int(&r);
    connected->session_id = read_long(&r);
    struct rt_bytes password = read_bytes(&r);
    if (rt_reader_failed(&r) || password.size != PROTO_ZK_PASSWORD_SIZE) return RT_EPROTO;
    memcpy(connected->password, password.data, password.size);
    connected->has_read_only = rt_reader_left(&r) > 0;
    if (connected->has_read_only) connected->read_only = rt_read_u8(&r) != 0;
    return RT_OK;
}

// MULTI

struct multi_header {
    int32_t type;
    bool done;
};

// Skips the third field, an error code, since the type and the record repeat it.
static struct multi_header read_multi_header(struct rt_reader *r) {
    struct multi_header header;
    header.type = read_int(r);
    header.done = rt_read_u8(r) != 0;
    (void)rt_read_be32(r);
    return header;
}

// Reads one operation. False: the end, or an error. An opcode that this multi must not have is an
// error, because the size of its record is unknown.
static bool multi_op_read(struct rt_reader *r, enum proto_zk_use use, struct rt_arena *arena,
                          struct proto_zk_op *op) {
    struct multi_header header = read_multi_header(r);
    if (header.done || rt_reader_failed(r)) return false;
    const struct proto_zk_op_info *info = proto_zk_op_find(header.type);
    if (!info || !(info->uses & use)) {
        rt_reader_fail(r);
        return false;
    }
    op->opcode = header.type;
    read_fields(r, proto_zk_request_layout(header.type), arena, op);
    return !rt_reader_failed(r);
}

// Counts the operations first, so that they are allocated as one array, and only if the whole frame
// is valid.
static void multi_read(struct rt_reader *r, struct rt_arena *arena,
                       struct proto_zk_request *request) {
    enum proto_zk_use use = proto_zk_multi_use(request->op.opcode);
    struct rt_reader ahead = *r;
    struct proto_zk_op measured;
    size_t count = 0;
    while (multi_op_read(&ahead, use, NULL, &measured)) count++;
    if (rt_reader_failed(&ahead)) rt_reader_fail(r);
    if (rt_reader_failed(r) || count == 0) return;
    struct proto_zk_op *ops = rt_arena_zero(arena, count, sizeof(*ops));
    for (size_t i = 0; i < count; i++) {
        bool again = multi_op_read(r, use, arena, &ops[i]);
        assert(again);
    }
    request->ops = ops;
    request->op_count = count;
}

// REQUESTS

rt_err proto_zk_op_decode(struct rt_reader *r, struct rt_arena *arena, struct proto_zk_op *op) {
    assert(!proto_zk_opcode_is_multi(op->opcode));
    const struct zk_field *layout = proto_zk_request_layout(op->opcode);
    if (!layout) return RT_EUNSUPPORTED;
    int32_t opcode = op->opcode;
    memset(op, 0, sizeof(*op));  // clears all members of the union
    op->opcode = opcode;
    read_fields(r, layout, arena, op);
    page_read(r, op);
    return rt_reader_failed(r) ? RT_EINVAL : RT_OK;
}

rt_err proto_zk_request_decode(struct rt_bytes payload, struct rt_arena *arena,
                               struct proto_zk_request *request) {
    memset(request, 0, sizeof(*request));
    struct rt_reader r = rt_reader_over(payload);
    request->xid = read_int(&r);
    request->op.opcode = read_int(&r);
    if (rt_reader_failed(&r)) return RT_EPROTO;
    const struct proto_zk_op_info *info = proto_zk_op_find(request->op.opcode);
    if (!info || !(info->uses & PROTO_ZK_ALONE)) return RT_EUNSUPPORTED;
    if (!proto_zk_opcode_is_multi(info->code)) return proto_zk_op_decode(&r, arena, &request->op);
    multi_read(&r, arena, request);
    return rt_reader_failed(&r) ? RT_EINVAL : RT_OK;
}

// REPLIES

rt_err proto_zk_reply_header_decode(struct rt_reader *r, struct proto_zk_reply_header *header) {
    header->xid = read_int(r);
    header->zxid = read_long(r);
    header->err = read_int(r);
    return rt_reader_failed(r) ? RT_EPROTO : RT_OK;
}

static bool result_read(struct rt_reader *r, enum proto_zk_use use, struct rt_arena *arena,
                        struct proto_zk_result *result) {
    struct multi_header header = read_multi_header(r);
    if (header.done || rt_reader_failed(r)) return false;
    result->opcode = header.type;
    if (header.type == PROTO_ZK_RESULT_ERROR) {
        result->err = read_int(r);
        return !rt_reader_failed(r);
    }
    const struct proto_zk_op_info *info = proto_zk_op_find(header.type);
    if (!info || !(info->uses & use)) {
        rt_reader_fail(r);
        return false;
    }
    read_fields(r, proto_zk_reply_layout(header.type), arena, &result->body);
    return !rt_reader_failed(r);
}

static void results_read(struct rt_reader *r, enum proto_zk_use use, struct rt_arena *arena,
                         struct proto_zk_reply *reply) {
    struct rt_reader ahead = *r;
    struct proto_zk_result measured;
    size_t count = 0;
    while (result_read(&ahead, use, NULL, &measured)) count++;
    if (rt_reader_failed(&ahead)) rt_reader_fail(r);
    if (rt_reader_failed(r) || count == 0) return;
    struct proto_zk_result *results = rt_arena_zero(arena, count, sizeof(*results));
    for (size_t i = 0; i < count; i++) {
        bool again = result_read(r, use, arena, &results[i]);
        assert(again);
    }
    reply->results = results;
    reply->result_count = count;
}

rt_err proto_zk_reply_body_decode(struct rt_reader *r, int32_t opcode, struct rt_arena *arena,
                                  struct proto_zk_reply *reply) {
    const struct zk_field *layout = proto_zk_reply_layout(opcode);
    assert(layout);  // the opcode comes from a request of this client
    reply->body = (struct proto_zk_body){.number = 0};
    reply->results = NULL;
    reply->result_count = 0;
    read_fields(r, layout, arena, &reply->body);
    page_end_read(r, opcode, &reply->body);
    if (proto_zk_opcode_is_multi(opcode)) {
        results_read(r, proto_zk_multi_use(opcode), arena, reply);
    }
    return rt_reader_failed(r) ? RT_EPROTO : RT_OK;
}

rt_err proto_zk_event_decode(struct rt_reader *r, struct proto_zk_event *event) {
    event->type = read_int(r);
    event->state = read_int(r);
    event->path = read_bytes(r);
    return rt_reader_failed(r) ? RT_EPROTO : RT_OK;
}
