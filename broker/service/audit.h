// The audit log (broker/auth/audit.h) for listeners. Loop: that of the service.
#ifndef GEMINGA_BROKER_SERVICE_AUDIT_H
#define GEMINGA_BROKER_SERVICE_AUDIT_H

#include "broker/auth/audit.h"
#include "broker/service/service.h"

static inline void broker_service_audit(const struct broker_service *service,
                                        const struct broker_audit_event *event) {
    broker_audit(service->auth, event);
}

#endif
