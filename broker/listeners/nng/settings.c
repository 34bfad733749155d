#include "broker/listeners/nng/settings.h"

#include "broker/config/config.h"
#include "broker/names/topic.h"
#include "broker/service/listener_keys.h"
#include "runtime/text/comma_list.h"

#define SETTINGS struct broker_nng_settings

static const char no_socket[] = "none", ipc_scheme[] = "ipc://";

static rt_err urls_check(const struct rt_option *option, const char *value, struct rt_why *why) {
    (void)option;
    return strcmp(value, no_socket) == 0 ? RT_OK : rt_nng_urls_check(value, why);
}

static rt_err topics_check(const struct rt_option *option, const char *value, struct rt_why *why) {
    (void)option;
    for (struct rt_bytes topic; (topic = rt_comma_list_next(&value)).size;) {
        struct rt_buf full = {0};
        struct broker_name name;
        broker_name_complete(topic, &full);
        rt_err err = broker_name_parse(rt_buf_bytes(&full), &name);
        rt_buf_fini(&full);
        if (err)
            return rt_why_set(why, err, "\"%.*s\" is not the name of a topic", (int)topic.size,
                              (const char *)topic.data);
    }
    return RT_OK;
}

// The first three are in the order of enum rt_nng_protocol.
const struct rt_option broker_nng_keys[BROKER_NNG_KEYS] = {
    {KEY("geminga.nngUrl", request_urls, RT_OPTION_TEXT, "",
         "Where nng's REQ sockets publish and receive: ipc://PATH, tcp://HOST:PORT or "
         "tls+tcp://HOST:PORT, or up to four of them with commas."),
     .check = urls_check},
    {KEY("geminga.nngPushUrl", push_urls, RT_OPTION_TEXT, "",
         "Where nng's PUSH sockets publish. Empty: ipc://PATH.push for each ipc://PATH of "
         "geminga.nngUrl. none: nowhere."),
     .check = urls_check},
    {KEY("geminga.nngSubUrl", sub_urls, RT_OPTION_TEXT, "",
         "Where nng's SUB sockets listen to live messages. Empty: ipc://PATH.sub for each "
         "ipc://PATH of geminga.nngUrl. none: nowhere."),
     .check = urls_check},
    {KEY("geminga.nngSubTopics", sub_topics, RT_OPTION_TEXT, "",
         "Topics whose live messages always go to SUB sockets, with commas."),
     .check = topics_check},
    {KEY("geminga.nngMaxConnections", connections_max, RT_OPTION_INT, "1000",
         "Maximum number of connections to each of the three sockets for nng."),
     .min = 1, .max = INT32_MAX},
    {KEY("geminga.nngMaxProducersAndConsumers", handles_max, RT_OPTION_INT, "10000",
         "Maximum number of producers and consumers that are open for nng's programs. A role that "
         "is no superuser may have half."),
     .min = 2, .max = INT32_MAX},
    {KEY("geminga.nngMaxPendingBytes", pending_bytes_max, RT_OPTION_INT, "64M",
         "Memory for messages of nng's programs that are not stored yet. A role that is no "
         "superuser may have half, and so may PUSH sockets."),
     .min = 16 << 10, .max = INT32_MAX, .unit_bytes = 1}};

const char *broker_nng_key_of(enum rt_nng_protocol protocol) {
    return broker_nng_keys[protocol].name;
}

static bool has_urls(const char *list) {
    return list && list[strspn(list, ", ")] && strcmp(list, no_socket) != 0;
}

// A SUB socket cannot present credentials, so it stands for a client without any.
static bool permits_sub(const struct broker_config *config) {
    return !config->authenticates || config->anonymous_role[0];
}

char *broker_nng_urls_of(const struct broker_config *config,
                         const struct broker_nng_settings *settings,
                         enum rt_nng_protocol protocol) {
    const char *requests = settings->request_urls;
    const char *given = protocol == RT_NNG_REP    ? requests
                        : protocol == RT_NNG_PULL ? settings->push_urls
                                                  : settings->sub_urls;
    if (given[0] || (protocol == RT_NNG_PUB && !permits_sub(config)))
        return rt_strdup(has_urls(given) ? given : "");
    struct rt_buf urls = {0};
    for (struct rt_bytes url; (url = rt_comma_list_next(&requests)).size;) {
        if (rt_bytes_starts_with(url, rt_bytes_of(ipc_scheme)))
            rt_buf_print(&urls, "%.*s.%s,", (int)url.size, (const char *)url.data,
                         protocol == RT_NNG_PULL ? "push" : "sub");
    }
    rt_buf_append(&urls, RT_BYTES("", 1));
    return (char *)urls.data;
}

bool broker_nng_settings_are_enabled(const void *settings) {
    const struct broker_nng_settings *own = settings;
    return has_urls(own->request_urls) || has_urls(own->push_urls) || has_urls(own->sub_urls);
}

static rt_err socket_check(const struct broker_config *config,
                           const struct broker_nng_settings *settings,
                           enum rt_nng_protocol protocol, struct rt_why *why) {
    char *urls = broker_nng_urls_of(config, settings, protocol);
    rt_err err = rt_nng_urls_check(urls, why);
    if (!err && strstr(urls, "tls+tcp://") && !broker_config_has_certificate(config))
        err = rt_why_set(why, RT_EINVAL, "TLS needs tlsCertificateFilePath and tlsKeyFilePath");
    if (!err && protocol == RT_NNG_PUB && !urls[0] && settings->sub_topics[0])
        err = rt_why_set(why, RT_EINVAL, "geminga.nngSubTopics needs this key");
    rt_free(urls);
    return err ? rt_why_prefix(why, err, "%s", broker_nng_key_of(protocol)) : RT_OK;
}

rt_err broker_nng_settings_check(const struct broker_config *config, const void *settings,
                                 struct rt_why *why) {
    const struct broker_nng_settings *own = settings;
    if (!permits_sub(config) && (has_urls(own->sub_urls) || own->sub_topics[0]))
        return rt_why_set(why, RT_EINVAL,
                          "geminga.nngSubUrl: a SUB socket cannot present a token, and every one "
                          "gets every message. Receive by REQ, or set anonymousUserRole and grant "
                          "it the topics that anyone may read");
    rt_err err = socket_check(config, own, RT_NNG_REP, why);
    if (!err) err = socket_check(config, own, RT_NNG_PULL, why);
    return err ? err : socket_check(config, own, RT_NNG_PUB, why);
}
