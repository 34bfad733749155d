// The file PROGRESS (big-endian) has its version (u8), the digest of the store (u64), the fields of
// struct meta_copy_state (u64 each, the verdict u8), then the ledger roots. It is a cache: a file
// that does not fit the store is ignored, and the import begins again.
#include "meta/server/move/copy.h"

#include <inttypes.h>
#include <string.h>

#include "meta/server/log/manifest.h"
#include "meta/server/tree/acl.h"
#include "proto/bookkeeper/ledger_metadata.h"
#include "proto/zookeeper/zookeeper_path.h"
#include "runtime/mem.h"

#define PROGRESS_NAME "PROGRESS"
enum { PROGRESS_VERSION = 1 };

enum { DIRTY_BYTES_MAX = 4 << 20, CACHE_BYTES = 16 << 20, PROGRESS_SIZE_MAX = 16 << 20 };

// OPENING, SAVING AND CLOSING

static const char *path_in(struct meta_copy *copy, const char *name) {
    return rt_arena_print(&copy->arena, "%s/%s", copy->directory, name);
}

static rt_err store_open(struct meta_copy *copy, struct rt_why *why) {
    const struct meta_store_options options = {.path = path_in(copy, "store"),
                                               .cache_bytes = CACHE_BYTES};
    return meta_store_open_now(copy->machine, &options, &copy->store, why);
}

void meta_copy_close_now(struct meta_copy *copy) {
    if (copy->store) meta_store_close_now(copy->store);
    rt_buf_fini(&copy->ledger_roots);
    rt_arena_fini(&copy->arena);
    *copy = (struct meta_copy){.machine = copy->machine, .directory = copy->directory};
}

rt_err meta_copy_begin_now(struct meta_copy *copy, struct rt_why *why) {
    meta_copy_close_now(copy);
    rt_err err = rt_path_remove_tree_now(copy->machine, path_in(copy, PROGRESS_NAME));
    if (!err) err = rt_path_remove_tree_now(copy->machine, path_in(copy, "store"));
    if (err) return rt_why_set(why, err, "cannot empty %s: %s", copy->directory, rt_err_text(err));
    return store_open(copy, why);
}

rt_err meta_copy_save_now(struct meta_copy *copy, struct rt_why *why) {
    const struct meta_copy_state *state = &copy->state;
    rt_err err = meta_store_flush_now(copy->store);
    if (!err) err = rt_kv_flush_now(meta_store_kv(copy->store));
    if (err) return rt_why_set(why, err, "writing to %s: %s", copy->directory, rt_err_text(err));
    struct rt_buf text = {0};
    struct rt_writer w = rt_writer_into(&text);
    rt_write_u8(&w, PROGRESS_VERSION);
    rt_write_be64(&w, meta_store_totals(copy->store).digest);
    rt_write_be64(&w, (uint64_t)state->zxid);
    rt_write_be64(&w, (uint64_t)state->time_ms);
    rt_write_be64(&w, (uint64_t)state->exact_from);
    rt_write_be64(&w, state->digest);
    rt_write_be64(&w, state->unknown_acls);
    rt_write_u8(&w, (uint8_t)state->verdict);
    rt_buf_append(&text, rt_buf_bytes(&copy->ledger_roots));
    err = meta_file_replace_now(copy->machine, copy->directory, PROGRESS_NAME, rt_buf_bytes(&text),
                                why);
    rt_buf_fini(&text);
    return err;
}

static bool progress_restore(struct meta_copy *copy, struct rt_bytes content) {
    struct meta_copy_state *state = &copy->state;
    struct rt_reader r = rt_reader_over(content);
    if (rt_read_u8(&r) != PROGRESS_VERSION) return false;
    uint64_t store_digest = rt_read_be64(&r);
    state->zxid = (int64_t)rt_read_be64(&r);
    state->time_ms = (int64_t)rt_read_be64(&r);
    state->exact_from = (int64_t)rt_read_be64(&r);
    state->digest = rt_read_be64(&r);
    state->unknown_acls = rt_read_be64(&r);
    uint8_t verdict = rt_read_u8(&r);
    struct rt_bytes roots = rt_read_rest(&r);
    if (rt_reader_failed(&r) || verdict > META_DIGEST_DIFFERENT || !state->time_ms) return false;
    if (roots.size && roots.data[roots.size - 1] != '\n') return false;
    state->verdict = (enum meta_digest_verdict)verdict;
    rt_buf_append(&copy->ledger_roots, roots);
    return !store_open(copy, NULL) && meta_store_totals(copy->store).digest == store_digest;
}

