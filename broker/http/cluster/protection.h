// Collects this broker's facts about stores, backups, other regions, quotas and settings. They go
// into its view (reachability.h), and broker/health/protection.c judges them.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_PROTECTION_H
#define GEMINGA_BROKER_HTTP_CLUSTER_PROTECTION_H

#include "broker/http/call/call.h"

void admin_protection_describe(struct admin_call *call, json_t *view);            // first loop
void admin_protection_add_topic(json_t *view, const struct broker_topic *topic);  // its loop
// Increments view[member].count. The first topic counted is named in view[member].topic.
void admin_view_count_topic(json_t *view, const char *member, const struct broker_topic *topic);

#endif
