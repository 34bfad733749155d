// What a shard answers to operators. Requests and answers are JSON objects; README.md lists them.
//
// Loop: the shard's.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_OPERATING_REQUESTS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_OPERATING_REQUESTS_H

#include "broker/service/rpc/remote.h"
#include "runtime/json/json.h"

#define MQTT_REQUESTS_HANDLER "mqtt.operating"

void mqtt_query_answer(struct broker_remote_request *request);

// Empty or 0 if the object lacks the member.
static inline struct rt_bytes mqtt_json_text(const json_t *object, const char *key) {
    const char *text = json_string_value(json_object_get(object, key));
    return rt_bytes_of(text ? text : "");
}
static inline json_int_t mqtt_json_number(const json_t *object, const char *key) {
    return json_integer_value(json_object_get(object, key));
}

#endif