void meta_copy_resume_now(struct meta_copy *copy) {
    struct rt_buf text = {0};
    rt_err err =
        meta_file_read_now(copy->machine, path_in(copy, PROGRESS_NAME), PROGRESS_SIZE_MAX, &text);
    if (err || !progress_restore(copy, rt_buf_bytes(&text))) meta_copy_close_now(copy);
    rt_buf_fini(&text);
}

rt_err meta_copy_flush_now(struct meta_copy *copy, struct rt_why *why) {
    bool is_full = meta_store_dirty_bytes(copy->store) > DIRTY_BYTES_MAX;
    rt_err err = is_full ? meta_store_flush_now(copy->store) : meta_store_failure(copy->store);
    rt_arena_clear(&copy->arena);
    if (!err) return RT_OK;
    // Reports RT_ECORRUPT as RT_EIO, since it would blame the source files that are being read.
    return rt_why_set(why, err == RT_ECORRUPT ? RT_EIO : err, "writing to %s: %s", copy->directory,
                      rt_err_text(err));
}

// CONVERSIONS

struct meta_znode meta_znode_import(const struct proto_zk_stored_stat *stat, struct rt_bytes data,
                                    struct rt_bytes acl) {
    struct meta_znode node = {.czxid = stat->czxid,
                              .mzxid = stat->mzxid,
                              .pzxid = stat->pzxid,
                              .ctime_ms = stat->ctime_ms,
                              .mtime_ms = stat->mtime_ms,
                              .version = stat->version,
                              .aversion = stat->aversion,
                              .creates = stat->creates,
                              .ttl_ms = proto_zk_ttl_of_owner(stat->owner),
                              .has_data = data.data != NULL,
                              .data = data,
                              .acl = acl};
    if (stat->owner == PROTO_ZK_OWNER_CONTAINER) {
        node.kind = META_CONTAINER;
    } else if (node.ttl_ms) {
        node.kind = META_TTL;
    } else if (stat->owner) {
        node.kind = META_EPHEMERAL;
        node.owner = stat->owner;
    }
    return node;
}

struct proto_zk_stored_stat meta_znode_export(const struct meta_znode *node) {
    int64_t owner = node->owner;
    if (node->kind == META_CONTAINER) owner = PROTO_ZK_OWNER_CONTAINER;
    if (node->kind == META_TTL) owner = proto_zk_owner_of_ttl(node->ttl_ms);
    return (struct proto_zk_stored_stat){.czxid = node->czxid,
                                         .mzxid = node->mzxid,
                                         .ctime_ms = node->ctime_ms,
                                         .mtime_ms = node->mtime_ms,
                                         .version = node->version,
                                         .creates = node->creates,
                                         .aversion = node->aversion,
                                         .owner = owner,
                                         .pzxid = node->pzxid};
}

// NODES AND SESSIONS

// Adds a node to the sums of the state, or with UINT64_MAX as the factor subtracts it.
static void node_totals_update(struct meta_copy *copy, struct rt_bytes path,
                               const struct meta_znode *node, uint64_t factor) {
    const struct proto_zk_stored_stat stat = meta_znode_export(node);
    copy->state.digest += factor * proto_zk_node_digest(path, node->data, &stat);
    copy->state.unknown_acls += factor * rt_bytes_equal(node->acl, META_COPY_UNKNOWN_ACL);
}

void meta_copy_put(struct meta_copy *copy, struct rt_bytes path, const struct meta_znode *node) {
    const struct meta_znode *old = meta_store_find_now(copy->store, path);
    if (old) node_totals_update(copy, path, old, UINT64_MAX);
    node_totals_update(copy, path, node, 1);
    meta_store_put(copy->store, path, node);
}

// The number of children is not part of ZooKeeper's digest.
static bool parent_child_count_adjust(struct meta_copy *copy, struct rt_bytes child, int32_t by) {
    struct rt_bytes path = proto_zk_path_parent(child);
    const struct meta_znode *found = meta_store_find_now(copy->store, path);
    if (!found) return false;
    struct meta_znode parent = *found;
    parent.children += by;
    meta_store_put(copy->store, path, &parent);
    return true;
}

static bool has_line(struct rt_bytes lines, struct rt_bytes line) {
    while (lines.size) {
        size_t size = (size_t)((const uint8_t *)memchr(lines.data, '\n', lines.size) - lines.data);
        if (rt_bytes_equal(RT_BYTES(lines.data, size), line)) return true;
        lines = rt_bytes_skip(lines, size + 1);
    }
    return false;
}

