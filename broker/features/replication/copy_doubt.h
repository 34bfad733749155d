// Whether a replicator doubts that entries are copies when the other cluster says so
// (replicator.h). It is stored with the cursor, because the next owner of the topic cannot know
// that an entry was never sent before. So is the last message that the other cluster has confirmed.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_COPY_DOUBT_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_COPY_DOUBT_H

#include "broker/storage/log/cursor.h"

// A position: the last message that may have been sent, and has got no receipt.
#define REPLICATION_UNANSWERED_SEND "geminga.unanswered"
// The latest ledger of a message that was sent. After a crash all of it counts as unanswered.
#define REPLICATION_SENDING_LEDGER "geminga.sendingLedger"

void replication_doubt_store(struct managed_cursor *cursor, bool doubts,
                             struct proto_ml_position confirmed);
// Loads the last message that the other cluster has confirmed. Leaves `confirmed` unchanged if the
// cursor names none.
void replication_confirmed_load(const struct managed_cursor *cursor,
                                struct proto_ml_position *confirmed);
// Returns the last confirmed or unanswered message, with ledger -1 if there is none. This log has
// had all messages up to there, even if they are trimmed now.
struct proto_ml_position replication_last_offered(const struct managed_cursor *cursor);
bool replication_doubt_is_stored(const struct managed_cursor *cursor);

#endif
