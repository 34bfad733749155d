// Caches, per loop and group, what clients have committed and what the coordinator last answered.
// One call at a time carries all pending commits. So a connection's commits keep their order, and
// those of many queues share an append.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_GROUPS_OFFSET_CACHES_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_GROUPS_OFFSET_CACHES_H

#include "broker/listeners/rocketmq/groups/calls.h"
#include "broker/listeners/rocketmq/topics/directory.h"

// Owned by the caller, and borrowed until `done`.
struct rocketmq_exchange {
    struct rocketmq_request *request;
    struct rt_bytes group;
    int64_t commit;  // -1: none. Unless it is a pull, it then reads from a proved coordinator.
    // A pull's commit is stored later. The pull waits only if this loop does not know its queue
    // yet.
    bool is_pull;
    int64_t pulled;  // the offset at which it begins
    // Runs once, maybe at once. `offset` is the stored one, or -1 if there is none. For a pull it
    // is that of a reset, to which the client has to move. A pull is refused if its group is
    // switched off.
    void (*done)(struct rocketmq_exchange *exchange, const struct broker_refusal *refusal,
                 int64_t offset);

    struct rt_list link;  // private from here
    uint64_t end_ns;
};
void rocketmq_offset_exchange_start(struct rocketmq_exchange *exchange,
                                    const struct rocketmq_topic *topic, uint32_t queue);

// The visit's query is a group's key. The visit ends when this loop has asked the coordinator
// again.
void rocketmq_offset_cache_visit(struct rocketmq_visit *visit);
void rocketmq_offset_caches_close(struct rocketmq_server *server);

#endif
