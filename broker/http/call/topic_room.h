// Checks a namespace's limit on topics before a restore. Each partition counts; system topics do
// not.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_HTTP_CALL_TOPIC_ROOM_H
#define GEMINGA_BROKER_HTTP_CALL_TOPIC_ROOM_H

#include "broker/http/call/call.h"

// Returns the namespace's limit on topics, or 0 if it has none. `space` is its record.
int64_t admin_topics_max(const struct admin_call *call, const json_t *space);
// Lists the logs in the namespace of `name`, or refuses the call.
void admin_topics_list(struct admin_call *call, const struct broker_name *name, admin_step *next);
// Checks, after admin_topics_list, that `added` more topics fit. Returns false after refusing the
// call.
bool admin_topics_fit(struct admin_call *call, rt_err err, int64_t added, int64_t topics_max);

#endif
