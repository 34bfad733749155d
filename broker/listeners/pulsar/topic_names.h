// Patterns of topic names. See
// docs/protocols/pulsar-wire-behaviour.md, 17. Private to broker/listeners/pulsar.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_TOPIC_NAMES_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_TOPIC_NAMES_H

#include "broker/service/resolve.h"
#include "runtime/text/pattern.h"

enum { TOPIC_PATTERN_MAX = 1000 };

// Patterns are matched against names without their domain, and without the suffix of a partition.
// RT_EINVAL: the pattern is invalid or too long.
rt_err topic_pattern_open(struct rt_bytes text, struct rt_pattern **pattern);
struct rt_bytes topic_name_for_pattern_match(struct rt_bytes full);  // what a pattern has to match

#endif
