// Validates rules and grants that users add: only those that can take effect are accepted. Rules
// and grants that are already stored, restored or replicated from another cluster are not checked,
// and can always be removed. Pure.
//
// With authorization off, rules are refused, and so are grants if clients log in. Without logins, a
// grant or a RabbitMQ permission for everything is accepted: it is already true, and prepares for
// logins.
#ifndef GEMINGA_BROKER_AUTH_ADMISSION_H
#define GEMINGA_BROKER_AUTH_ADMISSION_H

#include "broker/auth/rules/rules.h"

struct broker_config;

// These checks fail with RT_EUNSUPPORTED if authorization is off, and otherwise with RT_EINVAL.
// `why` is for the client.

rt_err broker_rules_check_enabled(const struct broker_config *config, struct rt_why *why);
rt_err broker_grants_check_enabled(const struct broker_config *config, struct rt_why *why);

// Checks whether a rule that broker_rule_check has accepted can ever match. Looks only at the rule.
rt_err broker_rule_check_matchable(struct rt_bytes principal, const struct broker_rule *rule,
                                   struct rt_why *why);
rt_err broker_rules_admit(const struct broker_config *config, const struct broker_rules *rules,
                          struct rt_why *why);
// `grants` is the auth_policies member of a namespace's record, or a subset of it.
rt_err broker_grants_admit_new(const struct broker_config *config, const json_t *grants,
                               struct rt_why *why);

#endif
