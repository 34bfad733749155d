// The lists of kafkaListeners and kafkaAdvertisedListeners: NAME://HOST:PORT, with commas. A broker
// registers its advertised list as the URL of the listener "kafka". Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_ENDPOINTS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_ENDPOINTS_H

#include "runtime/bytes.h"

#define KAFKA_LISTENER "kafka"

enum { KAFKA_ENDPOINTS_MAX = 8 };

// Borrows from its list.
struct kafka_endpoint {
    struct rt_bytes name;
    struct rt_bytes host;  // without brackets; empty: the broker's own address
    uint16_t port;
    bool has_tls, has_sasl;  // set by kafka_endpoint_secure
};

struct kafka_endpoints {
    struct kafka_endpoint items[KAFKA_ENDPOINTS_MAX];
    size_t count;
};

RT_CHECK
rt_err kafka_endpoints_parse(const char *list, struct kafka_endpoints *endpoints,
                             struct rt_why *why);
// Returns false if the list is invalid or lacks the name.
bool kafka_endpoint_find(const char *list, struct rt_bytes name, struct kafka_endpoint *endpoint);
// Takes the security protocol from kafkaProtocolMap, or else from the endpoint's name.
RT_CHECK
rt_err kafka_endpoint_secure(struct kafka_endpoint *endpoint, const char *protocol_map,
                             struct rt_why *why);

#endif
