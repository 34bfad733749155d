// Archived ledgers: closed ledgers whose entries are on no bookie yet, after a restore from a
// backup. They are opened, read and deleted like others; the client's archive answers the reads.
// ledger_fill copies the entries to bookies, and then the ledger is an ordinary one.
//
// The metadata have the custom key LEDGER_ARCHIVE_KEY, whose value only the archive understands.
// Their first segment names the bookies "in-backup-0" and so on, which do not exist, so a client
// that knows no archive finds the ledger unavailable, never empty. During a fill, a second segment
// behind the last entry names the new bookies, so that these do not delete their entries as
// surplus.
//
// Loop: the client's.
#ifndef GEMINGA_BOOKIE_CLIENT_ARCHIVE_H
#define GEMINGA_BOOKIE_CLIENT_ARCHIVE_H

#include "bookie/client/ledger.h"

#define LEDGER_ARCHIVE_KEY "geminga/restored"

bool ledger_is_archived(const struct proto_ledger_metadata *metadata);
struct rt_bytes ledger_archive_note(const struct proto_ledger_metadata *metadata);
// Changes `metadata` to describe an archived ledger with these `entries` and `length`. `note` is
// borrowed. Pure.
void ledger_archive_metadata_set(struct proto_ledger_metadata *metadata, int64_t entries,
                                 int64_t length, struct rt_bytes note, struct rt_arena *arena);

struct ledger_archive {
    // Sets the first `count` of range->entries, at most count_max, and calls ledger_archive_answer
    // in a later turn. A count of 0 is a failure. `note` is valid during this call.
    void (*read)(struct ledger_archive *archive, struct ledger_read *range, int64_t ledger,
                 struct rt_bytes note);
};
void ledger_archive_answer(struct ledger_read *range);

// Sets the archive that serves archived ledgers. While it is NULL, the initial value, reads of them
// fail with RT_EUNREACHABLE.
void ledger_client_set_archive(struct ledger_client *client, struct ledger_archive *archive);
struct ledger_archive *ledger_client_archive(const struct ledger_client *client);

// FILLING: copying an archived ledger to bookies. The bookies become its ensemble only after each
// has stored all its entries. Of several fills of one ledger, only the last to begin can succeed.
struct ledger_fill {
    // Set by the caller.
    int64_t ledger;
    // The fill fails with RT_ENOSPACE if a bookie's disk usage would exceed `disk_percent` with the
    // whole ledger added. The bytes that `booked` returns are added too: they belong to other
    // fills, and the bookie may not report them yet.
    unsigned disk_percent;
    uint64_t (*booked)(struct ledger_fill *fill);
    // Called with the bytes of each round. Returns how long the next round has to wait.
    uint64_t (*pause_ns)(struct ledger_fill *fill, size_t bytes);
    struct ledger_shape shape;  // the least
    // Returns the extra replicas that the ledger gets if enough bookies are available.
    struct ledger_preference (*preference)(struct rt_bytes note);
    // Called with RT_OK if the ledger is no longer archived or does not exist. After an error,
    // retry.
    void (*done)(struct ledger_fill *fill, rt_err err);
    // ----
    int64_t length;  // of the ledger, once the bookies have had room for it; before that 0
    int64_t bytes;   // payload that has been copied so far
    bool is_unread;  // the error is the archive's
    struct rt_why why;
    struct ledger_filling *state;  // private
};
void ledger_fill_start(struct ledger_client *client, struct ledger_fill *fill);
// Abandons the fill: `done` is not called, and the fill may be freed at once.
void ledger_fill_abandon(struct ledger_fill *fill);

#endif
