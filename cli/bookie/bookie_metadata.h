// Reads BookKeeper's metadata for the commands of `geminga bookie`. Calls block, one at a time.
#ifndef GEMINGA_CLI_BOOKIE_BOOKIE_METADATA_H
#define GEMINGA_CLI_BOOKIE_BOOKIE_METADATA_H

#include "cli/bookie/bookie_tool.h"
#include "proto/bookkeeper/ledger_metadata.h"

// Paths are relative to the ledgers root. tool->answer gets the result, or the error if the call
// returns false.
bool bookie_metadata_children(struct bookie_tool *tool, const char *path);
bool bookie_metadata_get(struct bookie_tool *tool, const char *path);
// The last call failed because the node does not exist.
bool bookie_metadata_is_missing(const struct bookie_tool *tool);

// Returns sorted copies of the names in the last answer.
struct bookie_names {
    const char **items;
    size_t count;
};
struct bookie_names bookie_names_copy(const struct bookie_tool *tool, struct rt_arena *arena);

// Calls `each` for every ledger in ascending order. A result other than CLI_OK ends the scan and is
// returned.
struct bookie_ledger_scan {
    int (*each)(struct bookie_ledger_scan *scan, int64_t ledger);
};
int bookie_ledgers_scan(struct bookie_tool *tool, struct bookie_ledger_scan *scan);

// Returns false when there is no metadata. `status` is then CLI_OK if the ledger does not exist (or
// was deleted), else an error that was already printed.
bool bookie_ledger_get(struct bookie_tool *tool, int64_t ledger, struct rt_arena *arena,
                       struct proto_ledger_metadata *metadata, int *status);
bool bookie_ledger_needs(const struct proto_ledger_metadata *metadata, struct rt_bytes bookie);

// Addresses of a bookie from its registration; if that is empty, from its id.
struct bookie_address {
    char rpc[300], http[300];  // host:port; "": none
};
void bookie_address_read(struct rt_bytes id, struct rt_bytes data, struct bookie_address *address);

#endif
