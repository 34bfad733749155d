// Metrics of resource groups, under the names that Pulsar's brokers have for them.
#ifndef GEMINGA_BROKER_HTTP_METRICS_GROUP_METRICS_H
#define GEMINGA_BROKER_HTTP_METRICS_GROUP_METRICS_H

#include "broker/features/groups/groups.h"

struct admin_group_counts;  // uthash by name; NULL: none

// Adds the groups of one loop.
void admin_groups_count(const struct broker_topics *topics, struct admin_group_counts **counts);
// Prints the groups and frees them. `out` may be NULL.
void admin_groups_print(struct admin_group_counts **counts, const char *cluster,
                        struct rt_buf *out);

#endif
