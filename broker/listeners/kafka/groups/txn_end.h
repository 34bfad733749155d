// Tells the coordinator of a group, on whichever broker, that a transaction has ended.
//
// Loop: that of any server.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_TXN_END_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_TXN_END_H

#include "broker/listeners/kafka/core/server.h"
#include "broker/listeners/kafka/core/txn_check.h"

// The caller sets `done` of the call. Without a refusal, the transaction's offsets are durably
// committed or dropped. May be repeated.
void kafka_group_txn_end_start(struct kafka_server *server, const char *space,
                               struct rt_bytes group, struct broker_txn_id txn, bool commits,
                               struct broker_remote_call *call);

#endif
