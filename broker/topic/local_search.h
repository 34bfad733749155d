// The search for old entries that periodic checks use (search.c). Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_LOCAL_SEARCH_H
#define GEMINGA_BROKER_TOPIC_LOCAL_SEARCH_H

#include "broker/topic/search.h"

// Like broker_search_older, but reads nothing if it would have to begin in tiered storage. All
// entries of an offloaded ledger therefore age together, by the ledger's closing time.
void broker_search_older_locally(struct broker_topic *topic, struct broker_search *search,
                                 uint64_t from, uint64_t time_ms, uint64_t enough,
                                 broker_search_done_fn *done);

#endif
