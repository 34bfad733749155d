// Private to broker/service/identity.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_ROLE_SHARE_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_ROLE_SHARE_H

#include "broker/service/identity.h"

// The principal ends, and leaves its accounts. The share of its role is freed with the last
// principal.
void role_share_leave(struct broker_principal *principal);

#endif
