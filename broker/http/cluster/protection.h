// A broker's part of the facts about stores, backups, other regions, quotas and settings. They are
// members of its view (reachability.h), and broker/health/protection.c judges them.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_PROTECTION_H
#define GEMINGA_BROKER_HTTP_CLUSTER_PROTECTION_H

#include "broker/http/call/call.h"

void admin_protection_describe(struct admin_call *call, json_t *view);            // first loop
void admin_protection_add_topic(json_t *view, const struct broker_topic *topic);  // its loop
// Adds 1 to `count` of this member of the view, and names the first topic in `topic`.
void admin_view_count_topic(json_t *view, const char *member, const struct broker_topic *topic);

#endif
