// Which of the writable bookies answer this broker. The probes have connections of their own:
// behind a backlog of adds, a bookie that is only busy would seem unreachable.
//
// Loop: that of `access`.
#ifndef GEMINGA_BROKER_SERVICE_REACH_BOOKIE_PROBES_H
#define GEMINGA_BROKER_SERVICE_REACH_BOOKIE_PROBES_H

#include "bookie/client/access.h"

struct reach_bookies {
    struct bookies *connections;       // may be used for other probes
    struct bookie_registry *registry;  // private from here
    struct reach_bookie *items;        // uthash by id
    struct rt_task connections_closed, *closed;
    struct rt_loop *loop;
};

void reach_bookies_open(struct reach_bookies *self, struct ledger_access *access);
void reach_bookies_tick(struct reach_bookies *self);
unsigned reach_bookies_count_silent(
    const struct reach_bookies *self);  // the count of writable ones
// Whether fewer than `needed` bookies answer, although more are registered.
bool reach_bookies_are_lacking(const struct reach_bookies *self, unsigned needed);
void reach_bookies_close(struct reach_bookies *self, struct rt_task *closed);

#endif
