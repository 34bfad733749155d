// Replies to requests that end transactions. Private to this folder.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_ENDS_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_ENDS_H

#include "broker/features/transactions/transactions.h"

// Completes the request in a later turn.
void broker_txn_end_answer(struct broker_topic *topic, struct broker_txn_end *end, rt_err err);
// Completes all requests of the list, which is empty then.
void broker_txn_ends_answer(struct broker_topic *topic, struct rt_list *ends, rt_err err);

#endif
