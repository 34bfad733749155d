// The process of a server that has no data: its log, loops and signals, and its stop.
#ifndef GEMINGA_CLI_SERVERS_STATELESS_H
#define GEMINGA_CLI_SERVERS_STATELESS_H

#include "cli/servers/open_ports.h"
#include "cli/servers/serving.h"
#include "runtime/machine.h"

struct broker_config;

// The functions are called in this order. `state` has `state_size` bytes, zeroed at first.
struct cli_stateless_server {
    const char *name;  // of the command
    const struct rt_option_table *options;
    size_t state_size;
    rt_err (*load)(void *state, const struct rt_config_source *source,
                   struct rt_config_report *report);
    // Sets `shared` to the configuration that has the number of loops and the shutdown timeout.
    rt_err (*settle)(void *state, const struct broker_config **shared, struct rt_why *why);
    rt_err (*open)(void *state, struct rt_machine *machine, struct rt_why *why);  // opens no port
    void (*list_open_ports)(const void *state, struct cli_open_ports *ports);
    // Runs on the first loop, and appends " NAME=ADDRESS" for each port. Clients know this computer
    // as `host`.
    rt_err (*listen)(void *state, const char *host, struct rt_buf *addresses, struct rt_why *why);
    void (*close)(void *state, struct rt_task *closed);  // on the first loop
    void (*fini)(void *state);
};

// Returns the exit status.
int cli_serve_stateless(const struct cli_stateless_server *server,
                        const struct rt_config_source *source);

#endif
