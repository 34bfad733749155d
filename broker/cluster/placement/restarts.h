// Brokers in a crash loop. A broker that has twice in a row left within a minute of being able to
// take bundles waits after its next start: for a minute, and twice as long after more such lives.
// Meanwhile it gets only bundles that no other broker may have. Each broker counts the restarts
// that it has seen itself, so that a new leader knows them. Pure.
#ifndef GEMINGA_BROKER_CLUSTER_PLACEMENT_RESTARTS_H
#define GEMINGA_BROKER_CLUSTER_PLACEMENT_RESTARTS_H

#include "broker/cluster/placement/cluster.h"

// Sets `short_lives` and `is_waiting` of a new member.
void broker_load_restarts_recall(struct broker_load_cluster *cluster,
                                 struct broker_load_member *member);
// Records a member's departure. Call it before the member is freed.
void broker_load_restarts_record(struct broker_load_cluster *cluster,
                                 const struct broker_load_member *member, uint64_t now_ns);
// Lets brokers join that have reported and waited long enough, and forgets long absent ones.
void broker_load_restarts_tick(struct broker_load_cluster *cluster, uint64_t now_ns);
void broker_load_restarts_fini(struct broker_load_cluster *cluster);

#endif
