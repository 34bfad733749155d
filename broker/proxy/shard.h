// The state that all loops of a proxy share, and the part that each loop has for itself.
#ifndef GEMINGA_BROKER_PROXY_SHARD_H
#define GEMINGA_BROKER_PROXY_SHARD_H

#include "broker/auth/auth.h"
#include "broker/proxy/config.h"
#include "broker/proxy/metrics.h"
#include "broker/service/identity/logins.h"
#include "client/credentials.h"
#include "runtime/log.h"
#include "runtime/splice.h"

// Constant while the proxy runs, except for metrics and budgets, which any loop may change.
struct proxy_site {
    const struct proxy_config *config;
    const char *version;
    struct broker_auth *auth;
    struct rt_tls_context *client_tls;  // NULL: brokers are reached without TLS.
    struct proxy_metrics metrics;
    // These budgets count objects, except for `lookup_memory`. `web_rate` is emptied every second.
    struct rt_budget connections, lookups, lookup_memory, web_requests, web_rate;
    struct proxy_shard *shards;
    unsigned shard_count;
};

struct proxy_shard {
    struct proxy_site *site;
    struct rt_loop *loop;
    struct client_credentials *credentials;  // The proxy's own, for brokers.
    struct broker_logins *logins;
    struct proxy_directory *directory;      // NULL once the shard has closed.
    struct proxy_address_count *addresses;  // The first shard counts the connections of each.
    struct rt_list sessions, tunnels, calls;
    struct rt_splice_pipe pipe;
    struct rt_log_limit log_limit;
    unsigned holds;  // One until the proxy stops, and one for each object that uses the shard.
    bool is_stopping;
    struct rt_task start, stop, released, closed;  // `released` is deferred by the last drop.
    struct rt_timer deadline;
};

void proxy_shard_hold(struct proxy_shard *shard);
void proxy_shard_drop(struct proxy_shard *shard);
void proxy_count(const struct proxy_shard *shard, enum proxy_counter counter, uint64_t count);
// Logs a warning that a peer can cause, within the limit of the shard's rate.
#define proxy_warn(shard, ...) \
    (rt_log_allows(&(shard)->log_limit, "proxy") ? rt_log_warn("proxy", __VA_ARGS__) : (void)0)

// A task that visits other shards, each on its loop, and then returns. A visited shard may have
// closed already. Embedded in the caller's state, which only the visits touch meanwhile.
struct proxy_broadcast {
    void (*visit)(struct proxy_broadcast *broadcast, struct proxy_shard *shard);
    void (*returned)(struct proxy_broadcast *broadcast);
    // Private
    struct rt_task task;
    struct proxy_shard *home;
    unsigned next, end;
};
// Visits the first `count` shards. `home` is held until the broadcast has returned.
void proxy_broadcast_start(struct proxy_broadcast *broadcast, struct proxy_shard *home,
                           unsigned count);

#endif
