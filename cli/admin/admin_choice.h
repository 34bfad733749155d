// Finds the row of the tables that a command line of `geminga admin` means, or says what is wrong
// with the line. Pure.
#ifndef GEMINGA_CLI_ADMIN_ADMIN_CHOICE_H
#define GEMINGA_CLI_ADMIN_ADMIN_CHOICE_H

#include "cli/admin/admin_words.h"

// The rows of one command, in the order of the tables.
enum { ADMIN_FORMS_MAX = 4 };
struct admin_forms {
    const struct admin_verb *items[ADMIN_FORMS_MAX];
    size_t count;  // 0: there is no such command
};
void admin_forms_find(const char *group, const char *name, struct admin_forms *forms);
// Returns how many arguments a flag of the command takes up, 1 or 2. 0: no form has this flag.
int admin_forms_flag_width(const struct admin_forms *forms, const char *argument);

bool admin_group_exists(const char *group);
// Checks the group and, unless it is NULL, the name. Fails with RT_ENOTFOUND, and `why` then
// suggests another one.
rt_err admin_command_check(const char *group, const char *name, struct rt_why *why);

// Chooses the first form that accepts the arguments; the caller ends `words` with
// admin_words_fini(). Fails with RT_EINVAL if none does; `why` then names the fault, judged by the
// form that fits best.
rt_err admin_forms_choose(const struct admin_forms *forms, const char *const *arguments, int count,
                          const struct admin_verb **verb, struct admin_words *words,
                          struct rt_why *why);

#endif
