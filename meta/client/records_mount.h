// Lets another party answer for some paths of a struct meta_records, so that its callers need not
// know which service stores a record.
//
// Loop: that of the records.
#ifndef GEMINGA_META_CLIENT_RECORDS_MOUNT_H
#define GEMINGA_META_CLIENT_RECORDS_MOUNT_H

#include "meta/client/records.h"

enum meta_record_verb {
    META_RECORD_READ,  // without an arena it is meta_record_stat
    META_RECORD_FOLLOW,
    META_RECORD_LIST,
    META_RECORD_CREATE,
    META_RECORD_WRITE,
    META_RECORD_DELETE,
    META_RECORD_CHECK  // a write that changes nothing
};

// The arguments of an operation of records.h. The bytes are borrowed for the call.
struct meta_record_arguments {
    enum meta_record_verb verb;
    struct rt_bytes path, data;
    int32_t version;
    struct rt_arena *arena;
    struct meta_client_watch *watch;
    meta_record_done_fn *done;
    // For write and delete: the record's creation zxid, from a read or its creation; 0: any. The
    // change fails with RT_EAGAIN if the record was deleted and recreated, which its version does
    // not show.
    int64_t made_zxid;
    bool needs_parent;  // create: a missing parent gives RT_ENOTFOUND
    // For create: the first `guard_size` bytes of the path name an ancestor that must have
    // `version`. Otherwise nothing is created, and the result is RT_EAGAIN. The result has no
    // version or zxid. 0: no condition.
    size_t guard_size;
};

struct meta_records_mount {
    bool (*has)(const struct meta_records_mount *mount, struct rt_bytes path);
    // Sets op->cancel and op->mounted, and ends the operation with meta_record_end.
    void (*start)(struct meta_records_mount *mount, struct meta_record_op *op,
                  const struct meta_record_arguments *arguments);
    void (*unwatch)(struct meta_records_mount *mount, struct meta_client_watch *watch);
    // Whether the mount's answers include other clients' changes up to now.
    bool (*is_current)(const struct meta_records_mount *mount);
};

// Mounted paths cannot have ephemeral records. The mount must outlive every operation on `records`.
void meta_records_mount(struct meta_records *records, struct meta_records_mount *mount);
// Sends the operations on `root` and below it to `other`. Borrows both.
void meta_records_delegate(struct meta_records *records, const char *root,
                           struct meta_records *other);
// Starts the create, write, delete or check that `change` describes. Calls `done` instead of
// change->done.
void meta_record_change(struct meta_records *records, struct meta_record_op *op,
                        const struct meta_record_arguments *change, meta_record_done_fn *done);
// Like meta_record_read, but bypasses mounts and always asks the service of `records` itself.
void meta_record_read_here(struct meta_records *records, struct meta_record_op *op,
                           struct rt_bytes path, struct rt_arena *arena, meta_record_done_fn *done);
// Like meta_record_create, but a missing parent gives RT_ENOTFOUND. Not for the paths of a mount.
void meta_record_create_child(struct meta_records *records, struct meta_record_op *op,
                              struct rt_bytes path, struct rt_bytes data,
                              meta_record_done_fn *done);
// Whether `path` is `root` or below it. `root` is not "/".
bool meta_path_is_within(struct rt_bytes path, struct rt_bytes root);
// Calls op->done in a later turn.
void meta_record_end(struct rt_loop *loop, struct meta_record_op *op, rt_err err);

#endif
