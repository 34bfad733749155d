// The state of this folder on one loop. Private to the folder.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_LINK_STATE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_LINK_STATE_H

#include "broker/listeners/amqp/link/replies.h"
#include "runtime/hash.h"

struct amqp_links {
    struct amqp_server *server;
    struct amqp_link *by_key;     // uthash of the links that have not ended
    struct amqp_post *posts;      // one for each loop
    struct amqp_uplink *uplinks;  // uthash by the broker's name
    struct broker_stream_server *downlinks;
    struct amqp_reply_box *boxes;  // uthash by secret
    const struct amqp_queue_host *reply_host;
    struct rt_random random;  // for ids that have to be unique in the cluster
    uint64_t hash_secret;
    struct rt_log_limit log_limit;
    uint64_t large_asked_ns, large_stored_ns;  // of the last large publish that was stored
    bool is_stopped;
    size_t link_count;  // includes the links that have ended
    struct rt_task *closed;
};

extern const struct amqp_queue_host amqp_reply_host;

// A reply box is reached like a memory queue whose name no queue can have. Its secret is the id.
static inline bool amqp_destination_is_reply_box(const struct amqp_destination *destination) {
    return rt_bytes_equal(destination->address.name, RT_BYTES_LITERAL(AMQP_REPLY_TO));
}

#endif
