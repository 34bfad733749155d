// Reads a range of a log in order, and calls back for each entry and each gap. The scan chooses the
// size of its reads, and other work of the loop runs between two of them.
//
// A gap is a run of entries that no later read would return. Any other failure, such as a store
// that cannot be reached, says nothing about the entries: it ends the scan with an error.
//
// Loop: the log's. The caller keeps the log open and the scan in place until `on_done`.
#ifndef GEMINGA_BROKER_STORAGE_LOG_READERS_SCAN_H
#define GEMINGA_BROKER_STORAGE_LOG_READERS_SCAN_H

#include "broker/storage/log/managed.h"

// As the last ordinal of a range: the end of the log, with the entries that are appended meanwhile.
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
    // Asked before each read and each other call. If true, for example because the topic is
    // closing, the scan ends with RT_ECANCELED once no read is in flight. May be NULL.
    bool (*is_canceled)(struct managed_scan *scan);
    // Runs once, after managed_scan_start has returned. It may free the scan or start it again.
    void (*on_done)(struct managed_scan *scan, rt_err err);
};

struct managed_scan {
    // The first ordinal that no callback has handled: start there to resume after a pause or an
    // error. `on_entry` and `on_gap` may raise it to skip entries.
    uint64_t next;
    rt_err withheld;  // with RT_EUNREACHABLE: as in struct managed_read
    uint64_t last;    // private from here
    struct managed_ledger *log;
    const struct managed_scan_calls *calls;
    bool reads_one, is_paused, is_stopped;
    struct managed_read read;
    struct rt_task task;
};

// Scans the ordinals from `first` to `last`, both included. The range may be empty. If it has
// entries that have not been written, the scan ends in front of them with RT_ENOTFOUND.
void managed_scan_start(struct managed_scan *scan, struct managed_ledger *log, uint64_t first,
                        uint64_t last, const struct managed_scan_calls *calls);
// Ends the scan early, with RT_OK, after the entries or the gap of the current read.
void managed_scan_pause(struct managed_scan *scan);
// For `on_entry`: ends the scan with RT_OK. The current entry counts as not handled.
void managed_scan_stop(struct managed_scan *scan);

#endif
