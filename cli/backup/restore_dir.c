#include "cli/backup/restore_dir.h"

#include "runtime/mem.h"

struct restore_dir {
    struct meta_import_tree tree;
    struct backup_tree_sink sink;
    struct backup_restore *restore;
    struct meta_import *import;
};

static rt_err node_add(struct backup_tree_sink *sink, struct rt_bytes path, struct rt_bytes data,
                       const struct proto_zk_stored_stat *stat, const struct proto_zk_acls *acls,
                       struct rt_why *why) {
    struct restore_dir *self = rt_container_of(sink, struct restore_dir, sink);
    return meta_import_add_now(self->import, path, data, stat, acls, why);
}

static rt_err nodes_list(struct meta_import_tree *tree, struct meta_import *import,
                         struct rt_why *why) {
    struct restore_dir *self = rt_container_of(tree, struct restore_dir, tree);
    self->import = import;
    return backup_restore_tree(self->restore, &self->sink, why);
}

rt_err restore_dir_write_now(struct rt_machine *machine, struct backup_restore *restore,
                             struct meta_import_options target, struct rt_why *why) {
    struct restore_dir self = {.tree = {nodes_list}, .sink = {node_add}, .restore = restore};
    struct meta_import *import;
    struct meta_import_result result;
    target.tree = &self.tree;
    rt_err err = meta_import_open_now(machine, &target, &import, why);
    if (err) return err;
    err = meta_import_finish_now(import, &result, why);
    meta_import_close_now(import);
    return err;
}
