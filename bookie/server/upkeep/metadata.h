// Reads ledger metadata for garbage collection (docs/protocols/bookkeeper.md, 4.1 and 4.2).
//
// Replies are only accepted from the session in which bookie_metadata_session_sync() was called.
// Its server had all changes that were committed at that moment, and later servers of the session
// have them too. Everything else is an error and never means that a ledger is absent: no
// connection, another session, a refused request, a malformed reply.
//
// A ledger is looked up under its short and its long path, because some BookKeeper ledger managers
// always use the long one.
//
// Private to bookie/server/upkeep. Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_UPKEEP_METADATA_H
#define GEMINGA_BOOKIE_SERVER_UPKEEP_METADATA_H

#include "bookie/server/upkeep/upkeep.h"
#include "proto/bookkeeper/ledger_metadata.h"

// Ledgers whose nodes have the same parent: id / BOOKIE_RANGE is equal.
enum { BOOKIE_RANGE = 10000 };

// Pulsar's record of a migration of the metadata to another store.
#define BOOKIE_MOVE_PATH "/pulsar/migration-coordinator/migration"
bool bookie_metadata_are_moving(struct rt_bytes record);

// The pins of a backup and of a standby cluster, each as the zxid at which it began; 0: none.
enum { BOOKIE_PINS = 2 };
struct bookie_pins {
    int64_t zxids[BOOKIE_PINS];
};

struct bookie_metadata_session {
    const struct bookie_upkeep_options *options;
    bool is_over;     // stopped: sends no requests, and replies are ignored
    int64_t session;  // the synced session; 0: none
    struct meta_client_op op;
    void (*done)(struct bookie_metadata_session *metadata, rt_err err);
    int64_t range;  // the range that was listed last: id / BOOKIE_RANGE
    bool is_long;   // the long paths are being listed
    struct bookie_pins pins;
    unsigned next_pin;  // the one that is being read
    uint8_t known[BOOKIE_RANGE / 8];
};

// Only one request at a time. `done` is called later.
void bookie_metadata_session_sync(struct bookie_metadata_session *metadata);
// Returns the client if it still has the synced session, else NULL.
struct meta_client *bookie_metadata_session_client(const struct bookie_metadata_session *metadata);
// Lists the ledgers of a range, for bookie_metadata_session_knows().
void bookie_metadata_session_list(struct bookie_metadata_session *metadata, int64_t range);
bool bookie_metadata_session_knows(const struct bookie_metadata_session *metadata, int64_t ledger);
// RT_OK: the metadata root belongs to this bookie's cluster, its layout is supported (a missing
// LAYOUT means hierarchical), and the metadata is not migrating to another store. RT_EINVAL: one of
// these is not true.
void bookie_metadata_session_check_root(struct bookie_metadata_session *metadata);
void bookie_metadata_session_find_pins(struct bookie_metadata_session *metadata);  // sets `pins`

// Reads the metadata of one ledger. Any number of these requests can be in progress.
struct bookie_metadata_read {
    struct bookie_metadata_session *metadata;
    int64_t ledger;
    bool is_long;
    struct meta_client_op op;
    // `data` is the ledger's metadata, valid during the call. NULL: the ledger does not exist, or
    // `err` is set.
    void (*done)(struct bookie_metadata_read *read, rt_err err, const struct rt_bytes *data);
};
void bookie_metadata_session_read(struct bookie_metadata_session *metadata,
                                  struct bookie_metadata_read *read);

#endif
