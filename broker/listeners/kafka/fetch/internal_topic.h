// The partitions of __consumer_offsets in a Fetch. They are not part of the poll. Their
// coordinators are asked before each round, and the round then waits only briefly.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_INTERNAL_TOPIC_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_INTERNAL_TOPIC_H

#include "broker/listeners/kafka/fetch/session.h"

// Sets `internal` in each of the session's partitions of __consumer_offsets, or unbinds it. Also
// sets the session's `wait_max_ms`. If there is none, `next` runs before the call returns.
void kafka_internal_partitions_read(struct kafka_request *request, struct kafka_session *session,
                                    kafka_step_fn *next);

#endif
