// The oldest record that a group has not consumed, on a topic with offsets. Finding it takes a
// read, so that is done at most once per sampling round, and only if the group has moved.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRENDS_OLDEST_H
#define GEMINGA_BROKER_FEATURES_TRENDS_OLDEST_H

#include "broker/topic/subscription.h"

// Starts a search, unless the last result still holds or the record is in tiered storage.
void broker_oldest_sample(struct broker_subscription *subscription);

struct broker_oldest {
    uint64_t done;   // the mark-delete position at the time of the search
    int64_t offset;  // behind it
    uint64_t age_s;  // of the record; if the group has moved since, at the time of the search
    bool is_absent;  // only markers and aborted records wait
};
// Returns false if no search has succeeded.
bool broker_oldest_get(const struct broker_subscription *subscription,
                       struct broker_oldest *oldest);

#endif
