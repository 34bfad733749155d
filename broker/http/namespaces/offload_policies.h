// Offload policies of namespaces over REST.
#ifndef GEMINGA_BROKER_HTTP_NAMESPACES_OFFLOAD_POLICIES_H
#define GEMINGA_BROKER_HTTP_NAMESPACES_OFFLOAD_POLICIES_H

#include "runtime/json/json.h"

// These set and get a namespace's offload thresholds and deletion lag. Each value is stored twice:
// in a legacy member, and in the offload policy, which takes precedence. So both are set, and the
// policy's value is read. Other members are left as they are.
void admin_offload_set(json_t *record, const char *member, json_t *value);
json_t *admin_offload_get(const json_t *record, const char *member, json_t *value);  // borrowed

#endif
