// Decisions that need no check of their own (broker/service/identity.h has the checks).
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_FURTHER_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_FURTHER_H

#include "broker/auth/origins_wait.h"
#include "broker/service/identity.h"

// Like broker_permission_also_allows, but fails with RT_EACCESS if the access is refused. After
// other errors users or rules are not known, and the client may try again.
rt_err broker_permission_decide_further(const struct broker_permission *permission,
                                        const struct broker_principal *principal,
                                        const struct broker_access *access);
// Whether the rules permit a copy (broker/auth/copies.h). Valid until broker_rules_generation
// changes.
bool broker_rules_permit_copy(const struct broker_service *service, struct rt_bytes source,
                              struct rt_bytes target);
// broker_origin_record for AMQP's dead letters. A true result stays valid until the generation
// changes. After false, the caller waits with broker_origins_await.
bool broker_letter_origin_record(const struct broker_service *service, struct rt_bytes source,
                                 struct rt_bytes target);

#endif
