// What the files that implement records.h share.
#ifndef GEMINGA_META_CLIENT_RECORDS_INTERNAL_H
#define GEMINGA_META_CLIENT_RECORDS_INTERNAL_H

#include "meta/client/records_mount.h"
#include "meta/client/retry.h"

// The state of an operation, which sends one ZooKeeper request at a time. It is allocated
// separately, since a cancelled operation completes before the reply to its request arrives.
struct meta_record_request {
    struct meta_records *records;
    struct meta_record_op *owner;  // NULL: cancelled
    struct meta_retry_op retry;
    void (*step)(struct meta_record_request *request);
    void (*answered)(struct meta_record_request *request, int32_t zk_err,
                     const struct proto_zk_reply *reply);
    void (*change)(struct meta_record_request *request);  // follows the check of `made_zxid`
    // Runs if a change is refused as too large after an attempt whose reply was lost.
    void (*verify)(struct meta_record_request *request);
    struct meta_client_watch *watch;
    int32_t version;
    int64_t session, made_zxid;  // of the record that is written or deleted; 0: any
    int32_t creates;             // nodes that its parent has ever had
    unsigned rounds;
    bool is_ephemeral;   // create an ephemeral node
    bool is_too_big;     // the change cannot be sent again
    bool needs_parent;   // create no parent
    size_t parent_size;  // length of the path of the parent that is being created
    size_t guard_size;   // as in struct meta_record_arguments
    int32_t guard_version;
    size_t name_room;    // list: capacity of op->names
    struct rt_buf path, data;
    const struct meta_record_arguments *changes;  // of a commit; borrowed
    size_t change_count;
};

struct meta_records {
    struct rt_loop *loop;
    struct meta_retry_queue retries;
    uint64_t away_ns;  // start of the current time without a client
    struct meta_records_mount *mount;
    struct meta_records *delegate;  // has the paths below delegated_root
    struct rt_bytes delegated_root;
    struct rt_task *closed;
};

// Gives the operation to the mount. Returns false if the path is not that of a mount.
bool meta_records_mount_start(struct meta_records *records, struct meta_record_op *op,
                              const struct meta_record_arguments *arguments);

struct meta_record_request *meta_request_new(struct meta_records *records,
                                             struct meta_record_op *op, struct rt_bytes path,
                                             meta_record_done_fn *done);
// Runs a step. It runs again if its reply is lost.
void meta_request_go(struct meta_record_request *request,
                     void (*step)(struct meta_record_request *request));
// Completes the operation in a later turn, and frees the request.
void meta_request_end(struct meta_record_request *request, rt_err err);
// Whether a node is an ephemeral one of the current session.
bool meta_request_owns(const struct meta_record_request *request, const struct proto_zk_stat *stat);

#endif
