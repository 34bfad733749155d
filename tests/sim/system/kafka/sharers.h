// KAFKA_SHARER: a share group that accepts all committed records, with a member for each partition.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_KAFKA_SHARERS_H
#define GEMINGA_TESTS_SIM_SYSTEM_KAFKA_SHARERS_H

#include "tests/sim/system/oracle.h"

// Starts the process unless it runs. It fetches `count` times from each partition, and leaves the
// records of the last fetch unacknowledged.
void sharer_grant(struct audience_place place, unsigned count);
void sharer_kill(struct audience_place place);
const char *sharer_trouble(struct audience_place place);

#endif
