// Why a subscription does not advance, on one topic or on all partitions. The reasons of a Kafka
// group, an AMQP queue or a shared subscription of MQTT are given in the terms of its protocol.
#ifndef GEMINGA_BROKER_HTTP_STATS_WHY_BLOCKED_H
#define GEMINGA_BROKER_HTTP_STATS_WHY_BLOCKED_H

#include "broker/http/topics/topic_call.h"
#include "broker/service/operator_call.h"

// The state of the call. Its size is the route's `call_size`.
struct why_blocked_call {
    struct topic_call topic;
    // The listener that knows the real consumers, and is asked last; NULL if there is none.
    const struct why_listener *listener;
    const char *name;  // of the group or queue
    struct broker_operator_call query;
    struct broker_principal principal;
    json_t *arguments;
    struct rt_task canceled;
};

void admin_why_blocked(struct admin_call *call);

#endif
