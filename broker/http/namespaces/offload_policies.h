// Offload policies of namespaces over REST.
#ifndef GEMINGA_BROKER_HTTP_NAMESPACES_OFFLOAD_POLICIES_H
#define GEMINGA_BROKER_HTTP_NAMESPACES_OFFLOAD_POLICIES_H

#include "runtime/json/json.h"

// These set and get a namespace's thresholds and deletion lag, which are stored both in older
// members of their own and in its offload policy. The policy takes precedence, so both are set and
// the policy's value is read. Other members are left as they are.
void admin_offload_set(json_t *record, const char *member, json_t *value);
json_t *admin_offload_get(const json_t *record, const char *member, json_t *value);  // borrowed

#endif
