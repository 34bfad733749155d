// Keeps a policy from removing messages that a queue has collected in a cluster without that
// policy. A policy may limit a replicated queue only if the queue's cluster has the policy, too.
// Another cluster's policy from before the namespace was shared limits no existing local queue.
// Private to this folder.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_LIMITS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_LIMITS_H

#include "broker/listeners/amqp/topology/arrivals.h"
#include "broker/service/definitions/definitions.h"

// Keys with this prefix say which policies a cluster has. Only that cluster sets them.
#define AMQP_HELD_PREFIX "held/"

// Visits this cluster's key for a policy.
void amqp_held_key_visit(struct broker_definition_worker *worker, const struct amqp_item *policy,
                         amqp_definition_key_fn *visit);
// Returns the value of the worker's key, which must have the prefix above, or NULL.
json_t *amqp_held_read(struct broker_definition_worker *worker, const struct amqp_model *model);

// Checks the change decided for an arrival. Fails with RT_EREFUSED if it could remove messages, and
// with RT_ENOTFOUND if that is not known yet.
rt_err amqp_limits_check(struct broker_definition_worker *worker, const struct amqp_model *model,
                         const struct amqp_arrival *arrival, struct rt_why *why);

#endif
