// The index of one exchange's bindings. Pure. Adding or removing a rule does not take longer if
// there are more of them, and a message visits only rules that share a word or a header with it.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_ROUTING_ROUTER_H
#define GEMINGA_BROKER_LISTENERS_AMQP_ROUTING_ROUTER_H

#include "broker/listeners/amqp/core/message.h"

enum amqp_router_kind {
    AMQP_ROUTER_DIRECT,
    AMQP_ROUTER_FANOUT,
    AMQP_ROUTER_TOPIC,
    AMQP_ROUTER_HEADERS,
    AMQP_ROUTER_HASH,  // This kind and the next choose one target (choice.h).
    AMQP_ROUTER_RANDOM,
    AMQP_ROUTER_UNKNOWN
};
enum amqp_router_kind amqp_router_kind_of(struct rt_bytes type);

static inline bool amqp_router_kind_chooses(enum amqp_router_kind kind) {
    return kind == AMQP_ROUTER_HASH || kind == AMQP_ROUTER_RANDOM;
}

// Set `kind` and `secret` and zero the rest before use. A router without rules holds no memory.
struct amqp_router {
    enum amqp_router_kind kind;
    uint64_t secret;  // for hash tables
    struct router_node *root;
    uint64_t stamp;
    size_t resident_size;  // of its nodes and rules
};

struct amqp_rule;
// The key and the arguments, a valid table, are borrowed during the call.
struct amqp_rule *amqp_router_add(struct amqp_router *router, struct rt_bytes key,
                                  struct rt_bytes arguments, void *target);
void amqp_router_remove(struct amqp_router *router, struct amqp_rule *rule);

// The memory of a search, which all routers of a loop may share. Zeroed at first.
struct amqp_matches {
    void *const *targets;  // results: those of the matching rules; a target may repeat
    size_t count;
    // The work budget, set by the caller and counted down. A step takes about 20 ns. If it is below
    // 0, the search has stopped with incomplete results. Reporting a rule is free, since it happens
    // once.
    int64_t steps_left;
    struct rt_buf found, active, following, headers;  // private
};
void amqp_router_match(struct amqp_router *router, const struct amqp_message *message,
                       struct amqp_matches *matches);
void amqp_matches_fini(struct amqp_matches *matches);

#endif
