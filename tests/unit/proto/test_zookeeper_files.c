// The golden bytes were written by Apache ZooKeeper 3.9.5 for one session. It made the ephemeral
// node /e; made, checked and set the TTL node /t in a multi; failed to delete a node; and was
// closed.
#include <criterion/criterion.h>

#include "proto/pulsar/standalone_record.h"
#include "proto/zookeeper/zookeeper_snapshot.h"
#include "proto/zookeeper/zookeeper_txn.h"
#include "runtime/mem.h"
#include "tests/unit/proto/hex.h"
#include "tests/lib/pulsar_formats.h"
#include "tests/lib/zookeeper_formats.h"

#define SESSION INT64_C(0x1000023a4ff0000)

enum { OPENING, CREATE, MULTI, FAILURE, CLOSING, RECORDS };

static const char session_record[] =
    "00000000db7d0b3c0000003001000023a4ff0000000000000000000000000001000001a2b2453716fffffff60000"
    "ea60000000020000000051c6d66042";
static const char create_record[] =
    "00000000e13a0fe20000006e01000023a4ff0000000000010000000000000002000001a2b2453797000000010000"
    "00022f6500000002686900000002000000010000000269700000000831302e302e302e310000001f00000005776f"
    "726c6400000006616e796f6e6501000000010000000200000000b5a1c3ea42";
static const char multi_record[] =
    "00000000ca8e13750000009201000023a4ff0000000000020000000000000003000001a2b24538840000000e0000"
    "00030000001500000031000000022f74ffffffff000000010000001f00000005776f726c6400000006616e796f6e"
    "650000000200000000000927c00000000d0000000a000000022f7400000001000000050000000f000000022f7400"
    "0000017800000001000000020000000166d0b9a942";
static const char error_record[] =
    "000000007a070c1a0000002401000023a4ff0000000000030000000000000004000001a2b24538e5ffffffffffff"
    "ff9b42";
static const char close_record[] =
    "000000000f870adf0000003601000023a4ff0000000000010000000000000005000001a2b2455592fffffff50000"
    "0001000000022f6500000002000000014eb736c942";
static const char *const records[RECORDS] = {session_record, create_record, multi_record,
                                             error_record, close_record};

// The snapshot at zxid 4, without the section behind the digest.
static const char snapshot_file[] =
    "5a4b534e00000002ffffffffffffffff0000000101000023a4ff00000000ea600000000300000000000000010000"
    "00010000000100000005776f726c6400000006616e796f6e65000000000000000200000002000000010000000269"
    "700000000831302e302e302e310000001f00000005776f726c6400000006616e796f6e6500000000000000030000"
    "00010000001f00000005776f726c6400000006616e796f6e650000000000000000ffffffffffffffff0000000000"
    "00000000000000000000000000000000000000000000000000000000000000000000020000000000000000000000"
    "0000000000000000030000000a2f7a6f6f6b656570657200000000ffffffffffffffff0000000000000000000000"
    "00000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000"
    "000000000000112f7a6f6f6b65657065722f636f6e66696700000000000000000000000100000000000000000000"
    "000000000000000000000000000000000000000000000000000000000000ffffffff000000000000000000000000"
    "00000000000000102f7a6f6f6b65657065722f71756f746100000000ffffffffffffffff00000000000000000000"
    "00000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000"
    "00000000000000022f740000000178000000000000000300000000000000030000000000000003000001a2b24538"
    "84000001a2b2453884000000010000000000000000ff000000000927c00000000000000003000000022f65000000"
    "026869000000000000000200000000000000020000000000000002000001a2b2453797000001a2b2453797000000"
    "00000000000000000001000023a4ff00000000000000000002000000012f0000000077be5a50000000012f000000"
    "0000000004000000020000000166d0b9a9000000005b025efe000000012f";

static bool is_text(struct rt_bytes bytes, const char *text) {
    return rt_bytes_equal(bytes, rt_bytes_of(text));
}

static struct rt_bytes golden(const char *hex, struct rt_arena *arena) {
    struct rt_buf buf = hex_bytes(hex);
    struct rt_bytes bytes = rt_arena_copy(arena, rt_buf_bytes(&buf));
    rt_buf_fini(&buf);
    return bytes;
}

static struct proto_zk_txn golden_txn(unsigned number, struct rt_arena *arena) {
    struct rt_bytes body;
    struct proto_zk_txn txn;
    cr_assert_eq(proto_zk_record_decode(golden(records[number], arena), &body), RT_OK);
    cr_assert_eq(proto_zk_txn_decode(body, arena, &txn), RT_OK);
    cr_assert(txn.session == SESSION && txn.zxid == number + 1);
    return txn;
}

