// Copies of another cluster's ledgers, which grow with their originals. A copy has the id, creation
// time, password, digest type and custom metadata of its original, and ensembles of this cluster.
//
// The caller stores how far each copy is complete, and gives that end whenever it opens the copy.
// Bookies may have later entries. They are ignored, and must have the same payloads if they are
// appended again. ledger_open_known (cut.h) reads an open copy up to such an end.
//
// An opening gives up the entries behind its end, as it drops their segments; and a closed copy
// keeps its end. So the caller stores an end before it opens or closes the copy there. A deleted
// ledger may be created again as a copy, with the same payloads. Adds then fail on a bookie while
// its garbage collection decides about the ledger.
//
// A recovery would end the copy at the last entry that bookies have. So while the copy is open, its
// custom metadata have LEDGER_COPY_KEY: LEDGER_RECOVER fails with RT_EBUSY, and auto-recovery
// repairs only the segments before the last. The writer replaces a lost or read-only bookie even
// while it is idle, which begins a new segment. So the caller keeps a handle of each open copy.
// Entries that a bookie loses in the last segment while it stays registered are restored only when
// that segment has ended.
// BookKeeper's auto-recovery does not know the key, and must not run in the cluster.
//
// The key's value is a random token of the last opening. An earlier writer is not fenced, but it
// can neither change the ensemble nor close the copy (RT_ELOCKED). Its adds may still complete, on
// bookies that the metadata no longer name: only those of the last writer count.
//
// Loop: the client's.
#ifndef GEMINGA_BOOKIE_CLIENT_LEDGER_COPY_H
#define GEMINGA_BOOKIE_CLIENT_LEDGER_COPY_H

#include "bookie/client/cut.h"

#define LEDGER_COPY_KEY "geminga/copy"

struct ledger_copy {
    const struct proto_ledger_metadata *original;  // its state and ensembles are ignored
    // The ledger id, the last entry to keep (its add must have completed), and the length up to
    // that entry. Entry -1 and length 0 keep nothing.
    struct ledger_cut_end end;
    struct ledger_shape shape;  // of a new copy, the least
    struct ledger_preference preference;
    bool closes;  // at `end`, without asking a bookie
};

// Opens the copy for appending behind its end, or closes it there. A copy without entries is
// created if it is missing. ledger_close ends an open copy at its last completed add. If the copy
// is closed at this end already, the handle is one for reading. `copy` is not kept.
//
// RT_ENOTFOUND: the copy is missing, although the end has entries. RT_EEXIST: the id is that of a
// ledger with another identity, or of an open one that is no copy. RT_ELOCKED: the copy is closed
// at another end. After other errors, try again.
void ledger_copy_open(struct ledger_client *client, struct ledger_open *open,
                      const struct ledger_copy *copy, ledger_open_done_fn *done);

// Like ledger_append. Fails with RT_EINVAL if `entry` does not follow the last one.
rt_err ledger_copy_append(struct ledger *ledger, struct ledger_add *add, int64_t entry,
                          struct rt_slice payload, ledger_add_done_fn *done);

#endif
