// What an operator removes from a queue travels as acknowledgements, unless it is late. Each report
// about a queue has the time of its last removal. A cluster for which that is late ignores the
// report and says so (../queue_copies.h), and the sender withholds the removal from then on.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_REMOVALS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_REMOVALS_H

#include "broker/topic/topic.h"

// Whether a deletion that another cluster has made at this time, by its clock, has no effect here.
// That cluster may have been off the list and cleaned up, or a restore may be meant to undo it.
bool replication_deletion_is_late(const struct broker_topic *topic, int64_t deleted_ms);

// Called when an operator removes the entries of the queue up to this ordinal.
void replication_removal_record(struct broker_subscription *queue, uint64_t ordinal);
// Whether a report that names this time counts. If it does, the time is noted as heard.
bool replication_removal_admit(struct broker_subscription *queue, int64_t removed_ms);
// Withholds the removal of the time `late_ms`, because of which another cluster has ignored
// reports.
void replication_removal_withhold(struct broker_subscription *queue, int64_t late_ms);
// Called when a replicator resends the entries after this ordinal. A queue that withholds a removal
// reports again which of those it has consumed.
void replication_removal_report_again(struct broker_topic *topic, uint64_t after);

#endif
