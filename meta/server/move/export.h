// Writes the tree and the sessions of a stopped cluster as a ZooKeeper snapshot, at the first zxid
// of the epoch after the last entry.
//
// The state comes from the given member that Raft would elect: its newest snapshot and its whole
// log. That includes entries that it does not know to be committed, since the leader may have
// acknowledged them.
#ifndef GEMINGA_META_SERVER_MOVE_EXPORT_H
#define GEMINGA_META_SERVER_MOVE_EXPORT_H

#include "meta/server/move/zk_files.h"
#include "meta/server/tree/store.h"

struct meta_export_options {
    const char *const *sources;  // data directories of members
    size_t source_count;
    const struct meta_zk_dirs *targets;  // each gets the same files
    size_t target_count;
    unsigned servers;  // voters of the cluster; 0: as its log says
};

struct meta_export_result {
    const char *source;  // the member that was chosen
    int64_t zxid;        // in the name of the snapshot
    struct meta_store_totals totals;
    size_t sessions;
    size_t doomed_sessions;  // they have random passwords, which ZooKeeper will refuse
    size_t data_size_max;    // of one znode
};

// Blocks. `why` must not be NULL.
rt_err meta_export_now(struct rt_machine *machine, const struct meta_export_options *options,
                       struct meta_export_result *result, struct rt_why *why);

#endif
