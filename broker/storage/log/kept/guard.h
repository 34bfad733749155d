// Tells the orphan collectors whether data that a topic's record does not name may belong to a kept
// log (a deleted topic awaiting its purge) of that name. They then leave the data to a later sweep.
//
// The caller reads the topic's record first, and then asks. A kept log may be restored in between,
// so the guard also spares the data if any log was restored since its previous answer.
//
// Loop: that of the records. One request at a time.
#ifndef GEMINGA_BROKER_STORAGE_LOG_KEPT_GUARD_H
#define GEMINGA_BROKER_STORAGE_LOG_KEPT_GUARD_H

#include "meta/client/records.h"

struct broker_kept_guard;
// `spares` is also true after an error.
typedef void broker_kept_guard_fn(struct broker_kept_guard *guard, bool spares);

struct broker_kept_guard {         // zeroed at first
    struct meta_records *records;  // NULL: no sweep has begun. Private from here.
    struct meta_record_op op;
    struct rt_arena arena;
    uint64_t *paths[2];  // sorted hashes: of all logs, and of those with objects
    size_t counts[2];
    int64_t listed_zxid;  // the root's children_zxid for which `paths` hold; 0: none
    int32_t returns;      // the root's version
    uint64_t path;
    bool of_objects, is_listed, is_canceled;
    broker_kept_guard_fn *done;
};

// Begins a sweep: forgets the list and reads the count of restored logs. `done` gets true after an
// error.
void broker_kept_guard_begin(struct broker_kept_guard *guard, struct meta_records *records,
                             broker_kept_guard_fn *done);
// `path` is that of a topic's record or of a cursor. `done` runs once, in a later turn.
void broker_kept_guard_check(struct broker_kept_guard *guard, const char *path, bool of_objects,
                             broker_kept_guard_fn *done);
void broker_kept_guard_cancel(struct broker_kept_guard *guard);  // the request under way, if any
void broker_kept_guard_fini(struct broker_kept_guard *guard);

#endif
