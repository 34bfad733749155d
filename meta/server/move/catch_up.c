// Loads a snapshot of ZooKeeper into the copy, and replays the logs that follow it.
#include <inttypes.h>

#include "meta/server/move/copy.h"
#include "meta/server/move/zk_log.h"
#include "meta/server/move/zk_snapshot.h"
#include "meta/server/tree/acl.h"
#include "runtime/hash.h"
#include "runtime/log.h"

// SNAPSHOTS

struct known_acl {
    UT_hash_handle hh;
    int64_t key;
    struct rt_bytes stored;
};

struct loading {
    struct meta_zk_items items;
    struct meta_copy *copy;
    struct known_acl *acls;
    struct rt_arena arena;  // has the ACLs
};

static void exact_from_zxid_raise(struct meta_copy *copy, int64_t zxid) {
    if (zxid > copy->state.exact_from) copy->state.exact_from = zxid;
}

static rt_err acl_load(struct loading *loading, const struct proto_zk_item *item,
                       struct rt_why *why) {
    struct known_acl *acl = rt_arena_zero(&loading->arena, 1, sizeof(*acl));
    acl->key = item->acl.key;
    HASH_ADD(hh, loading->acls, key, sizeof(acl->key), acl);
    return meta_acl_import(&item->acl.entries, &loading->arena, &acl->stored, why);
}

static struct rt_bytes acl_find(const struct loading *loading, int64_t key) {
    struct known_acl *acl;
    if (key == PROTO_ZK_ACL_KEY_OPEN) return (struct rt_bytes){0};
    HASH_FIND(hh, loading->acls, &key, sizeof(key), acl);
    return acl ? acl->stored : META_COPY_UNKNOWN_ACL;
}

// The mzxid of /zookeeper/config is the version of the configuration, which no transaction has.
static rt_err node_load(struct loading *loading, const struct proto_zk_item *item,
                        struct rt_why *why) {
    struct meta_copy *copy = loading->copy;
    struct rt_bytes path = item->node.path, acl = acl_find(loading, item->node.acl_key);
    const struct meta_znode node = meta_znode_import(&item->node.stat, item->node.data, acl);
    if (!rt_bytes_equal(path, RT_BYTES_LITERAL("/zookeeper/config"))) {
        exact_from_zxid_raise(copy, node.mzxid);
        exact_from_zxid_raise(copy, node.pzxid);
    }
    if (meta_copy_add(copy, path, &node) && !meta_store_failure(copy->store))
        return rt_why_set(why, RT_ECORRUPT, "it is damaged: a node comes twice or has no parent");
    return meta_copy_flush_now(copy, why);
}

static rt_err item_load(struct meta_zk_items *items, const struct proto_zk_item *item,
                        struct rt_why *why) {
    struct loading *loading = rt_container_of(items, struct loading, items);
    struct meta_copy *copy = loading->copy;
    switch (item->kind) {
    case PROTO_ZK_ITEM_SESSION:
        meta_copy_add_session(copy, item->session.id, item->session.timeout_ms);
        break;
    case PROTO_ZK_ITEM_ACL: return acl_load(loading, item, why);
    case PROTO_ZK_ITEM_NODE: return node_load(loading, item, why);
    case PROTO_ZK_ITEM_END:
        if (meta_store_totals(copy->store).nodes) break;
        return rt_why_set(why, RT_ECORRUPT, "it is damaged: it has no root");
    case PROTO_ZK_ITEM_DIGEST:
        exact_from_zxid_raise(copy, item->digest.zxid);
        if (item->digest.zxid && item->digest.zxid == copy->state.zxid)
            meta_copy_compare_digest(copy, item->digest.version, item->digest.value);
        break;
    case PROTO_ZK_ITEM_HEADER:
    case PROTO_ZK_ITEM_ACL_COUNT: break;
    }
    return RT_OK;
}

static rt_err snapshot_load(struct meta_copy *copy, const struct meta_zk_file *file,
                            struct rt_why *why) {
    struct loading loading = {.items = {item_load}, .copy = copy};
    rt_err err = meta_copy_begin_now(copy, why);
    if (err) return err;
    rt_log_info("import", "loading a snapshot file=%s", file->path);
    copy->state.zxid = file->zxid;
    err = meta_zk_snapshot_read_now(copy->machine, file->path, &loading.items, why);
    HASH_CLEAR(hh, loading.acls);
    rt_arena_fini(&loading.arena);
    return err;
}

// Loads the newest intact snapshot, since a server that is killed while it writes one leaves it
// incomplete. An older one serves as well if the logs go back to it, which the replay finds out.
static rt_err newest_snapshot_load(struct meta_copy *copy, const struct meta_zk_files *files,
                                   struct rt_why *why) {
    if (!files->snapshots.count)
        return rt_why_set(why, RT_ECORRUPT, "%s has no snapshot of ZooKeeper", files->name);
    for (size_t i = files->snapshots.count; i-- > 0;) {
        rt_err err = snapshot_load(copy, &files->snapshots.items[i], why);
        if (err != RT_ECORRUPT) return err;
        if (i) rt_log_warn("import", "trying an older snapshot reason=\"%s\"", why->text);
    }
    return rt_why_prefix(why, RT_ECORRUPT, "no snapshot is whole");
}

// LOGS. In this section RT_ENOTFOUND means that the logs do not connect to the copy's last
// transaction.

struct replay {
    struct meta_copy *copy;
    const struct meta_zk_files *files;
    bool is_final;
    bool has_joined;  // the logs have shown the last transaction of the copy, or need not
};

