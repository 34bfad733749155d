// A restore, in two steps. backup_restore_fetch chooses a backup, holds it, and reads and checks
// its manifest and snapshot. backup_restore_tree then lists the nodes of the new cluster's
// metadata. No entry is read: every ledger becomes an archived one (bookie/client/archive.h).
//
// The tree is that of the backup, with these changes:
// - The root of the ledgers is new, with a new instance id and without bookies.
// - The cluster is marked as a copy (broker/storage/offload/custody.h).
// - It has a new recovery record (broker/records/recovery.h).
// - Ledger ids, offsets and transaction ids jump ahead, in proportion to the time since the cut, so
//   they also pass those of an earlier restore of the same backup.
// - Topics name no offloaded objects for ledgers that the backup has, and the folders of
//   tiered storage get new ids.
// - Pages are made anew, within the new cluster's limit. A lost page leaves a gap in its topic.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_RESTORE_H
#define GEMINGA_BROKER_STORAGE_BACKUP_RESTORE_H

#include "broker/storage/backup/restored.h"
#include "broker/storage/backup/snapshot.h"
#include "proto/zookeeper/zookeeper_state.h"

struct backup_restore {
    // Set by the caller, who zeroes all others. Texts are borrowed.
    const char *from;      // the URL
    const char *instance;  // NULL: the only one that the place has
    uint64_t at_ms;        // the newest backup that began no later; 0: the newest
    struct backup_key key;      // the operator's; the fetch replaces it by that of the snapshot
    struct backup_login login;  // none: the credentials of the environment
    bool accepts_missing;       // missing or archived packs, and gaps, are no error
    size_t request_size_max;    // jute.maxbuffer of the new cluster; 0: the default
    void (*done)(struct backup_restore *restore, rt_err err);
    // ----
    struct backup_manifest manifest;
    struct backup_restored restored;  // its counts are set by backup_restore_tree
    size_t incomplete_ledgers;        // lack entries
    struct rt_buf losses;  // a line for each lost page or record, from backup_restore_tree
    struct rt_why why;
    struct rt_why unheld;  // why the backup has no hold; "": it has one

    struct rt_loop *loop;  // private from here
    struct rt_arena arena;
    struct backup_place place;
    struct backup_listing listing;
    struct backup_object chosen;
    struct backup_save hold;
    struct object_delete release;
    struct backup_load load;  // ends with the snapshot
    struct rt_buf needed;     // packs
    size_t probed;            // of these
    struct object_get probe;
    struct rt_task ended;
    rt_err err;
};

// Completes once, asynchronously, after it has closed the store.
void backup_restore_fetch(struct backup_restore *self, struct rt_loop *loop);
void backup_restore_fini(struct backup_restore *self);

struct backup_tree_sink {
    // Receives a node, whose parents may be missing. Returning an error ends the listing.
    rt_err (*add)(struct backup_tree_sink *sink, struct rt_bytes path, struct rt_bytes data,
                  const struct proto_zk_stored_stat *stat, const struct proto_zk_acls *acls,
                  struct rt_why *why);
};
// Passes the restored metadata tree to `sink`, after a successful fetch. Pure except for the sink.
// Fails with RT_ETOOBIG if a topic could not be loaded with this request_size_max.
rt_err backup_restore_tree(struct backup_restore *restore, struct backup_tree_sink *sink,
                           struct rt_why *why);

#endif
