#include "proto/zookeeper/zookeeper_limit.h"

// Sizes of the handshake's records, with a whole password and the readOnly byte.
enum { CONNECT_SIZE = 45, CONNECTED_SIZE = 37 };

// Skips the record, and returns whether the magic number follows it.
static bool magic_follows(struct rt_reader *r, size_t record_size) {
    (void)rt_read_bytes(r, record_size);
    return rt_read_be32(r) == PROTO_ZK_LIMIT_MAGIC && !rt_reader_failed(r);
}

void proto_zk_limit_ask(struct rt_writer *w) {
    rt_write_be32(w, PROTO_ZK_LIMIT_MAGIC);
}

bool proto_zk_limit_is_asked(struct rt_bytes connect) {
    struct rt_reader r = rt_reader_over(connect);
    return magic_follows(&r, CONNECT_SIZE);
}

void proto_zk_limit_announce(struct rt_writer *w, uint32_t request_size_max) {
    rt_write_be32(w, PROTO_ZK_LIMIT_MAGIC);
    rt_write_be32(w, request_size_max);
}

uint32_t proto_zk_limit_announced(struct rt_bytes connected) {
    struct rt_reader r = rt_reader_over(connected);
    if (!magic_follows(&r, CONNECTED_SIZE)) return 0;
    uint32_t size = rt_read_be32(&r);
    return rt_reader_failed(&r) ? 0 : size;
}
