// Finds out within a quarter of a second that the process of another broker has died. Its session
// with the metadata service, and with it the ownership of its bundles, would last for 30 s more.
//
// A broker counts as dead if all of this holds:
//
//   - It was reached before, at the address that it has registered. An address that is only for
//     clients says nothing, nor does one that refuses although the broker runs.
//   - It refuses connections, twice. A broker closes its port only after all its topics, and a
//     paused process or a broken network do not refuse.
//   - Its registration was deleted, and it has not created it again. A broker that runs does so at
//     once.
//
// A broker behind a proxy that refuses for it may still be too slow for that. It counts as alive
// again as soon as it has registered, and closes the topics of bundles that were taken meanwhile.
//
// Pulsar 4.0.0 with the extensible load manager registers without a session, so that a dead broker
// stays registered. It need not have been reached before: nothing else would tell that it is dead.
// If such a broker runs although it refuses connections, its registration is deleted only once.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_CLUSTER_OWNERS_LIVENESS_H
#define GEMINGA_BROKER_CLUSTER_OWNERS_LIVENESS_H

#include "bookie/client/access.h"
#include "runtime/stream.h"

struct broker_life;

struct broker_liveness {
    struct rt_loop *loop;
    struct ledger_access *access;
    void (*died)(struct broker_liveness *liveness);  // set by the caller
    struct broker_life *items;                       // private from here; uthash by session
    unsigned busy;
    struct rt_task *closed;
};

struct broker_life_wait {
    void (*done)(struct broker_life_wait *wait, bool is_dead);
    struct rt_list link;  // private from here
    struct rt_task task;
    bool is_dead;
};

// Returns the session of a registration, or a number that stands for it if it has none.
int64_t broker_liveness_session(const struct meta_record_op *read);

void broker_liveness_open(struct broker_liveness *liveness, struct rt_loop *loop,
                          struct ledger_access *access);
// Called when a broker has registered, with the session of its registration and its service URL.
void broker_liveness_track(struct broker_liveness *liveness, int64_t session, const char *id,
                           const char *url);
// Called when the registration of a broker has disappeared.
void broker_liveness_mark_missing(struct broker_liveness *liveness, int64_t session);
// Calls `done` later, with false unless the broker is certainly dead. A broker that accepted a
// connection within the last quarter of a second is not asked again.
void broker_liveness_ask(struct broker_liveness *liveness, int64_t session,
                         struct broker_life_wait *wait);
// Tests a broker whose registration has no session, if the last test was a while ago.
void broker_liveness_check(struct broker_liveness *liveness, int64_t session);
bool broker_liveness_is_dead(const struct broker_liveness *liveness, int64_t session);
// Pending requests complete with false before `closed` runs.
void broker_liveness_close(struct broker_liveness *liveness, struct rt_task *closed);

#endif
