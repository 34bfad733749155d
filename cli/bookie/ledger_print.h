// Prints ledger metadata as text or JSON.
#ifndef GEMINGA_CLI_BOOKIE_LEDGER_PRINT_H
#define GEMINGA_CLI_BOOKIE_LEDGER_PRINT_H

#include "cli/zk/zk_print.h"
#include "proto/bookkeeper/ledger_metadata.h"

const char *ledger_state_name(enum proto_ledger_state state);  // "OPEN" and so on
// Several lines. Passwords are not shown.
void ledger_print_text(int64_t ledger, const struct proto_ledger_metadata *metadata,
                       struct rt_buf *out);
// Adds members to an open object.
void ledger_print_json(int64_t ledger, const struct proto_ledger_metadata *metadata, json_t *json);

#endif
