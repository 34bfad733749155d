// A request to the admin API of another cluster. Follows redirects to the broker that can answer.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_WEB_REQUEST_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_WEB_REQUEST_H

#include "broker/features/replication/cluster_data.h"
#include "client/credentials.h"
#include "runtime/http/http_client.h"

struct replication_web_request {
    // Called once, in a later turn.
    void (*done)(struct replication_web_request *request);
    uint64_t wait_timeout_ms;  // for the answer; 0: 15 s
    size_t answer_size_max;  // 0: 1 MiB
    int status;              // result; 0: no answer
    struct rt_buf answer;    // result: the body; freed by the caller
    bool lacks_token;        // result: the request was not sent, because no token could be had
    struct rt_http_client client;  // private from here
    struct rt_loop *loop;
    const struct replication_cluster_data *cluster;
    struct client_credentials *own_credentials;  // if the cluster has none that are open
    struct client_credentials_request credentials;
    const char *method;
    char *url, *body;
    struct rt_task ending;
    bool is_sent;
};

// `path` is what follows the address in the URL; `body` may be "". `cluster` and `method` are
// borrowed.
void replication_web_request(struct replication_web_request *request, struct rt_loop *loop,
                             const struct replication_cluster_data *cluster, const char *method,
                             const char *path, const char *body);
void replication_web_request_cancel(struct replication_web_request *request);

#endif