static void ledger_root_record(struct meta_copy *copy, struct rt_bytes path) {
    const size_t sizes[] = {strlen("/00/0000/L0000"), strlen("/000/0000/0000/0000/L0000")};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]) && sizes[i] <= path.size; i++) {
        struct rt_bytes root = RT_BYTES(path.data, path.size - sizes[i]);
        int64_t ledger;
        if (!proto_ledger_path_parse(rt_bytes_skip(path, root.size), &ledger)) continue;
        if (has_line(rt_buf_bytes(&copy->ledger_roots), root)) continue;
        rt_buf_print(&copy->ledger_roots, "%.*s\n", (int)root.size, (const char *)root.data);
    }
}

rt_err meta_copy_add(struct meta_copy *copy, struct rt_bytes path, const struct meta_znode *node) {
    if (meta_store_find_now(copy->store, path)) return RT_ECORRUPT;
    if (path.size > 1 && !parent_child_count_adjust(copy, path, 1)) return RT_ECORRUPT;
    meta_copy_put(copy, path, node);
    ledger_root_record(copy, path);
    return RT_OK;
}

void meta_copy_add_session(struct meta_copy *copy, int64_t id, int32_t timeout_ms) {
    // The attachment 1 is below the index of any log entry. 0 would mean all attachments.
    struct meta_session session = {
        .id = id, .timeout_ms = timeout_ms > 0 ? timeout_ms : 1, .attachment = 1};
    proto_zk_password_derive(id, session.password);
    if (id) meta_store_session_put(copy->store, &session);
}

void meta_copy_compare_digest(struct meta_copy *copy, int32_t version, uint64_t digest) {
    struct meta_copy_state *state = &copy->state;
    if (version != PROTO_ZK_DIGEST_VERSION || state->zxid < state->exact_from) return;
    state->verdict = digest == state->digest ? META_DIGEST_EQUAL : META_DIGEST_DIFFERENT;
}

// REMOVING

struct paths {
    struct meta_scan scan;
    struct rt_arena *arena;
    struct rt_bytes *items;
    size_t count;
};

static bool path_collect(struct meta_scan *scan, struct rt_bytes path) {
    struct paths *paths = rt_container_of(scan, struct paths, scan);
    bool is_full = (paths->count & (paths->count - 1)) == 0;  // the capacity is a power of two
    if (is_full)
        paths->items = rt_realloc(paths->items, (2 * paths->count + 1) * sizeof(*paths->items));
    paths->items[paths->count++] = rt_arena_copy(paths->arena, path);
    return true;
}

static rt_err subtree_remove(struct meta_copy *copy, struct rt_bytes top) {
    struct paths paths = {.scan = {path_collect}, .arena = &copy->arena};
    struct meta_view view;
    rt_err err = RT_OK;
    path_collect(&paths.scan, top);
    for (size_t i = 0; i < paths.count && !err; i++) {
        const struct meta_znode *node = meta_store_find_now(copy->store, paths.items[i]);
        if (!node || !node->children) continue;
        err = meta_store_view_now(copy->store, &view);
        if (!err) err = meta_view_children_now(&view, paths.items[i], &paths.scan);
    }
    for (size_t i = paths.count; i-- > 0 && !err && !meta_store_failure(copy->store);) {
        const struct meta_znode *node = meta_store_find_now(copy->store, paths.items[i]);
        if (!node) continue;
        node_totals_update(copy, paths.items[i], node, UINT64_MAX);
        meta_store_remove(copy->store, paths.items[i]);
        parent_child_count_adjust(copy, paths.items[i], -1);
    }
    rt_free(paths.items);
    return err;
}

static rt_err node_delete(struct meta_copy *copy, struct rt_bytes path, int64_t zxid) {
    if (path.size == 1) return RT_OK;
    struct rt_bytes above = proto_zk_path_parent(path);
    rt_err err = subtree_remove(copy, path);
    const struct meta_znode *found = meta_store_find_now(copy->store, above);
    if (!found || found->pzxid >= zxid) return err;
    struct meta_znode parent = *found;
    parent.pzxid = zxid;
    meta_copy_put(copy, above, &parent);
    return err;
}

// Also looks up the session's ephemeral nodes, since old ZooKeeper versions do not list them in the
// record.
static rt_err session_close(struct meta_copy *copy, const struct proto_zk_txn *txn,
                            const struct proto_zk_strings *listed) {
    struct paths paths = {.scan = {path_collect}, .arena = &copy->arena};
    struct meta_view view;
    for (size_t i = 0; i < listed->count; i++) path_collect(&paths.scan, listed->items[i]);
    rt_err err = meta_store_view_now(copy->store, &view);
    if (!err) err = meta_view_ephemerals_now(&view, txn->session, &paths.scan);
    for (size_t i = 0; i < paths.count && !err; i++)
        err = node_delete(copy, paths.items[i], txn->zxid);
    rt_free(paths.items);
    if (meta_store_session(copy->store, txn->session))
        meta_store_session_remove(copy->store, txn->session);
    return err;
}

