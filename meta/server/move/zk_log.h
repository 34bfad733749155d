// Reads ZooKeeper's transaction logs, also while ZooKeeper appends to them.
#ifndef GEMINGA_META_SERVER_MOVE_ZK_LOG_H
#define GEMINGA_META_SERVER_MOVE_ZK_LOG_H

#include "meta/server/move/zk_files.h"
#include "proto/zookeeper/zookeeper_txn.h"

struct meta_zk_log {
    struct rt_file *file;
    uint64_t offset;       // of the next record; the caller may set it
    struct rt_buf window;  // the bytes of the file from window_offset on
    uint64_t window_offset;
    struct rt_arena arena;
};

// Call meta_zk_log_close_now() also after an error.
rt_err meta_zk_log_open_now(struct meta_zk_log *log, struct rt_machine *machine, const char *path,
                            struct rt_why *why);
void meta_zk_log_close_now(struct meta_zk_log *log);
// Reads the next transaction, borrowed until the next call. Returns RT_EAGAIN if no complete record
// follows.
rt_err meta_zk_log_next_now(struct meta_zk_log *log, struct proto_zk_txn *txn, struct rt_why *why);
// Call after RT_EAGAIN. Searches the rest of the file for a valid record. Nothing follows an
// interrupted write, so such a record means that the log is damaged (RT_ECORRUPT).
rt_err meta_zk_log_verify_end_now(struct meta_zk_log *log, struct rt_why *why);

// Where the files of a server end.
struct meta_zk_end {
    int64_t zxid;     // the highest one in a log or in the name of a snapshot; -1: none
    int64_t log;      // the zxid in the name of the last log that has records; -1: none
    uint64_t offset;  // behind its last record
};

rt_err meta_zk_end_find_now(const struct meta_zk_files *files, struct meta_zk_end *end,
                            struct rt_why *why);
// Sets *later to a zxid that the server has stored since `end` was found, or to 0.
rt_err meta_zk_end_compare_now(const struct meta_zk_files *files, const struct meta_zk_end *end,
                               int64_t *later, struct rt_why *why);

#endif
