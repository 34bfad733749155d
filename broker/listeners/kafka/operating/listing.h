// Lists a namespace's groups or transactions at this broker's coordinators, for the tenant's
// administrators.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_LISTING_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_OPERATING_LISTING_H

#include "broker/listeners/kafka/core/server.h"
#include "broker/service/operator_call.h"

void kafka_listing_start_groups(struct kafka_server *server, struct broker_operator_call *call);
// Lists the transactional ids that have an open transaction, each with that transaction's id in
// Pulsar's form.
void kafka_listing_start_transactions(struct kafka_server *server,
                                      struct broker_operator_call *call);

#endif
