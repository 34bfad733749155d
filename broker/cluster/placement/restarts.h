// Detects brokers in a crash loop. A run is short if the broker leaves within a minute of being
// able to take bundles. After two short runs in a row it must wait a minute after its next start,
// and twice as long after each further one. While it waits, it gets only bundles that no other
// broker may have. Each broker counts the restarts that it sees, so that a new leader knows them.
// Pure.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_RESTARTS_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_RESTARTS_H

#include "broker/cluster/placement/cluster.h"

// Sets `short_lives` and `is_waiting` of a new member.
void broker_load_restarts_restore(struct broker_load_cluster *cluster,
                                  struct broker_load_member *member);
// Records a member's departure. Call it before the member is freed.
void broker_load_restarts_record(struct broker_load_cluster *cluster,
                                 const struct broker_load_member *member, uint64_t now_ns);
// Admits brokers that have reported and have waited long enough, and forgets those absent for long.
void broker_load_restarts_tick(struct broker_load_cluster *cluster, uint64_t now_ns);
void broker_load_restarts_fini(struct broker_load_cluster *cluster);

#endif
