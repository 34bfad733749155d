// Samples the queues and exchanges of a loop at intervals, for their rates and their metrics.
//
// Loop: the server's.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_METERS_H
#define GEMINGA_BROKER_LISTENERS_AMQP_MANAGEMENT_METERS_H

#include "broker/listeners/amqp/topology/vhost.h"
#include "runtime/json/json.h"

void amqp_meters_open(struct amqp_server *server);
void amqp_meters_close(struct amqp_server *server);

// These return the members that RabbitMQ's API has for counts and rates. Rates are 0 until the
// first sample on this loop. A queue that is counting has no `messages`, nor other partial counts.
json_t *amqp_meters_queue_json(const struct amqp_server *server,
                               const struct amqp_queue_address *address,
                               const struct amqp_queue_stats *stats);
json_t *amqp_meters_exchange_json(const struct amqp_server *server, struct rt_bytes space,
                                  const struct amqp_exchange *exchange);
// Returns the sums for all of the vhost's queues that are open on this loop and not counting, or
// NULL if none is. `checksum` is the sum of their checksums, and identifies the set of queues.
json_t *amqp_meters_sums_json(struct amqp_server *server, const struct amqp_vhost *vhost,
                              uint64_t *checksum);
uint64_t amqp_queue_checksum(const struct amqp_queue_address *address);
// Adds each number in `more`, on all levels, to the same member of `sum`.
void amqp_stats_add(json_t *sum, json_t *more);

#endif
