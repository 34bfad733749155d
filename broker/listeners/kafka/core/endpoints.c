#include "broker/listeners/kafka/core/endpoints.h"

#include <stdio.h>

#include "runtime/address.h"
#include "runtime/text/comma_list.h"

static rt_err endpoint_parse(struct rt_bytes item, struct kafka_endpoint *endpoint) {
    char text[RT_ADDRESS_SIZE];
    struct rt_address address;
    if (item.size >= sizeof(text)) return RT_EINVAL;
    snprintf(text, sizeof(text), "%.*s", (int)item.size, (const char *)item.data);
    if (rt_address_parse(text, &address, NULL)) return RT_EINVAL;
    size_t host_at = item.size - address.rest.size + (address.rest.data[0] == '[');
    *endpoint = (struct kafka_endpoint){.name = RT_BYTES(item.data, address.scheme.size),
                                        .host = RT_BYTES(item.data + host_at, strlen(address.host)),
                                        .port = address.port};
    return RT_OK;
}

static const struct kafka_endpoint *endpoint_named(const struct kafka_endpoints *endpoints,
                                                   struct rt_bytes name) {
    for (size_t i = 0; i < endpoints->count; i++) {
        if (rt_bytes_equal(endpoints->items[i].name, name)) return &endpoints->items[i];
    }
    return NULL;
}

rt_err kafka_endpoints_parse(const char *list, struct kafka_endpoints *endpoints,
                             struct rt_why *why) {
    endpoints->count = 0;
    for (struct rt_bytes item; (item = rt_comma_list_next(&list)).size;) {
        struct kafka_endpoint endpoint;
        if (endpoint_parse(item, &endpoint))
            return rt_why_set(why, RT_EINVAL, "\"%.*s\" is not NAME://HOST:PORT", (int)item.size,
                              (const char *)item.data);
        if (endpoint_named(endpoints, endpoint.name))
            return rt_why_set(why, RT_EINVAL, "two listeners have the name %.*s",
                              (int)endpoint.name.size, (const char *)endpoint.name.data);
        if (endpoints->count == KAFKA_ENDPOINTS_MAX)
            return rt_why_set(why, RT_EINVAL, "there are more than %d listeners",
                              KAFKA_ENDPOINTS_MAX);
        endpoints->items[endpoints->count++] = endpoint;
    }
    return RT_OK;
}

bool kafka_endpoint_find(const char *list, struct rt_bytes name, struct kafka_endpoint *endpoint) {
    struct kafka_endpoints all;
    if (kafka_endpoints_parse(list, &all, NULL)) return false;
    const struct kafka_endpoint *found = endpoint_named(&all, name);
    if (found) *endpoint = *found;
    return found != NULL;
}

static struct rt_bytes protocol_of(struct rt_bytes name, const char *protocol_map) {
    for (struct rt_bytes item; (item = rt_comma_list_next(&protocol_map)).size;) {
        if (item.size > name.size && rt_bytes_starts_with(item, name) &&
            item.data[name.size] == ':')
            return rt_bytes_skip(item, name.size + 1);
    }
    return name;
}

rt_err kafka_endpoint_secure(struct kafka_endpoint *endpoint, const char *protocol_map,
                             struct rt_why *why) {
    const struct rt_bytes sasl = RT_BYTES_LITERAL("SASL_");
    struct rt_bytes protocol = protocol_of(endpoint->name, protocol_map);
    endpoint->has_sasl = rt_bytes_starts_with(protocol, sasl);
    if (endpoint->has_sasl) protocol = rt_bytes_skip(protocol, sasl.size);
    endpoint->has_tls = rt_bytes_equal(protocol, RT_BYTES_LITERAL("SSL"));
    if (endpoint->has_tls || rt_bytes_equal(protocol, RT_BYTES_LITERAL("PLAINTEXT"))) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "kafkaProtocolMap must give the listener %.*s one of PLAINTEXT, SSL, "
                      "SASL_PLAINTEXT and SASL_SSL",
                      (int)endpoint->name.size, (const char *)endpoint->name.data);
}
