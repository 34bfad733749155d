#include "proto/zookeeper/zookeeper_snapshot.h"

#include "proto/zookeeper/zookeeper_jute.h"
#include "proto/zookeeper/zookeeper_path.h"

enum { MAGIC = 0x5a4b534e, VERSION = 2 };  // "ZKSN"

#define SLASH RT_BYTES_LITERAL("/")

// Advances the position past an item that consists of these bytes.
static void snapshot_advance(struct proto_zk_snapshot *snapshot, const struct proto_zk_item *item,
                             struct rt_bytes bytes) {
    snapshot->adler = proto_zk_adler(snapshot->adler, bytes);
    switch (item->kind) {
    case PROTO_ZK_ITEM_HEADER:
    case PROTO_ZK_ITEM_SESSION:
        snapshot->left = item->kind == PROTO_ZK_ITEM_HEADER ? item->count : snapshot->left - 1;
        snapshot->next = snapshot->left ? PROTO_ZK_ITEM_SESSION : PROTO_ZK_ITEM_ACL_COUNT;
        break;
    case PROTO_ZK_ITEM_ACL_COUNT:
    case PROTO_ZK_ITEM_ACL:
        snapshot->left = item->kind == PROTO_ZK_ITEM_ACL_COUNT ? item->count : snapshot->left - 1;
        snapshot->next = snapshot->left ? PROTO_ZK_ITEM_ACL : PROTO_ZK_ITEM_NODE;
        break;
    case PROTO_ZK_ITEM_END: snapshot->next = PROTO_ZK_ITEM_DIGEST; break;
    case PROTO_ZK_ITEM_NODE:
    case PROTO_ZK_ITEM_DIGEST: break;
    }
}

static bool is_followed_by_checksum(const struct proto_zk_item *item) {
    return item->kind == PROTO_ZK_ITEM_END || item->kind == PROTO_ZK_ITEM_DIGEST;
}

// DECODING. These functions return false for a field with a value that is not allowed.

static bool header_read(struct rt_reader *r, struct proto_zk_item *item) {
    int32_t magic = read_int(r), version = read_int(r);
    read_long(r);  // the id of the database, which ZooKeeper does not use
    item->count = read_int(r);
    return magic == MAGIC && version == VERSION && item->count >= 0;
}

static bool node_read(struct rt_reader *r, struct proto_zk_item *item) {
    struct rt_bytes path = read_bytes(r);
    if (rt_bytes_equal(path, SLASH)) {
        item->kind = PROTO_ZK_ITEM_END;
        return true;
    }
    struct proto_zk_stored_stat *stat = &item->node.stat;
    item->node.path = path.data && !path.size ? SLASH : path;
    item->node.data = read_bytes(r);
    item->node.acl_key = read_long(r);
    stat->czxid = read_long(r);
    stat->mzxid = read_long(r);
    stat->ctime_ms = read_long(r);
    stat->mtime_ms = read_long(r);
    stat->version = read_int(r);
    stat->creates = read_int(r);
    stat->aversion = read_int(r);
    stat->owner = read_long(r);
    stat->pzxid = read_long(r);
    return proto_zk_path_check(item->node.path) == PROTO_ZK_PATH_OK;
}

static bool fields_read(struct rt_reader *r, struct rt_arena *arena, struct proto_zk_item *item) {
    switch (item->kind) {
    case PROTO_ZK_ITEM_HEADER: return header_read(r, item);
    case PROTO_ZK_ITEM_SESSION:
        item->session.id = read_long(r);
        item->session.timeout_ms = read_int(r);
        return true;
    case PROTO_ZK_ITEM_ACL_COUNT: item->count = read_int(r); return item->count >= 0;
    case PROTO_ZK_ITEM_ACL:
        item->acl.key = read_long(r);
        item->acl.entries = read_acls(r, arena);
        return true;
    case PROTO_ZK_ITEM_NODE:
    case PROTO_ZK_ITEM_END: return node_read(r, item);
    case PROTO_ZK_ITEM_DIGEST:
        item->digest.zxid = read_long(r);
        item->digest.version = read_int(r);
        item->digest.value = rt_read_be64(r);
        return true;
    }
    return false;
}

static struct rt_bytes bytes_before(struct rt_bytes input, const struct rt_reader *r) {
    return RT_BYTES(input.data, input.size - rt_reader_left(r));
}

