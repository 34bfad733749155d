// Where closed ledgers are stored: on the bookies, in tiered storage, or both.
//
// Each place is a row of the table managed_sources. Entries are always appended on the bookies. An
// offloader later copies a closed ledger to tiered storage and notes the copy in the topic's record
// (proto_ml_offload). Reads and deletions of a managed ledger go through the rows, so a new kind of
// storage is a new row.
//
// Loop: the context's. Operations are caller-owned and complete exactly once, on the loop, never
// before the starting call returned.
#ifndef GEMINGA_BROKER_STORAGE_LOG_SOURCE_H
#define GEMINGA_BROKER_STORAGE_LOG_SOURCE_H

#include "bookie/client/ledger.h"
#include "proto/pulsar/managed_ledger.h"

struct managed_context;
struct managed_source_kind;
struct offload_settings;  // broker/storage/offload/settings.h

// A ledger that is open for reading. Each kind of source embeds it in its own state.
struct managed_source {
    const struct managed_source_kind *kind;
    // The bytes that a reader near this ledger's end will want from the next ledger. Set by `read`
    // and `read_ahead`, and cleared by their caller.
    size_t next_bytes;
};

// What is known about consecutive entries of a ledger without reading them.
struct managed_outline {
    uint64_t before, behind;  // number of entries on each side of the one that was asked for
    // The entries' publish times lie in this range. It is 0 to UINT64_MAX if an entry has no time.
    uint64_t earliest_ms, latest_ms;
    int64_t offsets;  // how many offsets they take (broker/features/offsets); -1: not known
    // From the offset stamps of the first and the last entry. `offset` is -1 if they have none.
    int64_t offset, first_timestamp_bound, timestamp_bound;
};

struct managed_source_open;
typedef void managed_source_open_done_fn(struct managed_source_open *open, rt_err err);
struct managed_source_open {
    struct managed_source *source;  // the result; the caller releases it with kind->release
    const struct managed_context *context;
    const struct proto_ml_ledger *ledger;    // from the topic's record; valid during the call
    const char *name;                        // of the managed ledger; valid during the call
    struct rt_bytes password;                // of ledgers on bookies
    const struct offload_settings *offload;  // of the topic; NULL: the broker's
    bool follows;      // another topic may be writing the ledger, so it must not be fenced
    bool checks_size;  // of an offloaded ledger's data object, with one more request
    managed_source_open_done_fn *done;
    void *pending;  // private to the row
};

struct managed_source_erase;
typedef void managed_source_erase_done_fn(struct managed_source_erase *erase, rt_err err);
struct managed_source_erase {
    const struct managed_context *context;
    const struct proto_ml_ledger *ledger;    // valid until the operation is done
    const struct offload_settings *offload;  // as above
    managed_source_erase_done_fn *done;
};

struct managed_source_kind {
    // The driver's name in the offload context of a ledger, such as "aws-s3". NULL: the bookies.
    const char *driver;
    // Opens a ledger. Fails with RT_ENOTFOUND only if the ledger certainly does not exist here.
    void (*open)(struct managed_source_open *open);
    // Like ledger_read. The entries are released with ledger_read_fini.
    void (*read)(struct managed_source *source, struct ledger_read *read,
                 ledger_read_done_fn *done);
    // Like `read`, but checks whether the last entry of a ledger can be read; may return no entry.
    // NULL: use `read`.
    void (*check)(struct managed_source *source, struct ledger_read *read,
                  ledger_read_done_fn *done);
    // Returns whether the ledger has an outline around the entry. NULL: it never has.
    bool (*outline)(const struct managed_source *source, int64_t entry,
                    struct managed_outline *outline);
    // Like `read`, for a search within an outline. Fetches all the outline's entries at once, and
    // reads none beyond them.
    void (*search)(struct managed_source *source, struct ledger_read *read,
                   ledger_read_done_fn *done);
    // Begins to fetch this many bytes from the start of the ledger. NULL: read-ahead is of no use
    // for this source.
    void (*read_ahead)(struct managed_source *source, size_t bytes);
    // Like `read_ahead`, but from `entry` on, for one read that comes soon. Set only with
    // `read_ahead`.
    void (*expect)(struct managed_source *source, int64_t entry, size_t bytes);
    // Whether RT_ENOTFOUND from `read` means that the entry will never exist. NULL: always.
    bool (*is_closed)(const struct managed_source *source);
    void (*release)(struct managed_source *source);  // no read is in flight
    // These cancel an opening, or all present and future reads, without waiting for the store. The
    // operations complete soon, perhaps with RT_ECANCELED. NULL: they time out by themselves.
    void (*cancel_open)(struct managed_source_open *open);
    void (*cancel_reads)(struct managed_source *source);
    // Deletes the ledger, even after an incomplete offload. Fails with RT_ENOTFOUND if it is
    // already gone.
    void (*erase)(struct managed_source_erase *erase);
    // Takes over a failed deletion and retries it, even after the topic is closed. `erase` is not
    // needed after the call. NULL: such ledgers stay. If this is set, a closing topic does not wait
    // for the kind's deletions, so the kind must keep the context alive for them.
    void (*erase_later)(const struct managed_source_erase *erase);
};

extern const struct managed_source_kind managed_bookies;
extern const struct managed_source_kind *const managed_sources[];  // ends with NULL

// Wraps a ledger that is already open in a source, which takes ownership of it.
struct managed_source *managed_bookies_source(struct ledger *ledger);

// Copies what sources need to find a ledger, because its record may change.
struct proto_ml_ledger managed_source_copy(struct rt_arena *arena,
                                           const struct proto_ml_ledger *from);

// Returns the kind of source for the ledger's copy in tiered storage, or NULL if the ledger was not
// offloaded or no kind has its driver.
const struct managed_source_kind *managed_source_tiered(const struct managed_context *context,
                                                        const struct proto_ml_ledger *ledger);
// Returns where to read the ledger from. The order is tiered storage, if its copy is complete, then
// the bookies. `prefers_bookies` reverses it while the bookies have the ledger. `tried` is NULL at
// first. If it names a failed source, returns the other one, even if the order has changed, or NULL
// if there is none.
const struct managed_source_kind *managed_source_next(const struct managed_context *context,
                                                      const struct proto_ml_ledger *ledger,
                                                      const struct managed_source_kind *tried,
                                                      bool prefers_bookies);

#endif
