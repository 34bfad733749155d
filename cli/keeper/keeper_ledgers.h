// What the keeper asks and changes in the metadata of bookies: cookies, drains and racks. Calls are
// made by the main thread, and block until the metadata service answers.
#ifndef GEMINGA_CLI_KEEPER_KEEPER_LEDGERS_H
#define GEMINGA_CLI_KEEPER_KEEPER_LEDGERS_H

#include "bookie/client/autorecovery/drain.h"

struct keeper_ledgers {
    struct ledger_access access;
    char *servers, *root;
    struct meta_security *security;
};

// `uri` as in metadataServiceUri. The environment has the keys for TLS and logins.
rt_err keeper_ledgers_open(struct keeper_ledgers *ledgers, struct rt_loop *loop, const char *uri,
                           const char *const *environment, struct rt_why *why);

// Names of the cookies, in the arena. A bookie has a cookie from its first start until it is
// decommissioned.
rt_err keeper_cookies(struct keeper_ledgers *ledgers, struct rt_arena *arena,
                      const struct rt_bytes **names, size_t *count, struct rt_why *why);

struct keeper_drain {
    enum drain_state state;
    uint64_t ledgers;   // that name the bookie
    bool runs;          // the bookie is registered
    struct rt_why why;  // of DRAIN_REFUSED
};
rt_err keeper_drain(struct keeper_ledgers *ledgers, const char *bookie, enum drain_action action,
                    struct keeper_drain *drain, struct rt_why *why);

// Deletes the cookie of a stopped bookie. Fails with RT_EBUSY if it runs, or ledgers name it; `why`
// says which.
rt_err keeper_decommission(struct keeper_ledgers *ledgers, const char *bookie, struct rt_why *why);

// Writes the rack of a bookie into the record at /bookies, unless the record has that rack already.
rt_err keeper_rack_set(struct keeper_ledgers *ledgers, const char *bookie, const char *rack,
                       struct rt_why *why);

#endif
