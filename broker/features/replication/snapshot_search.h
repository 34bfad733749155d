// Finds the last snapshot of replicated subscriptions in a range of a topic's log. It reads
// backwards, since a busy topic has a snapshot every second.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_SNAPSHOT_SEARCH_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_SNAPSHOT_SEARCH_H

#include "broker/features/replication/markers.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/topic.h"

struct snapshot_search {
    // Called for the last snapshot, and perhaps for some before it. The marker is borrowed.
    void (*found)(struct snapshot_search *self, const struct replication_marker *marker);
    void (*ended)(struct snapshot_search *self);
    bool is_running;
    struct broker_topic *topic;  // private from here
    uint64_t after;
    uint64_t first;  // of the part of the range that is being read
    bool has_found;
    struct managed_scan scan;
};

// Searches the ordinals above `after` and up to `last`, and holds the topic meanwhile. It gives up
// at an entry that cannot be read: the next search finds a later snapshot.
void snapshot_search_begin(struct snapshot_search *self, struct broker_topic *topic, uint64_t after,
                           uint64_t last);

#endif