Test(zookeeper_files, transactions_of_zookeeper_are_decoded) {
    struct rt_arena arena = {0};
    cr_assert_eq(golden_txn(OPENING, &arena).changes->number, 60000);
    const struct proto_zk_change *create = golden_txn(CREATE, &arena).changes;
    cr_assert(is_text(create->path, "/e") && is_text(create->data, "hi"));
    cr_assert(create->is_ephemeral && create->number == 1 && create->acl.count == 2);
    cr_assert(is_text(create->acl.items[0].id.id, "10.0.0.1"));
    const struct proto_zk_txn multi = golden_txn(MULTI, &arena),
                              failure = golden_txn(FAILURE, &arena);
    cr_assert(multi.is_multi && multi.count == 3 && !proto_zk_txn_has_failed(&multi));
    cr_assert(multi.changes[0].ttl_ms == 600000 && !multi.changes[0].data.data);
    cr_assert(is_text(multi.changes[2].data, "x") && multi.changes[2].number == 1);
    cr_assert(multi.digest_version == 2 && multi.digest == 0x166d0b9a9);
    cr_assert(proto_zk_txn_has_failed(&failure) && !failure.digest_version);
    const struct proto_zk_strings paths = golden_txn(CLOSING, &arena).changes->paths;
    cr_assert(paths.count == 1 && is_text(paths.items[0], "/e"));
    rt_arena_fini(&arena);
}

Test(zookeeper_files, transactions_are_encoded_as_zookeeper_does) {
    for (unsigned i = 0; i < RECORDS; i++) {
        struct rt_arena arena = {0};
        struct rt_buf body = {0}, record = {0};
        struct rt_writer into_body = rt_writer_into(&body), into_record = rt_writer_into(&record);
        const struct proto_zk_txn txn = golden_txn(i, &arena);
        test_zk_txn_encode(&txn, &into_body);
        test_zk_record_encode(rt_buf_bytes(&body), &into_record);
        cr_assert(bytes_are_hex(rt_buf_bytes(&record), records[i]), "record %u", i);
        rt_buf_fini(&body);
        rt_buf_fini(&record);
        rt_arena_fini(&arena);
    }
}

Test(zookeeper_files, digest_behind_a_close_without_paths_is_not_taken_for_them) {
    struct rt_arena arena = {0};
    struct proto_zk_txn txn;
    const char *hex =
        "0000000000000007 00000001 0000000000000005 0000000000000009 fffffff5"
        "00000002 0000000000000000";
    cr_assert_eq(proto_zk_txn_decode(golden(hex, &arena), &arena, &txn), RT_OK);
    cr_assert(txn.changes->paths.is_null && txn.digest_version == 2);
    rt_arena_fini(&arena);
}

Test(zookeeper_files, cut_record_is_incomplete_and_changed_one_is_never_accepted) {
    struct rt_bytes body;
    for (unsigned i = 0; i < RECORDS; i++) {
        struct rt_buf record = hex_bytes(records[i]);
        for (size_t size = 0; size < record.size; size++) {
            struct rt_bytes cut = exact_copy(RT_BYTES(record.data, size));
            cr_assert_eq(proto_zk_record_decode(cut, &body), RT_EAGAIN);
            rt_free((void *)(uintptr_t)cut.data);
            record.data[size] ^= 4;
            cr_assert_neq(proto_zk_record_decode(rt_buf_bytes(&record), &body), RT_OK);
            record.data[size] ^= 4;
        }
        rt_buf_fini(&record);
    }
}

Test(zookeeper_files, cut_transaction_is_refused_unless_it_lacks_just_the_digest) {
    struct rt_arena arena = {0};
    struct rt_bytes body;
    struct proto_zk_txn txn;
    for (unsigned i = OPENING; i <= MULTI; i++) {
        cr_assert_eq(proto_zk_record_decode(golden(records[i], &arena), &body), RT_OK);
        for (size_t size = 0; size < body.size; size++) {
            struct rt_bytes cut = exact_copy(RT_BYTES(body.data, size));
            rt_err expected = size + 12 == body.size ? RT_OK : RT_ECORRUPT;
            cr_assert_eq(proto_zk_txn_decode(cut, &arena, &txn), expected, "%u, %zu", i, size);
            rt_free((void *)(uintptr_t)cut.data);
        }
    }
    rt_arena_fini(&arena);
}

enum { ITEMS_MAX = 32 };

// Decodes up to the digest or the first error.
static rt_err items_decode(struct rt_bytes file, struct rt_arena *arena,
                           struct proto_zk_item items[ITEMS_MAX], size_t *count) {
    struct proto_zk_snapshot snapshot = PROTO_ZK_SNAPSHOT_START;
    for (*count = 0; !*count || items[*count - 1].kind != PROTO_ZK_ITEM_DIGEST; ++*count) {
        if (*count == ITEMS_MAX) return RT_ETOOBIG;
        rt_err err = proto_zk_snapshot_decode(&snapshot, &file, arena, &items[*count]);
        if (err) return err;
    }
    return RT_OK;
}

