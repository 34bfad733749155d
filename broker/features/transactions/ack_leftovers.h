// Logs of acknowledgements that deleted subscriptions have left, for example because transactions
// were off at that time. The next load of the topic would apply such a log to a new subscription
// with the same name, which would then miss messages. So it is removed before the cursor is
// created. Private to this folder.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_LEFTOVERS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_LEFTOVERS_H

#include "broker/topic/subscribing.h"

// Delays the creation of the cursor, and lets it fail if the log cannot be removed.
void broker_ack_leftover_remove(struct broker_topic *topic, struct rt_bytes subscription,
                                struct broker_cursor_change *change);

#endif
