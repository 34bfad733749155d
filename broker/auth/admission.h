// Which new rules and grants a broker takes from people: only those that can take effect. What is
// stored, restored or replicated from another cluster is not checked, and can always be removed.
// Pure.
//
// Without authorization, rules are refused. So are grants if clients log in. On a server without
// logins a grant, or RabbitMQ's permission for everything, says what is true, and prepares logins.
#ifndef GEMINGA_BROKER_AUTH_ADMISSION_H
#define GEMINGA_BROKER_AUTH_ADMISSION_H

#include "broker/auth/rules/rules.h"

struct broker_config;

// These checks fail with RT_EUNSUPPORTED if authorization is off, and otherwise with RT_EINVAL.
// `why` is for the client.

rt_err broker_rules_are_admitted(const struct broker_config *config, struct rt_why *why);
rt_err broker_grants_are_admitted(const struct broker_config *config, struct rt_why *why);

// Checks whether a rule that broker_rule_check has accepted can ever match. Looks only at the rule.
rt_err broker_rule_can_match(struct rt_bytes principal, const struct broker_rule *rule,
                             struct rt_why *why);
rt_err broker_rules_admit(const struct broker_config *config, const struct broker_rules *rules,
                          struct rt_why *why);
// `grants` is a namespace's member auth_policies, or a part of it in the same form.
rt_err broker_grants_admit_new(const struct broker_config *config, const json_t *grants,
                               struct rt_why *why);

#endif
