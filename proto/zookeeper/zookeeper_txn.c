#include "proto/zookeeper/zookeeper_txn.h"

#include "proto/zookeeper/zookeeper_jute.h"
#include "proto/zookeeper/zookeeper_path.h"

enum { MAGIC = 0x5a4b4c47, VERSION = 2 };  // "ZKLG"
enum { BODY_SIZE_MIN = 32, DIGEST_SIZE = 12 };

// FILES AND RECORDS

bool proto_zk_log_header_is_valid(struct rt_bytes header) {
    struct rt_reader r = rt_reader_over(header);
    int32_t magic = read_int(&r), version = read_int(&r);
    return header.size >= PROTO_ZK_LOG_HEADER_SIZE && magic == MAGIC && version == VERSION;
}

size_t proto_zk_record_size(struct rt_bytes head) {
    struct rt_reader r = rt_reader_over(head);
    uint64_t adler = rt_read_be64(&r);
    uint64_t body = rt_read_be32(&r), size = PROTO_ZK_RECORD_HEAD_SIZE + body + 1;
    bool is_possible = adler <= UINT32_MAX && body >= BODY_SIZE_MIN;
    return is_possible && size <= PROTO_ZK_RECORD_SIZE_MAX ? (size_t)size : 0;
}

rt_err proto_zk_record_decode(struct rt_bytes bytes, struct rt_bytes *body) {
    size_t size = proto_zk_record_size(bytes);
    if (!size || size > bytes.size || bytes.data[size - 1] != PROTO_ZK_RECORD_END) return RT_EAGAIN;
    struct rt_reader r = rt_reader_over(bytes);
    uint64_t adler = rt_read_be64(&r);
    *body = read_bytes(&r);
    return adler == proto_zk_adler(PROTO_ZK_ADLER_START, *body) ? RT_OK : RT_ECORRUPT;
}

// THE FIELDS OF A CHANGE, in the order in which a record has them

enum field { PATH = 1, DATA = 2, ACL = 4, EPHEMERAL = 8, NUMBER = 16, TTL = 32, PATHS = 64 };

// 0: unknown type.
static unsigned txn_fields_of_type(int32_t type) {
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

// DECODING

// No flag says whether a closeSession has a vector of paths. It is taken to have one if it parses,
// and nothing but a digest follows.
static struct proto_zk_strings closed_paths_read(struct rt_reader *r, struct rt_arena *arena) {
    struct rt_reader trial = *r;
    struct proto_zk_strings paths = read_strings(&trial, arena);
    size_t left = rt_reader_left(&trial);
    bool is_vector = !rt_reader_failed(&trial) && (left == 0 || left == DIGEST_SIZE);
    for (size_t i = 0; is_vector && i < paths.count; i++)
        is_vector = proto_zk_path_check(paths.items[i]) == PROTO_ZK_PATH_OK;
    if (!is_vector) return (struct proto_zk_strings){.is_null = true};
    *r = trial;
    return paths;
}

static rt_err change_read(struct rt_reader *r, int32_t type, struct rt_arena *arena,
                          struct proto_zk_change *change) {
    unsigned fields = txn_fields_of_type(type);
    if (!fields) return RT_EUNSUPPORTED;
    change->type = type;
    if (fields & PATH) change->path = read_bytes(r);
    if (fields & DATA) change->data = read_bytes(r);
    if (fields & ACL) change->acl = read_acls(r, arena);
    if (fields & EPHEMERAL) change->is_ephemeral = rt_read_u8(r) != 0;
    if (fields & NUMBER) change->number = read_int(r);
    if (fields & TTL) change->ttl_ms = read_long(r);
    if (fields & PATHS) change->paths = closed_paths_read(r, arena);
    if ((fields & PATH) && proto_zk_path_check(change->path) != PROTO_ZK_PATH_OK) rt_reader_fail(r);
    return rt_reader_failed(r) ? RT_ECORRUPT : RT_OK;
}

static rt_err multi_read(struct rt_reader *r, struct rt_arena *arena, struct proto_zk_txn *txn) {
    bool is_null;
    txn->count = read_count(r, 2 * sizeof(int32_t), &is_null);
    struct proto_zk_change *changes = vector_memory(arena, txn->count, sizeof(*changes));
    txn->changes = changes;
    rt_err err = RT_OK;
    for (size_t i = 0; i < txn->count && !err; i++) {
        int32_t type = read_int(r);
        struct rt_reader part = rt_reader_over(read_bytes(r));
        bool is_of_session = type < PROTO_ZK_TXN_ERROR;
        err = is_of_session ? RT_ECORRUPT : change_read(&part, type, arena, &changes[i]);
    }
    return rt_reader_failed(r) ? RT_ECORRUPT : err;
}

rt_err proto_zk_txn_decode(struct rt_bytes body, struct rt_arena *arena, struct proto_zk_txn *txn) {
    struct rt_reader r = rt_reader_over(body);
    *txn = (struct proto_zk_txn){0};
    txn->session = read_long(&r);
    txn->cxid = read_int(&r);
    txn->zxid = read_long(&r);
    txn->time_ms = read_long(&r);
    int32_t type = read_int(&r);
    if (rt_reader_failed(&r) || txn->zxid <= 0) return RT_ECORRUPT;
    txn->is_multi = type == PROTO_ZK_OP_MULTI;
    rt_err err;
    if (txn->is_multi) {
        err = multi_read(&r, arena, txn);
    } else {
        struct proto_zk_change *change = rt_arena_zero(arena, 1, sizeof(*change));
        txn->changes = change;
        txn->count = 1;
        err = change_read(&r, type, arena, change);
    }
    if (err || rt_reader_done(&r)) return err;
    txn->digest_version = read_int(&r);
    txn->digest = rt_read_be64(&r);
    return rt_reader_failed(&r) ? RT_ECORRUPT : RT_OK;
}

bool proto_zk_txn_has_failed(const struct proto_zk_txn *txn) {
    for (size_t i = 0; i < txn->count; i++) {
        if (txn->changes[i].type == PROTO_ZK_TXN_ERROR) return true;
    }
    return false;
}
