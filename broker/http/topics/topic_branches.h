// Gives each topic of a call a branch (call.h, broker/service/manage/branches.h). Private to
// topic_call.c.
#ifndef GEMINGA_BROKER_HTTP_TOPICS_TOPIC_BRANCHES_H
#define GEMINGA_BROKER_HTTP_TOPICS_TOPIC_BRANCHES_H

#include "broker/http/topics/topic_call.h"

// Runs `begin` in a branch for each of self->partitions that is not done, then `last` in the call
// itself. If branches are refused, the call gets the first refusal once all have ended. Loop: the
// first.
void topic_branches_run(struct topic_call *self, topic_step *begin, admin_handler *last);

#endif
