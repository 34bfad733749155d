// Small versioned records at paths of the metadata service: read, list, create (with missing
// parents), compare-and-set, delete.
//
// In contrast to the operations of client.h, these have no unknown outcome. They wait while the
// service is unavailable, also across the end of a session. If a reply was lost, they check whether
// the change was made before they try again. So an operation may take long; a caller that cannot
// wait cancels it.
//
// Loop: that of the client. Operations are owned by the caller and complete once, in a later turn.
#ifndef GEMINGA_META_CLIENT_RECORDS_H
#define GEMINGA_META_CLIENT_RECORDS_H

#include "meta/client/client.h"

struct meta_records;
struct meta_record_request;

// `client` may be NULL at first.
struct meta_records *meta_records_open(struct rt_loop *loop, struct meta_client *client);
// Sets the client of a new session after the former one has expired. NULL: no client yet.
void meta_records_set_client(struct meta_records *records, struct meta_client *client);
// Like meta_client_is_reachable(); false while there is no client.
bool meta_records_are_reachable(const struct meta_records *records, uint64_t *since_ns);
// The same for the service of a delegate (records_mount.h), too.
bool meta_records_are_all_reachable(const struct meta_records *records);
// Whether reads of this path include the changes of other clients. False: a mount (records_mount.h)
// answers from what it knew when its service went away.
bool meta_records_are_current(const struct meta_records *records, struct rt_bytes path);
// Operations in flight complete with RT_ECANCELED, then `closed` is posted.
void meta_records_close(struct meta_records *records, struct rt_task *closed);

// RT_ENOTFOUND: no such record. RT_EEXIST: another client created it. RT_EAGAIN: the version does
// not match, another client changed the record; read it again. RT_EBUSY: the record has children
// and cannot be deleted. RT_EACCESS: permission denied. RT_EIO: the service failed; the log has the
// error. RT_ETOOBIG: larger than jute.maxbuffer of this client or of the servers. RT_ECANCELED.
// RT_ETIMEDOUT: only for the paths of a mirror (mirror.h).
struct meta_record_op;
typedef void meta_record_done_fn(struct meta_record_op *op, rt_err err);

struct meta_record_op {
    // Results. Bytes and names live in the arena that the caller passed.
    int32_t version;               // of the record: read, create, write
    bool is_own;                   // read: ephemeral node of the current session
    int64_t session;               // read: owner of the ephemeral node; 0: not ephemeral
    int64_t made_ms;               // read: creation time by the server's clock
    int64_t made_zxid;             // read: change that created the record; no other record has it
    int32_t child_count;           // read, except from a mirror
    uint32_t children_made;        // likewise: creations of children so far, modulo 2^31
    int64_t children_zxid;         // likewise: the latest creation or deletion of a child
    int64_t changed_ms;            // likewise: time of the latest write by the server's clock
    struct rt_bytes data;          // read
    const struct rt_bytes *names;  // list: the children, in no order
    size_t name_count;
    struct rt_arena *arena;  // private from here
    meta_record_done_fn *done;
    struct meta_record_request *request;
    void (*cancel)(struct meta_record_op *op);  // while a mount has the operation
    void *mounted;
    struct rt_task task;
    rt_err err;
};

// `watch` may be NULL. It fires once, at the next change or when the session ends; then read again.
void meta_record_read(struct meta_records *records, struct meta_record_op *op, struct rt_bytes path,
                      struct rt_arena *arena, struct meta_client_watch *watch,
                      meta_record_done_fn *done);
// Like meta_record_read(), but without the data, which may be large.
void meta_record_stat(struct meta_records *records, struct meta_record_op *op, struct rt_bytes path,
                      meta_record_done_fn *done);
// Like meta_record_read(), but syncs first, so that the result includes every change committed so
// far. With RT_ENOTFOUND the watch stays registered and fires when the record is created.
void meta_record_follow(struct meta_records *records, struct meta_record_op *op,
                        struct rt_bytes path, struct rt_arena *arena,
                        struct meta_client_watch *watch, meta_record_done_fn *done);
// Like meta_client_watch_cancel(). Without a client the watch is still called when the session
// ends.
void meta_records_unwatch(struct meta_records *records, struct meta_client_watch *watch);
void meta_record_list(struct meta_records *records, struct meta_record_op *op, struct rt_bytes path,
                      struct rt_arena *arena, struct meta_client_watch *watch,
                      meta_record_done_fn *done);
// Missing parents are created as empty records.
void meta_record_create(struct meta_records *records, struct meta_record_op *op,
                        struct rt_bytes path, struct rt_bytes data, meta_record_done_fn *done);
// Creates an ephemeral record, which is deleted when the session ends. Returns RT_EEXIST also if an
// earlier session of this process still owns the record.
void meta_record_create_ephemeral(struct meta_records *records, struct meta_record_op *op,
                                  struct rt_bytes path, struct rt_bytes data,
                                  meta_record_done_fn *done);
// version -1: any version.
void meta_record_write(struct meta_records *records, struct meta_record_op *op,
                       struct rt_bytes path, struct rt_bytes data, int32_t version,
                       meta_record_done_fn *done);
void meta_record_delete(struct meta_records *records, struct meta_record_op *op,
                        struct rt_bytes path, int32_t version, meta_record_done_fn *done);
// Deletes the ephemeral record that `op` has read at this path. RT_EAGAIN: it was changed, or
// deleted and created again. The version alone does not show the latter: each new record begins at
// 0.
void meta_record_delete_read(struct meta_records *records, struct meta_record_op *op,
                             struct rt_bytes path, meta_record_done_fn *done);
// Deletes the ephemeral record at this path in the background, if the current session owns it.
void meta_records_delete_own(struct meta_records *records, struct rt_bytes path);

void meta_record_cancel(struct meta_record_op *op);  // completes later with RT_ECANCELED

#endif
