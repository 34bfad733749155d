// Reads a range of a log in order, and calls back for each entry and each gap. Other work of the
// loop runs between two reads. A lookup reads a single entry.
//
// A gap is a run of entries that no later read would return. Any other failure, such as a store
// that cannot be reached, says nothing about the entries: it ends the scan with an error.
//
// Loop: the log's. The caller keeps the log open and the scan in place until `on_done`.
#ifndef GEMINGA_BROKER_STORAGE_LOG_READERS_SCAN_H
#define GEMINGA_BROKER_STORAGE_LOG_READERS_SCAN_H

#include "broker/storage/log/managed.h"

// Pass this as `last` to scan to the end of the log, including entries that are appended meanwhile.
#define MANAGED_SCAN_END UINT64_MAX

struct managed_gap {
    uint64_t first, last;  // ordinals, within the range of the scan
    // RT_ENOTFOUND: trimmed, or lost and given up by the operator (absence.h).
    // RT_ECORRUPT: one entry that is damaged in all copies.
    // RT_EUNSUPPORTED: one entry in tiered storage that this broker cannot read.
    rt_err cause;
};

struct managed_scan;
struct managed_scan_calls {
    // The entry is borrowed for the call.
    void (*on_entry)(struct managed_scan *scan, const struct managed_entry *entry);
    // Returns true to skip the gap. Otherwise the scan ends before the gap, with the cause as its
    // error. NULL: skips only gaps with the cause RT_ENOTFOUND.
    bool (*on_gap)(struct managed_scan *scan, struct managed_gap gap);
    // Called before each read and each other callback. If it returns true, for example because the
    // topic is closing, the scan ends with RT_ECANCELED once no read is in flight. May be NULL.
    bool (*is_canceled)(struct managed_scan *scan);
    // Runs once, after managed_scan_start has returned. It may free the scan or start it again.
    void (*on_done)(struct managed_scan *scan, rt_err err);

    // The other members are optional.

    // In place of `on_entry`: gets all entries of a read. `next` is already behind them.
    void (*on_entries)(struct managed_scan *scan, const struct managed_read *read);
    // In place of `on_entry`: the scan ends at the first read that has entries, and leaves them in
    // `scan.read`. The caller releases them with managed_read_fini before it starts the scan again.
    bool keeps_entries;
    // Returns the most entries that the next read may have, or 0 to end the scan with RT_OK. It may
    // raise `next`, and may be asked again without a read. NULL: 1,000 entries.
    unsigned (*before_read)(struct managed_scan *scan);
    // Sees what an index says about the entries around `next`, before they are fetched. Returns
    // true if it has raised `next`, so that they are not needed.
    bool (*on_outline)(struct managed_scan *scan, const struct managed_outline *outline);
    size_t size_max;  // bytes of a read beyond its first entry; 0: 1 MiB
    bool is_shared;   // as in struct managed_read
};

struct managed_scan {
    // The first ordinal that no callback has handled: start there to resume after a pause or an
    // error. `on_entry` and `on_gap` may raise it to skip entries.
    uint64_t next;
    rt_err withheld;           // with RT_EUNREACHABLE: as in struct managed_read
    struct managed_read read;  // with `keeps_entries`: `entries` and `count` are results
    uint64_t last;             // private from here
    struct managed_ledger *log;
    const struct managed_scan_calls *calls;
    bool reads_one, is_paused, is_stopped;
    unsigned count_max;
    rt_err err;
    struct rt_task task;
};

// Scans the ordinals from `first` to `last`, both included. The range may be empty. If it has
// entries that have not been written, the scan ends in front of them with RT_ENOTFOUND.
void managed_scan_start(struct managed_scan *scan, struct managed_ledger *log, uint64_t first,
                        uint64_t last, const struct managed_scan_calls *calls);
// Scans one read of at most `count` entries (and at most 1,000) from `first` on, or the whole gap
// that begins there. For callers that decide in `on_done` what to read next.
void managed_scan_once(struct managed_scan *scan, struct managed_ledger *log, uint64_t first,
                       uint64_t count, const struct managed_scan_calls *calls);
// Ends the scan early, with RT_OK, after the entries or the gap of the current read.
void managed_scan_pause(struct managed_scan *scan);
// For `on_entry`: ends the scan with RT_OK. The current entry counts as not handled.
void managed_scan_stop(struct managed_scan *scan);
// For `on_entry`: ends the scan with this error in front of this entry.
void managed_scan_fail(struct managed_scan *scan, rt_err err);
// An `on_gap` for scans that need every entry.
bool managed_gap_refuse(struct managed_scan *scan, struct managed_gap gap);

// A SINGLE ENTRY

enum managed_outcome {
    MANAGED_FOUND,
    MANAGED_GONE,     // in a gap with the cause RT_ENOTFOUND
    MANAGED_DAMAGED,  // in a gap with another cause
    MANAGED_FAILED    // not written yet, or the read has failed: the entry may be read again
};

struct managed_answer {
    enum managed_outcome outcome;
    uint64_t ordinal;
    const struct managed_entry *entry;  // NULL unless it was found
    rt_err err;                         // the cause of the gap, or the failure
    rt_err withheld;                    // with RT_EUNREACHABLE: as in struct managed_read
};

struct managed_lookup;
// The answer and its entry are borrowed for the call, which may free the lookup or start it again.
typedef void managed_lookup_done_fn(struct managed_lookup *lookup,
                                    const struct managed_answer *answer);
struct managed_lookup {
    struct managed_read read;  // private from here
    managed_lookup_done_fn *done;
};

// `done` runs once, after this call has returned.
void managed_lookup_start(struct managed_lookup *lookup, struct managed_ledger *log,
                          uint64_t ordinal, managed_lookup_done_fn *done);

#endif
