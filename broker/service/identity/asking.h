// A principal and its access in the terms of broker/auth/decision.h. The results borrow from the
// arguments. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_ASKING_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_ASKING_H

#include "broker/auth/decision.h"
#include "broker/service/identity.h"

static inline struct broker_access_request permission_access_of(
    const struct broker_access *access) {
    return (struct broker_access_request){.action = access->action,
                                          .topic = access->topic,
                                          .space = access->topic ? RT_BYTES("", 0) : access->space,
                                          .subscription = access->subscription,
                                          .accepts_any_topic = access->accepts_any_topic,
                                          .query = access->query,
                                          .asks_only_denials = access->asks_only_denials};
}

static inline struct broker_asking permission_asking_of(
    const struct broker_principal *principal, const json_t *tenant, const json_t *space,
    const struct broker_access_request *access_request) {
    return (struct broker_asking){
        {principal->role, principal->proxy}, principal->lists, tenant, space, access_request};
}

#endif
