// How many replicas new entries get, for protocols whose clients ask for a minimum.
//
// Loop: that of the service or producer.
#ifndef GEMINGA_BROKER_SERVICE_REPLICAS_H
#define GEMINGA_BROKER_SERVICE_REPLICAS_H

#include <stddef.h>

struct broker_service;
struct service_producer;

// Returns the number of writable bookies, by the last known registrations.
size_t broker_service_writable_bookies(const struct broker_service *service);

// Returns false if there are fewer than `count` writable bookies that the topic may use, by its
// isolation groups and the rules for racks. Otherwise the topic's next entry gets at least this ack
// quorum, or fails. The producer is ready.
bool service_producer_prepare_acks(struct service_producer *producer, size_t count);
// Whether the topic writes to a ledger whose ack quorum is below `count`.
bool service_producer_lacks_acks(const struct service_producer *producer, size_t count);

#endif