rt_err proto_zk_snapshot_decode(struct proto_zk_snapshot *snapshot, struct rt_bytes *input,
                                struct rt_arena *arena, struct proto_zk_item *item) {
    struct rt_reader r = rt_reader_over(*input);
    memset(item, 0, sizeof(*item));
    item->kind = snapshot->next;
    bool is_valid = fields_read(&r, arena, item);
    if (is_followed_by_checksum(item)) {
        uint32_t adler = proto_zk_adler(snapshot->adler, bytes_before(*input, &r));
        bool is_sealed = rt_read_be64(&r) == adler;
        is_valid = rt_bytes_equal(read_bytes(&r), SLASH) && is_sealed;
    }
    if (rt_reader_failed(&r)) return RT_EAGAIN;
    if (!is_valid) return RT_ECORRUPT;
    snapshot_advance(snapshot, item, bytes_before(*input, &r));
    *input = rt_read_rest(&r);
    return RT_OK;
}

// ENCODING

static void node_write(struct rt_writer *w, const struct proto_zk_item *item) {
    const struct proto_zk_stored_stat *stat = &item->node.stat;
    write_bytes(w, item->node.path.size > 1 ? item->node.path : RT_BYTES_LITERAL(""));
    write_bytes(w, item->node.data);
    write_long(w, item->node.acl_key);
    write_long(w, stat->czxid);
    write_long(w, stat->mzxid);
    write_long(w, stat->ctime_ms);
    write_long(w, stat->mtime_ms);
    write_int(w, stat->version);
    write_int(w, stat->creates);
    write_int(w, stat->aversion);
    write_long(w, stat->owner);
    write_long(w, stat->pzxid);
}

static void fields_write(struct rt_writer *w, const struct proto_zk_item *item) {
    switch (item->kind) {
    case PROTO_ZK_ITEM_HEADER:
        write_int(w, MAGIC);
        write_int(w, VERSION);
        write_long(w, -1);
        write_int(w, item->count);
        break;
    case PROTO_ZK_ITEM_SESSION:
        write_long(w, item->session.id);
        write_int(w, item->session.timeout_ms);
        break;
    case PROTO_ZK_ITEM_ACL_COUNT: write_int(w, item->count); break;
    case PROTO_ZK_ITEM_ACL:
        write_long(w, item->acl.key);
        write_acls(w, &item->acl.entries);
        break;
    case PROTO_ZK_ITEM_NODE: node_write(w, item); break;
    case PROTO_ZK_ITEM_END: write_bytes(w, SLASH); break;
    case PROTO_ZK_ITEM_DIGEST:
        write_long(w, item->digest.zxid);
        write_int(w, item->digest.version);
        rt_write_be64(w, item->digest.value);
        break;
    }
}

void proto_zk_snapshot_encode(struct proto_zk_snapshot *snapshot, const struct proto_zk_item *item,
                              struct rt_buf *output) {
    assert(snapshot->next == (item->kind == PROTO_ZK_ITEM_END ? PROTO_ZK_ITEM_NODE : item->kind));
    size_t start = output->size;
    struct rt_writer w = rt_writer_into(output);
    fields_write(&w, item);
    if (is_followed_by_checksum(item)) {
        write_long(&w, proto_zk_adler(snapshot->adler, rt_bytes_skip(rt_buf_bytes(output), start)));
        write_bytes(&w, SLASH);
    }
    snapshot_advance(snapshot, item, rt_bytes_skip(rt_buf_bytes(output), start));
}

// COMPRESSED FILES

bool proto_zk_snappy_header_is_valid(struct rt_bytes header) {
    return header.size >= PROTO_ZK_SNAPPY_HEADER_SIZE &&
           rt_bytes_starts_with(header, RT_BYTES_LITERAL("\x82SNAPPY\0"));
}

rt_err proto_zk_snappy_block_decode(struct rt_bytes *input, struct rt_bytes *block,
                                    size_t *plain_size) {
    struct rt_reader r = rt_reader_over(*input);
    uint32_t size = rt_read_be32(&r);
    if (size > PROTO_ZK_SNAPPY_BLOCK_MAX) return RT_ECORRUPT;
    *block = rt_read_bytes(&r, size);
    if (rt_reader_failed(&r)) return RT_EAGAIN;
    struct rt_reader head = rt_reader_over(*block);
    uint64_t plain = rt_read_varint(&head);
    if (rt_reader_failed(&head) || plain > PROTO_ZK_SNAPPY_BLOCK_MAX) return RT_ECORRUPT;
    *plain_size = (size_t)plain;
    *input = rt_read_rest(&r);
    return RT_OK;
}
