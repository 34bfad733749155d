// How full the disks of the bookies are, for callers that watch them (ledger_space.c).
//
// Loop: the client's.
#ifndef GEMINGA_BOOKIE_CLIENT_SPACE_H
#define GEMINGA_BOOKIE_CLIENT_SPACE_H

#include "bookie/client/ledger.h"

// Asks each registered bookie for its disk space, unless an earlier request to it is in flight.
void ledger_client_ask_space(struct ledger_client *client);

struct ledger_disk {
    struct rt_bytes bookie;  // valid during this turn; empty: no bookie has answered
    uint64_t total_bytes;
    unsigned used_percent;
};
// Returns the registered bookie whose disks were the fullest in the last answers.
struct ledger_disk ledger_client_fullest(struct ledger_client *client);

// Like ledger_client_ask_space and ledger_client_fullest, but for the bookies to which a ledger is
// written now. A bookie that has failed to reply does not count. ledger_fullest returns false while
// a reply is pending.
void ledger_ask_space(struct ledger *ledger);
bool ledger_fullest(const struct ledger *ledger, struct ledger_disk *fullest);

struct ledger_disks {
    uint64_t total_bytes, free_bytes;
    bool is_awaited;  // a bookie has been asked, and has not answered yet
};
// Returns the sums of the last answers of the registered bookies.
struct ledger_disks ledger_client_disks(struct ledger_client *client);

// Whether ledger_create would find bookies for the recipe now. True while they are not known.
bool ledger_client_has_bookies(struct ledger_client *client, const struct ledger_recipe *recipe);

#endif
