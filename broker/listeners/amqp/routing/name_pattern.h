// The pattern of a policy, which may match any part of a name. Pure, and linear in the name's
// length.
//
// The syntax is that of runtime/text/pattern.h, and the two forms by which policies exclude names:
// lookaheads after a leading ^, as in ^(?!amq\.).*, and lookbehinds before a final $, as in
// .*(?<!\.dlq)$.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_ROUTING_NAME_PATTERN_H
#define GEMINGA_BROKER_LISTENERS_AMQP_ROUTING_NAME_PATTERN_H

#include "runtime/bytes.h"

enum { AMQP_PATTERN_SIZE_MAX = 1024 };

struct amqp_name_pattern;
// Returns NULL if the pattern is invalid or not supported.
struct amqp_name_pattern *amqp_name_pattern_new(struct rt_bytes text, struct rt_why *why);
bool amqp_name_pattern_matches(const struct amqp_name_pattern *pattern, struct rt_bytes name);
size_t amqp_name_pattern_size(const struct amqp_name_pattern *pattern);  // of its memory
void amqp_name_pattern_free(struct amqp_name_pattern *pattern);          // accepts NULL

#endif
