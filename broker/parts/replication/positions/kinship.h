// Whether the subscriptions of one name in the two clusters of a standby namespace are the same
// subscription. Positions and settings travel only between such ones.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_KINSHIP_H
#define GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_KINSHIP_H

#include "broker/topic/subscription.h"

struct replication_kinship {
    int64_t flags;  // -1: there is nothing to copy
    int64_t since;  // see replication_since
};

struct replication_kinship replication_kinship_of(const struct broker_subscription *subscription);
// Each cluster creates the subscriptions of a new partition itself. Each gets the kinship that it
// has on the first partition, also if a consumer or the other cluster has created it sooner. The
// caller stores the cursor.
void replication_kinship_copy(struct broker_subscription *subscription,
                              struct replication_kinship kinship);
// Whether the other cluster may have a separate subscription of this name, and has not said so yet.
bool replication_kinship_is_unknown(const struct broker_subscription *subscription);

#endif
