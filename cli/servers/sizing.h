// Sets the options of each server that depend on the memory limit of the process. Each function
// runs after the configuration was loaded from `source`, and adds a warning to `report` if the
// sizes cannot fit.
#ifndef GEMINGA_CLI_SERVERS_SIZING_H
#define GEMINGA_CLI_SERVERS_SIZING_H

#include "runtime/config/config.h"

struct bookie_values;
struct broker_config;
struct meta_zoo_values;
struct rt_machine;
struct standalone_config;

void cli_size_bookie(struct bookie_values *values, const struct rt_config_source *source,
                     struct rt_config_report *report);
void cli_size_broker(struct broker_config *config, const struct rt_config_source *source,
                     struct rt_config_report *report);
// `source` and `report` are NULL for the metadata server of a standalone, which has only defaults.
void cli_size_meta(struct meta_zoo_values *values, const struct rt_config_source *source,
                   struct rt_config_report *report);
void cli_size_standalone(struct standalone_config *config, struct broker_config *broker,
                         struct bookie_values *bookie, const struct rt_config_source *source,
                         struct rt_config_report *report);

// Sets the machine's memory budget for state. Call it before any account exists. `has_storage`: the
// process also runs a bookie and a metadata server.
void cli_size_state_budget(struct rt_machine *machine, const struct broker_config *config,
                           bool has_storage);

#endif
