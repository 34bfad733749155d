// Geminga's way to ask a bookie whether a ledger is fenced, without changing the ledger.
#ifndef GEMINGA_PROTO_BOOKKEEPER_FENCE_PROBE_H
#define GEMINGA_PROTO_BOOKKEEPER_FENCE_PROBE_H

#include <stdint.h>

// No ledger reaches this entry id. A plain read of it gets EFENCED if the ledger is fenced, and the
// usual answer otherwise. Apache's bookies and Geminga 0.3 always give the usual answer.
#define PROTO_BK_FENCE_PROBE INT64_MAX

#endif
