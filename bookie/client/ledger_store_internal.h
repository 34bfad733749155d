// Operations on ledger metadata. Private to the ledger client.
//
// An operation runs as a request: a sequence of steps, each of which sends one request to the
// metadata service (meta/client/retry.h). Requests are allocated apart from the caller's operation,
// because a cancelled operation ends before its outstanding request is answered.
#ifndef GEMINGA_BOOKIE_CLIENT_LEDGER_STORE_INTERNAL_H
#define GEMINGA_BOOKIE_CLIENT_LEDGER_STORE_INTERNAL_H

#include "bookie/client/ledger_store.h"
#include "meta/client/retry.h"

struct ledger_request;
typedef void ledger_step_fn(struct ledger_request *request);
// zk_err 0: success, and the reply has a body.
typedef void ledger_answer_fn(struct ledger_request *request, int32_t zk_err,
                              const struct proto_zk_reply *reply);

enum ledger_manager {
    LEDGER_MANAGER_UNKNOWN,
    LEDGER_MANAGER_HIERARCHICAL,  // short paths for ids below 2^31 - 1, long ones above
    LEDGER_MANAGER_LONG,
    LEDGER_MANAGER_LEGACY,  // short paths only
    LEDGER_MANAGER_FLAT
};

struct ledger_store {
    struct rt_loop *loop;
    char *root;
    struct meta_retry_queue retries;
    enum ledger_manager manager;
    enum { LEDGER_IDS_UNKNOWN, LEDGER_IDS_SHORT, LEDGER_IDS_LONG } ids;
    int64_t high;  // upper half of long ids, from the newest HOB- node; 0: unknown
    struct rt_task *closed;
    bool is_suspended;
};

// The state of a listing: a walk through the tree of ledger nodes (store_list.c).
enum ledger_tree { LEDGER_TREE_SHORT, LEDGER_TREE_LONG, LEDGER_TREE_FLAT };
enum { LEDGER_WALK_LEVELS = 5 };
struct ledger_walk {
    int64_t *ids;  // the caller's array
    size_t count_max, found;
    int64_t bound;  // the lowest id to list
    enum ledger_tree tree;
    unsigned depth;  // number of levels that have been read
    struct ledger_walk_level {
        uint32_t *values;  // numbers in the names of the nodes, ascending
        size_t count, at;
    } levels[LEDGER_WALK_LEVELS];
};

struct ledger_request {
    struct ledger_store *store;
    struct ledger_store_op *owner;  // NULL: the operation has ended, and the result is ignored
    struct meta_retry_op retry;
    ledger_step_fn *step, *first;
    ledger_answer_fn *answered;
    bool is_generated;  // the id was generated, not given by the caller
    bool ends_with_id;  // ledger_store_next_id
    bool outlives;      // continues after its operation has ended
    int64_t ledger;
    int32_t version;
    struct rt_buf bytes;  // encoded metadata
    struct rt_arena *arena;
    struct meta_client_watch *watch;
    // Creating a node with its missing parents.
    struct rt_buf path;
    size_t parent_size;  // length of the parent path that is being created
    struct rt_bytes data;
    int32_t mode;
    ledger_answer_fn *made;
    struct ledger_walk walk;
};

// ledger_store.c
struct ledger_request *ledger_request_new(struct ledger_store *store, struct ledger_store_op *op,
                                          ledger_store_done_fn *done, ledger_step_fn *first);
void ledger_request_go(struct ledger_request *request, ledger_step_fn *step);
// Ends the operation and frees the request. A request that deletes empty parent nodes continues
// without its operation.
void ledger_request_end(struct ledger_request *request, rt_err err);
// Ends the request with the error for zk_err
void ledger_request_refused(struct ledger_request *request, int32_t zk_err);
// For steps. True: the step may send its request. False: there is no client now, and the step runs
// again when there is.
bool ledger_request_may_ask(struct ledger_request *request, ledger_answer_fn *answered);

// store_paths.c
struct rt_bytes ledger_store_path(const struct ledger_store *store, struct rt_buf *buf,
                                  int64_t ledger);
// Reads LAYOUT if necessary, then runs request->first
void ledger_request_begin(struct ledger_request *request);
// Ends the request with RT_EUNREACHABLE: the cluster's root does not exist.
void ledger_request_no_cluster(struct ledger_request *request);
// Creates the node request->path with `data`, and missing parents. `made` gets the result, which is
// never NONODE.
void ledger_request_make(struct ledger_request *request, struct rt_bytes data, int32_t mode,
                         ledger_answer_fn *made);

// store_ids.c: sets request->ledger to a new id, then calls ledger_request_create, unless
// ends_with_id is set.
void ledger_request_next_id(struct ledger_request *request);
void ledger_request_create(struct ledger_request *request);

// store_list.c
void ledger_store_walk_fini(struct ledger_walk *walk);

#endif
