// The share of a role, beyond what broker/service/identity.h offers.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_ROLE_SHARE_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_ROLE_SHARE_H

#include "broker/service/identity.h"

// Charges memory in flight to the role's share only. The caller has to charge the tenant.
void broker_principal_add_flight_bytes(struct broker_principal *principal, ptrdiff_t more);
bool broker_principal_role_is_full(struct broker_principal *principal);

// Private to this folder. Removes an ending principal from its accounts. The share of its role is
// freed with the last principal.
void role_share_leave(struct broker_principal *principal);

#endif
