#include "broker/listeners/kafka/core/endpoints.h"

#include "runtime/text/comma_list.h"

static const struct broker_endpoint *endpoint_named(const struct kafka_endpoints *endpoints,
                                                    struct rt_bytes name) {
    for (size_t i = 0; i < endpoints->count; i++) {
        if (rt_bytes_equal(endpoints->items[i].scheme, name)) return &endpoints->items[i];
    }
    return NULL;
}

rt_err kafka_endpoints_parse(const char *list, struct kafka_endpoints *endpoints,
                             struct rt_why *why) {
    const struct broker_endpoint_syntax syntax = {.count_max = KAFKA_ENDPOINTS_MAX};
    rt_err err = broker_endpoints_parse(list, &syntax, endpoints->items, &endpoints->count, why);
    for (size_t i = 0; !err && i < endpoints->count; i++) {
        struct rt_bytes name = endpoints->items[i].scheme;
        if (endpoint_named(endpoints, name) != &endpoints->items[i])
            err = rt_why_set(why, RT_EINVAL, "two listeners have the name %.*s", (int)name.size,
                             (const char *)name.data);
    }
    return err;
}

bool kafka_endpoint_find(const char *list, struct rt_bytes name, struct broker_endpoint *endpoint) {
    struct kafka_endpoints all;
    if (kafka_endpoints_parse(list, &all, NULL)) return false;
    const struct broker_endpoint *found = endpoint_named(&all, name);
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

rt_err kafka_endpoint_set_security(struct broker_endpoint *endpoint, const char *protocol_map,
                                   struct rt_why *why) {
    const struct rt_bytes sasl = RT_BYTES_LITERAL("SASL_");
    struct rt_bytes protocol = protocol_of(endpoint->scheme, protocol_map);
    endpoint->has_sasl = rt_bytes_starts_with(protocol, sasl);
    if (endpoint->has_sasl) protocol = rt_bytes_skip(protocol, sasl.size);
    endpoint->has_tls = rt_bytes_equal(protocol, RT_BYTES_LITERAL("SSL"));
    if (endpoint->has_tls || rt_bytes_equal(protocol, RT_BYTES_LITERAL("PLAINTEXT"))) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "kafkaProtocolMap must give the listener %.*s one of PLAINTEXT, SSL, "
                      "SASL_PLAINTEXT and SASL_SSL",
                      (int)endpoint->scheme.size, (const char *)endpoint->scheme.data);
}
