// Copies of another cluster's ledgers, which grow with their originals. A copy has the id, creation
// time, password, digest type and custom metadata of its original, but ensembles of this cluster.
//
// The caller stores the end up to which each copy is complete, and passes it whenever it opens the
// copy. Bookies may have later entries. These are ignored, and must have the same payloads if they
// are appended again. ledger_open_with_known_end (cut.h) reads an open copy up to such an end.
//
// Opening a copy drops the segments after the given end, and so discards their entries. The end of
// a closed copy never changes. So the caller must store an end before it opens or closes the copy
// at that end. A deleted ledger may be created again as a copy, with the same payloads. Adds to a
// bookie then fail while its garbage collection is deciding whether to delete the ledger.
//
// An open copy must not be recovered, as that would close it at the last entry that bookies have.
// So its custom metadata contain LEDGER_COPY_KEY, which makes LEDGER_RECOVER fail with RT_EBUSY and
// auto-recovery skip the last segment. The writer replaces a lost or read-only bookie even while
// idle, which begins a new segment. So the caller must keep a handle of each open copy. If a
// registered bookie loses entries of the last segment, they are restored only after that segment
// has ended. BookKeeper's auto-recovery does not know the key, and must not run in the cluster.
//
// The key's value is a random token, chosen anew each time the copy is opened. An earlier writer is
// not fenced, but it can neither change the ensemble nor close the copy (RT_ELOCKED). Its adds may
// still complete on bookies that the metadata no longer name, so only the latest writer's adds
// count.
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
