// The parts of `geminga restore` that work on a running cluster, through its admin API.
#ifndef GEMINGA_CLI_BACKUP_RESTORE_ONLINE_H
#define GEMINGA_CLI_BACKUP_RESTORE_ONLINE_H

#include "cli/shared/command.h"

extern const struct cli_command restore_command_adopt, restore_command_finish,
    restore_command_status, restore_command_topics;

#endif
