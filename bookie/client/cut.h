// Support for cuts (consistent snapshots of a running cluster): pausing the completion of adds,
// listing the ends of open ledgers during the pause, and reading ledgers that may have been deleted
// since.
//
// Loop: the client's.
#ifndef GEMINGA_BOOKIE_CLIENT_CUT_H
#define GEMINGA_BOOKIE_CLIENT_CUT_H

#include "bookie/client/ledger.h"

struct ledger_cut_end {
    int64_t id, last_entry, length;
};

// Holds back the bookies' answers to adds, as a slow network would. The caller resumes before it
// closes the client.
void ledger_client_pause(struct ledger_client *client);
// Ends the pause. Returns false if an add has completed during it, as after an ensemble change.
// Ledger ends taken at the start of the pause are then outdated.
bool ledger_client_resume(struct ledger_client *client);

// Appends a struct ledger_cut_end for each open ledger that this client writes.
void ledger_client_list_ends(const struct ledger_client *client, struct rt_buf *ends);
// Like ledger_client_list_ends, but only for the ledgers that were created or have grown since the
// last call.
void ledger_client_take_grown_ends(struct ledger_client *client, struct rt_buf *ends);

enum ledger_growth {
    LEDGER_GROWTH_NONE,
    LEDGER_GROWTH_LISTED,
    LEDGER_GROWTH_UNKNOWN  // a ledger has grown and was then freed without being closed
};
// What ledger_client_take_grown_ends would report now.
enum ledger_growth ledger_client_growth(const struct ledger_client *client);

// Returns a handle for reading the entries up to `end`, without asking the metadata service.
// `metadata` and `version` must date from a time when these entries were confirmed.
rt_err ledger_open_with_known_end(struct ledger_client *client, const struct ledger_cut_end *end,
                                  const struct proto_ledger_metadata *metadata, int32_t version,
                                  struct ledger **opened, struct rt_why *why);

#endif