// Detects a gap in the logs. A server that is far behind gets a snapshot from its leader instead of
// the transactions. If the epoch changes within the gap, only that snapshot's name reveals it.
static rt_err snapshots_check(const struct replay *replay, int64_t next, struct rt_why *why) {
    const struct meta_zk_file_list *snapshots = &replay->files->snapshots;
    int64_t last = replay->copy->state.zxid;
    for (size_t i = 0; i < snapshots->count; i++) {
        const struct meta_zk_file *file = &snapshots->items[i];
        if (file->zxid <= last || file->zxid >= next) continue;
        return rt_why_set(why, RT_ENOTFOUND,
                          "the logs lack the transactions between 0x%" PRIx64 " and %s",
                          (uint64_t)last, file->path);
    }
    return RT_OK;
}

static rt_err sequence_check(const struct replay *replay, int64_t zxid, struct rt_why *why) {
    int64_t last = replay->copy->state.zxid;
    if (!replay->has_joined) return RT_ENOTFOUND;
    if (zxid == last + 1) return RT_OK;
    if (zxid == PROTO_ZK_EPOCH_START(PROTO_ZK_EPOCH(zxid)) + 1)
        return snapshots_check(replay, zxid, why);
    return rt_why_set(why, RT_ENOTFOUND,
                      "the logs of %s have a gap: transaction 0x%" PRIx64 " follows 0x%" PRIx64
                      "; a log file is missing or cut off",
                      replay->files->name, (uint64_t)zxid, (uint64_t)last);
}

// A zxid is unique only within an ensemble, so the copy's last transaction must also match by time.
static rt_err txn_replay(struct replay *replay, const struct proto_zk_txn *txn,
                         struct rt_why *why) {
    struct meta_copy_state *state = &replay->copy->state;
    if (txn->zxid == state->zxid) {
        if (!state->time_ms) state->time_ms = txn->time_ms;
        replay->has_joined |= state->time_ms == txn->time_ms;
    }
    if (txn->zxid <= state->zxid) return RT_OK;
    rt_err err = sequence_check(replay, txn->zxid, why);
    return err ? err : meta_copy_apply(replay->copy, txn, why);
}

static rt_err log_replay(struct replay *replay, const struct meta_zk_file *file, bool is_last,
                         struct rt_why *why) {
    struct meta_copy *copy = replay->copy;
    struct meta_zk_log log;
    struct proto_zk_txn txn = {0};
    rt_err err = meta_zk_log_open_now(&log, copy->machine, file->path, why);
    if (copy->record.log && copy->record.log == file->zxid) log.offset = copy->record.offset;
    while (!err) {
        uint64_t offset = log.offset;
        err = meta_zk_log_next_now(&log, &txn, why);
        if (!err) err = txn_replay(replay, &txn, why);
        if (err || txn.zxid != copy->state.zxid) continue;
        copy->record.log = file->zxid;
        copy->record.offset = offset;
    }
    if (err == RT_EAGAIN)
        err = replay->is_final || !is_last ? meta_zk_log_verify_end_now(&log, why) : RT_OK;
    meta_zk_log_close_now(&log);
    return err;
}

static rt_err replay_completeness_check(const struct replay *replay, struct rt_why *why) {
    const struct meta_copy_state *state = &replay->copy->state;
    if (!replay->has_joined) return RT_ENOTFOUND;
    if (!replay->is_final) return RT_OK;
    rt_err err = snapshots_check(replay, INT64_MAX, why);
    if (err || state->zxid >= state->exact_from) return err;
    return rt_why_set(why, RT_ENOTFOUND,
                      "the logs of %s end at 0x%" PRIx64
                      ", but its snapshot has changes up to "
                      "0x%" PRIx64 "; a log file is missing or cut off",
                      replay->files->name, (uint64_t)state->zxid, (uint64_t)state->exact_from);
}

// The logs must still contain the copy's last transaction, since a new leader can make a server
// truncate uncommitted ones. A freshly loaded copy has only committed transactions.
static rt_err logs_replay(struct meta_copy *copy, const struct meta_zk_files *files, bool is_final,
                          bool is_fresh, struct rt_why *why) {
    struct replay replay = {copy, files, is_final, .has_joined = is_fresh || !copy->state.time_ms};
    const struct meta_zk_file_list *logs = &files->logs;
    size_t first = 0;
    while (first + 1 < logs->count && logs->items[first + 1].zxid <= copy->state.zxid) first++;
    rt_err err = RT_OK;
    for (size_t i = first; i < logs->count && !err; i++)
        err = log_replay(&replay, &logs->items[i], i + 1 == logs->count, why);
    return err ? err : replay_completeness_check(&replay, why);
}

rt_err meta_copy_catch_up_now(struct meta_copy *copy, const struct meta_zk_files *files,
                              bool is_final, struct rt_why *why) {
    rt_err err = RT_ENOTFOUND;
    if (copy->store) {
        err = logs_replay(copy, files, is_final, false, why);
        if (err == RT_ENOTFOUND)
            rt_log_warn("import", "the logs do not continue the copy, beginning again from=%s",
                        files->name);
    }
    if (err == RT_ENOTFOUND) {
        err = newest_snapshot_load(copy, files, why);
        if (!err) err = logs_replay(copy, files, is_final, true, why);
    }
    if (err) meta_copy_close_now(copy);
    return err == RT_ENOTFOUND ? RT_ECORRUPT : err;
}
