// Names of producers that replicate a topic of another cluster: "pulsar.repl.west-->east", or with
// another prefix if the other cluster has its own `replicatorPrefix`. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_REPLICATOR_NAME_H
#define GEMINGA_BROKER_SERVICE_ATTACH_REPLICATOR_NAME_H

#include "runtime/bytes.h"

// `cluster` is the name of this cluster, or NULL.
bool replicator_name_matches(struct rt_bytes name, const char *cluster);
// Replaces another prefix by pulsar.repl, under which the broker stores positions of replicators.
void replicator_name_normalize(struct rt_buf *name, const char *cluster);

#endif
