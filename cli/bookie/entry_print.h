// Prints a stored BookKeeper entry as text or JSON.
#ifndef GEMINGA_CLI_BOOKIE_ENTRY_PRINT_H
#define GEMINGA_CLI_BOOKIE_ENTRY_PRINT_H

#include "cli/zk/zk_print.h"

// Prints the header in one line, then the rest (digest and payload) in hex, 16 bytes per line. An
// entry that is too short for a header is printed in hex only.
void entry_print_text(struct rt_bytes entry, struct rt_buf *out);
// Adds members to an open object.
void entry_print_json(struct rt_bytes entry, json_t *json);
void entry_print_hex(struct rt_bytes bytes, struct rt_buf *out);

#endif
