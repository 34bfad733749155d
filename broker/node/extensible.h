// Pulsar's extensible load manager in a broker process: the ownership table, the topics that it is
// read from and written to, and load reports.
//
// Loop: that of the first shard.
#ifndef GEMINGA_BROKER_NODE_EXTENSIBLE_H
#define GEMINGA_BROKER_NODE_EXTENSIBLE_H

#include "broker/cluster/owners/owners.h"
#include "broker/config/config.h"
#include "client/client.h"

struct broker_extensible;

// Returns NULL if the configuration names another load manager. The next functions accept that.
struct broker_extensible *broker_extensible_new(struct rt_loop *loop,
                                                const struct broker_config *config);
// Fails with RT_EINVAL if this load manager needs another setting that is missing.
rt_err broker_extensible_check(const struct broker_config *config, struct rt_why *why);
// For the options of broker/cluster/owners.
struct broker_units *broker_extensible_units(struct broker_extensible *extensible);
// Called when the broker begins to serve clients. Borrows the last three arguments.
void broker_extensible_start(struct broker_extensible *extensible, struct broker_owners *owners,
                             struct client *client, const struct broker_load_settings *settings);
// Takes a load report of this broker.
void broker_extensible_report(struct broker_extensible *extensible, struct rt_bytes report);
// Call it before the client is closed.
void broker_extensible_close(struct broker_extensible *extensible, struct rt_loop *loop,
                             struct rt_task *closed);
void broker_extensible_free(struct broker_extensible *extensible);  // after the owners

#endif
