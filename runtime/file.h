// Files and directories.
//
// Operations are caller-owned structs; `done` runs exactly once, on the loop that started the
// operation, never before the starting call has returned. Operations that change a file, and its
// close, are executed and completed in the order in which they were started; reads may overtake
// them. A failed write, truncate or sync is final for the file: every later change or sync returns
// RT_EFAILED, because the kernel may have dropped the unwritten pages, and a later success would
// acknowledge data after a hole. An allocation that fails for lack of space (RT_ENOSPACE,
// RT_ETOOBIG) is not final.
//
// The *_now calls block. They are for start-up, workers (work.h) and tools, never for a turn that
// serves clients.
#ifndef GEMINGA_RUNTIME_FILE_H
#define GEMINGA_RUNTIME_FILE_H

#include "runtime/loop.h"
#include "runtime/machine.h"

struct rt_file;

enum rt_file_flags {
    RT_FILE_READ = 1 << 0,
    RT_FILE_WRITE = 1 << 1,
    RT_FILE_CREATE = 1 << 2,  // the file must not exist, unless RT_FILE_EXISTING is given too
    RT_FILE_EXISTING = 1 << 3,
    // Bypasses the page cache: memory, offset and size must be multiples of RT_FILE_ALIGN. If the
    // file system does not support that, the page cache is used.
    RT_FILE_DIRECT = 1 << 4,
    RT_FILE_OWN_THREAD = 1 << 5,  // for journals: operations never queue behind others' operations
    // Allocations reserve space without writing zeroes, where the file system can do that. The
    // first sync of each part of the file then has to store metadata too.
    RT_FILE_UNWRITTEN = 1 << 6,
    RT_FILE_SECRET = 1 << 7  // only the owner may read the new file, not the group
};

enum { RT_FILE_ALIGN = 4096, RT_FILE_PARTS_MAX = 64 };

enum rt_file_kind {
    RT_FILE_DO_READ,
    RT_FILE_DO_WRITE,
    RT_FILE_DO_SYNC,
    RT_FILE_DO_TRUNCATE,
    RT_FILE_DO_ALLOCATE,
    RT_FILE_DO_CLOSE
};

struct rt_file_op {
    struct rt_task task;  // private: the completion
    enum rt_file_kind kind;
    struct rt_file *file;
    struct rt_loop *loop;
    void (*done)(struct rt_file_op *op, rt_err err);
    const struct rt_bytes *parts;  // to write; array and bytes are borrowed until done
    unsigned part_count;
    void *memory;        // to read into; borrowed until done
    uint64_t offset;     // of a read or write
    uint64_t size;       // bytes to read, to truncate or allocate to
    uint64_t done_size;  // bytes read: less than `size` only at the end of the file
    bool sync;           // for a write: complete it only when its bytes are durable
    rt_err err;
    struct rt_file_op *next;
};

typedef void rt_file_done_fn(struct rt_file_op *op, rt_err err);

void rt_file_write(struct rt_file_op *op, struct rt_file *file, uint64_t offset,
                   const struct rt_bytes *parts, unsigned part_count, bool sync,
                   rt_file_done_fn *done);
void rt_file_sync(struct rt_file_op *op, struct rt_file *file, rt_file_done_fn *done);
void rt_file_close(struct rt_file_op *op, struct rt_file *file, rt_file_done_fn *done);

// Opening is rare, so it blocks. `why` names path and reason.
rt_err rt_file_open_now(struct rt_machine *machine, const char *path, unsigned flags,
                        struct rt_file **file, struct rt_why *why);
rt_err rt_file_read_now(struct rt_file *file, uint64_t offset, void *memory, size_t size,
                        size_t *done_size);
rt_err rt_file_write_now(struct rt_file *file, uint64_t offset, struct rt_bytes bytes);
rt_err rt_file_sync_now(struct rt_file *file);
rt_err rt_file_truncate_now(struct rt_file *file, uint64_t size);
// Extends the file to at least `size` bytes with zeroes that are written and durable, so that later
// writes within that size change no metadata and fdatasync costs one device write.
rt_err rt_file_allocate_now(struct rt_file *file, uint64_t size);
void rt_file_close_now(struct rt_file *file);  // no operation may be in flight
rt_err rt_file_size_now(struct rt_file *file, uint64_t *size);
const char *rt_file_path(const struct rt_file *file);

// DIRECTORIES (all blocking). A rename or a new file is durable after rt_dir_sync_now of its
// directory.

struct rt_dir_entry {
    const char *name;
    bool is_dir;
    uint64_t size;
};

struct rt_dir_listing {
    struct rt_dir_entry *entries;  // sorted by name
    size_t count;
};

// Creates the directory and its missing parents; all are durable on return.
rt_err rt_dir_create_now(struct rt_machine *machine, const char *path, struct rt_why *why);
rt_err rt_dir_list_now(struct rt_machine *machine, const char *path, struct rt_dir_listing *listing,
                       struct rt_why *why);
void rt_dir_listing_fini(struct rt_dir_listing *listing);
rt_err rt_dir_sync_now(struct rt_machine *machine, const char *path);
rt_err rt_path_rename_now(struct rt_machine *machine, const char *from, const char *to);
// Removes a file or an empty directory. RT_EEXIST: the directory is not empty.
rt_err rt_path_remove_now(struct rt_machine *machine, const char *path);
// Removes a directory with its content. RT_OK when it does not exist. Symbolic links are removed,
// not followed. The root directory is refused (RT_EINVAL).
rt_err rt_path_remove_tree_now(struct rt_machine *machine, const char *path);
rt_err rt_path_truncate_now(struct rt_machine *machine, const char *path, uint64_t size);
rt_err rt_path_exists_now(struct rt_machine *machine, const char *path, bool *exists);

struct rt_disk_space {
    uint64_t total_bytes, free_bytes;
};
rt_err rt_dir_space_now(struct rt_machine *machine, const char *path, struct rt_disk_space *space);

// Holds the lock file `path`/LOCK until it is released or the process ends. RT_ELOCKED: `why` names
// the process that holds it. Not for the directory of a key-value store, which has its own lock.
struct rt_dir_lock;
rt_err rt_dir_lock_now(struct rt_machine *machine, const char *path, struct rt_dir_lock **lock,
                       struct rt_why *why);
void rt_dir_unlock(struct rt_dir_lock *lock);

#endif
