// Cumulative acknowledgements on a topic that may have chunks (chunk_index.h).
//
// The part of an acknowledgement beyond the end of the index is DEFERRED: the entries are read, and
// acknowledged as they come. Dispatch waits meanwhile. The cursor stores a deferred acknowledgement
// with its position, so it is as durable as any other, and needs no consumer.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_DEFERRED_ACK_H
#define GEMINGA_BROKER_TOPIC_DEFERRED_ACK_H

#include "broker/topic/subscription.h"

// Acknowledges the entries up to `upto`, except the chunks of messages that end later.
void broker_subscription_ack_sparing(struct broker_subscription *subscription,
                                     struct proto_ml_position upto);
// Called by dispatch. Returns whether an acknowledgement is still deferred. `is_paused`: a feature
// permits no reads now.
bool broker_deferred_ack_continue(struct broker_subscription *subscription, bool is_paused);

// Takes up the deferred acknowledgement that the cursor has stored, if any.
void broker_deferred_ack_load(struct broker_subscription *subscription);
// Forgets a deferred acknowledgement, also in the cursor.
void broker_deferred_ack_cancel(struct broker_subscription *subscription);
// Frees only the memory.
void broker_deferred_ack_free(struct broker_subscription *subscription);

#endif
