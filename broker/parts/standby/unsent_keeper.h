// Each cluster keeps the record of the other one's unsent tails. A restore can take that cluster
// back to before it had hidden them. It would then deliver messages that this cluster lacks, and
// sending them would not show that: they count as duplicates once a later one has arrived.
//
// The producer of a replicator brings both records along. One with a later record is admitted when
// that is stored. One with an earlier record is refused until its cluster has taken the kept one.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_STANDBY_UNSENT_KEEPER_H
#define GEMINGA_BROKER_PARTS_STANDBY_UNSENT_KEEPER_H

#include "broker/topic/topic.h"

struct unsent_keeper {           // zero at first
    struct broker_topic *topic;  // NULL unless a record is being stored
    struct managed_op op;
    struct rt_buf key, text;
};

// Whether the producer is a replicator whose cluster has lost tails that are kept here.
bool unsent_keeper_is_ahead(const struct broker_producer *producer);
// As `admits` in broker/topic/part.h.
bool unsent_keeper_admits(struct unsent_keeper *self, const struct broker_producer *producer);
// Returns the record of this cluster's tails that the producer has brought back. Empty: none.
struct rt_bytes unsent_keeper_returned(const struct broker_producer *producer);

#endif
