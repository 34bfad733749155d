// Ends the pending offsets of transactions. The transaction's coordinator reports each end
// (txn_end.h). Offsets stored after that report would block their group for ever. So the group's
// coordinator also asks about transactions that stay pending.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_PENDING_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_GROUPS_PENDING_H

#include "broker/listeners/kafka/groups/group.h"
#include "broker/service/groups/coordinator.h"

void kafka_pending_handler_add(struct kafka_server *server);
void kafka_pending_check_old_txns(struct coord_group *group);
void kafka_pending_checks_abandon(struct coord_machine *coordinator);

#endif
