#include "broker/service/net/endpoints.h"

#include <assert.h>
#include <stdio.h>

#include "broker/config/config.h"
#include "runtime/address.h"
#include "runtime/text/comma_list.h"

static rt_err scheme_apply(const struct broker_endpoint_syntax *syntax,
                           struct broker_endpoint *endpoint, struct rt_why *why) {
    if (!syntax->schemes) return RT_OK;
    for (const struct broker_scheme *scheme = syntax->schemes; scheme->name; scheme++) {
        if (!rt_bytes_equal(endpoint->scheme, rt_bytes_of(scheme->name))) continue;
        endpoint->has_tls = scheme->has_tls;
        endpoint->has_websocket = scheme->has_websocket;
        return RT_OK;
    }
    return rt_why_set(why, RT_EINVAL, "begin it with %s", syntax->advice);
}

static rt_err endpoint_parse(struct rt_bytes entry, const struct broker_endpoint_syntax *syntax,
                             struct broker_endpoint *endpoint, struct rt_why *why) {
    const size_t mark_size = strlen("://");
    const uint8_t *mark = memmem(entry.data, entry.size, "://", mark_size);
    *endpoint = (struct broker_endpoint){
        .entry = entry, .scheme = RT_BYTES(entry.data, mark ? (size_t)(mark - entry.data) : 0)};
    if (scheme_apply(syntax, endpoint, why)) return RT_EINVAL;

    struct rt_bytes rest = rt_bytes_skip(entry, mark ? endpoint->scheme.size + mark_size : 0);
    const uint8_t *slash = syntax->has_path ? memchr(rest.data, '/', rest.size) : NULL;
    size_t address_size = slash ? (size_t)(slash - entry.data) : entry.size;
    if (slash) endpoint->path = rt_bytes_skip(entry, address_size + 1);

    char text[RT_ADDRESS_SIZE];
    struct rt_address address;
    snprintf(text, sizeof(text), "%.*s", (int)address_size, (const char *)entry.data);
    if (address_size >= sizeof(text) || rt_address_parse(text, &address, NULL))
        return rt_why_set(why, RT_EINVAL, "it is not NAME://HOST:PORT");
    endpoint->host = RT_BYTES(rest.data + (rest.data[0] == '['), strlen(address.host));
    endpoint->port = address.port;
    return RT_OK;
}

static rt_err error_prefix_entry(struct rt_bytes entry, struct rt_why *why) {
    return rt_why_prefix(why, RT_EINVAL, "%.*s", (int)entry.size, (const char *)entry.data);
}

rt_err broker_endpoints_parse(const char *list, const struct broker_endpoint_syntax *syntax,
                              struct broker_endpoint *endpoints, size_t *count,
                              struct rt_why *why) {
    assert(syntax->count_max <= BROKER_ENDPOINTS_MAX);
    *count = 0;
    for (struct rt_bytes entry; (entry = rt_comma_list_next(&list)).size; (*count)++) {
        if (*count == syntax->count_max)
            return rt_why_set(why, RT_EINVAL, "there are more than %zu entries", syntax->count_max);
        if (endpoint_parse(entry, syntax, &endpoints[*count], why))
            return error_prefix_entry(entry, why);
    }
    return RT_OK;
}

rt_err broker_endpoints_check(const struct broker_endpoint *endpoints, size_t count,
                              const struct broker_config *config, struct rt_why *why) {
    for (size_t i = 0; i < count; i++) {
        struct rt_bytes scheme = endpoints[i].scheme;
        if (endpoints[i].has_tls && !broker_config_has_certificate(config))
            return rt_why_set(why, RT_EINVAL,
                              "%.*s needs tlsCertificateFilePath and tlsKeyFilePath",
                              (int)scheme.size, (const char *)scheme.data);
    }
    return RT_OK;
}
