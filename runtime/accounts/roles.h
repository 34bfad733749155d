// An account is that of a tenant or of a role. The name tells which: no tenant has a slash.
#ifndef GEMINGA_RUNTIME_ACCOUNTS_ROLES_H
#define GEMINGA_RUNTIME_ACCOUNTS_ROLES_H

#include <stdbool.h>
#include <string.h>

#define RT_ACCOUNT_ROLE_PREFIX "role/"

// The account "login/", for connections that have not logged in, counts as a role's account.
static inline bool rt_account_name_is_role(const char *name) {
    return strchr(name, '/') != NULL;
}

#endif
