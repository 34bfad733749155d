// `geminga meta VERB`: administrative commands for running metadata servers.
#ifndef GEMINGA_CLI_SERVERS_META_COMMANDS_H
#define GEMINGA_CLI_SERVERS_META_COMMANDS_H

#include "cli/shared/command.h"
#include "runtime/machine.h"

// Runs the verb that the first argument names. Returns false if it names none.
bool meta_command_run(const struct cli_call *call, int *status);

// Returns the value of --NAME VALUE or --NAME=VALUE and moves past it. Returns NULL for any other
// argument.
const char *meta_flag_value(const struct cli_call *call, int *at, const char *name);

// The verbs that work on files instead of a running server (meta_move.c).
extern const struct cli_command cli_command_meta_import, cli_command_meta_export;

// A request to the HTTP port of a metadata server.
struct meta_request {
    const char *verb, *method;
    const char *admin;             // host:port, or several with commas
    struct rt_buf target, header;  // NUL-terminated
    uint64_t timeout_s;
};

enum { META_SILENCE_MS = 4000 };  // a server that sends nothing for this long is considered dead

// Repeats the request until the cluster is as asked (meta/server/node/admin_members.c). Returns the
// exit status.
int meta_members_change(const struct meta_request *query);

#endif
