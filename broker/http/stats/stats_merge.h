// Merges the statistics of partitions into those of their topic. Numbers are summed, the latest
// timestamp is kept, and producers or consumers with the same name are merged.
#ifndef GEMINGA_BROKER_HTTP_STATS_STATS_MERGE_H
#define GEMINGA_BROKER_HTTP_STATS_STATS_MERGE_H

#include "broker/http/stats/stats_tree.h"

struct stats_sum;

// `secret` is a random number for a hash table, since clients choose the names.
struct stats_sum *stats_sum_new(struct rt_arena *arena, uint64_t secret);
// Copies what it needs. Only the members that no earlier partition had take memory.
void stats_sum_add(struct stats_sum *sum, const struct stats_value *partition);
struct stats_value *stats_sum_finish(struct stats_sum *sum);

#endif
