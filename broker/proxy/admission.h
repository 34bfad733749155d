// Counts the connections of each address, for maxConcurrentInboundConnectionsPerIp. The counts of
// all loops are on the first one.
#ifndef GEMINGA_BROKER_PROXY_ADMISSION_H
#define GEMINGA_BROKER_PROXY_ADMISSION_H

#include "broker/proxy/client.h"

// Pauses the client until its address is counted, and closes it if there are too many. Returns NULL
// if there is no limit.
struct proxy_admission *proxy_admission_begin(struct proxy_client *client);
// Called when the client has no holds any more. `admission` may be NULL.
void proxy_admission_end(struct proxy_admission *admission, struct proxy_shard *shard);

#endif
