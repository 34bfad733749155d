// What the loaded topics of all loops show about the links of this broker.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_REACH_TOPIC_SURVEY_H
#define GEMINGA_BROKER_SERVICE_REACH_TOPIC_SURVEY_H

#include "broker/service/service.h"

enum { REACH_REPLICAS_MAX = 64 };

// A bookie of a ledger that this broker appends to.
struct reach_replica {
    int64_t ledger;
    struct rt_bytes bookie;
    bool has_refused;  // an append to the ledger was refused because of a fence
};

struct reach_topic_facts {
    bool has_stalled;  // the appends of a topic have waited for `stalled_ns`
    // A sample of the replicas, which is the same in each query while no topic is unloaded.
    struct reach_replica replicas[REACH_REPLICAS_MAX];
    size_t replica_count;
};

struct reach_topics {
    // Set by the caller. The facts are borrowed for the call.
    struct broker_service *first;
    uint64_t stalled_ns;
    void (*done)(struct reach_topics *self, const struct reach_topic_facts *facts);

    struct topic_survey *survey;  // private; NULL: none is under way
};

void reach_topics_inspect(struct reach_topics *self);  // does nothing while one is under way
void reach_topics_abandon(struct reach_topics *self);

#endif
