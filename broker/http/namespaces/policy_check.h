// Uses broker/service/manage to check the policies that a call sets on a namespace. Private to
// broker/http.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_HTTP_NAMESPACES_POLICY_CHECK_H
#define GEMINGA_BROKER_HTTP_NAMESPACES_POLICY_CHECK_H

#include "broker/http/call/call.h"
#include "broker/service/manage/policy_rules.h"

// Both functions replace call->body by the completed value and continue with `next`, or refuse the
// call.
// call->body is the new value of one policy; NULL: it is removed.
void admin_policy_check(struct admin_call *call, const struct broker_policy *policy,
                        admin_handler *next);
// call->body is the record of a namespace. Members that are no policy are left as they are.
void admin_policies_check(struct admin_call *call, admin_handler *next);

// Returns the kind of backlog quota that the query names, or NULL after refusing an unknown kind.
const char *admin_quota_kind(struct admin_call *call);
// Whether the namespace's record allows `clusters`. If not, refuses the call.
bool admin_namespace_allows_clusters(struct admin_call *call, const json_t *record,
                                     const json_t *clusters);

#endif
