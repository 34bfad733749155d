// The reserve of a budget: memory beyond its limit, for light users while heavy ones hold it all.
//
// For memory in flight, the reserve is half of the limit, and each share is guaranteed a sixteenth
// of the limit. State does not come back by itself and grows with the machine, so its reserve is
// only as large as the machine can spare. Its guarantee per share shrinks in steps as the reserve
// is used, so a few hundred full shares still leave room for a small one.
#ifndef GEMINGA_RUNTIME_BUDGET_RESERVE_H
#define GEMINGA_RUNTIME_BUDGET_RESERVE_H

#include "runtime/slab.h"

bool rt_share_is_state(const struct rt_budget *share);  // false: of the memory in flight

// Returns how much one user of a share may hold now, even if others have filled the share. For
// state it falls to 0 as the reserve is used up.
size_t rt_budget_assured(const struct rt_budget *share);

#endif
