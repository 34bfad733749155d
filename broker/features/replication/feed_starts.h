// Tracks where each cluster's copy of a queue began to read its x-pulsar-topic. Each copy moves the
// messages of its own cluster into the queue, but cannot move those that were deleted there before
// it subscribed. So its subscription stores the first ledger after which the log had no gap, and
// other clusters ask for that ledger id.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_FEED_STARTS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_FEED_STARTS_H

#include "broker/features/replication/remote.h"
#include "broker/features/replication/web_request.h"

// State of a queue's topic. Zeroed at first.
struct feed_starts {
    json_t *known;                  // the ledger for each "CURSOR/ID/PARTITION"
    struct broker_topic *topic;     // held during the request
    struct replication_peer *peer;  // NULL: no request is in flight
    struct replication_web_request request;
    struct rt_buf key;  // of the request, like the next
    uint64_t queue_id;
    uint64_t failing_ns;  // when the requests began to fail; 0: they do not
    uint64_t paused_ns;   // no request is sent before this time
    bool has_warned;
};

// Called for every subscription that is opened.
void feed_start_record(struct broker_subscription *subscription);

// Finds the first ledger of `partition`, a full name, that the queue with this id has read in the
// cluster of `cursor`, a replicator's cursor on the queue's topic. Fails with RT_EBUSY while that
// cluster is being asked, and with RT_ETIMEDOUT if it has not replied for 15 s.
rt_err feed_starts_find(struct feed_starts *self, const struct broker_subscription *cursor,
                        uint64_t queue_id, const char *partition, int64_t *ledger);
void feed_starts_forget(struct feed_starts *self);  // a cluster may have been restored
void feed_starts_cancel(struct feed_starts *self);  // the topic closes
void feed_starts_fini(struct feed_starts *self);

#endif
