// Metadata operations that survive connection loss and session expiry. Shared by meta_records and
// the ledger metadata store.
//
// An operation consists of steps, and each step sends one request. While there is no client, the
// operation is parked, also across the end of a session. If a connection breaks before the reply
// has arrived, the step runs again with is_uncertain set, so that it can check whether its change
// was made.
//
// Loop: that of the client.
#ifndef GEMINGA_META_CLIENT_RETRY_H
#define GEMINGA_META_CLIENT_RETRY_H

#include "meta/client/client.h"

struct meta_retry_op;

struct meta_retry_queue {
    struct meta_client *client;      // NULL: no session at the moment
    struct rt_list parked, running;  // struct meta_retry_op: waiting for a client; all others
};

struct meta_retry_kind {
    void (*step)(struct meta_retry_op *retry);
    void (*answered)(struct meta_retry_op *retry, int32_t zk_err,
                     const struct proto_zk_reply *reply);
    // Called when the operation has failed for good or was abandoned. The callback frees it.
    void (*ended)(struct meta_retry_op *retry, rt_err err);
};

struct meta_retry_op {
    struct meta_retry_queue *retries;
    const struct meta_retry_kind *kind;
    struct rt_list link;
    struct meta_client_op op;
    struct meta_client *client;  // the client that `op` was sent through
    bool is_uncertain;           // a reply to this step was lost
    bool is_parked;
    bool is_abandoned;  // the caller has cancelled; freed when its request has completed
};

void meta_retry_queue_init(struct meta_retry_queue *retries, struct meta_client *client);
// Sets the client of a new session and resumes the parked operations. NULL only clears the client.
void meta_retry_queue_set_client(struct meta_retry_queue *retries, struct meta_client *client);

void meta_retry_op_init(struct meta_retry_op *retry, struct meta_retry_queue *retries,
                        const struct meta_retry_kind *kind);
void meta_retry_op_fini(struct meta_retry_op *retry);
// Called at the start of each step. Returns true if retry->client can be used. Otherwise the
// operation is parked, and the step runs again once there is a client.
bool meta_retry_op_has_client(struct meta_retry_op *retry);
// The completion callback of every request that a step sends with retry->op.
void meta_retry_op_replied(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply);

// Maps a ZooKeeper error to an rt_err. An unexpected error is logged and becomes RT_EIO.
rt_err meta_err_from_zk(int32_t zk_err);

#endif
