// A replicator looks for messages whose commit a restore has lost
// (../transactions/consultation.c). The review does that for the entries over which a time to live,
// a quota, an operator or a refill has moved its cursor. Neither replication nor a switch waits for
// it, since those entries may be unreadable.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_STANDBY_REVIEW_H
#define GEMINGA_BROKER_PARTS_STANDBY_REVIEW_H

#include "broker/topic/topic.h"

// BROKER_SIGHT_WAITS: the entry has to be shown again.
typedef enum broker_sight standby_review_fn(const struct broker_subscription *cursor,
                                            const struct managed_entry *entry,
                                            const struct broker_entry_facts *facts);

struct standby_review {
    struct broker_topic *topic;
    standby_review_fn *sees;
    uint64_t loaded;  // ordinal; later entries are not from a backup
    struct managed_read read;
    bool is_reading;
    unsigned stalls;  // reads in a row that have passed no entry
    uint64_t progress_ns;
    struct rt_timer again;
};

void standby_review_init(struct standby_review *self, struct broker_topic *topic,
                         standby_review_fn *sees);
// Begins to read if that is due. Returns the last ordinal that may be trimmed.
uint64_t standby_review_run(struct standby_review *self);
void standby_review_close(struct standby_review *self);

#endif
