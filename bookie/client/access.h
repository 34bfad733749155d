// Everything that a process needs to work with ledgers: a session with the metadata service, and on
// top of it the registry of bookies, the store of ledger metadata, other records, connections to
// bookies and the ledger client. When the session expires, it is replaced by a new one and the rest
// stays.
//
// Loop: one, given at the start.
#ifndef GEMINGA_BOOKIE_CLIENT_ACCESS_H
#define GEMINGA_BOOKIE_CLIENT_ACCESS_H

#include "bookie/client/ledger.h"
#include "bookie/client/racks.h"
#include "meta/client/damage_record.h"
#include "meta/client/records.h"
#include "meta/client/session.h"

struct ledger_access_options {
    const char *servers, *root;  // "h1:2181,h2:2181", "/ledgers"
    // Path of the record with the racks of bookies [beside the root: "/bookies"].
    const char *racks_path;
    const char *reporter;  // names the process in damage reports ["ledger client"]
    uint64_t session_timeout_ms;
    const struct meta_security *security;  // borrowed until closed; NULL: none
    // A list of other servers, which the caller has checked, that have `root`. They get a session
    // of their own, and `records` sends paths below `root` there. NULL: `servers` have it.
    const char *ledger_servers;
    const struct meta_security *ledger_security;
    const struct rt_tls *bookie_tls;  // copied; NULL: connections to bookies are plain
    struct bookies_options bookies;   // registry and tls are set by ledger_access_open
    // Bookies, store, registry and topology are set by ledger_access_open.
    struct ledger_client_options ledgers;
};

struct ledger_access {
    struct meta_client *meta;  // NULL between two sessions
    struct meta_session_chain sessions;
    struct bookie_registry *registry;
    struct ledger_store *store;
    struct meta_records *records;
    struct bookie_racks racks;
    struct bookies *bookies;
    struct ledger_client *ledgers;
    struct rt_damage_log *damage;  // has no file; its reports go to the damage record
    // Called when the session has changed: the ephemeral nodes and watches of the old one are gone.
    // `meta` is the new session's client, connected or not, or NULL until the next call. Set by the
    // owner before ledger_access_open; may be NULL.
    void (*session)(struct ledger_access *access);

    struct rt_loop *loop;  // private, as are all below
    char *root;
    struct rt_tls_context *bookie_tls;
    struct meta_session_chain ledger_sessions;
    struct meta_records *ledger_records;  // NULL: there are no ledger_servers
    struct meta_damage_sender damage_sender;
    struct ledger_access_part {
        struct rt_task closed;
        struct ledger_access *access;
    } parts[7];  // being closed
    unsigned part_count;
    bool is_ending, holds_sessions;
    struct rt_task *closed;
};

// Copies the strings. RT_EINVAL: the list of servers cannot be parsed. Reads the files of
// bookie_tls, which blocks.
rt_err ledger_access_open(struct ledger_access *access, struct rt_loop *loop,
                          const struct ledger_access_options *options, struct rt_why *why);
// Ends the session on purpose and starts another. For a caller that cannot tell whether one of its
// ephemeral nodes exists.
void ledger_access_replace_session(struct ledger_access *access);
// From now on, operations on `records` and `store` wait in each session, the present one too, until
// the owner has called ledger_access_release. Meanwhile the owner can use `meta`.
void ledger_access_hold(struct ledger_access *access);
void ledger_access_release(struct ledger_access *access);
// All ledgers have been freed and all operations of the owner have ended. `closed` is posted at the
// end.
void ledger_access_close(struct ledger_access *access, struct rt_task *closed);

#endif
