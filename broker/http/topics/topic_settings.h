// Lists the topics of a namespace with their partitions, properties and local policies, without
// loading a topic. Private to broker/http.
//
//   {"cluster": NAME, "next": the last name of a full page,
//    "topics": {LOCAL: {"partitions": N, "properties": {…}, "policies": their record,
//                       "protocol": "kafka" or "rocketmq", if that has created the topic,
//                       "isShadow": true, "companionOf": LOCAL}}}
//
// Empty members are absent. So are system topics, topics that an AMQP queue has created or that a
// rule hides, and the policies of subscriptions. An offload policy is the text "hidden".
//
// Loop: the first.
#ifndef GEMINGA_BROKER_HTTP_TOPICS_TOPIC_SETTINGS_H
#define GEMINGA_BROKER_HTTP_TOPICS_TOPIC_SETTINGS_H

#include "broker/http/call/call.h"

void admin_list_topic_settings(struct admin_call *call);

#endif
