// The listener's keys of broker.conf, and the URLs that follow from them.
#ifndef GEMINGA_BROKER_LISTENERS_NNG_SETTINGS_H
#define GEMINGA_BROKER_LISTENERS_NNG_SETTINGS_H

#include "runtime/config/config.h"
#include "runtime/nng_socket.h"

struct broker_config;

struct broker_nng_settings {
    char *request_urls, *push_urls, *sub_urls;
    char *sub_topics;
    int64_t connections_max, handles_max, pending_bytes_max;
};

enum { BROKER_NNG_KEYS = 7 };
extern const struct rt_option broker_nng_keys[BROKER_NNG_KEYS];

// These two are members of the listener's table entry.
bool broker_nng_settings_are_enabled(const void *settings);
rt_err broker_nng_settings_check(const struct broker_config *config, const void *settings,
                                 struct rt_why *why);

// Returns the comma-separated URLs of one socket, or "" if it stays closed. The caller frees the
// result.
char *broker_nng_urls_of(const struct broker_config *config,
                         const struct broker_nng_settings *settings, enum rt_nng_protocol protocol);
const char *broker_nng_key_of(enum rt_nng_protocol protocol);

#endif
