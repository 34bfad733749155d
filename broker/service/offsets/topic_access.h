// How readers by offset reach a topic. Private to this folder.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_TOPIC_ACCESS_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_TOPIC_ACCESS_H

#include "broker/service/offsets/lookup.h"
#include "broker/topic/topic.h"

// Loads the topic. A partition of an existing partitioned topic gets its log if it has none yet;
// nothing else is created. Returns false, and calls nothing, if the broker is stopping.
bool service_offsets_topic_get(struct broker_service *service, struct rt_bytes full_name,
                               struct broker_wait *wait);
enum broker_offset_outcome service_offsets_load_outcome(rt_err err);
// For the errors of queries and walks.
enum broker_offset_outcome service_offsets_query_outcome(rt_err err);

#endif
