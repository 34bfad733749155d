// The subcommands of `geminga backup`.
#ifndef GEMINGA_CLI_BACKUP_BACKUP_PARTS_H
#define GEMINGA_CLI_BACKUP_BACKUP_PARTS_H

#include "cli/shared/command.h"

extern const struct cli_command backup_command_list, backup_command_verify;

#endif
