// How many records a share group has not finished.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_LEASES_LAG_H
#define GEMINGA_BROKER_SERVICE_LEASES_LAG_H

#include "broker/features/offsets/request.h"
#include "broker/topic/subscription.h"

// `*offset` comes in as the offset after the entry `done`, the current or a former mark-delete
// position. It is set to the group's start offset.
int64_t lease_lag_count(const struct broker_subscription *subscription,
                        const struct broker_offset_bounds *bounds, uint64_t done, int64_t *offset);

#endif
