// The flag --standby-key-file.
#ifndef GEMINGA_CLI_SHARED_STANDBY_KEY_H
#define GEMINGA_CLI_SHARED_STANDBY_KEY_H

#include "broker/standby/token.h"
#include "runtime/machine.h"

// Blocks. Returns an exit status; unless it is CLI_OK, an error of `command` was printed.
int cli_standby_key_load(struct rt_machine *machine, const char *command, const char *path,
                         struct standby_tokens *tokens);

#endif
