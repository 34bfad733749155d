// Finds bookies that are alive but slow, by the time that they take for adds. A bookie is slow if
// it takes more than 200 ms on average in two periods of 4 s in a row, while another takes less
// than a quarter of that. It stays slow for five minutes and is quarantined for as long.
//
// Of every three bookies in use, one may be slow. If more seem so, the load is too high or the
// client itself is slow, and moving ledgers would make it worse.
//
// Loop: that of the bookies.
#ifndef GEMINGA_BOOKIE_CLIENT_SLOW_H
#define GEMINGA_BOOKIE_CLIENT_SLOW_H

#include "bookie/client/bookies.h"

bool bookies_is_slow(const struct bookies *bookies, struct rt_bytes bookie);
bool bookies_any_is_slow(const struct bookies *bookies);

#endif
