// The share of a role, beyond what broker/service/identity.h offers.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_ROLE_SHARE_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_ROLE_SHARE_H

#include "broker/service/identity.h"

// For memory in flight that the caller charges to the tenant itself: only the role's share counts
// it.
void broker_principal_count_flight(struct broker_principal *principal, ptrdiff_t more);
bool broker_principal_role_is_full(struct broker_principal *principal);

// Private to this folder. Removes an ending principal from its accounts. The share of its role is
// freed with the last principal.
void role_share_leave(struct broker_principal *principal);

#endif
