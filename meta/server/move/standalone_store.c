// Makes the copy from the RocksDB of a Pulsar standalone (proto/pulsar/standalone_record.h). That
// store has no sessions, so its ephemeral nodes are left out. All nodes get the same zxid.
#include <string.h>

#include "meta/server/move/copy.h"
#include "meta/server/tree/apply.h"
#include "proto/bookkeeper/ledger_metadata.h"
#include "proto/pulsar/standalone_record.h"
#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/mem.h"

enum { ZXID = 1, PIECE_SIZE = 256 << 10 };

// THE FILES. Opening a RocksDB changes its files, so a duplicate is opened.

static rt_err content_duplicate(struct rt_file *from, struct rt_file *to) {
    uint8_t *piece = rt_alloc(PIECE_SIZE);
    size_t size = 1;
    rt_err err = RT_OK;
    for (uint64_t offset = 0; !err && size; offset += size) {
        err = rt_file_read_now(from, offset, piece, PIECE_SIZE, &size);
        if (!err && size) err = rt_file_write_now(to, offset, RT_BYTES(piece, size));
    }
    rt_free(piece);
    return err;
}

static rt_err file_duplicate(struct rt_machine *machine, const char *from_path, const char *to_path,
                             struct rt_why *why) {
    struct rt_file *from, *to;
    rt_err err = rt_file_open_now(machine, from_path, RT_FILE_READ, &from, why);
    if (err) return err;
    err = rt_file_open_now(machine, to_path, RT_FILE_WRITE | RT_FILE_CREATE, &to, why);
    if (!err) {
        err = content_duplicate(from, to);
        if (err) rt_why_write(why, "cannot copy %s: %s", from_path, rt_err_text(err));
        rt_file_close_now(to);
    }
    rt_file_close_now(from);
    return err;
}

static rt_err directory_duplicate(struct rt_machine *machine, const char *from, const char *to,
                                  struct rt_arena *arena, struct rt_why *why) {
    struct rt_dir_listing listing;
    rt_err err = rt_path_remove_tree_now(machine, to);
    if (err) return rt_why_set(why, err, "cannot remove %s: %s", to, rt_err_text(err));
    err = rt_dir_create_now(machine, to, why);
    if (!err) err = rt_dir_list_now(machine, from, &listing, why);
    if (err) return err;
    for (size_t i = 0; i < listing.count && !err; i++) {
        const char *name = listing.entries[i].name;
        if (listing.entries[i].is_dir || strncmp(name, "LO", 2) == 0) continue;  // LOCK and LOG
        err = file_duplicate(machine, rt_arena_print(arena, "%s/%s", from, name),
                             rt_arena_print(arena, "%s/%s", to, name), why);
    }
    rt_dir_listing_fini(&listing);
    return err;
}

// THE TREE

static struct meta_znode empty_node(enum meta_znode_kind kind, int64_t time_ms) {
    return (struct meta_znode){.kind = kind,
                               .czxid = ZXID,
                               .mzxid = ZXID,
                               .pzxid = ZXID,
                               .ctime_ms = time_ms,
                               .mtime_ms = time_ms,
                               .has_data = true};
}

static void node_add(struct meta_copy *copy, struct rt_bytes path, const struct meta_znode *node) {
    struct rt_bytes above = proto_zk_path_parent(path);
    if (meta_copy_add(copy, path, node)) return;  // it exists, or the store remembers a failure
    const struct meta_znode *found = meta_store_find_now(copy->store, above);
    if (!found) return;
    struct meta_znode parent = *found;
    parent.creates++;
    meta_copy_put(copy, above, &parent);
}

// Missing parents are containers, as Pulsar makes them in ZooKeeper.
static void node_add_with_parents(struct meta_copy *copy, struct rt_bytes path,
                                  const struct meta_znode *node) {
    const struct meta_znode parent = empty_node(META_CONTAINER, node->ctime_ms);
    for (size_t size = 1; size < path.size; size++) {
        if (path.data[size] == '/') node_add(copy, RT_BYTES(path.data, size), &parent);
    }
    node_add(copy, path, node);
}

static rt_err record_load(struct meta_copy *copy, struct rt_bytes path, struct rt_bytes value,
                          struct rt_why *why) {
    struct proto_standalone_record record;
    enum proto_zk_path_fault fault = proto_zk_path_check(path);
    if (fault)
        return rt_why_set(why, RT_ECORRUPT, "a key is not a path of Pulsar's metadata: %s",
                          proto_zk_path_fault_text(fault));
    if (proto_standalone_record_decode(value, &record))
        return rt_why_set(why, RT_ECORRUPT, "the value of %.*s is not a record of Pulsar",
                          (int)path.size, (const char *)path.data);
    if (record.is_ephemeral) return RT_OK;
    struct meta_znode node = empty_node(META_PERSISTENT, record.created_ms);
    node.mtime_ms = record.modified_ms;
    node.version = (int32_t)(record.version & INT32_MAX);
    node.data = record.data;
    node_add_with_parents(copy, path, &node);
    return meta_copy_flush_now(copy, why);
}

