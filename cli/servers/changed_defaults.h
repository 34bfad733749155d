// Lists the defaults that have changed since Geminga 0.4 and that a server's configuration relies
// on. CHANGELOG.md has the upgrade steps.
#ifndef GEMINGA_CLI_SERVERS_CHANGED_DEFAULTS_H
#define GEMINGA_CLI_SERVERS_CHANGED_DEFAULTS_H

#include "broker/config/config.h"

enum cli_default_scope {
    CLI_DEFAULTS_OF_BROKER,
    CLI_DEFAULTS_OF_STANDALONE,
    CLI_DEFAULTS_OF_BOOKIE,
    CLI_DEFAULTS_OF_STATELESS  // proxy and MQTT gateway
};

// Appends a line for each change that affects `config`, which `table` has loaded from `source`.
void cli_changed_defaults_list(enum cli_default_scope scope, const struct rt_option_table *table,
                               const void *config, const struct rt_config_source *source,
                               struct rt_buf *lines);
// Like cli_changed_defaults_list, for the keys of broker.conf. The broker borrows `lines`, and logs
// them if its cluster was upgraded.
void cli_changed_defaults_attach(struct broker_config *config,
                                 const struct rt_config_source *source, struct rt_buf *lines);
// Logs the lines of cli_changed_defaults_list, for a server that cannot know whether it was
// upgraded.
void cli_changed_defaults_log(enum cli_default_scope scope, const struct rt_option_table *table,
                              const void *config, const struct rt_config_source *source);

#endif
