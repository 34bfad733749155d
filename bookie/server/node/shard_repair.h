// Lets the shards of a bookie share one repairer, which runs one request at a time on the bookie's
// loop. Each shard gets a relay that looks like a repairer on the shard's own loop.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_SHARD_REPAIR_H
#define GEMINGA_BOOKIE_SERVER_NODE_SHARD_REPAIR_H

#include "bookie/server/upkeep/repairer.h"
#include "runtime/loop.h"

// Loop: the bookie's.
struct bookie_repair_queue {
    struct rt_loop *loop;
    struct bookie_repairer *repairer;
    struct rt_list waiting;
    struct bookie_repair_relay *running;
    bool is_stopped;
};
void bookie_repair_queue_init(struct bookie_repair_queue *queue, struct rt_loop *loop,
                              struct bookie_repairer *repairer);
// Cancels all requests without completing them. Must be called before the upkeep of any shard
// stops.
void bookie_repair_queue_stop(struct bookie_repair_queue *queue);

struct bookie_repair_relay {
    struct bookie_repairer base;  // for the shard's upkeep
    struct rt_loop *loop;         // private, as are the members below
    struct bookie_repair_queue *queue;
    struct bookie_repair_request *request;  // the shard's loop; NULL: none, or cancelled
    // The members below are owned by the loop that the task `trip` was last posted to.
    struct bookie_repair_request copy;
    struct rt_list link;
    struct rt_task trip, settled;
    bool is_settled;
    rt_err err;
};
void bookie_repair_relay_init(struct bookie_repair_relay *relay, struct rt_loop *loop,
                              struct bookie_repair_queue *queue);

#endif
