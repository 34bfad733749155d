// Follows the number of partitions of a topic, for clients that are notified of changes instead of
// polling.
//
// New partitions may get their subscriptions after the record has changed: with a shared
// configuration store, or from brokers of other releases. A consumer that subscribed in between
// would miss the first messages. So a new number is reported once the last partition has the first
// one's subscriptions, or after a minute, the polling interval of other clients.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_PARTITIONS_WATCH_H
#define GEMINGA_BROKER_SERVICE_PARTITIONS_WATCH_H

#include "broker/service/service.h"

struct broker_partitions_watch {
    // The number that the client knows; 0: not partitioned. The caller sets the first one.
    uint32_t partitions;
    // Called when `partitions` has changed. Errors and the deletion of the topic are not reported.
    void (*changed)(struct broker_partitions_watch *watch);

    struct partitions_follower *follower;  // private
};

// `name` is a persistent topic, and is copied. The caller ends the watch before its listener
// reports `closed`.
void broker_partitions_watch_start(struct broker_partitions_watch *watch,
                                   struct broker_service *service, const struct broker_name *name);
// Whether the record has a higher number that is not reported yet.
bool broker_partitions_watch_is_growing(const struct broker_partitions_watch *watch);
void broker_partitions_watch_end(struct broker_partitions_watch *watch);  // harmless if not started

#endif
