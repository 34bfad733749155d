// An operator's removal of messages from a queue is replicated as acknowledgements, unless it is
// late. Each report about a queue has the time of its last removal. If the receiver finds that time
// late, it ignores the report and tells the sender (../queue_copies.h), which then withholds the
// removal.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_REMOVALS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_REMOVALS_H

#include "broker/topic/topic.h"

// Whether another cluster's deletion is ignored here because `deleted_ms`, by that cluster's clock,
// is too old. That cluster may have cleaned up while it was off the cluster list, or a restore may
// be meant to undo the deletion.
bool replication_deletion_is_late(const struct broker_topic *topic, int64_t deleted_ms);

// Called when an operator removes the entries of the queue up to this ordinal.
void replication_removal_record(struct broker_subscription *queue, uint64_t ordinal);
// Whether a report with this removal time is accepted. If so, the time is recorded as seen.
bool replication_removal_admit(struct broker_subscription *queue, int64_t removed_ms);
// Withholds the removal made at `late_ms`. Another cluster has found it late and ignored reports.
void replication_removal_withhold(struct broker_subscription *queue, int64_t late_ms);
// Called when a replicator resends the entries after this ordinal. Each queue that withholds a
// removal then reports again which of these entries it has consumed.
void replication_removal_report_again(struct broker_topic *topic, uint64_t after);

#endif
