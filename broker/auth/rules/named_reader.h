// The ACL that permits reading a topic with unknown origins (broker/auth/origins.h). Defined in
// ruling.c.
#ifndef GEMINGA_BROKER_AUTH_RULES_NAMED_READER_H
#define GEMINGA_BROKER_AUTH_RULES_NAMED_READER_H

#include "broker/auth/rules/ruling.h"

// Whether an ACL allows Read on the topic by its own name, and not by a prefix or `*`.
bool broker_rules_allow_read_by_name(const struct broker_subject *subject,
                                     const struct broker_name *topic);

#endif
