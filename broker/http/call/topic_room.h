// A namespace's limit of topics, for the restores. Each partition counts; system topics do not.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_HTTP_CALL_TOPIC_ROOM_H
#define GEMINGA_BROKER_HTTP_CALL_TOPIC_ROOM_H

#include "broker/http/call/call.h"

// `space` is the record of the namespace. 0: no limit.
int64_t admin_topics_max(const struct admin_call *call, const json_t *space);
// Lists the logs in the namespace of `name`, or refuses the call.
void admin_topics_list(struct admin_call *call, const struct broker_name *name, admin_step *next);
// Takes the result of that listing. Returns false after refusing the call.
bool admin_topics_fit(struct admin_call *call, rt_err err, int64_t added, int64_t topics_max);

#endif
