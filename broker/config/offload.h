// What broker.conf says about the places of tiered storage.
#ifndef GEMINGA_BROKER_CONFIG_OFFLOAD_H
#define GEMINGA_BROKER_CONFIG_OFFLOAD_H

#include "broker/config/config.h"
#include "broker/storage/offload/places.h"

struct offload_places broker_config_offload_places(const struct broker_config *config);  // borrows
// Fails with RT_EINVAL if the offload driver can never work with these settings.
rt_err broker_config_offload_check(const struct broker_config *config, struct rt_machine *machine,
                                   struct rt_why *why);

#endif
