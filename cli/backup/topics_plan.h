// Which offloaded ledgers make a restored topic, and what it will lack. Pure.
#ifndef GEMINGA_CLI_BACKUP_TOPICS_PLAN_H
#define GEMINGA_CLI_BACKUP_TOPICS_PLAN_H

#include "runtime/json/json.h"

// `found` has the attempts to offload the ledgers of one topic or partition, in any order. Each is
// an object with "key", "ledger" and "modifiedMs", and either "damage", or "entries", "size" and
// perhaps "firstOffset", "endOffset" and "damagedEnds". Returns the attempts to restore, in the
// order of the log, and appends a text for each gap to the array `gaps`.
json_t *restore_topics_plan(const json_t *found, json_t *gaps);

#endif
