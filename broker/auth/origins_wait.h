// Waits for the origins that a function of origin_notes.h has begun to store.
//
// Loop: any.
#ifndef GEMINGA_BROKER_AUTH_ORIGINS_WAIT_H
#define GEMINGA_BROKER_AUTH_ORIGINS_WAIT_H

#include "broker/auth/auth.h"
#include "broker/auth/tables/tables.h"

// How long a request waits in all before it is refused.
enum { BROKER_ORIGINS_TIMEOUT_S = 20 };

struct broker_origins_wait {  // private; zeroed at first
    struct broker_tables_watch watch;
    struct rt_timer timer;
    void (*run)(struct broker_origins_wait *wait);  // NULL: it does not wait
};

// Calls `run` once, in a later turn, when the loop sees a change of any origins. The caller then
// checks again. A failed edit causes no change, so the wait also ends after a second. Does nothing
// if `wait` is already waiting.
void broker_origins_await(const struct broker_auth *auth, struct broker_origins_wait *wait,
                          void (*run)(struct broker_origins_wait *wait));
void broker_origins_wait_cancel(struct broker_origins_wait *wait);  // harmless if it does not wait

#endif
