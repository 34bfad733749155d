// Whether a bookie has refused an append of this broker because the ledger is fenced. Only a
// process that reaches the metadata service fences a ledger. So this tells a broker that hears no
// other broker that the metadata service is not down for all.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_REACH_FENCES_H
#define GEMINGA_BROKER_SERVICE_REACH_FENCES_H

#include "broker/service/service.h"

struct reach_fences {
    struct broker_service *first;  // set by the caller
    bool has_fenced;               // result: a loaded topic waits for a new ledger after a fence
    struct fence_search *search;   // private; NULL: none is under way
};

// Searches the topics of all loops. Without `searches` it forgets the result.
void reach_fences_tick(struct reach_fences *self, bool searches);
void reach_fences_fini(struct reach_fences *self);

#endif
