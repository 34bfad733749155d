// When a topic with Kafka's cleanup.policy is compacted, and how far. As Kafka leaves the active
// segment alone, only closed ledgers are compacted, so a reader near the end gets every record.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_CLEANUP_POLICY_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_CLEANUP_POLICY_H

#include "broker/features/compaction/compaction.h"

enum { BROKER_CLEANUP_NUMBERS = 6 };

bool broker_cleanup_is_on(const struct broker_topic *topic);
bool broker_cleanup_is_due(const struct broker_compaction *compaction);
// Sets the rules of a run, and what its stream reads of the log. Fails with RT_ENOTFOUND if the run
// has nothing to do, and with RT_EAGAIN if the offsets of the topic are not known yet.
rt_err broker_cleanup_plan(const struct broker_compaction *compaction,
                           struct broker_compaction_run *run);
// Whether the configs still permit what a run with these rules removes.
bool broker_cleanup_is_current(const struct broker_topic *topic,
                               const struct broker_cleanup *rules);
// For a topic that is not compacted any more. Its compacted ledger counts as its oldest ledger:
// returns whether retention has ended for all of it.
bool broker_cleanup_has_expired(const struct broker_compaction *compaction);

// These read and write the summary as numeric properties of the cursor. The first returns false for
// any other property.
bool broker_cleanup_number_read(const struct proto_ml_number *number,
                                struct broker_cleanup_summary *summary);
void broker_cleanup_numbers_write(const struct broker_cleanup_summary *summary,
                                  struct proto_ml_number numbers[BROKER_CLEANUP_NUMBERS]);

#endif
