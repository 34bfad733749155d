// A further access that is decided from the records of a check (broker/service/identity.h).
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_FURTHER_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_FURTHER_H

#include "broker/service/identity.h"

// Like broker_permission_also_allows. RT_EACCESS: it is refused. Other errors: users or rules are
// not known, and the client may try again.
RT_CHECK
rt_err broker_permission_decide_further(const struct broker_permission *permission,
                                        const struct broker_principal *principal,
                                        const struct broker_access *access);

#endif
