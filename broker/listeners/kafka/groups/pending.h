// Ends the offsets of transactions. The transaction's coordinator reports each end (txn_end.h).
// Offsets that were stored after that report would block their group for ever, so the group's
// coordinator asks about transactions that stay.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_PENDING_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_PENDING_H

#include "broker/listeners/kafka/groups/coordinator.h"

void kafka_pending_handler_add(struct kafka_server *server);
void kafka_pending_review(struct kafka_group *group);
void kafka_pending_checks_abandon(struct kafka_coordinator *coordinator);

#endif
