// A session is the life of a Pulsar client's connection. Its CONNECT decides what it is for:
// without a target the proxy answers the client's lookups, and with one it becomes a tunnel to that
// broker.
#ifndef GEMINGA_BROKER_PROXY_SESSION_H
#define GEMINGA_BROKER_PROXY_SESSION_H

#include "broker/proxy/shard.h"
#include "runtime/stream.h"

// Refuses the connection if there are too many. `tls` is that of the listener.
void proxy_session_accept(struct proxy_shard *shard, struct rt_incoming *incoming,
                          const struct rt_tls *tls);
// Closes all sessions of the shard, after their queued output.
void proxy_sessions_stop(struct proxy_shard *shard);
// Closes all sessions of the shard at once.
void proxy_sessions_abort(struct proxy_shard *shard);

#endif
