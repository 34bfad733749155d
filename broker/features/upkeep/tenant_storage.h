// What a tenant's limit of stored bytes means for its topics. broker/service/tenants measures the
// use, and keeps it in a quota of the tenant's account.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_UPKEEP_TENANT_STORAGE_H
#define GEMINGA_BROKER_FEATURES_UPKEEP_TENANT_STORAGE_H

#include "broker/topic/topic.h"

bool broker_tenant_is_full(const struct broker_topic *topic);
bool broker_tenant_refuses_producer(const struct broker_topic *topic,
                                    const struct broker_producer *producer,
                                    struct broker_refusal *refusal);
// Called after each measurement. If the tenant is at its limit, the producers of this ready topic
// are disconnected, and consumed entries are deleted without the usual delay.
void broker_tenant_storage_enforce(struct broker_topic *topic);

#endif
