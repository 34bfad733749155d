#include "tests/lib/zookeeper_formats.h"

#include <assert.h>

#include "proto/zookeeper/zookeeper_jute.h"

void test_zk_log_header_encode(struct rt_writer *w) {
    write_int(w, 0x5a4b4c47);  // "ZKLG"
    write_int(w, 2);           // the version
    write_long(w, 0);
}

void test_zk_record_encode(struct rt_bytes body, struct rt_writer *w) {
    write_long(w, proto_zk_adler(PROTO_ZK_ADLER_START, body));
    write_bytes(w, body);
    rt_write_u8(w, PROTO_ZK_RECORD_END);
}

enum field { PATH = 1, DATA = 2, ACL = 4, EPHEMERAL = 8, NUMBER = 16, TTL = 32, PATHS = 64 };

// 0: unknown type.
static unsigned fields_of(int32_t type) {
    switch (type) {
    case PROTO_ZK_OP_CREATE:
    case PROTO_ZK_OP_CREATE2: return PATH | DATA | ACL | EPHEMERAL | NUMBER;
    case PROTO_ZK_OP_CREATE_CONTAINER: return PATH | DATA | ACL | NUMBER;
    case PROTO_ZK_OP_CREATE_TTL: return PATH | DATA | ACL | NUMBER | TTL;
    case PROTO_ZK_OP_DELETE:
    case PROTO_ZK_OP_DELETE_CONTAINER: return PATH;
    case PROTO_ZK_OP_SET_DATA:
    case PROTO_ZK_OP_RECONFIG: return PATH | DATA | NUMBER;
    case PROTO_ZK_OP_SET_ACL: return PATH | ACL | NUMBER;
    case PROTO_ZK_OP_CHECK: return PATH | NUMBER;
    case PROTO_ZK_OP_CREATE_SESSION:
    case PROTO_ZK_TXN_ERROR: return NUMBER;
    case PROTO_ZK_OP_CLOSE_SESSION: return PATHS;
    default: return 0;
    }
}

static void change_write(struct rt_writer *w, const struct proto_zk_change *change) {
    unsigned fields = fields_of(change->type);
    assert(fields);
    if (fields & PATH) write_bytes(w, change->path);
    if (fields & DATA) write_bytes(w, change->data);
    if (fields & ACL) write_acls(w, &change->acl);
    if (fields & EPHEMERAL) write_bool(w, change->is_ephemeral);
    if (fields & NUMBER) write_int(w, change->number);
    if (fields & TTL) write_long(w, change->ttl_ms);
    if ((fields & PATHS) && !change->paths.is_null) write_strings(w, &change->paths);
}

static void multi_write(struct rt_writer *w, const struct proto_zk_txn *txn) {
    struct rt_buf part = {0};
    write_count(w, txn->count, false);
    for (size_t i = 0; i < txn->count; i++) {
        rt_buf_clear(&part);
        struct rt_writer into_part = rt_writer_into(&part);
        change_write(&into_part, &txn->changes[i]);
        write_int(w, txn->changes[i].type);
        write_bytes(w, rt_buf_bytes(&part));
    }
    rt_buf_fini(&part);
}

void test_zk_txn_encode(const struct proto_zk_txn *txn, struct rt_writer *w) {
    assert(txn->is_multi || txn->count == 1);
    write_long(w, txn->session);
    write_int(w, txn->cxid);
    write_long(w, txn->zxid);
    write_long(w, txn->time_ms);
    write_int(w, txn->is_multi ? PROTO_ZK_OP_MULTI : txn->changes[0].type);
    if (txn->is_multi)
        multi_write(w, txn);
    else
        change_write(w, &txn->changes[0]);
    if (!txn->digest_version) return;
    write_int(w, txn->digest_version);
    rt_write_be64(w, txn->digest);
}

rt_err test_zk_reply_decode(struct rt_bytes payload, int32_t opcode, struct rt_arena *arena,
                            struct proto_zk_reply *reply) {
    *reply = (struct proto_zk_reply){.result_count = 0};
    struct rt_reader r = rt_reader_over(payload);
    rt_err err = proto_zk_reply_header_decode(&r, &reply->header);
    if (err || reply->header.err) return err;
    return proto_zk_reply_body_decode(&r, opcode, arena, reply);
}
