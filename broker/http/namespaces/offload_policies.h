// Offload policies of namespaces over REST.
#ifndef GEMINGA_BROKER_HTTP_NAMESPACES_OFFLOAD_POLICIES_H
#define GEMINGA_BROKER_HTTP_NAMESPACES_OFFLOAD_POLICIES_H

#include "runtime/json/json.h"

// Thresholds and deletion lag of a namespace have members of their own, which are older than its
// offload policy. A value in the policy takes precedence, so both are set and the policy's is read.
// Other members are left as they are.
void admin_offload_set(json_t *record, const char *member, json_t *value);
json_t *admin_offload_get(const json_t *record, const char *member, json_t *value);  // borrowed

#endif
