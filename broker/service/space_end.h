// Groups and transactional ids end with their namespace. Deleting a namespace stores the time of
// the deletion, and coordinators drop older records. No offsets are dropped if a namespace's record
// is merely missing, as after a wrong restore.
//
// Loop: that of the service.
#ifndef GEMINGA_BROKER_SERVICE_SPACE_END_H
#define GEMINGA_BROKER_SERVICE_SPACE_END_H

#include "broker/service/service.h"

// When a namespace of this name was last deleted, in milliseconds since 1970. 0: no deletion is
// known.
uint64_t broker_space_deleted_ms(const struct broker_service *service, const char *space);

#endif
