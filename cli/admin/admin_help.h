// The help of `geminga admin`: its groups, the commands of a group, and the page of one command.
// All are made from the tables of commands, so they cannot differ from what is parsed. Pure.
#ifndef GEMINGA_CLI_ADMIN_ADMIN_HELP_H
#define GEMINGA_CLI_ADMIN_ADMIN_HELP_H

#include "cli/admin/admin_words.h"

struct admin_parameter_text {
    const char *name;  // "topic" or "--size"
    // Selects the commands that this row applies to: a flag that they have, or else a substring of
    // their "GROUP NAME". NULL: all commands.
    const char *scope;
    const char *placeholder;  // stands for the value in the help; NULL: the flag has no value
    // The value in examples, "" for a flag without one. NULL: examples show the flag only if it is
    // required.
    const char *sample;
    const char *help;
};
// Returns NULL if the text is missing, which a test prevents.
const struct admin_parameter_text *admin_parameter_text(const struct admin_verb *verb,
                                                        const struct admin_parameter *parameter);

void admin_help_print_groups(struct rt_buf *out);
void admin_help_print_group(const char *group, struct rt_buf *out);
// The command must exist.
void admin_help_print_command(const char *group, const char *name, struct rt_buf *out);

#endif
