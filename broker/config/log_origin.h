// The protocol that has created a topic, by its properties. Pure.
#ifndef GEMINGA_BROKER_CONFIG_LOG_ORIGIN_H
#define GEMINGA_BROKER_CONFIG_LOG_ORIGIN_H

#include "broker/config/log_configs.h"

// Also true for the copy that a replicator has created of such a topic.
bool broker_log_is_of_rocketmq(broker_log_property_fn *property, const void *source);

#endif
