// Detects whether a ledger of this broker was fenced since the broker lost the metadata service.
// Only a process that reaches that service fences a ledger. So a fence tells an isolated broker
// that the service is still up for others.
//
// An older fence proves nothing: auto-recovery leaves such fences on idle topics. So a fence counts
// only on a replica that answered an earlier probe as unfenced. Apache's bookies answer every probe
// as unfenced; their fences show only when they refuse an append.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_REACH_FENCES_H
#define GEMINGA_BROKER_SERVICE_REACH_FENCES_H

#include "bookie/client/bookies.h"
#include "broker/service/reach/topic_survey.h"

struct reach_fences {
    bool has_fenced;  // result

    struct watched_replica {  // private from here
        struct reach_fences *fences;
        int64_t ledger;
        struct rt_buf bookie;  // empty: unused
        bool was_unfenced, is_in_flight;
        struct bookies_op op;
    } replicas[REACH_REPLICAS_MAX];
};

// Probes the replicas that the topic survey has sampled (`facts`).
void reach_fences_probe(struct reach_fences *self, struct bookies *connections,
                        const struct reach_topic_facts *facts);
// Also frees the memory. Probes in flight have to end before the struct is freed.
void reach_fences_forget(struct reach_fences *self);

#endif
