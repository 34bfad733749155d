// Turns the copy into the data directory of a server. The folder "import" is removed last, and no
// server starts while it exists, so the steps may be interrupted anywhere.
#include "meta/server/log/manifest.h"
#include "meta/server/move/import_internal.h"
#include "meta/server/move/marks.h"
#include "meta/server/replica/entries.h"
#include "meta/server/replica/identity.h"
#include "meta/server/tree/state_digest.h"

enum { ORPHAN_TIMEOUT_MS = 30000 };

static const char *target_path(struct meta_import *import, const char *name) {
    return rt_arena_print(&import->arena, "%s/%s", import->options.data_dir, name);
}

static const char *copy_path(struct meta_import *import, const char *name) {
    return rt_arena_print(&import->arena, "%s/%s", import->copy.directory, name);
}

// Refuses a directory with a log. A server creates that at its first start in a cluster, so an
// unused import may be replaced.
rt_err import_target_check_now(struct meta_import *import, struct rt_why *why) {
    const struct meta_import_options *options = &import->options;
    bool has_log = false;
    for (unsigned i = 0; i < options->member_count; i++) {
        if (options->members[i].id == options->node_id && options->members[i].is_observer)
            return rt_why_set(why, RT_EINVAL,
                              "this server is an observer: import on a participant");
    }
    rt_err err =
        meta_mark_exists_now(import->machine, options->data_dir, "log/hard_state", &has_log, why);
    if (err || !has_log) return err;
    return rt_why_set(why, RT_EEXIST,
                      "%s has data of Geminga: choose an empty dataDir, or move IDENTITY, log, "
                      "snapshots and store away, on all members",
                      options->data_dir);
}

// THE FIRST STATE OF THE CLUSTER

struct owners {
    struct meta_scan scan;
    struct meta_copy *copy;
    int64_t session;
};

// Faults of ZooKeeper can leave an ephemeral node without its session. Such a node gets a session
// that expires.
static bool ephemeral_session_ensure(struct meta_scan *scan, struct rt_bytes path) {
    struct owners *owners = rt_container_of(scan, struct owners, scan);
    (void)path;
    if (!meta_store_session(owners->copy->store, owners->session))
        meta_copy_add_session(owners->copy, owners->session, ORPHAN_TIMEOUT_MS);
    return true;
}

static rt_err all_ephemeral_sessions_ensure(struct meta_copy *copy) {
    struct owners owners = {.scan = {ephemeral_session_ensure}, .copy = copy};
    struct meta_view view;
    rt_err err = meta_store_view_now(copy->store, &view);
    return err ? err : meta_view_all_ephemerals_now(&view, &owners.scan, &owners.session);
}

// ZooKeeper 3.4 has no /zookeeper/config. Later versions stamp it with each server's own clock.
static void builtin_znodes_set(struct meta_copy *copy, const struct raft_config *config,
                               int64_t zxid) {
    static const char *const paths[] = {"/zookeeper", "/zookeeper/quota", "/zookeeper/config"};
    const struct meta_znode empty = {.has_data = true};
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        RT_IGNORE(meta_copy_add(copy, rt_bytes_of(paths[i]), &empty));  // it may exist
    const struct meta_znode *found = meta_store_find_now(copy->store, rt_bytes_of(paths[2]));
    if (!found) return;
    struct meta_znode node = *found;
    node.has_data = true;
    node.data = meta_config_text(config, &copy->arena);
    node.mzxid = node.data.size ? zxid : 0;
    node.version = node.data.size ? -1 : 0;
    node.mtime_ms = 0;
    meta_copy_put(copy, rt_bytes_of(paths[2]), &node);
}

rt_err import_seal_now(struct meta_import *import, struct raft_config *config, struct rt_why *why) {
    const struct meta_import_options *options = &import->options;
    struct meta_copy *copy = &import->copy;
    uint32_t epoch = PROTO_ZK_EPOCH(copy->state.zxid);
    if (import->epoch > epoch) epoch = import->epoch;
    if (epoch >= INT32_MAX - 1) return rt_why_set(why, RT_ETOOBIG, "no epoch is left");
    int64_t zxid = PROTO_ZK_EPOCH_START(epoch + 1);
    import->is_sealed = true;
    meta_founding_config(options->members, options->member_count, options->node_id, config);
    if (config->count > 1) config->index = (uint64_t)zxid;
    builtin_znodes_set(copy, config, zxid);
    meta_apply_recount_quotas(copy->store);
    rt_err err = all_ephemeral_sessions_ensure(copy);
    meta_store_set_applied(copy->store, (struct meta_position){(uint64_t)zxid, RAFT_FIRST_TERM}, 0);
    if (!err) err = meta_store_flush_now(copy->store);
    return err ? rt_why_set(why, err, "writing to %s: %s", copy->directory, rt_err_text(err)) : err;
}

