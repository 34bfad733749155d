#include "broker/listeners/kafka/settings_check.h"

#include "broker/listeners/kafka/core/endpoints.h"
#include "broker/listeners/kafka/core/names.h"
#include "broker/listeners/kafka/core/settings.h"
#include "broker/listeners/kafka/security/login.h"
#include "runtime/text/comma_list.h"

// Returns the setting that the broker lacks for this endpoint, or NULL.
static const char *endpoint_missing_setting(const struct broker_config *config,
                                            const struct broker_endpoint *endpoint) {
    if (endpoint->has_sasl && !config->authenticates) return "authenticationEnabled=true";
    if (config->authenticates && !endpoint->has_sasl && !endpoint->has_tls &&
        !config->anonymous_role[0])
        return "anonymousUserRole, or SASL_PLAINTEXT as its protocol";
    return NULL;
}

static rt_err listeners_check(const struct broker_config *config,
                              const struct kafka_settings *settings, struct rt_why *why) {
    struct kafka_endpoints all;
    rt_err err = kafka_endpoints_parse(settings->listeners, &all, why);
    for (size_t i = 0; !err && i < all.count; i++) {
        struct broker_endpoint *endpoint = &all.items[i];
        err = kafka_endpoint_set_security(endpoint, settings->protocol_map, why);
        if (!err) err = broker_endpoints_check(endpoint, 1, config, why);
        const char *needed = err ? NULL : endpoint_missing_setting(config, endpoint);
        if (needed)
            err = rt_why_set(why, RT_EINVAL, "%.*s needs %s", (int)endpoint->scheme.size,
                             (const char *)endpoint->scheme.data, needed);
    }
    return err ? rt_why_prefix(why, err, "kafkaListeners") : RT_OK;
}

static rt_err advertised_check(const struct kafka_settings *settings, struct rt_why *why) {
    struct kafka_endpoints all;
    struct broker_endpoint listening;
    rt_err err = kafka_endpoints_parse(settings->advertised_listeners, &all, why);
    for (size_t i = 0; !err && i < all.count; i++) {
        struct rt_bytes name = all.items[i].scheme;
        if (!kafka_endpoint_find(settings->listeners, name, &listening))
            err = rt_why_set(why, RT_EINVAL, "kafkaListeners has no listener %.*s", (int)name.size,
                             (const char *)name.data);
    }
    return err ? rt_why_prefix(why, err, "kafkaAdvertisedListeners") : RT_OK;
}

static rt_err mechanisms_check(const char *list, struct rt_why *why) {
    for (struct rt_bytes name; (name = rt_comma_list_next(&list)).size;) {
        if (!kafka_sasl_mechanism_is_known(name))
            return rt_why_set(why, RT_EINVAL,
                              "saslAllowedMechanisms: %.*s is none of PLAIN, SCRAM-SHA-256, "
                              "SCRAM-SHA-512 and OAUTHBEARER",
                              (int)name.size, (const char *)name.data);
    }
    return RT_OK;
}

static bool has_valid_namespace(const struct kafka_settings *settings) {
    struct rt_buf space = {0};
    rt_buf_print(&space, "%s/%s", settings->tenant, settings->space);
    bool is_valid = kafka_namespace_is_legal(rt_buf_bytes(&space));
    rt_buf_fini(&space);
    return is_valid;
}

rt_err kafka_settings_check(const struct broker_config *config, const void *values,
                            struct rt_why *why) {
    const struct kafka_settings *settings = values;
    if (!has_valid_namespace(settings))
        return rt_why_set(
            why, RT_EINVAL,
            "kafkaTenant and kafkaNamespace must each be one name, such as public and default");
    if (settings->session_min_ms > settings->session_max_ms)
        return rt_why_set(why, RT_EINVAL,
                          "groupMinSessionTimeoutMs is above groupMaxSessionTimeoutMs");
    rt_err err = listeners_check(config, settings, why);
    if (!err) err = mechanisms_check(settings->sasl_mechanisms, why);
    return err ? err : advertised_check(settings, why);
}
