// Finds bookies that are alive but slow, by the time that they take for adds. A bookie is slow if
// it takes more than 200 ms on average in two periods of 4 s in a row, while another takes less
// than a quarter of that. It stays slow for five minutes and is quarantined for as long.
//
// Of every three bookies in use, one may be slow. If more seem so, the load is too high or the
// client itself is slow, and moving ledgers would make it worse.
//
// A bookie is silent if a request has timed out or found no route, and the bookie has sent nothing
// since that request began. It stays silent until it answers again. Silence only changes which
// bookie is preferred: every request to it is still sent and waited for.
//
// Loop: that of the bookies.
#ifndef GEMINGA_BOOKIE_CLIENT_SLOW_H
#define GEMINGA_BOOKIE_CLIENT_SLOW_H

#include "bookie/client/bookies.h"

bool bookies_is_slow(const struct bookies *bookies, struct rt_bytes bookie);
bool bookies_any_is_slow(const struct bookies *bookies);

bool bookies_is_silent(const struct bookies *bookies, struct rt_bytes bookie);
// Returns whether the bookie is unresponsive or quarantined. Such a bookie is chosen for an
// ensemble only if the others do not suffice.
bool bookies_is_last_resort(const struct bookies *bookies, struct rt_bytes bookie);
// Keeps one request in flight to each registered bookie that is unresponsive. Returns false if
// there is no such bookie.
bool bookies_probe_silent(struct bookies *bookies);

#endif
