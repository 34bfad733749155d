// Individual acknowledgements of a cursor as ranges of positions. Unlike ordinals, they outlast the
// deletion of their ledgers, which a subscription needs if it reads a compacted ledger.
//
// A cursor keeps none until managed_cursor_positions_keep is called, and forgets them at a reset.
// It keeps the lowest 65,536 ranges; the entries of further ones may be delivered again.
//
// Stored with the cursor's state, in its ledger or its record, as the repeated field 1000 with the
// positions `first` (1) and `end` (2). A broker that does not know this field drops it with its
// first write, so no range outlasts a seek on such a broker.
#ifndef GEMINGA_BROKER_STORAGE_LOG_CURSOR_POSITIONS_H
#define GEMINGA_BROKER_STORAGE_LOG_CURSOR_POSITIONS_H

#include "broker/storage/log/cursor.h"

// Keeps the positions of all entries from `start` on that are acknowledged now or later. Does
// nothing if the cursor keeps positions already.
void managed_cursor_positions_keep(struct managed_cursor *cursor, struct proto_ml_position start);
bool managed_cursor_positions_are_kept(const struct managed_cursor *cursor);
// Forgets all positions, and keeps no more.
void managed_cursor_positions_clear(struct managed_cursor *cursor);
bool managed_cursor_positions_have(const struct managed_cursor *cursor,
                                   struct proto_ml_position position);

// The following functions are for a cursor that keeps positions.

// Adds the positions from `first` to before `end`. No ordinal is acknowledged by that.
void managed_cursor_positions_add(struct managed_cursor *cursor, struct proto_ml_position first,
                                  struct proto_ml_position end);
// Returns the first position from `start` on that is in no range, and forgets the ranges before it.
struct proto_ml_position managed_cursor_positions_advance(struct managed_cursor *cursor,
                                                          struct proto_ml_position start);

#endif
