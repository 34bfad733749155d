// Metrics of a metadata server, with ZooKeeper's names where they exist. Private to
// meta/server/node.
#ifndef GEMINGA_META_SERVER_NODE_METRICS_H
#define GEMINGA_META_SERVER_NODE_METRICS_H

#include "meta/server/zk/server.h"
#include "runtime/metrics/metrics.h"
#include "runtime/metrics/scarcity.h"

struct meta_metrics;

// `replica` and `server` are borrowed: free the metrics before them. So is `scarcity`, which they
// keep up to date; it may be NULL.
struct meta_metrics *meta_metrics_new(struct rt_machine *machine, struct rt_loop *loop,
                                      struct meta_replica *replica, struct meta_server *server,
                                      struct rt_scarcity *scarcity);
void meta_metrics_free(struct meta_metrics *metrics);  // NULL is allowed

#endif
