// Replicas in the simulator without the ZooKeeper protocol. The test submits commands on the nodes'
// loops, and their outcomes are recorded. The struct of a node survives crashes of its process.
#ifndef GEMINGA_TESTS_UNIT_META_REPLICA_STAGE_H
#define GEMINGA_TESTS_UNIT_META_REPLICA_STAGE_H

#include "meta/server/replica/replica.h"
#include "runtime/sim/sim.h"

enum { STAGE_NODES_MAX = 7, STAGE_OUTCOMES_MAX = 8192, STAGE_REFUSED_MAX = 16 };

struct stage;

struct stage_outcome {
    uint64_t ticket;
    enum meta_verdict verdict;
    int64_t zxid;
    int32_t err;
};

struct stage_node {
    struct rt_sim_program program;
    struct stage *stage;
    struct rt_sim_node *sim_node;
    struct rt_machine *machine;    // machine of the running process; NULL if none runs
    struct meta_replica *replica;  // NULL before it is opened and after it is closed
    struct meta_replica_events events;
    struct meta_replica_options options;  // options for the next start
    rt_err open_err;
    struct rt_why why;
    bool wipes;  // the next start finds an empty disk
    // Runs once, before the next start opens the replica.
    void (*prepare)(struct stage_node *node);
    bool has_failed;
    char failure[256];
    unsigned interrupted, replaced, drained;
    struct meta_members_answer members_answer;  // the answer that this node gives as leader
    struct rt_bytes members_wanted;             // the request that this node expects as leader
    unsigned members_asked, members_answered;
    uint64_t answered_ticket;
    struct meta_members_answer answered;
    bool is_closed;
    struct rt_task closed_task;
    // The latest outcomes of commands submitted here, in a ring buffer.
    struct stage_outcome outcomes[STAGE_OUTCOMES_MAX];
    size_t outcome_count;  // total number, more than the ring holds
    uint64_t refused[STAGE_REFUSED_MAX];
    unsigned refused_count;
    // Checks that the zxids of outcomes only rise.
    int64_t zxid_last;
    bool is_out_of_order;
    struct rt_task task;
    void (*piece)(struct stage_node *node, void *argument);
    void *argument;
    bool is_done;
};

struct stage {
    struct rt_sim *sim;
    unsigned count;
    struct meta_member members[STAGE_NODES_MAX];
    struct stage_node nodes[STAGE_NODES_MAX];  // indexed by id - 1
    int64_t session;
    uint64_t attachment;
};

// Adds `count` nodes with default options, `founders` of them as initial members. None runs yet.
void stage_open(struct stage *stage, unsigned count, unsigned founders, uint64_t seed);
void stage_close(struct stage *stage);
struct stage_node *stage_node(struct stage *stage, uint64_t id);
void stage_start(struct stage *stage, uint64_t id);
// Then makes the file `initialize`, with which the node may found a cluster with a majority.
void stage_start_initialized(struct stage *stage, uint64_t id);
void stage_start_all(struct stage *stage);
void stage_crash(struct stage *stage, uint64_t id, enum rt_sim_crash_kind kind);
// Runs `piece` on the node's loop and waits until it returns.
void stage_run(struct stage_node *node, void (*piece)(struct stage_node *, void *), void *argument);
void stage_shut(struct stage *stage, uint64_t id);  // closes the replica but not the process
// Returns how much memory the process has allocated.
size_t stage_heap_bytes(struct stage_node *node);
// Cuts the links between `one` and `other` in both directions.
void stage_cut(struct stage *stage, uint64_t one, uint64_t other);
void stage_heal(struct stage *stage);
void stage_pass(struct stage *stage, uint64_t ms);

// WAITING. These functions run the simulator until the condition holds. They fail the test after a
// minute.

// Waits for a ready leader that all running nodes follow. Returns its id.
uint64_t stage_leader(struct stage *stage);
void stage_agree(struct stage *stage);  // waits until all running nodes have the same tree
void stage_applies(struct stage *stage, uint64_t id, uint64_t index);
// Like stage_leader(), but waits for another leader than `other`.
uint64_t stage_leader_but(struct stage *stage, uint64_t other);
// Requests a transfer of the leadership, which must be accepted.
void stage_transfer(struct stage_node *node, uint64_t to);
void stage_lead(struct stage *stage, uint64_t id);  // transfers the leadership to `id` and waits

bool stage_snapshot(struct stage_node *node);

struct meta_replica_status stage_status(struct stage_node *node);
struct meta_store_totals stage_totals(struct stage_node *node);
const struct meta_znode *stage_find(struct stage_node *node, const char *path);

// Submits a command without waiting. Returns its ticket, or 0 if it was refused.
uint64_t stage_submit(struct stage_node *node, struct meta_command *command, rt_err *err);
// Submits `count` commands that create /PREFIX0, /PREFIX1 and so on in one turn of the loop.
// Returns how many were accepted. Their tickets are consecutive and begin with `first`.
unsigned stage_submit_many(struct stage_node *node, const char *prefix, unsigned count,
                           uint64_t *first);
// Returns the outcome of a ticket, or NULL if none was reported yet.
const struct stage_outcome *stage_outcome(const struct stage_node *node, uint64_t ticket);
// Submits a command and waits for its outcome.
const struct stage_outcome *stage_ask(struct stage_node *node, struct meta_command *command);

// Opens a session, which later commands use.
void stage_session(struct stage *stage, uint64_t id, int64_t session, int32_t timeout_ms);
// Builds a create command that borrows its bytes from `payload`.
struct meta_command stage_create(const struct stage *stage, const char *path, struct rt_bytes data,
                                 int32_t flags, struct rt_buf *payload);
// Creates a znode and returns the error code.
int32_t stage_created(struct stage_node *node, const char *path, int32_t flags);
// Creates `count` children of /, named PREFIX0 and so on, one after the other.
void stage_fill(struct stage_node *node, const char *prefix, unsigned count);

#endif
