// The cookie check at start-up, before the disks are opened. Reads the cluster's instance id and
// the bookie's cookie from the metadata service and compares them with the directories. For a new
// bookie it writes the cookies, first into the directories, then into the metadata service
// (docs/protocols/bookkeeper.md, 4.6 and 5.3).
//
// It uses a session of its own, which ends before `done`, because opening the disks may take longer
// than a session lives. If the metadata service is not reachable, the check waits and logs that.
//
// Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_COOKIE_CHECK_H
#define GEMINGA_BOOKIE_SERVER_NODE_COOKIE_CHECK_H

#include "bookie/server/node/cookies.h"
#include "meta/client/client.h"

struct bookie_cookie_check;

struct bookie_cookie_check_events {
    // Called once, after the check has been freed.
    void (*done)(struct bookie_cookie_check_events *events, rt_err err, const char *why);
    uint64_t epoch;  // result: that of the bookie in the metadata (epoch.h)
};

// `config` and `cookies` are borrowed until done. On an error `why` tells what is wrong with the
// list of servers.
rt_err bookie_cookie_check_start(struct rt_machine *machine, struct rt_loop *loop,
                                 const struct bookie_config *config, struct bookie_cookies *cookies,
                                 struct bookie_cookie_check_events *events,
                                 struct bookie_cookie_check **cookie_check, struct rt_why *why);
// Ends the check early. `done` is called with RT_ECLOSED.
void bookie_cookie_check_stop(struct bookie_cookie_check *cookie_check);

#endif