Test(zookeeper_files, snapshot_of_zookeeper_is_decoded_has_its_digest_and_is_encoded_alike) {
    struct rt_arena arena = {0};
    struct proto_zk_item items[ITEMS_MAX];
    struct proto_zk_snapshot snapshot = PROTO_ZK_SNAPSHOT_START;
    struct rt_buf again = {0};
    size_t count;
    uint64_t digest = 0;
    cr_assert_eq(items_decode(golden(snapshot_file, &arena), &arena, items, &count), RT_OK);
    cr_assert_eq(count, 14);
    cr_assert(items[1].session.id == SESSION && items[1].session.timeout_ms == 60000);
    cr_assert(is_text(items[6].node.path, "/") && items[6].node.stat.creates == 2);
    cr_assert_eq(proto_zk_ttl_of_owner(items[10].node.stat.owner), 600000);
    cr_assert_eq(items[10].node.stat.owner, proto_zk_owner_of_ttl(600000));
    cr_assert(items[11].node.stat.owner == SESSION && items[11].node.acl_key == 2);
    cr_assert_eq(proto_zk_ttl_of_owner(SESSION), 0);
    for (const struct proto_zk_item *item = items; item < items + count; item++) {
        proto_zk_snapshot_encode(&snapshot, item, &again);
        if (item->kind == PROTO_ZK_ITEM_NODE)
            digest += proto_zk_node_digest(item->node.path, item->node.data, &item->node.stat);
    }
    cr_assert(items[13].digest.zxid == 4 && items[13].digest.value == digest);
    cr_assert(bytes_are_hex(rt_buf_bytes(&again), snapshot_file));
    rt_buf_fini(&again);
    rt_arena_fini(&arena);
}

Test(zookeeper_files, cut_snapshot_is_incomplete_and_changed_one_is_never_accepted) {
    struct rt_buf file = hex_bytes(snapshot_file);
    struct proto_zk_item items[ITEMS_MAX];
    size_t count;
    for (size_t size = 0; size < file.size; size++) {
        struct rt_arena arena = {0};
        struct rt_bytes cut = exact_copy(RT_BYTES(file.data, size));
        cr_assert_eq(items_decode(cut, &arena, items, &count), RT_EAGAIN, "%zu", size);
        rt_free((void *)(uintptr_t)cut.data);
        file.data[size] ^= 4;
        cr_assert_neq(items_decode(rt_buf_bytes(&file), &arena, items, &count), RT_OK, "%zu", size);
        file.data[size] ^= 4;
        rt_arena_fini(&arena);
    }
    rt_buf_fini(&file);
}

Test(zookeeper_files, password_is_the_one_that_zookeeper_gave) {
    uint8_t password[PROTO_ZK_PASSWORD_SIZE];
    proto_zk_password_derive(SESSION, password);
    cr_assert(
        bytes_are_hex(RT_BYTES(password, sizeof(password)), "336e73e344efc02ac9c3cdbd2d3b710f"));
}

Test(zookeeper_files, adler_does_not_overflow_on_long_input) {
    static uint8_t bytes[100000];
    memset(bytes, 0xff, sizeof(bytes));
    cr_assert_eq(proto_zk_adler(PROTO_ZK_ADLER_START, RT_BYTES(bytes, sizeof(bytes))), 0x149a302c);
}

Test(zookeeper_files, snappy_block_is_taken_whole_and_its_sizes_are_limited) {
    struct rt_arena arena = {0};
    struct rt_bytes whole = golden("00000004 02 04 6869", &arena), block;
    size_t plain = 0;
    for (size_t size = 0; size < whole.size; size++)
        cr_assert_eq(proto_zk_snappy_block_decode(&RT_BYTES(whole.data, size), &block, &plain),
                     RT_EAGAIN);
    cr_assert_eq(proto_zk_snappy_block_decode(&whole, &block, &plain), RT_OK);
    cr_assert(!whole.size && block.size == 4 && plain == 2);
    struct rt_bytes large = golden("7fffffff", &arena),
                    expanding = golden("00000004 ffffff7f", &arena);
    cr_assert_eq(proto_zk_snappy_block_decode(&large, &block, &plain), RT_ECORRUPT);
    cr_assert_eq(proto_zk_snappy_block_decode(&expanding, &block, &plain), RT_ECORRUPT);
    rt_arena_fini(&arena);
}

Test(zookeeper_files, record_of_a_standalone_is_decoded_and_encoded_and_needs_its_header) {
    const char *hex =
        "00000029 00000001 0000000000000003 0000000000000004"
        "0000000000000005 0000000000000006 01 6869";
    struct rt_buf value = hex_bytes(hex), again = {0};
    struct rt_writer w = rt_writer_into(&again);
    struct proto_standalone_record record;
    for (size_t size = 0; size < 41; size++)
        cr_assert_eq(proto_standalone_record_decode(RT_BYTES(value.data, size), &record),
                     RT_ECORRUPT);
    cr_assert_eq(proto_standalone_record_decode(rt_buf_bytes(&value), &record), RT_OK);
    cr_assert(record.version == 3 && record.created_ms == 5 && record.modified_ms == 6);
    cr_assert(record.is_ephemeral && is_text(record.data, "hi"));
    test_standalone_record_encode(&record, &w);
    cr_assert(bytes_are_hex(rt_buf_bytes(&again), hex));
    rt_buf_fini(&value);
    rt_buf_fini(&again);
}
