// Lets a call go on only when the cursors that it has changed are stored, so that a crash of the
// broker cannot undo it. Private to broker/http.
#ifndef GEMINGA_BROKER_HTTP_TOPICS_POSITIONS_H
#define GEMINGA_BROKER_HTTP_TOPICS_POSITIONS_H

#include "broker/http/topics/topic_call.h"

// Calls topic_next when the subscription `only` is stored, or refuses the call. If `only` is NULL,
// waits for all subscriptions of the current topic.
void topic_next_when_stored(struct topic_call *self, const struct broker_subscription *only);

#endif
