// The search for one entry among its replicas, without I/O: which replica to ask next, and what the
// answers mean together. See docs/protocols/bookkeeper.md, 3.5 and 3.9.
//
// A recovery cuts the ledger off at an entry that does not exist. It therefore needs "no such
// entry" from so many replicas that the others are too few for an ack quorum. Errors and missing
// answers never count as "no such entry". A replica may deny an entry because its disk has lost it,
// so the recovery also waits for the answer, error or time-out of every other replica.
#ifndef GEMINGA_BOOKIE_CLIENT_SEARCH_H
#define GEMINGA_BOOKIE_CLIENT_SEARCH_H

#include "bookie/client/quorum.h"

enum ledger_search_state {
    LEDGER_SEARCHING,
    LEDGER_FOUND,
    LEDGER_ABSENT,  // recovery only: the entry was never acknowledged
    LEDGER_LOST     // no replica gave the entry, see err; RT_ENOTFOUND only if all said so
};

struct ledger_search {
    struct ledger_shape shape;
    int64_t entry;
    uint64_t unasked, avoided;  // sets of slots
    uint64_t near;  // slots that are asked first unless they are avoided; set by the caller
    unsigned answers, absent;
    bool recovers;
    enum ledger_search_state state;
    rt_err err;
};

// Replicas in `avoided` (slow or recently failed) are asked last, and by a recovery only if the
// answers of the others do not decide.
void ledger_search_init(struct ledger_search *search, const struct ledger_shape *shape,
                        int64_t entry, uint64_t avoided, bool recovers);
// The replica to ask now. To be called at the start, after a failed answer, and when an answer
// takes too long. False: all replicas have been asked.
bool ledger_search_next(struct ledger_search *search, unsigned *slot);
// Reports an answer. RT_OK: the entry, with a correct digest. RT_ENOTFOUND: the bookie said "no
// such entry" or "no such ledger". Once the search has ended, answers change nothing.
enum ledger_search_state ledger_search_answered(struct ledger_search *search, rt_err err);

#endif
