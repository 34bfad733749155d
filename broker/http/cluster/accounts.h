// Shows which accounts use the broker's memory and time, and which wait for them
// (runtime/account.h). Any loop.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_ACCOUNTS_H
#define GEMINGA_BROKER_HTTP_CLUSTER_ACCOUNTS_H

#include <jansson.h>

#include "runtime/bytes.h"
#include "runtime/machine.h"

void admin_accounts_print(struct rt_machine *machine, struct rt_buf *out);
// Returns the budgets, and the few accounts that wait or hold the most memory, for `geminga
// status`.
json_t *admin_accounts_json(struct rt_machine *machine);

#endif
