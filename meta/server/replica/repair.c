// What a server does with damaged files: it reports them, and keeps them for an operator.
#include "meta/server/log/exchange.h"
#include "meta/server/log/manifest.h"
#include "meta/server/replica/replica_internal.h"

void replica_damage_report(struct meta_replica *replica, enum rt_damage_kind kind,
                           const char *what) {
    replica->has_reported_damage = true;
    if (kind == RT_DAMAGE_REPAIRED)
        rt_log_warn("meta", "damage was repaired what=\"%s\"", what);
    else
        rt_log_error("meta", "data is damaged or lost what=\"%s\"", what);
    rt_damage_report(replica->options.damage, kind, "%s", what);
    rt_damage_log_save_now(replica->options.damage);
}

rt_err replica_file_remove_now(struct meta_replica *replica, const char *name, struct rt_why *why) {
    char *path = meta_path(replica->data_dir, name);
    rt_err err = rt_path_remove_tree_now(replica->machine, path);
    if (!err) err = rt_dir_sync_now(replica->machine, replica->data_dir);
    if (err) rt_why_write(why, "cannot remove %s: %s", path, rt_err_text(err));
    rt_free(path);
    return err;
}

rt_err replica_put_aside_now(struct meta_replica *replica, const char *path, struct rt_why *why) {
    struct rt_arena arena = {0};
    const char *aside = rt_arena_print(&arena, "%s.damaged", path);
    bool exists = false;
    rt_err err = rt_path_exists_now(replica->machine, path, &exists);
    if (!err && exists) err = rt_path_remove_tree_now(replica->machine, aside);
    if (!err && exists) err = rt_path_rename_now(replica->machine, path, aside);
    if (!err) err = rt_dir_sync_now(replica->machine, replica->data_dir);
    if (!err && exists) rt_log_warn("meta", "files were set aside path=%s", aside);
    rt_arena_fini(&arena);
    return err ? rt_why_set(why, err, "cannot set aside %s: %s", path, rt_err_text(err)) : RT_OK;
}

rt_err replica_data_put_aside_now(struct meta_replica *replica, struct rt_why *why) {
    rt_err err = meta_exchange_recover_now(replica->machine, replica->store_dir, why);
    if (!err) err = replica_put_aside_now(replica, replica->store_dir, why);
    if (!err) err = replica_put_aside_now(replica, replica->snapshot_dir, why);
    if (!err) err = replica_put_aside_now(replica, replica->log_dir, why);
    return err ? err : replica_file_remove_now(replica, META_CLAIM_NAME, why);
}
