// Evaluates the rules of a namespace for one role. Pure. broker/auth/decision.h combines the result
// with superusers and grants.
#ifndef GEMINGA_BROKER_AUTH_RULES_RULING_H
#define GEMINGA_BROKER_AUTH_RULES_RULING_H

#include "broker/auth/grants.h"
#include "broker/auth/rules/rules.h"

enum broker_verdict {
    BROKER_RULES_SILENT,  // no rule matches, and the grants decide
    BROKER_RULES_ALLOW,
    // The role has its own RabbitMQ or Mosquitto rules, which replace its grants, and none of them
    // allows the request. Administrators of the tenant are not affected.
    BROKER_RULES_OMIT,
    BROKER_RULES_DENY,
    BROKER_RULES_UNKNOWN  // the rules are not loaded, or unreadable: the client tries again
};

// Borrows from the rules.
struct broker_ruling {
    enum broker_verdict verdict;
    const struct broker_rules *of;   // has `rule`
    const struct broker_rule *rule;  // the rule that decides; NULL: none does
};

// A role, and all rules of one namespace that apply to it. Each pointer may be NULL.
struct broker_subject {
    struct rt_bytes role;  // empty: none, or anonymousUserRole
    struct rt_ip host;     // as in broker/types/roles.h
    bool takes_any_host;   // an ACL with a host matches if it allows; the caller asks again later
    const struct broker_rules *own, *anonymous, *everybody;
};

// Evaluates the rules for a request. A Kafka Deny on `request->topic` also applies to RabbitMQ and
// Mosquitto requests.
struct broker_ruling broker_rules_ask(const struct broker_subject *subject,
                                      const struct broker_access_request *request);
// Returns whether `name` is the topic `source`, or by its name holds that topic's dead letters,
// retries or unsent messages. A Deny of Read on `source` then applies to it. Both are local names.
bool broker_rules_is_same_or_derived_topic(struct rt_bytes name, struct rt_bytes source);

#endif
