// The lists of kafkaListeners and kafkaAdvertisedListeners: NAME://HOST:PORT, with commas. A broker
// registers its advertised list as the URL of the listener "kafka". Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_ENDPOINTS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_ENDPOINTS_H

#include "broker/service/net/endpoints.h"

#define KAFKA_LISTENER "kafka"

enum { KAFKA_ENDPOINTS_MAX = 8 };

// The scheme of an endpoint is its name. kafka_endpoint_set_security() sets `has_tls` and
// `has_sasl`.
struct kafka_endpoints {
    struct broker_endpoint items[KAFKA_ENDPOINTS_MAX];
    size_t count;
};

rt_err kafka_endpoints_parse(const char *list, struct kafka_endpoints *endpoints,
                             struct rt_why *why);
// Returns false if the list is invalid or lacks the name.
bool kafka_endpoint_find(const char *list, struct rt_bytes name, struct broker_endpoint *endpoint);
// Takes the security protocol from kafkaProtocolMap, or else from the endpoint's name.
rt_err kafka_endpoint_set_security(struct broker_endpoint *endpoint, const char *protocol_map,
                                   struct rt_why *why);

#endif
