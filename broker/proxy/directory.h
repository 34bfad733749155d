// The addresses that are known to be brokers of the cluster: those of the service URL, and those
// that brokers have named within the last five minutes, in a lookup or in a discovery.
//
// Each loop has a directory. An address from a lookup is passed on to the other loops.
#ifndef GEMINGA_BROKER_PROXY_DIRECTORY_H
#define GEMINGA_BROKER_PROXY_DIRECTORY_H

#include "broker/proxy/shard.h"

// Sets shard->directory.
void proxy_directory_open(struct proxy_shard *shard);
// Ends a discovery that is under way.
void proxy_directory_stop(struct proxy_shard *shard);
// Called when the shard has no holds any more.
void proxy_directory_close(struct proxy_shard *shard);

void proxy_directory_learn(struct proxy_shard *shard, const struct proxy_target *broker);
bool proxy_directory_has(const struct proxy_shard *shard, const struct proxy_target *target);

enum proxy_verdict {
    PROXY_IS_BROKER,
    PROXY_IS_NO_BROKER,  // A complete discovery that began after the query has not found it.
    PROXY_IS_UNKNOWN
};

struct proxy_query {
    const struct proxy_target *target;  // borrowed until `done`
    void (*done)(struct proxy_query *query, enum proxy_verdict verdict);
    struct rt_list link;  // The caller initializes it.
};
// Asks about a target that the directory does not have. A loop begins one discovery per second at
// most. `done` is called once, in a later turn.
void proxy_directory_ask(struct proxy_shard *shard, struct proxy_query *query);
// `done` is not called. Harmless for a query that is not waiting.
void proxy_query_cancel(struct proxy_query *query);

#endif
