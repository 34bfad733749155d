// Asks every loop of every broker for its facts about the vhosts of a call.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_FANOUT_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_FANOUT_H

#include "broker/listeners/amqp/management/call.h"
#include "broker/listeners/amqp/management/facts.h"

struct amqp_fanout {
    const char *about;  // AMQP_ABOUT_...; NULL: one row for each broker, which is not asked
    const char *name;   // NULL: all
    const char *reason;
    json_t *ids;        // of queues, borrowed; NULL: all
    unsigned rights;    // Vhosts in which the caller lacks them are left out.
    bool accepts_gaps;  // Otherwise the call is refused if a broker does not answer.
};
// The next step finds the rows in `call->facts`, and this broker's name in `call->node`.
void amqp_fanout_start(struct amqp_call *call, struct amqp_fanout fanout);

// Lets this loop answer the fan-out queries of all brokers.
void amqp_fanout_serve(struct amqp_server *server);

#endif
