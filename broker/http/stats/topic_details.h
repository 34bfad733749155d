// What topic-summaries adds to a row with `details=true`: where a topic's bytes are stored, and
// what retains them. `geminga topics` and `geminga groups` show this.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_HTTP_STATS_TOPIC_DETAILS_H
#define GEMINGA_BROKER_HTTP_STATS_TOPIC_DETAILS_H

#include "broker/http/call/call.h"

struct broker_topic;

// Leaves out the subscriptions that the caller may not see.
json_t *admin_topic_details(const struct admin_call *call, const struct broker_topic *topic);

#endif
