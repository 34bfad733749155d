// Copies the cluster's users from the brokers' admin API, if the proxy takes passwords.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_PROXY_USERS_H
#define GEMINGA_BROKER_PROXY_USERS_H

#include "broker/auth/tables/user_mirror.h"
#include "broker/proxy/shard.h"
#include "runtime/http/http_client.h"

struct proxy_users {  // private; zeroed at first
    struct broker_user_mirror mirror;
    struct proxy_shard *shard;
    struct client_credentials_request credentials;
    struct rt_http_client http;
    struct rt_buf target;
    uint64_t host;  // the index of the one that is asked first
    struct rt_task stopped;
};

// Holds the shard until the stop has ended.
void proxy_users_start(struct proxy_users *self, struct proxy_shard *first);
void proxy_users_stop(struct proxy_users *self);  // harmless without a start

#endif
