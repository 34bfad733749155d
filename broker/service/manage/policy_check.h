// The one check of a policy that a client sets, whichever way it comes in: for a topic, for a
// namespace, or among the policies of a new namespace. It covers the right to set the policy, its
// value, the limits of docs/limits.md, and the clusters, resource groups and offload places that it
// names. Private to broker/service/manage.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_POLICY_CHECK_H
#define GEMINGA_BROKER_SERVICE_MANAGE_POLICY_CHECK_H

#include "broker/catalog/policies/policies.h"
#include "broker/service/manage/job.h"

// Checks the request's `value`, the new value of a topic's policy, or NULL for a removal. Replaces
// it by the completed value and continues with `next`, or refuses the job.
void policy_check_topic(struct manage_job *job, const struct broker_policy *policy,
                        manage_fn *next);
// Whether the caller may change this policy of a topic at all.
bool policy_check_is_permitted(const struct manage_job *job, const struct broker_policy *policy);

#endif
