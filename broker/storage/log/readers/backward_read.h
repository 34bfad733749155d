// Reads a log backwards, for a search that usually ends at the first entry but may pass very many.
// It gets one entry at a time, from reads that double in size.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_READERS_BACKWARD_READ_H
#define GEMINGA_BROKER_STORAGE_LOG_READERS_BACKWARD_READ_H

#include "broker/storage/log/readers/scan.h"

enum { MANAGED_BACKWARD_COUNT_MAX = 256 };

struct managed_backward_read;
// `entry` is valid until the next call for `self`. It is NULL after an error. An error always
// concerns this very entry.
typedef void managed_backward_done_fn(struct managed_backward_read *self,
                                      const struct managed_entry *entry, rt_err err);
// A zeroed struct is ready for use.
struct managed_backward_read {
    uint64_t ordinal;          // that was asked for
    struct managed_scan scan;  // private from here
    struct managed_ledger *log;
    managed_backward_done_fn *done;
};

static inline void managed_backward_read_fini(struct managed_backward_read *self) {
    managed_read_fini(&self->scan.read);
}

static inline const struct managed_entry *managed_backward_held(
    const struct managed_backward_read *self) {
    const struct managed_read *read = &self->scan.read;
    const bool is_held = self->ordinal >= read->first && self->ordinal - read->first < read->count;
    return is_held ? &read->entries[self->ordinal - read->first] : NULL;
}

static inline void managed_backward_on_read(struct managed_scan *scan, rt_err err);

// Reads up to `count` entries of one ledger that end with the wanted one.
static inline void managed_backward_fetch(struct managed_backward_read *self, unsigned count) {
    const int64_t before = broker_position_of(managed_ledger_spans(self->log), self->ordinal).entry;
    if (count > MANAGED_BACKWARD_COUNT_MAX) count = MANAGED_BACKWARD_COUNT_MAX;
    if (count > before) count = before > 0 ? (unsigned)before + 1 : 1;
    managed_read_fini(&self->scan.read);
    static const struct managed_scan_calls calls = {
        .on_gap = managed_gap_refuse, .on_done = managed_backward_on_read, .keeps_entries = true};
    managed_scan_once(&self->scan, self->log, self->ordinal - (count - 1), count, &calls);
}

// A read that has ended early or has failed is repeated with fewer entries.
static inline void managed_backward_on_read(struct managed_scan *scan, rt_err err) {
    struct managed_backward_read *self = rt_container_of(scan, struct managed_backward_read, scan);
    const struct managed_read *read = &scan->read;
    const struct managed_entry *entry = managed_backward_held(self);
    if (entry || read->first == self->ordinal) return self->done(self, entry, err);
    managed_backward_fetch(self, read->count ? read->count : 1);
}

// Calls `done` before it returns if the last read had the entry.
static inline void managed_backward_read(struct managed_ledger *log,
                                         struct managed_backward_read *self, uint64_t ordinal,
                                         managed_backward_done_fn *done) {
    self->log = log;
    self->ordinal = ordinal;
    self->done = done;
    const struct managed_entry *entry = managed_backward_held(self);
    if (entry) return done(self, entry, RT_OK);
    managed_backward_fetch(self, self->scan.read.count ? 2 * self->scan.read.count : 1);
}

#endif
