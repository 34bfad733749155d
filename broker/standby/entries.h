// Entries on the link. The standby asks for RANGES, and the primary reads them from its bookies.
//
// REQUEST  the number of the cut, then for each range: ledger id, first entry, number of entries
// ANSWER   for each range: a number of entries, at least 1, and these as one piece
//          (broker/storage/backup/piece.h) behind its size
//
// All numbers are varints. The ranges of a request have at most STANDBY_BATCH_BYTES together,
// unless there is only one, whose answer may then be shorter.
//
// Loop: the pair's.
#ifndef GEMINGA_BROKER_STANDBY_ENTRIES_H
#define GEMINGA_BROKER_STANDBY_ENTRIES_H

#include "broker/standby/pair_internal.h"
#include "broker/standby/series.h"

enum { STANDBY_BATCH_BYTES = 4 << 20, STANDBY_BATCH_RANGES = 512 };

// Answers a request for entries of the last cut of the series. `r` is positioned after the number
// of the cut. The series is used only during this call.
void standby_entries_answer(struct standby_pair *pair, const struct standby_series *series,
                            struct rt_http_request *request, struct rt_reader r);

#endif
