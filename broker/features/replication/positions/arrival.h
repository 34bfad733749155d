// The effects of a position report's section on a subscription, besides acknowledgements: creating
// the subscription, and resetting or deleting a group. Private to this folder.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_ARRIVAL_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_ARRIVAL_H

#include "broker/features/replication/positions/state.h"

struct arrival {
    struct rt_bytes cluster;  // the sender
    struct report_item head;  // REPORT_SUBSCRIPTION
    uint64_t deleted_ms;      // 0: the group was not deleted
    uint64_t heard_ms;        // with a deletion: the last move here that the sender knew of
    bool is_complete;
    bool has_moved;  // it has acknowledged a message that was not acknowledged before
};

bool arrival_may_create_subscription(const struct arrival *self, const struct broker_topic *topic);
const char *arrival_cursor_mark_name(const struct arrival *self);  // for struct broker_wait
void arrival_on_subscription_created(const struct arrival *self,
                                     struct broker_subscription *subscription);
// Completes a copy whose creation was interrupted.
void arrival_finish_interrupted_copy(const struct arrival *self,
                                     struct broker_subscription *subscription);
// Returns whether the acknowledgements of the section count. May be called repeatedly.
bool arrival_admit_report(const struct arrival *self, struct broker_subscription *subscription);
// Called when some acknowledgements of the section were applied, or all if `is_done`.
void arrival_on_report_applied(const struct arrival *self, struct broker_subscription *subscription,
                               bool is_done);

#endif
