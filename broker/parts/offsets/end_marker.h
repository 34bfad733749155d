// The marker by which the two clusters of a standby namespace agree on the end of their offsets.
// Its payload is that offset, in 8 bytes. The cluster that gets it leaves a gap up to there. Pure.
//
// The active cluster sends one in place of each entry that has offsets but is not replicated, such
// as the marker of a transaction, and one before a switch. A standby that is ahead sends one to
// make the active one leap.
//
// In place of the marker of a transaction it has 16 more bytes, the most and the least bits of the
// id, and is also sent for a topic without offsets, with the offset 0.
#ifndef GEMINGA_BROKER_PARTS_OFFSETS_END_MARKER_H
#define GEMINGA_BROKER_PARTS_OFFSETS_END_MARKER_H

#include "broker/topic/entry.h"
#include "runtime/slab.h"

enum { BROKER_END_MARKER = 30 };

static inline bool broker_entry_is_end_marker(const struct broker_entry_facts *facts) {
    return facts->is_marker && facts->marker == BROKER_END_MARKER;
}

// Returns a new entry, and fills `facts`. `ended` may be NULL.
struct rt_slice broker_end_marker_make(struct rt_slab_pool *pool, int64_t end,
                                       const struct broker_txn_id *ended, uint64_t now_ms,
                                       struct broker_entry_facts *facts);
// Returns false unless the entry is an end marker that names a transaction.
bool broker_end_marker_txn(const struct broker_entry_facts *facts, struct broker_txn_id *ended);
int64_t broker_end_marker_read(const struct broker_entry_facts *facts);  // 0: it names none

#endif
