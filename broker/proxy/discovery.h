// Broker discovery asks the cluster for the addresses of all its active brokers: it reads the list
// of brokers from the admin API, and then the load report of each. That takes a superuser, or a
// cluster without authorization.
#ifndef GEMINGA_BROKER_PROXY_DISCOVERY_H
#define GEMINGA_BROKER_PROXY_DISCOVERY_H

#include "broker/proxy/shard.h"
#include "runtime/http/http_client.h"

// The caller zeroes it once and sets the callbacks.
struct proxy_discovery {
    void (*found)(struct proxy_discovery *discovery, const struct proxy_target *broker);
    // Called with RT_OK if every active broker was found, and with RT_EACCESS if the proxy may not
    // ask. After any error nothing is known about the brokers that were not found.
    void (*done)(struct proxy_discovery *discovery, rt_err err);
    // Private
    struct proxy_shard *shard;
    struct client_credentials_request credentials;
    struct rt_buf headers;
    struct rt_list requests;
    rt_err err;
};

// `done` is called once, in a later turn, and after a few seconds at most.
void proxy_discovery_start(struct proxy_discovery *discovery, struct proxy_shard *shard);
// `done` follows soon, with an error.
void proxy_discovery_cancel(struct proxy_discovery *discovery);

#endif
