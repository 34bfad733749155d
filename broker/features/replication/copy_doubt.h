// Stores whether a replicator distrusts the other cluster's answer that entries are duplicates
// (replicator.h). The flag is kept in the cursor, because the topic's next owner cannot know that
// an entry was never sent before. The cursor also keeps the last message that the other cluster has
// confirmed.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_COPY_DOUBT_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_COPY_DOUBT_H

#include "broker/storage/log/cursor.h"

// The position of the last message that may have been sent but has no receipt.
#define REPLICATION_UNANSWERED_SEND "geminga.unanswered"
// The newest ledger from which a message was sent. After a crash all its entries count as
// unanswered.
#define REPLICATION_SENDING_LEDGER "geminga.sendingLedger"

void replication_doubt_store(struct managed_cursor *cursor, bool doubts,
                             struct proto_ml_position confirmed);
// Loads the last message that the other cluster has confirmed. Leaves `confirmed` unchanged if the
// cursor names none.
void replication_confirmed_load(const struct managed_cursor *cursor,
                                struct proto_ml_position *confirmed);
// Returns the last confirmed or unanswered message, with ledger -1 if there is none. This log has
// had all messages up to there, even if they are trimmed now.
struct proto_ml_position replication_last_offered_position(const struct managed_cursor *cursor);
bool replication_doubt_is_stored(const struct managed_cursor *cursor);

#endif
