// Flags that say what a command acts on, or whether it acts. They are not taken from the
// environment, where a variable may be meant for another command. An empty value is refused, since
// an unset variable of a script would otherwise select the default.
#ifndef GEMINGA_CLI_SHARED_OWN_FLAGS_H
#define GEMINGA_CLI_SHARED_OWN_FLAGS_H

#include "cli/shared/pulsar_run.h"

struct own_flags {
    const struct rt_option *options;  // a part of the command's table
    size_t count;
};

// Otherwise like pulsar_config_load().
int own_flags_load(const struct cli_call *call, const char *command, struct own_flags own,
                   void *config, const char **rest, size_t *rest_count);

#endif
