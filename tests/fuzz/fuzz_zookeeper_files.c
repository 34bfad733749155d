// ZooKeeper's snapshots and logs, and the records of a Pulsar standalone. Each decoder gets the
// whole input. What it accepts must encode to bytes that it accepts, and that encode to themselves.
#include <assert.h>

#include "proto/pulsar/standalone_record.h"
#include "proto/zookeeper/zookeeper_snapshot.h"
#include "proto/zookeeper/zookeeper_txn.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/pulsar_formats.h"
#include "tests/lib/zookeeper_formats.h"

// Decodes the bytes and appends the encoded result to `out`. Returns false if they are malformed.
typedef bool pass(struct rt_bytes bytes, struct rt_arena *arena, struct rt_buf *out);

static bool txn_pass(struct rt_bytes bytes, struct rt_arena *arena, struct rt_buf *out) {
    struct proto_zk_txn txn;
    struct rt_writer w = rt_writer_into(out);
    if (proto_zk_txn_decode(bytes, arena, &txn)) return false;
    test_zk_txn_encode(&txn, &w);
    return true;
}

static bool record_pass(struct rt_bytes bytes, struct rt_arena *arena, struct rt_buf *out) {
    (void)arena;
    struct rt_bytes body;
    struct rt_writer w = rt_writer_into(out);
    if (proto_zk_record_decode(bytes, &body)) return false;
    test_zk_record_encode(body, &w);
    assert(out->size == proto_zk_record_size(bytes));
    return true;
}

// Passes the items before the first error.
static bool snapshot_pass(struct rt_bytes bytes, struct rt_arena *arena, struct rt_buf *out) {
    struct proto_zk_snapshot from = PROTO_ZK_SNAPSHOT_START, to = PROTO_ZK_SNAPSHOT_START;
    struct proto_zk_item item = {0};
    while (item.kind != PROTO_ZK_ITEM_DIGEST &&
           !proto_zk_snapshot_decode(&from, &bytes, arena, &item))
        proto_zk_snapshot_encode(&to, &item, out);
    return true;
}

static bool standalone_pass(struct rt_bytes bytes, struct rt_arena *arena, struct rt_buf *out) {
    (void)arena;
    struct proto_standalone_record record;
    struct rt_writer w = rt_writer_into(out);
    if (proto_standalone_record_decode(bytes, &record)) return false;
    test_standalone_record_encode(&record, &w);
    return true;
}

static void check(pass *run, struct rt_bytes bytes) {
    struct rt_arena arena = {0};
    struct rt_buf first = {0}, second = {0};
    if (run(bytes, &arena, &first)) {
        bool again = run(rt_buf_bytes(&first), &arena, &second);
        assert(again && rt_bytes_equal(rt_buf_bytes(&first), rt_buf_bytes(&second)));
    }
    rt_buf_fini(&first);
    rt_buf_fini(&second);
    rt_arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct rt_bytes bytes = RT_BYTES(data, size), block;
    size_t plain_size;
    check(txn_pass, bytes);
    check(record_pass, bytes);
    check(snapshot_pass, bytes);
    check(standalone_pass, bytes);
    while (!proto_zk_snappy_block_decode(&bytes, &block, &plain_size))
        assert(block.size < size && plain_size <= PROTO_ZK_SNAPPY_BLOCK_MAX);
    return 0;
}
