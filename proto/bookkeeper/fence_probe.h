// Geminga's way to ask a bookie whether a ledger is fenced, without changing the ledger.
#ifndef GEMINGA_PROTO_BOOKKEEPER_FENCE_PROBE_H
#define GEMINGA_PROTO_BOOKKEEPER_FENCE_PROBE_H

#include <stdint.h>

// A plain read of this entry id, which no ledger reaches, is answered with EFENCED if the ledger is
// fenced. Otherwise, and by bookies of Apache and of release 0.3, it is answered like any other
// read.
#define PROTO_BK_FENCE_PROBE INT64_MAX

#endif
