// The plan of a group: the target assignment of each member. Only its digest is stored. A new
// coordinator rebuilds the plan from the members' partitions; a stable group gets the same plan and
// keeps its epoch. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_PLAN_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_PLAN_H

#include "broker/listeners/kafka/assigned/roster.h"

#define KAFKA_ASSIGNOR_UNIFORM "uniform"
#define KAFKA_ASSIGNOR_RANGE "range"

// All topics of the members must be known. Returns the number of members, subscriptions and
// partitions, as a measure of the work.
size_t kafka_plan_build(struct kafka_roster *roster);
// Whether members may follow the plan. If not, the records below have to be applied first.
bool kafka_plan_is_stored(const struct kafka_roster *roster);
// Returns the records that the plan needs; there may be none.
struct broker_record *kafka_plan_records(const struct kafka_roster *roster, size_t *count,
                                         struct rt_arena *arena);

#endif