// THE FILES

static uint64_t cluster_id_derive(const struct meta_store_totals *totals,
                                  const struct raft_config *config) {
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    rt_write_be64(&w, totals->applied.index);
    raft_config_encode(config, &w);
    uint64_t cluster = meta_hash_bytes(totals->digest, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    return cluster ? cluster : 1;
}

// The checkpoint shares the files of the store by hard links.
static rt_err snapshot_create(struct meta_import *import, struct meta_manifest *manifest,
                              struct rt_why *why) {
    struct rt_machine *machine = import->machine;
    struct rt_kv *kv = meta_store_kv(import->copy.store);
    char name[META_SNAPSHOT_NAME_SIZE];
    meta_snapshot_name_print(manifest->at, name);
    const char *snapshots = copy_path(import, "snapshots");
    const char *path = rt_arena_print(&import->arena, "%s/%s", snapshots, name);
    rt_err err = rt_path_remove_tree_now(machine, snapshots);
    if (!err) err = rt_dir_create_now(machine, snapshots, NULL);
    if (!err) err = rt_kv_flush_now(kv);
    if (!err) err = rt_kv_checkpoint_now(kv, path);
    if (!err) err = meta_manifest_make_now(machine, path, manifest);
    if (!err) err = rt_dir_sync_now(machine, snapshots);
    if (err) return rt_why_set(why, err, "cannot make %s: %s", path, rt_err_text(err));
    struct rt_buf bytes = {0};
    meta_manifest_encode(manifest, &bytes);
    err = meta_file_replace_now(machine, path, META_MANIFEST_NAME, rt_buf_bytes(&bytes), why);
    rt_buf_fini(&bytes);
    return err;
}

// Checks the store's lock first: a server that waits for its cluster has no log yet, but holds that
// lock.
static rt_err target_dir_clear(struct meta_import *import, struct rt_why *why) {
    static const char *const names[] = {META_IDENTITY_NAME, META_MARK_IMPORTED, META_MARK_EXPORTED,
                                        META_CLAIM_NAME,    META_DOUBT_NAME,    "store",
                                        "snapshots"};
    struct meta_position unused;
    rt_err err = meta_store_peek_now(import->machine, target_path(import, "store"), &unused, NULL);
    if (err == RT_ELOCKED)
        return rt_why_set(why, RT_EBUSY, "a server runs on %s: stop it", import->options.data_dir);
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const char *path = target_path(import, names[i]);
        err = rt_path_remove_tree_now(import->machine, path);
        if (err) return rt_why_set(why, err, "cannot remove %s: %s", path, rt_err_text(err));
    }
    return RT_OK;
}

static rt_err folder_move(struct meta_import *import, const char *name, struct rt_why *why) {
    const char *to = target_path(import, name);
    rt_err err = rt_path_rename_now(import->machine, copy_path(import, name), to);
    if (!err) err = rt_dir_sync_now(import->machine, import->copy.directory);
    return err ? rt_why_set(why, err, "cannot make %s: %s", to, rt_err_text(err)) : RT_OK;
}

rt_err import_target_write_now(struct meta_import *import, const struct raft_config *config,
                               struct rt_why *why) {
    struct rt_machine *machine = import->machine;
    const char *data_dir = import->options.data_dir;
    const struct meta_store_totals totals = meta_store_totals(import->copy.store);
    const struct meta_identity identity = {cluster_id_derive(&totals, config),
                                           import->options.node_id};
    struct meta_manifest manifest = {.cluster = identity.cluster,
                                     .at = {totals.applied.index, totals.applied.term},
                                     .config = *config};
    rt_err err = snapshot_create(import, &manifest, why);
    meta_manifest_fini(&manifest);
    meta_copy_close_now(&import->copy);
    if (!err) err = import_target_check_now(import, why);
    if (!err) err = target_dir_clear(import, why);
    if (!err) err = folder_move(import, "snapshots", why);
    if (!err) err = folder_move(import, "store", why);
    if (!err)
        err = meta_file_replace_now(machine, data_dir, META_MARK_IMPORTED,
                                    rt_buf_bytes(&import->ends), why);
    if (!err) err = meta_identity_write_now(machine, data_dir, &identity, why);
    if (err) return err;
    err = rt_path_remove_tree_now(machine, import->copy.directory);
    if (!err) err = rt_dir_sync_now(machine, data_dir);
    if (!err) return RT_OK;
    return rt_why_set(why, err, "cannot remove %s: %s", import->copy.directory, rt_err_text(err));
}
