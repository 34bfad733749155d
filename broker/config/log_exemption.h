// A namespace's defaults for Kafka's topics (log_configs.h) apply to each topic that is read by
// offset. If that would make a topic lose messages, a protocol other than Kafka exempts the topic
// before reading it by offset. Pure.
#ifndef GEMINGA_BROKER_CONFIG_LOG_EXEMPTION_H
#define GEMINGA_BROKER_CONFIG_LOG_EXEMPTION_H

#include "broker/config/log_configs.h"

// A topic with this property takes no default for cleanup.policy, retention.ms and retention.bytes.
#define BROKER_LOG_EXEMPTION "rocketmq.keepsRetention"

// Whether a topic would keep less once it is read by offset. Both properties are JSON objects or
// NULL, and `inherited` is the retention of the namespace.
bool broker_log_needs_retention_exemption(const void *properties, const void *space_properties,
                                          struct broker_retention inherited);

#endif
