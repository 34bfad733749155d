// Removes a transactional acknowledgement log that a deleted subscription has left, for example
// because transactions were off at that time. The topic's next load would apply it to a new
// subscription of the same name, which would then miss messages. So the log is removed before the
// cursor is created. Private to this folder.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_LEFTOVERS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_LEFTOVERS_H

#include "broker/topic/subscribing.h"

// Delays the creation of the cursor, and fails it if the log cannot be removed.
void broker_ack_leftover_remove(struct broker_topic *topic, struct rt_bytes subscription,
                                struct broker_cursor_change *change);

#endif
