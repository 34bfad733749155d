// State machines as participants of transactions. The coordinator sees a machine's key as a
// subscription of the machine's partition. It sends the outcome to the remote handler that is named
// after the partitioned topic's full name, and retries until the handler accepts it.
#ifndef GEMINGA_BROKER_SERVICE_TRANSACTIONS_OUTCOMES_H
#define GEMINGA_BROKER_SERVICE_TRANSACTIONS_OUTCOMES_H

#include "broker/service/transactions/call_wire.h"

// `topic` is that of the machine's kind, in pulsar/system. `key` has no NUL. The handler gets a
// struct service_txn_order with `txn` and `commits`.
struct proto_pulsar_txn_subscription service_txn_machine_participant(const char *topic,
                                                                     uint32_t partition,
                                                                     struct rt_bytes key,
                                                                     struct rt_arena *arena);
// Like service_txn_end(), for all kinds of participants.
rt_err service_txn_deliver(struct broker_service *service, const struct broker_principal *principal,
                           const struct service_txn_outcome *outcome,
                           struct service_request *request);

#endif
