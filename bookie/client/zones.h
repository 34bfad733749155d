// Tracks which bookies are in this process's zone, and the bytes exchanged with bookies inside and
// outside it. A zone is the first part of a network location: "/a" of "/a/rack". The process's
// location is that of its host in the record of racks. A change of that record takes effect within
// a second.
//
// Loop: that of the bookies.
#ifndef GEMINGA_BOOKIE_CLIENT_ZONES_H
#define GEMINGA_BOOKIE_CLIENT_ZONES_H

#include "bookie/client/bookies.h"

struct ledger_topology;

// UNKNOWN: the bookie or this process has no location.
enum bookies_zone { BOOKIES_ZONE_UNKNOWN, BOOKIES_ZONE_OWN, BOOKIES_ZONE_OTHER, BOOKIES_ZONES };

struct bookies_traffic {
    uint64_t sent[BOOKIES_ZONES], received[BOOKIES_ZONES];  // bytes of requests and answers
};

// Sets the topology and this process's host, which determine the zones. Without this call all zones
// are unknown. Both are borrowed until the bookies are closed.
void bookies_set_topology(struct bookies *bookies, struct ledger_topology *topology,
                          const char *host);
// Whether the bookie is in this zone, registered and not quarantined.
bool bookies_is_near(struct bookies *bookies, struct rt_bytes bookie);
void bookies_traffic_add(const struct bookies *bookies, struct bookies_traffic *sum);

#endif
