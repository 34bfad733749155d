// Names that people type: of users, roles and the resources of rules. A name with a stray blank or
// an invisible character looks right and matches nothing, so it is refused when it is set. Stored
// names are not checked, and so stay removable. Pure.
#ifndef GEMINGA_BROKER_NAMES_USER_INPUT_H
#define GEMINGA_BROKER_NAMES_USER_INPUT_H

#include "runtime/bytes.h"
#include "runtime/err.h"

struct rt_option;

// Fails with RT_EINVAL for such a name. `why`, which may be NULL, then begins with `what`, such as
// "The role", and does not repeat the name.
rt_err broker_typed_name_check(const char *what, struct rt_bytes name, struct rt_why *why);
// The `check` of an option with a list of names (runtime/text/comma_list.h).
rt_err broker_typed_names_check(const struct rt_option *option, const char *value,
                                struct rt_why *why);

#endif
