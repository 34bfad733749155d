// State and functions shared by the files of the export. Private to meta/server/move.
#ifndef GEMINGA_META_SERVER_MOVE_EXPORT_INTERNAL_H
#define GEMINGA_META_SERVER_MOVE_EXPORT_INTERNAL_H

#include "meta/server/log/log.h"
#include "meta/server/move/export.h"
#include "meta/server/replica/identity.h"

// export_member.c: a stopped member. Its log stays open, and with it the lock that a server needs.
struct export_member {
    struct rt_machine *machine;
    const char *data_dir;
    struct meta_identity identity;
    struct meta_log *log;
    const char *snapshot_path;  // NULL: it has none
    struct raft_position snapshot, last;
    struct raft_config config;  // the latest one
    bool is_log_current;        // the log continues the snapshot
    struct rt_arena arena;
};

// Opens the member; close it even after an error. Fails with RT_ECORRUPT if it is damaged or has no
// entry.
rt_err export_member_open_now(struct export_member *member, struct rt_why *why);
void export_member_close_now(struct export_member *member);
// Makes a new store at `path` with the state after the last entry.
rt_err export_member_replay_now(struct export_member *member, const char *path,
                                struct meta_store **store, struct rt_why *why);

// export_write.c: writes the snapshot to all files and syncs them. Sets the numbers of the result.
rt_err export_write_now(struct meta_store *store, struct rt_file *const *files, size_t file_count,
                        struct meta_export_result *result, struct rt_why *why);

#endif
