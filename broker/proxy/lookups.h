// The requests that the proxy answers for a client by asking brokers: lookups, partitions, lists of
// topics and schemas.
//
// A request goes to a host of the service URL. The proxy follows the redirects of a lookup itself,
// and its answer tells the client to reach the owner through the proxy. All these requests can be
// repeated, so one whose link fails begins again at the next host.
#ifndef GEMINGA_BROKER_PROXY_LOOKUPS_H
#define GEMINGA_BROKER_PROXY_LOOKUPS_H

#include "broker/proxy/client.h"

struct proxy_lookups;

// A lookup for the proxy's own use, with the client's role. The directory learns the answer.
struct proxy_probe {
    // Called only once the client's earlier requests are answered, too. `why` is NULL after a
    // success.
    void (*done)(struct proxy_probe *probe, enum proto_pulsar_server_error error, const char *why);
};

struct proxy_lookups *proxy_lookups_open(struct proxy_client *client);
// Drops all requests without replying. The memory is freed when the links have closed.
void proxy_lookups_close(struct proxy_lookups *lookups);

// Returns false if the command is not a request that the lookups serve. The command is changed.
bool proxy_lookups_serve(struct proxy_lookups *lookups, struct proto_pulsar_command *command);
// One probe may be under way. `done` is called in a later turn, unless the lookups are closed.
void proxy_lookups_probe(struct proxy_lookups *lookups, struct rt_bytes topic,
                         struct proxy_probe *probe);

#endif
