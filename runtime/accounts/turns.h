// Lets callers check for waiting work of an account (runtime/account.h), so as not to overtake it.
#ifndef GEMINGA_RUNTIME_ACCOUNTS_TURNS_H
#define GEMINGA_RUNTIME_ACCOUNTS_TURNS_H

#include "runtime/account.h"

// Whether anything of the account waits on this loop for this reason. False for NULL.
bool rt_account_has_waiting(struct rt_account *account, const struct rt_loop *loop,
                            enum rt_wait_reason reason);

#endif