// Keys are in the order of their bytes, so a parent that exists comes before its children.
static rt_err records_load(struct meta_copy *copy, struct rt_kv *kv, uint64_t *counter,
                           struct rt_why *why) {
    struct rt_kv_iter *iter = rt_kv_iter_new(kv, NULL, 0);
    rt_err err = RT_OK;
    for (rt_kv_iter_first(iter); !err && rt_kv_iter_valid(iter); rt_kv_iter_next(iter)) {
        struct rt_bytes key = rt_kv_iter_key(iter);
        struct rt_reader number = rt_reader_over(rt_kv_iter_value(iter));
        if (rt_bytes_equal(key, RT_BYTES_LITERAL(PROTO_STANDALONE_COUNTER_KEY)))
            *counter = rt_read_be64(&number);
        if (!rt_bytes_starts_with(key, RT_BYTES_LITERAL(PROTO_STANDALONE_OWN_PREFIX)))
            err = record_load(copy, key, rt_kv_iter_value(iter), why);
    }
    if (!err && (err = rt_kv_iter_err(iter)) != RT_OK) rt_why_write(why, "%s", rt_err_text(err));
    rt_kv_iter_free(iter);
    return err;
}

// The standalone has no LAYOUT, and "available" only as the parent of an ephemeral node. Bookies on
// ZooKeeper need both.
static void bookkeeper_nodes_add(struct meta_copy *copy) {
    struct meta_znode node = empty_node(META_PERSISTENT, 0);
    struct rt_buf layout = {0};
    node_add_with_parents(copy, RT_BYTES_LITERAL("/ledgers/available"), &node);
    node_add(copy, RT_BYTES_LITERAL("/ledgers/available/readonly"), &node);
    proto_layout_encode(&layout);
    node.data = rt_buf_bytes(&layout);
    node_add(copy, RT_BYTES_LITERAL("/ledgers/LAYOUT"), &node);
    rt_buf_fini(&layout);
}

// The standalone has one counter for all sequential nodes. Each of these parents continues from it.
static rt_err counters_set(struct meta_copy *copy, uint64_t counter, struct rt_why *why) {
    static const char *const paths[] = {"/ledgers/idgen", "/counters/producer-name"};
    const struct meta_znode empty = empty_node(META_PERSISTENT, 0);
    if (counter >= INT32_MAX)
        return rt_why_set(why, RT_ETOOBIG, "its counter of sequential nodes exceeds 31 bits");
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        node_add_with_parents(copy, rt_bytes_of(paths[i]), &empty);
        const struct meta_znode *found = meta_store_find_now(copy->store, rt_bytes_of(paths[i]));
        if (!found) break;
        struct meta_znode node = *found;
        node.kind = META_PERSISTENT;
        if (node.creates < (int32_t)counter) node.creates = (int32_t)counter;
        meta_copy_put(copy, rt_bytes_of(paths[i]), &node);
    }
    return meta_copy_flush_now(copy, why);
}

rt_err meta_copy_standalone_now(struct meta_copy *copy, const char *directory, struct rt_why *why) {
    static const struct rt_kv_column column = {.name = "default"};
    const struct rt_kv_options options = {
        .columns = &column, .column_count = 1, .cache_bytes = 4 << 20};
    struct rt_arena arena = {0};
    const char *duplicate = rt_arena_print(&arena, "%s/pulsar", copy->directory);
    struct rt_kv *kv = NULL;
    uint64_t counter = 0;
    rt_err err = meta_copy_begin_now(copy, why);
    if (!err) err = directory_duplicate(copy->machine, directory, duplicate, &arena, why);
    if (!err) err = rt_kv_open_now(copy->machine, duplicate, &options, &kv, why);
    if (!err) {
        meta_apply_genesis(copy->store);
        copy->state.zxid = ZXID;
        err = records_load(copy, kv, &counter, why);
        rt_kv_close_now(kv);
    }
    if (!err) bookkeeper_nodes_add(copy);
    if (!err) err = counters_set(copy, counter, why);
    rt_arena_fini(&arena);
    if (err) meta_copy_close_now(copy);
    return err ? rt_why_prefix(why, err, "the RocksDB in %s", directory) : RT_OK;
}
