// A group's position from another region is committed only once its topic is loaded and the group
// has no members (broker/service/mirrors/commits.h). Until then only the topic's owner knows this
// awaited offset. A consumer that got no offset would reset its position, by default to the end.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_AWAITED_OFFSETS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_AWAITED_OFFSETS_H

#include "broker/listeners/kafka/core/request.h"
#include "proto/kafka/offsets.h"

// Fills awaited offsets into an OffsetFetch response. This applies to each partition of a
// replicated or restored topic that has neither an offset nor an error. A topic whose policies
// cannot be read counts as replicated. A group whose topic or owner cannot be asked gets the error
// COORDINATOR_LOAD_IN_PROGRESS. `has_asked` says whether an owner was asked. `done` may run before
// this call returns.
void kafka_awaited_offsets_fill(struct kafka_request *request,
                                void (*done)(struct kafka_request *request, bool has_asked));

#endif
