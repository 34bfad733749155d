// The clusters of sim_replication.
#ifndef GEMINGA_TESTS_SIM_REGIONS_FOUNDING_H
#define GEMINGA_TESTS_SIM_REGIONS_FOUNDING_H

#include "tests/sim/regions/regions.h"

extern struct regions regions;

// Starts the brokers, the writers and the moving consumer. `count` 0: two or three regions.
void regions_build_of(uint64_t seed, unsigned planted_bugs, unsigned count);
void regions_links_steady(void);  // they neither stall nor reset connections any more
void region_cut_off(const struct region *region);

#endif
