// The values from the last sampling of a topic or subscription (broker/features/trends and
// broker/balancer). They are allocated with the traffic counters, so an idle topic has none.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_SAMPLED_H
#define GEMINGA_BROKER_TOPIC_SAMPLED_H

#include "broker/cluster/placement/work.h"
#include "broker/topic/stats.h"

// The result of a search by broker/features/trends/oldest.c.
struct broker_sampled_oldest {
    uint64_t done, last;           // the mark-delete position and the last entry
    int64_t offset, published_ms;  // -1: no record follows `done`
    uint64_t found_ms;             // 0: there is no result
    bool is_wanted;                // a search waits or is under way
};

struct broker_sampled_count {
    uint64_t entries, messages;
};

union broker_sampled {
    struct {
        uint64_t messages, bytes;
        double work;  // done for the topic without an entry, such as by its state machine
        struct broker_load_meter meter;
    } topic;
    struct {
        uint64_t progress;
        uint64_t stalled_since_ns;  // 0: nothing was due
        // For a queue (queue_topic.h): the number of messages that its clients hold. NULL: not
        // read.
        const uint64_t *taken;
        struct broker_sampled_oldest oldest;
        struct broker_sampled_count caught_up;  // what the topic had got when nothing waited
    } subscription;
};

// Allocates `*owned` if it is NULL, and returns it.
struct broker_traffic *broker_traffic_of(struct broker_traffic **owned,
                                         const struct broker_topic *topic);
union broker_sampled *broker_traffic_sampled(struct broker_traffic *traffic);

#endif