// TRANSACTIONS

static int64_t ephemeral_owner_of(const struct proto_zk_txn *txn,
                                  const struct proto_zk_change *change) {
    if (change->type == PROTO_ZK_OP_CREATE_CONTAINER) return PROTO_ZK_OWNER_CONTAINER;
    if (change->type == PROTO_ZK_OP_CREATE_TTL) return proto_zk_owner_of_ttl(change->ttl_ms);
    return change->is_ephemeral ? txn->session : 0;
}

static rt_err node_create(struct meta_copy *copy, const struct proto_zk_txn *txn,
                          const struct proto_zk_change *change, struct rt_bytes acl) {
    struct rt_bytes above = proto_zk_path_parent(change->path);
    const struct meta_znode *found = meta_store_find_now(copy->store, above);
    if (!found || change->path.size == 1) return RT_OK;
    struct meta_znode parent = *found;
    int32_t creates =
        change->number == -1 ? (int32_t)((uint32_t)parent.creates + 1) : change->number;
    if (creates > parent.creates) {
        parent.creates = creates;
        parent.pzxid = txn->zxid;
        meta_copy_put(copy, above, &parent);
    }
    const struct proto_zk_stored_stat stat = {.czxid = txn->zxid,
                                              .mzxid = txn->zxid,
                                              .pzxid = txn->zxid,
                                              .ctime_ms = txn->time_ms,
                                              .mtime_ms = txn->time_ms,
                                              .owner = ephemeral_owner_of(txn, change)};
    const struct meta_znode node = meta_znode_import(&stat, change->data, acl);
    rt_err err = subtree_remove(copy, change->path);
    return err ? err : meta_copy_add(copy, change->path, &node);
}

static void node_change(struct meta_copy *copy, const struct proto_zk_txn *txn,
                        const struct proto_zk_change *change, struct rt_bytes acl) {
    const struct meta_znode *found = meta_store_find_now(copy->store, change->path);
    if (!found) return;
    struct meta_znode node = *found;
    if (change->type == PROTO_ZK_OP_SET_ACL) {
        node.acl = acl;
        node.aversion = change->number;
    } else {
        node.has_data = change->data.data != NULL;
        node.data = change->data;
        node.version = change->number;
        node.mzxid = txn->zxid;
        node.mtime_ms = txn->time_ms;
    }
    meta_copy_put(copy, change->path, &node);
}

static rt_err change_apply(struct meta_copy *copy, const struct proto_zk_txn *txn,
                           const struct proto_zk_change *change, struct rt_bytes acl) {
    switch (change->type) {
    case PROTO_ZK_OP_CREATE:
    case PROTO_ZK_OP_CREATE2:
    case PROTO_ZK_OP_CREATE_CONTAINER:
    case PROTO_ZK_OP_CREATE_TTL: return node_create(copy, txn, change, acl);
    case PROTO_ZK_OP_DELETE:
    case PROTO_ZK_OP_DELETE_CONTAINER: return node_delete(copy, change->path, txn->zxid);
    case PROTO_ZK_OP_SET_DATA:
    case PROTO_ZK_OP_RECONFIG:
    case PROTO_ZK_OP_SET_ACL: node_change(copy, txn, change, acl); break;
    case PROTO_ZK_OP_CREATE_SESSION:
        meta_copy_add_session(copy, txn->session, change->number);
        break;
    case PROTO_ZK_OP_CLOSE_SESSION: return session_close(copy, txn, &change->paths);
    default: break;  // a check changes nothing
    }
    return RT_OK;
}

rt_err meta_copy_apply(struct meta_copy *copy, const struct proto_zk_txn *txn, struct rt_why *why) {
    bool has_failed = proto_zk_txn_has_failed(txn);
    for (size_t i = 0; i < txn->count && !has_failed; i++) {
        struct rt_bytes acl;
        rt_err err = meta_acl_import(&txn->changes[i].acl, &copy->arena, &acl, why);
        if (err) return rt_why_prefix(why, err, "transaction 0x%" PRIx64, (uint64_t)txn->zxid);
        err = change_apply(copy, txn, &txn->changes[i], acl);
        if (err && !meta_store_failure(copy->store))
            return rt_why_set(why, RT_EIO, "reading %s: %s", copy->directory, rt_err_text(err));
    }
    copy->state.zxid = txn->zxid;
    copy->state.time_ms = txn->time_ms;
    copy->replayed++;
    if (!has_failed) meta_copy_compare_digest(copy, txn->digest_version, txn->digest);
    return meta_copy_flush_now(copy, why);
}
