// Checks the keys of function workers and packages: docs/pulsar.md.
#ifndef GEMINGA_BROKER_CONFIG_FUNCTIONS_H
#define GEMINGA_BROKER_CONFIG_FUNCTIONS_H

#include "broker/config/config.h"

rt_err broker_functions_check(const struct broker_config *config, struct rt_why *why);
// Fails if the configuration expects an embedded function worker. A broker then stops, because the
// cluster's functions would stop running with its last Apache broker. A standalone only warns.
rt_err broker_worker_check(const struct broker_config *config, struct rt_why *why);

#endif
