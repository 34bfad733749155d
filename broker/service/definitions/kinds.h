// The kinds that every broker has. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_DEFINITIONS_KINDS_H
#define GEMINGA_BROKER_SERVICE_DEFINITIONS_KINDS_H

#include "broker/service/definitions/definitions.h"

extern const struct broker_definition_kind definitions_of_topics,
    definitions_of_deletions;                                             // topic_kinds.c
extern const struct broker_definition_kind definitions_of_subscriptions;  // subscription_kind.c
extern const struct broker_definition_kind definitions_of_namespaces,
    definitions_of_grants;  // namespace_kinds.c
extern const struct broker_definition_kind definitions_of_users,
    definitions_of_rules;  // access_kinds.c
extern const struct broker_definition_kind definitions_of_owners;  // owner_kind.c

#endif
