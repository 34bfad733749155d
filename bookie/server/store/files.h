// The table of ledger files: their index records and a limited number of open handles for reading.
// Files that were removed from the index are deleted when no read uses them any more.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_FILES_H
#define GEMINGA_BOOKIE_SERVER_STORE_FILES_H

#include "bookie/server/store/index.h"
#include "bookie/server/store/ledger_file.h"

enum { BOOKIE_HANDLES_MAX = 128 };

struct bookie_file {
    struct bookie_file_record record;
    struct rt_file *handle;  // NULL: not open
    struct rt_file *direct_handle;  // bypasses the page cache; NULL: not open, as without `handle`
    unsigned uses;           // reads in progress
    bool is_removed;         // from the index; the file is deleted when uses is 0
    bool is_seen;            // found on disk when the store was opened
    bool is_damaged;         // compaction found it missing, or with the header of another file
    // Files with a handle: least recently used first; removed files: to be deleted.
    struct rt_list list;
};

struct bookie_files {
    struct bookie_file **items;  // sorted by id
    size_t count, capacity;
    struct rt_list handles;
    unsigned handle_count;
    uint64_t removals;  // number of files removed since the start
};

void bookie_files_init(struct bookie_files *files);
void bookie_files_fini(struct bookie_files *files);  // closes the handles, so it blocks
struct bookie_file *bookie_files_find(const struct bookie_files *files, uint64_t id);
struct bookie_file *bookie_files_add(struct bookie_files *files,
                                     const struct bookie_file_record *record);
// Removes the file from the table. The caller owns it then.
void bookie_files_take(struct bookie_files *files, struct bookie_file *file);
void bookie_file_close_now(struct bookie_file *file);  // its handles
void bookie_file_free(struct bookie_file *file);  // must have no handle

// Gives the file a handle that a worker has opened. Returns a handle that the caller has to close:
// this one if the file already has one, or the handle of another file if too many are open. NULL:
// none.
[[nodiscard]]
struct rt_file *bookie_files_give_handle(struct bookie_files *files, struct bookie_file *file,
                                         struct rt_file *handle, bool is_direct);
void bookie_files_touch(struct bookie_files *files, struct bookie_file *file);

#endif
