// The reads that a topic makes while it loads and its producers wait. They should not depend on
// tiered storage; those that do need the topic's own offload settings.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_LOADING_READS_H
#define GEMINGA_BROKER_STORAGE_LOG_LOADING_READS_H

#include "broker/storage/log/managed.h"

// The next owner of the topic replays the entries from this ordinal on, so managed_ledger_release
// leaves their ledgers on the bookies.
void managed_ledger_replay_from(struct managed_ledger *ledger, uint64_t ordinal);
// While this is set, reads of tiered storage wait: the settings for it are not known yet.
void managed_ledger_pause_tiered(struct managed_ledger *ledger, bool is_paused);

#endif
