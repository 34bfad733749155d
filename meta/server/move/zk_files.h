// The files of one ZooKeeper server: snapshots, transaction logs, its epoch and its id.
#ifndef GEMINGA_META_SERVER_MOVE_ZK_FILES_H
#define GEMINGA_META_SERVER_MOVE_ZK_FILES_H

#include "runtime/arena.h"
#include "runtime/file.h"

#define META_ZK_FOLDER "version-2"

// ZooKeeper's dataDir and dataLogDir, or the folders "version-2" in them.
struct meta_zk_dirs {
    const char *data_dir, *log_dir;
};

struct meta_zk_file {
    int64_t zxid;  // in the name: the first one of a log, the last one before a snapshot began
    const char *path;
};

struct meta_zk_file_list {
    struct meta_zk_file *items;  // in ascending order of zxids
    size_t count;
};

struct meta_zk_files {
    struct rt_machine *machine;
    const char *name;  // the data directory, for messages
    struct meta_zk_file_list snapshots, logs;
    bool is_of_ensemble;  // it has the file currentEpoch, which a standalone server lacks
    uint32_t epoch;
    uint64_t id;  // from the file myid; 0: unknown
};

// Lists a server's files into the arena. Fails with RT_ENOTFOUND if a directory does not exist.
rt_err meta_zk_files_list_now(struct rt_machine *machine, const struct meta_zk_dirs *dirs,
                              struct rt_arena *arena, struct meta_zk_files *files,
                              struct rt_why *why);
int64_t meta_zk_newest_zxid(const struct meta_zk_file_list *list);  // -1: the list is empty

#endif
