// Routes a message to its queues, using this loop's copy of the vhost.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_ROUTE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_ROUTE_H

#include "broker/listeners/amqp/core/message.h"
#include "broker/listeners/amqp/topology/vhost.h"

struct amqp_route_target {
    const struct amqp_queue_definition *queue;
    uint64_t delay_ms;  // the header x-delay, if the way led through an x-delayed-message exchange
};

// Valid until the next call for this vhost, or until the caller returns to the loop.
struct amqp_route {
    const struct amqp_exchange *exchange;     // NULL: it is missing
    const struct amqp_route_target *targets;  // each queue once
    size_t count;
    // Set if no queue was found, an alternate exchange was used, or a key names a missing queue.
    // The caller then syncs and routes again, unless it has synced since the message arrived.
    bool needs_sync;
    // An exchange has chosen one of its destinations. Without that one it would choose another.
    bool has_choice;
    bool was_slow;  // The caller should look at the time before it routes another message.
    bool
        is_too_costly;  // Matching has taken too many steps. The targets are unknown, and left out.
    uint64_t due_ns;    // of a dead letter that was not routed: when to try again
};

// Uses the message's exchange, its keys with CC and BCC, and its headers.
struct amqp_route amqp_route_message(struct amqp_vhost *vhost, const struct amqp_message *message);
// Like amqp_route_message, for a dead letter, whose time is charged to no connection. Routing a
// vhost's dead letters may take about a fifth of a loop's time. For the same nonzero `identity`,
// x-local-random chooses the same queue, which can then recognise a repeat.
struct amqp_route amqp_route_dead_letter(struct amqp_vhost *vhost,
                                         const struct amqp_message *message, uint64_t identity);
// For the publish of a client: sets 404 for a missing exchange, 403 for an internal one, and 406
// for a route that is too costly.
enum proto_amqp_code amqp_route_check(const struct amqp_vhost *vhost,
                                      const struct amqp_route *route,
                                      const struct amqp_message *message,
                                      struct proto_amqp_error *error);
// Counts the final route of a publish for its exchange.
void amqp_route_count(const struct amqp_route *route);

#endif
