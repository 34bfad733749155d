#ifndef GEMINGA_CLI_TOPICS_COMMANDS_H
#define GEMINGA_CLI_TOPICS_COMMANDS_H

#include "cli/shared/command.h"

extern const struct cli_command cli_command_topics, cli_command_groups;
// The subcommands of `topics` and `groups` that change something.
extern const struct cli_command topics_command_create, topics_command_set, topics_command_delete,
    groups_command_reset, groups_command_delete;

#endif
