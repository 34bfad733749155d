// The search for old entries that periodic checks use (search.c). Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_LOCAL_SEARCH_H
#define GEMINGA_BROKER_TOPIC_LOCAL_SEARCH_H

#include "broker/topic/search.h"

// As broker_search_older, but it reads nothing if it would have to begin in tiered storage. So the
// entries of such a ledger become old together, by the time at which it was closed.
void broker_search_older_locally(struct broker_topic *topic, struct broker_search *search,
                                 uint64_t from, uint64_t time_ms, uint64_t enough,
                                 broker_search_done_fn *done);

#endif
