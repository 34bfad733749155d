// Rules between policies, and the names of topic policies. The check of policy_check.h uses them,
// and so does code that has to apply them again to a record that it is changing.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_POLICY_RULES_H
#define GEMINGA_BROKER_SERVICE_MANAGE_POLICY_RULES_H

#include "broker/catalog/policies/policies.h"
#include "broker/service/manage/steps.h"

// The dispatch rate of one subscription, and all policies of a topic at once, to remove them.
extern const struct broker_policy broker_policy_of_one_subscription, broker_policy_all;
// Finds a policy of a topic, or of one of its subscriptions, by its name. NULL: there is none.
const struct broker_policy *broker_topic_policy_find(const char *name, bool is_of_subscription);

// Returns the kind of backlog quota with this name, or NULL if it is unknown. A NULL name means the
// quota for the size.
const char *broker_quota_kind(const char *name);
// Whether retention exceeds the backlog's size quota, as Pulsar demands: a quota above retention
// would never be reached. `quotas` maps kinds to quotas.
bool broker_retention_fits(const json_t *retention, const json_t *quotas);
// Returns a text of `list` that `allowed` does not have. NULL: there is none.
const char *broker_first_not_allowed(const json_t *list, const json_t *allowed);
// Whether the lists of clusters in a namespace's record allow these; else refuses the request.
bool broker_namespace_allows_clusters(struct broker_steps *steps, const char *tenant,
                                      const char *space, const json_t *record,
                                      const json_t *clusters);

#endif
