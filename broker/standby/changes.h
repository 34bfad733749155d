// A cut as a sequence of changes, on the link and in the standby's journal. Pure.
//
// CHANGE  u8 1, a node as in broker/storage/backup/snapshot.h
//         u8 2, path                                  the node is gone
//         u8 3, id, entries, length, u8 is closed,    a ledger. Without BookKeeper's metadata, only
//               metadata                              its end has changed
//         u8 4, id                                    the ledger is gone
//
// Numbers are varints; bytes stand behind their size. The journal has no metadata of ledgers, and
// names a ledger that is gone by its path.
//
// On the link a HEAD precedes the changes: whether the cut is whole, its age in ms, and the members
// of struct standby_cut without `local_ms`. A whole cut has all nodes and ledgers, and nothing that
// is gone.
#ifndef GEMINGA_BROKER_STANDBY_CHANGES_H
#define GEMINGA_BROKER_STANDBY_CHANGES_H

#include "bookie/client/cut.h"
#include "broker/standby/role.h"
#include "broker/storage/backup/snapshot.h"

enum standby_change_kind {
    STANDBY_NO_CHANGE,
    STANDBY_NODE,
    STANDBY_NODE_GONE,
    STANDBY_LEDGER,
    STANDBY_LEDGER_GONE
};

struct standby_change {
    enum standby_change_kind kind;
    struct backup_record node;  // `data` also has the metadata of a ledger
    struct ledger_cut_end end;
    bool is_closed;
};

void standby_change_write(struct rt_buf *out, const struct standby_change *change);
void standby_node_write(struct rt_buf *out, struct rt_bytes path, struct rt_bytes data,
                        const struct proto_zk_stat *stat, const struct proto_zk_acls *acl);
void standby_gone_write(struct rt_buf *out, struct rt_bytes path);
void standby_end_write(struct rt_buf *out, struct ledger_cut_end end, bool is_closed);
// Reads a change, which borrows from the bytes and the arena. Returns false if nothing is left, or
// the reader has failed.
bool standby_change_read(struct rt_reader *r, struct rt_arena *arena,
                         struct standby_change *change);

struct standby_head {
    struct standby_cut cut;
    bool is_whole;
    int64_t age_ms;
};
void standby_head_write(struct rt_buf *out, const struct standby_head *head);
void standby_head_read(struct rt_reader *r, struct standby_head *head);  // the reader may fail

// Whether a node is copied unchanged. Nodes about one cluster's servers and backups are not copied,
// and ledgers are copied separately by id.
bool standby_path_is_copied(struct rt_bytes path, const char *ledgers_root);
// Whether a standby deletes the node if its primary lacks it. Parents of its own nodes stay.
bool standby_path_is_removable(struct rt_bytes path, const char *ledgers_root);
bool standby_path_is_ledger(struct rt_bytes path, const char *ledgers_root, int64_t *id);

#endif
