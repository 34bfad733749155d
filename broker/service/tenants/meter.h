// Measures the use of the tenants that have limits, in rounds. A round follows a second after the
// one before, or later if the rounds would take more than a fifth of the time.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_SERVICE_TENANTS_METER_H
#define GEMINGA_BROKER_SERVICE_TENANTS_METER_H

#include "broker/service/service.h"
#include "broker/service/tenants/limits.h"

struct broker_tenant_meter;

// The meter ends with the service. `broker_id` is copied.
struct broker_tenant_meter *broker_tenant_meter_open(struct broker_service *service,
                                                     const char *broker_id);

struct broker_tenant_query {
    const char *tenant;  // borrowed until `done`
    // Gets RT_ENOTFOUND if the tenant does not exist, and RT_EUNREACHABLE or RT_ETIMEDOUT if the
    // metadata service is unreachable or slow. After RT_OK the limits hold on this broker.
    void (*done)(struct broker_tenant_query *query, rt_err err);
    // Results. Other brokers report connections and open ledgers only for a tenant with limits.
    struct broker_tenant_amounts limits, used;

    struct rt_list link;  // private from here
    struct broker_deadline deadline;
};
// Reads the tenant's limits and measures its use anew. `done` is called once, in a later turn.
void broker_tenant_meter_ask(struct broker_tenant_meter *meter, struct broker_tenant_query *query);

#endif
