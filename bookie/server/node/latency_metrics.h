// Latencies of a bookie as BookKeeper shows them: quantiles of the last minute in milliseconds.
// Private to bookie/server/node.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_LATENCY_METRICS_H
#define GEMINGA_BOOKIE_SERVER_NODE_LATENCY_METRICS_H

struct rt_loop;
struct bookie_shard;
struct bookie_latency_metrics;

// `labels` are those of all metrics of the bookie.
struct bookie_latency_metrics *bookie_latency_metrics_new(struct rt_loop *loop,
                                                          unsigned shard_count, const char *labels);
// Makes the shard record its latencies. Called on the shard's loop; may be repeated.
void bookie_latency_metrics_measure(struct bookie_latency_metrics *metrics,
                                    struct bookie_shard *shard);
// Called after the shards have closed.
void bookie_latency_metrics_free(struct bookie_latency_metrics *metrics);

#endif
