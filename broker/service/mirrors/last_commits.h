// Asks the coordinators for the last commits on a topic that is being deleted. Its mirrors may have
// missed them, and the coordinators lose them with the groups' namespace or to a new topic of the
// same name.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_MIRRORS_LAST_COMMITS_H
#define GEMINGA_BROKER_SERVICE_MIRRORS_LAST_COMMITS_H

#include "broker/service/service.h"
#include "broker/topic/deleted/keeping.h"

// The `groups_confirm` of struct broker_keeping_rules. A group stays unconfirmed if its coordinator
// does not answer. The deletion must go on then: coordinators need writable bookies, and deleting
// topics is what frees full ones.
bool broker_last_commits_fetch(struct broker_service *service,
                               struct broker_keeping_groups *groups);

#endif
