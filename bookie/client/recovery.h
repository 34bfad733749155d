// The recovery of a ledger, without I/O: finds the last entry of a ledger whose writer has died or
// is to be fenced. See docs/protocols/bookkeeper.md, 3.5.
//
// It works on the last segment as the metadata had it when their state was IN_RECOVERY. First, all
// bookies of the segment are fenced and return the LAC that they know. Then the entries above the
// highest of these LACs are read, several at once, up to the first one that was never acknowledged.
// Each entry found has to be written again (ledger_writer_add_again), in order, before the ledger
// is closed.
//
// Both phases wait for every bookie, although a quorum would do among sound ones: a bookie may have
// lost the end of the ledger without knowing it. A bookie that let the fencing request time out is
// not waited for again, unless the answers of the others do not decide.
//
// The reads fence, too, because the fencing request may have failed on some bookies. If such a
// bookie answered "no such entry" and accepted the entry afterwards, the old writer could
// acknowledge an entry that the recovery has cut off.
#ifndef GEMINGA_BOOKIE_CLIENT_RECOVERY_H
#define GEMINGA_BOOKIE_CLIENT_RECOVERY_H

#include "bookie/client/search.h"

enum { LEDGER_RECOVERY_WINDOW = 256 };  // how many entries are read ahead, at most

// Bugs that tests plant to prove that the test suite finds them. 0 in production.
enum ledger_recovery_bug {
    LEDGER_BUG_STOP_AT_MISSING = 1 << 0,     // believes a single "no such entry"
    LEDGER_BUG_READ_UNFENCED = 1 << 1,       // reads without fencing
    LEDGER_BUG_LAC_BEHIND_SEGMENT = 1 << 2,  // starts at the LAC even if it is in an older segment
    LEDGER_BUG_CLOSE_BLINDLY = 1 << 3        // overwrites the end that another recovery has written
};

enum ledger_recovery_state {
    LEDGER_RECOVERY_FENCING,
    LEDGER_RECOVERY_READING,
    LEDGER_RECOVERY_COMPLETE,  // next_found has returned all entries
    LEDGER_RECOVERY_FAILED     // see err; another recovery may be started
};

struct ledger_recovery {
    struct ledger_shape shape;
    int64_t segment_first;
    // Set if a bookie has lost entries: next_found returns nothing before the last entry is known.
    // If entries were written again and the recovery then failed, the next recovery would find them
    // on this bookie and take it for complete.
    bool has_lossy_bookie;
    unsigned planted_bugs;
    enum ledger_recovery_state state;
    rt_err err;
    uint64_t unasked, known, timed_out;  // sets of slots, by their fencing requests
    unsigned fence_answers;
    int64_t lac;    // the highest LAC found; the reads start behind it
    int64_t last;   // the highest entry that a fenced bookie has; -1: none
    int64_t next;   // the entry that next_found returns next
    int64_t begun;  // searches have been started for all entries below this one
    int64_t end;    // the first entry that is known to be absent
    // Begins with the entries up to the one behind `last`, and grows with each entry found.
    unsigned window;
    // One bit for each search: ask the next replica.
    uint64_t wants_ask[LEDGER_RECOVERY_WINDOW / 64];
    // The search for an entry is at entry % WINDOW. Not initialized before the search begins.
    struct ledger_search searches[LEDGER_RECOVERY_WINDOW];
};

void ledger_recovery_init(struct ledger_recovery *recovery, const struct ledger_shape *shape,
                          int64_t segment_first);

struct ledger_recovery_ask {
    int64_t entry;  // -1: the last entry of the bookie
    unsigned slot;
    bool fences;
};
// Returns the next request to send. False: none for now.
bool ledger_recovery_next_ask(struct ledger_recovery *recovery, struct ledger_recovery_ask *ask);

// Reports the answer to a fencing request. RT_OK: fenced; `last` is the bookie's last entry, and
// `lac` the LAC in it. RT_ENOTFOUND: fenced, the bookie has no entry. RT_ECORRUPT: fenced, the last
// entry is damaged. RT_EACCESS: the password is wrong.
void ledger_recovery_fenced(struct ledger_recovery *recovery, rt_err err, unsigned slot,
                            int64_t lac, int64_t last);
// Reports the answer to a read. The caller keeps the entry, of `size` bytes, until next_found has
// returned its id.
void ledger_recovery_read(struct ledger_recovery *recovery, int64_t entry, rt_err err, size_t size);
// False: the entry has been found already or is above the end.
bool ledger_recovery_wants(const struct ledger_recovery *recovery, int64_t entry);
// To be called when answers take long: the read that holds up the recovery goes to another replica
// as well.
void ledger_recovery_hurry(struct ledger_recovery *recovery);

// Returns the next entry found, in order. False: none yet, or the recovery has ended (see state).
bool ledger_recovery_next_found(struct ledger_recovery *recovery, int64_t *entry);

#endif
