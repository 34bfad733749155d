// What two sweeps in a row have found to be orphans.
#ifndef GEMINGA_BROKER_FEATURES_UPKEEP_SUSPECTS_H
#define GEMINGA_BROKER_FEATURES_UPKEEP_SUSPECTS_H

#include "runtime/bytes.h"

struct broker_suspects {
    struct rt_buf last, found;  // ids: of the last sweep, ascending, and of this one
};

bool broker_suspects_have(const struct broker_suspects *self, int64_t id);  // of the last sweep
// Adds a suspect, and returns whether the last sweep has found it, too.
bool broker_suspects_add(struct broker_suspects *self, int64_t id);
void broker_suspects_end_sweep(struct broker_suspects *self);  // at the end of a sweep
void broker_suspects_forget(struct broker_suspects *self);  // between sweeps

#endif
