// How a broker logs in to itself and to the other brokers of its cluster. Pure.
//
// A broker that authenticates clients has a secret: that of geminga.brokerSecretFile, which all
// brokers share, or else a random one that only its own process knows. A client that shows it,
// by any method, has a role that no other credentials give, and is a superuser.
#ifndef GEMINGA_BROKER_AUTH_OWN_LOGIN_H
#define GEMINGA_BROKER_AUTH_OWN_LOGIN_H

#include "broker/config/config.h"
#include "runtime/text/comma_list.h"

#define BROKER_OWN_ROLE "geminga:broker"  // the name of a user has no colon
// With this original principal, brokers look only at the role of the proxy.
#define BROKER_NO_ORIGINAL_PRINCIPAL "__websocket_dummy_original_principle"

static inline bool broker_has_client_plugin(const struct broker_config *config) {
    return config->client_auth_plugin && config->client_auth_plugin[0];
}

// Returns whether the broker has credentials that other brokers can verify.
static inline bool broker_has_shared_login(const struct broker_config *config) {
    return broker_has_client_plugin(config) || config->process.shares_secrets;
}

// Returns the secret with which the broker logs in. It is empty if there is none, or if the broker
// uses its client auth plugin, which Apache's brokers accept too. A standalone uses the plugin only
// for other clusters.
static inline struct rt_bytes broker_own_secret(const struct broker_config *config) {
    const char *secrets = config->process.secrets;
    if (!secrets || (broker_has_client_plugin(config) && !config->process.own_address))
        return RT_BYTES("", 0);
    return rt_comma_list_next(&secrets);
}

#endif
